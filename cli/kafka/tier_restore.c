// SPDX-License-Identifier: Apache-2.0
//
// tier restore: brings a cluster, or some topics, back from the bucket (docs/decisions/0049).
//
//   choose the backup -> wait until its cluster is silent -> take the prefix over
//     -> settings -> topics -> offsets -> ACLs
#include "cli/kafka/tier_restore.h"

#include <stdarg.h>

#include "base/mem.h"

// An owner whose last sign of life is older by this much is silent, however wrong its clock is.
enum { SKEW_MS = 300000 };
enum { AWAIT_MS = 300 }; // between two looks at the brokers

void krestore_add(struct krestore *r, struct krestore_sentences *to, const char *fmt, ...)
{
    char text[2000];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    mem_grow((void **)&to->v, &to->cap, to->n + 1, sizeof(*to->v));
    to->v[to->n++] = arena_fmt(&r->k->mem, "%s", text);
}

static const char *id_text(struct kshell *k, const struct kmsg_uuid *id)
{
    char text[KID_TEXT + 1];
    return kshell_text(k, kmanage_id_text(id, text));
}

static bool is_null(const struct kmsg_uuid *id)
{
    return memcmp(id, &(struct kmsg_uuid){0}, sizeof(*id)) == 0;
}

// ---- steps

static bool is_transient(const struct restore_cluster_response *a)
{
    return a->error_code == KERR_KAFKA_STORAGE_ERROR ||
           a->error_code == KERR_THROTTLING_QUOTA_EXCEEDED;
}

// Repeats a step while the store or the broker is not ready. The response may have an error.
static const struct restore_cluster_response *ask(struct kshell *k, struct kto to,
                                                  struct restore_cluster_request q, int *code)
{
    struct mono began = k->env->now;
    const struct restore_cluster_response *a;
    do {
        a = kshell_call(k, to, KAPI_restore_cluster, &q, code);
    } while (a && is_transient(a) && mono_diff_ms(k->env->now, began) < k->timeout_ms &&
             kshell_sleep(k, KRESTORE_POLL_MS));
    return a;
}

static int check(struct kshell *k, const struct restore_cluster_response *a)
{
    return a->error_code && a->error_message.n
               ? kshell_refuse(k, "the broker cannot go on: %s", kshell_text(k, a->error_message))
               : kshell_check(k, a->error_code, SLICE_NULL, "cluster", SLICE_NULL);
}

// NULL: *code has the exit code.
static const struct restore_cluster_response *step(struct kshell *k, struct kto to,
                                                   struct restore_cluster_request q, int *code)
{
    const struct restore_cluster_response *a = ask(k, to, q, code);
    *code = a ? check(k, a) : *code;
    return *code == CLI_OK ? a : NULL;
}

int krestore_read(struct krestore *r, int32_t object, void **content, int64_t *time_ms,
                  const char **why)
{
    struct restore_cluster_request q = {KSAVED_READ, r->generation, .object = object};
    int code;
    const struct restore_cluster_response *a = ask(r->k, kto_any(), q, &code);
    *content = NULL;
    if (!a) {
        return code;
    }
    if (a->error_code == KERR_RESOURCE_NOT_FOUND || a->error_code == KERR_CORRUPT_MESSAGE) {
        *why = kshell_text(r->k, a->error_message);
        return CLI_OK;
    }
    *content = ksaved_decode(a->content, object, &r->k->mem, time_ms);
    *why = "it needs a later release of this command";
    return check(r->k, a);
}

static int read_cluster(struct krestore *r, const char **why)
{
    void *content;
    int code = krestore_read(r, KSAVED_CLUSTER, &content, &r->saved_ms, why);
    r->saved = content;
    return code;
}

// ---- the plan

static int list_generations(struct kshell *k, const struct restore_cluster_response_owner *owner)
{
    static const struct table_column columns[] = {{.title = "GENERATION"},
                                                  {.title = "CLUSTER", .shrinks = true},
                                                  {.title = "SAVED"},
                                                  {.title = "TOPICS", .right = true},
                                                  {.title = "OWNER"}};
    int code;
    const struct restore_cluster_response *a =
        step(k, kto_any(), (struct restore_cluster_request){.step = KSAVED_LIST}, &code);
    if (!a) {
        return code;
    }
    struct table t = {.columns = columns, .columns_n = sizeof(columns) / sizeof(columns[0])};
    struct json *j = kshell_json(k);
    json_begin_object(j, NULL);
    json_begin_array(j, "generations");
    for (int32_t i = 0; i < a->generations_n; i++) {
        const struct restore_cluster_response_generation *g = &a->generations[i];
        bool owns = memcmp(&g->id, &owner->id, sizeof(g->id)) == 0;
        table_row(&t);
        table_cell(&t, OUT_PLAIN, "%s", id_text(k, &g->id));
        table_cell(&t, OUT_PLAIN, "%s", kshell_text(k, g->cluster_id));
        table_cell(&t, OUT_PLAIN, "%s", kshell_time_text(k, g->written_ms));
        table_cell(&t, OUT_PLAIN, "%d", g->topics);
        table_cell(&t, OUT_PLAIN, "%s", !owns ? "no" : owner->is_self ? "this cluster" : "yes");
        json_begin_object(j, NULL);
        json_fmt(j, "id", "%s", id_text(k, &g->id));
        json_text(j, "cluster_id", g->cluster_id);
        json_int_or_null(j, "saved_at", g->written_ms);
        json_int(j, "topics", g->topics);
        json_bool(j, "is_owner", owns);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
    if (k->out.json) {
        kshell_json_end(k);
        table_fini(&t);
    } else {
        kshell_table(k, &t);
    }
    return CLI_OK;
}

// By its id, or by its name. Of several with one name, the cluster has had the first one last.
static const struct saved_topic *find_saved(const struct krestore *r, const char *name)
{
    struct kmsg_uuid id = {0};
    bool is_id = kid_parse(slice_str(name), id.bytes);
    for (int32_t i = 0; r->saved && i < r->saved->topics_n; i++) {
        const struct saved_topic *t = &r->saved->topics[i];
        if (slice_eq_str(t->name, name) || (is_id && memcmp(&t->id, &id, sizeof(id)) == 0)) {
            return t;
        }
    }
    return NULL;
}

// The cluster's own backup has the topics that it has lost, and its source those that it has never
// had.
static int choose_generation(struct krestore *r, const struct restore_cluster_response_owner *owner)
{
    struct kshell *k = r->k;
    const char *from = kshell_option(k, "from"), *why = NULL;
    bool resumes = owner->is_self && !is_null(&owner->source);
    r->generation = resumes && !k->args.n ? owner->source : owner->id;
    if (from && !kid_parse(slice_str(from), r->generation.bytes)) {
        return kshell_usage(k, "--from needs a generation that --list shows");
    }
    if (!from && !owner->is_self && owner->is_restoring) {
        return kshell_refuse(k,
                             "the last owner, generation %s, has not ended its restore from %s; "
                             "choose one of the two with --from",
                             id_text(k, &owner->id), id_text(k, &owner->source));
    }
    int code = read_cluster(r, &why);
    const struct saved_topic *first = k->args.n ? find_saved(r, k->args.arg[0]) : NULL;
    if (code == CLI_OK && !from && resumes && k->args.n && !(first && first->is_gone)) {
        r->generation = owner->source;
        code = read_cluster(r, &why);
    }
    return code != CLI_OK || r->saved
               ? code
               : kshell_refuse(k,
                               "generation %s has no backup: %s; --list shows those that have one",
                               id_text(k, &r->generation), why);
}

static int choose_topics(struct krestore *r)
{
    struct kshell *k = r->k;
    must(r->saved);
    bool *is_named = arena_zalloc(&k->mem, (size_t)r->saved->topics_n + 1);
    for (int i = 0; i < k->args.n; i++) {
        const struct saved_topic *t = find_saved(r, k->args.arg[i]);
        if (!t) {
            return kshell_refuse(k, "the backup of generation %s has no topic %s",
                                 id_text(k, &r->generation),
                                 kshell_text(k, slice_str(k->args.arg[i])));
        }
        is_named[t - r->saved->topics] = true;
    }
    r->topics = arena_alloc(&k->mem, ((size_t)r->saved->topics_n + 1) * sizeof(*r->topics));
    for (int32_t i = 0; i < r->saved->topics_n; i++) {
        const struct saved_topic *t = &r->saved->topics[i];
        if (k->args.n ? is_named[i] : !t->is_gone) {
            r->topics[r->topics_n++] = (struct krestore_topic){.saved = t, .backup_ms = -1};
        } else if (!k->args.n) {
            krestore_add(r, &r->losses,
                         "topic %s, which the cluster had deleted or lost; name it to restore it",
                         kshell_text(k, t->name));
        }
    }
    return CLI_OK;
}

// ---- the prefix

static const struct restore_cluster_response *look(struct kshell *k, int *code)
{
    return step(k, kto_any(), (struct restore_cluster_request){.step = KSAVED_LOOK}, code);
}

static int await_silence(struct kshell *k, const struct restore_cluster_response *first)
{
    const struct restore_cluster_response_owner *owner = &first->owner;
    if (owner->is_self || first->now_ms - owner->sign_ms > owner->silence_ms + SKEW_MS) {
        return CLI_OK;
    }
    out_note(&k->out, "watching for %s whether cluster %s still uses the prefix",
             kshell_duration_text(k, owner->silence_ms), kshell_text(k, owner->cluster_id));
    for (struct mono began = k->env->now; kshell_sleep(k, (int)(owner->silence_ms / 20));) {
        bool is_last = mono_diff_ms(k->env->now, began) >= owner->silence_ms;
        int code;
        const struct restore_cluster_response *a = look(k, &code);
        if (a && !a->owner.is_self && a->owner.sign_ms != owner->sign_ms) {
            return kshell_refuse(k,
                                 "cluster %s is running, and uses the prefix; stop it first, or "
                                 "restore from a copy of the bucket",
                                 kshell_text(k, a->owner.cluster_id));
        }
        if (!a || is_last) {
            return code;
        }
    }
    return CLI_INTERRUPTED;
}

static int read_present(struct krestore *r)
{
    ktask_fini(&r->present.task);
    r->present = (struct kmanage_topics){.details = KMANAGE_WITH_OFFSETS};
    kmanage_topics_begin(kshell_task(r->k, &r->present.task));
    return kshell_wait(r->k, &r->present.task);
}

// *why stays NULL if the broker may write to the store.
static int ask_broker(struct kshell *k, int32_t id, const char **why)
{
    struct ktask t;
    struct restore_cluster_request q = {.step = KSAVED_AWAIT};
    const struct kcall *c = ktask_send(kshell_task(k, &t), kto_node(id), KAPI_restore_cluster, &q);
    int code = kshell_wait(k, &t);
    const struct restore_cluster_response *a = c->response;
    if (code == CLI_OK && !a) {
        *why = kshell_text(k, slice_str(c->failure.text));
    } else if (code == CLI_OK && a->error_code && !is_transient(a)) {
        code = check(k, a);
    } else if (code == CLI_OK && !a->is_done) {
        *why = arena_fmt(&k->mem,
                         "broker %d may not write to the store; `reeve kafka status` says why", id);
    }
    ktask_fini(&t);
    return code;
}

// The brokers wait until the lease of the former owner has ended, which is within its silence. One
// that has just failed is listed until its session ends.
static int await_brokers(struct krestore *r, int64_t silence_ms)
{
    struct kshell *k = r->k;
    for (struct mono began = k->env->now;;) {
        const char *why = NULL;
        int code = read_present(r);
        const struct metadata_response *m = r->present.metadata;
        for (int32_t i = 0; code == CLI_OK && !why && i < m->brokers_n; i++) {
            code = ask_broker(k, m->brokers[i].node_id, &why);
        }
        if (code != CLI_OK || !why) {
            return code;
        }
        if (mono_diff_ms(k->env->now, began) > silence_ms + k->timeout_ms) {
            return kshell_refuse(k, "%s", why);
        }
        if (!kshell_sleep(k, AWAIT_MS)) {
            return CLI_INTERRUPTED;
        }
    }
}

static int take_over(struct krestore *r, const struct restore_cluster_response *first)
{
    struct kshell *k = r->k;
    const struct restore_cluster_response_owner *owner = &first->owner;
    int code = await_silence(k, first);
    if (code == CLI_OK && (!owner->is_self || !k->args.n)) {
        struct restore_cluster_request q = {KSAVED_TAKE, r->generation, owner->id,
                                            .is_restoring = !k->args.n};
        step(k, kto_any(), q, &code);
    }
    if (code == CLI_OK && !owner->is_self) {
        out_note(&k->out,
                 "the prefix is taken over; waiting until the former owner's lease has ended");
    }
    return code == CLI_OK ? await_brokers(r, owner->silence_ms) : code;
}

// ---- carrying out

static int add_entities(struct krestore *r, struct restore_cluster_request q, int64_t *changes)
{
    const struct restore_cluster_response *a;
    int code;
    q.generation = r->generation;
    do {
        a = step(r->k, kto_any(), q, &code);
        *changes += a ? a->changes : 0;
    } while (a && !a->is_done && a->changes);
    for (int32_t i = 0; a && i < a->losses_n; i++) {
        krestore_add(r, &r->losses, "%s", kshell_text(r->k, a->losses[i]));
    }
    return a && !a->is_done ? kshell_refuse(r->k, "the controllers store no changes") : code;
}

// Topics that are newer than the backup have objects, but no settings.
static int name_strays(struct krestore *r)
{
    struct kshell *k = r->k;
    struct ktask t;
    struct verify_tier_request q = {0};
    struct kcall *c = ktask_send(kshell_task(k, &t), kto_any(), KAPI_verify_tier, &q);
    c->retry_ms = k->timeout_ms;
    c->timeout_ms = INT32_MAX;
    int code = kshell_wait(k, &t);
    const struct verify_tier_response *a = c->response;
    if (code == CLI_OK && (!a || a->error_code)) {
        out_note(&k->out, "`reeve kafka tier verify` tells whether the bucket has further topics");
    }
    for (int32_t i = 0; a && i < a->strays_n; i++) {
        krestore_add(r, &r->losses, "the objects in %s, which belong to no topic of the cluster",
                     kshell_text(k, a->strays[i]));
    }
    if (a && a->stray_count > a->strays_n) {
        krestore_add(r, &r->losses, "%lld more such folders",
                     (long long)(a->stray_count - a->strays_n));
    }
    ktask_fini(&t);
    return code;
}

// The settings come first, because topics depend on the brokers' defaults.
static int execute(struct krestore *r)
{
    bool is_whole = !r->k->args.n;
    int code = CLI_OK;
    if (is_whole) {
        const char *why = NULL;
        code = add_entities(r, (struct restore_cluster_request){.step = KSAVED_SETTINGS},
                            &r->settings);
        const struct saved_cluster *before = r->saved;
        code = code == CLI_OK ? read_cluster(r, &why) : code;
        r->saved = r->saved ? r->saved : before;
    }
    code = code == CLI_OK ? krestore_topics(r) : code;
    code = code == CLI_OK ? krestore_offsets(r) : code;
    code = code == CLI_OK && is_whole && !r->failures.n ? name_strays(r) : code;
    if (code == CLI_OK && is_whole) {
        struct restore_cluster_request q = {
            .step = KSAVED_ACLS, .is_restoring = r->failures.n && !kshell_has(r->k, "force")};
        code = add_entities(r, q, &r->acls);
    }
    return code;
}

// ---- printing

static const char *state_name(const struct krestore_topic *t)
{
    static const char *const names[] = {"planned", "restored", "present", "failed"};
    return names[t->state];
}

static void put_sentences(struct json *j, const char *key, const struct krestore_sentences *all)
{
    json_begin_array(j, key);
    for (size_t i = 0; i < all->n; i++) {
        json_text(j, NULL, slice_str(all->v[i]));
    }
    json_array_end(j);
}

static void print_json(const struct krestore *r)
{
    struct json *j = kshell_json(r->k);
    json_begin_object(j, NULL);
    json_text_or_null(j, "generation",
                      r->saved ? slice_str(id_text(r->k, &r->generation)) : SLICE_NULL);
    json_int_or_null(j, "saved_at", r->saved ? r->saved_ms : -1);
    json_begin_array(j, "topics");
    for (int32_t i = 0; i < r->topics_n; i++) {
        const struct krestore_topic *t = &r->topics[i];
        json_begin_object(j, NULL);
        json_text(j, "name", t->saved->name);
        json_int(j, "partition_count", t->saved->partitions);
        json_fmt(j, "state", "%s", state_name(t));
        json_int_or_null(j, "records", t->state == KRESTORE_RESTORED ? t->records : -1);
        json_int_or_null(j, "backup_at", t->backup_ms);
        json_object_end(j);
    }
    json_array_end(j);
    json_int(j, "groups", r->groups);
    json_int(j, "offsets", r->offsets);
    json_int(j, "lowered_offsets", r->lowered);
    json_int(j, "settings", r->settings);
    json_int(j, "acls", r->acls);
    put_sentences(j, "losses", &r->losses);
    put_sentences(j, "failures", &r->failures);
    json_object_end(j);
    kshell_json_end(r->k);
}

static void print_text(const struct krestore *r)
{
    static const struct table_column columns[] = {{.title = "TOPIC", .shrinks = true},
                                                  {.title = "PARTITIONS", .right = true},
                                                  {.title = "STATE"},
                                                  {.title = "RECORDS", .right = true},
                                                  {.title = "AS-OF"}};
    struct kshell *k = r->k;
    struct table table = {.columns = columns, .columns_n = sizeof(columns) / sizeof(columns[0])};
    for (const struct krestore_topic *t = r->topics; t < r->topics + r->topics_n; t++) {
        table_row(&table);
        table_cell(&table, OUT_PLAIN, "%s", kshell_text(k, t->saved->name));
        table_cell(&table, OUT_PLAIN, "%d", t->saved->partitions);
        table_cell(&table, t->state == KRESTORE_FAILED ? OUT_RED : OUT_PLAIN, "%s", state_name(t));
        table_cell(&table, OUT_PLAIN, "%s",
                   kshell_number_text(k, t->state == KRESTORE_RESTORED ? t->records : -1));
        table_cell(&table, OUT_PLAIN, "%s", kshell_time_text(k, t->backup_ms));
    }
    kshell_table(k, &table);
    if (!kshell_has(k, "dry-run")) {
        out_printf(
            &k->out,
            "\nrestored: groups %lld, offsets %lld (%lld lowered), settings and quotas %lld, "
            "ACLs %lld\n",
            (long long)r->groups, (long long)r->offsets, (long long)r->lowered,
            (long long)r->settings, (long long)r->acls);
    }
    for (size_t i = 0; i < r->losses.n; i++) {
        out_printf(&k->out, "not restored: %s\n", r->losses.v[i]);
    }
    for (size_t i = 0; i < r->failures.n; i++) {
        out_printf(&k->out, "failed: %s\n", r->failures.v[i]);
    }
}

static int report(const struct krestore *r, int code)
{
    (r->k->out.json ? print_json : print_text)(r);
    if (code != CLI_OK || !r->failures.n) {
        return code;
    }
    return kshell_refuse(r->k, "%s",
                         kshell_has(r->k, "force")
                             ? "the restore has ended without what has failed"
                             : "the restore is incomplete; remove the causes and repeat it, or "
                               "give up what is missing with --force");
}

static int run(struct krestore *r, const struct restore_cluster_response *first)
{
    struct kshell *k = r->k;
    const struct restore_cluster_response_owner *owner = &first->owner;
    if (owner->is_self && !owner->is_restoring && !k->args.n && !kshell_has(k, "from")) {
        if (is_null(&owner->source)) {
            return kshell_refuse(
                k, "no other cluster is known under this prefix; compare the bucket and "
                   "rsm.config.key.prefix with those of the lost one, and see --list");
        }
        if (k->out.json) {
            print_json(r);
        }
        out_note(&k->out,
                 "no restore is under way; --from %s adds what the cluster lacks of that backup",
                 id_text(k, &owner->source));
        return CLI_OK;
    }
    int code = choose_generation(r, owner);
    code = code == CLI_OK ? choose_topics(r) : code;
    if (code != CLI_OK) {
        return code;
    }
    out_note(&k->out, "generation %s is the backup of cluster %s, and was written at %s",
             id_text(k, &r->generation), kshell_text(k, r->saved->cluster_id),
             kshell_time_text(k, r->saved_ms));
    if (kshell_has(k, "dry-run")) {
        return report(r, CLI_OK);
    }
    code = kshell_confirm(k, "%s %d topic%s?",
                          owner->is_self ? "Restore" : "Take the prefix over, and restore",
                          r->topics_n, r->topics_n == 1 ? "" : "s");
    r->is_repeated = owner->is_self && owner->is_restoring;
    code = code == CLI_OK ? take_over(r, first) : code;
    return code == CLI_OK ? report(r, execute(r)) : code;
}

int kcmd_tier_restore(struct kshell *k)
{
    struct krestore r = {.k = k};
    int code;
    const struct restore_cluster_response *first = look(k, &code);
    if (first) {
        code = kshell_has(k, "list") ? list_generations(k, &first->owner) : run(&r, first);
    }
    ktask_fini(&r.present.task);
    mem_free(r.losses.v);
    mem_free(r.failures.v);
    return code;
}

// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/shell.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/metadata/saved.h"
#include "broker/operate/manage/cluster.h"
#include "broker/operate/manage/read.h"
#include "broker/operate/manage/reset.h"
#include "broker/operate/manage/topic_changes.h"
#include "broker/operate/manage/undeletion.h"
#include "broker/operate/manage/write.h"
#include "broker/outbound/client/client.h"
#include "broker/storage/files/names.h"
#include "sim/broker/user.h"

enum { TIMEOUT_MS = 4000, VERIFY_MS = 120000, ROUNDS_MAX = 3 };

// ---- the process

// The operator knows which brokers she has started.
static enum err start(struct host *h)
{
    struct cluster *c = h->cluster;
    struct shell *s = c->shell;
    while (s->host != h) {
        s = s->older;
    }
    h->process = s;
    struct env_target to[BROKERS_MAX];
    struct arena mem = {0};
    size_t n = 0;
    for (const struct broker *b = c->brokers; b < c->brokers + c->brokers_n; b++) {
        if (host_runs(b->host) || (!n && b->id == c->brokers_n - 1)) {
            to[n++] = (struct env_target){.host = slice_str(arena_fmt(&mem, "h%u", b->host->index)),
                                          .port = b->port};
        }
    }
    s->loop = (struct kloop){.env = &h->env};
    s->auth.env = &h->env;
    s->peers = (struct kpeers){.env = &h->env, .loop = &s->loop, .auth = &s->auth};
    const struct kdial_profile as = {.is_outsider = true};
    s->client =
        kclient_new(&(struct kclient_options){&s->peers, &as, to, n, "operator", TIMEOUT_MS});
    arena_fini(&mem);
    return ERR_OK;
}

static void step(struct host *h, const struct env_event *ev)
{
    if (ev->type != ENV_TIMER) {
        (void)kpeers_on_event(&((struct shell *)h->process)->peers, ev);
    }
}

static void turn(struct host *h)
{
    struct shell *s = h->process;
    struct mono at;
    kloop_fire_timers(&s->loop);
    if (ktimers_next(&s->loop.timers, &at)) {
        h->env.ops->timer(&h->env, at);
    }
}

static void drop(struct host *h, bool power)
{
    (void)power;
    struct shell *s = h->process;
    struct env_event ev = host_event(h, ENV_CLOSED);
    kclient_close(s->client);
    for (ev.conn = 0; ev.conn < CONNS_MAX; ev.conn++) {
        if (h->conns[ev.conn].link != LINK_NONE) {
            step(h, &ev);
        }
    }
    kloop_fire_timers(&s->loop);
    kclient_free(&s->client);
    ktimers_fini(&s->loop.timers);
}

void shell_init(struct shell *s, struct cluster *c)
{
    static const struct program program = {
        .start = start, .step = step, .turn = turn, .drop = drop};
    *s = (struct shell){.cluster = c, .host = cluster_add_host(c, &program), .older = c->shell};
    s->host->boot++; // cancels the first boot
    c->shell = s;
}

struct ktask *shell_begin(struct shell *s, struct ktask *t)
{
    if (!host_runs(s->host)) {
        host_boot(s->host);
    }
    ktask_fini(t);
    ktask_init(t, s->client, NULL);
    host_turn_soon(s->host);
    return t;
}

struct kfailure shell_await(struct shell *s, const struct ktask *t)
{
    while (!t->is_done && world_step(s->host->w)) {
    }
    return t->is_done ? t->failure : (struct kfailure){KERR_REQUEST_TIMED_OUT, "the run is over"};
}

static struct kfailure await_outcomes(struct shell *s, const struct ktask *t,
                                      const struct kmanage_outcomes *o)
{
    struct kfailure f = shell_await(s, t);
    for (int32_t i = 0; !f.code && i < o->n; i++) {
        f = o->v[i].failure;
    }
    return f;
}

static int16_t end(struct shell *s, struct ktask *t, const char *command, struct kfailure f)
{
    report_line(&s->host->w->report, "operator: %s: %s", command, f.code ? f.text : "done");
    if (f.code) {
        snprintf(s->error, sizeof(s->error), "`%s` fails: %s", command, f.text);
    }
    ktask_fini(t);
    host_down(s->host, false);
    return f.code;
}

// ---- commands

static void take_layout(struct layout *to, const struct kmanage_topic *t)
{
    for (const struct kmanage_partition *p = t->partitions;
         p && p < t->partitions + t->partitions_n; p++) {
        must(to->n < LAYOUT_MAX);
        struct placed *x = &to->v[to->n++];
        *x = (struct placed){.topic_id = t->id, .index = p->index, .has_leader = p->leader >= 0};
        snprintf(x->topic, sizeof(x->topic), "%.*s", SLICE_ARG(t->name));
        for (int32_t i = 0; i < p->replicas_n; i++) {
            x->replicas |= 1U << p->replicas[i];
        }
    }
}

static void take_status(struct status *to, const struct kmanage_cluster *op, int32_t brokers)
{
    for (int32_t i = 0; i < op->brokers_n; i++) {
        brokers -= op->brokers[i].state == KMANAGE_UP;
    }
    to->is_healthy = op->verdict == KMANAGE_WELL;
    to->is_complete =
        !brokers && op->verdict != KMANAGE_FAILING && op->counts[KMANAGE_HEALTHY] == op->partitions;
    for (int32_t i = 0; i < op->quorum.voters_n; i++) {
        to->is_complete &= !op->quorum.nodes[i].is_down;
    }
    for (int32_t i = 0; i < op->topics.topics_n; i++) {
        int32_t n = op->topics.topics[i].replication_factor;
        to->least_replicas = n < to->least_replicas ? n : to->least_replicas;
        take_layout(&to->layout, &op->topics.topics[i]);
    }
}

struct status shell_status(struct shell *s)
{
    struct kmanage_cluster op = {0};
    struct status status = {.least_replicas = s->cluster->replicas};
    shell_begin(s, &op.task);
    kmanage_cluster_begin(&op);
    struct kfailure f = shell_await(s, &op.task);
    if (!f.code) {
        take_status(&status, &op, s->cluster->brokers_n);
    }
    snprintf(status.summary, sizeof(status.summary), "%s", f.code ? f.text : op.summary);
    if (s->host->w->opt.plant == PLANT_NO_ADVICE) {
        status.summary[strcspn(status.summary, "(")] = '\0';
    }
    report_line(&s->host->w->report, "operator: status: %s", status.summary);
    ktask_fini(&op.task);
    host_down(s->host, false);
    return status;
}

int16_t shell_create(struct shell *s, int topic)
{
    struct slice name = slice_str(topic_names[topic]);
    struct create_topics_request_config v[TIERS_SETTINGS_MAX];
    struct kmanage_edit settings[TIERS_SETTINGS_MAX];
    struct kmanage_topic_change op = {.names = &name,
                                      .names_n = 1,
                                      .partitions =
                                          topic == KEYED ? KEYED_PARTITIONS : STEADY_PARTITIONS,
                                      .settings = settings};
    shell_begin(s, &op.task);
    op.settings_n = topic_settings(s->cluster, topic, &op.task.mem, v);
    for (int32_t i = 0; i < op.settings_n; i++) {
        settings[i] = (struct kmanage_edit){v[i].name, v[i].value, KMANAGE_SET};
    }
    kmanage_create_topics_begin(&op);
    return end(s, &op.task, "topic create", await_outcomes(s, &op.task, &op.outcomes));
}

int16_t shell_delete(struct shell *s, int topic)
{
    struct slice name = slice_str(topic_names[topic]);
    struct kmanage_topic_change op = {.names = &name, .names_n = 1};
    shell_begin(s, &op.task);
    ledger_on_deletion(&s->cluster->ledger, topic_names[topic]);
    kmanage_delete_topics_begin(&op);
    return end(s, &op.task, "topic delete", await_outcomes(s, &op.task, &op.outcomes));
}

int16_t shell_elect_unclean(struct shell *s)
{
    struct kmanage_election op = {.is_unclean = true};
    shell_begin(s, &op.task);
    kmanage_election_begin(&op);
    return end(s, &op.task, "topic elect --unclean", await_outcomes(s, &op.task, &op.outcomes));
}

int16_t shell_set(struct shell *s, const char *topic, const char *key, const char *value)
{
    struct slice name = slice_str(topic);
    struct kmanage_edit edit = {slice_str(key), slice_str(value), KMANAGE_SET};
    struct kmanage_alter_configs op = {
        .kind = KMANAGE_CONFIG_TOPIC, .names = &name, .names_n = 1, .edits = &edit, .edits_n = 1};
    shell_begin(s, &op.task);
    kmanage_alter_configs_begin(&op);
    return end(s, &op.task, "topic alter", await_outcomes(s, &op.task, &op.outcomes));
}

static void dismiss_listed(struct ktask *t, const struct kcall *list, int topic)
{
    const struct list_folders_response *a = list->response;
    for (int32_t i = 0; a && i < a->folders_n; i++) {
        const struct unclaimed_folder *f = &a->folders[i];
        if (f->is_marked && slice_eq_str(f->topic, topic_names[topic])) {
            struct adopt_folders_request *q = KTASK_NEW(t, adopt_folders_request);
            q->folders = KTASK_NEW(t, adopt_folders_request_folder);
            q->folders[q->folders_n++] =
                (struct adopt_folders_request_folder){f->dir, f->name, SLICE_NULL, true};
            ktask_send(t, list->to, KAPI_adopt_folders, q);
        }
    }
}

int16_t shell_dismiss(struct shell *s, int topic)
{
    struct ktask t = {0};
    shell_begin(s, &t);
    struct kcalls *lists =
        ktask_send_to_all(&t, KAPI_list_folders, KTASK_NEW(&t, list_folders_request));
    struct kfailure f = shell_await(s, &t);
    for (int32_t i = 0; !f.code && i < lists->n; i++) {
        dismiss_listed(&t, lists->v[i], topic);
    }
    host_turn_soon(s->host);
    return end(s, &t, "adopt --dismiss", shell_await(s, &t));
}

int16_t shell_find_loss(struct shell *s, struct ledger_partition p)
{
    struct ktask t = {0};
    struct list_losses_request q = {.topic = slice_str(p.topic)};
    struct kcalls *lists = ktask_send_to_all(shell_begin(s, &t), KAPI_list_losses, &q);
    struct kfailure f = shell_await(s, &t);
    bool is_listed = false;
    for (int32_t i = 0; !f.code && i < lists->n; i++) {
        const struct list_losses_response *a = lists->v[i]->response;
        for (int32_t k = 0; a && k < a->losses_n; k++) {
            is_listed |= a->losses[k].partition == p.index;
        }
    }
    if (!f.code && !is_listed) {
        f = (struct kfailure){
            KERR_UNKNOWN_SERVER_ERROR,
            arena_fmt(&t.mem, "no broker reports the loss in %s-%d", p.topic, p.index)};
    }
    return end(s, &t, "loss list", f);
}

int16_t shell_acknowledge_losses(struct shell *s)
{
    struct ktask t = {0};
    struct list_losses_request all = {0};
    struct kcalls *lists = ktask_send_to_all(shell_begin(s, &t), KAPI_list_losses, &all);
    struct kfailure f = shell_await(s, &t);
    for (int32_t i = 0; !f.code && i < lists->n; i++) {
        const struct list_losses_response *a = lists->v[i]->response;
        if (a && a->losses_n) {
            struct acknowledge_losses_request *q = KTASK_NEW(&t, acknowledge_losses_request);
            *q = (struct acknowledge_losses_request){a->losses, a->losses_n};
            ktask_send(&t, lists->v[i]->to, KAPI_acknowledge_losses, q);
        }
    }
    host_turn_soon(s->host);
    return end(s, &t, "loss acknowledge", shell_await(s, &t));
}

// A broker cannot know that a sound copy has remained when files were lost, or that a crash has
// spared the cache of a topic.
static void check_loss(const struct cluster *c, const struct record_loss *x, struct arena *mem)
{
    const char *topic = arena_fmt(mem, "%.*s", SLICE_ARG(x->topic));
    bool may_doubt = c->has_lost_files || (c->caches && topic[0] != '_');
    if (!ledger_may_lose(&c->ledger, topic) &&
        (x->is_sure || !(may_doubt || (c->w->kafka && excuse(c->w, EXCUSE_FALSE_ALARM))))) {
        report_fail(&c->w->report, "losses: %s-%d has lost nothing, but reports %.*s from %" PRId64,
                    topic, x->partition, SLICE_ARG(x->cause), x->first_offset);
    }
}

int16_t shell_check_losses(struct shell *s)
{
    struct ktask t = {0};
    struct list_losses_request all = {0};
    struct kcalls *lists = ktask_send_to_all(shell_begin(s, &t), KAPI_list_losses, &all);
    struct kfailure f = shell_await(s, &t);
    for (int32_t i = 0; !f.code && i < lists->n; i++) {
        const struct list_losses_response *a = lists->v[i]->response;
        for (int32_t k = 0; a && k < a->losses_n; k++) {
            check_loss(s->host->cluster, &a->losses[k], &t.mem);
        }
    }
    return end(s, &t, "loss list", f);
}

int16_t shell_start_group(struct shell *s, int topic, struct started_group *group)
{
    *group = (struct started_group){0};
    snprintf(group->name, sizeof(group->name), "group-%" PRIu64, s->host->boots);
    struct kmanage_reset_target all = {slice_str(topic_names[topic]), -1, 0};
    struct kmanage_reset op = {.group = slice_str(group->name),
                               .to = topic == SCRATCH ? KMANAGE_TO_LATEST : KMANAGE_TO_EARLIEST,
                               .targets = &all,
                               .targets_n = 1,
                               .execute = true};
    shell_begin(s, &op.task);
    int64_t asked_ns = s->host->w->now_ns;
    kmanage_reset_begin(&op);
    struct kfailure f = shell_await(s, &op.task);
    for (int32_t i = 0; !f.code && i < op.changes_n; i++) {
        f = op.changes[i].at.failure;
        if (!f.code) {
            struct ledger_offset o = {op.group, all.topic, i, op.changes[i].new_offset};
            ledger_on_offset(&s->cluster->ledger, o, 0, asked_ns);
            group->offsets[group->offsets_n++] = o.offset;
        }
    }
    return end(s, &op.task, "group reset", f);
}

static struct kfailure write_batch(struct shell *s, struct kwriter *w, struct ktask *t,
                                   int32_t partition)
{
    struct cluster *c = s->cluster;
    size_t batch = truth_new_sent(&c->truth, 0, 0);
    uint8_t value[300] = {0};
    uint8_t key = (uint8_t)(batch % KEYS);
    int topic = topic_named(w->topic);
    outgoing_label(c, batch, value);
    struct kmanage_record r = {.partition = partition,
                               .timestamp = c->truth.sent[batch].ms,
                               .key = cluster_compacts(c, topic) ? slice_of(&key, 1) : SLICE_NULL,
                               .value = slice_of(value, sizeof(value))};
    struct kfailure f = {0};
    for (kwriter_put(w, &r, 0); !f.code && w->queued;) {
        kwriter_send(w, shell_begin(s, t));
        f = shell_await(s, t);
        f = f.code ? f : w->failure;
    }
    if (!f.code) {
        report_line(&c->w->report, "operator: batch %zu is at %" PRId64 " of %s-%d", batch,
                    w->last_offset, topic_names[topic], partition);
        ledger_on_batch(&c->ledger,
                        (struct ledger_batch){topic_names[topic], partition, w->last_offset, batch,
                                              .is_promised = true});
    }
    return f;
}

int16_t shell_write(struct shell *s, int topic, int32_t partition)
{
    struct kwriter w = {.topic = slice_str(topic_names[topic]), .patience_ms = TIMEOUT_MS};
    struct ktask t = {0};
    kwriter_open(&w, shell_begin(s, &t));
    struct kfailure f = shell_await(s, &t);
    int32_t rounds = 1 + (int32_t)world_below(s->host->w, ROUNDS_MAX);
    for (int32_t i = 0; !f.code && i < rounds * w.layout.partitions; i++) {
        f = write_batch(s, &w, &t, partition < 0 ? i % w.layout.partitions : partition);
    }
    int16_t code = end(s, &t, "write", f);
    kwriter_fini(&w);
    return code;
}

// ---- reading

int16_t shell_read_to_end(struct shell *s, struct kreader *r)
{
    struct ktask t = {0};
    kreader_open(r, shell_begin(s, &t));
    struct kfailure f = shell_await(s, &t);
    while (!f.code && !kreader_is_at_end(r)) {
        kreader_poll(r, shell_begin(s, &t));
        f = shell_await(s, &t);
    }
    return end(s, &t, arena_fmt(r->mem, "read %.*s", SLICE_ARG(r->topic)), f);
}

static bool note_oldest(void *owner, const struct kmanage_record *r)
{
    size_t *oldest = owner, batch = r->value.p ? be32_get(r->value.p) : SIZE_MAX;
    *oldest = batch < *oldest ? batch : *oldest;
    return true;
}

int16_t shell_read(struct shell *s, int topic, int32_t partition, size_t *oldest_batch)
{
    struct arena mem = {0};
    struct kreader r = {.mem = &mem,
                        .topic = slice_str(topic_names[topic]),
                        .only = &partition,
                        .only_n = partition >= 0,
                        .on_record = note_oldest,
                        .owner = oldest_batch};
    *oldest_batch = SIZE_MAX;
    int16_t code = shell_read_to_end(s, &r);
    arena_fini(&mem);
    return code;
}

struct auditing {
    struct ledger *ledger;
    struct ledger_reading *reading;
};

static bool note_served(void *owner, const struct kmanage_record *r)
{
    const struct auditing *a = owner;
    enum ledger_fate fate = r->is_pending   ? LEDGER_OPEN
                            : r->is_aborted ? LEDGER_ABORTED
                                            : LEDGER_COMMITTED;
    ledger_on_served(a->ledger, a->reading,
                     (struct ledger_served){r->offset, r->timestamp, r->key, r->value, fate});
    return true;
}

int16_t shell_audit(struct shell *s, struct ledger_reading *reading)
{
    struct arena mem = {0};
    struct auditing a = {&s->cluster->ledger, reading};
    struct kreader r = {.mem = &mem,
                        .topic = slice_str(reading->of.topic),
                        .only = &reading->of.index,
                        .only_n = 1,
                        .on_record = note_served,
                        .owner = &a};
    ledger_begin_reading(a.ledger, reading);
    int16_t code = shell_read_to_end(s, &r);
    if (!code) {
        reading->start = r.v->start;
        reading->end = r.v->end;
    }
    arena_fini(&mem);
    return code;
}

static struct kfailure fetch_offset(struct shell *s, struct ktask *t, struct ledger_offset *o)
{
    struct offset_fetch_request_topic topic = {
        .name = o->topic, .partition_indexes = &o->partition, .partition_indexes_n = 1};
    struct offset_fetch_request q = {
        .group_id = o->group, .topics = &topic, .topics_n = 1, .require_stable = true};
    struct kcall *call =
        ktask_send(shell_begin(s, t), kto_coordinator(KTO_GROUP, o->group), KAPI_offset_fetch, &q);
    call->version_max = 7; // later ones have a list of groups
    struct kfailure f = shell_await(s, t);
    const struct offset_fetch_response *a = call->response;
    if (f.code || !a) {
        return f.code ? f : call->failure;
    }
    f.code = a->error_code ? a->error_code : a->topics->partitions->error_code;
    f.text = kerr_name(f.code);
    o->offset = f.code ? -1 : a->topics->partitions->committed_offset;
    return f;
}

int16_t shell_audit_offsets(struct shell *s)
{
    struct ledger_offset v[LEDGER_OFFSETS_MAX];
    size_t n = ledger_list_offsets(&s->cluster->ledger, v);
    struct ktask t = {0};
    struct kfailure f = {0};
    for (size_t i = 0; i < n && !(f = fetch_offset(s, &t, &v[i])).code; i++) {
        ledger_on_fetched_offset(&s->cluster->ledger, v[i]);
    }
    return end(s, &t, "group describe", f);
}

int16_t shell_find_offsets(struct shell *s, int topic, const struct started_group *group)
{
    struct ktask t = {0};
    struct kfailure f = {0};
    for (int32_t i = 0; i < group->offsets_n && !f.code; i++) {
        struct ledger_offset o = {slice_str(group->name), slice_str(topic_names[topic]), i, -1};
        f = fetch_offset(s, &t, &o);
        if (!f.code && o.offset != group->offsets[i]) {
            f = (struct kfailure){KERR_UNKNOWN_SERVER_ERROR, "the group lacks its offsets"};
        }
    }
    return end(s, &t, "group describe", f);
}

// ---- a restore

struct restoring {
    struct shell *shell;
    struct ktask task;
    struct arena mem;
    struct kfailure failure;
    struct slice point;
};

// Returns the response, which is valid until the next call, or NULL after any failure.
static const void *call(struct restoring *r, struct kto to, int16_t key, const void *request)
{
    if (r->failure.code) {
        return NULL;
    }
    struct kcall *c = ktask_send(shell_begin(r->shell, &r->task), to, key, request);
    if (key == KAPI_restore_cluster &&
        ((const struct restore_cluster_request *)request)->step == KSAVED_CHOOSE) {
        c->timeout_ms = VERIFY_MS; // it lists the backup, so the command sets no time limit
    }
    r->failure = shell_await(r->shell, &r->task);
    r->failure = r->failure.code ? r->failure : c->failure;
    return r->failure.code ? NULL : c->response;
}

// A broker without such a replica answers with an error.
int16_t shell_give_up(struct shell *s, const char *folder)
{
    struct restoring r = {.shell = s};
    struct verify_replica_request q = {.gives_up = true};
    must(plog_folder_parse(folder, &q.topic, &q.partition));
    for (int32_t id = 0; id < s->cluster->brokers_n; id++) {
        for (q.offset = 0; q.offset >= 0;) {
            const struct verify_replica_response *a =
                call(&r, kto_node(id), KAPI_verify_replica, &q);
            q.offset = a && a->next > q.offset ? a->next : -1;
        }
    }
    int16_t code = end(s, &r.task, "topic verify --give-up", r.failure);
    arena_fini(&r.mem);
    return code;
}

static bool has_ended(struct restoring *r, int16_t error, struct slice why, bool is_done)
{
    if (error || !is_done) {
        r->failure.code = error ? error : KERR_REQUEST_TIMED_OUT;
        r->failure.text = error ? arena_fmt(&r->mem, "%.*s", SLICE_ARG(why)) : "it is under way";
    }
    return !r->failure.code;
}

static const struct restore_cluster_response *take_step(struct restoring *r, int32_t broker,
                                                        struct restore_cluster_request q)
{
    const struct restore_cluster_response *a = call(r, kto_node(broker), KAPI_restore_cluster, &q);
    bool waits = q.step == KSAVED_AWAIT;
    return a && has_ended(r, a->error_code, a->error_message, a->is_done || !waits) ? a : NULL;
}

static void restore_topic(struct restoring *r, int32_t broker, const struct saved_topic *t)
{
    struct restore_topic_request q = {.topic = t->name,
                                      .topic_id = t->id,
                                      .partitions = t->partitions,
                                      .replication_factor = t->replication_factor,
                                      .point = r->point};
    q.configs = arena_alloc(&r->mem, ((size_t)t->settings_n + 1) * sizeof(*q.configs));
    for (const struct saved_setting *x = t->settings; q.configs_n < t->settings_n; x++) {
        q.configs[q.configs_n++] = (struct restore_topic_request_config){x->name, x->value};
    }
    const struct restore_topic_response *a = call(r, kto_node(broker), KAPI_restore_topic, &q);
    if (a && a->error_code != KERR_TOPIC_ALREADY_EXISTS) {
        (void)has_ended(r, a->error_code, a->error_message, a->is_done);
    }
}

static void restore_topics(struct restoring *r, struct kmsg_uuid generation)
{
    const struct restore_cluster_response *a =
        take_step(r, 0,
                  (struct restore_cluster_request){KSAVED_READ, generation,
                                                   .object = KSAVED_CLUSTER, .point = r->point});
    int64_t time_ms;
    const struct saved_cluster *saved =
        a ? ksaved_decode(arena_copy(&r->mem, a->content), KSAVED_CLUSTER, &r->mem, &time_ms)
          : NULL;
    must(!a || saved);
    for (int32_t i = 0; saved && i < saved->topics_n; i++) {
        if (!saved->topics[i].is_gone) {
            restore_topic(r, i % r->shell->cluster->brokers_n, &saved->topics[i]);
        }
    }
}

// A repeated command keeps its point.
static void choose_point(struct restoring *r, struct backups_choice *wanted)
{
    struct restore_cluster_request q = {
        .step = KSAVED_CHOOSE, .until_ms = wanted->at_ms, .round = -1};
    const struct restore_cluster_response *a = *wanted->name ? NULL : take_step(r, 0, q);
    if (a && a->choice.point.round != wanted->round) {
        report_fail(&r->shell->host->w->report,
                    "the restore takes point %" PRId64 " instead of %" PRId64 ": %.*s",
                    a->choice.point.round, wanted->round, SLICE_ARG(a->choice.flaw));
    } else if (a) {
        snprintf(wanted->name, sizeof(wanted->name), "%.*s", SLICE_ARG(a->choice.point.name));
    }
    r->point = slice_str(wanted->name);
}

int16_t shell_restore(struct shell *s, struct backups_choice *wanted)
{
    struct restoring r = {.shell = s};
    const struct restore_cluster_response *a =
        take_step(&r, 0, (struct restore_cluster_request){.step = KSAVED_LOOK});
    struct kmsg_uuid generation = {0};
    if (a) {
        generation = a->owner.is_self ? a->owner.source : a->owner.id;
    }
    bool takes = a && !a->owner.is_self;
    choose_point(&r, wanted);
    if (takes) {
        (void)take_step(&r, 0,
                        (struct restore_cluster_request){KSAVED_TAKE, generation, generation,
                                                         .is_restoring = true});
    }
    for (int32_t id = 0; id < s->cluster->brokers_n; id++) {
        (void)take_step(&r, id, (struct restore_cluster_request){.step = KSAVED_AWAIT});
    }
    restore_topics(&r, generation);
    (void)take_step(&r, 0,
                    (struct restore_cluster_request){
                        .step = KSAVED_ACLS, .generation = generation, .point = r.point});
    int16_t code = end(s, &r.task, "tier restore", r.failure);
    arena_fini(&r.mem);
    return code;
}

// ---- an undelete

static void restore_offsets(struct restoring *r, const struct adopt_folders_request *of,
                            const struct saved_group *g)
{
    struct offset_commit_request_partition v[PARTITIONS_MAX] = {0};
    for (int32_t i = 0; i < g->positions_n; i++) {
        v[i].partition_index = g->positions[i].partition;
        v[i].committed_offset = g->positions[i].offset;
        v[i].committed_metadata = g->positions[i].metadata;
    }
    struct restore_offsets_request q = {g->name, of->topic, of->topic_id, v, g->positions_n};
    const struct restore_offsets_response *a =
        call(r, kto_coordinator(KTO_GROUP, g->name), KAPI_restore_offsets, &q);
    if (a) {
        (void)has_ended(r, a->error_code, slice_str(kerr_name(a->error_code)), true);
    }
}

static void carry_out(struct restoring *r, const struct kundeletion *plan)
{
    for (int32_t i = 0; i < plan->answers_n; i++) {
        const struct trash_note *note = kundeletion_note_of(plan, &plan->answers[i]);
        for (int32_t k = 0; note && k < note->groups_n; k++) {
            if (!note->groups[k].is_share) {
                restore_offsets(r, &plan->request, &note->groups[k]);
            }
        }
    }
    const struct adopt_folders_response *a =
        call(r, kto_node(0), KAPI_adopt_folders, &plan->request);
    if (a) {
        (void)has_ended(r, a->error_code, a->error_message, true);
    }
}

int16_t shell_undelete(struct shell *s, int topic, struct kmsg_uuid id)
{
    struct restoring r = {.shell = s};
    struct ktask lists = {0}; // it keeps the responses
    struct kundeletion_answer answers[BROKERS_MAX];
    int32_t members[BROKERS_MAX];
    struct kundeletion plan = {.mem = &r.mem, .answers = answers, .members = members};
    struct list_trash_request q = {.topic_id = id};
    const struct kcall *calls[BROKERS_MAX];
    shell_begin(s, &lists);
    for (; plan.members_n < s->cluster->brokers_n; plan.members_n++) {
        members[plan.members_n] = plan.members_n;
        calls[plan.members_n] = ktask_send(&lists, kto_node(plan.members_n), KAPI_list_trash, &q);
    }
    r.failure = shell_await(s, &lists);
    for (; !r.failure.code && plan.answers_n < plan.members_n; plan.answers_n++) {
        const struct kcall *c = calls[plan.answers_n];
        answers[plan.answers_n] = (struct kundeletion_answer){plan.answers_n, c->response};
        r.failure = c->failure;
    }
    if (!r.failure.code) {
        kundeletion_plan(&plan);
        plan.request.topic = slice_str(topic_names[topic]);
        plan.request.topic_id = id;
        if (plan.obstacle) {
            r.failure = (struct kfailure){KERR_UNKNOWN_SERVER_ERROR, plan.obstacle};
        }
        carry_out(&r, &plan);
    }
    ktask_fini(&lists);
    int16_t code = end(s, &r.task, "topic undelete", r.failure);
    arena_fini(&r.mem);
    return code;
}

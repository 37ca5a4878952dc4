// SPDX-License-Identifier: Apache-2.0
//
// Copies the source's ACLs to the link's places (rights_scope.h). Those of the cluster are left
// out, or the source's administrators would be this cluster's, too. This job gathers the facts, and
// carries out the plan.
//
// A command and the active controller may do that at the same time. So each write expects the
// serial number that the book had before the source was asked, or that of the previous write.
#include "broker/config/oauth.h"
#include "broker/replication/link/job.h"
#include "broker/replication/link_rules/rights_plan.h"

#define EVERYONE "allow.everyone.if.no.acl.found"

enum {
    BATCH = KLIMIT_CHANGES, // ACLs or keys in one request
    GROUPS_AT_ONCE = 250,
    ATTEMPTS_MAX = 20,
    RETRY_MS = 100,
    SERIAL_LEAP = 1000, // of a reversal; a job that writes meanwhile does not get so far
    RESOURCE_BROKER = 4,
    VERSION_ALL_TOPICS = 2, // of OffsetFetch
    VERSION_ONE_GROUP = 7
};

struct acls {
    struct klink_job job; // first
    bool is_last;
    int attempts;
    struct slice serial; // null: the link has none
    struct kcall *listing, *setting, *call, **fetches;
    struct kcalls *groups, *transactions; // of one cluster, or NULL
    bool needs_groups, needs_transactions;

    struct klink_conf conf;
    struct klink_selection selection;
    struct krights_book book;
    struct krights_survey survey;
    struct krights_names doubtful;
    struct krights_plan plan;

    struct krights_keys *keys; // that are being stored
    struct klink_write *write;
    enum krights_step step;
    size_t done, batch_n; // of the doubtful groups, the keys or the step
    const char *failure;  // that has kept ACLs from being made
};

// ---- facts

static struct krights read_source(const struct describe_acls_response *all, struct arena *mem)
{
    struct krights found = {0};
    for (int32_t i = 0; i < all->resources_n; i++) {
        const struct describe_acls_response_resource *r = &all->resources[i];
        bool is_copied = (r->resource_type == KACL_TOPIC || r->resource_type == KACL_GROUP ||
                          r->resource_type == KACL_TRANSACTIONAL_ID) &&
                         (r->pattern_type == KACL_LITERAL || r->pattern_type == KACL_PREFIXED) &&
                         r->resource_name.n;
        for (int32_t k = 0; is_copied && k < r->acls_n; k++) {
            const struct describe_acls_response_resource_acl *a = &r->acls[k];
            // A filter would take any other number for a wildcard.
            if (a->operation >= KACL_ALL && a->operation < KACL_OPERATIONS &&
                (a->permission_type == KACL_ALLOW || a->permission_type == KACL_DENY) &&
                a->principal.n && a->host.n) {
                krights_add(&found,
                            (struct kright){
                                .target = {r->resource_type, r->pattern_type, r->resource_name},
                                .acl = {a->principal, a->host, a->operation, a->permission_type}},
                            mem);
            }
        }
    }
    krights_sort(&found);
    return found;
}

static void read_book(const struct klink_conf *conf, struct arena *mem, struct krights_book *to)
{
    const struct kcluster_topic *image = conf->entity ? conf->entity->image : NULL;
    krights_read(image ? (struct kconfig){image->settings, image->settings_n} : (struct kconfig){0},
                 mem, to);
}

static struct kacl_target topic_at_source(const struct klink_conf *conf, struct slice own,
                                          struct arena *mem)
{
    return (struct kacl_target){KACL_TOPIC, KACL_LITERAL, klink_source_name(conf, own, mem)};
}

// A topic that was deleted after its promotion keeps its ACLs, as any topic does.
static void list_mirrors(struct acls *x)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct arena *mem = &x->job.task.mem;
    struct krights_survey *s = &x->survey;
    s->mirrors.n = 0;
    s->has_goals = klink_conf_below(&x->conf, KLINK_GOAL, mem).own_n;
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, mem); name->p; name++) {
        struct kmirror m = klink_mirror(&x->job, *name);
        struct kmirror stored = m.state ? m : kmirror_stored(meta, *name);
        struct krights_place p = {topic_at_source(&x->conf, *name, mem), KRIGHTS_PLACE_FROZEN};
        const struct kright *recorded = krights_find(x->book.of[KRIGHT_PLACE], p.target, NULL);
        bool has_ended = m.state == KMIRROR_ENDING || m.state == KMIRROR_ENDED;
        s->has_ended |= has_ended;
        s->has_switched |= has_ended || m.state == KMIRROR_REWINDING || m.cuts.n || m.is_own;
        p.mode = m.state && !has_ended ? KRIGHTS_PLACE_FOLLOWS : p.mode;
        if (p.target.name.p &&
            (m.state || (recorded && recorded->made && stored.state == KMIRROR_ENDED &&
                         slice_eq(stored.link, x->job.name)))) {
            krights_add_place(&s->mirrors, p, mem);
        }
    }
}

static void ask_for_names(struct acls *x, struct ktask *at)
{
    x->groups = x->needs_groups
                    ? ktask_send_to_all(at, KAPI_list_groups, KTASK_NEW(at, list_groups_request))
                    : NULL;
    x->transactions = x->needs_transactions
                          ? ktask_send_to_all(at, KAPI_list_transactions,
                                              KTASK_NEW(at, list_transactions_request))
                          : NULL;
}

// Kafka 2.8 cannot list its transactions.
static void take_names(struct acls *x, struct krights_names *groups, struct krights_names *ids)
{
    struct arena *mem = &x->job.task.mem;
    groups->is_partial = x->groups && x->groups->like.failure.code;
    for (int32_t i = 0; x->groups && i < x->groups->n; i++) {
        const struct list_groups_response *r = x->groups->v[i]->response;
        groups->is_partial |= !r || r->error_code;
        for (int32_t k = 0; r && k < r->groups_n; k++) {
            krights_add_name(groups, r->groups[k].group_id, mem);
        }
    }
    ids->is_partial = x->transactions && x->transactions->like.failure.code;
    for (int32_t i = 0; x->transactions && i < x->transactions->n; i++) {
        const struct kcall *c = x->transactions->v[i];
        const struct list_transactions_response *r = c->response;
        ids->is_partial |= r ? r->error_code : c->failure.code != KERR_UNSUPPORTED_VERSION;
        for (int32_t k = 0; r && k < r->transaction_states_n; k++) {
            krights_add_name(ids, r->transaction_states[k].transactional_id, mem);
        }
    }
    krights_sort_names(groups);
    krights_sort_names(ids);
    x->job.lacks_some |= groups->is_partial || ids->is_partial;
}

// Kafka hides the value of this setting, and lists it only if it is set. If the link's user may not
// see it, she is no super user, and so has an ACL of her own on each mirror of a closed source.
static bool is_source_closed(const struct acls *x)
{
    const struct describe_configs_response *r = x->setting ? x->setting->response : NULL;
    bool is = r && r->results_n == 1 && !r->results->error_code;
    for (int32_t i = 0; is && i < r->results->configs_n; i++) {
        const struct describe_configs_response_config *c = &r->results->configs[i];
        is = !slice_eq_str(c->name, EVERYONE) || slice_eq_str(c->value, "false");
    }
    return is;
}

static void ask_for_setting(struct acls *x, struct ktask *source)
{
    const struct metadata_response *listed = x->job.root->listed;
    int32_t node = listed && listed->brokers_n ? listed->brokers->node_id : x->listing->node;
    struct slice *key = arena_alloc(&source->mem, sizeof(*key));
    *key = SLICE_LIT(EVERYONE);
    struct describe_configs_request *q = KTASK_NEW(source, describe_configs_request);
    q->resources = KTASK_NEW(source, describe_configs_request_resource);
    q->resources_n = 1;
    *q->resources = (struct describe_configs_request_resource){
        RESOURCE_BROKER, slice_str(arena_fmt(&source->mem, "%d", node)), key, 1};
    x->setting = ktask_send(source, kto_node(node), KAPI_describe_configs, q);
}

// ---- what differs

static const char *describe(const struct kright *r, struct arena *mem)
{
    return arena_fmt(mem, "the ACL that %s %.100s to %s the %s%s %.150s",
                     r->acl.permission == KACL_ALLOW ? "allows" : "forbids",
                     (const char *)arena_copy(mem, r->acl.principal).p,
                     r->acl.operation == KACL_ALL ? "do everything with"
                                                  : kacl_operation_name(r->acl.operation),
                     r->target.type == KACL_TOPIC   ? "topic"
                     : r->target.type == KACL_GROUP ? "group"
                                                    : "transactional id",
                     r->target.pattern == KACL_PREFIXED ? "s with the prefix" : "",
                     (const char *)arena_copy(mem, r->target.name).p);
}

static void note_gaps(struct klink_job *j, const struct krights_plan *plan)
{
    static const char *const texts[KRIGHTS_GAPS] = {
        [KRIGHTS_NO_ROOM] = "is not copied, because the link cannot keep track of more",
        [KRIGHTS_FOREIGN] = "is not copied, because this cluster uses that name itself, or cannot "
                            "store it",
        [KRIGHTS_STAYS] = "was deleted at the source, but holds here as part of this cluster's own "
                          "ACL on * or a prefix",
        [KRIGHTS_DELETED] = "is not copied, because an administrator has deleted it here"};
    for (enum krights_gap gap = 0; gap < KRIGHTS_GAPS; gap++) {
        bool has_warned = false;
        for (size_t i = 0; i < plan->gaps[gap].n && !has_warned; i++) {
            const struct kright *r = &plan->gaps[gap].v[i];
            if (r->target.type == KACL_TOPIC && !klink_concerns(j, r->target.name)) {
                continue;
            }
            if (gap == KRIGHTS_DELETED) {
                klink_trouble(j, "%s %s%s", describe(r, &j->task.mem), texts[gap],
                              plan->gaps[gap].n > 1 ? "; there are more of these" : "");
                has_warned = true;
            } else {
                klink_loss(j, klink_loss_of(KLINK_LOSS_ACL, r->target.name), "%s %s",
                           describe(r, &j->task.mem), texts[gap]);
            }
        }
    }
}

// These are no losses, because the applications that run at the source today have their rights.
static void warn_of_narrowing(struct acls *x)
{
    for (size_t i = 0; i < x->survey.source.n; i++) {
        const struct kright *r = &x->survey.source.v[i];
        if (r->target.type == KACL_TRANSACTIONAL_ID && krights_is_wildcard(r->target) &&
            r->acl.permission == KACL_ALLOW &&
            (r->acl.operation == KACL_ALL || r->acl.operation == KACL_WRITE)) {
            klink_trouble(
                &x->job, "the source's ACLs on the transactional id * hold here only for the ids "
                         "that the link's user may Describe there, and for those of Kafka Streams");
        }
    }
}

// The copy of such a denial applies to nobody, while the copies of the permissions do apply.
static void warn_of_groups(struct acls *x)
{
    const struct ksettings *set = x->job.keeper->meta->set;
    if (koauth_reads_groups(set)) {
        return;
    }
    for (size_t i = 0; i < x->survey.source.n; i++) {
        const struct kright *r = &x->survey.source.v[i];
        if (r->acl.permission == KACL_DENY && kacl_group_of(r->acl.principal).n) {
            klink_trouble(&x->job,
                          "%s has no effect here, because broker %d has no "
                          "sasl.oauthbearer.groups.claim.name",
                          describe(r, &x->job.task.mem), (int)set->broker_id);
            return;
        }
    }
}

// ---- the plan

static void begin(struct ktask *t);

// A round of copying leaves the work to the command, and looks again in the next round.
static void yield(struct acls *x)
{
    if (x->is_last && ++x->attempts < ATTEMPTS_MAX) {
        ktask_after(&x->job.task, RETRY_MS, begin);
    } else if (x->is_last) {
        ktask_fail(&x->job.task, KERR_REQUEST_TIMED_OUT,
                   "the link is still busy with its ACLs; try again in a moment");
    }
}

static void finish(struct acls *x)
{
    if (x->plan.gaps[KRIGHTS_NO_ROOM].n) {
        klink_trouble(&x->job, "the source has more ACLs than a link can keep track of; copy the "
                               "others with `reeve kafka acl create`");
    }
    note_gaps(&x->job, &x->plan);
    if (x->is_last) {
        warn_of_narrowing(x);
        warn_of_groups(x);
    }
}

static size_t next_batch(struct acls *x, size_t n, size_t max)
{
    x->done += x->batch_n;
    x->batch_n = n - x->done < max ? n - x->done : max;
    x->done = x->batch_n ? x->done : 0;
    return x->batch_n;
}

static void store(struct ktask *t);
static void change(struct ktask *t);

static void take_refusal(struct acls *x, int16_t error, const struct slice *text)
{
    if (!error) {
        return;
    }
    const char *why =
        arena_fmt(&x->job.task.mem, "this cluster does not take a change of the ACLs: %.*s",
                  SLICE_ARG(text->n ? *text : slice_str(kerr_name(error))));
    if (x->step == KRIGHTS_ALLOW && error == KERR_INVALID_REQUEST) {
        klink_trouble(&x->job, "%s", why); // it never will, and the others need not wait
        x->job.lacks_some = true;
    } else if (!x->failure) {
        x->failure = why;
    }
}

static void on_changed(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    const void *r = ktask_response(t, x->call);
    const struct create_acls_response *created = x->step < KRIGHTS_REVOKE ? r : NULL;
    const struct delete_acls_response *deleted = x->step < KRIGHTS_REVOKE ? NULL : r;
    for (int32_t i = 0; created && i < created->results_n; i++) {
        take_refusal(x, created->results[i].error_code, &created->results[i].error_message);
    }
    for (int32_t i = 0; deleted && i < deleted->filter_results_n; i++) {
        const struct delete_acls_response_filter_result *f = &deleted->filter_results[i];
        take_refusal(x, f->error_code, &f->error_message);
        for (int32_t k = 0; k < f->matching_acls_n; k++) {
            take_refusal(x, f->matching_acls[k].error_code, &f->matching_acls[k].error_message);
        }
    }
    if (r) {
        change(t);
    }
}

static struct kcall *send_creations(struct ktask *t, const struct kright *v, int32_t n)
{
    struct create_acls_request *q = KTASK_NEW(t, create_acls_request);
    q->creations = KTASK_ARRAY(t, create_acls_request_creation, n);
    for (const struct kright *r = v; r < v + n; r++) {
        q->creations[q->creations_n++] = (struct create_acls_request_creation){
            r->target.type, r->target.name,   r->target.pattern, r->acl.principal,
            r->acl.host,    r->acl.operation, r->acl.permission};
    }
    return ktask_send(t, kto_controller(), KAPI_create_acls, q);
}

static struct kcall *send_deletions(struct ktask *t, const struct kright *v, int32_t n)
{
    struct delete_acls_request *q = KTASK_NEW(t, delete_acls_request);
    q->filters = KTASK_ARRAY(t, delete_acls_request_filter, n);
    for (const struct kright *r = v; r < v + n; r++) {
        q->filters[q->filters_n++] = (struct delete_acls_request_filter){
            r->target.type, r->target.name,   r->target.pattern, r->acl.principal,
            r->acl.host,    r->acl.operation, r->acl.permission};
    }
    return ktask_send(t, kto_controller(), KAPI_delete_acls, q);
}

// Each filter is compared with all ACLs of its resource.
static size_t batch_max(const struct acls *x)
{
    return x->step < KRIGHTS_REVOKE ? BATCH : BATCH / 4;
}

static void change(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    for (; x->step < KRIGHTS_STEPS; x->step++) {
        struct krights all = x->plan.steps[x->step];
        if (x->failure && x->step != KRIGHTS_REVOKE) {
            x->done = x->batch_n = 0;
        } else if (next_batch(x, all.n, batch_max(x))) {
            x->call = (x->step < KRIGHTS_REVOKE ? send_creations : send_deletions)(
                t, all.v + x->done, (int32_t)x->batch_n);
            ktask_then(t, on_changed);
            return;
        }
    }
    if (x->failure) {
        ktask_fail(t, KERR_UNKNOWN_SERVER_ERROR, "%s", x->failure);
        return;
    }
    x->keys = &x->plan.after;
    store(t);
}

static struct kcluster_setting next_serial(struct krights_book *book, struct arena *mem)
{
    return (struct kcluster_setting){SLICE_LIT(KRIGHTS_SERIAL),
                                     slice_str(arena_fmt(mem, "%lld", (long long)++book->serial))};
}

static void on_stored(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    if (!x->write->error) {
        store(t);
    } else if (x->write->error == KERR_INVALID_UPDATE_VERSION) {
        yield(x);
    } else {
        ktask_fail(t, x->write->error, "the cluster has not stored the link's record of ACLs: %s",
                   kerr_name(x->write->error));
    }
}

// The first write of a link cannot expect a serial number, and must not bring back a deleted link.
static void store(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    size_t n = x->serial.p ? next_batch(x, x->keys->n, BATCH) : 0;
    if (!n && (x->serial.p || !x->keys->n)) {
        if (x->keys == &x->plan.before) {
            change(t);
        } else {
            finish(x);
        }
        return;
    }
    struct kcluster_setting expected = {SLICE_LIT(KRIGHTS_SERIAL), x->serial};
    struct kcluster_setting *v = arena_alloc(&t->mem, (n + 1) * sizeof(*v));
    memcpy(v, x->keys->v + x->done, n * sizeof(*v));
    v[n] = next_serial(&x->book, &t->mem);
    if (!expected.value.p) {
        expected = (struct kcluster_setting){SLICE_LIT(KLINK_CLUSTER_ID), x->conf.cluster_id};
    }
    x->serial = v[n].value;
    x->write = klink_put_keys_if(&x->job, expected, (struct kconfig){v, (int32_t)n + 1});
    x->write->is_needed = false;
    ktask_then(t, on_stored);
}

// False: the job has ended, or yields.
static bool look_again(struct acls *x)
{
    struct arena *mem = &x->job.task.mem;
    x->conf = klink_conf_of(&x->job);
    if (!x->conf.entity) {
        return false;
    }
    if (!slice_eq(kentity_value(x->conf.entity, KRIGHTS_SERIAL), x->serial)) {
        yield(x);
        return false;
    }
    x->conf.cluster_id = arena_copy(mem, x->conf.cluster_id); // the rest is only for the plan
    read_book(&x->conf, mem, &x->book);
    klink_select(&x->conf, mem, &x->selection);
    list_mirrors(x);
    return true;
}

static void ask_for_offsets(struct ktask *t);

static void plan(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    struct krights_names doubtful = {0};
    if (!look_again(x)) {
        return;
    }
    struct krights_facts facts = {&x->survey, krights_scope(&x->survey, &t->mem, &doubtful),
                                  &x->job.keeper->meta->entities, is_source_closed(x), x->is_last};
    if (doubtful.n && !x->doubtful.n) {
        x->doubtful = doubtful;
        x->fetches = arena_alloc(&t->mem, GROUPS_AT_ONCE * sizeof(struct kcall *));
        ktask_then(t, ask_for_offsets);
        return;
    }
    krights_plan(&facts, &t->mem, &x->plan);
    x->keys = &x->plan.before;
    store(t);
}

// ---- the stages before it

static bool reads_only_mirrors(struct acls *x, const struct offset_fetch_response *r)
{
    bool is = r->topics_n > 0;
    for (int32_t i = 0; i < r->topics_n && is; i++) {
        is = klink_mirror(&x->job, r->topics[i].name).state;
    }
    return is;
}

static void ask_for_offsets(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    for (size_t i = 0; i < x->batch_n; i++) {
        const struct offset_fetch_response *r = x->fetches[i]->response;
        if (!r || r->error_code) {
            x->survey.groups.here.is_partial = x->job.lacks_some = true;
        } else if (reads_only_mirrors(x, r)) {
            krights_add_name(&x->survey.followers, x->doubtful.v[x->done + i], &t->mem);
        }
    }
    for (size_t i = 0, n = next_batch(x, x->doubtful.n, GROUPS_AT_ONCE); i < n; i++) {
        struct offset_fetch_request *q = KTASK_NEW(t, offset_fetch_request);
        q->group_id = x->doubtful.v[x->done + i];
        q->topics = NULL;
        x->fetches[i] =
            ktask_send(t, kto_coordinator(KTO_GROUP, q->group_id), KAPI_offset_fetch, q);
        x->fetches[i]->version_min = VERSION_ALL_TOPICS;
        x->fetches[i]->version_max = VERSION_ONE_GROUP;
    }
    ktask_then(t, x->batch_n ? ask_for_offsets : plan);
}

static void on_their_names(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    take_names(x, &x->survey.groups.at_source, &x->survey.transactions.at_source);
    plan(t);
}

// In this order, a group that the link has just copied is known at the source.
static void on_own_names(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    struct ktask *source = klink_at_source(&x->job, t);
    take_names(x, &x->survey.groups.here, &x->survey.transactions.here);
    ask_for_names(x, source);
    if (x->job.keeper->meta->set->everyone) {
        ask_for_setting(x, source);
    }
    ktask_then(t, on_their_names);
}

static void on_described(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    const struct describe_acls_response *r = klink_acls_of(t, x->listing);
    if (!r) {
        return;
    }
    x->survey = (struct krights_survey){&x->conf, &x->selection, &x->book,
                                        .source = read_source(r, &t->mem)};
    for (size_t i = 0; i < x->survey.source.n; i++) {
        x->needs_groups |= x->survey.source.v[i].target.type != KACL_TOPIC;
        x->needs_transactions |= x->survey.source.v[i].target.type == KACL_TRANSACTIONAL_ID;
    }
    ask_for_names(x, t);
    ktask_then(t, on_own_names);
}

static void begin(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    x->serial = arena_copy(&t->mem, kentity_value(klink_conf_of(&x->job).entity, KRIGHTS_SERIAL));
    x->doubtful.n = x->done = x->batch_n = 0;
    x->step = KRIGHTS_DENY;
    x->job.lacks_some = false;
    x->listing = klink_list_acls(&x->job);
    ktask_then(t, on_described);
}

struct klink_job *klink_copy_acls(struct klink_job *parent, bool is_last)
{
    struct acls *x = klink_job_child(parent, sizeof(*x));
    x->is_last = is_last;
    begin(&x->job.task);
    return &x->job;
}

// ---- for the commands

struct kcall *klink_list_acls(struct klink_job *j)
{
    struct describe_acls_request *q = KTASK_NEW(&j->task, describe_acls_request);
    *q = (struct describe_acls_request){.resource_type_filter = KACL_ANY,
                                        .pattern_type_filter = KACL_ANY,
                                        .operation = KACL_ANY,
                                        .permission_type = KACL_ANY};
    return ktask_send(klink_at_source(j, &j->task), kto_any(), KAPI_describe_acls, q);
}

const struct describe_acls_response *klink_acls_of(struct ktask *t, const struct kcall *call)
{
    const struct describe_acls_response *r = ktask_response(t, call);
    if (r && r->error_code) {
        ktask_fail(t, r->error_code, "the source does not show its ACLs: %s",
                   r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED
                       ? "no ACL there allows the link's user to Describe the cluster"
                   : r->error_code == KERR_SECURITY_DISABLED ? "it has no authorizer"
                                                             : kerr_name(r->error_code));
        return NULL;
    }
    return r;
}

struct kconfig klink_take_over_acls(struct klink_job *j, const struct klink_conf *conf,
                                    const struct describe_links_link *other,
                                    const struct describe_acls_response *theirs,
                                    const struct slice *topics, int32_t topics_n)
{
    struct arena *mem = &j->task.mem;
    struct kcluster_setting *keys = arena_alloc(mem, ((size_t)other->acls_n + 1) * sizeof(*keys));
    struct krights_book own, others;
    struct krights_plan plan;
    for (int32_t i = 0; i < other->acls_n; i++) {
        keys[i] = (struct kcluster_setting){other->acls[i].name, other->acls[i].value};
    }
    krights_read((struct kconfig){keys, other->acls_n}, mem, &others);
    read_book(conf, mem, &own);
    struct krights_survey s = {.conf = conf, .book = &own, .source = read_source(theirs, mem)};
    for (int32_t i = 0; i < topics_n; i++) {
        krights_add_place(&s.mirrors,
                          (struct krights_place){.target = topic_at_source(conf, topics[i], mem)},
                          mem);
    }
    krights_take_over(&(struct krights_facts){&s, .here = &j->keeper->meta->entities}, &others, mem,
                      &plan);
    note_gaps(j, &plan);
    own.serial += SERIAL_LEAP;
    krights_put(&plan.before, next_serial(&own, mem), mem);
    return (struct kconfig){plan.before.v, (int32_t)plan.before.n};
}

void kkeeper_add_acls(const struct kkeeper *k, struct arena *mem, struct describe_links_link *to)
{
    const struct kentity *e = klink_conf_get(k->meta, to->name).entity;
    int32_t n = e ? e->image->settings_n : 0;
    to->acls = kmsg_make(mem, &kmsg_link_setting, n);
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_setting *x = &e->image->settings[i];
        if (krights_own_key(x->key) && x->key.n <= KLIMIT_STRING_BYTES) {
            to->acls[to->acls_n++] =
                (struct link_setting){arena_copy(mem, x->key), arena_copy(mem, x->value)};
        }
    }
}

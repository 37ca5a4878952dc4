// SPDX-License-Identifier: Apache-2.0
//
// Creates, changes or reverses a link. It first tries the source, so that a wrong address or a
// missing right is named at once.
#include "broker/auth/sealed.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/brokers.h"
#include "broker/replication/link/alter.h"
#include "broker/replication/link/creation.h"

enum { KEYS_MAX = 16, PATTERN_MAX = 16384, FROM_MAX = 4096, ANSWER_MS = 3000 };

struct definition {
    struct alter_link_request q; // with the defaults, and with what a reversal inherits
    struct slice source_prefix;  // to store, or null
    bool has_new_login;
    struct kcall *listing, *acls, *links, *configs;
    struct kcalls *brokers;
    const struct metadata_response *source;
    struct kconfig taken_acls; // keys
};

// ---- storing

static void add_key(struct kconfig *keys, struct kcluster_setting *v, const char *key,
                    struct slice value)
{
    if (value.p) {
        v[keys->own_n++] = (struct kcluster_setting){slice_str(key), value};
    }
}

static struct slice number_or_null(int64_t n, struct arena *mem)
{
    return n < 0 ? SLICE_NULL : slice_str(arena_fmt(mem, "%lld", (long long)n));
}

static struct slice truth_or_null(int8_t is)
{
    return is < 0 ? SLICE_NULL : slice_str(is ? "true" : "false");
}

static struct slice start_or_null(const struct alter_link_request *q, int64_t now_ms,
                                  struct arena *mem)
{
    return !q->has_start                 ? SLICE_NULL
           : q->start == KLINK_START_END ? slice_str(arena_fmt(mem, "end %lld", (long long)now_ms))
           : q->start < 0                ? SLICE_LIT("")
                                         : number_or_null(q->start, mem);
}

static void store(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    const struct definition *d = x->state;
    const struct alter_link_request *q = &d->q;
    struct kcluster_setting *v =
        arena_alloc(&t->mem, (size_t)(KEYS_MAX + q->settings_n + d->taken_acls.own_n) * sizeof(*v));
    struct kconfig keys = {v, 0};
    add_key(&keys, v, KLINK_CLIENT, q->client.p ? x->foreign->stored : SLICE_NULL);
    add_key(&keys, v, KLINK_FROM, q->from);
    add_key(&keys, v, KLINK_CLUSTER_ID, d->source ? d->source->cluster_id : SLICE_NULL);
    add_key(&keys, v, KLINK_TOPICS, q->topics);
    add_key(&keys, v, KLINK_GROUPS, q->groups);
    add_key(&keys, v, KLINK_EXCLUDED_TOPICS, q->excluded_topics);
    add_key(&keys, v, KLINK_EXCLUDED_GROUPS, q->excluded_groups);
    add_key(&keys, v, KLINK_PREFIX, q->prefix);
    add_key(&keys, v, KLINK_SOURCE_PREFIX, d->source_prefix);
    add_key(&keys, v, KLINK_ACLS, truth_or_null(q->copies_acls));
    add_key(&keys, v, KLINK_ARCHIVE, truth_or_null(q->is_archive));
    add_key(&keys, v, KLINK_START, start_or_null(q, x->job.keeper->meta->env->wall.ms, &t->mem));
    add_key(&keys, v, KLINK_RATE, number_or_null(q->rate, &t->mem));
    add_key(&keys, v, KLINK_REPLICAS, number_or_null(q->replicas, &t->mem));
    add_key(&keys, v, KLINK_PAUSED, x->action == KLINK_REVERSE ? SLICE_LIT("false") : SLICE_NULL);
    for (const struct link_setting *s = q->settings; s < q->settings + q->settings_n; s++) {
        const char *key = arena_fmt(&t->mem, KLINK_SETTING "%.*s", SLICE_ARG(s->name));
        v[keys.own_n++] = (struct kcluster_setting){slice_str(key), s->value};
    }
    for (int32_t i = 0; i < d->taken_acls.own_n; i++) {
        v[keys.own_n++] = d->taken_acls.own[i];
    }
    kalteration_commit(x, keys);
}

static struct slice first_of(struct slice a, struct slice b)
{
    return a.p ? a : b;
}

// What selects and names the topics, once it is stored.
static struct klink_conf planned_conf(const struct kalteration *x)
{
    const struct definition *d = x->state;
    struct klink_conf conf = klink_conf_of(&x->job);
    conf.topics = first_of(d->q.topics, conf.topics);
    conf.groups = first_of(d->q.groups, conf.groups);
    conf.excluded_topics = first_of(d->q.excluded_topics, conf.excluded_topics);
    conf.excluded_groups = first_of(d->q.excluded_groups, conf.excluded_groups);
    conf.replicas = d->q.replicas < 0 ? conf.replicas : d->q.replicas;
    conf.prefix = first_of(d->q.prefix, first_of(conf.prefix, SLICE_LIT("")));
    conf.source_prefix = first_of(d->source_prefix, first_of(conf.source_prefix, SLICE_LIT("")));
    return conf;
}

// ---- the reversal

// Returns the source's link from this cluster, or fails the job.
static const struct describe_links_link *find_other_link(struct kalteration *x)
{
    struct ktask *t = &x->job.task;
    const struct describe_links_response *r = ((struct definition *)x->state)->links->response;
    const struct describe_links_link *link = r && r->links_n ? r->links : NULL;
    if (r && r->error_code) {
        ktask_fail(t, r->error_code,
                   "no ACL at the source allows the link's user to Describe the cluster");
    } else if (!link ||
               !slice_eq_str(link->source_cluster_id, x->job.keeper->meta->self.cluster_id)) {
        ktask_fail(t, KERR_RESOURCE_NOT_FOUND,
                   "the other cluster is not Reeve, or has no link %.*s from this cluster%s",
                   SLICE_ARG(x->job.name),
                   klink_conf_of(&x->job).entity
                       ? "; after a drill, `reeve kafka link restore` follows the source again"
                       : "");
    }
    return t->failure.code ? NULL : link;
}

// The way back selects the same. Settings, the start and an archive belong to one site.
static void inherit(struct kalteration *x, const struct describe_links_link *other)
{
    struct definition *d = x->state;
    struct klink_conf conf = klink_conf_of(&x->job);
    if (other->copies_acls && d->q.copies_acls < 0 && !conf.copies_acls) {
        d->q.copies_acls = true;
    }
    if (!conf.entity) {
        d->q.topics = first_of(d->q.topics, other->topics);
        d->q.groups = first_of(x->q->groups, other->groups);
        d->q.excluded_topics = first_of(d->q.excluded_topics, other->excluded_topics);
        d->q.excluded_groups = first_of(d->q.excluded_groups, other->excluded_groups);
        d->q.prefix = other->source_prefix.n ? other->source_prefix : SLICE_NULL;
        d->source_prefix = other->prefix.n ? other->prefix : SLICE_NULL;
    } else if (!slice_eq(conf.prefix, other->source_prefix) ||
               !slice_eq(conf.source_prefix, other->prefix)) {
        ktask_fail(
            &x->job.task, KERR_INVALID_REQUEST,
            "the links of both clusters have different prefixes; delete this cluster's first");
    }
}

static bool copies_acls(const struct kalteration *x)
{
    int8_t asked = ((const struct definition *)x->state)->q.copies_acls;
    return asked < 0 ? klink_conf_of(&x->job).copies_acls : asked;
}

static void store_reversal(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct definition *d = x->state;
    const struct describe_links_response *r = d->links->response;
    struct klink_conf conf = planned_conf(x);
    if (copies_acls(x) && r->links->copies_acls && !r->has_goals) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_ACL, SLICE_NULL),
                   "the source has an earlier release, which does not tell which ACLs it has "
                   "copied; those that are deleted there stay here");
    } else if (copies_acls(x)) {
        d->taken_acls = klink_take_over_acls(&x->job, &conf, r->links, d->acls->response, x->topics,
                                             x->topics_n);
    }
    store(t);
}

// ---- checks

// A narrower pattern ends no protection.
static void check_unwanted(struct kalteration *x, const struct klink_selection *selection,
                           struct slice at_source)
{
    struct slice name = klink_own_name(&selection->names, at_source, &x->job.task.mem);
    if (name.p && klink_mirror(&x->job, name).state == KMIRROR_COPYING &&
        !klink_excludes_mirror(selection, name)) {
        x->topics[x->topics_n++] = name;
        klink_trouble(&x->job,
                      "the pattern does not match %.*s, but its mirror goes on; --exclude-topics "
                      "stops it",
                      SLICE_ARG(name));
    }
}

static bool has_ended(const struct kalteration *x, struct slice name)
{
    struct kmirror m = kmirror_stored(x->job.keeper->meta, name);
    return m.state == KMIRROR_ENDED && slice_eq(m.link, x->job.name);
}

static void check_topics(struct kalteration *x, const struct klink_conf *conf)
{
    struct ktask *t = &x->job.task;
    const struct metadata_response *r = ((struct definition *)x->state)->source;
    bool lists = x->action != KLINK_REVERSE, matches = false;
    struct klink_selection selection;
    klink_select(conf, &t->mem, &selection);
    x->topics = arena_alloc(&t->mem, (size_t)r->topics_n * sizeof(*x->topics));
    for (const struct metadata_response_topic *y = r->topics; y < r->topics + r->topics_n; y++) {
        int32_t lacks = y->topic_authorized_operations < 0 ? 0 : ~y->topic_authorized_operations;
        struct slice name = klink_wanted_topic(&selection, y, &t->mem);
        if (!name.p && lists) {
            check_unwanted(x, &selection, y->name);
        }
        if (!name.p) {
            continue;
        }
        matches = true;
        if (lacks & (1 << KACL_READ | 1 << KACL_DESCRIBE_CONFIGS)) {
            ktask_fail(t, KERR_TOPIC_AUTHORIZATION_FAILED,
                       "no ACL at the source allows the link's user to %s the topic %.*s",
                       lacks & 1 << KACL_READ ? "Read" : "DescribeConfigs of", SLICE_ARG(y->name));
        } else if (lists && ktopics_get(&x->job.keeper->meta->topics, name) &&
                   !klink_mirror(&x->job, name).state) {
            klink_trouble(&x->job,
                          "%.*s is not mirrored, because this cluster has a topic of that name",
                          SLICE_ARG(name));
        } else if (lists && !has_ended(x, name)) {
            x->topics[x->topics_n++] = name;
            klink_check_replicas(&x->job, conf, name, y);
        }
    }
    if (lists && !matches && !x->job.troubles_n) {
        klink_trouble(
            &x->job,
            "the pattern matches no topic that the source allows the link's user to Describe");
    }
}

static bool sets(const struct alter_link_request *q, const char *key)
{
    for (int32_t i = 0; i < q->settings_n; i++) {
        if (slice_eq_str(q->settings[i].name, key) && q->settings[i].value.p) {
            return true;
        }
    }
    return false;
}

// With one retention of its own, a mirror keeps the other one as it has last copied it.
static void check_retention(struct kalteration *x, const struct klink_conf *conf)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    bool sets_ms = sets(x->q, "retention.ms");
    const char *key = sets_ms ? KLINK_SETTING "retention.bytes" : KLINK_SETTING "retention.ms";
    if (sets_ms == sets(x->q, "retention.bytes") || conf->is_archive || x->q->is_archive > 0 ||
        kentity_value(conf->entity, key).p) {
        return;
    }
    key += strlen(KLINK_SETTING);
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &x->job.task.mem); name->p;
         name++) {
        struct kmirror m = klink_mirror(&x->job, *name);
        const struct ktopic *own = ktopics_get(&meta->topics, *name);
        if (own && m.state && m.state != KMIRROR_ENDED && !m.is_own) {
            long long limit = sets_ms ? own->conf.retention_bytes : own->conf.retention_ms;
            if (limit >= 0) {
                klink_trouble(&x->job, "%.*s still deletes by %s=%lld; --set %s=-1 ends that",
                              SLICE_ARG(*name), key, limit, key);
            }
        }
    }
}

// Earlier releases would ignore these keys.
static bool needs_goals(const struct definition *d)
{
    const struct alter_link_request *q = &d->q;
    return q->excluded_topics.n || q->excluded_groups.n || q->prefix.n || d->source_prefix.n ||
           d->has_new_login || q->is_archive > 0 || (q->has_start && q->start != KLINK_START_FIRST);
}

static void check_release(struct kalteration *x, int32_t broker)
{
    if (needs_goals(x->state)) {
        ktask_fail(&x->job.task, KERR_UNSUPPORTED_VERSION,
                   "broker %d has an earlier release, which knows no exclusions, prefixes, starts, "
                   "archives and logins with IAM; complete the upgrade first",
                   broker);
    } else if (x->action == KLINK_REVERSE) {
        klink_loss(&x->job, klink_loss_in(KLINK_LOSS_UNKNOWN, SLICE_NULL, broker, -1),
                   "broker %d has an earlier release, which deletes the records that the source no "
                   "longer has",
                   broker);
    }
}

// A broker that does not know mirrors would let producers write to them. One that is down cannot be
// asked, and the others may know that before its session has ended.
static void check_brokers(struct kalteration *x, const struct kcalls *all)
{
    for (int32_t i = 0; i < all->n; i++) {
        const struct describe_links_response *r = all->v[i]->response;
        const struct kcluster_broker *b = kbrokers_find(x->job.keeper->meta, all->v[i]->node);
        bool is_new = !klink_conf_of(&x->job).entity;
        if (r && !r->error_code && !r->has_goals) {
            check_release(x, all->v[i]->node);
        } else if (!r && b && !b->health.verdict && (is_new || needs_goals(x->state))) {
            ktask_fail(
                &x->job.task, all->v[i]->failure.code,
                "each broker of this cluster must be a release of Reeve that has links, but %s",
                all->v[i]->failure.text);
        } else if (r && r->error_code) {
            ktask_fail(&x->job.task, r->error_code,
                       "a link needs the brokers' own user in super.users");
        }
    }
}

static void on_tried(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct definition *d = x->state;
    if (!(d->source = klink_topics_of(&x->job, d->listing))) {
        return;
    }
    if (!d->source->cluster_id.n ||
        slice_eq_str(d->source->cluster_id, x->job.keeper->meta->self.cluster_id)) {
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "the source has no cluster id, or that of this cluster");
    }
    const struct describe_links_link *other = d->links ? find_other_link(x) : NULL;
    if (other) {
        inherit(x, other);
    }
    if (d->brokers) {
        check_brokers(x, d->brokers);
    }
    if (d->acls && copies_acls(x)) {
        klink_acls_of(t, d->acls);
    }
    struct klink_conf conf = planned_conf(x);
    check_topics(x, &conf);
    if (d->configs && d->configs->failure.code == KERR_UNSUPPORTED_VERSION) {
        klink_trouble(&x->job, "the source shows no settings of topics, so the mirrors get no "
                               "retention and no compaction except by --set");
    }
    if (t->failure.code) {
        return;
    }
    if (other) {
        kalteration_reverse(x, &conf, other, d->source, store_reversal);
    } else {
        klink_find_unmirrored(&x->job, d->source, &conf);
        ktask_then(t, store);
    }
}

static void on_brokers(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    check_brokers(x, ((struct definition *)x->state)->brokers);
    store(t);
}

static void ask_brokers(struct kalteration *x)
{
    struct definition *d = x->state;
    struct describe_links_request *q = KTASK_NEW(&x->job.task, describe_links_request);
    q->name = x->job.name;
    d->brokers = ktask_send_to_all(&x->job.task, KAPI_describe_links, q);
    d->brokers->like.timeout_ms =
        klink_conf_of(&x->job).entity ? ANSWER_MS : x->job.task.timeout_ms;
}

static void try_source(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct definition *d = x->state;
    if (x->q->client.p && !x->foreign->stored.p) {
        ktask_fail(t, KERR_INVALID_CONFIG, "the link has a secret, and %s", x->foreign->exposure);
        return;
    }
    d->has_new_login = x->q->client.p && x->foreign->has_new_login;
    d->listing = klink_list_topics(&x->job, true);
    if (copies_acls(x) || x->action == KLINK_REVERSE) {
        d->acls = klink_list_acls(&x->job);
    }
    if (x->action == KLINK_CREATE) {
        d->configs = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_configs,
                                KTASK_NEW(t, describe_configs_request));
        d->configs->timeout_ms = ANSWER_MS;
    }
    if (x->action == KLINK_REVERSE) {
        struct describe_links_request *links = KTASK_NEW(t, describe_links_request);
        *links = (struct describe_links_request){.name = x->job.name, .with_acls = true};
        d->links = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_links, links);
        d->links->retry_ms = 0;
    }
    if (!klink_conf_of(&x->job).entity || x->action == KLINK_REVERSE || needs_goals(d)) {
        ask_brokers(x);
    }
    ktask_then(t, on_tried);
}

static void check_pattern(struct ktask *t, const char *of, struct slice text)
{
    struct regex pattern = {.error = "it is too long"};
    if (text.p && (text.n > PATTERN_MAX || !klink_read_pattern(text, &t->mem, &pattern))) {
        ktask_fail(t, KERR_INVALID_REQUEST, "the pattern of the %s is no regular expression: %s",
                   of, pattern.error);
    }
}

static void check_request(struct kalteration *x)
{
    const struct alter_link_request *q = x->q;
    const struct kmetadata *meta = x->job.keeper->meta;
    struct ktask *t = &x->job.task;
    bool exists = klink_conf_of(&x->job).entity;
    int32_t links_n = 0;
    for (const struct slice *name = klinks_list(meta, KLINKS_FOLDER, &t->mem); name->p; name++) {
        links_n++;
    }
    if (exists && x->action == KLINK_CREATE) {
        ktask_fail(t, KERR_DUPLICATE_RESOURCE, "there is a link %.*s already", SLICE_ARG(q->name));
    } else if (!exists && (!q->client.p || (!q->topics.p && x->action == KLINK_CREATE))) {
        ktask_fail(t, KERR_INVALID_REQUEST, "a new link needs a source and a pattern of topics");
    } else if (!exists && links_n >= KLIMIT_LINKS) {
        ktask_fail(t, KERR_POLICY_VIOLATION, "a cluster has at most %d links", KLIMIT_LINKS);
    } else if (q->client.n > KLIMIT_LINK_CLIENT_BYTES || q->from.n > FROM_MAX ||
               q->settings_n > KLIMIT_CHANGES) {
        ktask_fail(t, KERR_INVALID_REQUEST, "the settings of a link's client have at most %d bytes",
                   KLIMIT_LINK_CLIENT_BYTES);
    } else if (ksealed_is(q->client)) { // a refusal could tell about another stored secret
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "the settings of a link's client must not be encrypted");
    }
    if (q->prefix.n && (x->action != KLINK_CREATE || !ktopic_name_is_valid(q->prefix) ||
                        slice_has_prefix(q->prefix, SLICE_LIT("__")))) {
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "only a new link takes a prefix, which has letters, digits, '.', '_' and '-', "
                   "and does not begin with two underscores");
    }
    check_pattern(t, "excluded topics", q->excluded_topics);
    check_pattern(t, "excluded groups", q->excluded_groups);
    check_pattern(t, "topics", q->topics);
    check_pattern(t, "groups", q->groups);
    struct buf why = {0};
    for (int32_t i = 0; i < q->settings_n && !t->failure.code; i++) {
        if (q->settings[i].value.p &&
            !kconfig_check(meta, q->settings[i].name, q->settings[i].value, &why)) {
            ktask_fail(t, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
        }
    }
    buf_fini(&why);
}

void kalteration_define(struct kalteration *x)
{
    const struct alter_link_request *q = x->q;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct definition *d = x->state = arena_zalloc(&x->job.task.mem, sizeof(*d));
    d->q = *q;
    d->q.prefix = q->prefix.n ? q->prefix : SLICE_NULL;
    d->q.groups = q->groups.p || conf.entity ? q->groups : SLICE_LIT(".*");
    check_request(x);
    if (x->job.task.failure.code) {
        return;
    }
    if (x->action == KLINK_ALTER) {
        check_retention(x, &conf);
    }
    // A link can be throttled, or become an archive, while its source is away.
    if (x->action != KLINK_ALTER || q->client.p || q->topics.p || q->copies_acls > 0) {
        kalteration_connect(x, q->client.p ? q->client : conf.client, try_source);
    } else if (needs_goals(d)) {
        ask_brokers(x);
        ktask_then(&x->job.task, on_brokers);
    } else {
        store(&x->job.task);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// Creates, changes or reverses a link. It first tries the source, so that a wrong address or a
// missing right is named at once.
#include <stdlib.h>

#include "broker/auth/sealed.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/brokers.h"
#include "broker/replication/link/alter.h"

enum { KEYS_MAX = 16, PATTERN_MAX = 16384, FROM_MAX = 4096 };

struct definition {
    struct kcall *listing, *acls, *links;
    struct kcalls *brokers;
    const struct metadata_response *source;
    struct listed *sorted;       // REVERSE: its topics
    struct slice topics, groups; // the patterns to store, or null
    struct kmirror *mirrors;     // REVERSE: one for each of kalteration.topics
};

// ---- storing

static void put_mirrors(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    const struct definition *d = x->state;
    for (int32_t i = 0; i < x->topics_n; i++) {
        if (d->mirrors[i].state) {
            klink_put_mirror(&x->job, x->topics[i], &d->mirrors[i]);
        }
    }
}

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

static void store(struct kalteration *x)
{
    const struct alter_link_request *q = x->q;
    const struct definition *d = x->state;
    struct ktask *t = &x->job.task;
    struct kcluster_setting *v =
        arena_alloc(&t->mem, (size_t)(KEYS_MAX + q->settings_n) * sizeof(*v));
    struct kconfig keys = {v, 0};
    add_key(&keys, v, KLINK_CLIENT, q->client.p ? x->foreign->stored : SLICE_NULL);
    add_key(&keys, v, KLINK_FROM, q->from);
    add_key(&keys, v, KLINK_CLUSTER_ID, d->source ? d->source->cluster_id : SLICE_NULL);
    add_key(&keys, v, KLINK_TOPICS, d->topics);
    add_key(&keys, v, KLINK_GROUPS, d->groups);
    add_key(&keys, v, KLINK_ACLS,
            q->copies_acls < 0 ? SLICE_NULL : slice_str(q->copies_acls ? "true" : "false"));
    add_key(&keys, v, KLINK_EXCLUDED_TOPICS, q->excluded_topics);
    add_key(&keys, v, KLINK_EXCLUDED_GROUPS, q->excluded_groups);
    add_key(&keys, v, KLINK_PREFIX, q->prefix);
    add_key(&keys, v, KLINK_ARCHIVE,
            q->is_archive < 0 ? SLICE_NULL : slice_str(q->is_archive ? "true" : "false"));
    add_key(&keys, v, KLINK_START,
            !q->has_start                 ? SLICE_NULL
            : q->start == KLINK_START_END ? SLICE_LIT("end")
            : q->start < 0                ? SLICE_LIT("")
                                          : number_or_null(q->start, &t->mem));
    add_key(&keys, v, KLINK_RATE, number_or_null(q->rate, &t->mem));
    add_key(&keys, v, KLINK_REPLICAS, number_or_null(q->replicas, &t->mem));
    add_key(&keys, v, KLINK_PAUSED, q->action == KLINK_REVERSE ? SLICE_LIT("false") : SLICE_NULL);
    for (const struct link_setting *s = q->settings; s < q->settings + q->settings_n; s++) {
        const char *key = arena_fmt(&t->mem, KLINK_SETTING "%.*s", SLICE_ARG(s->name));
        v[keys.own_n++] = (struct kcluster_setting){slice_str(key), s->value};
    }
    klink_put_keys(
        &x->job, q->action == KLINK_CREATE ? SLICE_NULL : klink_conf_of(&x->job).cluster_id, keys);
    if (d->mirrors) {
        ktask_then(t, put_mirrors);
    }
}

// ---- the reversal

struct listed {
    struct slice name; // first
    const struct metadata_response_topic *is;
};

static struct listed *sort_topics(const struct metadata_response *r, struct arena *mem)
{
    struct listed *v = arena_alloc(mem, (size_t)(r->topics_n + 1) * sizeof(*v));
    for (int32_t i = 0; i < r->topics_n; i++) {
        v[i] = (struct listed){r->topics[i].name, &r->topics[i]};
    }
    qsort(v, (size_t)r->topics_n, sizeof(*v), klinks_compare);
    return v;
}

// Returns why the topic cannot follow its former mirror, or NULL. *to stays NONE if it does
// already.
static const char *reverse_topic(struct kalteration *x, const struct describe_links_mirror *from,
                                 struct kmirror *to)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, from->topic);
    const struct definition *d = x->state;
    const struct listed *theirs = bsearch(&from->topic, d->sorted, (size_t)d->source->topics_n,
                                          sizeof(*theirs), klinks_compare);
    struct kmirror m = kmirror_of(meta, own);
    if (from->state != KMIRROR_ENDED) {
        return "it has been neither promoted nor failed over there";
    }
    if (!own || own->image->deleting ||
        memcmp(own->image->id, &from->source_topic_id, sizeof(own->image->id)) != 0) {
        return "this cluster no longer has the topic that was mirrored";
    }
    if (m.state && m.state != KMIRROR_ENDED) {
        return slice_eq(m.link, x->job.name) ? NULL : "it is a mirror of another link";
    }
    if (m.since_ms > from->since_ms) {
        return "it was promoted here after it was promoted there";
    }
    if (!theirs || own->image->partitions_n > theirs->is->partitions_n) {
        return "the link's user does not see it there, or it has fewer partitions there";
    }
    struct arena *mem = &x->job.task.mem;
    m = kmirror_stored(meta, from->topic);
    *to = (struct kmirror){.state = KMIRROR_REWINDING,
                           .since_ms = m.since_ms > from->since_ms ? m.since_ms : from->since_ms,
                           .link = x->job.name,
                           .source_id = theirs->is->topic_id,
                           .ends = kmirror_fmt_ends(from->ends, from->ends_n, mem),
                           .stamp = arena_copy(mem, m.stamp)};
    memcpy(to->id.bytes, own->image->id, sizeof(to->id.bytes));
    return NULL;
}

static void reverse(struct kalteration *x)
{
    struct ktask *t = &x->job.task;
    struct definition *d = x->state;
    const struct describe_links_response *r = d->links->response;
    const struct describe_links_link *link = r && r->links_n ? r->links : NULL;
    if (r && r->error_code) {
        ktask_fail(t, r->error_code,
                   "no ACL at the source allows the link's user to Describe the cluster");
    } else if (!link ||
               !slice_eq_str(link->source_cluster_id, x->job.keeper->meta->self.cluster_id)) {
        ktask_fail(t, KERR_RESOURCE_NOT_FOUND,
                   "the other cluster is not Reeve, or has no link %.*s from this cluster",
                   SLICE_ARG(x->job.name));
    }
    if (t->failure.code || !link) {
        return;
    }
    d->topics = d->topics.p || klink_conf_of(&x->job).entity ? d->topics : link->topics;
    d->groups = x->q->groups.p || klink_conf_of(&x->job).entity ? d->groups : link->groups;
    d->sorted = sort_topics(d->source, &t->mem);
    x->topics = arena_alloc(&t->mem, (size_t)link->mirrors_n * sizeof(*x->topics));
    d->mirrors = arena_zalloc(&t->mem, (size_t)link->mirrors_n * sizeof(*d->mirrors));
    for (const struct describe_links_mirror *m = link->mirrors; m < link->mirrors + link->mirrors_n;
         m++) {
        const char *why =
            kalteration_names(x, m->topic) ? reverse_topic(x, m, &d->mirrors[x->topics_n]) : NULL;
        if (why) {
            klink_trouble(&x->job, "%.*s is not reversed: %s", SLICE_ARG(m->topic), why);
        } else if (kalteration_names(x, m->topic)) {
            x->topics[x->topics_n++] = m->topic;
        }
    }
    if (!x->topics_n || x->topics_n < x->q->only_n) {
        ktask_fail(t, KERR_INVALID_REQUEST, "%.*s",
                   SLICE_ARG(x->job.troubles_n
                                 ? x->job.troubles[0]
                                 : SLICE_LIT("the other cluster's link has no such mirror")));
    }
}

// ---- checks

static void check_topics(struct kalteration *x)
{
    struct ktask *t = &x->job.task;
    const struct definition *d = x->state;
    const struct metadata_response *r = d->source;
    bool lists = x->q->action != KLINK_REVERSE;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_selection selection;
    conf.topics = d->topics.p ? d->topics : conf.topics;
    conf.excluded_topics = x->q->excluded_topics.p ? x->q->excluded_topics : conf.excluded_topics;
    conf.prefix = x->q->prefix.p ? x->q->prefix : conf.prefix;
    klink_select(&conf, &t->mem, &selection);
    x->topics = lists ? arena_alloc(&t->mem, (size_t)r->topics_n * sizeof(*x->topics)) : x->topics;
    for (const struct metadata_response_topic *y = r->topics; y < r->topics + r->topics_n; y++) {
        int32_t lacks = y->topic_authorized_operations < 0 ? 0 : ~y->topic_authorized_operations;
        if (!klink_wanted_topic(&selection, y, &t->mem).p) {
            continue;
        }
        if (lacks & (1 << KACL_READ | 1 << KACL_DESCRIBE_CONFIGS)) {
            ktask_fail(t, KERR_TOPIC_AUTHORIZATION_FAILED,
                       "no ACL at the source allows the link's user to %s the topic %.*s",
                       lacks & 1 << KACL_READ ? "Read" : "DescribeConfigs of", SLICE_ARG(y->name));
        } else if (lists && ktopics_get(&x->job.keeper->meta->topics, y->name) &&
                   !klink_mirror(&x->job, y->name).state) {
            klink_trouble(&x->job,
                          "%.*s is not mirrored, because this cluster has a topic of that name",
                          SLICE_ARG(y->name));
        } else if (lists) {
            x->topics[x->topics_n++] = y->name;
        }
    }
    if (!x->topics_n && !x->job.troubles_n) {
        klink_trouble(
            &x->job,
            "the pattern matches no topic that the source allows the link's user to Describe");
    }
}

// A broker that does not know mirrors would let producers write to them. One that is down cannot be
// asked, and the others may know that before its session has ended.
static void check_brokers(struct kalteration *x, const struct kcalls *all)
{
    for (int32_t i = 0; i < all->n; i++) {
        const struct describe_links_response *r = all->v[i]->response;
        const struct kcluster_broker *b = kbrokers_find(x->job.keeper->meta, all->v[i]->node);
        if (!r && b && !b->health.verdict) {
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
    if (d->brokers) {
        check_brokers(x, d->brokers);
    }
    if (d->acls) {
        klink_acls_of(t, d->acls);
    }
    if (d->links) {
        reverse(x);
    }
    check_topics(x);
    if (!t->failure.code) {
        store(x);
    }
}

static void try_source(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct definition *d = x->state;
    if (x->q->client.p && !x->foreign->stored.p) {
        ktask_fail(t, KERR_INVALID_CONFIG, "the link has a secret, and %s", x->foreign->exposure);
        return;
    }
    struct describe_links_request *links = KTASK_NEW(t, describe_links_request);
    links->name = x->job.name;
    d->listing = klink_list_topics(&x->job, true);
    if (x->q->copies_acls > 0 || (x->q->copies_acls < 0 && klink_conf_of(&x->job).copies_acls)) {
        d->acls = klink_list_acls(&x->job);
    }
    if (x->q->action == KLINK_REVERSE) {
        d->links = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_links, links);
        d->links->retry_ms = 0;
    }
    if (!klink_conf_of(&x->job).entity) {
        d->brokers = ktask_send_to_all(t, KAPI_describe_links, links);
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
    if (exists && q->action == KLINK_CREATE) {
        ktask_fail(t, KERR_DUPLICATE_RESOURCE, "there is a link %.*s already", SLICE_ARG(q->name));
    } else if (!exists && (!q->client.p || (!q->topics.p && q->action == KLINK_CREATE))) {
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
    d->topics = q->topics;
    d->groups = q->groups.p || conf.entity ? q->groups : SLICE_LIT(".*");
    check_request(x);
    if (x->job.task.failure.code) {
        return;
    }
    if (q->action == KLINK_ALTER && !q->client.p && !q->topics.p && q->copies_acls <= 0) {
        store(x); // so a link can be throttled while its source is away
    } else {
        kalteration_connect(x, q->client.p ? q->client : conf.client, try_source);
    }
}

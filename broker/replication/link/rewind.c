// SPDX-License-Identifier: Apache-2.0
//
// The checks before topics are cut back to follow a source. A reversal cuts the old source to where
// its mirrors have ended. A restoration cuts those mirrors themselves, as after a drill.
//
// The logs must stand still. Their ends go into the goal, so a leader cuts nothing that the command
// has not counted.
#include <stdlib.h>

#include "broker/replication/fetch/fetch_session.h"
#include "broker/replication/link/alter.h"
#include "broker/replication/link/survey.h"
#include "broker/replication/link_rules/selection.h"

struct rewinding {
    struct klink_partitions partitions;
    struct klink_goal *goals; // one for each topic of those
    struct klink_cut *cuts;   // the same
    struct kcall *listing, *ends, *again, *starts, *source_starts;
    struct klink_job *groups;
    void (*next)(struct ktask *t);
};

static struct rewinding *new_rewinding(struct kalteration *x, int32_t topics_max)
{
    struct ktask *t = &x->job.task;
    struct rewinding *r = x->rewinding = arena_zalloc(&t->mem, sizeof(*r));
    klink_partitions_init(&r->partitions, t, topics_max);
    r->goals = arena_zalloc(&t->mem, (size_t)(topics_max + 1) * sizeof(*r->goals));
    r->cuts = arena_zalloc(&t->mem, (size_t)(topics_max + 1) * sizeof(*r->cuts));
    x->topics = arena_alloc(&t->mem, (size_t)(topics_max + 1) * sizeof(*x->topics));
    x->topics_n = 0;
    return r;
}

// A partition that was added after the end has no record of the source.
static void add_topic(struct kalteration *x, const struct ktopic *own, struct slice at_source,
                      struct klink_goal g)
{
    struct ktask *t = &x->job.task;
    struct rewinding *r = x->rewinding;
    int32_t at = r->partitions.own.topics_n, n = own->image->partitions_n, known_n;
    const int64_t *known = kmirror_read_offsets(g.ends, &t->mem, &known_n);
    int64_t *ends = arena_zalloc(&t->mem, (size_t)n * sizeof(*ends));
    memcpy(ends, known, (size_t)(known_n < n ? known_n : n) * sizeof(*ends));
    klink_partitions_add(&r->partitions, t, own->image->name, at_source, n);
    g.aim = KLINK_AIM_FOLLOW;
    g.ends = kmirror_fmt_ends(ends, n, &t->mem);
    memcpy(g.id.bytes, own->image->id, sizeof(g.id.bytes));
    r->goals[at] = g;
    r->cuts[at] = (struct klink_cut){r->partitions.own.topics[at].name, ends, n};
}

static void leave_out(struct kalteration *x, struct slice name, const char *verb, const char *why)
{
    const char *text =
        arena_fmt(&x->job.task.mem, "%.*s is not %s: %s", SLICE_ARG(name), verb, why);
    klink_trouble(&x->job, "%s", text);
    klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, name), "%s", text);
}

// An excluded topic would be cut, and then neither follow nor admit producers. A cut that has begun
// is completed.
static bool spares(struct kalteration *x, const struct klink_selection *s, struct slice name)
{
    bool is_spared =
        klink_excludes_mirror(s, name) && klink_mirror(&x->job, name).state != KMIRROR_REWINDING;
    if (is_spared) {
        klink_trouble(&x->job, "%.*s stays as it is, because the link excludes it",
                      SLICE_ARG(name));
    }
    return is_spared;
}

// Both clusters may have made a topic of one name while nothing was copied.
static void name_namesakes(struct kalteration *x, const struct klink_selection *s,
                           const struct metadata_response *source)
{
    qsort(x->topics, (size_t)x->topics_n, sizeof(*x->topics), klinks_compare);
    for (int32_t i = 0; source && !x->job.only_n && i < source->topics_n; i++) {
        struct slice name = klink_wanted_topic(s, &source->topics[i], &x->job.task.mem);
        if (name.p && ktopics_get(&x->job.keeper->meta->topics, name) &&
            !klink_mirror(&x->job, name).state &&
            !bsearch(&name, x->topics, (size_t)x->topics_n, sizeof(name), klinks_compare)) {
            klink_trouble(&x->job,
                          "%.*s is not mirrored, because this cluster has a topic of that name",
                          SLICE_ARG(name));
        }
    }
}

static bool has_topics(struct kalteration *x, const char *otherwise)
{
    if (!x->topics_n || x->topics_n < x->q->only_n) {
        ktask_fail(&x->job.task, KERR_INVALID_REQUEST, "%.*s",
                   SLICE_ARG(x->job.troubles_n ? x->job.troubles[0] : slice_str(otherwise)));
    }
    return !x->job.task.failure.code;
}

// ---- what is cut

// See kcut_run() in mirror/cut.c.
static int64_t find_kept_end(struct kalteration *x, int32_t topic, int32_t partition, int64_t end)
{
    struct ktask *t = &x->job.task;
    const struct rewinding *r = x->rewinding;
    const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, r->cuts[topic].topic);
    int64_t cut = r->cuts[topic].ends[partition];
    int64_t start = klink_offset_in(t, r->starts, topic, partition);
    bool is_compacted = own && own->conf.cleanup & KCLEANUP_COMPACT;
    bool is_emptied = is_compacted && end != cut;
    return is_emptied || cut < start ? start : cut < end ? cut : end;
}

static void note_partition(struct kalteration *x, int32_t topic, int32_t partition, int64_t end)
{
    const struct rewinding *r = x->rewinding;
    struct slice name = r->cuts[topic].topic;
    int64_t cut = r->cuts[topic].ends[partition], kept = find_kept_end(x, topic, partition, end);
    int64_t resumed =
        r->source_starts ? klink_offset_in(&x->job.task, r->source_starts, topic, partition) : 0;
    if (cut < end) {
        klink_loss(
            &x->job, klink_loss_in(KLINK_LOSS_CUT, name, partition, end - cut),
            "the offsets %lld to %lld of %.*s-%d are only in this cluster, and are set aside%s",
            (long long)cut, (long long)end - 1, SLICE_ARG(name), partition,
            kept < cut ? "; so are the earlier ones, which are copied again" : "");
    }
    if (kept < resumed) {
        klink_loss(&x->job, klink_loss_in(KLINK_LOSS_GAP, name, partition, resumed - kept),
                   "%.*s-%d will lack the offsets %lld to %lld, which the source has deleted",
                   SLICE_ARG(name), partition, (long long)kept, (long long)resumed - 1);
    }
}

// A repeated command leaves a topic alone whose cut was accepted.
static void check_topic(struct kalteration *x, int32_t topic)
{
    struct ktask *t = &x->job.task;
    struct rewinding *r = x->rewinding;
    const struct klink_cut *c = &r->cuts[topic];
    struct kmirror m = klink_mirror(&x->job, c->topic);
    int32_t accepted_n;
    const int64_t *accepted = kmirror_read_offsets(m.limits, &t->mem, &accepted_n);
    int64_t *ends = arena_alloc(&t->mem, (size_t)c->n * sizeof(*ends));
    bool is_accepted = m.state && m.state != KMIRROR_ENDED;
    for (int32_t k = 0; k < c->n; k++) {
        int64_t before = klink_offset_in(t, r->ends, topic, k);
        ends[k] = klink_offset_in(t, r->again, topic, k);
        is_accepted &= k >= accepted_n || ends[k] <= accepted[k] || ends[k] <= c->ends[k];
        if (ends[k] > before && (!m.state || m.state == KMIRROR_ENDED)) {
            kalteration_obstruct(x,
                                 "producers still write to %.*s-%d in this cluster, whose end has "
                                 "moved from %lld to %lld; stop them first",
                                 SLICE_ARG(c->topic), k, (long long)before, (long long)ends[k]);
        }
    }
    for (int32_t k = 0; k < c->n && !is_accepted && !t->failure.code; k++) {
        note_partition(x, topic, k, ends[k]);
    }
    if (!is_accepted && !t->failure.code) {
        r->goals[topic].limits = kmirror_fmt_ends(ends, c->n, &t->mem);
        kalteration_aim(x, c->topic, &r->goals[topic]);
    }
}

static void on_second_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct rewinding *r = x->rewinding;
    for (int32_t i = 0; i < r->partitions.own.topics_n; i++) {
        check_topic(x, i);
    }
    if (r->groups->task.failure.code || r->groups->lacks_some) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_UNKNOWN, SLICE_NULL),
                   "not all groups of this cluster are known, so some may move back to the cut");
    }
    ktask_then(t, r->next);
}

// The ends of the logs may be above their high watermarks.
static struct kcall *ask_own(struct kalteration *x, int64_t timestamp)
{
    struct ktask *t = &x->job.task;
    struct list_offsets_request *q =
        klink_partitions_at(&x->rewinding->partitions.own, t, timestamp);
    q->replica_id = timestamp == PLOG_LATEST ? KREPLICA_DEBUGGING : q->replica_id;
    return ktask_send_to_leaders(t, KAPI_list_offsets, q);
}

static void ask_again(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    x->rewinding->again = ask_own(x, PLOG_LATEST);
    ktask_then(t, on_second_ends);
}

static void pause_after_ends(struct ktask *t)
{
    ktask_after(t, KALTERATION_STILL_MS, ask_again);
}

static void check_cuts(struct kalteration *x, void (*next)(struct ktask *t))
{
    struct ktask *t = &x->job.task;
    struct rewinding *r = x->rewinding;
    r->next = next;
    if (!r->partitions.own.topics_n) {
        ktask_then(t, next);
        return;
    }
    r->ends = ask_own(x, PLOG_LATEST);
    r->starts = ask_own(x, PLOG_EARLIEST);
    if (x->job.source) {
        r->source_starts =
            ktask_send_to_leaders(klink_at_source(&x->job, t), KAPI_list_offsets,
                                  klink_partitions_at(&r->partitions.at_source, t, PLOG_EARLIEST));
    }
    x->job.cuts = r->cuts;
    x->job.cuts_n = r->partitions.own.topics_n;
    r->groups = klink_copy_groups(&x->job, KLINK_GROUPS_PREVIEW);
    ktask_then(t, pause_after_ends);
}

// ---- the reversal

// Returns why the topic cannot follow its former mirror, or NULL.
static const char *reverse_topic(struct kalteration *x, struct slice name,
                                 const struct describe_links_mirror *from,
                                 const struct metadata_response_topic *theirs)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    struct kmirror m = kmirror_of(meta, own);
    if (from->state != KMIRROR_ENDED) {
        return "it has been neither promoted nor failed over there";
    }
    if (!own || own->image->deleting ||
        memcmp(own->image->id, &from->source_topic_id, sizeof(own->image->id)) != 0) {
        return "this cluster no longer has the topic that was mirrored";
    }
    if (m.state && m.state != KMIRROR_ENDED && !slice_eq(m.link, x->job.name)) {
        return "it is a mirror of another link";
    }
    if (m.state == KMIRROR_ENDING || (m.state == KMIRROR_ENDED && m.since_ms > from->since_ms)) {
        return "it was promoted here after it was promoted there";
    }
    if (m.state && m.state != KMIRROR_ENDED && m.state != KMIRROR_REWINDING) {
        return NULL;
    }
    if (!theirs || own->image->partitions_n > theirs->partitions_n) {
        return "the link's user does not see it there, or it has fewer partitions there";
    }
    int64_t since_ms = kmirror_stored(meta, name).since_ms;
    add_topic(
        x, own, from->topic,
        (struct klink_goal){.seen_ms = since_ms > from->since_ms ? since_ms : from->since_ms,
                            .source_id = theirs->topic_id,
                            .is_own = true,
                            .ends = kmirror_fmt_ends(from->ends, from->ends_n, &x->job.task.mem)});
    return NULL;
}

static bool is_copied_anew(struct kalteration *x, const struct klink_selection *s,
                           const struct metadata_response_topic *theirs)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct slice name = klink_wanted_topic(s, theirs, &x->job.task.mem);
    return name.p && !ktopics_get(&meta->topics, name) && !kmirror_stored(meta, name).state;
}

void kalteration_reverse(struct kalteration *x, const struct klink_conf *conf,
                         const struct describe_links_link *other,
                         const struct metadata_response *source, void (*next)(struct ktask *t))
{
    struct arena *mem = &x->job.task.mem;
    struct klink_listed listed = klink_sort_topics(source, mem);
    struct klink_selection selection;
    klink_select(conf, mem, &selection);
    new_rewinding(x, other->mirrors_n);
    for (int32_t i = 0; i < other->mirrors_n; i++) {
        const struct describe_links_mirror *m = &other->mirrors[i];
        struct slice name = klink_own_name(conf, m->topic, mem);
        if (!name.p || !klink_concerns(&x->job, name) || spares(x, &selection, name)) {
            continue;
        }
        const struct metadata_response_topic *theirs = klink_find_topic(listed, m->topic);
        if (m->state == KMIRROR_ENDED && theirs && is_copied_anew(x, &selection, theirs)) {
            klink_trouble(&x->job, "%.*s was deleted here, so a link can only copy it as a whole",
                          SLICE_ARG(name));
            continue;
        }
        const char *why = reverse_topic(x, name, m, theirs);
        if (why) {
            leave_out(x, name, "reversed", why);
        } else {
            x->topics[x->topics_n++] = name;
        }
    }
    if (has_topics(x, "the other cluster's link has no such mirror")) {
        name_namesakes(x, &selection, source);
        check_cuts(x, next);
    }
}

// ---- the restoration

struct restoration {
    struct kcall *listing, *links, *acls;    // NULL: the source is not asked for that
    const struct describe_links_link *other; // the source's link from this cluster, or NULL
};

static bool is_copied_back(const struct describe_links_link *other, struct slice at_source)
{
    const struct describe_links_mirror *m =
        other ? bsearch(&at_source, other->mirrors, (size_t)other->mirrors_n, sizeof(*m),
                        klinks_compare)
              : NULL;
    return m && m->state != KMIRROR_ENDING && m->state != KMIRROR_ENDED;
}

// Returns why the mirror cannot follow its source again, or NULL. `listed` is NULL if the source
// was not asked.
static const char *restore_topic(struct kalteration *x, struct slice name,
                                 const struct klink_listed *listed)
{
    struct klink_conf conf = klink_conf_of(&x->job);
    const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, name);
    struct kmirror m = klink_mirror(&x->job, name);
    struct slice at_source = klink_source_name(&conf, name, &x->job.task.mem);
    const struct metadata_response_topic *theirs =
        listed ? klink_find_topic(*listed, at_source) : NULL;
    if (!m.state || m.state == KMIRROR_ENDING) {
        return m.state ? "its promotion or failover is not complete" : "it is being deleted";
    }
    if (m.state != KMIRROR_ENDED && m.state != KMIRROR_REWINDING) {
        return NULL;
    }
    if (listed &&
        (!theirs || (!ktopic_id_is_null(&m.source_id) &&
                     memcmp(&m.source_id, &theirs->topic_id, sizeof(m.source_id)) != 0))) {
        return "the source no longer has the topic that was mirrored";
    }
    if (m.state == KMIRROR_ENDED &&
        ((theirs && theirs->mirrors_target) ||
         is_copied_back(((struct restoration *)x->state)->other, at_source))) {
        return "the source mirrors it from this cluster; first promote it there";
    }
    if (theirs && own->image->partitions_n > theirs->partitions_n) {
        return "it has more partitions than its source";
    }
    add_topic(
        x, own, at_source,
        (struct klink_goal){
            .seen_ms = m.since_ms, .source_id = m.source_id, .is_own = m.is_own, .ends = m.ends});
    return NULL;
}

// A mirror that the drill has deleted is copied anew.
static void forget_deleted(struct kalteration *x)
{
    const struct slice *name = klinks_list(x->job.keeper->meta, KMIRRORS_FOLDER, &x->job.task.mem);
    for (; name->p && !x->job.only_n; name++) {
        if (kalteration_remembers(x, *name)) {
            kalteration_aim(x, *name, &(struct klink_goal){.aim = KLINK_AIM_FORGET});
        }
    }
}

// After a reversal the source has copies of this cluster's ACLs, which may have been revoked since.
static void commit_restoration(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    const struct restoration *r = x->state;
    const struct describe_acls_response *acls =
        r->other && r->acls ? klink_acls_of(t, r->acls) : NULL;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct kconfig taken =
        acls ? klink_take_over_acls(&x->job, &conf, r->other, acls, x->topics, x->topics_n)
             : (struct kconfig){0};
    struct kcluster_setting *keys = arena_alloc(&t->mem, (size_t)(taken.own_n + 1) * sizeof(*keys));
    for (int32_t i = 0; i < taken.own_n; i++) {
        keys[i] = taken.own[i];
    }
    keys[taken.own_n] = (struct kcluster_setting){SLICE_LIT(KLINK_PAUSED), SLICE_NULL};
    kalteration_commit(x, (struct kconfig){keys, taken.own_n + 1});
}

// Apache Kafka has no links, and a link without ACLs needs no right to describe them.
static void find_other_link(struct kalteration *x)
{
    struct restoration *r = x->state;
    bool is_known = r->links && r->links->failure.code != KERR_UNSUPPORTED_VERSION;
    const struct describe_links_response *a =
        is_known ? ktask_response(&x->job.task, r->links) : NULL;
    if (a && a->links_n &&
        slice_eq_str(a->links->source_cluster_id, x->job.keeper->meta->self.cluster_id)) {
        r->other = a->links;
    }
}

static void restore(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    const struct restoration *r = x->state;
    const struct metadata_response *source =
        r->listing ? klink_topics_of(&x->job, r->listing) : NULL;
    const struct slice *names = x->topics;
    int32_t n = x->topics_n;
    find_other_link(x);
    if (t->failure.code) {
        return;
    }
    struct klink_listed listed =
        source ? klink_sort_topics(source, &t->mem) : (struct klink_listed){0};
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_selection selection;
    klink_select(&conf, &t->mem, &selection);
    new_rewinding(x, n);
    for (int32_t i = 0; i < n; i++) {
        if (spares(x, &selection, names[i])) {
            continue;
        }
        const char *why = restore_topic(x, names[i], source ? &listed : NULL);
        if (why) {
            leave_out(x, names[i], "restored", why);
        } else {
            x->topics[x->topics_n++] = names[i];
        }
    }
    if (has_topics(x, "the link has no mirror")) {
        name_namesakes(x, &selection, source);
        forget_deleted(x);
        check_cuts(x, commit_restoration);
    }
}

static void list_topics(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct restoration *r = x->state;
    bool copies_acls = klink_conf_of(&x->job).copies_acls;
    struct describe_links_request *q = KTASK_NEW(t, describe_links_request);
    *q = (struct describe_links_request){.name = x->job.name, .with_acls = copies_acls};
    r->listing = klink_list_topics(&x->job, false);
    r->links = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_links, q);
    r->acls = copies_acls ? klink_list_acls(&x->job) : NULL;
    ktask_then(t, restore);
}

// A cut that has begun can be completed without the source.
void kalteration_restore(struct kalteration *x)
{
    bool needs_source = false;
    x->state = arena_zalloc(&x->job.task.mem, sizeof(struct restoration));
    for (int32_t i = 0; i < x->topics_n; i++) {
        needs_source |= klink_mirror(&x->job, x->topics[i]).state == KMIRROR_ENDED;
    }
    if (needs_source) {
        kalteration_connect(x, klink_conf_of(&x->job).client, list_topics);
    } else {
        ktask_then(&x->job.task, restore);
    }
}

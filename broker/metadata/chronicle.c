// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/chronicle.h"

#include <stdio.h>

#include "base/hash.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/rules.h"

enum {
    GATHER_MS = 10,   // before the first report about partitions. Each further one waits longer
    REPORT_MS = 5000, // between such reports in the long run
    EXAMPLES_BYTES = 300
};

enum { NEW_LEADER, NO_LEADER, SHRUNK, EXPANDED };

// ---- who reports

static bool may_report(const struct kcluster_broker *b)
{
    return b->is_reeve && !b->health.verdict && !b->health.is_deaf && !b->is_stopping;
}

static bool is_reporter(const struct kmetadata *meta, const struct kcluster_update *list)
{
    int32_t lowest = INT32_MAX;
    for (int32_t i = 0; list && i < list->brokers_n; i++) {
        const struct kcluster_broker *b = &list->brokers[i];
        lowest = may_report(b) && b->id < lowest ? b->id : lowest;
    }
    return lowest == meta->self.id && meta->chronicle.loop->phase == KPHASE_RUNNING;
}

// ---- brokers

static void report_node(const struct kmetadata *meta, enum kevent_kind kind, const char *type,
                        int32_t id, const char *text)
{
    char name[16];
    snprintf(name, sizeof(name), "%d", id);
    kevent_report(
        meta->chronicle.loop,
        (struct kevent){.kind = kind, .object_type = slice_str(type), .object = slice_str(name)},
        "%s %d %s", type, id, text);
}

void kchronicle_verdict(struct kmetadata *meta, const struct kcluster_broker *of, const char *text)
{
    if (meta->ready && is_reporter(meta, meta->brokers)) {
        report_node(meta, of->health.verdict ? KEVENT_broker_failed : KEVENT_broker_recovered,
                    "broker", of->id, text);
    } else {
        log_fmt(&meta->env->log, of->health.verdict ? LOG_WARN : LOG_INFO, "broker %d %s", of->id,
                text);
    }
}

static const struct kcluster_broker *find(const struct kcluster_update *list, int32_t id)
{
    for (int32_t i = 0; i < list->brokers_n; i++) {
        if (list->brokers[i].id == id) {
            return &list->brokers[i];
        }
    }
    return NULL;
}

static void on_brokers(const struct kmetadata *meta, const struct kcluster_update *n)
{
    bool reports = is_reporter(meta, n);
    for (int32_t i = 0; reports && i < meta->brokers->brokers_n; i++) {
        int32_t id = meta->brokers->brokers[i].id;
        if (!find(n, id)) {
            report_node(meta, KEVENT_broker_left, "broker", id, "has left the cluster");
        }
    }
    for (int32_t i = 0; i < n->brokers_n; i++) {
        const struct kcluster_broker *b = &n->brokers[i], *was = kbrokers_find(meta, b->id);
        if ((!was || was->epoch != b->epoch) && (b->is_reeve ? b->id == meta->self.id : reports)) {
            report_node(meta, KEVENT_broker_joined, "broker", b->id, "has joined the cluster");
        }
    }
}

static void on_controller(const struct kmetadata *meta, int32_t id)
{
    const struct kcluster_broker *b = kbrokers_find(meta, id);
    bool is_ours = krules_of(meta)->is_a_broker && (!b || b->is_reeve);
    if (id >= 0 && (is_ours ? id == meta->self.id : is_reporter(meta, meta->brokers))) {
        report_node(meta, KEVENT_controller_changed,
                    krules_of(meta)->is_a_broker ? "broker" : "controller", id,
                    "has become the active controller");
    }
}

// ---- partitions

static void fmt_brokers(struct buf *to, const struct kchronicle_sum *t)
{
    buf_fmt(to, "broker%s", t->brokers_n > 1 ? "s" : "");
    for (int32_t i = 0; i < t->brokers_n; i++) {
        buf_fmt(to, "%s %d", i ? "," : "", t->brokers[i]);
    }
    buf_fmt(to, "%s", t->has_more_brokers ? " and others" : "");
}

static void report_sum(struct kloop *loop, int which, const struct kchronicle_sum *t)
{
    static const struct {
        enum kevent_kind kind;
        const char *text;
    } rows[KCHRONICLE_SUMS] = {[NEW_LEADER] = {KEVENT_leaders_changed, "became the leader of"},
                               [NO_LEADER] = {KEVENT_leaders_lost, "left no leader in"},
                               [SHRUNK] = {KEVENT_isr_shrunk, "left the ISR of"},
                               [EXPANDED] = {KEVENT_isr_expanded, "joined the ISR of"}};
    struct buf brokers = {0}, more = {0};
    char id[16];
    snprintf(id, sizeof(id), "%d", t->brokers[0]);
    struct kevent e = {.kind = rows[which].kind};
    if (t->topic.n) {
        e.object_type = SLICE_LIT("topic");
        e.object = buf_slice(&t->topic);
    } else if (t->brokers_n == 1) {
        e.object_type = SLICE_LIT("broker");
        e.object = slice_str(id);
    }
    fmt_brokers(&brokers, t);
    if (t->partitions > t->examples_n) {
        buf_fmt(&more, " and %lld more", (long long)(t->partitions - t->examples_n));
    }
    kevent_report(loop, e, "%.*s %s %lld partition%s: %.*s%.*s", SLICE_ARG(buf_slice(&brokers)),
                  rows[which].text, (long long)t->partitions, t->partitions > 1 ? "s" : "",
                  SLICE_ARG(buf_slice(&t->examples)), SLICE_ARG(buf_slice(&more)));
    buf_fini(&brokers);
    buf_fini(&more);
}

static void clear(struct kchronicle_sum *t)
{
    buf_fini(&t->topic);
    buf_fini(&t->examples);
    knames_fini(&t->counted);
    arena_fini(&t->mem);
    *t = (struct kchronicle_sum){0};
}

// The sums come in the order of their last changes, so that the last word is the present state.
// -1: all are empty.
static int next_sum(const struct kchronicle *c)
{
    int next = -1;
    for (int i = 0; i < KCHRONICLE_SUMS; i++) {
        if (c->sums[i].partitions &&
            (next < 0 || c->sums[i].last_change < c->sums[next].last_change)) {
            next = i;
        }
    }
    return next;
}

static void on_timer(void *owner)
{
    struct kmetadata *meta = owner;
    struct kchronicle *c = &meta->chronicle;
    struct mono now = meta->env->now;
    for (int i; (i = next_sum(c)) >= 0;) {
        if (is_reporter(meta, meta->brokers)) {
            report_sum(c->loop, i, &c->sums[i]);
        }
        clear(&c->sums[i]);
    }
    c->spent_to = mono_add_ms(c->spent_to.ns > now.ns ? c->spent_to : now, REPORT_MS);
    c->is_due = false;
}

static void add_broker(struct kchronicle_sum *t, int32_t id)
{
    if (kcluster_ids_have(t->brokers, t->brokers_n, id)) {
        return;
    }
    if (t->brokers_n < KCHRONICLE_BROKERS) {
        t->brokers[t->brokers_n++] = id;
    } else {
        t->has_more_brokers = true;
    }
}

static int64_t gather_ms(const struct kchronicle *c, struct mono now)
{
    int64_t ms = GATHER_MS;
    for (int64_t ahead = mono_diff_ms(c->spent_to, now); ahead > 0 && ms < REPORT_MS;) {
        ms *= 4;
        ahead -= REPORT_MS;
    }
    return ms < REPORT_MS ? ms : REPORT_MS;
}

static bool is_new(struct kchronicle_sum *t, uint64_t seed, struct slice topic, int32_t index)
{
    uint64_t key[] = {hash_bytes(seed, topic), (uint64_t)index};
    if (!t->partitions) {
        knames_init(&t->counted, seed);
    } else if (knames_get(&t->counted, slice_of(key, sizeof(key)))) {
        return false;
    }
    struct kname *x = arena_alloc(&t->mem, sizeof(*x));
    x->name = arena_copy(&t->mem, slice_of(key, sizeof(key)));
    knames_put(&t->counted, x);
    return true;
}

static void add_partition(struct kmetadata *meta, struct kchronicle_sum *t, struct slice topic,
                          int32_t index)
{
    struct kchronicle *c = &meta->chronicle;
    t->last_change = ++c->changes;
    if (!is_new(t, meta->env->seed, topic, index)) {
        return;
    }
    if (!t->partitions++) {
        buf_put_slice(&t->topic, topic);
    } else if (!slice_eq(buf_slice(&t->topic), topic)) {
        buf_clear(&t->topic);
    }
    if (t->examples.n < EXAMPLES_BYTES) {
        buf_fmt(&t->examples, "%s%.*s-%d", t->examples_n++ ? ", " : "", SLICE_ARG(topic), index);
    }
    if (!c->is_due) {
        kloop_after(c->loop, &c->timer, gather_ms(c, meta->env->now));
        c->is_due = true;
    }
}

// Adds the members of one ISR that the other lacks, and returns whether there are any.
static bool add_missing(struct kchronicle_sum *t, const struct kcluster_partition *of,
                        const struct kcluster_partition *in)
{
    bool any = false;
    for (int32_t i = 0; i < of->isr_n; i++) {
        if (!kcluster_ids_have(in->isr, in->isr_n, of->isr[i])) {
            add_broker(t, of->isr[i]);
            any = true;
        }
    }
    return any;
}

static void compare(struct kmetadata *meta, struct slice topic, int32_t index,
                    const struct kcluster_partition *was, const struct kcluster_partition *is)
{
    struct kchronicle_sum *all = meta->chronicle.sums;
    if (was->leader != is->leader) {
        struct kchronicle_sum *t = &all[is->leader < 0 ? NO_LEADER : NEW_LEADER];
        add_broker(t, is->leader < 0 ? was->leader : is->leader);
        add_partition(meta, t, topic, index);
    }
    if (add_missing(&all[SHRUNK], was, is)) {
        add_partition(meta, &all[SHRUNK], topic, index);
    }
    if (add_missing(&all[EXPANDED], is, was)) {
        add_partition(meta, &all[EXPANDED], topic, index);
    }
}

// The first state of a partition, and those of a topic that is being deleted, are no news.
static void on_partitions(struct kmetadata *meta, const struct kcluster_update *n)
{
    const struct ktopic *t = ktopics_get(&meta->topics, n->topic->name);
    if (!t || t->image->created != n->topic->created || t->image->deleting || n->topic->deleting) {
        return;
    }
    for (int32_t k = 0; k < n->topic->partitions_n; k++) {
        int32_t i = n->type == KCLUSTER_PARTITIONS ? n->indexes[k] : k;
        if (i < t->image->partitions_n && t->image->partitions[i].version >= 0) {
            compare(meta, t->image->name, i, &t->image->partitions[i], &n->topic->partitions[k]);
        }
    }
}

// ---- the part

void kchronicle_init(struct kmetadata *meta, struct kloop *loop)
{
    meta->chronicle.loop = loop;
    ktimer_init(&meta->chronicle.timer, on_timer, meta);
}

void kchronicle_fini(struct kchronicle *c)
{
    if (c->is_due) {
        kloop_cancel(c->loop, &c->timer);
    }
    for (int i = 0; i < KCHRONICLE_SUMS; i++) {
        clear(&c->sums[i]);
    }
}

// The metadata of a controller's listener have no broker of their own.
void kchronicle_on_update(struct kmetadata *meta, const struct kcluster_update *n)
{
    if (meta->self.id < 0 || !meta->brokers || (!meta->ready && n->type != KCLUSTER_READY)) {
        return;
    }
    if (n->type == KCLUSTER_READY) {
        report_node(meta, KEVENT_broker_joined, "broker", meta->self.id,
                    "has started, and has joined the cluster");
        on_controller(meta, meta->controller == meta->self.id ? meta->self.id : -1);
    } else if (n->type == KCLUSTER_BROKERS) {
        on_brokers(meta, n);
    } else if (n->type == KCLUSTER_CONTROLLER && n->number != meta->controller) {
        on_controller(meta, krules_of(meta)->is_a_broker ? (int32_t)n->number : -1);
    } else if (n->type == KCLUSTER_VERSIONS && meta->versions &&
               meta->versions->party.id != n->party.id) {
        on_controller(meta, n->party.id);
    } else if (n->type == KCLUSTER_TOPIC || n->type == KCLUSTER_PARTITIONS) {
        on_partitions(meta, n);
    }
}

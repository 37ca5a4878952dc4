// SPDX-License-Identifier: Apache-2.0
//
// The planned switch. It ends the mirrors only if the source has no open transaction, and its ends
// are the same before and after these steps: a pause, the wait for the mirrors, and a last copy of
// the groups' offsets. A client's rights do not suffice to stop the source's producers.
#include "broker/replication/link/alter.h"

enum { STILL_MS = 2000, POLL_MS = 100, CATCH_UP_MS = 10000 };

struct promotion {
    struct kcall *listing, *ends, *stable, *again;
    struct list_offsets_request latest, committed;
    int32_t copying; // how many of the mirrors have not begun to end
    struct ktask poll;
    struct kcall *ours;
    struct mono began;
    struct klink_job *groups;
};

// Two responses to the same request, and the first partition in which they differ.
struct difference {
    struct slice topic; // null: there is none
    const struct list_offsets_response_partition *a, *b;
};

static struct difference compare(struct ktask *t, const struct kcall *a, const struct kcall *b)
{
    const struct list_offsets_response *x = a->response, *y = b->response;
    for (int32_t i = 0; i < x->topics_n; i++) {
        for (int32_t k = 0; k < x->topics[i].partitions_n; k++) {
            struct difference d = {x->topics[i].name, &x->topics[i].partitions[k],
                                   &y->topics[i].partitions[k]};
            int16_t error = d.a->error_code ? d.a->error_code : d.b->error_code;
            if (error) {
                ktask_fail(t, error, "the end of %.*s-%d is not known: %s", SLICE_ARG(d.topic),
                           d.a->partition_index, kerr_name(error));
            }
            if (error || d.a->offset != d.b->offset) {
                return d;
            }
        }
    }
    return (struct difference){0};
}

static struct kcall *ask_source(struct kalteration *x, const struct list_offsets_request *q)
{
    return ktask_send_to_leaders(klink_at_source(&x->job, &x->job.task), KAPI_list_offsets, q);
}

static bool stands_still(struct kalteration *x)
{
    struct promotion *p = x->state;
    struct difference d = compare(&x->job.task, p->ends, p->again);
    if (d.topic.p) {
        ktask_fail(&x->job.task, KERR_INVALID_REQUEST,
                   "producers still write to %.*s-%d at the source, whose end has moved from %lld "
                   "to %lld; stop them first",
                   SLICE_ARG(d.topic), d.a->partition_index, (long long)d.a->offset,
                   (long long)d.b->offset);
    }
    return !d.topic.p;
}

// Returns how many of the mirrors have not begun to end. It fails the job if one does not copy.
static int32_t count_copying(struct kalteration *x)
{
    int32_t n = 0;
    for (int32_t i = 0; i < x->topics_n; i++) {
        enum kmirror_state state = klink_mirror(&x->job, x->topics[i]).state;
        n += state == KMIRROR_COPYING;
        if (state != KMIRROR_COPYING && state != KMIRROR_ENDING && state != KMIRROR_ENDED) {
            ktask_fail(
                &x->job.task, KERR_INVALID_REQUEST,
                "the mirror %.*s is %s; `reeve kafka link failover` makes it writable as it is",
                SLICE_ARG(x->topics[i]), kmirror_state_name(state));
        }
    }
    return n;
}

static void on_last_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    count_copying(x); // one may have stopped meanwhile
    if (stands_still(x) && !t->failure.code) {
        kalteration_end_mirrors(t);
    }
}

static void on_groups(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct promotion *p = x->state;
    if (p->groups->task.failure.code || p->groups->lacks_some) {
        ktask_fail(t, KERR_INVALID_REQUEST, "not all offsets of groups have been copied");
        return;
    }
    p->again = ask_source(x, &p->latest);
    ktask_then(t, on_last_ends);
}

static void poll_mirrors(struct ktask *t);

static void on_our_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct promotion *p = x->state;
    struct difference d = compare(t, p->ends, p->ours);
    if (!d.topic.p) {
        p->groups = klink_copy_groups(&x->job, true);
        ktask_then(t, on_groups);
    } else if (mono_diff_ms(x->job.keeper->meta->env->now, p->began) < CATCH_UP_MS) {
        ktask_after(t, POLL_MS, poll_mirrors);
    } else {
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "%.*s-%d ends at %lld at the source, and at %lld here; try again when the link "
                   "has no lag",
                   SLICE_ARG(d.topic), d.a->partition_index, (long long)d.a->offset,
                   (long long)d.b->offset);
    }
}

static void poll_mirrors(struct ktask *t)
{
    struct promotion *p = ((struct kalteration *)t)->state;
    ktask_fini(&p->poll);
    ktask_init_child(&p->poll, t);
    p->ours = ktask_send_to_leaders(&p->poll, KAPI_list_offsets, &p->latest);
    ktask_then(t, on_our_ends);
}

static void on_second_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct promotion *p = x->state;
    struct difference d = stands_still(x) ? compare(t, p->ends, p->stable) : (struct difference){0};
    if (d.topic.p) {
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "%.*s-%d has an open transaction at the source, from offset %lld on",
                   SLICE_ARG(d.topic), d.a->partition_index, (long long)d.b->offset);
    }
    p->began = x->job.keeper->meta->env->now;
    ktask_then(t, poll_mirrors);
}

static void ask_again(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct promotion *p = x->state;
    p->again = ask_source(x, &p->latest);
    p->stable = ask_source(x, &p->committed);
    ktask_then(t, on_second_ends);
}

static void pause_after_ends(struct ktask *t)
{
    ktask_after(t, STILL_MS, ask_again);
}

static void add_topic(struct kalteration *x, const struct metadata_response_topic *theirs)
{
    struct ktask *t = &x->job.task;
    struct promotion *p = x->state;
    const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, theirs->name);
    struct kmirror m = klink_mirror(&x->job, theirs->name);
    if (own->image->partitions_n != theirs->partitions_n ||
        (!ktopic_id_is_null(&m.source_id) &&
         memcmp(&m.source_id, &theirs->topic_id, sizeof(m.source_id)) != 0)) {
        ktask_fail(t, KERR_INVALID_REQUEST, "%.*s has another id or other partitions at the source",
                   SLICE_ARG(theirs->name));
        return;
    }
    struct list_offsets_request_topic *to = &p->latest.topics[p->latest.topics_n++];
    to->name = theirs->name;
    to->partitions = KTASK_ARRAY(t, list_offsets_request_partition, theirs->partitions_n);
    for (; to->partitions_n < theirs->partitions_n; to->partitions_n++) {
        to->partitions[to->partitions_n].partition_index = to->partitions_n;
        to->partitions[to->partitions_n].timestamp = PLOG_LATEST;
    }
}

static void on_listed(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct promotion *p = x->state;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct metadata_response *r = klink_topics_of(&x->job, p->listing);
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_selection selection;
    if (!r) {
        return;
    }
    klink_select(&conf, &t->mem, &selection);
    p->latest = (struct list_offsets_request){
        .replica_id = -1,
        .timeout_ms = t->timeout_ms,
        .topics = KTASK_ARRAY(t, list_offsets_request_topic, r->topics_n)};
    for (const struct metadata_response_topic *y = r->topics; y < r->topics + r->topics_n; y++) {
        if (y->name.p && klink_mirror(&x->job, y->name).state == KMIRROR_COPYING &&
            kalteration_names(x, y->name)) {
            add_topic(x, y);
        } else if (!x->q->only_n && klink_wanted_topic(&selection, y, &t->mem).p &&
                   !ktopics_get(&meta->topics, y->name)) {
            ktask_fail(t, KERR_INVALID_REQUEST, "the source's topic %.*s has no mirror yet",
                       SLICE_ARG(y->name));
        }
    }
    if (p->latest.topics_n != p->copying) {
        ktask_fail(t, KERR_INVALID_REQUEST,
                   "the source lacks the topic of a mirror; see `reeve kafka link status`");
    }
    if (!t->failure.code) {
        p->committed = p->latest;
        p->committed.isolation_level = 1;
        p->ends = ask_source(x, &p->latest);
        ktask_then(t, pause_after_ends);
    }
}

static void list_topics(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    ((struct promotion *)x->state)->listing = klink_list_topics(&x->job, false);
    ktask_then(t, on_listed);
}

void kalteration_promote(struct kalteration *x)
{
    struct ktask *t = &x->job.task;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct promotion *p = x->state = arena_zalloc(&t->mem, sizeof(*p));
    p->copying = count_copying(x);
    if (t->failure.code) {
        return;
    }
    if (!p->copying || x->is_decided) {
        kalteration_end_mirrors(t);
    } else if (conf.is_paused) {
        ktask_fail(t, KERR_INVALID_REQUEST, "the link is paused; resume it first");
    } else {
        kalteration_connect(x, conf.client, list_topics);
    }
}

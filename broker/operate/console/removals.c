// SPDX-License-Identifier: Apache-2.0
//
// A dialog may stay open for hours. So a request has the id and the end offsets of the topic that
// the user has seen, and spares a newer topic of that name and newer records.
#include "broker/operate/console/removals.h"

#include "base/slice_text.h"
#include "broker/operate/console/parts.h"
#include "broker/operate/manage/group_removal.h"
#include "broker/operate/manage/topic_changes.h"

static struct slice *kept_name(struct kweb_request *x, const char *parameter)
{
    struct slice *name = KMANAGE_ARRAY(&x->task, struct slice, 1);
    *name = kweb_name(x, parameter);
    return name;
}

// `first` is the first failure of n parts, of which `done` have changed.
static void fail_in_part(struct ktask *t, const struct kfailure *first, int32_t done, int32_t n)
{
    if (done) {
        ktask_fail(t, first->code, "this is done in only %d of %d partitions: %s", done, n,
                   first->text);
    } else {
        kmanage_pass(t, first);
    }
}

static void put_outcomes(struct ktask *t, const struct kmanage_outcomes *o)
{
    const struct kfailure *first = NULL;
    int32_t done = 0;
    for (int32_t i = 0; i < o->n; i++) {
        first = !first && o->v[i].failure.code ? &o->v[i].failure : first;
        done += !o->v[i].failure.code;
    }
    if (first) {
        fail_in_part(t, first, done, o->n);
    } else {
        kmanage_outcomes_json(kweb_json(t), o);
    }
}

// ---- topics

static void check_topic(struct kweb_request *x, const struct kmanage_topics *found)
{
    const struct kmanage_topic *topic = kmanage_topic_find(found, *found->names);
    struct slice seen = kweb_text(x, "id");
    char id[KID_TEXT + 1];
    if (!topic) {
        kmanage_check(&x->task, KERR_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL, "topic",
                      *found->names);
    } else if (topic->failure.code) {
        kmanage_pass(&x->task, &topic->failure);
    } else if (topic->is_internal) {
        ktask_fail(&x->task, KERR_INVALID_TOPIC, "the brokers keep their own state in this topic");
    } else if (seen.n && !slice_eq(seen, kmanage_id_text(&topic->id, id))) {
        ktask_fail(&x->task, KERR_TOPIC_ALREADY_EXISTS,
                   "a new topic has taken this name in the meantime; nothing is deleted");
    }
}

static void put_topic_deleted(struct ktask *t)
{
    const struct kmanage_topic_change *op = kweb_result(t);
    if (op) {
        put_outcomes(t, &op->outcomes);
    }
}

static void delete_found_topic(struct ktask *t)
{
    struct kweb_request *x = (struct kweb_request *)t;
    const struct kmanage_topics *found = kweb_result(t);
    if (!found) {
        return;
    }
    struct kmanage_topic_change *op = KMANAGE_ARRAY(t, struct kmanage_topic_change, 1);
    op->names = found->names;
    op->names_n = 1;
    check_topic(x, found);
    if (kweb_start(x, &op->task, put_topic_deleted)) {
        kmanage_delete_topics_begin(op);
    }
}

void kconsole_delete_topic(struct kweb_request *x)
{
    struct kmanage_topics *op = KMANAGE_ARRAY(&x->task, struct kmanage_topics, 1);
    op->names = kept_name(x, "topic");
    op->names_n = 1;
    if (kweb_start(x, &op->task, delete_found_topic)) {
        kmanage_topics_begin(op);
    }
}

// ---- records

struct emptying {
    struct kmanage_trim plan; // first
    int64_t *ends;            // for each of its partitions
};

static void put_emptied(struct ktask *t)
{
    const struct kmanage_trim *plan = kweb_result(t);
    const struct kfailure *first = NULL;
    int32_t done = 0;
    for (const struct kmanage_cut *c = plan->cuts; c < plan->cuts + plan->cuts_n; c++) {
        first = !first && c->failure.code ? &c->failure : first;
        done += !c->failure.code && c->offset > c->start_offset;
    }
    if (first) {
        fail_in_part(t, first, done, plan->cuts_n);
    } else {
        kmanage_trim_json(kweb_json(t), plan);
    }
}

static void empty_as_seen(struct ktask *t)
{
    struct emptying *op = kweb_result(t);
    if (!op) {
        return;
    }
    for (int32_t i = 0; i < op->plan.cuts_n; i++) {
        struct kmanage_cut *c = &op->plan.cuts[i];
        int64_t end = op->ends[i] > c->start_offset ? op->ends[i] : c->start_offset;
        c->offset = end < c->offset ? end : c->offset;
    }
    check_topic((struct kweb_request *)t, &op->plan.topics);
    if (!t->failure.code) {
        kmanage_trim_begin(t, &op->plan);
        ktask_then(t, put_emptied);
    }
}

void kconsole_empty_topic(struct kweb_request *x)
{
    int32_t n;
    struct slice *texts = kweb_texts(x, "end", &n);
    struct emptying *op = KMANAGE_ARRAY(&x->task, struct emptying, 1);
    int32_t *partitions = KMANAGE_ARRAY(&x->task, int32_t, n);
    op->ends = KMANAGE_ARRAY(&x->task, int64_t, n);
    bool is_right = n > 0; // No partition would stand for all.
    for (int32_t i = 0; i < n && is_right; i++) {
        int64_t p = 0;
        is_right = ksetting_read_rate(slice_cut(&texts[i], ':'), &p) && p <= INT32_MAX &&
                   (!i || p > partitions[i - 1]) && ksetting_read_rate(texts[i], &op->ends[i]);
        partitions[i] = (int32_t)p;
    }
    if (!is_right) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "ends must be partition:offset, by partition");
    }
    op->plan = (struct kmanage_trim){.topic = kweb_name(x, "topic"),
                                     .partitions = partitions,
                                     .partitions_n = n,
                                     .offset = -1,
                                     .time_ms = -1};
    if (kweb_start(x, &op->plan.task, empty_as_seen)) {
        kmanage_trim_plan_begin(&op->plan);
    }
}

// ---- groups

static void put_group_deleted(struct ktask *t)
{
    const struct kmanage_delete_groups *op = kweb_result(t);
    if (op) {
        put_outcomes(t, &op->outcomes);
    }
}

void kconsole_delete_group(struct kweb_request *x)
{
    struct kmanage_delete_groups *op = KMANAGE_ARRAY(&x->task, struct kmanage_delete_groups, 1);
    op->names = kept_name(x, "group");
    op->names_n = 1;
    if (kweb_start(x, &op->task, put_group_deleted)) {
        kmanage_delete_groups_begin(op);
    }
}

static void put_offsets_deleted(struct ktask *t)
{
    const struct kmanage_delete_offsets *op = kweb_result(t);
    if (op) {
        put_outcomes(t, &op->outcomes);
    }
}

static void delete_found_offsets(struct ktask *t)
{
    struct kweb_request *x = (struct kweb_request *)t;
    const struct kmanage_groups *found = kweb_result(t);
    if (!found || !kmanage_pass(t, &found->groups->failure)) {
        return;
    }
    struct kmanage_delete_offsets *op = KMANAGE_ARRAY(t, struct kmanage_delete_offsets, 1);
    op->group = found->groups;
    op->topic = kweb_name(x, "topic");
    if (!kmanage_delete_offsets_count(op)) {
        ktask_fail(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, "the group has no offsets in this topic");
    }
    if (kweb_start(x, &op->task, put_offsets_deleted)) {
        kmanage_delete_offsets_begin(op);
    }
}

void kconsole_delete_offsets(struct kweb_request *x)
{
    struct kmanage_groups *op = KMANAGE_ARRAY(&x->task, struct kmanage_groups, 1);
    op->names = kept_name(x, "group");
    op->names_n = 1;
    op->details = KMANAGE_GROUP_OFFSETS;
    if (kweb_start(x, &op->task, delete_found_offsets)) {
        kmanage_groups_begin(op);
    }
}

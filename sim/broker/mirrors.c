// SPDX-License-Identifier: Apache-2.0
//
// Compares the truths of two linked clusters:
// - A mirror commits only the batch that the source has committed at that offset, until it ends.
//   It lacks only records that the source has deleted.
// - A mirror stops only if the source has lost records. After the faults it catches up.
// - The copy of a group's offset is above neither the mirror's end nor the source's offset.
// - When a mirror has ended, it has no open transaction, and reports where it parts from the
// source. - After a promotion it has all that the source has acknowledged.
#include <inttypes.h>

#include "broker/metadata/links.h"
#include "broker/server/parts.h"
#include "sim/broker/pair.h"

static struct partition *partition_of(const struct cluster *c, int topic, int32_t index)
{
    struct topic *t = truth_topic(&c->truth, topic_names[topic]);
    return t && index < t->partitions_n ? &t->partitions[index] : NULL;
}

// ---- records

bool mirrors_is_copy(const struct partition *from, const struct kbatch *b)
{
    const struct entry *e = b->base_offset < from->end ? &from->entries[b->base_offset] : NULL;
    return e && e->base == b->base_offset && e->content == batch_content(b) &&
           (size_t)e->size == b->bytes.n;
}

// The batches that end a mirror have the time of its state.
bool mirrors_take_batch(struct cluster *c, struct partition *p, const struct kbatch *b)
{
    struct pair *pair = c->pair;
    if (!pair || c != pair->target || p->topic->internal) {
        return false;
    }
    int topic = strcmp(p->topic->name, topic_names[STEADY]) == 0 ? STEADY : SCRATCH;
    struct mirror *m = &pair->mirrors[topic];
    struct parting *parting = &m->partings[p->index];
    bool is_control = b->attributes & KBATCH_CONTROL;
    if (m->state == KMIRROR_ENDING && is_control && b->max_timestamp == m->since_ms &&
        !parting->is) {
        *parting = (struct parting){true, b->base_offset};
    }
    if (parting->is && m->state != KMIRROR_ENDED && !is_control) {
        report_fail(&c->w->report, "the mirror %s has records at %" PRId64 ", behind its end",
                    p->name, b->base_offset);
    } else if (!parting->is && !pair->source->truth.lost &&
               !mirrors_is_copy(partition_of(pair->source, topic, p->index), b)) {
        report_fail(&c->w->report,
                    "the mirror %s commits a batch at %" PRId64 " that the source has not", p->name,
                    b->base_offset);
    }
    return !parting->is;
}

// ---- the offsets of the group

static struct slice take_name(struct kin *in)
{
    size_t n = (size_t)kin_i16(in);
    return slice_of(kin_take(in, n), n);
}

static void take_offset(struct cluster *c, int32_t index, int64_t offset)
{
    struct pair *pair = c->pair;
    struct position *at = &pair->positions[index];
    if (c == pair->source) {
        at->last = offset;
        at->highest = offset > at->highest ? offset : at->highest;
        return;
    }
    const struct partition *p = partition_of(c, STEADY, index);
    at->copied = offset;
    if (offset > p->end || (offset > at->highest && !pair->source->truth.lost)) {
        report_fail(&c->w->report,
                    "the group's offset in the mirror %s is %" PRId64 ", which ends at %" PRId64
                    "; at the source it is %" PRId64,
                    p->name, offset, p->end, at->highest);
    }
}

// The key of an offset has the version 1, the group, the topic and the partition.
void mirrors_on_offsets(struct cluster *c, const struct kbatch *b)
{
    struct kin records = kin_of(b->records);
    for (int32_t i = 0; i < b->count; i++) {
        struct krecord r;
        krecord_next(&records, &r);
        struct kin key = kin_of(r.key), value = kin_of(r.value);
        if (r.value.p && kin_i16(&key) == 1 && slice_eq_str(take_name(&key), PAIR_GROUP)) {
            (void)take_name(&key);
            (void)kin_i16(&value);
            take_offset(c, kin_i32(&key), kin_i64(&value));
        }
    }
}

// ---- states

static void check_promoted(const struct pair *pair, const struct partition *from,
                           const struct partition *p, int64_t end)
{
    const struct truth *truth = &pair->source->truth;
    for (int64_t i = from->start; i < from->end; i++) {
        const struct entry *e = &from->entries[i];
        if (e->sent && truth->sent[e->sent].is_acknowledged && e->fate == FATE_COMMITTED &&
            (i >= end || p->entries[i].fate != FATE_COMMITTED)) {
            report_fail(&truth->w->report,
                        "%s is promoted without the acknowledged record at %" PRId64, p->name, i);
            return;
        }
    }
}

static void on_ended(struct pair *pair, int topic, const struct kmirror *is)
{
    struct report *report = &pair->target->w->report;
    struct arena mem = {0};
    int32_t n;
    const int64_t *ends = kmirror_ends(is, &mem, &n);
    const struct partition *p;
    for (int32_t i = 0; (p = partition_of(pair->target, topic, i)) && !report->failed; i++) {
        struct parting *parting = &pair->mirrors[topic].partings[i];
        if (!parting->is) {
            *parting = (struct parting){true, p->end > p->start ? p->end : p->start};
        }
        if (i >= n || ends[i] != parting->offset) {
            report_fail(report, "the mirror %s has ended at %" PRId64 ", and reports %" PRId64,
                        p->name, parting->offset, i < n ? ends[i] : -1);
        } else if (p->stable < p->end) {
            report_fail(report, "the mirror %s has ended with an open transaction at %" PRId64,
                        p->name, p->stable);
        } else if (pair->promotes && !pair->source->truth.lost) {
            check_promoted(pair, partition_of(pair->source, topic, i), p, parting->offset);
        }
    }
    arena_fini(&mem);
}

static void on_state(struct pair *pair, int topic, const struct kmirror *is)
{
    struct report *report = &pair->target->w->report;
    struct mirror *m = &pair->mirrors[topic];
    report_line(report, "the mirror %s is %s", topic_names[topic], kmirror_state_name(is->state));
    if (is->state == KMIRROR_STOPPED && !pair->source->truth.lost) {
        report_fail(report, "the source has lost nothing, but the mirror %s stops: %.*s",
                    topic_names[topic], SLICE_ARG(is->why));
    } else if (m->state >= KMIRROR_ENDING && is->state != KMIRROR_ENDED) {
        report_fail(report, "the end of the mirror %s is undone", topic_names[topic]);
    } else if (is->state == KMIRROR_ENDED && !pair->target->truth.lost) {
        pair->target->w->fig.promotions += pair->promotes;
        on_ended(pair, topic, is);
    }
    m->state = (int8_t)is->state;
    m->since_ms = is->since_ms;
}

static void check_start(const struct pair *pair, int topic)
{
    const struct partition *p;
    for (int32_t i = 0; (p = partition_of(pair->target, topic, i)); i++) {
        if (!pair->source->truth.lost && p->start > partition_of(pair->source, topic, i)->start) {
            report_fail(&pair->target->w->report,
                        "the mirror %s begins at %" PRId64 ", and the source earlier", p->name,
                        p->start);
        }
    }
}

void mirrors_check_broker(struct broker *b)
{
    struct pair *pair = b->host->cluster->pair;
    const struct kmetadata *meta = &b->run.broker->meta;
    for (int topic = 0; pair && b->host->cluster == pair->target && topic < TOPICS; topic++) {
        struct kmirror is =
            kmirror_of(meta, ktopics_get(&meta->topics, slice_str(topic_names[topic])));
        if (is.state && is.since_ms > pair->mirrors[topic].since_ms) {
            on_state(pair, topic, &is);
        }
        check_start(pair, topic);
    }
}

bool mirrors_have_ended(const struct pair *pair)
{
    return pair->mirrors[STEADY].state == KMIRROR_ENDED &&
           pair->mirrors[SCRATCH].state == KMIRROR_ENDED;
}

// ---- after the faults

static int64_t high_watermark(const struct partition *p)
{
    return p ? p->replicas[p->leader].open->core.high_watermark : -1;
}

static void set_goals(struct pair *pair)
{
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        for (int topic = 0; topic < TOPICS; topic++) {
            pair->mirrors[topic].goals[i] = high_watermark(partition_of(pair->source, topic, i));
        }
        int64_t last = pair->positions[i].last, end = pair->mirrors[STEADY].goals[i];
        pair->positions[i].goal = last < end ? last : end;
    }
    pair->has_goals = true;
}

static bool has_caught_up(const struct pair *pair, int topic, int32_t i, struct buf *why)
{
    const struct mirror *m = &pair->mirrors[topic];
    const struct position *at = &pair->positions[i];
    int64_t end = high_watermark(partition_of(pair->target, topic, i));
    bool knows_offsets = topic == STEADY && !pair->source->truth.lost && !pair->target->truth.lost;
    if (m->state != KMIRROR_STOPPED && end < m->goals[i]) {
        buf_fmt(why, "the mirror %s-%d ends at %" PRId64 ", and the source at %" PRId64,
                topic_names[topic], i, end, m->goals[i]);
    } else if (knows_offsets && at->copied < at->goal) {
        buf_fmt(why, "the group's offset %" PRId64 " in partition %d is not copied", at->goal, i);
    }
    return !why->n;
}

bool mirrors_have_caught_up(struct pair *pair, struct buf *why)
{
    if (!pair->has_goals) {
        set_goals(pair);
    }
    for (int32_t i = 0; i < TOPICS * PARTITIONS_MAX; i++) {
        if (!has_caught_up(pair, i / PARTITIONS_MAX, i % PARTITIONS_MAX, why)) {
            return false;
        }
    }
    return true;
}

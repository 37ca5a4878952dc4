// SPDX-License-Identifier: Apache-2.0
//
// Compares the truths of two linked clusters:
// - A mirror commits only the batch that the source has committed at that offset, until it ends.
//   So it never has a producer's record. It lacks only records that the source has deleted.
// - A mirror stops only if records were lost. After the faults it catches up.
// - The copy of a group's offset is above neither the mirror's end nor the source's offset.
// - A mirror that has ended has no open transaction, and reports where it parts from the source.
// - After a promotion it has all that the source has acknowledged.
#include <inttypes.h>

#include "broker/metadata/links.h"
#include "broker/replication/link_rules/goal.h"
#include "broker/server/parts.h"
#include "broker/storage/log/filler.h"
#include "sim/broker/pair.h"

static struct partition *partition_of(const struct cluster *c, int topic, int32_t index)
{
    struct topic *t = truth_topic(&c->truth, topic_names[topic]);
    return t && index < t->partitions_n ? &t->partitions[index] : NULL;
}

static int topic_of(const struct partition *p)
{
    return topic_named(slice_str(p->topic->name));
}

static bool is_mirror(const struct cluster *c, int topic)
{
    if (!c->pair || topic >= MIRRORED_TOPICS) {
        return false;
    }
    int8_t state = pair_site(c)->mirrors[topic].state;
    return state != KMIRROR_NONE && state != KMIRROR_ENDED;
}

bool mirrors_have(const struct cluster *c, const char *topic)
{
    return is_mirror(c, topic_named(slice_str(topic)));
}

static bool is_lost_at_source(const struct cluster *c, const struct partition *p)
{
    return !truth_follows(&c->pair->source->truth, p->topic->name, p->index);
}

bool mirrors_keep_open(const struct cluster *c, const struct partition *p)
{
    if (!is_mirror(c, topic_of(p))) {
        return false;
    }
    const struct partition *from = partition_of(c->pair->source, topic_of(p), p->index);
    bool lacks_marker = from &&
                        (from->lost || truth_has_lost(&c->pair->source->truth, TXNS_TOPIC)) &&
                        from->leader >= 0 && truth_leads(from, from->leader) &&
                        from->replicas[from->leader].open->core.log.open_txn == p->stable;
    return lacks_marker || pair_site(c)->mirrors[topic_of(p)].state == KMIRROR_STOPPED;
}

bool mirrors_exist(const struct cluster *c)
{
    return is_mirror(c, STEADY) || is_mirror(c, SCRATCH);
}

// ---- records

static bool is_copy(const struct partition *from, const struct kbatch *b)
{
    if (plog_is_filler(b) && (b->base_offset < from->start || from->topic->is_compacted)) {
        return true;
    }
    const struct entry *e = b->base_offset < from->end ? &from->entries[b->base_offset] : NULL;
    bool is_thinned = from->topic->is_compacted && b->count <= b->last_delta;
    return e && e->base == b->base_offset &&
           (is_thinned || (e->content == batch_content(b) && (size_t)e->size == b->bytes.n));
}

// It may lack what the source has deleted or compacted, and what its own retention has deleted.
bool mirrors_may_skip_to(const struct cluster *c, const struct partition *p, int64_t offset)
{
    const struct cluster *source = c->pair ? c->pair->source : NULL;
    return source && is_mirror(c, topic_of(p)) &&
           (p->topic->is_compacted || is_lost_at_source(c, p) || offset <= p->start ||
            offset <= partition_of(source, topic_of(p), p->index)->start);
}

// The batches that end a mirror have the time of its state, counted from 0.
bool mirrors_take_batch(struct cluster *c, struct partition *p, const struct kbatch *b)
{
    struct pair *pair = c->pair;
    if (!is_mirror(c, topic_of(p))) {
        return false;
    }
    int topic = topic_of(p);
    struct mirror *m = &pair_site(c)->mirrors[topic];
    struct parting *parting = &m->partings[p->index];
    bool is_control = b->attributes & KBATCH_CONTROL;
    if (m->state == KMIRROR_ENDING && is_control && b->base_timestamp == 0 &&
        b->max_timestamp == m->since_ms && !parting->is) {
        *parting = (struct parting){true, b->base_offset};
    }
    if (parting->is && !is_control) {
        report_fail(&c->w->report, "the mirror %s has records at %" PRId64 ", behind its end",
                    p->name, b->base_offset);
    } else if (!parting->is && !is_lost_at_source(c, p) && b->base_offset >= p->cut.offset &&
               !is_copy(partition_of(pair->source, topic, p->index), b)) {
        report_fail(&c->w->report,
                    "the mirror %s commits a batch at %" PRId64 " that the source has not", p->name,
                    b->base_offset);
    }
    return !parting->is;
}

int64_t mirrors_other_start(const struct cluster *c, const struct partition *p)
{
    const struct pair *pair = c->pair;
    const struct partition *other =
        pair ? partition_of(c == pair->source ? pair->target : pair->source, topic_of(p), p->index)
             : NULL;
    return !other ? 0 : other->lost || other->cut.is ? INT64_MAX : other->start;
}

// A mirror applies the retention by itself, which gaps.c checks. What an old source had deleted
// before the reversal stays deleted, also if its partition is copied as a whole.
void mirrors_on_start(const struct cluster *c, const struct partition *p)
{
    if (c->w->opt.tiered && (c->tiers.retention_ms >= 0 || c->tiers.retention_bytes >= 0)) {
        return;
    }
    const struct cluster *source = c->pair ? c->pair->source : NULL;
    if (source && is_mirror(c, topic_of(p)) && !p->cut.is_pending && !is_lost_at_source(c, p) &&
        !(p->lost && p->cut.is) && p->start > p->cut.start &&
        p->start > partition_of(source, topic_of(p), p->index)->start) {
        report_fail(&c->w->report, "the mirror %s begins at %" PRId64 ", and the source earlier",
                    p->name, p->start);
    }
}

// ---- the offsets of the group

static struct slice take_name(struct kin *in)
{
    size_t n = (size_t)kin_i16(in);
    return slice_of(kin_take(in, n), n);
}

void mirrors_on_position(struct cluster *c, int32_t index, int64_t offset)
{
    struct position *at = &pair_site(c)->positions[index];
    at->highest = offset > at->highest ? offset : at->highest;
}

// A reversal lowers the offsets, if need be in several steps.
static void take_offset(struct cluster *c, int32_t index, int64_t offset, bool is_of_link)
{
    const struct cluster *source = c->pair->source;
    const struct partition *p = partition_of(c, STEADY, index);
    int64_t highest = pair_site(source)->positions[index].highest;
    bool is_lowered = p->cut.is_pending || (p->cut.is && offset <= p->cut.offset);
    if (is_of_link && !is_lowered &&
        ((offset > p->end && !p->lost) ||
         (offset > highest && !truth_has_lost(&source->truth, OFFSETS_TOPIC)))) {
        report_fail(&c->w->report,
                    "the group's offset in the mirror %s is %" PRId64 ", which ends at %" PRId64
                    "; at the source it is %" PRId64,
                    p->name, offset, p->end, highest);
    }
    pair_site(c)->positions[index].last = offset;
    mirrors_on_position(c, index, offset);
}

// The key of an offset has the version 1, the group, the topic and the partition. The value has
// a version, the offset, and a leader epoch, which only the link leaves out.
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
            int64_t offset = kin_i64(&value);
            take_offset(c, kin_i32(&key), offset, kin_i32(&value) < 0);
        }
    }
}

// ---- states

// What a compacted mirror may lack is left to keys.c.
static void check_promoted(const struct pair *pair, const struct partition *from,
                           const struct partition *p, int64_t end)
{
    const struct truth *truth = &pair->source->truth;
    for (int64_t i = from->start; i < from->end; i++) {
        const struct entry *e = &from->entries[i];
        if (e->sent && truth->sent[e->sent].is_acknowledged && e->fate == FATE_COMMITTED &&
            (i >= end || (p->entries[i].fate != FATE_COMMITTED && !p->topic->is_compacted))) {
            report_fail(&truth->w->report,
                        "%s is promoted without the acknowledged record at %" PRId64, p->name, i);
            return;
        }
    }
}

// After a loss the truth does not have the end of the mirror.
static void on_ended(struct cluster *c, int topic, const struct kmirror *is)
{
    struct pair *pair = c->pair;
    struct report *report = &c->w->report;
    struct arena mem = {0};
    int32_t n;
    const int64_t *ends = kmirror_ends(is, &mem, &n);
    const struct partition *p;
    for (int32_t i = 0; (p = partition_of(c, topic, i)) && !report->failed; i++) {
        struct parting *parting = &pair_site(c)->mirrors[topic].partings[i];
        int64_t reported = i < n ? ends[i] : 0; // a partition that is added meanwhile has no copies
        if (p->lost) {
            *parting = (struct parting){true, reported};
            continue;
        }
        if (!parting->is) {
            *parting = (struct parting){true, p->end > p->start ? p->end : p->start};
        }
        if (reported != parting->offset) {
            report_fail(report, "the mirror %s has ended at %" PRId64 ", and reports %" PRId64,
                        p->name, parting->offset, reported);
        } else if (p->stable < p->end) {
            report_fail(report, "the mirror %s has ended with an open transaction at %" PRId64,
                        p->name, p->stable);
        } else if (pair->promotes && !is_lost_at_source(c, p)) {
            ledger_on_promotion(&pair->source->ledger, &c->ledger, truth_in_ledger(p));
            check_promoted(pair, partition_of(pair->source, topic, i), p, parting->offset);
        }
    }
    arena_fini(&mem);
    c->w->fig.promotions += pair->promotes;
    for (size_t i = 0; i < c->users_n; i++) { // the applications are started anew
        c->users[i]->restarts = true;
    }
}

static bool may_follow(const struct pair *pair, enum kmirror_state was, enum kmirror_state is)
{
    return was == KMIRROR_ENDING      ? is == KMIRROR_ENDED
           : was == KMIRROR_REWINDING ? is == KMIRROR_COPYING
           : was == KMIRROR_ENDED     ? is == KMIRROR_REWINDING && pair->round == ROUND_REVERSE
                                      : true;
}

// A broker of the source that is cut off may not know the topic yet.
#define UNLISTED "the source has deleted the topic, or"

static void on_state(struct cluster *c, int topic, const struct kmirror *is)
{
    struct pair *pair = c->pair;
    struct report *report = &c->w->report;
    struct mirror *m = &pair_site(c)->mirrors[topic];
    struct topic *t = truth_topic(&c->truth, topic_names[topic]);
    bool may_differ = truth_has_lost(&pair->source->truth, t->name) ||
                      (truth_has_lost(&c->truth, t->name) && t->partitions->cut.is);
    report_line(report, "the mirror %s is %s", t->name, kmirror_state_name(is->state));
    m->must_resume =
        is->state == KMIRROR_STOPPED && !(may_differ && excuse(c->w, EXCUSE_STOPPED_MIRROR));
    if (m->must_resume && !slice_has_prefix(is->why, SLICE_LIT(UNLISTED))) {
        report_fail(report, "the source has lost nothing, but the mirror %s stops: %.*s", t->name,
                    SLICE_ARG(is->why));
    } else if (c != pair->target || !may_follow(pair, m->state, is->state)) {
        report_fail(report, "the mirror %s was %s, and is %s", t->name,
                    kmirror_state_name(m->state), kmirror_state_name(is->state));
    } else if (is->state == KMIRROR_ENDED) {
        on_ended(c, topic, is);
    } else if (is->state == KMIRROR_REWINDING) {
        reversal_begin(&c->truth, t, pair_site(pair->source)->mirrors[topic].partings);
        memset(m->partings, 0, sizeof(m->partings));
    } else if (m->state == KMIRROR_REWINDING) {
        reversal_end(&c->truth, t);
    }
    m->state = (int8_t)is->state;
    m->has_stopped |= is->state == KMIRROR_STOPPED;
    m->since_ms = is->since_ms;
}

// The refusal of a batch is final, so the next batch of its producer does not wait for it.
static void note_refusals(struct broker *b, bool refuses)
{
    struct cluster *c = b->host->cluster;
    unsigned *refusing = &pair_site(c)->refusing, bit = 1U << b->id;
    c->truth.refused_sent = *refusing & bit ? c->truth.sent_n : c->truth.refused_sent;
    *refusing = refuses ? *refusing | bit : *refusing & ~bit;
}

// A paused link refuses a promotion, so only the goal could complete it if its broker died now.
static void check_goal(const struct cluster *c, const struct kmetadata *meta,
                       const struct kmirror *is)
{
    bool promotes = c->pair->promotes && c->w->opt.plant != PLANT_HASTY_PROMOTION;
    struct klink_conf conf = klink_conf_get(meta, is->link);
    if (promotes && is->state == KMIRROR_ENDING && conf.is_paused &&
        !kentity_value(conf.entity, KLINK_GOAL KLINK_GOAL_ALL).p) {
        report_fail(&c->w->report, "a promotion has paused the link without storing its goal");
    }
}

void mirrors_on_metadata(struct broker *b)
{
    struct cluster *c = b->host->cluster;
    const struct kmetadata *meta = &b->run.broker->meta;
    for (int topic = 0; c->pair && topic < MIRRORED_TOPICS; topic++) {
        struct kmirror is =
            kmirror_of(meta, ktopics_get(&meta->topics, slice_str(topic_names[topic])));
        if (is.state && is.since_ms > pair_site(c)->mirrors[topic].since_ms) {
            check_goal(c, meta, &is);
            on_state(c, topic, &is);
        }
        if (topic == STEADY) {
            note_refusals(b, is.state && is.state != KMIRROR_ENDED);
        }
    }
}

// ---- after the faults

static int64_t high_watermark(const struct partition *p)
{
    return p ? p->replicas[p->leader].open->core.high_watermark : -1;
}

static void set_goals(struct pair *pair)
{
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        for (int topic = 0; topic < MIRRORED_TOPICS; topic++) {
            pair->end_goals[topic][i] = high_watermark(partition_of(pair->source, topic, i));
        }
        int64_t last = pair_site(pair->source)->positions[i].last, end = pair->end_goals[STEADY][i];
        pair->offset_goals[i] = last < end ? last : end;
    }
    pair->goals_ns = pair->source->stage_ns;
}

static bool has_caught_up(const struct pair *pair, int topic, int32_t i, struct buf *why)
{
    const struct site *site = pair_site(pair->target);
    const struct mirror *m = &site->mirrors[topic];
    const struct partition *from = partition_of(pair->source, topic, i);
    const struct partition *p = partition_of(pair->target, topic, i);
    int64_t end = high_watermark(p);
    bool is_intact = from && p && !from->lost && !p->lost;
    bool has_offsets = topic == STEADY && !truth_has_lost(&pair->source->truth, OFFSETS_TOPIC) &&
                       !truth_has_lost(&pair->target->truth, OFFSETS_TOPIC);
    if ((m->state == KMIRROR_STOPPED && !m->must_resume) ||
        (m->may_stay && !is_mirror(pair->target, topic))) {
        return true;
    }
    if (m->state != KMIRROR_COPYING) {
        buf_fmt(why, "the mirror %s is %s", topic_names[topic], kmirror_state_name(m->state));
    } else if (end < pair->end_goals[topic][i]) {
        buf_fmt(why, "the mirror %s-%d ends at %" PRId64 ", and the source at %" PRId64,
                topic_names[topic], i, end, pair->end_goals[topic][i]);
    } else if (is_intact && has_offsets && site->positions[i].last < pair->offset_goals[i]) {
        buf_fmt(why, "the group's offset %" PRId64 " in partition %d is not copied",
                pair->offset_goals[i], i);
    } else if (is_intact && p->topic->is_compacted) {
        keys_check(pair, from, p);
    }
    return !why->n;
}

bool mirrors_have_caught_up(struct pair *pair, struct buf *why)
{
    if (pair->goals_ns != pair->source->stage_ns) {
        set_goals(pair);
    }
    for (int32_t i = 0; i < MIRRORED_TOPICS * PARTITIONS_MAX; i++) {
        if (!has_caught_up(pair, i / PARTITIONS_MAX, i % PARTITIONS_MAX, why)) {
            return false;
        }
    }
    return true;
}

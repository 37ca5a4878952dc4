// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "base/mem.h"
#include "broker/coordination/share_fetch/partition.h"
#include "broker/server/parts.h"
#include "sim/broker/user.h"

void queue_fini(struct queue *q)
{
    for (size_t i = 0; i < PARTITIONS_MAX; i++) {
        mem_free(q->partitions[i].records);
    }
}

bool queue_has_letters(const struct cluster *c)
{
    return c->w->opt.seed % 2 == 0;
}

static const struct partition *partition_of(const struct cluster *c, int32_t index)
{
    return &truth_topic(&c->truth, topic_names[STEADY])->partitions[index];
}

struct queued *queue_record(struct cluster *c, int32_t partition, int64_t offset)
{
    struct queue_partition *p = &c->queue.partitions[partition];
    size_t before = p->records_cap;
    mem_grow((void **)&p->records, &p->records_cap, (size_t)offset + 1, sizeof(*p->records));
    memset(p->records + before, 0, (p->records_cap - before) * sizeof(*p->records));
    return &p->records[offset];
}

bool queue_is_led_since(const struct cluster *c, int32_t partition, int32_t broker, int64_t ns)
{
    return truth_leads(partition_of(c, partition), broker) &&
           c->queue.partitions[partition].unled_ns[broker] < ns;
}

// Consumers may learn the fate of a transaction when the leader has its marker, before that is
// committed. So they are its witnesses.
bool queue_on_witness(struct cluster *c, int32_t partition, int64_t offset, enum fate fate)
{
    const struct partition *p = partition_of(c, partition);
    const struct entry *e = offset < p->end ? &p->entries[offset] : NULL;
    if (e && e->sent && e->fate == FATE_OPEN) {
        truth_on_fate(&c->truth, c->truth.sent[e->sent].txn, fate, "the share group");
        return true;
    }
    return e && (e->sent ? e->fate : FATE_ABORTED) == fate;
}

// ---- dead letters

static struct slice next_text(struct kin *in)
{
    size_t n = (size_t)kin_varlong(in);
    return slice_of(kin_take(in, n), n);
}

static int64_t number_of(const struct krecord *r, const char *header)
{
    struct kin in = kin_of(r->headers);
    int64_t number = 0;
    for (int32_t i = 0; i < r->headers_n; i++) {
        struct slice name = next_text(&in);
        struct slice value = next_text(&in);
        for (size_t k = 0; slice_eq_str(name, header) && k < value.n; k++) {
            number = number * 10 + (value.p[k] - '0');
        }
    }
    return number;
}

void queue_on_letters(struct cluster *c, const struct kbatch *b)
{
    struct kin in = kin_of(b->records);
    for (int32_t i = 0; i < b->count && truth_follows_shares(&c->truth); i++) {
        struct krecord r;
        krecord_next(&in, &r);
        int32_t partition = (int32_t)number_of(&r, "__dlq.errors.partition");
        int64_t offset = number_of(&r, "__dlq.errors.offset");
        struct queued *record = queue_record(c, partition, offset);
        record->has_letter = true;
        if (!record->is_given_up || r.value.n < 4 ||
            be32_get(r.value.p) != partition_of(c, partition)->entries[offset].sent) {
            report_fail(&c->w->report, "the dead letter for %" PRId64 " of partition %d is wrong",
                        offset, partition);
        }
    }
}

// ---- the brokers

static bool is_of_queue(const struct kshare_partition *p)
{
    return p->is_loaded && slice_eq_str(p->group, QUEUE_GROUP);
}

static void check_done(struct broker *b, int32_t partition, int64_t first, int64_t end)
{
    struct cluster *c = b->host->cluster;
    const struct partition *p = partition_of(c, partition);
    bool needs_letter = queue_has_letters(c) && c->feature_plan == FEATURES_STAY;
    for (int64_t i = first; i < end; i++) {
        const struct queued *r = queue_record(c, partition, i);
        if (!r->is_accepted && !(needs_letter ? r->has_letter : r->is_given_up) &&
            !queue_on_witness(c, partition, i, FATE_ABORTED)) {
            report_fail(&c->w->report, "broker %d is done with %" PRId64 " of %s, which %s", b->id,
                        i, p->name, r->is_given_up ? "has no dead letter" : "nobody has accepted");
            return;
        }
    }
}

static void check_partition(struct broker *b, const struct kshare_partition *p)
{
    struct cluster *c = b->host->cluster;
    struct queue_partition *q = &c->queue.partitions[p->id.index];
    const struct kshare_run *r;
    TAILQ_FOREACH (r, &p->core.runs, link) {
        for (int64_t i = r->first; r->count >= QUEUE_DELIVERIES && i < r->end; i++) {
            queue_record(c, p->id.index, i)->is_given_up = true;
        }
        bool is_done = r->state == KSHARE_ACKNOWLEDGED || r->state == KSHARE_ARCHIVED;
        if (is_done && r->sync != KSHARE_CLEAN) {
            check_done(b, p->id.index, r->first, r->end);
        }
    }
    check_done(b, p->id.index, q->checked, p->core.start);
    q->checked = p->core.start > q->checked ? p->core.start : q->checked;
    if (kshare_is_durable(&p->core) && p->core.start > q->start) {
        q->start = p->core.start;
    }
}

void queue_check_broker(struct broker *b)
{
    struct cluster *c = b->host->cluster;
    const struct topic *t = truth_topic(&c->truth, topic_names[STEADY]);
    for (int32_t i = 0; t && i < t->partitions_n; i++) {
        struct queue_partition *q = &c->queue.partitions[i];
        if (!truth_leads(&t->partitions[i], b->id) ||
            t->partitions[i].replicas[b->id].open->core.role != KPART_LEADER) {
            q->unled_ns[b->id] = c->w->now_ns;
        }
        q->start = c->queue.stage == (int)c->stage ? q->start : 0;
    }
    c->queue.stage = (int)c->stage;
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&b->run.broker->shares.partitions, &at));) {
        const struct kshare_partition *p = (struct kshare_partition *)x;
        if (p->is_loaded) {
            kshare_check(&p->core);
        }
        if (is_of_queue(p) && truth_follows_shares(&c->truth) && !b->host->dropping) {
            check_partition(b, p);
        }
    }
}

// ---- planted bugs

static void plant(enum plant what, struct kshare_partition *p)
{
    struct kshare_letters letters;
    struct arena mem = {0};
    if (what == PLANT_SHORT_LOCKS) {
        kshare_expire(&p->core, (struct mono){INT64_MAX});
    } else if (what == PLANT_SKIPPED_RECORDS) {
        kshare_on_log_start(&p->core, p->replica->core.high_watermark);
    } else if (what == PLANT_NO_LETTERS) {
        p->letters_at.ns = INT64_MAX;
        kshare_on_letters(&p->core, &letters, kshare_list_letters(&p->core, &letters, 1));
    } else if (what == PLANT_UNWRITTEN_ACKS && !p->op.call && !p->core.is_new) {
        p->retry_at.ns = INT64_MAX;
        if (!kshare_is_durable(&p->core)) {
            kshare_begin_write(&p->core, &mem);
            p->op.done(&p->op, &(struct kshare_state_result){0});
        }
    }
    arena_fini(&mem);
}

void queue_plant(struct broker *b)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&b->run.broker->shares.partitions, &at));) {
        struct kshare_partition *p = (struct kshare_partition *)x;
        if (is_of_queue(p)) {
            uint64_t before = p->core.changes + p->core.durable;
            plant(b->host->w->opt.plant, p);
            if (before != p->core.changes + p->core.durable) {
                kshare_partition_set_due(p);
                host_turn_soon(b->host);
            }
        }
    }
}

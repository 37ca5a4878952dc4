// SPDX-License-Identifier: Apache-2.0
//
// A reversal makes the old source give up committed records. Its truth is cut as soon as a broker
// knows of the reversal, and nothing is committed until the mirror begins to copy. All checks go on
// for the records below the cut.
//
// A replica that is down or behind keeps the old records for longer. They are told from the copies
// by their leader epochs, as the replica itself has to tell them.
#include <inttypes.h>

#include "broker/replication/replica/replica.h"
#include "broker/storage/log/log.h"
#include "sim/broker/pair.h"

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// The new source has decided the transactions whose markers are cut.
static void reopen_transactions(struct truth *truth, struct partition *p)
{
    p->stable = p->end;
    for (int64_t i = p->end; i-- > 0;) {
        struct entry *e = &p->entries[i];
        if (e->fate == FATE_OPEN || e->marker >= p->end) {
            e->sent = truth_new_copy(truth, e->base, true);
            e->fate = FATE_OPEN;
            e->marker = 0;
            p->stable = i;
        }
    }
}

// A mirror that has skipped to the start of its source may have ended inside a batch.
static void cut(struct truth *truth, struct partition *p, int64_t offset)
{
    bool has_more = offset < p->end;
    int32_t epoch = has_more ? p->entries[p->end - 1].leader_epoch : -1;
    p->cut.epoch = p->cut.is && p->cut.epoch > epoch ? p->cut.epoch : epoch;
    p->cut.is = p->cut.is_pending = true;
    offset = truth_batch_base(p, offset);
    report_line(&truth->w->report, "%s is cut from %" PRId64 " to %" PRId64, p->name, p->end,
                offset);
    truth->w->fig.cut_records += (uint64_t)(has_more ? p->end - offset : 0);
    p->cut.offset = offset;
    p->end = lower(p->end, offset);
    p->start = lower(p->start, offset);
    reopen_transactions(truth, p);
    for (struct replica *r = p->replicas; r < p->replicas + BROKERS_MAX; r++) {
        r->end = lower(r->end, offset);
        r->intact_to = lower(r->intact_to, offset);
        r->checked = r->segment = -1;
    }
}

void reversal_begin(struct truth *truth, struct topic *t, const struct parting *at)
{
    truth->rewinding++;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        t->partitions[i].cut.start = t->partitions[i].start;
        cut(truth, &t->partitions[i], at[i].offset);
        t->partitions[i].cut.parted = at[i].offset;
        t->partitions[i].cut.shared = t->partitions[i].end;
    }
}

// A compacted partition is copied as a whole if its leader has had anything to cut, and a tiered
// one if the cut is in the store.
bool reversal_may_empty(const struct truth *truth, const struct partition *p)
{
    return p->cut.is_pending && (p->topic->is_compacted || truth->w->opt.tiered);
}

// The next leader may have a log that ends where the clusters part, and keep it. A log that was
// emptied ends at its start, which may be inside a batch.
void reversal_on_replica(struct truth *truth, struct partition *p, int32_t id)
{
    const struct replica *r = &p->replicas[id];
    bool is_empty = !r->open->log.plog->end;
    if (!reversal_may_empty(truth, p)) {
        return;
    }
    bool is_short = truth_leads(p, id) ? r->open->log.plog->end < p->end : is_empty && p->end;
    if (is_short && p->in_sync & 1U << id && !r->damaged) {
        cut(truth, p, 0);
    } else if (truth_leads(p, id) && !p->end) { // the entries are still there
        p->end = p->cut.shared;
        p->end = p->cut.offset = truth_batch_base(p, lower(r->open->log.plog->end, p->end));
        reopen_transactions(truth, p);
    }
}

// A loss in either cluster may have given an offset below the cut two different records.
static bool may_differ(const struct truth *truth, const struct partition *p)
{
    const struct topic *from = truth_topic(&truth->cluster->pair->source->truth, p->topic->name);
    return p->lost || (from && p->index < from->partitions_n && from->partitions[p->index].lost);
}

// A former leader that knows nothing of the reversal may still append in its epoch.
void reversal_end(struct truth *truth, struct topic *t)
{
    truth->rewinding--;
    truth->rewound_sent = truth->sent_n;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        struct partition *p = &t->partitions[i];
        p->cut.is_pending = false;
        ledger_on_reversal(&truth->cluster->ledger, truth_in_ledger(p), p->cut.parted);
        if (t->is_compacted && p->cut.offset < p->cut.shared) {
            ledger_on_emptied(&truth->cluster->ledger, truth_in_ledger(p));
        }
        if (p->cut.offset < p->cut.shared && may_differ(truth, p)) {
            ledger_on_recopy(&truth->cluster->ledger, truth_in_ledger(p));
        }
        p->cut.epoch = p->cut.epoch < p->epoch ? p->epoch - 1 : p->cut.epoch;
    }
}

// A copy may be incomplete if the mirror has stopped, or if its source has lost records, too.
void reversal_before_audit(struct cluster *c)
{
    struct cluster *other = c == c->pair->source ? c->pair->target : c->pair->source;
    for (int topic = 0; topic < MIRRORED_TOPICS; topic++) {
        const struct topic *t = truth_topic(&c->truth, topic_names[topic]);
        const struct topic *from = truth_topic(&other->truth, topic_names[topic]);
        bool may_be_whole = t && from && !pair_site(c)->mirrors[topic].has_stopped;
        for (int32_t i = 0; may_be_whole && i < t->partitions_n && i < from->partitions_n; i++) {
            const struct partition *p = &t->partitions[i], *original = &from->partitions[i];
            if (p->lost && p->cut.is && !original->lost) {
                ledger_end_recopy(&c->ledger, truth_in_ledger(p), &other->ledger,
                                  truth_in_ledger(original));
            }
        }
    }
}

bool reversal_is_ahead(struct partition *p, const struct plog *log)
{
    if (!p->cut.is || log->end <= p->cut.offset) {
        return false;
    }
    int32_t epoch = plog_epochs_at(&log->epochs, log->end - 1);
    p->cut.epoch = p->cut.is_pending && epoch > p->cut.epoch ? epoch : p->cut.epoch;
    return p->cut.is_pending || (log->start < log->end && epoch <= p->cut.epoch);
}

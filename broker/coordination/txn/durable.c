// SPDX-License-Identifier: Apache-2.0
//
// Transactions and power cuts: docs/decisions/0056-transactions-survive-a-power-cut.md.
//
// A transaction is durable if it touches a topic with flush.messages=1. Its records then have
// KBATCH_SYNC_PRODUCER, and a marker of that producer syncs its offsets before the decision.
//
// Other records may be lost. The coordinator cannot tell that from a crash that has lost nothing,
// so it lets running producers go on, and only avoids what would be wrong after a loss.
#include "broker/coordination/txn/coord.h"

enum { ABORTS_MS = 3000 }; // for the leaders to abort hanging transactions: runtime/orphans.h

static const struct slice offsets_topic = SLICE_LIT("__consumer_offsets");

static bool is_of_offsets(const struct ktxn_partition *p)
{
    return slice_eq(p->topic, offsets_topic);
}

static int32_t lossy_epoch(const struct ktxn_coord *c, struct slice topic, int32_t partition)
{
    const struct ktxn_view *v = &c->set.view;
    return v->lossy_epoch ? v->lossy_epoch(v->of, topic, partition) : 0;
}

// ---- what is synced

static bool has_synced_topic(const struct ktxn_coord *c, const struct ktxn_partitions *s)
{
    const struct ktxn_view *v = &c->set.view;
    for (int32_t i = 0; v->syncs && i < s->n; i++) {
        bool is_repeated = i > 0 && slice_eq(s->at[i].topic, s->at[i - 1].topic);
        if (!is_repeated && !is_of_offsets(&s->at[i]) && v->syncs(v->of, s->at[i].topic)) {
            return true;
        }
    }
    return false;
}

static int32_t count_offsets(const struct ktxn_partitions *s)
{
    int32_t n = 0;
    for (int32_t i = 0; i < s->n; i++) {
        n += is_of_offsets(&s->at[i]);
    }
    return n;
}

// A producer's offsets often overtake its records. Until those come, its last transaction decides.
// Its first one is taken for durable if any can be.
bool ktxn_is_durable(const struct ktxn_coord *c, const struct ktxn *x, enum ktxn_state state,
                     const struct ktxn_partitions *s)
{
    if (state == KTXN_PREPARE_COMMIT || state == KTXN_PREPARE_ABORT) {
        return has_synced_topic(c, s);
    }
    if (state != KTXN_ONGOING) {
        return x->meta.is_durable && state != KTXN_DEAD;
    }
    const struct ktxn_view *v = &c->set.view;
    bool has_only_offsets = count_offsets(s) == s->n;
    if (has_only_offsets && x->meta.state == KTXN_EMPTY && v->syncs_any && v->syncs_any(v->of)) {
        return true;
    }
    bool inherits = x->meta.state == KTXN_ONGOING || has_only_offsets;
    return (x->meta.is_durable && inherits) || has_synced_topic(c, s);
}

// ---- offsets

static int64_t sum_losses(const struct ktxn_coord *c, const struct ktxn_partitions *s)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < s->n; i++) {
        if (is_of_offsets(&s->at[i])) {
            int32_t epoch = lossy_epoch(c, offsets_topic, s->at[i].partition);
            sum += epoch > 0 ? epoch : 0;
        }
    }
    return sum;
}

int64_t ktxn_note_offsets(const struct ktxn_coord *c, const struct ktxn *x,
                          const struct ktxn_partitions *all)
{
    if (count_offsets(&x->partitions) == 0) {
        bool are_synced = count_offsets(all) > 0 && ktxn_is_durable(c, x, KTXN_ONGOING, all);
        return are_synced ? KTXN_OFFSETS_SYNCED : sum_losses(c, all);
    }
    if (x->meta.offsets_losses == KTXN_OFFSETS_SYNCED) {
        return KTXN_OFFSETS_SYNCED;
    }
    return x->meta.offsets_losses + sum_losses(c, all) - sum_losses(c, &x->partitions);
}

bool ktxn_may_lack_offsets(const struct ktxn_coord *c, const struct ktxn *x)
{
    return x->meta.offsets_losses != KTXN_OFFSETS_SYNCED &&
           x->meta.offsets_losses < sum_losses(c, &x->partitions) &&
           has_synced_topic(c, &x->partitions);
}

// The group's coordinator has synced the offsets only if it knew that the transaction is durable.
bool ktxn_sync_offsets(struct ktxn_coord *c, struct ktxn *x, struct kwaiter *t)
{
    if (!count_offsets(&x->partitions) || !has_synced_topic(c, &x->partitions)) {
        return false;
    }
    struct ktxn_partitions offsets =
        ktxn_partitions_copy(c, &(struct ktxn_partitions){0}, x->partitions.n);
    for (int32_t i = 0; i < x->partitions.n; i++) {
        if (is_of_offsets(&x->partitions.at[i])) {
            offsets.at[offsets.n++] = x->partitions.at[i];
        }
    }
    ktxn_begin_mark(c, x, &offsets)->mark.producer_id = KBATCH_SYNC_PRODUCER;
    x->ending = t;
    return true;
}

// ---- after a loss

static int32_t own_lossy_epoch(const struct ktxn_coord *c, const struct ktxn *x)
{
    return lossy_epoch(c, slice_str(c->frame.topic), x->part->index);
}

// The age of the record says nothing, because a later coordinator may have aborted a transaction.
bool ktxn_replaces_producer_ids(const struct ktxn_coord *c, const struct ktxn *x)
{
    return own_lossy_epoch(c, x) != 0;
}

static bool may_be_outdated(const struct ktxn_coord *c, const struct ktxn *x)
{
    return x->is_inherited && x->loaded_epoch < own_lossy_epoch(c, x);
}

bool ktxn_may_be_replay(const struct ktxn_coord *c, const struct ktxn *x)
{
    return !x->began_here && (may_be_outdated(c, x) || own_lossy_epoch(c, x) == KTXN_LOSS_UNKNOWN);
}

bool ktxn_awaits_aborts(const struct ktxn_coord *c, const struct ktxn *x)
{
    return x->meta.state != KTXN_ONGOING &&
           mono_diff_ms(c->frame.now, x->part->loaded_at) < ABORTS_MS && may_be_outdated(c, x);
}

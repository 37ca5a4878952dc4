// SPDX-License-Identifier: Apache-2.0
//
// Decides when a share fetch responds. It looks at the ready slots in their order, until they have
// enough records, and begins the reads that their partitions need. Kafka: DelayedShareFetch.
#include "broker/coordination/share_fetch/fetch.h"

enum { READ_PATIENCE_MS = 50 }; // other partitions do not wait longer for a read

// What the ready slots have.
struct outlook {
    struct kshare_slot *listed[KSHARE_FETCH_PARTITIONS]; // their records can be acquired at once
    int32_t listed_n;
    int32_t slots;        // also those that are being read
    int64_t records;      // of those slots
    int64_t bytes;        // that are listed
    bool has_more;        // a log has more bytes than fit into a listing
    bool has_first_reads; // a read from the time of the first look is in flight
    struct mono patience; // for the reads in flight; it may have passed
};

void kshare_fetch_set_due(struct kshare_fetch *f)
{
    if (!f->is_due) {
        f->is_due = true;
        TAILQ_INSERT_TAIL(&f->rt->due_fetches, f, due_link);
    }
}

void kshare_fetch_clear_due(struct kshare_fetch *f)
{
    if (f->is_due) {
        f->is_due = false;
        TAILQ_REMOVE(&f->rt->due_fetches, f, due_link);
    }
}

void kshare_fetch_report(struct kshare_fetch *f, struct kshare_slot *x)
{
    if (!x->is_reported) {
        x->is_reported = true;
        SLIST_INSERT_HEAD(&f->reported, x, report_link);
        f->reported_n++;
    }
}

struct kreplica *kshare_fetch_find(const struct kshare_fetch *f, const struct kshare_slot *x,
                                   int16_t *error)
{
    const struct ktopic *t = x->partition ? x->partition->replica->topic
                                          : ktopics_get_id(&f->rt->meta->topics, &x->id.topic);
    if (!t || !f->may_read(f->owner, t->image->name)) {
        *error = t ? KERR_TOPIC_AUTHORIZATION_FAILED : KERR_UNKNOWN_TOPIC_ID;
        return NULL;
    }
    struct kreplica *replica = kreplica_find_open(t, x->id.index, error);
    if (replica && replica->core.role != KPART_LEADER) {
        *error = KERR_NOT_LEADER_OR_FOLLOWER;
    }
    return *error ? NULL : replica;
}

// ---- looking

// Attaches the slot if it has no error.
static int16_t check(const struct kshare_fetch *f, struct kshare_slot *x)
{
    int16_t error = x->error;
    struct kreplica *replica = error ? NULL : kshare_fetch_find(f, x, &error);
    if (replica && kcondition_withholds(f->rt->replicas, replica)) {
        return KERR_NOT_LEADER_OR_FOLLOWER;
    }
    return replica && !x->partition ? kshare_partition_join(x, replica) : error;
}

// Whether the listing ends before the fetch has enough, and a new one would reach further. Under a
// steady load that is nearly always so. So a fetch asks for it once, unless it lacks min_bytes.
static bool is_short(const struct kshare_fetch *f, const struct kshare_partition *p,
                     const struct kshare_batch *from, struct kshare_supply supply)
{
    const struct klisting *l = p->listing;
    int64_t listed = l->end - supply.first, bytes = (int64_t)klisting_bytes(l, from);
    return (!f->has_looked || bytes < f->request->min_bytes) && listed < supply.n &&
           listed < f->records_max && bytes < (int64_t)f->room &&
           (from != l->batches || l->end == l->work.read.limit);
}

static void look_at(struct kshare_fetch *f, struct kshare_slot *x, struct outlook *o)
{
    struct kshare_partition *p = x->partition;
    bool is_admitted = kshare_partition_admit(x);
    f->awaits_state |= !is_admitted;
    struct kshare_supply supply =
        is_admitted ? kshare_partition_supply(p) : (struct kshare_supply){0};
    const struct kshare_batch *from = supply.n ? klisting_find(p->listing, supply.first) : NULL;
    if (supply.n && !p->reading && (!from || is_short(f, p, from, supply))) {
        klisting_begin(p, supply.first);
    }
    struct mono patience =
        supply.n && p->reading ? mono_add_ms(p->reading->began, READ_PATIENCE_MS) : f->rt->env->now;
    bool awaits_read = patience.ns > f->rt->env->now.ns;
    kshare_slot_wait(x, supply.n && p->reading);
    if (!from && !awaits_read) {
        kshare_slot_set_ready(x, false);
        return;
    }
    o->slots++;
    o->records += supply.n;
    if (awaits_read) {
        o->patience = patience.ns > o->patience.ns ? patience : o->patience;
        o->has_first_reads |= p->reading->began.ns <= f->first_look.ns;
    }
    if (from) {
        o->listed[o->listed_n++] = x;
        o->bytes += (int64_t)klisting_bytes(p->listing, from);
        o->has_more |= p->listing->end < p->listing->work.read.limit;
    }
}

static bool is_full(const struct kshare_fetch *f, const struct outlook *o)
{
    return o->records >= f->records_max || o->slots == KSHARE_FETCH_PARTITIONS;
}

// An error ends the wait, because the member must act.
static void look(struct kshare_fetch *f, struct outlook *o)
{
    f->first_look = f->has_looked ? f->first_look : f->rt->env->now;
    struct kshare_slot *x = TAILQ_FIRST(&f->session->ready), *next;
    for (; x && !is_full(f, o); x = next) {
        next = TAILQ_NEXT(x, ready_link);
        x->error = check(f, x);
        if (x->error) {
            kshare_fetch_report(f, x);
            f->must_respond = true;
        } else {
            look_at(f, x, o);
        }
    }
    f->has_looked = true;
}

// ---- deciding

static void wait_until(struct kshare_fetch *f, struct mono at)
{
    f->awaits_records = at.ns == f->deadline.ns;
    f->wait_began = f->rt->env->now;
    kloop_at(f->rt->loop, &f->timer, at);
}

static void fetch_records(struct kshare_fetch *f)
{
    struct mono now = f->rt->env->now;
    struct outlook o = {.patience = now};
    // The listings may have expired during the wait, so the last look waits for reads, too.
    if (!f->is_late && f->deadline.ns <= now.ns) {
        f->is_late = true;
        f->has_looked = false;
    }
    look(f, &o);
    bool is_reading = o.patience.ns > now.ns;
    bool must_respond = f->must_respond || f->is_late ||
                        (f->request->min_bytes <= 0 && !f->awaits_state) ||
                        TAILQ_EMPTY(&f->session->slots);
    bool has_bytes = o.bytes >= f->request->min_bytes || o.bytes >= (int64_t)f->room;
    bool has_enough = o.listed_n && (has_bytes || o.has_more || is_full(f, &o));
    if (o.has_first_reads || (!must_respond && !has_enough)) {
        wait_until(f, is_reading ? o.patience : f->deadline);
        return;
    }
    int64_t skipped = f->rt->tally.skipped;
    if (!kshare_fetch_respond(f, o.listed, o.listed_n, must_respond)) {
        // Either the offsets had no records, and the next ones may have some, or memory is short.
        if (f->rt->tally.skipped != skipped) {
            kshare_fetch_set_due(f);
        }
        wait_until(f, f->deadline);
    }
}

void kshare_fetch_examine(struct kshare_fetch *f)
{
    kshare_fetch_clear_due(f);
    f->waited_ns += f->awaits_records ? f->rt->env->now.ns - f->wait_began.ns : 0;
    f->awaits_records = false;
    if (!f->session && f->deadline.ns > f->rt->env->now.ns) { // or the member would retry at once
        wait_until(f, f->deadline);
    } else if (!f->session && !kshare_fetch_open_late(f)) {
        kshare_fetch_abort(f, KERR_SHARE_SESSION_LIMIT_REACHED);
    } else if (!f->unconfirmed && f->room) {
        fetch_records(f);
    } else if (!f->unconfirmed) {
        kshare_fetch_respond(f, NULL, 0, true);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// The life of a transactional id: its records, the markers of its transactions, and what time does
// to it. Java: TransactionMetadata, TransactionMarkerChannelManager.
#include "base/mem.h"
#include "base/must.h"
#include "broker/base/text.h"
#include "broker/txn/coord.h"

enum { RETRY_MS = 500, RETRY_MAX_MS = 60000 }; // after a write that failed
enum { KEY_VERSION = 0, VALUE_VERSION = 0 };

const char *ktxn_state_name(enum ktxn_state s)
{
    static const char *const names[] = {[KTXN_EMPTY] = "Empty",
                                        [KTXN_ONGOING] = "Ongoing",
                                        [KTXN_PREPARE_COMMIT] = "PrepareCommit",
                                        [KTXN_PREPARE_ABORT] = "PrepareAbort",
                                        [KTXN_COMPLETE_COMMIT] = "CompleteCommit",
                                        [KTXN_COMPLETE_ABORT] = "CompleteAbort",
                                        [KTXN_DEAD] = "Dead"};
    return names[s];
}

bool ktxn_is_ending(const struct ktxn *x)
{
    return x->is.state == KTXN_PREPARE_COMMIT || x->is.state == KTXN_PREPARE_ABORT;
}

int16_t ktxn_status(const struct ktxn_coord *c, struct slice id)
{
    if (!id.n) {
        return KERR_INVALID_REQUEST;
    }
    return kframe_status(&c->frame, id);
}

struct ktxn *ktxn_find(const struct ktxn_coord *c, struct slice id)
{
    return (struct ktxn *)knames_get(&c->txns, id);
}

struct ktxn *ktxn_add(struct ktxn_coord *c, struct slice id)
{
    struct ktxn *x = mem_zalloc(sizeof(*x));
    x->id.name = ktext_keep(id);
    x->part = &c->parts[kframe_partition(&c->frame, id)];
    x->is = (struct ktxn_is){.producer = -1,
                             .last_producer = -1,
                             .epoch = -1,
                             .last_epoch = -1,
                             .started_ms = -1,
                             .record = SLICE_NULL};
    x->timer.owner = x;
    knames_put(&c->txns, &x->id);
    TAILQ_INSERT_TAIL(&x->part->txns, x, link);
    return x;
}

static void end_mark(struct ktxn_coord *c, struct ktxn *x)
{
    if (x->mark_id) {
        knames_del(&c->marks, &x->mark);
        x->mark_id = 0;
    }
}

void ktxn_drop(struct ktxn_coord *c, struct ktxn *x)
{
    end_mark(c, x);
    if (x->write) {
        x->write->txn = NULL;
    }
    ktimers_clear(&c->frame.timers, &x->timer);
    knames_del(&c->txns, &x->id);
    TAILQ_REMOVE(&x->part->txns, x, link);
    ktext_drop(&x->id.name);
    ktext_drop(&x->is.record);
    c->bytes -= x->bytes;
    mem_free(x->places.at);
    mem_free(x);
}

// ---- records

static struct slice encode(struct ktxn_coord *c, const struct ktxn_is *is,
                           const struct ktxn_places *places)
{
    struct transaction_log_value v = {.producer_id = is->producer,
                                      .producer_epoch = is->epoch,
                                      .transaction_timeout_ms = is->timeout_ms,
                                      .transaction_status = (int8_t)is->state,
                                      .transaction_last_update_timestamp_ms = is->updated_ms,
                                      .transaction_start_timestamp_ms = is->started_ms};
    if (is->state != KTXN_EMPTY) { // else null, as Kafka has it
        v.transaction_partitions = ktxn_places_topics(c, places, &v.transaction_partitions_n);
    }
    struct buf b = {0};
    kframe_encode(&b, &kmsg_transaction_log_value, VALUE_VERSION, &v);
    struct slice record = ktext_keep(buf_slice(&b));
    buf_fini(&b);
    return record;
}

struct ktxn_write *ktxn_store(struct ktxn_coord *c, struct ktxn *x, const struct ktxn_is *next,
                              struct ktxn_places places)
{
    must(!x->write);
    struct ktxn_write *w = mem_zalloc(sizeof(*w));
    w->txn = x;
    w->next = *next;
    w->next.record = next->state == KTXN_DEAD ? SLICE_NULL : encode(c, next, &places);
    x->write = w;
    ktimers_clear(&c->frame.timers, &x->timer); // the end of the write sets the next one

    struct transaction_log_key k = {x->id.name};
    struct buf key = {0};
    kframe_encode(&key, &kmsg_transaction_log_key, KEY_VERSION, &k);
    struct kbatch_builder m;
    kbatch_begin(&m, kframe_begin_write(&c->frame, &w->base, x->part->index), 0, c->frame.wall.ms);
    kbatch_put(&m, buf_slice(&key), w->next.record, c->frame.wall.ms);
    kbatch_end(&m);
    buf_fini(&key);
    return w;
}

// ---- the end of a transaction

struct ktxn_write *ktxn_abort(struct ktxn_coord *c, struct ktxn *x)
{
    struct ktxn_is next = x->is;
    next.state = KTXN_PREPARE_ABORT;
    if (next.epoch < INT16_MAX) { // true: no producer gets the last one
        next.epoch++;
    }
    next.last_epoch = -1;
    next.updated_ms = c->frame.wall.ms;
    return ktxn_store(c, x, &next, x->places);
}

static void complete(struct ktxn_coord *c, struct ktxn *x)
{
    struct ktxn_is next = x->is;
    next.state = x->is.state == KTXN_PREPARE_COMMIT ? KTXN_COMPLETE_COMMIT : KTXN_COMPLETE_ABORT;
    next.updated_ms = c->frame.wall.ms;
    ktxn_store(c, x, &next, (struct ktxn_places){0});
}

static void mark(struct ktxn_coord *c, struct ktxn *x)
{
    if (!x->places.n) {
        complete(c, x);
        return;
    }
    x->mark_id = ++c->frame.last_id;
    x->mark.name = slice_of(&x->mark_id, sizeof(x->mark_id));
    knames_put(&c->marks, &x->mark);
    int32_t n;
    const struct transaction_log_value_topic *topics = ktxn_places_topics(c, &x->places, &n);
    struct kaction *a = kframe_act(&c->frame, KACTION_MARK);
    a->mark.id = x->mark_id;
    a->mark.partition = x->part->index;
    a->mark.producer_id = x->is.producer;
    a->mark.producer_epoch = x->is.epoch;
    a->mark.commit = x->is.state == KTXN_PREPARE_COMMIT;
    a->mark.inherited = !x->began_here;
    a->mark.coordinator_epoch = x->part->epoch;
    a->mark.topics = topics;
    a->mark.topics_n = n;
}

void ktxn_on_marked(struct ktxn_coord *c, uint64_t id)
{
    struct kname *found = knames_get(&c->marks, slice_of(&id, sizeof(id)));
    if (found) { // else the partition was unloaded meanwhile
        struct ktxn *x = (struct ktxn *)(void *)((uint8_t *)found - offsetof(struct ktxn, mark));
        end_mark(c, x);
        complete(c, x);
    }
}

// ---- time

// Until a transaction has taken too long, or an id was not used for too long. A clock that was set
// back does not make it longer than the whole time.
static int64_t time_left(const struct ktxn_coord *c, const struct ktxn *x)
{
    bool open = x->is.state == KTXN_ONGOING;
    int64_t all = open ? x->is.timeout_ms : c->set.expiration_ms;
    int64_t since = open ? x->is.started_ms : x->is.updated_ms;
    int64_t used = c->frame.wall.ms - since;
    return used <= 0 ? all : used >= all ? 0 : all - used;
}

// Expired ids may be many and nobody waits for them, so their retries become rarer.
static int64_t retry_ms(const struct ktxn_coord *c, const struct ktxn *x)
{
    bool in_use = x->is.state == KTXN_ONGOING || ktxn_is_ending(x);
    int64_t late_ms = in_use ? 0 : c->frame.wall.ms - c->set.expiration_ms - x->is.updated_ms;
    return late_ms < RETRY_MS ? RETRY_MS : late_ms < RETRY_MAX_MS ? late_ms : RETRY_MAX_MS;
}

void ktxn_go_on(struct ktxn_coord *c, struct ktxn *x, bool failed)
{
    if (x->is.state == KTXN_DEAD || x->is.epoch < 0) { // expired, or never stored
        ktxn_drop(c, x);
        return;
    }
    ktxn_places_read(c, x);
    c->bytes -= x->bytes;
    x->bytes =
        sizeof(*x) + x->id.name.n + x->is.record.n + (size_t)x->places.n * sizeof(*x->places.at);
    c->bytes += x->bytes;
    if (ktxn_is_ending(x) && !failed) {
        mark(c, x);
        return;
    }
    int64_t ms = ktxn_is_ending(x) ? 0 : time_left(c, x);
    int64_t least_ms = failed ? retry_ms(c, x) : 0;
    kframe_set_timer(&c->frame, &x->timer, ms < least_ms ? least_ms : ms);
}

void ktxn_on_timer(struct ktxn_coord *c, struct ktxn *x)
{
    if (ktxn_is_ending(x)) { // the markers are there, and the record is not
        complete(c, x);
    } else if (x->is.state == KTXN_ONGOING) {
        kframe_log(&c->frame, LOG_INFO,
                   "transaction %.*s was open for more than %d ms and is aborted",
                   SLICE_ARG(x->id.name), x->is.timeout_ms);
        ktxn_abort(c, x);
    } else {
        struct ktxn_is next = x->is;
        next.state = KTXN_DEAD;
        ktxn_store(c, x, &next, (struct ktxn_places){0});
    }
}

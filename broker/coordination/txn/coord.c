// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/txn/coord.h"

#include "base/mem.h"
#include "base/must.h"
#include "base/rng.h"
#include "broker/base/text.h"

enum { TICK_TIMERS_MAX = 1000 }; // many ids may be due at once, for example after a load

struct ktxn_coord *ktxn_new(const struct ktxn_settings *s)
{
    struct ktxn_coord *c = mem_zalloc(sizeof(*c));
    c->set = *s;
    struct rng rng = {.state = s->seed};
    knames_init(&c->txns, rng_next(&rng));
    kframe_init(&c->frame, "__transaction_state", "transactions", rng_next(&rng));
    knames_init(&c->marks, rng_next(&rng));
    TAILQ_INIT(&c->held);
    TAILQ_INIT(&c->commits);
    return c;
}

struct ktxn_stats ktxn_stats(const struct ktxn_coord *c)
{
    return (struct ktxn_stats){c->txns.n, c->bytes, {c->ended[0], c->ended[1]}};
}

bool ktxn_is_loaded(const struct ktxn_coord *c, int32_t partition)
{
    return partition >= 0 && kframe_state(&c->frame, partition) == KFRAME_LOADED;
}

void ktxn_visit_commits(const struct ktxn_coord *c,
                        void (*each)(void *ctx, struct slice id, int64_t decided_ms), void *ctx)
{
    const struct ktxn *x;
    TAILQ_FOREACH (x, &c->commits, list_link) {
        each(ctx, x->id.name, x->write ? x->write->next.updated_ms : x->meta.updated_ms);
    }
}

// ---- writes

// Returns the client's error for a failed write. Kafka:
// TransactionStateManager.appendTransactionToLog
static int16_t error_of(int16_t error)
{
    switch (error) {
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KERR_REQUEST_TIMED_OUT:
        return KERR_COORDINATOR_NOT_AVAILABLE;
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_KAFKA_STORAGE_ERROR:
        return KERR_NOT_COORDINATOR;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE:
        return KERR_UNKNOWN_SERVER_ERROR;
    default:
        return error;
    }
}

static void free_write(void *write)
{
    struct ktxn_write *w = write;
    for (struct ktxn_addition *a; (a = w->additions);) { // only when the coordinator is freed
        w->additions = a->next;
        if (--a->wait.waiter->writes == 0) {
            mem_free(a->wait.waiter);
        }
        mem_free(a);
    }
    ktext_drop(&w->next.record);
    mem_free(w);
}

int32_t ktxn_write_timeout_ms(const struct ktxn_coord *c, uint64_t write)
{
    const struct ktxn_write *w = kframe_find_write(&c->frame, write);
    return w->next.timeout_ms;
}

// Clients retry all the time, so only a new error is logged.
static void note_result(struct ktxn_coord *c, struct ktxn_part *part, int16_t error)
{
    if (error && error != part->write_error) {
        kframe_log(&c->frame, LOG_WARN, "a write to partition %d of __transaction_state failed: %s",
                   part->index, kerr_name(error));
    }
    part->write_error = error;
}

static void on_written(struct ktxn_coord *c, uint64_t id, int16_t error)
{
    struct ktxn_write *w = kframe_take_write(&c->frame, id);
    struct ktxn *x = w->txn;
    int16_t result = error ? error_of(error) : x ? w->error : KERR_NOT_COORDINATOR;
    kframe_end_write(&c->frame, &w->base, result);
    if (x) {
        x->write = NULL;
        note_result(c, x->part, error);
        if (!error) {
            struct slice old = x->meta.record;
            c->ended[x->meta.version != 0] += ktxn_is_ending(x); // its next record completes it
            x->is_inherited &= w->next.producer == x->meta.producer;
            x->meta = w->next;
            w->next.record = old;
        }
        ktxn_advance(c, x, error != 0);
    }
    if (w->additions) {
        ktxn_continue_additions(c, x, w->additions, result);
        w->additions = NULL;
    }
    free_write(w);
}

// ---- steps

static void on_request(struct ktxn_coord *c, const struct kcoord_request *r)
{
    switch (r->key) {
    case KAPI_init_producer_id:
        ktxn_on_init(c, r);
        break;
    case KAPI_add_partitions_to_txn:
        ktxn_on_add_partitions(c, r);
        break;
    case KAPI_add_offsets_to_txn:
        ktxn_on_add_offsets(c, r);
        break;
    case KAPI_end_txn:
        ktxn_on_end(c, r);
        break;
    case KAPI_describe_transactions:
        ktxn_on_describe(c, r);
        break;
    default:
        must(r->key == KAPI_list_transactions);
        ktxn_on_list(c, r);
    }
}

static void on_tick(struct ktxn_coord *c)
{
    struct ktimer *t;
    for (int i = 0; i < TICK_TIMERS_MAX && (t = ktimers_due(&c->frame.timers, c->frame.now)); i++) {
        ktxn_on_timer(c, t->owner);
    }
}

static void handle(struct ktxn_coord *c, const struct kcoord_event *ev)
{
    switch (ev->type) {
    case KCOORD_REQUEST:
        on_request(c, ev->request);
        break;
    case KCOORD_TICK:
        on_tick(c);
        break;
    case KCOORD_WRITTEN:
        on_written(c, ev->write, ev->error);
        break;
    case KCOORD_MARKED:
        ktxn_on_marked(c, ev->mark);
        break;
    case KCOORD_HOLD:
        c->holds = true;
        break;
    case KCOORD_RELEASE:
        ktxn_release(c);
        break;
    case KCOORD_LOAD:
        ktxn_load_begin(c, ev);
        break;
    case KCOORD_RECORDS:
        kframe_take_records(&c->frame, ev, ktxn_load_take);
        break;
    case KCOORD_LOADED:
        ktxn_load_end(c, ev->partition, ev->error);
        break;
    case KCOORD_UNLOAD:
        ktxn_unload(c, ev->partition);
        break;
    default:
        break;
    }
}

void ktxn_step(struct ktxn_coord *c, const struct kcoord_event *ev, struct kcoord_out *out)
{
    kframe_begin_step(&c->frame, ev->now, ev->wall);
    c->fresh_id = ktxn_needs_fresh_id(ev->type) ? ev->fresh_id : -1;
    c->took_id = false;
    c->level = ev->txn_level;
    handle(c, ev);
    *out = kframe_end_step(&c->frame);
    out->took_id = c->took_id;
}

void ktxn_free(struct ktxn_coord **cp)
{
    struct ktxn_coord *c = *cp;
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        struct ktxn *x;
        TAILQ_FOREACH (x, &c->parts[i].txns, link) {
            mem_free(x->ending);
            x->ending = NULL;
        }
        ktxn_unload(c, i);
    }
    knames_fini(&c->txns);
    knames_fini(&c->marks);
    kframe_fini(&c->frame, free_write);
    mem_free(c->parts);
    mem_free(c);
    *cp = NULL;
}

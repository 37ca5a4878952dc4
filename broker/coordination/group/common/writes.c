// SPDX-License-Identifier: Apache-2.0
//
// The order of a partition's writes, and the responses that wait for replayed records.
//
// A replayed record takes effect before it is written, and later ones build on it. If a batch of
// them failed and the next one did not, the log would describe a state that never existed. So only
// one such batch is in flight in a partition. The next ones gather in a queue, where the records of
// many requests share a batch. The records of classic groups wait there too, because a group may
// have changed its type. Offsets are independent of both, and never wait.
//
// After a failure the memory is ahead of the log, so the partition is loaded again. The topic's
// largest batch therefore limits only what a group admits. If it is lowered afterwards, the log
// still takes the group's records.
#include "broker/coordination/group/common/writes.h"
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/limits.h"

enum { RECORD_OVERHEAD = 256 }; // bytes of a batch's header, a record's header and fixed fields

// A response, or an item of a waiter, that is released by the end of a write.
struct kheld {
    STAILQ_ENTRY(kheld) link;
    struct kframe_write item;
    const struct kcoord_request *request;
    struct slice response; // encoded
    void (*refuse)(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error);
};

static size_t batch_max(const struct kgroup_coord *c, const struct kgroup_part *part)
{
    return c->set.view.batch_max(c->set.view.of, part->index);
}

bool kwrites_have_room(const struct kgroup_part *part)
{
    return part->backlog_bytes < KLIMIT_GROUP_BACKLOG_BYTES;
}

bool kwrites_may_begin(const struct kgroup_coord *c, const struct kgroup_part *part)
{
    return kwrites_have_room(part) && batch_max(c, part) > 0;
}

size_t kwrites_record_max(const struct kgroup *g)
{
    size_t most = batch_max(g->coord, g->part), used = RECORD_OVERHEAD + g->id.name.n;
    return most > used ? most - used : 0;
}

// ---- the queue

static void enqueue(struct kgroup_coord *c, struct kgroup_part *part, struct kwrite *w)
{
    TAILQ_INSERT_TAIL(&part->queue, w, queue_link);
    if (!part->is_ready) {
        part->is_ready = true;
        STAILQ_INSERT_TAIL(&c->ready, part, ready_link);
    }
}

static void begin(struct kgroup_coord *c, struct kwrite *w)
{
    w->base.has_any_size =
        w->kind == KWRITE_REPLAYED || w->kind == KWRITE_TOMBSTONES || w->kind == KWRITE_GROUP;
    *kframe_begin_write(&c->frame, &w->base, w->partition) = w->batch;
    w->batch = (struct buf){0};
}

bool kwrites_are_queued(const struct kgroup_part *part)
{
    return part->last_replayed != NULL || !TAILQ_EMPTY(&part->queue);
}

void kwrites_submit(struct kgroup_coord *c, struct kwrite *w, bool has_group_record)
{
    struct kgroup_part *part = &c->parts[w->partition];
    if (has_group_record && kwrites_are_queued(part)) {
        enqueue(c, part, w);
    } else {
        begin(c, w);
    }
}

static void drain(struct kgroup_coord *c, struct kgroup_part *part)
{
    for (struct kwrite *w; !part->in_flight && (w = TAILQ_FIRST(&part->queue));) {
        TAILQ_REMOVE(&part->queue, w, queue_link);
        if (w->kind == KWRITE_REPLAYED) {
            kbatch_end(&w->maker);
            part->in_flight = w;
        }
        begin(c, w);
    }
}

void kwrites_flush(struct kgroup_coord *c)
{
    for (struct kgroup_part *part; (part = STAILQ_FIRST(&c->ready));) {
        STAILQ_REMOVE_HEAD(&c->ready, ready_link);
        part->is_ready = false;
        drain(c, part);
    }
    c->steps++;
}

// The records of a step share a batch, and so are atomic, unless they need most of its room.
void kwrites_put_replayed(struct kgroup *g, struct slice key, struct slice value)
{
    struct kgroup_coord *c = g->coord;
    struct kgroup_part *part = g->part;
    struct kwrite *w = TAILQ_LAST(&part->queue, kwrite_queue);
    size_t bytes = RECORD_OVERHEAD / 8 + key.n + value.n, most = batch_max(c, part);
    if (!w || w->kind != KWRITE_REPLAYED || w->batch.n + bytes > most ||
        (w->step != c->steps && w->batch.n > most / 8)) {
        w = mem_alloc(sizeof(*w));
        *w = (struct kwrite){.kind = KWRITE_REPLAYED, .partition = part->index};
        STAILQ_INIT(&w->held);
        kbatch_begin(&w->maker, &w->batch, 0, c->frame.wall.ms);
        enqueue(c, part, w);
        part->last_replayed = w;
    }
    kbatch_put(&w->maker, key, value, c->frame.wall.ms);
    w->step = c->steps;
    w->bytes += bytes;
    part->backlog_bytes += bytes;
    part->is_confirmed = true;
}

// ---- held responses

// Returns the write after which all that the partition shows is committed, or NULL. A load may have
// read records that are not committed yet. Any write behind them confirms them.
static struct kwrite *last_write(struct kgroup *g)
{
    if (!g->part->is_confirmed && g->modern && kwrites_may_begin(g->coord, g->part)) {
        kgroup_ops(g)->confirm(g);
    }
    return g->part->last_replayed;
}

static struct kheld *hold(struct kgroup_part *part, struct kwrite *w, size_t bytes)
{
    struct kheld *h = mem_zalloc(sizeof(*h));
    STAILQ_INSERT_TAIL(&w->held, h, link);
    w->bytes += sizeof(*h) + bytes;
    part->backlog_bytes += sizeof(*h) + bytes;
    return h;
}

static struct kmsg_form form_of(const struct kcoord_request *r)
{
    return kapi_response_form(kapi_find(r->key), r->version);
}

void *kgroup_refusal(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error)
{
    const struct kmsg_struct *type = form_of(r).type;
    uint8_t *response = kframe_make(&c->frame, type, 1);
    memcpy(response + kmsg_field(type, "error_code")->at, &error, sizeof(error));
    return response;
}

void kgroup_refuse(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error)
{
    kframe_respond(&c->frame, r, kgroup_refusal(c, r, error));
}

void kwrites_respond(struct kgroup *g, const struct kcoord_request *r, const void *response,
                     void (*refuse)(struct kgroup_coord *c, const struct kcoord_request *r,
                                    int16_t error))
{
    struct kgroup_coord *c = g->coord;
    struct kwrite *w = last_write(g);
    refuse = refuse ? refuse : kgroup_refuse;
    if (!w) {
        kframe_respond(&c->frame, r, response);
        return;
    }
    buf_clear(&c->value);
    if (!kmsg_try_encode(&c->value, form_of(r), response)) {
        refuse(c, r, KERR_UNKNOWN_SERVER_ERROR);
        return;
    }
    struct kheld *h = hold(g->part, w, c->value.n);
    h->request = r;
    h->response = ktext_keep(buf_slice(&c->value));
    h->refuse = refuse;
}

void kwrites_await(struct kgroup *g, struct kwaiter *t, int32_t item)
{
    struct kwrite *w = last_write(g);
    if (w) {
        kwaiter_add(t, &hold(g->part, w, 0)->item, item, 1);
    }
}

static void release(struct kgroup_coord *c, const struct kheld *h, int16_t error)
{
    if (!h->request) {
        kframe_end_write(&c->frame, &h->item, error);
    } else if (error) {
        h->refuse(c, h->request, error);
    } else {
        struct kmsg_form form = form_of(h->request);
        struct kin in = kin_of(arena_copy(&c->frame.mem, h->response));
        void *response = arena_zalloc(&c->frame.mem, form.type->size);
        bool is_read = kframe_decode(&c->frame, &in, form, response);
        must(is_read);
        kframe_respond(&c->frame, h->request, response);
    }
}

// ---- results

void kwrite_free(void *write)
{
    struct kwrite *w = write;
    for (struct kheld *h; (h = STAILQ_FIRST(&w->held));) {
        STAILQ_REMOVE_HEAD(&w->held, link);
        if (h->item.waiter && --h->item.waiter->writes == 0) {
            mem_free(h->item.waiter);
        }
        ktext_drop(&h->response);
        mem_free(h);
    }
    ktext_drop(&w->old_leader);
    buf_fini(&w->batch);
    mem_free(w);
}

static void release_all(struct kgroup_coord *c, struct kwrite *w, int16_t error)
{
    struct kheld *h;
    STAILQ_FOREACH (h, &w->held, link) {
        release(c, h, error);
        h->item.waiter = NULL;
    }
}

bool kwrites_on_replayed(struct kgroup_coord *c, struct kwrite *w, int16_t error)
{
    bool has_moved = error == KERR_NOT_LEADER_OR_FOLLOWER || error == KERR_KAFKA_STORAGE_ERROR;
    struct kgroup_part *part = w->partition < c->frame.parts_n ? &c->parts[w->partition] : NULL;
    bool is_loaded = part && part->in_flight == w;
    if (is_loaded) {
        part->in_flight = NULL;
        part->last_replayed = part->last_replayed == w ? NULL : part->last_replayed;
        part->backlog_bytes -= w->bytes;
    }
    if (is_loaded && !error) {
        drain(c, part);
    }
    release_all(c, w,
                !error      ? 0
                : has_moved ? KERR_NOT_COORDINATOR
                            : KERR_COORDINATOR_NOT_AVAILABLE);
    return !is_loaded || !error;
}

void kwrites_cancel(struct kgroup_coord *c, struct kgroup_part *part)
{
    for (struct kwrite *w; (w = TAILQ_FIRST(&part->queue));) {
        TAILQ_REMOVE(&part->queue, w, queue_link);
        must(!w->group);
        release_all(c, w, KERR_NOT_COORDINATOR);
        kframe_end_write(&c->frame, &w->base, KERR_NOT_COORDINATOR);
        kwrite_free(w);
    }
    part->in_flight = part->last_replayed = NULL;
    part->backlog_bytes = 0;
    part->is_confirmed = false;
}

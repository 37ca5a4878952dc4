// SPDX-License-Identifier: Apache-2.0
#include "os/transfer.h"

#include "base/mem.h"

enum {
    COPIED_MAX = 4096, // a larger send takes the caller's buffer
    CALL_WEIGHT = 2048,
    TLS_FACTOR = 2,
    PLAIN_CALL_MAX = 128 * 1024, // about what one call moves; TLS encrypts all at once
    KEPT_MAX = 1024 * 1024,
    SPARE_MAX = 8
};

static void send_one(struct transfer *t, struct transfer_send *x)
{
    struct buf *bytes = &x->bytes;
    if (t->stream->tls && x->file.n) { // the file is read into this buffer, which is kept
        bytes = &t->file_bytes;
        buf_put_slice(bytes, buf_slice(&x->bytes));
    }
    stream_send(t->stream, &t->buffers, bytes, x->file);
    if (t->file_bytes.cap > KEPT_MAX) {
        buf_fini(&t->file_bytes);
    }
}

static void clear(struct transfer_sends *sends)
{
    while (sends->n) {
        buf_fini(&sends->v[--sends->n].bytes);
    }
}

// With TLS it reads on while there is room, so that several requests share the trip to the loop.
static void receive(struct transfer *t)
{
    struct stream_received r = {0};
    do {
        struct stream_received before = r;
        r = stream_receive(t->stream, &t->buffers, t->room.p + before.n,
                           t->stream->tls ? STREAM_READ_MAX : t->room.cap);
        r.n += before.n;
        r.any |= before.any;
    } while (r.more && !r.ended && !r.failed && t->room.cap - r.n >= STREAM_READ_MAX);
    t->received = r;
}

static void run(struct env_job *job)
{
    struct transfer *t = (struct transfer *)job;
    if (t->reads) {
        pthread_mutex_lock(&t->mutex);
        if (!t->stops_reading) {
            receive(t);
        }
        pthread_mutex_unlock(&t->mutex);
        return;
    }
    if (t->flushes && t->stream->unsent) {
        stream_flush(t->stream);
    }
    for (size_t i = 0; i < t->sending.n; i++) {
        send_one(t, &t->sending.v[i]);
    }
    clear(&t->sending);
}

bool transfer_is_job(const struct env_job *job)
{
    return job->run == run;
}

struct transfer *transfer_new(struct transfers *all, struct stream *s, void *owner)
{
    struct transfer *t = LIST_FIRST(&all->spare);
    if (t) {
        LIST_REMOVE(t, link);
        all->spare_n--;
    } else {
        t = mem_zalloc(sizeof(*t));
        t->job.run = run;
        pthread_mutex_init(&t->mutex, NULL);
    }
    t->owner = owner;
    t->stream = s;
    t->unsent = stream_unsent(s);
    t->owes_drained = t->flushes = t->reads = t->stops_reading = false;
    LIST_INSERT_HEAD(&all->due, t, link);
    return t;
}

size_t transfer_send(struct transfer *t, struct buf *b, struct file_part f)
{
    struct transfer_sends *to = &t->waiting;
    mem_grow((void **)&to->v, &to->cap, to->n + 1, sizeof(*to->v));
    struct transfer_send *x = &to->v[to->n++];
    *x = (struct transfer_send){.file = f};
    t->unsent += b->n + f.n;
    t->owes_drained = true;
    if (b->n > COPIED_MAX) {
        x->bytes = *b;
        *b = (struct buf){0};
    } else {
        buf_put_slice(&x->bytes, buf_slice(b));
        buf_clear(b);
    }
    return t->unsent;
}

void transfer_begin(struct transfers *all, struct transfer *t, struct env *env)
{
    struct transfer_sends empty = t->sending;
    t->sending = t->waiting;
    t->waiting = empty;
    t->reads &= !t->flushes && !t->sending.n; // the socket is reported as readable again
    size_t read_bytes = t->stream->tls ? STREAM_READ_MAX : t->room.cap;
    size_t bytes = t->reads ? read_bytes : t->unsent;
    bytes = t->stream->tls ? bytes * TLS_FACTOR : bytes < PLAIN_CALL_MAX ? bytes : PLAIN_CALL_MAX;
    t->job.weight = CALL_WEIGHT + bytes;
    t->runs = true;
    all->running++;
    LIST_REMOVE(t, link);
    bool is_short = env_work_of(t->job.weight) == ENV_WORK_SHORT;
    env->ops->spawn(env, is_short ? ENV_WORK_SOCKET : ENV_WORK_COMPUTE, &t->job);
}

static void destroy(struct transfer *t)
{
    pthread_mutex_destroy(&t->mutex);
    stream_buffers_fini(&t->buffers);
    buf_fini(&t->file_bytes);
    mem_free(t->sending.v);
    mem_free(t->waiting.v);
    mem_free(t);
}

void transfer_on_done(struct transfers *all, struct transfer *t)
{
    t->runs = false;
    all->running--;
    t->unsent = stream_unsent(t->stream);
    for (size_t i = 0; i < t->waiting.n; i++) {
        t->unsent += t->waiting.v[i].bytes.n + t->waiting.v[i].file.n;
    }
    LIST_INSERT_HEAD(&all->due, t, link);
}

void transfer_stop_reading(struct transfer *t)
{
    pthread_mutex_lock(&t->mutex);
    t->stops_reading = true;
    pthread_mutex_unlock(&t->mutex);
}

void transfer_end(struct transfers *all, struct transfer *t)
{
    must(!t->runs);
    clear(&t->waiting);
    LIST_REMOVE(t, link);
    LIST_INSERT_HEAD(&all->spare, t, link);
    all->spare_n++;
}

void transfers_trim(struct transfers *all, bool keeps_some)
{
    while (all->spare_n > (keeps_some ? SPARE_MAX + all->running : 0)) {
        struct transfer *t = LIST_FIRST(&all->spare);
        LIST_REMOVE(t, link);
        all->spare_n--;
        destroy(t);
    }
}

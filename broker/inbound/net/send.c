// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/send.h"

#include "base/mem.h"
#include "broker/inbound/net/net.h"
#include "broker/inbound/net/split.h"
#include "broker/storage/store/store.h"

enum { GATHER_MAX = 64 * 1024 }; // Shorter responses are sent together.

// The files of responses stay open until env has sent everything.
static void on_sent(struct kconn *c, size_t unsent, size_t in_memory)
{
    c->unsent = unsent;
    kmemory_on_sent(c, in_memory);
    while (unsent == 0 && c->files_n) {
        kreads_close(&c->net->store->reads, &c->files[--c->files_n]);
    }
}

void ksend_on_drained(struct kconn *c)
{
    on_sent(c, 0, 0);
}

static void send_bytes(struct kconn *c, struct buf *out)
{
    size_t n = out->n;
    if (n && !c->closing) {
        on_sent(c, c->net->env->ops->send(c->net->env, c->id, out), n);
    }
}

void ksend_gathered(struct kconn *c)
{
    send_bytes(c, &c->out);
}

// ---- records

struct loan {
    struct env_loan loan; // first
    struct krequest *request;
};

static void release(struct krequest *r)
{
    if (--r->senders == 0) {
        krequest_free(&r);
    }
}

static void give_back(struct env_loan *loan)
{
    release(((struct loan *)loan)->request);
}

// A single piece has no records.
static void put_pieces(struct kconn *c, struct krequest *r, const struct slice *v, size_t n)
{
    if (n == 1) {
        buf_put_slice(&c->out, *v);
        return;
    }
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += v[i].n;
    }
    struct loan *l = arena_alloc(&r->mem, sizeof(*l));
    *l = (struct loan){{v, n, give_back}, r};
    r->senders++;
    ksend_gathered(c);
    on_sent(c, c->net->env->ops->send_loan(c->net->env, c->id, &l->loan), bytes);
}

static void put_file(struct kconn *c, struct plog_range range)
{
    struct env *env = c->net->env;
    size_t in_memory = c->out.n + (kconn_sends_files(c) ? 0 : range.n);
    mem_grow((void **)&c->files, &c->files_cap, c->files_n + 1, sizeof(*c->files));
    c->files[c->files_n++] = range;
    on_sent(c, env->ops->send_file(env, c->id, &c->out, range.fd, range.at, range.n), in_memory);
}

static void put_records(struct kconn *c, struct krequest *r)
{
    struct krecords *records = &r->records;
    size_t most = (size_t)records->ranges_n + records->pieces_n + 1, from = 0, taken = 0;
    struct slice *first = arena_alloc(&r->mem, most * sizeof(*first)), *end = first;
    for (int32_t i = 0; i < records->ranges_n; from = r->gaps[i++]) {
        const struct plog_range *range = &records->ranges[i];
        *end++ = slice_of(r->out.p + from, r->gaps[i] - from);
        if (range->file) {
            put_pieces(c, r, first, (size_t)(end - first));
            put_file(c, *range);
            first = end;
        }
        for (size_t n = 0; !range->file && n < range->n; n += records->pieces[taken++].n) {
            *end++ = records->pieces[taken];
        }
    }
    *end++ = slice_of(r->out.p + from, r->out.n - from);
    put_pieces(c, r, first, (size_t)(end - first));
    records->ranges_n = 0;
}

// ---- responses

static void put_bytes(struct kconn *c, struct buf *out)
{
    if (out->n < GATHER_MAX) {
        buf_put(&c->out, out->p, out->n);
        return;
    }
    ksend_gathered(c);
    send_bytes(c, out);
}

static void put_response(struct kconn *c, struct krequest *r)
{
    if (r->records.ranges_n) {
        put_records(c, r);
    } else if (r->split) {
        buf_put(&c->out, r->out.p, r->split->at);
        put_bytes(c, &r->split->elements);
        buf_put(&c->out, r->out.p + r->split->at, r->out.n - r->split->at);
    } else {
        put_bytes(c, &r->out);
    }
}

void ksend_response(struct kconn *c, struct krequest *r)
{
    krequest_count_sent(r);
    r->senders = 1;
    r->conn = NULL;
    if (!c->closing) {
        put_response(c, r);
    }
    kmemory_release(r); // the connection's unsent bytes count instead
    release(r);
    if (c->out.n >= GATHER_MAX) {
        ksend_gathered(c);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// A coordinator's writes in flight, and the requests that wait for them.
#include "base/mem.h"
#include "base/must.h"
#include "broker/coordination/frame/frame.h"

void kframe_encode(struct buf *b, const struct kmsg_struct *type, int16_t version, const void *msg)
{
    buf_clear(b);
    kout_i16(b, version);
    kmsg_encode(b, (struct kmsg_form){type, version, false}, msg);
}

struct buf *kframe_begin_write(struct kframe *f, struct kframe_write *w, int32_t partition)
{
    w->id = ++f->last_id;
    w->name.name = slice_of(&w->id, sizeof(w->id));
    knames_put(&f->writes, &w->name);
    struct kaction *a = kframe_act(f, KACTION_WRITE);
    a->write.id = w->id;
    a->write.partition = partition;
    a->write.has_any_size = w->has_any_size;
    return &a->write.batch;
}

void *kframe_find_write(const struct kframe *f, uint64_t id)
{
    struct kname *w = knames_get(&f->writes, slice_of(&id, sizeof(id)));
    must(w); // each WRITE gets one WRITTEN
    return w;
}

void *kframe_take_write(struct kframe *f, uint64_t id)
{
    struct kname *w = kframe_find_write(f, id);
    knames_del(&f->writes, w);
    return w;
}

void kframe_end_write(struct kframe *f, const struct kframe_write *w, int16_t error)
{
    if (w->waiter) {
        w->waiter->writes--;
        kwaiter_fail(w->waiter, w->item, w->items_n, error);
        kwaiter_end_if_done(f, w->waiter);
    }
}

struct kwaiter *kwaiter_new(const struct kcoord_request *r, int32_t items_n,
                            void (*respond)(struct kframe *f, const struct kwaiter *t))
{
    struct kwaiter *t = mem_zalloc(sizeof(*t) + (size_t)items_n * sizeof(*t->errors));
    t->request = r;
    t->respond = respond;
    t->items_n = items_n;
    return t;
}

void kwaiter_add(struct kwaiter *t, struct kframe_write *w, int32_t item, int32_t items_n)
{
    w->waiter = t;
    w->item = item;
    w->items_n = items_n;
    t->writes++;
}

void kwaiter_fail(struct kwaiter *t, int32_t item, int32_t items_n, int16_t error)
{
    for (int32_t i = item; error && i < item + items_n; i++) {
        if (!t->errors[i]) {
            t->errors[i] = error;
        }
    }
}

void kwaiter_end_if_done(struct kframe *f, struct kwaiter *t)
{
    if (!t->writes) {
        t->respond(f, t);
        mem_free(t);
    }
}

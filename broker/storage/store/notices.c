// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/store/notices.h"

#include <stdatomic.h>

#include "broker/storage/log/dir.h"
#include "broker/storage/store/store.h"

enum { WAITING_MAX = 1000 }; // further events are only in the log

struct knotice {
    struct knotice *link; // to the one before it, until take_all() turns the list round
    struct kevent event;
    uint8_t text[]; // of its slices
};

static void take(void *store, enum plog_notice notice, const char *topic, const char *text)
{
    static const enum kevent_kind kinds[PLOG_NOTICES] = {
        [PLOG_NOTICE_RETENTION] = KEVENT_retention_deleted,
        [PLOG_NOTICE_LOST] = KEVENT_records_lost,
        [PLOG_NOTICE_DOUBTED] = KEVENT_records_doubted,
        [PLOG_NOTICE_UNCLEAN] = KEVENT_unclean_election};
    struct kstore *s = store;
    struct kevent e = {.kind = kinds[notice],
                       .object_type = SLICE_LIT("topic"),
                       .object = slice_str(topic),
                       .text = slice_str(text)};
    kevent_log(&s->env->log, &e);
    if (!kevent_is_recorded(e.kind) || s->notices.n >= WAITING_MAX) {
        return;
    }
    s->notices.n++;
    e.text.n = e.text.n < KEVENT_TEXT_MAX ? e.text.n : KEVENT_TEXT_MAX;
    struct knotice *x = mem_alloc(sizeof(*x) + e.object.n + e.text.n);
    e.object.p = memcpy(x->text, topic, e.object.n);
    e.text.p = memcpy(x->text + e.object.n, text, e.text.n);
    x->event = e;
    struct knotice *link = s->notices.latest;
    do {
        x->link = link;
    } while (!atomic_compare_exchange_weak(&s->notices.latest, &link, x));
}

void knotices_init(struct kstore *s)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        s->dirs[i]->notices = (struct plog_notice_sink){take, s};
    }
}

// Returns the waiting notices, the oldest first.
static struct knotice *take_all(struct knotices *all)
{
    struct knotice *first = NULL;
    for (struct knotice *x = atomic_exchange(&all->latest, NULL), *next; x; x = next) {
        next = x->link;
        x->link = first;
        first = x;
        all->n--;
    }
    return first;
}

void knotices_turn(struct kstore *s)
{
    for (struct knotice *x = s->notices.n ? take_all(&s->notices) : NULL, *next; x; x = next) {
        next = x->link;
        kevent_record(s->loop, &x->event);
        mem_free(x);
    }
}

void knotices_fini(struct kstore *s)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        s->dirs[i]->notices = (struct plog_notice_sink){0};
    }
    for (struct knotice *x = take_all(&s->notices), *next; x; x = next) {
        next = x->link;
        mem_free(x);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// A task's timer runs its stages. The timer is set whenever the task may be able to go on, and a
// timer that comes too early does nothing.
#include <stdarg.h>
#include <stdio.h>

#include "broker/outbound/client/job.h"
#include "broker/outbound/client/parts.h"

static void wake(struct ktask *t)
{
    struct kloop *loop = t->client->loop;
    if (!t->is_done && (!t->running || t->failure.code)) {
        bool waits = !t->failure.code && t->not_before.ns > loop->env->now.ns;
        kloop_at(loop, &t->timer, waits ? t->not_before : loop->env->now);
    }
}

// A task that has ended goes on when it is given more work.
static void resume(struct ktask *t)
{
    if (t->is_done) {
        t->is_done = false;
        if (t->parent) {
            ktask_hold(t->parent);
        }
    }
    wake(t);
}

void ktask_hold(struct ktask *t)
{
    t->running++;
    resume(t);
}

void ktask_release(struct ktask *t)
{
    must(t->running > 0);
    t->running--;
    wake(t);
}

static void end(struct ktask *t)
{
    kloop_cancel(t->client->loop, &t->timer);
    t->next = NULL;
    if (!t->is_done) {
        t->is_done = true;
        if (t->parent) {
            ktask_release(t->parent);
        }
    }
}

// The arenas of the user's tasks stay, because the user may still read them.
static void cancel_children(struct ktask *t)
{
    for (struct ktask *child = LIST_FIRST(&t->children), *next; child; child = next) {
        next = LIST_NEXT(child, sibling);
        if (child->discard) {
            ktask_fini(child);
        } else if (!child->is_done) {
            child->failure = child->failure.code ? child->failure : KFAILURE_CANCELLED;
            cancel_children(child);
            end(child);
        }
    }
}

static bool is_abandoned(const struct ktask *t)
{
    return t->parent && (t->parent->failure.code || is_abandoned(t->parent));
}

static void on_timer(void *task)
{
    struct ktask *t = task;
    if (is_abandoned(t)) {
        return; // it was started after the failure, and is about to be cancelled
    }
    if (!t->failure.code && (t->running || t->not_before.ns > t->client->loop->env->now.ns)) {
        wake(t);
    } else if (!t->failure.code && t->next) {
        void (*stage)(struct ktask *) = t->next;
        t->next = NULL;
        stage(t);
        wake(t);
    } else if (t->discard) {
        ktask_fini(t);
    } else {
        cancel_children(t);
        end(t);
        if (t->done) {
            t->done(t);
        }
    }
}

void ktask_init(struct ktask *t, struct kclient *client, const struct kcaller *caller)
{
    *t = (struct ktask){.client = client, .caller = caller, .timeout_ms = client->timeout_ms};
    ktimer_init(&t->timer, on_timer, t);
    wake(t);
}

void ktask_init_child(struct ktask *t, struct ktask *parent)
{
    ktask_init(t, parent->client, parent->caller);
    t->timeout_ms = parent->timeout_ms;
    t->parent = parent;
    LIST_INSERT_HEAD(&parent->children, t, sibling);
    ktask_hold(parent);
}

void ktask_fini(struct ktask *t)
{
    if (!t->client) {
        return;
    }
    // The newest child goes first, because it may lie in the arena of an older one.
    while (!LIST_EMPTY(&t->children)) {
        ktask_fini(LIST_FIRST(&t->children));
    }
    end(t);
    if (t->parent) {
        LIST_REMOVE(t, sibling);
    }
    if (t->job) {
        kjob_leave(t->job);
    }
    struct arena mem = t->mem; // *t may lie in it
    t->mem = (struct arena){0};
    t->client = NULL;
    t->parent = NULL;
    if (t->discard) {
        t->discard(t);
    }
    arena_fini(&mem);
}

void ktask_then(struct ktask *t, void (*next)(struct ktask *t))
{
    ktask_after(t, 0, next);
}

void ktask_after(struct ktask *t, int64_t ms, void (*next)(struct ktask *t))
{
    t->next = next;
    t->not_before = mono_add_ms(t->client->loop->env->now, ms);
    resume(t);
}

void ktask_fail(struct ktask *t, int16_t code, const char *fmt, ...)
{
    if (t->failure.code) {
        return;
    }
    va_list ap;
    va_start(ap, fmt);
    size_t size = (size_t)vsnprintf(NULL, 0, fmt, ap) + 1;
    va_end(ap);
    char *text = arena_alloc(&t->mem, size);
    va_start(ap, fmt);
    vsnprintf(text, size, fmt, ap);
    va_end(ap);
    text[kmsg_shorten(slice_of(text, size - 1)).n] = 0;
    t->failure = (struct kfailure){code ? code : KERR_UNKNOWN_SERVER_ERROR, text};
    cancel_children(t);
    wake(t);
}

const void *ktask_response(struct ktask *t, const struct kcall *c)
{
    if (!c->response) {
        ktask_fail(t, c->failure.code, "%s", c->failure.text);
    }
    return c->response;
}

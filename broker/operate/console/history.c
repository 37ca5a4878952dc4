// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/history.h"

#include "broker/limits.h"
#include "broker/operate/console/parts.h"
#include "broker/operate/console/traffic.h"
#include "broker/operate/manage/groups.h"

enum { LAG_MS = 5000, LAG_SAMPLES = 720 };

struct klag_history {
    struct kmanage_groups op; // first
    LIST_ENTRY(klag_history) link;
    struct kconsole *console;
    struct kcaller caller;
    struct slice group;
    struct arena mem;
    struct ktimer timer;
    struct mono seen;
    int64_t n; // samples so far
    struct {
        int64_t at_ms, lag;
    } v[LAG_SAMPLES];
};

static void forget_lag(struct klag_history *h)
{
    h->console->history.lags_n--;
    LIST_REMOVE(h, link);
    kloop_cancel(h->console->loop, &h->timer);
    ktask_fini(&h->op.task);
    arena_fini(&h->mem);
    mem_free(h);
}

// A lag that is known only in part would look like progress, so it leaves a gap.
static void on_lag(struct ktask *t)
{
    struct klag_history *h = (struct klag_history *)t;
    const struct kmanage_group *g = !t->failure.code && h->op.groups_n ? h->op.groups : NULL;
    int16_t code = g ? g->failure.code : t->failure.code;
    if (code == KERR_GROUP_AUTHORIZATION_FAILED || code == KERR_GROUP_ID_NOT_FOUND) {
        forget_lag(h);
        return;
    }
    if (g && g->lag >= 0 && !g->is_lag_partial) {
        h->v[h->n % LAG_SAMPLES].at_ms = h->console->env->wall.ms;
        h->v[h->n++ % LAG_SAMPLES].lag = g->lag;
    }
    ktask_fini(t);
    kloop_after(h->console->loop, &h->timer, LAG_MS);
}

static void on_lag_timer(void *owner)
{
    struct klag_history *h = owner;
    if (mono_diff_ms(h->console->env->now, h->seen) >= KHISTORY_UNSEEN_MS) {
        forget_lag(h);
        return;
    }
    h->op = (struct kmanage_groups){.names = &h->group, .names_n = 1, .details = KMANAGE_GROUP_LAG};
    kconsole_begin_task(h->console, &h->op.task, &h->caller);
    h->op.task.done = on_lag;
    kmanage_groups_begin(&h->op);
}

// ACLs may depend on the address and the groups.
static bool is_same(const struct kcaller *a, const struct kcaller *b)
{
    return slice_eq(a->name, b->name) && slice_eq(a->groups, b->groups) &&
           a->address.family == b->address.family &&
           memcmp(a->address.ip, b->address.ip, a->address.family == 4 ? 4 : 16) == 0;
}

static struct klag_history *lag_of(struct kconsole *c, const struct kcaller *who,
                                   struct slice group)
{
    struct klag_history *h, *stalest = NULL, *own_stalest = NULL;
    int32_t own = 0;
    LIST_FOREACH (h, &c->history.lags, link) {
        if (is_same(&h->caller, who) && slice_eq(h->group, group)) {
            return h;
        }
        stalest = !stalest || h->seen.ns < stalest->seen.ns ? h : stalest;
        if (slice_eq(h->caller.name, who->name)) {
            own++;
            own_stalest = !own_stalest || h->seen.ns < own_stalest->seen.ns ? h : own_stalest;
        }
    }
    // A user who opens many groups displaces her own plots.
    if (stalest && c->history.lags_n == KLIMIT_CONSOLE_LAG_PLOTS) {
        forget_lag(own_stalest && own >= KLIMIT_CONSOLE_LAG_PLOTS / 4 ? own_stalest : stalest);
    }
    h = mem_zalloc(sizeof(*h));
    h->console = c;
    h->caller = (struct kcaller){who->type, arena_copy(&h->mem, who->name), who->address,
                                 arena_copy(&h->mem, who->groups)};
    h->group = arena_copy(&h->mem, group);
    LIST_INSERT_HEAD(&c->history.lags, h, link);
    c->history.lags_n++;
    ktimer_init(&h->timer, on_lag_timer, h);
    kloop_after(c->loop, &h->timer, 0);
    return h;
}

void kconsole_get_lag(struct kweb_request *x)
{
    struct json *j = &x->json;
    struct slice group = kweb_name(x, "group");
    if (x->task.failure.code) {
        return;
    }
    struct klag_history *h = lag_of(x->console, &x->caller, group);
    h->seen = x->console->env->now;
    json_begin_object(j, NULL);
    json_begin_array(j, "samples");
    for (int64_t i = h->n > LAG_SAMPLES ? h->n - LAG_SAMPLES : 0; i < h->n; i++) {
        json_begin_array(j, NULL);
        json_int(j, NULL, h->v[i % LAG_SAMPLES].at_ms);
        json_int(j, NULL, h->v[i % LAG_SAMPLES].lag);
        json_array_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

void khistory_fini(struct kconsole *c)
{
    ktraffic_forget(c);
    for (struct klag_history *h = LIST_FIRST(&c->history.lags), *next; h; h = next) {
        next = LIST_NEXT(h, link);
        forget_lag(h);
    }
}

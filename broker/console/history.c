// SPDX-License-Identifier: Apache-2.0
#include "broker/console/history.h"

#include "broker/console/parts.h"
#include "broker/limits.h"
#include "broker/manage/groups.h"
#include "broker/net/admission.h"

enum { UNSEEN_MS = 15 * 60 * 1000 };

// ---- traffic

enum { TRAFFIC_MS = 1000, TRAFFIC_SAMPLES = 600, TRAFFIC_RATES = 5 }; // the first figures are sums

struct ktraffic_history {
    struct ktimer timer;
    struct mono seen, measured;
    int64_t n; // samples so far
    struct {
        int64_t at_ms, figures[KCONSOLE_FIGURES];
    } v[TRAFFIC_SAMPLES];
};

static void forget_traffic(struct kconsole *c)
{
    kloop_cancel(c->loop, &c->history.traffic->timer);
    mem_free(c->history.traffic);
    c->history.traffic = NULL;
}

static void on_traffic_timer(void *owner)
{
    struct kconsole *c = owner;
    struct ktraffic_history *h = c->history.traffic;
    if (mono_diff_ms(c->env->now, h->seen) >= UNSEEN_MS) {
        forget_traffic(c);
        return;
    }
    int64_t i = h->n++ % TRAFFIC_SAMPLES, ms = mono_diff_ms(c->env->now, h->measured);
    h->v[i].at_ms = c->env->wall.ms;
    c->measure(c->owner, h->v[i].figures);
    for (int k = 0; k < TRAFFIC_RATES; k++) { // The timer may be late.
        h->v[i].figures[k] = (h->v[i].figures[k] * 1000 + ms / 2) / ms;
    }
    h->measured = c->env->now;
    kloop_after(c->loop, &h->timer, TRAFFIC_MS);
}

static struct ktraffic_history *traffic_of(struct kconsole *c)
{
    struct ktraffic_history *h = c->history.traffic;
    if (!h) {
        h = c->history.traffic = mem_zalloc(sizeof(*h));
        c->measure(c->owner, h->v[0].figures); // what came before does not count
        h->measured = c->env->now;
        ktimer_init(&h->timer, on_traffic_timer, c);
        kloop_after(c->loop, &h->timer, TRAFFIC_MS);
    }
    h->seen = c->env->now;
    return h;
}

// No handler sees this request, so it is authorized here, like DescribeLogDirs.
static bool may_see_traffic(const struct kweb_request *x)
{
    char ip[KADDRESS_TEXT], *user = mem_text(x->caller.name);
    kaddress_fmt(&x->caller.address, ip);
    bool may = kauthorize(x->console->auth, (struct kprincipal){user, ip, 0}, KACL_CLUSTER,
                          KACL_CLUSTER_NAME, KACL_DESCRIBE);
    mem_free(user);
    return may;
}

void kconsole_get_traffic(struct kweb_request *x)
{
    struct json *j = &x->json;
    int64_t after = kweb_number(x, "after", 0, 0, INT64_MAX);
    if (!may_see_traffic(x)) {
        ktask_fail(&x->task, KERR_CLUSTER_AUTHORIZATION_FAILED,
                   "the plots need an ACL that allows Describe on the cluster");
        return;
    }
    const struct ktraffic_history *h = traffic_of(x->console);
    int64_t first = h->n > TRAFFIC_SAMPLES ? h->n - TRAFFIC_SAMPLES : 0;
    json_begin_object(j, NULL);
    json_int(j, "node", x->console->meta->self.id);
    json_int(j, "next", h->n);
    json_begin_array(j, "samples");
    for (int64_t i = after > first && after <= h->n ? after : first; i < h->n; i++) {
        json_begin_array(j, NULL);
        json_int(j, NULL, h->v[i % TRAFFIC_SAMPLES].at_ms);
        for (int k = 0; k < KCONSOLE_FIGURES; k++) {
            json_int(j, NULL, h->v[i % TRAFFIC_SAMPLES].figures[k]);
        }
        json_array_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

// ---- lag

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
    if (mono_diff_ms(h->console->env->now, h->seen) >= UNSEEN_MS) {
        forget_lag(h);
        return;
    }
    h->op = (struct kmanage_groups){.names = &h->group, .names_n = 1, .details = KMANAGE_GROUP_LAG};
    kconsole_begin_task(h->console, &h->op.task, &h->caller);
    h->op.task.done = on_lag;
    kmanage_groups_begin(&h->op);
}

// ACLs may depend on the address.
static bool is_same(const struct kcaller *a, const struct kcaller *b)
{
    return slice_eq(a->name, b->name) && a->address.family == b->address.family &&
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
    h->caller = (struct kcaller){who->type, arena_copy(&h->mem, who->name), who->address};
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
    if (c->history.traffic) {
        forget_traffic(c);
    }
    for (struct klag_history *h = LIST_FIRST(&c->history.lags), *next; h; h = next) {
        next = LIST_NEXT(h, link);
        forget_lag(h);
    }
}

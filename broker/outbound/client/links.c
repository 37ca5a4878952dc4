// SPDX-License-Identifier: Apache-2.0
//
// A link is a connection to a station. After the check of identity.c, it carries one exchange at a
// time. Exchanges wait in the queue of their station and lane, or in the queue for any node. One
// timer does all that can be done: it sends, opens links, and frees closed ones.
//
// The end of an exchange only releases a task, so no other part runs inside this file.
#include <stdio.h>

#include "base/mem.h"
#include "broker/outbound/client/parts.h"

enum {
    OPEN_MS = 10000,   // for the dial, the login and the versions, and for each later check
    IDLE_MS = 60000,   // far below the time after which brokers and firewalls drop a connection
    WIDEN_MS = 20,     // an exchange waits so long for a busy link before another is opened
    SEARCH_MS = 250,   // a search tries the next station after this time (RFC 8305)
    REFUSED_MS = 1000, // the pause after a station has refused one more link
    KEPT_MAX = 1 << 20,
    WHO_MAX = 400
};

static const size_t links_max[KLANES] = {[KLANE_ORDINARY] = 16, [KLANE_FETCH] = 64};

enum state { OPENING, READY, GONE };

struct klink {
    struct kpeer peer; // first
    struct kclient *client;
    struct kstation *station;
    LIST_ENTRY(klink) in_station, in_client;
    enum klane lane;
    enum state state;
    enum kproof asked;
    struct kexchange *exchange;
};

static struct mono now(const struct kclient *c)
{
    return c->loop->env->now;
}

static void run_at(struct kclient *c, struct mono at)
{
    if (!c->links.timer.place || at.ns < c->links.timer.at.ns) {
        kloop_at(c->loop, &c->links.timer, at);
    }
}

static const char *who(const struct kstation *s, char text[WHO_MAX])
{
    int n = s->node < 0 ? 0 : snprintf(text, WHO_MAX, "broker %d at ", s->node);
    n += snprintf(text + n, WHO_MAX - (size_t)n, "%.*s", KCLIENT_SHOWN(s->name.name));
    if (s->at.via) {
        snprintf(text + n, WHO_MAX - (size_t)n, " (via %.*s:%u)", SLICE_ARG(s->at.via->host),
                 s->at.via->port);
    }
    return text;
}

// ---- the ends of exchanges and links

static void detach(struct kexchange *x)
{
    kloop_cancel(x->client->loop, &x->timer);
    if (x->queue) {
        TAILQ_REMOVE(x->queue, x, in_queue);
    }
    if (x->link) {
        x->link->exchange = NULL;
    }
    run_at(x->client, now(x->client));
    x->queue = NULL;
    x->link = NULL;
    x->client = NULL;
}

static void complete(struct kexchange *x)
{
    detach(x);
    ktask_release(x->waiter);
}

static void copy_failure(struct kexchange *to, const struct kexchange *from)
{
    to->code = from->code;
    to->is_final = from->is_final;
    buf_clear(&to->why);
    buf_put_slice(&to->why, buf_slice(&from->why));
}

static void fail_all(struct kexchanges *queue, const struct kexchange *like)
{
    for (struct kexchange *x = TAILQ_FIRST(queue), *next; x; x = next) {
        next = TAILQ_NEXT(x, in_queue);
        copy_failure(x, like);
        complete(x);
    }
}

static void drop(struct klink *l)
{
    l->state = GONE;
    kpeer_abort(&l->peer);
    run_at(l->client, now(l->client));
}

static size_t count(const struct kstation *s, enum klane lane, enum state state)
{
    size_t n = 0;
    const struct klink *l;
    LIST_FOREACH (l, &s->links, in_station) {
        n += l->lane == lane && l->state == state;
    }
    return n;
}

static void advise(const struct kclient *c, const struct kstation *s, struct kexchange *f)
{
    if (c->identity.is_checked && !s->is_bootstrap && s->node >= 0 && !s->at.via) {
        kidentity_advise(s, &f->why);
    }
}

static void say_silent(const struct kclient *c, const struct kstation *s, int64_t ms,
                       struct kexchange *f)
{
    char name[WHO_MAX];
    f->code = KERR_REQUEST_TIMED_OUT;
    buf_fmt(&f->why, "%s has not answered within %g s", s ? who(s, name) : "the cluster",
            (double)(ms - ms % 100) / 1000);
    if (s && !s->was_reached) {
        buf_fmt(&f->why, "; check that it runs, and that this is %s",
                s->is_bootstrap || s->node < 0 ? "Kafka's port"
                                               : "the right address (advertised.listeners)");
        advise(c, s, f);
    }
}

// The usual mistakes show only as a closed connection, so the message names the likely ones.
static void explain_close(const struct klink *l, const char *name, struct kexchange *f)
{
    const struct kdial_profile *as = l->peer.as;
    bool has_tls = as->security != ENV_PLAIN;
    bool is_new = !l->client->links.has_answered && as->is_outsider;
    buf_fmt(&f->why, "%s has closed the connection", name);
    if (l->station->at.via && l->state != READY && !l->asked) {
        buf_fmt(
            &f->why,
            "; check that the broker runs, where the port is forwarded to, and security.protocol");
    } else if (is_new && (l->state == READY || l->asked) && !as->login) {
        f->is_final = true;
        buf_fmt(&f->why,
                " at the first request; if it wants a login, set security.protocol=SASL_%s",
                has_tls ? "SSL" : "PLAINTEXT");
    } else if (is_new && l->state != READY && !has_tls) {
        buf_fmt(&f->why,
                " without an answer; check that it is Kafka's port, and if it has TLS, "
                "set security.protocol=%sSSL",
                as->login ? "SASL_" : "");
    } else if (is_new && l->state != READY) {
        buf_fmt(&f->why, " after the TLS handshake; check that it is Kafka's port, and whether it "
                         "wants a client certificate that it trusts (ssl.keystore.location)");
    }
}

static void explain(const struct klink *l, struct kexchange *f)
{
    char name[WHO_MAX];
    const struct kstation *s = l->station;
    struct slice detail = buf_slice(&l->peer.why);
    who(s, name);
    f->code = l->peer.loss == KPEER_LOGIN_FAILED ? KERR_SASL_AUTHENTICATION_FAILED
                                                 : KERR_NETWORK_EXCEPTION;
    if (l->peer.loss == KPEER_UNREACHED) {
        buf_fmt(&f->why, "cannot connect to %s: %.*s", name, SLICE_ARG(detail));
        static const struct slice hung_up = SLICE_LIT("no TLS connection: it has ");
        if (slice_has_prefix(detail, hung_up) && !l->client->links.was_reached) {
            buf_fmt(&f->why, "; if the port has no TLS, change security.protocol");
        } else if (!s->is_bootstrap && !s->was_reached && s->node >= 0) {
            buf_fmt(&f->why, "; the broker is down, or its advertised.listeners has an address "
                             "that does not work from here");
            advise(l->client, s, f);
        }
    } else if (l->peer.loss == KPEER_LOGIN_FAILED) {
        f->is_final = true;
        buf_fmt(&f->why, "cannot log in at %s: %.*s", name, KCLIENT_SHOWN(detail));
    } else if (l->peer.loss == KPEER_CONFUSED) {
        f->is_final = true;
        buf_fmt(&f->why, "%s %.*s", name, SLICE_ARG(detail));
    } else if (l->peer.loss == KPEER_SILENT) {
        say_silent(l->client, s, OPEN_MS, f);
    } else {
        explain_close(l, name, f);
    }
    f->is_final |= !l->client->links.was_reached && s->is_bootstrap;
}

// A link that cannot be opened fails the exchanges that have no other.
static void fail_link(struct klink *l, const struct kexchange *f)
{
    struct klinks *all = &l->client->links;
    struct kstation *s = l->station;
    bool was_ready = l->state == READY;
    drop(l);
    if (l->exchange) {
        s->failure = ++all->failures;
        copy_failure(l->exchange, f);
        complete(l->exchange);
    } else if (!was_ready && count(s, l->lane, READY)) {
        s->opens_at = mono_add_ms(now(l->client), REFUSED_MS);
    } else if (!was_ready) {
        s->failure = ++all->failures;
        fail_all(&s->queues[l->lane], f);
        all->search_at = now(l->client);
        bool says_more = !all->search.code || l->peer.loss != KPEER_UNREACHED;
        if (says_more && (s->is_bootstrap || s->node >= 0)) {
            copy_failure(&all->search, f);
        }
    }
}

static void on_lost(struct kpeer *p)
{
    struct klink *l = (struct klink *)p;
    struct kexchange f = {0};
    explain(l, &f);
    fail_link(l, &f);
    buf_fini(&f.why);
}

static void on_timeout(void *exchange)
{
    struct kexchange *x = exchange;
    struct kclient *c = x->client;
    struct klink *l = x->link;
    const struct kstation *s = l ? l->station : x->station;
    if (!s && !LIST_EMPTY(&c->links.all) && !c->links.was_reached) {
        s = LIST_FIRST(&c->links.all)->station;
    }
    say_silent(c, s, mono_diff_ms(now(c), x->since), x);
    complete(x);
    if (l) {
        l->station->failure = ++c->links.failures;
        drop(l);
    }
}

void klinks_cancel(struct kexchange *x)
{
    struct klink *l = x->link;
    if (x->client) {
        detach(x);
    }
    if (l) {
        drop(l);
    }
}

// ---- responses

static bool on_frame(struct kpeer *p, struct slice body)
{
    struct klink *l = (struct klink *)p;
    struct kclient *c = l->client;
    char name[WHO_MAX];
    if (l->state == OPENING) {
        kidentity_step(c, l->station, &l->asked, body, p);
        if (p->why.n) {
            p->loss = KPEER_CONFUSED;
            kpeer_lose(p);
            return false;
        }
        if (!kpeer_is_free(p)) {
            kpeer_expect(p, OPEN_MS);
            return true;
        }
    }
    struct buf *keeps = l->exchange ? l->exchange->call->keeps : NULL;
    if (l->exchange) {
        if (!kexchange_decode(l->exchange, body, who(l->station, name))) {
            return true;
        }
        complete(l->exchange);
        l->station->has_answered = c->links.has_answered = true;
    }
    if (keeps) {
        kpeer_keep_response(p, keeps);
    } else if (body.n > KEPT_MAX) {
        struct buf large = {0};
        kpeer_keep_response(p, &large);
        buf_fini(&large);
    }
    l->state = READY;
    kpeer_expect(p, IDLE_MS);
    l->station->failure = 0;
    l->station->was_reached = c->links.was_reached = true;
    run_at(c, now(c));
    return true;
}

static bool on_versions(struct kpeer *p)
{
    return p->apis_n > 0 && on_frame(p, SLICE_NULL);
}

static void before_event(struct kpeer *p, const struct env_event *ev)
{
    struct kclient *c = ((struct klink *)p)->client;
    struct kexchange *x = ((struct klink *)p)->exchange;
    if (ev->type == ENV_CLOSED) {
        run_at(c, now(c)); // to free the link
    } else if (ev->type == ENV_DATA && x && x->call->keeps) {
        x->since = now(c);
        kloop_after(c->loop, &x->timer, x->call->timeout_ms);
    }
}

// ---- sending

static void open_link(struct kclient *c, struct kstation *s, enum klane lane)
{
    struct klink *l = mem_alloc(sizeof(*l));
    s->at.via = kidentity_via(c, s);
    *l = (struct klink){.peer = {.id = s->node,
                                 .to = s->at,
                                 .as = &c->as,
                                 .greeting = KPEER_ANONYMOUS,
                                 .on_versions = on_versions,
                                 .on_frame = on_frame,
                                 .on_lost = on_lost,
                                 .before_event = before_event,
                                 .is_quiet = true},
                        .client = c,
                        .station = s,
                        .lane = lane};
    LIST_INSERT_HEAD(&s->links, l, in_station);
    LIST_INSERT_HEAD(&c->links.all, l, in_client);
    kpeer_init(&l->peer, c->peers);
    kpeer_dial(&l->peer, OPEN_MS);
}

static void free_link(struct klink *l)
{
    LIST_REMOVE(l, in_station);
    LIST_REMOVE(l, in_client);
    kpeer_fini(&l->peer);
    mem_free(l);
}

static void send_from(struct klink *l, struct kexchanges *queue)
{
    char name[WHO_MAX];
    struct kexchange *x = TAILQ_FIRST(queue);
    for (struct kexchange *next; x && kpeer_is_free(&l->peer); x = next) {
        struct buf frame = {0};
        next = TAILQ_NEXT(x, in_queue);
        x->call->node = l->station->node;
        if (!kexchange_encode(x, &l->peer, who(l->station, name), &frame)) {
            complete(x);
            continue;
        }
        TAILQ_REMOVE(queue, x, in_queue);
        x->queue = NULL;
        x->link = l;
        x->was_sent = true;
        l->exchange = x;
        if (x->call->keeps && !l->peer.in.n) {
            buf_clear(x->call->keeps);
            kpeer_keep_response(&l->peer, x->call->keeps);
        }
        kpeer_expect(&l->peer, KPEER_FOREVER); // the timer of the exchange runs since it was queued
        if (x->call->series_n) {
            kpeer_send_series(&l->peer, &frame, x->call->series_n);
        } else {
            kpeer_send(&l->peer, &frame);
        }
    }
}

static bool serves_any(const struct kstation *s)
{
    return s->is_bootstrap || s->node >= 0;
}

static void run_link(struct klink *l)
{
    struct kclient *c = l->client;
    if (l->state == READY && !l->exchange && l->peer.deadline.at.ns <= now(c).ns) {
        drop(l); // After a stall, this timer may fire before that of IDLE_MS.
    }
    if (l->state == READY) {
        send_from(l, &l->station->queues[l->lane]);
    }
    if (l->state == READY && l->lane == KLANE_ORDINARY && serves_any(l->station) &&
        !l->station->failure) {
        send_from(l, &c->links.any);
    }
    if (l->state == GONE && !l->peer.conn) {
        free_link(l);
    }
}

static bool has_room(const struct kstation *s, enum klane lane)
{
    return !count(s, lane, OPENING) && count(s, lane, READY) < links_max[lane];
}

// Whether the time has come. If not, the timer is set for it.
static bool is_due(struct kclient *c, struct mono at)
{
    if (at.ns > now(c).ns) {
        run_at(c, at);
    }
    return at.ns <= now(c).ns;
}

static void fail_unrouted(const struct kstation *s, struct kexchanges *queue)
{
    char name[WHO_MAX];
    struct kexchange f = {.code = KERR_NETWORK_EXCEPTION, .is_final = true};
    buf_fmt(&f.why, "%s has no route", who(s, name));
    kidentity_advise(s, &f.why);
    fail_all(queue, &f);
    buf_fini(&f.why);
}

// A fetch holds its link for long, so each one that waits gets another. They are opened at the same
// time, because each takes several round trips, unless the station has ever refused one.
static void open_for_fetches(struct kclient *c, struct kstation *s)
{
    size_t ready = count(s, KLANE_FETCH, READY), all = ready + count(s, KLANE_FETCH, OPENING);
    for (const struct kexchange *x = TAILQ_NEXT(TAILQ_FIRST(&s->queues[KLANE_FETCH]), in_queue);
         x && ready && !s->opens_at.ns && all < links_max[KLANE_FETCH];
         x = TAILQ_NEXT(x, in_queue), all++) {
        open_link(c, s, KLANE_FETCH);
    }
}

static void widen(struct kclient *c, struct kstation *s, enum klane lane)
{
    const struct kexchange *x = TAILQ_FIRST(&s->queues[lane]);
    if (x && kidentity_lacks_route(c, s)) {
        fail_unrouted(s, &s->queues[lane]);
    } else if (x && has_room(s, lane) &&
               (!count(s, lane, READY) ||
                (is_due(c, mono_add_ms(x->since, WIDEN_MS)) && is_due(c, s->opens_at)))) {
        open_link(c, s, lane);
        if (lane == KLANE_FETCH) {
            open_for_fetches(c, s);
        }
    }
}

// Opens links for the exchanges that any node can serve, first where it has failed longest ago.
static void search(struct kclient *c)
{
    struct klinks *all = &c->links;
    struct kstation *s, *best = NULL;
    size_t ready = 0, opening = 0;
    TAILQ_FOREACH (s, &all->stations, in_client) {
        if (serves_any(s) && !kidentity_lacks_route(c, s)) {
            ready += s->failure ? 0 : count(s, KLANE_ORDINARY, READY);
            opening += count(s, KLANE_ORDINARY, OPENING);
            bool is_better = !best || s->failure < best->failure;
            bool may = s->failure <= all->search_from && s->opens_at.ns <= now(c).ns;
            best = is_better && may && has_room(s, KLANE_ORDINARY) ? s : best;
        }
    }
    if (!best && !ready && !opening) {
        if (!all->search.code) {
            all->search.code = KERR_NETWORK_EXCEPTION;
            buf_fmt(&all->search.why, "no broker can be reached");
        }
        fail_all(&all->any, &all->search);
    } else if (best &&
               (!ready || is_due(c, mono_add_ms(TAILQ_FIRST(&all->any)->since, WIDEN_MS))) &&
               (!opening || is_due(c, all->search_at))) {
        open_link(c, best, KLANE_ORDINARY);
        all->search_at = mono_add_ms(now(c), SEARCH_MS);
        run_at(c, all->search_at);
    }
}

static void free_station(struct kclient *c, struct kstation *s)
{
    knames_del(&c->links.by_name, &s->name);
    TAILQ_REMOVE(&c->links.stations, s, in_client);
    mem_free(s);
}

static void fail_closed(struct kclient *c)
{
    struct kexchange f = {.code = KERR_NETWORK_EXCEPTION, .is_final = true};
    struct kstation *s;
    struct klink *l;
    buf_fmt(&f.why, "this program is stopping");
    LIST_FOREACH (l, &c->links.all, in_client) {
        if (l->state != GONE) {
            fail_link(l, &f);
        }
    }
    TAILQ_FOREACH (s, &c->links.stations, in_client) {
        fail_all(&s->queues[KLANE_ORDINARY], &f);
        fail_all(&s->queues[KLANE_FETCH], &f);
    }
    fail_all(&c->links.any, &f);
    buf_fini(&f.why);
}

static void run(void *client)
{
    struct kclient *c = client;
    if (c->is_closing) {
        fail_closed(c);
    }
    for (struct klink *l = LIST_FIRST(&c->links.all), *next; l; l = next) {
        next = LIST_NEXT(l, in_client);
        run_link(l);
    }
    for (struct kstation *s = TAILQ_FIRST(&c->links.stations), *next; s; s = next) {
        next = TAILQ_NEXT(s, in_client);
        widen(c, s, KLANE_ORDINARY);
        widen(c, s, KLANE_FETCH);
        if (!serves_any(s) && LIST_EMPTY(&s->links)) {
            free_station(c, s);
        }
    }
    if (!TAILQ_EMPTY(&c->links.any)) {
        search(c);
    }
}

void klinks_begin(struct kclient *c, struct kexchange *x, struct kstation *to, int64_t timeout_ms)
{
    struct klinks *all = &c->links;
    enum klane lane = x->call->key == KAPI_fetch ? KLANE_FETCH : KLANE_ORDINARY;
    if (!to && TAILQ_EMPTY(&all->any)) {
        all->search_from = all->failures;
        all->search.code = 0;
        all->search.is_final = false;
        buf_clear(&all->search.why);
    }
    buf_clear(&x->why);
    x->code = 0;
    x->was_sent = x->is_final = false;
    x->client = c;
    x->station = to;
    x->since = now(c);
    x->queue = to ? &to->queues[lane] : &all->any;
    TAILQ_INSERT_TAIL(x->queue, x, in_queue);
    ktimer_init(&x->timer, on_timeout, x);
    kloop_after(c->loop, &x->timer, timeout_ms);
    ktask_hold(x->waiter);
    run_at(c, now(c));
}

// ---- life

struct kstation *klinks_station(struct kclient *c, struct slice host, uint16_t port)
{
    must(port != 0);
    struct buf name = {0};
    bool is_ipv6 = host.n && memchr(host.p, ':', host.n);
    buf_fmt(&name, "%s", is_ipv6 ? "[" : "");
    buf_put_slice(&name, host);
    buf_fmt(&name, "%s:%u", is_ipv6 ? "]" : "", port);
    struct kstation *s = (struct kstation *)knames_get(&c->links.by_name, buf_slice(&name));
    if (!s) {
        s = mem_zalloc(sizeof(*s) + name.n);
        s->name.name = slice_of(memcpy(s + 1, name.p, name.n), name.n);
        s->at =
            (struct env_target){.host = slice_of(s->name.name.p + is_ipv6, host.n), .port = port};
        s->node = -1;
        TAILQ_INIT(&s->queues[KLANE_ORDINARY]);
        TAILQ_INIT(&s->queues[KLANE_FETCH]);
        knames_put(&c->links.by_name, &s->name);
        TAILQ_INSERT_TAIL(&c->links.stations, s, in_client);
    }
    buf_fini(&name);
    return s;
}

void klinks_init(struct kclient *c)
{
    knames_init(&c->links.by_name, c->loop->env->seed);
    TAILQ_INIT(&c->links.stations);
    TAILQ_INIT(&c->links.any);
    ktimer_init(&c->links.timer, run, c);
}

void kclient_close(struct kclient *c)
{
    c->is_closing = true;
    fail_closed(c);
}

bool kclient_is_closed(const struct kclient *c)
{
    const struct klink *l;
    LIST_FOREACH (l, &c->links.all, in_client) {
        if (l->peer.conn || l->peer.dial) {
            return false;
        }
    }
    return TAILQ_EMPTY(&c->jobs) && kdecoding_is_idle(c->decoding);
}

void klinks_fini(struct kclient *c)
{
    while (!LIST_EMPTY(&c->links.all)) {
        free_link(LIST_FIRST(&c->links.all));
    }
    while (!TAILQ_EMPTY(&c->links.stations)) {
        free_station(c, TAILQ_FIRST(&c->links.stations));
    }
    kloop_cancel(c->loop, &c->links.timer);
    knames_fini(&c->links.by_name);
    buf_fini(&c->links.search.why);
}

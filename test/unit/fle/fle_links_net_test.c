// SPDX-License-Identifier: Apache-2.0
//
// The connections of the election port between several servers, with random faults and delays.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "fle/links.h"

static const char text[] = "server.1=h1:21831:21841\nserver.2=h2:21832:21842\n"
                           "server.3=h3:21833:21843\nserver.4=h4:21834:21844:observer\nversion=1";

enum { SERVERS = 4, WIRES = 512, DIALS = 512 };

// Both ends of a connection. Bytes in flight are whole writes, and they arrive in pieces of any
// size.
struct wire {
    bool used;
    int end[2];           // the servers at the ends
    bool open[2];         // this end is neither closed nor told of the close
    bool fin[2];          // this end writes nothing more
    struct buf on_way[2]; // bytes in flight from this end
    struct mono ready;    // nothing passes before this time
};

struct attempt {
    bool used;
    int from, to;
    uint64_t dial;
};

struct world {
    struct links *links[SERVERS + 1];
    struct wire wires[WIRES];
    struct attempt dials[DIALS];
    struct rng rng;
    struct mono now;
    bool cut[SERVERS + 1][SERVERS + 1];  // packets are lost
    int heard[SERVERS + 1][SERVERS + 1]; // the last number that [to] received from [from]
    bool calm;
    int64_t proxy_ms; // a proxy accepts a connection at once, and passes it on after this time
    int connections;  // how many were made
};

static void happen(struct world *w, int server, struct links_event ev);

static int other(const struct wire *x, int server)
{
    return x->end[0] == server ? 1 : 0;
}

static void take_dial(struct world *w, int server, const struct links_action *a)
{
    for (int i = 0; i < DIALS; i++) {
        if (!w->dials[i].used) {
            int to = a->addrs[0].host.p[1] - '0';
            w->dials[i] = (struct attempt){true, server, to, a->dial};
            return;
        }
    }
    fail_msg("too many dials in flight");
}

static void take(struct world *w, int server, const struct links_action *a)
{
    struct wire *x = a->type == LINKS_WRITE || a->type == LINKS_CLOSE ? &w->wires[a->conn] : NULL;
    int side = x ? 1 - other(x, server) : 0;
    switch (a->type) {
    case LINKS_DIAL:
        take_dial(w, server, a);
        break;
    case LINKS_UNDIAL:
        for (int i = 0; i < DIALS; i++) {
            if (w->dials[i].from == server && w->dials[i].dial == a->dial) {
                w->dials[i].used = false;
            }
        }
        break;
    case LINKS_WRITE:
        assert_true(x->used);
        if (x->open[side]) {
            buf_put_slice(&x->on_way[side], a->bytes);
        }
        break;
    case LINKS_CLOSE:
        assert_true(x->used);
        x->fin[side] = true;
        break;
    case LINKS_DELIVER:
        assert_int_equal(a->bytes.n, 4);
        assert_in_range(a->sid, 1, SERVERS);
        w->heard[server][a->sid] = (int)be32_get(a->bytes.p);
        break;
    case LINKS_DOWN:
        break;
    }
}

static void happen(struct world *w, int server, struct links_event ev)
{
    struct links_out out;
    struct links_action copy[64];
    ev.now = w->now;
    links_step(w->links[server], &ev, &out);
    links_check(w->links[server]);
    assert_true(out.n <= 64);
    for (size_t i = 0; i < out.n; i++) {
        copy[i] = out.actions[i];
        take(w, server, &copy[i]);
    }
}

static void say(struct world *w, int from, int to, int number)
{
    uint8_t b[4];
    be32_put(b, (uint32_t)number);
    happen(w, from,
           (struct links_event){.type = LINKS_SEND, .send = {.sid = to, .bytes = slice_of(b, 4)}});
}

static void connect_wire(struct world *w, struct attempt *d)
{
    struct attempt a = *d;
    for (uint32_t i = 1; i < WIRES; i++) {
        struct wire *x = &w->wires[i];
        if (!x->used) {
            *x = (struct wire){.used = true, .end = {a.from, a.to}, .open = {true, true}};
            x->ready = mono_add_ms(w->now, w->proxy_ms);
            w->connections++;
            d->used = false;
            happen(w, a.to, (struct links_event){.type = LINKS_ACCEPTED, .conn = i});
            happen(w, a.from,
                   (struct links_event){.type = LINKS_DIALED, .dial = a.dial, .conn = i});
            return;
        }
    }
    fail_msg("too many connections");
}

// A dial connects, is refused, or keeps waiting.
static void move_dial(struct world *w, struct attempt *d)
{
    bool refused = !w->calm && rng_chance(&w->rng, 1, 8);
    if (refused) {
        d->used = false;
        happen(w, d->from, (struct links_event){.type = LINKS_DIAL_FAILED, .dial = d->dial});
    } else if (!w->cut[d->from][d->to] && !w->cut[d->to][d->from]) {
        connect_wire(w, d);
    }
}

static void end_wire(struct world *w, uint32_t id, int side)
{
    struct wire *x = &w->wires[id];
    if (x->open[side]) {
        x->open[side] = false;
        happen(w, x->end[side], (struct links_event){.type = LINKS_CLOSED, .conn = id});
    }
    if (!x->open[0] && !x->open[1]) {
        buf_fini(&x->on_way[0]);
        buf_fini(&x->on_way[1]);
        x->used = false;
    }
}

// Some bytes from one side arrive, or the end of the stream.
static void move_wire(struct world *w, uint32_t id, int side)
{
    struct wire *x = &w->wires[id];
    struct buf *b = &x->on_way[side];
    if (w->cut[x->end[side]][x->end[1 - side]] || w->now.ns < x->ready.ns) {
        return;
    }
    if (b->n) {
        uint8_t bytes[64];
        size_t n = 1 + rng_below(&w->rng, b->n < sizeof(bytes) ? b->n : sizeof(bytes));
        n = n > b->n ? b->n : n;
        memcpy(bytes, b->p, n);
        buf_consume(b, n);
        bool drained = b->n == 0;
        if (x->open[1 - side] && !x->fin[1 - side]) {
            happen(
                w, x->end[1 - side],
                (struct links_event){.type = LINKS_DATA, .conn = id, .data = slice_of(bytes, n)});
        }
        if (drained && x->open[side]) {
            happen(w, x->end[side], (struct links_event){.type = LINKS_DRAINED, .conn = id});
        }
    } else if (x->fin[side] || !x->open[side]) {
        end_wire(w, id, 1 - side);
        if (x->used) {
            end_wire(w, id, side);
        }
    }
}

static void run(struct world *w, int steps)
{
    for (int i = 0; i < steps; i++) {
        w->now = mono_add_ms(w->now, (int64_t)rng_below(&w->rng, 20));
        for (int k = 0; k < DIALS; k++) {
            if (w->dials[k].used && rng_chance(&w->rng, 1, 2)) {
                move_dial(w, &w->dials[k]);
            }
        }
        for (uint32_t k = 0; k < WIRES; k++) {
            for (int side = 0; side < 2; side++) {
                if (w->wires[k].used && rng_chance(&w->rng, 1, 2)) {
                    move_wire(w, k, side);
                }
            }
        }
        for (int s = 1; s <= SERVERS; s++) {
            struct mono at;
            if (links_next(w->links[s], &at) && at.ns <= w->now.ns) {
                happen(w, s, (struct links_event){.type = LINKS_TIMER});
            }
        }
    }
}

static void start_server(struct world *w, int s)
{
    struct links_settings settings = {s, false, 5000, 10000};
    w->links[s] = links_new(&settings);
    struct members *m;
    assert_int_equal(members_parse(slice_str(text), &m), ERR_OK);
    happen(w, s, (struct links_event){.type = LINKS_MEMBERS, .members = {.committed = m}});
    members_free(&m);
}

// The server loses its state. Its peers notice the end of each connection separately.
static void restart_server(struct world *w, int s)
{
    links_free(&w->links[s]);
    for (int k = 0; k < DIALS; k++) {
        w->dials[k].used = w->dials[k].used && w->dials[k].from != s;
    }
    for (uint32_t k = 0; k < WIRES; k++) {
        struct wire *x = &w->wires[k];
        if (x->used && (x->end[0] == s || x->end[1] == s)) {
            int side = 1 - other(x, s);
            x->open[side] = false;
            if (!x->open[1 - side]) {
                buf_fini(&x->on_way[0]);
                buf_fini(&x->on_way[1]);
                x->used = false;
            }
        }
    }
    start_server(w, s);
}

static void trouble(struct world *w, int *number)
{
    int a = 1 + (int)rng_below(&w->rng, SERVERS), b = 1 + (int)rng_below(&w->rng, SERVERS);
    uint32_t k = (uint32_t)rng_below(&w->rng, WIRES);
    switch (rng_below(&w->rng, 12)) {
    case 0:
        restart_server(w, a);
        break;
    case 1:
        w->cut[a][b] = true;
        break;
    case 2:
        memset(w->cut, 0, sizeof(w->cut));
        break;
    case 3:
        if (w->wires[k].used) {
            end_wire(w, k, (int)rng_below(&w->rng, 2));
        }
        break;
    case 4:
        happen(w, a, (struct links_event){.type = LINKS_RESET});
        break;
    default:
        if (a != b) {
            say(w, a, b, ++*number);
        }
    }
}

// Every pair has received the last message of the other, on one connection that the larger sid has
// opened.
static void check_mesh(struct world *w, int number)
{
    for (int a = 1; a <= SERVERS; a++) {
        assert_int_equal(links_conns(w->links[a]), SERVERS - 1);
        for (int b = 1; b <= SERVERS; b++) {
            if (a != b) {
                assert_true(links_is_up(w->links[a], b));
                assert_int_equal(w->heard[a][b], number);
            }
        }
    }
    for (uint32_t k = 0; k < WIRES; k++) {
        if (w->wires[k].used) {
            assert_true(w->wires[k].end[0] > w->wires[k].end[1]);
        }
    }
}

static void open_world(struct world *w, uint64_t seed)
{
    memset(w, 0, sizeof(*w));
    w->rng.state = seed;
    for (int s = 1; s <= SERVERS; s++) {
        start_server(w, s);
    }
}

static void close_world(struct world *w)
{
    for (int s = 1; s <= SERVERS; s++) {
        links_free(&w->links[s]);
    }
    for (int k = 0; k < WIRES; k++) {
        buf_fini(&w->wires[k].on_way[0]);
        buf_fini(&w->wires[k].on_way[1]);
    }
}

static void one_connection_per_pair_whatever_happens(void **state)
{
    (void)state;
    static struct world w;
    for (uint64_t seed = 1; seed <= 150; seed++) {
        int number = 0;
        open_world(&w, seed);
        for (int i = 0; i < 100; i++) {
            trouble(&w, &number);
            run(&w, (int)rng_below(&w.rng, 12));
        }
        memset(w.cut, 0, sizeof(w.cut));
        w.calm = true;
        run(&w, 1200); // unanswered dials time out, and the ends of connections arrive
        for (int round = 0; round < 3; round++) {
            number++;
            for (int a = 1; a <= SERVERS; a++) {
                for (int b = 1; b <= SERVERS; b++) {
                    if (a != b) {
                        say(&w, a, b, number);
                    }
                }
            }
            run(&w, 600);
        }
        check_mesh(&w, number);
        close_world(&w);
    }
}

// Server 2 looks for a leader and repeats its vote at growing intervals. Server 1 has a role, so it
// answers each vote, also the old one with which a new connection begins.
static void vote_and_answer(struct world *w, int64_t for_ms)
{
    for (int64_t ms = 0, due_ms = 200; ms < for_ms; ms = mono_diff_ms(w->now, (struct mono){0})) {
        if (ms >= due_ms) {
            say(w, 2, 1, 1);
            due_ms *= 2;
        }
        run(w, 1);
        if (w->heard[1][2]) {
            w->heard[1][2] = 0;
            say(w, 1, 2, 2);
        }
    }
}

static void a_slow_proxy_causes_few_connections(void **state)
{
    (void)state;
    static struct world w;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        open_world(&w, seed);
        w.calm = true;
        w.proxy_ms = (int64_t)(seed * seed);
        say(&w, 2, 1, 1);
        run(&w, (int)rng_below(&w.rng, 1 + seed * seed / 10));
        say(&w, 1, 2, 1);
        vote_and_answer(&w, 120000);
        assert_in_range(w.connections, 1, 24);
        assert_true(links_is_up(w.links[1], 2));
        assert_int_equal(w.heard[2][1], 2);
        close_world(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_connection_per_pair_whatever_happens),
        cmocka_unit_test(a_slow_proxy_causes_few_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// Connections of an env with several threads. Peers send long patterns, and the server sends them
// back. It offers memory, pauses and closes while other threads read and send for it.
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "os/os.h"

enum { PEERS = 6, BYTES = 12 << 20, ROOM = 200000, UNSENT_MAX = 1 << 20, ALARM_S = 120 };
enum { PIECES = 300, VISITS = 100 };

static struct world {
    struct env *env;
    struct net_addr addr;
    size_t ends_after; // so many bytes of each connection
    size_t expected;   // connections
    bool cuts;
    struct served {
        size_t got, sends;
        uint8_t *room;
        bool owes_drained, is_closing;
    } conns[PEERS * VISITS + 1];
    size_t closed, lent, loans;
    _Atomic size_t wrong, echoed;
} w;

static uint8_t pattern(size_t i)
{
    return (uint8_t)(i * 7 + i / 251);
}

struct loan {
    struct env_loan loan;
    struct buf bytes;
    struct slice pieces[PIECES];
};

static void give_back(struct env_loan *loan)
{
    buf_fini(&((struct loan *)loan)->bytes);
    mem_free(loan);
    w.loans--;
}

static size_t send_loan(uint32_t conn, struct buf *b)
{
    struct loan *l = mem_alloc(sizeof(*l));
    *l = (struct loan){.loan = {l->pieces, PIECES, give_back}, .bytes = *b};
    for (size_t i = 0; i < PIECES; i++) {
        size_t from = b->n * i / PIECES;
        l->pieces[i] = slice_of(b->p + from, b->n * (i + 1) / PIECES - from);
    }
    *b = (struct buf){0};
    w.loans++;
    return w.env->ops->send_loan(w.env, conn, &l->loan);
}

static void on_data(uint32_t conn, struct slice data)
{
    const struct env_ops *ops = w.env->ops;
    struct served *c = &w.conns[conn];
    struct buf out = {0};
    w.wrong += c->is_closing;
    c->got += data.n;
    buf_put_slice(&out, data);
    size_t unsent = c->sends++ % 2 ? send_loan(conn, &out) : ops->send(w.env, conn, &out);
    buf_fini(&out);
    c->owes_drained = unsent > 0;
    ops->pause(w.env, conn, unsent > UNSENT_MAX);
    mem_free(c->room);
    c->room = c->got % 5 ? mem_alloc(ROOM) : NULL;
    if (c->room) {
        ops->offer(w.env, conn, c->room, ROOM);
    }
}

static void step(void *ctx, const struct env_event *ev)
{
    (void)ctx;
    if (ev->type == ENV_DATA) {
        on_data(ev->conn, ev->data);
    } else if (ev->type == ENV_DRAINED) {
        w.wrong += !w.conns[ev->conn].owes_drained;
        w.conns[ev->conn].owes_drained = false;
        w.env->ops->pause(w.env, ev->conn, false);
    } else if (ev->type == ENV_ACCEPT) {
        w.conns[ev->conn] = (struct served){0};
    } else if (ev->type == ENV_CLOSED) {
        mem_free(w.conns[ev->conn].room);
        w.conns[ev->conn] = (struct served){0};
        w.closed++;
    }
}

// A connection that is cut may have a transfer in flight, and its offer ends at once.
static void turn(void *ctx)
{
    (void)ctx;
    w.lent += env_uv_of(w.env)->transfers.running;
    for (uint32_t i = 1; i <= PEERS; i++) {
        struct served *c = &w.conns[i];
        bool is_due = !w.cuts || env_uv_of(w.env)->transfers.running || c->got == BYTES;
        if (c->got >= w.ends_after && !c->is_closing && is_due) {
            c->is_closing = true;
            (w.cuts ? w.env->ops->cut : w.env->ops->close)(w.env, i);
            mem_free(c->room);
            c->room = NULL;
        }
    }
}

static bool stopped(void *ctx)
{
    (void)ctx;
    return w.closed == w.expected;
}

static int dial(void)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(w.addr.port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    must(fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0);
    return fd;
}

// The last bytes and the end are in one packet, so they cause one event.
static void *be_visitor(void *bytes)
{
    for (size_t n = 1; n <= VISITS; n++) {
        uint8_t in[VISITS + 1];
        int fd = dial();
        for (size_t left = n % 5 + 1; left-- > 0;) {
            must(send(fd, bytes, n, left ? 0 : MSG_MORE) == (ssize_t)n);
            must(left || shutdown(fd, SHUT_WR) == 0);
            w.wrong += recv(fd, in, left ? n : sizeof(in), MSG_WAITALL) != (ssize_t)n;
            w.wrong += memcmp(in, bytes, n) != 0;
        }
        close(fd);
    }
    return NULL;
}

static void *be_peer(void *bytes)
{
    struct pollfd p = {.fd = dial()};
    uint8_t in[65536];
    size_t sent = 0, got = 0;
    for (ssize_t n = 1; n > 0;) {
        p.events = POLLIN | (sent < BYTES ? POLLOUT : 0);
        must(poll(&p, 1, -1) == 1);
        if (p.revents == POLLOUT || p.revents == (POLLOUT | POLLIN)) { // it reads only when it must
            n = send(p.fd, (uint8_t *)bytes + sent, BYTES - sent, MSG_DONTWAIT);
            sent += n > 0 ? (size_t)n : 0;
        } else if ((n = recv(p.fd, in, sizeof(in), 0)) > 0) {
            w.wrong += memcmp(in, (uint8_t *)bytes + got, (size_t)n) != 0;
            got += (size_t)n;
        }
    }
    w.echoed += got;
    close(p.fd);
    return NULL;
}

static void run(void *(*peer)(void *), size_t ends_after, bool cuts)
{
    static const struct net_addr at = {.family = 4, .ip = {127, 0, 0, 1}};
    uint32_t listener;
    pthread_t peers[PEERS];
    uint8_t *bytes = mem_alloc(BYTES);
    for (size_t i = 0; i < BYTES; i++) {
        bytes[i] = pattern(i);
    }
    w = (struct world){.ends_after = ends_after, .cuts = cuts};
    w.expected = peer == be_visitor ? PEERS * VISITS : PEERS;
    alarm(ALARM_S);
    assert_int_equal(env_uv_new(LOG_WARN, &w.env), ERR_OK);
    assert_int_equal(env_uv_use_threads(w.env, 3), ERR_OK);
    assert_int_equal(w.env->ops->listen(w.env, &at, ENV_PLAIN, -1, &listener, &w.addr), ERR_OK);
    for (int i = 0; i < PEERS; i++) {
        assert_int_equal(pthread_create(&peers[i], NULL, peer, bytes), 0);
    }
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    env_uv_free(&w.env);
    for (int i = 0; i < PEERS; i++) {
        pthread_join(peers[i], NULL);
    }
    mem_free(bytes);
    assert_int_equal(w.wrong, 0);
    assert_int_equal(w.loans, 0);
}

static void all_bytes_arrive_in_order_before_a_close(void **state)
{
    (void)state;
    run(be_peer, BYTES, false);
    assert_int_equal(w.echoed, (size_t)PEERS * BYTES);
    assert_true(w.lent > 0);
}

static void a_connection_is_cut_in_the_middle_of_a_transfer(void **state)
{
    (void)state;
    for (size_t bytes = 100000; bytes < 3000000; bytes += 500000) {
        run(be_peer, bytes, true);
    }
}

static void small_messages_and_the_end_behind_them_are_not_missed(void **state)
{
    (void)state;
    run(be_visitor, BYTES, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_bytes_arrive_in_order_before_a_close),
        cmocka_unit_test(a_connection_is_cut_in_the_middle_of_a_transfer),
        cmocka_unit_test(small_messages_and_the_end_behind_them_are_not_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

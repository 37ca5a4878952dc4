// SPDX-License-Identifier: Apache-2.0
//
// send_ahead() of struct env on Linux. Every byte must come once and in order, also when sockets
// fill up, when a peer is gone, and without io_uring.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/os.h"

enum { CONNS = 6, ROUNDS = 40, PIECE = 9001 };

struct pair {
    int peer;
    struct buf out;
    size_t put, got;
};

static uint8_t pattern(size_t i)
{
    return (uint8_t)(i % 251);
}

static void receive_all(struct pair *p)
{
    uint8_t bytes[PIECE];
    for (ssize_t n; (n = recv(p->peer, bytes, sizeof(bytes), 0)) > 0;) {
        for (ssize_t i = 0; i < n; i++) {
            assert_int_equal(bytes[i], pattern(p->got++));
        }
    }
}

static void send_rounds(bool with_ring)
{
    struct env *env;
    assert_int_equal(env_uv_new(LOG_WARN, &env), ERR_OK);
    struct env_uv *e = env_uv_of(env);
    e->ring_tried = !with_ring;
    struct pair pairs[CONNS] = {0};
    struct env_output v[CONNS];
    for (int i = 0; i < CONNS; i++) {
        int fds[2], room = 4096 * (i + 1);
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
        setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
        pairs[i].peer = fds[1];
        v[i] = (struct env_output){sock_adopt(e, (struct stream){.fd = fds[0]}), &pairs[i].out};
    }
    close(pairs[CONNS - 1].peer);
    size_t ahead = 0;
    for (int round = 1; round <= ROUNDS; round++) {
        for (int i = 0; i < CONNS * PIECE; i++) {
            buf_put_u8(&pairs[i % CONNS].out, pattern(pairs[i % CONNS].put++));
        }
        env->ops->send_ahead(env, v, CONNS);
        for (int i = 0; i < CONNS; i++) {
            ahead += PIECE - pairs[i].out.n;
            env->ops->send(env, v[i].conn, v[i].bytes);
        }
        if (round % 5 == 0) {
            receive_all(&pairs[1]); // its socket has room, but earlier bytes still wait in env
        }
    }
    assert_int_equal(ahead > 0, e->ring != NULL);
    for (int i = 0; i < CONNS - 1; i++) {
        for (receive_all(&pairs[i]); pairs[i].got < pairs[i].put; receive_all(&pairs[i])) {
            assert_non_null(sock_to_read(e, v[i].conn)->unsent);
            stream_flush(sock_to_read(e, v[i].conn));
        }
        assert_int_equal(pairs[i].got, pairs[i].put);
        close(pairs[i].peer);
    }
    for (int i = 0; i < CONNS; i++) {
        buf_fini(&pairs[i].out);
    }
    env_uv_free(&env);
}

static void bytes_keep_their_order(void **state)
{
    (void)state;
    send_rounds(true);
    send_rounds(false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(bytes_keep_their_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

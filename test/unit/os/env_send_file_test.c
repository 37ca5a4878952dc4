// SPDX-License-Identifier: Apache-2.0
//
// send_file() and file_warm() of struct env on Linux. The server sends a text, a large file and an
// end, again and again, and a peer in another thread reads slowly. Then it sends a file that is
// shorter than promised.
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "os/env_uv.h"

enum { FILE_BYTES = 9 * 1024 * 1024, AT = 4000, ROUNDS = 3, CUT = 100000 };

static struct world {
    struct env *env;
    struct net_addr addr;
    int fd;
    size_t promised; // of the file
    int rounds;
    enum err closed;
    unsigned drained;
    bool stop;
    // The peer's.
    uint8_t *got;
    size_t got_n;
} w;

static uint8_t pattern(size_t i)
{
    return (uint8_t)(i * 7 + i / 251);
}

static void send_all(uint32_t conn)
{
    const struct env_ops *o = w.env->ops;
    struct buf b = {0};
    for (int i = 0; i < w.rounds; i++) {
        buf_put(&b, "head", 4);
        o->send_file(w.env, conn, &b, w.fd, AT, w.promised);
        assert_int_equal(b.n, 0);
        buf_put(&b, "tail", 4);
        o->send(w.env, conn, &b);
    }
    assert_true(o->send_file(w.env, conn, &b, w.fd, 0, 1) > 0); // the peer reads nothing yet
    buf_fini(&b);
}

static void step(void *ctx, const struct env_event *ev)
{
    (void)ctx;
    if (ev->type == ENV_DATA) {
        send_all(ev->conn);
    } else if (ev->type == ENV_DRAINED) {
        w.drained++;
        w.env->ops->close(w.env, ev->conn);
    } else if (ev->type == ENV_CLOSED) {
        w.closed = ev->closed;
        w.stop = true;
    }
}

static void turn(void *ctx)
{
    (void)ctx;
}

static bool stopped(void *ctx)
{
    (void)ctx;
    return w.stop;
}

static void *read_all(void *arg)
{
    (void)arg;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(w.addr.port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int s = socket(AF_INET, SOCK_STREAM, 0);
    if (s < 0 || connect(s, (struct sockaddr *)&to, sizeof(to)) || send(s, "x", 1, 0) != 1) {
        abort();
    }
    ssize_t n;
    while ((n = recv(s, w.got + w.got_n, 100000, 0)) > 0) {
        w.got_n += (size_t)n;
    }
    close(s);
    return NULL;
}

static void run(size_t promised, int rounds)
{
    static const struct net_addr at = {.family = 4, .ip = {127, 0, 0, 1}};
    uint32_t listener;
    w = (struct world){.promised = promised, .rounds = rounds};
    w.got = malloc((FILE_BYTES + 8) * (size_t)ROUNDS + 200000);
    assert_int_equal(env_uv_new(LOG_WARN, &w.env), ERR_OK);
    const struct env_ops *o = w.env->ops;
    assert_int_equal(o->listen(w.env, &at, ENV_PLAIN, -1, &listener, &w.addr), ERR_OK);
    char path[] = "/tmp/env_send_file_test.XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(o->file_open(w.env, path, ENV_OPEN_WRITE, &w.fd), ERR_OK);
    unlink(path);
    struct buf b = {0};
    uint8_t *p = buf_reserve(&b, FILE_BYTES);
    for (size_t i = 0; i < FILE_BYTES; i++) {
        p[i] = pattern(i);
    }
    assert_int_equal(o->file_write(w.env, w.fd, 0, b.p, b.n), ERR_OK);
    buf_fini(&b);
    pthread_t t;
    assert_int_equal(pthread_create(&t, NULL, read_all, NULL), 0);
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    env_uv_free(&w.env);
    pthread_join(t, NULL);
    close(w.fd);
}

static void test_order(void **state)
{
    (void)state;
    run(FILE_BYTES - AT, ROUNDS);
    assert_int_equal(w.closed, ERR_OK);
    assert_int_equal(w.drained, 1);
    size_t each = 8 + FILE_BYTES - AT;
    assert_int_equal(w.got_n, each * ROUNDS + 1);
    for (size_t i = 0; i < ROUNDS; i++) {
        const uint8_t *p = w.got + i * each;
        assert_memory_equal(p, "head", 4);
        assert_memory_equal(p + each - 4, "tail", 4);
        for (size_t k = 0; k < each - 8; k++) {
            if (p[4 + k] != pattern(AT + k)) {
                fail_msg("round %zu: byte %zu of the file is wrong", i, k);
            }
        }
    }
    free(w.got);
}

static void test_short_file(void **state)
{
    (void)state;
    run(FILE_BYTES - AT + CUT, 1);
    assert_int_equal(w.closed, ERR_CUT);
    assert_int_equal(w.drained, 0);
    assert_in_range(w.got_n, 0, 4 + FILE_BYTES - AT); // what was there, and nothing behind it
    free(w.got);
}

static void test_warm(void **state)
{
    (void)state;
    struct env *e;
    assert_int_equal(env_uv_new(LOG_WARN, &e), ERR_OK);
    char path[] = "/tmp/env_send_file_test.XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(ftruncate(fd, CUT), 0);
    assert_int_equal(e->ops->file_warm(e, fd, 10, CUT - 10), ERR_OK);
    assert_int_equal(e->ops->file_warm(e, fd, 0, CUT), ERR_OK);
    assert_int_equal(e->ops->file_warm(e, fd, 10, 2 * CUT), ERR_OK); // it was cut meanwhile
    assert_int_equal(e->ops->file_warm(e, fd, 2 * CUT, 10), ERR_OK);
    close(fd);
    unlink(path);
    env_uv_free(&e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_order),
                                       cmocka_unit_test(test_short_file),
                                       cmocka_unit_test(test_warm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

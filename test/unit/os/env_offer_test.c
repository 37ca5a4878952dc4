// SPDX-License-Identifier: Apache-2.0
//
// offer() of struct env on Linux: a peer sends a long pattern, and the server offers memory for
// parts of it. Every byte must come once and in order, in the offered memory or not.
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "os/env_uv.h"

enum { BYTES = 20 * 1024 * 1024, ROOM = 300000 };

static struct world {
    struct env *env;
    struct net_addr addr;
    size_t got, offered, in_room;
    uint8_t room[ROOM];
    bool stop;
} w;

static uint8_t pattern(size_t i)
{
    return (uint8_t)(i * 7 + i / 251);
}

static void step(void *ctx, const struct env_event *ev)
{
    (void)ctx;
    if (ev->type == ENV_CLOSED) {
        w.stop = true;
    }
    if (ev->type != ENV_DATA) {
        return;
    }
    bool taken = ev->data.p == w.room;
    assert_true(!taken || ev->data.n <= w.offered);
    w.in_room += taken ? ev->data.n : 0;
    for (size_t i = 0; i < ev->data.n; i++) {
        if (ev->data.p[i] != pattern(w.got + i)) {
            fail_msg("byte %zu is wrong", w.got + i);
        }
    }
    w.got += ev->data.n;
    w.offered = w.got % 5 == 0 ? 0 : w.got % 5 * (ROOM / 5);
    if (w.offered) {
        w.env->ops->offer(w.env, ev->conn, w.room, w.offered);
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

static void *send_all(void *arg)
{
    (void)arg;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(w.addr.port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int s = socket(AF_INET, SOCK_STREAM, 0);
    uint8_t *p = malloc(BYTES);
    for (size_t i = 0; i < BYTES; i++) {
        p[i] = pattern(i);
    }
    if (s < 0 || connect(s, (struct sockaddr *)&to, sizeof(to))) {
        abort();
    }
    for (size_t at = 0, n = 1; at < BYTES; at += n) {
        n = n * 3 % 200003 + 1;
        n = n < BYTES - at ? n : BYTES - at;
        if (send(s, p + at, n, 0) != (ssize_t)n) {
            abort();
        }
    }
    free(p);
    close(s);
    return NULL;
}

static void test_offers(void **state)
{
    (void)state;
    static const struct net_addr at = {.family = 4, .ip = {127, 0, 0, 1}};
    uint32_t listener;
    pthread_t t;
    assert_int_equal(env_uv_new(LOG_WARN, &w.env), ERR_OK);
    assert_int_equal(w.env->ops->listen(w.env, &at, ENV_PLAIN, -1, &listener, &w.addr), ERR_OK);
    assert_int_equal(pthread_create(&t, NULL, send_all, NULL), 0);
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    env_uv_free(&w.env);
    pthread_join(t, NULL);
    assert_int_equal(w.got, BYTES);
    assert_in_range(w.in_room, BYTES / 2, BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_offers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

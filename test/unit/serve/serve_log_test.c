// SPDX-License-Identifier: Apache-2.0
//
// Clients can cause log lines by wrong requests. Each kind is logged once per minute and address,
// however often a client repeats it.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log_rate.h"
#include "test/support/serve_rig.h"
#include "wire/ops.h"

static int lines;
static char last[2048];

static void keep(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    lines++;
    snprintf(last, sizeof(last), "%s", line);
}

static void send(struct rig *r, uint32_t conn, struct buf *b)
{
    rig_send(r, conn, buf_slice(b));
    buf_fini(b);
}

static uint32_t client_at(struct rig *r, uint8_t ip)
{
    uint32_t conn = rig_accept(r, ip);
    assert_int_not_equal(rig_connect(r, conn, 10000), 0);
    return conn;
}

static void authenticates_wrongly(struct rig *r, uint8_t ip)
{
    struct buf b = {0};
    rig_put_auth(&b, 1, "nonsense", SLICE_LIT("x"));
    send(r, client_at(r, ip), &b);
}

static void sends_an_opcode_of_nobody(struct rig *r, uint8_t ip)
{
    struct buf b = {0};
    rig_put_head(&b, 1, 4711);
    send(r, client_at(r, ip), &b);
}

static void sends_no_header(struct rig *r, uint8_t ip)
{
    rig_send_hex(r, client_at(r, ip), "0000000400000001");
}

static void sends_too_much(struct rig *r, uint8_t ip)
{
    rig_send_hex(r, client_at(r, ip), "7fffffff");
}

static void has_a_wrong_password(struct rig *r, uint8_t ip)
{
    struct buf b = {0};
    rig_put_connect(&b, 10000, 5, SLICE_LIT("0123456789abcdef"), false);
    send(r, rig_accept(r, ip), &b);
}

static void connects_too_often(struct rig *r, uint8_t ip)
{
    uint32_t conns[5];
    for (int i = 0; i < 5; i++) {
        conns[i] = rig_accept(r, ip);
    }
    for (int i = 0; i < 5; i++) {
        rig_hang_up(r, conns[i]);
    }
}

static void a_misdeed_is_logged_once_a_minute(void **state)
{
    (void)state;
    static const struct {
        void (*misdeed)(struct rig *r, uint8_t ip);
        const char *says;
    } cases[] = {{authenticates_wrongly, "its authentication with scheme nonsense failed"},
                 {sends_an_opcode_of_nobody, "opcode 4711"},
                 {sends_no_header, "without a header"},
                 {sends_too_much, "jute.maxbuffer"},
                 {has_a_wrong_password, "session 0x5 with a wrong password"},
                 {connects_too_often, "see maxClientCnxns"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct log_rate rate = {.now = {1}};
        struct serve_config cfg;
        rig_defaults(&cfg);
        cfg.client_cnxns_max = 4;
        struct rig *r = rig_new(&cfg);
        r->logger = (struct logger){.write = keep, .level = LOG_INFO, .rate = &rate};
        lines = 0;
        for (int n = 0; n < 50; n++) {
            cases[i].misdeed(r, 1);
        }
        assert_int_equal(lines, 1);
        assert_int_equal(strncmp(last, "client 127.0.0.1", 16), 0);
        assert_non_null(strstr(last, cases[i].says));
        cases[i].misdeed(r, 2);
        assert_int_equal(lines, 2);
        assert_int_equal(strncmp(last, "client 127.0.0.2", 16), 0);
        rig_free(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_misdeed_is_logged_once_a_minute),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

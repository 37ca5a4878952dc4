// SPDX-License-Identifier: Apache-2.0
//
// The admin server of a whole server: who is answered, and snapshots over HTTP.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/node_rig.h"

enum { PORT = 8080 };

// Sends a request and returns the whole answer as text, valid until the next call.
static const char *ask(struct nrig *r, const char *method, const char *path, const char *fields)
{
    static struct buf text;
    struct buf request = {0};
    uint32_t c = nrig_accept(r, PORT);
    buf_fmt(&request, "%s %s HTTP/1.1\r\nConnection: close\r\n%s\r\n", method, path, fields);
    nrig_put(r, c, buf_slice(&request));
    nrig_pass(r, 20);
    buf_fini(&request);
    buf_fini(&text);
    buf_put_slice(&text, nrig_sent(r, c));
    buf_put_u8(&text, 0);
    return (const char *)text.p;
}

static void expect(struct nrig *r, const char *path, const char *fields, const char *status,
                   const char *part)
{
    const char *got = ask(r, "GET", path, fields);
    if (strncmp(got + 9, status, 3) != 0 || !strstr(got, part)) {
        fail_msg("%s %s: %s", path, fields, got);
    }
}

#define LOCAL "Host: localhost:8080\r\n"

static struct nrig *leader(const char *lines)
{
    struct buf all = {0};
    buf_fmt(&all, "admin.enableServer=true\n%s", lines);
    buf_put_u8(&all, 0);
    struct nrig *r = nrig_new(1, 3, 0, (const char *)all.p);
    buf_fini(&all);
    return r;
}

static void a_server_without_a_role(void **state)
{
    (void)state;
    struct nrig *r = leader("");
    expect(r, "/commands/ruok", LOCAL, "200", "not currently serving requests");
    expect(r, "/commands/zabstate", LOCAL, "200", "\"zabstate\" : \"election\"");
    nrig_lead(r, 2);
    expect(r, "/commands/ruok", LOCAL, "200", "\"error\" : null");
    expect(r, "/commands/lead", LOCAL, "200", "\"is_leader\" : true");
    expect(r, "/commands/zabstate", LOCAL, "200", "\"zabstate\" : \"broadcast\"");
    expect(r, "/commands/voting_view", LOCAL, "200", "[ \"h2:2002\" ]");
    nrig_free(&r);
}

static void foreign_pages(void **state)
{
    (void)state;
    struct nrig *r = leader("admin.allowedHosts=status.example.com, x\n");
    nrig_lead(r, 2);
    static const char *const known[] = {"Host: 127.0.0.1\r\n",   "Host: [::1]:8080\r\n",
                                        "Host: zk1\r\n",         "Host: h2\r\n",
                                        "Host: zk.a.svc:80\r\n", "Host: Status.Example.com.\r\n"};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        expect(r, "/commands/ruok", known[i], "200", "ruok");
    }
    expect(r, "/commands/ruok", "Host: evil.example.com:8080\r\n", "421", "admin.allowedHosts");
    expect(r, "/commands/srst", LOCAL, "200", "stat_reset");
    expect(r, "/commands/srst", LOCAL "Origin: http://localhost:8080\r\n", "200", "stat_reset");
    expect(r, "/commands/srst", LOCAL "Origin: http://evil.example.com\r\n", "403", "web page");
    expect(r, "/commands/srst", LOCAL "Origin: null\r\n", "403", "web page");
    expect(r, "/commands/srst", LOCAL "Sec-Fetch-Site: cross-site\r\n", "403", "web page");
    nrig_free(&r);
}

static void health(void **state)
{
    (void)state;
    struct nrig *r = leader("");
    expect(r, "/livez", LOCAL, "200", "ok");
    expect(r, "/readyz", LOCAL, "500", "[-]quorum failed: there is no leader\n");
    uint32_t follower = nrig_lead(r, 2);
    expect(r, "/readyz", LOCAL, "200", "\r\n\r\nok");
    expect(r, "/readyz?verbose", LOCAL, "200", "[+]lag ok\n[+]disk ok\nreadyz check passed\n");
    expect(r, "/readyz/nothing", LOCAL, "404", "");
    expect(r, "/metrics", "Host: any.example.com\r\n", "200", "\nsynced_followers 1.0\n");
    expect(r, "/metrics", LOCAL, "200",
           "\nreeve_learner_synced{sid=\"2\",role=\"participant\",} 1.0");
    r->n->storage.log_full = true;
    expect(r, "/readyz", LOCAL, "500", "[-]disk failed: there is no space");
    expect(r, "/readyz?exclude=disk", LOCAL, "200", "ok");
    r->n->storage.log_full = false;
    r->n->admin.lag_zxid = INT64_MAX;
    r->n->admin.lag_since = mono_add_ms(r->f->env.now, -6000);
    expect(r, "/readyz/lag", LOCAL, "500", "[-]lag failed: a transaction has been waiting");
    r->n->admin.lag_zxid = 0;
    (void)follower;
    nrig_free(&r);
}

static void snapshots(void **state)
{
    (void)state;
    struct nrig *r = leader("admin.rateLimiterIntervalInMS=100000\n");
    nrig_lead(r, 2);
    expect(r, "/commands/snapshot", LOCAL, "401", "Auth info is missing for the command");
    expect(r, "/commands/snapshot", LOCAL "Authorization: digest\r\n", "401", "Not authenticated");
    expect(r, "/commands/snapshot", LOCAL "Authorization: digest a:b\r\n", "200", "\r\n\r\nZKSN");
    expect(r, "/commands/snapshot", LOCAL "Authorization: ip\r\n", "429", "snapshot");
    nrig_pass(r, 100);
    expect(r, "/commands/snapshot?streaming=false", LOCAL "Authorization: ip\r\n", "200",
           "last_zxid: 0x0");
    // A client that leaves while its snapshot is taken.
    nrig_pass(r, 100);
    uint32_t c = nrig_accept(r, PORT);
    r->hold_jobs = true;
    nrig_put(r, c,
             SLICE_LIT("GET /commands/snapshot HTTP/1.1\r\n" LOCAL "Authorization: ip\r\n\r\n"));
    nrig_hang_up(r, c);
    r->hold_jobs = false;
    nrig_pass(r, 50);
    assert_true(admin_port_is_idle(&r->n->admin));
    assert_int_equal(fake_env_open_fds(r->f), 0);
    nrig_free(&r);
}

static void a_port_that_is_taken(void **state)
{
    (void)state;
    struct nrig *r = leader("admin.serverPort=2181\n"); // that of the clients
    assert_true(fake_env_logged(r->f, "the admin server does not run: localhost:2181: in use"));
    nrig_lead(r, 2);
    nrig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_without_a_role),
        cmocka_unit_test(foreign_pages),
        cmocka_unit_test(health),
        cmocka_unit_test(snapshots),
        cmocka_unit_test(a_port_that_is_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// Which reports decide where a mirror has ended. The test answers the link's requests in the place
// of two brokers, of which the second leads the mirror's only partition.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/metadata/links.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { BROKERS = 2, EPOCH = 5, SINCE_MS = 1000 };

static struct metadata_response_broker brokers[BROKERS] = {
    {.node_id = 6, .host = SLICE_LIT("127.0.0.1"), .port = 9091},
    {.node_id = 7, .host = SLICE_LIT("127.0.0.1"), .port = 9092}};

static void respond(struct krig *r, uint32_t conn, struct slice request, struct kmirror_cut report)
{
    struct api_versions_response_api_key keys[] = {{KAPI_metadata, 0, 12},
                                                   {KAPI_describe_links, 0, 0}};
    struct api_versions_response versions = {.api_keys = keys, .api_keys_n = 2};
    struct metadata_response metadata = {.brokers = brokers, .brokers_n = BROKERS};
    struct describe_links_partition p = {.settled = report.offset, .settled_epoch = report.epoch};
    struct describe_links_mirror mirror = {.topic = SLICE_LIT("t"),
                                           .since_ms = SINCE_MS,
                                           .partition_count = 1,
                                           .partitions = &p,
                                           .partitions_n = 1};
    struct describe_links_link link = {.mirrors = &mirror, .mirrors_n = 1};
    struct describe_links_response links = {.links = &link, .links_n = 1};

    struct kin in = kin_of(request);
    struct kapi_header h;
    kapi_get_header(&in, &h);
    const void *response = h.key == KAPI_api_versions ? (void *)&versions
                           : h.key == KAPI_metadata   ? (void *)&metadata
                                                      : &links;
    struct buf out = {0};
    buf_put_i32(&out, 0);
    kapi_put_response_header(&out, kapi_find(h.key), h.version, h.correlation);
    kmsg_encode(&out, kapi_response_form(kapi_find(h.key), h.version), response);
    be32_put(out.p, (uint32_t)out.n - 4);
    krig_bytes(r, conn, buf_slice(&out));
    buf_fini(&out);
}

static void serve_a_second(struct krig *r, const struct kmirror_cut reports[BROKERS])
{
    int broker_of[FAKE_CONNS] = {0};
    for (int ms = 0; ms < 1000; ms += 10) {
        krig_pass_ms(r, 10);
        for (int i = 0; i < BROKERS; i++) {
            broker_of[krig_dialed(r, (uint16_t)brokers[i].port)] = i;
        }
        for (uint32_t conn = 1; conn < FAKE_CONNS; conn++) {
            struct fake_conn *c = &r->f->net.conns[conn];
            if (c->used && c->read < c->sent.n) {
                struct slice frame = slice_skip(buf_slice(&c->sent), c->read);
                c->read += 4 + be32_get(frame.p);
                respond(r, conn, slice_skip(frame, 4), reports[broker_of[conn]]);
            }
        }
    }
}

static void tell_ending_mirror(struct krig *r)
{
    struct kcluster_setting link[] = {{SLICE_LIT(KLINK_CLIENT), SLICE_LIT("unused")},
                                      {SLICE_LIT(KLINK_CLUSTER_ID), SLICE_LIT("source")},
                                      {SLICE_LIT(KLINK_PAUSED), SLICE_LIT("true")}};
    struct kmirror m = {.state = KMIRROR_ENDING, .link = SLICE_LIT("dr"), .id = {"t"}};
    struct kcluster_change *c = kcluster_change_new(KCLUSTER_CONFIGURE_ENTITY, 0);
    kmirror_put(c, SLICE_LIT("t"), &m, SINCE_MS);
    r->leader_epoch = EPOCH;
    krig_topic(r, "t", 1);
    krig_tell_entity(r, KLINKS_FOLDER "dr", link, 3);
    krig_tell_entity(r, KMIRRORS_FOLDER "t", c->topic.settings, c->topic.settings_n);
    kcluster_change_free(&c);
}

static const char *stored_end(struct krig *r)
{
    for (size_t i = 0; i < r->asks_n; i++) {
        const struct kcluster_topic *t = &r->asks[i]->topic;
        for (int32_t k = 0; k < t->settings_n; k++) {
            if (slice_eq_str(t->settings[k].key, "ends")) {
                return arena_fmt(&r->mem, "%.*s", SLICE_ARG(t->settings[k].value));
            }
        }
    }
    return "none";
}

static void test_only_the_present_leader_reports_the_end(void **state)
{
    (void)state;
    static const struct {
        struct kmirror_cut reports[BROKERS];
        const char *end;
    } cases[] = {
        {{{-1, 0}, {20, EPOCH}}, "20"},
        {{{10, EPOCH - 1}, {20, EPOCH}}, "20"},   // a deposed leader has copied less
        {{{10, 0}, {20, EPOCH}}, "20"},           // it names no epoch
        {{{10, EPOCH - 1}, {-1, 0}}, "none"},     // the leader is not ready
        {{{-1, 0}, {10, EPOCH - 2}}, "none"},     // it has not learned that it leads again
        {{{30, EPOCH + 1}, {20, EPOCH}}, "none"}, // the link has not learned of the next leader
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct krig *r = krig_new("");
        tell_ending_mirror(r);
        serve_a_second(r, cases[i].reports);
        assert_string_equal(stored_end(r), cases[i].end);
        krig_free(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_present_leader_reports_the_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

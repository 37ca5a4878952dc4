// SPDX-License-Identifier: Apache-2.0
//
// The timeline of one broker: what it keeps, its file, and its copies. The test plays the others.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/limits.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

#define PATH "/kafka/" KTIMELINE_FILE

enum { SELF = 7, PORTS = 9100, FLOOD = 40000 };

static struct krig *r;

static int set_up(void **state)
{
    (void)state;
    r = krig_new("");
    r->keeps_timeline = true;
    krig_crash(r, false);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    krig_free(&r);
    return 0;
}

static void report(enum kevent_kind kind, const char *principal, const char *topic)
{
    struct kevent e = {.kind = kind,
                       .principal = slice_str(principal),
                       .object_type = SLICE_LIT("topic"),
                       .object = slice_str(topic),
                       .text = SLICE_LIT("something has happened")};
    r->b->loop.events.put(r->b->loop.events.owner, &e);
}

static const struct list_events_response *list(struct list_events_request q)
{
    uint32_t conn = krig_connect(r);
    q.max_events = q.max_events ? q.max_events : INT32_MAX;
    q.until_ms = q.until_ms ? q.until_ms : -1;
    krig_ask(r, conn, KAPI_list_events, 0, 1, &q);
    const struct list_events_response *a = krig_answer(r, conn, KAPI_list_events, 0, 1);
    assert_int_equal(a->error_code, KERR_NONE);
    krig_disconnect(r, conn);
    return a;
}

// The objects of the test's events, the newest first.
static const char *objects(struct list_events_request q)
{
    q.object_type = SLICE_LIT("topic");
    const struct list_events_response *a = list(q);
    const char *text = "";
    for (int32_t i = 0; i < a->events_n; i++) {
        text = arena_fmt(&r->mem, "%s%.*s", text, SLICE_ARG(a->events[i].object));
    }
    return arena_fmt(&r->mem, "%s%s", text, a->has_more ? "+" : "");
}

#define OBJECTS(...) objects((struct list_events_request){__VA_ARGS__})

// Broker 9 sends its event number `sequence`.
static int16_t receive_from(const char *cluster_id, const char *category, const char *topic,
                            int64_t sequence, int64_t time_ms)
{
    struct buf b = {0};
    kmsg_encode(&b, (struct kmsg_form){&kmsg_timeline_event, 0, true},
                &(struct timeline_event){.time_ms = time_ms,
                                         .broker_id = 9,
                                         .process = 9,
                                         .sequence = sequence,
                                         .category = slice_str(category),
                                         .kind = SLICE_LIT("of_a_later_release"),
                                         .object_type = SLICE_LIT("topic"),
                                         .object = slice_str(topic),
                                         .text = SLICE_LIT("")});
    struct slice events[] = {SLICE_LIT("no event"), buf_slice(&b)};
    uint32_t conn = krig_connect(r);
    krig_ask(r, conn, KAPI_copy_events, 0, 1,
             &(struct copy_events_request){events, 2, slice_str(cluster_id)});
    const struct copy_events_response *a = krig_answer(r, conn, KAPI_copy_events, 0, 1);
    krig_disconnect(r, conn);
    buf_fini(&b);
    return a->error_code;
}

static void receive(const char *category, const char *topic, int64_t sequence, int64_t time_ms)
{
    assert_int_equal(receive_from("cluster", category, topic, sequence, time_ms), KERR_NONE);
}

// ---- entries

static void events_are_filtered_and_known_ones_are_dropped(void **state)
{
    (void)state;
    int64_t began = r->f->env.wall.ms;
    report(KEVENT_healing_began, "User:ann", "a");
    krig_pass_ms(r, 10);
    report(KEVENT_finding_began, "User:bob", "b");
    report(KEVENT_healing_ended, NULL, "c");
    receive("unheard", "x", 1, began + 5);
    receive("unheard", "x", 1, began + 5);
    assert_string_equal(OBJECTS(0), "cbxa");
    assert_string_equal(OBJECTS(.max_events = 2), "cb+");
    assert_string_equal(OBJECTS(.since_ms = began + 5), "cbx");
    assert_string_equal(OBJECTS(.until_ms = began + 5), "xa");
    assert_string_equal(OBJECTS(.principal = SLICE_LIT("User:bob")), "b");
    assert_string_equal(OBJECTS(.object = SLICE_LIT("c")), "c");
    assert_string_equal(OBJECTS(.search = SLICE_LIT("happened")), "cba");
    struct slice kinds[] = {SLICE_LIT("problem"), SLICE_LIT("healing_began")};
    assert_string_equal(OBJECTS(.kinds = kinds, .kinds_n = 2), "ba");
    const struct timeline_event *b =
        list((struct list_events_request){.object = SLICE_LIT("b")})->events;
    struct timeline_mark seen = {b->process, b->sequence};
    assert_string_equal(OBJECTS(.seen = &seen, .seen_n = 1), "cx");
}

static void a_long_name_is_cut_and_still_found(void **state)
{
    (void)state;
    char *name = arena_fmt(&r->mem, "%511s\xc3\xa9%30000s", "", "");
    report(KEVENT_healing_began, name, name);
    const struct list_events_response *a =
        list((struct list_events_request){.object = slice_str(name), .principal = slice_str(name)});
    assert_int_equal(a->events_n, 1);
    assert_int_equal(a->events->object.n, 511);
}

static void a_flood_pushes_out_only_its_own(void **state)
{
    (void)state;
    report(KEVENT_finding_began, "User:eve", "category");
    report(KEVENT_healing_ended, "User:eve", "kind");
    report(KEVENT_healing_began, "User:ann", "principal");
    report(KEVENT_healing_began, "User:eve", "own");
    for (int i = 0; i < FLOOD; i++) {
        report(KEVENT_healing_began, "User:eve", "flood");
        report(KEVENT_healing_waits, arena_fmt(&r->mem, "User:%d", i), "crowd");
        if (i % 1000 == 0) {
            krig_turn(r);
            assert_true(fake_env_peek(r->f, PATH).n < 2 * KLIMIT_TIMELINE_BYTES);
        }
    }
    report(KEVENT_healing_began, "User:eve", "last");
    krig_pass_ms(r, 1000);
    krig_crash(r, true);
    static const char *const kept[] = {"category", "kind", "principal", "last"};
    for (size_t i = 0; i < sizeof(kept) / sizeof(*kept); i++) {
        assert_string_equal(OBJECTS(.object = slice_str(kept[i])), kept[i]);
    }
    assert_string_equal(OBJECTS(.object = SLICE_LIT("own")), "");
    assert_in_range(r->b->timeline.entries.shelves[KEVENT_HEALING].bytes, KLIMIT_TIMELINE_BYTES / 2,
                    KLIMIT_TIMELINE_BYTES);
}

static void events_of_a_wrong_clock_go_first(void **state)
{
    (void)state;
    r->f->env.wall.ms += INT64_C(10) * 365 * 86400 * 1000;
    for (int i = 0; i < FLOOD; i++) {
        report(KEVENT_healing_began, NULL, "future");
    }
    r->f->env.wall.ms -= INT64_C(10) * 365 * 86400 * 1000;
    for (int i = 0; i < FLOOD; i++) {
        report(KEVENT_healing_began, NULL, "p");
    }
    assert_string_equal(OBJECTS(.max_events = 1), "p+");
}

static void events_of_a_wrong_clock_do_not_hide_the_present(void **state)
{
    (void)state;
    for (int i = 1; i <= 5; i++) {
        receive("change", arena_fmt(&r->mem, "%d", i), i, r->f->env.wall.ms + 86400000);
    }
    assert_string_equal(OBJECTS(.max_events = 4), "5432+");
    report(KEVENT_healing_began, NULL, "a");
    assert_string_equal(OBJECTS(.max_events = 4), "543a+");
    report(KEVENT_healing_began, NULL, "b");
    report(KEVENT_healing_began, NULL, "c");
    assert_string_equal(OBJECTS(.max_events = 4), "54cb+");
    assert_string_equal(OBJECTS(.max_events = 7), "5432cba+");
    assert_string_equal(OBJECTS(0), "54321cba");
}

static void a_topic_finds_the_events_that_name_its_partitions(void **state)
{
    (void)state;
    kevent_report(&r->b->loop, (struct kevent){.kind = KEVENT_isr_shrunk},
                  "broker 2 left the ISR of 3 partitions: a-0, old-pay-1-0, pay.v2-12");
    kevent_report(&r->b->loop, (struct kevent){.kind = KEVENT_group_deleted}, "deletes group g-1");
    static const char *const topics[] = {"a", "old-pay-1", "pay.v2", "pay", "old-pay", "v2", "g"};
    for (size_t i = 0; i < sizeof(topics) / sizeof(*topics); i++) {
        struct list_events_request q = {.object_type = SLICE_LIT("topic"),
                                        .object = slice_str(topics[i])};
        assert_int_equal(list(q)->events_n, i < 3);
    }
}

// ---- the file

static void the_events_of_another_cluster_stay_out(void **state)
{
    (void)state;
    assert_int_equal(receive_from("other", "change", "x", 1, 1), KERR_INCONSISTENT_CLUSTER_ID);
    struct ktimeline *t = &r->b->timeline;
    ktimeline_file_fini(&t->file);
    ktimeline_file_init(&t->file, &r->b->store, &t->entries, "other");
    report(KEVENT_healing_began, NULL, "a");
    krig_pass_ms(r, 1000);
    krig_pass_ms(r, 1000);
    assert_string_equal(OBJECTS(0), "a");
    assert_int_equal(t->file.written, t->entries.arrivals);
    assert_true(fake_env_peek(r->f, PATH).n > 0);
    krig_crash(r, false);
    assert_string_equal(OBJECTS(0), "");
}

static void the_file_outlasts_crashes_and_damage(void **state)
{
    (void)state;
    report(KEVENT_healing_began, NULL, "a");
    krig_turn(r);
    report(KEVENT_healing_began, NULL, "DAMAGED");
    receive("change", "c", 1, r->f->env.wall.ms + 1);
    krig_crash(r, false);
    assert_string_equal(OBJECTS(0), "cDAMAGEDa");
    krig_pass_ms(r, 2);
    for (const char *name = "d"; *name <= 'e'; name = arena_fmt(&r->mem, "%c", *name + 1)) {
        report(KEVENT_healing_began, NULL, name);
        krig_turn(r);
    }
    krig_pass_ms(r, 1000);
    krig_crash(r, true);
    assert_string_equal(OBJECTS(0), "edcDAMAGEDa");

    struct slice file = arena_copy(&r->mem, fake_env_peek(r->f, PATH));
    uint8_t *at = (uint8_t *)(uintptr_t)file.p;
    while (memcmp(at, "DAMAGED", 7) != 0) {
        at++;
    }
    *at ^= 1;
    fake_env_plant(r->f, PATH, slice_head(file, file.n - 1));
    krig_crash(r, false);
    assert_string_equal(OBJECTS(0), "dca");
}

static void a_full_disk_only_delays_the_file(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) { // a replacement, and then an append
        r->f->next_write = ERR_NOSPACE;
        report(KEVENT_healing_began, NULL, "a");
        krig_end_round(r);
        while (r->f->next_write) {
            assert_true(krig_run_work(r, ENV_WORK_WAIT));
        }
        assert_true(fake_env_logged(r->f, "cannot write the timeline's file"));
        assert_null(fake_env_peek(r->f, PATH ".tmp").p);
        assert_false(r->b->store.dirs_failed[0]);
        krig_pass_ms(r, 10000);
    }
    krig_crash(r, true);
    assert_string_equal(OBJECTS(0), "aa");
}

static void an_idle_timeline_writes_nothing(void **state)
{
    (void)state;
    report(KEVENT_healing_began, NULL, "a");
    krig_pass_ms(r, 1000);
    krig_pass_ms(r, 1000);
    uint64_t calls = r->f->calls;
    ktimeline_run(&r->b->timeline);
    assert_false(r->b->timeline.file.runs);
    assert_false(r->b->timeline.file.sync_pause.place);
    assert_int_equal(r->f->calls, calls);
}

// ---- copies

// The brokers 5 to 10. `racks` has a letter for each, and `restarted` has a new epoch.
static void tell_brokers(const char *racks, int32_t restarted)
{
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&u->mem, 6 * sizeof(*all));
    for (int32_t i = 0; i < 6; i++) {
        struct kcluster_endpoint *e = arena_alloc(&u->mem, sizeof(*e));
        *e = (struct kcluster_endpoint){.listener = SLICE_LIT("PLAINTEXT"),
                                        .host = SLICE_LIT("127.0.0.1"),
                                        .port = PORTS + 5 + i};
        all[i] = (struct kcluster_broker){.id = 5 + i,
                                          .epoch = 5 + i == restarted,
                                          .rack = racks ? slice_of(racks + i, 1) : SLICE_NULL,
                                          .endpoints = e,
                                          .endpoints_n = 1};
    }
    u->brokers = all;
    u->brokers_n = 6;
    krig_tell(r, u);
    krig_turn(r);
}

// Takes the broker's next request on a connection, and responds. NULL: there is none.
static const void *respond(uint32_t conn, int16_t key, const void *response)
{
    struct fake_conn *c = &r->f->net.conns[conn];
    if (c->read == c->sent.n) {
        return NULL;
    }
    const struct kapi *api = kapi_find(key);
    struct kin in = kin_of(arena_copy(&r->mem, slice_skip(buf_slice(&c->sent), c->read + 4)));
    c->read = c->sent.n;
    struct kapi_header head;
    kapi_get_header(&in, &head);
    assert_int_equal(head.key, key);
    void *request = arena_alloc(&r->mem, api->request->size);
    kmsg_decode(&in, kapi_request_form(api, 0), SIZE_MAX, &r->mem, request);
    struct buf b = {0};
    buf_put_i32(&b, 0);
    kapi_put_response_header(&b, api, 0, head.correlation);
    kmsg_encode(&b, kapi_response_form(api, 0), response);
    be32_put(b.p, (uint32_t)b.n - 4);
    krig_bytes(r, conn, buf_slice(&b));
    buf_fini(&b);
    krig_turn(r);
    return request;
}

static uint32_t accept_as(int32_t id, bool takes_copies)
{
    uint32_t conn = krig_dialed(r, (uint16_t)(PORTS + id));
    assert_int_not_equal(conn, 0);
    struct api_versions_response_api_key key = {.api_key = takes_copies ? KAPI_copy_events
                                                                        : KAPI_metadata};
    assert_non_null(respond(conn, KAPI_api_versions,
                            &(struct api_versions_response){.api_keys = &key, .api_keys_n = 1}));
    return conn;
}

// The objects of the test's events that come on a connection.
static const char *copies(uint32_t conn)
{
    const char *text = "";
    for (const struct copy_events_request *q;
         (q = respond(conn, KAPI_copy_events, &(struct copy_events_response){0}));) {
        for (int32_t i = 0; i < q->events_n; i++) {
            struct kentry *e = kentry_decode(q->events[i]);
            if (slice_eq_str(e->event.object_type, "topic")) {
                text = arena_fmt(&r->mem, "%s%.*s", text, SLICE_ARG(e->event.object));
            }
            mem_free(e);
        }
    }
    return text;
}

static void a_new_neighbour_gets_all_and_then_only_own_events(void **state)
{
    (void)state;
    report(KEVENT_healing_began, NULL, "a");
    receive("change", "x", 1, 1);
    tell_brokers(NULL, -1);
    assert_int_equal(fake_net_dials(&r->f->net), 2);
    uint32_t next = accept_as(8, true), previous = accept_as(6, true);
    assert_string_equal(copies(next), "ax");
    receive("change", "y", 2, 2);
    assert_string_equal(copies(next), "");
    report(KEVENT_healing_began, NULL, "b");
    krig_turn(r);
    assert_string_equal(copies(next), "b");
    assert_string_equal(copies(previous), "axb");
    tell_brokers(NULL, 8);
    assert_string_equal(copies(accept_as(8, true)), "axyb");
    assert_string_equal(copies(previous), "");
    assert_int_equal(fake_net_dials(&r->f->net), 0);
}

static void others_stand_in_for_kafka_and_for_a_silent_broker(void **state)
{
    (void)state;
    report(KEVENT_healing_began, NULL, "a");
    tell_brokers(NULL, -1);
    assert_string_equal(copies(accept_as(8, false)), "");
    assert_string_equal(copies(accept_as(9, true)), "a");
    uint32_t silent = accept_as(6, true);
    krig_pass_ms(r, 5000);
    assert_true(krig_is_closed(r, silent));
    krig_disconnect(r, silent);
    assert_string_equal(copies(accept_as(5, true)), "a");
    krig_pass_ms(r, 1000);
    assert_string_equal(copies(accept_as(6, true)), "a");
    assert_int_equal(fake_net_dials(&r->f->net), 0);
}

// Otherwise a replaced broker behind one of Kafka would get nothing until the next own event.
static void a_neighbour_is_tried_without_an_own_event(void **state)
{
    (void)state;
    tell_brokers(NULL, -1);
    receive("change", "x", 1, 1);
    assert_string_equal(copies(accept_as(8, false)), "");
    assert_string_equal(copies(accept_as(9, true)), "x");
}

static void one_copy_leaves_the_rack(void **state)
{
    (void)state;
    report(KEVENT_healing_began, NULL, "a");
    tell_brokers("aaaaab", -1);
    assert_int_equal(fake_net_dials(&r->f->net), 3);
    assert_string_equal(copies(accept_as(10, true)), "a");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(events_are_filtered_and_known_ones_are_dropped),
        TEST(a_long_name_is_cut_and_still_found),
        TEST(a_flood_pushes_out_only_its_own),
        TEST(events_of_a_wrong_clock_go_first),
        TEST(events_of_a_wrong_clock_do_not_hide_the_present),
        TEST(a_topic_finds_the_events_that_name_its_partitions),
        TEST(the_events_of_another_cluster_stay_out),
        TEST(the_file_outlasts_crashes_and_damage),
        TEST(a_full_disk_only_delays_the_file),
        TEST(an_idle_timeline_writes_nothing),
        TEST(a_new_neighbour_gets_all_and_then_only_own_events),
        TEST(others_stand_in_for_kafka_and_for_a_silent_broker),
        TEST(a_neighbour_is_tried_without_an_own_event),
        TEST(one_copy_leaves_the_rack),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

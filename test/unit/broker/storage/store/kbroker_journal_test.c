// SPDX-License-Identifier: Apache-2.0
//
// flush.messages with the journal of a directory: what is shared, and what a power cut leaves.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

#define FLUSH   "log.flush.interval.messages=1\n"
#define JOURNAL "/kafka/reeve-journal"

enum { TOPICS = 8 };

struct world {
    struct krig *r;
    uint32_t conns[TOPICS];
    int64_t ends[TOPICS]; // as acknowledged
};

static const char *const names[TOPICS] = {"a", "b", "c", "d", "e", "f", "g", "h"};
static size_t syncs;
static enum err (*real_sync)(struct env *e, int fd);

static enum err count_sync(struct env *e, int fd)
{
    syncs++;
    return real_sync(e, fd);
}

static void send_to_all(struct world *w)
{
    for (int i = 0; i < TOPICS; i++) {
        krig_send_record(w->r, w->conns[i], names[i], "value");
    }
}

static void expect_responses(struct world *w)
{
    for (int i = 0; i < TOPICS; i++) {
        const struct produce_response_partition *p = krig_produced(w->r, w->conns[i]);
        assert_int_equal(p->error_code, KERR_NONE);
        assert_int_equal(p->base_offset, w->ends[i]++);
    }
}

static void produce_to_all(struct world *w, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        send_to_all(w);
        krig_turn(w->r);
        expect_responses(w);
    }
}

static void open_all(struct world *w)
{
    for (int i = 0; i < TOPICS; i++) {
        krig_topic(w->r, names[i], 1);
        w->conns[i] = krig_connect(w->r);
    }
}

// The first append makes the journal, and the second the log's mark.
static struct world begin(const char *properties)
{
    struct world w = {.r = krig_new(properties)};
    real_sync = w.r->f->ops.file_sync;
    w.r->f->ops.file_sync = count_sync;
    open_all(&w);
    produce_to_all(&w, 2);
    syncs = 0;
    return w;
}

static const struct kreplica *replica_of(const struct world *w, int i)
{
    return ktopics_get(&w->r->b->meta.topics, slice_str(names[i]))->replicas[0];
}

static void cut_power_and_check(struct world *w)
{
    crashdisk_crash_after(w->r->f->disk, 1);
    krig_crash(w->r, true);
    open_all(w);
    for (int i = 0; i < TOPICS; i++) {
        assert_int_equal(replica_of(w, i)->log.state.end, w->ends[i]);
    }
}

static void many_logs_share_a_sync(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    produce_to_all(&w, 10);
    assert_int_equal(syncs, 2 * 10); // the first entry of a round begins a write at once
    cut_power_and_check(&w);
    assert_null(fake_env_peek(w.r->f, JOURNAL).p);
    krig_free(&w.r);
}

static void an_append_costs_one_file_call(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    uint64_t before = w.r->f->calls;
    produce_to_all(&w, 1);
    assert_int_equal(w.r->f->calls - before, TOPICS + 2 * syncs); // each sync follows a write
    cut_power_and_check(&w);
    krig_free(&w.r);
}

static void an_entry_has_the_records_of_earlier_jobs(void **state)
{
    (void)state;
    struct world w = begin("log.flush.interval.messages=2\nlog.segment.bytes=100000\n");
    produce_to_all(&w, 10);
    assert_true(w.r->b->store.journals.v[0].writes_ended > 0);
    cut_power_and_check(&w);
    krig_free(&w.r);
}

// As if the last write had had the records of a follower.
static void gather(const struct world *w)
{
    w->r->b->store.journals.v[0].gathers = true;
}

static void a_followers_write_waits_for_the_appends_in_progress(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    produce_to_all(&w, 1);
    syncs = 0;
    gather(&w);
    produce_to_all(&w, 1);
    assert_int_equal(syncs, 1);
    cut_power_and_check(&w);
    krig_free(&w.r);
}

static void a_write_does_not_wait_for_an_append_that_hangs(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    produce_to_all(&w, 1);
    gather(&w);
    send_to_all(&w);
    krig_end_round(w.r);
    assert_true(krig_run_work(w.r, ENV_WORK_SHORT));
    krig_end_round(w.r);
    assert_false(krig_run_work(w.r, ENV_WORK_URGENT));
    krig_pass(w.r, 1);
    krig_end_round(w.r);
    assert_true(krig_run_work(w.r, ENV_WORK_URGENT));
    krig_end_round(w.r);
    assert_true(krig_has_answer(w.r, w.conns[0]));
    krig_turn(w.r);
    expect_responses(&w);
    krig_free(&w.r);
}

static void records_are_not_committed_before_the_sync(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    send_to_all(&w);
    krig_run_short_jobs(w.r);
    for (int i = 0; i < TOPICS; i++) {
        assert_false(krig_has_answer(w.r, w.conns[i]));
        const struct kpart *core = &replica_of(&w, i)->core;
        assert_int_equal(core->log.end, 3); // for followers
        assert_int_equal(core->high_watermark, 2);
    }
    krig_turn(w.r);
    expect_responses(&w);
    krig_free(&w.r);
}

static void a_half_is_used_again_when_its_logs_are_synced(void **state)
{
    (void)state;
    for (int rounds = 5; rounds < 60; rounds += 3) {
        struct world w = begin(FLUSH "log.segment.bytes=8192\n");
        produce_to_all(&w, rounds);
        assert_true(syncs < (size_t)rounds * TOPICS / 2);
        assert_true(rounds < 30 || w.r->b->store.journals.v[0].lap > 5);
        cut_power_and_check(&w);
        krig_free(&w.r);
    }
}

static void logs_are_synced_one_by_one_when_the_journal_fails(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\n");
    send_to_all(&w);
    krig_run_short_jobs(w.r);
    send_to_all(&w); // these wait for the next write
    krig_run_short_jobs(w.r);
    w.r->f->next_write = ERR_IO;
    krig_turn(w.r);
    expect_responses(&w);
    expect_responses(&w);
    assert_true(fake_env_logged(w.r->f, "the journal in /tmp/kafka-logs has failed"));
    syncs = 0;
    produce_to_all(&w, 1);
    assert_int_equal(syncs, TOPICS);
    cut_power_and_check(&w);
    krig_free(&w.r);
}

static void a_disk_without_room_for_the_journal_still_takes_records(void **state)
{
    (void)state;
    struct world w = {.r = krig_new(FLUSH)};
    crashdisk_set_capacity(w.r->f->disk, 1 << 20);
    open_all(&w);
    produce_to_all(&w, 3);
    assert_null(fake_env_peek(w.r->f, JOURNAL).p);
    cut_power_and_check(&w);
    krig_free(&w.r);
}

static void a_new_topic_does_not_get_the_entries_of_a_deleted_one(void **state)
{
    (void)state;
    struct world w = begin(FLUSH "log.segment.bytes=100000\nlog.segment.delete.delay.ms=0\n");
    produce_to_all(&w, 5);
    krig_topic_with(w.r, &(struct kcluster_topic){
                             .name = slice_str(names[0]), .partitions_n = 1, .deleting = true});
    krig_topic_gone(w.r, names[0]);
    krig_topic(w.r, names[0], 1);
    w.ends[0] = 0;
    produce_to_all(&w, 3);
    cut_power_and_check(&w);
    krig_free(&w.r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_logs_share_a_sync),
        cmocka_unit_test(an_append_costs_one_file_call),
        cmocka_unit_test(an_entry_has_the_records_of_earlier_jobs),
        cmocka_unit_test(a_followers_write_waits_for_the_appends_in_progress),
        cmocka_unit_test(a_write_does_not_wait_for_an_append_that_hangs),
        cmocka_unit_test(records_are_not_committed_before_the_sync),
        cmocka_unit_test(a_half_is_used_again_when_its_logs_are_synced),
        cmocka_unit_test(logs_are_synced_one_by_one_when_the_journal_fails),
        cmocka_unit_test(a_disk_without_room_for_the_journal_still_takes_records),
        cmocka_unit_test(a_new_topic_does_not_get_the_entries_of_a_deleted_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

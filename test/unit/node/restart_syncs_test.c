// SPDX-License-Identifier: Apache-2.0
//
// Counts the syncs in a row that a member needs to start, to catch up, and to log a burst. On a
// slow disk they are all of its time.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/disk_kit.h"
#include "test/support/node_rig.h"

static struct env_ops plain;
static int syncs, in_a_row;
static int failing; // the number of the sync that fails; 0: none

static enum err count_file_sync(struct env *e, int fd)
{
    in_a_row++;
    return ++syncs == failing ? ERR_IO : plain.file_sync(e, fd);
}

static enum err count_sync_dir(struct env *e, const char *path)
{
    in_a_row++;
    return ++syncs == failing ? ERR_IO : plain.sync_dir(e, path);
}

static void count_longest(struct env *e, size_t n, void (*each)(void *ctx, size_t i), void *ctx)
{
    (void)e;
    int before = in_a_row, longest = before;
    for (size_t i = 0; i < n; i++) {
        in_a_row = before;
        each(ctx, i);
        longest = in_a_row > longest ? in_a_row : longest;
    }
    in_a_row = longest;
}

static void count_on(struct fake_env *f)
{
    plain = f->ops;
    f->ops.file_sync = count_file_sync;
    f->ops.sync_dir = count_sync_dir;
    f->ops.fan_out = count_longest;
    syncs = in_a_row = failing = 0;
}

static struct dkit *member_with_a_log(struct dkit *k, const char *log_dir)
{
    k->cfg.member = true;
    k->cfg.data_log_dir = log_dir;
    assert_int_equal(dkit_open(k), ERR_OK);
    dkit_append_n(k, 3);
    count_on(k->f);
    return k;
}

static void end_process(struct dkit *k)
{
    dkit_close(k);
    fake_env_reboot(k->f, false);
}

static void a_restart_waits_for_one_sync(void **state)
{
    struct dkit *k = member_with_a_log(*state, DKIT_DIR);
    end_process(k);
    assert_int_equal(dkit_open(k), ERR_OK);
    assert_int_equal(in_a_row, 1);
    assert_int_equal(syncs, 6);
}

// Apache's server creates the next log before it syncs the former one.
static void the_log_before_an_empty_one_is_synced(void **state)
{
    struct dkit *k = member_with_a_log(*state, DKIT_DIR);
    end_process(k);
    fake_env_plant(k->f, DKIT_V2 "/log.4", SLICE_LIT(""));
    syncs = in_a_row = 0;
    assert_int_equal(dkit_open(k), ERR_OK);
    assert_int_equal(syncs - in_a_row, 6 - 1);
}

static void a_restart_needs_each_sync_of_both_folders(void **state)
{
    struct dkit *k = member_with_a_log(*state, "/logs");
    for (failing = 1; failing <= 9; failing++) {
        end_process(k);
        syncs = in_a_row = 0;
        assert_int_equal(dkit_open(k), failing <= 8 ? ERR_IO : ERR_OK);
        assert_int_equal(in_a_row, 1);
    }
    failing = 0;
}

static void a_batch_beyond_the_zeros_waits_for_one_sync(void **state)
{
    struct dkit *k = member_with_a_log(*state, DKIT_DIR);
    while (disk_backlog(k->disk) <= fake_env_peek(k->f, DKIT_V2 "/log.1").n) {
        dkit_append(k);
    }
    disk_flush(k->disk);
    assert_true(dkit_job(k, ENV_LANE_LOG));
    assert_int_equal(k->logged, k->appended);
    assert_int_equal(in_a_row, 1);
}

static void no_batch_waits_for_a_filler_on_a_slow_disk(void **state)
{
    struct dkit *k = member_with_a_log(*state, DKIT_DIR);
    for (int i = 1; i <= 100; i++) {
        dkit_append(k);
        disk_flush(k->disk);
        fake_env_pass_ms(k->f, 2500);
        assert_true(dkit_job(k, ENV_LANE_LOG));
        dkit_turn(k);
        assert_int_equal(k->logged, k->appended);
        assert_int_equal(in_a_row, i);
    }
}

// A learner of epoch 1 has started, and gets what it has missed packet by packet.
static struct nrig *catch_up(int64_t sid, int64_t epoch, int missed, uint32_t *leader)
{
    struct fake_env *f = fake_env_new(7);
    fake_env_plant(f, DKIT_V2 "/acceptedEpoch", SLICE_LIT("1"));
    fake_env_plant(f, DKIT_V2 "/currentEpoch", SLICE_LIT("1"));
    struct nrig *r = nrig_new_on(f, sid, 3, 1, "preAllocSize=0\n");
    for (int64_t voter = 2; voter <= 3; voter++) {
        if (voter < sid) {
            r->votes[voter] = nrig_dialed(r, (uint16_t)(NRIG_ELECTION + voter));
        }
        nrig_note(r, voter,
                  (struct note){.state = voter == 3 ? NOTE_LEADING : NOTE_FOLLOWING,
                                .leader = 3,
                                .peer_epoch = 1});
    }
    nrig_pass(r, 250);
    count_on(f);
    uint32_t conn = *leader = nrig_dialed(r, NRIG_QUORUM + 3);
    nrig_expect(r, conn, sid == 4 ? QPACKET_OBSERVERINFO : QPACKET_FOLLOWERINFO, NULL);
    nrig_send_record(r, conn, QPACKET_LEADERINFO, zxid_of_epoch(epoch), &record_leader_info,
                     &(struct leader_info){QPACKET_PROTOCOL}, SLICE_NULL);
    nrig_expect(r, conn, QPACKET_ACKEPOCH, NULL);
    nrig_send(r, conn, QPACKET_DIFF, 0, SLICE_NULL);
    for (int i = 1; i <= missed; i++) {
        struct buf b = {0};
        dkit_entry(&b, zxid_of_epoch(1) + i);
        nrig_send(r, conn, QPACKET_PROPOSAL, zxid_of_epoch(1) + i, buf_slice(&b));
        nrig_send(r, conn, QPACKET_COMMIT, zxid_of_epoch(1) + i, SLICE_NULL);
        buf_fini(&b);
    }
    return r;
}

static void send_newleader(struct nrig *r, uint32_t conn, int64_t epoch)
{
    struct buf text = {0};
    members_fmt(&text, r->n->membership.committed, MEMBERS_WIRE);
    nrig_send(r, conn, QPACKET_NEWLEADER, zxid_of_epoch(epoch), buf_slice(&text));
    buf_fini(&text);
}

static int syncs_to_join(int64_t epoch, int missed)
{
    uint32_t conn;
    struct nrig *r = catch_up(1, epoch, missed, &conn);
    send_newleader(r, conn, epoch);
    nrig_expect(r, conn, QPACKET_ACK, NULL);
    int counted = in_a_row;
    nrig_free(&r);
    return counted;
}

static void an_unchanged_epoch_needs_no_sync(void **state)
{
    (void)state;
    assert_int_equal(syncs_to_join(1, 0), 0);
    assert_int_equal(syncs_to_join(2, 0), 2);
}

static void missed_writes_are_one_batch(void **state)
{
    (void)state;
    assert_int_equal(syncs_to_join(1, 20), 2); // the new log and its name
}

static void an_observer_serves_before_its_syncs(void **state)
{
    (void)state;
    uint32_t conn;
    struct nrig *r = catch_up(4, 2, 3, &conn);
    r->hold_jobs = true;
    send_newleader(r, conn, 2);
    nrig_expect(r, conn, QPACKET_ACK, NULL);
    nrig_send(r, conn, QPACKET_UPTODATE, 0, SLICE_NULL);
    assert_true(r->n->role.serving);
    assert_false(r->n->storage.saving_epoch);     // the log comes first
    assert_int_equal(r->n->storage.kin.epoch, 2); // or it would take the voters to be ahead
    r->hold_jobs = false;
    nrig_go(r);
    assert_true(slice_eq_str(fake_env_peek(r->f, DKIT_V2 "/currentEpoch"), "2"));
    assert_true(r->n->role.serving);
    nrig_free(&r);
}

static void an_observer_that_may_become_a_voter_waits(void **state)
{
    (void)state;
    uint32_t conn;
    struct qpacket k;
    struct nrig *r = catch_up(4, 2, 3, &conn);
    r->hold_jobs = true;
    nrig_send(r, conn, QPACKET_NEWLEADER, zxid_of_epoch(2),
              SLICE_LIT("server.3=h3:2003:3003:participant\nserver.4=h4:2004:3004:participant\n"
                        "version=100000004"));
    assert_false(nrig_next(r, conn, &k));
    r->hold_jobs = false;
    nrig_go(r);
    nrig_expect(r, conn, QPACKET_ACK, NULL);
    nrig_free(&r);
}

#define WITH_KIT(test) cmocka_unit_test_setup_teardown(test, dkit_setup, dkit_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_KIT(a_restart_waits_for_one_sync),
        WITH_KIT(the_log_before_an_empty_one_is_synced),
        WITH_KIT(a_restart_needs_each_sync_of_both_folders),
        WITH_KIT(a_batch_beyond_the_zeros_waits_for_one_sync),
        WITH_KIT(no_batch_waits_for_a_filler_on_a_slow_disk),
        cmocka_unit_test(an_unchanged_epoch_needs_no_sync),
        cmocka_unit_test(missed_writes_are_one_batch),
        cmocka_unit_test(an_observer_serves_before_its_syncs),
        cmocka_unit_test(an_observer_that_may_become_a_voter_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

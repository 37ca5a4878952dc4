// SPDX-License-Identifier: Apache-2.0
//
// db.autocreate=false: a server without data, with and without the file that says that it is empty
// on purpose.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/disk_kit.h"
#include "test/support/node_rig.h"

#define MARKER "/data/initialize"

static bool is_there(struct dkit *k, const char *path)
{
    return !slice_is_null(fake_env_peek(k->f, path));
}

static void expecting_data(struct dkit *k, bool member)
{
    dkit_init(k, 5);
    k->cfg.expect_data = true;
    k->cfg.member = member;
}

// ---- one server ---------------------------------------------------------------------------------

static void a_server_alone_does_not_start_empty(void **state)
{
    (void)state;
    struct dkit k;
    expecting_data(&k, false);
    assert_int_equal(dkit_open(&k), ERR_NOTFOUND);
    assert_true(fake_env_logged(k.f, "make the file /data/initialize"));
    assert_false(dkit_exists(&k, "snapshot.0"));
    fake_env_reboot(k.f, false);
    fake_env_plant(k.f, MARKER, SLICE_LIT(""));
    assert_int_equal(dkit_open(&k), ERR_OK);
    assert_true(dkit_exists(&k, "snapshot.0"));
    assert_false(is_there(&k, MARKER));
    dkit_close(&k);
    fake_env_reboot(k.f, true);
    assert_int_equal(dkit_open(&k), ERR_OK); // now there is data, although the tree is empty
    dkit_fini(&k);
}

static void the_marker_counts_in_either_folder(void **state)
{
    (void)state;
    static const char *const places[] = {"/data/initialize", "/logs/initialize"};
    for (int i = 0; i < 2; i++) {
        struct dkit k;
        expecting_data(&k, false);
        k.cfg.data_log_dir = "/logs";
        fake_env_plant(k.f, places[i], SLICE_LIT(""));
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_false(is_there(&k, places[i]));
        dkit_fini(&k);
    }
}

// Every start removes the file, so that it does not hide a later loss of data.
static void the_marker_goes_with_any_start(void **state)
{
    (void)state;
    for (int expect = 0; expect < 2; expect++) {
        struct dkit k;
        dkit_init(&k, 5);
        assert_int_equal(dkit_open(&k), ERR_OK);
        dkit_append_n(&k, 3);
        dkit_close(&k);
        fake_env_reboot(k.f, false);
        fake_env_plant(k.f, MARKER, SLICE_LIT(""));
        k.cfg.expect_data = expect;
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_int_equal(tree_zxid(k.tree), 3);
        dkit_close(&k);
        fake_env_reboot(k.f, true);
        assert_false(is_there(&k, MARKER));
        dkit_fini(&k);
    }
}

// If the power fails at any point of the first start, the next one starts without a new file.
static void a_first_start_that_is_cut_short(void **state)
{
    (void)state;
    bool done = false;
    for (uint64_t call = 1; !done; call++) {
        struct dkit k;
        expecting_data(&k, false);
        fake_env_plant(k.f, MARKER, SLICE_LIT(""));
        crashdisk_crash_after(k.f->disk, call);
        done = dkit_open(&k) == ERR_OK && !crashdisk_is_down(k.f->disk);
        dkit_close(&k);
        fake_env_reboot(k.f, true);
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_false(is_there(&k, MARKER));
        dkit_fini(&k);
    }
}

// ---- a member -----------------------------------------------------------------------------------

static void a_member_starts_blank(void **state)
{
    (void)state;
    struct dkit k;
    expecting_data(&k, true);
    for (int i = 0; i < 2; i++) { // a second start changes nothing
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_true(disk_is_blank(k.disk));
        assert_false(dkit_exists(&k, "snapshot.0"));
        dkit_close(&k);
        fake_env_reboot(k.f, true);
    }
    fake_env_plant(k.f, MARKER, SLICE_LIT(""));
    assert_int_equal(dkit_open(&k), ERR_OK);
    assert_false(disk_is_blank(k.disk));
    dkit_fini(&k);
}

static struct slice wire_snapshot(struct nrig *r, struct buf *file)
{
    struct tree *other = dkit_tree(&r->f->env.log);
    dkit_snapshot(other, file); // the leader sends it without the header and the seal of the file
    tree_free(&other);
    file->n -= 13;
    qpacket_put_signature(file);
    return slice_skip(buf_slice(file), 16);
}

static void expect_vote(struct nrig *r, int64_t zxid, int64_t epoch)
{
    struct note n;
    assert_true(nrig_next_note(r, 2, &n));
    assert_int_equal(n.state, NOTE_LOOKING);
    assert_int_equal(n.leader, 1);
    assert_int_equal(n.zxid, zxid);
    assert_int_equal(n.peer_epoch, epoch);
}

// The other servers have a leader. Joins it up to this opening packet.
static uint32_t join(struct nrig *r, enum qpacket_type opening)
{
    struct leader_info info = {QPACKET_PROTOCOL};
    struct qpacket k;
    nrig_note(r, 2, (struct note){.state = NOTE_LEADING, .leader = 2, .zxid = 7, .peer_epoch = 1});
    nrig_note(r, 3,
              (struct note){.state = NOTE_FOLLOWING, .leader = 2, .zxid = 7, .peer_epoch = 1});
    assert_int_equal(r->n->role.run, RUN_FOLLOWING);
    uint32_t conn = nrig_dialed(r, NRIG_QUORUM + 2);
    nrig_expect(r, conn, QPACKET_FOLLOWERINFO, NULL);
    nrig_send_record(r, conn, QPACKET_LEADERINFO, zxid_of_epoch(2), &record_leader_info, &info,
                     SLICE_NULL);
    nrig_expect(r, conn, QPACKET_ACKEPOCH, &k);
    assert_int_equal(k.zxid, -1);
    struct slice want = SLICE_LIT("\xff\xff\xff\xff");
    assert_true(slice_eq(k.data, want));
    nrig_send(r, conn, opening, zxid_of_epoch(1) + 7, SLICE_NULL);
    return conn;
}

static void who_lost_its_data_has_no_vote_until_it_is_in_sync(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, "db.autocreate=false\nreadonlymode.enabled=true\n");
    struct buf file = {0}, text = {0};
    nrig_vote_conn(r, 2);
    nrig_vote_conn(r, 3);
    expect_vote(r, -1, -1);
    for (int64_t sid = 2; sid <= 3; sid++) { // both vote for this server
        nrig_note(r, sid, (struct note){.leader = 1, .zxid = 0, .peer_epoch = 0});
    }
    nrig_pass(r, 6000);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    assert_false(r->n->clients.mode == SERVE_READ_ONLY);
    assert_true(fake_env_logged(r->f, "this server has no vote"));

    uint32_t conn = join(r, QPACKET_DIFF);
    assert_false(nrig_open(r, conn)); // only a whole snapshot replaces the lost data
    nrig_pass(r, 50);
    conn = join(r, QPACKET_SNAP);
    nrig_put(r, conn, wire_snapshot(r, &file));
    members_fmt(&text, r->n->membership.committed, MEMBERS_WIRE);
    nrig_send(r, conn, QPACKET_NEWLEADER, zxid_of_epoch(2), buf_slice(&text));
    nrig_expect(r, conn, QPACKET_ACK, NULL);
    assert_false(r->n->role.serving);
    nrig_send(r, conn, QPACKET_UPTODATE, 0, SLICE_NULL);
    assert_true(r->n->role.serving);
    assert_false(disk_is_blank(r->n->storage.disk));

    nrig_hang_up(r, conn);
    nrig_pass(r, 50);
    struct note n, last = {0};
    while (nrig_next_note(r, 2, &n)) {
        last = n;
    }
    assert_int_equal(last.zxid, zxid_of_epoch(1) + 7);
    assert_int_equal(last.peer_epoch, 2);
    buf_fini(&file);
    buf_fini(&text);
    nrig_free(&r);
}

// The snapshot may be older than what this server had acknowledged before the loss.
static void a_snapshot_alone_gives_no_vote(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, "db.autocreate=false\n");
    struct buf file = {0};
    nrig_vote_conn(r, 2);
    nrig_vote_conn(r, 3);
    uint32_t conn = join(r, QPACKET_SNAP);
    nrig_put(r, conn, wire_snapshot(r, &file));
    nrig_pass(r, 50);
    assert_true(fake_env_logged(r->f, "received and installed"));
    nrig_hang_up(r, conn);
    nrig_pass(r, 50);
    struct note n, last = {0};
    while (nrig_next_note(r, 2, &n)) {
        last = n;
    }
    assert_int_equal(last.zxid, -1);
    assert_true(slice_eq_str(fake_env_peek(r->f, "/data/version-2/currentEpoch"), "-1"));
    buf_fini(&file);
    nrig_free(&r);
}

// Leader 2 opens the synchronisation in this epoch. Returns the zxid that the server has reported.
static int64_t be_offered(struct nrig *r, int64_t epoch, enum qpacket_type opening, int64_t zxid)
{
    struct leader_info info = {QPACKET_PROTOCOL};
    struct qpacket k;
    struct buf file = {0};
    for (int64_t sid = 2; sid <= 3; sid++) {
        nrig_note(r, sid,
                  (struct note){.state = sid == 2 ? NOTE_LEADING : NOTE_FOLLOWING,
                                .leader = 2,
                                .zxid = 7,
                                .peer_epoch = epoch});
    }
    uint32_t conn = nrig_dialed(r, NRIG_QUORUM + 2);
    nrig_expect(r, conn, QPACKET_FOLLOWERINFO, NULL);
    nrig_send_record(r, conn, QPACKET_LEADERINFO, zxid_of_epoch(epoch), &record_leader_info, &info,
                     SLICE_NULL);
    nrig_expect(r, conn, QPACKET_ACKEPOCH, &k);
    nrig_send(r, conn, opening, zxid, SLICE_NULL);
    if (opening == QPACKET_SNAP) {
        nrig_put(r, conn, wire_snapshot(r, &file));
    }
    nrig_pass(r, 50);
    if (nrig_open(r, conn)) {
        nrig_hang_up(r, conn);
    }
    nrig_pass(r, 1000);
    buf_fini(&file);
    return k.zxid;
}

// The leader does not know how far this server was, and may send a snapshot from before that.
static void an_older_snapshot_after_a_failed_truncation_gives_no_vote(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, NULL);
    nrig_vote_conn(r, 2);
    nrig_vote_conn(r, 3);
    be_offered(r, 2, QPACKET_SNAP, zxid_of_epoch(1) + 7);
    assert_int_equal(be_offered(r, 3, QPACKET_TRUNC, zxid_of_epoch(1) + 5), zxid_of_epoch(1) + 7);
    assert_int_equal(be_offered(r, 4, QPACKET_SNAP, zxid_of_epoch(1) + 2), 0);
    struct note n, last = {0};
    while (nrig_next_note(r, 2, &n)) {
        last = n;
    }
    assert_int_equal(last.zxid, -1);
    assert_true(slice_eq_str(fake_env_peek(r->f, "/data/version-2/currentEpoch"), "-1"));
    nrig_free(&r);
}

static void a_part_of_the_lost_data_gives_no_vote_after_a_restart(void **state)
{
    (void)state;
    struct dkit k;
    expecting_data(&k, true);
    fake_env_plant(k.f, MARKER, SLICE_LIT(""));
    assert_int_equal(dkit_open(&k), ERR_OK);
    for (int i = 0; i < 3; i++) {
        dkit_close(&k);
        fake_env_reboot(k.f, true);
        if (i == 0) {
            fake_env_plant(k.f, "/data/version-2/acceptedEpoch", SLICE_LIT("2"));
            fake_env_plant(k.f, "/data/version-2/currentEpoch", SLICE_LIT("-1"));
        } else if (i == 2) {
            fake_env_plant(k.f, MARKER, SLICE_LIT(""));
        }
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_int_equal(disk_is_blank(k.disk), i < 2);
    }
    dkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_alone_does_not_start_empty),
        cmocka_unit_test(the_marker_counts_in_either_folder),
        cmocka_unit_test(the_marker_goes_with_any_start),
        cmocka_unit_test(a_first_start_that_is_cut_short),
        cmocka_unit_test(a_member_starts_blank),
        cmocka_unit_test(who_lost_its_data_has_no_vote_until_it_is_in_sync),
        cmocka_unit_test(a_snapshot_alone_gives_no_vote),
        cmocka_unit_test(an_older_snapshot_after_a_failed_truncation_gives_no_vote),
        cmocka_unit_test(a_part_of_the_lost_data_gives_no_vote_after_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

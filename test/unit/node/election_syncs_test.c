// SPDX-License-Identifier: Apache-2.0
//
// Counts the syncs in a row that an election waits for. A leader and a follower are connected, and
// only their syncs take time.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/node_rig.h"

struct side {
    struct nrig *r;
    uint32_t conn;
};

static struct env_ops plain;
static int syncs;

static enum err count_file_sync(struct env *e, int fd)
{
    syncs++;
    return plain.file_sync(e, fd);
}

static enum err count_sync_dir(struct env *e, const char *path)
{
    syncs++;
    return plain.sync_dir(e, path);
}

static struct nrig *start(int64_t sid, const char *epoch)
{
    struct fake_env *f = fake_env_new(7);
    plain = f->ops;
    f->ops.file_sync = count_file_sync;
    f->ops.sync_dir = count_sync_dir;
    fake_env_plant(f, "/data/version-2/acceptedEpoch", slice_str(epoch));
    fake_env_plant(f, "/data/version-2/currentEpoch", slice_str(epoch));
    struct nrig *r = nrig_new_on(f, sid, 3, 0, NULL);
    r->hold_jobs = true;
    nrig_elect(r, 2);
    return r;
}

static bool deliver(struct side from, struct side to)
{
    struct slice bytes = nrig_sent(from.r, from.conn);
    from.r->f->net.conns[from.conn].read += bytes.n;
    if (bytes.n) {
        nrig_put(to.r, to.conn, bytes);
    }
    return bytes.n > 0;
}

// Returns the number of their syncs.
static int run_jobs(struct nrig *r)
{
    syncs = 0;
    r->hold_jobs = false;
    nrig_go(r);
    r->hold_jobs = true;
    return syncs;
}

static int syncs_after_epoch(const char *epoch)
{
    struct side leader = {.r = start(2, epoch)}, follower = {.r = start(1, epoch)};
    leader.conn = nrig_accept(leader.r, NRIG_QUORUM + 2);
    follower.conn = nrig_dialed(follower.r, NRIG_QUORUM + 2);
    int in_a_row = 0;
    while (!follower.r->n->role.serving) {
        if (!deliver(follower, leader) && !deliver(leader, follower)) {
            int a = run_jobs(leader.r), b = run_jobs(follower.r);
            assert_true(a + b > 0);
            in_a_row += a > b ? a : b;
        }
    }
    nrig_free(&leader.r);
    nrig_free(&follower.r);
    return in_a_row;
}

static void an_election_waits_for_two_syncs(void **state)
{
    (void)state;
    assert_int_equal(syncs_after_epoch("1"), 2);
    assert_int_equal(syncs_after_epoch("4710"), 2);
}

static void it_waits_no_longer_if_several_digits_change(void **state)
{
    (void)state;
    assert_int_equal(syncs_after_epoch("9"), 2);
    assert_int_equal(syncs_after_epoch("19"), 2);
    assert_int_equal(syncs_after_epoch("999"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_election_waits_for_two_syncs),
        cmocka_unit_test(it_waits_no_longer_if_several_digits_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

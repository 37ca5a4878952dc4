// SPDX-License-Identifier: Apache-2.0
//
// Deletions and reassignments while a member is down.
#include "kctl_rules.h"

// A letter for each of the brokers from 1 on: `c` cleans up, `o` does not, and `-` is no member.
static void members(const char *kinds)
{
    struct kcluster_broker all[IDS];
    int32_t n = 0;
    for (int32_t i = 0; kinds[i]; i++) {
        all[n] = (struct kcluster_broker){.id = i + 1, .cleans_up = kinds[i] == 'c'};
        n += kinds[i] != '-';
    }
    step((struct kctl_event){.type = KCTL_MEMBERS, .members = {all, n}});
}

static void test_for_whom_a_deletion_waits(void **state)
{
    static const struct {
        const char *members;
        bool has_id, ends;
    } cases[] = {{"ccc", true, true},  {"ooc", true, true},   {"cc-", true, true},
                 {"cco", true, false}, {"ccc", false, false}, {"cc-", false, false},
                 {"", true, false}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        setup(state);
        brokers(3, "3");
        rig.topic.id[0] = cases[i].has_id;
        rig.topic.deleting = true;
        feed_topic();
        members(cases[i].members);
        assert_int_equal(rig.removed, cases[i].ends);
        teardown(state);
    }
}

static void test_a_suspect_gets_a_removal(void **state)
{
    (void)state;
    members("ccc");
    rig.topic.id[0] = 1;
    rig.topic.deleting = rig.silent = true;
    feed_topic();
    step((struct kctl_event){.type = KCTL_SENT, .sent = {1, 10, true}});
    step((struct kctl_event){.type = KCTL_SENT, .sent = {2, 20, true}});
    assert_int_equal(rig.removed, 0);
    struct kctl_registration all[] = {{.id = 1, .epoch = 10},
                                      {.id = 2, .epoch = 20},
                                      {.id = 3, .epoch = 30, .health.verdict = KEVIDENCE_SILENT}};
    struct kctl_out out = {0};
    kctl_step(rig.c, &(struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3},
              &out);
    const struct kctl_write *w = &out.actions[0].write;
    assert_int_equal(out.actions[0].type, KCTL_WRITE);
    assert_int_equal(w->type, KCTL_REMOVE);
    assert_true(w->skips_brokers);
    assert_int_equal(w->removals_n, 1);
    assert_int_equal(w->removals->broker, 3);
    assert_int_equal(w->removals->version, -1);
    assert_int_equal(w->removals->partitions_n, 1);
    kctl_out_fini(&out);
}

static void test_a_reassignment_adds_only_members(void **state)
{
    (void)state;
    struct kcluster_target to = {
        .topic = SLICE_LIT("t"), .replicas = (int32_t[]){1, 2, 4}, .replicas_n = 3};
    struct kctl_event request = {.type = KCTL_REASSIGN, .targets = &to, .targets_n = 1};
    members("ccc");
    step(request);
    assert_int_equal(rig.adding[0].n, 0);
    members("cccc");
    step(request);
    assert_int_equal(rig.adding[0].n, 1);
    assert_int_equal(rig.isr[0].n, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_for_whom_a_deletion_waits),
        RULE(test_a_suspect_gets_a_removal),
        RULE(test_a_reassignment_adds_only_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

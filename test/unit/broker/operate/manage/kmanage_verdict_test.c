// SPDX-License-Identifier: Apache-2.0
//
// The health of partitions, and the verdict on a cluster.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/findings.h"
#include "broker/operate/manage/cluster.h"
#include "test/support/kclient_rig.h"

static enum kmanage_health health_of(struct kmanage_partition p, int32_t min_isr)
{
    enum kmanage_health h;
    struct kmanage_topic t = {
        .partitions = &p, .health = &h, .partitions_n = 1, .min_isr = min_isr};
    kmanage_topic_judge(&t);
    assert_int_equal(kmanage_topic_health(&t), h);
    return h;
}

static void partitions(void **state)
{
    (void)state;
    static const struct {
        int32_t leader, replicas, adding, isr, min_isr;
        enum kmanage_health health;
    } cases[] = {
        {1, 3, 0, 3, 2, KMANAGE_HEALTHY},
        {1, 3, 0, 2, 2, KMANAGE_UNDER_REPLICATED},
        {1, 3, 0, 1, -1, KMANAGE_UNDER_REPLICATED},
        {1, 3, 0, 1, 2, KMANAGE_BELOW_MIN_ISR},
        {-1, 3, 0, 1, 2, KMANAGE_OFFLINE},
        {1, 1, 0, 1, 2, KMANAGE_HEALTHY}, // it has all the replicas that it can have
        {1, 4, 1, 3, 2, KMANAGE_HEALTHY}, // a reassignment
        {1, 4, 1, 2, 2, KMANAGE_UNDER_REPLICATED},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kmanage_partition p = {.leader = cases[i].leader,
                                      .replicas_n = cases[i].replicas,
                                      .adding_n = cases[i].adding,
                                      .isr_n = cases[i].isr};
        assert_int_equal(health_of(p, cases[i].min_isr), cases[i].health);
    }
}

static void expect(struct kmanage_cluster *c, enum kmanage_verdict verdict, const char *summary)
{
    kmanage_cluster_judge(c);
    assert_string_equal(c->summary, summary);
    assert_int_equal(c->verdict, verdict);
    arena_fini(&c->task.mem);
    c->findings = NULL;
    c->findings_n = 0;
}

static void disks(void **state)
{
    (void)state;
    struct kmanage_disk d = {.total_bytes = -1, .free_bytes = -1};
    struct kmanage_broker b = {.id = 7, .disks = &d, .disks_n = 1};
    struct kmanage_cluster c = {.brokers = &b, .brokers_n = 1};
    expect(&c, KMANAGE_WELL, "1 broker, 0 topics, 0 partitions");
    d = (struct kmanage_disk){.total_bytes = 1000, .free_bytes = 50, .is_cordoned = true};
    expect(&c, KMANAGE_WELL, "1 broker, 0 topics, 0 partitions");
    d.free_bytes = 49;
    expect(&c, KMANAGE_DEGRADED, "broker 7 has a nearly full disk");
    d = (struct kmanage_disk){.total_bytes = -1, .free_bytes = -1, .has_failed = true};
    expect(&c, KMANAGE_DEGRADED, "broker 7 has a failed disk");
}

static void control(void **state)
{
    (void)state;
    struct kmanage_voter voters[] = {
        {.id = 1}, {.id = 2, .is_down = true}, {.id = 3, .is_down = true}};
    struct kmanage_cluster c = {.quorum = {.nodes = voters, .nodes_n = 3, .voters_n = 2}};
    expect(&c, KMANAGE_DEGRADED, "voter 2 is down");
    c.quorum = (struct kmanage_quorum){.task.failure.code = KERR_REQUEST_TIMED_OUT};
    expect(&c, KMANAGE_FAILING, "the quorum of controllers has no leader that answers");
    c.quorum.task.failure.code = KERR_CLUSTER_AUTHORIZATION_FAILED;
    expect(&c, KMANAGE_WELL, "0 brokers, 0 topics, 0 partitions");
    c.controller = -1;
    expect(&c, KMANAGE_FAILING, "there is no controller");
}

static void many_brokers_stay_one_line(void **state)
{
    (void)state;
    struct kmanage_broker brokers[100];
    for (int32_t i = 0; i < 100; i++) {
        brokers[i] = (struct kmanage_broker){.id = i, .state = KMANAGE_DOWN};
    }
    struct kmanage_cluster c = {.brokers = brokers, .brokers_n = 100, .counts[KMANAGE_OFFLINE] = 2};
    expect(&c, KMANAGE_FAILING,
           "2 partitions are offline; brokers 0, 1, 2, 3, 4, 5, 6, 7 and 92 more are down");
}

static void report(struct kmanage_cluster *c, const char *kind, int8_t severity, const char *text)
{
    struct describe_log_dirs_response_finding f = {slice_str(kind), severity, slice_str(text)};
    kmanage_findings_take(c, 1,
                          &(struct describe_log_dirs_response){.findings = &f, .findings_n = 1});
}

static void a_notice_is_shown_once_and_is_no_problem(void **state)
{
    (void)state;
    struct kmanage_cluster c = {0};
    report(&c, "a", KFINDING_NOTICE, "look\033[2J\n");
    report(&c, "a", KFINDING_NOTICE, "look\033[2J\n");
    assert_int_equal(c.findings_n, 1);
    expect(&c, KMANAGE_WELL, "0 brokers, 0 topics, 0 partitions; look?[2J?");
    assert_int_equal(c.problems_n, 0);
}

static void many_findings_hide_no_worse_one(void **state)
{
    (void)state;
    struct kmanage_cluster c = {0};
    for (int i = 0; i < 2 * KMANAGE_FINDINGS_MAX; i++) {
        report(&c, "a", KFINDING_DEGRADED, arena_fmt(&c.task.mem, "mild %d", i));
    }
    report(&c, "b", KFINDING_FAILING + 1, "grave");
    assert_int_equal(c.findings_n, KMANAGE_FINDINGS_MAX);
    expect(&c, KMANAGE_FAILING, "grave; mild 0");
}

// The voters 4 and 5 follow the leader, and only 4 has the role broker.
static void describe_voters(int16_t key, const void *request, void *response, struct arena *mem)
{
    static struct describe_quorum_response_replica voters[] = {
        {.replica_id = 1}, {.replica_id = 4}, {.replica_id = 5}};
    static struct describe_quorum_response_partition p = {
        .leader_id = 1, .current_voters = voters, .current_voters_n = 3};
    static struct describe_quorum_response_topic t = {
        .topic_name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    (void)mem;
    if (key == KAPI_describe_quorum) {
        voters[1].is_broker = ((const struct describe_quorum_request *)request)->include_roles;
        *(struct describe_quorum_response *)response =
            (struct describe_quorum_response){.topics = &t, .topics_n = 1};
    }
}

static void a_voter_is_down_as_a_broker_until_it_registers(void **state)
{
    (void)state;
    struct kclient_rig *r = kclient_rig_new("1");
    struct kmanage_cluster c = {0};
    r->edit = describe_voters;
    ktask_init(&c.task, r->client, NULL);
    kmanage_cluster_begin(&c);
    kclient_rig_run(r, &c.task.is_done, 60000);
    assert_string_equal(c.summary, "broker 4 is down");
    assert_int_equal(c.findings_n, 1);
    assert_string_equal(c.findings->kind, "broker_down");
    ktask_fini(&c.task);
    kclient_rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(partitions),
        cmocka_unit_test(disks),
        cmocka_unit_test(control),
        cmocka_unit_test(a_voter_is_down_as_a_broker_until_it_registers),
        cmocka_unit_test(many_brokers_stay_one_line),
        cmocka_unit_test(a_notice_is_shown_once_and_is_no_problem),
        cmocka_unit_test(many_findings_hide_no_worse_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

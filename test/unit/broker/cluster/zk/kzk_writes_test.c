// SPDX-License-Identifier: Apache-2.0
//
// The writes of leaders and of the controller share transactions, but each has its own outcome.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"
#include "test/support/client_rig.h"

#define TOPIC "/brokers/topics/t"

enum { PARTITIONS = 300, NO_RESULT = 1000 };

static struct crig *rig;
static struct kzk k;
static struct kcluster_partition states[PARTITIONS];
static struct kzk_topic topic = {.parsed.partitions = states};
static struct arena mem;
static int16_t results[PARTITIONS];

static void take_result(struct env *e, struct env_job *job)
{
    (void)e;
    struct kcluster_update *update = (struct kcluster_update *)job;
    assert_int_equal(results[update->change], NO_RESULT);
    results[update->change] = update->error;
    kcluster_update_free(&update);
}

static const char *state_path(int32_t i)
{
    return arena_fmt(&mem, TOPIC KZ_STATE_OF, i);
}

static void create(const char *path)
{
    assert_int_equal(reeve_create(k.zk, path, "", 0, 0, NULL), REEVE_OK);
}

static int setup(void **state)
{
    (void)state;
    static char root[] = "";
    static const struct env_ops ops = {.post = take_result};
    static struct env env = {.ops = &ops};
    rig = crig_new();
    k = (struct kzk){.zk = crig_client(rig, NULL), .root = root, .env = &env};
    topic.name.name = SLICE_LIT("t");
    knames_init(&k.topics, 1);
    knames_put(&k.topics, &topic.name);
    create(KZ_BROKERS);
    create(KZ_BROKER_IDS);
    create(KZ_TOPICS);
    create(TOPIC);
    create(TOPIC KZ_PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        create(arena_fmt(&mem, TOPIC KZ_PARTITIONS "/%d", i));
        create(state_path(i));
        results[i] = NO_RESULT;
    }
    // The cache has no states, so it sends no reads.
    struct reeve_cache_options o = {0};
    assert_int_equal(reeve_cache_new(&k.caches[KZK_BROKERS], k.zk, KZ_BROKER_IDS, &o), REEVE_OK);
    crig_run(rig);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    crig_free(&rig);
    knames_fini(&k.topics);
    arena_fini(&mem);
    return k.isr_batch || k.isr_in_flight;
}

static void alter(int32_t i, int32_t version, int32_t topic_version, int32_t brokers_version)
{
    struct kcluster_change *c = kcluster_change_new(KCLUSTER_ALTER_ISR, (uint64_t)i);
    struct kcluster_partition *p = arena_zalloc(&c->mem, sizeof(*p));
    p->version = version;
    c->owner = &k;
    c->topic =
        (struct kcluster_topic){.name = SLICE_LIT("t"), .version = topic_version, .partitions = p};
    c->partition = i;
    c->brokers_version = brokers_version;
    kzk_alter_isr(&k, c);
}

static void assert_outcome(int32_t i, bool is_written)
{
    struct reeve_result r;
    assert_int_equal(reeve_get(k.zk, state_path(i), NULL, &r), REEVE_OK);
    assert_int_equal(r.stat.version, is_written);
    assert_int_equal(results[i], is_written ? KERR_NONE : KERR_INVALID_REQUEST);
    reeve_result_fini(&r);
}

static void many_changes_need_few_requests(void **state)
{
    (void)state;
    size_t before = crig_messages(rig, k.zk, CRIG_TO_SERVER);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        alter(i, 0, 0, 0);
    }
    crig_run(rig);
    assert_int_equal(crig_messages(rig, k.zk, CRIG_TO_SERVER) - before, 3);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        assert_outcome(i, true);
    }
}

// In each round the fourth of five changes has one wrong version.
static void an_outdated_change_fails_alone(void **state)
{
    (void)state;
    for (int32_t i = 0; i < 15; i++) {
        alter(i, i == 3, i == 8, i == 13);
        if (i % 5 == 4) {
            crig_run(rig);
        }
    }
    for (int32_t i = 0; i < 15; i++) {
        assert_outcome(i, i % 5 != 3);
    }
}

static void a_lost_response_ends_the_changes_that_wait(void **state)
{
    (void)state;
    crig_cut_after_bytes(rig, k.zk, CRIG_TO_CLIENT, 1);
    alter(0, 0, 0, 0);
    alter(1, 0, 0, 0);
    crig_run(rig);
    assert_int_equal(results[0], KERR_REQUEST_TIMED_OUT);
    assert_int_equal(results[1], KERR_REQUEST_TIMED_OUT);
}

// A new controller checks all states, while their leader changes every second one.
static void many_conflicts_cost_the_controller_one_more_request(void **state)
{
    (void)state;
    static const int32_t id;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        states[i] =
            (struct kcluster_partition){.replicas = &id, .replicas_n = 1, .isr = &id, .isr_n = 1};
    }
    topic.parsed.topic = (struct kcluster_topic){
        .name = topic.name.name, .partitions = states, .partitions_n = PARTITIONS};
    create(KZ_CONTROLLER_EPOCH);
    TAILQ_INIT(&k.dirty);
    TAILQ_INIT(&k.batches);
    k.controller = kctl_new(1);
    struct kctl_registration broker = {.epoch = 1};
    kzk_control(&k, &(struct kctl_event){.type = KCTL_BROKERS, .brokers = &broker, .brokers_n = 1});
    kzk_feed_topic(&k, &topic.parsed.topic, NULL);
    for (int32_t i = 0; i < PARTITIONS; i += 2) {
        alter(i, states[i].version++, 0, 0);
    }
    crig_run(rig);
    size_t before = crig_messages(rig, k.zk, CRIG_TO_SERVER);
    kzk_control(&k, &(struct kctl_event){.type = KCTL_LOADED});
    crig_run(rig);
    assert_int_equal(crig_messages(rig, k.zk, CRIG_TO_SERVER) - before, 2);
    assert_false(kctl_is_busy(k.controller));
    kzk_end_term(&k);
    kctl_out_fini(&k.out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(many_changes_need_few_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(an_outdated_change_fails_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_response_ends_the_changes_that_wait, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(many_conflicts_cost_the_controller_one_more_request, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

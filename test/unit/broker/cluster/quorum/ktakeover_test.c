// SPDX-License-Identifier: Apache-2.0
//
// Whose metadata the nodes of a stopped KRaft cluster take over, and when they refuse.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/files/owner.h"
#include "test/support/ktakeover_rig.h"

#define S(text) SLICE_LIT(text)

static struct ktrig r;
static struct ktrig_node *const node = r.nodes;

static int tear_down(void **state)
{
    (void)state;
    ktrig_fini(&r);
    return 0;
}

static void expect(bool holds, const char *what)
{
    if (!holds) {
        ktrig_print_logs(&r);
        fail_msg("%s", what);
    }
}

#define EXPECT(x) expect(x, #x)

static bool logged(int32_t id, const char *text)
{
    return fake_env_logged(node[id].f, text);
}

static void run_until_logged(int32_t id, const char *text)
{
    for (int i = 0; i < 5000 && !logged(id, text); i++) {
        ktrig_step(&r);
    }
    expect(logged(id, text), text);
}

static void expect_untouched(void)
{
    for (struct ktrig_node *n = node + 1; n <= node + r.n; n++) {
        EXPECT(!ktrig_is_guarded(n, "/m"));
        EXPECT(!ktrig_has_files(n, KTRIG_QUORUM));
    }
}

static void expect_refusal(int32_t id, const char *text)
{
    ktrig_start_all(&r);
    EXPECT(!ktrig_settle(&r));
    expect(logged(id, text), text);
    expect_untouched();
}

static void expect_takeover(void)
{
    ktrig_start_all(&r);
    EXPECT(ktrig_settle(&r));
    for (int32_t id = 1; id <= r.n; id++) {
        EXPECT(node[id].q);
    }
}

static void kill_all(void)
{
    for (int32_t id = 1; id <= r.n; id++) {
        ktrig_kill(&node[id], true);
    }
}

// ---- one node

static void a_controller_that_loses_its_data_does_not_import_again(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    expect_takeover();
    kill_all();
    crashdisk_lose(node[1].f->disk, KTRIG_QUORUM);
    ktrig_start_all(&r);
    run_until_logged(1, "no cluster is founded");
}

static void metadata_of_both_kinds_are_refused(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    fake_env_plant(node[1].f, KTRIG_QUORUM "/version-2/snapshot.800000000", S("x"));
    expect_refusal(1, "but Kafka has used the directories, too");
}

static void a_log_that_has_grown_since_it_was_read_is_not_imported(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    ktrig_start_all(&r);
    ktrig_plant_log(&r, &node[1], KTRIG_OFFSET + 5);
    EXPECT(!ktrig_settle(&r));
    EXPECT(logged(1, "Kafka has written to"));
    EXPECT(ktrig_has_files(&node[1], KTRIG_FOLDER));
}

static void a_controller_that_is_named_as_lost_does_not_import(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    node[1].settings = "takeover.lost.nodes=3,1\n";
    expect_refusal(1, "takeover.lost.nodes names this controller");
}

static void a_controller_without_its_log_says_so(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    crashdisk_lose(node[1].f->disk, KTRIG_FOLDER);
    expect_refusal(1, "/m has no metadata log");
}

static void a_disk_without_room_is_found_before_the_guard(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    crashdisk_set_capacity(node[1].f->disk, crashdisk_used(node[1].f->disk) + 1000);
    expect_refusal(1, "free space");
    crashdisk_set_capacity(node[1].f->disk, UINT64_MAX);
    expect_takeover();
}

static void a_disk_that_fills_up_during_the_wait_is_found_before_the_guard(void **state)
{
    (void)state;
    ktrig_init(&r, "xcc", 1);
    ktrig_start(&node[1]);
    run_until_logged(1, "the takeover waits for node");
    crashdisk_set_capacity(node[1].f->disk, crashdisk_used(node[1].f->disk) + 100000);
    expect_refusal(1, "free space");
    crashdisk_set_capacity(node[1].f->disk, UINT64_MAX);
    expect_takeover();
}

// ---- lost controllers

static void name_as_lost(void)
{
    for (int32_t id = 2; id <= r.n; id++) {
        ktrig_kill(&node[id], false);
        node[id].settings = "takeover.lost.nodes=1\n";
        ktrig_start(&node[id]);
    }
}

// Node 1 has the newest log. After any step it is cut off, with or without the job that it has
// begun, and the others go on without it. Then it returns with its former file.
static void a_controller_that_was_taken_for_lost_serves_no_history_of_its_own(void **state)
{
    (void)state;
    int outcomes[3] = {0};
    for (int steps = 0, is_late = false; !is_late; steps++) {
        ktrig_init(&r, "xcc", (uint64_t)steps);
        ktrig_start_all(&r);
        for (int i = 0; i < steps; i++) {
            ktrig_step(&r);
        }
        is_late = ktrig_serves(&node[2]) && ktrig_serves(&node[3]);
        node[1].is_cut_off = true;
        name_as_lost();
        ktrig_settle(&r);
        bool have_both = logged(1, "imported") && logged(2, "imported");
        node[1].is_cut_off = false;
        EXPECT(ktrig_settle(&r));
        EXPECT(ktrig_serves(&node[2]) && ktrig_serves(&node[3]));
        EXPECT(have_both == !node[1].q);
        if (have_both) {
            EXPECT(logged(1, "was taken over without this node"));
            crashdisk_lose(node[1].f->disk, KTRIG_QUORUM);
            expect_takeover();
        }
        outcomes[logged(1, "imported") + have_both]++;
        if (!is_late) {
            ktrig_fini(&r);
        }
    }
    assert_true(outcomes[0] && outcomes[1] && outcomes[2]);
}

static void brokers_wait_until_most_voters_have_the_import(void **state)
{
    (void)state;
    ktrig_init(&r, "xcccc", 1);
    ktrig_start_all(&r);
    run_until_logged(1, "imported");
    node[3].is_cut_off = node[4].is_cut_off = node[5].is_cut_off = true;
    run_until_logged(1, "until most of Kafka's voters");
    EXPECT(node[1].q->member.voters.n == 2 && !*r.history);
    node[4].is_cut_off = false;
    ktrig_kill(&node[3], false);
    ktrig_kill(&node[5], false);
    EXPECT(ktrig_settle(&r));
    EXPECT(!ktree_data(node[1].q, "/cluster/kraft/voters").p);
}

static void a_node_that_was_taken_for_lost_drops_its_own_import(void **state)
{
    (void)state;
    ktrig_init(&r, "xcc", 1);
    fake_env_plant(node[1].f, "/m/meta.properties",
                   S("version=" PLOG_GUARD "\nnode.id=1\ncluster.id=" KTRIG_CLUSTER));
    fake_env_plant(node[1].f, KTRIG_QUORUM "/version-2/snapshot.800000000", S("x"));
    name_as_lost();
    EXPECT(ktrig_settle(&r));
    expect_takeover();
}

static void a_file_that_leaves_out_voters_is_refused(void **state)
{
    (void)state;
    ktrig_init(&r, "x", 1);
    fake_env_plant(node[1].f, KTRIG_FOLDER "/quorum-state",
                   S("{\"leaderId\":3,\"leaderEpoch\":7,\"votedId\":-1,\"currentVoters\":"
                     "[{\"voterId\":1},{\"voterId\":2},{\"voterId\":3}]}"));
    expect_refusal(1, "Kafka had the voters 1,2,3");
}

// ---- old disks of the controllers

// The broker has crashed, and has no copy of the metadata log.
static struct ktrig_node *begin_with_broker(const char *roles)
{
    ktrig_init(&r, roles, 1);
    if (!node[r.n].is_controller) {
        crashdisk_lose(node[r.n].f->disk, KTRIG_FOLDER);
    }
    return &node[r.n];
}

static void the_folders_of_a_broker_show_that_metadata_are_behind(void **state)
{
    (void)state;
    static const struct {
        const char *folder, *message;
        uint8_t topic;
        int32_t epoch;
    } cases[] = {{"/a/t-0", "t-0 has the leader epoch 42, and not 41", 9, KTRIG_LEADER_EPOCH + 1},
                 {"/b/t-1", "t-1 is unknown", 9, 1},
                 {"/a/t-0", "the topic id CAAAAAAAAAAAAAAAAAAAAA is unknown", 8, 1}};
    static const char *const roles[] = {"cb", "x", "ccx"};
    for (size_t i = 0; i < 9; i++) {
        if (i) {
            ktrig_fini(&r);
        }
        struct ktrig_node *broker = begin_with_broker(roles[i / 3]);
        ktrig_plant_replica(broker, cases[i % 3].folder, cases[i % 3].topic, cases[i % 3].epoch);
        expect_refusal(1, cases[i % 3].message);
        kill_all();
        crashdisk_lose(broker->f->disk, cases[i % 3].folder);
        expect_takeover();
    }
}

static void a_fenced_broker_may_have_folders_of_deleted_topics(void **state)
{
    (void)state;
    ktrig_plant_replica(begin_with_broker("cb"), "/b/gone-0", 8, 99);
    ktrig_apply(&r, (struct kraft_record){KRAFT_FENCE_BROKER_RECORD, .fence = {.broker_id = 2}});
    ktrig_plant_log(&r, &node[1], KTRIG_OFFSET);
    expect_takeover();
}

static void a_broker_may_have_missed_the_last_deletions(void **state)
{
    (void)state;
    struct ktrig_node *broker = begin_with_broker("cb");
    ktrig_plant_replica(broker, "/b/gone-0", 8, 99);
    ktrig_plant_replica(broker, "/b/t-0.0123456789abcdef0123456789abcdef-stray", 7, 99);
    ktrig_apply(&r, (struct kraft_record){KRAFT_TOPIC_RECORD, .topic = {S("gone"), {{8}}}});
    ktrig_plant_log(&r, &node[1], KTRIG_OFFSET);
    struct buf log = {0};
    struct kraft_record removal = {KRAFT_REMOVE_TOPIC_RECORD, .remove_topic = {{{8}}}};
    kraft_batch_encode(&log, KTRIG_OFFSET, KTRIG_EPOCH, 0, &removal, 1);
    fake_env_plant(node[1].f, KTRIG_FOLDER "/00000000000000000090.log", buf_slice(&log));
    buf_fini(&log);
    expect_takeover();
}

static void a_clean_stop_shows_that_metadata_are_behind(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        if (i) {
            ktrig_fini(&r);
        }
        fake_env_plant(begin_with_broker(i ? "x" : "cb")->f, "/b/.kafka_cleanshutdown",
                       S("{\"version\":0,\"brokerEpoch\":91}"));
        expect_refusal(1, "has seen newer metadata than any voter");
    }
}

// Nothing tells the controller of that broker, so it imports.
static void a_broker_refuses_metadata_that_do_not_know_it(void **state)
{
    (void)state;
    struct ktrig_node *broker = begin_with_broker("cb");
    ktrig_apply(&r, (struct kraft_record){KRAFT_UNREGISTER_BROKER_RECORD,
                                          .unregister_broker = {.broker_id = 2}});
    struct kraft_record move = kraft_record_of(KRAFT_PARTITION_CHANGE_RECORD);
    move.partition_change.topic_id.bytes[0] = 9;
    move.partition_change.partition_id = 0;
    move.partition_change.replicas = move.partition_change.isr = (int32_t[]){5};
    move.partition_change.replicas_n = move.partition_change.isr_n = 1;
    move.partition_change.directories = &(struct kmsg_uuid){0};
    move.partition_change.directories_n = 1;
    ktrig_apply(&r, move);
    ktrig_plant_log(&r, &node[1], KTRIG_OFFSET - 10);
    ktrig_start(&node[1]);
    EXPECT(ktrig_settle(&r));
    ktrig_start(broker);
    run_until_logged(2, "give it no replica");
    ktrig_settle(&r);
    EXPECT(!broker->q && !ktrig_is_guarded(broker, "/m") && !ktrig_is_guarded(broker, "/a"));
    crashdisk_lose(broker->f->disk, "/a/t-0");
    ktrig_plant_log(&r, broker, KTRIG_OFFSET - 9);
    ktrig_start(broker);
    run_until_logged(2, "taken over older metadata");
    ktrig_kill(broker, false);
    ktrig_plant_log(&r, broker, KTRIG_OFFSET - 10);
    expect_takeover();
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_controller_that_loses_its_data_does_not_import_again),
        TEST(metadata_of_both_kinds_are_refused),
        TEST(a_log_that_has_grown_since_it_was_read_is_not_imported),
        TEST(a_controller_that_is_named_as_lost_does_not_import),
        TEST(a_controller_without_its_log_says_so),
        TEST(a_disk_without_room_is_found_before_the_guard),
        TEST(a_disk_that_fills_up_during_the_wait_is_found_before_the_guard),
        TEST(a_node_that_was_taken_for_lost_drops_its_own_import),
        TEST(a_file_that_leaves_out_voters_is_refused),
        TEST(the_folders_of_a_broker_show_that_metadata_are_behind),
        TEST(a_fenced_broker_may_have_folders_of_deleted_topics),
        TEST(a_broker_may_have_missed_the_last_deletions),
        TEST(a_clean_stop_shows_that_metadata_are_behind),
        TEST(a_broker_refuses_metadata_that_do_not_know_it),
        TEST(brokers_wait_until_most_voters_have_the_import),
        TEST(a_controller_that_was_taken_for_lost_serves_no_history_of_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

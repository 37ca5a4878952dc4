// SPDX-License-Identifier: Apache-2.0
//
// The rules of the controller, one by one, on a topic "t". Writes take effect at once, unless a
// test lets them fail.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rng.h"
#include "broker/controller/kctl.h"
#include "broker/wire/api.h"

enum { PARTITIONS = 2, IDS = 8 };

struct ids {
    int32_t n, id[IDS];
};

// The znodes, and the controller's actions.
static struct {
    struct kctl *c;
    struct kcluster_topic topic;
    bool unclean, has_elr;
    int32_t min_insync;
    struct kcluster_partition partitions[PARTITIONS];
    struct ids replicas[PARTITIONS], adding[PARTITIONS], removing[PARTITIONS], isr[PARTITIONS];
    struct ids elr[PARTITIONS];
    bool conflict, silent; // the next write; brokers do not respond
    int64_t epochs[IDS];   // of reporting_brokers()
    int writes, removed, reassigned;
    enum kctl_request_type sent[IDS]; // by broker: of partition 0, last
    uint64_t request;                 // the last response
    int16_t error;
    int32_t items_n;
} rig;

static struct ids ids_of(const int32_t *id, int32_t n)
{
    struct ids l = {.n = n};
    for (int32_t i = 0; i < n; i++) { // an empty list may be NULL
        l.id[i] = id[i];
    }
    return l;
}

static void step(struct kctl_event ev);

static void feed_topic(void)
{
    for (int i = 0; i < PARTITIONS; i++) {
        struct kcluster_partition *p = &rig.partitions[i];
        p->replicas = rig.replicas[i].id;
        p->replicas_n = rig.replicas[i].n;
        p->adding = rig.adding[i].id;
        p->adding_n = rig.adding[i].n;
        p->removing = rig.removing[i].id;
        p->removing_n = rig.removing[i].n;
        p->isr = rig.isr[i].id;
        p->isr_n = rig.isr[i].n;
        p->elr = rig.elr[i].id;
        p->elr_n = rig.elr[i].n;
    }
    step((struct kctl_event){.type = KCTL_TOPIC,
                             .topic = &rig.topic,
                             .unclean = rig.unclean,
                             .min_insync = rig.min_insync});
}

static void apply(const struct kctl_write *w)
{
    int i = w->partition;
    rig.writes += w->type == KCTL_STATE;
    assert_true(rig.writes < 20);
    rig.removed += w->type == KCTL_REMOVE;
    rig.reassigned += w->type == KCTL_REASSIGNED;
    if (w->type == KCTL_STATE) {
        assert_int_equal(w->version, rig.partitions[i].version);
        rig.partitions[i].version++;
        rig.partitions[i].leader = w->state.leader;
        rig.partitions[i].forced = w->state.forced;
        rig.partitions[i].leader_epoch = w->state.leader_epoch;
        rig.isr[i] = ids_of(w->state.isr, w->state.isr_n);
        rig.elr[i] = ids_of(w->state.elr, w->state.elr_n);
        rig.partitions[i].elr_since = w->state.elr_since;
    }
    for (i = 0; w->type == KCTL_ASSIGNMENT && i < w->assignment->partitions_n; i++) {
        const struct kcluster_partition *p = &w->assignment->partitions[i];
        rig.replicas[i] = ids_of(p->replicas, p->replicas_n);
        rig.adding[i] = ids_of(p->adding, p->adding_n);
        rig.removing[i] = ids_of(p->removing, p->removing_n);
    }
    rig.topic.version += w->type == KCTL_ASSIGNMENT;
}

static void carry_out(const struct kctl_action *a)
{
    switch (a->type) {
    case KCTL_WRITE: {
        struct kctl_event ev = {
            .type = KCTL_WRITTEN,
            .written = {&a->write, 1, rig.conflict ? KCTL_CONFLICT : KCTL_DONE}};
        if (!rig.conflict) {
            apply(&a->write);
        }
        rig.conflict = false;
        step(ev);
        if (a->write.type == KCTL_ASSIGNMENT) {
            feed_topic();
        }
        break;
    }
    case KCTL_SEND:
        for (int32_t i = 0; i < a->send.items_n; i++) {
            if (a->send.items[i].partition == 0) {
                rig.sent[a->send.broker] = a->send.items[i].request;
            }
        }
        if (!rig.silent) {
            step((struct kctl_event){.type = KCTL_SENT,
                                     .sent = {a->send.broker, a->send.epoch, true}});
        }
        break;
    case KCTL_RESPOND:
        rig.request = a->response.request;
        rig.error = a->response.error;
        rig.items_n = a->response.items_n;
        break;
    }
}

static void step(struct kctl_event ev)
{
    struct kctl_out out = {0};
    if (ev.type == KCTL_BROKERS) {
        ev.has_elr = rig.has_elr;
    }
    kctl_step(rig.c, &ev, &out);
    kctl_check(rig.c);
    for (size_t i = 0; i < out.n; i++) {
        carry_out(&out.actions[i]);
    }
    kctl_out_fini(&out);
}

// Registered are the brokers 1 to n, less those in `dead`. Epochs are 10 times the id.
static void brokers(int32_t n, const char *dead)
{
    struct kctl_registration all[IDS];
    int32_t k = 0;
    for (int32_t id = 1; id <= n; id++) {
        if (!strchr(dead, '0' + id)) {
            all[k++] = (struct kctl_registration){.id = id, .epoch = 10 * id};
        }
    }
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = k});
}

// Begins with brokers 1 to 3 and t, whose partition 0 has the replicas 1, 2, 3.
static int setup(void **state)
{
    (void)state;
    memset(&rig, 0, sizeof(rig));
    rig.c = kctl_new(1);
    rig.topic = (struct kcluster_topic){
        .name = SLICE_LIT("t"), .created = 1, .partitions = rig.partitions, .partitions_n = 1};
    for (int i = 0; i < PARTITIONS; i++) {
        rig.partitions[i] =
            (struct kcluster_partition){.leader = -1, .leader_epoch = -1, .version = -1};
        rig.replicas[i] = (struct ids){3, {1, 2, 3}};
    }
    brokers(3, "");
    feed_topic();
    step((struct kctl_event){.type = KCTL_LOADED});
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kctl_free(&rig.c);
    return 0;
}

static void expect(int32_t leader, int32_t epoch, const char *isr)
{
    char text[IDS + 1] = "";
    for (int32_t i = 0; i < rig.isr[0].n; i++) {
        text[i] = (char)('0' + rig.isr[0].id[i]);
    }
    assert_int_equal(rig.partitions[0].leader, leader);
    assert_int_equal(rig.partitions[0].leader_epoch, epoch);
    assert_string_equal(text, isr);
}

// ---- elections

static void test_a_new_partition_is_led_by_its_first_live_replica(void **state)
{
    (void)state;
    expect(1, 0, "123");
    brokers(3, "1");
    rig.topic.partitions_n = 2;
    rig.topic.version++;
    feed_topic();
    assert_int_equal(rig.partitions[1].leader, 2);
    assert_int_equal(rig.isr[1].n, 2);
}

static void test_who_dies_is_not_in_sync_any_more(void **state)
{
    (void)state;
    brokers(3, "3");
    expect(1, 1, "12");
    brokers(3, "13");
    expect(2, 2, "2");
    brokers(3, "123");
    expect(-1, 3, "2"); // it alone has all records
    brokers(3, "2");
    expect(-1, 3, "2");
    brokers(3, "1");
    expect(2, 4, "2");
}

static void test_an_unclean_election_only_if_allowed(void **state)
{
    (void)state;
    brokers(3, "23");
    brokers(3, "1");
    expect(-1, 2, "1");
    rig.unclean = true;
    feed_topic();
    expect(2, 3, "2");
}

static void test_a_broker_that_was_down_unnoticed_loses_its_place(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 2, .epoch = 20}, {.id = 1, .epoch = 99, .lost = 99}};
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 2});
    expect(2, 1, "2");
    all[0].epoch = all[0].lost = 100;
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 2});
    expect(2, 2, "2"); // nobody else can lead, but in a new epoch
}

static void test_after_a_crash_of_all_only_the_leader_is_in_sync(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 1, .epoch = 98, .lost = 98},
                                      {.id = 2, .epoch = 99, .lost = 99},
                                      {.id = 3, .epoch = 100, .lost = 100}};
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3});
    expect(1, 1, "1");
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all + 1, .brokers_n = 2});
    expect(-1, 2, "1"); // the others have not shown that they have its records
}

// ---- flawed replicas

enum { CRASH_EPOCH = 100 };

// As brokers(), but they report, and those in `crashed` have returned from a crash.
static void reporting_brokers(const char *dead, const char *crashed)
{
    struct kctl_registration all[IDS];
    int32_t n = 0;
    for (int32_t id = 1; id <= 3; id++) {
        int64_t lost = strchr(crashed, '0' + id) ? CRASH_EPOCH + id : 0;
        rig.epochs[id] = lost ? lost : 10 * id + 1;
        if (!strchr(dead, '0' + id)) {
            all[n++] = (struct kctl_registration){
                .id = id, .epoch = rig.epochs[id], .lost = lost, .reports = true};
        }
    }
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = n});
}

static void report_log(int32_t id, struct kcluster_condition c, bool waits)
{
    c.topic = SLICE_LIT("t");
    c.leader_epoch = rig.partitions[0].leader_epoch;
    step((struct kctl_event){.type = KCTL_CONDITIONS,
                             .conditions = {id, rig.epochs[id], waits, &c, 1}});
}

static void report_end(int32_t id, int32_t log_epoch, int64_t end)
{
    report_log(id, (struct kcluster_condition){.log_epoch = log_epoch, .end = end}, true);
}

static void report_flaw(int32_t id, enum kflaw flaw, int64_t end)
{
    report_log(id, (struct kcluster_condition){.flaw = flaw, .log_epoch = -1, .end = end}, false);
}

static void test_a_flawed_replica_gives_way_unless_it_is_the_last(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    reporting_brokers("", "");
    report_flaw(1, KFLAW_FULL, -1);
    expect(2, 1, "23");
    step((struct kctl_event){.type = KCTL_ELECT, .targets = &request, .targets_n = 1});
    expect(2, 1, "23");
    report_flaw(3, KFLAW_DAMAGED, -1);
    expect(2, 2, "2");
    report_flaw(2, KFLAW_FULL, -1);
    expect(2, 2, "2");
}

static void test_a_full_replica_is_preferred_to_one_that_has_crashed(void **state)
{
    (void)state;
    reporting_brokers("", "");
    report_flaw(3, KFLAW_FULL, -1);
    expect(1, 1, "12");
    rig.isr[0] = (struct ids){3, {1, 2, 3}};
    rig.partitions[0].version++;
    rig.silent = rig.conflict = true; // the write that removes it again fails
    feed_topic();
    reporting_brokers("", "12");
    feed_topic();
    expect(3, 2, "3");
}

// Broker 3 is the last in the ISR, and returns with an empty disk.
static void wipe_the_last(const char *dead)
{
    reporting_brokers("12", "");
    reporting_brokers("123", "");
    reporting_brokers(dead, "3");
    report_flaw(3, KFLAW_INCOMPLETE, rig.partitions[0].leader < 0 ? 0 : -1);
    report_flaw(3, KFLAW_INCOMPLETE, 0);
    assert_int_equal(rig.partitions[0].leader, -1);
}

static void test_an_empty_last_replica_waits_for_all_others(void **state)
{
    (void)state;
    wipe_the_last("12");
    reporting_brokers("2", "3");
    report_end(1, 0, 70);
    expect(-1, 4, "3");
    reporting_brokers("", "3");
    report_end(2, 1, 50);
    expect(2, 5, "2"); // the later epoch counts, not the longer log
    assert_false(rig.partitions[0].forced);
}

static void test_a_longer_log_in_an_old_format_loses(void **state)
{
    (void)state;
    wipe_the_last("");
    report_end(1, -1, 70);
    report_end(2, 1, 50);
    expect(2, 3, "2");
}

static void test_a_log_without_epochs_wins_by_committed_records(void **state)
{
    (void)state;
    wipe_the_last("");
    report_log(1, (struct kcluster_condition){.log_epoch = -1, .end = 70, .high_watermark = 70},
               true);
    report_end(2, 1, 50);
    expect(1, 3, "1");
}

static void test_an_unclean_election_takes_the_best_live_log(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    wipe_the_last("1");
    report_end(2, 0, 50);
    expect(-1, 2, "3");
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(2, 3, "2");
}

static void test_an_incomplete_replica_is_forced_if_it_has_the_most(void **state)
{
    (void)state;
    wipe_the_last("");
    report_log(3, (struct kcluster_condition){.flaw = KFLAW_INCOMPLETE, .end = 60}, false);
    report_end(1, 0, 40);
    report_end(2, 0, 50);
    expect(3, 3, "3"); // and stays so while its report still exists
    assert_true(rig.partitions[0].forced);
    report_flaw(3, KFLAW_INCOMPLETE, -1); // of the present epoch: it has not withdrawn the report
    expect(-1, 4, "3");
}

static void test_after_a_crash_of_all_the_longest_log_leads(void **state)
{
    (void)state;
    reporting_brokers("123", "");
    reporting_brokers("23", "1");
    report_end(1, 0, 10);
    reporting_brokers("3", "12");
    report_end(2, 0, 20);
    reporting_brokers("", "123");
    expect(-1, 1, "123");
    report_end(3, 0, 30);
    expect(3, 2, "3");
}

static void test_a_crashed_replica_waits_for_a_while_only(void **state)
{
    (void)state;
    reporting_brokers("123", "");
    reporting_brokers("23", "1");
    report_end(1, 0, 10);
    expect(-1, 1, "123");
    report_log(1, (struct kcluster_condition){.end = 10}, false);
    expect(1, 2, "1");
}

static void test_an_outsider_must_prove_that_it_has_more(void **state)
{
    (void)state;
    reporting_brokers("12", "");
    reporting_brokers("", "3");
    report_end(3, 0, 10);
    report_end(1, 1, 12); // records of a deposed leader, for all that is known
    report_end(2, 0, 10);
    expect(3, 3, "3");
    reporting_brokers("3", "");
    reporting_brokers("", "3");
    report_end(3, 0, 10);
    report_end(2, 0, 10);
    report_log(1, (struct kcluster_condition){.log_epoch = 1, .end = 12, .high_watermark = 11},
               true);
    expect(1, 5, "1");
}

// ---- preferred leaders, and others

static void test_the_preferred_leader_returns(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    struct kctl_event ev = {
        .type = KCTL_PREFER, .targets = &request, .targets_n = 1, .has_znode = true};
    brokers(3, "1");
    expect(2, 1, "23");
    brokers(3, "");
    step(ev);
    expect(2, 1, "23"); // not in sync yet
    rig.isr[0] = (struct ids){3, {2, 3, 1}};
    rig.partitions[0].version++;
    feed_topic();
    step((struct kctl_event){.type = KCTL_BALANCE});
    expect(1, 2, "231");
}

static void test_a_conflict_waits_for_the_stored_state(void **state)
{
    (void)state;
    int writes = rig.writes;
    rig.conflict = true;
    brokers(3, "1");
    brokers(3, "1");
    expect(1, 0, "123");
    assert_int_equal(rig.writes, writes);
    feed_topic();
    expect(2, 1, "23");
}

static void test_a_new_controller_sees_who_has_crashed(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 1, .epoch = 60, .lost = 60},
                                      {.id = 2, .epoch = 70, .lost = 55},
                                      {.id = 3, .epoch = 80, .lost = 30}}; // 3 has a new session
    kctl_free(&rig.c);
    rig.c = kctl_new(1);
    rig.partitions[0].written = 50;
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3});
    feed_topic();
    step((struct kctl_event){.type = KCTL_LOADED});
    expect(3, 1, "3");
}

static void test_an_unclean_election_on_request(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    brokers(3, "23");
    brokers(3, "1");
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(2, 3, "2");
    brokers(3, "12");
    expect(-1, 4, "2"); // the request has counted once
}

static void set_offline(int32_t broker, bool to)
{
    struct kcluster_target replica = {.topic = SLICE_LIT("t")};
    step((struct kctl_event){.type = KCTL_OFFLINE,
                             .offline = {broker, 10 * (int64_t)broker, &replica, to, true}});
}

static void test_a_replica_on_a_failed_disk_does_not_count(void **state)
{
    (void)state;
    rig.sent[1] = KCTL_UPDATE_METADATA;
    step((struct kctl_event){.type = KCTL_RESEND, .sent.broker = 1});
    assert_int_equal(rig.sent[1], KCTL_LEADER_AND_ISR);
    set_offline(1, true);
    expect(2, 1, "23");
    set_offline(3, true);
    set_offline(2, true);
    expect(-1, 3, "2");
    set_offline(2, false);
    expect(2, 4, "2");
    set_offline(2, true);
    brokers(3, "2");
    brokers(3, ""); // with a repaired disk
    expect(2, 6, "2");
}

// ---- requests of brokers

static void test_a_controlled_shutdown(void **state)
{
    (void)state;
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 7, .broker = 1, .epoch = 10}});
    expect(2, 1, "23");
    assert_int_equal(rig.request, 7);
    assert_int_equal(rig.items_n, 0);
    assert_int_equal(rig.sent[1], KCTL_STOP_REPLICA);
    brokers(3, "3");
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 8, .broker = 2, .epoch = 20}});
    expect(2, 2, "2"); // the last one in sync stays
    assert_int_equal(rig.request, 8);
    assert_int_equal(rig.items_n, 1);
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 9, .broker = 2, .epoch = 19}});
    assert_int_equal(rig.error, KERR_STALE_BROKER_EPOCH);
}

static int16_t propose(int32_t broker, int32_t epoch, int32_t version, struct ids isr)
{
    struct kctl_event ev = {.type = KCTL_ALTER_ISR};
    ev.alter.request = 5;
    ev.alter.broker = broker;
    ev.alter.epoch = -1;
    ev.alter.topic = rig.topic.name;
    ev.alter.leader_epoch = epoch;
    ev.alter.version = version;
    ev.alter.isr = isr.id;
    ev.alter.isr_n = isr.n;
    rig.request = 0;
    step(ev);
    assert_int_equal(rig.request, 5);
    return rig.error;
}

static void test_a_leader_changes_the_isr(void **state)
{
    (void)state;
    struct ids two = {2, {1, 2}}, all = {3, {1, 2, 3}};
    assert_int_equal(propose(1, 0, 0, two), KERR_NONE);
    expect(1, 0, "12");                                 // the epoch is the same
    assert_int_equal(propose(1, 0, 0, two), KERR_NONE); // the response was lost
    assert_int_equal(propose(2, 0, 1, all), KERR_FENCED_LEADER_EPOCH);
    assert_int_equal(propose(1, 1, 1, all), KERR_NOT_CONTROLLER);
    assert_int_equal(propose(1, 0, 1, (struct ids){2, {1, 4}}), KERR_INELIGIBLE_REPLICA);
    assert_int_equal(propose(1, 0, 1, (struct ids){1, {2}}), KERR_INVALID_REQUEST);
    expect(1, 0, "12");
    assert_int_equal(propose(1, 0, 0, all), KERR_INVALID_UPDATE_VERSION);
    expect(1, 1, "12"); // it learns the version with a new epoch
}

// ---- replicas

static void test_a_reassignment(void **state)
{
    (void)state;
    int32_t target[] = {4, 2};
    struct kcluster_target request = {.topic = SLICE_LIT("t"), .replicas = target, .replicas_n = 2};
    struct kctl_event ev = {
        .type = KCTL_REASSIGN, .targets = &request, .targets_n = 1, .has_znode = true};
    brokers(4, "");
    step(ev);
    assert_int_equal(rig.replicas[0].n, 4);
    assert_int_equal(rig.adding[0].id[0], 4);
    assert_int_equal(rig.removing[0].n, 2);
    expect(1, 1, "123"); // the new epoch makes the replicas known
    assert_int_equal(rig.sent[4], KCTL_LEADER_AND_ISR);
    assert_int_equal(rig.reassigned, 0);
    assert_int_equal(propose(1, 1, 1, (struct ids){4, {1, 2, 3, 4}}), KERR_NONE);
    expect(4, 2, "24");
    assert_int_equal(rig.replicas[0].n, 2);
    assert_int_equal(rig.replicas[0].id[0], 4);
    assert_int_equal(rig.adding[0].n + rig.removing[0].n, 0);
    assert_int_equal(rig.sent[1], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.sent[3], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.reassigned, 1);
}

static void test_a_deletion_waits_for_every_replica(void **state)
{
    (void)state;
    brokers(3, "3");
    rig.topic.deleting = true;
    feed_topic();
    assert_int_equal(rig.sent[1], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.removed, 0);
    rig.silent = true;
    brokers(3, "");
    assert_int_equal(rig.sent[3], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.removed, 0);
    for (int32_t id = 1; id <= 3; id++) {
        step((struct kctl_event){.type = KCTL_SENT, .sent = {id, 10 * id, true}});
    }
    assert_int_equal(rig.removed, 1);
}

// ---- suspects

// Of the brokers 1 to 5, which are all registered.
struct health {
    const char *suspects, *deaf;
    const char *old; // they ignore verdicts
    struct ids missed_by[6];
};

static bool is_among(const char *ids, int32_t id)
{
    return ids && strchr(ids, '0' + id);
}

static void tell_health(struct health h)
{
    struct kctl_registration all[5];
    for (int32_t id = 1; id <= 5; id++) {
        rig.epochs[id] = 10 * id + is_among(h.old, id);
        all[id - 1] = (struct kctl_registration){
            .id = id,
            .epoch = rig.epochs[id],
            .health = {.verdict = is_among(h.suspects, id) ? KEVIDENCE_SILENT : KEVIDENCE_NONE,
                       .is_deaf = is_among(h.deaf, id),
                       .missed_by = h.missed_by[id].id,
                       .missed_by_n = h.missed_by[id].n},
            .ignores_verdicts = is_among(h.old, id)};
    }
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 5});
}

static void set_isr(struct ids isr)
{
    rig.isr[0] = isr;
    rig.partitions[0].version++;
    feed_topic();
}

static void elect_preferred(void)
{
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    step((struct kctl_event){.type = KCTL_ELECT, .targets = &request, .targets_n = 1});
}

static void test_a_suspect_gives_way_unless_it_is_the_last(void **state)
{
    (void)state;
    rig.unclean = true;
    feed_topic();
    tell_health((struct health){.suspects = "1"});
    expect(2, 1, "23");
    assert_int_equal(propose(2, 1, 1, (struct ids){3, {2, 3, 1}}), KERR_INELIGIBLE_REPLICA);
    tell_health((struct health){.suspects = "3"});
    expect(2, 2, "2");
    tell_health((struct health){.suspects = "2"});
    expect(2, 2, "2");
}

static void test_a_suspect_stays_for_min_insync(void **state)
{
    (void)state;
    rig.min_insync = 2;
    feed_topic();
    tell_health((struct health){.suspects = "12"});
    expect(3, 1, "31");
    tell_health((struct health){.suspects = "1"});
    set_isr((struct ids){3, {3, 1, 2}});
    expect(3, 2, "32");
}

static void test_a_suspect_outranks_a_replica_that_lacks_records(void **state)
{
    (void)state;
    set_isr((struct ids){2, {1, 2}});
    tell_health((struct health){0});
    rig.conflict = true; // the write that removes the damaged replica fails
    report_flaw(2, KFLAW_DAMAGED, -1);
    tell_health((struct health){.suspects = "1"});
    feed_topic();
    expect(1, 1, "1");
}

static void test_a_suspect_outranks_a_replica_that_has_crashed(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 1, .epoch = 10, .health.verdict = KEVIDENCE_GONE},
                                      {.id = 2, .epoch = 99, .lost = 99}};
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 2});
    expect(1, 1, "1");
}

static void test_a_leader_that_ignores_verdicts_keeps_its_followers(void **state)
{
    (void)state;
    tell_health((struct health){.suspects = "3", .old = "1"});
    expect(1, 0, "123");
}

static void test_a_deserted_leader_gives_way_to_one_that_is_reached(void **state)
{
    (void)state;
    struct ids but[] = {{0}, {2, {2, 3}}, {2, {1, 3}}, {2, {1, 2}}};
    tell_health((struct health){.missed_by = {[1] = {2, {2, 4}}, [2] = but[2]}});
    expect(1, 0, "123");
    tell_health((struct health){.missed_by = {[1] = but[1], [2] = but[2], [3] = but[3]}});
    expect(1, 0, "123");
    tell_health((struct health){.missed_by = {[1] = but[1], [2] = but[2]}});
    expect(3, 1, "3");
}

static void test_a_deaf_broker_stays_until_an_epoch_begins(void **state)
{
    (void)state;
    tell_health((struct health){.deaf = "1"});
    expect(1, 0, "123");
    tell_health((struct health){.deaf = "1", .suspects = "3"});
    expect(2, 1, "2");
}

static void test_the_balance_leaves_out_who_is_not_well(void **state)
{
    (void)state;
    struct kctl_event balance = {.type = KCTL_BALANCE};
    tell_health((struct health){.suspects = "1"});
    tell_health((struct health){.deaf = "1"});
    set_isr((struct ids){3, {2, 3, 1}});
    elect_preferred();
    tell_health((struct health){.deaf = "3"});
    step(balance);
    tell_health((struct health){.missed_by[1] = {1, {5}}});
    step(balance);
    tell_health((struct health){0});
    step((struct kctl_event){.type = KCTL_BALANCE, .left_out = (int32_t[]){1}, .left_out_n = 1});
    expect(2, 1, "231");
    step(balance);
    expect(1, 2, "231");
}

static void test_a_reassignment_waits_for_a_deaf_replica(void **state)
{
    (void)state;
    struct kcluster_target to = {
        .topic = SLICE_LIT("t"), .replicas = (int32_t[]){4}, .replicas_n = 1};
    tell_health((struct health){.deaf = "4"});
    step((struct kctl_event){.type = KCTL_REASSIGN, .targets = &to, .targets_n = 1});
    set_isr((struct ids){4, {1, 2, 3, 4}});
    expect(1, 1, "1234");
    tell_health((struct health){0});
    expect(4, 2, "4");
}

static void tell_random_health(struct rng *rng)
{
    char suspects[6] = "-----", deaf[6] = "-----";
    struct health h = {.suspects = suspects, .deaf = deaf};
    uint64_t missing = rng_below(rng, 5);
    for (int32_t id = 1; id <= 5; id++) {
        suspects[id - 1] = (char)(rng_chance(rng, 1, 4) ? '0' + id : '-');
        deaf[id - 1] = (char)(rng_chance(rng, 1, 4) ? '0' + id : '-');
        for (int32_t by = 1; by <= 5; by++) {
            if (by != id && rng_chance(rng, missing, 4)) {
                h.missed_by[id].id[h.missed_by[id].n++] = by;
            }
        }
    }
    tell_health(h);
}

// apply() fails a controller that never comes to rest.
static void test_any_suspicions_keep_a_clean_leader_and_min_insync(void **state)
{
    (void)state;
    struct rng rng = {1};
    rig.unclean = true;
    tell_health((struct health){0});
    rig.replicas[0] = (struct ids){5, {1, 2, 3, 4, 5}};
    for (int i = 0; i < 5000; i++) {
        struct ids *isr = &rig.isr[0];
        rig.writes = 0;
        if (rng_chance(&rng, 1, 2) || i == 0) {
            rig.min_insync = 1 + (int32_t)rng_below(&rng, 5);
            set_isr(rig.replicas[0]);
        }
        struct ids before = *isr;
        tell_random_health(&rng);
        elect_preferred();
        assert_true(isr->n >= rig.min_insync);
        assert_true(kcluster_ids_have(isr->id, isr->n, rig.partitions[0].leader));
        for (int32_t k = 0; k < isr->n; k++) {
            assert_true(kcluster_ids_have(before.id, before.n, isr->id[k]));
        }
    }
}

#define RULE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

// ---- eligible leader replicas

static void expect_elr(const char *elr)
{
    assert_int_equal(rig.elr[0].n, strlen(elr));
    for (int32_t i = 0; i < rig.elr[0].n; i++) {
        assert_non_null(strchr(elr, '0' + rig.elr[0].id[i]));
    }
}

// Brokers 1 and 2 stop in turn. Only the second one has everything.
static void leave_the_last_alone(void)
{
    rig.has_elr = true;
    rig.min_insync = 2;
    feed_topic();
    reporting_brokers("1", "");
    expect_elr("");
    reporting_brokers("12", "");
    expect(3, 2, "3");
    expect_elr("2");
}

static void test_an_eligible_replica_leads_without_the_others(void **state)
{
    (void)state;
    leave_the_last_alone();
    reporting_brokers("23", "");
    expect(-1, 3, "3");
    reporting_brokers("13", "");
    expect(2, 4, "2");
    expect_elr("3");
    reporting_brokers("1", "3");
    expect(2, 5, "2");
    expect_elr("");
}

static void test_a_crashed_leader_waits_for_an_eligible_replica(void **state)
{
    (void)state;
    leave_the_last_alone();
    reporting_brokers("2", "3");
    report_log(1, (struct kcluster_condition){.end = 10}, false);
    report_log(3, (struct kcluster_condition){.end = 20}, false);
    expect(-1, 3, "3");
    reporting_brokers("", "3");
    expect(2, 4, "2");
    expect_elr("");
}

static void test_an_unclean_election_does_not_wait_for_it(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    leave_the_last_alone();
    reporting_brokers("12", "3");
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(3, 4, "3");
    expect_elr("");
}

static void test_an_eligible_replica_that_has_crashed_is_compared(void **state)
{
    (void)state;
    leave_the_last_alone();
    reporting_brokers("12", "3");
    report_log(3, (struct kcluster_condition){.log_epoch = 0, .end = 20}, false);
    reporting_brokers("1", "23");
    expect(-1, 3, "3");
    report_end(2, 1, 30);
    expect(2, 4, "2");
    expect_elr("");
}

static void test_an_incomplete_eligible_replica_gives_way_again(void **state)
{
    (void)state;
    leave_the_last_alone();
    reporting_brokers("13", ""); // its report comes too late
    expect(2, 3, "2");
    report_flaw(2, KFLAW_INCOMPLETE, -1);
    expect(-1, 4, "2");
    reporting_brokers("1", "");
    expect(3, 5, "3");
    expect_elr("");
}

static void test_an_eligible_replica_replaces_a_frozen_leader(void **state)
{
    (void)state;
    leave_the_last_alone();
    tell_health((struct health){.suspects = "23"});
    expect(3, 2, "3");
    tell_health((struct health){.suspects = "3"});
    expect(2, 3, "23");
}

static void test_an_eligible_suspect_leads_only_when_it_has_recovered(void **state)
{
    (void)state;
    struct kctl_registration hanging = {.id = 2, .epoch = 21, .health.verdict = KEVIDENCE_UNWELL};
    leave_the_last_alone();
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = &hanging, .brokers_n = 1});
    expect(-1, 3, "3");
    reporting_brokers("13", "");
    expect(2, 4, "2");
}

static void test_a_replica_that_is_moved_away_is_not_eligible(void **state)
{
    (void)state;
    leave_the_last_alone();
    rig.replicas[0] = (struct ids){2, {1, 3}};
    rig.topic.version++;
    feed_topic();
    expect_elr("");
}

static void test_without_the_feature_nobody_is_eligible(void **state)
{
    (void)state;
    leave_the_last_alone();
    rig.has_elr = false;
    reporting_brokers("13", "");
    expect(-1, 3, "3");
    expect_elr("");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE(test_a_new_partition_is_led_by_its_first_live_replica),
        RULE(test_who_dies_is_not_in_sync_any_more),
        RULE(test_an_unclean_election_only_if_allowed),
        RULE(test_a_broker_that_was_down_unnoticed_loses_its_place),
        RULE(test_after_a_crash_of_all_only_the_leader_is_in_sync),
        RULE(test_a_flawed_replica_gives_way_unless_it_is_the_last),
        RULE(test_a_full_replica_is_preferred_to_one_that_has_crashed),
        RULE(test_an_empty_last_replica_waits_for_all_others),
        RULE(test_a_longer_log_in_an_old_format_loses),
        RULE(test_a_log_without_epochs_wins_by_committed_records),
        RULE(test_an_unclean_election_takes_the_best_live_log),
        RULE(test_an_incomplete_replica_is_forced_if_it_has_the_most),
        RULE(test_after_a_crash_of_all_the_longest_log_leads),
        RULE(test_a_crashed_replica_waits_for_a_while_only),
        RULE(test_an_outsider_must_prove_that_it_has_more),
        RULE(test_the_preferred_leader_returns),
        RULE(test_a_conflict_waits_for_the_stored_state),
        RULE(test_a_new_controller_sees_who_has_crashed),
        RULE(test_an_unclean_election_on_request),
        RULE(test_a_replica_on_a_failed_disk_does_not_count),
        RULE(test_a_controlled_shutdown),
        RULE(test_a_leader_changes_the_isr),
        RULE(test_a_reassignment),
        RULE(test_a_deletion_waits_for_every_replica),
        RULE(test_a_suspect_gives_way_unless_it_is_the_last),
        RULE(test_a_suspect_stays_for_min_insync),
        RULE(test_a_suspect_outranks_a_replica_that_lacks_records),
        RULE(test_a_suspect_outranks_a_replica_that_has_crashed),
        RULE(test_a_leader_that_ignores_verdicts_keeps_its_followers),
        RULE(test_a_deserted_leader_gives_way_to_one_that_is_reached),
        RULE(test_a_deaf_broker_stays_until_an_epoch_begins),
        RULE(test_the_balance_leaves_out_who_is_not_well),
        RULE(test_a_reassignment_waits_for_a_deaf_replica),
        RULE(test_any_suspicions_keep_a_clean_leader_and_min_insync),
        RULE(test_an_eligible_replica_leads_without_the_others),
        RULE(test_a_crashed_leader_waits_for_an_eligible_replica),
        RULE(test_an_unclean_election_does_not_wait_for_it),
        RULE(test_an_eligible_replica_that_has_crashed_is_compared),
        RULE(test_an_incomplete_eligible_replica_gives_way_again),
        RULE(test_an_eligible_replica_replaces_a_frozen_leader),
        RULE(test_an_eligible_suspect_leads_only_when_it_has_recovered),
        RULE(test_a_replica_that_is_moved_away_is_not_eligible),
        RULE(test_without_the_feature_nobody_is_eligible),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

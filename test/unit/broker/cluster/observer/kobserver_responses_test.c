// SPDX-License-Identifier: Apache-2.0
//
// What the observer makes of single responses. The test plays the one controller by hand.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/observer/parts.h"
#include "test/support/fake_env.h"

enum { PORT = 9093, ID = 2, EPOCH = 1, UPDATES_MAX = 64, ASK_MS = 1000 };

#define MAKE(type) ((struct type *)kmsg_make(&mem, &kmsg_##type, 1))

static struct fake_env *f;
static struct ksettings set;
static struct kobserver *ob;
static struct arena mem;
static struct env broker; // only takes updates
static struct kcluster_update *updates[UPDATES_MAX];
static size_t updates_n;
static int64_t log_end;

// ---- the rig

static void take_update(struct env *env, struct env_job *job)
{
    (void)env;
    must(updates_n < UPDATES_MAX);
    updates[updates_n++] = kcluster_update_of(job);
}

static const struct kcluster_update *posted(enum kcluster_update_type type)
{
    for (size_t i = 0; i < updates_n; i++) {
        if (updates[i]->type == type) {
            return updates[i];
        }
    }
    return NULL;
}

static void forget_updates(void)
{
    while (updates_n) {
        kcluster_update_free(&updates[--updates_n]);
    }
}

static void deliver(struct env_event ev)
{
    ev.now = f->env.now;
    kobserver_step(ob, &ev);
    kobserver_turn(ob);
}

// Lets the time pass, accepts the dials, and ends the closed connections.
static void pass(int64_t ms)
{
    for (struct env_job *job; (job = fake_env_posted(f));) {
        deliver((struct env_event){.type = ENV_JOB_DONE, .job = job});
    }
    fake_env_pass_ms(f, ms);
    deliver((struct env_event){.type = ENV_TIMER});
    for (uint32_t conn = 1; conn < FAKE_CONNS; conn++) {
        if (f->net.conns[conn].used && f->net.conns[conn].closing) {
            fake_net_gone(&f->net, conn);
            deliver((struct env_event){.type = ENV_CLOSED, .conn = conn});
        }
    }
    for (struct fake_dial *d; (d = fake_net_dial(&f->net, PORT));) {
        d->open = false;
        deliver((struct env_event){
            .type = ENV_DIALED, .conn = fake_net_conn(&f->net), .dialed.dial = d->dial});
    }
}

static void send_response(struct kuplink *l, int16_t key, const void *msg)
{
    assert_int_equal(l->peer.pending_key, key);
    struct buf b = {0};
    buf_put_i32(&b, 0);
    kapi_put_response_header(&b, kapi_find(key), l->peer.version, l->peer.correlation);
    kmsg_encode(&b, kapi_response_form(kapi_find(key), l->peer.version), msg);
    be32_put(b.p, (uint32_t)(b.n - 4));
    deliver((struct env_event){.type = ENV_DATA, .conn = l->peer.conn, .data = buf_slice(&b)});
    buf_fini(&b);
}

// Fails unless the link has asked with this key.
static void respond(struct kuplink *l, int16_t key, const void *msg)
{
    pass(l->peer.pause.place ? KOBSERVER_RETRY_MS : 0);
    if (!l->peer.apis_n) {
        struct api_versions_response_api_key api = {KAPI_broker_registration, 0, 4};
        send_response(l, KAPI_api_versions,
                      &(struct api_versions_response){.api_keys = &api, .api_keys_n = 1});
    }
    send_response(l, key, msg);
}

static void respond_fetch(struct kuplink *l, struct fetch_response_partition *p)
{
    struct fetch_response_topic topic = {.partitions = p, .partitions_n = 1};
    respond(l, KAPI_fetch, &(struct fetch_response){.responses = &topic, .responses_n = 1});
}

static void give(struct kuplink *l, struct slice records, int64_t high_watermark)
{
    struct fetch_response_partition *p = MAKE(fetch_response_partition);
    p->records = records;
    p->high_watermark = high_watermark;
    respond_fetch(l, p);
}

static struct slice append(struct kraft_record r)
{
    struct buf b = {0};
    kraft_batch_encode(&b, log_end++, EPOCH, 0, &r, 1);
    struct slice batch = arena_copy(&mem, buf_slice(&b));
    buf_fini(&b);
    return batch;
}

static struct slice append_level(const char *feature, int16_t level)
{
    struct kraft_record r = kraft_record_of(KRAFT_FEATURE_RECORD);
    r.feature = (struct feature_record){slice_str(feature), level};
    return append(r);
}

static void commit(struct slice batch)
{
    give(&ob->fetcher.link, batch, log_end);
}

static void submit(struct kcluster_change *change)
{
    struct kcluster_port port = kobserver_port(ob);
    port.submit(port.ctx, change);
    pass(0);
}

static void join(int64_t previous_epoch)
{
    static const struct kformat format = {.cluster_id = "cluster"};
    static const struct env_ops ops = {.post = take_update};
    struct buf text = {0};
    f = fake_env_new(1);
    broker.ops = &ops;
    log_end = 0;
    ksettings_init(&set);
    must(!ksettings_parse(&set, "file",
                          SLICE_LIT("process.roles=broker\nnode.id=2\nlog.dirs=/data\n"
                                    "listeners=PLAINTEXT://h:9092\ncontroller.listener.names=C\n"
                                    "controller.quorum.voters=1@h:9093\n"),
                          &text));
    must(!ksettings_finish(&set, &text, &text));
    buf_fini(&text);
    must(!kobserver_new(&f->env, &(struct kobserver_options){&set, &format}, &ob));
    commit(SLICE_NULL);
    kobserver_join(ob, &(struct kapplication){.env = &broker, .previous_epoch = previous_epoch});
}

static int setup(void **state)
{
    (void)state;
    join(-1);
    commit(append_level(KRAFT_LEVEL_FEATURE, KMETADATA_VERSION_MAX));
    respond(&ob->membership.link, KAPI_broker_registration,
            &(struct broker_registration_response){.broker_epoch = log_end});
    struct kraft_record r = kraft_record_of(KRAFT_REGISTER_BROKER_RECORD);
    r.broker.broker_id = ID;
    r.broker.incarnation_id = ob->membership.incarnation;
    assert_null(posted(KCLUSTER_FEATURES));
    commit(append(r));
    assert_non_null(posted(KCLUSTER_LOADED));
    forget_updates();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    submit(kcluster_change_new(KCLUSTER_LEAVE, 0));
    deliver((struct env_event){.type = ENV_STOP});
    assert_int_equal(updates[updates_n - 1]->type, KCLUSTER_LEFT);
    assert_true(kobserver_has_stopped(ob));
    kobserver_free(&ob);
    forget_updates();
    ksettings_fini(&set);
    arena_fini(&mem);
    fake_env_free(&f);
    return 0;
}

// ---- the log

static void assert_failed(const char *text)
{
    assert_int_equal(updates_n, 1);
    assert_int_equal(updates[0]->type, KCLUSTER_FAILED);
    assert_non_null(strstr(arena_fmt(&mem, "%.*s", SLICE_ARG(updates[0]->text)), text));
    pass(ASK_MS);
    assert_int_equal(fake_net_conns(&f->net), 0);
}

static void test_only_committed_and_current_metadata_are_posted(void **state)
{
    (void)state;
    struct slice batch = append_level("group.version", 1);
    give(&ob->fetcher.link, batch, log_end - 1);
    assert_int_equal(ob->fetcher.link.peer.pending_key, -1); // it does not spin
    give(&ob->fetcher.link, batch, -1);
    give(&ob->fetcher.link, batch, log_end + 1);
    assert_int_equal(updates_n, 0);
    commit(append_level("share.version", 1));
    assert_int_equal(posted(KCLUSTER_FEATURES)->features.levels[KFEATURE_GROUP], 1);
}

static void test_an_unknown_record_stops_it(void **state)
{
    (void)state;
    struct buf b = {0};
    struct kbatch_builder batch;
    buf_put_slice(&b, append_level("group.version", 1));
    size_t at = b.n;
    kbatch_begin(&batch, &b, 0, 0);
    kbatch_put(&batch, SLICE_NULL, SLICE_LIT("\x01\x3f\x00\x00"), 0);
    kbatch_end(&batch);
    kbatch_assign_offset(b.p + at, log_end++, EPOCH);
    commit(buf_slice(&b));
    buf_fini(&b);
    assert_failed("63");
}

static void test_a_diverging_log_stops_it(void **state)
{
    (void)state;
    struct fetch_response_partition *p = MAKE(fetch_response_partition);
    p->diverging_epoch = (struct fetch_response_diverging_epoch){EPOCH, log_end - 1};
    respond_fetch(&ob->fetcher.link, p);
    assert_failed("lacks metadata that were committed");
}

static void test_an_older_snapshot_stops_it(void **state)
{
    (void)state;
    struct fetch_response_partition *p = MAKE(fetch_response_partition);
    p->snapshot_id = (struct fetch_response_snapshot_id){log_end - 1, EPOCH + 1};
    respond_fetch(&ob->fetcher.link, p);
    assert_failed("lacks metadata that were committed");
}

// Another controller leads from now on.
static void change_leader(void)
{
    kpeer_lose(&ob->fetcher.link.peer);
    forget_updates();
    pass(ASK_MS);
    give(&ob->fetcher.link, SLICE_NULL, log_end);
    forget_updates();
}

static void test_a_new_leader_must_have_the_last_batch(void **state)
{
    (void)state;
    struct buf b = {0};
    buf_put_slice(&b, append_level("group.version", 1));
    commit(buf_slice(&b));
    change_leader();
    buf_put_slice(&b, append_level("share.version", 1));
    commit(buf_slice(&b));
    assert_int_equal(posted(KCLUSTER_FEATURES)->features.levels[KFEATURE_SHARE], 1);

    change_leader(); // a restored one, which has written another batch at that offset
    struct kraft_record r = kraft_record_of(KRAFT_NO_OP_RECORD);
    b.n = 0;
    kraft_batch_encode(&b, log_end - 1, EPOCH, 1, &r, 1);
    buf_put_slice(&b, append_level("share.version", 0));
    commit(buf_slice(&b));
    buf_fini(&b);
    assert_failed("restored from a backup");
}

static const struct kmsg_uuid topic_id = {.bytes = {9}};

static struct kraft_record topic_record(void)
{
    struct kraft_record r = kraft_record_of(KRAFT_TOPIC_RECORD);
    r.topic = (struct topic_record){SLICE_LIT("t"), topic_id};
    return r;
}

static struct kraft_record partition_record(int32_t leader_epoch)
{
    static int32_t ids[] = {ID};
    struct kraft_record r = kraft_record_of(KRAFT_PARTITION_RECORD);
    r.partition = (struct partition_record){.topic_id = topic_id,
                                            .replicas = ids,
                                            .replicas_n = 1,
                                            .isr = ids,
                                            .isr_n = 1,
                                            .leader = ID,
                                            .leader_epoch = leader_epoch};
    return r;
}

// The snapshot has the topic with this leader epoch; -1: it lacks the topic.
static void give_later_snapshot(int32_t leader_epoch)
{
    struct kraft_image m;
    struct buf b = {0}, why = {0};
    kraft_image_init(&m, 1);
    must(!kraft_snapshot_encode(&b, &ob->fetcher.image, &why));
    must(!kraft_snapshot_decode(&m, ob->fetcher.image.end, buf_slice(&b), &why));
    struct kraft_record all[] = {kraft_record_of(KRAFT_REMOVE_TOPIC_RECORD), topic_record(),
                                 partition_record(leader_epoch)};
    all[0].remove_topic.id = topic_id;
    for (size_t i = 0; i < (leader_epoch < 0 ? 1 : 3); i++) {
        must(!kraft_image_apply(&m, &all[i], log_end++, &why));
    }
    b.n = 0;
    must(!kraft_snapshot_encode(&b, &m, &why));
    struct fetch_response_partition *p = MAKE(fetch_response_partition);
    p->snapshot_id = (struct fetch_response_snapshot_id){log_end, EPOCH};
    respond_fetch(&ob->fetcher.link, p);
    struct fetch_snapshot_response_partition piece = {
        .snapshot_id = {log_end, EPOCH}, .size = (int64_t)b.n, .unaligned_records = buf_slice(&b)};
    struct fetch_snapshot_response_topic topic = {.partitions = &piece, .partitions_n = 1};
    respond(&ob->fetcher.link, KAPI_fetch_snapshot,
            &(struct fetch_snapshot_response){.topics = &topic, .topics_n = 1});
    kraft_image_fini(&m);
    buf_fini(&b);
}

static void create_topic(void)
{
    commit(append(topic_record()));
    commit(append(partition_record(5)));
    assert_false(posted(KCLUSTER_TOPIC)->is_after_gap);
    forget_updates();
}

static void test_what_a_later_snapshot_lacks_is_not_known_to_be_deleted(void **state)
{
    (void)state;
    create_topic();
    give_later_snapshot(-1);
    commit(SLICE_NULL);
    assert_true(posted(KCLUSTER_TOPIC_DELETED)->is_after_gap);
    forget_updates();
    create_topic();
}

static void test_a_later_snapshot_with_an_earlier_leader_epoch_stops_it(void **state)
{
    (void)state;
    create_topic();
    give_later_snapshot(5);
    commit(SLICE_NULL);
    assert_non_null(posted(KCLUSTER_TOPIC));
    forget_updates();
    give_later_snapshot(4);
    assert_failed("restored from a backup");
}

static void test_controllers_in_an_earlier_epoch_get_no_requests(void **state)
{
    (void)state;
    struct fetch_response_partition *p = MAKE(fetch_response_partition);
    p->error_code = KERR_FENCED_LEADER_EPOCH;
    p->current_leader = (struct fetch_response_current_leader){1, EPOCH};
    respond_fetch(&ob->fetcher.link, p);
    respond(&ob->membership.link, KAPI_broker_heartbeat, MAKE(broker_heartbeat_response));
    p->error_code = KERR_UNKNOWN_LEADER_EPOCH;
    p->current_leader.leader_epoch = EPOCH - 1;
    for (int i = 0; i < 5; i++) {
        pass(ASK_MS);
        respond_fetch(&ob->fetcher.link, p);
        assert_false(ob->membership.link.peer.is_open);
    }
    assert_true(fake_env_logged(f, "is in epoch 0, but the metadata have reached epoch 1"));
}

// An idle log grows, so it soon passes the epoch of the broker's last stop.
static void test_a_log_with_an_earlier_registration_is_refused(void **state)
{
    (void)state;
    struct buf b = {0};
    struct kraft_record r = kraft_record_of(KRAFT_REGISTER_BROKER_RECORD);
    r.broker.broker_id = ID;
    r.broker.broker_epoch = 1;
    join(2);
    buf_put_slice(&b, append_level(KRAFT_LEVEL_FEATURE, KMETADATA_VERSION_MAX));
    buf_put_slice(&b, append(r));
    buf_put_slice(&b, append_level("group.version", 1));
    commit(buf_slice(&b));
    buf_fini(&b);
    assert_non_null(posted(KCLUSTER_FAILED));
    assert_int_equal(ob->membership.life.state, KLIFE_ENDED);
}

// ---- requests

static void ask(uint64_t id)
{
    struct kcluster_change *c = kcluster_change_new(KCLUSTER_ASK, id);
    c->ask.key = KAPI_envelope;
    c->ask.request = SLICE_LIT("request");
    c->ask.timeout_ms = ASK_MS;
    c->ask.awaits_metadata = true;
    submit(c);
}

static void respond_envelope(int16_t error)
{
    respond(&ob->asks.link, KAPI_envelope, &(struct envelope_response){SLICE_LIT("done"), error});
}

static void test_a_result_follows_its_metadata(void **state)
{
    (void)state;
    ask(7);
    respond_envelope(KERR_NOT_CONTROLLER);
    respond_envelope(KERR_NONE);
    struct slice batch = append_level("group.version", 1);
    give(&ob->asks.link, SLICE_NULL, -1); // a new leader
    give(&ob->asks.link, SLICE_NULL, log_end);
    assert_int_equal(updates_n, 0);
    commit(batch);
    assert_int_equal(updates_n, 2);
    assert_int_equal(updates[1]->change, 7);
    assert_true(slice_has_prefix(slice_skip(updates[1]->response, 1), SLICE_LIT("done")));
}

static void test_a_late_response_goes_to_nobody_else(void **state)
{
    (void)state;
    ask(7);
    respond_envelope(KERR_NOT_CONTROLLER);
    pass(ASK_MS / 2);
    uint32_t conn = ob->asks.link.peer.conn;
    ask(8);
    fake_env_pass_ms(f, ASK_MS / 2);
    deliver((struct env_event){.type = ENV_TIMER});
    assert_int_equal(posted(KCLUSTER_RESULT)->error, KERR_REQUEST_TIMED_OUT);
    assert_true(f->net.conns[conn].closing);
    forget_updates();
    respond_envelope(KERR_NONE);
    pass(ASK_MS / 2); // the metadata do not come, but the response counts
    assert_int_equal(posted(KCLUSTER_RESULT)->change, 8);
    assert_int_equal(posted(KCLUSTER_RESULT)->error, KERR_NONE);
}

static void test_a_short_block_of_producer_ids_is_not_used(void **state)
{
    (void)state;
    const struct allocate_producer_ids_response responses[] = {
        {.error_code = KERR_NOT_CONTROLLER},
        {.producer_id_start = 5, .producer_id_len = KCLUSTER_PRODUCER_BLOCK - 1},
        {.producer_id_start = 7000, .producer_id_len = KCLUSTER_PRODUCER_BLOCK}};
    submit(kcluster_change_new(KCLUSTER_PRODUCER_IDS, 1));
    for (size_t i = 0; i < sizeof(responses) / sizeof(*responses); i++) {
        assert_int_equal(updates_n, 0);
        respond(&ob->requests.link, KAPI_allocate_producer_ids, &responses[i]);
        pass(0);
    }
    assert_int_equal(posted(KCLUSTER_RESULT)->number, 7000);
}

static void test_a_repeated_proposal_says_so(void **state)
{
    (void)state;
    static const struct kcluster_partition proposed = {0};
    struct alter_partition_response_partition p = {.error_code = KERR_INELIGIBLE_REPLICA};
    struct alter_partition_response_topic t = {.partitions = &p, .partitions_n = 1};
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        struct kcluster_change *c = kcluster_change_new(KCLUSTER_ALTER_ISR, 1);
        c->topic.partitions = &proposed;
        submit(c);
        if (is_lost) {
            deliver((struct env_event){.type = ENV_CLOSED, .conn = ob->requests.link.peer.conn});
        }
        respond(&ob->requests.link, KAPI_alter_partition,
                &(struct alter_partition_response){.topics = &t, .topics_n = 1});
        assert_int_equal(posted(KCLUSTER_RESULT)->number, is_lost);
        forget_updates();
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_committed_and_current_metadata_are_posted),
        TEST(test_an_unknown_record_stops_it),
        TEST(test_a_diverging_log_stops_it),
        TEST(test_an_older_snapshot_stops_it),
        TEST(test_a_new_leader_must_have_the_last_batch),
        TEST(test_what_a_later_snapshot_lacks_is_not_known_to_be_deleted),
        TEST(test_a_later_snapshot_with_an_earlier_leader_epoch_stops_it),
        TEST(test_controllers_in_an_earlier_epoch_get_no_requests),
        cmocka_unit_test_teardown(test_a_log_with_an_earlier_registration_is_refused, teardown),
        TEST(test_a_result_follows_its_metadata),
        TEST(test_a_late_response_goes_to_nobody_else),
        TEST(test_a_short_block_of_producer_ids_is_not_used),
        TEST(test_a_repeated_proposal_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

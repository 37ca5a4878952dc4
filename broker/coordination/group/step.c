// SPDX-License-Identifier: Apache-2.0
//
// The steps of the group coordinator: passes each event to the file that handles it.
#include "base/mem.h"
#include "broker/coordination/group/coord.h"

// Longer than a busy round of the server takes, shorter than any session.
enum { LATE_MS = 1000 };

static const struct kgroup_ops *const types[KGROUP_TYPES] = {
    [KGROUP_CLASSIC] = &kclassic_ops,
    [KGROUP_CONSUMER] = &kconsumer_ops.group,
    [KGROUP_SHARE] = &kshare_group_ops.group,
    [KGROUP_STREAMS] = &kstreams_ops.group};

struct kgroup_coord *kgroup_new(const struct kgroup_settings *s)
{
    struct kgroup_coord *c = mem_zalloc(sizeof(*c));
    c->set = *s;
    c->types = types;
    c->rng.state = s->seed ^ s->salt;
    c->expiry.kind = KGROUP_TIMER_EXPIRY;
    c->search_timer.kind = KGROUP_TIMER_SEARCH;
    TAILQ_INIT(&c->searches);
    STAILQ_INIT(&c->ready);
    kcatalog_init(&c->catalog, s->seed);
    knames_init(&c->groups, rng_next(&c->rng));
    kframe_init(&c->frame, "__consumer_offsets", "groups", rng_next(&c->rng));
    return c;
}

// ---- writes

// Returns the client's error for a failed write of offsets. Kafka:
// GroupMetadataManager.maybeConvertOffsetCommitError
static int16_t error_of_offsets(int16_t error)
{
    switch (error) {
    case KERR_NETWORK_EXCEPTION:
        return KERR_COORDINATOR_LOAD_IN_PROGRESS;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        return KERR_COORDINATOR_NOT_AVAILABLE;
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_KAFKA_STORAGE_ERROR:
        return KERR_NOT_COORDINATOR;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE:
    case KERR_INVALID_FETCH_SIZE:
        return KERR_INVALID_COMMIT_OFFSET_SIZE;
    default:
        return error;
    }
}

// Returns the client's error for a failed write of a group. Kafka: GroupMetadataManager.storeGroup
static int16_t error_of_group(int16_t error)
{
    int16_t e = error_of_offsets(error);
    return error == KERR_REQUEST_TIMED_OUT        ? KERR_REBALANCE_IN_PROGRESS
           : e == KERR_INVALID_COMMIT_OFFSET_SIZE ? KERR_UNKNOWN_SERVER_ERROR
                                                  : e;
}

static void reload(struct kgroup_coord *c, int32_t partition, int16_t error)
{
    kframe_log(&c->frame, LOG_WARN,
               "a write to partition %d of __consumer_offsets failed, so its groups are loaded "
               "again: %s",
               partition, kerr_name(error));
    c->reloads++;
    kload_unload(c, partition);
    kframe_act(&c->frame, KACTION_RELOAD)->reload.partition = partition;
}

static void on_written(struct kgroup_coord *c, uint64_t id, int16_t error)
{
    struct kwrite *w = kframe_take_write(&c->frame, id);
    if (w->group) {
        TAILQ_REMOVE(&w->group->writes, w, link);
        if (error) {
            kgroup_log(c, w->group, LOG_WARN,
                       "a write to partition %d of __consumer_offsets failed: %s",
                       w->group->part->index, kerr_name(error));
        }
        kgroup_touch(c, w->group);
    }
    if (w->kind == KWRITE_COMMIT && w->group) {
        kcommit_on_written(c, w, error == 0);
    } else if (w->kind == KWRITE_ASSIGNMENT && w->group && w->group->assigning == w) {
        kgroup_on_assignment_written(c, w->group, error_of_group(error));
    } else if (w->kind == KWRITE_MEMBER && w->member) {
        kjoin_on_written(c, w, error_of_group(error));
    } else if (w->kind == KWRITE_REPLAYED && !kwrites_on_replayed(c, w, error)) {
        reload(c, w->partition, error);
    }
    kframe_end_write(&c->frame, &w->base, error_of_offsets(error));
    kwrite_free(w);
}

// ---- steps

static const struct {
    int16_t key;
    void (*serve)(struct kgroup_coord *c, const struct kcoord_request *r);
} routes[] = {
    {KAPI_join_group, kgroup_on_join_group},
    {KAPI_sync_group, kgroup_on_sync_group},
    {KAPI_heartbeat, kgroup_on_heartbeat},
    {KAPI_leave_group, kgroup_on_leave_group},
    {KAPI_offset_commit, kgroup_on_offset_commit},
    {KAPI_offset_fetch, kgroup_on_offset_fetch},
    {KAPI_offset_delete, kgroup_on_offset_delete},
    {KAPI_list_groups, kgroup_on_list_groups},
    {KAPI_describe_groups, kgroup_on_describe_groups},
    {KAPI_delete_groups, kgroup_on_delete_groups},
    {KAPI_consumer_group_heartbeat, kgroup_on_consumer_heartbeat},
    {KAPI_consumer_group_describe, kgroup_on_consumer_describe},
    {KAPI_share_group_heartbeat, kgroup_on_share_heartbeat},
    {KAPI_share_group_describe, kgroup_on_share_describe},
    {KAPI_describe_share_group_offsets, kgroup_on_list_share_partitions},
    {KAPI_alter_share_group_offsets, kgroup_on_alter_share_offsets},
    {KAPI_delete_share_group_offsets, kgroup_on_delete_share_offsets},
    {KAPI_streams_group_heartbeat, kgroup_on_streams_heartbeat},
    {KAPI_streams_group_describe, kgroup_on_streams_describe},
};

static void on_request(struct kgroup_coord *c, const struct kcoord_request *r)
{
    size_t i = 0;
    while (routes[i].key != r->key) {
        must(++i < sizeof(routes) / sizeof(*routes));
    }
    routes[i].serve(c, r);
}

#define OWNER(type, field, t) \
    ((struct type *)(void *)((uint8_t *)(t) - offsetof(struct type, field)))

static void on_timer(struct kgroup_coord *c, struct ktimer *t)
{
    switch ((enum kgroup_timer)t->kind) {
    case KGROUP_TIMER_MEMBER:
        ksync_on_session_timeout(c, OWNER(kmember, timer, t));
        break;
    case KGROUP_TIMER_PENDING:
        kjoin_on_pending_timeout(c, OWNER(kpending_member, timer, t));
        break;
    case KGROUP_TIMER_GROUP:
        kgroup_on_timer(c, OWNER(kgroup, timer, t));
        break;
    case KGROUP_TIMER_SESSION:
        kmodern_on_timeout(OWNER(kmodern_member, session, t), t);
        break;
    case KGROUP_TIMER_DEADLINE:
        kmodern_on_timeout(OWNER(kmodern_member, deadline, t), t);
        break;
    case KGROUP_TIMER_SEARCH:
        kpattern_on_timer(c);
        break;
    case KGROUP_TIMER_EXPIRY:
        kdelete_expired(c);
        break;
    }
}

// A late TICK means that this process was paused, for example with its virtual machine, and missed
// heartbeats. The timers that are due are extended by the pause. They are not extended again if the
// next TICK is late too, because a process that is always slow must still enforce timeouts.
static void on_tick(struct kgroup_coord *c)
{
    struct mono due;
    int64_t late_ms = ktimers_next(&c->frame.timers, &due) ? mono_diff_ms(c->frame.now, due) : 0;
    bool give_back = late_ms >= LATE_MS && !c->was_late;
    c->was_late = late_ms >= LATE_MS;
    for (struct ktimer *t; (t = ktimers_due(&c->frame.timers, c->frame.now));) {
        if (give_back && t->kind != KGROUP_TIMER_EXPIRY && t->kind != KGROUP_TIMER_SEARCH) {
            kframe_set_timer(&c->frame, t, late_ms);
        } else {
            on_timer(c, t);
        }
    }
    // All members of a group may expire at once, and the next epoch costs as much as its topics.
    for (size_t i = 0; i < c->touched_n; i++) {
        struct kgroup *g = c->touched[i];
        if (g && g->modern && g->modern->has_expired_members) {
            g->modern->has_expired_members = false;
            kmodern_on_members_left(g);
        }
    }
}

static void handle(struct kgroup_coord *c, const struct kcoord_event *ev)
{
    switch (ev->type) {
    case KCOORD_REQUEST:
        on_request(c, ev->request);
        break;
    case KCOORD_GONE:
        ksync_on_disconnect(c, ev->request);
        break;
    case KCOORD_TICK:
        on_tick(c);
        break;
    case KCOORD_WRITTEN:
        on_written(c, ev->write, ev->error);
        break;
    case KCOORD_LOAD:
        kload_begin(c, ev);
        break;
    case KCOORD_RECORDS:
        kframe_take_records(&c->frame, ev, kload_take);
        break;
    case KCOORD_LOADED:
        kload_end(c, ev->partition, ev->error);
        break;
    case KCOORD_UNLOAD:
        kload_unload(c, ev->partition);
        break;
    case KCOORD_TXN_ENDED:
        ktxn_offsets_complete(c, ev->partition, ev->producer_id, ev->commit);
        break;
    case KCOORD_SHARE_STATE:
        kerrand_on_results(c, ev);
        break;
    case KCOORD_FEATURES:
        for (int32_t i = 0; i < c->frame.parts_n; i++) {
            kmodern_downgrade_if_off(c, i);
        }
        break;
    case KCOORD_TOPIC:
        kcatalog_put(&c->catalog, ev->topic, ev->topic_id, ev->partitions);
        break;
    case KCOORD_TOPIC_GONE:
        kcatalog_put(&c->catalog, ev->topic, ev->topic_id, 0);
        kdelete_topic(c, ev->topic, &ev->topic_id);
        break;
    default:
        break;
    }
}

void kgroup_step(struct kgroup_coord *c, const struct kcoord_event *ev, struct kcoord_out *out)
{
    kframe_begin_step(&c->frame, ev->now, ev->wall);
    handle(c, ev);
    kgroup_drop_unused(c);
    kwrites_flush(c);
    *out = kframe_end_step(&c->frame);
}

void kgroup_free(struct kgroup_coord **cp)
{
    struct kgroup_coord *c = *cp;
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        kload_unload(c, i);
    }
    knames_fini(&c->groups);
    knames_fini(&c->topics);
    knames_fini(&c->errands);
    kcatalog_fini(&c->catalog);
    buf_fini(&c->key);
    buf_fini(&c->value);
    kframe_fini(&c->frame, kwrite_free);
    mem_free(c->parts);
    mem_free(c->touched);
    mem_free(c);
    *cp = NULL;
}

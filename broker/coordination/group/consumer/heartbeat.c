// SPDX-License-Identifier: Apache-2.0
//
// ConsumerGroupHeartbeat, with which a member joins, subscribes, gets and gives up partitions, and
// leaves. A request is checked completely before it puts its first record. Kafka:
// GroupMetadataManager.consumerGroupHeartbeat.
#include "broker/base/text.h"
#include "broker/coordination/group/consumer/consumer.h"

enum {
    VERSION_OWN_ID = 1,
    SHOWN_PATTERN_BYTES = 512, // in a message, which is cut and has the reason last
};

struct heartbeat {
    struct kgroup_coord *c;
    const struct kcoord_request *r;
    const struct consumer_group_heartbeat_request *q;
    struct consumer_group_heartbeat_response *a;
    struct kgroup_config config;
    struct kgroup *g;
    struct kmodern_member *m;        // that the request names or replaces; NULL: it is new
    struct kmodern_partitions owned; // `of` is NULL if the request does not say
};

// Returns false, for `return refuse(...)` in a check.
__attribute__((format(printf, 3, 4))) static bool refuse(struct heartbeat *h, int16_t error,
                                                         const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    h->a->error_code = error;
    h->a->error_message = kgroup_message(h->c, fmt, ap);
    va_end(ap);
    return false;
}

// ---- checks of the request

bool kconsumer_is_on(const struct kgroup_coord *c, const struct kgroup_config *config)
{
    return c->set.view.features->levels[KFEATURE_GROUP] > 0 && config->has_consumer_protocol;
}

// Kafka: GroupCoordinatorService.throwIfConsumerGroupHeartbeatRequestIsInvalid
static const char *fault_of(const struct consumer_group_heartbeat_request *q, int16_t version)
{
    bool joins = q->member_epoch == KMODERN_JOIN;
    bool needs_id =
        version >= VERSION_OWN_ID || q->member_epoch > 0 || q->member_epoch == KMODERN_LEAVE;
    const struct {
        bool applies;
        const char *text;
    } faults[] = {
        {needs_id && ktext_is_blank(q->member_id), "MemberId can't be empty."},
        {ktext_is_blank(q->group_id), "GroupId can't be empty."},
        {ktext_is_blank(q->instance_id), "InstanceId can't be empty."},
        {ktext_is_blank(q->rack_id), "RackId can't be empty."},
        {joins && q->rebalance_timeout_ms == -1,
         "RebalanceTimeoutMs must be provided in first request."},
        {joins && (!q->topic_partitions || q->topic_partitions_n),
         "TopicPartitions must be empty when (re-)joining."},
        {joins && !q->subscribed_topic_names && !q->subscribed_topic_regex.p,
         "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."},
        {q->member_epoch == KMODERN_STATIC_LEAVE && !q->instance_id.p, "InstanceId can't be null."},
        {q->member_epoch < KMODERN_STATIC_LEAVE, "MemberEpoch is invalid."},
    };
    for (size_t i = 0; i < sizeof(faults) / sizeof(*faults); i++) {
        if (faults[i].applies) {
            return faults[i].text;
        }
    }
    return NULL;
}

static bool check_assignor(struct heartbeat *h)
{
    const char *all = "";
    for (unsigned i = 0; h->q->server_assignor.p && i < KGROUP_ASSIGNORS; i++) {
        const char *name = kgroup_assignor_name((enum kgroup_assignor)i);
        if (!(h->config.assignors & 1U << i)) {
            continue;
        }
        if (slice_eq_str(h->q->server_assignor, name)) {
            return true;
        }
        all = arena_fmt(&h->c->frame.mem, "%s%s%s", all, *all ? ", " : "", name);
    }
    return !h->q->server_assignor.p ||
           refuse(h, KERR_UNSUPPORTED_ASSIGNOR,
                  "ServerAssignor %.*s is not supported. Supported assignors: %s.",
                  SLICE_ARG(h->q->server_assignor), all);
}

static bool check_request(struct heartbeat *h)
{
    if (!kconsumer_is_on(h->c, &h->config)) {
        kframe_log(&h->c->frame, LOG_WARN,
                   "a consumer is refused, because its protocol is off. That needs the feature "
                   "group.version, and `consumer` in group.coordinator.rebalance.protocols");
        h->a->error_code = KERR_UNSUPPORTED_VERSION; // clients show a text of their own
        return false;
    }
    const char *fault = fault_of(h->q, h->r->version);
    if (fault) {
        return refuse(h, KERR_INVALID_REQUEST, "%s", fault);
    }
    if (!check_assignor(h)) {
        return false;
    }
    h->a->error_code = kgroup_status(h->c, h->q->group_id, false);
    return !h->a->error_code;
}

// ---- checks of the group and the member

static bool find_group(struct heartbeat *h)
{
    struct slice id = h->q->group_id;
    bool joins = h->q->member_epoch == KMODERN_JOIN;
    h->g = kgroup_find(h->c, id);
    if (!h->g && !joins) {
        return refuse(h, KERR_GROUP_ID_NOT_FOUND, "%s %.*s not found.",
                      h->q->member_epoch > 0 ? "Consumer group" : "Group", SLICE_ARG(id));
    }
    h->g = h->g ? h->g : kgroup_make(h->c, id);
    if (joins && h->g->type == KGROUP_STREAMS && !kgroup_members(h->g) &&
        kmodern_ops(h->g)->is_off(h->g) && kwrites_may_begin(h->c, h->g->part)) {
        kmodern_become_classic(h->g); // without its feature, it does not keep the id
    }
    enum kgroup_type type = h->g->type;
    if (type == KGROUP_CLASSIC && h->q->member_epoch > 0) {
        return true; // it was removed, and should join again. Kafka's GROUP_ID_NOT_FOUND is fatal
    }
    if (type == KGROUP_CLASSIC ? !joins : type != KGROUP_CONSUMER) {
        return refuse(h, KERR_GROUP_ID_NOT_FOUND, "Group %.*s is not a consumer group.",
                      SLICE_ARG(id));
    }
    return true;
}

static bool find_member(struct heartbeat *h)
{
    const struct consumer_group_heartbeat_request *q = h->q;
    struct slice *message = &h->a->error_message;
    int16_t error =
        kmodern_identify(h->g, q->member_id, q->instance_id, q->member_epoch, &h->m, message);
    h->a->error_code =
        error ? error
              : kmodern_check_epoch(h->m, q->member_epoch, h->owned.of ? &h->owned : NULL, message);
    return !h->a->error_code;
}

static bool check_log(struct heartbeat *h)
{
    h->a->error_code = kmodern_check_log(h->g, h->q->member_epoch > 0 ? h->m : NULL, &h->config);
    return !h->a->error_code;
}

// Returns the member's record with the changes of the request.
static struct kmodern_metadata metadata_of(const struct heartbeat *h)
{
    const struct consumer_group_heartbeat_request *q = h->q;
    struct kmodern_metadata v = kmodern_metadata_of(h->m);
    kmodern_set_client(h->c, &v, h->r);
    v.instance_id = q->instance_id.p ? q->instance_id : v.instance_id;
    v.rack_id = q->rack_id.p ? q->rack_id : v.rack_id;
    v.server_assignor = q->server_assignor.p ? q->server_assignor : v.server_assignor;
    v.rebalance_timeout_ms =
        q->rebalance_timeout_ms != -1 ? q->rebalance_timeout_ms : v.rebalance_timeout_ms;
    v.subscribed_topic_names = q->subscribed_topic_names;
    v.subscribed_topic_names_n = q->subscribed_topic_names_n;
    // A request that joins has the whole subscription. Kafka lets the successor of a static member
    // inherit the part that it leaves out.
    if (q->subscribed_topic_regex.p || q->member_epoch == KMODERN_JOIN) {
        v.subscribed_topic_regex =
            q->subscribed_topic_regex.p ? q->subscribed_topic_regex : SLICE_LIT("");
    }
    if (!v.subscribed_topic_names && q->member_epoch == KMODERN_JOIN) {
        v.subscribed_topic_names = arena_alloc(&h->c->frame.mem, sizeof(struct slice));
    }
    return v;
}

static bool check_pattern(struct heartbeat *h, struct slice text)
{
    const struct kpattern *p = text.n ? kmodern_find_pattern(h->g, text) : NULL;
    const char *fault = p || !text.n ? NULL : kpattern_check(h->c, text);
    text.n = text.n < SHOWN_PATTERN_BYTES ? text.n : SHOWN_PATTERN_BYTES;
    if (fault) {
        return refuse(h, KERR_INVALID_REGULAR_EXPRESSION,
                      "SubscribedTopicRegex `%.*s` is not a valid regular expression: %s.",
                      SLICE_ARG(text), fault);
    }
    return !p || !p->failure || p->has_record ||
           refuse(h, KERR_INVALID_REGULAR_EXPRESSION,
                  "SubscribedTopicRegex `%.*s` cannot be used, because %s.", SLICE_ARG(text),
                  p->failure);
}

static bool check_change(struct heartbeat *h)
{
    const struct kgroup *g = h->g;
    struct kmodern_metadata v = metadata_of(h);
    bool is_known = h->m || (h->q->instance_id.p && kmember_find_instance(g, h->q->instance_id));
    if (!is_known && kgroup_members(g) >= h->config.consumer.members_max) {
        return refuse(h, KERR_GROUP_MAX_SIZE_REACHED,
                      "The consumer group has reached its maximum capacity of %d members.",
                      (int)h->config.consumer.members_max);
    }
    if (!check_pattern(h, v.subscribed_topic_regex)) {
        return false;
    }
    if (h->q->member_epoch == KMODERN_JOIN || kmodern_differs(h->m, &v)) {
        h->a->error_code = kmodern_admit(g, h->m, h->q->member_id, &v, &h->a->error_message);
    }
    return !h->a->error_code;
}

// ---- changes

// Returns the member's id. A classic group has become a consumer group, unless that is refused.
static struct slice join(struct heartbeat *h)
{
    const struct consumer_group_heartbeat_request *q = h->q;
    bool may_retry = false;
    const char *obstacle = h->g->members_n ? kconsumer_upgrade(h->g, &may_retry) : NULL;
    if (obstacle) {
        kgroup_log(h->c, h->g, LOG_WARN, "it stays a classic group, because %s", obstacle);
        refuse(h, may_retry ? KERR_COORDINATOR_NOT_AVAILABLE : KERR_GROUP_ID_NOT_FOUND,
               "Cannot upgrade classic group %.*s to consumer group because %s.",
               SLICE_ARG(q->group_id), obstacle);
        return SLICE_NULL;
    }
    struct slice id = q->member_id.n ? q->member_id : kconsumer_make_id(h->c);
    h->m = kmodern_take_over(h->g, id, q->instance_id, NULL);
    return id;
}

static bool is_waiting(const struct kmodern_member *m)
{
    const struct kmodern *s = m->group->modern;
    const struct kpattern *p = m->subscription->pattern;
    return m->current.state == KMODERN_UNRELEASED || (p && !p->has_record) ||
           (!m->has_target && s->epoch != s->assignment_epoch && s->epoch != s->refused_epoch);
}

static void stay(struct heartbeat *h, struct slice id)
{
    const struct consumer_group_heartbeat_request *q = h->q;
    struct kgroup *g = h->g;
    struct kmodern_metadata v = metadata_of(h);
    bool differs = kmodern_differs(h->m, &v);
    kmodern_refresh(g, differs && kmodern_update(g, KGROUP_CONSUMER, id, &v));
    struct kmodern_member *m = kmodern_find(g, id);
    if (m->subscription->pattern) {
        kpattern_refresh(m->subscription->pattern, h->r);
    }
    kmodern_assign(g);
    int32_t epoch = m->current.epoch;
    bool changed = kmodern_reconcile(m, h->owned.of ? &h->owned : NULL, differs);
    kmodern_renew_session(m, &h->config);

    int32_t interval_ms = (int32_t)h->config.consumer.heartbeat_ms;
    h->a->member_id = id;
    h->a->member_epoch = m->current.epoch;
    h->a->heartbeat_interval_ms =
        is_waiting(m) && interval_ms > KMODERN_WAITING_MS ? KMODERN_WAITING_MS : interval_ms;
    // An assignment is repeated until the member confirms it. Kafka repeats it only for a request
    // with all fields, which librdkafka does not send after a heartbeat has timed out.
    m->epoch_confirms = changed ? m->current.epoch != epoch : m->epoch_confirms;
    m->has_confirmed = h->owned.of ? kmodern_partitions_equal(h->owned, m->current.assigned)
                                   : m->has_confirmed && !changed;
    m->has_confirmed |= m->epoch_confirms && q->member_epoch == m->current.epoch;
    bool is_full = q->rebalance_timeout_ms != -1 && q->topic_partitions &&
                   (q->subscribed_topic_names || q->subscribed_topic_regex.p);
    if (changed || is_full || !m->has_confirmed) {
        struct consumer_group_heartbeat_response_assignment *to = h->a->assignment =
            kframe_make(&h->c->frame, &kmsg_consumer_group_heartbeat_response_assignment, 1);
        to->topic_partitions = kmodern_partitions_encode(
            h->c, m->current.assigned, &kmsg_consumer_group_heartbeat_response_topic_partition,
            &to->topic_partitions_n);
    }
}

void kgroup_on_consumer_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct consumer_group_heartbeat_request *q = r->msg;
    struct heartbeat h = {.c = c, .r = r, .q = q, .config = kgroup_config(c, q->group_id)};
    h.a = kframe_make(&c->frame, &kmsg_consumer_group_heartbeat_response, 1);
    h.a->error_message = h.a->member_id = SLICE_NULL;
    if (!check_request(&h)) {
        kframe_respond(&c->frame, r, h.a);
        return;
    }
    if (q->topic_partitions) {
        h.owned =
            kmodern_partitions_decode(c, &kmsg_consumer_group_heartbeat_request_topic_partition,
                                      q->topic_partitions, q->topic_partitions_n, 0);
    }
    bool is_valid = find_group(&h) && find_member(&h) && check_log(&h);
    if (is_valid && q->member_epoch < 0) {
        h.a->member_id = q->member_id;
        h.a->member_epoch = q->member_epoch;
        kmodern_leave(h.m, q->member_epoch);
    } else if (is_valid && check_change(&h)) {
        struct slice id = q->member_epoch == KMODERN_JOIN ? join(&h) : q->member_id;
        if (id.p) {
            stay(&h, id);
        }
    }
    if (h.g && h.a->error_code != KERR_COORDINATOR_NOT_AVAILABLE) {
        kwrites_respond(h.g, r, h.a, NULL);
    } else {
        kframe_respond(&c->frame, r, h.a);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// ShareGroupHeartbeat, with which a member joins a share group, gets its partitions, and leaves.
// Several members may have one partition, so none has to give anything up first. Kafka:
// GroupMetadataManager.shareGroupHeartbeat.
#include "broker/base/text.h"
#include "broker/coordination/group/share/share.h"

enum { MEMBER_ID_CHARS = 36 };

struct heartbeat {
    struct kgroup_coord *c;
    const struct kcoord_request *r;
    const struct share_group_heartbeat_request *q;
    struct share_group_heartbeat_response *a;
    struct kgroup_config config;
    struct kgroup *g;
    struct kmodern_member *m; // NULL: it is new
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

// ---- checks

// Kafka: GroupCoordinatorService.throwIfShareGroupHeartbeatRequestIsInvalid
static const char *fault_of(const struct share_group_heartbeat_request *q)
{
    if (ktext_is_blank(q->member_id) || ktext_length(q->member_id) > MEMBER_ID_CHARS) {
        return "The member id must have 1 to 36 characters.";
    }
    if (ktext_is_blank(q->group_id) || ktext_is_blank(q->rack_id)) {
        return "The group id and the rack must not be empty.";
    }
    if (q->member_epoch == KMODERN_JOIN && !q->subscribed_topic_names_n) {
        return "A member must subscribe to topics when it joins.";
    }
    return q->member_epoch < KMODERN_LEAVE ? "The member epoch is invalid." : NULL;
}

static bool check_request(struct heartbeat *h)
{
    if (!kshare_is_on(h->c)) {
        kframe_log(&h->c->frame, LOG_WARN,
                   "a share consumer is refused, because the feature share.version is off");
        h->a->error_code = KERR_UNSUPPORTED_VERSION; // clients show a text of their own
        return false;
    }
    const char *fault = fault_of(h->q);
    if (fault) {
        return refuse(h, KERR_INVALID_REQUEST, "%s", fault);
    }
    h->a->error_code = kgroup_status(h->c, h->q->group_id, false);
    return !h->a->error_code;
}

static bool find_member(struct heartbeat *h)
{
    const struct share_group_heartbeat_request *q = h->q;
    bool joins = q->member_epoch == KMODERN_JOIN;
    h->g = kgroup_find(h->c, q->group_id);
    if (h->g ? h->g->type != KGROUP_SHARE : !joins) {
        h->a->error_code = KERR_GROUP_ID_NOT_FOUND;
        h->a->error_message = kgroup_not_found(h->c, q->group_id, KGROUP_SHARE);
        return false;
    }
    h->g = h->g ? h->g : kgroup_make(h->c, q->group_id);
    h->m = kmodern_find(h->g, q->member_id);
    if (!h->m && !joins) {
        return refuse(h, KERR_UNKNOWN_MEMBER_ID, "Member %.*s is not a member of group %.*s.",
                      SLICE_ARG(q->member_id), SLICE_ARG(q->group_id));
    }
    // A member that has missed a response still has its previous epoch.
    return q->member_epoch <= KMODERN_JOIN || q->member_epoch == h->m->current.epoch ||
           q->member_epoch == h->m->current.previous_epoch ||
           refuse(h, KERR_FENCED_MEMBER_EPOCH,
                  "The member has epoch %d, and not %d. It must join again.", h->m->current.epoch,
                  q->member_epoch);
}

static const struct kerrand *errand_of(const struct kgroup *g)
{
    return g->modern && g->modern->share ? g->modern->share->errand : NULL;
}

// The group stays empty while an operator changes its offsets. A member keeps its session while
// its heartbeats cannot be served.
static bool check_moment(struct heartbeat *h)
{
    const struct kerrand *e = errand_of(h->g);
    if (e && e->client.waiter) {
        h->a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS;
    } else if (!kwrites_may_begin(h->c, h->g->part)) {
        h->a->error_code = KERR_COORDINATOR_NOT_AVAILABLE;
    }
    if (h->a->error_code && h->m && h->q->member_epoch > 0) {
        kmodern_renew_session(h->m, &h->config);
    }
    return !h->a->error_code;
}

// Returns the member's record with the changes of the request.
static struct kmodern_metadata metadata_of(const struct heartbeat *h)
{
    struct kmodern_metadata v = kmodern_metadata_of(h->m);
    kmodern_set_client(h->c, &v, h->r);
    v.rack_id = h->q->rack_id.p ? h->q->rack_id : v.rack_id;
    v.subscribed_topic_names = h->q->subscribed_topic_names;
    v.subscribed_topic_names_n = h->q->subscribed_topic_names_n;
    return v;
}

// ---- changes

static void leave(struct heartbeat *h)
{
    h->a->member_id = h->q->member_id;
    h->a->member_epoch = KMODERN_LEAVE;
    kgroup_log(h->c, h->g, LOG_INFO, "%.*s leaves", SLICE_ARG(h->q->member_id));
    kmodern_remove(h->m);
    kmodern_on_members_left(h->g);
}

static bool is_waiting(const struct kmodern_member *m)
{
    const struct kmodern *s = m->group->modern;
    const struct kerrand *e = errand_of(m->group);
    return !m->current.assigned.n &&
           ((e && e->type == KERRAND_INITIALIZE) ||
            (s->epoch != s->assignment_epoch && s->epoch != s->refused_epoch));
}

static void stay(struct heartbeat *h)
{
    const struct share_group_heartbeat_request *q = h->q;
    struct kgroup *g = h->g;
    struct kmodern_metadata v = metadata_of(h);
    bool differs = kmodern_differs(h->m, &v);
    bool has_missed = h->m && q->member_epoch != h->m->current.epoch; // a response
    if (!h->m && kgroup_members(g) >= h->config.share.members_max) {
        refuse(h, KERR_GROUP_MAX_SIZE_REACHED,
               "The share group has %d members, which is group.share.max.size.", kgroup_members(g));
    } else if (differs) {
        h->a->error_code = kmodern_admit(g, h->m, q->member_id, &v, &h->a->error_message);
    }
    if (h->a->error_code) {
        return;
    }
    bool has_new_epoch =
        kmodern_refresh(g, differs && kmodern_update(g, KGROUP_SHARE, q->member_id, &v));
    struct kmodern_member *m = kmodern_find(g, q->member_id);
    kmodern_assign(g);
    bool changed = kmodern_reconcile(m, NULL, differs || has_new_epoch); // Drops deleted topics.
    kmodern_renew_session(m, &h->config);
    kerrand_begin_if_due(g);

    int32_t interval_ms = (int32_t)h->config.share.heartbeat_ms;
    h->a->member_id = q->member_id;
    h->a->member_epoch = m->current.epoch;
    h->a->heartbeat_interval_ms =
        is_waiting(m) && interval_ms > KMODERN_WAITING_MS ? KMODERN_WAITING_MS : interval_ms;
    // A client names its topics again after an error, when it may have missed a response.
    if (changed || q->subscribed_topic_names || has_missed) {
        struct share_group_heartbeat_response_assignment *to = h->a->assignment =
            kframe_make(&h->c->frame, &kmsg_share_group_heartbeat_response_assignment, 1);
        to->topic_partitions = kmodern_partitions_encode(
            h->c, m->current.assigned, &kmsg_share_group_heartbeat_response_topic_partition,
            &to->topic_partitions_n);
    }
}

void kgroup_on_share_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct share_group_heartbeat_request *q = r->msg;
    struct heartbeat h = {.c = c, .r = r, .q = q, .config = kgroup_config(c, q->group_id)};
    h.a = kframe_make(&c->frame, &kmsg_share_group_heartbeat_response, 1);
    h.a->error_message = h.a->member_id = SLICE_NULL;
    if (check_request(&h) && find_member(&h) && check_moment(&h)) {
        (q->member_epoch == KMODERN_LEAVE ? leave : stay)(&h);
    }
    if (h.g && (!h.a->error_code || kwrites_may_begin(c, h.g->part))) {
        kwrites_respond(h.g, r, h.a, NULL);
    } else {
        kframe_respond(&c->frame, r, h.a);
    }
}

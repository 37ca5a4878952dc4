// SPDX-License-Identifier: Apache-2.0
//
// StreamsGroupHeartbeat, with which a member joins, gets and gives up tasks, and leaves. A request
// is checked completely before it puts its first record. Kafka:
// GroupMetadataManager.streamsGroupHeartbeat.
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/base/text.h"
#include "broker/coordination/group/streams/streams.h"
#include "broker/limits.h"

enum { VERSION_MISSING_TAGS = 1 };

struct heartbeat {
    struct kgroup_coord *c;
    const struct kcoord_request *r;
    const struct streams_group_heartbeat_request *q;
    struct streams_group_heartbeat_response *a;
    struct kgroup_config config;
    struct kgroup *g;
    struct kmodern_member *m;               // that the request names or replaces; NULL: it is new
    const struct kmodern_partitions *owned; // NULL if the request does not say
    struct streams_group_member_metadata_value *metadata; // with the changes of the request
    struct slice record;                                  // its bytes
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

static struct ktopology *topology_of(const struct kgroup *g)
{
    return g->modern ? g->modern->streams->topology : NULL;
}

// ---- checks of the group and the member

static bool check_request(struct heartbeat *h)
{
    if (!kstreams_is_on(h->c, &h->config)) {
        kframe_log(
            &h->c->frame, LOG_WARN,
            "a member of a streams group is refused, because its protocol is off. That needs "
            "the feature streams.version, and `streams` in group.coordinator.rebalance.protocols");
        h->a->error_code = KERR_UNSUPPORTED_VERSION; // clients show a text of their own
        return false;
    }
    int16_t error = kstreams_check_request(h->c, h->q, &h->a->error_message);
    h->a->error_code = error ? error : kgroup_status(h->c, h->q->group_id, false);
    return !h->a->error_code;
}

static bool find_group(struct heartbeat *h)
{
    struct slice id = h->q->group_id;
    int32_t epoch = h->q->member_epoch;
    h->g = kgroup_find(h->c, id);
    if (!h->g && epoch != KMODERN_JOIN) {
        return refuse(h, KERR_GROUP_ID_NOT_FOUND, "%s %.*s not found.",
                      epoch > 0 ? "Streams group" : "Group", SLICE_ARG(id));
    }
    h->g = h->g ? h->g : kgroup_make(h->c, id);
    // A member that was removed from a group that is classic now is told to join again.
    bool is_free = h->g->type == KGROUP_CLASSIC && !h->g->members_n && epoch >= KMODERN_JOIN;
    return is_free || h->g->type == KGROUP_STREAMS ||
           refuse(h, KERR_GROUP_ID_NOT_FOUND, "Group %.*s is not a streams group.", SLICE_ARG(id));
}

static bool find_member(struct heartbeat *h)
{
    const struct streams_group_heartbeat_request *q = h->q;
    struct slice *message = &h->a->error_message;
    h->a->error_code =
        kmodern_identify(h->g, q->member_id, q->instance_id, q->member_epoch, &h->m, message);
    if (h->a->error_code) {
        return false;
    }
    if (q->active_tasks) {
        struct streams_assignment v = {q->active_tasks,    q->active_tasks_n, q->standby_tasks,
                                       q->standby_tasks_n, q->warmup_tasks,   q->warmup_tasks_n};
        struct kmodern_partitions *owned = arena_alloc(&h->c->frame.mem, sizeof(*owned));
        *owned = h->m ? kstreams_decode_owned(h->g, &v) : kmodern_partitions_make(h->c, 0);
        h->owned = owned;
    }
    h->a->error_code = kmodern_check_epoch(h->m, q->member_epoch, h->owned, message);
    return !h->a->error_code;
}

static bool check_log(struct heartbeat *h)
{
    h->a->error_code = kmodern_check_log(h->g, h->q->member_epoch > 0 ? h->m : NULL, &h->config);
    return !h->a->error_code;
}

// ---- checks of the topology

static bool check_first_topology(struct heartbeat *h)
{
    if (!h->q->topology) {
        return refuse(h, KERR_FENCED_MEMBER_EPOCH,
                      "The group has lost its topology. The member must rejoin.");
    }
    if (kstreams_pack(h->c, &kmsg_streams_topology, h->q->topology).n > kwrites_record_max(h->g)) {
        const char *limit = "max.message.bytes of __consumer_offsets";
        return refuse(h, kmemory_refuse(h->g, "a topology", limit, KERR_STREAMS_INVALID_TOPOLOGY),
                      "The topology exceeds a limit (%s).", limit);
    }
    struct ktopology *t = ktopology_new(&h->c->catalog, h->q->topology);
    if (t->status == KSTREAMS_INVALID) {
        refuse(h, KERR_STREAMS_INVALID_TOPOLOGY, "%s", t->detail);
    } else {
        h->a->error_code = kmemory_admit_lasting(h->g, "a topology", ktopology_bytes(t),
                                                 KERR_COORDINATOR_NOT_AVAILABLE);
    }
    ktopology_free(&t);
    return !h->a->error_code;
}

// A member may still own a task that has ceased to exist, because its topic was replaced by a
// narrower one. Kafka refuses that too, which ends the application.
static bool check_tasks(struct heartbeat *h, const struct streams_task_ids *list, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        const struct ksubtopology *s = ktopology_find(topology_of(h->g), list[i].subtopology_id);
        if (!s) {
            return refuse(h, KERR_INVALID_REQUEST,
                          "Subtopology %.*s does not exist in the topology.",
                          SLICE_ARG(list[i].subtopology_id));
        }
        for (int32_t k = 0; k < list[i].partitions_n; k++) {
            int32_t partition = list[i].partitions[k];
            struct kmodern_partition task = kstreams_task(KSTREAMS_ACTIVE, s->number, partition);
            if ((partition < 0 || partition >= s->tasks) && !kstreams_holds(h->m, &task)) {
                return refuse(h, KERR_INVALID_REQUEST,
                              "Task %d for subtopology %.*s is invalid. Number of tasks for this "
                              "subtopology: %d",
                              partition, SLICE_ARG(list[i].subtopology_id), s->tasks);
            }
        }
    }
    return true;
}

static bool check_topology(struct heartbeat *h)
{
    const struct streams_group_heartbeat_request *q = h->q;
    struct ktopology *t = topology_of(h->g);
    if (!t) {
        return check_first_topology(h);
    }
    if (q->topology && q->topology->epoch >= t->value.epoch && !ktopology_equals(t, q->topology)) {
        return refuse(h, KERR_INVALID_REQUEST, "Topology updates are not supported yet.");
    }
    ktopology_plan(t);
    if (t->status == KSTREAMS_INVALID) {
        return refuse(h, KERR_STREAMS_INVALID_TOPOLOGY, "%s", t->detail);
    }
    return t->status != KSTREAMS_READY || (check_tasks(h, q->active_tasks, q->active_tasks_n) &&
                                           check_tasks(h, q->standby_tasks, q->standby_tasks_n) &&
                                           check_tasks(h, q->warmup_tasks, q->warmup_tasks_n));
}

// ---- the member's record

static int compare_keys(const void *a, const void *b)
{
    return kname_compare(((const struct streams_key_value *)a)->key,
                         ((const struct streams_key_value *)b)->key);
}

// Kafka cannot load a record that has a tag twice.
static bool take_tags(struct heartbeat *h, struct streams_group_member_metadata_value *v)
{
    size_t n = (size_t)h->q->client_tags_n;
    v->client_tags_n = h->q->client_tags_n;
    v->client_tags = kframe_make(&h->c->frame, &kmsg_streams_key_value, v->client_tags_n);
    memcpy(v->client_tags, h->q->client_tags, n * sizeof(*v->client_tags));
    qsort(v->client_tags, n, sizeof(*v->client_tags), compare_keys);
    for (size_t i = 1; i < n; i++) {
        if (compare_keys(&v->client_tags[i - 1], &v->client_tags[i]) == 0) {
            return refuse(h, KERR_INVALID_REQUEST, "ClientTags has the key %.*s twice.",
                          SLICE_ARG(v->client_tags[i].key));
        }
    }
    return true;
}

static bool take_metadata(struct heartbeat *h)
{
    const struct streams_group_heartbeat_request *q = h->q;
    struct streams_group_member_metadata_value *v = h->metadata = kstreams_metadata_of(h->c, h->m);
    v->instance_id = q->instance_id.p ? q->instance_id : v->instance_id;
    v->rack_id = q->rack_id.p ? q->rack_id : v->rack_id;
    v->client_id = h->r->client_id.p ? h->r->client_id : SLICE_LIT("");
    v->client_host = kgroup_client_host(h->c, h->r);
    v->rebalance_timeout_ms =
        q->rebalance_timeout_ms != -1 ? q->rebalance_timeout_ms : v->rebalance_timeout_ms;
    v->topology_epoch = q->topology ? q->topology->epoch : v->topology_epoch;
    v->process_id = q->process_id.p ? q->process_id : v->process_id;
    v->user_endpoint =
        q->user_endpoint || q->member_epoch == KMODERN_JOIN ? q->user_endpoint : v->user_endpoint;
    if (q->client_tags && !take_tags(h, v)) {
        return false;
    }
    h->record = kstreams_pack(h->c, &kmsg_streams_group_member_metadata_value, v);
    return true;
}

static bool admit(struct heartbeat *h)
{
    if (!h->m && kgroup_members(h->g) >= h->config.streams.members_max) {
        return refuse(h, KERR_GROUP_MAX_SIZE_REACHED,
                      "The streams group has reached its maximum capacity of %d members.",
                      (int)h->config.streams.members_max);
    }
    size_t bytes = h->q->member_id.n + h->record.n;
    size_t before = h->m && h->m->streams ? h->m->id.name.n + h->m->streams->record.n : 0;
    const char *limit = "max.message.bytes of __consumer_offsets";
    if (bytes > before && bytes > kwrites_record_max(h->g)) {
        h->a->error_code = kmemory_refuse(h->g, "a member", limit, KERR_INVALID_REQUEST);
    } else if (bytes > before) { // parts of the record are kept twice
        h->a->error_code =
            kmemory_admit_members(h->g, sizeof(*h->m) + 2 * (bytes - before), &limit);
    }
    return !h->a->error_code ||
           refuse(h, h->a->error_code, "The member exceeds a limit (%s).", limit);
}

// A static member that returns from another host, or with another timeout, keeps the assignment.
static bool needs_epoch(const struct heartbeat *h)
{
    const struct streams_group_member_metadata_value *now = kstreams_metadata_of(h->c, h->m);
    struct streams_group_member_metadata_value v = *h->metadata;
    if (h->m && h->q->instance_id.p) {
        v.instance_id = now->instance_id;
        v.client_id = now->client_id;
        v.client_host = now->client_host;
        v.rebalance_timeout_ms = now->rebalance_timeout_ms;
        v.user_endpoint = now->user_endpoint;
    }
    return !h->m || !h->m->streams ||
           !slice_eq(h->m->streams->record,
                     kstreams_pack(h->c, &kmsg_streams_group_member_metadata_value, &v));
}

// ---- changes

static void note_shutdown(const struct heartbeat *h)
{
    struct slice *by = &h->g->modern->streams->shutdown_by;
    if (h->q->shutdown_application && !by->p) {
        kgroup_log(h->c, h->g, LOG_WARN, "%.*s asks all members to shut down",
                   SLICE_ARG(h->q->member_id));
        ktext_set(by, h->q->member_id);
        kmemory_count_group(h->g, true);
    }
}

// The offsets are only hints, so they are dropped before they take the room of members and tasks.
static void keep_offsets(struct kmodern_member *m, struct slice *to,
                         struct streams_task_offsets from)
{
    if (from.of) {
        struct slice bytes = kstreams_pack(m->group->coord, &kmsg_streams_task_offsets, &from);
        bool fits = m->group->members_bytes - to->n + bytes.n <= KLIMIT_GROUP_MEMBERS_BYTES / 4 &&
                    (bytes.n <= to->n || !kmemory_check_members(m->group, 2 * bytes.n));
        ktext_set(to, fits ? bytes : SLICE_NULL);
        kstreams_count_member(m);
    }
}

static struct kmodern_member *update(struct heartbeat *h)
{
    const struct streams_group_heartbeat_request *q = h->q;
    struct kgroup *g = h->g;
    bool is_first = !kgroup_members(g), changed = needs_epoch(h);
    if (!g->modern) {
        kclassic_put_record(g, NULL); // Kafka may have left a record, even of an unused group
        kclassic_reset(g, KERR_NONE);
    }
    struct kmodern_member *m =
        q->topology ? kmodern_take_over(g, q->member_id, q->instance_id, h->metadata) : h->m;
    if (!m || !m->streams || !slice_eq(m->streams->record, h->record)) {
        kmodern_put(g, KGROUP_STREAMS, KMODERN_METADATA, q->member_id, h->metadata);
        m = kmodern_find(g, q->member_id);
    }
    if (!topology_of(g)) {
        kmodern_put(g, KGROUP_STREAMS, KMODERN_TOPICS, SLICE_NULL, q->topology);
    }
    if (is_first) {
        g->modern->streams->delayed_until =
            mono_add_ms(h->c->frame.now, h->config.initial_delay_ms);
        ktext_drop(&g->modern->streams->shutdown_by);
    }
    keep_offsets(m, &m->streams->offsets,
                 (struct streams_task_offsets){q->task_offsets, q->task_offsets_n});
    keep_offsets(m, &m->streams->end_offsets,
                 (struct streams_task_offsets){q->task_end_offsets, q->task_end_offsets_n});
    note_shutdown(h);
    kstreams_refresh(g, changed);
    return m;
}

// ---- the response

__attribute__((format(printf, 3, 4))) static void add_status(struct heartbeat *h,
                                                             enum kstreams_status status,
                                                             const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    h->a->status[h->a->status_n++] = (struct streams_group_heartbeat_response_status){
        (int8_t)status, kgroup_message(h->c, fmt, ap)};
    va_end(ap);
}

static void add_missing_tags(struct heartbeat *h)
{
    const char *missing = "";
    for (struct slice rest = slice_str(h->config.rack_tags); rest.n;) {
        struct streams_key_value tag = {.key = slice_cut(&rest, ',')};
        if (!h->metadata->client_tags_n ||
            !bsearch(&tag, h->metadata->client_tags, (size_t)h->metadata->client_tags_n,
                     sizeof(tag), compare_keys)) {
            missing = arena_fmt(&h->c->frame.mem, "%s%s%.*s", missing, *missing ? ", " : "",
                                SLICE_ARG(tag.key));
        }
    }
    if (*missing) {
        add_status(
            h, KSTREAMS_MISSING_TAGS,
            "Missing required client tags for rack-aware standby assignment: [%s]. Configure "
            "them via 'client.tag.<tagKey>' in your Streams config.",
            missing);
    }
}

static void add_statuses(struct heartbeat *h)
{
    const struct kmodern *s = h->g->modern;
    const struct ktopology *t = s->streams->topology;
    if (h->metadata->topology_epoch < t->value.epoch) {
        add_status(h, KSTREAMS_STALE_TOPOLOGY,
                   "The member's topology epoch %d is behind the group's topology epoch %d.",
                   h->metadata->topology_epoch, t->value.epoch);
    }
    if (s->refused_epoch == s->epoch && s->epoch != s->assignment_epoch) {
        add_status(h, KSTREAMS_DELAYED, "Assignment delayed, because it is too large (%s).",
                   s->refused_by);
    } else if (s->epoch != s->assignment_epoch) {
        add_status(h, KSTREAMS_DELAYED, "Assignment delayed due to the configured %s.",
                   kstreams_delay_ms(h->g) ? "initial rebalance delay" : "assignment interval");
    }
    if (t->status != KSTREAMS_READY) {
        add_status(h, t->status, "%s", t->detail);
    }
    if (s->streams->shutdown_by.p) {
        add_status(h, KSTREAMS_SHUTDOWN,
                   "Streams group member %.*s encountered a fatal error and requested a shutdown "
                   "for the entire application.",
                   SLICE_ARG(s->streams->shutdown_by));
    }
    if (h->r->version >= VERSION_MISSING_TAGS) {
        add_missing_tags(h);
    }
}

// A client gives up on a missing source topic after two intervals, so that one is never shortened.
static int32_t interval_of(const struct heartbeat *h, const struct kmodern_member *m)
{
    const struct kmodern *s = h->g->modern;
    int64_t ms = h->config.streams.heartbeat_ms, delay_ms = kstreams_delay_ms(h->g);
    bool lacks_target = !m->has_target && s->epoch != s->refused_epoch;
    bool waits = s->streams->topology->status != KSTREAMS_MISSING_SOURCES &&
                 (m->current.state == KMODERN_UNRELEASED || lacks_target);
    int64_t soon_ms = delay_ms > KMODERN_WAITING_MS ? delay_ms : KMODERN_WAITING_MS;
    return (int32_t)(waits && soon_ms < ms ? soon_ms : ms);
}

// Reconciles the member. Returns whether the response must have its tasks. A member that reports
// other tasks and has never shown that it knows its own has missed a response. Kafka does not
// repeat that, and then nobody runs a task that came without a new epoch.
static bool reconcile(const struct heartbeat *h, struct kmodern_member *m)
{
    int32_t epoch = m->current.epoch;
    bool changed = kstreams_reconcile(m, h->owned) || h->q->member_epoch == KMODERN_JOIN;
    m->epoch_confirms = changed ? m->current.epoch != epoch : m->epoch_confirms;
    m->has_confirmed = (m->has_confirmed && !changed) ||
                       (m->epoch_confirms && h->q->member_epoch == m->current.epoch) ||
                       (h->owned && kmodern_partitions_equal(*h->owned, m->current.assigned));
    return changed || (h->owned && !m->has_confirmed);
}

static void stay(struct heartbeat *h)
{
    struct streams_group_heartbeat_response *a = h->a;
    struct kmodern_member *m = update(h);
    kstreams_assign(h->g);
    bool sends_tasks = reconcile(h, m);
    kmodern_renew_session(m, &h->config);

    a->member_epoch = m->current.epoch;
    a->heartbeat_interval_ms = interval_of(h, m);
    a->task_offset_interval_ms = (int32_t)h->config.task_offsets_ms;
    a->acceptable_recovery_lag = h->config.recovery_lag;
    if (sends_tasks) {
        struct streams_assignment v = kstreams_encode(h->g, m->current.assigned);
        a->active_tasks = v.active_tasks;
        a->active_tasks_n = v.active_tasks_n;
        a->standby_tasks = v.standby_tasks;
        a->standby_tasks_n = v.standby_tasks_n;
        a->warmup_tasks = v.warmup_tasks;
        a->warmup_tasks_n = v.warmup_tasks_n;
    }
    // That epoch is not stored, so a member may have the same number from another coordinator.
    a->endpoint_information_epoch = h->g->modern->streams->endpoints_epoch;
    bool may_be_foreign = a->endpoint_information_epoch && !m->streams->knows_endpoints;
    if (a->endpoint_information_epoch != h->q->endpoint_information_epoch || may_be_foreign) {
        kstreams_list_endpoints(h->g, a);
    }
    m->streams->knows_endpoints = true;
    add_statuses(h);
}

void kgroup_on_streams_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct streams_group_heartbeat_request *q = r->msg;
    struct heartbeat h = {.c = c, .r = r, .q = q, .config = kgroup_config(c, q->group_id)};
    h.a = kframe_make(&c->frame, &kmsg_streams_group_heartbeat_response, 1);
    h.a->error_message = SLICE_NULL;
    h.a->status =
        kframe_make(&c->frame, &kmsg_streams_group_heartbeat_response_status, KSTREAMS_INVALID);
    bool is_valid = check_request(&h) && find_group(&h) && find_member(&h) && check_log(&h);
    if (is_valid && q->member_epoch < 0) {
        h.a->member_id = q->member_id;
        h.a->member_epoch = q->member_epoch;
        note_shutdown(&h);
        kmodern_leave(h.m, q->member_epoch);
    } else if (is_valid && take_metadata(&h) && admit(&h) && check_topology(&h)) {
        h.a->member_id = q->member_id;
        stay(&h);
    }
    if (h.g && h.a->error_code != KERR_COORDINATOR_NOT_AVAILABLE) {
        kwrites_respond(h.g, r, h.a, NULL);
    } else {
        kframe_respond(&c->frame, r, h.a);
    }
}

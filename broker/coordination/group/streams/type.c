// SPDX-License-Identifier: Apache-2.0
//
// The operations of streams groups, and the state that their records set. The records of members
// and of the epoch are kept as bytes, which are compared whole and seldom decoded.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/streams/streams.h"

bool kstreams_is_on(const struct kgroup_coord *c, const struct kgroup_config *config)
{
    return c->set.view.features->levels[KFEATURE_STREAMS] > 0 && config->has_streams_protocol;
}

struct slice kstreams_pack(struct kgroup_coord *c, const struct kmsg_struct *type, const void *msg)
{
    struct buf b = {0};
    kmsg_encode(&b, (struct kmsg_form){type, 0, true}, msg);
    struct slice bytes = arena_copy(&c->frame.mem, buf_slice(&b));
    buf_fini(&b);
    return bytes;
}

void *kstreams_unpack(struct kgroup_coord *c, const struct kmsg_struct *type, struct slice bytes)
{
    void *msg = kframe_make(&c->frame, type, 1);
    if (bytes.p) {
        struct kin in = kin_of(arena_copy(&c->frame.mem, bytes));
        kmsg_decode(&in, (struct kmsg_form){type, 0, true}, SIZE_MAX, &c->frame.mem, msg);
        must(!in.err);
    }
    return msg;
}

// ---- members

struct streams_group_member_metadata_value *kstreams_metadata_of(struct kgroup_coord *c,
                                                                 const struct kmodern_member *m)
{
    struct slice record = m && m->streams ? m->streams->record : SLICE_NULL;
    struct streams_group_member_metadata_value *v =
        kstreams_unpack(c, &kmsg_streams_group_member_metadata_value, record);
    if (!record.p) {
        *v = (struct streams_group_member_metadata_value){.client_id = SLICE_LIT(""),
                                                          .client_host = SLICE_LIT(""),
                                                          .rebalance_timeout_ms = -1,
                                                          .topology_epoch = -1,
                                                          .process_id = SLICE_LIT("")};
    }
    return v;
}

void kstreams_count_member(struct kmodern_member *m)
{
    const struct kstreams_member *s = m->streams;
    m->own_bytes = s ? sizeof(*s) + 4 * (size_t)KMEMORY_OVERHEAD + s->record.n + s->process.n +
                           s->endpoint.host.n + s->offsets.n + s->end_offsets.n
                     : 0;
    kmemory_count_modern_member(m, true);
}

static void note_endpoints(struct kgroup *g, bool have_changed)
{
    int32_t *epoch = &g->modern->streams->endpoints_epoch;
    *epoch = !have_changed ? *epoch : *epoch < INT32_MAX ? *epoch + 1 : 0;
}

static void set_endpoint(struct kmodern_member *m, const struct streams_endpoint *v)
{
    struct streams_endpoint *own = &m->streams->endpoint;
    struct streams_endpoint to = v ? *v : (struct streams_endpoint){0};
    note_endpoints(m->group,
                   !own->host.p != !v || !slice_eq(own->host, to.host) || own->port != to.port);
    ktext_set(&own->host, to.host);
    own->port = to.port;
}

static void drop_member(struct kmodern_member *m)
{
    set_endpoint(m, NULL);
    ktext_drop(&m->streams->record);
    ktext_drop(&m->streams->process);
    ktext_drop(&m->streams->offsets);
    ktext_drop(&m->streams->end_offsets);
    mem_free(m->streams);
    m->streams = NULL;
    kstreams_count_member(m);
}

static void apply_metadata(struct kgroup *g, struct slice id,
                           const struct streams_group_member_metadata_value *v)
{
    struct kmodern_member *m = kmodern_find(g, id);
    if (!v) {
        if (m && m->streams) {
            drop_member(m);
        }
        kmodern_set_metadata(g, id, NULL);
        return;
    }
    kmodern_set_metadata(
        g, id,
        &(struct kmodern_metadata){.instance_id = v->instance_id,
                                   .rebalance_timeout_ms = v->rebalance_timeout_ms});
    m = kmodern_find(g, id);
    m->streams = m->streams ? m->streams : mem_zalloc(sizeof(*m->streams));
    ktext_set(&m->streams->record,
              kstreams_pack(g->coord, &kmsg_streams_group_member_metadata_value, v));
    ktext_set(&m->streams->process, v->process_id);
    set_endpoint(m, v->user_endpoint);
    kstreams_count_member(m);
}

static void apply_current(struct kgroup *g, struct slice id,
                          const struct streams_group_current_member_assignment_value *v)
{
    struct kmodern_current to = v ? kstreams_decode_current(g, v) : (struct kmodern_current){0};
    const struct kmodern_member *m = kmodern_find(g, id);
    note_endpoints(g, m && m->streams && m->streams->endpoint.host.p &&
                          !kmodern_partitions_equal(m->current.assigned, to.assigned));
    kmodern_set_current(g, id, v ? &to : NULL);
}

// ---- records

static void apply_topology(struct kgroup *g, const struct streams_topology *v)
{
    struct kstreams_group *s = g->modern->streams;
    for (size_t i = 0; i < s->ids.n; i++) {
        s->numbered[i]->is = NULL;
    }
    ktopology_free(&s->topology);
    s->topology = v ? ktopology_new(&g->coord->catalog, v) : NULL;
    for (int32_t i = 0; v && i < v->subtopologies_n; i++) {
        struct ksubtopology *is = &s->topology->subtopologies[i];
        struct kstreams_id *id = kstreams_number(g, is->is->subtopology_id);
        id->is = is;
        is->number = id->number;
    }
    kmodern_apply(g, KMODERN_TOPICS, SLICE_NULL, v);
}

static void apply_epoch(struct kgroup *g, const struct streams_group_metadata_value *v)
{
    struct kstreams_group *s = g->modern->streams;
    ktext_set(&s->epoch_record,
              v ? kstreams_pack(g->coord, &kmsg_streams_group_metadata_value, v) : SLICE_NULL);
    s->validated_epoch = v ? v->validated_topology_epoch : -1;
    struct kmodern_epoch to = {v ? v->epoch : 0, v ? v->metadata_hash : 0};
    kmodern_apply(g, KMODERN_EPOCH, SLICE_NULL, v ? &to : NULL);
}

static void apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                  const void *value)
{
    size_t ids_n = g->modern->streams->ids.n;
    if (record == KMODERN_CURRENT) {
        apply_current(g, name, value);
    } else if (record == KMODERN_TARGET && value) {
        struct kmodern_partitions to = kstreams_decode(g, value);
        kmodern_set_target(g, name, &to);
    } else if (record == KMODERN_METADATA) {
        apply_metadata(g, name, value);
    } else if (record == KMODERN_TOPICS) {
        apply_topology(g, value);
    } else if (record == KMODERN_EPOCH) {
        apply_epoch(g, value);
    } else {
        kmodern_apply(g, record, name, value);
    }
    if (record == KMODERN_TOPICS || record == KMODERN_EPOCH || ids_n != g->modern->streams->ids.n) {
        kmemory_count_group(g, true);
    }
}

static void put(struct kgroup *g, enum kmodern_record record, struct slice name, const void *value)
{
    if (record == KMODERN_CURRENT) {
        struct streams_group_current_member_assignment_value to = kstreams_encode_current(g, value);
        kmodern_put(g, KGROUP_STREAMS, record, name, &to);
    } else if (record == KMODERN_EPOCH) {
        const struct kmodern_epoch *v = value;
        struct streams_group_metadata_value *to = kstreams_unpack(
            g->coord, &kmsg_streams_group_metadata_value, g->modern->streams->epoch_record);
        to->epoch = v->epoch;
        to->metadata_hash = v->metadata_hash;
        kmodern_put(g, KGROUP_STREAMS, record, name, to);
    } else {
        kmodern_put(g, KGROUP_STREAMS, record, name, value);
    }
}

static void put_target(struct kgroup *g, struct slice id, struct kmodern_partitions v)
{
    struct streams_assignment to = kstreams_encode(g, v);
    kmodern_put(g, KGROUP_STREAMS, KMODERN_TARGET, id, &to);
}

// ---- the group

static void make(struct kgroup *g)
{
    g->modern->streams = mem_zalloc(sizeof(*g->modern->streams));
    g->modern->streams->validated_epoch = -1;
}

static void drop(struct kgroup *g)
{
    struct kstreams_group *s = g->modern->streams;
    ktopology_free(&s->topology);
    kstreams_drop_numbers(s);
    ktext_drop(&s->epoch_record);
    ktext_drop(&s->shutdown_by);
    mem_free(s);
}

static size_t bytes_of(const struct kgroup *g)
{
    const struct kstreams_group *s = g->modern->streams;
    return kmodern_bytes(g) + sizeof(*s) + s->ids_bytes + s->epoch_record.n + s->shutdown_by.n +
           (s->topology ? ktopology_bytes(s->topology) : 0);
}

static const char *state_name(const struct kgroup *g)
{
    const struct kstreams_group *s = g->modern->streams;
    bool is_ready = s->topology && s->topology->value.epoch == s->validated_epoch;
    return is_ready || !kgroup_members(g) ? kmodern_state_name(g) : "NotReady";
}

static bool serve_classic(struct kgroup *g, const struct kcoord_request *r)
{
    bool is_first_join = r->key == KAPI_join_group && !kgroup_members(g);
    return is_first_join ? kmodern_serve_first_join(g, r) : kmodern_refuse_classic(g, r);
}

static bool is_off(const struct kgroup *g)
{
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    return !kstreams_is_on(g->coord, &config);
}

static bool has_old_offset(const struct kgroup *g)
{
    int64_t old_ms = g->coord->frame.wall.ms - g->coord->set.retention_ms / 2;
    size_t at = 0;
    for (const struct koffset *o; g->offsets.n && (o = (void *)knames_next(&g->offsets, &at));) {
        if (o->known && o->commit_ms <= old_ms) {
            return true;
        }
    }
    return false;
}

// Kafka's tools expect a group to keep its type without the feature. But an earlier release counts
// the retention of its offsets from their commits, so it becomes classic before that is a danger.
static bool downgrade(struct kgroup *g)
{
    bool may = !kgroup_members(g) && is_off(g) && has_old_offset(g);
    if (may) {
        kmodern_become_classic(g);
    }
    return may;
}

static void next_epoch(struct kgroup *g)
{
    kstreams_refresh(g, true);
}

static bool is_shared(const struct kmodern_partition *task)
{
    return kstreams_role_of(task) != KSTREAMS_ACTIVE;
}

static bool key_of(const struct kgroup *g, struct slice topic, int32_t index,
                   struct kmodern_partition *key)
{
    const struct ktopology *t = g->modern->streams->topology;
    const struct ktopology_topic *input = t ? ktopology_find_topic(t, topic) : NULL;
    if (input && input->reader) {
        *key = kstreams_task(KSTREAMS_ACTIVE, input->reader->number, index);
    }
    return input && input->reader;
}

static const struct kgroup_members_config *config_of(const struct kgroup_config *all)
{
    return &all->streams;
}

const struct kmodern_ops kstreams_ops = {
    .group = {.name = "streams",
              .state_name = state_name,
              .visit_positions = koffset_visit_all,
              .check_commit = kmodern_check_commit,
              .check_fetch = kmodern_check_fetch,
              .bytes = bytes_of,
              .confirm = kmodern_repeat_epoch,
              .serve_classic = serve_classic},
    .formats =
        {[KMODERN_CURRENT] = {22, &kmsg_streams_group_current_member_assignment_value},
         [KMODERN_TARGET] = {21, &kmsg_streams_assignment},
         [KMODERN_ASSIGNMENT_EPOCH] = {20, &kmsg_consumer_group_target_assignment_metadata_value},
         [KMODERN_METADATA] = {19, &kmsg_streams_group_member_metadata_value},
         [KMODERN_TOPICS] = {23, &kmsg_streams_topology},
         [KMODERN_EPOCH] = {17, &kmsg_streams_group_metadata_value}},
    .apply = apply,
    .put = put,
    .config = config_of,
    .is_exclusive = true,
    .downgrade = downgrade,
    .is_off = is_off,
    .make = make,
    .drop = drop,
    .next_epoch = next_epoch,
    .put_target = put_target,
    .is_shared = is_shared,
    .key_of = key_of};

// SPDX-License-Identifier: Apache-2.0
//
// The leader uses the assignors of the coordinator: its own for "range", and the uniform one for
// the other strategies, which all promise an even share.
#include "broker/operate/manage/assignment.h"

#include <stdlib.h>

#include "broker/base/group_config.h"
#include "broker/coordination/assign/kassign.h"

enum { NAME_BYTES_MIN = 2, TOPIC_BYTES_MIN = 6 };

#define ARRAY(a, type, n) ((type *)arena_zalloc(a, (size_t)(n) * sizeof(type)))

static struct slice keep(struct arena *a, struct buf *b)
{
    struct slice copy = arena_copy(a, buf_slice(b));
    buf_fini(b);
    return copy;
}

// ---- bytes. Later versions only add fields at the end.

static int32_t get_count(struct kin *in, size_t item_bytes_min)
{
    int32_t n = kin_i32(in);
    if (n < 0 || (size_t)n > kin_left(in) / item_bytes_min) {
        kin_fail(in, ERR_MALFORMED);
    }
    return in->err ? 0 : n;
}

static struct slice get_topic(struct kin *in)
{
    struct slice name = kin_str(in);
    if (!name.p || name.n > KGROUP_TOPIC_NAME_MAX) {
        kin_fail(in, ERR_MALFORMED);
    }
    return name;
}

static struct kmanage_assigned *get_partitions(struct arena *a, struct kin *in, int32_t *n)
{
    *n = get_count(in, TOPIC_BYTES_MIN);
    struct kmanage_assigned *v = ARRAY(a, struct kmanage_assigned, *n + 1);
    for (int32_t i = 0; i < *n; i++) {
        v[i].topic = get_topic(in);
        v[i].partitions_n = get_count(in, sizeof(int32_t));
        v[i].partitions = ARRAY(a, int32_t, v[i].partitions_n);
        for (int32_t k = 0; k < v[i].partitions_n; k++) {
            v[i].partitions[k] = kin_i32(in);
        }
    }
    *n = in->err ? 0 : *n;
    return in->err ? NULL : v;
}

struct kmanage_assigned *kassignment_decode(struct arena *a, struct slice bytes, int32_t *n)
{
    *n = 0;
    if (bytes.n == 0) { // as during a rebalance
        return ARRAY(a, struct kmanage_assigned, 1);
    }
    struct kin in = kin_of(bytes);
    return kin_i16(&in) < 0 ? NULL : get_partitions(a, &in, n);
}

static struct slice encode(struct arena *a, const struct kassign_member *m,
                           const struct slice *names)
{
    struct buf b = {0};
    uint32_t topics = 0;
    kout_i16(&b, 0);
    buf_put_i32(&b, 0);
    for (int32_t i = 0, end = 0; i < m->target_n; topics++) {
        while (end < m->target_n && m->target[end].topic == m->target[i].topic) {
            end++;
        }
        struct slice name = names[m->target[i].topic];
        must(name.p);
        kout_str(&b, name);
        buf_put_i32(&b, end - i);
        for (; i < end; i++) {
            buf_put_i32(&b, m->target[i].partition);
        }
    }
    be32_put(b.p + sizeof(int16_t), topics);
    kout_bytes(&b, SLICE_LIT(""));
    return keep(a, &b);
}

struct slice kassignment_subscribe(struct arena *a, const struct slice *topics, int32_t n)
{
    struct buf b = {0};
    kout_i16(&b, 1);
    buf_put_i32(&b, n);
    for (int32_t i = 0; i < n; i++) {
        struct slice name = topics[i];
        must(name.p);
        kout_str(&b, name);
    }
    kout_bytes(&b, SLICE_LIT("")); // user data
    buf_put_i32(&b, 0);            // owned partitions
    return keep(a, &b);
}

struct subscription {
    struct slice *topics;
    struct kmanage_assigned *owned;
    int32_t topics_n, owned_n;
};

// A malformed one has no topics, so that it does not hold up the other members.
static struct subscription decode_subscription(struct arena *a, struct slice bytes)
{
    struct kin in = kin_of(bytes);
    int16_t version = kin_i16(&in);
    struct subscription s = {.topics_n = get_count(&in, NAME_BYTES_MIN)};
    s.topics = ARRAY(a, struct slice, s.topics_n);
    for (int32_t i = 0; i < s.topics_n; i++) {
        s.topics[i] = get_topic(&in);
    }
    s.topics_n = kmanage_sort_unique(s.topics, in.err ? 0 : s.topics_n, sizeof(*s.topics));
    kin_bytes(&in);
    s.owned = version >= 1 ? get_partitions(a, &in, &s.owned_n) : NULL;
    return s;
}

// ---- the leader

struct kassignment_topics kassignment_topics(struct arena *a, const struct join_group_response *r)
{
    struct buf all = {0};
    for (int32_t i = 0; i < r->members_n; i++) {
        struct subscription s = decode_subscription(a, r->members[i].metadata);
        buf_put(&all, s.topics, (size_t)s.topics_n * sizeof(*s.topics));
    }
    struct kassignment_topics t = {.names =
                                       memcpy(arena_alloc(a, all.n), buf_slice(&all).p, all.n)};
    t.n = kmanage_sort_unique(t.names, (int32_t)(all.n / sizeof(*t.names)), sizeof(*t.names));
    t.partitions = ARRAY(a, int32_t, t.n);
    buf_fini(&all);
    return t;
}

static int32_t index_of(const struct kassignment_topics *t, struct slice name)
{
    const struct slice *found = kmanage_find(t->names, t->n, sizeof(*t->names), name);
    return found ? (int32_t)(found - t->names) : -1;
}

static int by_place(const void *left, const void *right)
{
    const struct kassign_partition *a = left, *b = right;
    return a->topic != b->topic ? a->topic - b->topic : a->partition - b->partition;
}

// owners[topic][partition] gets `number`, unless an earlier member has claimed the partition.
static void take_subscription(struct arena *a, const struct kassignment_topics *t,
                              struct slice bytes, int32_t **owners, int32_t number,
                              struct kassign_member *m)
{
    struct subscription s = decode_subscription(a, bytes);
    int32_t *topics = ARRAY(a, int32_t, s.topics_n);
    struct kassign_partition *owned = ARRAY(a, struct kassign_partition, bytes.n / sizeof(int32_t));
    for (; m->topics_n < s.topics_n; m->topics_n++) {
        topics[m->topics_n] = index_of(t, s.topics[m->topics_n]);
    }
    for (int32_t i = 0; i < s.owned_n; i++) {
        int32_t topic = index_of(t, s.owned[i].topic);
        for (int32_t k = 0; topic >= 0 && k < s.owned[i].partitions_n; k++) {
            int32_t p = s.owned[i].partitions[k];
            if (p >= 0 && p < t->partitions[topic] && !owners[topic][p]) {
                owners[topic][p] = number;
                owned[m->current_n++] = (struct kassign_partition){topic, p};
            }
        }
    }
    qsort(owned, (size_t)m->current_n, sizeof(*owned), by_place);
    m->topics = topics;
    m->current = owned;
}

// A cooperative member still reads what it owns. It joins again when it has given a partition up,
// and only then does the new owner get it. Kafka: CooperativeStickyAssignor.adjustAssignment
static void withhold(int32_t *const *owners, int32_t number, struct kassign_member *m)
{
    int32_t n = 0;
    for (int32_t i = 0; i < m->target_n; i++) {
        int32_t owner = owners[m->target[i].topic][m->target[i].partition];
        if (!owner || owner == number) {
            m->target[n++] = m->target[i];
        }
    }
    m->target_n = n;
}

struct sync_group_request_assignment *kassignment_make(struct arena *a,
                                                       const struct join_group_response *r,
                                                       const struct kassignment_topics *topics)
{
    int32_t n = r->members_n, **owners = ARRAY(a, int32_t *, topics->n);
    struct kassign_member *members = ARRAY(a, struct kassign_member, n);
    for (int32_t i = 0; i < topics->n; i++) {
        owners[i] = ARRAY(a, int32_t, topics->partitions[i]);
    }
    for (int32_t i = 0; i < n; i++) {
        const struct join_group_response_member *m = &r->members[i];
        members[i].is_static = m->group_instance_id.n > 0;
        members[i].order = members[i].is_static ? m->group_instance_id : m->member_id;
        take_subscription(a, topics, m->metadata, owners, i + 1, &members[i]);
    }
    if (!(slice_eq_str(r->protocol_name, "range") ? kassign_range : kassign_uniform)(
            a, topics->partitions, topics->n, members, n)) {
        return NULL;
    }
    struct sync_group_request_assignment *v = ARRAY(a, struct sync_group_request_assignment, n);
    for (int32_t i = 0; i < n; i++) {
        if (slice_eq_str(r->protocol_name, "cooperative-sticky")) {
            withhold(owners, i + 1, &members[i]);
        }
        v[i].member_id = r->members[i].member_id;
        v[i].assignment = encode(a, &members[i], topics->names);
    }
    return v;
}

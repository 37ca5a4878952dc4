// SPDX-License-Identifier: Apache-2.0
//
// The subscriptions and assignments that classic consumers exchange as opaque bytes. A consumer
// group reads and writes them for its classic members. Later versions of both begin with the fields
// of the earlier ones. Kafka: ConsumerProtocol.
#include "broker/coordination/group/consumer/consumer.h"
#include "broker/limits.h"

enum { VERSION_OWNED = 1, VERSION_GENERATION = 2, VERSION_RACK = 3, VERSION_LAST = 3 };

// Returns the length of an array whose elements have at least `bytes` each, or fails the input.
static int32_t read_length(struct kin *in, size_t bytes)
{
    int32_t n = kin_i32(in);
    if (n < 0 || (size_t)n > kin_left(in) / bytes) {
        kin_fail(in, ERR_MALFORMED);
        return 0;
    }
    return n;
}

// Returns the length of the data of a client's assignor.
static size_t skip_user_data(struct kin *in)
{
    int32_t n = kin_i32(in);
    kin_take(in, n > 0 ? (size_t)n : 0);
    return n > 0 ? (size_t)n : 0;
}

// The first pass only counts.
static struct kembedded_partitions read_partitions(struct kgroup_coord *c, struct kin *in)
{
    struct kin ahead = *in;
    int32_t total = 0;
    for (int32_t n = read_length(&ahead, 6); n > 0 && !ahead.err; n--) {
        kin_str(&ahead);
        int32_t indexes = read_length(&ahead, sizeof(int32_t));
        kin_take(&ahead, (size_t)indexes * sizeof(int32_t));
        total += indexes;
    }
    if (ahead.err || total > KLIMIT_REQUEST_ITEMS) {
        kin_fail(in, ERR_MALFORMED);
        return (struct kembedded_partitions){0};
    }
    struct kembedded_partitions s = {.known = kmodern_partitions_make(c, total)};
    for (int32_t n = kin_i32(in); n > 0; n--) {
        const struct kcatalog_topic *t = kcatalog_get(&c->catalog, kin_str(in));
        for (int32_t indexes = kin_i32(in); indexes > 0; indexes--) {
            int32_t index = kin_i32(in);
            if (!t || !t->partitions) {
                s.has_unknown = true;
            } else if (index >= 0) {
                s.known.of[s.known.n++] = (struct kmodern_partition){t->id, index, 0};
            }
        }
    }
    kmodern_partitions_sort(&s.known);
    return s;
}

bool kembedded_decode_subscription(struct kgroup_coord *c, struct slice bytes,
                                   struct kembedded_subscription *s)
{
    struct kin in = kin_of(bytes);
    int16_t version = kin_i16(&in);
    *s = (struct kembedded_subscription){.topics_n = read_length(&in, sizeof(int16_t))};
    if (version < 0 || s->topics_n > KLIMIT_MEMBER_TOPICS) {
        return false;
    }
    s->topics = arena_alloc(&c->frame.mem, ((size_t)s->topics_n + 1) * sizeof(*s->topics));
    for (int32_t i = 0; i < s->topics_n; i++) {
        s->topics[i] = kin_str(&in);
        if (!s->topics[i].p) {
            return false;
        }
    }
    skip_user_data(&in);
    s->owned =
        version >= VERSION_OWNED ? read_partitions(c, &in) : (struct kembedded_partitions){0};
    kin_take(&in, version >= VERSION_GENERATION ? sizeof(int32_t) : 0);
    s->rack = version >= VERSION_RACK ? kin_str(&in) : SLICE_NULL;
    s->rack = s->rack.n ? s->rack : SLICE_NULL;
    return !in.err;
}

bool kembedded_decode_assignment(struct kgroup_coord *c, struct slice bytes,
                                 struct kembedded_partitions *s, bool *has_user_data)
{
    *has_user_data = false;
    if (!bytes.n) {
        *s = (struct kembedded_partitions){0};
        return true;
    }
    struct kin in = kin_of(bytes);
    int16_t version = kin_i16(&in);
    *s = read_partitions(c, &in);
    *has_user_data = skip_user_data(&in) > 0;
    return version >= 0 && !in.err;
}

struct slice kembedded_encode_assignment(struct kgroup_coord *c, struct kmodern_partitions s,
                                         struct slice subscription)
{
    struct kin in = kin_of(subscription);
    int16_t version = kin_i16(&in);
    int32_t n;
    const struct consumer_group_describe_response_topic_partition *topics =
        kmodern_partitions_encode(c, s, &kmsg_consumer_group_describe_response_topic_partition, &n);
    struct buf b = {0};
    kout_i16(&b, version < 0 || version > VERSION_LAST ? VERSION_LAST : version);
    buf_put_i32(&b, n);
    for (int32_t i = 0; i < n; i++) {
        kout_i16(&b, (int16_t)topics[i].topic_name.n);
        buf_put_slice(&b, topics[i].topic_name);
        buf_put_i32(&b, topics[i].partitions_n);
        for (int32_t k = 0; k < topics[i].partitions_n; k++) {
            buf_put_i32(&b, topics[i].partitions[k]);
        }
    }
    buf_put_i32(&b, -1); // no user data
    struct slice bytes = arena_copy(&c->frame.mem, buf_slice(&b));
    buf_fini(&b);
    return bytes;
}

// SPDX-License-Identifier: Apache-2.0
//
// Kafka: KafkaRaftClient.handleFetchRequest and handleFetchSnapshotRequest. A Fetch also returns
// records above the high watermark, and its last batch may be cut off.
#include <inttypes.h>

#include "sim/kafka/controllers.h"

#define METADATA_TOPIC "__cluster_metadata"

static int16_t check_leader(const struct controller *n, int32_t epoch)
{
    return epoch < n->epoch            ? KERR_FENCED_LEADER_EPOCH
           : epoch > n->epoch          ? KERR_UNKNOWN_LEADER_EPOCH
           : kafka_believes_to_lead(n) ? KERR_NONE
                                       : KERR_NOT_LEADER_OR_FOLLOWER;
}

static int32_t leader_id(const struct controller *n)
{
    return n->leader < 0 ? -1 : KAFKA_FIRST_ID + n->leader;
}

static struct slice leader_host(struct controllers *k, const struct controller *n)
{
    return slice_str(arena_fmt(&k->mem, "h%d", n->leader));
}

static bool is_foreign(struct slice cluster_id)
{
    return cluster_id.p && !slice_eq_str(cluster_id, KAFKA_CLUSTER_ID);
}

// The number of batches that a leader has. One that was replaced has those that it has committed.
static size_t batches_of(const struct controllers *k, const struct controller *n)
{
    size_t count = k->batches_n;
    while (!kafka_leads(k, n) && count && k->batches[count - 1].end > n->high_watermark) {
        count--;
    }
    return count;
}

static void read_log(struct controllers *k, size_t count, const struct fetch_request_partition *q,
                     struct fetch_response_partition *a)
{
    size_t i = count, max = (size_t)q->partition_max_bytes;
    struct buf bytes = {0};
    max = max && max < k->response_max ? max : k->response_max;
    while (i && k->batches[i - 1].end > q->fetch_offset) {
        i--;
    }
    for (; i < count && bytes.n < max; i++) {
        struct slice batch = buf_slice(&k->batches[i].bytes);
        buf_put_slice(&bytes, bytes.n && batch.n > max - bytes.n ? slice_head(batch, max - bytes.n)
                                                                 : batch);
    }
    a->records = arena_copy(&k->mem, buf_slice(&bytes));
    buf_fini(&bytes);
}

// Kafka: ReplicatedLog.validateOffsetAndEpoch. Returns whether the response has anything to say.
static bool fetch_at(struct controllers *k, const struct controller *n,
                     const struct fetch_request_partition *q, struct fetch_response_partition *a)
{
    struct kraft_position snapshot = k->snapshots[0].id;
    size_t count = batches_of(k, n), i = count;
    bool has_snapshot =
        snapshot.offset && (kafka_leads(k, n) || snapshot.offset <= n->high_watermark);
    if (has_snapshot && (q->fetch_offset == 0 || q->fetch_offset < k->start)) {
        report_line(&k->w->report, "metadata: a Fetch at %" PRId64 " gets a snapshot",
                    q->fetch_offset);
        a->snapshot_id = (struct fetch_response_snapshot_id){snapshot.offset, snapshot.epoch};
        return true;
    }
    while (i && k->batches[i - 1].epoch > q->last_fetched_epoch) {
        i--;
    }
    struct fetch_response_diverging_epoch end = {i ? k->batches[i - 1].epoch : 0,
                                                 i ? k->batches[i - 1].end : 0};
    if (q->fetch_offset &&
        (end.epoch != q->last_fetched_epoch || end.end_offset < q->fetch_offset)) {
        // A leader that was replaced may have more than the model has kept for it.
        if (kafka_leads(k, n)) {
            a->diverging_epoch = end;
        }
        return kafka_leads(k, n);
    }
    read_log(k, count, q, a);
    return a->records.n > 0;
}

static bool is_valid(const struct fetch_request *q)
{
    static const struct kmsg_uuid topic = {.bytes[15] = 1};
    if (q->topics_n != 1 || q->topics->partitions_n != 1 || q->max_wait_ms < 0 ||
        memcmp(&q->topics->topic_id, &topic, sizeof(topic)) != 0) {
        return false;
    }
    const struct fetch_request_partition *p = q->topics->partitions;
    return p->partition == 0 && p->fetch_offset >= 0 && p->last_fetched_epoch >= 0 &&
           p->last_fetched_epoch <= p->current_leader_epoch;
}

bool kafka_fetch(struct controllers *k, const struct controller *n, struct kafka_conn *c,
                 const struct fetch_request *q, struct fetch_response *a)
{
    if (is_foreign(q->cluster_id) || !is_valid(q) ||
        q->replica_state.replica_id >= KAFKA_FIRST_ID) {
        report_fail(&k->w->report, "a controller gets an invalid Fetch");
        return true;
    }
    struct fetch_response_partition *p = kmsg_make(&k->mem, &kmsg_fetch_response_partition, 1);
    a->responses = arena_alloc(&k->mem, sizeof(*a->responses));
    a->responses[a->responses_n++] =
        (struct fetch_response_topic){SLICE_LIT(METADATA_TOPIC), q->topics->topic_id, p, 1};
    if (n->leader >= 0) {
        a->node_endpoints = arena_alloc(&k->mem, sizeof(*a->node_endpoints));
        a->node_endpoints[a->node_endpoints_n++] = (struct fetch_response_node_endpoint){
            leader_id(n), leader_host(k, n), KAFKA_PORT, SLICE_NULL};
    }
    p->current_leader = (struct fetch_response_current_leader){leader_id(n), n->epoch};
    p->error_code = check_leader(n, q->topics->partitions->current_leader_epoch);
    p->high_watermark = p->error_code ? -1 : n->high_watermark;
    p->log_start_offset = k->start;
    p->records = SLICE_LIT("");
    if (k->w->opt.plant == PLANT_EARLY_METADATA && kafka_leads(k, n) && !p->error_code) {
        p->high_watermark = kafka_log_end(k);
    }
    if (!c->until_ns) {
        c->until_ns = k->w->now_ns + q->max_wait_ms * SIM_MS;
        c->awaited = n->high_watermark;
    }
    return p->error_code || fetch_at(k, n, q->topics->partitions, p) ||
           c->until_ns <= k->w->now_ns || c->awaited != n->high_watermark;
}

static int16_t read_snapshot(const struct controllers *k, size_t max,
                             const struct fetch_snapshot_request_partition *q,
                             struct fetch_snapshot_response_partition *a)
{
    for (const struct kafka_snapshot *s = k->snapshots; s < k->snapshots + KAFKA_SNAPSHOTS; s++) {
        if (!s->bytes.n || s->id.offset != q->snapshot_id.end_offset ||
            s->id.epoch != q->snapshot_id.epoch || s->id.offset < k->start) {
            continue;
        }
        if (q->position < 0 || (size_t)q->position >= s->bytes.n) {
            return KERR_POSITION_OUT_OF_RANGE;
        }
        struct slice rest = slice_skip(buf_slice(&s->bytes), (size_t)q->position);
        a->snapshot_id = q->snapshot_id;
        a->size = (int64_t)s->bytes.n;
        a->position = q->position;
        a->unaligned_records = slice_head(rest, rest.n < max ? rest.n : max);
        return KERR_NONE;
    }
    return KERR_SNAPSHOT_NOT_FOUND;
}

void kafka_fetch_snapshot(struct controllers *k, const struct controller *n,
                          const struct fetch_snapshot_request *q, struct fetch_snapshot_response *a)
{
    if (is_foreign(q->cluster_id) || q->topics_n != 1 || q->topics->partitions_n != 1 ||
        !slice_eq_str(q->topics->name, METADATA_TOPIC) || q->max_bytes <= 0) {
        report_fail(&k->w->report, "a controller gets an invalid FetchSnapshot");
        return;
    }
    struct fetch_snapshot_response_partition *p =
        kmsg_make(&k->mem, &kmsg_fetch_snapshot_response_partition, 1);
    size_t max = (size_t)q->max_bytes < k->response_max ? (size_t)q->max_bytes : k->response_max;
    a->topics = arena_alloc(&k->mem, sizeof(*a->topics));
    a->topics[a->topics_n++] = (struct fetch_snapshot_response_topic){q->topics->name, p, 1};
    if (n->leader >= 0) {
        a->node_endpoints = arena_alloc(&k->mem, sizeof(*a->node_endpoints));
        a->node_endpoints[a->node_endpoints_n++] = (struct fetch_snapshot_response_node_endpoint){
            leader_id(n), leader_host(k, n), KAFKA_PORT};
    }
    p->current_leader = (struct fetch_snapshot_response_leader){leader_id(n), n->epoch};
    p->unaligned_records = SLICE_LIT("");
    p->error_code = check_leader(n, q->topics->partitions->current_leader_epoch);
    if (!p->error_code) {
        p->error_code = read_snapshot(k, max, q->topics->partitions, p);
    }
}

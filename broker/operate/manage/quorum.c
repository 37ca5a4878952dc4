// SPDX-License-Identifier: Apache-2.0
//
// The voters and observers of the metadata quorum, as its leader sees them.
#include <stdlib.h>

#include "broker/operate/manage/cluster.h"

// A follower fetches twice a second, and gives its leader up after two seconds.
enum { SILENT_MAX_MS = 3000 };

static int by_id(const void *a, const void *b)
{
    int32_t x = ((const struct kmanage_voter *)a)->id, y = ((const struct kmanage_voter *)b)->id;
    return (x > y) - (x < y);
}

// -1: one of them is unknown.
static int64_t distance(int64_t ahead, int64_t behind)
{
    return ahead < 0 || behind < 0 ? -1 : ahead > behind ? ahead - behind : 0;
}

static void add_nodes(struct kmanage_quorum *op, const struct describe_quorum_response_replica *v,
                      int32_t n, const struct describe_quorum_response_replica *leader,
                      const char *role)
{
    struct kmanage_voter *first = op->nodes + op->nodes_n;
    for (int32_t i = 0; i < n; i++) {
        bool leads = &v[i] == leader;
        int64_t lag = distance(leader->log_end_offset, v[i].log_end_offset);
        int64_t silent_ms = distance(leader->last_fetch_timestamp, v[i].last_fetch_timestamp);
        op->nodes[op->nodes_n++] = (struct kmanage_voter){
            .id = v[i].replica_id,
            .directory_id = v[i].replica_directory_id,
            .port = -1,
            .role = leads ? "leader" : role,
            .lag = lag > INT32_MAX ? -1 : lag, // Reeve's offsets have the epoch in the upper half
            .silent_ms = silent_ms,
            .end_offset = v[i].log_end_offset,
            .fetched_at = v[i].last_fetch_timestamp,
            .caught_up_at = v[i].last_caught_up_timestamp,
            .is_broker = v[i].is_broker,
            .is_down = !leads && (v[i].log_end_offset < 0 || silent_ms > SILENT_MAX_MS)};
    }
    qsort(first, (size_t)n, sizeof(*first), by_id);
}

static void take_address(struct kmanage_voter *v, int32_t n,
                         const struct describe_quorum_response_node *node)
{
    struct kmanage_voter key = {.id = node->node_id};
    struct kmanage_voter *x = bsearch(&key, v, (size_t)n, sizeof(key), by_id);
    if (x && node->listeners_n > 0) {
        x->listener = node->listeners->name;
        x->host = node->listeners->host;
        x->port = (uint16_t)node->listeners->port;
    }
}

static void take_partition(struct kmanage_quorum *op,
                           const struct describe_quorum_response_partition *p)
{
    static const struct describe_quorum_response_replica unknown = {.log_end_offset = -1,
                                                                    .last_fetch_timestamp = -1};
    const struct describe_quorum_response_replica *leader = &unknown;
    for (int32_t i = 0; i < p->current_voters_n; i++) {
        leader = p->current_voters[i].replica_id == p->leader_id ? &p->current_voters[i] : leader;
    }
    op->leader = p->leader_id;
    op->epoch = p->leader_epoch;
    op->high_watermark = p->high_watermark;
    op->voters_n = p->current_voters_n;
    op->nodes =
        KMANAGE_ARRAY(&op->task, struct kmanage_voter, p->current_voters_n + p->observers_n + 1);
    add_nodes(op, p->current_voters, p->current_voters_n, leader, "follower");
    add_nodes(op, p->observers, p->observers_n, leader, "observer");
}

static void on_response(struct ktask *t)
{
    struct kmanage_quorum *op = (struct kmanage_quorum *)t;
    if (op->call->failure.code == KERR_UNSUPPORTED_VERSION) {
        ktask_fail(t, KERR_UNSUPPORTED_VERSION,
                   "this cluster has no quorum of controllers, because its nodes have no "
                   "process.roles");
        return;
    }
    const struct describe_quorum_response *r = ktask_response(t, op->call);
    if (r == NULL || !kmanage_check(t, r->error_code, r->error_message, "the quorum", SLICE_NULL)) {
        return;
    }
    if (r->topics_n < 1 || r->topics->partitions_n < 1) {
        ktask_fail(t, KERR_UNKNOWN_SERVER_ERROR, "the response does not describe the quorum");
        return;
    }
    const struct describe_quorum_response_partition *p = r->topics->partitions;
    if (kmanage_check(t, p->error_code, p->error_message, "the quorum", SLICE_NULL)) {
        take_partition(op, p);
        for (int32_t i = 0; i < r->nodes_n; i++) {
            take_address(op->nodes, op->voters_n, &r->nodes[i]);
            take_address(op->nodes + op->voters_n, op->nodes_n - op->voters_n, &r->nodes[i]);
        }
    }
}

void kmanage_quorum_begin(struct kmanage_quorum *op)
{
    struct ktask *t = &op->task;
    struct describe_quorum_request *q = KTASK_NEW(t, describe_quorum_request);
    q->topics = KTASK_NEW(t, describe_quorum_request_topic);
    q->topics_n = 1;
    q->include_roles = true;
    q->topics->topic_name = SLICE_LIT("__cluster_metadata");
    q->topics->partitions = KTASK_NEW(t, describe_quorum_request_partition);
    q->topics->partitions_n = 1;
    op->call = ktask_send(t, kto_any(), KAPI_describe_quorum, q);
    ktask_then(t, on_response);
}

void kmanage_quorum_json(struct json *j, const char *key, const struct kmanage_quorum *op)
{
    if (op->task.failure.code) {
        json_put_null(j, key);
        return;
    }
    json_begin_object(j, key);
    json_int_or_null(j, "leader", op->leader);
    json_int(j, "epoch", op->epoch);
    json_begin_array(j, "nodes");
    for (int32_t i = 0; i < op->nodes_n; i++) {
        const struct kmanage_voter *v = &op->nodes[i];
        char id[KID_TEXT + 1];
        json_begin_object(j, NULL);
        json_int(j, "id", v->id);
        json_text_or_null(j, "directory_id", kmanage_id_text(&v->directory_id, id));
        json_text_or_null(j, "host", v->host);
        json_int_or_null(j, "port", v->port);
        json_text(j, "role", slice_str(v->role));
        json_text(j, "state", slice_str(v->is_down ? "down" : "up"));
        json_int_or_null(j, "lag", v->lag);
        json_int_or_null(j, "silent_ms", v->silent_ms);
        json_text_or_null(j, "listener", v->listener);
        json_int_or_null(j, "end_offset", v->end_offset);
        json_int_or_null(j, "fetched_at", v->fetched_at);
        json_int_or_null(j, "caught_up_at", v->caught_up_at);
        json_object_end(j);
    }
    json_array_end(j);
    json_int_or_null(j, "high_watermark", op->high_watermark);
    json_object_end(j);
}

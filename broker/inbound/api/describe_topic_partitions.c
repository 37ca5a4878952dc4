// SPDX-License-Identifier: Apache-2.0
//
// DescribeTopicPartitions: as Metadata, in pages of partitions that are sorted by topic. A cursor
// names the first partition of a page, so topics may come and go between two pages.
// Kafka: DescribeTopicPartitionsRequestHandler.
#include <stdlib.h>

#include "broker/inbound/api/metadata.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"

static int compare(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

// The names from the cursor on, sorted: those of the request, or else those of all topics.
static struct slice *list_names(struct krequest *r, int32_t *n)
{
    const struct describe_topic_partitions_request *q = r->msg;
    const struct ktopics *all = &r->handlers->meta->topics;
    size_t most = q->topics_n ? (size_t)q->topics_n : all->table.n, at = 0;
    struct slice *names = arena_alloc(&r->mem, (most + 1) * sizeof(*names));
    *n = 0;
    for (size_t i = 0; i < most; i++) {
        names[*n] = q->topics_n ? q->topics[i].name : ktopics_next(all, &at)->image->name;
        *n += !q->cursor || kname_compare(names[*n], q->cursor->topic_name) >= 0;
    }
    qsort(names, (size_t)*n, sizeof(*names), compare);
    return names;
}

// The last known ELR has the replicas that are eligible in the stored state, but have crashed.
// Kafka's controllers keep that list themselves.
static void put_eligible(struct krequest *r, const struct kcluster_partition *state,
                         struct describe_topic_partitions_response_partition *to)
{
    const struct kmetadata *meta = r->handlers->meta;
    int32_t n = meta->features.levels[KFEATURE_ELR] ? state->elr_n : 0;
    size_t room = 2 * (size_t)n + (size_t)state->last_elr_n + 1;
    to->eligible_leader_replicas = arena_alloc(&r->mem, room * sizeof(int32_t));
    to->last_known_elr = to->eligible_leader_replicas + n;
    for (int32_t i = 0; i < state->last_elr_n; i++) {
        to->last_known_elr[to->last_known_elr_n++] = state->last_elr[i];
    }
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *b = kbrokers_find(meta, state->elr[i]);
        if (b && b->crashed && (b->born ? b->born : b->epoch) > state->elr_since) {
            to->last_known_elr[to->last_known_elr_n++] = b->id;
        } else {
            to->eligible_leader_replicas[to->eligible_leader_replicas_n++] = state->elr[i];
        }
    }
}

static void put_partition(struct krequest *r, const struct ktopic *t, int32_t index,
                          struct describe_topic_partitions_response_partition *to)
{
    struct metadata_response_partition p = {0};
    kdescribe_partition(r, t, index, &p);
    *to = (struct describe_topic_partitions_response_partition){
        .partition_index = index,
        .leader_id = p.leader_id,
        .leader_epoch = p.leader_epoch,
        .replica_nodes = p.replica_nodes,
        .replica_nodes_n = p.replica_nodes_n,
        .isr_nodes = p.isr_nodes,
        .isr_nodes_n = p.isr_nodes_n,
        .offline_replicas = p.offline_replicas,
        .offline_replicas_n = p.offline_replicas_n};
    put_eligible(r, kleaders_latest(t, index), to);
}

static void end_page(struct krequest *r, struct slice topic, int32_t partition,
                     struct describe_topic_partitions_response *out)
{
    out->next_cursor = krequest_make(r, &kmsg_describe_topic_partitions_response_next_cursor, 1);
    out->next_cursor->topic_name = topic;
    out->next_cursor->partition_index = partition;
}

static struct describe_topic_partitions_response_topic *add_topic(
    struct describe_topic_partitions_response *out, struct slice name, int16_t error)
{
    struct describe_topic_partitions_response_topic *to = &out->topics[out->topics_n++];
    to->name = name;
    to->error_code = error;
    return to;
}

// Returns the number of partitions that it has added, which is at most `room`.
static int32_t put_topic(struct krequest *r, struct slice name, int32_t room,
                         struct describe_topic_partitions_response *out)
{
    const struct describe_topic_partitions_request *q = r->msg;
    const struct ktopic *t = ktopics_get(&r->handlers->meta->topics, name);
    int16_t missing =
        ktopic_name_is_valid(name) ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_INVALID_TOPIC;
    struct describe_topic_partitions_response_topic *to =
        add_topic(out, name, t ? KERR_NONE : missing);
    to->is_internal = ktopic_name_is_internal(name);
    to->topic_authorized_operations =
        krequest_operations(r, KACL_TOPIC, name, KOPERATIONS_OF_TOPIC);
    if (!t) {
        return 0;
    }
    memcpy(to->topic_id.bytes, t->image->id, sizeof(t->image->id));
    int32_t first =
        q->cursor && slice_eq(name, q->cursor->topic_name) ? q->cursor->partition_index : 0;
    int32_t left = first < t->image->partitions_n ? t->image->partitions_n - first : 0;
    KLIST_MAKE(r, to->partitions, describe_topic_partitions_response_partition,
               left < room ? left : room);
    for (int32_t i = 0; i < to->partitions_n; i++) {
        put_partition(r, t, first + i, &to->partitions[i]);
    }
    if (left > room) {
        end_page(r, name, first + room, out);
    }
    return to->partitions_n;
}

static int32_t page_size(const struct krequest *r)
{
    const struct describe_topic_partitions_request *q = r->msg;
    int64_t most = r->handlers->set->partitions_per_page;
    int32_t wanted = q->response_partition_limit > 1 ? q->response_partition_limit : 1;
    return wanted < most ? wanted : (int32_t)most;
}

static void put_page(struct krequest *r, const struct slice *names, int32_t n,
                     struct describe_topic_partitions_response *out)
{
    const struct describe_topic_partitions_request *q = r->msg;
    int32_t room = page_size(r);
    out->topics = krequest_make(r, &kmsg_describe_topic_partitions_response_topic, n);
    for (int32_t i = 0; i < n && !out->next_cursor; i++) {
        if (i && slice_eq(names[i], names[i - 1])) {
            continue;
        }
        if (!krequest_sees_topic(r, names[i], q->topics_n > 0)) {
            if (q->topics_n) {
                add_topic(out, names[i], KERR_TOPIC_AUTHORIZATION_FAILED);
            }
        } else if (room) {
            room -= put_topic(r, names[i], room, out);
        } else {
            end_page(r, names[i], 0, out);
        }
    }
}

static bool is_cursor_valid(const struct describe_topic_partitions_request *q,
                            const struct slice *names, int32_t n)
{
    return q->cursor->partition_index >= 0 &&
           (!q->topics_n || (n && slice_eq(names[0], q->cursor->topic_name)));
}

void kserve_describe_topic_partitions(struct khandlers *h, struct krequest *r)
{
    (void)h;
    const struct describe_topic_partitions_request *q = r->msg;
    struct describe_topic_partitions_response *out =
        krequest_make(r, &kmsg_describe_topic_partitions_response, 1);
    int32_t n;
    const struct slice *names = list_names(r, &n);
    if (!q->cursor || is_cursor_valid(q, names, n)) {
        put_page(r, names, n, out);
    } else {
        out->topics = krequest_make(r, &kmsg_describe_topic_partitions_response_topic, q->topics_n);
        for (int32_t i = 0; i < q->topics_n; i++) {
            add_topic(out, q->topics[i].name, KERR_INVALID_REQUEST);
        }
    }
    krequest_respond(r, out);
}

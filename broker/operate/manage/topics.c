// SPDX-License-Identifier: Apache-2.0
//
// The Metadata come first. Then the requests for all details run side by side, and none of them
// can fail the operation.
#include "broker/operate/manage/topics.h"

#include <stdlib.h>

#include "broker/operate/manage/links.h"

enum { LATEST = -1, EARLIEST = -2, LEADER_WAIT_MS = 1000 };

struct kmanage_topics_work {
    struct kcall *metadata, *starts, *ends, *moves, *eligible;
    struct kmanage_configs configs;
    struct kmanage_links links;
};

struct kmanage_topic *kmanage_topic_find(const struct kmanage_topics *op, struct slice name)
{
    return kmanage_find(op->topics, op->topics_n, sizeof(*op->topics), name);
}

static int by_index(const void *a, const void *b)
{
    int32_t x = ((const struct kmanage_partition *)a)->index;
    int32_t y = ((const struct kmanage_partition *)b)->index;
    return (x > y) - (x < y);
}

struct kmanage_partition *kmanage_partition_find(const struct kmanage_topic *t, int32_t index)
{
    struct kmanage_partition key = {.index = index};
    return t ? bsearch(&key, t->partitions, (size_t)t->partitions_n, sizeof(key), by_index) : NULL;
}

// ---- health -------------------------------------------------------------------------------------

// As in Kafka, a partition needs no more in-sync replicas than it has replicas.
static enum kmanage_health health_of(const struct kmanage_partition *p, int32_t min_isr)
{
    int32_t wanted = p->replicas_n - p->adding_n;
    if (p->leader < 0) {
        return KMANAGE_OFFLINE;
    }
    if (p->isr_n < min_isr && p->isr_n < wanted) {
        return KMANAGE_BELOW_MIN_ISR;
    }
    return p->isr_n < wanted ? KMANAGE_UNDER_REPLICATED : KMANAGE_HEALTHY;
}

void kmanage_topic_judge(struct kmanage_topic *t)
{
    memset(t->counts, 0, sizeof(t->counts));
    t->records = t->bytes = t->all_bytes = -1;
    t->tier = (struct kmanage_tier){0};
    bool has_all_offsets = true;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct kmanage_partition *p = &t->partitions[i];
        int32_t replicas = p->replicas_n - p->adding_n;
        if (i == 0 || replicas < t->replication_factor) {
            t->replication_factor = replicas;
        }
        t->health[i] = health_of(p, t->min_isr);
        t->counts[t->health[i]]++;
        has_all_offsets &= p->start_offset >= 0 && p->end_offset >= 0;
        if (has_all_offsets) { // the start may have been read later than the end
            kmanage_add(&t->records,
                        p->end_offset > p->start_offset ? p->end_offset - p->start_offset : 0);
        }
        kmanage_add(&t->bytes, p->bytes);
        kmanage_add(&t->all_bytes, p->all_bytes);
        kmanage_tier_add(&t->tier, &p->tier);
    }
    t->records = has_all_offsets ? t->records : -1;
}

enum kmanage_health kmanage_topic_health(const struct kmanage_topic *t)
{
    int h = KMANAGE_OFFLINE;
    while (h > KMANAGE_HEALTHY && t->counts[h] == 0) {
        h--;
    }
    return (enum kmanage_health)h;
}

// ---- responses ----------------------------------------------------------------------------------

static void take_sizes(struct kmanage_topics *op, const struct describe_log_dirs_response_topic *r)
{
    const struct kmanage_topic *topic = kmanage_topic_find(op, r->name);
    for (int32_t i = 0; i < r->partitions_n; i++) {
        const struct describe_log_dirs_response_partition *x = &r->partitions[i];
        struct kmanage_partition *p = kmanage_partition_find(topic, x->partition_index);
        if (p && !x->is_future_key) {
            p->bytes = x->partition_size > p->bytes ? x->partition_size : p->bytes;
            kmanage_add(&p->all_bytes, x->partition_size);
        }
    }
}

static void take_log_dirs(struct kmanage_topics *op, const struct describe_log_dirs_response *r)
{
    for (int32_t d = 0; r && d < r->results_n; d++) {
        for (int32_t i = 0; i < r->results[d].topics_n; i++) {
            take_sizes(op, &r->results[d].topics[i]);
        }
    }
    for (int32_t i = 0; r && i < r->tiers_n; i++) {
        const struct describe_log_dirs_response_tier *x = &r->tiers[i];
        struct kmanage_partition *p =
            kmanage_partition_find(kmanage_topic_find(op, x->topic), x->partition_index);
        if (p) {
            p->tier = kmanage_tier_of(x);
        }
    }
}

static void take_offsets(struct kmanage_topics *op, const struct kcall *call, bool are_ends)
{
    const struct list_offsets_response *r = call ? call->response : NULL;
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct kmanage_topic *topic = kmanage_topic_find(op, r->topics[i].name);
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct list_offsets_response_partition *x = &r->topics[i].partitions[k];
            struct kmanage_partition *p = kmanage_partition_find(topic, x->partition_index);
            if (p && x->error_code == KERR_NONE) {
                *(are_ends ? &p->end_offset : &p->start_offset) = x->offset;
            }
        }
    }
}

static void take_moves(struct kmanage_topics *op, const struct kcall *call)
{
    const struct list_partition_reassignments_response *r = call ? call->response : NULL;
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct kmanage_topic *topic = kmanage_topic_find(op, r->topics[i].name);
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct list_partition_reassignments_response_topic_partition *x =
                &r->topics[i].partitions[k];
            struct kmanage_partition *p = kmanage_partition_find(topic, x->partition_index);
            // Otherwise the move has begun after the Metadata were read.
            if (p && x->replicas_n == p->replicas_n && x->adding_replicas_n < p->replicas_n) {
                p->adding = x->adding_replicas;
                p->adding_n = x->adding_replicas_n;
            }
        }
    }
}

static void take_eligible(struct kmanage_topics *op, const struct kcall *call)
{
    const struct describe_topic_partitions_response *r = call ? call->response : NULL;
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct kmanage_topic *topic = kmanage_topic_find(op, r->topics[i].name);
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct describe_topic_partitions_response_partition *x =
                &r->topics[i].partitions[k];
            struct kmanage_partition *p = kmanage_partition_find(topic, x->partition_index);
            if (p) {
                p->eligible = x->eligible_leader_replicas;
                p->eligible_n = x->eligible_leader_replicas_n;
            }
        }
    }
}

static void take_mirrors(struct kmanage_topics *op, const struct kmanage_links *links)
{
    for (int32_t i = 0; i < links->links_n; i++) {
        const struct kmanage_link *l = &links->links[i];
        for (const struct kmanage_mirror *m = l->mirrors; m < l->mirrors + l->mirrors_n; m++) {
            struct kmanage_topic *topic = kmanage_topic_find(op, m->topic);
            if (topic && m->state != KMIRROR_ENDED) {
                topic->link = l->name;
                topic->mirror_state = kmirror_state_name(m->state);
            }
        }
    }
}

static void take_configs(struct kmanage_topics *op, const struct kmanage_configs *configs)
{
    for (int32_t i = 0; i < configs->resources_n; i++) {
        const struct kmanage_config *c = &configs->resources[i];
        struct kmanage_topic *topic = kmanage_topic_find(op, c->name);
        int64_t min_isr = kmanage_config_number(c, "min.insync.replicas", -1);
        topic->min_isr = min_isr > INT32_MAX ? -1 : (int32_t)min_isr;
        topic->config = op->details & KMANAGE_WITH_SETTINGS ? c : NULL;
    }
}

static void on_details(struct ktask *t)
{
    struct kmanage_topics *op = (struct kmanage_topics *)t;
    struct kmanage_topics_work *w = op->work;
    for (int32_t i = 0; op->log_dirs && i < op->log_dirs->n; i++) {
        take_log_dirs(op, op->log_dirs->v[i]->response);
    }
    take_offsets(op, w->starts, false);
    take_offsets(op, w->ends, true);
    take_moves(op, w->moves);
    take_eligible(op, w->eligible);
    take_mirrors(op, &w->links);
    take_configs(op, &w->configs);
    for (int32_t i = 0; i < op->topics_n; i++) {
        kmanage_topic_judge(&op->topics[i]);
    }
}

// ---- requests -----------------------------------------------------------------------------------

static struct kcall *optional(struct kcall *c, const struct ktask *t)
{
    c->timeout_ms = kmanage_optional_ms(t);
    c->retry_ms = c->timeout_ms < LEADER_WAIT_MS ? c->timeout_ms : LEADER_WAIT_MS;
    return c;
}

static void ask_sizes(struct kmanage_topics *op)
{
    struct ktask *t = &op->task;
    struct describe_log_dirs_request *q = KTASK_NEW(t, describe_log_dirs_request);
    q->topics_n = op->names_n > 0 ? op->topics_n : 0;
    q->topics =
        op->names_n > 0 ? KTASK_ARRAY(t, describe_log_dirs_request_topic, q->topics_n + 1) : NULL;
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct kmanage_topic *topic = &op->topics[i];
        int32_t *indexes = KMANAGE_ARRAY(t, int32_t, topic->partitions_n + 1);
        for (int32_t k = 0; k < topic->partitions_n; k++) {
            indexes[k] = topic->partitions[k].index;
        }
        q->topics[i] =
            (struct describe_log_dirs_request_topic){topic->name, indexes, topic->partitions_n};
    }
    q->include_findings = (op->details & KMANAGE_WITH_FINDINGS) != 0;
    q->include_tier = true;
    op->log_dirs = ktask_send_to_all(t, KAPI_describe_log_dirs, q);
    optional(&op->log_dirs->like, t);
}

static struct kcall *ask_offsets(struct kmanage_topics *op, int64_t which)
{
    struct ktask *t = &op->task;
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    q->replica_id = -1;
    q->timeout_ms = kmanage_optional_ms(t);
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, op->topics_n + 1);
    for (int32_t i = 0; i < op->topics_n; i++) {
        const struct kmanage_topic *topic = &op->topics[i];
        struct list_offsets_request_topic *x = &q->topics[q->topics_n];
        x->name = topic->name;
        x->partitions = KTASK_ARRAY(t, list_offsets_request_partition, topic->partitions_n);
        for (int32_t k = 0; k < topic->partitions_n; k++) {
            if (topic->partitions[k].leader >= 0) {
                x->partitions[x->partitions_n].partition_index = topic->partitions[k].index;
                x->partitions[x->partitions_n++].timestamp = which;
            }
        }
        q->topics_n += x->partitions_n > 0;
    }
    return q->topics_n > 0 ? optional(ktask_send_to_leaders(t, KAPI_list_offsets, q), t) : NULL;
}

static void ask_configs(struct kmanage_topics *op)
{
    struct ktask *t = &op->task;
    struct kmanage_configs *c = &op->work->configs;
    struct slice *names = KMANAGE_ARRAY(t, struct slice, op->topics_n + 1);
    bool wants_all = op->details & KMANAGE_WITH_SETTINGS;
    *c = (struct kmanage_configs){.kind = KMANAGE_CONFIG_TOPIC, .names = names};
    for (int32_t i = 0; i < op->topics_n; i++) {
        const struct kmanage_topic *topic = &op->topics[i];
        bool matters = wants_all || op->names_n > 0 || kmanage_topic_health(topic);
        if (matters && topic->failure.code == KERR_NONE) {
            names[c->names_n++] = topic->name;
        }
    }
    if (!wants_all) {
        c->keys = KMANAGE_ARRAY(t, struct slice, 1);
        c->keys[c->keys_n++] = SLICE_LIT("min.insync.replicas");
    }
    ktask_init_child(&c->task, t);
    kmanage_configs_begin(c);
}

static void ask_moves(struct kmanage_topics *op)
{
    struct ktask *t = &op->task;
    struct list_partition_reassignments_request *q =
        KTASK_NEW(t, list_partition_reassignments_request);
    q->topics = NULL;
    op->work->moves =
        optional(ktask_send(t, kto_controller(), KAPI_list_partition_reassignments, q), t);
}

static void ask_eligible(struct kmanage_topics *op)
{
    struct ktask *t = &op->task;
    struct describe_topic_partitions_request *q = KTASK_NEW(t, describe_topic_partitions_request);
    q->topics = KTASK_ARRAY(t, describe_topic_partitions_request_topic, op->topics_n);
    for (int32_t i = 0; i < op->topics_n; i++) {
        if (kmanage_topic_health(&op->topics[i]) != KMANAGE_HEALTHY) {
            q->topics[q->topics_n++].name = op->topics[i].name;
        }
    }
    op->work->eligible = optional(ktask_send(t, kto_any(), KAPI_describe_topic_partitions, q), t);
}

static void ask_details(struct kmanage_topics *op, bool has_trouble)
{
    if (op->details & KMANAGE_WITH_SIZES) {
        ask_sizes(op);
    }
    if (op->details & KMANAGE_WITH_OFFSETS) {
        op->work->starts = ask_offsets(op, EARLIEST);
        op->work->ends = ask_offsets(op, LATEST);
    }
    if (op->details & (KMANAGE_WITH_HEALTH | KMANAGE_WITH_SETTINGS)) {
        ask_configs(op);
    }
    if (op->details & KMANAGE_WITH_HEALTH && has_trouble) {
        ask_moves(op);
    }
    if (op->details & KMANAGE_WITH_ELIGIBLE && has_trouble) {
        ask_eligible(op);
    }
    if (op->details & KMANAGE_WITH_MIRRORS) {
        ktask_init_child(&op->work->links.task, &op->task);
        kmanage_links_begin(&op->work->links);
    }
}

// ---- the Metadata -------------------------------------------------------------------------------

static void take_topic(struct ktask *t, struct kmanage_topic *topic,
                       const struct metadata_response_topic *r)
{
    int32_t n = r->error_code ? 0 : r->partitions_n;
    *topic = (struct kmanage_topic){
        .name = r->name,
        .id = r->topic_id,
        .failure = kmanage_failure(t, r->error_code, SLICE_NULL, "topic", r->name),
        .is_internal = r->is_internal || slice_eq_str(r->name, "__remote_log_metadata"),
        .partitions = KMANAGE_ARRAY(t, struct kmanage_partition, n + !n),
        .health = KMANAGE_ARRAY(t, enum kmanage_health, n + !n),
        .partitions_n = n,
        .min_isr = -1};
    for (int32_t i = 0; i < n; i++) {
        const struct metadata_response_partition *p = &r->partitions[i];
        topic->partitions[i] = (struct kmanage_partition){.index = p->partition_index,
                                                          .leader = p->leader_id,
                                                          .leader_epoch = p->leader_epoch,
                                                          .replicas = p->replica_nodes,
                                                          .replicas_n = p->replica_nodes_n,
                                                          .isr = p->isr_nodes,
                                                          .isr_n = p->isr_nodes_n,
                                                          .offline = p->offline_replicas,
                                                          .offline_n = p->offline_replicas_n,
                                                          .start_offset = -1,
                                                          .end_offset = -1,
                                                          .bytes = -1,
                                                          .all_bytes = -1};
    }
    qsort(topic->partitions, (size_t)n, sizeof(*topic->partitions), by_index);
    kmanage_topic_judge(topic);
}

static void on_metadata(struct ktask *t)
{
    struct kmanage_topics *op = (struct kmanage_topics *)t;
    const struct metadata_response *r = ktask_response(t, op->work->metadata);
    if (r == NULL) {
        return;
    }
    bool has_trouble = false;
    op->metadata = r;
    op->topics = KMANAGE_ARRAY(t, struct kmanage_topic, r->topics_n + 1);
    for (int32_t i = 0; i < r->topics_n; i++) {
        take_topic(t, &op->topics[i], &r->topics[i]);
        has_trouble |= kmanage_topic_health(&op->topics[i]) != KMANAGE_HEALTHY;
    }
    op->topics_n = kmanage_sort_unique(op->topics, r->topics_n, sizeof(*op->topics));
    ask_details(op, has_trouble);
    ktask_then(t, on_details);
}

void kmanage_topics_begin(struct kmanage_topics *op)
{
    struct ktask *t = &op->task;
    op->work = KMANAGE_ARRAY(t, struct kmanage_topics_work, 1);
    op->work->metadata = kmanage_ask_metadata(t, op->names, op->names_n > 0 ? op->names_n : -1);
    ktask_then(t, on_metadata);
}

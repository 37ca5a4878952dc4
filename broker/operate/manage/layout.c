// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/layout.h"

#include "broker/outbound/client/client.h"

enum {
    STALE_MS = 2000,
    RENEWAL_MS = 1000, // the timeout of a renewal, because records wait for it
    // A node may not know a topic that has just been created. The pause doubles between these.
    PAUSE_MIN_MS = 25,
    PAUSE_MAX_MS = 100
};

struct question {
    struct ktask task; // first
    struct klayout *layout;
    struct metadata_request *request;
    int64_t pause_ms;
};

static void ask(struct ktask *t);

static void on_answer(struct ktask *t)
{
    struct question *q = (struct question *)t;
    const struct metadata_response *r = q->layout->call->response;
    int code = r && r->topics_n > 0 ? r->topics->error_code : 0;
    if ((code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_LEADER_NOT_AVAILABLE) &&
        q->pause_ms <= PAUSE_MAX_MS) {
        ktask_after(t, q->pause_ms, ask);
        q->pause_ms *= 2;
    }
}

static void ask(struct ktask *t)
{
    struct question *q = (struct question *)t;
    struct klayout *l = q->layout;
    l->call = ktask_send(t, kto_any(), KAPI_metadata, q->request);
    if (l->partitions > 0) {
        l->call->retry_ms = 0;
        l->call->timeout_ms = RENEWAL_MS;
    } else {
        ktask_then(t, on_answer);
    }
}

void klayout_ask(struct klayout *l, struct ktask *t, struct slice topic)
{
    struct question *q = KMANAGE_ARRAY(t, struct question, 1);
    *q = (struct question){
        .layout = l, .request = KTASK_NEW(t, metadata_request), .pause_ms = PAUSE_MIN_MS};
    q->request->topics = KTASK_NEW(t, metadata_request_topic);
    q->request->topics_n = 1;
    q->request->topics->name = topic;
    q->request->allow_auto_topic_creation = false;
    l->asked = kclient_loop(t->client)->env->now;
    ktask_init_child(&q->task, t);
    ask(&q->task);
}

static bool has_id(const struct kmsg_uuid *id)
{
    return memcmp(id, &(struct kmsg_uuid){0}, sizeof(*id)) != 0;
}

static bool is_sound(const struct metadata_response *r)
{
    bool is_sound = r->topics_n == 1 && (r->topics->error_code || r->topics->partitions_n > 0);
    for (int32_t i = 0; is_sound && i < r->topics->partitions_n; i++) {
        int32_t index = r->topics->partitions[i].partition_index;
        is_sound = index >= 0 && index < r->topics->partitions_n;
    }
    return is_sound;
}

const struct metadata_response_topic *klayout_take(struct klayout *l, struct ktask *t,
                                                   struct slice topic)
{
    const struct metadata_response *r = l->call->response;
    if (l->partitions && !(r && is_sound(r) && !r->topics->error_code)) {
        return NULL;
    }
    ktask_response(t, l->call);
    if (r && !is_sound(r)) {
        ktask_fail(t, KERR_CORRUPT_MESSAGE, "node %d has sent malformed metadata", l->call->node);
        return NULL;
    }
    if (!r || !kmanage_check(t, r->topics->error_code, SLICE_NULL, "topic", topic)) {
        return NULL;
    }
    const struct metadata_response_topic *found = r->topics;
    if (has_id(&found->topic_id)) {
        if (has_id(&l->id) && memcmp(&l->id, &found->topic_id, sizeof(l->id)) != 0) {
            ktask_fail(t, KERR_INCONSISTENT_TOPIC_ID, "topic %.*s was deleted and created anew",
                       SLICE_ARG(topic));
            return NULL;
        }
        l->id = found->topic_id;
    }
    // A node that lags behind may not know the newest partitions.
    l->partitions = found->partitions_n > l->partitions ? found->partitions_n : l->partitions;
    return found;
}

bool klayout_is_stale(const struct klayout *l, const struct ktask *t)
{
    return mono_diff_ms(kclient_loop(t->client)->env->now, l->asked) >= STALE_MS;
}

bool klayout_check(const struct klayout *l, struct ktask *t, struct slice topic, int32_t partition)
{
    if (partition >= l->partitions) {
        ktask_fail(t, KERR_UNKNOWN_TOPIC_OR_PARTITION,
                   "topic %.*s has no partition %d; its last one is %d", SLICE_ARG(topic),
                   partition, l->partitions - 1);
    }
    return partition < l->partitions;
}

struct kfailure klayout_failure(struct ktask *t, struct slice topic, int32_t partition,
                                int16_t code, struct slice message, const struct kcall *call)
{
    const char *kind = arena_fmt(&t->mem, "partition %d of topic", partition);
    if (code && code == call->failure.code && kmanage_is_unreachable(&call->failure)) {
        message = slice_str(call->failure.text);
        return (struct kfailure){
            code, arena_fmt(&t->mem, "%s %.*s: %.*s", kind, SLICE_ARG(topic), SLICE_ARG(message))};
    }
    return kmanage_failure(t, code, message, kind, topic);
}

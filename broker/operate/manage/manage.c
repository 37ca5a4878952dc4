// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/manage.h"

#include <stdlib.h>

#include "broker/base/names.h"

enum { NAME_SHOWN_MAX = 255, MESSAGE_SHOWN_MAX = 2000, OPTIONAL_MS = 5000 };

#define NO_ACL "needs a right that this user lacks; `reeve kafka acl list` shows who may do what"

// What follows the subject. If `quotes` is set, the node's message says more than this text.
static const struct {
    int16_t code;
    bool quotes;
    const char *text;
} sentences[] = {
    {KERR_UNKNOWN_TOPIC_OR_PARTITION, false, "does not exist"},
    {KERR_UNKNOWN_TOPIC_ID, false, "does not exist"},
    {KERR_GROUP_ID_NOT_FOUND, false, "does not exist"},
    {KERR_TRANSACTIONAL_ID_NOT_FOUND, false, "does not exist"},
    {KERR_RESOURCE_NOT_FOUND, true, "does not exist"},
    {KERR_BROKER_ID_NOT_REGISTERED, false, "is not in the cluster"},
    {KERR_TOPIC_ALREADY_EXISTS, false, "exists already"},
    {KERR_INVALID_TOPIC, true,
     "is not a valid name: it has 1 to 249 letters, digits, dots, hyphens and underscores"},
    {KERR_OFFSET_OUT_OF_RANGE, false, "does not have that offset"},
    {KERR_LEADER_NOT_AVAILABLE, false, "has no leader; see `reeve kafka status`"},
    {KERR_NOT_LEADER_OR_FOLLOWER, false, "has no leader that answers; see `reeve kafka status`"},
    {KERR_NOT_ENOUGH_REPLICAS, false,
     "has fewer in-sync replicas than min.insync.replicas; see `reeve kafka status`"},
    {KERR_COORDINATOR_NOT_AVAILABLE, false, "has no coordinator; see `reeve kafka status`"},
    {KERR_KAFKA_STORAGE_ERROR, false, "is on a disk that has failed or is full"},
    {KERR_MESSAGE_TOO_LARGE, false, "takes no batch of this size; raise its max.message.bytes"},
    {KERR_NON_EMPTY_GROUP, false, "has members; stop them first"},
    {KERR_GROUP_SUBSCRIBED_TO_TOPIC, false, "is still being read by the group; stop it first"},
    {KERR_REASSIGNMENT_IN_PROGRESS, false, "is being reassigned; try again when that has ended"},
    {KERR_TOPIC_DELETION_DISABLED, false,
     "cannot be deleted, because delete.topic.enable is false"},
    {KERR_SECURITY_DISABLED, false, "has no authorizer; set authorizer.class.name at the brokers"},
    {KERR_REQUEST_TIMED_OUT, true, "has not been served in time; a change may still take effect"},
    {KERR_PREFERRED_LEADER_NOT_AVAILABLE, false,
     "has a preferred leader that is not in sync, or has failed"},
    {KERR_ELIGIBLE_LEADERS_NOT_AVAILABLE, false, "has no replica that runs"},
    {KERR_TOPIC_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_GROUP_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_CLUSTER_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, false, NO_ACL},
};

static const char *subject_of(struct arena *mem, const char *kind, struct slice name)
{
    if (name.n == 0) {
        return kind;
    }
    bool is_long = name.n > NAME_SHOWN_MAX;
    name = is_long ? slice_head(name, NAME_SHOWN_MAX) : name;
    return arena_fmt(mem, "%s %.*s%s", kind, SLICE_ARG(name), is_long ? ".." : "");
}

struct kfailure kmanage_failure(struct ktask *t, int16_t code, struct slice message,
                                const char *kind, struct slice name)
{
    if (code == KERR_NONE) {
        return (struct kfailure){0};
    }
    const char *subject = subject_of(&t->mem, kind, name);
    message = slice_trim(message);
    message.n = message.n > MESSAGE_SHOWN_MAX ? MESSAGE_SHOWN_MAX : message.n;
    message.n -= message.n > 0 && message.p[message.n - 1] == '.';
    for (size_t i = 0; i < sizeof(sentences) / sizeof(sentences[0]); i++) {
        if (sentences[i].code == code && !(sentences[i].quotes && message.n > 0)) {
            return (struct kfailure){code, arena_fmt(&t->mem, "%s %s", subject, sentences[i].text)};
        }
    }
    message = message.n > 0 ? message : SLICE_LIT("the cluster refuses");
    return (struct kfailure){
        code, arena_fmt(&t->mem, "%s: %.*s (%s)", subject, SLICE_ARG(message), kerr_name(code))};
}

bool kmanage_check(struct ktask *t, int16_t code, struct slice message, const char *kind,
                   struct slice name)
{
    struct kfailure f = kmanage_failure(t, code, message, kind, name);
    return kmanage_pass(t, &f);
}

bool kmanage_pass(struct ktask *t, const struct kfailure *f)
{
    if (f->code) {
        ktask_fail(t, f->code, "%s", f->text);
    }
    return f->code == KERR_NONE;
}

bool kmanage_is_unreachable(const struct kfailure *f)
{
    return f->code == KERR_NETWORK_EXCEPTION || f->code == KERR_REQUEST_TIMED_OUT ||
           f->code == KERR_SASL_AUTHENTICATION_FAILED;
}

void kmanage_failure_json(struct json *j, const char *key, const struct kfailure *f)
{
    if (f->code == KERR_NONE) {
        json_put_null(j, key);
        return;
    }
    json_begin_object(j, key);
    json_text(j, "code", slice_str(kerr_name(f->code)));
    json_text(j, "message", slice_str(f->text));
    json_object_end(j);
}

int32_t kmanage_optional_ms(const struct ktask *t)
{
    return t->timeout_ms < OPTIONAL_MS ? t->timeout_ms : OPTIONAL_MS;
}

int32_t kmanage_server_ms(const struct ktask *t)
{
    return t->timeout_ms - t->timeout_ms / 10;
}

struct kcall *kmanage_ask_metadata(struct ktask *t, const struct slice *names, int32_t n)
{
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->allow_auto_topic_creation = false;
    q->topics_n = n < 0 ? 0 : n;
    q->topics = n < 0 ? NULL : KTASK_ARRAY(t, metadata_request_topic, n + 1);
    for (int32_t i = 0; i < n; i++) {
        q->topics[i].name = names[i];
    }
    return ktask_send(t, kto_any(), KAPI_metadata, q);
}

void kmanage_outcomes_init(struct ktask *t, struct kmanage_outcomes *o, const struct slice *names,
                           int32_t n)
{
    o->v = KMANAGE_ARRAY(t, struct kmanage_outcome, n + 1);
    for (int32_t i = 0; i < n; i++) {
        o->v[i] = (struct kmanage_outcome){
            names[i], -1, {KERR_UNKNOWN_SERVER_ERROR, "the response leaves out a part"}};
    }
    o->n = kmanage_sort_unique(o->v, n, sizeof(*o->v));
}

void kmanage_outcome_set(struct ktask *t, struct kmanage_outcomes *o, int16_t code,
                         struct slice message, const char *kind, struct slice name)
{
    struct kmanage_outcome *x = kmanage_find(o->v, o->n, sizeof(*x), name);
    if (x) {
        x->failure = kmanage_failure(t, code, message, kind, name);
    }
}

void kmanage_outcomes_json(struct json *j, const struct kmanage_outcomes *o)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "results");
    for (int32_t i = 0; i < o->n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "name", o->v[i].name);
        if (o->v[i].partition >= 0) {
            json_int(j, "partition", o->v[i].partition);
        }
        kmanage_failure_json(j, "error", &o->v[i].failure);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

static int by_name(const void *a, const void *b)
{
    const struct slice *x = a, *y = b;
    return x->n && y->n ? kname_compare(*x, *y) : (x->n > 0) - (y->n > 0);
}

void kmanage_sort(void *v, int32_t n, size_t size)
{
    if (n > 1) {
        qsort(v, (size_t)n, size, by_name);
    }
}

int32_t kmanage_sort_unique(void *v, int32_t n, size_t size)
{
    uint8_t *bytes = v;
    size_t kept = 0;
    kmanage_sort(v, n, size);
    for (size_t i = 0; i < (size_t)n; i++) {
        if (kept == 0 || by_name(bytes + (kept - 1) * size, bytes + i * size) != 0) {
            memmove(bytes + kept++ * size, bytes + i * size, size);
        }
    }
    return (int32_t)kept;
}

void *kmanage_find(const void *v, int32_t n, size_t size, struct slice name)
{
    return n > 0 ? bsearch(&name, v, (size_t)n, size, by_name) : NULL;
}

void kmanage_add(int64_t *sum, int64_t v)
{
    if (v >= 0) {
        *sum = *sum < 0 ? v : *sum > INT64_MAX - v ? INT64_MAX : *sum + v;
    }
}

struct slice kmanage_id_text(const struct kmsg_uuid *id, char text[KID_TEXT + 1])
{
    static const struct kmsg_uuid none;
    kid_fmt(id->bytes, text);
    return memcmp(id, &none, sizeof(none)) == 0 ? SLICE_NULL : slice_str(text);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/manage/manage.h"

#include <stdlib.h>

#include "broker/base/names.h"

enum { NAME_SHOWN_MAX = 255, MESSAGE_SHOWN_MAX = 2000 };

#define NO_ACL "is not allowed for this user; `reeve kafka acl list` shows who may do what"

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
    {KERR_TOPIC_DELETION_DISABLED, false, "cannot be deleted, because delete.topic.enable is false"},
    {KERR_SECURITY_DISABLED, false, "has no authorizer; set authorizer.class.name at the brokers"},
    {KERR_REQUEST_TIMED_OUT, true, "has not been served in time; a change may still take effect"},
    {KERR_TOPIC_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_GROUP_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_CLUSTER_AUTHORIZATION_FAILED, false, NO_ACL},
    {KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, false, NO_ACL},
};

static const char *subject_of(struct arena *mem, const char *kind, struct slice name)
{
    if (slice_is_null(name)) {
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
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

void kmanage_sort(void *v, int32_t n, size_t size)
{
    if (n > 1) {
        qsort(v, (size_t)n, size, by_name);
    }
}

void *kmanage_find(const void *v, int32_t n, size_t size, struct slice name)
{
    return n > 0 ? bsearch(&name, v, (size_t)n, size, by_name) : NULL;
}

bool kmanage_has_id(const int32_t *ids, int32_t n, int32_t id)
{
    for (int32_t i = 0; i < n; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

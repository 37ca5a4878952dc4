// SPDX-License-Identifier: Apache-2.0
//
// What the operations of this folder share. `reeve kafka` and the console both use them.
//
// An operation is a struct that begins with a struct ktask (broker/outbound/client/task.h),
// followed by its arguments and its results. The caller zeroes it, sets the arguments, and runs
// ktask_init() and kmanage_NAME_begin(). The arguments stay valid until the task is done. Then
// task.failure says why there is no result, or kmanage_NAME_json() writes the result as one value.
// That is the output of
// --json and the response of the console. Results live in task.mem.
//
// In the JSON, names are in snake_case, and what is unknown is null. A failure is
//   {"code": "TOPIC_ALREADY_EXISTS", "message": "topic orders exists already"}
// Texts come from nodes and other users, so whoever shows them escapes them.
#pragma once

#include "base/json.h"
#include "broker/base/update.h"
#include "broker/outbound/client/task.h"
#include "broker/wire/kid.h"

// n zeroed elements in the task's arena.
#define KMANAGE_ARRAY(t, type, n) ((type *)arena_zalloc(&(t)->mem, (size_t)(n) * sizeof(type)))

// Turns an error code of a response into a sentence that says what to do. `kind` and `name` are its
// subject: "topic" and "orders". `name` and the node's `message` may be null. Code 0: no failure.
struct kfailure kmanage_failure(struct ktask *t, int16_t code, struct slice message,
                                const char *kind, struct slice name);
// The same, and fails the task with it. True: the code is 0.
bool kmanage_check(struct ktask *t, int16_t code, struct slice message, const char *kind,
                   struct slice name);
// Fails the task with the failure of a child or a call, whose text it copies. True: there is none.
bool kmanage_pass(struct ktask *t, const struct kfailure *f);
// Whether no node has answered, as opposed to a refusal.
bool kmanage_is_unreachable(const struct kfailure *f);
void kmanage_failure_json(struct json *j, const char *key, const struct kfailure *f); // 0: null

// The timeout for a request whose result may be missing, so that a silent node delays little.
int32_t kmanage_optional_ms(const struct ktask *t);
// The time that a request gives a node, so that its refusal arrives before the task's own timeout.
int32_t kmanage_server_ms(const struct ktask *t);
// Asks any broker for the Metadata of n topics (-1: all), and creates none of them.
struct kcall *kmanage_ask_metadata(struct ktask *t, const struct slice *names, int32_t n);

// What has become of one of several things that an operation changes.
struct kmanage_outcome {
    struct slice name;
    int32_t partition; // -1: the whole topic, or no topic
    struct kfailure failure;
};

struct kmanage_outcomes {
    struct kmanage_outcome *v;
    int32_t n;
};

// Makes an outcome for each different name, sorted. Each is a failure until it is set.
void kmanage_outcomes_init(struct ktask *t, struct kmanage_outcomes *o, const struct slice *names,
                           int32_t n);
// Sets one of those. The other arguments are those of kmanage_failure().
void kmanage_outcome_set(struct ktask *t, struct kmanage_outcomes *o, int16_t code,
                         struct slice message, const char *kind, struct slice name);
// {"results": [{"name": "orders", "partition": 3, "error": null}]}; "partition" only if it has one
void kmanage_outcomes_json(struct json *j, const struct kmanage_outcomes *o);

// Sorts structs that begin with a struct slice, by that name, and finds one of them (or NULL).
void kmanage_sort(void *v, int32_t n, size_t size);
void *kmanage_find(const void *v, int32_t n, size_t size, struct slice name);
// The same, and removes all but one of the structs with the same name. Returns their new number.
int32_t kmanage_sort_unique(void *v, int32_t n, size_t size);
// Adds v to a sum. Negative numbers are unknown and do not count, and the sum does not overflow.
void kmanage_add(int64_t *sum, int64_t v);
struct slice kmanage_id_text(const struct kmsg_uuid *id, char text[KID_TEXT + 1]); // null: zero

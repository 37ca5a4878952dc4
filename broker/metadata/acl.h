// SPDX-License-Identifier: Apache-2.0
//
// Access rules as Kafka has them, and the decision about one operation. Pure functions.
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"

// The numbers are those of the protocol.
enum kacl_resource {
    KACL_ANY = 1, // in filters, of resources, patterns, operations and permissions
    KACL_TOPIC = 2,
    KACL_GROUP,
    KACL_CLUSTER,
    KACL_TRANSACTIONAL_ID,
    KACL_TOKEN,
    KACL_USER,
    KACL_RESOURCES
};
enum kacl_pattern { KACL_MATCH = 2, KACL_LITERAL, KACL_PREFIXED };
enum kacl_operation {
    KACL_ALL = 2,
    KACL_READ,
    KACL_WRITE,
    KACL_CREATE,
    KACL_DELETE,
    KACL_ALTER,
    KACL_DESCRIBE,
    KACL_CLUSTER_ACTION,
    KACL_DESCRIBE_CONFIGS,
    KACL_ALTER_CONFIGS,
    KACL_IDEMPOTENT_WRITE,
    KACL_CREATE_TOKENS,
    KACL_DESCRIBE_TOKENS,
    KACL_OPERATIONS
};
enum { KACL_DENY = 2, KACL_ALLOW = 3 };

#define KACL_CLUSTER_NAME SLICE_LIT("kafka-cluster")

// A resource, or all whose names have a prefix.
struct kacl_target {
    int8_t type, pattern;
    struct slice name;
};

struct kacl {
    struct slice principal, host; // "User:alice", "*"
    int8_t operation, permission;
};

// What is asked, and what the rules for the resource say to it.
struct kacl_case {
    struct slice user, host; // "alice", "10.0.0.1"
    int8_t operation;
    bool any, allowed, denied;
};

void kacl_apply(struct kacl_case *c, const struct kacl *rules, int32_t n);
// everyone: what holds for a resource without rules.
bool kacl_decide(const struct kacl_case *c, bool everyone);

// A rule as the cluster layer tells it: the principal, and "Allow Read *".
bool kacl_read(struct slice principal, struct slice text, struct kacl *to);
struct slice kacl_fmt(const struct kacl *a, struct arena *mem); // the second part

// The path of a target among the entities, such as acls/prefixed/Topic/T.
void kacl_put_path(struct buf *b, const struct kacl_target *t);
bool kacl_read_path(struct slice path, struct kacl_target *t); // false: it is another path

const char *kacl_operation_name(int8_t operation); // of a valid one: "Read"
// The name of a type of resource in paths: "Topic". NULL: there is none.
const char *kacl_resource_name(int8_t type);

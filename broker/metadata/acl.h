// SPDX-License-Identifier: Apache-2.0
//
// ACLs as Kafka has them, and the authorization of one operation. All functions are pure.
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
    KACL_TWO_PHASE_COMMIT,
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

// An operation to authorize, and what the ACLs of its resource have yielded so far.
struct kacl_case {
    struct slice user, host; // "alice", "10.0.0.1"; a null host matches that of every ACL
    int8_t operation;
    bool has_ranges; // the host of an ACL may be a range, such as 10.0.0.0/8
    bool any, allowed, denied;
    // The user's groups, in the order of kname_compare(). A newline follows each name.
    struct slice groups;
};

// The NAME of the principal Group:NAME. Null: the principal has another type.
struct slice kacl_group_of(struct slice principal);
// Whether an ACL for the group with this name is for a member of `groups`. The name * is any group.
bool kacl_has_group(struct slice groups, struct slice name);

bool kacl_is_range(struct slice host);
void kacl_apply(struct kacl_case *c, const struct kacl *rules, int32_t n);
// `everyone` is the result for a resource without ACLs.
bool kacl_decide(const struct kacl_case *c, bool everyone);

// An ACL as broker/cluster/zk delivers it: the principal, and a text such as "Allow Read *".
bool kacl_read(struct slice principal, struct slice text, struct kacl *to);
struct slice kacl_fmt(const struct kacl *a, struct arena *mem); // returns the text

// The path of a target among the entities, such as acls/prefixed/Topic/T.
void kacl_put_path(struct buf *b, const struct kacl_target *t);
bool kacl_read_path(struct slice path, struct kacl_target *t); // false: not the path of an ACL

const char *kacl_operation_name(int8_t operation); // of a valid one: "Read"
// The name of a resource type in paths, such as "Topic". NULL: the type is unknown.
const char *kacl_resource_name(int8_t type);

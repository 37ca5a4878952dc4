// SPDX-License-Identifier: Apache-2.0
//
// Lists, creates and deletes ACLs, and reads what people write for their parts.
#pragma once

#include "broker/metadata/acl.h"
#include "broker/operate/manage/manage.h"

struct kmanage_acl {
    struct kacl_target target;
    struct kacl acl;
    struct kfailure failure; // of its change
};

struct kmanage_acls {
    struct ktask task;
    const struct kacl_target *filters; // with KACL_ANY and a null name for all
    size_t filters_n;

    struct kmanage_acl *v; // sorted, and each one once
    size_t n;

    struct kcall **calls; // private
};

void kmanage_acls_begin(struct kmanage_acls *op);
// {"acls": [{"resource_type": "topic", "resource_name": "orders", "pattern_type": "literal",
//            "principal": "User:alice", "host": "*", "operation": "Read", "permission": "Allow"}]}
void kmanage_acls_json(struct json *j, const struct kmanage_acl *v, size_t n);

struct kmanage_acl_change {
    struct ktask task;
    struct kmanage_acl *v; // exactly these; none is a filter
    size_t n;

    size_t done; // So many have their `failure` set, also if the task has failed.

    struct kcall *call; // private
};

void kmanage_create_acls_begin(struct kmanage_acl_change *op);
void kmanage_delete_acls_begin(struct kmanage_acl_change *op);

int kmanage_acl_compare(const void *left, const void *right);
size_t kmanage_acls_sort(struct kmanage_acl *v, size_t n); // returns how many are different

// The words of the JSON. They also take numbers that are unknown.
const char *kmanage_acl_type_name(int8_t type);
const char *kmanage_acl_pattern_name(int8_t pattern);
const char *kmanage_acl_operation_name(int8_t operation);
const char *kmanage_acl_permission_name(int8_t permission);
unsigned kmanage_acl_operations(int8_t type); // a bit for each that a valid type has, and for All

// A name without a type is that of a user.
struct slice kmanage_acl_principal(struct arena *mem, const char *text);
// Brokers compare a client's address as text, and write IPv6 as Java does: 0:0:0:0:0:0:0:1.
struct slice kmanage_acl_host(struct arena *mem, const char *text);
// Whether it is *, an address or a range. A broker stores any text, which then matches nobody.
bool kmanage_acl_is_host(struct arena *mem, const char *text);

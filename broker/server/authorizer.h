// SPDX-License-Identifier: Apache-2.0
//
// struct kauthorizer: decides whether the client of a request may do something to a resource. The
// ACLs are among the entities. A request may need a decision for each of many names, so a decision
// takes time in proportion to the length of the name, however many ACLs there are.
#pragma once

#include "base/buf.h"
#include "broker/server/acl.h"
#include "broker/server/image.h"

struct kbroker;
struct kentity;
struct krequest;

enum { KAUTHORIZER_FILTER = 1 << 16, KAUTHORIZER_VERDICTS = 256 };

// What the many ACLs of one resource say about one operation of one connection.
struct kverdict {
    const struct kentity *resource;
    uint64_t conn, changes;
    struct kacl_case says;
};

// A zeroed struct is valid.
struct kauthorizer {
    const struct kentity *wildcards[KACL_RESOURCES]; // the literal resource * of each type
    // How many prefixed resources have each hash of their names. NULL: there never was one.
    uint32_t *filter;
    size_t prefix_max; // no prefixed resource has a longer name
    uint64_t changes;  // of the ACLs, so far
    struct kverdict verdicts[KAUTHORIZER_VERDICTS];
    struct buf path; // scratch
};

void kauthorizer_fini(struct kauthorizer *a);
void kauthorizer_on_metadata(struct kbroker *b, const struct kmetadata_delta *d);

bool kaccess_is_on(const struct kbroker *b);
// Whether the client may do everything: it is a super user, or there is no access control.
bool kaccess_is_unlimited(const struct kbroker *b, const struct krequest *r);
const char *kaccess_user(const struct krequest *r);
// Whether the client may do something.
bool kaccess(struct kbroker *b, const struct krequest *r, enum kacl_resource type,
             struct slice name, enum kacl_operation operation);
// Whether there is a topic that it may write to, as far as the ACLs say.
bool kaccess_writes_any(struct kbroker *b, const struct krequest *r);
// Those of the operations in a bit set that it may do.
int32_t kaccess_bits(struct kbroker *b, const struct krequest *r, enum kacl_resource type,
                     struct slice name, int32_t all);

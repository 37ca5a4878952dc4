// SPDX-License-Identifier: Apache-2.0
//
// struct kauthorizer: decides whether a principal may do something to a resource. The
// ACLs are among the entities. A request may need a decision for each of many names, so a decision
// takes time in proportion to the length of the name, however many ACLs there are.
#pragma once

#include "base/buf.h"
#include "broker/metadata/acl.h"

struct kentity;
struct kmetadata_delta;
struct kauth;

enum { KAUTHORIZER_FILTER = 1 << 16, KAUTHORIZER_VERDICTS = 256 };

struct kprincipal {
    const char *user, *host;
    uint64_t conn; // a number that no other user or host ever has; 0: none
};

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
void kauthorizer_on_metadata(struct kauth *auth, const struct kmetadata_delta *d);

bool kauthorizer_is_on(const struct kauth *auth);
// Whether the client may do everything: it is a super user, or there is no access control.
bool kauthorizer_allows_all(const struct kauth *auth, struct kprincipal who);
// Whether the client may do something.
bool kauthorize(struct kauth *auth, struct kprincipal who, enum kacl_resource type,
                struct slice name, enum kacl_operation operation);
// Whether there is a topic that it may write to, as far as the ACLs say.
bool kauthorize_any_write(struct kauth *auth, struct kprincipal who);

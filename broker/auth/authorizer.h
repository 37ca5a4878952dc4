// SPDX-License-Identifier: Apache-2.0
//
// struct kauthorizer: decides whether the ACLs allow a principal an operation on a resource. A
// request may need a decision for each of many names, so a decision takes time in proportion to the
// length of the name, however many ACLs exist.
#pragma once

#include "broker/metadata/acl.h"
#include "broker/metadata/metadata.h"

struct kauth;

enum { KAUTHORIZER_FILTER = 1 << 16, KAUTHORIZER_VERDICTS = 256 };

struct kprincipal {
    const char *user, *host;
    uint64_t conn;       // the connection's serial number; 0: verdicts are not cached
    struct slice groups; // as in struct kacl_case
};

// The cached result of one resource's ACLs for one operation of one connection.
struct kverdict {
    const struct kentity *resource;
    uint64_t conn, changes;
    struct kacl_case result;
};

// A zeroed struct is valid.
struct kauthorizer {
    const struct kentity *wildcards[KACL_RESOURCES]; // the literal resource * of each type
    // Counts the prefixed resources by the hash of their names. NULL until the first one exists.
    uint32_t *filter;
    size_t prefix_max; // no prefixed resource has a longer name
    uint64_t changes;  // how often the entities, or the groups of a connection, have changed
    struct kverdict verdicts[KAUTHORIZER_VERDICTS];
    struct buf path; // scratch
};

void kauthorizer_fini(struct kauthorizer *a);
void kauthorizer_on_metadata(struct kauth *auth, const struct kmetadata_delta *d);
void kauthorizer_on_other_groups(
    struct kauth *auth); // of a connection that has authenticated again

bool kauthorizer_is_on(const struct kauth *auth);
bool kauthorizer_is_standard(const struct kauth *auth); // the class is StandardAuthorizer
bool kauthorizer_is_super(const struct kauth *auth, const char *user); // by super.users
// Whether the principal is a super user, or authorization is off.
bool kauthorizer_allows_all(const struct kauth *auth, struct kprincipal who);
bool kauthorize(struct kauth *auth, struct kprincipal who, enum kacl_resource type,
                struct slice name, enum kacl_operation operation);
// Whether an ACL denies anything to one of the principal's groups. It reads all ACLs.
bool kauthorizer_denies_a_group(const struct kauth *auth, struct kprincipal who);
// Whether the ACLs allow the principal to write to at least one topic.
bool kauthorize_any_write(struct kauth *auth, struct kprincipal who);

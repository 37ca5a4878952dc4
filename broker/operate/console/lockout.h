// SPDX-License-Identifier: Apache-2.0
//
// Foresees whom a change of ACLs or of a password would lock out: its author, the brokers, or the
// users of a resource that has no ACL yet.
//
// A broker knows only its own login, and not the name that others make of a certificate. So whoever
// has ClusterAction may be a broker.
#pragma once

#include "broker/auth/auth.h"
#include "broker/operate/manage/acls.h"

enum { KLOCKOUT_WARNINGS_MAX = 8 };

struct klockout {
    struct kauth *auth;
    struct kprincipal author;
    struct arena *mem;

    const char *warnings[KLOCKOUT_WARNINGS_MAX]; // whole sentences
    size_t n;
};

// No ACL is both added and removed.
struct klockout_acls {
    const struct kmanage_acl *present, *added, *removed;
    size_t present_n, added_n, removed_n;
};

void klockout_check_acls(struct klockout *l, const struct klockout_acls *change);
void klockout_check_user(struct klockout *l, const char *user, bool is_deleted);

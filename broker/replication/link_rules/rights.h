// SPDX-License-Identifier: Apache-2.0
//
// struct krights_book: what a link has recorded about the ACLs that it copies. Pure.
//
// A *rule* is an ACL of the source. A *place* is a resource that is the link's here: a mirror, a
// group, a transactional id, or a prefix of the last two. A place gets a *copy* of each rule that
// covers all of it. The book has each rule and each place once, and none of the copies. It stamps
// them with its serial number instead, and the stamps tell which copies were made. So a copy that
// was made and is missing has been deleted by an administrator.
#pragma once

#include "broker/metadata/acl.h"
#include "broker/metadata/links.h"

#define KRIGHTS_SERIAL KLINK_RIGHT "serial"

// An ACL, or for a place only its target. Names are those of the source, unless it says otherwise.
struct kright {
    struct kacl_target target;
    struct kacl acl;
    // Of a rule: when it was recorded, and when the source had lost it. 0: not yet.
    int64_t added, gone;
    // Of a place. The rules that were added up to `begun` may have their copies, and those up to
    // `made` have got them. The rules that were gone up to `cleaned` have lost them.
    int64_t begun, made, cleaned;
    bool is_lent;    // a place that a reversal has taken over
    bool is_revoked; // a spared copy that an administrator has deleted
};

struct krights {
    struct kright *v;
    size_t n, cap;
};

enum kright_kind {
    KRIGHT_RULE,
    KRIGHT_PLACE,
    KRIGHT_SPARED, // a copy that is neither made nor deleted, because it is this cluster's own
    KRIGHT_LENT,   // an own wide ACL, with its name here, that the source had narrowed and copied
    KRIGHT_TWIN,   // an ACL that was copied as it is; release 95b22068 did so however wide it was
    KRIGHT_KINDS
};

struct krights_book {
    struct krights of[KRIGHT_KINDS]; // sorted
    int64_t serial;                  // no stamp is greater
    size_t bytes;
};

// Keys to store. A null value removes one.
struct krights_keys {
    struct kcluster_setting *v;
    size_t n, cap;
};

// ---- lists, in an arena

void *krights_grow(void *v, size_t n, size_t *cap, size_t size, struct arena *mem); // for one more
void krights_add(struct krights *to, struct kright r, struct arena *mem);
// The order is type, name, a prefix before the literal name, and then the rest.
int krights_compare_targets(const struct kacl_target *a, const struct kacl_target *b);
int krights_compare_acls(const struct kacl *a, const struct kacl *b);
void krights_sort(struct krights *all); // and removes repetitions
// These three need a sorted list. `acl` may be NULL.
struct kright *krights_find(struct krights all, struct kacl_target t, const struct kacl *acl);
// Fills `found`, which has room for the list, with those that cover all of `t`. Returns how many.
size_t krights_covering(struct krights all, struct kacl_target t, struct kright **found);
bool krights_have_cover(struct krights all, struct kacl_target t, const struct kacl *acl);

bool krights_is_wildcard(struct kacl_target t);
bool krights_covers(struct kacl_target wide, struct kacl_target t);

// ---- the keys of the link

bool krights_own_key(struct slice key);
// Copies what it needs. Other keys are ignored.
void krights_read(struct kconfig keys, struct arena *mem, struct krights_book *to);
struct kcluster_setting krights_fmt(enum kright_kind kind, const struct kright *r,
                                    struct arena *mem);
size_t krights_size(struct kcluster_setting key); // its part of `bytes`
void krights_put(struct krights_keys *to, struct kcluster_setting key, struct arena *mem);
void krights_forget(struct krights_keys *to, enum kright_kind kind, const struct kright *r,
                    struct arena *mem);

// Whether a copy of the rule may be at the place, and whether one was made for certain.
bool krights_may_have(const struct kright *place, const struct kright *rule);
bool krights_has_had(const struct kright *place, const struct kright *rule);

// ---- this cluster's ACLs

struct kentities;

struct kacl_target krights_here(const struct klink_conf *conf, struct kacl_target at_source,
                                struct arena *mem);
const struct kentity *krights_entity(const struct kentities *all, struct kacl_target here);
bool krights_entity_has(const struct kentity *e, const struct kacl *acl); // e may be NULL

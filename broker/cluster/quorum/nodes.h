// SPDX-License-Identifier: Apache-2.0
//
// struct knodes: the controllers that a node knows, and the founding id of their quorum. It is kept
// in the file `nodes`, so that a start does not depend on one bootstrap server:
//
//   founding.id=ID
//   was.voter=true
//   kraft.origin=EPOCH OFFSET      only in a cluster that was taken over from Kafka
//   kraft.voter=true
//   open.listener=NAME             these three only if they are set; see admit.c
//   acls.decide.anonymous=true
//   acls.decide.own.user=true
//   node.7=STARTED_MS DIRECTORY_ID PORT HOST
//
// files.c adds a comment with the seal of checkpoint.h.
#pragma once

#include "broker/base/common.h"
#include "broker/cluster/quorum/founding.h"
#include "broker/wire/kid.h"
#include "broker/wire/kmsg.h"
#include "env.h"

enum { KNODES_MAX = 2 * KVOTERS_MAX, KHOST_MAX = 255 };

struct knode {
    struct kreport report; // its id, and what it has said last
    char host[KHOST_MAX + 1];
    uint16_t port; // 0: the address is unknown
    struct kmsg_uuid directory_id;
    // Of the process that has announced the address, by its own clock. It grows with each new one.
    int64_t started_ms;
    const struct kcontroller *pinned; // the settings' address, which is dialed instead; or NULL
    bool wants_vote;
    int8_t certificates;      // as it has said last (findings.c)
    int64_t generation;       // as it has said last, if its process had taken it; else 0
    char cluster_id[128];     // as it has said last
    struct kcommon_file file; // the same
};

struct knodes {
    struct knode v[KNODES_MAX];
    size_t n;
    char founding_id[KID_TEXT + 1]; // empty: unknown
    bool was_voter;                 // this node, since it has had its present data
    struct kraft_position origin;   // the end of the log that was imported; offset 0: none
    bool was_kraft_voter;           // this node was one of Kafka's voters
    char open_listener[256];        // without a login; this node has used it to reach the others
    bool acls_decide_anonymous, acls_decide_own_user;
    bool has_changed; // since it was written
};

struct knode *knodes_find(struct knodes *all, int32_t id); // NULL: unknown
// Adds the node if it is unknown. NULL: there is no room.
struct knode *knodes_get(struct knodes *all, int32_t id);
// An address that is not from the node itself counts only if it is newer.
void knodes_learn(struct knodes *all, const struct hello_address *a, bool is_own);
// Forgets the nodes that are neither in `kept` nor pinned. Pointers to nodes become invalid.
void knodes_keep(struct knodes *all, const struct kvoters *kept);
void knodes_set_founding_id(struct knodes *all, struct slice id);
void knodes_set_was_voter(struct knodes *all, bool was);

struct env_target knode_target(const struct knode *n); // port 0: it has none
struct hello_address knode_address(const struct knode *n);

void knodes_fmt(const struct knodes *all, struct buf *text);
must_check enum err knodes_parse(struct knodes *all, struct slice text); // ERR_CORRUPT

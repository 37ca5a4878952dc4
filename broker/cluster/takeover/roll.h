// SPDX-License-Identifier: Apache-2.0
//
// The roll call of the way back (docs/decisions/0035). Each node's command reports in an ephemeral
// znode what the metadata do not say: how its broker has stopped, and what its file has.
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "broker/wire/kmsg.h"

enum { KROLL_ID_TEXT = 16 }; // the length of a snapshot's id

enum kroll_state {
    KROLL_PRESENT,
    KROLL_STAGED,  // `text` is the id of the snapshot that it has on its disk
    KROLL_REFUSES, // `text` is the reason
    KROLL_LEAVES,  // it needs the controllers no more
    KROLL_STATES
};

struct kroll_node {
    int32_t id;
    bool is_broker, is_controller;
    bool is_clean;                         // its broker has stopped cleanly, so its logs are whole
    bool has_fixed_voters;                 // controller.quorum.voters
    bool has_former_hash, has_kafkas_hash; // coordinator.hash
    bool keeps_topics;                     // delete.topic.enable=false
    int32_t min_insync;
    struct kmsg_uuid directory_id; // of metadata.log.dir
    struct slice listener, host;   // of a controller
    int32_t port;
    struct slice options; // of the command, which must be the same on all nodes

    enum kroll_state state;
    uint64_t round; // identifies the set of reports to which the state refers
    struct slice text;

    bool is_voter; // from the quorum's membership; it is not a part of the report
};

struct kroll {
    struct kroll_node *v; // ascending by id
    size_t n;
};

void kroll_encode(struct buf *b, const struct kroll_node *node);
// The slices are in the arena. False: the text is malformed.
bool kroll_decode(struct slice text, struct arena *a, struct kroll_node *node);
const struct kroll_node *kroll_find(const struct kroll *roll, int32_t id); // NULL: it is absent

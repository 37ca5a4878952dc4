// SPDX-License-Identifier: Apache-2.0
//
// Plans what `reeve kafka adopt` does with the folders that the metadata lack. It is a pure
// function of the brokers' lists and of the topics (docs/decisions/0038).
#pragma once

#include "broker/operate/manage/topics.h"

enum kadoption_action {
    KADOPTION_NONE,     // "none"
    KADOPTION_CREATE,   // "create": its topic is created with the folder's id
    KADOPTION_REPLACE,  // "replace": the same, after an empty topic of that name is deleted
    KADOPTION_EXTEND,   // "extend": its topic gets this partition
    KADOPTION_REASSIGN, // "reassign": its partition gets this replica
    KADOPTION_DISMISS   // "dismiss": it stays as a -stray folder, and holds up nothing
};

struct kadoption_folder {
    struct unclaimed_folder is;
    int32_t broker;
    bool is_covered, is_contested; // by a replica, as in ListFolders

    enum kadoption_action action;
};

// The folders that have one topic id, by partition, and each partition's best log first.
struct kadoption_topic {
    struct kadoption_folder *folders;
    int32_t folders_n;
    bool is_marked, is_chosen;
    const char *obstacle; // why nothing is done, with the way out; NULL: there is none
    bool is_new, replaces;
    struct adopt_folders_request request; // with all its partitions
};

struct kadoption {
    struct arena *mem;
    const struct kmanage_topics *present; // with sizes
    struct kadoption_folder *folders;
    int32_t folders_n;
    const struct slice *names; // of topics, or their ids; none: all that a restore has marked
    int32_t names_n;
    struct slice new_name; // null: none
    bool lacks_brokers;    // some have not answered
    bool is_forced, is_compacted, dismisses;

    struct kadoption_topic *topics;
    int32_t topics_n;
};

void kadoption_plan(struct kadoption *a); // sorts the folders
bool kadoption_has_name(const struct kadoption_topic *t, struct slice name_or_id);
const char *kadoption_action_name(enum kadoption_action action);
// "topics": [{"name": "orders", "id": "base64", "obstacle": null, "folders": [{"partition": 0,
//   "broker": 1, "path": "/data/orders-0", "bytes": 700, "end_offset": 10, "action": "create"}]}]
void kadoption_json(struct json *j, const struct kadoption *a);

// SPDX-License-Identifier: Apache-2.0
//
// What the cluster stores about its links to other clusters: the entities links/NAME and
// mirrors/TOPIC. Each change of a mirror's state names the state that it replaces, so brokers with
// old metadata cannot undo one.
//
//   CREATING ----------> COPYING <--> STOPPED
//                         ^   |          |
//   (a topic) -> REWINDING    '-> ENDING <'
//                   ^               |
//                   '---- ENDED <---'
#pragma once

#include "broker/metadata/topic_config.h"
#include "broker/wire/kmsg.h"

#define KLINKS_FOLDER   "links/"
#define KMIRRORS_FOLDER "mirrors/"

// The keys of a link. The last four are prefixes.
#define KLINK_CLIENT          "client"
#define KLINK_FROM            "from"
#define KLINK_CLUSTER_ID      "cluster.id"
#define KLINK_TOPICS          "topics"
#define KLINK_GROUPS          "groups"
#define KLINK_ACLS            "acls"
#define KLINK_PAUSED          "paused"
#define KLINK_RATE            "rate"
#define KLINK_REPLICAS        "replicas"
#define KLINK_EXCLUDED_TOPICS "topics.exclude"
#define KLINK_EXCLUDED_GROUPS "groups.exclude"
#define KLINK_PREFIX          "prefix"
#define KLINK_SOURCE_PREFIX   "source.prefix"
#define KLINK_START           "start"
#define KLINK_ARCHIVE         "archive"
#define KLINK_SERIAL          "serial"
#define KLINK_GOAL            "goal."
#define KLINK_SETTING         "set."
#define KLINK_MADE_ACL        "acl."
#define KLINK_RIGHT           "right."

struct kentity;
struct ktopic;

enum klink_action { // on the wire
    KLINK_CREATE,
    KLINK_ALTER,
    KLINK_PAUSE,
    KLINK_RESUME,
    KLINK_PROMOTE,
    KLINK_FAILOVER,
    KLINK_REVERSE,
    KLINK_DELETE,
    KLINK_RESTORE,    // mirrors that have ended discard what was written since, and follow again
    KLINK_ACKNOWLEDGE // the offsets that mirrors have skipped no longer count
};

enum { KLINK_DRY_RUN = 64 };

enum klink_loss_kind {  // on the wire
    KLINK_LOSS_UNKNOWN, // something could not be compared
    KLINK_LOSS_TOPIC,   // it has no mirror
    KLINK_LOSS_GAP,     // offsets that a mirror lacks
    KLINK_LOSS_CUT,     // offsets that are set aside
    KLINK_LOSS_GROUP,
    KLINK_LOSS_ACL,
    KLINK_LOSS_KINDS
};

enum { KLINK_START_END = -1, KLINK_START_FIRST = -2 }; // as in ListOffsets

enum kmirror_state { // on the wire
    KMIRROR_NONE,
    KMIRROR_CREATING, // the topic is about to be created
    KMIRROR_COPYING,
    KMIRROR_STOPPED,   // the source no longer continues its records
    KMIRROR_ENDING,    // its leaders end the open transactions
    KMIRROR_ENDED,     // it is an ordinary topic
    KMIRROR_REWINDING, // its leaders set aside what the new source lacks
    KMIRROR_STATES
};

// The slices of these two structs are valid until the metadata change.
struct klink_conf {
    const struct kentity *entity; // NULL: there is no such link
    struct slice name, client, from, cluster_id, topics, groups;
    struct slice excluded_topics, excluded_groups; // empty: none
    // A mirror's name is that of its source without `source_prefix`, after `prefix`. Neither ever
    // changes. A reversal swaps them.
    struct slice prefix, source_prefix;
    bool copies_acls, is_paused;
    bool is_archive;        // nothing at the source shortens its mirrors
    bool has_own_retention; // as an archive, or by its settings
    int64_t rate, replicas;
    int64_t start; // of new mirrors: a time, or KLINK_START_...
};

struct kmirror {
    enum kmirror_state state;
    int64_t since_ms; // it grows with each change
    struct slice link;
    struct kmsg_uuid id, source_id; // of the topics; zero: not known
    struct slice why;               // STOPPED
    struct slice ends;              // ENDED, REWINDING: see kmirror_ends()
    struct slice cuts, end_cuts;    // after REWINDING, and after ENDING: see kmirror_cut()
    // Lists like `ends`, or null.
    struct slice starts; // the offsets at which the copy was asked to begin
    struct slice limits; // REWINDING: a log that ends beyond its limit is not cut
    // The topic was this cluster's own before a reversal. It keeps its settings and its start.
    bool is_own;
    // So long the source keeps a tombstone. 0: not known; -1: it removes none.
    int64_t tombstones_ms;
    struct slice stamp; // for kmirror_put()
};

struct klink_conf klink_conf_get(const struct kmetadata *meta, struct slice name);
// The names of a topic at the two sites, which may be in the arena. Null: it cannot have one there.
struct slice klink_own_name(const struct klink_conf *c, struct slice at_source, struct arena *mem);
struct slice klink_source_name(const struct klink_conf *c, struct slice own, struct arena *mem);
// The keys with this prefix, without it, in the arena.
struct kconfig klink_conf_below(const struct klink_conf *c, const char *prefix, struct arena *mem);
// The names below one of the two folders, sorted, in the arena. The list ends with a null slice.
struct slice *klinks_list(const struct kmetadata *meta, const char *folder, struct arena *mem);
int klinks_compare(const void *a, const void *b); // of such names, for bsearch()
bool klinks_own_path(struct slice path);          // of an entity

// What is stored under the name, which may be left from a deleted topic.
struct kmirror kmirror_stored(const struct kmetadata *meta, struct slice topic);
struct kmirror kmirror_of(const struct kmetadata *meta, const struct ktopic *t); // t may be NULL
// The same without metadata. `e` is the entity with the name of the topic, or NULL.
struct kmirror kmirror_read(const struct kentity *e, const struct kcluster_topic *t);
// Whether a stored mirror is that of this topic, and not of an earlier one with its name.
bool kmirror_applies(const struct kmirror *m, const struct kcluster_topic *t);
// Null if the topic takes the records of producers, and otherwise the link that writes it.
struct slice kmirror_writer(const struct kmetadata *meta, const struct ktopic *t);
const char *kmirror_state_name(enum kmirror_state state); // "copying"

// One offset for each partition, in the arena.
int64_t *kmirror_read_offsets(struct slice list, struct arena *mem, int32_t *n);
// The offsets at which the partitions part from the source.
int64_t *kmirror_ends(const struct kmirror *m, struct arena *mem, int32_t *n);
struct slice kmirror_fmt_ends(const int64_t *ends, int32_t n, struct arena *mem);

// Where a reversal or the end of the mirror has left the log of a partition, and in which leader
// epoch. A log that goes on behind that offset in an earlier epoch has missed it.
struct kmirror_cut {
    int64_t offset;
    int32_t epoch; // 0: no log has
};

struct kmirror_cut kmirror_cut(struct slice cuts, int32_t partition);
void kmirror_fmt_cut(struct buf *cuts, struct kmirror_cut cut); // of the next partition

// The offsets of a partition that the source had deleted before they were copied. Each partition
// has a key of its own, so that the leaders do not overwrite each other.
struct kmirror_skip {
    int64_t count;
    int64_t to; // the offset after the last of them
};

struct kmirror_skip kmirror_skip(const struct kmetadata *meta, const struct ktopic *t,
                                 int32_t partition);
// The setting that stores it, in a change of kmirror_confirm().
struct kcluster_setting kmirror_fmt_skip(const struct ktopic *t, int32_t partition,
                                         struct kmirror_skip skip, struct arena *mem);
// How many of them a user has acknowledged, and the setting that stores this.
int64_t kmirror_acknowledged(const struct kmetadata *meta, const struct ktopic *t,
                             int32_t partition);
struct kcluster_setting kmirror_fmt_acknowledged(const struct ktopic *t, int32_t partition,
                                                 struct kmirror_skip skip, struct arena *mem);
// Lets a change of kmirror_put() remove those of all partitions.
void kmirror_drop_skips(struct kcluster_change *c, const struct kmetadata *meta,
                        struct slice topic);

// Fills a change of type CONFIGURE_ENTITY, which succeeds only if the stored mirror still has
// m->stamp. It stores *m with a later since_ms, or deletes the mirror if the state is NONE.
void kmirror_put(struct kcluster_change *c, struct slice topic, const struct kmirror *m,
                 int64_t now_ms);
// The same for m->tombstones_ms alone.
void kmirror_put_tombstones(struct kcluster_change *c, struct slice topic, const struct kmirror *m);
// The same without an effect. Its success shows that the state is not out of date.
void kmirror_confirm(struct kcluster_change *c, struct slice topic, const struct kmirror *m);

// SPDX-License-Identifier: Apache-2.0
//
// struct klink_job: a task for one link, which sends requests to both clusters and changes the
// metadata. Each file of this folder has one kind of it.
#pragma once

#include "broker/replication/link/keeper.h"
#include "broker/replication/link/snapshot.h"
#include "broker/replication/link_rules/losses.h"
#include "broker/replication/link_rules/selection.h"

#define KLINK_RESUMED "resumed" // the value of KLINK_PAUSED if all mirrors had ended by then
#define KLINK_NOT_COPIED                                                                        \
    "%.*s was promoted or failed over, and is not copied; `reeve kafka link restore` discards " \
    "what was written to it since, and follows the source again"

enum { KLINK_TROUBLES_MAX = 8 };

// Where a command is about to cut the partitions of a topic.
struct klink_cut {
    struct slice topic; // first
    const int64_t *ends;
    int32_t n;
};

struct klink_job {
    struct ktask task; // first; its client is that of the own cluster
    struct kkeeper *keeper;
    struct klink_job *root;
    struct slice name;      // of the link
    struct kclient *source; // or NULL
    bool lacks_some;        // it has ended without a failure, but has not done all
    // Only of the root.
    LIST_HEAD(, klink_write) writes;
    struct slice troubles[KLINK_TROUBLES_MAX];
    int32_t troubles_n;
    struct klink_losses *losses; // or NULL
    const struct slice *only;    // sorted: the mirrors that this command names, or none for all
    int32_t only_n;
    const struct klink_cut *cuts; // sorted by topic
    int32_t cuts_n;
    const struct metadata_response *listed; // the last result of klink_topics_of()
};

// A change of an entity, for which the job's next stage waits.
struct klink_write {
    struct kchange change;
    struct klink_job *job;
    LIST_ENTRY(klink_write) link;
    int16_t error;
    bool is_needed; // its failure is the job's
};

// Both return zeroed memory of `size` bytes that begins with the job. NULL: the cluster has not
// accepted this broker yet.
void *klink_job_new(struct kkeeper *k, struct slice name, size_t size);
void *klink_job_child(struct klink_job *parent, size_t size); // its failure becomes a trouble
void klink_job_free(struct klink_job **root);
struct klink_conf klink_conf_of(const struct klink_job *j);
// A child of `t` whose requests go to the source.
struct ktask *klink_at_source(const struct klink_job *j, struct ktask *t);
struct kcall *klink_list_topics(struct klink_job *j, bool with_rights); // at the source
// Fails the job unless it is a response of the link's source.
const struct metadata_response *klink_topics_of(struct klink_job *j, const struct kcall *call);

struct klink_listed {
    struct klink_listed_topic *v;
    size_t n;
};

struct klink_listed klink_sort_topics(const struct metadata_response *r, struct arena *mem);
const struct metadata_response_topic *klink_find_topic(struct klink_listed all,
                                                       struct slice name); // or NULL

void klink_trouble(struct klink_job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
// Notes something that an end of the mirrors would lose, or the root's command. The losses of the
// last round of copying are kept for a failover without the source.
void klink_loss(struct klink_job *j, struct link_loss loss, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool klink_concerns(const struct klink_job *j, struct slice mirror); // see `only`

struct klink_write *klink_put_mirror(struct klink_job *j, struct slice topic,
                                     const struct kmirror *m);
void klink_put_tombstones(struct klink_job *j, struct slice topic, const struct kmirror *m);
// Returns false if the mirror has skipped no offsets since the last time.
bool klink_acknowledge(struct klink_job *j, struct slice topic);
// Removes a mirror unless its topic is stored, which this broker may not have seen yet.
void klink_remove_leftover(struct klink_job *j, struct slice topic, struct kmirror m);
// Changes keys of the link, if its source is this cluster. Null: there must be no such link.
struct klink_write *klink_put_keys(struct klink_job *j, struct slice cluster_id,
                                   struct kconfig keys);

// A command changes the version of its link. This is the key and value that a write can expect.
struct kcluster_setting klink_version_of(const struct klink_conf *conf, struct arena *mem);
struct kcluster_setting klink_next_version(struct kcluster_setting version, int64_t now_ms,
                                           struct arena *mem);
struct klink_write *klink_put_keys_if(struct klink_job *j, struct kcluster_setting expected,
                                      struct kconfig keys);

struct kmirror klink_mirror(const struct klink_job *j,
                            struct slice topic); // NONE: not of this link

// ---- the kinds. Each begins a child.

// What one round of copying topics leaves to the next.
struct klink_turns {
    uint32_t round;
    struct slice troubled[KLINK_TROUBLES_MAX]; // copies of the names of topics
    int32_t troubled_n;
    int64_t given_ms;    // see klink_end_given_ms()
    struct slice *early; // sorted: the topics that start at the end
    size_t early_n;
    struct arena mem; // of those
};

void klink_turns_fini(struct klink_turns *turns);
struct klink_job *klink_copy_topics(struct klink_job *parent, struct klink_turns *turns);
// Notes as losses the topics that `conf` asks for, and that have no mirror.
struct klink_job *klink_find_unmirrored(struct klink_job *parent,
                                        const struct metadata_response *listed,
                                        const struct klink_conf *conf);
struct klink_job *klink_pursue(struct klink_job *parent); // NULL: the link has no goals
// The last copy before mirrors end also notes the rights that still differ as losses.
struct klink_job *klink_copy_acls(struct klink_job *parent, bool is_last);
struct kcall *klink_list_acls(struct klink_job *j);
const struct describe_acls_response *klink_acls_of(struct ktask *t,
                                                   const struct kcall *call); // or fails t
// The keys with which a reversal of these topics takes over the ACLs that `other` has copied. It
// notes as losses the rights that the source has lost, and that the link cannot take away here.
struct kconfig klink_take_over_acls(struct klink_job *j, const struct klink_conf *conf,
                                    const struct describe_links_link *other,
                                    const struct describe_acls_response *theirs,
                                    const struct slice *topics, int32_t topics_n);

// What one round of copying offsets leaves to the next.
struct klink_following {
    struct arena mem;
    struct klink_snapshot last; // of the source
    bool is_known;
    struct mono as_of; // the offsets here are no older, or the first round was then
};

void klink_following_clear(struct klink_following *f);
struct klink_following *kkeeper_following(const struct kkeeper *k,
                                          struct slice link); // NULL: not in charge
enum klink_groups_task {
    KLINK_GROUPS_FOLLOW,  // copies the offsets
    KLINK_GROUPS_LAST,    // the same before mirrors end; each group that still lacks some is a loss
    KLINK_GROUPS_PREVIEW, // changes nothing; each own group beyond the root's cuts is a loss
    KLINK_GROUPS_REWIND   // lowers the own offsets in the topics that are REWINDING
};

struct klink_job *klink_copy_groups(struct klink_job *parent, enum klink_groups_task task);
// Those of the last round of copying that has reached the source. NULL: not in charge.
const struct klink_losses *kkeeper_losses(const struct kkeeper *k, struct slice link);
bool klink_settle(struct klink_job *parent); // false: no mirror waits

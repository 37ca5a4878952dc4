// SPDX-License-Identifier: Apache-2.0
//
// struct kmodern: a group whose partitions the coordinator assigns, so a consumer group (KIP-848),
// a share group (KIP-932) or a streams group (KIP-1071). Kafka: ModernGroup.
//
// Three epochs order its changes:
//
//   group epoch        rises when members, subscriptions or the subscribed topics change
//   assignment epoch   the group epoch for which the members' targets were computed
//   member epoch       the assignment epoch that a member has reached
//
// The state changes only by replaying records (replay.c), the same for loading and running.
// A request puts records, each of which takes effect at once, and its response is held back until
// they are committed. If their write fails, the partition is loaded again (writes.c).
//
// A heartbeat of a consumer group or share group takes these steps:
//
//   kwrites_may_begin      else COORDINATOR_NOT_AVAILABLE
//   kmodern_admit          the limits, if kmodern_differs()
//   kmodern_update         puts the member's record
//   kmodern_refresh        raises the group epoch if that is due
//   kmodern_assign         computes new targets if that is due
//   kmodern_reconcile      moves this member toward its target
//   kwrites_respond
#pragma once

#include "broker/coordination/assign/kassign.h"
#include "broker/coordination/group/classic/classic.h"

// The epochs with which a heartbeat joins and leaves.
enum {
    KMODERN_JOIN = 0,
    KMODERN_LEAVE = -1,
    KMODERN_STATIC_LEAVE = -2 // the member keeps its partitions for a successor
};

// A member that waits for partitions is told to ask again this soon. Kafka lets it wait for its
// next regular heartbeat, and nobody consumes those partitions meanwhile.
enum { KMODERN_WAITING_MS = 500 };

// A member's record. That of a share group has only rack, client and topics.
#define kmodern_metadata consumer_group_member_metadata_value
#define kmodern_classic  consumer_group_member_metadata_value_classic_member_metadata
#define kmodern_epoch    consumer_group_metadata_value

struct kmodern_partition {
    struct kmsg_uuid topic;
    int32_t index;
    int32_t epoch; // the member epoch in which its owner got it; 0 in a target
};

// Sorted by topic id and index, without duplicates.
struct kmodern_partitions {
    struct kmodern_partition *of;
    int32_t n;
};

// The numbers are stored.
enum kmodern_member_state {
    KMODERN_STABLE,
    KMODERN_UNREVOKED, // it must give up partitions before it gets the next epoch
    KMODERN_UNRELEASED // it waits for partitions that others still own
};

// The topics of a regular expression, which pattern.c finds.
struct kpattern {
    struct kname text; // first
    TAILQ_ENTRY(kpattern) link;
    struct kgroup *group;
    int32_t subscriptions; // that name it
    bool has_record;       // so `topics` is valid
    struct kcatalog_list topics;
    size_t bytes; // as last counted
    // The rest is not stored.
    bool was_searched;              // since the load
    const char *failure;            // of the last search, or NULL
    uint64_t searched;              // the serial number of the last topic that was tried
    struct mono searched_at;        // when the last search of all topics ended
    struct kpattern_search *search; // NULL: none runs
    size_t found_cap;               // of the search's list
};

// What members subscribe to. Those with the same names and pattern share one.
struct kmodern_subscription {
    struct kname key; // first
    TAILQ_ENTRY(kmodern_subscription) link;
    int32_t members;
    struct kcatalog_list names;
    struct kpattern *pattern; // may be NULL
    size_t text_bytes;        // of the names
    const int32_t *indexes;   // for the assignor, while a target is computed
    int32_t indexes_n;
};

// A member exists while one of its three records does. Only a load finds it without `metadata`.
struct kmodern_member {
    struct kname id;       // first
    struct kname instance; // in kmodern.instances, unless its name is null
    TAILQ_ENTRY(kmodern_member) link;
    struct kgroup *group;
    bool has_metadata, has_target, has_current;
    struct kmodern_metadata metadata;              // without topics, pattern and the classic part
    struct join_group_request_protocol *protocols; // only a classic member has some
    int32_t protocols_n, session_timeout_ms;
    struct kmodern_subscription *subscription;
    struct kmodern_partitions target;
    struct kmodern_current {
        int32_t epoch, previous_epoch;
        enum kmodern_member_state state;
        struct kmodern_partitions assigned, revoking;
    } current;
    struct kstreams_member *streams; // in a streams group, while it has `metadata`
    size_t own_bytes;                // of that
    struct ktimer session;
    struct ktimer deadline; // for a revocation, or for a classic member's JoinGroup or SyncGroup
    size_t bytes;           // as last counted
    bool has_confirmed;     // it has shown that it knows `assigned`. This is not stored
    bool epoch_confirms;    // `assigned` has come with a new epoch. Nor is this stored
};

struct kmodern {
    bool has_epoch, has_assignment_epoch, has_old_record; // records of the whole group
    int32_t epoch, assignment_epoch;
    int64_t topics_hash; // of the subscribed topics, as of `epoch`
    int64_t assigned_ms; // when the targets were computed, or the last member left; 0: unknown
    TAILQ_HEAD(, kmodern_member) members; // in the order of joining
    TAILQ_HEAD(, kmodern_subscription) subscriptions;
    TAILQ_HEAD(, kpattern) patterns;
    struct knames ids, instances, subscription_keys, pattern_texts;
    struct knames owned;       // the partitions that members of a consumer group own
    struct ksupports supports; // the protocols of its classic members
    int32_t members_n, classic_n, targets_n;
    int32_t votes[KGROUP_ASSIGNORS]; // members that ask for each assignor
    struct kshare_group *share;      // of a share group, or NULL
    struct kstreams_group *streams;  // of a streams group, or NULL
    // The rest is not stored.
    uint64_t topics_seen;     // kcatalog.changes when `topics_hash` was last compared
    int32_t refused_epoch;    // its targets exceed a limit
    bool has_expired_members; // in this step
    bool is_replaced;         // while loading: a classic group's record or tombstone has followed
    struct mono refused_at;   // when those targets were refused
    const char *refused_by;   // that limit
};

// The kinds of records, in the order in which a group's tombstones are written.
enum kmodern_record {
    KMODERN_CURRENT,          // of a member
    KMODERN_TARGET,           // of a member
    KMODERN_ASSIGNMENT_EPOCH, // of the group
    KMODERN_METADATA,         // of a member
    KMODERN_PATTERN,          // of a consumer group's regular expression
    KMODERN_TOPICS, // share partitions, a topology, or a consumer group's topics from Kafka 4.0
    KMODERN_EPOCH,
    KMODERN_RECORDS
};

// What a type of group does in its own way.
struct kmodern_ops {
    struct kgroup_ops group; // first
    struct {
        int16_t number; // with which the key begins; 0: the type has no such record
        const struct kmsg_struct *value;
    } formats[KMODERN_RECORDS];
    // The types differ in the values of CURRENT, METADATA and EPOCH. apply() converts them to the
    // structs kmodern_current, kmodern_metadata and kmodern_epoch for kmodern_apply(), and put()
    // converts those back for kmodern_put(). A streams group's put() takes METADATA as it is
    // stored.
    void (*apply)(struct kgroup *g, enum kmodern_record record, struct slice name, const void *v);
    void (*put)(struct kgroup *g, enum kmodern_record record, struct slice name, const void *v);
    const struct kgroup_members_config *(*config)(const struct kgroup_config *all);
    bool is_exclusive; // a partition has one owner, who must give it up before another gets it
    bool drops_topics; // a record KMODERN_TOPICS is obsolete, and ends with the next epoch
    // The rest may be NULL. Then the members vote for an assignor, and all partitions are assigned.
    bool (*assign)(struct arena *, const int32_t *, int32_t, struct kassign_member *, int32_t);
    int32_t (*assignable)(const struct kgroup *g, const struct kcatalog_topic *t); // the first ones
    int32_t (*former_epoch)(const struct kgroup *g); // a new group continues behind it
    bool (*downgrade)(struct kgroup *g);             // members have left; true: it is classic now
    bool (*is_off)(const struct kgroup *g);          // its protocol; this needs downgrade()
    void (*make)(struct kgroup *g);                  // makes the type's own state
    void (*drop)(struct kgroup *g);                  // frees it
    void (*next_epoch)(struct kgroup *g); // in place of kmodern_refresh() after members have left
    void (*put_target)(struct kgroup *g, struct slice id, struct kmodern_partitions v); // own form
    bool (*is_shared)(const struct kmodern_partition *p); // an exception to is_exclusive
    // For kmodern_check_commit(): finds what a member must own to read a partition. False: nothing.
    bool (*key_of)(const struct kgroup *g, struct slice topic, int32_t index,
                   struct kmodern_partition *key);
};

static inline const struct kmodern_ops *kmodern_ops(const struct kgroup *g)
{
    return (const struct kmodern_ops *)kgroup_ops(g);
}

static inline int32_t kgroup_members(const struct kgroup *g)
{
    return g->modern ? g->modern->members_n : g->members_n;
}

static inline bool kmodern_is_exclusive(const struct kgroup *g, const struct kmodern_partition *p)
{
    const struct kmodern_ops *ops = kmodern_ops(g);
    return ops->is_exclusive && !(ops->is_shared && ops->is_shared(p));
}

static inline bool kmodern_is_classic(const struct kmodern_member *m)
{
    return m->protocols_n > 0;
}

static inline bool kmodern_is_reconciled(const struct kmodern_member *m)
{
    return m->current.state == KMODERN_STABLE &&
           m->current.epoch == m->group->modern->assignment_epoch;
}

// ---- state.c

// In these three, the group may be NULL or classic.
struct kmodern_member *kmodern_find(const struct kgroup *g, struct slice id);
struct kmodern_member *kmodern_find_instance(const struct kgroup *g, struct slice instance);
struct kpattern *kmodern_find_pattern(const struct kgroup *g, struct slice text);
int32_t kmodern_owners(const struct kgroup *g, const struct kmodern_partition *p);
const char *kmodern_state_name(const struct kgroup *g);
enum kgroup_assignor kmodern_assignor(const struct kgroup *g); // that most members ask for
const char *kgroup_assignor_name(enum kgroup_assignor assignor);

// These are for replay.c. A NULL value is a tombstone.
void kmodern_make(struct kgroup *g, enum kgroup_type type); // drops the state of another type
void kmodern_set_metadata(struct kgroup *g, struct slice id, const struct kmodern_metadata *v);
void kmodern_set_target(struct kgroup *g, struct slice id, const struct kmodern_partitions *v);
void kmodern_set_current(struct kgroup *g, struct slice id, const struct kmodern_current *v);
void kmodern_set_pattern(struct kgroup *g, struct slice text,
                         const struct consumer_group_regular_expression_value *v);
void kmodern_drop_if_unrecorded(struct kgroup *g);
void kmodern_drop(struct kgroup *g); // frees g->modern, if there is one, and writes nothing

// ---- replay.c

// `number` is the int16 with which the key has begun. Returns false if the record cannot be read.
bool kmodern_replay(struct kgroup_coord *c, int32_t partition, int16_t number, struct kin *key,
                    struct slice value);
void kmodern_apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                   const void *value);
// Writes a record and replays it. `name` is a member id, a pattern, or null. `value` is the struct
// of kmsg.h for this record and type of group, or NULL for a tombstone.
void kmodern_put(struct kgroup *g, enum kgroup_type type, enum kmodern_record record,
                 struct slice name, const void *value);
// These convert the value. All but the first need g->modern.
void kmodern_put_metadata(struct kgroup *g, enum kgroup_type type, struct slice id,
                          const struct kmodern_metadata *v);
void kmodern_put_epoch(struct kgroup *g, int32_t epoch, int64_t topics_hash);
void kmodern_repeat_epoch(struct kgroup *g);
void kmodern_put_assignment_epoch(struct kgroup *g, int32_t epoch, int64_t assigned_ms);
void kmodern_put_target(struct kgroup *g, struct slice id, struct kmodern_partitions v);
void kmodern_put_current(struct kgroup *g, struct slice id, const struct kmodern_current *v);
void kmodern_put_tombstones(struct kgroup *g); // of all records; g->modern is NULL afterwards
void kmodern_retire(struct kgroup *g);         // drops g->modern, and adds its keys to g->leftovers
// Puts the record of a classic group, or its tombstone, among the replayed records. The tombstones
// of its leftovers follow its own.
void kclassic_put_record(struct kgroup *g, const struct group_metadata_value *v);

// ---- partitions.c

// Results are in the memory of the step.
struct kmodern_partitions kmodern_partitions_make(struct kgroup_coord *c, int32_t room);
void kmodern_partitions_sort(struct kmodern_partitions *s); // and removes duplicates
const struct kmodern_partition *kmodern_partitions_find(struct kmodern_partitions s,
                                                        const struct kmodern_partition *p);
bool kmodern_partitions_equal(struct kmodern_partitions a, struct kmodern_partitions b);
struct kmodern_partitions kmodern_partitions_join(struct kgroup_coord *c,
                                                  struct kmodern_partitions a,
                                                  struct kmodern_partitions b);
// Convert from and to a message's list of topics. `type` is that of the elements, which have the
// fields topic_id and partitions, and may have topic_name or assignment_epochs. With topic_name,
// deleted topics are left out. `epoch` is for partitions that come without one.
struct kmodern_partitions kmodern_partitions_decode(struct kgroup_coord *c,
                                                    const struct kmsg_struct *type,
                                                    const void *list, int32_t n, int32_t epoch);
void *kmodern_partitions_encode(struct kgroup_coord *c, struct kmodern_partitions s,
                                const struct kmsg_struct *type, int32_t *n);

// ---- member.c

// The member's record, for a request to change. Without a member, that of a new one.
struct kmodern_metadata kmodern_metadata_of(const struct kmodern_member *m);
void kmodern_set_client(struct kgroup_coord *c, struct kmodern_metadata *v,
                        const struct kcoord_request *r);
// Here and in kmodern_admit(), a NULL list of topics means that the member keeps its topics. `m`
// may be NULL.
bool kmodern_differs(const struct kmodern_member *m, const struct kmodern_metadata *v);
// Adds or changes a member. A classic group without members gets the new type.
// Returns whether the group needs a new epoch for it.
bool kmodern_update(struct kgroup *g, enum kgroup_type type, struct slice id,
                    const struct kmodern_metadata *v);
// Removes a member. kmodern_on_members_left() follows after the last one.
void kmodern_remove(struct kmodern_member *m);
void kmodern_on_members_left(struct kgroup *g);
// Finds the member that a heartbeat names, or that it replaces. *m is NULL for a new one, and the
// group may be classic. Returns an error with its message, or 0.
int16_t kmodern_identify(const struct kgroup *g, struct slice id, struct slice instance,
                         int32_t epoch, struct kmodern_member **m, struct slice *message);
// Returns the error for a heartbeat's epoch with its message, or 0. `owned` may be NULL.
int16_t kmodern_check_epoch(const struct kmodern_member *m, int32_t epoch,
                            const struct kmodern_partitions *owned, struct slice *message);
// Returns the error for a heartbeat that cannot be served because no records may be put, or 0. The
// member, which may be NULL, keeps its session meanwhile.
int16_t kmodern_check_log(const struct kgroup *g, struct kmodern_member *m,
                          const struct kgroup_config *config);
// Returns the member that a join continues, or NULL. It replaces another one of that instance id,
// and gets its target and partitions in epoch 0. `record` is the new member's METADATA for the
// type's put(). If it is NULL, the old member's record is copied.
struct kmodern_member *kmodern_take_over(struct kgroup *g, struct slice id, struct slice instance,
                                         const void *record);
void kmodern_leave(struct kmodern_member *m, int32_t epoch); // one of the two epochs for leaving
bool kmodern_is_free(const struct kmodern_member *m, const struct kmodern_partition *p); // for m
// `owned` is what the member says that it owns, or NULL. Returns whether its assignment changed.
bool kmodern_reconcile(struct kmodern_member *m, const struct kmodern_partitions *owned,
                       bool subscription_changed);
// Whether a member that reports `owned`, or NULL if it reports nothing, may own any of `s`.
bool kmodern_owns_any(const struct kmodern_partitions *owned, struct kmodern_partitions s);
// Puts the record if it differs, and watches a revocation. Returns whether `assigned` has changed.
bool kmodern_advance(struct kmodern_member *m, const struct kmodern_current *next);
void kmodern_renew_session(struct kmodern_member *m, const struct kgroup_config *config);
// Removes the member. The step ends with kmodern_on_members_left().
void kmodern_on_timeout(struct kmodern_member *m, struct ktimer *t);
void kmodern_start(struct kgroup *g); // at the end of a load

// ---- target.c

// Returns the topics that the group subscribes to and that exist, sorted by id.
struct kcatalog_list kmodern_topics(const struct kgroup *g);
// In place of the hash, this says that a link has made the last change of a share group.
#define KMODERN_COPIED INT64_C(0x72656576656c6e6b)
int64_t kmodern_topics_hash(const struct kgroup *g);
bool kmodern_subscribes(const struct kmodern_subscription *s, const struct kcatalog_topic *t);
// Raises the group epoch if `changed`, or if a subscribed topic has changed. Returns whether it
// did.
bool kmodern_refresh(struct kgroup *g, bool changed);
// Computes the targets if the group epoch is ahead of them and the assignment interval has passed.
void kmodern_assign(struct kgroup *g);
// The parts of those two, for a type that has its own topics and assignor.
int32_t kmodern_next_epoch(const struct kgroup *g);
bool kmodern_assignment_is_due(const struct kgroup *g);
bool kmodern_update_target(struct kmodern_member *m, struct kmodern_partitions target); // changed?
void kmodern_end_assignment(struct kgroup *g, int32_t members_changed);
void kmodern_refuse_assignment(struct kgroup *g, const char *limit);

// ---- type.c

// Operations that types share.
int16_t kmodern_check_commit(const struct kgroup *g, const struct kwaiter *t);
int16_t kmodern_check_fetch(const struct kgroup *g, const struct offset_fetch_request_group *q);
bool kmodern_refuse_classic(struct kgroup *g, const struct kcoord_request *r);
// Finds a group of this type for a description. Otherwise *g is NULL, and it returns the error.
int16_t kmodern_find_shown(struct kgroup_coord *c, struct slice id, enum kgroup_type type,
                           struct kgroup **g, struct slice *message);
// Serves a JoinGroup for a group without members. Returns false if it has become classic instead.
bool kmodern_serve_first_join(struct kgroup *g, const struct kcoord_request *r);
// Replaces the group's records with that of its classic fields.
void kmodern_become_classic(struct kgroup *g);
void kmodern_downgrade_if_off(struct kgroup_coord *c, int32_t partition); // all its groups

// ---- pattern.c

const char *kpattern_check(struct kgroup_coord *c, struct slice text);     // its fault, or NULL
void kpattern_refresh(struct kpattern *p, const struct kcoord_request *r); // begins a search if due
void kpattern_stop(struct kpattern *p);
void kpattern_on_timer(struct kgroup_coord *c);

// ---- memory.c

size_t kmodern_bytes(const struct kgroup *g);
void kmemory_count_modern_member(struct kmodern_member *m, bool exists);
void kmemory_count_subscription(struct kgroup *g, const struct kmodern_subscription *s,
                                bool exists);
void kmemory_count_pattern(struct kpattern *p, bool exists);
// Returns the name of the limit that would be exceeded, or NULL.
const char *kmemory_check_targets(const struct kgroup *g, size_t partitions); // of all members
// Logs and returns the error for a member's record that would exceed a limit, or returns 0.
int16_t kmodern_admit(const struct kgroup *g, const struct kmodern_member *m, struct slice id,
                      const struct kmodern_metadata *v, struct slice *message);

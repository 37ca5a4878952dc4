// SPDX-License-Identifier: Apache-2.0
//
// The internals of struct kgroup_coord, for the files of this folder:
//
//   step.c              dispatches events, and handles the results of writes
//   group.c             the life of a group of any type
//   classic_*.c         the classic protocol, in which the members' leader assigns
//   modern_*.c          what consumer groups and share groups have in common (modern.h)
//   consumer_*.c        the consumer protocol, and classic members in a consumer group
//   share_*.c           share groups (share.h)
//   streams.c           the records that Kafka's streams groups have left
//   subscription.c      the topics whose offsets are in use
//   catalog.c           the topics of the cluster
//   offsets.c           the offsets of a group; commit.c: OffsetCommit; fetch.c: OffsetFetch
//   txn_offsets.c       the offsets of open transactions
//   delete.c            DeleteGroups, OffsetDelete, deleted topics, expired offsets
//   describe.c          ListGroups, DescribeGroups
//   positions.c         where groups read, for their lag
//   load.c              records of a partition -> groups; records.c: groups -> records
//   writes.c            the order of writes, and the responses that wait for them
//   memory.c            the limits of members and offsets
//   check.c             invariants
//
// The states of a classic group, named as DescribeGroups names them:
//
//   Empty --> PreparingRebalance --> CompletingRebalance --> Stable
//     ^         |    ^                  |                      |
//     '---------'    '------------------+----------------------'
//
// PreparingRebalance waits for JoinGroup of all members, CompletingRebalance for the assignment of
// the leader and until it is durable.
#pragma once

#include <sys/queue.h>

#include "base/rng.h"
#include "broker/coordination/frame/frame.h"
#include "broker/coordination/group/catalog.h"
#include "broker/coordination/group/kgroup.h"

enum kgroup_type { KGROUP_CLASSIC, KGROUP_CONSUMER, KGROUP_SHARE, KGROUP_TYPES };

enum {
    KGROUP_ASSIGNORS = KGROUP_RANGE + 1,
    // The bits of READ, DELETE and DESCRIBE. Without an authorizer Kafka reports all of them.
    KGROUP_OPERATIONS_OF_3 = 1 << 3 | 1 << 6 | 1 << 8,
    // Since Kafka 4 a group also has DESCRIBE_CONFIGS and ALTER_CONFIGS.
    KGROUP_OPERATIONS = KGROUP_OPERATIONS_OF_3 | 1 << 10 | 1 << 11
};

enum kgroup_state {
    KGROUP_EMPTY,
    KGROUP_PREPARING_REBALANCE,
    KGROUP_COMPLETING_REBALANCE,
    KGROUP_STABLE
};

enum kgroup_timer {
    KGROUP_TIMER_MEMBER,   // a session timeout
    KGROUP_TIMER_PENDING,  // a pending member has not joined
    KGROUP_TIMER_GROUP,    // the end of a state
    KGROUP_TIMER_SESSION,  // of a struct kmodern_member
    KGROUP_TIMER_DEADLINE, // the same
    KGROUP_TIMER_SEARCH,   // the next turn of the searches for the topics of patterns
    KGROUP_TIMER_EXPIRY    // the next partition is searched for expired offsets
};

struct kmember {
    struct kname id;       // first
    struct kname instance; // group.instance.id; its name is null for a dynamic member
    TAILQ_ENTRY(kmember) link;
    struct kgroup *group;
    struct slice client_id, client_host;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    struct join_group_request_protocol *protocols; // one block of memory with what they point to
    int32_t protocols_n;
    struct slice assignment;
    struct slice next_assignment; // in the leader's request, until it is durable
    bool joined;                  // the next generation, even if its client has disconnected
    const struct kcoord_request *join, *sync; // waiting requests
    struct kwrite *storing;                   // `join` waits for it
    bool is_new;                              // it has not had a JoinGroup response yet
    bool owes_sync;                           // it knows its generation, but has not sent SyncGroup
    struct ktimer timer;
    size_t bytes; // as last counted
};

// A member id that a client was given and has not used yet.
struct kpending_member {
    struct kname id; // first
    struct kgroup *group;
    struct ktimer timer;
};

// How many members support a protocol.
struct ksupport {
    struct kname name; // first
    int32_t members, votes;
    uint32_t mark; // ksupports.mark of the last member that was counted
};

struct ksupports {
    struct knames names; // struct ksupport
    uint32_t mark;
};

// The offsets that all groups have in one topic.
struct ktopic_offsets {
    struct kname name; // first
    LIST_HEAD(, koffset) all;
};

struct koffset {
    struct kname key; // first: the topic's name, then the partition as int32
    struct kgroup *group;
    struct ktopic_offsets *topic;
    LIST_ENTRY(koffset) topic_link;
    int64_t offset;
    int32_t leader_epoch;
    int32_t pending; // writes in flight and open transactions
    bool known;      // a commit is durable, so the other fields are valid
    struct slice metadata;
    struct kmsg_uuid topic_id; // null if the commit has named the topic only by its name
    int64_t commit_ms;
    int64_t expire_ms; // -1: by retention_ms
    uint64_t write;    // the id of its write, or the log offset of its loaded record
    uint64_t born;     // the id of its first write; older writes are of a deleted predecessor
};

struct kgroup {
    struct kname id;          // first
    TAILQ_ENTRY(kgroup) link; // of its partition
    struct kgroup_coord *coord;
    struct kgroup_part *part;
    size_t bytes, members_bytes, offsets_bytes; // as last counted
    struct kmodern *modern; // NULL in a classic group. Otherwise the classic fields are empty
    enum kgroup_state state;
    bool has_record;            // of a classic group, even though its generation may be 0
    int64_t since_ms;           // of the last change of state; -1 if an old record lacks it
    struct slice protocol_type; // null: it has never had members
    struct slice protocol;      // null: none has been selected
    int32_t generation;
    struct kmember *leader;
    TAILQ_HEAD(kmembers, kmember) members; // in the order of joining
    int32_t members_n, joining_n, owing_n; // all; `joined`; `owes_sync`
    struct knames ids, instances, pending_members;
    struct ksupports supports;
    struct kwrite *assigning;    // the assignment is being written
    TAILQ_HEAD(, kwrite) writes; // in flight
    struct knames offsets;
    struct ktimer timer;
    struct {
        bool on;          // after Empty, the group waits for more members even if all have joined
        bool more_came;   // since the timer was set
        int32_t delay_ms; // of the timer
        int32_t left_ms;
    } initial;
    struct slice record;   // while loading: the latest one of the group
    bool lacks_leader;     // that record has members but no leader, which asks for a rebalance
    struct knames streams; // while loading: for streams.c
    // The keys of a former group with this id, whose records are still in the log: a streams group,
    // or a consumer group or share group that an earlier release has replaced with a classic one.
    struct buf leftovers;
    size_t touched; // its position in kgroup_coord.touched, from 1; 0 if it is not listed
};

// An offset that an open transaction has committed, as its encoded record.
struct ktxn_offset {
    TAILQ_ENTRY(ktxn_offset) link;
    int64_t producer;
    uint64_t write; // as in struct koffset
    struct slice key, value;
};

struct kgroup_part {
    int32_t index;
    TAILQ_HEAD(, kgroup) groups;
    TAILQ_HEAD(, ktxn_offset) txn_offsets; // in the order of the log
    size_t txn_offsets_bytes;
    int64_t load_end; // the offset after the last record that was loaded
    // For writes.c.
    TAILQ_HEAD(kwrite_queue, kwrite) queue;
    struct kwrite *in_flight, *last_replayed; // both of replayed records, or NULL
    size_t backlog_bytes;
    bool is_confirmed; // records were put since the load
    bool is_ready;     // it is in kgroup_coord.ready
    STAILQ_ENTRY(kgroup_part) ready_link;
};

enum kwrite_kind {
    KWRITE_COMMIT,     // offsets of `waiter`
    KWRITE_ASSIGNMENT, // the group in a new generation
    KWRITE_MEMBER,     // the group with a replaced static member
    KWRITE_GROUP,      // the group without members; no request waits for it
    KWRITE_REPLAYED,   // records of any groups that have taken effect already
    KWRITE_TOMBSTONES  // with or without a waiter
};

struct kwrite {
    struct kframe_write base; // first
    enum kwrite_kind kind;
    TAILQ_ENTRY(kwrite) link; // of the group
    struct kgroup *group;     // NULL if the group was dropped
    struct kmember *member;   // MEMBER; NULL if its JoinGroup no longer waits
    struct slice old_leader;  // MEMBER: the id that was replaced, if it led
    bool has_topic_ids;       // COMMIT
    struct wall wall;
    int32_t partition;
    TAILQ_ENTRY(kwrite) queue_link;
    struct buf batch; // until the write begins
    // The rest is for REPLAYED.
    struct kbatch_builder maker;
    uint64_t step; // that has put the last record
    size_t bytes;  // in the partition's backlog
    STAILQ_HEAD(, kheld) held;
};

enum { KGROUP_DELETED_EPOCHS = 1021 };

struct kgroup_coord {
    struct kframe frame; // first
    struct kgroup_settings set;
    struct rng rng;
    struct knames groups;
    struct knames topics; // struct ktopic_offsets
    size_t members_bytes, offsets_bytes;
    struct kgroup_part *parts; // of __consumer_offsets
    struct ktimer expiry;
    int32_t expiry_next;     // partition
    struct kgroup **touched; // groups that may be unused at the end of this step
    size_t touched_n, touched_cap;
    bool was_late; // the last TICK
    struct kcatalog catalog;
    struct knames errands; // struct kerrand
    // By the hash of the name: the highest epoch of the share groups that were deleted.
    int32_t deleted_epochs[KGROUP_DELETED_EPOCHS];
    TAILQ_HEAD(, kpattern_search) searches;
    struct ktimer search_timer;
    STAILQ_HEAD(, kgroup_part) ready; // partitions into whose queue this step has put a write
    uint64_t steps, assignments, reloads;
    struct buf key, value; // of the record that is being put
};

// ---- group.c

struct kgroup *kgroup_make(struct kgroup_coord *c, struct slice id);
void kgroup_drop(struct kgroup_coord *c, struct kgroup *g);  // waiters get NOT_COORDINATOR
void kgroup_touch(struct kgroup_coord *c, struct kgroup *g); // the group may be unused now
void kgroup_drop_unused(struct kgroup_coord *c);             // at the end of a step
enum kgroup_type kgroup_type(const struct kgroup *g);
const char *kgroup_type_name(enum kgroup_type type);
int32_t kgroup_members(const struct kgroup *g); // of any type
struct kgroup_config kgroup_config(const struct kgroup_coord *c, struct slice group_id);
// These three return texts for responses and records, in the memory of the step.
struct slice kgroup_client_host(struct kgroup_coord *c, const struct kcoord_request *r);
struct slice kgroup_message(struct kgroup_coord *c, const char *fmt, va_list ap)
    __attribute__((format(printf, 2, 0)));
struct slice kgroup_not_found(struct kgroup_coord *c, struct slice id, enum kgroup_type wanted);
void kgroup_log(struct kgroup_coord *c, const struct kgroup *g, enum log_level level,
                const char *fmt, ...) __attribute__((format(printf, 4, 5)));
// Returns the error that keeps this broker from serving a group, or 0.
int16_t kgroup_status(const struct kgroup_coord *c, struct slice group_id, bool may_be_empty);
struct kgroup *kgroup_find(const struct kgroup_coord *c, struct slice group_id);
void kgroup_table_put(struct kgroup_coord *c, struct knames *t, struct kname *x);

// Appends to a list of keys, such as kgroup.leftovers.
void kgroup_list_key(struct buf *keys, struct slice key);

// A table gets its memory with its first entry.
static inline void *kgroup_table_get(const struct knames *t, struct slice name)
{
    return t->n ? knames_get(t, name) : NULL;
}

// ---- classic_rebalance.c

// Leaves an empty classic group without a record. Waiting members get the error.
void kclassic_reset(struct kgroup *g, int16_t error);
const char *kgroup_state_name(enum kgroup_state s);
void kgroup_rebalance(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_on_member_left(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_complete_join_if_all(struct kgroup_coord *c, struct kgroup *g);
void kgroup_on_timer(struct kgroup_coord *c, struct kgroup *g);
void kgroup_give_up_assignment(struct kgroup_coord *c, struct kgroup *g, int16_t error);
void kgroup_become_stable(struct kgroup_coord *c, struct kgroup *g); // the assignment is durable

// ---- classic_protocols.c

// Returns one block on the heap with the protocols and all that they point to.
struct join_group_request_protocol *kprotocols_copy(const struct join_group_request_protocol *of,
                                                    int32_t n);
bool kprotocols_equal(const struct join_group_request_protocol *a, int32_t a_n,
                      const struct join_group_request_protocol *b, int32_t b_n);
// Adds the protocols of one member (`by` is 1), or takes them away (-1).
void ksupports_count(struct kgroup_coord *c, struct ksupports *all,
                     const struct join_group_request_protocol *of, int32_t n, int32_t by);
// Whether all members support one of these protocols.
bool ksupports_any(const struct ksupports *all, int32_t members,
                   const struct join_group_request_protocol *of, int32_t n);

// ---- classic_member.c

struct kmember *kmember_new(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                            struct slice instance);
// Fails the member's waiting requests, and frees it. The caller decides about a rebalance.
void kmember_remove(struct kgroup_coord *c, struct kmember *m, int16_t error);
struct kmember *kmember_find(const struct kgroup *g, struct slice id);
struct kmember *kmember_find_instance(const struct kgroup *g, struct slice instance);
// Returns the member that a request names, or NULL and an error.
struct kmember *kmember_named(const struct kgroup *g, struct slice id, struct slice instance,
                              int16_t *error);
void kmember_rename(struct kgroup_coord *c, struct kmember *m, struct slice id);
void kmember_renew_session(struct kgroup_coord *c, struct kmember *m);

void kmember_set_protocols(struct kgroup_coord *c, struct kmember *m,
                           const struct join_group_request_protocol *of, int32_t n);
struct slice kmember_metadata(const struct kmember *m); // for the protocol of the group
bool kgroup_supports(const struct kgroup *g, struct slice type,
                     const struct join_group_request_protocol *of, int32_t n);
struct slice kgroup_select_protocol(struct kgroup *g);

// Waiting requests. A request that is replaced gets REBALANCE_IN_PROGRESS.
void kmember_wait_join(struct kgroup_coord *c, struct kmember *m, const struct kcoord_request *r);
const struct kcoord_request *kmember_take_join(struct kmember *m); // NULL: none waits
void kmember_set_joined(struct kmember *m, bool joined);
void kmember_fail_join(struct kgroup_coord *c, struct kmember *m, struct slice id, int16_t error);
void kmember_respond_sync(struct kgroup_coord *c, struct kmember *m, int16_t error);
void kmember_set_owes_sync(struct kmember *m, bool owes);

// ---- classic_join.c

int32_t kjoin_rebalance_timeout_ms(const struct kcoord_request *r);
void kgroup_on_join_group(struct kgroup_coord *c, const struct kcoord_request *r);
void kjoin_on_written(struct kgroup_coord *c, const struct kwrite *w, int16_t error);
void kjoin_on_pending_timeout(struct kgroup_coord *c, struct kpending_member *p);
bool kjoin_drop_pending(struct kgroup_coord *c, struct kgroup *g, struct slice id);
void kjoin_drop_all_pending(struct kgroup_coord *c, struct kgroup *g); // with their table
void kjoin_respond_error(struct kgroup_coord *c, const struct kcoord_request *r, struct slice id,
                         int16_t error);
// The response to the leader also lists the members.
void kjoin_respond_generation(struct kgroup_coord *c, const struct kcoord_request *r,
                              const struct kmember *m, struct slice leader, bool skip_assignment);

// ---- classic_sync.c

void kgroup_on_sync_group(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_leave_group(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_on_written(struct kgroup_coord *c, struct kgroup *g, int16_t error);
void ksync_on_session_timeout(struct kgroup_coord *c, struct kmember *m);
void ksync_on_disconnect(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_respond(struct kgroup_coord *c, const struct kcoord_request *r, const struct kmember *m,
                   int16_t error);

// ---- offsets.c

// Whether the offset may be of the topic with this id. A null id on either side matches any.
bool koffset_is_of(const struct koffset *o, const struct kmsg_uuid *id);
struct slice koffset_topic(const struct koffset *o);
int32_t koffset_partition(const struct koffset *o);
struct koffset *koffset_find(struct kgroup_coord *c, const struct kgroup *g, struct slice topic,
                             int32_t partition);
struct koffset *koffset_make(struct kgroup_coord *c, struct kgroup *g, struct slice topic,
                             int32_t partition); // or returns the existing offset
void koffset_set(struct koffset *o, const struct offset_commit_value *v, uint64_t write);
void koffset_drop(struct kgroup_coord *c, struct kgroup *g, struct koffset *o);
void koffset_drop_all(struct kgroup *g); // with their table
// Returns the offsets sorted by topic and partition, followed by NULL.
struct koffset **koffset_sorted(struct kgroup_coord *c, const struct kgroup *g);

// ---- commit.c, fetch.c, describe.c

void kgroup_on_offset_commit(struct kgroup_coord *c, const struct kcoord_request *r);
void kcommit_on_written(struct kgroup_coord *c, const struct kwrite *w, bool ok);
void kgroup_on_offset_fetch(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_list_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_describe_groups(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- delete.c

void kgroup_on_delete_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_offset_delete(struct kgroup_coord *c, const struct kcoord_request *r);
void kdelete_topic(struct kgroup_coord *c, struct slice topic, const struct kmsg_uuid *id);
void kdelete_expired(struct kgroup_coord *c);

// ---- memory.c

// Call these after an object is created or resized, and with `exists` false before it is freed.
void kmemory_count_member(struct kmember *m, bool exists);
void kmemory_count_group(struct kgroup *g, bool exists);
// These objects never change their size: call once at creation, and once with `exists` false.
void kmemory_count_pending(const struct kpending_member *p, bool exists);
void kmemory_count_offset(const struct koffset *o, bool exists);
size_t kmemory_offset_size(const struct kgroup *g, struct slice topic, struct slice metadata);
// Logs and returns the error for a request that would exceed a limit, or returns 0.
int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r);
// The sizes are the growth of the committed offsets and of those in open transactions.
int16_t kmemory_admit_offsets(const struct kgroup *g, size_t bytes, size_t txn_offsets_bytes);
// The list of a share group's partitions counts like offsets.
int16_t kmemory_admit_share_topics(const struct kgroup *g, size_t bytes);

// ---- streams.c

// Notes a loaded record if it is of a streams group. `key` is what follows its number.
void kstreams_take(struct kgroup_coord *c, int32_t partition, int16_t number, struct kin key,
                   bool has_value);
void kstreams_retire(struct kgroup *g); // after the load: adds the keys to g->leftovers
void kstreams_drop(struct kgroup *g);

// ---- subscription.c

struct ksubscription {
    struct knames topics;
    int32_t names; // that were read
    bool unknown;  // the group may use any topic
};

void ksubscription_init(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g);
void ksubscription_fini(struct ksubscription *s);
bool ksubscription_has(const struct ksubscription *s, struct slice topic);

// ---- records.c

// A batch of a group's records that is being built.
struct krecords {
    struct kgroup_coord *c;
    struct kgroup *g;
    struct kbatch_builder maker;
    struct buf batch, key, value;
    bool has_group_record;
};

void krecords_begin(struct krecords *s, struct kgroup_coord *c, struct kgroup *g);
// The same in a transaction.
void krecords_begin_txn(struct krecords *s, struct kgroup_coord *c, struct kgroup *g,
                        int64_t producer_id, int16_t epoch);
// A NULL value makes a tombstone.
void krecords_put_offset(struct krecords *s, struct slice topic, int32_t partition,
                         const struct offset_commit_value *v);
// Encodes the key and the value of such a record.
void krecords_encode_offset(struct buf *key, struct buf *value, struct slice group,
                            struct slice topic, int32_t partition,
                            const struct offset_commit_value *v);
void krecords_put_group(struct krecords *s, const struct group_metadata_value *v);
bool krecords_are_many(const struct krecords *s); // further records need another batch
struct kwrite *krecords_end(struct krecords *s, enum kwrite_kind kind);
struct group_metadata_value krecords_value_of(struct kgroup *g, bool next_assignment);
// Puts the record of a classic group, or its tombstone, among the replayed records. The tombstones
// of its leftovers follow its own.
void kclassic_put_record(struct kgroup *g, const struct group_metadata_value *v);
// Writes the group, with the next assignment if the kind is ASSIGNMENT.
struct kwrite *krecords_of_group(struct kgroup_coord *c, struct kgroup *g, enum kwrite_kind kind);

// ---- writes.c

bool kwrites_are_queued(const struct kgroup_part *part); // so a group's record would have to wait
bool kwrites_have_room(const struct kgroup_part *part);
void kwrites_submit(struct kgroup_coord *c, struct kwrite *w, bool has_group_record);
void kwrites_put_replayed(struct kgroup *g, struct slice key, struct slice value);
void kwrites_flush(struct kgroup_coord *c); // at the end of a step
// Releases the held responses. Returns false if the partition must be loaded again.
bool kwrites_on_replayed(struct kgroup_coord *c, struct kwrite *w, int16_t error);
void kwrites_cancel(struct kgroup_coord *c, struct kgroup_part *part); // after its groups have gone
void kwrite_free(void *write);
// Sends a response that has nothing but its error_code.
void kgroup_refuse(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error);

// ---- txn_offsets.c

// Keeps the offset until its transaction ends.
void ktxn_offset_add(struct kgroup_part *part, int64_t producer, uint64_t write, struct slice key,
                     struct slice value);
// Counts the offsets of the transactions that are open at the end of a load as pending.
void ktxn_offsets_restore(struct kgroup_coord *c, struct kgroup_part *part);
void ktxn_offsets_complete(struct kgroup_coord *c, int32_t partition, int64_t producer,
                           bool commit);
void ktxn_offset_drop(struct kgroup_part *part, struct ktxn_offset *o);

// ---- load.c

// Decodes the key and the value of an offset's record. Returns false if they cannot be read.
bool kload_decode_offset(struct kgroup_coord *c, struct slice key, struct slice value,
                         struct offset_commit_key *k, struct offset_commit_value *v);

// Finds or makes the group of a record. Returns NULL if it belongs to another partition.
struct kgroup *kload_group(struct kgroup_coord *c, int32_t partition, struct slice id);
void kload_begin(struct kgroup_coord *c, const struct kcoord_event *ev);
bool kload_take(void *coord, int32_t partition, const struct kbatch *b, const struct krecord *r);
void kload_end(struct kgroup_coord *c, int32_t partition, int16_t error);
void kload_unload(struct kgroup_coord *c, int32_t partition);

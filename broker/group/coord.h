// SPDX-License-Identifier: Apache-2.0
//
// struct kgroup_coord from the inside, for the files of this folder. An event goes this way:
//
//   coord.c       event -> request, timer, result of a write; what waits for writes
//   join.c        JoinGroup: new, known and replaced members
//   sync.c        SyncGroup, Heartbeat, LeaveGroup, and members that are no longer heard
//   rebalance.c   the states of a group
//   member.c      the members of a group, their protocols, and what they wait for
//   offsets.c     the offsets of a group; commit.c: OffsetCommit; fetch.c: OffsetFetch
//   remove.c      DeleteGroups, OffsetDelete, deleted topics, expired offsets
//   describe.c    ListGroups, DescribeGroups
//   load.c        records of a partition -> groups; records.c: groups -> records
//   open.c        offsets of transactions that have not ended
//   memory.c      the limits of members and offsets
//   check.c       invariants
//
// The states of a group, named as DescribeGroups names them:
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
#include "broker/coord/frame.h"
#include "broker/group/kgroup.h"

enum kgroup_state {
    KGROUP_EMPTY,
    KGROUP_PREPARING_REBALANCE,
    KGROUP_COMPLETING_REBALANCE,
    KGROUP_STABLE
};

// What a struct ktimer is for.
enum kgroup_timer {
    KGROUP_TIMER_MEMBER,  // it has not been heard for its session timeout
    KGROUP_TIMER_PROMISE, // the client has not come back with its member id
    KGROUP_TIMER_GROUP,   // the end of a state
    KGROUP_TIMER_EXPIRY   // the next partition is looked through for what has expired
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
    struct slice given; // the next assignment, in the leader's request, until it is durable
    bool joined;        // for the next generation, even if its client does not wait for the answer
    const struct kcoord_request *join, *sync; // that wait
    struct kwrite *storing;                   // `join` waits for it
    bool is_new;                              // it has not had an answer to a JoinGroup yet
    bool owes_sync;                           // has had its generation, and has not sent SyncGroup
    struct ktimer timer;
    size_t bytes; // as last counted
};

// A member id that a client was given and has not used yet.
struct kpromise {
    struct kname id; // first
    struct kgroup *group;
    struct ktimer timer;
};

// How many members support a protocol.
struct ksupport {
    struct kname name; // first
    int32_t members, votes;
    uint32_t mark; // kgroup.mark of the last member that was counted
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
    int32_t pending; // writes under way, and open transactions
    bool known;      // one is durable: the fields above and below are valid
    struct slice metadata;
    int64_t commit_ms;
    int64_t expire_ms; // -1: by retention_ms
    uint64_t write;    // it came with; if it was loaded: the offset of its record
    uint64_t born;     // the first write that concerns it: it may have been deleted in between
};

struct kgroup {
    struct kname id;          // first
    TAILQ_ENTRY(kgroup) link; // of its partition
    struct kgroup_coord *coord;
    struct kgroup_part *part;
    size_t bytes, members_bytes, offsets_bytes; // its own as last counted, and theirs
    enum kgroup_state state;
    int64_t since_ms;           // when it took its state; -1: an old record does not say
    struct slice protocol_type; // null: it has never had members
    struct slice protocol;      // null: none has been selected
    int32_t generation;
    struct kmember *leader;
    TAILQ_HEAD(kmembers, kmember) members; // in the order in which they came
    int32_t members_n, joining_n, owing_n; // all; `joined`; `owes_sync`
    struct knames ids, instances, promises, supports;
    uint32_t mark;
    struct kwrite *assigning;    // the assignment is being written
    TAILQ_HEAD(, kwrite) writes; // that concern it
    struct knames offsets;
    struct ktimer timer;
    struct {
        bool on;          // after Empty: newcomers are waited for, even if all have joined
        bool more_came;   // since the timer was set
        int32_t delay_ms; // of the timer
        int32_t left_ms;
    } initial;
    struct slice record; // while loading: the latest one of the group
    size_t touched;      // its place in kgroup_coord.touched, from 1; 0: it is not there
};

// An offset that a transaction commits, as its record has it.
struct kopen {
    TAILQ_ENTRY(kopen) link;
    int64_t producer;
    uint64_t write; // as in struct koffset
    struct slice key, value;
};

struct kgroup_part {
    int32_t index;
    TAILQ_HEAD(, kgroup) groups;
    TAILQ_HEAD(, kopen) open; // in the order of the log
    size_t open_bytes;
    int64_t load_end; // the offset after the last record that was loaded
};

enum kwrite_kind {
    KWRITE_COMMIT,     // offsets of `waiter`
    KWRITE_ASSIGNMENT, // the group in a new generation
    KWRITE_MEMBER,     // the group with a replaced static member
    KWRITE_GROUP,      // the group without members: nobody waits for it
    KWRITE_TOMBSTONES  // of `waiter`, or nobody waits
};

struct kwrite {
    struct kframe_write base; // first
    enum kwrite_kind kind;
    TAILQ_ENTRY(kwrite) link; // of the group
    struct kgroup *group;     // NULL: it is gone
    struct kmember *member;   // MEMBER; NULL: its answer waits no longer
    struct slice old_leader;  // MEMBER: the id that was replaced, if it led
    struct wall wall;
};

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
    struct kgroup **touched; // that may be of no more use at the end of this step
    size_t touched_n, touched_cap;
    bool was_late; // the last TICK
};

// ---- coord.c

void kgroup_say(struct kgroup_coord *c, const struct kgroup *g, enum log_level level,
                const char *fmt, ...) __attribute__((format(printf, 4, 5)));
// Why this broker cannot speak for a group; 0: it can.
int16_t kcoord_status(const struct kgroup_coord *c, struct slice group_id, bool may_be_empty);
struct kgroup *kcoord_find(const struct kgroup_coord *c, struct slice group_id); // NULL: none
void kcoord_put(struct kgroup_coord *c, struct knames *t, struct kname *x);

// A table gets its memory with its first entry.
static inline void *kcoord_get(const struct knames *t, struct slice name)
{
    return t->n ? knames_get(t, name) : NULL;
}

// ---- rebalance.c

struct kgroup *kgroup_make(struct kgroup_coord *c, struct slice id);
void kgroup_drop(struct kgroup_coord *c, struct kgroup *g);  // whoever waits: NOT_COORDINATOR
void kgroup_touch(struct kgroup_coord *c, struct kgroup *g); // it may be of no more use
void kgroup_drop_unused(struct kgroup_coord *c);             // at the end of a step
const char *kgroup_state_name(enum kgroup_state s);
void kgroup_rebalance(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_on_fewer(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_complete_join_if_all(struct kgroup_coord *c, struct kgroup *g);
void kgroup_on_timer(struct kgroup_coord *c, struct kgroup *g);
void kgroup_give_up_assignment(struct kgroup_coord *c, struct kgroup *g, int16_t error);
void kgroup_become_stable(struct kgroup_coord *c, struct kgroup *g); // the assignment is durable

// ---- member.c

struct kmember *kmember_new(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                            struct slice instance);
// Tells whoever waits the error, and frees. The caller decides about a rebalance.
void kmember_remove(struct kgroup_coord *c, struct kmember *m, int16_t error);
struct kmember *kmember_find(const struct kgroup *g, struct slice id);
struct kmember *kmember_find_instance(const struct kgroup *g, struct slice instance);
// The member that a request names. NULL: there is an error.
struct kmember *kmember_named(const struct kgroup *g, struct slice id, struct slice instance,
                              int16_t *error);
void kmember_rename(struct kgroup_coord *c, struct kmember *m, struct slice id);
void kmember_is_alive(struct kgroup_coord *c, struct kmember *m); // its session begins again

void kmember_set_protocols(struct kgroup_coord *c, struct kmember *m,
                           const struct join_group_request_protocol *of, int32_t n);
bool kmember_has_protocols(const struct kmember *m, const struct join_group_request_protocol *of,
                           int32_t n);
struct slice kmember_metadata(const struct kmember *m); // for the protocol of the group
bool kgroup_supports(const struct kgroup *g, struct slice type,
                     const struct join_group_request_protocol *of, int32_t n);
struct slice kgroup_select_protocol(struct kgroup *g);

// Requests that wait. One that is replaced is answered with REBALANCE_IN_PROGRESS.
void kmember_wait_join(struct kgroup_coord *c, struct kmember *m, const struct kcoord_request *r);
const struct kcoord_request *kmember_take_join(struct kmember *m); // NULL: none waits
void kmember_set_joined(struct kmember *m, bool joined);
void kmember_fail_join(struct kgroup_coord *c, struct kmember *m, struct slice id, int16_t error);
void kmember_answer_sync(struct kgroup_coord *c, struct kmember *m, int16_t error);
void kmember_set_owes_sync(struct kmember *m, bool owes);

// ---- join.c

void kcoord_on_join_group(struct kgroup_coord *c, const struct kcoord_request *r);
void kjoin_on_written(struct kgroup_coord *c, const struct kwrite *w, int16_t error);
void kjoin_on_broken_promise(struct kgroup_coord *c, struct kpromise *p);
bool kjoin_forget_promise(struct kgroup_coord *c, struct kgroup *g, struct slice id);
void kjoin_forget_promises(struct kgroup_coord *c, struct kgroup *g); // with their table
void kjoin_answer_error(struct kgroup_coord *c, const struct kcoord_request *r, struct slice id,
                        int16_t error);
// To a member, which learns of the others if it is the leader.
void kjoin_answer_generation(struct kgroup_coord *c, const struct kcoord_request *r,
                             const struct kmember *m, struct slice leader, bool skip_assignment);

// ---- sync.c

void kcoord_on_sync_group(struct kgroup_coord *c, const struct kcoord_request *r);
void kcoord_on_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kcoord_on_leave_group(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_on_written(struct kgroup_coord *c, struct kgroup *g, int16_t error);
void ksync_on_silence(struct kgroup_coord *c, struct kmember *m);
void ksync_on_gone(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_answer(struct kgroup_coord *c, const struct kcoord_request *r, const struct kmember *m,
                  int16_t error);

// ---- offsets.c

struct slice koffset_topic(const struct koffset *o);
int32_t koffset_partition(const struct koffset *o);
struct koffset *koffset_find(struct kgroup_coord *c, const struct kgroup *g, struct slice topic,
                             int32_t partition);
struct koffset *koffset_make(struct kgroup_coord *c, struct kgroup *g, struct slice topic,
                             int32_t partition); // or the one that there is
void koffset_set(struct koffset *o, const struct offset_commit_value *v, uint64_t write);
void koffset_drop(struct kgroup_coord *c, struct kgroup *g, struct koffset *o);
void koffset_drop_all(struct kgroup *g); // with their table
// By topic and partition, then NULL.
struct koffset **koffset_sorted(struct kgroup_coord *c, const struct kgroup *g);

// ---- commit.c, fetch.c, describe.c

void kcoord_on_offset_commit(struct kgroup_coord *c, const struct kcoord_request *r);
void kcommit_on_written(struct kgroup_coord *c, const struct kwrite *w, bool ok);
void kcoord_on_offset_fetch(struct kgroup_coord *c, const struct kcoord_request *r);
void kcoord_on_list_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kcoord_on_describe_groups(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- remove.c

void kcoord_on_delete_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kcoord_on_offset_delete(struct kgroup_coord *c, const struct kcoord_request *r);
void kremove_topic(struct kgroup_coord *c, struct slice topic);
void kremove_expired(struct kgroup_coord *c);

// ---- memory.c

// To be called when one is made or has changed its size, and with `exists` false before it goes.
void kmemory_count_member(struct kmember *m, bool exists);
void kmemory_count_group(struct kgroup *g, bool exists);
// These two are counted once when they are made, and once with `exists` false.
void kmemory_count_promise(const struct kpromise *p, bool exists);
void kmemory_count_offset(const struct koffset *o, bool exists);
size_t kmemory_offset_size(const struct kgroup *g, struct slice topic, struct slice metadata);
// The error for a request that would exceed a limit, which has been logged; 0: it would not.
int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r);
// bytes: by how much the offsets would grow. open_bytes: what would wait for a transaction's end.
int16_t kmemory_admit_offsets(const struct kgroup *g, size_t bytes, size_t open_bytes);

// ---- subscription.c

struct ksubscription {
    struct knames topics;
    int32_t names; // that were read
    bool unknown;  // it may be any topic
};

void ksubscription_init(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g);
void ksubscription_fini(struct ksubscription *s);
bool ksubscription_has(const struct ksubscription *s, struct slice topic);

// ---- records.c

// A batch that is being made of a group's records.
struct krecords {
    struct kgroup_coord *c;
    struct kgroup *g;
    struct kbatch_builder maker;
    struct buf batch, key, value;
};

void krecords_begin(struct krecords *s, struct kgroup_coord *c, struct kgroup *g);
// The same in a transaction.
void krecords_begin_txn(struct krecords *s, struct kgroup_coord *c, struct kgroup *g,
                        int64_t producer_id, int16_t epoch);
// Without a value: a tombstone.
void krecords_put_offset(struct krecords *s, struct slice topic, int32_t partition,
                         const struct offset_commit_value *v);
// The bytes of such a record: after a version, as in the log.
void krecords_encode_offset(struct buf *key, struct buf *value, struct slice group,
                            struct slice topic, int32_t partition,
                            const struct offset_commit_value *v);
void krecords_put_group(struct krecords *s, const struct group_metadata_value *v);
bool krecords_are_many(const struct krecords *s); // the rest should go into another batch
struct kwrite *krecords_end(struct krecords *s, enum kwrite_kind kind);
// The group as it is, or as it will be with the new assignment.
struct kwrite *krecords_of_group(struct kgroup_coord *c, struct kgroup *g, enum kwrite_kind kind);

// ---- open.c

// From now on it waits for the end of its transaction.
void kopen_keep(struct kgroup_part *part, int64_t producer, uint64_t write, struct slice key,
                struct slice value);
// The transactions that are open at the end of a log: their offsets count as pending.
void kopen_count(struct kgroup_coord *c, struct kgroup_part *part);
void kopen_end(struct kgroup_coord *c, int32_t partition, int64_t producer, bool commit);
void kopen_drop(struct kgroup_part *part, struct kopen *o);

// ---- load.c

// The key and the value of an offset's record. False: it cannot be read.
bool kload_decode_offset(struct kgroup_coord *c, struct slice key, struct slice value,
                         struct offset_commit_key *k, struct offset_commit_value *v);

void kload_begin(struct kgroup_coord *c, const struct kcoord_event *ev);
bool kload_take(void *coord, int32_t partition, const struct kbatch *b, const struct krecord *r);
void kload_end(struct kgroup_coord *c, int32_t partition, int16_t error);
void kload_undo(struct kgroup_coord *c, int32_t partition);

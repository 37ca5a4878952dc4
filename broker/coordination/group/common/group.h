// SPDX-License-Identifier: Apache-2.0
//
// The state that groups of all types have. A group begins as a classic one, and is one whenever it
// has no records of another type. The code of a type is reached through its struct kgroup_ops.
#pragma once

#include <sys/queue.h>

#include "base/rng.h"
#include "broker/coordination/frame/frame.h"
#include "broker/coordination/group/common/catalog.h"
#include "broker/coordination/group/common/settings.h"

enum kgroup_type { KGROUP_CLASSIC, KGROUP_CONSUMER, KGROUP_SHARE, KGROUP_STREAMS, KGROUP_TYPES };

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

struct ksupports {
    struct knames names; // struct ksupport
    uint32_t mark;
};

struct kgroup {
    struct kname id;          // first
    TAILQ_ENTRY(kgroup) link; // of its partition
    struct kgroup_coord *coord;
    struct kgroup_part *part;
    size_t bytes, members_bytes, offsets_bytes; // as last counted
    enum kgroup_type type;
    enum kgroup_state state; // of a classic group
    struct kmodern *modern;  // NULL in a classic group. Otherwise the classic fields are empty
    int32_t generation;
    bool has_record;  // of a classic group, even though its generation may be 0
    bool had_offsets; // they were deleted, and it stays until the next search for old ones
    int64_t since_ms; // of the last change of state; -1 if an old record lacks it
    struct slice protocol_type; // null: it has never had members
    struct slice protocol;      // null: none has been selected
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
    struct slice record; // while loading: the latest one of the group
    bool lacks_leader;   // that record has members but no leader, which asks for a rebalance
    // The keys of a former group with this id, whose records are still in the log, because an
    // earlier release has replaced it without tombstones.
    struct buf leftovers;
    size_t touched; // its position in kgroup_coord.touched, from 1; 0 if it is not listed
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

enum { KGROUP_DELETED_EPOCHS = 1021 };

struct kgroup_coord {
    struct kframe frame; // first
    struct kgroup_settings set;
    const struct kgroup_ops *const *types; // by enum kgroup_type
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

struct kgroup_ops {
    const char *name;
    const char *(*state_name)(const struct kgroup *g);
    void (*visit_positions)(const struct kgroup *g, kgroup_position_fn *visit, void *ctx);
    // These return the error for a client that may not commit or fetch offsets. Without the first
    // the type has no offsets, and without the second any client may fetch.
    int16_t (*check_commit)(const struct kgroup *g, const struct kwaiter *t);
    int16_t (*check_fetch)(const struct kgroup *g, const struct offset_fetch_request_group *q);
    // Only a type whose groups never expire has this. It serves an item of DeleteGroups, and
    // returns the number of partitions.
    size_t (*delete_empty)(struct kgroup *g, struct kwaiter *t, int32_t item);
    // The rest is for the types that have g->modern.
    size_t (*bytes)(const struct kgroup *g); // without the members
    void (*confirm)(struct kgroup *g);       // puts a record that changes nothing
    // Serves JoinGroup, SyncGroup, Heartbeat or LeaveGroup. Returns false if the group has become
    // classic instead.
    bool (*serve_classic)(struct kgroup *g, const struct kcoord_request *r);
};

static inline const struct kgroup_ops *kgroup_ops(const struct kgroup *g)
{
    return g->coord->types[g->type];
}

// ---- group.c

struct kgroup *kgroup_make(struct kgroup_coord *c, struct slice id);
// Finds or makes the group of a record. Returns NULL if it belongs to another partition.
struct kgroup *kgroup_of_record(struct kgroup_coord *c, int32_t partition, struct slice id);
void kgroup_touch(struct kgroup_coord *c, struct kgroup *g); // the group may be unused now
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

// ---- memory.c

enum { KMEMORY_OVERHEAD = 64 }; // bytes of the allocator and of the tables, for one object

// Call each kmemory_count_*() after its object is created or resized, and with `exists` false
// before it is freed.
void kmemory_count_group(struct kgroup *g, bool exists);
void kmemory_add_to_members(struct kgroup *g, size_t bytes, size_t instead_of);
// Returns the name of the limit that would be exceeded, or NULL.
const char *kmemory_check_members(const struct kgroup *g, size_t more_bytes);
int16_t kmemory_refuse(const struct kgroup *g, const char *what, const char *limit, int16_t error);
// These log and return the error for a request that would exceed a limit, or return 0.
int16_t kmemory_admit_members(const struct kgroup *g, size_t bytes, const char **limit);
// The sizes are the growth of the committed offsets and of those in open transactions.
int16_t kmemory_admit_offsets(const struct kgroup *g, size_t bytes, size_t txn_offsets_bytes);
// What outlives the members counts like offsets: a share group's partitions, and a topology.
// Logs and returns `error` if it does not fit, or returns 0.
int16_t kmemory_admit_lasting(const struct kgroup *g, const char *what, size_t bytes,
                              int16_t error);

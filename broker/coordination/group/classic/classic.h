// SPDX-License-Identifier: Apache-2.0
//
// Classic groups, in which the members' leader assigns. Their states, as DescribeGroups names them:
//
//   Empty --> PreparingRebalance --> CompletingRebalance --> Stable
//     ^         |    ^                  |                      |
//     '---------'    '------------------+----------------------'
//
// PreparingRebalance waits for JoinGroup of all members, CompletingRebalance for the assignment of
// the leader and until it is durable.
#pragma once

#include "broker/coordination/group/offsets/offsets.h"

extern const struct kgroup_ops kclassic_ops;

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

// ---- rebalance.c

// Leaves an empty classic group without a record. Waiting members get the error.
void kclassic_reset(struct kgroup *g, int16_t error);
const char *kgroup_state_name(const struct kgroup *g);
void kgroup_rebalance(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_on_member_left(struct kgroup_coord *c, struct kgroup *g, const char *why);
void kgroup_complete_join_if_all(struct kgroup_coord *c, struct kgroup *g);
void kgroup_on_timer(struct kgroup_coord *c, struct kgroup *g);
void kgroup_on_assignment_written(struct kgroup_coord *c, struct kgroup *g, int16_t error);

// ---- protocols.c

// Returns one block on the heap with the protocols and all that they point to.
struct join_group_request_protocol *kprotocols_copy(const struct join_group_request_protocol *of,
                                                    int32_t n);
bool kprotocols_equal(const struct join_group_request_protocol *a, int32_t a_n,
                      const struct join_group_request_protocol *b, int32_t b_n);
size_t kprotocols_size(const struct join_group_request_protocol *of, int32_t n);
// Adds the protocols of one member (`by` is 1), or takes them away (-1).
void ksupports_count(struct kgroup_coord *c, struct ksupports *all,
                     const struct join_group_request_protocol *of, int32_t n, int32_t by);
// Whether all members support one of these protocols.
bool ksupports_any(const struct ksupports *all, int32_t members,
                   const struct join_group_request_protocol *of, int32_t n);

// ---- member.c

struct kmember *kmember_new(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                            struct slice instance);
// Fails the member's waiting requests, and frees it. The caller decides about a rebalance.
void kmember_remove(struct kgroup_coord *c, struct kmember *m, int16_t error);
struct kmember *kmember_find(const struct kgroup *g, struct slice id);
struct kmember *kmember_find_instance(const struct kgroup *g, struct slice instance);
// Returns the member that a request names, or NULL and an error.
struct kmember *kmember_named(const struct kgroup *g, struct slice id, struct slice instance,
                              int16_t *error);
void kmemory_count_member(struct kmember *m, bool exists);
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

// ---- join.c

int32_t kjoin_rebalance_timeout_ms(const struct kcoord_request *r);
int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r);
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

// ---- sync.c

void kgroup_on_sync_group(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_leave_group(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_on_session_timeout(struct kgroup_coord *c, struct kmember *m);
void ksync_on_disconnect(struct kgroup_coord *c, const struct kcoord_request *r);
void ksync_respond(struct kgroup_coord *c, const struct kcoord_request *r, const struct kmember *m,
                   int16_t error);

// ---- type.c

struct group_metadata_value krecords_value_of(struct kgroup *g, bool next_assignment);
// Writes the group, with the next assignment if the kind is ASSIGNMENT.
struct kwrite *krecords_of_group(struct kgroup *g, enum kwrite_kind kind);
bool kclassic_restore(struct kgroup_coord *c, struct kgroup *g); // false: g->record is unreadable

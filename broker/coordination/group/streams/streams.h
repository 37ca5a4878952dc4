// SPDX-License-Identifier: Apache-2.0
//
// Streams groups (KIP-1071), as far as they differ from consumer groups. The group has a topology
// in place of its members' subscriptions, and its unit is a task: a subtopology and a partition.
//
// A task in a role is a struct kmodern_partition, whose topic id holds the role and the number of
// the subtopology. So sets of tasks, their owners, epochs and timers are those of modern.h.
//
//   heartbeat -> topology.c, plan.c   tasks and internal topics, or a status with the obstacle
//             -> target.c             the group's epoch, and the targets from kassign_sticky()
//             -> reconcile.c          the member's next tasks
//             -> endpoints.c          who has which partitions, for interactive queries
//
// The coordinator creates no topics. The handler does, if a response says that some are missing.
#pragma once

#include "broker/coordination/group/modern/modern.h"
#include "broker/coordination/group/streams/topology.h"

// Like Kafka 4.4, the assignor makes no warm-up tasks. A record may have some all the same.
enum kstreams_role { KSTREAMS_ACTIVE, KSTREAMS_STANDBY, KSTREAMS_WARMUP, KSTREAMS_ROLES };

// The id of a subtopology. Tasks may be loaded before their topology, so the group numbers the ids.
struct kstreams_id {
    struct kname id; // first
    int32_t number;
    const struct ksubtopology *is; // NULL: the topology lacks it
};

struct kstreams_group {
    struct ktopology *topology; // NULL only after a load of damaged records
    struct knames ids;
    struct kstreams_id **numbered;
    size_t numbered_cap, ids_bytes;
    struct slice epoch_record; // the value of the record EPOCH, or null
    int32_t validated_epoch;   // of the topology if it could run in this group epoch, or -1
    // The rest is not stored.
    int32_t endpoints_epoch;
    struct mono delayed_until; // the first assignment after the group was empty
    struct slice shutdown_by;  // the member that has asked for it, or null
};

struct kstreams_member {
    struct slice record;              // the value of its record METADATA
    struct slice process;             // a copy
    struct streams_endpoint endpoint; // a copy; its host is null if it has none
    // The rest is not stored.
    bool knows_endpoints;              // it has joined, or got them, since the load
    struct slice offsets, end_offsets; // as last reported, each in a streams_task_offsets
};

extern const struct kmodern_ops kstreams_ops;

// ---- tasks.c

struct kmodern_partition kstreams_task(enum kstreams_role role, int32_t number, int32_t partition);
enum kstreams_role kstreams_role_of(const struct kmodern_partition *task);
struct kmodern_partition kstreams_in_role(struct kmodern_partition task, enum kstreams_role role);
// NULL: the topology lacks it.
const struct ksubtopology *kstreams_subtopology_of(const struct kgroup *g,
                                                   const struct kmodern_partition *task);
struct kstreams_id *kstreams_number(struct kgroup *g, struct slice id); // finds or adds it
void kstreams_drop_numbers(struct kstreams_group *s);
// The results are in the memory of the step. A request's tasks of unknown subtopologies match none.
struct kmodern_partitions kstreams_decode_owned(struct kgroup *g,
                                                const struct streams_assignment *v);
struct kmodern_partitions kstreams_decode(struct kgroup *g, const struct streams_assignment *v);
struct streams_assignment kstreams_encode(const struct kgroup *g, struct kmodern_partitions s);
struct kmodern_current kstreams_decode_current(
    struct kgroup *g, const struct streams_group_current_member_assignment_value *v);
struct streams_group_current_member_assignment_value kstreams_encode_current(
    const struct kgroup *g, const struct kmodern_current *v);

// ---- type.c

bool kstreams_is_on(const struct kgroup_coord *c, const struct kgroup_config *config);
// These convert between a struct of kmsg.h and its flexible bytes, in the memory of the step. The
// struct does not point into the given bytes, and has its defaults if they are null.
struct slice kstreams_pack(struct kgroup_coord *c, const struct kmsg_struct *type, const void *msg);
void *kstreams_unpack(struct kgroup_coord *c, const struct kmsg_struct *type, struct slice bytes);
// The member's record, for a request to change. Without a member, that of a new one.
struct streams_group_member_metadata_value *kstreams_metadata_of(struct kgroup_coord *c,
                                                                 const struct kmodern_member *m);
void kstreams_count_member(struct kmodern_member *m); // after a change of m->streams

// ---- target.c

// Raises the group epoch if `changed`, or if the topics or the assignor's settings have changed.
void kstreams_refresh(struct kgroup *g, bool changed);
int64_t kstreams_delay_ms(const struct kgroup *g); // what is left of the initial delay
void kstreams_assign(struct kgroup *g);            // computes new targets if that is due

// ---- reconcile.c

bool kstreams_holds(const struct kmodern_member *m,
                    const struct kmodern_partition *task); // in any role
// `owned` is what the member says that it owns, or NULL. Returns whether its assignment changed.
bool kstreams_reconcile(struct kmodern_member *m, const struct kmodern_partitions *owned);

// ---- endpoints.c

void kstreams_list_endpoints(const struct kgroup *g, struct streams_group_heartbeat_response *to);

// ---- request.c

// Checks what needs no group. Returns an error with its message, or 0.
int16_t kstreams_check_request(struct kgroup_coord *c,
                               const struct streams_group_heartbeat_request *q,
                               struct slice *message);

// ---- heartbeat.c, describe.c

void kgroup_on_streams_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_streams_describe(struct kgroup_coord *c, const struct kcoord_request *r);

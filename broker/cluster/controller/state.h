// SPDX-License-Identifier: Apache-2.0
//
// The controller's state, and the functions that its files share. An event changes the state and
// marks topics as dirty. At the end of the step, kctl.c reconciles each dirty topic.
#pragma once

#include <sys/queue.h>

#include "broker/base/names.h"
#include "broker/cluster/controller/kctl.h"
#include "broker/cluster/controller/list.h"

// How far a partition's state can be trusted.
enum kctl_trust {
    KCTL_STALE,   // a write has failed, so nothing is decided before the next TOPIC event
    KCTL_READ,    // the state comes from the caller, and may be older than this term
    KCTL_VERIFIED // checked or written in this term
};

struct kctl_state {
    int32_t leader, epoch;
    struct klist *isr, *elr;
    int64_t elr_since; // these three as in struct kcluster_partition
    int32_t lossy_epoch;
    bool forced;
};

struct kctl_report {
    int32_t broker;
    bool is_renewed; // by the CONDITIONS event in progress
    struct kcluster_condition condition;
};

// Why a new leader epoch is due even if the leader and the ISR stay the same.
struct kctl_cause {
    bool replicas;     // the replicas have changed
    bool finishes;     // a reassignment is ready to finish
    bool stale_leader; // the leader does not know the current version
    // Members of the ISR whose `lost` is at least this epoch may lack records; 0: none.
    int64_t crash_epoch;
};

struct kctl_partition {
    struct klist *replicas, *adding, *removing; // as in the topic's znode
    struct klist *former;  // former replicas of this term, which must delete their logs
    struct klist *offline; // live brokers that cannot use their replicas
    struct klist *target;  // from /admin/reassign_partitions
    // While a reassignment finishes: the replicas that stay. The leader is sent only these.
    struct klist *remaining;
    struct kctl_report *reports; // at most one for each broker
    int32_t reports_n;
    struct kctl_state state;
    int32_t version; // of the state's znode; -1: the znode does not exist
    int64_t written; // as in struct kcluster_partition, from the last TOPIC event
    enum kctl_trust trust;
    bool writing, checking; // a write of `next`, or else a check of the version, is in flight
    struct kctl_state next;
    struct kctl_cause cause, written_cause; // written_cause belongs to the write in flight
    uint64_t alter_request;                 // the ALTER_ISR request that proposed `next`; 0: none
    // The values of kctl.changes at the last change, and when the leader epoch rose to
    // announced_epoch. Only a new leader epoch needs a LeaderAndIsr request.
    uint64_t changed, epoch_changed;
    int32_t announced_epoch;
    bool prefer;      // a preferred leader election is pending
    bool unclean;     // an unclean election is pending
    bool awaits_life; // its next leader has not answered the roll call
};

// The progress of a write to the topic's own znode.
enum kctl_topic_write {
    KCTL_NOTHING,
    KCTL_ASSIGNING,
    KCTL_ASSIGNED, // until a TOPIC event shows the new assignment
    KCTL_REMOVING, // until the TOPIC_DELETED event
    KCTL_FAILED    // until the next TOPIC event
};

struct kctl_topic {
    struct kname name; // first
    uint8_t id[16];
    int64_t created;
    int32_t version;
    bool unclean;
    int32_t min_insync;
    struct kctl_partition *partitions;
    int32_t partitions_n;
    bool dirty, is_all_dirty;
    struct kindexes dirty_partitions; // unless all are
    bool late;                        // the last TOPIC event was older than the controller's state
    bool deleting;                    // the brokers are deleting their logs
    bool deleted; // the znode is deleted; the struct lives until all brokers have acknowledged that
    enum kctl_topic_write write;
    int32_t writes; // in flight, of all types
    uint64_t changed;
    TAILQ_ENTRY(kctl_topic) dirty_link;
    TAILQ_ENTRY(kctl_topic) deletion_link; // in kctl.deleting or kctl.deleted
    TAILQ_ENTRY(kctl_topic) link;          // in kctl.all, which is sorted by `changed`
};
TAILQ_HEAD(kctl_topics, kctl_topic);

struct kctl_broker {
    int32_t id;
    int64_t epoch;
    int64_t lost;
    bool stopping;
    uint64_t shutdown; // the SHUTDOWN request that awaits its response; 0: none
    uint64_t acked;    // the broker has acknowledged all changes up to this number
    uint64_t sending;  // the last change in the SEND in flight; 0: none is in flight
    bool unreachable;  // until the next RETRY event
    bool resend;       // the next SEND has the whole state
    bool has_offline;  // some of its replicas may be offline
    bool reports, has_reports, waits;
    bool ignores_verdicts, is_silent, reads_znodes, was_synced;
    bool is_suspect, is_deaf, is_slow; // these four as in struct kcluster_health
    struct klist *missed_by;
};

struct kctl {
    bool loaded, has_elr;
    bool all_report;             // every registered broker does, so none is Apache Kafka
    struct kctl_broker *brokers; // sorted by id
    int32_t brokers_n;
    struct knames topics; // struct kctl_topic
    struct kctl_topics all, dirty;
    uint64_t changes;         // counts the changes of partitions and brokers
    uint64_t brokers_changed; // the value of `changes` at the last BROKERS event
    int64_t writes;           // in flight
    struct kctl_topics deleting, deleted;
    struct klist *members;  // NULL: the rules of Kafka apply
    struct klist *cleaning; // the members that carry out removals
    struct kctl_admin_znode {
        bool has_znode;
        bool writing; // the deletion of the znode is in flight
        bool renewed; // the znode has changed during that deletion
        int32_t left; // partitions that are still pending
    } reassign, prefer;
};

// kctl.c: the step, and what all files use
struct kctl_broker *kctl_find_broker(const struct kctl *c, int32_t id); // NULL: not registered
struct kctl_topic *kctl_find_topic(const struct kctl *c, struct slice name);
void kctl_mark(struct kctl *c, struct kctl_topic *t); // as dirty
void kctl_mark_partition(struct kctl *c, struct kctl_topic *t, int32_t i);
void kctl_mark_all(struct kctl *c);
// Gives the partition the next change number, so that the brokers are sent its state.
void kctl_changed(struct kctl *c, struct kctl_topic *t, struct kctl_partition *p);
struct kctl_action *kctl_act(struct kctl_out *out, enum kctl_action_type type);
// `t` is NULL for a write that concerns no topic.
struct kctl_write *kctl_write(struct kctl *c, struct kctl_topic *t, enum kctl_write_type type,
                              struct kctl_out *out);
// The result points into the lists of `p` and `s`.
struct kcluster_partition kctl_view(const struct kctl_partition *p, const struct kctl_state *s);

void kctl_state_fini(struct kctl_state *s);

// updates.c: applies the events about brokers and topics to the state
void kctl_on_brokers(struct kctl *c, const struct kctl_registration *all, int32_t n,
                     struct kctl_out *out);
void kctl_free_brokers(struct kctl *c);
void kctl_on_offline(struct kctl *c, const struct kctl_event *ev);
void kctl_on_topic(struct kctl *c, const struct kctl_event *ev);
void kctl_on_topic_deleted(struct kctl *c, struct slice name);
void kctl_free_topic(struct kctl *c, struct kctl_topic *t);

// elect.c: chooses and writes the leader and the ISR
void kctl_record_crash(struct kctl_partition *p, int64_t epoch); // see kctl_cause.crash_epoch
bool kctl_has_crashed(const struct kctl_partition *p, const struct kctl_broker *b); // b may be NULL
bool kctl_has_deaf_member(const struct kctl *c, const struct kctl_partition *p);    // in its ISR
void kctl_write_state(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out);
void kctl_reconcile_partition(struct kctl *c, struct kctl_topic *t, int32_t i,
                              struct kctl_out *out);
void kctl_on_state_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                           struct kctl_out *out);

// eligible.c: the eligible leader replicas. `set` has the replicas that stay.
// Returns those members of the ELR that are not known to lack records.
struct klist *kctl_eligible(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *set);
// Whether the replica is in the ISR or the ELR, and is not known to lack records.
bool kctl_is_intact(const struct kctl *c, const struct kctl_partition *p, int32_t id);
// Counts the members of the ISR and the ELR that run, and whose only flaw is a crash.
int32_t kctl_count_crashed(const struct kctl *c, const struct kctl_partition *p);
// Completes a state whose leader and ISR are chosen.
void kctl_choose_elr(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p, const struct klist *set,
                     struct kctl_state *to);

// compare.c: the brokers' reports, and the comparison of logs. `of` lists the candidates.
void kctl_on_conditions(struct kctl *c, const struct kctl_event *ev);
void kctl_drop_reports(struct kctl *c, struct kctl_broker *b);
enum kflaw kctl_flaw(const struct kctl_partition *p, int32_t id);
bool kctl_reports_incomplete(const struct kctl_partition *p, int32_t id); // even if forced
bool kctl_reports_empty(const struct kctl *c, const struct kctl_partition *p, int32_t id);
// Whether a member of the ISR or the ELR has reported that a crash has taken nothing from it.
bool kctl_reports_synced(const struct kctl *c, const struct kctl_partition *p, int32_t id);
// Whether there are several logs to compare, and every live member of the ISR can report. If the
// others are offline, one report is still needed to show that a crash has taken nothing.
bool kctl_can_compare(const struct kctl *c, const struct kctl_partition *p, const struct klist *of);
// Whether the election after a crash of the ISR must wait for more reports.
bool kctl_awaits_reports(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of);
// The same, but only for the replicas that run and answer.
bool kctl_awaits_running(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of);
bool kctl_all_have_reported(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *of, bool only_running);
// The candidate with the best log; -1: no candidate has reported.
int32_t kctl_best_log(const struct kctl *c, const struct kctl_partition *p, const struct klist *of);
// Whether the whole ISR has reported missing logs, and only missing ones may have some records.
bool kctl_lacks_disks(const struct kctl *c, const struct kctl_topic *t,
                      const struct kctl_partition *p, const struct klist *of);
// Whether a claim of a candidate keeps the intact replicas of `isr` from leading. The leader is
// then that candidate, or -1 until all of them have reported.
bool kctl_hear_claims(const struct kctl *c, const struct kctl_partition *p, const struct klist *of,
                      const struct klist *isr, int32_t *leader);

// reassign.c: reassignments and preferred leaders
void kctl_on_reassign(struct kctl *c, const struct kctl_event *ev);
void kctl_on_prefer(struct kctl *c, const struct kctl_event *ev);
void kctl_on_elect(struct kctl *c, const struct kctl_event *ev);
void kctl_balance(struct kctl *c, const struct kctl_event *ev);
void kctl_set_prefer(struct kctl *c, struct kctl_partition *p, bool to);
void kctl_drop_target(struct kctl *c, struct kctl_partition *p);
// Whether enough of the replicas that stay are healthy members of the ISR to end the reassignment.
bool kctl_can_finish(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p);
// Whether the added replicas outside of `staying` can be deleted without a risk to the records.
bool kctl_can_withdraw(const struct kctl *c, const struct kctl_topic *t,
                       const struct kctl_partition *p, const struct klist *staying);
void kctl_reconcile_assignment(struct kctl *c, struct kctl_topic *t, struct kctl_out *out);
void kctl_reconcile_admin_znodes(struct kctl *c, struct kctl_out *out);

// remove.c: the deletion of topics, and of replicas that have moved
void kctl_on_members(struct kctl *c, const struct kctl_event *ev);
void kctl_add_removals(const struct kctl *c, struct kctl_write *w, struct arena *mem);
void kctl_reconcile_deletion(struct kctl *c, struct kctl_topic *t, struct kctl_out *out);
void kctl_sweep(struct kctl *c); // frees the deleted topics that all brokers have acknowledged

// send.c: sends the changes to the brokers
void kctl_send(struct kctl *c, struct kctl_out *out);
void kctl_on_sent(struct kctl *c, int32_t broker, int64_t epoch, bool good);
struct kctl_item kctl_item(const struct kctl_topic *t, int32_t i);

// broker_requests.c: ControlledShutdown and AlterPartition
void kctl_on_shutdown(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out);
void kctl_on_alter_isr(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out);
void kctl_respond(struct kctl_out *out, uint64_t request, int16_t error, const struct kctl_topic *t,
                  int32_t partition);
void kctl_respond_to_shutdowns(struct kctl *c, struct kctl_out *out);

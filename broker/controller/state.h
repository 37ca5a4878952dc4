// SPDX-License-Identifier: Apache-2.0
//
// struct kctl from the inside:
//
//   kctl.c      events; what is dirty is looked at after each one
//   news.c      what the caller tells of brokers and topics -> the state
//   elect.c     the state of a partition as it should be -> a write
//   compare.c   what brokers report of their replicas; which log has the most records
//   reassign.c  the replicas of a topic as they should be -> a write; preferred leaders
//   remove.c    the deletion of topics
//   tell.c      what brokers have to know
//   answer.c    what brokers ask for: to leave, other in-sync replicas
#pragma once

#include <sys/queue.h>

#include "broker/base/names.h"
#include "broker/controller/kctl.h"
#include "broker/controller/list.h"

// How far a partition's state can be trusted.
enum kctl_trust {
    KCTL_LOST, // a write has failed: nothing is decided before the next TOPIC
    KCTL_READ, // the caller has told it; it may be older than this term
    KCTL_SURE  // checked or written in this term
};

struct kctl_state {
    int32_t leader, epoch;
    struct klist *isr;
    bool forced; // as in struct kcluster_partition
};

struct kctl_report {
    int32_t broker;
    struct kcluster_condition is;
};

// Why a new leader epoch is due although leader and in-sync replicas may stay.
struct kctl_cause {
    bool replicas;     // they have changed
    bool heirs;        // the reassignment comes to its end
    bool stale_leader; // it does not know the present version
    // In-sync replicas whose brokers have at least this `lost` may lack records; 0: none.
    int64_t fell;
};

struct kctl_partition {
    struct klist *replicas, *adding, *removing; // as in the topic's znode
    struct klist *former;  // were replicas in this term, and delete their files
    struct klist *offline; // their brokers run, and cannot use them
    struct klist *target;  // wished for by /admin/reassign_partitions
    // At the end of a reassignment: the replicas that stay, the only ones that the leader knows.
    struct klist *heirs;
    struct kctl_report *reports; // of the brokers that have something to report
    int32_t reports_n;
    struct kctl_state is;
    int32_t version; // of the znode that says so; -1: there is none
    int64_t written; // as in struct kcluster_partition, as it was told last
    enum kctl_trust trust;
    bool writing, checking; // one of them: `next`, or only the version, is under way
    struct kctl_state next;
    struct kctl_cause cause, written_cause; // the latter: of the write under way
    uint64_t altered;                       // the leader's ask that `next` answers; 0: none
    // When it has changed, as counted by kctl.changes; and when the leader epoch rose, which its
    // replicas must know.
    uint64_t changed, ruled;
    int32_t ruled_epoch;
    bool prefer;  // the first replica is to lead
    bool unclean; // an administrator has asked for an unclean election
};

// What is being done to the topic's own znode.
enum kctl_topic_write {
    KCTL_NOTHING,
    KCTL_ASSIGNING,
    KCTL_ASSIGNED, // until a TOPIC shows it
    KCTL_REMOVING, // until GONE
    KCTL_FAILED    // until the next TOPIC
};

struct kctl_topic {
    struct kname name; // first
    uint8_t id[16];
    int64_t created;
    int32_t version;
    bool unclean;
    struct kctl_partition *partitions;
    int32_t partitions_n;
    bool dirty;
    bool late;     // the last TOPIC was older than what is known
    bool deleting; // and the brokers are being told
    bool gone;     // in no table any more; lives until all brokers know
    enum kctl_topic_write write;
    int32_t writes; // under way, of all kinds
    uint64_t changed;
    TAILQ_ENTRY(kctl_topic) dirty_link;
    TAILQ_ENTRY(kctl_topic) going_link; // of those that are deleting, or of those that are gone
    TAILQ_ENTRY(kctl_topic) link;       // of all, the latest change last
};
TAILQ_HEAD(kctl_topics, kctl_topic);

struct kctl_broker {
    int32_t id;
    int64_t epoch;
    int64_t lost;
    bool leaving;
    uint64_t leave;   // the ask to be answered; 0: none
    uint64_t told;    // knows all changes up to this one
    uint64_t telling; // after the TELL that is under way; 0: there is none
    bool silent;      // could not be reached
    bool retell;      // the next TELL has everything
    bool has_offline; // replicas
    bool reports, has_reports, waits;
};

struct kctl {
    bool unclean, loaded;
    struct kctl_broker *brokers; // sorted by id
    int32_t brokers_n;
    struct knames topics; // struct kctl_topic
    struct kctl_topics all, dirty;
    uint64_t changes;         // of partitions and brokers, so far
    uint64_t brokers_changed; // when
    int64_t writes;           // under way
    struct kctl_topics deleting, gone;
    struct kctl_wishes {
        bool wished;  // the znode exists
        bool writing; // it is being deleted
        bool renewed; // and meanwhile it was told again
        int32_t left; // partitions that are not done
    } reassign, prefer;
};

struct kctl_broker *kctl_find_broker(const struct kctl *c, int32_t id); // NULL: it is not alive
struct kctl_topic *kctl_find_topic(const struct kctl *c, struct slice name);
void kctl_mark(struct kctl *c, struct kctl_topic *t); // is looked at at the end of the step
void kctl_mark_all(struct kctl *c);
void kctl_changed(struct kctl *c, struct kctl_topic *t,
                  struct kctl_partition *p); // brokers hear it
struct kctl_action *kctl_act(struct kctl_out *out, enum kctl_action_type type);
// A write for the topic; NULL: of the cluster.
struct kctl_write *kctl_write(struct kctl *c, struct kctl_topic *t, enum kctl_write_type type,
                              struct kctl_out *out);
// The partition as others see it, without copies.
struct kcluster_partition kctl_view(const struct kctl_partition *p, const struct kctl_state *s);

// news.c
void kctl_on_brokers(struct kctl *c, const struct kctl_broker_is *all, int32_t n,
                     struct kctl_out *out);
void kctl_on_offline(struct kctl *c, const struct kctl_event *ev);
void kctl_on_topic(struct kctl *c, const struct kcluster_topic *is);
void kctl_on_gone(struct kctl *c, struct slice name);
void kctl_free_topic(struct kctl *c, struct kctl_topic *t);

// elect.c
void kctl_note_fall(struct kctl_partition *p, int64_t epoch); // see kctl_cause.fell
void kctl_look_at_partition(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out);
void kctl_on_state_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                           struct kctl_out *out);

// compare.c. `of` lists the replicas that could lead.
void kctl_on_conditions(struct kctl *c, const struct kctl_event *ev);
void kctl_drop_reports(struct kctl *c, struct kctl_broker *b);
enum kflaw kctl_flaw(const struct kctl_partition *p, int32_t id);
bool kctl_says_incomplete(const struct kctl_partition *p, int32_t id); // also if that is overruled
// Whether there is more than one log to compare, and no in-sync replica that cannot report.
bool kctl_can_compare(const struct kctl *c, const struct kctl_partition *p, const struct klist *of);
// Whether a comparison among in-sync replicas that have crashed waits for more reports.
bool kctl_awaits_reports(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of);
bool kctl_all_have_reported(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *of, bool only_running);
// Of those that have reported; -1: none has.
int32_t kctl_best_log(const struct kctl *c, const struct kctl_partition *p, const struct klist *of);

// reassign.c
void kctl_on_reassign(struct kctl *c, const struct kctl_event *ev);
void kctl_on_prefer(struct kctl *c, const struct kctl_event *ev);
void kctl_on_elect(struct kctl *c, const struct kctl_event *ev);
void kctl_balance(struct kctl *c);
void kctl_set_prefer(struct kctl *c, struct kctl_partition *p, bool to);
void kctl_drop_target(struct kctl *c, struct kctl_partition *p);
// Whether all that are to stay are in sync, so that the others can go.
bool kctl_can_finish(const struct kctl *c, const struct kctl_partition *p);
void kctl_look_at_assignment(struct kctl *c, struct kctl_topic *t, struct kctl_out *out);
void kctl_look_at_wishes(struct kctl *c, struct kctl_out *out);

// remove.c
void kctl_look_at_deletion(struct kctl *c, struct kctl_topic *t, struct kctl_out *out);
void kctl_sweep(struct kctl *c); // topics that everybody has forgotten

// tell.c
void kctl_tell(struct kctl *c, struct kctl_out *out);
void kctl_on_told(struct kctl *c, int32_t broker, int64_t epoch, bool good);
void kctl_on_retell(struct kctl *c, int32_t broker);
struct kctl_item kctl_item(const struct kctl_topic *t, int32_t i);

// answer.c
void kctl_on_leave(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out);
void kctl_on_alter(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out);
void kctl_answer(struct kctl_out *out, uint64_t ask, int16_t error, const struct kctl_topic *t,
                 int32_t partition);
void kctl_answer_leaving(struct kctl *c, struct kctl_out *out);

// SPDX-License-Identifier: Apache-2.0
//
// struct kzk from the inside. Everything here runs on the thread of the libreeve client.
//
//   kzk.c       start, end, what the core asks
//   join.c      the session: registration, then election
//   identity.c  whether the znodes are this cluster's; the generation of the log directories
//   view.c      caches of the znodes -> what is dirty -> news for the core, and for the controller
//   lead.c      a term as the controller: broker/controller decides, what it writes is written
//   batch.c     its writes, many in one transaction
//   petitions.c what brokers of Apache Kafka ask this controller
//   reports.c   what brokers of ours tell a controller of ours: deleted logs, failed disks
//   conditions.c the part of that about flawed replicas and the ends of logs
//   entities.c  settings of users, clients, addresses and brokers, and access rules
//   notes.c     notes of changes, for and from brokers of Apache Kafka
//   parsed.c    a topic as it was read from its znodes
//   znodes.c    the JSON in the znodes
//
// A change of a node makes its topic dirty, and a dirty topic is looked at as a whole (view.c). So
// nothing is lost when a write fails or the session ends: the next look finds it.
#pragma once

#include <sys/queue.h>

#include "broker/base/names.h"
#include "broker/controller/kctl.h"
#include "broker/zk/parsed.h"
#include "broker/zk/source.h"
#include "reeve/cache.h"

enum { KZK_AGAIN_MS = 500 };         // before something that failed is tried again
enum { KZK_NODE_MAX = 1000 * 1000 }; // bytes of a znode, a little below jute.maxbuffer

#define KZK_REPORTS     "/admin/reeve_reports"
#define KZK_GENERATIONS "/admin/reeve_generations"

struct kzk_topic {
    struct kname name;     // first
    bool dirty, told;      // told: the core knows it
    int64_t deleting;      // its czxid, if the core was told to remove its logs; else 0
    bool removed;          // the core has done so
    bool changed;          // since the core was told
    struct kparsed parsed; // empty: it has to be read from the cache
    TAILQ_ENTRY(kzk_topic) link;
    LIST_ENTRY(kzk_topic) removed_link;
};
TAILQ_HEAD(kzk_topics, kzk_topic);

// A broker of ours that has been told something, and the topics whose logs it has to remove before
// it can be told more.
struct kzk_told {
    LIST_ENTRY(kzk_told) link;
    int32_t broker;
    int64_t epoch;
    struct arena mem;
    struct slice *topics;
    int32_t topics_n;
};

enum kzk_cache {
    KZK_BROKERS,
    KZK_CONFIGS,
    KZK_ADMIN,
    KZK_CONTROLLER,
    KZK_ACLS,
    KZK_PREFIXED_ACLS,
    KZK_ISR_NOTES,
    KZK_DIR_NOTES,
    KZK_CACHES
};

struct kzk {
    struct env *env;
    struct logger log;
    struct reeve *zk;
    char *root; // the path in zookeeper.connect; "" if there is none
    char cluster_id[64];
    int32_t connect_ms, session_ms;
    int64_t balance_ms;

    struct arena mem; // of self
    struct kcluster_broker self;
    bool own, unclean, abstains, keeps_topics, no_topic_ids, protects;

    // join.c
    bool connected, registered, leading;
    bool resigned; // it does not register any more
    bool registering, electing;
    int32_t epoch, epoch_version; // of the controller, while leading
    int64_t session;
    int64_t born;        // czxid of the first registration of this process; 0: none yet
    int64_t generation;  // of the log directories; 0: it is not stored
    int64_t alone_by_ms; // until then another broker with this id may go
    int32_t leader;      // the controller's id; -1: none
    bool leader_keeps;   // it deletes no topics
    bool waiting;        // that was logged

    // identity.c
    bool is_verified, is_foreign; // neither: this session has not found out yet
    int64_t complained_ms;
    struct buf untold_entities; // paths that have changed meanwhile, each with its NUL

    // lead.c
    struct kctl *controller; // NULL: this broker is not, or has not begun
    bool loaded;             // it has heard of everything
    bool again_due;          // brokers that could not be reached will be told again
    bool unclean_default;    // for topics that do not say, with what was set at run time
    struct kctl_out out;
    int64_t terms; // so far
    LIST_HEAD(, kzk_told) told;
    int32_t reassign_version, prefer_version; // of the znodes, as the controller knows them
    LIST_HEAD(, kzk_petition) petitions;      // without an answer
    uint64_t questions;                       // so far, of petitions

    // batch.c
    struct kctl_write *checks; // that are not submitted yet
    size_t checks_n, checks_cap;
    TAILQ_HEAD(, kzk_batch) batches; // that wait for their turn
    size_t flying;                   // operations without an answer, also of earlier terms

    // reports.c
    struct buf offline;             // the report of failed disks; empty: there are none
    struct buf conditions;          // the lines of conditions.c
    LIST_HEAD(, kzk_topic) removed; // topics with that flag
    bool reports_due;               // the znodes may not say what they should
    int32_t reporting;              // writes under way

    // view.c
    struct reeve_cache *caches[KZK_CACHES];
    unsigned caches_ready;
    struct knames topics; // struct kzk_topic
    struct kzk_topics dirty;
    bool brokers_dirty, controller_dirty, wishes_dirty, offline_dirty, notes_dirty, look_due;
    bool conditions_dirty;
    struct arena brokers_mem;
    const struct kcluster_broker *brokers; // that are registered
    int32_t brokers_n;
    int32_t brokers_version; // of /brokers/ids, when they were read
    bool ready;              // the core was told so
    bool beside_kafka;       // a broker of Apache Kafka is registered

    struct knames entity_changes; // entities.c: those that are in progress, by znode

    struct buf isr_changes; // notes.c: that are not written yet
    bool left;
};

// A path below the root, in memory of the arena.
char *kzk_path(const struct kzk *k, struct arena *a, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// As reeve_request_create(), with the ACL that the node is to have.
struct reeve_request kzk_create(const struct kzk *k, const char *path, const void *data, size_t n,
                                uint32_t flags);
void kzk_tell(struct kzk *k, struct kcluster_update *n); // takes it
void kzk_answer(struct kzk *k, uint64_t ask, int16_t error, const char *text, int64_t number);
void kzk_fail(struct kzk *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void kzk_later(struct kzk *k, reeve_task_fn *fn); // calls fn(k) once, after KZK_AGAIN_MS
void kzk_draw_id(struct kzk *k, uint8_t id[16]);

enum err kzk_log_failure(const struct kzk *k, const struct reeve_result *r); // returns ERR_IO

// identity.c
void kzk_verify(void *kzk);
void kzk_log_foreign(const struct kzk *k, const char *expected, struct slice found);

// join.c
void kzk_on_session(void *ctx, const struct reeve_session *s);
void kzk_register(struct kzk *k); // if it is not registered
void kzk_elect(struct kzk *k);    // if nobody leads
void kzk_resign(struct kzk *k);
// For how long a broker that has crashed still waits for others that may have more records.
int64_t kzk_patience_ms(const struct kzk *k);

// view.c
must_check enum err kzk_view_start(struct kzk *k);
void kzk_view_stop(struct kzk *k);
void kzk_look_soon(struct kzk *k);
struct kzk_topic *kzk_mark_topic(struct kzk *k, struct slice name);
void kzk_free_topic(struct kzk_topic *t);
void kzk_mark_all(struct kzk *k);
const struct kcluster_broker *kzk_broker(const struct kzk *k, int32_t id); // NULL: not registered
// Whether a node exists; its data in the arena. `data` and `stat` may be NULL.
bool kzk_node(const struct kzk *k, enum kzk_cache cache, const char *path, struct arena *a,
              struct slice *data, struct reeve_stat *stat);

// entities.c
void kzk_tell_entity(struct kzk *k, const char *path); // below the root; any path may be given
void kzk_set_entity(struct kzk *k, struct kcluster_change *a); // takes it

// notes.c
// Something below /config has changed; kind: "topics/", or "" if the name has it.
void kzk_note_config(struct kzk *k, const char *kind, struct slice name);
// name: "Topic/T", as the rules' znode is called.
void kzk_note_acls(struct kzk *k, bool prefixed, struct slice name);
void kzk_note_isr(struct kzk *k, struct slice topic, int32_t partition);
void kzk_note_offline(struct kzk *k);
void kzk_take_notes(struct kzk *k); // as the controller

// reports.c
void kzk_on_removed(struct kzk *k, struct slice topic); // the core has deleted its logs
void kzk_forget_removed(struct kzk *k, struct kzk_topic *t);
void kzk_on_offline(struct kzk *k, const struct kcluster_change *a);
void kzk_report_soon(void *kzk);
void kzk_report(struct kzk *k); // writes and deletes what is due
bool kzk_has_removed(const struct kzk *k, int64_t broker_epoch, struct slice topic);
void kzk_tell_offline(struct kzk *k); // to the controller

// conditions.c
void kzk_on_conditions(struct kzk *k, const struct kcluster_change *a);
const char *kzk_conditions_path(const struct kzk *k, struct arena *a, int64_t epoch, int32_t part);
// The data of the next node, made of the first lines of *rest, which is not empty.
struct slice kzk_next_conditions(struct kzk *k, struct arena *a, struct slice *rest);
void kzk_tell_conditions(struct kzk *k); // to the controller

// petitions.c
void kzk_petition(struct kzk *k, struct kcluster_change *a); // takes it
void kzk_on_verdict(struct kzk *k, const struct kctl_action *a);
void kzk_drop_petitions(struct kzk *k);

// lead.c
// Begins the term that was won, if the caches show the registration of this broker.
void kzk_begin_term(struct kzk *k);
void kzk_end_term(struct kzk *k);
void kzk_on_deposed(struct kzk *k); // /controller_epoch is another one
// An event for the controller, if there is one, and all that follows from it.
void kzk_control(struct kzk *k, const struct kctl_event *ev);
// The same for several, whose writes share transactions.
void kzk_control_all(struct kzk *k, const struct kctl_event *all, int32_t n);
void kzk_tell_brokers(struct kzk *k); // to the controller
void kzk_tell_topic(struct kzk *k, const struct kcluster_topic *is);
void kzk_read_defaults(struct kzk *k); // after the settings of brokers have changed
void kzk_tell_wishes(struct kzk *k);
void kzk_on_obeyed(struct kzk *k, const struct kcluster_change *a);

// batch.c
struct kzk_batch;
struct kzk_batch *kzk_batch_new(struct kzk *k);
// May submit what is in it, and begin another one.
void kzk_batch_add(struct kzk_batch **b, const struct kctl_write *w);
void kzk_batch_delete(struct kzk_batch **b, const char *path); // if it is there
void kzk_batches_drop(struct kzk *k);                          // those that are not submitted yet
void kzk_batch_submit(struct kzk_batch *b);                    // takes it

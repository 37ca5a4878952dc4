// SPDX-License-Identifier: Apache-2.0
//
// The state of struct kzk, and the functions that its files share. Except during the start and the
// end, they run on the thread of the libreeve client.
//
// A change of a znode only marks something as dirty (watch.c), and reconcile.c then handles each
// dirty topic or partition. So a failed write or an expired session loses nothing: the next
// reconciliation finds what remains to be done.
#pragma once

#include <sys/queue.h>
#include <time.h>

#include "broker/base/indexes.h"
#include "broker/base/names.h"
#include "broker/base/topic_copy.h"
#include "broker/cluster/controller/kctl.h"
#include "broker/cluster/health/backoff.h"
#include "broker/cluster/zk/source.h"
#include "broker/cluster/znodes/layout.h"
#include "reeve/cache.h"

enum { KZK_RETRY_MS = 500 }; // the delay before a failed operation is retried

// The last key of a registration's line of common settings has kzk_options.place.
#define KZK_PLACE "place="

struct kzk_topic {
    struct kname name;      // first
    bool dirty, published;  // published: the broker has had an update for the topic
    int64_t deleting;       // the topic's czxid if the broker must delete its logs, otherwise 0
    bool removed;           // the broker has deleted its logs
    bool changed;           // since the last update, in more than the partitions of `marked`
    bool is_whole;          // all of it is dirty
    struct kindexes marked; // the partitions that are dirty
    int32_t published_version;
    int32_t published_n;       // the partitions in the last update
    struct ktopic_copy parsed; // without name and settings; empty: it must be parsed again
    TAILQ_ENTRY(kzk_topic) link;
    LIST_ENTRY(kzk_topic) removed_link;
};
TAILQ_HEAD(kzk_topics, kzk_topic);

// A KCTL_SEND to a reeve-broker. It is complete when that broker has deleted the logs of `topics`.
struct kzk_send {
    LIST_ENTRY(kzk_send) link;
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
    KZK_ISR_CHANGES,
    KZK_DIR_EVENTS,
    KZK_PRODUCER_IDS,
    KZK_MEMBERS,
    KZK_TOKENS,
    KZK_CACHES
};

struct kzk_features {
    struct kfeatures in_force; // as the broker has them; epoch 0: it has none yet
    int64_t epoch_min;         // a lower one in the cache is out of date; 0: none was written yet
    int64_t epoch_read;        // from which the write in flight began
    struct kfeatures advised;  // the levels that the log has last recommended
    bool is_dirty, is_writing;
};

// The common settings in force.
struct kzk_common {
    bool unclean;         // unclean.leader.election.enable
    bool keeps_topics;    // delete.topic.enable=false
    int32_t min_insync;   // min.insync.replicas
    int64_t balance_ms;   // the interval of preferred leader elections; 0: never
    struct buf published; // the entity that the broker has, as JSON
    bool is_writing;      // /controller
};

struct kzk {
    struct env *env;
    struct logger log;
    struct reeve *zk;
    char *root; // the path in zookeeper.connect; "" if there is none
    char cluster_id[64];
    struct kzk_options options; // its strings are valid only during kzk_new()
    struct arena mem;           // of root and self
    struct kcluster_broker self;
    bool is_visitor; // see visitor.c

    // register.c
    bool connected, registered, elected;
    bool resigned; // the broker does not register again
    bool registering, electing;
    int32_t epoch, epoch_version; // of /controller_epoch, while this broker is elected
    int64_t deposes;              // czxid of the /controller that this election replaces; 0: none
    int64_t session;
    int64_t born;          // czxid of the first registration of this process; 0: none yet
    int64_t wait_until_ms; // until then a former session of this or another broker may still exist
    int32_t controller_id; // -1: none
    bool controller_keeps_topics; // the controller has delete.topic.enable=false
    bool is_outage_logged;
    bool waiting; // the reason for a wait has been logged

    // generations.c
    int64_t generation;                 // of this process; 0: it is not stored
    _Atomic int32_t generation_version; // of its znode, while no successor has written; -1: none
    bool continues;                     // the process has the directories of the stored generation
    bool has_served;                    // its directories have that one, or an earlier one
    bool is_replaced;
    bool waits_for_records, writes_waits; // the znode N-waits should exist; it is being written

    // roll.c: the call for another holder of this broker's id
    struct kzk_call {
        bool is_open;
        int32_t version; // of /brokers/ids
        int64_t looked_ms, waited_ms;
    } call;

    // roll.c: the last call before a stop
    struct {
        int32_t version; // of /brokers/ids before it
        int64_t until_ms;
        reeve_task_fn *done;
    } last_call;

    // identity.c
    bool is_verified, is_foreign; // this session has read the right id; the last id was wrong
    int64_t foreign_logged_ms;
    struct buf deferred_entities; // paths that changed before the verification, each with its NUL

    // stamps.c
    struct {
        int64_t era, count; // the metadata have had these
        int64_t written;    // the count of the write in flight
        bool is_due, is_busy;
    } stamp;

    // controller.c, broker_requests.c
    struct kctl *controller;    // NULL: no term has begun
    bool loaded;                // the controller has had KCTL_LOADED
    bool retry_due;             // the timer for KCTL_RETRY is set
    bool unclean_default;       // unclean.leader.election.enable, with the dynamic broker configs
    int32_t min_insync_default; // the same for min.insync.replicas
    struct kctl_out out;
    int64_t terms;                     // counts the terms of this process
    _Atomic int64_t unclean_elections; // in all of them; the broker's loop reads it
    LIST_HEAD(, kzk_send) sends;
    int32_t reassign_version, prefer_version; // of the znodes, as the controller knows them
    LIST_HEAD(, kzk_request) requests;        // that await their response
    uint64_t request_id;                      // the id of the last request to the controller

    // conditions.c: the ids of the brokers whose reports have changed. conditions_dirty means all.
    struct kindexes reporters;

    // isr.c
    struct kzk_isr_batch *isr_batch; // that waits for a transaction in flight, or NULL
    size_t isr_in_flight;

    // writes.c
    struct kctl_write *checks; // that are not submitted yet
    size_t checks_n, checks_cap;
    TAILQ_HEAD(, kzk_batch) batches; // that are not submitted yet
    size_t in_flight;                // operations, including those of earlier terms
    int64_t lost_writes_ms;          // since then no write has had a response; 0: the last one had

    // suspicions.c
    struct kcluster_change *sightings; // the latest; NULL: none
    struct kbackoff *backoffs;         // of the brokers that have failed
    size_t backoffs_n, backoffs_cap;
    bool is_patient; // it has just been replaced as the controller, and replaces no deaf one

    // progress.c
    struct {
        _Atomic bool has_clock, is_asked, has_read;
        clockid_t clock;             // the CPU time of the client's thread
        int64_t cpu_ns, deadline_ms; // at the last question. They belong to the broker's loop
    } progress;

    // reports.c
    struct buf offline;             // the report of failed disks; empty: there are none
    struct buf unclaimed;           // the report of adopt.c
    struct buf conditions;          // the lines that conditions.c has formatted
    LIST_HEAD(, kzk_topic) removed; // the topics whose `removed` is set
    bool reports_due;               // the znodes may differ from the desired reports
    int32_t reporting;              // counts the writes in flight and a running pause

    // watch.c, reconcile.c
    struct reeve_cache *caches[KZK_CACHES];
    unsigned caches_ready;
    struct knames topics; // struct kzk_topic
    struct kzk_topics dirty;
    bool brokers_dirty, controller_dirty, admin_dirty, offline_dirty, conditions_dirty;
    bool answers_dirty, notifications_dirty, reconcile_due;
    struct kindexes changed_brokers; // the ids whose registration may differ from `brokers`
    struct arena brokers_mem;
    const struct kcluster_broker *brokers; // that are registered
    int32_t brokers_n;
    int32_t brokers_version; // of /brokers/ids, when they were read
    bool ready;              // KCLUSTER_READY has been posted
    bool has_kafka_brokers;  // a broker of Apache Kafka is registered

    // members.c
    const struct kcluster_broker *members; // in brokers_mem, whether they run or not
    int32_t members_n;
    int32_t copying; // writes in flight

    // removals.c
    struct knames removals; // the paths of those that the broker has been given
    bool removals_dirty;
    int32_t topics_version; // of /brokers/topics, when the topics were last reconciled

    struct kzk_features features; // features.c
    struct kzk_common common;     // common.c
    struct knames entity_changes; // configs.c: the changes in progress, by znode

    // sweep.c
    struct knames empties; // the znodes of entities without settings, by their full paths
    bool is_sweeping;      // the timer is set, or the transaction is in flight or was refused

    struct buf isr_changes; // notifications.c: the ISR changes that are not written yet
    bool left;              // KCLUSTER_LEFT has been posted
};

// source.c: start, end, and what all files use
struct kzk *kzk_alloc(const struct kzk_options *o); // without a client
// Returns the full path of a znode, given its path below the root.
char *kzk_path(const struct kzk *k, struct arena *a, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// As reeve_request_create(), with the ACL that zookeeper.set.acl requires.
struct reeve_request kzk_create(const struct kzk *k, const char *path, const void *data, size_t n,
                                uint32_t flags);
struct reeve_request kzk_multi(const struct reeve_request *parts, size_t n);
struct reeve_request kzk_versioned(enum reeve_op op, const char *path, int32_t version);
// These two block, and are for the start. They repeat the request if its connection or session is
// lost, as at an election. So it must do no harm if it is executed twice.
enum reeve_error kzk_request(struct kzk *k, struct reeve_request q, struct reeve_result *r);
enum reeve_error kzk_get(struct kzk *k, const char *path, struct reeve_result *r);
void kzk_publish(struct kzk *k, struct kcluster_update *update); // to the broker; takes ownership
// Posts the result of a change, and frees the change.
void kzk_complete(struct kzk *k, struct kcluster_change *change, int16_t error, const char *text,
                  int64_t number);
void kzk_fail(struct kzk *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void kzk_retry_later(struct kzk *k, reeve_task_fn *fn); // calls fn(k) once, after KZK_RETRY_MS
int64_t kzk_wall_ms(void); // only for what is written to znodes; no decision depends on it
void kzk_random_id(struct kzk *k, uint8_t id[16]);
// A user of process.roles knows of controllers, and of no other service and no addresses of it.
bool kzk_is_inside(const struct kzk *k);
const char *kzk_service(const struct kzk *k); // its name in a sentence
const char *kzk_result_text(const struct kzk *k, const struct reeve_result *r, char *text,
                            size_t size);
enum err kzk_log_failure(const struct kzk *k, const struct reeve_result *r); // returns ERR_IO

// identity.c: the cluster id, and the age of the metadata
void kzk_verify(void *kzk);
void kzk_verify_history(struct kzk *k); // within a session, whose cluster id is known
void kzk_log_foreign(const struct kzk *k, const char *expected, struct slice found);

// generations.c: the fence for a process that has had a successor
void kzk_get_generation(struct kzk *k, reeve_done_fn *done);
// Takes the result of that read. False: this process has been replaced, and stops.
bool kzk_take_generation(struct kzk *k, const struct reeve_result *r);
void kzk_yield(struct kzk *k, const char *why); // to a successor, for good
// These two writes fail if a successor has registered since that read.
struct reeve_request kzk_put_generation(const struct kzk *k, int64_t generation, struct arena *a);
void kzk_delete_former(struct kzk *k, const struct reeve_result *found, reeve_done_fn *done);
const char *kzk_waits_path(const struct kzk *k, int32_t id, struct arena *a);
void kzk_note_losses(struct kzk *k, const struct kcluster_condition *all, int32_t n);
void kzk_reconcile_waits(struct kzk *k); // brings that znode up to date
// Whether a member has joined since this broker last wrote its generation or its stamp. If so,
// `write` fences this broker.
bool kzk_retire(const struct kzk *k, int32_t id, int64_t stamped_zxid, struct arena *a,
                struct reeve_request *write);

// stamps.c: the stamps that reveal old metadata
int64_t kzk_number_of(const struct reeve_result *r); // 0: the znode has none
int64_t kzk_era_of(const struct reeve_result *generations);
void kzk_get_stamp(struct kzk *k, reeve_done_fn *done);
void kzk_note_history(struct kzk *k, const struct reeve_cache_event *ev); // a znode has changed
void kzk_stamp(struct kzk *k);                                            // if one is due

// register.c: the session, the registration, and the election of the controller
void kzk_on_session(void *ctx, const struct reeve_session *s);
void kzk_register(struct kzk *k);           // does nothing if the broker is registered
void kzk_elect(struct kzk *k);              // does nothing if this broker is elected
void kzk_check_registration(struct kzk *k); // registers again if another one has replaced it
// An operator or another broker has deleted the live session's registration or /controller.
void kzk_on_own_deleted(struct kzk *k, const char *path);
void kzk_resign(struct kzk *k);
void kzk_fail_unauthorized(struct kzk *k, enum reeve_error e);
// How much longer a broker that has crashed waits for replicas that may have more records.
int64_t kzk_recovery_wait_ms(const struct kzk *k);

// watch.c: the caches of the znodes, and the marks of what is dirty
must_check enum err kzk_watch_start(struct kzk *k);
void kzk_watch_stop(struct kzk *k);
struct kzk_topic *kzk_mark_topic(struct kzk *k, struct slice name);
void kzk_mark_partition(struct kzk *k, struct slice topic, int32_t index);
void kzk_free_topic(struct kzk_topic *t);
void kzk_mark_all(struct kzk *k);
// Returns whether a cached znode exists, and copies its data. `data` and `stat` may be NULL.
bool kzk_node(const struct kzk *k, enum kzk_cache cache, const char *path, struct arena *a,
              struct slice *data, struct reeve_stat *stat);
// Fills t->parsed. Returns false if the topic does not exist or its znode is malformed.
bool kzk_parse_topic(const struct kzk *k, struct kzk_topic *t, struct arena *a);

// reconcile.c: the updates for the broker, and the order of all work
void kzk_reconcile_soon(struct kzk *k);
const struct kcluster_broker *kzk_broker(const struct kzk *k, int32_t id); // NULL: not registered

// changes.c, isr.c, rewrite.c: the broker's writes. These own the change, and post its result.
void kzk_submit_change(struct kcluster_change *c, struct reeve_request q);
// `ctx` is the change. `r` is NULL if it has failed without a result from the coordination service.
void kzk_finish_change(void *ctx, const struct reeve_result *r);
void kzk_alter_isr(struct kzk *k, struct kcluster_change *change);
void kzk_rewrite_topic(struct kzk *k, struct kcluster_change *c); // GROW and CONFIGURE

// members.c: the brokers that belong to the cluster, whether they run or not
// Sets k->members and the fenced brokers of the update. k->brokers is up to date.
void kzk_read_members(struct kzk *k, struct kcluster_update *update);
const struct kcluster_broker *kzk_member(const struct kzk *k, int32_t id); // NULL: it is none
void kzk_feed_members(struct kzk *k);
void kzk_unregister(struct kzk *k, struct kcluster_change *change); // takes ownership

// removals.c: the deletions and moves that brokers have yet to carry out
const char *kzk_removal_path(const struct kzk *k, struct arena *a,
                             const struct kcluster_removal *r);
void kzk_reconcile_removals(struct kzk *k);
void kzk_end_removal(struct kzk *k, struct kcluster_change *change); // takes ownership
void kzk_removals_fini(struct kzk *k);

// features.c: the levels of the features
void kzk_reconcile_features(struct kzk *k);
// The new protocols name topics only by id. So the controller gives one to a topic without it.
void kzk_give_topic_id(struct kzk *k, const struct kcluster_topic *topic);
void kzk_set_features(struct kzk *k, struct kcluster_change *change); // takes ownership

// common.c: the settings of which the cluster has one value
// `brokers` is the update of type KCLUSTER_BROKERS that is about to be published.
void kzk_decide_common(struct kzk *k, const struct kcluster_update *brokers);
void kzk_on_common_session(void *kzk, const struct reeve_session *s); // before kzk_on_session()
void kzk_announce_deletions(struct kzk *k); // keeps delete.topic.enable in /controller up to date

// visitor.c: the source of a controller listener
// Shows the reassignments that wait for a controller in the topic's partitions, which are a copy.
void kzk_show_requested(struct kcluster_topic *t, const struct kcluster_target *all, int32_t n,
                        struct arena *a);

// configs.c: ACLs, tokens, and the settings of users, clients, addresses, brokers and groups
void kzk_publish_entity(struct kzk *k, const char *path); // ignores paths that are not entities
void kzk_change_entity(struct kzk *k, struct kcluster_change *change); // takes ownership

// sweep.c: deletes the znodes of entities without settings
int32_t kzk_sweep_version(const struct kzk *k, struct arena *a);
void kzk_sweep_put(struct kzk *k, enum kzk_cache cache, const char *path, int32_t version);
void kzk_sweep_del(struct kzk *k, const char *path); // it need not have been put
void kzk_sweep_soon(struct kzk *k);
void kzk_sweep_fini(struct kzk *k);

// notifications.c: change notifications for and from brokers of Apache Kafka
// The entity's path below /config is `kind` followed by `name`. `kind` is "topics/" or empty.
void kzk_notify_config(struct kzk *k, const char *kind, struct slice name);
// `name` is the resource, such as "Topic/T".
void kzk_notify_acls(struct kzk *k, bool prefixed, struct slice name);
void kzk_notify_token(struct kzk *k, struct slice id);
void kzk_notify_isr(struct kzk *k, struct slice topic, int32_t partition);
void kzk_notify_offline(struct kzk *k);
void kzk_consume_notifications(struct kzk *k); // only for the controller

// reports.c: a reeve-broker's reports to the controller on deleted logs and failed disks
void kzk_on_removed(struct kzk *k, struct slice topic); // the broker has deleted its logs
void kzk_forget_removed(struct kzk *k, struct kzk_topic *t);
void kzk_on_offline(struct kzk *k, const struct kcluster_change *change);
void kzk_report_soon(void *kzk);
void kzk_report(struct kzk *k); // brings the znodes up to date
bool kzk_has_removed(const struct kzk *k, int64_t broker_epoch, struct slice topic);
void kzk_feed_offline(struct kzk *k);

// adopt.c: folders that restored metadata lack. The first two take ownership of the change.
void kzk_on_unclaimed(struct kzk *k, struct kcluster_change *change);
void kzk_adopt(struct kzk *k, struct kcluster_change *change);
const char *kzk_unclaimed_path(const struct kzk *k, struct arena *a, int64_t epoch);
bool kzk_is_unclaimed(const struct kzk *k, struct slice topic);

// conditions.c: the reports on flawed replicas and the ends of logs
void kzk_on_conditions(struct kzk *k, const struct kcluster_change *change);
const char *kzk_conditions_path(const struct kzk *k, struct arena *a, int64_t epoch, int32_t part);
// Takes as many lines as fit into one znode from *rest, which is not empty, and returns its data.
struct slice kzk_next_conditions(struct kzk *k, struct arena *a, struct slice *rest);
void kzk_mark_conditions(struct kzk *k, int64_t epoch); // of the broker with this epoch
void kzk_feed_conditions(struct kzk *k);                // that have changed

// roll.c: which registrations belong to live brokers
const char *kzk_answer_path(const struct kzk *k, struct arena *a, int64_t epoch);
struct slice kzk_answer(const struct kzk *k, struct arena *a); // to the present call
bool kzk_is_silent(const struct kzk *k, const struct kcluster_broker *b, struct slice answer,
                   struct arena *a);
enum kzk_life { KZK_UNKNOWN, KZK_ALIVE, KZK_DEAD };
// Begins or continues a call for the registration with this epoch. The caller repeats it.
enum kzk_life kzk_call(struct kzk *k, int64_t epoch, struct arena *a);
// Calls done(k) when the other brokers have read what this one has, or cannot be waited for.
void kzk_last_call(struct kzk *k, reeve_task_fn *done);
void kzk_cancel_last_call(struct kzk *k);

// suspicions.c: the reports on other brokers, and the verdicts
void kzk_on_sightings(struct kzk *k, struct kcluster_change *change); // takes ownership
void kzk_probe(struct kzk *k, struct kcluster_change *change);        // takes ownership
const char *kzk_suspects_path(const struct kzk *k, struct arena *a, int64_t epoch);
struct slice kzk_suspects(const struct kzk *k,
                          struct arena *a); // this broker's report; may be empty
// Adds the brokers that stay without a session, for which `all` has room, and sets the health of
// each. k->brokers is still the previous list.
void kzk_judge(struct kzk *k, struct kcluster_broker *all, int32_t *n, struct arena *a);
void kzk_begin_patience(struct kzk *k);
bool kzk_may_depose(const struct kzk *k, int32_t controller);
// Counts a round of the leader balance, and returns the brokers that are left out of it.
const int32_t *kzk_next_balance(struct kzk *k, struct arena *a, int32_t *n);

// progress.c: whether a source that is late still works
void kzk_progress_begin(struct kzk *k);
void kzk_keep_session(const struct kzk *k); // between the steps of long work
bool kzk_is_busy(void *kzk);                // on the broker's loop, for struct kcluster_port

// broker_requests.c: AlterPartition and ControlledShutdown from brokers of Apache Kafka
void kzk_on_broker_request(struct kzk *k, struct kcluster_change *change); // takes ownership
void kzk_on_response(struct kzk *k, const struct kctl_action *a);
void kzk_fail_requests(struct kzk *k);

// controller.c: a term as the controller. The kzk_feed functions give it what the caches show.
// Begins the term that this broker has won, once the caches show the broker's registration.
void kzk_begin_term(struct kzk *k);
void kzk_end_term(struct kzk *k);
void kzk_on_deposed(struct kzk *k); // /controller or /controller_epoch has changed
// Gives the controller an event and carries out its actions. Does nothing outside a term.
void kzk_control(struct kzk *k, const struct kctl_event *ev);
// As kzk_control(), for several events whose writes share transactions.
void kzk_control_all(struct kzk *k, const struct kctl_event *all, int32_t n);
void kzk_feed_brokers(struct kzk *k);
void kzk_feed_topic(struct kzk *k, const struct kcluster_topic *topic,
                    const struct kindexes *changed);
void kzk_read_defaults(struct kzk *k); // after the settings of brokers have changed
void kzk_feed_admin_znodes(struct kzk *k);
void kzk_balance(void *kzk); // a round of the leader balance; sets the timer for the next one
void kzk_on_broker_response(struct kzk *k, const struct kcluster_change *change);

// writes.c: the controller's writes, batched into transactions
struct kzk_batch;
struct kzk_batch *kzk_batch_new(struct kzk *k);
// These two submit a full batch, and replace *b by a new one.
void kzk_batch_add(struct kzk_batch **b, const struct kctl_write *w);
void kzk_batch_delete(struct kzk_batch **b, const char *path); // the znode may be missing
void kzk_batches_drop(struct kzk *k);       // the batches that are not submitted yet
void kzk_batch_submit(struct kzk_batch *b); // takes ownership

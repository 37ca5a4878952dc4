// SPDX-License-Identifier: Apache-2.0
//
// struct kbroker from the inside, for the files of this folder. An event goes this way:
//
//   broker.c      takes env's events and the cluster's news, and ends each round
//   intake.c      bytes of a connection -> requests
//   auth.c        SASL: what a connection may do (logins.c: users in the settings, scram.c)
//   subjects.c    from certificates to users (pattern.c: regular expressions)
//   gssapi.c      Kerberos, for auth.c and peer.c
//   access.c      access rules: what is taken out of a request (authorizer.c: who may do what)
//   throttle.c    quotas
//   conn.c        requests -> answers -> bytes, in the order of the requests
//   admission.c   limits of connections; budget.c: memory of requests and responses
//   split.c       requests that are served in parts
//   route.c       request -> handler (routes.def), answer -> bytes
//   topics.c      what the cluster says about topics; partitions.c: those that are led here
//   store.c       tasks for their logs -> jobs on the log lane -> results
//   reads.c       tasks that read; compact.c: compaction; syncs.c: syncs
//   fetch.c produce.c offsets.c metadata.c ...    handlers, one family of requests each
//   refusals.c    for produce.c: batches behind a refused one fail in the same way
//   replicas.c    fetches what is followed here; isr.c: changes the in-sync replicas
//   condition.c   replicas that are full, damaged or incomplete; space.c: full directories
//   groups.c      requests of consumer groups -> broker/group -> answers and records
//   txns.c        the same for transactions and broker/txn; endings.c: its markers -> leaders
//   markers.c     markers -> partitions that are led here; writers.c: who may write to them
//   state_topic.c the records of both coordinators; peers.c: requests to other brokers
//   metrics.c     what Prometheus reads
//   admin.c       what requests that change the cluster share
//   control.c     what a controller of Apache Kafka tells; calls.c: what it is asked
//   orders.c      what this controller tells Kafka's brokers; petitions.c: what they ask
//   peer.c        a connection to another broker
//
// Handlers never wait and never call each other. One that cannot answer yet keeps the request and
// answers when an event brings the rest.
#pragma once

#include "base/log_rate.h"
#include "broker/base/loop.h"
#include "broker/base/purgatory.h"
#include "broker/server/access.h"
#include "broker/server/admin.h"
#include "broker/server/append.h"
#include "broker/server/broker.h"
#include "broker/server/brokers.h"
#include "broker/server/by_use.h"
#include "broker/server/calls.h"
#include "broker/server/change.h"
#include "broker/server/conn.h"
#include "broker/server/control.h"
#include "broker/server/endings.h"
#include "broker/server/entities.h"
#include "broker/server/fetch.h"
#include "broker/server/gssapi.h"
#include "broker/server/image.h"
#include "broker/server/isr.h"
#include "broker/server/metrics.h"
#include "broker/server/partitions.h"
#include "broker/server/peer.h"
#include "broker/server/peers.h"
#include "broker/server/refusals.h"
#include "broker/server/replica.h"
#include "broker/server/replicas.h"
#include "broker/server/state_topic.h"
#include "broker/server/store.h"
#include "broker/server/topics.h"
#include "broker/server/verify.h"

struct kbroker {
    struct env *env;
    const struct ksettings *set; // in force: server.properties and what was changed at run time
    struct kbroker_config *config;
    struct kcluster_port cluster;
    struct kbroker_self self;

    struct {
        uint32_t listener; // env's
        uint16_t port;     // that was bound
    } bound[KLISTENERS_MAX];
    size_t bound_n;

    struct kconns conns;
    struct kgssapi gssapi;
    struct kloop loop;
    struct ktimer log_timer, resign;
    struct kstore store;
    struct kpart_out part_out; // of the present kpartition_step()
    struct kfetches fetches;
    int64_t traffic[KTRAFFIC_N]; // also of topics that are deleted
    struct kisr isr;
    struct kconditions conditions;
    struct knames changes; // that wait for their results, by id
    struct kpurgatory admin_waits, replica_waits;
    uint64_t
        checked_version; // of the metadata, when `admin_waits` were last checked; 0: they are due
    bool waits_are_due;
    uint64_t asks;   // so far, of the cluster
    uint64_t nonces; // so far, for SCRAM
    struct kby_use by_use;
    struct kreplica_listener *listeners;
    struct kcoordinator groups, txns;
    struct kendings endings;
    struct ktimer next_round;
    uint64_t questions; // so far, about producers
    struct krefusals refusals;
    struct kpeers peers;
    struct kreplicas replicas;
    struct kcontrol control;
    struct kcalls calls;
    uint64_t dials; // so far
    struct kmetrics metrics;
    struct {
        int64_t first, left; // of the block in use
        int64_t next_block;
        bool has_next;
        struct kchange change; // for the next block
    } ids;                     // of producers

    // What the cluster says.
    struct ktopics topics;
    uint64_t metadata_answers; // so far
    struct kentities entities;
    struct kthrottle throttle;
    struct kauthorizer authorizer;
    struct kcluster_news *brokers; // the latest; NULL: none yet
    int32_t controller;            // -1: none
    uint64_t version;              // grows with each change
    bool ready;                    // requests are served from now on
    struct log_rate log_rate;
};

// Where a listener of the settings listens.
must_check enum err kbroker_resolve(struct kbroker *b, const struct klistener *l,
                                    struct net_addr *at);
// The address of a broker under the listener that the client came in on. NULL: it has none.
const struct kcluster_endpoint *kbroker_endpoint(const struct kbroker *b, const struct krequest *r,
                                                 const struct kcluster_broker *of);
// A request for a coordinator, whose response becomes the client's.
struct kcoordinator_call *kcoordinator_call_of(struct krequest *r);
void kcoordinator_serve(struct kcoordinator *c, struct kcoordinator_call *call);

// keep: the settings that are not named stay.
void kbroker_config_alter(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check);

// A request that changes the cluster (admin/pending.h). `finish` responds, perhaps at once.
struct kadmin *kadmin_new(struct krequest *r, int32_t items_n, void (*finish)(struct kadmin *a));
void kadmin_wait(struct kadmin *a, int32_t timeout_ms);

void kcoordinators_init(struct kbroker *b);
void kcoordinators_fini(struct kbroker *b);
void kcoordinators_on_metadata(struct kbroker *b, const struct kmetadata_delta *d);
void kcoordinators_run(struct kbroker *b); // ends a round

void kproducer_ids_begin(struct kbroker *b);
// The next id that no producer has had; -1: there is none at present. It is next until it is taken.
int64_t kproducer_ids_next(struct kbroker *b);
void kproducer_ids_take(struct kbroker *b);

extern const struct kroute kroutes[];
extern const size_t kroutes_n;

#define ROUTE(name, ...) void kserve_##name(struct kbroker *b, struct krequest *r);
#include "broker/server/routes.def"
#undef ROUTE

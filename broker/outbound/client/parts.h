// SPDX-License-Identifier: Apache-2.0
//
// What the files of this folder share, lowest first:
//
//   task.c      stages
//   exchange.c  one request and its response as bytes: versions, envelopes
//   identity.c  forwarded ports, and whether a connection leads to the intended broker
//   links.c     connections, and the exchanges that wait for them
//   map.c       which node is where, and what it leads or coordinates
//   call.c      a call as a task: find the node, exchange, retry
//   spread.c    calls to all nodes, and to the leaders of many partitions
#pragma once

#include "broker/base/names.h"
#include "broker/outbound/client/client.h"
#include "broker/outbound/peer/conn.h"

#define KFAILURE_CANCELLED ((struct kfailure){KERR_REQUEST_TIMED_OUT, "the request was cancelled"})

enum { KCLIENT_SHOWN_MAX = 300 }; // bytes of a name in a message

#define KCLIENT_SHOWN(s) \
    SLICE_ARG(slice_head(s, (s).n < KCLIENT_SHOWN_MAX ? (s).n : KCLIENT_SHOWN_MAX))

// ---- exchange.c

TAILQ_HEAD(kexchanges, kexchange);

// One attempt of a call. It sets the call's version and response.
struct kexchange {
    struct kcall *call;
    struct ktask *waiter; // is held until the exchange has ended

    // If there is no response.
    int16_t code;
    struct buf why;
    bool was_sent;
    bool is_final; // another attempt would fail in the same way

    // Of a series.
    uint8_t *responses;
    int32_t responses_n;

    // Of links.c.
    struct kclient *client;
    struct kexchanges *queue; // NULL: it does not wait
    TAILQ_ENTRY(kexchange) in_queue;
    struct kstation *station; // NULL: any will do
    struct klink *link;       // that carries it
    struct mono since;
    struct ktimer timer;
};

// `who` names the node. False: the versions do not match, and x->code and x->why say so.
must_check bool kexchange_encode(struct kexchange *x, const struct kpeer *p, const char *who,
                                 struct buf *frame);
// Takes what follows the correlation id. Sets the response, or else x->code and x->why. False: more
// responses of a series follow.
must_check bool kexchange_decode(struct kexchange *x, struct slice body, const char *who);
const char *kexchange_name(int16_t key, char name[64]); // "ListOffsets"

// ---- identity.c

struct kstation;

struct kidentity {
    bool is_checked;
    const struct env_target *routes;
    size_t routes_n;
    struct buf cluster_id; // the first one that a broker has told
};

enum kproof { KPROOF_NONE, KPROOF_CLUSTER, KPROOF_NODE }; // what a new connection was asked last

const struct env_target *kidentity_via(const struct kclient *c,
                                       const struct kstation *s); // or NULL
bool kidentity_lacks_route(const struct kclient *c, const struct kstation *s);
void kidentity_advise(const struct kstation *s, struct buf *why);
bool kidentity_learn(struct kclient *c, struct slice cluster_id); // false: it is another cluster
// Takes a response of a new connection, beginning with ApiVersions. It sends a request if the check
// goes on, and fills p->why if it has failed.
void kidentity_step(struct kclient *c, const struct kstation *s, enum kproof *asked,
                    struct slice body, struct kpeer *p);

// ---- links.c

enum klane { KLANE_ORDINARY, KLANE_FETCH, KLANES };

// An address, with its connections.
struct kstation {
    struct kname name; // "host:port"
    TAILQ_ENTRY(kstation) in_client;
    struct env_target at;
    int32_t node; // that advertises the address; -1: none
    bool is_bootstrap;
    bool was_reached, has_answered; // ApiVersions, and another request
    uint64_t failure;               // the number of its last failure; 0: it works
    struct kexchanges queues[KLANES];
    struct mono opens_at; // no further connection is opened before
    LIST_HEAD(, klink) links;
};

struct klinks {
    struct knames by_name;
    TAILQ_HEAD(, kstation) stations;
    LIST_HEAD(, klink) all;
    struct ktimer timer;
    uint64_t failures;
    bool was_reached, has_answered; // of any station

    // The exchanges for any node. A search tries each station once.
    struct kexchanges any;
    uint64_t search_from; // the number of failures at its beginning
    struct mono search_at;
    struct kexchange search; // only has the failure that explains most
};

void klinks_init(struct kclient *c);
void klinks_fini(struct kclient *c);
// Finds or adds a station. Unless it is a node's or for the bootstrap, it lasts only while in use.
struct kstation *klinks_station(struct kclient *c, struct slice host, uint16_t port);
void klinks_begin(struct kclient *c, struct kexchange *x, struct kstation *to, int64_t timeout_ms);
void klinks_cancel(struct kexchange *x); // it need not be running

// ---- map.c

struct kmap_node {
    int32_t id;
    struct kstation *station;
};

struct kmap {
    struct kmap_node *nodes; // sorted by id
    size_t nodes_n, nodes_cap;
    bool has_all_nodes; // they are from a Metadata response
    bool is_doubted;    // an address has failed since the last Metadata response
    int32_t controller; // -1: unknown
    struct knames topics, coordinators[KTO_SHARE + 1];
};

void kmap_init(struct kclient *c);
void kmap_fini(struct kclient *c);
void kmap_learn(struct kclient *c, const struct metadata_response *r);
// False: the address is invalid.
bool kmap_learn_coordinator(struct kclient *c, struct kto to, int32_t id, struct slice host,
                            int32_t port);
const struct kmap_node *kmap_find(const struct kclient *c, struct kto to); // NULL: unknown
void kmap_forget(struct kclient *c, struct kto to);
// Whether all nodes have failed, and none has ever worked.
bool kmap_is_unreachable(const struct kclient *c);

// Why a partition has no leader that serves it. A call may have a million of them, so the text is
// made only for the one that is reported.
struct kmap_miss {
    int16_t code;
    enum { KMISS_TOPIC, KMISS_PARTITION, KMISS_LEADER } of; // the last: the leader gave the code
};

// For a partition that the map lacks after a Metadata response that gave its topic this code.
struct kmap_miss kmap_miss_of(const struct kclient *c, struct kto to, int16_t topic_code);
const char *kmap_miss_text(struct kmap_miss m, struct kto to, struct arena *mem);

// ---- call.c

// The time that a call has, from its first stage on.
struct kpatience {
    struct mono began;
    int64_t pause_ms;
};

void kcall_init(struct kcall *c, struct ktask *t, struct kto to, int16_t key, const void *request);
void kcall_copy_options(struct kcall *to, const struct kcall *from);
bool kcall_has_moved(enum kto_kind kind, int16_t code); // whether the code is worth a retry
int32_t kcall_left_ms(const struct kcall *c, const struct kpatience *p);
// Lets `stage` run after a growing pause. False: there is no time for a retry after this code.
bool kcall_retry(const struct kcall *c, struct kpatience *p, int16_t code, struct ktask *t,
                 void (*stage)(struct ktask *t));
// Sends a request to any node, in the time that is left for `c`.
struct kcall *kcall_look_up(const struct kcall *c, const struct kpatience *p, struct ktask *t,
                            int16_t key, const void *request);
struct metadata_request *kcall_metadata(struct ktask *t, int32_t topics_n);

// ---- decoding.c; these also take NULL

struct kdecoding;

bool kdecoding_on_job(struct kdecoding *d, const struct env_job *job); // false: it is another's
bool kdecoding_is_idle(const struct kdecoding *d);
void kdecoding_free(struct kdecoding **d);

// ---- client.c

struct kclient {
    struct kpeers *peers;
    struct kloop *loop;
    struct kdial_profile as;
    char *id; // the memory of as.client_id
    int32_t timeout_ms;
    bool is_closing;
    TAILQ_HEAD(, kjob) jobs;
    struct kstation *home; // the first for the bootstrap; it serves callers in place of any node
    struct kidentity identity;
    struct klinks links;
    struct kmap map;
    struct kdecoding *decoding; // NULL until it is needed
};

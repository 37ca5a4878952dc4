// SPDX-License-Identifier: Apache-2.0
//
// The world of kctl_world.h as its own files see it.
//
//   kctl_world.c     nodes, and the messages between them and the service
//   kctl_service.c   the coordination service: checks and writes
//   kctl_copies.c    the nodes' copies of the znodes, and the events that they cause
//   kctl_requests.c  the requests of leaders and users
//   kctl_end.c       the good end of a history
#pragma once

#include "broker/wire/api.h"
#include "test/support/kctl_world.h"

enum { KW_PARTS = KW_TOPICS + 3 }; // of a copy

enum kw_kind { WRITE, RESULT, SEND, SENT };

struct kw_item {
    enum kctl_request_type part;
    int topic, partition;
    int64_t created;
    struct kw_state state;
    struct kw_list replicas;
};

struct kw_message {
    enum kw_kind kind;
    int from, to;  // nodes
    int64_t term;  // of the controller
    int32_t epoch; // the same, as others see it
    struct kctl_write write;
    int topic; // WRITE, RESULT: -1: none
    int64_t created;
    struct kw_state state;
    int64_t lost[KW_NODES]; // WRITE: the crashes that the controller knows
    bool proposed;          // by the leader
    bool deposed;           // RESULT: /controller_epoch is another one
    struct kw_topic assignment;
    enum kctl_outcome outcome;
    int64_t session; // TELL, TOLD: of the broker
    bool good;
    struct kw_item *items;
    int32_t items_n;
};

extern const char kw_names[KW_TOPICS][KW_NAME];

// kctl_world.c
void kw_fail(struct kw *w, const char *why);
int kw_below(struct kw *w, int n);
bool kw_chance(struct kw *w, int percent); // never while it is calm
bool kw_has(const struct kw_list *l, int32_t id);
struct kw_list kw_list_of(const int32_t *id, int32_t n);
void kw_step(struct kw *w, int node, const struct kctl_event *ev);
void kw_end_term(struct kw_node *x);
void kw_stop_node(struct kw *w, int node);
void kw_expire(struct kw *w, int node); // its session
void kw_connect(struct kw *w, int node);
void kw_elect(struct kw *w, int node);
void kw_deliver(struct kw *w, size_t at);

// kctl_service.c
void kw_check_state(struct kw *w, const struct kw_topic *t, int topic, int i,
                    const struct kw_state *to, bool by_leader);
enum kctl_outcome kw_apply(struct kw *w, struct kw_message *m);

// kctl_copies.c
void kw_feed_brokers(struct kw *w, int node);
void kw_feed_topic(struct kw *w, int node, int topic);
void kw_feed_admin_znode(struct kw *w, int node, enum kctl_event_type type,
                         const struct kw_admin_znode *znode);
// Brings one part of a node's copy up to date. Returns false if it was up to date.
bool kw_refresh(struct kw *w, int node, int what);

// kctl_requests.c
void kw_propose(struct kw *w, int broker, int topic, int i);
void kw_commit(struct kw *w, int broker, int topic, int i);
void kw_shut_down(struct kw *w, int broker);
void kw_use(struct kw *w);

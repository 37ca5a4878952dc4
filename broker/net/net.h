// SPDX-License-Identifier: Apache-2.0
//
// struct knet: the connections of clients. It turns bytes into requests for the handlers, and their
// responses into bytes.
#pragma once

#include "base/histogram.h"
#include "broker/net/conn.h"

struct kmetadata_delta;

enum { KMETRICS_ERRORS = 128 }; // above every error code

// Of one kind of request.
struct krequest_metrics {
    struct histogram times;          // in microseconds
    int64_t errors[KMETRICS_ERRORS]; // in responses, by code; at 0: UNKNOWN_SERVER_ERROR
};

struct knet {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    struct kstore *store;       // closes the files that have been sent
    struct khandlers *handlers; // the context of the routes
    struct kquotas quotas;
    const struct kroute *routes;
    size_t routes_n;
    // For each route, or NULL if it has had no request. NULL: nobody reads metrics.
    struct krequest_metrics **metrics;
    struct kreceiver receiver;
    struct ktimer memory_timer; // runs while memory is short
    struct kadmission admission;
    struct kconn **at; // by env's number; NULL: free
    size_t at_cap;
    uint64_t serials;              // so far
    struct kconn_list due, greedy; // connections that knet_run() has to look at
    struct mono turn_of, turn_end; // env's time in the present turn; when its time is up
    struct ktimer next_turn;       // set if the time was up before all were served
    struct ktimer idle_timer;
};

// The caller has set all members up to `handlers`.
void knet_init(struct knet *net, const struct kroute *routes, size_t routes_n);
void knet_fini(struct knet *net);
// Gives queued requests to their handlers and sends answers, until no connection is due or the
// time of this turn is up.
void knet_run(struct knet *net);
// The broker serves from now on.
void knet_resume(struct knet *net);
void knet_close_all(struct knet *net);
void knet_on_metadata(struct knet *net, const struct kmetadata_delta *d);

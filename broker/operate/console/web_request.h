// SPDX-License-Identifier: Apache-2.0
//
// struct kweb_request: one request of the page, from its parameters to its response. It is a task
// whose first stage is the function of its route. The stages write JSON, or fail the task.
//
// Only a few requests of each kind run at a time, which bounds their memory and their share of the
// loop. The others wait in their order. A request is cancelled when its browser disconnects.
#pragma once

#include "broker/auth/authorizer.h"
#include "broker/operate/manage/manage.h"
#include "http/http.h"

struct kconsole;
struct kweb_request;

enum kweb_kind {
    KWEB_LOCAL,   // it asks no broker
    KWEB_SURVEY,  // its cost grows with the cluster
    KWEB_READ,    // about one topic or group
    KWEB_RECORDS, // it holds the responses of Fetch requests
    KWEB_FOLLOW,  // the same, but it mostly waits
    KWEB_SEARCH,  // the same, but it fetches without a pause
    KWEB_CHANGE,
    KWEB_KINDS
};

struct kconsole_route {
    const char *name;
    enum kweb_kind kind;
    void (*begin)(struct kweb_request *x);
};

struct kweb_request {
    struct ktask task; // first
    struct kconsole *console;
    struct kcaller caller;
    struct json json;                  // the response
    struct ktask *op;                  // the operation that was started last
    void (*fini_op)(struct ktask *op); // optional; for one that needs more than ktask_fini()

    // Private.
    TAILQ_ENTRY(kweb_request) link;
    const struct kconsole_route *route;
    enum kweb_kind kind;
    uint32_t conn;
    bool is_running;
    struct mono since;
    struct slice form; // the parameters, as they came
    struct buf out;
    struct arena mem;
};

struct kweb_queue {
    TAILQ_HEAD(, kweb_request) all; // oldest first
    int32_t running[KWEB_KINDS];
    size_t form_bytes;
    struct mono next_survey; // none begins before
};

void kweb_queue_add(struct kconsole *c, const struct http_request *r,
                    const struct kconsole_route *route, struct slice user, struct slice groups);
void kweb_queue_run(struct kconsole *c); // begins those whose turn it is
void kweb_queue_on_closed(struct kconsole *c, uint32_t conn);
void kweb_queue_cancel(struct kconsole *c);
int32_t kweb_queue_room(const struct kconsole *c, enum kweb_kind kind); // how many more may run
// How many pages of records are read at a time. `memory_limit` is as for kbudget_share().
int32_t kweb_pages_max(size_t memory_limit, int32_t brokers);

// ---- for routes. A parameter that is wrong fails the task.

struct slice kweb_text(struct kweb_request *x, const char *name);   // null: it is not given
struct slice kweb_needed(struct kweb_request *x, const char *name); // it must not be empty
// The same for a text that goes into a string of Kafka's protocol.
struct slice kweb_name(struct kweb_request *x, const char *name);
// All values of a parameter that may be repeated.
struct slice *kweb_texts(struct kweb_request *x, const char *name, int32_t *n);
int64_t kweb_number(struct kweb_request *x, const char *name, int64_t otherwise, int64_t least,
                    int64_t most);

struct kprincipal kweb_principal(struct kweb_request *x);
// For what no handler sees. False: the user may not do this to the cluster, which fails the task.
bool kweb_authorize(struct kweb_request *x, enum kacl_operation operation);

// Makes `op`, which lies in task.mem, a child of the request. `next` is the stage that follows it.
// False: the request has failed, so the operation must not begin.
bool kweb_start(struct kweb_request *x, struct ktask *op, void (*next)(struct ktask *t));
// For such a stage: the operation. NULL: it has failed, and the request with it.
void *kweb_result(struct ktask *t);
struct json *kweb_json(struct ktask *t);

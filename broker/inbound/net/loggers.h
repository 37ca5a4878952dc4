// SPDX-License-Identifier: Apache-2.0
//
// struct kloggers: the log levels that clients can change until the broker stops. `root` is that of
// env's logger. `kafka.request.logger` writes a line for each request at DEBUG, and
// `kafka.authorizer.logger` one for each denied operation at INFO and for each allowed one at
// DEBUG. The struct also has the state of the other logs about requests.
#pragma once

#include "broker/inbound/net/access_log.h"
#include "broker/inbound/net/audit.h"

enum klogger { KLOGGER_AUTHORIZER, KLOGGER_REQUESTS, KLOGGER_ROOT, KLOGGERS };
enum klevel {
    KLEVEL_UNSET,
    KLEVEL_FATAL,
    KLEVEL_ERROR,
    KLEVEL_WARN,
    KLEVEL_INFO,
    KLEVEL_DEBUG,
    KLEVEL_TRACE,
    KLEVELS
};

extern const char *const klogger_names[KLOGGERS], *const klevel_names[KLEVELS];

struct kloggers {
    enum klevel levels[KLOGGERS];
    struct kaudits audits;
    struct kaccess_log access;
};

void kloggers_fini(struct knet *net);
enum klevel kloggers_get(const struct kloggers *all, enum klogger logger); // never KLEVEL_UNSET
void kloggers_set(struct knet *net, enum klogger logger, enum klevel level);
void kloggers_on_done(const struct krequest *r);

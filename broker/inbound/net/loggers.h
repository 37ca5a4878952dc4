// SPDX-License-Identifier: Apache-2.0
//
// struct kloggers: the state of the logs about requests. `kafka.request.logger` writes a line for
// each request at DEBUG, and `kafka.authorizer.logger` one for each denied operation at INFO and
// for each allowed one at DEBUG.
#pragma once

#include "broker/base/log_levels.h"
#include "broker/inbound/net/access_log.h"
#include "broker/inbound/net/audit.h"
#include "broker/metadata/topic_config.h"

struct kloggers {
    struct klog_levels *levels; // those of env's logger
    struct klog_levels own;     // for an env that shares none with others, as in a simulation
    struct kaudits audits;
    struct kaccess_log access;
};

void kloggers_init(struct knet *net);
void kloggers_fini(struct knet *net);
struct kconfig kloggers_list(const struct knet *net, struct arena *a); // each name with its level
void kloggers_on_done(const struct krequest *r);

// SPDX-License-Identifier: Apache-2.0
//
// The metrics that a node has whether it is a broker, a controller or both.
#pragma once

#include "base/prometheus.h"
#include "broker/auth/auth.h"
#include "broker/inbound/api/query.h"
#include "broker/inbound/monitor/meter.h"
#include "broker/storage/log/plog.h"

struct knet;

struct knode_meters {
    struct kmeter appended, fetched, commits, commit_us;
};

struct kdisk {
    const char *dir;
    struct plog_space space; // a total below 1: it is not known
};

void knode_put_process(struct prom *p, const struct env_usage *u);
void knode_put_disks(struct prom *p, const struct kdisk *disks, size_t n);
// `is_cut_off`: what the port says of the leader is out of date.
void knode_put_quorum(struct prom *p, const struct kquorum_port *q, bool is_cut_off);
struct knode_meters knode_meters_at(struct mono now);
void knode_put_raft(struct prom *p, const struct kquorum_port *q, int32_t leader,
                    struct knode_meters *m, struct mono now);
void knode_put_connections(struct prom *p, const struct knet *net);
void knode_put_logins(struct prom *p, struct kauth_counts n, struct mono now);

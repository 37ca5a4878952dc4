// SPDX-License-Identifier: Apache-2.0
//
// struct kbroker from the inside: it owns the parts, lowest first. Only this folder, the simulator
// and tests include this file.
#pragma once

#include "broker/auth/auth.h"
#include "broker/backup/rounds.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/runtime/lag.h"
#include "broker/coordination/share_fetch/shares.h"
#include "broker/inbound/api/describe_traffic.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/net.h"
#include "broker/inbound/telemetry/telemetry.h"
#include "broker/operate/console/console.h"
#include "broker/operate/healer/healer.h"
#include "broker/outbound/changes/admin.h"
#include "broker/replication/backup/restore.h"
#include "broker/replication/controller/to_controller.h"
#include "broker/replication/fetch/fetch.h"
#include "broker/replication/follower/fetcher.h"
#include "broker/replication/link/keeper.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/scrub/scrubber.h"
#include "broker/replication/timeline/timeline.h"
#include "broker/server/broker.h"
#include "broker/server/heartbeats.h"
#include "broker/server/metrics.h"
#include "broker/server/succession.h"

struct kbroker {
    struct env *env;
    const struct ksettings *set; // in force
    struct kloop loop;
    struct kmetadata meta;
    struct kauth auth;
    struct kstore store;
    struct kpeers peers;
    struct ktimeline timeline;
    struct kroute *routes;
    struct knet net;
    struct kadmin admin;
    struct kremote remote;
    struct kreplicas replicas;
    struct kfetches fetches;
    struct kfetchers fetchers;
    struct kto_controller to_controller;
    struct kbackups backups;
    struct krestores restores;
    struct kforeigns foreigns;
    struct kscrubber scrubber;
    struct kmirrors mirrors;
    struct kkeeper keeper;
    struct kcoordinators coordinators;
    struct klag lag;
    struct kshares shares;
    struct kparticipant participant; // in the rounds of the backup
    struct krounds rounds;
    struct ktop top;
    struct ktelemetry telemetry;
    struct khandlers handlers;
    struct khealer healer;
    struct {
        STAILQ_HEAD(, env_job) queued;
        int64_t spent_ns; // in this round
        struct ktimer next_round;
    } updates;
    struct kheartbeats heartbeats;
    struct ksuccession succession;
    struct kmetrics metrics;
    struct kconsole *console; // NULL: there is none
    struct klistening listening;
    struct log_rate log_rate;
    struct ktimer log_timer, resign;
    bool is_saving;       // it stops, and `resign` goes on after a last restore point
    bool wants_last_call; // of its KCLUSTER_LEAVE
};

// SPDX-License-Identifier: Apache-2.0
//
// struct kextender: a replica that is to lead, and may lack committed records, first takes what the
// bucket has beyond the end of its log (KREFILL_EXTENDS). Its first record would make that a lost
// history. extend_plan.h decides, and refill.h is for a log that is lost altogether.
//
// All replicas share the newest restore point, and neighbours in a pack share a request.
// Each step leaves a log that can lead, so a replica goes on without the rest if the store fails.
// No step writes a marker, so a replica with a longer log can still claim the partition.
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"

struct kbackups;

struct kextender {
    TAILQ_HEAD(, kextension) all;
    LIST_HEAD(, kextend_read) reads;
    bool has_news;       // a step may be due
    struct mono give_up; // unless the store has answered by then
    struct ktimer timer;
};

void kextender_init(struct kbackups *all);
void kextender_fini(struct kbackups *all); // when the logs are closed
void kextender_run(struct kbackups *all);  // in each round

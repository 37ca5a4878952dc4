// SPDX-License-Identifier: Apache-2.0
//
// struct kalteration: the job that carries out an AlterLink request. An action checks the request,
// notes what would be lost, and commits: one write stores its keys and goals. alter.c has that
// frame, and the short actions.
#pragma once

#include "broker/replication/link/job.h"
#include "broker/replication/link_rules/goal.h"

enum { KALTERATION_STILL_MS = 2000 }; // a log that does not grow for so long has no producers

struct kalteration {
    struct klink_job job; // first
    struct kalter_link *op;
    const struct alter_link_request *q;
    enum klink_action action;
    bool is_dry_run;
    struct kforeign *foreign; // or NULL
    struct slice *topics;     // that it concerns
    int32_t topics_n;
    struct klink_losses losses;
    const char *obstacle; // the first reason for a refusal; the checks go on, to list the losses
    void *state;          // of the action
    struct rewinding *rewinding;

    // Private.
    struct kcluster_setting version; // of the link that the checks have seen
    struct kcluster_setting *goals;
    size_t goals_n, goals_cap, stored_n;
    struct klink_job *pursuit;
};

// Runs `next` when job.source is a client with these settings. Only a failover goes on without.
void kalteration_connect(struct kalteration *x, struct slice client, void (*next)(struct ktask *t));
// Fills `topics` with the mirrors that the request names. False: the job has failed.
bool kalteration_choose(struct kalteration *x);
// A mirror that has ended is remembered after the deletion of its topic.
bool kalteration_remembers(const struct kalteration *x, struct slice name);
void kalteration_obstruct(struct kalteration *x, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
void kalteration_aim(struct kalteration *x, struct slice topic, const struct klink_goal *g);
void kalteration_aim_at_named(struct kalteration *x, const struct klink_goal *g); // or at all
// Ends the action. It stores nothing in a dry run, or if there is a reason to refuse.
void kalteration_commit(struct kalteration *x, struct kconfig keys);

void kalteration_define(struct kalteration *x); // define.c: CREATE, ALTER and REVERSE

// promote.c
void kalteration_promote(struct kalteration *x);
void kalteration_fail_over(struct kalteration *x);

// rewind.c. `conf` is the link as it will be, and `other` that of the source.
void kalteration_reverse(struct kalteration *x, const struct klink_conf *conf,
                         const struct describe_links_link *other,
                         const struct metadata_response *source, void (*next)(struct ktask *t));
void kalteration_restore(struct kalteration *x);

// SPDX-License-Identifier: Apache-2.0
//
// What the files of this folder share. kpart.c passes each event to leader.c or follower.c. wait.c
// has what waits for the high watermark.
#pragma once

#include "broker/replication/partition/kpart.h"

struct kpart_action *kpart_act(struct kpart_out *out, enum kpart_action_type type);
void kpart_move_high_watermark(struct kpart *p, int64_t to, struct kpart_out *out);

// ---- leader.c
void kpart_lead(struct kpart *p, const struct kpart_event *ev, struct kpart_out *out);
void kpart_before_logged(struct kpart *p, struct mono now);
void kpart_leader_step(struct kpart *p, const struct kpart_event *ev, struct kpart_out *out);

// ---- follower.c
void kpart_follow(struct kpart *p, struct kpart_out *out);
void kpart_follower_step(struct kpart *p, const struct kpart_event *ev, struct kpart_out *out);

// ---- wait.c
void kpart_mark(struct kpart *p, int64_t bytes); // appended up to the end of the log
void kpart_wait_to_write(struct kpart *p, struct kpart_producer *w, struct kpart_out *out);
void kpart_wake(struct kpart *p, struct kpart_out *out); // after a limit has moved
void kpart_refuse_all(struct kpart *p, struct kpart_out *out);

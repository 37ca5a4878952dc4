// SPDX-License-Identifier: Apache-2.0
//
// If all replicas of a partition lose their disks and the metadata survive, an empty replica has to
// lead. Its first records would replace the backup, and the old segments would count as a lost
// history. So it takes its log from the bucket first: see enum krefill.
//
// If only __remote_log_metadata has lost records, a leader lists its segments there again.
#pragma once

#include "broker/replication/backup/backups.h"

void kbackup_refill_tick(struct kbackups *all, struct kreplica *p); // begins it, if that is due
void kbackup_refill_find(const struct kreplica *p, struct kfindings *to);

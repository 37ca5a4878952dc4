// SPDX-License-Identifier: Apache-2.0
//
// The file reeve-followed has the latest lossy epoch that a log has followed: the leader of that
// epoch, or a later one, had all records of the log. The records cannot show that, because a
// partition may be idle, and a power cut may take those of the later epochs.
//
// The functions wait for the disk.
#pragma once

#include <stdint.h>

struct plog;

int32_t plog_followed_epoch(const struct plog *log); // -1: none, or the file cannot be read
void plog_note_followed(struct plog *log, int32_t epoch);

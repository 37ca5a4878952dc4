// SPDX-License-Identifier: Apache-2.0
//
// The entry of `reeve-sim --backups`. site.h describes the world.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// Runs the seeds, and prints each failure and the totals. False: a check has failed.
bool site_run_seeds(uint64_t from, uint64_t to, bool trace);

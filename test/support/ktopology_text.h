// SPDX-License-Identifier: Apache-2.0
//
// Topologies and lists of tasks as short texts, for the tests of streams groups.
#pragma once

#include "broker/wire/kmsg.h"

// Subtopologies are separated by ";", and get the ids 0, 1 and so on. Their words are:
//
//   NAME        a source          >NAME   a repartition sink      +NAME   a changelog
//   <NAME[:N]   a repartition source, with N partitions           =       copartitions all inputs
struct streams_topology *ktopology_of_text(const char *text, struct arena *a);

// Words such as 0_2 for an active task, and s0_2 for a standby. They must be sorted.
struct streams_assignment kassignment_of_text(const char *text, struct arena *a);
const char *kassignment_text(const struct streams_assignment *v, struct arena *a);
struct streams_assignment kassignment_of_response(const struct streams_group_heartbeat_response *v);
void kassignment_report(struct streams_assignment v, struct streams_group_heartbeat_request *to);

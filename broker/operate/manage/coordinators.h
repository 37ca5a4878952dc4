// SPDX-License-Identifier: Apache-2.0
//
// Tells whether a listing of groups or transactions is complete. A broker that is down is not asked
// for its list, so only the coordinators' topic shows that something is missing.
#pragma once

#include "broker/operate/manage/manage.h"

// Why there is no listing at all. It has no code if at least one broker has responded.
const struct kfailure *kmanage_coordinators_silence(const struct kcalls *listings);

// Reads the Metadata of the coordinators' topic. `things` is "groups" or "transactions". A user who
// may not describe the topic learns of no gap.
struct kfailure kmanage_coordinators_gap(const struct kcall *c, const char *things);

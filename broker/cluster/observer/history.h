// SPDX-License-Identifier: Apache-2.0
//
// Checks that a leader continues the history that the broker has read. Offsets and epochs cannot
// show that: controllers that were restored from a backup use the same ones again.
#pragma once

#include "broker/cluster/kraft/image.h"

enum khistory { KHISTORY_UNKNOWN, KHISTORY_SAME, KHISTORY_OTHER };

// `records` are a leader's from the image's last offset on. The image must end with a batch of the
// log, which the time of its writing identifies.
enum khistory khistory_of_log(const struct kraft_image *m, struct slice records);
// A snapshot is never known to be of the same history. It is of another if a number has fallen that
// only grows: an epoch of a partition, the partitions of a topic, or the next producer id.
enum khistory khistory_of_snapshot(const struct kraft_image *m, const struct kraft_image *later);

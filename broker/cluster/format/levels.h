// SPDX-License-Identifier: Apache-2.0
//
// The levels of the features that a format chooses with --release-version and --feature.
#pragma once

#include "broker/base/features.h"

// `release` is such as 4.1, 4.1.2 or 4.0-IV1, or NULL for the newest. Each of `features` is
// NAME=LEVEL, and overrides the level of that release. Without either, f->epoch stays 0. `notes`
// gets a line for each feature without effect. False: `why` explains it.
bool kformat_levels_choose(const char *release, const char *const *features, size_t features_n,
                           struct kfeatures *f, struct buf *notes, struct buf *why);

// SPDX-License-Identifier: Apache-2.0
//
// A broker that has run with --embedded gets process.roles: its metadata move into the quorum's
// directory. They are copied, because the two places are often on different file systems.
//
//   mark the quorum's directory -> copy -> move the originals to `moved` -> remove the mark
//
// A start that finds the mark goes on from there. The quorum begins only when the originals are
// gone, so the broker cannot go back to --embedded and continue an outdated history.
#pragma once

#include "broker/cluster/format/format.h"

// Before the quorum starts. Does nothing for any other node. Logs the reason of a failure.
must_check enum err kformat_adopt(struct env *env, const struct ksettings *s,
                                  const struct kformat *f);

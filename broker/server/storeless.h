// SPDX-License-Identifier: Apache-2.0
//
// A broker without a store must not serve a tiered log. It would take the first local offset for
// the log's start, so consumers would jump, and retention would count only one tier.
#pragma once

#include "broker/server/broker.h"

// Refuses logs whose folders say that their oldest records are in a store. It logs the reason.
must_check enum err kstoreless_check_dirs(struct env *env, const struct ksettings *set,
                                          struct plog_dir *const *dirs, size_t dirs_n);
// Whether the broker can go on after this change of the metadata. If not, it logs the reason.
bool kstoreless_accepts(const struct kmetadata *meta, const struct kmetadata_delta *d);

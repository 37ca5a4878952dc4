// SPDX-License-Identifier: Apache-2.0
//
// Applies a link's own options to its mirrors: --set, --archive and the exclusions. That needs no
// source, so it also works while the link is paused, and for mirrors that have stopped. The copying
// of topics uses the same steps, with what the source has shown.
#pragma once

#include "broker/replication/link/job.h"
#include "broker/replication/link_rules/review.h"
#include "broker/replication/link_rules/settings.h"

void klink_keep_up(struct klink_job *parent);
// Returns a key that the topic's link would set back after this change, or NULL.
const char *klink_find_overwritten(const struct kmetadata *meta, const struct ktopic *t,
                                   struct kconfig after, struct arena *mem);

// ---- the steps

// Stores what klink_review() decides. The caller sets the fields about the source.
void klink_review_mirror(struct klink_job *j, const struct klink_selection *selection,
                         struct slice name, struct klink_sighting seen);
struct klink_rules klink_rules_of(const struct klink_conf *conf, struct arena *mem);
// The chosen settings that a topic lacks, or that a new one needs. `theirs` may be NULL for an
// existing topic. A value that this cluster does not take is a trouble, and sets *is_troubled.
struct kconfig klink_lacking_settings(struct klink_job *j, struct klink_rules rules,
                                      struct slice name, const struct kconfig *theirs,
                                      bool *is_troubled);
void klink_put_settings(struct ktask *t, struct slice name, struct kconfig settings,
                        struct incremental_alter_configs_request *q);
// Makes an error of this cluster a trouble. Returns whether there is one.
bool klink_is_refused(struct klink_job *j, const char *what, struct slice name, int16_t error,
                      struct slice text);

// SPDX-License-Identifier: Apache-2.0
//
// The settings, quotas, credentials, tokens and ACLs of an image as the entities of
// broker/base/update.h.
#pragma once

#include "broker/cluster/kraft/publish.h"

// Posts each entity that one of the image's changes belongs to.
void kraft_entities_post(const struct kraft_publisher *p, const struct kraft_image *m);
// Gives an update a `topic` with copies of the name and the settings, and returns that.
struct kcluster_topic *kraft_describe(struct kcluster_update *u, struct slice name,
                                      const struct kcluster_setting *settings, size_t n);

// The name of a credential's setting, such as "SCRAM-SHA-256", and its value.
const char *kraft_scram_mechanism(int8_t mechanism);
char *kraft_scram_fmt(const struct scram_record *r, struct arena *a);

// SPDX-License-Identifier: Apache-2.0
//
// process.roles, and the keys that say where the controllers are.
#pragma once

#include "broker/base/common.h"
#include "broker/base/features.h"
#include "broker/config/settings.h"

// Fills the roles, the lists of controllers and the directories of the quorum, and creates
// s->quorum without listeners. s->dirs must be filled. `why` explains an error.
must_check enum err kroles_read(struct ksettings *s, struct buf *warnings, struct buf *why);

// The entry of controller.quorum.voters for a node. NULL: there is none.
struct kcontroller *kroles_voter(const struct ksettings *s, int64_t id);

// Parses "id@host:port", or "host:port" if `has_id` is false. An IPv6 address is in brackets. The
// host is copied into `mem`; an empty one is localhost. False: the text is malformed.
bool kcontroller_parse(struct slice text, bool has_id, struct arena *mem, struct kcontroller *c);

// What the file of this node says about the common settings.
struct kcommon_file kroles_common(const struct ksettings *s);
// Whether a node without the role broker has a use for a key that has an effect on brokers.
bool kroles_is_of_controllers(const struct ksetting *k);

// ---- What depends on the mode. The parts that serve clients ask here, and do not test the keys.

// Sets metadata.version and kraft.version as clients are told them, where they turn nothing on.
struct kfeatures kroles_features(const struct ksettings *s, struct kfeatures stored);
// Whether a cluster with this stored level has not yet asked for the defaults of Kafka 4.
bool kroles_keep_defaults_3(const struct ksettings *s, int16_t metadata_version);
bool kroles_allow_segment_bytes(const struct ksettings *s, int64_t bytes); // for a topic
// Whether Kafka's Metadata calls a topic unknown while it is being created, and not leaderless.
bool kroles_call_new_topics_unknown(const struct ksettings *s);
// The listener that has this node's login at the active controller.
const struct klistener *kroles_controller_login(const struct ksettings *s);
// Why the metadata must not have a secret in clear. NULL: only nodes can read them.
const char *kroles_check_secret(const struct ksettings *s);
// Of the keys that say where the metadata are. It is stored, so it must not change with a release.
uint32_t kroles_hash_of_controllers(const struct ksettings *s);

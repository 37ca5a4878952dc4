// SPDX-License-Identifier: Apache-2.0
//
// Reads client.properties, in the spelling of Java's clients or of librdkafka. The result is a
// struct ksettings with one listener, so the readers of TLS, JAAS and OAuth are the broker's.
// kauth_init() makes the profile of the client's connections from it.
//
//   ksettings_init -> ksettings_parse -> ksettings_set -> kclient_settings_finish
#pragma once

#include "broker/config/settings.h"
#include "env.h"

struct kclient_settings {
    struct env_target *bootstrap; // all in the arena of the ksettings
    size_t bootstrap_n;
    struct env_target *routes; // the advertised addresses of reeve.via, each with its `via`
    size_t routes_n;
    const char *client_id; // NULL: not set
    int32_t timeout_ms;    // 0: not set
};

// Whether two lists of servers or routes have an address in common.
bool kclient_settings_overlap(const char *a, const char *b);
// Takes an address from such a list, and skips what is malformed. False: the list has ended.
bool kclient_settings_next_address(const char **list, struct arena *mem, struct env_target *to);
// Marks the keys that it has read as used. `warnings` gets whole lines.
must_check enum err kclient_settings_finish(struct ksettings *s, struct kclient_settings *out,
                                            struct buf *warnings, struct buf *why);

// SPDX-License-Identifier: Apache-2.0
//
// struct kown_client: a client of a Kafka cluster with an event loop of its own, for a program that
// is not a broker. The loop runs only inside kown_client_round().
#pragma once

#include "broker/config/client.h"
#include "broker/outbound/client/client.h"

struct kown_client;

// Reads client.properties (NULL: none), and then settings "key=value", which end with NULL.
// `warnings` gets whole lines. NULL: `why` has the reason.
struct kown_client *kown_client_new(const char *file, const char *const *settings,
                                    struct buf *warnings, struct buf *why);
// They may be changed before the start.
struct ksettings *kown_client_settings(struct kown_client *c);
// Checks the settings, reads certificates and keys, and does not connect yet. A timeout of 0 is
// default.api.timeout.ms, or 15 s. False: `why` has the reason.
bool kown_client_start(struct kown_client *c, int32_t timeout_ms, struct buf *warnings,
                       struct buf *why);
// Instead of the start, for a caller that wants only the checked settings.
must_check enum err kown_client_finish(struct kown_client *c, struct kclient_settings *out,
                                       struct buf *warnings, struct buf *why);
void kown_client_free(struct kown_client **c); // after ktask_fini() of all tasks; *c may be NULL
struct kclient *kown_client_get(struct kown_client *c);
// Runs one round of the loop; the arguments are those of env_uv_round().
struct pollfd;
void kown_client_round(struct kown_client *c, struct pollfd *fds, size_t n, int timeout_ms);

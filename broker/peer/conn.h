// SPDX-License-Identifier: Apache-2.0
//
// A connection to another broker, for requests of this one. There is one request at a time, and one
// who needs more has several connections.
#pragma once

#include "broker/auth/kerberos.h"
#include "broker/auth/sasl_client.h"
#include "broker/wire/api.h"
#include "env.h"

struct kpeers;

struct kpeer {
    int32_t id;
    uint64_t dial; // under way; 0: none
    uint32_t conn; // 0: none
    bool closing;  // the connection
    bool is_in;    // it is there, and this broker has authenticated if it has to
    struct ksasl_client login;
    struct kgssapi_step kerberos;
    struct kpeers *peers;
    int16_t pending_key; // key of the request without an answer; -1: none
    int16_t version;
    int32_t correlation;
    struct buf in;
    // The answer, a struct of kmsg.h that lives as long as the call. False: it makes no sense, and
    // the connection ends.
    bool (*on_response)(struct kpeer *p, int16_t key, const void *msg);
    // The connection has ended, or could not be made. There will be no answer.
    void (*on_lost)(struct kpeer *p);
};

void kpeer_fini(struct kpeer *p);
// Begins to connect to the broker `id`, unless it is not in the cluster.
void kpeer_dial(struct kpeers *peers, struct kpeer *p);
// It is connected, and the last request was answered.
bool kpeer_is_free(const struct kpeer *p);
void kpeer_request(struct kpeers *peers, struct kpeer *p, int16_t key, int16_t version,
                   const void *msg);
// The same in two steps, for a request that has to wait.
void kpeer_encode(struct buf *frame, int16_t key, int16_t version, const void *msg);
void kpeer_send(struct kpeers *peers, struct kpeer *p, struct buf *frame); // frees it
// Inside answered(): the bytes of the answer stay valid in *to, whose memory is used for the next.
void kpeer_keep_response(struct kpeer *p, struct buf *to);
// False: the event belongs to somebody else.
bool kpeer_on_event(struct kpeers *peers, struct kpeer *p, const struct env_event *ev);
// The connection is closed when `conn` is 0.
void kpeer_close(struct kpeers *peers, struct kpeer *p);

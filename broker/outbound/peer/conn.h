// SPDX-License-Identifier: Apache-2.0
//
// struct kpeer: a connection to another broker, with at most one request in flight. A user that
// needs more opens several connections.
//
// If the other broker limits the life of a login, the login is repeated before a request once most
// of that time has passed. The user does not notice it.
#pragma once

#include "broker/auth/issuer.h"
#include "broker/auth/kerberos.h"
#include "broker/auth/sasl_client.h"
#include "broker/wire/api.h"

enum kpeer_loss_kind { KPEER_CLOSED, KPEER_UNREACHED, KPEER_LOGIN_FAILED, KPEER_CONFUSED };

// Why a connection has ended.
struct kpeer_loss {
    enum kpeer_loss_kind kind;
    struct buf detail; // of KPEER_CONFUSED: a sentence without its subject
};

struct kpeer {
    struct kpeers *peers;
    const struct kdial_profile *as; // NULL: that of this node
    LIST_ENTRY(kpeer) link;
    int32_t id;
    struct env_target to; // an address; port 0: the broker `id`
    uint64_t dial;        // the id of the pending dial; 0: none
    uint32_t conn;        // 0: none
    enum err dial_error;
    bool closing;
    bool is_ready;   // connected, and authenticated if that is required
    bool is_refused; // the last login
    struct ksasl_client login;
    struct kgssapi_step kerberos;
    struct kissuer_wait token; // for the node's first token
    struct mono login_due;     // when the login is to be repeated; 0 ns: never
    struct buf held;           // the request that waits for that
    int16_t pending_key;       // the key of the request in flight; -1: none
    int16_t version;
    int32_t correlation;
    struct buf in;
    // `msg` is a struct of kmsg.h that is valid during the call. The function returns false if the
    // response is invalid, which closes the connection.
    bool (*on_response)(struct kpeer *p, int16_t key, const void *msg);
    // Instead of on_response: takes the bytes that follow the correlation id.
    bool (*on_frame)(struct kpeer *p, struct slice body);
    struct kpeer_loss *loss; // if it is set, failures go there and not to the log
    // The connection has closed, or the dial has failed. A request in flight gets no response.
    void (*on_lost)(struct kpeer *p);
    void (*before_event)(struct kpeer *p, const struct env_event *ev); // optional
};

void kpeer_init(struct kpeer *p, struct kpeers *peers); // after the owner has set its fields
void kpeer_fini(struct kpeer *p);
// Begins to connect to the broker `id`, unless it is not in the cluster.
void kpeer_dial(struct kpeer *p);
// Whether the connection is ready and has no request in flight.
bool kpeer_is_free(const struct kpeer *p);
// Whether what arrives belongs to a login, which may be a repeated one.
bool kpeer_logs_in(const struct kpeer *p);
void kpeer_request(struct kpeer *p, int16_t key, int16_t version, const void *msg);
// The same in two steps, for a request that has to wait.
void kpeer_encode(const struct kpeer *p, struct buf *frame, int16_t key, int16_t version,
                  const void *msg);
void kpeer_encode_header(const struct kpeer *p, struct buf *frame, int16_t key, int16_t version);
void kpeer_send(struct kpeer *p, struct buf *frame); // frees the frame
// Inside on_response: moves the bytes of the response to *to, and reuses the memory that *to had.
void kpeer_keep_response(struct kpeer *p, struct buf *to);
void kpeer_on_event(struct kpeer *p, const struct env_event *ev); // for kpeers_on_event()
// Begins to close the connection. `conn` becomes 0 when it is closed.
void kpeer_close(struct kpeer *p);
void kpeer_abort(struct kpeer *p); // the same, without sending what is left

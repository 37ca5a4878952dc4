// SPDX-License-Identifier: Apache-2.0
//
// struct klogin: the state of a client's authentication. Until it is complete, a connection of a
// SASL listener may send no other requests.
//
//   NEW --SaslHandshake--> AUTHENTICATING --SaslAuthenticate, up to 3 times--> COMPLETE
//                           ^  '--refused--> FAILED                               |
//                           '--------------------SaslHandshake--------------------'
//
// With connections.max.reauth.ms, and before its token expires, a client has to authenticate again
// as the same user, and with the same mechanism. A SCRAM login ends when its user loses her last
// password, but not when the password changes. A login with a delegation token lasts until the
// expiry that the token has had at the login.
#pragma once

#include "broker/auth/auth.h"
#include "broker/auth/scram.h"
#include "broker/inbound/net/request.h"

struct kmetadata_delta;

enum klogin_state { KLOGIN_NEW, KLOGIN_AUTHENTICATING, KLOGIN_COMPLETE, KLOGIN_FAILED };

struct klogin {
    enum klogin_state state;
    enum ksasl_mechanism mechanism;
    bool raw;                  // tokens have no request header, after version 0 of SaslHandshake
    char *user;                // by SASL or by the certificate; NULL: unknown
    struct slice groups;       // of its latest token, as in struct kacl_case; a copy of its own
    struct mono until;         // the deadline to authenticate again; 0 ns: none
    bool is_revoked;           // SCRAM: its user has been deleted
    bool is_of_node;           // SCRAM: another broker has used it
    bool is_by_token;          // SCRAM: with a delegation token of `user`
    struct slice token_id;     // of the present exchange, in `mem`; null: it has none
    struct slice first;        // in `mem`: the first message, once it has waited for its token
    bool proving;              // SCRAM: the server has sent its challenge
    struct slice claimed_user; // in `mem`
    struct arena mem;
    struct scram_server scram;
    bool checking;       // the last token waits for a job, or for `delay`
    struct ktimer delay; // of a refusal, or for a delegation token
    struct kgssapi_step kerberos;
    struct kissuer_wait issuer; // OAUTHBEARER: for keys with which to check `bearer`
    struct jwt_message bearer;  // in `mem`
    struct kissuer *awaited;    // what the check of `bearer` has last waited for; NULL: nothing
    bool awaits_old_fetch; // which began before the login, so perhaps before its key was published
    const char *token_error;  // which the client has been told, and has to confirm; or NULL
    int64_t token_ms;         // the rest of the token's life; 0: there is no token
    struct krequest *waiting; // the request that has brought the token; NULL if `raw`
};

void klogin_on_closed(struct kconn *c); // after its requests have left the queue
void klogin_fini(struct klogin *a);
void klogins_on_metadata(struct knet *net, const struct kmetadata_delta *d);
// Takes the user from the certificate of a new client. The connection may be closed.
void klogin_on_certificate(struct kconn *c, struct slice subject);
// Whether the client has authenticated, or need not do so.
bool klogin_is_complete(const struct kconn *c);
// Whether the client may send this request now. If not, it logs why, and the caller closes.
bool klogin_allows(struct kconn *c, const struct krequest *r);
// Handles a raw token, which may close the connection. Returns false if the frame is a request.
bool klogin_take_raw(struct kconn *c, struct slice frame);
// Takes the token of a SaslAuthenticate request, which must be in `waiting`, and responds to it.
void klogin_step(struct kconn *c, struct slice token);
void klogin_refuse(struct kconn *c, const char *why); // logs the reason

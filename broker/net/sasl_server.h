// SPDX-License-Identifier: Apache-2.0
//
// struct klogin: how far a client has come with its authentication. Before it is complete, a
// connection of a SASL listener may do nothing else.
//
//   OUT --SaslHandshake--> TALKS --SaslAuthenticate, up to 3 times--> IN
//                           ^  '--refused--> OVER                      |
//                           '--------SaslHandshake, again--------------'
//
// With connections.max.reauth.ms a client has to authenticate again in time, as the same user.
#pragma once

#include "base/mtime.h"
#include "broker/auth/kerberos.h"
#include "broker/auth/scram.h"
#include "broker/config/settings.h"

struct kconn;
struct krequest;
struct knet;

enum klogin_state { KLOGIN_NEW, KLOGIN_AUTHENTICATING, KLOGIN_COMPLETE, KLOGIN_FAILED };

struct klogin {
    enum klogin_state state;
    enum ksasl_mechanism mechanism;
    bool raw;   // tokens come without the header of a request, after version 0 of SaslHandshake
    char *user; // by SASL or by the certificate; NULL: unknown
    struct mono until; // when the client must have authenticated again; ns 0: never
    bool proving;      // SCRAM: the server has sent its challenge
    struct slice asks; // as whom; in `name`
    struct arena name;
    struct scram_server scram;
    bool checking; // GSSAPI: a job has the last token
    struct kgssapi_step kerberos;
    struct krequest *waiting; // which this request has brought, unless `raw`
};

void klogin_on_closed(struct knet *net, struct kconn *c); // after its requests have left the queue
void klogin_fini(struct klogin *a);
// A new client has shown a certificate. The connection may be closed.
void klogin_on_certificate(struct knet *net, struct kconn *c, struct slice subject);
// Whether the client may send large requests, and others than those that authenticate it.
bool klogin_is_complete(const struct knet *net, const struct kconn *c);
// The same for one request. False: the reason has been logged, and the connection must end.
bool klogin_allows(struct knet *net, const struct kconn *c, const struct krequest *r);
// Whether this frame is a token rather than a request.
bool klogin_is_raw(const struct knet *net, const struct kconn *c, struct slice frame);
// A token without the header of a request. The connection may be closed.
void klogin_on_raw(struct knet *net, struct kconn *c, struct slice token);
// Takes the token of a SaslAuthenticate request, which must be in `waiting`, and responds to it.
void klogin_step(struct knet *net, struct kconn *c, struct slice token);
void klogin_refuse(struct knet *net, struct kconn *c, const char *why); // logs why

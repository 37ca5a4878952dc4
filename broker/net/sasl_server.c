// SPDX-License-Identifier: Apache-2.0
//
// Log lines name a user only if there is such a user, because
// people type passwords into the wrong field.
#include "broker/net/sasl_server.h"

#include <openssl/crypto.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/auth/auth.h"
#include "broker/config/jaas.h"
#include "broker/config/principal_rules.h"
#include "broker/metadata/metadata.h"
#include "broker/net/net.h"
#include "sasl/digest_md5.h"

enum result { MORE, PROVED, REFUSED };

static const struct klistener *listener_of(const struct knet *net, const struct kconn *c)
{
    return &net->set->listeners[c->listener];
}

void klogin_on_closed(struct knet *net, struct kconn *c)
{
    struct klogin *a = &c->login;
    if (a->mechanism == KSASL_GSSAPI) {
        kerberos_closed(&net->auth->gssapi.talks, c->id);
    }
    if (a->waiting) {
        krequest_free(net, &a->waiting);
    }
}

void klogin_fini(struct klogin *a)
{
    mem_free(a->user);
    scram_server_fini(&a->scram);
    arena_fini(&a->name);
    *a = (struct klogin){0};
}

// ---- what a client may do

bool klogin_is_complete(const struct knet *net, const struct kconn *c)
{
    return !listener_of(net, c)->sasl.is_on || c->login.state == KLOGIN_COMPLETE;
}

static void say(struct knet *net, const struct kconn *c, const char *what)
{
    log_some(&net->env->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_of(c->peer.ip, 16)),
             "refused %s on listener %s: %s", c->ip, listener_of(net, c)->name, what);
}

bool klogin_allows(struct knet *net, const struct kconn *c, const struct krequest *r)
{
    int16_t key = r->head.key;
    bool late = c->login.until.ns && mono_diff_ms(net->env->now, c->login.until) >= 0;
    bool always =
        key == KAPI_api_versions || key == KAPI_sasl_handshake || key == KAPI_sasl_authenticate;
    if (always || (klogin_is_complete(net, c) && !late)) {
        return true;
    }
    if (c->login.state != KLOGIN_FAILED) {
        say(net, c,
            late ? "it has not authenticated again within connections.max.reauth.ms"
                 : "it has not authenticated (client: security.protocol, sasl.mechanism)");
    }
    return false;
}

void klogin_on_certificate(struct knet *net, struct kconn *c, struct slice subject)
{
    const struct klistener *l = listener_of(net, c);
    struct buf user = {0};
    if (l->sasl.is_on) {
        return;
    }
    if (kprincipal_map(l->subjects, subject, &user)) {
        c->login.user = mem_text(buf_slice(&user));
    } else {
        say(net, c,
            arena_fmt(&c->login.name, "ssl.principal.mapping.rules has no rule for %.*s",
                      SLICE_ARG(subject)));
        kconn_close(net, c);
    }
    buf_fini(&user);
}

// ---- mechanisms

// user NUL name NUL password; the first part is who the client wants to be.
static enum result step_plain(struct knet *net, struct kconn *c, struct slice token,
                              const char **why)
{
    struct slice part[3] = {SLICE_NULL};
    for (size_t i = 0; i < 3; i++) {
        const uint8_t *end = i < 2 && token.n ? memchr(token.p, 0, token.n) : NULL;
        if (i < 2 && !end) {
            *why = "its message for PLAIN is malformed";
            return REFUSED;
        }
        part[i] = slice_head(token, end ? (size_t)(end - token.p) : token.n);
        token = slice_skip(token, part[i].n + (end != NULL));
    }
    struct slice password = ksasl_password(&listener_of(net, c)->sasl, part[1]);
    if (!password.p || !part[1].n) {
        *why = "there is no such user";
        return REFUSED;
    }
    c->login.asks = arena_copy(&c->login.name, part[1]);
    *why = "wrong password";
    if (password.n != part[2].n || CRYPTO_memcmp(password.p, part[2].p, password.n) != 0) {
        return REFUSED;
    }
    *why = "a user cannot act as another one";
    return !part[0].n || slice_eq(part[0], part[1]) ? PROVED : REFUSED;
}

static enum result begin_scram(struct knet *net, struct kconn *c, struct slice token,
                               struct buf *out, const char **why)
{
    struct klogin *a = &c->login;
    enum scram_digest digest = a->mechanism == KSASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    struct scram_first first;
    struct scram_keys keys;
    char nonce[DIGEST_NONCE];
    struct slice user = scram_read_first(token, &first) ? scram_user(&first, &a->name) : SLICE_NULL;
    *why = "its first message for SCRAM is malformed";
    if (!user.p) {
        return REFUSED;
    }
    const char *path = arena_fmt(&a->name, "users/%.*s", SLICE_ARG(kentity_encode(user, &a->name)));
    struct slice stored = kentity_value(kentities_get(&net->meta->entities, slice_str(path)),
                                        ksasl_name(a->mechanism));
    *why = "there is no such user for this mechanism";
    if (!stored.p) {
        return REFUSED;
    }
    a->asks = user;
    *why = "the password that the cluster keeps is malformed";
    if (!scram_keys_read(&keys, digest, stored)) {
        return REFUSED;
    }
    kauth_nonce(net->auth, nonce);
    scram_server_begin(&a->scram, digest, &keys, &first, slice_of(nonce, sizeof(nonce)), out);
    a->proving = true;
    return MORE;
}

static enum result step_scram(struct knet *net, struct kconn *c, struct slice token,
                              struct buf *out, const char **why)
{
    struct klogin *a = &c->login;
    if (!a->proving) {
        return begin_scram(net, c, token, out, why);
    }
    bool good = scram_server_end(&a->scram, token, out);
    scram_server_fini(&a->scram);
    a->proving = false;
    *why = "wrong password";
    return good ? PROVED : REFUSED;
}

// ---- the conversation

void klogin_refuse(struct knet *net, struct kconn *c, const char *why)
{
    struct buf text = {0};
    struct slice user = c->login.asks;
    buf_fmt(&text, "%s", why);
    if (user.n) {
        buf_fmt(&text, " (%s, user %.*s)", ksasl_name(c->login.mechanism), SLICE_ARG(user));
    }
    buf_put_u8(&text, 0);
    say(net, c, (const char *)text.p);
    buf_fini(&text);
    c->login.state = KLOGIN_FAILED;
}

static void enter(struct knet *net, struct kconn *c)
{
    struct klogin *a = &c->login;
    int64_t ms = net->set->reauth_ms;
    mem_free(a->user);
    a->user = mem_text(a->asks);
    a->until = ms ? mono_add_ms(net->env->now, ms) : (struct mono){0};
    a->state = KLOGIN_COMPLETE;
}

static void answer_raw(struct knet *net, struct kconn *c, enum result result, struct slice token)
{
    c->login.raw = result == MORE;
    if (result == REFUSED) {
        kconn_close(net, c); // this version of the protocol has no other answer
    } else if (result == MORE || c->login.mechanism != KSASL_GSSAPI) {
        struct buf out = {0};
        buf_put_i32(&out, (int32_t)token.n);
        buf_put_slice(&out, token);
        net->env->ops->send(net->env, c->id, &out);
        buf_fini(&out);
    }
}

static void answer_request(struct knet *net, struct krequest *r, enum result result,
                           struct slice token)
{
    struct sasl_authenticate_response *a = krequest_make(r, &kmsg_sasl_authenticate_response, 1);
    if (result == REFUSED) {
        // The client is not told which of the two is wrong.
        a->error_code = KERR_SASL_AUTHENTICATION_FAILED;
        a->error_message =
            r->conn->login.mechanism == KSASL_GSSAPI
                ? SLICE_LIT("Authentication failed: the ticket or principal is refused")
                : SLICE_LIT("Authentication failed: wrong user name or password");
    } else {
        a->auth_bytes = arena_copy(&r->mem, token);
        a->session_lifetime_ms = result == PROVED ? net->set->reauth_ms : 0;
    }
    krequest_respond(r, a);
}

// Acts on what the mechanism has made of a token, and answers the client.
static void conclude(struct knet *net, struct kconn *c, enum result result, const char *why,
                     struct slice token)
{
    struct klogin *a = &c->login;
    struct krequest *r = a->waiting;
    a->waiting = NULL;
    if (result == PROVED && a->user && !slice_eq_str(a->asks, a->user)) {
        why = "it has authenticated again as another user";
        result = REFUSED;
    }
    if (result == PROVED) {
        enter(net, c);
    } else if (result == REFUSED) {
        klogin_refuse(net, c, why);
    }
    if (result != MORE) {
        a->asks = SLICE_NULL;
        arena_reset(&a->name);
    }
    if (r) {
        answer_request(net, r, result, token);
    } else {
        answer_raw(net, c, result, token);
    }
}

static void on_kerberos(void *owner, const struct kerberos_answer *answer)
{
    struct kconn *c = owner;
    struct knet *net = c->net;
    struct klogin *a = &c->login;
    struct buf user = {0};
    a->checking = false;
    if (c->closing) {
        return;
    }
    if (answer->result == ENV_GSS_MORE) {
        conclude(net, c, MORE, NULL, answer->text);
    } else if (answer->result == ENV_GSS_FAILED) {
        conclude(net, c, REFUSED, arena_fmt(&a->name, "Kerberos: %.*s", SLICE_ARG(answer->text)),
                 SLICE_NULL);
    } else if (kgssapi_user(net->auth, c->listener, answer->text, &user)) {
        a->asks = buf_slice(&user);
        conclude(net, c, PROVED, NULL, SLICE_LIT(""));
    } else {
        a->asks = answer->text;
        conclude(net, c, REFUSED, "sasl.kerberos.principal.to.local.rules gives it no name",
                 SLICE_NULL);
    }
    buf_fini(&user);
    kconn_on_waited(net, c);
}

void klogin_step(struct knet *net, struct kconn *c, struct slice token)
{
    if (c->login.mechanism == KSASL_GSSAPI) {
        c->login.checking = true;
        c->login.kerberos = (struct kgssapi_step){c->id, on_kerberos, c};
        kgssapi_accept(net->auth, &c->login.kerberos, c->listener, token);
        return;
    }
    struct buf out = {0};
    const char *why = NULL;
    enum result result = c->login.mechanism == KSASL_PLAIN ? step_plain(net, c, token, &why)
                                                           : step_scram(net, c, token, &out, &why);
    conclude(net, c, result, why, buf_slice(&out));
    buf_fini(&out);
}

// Clients that follow Kafka 0.9 begin with a token of GSSAPI, whose first byte begins no request.
// The last token of GSSAPI gets no answer, so a request may come while that is being checked.
bool klogin_is_raw(const struct knet *net, const struct kconn *c, struct slice frame)
{
    enum { FIRST_TOKEN_TAG = 0x60 };
    if (c->login.state == KLOGIN_NEW) {
        return listener_of(net, c)->sasl.kerberos.principal && !c->queued && frame.n &&
               frame.p[0] == FIRST_TOKEN_TAG;
    }
    return c->login.raw && !c->login.checking;
}

void klogin_on_raw(struct knet *net, struct kconn *c, struct slice token)
{
    if (c->login.state == KLOGIN_NEW) {
        c->login.state = KLOGIN_AUTHENTICATING;
        c->login.mechanism = KSASL_GSSAPI;
        c->login.raw = true;
    }
    klogin_step(net, c, token);
}

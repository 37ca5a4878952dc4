// SPDX-License-Identifier: Apache-2.0
//
// Log lines name only users that exist, because people type passwords into the wrong field.
#include "broker/inbound/net/sasl_server.h"

#include <openssl/crypto.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/base/text.h"
#include "broker/config/jaas.h"
#include "broker/config/principal_rules.h"
#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/net.h"
#include "broker/limits.h"

enum result { MORE, PROVED, REFUSED, WAITS };

static const struct klistener *listener_of(const struct kconn *c)
{
    return &c->net->set->listeners[c->listener];
}

void klogin_on_closed(struct kconn *c)
{
    struct klogin *a = &c->login;
    if (a->mechanism == KSASL_GSSAPI) {
        kgssapi_on_closed(c->net->auth, c->id);
    }
    kissuer_cancel(&a->issuer);
    kloop_cancel(c->net->loop, &a->delay);
    if (a->waiting) {
        krequest_free(&a->waiting);
    }
}

void klogin_fini(struct klogin *a)
{
    mem_free(a->user);
    ktext_drop(&a->groups);
    scram_server_fini(&a->scram);
    arena_fini(&a->mem);
}

// ---- the state of a login

bool klogin_is_complete(const struct kconn *c)
{
    return !listener_of(c)->sasl.is_on || c->login.state == KLOGIN_COMPLETE;
}

static void log_refusal(const struct kconn *c, const char *what)
{
    struct arena mem = {0};
    struct slice user = c->login.claimed_user.n ? c->login.claimed_user : slice_str(c->login.user);
    struct kevent e = {.kind = KEVENT_login_failed,
                       .address = slice_str(c->ip),
                       .object_type = SLICE_LIT("listener"),
                       .object = slice_str(listener_of(c)->name)};
    e.principal = user.n ? slice_str(arena_fmt(&mem, "User:%.*s", SLICE_ARG(user))) : SLICE_NULL;
    kevent_report_some(c->net->loop, hash_bytes(0, slice_of(c->peer.ip, 16)), e,
                       "refused %s on listener %s: %s", c->ip, listener_of(c)->name, what);
    arena_fini(&mem);
}

// ---- deleted users

// The owner of a delegation token needs no password.
static bool uses_password(const struct kconn *c)
{
    const struct klogin *a = &c->login;
    bool has_token = a->proving ? a->token_id.p != NULL : a->is_by_token;
    return listener_of(c)->sasl.is_on && !has_token &&
           (c->login.mechanism == KSASL_SCRAM_SHA_256 || c->login.mechanism == KSASL_SCRAM_SHA_512);
}

static bool has_password(const struct kentity *user)
{
    return kentity_value(user, ksasl_name(KSASL_SCRAM_SHA_256)).p ||
           kentity_value(user, ksasl_name(KSASL_SCRAM_SHA_512)).p;
}

static void log_revocation(const struct kconn *c, struct slice user)
{
    kevent_report_some(c->net->loop, 0,
                       (struct kevent){.kind = KEVENT_login_revoked,
                                       .address = slice_str(c->ip),
                                       .object_type = SLICE_LIT("user"),
                                       .object = user},
                       "closed the connection of %s on listener %s: user %.*s is deleted", c->ip,
                       listener_of(c)->name, SLICE_ARG(user));
}

// A request that has begun gets its response, because it may be this very deletion. The
// connections between brokers stay, so that an operator can undo the deletion of their user.
static void revoke(struct kconn *c, struct slice user)
{
    struct klogin *a = &c->login;
    struct slice own = a->user ? slice_str(a->user) : a->claimed_user;
    if (!uses_password(c) || c->closing || a->is_of_node || a->is_revoked || !own.p ||
        !slice_eq(own, user)) {
        return;
    }
    a->is_revoked = true;
    log_revocation(c, user);
    if (!c->queued && !c->unsent) {
        kconn_close(c);
    }
}

void klogins_on_metadata(struct knet *net, const struct kmetadata_delta *d)
{
    static const struct slice folder = SLICE_LIT("users/");
    const struct kentity *was = d->removed_entity;
    if (!was || !slice_has_prefix(was->name.name, folder) || !has_password(was) ||
        has_password(d->entity)) {
        return;
    }
    struct arena mem = {0};
    struct slice user = kentity_decode(slice_skip(was->name.name, folder.n), &mem);
    for (size_t i = 0; i < net->at_cap; i++) {
        if (net->at[i]) {
            revoke(net->at[i], user);
        }
    }
    arena_fini(&mem);
}

// A controller's listener gets no updates of the metadata, so it looks before each request.
static bool is_deleted_at_controller(const struct kconn *c, struct slice user)
{
    struct arena mem = {0};
    bool exists = kauth_credential(c->net->auth, user, ksasl_name(KSASL_SCRAM_SHA_256), &mem).p ||
                  kauth_credential(c->net->auth, user, ksasl_name(KSASL_SCRAM_SHA_512), &mem).p;
    arena_fini(&mem);
    return !exists;
}

static bool is_revoked(struct kconn *c, const struct krequest *r)
{
    struct klogin *a = &c->login;
    if (!a->user || !uses_password(c)) {
        return a->is_revoked;
    }
    if (!c->net->set->is_quorum) {
        a->is_of_node = a->is_of_node || (!a->is_revoked && kconn_is_of_node(c, r->head.client));
    } else if (r->head.key != KAPI_hello && !a->is_revoked &&
               is_deleted_at_controller(c, slice_str(a->user))) {
        a->is_revoked = true;
        log_revocation(c, slice_str(a->user));
    }
    return a->is_revoked;
}

// ---- requests

bool klogin_allows(struct kconn *c, const struct krequest *r)
{
    if (is_revoked(c, r)) {
        return false;
    }
    int16_t key = r->head.key;
    bool is_expired = c->login.until.ns && mono_diff_ms(c->net->env->now, c->login.until) >= 0;
    bool needs_no_login =
        key == KAPI_api_versions || key == KAPI_sasl_handshake || key == KAPI_sasl_authenticate;
    if (needs_no_login || (klogin_is_complete(c) && !is_expired)) {
        return true;
    }
    if (c->login.state != KLOGIN_FAILED) {
        log_refusal(c, !is_expired
                           ? "it has not authenticated (client: security.protocol, sasl.mechanism)"
                       : c->login.token_ms
                           ? "it has not authenticated again before its token expired, or within "
                             "connections.max.reauth.ms"
                           : "it has not authenticated again within connections.max.reauth.ms");
    }
    return false;
}

void klogin_on_certificate(struct kconn *c, struct slice subject)
{
    const struct klistener *l = listener_of(c);
    struct buf user = {0};
    if (l->sasl.is_on) {
        return;
    }
    if (kprincipal_map(l->subjects, subject, &user)) {
        c->login.user = mem_text(buf_slice(&user));
    } else {
        log_refusal(c, arena_fmt(&c->login.mem, "ssl.principal.mapping.rules has no rule for %.*s",
                                 SLICE_ARG(subject)));
        kconn_close(c);
    }
    buf_fini(&user);
}

// ---- mechanisms

// The token has three fields, separated by NUL: the user to act as, the user, and the password.
static enum result step_plain(struct kconn *c, struct slice token, const char **why)
{
    struct slice given = token;
    struct slice acts_as = slice_cut(&given, 0), user = slice_cut(&given, 0);
    if (token.n < acts_as.n + user.n + 2) {
        *why = "its message for PLAIN is malformed";
        return REFUSED;
    }
    struct slice password = ksasl_password(&listener_of(c)->sasl, user);
    if (!password.p || !user.n) {
        *why = "there is no such user";
        return REFUSED;
    }
    c->login.claimed_user = arena_copy(&c->login.mem, user);
    *why = "wrong password";
    if (password.n != given.n || CRYPTO_memcmp(password.p, given.p, password.n) != 0) {
        return REFUSED;
    }
    *why = "a user cannot act as another one";
    return !acts_as.n || slice_eq(acts_as, user) ? PROVED : REFUSED;
}

static bool find_user_keys(struct kconn *c, struct slice user, enum scram_digest digest,
                           struct scram_keys *keys, const char **why)
{
    struct klogin *a = &c->login;
    struct slice stored = kauth_credential(c->net->auth, user, ksasl_name(a->mechanism), &a->mem);
    a->claimed_user = stored.p ? user : SLICE_NULL;
    *why = stored.p ? "the password that the cluster keeps is malformed"
                    : "there is no such user for this mechanism";
    return stored.p && scram_keys_read(keys, digest, stored);
}

// Returns the delegation token of the exchange, if it is valid now.
static struct ktoken *find_token(struct kconn *c, const char **why)
{
    struct klogin *a = &c->login;
    struct ktoken *t = kdelegation_find(c->net->auth, a->token_id);
    a->claimed_user = t ? arena_copy(&a->mem, ktoken_user(t->r.owner)) : SLICE_NULL;
    if (!t) {
        *why = kdelegation_is_on(c->net->auth) ? "there is no such delegation token"
               : c->net->set->is_quorum        ? "a controller listener takes no delegation tokens"
                                        : "delegation tokens need delegation.token.secret.key";
        return NULL;
    }
    *why = arena_fmt(&a->mem, "the delegation token %.*s %s", SLICE_ARG(a->token_id),
                     a->claimed_user.p ? "has expired" : "is not owned by a user");
    return a->claimed_user.p && ktoken_end_ms(&t->r) > c->net->env->wall.ms ? t : NULL;
}

static void on_token_waited(void *conn)
{
    struct kconn *c = conn;
    c->login.checking = false;
    if (!c->closing) {
        klogin_step(c, c->login.first);
        kconn_on_waited(c);
    }
}

// Clients give up after a refusal, and another broker may have made the token a moment ago.
static bool awaits_token(struct kconn *c, struct slice first)
{
    struct klogin *a = &c->login;
    if (a->first.p || !kdelegation_is_on(c->net->auth) ||
        kdelegation_find(c->net->auth, a->token_id)) {
        return false;
    }
    a->first = arena_copy(&a->mem, first);
    a->checking = true;
    ktimer_init(&a->delay, on_token_waited, c);
    kloop_after(c->net->loop, &a->delay, KTOKEN_WAIT_MS);
    return true;
}

static enum result begin_scram(struct kconn *c, struct slice token, struct buf *out,
                               const char **why)
{
    struct klogin *a = &c->login;
    enum scram_digest digest = a->mechanism == KSASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    struct scram_first first;
    struct scram_keys keys;
    char nonce[DIGEST_NONCE];
    struct slice user = scram_read_first(token, &first) ? scram_user(&first, &a->mem) : SLICE_NULL;
    *why = "its first message for SCRAM is malformed";
    if (!user.p) {
        return REFUSED;
    }
    a->token_id = first.is_token ? user : SLICE_NULL;
    if (first.is_token && awaits_token(c, token)) {
        return WAITS;
    }
    struct ktoken *t = first.is_token ? find_token(c, why) : NULL;
    if (t) {
        keys = *kdelegation_keys(c->net->auth, t, digest);
    } else if (first.is_token || !find_user_keys(c, user, digest, &keys, why)) {
        return REFUSED;
    }
    kauth_nonce(c->net->auth, nonce);
    scram_server_begin(&a->scram, digest, &keys, &first, slice_of(nonce, sizeof(nonce)), out);
    a->proving = true;
    return MORE;
}

static enum result step_scram(struct kconn *c, struct slice token, struct buf *out,
                              const char **why)
{
    struct klogin *a = &c->login;
    if (!a->proving) {
        return begin_scram(c, token, out, why);
    }
    bool is_proved = scram_server_end(&a->scram, token, out);
    scram_server_fini(&a->scram);
    a->proving = false;
    if (!is_proved) {
        *why = !a->token_id.p ? "wrong password"
                              : arena_fmt(&a->mem,
                                          "wrong secret for the delegation token %.*s, or it was "
                                          "made with another delegation.token.secret.key",
                                          SLICE_ARG(a->token_id));
        return REFUSED;
    }
    const struct ktoken *t = a->token_id.p ? find_token(c, why) : NULL;
    if (a->token_id.p && !t) {
        return REFUSED;
    }
    a->is_by_token = t != NULL;
    a->token_ms = t ? ktoken_end_ms(&t->r) - c->net->env->wall.ms : 0;
    return PROVED;
}

// ---- the exchange of tokens

static void log_failed_login(struct kconn *c, const char *why)
{
    struct klogin *a = &c->login;
    if (a->claimed_user.n) {
        why = arena_fmt(&a->mem, "%s (%s, user %.*s)", why, ksasl_name(a->mechanism),
                        SLICE_ARG(a->claimed_user));
    }
    log_refusal(c, why);
    c->net->auth->failed_logins++;
}

void klogin_refuse(struct kconn *c, const char *why)
{
    if (!c->login.token_error) {
        log_failed_login(c, why);
    }
    c->login.state = KLOGIN_FAILED;
}

// 0: the login counts for ever.
static int64_t session_ms(const struct kconn *c)
{
    const int64_t century_ms = INT64_C(36500) * 86400 * 1000; // Clients count in nanoseconds, too.
    int64_t most_ms = listener_of(c)->sasl.reauth_ms[c->login.mechanism],
            token_ms = c->login.token_ms;
    int64_t ms = token_ms && (!most_ms || token_ms < most_ms) ? token_ms : most_ms;
    return ms < century_ms ? ms : century_ms;
}

// The client must not learn whether the user or the password is wrong.
static struct slice refusal_of(const struct klogin *a)
{
    if (a->mechanism == KSASL_OAUTHBEARER) {
        return a->token_error
                   ? slice_str(a->token_error)
                   : SLICE_LIT(
                         "Authentication failed: the message is malformed or names another user");
    }
    return a->mechanism == KSASL_GSSAPI
               ? SLICE_LIT("Authentication failed: the ticket or principal is refused")
               : SLICE_LIT("Authentication failed: wrong user name or password");
}

static void respond_raw(struct kconn *c, enum result result, struct slice token)
{
    c->login.raw = result == MORE;
    if (result == REFUSED) {
        kconn_close(c); // Raw tokens cannot carry an error.
    } else if (result == MORE || c->login.mechanism != KSASL_GSSAPI) {
        struct buf out = {0};
        buf_put_i32(&out, (int32_t)token.n);
        buf_put_slice(&out, token);
        c->net->env->ops->send(c->net->env, c->id, &out);
        buf_fini(&out);
    }
}

static void respond(struct kconn *c, enum result result, struct slice token)
{
    struct krequest *r = c->login.waiting;
    c->login.waiting = NULL;
    if (!r) {
        respond_raw(c, result, token);
        return;
    }
    struct sasl_authenticate_response *a = krequest_make(r, &kmsg_sasl_authenticate_response, 1);
    if (result == REFUSED) {
        a->error_code = KERR_SASL_AUTHENTICATION_FAILED;
        a->error_message = refusal_of(&r->conn->login);
    } else {
        a->auth_bytes = arena_copy(&r->mem, token);
        a->session_lifetime_ms = result == PROVED ? session_ms(r->conn) : 0;
    }
    krequest_respond(r, a);
}

static void on_delay(void *conn)
{
    struct kconn *c = conn;
    c->login.checking = false;
    respond(c, REFUSED, SLICE_NULL);
    kconn_on_waited(c);
}

// Applies the mechanism's result for a token, and responds to the client.
static void conclude(struct kconn *c, enum result result, const char *why, struct slice token)
{
    struct klogin *a = &c->login;
    if (result == PROVED && a->user && !slice_eq_str(a->claimed_user, a->user)) {
        why = "it has authenticated again as another user";
        result = REFUSED;
    }
    if (result == PROVED) {
        int64_t ms = session_ms(c);
        mem_free(a->user);
        a->user = mem_text(a->claimed_user);
        a->until = ms ? mono_add_ms(c->net->env->now, ms) : (struct mono){0};
        a->state = KLOGIN_COMPLETE;
    } else if (result == REFUSED) {
        klogin_refuse(c, why);
    }
    if (result != MORE) {
        a->claimed_user = a->token_id = a->first = SLICE_NULL;
        arena_reset(&a->mem);
    }
    if (result == REFUSED && c->net->set->refusal_delay_ms) {
        a->checking = true;
        ktimer_init(&a->delay, on_delay, c);
        kloop_after(c->net->loop, &a->delay, c->net->set->refusal_delay_ms);
    } else {
        respond(c, result, token);
    }
}

// ---- GSSAPI

static void on_kerberos(void *owner, const struct kerberos_answer *step)
{
    struct kconn *c = owner;
    struct klogin *a = &c->login;
    struct buf user = {0};
    a->checking = false;
    if (c->closing) {
        return;
    }
    if (step->result == ENV_GSS_MORE) {
        conclude(c, MORE, NULL, step->text);
    } else if (step->result == ENV_GSS_FAILED) {
        conclude(c, REFUSED, arena_fmt(&a->mem, "Kerberos: %.*s", SLICE_ARG(step->text)),
                 SLICE_NULL);
    } else if (kgssapi_user(c->net->auth, c->listener, step->text, &user)) {
        a->claimed_user = buf_slice(&user);
        conclude(c, PROVED, NULL, SLICE_LIT(""));
    } else {
        a->claimed_user = step->text;
        conclude(c, REFUSED, "sasl.kerberos.principal.to.local.rules gives it no name", SLICE_NULL);
    }
    buf_fini(&user);
    kconn_on_waited(c);
}

// ---- OAUTHBEARER

// Clients give up after a refusal, but try again after a disconnect.
static void drop_unchecked(struct kconn *c, const char *why)
{
    log_refusal(c, why);
    c->login.checking = true;
    kconn_close(c);
}

static void on_issuer(void *owner);

// Returns whether the login waits, or has been dropped.
static bool awaits_issuer(struct kconn *c, const struct jwt *t)
{
    struct klogin *a = &c->login;
    struct kissuer *keys = c->net->auth->issuers[c->listener];
    struct kissuer *own = c->net->auth->issuers[KAUTH_OWN_TOKEN];
    // A controller recognises other nodes by the user of its own token.
    bool needs_own =
        !t->refusal && c->net->set->is_quorum && own && !own->now.token.p && a->awaited != own;
    if (t->lacks_key && a->awaited && keys->failures) {
        drop_unchecked(
            c, arena_fmt(&a->mem, "its token cannot be checked while %s fails", keys->place->key));
        return true;
    }
    if (!needs_own && (!t->lacks_key || (a->awaited && !a->awaits_old_fetch))) {
        return false;
    }
    a->checking = true;
    a->awaits_old_fetch = !a->awaited && keys && keys->is_running;
    a->awaited = needs_own ? own : keys;
    a->issuer = (struct kissuer_wait){.done = on_issuer, .owner = c};
    if (!kissuer_await(a->awaited, &a->issuer)) {
        drop_unchecked(c, "too many logins wait for keys (" KLIMIT_NAME(WAITING_LOGINS) ")");
    }
    return true;
}

// The token of another user gives no groups to the requests that are still in progress.
static void take_groups(struct kconn *c, struct slice groups)
{
    struct klogin *a = &c->login;
    if (a->user && (!slice_eq_str(a->claimed_user, a->user) || slice_eq(a->groups, groups))) {
        return;
    }
    if (a->user) {
        kauthorizer_on_other_groups(c->net->auth);
    }
    ktext_set(&a->groups, groups);
}

// RFC 7628, 3.2.2: a refusal is first sent as a challenge.
static void check_bearer(struct kconn *c)
{
    struct klogin *a = &c->login;
    struct arena mem = {0};
    struct jwt t = kauth_check_token(c->net->auth, c->listener, a->bearer.token, &mem);
    a->claimed_user = arena_copy(&a->mem, t.user);
    if (awaits_issuer(c, &t)) {
        a->bearer.token = arena_copy(&a->mem, a->bearer.token);
    } else if (t.refusal) {
        log_failed_login(c, t.refusal);
        a->token_error = jwt_error_of(listener_of(c)->sasl.oauth, &t);
        conclude(c, MORE, NULL, slice_str(a->token_error));
    } else if (a->bearer.acts_as.n && !slice_eq(a->bearer.acts_as, a->claimed_user)) {
        conclude(c, REFUSED, "a user cannot act as another one", SLICE_NULL);
    } else {
        a->token_ms = jwt_life_ms(listener_of(c)->sasl.oauth, &t, c->net->env->wall);
        take_groups(c, t.groups);
        conclude(c, PROVED, NULL, SLICE_LIT(""));
    }
    arena_fini(&mem);
}

static void on_issuer(void *owner)
{
    struct kconn *c = owner;
    c->login.checking = false;
    if (!c->closing) {
        check_bearer(c);
        kconn_on_waited(c);
    }
}

static void step_oauth(struct kconn *c, struct slice message)
{
    struct klogin *a = &c->login;
    a->awaited = NULL;
    if (a->token_error || !jwt_message_read(message, &a->bearer, &a->mem)) {
        conclude(c, REFUSED, "its message for OAUTHBEARER is malformed", SLICE_NULL);
    } else {
        check_bearer(c);
    }
}

// ---- all mechanisms

void klogin_step(struct kconn *c, struct slice token)
{
    if (c->login.mechanism == KSASL_OAUTHBEARER) {
        step_oauth(c, token);
        return;
    }
    if (c->login.mechanism == KSASL_GSSAPI) {
        c->login.checking = true;
        c->login.kerberos = (struct kgssapi_step){c->id, on_kerberos, c};
        kgssapi_accept(c->net->auth, &c->login.kerberos, c->listener, token);
        return;
    }
    struct buf out = {0};
    const char *why = NULL;
    enum result result = c->login.mechanism == KSASL_PLAIN ? step_plain(c, token, &why)
                                                           : step_scram(c, token, &out, &why);
    if (result != WAITS) {
        conclude(c, result, why, buf_slice(&out));
    }
    buf_fini(&out);
}

// Clients of Kafka 0.9 begin with a GSSAPI token, whose first byte cannot begin a request. The last
// GSSAPI token gets no response, so a request may arrive while that token is being checked.
bool klogin_take_raw(struct kconn *c, struct slice frame)
{
    enum { FIRST_TOKEN_TAG = 0x60 };
    struct klogin *a = &c->login;
    if (a->state == KLOGIN_NEW && listener_of(c)->sasl.kerberos.principal && !c->queued &&
        frame.n && frame.p[0] == FIRST_TOKEN_TAG) {
        a->state = KLOGIN_AUTHENTICATING;
        a->mechanism = KSASL_GSSAPI;
        a->raw = true;
    }
    if (!a->raw || a->checking) {
        return false;
    }
    klogin_step(c, frame);
    return true;
}

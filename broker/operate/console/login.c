// SPDX-License-Identifier: Apache-2.0
//
// Log lines name only users that exist, because people type passwords into the wrong field.
#include "broker/operate/console/login.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/log_rate.h"
#include "broker/auth/scram.h"
#include "broker/config/jaas.h"
#include "broker/config/principal_rules.h"
#include "broker/inbound/net/admission.h"
#include "broker/limits.h"
#include "broker/operate/console/parts.h"
#include "reeve/release.h"

enum {
    ID_BYTES = 30,
    ID_TEXT = ID_BYTES / 3 * 4,
    ACCOUNTS = 1024,
    ATTEMPT_MS = 2000, // An address may fail once in this time, after KLIMIT_CONSOLE_LOGINS.
    CHECKS_MAX = 4,    // side by side
};

// What a login has proved.
struct proof {
    enum ksasl_mechanism mechanism;
    struct slice user;
    struct slice credential; // the stored keys of SCRAM, or the token
    uint64_t keys;           // the hash of the issuer's keys with which the token was checked
    int64_t life_ms;
    struct slice groups; // of the token
};

struct kconsole_session {
    char id[ID_TEXT];
    struct proof proof;
    struct mono ends, used;
    struct arena mem;
};

// The job that checks a password against SCRAM's keys, of up to two mechanisms.
struct kpassword_check {
    struct env_job job; // first
    LIST_ENTRY(kpassword_check) link;
    uint32_t conn;
    bool has_left; // the browser
    struct net_addr peer;
    struct buf password;
    struct slice user, stored[2]; // by enum scram_digest; null: she has none
    bool exists;
    int match; // the digest whose keys match, or -1
    struct arena mem;
};

static const enum ksasl_mechanism scrams[] = {
    [SCRAM_SHA_256] = KSASL_SCRAM_SHA_256, [SCRAM_SHA_512] = KSASL_SCRAM_SHA_512};

static const struct klistener *listener_of(const struct kconsole *c)
{
    return &c->set->listeners[c->set->console.logins];
}

static bool offers(const struct kconsole *c, enum ksasl_mechanism m)
{
    return listener_of(c)->sasl.is_on && listener_of(c)->sasl.mechanisms & 1U << m;
}

static bool offers_passwords(const struct kconsole *c)
{
    return offers(c, KSASL_PLAIN) || offers(c, KSASL_SCRAM_SHA_256) ||
           offers(c, KSASL_SCRAM_SHA_512);
}

static struct kissuer *issuer_of(const struct kconsole *c)
{
    return c->auth->issuers[c->set->console.logins];
}

static struct jwt check_token(const struct kconsole *c, struct slice token, struct arena *mem)
{
    return kauth_check_token(c->auth, c->set->console.logins, token, mem);
}

// Unsigned tokens have no keys.
static uint64_t hash_of_keys(const struct kconsole *c)
{
    return issuer_of(c) ? issuer_of(c)->now.hash : 0;
}

// ---- sessions

static void end_session(struct kconsole_logins *l, size_t i)
{
    arena_fini(&l->v[i]->mem);
    mem_free(l->v[i]);
    memmove(l->v + i, l->v + i + 1, (--l->n - i) * sizeof(struct kconsole_session *));
}

static bool has_expired(const struct kconsole *c, const struct kconsole_session *s)
{
    return c->env->now.ns >= s->ends.ns ||
           mono_diff_ms(c->env->now, s->used) >= KLIMIT_CONSOLE_IDLE_MS;
}

static bool still_holds(const struct kconsole *c, struct proof *p)
{
    struct arena mem = {0};
    bool holds = true;
    if (p->mechanism == KSASL_OAUTHBEARER && p->keys != hash_of_keys(c)) {
        holds = !check_token(c, p->credential, &mem).refusal;
        p->keys = hash_of_keys(c);
    } else if (p->mechanism == KSASL_SCRAM_SHA_256 || p->mechanism == KSASL_SCRAM_SHA_512) {
        holds = slice_eq(p->credential,
                         kauth_credential(c->auth, p->user, ksasl_name(p->mechanism), &mem));
    }
    arena_fini(&mem);
    return holds;
}

// The index of a request's session, or l->n.
static size_t find_session(const struct kconsole_logins *l, const struct http_request *r)
{
    const struct slice scheme = SLICE_LIT("Bearer "), given = r->fields->authorization;
    size_t i = slice_has_prefix(given, scheme) && given.n == scheme.n + ID_TEXT ? 0 : l->n;
    while (i < l->n && CRYPTO_memcmp(l->v[i]->id, given.p + scheme.n, ID_TEXT) != 0) {
        i++;
    }
    return i;
}

// A user who logs in again and again displaces only her own sessions.
static void make_room(struct kconsole *c, struct slice user)
{
    struct kconsole_logins *l = &c->logins;
    size_t own = 0;
    for (size_t i = l->n; i-- > 0;) {
        if (has_expired(c, l->v[i]) ||
            (slice_eq(l->v[i]->proof.user, user) && ++own >= KLIMIT_CONSOLE_USER_SESSIONS)) {
            end_session(l, i);
        }
    }
    if (l->n == KLIMIT_CONSOLE_SESSIONS) {
        end_session(l, 0);
    }
}

void kconsole_make_secret(struct kconsole_logins *l, uint8_t to[KCONSOLE_SECRET_BYTES])
{
    uint8_t count[8];
    be64_put(count, ++l->made);
    bool ok = EVP_Q_mac(NULL, "HMAC", NULL, "SHA256", NULL, l->secret, sizeof(l->secret), count,
                        sizeof(count), to, KCONSOLE_SECRET_BYTES, NULL) != NULL;
    must(ok);
}

static void make_id(struct kconsole_logins *l, char id[ID_TEXT])
{
    uint8_t secret[KCONSOLE_SECRET_BYTES];
    kconsole_make_secret(l, secret);
    base64_encode(id, slice_of(secret, ID_BYTES));
}

bool kconsole_identify(struct kconsole *c, const struct http_request *r, struct buf *user,
                       struct slice *groups)
{
    struct kconsole_logins *l = &c->logins;
    *groups = SLICE_NULL;
    if (!c->set->console.has_logins) {
        buf_fmt(user, "ANONYMOUS");
        return true;
    }
    if (!listener_of(c)->sasl.is_on) {
        return r->subject.p && kprincipal_map(listener_of(c)->subjects, r->subject, user);
    }
    size_t i = find_session(l, r);
    if (i == l->n) {
        return false;
    }
    if (has_expired(c, l->v[i]) || !still_holds(c, &l->v[i]->proof)) {
        end_session(l, i);
        return false;
    }
    l->v[i]->used = c->env->now;
    buf_put_slice(user, l->v[i]->proof.user);
    *groups = l->v[i]->proof.groups;
    return true;
}

void kconsole_tell_session(struct kconsole *c, const struct http_request *r)
{
    static const char *const accesses[] = {
        [KCONSOLE_READ] = "read", [KCONSOLE_EDIT] = "edit", [KCONSOLE_ALL] = "all"};
    const struct kconsole_settings *s = &c->set->console;
    struct buf user = {0}, body = {0};
    struct json j = {.b = &body, .compact = true};
    bool is_known = kconsole_identify(c, r, &user, &(struct slice){0});
    const char *logins[] = {offers_passwords(c) ? "password" : NULL,
                            offers(c, KSASL_OAUTHBEARER) ? "token" : NULL,
                            s->has_logins && !listener_of(c)->sasl.is_on ? "certificate" : NULL};
    json_begin_object(&j, NULL);
    json_int(&j, "node", c->meta->self.id);
    json_text(&j, "version", SLICE_LIT(REEVE_VERSION));
    json_text_or_null(&j, "user", is_known && s->has_logins ? buf_slice(&user) : SLICE_NULL);
    json_text(&j, "cluster_name", slice_str(c->set->console_name));
    json_text_or_null(&j, "cluster_id", slice_str(is_known ? c->meta->self.cluster_id : NULL));
    json_text(&j, "access", slice_str(accesses[s->access]));
    json_bool(&j, "needs_login", !is_known);
    json_begin_array(&j, "logins");
    for (size_t i = 0; i < sizeof(logins) / sizeof(*logins) && !s->closed; i++) {
        if (logins[i]) {
            json_text(&j, NULL, slice_str(logins[i]));
        }
    }
    json_array_end(&j);
    json_text_or_null(&j, "closed", slice_str(s->closed));
    json_object_end(&j);
    kconsole_respond(c, r->conn, buf_slice(&body));
    buf_fini(&user);
    buf_fini(&body);
}

void kconsole_log_out(struct kconsole *c, const struct http_request *r)
{
    size_t i = find_session(&c->logins, r);
    if (i < c->logins.n) {
        end_session(&c->logins, i);
    }
    kconsole_respond(c, r->conn, SLICE_LIT("{}"));
}

// ---- the result of a login

// One machine can have a whole /64 of IPv6.
static struct kaccount *attempts_of(struct kconsole *c, const struct net_addr *peer)
{
    struct kconsole_logins *l = &c->logins;
    if (!l->attempts) {
        l->attempts = mem_zalloc(ACCOUNTS * sizeof(*l->attempts));
    }
    uint64_t hash = hash_bytes(c->env->seed, slice_of(peer->ip, peer->family == 4 ? 4 : 8));
    struct kaccount *a = &l->attempts[hash % ACCOUNTS];
    a->rate = 1000 / (double)ATTEMPT_MS;
    return a;
}

static void admit(struct kconsole *c, uint32_t conn, const struct proof *p)
{
    struct kconsole_logins *l = &c->logins;
    struct kconsole_session *s = mem_zalloc(sizeof(*s));
    bool ends_early = p->life_ms && p->life_ms < KLIMIT_CONSOLE_SESSION_MS;
    s->proof = *p;
    s->proof.user = arena_copy(&s->mem, p->user);
    s->proof.credential = arena_copy(&s->mem, p->credential);
    s->proof.groups = arena_copy(&s->mem, p->groups);
    s->used = c->env->now;
    s->ends = mono_add_ms(s->used, ends_early ? p->life_ms : KLIMIT_CONSOLE_SESSION_MS);
    make_id(l, s->id);
    make_room(c, p->user);
    mem_grow((void **)&l->v, &l->cap, l->n + 1, sizeof(struct kconsole_session *));
    l->v[l->n++] = s;

    struct buf body = {0};
    struct json j = {.b = &body, .compact = true};
    json_begin_object(&j, NULL);
    json_text(&j, "session", slice_of(s->id, ID_TEXT));
    json_text(&j, "user", p->user);
    json_object_end(&j);
    kconsole_respond(c, conn, buf_slice(&body));
    buf_fini(&body);
}

static void count_failure(struct kconsole *c, const struct net_addr *peer, const char *why,
                          struct slice user)
{
    char ip[KADDRESS_TEXT];
    kaddress_fmt(peer, ip);
    log_some(&c->env->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_str(ip)),
             "refused %s at the console: %s%s%.*s", ip, why, user.n ? " for user " : "",
             SLICE_ARG(user));
    c->auth->failed_logins++;
    kaccount_owe(attempts_of(c, peer), c->env->now, 1);
}

// The browser must not learn whether the user or the password is wrong.
static void refuse_password(struct kconsole *c, uint32_t conn)
{
    kconsole_refuse(c, conn, 401, KERR_SASL_AUTHENTICATION_FAILED, "wrong user name or password");
}

// ---- passwords

// An unknown user takes as long as a usual one.
static void run_check(struct env_job *job)
{
    struct kpassword_check *k = (struct kpassword_check *)job;
    struct scram_keys keys;
    uint8_t unused[SCRAM_KEY_MAX];
    for (int d = SCRAM_SHA_256; d <= SCRAM_SHA_512 && k->match < 0; d++) {
        if (scram_keys_read(&keys, (enum scram_digest)d, k->stored[d]) &&
            scram_keys_match(&keys, (enum scram_digest)d, buf_slice(&k->password))) {
            k->match = d;
        }
    }
    if (!k->stored[SCRAM_SHA_256].p && !k->stored[SCRAM_SHA_512].p) {
        scram_salt_password(SCRAM_SHA_256, buf_slice(&k->password), k->user, SCRAM_ITERATIONS_MIN,
                            unused);
    }
}

bool kconsole_on_job(struct kconsole *c, struct env_job *job)
{
    struct kpassword_check *k = (struct kpassword_check *)job;
    if (job->run != run_check) {
        return false;
    }
    LIST_REMOVE(k, link);
    if (k->match < 0) {
        count_failure(c, &k->peer, k->exists ? "wrong password" : "there is no such user",
                      k->exists ? k->user : SLICE_NULL);
    }
    if (!k->has_left && k->match < 0) {
        refuse_password(c, k->conn);
    } else if (!k->has_left) {
        admit(c, k->conn,
              &(struct proof){.mechanism = scrams[k->match],
                              .user = k->user,
                              .credential = k->stored[k->match]});
    }
    OPENSSL_cleanse(k->password.p, k->password.n);
    buf_fini(&k->password);
    arena_fini(&k->mem);
    mem_free(k);
    return true;
}

static void begin_check(struct kconsole *c, const struct http_request *r, struct slice user,
                        struct slice password, bool exists)
{
    struct kpassword_check *k = mem_alloc(sizeof(*k));
    *k = (struct kpassword_check){
        .job.run = run_check, .conn = r->conn, .peer = r->peer, .exists = exists, .match = -1};
    k->user = arena_copy(&k->mem, user);
    buf_put_slice(&k->password, password);
    for (int d = SCRAM_SHA_256; d <= SCRAM_SHA_512; d++) {
        if (offers(c, scrams[d])) {
            k->stored[d] = arena_copy(
                &k->mem, kauth_credential(c->auth, user, ksasl_name(scrams[d]), &k->mem));
            k->exists |= k->stored[d].p != NULL;
        }
    }
    LIST_INSERT_HEAD(&c->logins.checks, k, link);
    c->env->ops->spawn(c->env, ENV_WORK_COMPUTE, &k->job);
}

static void take_password(struct kconsole *c, const struct http_request *r, struct slice user,
                          struct slice password)
{
    struct slice plain =
        offers(c, KSASL_PLAIN) ? ksasl_password(&listener_of(c)->sasl, user) : SLICE_NULL;
    if (!user.n || user.n > KCONSOLE_LOGIN_TEXT_MAX || !password.n ||
        password.n > KCONSOLE_LOGIN_TEXT_MAX) {
        kconsole_refuse(c, r->conn, 400, 0, "a user name and a password have 1 to 1,024 bytes");
    } else if (plain.n == password.n && CRYPTO_memcmp(plain.p, password.p, plain.n) == 0) {
        admit(c, r->conn, &(struct proof){.mechanism = KSASL_PLAIN, .user = user});
    } else if (offers(c, KSASL_SCRAM_SHA_256) || offers(c, KSASL_SCRAM_SHA_512)) {
        begin_check(c, r, user, password, plain.p != NULL);
    } else {
        count_failure(c, &r->peer, plain.p ? "wrong password" : "there is no such user",
                      plain.p ? user : SLICE_NULL);
        refuse_password(c, r->conn);
    }
}

// ---- tokens

static void take_token(struct kconsole *c, const struct http_request *r, struct slice token)
{
    struct arena mem = {0};
    struct jwt t = check_token(c, token, &mem);
    if (t.lacks_key) {
        kissuer_want(issuer_of(c));
    }
    if (t.refusal) {
        count_failure(c, &r->peer, t.refusal, t.user);
        kconsole_refuse(c, r->conn, 401, KERR_SASL_AUTHENTICATION_FAILED,
                        t.lacks_key ? "the token's key is unknown; if it is new, try again"
                                    : "the token is refused, and the broker's log says why");
    } else {
        int64_t life_ms = jwt_life_ms(listener_of(c)->sasl.oauth, &t, c->env->wall);
        admit(c, r->conn,
              &(struct proof){KSASL_OAUTHBEARER, t.user, token, hash_of_keys(c),
                              life_ms > 0 ? life_ms : 1, t.groups});
    }
    arena_fini(&mem);
}

// ---- all logins

// Checks that still run count as failures, or many connections could each try a password.
static bool must_wait(struct kconsole *c, const struct net_addr *peer)
{
    struct kaccount *own = attempts_of(c, peer);
    int32_t all = 0, left = KLIMIT_CONSOLE_LOGINS - 1;
    const struct kpassword_check *k;
    LIST_FOREACH (k, &c->logins.checks, link) {
        all++;
        left -= attempts_of(c, &k->peer) == own;
    }
    return all == CHECKS_MAX || kaccount_wait_ms(own, c->env->now, left * ATTEMPT_MS, 1) > 0;
}

void kconsole_log_in(struct kconsole *c, const struct http_request *r)
{
    struct buf user = {0}, password = {0}, token = {0};
    if (r->body.n > KLIMIT_LOGIN_REQUEST_BYTES) {
        kconsole_refuse(c, r->conn, 413, 0,
                        "the login is too long (" KLIMIT_NAME(LOGIN_REQUEST_BYTES) ")");
        return;
    }
    bool has_token = http_param(r->body, "token", &token) && token.n;
    if (has_token ? !offers(c, KSASL_OAUTHBEARER) : !offers_passwords(c)) {
        kconsole_refuse(c, r->conn, 400, 0, "the console does not have this kind of login");
    } else if (must_wait(c, &r->peer)) {
        kconsole_refuse(c, r->conn, 429, 0, "there were too many logins; wait a few seconds");
    } else if (has_token) {
        take_token(c, r, slice_trim(buf_slice(&token)));
    } else if (http_param(r->body, "user", &user) && http_param(r->body, "password", &password)) {
        take_password(c, r, buf_slice(&user), buf_slice(&password));
    } else {
        kconsole_refuse(c, r->conn, 400, 0, "a login needs a user and a password");
    }
    buf_fini(&user);
    buf_fini(&password);
    buf_fini(&token);
}

void kconsole_logins_on_closed(struct kconsole *c, uint32_t conn)
{
    struct kpassword_check *k;
    LIST_FOREACH (k, &c->logins.checks, link) {
        k->has_left |= k->conn == conn;
    }
}

void kconsole_logins_fini(struct kconsole_logins *l)
{
    while (l->n) {
        end_session(l, l->n - 1);
    }
    mem_free(l->v);
    mem_free(l->attempts);
}

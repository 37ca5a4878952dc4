// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/jwt.h"

#include <jansson.h>

#include "base/slice_text.h"
#include "broker/auth/auth.h"
#include "broker/limits.h"

// A later end counts as this one, so that sums of times do not overflow. It is in the year 2255.
static const double SECONDS_MAX = 9e9;

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

// ---- the parts of a token

struct parts {
    struct slice header, claims, signature; // as base64url
    struct slice message;                   // what is signed
};

static const char *split(struct slice token, struct parts *p)
{
    if (token.n > KLIMIT_TOKEN_BYTES) {
        return "the token is too large (" KLIMIT_NAME(TOKEN_BYTES) ")";
    }
    p->signature = token;
    p->header = slice_cut(&p->signature, '.');
    p->claims = slice_cut(&p->signature, '.');
    if (!p->header.n || !p->claims.n ||
        (p->signature.n && memchr(p->signature.p, '.', p->signature.n))) {
        return "the token is no signed JWT; the issuer may give opaque or encrypted ones";
    }
    p->message = slice_head(token, p->header.n + 1 + p->claims.n);
    return p->signature.n ? NULL : "the token is not signed";
}

// With a member twice, the issuer and this broker might not read the same. NULL: no object.
static json_t *object_of(struct slice part, struct arena *mem)
{
    struct slice text = jwks_mend_json(jwks_decode(part, mem), mem);
    size_t flags = JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL;
    json_t *j = text.n ? json_loadb((const char *)text.p, text.n, flags, NULL) : NULL;
    if (!json_is_object(j)) {
        json_decref(j);
        return NULL;
    }
    return j;
}

// A member that is null counts as missing.
static const json_t *member(const json_t *object, const char *name)
{
    const json_t *j = json_object_get(object, name);
    return json_is_null(j) ? NULL : j;
}

static void check_signature(const struct jwks *keys, const struct parts *p, struct jwt *t,
                            struct arena *mem)
{
    static const char *const refusals[] = {
        [JWKS_BAD_ALGORITHM] = "the token's algorithm is not RS*, PS*, ES* or EdDSA",
        [JWKS_UNFIT_KEY] = "the token's algorithm is not that of its key",
        [JWKS_BAD_SIGNATURE] = "the token's signature is wrong",
        [JWKS_UNKNOWN_KEY] = "no key of sasl.oauthbearer.jwks.endpoint.url has signed the token"};
    json_t *header = object_of(p->header, mem);
    const char *algorithm = json_string_value(member(header, "alg"));
    const json_t *id = member(header, "kid");
    if (!algorithm || (id && !json_is_string(id))) {
        t->refusal = "the token's header is malformed";
    } else if (member(header, "crit")) {
        t->refusal = "the token's header asks for an extension (crit)";
    } else {
        const char *names[JWKS_NAMES];
        for (size_t i = 0; i < JWKS_NAMES; i++) {
            names[i] = json_string_value(member(header, jwks_name_members[i]));
        }
        enum jwks_verdict v =
            jwks_verify(keys, algorithm, names, p->message, jwks_decode(p->signature, mem));
        t->refusal = refusals[v];
        t->lacks_key = v == JWKS_UNKNOWN_KEY;
    }
    json_decref(header);
}

// ---- claims

// Kafka cuts blanks off the name. Then a user who may choose "admin " would be "admin".
static bool is_user(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] < ' ' || name.p[i] == 0x7f) {
            return false;
        }
    }
    return name.n && slice_trim(name).n == name.n;
}

// False: it is missing, negative, or no number.
static bool read_time(const json_t *claims, const char *name, int64_t *ms)
{
    const json_t *j = member(claims, name);
    double s = json_number_value(j);
    *ms = s > 0 ? (int64_t)(s < SECONDS_MAX ? s : SECONDS_MAX) * 1000 : 0;
    return json_is_number(j) && s >= 0;
}

static const char *read_user_and_end(const struct koauth_settings *o, const json_t *claims,
                                     struct jwt *t, struct arena *mem)
{
    struct slice user = slice_str(json_string_value(member(claims, o->subject_claim)));
    if (!claims) {
        return "the token's claims are malformed";
    }
    if (user.n > KLIMIT_TOKEN_USER_BYTES) {
        return "the token's user is too long (" KLIMIT_NAME(TOKEN_USER_BYTES) ")";
    }
    if (!is_user(user)) {
        return "the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name";
    }
    t->user = arena_copy(mem, user);
    return read_time(claims, "exp", &t->expires.ms) ? NULL : "the token has no valid claim exp";
}

static const char *check_times(const struct koauth_settings *o, const json_t *claims,
                               struct wall expires, struct wall now)
{
    int64_t issued_ms, begins_ms, skew_ms = o->skew_s * 1000;
    if (!read_time(claims, "iat", &issued_ms)) {
        return "the token has no valid claim iat";
    }
    if (!read_time(claims, "nbf", &begins_ms) && member(claims, "nbf")) {
        return "the token has no valid claim nbf";
    }
    return now.ms >= expires.ms + skew_ms                     ? "the token has expired"
           : now.ms + skew_ms < begins_ms                     ? "the token is not valid yet"
           : expires.ms < issued_ms || expires.ms < begins_ms ? "the token ends before it begins"
                                                              : NULL;
}

static bool is_expected(const char *audiences, const json_t *audience)
{
    struct slice name = slice_str(json_string_value(audience));
    for (struct slice rest = slice_str(audiences); rest.n && name.n;) {
        if (slice_eq(ksetting_next_word(&rest, ','), name)) {
            return true;
        }
    }
    return false;
}

static const char *check_parties(const struct koauth_settings *o, const json_t *claims)
{
    const json_t *audience = member(claims, "aud");
    bool is_for_us = !*o->audiences || is_expected(o->audiences, audience);
    for (size_t i = 0; i < json_array_size(audience) && !is_for_us; i++) {
        is_for_us = is_expected(o->audiences, json_array_get(audience, i));
    }
    struct slice issuer = slice_str(json_string_value(member(claims, "iss")));
    if (*o->issuer && !slice_eq_str(issuer, o->issuer)) {
        return "the token's claim iss is not sasl.oauthbearer.expected.issuer";
    }
    return is_for_us ? NULL : "the token's claim aud is not in sasl.oauthbearer.expected.audience";
}

// The claims are read only after the signature is known to be right.
struct jwt jwt_check(const struct koauth_settings *o, const struct jwks *keys, struct slice token,
                     struct wall now, struct arena *mem)
{
    struct parts p;
    struct jwt t = {.refusal = split(token, &p)};
    if (!t.refusal) {
        check_signature(keys, &p, &t, mem);
    }
    if (t.refusal) {
        return t;
    }
    json_t *claims = object_of(p.claims, mem);
    t.refusal = read_user_and_end(o, claims, &t, mem);
    t.refusal = t.refusal ? t.refusal : check_parties(o, claims);
    t.refusal = t.refusal ? t.refusal : check_times(o, claims, t.expires, now);
    json_decref(claims);
    return t;
}

// RFC 6750, 2.1.
static bool is_bearer_token(struct slice token)
{
    while (token.n && token.p[token.n - 1] == '=') {
        token.n--;
    }
    for (size_t i = 0; i < token.n; i++) {
        uint8_t c = token.p[i];
        if (!is_letter(c) && (c < '0' || c > '9') && (!c || !strchr("-._~+/", c))) {
            return false;
        }
    }
    return token.n > 0;
}

int64_t jwt_life_ms(const struct koauth_settings *o, const struct jwt *t, struct wall now)
{
    int64_t ms = t->expires.ms - now.ms;
    return ms > 0 ? ms : ms + o->skew_s * 1000;
}

struct jwt jwt_peek(const struct koauth_settings *o, struct slice token, struct arena *mem)
{
    struct parts p;
    struct jwt t = {.refusal = is_bearer_token(token) ? split(token, &p) : "it is no token"};
    if (!t.refusal) {
        json_t *claims = object_of(p.claims, mem);
        t.refusal = read_user_and_end(o, claims, &t, mem);
        json_decref(claims);
    }
    if (o->may_be_opaque && is_bearer_token(token) && token.n <= KLIMIT_TOKEN_BYTES) {
        t.refusal = NULL;
    }
    return t;
}

// ---- the message: "n,[a=USER]," 1 (KEY=VALUE 1)* 1

static bool read_acts_as(struct slice text, struct slice *name, struct arena *mem)
{
    if (text.n > 2 + 3 * (size_t)KLIMIT_TOKEN_USER_BYTES ||
        (text.n && (text.n < 3 || !slice_has_prefix(text, SLICE_LIT("a="))))) {
        return false;
    }
    uint8_t *p = arena_alloc(mem, text.n + 1);
    *name = slice_of(p, 0);
    for (size_t i = 2; i < text.n; i++) {
        struct slice rest = slice_skip(text, i);
        bool is_comma = slice_has_prefix(rest, SLICE_LIT("=2C"));
        if (rest.p[0] == '=' && !is_comma && !slice_has_prefix(rest, SLICE_LIT("=3D"))) {
            return false;
        }
        p[name->n++] = is_comma ? ',' : rest.p[0];
        i += rest.p[0] == '=' ? 2 : 0;
    }
    return true;
}

static bool is_pair(struct slice key, struct slice value)
{
    bool good = key.n && value.n;
    for (size_t i = 0; i < key.n; i++) {
        good &= is_letter(key.p[i]);
    }
    for (size_t i = 0; i < value.n; i++) {
        uint8_t c = value.p[i];
        good &= (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n';
    }
    return good;
}

bool jwt_message_read(struct slice text, struct jwt_message *m, struct arena *mem)
{
    struct slice auth = SLICE_NULL;
    if (!slice_eq_str(slice_cut(&text, ','), "n") ||
        !read_acts_as(slice_cut(&text, ','), &m->acts_as, mem) || text.n < 3 || text.p[0] != 1 ||
        text.p[text.n - 2] != 1 || text.p[text.n - 1] != 1) {
        return false;
    }
    for (struct slice pairs = slice_of(text.p + 1, text.n - 2); pairs.n;) {
        struct slice value = slice_cut(&pairs, 1), key = slice_cut(&value, '=');
        if (!is_pair(key, value) || (auth.p && slice_eq_str(key, "auth"))) {
            return false;
        }
        auth = slice_eq_str(key, "auth") ? value : auth;
    }
    if (!auth.p || !ksetting_same_word(slice_cut(&auth, ' '), SLICE_LIT("Bearer"))) {
        return false;
    }
    while (auth.n && auth.p[0] == ' ') {
        auth = slice_skip(auth, 1);
    }
    m->token = auth;
    return is_bearer_token(auth);
}

void jwt_message_put(const struct koauth_settings *o, struct slice token, struct buf *to)
{
    buf_fmt(to, "n,,\001auth=Bearer %.*s\1%s\1", SLICE_ARG(token), o->extensions);
}

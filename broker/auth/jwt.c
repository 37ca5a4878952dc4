// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/jwt.h"

#include <jansson.h>

#include "base/base64.h"
#include "base/slice_text.h"
#include "broker/auth/claims.h"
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
    bool is_unsigned;                       // it ends with its second dot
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
    p->is_unsigned = token.n == p->message.n + 1;
    return p->signature.n || p->is_unsigned ? NULL : "the token has only two parts";
}

// With a member twice, the issuer and this broker might not read the same. NULL: no object.
static json_t *object_of(struct slice part, struct arena *mem)
{
    struct slice text = jwks_mend_json(jwks_decode(part, mem), mem);
    json_error_t error;
    json_t *j = json_loadb((const char *)text.p, text.n, JSON_REJECT_DUPLICATES, &error);
    if (!j && json_error_code(&error) == json_error_numeric_overflow) {
        j = json_loadb((const char *)text.p, text.n,
                       JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    }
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

// Null: the member is missing or is no text.
static struct slice text_of(const json_t *object, const char *name)
{
    return slice_str(json_string_value(member(object, name)));
}

static void check_signature(const struct jwks *keys, const struct parts *p, struct jwt *t,
                            struct arena *mem)
{
    static const char *const refusals[] = {
        [JWKS_BAD_ALGORITHM] = "the token's algorithm is not RS*, PS*, ES* or EdDSA",
        [JWKS_UNFIT_KEY] = "the token's algorithm does not fit the type of its key",
        [JWKS_BAD_SIGNATURE] = "the token's signature is wrong",
        [JWKS_UNKNOWN_KEY] = "no key of the issuer has signed the token"};
    json_t *header = object_of(p->header, mem);
    const char *algorithm = json_string_value(member(header, "alg"));
    const json_t *id = member(header, "kid");
    if (p->is_unsigned) {
        t->refusal = "the token is not signed";
    } else if (!algorithm || (id && !json_is_string(id))) {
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
    return kclaims_is_name(name) && slice_trim(name).n == name.n;
}

// Null: the token has no usable name.
static struct slice find_user(const struct koauth_settings *o, const json_t *claims,
                              struct arena *mem)
{
    if (o->rules != KOAUTH_STRIMZI) {
        return is_user(text_of(claims, o->subject_claim)) ? text_of(claims, o->subject_claim)
                                                          : SLICE_NULL;
    }
    for (const struct koauth_user *u = o->users; u < o->users + 2 && u->claim; u++) {
        const json_t *claim = kclaims_find(claims, u->claim);
        struct slice name = kclaims_text(claim, mem);
        if (name.n || json_is_real(claim)) {
            const char *prefix = u->prefix ? u->prefix : "";
            return is_user(name) ? slice_str(arena_fmt(mem, "%s%.*s", prefix, SLICE_ARG(name)))
                                 : SLICE_NULL;
        }
    }
    return SLICE_NULL;
}

// False: it is missing, negative, or no number.
static bool read_time(const json_t *claims, const char *name, int64_t *ms)
{
    const json_t *j = member(claims, name);
    double s = json_number_value(j);
    *ms = s > 0 ? (int64_t)(s < SECONDS_MAX ? s : SECONDS_MAX) * 1000 : 0;
    return json_is_number(j) && s >= 0;
}

// Kafka keeps the fractions of seconds of an unsigned token. Strimzi also takes a number in a text.
static bool read_end(const struct koauth_settings *o, const json_t *claims, int64_t *ms)
{
    double exact_s = json_number_value(member(claims, "exp"));
    int64_t s;
    if (o->rules == KOAUTH_UNSIGNED && exact_s > 0 && exact_s < SECONDS_MAX) {
        *ms = (int64_t)(exact_s * 1000);
        return true;
    }
    if (o->rules == KOAUTH_STRIMZI &&
        slice_number(text_of(claims, "exp"), (int64_t)SECONDS_MAX, &s)) {
        *ms = s * 1000;
        return true;
    }
    return read_time(claims, "exp", ms);
}

static const char *read_identity(const struct koauth_settings *o, const json_t *claims,
                                 struct jwt *t, struct arena *mem)
{
    static const char *const nameless[] = {
        [KOAUTH_KAFKA] =
            "the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name",
        [KOAUTH_STRIMZI] =
            "the token has no usable name in sub, or in the claims of oauth.*username.claim",
        [KOAUTH_UNSIGNED] =
            "the token has no usable name in the claim of unsecuredValidatorPrincipalClaimName"};
    if (!claims) {
        return "the token's claims are malformed";
    }
    struct slice user = find_user(o, claims, mem);
    if (user.n > KLIMIT_TOKEN_USER_BYTES) {
        return "the token's user is too long (" KLIMIT_NAME(TOKEN_USER_BYTES) ")";
    }
    if (!user.p) {
        return nameless[o->rules];
    }
    t->user = arena_copy(mem, user);
    if (!read_end(o, claims, &t->expires.ms)) {
        return "the token has no valid claim exp";
    }
    return o->groups ? kclaims_groups(claims, o->groups, o->groups_delimiter, mem, &t->groups)
                     : NULL;
}

// ---- Kafka's rules

static const char *check_times(const struct koauth_settings *o, const json_t *claims,
                               struct wall expires, struct wall now)
{
    int64_t issued_ms, begins_ms, skew_ms = o->skew_ms;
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
    if (*o->issuer && !slice_eq_str(text_of(claims, "iss"), o->issuer)) {
        return "the token's claim iss is not sasl.oauthbearer.expected.issuer";
    }
    return is_for_us ? NULL : "the token's claim aud is not in sasl.oauthbearer.expected.audience";
}

// ---- Strimzi's rules

static bool is_audience(const char *audience, const json_t *claim)
{
    bool is = false;
    for (struct slice rest = slice_str(json_string_value(claim)); rest.n;) {
        is |= slice_eq_str(slice_cut(&rest, ' '), audience);
    }
    for (size_t i = 0; i < json_array_size(claim); i++) {
        is |= slice_eq_str(slice_str(json_string_value(json_array_get(claim, i))), audience);
    }
    return is;
}

// Strimzi looks at neither iat nor nbf, and allows no skew.
static const char *check_as_strimzi(const struct koauth_settings *o, const json_t *claims,
                                    struct wall expires, struct wall now)
{
    const json_t *type = json_object_get(claims, "typ");
    type = type ? type : member(claims, "token_type");
    if (now.ms >= expires.ms) {
        return "the token has expired";
    }
    if (*o->issuer && !slice_eq_str(text_of(claims, "iss"), o->issuer)) {
        return "the token's claim iss is not oauth.valid.issuer.uri";
    }
    if (o->checks_type && !slice_eq_str(slice_str(json_string_value(type)), "Bearer")) {
        return "the token's claim typ is not Bearer (oauth.check.access.token.type)";
    }
    if (*o->audiences && !is_audience(o->audiences, member(claims, "aud"))) {
        return "the token's claim aud does not have oauth.client.id (oauth.check.audience)";
    }
    return o->custom_check && !kclaims_pass(claims, o->custom_check)
               ? "the token does not pass oauth.custom.claim.check"
               : NULL;
}

// ---- unsigned tokens

static const char *check_no_signature(const struct parts *p, struct arena *mem)
{
    json_t *header = object_of(p->header, mem);
    bool is_unsigned = slice_eq_str(text_of(header, "alg"), "none") && p->is_unsigned;
    json_decref(header);
    return is_unsigned ? NULL
                       : "the listener has no keys, and accepts only tokens with the alg none";
}

// As in Kafka, a text is one scope, even if it has blanks.
static bool has_scope(const json_t *claim, struct slice scope)
{
    bool has = slice_eq(slice_trim(slice_str(json_string_value(claim))), scope);
    for (size_t i = 0; i < json_array_size(claim); i++) {
        has |= slice_eq(slice_trim(slice_str(json_string_value(json_array_get(claim, i)))), scope);
    }
    return has;
}

static bool has_scopes(const struct koauth_settings *o, const json_t *claims)
{
    bool has = true;
    for (struct slice rest = slice_str(o->required_scopes); rest.n;) {
        struct slice scope = slice_cut(&rest, ' ');
        has &= !scope.n || has_scope(member(claims, o->scope_claim), scope);
    }
    return has;
}

static const char *check_unsigned(const struct koauth_settings *o, const json_t *claims,
                                  struct wall expires, struct wall now)
{
    int64_t issued_ms;
    if (!read_time(claims, "iat", &issued_ms) && member(claims, "iat")) {
        return "the token has no valid claim iat";
    }
    return now.ms >= expires.ms + o->skew_ms ? "the token has expired"
           : now.ms + o->skew_ms < issued_ms ? "the token is not valid yet"
           : expires.ms <= issued_ms         ? "the token ends before it begins"
                                             : NULL;
}

static void put_part(struct buf *to, const char *json)
{
    size_t begin = to->n;
    base64_put(to, slice_str(json));
    while (to->p[to->n - 1] == '=') {
        to->n--;
    }
    buf_put_u8(to, '.');
    for (uint8_t *c = to->p + begin; c < to->p + to->n; c++) {
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
    }
}

// It has no iat, which a node whose clock is behind would refuse.
void jwt_put_unsigned(const struct koauth_place *place, struct wall now, struct buf *to)
{
    struct arena mem = {0};
    long long end_ms = now.ms + place->life_s * 1000;
    put_part(to, "{\"alg\":\"none\"}");
    put_part(to, arena_fmt(&mem, "%s,\"exp\":%lld.%03lld}", place->claims, end_ms / 1000,
                           end_ms % 1000));
    arena_fini(&mem);
}

// ---- all tokens

static const char *check_claims(const struct koauth_settings *o, const json_t *claims,
                                struct wall expires, struct wall now)
{
    if (o->rules == KOAUTH_STRIMZI) {
        return check_as_strimzi(o, claims, expires, now);
    }
    if (o->rules == KOAUTH_UNSIGNED) {
        return check_unsigned(o, claims, expires, now);
    }
    const char *refusal = check_parties(o, claims);
    return refusal ? refusal : check_times(o, claims, expires, now);
}

// The claims are read only after the signature is known to be right.
struct jwt jwt_check(const struct koauth_settings *o, const struct jwks *keys, struct slice token,
                     struct wall now, struct arena *mem)
{
    struct parts p;
    struct jwt t = {.refusal = split(token, &p)};
    if (!t.refusal && o->rules == KOAUTH_UNSIGNED) {
        t.refusal = check_no_signature(&p, mem);
    } else if (!t.refusal) {
        check_signature(keys, &p, &t, mem);
    }
    if (t.refusal) {
        return t;
    }
    json_t *claims = object_of(p.claims, mem);
    t.refusal = read_identity(o, claims, &t, mem);
    t.refusal = t.refusal ? t.refusal : check_claims(o, claims, t.expires, now);
    if (!t.refusal && !has_scopes(o, claims)) {
        t.refusal = "the token lacks a scope of unsecuredValidatorRequiredScope";
        t.lacks_scope = true;
    }
    json_decref(claims);
    return t;
}

// RFC 6750, 2.1.
bool jwt_is_bearer_token(struct slice token)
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
    return ms > 0 ? ms : ms + o->skew_ms;
}

struct jwt jwt_peek(const struct koauth_settings *o, struct slice token, struct arena *mem)
{
    struct parts p;
    struct jwt t = {.refusal = jwt_is_bearer_token(token) ? split(token, &p) : "it is no token"};
    if (!t.refusal && p.is_unsigned && o->rules != KOAUTH_UNSIGNED && !o->token.claims) {
        t.refusal = "the token is not signed";
    }
    if (!t.refusal) {
        json_t *claims = object_of(p.claims, mem);
        t.refusal = read_identity(o, claims, &t, mem);
        json_decref(claims);
    }
    if (o->may_be_opaque && jwt_is_bearer_token(token) && token.n <= KLIMIT_TOKEN_BYTES) {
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
    return jwt_is_bearer_token(auth);
}

const char *jwt_error_of(const struct koauth_settings *o, const struct jwt *t)
{
    return t->lacks_scope ? o->scope_error : "{\"status\":\"invalid_token\"}";
}

void jwt_message_put(const struct koauth_settings *o, struct slice token, struct buf *to)
{
    buf_fmt(to, "n,,\001auth=Bearer %.*s\1%s\1", SLICE_ARG(token), o->extensions);
}

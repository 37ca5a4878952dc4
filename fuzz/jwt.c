// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as what OAUTHBEARER takes from outside, and as an encrypted setting.
//
// Input: a byte that says what the rest is. k: a set of keys, a line break and a token. m: the
// first message of a client. c: claims, which get a right signature. s: an encrypted setting.
// q: a path or a test of claims, a line break and claims. u: an unsigned token.
#include "broker/auth/jwt.h"

#include <jansson.h>

#include "base/must.h"
#include "base/slice_text.h"
#include "broker/auth/auth.h"
#include "broker/auth/claims.h"
#include "broker/auth/sealed.h"
#include "test/support/token_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct koauth_settings settings = {
    .issuer = "i", .audiences = "a,b", .subject_claim = "sub", .skew_ms = 30000, .extensions = ""};
static const struct wall now = {1000000};

static void check(struct slice keys_text, struct slice token, struct arena *mem)
{
    struct jwks keys;
    struct buf why = {0};
    bool is_set = jwks_read(&keys, JWKS_AS_KAFKA, keys_text, &why);
    must(is_set == !why.n);
    struct jwt t = jwt_check(&settings, &keys, token, now, mem);
    struct jwt own = jwt_peek(&settings, token, mem);
    if (!t.refusal) {
        must(keys.n > 0);
        must(t.user.n > 0 && !memchr(t.user.p, 0, t.user.n));
        must(t.expires.ms + settings.skew_ms > now.ms);
        must(own.refusal || slice_eq(own.user, t.user));
    }
    jwks_fini(&keys);
    buf_fini(&why);
}

static void read_message(struct slice text, struct arena *mem)
{
    struct jwt_message m, again;
    if (jwt_message_read(text, &m, mem)) {
        struct buf b = {0};
        jwt_message_put(&settings, m.token, &b);
        bool is_read = jwt_message_read(buf_slice(&b), &again, mem);
        must(is_read && slice_eq(again.token, m.token));
        buf_fini(&b);
    }
}

static void apply_query(struct slice text, struct arena *mem)
{
    struct slice query = slice_cut(&text, '\n'), groups;
    size_t at;
    json_t *claims = json_loadb((const char *)text.p, text.n, 0, NULL);
    const struct kclaim_test *test = kclaim_test_read(query, mem, &at);
    must(at <= query.n);
    if (test) {
        kclaims_pass(claims, test);
    }
    const struct kclaim_path *path = kclaim_path_read(query, mem, &at);
    if (path && !kclaims_groups(claims, path, ", ", mem, &groups)) {
        for (struct slice rest = groups; rest.n;) {
            must(kacl_has_group(groups, slice_cut(&rest, '\n')));
        }
    }
    json_decref(claims);
}

static void check_unsigned(struct slice token, struct arena *mem)
{
    static const struct koauth_settings open = {.rules = KOAUTH_UNSIGNED,
                                                .subject_claim = "sub",
                                                .scope_claim = "scope",
                                                .required_scopes = "a"};
    struct jwt t = jwt_check(&open, NULL, token, now, mem);
    must(t.refusal || (t.user.n && t.expires.ms > now.ms));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena mem = {0};
    struct slice rest = slice_skip(slice_of(data, size), size > 0);
    uint8_t kind = size ? data[0] : 0;
    if (kind == 'm') {
        read_message(rest, &mem);
    } else if (kind == 'c') {
        check(token_kit_keys(1, &mem), token_kit_sign(1, rest, &mem), &mem);
    } else if (kind == 'q') {
        apply_query(rest, &mem);
    } else if (kind == 'u') {
        check_unsigned(rest, &mem);
    } else if (kind == 's') {
        ksealed_open("secret", rest, &mem);
    } else {
        struct slice keys = slice_cut(&rest, '\n');
        check(keys, rest, &mem);
    }
    arena_fini(&mem);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/unsigned_tokens.h"

#include <math.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/slice_text.h"
#include "broker/config/listeners.h"

#define VALIDATOR "unsecuredValidator"
#define LOGIN     "unsecuredLogin"

static const char *option_or(struct ksettings *s, const struct koauth_settings *o, const char *key,
                             const char *otherwise)
{
    struct slice value = slice_trim(jaas_option(&o->module, key));
    return value.n ? arena_fmt(&s->mem, "%.*s", SLICE_ARG(value)) : otherwise;
}

static enum err refuse(const struct klistener *l, const char *key, const char *reason,
                       struct buf *why)
{
    buf_fmt(why, "listeners: %s: %s in the login module %s", l->name, key, reason);
    return ERR_INVALID;
}

static const char *scope_error_of(struct ksettings *s, const char *scopes)
{
    const char *list = "";
    for (struct slice rest = slice_str(scopes); rest.n;) {
        struct slice scope = slice_cut(&rest, ' ');
        list = arena_fmt(&s->mem, "%s%s%.*s", list, *list && scope.n ? ", " : "", SLICE_ARG(scope));
    }
    return arena_fmt(&s->mem, "{\"status\":\"insufficient_scope\", \"scope\":\"[%s]\"}", list);
}

enum err kunsigned_read_server(struct ksettings *s, const struct klistener *l,
                               struct koauth_settings *o, struct buf *why)
{
    static const char skew_key[] = VALIDATOR "AllowableClockSkewMs";
    o->rules = KOAUTH_UNSIGNED;
    o->subject_claim = option_or(s, o, VALIDATOR "PrincipalClaimName", "sub");
    o->scope_claim = option_or(s, o, VALIDATOR "ScopeClaimName", "scope");
    o->required_scopes = option_or(s, o, VALIDATOR "RequiredScope", "");
    o->scope_error = scope_error_of(s, o->required_scopes);
    return slice_number(slice_str(option_or(s, o, skew_key, "0")), INT32_MAX, &o->skew_ms)
               ? ERR_OK
               : refuse(l, skew_key, "must be a whole number, and not negative", why);
}

// ---- the node's own token

// Begins the claim if the option's key has the prefix.
static bool begins_claim(struct json *j, const struct jaas_option *x, const char *prefix)
{
    bool is_claim = slice_has_prefix(x->key, slice_str(prefix)) && x->key.n > strlen(prefix);
    if (is_claim) {
        json_key(j, slice_skip(x->key, strlen(prefix)));
    }
    return is_claim;
}

// The first character of a list is its delimiter. Returns what is wrong with the option, or NULL.
static const char *put_claim(struct json *j, const struct jaas_option *x)
{
    struct slice name = x->key;
    slice_cut(&name, '_');
    if (begins_claim(j, x, LOGIN "StringClaim_")) {
        json_text(j, NULL, x->value);
    } else if (begins_claim(j, x, LOGIN "NumberClaim_")) {
        char *end;
        double number = strtod((const char *)x->value.p, &end);
        json_double(j, NULL, number);
        if (*end || !x->value.n || !isfinite(number)) {
            return "must be a number";
        }
    } else if (begins_claim(j, x, LOGIN "ListClaim_")) {
        json_begin_array(j, NULL);
        for (struct slice rest = slice_skip(x->value, x->value.n > 0); rest.n;) {
            json_text(j, NULL, slice_cut(&rest, (char)x->value.p[0]));
        }
        json_array_end(j);
    } else {
        return NULL;
    }
    return slice_eq_str(name, "iat") || slice_eq_str(name, "exp") ? "names a reserved claim" : NULL;
}

static enum err read_claims(struct ksettings *s, const struct klistener *l,
                            struct koauth_settings *o, struct buf *why)
{
    struct buf text = {0};
    struct json j = {.b = &text, .compact = true};
    enum err e = ERR_OK;
    json_begin_object(&j, NULL);
    for (size_t i = 0; i < o->module.n && !e; i++) {
        const char *wrong = put_claim(&j, &o->module.options[i]);
        e = wrong ? refuse(l, (const char *)o->module.options[i].key.p, wrong, why) : ERR_OK;
    }
    o->token.claims = arena_fmt(&s->mem, "%.*s", SLICE_ARG(buf_slice(&text)));
    buf_fini(&text);
    return e;
}

enum err kunsigned_read_client(struct ksettings *s, const struct klistener *l,
                               struct koauth_settings *o, struct buf *why)
{
    static const char life_key[] = LOGIN "LifetimeSeconds";
    const char *claim = option_or(s, o, LOGIN "PrincipalClaimName", "sub");
    const char *user_key = arena_fmt(&s->mem, LOGIN "StringClaim_%s", claim);
    o->subject_claim = klisteners_are_outgoing(s) ? claim : o->subject_claim;
    o->extensions = koauth_extensions(s, &o->module, LOGIN "Extension_");
    o->token = (struct koauth_place){.key = user_key, .url = option_or(s, o, user_key, NULL)};
    if (!o->token.url) {
        return refuse(l, user_key, "is missing, and nodes log in with unsigned tokens here", why);
    }
    if (!slice_number(slice_str(option_or(s, o, life_key, "3600")), INT32_MAX, &o->token.life_s) ||
        !o->token.life_s) {
        return refuse(l, life_key, "must be a positive whole number", why);
    }
    return read_claims(s, l, o, why);
}

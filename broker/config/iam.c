// SPDX-License-Identifier: Apache-2.0
#include "broker/config/iam.h"

#include "base/slice_text.h"
#include "broker/config/aws_profile.h"

#define GLOBAL "aws-global"

enum kind { TEXT, FLAG, NUMBER, REGION };

#define AT(field) offsetof(struct kiam_settings, field)

static const struct row {
    const char *name;
    size_t at;
    enum kind kind;
} rows[] = {
    {"awsProfileName", AT(profile), TEXT},
    {"awsRegion", AT(region), REGION}, // Amazon's library lacks this one, and passes over it
    {"awsRoleAccessKeyId", AT(key_id), TEXT},
    {"awsRoleSecretAccessKey", AT(secret_key), TEXT},
    {"awsRoleSessionToken", AT(token), TEXT},
    {"awsRoleArn", AT(role_arn), TEXT},
    {"awsRoleSessionName", AT(session_name), TEXT},
    {"awsRoleExternalId", AT(external_id), TEXT},
    {"awsStsRegion", AT(sts_region), REGION},
    {"awsShouldUseFips", AT(uses_fips), FLAG},
    {"awsAddDefaultProviders", AT(adds_defaults), FLAG},
    {"awsDebugCreds", AT(shows_key), FLAG},
    {"awsMaxRetries", AT(retries), NUMBER},
    {"awsMaxBackOffTimeMs", AT(pause_max_ms), NUMBER},
};

#define ROWS_END (rows + sizeof(rows) / sizeof(rows[0]))

static const char **field(struct kiam_settings *iam, const struct row *r)
{
    return (const char **)(void *)((char *)iam + r->at);
}

static enum err refuse_if(const char *flaw, struct buf *why)
{
    if (flaw) {
        buf_fmt(why, "%s", flaw);
    }
    return flaw ? ERR_INVALID : ERR_OK;
}

// ---- the login module

bool kiam_makes_tokens(const struct ksettings *s)
{
    const struct kgiven *g = ksettings_given(s, SLICE_LIT(KIAM_HANDLER_KEY));
    return g && slice_eq_str(slice_trim(slice_str(g->value)), KIAM_TOKEN_HANDLER);
}

struct kiam_settings *kiam_settings_new(struct ksettings *s)
{
    struct kiam_settings *iam = arena_zalloc(&s->mem, sizeof(*iam));
    for (const struct row *r = rows; r < ROWS_END; r++) {
        *field(iam, r) = "";
    }
    return iam;
}

void kiam_read_module(struct ksettings *s, struct kiam_settings *iam, const struct jaas_module *m)
{
    iam->options = arena_alloc(&s->mem, (m->n + 1) * sizeof(*iam->options));
    for (iam->options_n = 0; iam->options_n < m->n; iam->options_n++) {
        const struct jaas_option *o = &m->options[iam->options_n];
        iam->options[iam->options_n] = (struct jaas_option){
            arena_copy(&s->mem, o->key), arena_copy(&s->mem, slice_trim(o->value))};
    }
}

// NULL: the value can be obeyed.
static const char *flaw_of(const struct row *r, struct slice value)
{
    switch (r->kind) {
    case FLAG:
        return slice_eq_str(value, "true") || slice_eq_str(value, "false")
                   ? NULL
                   : "must be true or false";
    case NUMBER:
        return slice_number_or(value, INT32_MAX, -1) >= 0 ? NULL : "must be a number";
    case REGION:
        return kaws_is_region(value) || (r->at == AT(sts_region) && slice_eq_str(value, GLOBAL))
                   ? NULL
                   : "must be the name of a region, such as eu-west-1";
    default:
        return value.n ? NULL : "is empty";
    }
}

// The name of an unknown option may be a part of a secret.
static enum err read_option(struct kiam_settings *iam, const struct jaas_option *o, struct buf *why)
{
    const struct row *r = rows;
    while (r < ROWS_END && !slice_eq_str(o->key, r->name)) {
        r++;
    }
    const char *flaw = r < ROWS_END ? flaw_of(r, o->value) : "is not supported";
    if (flaw) {
        struct slice name = slice_has_prefix(o->key, SLICE_LIT("aws"))
                                ? o->key
                                : SLICE_LIT("an option whose name does not begin with aws");
        buf_fmt(why, "the login module for MSK: %.*s %s", SLICE_ARG(name), flaw);
        return ERR_INVALID;
    }
    *field(iam, r) = (const char *)o->value.p;
    return ERR_OK;
}

static const char *conflict_of(const struct kiam_settings *iam)
{
    bool has_keys = *iam->key_id || *iam->secret_key || *iam->token;
    bool is_chosen = has_keys || *iam->profile || *iam->role_arn;
    if (has_keys && (!*iam->key_id || !*iam->secret_key)) {
        return "awsRoleAccessKeyId and awsRoleSecretAccessKey need each other";
    }
    if (*iam->profile && (has_keys || *iam->role_arn)) {
        return "awsProfileName would replace awsRoleArn and its keys; take one of them out";
    }
    if (!*iam->role_arn && (*iam->session_name || *iam->external_id)) {
        return "awsRoleSessionName and awsRoleExternalId need awsRoleArn";
    }
    if (*iam->adds_defaults && kaws_is_true(iam->adds_defaults) == is_chosen) {
        return is_chosen ? "awsAddDefaultProviders=true is not supported: a login that fails never "
                           "goes on under another identity"
                         : "awsAddDefaultProviders=false needs awsProfileName or awsRoleArn";
    }
    return NULL;
}

static enum err check_handler(struct ksettings *s, const char *key, struct buf *why)
{
    struct kgiven *g = ksettings_given(s, slice_str(key));
    struct slice class = slice_trim(slice_str(g ? g->value : ""));
    if (g) {
        g->is_used = true;
    }
    if (!class.n || slice_eq_str(class, KIAM_TOKEN_HANDLER) ||
        slice_eq_str(class, KIAM_PACKAGE "IAMClientCallbackHandler")) {
        return ERR_OK;
    }
    ksettings_blame(g, why);
    return refuse_if("this Java class cannot be loaded; only Amazon's own handlers are known", why);
}

enum err kiam_read(struct ksettings *s, struct kiam_settings *iam, struct buf *why)
{
    enum err e = check_handler(s, KIAM_HANDLER_KEY, why);
    e = e ? e : check_handler(s, "sasl.client.callback.handler.class", why);
    for (size_t i = 0; i < iam->options_n && !e; i++) {
        e = read_option(iam, &iam->options[i], why);
    }
    return e ? e : refuse_if(conflict_of(iam), why);
}

// ---- the machine

static const char *profile_value(struct ksettings *s, struct slice text, const char *profile,
                                 const char *key)
{
    struct slice value = kaws_profile_get(text, profile, key);
    return arena_fmt(&s->mem, "%.*s", SLICE_ARG(value));
}

// A profile may name a role, and where the keys come from that assume it. NULL: it can be obeyed.
static const char *read_role_of_profile(struct ksettings *s, struct kiam_settings *iam,
                                        struct slice text)
{
    const char *name = iam->profile, *role = profile_value(s, text, name, "role_arn");
    const char *base = profile_value(s, text, name, "source_profile");
    const char *source = profile_value(s, text, name, "credential_source");
    iam->provider = KREMOTE_PROFILE;
    if (!*role) {
        return NULL;
    }
    iam->role_arn = role;
    iam->session_name = profile_value(s, text, name, "role_session_name");
    iam->external_id = profile_value(s, text, name, "external_id");
    iam->aws.profile = base;
    iam->provider = *base                                        ? KREMOTE_PROFILE
                    : strcmp(source, "Environment") == 0         ? KREMOTE_ENVIRONMENT
                    : strcmp(source, "EcsContainer") == 0        ? KREMOTE_CONTAINER
                    : strcmp(source, "Ec2InstanceMetadata") == 0 ? KREMOTE_INSTANCE
                                                                 : KREMOTE_CHAIN;
    return iam->provider == KREMOTE_CHAIN || kaws_profile_get(text, name, "mfa_serial").p
               ? "the role in the profile of awsProfileName needs source_profile or "
                 "credential_source, and no mfa_serial"
               : NULL;
}

static void find_sts(struct ksettings *s, struct kiam_settings *iam, struct slice region)
{
    bool is_global = strcmp(iam->sts_region, GLOBAL) == 0;
    struct kaws_settings a = iam->aws;
    a.use_fips = kaws_is_true(iam->uses_fips) ? iam->uses_fips : a.use_fips;
    a.region = is_global          ? "us-east-1"
               : *iam->sts_region ? iam->sts_region
                                  : arena_fmt(&s->mem, "%.*s", SLICE_ARG(region));
    iam->sts_signed_region = a.region;
    iam->sts_url = is_global && !*a.endpoint_url_sts && !kaws_is_true(a.use_fips)
                       ? "https://sts.amazonaws.com"
                       : kaws_sts_url(&a, a.region, &s->mem);
}

enum err kiam_read_machine(struct ksettings *s, struct kiam_settings *iam, struct slice host,
                           struct buf *why)
{
    enum err e = kaws_settings_read(s, iam->profile, &iam->aws, why);
    if (!e && *iam->profile) {
        struct buf text = {0};
        kaws_load_profiles(s, &iam->aws, &text);
        e = refuse_if(read_role_of_profile(s, iam, buf_slice(&text)), why);
        buf_fini(&text);
    }
    struct slice region = e ? SLICE_NULL : kiam_region_for(iam, host, why);
    if (!region.p) {
        return ERR_INVALID;
    }
    // MSK refuses a repeated login under another name, and policies may expect that of Java.
    iam->session_name = *iam->session_name ? iam->session_name : "aws-msk-iam-auth";
    find_sts(s, iam, region);
    return ERR_OK;
}

// ---- hosts

// The source names its brokers. A resolver would stop at a NUL, where a pattern goes on.
static bool is_host_name(struct slice host)
{
    for (size_t i = 0; i < host.n; i++) {
        uint8_t c = host.p[i], lower = c | 0x20;
        if ((lower < 'a' || lower > 'z') && (!c || !strchr("0123456789.-_:", c))) {
            return false;
        }
    }
    return true;
}

bool kiam_allows(const struct kiam_settings *iam, struct slice host, struct buf *why)
{
    if (!is_host_name(host)) {
        buf_fmt(why, "a host's name has characters that no name may have");
        return false;
    }
    if (iam->allowed_hosts && !kaws_is_listed(iam->allowed_hosts, host)) {
        buf_fmt(why,
                "the link would sign with the broker's own AWS credentials, so %.*s must match "
                "-D" KIAM_ALLOWED_HOSTS " in the KAFKA_OPTS of each broker",
                SLICE_ARG(host));
        return false;
    }
    return true;
}

struct slice kiam_region_for(const struct kiam_settings *iam, struct slice host, struct buf *why)
{
    if (!kiam_allows(iam, host, why)) {
        return SLICE_NULL;
    }
    const struct slice regions[] = {slice_str(iam->region), kaws_region_in(host),
                                    slice_str(iam->aws.region), slice_str(iam->aws.profile_region)};
    for (size_t i = 0; i < sizeof(regions) / sizeof(*regions); i++) {
        if (regions[i].n) {
            return regions[i];
        }
    }
    buf_fmt(why,
            "the name %.*s has no region; add awsRegion=\"REGION\" to the login module, or set "
            "AWS_REGION",
            SLICE_ARG(host));
    return SLICE_NULL;
}

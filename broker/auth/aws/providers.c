// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/aws/providers.h"

#include <strings.h>

#include "base/slice_text.h"
#include "broker/auth/aws/keys_text.h"
#include "broker/auth/aws/xml.h"
#include "broker/base/load_file.h"
#include "broker/config/aws_profile.h"

enum {
    TEXT_BYTES_MAX = 1024 * 1024, // of a file or a response
    STS_TIMEOUT_MS = 10 * 1000,
    NEARBY_TIMEOUT_MS = 2000 // for the services of the machine itself, unless it is set
};

// One renewal. A provider returns ERR_NOTFOUND if it is not configured.
struct inquiry {
    const struct kaws_providers *p;
    const struct kaws_settings *aws;
    struct env *env;
    const _Atomic bool *cancel;
    struct kaws_keys *keys;
    struct buf *why;
    struct buf text; // the last file or response
    int status;      // of that response
    struct arena mem;
};

void kaws_providers_init(struct kaws_providers *p, const struct kremote_settings *set,
                         struct arena *mem)
{
    kaws_settings_copy(&p->aws, &set->aws, mem);
    p->file = arena_fmt(mem, "%s", set->credentials_file);
    p->chosen = set->provider;
    p->if_none = "set storage.aws.access.key.id and storage.aws.secret.access.key, or give the "
                 "broker a role";
    p->if_indirect = "use storage.aws.credentials.file";
    p->sts_url = kaws_sts_url(&p->aws, set->region, mem);
    if (*p->aws.key_store && strncmp(set->endpoint, "http:", 5) != 0) {
        p->stores = (struct env_stores){.key_store = p->aws.key_store,
                                        .key_password = p->aws.key_store_password};
    }
}

// ---- files and requests

static enum err accept_keys(struct inquiry *q, bool are_usable, const char *source)
{
    if (!are_usable) {
        buf_fmt(q->why, "there are no usable credentials in %s", source);
    }
    return are_usable ? ERR_OK : ERR_DENIED;
}

static enum err load(struct inquiry *q, const char *path)
{
    buf_clear(&q->text);
    enum err e = kload_file(q->env, path, TEXT_BYTES_MAX, &q->text);
    if (e) {
        buf_fmt(q->why, "%s cannot be read for credentials: %s", path, err_text(e));
    }
    return e;
}

static const char *trimmed_text(struct inquiry *q)
{
    struct slice text = slice_trim(buf_slice(&q->text));
    return arena_fmt(&q->mem, "%.*s", SLICE_ARG(text));
}

static enum err ask(struct inquiry *q, const char *service, struct env_fetch *f)
{
    struct buf why = {0};
    f->bytes_max = TEXT_BYTES_MAX;
    f->stores = q->p->stores;
    f->cancel = q->cancel;
    enum err e = q->env->ops->fetch(q->env, f, &why);
    q->status = f->status;
    if (e) {
        buf_fmt(q->why, "%s gives no credentials: %.*s", service, SLICE_ARG(buf_slice(&why)));
        e = ERR_IO;
    } else if (f->status != 200) {
        // The message is left out, because a service may repeat the token in it.
        struct slice code = kaws_element(buf_slice(&f->body), "Code", &q->mem);
        buf_fmt(q->why, "%s gives no credentials (%d%s%s)", service, f->status, code.n ? " " : "",
                kaws_printable(code, &q->mem));
        e = f->status / 100 == 4 && f->status != 429 ? ERR_DENIED : ERR_IO;
    }
    buf_fini(&q->text);
    q->text = f->body;
    buf_fini(&f->head);
    buf_fini(&why);
    return e;
}

static enum err read_nothing(void *ctx, uint64_t at, uint8_t *p, size_t n)
{
    (void)ctx, (void)at;
    memset(p, 0, n);
    return ERR_OK;
}

// A proxy would see the credentials, or ask the service of its own machine. The header is left out
// if its value is empty.
static enum err ask_nearby(struct inquiry *q, const char *service, const char *method,
                           const char *url, const char *header, const char *value)
{
    if (strpbrk(value, "\r\n")) {
        buf_fmt(q->why, "the token for %s has several lines", service);
        return ERR_DENIED;
    }
    int32_t ms = kaws_ms(q->aws->metadata_service_timeout);
    struct env_fetch f = {
        .url = url,
        .method = method,
        .headers = slice_str(*value ? arena_fmt(&q->mem, "%s: %s\n", header, value) : ""),
        .upload = {.read = strcmp(method, "PUT") == 0 ? read_nothing : NULL},
        .timeout_ms = ms ? ms : NEARBY_TIMEOUT_MS,
        .proxy = ""};
    return ask(q, service, &f);
}

static void put_field(struct buf *form, const char *name, struct slice value)
{
    if (value.n) {
        buf_fmt(form, "&%s=", name);
        kaws_put_encoded(form, value, false);
    }
}

static struct env_fetch sts_request(struct inquiry *q, const char *form)
{
    return (struct env_fetch){.url = q->p->sts_url,
                              .method = "POST",
                              .form = form,
                              .proxy = kaws_proxy(q->aws, q->p->sts_url, &q->mem),
                              .timeout_ms = STS_TIMEOUT_MS};
}

static enum err ask_sts(struct inquiry *q, const char *service, struct env_fetch *f)
{
    enum err e = ask(q, service, f);
    return e ? e
             : accept_keys(q, kaws_keys_from_sts(buf_slice(&q->text), q->keys),
                           "the response of STS");
}

// ---- the providers

static enum err from_file(struct inquiry *q)
{
    const char *path = q->p->file;
    return load(q, path)
               ? ERR_DENIED
               : accept_keys(q, kaws_keys_from_properties(buf_slice(&q->text), q->keys), path);
}

static enum err from_properties(struct inquiry *q)
{
    if (!*q->aws->property_key_id && !*q->aws->property_secret_key) {
        return ERR_NOTFOUND;
    }
    bool ok =
        kaws_keys_set(q->keys, slice_str(q->aws->property_key_id),
                      slice_str(q->aws->property_secret_key), slice_str(q->aws->property_token));
    return accept_keys(q, ok, "-Daws.accessKeyId and -Daws.secretAccessKey of KAFKA_OPTS");
}

static enum err from_environment(struct inquiry *q)
{
    if (!*q->aws->access_key_id) {
        return ERR_NOTFOUND;
    }
    bool ok = kaws_keys_set(q->keys, slice_trim(slice_str(q->aws->access_key_id)),
                            slice_trim(slice_str(q->aws->secret_access_key)),
                            slice_trim(slice_str(q->aws->session_token)));
    return accept_keys(q, ok, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
}

static enum err from_web_identity(struct inquiry *q)
{
    if (!*q->aws->web_identity_token_file || !*q->aws->role_arn) {
        return ERR_NOTFOUND;
    }
    if (load(q, q->aws->web_identity_token_file)) {
        return ERR_DENIED;
    }
    const char *session = *q->aws->role_session_name ? q->aws->role_session_name : "reeve-broker";
    struct buf form = {0};
    buf_fmt(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    put_field(&form, "RoleArn", slice_str(q->aws->role_arn));
    put_field(&form, "RoleSessionName", slice_str(session));
    put_field(&form, "WebIdentityToken", slice_trim(buf_slice(&q->text)));
    buf_put_u8(&form, 0);
    struct env_fetch f = sts_request(q, (const char *)form.p);
    enum err e = ask_sts(q, "STS", &f);
    buf_fini(&form);
    return e;
}

// The chain passes over a profile that says nothing about credentials, such as one with a region.
static enum err from_profile(struct inquiry *q)
{
    const char *name = *q->aws->profile ? q->aws->profile : "default";
    struct buf both = {0};
    enum err e = ERR_OK;
    for (int i = 0; i < KAWS_FILES && !e; i++) {
        bool is_given;
        const char *path = kaws_file(q->aws, i, &is_given, &q->mem);
        e = path ? load(q, path) : ERR_NOTFOUND;
        buf_put_slice(&both, e ? SLICE_NULL : buf_slice(&q->text));
        // A program often inherits a HOME that it cannot enter, or one that is no folder.
        if (e == ERR_NOTFOUND || (!is_given && (e == ERR_DENIED || e == ERR_IO))) {
            buf_clear(q->why);
            e = ERR_OK;
        }
        buf_fmt(&both, KAWS_PROFILE_JOINT);
    }
    e = e ? ERR_DENIED : kaws_keys_from_profile(buf_slice(&both), name, q->keys);
    bool is_missing = *q->aws->profile && !kaws_profile_exists(buf_slice(&both), name);
    buf_fini(&both);
    if (e == ERR_UNSUPPORTED) {
        buf_fmt(q->why,
                "the profile %s takes its credentials from a role, a program or a login, which "
                "is not supported; %s",
                name, q->p->if_indirect);
        return ERR_DENIED;
    }
    if (e == ERR_MALFORMED || (e == ERR_NOTFOUND && is_missing)) {
        return accept_keys(q, false, arena_fmt(&q->mem, "the profile %s", name));
    }
    return e;
}

// As in Amazon's clients, the token goes without TLS only to this machine, or to ECS and EKS.
static bool is_safe_url(const char *url)
{
    static const char *const hosts[] = {"localhost", "[::1]", "169.254.170.2", "169.254.170.23",
                                        "[fd00:ec2::23]"};
    if (strncmp(url, "http://", 7) != 0) {
        return strncmp(url, "https://", 8) == 0;
    }
    const char *host = url + 7;
    size_t n = strncmp(host, "127.", 4) == 0 ? strspn(host, "0123456789.") : 0;
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        n = strncmp(host, hosts[i], strlen(hosts[i])) == 0 ? strlen(hosts[i]) : n;
    }
    const char *end = host[n] == ':' ? host + n + 1 + strspn(host + n + 1, "0123456789") : host + n;
    return n && (!*end || *end == '/');
}

static enum err from_container(struct inquiry *q)
{
    const char *service = "the container's service", *url = q->aws->container_credentials_full_uri;
    const char *token = q->aws->container_authorization_token;
    if (*q->aws->container_credentials_relative_uri) {
        const char *base = q->aws->container_service_endpoint;
        url = arena_fmt(&q->mem, "%s%s", *base ? base : "http://169.254.170.2",
                        q->aws->container_credentials_relative_uri);
    }
    if (!*url) {
        return ERR_NOTFOUND;
    }
    if (!is_safe_url(url)) {
        buf_fmt(q->why, "the URL of the container's credentials needs https or a local host");
        return ERR_DENIED;
    }
    enum err e = ERR_OK;
    if (*q->aws->container_authorization_token_file) {
        e = load(q, q->aws->container_authorization_token_file) ? ERR_DENIED : ERR_OK;
        token = trimmed_text(q);
    }
    e = e ? e : ask_nearby(q, service, "GET", url, "authorization", token);
    return e ? e
             : accept_keys(q, kaws_keys_from_json(buf_slice(&q->text), q->keys),
                           "the response of the container's service");
}

// Java: InstanceProfileCredentialsProvider. Version 2 of the service needs a token. With a hop
// limit of 1, that never reaches a container, and version 1 works without it.
static enum err from_instance(struct inquiry *q)
{
    if (kaws_is_true(q->aws->ec2_metadata_disabled)) {
        return ERR_NOTFOUND;
    }
    const char *service = "the instance's metadata service", *header = "x-aws-ec2-metadata-token";
    const char *given = q->aws->ec2_metadata_service_endpoint;
    bool is_ipv6 = strcasecmp(q->aws->ec2_metadata_service_endpoint_mode, "IPv6") == 0;
    const char *usual = is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
    const char *base = arena_fmt(&q->mem, "%s%slatest", *given ? given : usual,
                                 slice_ends_with(slice_str(given), "/") ? "" : "/");
    const char *roles = arena_fmt(&q->mem, "%s/meta-data/iam/security-credentials/", base);
    enum err e = ask_nearby(q, service, "PUT", arena_fmt(&q->mem, "%s/api/token", base),
                            "x-aws-ec2-metadata-token-ttl-seconds", "60");
    const char *token = e ? "" : trimmed_text(q);
    if (e && q->status != 400 && !kaws_is_true(q->aws->ec2_metadata_v1_disabled)) {
        buf_clear(q->why);
        e = ERR_OK;
    }
    e = e ? e : ask_nearby(q, service, "GET", roles, header, token);
    if (e) {
        buf_fmt(q->why, "%s",
                q->status == 401 ? ", as in a container without a hop limit of 2" : "");
        return e;
    }
    const char *role = trimmed_text(q);
    const char *url = arena_fmt(&q->mem, "%s%.*s", roles, (int)strcspn(role, "\r\n"), role);
    e = ask_nearby(q, service, "GET", url, header, token);
    return e ? e
             : accept_keys(q, kaws_keys_from_json(buf_slice(&q->text), q->keys),
                           "the response of the instance's metadata service");
}

static enum err from_chain(struct inquiry *q, enum kremote_provider *chosen)
{
    static enum err (*const providers[])(struct inquiry *) = {
        [KREMOTE_PROPERTIES] = from_properties,     [KREMOTE_ENVIRONMENT] = from_environment,
        [KREMOTE_WEB_IDENTITY] = from_web_identity, [KREMOTE_PROFILE] = from_profile,
        [KREMOTE_CONTAINER] = from_container,       [KREMOTE_INSTANCE] = from_instance,
    };
    for (int i = KREMOTE_PROPERTIES; i <= KREMOTE_INSTANCE; i++) {
        enum err e = *chosen == KREMOTE_CHAIN || (int)*chosen == i ? providers[i](q) : ERR_NOTFOUND;
        if (!e) {
            *chosen = (enum kremote_provider)i;
        }
        // Nothing configures the last provider, so its failure usually means that none is there.
        if (e != ERR_NOTFOUND && !(e && i == KREMOTE_INSTANCE && *chosen == KREMOTE_CHAIN)) {
            return e;
        }
    }
    buf_fmt(q->why, "%sno credentials were found; %s", q->why->n ? ", so " : "", q->p->if_none);
    return ERR_DENIED;
}

enum err kaws_providers_ask(struct kaws_providers *p, struct env *env, const _Atomic bool *cancel,
                            struct kaws_keys *keys, struct buf *why)
{
    struct inquiry q = {
        .p = p, .aws = &p->aws, .env = env, .cancel = cancel, .keys = keys, .why = why};
    enum err e = *p->file ? from_file(&q) : from_chain(&q, &p->chosen);
    buf_fini(&q.text);
    arena_fini(&q.mem);
    return e;
}

// ---- logins at MSK

static const char *text_of(struct inquiry *q, struct buf *b)
{
    const char *text = arena_fmt(&q->mem, "%.*s", SLICE_ARG(buf_slice(b)));
    buf_clear(b);
    return text;
}

// Replaces the keys by those of the role.
static enum err assume_role(struct inquiry *q, const struct kiam_settings *set, struct wall now)
{
    const char *host = strstr(set->sts_url, "://"), *token = q->keys->token;
    host = host ? host + 3 : set->sts_url;
    const char *path = host + strcspn(host, "/");
    char stamp[KAWS_STAMP_MAX];
    kaws_stamp_fmt(stamp, now);
    struct buf b = {0};
    buf_fmt(&b, "Action=AssumeRole&Version=2011-06-15");
    put_field(&b, "RoleArn", slice_str(set->role_arn));
    put_field(&b, "RoleSessionName", slice_str(set->session_name));
    put_field(&b, "ExternalId", slice_str(set->external_id));
    struct env_fetch f = sts_request(q, text_of(q, &b));
    buf_fmt(&b, "host: %.*s\nx-amz-date: %s\n", (int)(path - host), host, stamp);
    if (*token) {
        buf_fmt(&b, "x-amz-security-token: %s\n", token);
    }
    f.headers = slice_str(text_of(q, &b));
    kaws_put_hash(&b, slice_str(f.form));
    struct kaws_canonical r = {"POST", *path ? path : "/",     "",   f.headers, text_of(q, &b),
                               stamp,  set->sts_signed_region, "sts"};
    kaws_sign(&b, &r, q->keys);
    f.authorization = text_of(q, &b);
    buf_fini(&b);
    return ask_sts(q, "STS, which was asked for the role,", &f);
}

enum err kaws_providers_ask_iam(const struct kiam_settings *set, enum kremote_provider *chosen,
                                struct env *env, const _Atomic bool *cancel, struct wall now,
                                struct kaws_keys *keys, struct buf *why)
{
    const struct kaws_settings *aws = &set->aws;
    struct kaws_providers p = {
        .sts_url = set->sts_url,
        .stores = {.key_store = *aws->key_store ? aws->key_store : NULL,
                   .key_password = aws->key_store_password},
        .if_none = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the machine a role",
        .if_indirect = "use awsRoleArn, or keys"};
    struct inquiry q = {
        .p = &p, .aws = aws, .env = env, .cancel = cancel, .keys = keys, .why = why};
    enum err e = !*set->key_id
                     ? from_chain(&q, chosen)
                     : accept_keys(&q,
                                   kaws_keys_set(keys, slice_str(set->key_id),
                                                 slice_str(set->secret_key), slice_str(set->token)),
                                   "awsRoleAccessKeyId and awsRoleSecretAccessKey");
    e = e || !*set->role_arn ? e : assume_role(&q, set, now);
    buf_fini(&q.text);
    arena_fini(&q.mem);
    return e;
}

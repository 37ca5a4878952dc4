// SPDX-License-Identifier: Apache-2.0
//
// Aiven's plug-in ignores a key that it does not know. Here such a key stops the start, because it
// may be a misspelled endpoint or a request for encryption. A message shows a value only if the
// key is known to hold no secret.
#include "broker/config/remote.h"

#include "base/slice_text.h"

#define AIVEN    "io.aiven.kafka.tieredstorage."
#define PROVIDER "software.amazon.awssdk.auth.credentials."

enum {
    TEXT_BYTES_MAX = 8192,  // a session token has some kilobytes
    PREFIX_BYTES_MAX = 512, // S3 allows 1,024 for a whole name
    PART_BYTES_MIN = 5 << 20,
};

// The values as they are written. What is derived from them goes into `r`.
struct values {
    struct kremote_settings r;
    const char *backend, *provider;
    bool encrypts;
    int64_t format;
};

#define KEY(kind, field, name, otherwise, min, max) \
    {.key = (name),                                 \
     .type = KSETTING_##kind,                       \
     .at = offsetof(struct values, field),          \
     .def = (otherwise),                            \
     .lo = (min),                                   \
     .hi = (max)}

static const struct ksetting store_keys[] = {
    KEY(CLASS, backend, "storage.backend.class", "", 0, 0),
    KEY(TEXT, r.root, "storage.root", "", 0, 0),
    KEY(TEXT, r.bucket, "storage.s3.bucket.name", "", 0, 0),
    KEY(TEXT, r.region, "storage.s3.region", "", 0, 0),
    KEY(TEXT, r.endpoint, "storage.s3.endpoint.url", "", 0, 0),
    KEY(BOOL, r.has_path_style, "storage.s3.path.style.access.enabled", "false", 0, 0),
    KEY(TEXT, r.storage_class, "storage.s3.storage.class", "", 0, 0),
    KEY(LONG, r.call_timeout_ms, "storage.s3.api.call.timeout", "0", 0, INT64_MAX),
    KEY(LONG, r.attempt_timeout_ms, "storage.s3.api.call.attempt.timeout", "0", 0, INT64_MAX),
    KEY(INT, r.part_bytes, "storage.s3.multipart.upload.part.size", "26214400", 1024, INT32_MAX),
    KEY(SECRET, r.key_id, "storage.aws.access.key.id", "", 0, 0),
    KEY(SECRET, r.secret_key, "storage.aws.secret.access.key", "", 0, 0),
    KEY(SECRET, r.token, "storage.aws.session.token", "", 0, 0),
    KEY(TEXT, r.credentials_file, "storage.aws.credentials.file", "", 0, 0),
    KEY(CLASS, provider, "storage.aws.credentials.provider.class", "", 0, 0),
    KEY(BOOL, r.checks_certificates, "storage.aws.certificate.check.enabled", "true", 0, 0),
    KEY(BOOL, r.checks_checksums, "storage.aws.checksum.check.enabled", "false", 0, 0),
    KEY(TEXT, r.prefix, "key.prefix", "", 0, 0),
    KEY(INT, r.chunk_bytes, "chunk.size", "4194304", 1, INT32_MAX / 2),
    KEY(BOOL, r.compresses, "compression.enabled", "false", 0, 0),
    KEY(BOOL, r.guesses, "compression.heuristic.enabled", "false", 0, 0),
    KEY(LONG, r.copy_rate, "upload.rate.limit.bytes.per.second", "9223372036854775807", 1,
        INT64_MAX),
    KEY(BOOL, encrypts, "encryption.enabled", "false", 0, 0),
    {.key = "segment.format",
     .type = KSETTING_CHOICE,
     .at = offsetof(struct values, format),
     .def = "kafka",
     .lo = 1,
     .choices = "kafka|iceberg"},
    {0}};

static const struct ksetting topic_keys[] = {
    KEY(INT, r.topic_partitions, "remote.log.metadata.topic.num.partitions", "50", 1, INT32_MAX),
    KEY(SHORT, r.topic_replicas, "remote.log.metadata.topic.replication.factor", "3", 1, INT16_MAX),
    KEY(SHORT, r.topic_min_isr, "remote.log.metadata.topic.min.isr", "2", 1, INT16_MAX),
    {0}};

// The beginnings of the plug-in's other keys. Those of another back end or format do nothing
// unless that is chosen, and then the start is refused.
static const char *const idle_keys[] = {"fetch.",
                                        "metrics.",
                                        "key.prefix.mask",
                                        "custom.metadata.fields.include",
                                        "storage.s3.legacy.md5.plugin.enabled",
                                        "storage.overwrite.enabled",
                                        "encryption.key.pair",
                                        "iceberg.",
                                        "structure.provider.",
                                        "storage.gcs.",
                                        "storage.azure.",
                                        NULL};

struct reader {
    struct ksettings *s;
    struct values *v;
    struct buf *warnings, *why;
    bool has_failed;
};

static struct kgiven *given(const struct ksettings *s, const char *prefix, const char *key)
{
    struct buf name = {0};
    buf_fmt(&name, "%s%s", prefix, key);
    struct kgiven *g = ksettings_given(s, buf_slice(&name));
    buf_fini(&name);
    return g;
}

// Only the first refusal is reported.
static void refuse_given(struct reader *x, const struct kgiven *g, const char *reason)
{
    if (!x->has_failed) {
        buf_fmt(x->why, "%s: %s: %s", g->where, g->key, reason);
    }
    x->has_failed = true;
}

static void refuse_if(struct reader *x, bool is_wrong, const char *key, const char *reason)
{
    if (is_wrong) {
        const char *prefix = x->s->remote_store_keys;
        const struct kgiven *g = given(x->s, prefix, key);
        const struct kgiven missing = {.key = arena_fmt(&x->s->mem, "%s%s", prefix, key),
                                       .where = "tiered storage"};
        refuse_given(x, g ? g : &missing, reason);
    }
}

// ---- the keys

static bool is_one_line(const char *text)
{
    size_t n = 0;
    while ((uint8_t)text[n] >= ' ' && text[n] != 0x7f) {
        n++;
    }
    return !text[n] && n <= TEXT_BYTES_MAX;
}

static void read_keys(struct reader *x, const char *prefix, const struct ksetting *k)
{
    for (; k->key; k++) {
        bool fine = ksetting_read(k, slice_str(k->def), x->v, &x->s->mem);
        must(fine);
        struct kgiven *g = given(x->s, prefix, k->key);
        if (!g) {
            continue;
        }
        g->is_used = true;
        struct slice value = slice_trim(slice_str(g->value));
        if (!is_one_line(arena_fmt(&x->s->mem, "%.*s", SLICE_ARG(value)))) {
            refuse_given(x, g, "must be one line of at most 8192 bytes");
        } else if (!ksetting_read(k, value, x->v, &x->s->mem) && !x->has_failed) {
            x->has_failed = ksettings_refuse_value(g, k, x->why) != ERR_OK;
        }
    }
}

// Whether no part has read the key, and it begins with the prefix, which may be as short as
// "remote.".
static bool is_left(const struct kgiven *g, const char *prefix)
{
    struct slice listener;
    return !g->later && !g->is_used && *prefix &&
           slice_has_prefix(g->name.name, slice_str(prefix)) &&
           !ksetting_find_any(g->name.name, &listener);
}

static bool is_idle(struct slice key)
{
    const char *const *begin = idle_keys;
    while (*begin && !slice_has_prefix(key, slice_str(*begin))) {
        begin++;
    }
    return *begin;
}

static void refuse_unknown(struct reader *x, const struct kgiven *g, struct slice key)
{
    enum { TYPOS_MAX = 3 };
    const char *reason = "the store has no such key; take the line out to start without it";
    for (const struct ksetting *k = store_keys; k->key; k++) {
        if (slice_distance(key, k->key) <= TYPOS_MAX ||
            (key.n > TYPOS_MAX && slice_ends_with(slice_str(k->key), (const char *)key.p))) {
            reason = arena_fmt(&x->s->mem, "the store has no such key; the nearest is %s%s",
                               x->s->remote_store_keys, k->key);
        }
    }
    refuse_given(x, g, reason);
}

// Lists the remaining keys of both prefixes in one warning. With a store, unknown ones are refused.
static void take_the_rest(struct reader *x, const char *title)
{
    enum { NAMED_MAX = 20 };
    struct ksettings *s = x->s;
    size_t n = 0;
    for (size_t i = 0; i < s->given_n; i++) {
        struct kgiven *g = s->given[i];
        bool is_of_store = is_left(g, s->remote_store_keys);
        bool is_of_topic = is_left(g, s->remote_list_keys) &&
                           (!is_of_store || strstr(g->key, "remote.log.metadata."));
        if (!is_of_store && !is_of_topic) {
            continue;
        }
        g->is_used = true;
        if (x->v && !is_of_topic) {
            struct slice key = slice_skip(g->name.name, strlen(s->remote_store_keys));
            if (!is_idle(key)) {
                refuse_unknown(x, g, key);
                continue;
            }
        }
        if (n++ <= NAMED_MAX) {
            buf_fmt(x->warnings, "%s%s", n == 1 ? title : ", ", n > NAMED_MAX ? "..." : g->key);
        }
    }
    buf_put(x->warnings, "\n", n > 0);
}

// ---- what the keys ask for

static void check_managers(struct reader *x)
{
    static const struct slice store = SLICE_LIT("remote.log.storage.manager.class.name"),
                              list = SLICE_LIT("remote.log.metadata.manager.class.name");
    const struct ksettings *s = x->s;
    if (*s->remote_manager && strcmp(s->remote_manager, AIVEN "RemoteStorageManager") != 0) {
        refuse_given(x, ksettings_given(s, store),
                     "a Java class cannot be loaded, and this broker has only the layout of " AIVEN
                     "RemoteStorageManager; for a new store, take the line out");
    }
    if (!ksetting_is_default(ksetting_find(list), slice_str(s->remote_list_manager))) {
        refuse_given(x, ksettings_given(s, list),
                     "a Java class cannot be loaded, and this broker lists the segments only in "
                     "the topic __remote_log_metadata; for a new store, take the line out");
    }
    if (!*s->remote_store_keys || !*s->remote_list_keys) {
        const char *key = *s->remote_store_keys ? "remote.log.metadata.manager.impl.prefix"
                                                : "remote.log.storage.manager.impl.prefix";
        refuse_given(x, ksettings_given(s, slice_str(key)), "must not be empty");
    }
}

static void choose_kind(struct reader *x)
{
    struct kremote_settings *r = &x->v->r;
    const char *name = x->v->backend;
    bool is_s3 = strcmp(name, AIVEN "storage.s3.S3Storage") == 0;
    bool is_folder = strcmp(name, AIVEN "storage.filesystem.FileSystemStorage") == 0;
    refuse_if(x, *name && !is_s3 && !is_folder, "storage.backend.class",
              "there are only " AIVEN "storage.s3.S3Storage and " AIVEN
              "storage.filesystem.FileSystemStorage, and no back end for GCS or Azure");
    refuse_if(x, !*name && *r->root && *r->bucket, "storage.root",
              "the store is either a folder or a bucket; take one of them out");
    r->kind = is_folder || (!*name && *r->root) ? KREMOTE_FOLDER : KREMOTE_S3;
    refuse_if(x, is_folder && !*r->root, "storage.root", "must name the folder of the store");
    refuse_if(x, r->kind == KREMOTE_S3 && !*r->bucket, "storage.s3.bucket.name",
              "must name a bucket of S3, unless the key storage.root names a folder");
}

static void check_objects(struct reader *x)
{
    const struct kremote_settings *r = &x->v->r;
    refuse_if(x, x->v->encrypts, "encryption.enabled",
              "this broker can neither read nor write the plug-in's encryption; "
              "for a new store, turn on the bucket's own encryption instead");
    refuse_if(x, x->v->format != 0, "segment.format", "this broker has only the format kafka");
    refuse_if(x, r->guesses && !r->compresses, "compression.heuristic.enabled",
              "needs compression.enabled=true");
    const char *path = arena_fmt(&x->s->mem, "/%s", r->prefix);
    refuse_if(x,
              strlen(r->prefix) > PREFIX_BYTES_MAX || strstr(path, "/./") || strstr(path, "/../") ||
                  (r->kind == KREMOTE_FOLDER && *r->prefix == '/'),
              "key.prefix", "must be a relative path of at most 512 bytes, without . and ..");
}

// ---- S3

#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static bool has_only(const char *text, const char *allowed)
{
    return !text[strspn(text, allowed)];
}

// Returns the endpoint's host, or "" if there is no endpoint.
static const char *read_endpoint(struct reader *x)
{
    struct kremote_settings *r = &x->v->r;
    const char *url = *r->endpoint ? r->endpoint : r->aws.endpoint_url_s3;
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    size_t host = strcspn(url + scheme, ":/"), n = strlen(url);
    refuse_if(x, n && (!scheme || !host || !has_only(url, LOWER UPPER DIGITS "-._~:/[]%")),
              "storage.s3.endpoint.url",
              "must be https://HOST[:PORT] or http://HOST[:PORT], without a login");
    while (n && url[n - 1] == '/') {
        n--;
    }
    r->endpoint = arena_fmt(&x->s->mem, "%.*s", (int)n, url);
    return arena_fmt(&x->s->mem, "%.*s", (int)host, url + scheme);
}

// Amazon, Backblaze, Wasabi and Scaleway have hosts such as s3.eu-west-1.DOMAIN.
static const char *region_of(struct arena *mem, const char *host)
{
    struct slice rest = slice_str(host), first = slice_cut(&rest, '.');
    struct slice second = slice_cut(&rest, '.');
    bool has_region = slice_eq_str(first, "s3") && rest.n && memchr(second.p, '-', second.n) &&
                      memchr(rest.p, '.', rest.n);
    return has_region ? arena_fmt(mem, "%.*s", SLICE_ARG(second)) : "";
}

static void read_address(struct reader *x)
{
    struct kremote_settings *r = &x->v->r;
    const char *host = read_endpoint(x);
    r->region = *r->region ? r->region : r->aws.region;
    r->region = *r->region ? r->region : region_of(&x->s->mem, host);
    r->region = *r->region ? r->region : r->aws.profile_region;
    r->region = *r->region || !*host ? r->region : "us-east-1"; // for stores without regions
    const char *flaw = kaws_address_flaw(&r->aws, r->endpoint, r->region);
    refuse_if(x, flaw, *r->endpoint ? "storage.s3.endpoint.url" : "storage.s3.region", flaw);
    refuse_if(x, !*r->region, "storage.s3.region",
              "must name the bucket's region, unless storage.s3.endpoint.url names its server");
    refuse_if(x, !has_only(r->region, LOWER UPPER DIGITS "-_"), "storage.s3.region",
              "must be the name of a region, such as eu-west-1");
    refuse_if(x, !has_only(r->bucket, LOWER UPPER DIGITS "-_."), "storage.s3.bucket.name",
              "must be the name alone, without s3:// and without a path; that is key.prefix");
    // Few servers have a host name for each bucket. The plug-in assumes that unless it cannot be,
    // and a store of one of its users may serve nothing else.
    if (!given(x->s, x->s->remote_store_keys, "storage.s3.path.style.access.enabled")) {
        bool has_domain = strchr(host, '.') && !has_only(host, DIGITS ".");
        r->has_path_style = !has_only(r->bucket, LOWER DIGITS "-") ||
                            (*host && (!has_domain || !*x->s->remote_manager));
    }
}

static void read_credentials(struct reader *x)
{
    static const char *const providers[] = {
        [KREMOTE_CHAIN] = PROVIDER "DefaultCredentialsProvider",
        [KREMOTE_PROPERTIES] = PROVIDER "SystemPropertyCredentialsProvider",
        [KREMOTE_ENVIRONMENT] = PROVIDER "EnvironmentVariableCredentialsProvider",
        [KREMOTE_WEB_IDENTITY] = PROVIDER "WebIdentityTokenFileCredentialsProvider",
        [KREMOTE_PROFILE] = PROVIDER "ProfileCredentialsProvider",
        [KREMOTE_CONTAINER] = PROVIDER "ContainerCredentialsProvider",
        [KREMOTE_INSTANCE] = PROVIDER "InstanceProfileCredentialsProvider",
        [KREMOTE_ANONYMOUS] = PROVIDER "AnonymousCredentialsProvider"};
    struct kremote_settings *r = &x->v->r;
    const char *name = x->v->provider;
    while (*name && r->provider < KREMOTE_ANONYMOUS && strcmp(name, providers[r->provider]) != 0) {
        r->provider++;
    }
    refuse_if(x, *name && strcmp(name, providers[r->provider]) != 0,
              "storage.aws.credentials.provider.class",
              "a Java class cannot be loaded; there are " PROVIDER
              "DefaultCredentialsProvider, and the same with SystemProperty, EnvironmentVariable, "
              "WebIdentityTokenFile, Profile, Container, InstanceProfile or Anonymous");
    refuse_if(x, *r->key_id && !*r->secret_key, "storage.aws.access.key.id",
              "needs storage.aws.secret.access.key");
    refuse_if(x, *r->secret_key && !*r->key_id, "storage.aws.secret.access.key",
              "needs storage.aws.access.key.id");
    refuse_if(x, *r->token && !*r->key_id, "storage.aws.session.token",
              "needs storage.aws.access.key.id");
    refuse_if(x, !!*r->key_id + !!*r->credentials_file + !!*name > 1,
              *name ? "storage.aws.credentials.provider.class" : "storage.aws.credentials.file",
              "the credentials come from only one of keys, a file and a provider");
}

static void read_s3(struct reader *x)
{
    enum { DAY_MS = 86400000 }; // longer timeouts are the same as none, and could overflow
    struct kremote_settings *r = &x->v->r;
    x->has_failed = x->has_failed || kaws_settings_read(x->s, "", &r->aws, x->why);
    if (x->has_failed) {
        return;
    }
    r->attempts = kaws_attempts(&r->aws);
    read_address(x);
    read_credentials(x);
    refuse_if(x,
              !has_only(r->storage_class, UPPER DIGITS "_") ||
                  strcmp(r->storage_class, "GLACIER") == 0 ||
                  strcmp(r->storage_class, "DEEP_ARCHIVE") == 0,
              "storage.s3.storage.class",
              "must be a class whose objects can be read at once, such as STANDARD_IA");
    r->call_timeout_ms = r->call_timeout_ms < DAY_MS ? r->call_timeout_ms : DAY_MS;
    r->attempt_timeout_ms = r->attempt_timeout_ms < DAY_MS ? r->attempt_timeout_ms : DAY_MS;
    if (r->part_bytes < PART_BYTES_MIN) {
        buf_fmt(x->warnings,
                "%sstorage.s3.multipart.upload.part.size is below 5242880, which most stores "
                "refuse; then each large object is sent again in one request\n",
                x->s->remote_store_keys);
    }
    if (!r->checks_certificates) {
        buf_fmt(x->warnings,
                "%sstorage.aws.certificate.check.enabled is false, so anybody on the network can "
                "pose as the store; -Djavax.net.ssl.trustStore in KAFKA_OPTS can name a private "
                "issuer instead\n",
                x->s->remote_store_keys);
    }
}

// ---- the whole

static enum err read_store(struct reader *x)
{
    struct ksettings *s = x->s;
    struct kremote_settings *r = &x->v->r;
    check_managers(x);
    read_keys(x, s->remote_store_keys, store_keys);
    read_keys(x, s->remote_list_keys, topic_keys);
    r->topic_replicas_key =
        arena_fmt(&s->mem, "%sremote.log.metadata.topic.replication.factor", s->remote_list_keys);
    r->topic_min_isr = r->topic_min_isr < r->topic_replicas ? r->topic_min_isr : r->topic_replicas;
    take_the_rest(x, "these keys of Kafka's plug-ins are not needed here and have no effect: ");
    choose_kind(x);
    check_objects(x);
    if (r->kind == KREMOTE_S3) {
        read_s3(x);
    }
    s->remote = x->has_failed ? NULL : r;
    return x->has_failed ? ERR_INVALID : ERR_OK;
}

enum err kremote_settings_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    static const struct slice key = SLICE_LIT("remote.log.storage.system.enable");
    const struct kgiven *g = ksettings_given(s, key);
    if (g && !g->is_used && !ksetting_is_default(ksetting_find(key), slice_str(g->value))) {
        return ksettings_refuse_value(g, ksetting_find(key), why);
    }
    struct reader x = {.s = s, .warnings = warnings, .why = why};
    if (s->remote_enabled && s->is_broker) {
        x.v = arena_zalloc(&s->mem, sizeof(*x.v));
        return read_store(&x);
    }
    take_the_rest(&x, s->remote_enabled
                          ? "a node without the role broker has no store, so these keys have no "
                            "effect: "
                          : "these keys have no effect without "
                            "remote.log.storage.system.enable=true: ");
    return ERR_OK;
}

static void fmt_keys(const struct ksettings *s, const char *prefix, const struct ksetting *k,
                     struct buf *b)
{
    struct buf value = {0};
    for (; k->key; k++) {
        buf_clear(&value);
        ksetting_fmt(k, s->remote, &value); // it is the first member of struct values
        if (!slice_eq_str(buf_slice(&value), k->def)) {
            buf_fmt(b, "%s%s=%.*s\n", prefix, k->key, SLICE_ARG(buf_slice(&value)));
        }
    }
    buf_fini(&value);
}

void kremote_settings_fmt_changed(const struct ksettings *s, struct buf *b)
{
    if (s->remote) {
        fmt_keys(s, s->remote_store_keys, store_keys, b);
        fmt_keys(s, s->remote_list_keys, topic_keys, b);
    }
}

bool kremote_settings_is_list(const struct ksettings *s, struct slice topic)
{
    return s->remote_enabled && slice_eq_str(topic, KREMOTE_LIST_TOPIC);
}

bool kremote_exceeds_total(int64_t local, int64_t total)
{
    return total >= 0 && (local == -1 || local > total);
}

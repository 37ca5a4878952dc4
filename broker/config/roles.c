// SPDX-License-Identifier: Apache-2.0
//
// Kafka: KafkaConfig.validateValues(), QuorumConfig.parseVoterConnections().
#include "broker/config/roles.h"

#include "base/crc32c.h"
#include "base/hash.h"
#include "broker/config/setting_rules.h"

static const char voters_key[] = "controller.quorum.voters";
static const char bootstrap_key[] = "controller.quorum.bootstrap.servers";

static enum err refuse(const struct ksettings *s, const char *key, const char *text,
                       struct buf *why)
{
    ksettings_blame(ksettings_given(s, slice_str(key)), why);
    buf_fmt(why, "%s", text);
    return ERR_INVALID;
}

static enum err read_roles(struct ksettings *s, struct buf *why)
{
    for (struct slice rest = slice_str(s->roles_text); rest.n;) {
        struct slice word = ksetting_next_word(&rest, ',');
        bool *has = slice_eq_str(word, "broker")       ? &s->is_broker
                    : slice_eq_str(word, "controller") ? &s->is_controller
                                                       : NULL;
        if (!has) {
            return refuse(s, "process.roles", "must be broker, controller, or broker,controller",
                          why);
        }
        *has = true;
    }
    return ERR_OK;
}

// ---- lists of controllers

bool kcontroller_parse(struct slice text, bool has_id, struct arena *mem, struct kcontroller *c)
{
    int64_t id = -1;
    if (has_id && (!ksetting_read_rate(ksetting_next_word(&text, '@'), &id) || id > INT32_MAX)) {
        return false;
    }
    struct slice scheme, host;
    if (!ksetting_read_address(slice_trim(text), &scheme, &host, &c->port)) {
        return false;
    }
    c->id = (int32_t)id;
    c->host = host.n ? arena_fmt(mem, "%.*s", SLICE_ARG(host)) : "localhost";
    return true;
}

struct kcontroller *kroles_voter(const struct ksettings *s, int64_t id)
{
    for (size_t i = 0; i < s->voters_n; i++) {
        if (s->voters[i].id == id) {
            return &s->voters[i];
        }
    }
    return NULL;
}

static struct kcontroller *alloc_list(struct ksettings *s, const char *text)
{
    size_t n = 1;
    for (; *text; text++) {
        n += *text == ',';
    }
    return arena_alloc(&s->mem, n * sizeof(struct kcontroller));
}

static enum err read_voters(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    s->voters = alloc_list(s, s->voters_text);
    for (struct slice rest = slice_str(s->voters_text); rest.n;) {
        struct kcontroller c;
        if (!kcontroller_parse(ksetting_next_word(&rest, ','), true, &s->mem, &c)) {
            return refuse(s, voters_key, "must be id@host:port for each voter, separated by commas",
                          why);
        }
        struct kcontroller *earlier = kroles_voter(s, c.id);
        if (earlier) {
            buf_fmt(warnings, "%s names node %d twice; only %s:%u counts\n", voters_key, c.id,
                    c.host, c.port);
        }
        *(earlier ? earlier : &s->voters[s->voters_n++]) = c;
    }
    return ERR_OK;
}

static enum err read_bootstrap(struct ksettings *s, struct buf *why)
{
    s->bootstrap = alloc_list(s, s->bootstrap_text);
    for (struct slice rest = slice_str(s->bootstrap_text); rest.n;) {
        struct kcontroller *c = &s->bootstrap[s->bootstrap_n++];
        if (!kcontroller_parse(ksetting_next_word(&rest, ','), false, &s->mem, c)) {
            return refuse(s, bootstrap_key,
                          "must be host:port for each controller, separated by commas", why);
        }
    }
    return ERR_OK;
}

// ---- the node

static bool has_port(const struct kcontroller *all, size_t n)
{
    while (n && !all[n - 1].port) {
        n--;
    }
    return n > 0;
}

static enum err check_node(const struct ksettings *s, struct buf *why)
{
    const char *missing = s->broker_id < 0 || s->broker_id > INT32_MAX
                              ? "node.id, a number from 0 to 2147483647 that no other node has"
                          : !s->voters_n && !s->bootstrap_n
                              ? "controller.quorum.bootstrap.servers or controller.quorum.voters"
                          : !*s->controller_listeners ? "controller.listener.names"
                                                      : NULL;
    if (missing) {
        buf_fmt(why, "process.roles needs %s", missing);
        return ERR_INVALID;
    }
    int64_t id;
    const struct kgiven *g = ksettings_given(s, SLICE_LIT("broker.id"));
    if (g && ksetting_read_rate(slice_str(g->value), &id) && id != s->broker_id) {
        return refuse(s, g->key, "must be the same as node.id", why);
    }
    if (s->voters_n && s->is_controller != (kroles_voter(s, s->broker_id) != NULL)) {
        ksettings_blame(ksettings_given(s, slice_str(voters_key)), why);
        buf_fmt(why,
                s->is_controller ? "must name node %d, which has the role controller"
                                 : "must not name node %d, which lacks the role controller",
                (int)s->broker_id);
        return ERR_INVALID;
    }
    if (!s->is_controller && !has_port(s->voters, s->voters_n) &&
        !has_port(s->bootstrap, s->bootstrap_n)) {
        return refuse(s, s->voters_n ? voters_key : bootstrap_key,
                      "must name a controller whose port is not 0", why);
    }
    return ERR_OK;
}

static void create_quorum(struct ksettings *s)
{
    struct ksettings *q = arena_alloc(&s->mem, sizeof(*q));
    *q = *s;
    q->mem = (struct arena){0};
    q->is_quorum = true;
    q->metrics_text = arena_fmt(&q->mem, "%s", "");
    s->quorum = q;
}

enum err kroles_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    s->metadata_dir = *s->metadata_dir_text ? s->metadata_dir_text : s->dirs[0];
    s->quorum_dir = arena_fmt(&s->mem, "%s/reeve-quorum", s->metadata_dir);
    if (!*s->roles_text) {
        s->is_broker = true;
        return ERR_OK;
    }
    if (*s->zookeeper_connect) {
        buf_fmt(
            warnings,
            "zookeeper.connect beside process.roles makes this node wait for the metadata of an "
            "existing cluster; remove the key, unless you move them with `reeve-broker move`\n");
    }
    s->session_ms = s->broker_session_ms;
    s->connect_ms = s->registration_ms;
    enum err e = read_roles(s, why);
    e = e ? e : read_voters(s, warnings, why);
    e = e ? e : read_bootstrap(s, why);
    e = e ? e : check_node(s, why);
    if (e == ERR_OK) {
        create_quorum(s);
    }
    return e;
}

// ---- the keys of controllers

struct kcommon_file kroles_common(const struct ksettings *s)
{
    struct kcommon_file f = {.id = (int32_t)s->broker_id,
                             .roles = (s->is_broker ? KCOMMON_BROKER : 0) |
                                      (s->is_controller ? KCOMMON_CONTROLLER : 0)};
#define COMMON(name, key, field, def, kind) \
    f.values[KCOMMON_##name] = ksettings_is_given(s, key) ? s->field : KCOMMON_UNSET;
#define KEEP(name, key, field, def, kind)                        \
    f.values[KCOMMON_##name] = !s->is_broker  ? KCOMMON_UNSET    \
                               : s->field < 0 ? KCOMMON_NO_LIMIT \
                                              : s->field;
#include "broker/base/common.def"
    // A broker takes no rights from other files, so its defaults count.
    bool authorizes = *s->authorizer;
    f.values[KCOMMON_AUTHORIZER] = s->is_broker || authorizes ? authorizes : KCOMMON_UNSET;
    f.values[KCOMMON_EVERYONE] = authorizes ? s->everyone : KCOMMON_UNSET;
    // Others may read the hash, so it is too short to identify the key.
    struct slice key = slice_str(ksettings_token_key(s));
    int64_t hash = key.n ? (int64_t)(hash_bytes(0, key) % UINT16_MAX) + 1 : 0;
    f.values[KCOMMON_TOKEN_KEY] = s->is_broker || hash ? hash : KCOMMON_UNSET;
    return f;
}

bool kroles_is_of_controllers(const struct ksetting *k)
{
    static const char *const prefixes[] = {
#define COMMON(name, key, ...) key,
#define KEEP(...)
#include "broker/base/common.def"
        "advertised.listeners",
        "broker.id",
        "broker.suspicion.",
        "config.providers",
        "connection",
        "controller.listener.",
        "controller.quorum.",
        "listener",
        "log.dir",
        "max.connection",
        "metadata.log.dir",
        "metrics.listener",
        "node.id",
        "process.roles",
        "sasl.",
        "socket.",
        "ssl.",
        "super.users",
        "takeover.",
        "topic.policy.",
        "zookeeper."};
    bool is = false;
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++) {
        is |= slice_has_prefix(slice_str(k->key), slice_str(prefixes[i]));
    }
    return is;
}

// ---- what depends on the mode

// Consoles choose by metadata.version what they offer, so a cluster without one tells the highest.
struct kfeatures kroles_features(const struct ksettings *s, struct kfeatures stored)
{
    if (!*s->roles_text) {
        stored.metadata_version = stored.kraft_version = 0;
        return stored;
    }
    stored.metadata_version =
        stored.metadata_version ? stored.metadata_version : KMETADATA_VERSION_MAX;
    stored.kraft_version = stored.kraft_version || !*s->voters_text;
    return stored;
}

bool kroles_keep_defaults_3(const struct ksettings *s, int16_t metadata_version)
{
    enum { LEVEL_3_9 = 21 };
    return *s->roles_text && metadata_version > 0 && metadata_version <= LEVEL_3_9;
}

bool kroles_allow_segment_bytes(const struct ksettings *s, int64_t bytes)
{
    return !*s->roles_text || s->keeps_defaults_3 || bytes >= KSEGMENT_BYTES_MIN;
}

bool kroles_call_new_topics_unknown(const struct ksettings *s)
{
    return *s->roles_text;
}

const struct klistener *kroles_controller_login(const struct ksettings *s)
{
    return s->quorum ? s->quorum->listeners : &s->listeners[s->inter];
}

const char *kroles_check_secret(const struct ksettings *s)
{
    if (*s->zookeeper_connect) {
        return "clients of zookeeper.connect could read it; set password.encoder.secret, which "
               "encrypts it";
    }
    const struct klistener *l = s->quorum ? s->quorum->listeners : NULL;
    if (!l || l->sasl.is_on || (l->tls.is_on && l->tls.asks_certificates)) {
        return NULL; // an embedded service has no port
    }
    return "whoever connects to the controller listener could read it; give that listener a "
           "login, or set password.encoder.secret, which encrypts it";
}

uint32_t kroles_hash_of_controllers(const struct ksettings *s)
{
    uint32_t hash = crc32c(crc32c(0, slice_str(s->voters_text)), slice_str(s->bootstrap_text));
    return crc32c(hash, slice_str(s->zookeeper_connect));
}

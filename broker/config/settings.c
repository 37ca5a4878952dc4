// SPDX-License-Identifier: Apache-2.0
//
// Kafka takes a key's last value in the file, and of several keys for the same thing the one with
// the finest unit (log.retention.ms before .minutes before .hours). So all keys are gathered first,
// and then applied in the order of the tables, in which the finest unit comes last.
#include "broker/config/settings.h"

#include "base/mem.h"
#include "base/properties.h"
#include "base/utf8.h"
#include "broker/config/console.h"
#include "broker/config/jaas.h"
#include "broker/config/listeners.h"
#include "broker/config/oauth.h"
#include "broker/config/registry.h"
#include "broker/config/remote.h"
#include "broker/config/roles.h"
#include "broker/config/setting_rules.h"
#include "broker/config/setting_warnings.h"
#include "broker/config/tls.h"
#include "broker/config/topic_policy.h"
#include "limits.h"

static bool has_field(const struct ksetting *k)
{
    return k->at != SIZE_MAX;
}

void ksettings_init(struct ksettings *s)
{
    *s = (struct ksettings){0};
    knames_init(&s->given_by_key, 0);
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (has_field(k) && !(k->flags & KSETTING_UNIT)) {
            bool fine = ksetting_read(k, slice_str(k->def ? k->def : ""), s, &s->mem);
            must(fine);
        }
    }
}

void ksettings_fini(struct ksettings *s)
{
    if (s->quorum) {
        arena_fini(&s->quorum->mem);
    }
    knames_fini(&s->given_by_key);
    arena_fini(&s->mem);
    mem_free(s->given);
    mem_free(s->dirs);
}

// ---- the release of Kafka

bool ksettings_knows(const struct ksettings *s, const struct ksetting *k)
{
    bool is_idle = k && k->flags & (KSETTING_IGNORED | KSETTING_ROLES);
    return k && (*s->roles_text || !(k->flags & KSETTING_NEW) || !is_idle);
}

bool ksettings_lists(const struct ksettings *s, const struct ksetting *k)
{
    unsigned hidden = KSETTING_UNLISTED | (*s->roles_text ? KSETTING_OLD : KSETTING_NEW);
    return !(k->flags & hidden);
}

struct ksetting ksettings_row(const struct ksettings *s, const struct ksetting *k)
{
    struct ksetting row = *s->roles_text ? ksetting_of_kafka_4(k) : *k;
    row.def = s->keeps_defaults_3 ? k->def : row.def;
    return row;
}

// Whether the value of the key is a default that Kafka 4 has changed.
static bool has_default_4(const struct ksettings *s, const struct ksetting *k)
{
    const char *def = ksettings_row(s, k).def;
    return has_field(k) && def && k->def && strcmp(def, k->def) != 0 &&
           !ksettings_is_given(s, k->key);
}

void ksettings_keep_defaults_3(struct ksettings *s)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (has_default_4(s, k)) {
            bool fine = ksetting_read(k, slice_str(k->def), s, &s->mem);
            must(fine);
        }
    }
    s->keeps_defaults_3 = true;
}

void ksettings_fmt_defaults_3(const struct ksettings *s, struct buf *b)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (k->topic_key && has_default_4(s, k)) {
            buf_fmt(b, "the default of %s changes from %s to %s\n", k->key, k->def,
                    ksettings_row(s, k).def);
        }
    }
    buf_fmt(b, "the least segment.bytes that a topic can be given changes from %lld to %d\n",
            (long long)ktopic_setting_find(SLICE_LIT("segment.bytes"))->lo, KSEGMENT_BYTES_MIN);
}

// ---- gathering the keys

struct kgiven *ksettings_given(const struct ksettings *s, struct slice key)
{
    return (struct kgiven *)knames_get(&s->given_by_key, key);
}

bool ksettings_is_given(const struct ksettings *s, const char *key)
{
    return ksettings_given(s, slice_str(key)) != NULL;
}

static struct kgiven *add_given(struct ksettings *s, struct slice key, struct slice value,
                                const char *where)
{
    struct kgiven *g = arena_zalloc(&s->mem, sizeof(*g));
    g->key = arena_fmt(&s->mem, "%.*s", SLICE_ARG(key));
    g->value = g->written = arena_fmt(&s->mem, "%.*s", SLICE_ARG(value));
    g->where = where;
    g->name.name = slice_str(g->key);
    struct kgiven *earlier = ksettings_given(s, g->name.name);
    if (earlier) {
        earlier->later = g;
        knames_del(&s->given_by_key, &earlier->name);
    }
    knames_put(&s->given_by_key, &g->name);
    mem_grow((void **)&s->given, &s->given_cap, s->given_n + 1, sizeof(*s->given));
    s->given[s->given_n++] = g;
    return g;
}

void ksettings_set(struct ksettings *s, struct slice key, struct slice value)
{
    add_given(s, key, value, "command line");
}

enum err ksettings_parse(struct ksettings *s, const char *name, struct slice text, struct buf *why)
{
    struct buf what = {0};
    enum err e = text.n > LIMIT_CONFIG_FILE ? ERR_LIMIT : properties_check(text, &what);
    if (e) {
        buf_fmt(why, "%s: %.*s", name, SLICE_ARG(buf_slice(&what)));
        if (!what.n) {
            buf_fmt(why, "longer than %d bytes; is it a configuration file?", LIMIT_CONFIG_FILE);
        }
        buf_fini(&what);
        return e;
    }
    buf_fini(&what);
    struct properties p;
    properties_init(&p, text);
    p.line_max = LIMIT_CONFIG_FILE;
    while (properties_next(&p, &e)) {
        // Java reads the file as ISO-8859-1, and people save it as UTF-8.
        struct slice value =
            buf_slice(utf8_is_decodable(buf_slice(&p.value)) ? &p.value : &p.java_value);
        const char *where = arena_fmt(&s->mem, "%s:%u", name, p.line);
        add_given(s, buf_slice(&p.key), value, where)->is_in_file = true;
    }
    properties_fini(&p);
    return e;
}

void ksettings_set_jaas(struct ksettings *s, const char *file, struct slice text)
{
    s->jaas_file = arena_fmt(&s->mem, "%s", file);
    s->jaas_text = arena_copy(&s->mem, text);
}

// ---- applying the values

void ksettings_blame(const struct kgiven *g, struct buf *why)
{
    enum { SHOWN_MAX = 200 };
    buf_fmt(why, "%s: %s=%.*s: ", g->where, g->key, SHOWN_MAX, g->written);
}

enum err ksettings_refuse_value(const struct kgiven *g, const struct ksetting *k, struct buf *why)
{
    ksettings_blame(g, why);
    buf_fmt(why, "must be ");
    ksetting_fmt_allowed(k, why);
    return ERR_INVALID;
}

enum err ksettings_next_unsafe(const struct ksettings *s, size_t *i, struct buf *why)
{
    while (*i < s->given_n) {
        const struct kgiven *g = s->given[(*i)++];
        struct slice listener;
        const struct ksetting *k = g->later ? NULL : ksetting_find_any(g->name.name, &listener);
        bool is_idle = !s->zk_tls && slice_has_prefix(g->name.name, SLICE_LIT("zookeeper.ssl."));
        if (k && k->flags & KSETTING_REFUSED && !is_idle && !koauth_is_built_in(g) &&
            !ksetting_is_default(k, slice_str(g->value))) {
            buf_fmt(why, "%s: %s=%s asks for %s; take the line out to start without it", g->where,
                    g->key, g->written, k->help);
            return ERR_UNSUPPORTED;
        }
    }
    return ERR_OK;
}

// The keys of the controllers need process.roles. With process.roles, those of the coordination
// service count only while the cluster moves, and the controllers' keys give the timeouts.
static bool has_effect(const struct ksettings *s, const struct ksetting *k)
{
    if (k->flags & KSETTING_OAUTH) {
        return koauth_is_named(s);
    }
    if (k->flags & KSETTING_REMOTE) {
        return s->remote_enabled;
    }
    if (!*s->roles_text) {
        return !(k->flags & (KSETTING_IGNORED | KSETTING_ROLES));
    }
    bool is_timeout = k->at == offsetof(struct ksettings, session_ms) ||
                      k->at == offsetof(struct ksettings, connect_ms);
    bool is_idle = slice_has_prefix(slice_str(k->key), SLICE_LIT("zookeeper.")) &&
                   (is_timeout || !ksettings_is_given(s, "zookeeper.connect"));
    return !(k->flags & KSETTING_IGNORED) && !is_idle;
}

// A key without effect stays unused, whatever its value is, and gets a warning later.
// process.roles is the first row, so it is known for all others.
static enum err apply(struct ksettings *s, struct buf *why)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (!*k->key || !has_field(k)) {
            continue;
        }
        struct ksetting row = ksettings_row(s, k);
        struct kgiven *g = ksettings_given(s, slice_str(k->key));
        if (row.def && row.def != k->def) {
            bool fine = ksetting_read(&row, slice_str(row.def), s, &s->mem);
            must(fine);
        }
        if (g && (g->is_used = has_effect(s, k)) &&
            !ksetting_read(&row, slice_str(g->value), s, &s->mem)) {
            if (!(k->flags & KSETTING_LENIENT)) {
                return ksettings_refuse_value(g, &row, why);
            }
            g->is_used = false;
        }
    }
    return ERR_OK;
}

static enum err split_dirs(struct ksettings *s, struct buf *why)
{
    size_t cap = 0;
    struct slice rest = slice_str(*s->log_dirs ? s->log_dirs : s->log_dir);
    while (rest.n) {
        struct slice dir = ksetting_next_word(&rest, ',');
        if (dir.n) {
            mem_grow((void **)&s->dirs, &cap, s->dirs_n + 1, sizeof(*s->dirs));
            s->dirs[s->dirs_n++] = arena_fmt(&s->mem, "%.*s", SLICE_ARG(dir));
        }
    }
    if (!s->dirs_n) {
        buf_fmt(why, "log.dirs names no folder");
        return ERR_INVALID;
    }
    return ERR_OK;
}

static void read_group_protocols(struct ksettings *s)
{
    for (struct slice rest = slice_str(s->group_protocols); rest.n;) {
        struct slice word = ksetting_next_word(&rest, ',');
        s->has_consumer_protocol |= slice_eq_str(word, "consumer");
        s->has_streams_protocol |= slice_eq_str(word, "streams");
    }
}

// Kafka also takes the names of its classes.
static void read_assignors(struct ksettings *s, struct buf *warnings)
{
    static const char *const names[][2] = {
        [KGROUP_UNIFORM] = {"uniform",
                            "org.apache.kafka.coordinator.group.assignor.UniformAssignor"},
        [KGROUP_RANGE] = {"range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"}};
    enum { ALL = 1 << KGROUP_UNIFORM | 1 << KGROUP_RANGE };
    s->assignors = 0;
    for (struct slice rest = slice_str(s->consumer_assignors); rest.n;) {
        struct slice word = ksetting_next_word(&rest, ',');
        enum kgroup_assignor i = KGROUP_UNIFORM;
        while (i <= KGROUP_RANGE && !slice_eq_str(word, names[i][0]) &&
               !slice_eq_str(word, names[i][1])) {
            i++;
        }
        if (i > KGROUP_RANGE) {
            ksettings_blame(ksettings_given(s, SLICE_LIT("group.consumer.assignors")), warnings);
            buf_fmt(warnings, "a Java class cannot be loaded; there are uniform and range\n");
        } else {
            s->default_assignor = s->assignors ? s->default_assignor : i;
            s->assignors |= 1U << i;
        }
    }
    s->assignors = s->assignors ? s->assignors : ALL;
}

// As in Kafka, broker.id and node.id are synonyms: setting either key sets both.
static void sync_id_keys(struct ksettings *s, struct buf *warnings)
{
    static const struct slice broker_key = SLICE_LIT("broker.id"), node_key = SLICE_LIT("node.id");
    const struct kgiven *broker = ksettings_given(s, broker_key);
    const struct kgiven *node = ksettings_given(s, node_key);
    if (broker && node && strcmp(broker->value, node->value) != 0) {
        buf_fmt(warnings, "%s: broker.id has no effect: it is overridden by node.id\n",
                broker->where);
    }
    const struct kgiven *from = node ? node : broker;
    if (from) {
        add_given(s, node ? broker_key : node_key, slice_str(from->value), from->where);
    }
}

// sync_id_keys() may have moved the keys.
static void finish_quorum(const struct ksettings *s, struct ksettings *q)
{
    q->given = s->given;
    q->given_n = s->given_n;
    q->given_by_key = s->given_by_key;
    ksettings_bound_times(q);
}

enum err ksettings_finish(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    enum err e = apply(s, why);
    e = e || (s->is_only_checked && *s->roles_text) ? e
                                                    : ksettings_next_unsafe(s, &(size_t){0}, why);
    e = e ? e : split_dirs(s, why);
    e = e ? e : kroles_read(s, warnings, why);
    e = e ? e : klisteners_read(s, warnings, why);
    e = e ? e : ktls_read(s, warnings, why);
    e = e || !s->quorum ? e : ktls_read(s->quorum, warnings, why);
    e = e ? e : kjaas_read(s, warnings, why);
    e = e ? e : kconsole_settings_read(s, warnings, why);
    e = e ? e : kregistry_settings_read(s, why);
    e = e ? e : kremote_settings_read(s, warnings, why);
    e = e ? e : kpolicy_check_file(s, why);
    e = e ? e : ksettings_check_rules(s, warnings, why);
    if (e == ERR_OK) {
        read_group_protocols(s);
        read_assignors(s, warnings);
        ksettings_warn(s, warnings);
        sync_id_keys(s, warnings);
        ksettings_bound_times(s);
    }
    if (e == ERR_OK && s->quorum) {
        finish_quorum(s, s->quorum);
    }
    return e;
}

// ---- the keys of listeners

struct kgiven *ksettings_own_of_listener(struct ksettings *s, const char *name, const char *key)
{
    static const char prefix[] = "listener.name.";
    size_t n = strlen(name);
    for (size_t i = s->given_n; i-- > 0;) {
        const char *at = s->given[i]->key;
        bool has_prefix = strncmp(at, prefix, strlen(prefix)) == 0 &&
                          strncasecmp(at + strlen(prefix), name, n) == 0;
        at += has_prefix ? strlen(prefix) + n : 0;
        if (has_prefix && *at == '.' && strcmp(at + 1, key) == 0) {
            s->given[i]->is_used = true;
            return s->given[i];
        }
    }
    return NULL;
}

const char *ksettings_of_listener(struct ksettings *s, const char *name, const char *key)
{
    const struct kgiven *own = ksettings_own_of_listener(s, name, key);
    const struct ksetting *k = ksetting_find(slice_str(key));
    must(k);
    return own ? own->value : *(char *const *)(const void *)((const uint8_t *)s + k->at);
}

// ---- text for the user

void ksettings_fmt_changed(const struct ksettings *s, struct buf *b)
{
    struct buf value = {0};
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (!*k->key || !has_effect(s, k) || k->flags & KSETTING_UNIT) {
            continue;
        }
        const char *def = ksettings_row(s, k).def;
        buf_clear(&value);
        ksetting_fmt(k, s, &value);
        if (!slice_eq_str(buf_slice(&value), def ? def : "")) {
            bool is_node = s->quorum && k->at == offsetof(struct ksettings, broker_id);
            buf_fmt(b, "%s=%.*s\n", is_node ? "node.id" : k->key, SLICE_ARG(buf_slice(&value)));
        }
    }
    buf_fini(&value);
    kremote_settings_fmt_changed(s, b);
}

void ksettings_fmt_help(struct buf *b)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (*k->key && !(k->flags & KSETTING_IGNORED)) {
            buf_fmt(b, "%s=%s\n    %s%s\n", k->key, k->def ? k->def : "", k->help,
                    k->flags & KSETTING_LIVE ? " (can be changed at run time)" : "");
        }
    }
}

// ---- the settings of topics

bool ktopic_conf_set(struct ktopic_conf *c, const struct ksetting *k, struct slice value,
                     struct buf *why)
{
    if (ksetting_read(k, value, c, NULL)) {
        return true;
    }
    buf_fmt(why, "Invalid value %.*s for configuration %s: ", SLICE_ARG(value), k->topic_key);
    ksetting_fmt_fault(k, value, why);
    return false;
}

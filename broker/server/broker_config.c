// SPDX-License-Identifier: Apache-2.0
#include "broker/server/broker_config.h"

#include <stdio.h>

#include "broker/server/server.h"

#define FOLDER       "brokers/"
#define OF_ALL       FOLDER "<default>"
#define SENT_RATE    "leader.replication.throttled.rate"
#define FETCHED_RATE "follower.replication.throttled.rate"

bool kbroker_config_is(struct slice path)
{
    return path.n > strlen(FOLDER) && memcmp(path.p, FOLDER, strlen(FOLDER)) == 0;
}

struct slice kbroker_config_path(const struct kbroker *b, struct slice name, struct arena *a)
{
    const char *own = arena_fmt(a, FOLDER "%d", b->self.id);
    if (!name.n) {
        return SLICE_LIT(OF_ALL);
    }
    return slice_eq_str(name, own + strlen(FOLDER)) ? slice_str(own) : SLICE_NULL;
}

// ---- in force

struct kbroker_config {
    struct ksettings in_force;
};

void kbroker_config_init(struct kbroker *b)
{
    b->config = mem_zalloc(sizeof(*b->config));
    b->config->in_force = *b->set;
    b->set = &b->config->in_force;
    b->topic_defaults = b->set->topic;
    b->compact_ms = b->set->cleaner_backoff_ms;
}

void kbroker_config_fini(struct kbroker *b)
{
    mem_free(b->config);
}

static void apply(struct kbroker *b, struct slice path)
{
    const struct kentity *e = kentities_get(&b->entities, path);
    for (int32_t i = 0; e && i < e->is->settings_n; i++) {
        const struct ksetting *k = ktopic_setting_of_broker(e->is->settings[i].key);
        struct buf why = {0};
        if (k && !ktopic_conf_set(&b->topic_defaults, k, e->is->settings[i].value, &why)) {
            log_warn(&b->env->log, "%.*s: %.*s; it has no effect", SLICE_ARG(path),
                     SLICE_ARG(buf_slice(&why)));
        }
        buf_fini(&why);
    }
}

static struct slice stored_value(const struct kbroker *b, const char *key)
{
    char own[32];
    snprintf(own, sizeof(own), FOLDER "%d", b->self.id);
    struct slice one = kentity_value(kentities_get(&b->entities, slice_str(own)), key);
    return one.p ? one : kentity_value(kentities_get(&b->entities, SLICE_LIT(OF_ALL)), key);
}

// What was set at run time. *source stays if that is nothing.
static int64_t number_of(const struct kbroker *b, const char *key, int64_t otherwise,
                         int8_t *source)
{
    char own[32];
    snprintf(own, sizeof(own), FOLDER "%d", b->self.id);
    struct slice one = kentity_value(kentities_get(&b->entities, slice_str(own)), key);
    struct slice all = kentity_value(kentities_get(&b->entities, SLICE_LIT(OF_ALL)), key);
    int64_t n;
    if (!ksetting_read_rate(one.p ? one : all, &n)) {
        return otherwise;
    }
    *source = one.p ? KCONFIG_ONE_BROKER : KCONFIG_ALL_BROKERS;
    return n;
}

static int64_t rate_of(const struct kbroker *b, const char *key)
{
    int8_t source;
    return number_of(b, key, INT64_MAX, &source);
}

static int64_t limit_of_listener(const struct kbroker *b, const char *name, const char *key)
{
    struct arena a = {0};
    char *whole = arena_fmt(&a, "listener.name.%s.%s", name, key);
    for (char *c = whole; *c; c++) {
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c);
    }
    int8_t source;
    int64_t n;
    const char *in_file = ksettings_own_of_listener(b->set, name, key);
    n = number_of(b, whole, in_file && ksetting_read_rate(slice_str(in_file), &n) ? n : INT32_MAX,
                  &source);
    arena_fini(&a);
    return n;
}

struct kconnection_limits kbroker_config_connection_limits(const struct kbroker *b)
{
    static const char count[] = "max.connections", rate[] = "max.connection.creation.rate";
    const struct ksettings *s = b->set;
    int8_t source;
    struct slice overrides = stored_value(b, "max.connections.per.ip.overrides");
    struct kconnection_limits l = {
        .count_max = number_of(b, count, s->connections_max, &source),
        .rate_max = number_of(b, rate, s->connection_rate_max, &source),
        .per_ip_max = number_of(b, "max.connections.per.ip", s->connections_per_ip_max, &source),
        .per_ip_overrides = overrides.p ? overrides : slice_str(s->connections_per_ip_overrides),
    };
    for (size_t i = 0; i < s->listeners_n; i++) {
        l.of_listener[i].count_max = limit_of_listener(b, s->listeners[i].name, count);
        l.of_listener[i].rate_max = limit_of_listener(b, s->listeners[i].name, rate);
    }
    return l;
}

int64_t kbroker_config_backoff_ms(const struct kbroker *b, int8_t *source)
{
    *source = ksettings_is_given(b->set, KCONFIG_BACKOFF) ? KCONFIG_BROKER : KCONFIG_DEFAULT;
    int64_t ms = number_of(b, KCONFIG_BACKOFF, b->set->cleaner_backoff_ms, source);
    return ms < 1 ? 1 : ms < INT32_MAX ? ms : INT32_MAX;
}

static void set_backoff(struct kbroker *b)
{
    int8_t source;
    int64_t ms = kbroker_config_backoff_ms(b, &source);
    if (ms != b->compact_ms && b->compact.place) {
        ktimers_set(&b->timers, &b->compact, mono_add_ms(b->env->now, ms));
    }
    b->compact_ms = ms;
}

void kbroker_config_on_news(struct kbroker *b)
{
    struct arena a = {0};
    char own[16];
    snprintf(own, sizeof(own), "%d", b->self.id);
    b->topic_defaults = b->set->topic;
    apply(b, SLICE_LIT(OF_ALL));
    apply(b, kbroker_config_path(b, slice_str(own), &a));
    set_backoff(b);
    kreplica_rate_set(&b->replicas.sent, b->env->now, rate_of(b, SENT_RATE));
    kreplica_rate_set(&b->replicas.fetched, b->env->now, rate_of(b, FETCHED_RATE));
    arena_fini(&a);
    ktopics_configure(b);
}

// ---- changes

static bool is_static(struct slice key)
{
    if (slice_has_prefix(key, SLICE_LIT("max.connection"))) {
        return false;
    }
    for (size_t i = 0; i < ksettings_n; i++) {
        if (slice_eq_str(key, ksettings_rows[i].key)) {
            return !ktopic_setting_of_broker(key) && !slice_eq_str(key, KCONFIG_BACKOFF);
        }
    }
    return false;
}

static struct slice value_now(const struct kbroker *b, const struct ksetting *k, struct arena *a)
{
    int8_t source;
    return kconfig_broker_value(b, k, a, &source);
}

static bool check(const struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                  struct kconfig_change *c)
{
    const struct ksetting *k = ktopic_setting_of_broker(c->key);
    struct arena *mem = &a->request->mem;
    // What a broker of Kafka has stored for a listener can be removed.
    bool is_of_listener = slice_has_prefix(c->key, SLICE_LIT("listener.name."));
    if (is_static(c->key) || (is_of_listener && c->operation != KCONFIG_DELETE)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "%.*s can only be changed in server.properties",
                      SLICE_ARG(c->key));
        return false;
    }
    if (c->operation == KCONFIG_DELETE) {
        c->value = SLICE_NULL;
        return true;
    }
    if (k && c->value.p && ksetting_is_list(k) && c->operation != KCONFIG_SET) {
        c->value =
            kconfig_edit_list(value_now(b, k, mem), c->value, c->operation == KCONFIG_APPEND, mem);
    } else if (c->operation != KCONFIG_SET || !c->value.p) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "%.*s needs a value, and no other operation",
                      SLICE_ARG(c->key));
        return false;
    }
    int64_t rate;
    if ((slice_eq_str(c->key, SENT_RATE) || slice_eq_str(c->key, FETCHED_RATE)) &&
        !ksetting_read_rate(c->value, &rate)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "%.*s must be a number of bytes per second",
                      SLICE_ARG(c->key));
        return false;
    }
    if (slice_eq_str(c->key, KCONFIG_BACKOFF) && !ksetting_read_rate(c->value, &rate)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, KCONFIG_BACKOFF " must be a number from 0 on");
        return false;
    }
    struct ktopic_conf scratch;
    struct buf why = {0};
    bool good = !k || ktopic_conf_set(&scratch, k, c->value, &why);
    if (!good) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return good;
}

void kbroker_config_alter(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check)
{
    for (int32_t k = 0; k < n; k++) {
        if (!check(b, a, i, &changes[k])) {
            return;
        }
    }
    if (only_check) {
        i->done = true;
        return;
    }
    const struct kentity *e = keep ? NULL : kentities_get(&b->entities, i->name);
    int32_t old = e ? e->is->settings_n : 0, all_n = 0;
    struct kentity_change *all =
        arena_alloc(&a->request->mem, (size_t)(old + n + 1) * sizeof(*all));
    for (int32_t k = 0; k < n; k++) {
        all[all_n++] = (struct kentity_change){changes[k].key, changes[k].value};
    }
    for (int32_t k = 0; k < old; k++) {
        if (!kconfig_is_changed(changes, n, e->is->settings[k].key)) {
            all[all_n++] = (struct kentity_change){e->is->settings[k].key, SLICE_NULL};
        }
    }
    kentity_ask(b, i, i->name, all, all_n);
}

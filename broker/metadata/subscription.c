// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/subscription.h"

#include "broker/metadata/metadata.h"
#include "broker/wire/api.h"

enum { INTERVAL, MATCH, METRICS };
enum { INTERVAL_MIN_MS = 100, INTERVAL_MAX_MS = 3600000 };

const struct ksetting ksubscription_settings[KSUBSCRIPTION_KEYS] = {
    [INTERVAL] = {.key = "interval.ms",
                  .type = KSETTING_INT,
                  .lo = INT32_MIN, // a number outside the bounds has an error code of its own
                  .hi = INT32_MAX,
                  .factor = 1,
                  .def = "300000",
                  .help = "between two pushes of a client, from 100 to 3600000"},
    [MATCH] = {.key = "match",
               .type = KSETTING_LIST,
               .def = "",
               .help = "which clients push, such as client_id=shop-.*; empty: all"},
    [METRICS] = {.key = "metrics",
                 .type = KSETTING_LIST,
                 .def = "",
                 .help = "prefixes of the names of metrics; *: all; empty: none"}};

const char *const kselector_names[KSELECTORS] = {"client_instance_id",    "client_id",
                                                 "client_software_name",  "client_software_version",
                                                 "client_source_address", "client_source_port"};

struct slice ksubscription_path(struct slice name, struct arena *a)
{
    return kentity_path_in(KSUBSCRIPTION_FOLDER, name, a);
}

struct kconfig ksubscription_stored(const struct kmetadata *meta, struct slice name)
{
    struct arena a = {0};
    struct kconfig stored = kbroker_config_stored(meta, ksubscription_path(name, &a));
    arena_fini(&a);
    return stored;
}

const struct ksetting *ksubscription_setting_find(struct slice key)
{
    for (size_t i = 0; i < KSUBSCRIPTION_KEYS; i++) {
        if (slice_eq_str(key, ksubscription_settings[i].key)) {
            return &ksubscription_settings[i];
        }
    }
    return NULL;
}

// ---- reading

static int16_t read_interval(struct slice text, struct ksubscription *to, struct buf *why)
{
    int64_t ms;
    if (!ksetting_read(&ksubscription_settings[INTERVAL], text, &ms, NULL)) {
        buf_fmt(why, "interval.ms=%.*s: must be a number", SLICE_ARG(text));
        return KERR_INVALID_CONFIG;
    }
    if (ms < INTERVAL_MIN_MS || ms > INTERVAL_MAX_MS) {
        buf_fmt(why, "interval.ms=%d: must be between %d and %d", (int)ms, INTERVAL_MIN_MS,
                INTERVAL_MAX_MS);
        return KERR_INVALID_REQUEST;
    }
    to->interval_ms = (int32_t)ms;
    return KERR_NONE;
}

static int32_t count_words(struct slice list)
{
    int32_t n = slice_trim(list).n > 0;
    for (size_t i = 0; i < list.n; i++) {
        n += list.p[i] == ',';
    }
    return n;
}

static int16_t read_metrics(struct slice list, struct arena *a, struct ksubscription *to,
                            struct buf *why)
{
    to->prefixes_n = count_words(list);
    to->prefixes = arena_alloc(a, (size_t)(to->prefixes_n + 1) * sizeof(*to->prefixes));
    for (int32_t i = 0; i < to->prefixes_n; i++) {
        struct slice prefix = ksetting_next_word(&list, ',');
        if (!prefix.n || prefix.n > KLIMIT_STRING_BYTES) {
            buf_fmt(why, "metrics: a prefix is empty or too long; * stands for all metrics");
            return KERR_INVALID_CONFIG;
        }
        to->prefixes[i] = arena_copy(a, prefix);
    }
    return KERR_NONE;
}

// As in Kafka, the last pattern of a selector counts.
static bool read_pattern(struct slice item, struct arena *a, struct ksubscription *to,
                         struct buf *why)
{
    struct slice rest = item, name = ksetting_next_word(&rest, '=');
    struct slice text = ksetting_next_word(&rest, '=');
    size_t i = 0;
    while (i < KSELECTORS && !slice_eq_str(name, kselector_names[i])) {
        i++;
    }
    struct regex *pattern = arena_alloc(a, sizeof(*pattern));
    if (i < KSELECTORS && text.n && !rest.n && regex_read(text, REGEX_JAVA, a, pattern)) {
        to->patterns[i] = pattern;
        return true;
    }
    buf_fmt(why, "Illegal client matching pattern: %.*s; ", SLICE_ARG(kmsg_shorten(item)));
    if (i < KSELECTORS) {
        buf_fmt(why, "the regular expression is malformed, has a comma or an equals sign, or "
                     "uses a construct that reeve-broker lacks");
    }
    for (size_t k = 0; i == KSELECTORS && k < KSELECTORS; k++) {
        buf_fmt(why, "%s%s", k ? ", " : "the selectors are ", kselector_names[k]);
    }
    return false;
}

static int16_t read_match(struct slice list, struct arena *a, struct ksubscription *to,
                          struct buf *why)
{
    for (int32_t n = count_words(list); n > 0; n--) {
        if (!read_pattern(ksetting_next_word(&list, ','), a, to, why)) {
            return KERR_INVALID_CONFIG;
        }
    }
    return KERR_NONE;
}

int16_t ksubscription_read(struct kconfig own, struct arena *a, struct ksubscription *to,
                           struct buf *why)
{
    *to = (struct ksubscription){.interval_ms = KSUBSCRIPTION_INTERVAL_MS};
    int16_t error = KERR_NONE;
    for (int32_t i = 0; i < own.own_n && !error; i++) {
        struct kcluster_setting x = own.own[i];
        const struct ksetting *k = ksubscription_setting_find(x.key);
        if (!k) {
            buf_fmt(why, "Unknown client metrics configuration: %.*s", SLICE_ARG(x.key));
            error = KERR_INVALID_REQUEST;
        } else if (k == &ksubscription_settings[INTERVAL]) {
            error = read_interval(x.value, to, why);
        } else if (k == &ksubscription_settings[MATCH]) {
            error = read_match(x.value, a, to, why);
        } else {
            error = read_metrics(x.value, a, to, why);
        }
    }
    return error;
}

// ---- matching

bool ksubscription_matches(const struct ksubscription *s, const struct slice client[KSELECTORS],
                           size_t *steps)
{
    for (size_t i = 0; i < KSELECTORS; i++) {
        if (s->patterns[i] &&
            (!client[i].p || *steps >= KLIMIT_SUBSCRIPTION_STEPS ||
             regex_test(s->patterns[i], client[i], KLIMIT_SUBSCRIPTION_STEPS - *steps, steps) !=
                 REGEX_MATCH)) {
            return false;
        }
    }
    return true;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/setting_warnings.h"

#include "broker/config/listeners.h"
#include "broker/config/roles.h"

enum {
    UNKNOWN_MAX = 20,      // a file with more unknown keys is probably the wrong file
    LIST_BYTES_MAX = 1500, // so that a list fits into a line of the log
};

// Keys that are listed together instead of getting a warning each.
enum list_kind { HARMLESS, CONFLUENT, KAFKA_4, OF_BROKERS, LISTS };

struct report {
    struct buf *warnings;
    struct buf lists[LISTS];
    size_t unknown;
};

static void flush_list(struct report *r, enum list_kind kind)
{
    static const char *const titles[LISTS] = {
        [HARMLESS] = "these keys are not needed here and have no effect",
        [CONFLUENT] = "these keys belong to Confluent's additions to Kafka and have no effect",
        [OF_BROKERS] = "these keys are for brokers and have no effect on a node without that role",
        [KAFKA_4] = "these keys are unknown to Kafka 3.9 and have no effect"};
    if (r->lists[kind].n) {
        buf_fmt(r->warnings, "%s: %.*s\n", titles[kind], SLICE_ARG(buf_slice(&r->lists[kind])));
        buf_clear(&r->lists[kind]);
    }
}

static void add_to_list(struct report *r, enum list_kind kind, const struct kgiven *g)
{
    buf_fmt(&r->lists[kind], "%s%s", r->lists[kind].n ? ", " : "", g->key);
    if (r->lists[kind].n > LIST_BYTES_MAX) {
        flush_list(r, kind);
    }
}

static void warn(struct report *r, const struct kgiven *g, const char *reason, const char *more)
{
    buf_fmt(r->warnings, "%s: %s has no effect: %s%s\n", g->where, g->key, reason, more);
}

// ---- unknown keys

static bool same_letters(const char *a, const char *b)
{
    for (; *a && *b; a++, b++) {
        bool gap = strchr("._-", *a) && strchr("._-", *b);
        if (!gap && strncasecmp(a, b, 1) != 0) {
            return false;
        }
    }
    return *a == *b;
}

// Suggests the broker key for a topic config's name, or for a key with wrong case or punctuation.
static const char *suggest_key(const char *key)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        bool is_topic_key = k->topic_key && same_letters(key, k->topic_key);
        if (*k->key && (is_topic_key || same_letters(key, k->key))) {
            return k->key;
        }
    }
    return NULL;
}

// A private key that was pasted without backslashes becomes a series of keys without values.
static bool is_pem_line(const struct kgiven *g)
{
    enum { SHORTEST = 16 };
    return strlen(g->key) >= SHORTEST && !strpbrk(g->key, "._-") &&
           !g->value[strspn(g->value, "=")];
}

static void warn_unknown(struct report *r, const struct kgiven *g)
{
    if (slice_has_prefix(g->name.name, SLICE_LIT("confluent."))) {
        add_to_list(r, CONFLUENT, g);
    } else if (slice_has_prefix(g->name.name, SLICE_LIT("config.providers"))) {
        warn(r, g, "no provider of this broker uses it", "");
    } else if (is_pem_line(g)) {
        if (r->unknown++ < UNKNOWN_MAX) {
            buf_fmt(r->warnings,
                    "%s: this line has no effect: if it continues a value, end the line before it "
                    "with a backslash\n",
                    g->where);
        }
    } else if (r->unknown++ < UNKNOWN_MAX) {
        const char *meant = suggest_key(g->key);
        warn(r, g, meant ? "Kafka has no such key; it is written " : "Kafka has no such key",
             meant ? meant : "");
    }
}

// ---- keys of Kafka

static void warn_ignored(struct report *r, const struct kgiven *g, const struct ksetting *k)
{
    struct slice value = slice_str(g->value);
    if (!ksetting_accepts(k, value)) {
        buf_fmt(r->warnings, "%s: %s has no effect, and Kafka would refuse it: it must be ",
                g->where, g->key);
        ksetting_fmt_allowed(k, r->warnings);
        buf_put_u8(r->warnings, '\n');
    } else if (k->flags & KSETTING_MISSED && !ksetting_is_default(k, value)) {
        warn(r, g, k->help, "");
    } else {
        add_to_list(r, HARMLESS, g);
    }
}

// Warns about a key such as log.retention.hours if a key with a finer unit has another value.
static void warn_overridden(const struct ksettings *s, struct report *r, const struct kgiven *g,
                            const struct ksetting *k)
{
    struct ksettings alone;
    if (!ksetting_read(k, slice_str(g->value), &alone, NULL) ||
        memcmp((uint8_t *)&alone + k->at, (const uint8_t *)s + k->at, sizeof(int64_t)) == 0) {
        return;
    }
    for (const struct ksetting *finer = ksettings_rows; finer < ksettings_rows + ksettings_n;
         finer++) {
        if (finer > k && finer->at == k->at && ksettings_is_given(s, finer->key)) {
            warn(r, g, "it is overridden by ", finer->key);
            return;
        }
    }
}

static void examine(struct ksettings *s, struct report *r, const struct kgiven *g)
{
    struct slice listener;
    const struct ksetting *k = ksetting_find_any(g->name.name, &listener);
    if (g->is_used && k && !s->is_broker && !kroles_is_of_controllers(k)) {
        add_to_list(r, OF_BROKERS, g);
    } else if (g->is_used) {
        // log.flush.scheduler.interval.ms is normally set together with log.flush.interval.ms.
        if (k && k->flags & KSETTING_UNIT && k->at != offsetof(struct ksettings, topic.flush_ms)) {
            warn_overridden(s, r, g, k);
        }
    } else if (!k) {
        warn_unknown(r, g);
    } else if (!ksettings_knows(s, k)) {
        add_to_list(r, KAFKA_4, g);
    } else if (k->flags & KSETTING_IGNORED || (k->flags & KSETTING_LENIENT && !listener.p)) {
        struct ksetting row = ksettings_row(s, k);
        warn_ignored(r, g, &row);
    } else if (k->flags & KSETTING_OAUTH && !listener.p) {
        add_to_list(r, HARMLESS, g);
    } else if (k->flags & KSETTING_OLD && !listener.p) {
        warn(r, g, "process.roles is set", "");
    } else if (k->flags & KSETTING_ROLES && !listener.p) {
        if (ksetting_is_default(k, slice_str(g->value))) {
            add_to_list(r, HARMLESS, g);
        } else {
            warn(r, g, "it needs process.roles", "");
        }
    } else if (klisteners_find(s, listener) ||
               (s->quorum && klisteners_find(s->quorum, listener))) {
        warn(r, g, "the listener does not use it, or it cannot be set for one listener", "");
    } else {
        warn(r, g, "there is no such listener", "");
    }
}

void ksettings_warn(struct ksettings *s, struct buf *warnings)
{
    struct report r = {.warnings = warnings};
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        if (!g->later) {
            examine(s, &r, g);
        } else if (g->later->is_in_file && strcmp(g->written, g->later->written) != 0) {
            warn(&r, g, "it is set again at ", g->later->where);
        }
    }
    if (r.unknown > UNKNOWN_MAX) {
        buf_fmt(warnings, "%zu more keys are unknown\n", r.unknown - UNKNOWN_MAX);
    }
    for (enum list_kind kind = 0; kind < LISTS; kind++) {
        flush_list(&r, kind);
        buf_fini(&r.lists[kind]);
    }
}

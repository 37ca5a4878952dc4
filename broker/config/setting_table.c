// SPDX-License-Identifier: Apache-2.0
#include "broker/config/setting_table.h"

#include <errno.h>
#include <float.h>
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/config/settings.h"

// For a CHOICE, the column max holds the list of words instead of a number.
#define WORDS(max) _Generic((max), char *: (max), default: NULL)
#define MOST(max)  _Generic((max), char *: 0, default: (max))
#define ROW(key, topic_key, type, flags, at, lo, hi, factor, def, help) \
    {key, topic_key, KSETTING_##type, flags, at, lo, MOST(hi), factor, def, WORDS(hi), help},
#define AT(field) offsetof(struct ksettings, field)

const struct ksetting ksettings_rows[] = {
#define SETTING_WITH(flags, type, field, key, def, lo, hi, help) \
    ROW(key, NULL, type, flags, AT(field), lo, hi, 1, def, help)
#define SETTING_UNIT(type, field, key, def, factor, help) \
    ROW(key, NULL, type, KSETTING_UNIT, AT(field), -1, INT64_MAX / (factor), factor, def, help)
#include "broker/config/settings.def"
#define TOPIC_WITH(flags, type, field, key, broker_key, def, lo, hi, help) \
    ROW(broker_key, key, type, (flags) | KSETTING_LIVE, AT(topic.field), lo, hi, 1, def, help)
#include "broker/config/topic_settings.def"
#define IGNORED(flags, type, key, def, lo, hi) \
    ROW(key, NULL, type, (flags) | EFFECT, SIZE_MAX, lo, hi, 1, def, WHY)
#include "broker/config/settings_ignored.def"
};
const size_t ksettings_n = sizeof(ksettings_rows) / sizeof(*ksettings_rows);

const struct ksetting ktopic_settings[] = {
#define TOPIC_WITH(flags, type, field, key, broker_key, def, lo, hi, help) \
    ROW(broker_key, key, type, flags, offsetof(struct ktopic_conf, field), lo, hi, 1, def, help)
#include "broker/config/topic_settings.def"
};
const size_t ktopic_settings_n = sizeof(ktopic_settings) / sizeof(*ktopic_settings);

// ---- keys

const struct ksetting *ksetting_find(struct slice key)
{
    for (size_t i = 0; key.n && i < ksettings_n; i++) {
        if (slice_eq_str(key, ksettings_rows[i].key)) {
            return &ksettings_rows[i];
        }
    }
    return NULL;
}

const struct ksetting *ktopic_setting_find(struct slice key)
{
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        if (slice_eq_str(key, ktopic_settings[i].topic_key)) {
            return &ktopic_settings[i];
        }
    }
    return NULL;
}

const struct ksetting *ksetting_find_any(struct slice key, struct slice *listener)
{
    static const struct slice prefix = SLICE_LIT("listener.name.");
    *listener = SLICE_NULL;
    if (!slice_has_prefix(key, prefix)) {
        return ksetting_find(key);
    }
    struct slice rest = slice_skip(key, prefix.n);
    *listener = ksetting_next_word(&rest, '.');
    const struct ksetting *k = ksetting_find(rest);
    if (k) {
        return k;
    }
    ksetting_next_word(&rest, '.');
    bool has_mechanism = slice_has_prefix(rest, SLICE_LIT("sasl.")) ||
                         slice_eq_str(rest, "connections.max.reauth.ms");
    return has_mechanism ? ksetting_find(rest) : NULL;
}

struct ksetting ksetting_of_kafka_4(const struct ksetting *k)
{
    static const struct ksetting changed[] = {
#define CHANGED(type, key, def, lo, hi) ROW(key, NULL, type, 0, SIZE_MAX, lo, hi, 1, def, NULL)
#include "broker/config/settings_changed.def"
    };
    struct ksetting row = *k;
    for (const struct ksetting *c = changed; c < changed + sizeof(changed) / sizeof(*c); c++) {
        if (strcmp(c->key, k->key) == 0) {
            row.type = c->type;
            row.def = c->def;
            row.lo = c->lo;
            row.hi = c->hi;
            row.flags &= ~(unsigned)KSETTING_UNLISTED;
        }
    }
    return row;
}

bool ksetting_is_list(const struct ksetting *k)
{
    return k->type == KSETTING_LIST || k->type == KSETTING_CLEANUP || k->type == KSETTING_REPLICAS;
}

// ---- parts of values

enum { NUMBER_CHARS = 64 };

static bool copy_number(struct slice text, char copy[NUMBER_CHARS])
{
    if (text.n == 0 || text.n >= NUMBER_CHARS || text.p[0] <= ' ') {
        return false;
    }
    memcpy(copy, text.p, text.n);
    copy[text.n] = 0;
    return true;
}

static bool read_number(struct slice text, int64_t *v)
{
    char copy[NUMBER_CHARS], *end;
    if (!copy_number(text, copy)) {
        return false;
    }
    errno = 0;
    *v = strtoll(copy, &end, 10);
    return end == copy + text.n && errno == 0;
}

static bool read_real(struct slice text, double *v)
{
    char copy[NUMBER_CHARS], *end;
    if (!copy_number(text, copy)) {
        return false;
    }
    *v = strtod(copy, &end);
    return end == copy + text.n;
}

struct slice ksetting_next_word(struct slice *list, char separator)
{
    return slice_trim(slice_cut(list, separator));
}

bool ksetting_same_word(struct slice a, struct slice b)
{
    return a.n == b.n && strncasecmp((const char *)a.p, (const char *)b.p, a.n) == 0;
}

bool ksetting_next_replica(struct slice *list, int64_t *partition, int64_t *broker)
{
    struct slice second = ksetting_next_word(list, ','), first = ksetting_next_word(&second, ':');
    return read_number(first, partition) && read_number(second, broker);
}

bool ksetting_read_rate(struct slice text, int64_t *rate)
{
    return read_number(slice_trim(text), rate) && *rate >= 0;
}

bool ksetting_next_override(struct slice *list, struct slice *host, int64_t *count)
{
    struct slice entry = ksetting_next_word(list, ',');
    size_t n = entry.n;
    while (n && entry.p[n - 1] != ':') { // the last colon, because IPv6 addresses have colons
        n--;
    }
    *host = slice_trim(slice_head(entry, n ? n - 1 : 0));
    if (host->n >= 2 && host->p[0] == '[' && host->p[host->n - 1] == ']') {
        *host = slice_of(host->p + 1, host->n - 2);
    }
    return host->n && ksetting_is_host(*host) && ksetting_read_rate(slice_skip(entry, n), count) &&
           *count <= INT32_MAX;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

bool ksetting_is_host(struct slice text)
{
    enum { HOST_BYTES_MAX = 255 };
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i], letter = c | 0x20;
        if (!is_digit(c) && (letter < 'a' || letter > 'z') && (!c || !strchr("-._:%", c))) {
            return false;
        }
    }
    return text.n <= HOST_BYTES_MAX;
}

static bool read_port(struct slice text, uint16_t *port)
{
    int64_t v = slice_number_or(text, UINT16_MAX, -1);
    *port = (uint16_t)(v < 0 ? 0 : v);
    return v >= 0;
}

bool ksetting_read_address(struct slice text, struct slice *scheme, struct slice *host,
                           uint16_t *port)
{
    const uint8_t *colon = text.n ? memchr(text.p, ':', text.n) : NULL;
    size_t n = colon ? (size_t)(colon - text.p) : text.n;
    bool has_scheme = slice_has_prefix(slice_skip(text, n), SLICE_LIT("://"));
    *scheme = slice_head(text, has_scheme ? n : 0);
    text = slice_skip(text, has_scheme ? n + 3 : 0);
    size_t last = text.n;
    while (last && text.p[last - 1] != ':') {
        last--;
    }
    if (!last) {
        return false;
    }
    *host = slice_head(text, last - 1);
    if (host->n >= 2 && host->p[0] == '[' && host->p[host->n - 1] == ']') {
        *host = slice_of(host->p + 1, host->n - 2);
    }
    return ksetting_is_host(*host) && read_port(slice_skip(text, last), port);
}

int64_t ksetting_version(struct slice text)
{
    struct slice numbers = ksetting_next_word(&text, '-');
    int64_t major, minor;
    bool is_version = read_number(ksetting_next_word(&numbers, '.'), &major) &&
                      read_number(ksetting_next_word(&numbers, '.'), &minor);
    return is_version && major < 100 && minor < 100 ? major * 100 + minor : -1;
}

// ---- reading

union value {
    int64_t number;
    double real;
    bool flag;
    char *text;
};

static bool is_text(const struct ksetting *k)
{
    return k->type >= KSETTING_TEXT && k->type <= KSETTING_SECRET;
}

static size_t size_of(const struct ksetting *k)
{
    return is_text(k)                                                 ? sizeof(char *)
           : k->type == KSETTING_BOOL || k->type == KSETTING_REPLICAS ? sizeof(bool)
                                                                      : sizeof(int64_t);
}

static bool read_choice(const struct ksetting *k, struct slice text, int64_t *v)
{
    struct slice rest = slice_str(k->choices);
    for (*v = 0; rest.n && text.p; ++*v) {
        if ((k->lo ? ksetting_same_word : slice_eq)(ksetting_next_word(&rest, '|'), text)) {
            return true;
        }
    }
    return false;
}

static bool read_cleanup(struct slice text, int64_t *v)
{
    *v = 0;
    while (text.n) {
        struct slice word = ksetting_next_word(&text, ',');
        int bit = slice_eq_str(word, "delete")    ? KCLEANUP_DELETE
                  : slice_eq_str(word, "compact") ? KCLEANUP_COMPACT
                                                  : 0;
        if (!bit) {
            return false;
        }
        *v |= bit;
    }
    return true; // with an empty list, records are kept forever
}

// The value is "*", or a comma-separated list of partition:broker.
static bool read_replicas(struct slice text, bool *any)
{
    *any = text.n > 0;
    bool all = slice_eq_str(text, "*");
    while (text.n && !all) {
        int64_t partition, broker;
        if (!ksetting_next_replica(&text, &partition, &broker)) {
            return false;
        }
    }
    return true;
}

// Only versions that exist are accepted, because a Kafka broker cannot open a topic with another.
static bool read_version(struct slice text, int64_t *v)
{
    static const int64_t minor_min[] = {8, 0, 0, 0}, minor_max[] = {11, 1, 8, 9};
    *v = ksetting_version(text);
    int64_t major = *v / 100, minor = *v % 100;
    return *v >= 0 && major <= 3 && minor >= minor_min[major] && minor <= minor_max[major];
}

static bool parse(const struct ksetting *k, struct slice text, union value *v)
{
    text = slice_trim(text);
    switch (k->type) {
    case KSETTING_SHORT:
    case KSETTING_INT:
    case KSETTING_LONG:
        return read_number(text, &v->number) && v->number >= k->lo && v->number <= k->hi;
    case KSETTING_REAL:
        return read_real(text, &v->real) && v->real >= (double)k->lo &&
               v->real <= (k->hi == INT64_MAX ? DBL_MAX : (double)k->hi);
    case KSETTING_BOOL:
        v->flag = ksetting_same_word(text, SLICE_LIT("true"));
        return v->flag ? k->lo == 0 : ksetting_same_word(text, SLICE_LIT("false"));
    case KSETTING_CHOICE:
        return read_choice(k, text, &v->number);
    case KSETTING_CLEANUP:
        return read_cleanup(text, &v->number);
    case KSETTING_REPLICAS:
        return read_replicas(text, &v->flag);
    case KSETTING_VERSION:
        return read_version(text, &v->number);
    default:
        return true;
    }
}

bool ksetting_accepts(const struct ksetting *k, struct slice text)
{
    union value v;
    return parse(k, text, &v);
}

bool ksetting_is_default(const struct ksetting *k, struct slice text)
{
    text = slice_trim(text);
    return !text.n || (k->def && ksetting_same_word(text, slice_str(k->def)));
}

bool ksetting_read(const struct ksetting *k, struct slice text, void *base, struct arena *mem)
{
    union value v = {0};
    must(k->at != SIZE_MAX);
    if (!parse(k, text, &v)) {
        return false;
    }
    if (is_text(k)) {
        v.text = arena_fmt(mem, "%.*s", SLICE_ARG(slice_trim(text)));
    } else if (k->factor > 1 && v.number > 0) {
        v.number *= k->factor;
    }
    memcpy((uint8_t *)base + k->at, &v, size_of(k));
    return true;
}

// ---- writing

static void fmt_choice(const char *choices, int64_t index, struct buf *b)
{
    struct slice rest = slice_str(choices), word;
    do {
        word = ksetting_next_word(&rest, '|');
    } while (index--);
    buf_put_slice(b, word);
}

static void fmt_value(const struct ksetting *k, union value v, struct buf *b)
{
    switch (k->type) {
    case KSETTING_SHORT:
    case KSETTING_INT:
    case KSETTING_LONG:
        buf_fmt(b, "%lld", (long long)v.number);
        break;
    case KSETTING_REAL:
        buf_fmt(b, v.real < 1e7 && v.real == (int)v.real ? "%.1f" : "%.15g", v.real);
        break;
    case KSETTING_BOOL:
        buf_fmt(b, "%s", v.flag ? "true" : "false");
        break;
    case KSETTING_CHOICE:
        fmt_choice(k->choices, v.number, b);
        break;
    case KSETTING_CLEANUP:
        buf_fmt(b, "%s%s%s", v.number & KCLEANUP_COMPACT ? "compact" : "",
                v.number == (KCLEANUP_COMPACT | KCLEANUP_DELETE) ? "," : "",
                v.number & KCLEANUP_DELETE ? "delete" : "");
        break;
    case KSETTING_VERSION:
        buf_fmt(b, "%s", k->def);
        break;
    case KSETTING_REPLICAS: // the list itself is stored only in the topic's config
        break;
    case KSETTING_SECRET:
        buf_fmt(b, "%s", *v.text ? "[hidden]" : "");
        break;
    default:
        buf_fmt(b, "%s", v.text);
    }
}

void ksetting_fmt(const struct ksetting *k, const void *base, struct buf *b)
{
    union value v;
    must(k->at != SIZE_MAX);
    memcpy(&v, (const uint8_t *)base + k->at, size_of(k));
    fmt_value(k, v, b);
}

struct slice ksetting_spell(const struct ksetting *k, struct slice text, struct arena *a)
{
    struct buf b = {0};
    union value v;
    if (ksetting_is_list(k)) {
        for (const char *comma = ""; text.n; comma = ",") {
            buf_put_slice(&b, slice_str(comma));
            buf_put_slice(&b, ksetting_next_word(&text, ','));
        }
    } else if (k->type <= KSETTING_BOOL && parse(k, text, &v)) {
        fmt_value(k, v, &b);
    } else {
        buf_put_slice(&b, slice_trim(text));
    }
    struct slice spelled = arena_copy(a, buf_slice(&b));
    buf_fini(&b);
    return spelled;
}

void ksetting_fmt_allowed(const struct ksetting *k, struct buf *b)
{
    switch (k->type) {
    case KSETTING_SHORT:
    case KSETTING_INT:
    case KSETTING_LONG:
        buf_fmt(b, "a whole number from %lld to %lld", (long long)k->lo, (long long)k->hi);
        break;
    case KSETTING_REAL:
        buf_fmt(b, "a number from %lld", (long long)k->lo);
        if (k->hi < INT64_MAX) {
            buf_fmt(b, " to %lld", (long long)k->hi);
        }
        break;
    case KSETTING_BOOL:
        buf_fmt(b, "%sfalse", k->lo < 0 ? "" : "true or ");
        break;
    case KSETTING_CLEANUP:
        buf_fmt(b, "delete, compact, or compact,delete");
        break;
    case KSETTING_VERSION:
        buf_fmt(b, "a release of Kafka, such as 3.0");
        break;
    case KSETTING_REPLICAS:
        buf_fmt(b, "*, or partition:broker for each replica, separated by commas");
        break;
    case KSETTING_CHOICE:
        buf_fmt(b, "%s", k->choices);
        break;
    default:
        buf_fmt(b, "a text");
    }
}

void ksetting_fmt_fault(const struct ksetting *k, struct slice text, struct buf *b)
{
    int64_t whole;
    double real;
    text = slice_trim(text);
    bool is_whole = k->type <= KSETTING_LONG && read_number(text, &whole);
    bool is_real = k->type == KSETTING_REAL && read_real(text, &real);
    if (is_whole ? whole < k->lo : is_real && real < (double)k->lo) {
        buf_fmt(b, "Value must be at least %lld", (long long)k->lo);
    } else if (is_whole || is_real) {
        buf_fmt(b, "Value must be no more than %lld", (long long)k->hi);
    } else if (strcmp(k->key, "compression.type") == 0) {
        buf_fmt(b, "String must be one of: uncompressed, zstd, lz4, snappy, gzip, producer");
    } else {
        buf_fmt(b, "Value must be ");
        ksetting_fmt_allowed(k, b);
    }
}

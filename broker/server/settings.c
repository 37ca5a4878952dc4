// SPDX-License-Identifier: Apache-2.0
//
// Kafka takes a key's last value in the file, and of several keys for the same thing the one with
// the finest unit (log.retention.ms before .minutes before .hours). So all keys are gathered first,
// and then taken in the order of the tables, in which the finest unit comes last.
#include "broker/server/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/properties.h"
#include "base/utf8.h"
#include "broker/server/listeners.h"
#include "broker/server/logins.h"
#include "broker/server/tls.h"
#include "limits.h"

struct kgiven {
    const char *key, *value, *where; // where: "server.properties:12"
    bool used;
};

#define AT(field) offsetof(struct ksettings, field)
#define ROW_NUMBER(k, t, type, at, def, lo, hi, help)         \
    {                                                         \
        k, t, KSETTING_##type, at, lo, hi, def, NULL, help, 1 \
    }
#define ROW_WORDS(k, t, type, at, def, words, help)          \
    {                                                        \
        k, t, KSETTING_##type, at, 0, 0, def, words, help, 1 \
    }
#define ROW_INT(k, t, at, def, lo, hi, help)      ROW_NUMBER(k, t, INT, at, def, lo, hi, help)
#define ROW_LONG(k, t, at, def, lo, hi, help)     ROW_NUMBER(k, t, LONG, at, def, lo, hi, help)
#define ROW_REAL(k, t, at, def, lo, hi, help)     ROW_NUMBER(k, t, REAL, at, def, lo, hi, help)
#define ROW_BOOL(k, t, at, def, lo, hi, help)     ROW_NUMBER(k, t, BOOL, at, def, lo, hi, help)
#define ROW_TEXT(k, t, at, def, lo, hi, help)     ROW_NUMBER(k, t, TEXT, at, def, lo, hi, help)
#define ROW_SECRET(k, t, at, def, lo, hi, help)   ROW_NUMBER(k, t, SECRET, at, def, lo, hi, help)
#define ROW_CLEANUP(k, t, at, def, lo, hi, help)  ROW_NUMBER(k, t, CLEANUP, at, def, lo, hi, help)
#define ROW_REPLICAS(k, t, at, def, lo, hi, help) ROW_NUMBER(k, t, REPLICAS, at, def, lo, hi, help)
#define ROW_VERSION(k, t, at, def, lo, hi, help)  ROW_NUMBER(k, t, VERSION, at, def, lo, hi, help)
#define ROW_CHOICE(k, t, at, def, lo, hi, help)   ROW_WORDS(k, t, CHOICE, at, def, hi, help)

const struct ksetting ksettings_rows[] = {
#define SETTING(type, field, key, def, lo, hi, help) \
    ROW_##type(key, NULL, AT(field), def, lo, hi, help),
#define SETTING_UNIT(field, key, unit) \
    {key, NULL, KSETTING_LONG, AT(field), -1, INT64_MAX / (unit), NULL, NULL, NULL, unit},
#include "broker/server/settings.def"
#define TOPIC(type, field, key, broker_key, def, lo, hi, help) \
    ROW_##type(broker_key, NULL, AT(topic.field), def, lo, hi, help),
#include "broker/server/topic_settings.def"
};

const struct ksetting ktopic_settings[] = {
#define TOPIC(type, field, key, broker_key, def, lo, hi, help) \
    ROW_##type(broker_key, key, offsetof(struct ktopic_conf, field), def, lo, hi, help),
#include "broker/server/topic_settings.def"
};
const size_t ktopic_settings_n = sizeof(ktopic_settings) / sizeof(*ktopic_settings);

// Keys without effect. why: NULL if nobody misses them.
static const struct {
    const char *keys, *why;
} idle[] = {
#define SETTING_IDLE(keys)        {keys, NULL},
#define SETTING_MISSED(keys, why) {keys, why},
#include "broker/server/settings.def"
};
enum { IDLE = sizeof(idle) / sizeof(*idle) };

static const struct {
    const char *keys, *off, *what;
} refused[] = {
#define SETTING_REFUSE(keys, off, what) {keys, off, what},
#include "broker/server/settings.def"
};

enum { SETTINGS = sizeof(ksettings_rows) / sizeof(*ksettings_rows) };
const size_t ksettings_n = SETTINGS;

// ---- one value

static bool read_number(struct slice text, int64_t *v)
{
    char copy[32], *end;
    if (text.n == 0 || text.n >= sizeof(copy) || text.p[0] <= ' ') {
        return false;
    }
    memcpy(copy, text.p, text.n);
    copy[text.n] = 0;
    errno = 0;
    *v = strtoll(copy, &end, 10);
    return *end == 0 && errno == 0;
}

static bool read_real(struct slice text, double *v)
{
    char copy[64], *end;
    if (text.n == 0 || text.n >= sizeof(copy) || text.p[0] <= ' ') {
        return false;
    }
    memcpy(copy, text.p, text.n);
    copy[text.n] = 0;
    *v = strtod(copy, &end);
    return *end == 0;
}

// The next word of a list, without blanks around it.
static struct slice next_word(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n ? memchr(rest->p, separator, rest->n) : NULL;
    size_t n = end ? (size_t)(end - rest->p) : rest->n;
    struct slice word = slice_trim(slice_head(*rest, n));
    *rest = slice_skip(*rest, n + (end != NULL));
    return word;
}

static bool read_choice(const char *choices, struct slice text, int64_t *v)
{
    struct slice rest = slice_str(choices);
    for (*v = 0; rest.n; ++*v) {
        if (slice_eq(next_word(&rest, '|'), text)) {
            return true;
        }
    }
    return false;
}

static bool read_cleanup(struct slice text, int64_t *v)
{
    *v = 0;
    while (text.n) {
        struct slice word = next_word(&text, ',');
        int bit = slice_eq_str(word, "delete")    ? KCLEANUP_DELETE
                  : slice_eq_str(word, "compact") ? KCLEANUP_COMPACT
                                                  : 0;
        if (!bit) {
            return false;
        }
        *v |= bit;
    }
    return true; // an empty list: records stay for ever
}

bool ksetting_next_replica(struct slice *list, int64_t *partition, int64_t *broker)
{
    struct slice second = next_word(list, ','), first = next_word(&second, ':');
    return read_number(first, partition) && read_number(second, broker);
}

bool ksetting_next_override(struct slice *list, struct slice *host, int64_t *count)
{
    struct slice entry = next_word(list, ',');
    size_t n = entry.n;
    while (n && entry.p[n - 1] != ':') { // the last one, since an IPv6 address has several
        n--;
    }
    *host = slice_trim(slice_head(entry, n ? n - 1 : 0));
    if (host->n >= 2 && host->p[0] == '[' && host->p[host->n - 1] == ']') {
        *host = slice_of(host->p + 1, host->n - 2);
    }
    return host->n && ksetting_read_rate(slice_skip(entry, n), count) && *count <= INT32_MAX;
}

bool ksetting_read_rate(struct slice text, int64_t *rate)
{
    return read_number(slice_trim(text), rate) && *rate >= 0;
}

// "*", or partition:broker with commas.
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

static bool read_bool(struct slice text, bool *v)
{
    *v = text.n == 4 && strncasecmp((const char *)text.p, "true", 4) == 0;
    return *v || (text.n == 5 && strncasecmp((const char *)text.p, "false", 5) == 0);
}

static void fmt_allowed(const struct ksetting *k, struct buf *b)
{
    switch (k->type) {
    case KSETTING_INT:
    case KSETTING_LONG:
        buf_fmt(b, "a whole number from %lld to %lld", (long long)k->lo, (long long)k->hi);
        break;
    case KSETTING_REAL:
        buf_fmt(b, "a number from %lld to %lld", (long long)k->lo, (long long)k->hi);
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
    case KSETTING_TEXT:
    case KSETTING_SECRET:
        break;
    }
}

// Writes the value into `base`, the struct that holds it. Texts are not read here.
static bool read_value(const struct ksetting *k, struct slice text, void *base)
{
    void *at = (uint8_t *)base + k->at;
    int64_t *number = at;
    double *real = at;
    text = slice_trim(text);
    switch (k->type) {
    case KSETTING_INT:
    case KSETTING_LONG: {
        int64_t v;
        if (!read_number(text, &v) || v < k->lo || v > k->hi) {
            return false;
        }
        *number = v < 0 ? v : v * k->factor;
        return true;
    }
    case KSETTING_REAL:
        return read_real(text, real) && *real >= (double)k->lo && *real <= (double)k->hi;
    case KSETTING_BOOL:
        return read_bool(text, at) && (k->lo == 0 || !*(bool *)at);
    case KSETTING_CHOICE:
        return read_choice(k->choices, text, number);
    case KSETTING_CLEANUP:
        return read_cleanup(text, number);
    case KSETTING_REPLICAS:
        return read_replicas(text, at);
    case KSETTING_VERSION:
        *(bool *)at = true;
        return text.n && text.p[0] >= '0' && text.p[0] <= '9';
    case KSETTING_TEXT:
    case KSETTING_SECRET:
        break;
    }
    return false;
}

static bool set_value(struct ksettings *s, const struct ksetting *k, struct slice text)
{
    if (k->type != KSETTING_TEXT && k->type != KSETTING_SECRET) {
        return read_value(k, text, s);
    }
    char **at = (char **)(void *)((uint8_t *)s + k->at);
    *at = (char *)(uintptr_t)arena_copy(&s->mem, slice_trim(text)).p;
    return true;
}

// ---- the file

void ksettings_init(struct ksettings *s)
{
    *s = (struct ksettings){0};
    for (size_t i = 0; i < SETTINGS; i++) {
        if (ksettings_rows[i].def) {
            bool fine = set_value(s, &ksettings_rows[i], slice_str(ksettings_rows[i].def));
            must(fine);
        }
    }
}

void ksettings_fini(struct ksettings *s)
{
    arena_fini(&s->mem);
    mem_free(s->given);
    mem_free(s->dirs);
}

static void add_given(struct ksettings *s, struct slice key, struct slice value, const char *where)
{
    mem_grow((void **)&s->given, &s->given_cap, s->given_n + 1, sizeof(*s->given));
    s->given[s->given_n++] = (struct kgiven){
        .key = arena_fmt(&s->mem, "%.*s", SLICE_ARG(key)),
        .value = arena_fmt(&s->mem, "%.*s", SLICE_ARG(value)),
        .where = where,
    };
}

void ksettings_set(struct ksettings *s, struct slice key, struct slice value)
{
    add_given(s, key, value, "command line");
}

static bool is_utf8(struct slice s)
{
    while (s.n) {
        unsigned c;
        size_t n = utf8_decode(s, &c);
        if (!n) {
            return false;
        }
        s = slice_skip(s, n);
    }
    return true;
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
    while (properties_next(&p, &e)) {
        // Java reads the file as ISO-8859-1, and people save it as UTF-8.
        struct slice value = buf_slice(is_utf8(buf_slice(&p.value)) ? &p.value : &p.java_value);
        add_given(s, buf_slice(&p.key), value, arena_fmt(&s->mem, "%s:%u", name, p.line));
    }
    if (e) {
        buf_fmt(why, "%s:%u: the line is longer than %d bytes", name, p.line, LIMIT_CONFIG_LINE);
    }
    properties_fini(&p);
    return e;
}

void ksettings_set_jaas(struct ksettings *s, const char *file, struct slice text)
{
    s->jaas_file = arena_fmt(&s->mem, "%s", file);
    s->jaas_text = arena_copy(&s->mem, text);
}

// The last value of a key; all of them count as used.
static const struct kgiven *take(struct ksettings *s, const char *key)
{
    const struct kgiven *last = NULL;
    for (size_t i = 0; i < s->given_n; i++) {
        if (strcmp(s->given[i].key, key) == 0) {
            s->given[i].used = true;
            last = &s->given[i];
        }
    }
    return last;
}

// One '*' may stand at either end.
static bool is_like(const char *key, const char *keys)
{
    size_t n = strlen(key), most = strlen(keys);
    if (keys[0] == '*') {
        return n >= most - 1 && strcmp(key + n - (most - 1), keys + 1) == 0;
    }
    return keys[most - 1] == '*' ? strncmp(key, keys, most - 1) == 0 : strcmp(key, keys) == 0;
}

static enum err check_refused(struct ksettings *s, const char *key, struct buf *why)
{
    for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        const struct kgiven *g = is_like(key, refused[i].keys) ? take(s, key) : NULL;
        const char *value =
            g ? arena_fmt(&s->mem, "%.*s", SLICE_ARG(slice_trim(slice_str(g->value)))) : "";
        if (*value && strcasecmp(value, refused[i].off) != 0) {
            buf_fmt(why, "%s: %s=%s asks for %s; take the line out to start without it", g->where,
                    key, value, refused[i].what);
            return ERR_UNSUPPORTED;
        }
    }
    return ERR_OK;
}

static enum err apply(struct ksettings *s, struct buf *why)
{
    for (size_t i = 0; i < SETTINGS; i++) {
        const struct ksetting *k = &ksettings_rows[i];
        const struct kgiven *g = take(s, k->key);
        if (g && !set_value(s, k, slice_str(g->value))) {
            buf_fmt(why, "%s: %s=%s: must be ", g->where, g->key, g->value);
            fmt_allowed(k, why);
            return ERR_INVALID;
        }
    }
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->given_n && e == ERR_OK; i++) {
        e = s->given[i].used ? ERR_OK : check_refused(s, s->given[i].key, why);
    }
    return e;
}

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

// The key that was meant, if only its letters are large or its dots are other characters.
static const char *meant_by(const char *key)
{
    for (size_t i = 0; i < SETTINGS; i++) {
        if (same_letters(key, ksettings_rows[i].key)) {
            return ksettings_rows[i].key;
        }
    }
    return NULL;
}

static void warn_unknown(struct ksettings *s, struct buf *warnings)
{
    enum { MOST = 20 };
    size_t unknown = 0;
    bool said[IDLE] = {false};
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = &s->given[i];
        size_t k = 0;
        while (k < IDLE && !is_like(g->key, idle[k].keys)) {
            k++;
        }
        bool off = !*g->value || strcmp(g->value, "2147483647") == 0;
        if (g->used || (k < IDLE && (!idle[k].why || said[k] || off))) {
            continue;
        }
        const char *meant = k == IDLE ? meant_by(g->key) : NULL;
        if (k < IDLE) {
            said[k] = true;
            buf_fmt(warnings, "%s: %s has no effect: %s\n", g->where, g->key, idle[k].why);
        } else if (unknown++ < MOST) {
            buf_fmt(warnings, "%s: %s has no effect: Kafka has no such key%s%s\n", g->where, g->key,
                    meant ? "; it is written " : "", meant ? meant : "");
        }
    }
    if (unknown > MOST) {
        buf_fmt(warnings, "%zu more keys are unknown\n", unknown - MOST);
    }
}

static enum err split_dirs(struct ksettings *s, struct buf *why)
{
    size_t cap = 0;
    struct slice rest = slice_str(*s->log_dirs ? s->log_dirs : s->log_dir);
    while (rest.n) {
        struct slice dir = next_word(&rest, ',');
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

enum err ksettings_finish(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    enum err e = apply(s, why);
    if (e == ERR_OK) {
        e = klisteners_read(s, why);
    }
    if (e == ERR_OK) {
        e = ktls_read(s, why);
    }
    if (e == ERR_OK) {
        e = klogins_read(s, why);
    }
    if (e == ERR_OK) {
        e = split_dirs(s, why);
    }
    if (e == ERR_OK) {
        warn_unknown(s, warnings);
    }
    return e;
}

const char *ksettings_own_of_listener(const struct ksettings *s, const char *name, const char *key)
{
    static const char prefix[] = "listener.name.";
    size_t n = strlen(name);
    for (size_t i = s->given_n; i-- > 0;) {
        const char *at = s->given[i].key;
        bool is_of = strncmp(at, prefix, strlen(prefix)) == 0 &&
                     strncasecmp(at + strlen(prefix), name, n) == 0;
        at += is_of ? strlen(prefix) + n : 0;
        if (is_of && *at == '.' && strcmp(at + 1, key) == 0) {
            return s->given[i].value;
        }
    }
    return NULL;
}

const char *ksettings_of_listener(const struct ksettings *s, const char *name, const char *key)
{
    const char *own = ksettings_own_of_listener(s, name, key);
    if (own) {
        return own;
    }
    size_t row = 0;
    while (strcmp(ksettings_rows[row].key, key) != 0) {
        row++;
        must(row < SETTINGS);
    }
    return *(char *const *)(const void *)((const uint8_t *)s + ksettings_rows[row].at);
}

bool ksettings_is_given(const struct ksettings *s, const char *key)
{
    for (size_t i = 0; i < s->given_n; i++) {
        if (strcmp(s->given[i].key, key) == 0) {
            return true;
        }
    }
    return false;
}

void ksettings_fmt_changed(const struct ksettings *s, struct buf *b)
{
    struct buf value = {0};
    for (size_t i = 0; i < SETTINGS; i++) {
        const struct ksetting *k = &ksettings_rows[i];
        buf_clear(&value);
        if (k->def) {
            ksettings_fmt(s, k, &value);
        }
        if (k->def && !slice_eq_str(buf_slice(&value), k->def)) {
            buf_fmt(b, "%s=%.*s\n", k->key, SLICE_ARG(buf_slice(&value)));
        }
    }
    buf_fini(&value);
}

void ksettings_fmt_help(struct buf *b)
{
    for (size_t i = 0; i < SETTINGS; i++) {
        const struct ksetting *k = &ksettings_rows[i];
        if (k->help && *k->key) {
            buf_fmt(b, "%s=%s\n    %s\n", k->key, k->def, k->help);
        }
    }
}

// ---- the settings of topics

const struct ksetting *ktopic_setting_find(struct slice key)
{
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        if (slice_eq_str(key, ktopic_settings[i].topic_key)) {
            return &ktopic_settings[i];
        }
    }
    return NULL;
}

const struct ksetting *ktopic_setting_of_broker(struct slice key)
{
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        if (key.n && slice_eq_str(key, ktopic_settings[i].key)) {
            return &ktopic_settings[i];
        }
    }
    return NULL;
}

bool ksetting_is_list(const struct ksetting *k)
{
    return k->type == KSETTING_CLEANUP || k->type == KSETTING_REPLICAS;
}

bool ksetting_has_units(const struct ksetting *k)
{
    size_t at = k->topic_key ? AT(topic) + k->at : k->at;
    for (size_t i = 0; i < SETTINGS; i++) {
        if (ksettings_rows[i].at == at && !ksettings_rows[i].def) {
            return true;
        }
    }
    return false;
}

bool ktopic_conf_set(struct ktopic_conf *c, const struct ksetting *k, struct slice value,
                     struct buf *why)
{
    if (read_value(k, value, c)) {
        return true;
    }
    buf_fmt(why, "%s=%.*s: must be ", k->topic_key, SLICE_ARG(value));
    fmt_allowed(k, why);
    return false;
}

static void fmt_choice(const char *choices, int64_t index, struct buf *b)
{
    struct slice rest = slice_str(choices), word;
    do {
        word = next_word(&rest, '|');
    } while (index--);
    buf_put_slice(b, word);
}

static void fmt_value(const void *base, const struct ksetting *k, struct buf *b)
{
    const void *at = (const uint8_t *)base + k->at;
    char *const *text = at;
    const int64_t *number = at;
    const double *real = at;
    const bool *flag = at;
    switch (k->type) {
    case KSETTING_INT:
    case KSETTING_LONG:
        buf_fmt(b, "%lld", (long long)*number);
        break;
    case KSETTING_REAL:
        buf_fmt(b, "%g", *real);
        break;
    case KSETTING_BOOL:
        buf_fmt(b, "%s", *flag ? "true" : "false");
        break;
    case KSETTING_CHOICE:
        fmt_choice(k->choices, *number, b);
        break;
    case KSETTING_CLEANUP:
        buf_fmt(b, "%s%s%s", *number & KCLEANUP_COMPACT ? "compact" : "",
                *number == (KCLEANUP_COMPACT | KCLEANUP_DELETE) ? "," : "",
                *number & KCLEANUP_DELETE ? "delete" : "");
        break;
    case KSETTING_VERSION:
        buf_fmt(b, "%s", k->def);
        break;
    case KSETTING_REPLICAS: // the words are the topic's own
        break;
    case KSETTING_TEXT:
        buf_fmt(b, "%s", *text);
        break;
    case KSETTING_SECRET:
        buf_fmt(b, "%s", **text ? "[hidden]" : "");
        break;
    }
}

void ktopic_conf_fmt(const struct ktopic_conf *c, const struct ksetting *k, struct buf *b)
{
    fmt_value(c, k, b);
}

void ksettings_fmt(const struct ksettings *s, const struct ksetting *k, struct buf *b)
{
    fmt_value(s, k, b);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/topic_policy.h"

#include "base/slice_text.h"
#include "base/units.h"
#include "broker/limits.h"

// The keys of bounds. The rows of ktopic_settings follow these two.
enum { KEY_PARTITIONS, KEY_REPLICAS, KEY_SETTINGS, KEYS_MAX = 64 };
enum { QUOTED_BYTES = 100 }; // of a pattern or word in a message

#define UNLIMITED INT64_MAX // stands for a negative value, such as retention.ms=-1

struct bound {
    struct slice text; // as it is written
    size_t key;
    int64_t lo, hi;   // of a number
    uint64_t choices; // of any other type: a bit for each allowed value
};

struct kpolicy_rule {
    struct slice pattern_text;
    struct regex pattern;
    struct bound *bounds;
    size_t bounds_n;
};

static const struct ksetting *row_of(size_t key) // NULL: partitions or replicas
{
    return key < KEY_SETTINGS ? NULL : &ktopic_settings[key - KEY_SETTINGS];
}

static bool is_number(const struct ksetting *k)
{
    return !k || k->type == KSETTING_INT || k->type == KSETTING_LONG;
}

static bool is_choice(const struct ksetting *k)
{
    return k->type == KSETTING_BOOL || k->type == KSETTING_CHOICE || k->type == KSETTING_CLEANUP;
}

static int64_t value_in(const struct ktopic_conf *conf, const struct ksetting *k)
{
    const uint8_t *field = (const uint8_t *)conf + k->at;
    if (k->type == KSETTING_BOOL) {
        return *field;
    }
    int64_t v;
    memcpy(&v, field, sizeof(v));
    return v < 0 ? UNLIMITED : v;
}

static struct slice quoted(struct slice text)
{
    return text.n > QUOTED_BYTES ? slice_head(text, QUOTED_BYTES) : text;
}

// ---- reading

static bool refuse(struct buf *why, struct slice word, const char *reason)
{
    buf_fmt(why, "'%.*s' %s", SLICE_ARG(quoted(word)), reason);
    return false;
}

// Takes the first word off a text. Empty: there is none.
static struct slice next_word(struct slice *text)
{
    while (text->n && text->p[0] <= ' ') {
        *text = slice_skip(*text, 1);
    }
    size_t n = 0;
    while (n < text->n && text->p[n] > ' ') {
        n++;
    }
    struct slice word = slice_head(*text, n);
    *text = slice_skip(*text, n);
    return word;
}

static bool has_suffix(const struct ksetting *k, const char *suffix)
{
    const char *last = k ? strrchr(k->topic_key, '.') : NULL;
    return last && strcmp(last, suffix) == 0;
}

// An empty text leaves *v as it is.
static bool read_amount(const struct ksetting *k, struct slice text, struct arena *mem, int64_t *v)
{
    if (slice_eq_str(text, "-1")) {
        *v = UNLIMITED;
        return k && k->lo < 0;
    }
    if (!text.n || ksetting_read_rate(text, v)) {
        return true;
    }
    const char *copy = arena_fmt(mem, "%.*s", SLICE_ARG(text));
    return (has_suffix(k, ".ms") && parse_duration(copy, v)) ||
           (has_suffix(k, ".bytes") && parse_bytes(copy, v));
}

// N, MIN.., ..MAX, MIN..MAX, or .. for any number.
static bool read_range(struct bound *b, struct slice text, struct arena *mem)
{
    size_t n = 0;
    while (n < text.n && !slice_has_prefix(slice_skip(text, n), SLICE_LIT(".."))) {
        n++;
    }
    struct slice most = n < text.n ? slice_skip(text, n + 2) : text;
    b->lo = 0;
    b->hi = UNLIMITED;
    return text.n && read_amount(row_of(b->key), slice_head(text, n), mem, &b->lo) &&
           read_amount(row_of(b->key), most, mem, &b->hi) && b->lo <= b->hi;
}

static bool read_choices(struct bound *b, struct slice text)
{
    const struct ksetting *k = row_of(b->key);
    while (text.n) {
        struct ktopic_conf conf;
        struct slice word = slice_cut(&text, '|');
        if (!word.n || !ksetting_read(k, word, &conf, NULL)) {
            return false;
        }
        b->choices |= UINT64_C(1) << value_in(&conf, k);
    }
    return b->choices != 0;
}

static bool read_bound(struct bound *b, struct slice word, struct arena *mem, struct buf *why)
{
    struct slice value = word, key = slice_cut(&value, '=');
    const struct ksetting *k = ktopic_setting_find(key);
    *b = (struct bound){.text = word};
    if (k && (is_number(k) || is_choice(k)) && !(k->flags & KSETTING_IGNORED)) {
        b->key = KEY_SETTINGS + (size_t)(k - ktopic_settings);
    } else if (slice_eq_str(key, "partitions") || slice_eq_str(key, "replicas")) {
        b->key = slice_eq_str(key, "partitions") ? KEY_PARTITIONS : KEY_REPLICAS;
    } else {
        return refuse(why, key,
                      "is not partitions, replicas, or a key of topics that has an effect and "
                      "takes a whole number or a choice");
    }
    must(b->key < KEYS_MAX);
    if (is_number(k)) {
        return read_range(b, value, mem) ||
               refuse(why, word, "needs a number or a range, such as 3, 2.., ..50 or 1..50");
    }
    return read_choices(b, value) || refuse(why, word, "needs values of this key, separated by |");
}

static bool read_pattern(struct slice text, struct arena *mem, struct regex *p, struct buf *why)
{
    // No name has a =. A leading * is the habit of a shell, and regex_read() refuses it.
    return (!memchr(text.p, '=', text.n) && regex_read(text, REGEX_JAVA, mem, p)) ||
           refuse(why, text, "is no regular expression for names, such as .* or orders[.].*");
}

static bool read_rule(struct kpolicy_rule *r, struct slice text, struct arena *mem, struct buf *why)
{
    *r = (struct kpolicy_rule){.pattern_text = next_word(&text)};
    if (!read_pattern(r->pattern_text, mem, &r->pattern, why)) {
        return false;
    }
    r->bounds = arena_alloc(mem, KEYS_MAX * sizeof(*r->bounds));
    uint64_t keys = 0;
    for (struct slice word; (word = next_word(&text)).n;) {
        struct bound b;
        if (!read_bound(&b, word, mem, why)) {
            return false;
        }
        if (keys >> b.key & 1) {
            return refuse(why, word, "repeats a key of its rule; is a semicolon missing?");
        }
        keys |= UINT64_C(1) << b.key;
        r->bounds[r->bounds_n++] = b;
    }
    return r->bounds_n || refuse(why, r->pattern_text, "needs a bound, such as partitions=1..50");
}

static bool read_rules(struct kpolicy *p, struct slice text, struct arena *mem, struct buf *why)
{
    struct kpolicy_rule *all = text.n ? arena_alloc(mem, KLIMIT_POLICY_RULES * sizeof(*all)) : NULL;
    p->rules = all;
    while (text.n) {
        struct slice rule = slice_cut(&text, ';'), rest = rule;
        if (!next_word(&rest).n) {
            continue;
        }
        if (p->rules_n == KLIMIT_POLICY_RULES) {
            buf_fmt(why, "there are more than %d rules", KLIMIT_POLICY_RULES);
            return false;
        }
        if (!read_rule(&all[p->rules_n++], rule, mem, why)) {
            return false;
        }
    }
    return true;
}

static bool read_names(struct kpolicy *p, struct slice text, struct arena *mem, struct buf *why)
{
    p->names_text = next_word(&text);
    if (next_word(&text).n) {
        return refuse(why, p->names_text, "is followed by more; join patterns with |");
    }
    return !p->names_text.n || read_pattern(p->names_text, mem, &p->names, why);
}

bool kpolicy_check_value(const struct ksetting *k, struct slice value, struct buf *why)
{
    bool is_names = k->at == offsetof(struct ksettings, policy_names);
    if (!is_names && k->at != offsetof(struct ksettings, policy_rules)) {
        return true;
    }
    struct arena mem = {0};
    struct kpolicy p = {0};
    struct ksettings s; // so the text is trimmed and cut as that in force
    bool good = ksetting_read(k, value, &s, &mem) &&
                (is_names ? read_names(&p, slice_str(s.policy_names), &mem, why)
                          : read_rules(&p, slice_str(s.policy_rules), &mem, why));
    arena_fini(&mem);
    return good;
}

enum err kpolicy_check_file(const struct ksettings *s, struct buf *why)
{
    static const struct slice keys[] = {SLICE_LIT("topic.policy.names"),
                                        SLICE_LIT("topic.policy.rules")};
    struct buf reason = {0};
    enum err e = ERR_OK;
    for (size_t i = 0; !e && i < sizeof(keys) / sizeof(*keys); i++) {
        const struct kgiven *g = ksettings_given(s, keys[i]);
        if (g && !kpolicy_check_value(ksetting_find(keys[i]), slice_str(g->value), &reason)) {
            buf_fmt(why, "%s: %s: %.*s", g->where, g->key, SLICE_ARG(buf_slice(&reason)));
            e = ERR_INVALID;
        }
    }
    buf_fini(&reason);
    return e;
}

void kpolicy_init(struct kpolicy *p, const struct ksettings *s, struct arena *mem)
{
    struct buf why = {0};
    *p = (struct kpolicy){0};
    bool good = read_names(p, slice_str(s->policy_names), mem, &why) &&
                read_rules(p, slice_str(s->policy_rules), mem, &why);
    must(good);
}

bool kpolicy_is_empty(const struct kpolicy *p)
{
    return !p->names_text.n && !p->rules_n;
}

// ---- judging

// False: this part of the topic is not judged.
static bool value_of(const struct kpolicy_topic *t, size_t key, int64_t *v)
{
    if (key >= KEY_SETTINGS) {
        *v = t->conf ? value_in(t->conf, row_of(key)) : 0;
        return t->conf != NULL;
    }
    *v = key == KEY_PARTITIONS ? t->partitions : t->replicas;
    return *v > 0;
}

static bool holds(const struct bound *b, const struct kpolicy_topic *before,
                  const struct kpolicy_topic *after)
{
    int64_t v, old = 0;
    if (!value_of(after, b->key, &v)) {
        return true;
    }
    bool has_old = before && value_of(before, b->key, &old);
    if (!is_number(row_of(b->key))) {
        return b->choices >> v & 1 || (has_old && v == old);
    }
    return (v >= b->lo || (has_old && v >= old)) && (v <= b->hi || (has_old && v <= old));
}

static void explain(const struct kpolicy_rule *r, const struct bound *b,
                    const struct kpolicy_topic *t, struct buf *why)
{
    struct slice rest = b->text, key = slice_cut(&rest, '=');
    buf_fmt(why, "the topic would have %.*s=", SLICE_ARG(key));
    if (row_of(b->key)) {
        ksetting_fmt(row_of(b->key), t->conf, why);
    } else {
        buf_fmt(why, "%lld", (long long)(b->key == KEY_PARTITIONS ? t->partitions : t->replicas));
    }
    buf_fmt(why, ", but topic.policy.rules demands %.*s for names that match %.*s",
            SLICE_ARG(quoted(b->text)), SLICE_ARG(quoted(r->pattern_text)));
}

bool kpolicy_judge(const struct kpolicy *p, struct slice name, const struct kpolicy_topic *before,
                   struct kpolicy_topic after, struct buf *why)
{
    if (!before && p->names_text.n && !regex_matches(&p->names, name)) {
        buf_fmt(why, "topic.policy.names demands a name that matches %.*s",
                SLICE_ARG(p->names_text));
        return false;
    }
    uint64_t judged = 0;
    for (size_t i = 0; i < p->rules_n; i++) {
        const struct kpolicy_rule *r = &p->rules[i];
        size_t n = regex_matches(&r->pattern, name) ? r->bounds_n : 0;
        for (const struct bound *b = r->bounds; b < r->bounds + n; b++) {
            if (!(judged >> b->key & 1) && !holds(b, before, &after)) {
                explain(r, b, &after, why);
                return false;
            }
            judged |= UINT64_C(1) << b->key;
        }
    }
    return true;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/principal_rules.h"

#include "base/regex.h"

struct kprincipal_rule {
    const struct kprincipal_rule *next;
    bool is_default, lower, upper;
    struct regex pattern;
    struct slice replacement;
};

// ---- reading

static bool take(struct slice *rest, const char *text)
{
    bool is_next = slice_has_prefix(*rest, slice_str(text));
    *rest = slice_skip(*rest, is_next ? strlen(text) : 0);
    return is_next;
}

// Takes the text up to and including the next unescaped slash. False: there is no such slash.
static bool take_part(struct slice *rest, struct slice *part)
{
    for (size_t n = 0; n < rest->n; n += rest->p[n] == '\\' ? 2 : 1) {
        if (rest->p[n] == '/') {
            *part = slice_head(*rest, n);
            *rest = slice_skip(*rest, n + 1);
            return true;
        }
    }
    return false;
}

// Kafka fails on every subject if a $ has no number, or names a group of a pattern without groups.
static bool has_valid_replacement(const struct kprincipal_rule *rule)
{
    struct slice text = rule->replacement;
    uint8_t last = rule->pattern.groups_n > 1 ? '9' : '0';
    for (size_t i = 0; i < text.n; i += text.p[i] == '\\' ? 2 : 1) {
        if (text.p[i] == '$' && (i + 1 == text.n || text.p[i + 1] < '0' || text.p[i + 1] > last)) {
            return false;
        }
    }
    return true;
}

static bool read_rule(struct slice *rest, struct arena *a, struct kprincipal_rule *rule)
{
    struct slice pattern;
    rule->is_default = take(rest, "DEFAULT");
    if (!rule->is_default) {
        if (!take(rest, "RULE:") || !take_part(rest, &pattern) ||
            !take_part(rest, &rule->replacement) ||
            !regex_read(pattern, REGEX_JAVA, a, &rule->pattern) || !has_valid_replacement(rule)) {
            return false;
        }
        rule->lower = take(rest, "L");
        rule->upper = !rule->lower && take(rest, "U");
    }
    *rest = slice_trim(*rest);
    return !rest->n || take(rest, ",");
}

enum err kprincipal_rules_read(const char *text, struct arena *a,
                               const struct kprincipal_rule **first, struct buf *why)
{
    struct slice rest = slice_trim(slice_str(text));
    const struct kprincipal_rule **end = first;
    *first = NULL;
    for (rest = rest.n ? rest : SLICE_LIT("DEFAULT"); rest.n; rest = slice_trim(rest)) {
        struct slice at = rest;
        struct kprincipal_rule *rule = arena_zalloc(a, sizeof(*rule));
        if (!read_rule(&rest, a, rule)) {
            buf_fmt(why,
                    "ssl.principal.mapping.rules has a rule that cannot be read, from here on: "
                    "%.*s",
                    SLICE_ARG(at));
            return ERR_INVALID;
        }
        *end = rule;
        end = &rule->next;
    }
    return ERR_OK;
}

// ---- applying

static void put_replacement(const struct kprincipal_rule *rule, struct slice subject,
                            const struct regex_match *m, struct buf *user)
{
    struct slice text = rule->replacement;
    for (size_t i = 0; i < text.n; i++) {
        size_t group = i + 1 < text.n ? (size_t)(text.p[i + 1] - '0') : SIZE_MAX;
        if (text.p[i] == '$' && group < rule->pattern.groups_n) {
            buf_put_slice(user, regex_group(m, subject, group));
            i++;
        } else {
            i += text.p[i] == '\\';
            buf_put_u8(user, text.p[i]);
        }
    }
}

// Kafka replaces every match that a search finds. The first match need not be the whole subject.
static void replace_all(const struct kprincipal_rule *rule, struct slice subject, struct buf *user)
{
    struct regex_match m;
    size_t done = 0, from = 0;
    while (regex_find(&rule->pattern, subject, from, &m)) {
        buf_put(user, subject.p + done, m.at[0] - done);
        put_replacement(rule, subject, &m, user);
        done = m.at[1];
        from = done + (m.at[0] == done);
    }
    buf_put_slice(user, slice_skip(subject, done));
}

bool kprincipal_map(const struct kprincipal_rule *first, struct slice subject, struct buf *user)
{
    const struct kprincipal_rule *rule = first;
    while (rule && !rule->is_default && !regex_matches(&rule->pattern, subject)) {
        rule = rule->next;
    }
    if (!rule) {
        return false;
    }
    if (rule->is_default) {
        buf_put_slice(user, subject);
        return true;
    }
    replace_all(rule, subject, user);
    for (size_t i = 0; i < user->n; i++) {
        uint8_t c = user->p[i];
        if ((rule->lower && c >= 'A' && c <= 'Z') || (rule->upper && c >= 'a' && c <= 'z')) {
            user->p[i] ^= 'a' - 'A';
        }
    }
    return true;
}

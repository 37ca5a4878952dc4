// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/selection.h"

#include "broker/base/text.h"
#include "broker/storage/tier/record.h"

#define UNDERSCORES SLICE_LIT("__") // begin the names of the topics that belong to a cluster itself

enum { PATTERN_STEPS = 100000 };

bool klink_read_pattern(struct slice text, struct arena *mem, struct regex *to)
{
    bool is_read = regex_read(text, REGEX_RE2, mem, to);
    to->ops = is_read ? to->ops : NULL;
    return is_read;
}

static bool matches(const struct regex *pattern, struct slice name)
{
    size_t steps = 0;
    return pattern->ops && regex_test(pattern, name, PATTERN_STEPS, &steps) == REGEX_MATCH;
}

// ---- alternatives

// The length up to the first `stop` that is outside of groups and classes, or that of the text.
static size_t span(struct slice text, uint8_t stop)
{
    int depth = 0;
    bool is_in_class = false;
    size_t i = 0;
    for (; i < text.n && (text.p[i] != stop || depth || is_in_class); i++) {
        uint8_t c = text.p[i];
        i += c == '\\' && i + 1 < text.n;
        depth += is_in_class ? 0 : (c == '(') - (c == ')');
        is_in_class = is_in_class ? c != ']' : c == '[';
    }
    return i;
}

// Without anchors, and without a group around all of it.
static struct slice unwrap(struct slice text)
{
    text = slice_skip(text, slice_has_prefix(text, SLICE_LIT("^")));
    text.n -= text.n > 1 && text.p[text.n - 1] == '$' && text.p[text.n - 2] != '\\';
    size_t opening = slice_has_prefix(text, SLICE_LIT("(?:")) ? 3
                     : slice_has_prefix(text, SLICE_LIT("(?"))
                         ? 0
                         : slice_has_prefix(text, SLICE_LIT("("));
    struct slice inner = slice_skip(text, opening);
    return opening && span(inner, ')') + 1 == inner.n ? slice_of(inner.p, inner.n - 1) : text;
}

static struct slice next_alternative(struct slice *rest)
{
    size_t n = span(*rest, '|');
    struct slice first = slice_of(rest->p, n);
    *rest = slice_skip(*rest, n + (n < rest->n));
    return unwrap(first);
}

// Null unless it is a plain name. People seldom escape its dots.
static struct slice read_name(struct slice text, struct arena *mem)
{
    uint8_t *name = arena_alloc(mem, text.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        i += text.p[i] == '\\' && i + 1 < text.n && strchr(".-", text.p[i + 1]);
        if (strchr("\\()[]{}*+?|^$", text.p[i])) {
            return SLICE_NULL;
        }
        name[n++] = text.p[i];
    }
    return n ? slice_of(name, n) : SLICE_NULL;
}

static struct slice *list_names(struct slice pattern, const struct regex *excluded,
                                struct slice prefix, struct arena *mem)
{
    struct slice *names = arena_zalloc(mem, (pattern.n / 2 + 2) * sizeof(*names)), *to = names;
    for (struct slice rest = unwrap(pattern); rest.n;) {
        struct slice name = read_name(next_alternative(&rest), mem);
        if (name.p && !matches(excluded, name)) {
            *to++ = slice_str(arena_fmt(mem, "%.*s%.*s", SLICE_ARG(prefix), SLICE_ARG(name)));
        }
    }
    return names;
}

static void read_unless_empty(struct slice text, struct arena *mem, struct regex *to)
{
    if (text.n) {
        klink_read_pattern(text, mem, to);
    }
}

void klink_select(const struct klink_conf *conf, struct arena *mem, struct klink_selection *to)
{
    *to =
        (struct klink_selection){.names = {.prefix = arena_copy(mem, conf->prefix),
                                           .source_prefix = arena_copy(mem, conf->source_prefix)}};
    read_unless_empty(conf->topics, mem, &to->topics);
    read_unless_empty(conf->excluded_topics, mem, &to->excluded_topics);
    read_unless_empty(conf->groups, mem, &to->groups);
    read_unless_empty(conf->excluded_groups, mem, &to->excluded_groups);
    struct buf underscored = {0};
    for (struct slice rest = unwrap(conf->topics); rest.n;) {
        struct slice one = next_alternative(&rest);
        if (slice_has_prefix(one, UNDERSCORES)) {
            buf_fmt(&underscored, "%s%.*s", underscored.n ? "|" : "", SLICE_ARG(one));
        }
    }
    read_unless_empty(buf_slice(&underscored), mem, &to->underscored);
    buf_fini(&underscored);
    to->named_topics = list_names(conf->topics, &to->excluded_topics, conf->source_prefix, mem);
    to->named_groups = list_names(conf->groups, &to->excluded_groups, SLICE_LIT(""), mem);
}

// ---- names

struct slice klink_wanted_topic(const struct klink_selection *s,
                                const struct metadata_response_topic *at_source, struct arena *mem)
{
    struct slice own = klink_own_name(&s->names, at_source->name, mem);
    if (!own.p || at_source->is_internal || at_source->mirrors_target) {
        return SLICE_NULL;
    }
    struct slice name = slice_skip(own, s->names.prefix.n);
    bool is_wanted = matches(&s->topics, name) && !matches(&s->excluded_topics, name) &&
                     (!slice_has_prefix(name, UNDERSCORES) || matches(&s->underscored, name));
    bool is_reserved = ktopic_name_is_internal(own) || slice_eq_str(own, KTIER_TOPIC);
    return is_wanted && !is_reserved ? own : SLICE_NULL;
}

bool klink_excludes_mirror(const struct klink_selection *s, struct slice own)
{
    return slice_has_prefix(own, s->names.prefix) &&
           matches(&s->excluded_topics, slice_skip(own, s->names.prefix.n));
}

bool klink_wants_group(const struct klink_selection *s, struct slice group)
{
    return matches(&s->groups, group) && !matches(&s->excluded_groups, group);
}

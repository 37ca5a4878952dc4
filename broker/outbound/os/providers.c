// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/os/providers.h"

#include <errno.h>
#include <stdlib.h>

#include "base/properties.h"
#include "base/regex.h"
#include "broker/config/oauth.h"
#include "broker/outbound/os/java_options.h"
#include "limits.h"

#define PROVIDERS "config.providers"
#define PACKAGE   "org.apache.kafka.common.config.provider."

// ${provider:path:key} or ${provider:key}
struct reference {
    struct slice whole;
    const char *provider, *path, *key;
};

struct lookup {
    struct ksettings *set;
    struct reference ref;
    struct arena mem;
    struct buf *value, *why; // the messages never show what was found
};

// The value of config.providers.NAME.KEY. NULL: it is not set.
static const char *option(struct lookup *l, const char *key)
{
    char *whole = arena_fmt(&l->mem, PROVIDERS ".%s.%s", l->ref.provider, key);
    const struct kgiven *g = ksettings_given(l->set, slice_str(whole));
    return g ? g->written : NULL;
}

static bool fail(struct lookup *l, const char *reason)
{
    buf_fmt(l->why, "%s", reason);
    return false;
}

// ---- the three providers

static bool from_env(struct lookup *l)
{
    const char *allowed = option(l, "param.allowlist.pattern"), *value = getenv(l->ref.key);
    struct regex pattern;
    if (*l->ref.path) {
        return fail(l, "this provider takes only the name of a variable");
    }
    if (allowed && !regex_read(slice_str(allowed), REGEX_JAVA, &l->mem, &pattern)) {
        return fail(l, "the provider's allowlist.pattern cannot be read");
    }
    if (allowed && !regex_matches(&pattern, slice_str(l->ref.key))) {
        return fail(l, "the provider's allowlist.pattern does not allow this variable");
    }
    buf_put_slice(l->value, slice_str(value));
    return value || fail(l, "the variable is not set");
}

static bool is_within(const char *path, const char *folder)
{
    size_t n = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
    return strncmp(path, folder, n) == 0 && (path[n] == '/' || !path[n]);
}

// The path without symbolic links, because a link could leave allowed.paths. NULL: see errno.
static const char *real_path(struct lookup *l, struct slice path)
{
    char *found = realpath((const char *)arena_copy(&l->mem, path).p, NULL);
    const char *copy = found ? arena_fmt(&l->mem, "%s", found) : NULL;
    free(found);
    return copy;
}

static bool check_path(struct lookup *l, const char *path)
{
    struct slice rest = slice_str(option(l, "param.allowed.paths"));
    if (!rest.n) {
        return true;
    }
    const char *real = real_path(l, slice_str(path));
    if (!real) {
        return fail(l, strerror(errno));
    }
    bool is_allowed = false;
    while (rest.n) {
        struct slice entry = ksetting_next_word(&rest, ',');
        const char *folder = entry.n && entry.p[0] == '/' ? real_path(l, entry) : NULL;
        if (!folder) {
            return fail(l, "the provider's allowed.paths must be absolute paths that exist");
        }
        is_allowed |= is_within(real, folder);
    }
    return is_allowed || fail(l, "the provider's allowed.paths do not allow this file");
}

static bool read_allowed(struct lookup *l, const char *path, struct buf *text)
{
    if (!*l->ref.path) {
        return fail(l, "this provider needs a path and a key");
    }
    if (!check_path(l, path) || java_options_read_file(path, text, l->why)) {
        return false;
    }
    struct buf kind = {0};
    bool is_text = properties_check(buf_slice(text), &kind) == ERR_OK;
    if (!is_text) {
        buf_fmt(l->why, "%s %.*s", path, SLICE_ARG(buf_slice(&kind)));
    }
    buf_fini(&kind);
    return is_text;
}

static bool from_file(struct lookup *l)
{
    struct buf text = {0};
    bool is_read = read_allowed(l, l->ref.path, &text), found = false;
    size_t start = l->value->n;
    struct properties p;
    enum err e;
    properties_init(&p, buf_slice(&text));
    p.line_max = LIMIT_CONFIG_FILE;
    while (is_read && properties_next(&p, &e)) {
        if (slice_eq_str(buf_slice(&p.key), l->ref.key)) {
            l->value->n = start; // the last entry wins
            buf_put_slice(l->value, buf_slice(&p.value));
            found = true;
        }
    }
    properties_fini(&p);
    buf_fini(&text);
    return is_read && (found || fail(l, "the file has no such key"));
}

static bool from_directory(struct lookup *l)
{
    static const struct slice mark = SLICE_LIT("\xef\xbb\xbf");
    if (strchr(l->ref.key, '/')) {
        return fail(l, "the key must be the name of a file in the folder");
    }
    struct buf text = {0};
    bool is_read = read_allowed(l, arena_fmt(&l->mem, "%s/%s", l->ref.path, l->ref.key), &text);
    // Editors and `echo` add a line end, and some a byte order mark.
    struct slice content = buf_slice(&text);
    content = slice_skip(content, slice_has_prefix(content, mark) ? mark.n : 0);
    while (content.n && (content.p[content.n - 1] == '\n' || content.p[content.n - 1] == '\r')) {
        content.n--;
    }
    buf_put_slice(l->value, content);
    buf_fini(&text);
    return is_read;
}

static const struct provider {
    const char *class, *parameter;
    bool (*find)(struct lookup *l); // appends the value
} providers[] = {
    {PACKAGE "EnvVarConfigProvider", "param.allowlist.pattern", from_env},
    {PACKAGE "FileConfigProvider", "param.allowed.paths", from_file},
    {PACKAGE "DirectoryConfigProvider", "param.allowed.paths", from_directory},
};

static const struct provider *provider_of(struct lookup *l)
{
    const char *class = option(l, "class");
    for (size_t i = 0; class && i < sizeof(providers) / sizeof(*providers); i++) {
        if (strcmp(class, providers[i].class) == 0) {
            return &providers[i];
        }
    }
    return NULL;
}

// ---- references

static struct slice declared(const struct ksettings *s)
{
    const struct kgiven *g = ksettings_given(s, SLICE_LIT(PROVIDERS));
    return slice_str(g ? g->written : "");
}

static bool is_declared(const struct lookup *l)
{
    struct slice rest = declared(l->set);
    bool found = false;
    while (rest.n && !found) {
        found = slice_eq_str(ksetting_next_word(&rest, ','), l->ref.provider);
    }
    return found;
}

// Finds the first reference in a text. The key may contain colons, and the path may not.
static bool find_reference(const char *text, struct arena *mem, struct reference *r)
{
    for (const char *at, *end; (at = strstr(text, "${")) && (end = strchr(at, '}')); text = end) {
        if (memchr(at, ':', (size_t)(end - at))) {
            char *inside = arena_fmt(mem, "%.*s", (int)(end - at - 2), at + 2);
            char *first = strchr(inside, ':'), *second = strchr(first + 1, ':');
            *first = *(second ? second : first) = 0;
            *r = (struct reference){.whole = slice_of(at, (size_t)(end + 1 - at)),
                                    .provider = inside,
                                    .path = second ? first + 1 : "",
                                    .key = (second ? second : first) + 1};
            return true;
        }
    }
    return false;
}

static bool put_referenced(struct lookup *l)
{
    const struct provider *p = provider_of(l);
    size_t start = l->value->n;
    if (!p) {
        buf_fmt(l->why,
                "Java classes cannot be loaded; " PROVIDERS ".%s.class must be " PACKAGE
                "EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider",
                l->ref.provider);
        return false;
    }
    if (!p->find(l)) {
        return false;
    }
    struct slice found = slice_skip(buf_slice(l->value), start);
    if (l->value->n > LIMIT_CONFIG_FILE) {
        return fail(l, "the value is too long");
    }
    return !memchr(found.p, 0, found.n) || fail(l, "the value is no text");
}

// False: `l->why` explains the problem with l->ref.
static bool resolve(struct lookup *l, struct kgiven *g, struct buf *warnings)
{
    const char *rest = g->written;
    bool is_plain = false;
    buf_clear(l->value);
    while (find_reference(rest, &l->mem, &l->ref)) {
        const char *at = (const char *)l->ref.whole.p;
        buf_put(l->value, rest, (size_t)(at - rest));
        rest = at + l->ref.whole.n;
        if (!is_declared(l)) {
            is_plain = true;
            buf_put_slice(l->value, l->ref.whole);
        } else if (!put_referenced(l)) {
            return false;
        }
    }
    if (is_plain) {
        buf_fmt(warnings,
                "%s: %s has ${...} as plain text, because " PROVIDERS
                " does not name its provider\n",
                g->where, g->key);
    }
    if (rest != g->written) {
        buf_put_slice(l->value, slice_str(rest));
        g->value = (const char *)arena_copy(&l->set->mem, slice_trim(buf_slice(l->value))).p;
    }
    return true;
}

// ---- all keys

static void mark_used(struct ksettings *s, const char *key)
{
    struct kgiven *g = ksettings_given(s, slice_str(key));
    if (g) {
        g->is_used = true;
    }
}

static void mark_options_used(struct lookup *l)
{
    mark_used(l->set, PROVIDERS);
    for (struct slice rest = declared(l->set); rest.n;) {
        struct slice name = ksetting_next_word(&rest, ',');
        l->ref.provider = arena_fmt(&l->mem, "%.*s", SLICE_ARG(name));
        const struct provider *p = provider_of(l);
        if (p) {
            mark_used(l->set, arena_fmt(&l->mem, PROVIDERS ".%s.class", l->ref.provider));
            mark_used(l->set,
                      arena_fmt(&l->mem, PROVIDERS ".%s.%s", l->ref.provider, p->parameter));
        }
    }
}

// Returns whether the start goes on although a reference of this key cannot be resolved. The
// reference must not become a secret.
static bool tolerate(struct ksettings *s, struct kgiven *g, struct buf *warnings)
{
    struct slice listener;
    const struct ksetting *k = ksetting_find_any(g->name.name, &listener);
    if (k && k->flags & KSETTING_LENIENT && k->type == KSETTING_SECRET) {
        buf_fmt(warnings, "%s: %s has no effect: its reference cannot be resolved\n", g->where,
                g->key);
        g->value = "";
    }
    return !k || k->flags & (KSETTING_IDLE | KSETTING_MISSED | KSETTING_LENIENT) ||
           (k->flags & KSETTING_OAUTH && !koauth_is_named(s));
}

enum err providers_resolve(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    struct buf value = {0}, reason = {0};
    struct lookup l = {.set = s, .value = &value, .why = &reason};
    enum err e = ERR_OK;
    mark_options_used(&l);
    for (size_t i = 0; i < s->given_n && e == ERR_OK; i++) {
        struct kgiven *g = s->given[i];
        buf_clear(&reason);
        if (!g->later && !resolve(&l, g, warnings) && !tolerate(s, g, warnings)) {
            buf_fmt(why, "%s: %s: %.*s: %.*s", g->where, g->key, SLICE_ARG(l.ref.whole),
                    SLICE_ARG(buf_slice(&reason)));
            e = ERR_INVALID;
        }
    }
    arena_fini(&l.mem);
    buf_fini(&value);
    buf_fini(&reason);
    return e;
}

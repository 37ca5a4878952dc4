// SPDX-License-Identifier: Apache-2.0
#include "broker/config/aws.h"

#include <strings.h>

#include "base/slice_text.h"
#include "broker/config/aws_profile.h"
#include "broker/config/java_option.h"

enum { COUNT_MAX = 65535, SECONDS_MAX = 86400, WORD_BYTES_MAX = 200 };

enum kind { ANY, CHOICE, COUNT, SECONDS, WORD, NONE };

static const struct row {
    size_t at;
    const char *property, *variable, *key;
    enum kind kind;
    const char *choices;
} rows[] = {
#define ONE_OF(list) CHOICE, .choices = list
#define FLAG         ONE_OF("true|false")
#define AWS(field, p, v, k, ...) \
    {offsetof(struct kaws_settings, field), p, v, k, .kind = __VA_ARGS__},
#define AWS_OR(field, p, v, k) AWS(field, p, v, k, ANY)
#include "broker/config/aws.def"
};

#define ROWS_END (rows + sizeof(rows) / sizeof(rows[0]))

static const char **field(struct kaws_settings *a, const struct row *r)
{
    return (const char **)(void *)((char *)a + r->at);
}

// ---- values

bool kaws_is_true(const char *flag)
{
    return strcasecmp(flag, "true") == 0;
}

int32_t kaws_ms(const char *seconds)
{
    struct slice fraction = slice_str(seconds);
    int64_t ms = 1000 * slice_number_or(slice_cut(&fraction, '.'), SECONDS_MAX, -1);
    for (int64_t i = 0, unit = 100; i < (int64_t)fraction.n && ms >= 0; i++, unit /= 10) {
        uint8_t digit = fraction.p[i];
        ms = digit >= '0' && digit <= '9' ? ms + unit * (digit - '0') : -1;
    }
    return ms < 0 ? 0 : (int32_t)ms;
}

// Java: SdkDefaultRetrySetting.
int kaws_attempts(const struct kaws_settings *a)
{
    int of_mode = !*a->retry_mode ? 0 : strcasecmp(a->retry_mode, "legacy") == 0 ? 4 : 3;
    return (int)slice_number_or(slice_str(a->max_attempts), COUNT_MAX, of_mode);
}

const char *kaws_file(const struct kaws_settings *a, int i, bool *is_given, struct arena *mem)
{
    const char *given = i ? a->shared_credentials_file : a->config_file;
    const char *path = *given ? given : i ? "~/.aws/credentials" : "~/.aws/config";
    const char *home = *a->home ? a->home : a->user_home;
    *is_given = *given;
    return strncmp(path, "~/", 2) != 0 ? path
           : *home                     ? arena_fmt(mem, "%s%s", home, path + 1)
                                       : NULL;
}

static bool is_choice(const char *value, const char *choices)
{
    for (struct slice rest = slice_str(choices); rest.n;) {
        struct slice one = slice_cut(&rest, '|');
        if (strlen(value) == one.n && strncasecmp(value, (const char *)one.p, one.n) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_word(const char *value)
{
    size_t n = 0;
    while (value[n] >= ' ' && value[n] <= '~') {
        n++;
    }
    return !value[n] && n <= WORD_BYTES_MAX;
}

// NULL: the value can be obeyed.
static const char *flaw_of(const struct row *r, const char *value, struct arena *mem)
{
    switch (r->kind) {
    case CHOICE:
        return is_choice(value, r->choices)
                   ? NULL
                   : arena_fmt(mem, "this broker supports only %s; set that, or take it out",
                               r->choices);
    case COUNT:
        return slice_number_or(slice_str(value), COUNT_MAX, 0) ? NULL
                                                               : "must be a number from 1 to 65535";
    case SECONDS:
        return kaws_ms(value) ? NULL : "must be a number of seconds above 0";
    case WORD:
        return is_word(value) ? NULL : "must be at most 200 characters of ASCII";
    case NONE:
        return "this broker does not support it; take it out";
    default:
        return NULL;
    }
}

// ---- sources

struct reader {
    struct ksettings *s;
    struct kaws_settings *a;
    struct buf profiles;
};

static struct slice variable(const struct ksettings *s, const char *name)
{
    return slice_trim(slice_str(s->variable && *name ? s->variable(name) : NULL));
}

// As in the SDK, a file that cannot be read has no profiles.
void kaws_load_profiles(struct ksettings *s, const struct kaws_settings *a, struct buf *to)
{
    struct buf why = {0};
    for (int i = 0; i < KAWS_FILES && s->read_file; i++) {
        bool is_given;
        const char *path = kaws_file(a, i, &is_given, &s->mem);
        size_t before = to->n;
        if (path && s->read_file(path, to, &why)) {
            to->n = before;
        }
        buf_fmt(to, KAWS_PROFILE_JOINT);
    }
    buf_fini(&why);
}

// A key for one service may also stand in a section [services NAME], which the profile names.
static struct slice profile_value(struct reader *x, const char *profile, const char *key)
{
    struct slice text = buf_slice(&x->profiles), value = SLICE_NULL;
    struct slice services = kaws_profile_get(text, profile, "services");
    if (services.n && strchr(key, '.')) {
        value = kaws_profile_get(text, arena_fmt(&x->s->mem, "services %.*s", SLICE_ARG(services)),
                                 key);
    }
    return value.n ? value : kaws_profile_get(text, profile, key);
}

// *source gets the name of the setting as the operator has written it.
static struct slice value_of(struct reader *x, const struct row *r, const char **source)
{
    struct ksettings *s = x->s;
    const char *options = s->variable && *r->property ? s->variable("KAFKA_OPTS") : NULL;
    struct slice value = kjava_option(options, r->property);
    if (value.n) {
        *source = arena_fmt(&s->mem, "KAFKA_OPTS: %s", r->property);
        return value;
    }
    value = variable(s, r->variable);
    if (value.n || !*r->key) {
        *source = r->variable;
        return value;
    }
    if (!x->profiles.n) {
        kaws_load_profiles(s, x->a, &x->profiles);
    }
    const char *profile = *x->a->profile ? x->a->profile : "default";
    *source = arena_fmt(&s->mem, "the AWS profile %s: %s", profile, r->key);
    return profile_value(x, profile, r->key);
}

enum err kaws_settings_read(struct ksettings *s, const char *profile, struct kaws_settings *a,
                            struct buf *why)
{
    struct reader x = {.s = s, .a = a};
    enum err e = ERR_OK;
    *a = (struct kaws_settings){.profile = profile};
    for (const struct row *r = rows; r < ROWS_END; r++) {
        const char **to = field(a, r), *source;
        if (*to && **to) {
            continue;
        }
        struct slice value = value_of(&x, r, &source);
        *to = arena_fmt(&s->mem, "%.*s", SLICE_ARG(value));
        const char *flaw = **to && !e ? flaw_of(r, *to, &s->mem) : NULL;
        if (flaw) {
            buf_fmt(why, "%s: %s", source, flaw);
            e = ERR_INVALID;
        }
    }
    if (kaws_is_true(a->ignores_endpoints)) {
        a->endpoint_url_s3 = a->endpoint_url_sts = "";
    }
    buf_fini(&x.profiles);
    return e;
}

void kaws_settings_copy(struct kaws_settings *to, const struct kaws_settings *from,
                        struct arena *mem)
{
    *to = *from;
    for (const struct row *r = rows; r < ROWS_END; r++) {
        *field(to, r) = arena_fmt(mem, "%s", *field(to, r));
    }
}

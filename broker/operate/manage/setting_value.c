// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/setting_value.h"

#include <inttypes.h>

#include "base/slice_text.h"
#include "base/units.h"

static const struct unit {
    const char *suffix;
    int64_t ms; // 0: bytes
} units[] = {{".ms", 1},    {".seconds", 1000},       {".minutes", 60000},    {".hours", 3600000},
             {".bytes", 0}, {".bytes.per.second", 0}, {".throttled.rate", 0}, {".buffer.size", 0}};

static const char *convert(struct arena *mem, const struct unit *u, struct kmanage_edit *e)
{
    struct slice s = slice_trim(e->value);
    const char *text = arena_fmt(mem, "%.*s", SLICE_ARG(s));
    int64_t v = 0;
    if (text[0] < '0' || text[0] > '9' || s.p[s.n - 1] <= '9' || strlen(text) != s.n) {
        return NULL; // it has no unit, and the broker checks it
    }
    if (u->ms ? !parse_duration(text, &v) || v % u->ms : !parse_bytes(text, &v)) {
        return arena_fmt(mem, "%.*s must be a whole number of %s, and may have one of the units %s",
                         SLICE_ARG(e->name), u->ms ? u->suffix + 1 : "bytes",
                         u->ms ? "ms, s, m (minutes), h, d and w" : "k, M, G and T");
    }
    e->value = slice_str(arena_fmt(mem, "%" PRId64, u->ms ? v / u->ms : v));
    return NULL;
}

// The brackets of a password, and those of "[a],[b]", belong to the value.
static bool is_list(const struct kmanage_edit *e)
{
    struct slice s = e->value;
    return s.n >= 2 && s.p[0] == '[' && memchr(s.p, ']', s.n) == s.p + s.n - 1 &&
           !slice_ends_with(e->name, "password") && !slice_ends_with(e->name, "secret");
}

const char *kmanage_edit_read(struct arena *mem, struct kmanage_edit *e)
{
    if (is_list(e)) {
        e->value = slice_of(e->value.p + 1, e->value.n - 2);
    }
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (slice_ends_with(e->name, units[i].suffix)) {
            return convert(mem, &units[i], e);
        }
    }
    return NULL;
}

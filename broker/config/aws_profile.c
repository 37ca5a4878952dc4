// SPDX-License-Identifier: Apache-2.0
//
// As in Amazon's command line, a key has any case, and may end with a colon.
#include "broker/config/aws_profile.h"

#include <strings.h>

#include "base/slice_text.h"

// Takes the text up to the first of these characters, and that one.
static struct slice cut_any(struct slice *rest, uint8_t a, uint8_t b)
{
    size_t n = 0;
    while (n < rest->n && rest->p[n] != a && rest->p[n] != b) {
        n++;
    }
    struct slice head = slice_head(*rest, n);
    *rest = slice_skip(*rest, n + (n < rest->n));
    return head;
}

// Any line may begin with a byte-order mark. A comment begins with # or ; at the start of a line or
// after a blank.
static struct slice next_line(struct slice *rest, size_t *indent)
{
    static const struct slice mark = SLICE_LIT("\xef\xbb\xbf");
    struct slice line = cut_any(rest, '\n', '\r');
    line = slice_skip(line, slice_has_prefix(line, mark) ? mark.n : 0);
    for (size_t i = 0; i < line.n; i++) {
        if ((line.p[i] == '#' || line.p[i] == ';') && (i == 0 || line.p[i - 1] <= ' ')) {
            line.n = i;
        }
    }
    for (*indent = 0; *indent < line.n && line.p[*indent] <= ' ';) {
        ++*indent;
    }
    return slice_trim(line);
}

static bool is_heading(struct slice line)
{
    return line.n && line.p[0] == '[';
}

static bool is_section(struct slice heading, const char *name)
{
    heading = slice_skip(heading, 1);
    heading = slice_trim(slice_cut(&heading, ']'));
    if (slice_has_prefix(heading, SLICE_LIT("profile "))) {
        heading = slice_trim(slice_skip(heading, strlen("profile ")));
    }
    return slice_eq_str(heading, name);
}

static bool is_word(struct slice a, struct slice b)
{
    return a.n == b.n && (!a.n || strncasecmp((const char *)a.p, (const char *)b.p, a.n) == 0);
}

struct slice kaws_profile_get(struct slice text, const char *name, const char *key)
{
    struct slice wanted = slice_str(key), found = SLICE_NULL, parent = SLICE_NULL;
    struct slice wanted_parent = strchr(key, '.') ? slice_cut(&wanted, '.') : SLICE_NULL;
    bool is_inside = false;
    for (size_t indent, parent_indent = 0; text.n;) {
        struct slice value = next_line(&text, &indent);
        if (is_heading(value)) {
            is_inside = is_section(value, name);
            parent = SLICE_NULL;
        } else if (value.n && is_inside) {
            struct slice word = slice_trim(cut_any(&value, '=', ':'));
            value = slice_trim(value);
            parent = indent > parent_indent ? parent : SLICE_NULL;
            if (is_word(parent, wanted_parent) && is_word(word, wanted)) {
                found = value;
            }
            if (!parent.n && !value.n) {
                parent = word;
                parent_indent = indent;
            }
        }
    }
    return found;
}

bool kaws_profile_exists(struct slice text, const char *name)
{
    for (size_t indent; text.n;) {
        struct slice line = next_line(&text, &indent);
        if (is_heading(line) && is_section(line, name)) {
            return true;
        }
    }
    return false;
}

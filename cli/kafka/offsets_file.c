// SPDX-License-Identifier: Apache-2.0
#include "cli/kafka/offsets_file.h"

#include <strings.h>

static struct slice take_line(struct slice *text)
{
    size_t n = 0;
    while (n < text->n && text->p[n] != '\n' && text->p[n] != '\r') {
        n++;
    }
    struct slice line = slice_head(*text, n);
    *text = slice_skip(*text, n);
    size_t end = slice_has_prefix(*text, SLICE_LIT("\r\n")) ? 2 : text->n > 0;
    *text = slice_skip(*text, end);
    return slice_trim(line);
}

static bool is_quoted(struct slice s)
{
    return s.n >= 2 && s.p[0] == '"' && s.p[s.n - 1] == '"';
}

// Takes the last field. Only the first one, the group, can contain a separator. *line becomes null
// when nothing is left.
static struct slice take_field(struct slice *line)
{
    size_t at = line->n;
    while (at > 0 && line->p[at - 1] != ',' && line->p[at - 1] != ';' && line->p[at - 1] != '\t') {
        at--;
    }
    struct slice field = slice_trim(slice_skip(*line, at));
    *line = at > 0 ? slice_head(*line, at - 1) : SLICE_NULL;
    return is_quoted(field) ? slice_of(field.p + 1, field.n - 2) : field;
}

static bool is_group(struct slice field, struct slice group)
{
    if (!is_quoted(field)) {
        return slice_eq(field, group);
    }
    size_t n = 0;
    for (size_t i = 1; i < field.n - 1; i += field.p[i] == '"' ? 2 : 1) {
        if (n == group.n || group.p[n++] != field.p[i]) {
            return false;
        }
    }
    return n == group.n;
}

// -1: it is no number between 0 and `max`.
static int64_t number_of(struct slice s, int64_t max)
{
    int64_t v = s.n > 0 ? 0 : -1;
    for (size_t i = 0; i < s.n; i++) {
        int digit = s.p[i] - '0';
        if (digit < 0 || digit > 9 || v > (max - digit) / 10) {
            return -1;
        }
        v = v * 10 + digit;
    }
    return v;
}

const char *offsets_file_parse(struct arena *mem, struct slice text, struct kmanage_reset *op)
{
    if (text.n > 0 && memchr(text.p, 0, text.n)) {
        return "it is UTF-16 or no text; save it as UTF-8";
    }
    text = slice_skip(text, slice_has_prefix(text, SLICE_LIT("\xef\xbb\xbf")) ? 3 : 0);
    size_t lines = 0;
    for (struct slice rest = text; rest.n > 0;) {
        lines += take_line(&rest).n > 0;
    }
    struct kmanage_reset_target *v = arena_alloc(mem, (lines + 1) * sizeof(*v));
    op->targets = v;
    op->targets_n = 0;
    for (int number = 1; text.n > 0; number++) {
        struct slice line = take_line(&text);
        if (line.n == 0) {
            continue;
        }
        bool may_be_comment = line.p[0] == '#';
        int64_t offset = number_of(take_field(&line), INT64_MAX);
        struct slice second = take_field(&line), topic = take_field(&line);
        int64_t partition = number_of(second, INT32_MAX);
        bool is_title = second.n == 9 && strncasecmp((const char *)second.p, "partition", 9) == 0;
        if (is_title || (may_be_comment && !is_group(slice_trim(line), op->group))) {
            continue;
        }
        if (offset < 0 || partition < 0 || topic.n == 0) {
            return arena_fmt(mem, "line %d is not like orders,0,1200 (topic, partition, offset)",
                             number);
        }
        if (slice_is_null(line) || is_group(slice_trim(line), op->group)) {
            v[op->targets_n++] = (struct kmanage_reset_target){topic, (int32_t)partition, offset};
        }
    }
    return op->targets_n > 0 ? NULL : "it has no offsets for this group";
}

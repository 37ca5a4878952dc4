// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/checkpoint.h"

#include "base/slice_text.h"

bool plog_number(struct slice s, int64_t *n)
{
    return slice_number(s, INT64_MAX, n);
}

static struct slice next_line(struct plog_lines *in)
{
    const uint8_t *end = in->rest.n ? memchr(in->rest.p, '\n', in->rest.n) : NULL;
    size_t n = end ? (size_t)(end - in->rest.p) : in->rest.n;
    struct slice line = slice_head(in->rest, n);
    in->rest = slice_skip(in->rest, end ? n + 1 : n);
    return slice_trim(line);
}

static struct slice next_word(struct slice *line)
{
    *line = slice_trim(*line);
    size_t n = 0;
    while (n < line->n && line->p[n] > ' ') {
        n++;
    }
    struct slice word = slice_head(*line, n);
    *line = slice_skip(*line, n);
    return word;
}

enum err plog_lines_begin(struct plog_lines *in, struct slice text)
{
    *in = (struct plog_lines){.rest = text};
    int64_t version;
    if (!plog_number(next_line(in), &version) || version != 0 ||
        !plog_number(next_line(in), &in->left)) {
        in->left = 0;
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

enum err plog_lines_next(struct plog_lines *in, struct slice *topic, int64_t *first,
                         int64_t *offset)
{
    struct slice line = next_line(in);
    in->left--;
    if (topic) {
        *topic = next_word(&line);
    }
    bool good = plog_number(next_word(&line), first) && plog_number(next_word(&line), offset);
    return good && slice_trim(line).n == 0 ? ERR_OK : ERR_CORRUPT;
}

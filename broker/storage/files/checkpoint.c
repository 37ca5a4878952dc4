// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/checkpoint.h"

#include "base/crc32c.h"
#include "base/slice_text.h"
#include "broker/storage/files/file.h"

enum { SEAL_BITS = 32, SEAL_BYTES = SEAL_BITS + 1 }; // with the newline

// ---- the seal

static void fmt_seal(uint8_t seal[SEAL_BYTES], struct slice body)
{
    uint32_t sum = crc32c(0, body);
    for (int i = 0; i < SEAL_BITS; i++) {
        seal[i] = sum >> i & 1 ? '\t' : ' ';
    }
    seal[SEAL_BITS] = '\n';
}

void plog_lines_seal(struct buf *text)
{
    must(text->n > 0);
    if (memchr(text->p, ' ', text->n)) {
        uint8_t seal[SEAL_BYTES];
        fmt_seal(seal, slice_of(text->p, --text->n));
        buf_put(text, seal, sizeof(seal));
    }
}

// Entries have at most one blank in two bytes.
static bool has_seal(struct slice text)
{
    int blanks = 0;
    for (size_t i = 1; i <= SEAL_BYTES && text.n > SEAL_BYTES; i++) {
        blanks += text.p[text.n - i] == ' ' || text.p[text.n - i] == '\t';
    }
    return blanks >= SEAL_BITS * 3 / 4;
}

// Returns a bit for each byte of the seal that differs from `right`.
static uint64_t compare_seal(struct slice text, uint8_t right[SEAL_BYTES])
{
    if (!has_seal(text)) {
        return 0;
    }
    size_t body = text.n - SEAL_BYTES;
    uint64_t wrong = 0;
    fmt_seal(right, slice_head(text, body));
    for (size_t i = 0; i < SEAL_BYTES; i++) {
        wrong |= (uint64_t)(text.p[body + i] != right[i]) << i;
    }
    return wrong;
}

bool plog_lines_break_seal(struct slice text)
{
    uint8_t right[SEAL_BYTES];
    return compare_seal(text, right) != 0;
}

static bool correct(struct buf *text)
{
    uint8_t right[SEAL_BYTES];
    uint64_t wrong = compare_seal(buf_slice(text), right);
    if (!wrong) {
        return false;
    }
    if (!(wrong & (wrong - 1))) {
        memcpy(text->p + text->n - SEAL_BYTES, right, SEAL_BYTES);
        return true;
    }
    return crc32c_correct(text->p, text->n - SEAL_BYTES, (uint32_t)wrong) &&
           !compare_seal(buf_slice(text), right);
}

enum err plog_lines_load(struct env *env, const char *dir, const char *name, struct buf *text)
{
    must(text->n == 0);
    enum err e = plog_small_load(env, dir, name, text);
    if (!e && correct(text)) {
        log_warn(&env->log, "%s/%s has a damaged byte, which is corrected", dir, name);
        (void)!plog_small_replace(env, dir, name, buf_slice(text)); // or else the next start does
    }
    return e;
}

// ---- the lines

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
    bool is_damaged = plog_lines_break_seal(text) || (text.n && memchr(text.p, 0, text.n));
    if (is_damaged || !plog_number(next_line(in), &version) || version != 0 ||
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

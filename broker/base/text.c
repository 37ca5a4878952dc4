// SPDX-License-Identifier: Apache-2.0
#include "broker/base/text.h"

#include <string.h>

#include "base/mem.h"
#include "base/must.h"

enum { REPLACEMENT = 0xfffd, FIRST_PAIR = 0x10000 };

// Returns how many bytes follow the first byte of a character, or -1 if no character begins with
// it. The range of the second byte excludes overlong forms and values above U+10FFFF.
static int shape(uint8_t first, uint8_t *from, uint8_t *to)
{
    *from = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    *to = first == 0xf4 ? 0x8f : 0xbf;
    return first < 0x80    ? 0
           : first < 0xc2  ? -1
           : first < 0xe0  ? 1
           : first < 0xf0  ? 2
           : first <= 0xf4 ? 3
                           : -1;
}

// Takes a character from the start of *s, which is not empty. Like Java, it returns one replacement
// character for each longest invalid sequence that could have begun a character.
static uint32_t take(struct slice *s)
{
    uint8_t from, to, first = s->p[0];
    int more = shape(first, &from, &to);
    *s = slice_skip(*s, 1);
    if (more <= 0) {
        return more ? REPLACEMENT : first;
    }
    uint32_t c = first & (0x3fu >> more);
    for (; more; more--, from = 0x80, to = 0xbf) {
        if (!s->n || s->p[0] < from || s->p[0] > to) {
            return REPLACEMENT;
        }
        c = c << 6 | (s->p[0] & 0x3f);
        *s = slice_skip(*s, 1);
    }
    return c >= 0xd800 && c < 0xe000 ? REPLACEMENT : c;
}

int32_t ktext_hash(struct slice s)
{
    uint32_t h = 0;
    while (s.n) {
        uint32_t c = take(&s);
        if (c >= FIRST_PAIR) {
            h = 31 * h + (0xd800 + ((c - FIRST_PAIR) >> 10));
            c = 0xdc00 + ((c - FIRST_PAIR) & 0x3ff);
        }
        h = 31 * h + c;
    }
    return (int32_t)h;
}

size_t ktext_length(struct slice s)
{
    size_t n = 0;
    while (s.n) {
        n += take(&s) >= FIRST_PAIR ? 2 : 1;
    }
    return n;
}

bool ktext_is_blank(struct slice s)
{
    size_t i = 0;
    while (i < s.n && s.p[i] <= ' ') {
        i++;
    }
    return s.p && i == s.n;
}

struct slice ktext_keep(struct slice s)
{
    if (!s.p) {
        return s;
    }
    uint8_t *p = mem_alloc(s.n + 1);
    memcpy(p, s.p, s.n);
    return slice_of(p, s.n);
}

void ktext_drop(struct slice *s)
{
    mem_free((void *)(uintptr_t)s->p);
    *s = SLICE_NULL;
}

void ktext_set(struct slice *to, struct slice s)
{
    struct slice copy = ktext_keep(s);
    ktext_drop(to);
    *to = copy;
}

int32_t ktext_partition(struct slice id, int32_t partitions)
{
    must(partitions > 0);
    int32_t hash = ktext_hash(id); // Kafka: Utils.abs
    return hash == INT32_MIN ? 0 : (hash < 0 ? -hash : hash) % partitions;
}

bool ktopic_name_is_internal(struct slice name)
{
    return slice_eq_str(name, "__consumer_offsets") || slice_eq_str(name, "__transaction_state") ||
           slice_eq_str(name, "__share_group_state");
}

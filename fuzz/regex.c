// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as a pattern in RE2's syntax, which clients send. It is refused with a reason, or
// its search keeps to its steps and has a verdict on every text in ASCII.
//
// Input: the pattern, a newline, and the text.
#include "base/regex.h"
#include "base/must.h"

enum { STEPS_MAX = 100000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    struct slice pattern = slice_of(data, end ? (size_t)(end - data) : size);
    struct slice text = slice_skip(slice_of(data, size), pattern.n + (end != NULL));
    struct arena a = {0};
    struct regex p;
    bool is_valid = regex_read(pattern, REGEX_RE2, &a, &p), is_ascii = true;
    must(is_valid == !p.error);
    must(p.ops_n <= REGEX_RE2_OPS_MAX);
    for (size_t i = 0; i < text.n; i++) {
        is_ascii &= text.p[i] < 0x80;
    }
    size_t steps = 0;
    if (is_valid && regex_test(&p, text, STEPS_MAX, &steps) == REGEX_BEYOND_ASCII) {
        must(!is_ascii);
    }
    must(steps <= STEPS_MAX);
    arena_fini(&a);
    return 0;
}

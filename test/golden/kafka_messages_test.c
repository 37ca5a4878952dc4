// SPDX-License-Identifier: Apache-2.0
//
// Kafka's own encoding of random messages (test/golden/kafka/messages.txt, written by
// MessageRecorder.java): each is decoded to the fields that Kafka gave it, and encoded again to the
// same bytes. Cut anywhere, it is refused.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/must.h"
#include "broker/wire/kmsg.h"

#define GOLDEN "test/golden/kafka/messages.txt"

enum { MEMORY_MAX = 1 << 20 };

static const struct kmsg_struct *const types[] = {
#define STRUCT(name) &kmsg_##name,
#define FIELD(...)
#define MANY(...)
#define ONE(...)
#define MAYBE(...)
#define LIST(...)
#define END(name)
#include "broker/wire/messages.def"
};

static const struct kmsg_struct *find(const char *name)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(types[i]->name, name) == 0) {
            return types[i];
        }
    }
    fail_msg("no table for %s", name);
    return NULL;
}

static void unhex(const char *text, struct buf *b)
{
    for (; text[0] && text[1]; text += 2) {
        unsigned byte;
        must(sscanf(text, "%2x", &byte) == 1);
        buf_put_u8(b, (uint8_t)byte);
    }
}

static void check(struct kmsg_form form, const struct buf *bytes, const char *want)
{
    struct arena a = {0};
    void *msg = test_malloc(form.type->size);
    struct kin in = kin_of(buf_slice(bytes));
    kmsg_decode(&in, form, MEMORY_MAX, &a, msg);
    assert_int_equal(in.err, ERR_OK);
    assert_int_equal(kin_left(&in), 0);

    struct buf text = {0}, again = {0};
    kmsg_fmt(&text, form, msg);
    buf_put_u8(&text, 0);
    assert_string_equal((char *)text.p + strlen(form.type->name), want);
    kmsg_encode(&again, form, msg);
    assert_int_equal(again.n, bytes->n);
    assert_memory_equal(again.p, bytes->p, bytes->n);

    for (size_t n = 0; n < bytes->n; n++) {
        in = kin_of(slice_of(bytes->p, n));
        kmsg_decode(&in, form, MEMORY_MAX, &a, msg);
        assert_int_not_equal(in.err, ERR_OK);
    }
    buf_fini(&text);
    buf_fini(&again);
    test_free(msg);
    arena_fini(&a);
}

static void test_kafkas_messages(void **state)
{
    (void)state;
    FILE *f = fopen(GOLDEN, "r");
    assert_non_null(f);
    char *line = NULL;
    size_t cap = 0, n = 0;
    while (getline(&line, &cap, f) > 0) {
        char *rest = line;
        char *word[4];
        for (int i = 0; i < 4; i++) {
            word[i] = strsep(&rest, " ");
        }
        rest[strcspn(rest, "\n")] = '\0';
        struct buf bytes = {0};
        unhex(word[3], &bytes);
        struct kmsg_form form = {find(word[0]), (int16_t)strtol(word[1], NULL, 10),
                                 strcmp(word[2], "1") == 0};
        print_message("%s v%s\n", word[0], word[1]);
        check(form, &bytes, rest);
        buf_fini(&bytes);
        n++;
    }
    free(line);
    fclose(f);
    assert_true(n > 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_kafkas_messages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

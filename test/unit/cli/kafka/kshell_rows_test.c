// SPDX-License-Identifier: Apache-2.0
//
// cli/kafka/commands.def: names are not ambiguous, and the parser takes each example.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/kafka/rows.h"
#include "cli/words.h"

static void check_options(const struct kshell_row *command)
{
    for (const struct kshell_row *r = NULL; (r = krow_next_option(command, r));) {
        if (krow_option(command, r->name, strlen(r->name)) != r ||
            (r->letter && krow_option(command, &r->letter, 1) != r)) {
            fail_msg("%s %s hides --%s", krow_noun(command)->name, command->name, r->name);
        }
    }
}

static void each_name_finds_its_row(void **state)
{
    (void)state;
    for (const struct kshell_row *noun = NULL; (noun = krow_next(kshell_rows, KROW_NOUN, noun));) {
        assert_ptr_equal(krow_find(kshell_rows, KROW_NOUN, noun->name), noun);
        for (const struct kshell_row *command = NULL;
             (command = krow_next(noun, KROW_COMMAND, command));) {
            assert_ptr_equal(krow_find(noun, KROW_COMMAND, command->name), command);
            assert_true(command->args_max < 0 || command->args_max >= command->args_min);
            check_options(command);
        }
    }
}

// Checks the first command of a line, up to a pipe, a redirection or a substitution.
static void check_example(const char *text)
{
    struct kshell k = {0};
    const char *own = strstr(text, "reeve kafka "), *inner = strstr(text, "$(");
    text = own && (!inner || own < inner) ? own + strlen("reeve kafka ") : text;
    struct words w;
    assert_int_equal(words_split(text, &w), WORDS_OK);
    int n = 0;
    while (n < w.n && !(w.word[n][0] && strchr("|<>", w.word[n][0])) &&
           !(n > 0 && strncmp(w.word[n - 1], "$(", 2) == 0)) {
        n++;
    }
    struct kshell_line l;
    out_init(&k.out, stdout, stderr, false, OUT_COLOR_NEVER);
    kshell_line_read(&l, n, w.word, &k.mem);
    if (l.command == NULL || !kshell_parse(&k, &l, false) ||
        (k.args.n < l.command->args_min && !kshell_has(&k, "help")) ||
        (l.command->args_max >= 0 && k.args.n > l.command->args_max)) {
        fail_msg("the example is wrong: %s", text);
    }
    args_fini(&k.args);
    arena_fini(&k.mem);
    words_fini(&w);
}

static void examples_are_right(void **state)
{
    (void)state;
    for (const struct kshell_row *r = kshell_rows + 1; r->kind != KROW_TOP; r++) {
        if (r->kind == KROW_EXAMPLE) {
            check_example(r->name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_name_finds_its_row),
        cmocka_unit_test(examples_are_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

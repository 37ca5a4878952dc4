// SPDX-License-Identifier: Apache-2.0
//
// A table in terminals of different widths: which columns disappear first, what is shortened, and
// what gets a line of its own.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/table.h"

static const struct table_column columns[] = {{.title = "ID"},
                                              {.title = "SERVER", .shrinks = true},
                                              {.title = "MODE"},
                                              {.title = "CONNS", .rank = 1, .right = true},
                                              {.title = "WATCHES", .rank = 2}};

static struct table three_servers(void)
{
    struct table t = {.columns = columns, .columns_n = sizeof(columns) / sizeof(*columns)};
    table_row(&t);
    table_cell(&t, OUT_PLAIN, "%d", 1);
    table_cell(&t, OUT_PLAIN, "one.zookeeper.example:2181");
    table_cell(&t, OUT_GREEN, "leader");
    table_cell(&t, OUT_PLAIN, "%d", 12345);
    table_cell(&t, OUT_PLAIN, "7");
    table_row(&t);
    table_cell(&t, OUT_PLAIN, "%d", 22);
    table_cell(&t, OUT_PLAIN, "two:2181");
    table_rest(&t, OUT_RED, "down: Connection refused");
    table_row(&t);
    table_cell(&t, OUT_PLAIN, "%d", 3);
    table_cell(&t, OUT_PLAIN, "h\xc3\xa4n:1");
    table_cell(&t, OUT_PLAIN, "follower");
    table_cell(&t, OUT_PLAIN, "1");
    table_cell(&t, OUT_PLAIN, "-");
    return t;
}

static void expect(const struct out *o, int width, const char *want)
{
    struct table t = three_servers();
    struct string s = {0};
    table_fmt(&t, o, width, &s);
    assert_string_equal(string_of(&s), want);
    string_fini(&s);
    table_fini(&t);
}

static void all_of_it_where_there_is_room(void **state)
{
    (void)state;
    static const char whole[] = "ID  SERVER                      MODE      CONNS  WATCHES\n"
                                "1   one.zookeeper.example:2181  leader    12345  7\n"
                                "22  two:2181                    down: Connection refused\n"
                                "3   h\xc3\xa4n:1                       follower      1  -\n";
    expect(&(struct out){0}, TABLE_WIDE, whole);
    expect(&(struct out){0}, 56, whole);
}

static void columns_go_by_their_rank(void **state)
{
    (void)state;
    expect(&(struct out){0}, 55,
           "ID  SERVER                      MODE      CONNS\n"
           "1   one.zookeeper.example:2181  leader    12345\n"
           "22  two:2181\n    down: Connection refused\n"
           "3   h\xc3\xa4n:1                       follower      1\n");
    expect(&(struct out){0}, 46,
           "ID  SERVER                      MODE\n"
           "1   one.zookeeper.example:2181  leader\n"
           "22  two:2181\n    down: Connection refused\n"
           "3   h\xc3\xa4n:1                       follower\n");
}

static void names_are_shortened_last(void **state)
{
    (void)state;
    expect(&(struct out){0}, 30,
           "ID  SERVER            MODE\n"
           "1   one.zooke..:2181  leader\n"
           "22  two:2181\n    down: Connection refused\n"
           "3   h\xc3\xa4n:1             follower\n");
    expect(&(struct out){0}, 1,
           "ID  SERVER        MODE\n"
           "1   one.z..:2181  leader\n"
           "22  two:2181\n    down: Connection refused\n"
           "3   h\xc3\xa4n:1         follower\n");
}

static void colours_take_no_room(void **state)
{
    (void)state;
    expect(&(struct out){.color = true}, 46,
           "\033[1mID\033[0m  \033[1mSERVER\033[0m                      \033[1mMODE\033[0m\n"
           "1   one.zookeeper.example:2181  \033[32mleader\033[0m\n"
           "22  two:2181\n    \033[31mdown: Connection refused\033[0m\n"
           "3   h\xc3\xa4n:1                       follower\n");
}

static void the_width_comes_from_the_environment(void **state)
{
    (void)state;
    struct out o = {0};
    unsetenv("COLUMNS");
    assert_int_equal(table_width(&o), TABLE_WIDE);
    setenv("COLUMNS", "77", 1);
    assert_int_equal(table_width(&o), 77);
    static const char *const wrong[] = {"", "x", "0", "-5", "99999999999999999999"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        setenv("COLUMNS", wrong[i], 1);
        assert_int_equal(table_width(&o), TABLE_WIDE);
    }
}

static void a_very_long_name_costs_no_column(void **state)
{
    (void)state;
    struct out o = {0};
    struct table t = {.columns = columns, .columns_n = 5};
    struct string name = {0}, narrow = {0}, wide = {0};
    for (int i = 0; i < 1000; i++) {
        string_add(&name, "\xc3\xa4");
    }
    table_row(&t);
    table_cell(&t, OUT_PLAIN, "1");
    table_cell(&t, OUT_PLAIN, "%s", name.s);
    table_fmt(&t, &o, 60, &narrow);
    table_fmt(&t, &o, TABLE_WIDE, &wide);
    assert_non_null(strstr(narrow.s, "CONNS  WATCHES\n"));
    assert_non_null(strstr(narrow.s, "\xc3\xa4..\n"));
    assert_non_null(strstr(wide.s, "SERVER  MODE"));
    assert_non_null(strstr(wide.s, name.s));
    string_fini(&name);
    string_fini(&narrow);
    string_fini(&wide);
    table_fini(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_very_long_name_costs_no_column),
        cmocka_unit_test(all_of_it_where_there_is_room),
        cmocka_unit_test(columns_go_by_their_rank),
        cmocka_unit_test(names_are_shortened_last),
        cmocka_unit_test(colours_take_no_room),
        cmocka_unit_test(the_width_comes_from_the_environment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

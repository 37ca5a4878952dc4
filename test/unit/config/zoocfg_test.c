// SPDX-License-Identifier: Apache-2.0
//
// Compares the settings with what Apache's server does with the same lines and properties.
// test/golden/zoocfg/verdicts.txt has its results (`record` explains the file). Each difference
// must have a reason in differences.txt, and each reason there must be needed.
#define _GNU_SOURCE // FNM_EXTMATCH
#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "config/address.h"
#include "config/config.h"
#include "serve/serve_internal.h"

#define FOLDER "test/golden/zoocfg/"

enum { LINE_MAX = 2000, REASONS_MAX = 200 };

static FILE *open_table(const char *name)
{
    FILE *f = fopen(name, "r");
    assert_non_null(f);
    return f;
}

// Returns the next field of a row, or NULL at its end. Replaces \t, \n and \\.
static char *next_field(char **rest)
{
    char *field = strsep(rest, "\t");
    for (char *from = field, *to = field; field && (*to = *from); from++, to++) {
        if (*from == '\\') {
            from++;
            *to = *from == 't' ? '\t' : *from == 'n' ? '\n' : *from;
        }
    }
    return field;
}

// ---- intended differences

// Patterns of fnmatch() with FNM_EXTMATCH, and the reason.
enum { DIFF_SETTING, DIFF_VALUE, DIFF_APACHE, DIFF_REEVE, DIFF_REASON, DIFF_FIELDS };

static struct {
    char line[LINE_MAX];
    char *field[DIFF_FIELDS];
    bool needed;
} reasons[REASONS_MAX];
static size_t reasons_n;

static int read_reasons(void **state)
{
    (void)state;
    FILE *f = open_table(FOLDER "differences.txt");
    while (fgets(reasons[reasons_n].line, LINE_MAX, f)) {
        char *rest = reasons[reasons_n].line;
        rest[strcspn(rest, "\n")] = '\0';
        if (*rest == '#' || !*rest) {
            continue;
        }
        for (int i = 0; i < DIFF_FIELDS; i++) {
            reasons[reasons_n].field[i] = strsep(&rest, "\t");
            assert_non_null(reasons[reasons_n].field[i]);
        }
        assert_true(++reasons_n < REASONS_MAX);
    }
    fclose(f);
    return 0;
}

static bool is_on_purpose(const char *const difference[DIFF_REASON])
{
    for (size_t i = 0; i < reasons_n; i++) {
        bool fits = true;
        for (int k = 0; k < DIFF_REASON; k++) {
            fits = fits && fnmatch(reasons[i].field[k], difference[k], FNM_EXTMATCH) == 0;
        }
        if (fits) {
            reasons[i].needed = true;
            return true;
        }
    }
    return false;
}

// ---- the result of Reeve

static const char *bare(const char *name)
{
    return strncmp(name, "zookeeper.", 10) == 0 ? name + 10 : name;
}

// Configures a member of an ensemble, because some settings exist only there. Leaves out the line
// of the tested key.
static void put_needed(const char *place, const char *name, struct buf *b)
{
    static const char *const lines[] = {
        "dataDir=@/data",
        "clientPort=0",
        "initLimit=10",
        "syncLimit=5",
        "standaloneEnabled=false",
        "server.1=127.0.0.1:2888:3888",
    };
    size_t n = strcmp(place, "property") == 0 ? 0 : strlen(name);
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (n == 0 || strncmp(lines[i], name, n) != 0 || lines[i][n] != '=') {
            buf_fmt(b, "%s\n", lines[i]);
        }
    }
    if (strcmp(bare(name), "enforce.auth.enabled") == 0) {
        buf_fmt(b, "enforce.auth.schemes=digest\n");
    }
}

// The result is "refused" or the value in force.
static void ask(const char *place, const char *name, const char *value, struct buf *verdict)
{
    struct config c;
    struct buf text = {0}, say = {0}, why = {0};
    config_init(&c);
    put_needed(place, name, &text);
    if (strcmp(place, "line") == 0) {
        buf_fmt(&text, "%s=%s\n", name, value);
    }
    enum err e = config_parse(&c, "zoo.cfg", buf_slice(&text), &say, &why);
    if (e == ERR_OK && strcmp(place, "property") == 0) {
        e = config_set_property(&c, slice_str(name), slice_str(value), &why);
        e = e == ERR_NOTFOUND ? ERR_OK : e;
    }
    e = e ? e : config_finish(&c, &say, &why);
    buf_clear(verdict);
    if (e) {
        buf_fmt(verdict, "refused");
    } else if (!config_get(&c, slice_str(bare(name)), verdict)) {
        buf_fmt(verdict, "started");
    }
    buf_put_u8(verdict, 0);
    config_fini(&c);
    buf_fini(&text);
    buf_fini(&say);
    buf_fini(&why);
}

// ---- equal results

static bool has_word(const char *list, const char *word, size_t n)
{
    for (const char *w = list; *w; w += strcspn(w, ",")) {
        w += strspn(w, ", ");
        if (strncmp(w, word, n) == 0 && strchr(", ", w[n])) {
            return true;
        }
    }
    return false;
}

static bool has_all_words(const char *list, const char *words)
{
    for (const char *w = words + strspn(words, ", "); *w; w += strspn(w, ", ")) {
        size_t n = strcspn(w, ", ");
        if (!has_word(list, w, n)) {
            return false;
        }
        w += n;
    }
    return true;
}

static bool same(const char *key, const char *apache, const char *reeve)
{
    if (strcasecmp(apache, reeve) == 0 || (strcmp(apache, "nothing") == 0 && !*reeve)) {
        return true;
    }
    if (strcmp(apache, "refused") == 0 || strcmp(reeve, "refused") == 0) {
        return false;
    }
    if (strcmp(apache, "started") == 0 || strcmp(reeve, "started") == 0) {
        return true;
    }
    if (strcmp(key, "4lw.commands.whitelist") == 0) {
        return word_whitelist(apache, false) == word_whitelist(reeve, false);
    }
    if (strcmp(key, "enforce.auth.schemes") == 0 || strcmp(key, "ensembleAuthName") == 0) {
        return has_all_words(apache, reeve) && has_all_words(reeve, apache);
    }
    if (strcmp(key, "clientPortAddress") == 0) {
        struct net_addr a = {0}, r = {0};
        return address_parse(slice_str(apache), &a) && address_parse(slice_str(reeve), &r) &&
               address_equal(&a, &r);
    }
    char *a_end, *r_end;
    double a = strtod(apache, &a_end), r = strtod(reeve, &r_end);
    return a_end > apache && r_end > reeve && !*a_end && !*r_end && a == r;
}

// ---- the tests

static size_t compared, wrong;

static void compare(const char *place, const char *name, const char *apache, const char *value)
{
    struct buf reeve = {0}, setting = {0};
    ask(place, name, value, &reeve);
    const char *got = (const char *)reeve.p;
    buf_fmt(&setting, "%s%s", strcmp(place, "property") == 0 ? "-D" : "", name);
    buf_put_u8(&setting, 0);
    const char *shown = strcmp(place, "unset") == 0 ? "(unset)" : value;
    compared++;
    if (!same(bare(name), apache, got) &&
        !is_on_purpose((const char *const[]){(const char *)setting.p, shown, apache, got})) {
        wrong++;
        print_error("%s\t%s\t%s\t%s\n", setting.p, shown, apache, got);
    }
    buf_fini(&reeve);
    buf_fini(&setting);
}

static void each_value_has_the_effect_that_it_has_on_apache(void **state)
{
    (void)state;
    char line[LINE_MAX];
    FILE *f = open_table(FOLDER "verdicts.txt");
    while (fgets(line, sizeof(line), f)) {
        char *rest = line;
        assert_non_null(strchr(line, '\n'));
        line[strcspn(line, "\n")] = '\0';
        const char *place = next_field(&rest), *name = next_field(&rest);
        const char *apache = next_field(&rest);
        for (const char *value; (value = next_field(&rest));) {
            compare(place, name, apache, value);
        }
    }
    fclose(f);
    assert_true(compared > 5000);
    if (wrong) {
        fail_msg("%zu settings have another effect (setting, value, Apache, Reeve)", wrong);
    }
}

static void each_reason_is_needed(void **state)
{
    (void)state;
    for (size_t i = 0; i < reasons_n; i++) {
        if (!reasons[i].needed) {
            fail_msg("differences.txt: %s %s: there is no such difference", reasons[i].field[0],
                     reasons[i].field[1]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_value_has_the_effect_that_it_has_on_apache),
        cmocka_unit_test(each_reason_is_needed),
    };
    return cmocka_run_group_tests(tests, read_reasons, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// A whole zoo.cfg: repeated keys, lines that Apache's server ignores, the sources of settings, text
// encodings and line ends.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "config/config.h"
#include "limits.h"

struct world {
    struct config c;
    struct buf warnings, why;
};

static struct world w;

static int setup(void **state)
{
    (void)state;
    config_init(&w.c);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    config_fini(&w.c);
    buf_fini(&w.warnings);
    buf_fini(&w.why);
    return 0;
}

static const char *text_of(struct buf *b)
{
    buf_put_u8(b, 0);
    b->n--;
    return (const char *)b->p;
}

static void parse_bytes(struct slice text, enum err want, const char *warnings, const char *why)
{
    config_fini(&w.c);
    config_init(&w.c);
    buf_clear(&w.warnings);
    buf_clear(&w.why);
    assert_int_equal(config_parse(&w.c, "zoo.cfg", text, &w.warnings, &w.why), want);
    assert_string_equal(text_of(&w.warnings), warnings);
    assert_string_equal(text_of(&w.why), why);
}

static void parse(const char *text, const char *warnings)
{
    parse_bytes(slice_str(text), ERR_OK, warnings, "");
}

static void test_only_the_last_line_of_a_key_is_read(void **state)
{
    (void)state;
    parse("tickTime=abc\nsnapCount=5\ntickTime=2000\n", "");
    assert_int_equal(w.c.tick_ms, 2000);
    parse_bytes(SLICE_LIT("tickTime=2000\n\ntickTime=abc\n"), ERR_INVALID, "",
                "zoo.cfg:3: tickTime=abc: must be a whole number of milliseconds from 1 to "
                "2147483647");
}

static void test_the_prefix_takes_access_and_durability_away(void **state)
{
    (void)state;
    parse("zookeeper.skipACL=yes\nzookeeper.forceSync=no\nzookeeper.sslQuorum=true\n",
          "zoo.cfg:1: zookeeper.skipACL=yes: has no effect, as on Apache's server; if it should "
          "have one, write skipACL=yes\n"
          "zoo.cfg:2: zookeeper.forceSync=no: has no effect, as on Apache's server; if it should "
          "have one, write forceSync=no\n"
          "zoo.cfg:3: zookeeper.sslQuorum=true: has no effect, as on Apache's server; if it "
          "should have one, write sslQuorum=true\n");
    assert_false(w.c.skip_acl);
    assert_true(w.c.force_sync);
    assert_int_equal(w.c.refuse.n, 0);
}

static void test_other_keys_keep_the_prefix(void **state)
{
    (void)state;
    parse("zookeeper.snapCount=7\n",
          "zoo.cfg:1: zookeeper.snapCount=7: Apache's server ignores this line; write "
          "snapCount=7\n");
    assert_int_equal(w.c.snap_count, 7);
    parse("snapCount=8\nzookeeper.snapCount=7\n",
          "zoo.cfg:2: zookeeper.snapCount=7: Apache's server ignores this line; write "
          "snapCount=7\n");
    assert_int_equal(w.c.snap_count, 8);
}

static void set(enum err want, const char *key, const char *value)
{
    assert_int_equal(config_set(&w.c, slice_str(key), slice_str(value), &w.why), want);
}

static void set_property(enum err want, const char *property, const char *value)
{
    enum err e = config_set_property(&w.c, slice_str(property), slice_str(value), &w.why);
    assert_int_equal(e, want);
}

// A line of zoo.cfg replaces the Java property, except for properties that no line can set.
static void test_the_highest_place_counts(void **state)
{
    (void)state;
    parse("snapCount=8\njute.maxbuffer=5000\n", "");
    set_property(ERR_OK, "zookeeper.snapCount", "9");
    set_property(ERR_OK, "jute.maxbuffer", "6000");
    assert_int_equal(w.c.snap_count, 8);
    assert_int_equal(w.c.frame_max, 6000);
    set(ERR_OK, "snapCount", "10");
    set(ERR_OK, "zookeeper.jute.maxbuffer", "7000");
    set_property(ERR_OK, "jute.maxbuffer", "6000");
    assert_int_equal(w.c.snap_count, 10);
    assert_int_equal(w.c.frame_max, 7000);
}

static void test_properties_have_exact_names(void **state)
{
    (void)state;
    set_property(ERR_OK, "zookeeper.skipACL", "yes");
    assert_true(w.c.skip_acl);
    // Apache reads the property with Boolean.parseBoolean.
    set_property(ERR_OK, "zookeeper.multiAddress.enabled", "yes");
    assert_false(w.c.multi_address);
    set_property(ERR_OK, "fsync.warningthresholdms", "7");
    set_property(ERR_OK, "zookeeper.fsync.warningthresholdms", "8");
    assert_int_equal(w.c.fsync_warn_ms, 8);
    set_property(ERR_OK, "readonlymode.enabled", "true");
    assert_true(w.c.read_only);
    set_property(ERR_OK, "zookeeper.ssl.keyStore.location", "/k");
    assert_string_equal(w.c.ssl_key_store, "/k");
    set_property(ERR_NOTFOUND, "forceSync", "no");
    set_property(ERR_NOTFOUND, "zookeeper.jute.maxbuffer", "5000");
    set_property(ERR_NOTFOUND, "zookeeper.clientPort", "1");
    set_property(ERR_NOTFOUND, "zookeeper.server.1", "a:1:2");
    set_property(ERR_NOTFOUND, "user.home", "/");
    assert_true(w.c.force_sync);
    assert_int_equal(w.c.client_port, 2181);
}

static void test_line_ends(void **state)
{
    (void)state;
    parse("clientPort=1\r\ntickTime=2\r\n", "");
    assert_int_equal(w.c.client_port, 1);
    parse("#x\rclientPort=3\rtickTime=4", "");
    assert_int_equal(w.c.client_port, 3);
    assert_int_equal(w.c.tick_ms, 4);
}

static void test_byte_order_mark(void **state)
{
    (void)state;
    parse("\xef\xbb\xbf"
          "clientPort=2182\ntickTime=5\n",
          "zoo.cfg:1: a byte-order mark stands before clientPort, so Apache's server ignores this "
          "line; save the file without the mark\n");
    assert_int_equal(w.c.client_port, 2182);
    parse("\xef\xbb\xbf# a comment\nclientPort=2183\n", "");
    assert_int_equal(w.c.client_port, 2183);
    parse("\xef\xbb\xbf", "");
}

static void test_foreign_encodings(void **state)
{
    (void)state;
    const char *utf16 = "zoo.cfg: is in UTF-16; save it as UTF-8 (iconv -f UTF-16 -t UTF-8)";
    parse_bytes(SLICE_LIT("\xff\xfe"
                          "a\0=\0"
                          "1\0"),
                ERR_UNSUPPORTED, "", utf16);
    parse_bytes(SLICE_LIT("\xfe\xff\0a\0=\0"
                          "1"),
                ERR_UNSUPPORTED, "", utf16);
    parse_bytes(SLICE_LIT("a\0=\0"
                          "1\0"),
                ERR_UNSUPPORTED, "", utf16);
    parse_bytes(SLICE_LIT("\0a\0=\0"
                          "1"),
                ERR_UNSUPPORTED, "", utf16);
    parse_bytes(SLICE_LIT("\xff\xfe\0\0a\0\0\0"), ERR_UNSUPPORTED, "",
                "zoo.cfg: is in UTF-32; save it as UTF-8 (iconv -f UTF-32 -t UTF-8)");
    parse_bytes(SLICE_LIT("\x7f"
                          "ELF\2\1\1\0\0\0"),
                ERR_UNSUPPORTED, "", "zoo.cfg: holds binary data; it must be a text file");
}

static void test_many_unknown_keys(void **state)
{
    (void)state;
    struct buf text = {0};
    for (int i = 0; i < 30000; i++) {
        buf_fmt(&text, "%05d some line of a log\n", i);
    }
    buf_fmt(&text, "tickTime=700\n");
    assert_int_equal(config_parse(&w.c, "f", buf_slice(&text), &w.warnings, &w.why), ERR_OK);
    const char *last = "f:20: unknown key 00019 (ignored)\n"
                       "f: 29980 more unknown keys; is it a configuration file?\n";
    assert_string_equal(text_of(&w.warnings) + w.warnings.n - strlen(last), last);
    assert_int_equal(w.c.tick_ms, 700);
    buf_fini(&text);
}

static void test_limits(void **state)
{
    (void)state;
    struct buf b = {0};
    buf_put(&b, "a=1\nb=", 6);
    memset(buf_reserve(&b, LIMIT_CONFIG_LINE), 'x', LIMIT_CONFIG_LINE);
    parse_bytes(buf_slice(&b), ERR_LIMIT, "", "zoo.cfg:2: the line is longer than 4096 bytes");
    buf_clear(&b);
    for (int i = 0; i < 100000; i++) { // one line without a line end
        buf_put(&b, "x\\\n", 3);
    }
    parse_bytes(buf_slice(&b), ERR_LIMIT, "", "zoo.cfg:1: the line is longer than 4096 bytes");
    memset(buf_reserve(&b, LIMIT_CONFIG_FILE), '\n', LIMIT_CONFIG_FILE);
    parse_bytes(buf_slice(&b), ERR_LIMIT, "",
                "zoo.cfg: longer than 1048576 bytes; is it a configuration file?");
    buf_clear(&b);
    while (b.n < LIMIT_CONFIG_FILE - 16) { // the same key as often as it fits
        buf_put(&b, "tickTime=7\n", 11);
    }
    parse_bytes(buf_slice(&b), ERR_OK, "", "");
    assert_int_equal(w.c.tick_ms, 7);
    buf_fini(&b);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_only_the_last_line_of_a_key_is_read),
        CASE(test_the_prefix_takes_access_and_durability_away),
        CASE(test_other_keys_keep_the_prefix),
        CASE(test_the_highest_place_counts),
        CASE(test_properties_have_exact_names),
        CASE(test_line_ends),
        CASE(test_byte_order_mark),
        CASE(test_foreign_encodings),
        CASE(test_many_unknown_keys),
        CASE(test_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

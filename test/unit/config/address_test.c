// SPDX-License-Identifier: Apache-2.0
//
// Parses addresses as people write them, and formats them for messages.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "config/address.h"

static void expect(const char *text, const char *want)
{
    struct net_addr at = {.port = 2181};
    struct buf b = {0};
    if (address_parse(slice_str(text), &at)) {
        address_fmt(&at, &b);
    }
    buf_put_u8(&b, 0);
    assert_string_equal((const char *)b.p, want);
    assert_int_equal(at.port, 2181);
    buf_fini(&b);
}

static void parses_and_formats(void **state)
{
    (void)state;
    expect("10.0.0.1", "10.0.0.1:2181");
    expect("0.0.0.0", "every address, port 2181");
    expect("::", "every address, port 2181");
    expect("[::]", "every address, port 2181");
    expect("localhost", "localhost:2181");
    expect("::1", "[::1]:2181");
    expect("[::1]", "[::1]:2181");
    expect("[2001:db8:0:0:1:0:0:1]", "[2001:db8::1:0:0:1]:2181");
    expect("fe80:0:1:0:0:0:0:0", "[fe80:0:1::]:2181");
    expect("1:2:3:4:5:6:7:8", "[1:2:3:4:5:6:7:8]:2181");
    expect("1:0:3:4:5:6:7:8", "[1:0:3:4:5:6:7:8]:2181");
    expect("", ""); // names, or an empty text
    expect("one.example.com", "");
    expect("[10.0.0.1", "");
    expect("10.0.0", "");
    expect("*", "");
}

static bool equal(const char *a, const char *b, uint16_t port)
{
    struct net_addr x = {.port = 2181}, y = {.port = port};
    assert_true(address_parse(slice_str(a), &x));
    assert_true(address_parse(slice_str(b), &y));
    assert_int_equal(address_equal(&x, &y), address_equal(&y, &x));
    return address_equal(&x, &y);
}

static void compares(void **state)
{
    (void)state;
    assert_true(equal("10.0.0.1", "10.0.0.1", 2181));
    assert_false(equal("10.0.0.1", "10.0.0.1", 2182));
    assert_false(equal("10.0.0.1", "10.0.0.2", 2181));
    assert_true(equal("0.0.0.0", "::", 2181));
    assert_false(equal("0.0.0.0", "localhost", 2181));
    assert_true(equal("localhost", "127.0.0.1", 2181));
    assert_true(equal("localhost", "::1", 2181));
    assert_false(equal("127.0.0.1", "::1", 2181));
    assert_false(equal("localhost", "127.0.0.2", 2181));
}

// NET_LOCAL has no address bytes and must never be taken for all addresses.
static void local_is_not_any(void **state)
{
    (void)state;
    assert_false(net_is_any(&(struct net_addr){.family = NET_LOCAL}));
    assert_true(net_is_any(&(struct net_addr){.family = NET_ANY, .ip = {1}}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parses_and_formats),
        cmocka_unit_test(compares),
        cmocka_unit_test(local_is_not_any),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

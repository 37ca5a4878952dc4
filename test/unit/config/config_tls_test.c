// SPDX-License-Identifier: Apache-2.0
//
// Java classes that decide who is trusted stop the start only where a port would use them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "config/config.h"

#define CLIENTS  "secureClientPort=2281\nssl.keyStore.location=/key.pem\n"
#define ENSEMBLE "initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n"
#define BUILT_IN "org.apache.zookeeper.server.auth.X509AuthenticationProvider\n"

static void expect(const char *lines, enum err result)
{
    struct config c;
    struct buf said = {0};
    config_init(&c);
    assert_int_equal(config_parse(&c, "zoo.cfg", slice_str(lines), &said, &said), ERR_OK);
    assert_int_equal(config_set(&c, SLICE_LIT("dataDir"), SLICE_LIT("/d"), &said), ERR_OK);
    if (config_finish(&c, &said, &said) != result) {
        fail_msg("%s: %.*s", lines, SLICE_ARG(buf_slice(&said)));
    }
    buf_fini(&said);
    config_fini(&c);
}

static void the_built_in_provider_is_accepted(void **state)
{
    (void)state;
    expect(CLIENTS "ssl.authProvider=x509\n", ERR_OK);
    expect(CLIENTS "ssl.authProvider=\nssl.context.supplier.class=\n", ERR_OK);
    expect(CLIENTS "ssl.authProvider=" BUILT_IN, ERR_OK);
    expect(CLIENTS "authProvider.x509=" BUILT_IN, ERR_OK);
    expect(CLIENTS "ssl.authProvider=tls\nauthProvider.tls=" BUILT_IN, ERR_OK);
}

static void a_class_that_no_port_uses_is_ignored(void **state)
{
    (void)state;
    expect("ssl.authProvider=own\nssl.context.supplier.class=a.B\n", ERR_OK);
    expect(CLIENTS ENSEMBLE "ssl.quorum.context.supplier.class=a.B\n", ERR_OK);
    expect("sslQuorum=true\nssl.quorum.context.supplier.class=a.B\n", ERR_OK);
    expect(ENSEMBLE "sslQuorum=true\nssl.context.supplier.class=a.B\n", ERR_OK);
    expect(CLIENTS "zookeeper.ssl.authProvider=own\n", ERR_OK);
}

static void a_class_that_a_port_uses_stops_the_start(void **state)
{
    (void)state;
    expect(CLIENTS "ssl.authProvider=own\nauthProvider.own=a.B\n", ERR_UNSUPPORTED);
    expect(CLIENTS "ssl.authProvider=own\n", ERR_UNSUPPORTED);
    expect(CLIENTS "authProvider.x509=a.B\n", ERR_UNSUPPORTED);
    expect(CLIENTS "ssl.context.supplier.class=a.B\n", ERR_UNSUPPORTED);
    expect(ENSEMBLE "sslQuorum=true\nssl.quorum.context.supplier.class=a.B\n", ERR_UNSUPPORTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_built_in_provider_is_accepted),
                                       cmocka_unit_test(a_class_that_no_port_uses_is_ignored),
                                       cmocka_unit_test(a_class_that_a_port_uses_stops_the_start)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

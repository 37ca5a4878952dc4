// SPDX-License-Identifier: Apache-2.0
//
// Instances as JSON: Curator's bytes, payloads of every kind, and everything hostile.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "reeve/discovery.h"
#include "test/support/client_rig.h"

#include <cmocka.h>

// What Curator 5.4's JsonInstanceSerializer wrote.
static const char curator_full[] =
    "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"10.0.0.1\",\"port\":80,\"sslPort\":null,"
    "\"payload\":null,\"registrationTimeUTC\":1234567890123,\"serviceType\":\"DYNAMIC\","
    "\"uriSpec\":"
    "{\"parts\":[{\"value\":\"scheme\",\"variable\":true},{\"value\":\"://\",\"variable\":false},"
    "{\"value\":\"address\",\"variable\":true},{\"value\":\":\",\"variable\":false},{\"value\":"
    "\"port\",\"variable\":true},{\"value\":\"/x\",\"variable\":false}]}}";
static const char curator_text[] =
    "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"10.0.0.1\",\"port\":80,\"sslPort\":null,"
    "\"payload\":\"h\xc3\xa9\\\"llo / \xe2\x80\xa8 \\u0001 \x7f\","
    "\"registrationTimeUTC\":1234567890123,\"serviceType\":\"PERMANENT\",\"uriSpec\":null}";
static const char curator_map[] =
    "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"10.0.0.1\",\"port\":80,\"sslPort\":null,"
    "\"payload\":{\"@class\":\"java.util.LinkedHashMap\",\"weight\":\"5\",\"z\":\"1\"},"
    "\"registrationTimeUTC\":1234567890123,\"serviceType\":\"DYNAMIC\",\"uriSpec\":null}";
static const char curator_wide[] =
    "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"h\xc3\xa9\\uD83D\\uDE00\",\"port\":80,"
    "\"sslPort\":null,\"payload\":null,\"registrationTimeUTC\":1234567890123,"
    "\"serviceType\":\"DYNAMIC\",\"uriSpec\":null}";
static const char curator_disabled[] =
    "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"10.0.0.1\",\"port\":80,\"sslPort\":null,"
    "\"payload\":null,\"registrationTimeUTC\":1234567890123,\"serviceType\":\"STATIC\","
    "\"uriSpec\":null,\"enabled\":false}";

// Payloads that Curator 5.4 with Jackson 2.14 wrote: a Java object, and single values.
static const char *const curator_payloads[] = {
    "{\"@class\":\"shop.Offer\",\"big\":9223372036854775807,\"huge\":18446744073709551616,"
    "\"dec\":12345678901234567890.123456789012345678901234567890,\"exp\":1E+400,\"d\":0.1,"
    "\"nan\":\"NaN\",\"nul\":\"a\\u0000b\",\"none\":null,\"bytes\":\"AQID\","
    "\"m\":{\"k\\u0000ey\":1,\"x\":null},\"l\":[1,2],\"sur\":\"\\uD83D\\uDE00\",\"slash\":\"a/b\"}",
    "\"a\\u0000b\"",
    "5",
    "1.0E300",
    "[\"java.math.BigInteger\",1180591620717411303424]",
    "[\"java.util.ArrayList\",[1,\"x\",null]]",
    "[\"[B\",\"AQI=\"]",
    "\"x\\uD800y\""};

static const struct reeve_instance plain = {.name = "svc",
                                            .id = "id-1",
                                            .address = "10.0.0.1",
                                            .port = 80,
                                            .registration_time_ms = 1234567890123};

static void expect_text(struct reeve *zk, const struct reeve_instance *i, const char *want)
{
    char *text;
    assert_int_equal(reeve_instance_encode(zk, i, &text), REEVE_OK);
    assert_string_equal(text, want);
    reeve_realloc(zk, text, 0);
}

static void writes_curators_bytes(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    struct reeve_instance i = plain;
    i.uri_spec = "{scheme}://{address}:{ port }/x";
    expect_text(zk, &i, curator_full);
    i = plain;
    i.payload = "\"h\xc3\xa9\\\"llo / \xe2\x80\xa8 \\u0001 \x7f\"";
    i.type = REEVE_SERVICE_PERMANENT;
    expect_text(zk, &i, curator_text);
    i = plain;
    const struct reeve_pair pairs[] = {{"weight", "5"}, {"z", "1"}};
    i.metadata = pairs;
    i.metadata_n = 2;
    expect_text(zk, &i, curator_map);
    i = plain;
    i.address = "h\xc3\xa9\xf0\x9f\x98\x80";
    expect_text(zk, &i, curator_wide);
    i = plain;
    i.type = REEVE_SERVICE_STATIC;
    i.disabled = true;
    expect_text(zk, &i, curator_disabled);
    crig_free(&w);
}

static const struct reeve_instance *decode(struct reeve *zk, const char *text)
{
    const struct reeve_instance *i;
    assert_int_equal(reeve_instance_decode(zk, text, strlen(text), &i), REEVE_OK);
    return i;
}

// What was read is written as it was.
static void reads_what_it_writes(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    const char *texts[] = {curator_full, curator_text, curator_map, curator_disabled};
    for (size_t t = 0; t < 4; t++) {
        const struct reeve_instance *i = decode(zk, texts[t]);
        expect_text(zk, i, texts[t]);
        const struct reeve_instance *more = reeve_instance_keep(i);
        reeve_instance_release(&i);
        assert_null(i);
        assert_string_equal(more->name, "svc");
        reeve_instance_release(&more);
    }
    const struct reeve_instance *i = decode(zk, curator_full);
    char uri[64];
    assert_int_equal(reeve_instance_uri(i, uri, sizeof(uri)), 20);
    assert_string_equal(uri, "http://10.0.0.1:80/x");
    assert_int_equal(reeve_instance_uri(i, uri, 8), 20);
    assert_string_equal(uri, "http://");
    reeve_instance_release(&i);
    crig_free(&w);
}

static void fills_in_uris(void **state)
{
    (void)state;
    struct reeve_instance i = plain;
    char uri[200];
    i.ssl_port = 443;
    i.uri_spec =
        "{scheme}|{name}|{id}|{ssl-port}|{registration-time-utc}|{service-type}|{[}{]}|{no}{}";
    reeve_instance_uri(&i, uri, sizeof(uri));
    assert_string_equal(uri, "https|svc|id-1|443|1234567890123|dynamic|{}|");
    i.uri_spec = NULL;
    assert_int_equal(reeve_instance_uri(&i, uri, sizeof(uri)), 0);
    assert_string_equal(uri, "");
}

static void reads_payloads(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    const struct reeve_instance *i =
        decode(zk, "{\"name\":\"s\",\"id\":\"i\",\"port\":\"80\",\"sslPort\":443.7,\"extra\":[],"
                   "\"payload\":{\"@class\":\"x.Y\",\"t\":\"text\",\"n\":-7,\"f\":0.5,\"b\":true,"
                   "\"o\":{\"deep\":1},\"metadata\":{\"m\":\"1\"}}} trailing");
    assert_int_equal(i->port, 80);
    assert_int_equal(i->ssl_port, 443);
    assert_null(i->address);
    assert_string_equal(reeve_instance_get(i, "t"), "text");
    assert_string_equal(reeve_instance_get(i, "n"), "-7");
    assert_string_equal(reeve_instance_get(i, "f"), "0.5");
    assert_string_equal(reeve_instance_get(i, "b"), "true");
    assert_string_equal(reeve_instance_get(i, "m"), "1");
    assert_null(reeve_instance_get(i, "o"));
    assert_null(reeve_instance_get(i, "@class"));
    assert_int_equal(i->metadata_n, 5);
    reeve_instance_release(&i);
    i = decode(zk, "{}"); // as Curator: an instance without a name
    assert_string_equal(i->name, "");
    assert_false(i->disabled);
    reeve_instance_release(&i);
    crig_free(&w);
}

static void refuses_bad_json(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",
        "null",
        "[]",
        "7",
        "\"x\"",
        "{",
        "{\"name\":",
        "{\"id\":[]}",
        "{\"address\":{}}",
        "{\"port\":\"x\"}",
        "{\"port\":2147483648}",
        "{\"port\":1e300}",
        "{\"port\":true}",
        "{\"sslPort\":[1]}",
        "{\"registrationTimeUTC\":\"now\"}",
        "{\"registrationTimeUTC\":99999999999999999999}",
        "{\"serviceType\":\"WHAT\"}",
        "{\"serviceType\":4}",
        "{\"serviceType\":-1}",
        "{\"serviceType\":\"\"}",
        "{\"uriSpec\":7}",
        "{\"uriSpec\":{\"parts\":7}}",
        "{\"uriSpec\":{\"parts\":[7]}}",
        "{\"uriSpec\":{\"parts\":[{\"value\":{}}]}}",
        "{\"uriSpec\":{\"parts\":[{\"value\":\"x\",\"variable\":\"x\"}]}}",
        "{\"enabled\":\"no\"}",
        "{\"name\":\"\xff\"}",
        "{\"name\":\"a\\u0000b\"}",
        "{\"name\":\"\\ud800\"}"};
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    const struct reeve_instance *i;
    for (size_t t = 0; t < sizeof(bad) / sizeof(*bad); t++) {
        assert_int_equal(reeve_instance_decode(zk, bad[t], strlen(bad[t]), &i), REEVE_MALFORMED);
        assert_null(i);
    }
    assert_int_equal(reeve_instance_decode(zk, NULL, 0, &i), REEVE_MALFORMED);
    // Deeper than any parser's stack, and larger than any instance.
    size_t n = 5 << 20;
    char *big = malloc(n);
    memset(big, '[', n);
    assert_int_equal(reeve_instance_decode(zk, big, 100000, &i), REEVE_MALFORMED);
    memset(big, ' ', n);
    memcpy(big, "{}", 2);
    assert_int_equal(reeve_instance_decode(zk, big, n, &i), REEVE_MALFORMED);
    free(big);
    // Every cut of a good one.
    for (size_t cut = 0; cut + 1 < sizeof(curator_full) - 1; cut++) {
        assert_int_equal(reeve_instance_decode(zk, curator_full, cut, &i), REEVE_MALFORMED);
    }
    crig_free(&w);
}

static void keeps_payloads_as_they_are(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    for (size_t k = 0; k < sizeof(curator_payloads) / sizeof(*curator_payloads); k++) {
        char text[1024];
        snprintf(text, sizeof(text),
                 "{\"name\":\"svc\",\"id\":\"id-1\",\"address\":\"10.0.0.1\",\"port\":80,"
                 "\"sslPort\":null,\"payload\":%s,\"registrationTimeUTC\":5,"
                 "\"serviceType\":\"DYNAMIC\",\"uriSpec\":null}",
                 curator_payloads[k]);
        const struct reeve_instance *i = decode(zk, text);
        assert_string_equal(i->payload, curator_payloads[k]);
        expect_text(zk, i, text);
        if (k == 0) {
            assert_string_equal(reeve_instance_get(i, "huge"), "18446744073709551616");
            assert_string_equal(reeve_instance_get(i, "d"), "0.1");
            assert_string_equal(reeve_instance_get(i, "exp"), "1E+400");
            assert_string_equal(reeve_instance_get(i, "sur"), "\xF0\x9F\x98\x80");
            assert_null(reeve_instance_get(i, "nul")); // C has no such string
            assert_null(reeve_instance_get(i, "none"));
        }
        reeve_instance_release(&i);
    }
    crig_free(&w);
}

// What Curator's reader makes of unusual members.
static void reads_members_as_curator_does(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    const struct reeve_instance *i =
        decode(zk, "\xEF\xBB\xBF{\"name\":\"first\",\"n\\u0061me\":7,\"id\":true,"
                   "\"port\":\" 80 \",\"sslPort\":\"\",\"serviceType\":1,\"enabled\":\"false\","
                   "\"registrationTimeUTC\":1e3,\"uriSpec\":\"{address}/x\","
                   "\"unknown\":18446744073709551616}");
    assert_string_equal(i->name, "7");
    assert_string_equal(i->id, "true");
    assert_int_equal(i->port, 80);
    assert_int_equal(i->ssl_port, 0);
    assert_int_equal(i->type, REEVE_SERVICE_STATIC);
    assert_int_equal(i->registration_time_ms, 1000);
    assert_string_equal(i->uri_spec, "{address}/x");
    assert_true(i->disabled);
    reeve_instance_release(&i);
    i = decode(zk, "{\"enabled\":null,\"serviceType\":null,\"port\":null,\"address\":null}");
    assert_true(i->disabled);
    assert_null(i->address);
    reeve_instance_release(&i);
    crig_free(&w);
}

static void decoding_may_lack_memory(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct reeve *zk = crig_client(w, NULL);
    const struct reeve_instance *i = NULL;
    enum reeve_error e = REEVE_NO_MEMORY;
    size_t n = 0;
    while (e == REEVE_NO_MEMORY) {
        assert_null(i);
        crig_fail_alloc(w, ++n, 1);
        e = reeve_instance_decode(zk, curator_map, sizeof(curator_map) - 1, &i);
    }
    assert_int_equal(e, REEVE_OK);
    assert_true(n > 4);
    crig_fail_alloc(w, 0, 0);
    reeve_instance_release(&i);
    crig_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_curators_bytes),
        cmocka_unit_test(reads_what_it_writes),
        cmocka_unit_test(fills_in_uris),
        cmocka_unit_test(reads_payloads),
        cmocka_unit_test(refuses_bad_json),
        cmocka_unit_test(keeps_payloads_as_they_are),
        cmocka_unit_test(reads_members_as_curator_does),
        cmocka_unit_test(decoding_may_lack_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

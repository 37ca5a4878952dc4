// SPDX-License-Identifier: Apache-2.0
//
// The znodes of delegation tokens, as Kafka's releases and mistaken operators write them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/znodes/znodes.h"
#include "broker/metadata/token.h"

#define OWNER "'owner':'User%3Aa+b',"
#define TIMES "'issueTimestamp':1,'maxTimestamp':9223372036854775807,"
#define REST  "'expiryTimestamp':2,'tokenId':'t'}"

// The text has ' for ".
static bool read_znode(const char *text, struct arena *mem, struct token_record *to)
{
    char *json = arena_fmt(mem, "%s", text);
    for (char *c = json; (c = strchr(c, '\''));) {
        *c = '"';
    }
    struct kcluster_topic t = {.name = SLICE_LIT(KTOKEN_FOLDER "t")};
    return kznode_get_token(slice_str(json), mem, &t) && ktoken_read(&t, mem, to);
}

static void earlier_releases_have_no_requester(void **state)
{
    (void)state;
    struct arena mem = {0};
    struct token_record t = {0};
    assert_true(read_znode("{'version':1,'renewers':['User%3A%2C','User%3Ar']," OWNER TIMES REST,
                           &mem, &t));
    assert_true(slice_eq_str(t.owner, "User:a b"));
    assert_true(slice_eq(t.requester, t.owner));
    assert_int_equal(t.renewers_n, 2);
    assert_true(ktoken_may_renew(&t, SLICE_LIT("User:,")));
    assert_int_equal(ktoken_end_ms(&t), 2);
    assert_int_equal(ktoken_expiry_after(&t, 5, INT64_MAX), INT64_MAX);
    arena_fini(&mem);
}

static void a_time_that_has_overflowed_is_past(void **state)
{
    (void)state;
    struct arena mem = {0};
    struct token_record t = {0};
    assert_true(
        read_znode("{'renewers':[]," OWNER TIMES "'expiryTimestamp':-7,'tokenId':'t'}", &mem, &t));
    assert_int_equal(ktoken_end_ms(&t), 0);
    arena_fini(&mem);
}

static void malformed_znodes_give_no_token(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "",
        "[]",
        "{" OWNER TIMES REST,
        "{'renewers':[1]," OWNER TIMES REST,
        "{'renewers':[]," TIMES REST,
        "{'renewers':[],'owner':''," TIMES REST,
        "{'renewers':[]," OWNER REST,
        "{'renewers':[]," OWNER TIMES "'expiryTimestamp':2.5,'tokenId':'t'}",
        "{'renewers':[]," OWNER TIMES "'expiryTimestamp':2,'tokenId':'another'}"};
    struct arena mem = {0};
    struct token_record t;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_false(read_znode(cases[i], &mem, &t));
    }
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(earlier_releases_have_no_requester),
        cmocka_unit_test(a_time_that_has_overflowed_is_past),
        cmocka_unit_test(malformed_znodes_give_no_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// The assignments that `consume` makes as the leader of a group.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/operate/manage/assignment.h"

// It subscribes to a and b, and owns the partitions 3, 1, 0, 2 and the absent 9 of a.
static const char owner[] = "\0\1"
                            "\0\0\0\2\0\1b\0\1a"
                            "\xff\xff\xff\xff"
                            "\0\0\0\1\0\1a\0\0\0\5"
                            "\0\0\0\3\0\0\0\1\0\0\0\0\0\0\0\2\0\0\0\11";

// Our member subscribes to a, which has 4 partitions. Other topics have none.
static void divide(const char *protocol, struct slice other, int32_t shares[2])
{
    struct arena a = {0};
    const struct slice topic = SLICE_LIT("a");
    struct join_group_response_member members[] = {
        {.member_id = SLICE_LIT("ours"), .metadata = kassignment_subscribe(&a, &topic, 1)},
        {.member_id = SLICE_LIT("other"), .metadata = other}};
    struct join_group_response r = {
        .protocol_name = slice_str(protocol), .members = members, .members_n = 2};
    struct kassignment_topics topics = kassignment_topics(&a, &r);
    for (int32_t i = 0; i < topics.n; i++) {
        topics.partitions[i] = slice_eq(topics.names[i], topic) ? 4 : 0;
    }
    const struct sync_group_request_assignment *v = kassignment_make(&a, &r, &topics);
    for (int32_t i = 0, n; i < 2; i++) {
        shares[i] = kassignment_decode(&a, v[i].assignment, &n)->partitions_n;
    }
    arena_fini(&a);
}

static void an_owned_partition_is_withheld_until_it_is_given_up(void **state)
{
    (void)state;
    int32_t shares[2];
    divide("cooperative-sticky", slice_of(owner, sizeof(owner) - 1), shares);
    assert_int_equal(shares[0], 0);
    assert_int_equal(shares[1], 2);
}

static void a_damaged_subscription_leaves_no_partition_unread(void **state)
{
    (void)state;
    for (size_t at = 0; at < sizeof(owner); at++) {
        for (int bit = 0; bit <= 8; bit++) {
            uint8_t bytes[sizeof(owner)];
            int32_t shares[2];
            memcpy(bytes, owner, sizeof(owner));
            bytes[at] ^= (uint8_t)(1 << bit);
            divide(bit % 2 ? "range" : "roundrobin", slice_of(bytes, bit < 8 ? sizeof(bytes) : at),
                   shares);
            assert_int_equal(shares[0] + shares[1], 4);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_owned_partition_is_withheld_until_it_is_given_up),
        cmocka_unit_test(a_damaged_subscription_leaves_no_partition_unread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

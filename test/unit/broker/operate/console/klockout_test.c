// SPDX-License-Identifier: Apache-2.0
//
// The warnings before a change of ACLs or users. Its author is ann, and the brokers log in as node.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/operate/console/lockout.h"

#define ACL(type, pattern, name, permission, user, operation, host)        \
    {                                                                      \
        .target = {KACL_##type, KACL_##pattern, SLICE_LIT(name)}, .acl = { \
            SLICE_LIT("User:" user),                                       \
            SLICE_LIT(host),                                               \
            KACL_##operation,                                              \
            KACL_##permission                                              \
        }                                                                  \
    }
#define CLUSTER(...) ACL(CLUSTER, LITERAL, "kafka-cluster", __VA_ARGS__)

static struct ksettings set;
static struct kauth auth = {.set = &set};
static struct arena mem;

static struct klockout begin(const char *super_users, bool everyone)
{
    set = (struct ksettings){.authorizer = "org.apache.StandardAuthorizer",
                             .super_users = arena_fmt(&mem, "%s", super_users),
                             .everyone = everyone};
    set.listeners->sasl = (struct ksasl){
        .is_on = true, .own_mechanism = KSASL_SCRAM_SHA_256, .own.name = SLICE_LIT("node")};
    return (struct klockout){.auth = &auth, .author = {"ann", "10.0.0.1", 0}, .mem = &mem};
}

// NULL: there is no warning.
static void assert_warns(const struct klockout *l, const char *part)
{
    bool has = false;
    for (size_t i = 0; i < l->n && part; i++) {
        has |= strstr(l->warnings[i], part) != NULL;
    }
    if (part ? !has : l->n > 0) {
        fail_msg("expected %s, but got %s", part ? part : "none", l->n ? *l->warnings : "none");
    }
    arena_fini(&mem);
}

static void test_acls(void **state)
{
    (void)state;
    const struct kmanage_acl present[] = {
        CLUSTER(ALLOW, "ann", ALTER, "*"), CLUSTER(ALLOW, "node", ALL, "10.0.0.2"),
        CLUSTER(ALLOW, "node", ALL, "10.0.0.3"), CLUSTER(ALLOW, "CN=b", CLUSTER_ACTION, "*")};
    const struct {
        struct kmanage_acl added;
        int removed;
        const char *warning;
    } cases[] = {
        {.removed = 0, .warning = "You would"},
        {.removed = 1, .warning = "as node, would lose ClusterAction"},
        {.removed = 3, .warning = "as CN=b would"},
        {CLUSTER(ALLOW, "ann", ALL, "10.0.0.0/8"), 0, NULL},
        {CLUSTER(ALLOW, "ann", ALL, "10.0.0.9"), 0, "You would"},
        {CLUSTER(ALLOW, "node", ALL, "*"), 1, NULL},
        {CLUSTER(ALLOW, "CN=b", CLUSTER_ACTION, "10.0.0.9"), 3, "as CN=b would"},
        {CLUSTER(DENY, "bob", ALL, "*"), -1, NULL},
        {CLUSTER(DENY, "ann", DESCRIBE, "*"), -1, "You would"},
        {CLUSTER(DENY, "node", ALTER, "*"), -1, "which this console needs"},
        {CLUSTER(DENY, "node", ALL, "10.0.0.0/24"), -1, "as node, would"},
        {CLUSTER(DENY, "*", CLUSTER_ACTION, "*"), -1, "as CN=b would"},
        {ACL(CLUSTER, PREFIXED, "kafka", DENY, "*", ALL, "*"), -1, "You would"},
        {ACL(TOPIC, LITERAL, "*", DENY, "*", ALL, "*"), -1, NULL},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        bool removes = cases[i].removed >= 0;
        const struct klockout_acls c = {present,
                                        &cases[i].added,
                                        removes ? &present[cases[i].removed] : NULL,
                                        4,
                                        cases[i].added.target.type != 0,
                                        removes};
        struct klockout l = begin("", false);
        klockout_check_acls(&l, &c);
        assert_warns(&l, cases[i].warning);
        l = begin("User:ann;User:node;User:CN=b", false);
        klockout_check_acls(&l, &c);
        assert_warns(&l, NULL);
    }
}

static void test_a_resource_that_is_open_without_acls(void **state)
{
    (void)state;
    const struct kmanage_acl one = CLUSTER(ALLOW, "bob", DESCRIBE, "*");
    static const char *const warnings[] = {"You would", "as node, would", "the first ACL"};
    for (size_t i = 0; i < sizeof(warnings) / sizeof(*warnings); i++) {
        struct klockout l = begin("", true);
        klockout_check_acls(&l, &(struct klockout_acls){.added = &one, .added_n = 1});
        assert_warns(&l, warnings[i]);
    }
    struct klockout l = begin("", true);
    klockout_check_acls(&l, &(struct klockout_acls){&one, NULL, &one, 1, 0, 1});
    assert_warns(&l, "opens it to everybody");
}

static void test_a_group_of_the_brokers(void **state)
{
    (void)state;
    struct kmanage_acl allow = CLUSTER(ALLOW, "", CLUSTER_ACTION, "*");
    struct kmanage_acl deny = CLUSTER(DENY, "", ALL, "*");
    allow.acl.principal = deny.acl.principal = SLICE_LIT("Group:nodes");
    const struct klockout_acls changes[] = {{&allow, NULL, &allow, 1, 0, 1},
                                            {&allow, &deny, NULL, 1, 1, 0}};
    for (size_t i = 0; i < sizeof(changes) / sizeof(*changes); i++) {
        struct klockout l = begin("", false);
        klockout_check_acls(&l, &changes[i]);
        assert_warns(&l, NULL);
        l = begin("", false);
        set.listeners->sasl.own_mechanism = KSASL_OAUTHBEARER;
        klockout_check_acls(&l, &changes[i]);
        assert_warns(&l, "whose token has the group nodes");
    }
}

static void test_users(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"ann", "your own"}, {"node", "The brokers log in"}, {"other", "rights of a broker"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct klockout l = begin("User:ann;User:other", false);
        klockout_check_user(&l, cases[i][0], true);
        assert_warns(&l, cases[i][1]);
    }
    struct klockout l = begin("", false);
    set.listeners->sasl.own_mechanism = KSASL_PLAIN;
    klockout_check_user(&l, "node", true);
    assert_warns(&l, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_acls),
        cmocka_unit_test(test_a_resource_that_is_open_without_acls),
        cmocka_unit_test(test_a_group_of_the_brokers),
        cmocka_unit_test(test_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// The index of a long ACL and the cache of verdicts must agree with the plain scan.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "tree/access.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { LISTS = 300, ENTRIES_MAX = 20, CLIENTS = 12, IDENTITIES_MAX = 3 };

static const char *const entries[][2] = {
    {"world", "anyone"},   {"world", "nobody"},   {"digest", "a:1"},   {"digest", "b:1"},
    {"x509", "a:1"},       {"x509", "CN=a"},      {"sasl", "a"},       {"sasl", "super"},
    {"sasl", "any"},       {"sasl", ""},          {"ip", "10.0.0.1"},  {"ip", "010.0.0.2"},
    {"ip", "10.0.0.9/29"}, {"ip", "10.1.0.0/15"}, {"ip", "0.0.0.0/0"}, {"ip", "::/0"},
    {"ip", "a00:1::/32"},  {"ip", "::1"},         {"ip", "::2/127"},   {"ip", "no address"},
};

static const char *const identities[][2] = {
    {"digest", "a:1"},    {"digest", "c:1"},  {"x509", "CN=a"},    {"sasl", "a"},
    {"sasl", "b"},        {"sasl", "super"},  {"sasl", ""},        {"super", ""},
    {"ip", "10.0.0.1"},   {"ip", "10.0.0.2"}, {"ip", "10.0.0.15"}, {"ip", "10.0.0.16"},
    {"ip", "10.2.0.0"},   {"ip", "::1"},      {"ip", "::3"},       {"ip", "a00:1::5"},
    {"ip", "no address"},
};

static struct zk_id id_of(const char *const text[2])
{
    return (struct zk_id){slice_str(text[0]), slice_str(text[1])};
}

static const struct stored_acl *random_list(struct rng *r, struct acl_table *table)
{
    struct acl v[ENTRIES_MAX];
    struct acl_vec list = {v, (int32_t)rng_below(r, ENTRIES_MAX + 1)};
    for (int32_t i = 0; i < list.n; i++) {
        v[i] = (struct acl){1 << rng_below(r, 6), id_of(entries[rng_below(r, COUNT(entries))])};
    }
    return acl_table_stored(table, acl_table_get(table, &list));
}

static void compare_verdicts(struct acl_rules rules, uint64_t seed)
{
    struct rng r = {seed};
    struct tree *t = tree_new(&(struct tree_config){.acl = rules}, &(struct logger){0});
    struct acl_table *table = acl_table_new(seed);
    const struct stored_acl *lists[LISTS] = {NULL}; // the first one is missing
    struct zk_id ids[CLIENTS][IDENTITIES_MAX];
    struct auth clients[CLIENTS];
    for (size_t i = 1; i < LISTS; i++) {
        lists[i] = random_list(&r, table);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = (struct auth){ids[i], (int32_t)rng_below(&r, IDENTITIES_MAX + 1)};
        for (int32_t k = 0; k < clients[i].n; k++) {
            ids[i][k] = id_of(identities[rng_below(&r, COUNT(identities))]);
        }
    }
    struct verdicts cache = {0};
    for (int i = 0; i < 10000; i++) {
        uint32_t asker = (uint32_t)rng_below(&r, CLIENTS);
        int32_t perms = 1 << rng_below(&r, 5) | (i % 8 ? 0 : PERM_ADMIN);
        struct access q = {lists[rng_below(&r, LISTS)], perms, &clients[asker], asker};
        bool expected = acl_allows(q.acl ? &q.acl->list : NULL, perms, q.who, &rules);
        assert_int_equal(access_allows(t, NULL, q), expected);
        assert_int_equal(access_allows(t, &cache, q), expected);
    }
    verdicts_fini(&cache);
    acl_table_free(&table);
    tree_free(&t);
}

static void verdicts_equal_those_of_the_scan(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct acl_rules rules = {.sasl_enabled = seed % 3 > 0,
                                  .sasl_any_user = seed % 2 ? "any" : NULL,
                                  .skip_acl = seed == 1};
        compare_verdicts(rules, seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(verdicts_equal_those_of_the_scan)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

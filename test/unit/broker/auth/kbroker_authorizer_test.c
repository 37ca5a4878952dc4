// SPDX-License-Identifier: Apache-2.0
//
// Compares the authorizer with a model on random ACLs. The model reads every ACL for every
// decision. It has neither the filter of prefixes nor the cache of verdicts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

#define PICK(rng, of) ((of)[rng_below(rng, sizeof(of) / sizeof(*(of)))])

enum { NAMES = 6, RESOURCES = 4 * NAMES, ACLS_MAX = 20, CHANGES = 500, DECISIONS = 100 };

static const char *const names[NAMES] = {"*", "a", "ab", "abc", "b", "ba"};

struct rule {
    const char *user, *host;
    int8_t operation;
    bool denies;
};

struct resource {
    enum kacl_resource type;
    bool is_prefixed;
    const char *name;
    struct rule rules[ACLS_MAX];
    int32_t rules_n;
};

struct question {
    struct kprincipal who;
    enum kacl_resource type;
    const char *name;
    int8_t operation;
};

static bool matches(const char *pattern, const char *text)
{
    return strcmp(pattern, "*") == 0 || strcmp(pattern, text) == 0;
}

static bool covers(const struct rule *rule, int8_t operation)
{
    static const int8_t also_allows[KACL_OPERATIONS] = {
        [KACL_READ] = KACL_DESCRIBE,
        [KACL_WRITE] = KACL_DESCRIBE,
        [KACL_DELETE] = KACL_DESCRIBE,
        [KACL_ALTER] = KACL_DESCRIBE,
        [KACL_ALTER_CONFIGS] = KACL_DESCRIBE_CONFIGS,
    };
    return rule->operation == KACL_ALL || rule->operation == operation ||
           (!rule->denies && also_allows[rule->operation] == operation);
}

static bool model_allows(const struct resource *all, const struct question *q, bool everyone)
{
    bool has_acls = false, allowed = false, denied = false;
    for (const struct resource *x = all; x < all + RESOURCES; x++) {
        bool is_named = x->is_prefixed ? strncmp(x->name, q->name, strlen(x->name)) == 0
                                       : matches(x->name, q->name);
        for (int32_t i = 0; is_named && x->type == q->type && i < x->rules_n; i++) {
            const struct rule *rule = &x->rules[i];
            bool applies = matches(rule->user, q->who.user) && matches(rule->host, q->who.host) &&
                           covers(rule, q->operation);
            has_acls = true;
            allowed |= applies && !rule->denies;
            denied |= applies && rule->denies;
        }
    }
    return strcmp(q->who.user, "admin") == 0 || (has_acls ? allowed && !denied : everyone);
}

static int8_t draw_operation(struct rng *rng)
{
    return (int8_t)(KACL_READ + rng_below(rng, KACL_OPERATIONS - KACL_READ));
}

// Replaces or deletes the ACLs of a resource, in the model and in the broker.
static void change(struct krig *r, struct rng *rng, struct resource *x)
{
    static const char *const users[] = {"*", "ann", "bob"};
    static const char *const hosts[] = {"*", "10.0.0.1", "10.0.0.2"};
    struct kcluster_setting acls[ACLS_MAX] = {0};
    x->rules_n = rng_chance(rng, 1, 2) ? 0 : 1 + (int32_t)rng_below(rng, ACLS_MAX);
    for (int32_t i = 0; i < x->rules_n; i++) {
        struct rule *rule = &x->rules[i];
        rule->user = PICK(rng, users);
        rule->host = PICK(rng, hosts);
        rule->operation = (int8_t)(rng_chance(rng, 1, 8) ? KACL_ALL : draw_operation(rng));
        rule->denies = rng_chance(rng, 1, 4);
        acls[i].key = slice_str(arena_fmt(&r->mem, "User:%s", rule->user));
        acls[i].value = slice_str(arena_fmt(&r->mem, "%s %s %s", rule->denies ? "Deny" : "Allow",
                                            kacl_operation_name(rule->operation), rule->host));
    }
    const char *path = arena_fmt(&r->mem, "acls/%s/%s/%s", x->is_prefixed ? "prefixed" : "literal",
                                 kacl_resource_name((int8_t)x->type), x->name);
    krig_tell_entity(r, path, acls, x->rules_n);
    krig_turn(r);
}

static struct question draw_question(struct rng *rng)
{
    // The first two share their places in the cache, and connection 0 does not use it.
    static const struct kprincipal clients[] = {
        {"ann", "10.0.0.1", 1, {0}}, {"bob", "10.0.0.2", 1 + KAUTHORIZER_VERDICTS, {0}},
        {"ann", "10.0.0.2", 2, {0}}, {"bob", "10.0.0.1", 0, {0}},
        {"eve", "10.0.0.3", 3, {0}}, {"admin", "10.0.0.1", 4, {0}},
    };
    static const char *const other_names[] = {"abcd", "ac", "c", "*a"};
    struct question q = {.who = PICK(rng, clients)};
    q.type = rng_chance(rng, 1, 2) ? KACL_TOPIC : KACL_GROUP;
    q.name = rng_chance(rng, 2, 3) ? PICK(rng, names) : PICK(rng, other_names);
    q.operation = draw_operation(rng);
    return q;
}

static void compare(const char *authorizer, bool everyone, struct rng *rng)
{
    char properties[200];
    snprintf(properties, sizeof(properties),
             "authorizer.class.name=%s\nsuper.users=User:admin\n"
             "allow.everyone.if.no.acl.found=%s\n",
             authorizer, everyone ? "true" : "false");
    struct krig *r = krig_new(properties);
    struct resource all[RESOURCES];
    for (int i = 0; i < RESOURCES; i++) {
        all[i] = (struct resource){
            .type = i & 1 ? KACL_TOPIC : KACL_GROUP, .is_prefixed = i & 2, .name = names[i / 4]};
    }
    int allowed = 0;
    for (int step = 0; step < CHANGES; step++) {
        change(r, rng, &PICK(rng, all));
        for (int i = 0; i < DECISIONS; i++) {
            struct question q = draw_question(rng);
            bool want = model_allows(all, &q, everyone);
            if (want != kauthorize(&r->b->auth, q.who, q.type, slice_str(q.name),
                                   (enum kacl_operation)q.operation)) {
                fail_msg("after change %d, only the model %s %s of %s to %s", step,
                         want ? "allows" : "denies", kacl_operation_name(q.operation), q.name,
                         q.who.user);
            }
            allowed += want;
        }
    }
    assert_in_range(allowed, CHANGES * DECISIONS / 4, CHANGES * DECISIONS * 3 / 4);
    krig_free(&r);
}

static void test_random_acls_give_the_verdicts_of_the_model(void **state)
{
    (void)state;
    struct rng rng = {1};
    for (int everyone = 0; everyone < 2; everyone++) {
        compare("kafka.security.authorizer.AclAuthorizer", everyone, &rng);
        compare("org.apache.kafka.metadata.authorizer.StandardAuthorizer", everyone, &rng);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_acls_give_the_verdicts_of_the_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// Which settings and how many replicas a link gives a mirror.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/replication/link_rules/settings.h"

enum { NEW = 1, ARCHIVE = 2, OWN = 4, COMPACTED = 8 };

#define MAX   "9223372036854775807"
#define KEEPS "retention.bytes=-1 retention.ms=-1"
#define PLAIN "cleanup.policy=delete " KEEPS
#define SOURCE                                                                              \
    "cleanup.policy=compact,delete delete.retention.ms=5 retention.bytes=6 retention.ms=7 " \
    "segment.ms=8"

static struct kconfig read_settings(const char *text, struct arena *mem)
{
    struct kcluster_setting *v = arena_alloc(mem, 20 * sizeof(*v));
    int32_t n = 0;
    for (struct slice rest = slice_str(text); rest.n; n++) {
        v[n].value = slice_cut(&rest, ' ');
        v[n].key = slice_cut(&v[n].value, '=');
        v[n].value = v[n].value.n ? v[n].value : SLICE_LIT("");
    }
    return (struct kconfig){v, n};
}

static struct klink_rules rules_of(int flags, const char *fixed, struct arena *mem)
{
    return (struct klink_rules){read_settings(fixed, mem), flags & ARCHIVE, flags & OWN};
}

static const struct row {
    int flags;
    const char *fixed, *theirs, *chosen;
} rows[] = {
    {0, "", SOURCE " min.insync.replicas=2 vendor.key=1", SOURCE},
    {NEW, "", SOURCE, SOURCE},
    {0, "segment.ms=9", NULL, "segment.ms=9"},
    // A retention of its own.
    {0, "retention.ms=1", SOURCE, "segment.ms=8 retention.ms=1"},
    {0, "retention.bytes=1", SOURCE, "segment.ms=8 retention.bytes=1"},
    {NEW, "retention.ms=1", SOURCE,
     "cleanup.policy=compact,delete delete.retention.ms=5 retention.bytes=-1 segment.ms=8 "
     "retention.ms=1"},
    // A topic that was this cluster's own.
    {OWN, "", SOURCE, ""},
    {OWN, "segment.ms=9", SOURCE, "segment.ms=9"},
    // An archive.
    {ARCHIVE, "", SOURCE, PLAIN " segment.ms=8"},
    {ARCHIVE | NEW, "", SOURCE, PLAIN " segment.ms=8"},
    {ARCHIVE | OWN, "", SOURCE, PLAIN},
    {ARCHIVE, "", NULL, PLAIN},
    {ARCHIVE | NEW, "", "cleanup.policy=compact", "cleanup.policy= " KEEPS},
    {ARCHIVE | COMPACTED, "retention.ms=1", NULL,
     "cleanup.policy= retention.bytes=-1 retention.ms=1"},
    {ARCHIVE, "cleanup.policy=compact", NULL, KEEPS " cleanup.policy=compact"},
    // Tiered storage would turn compaction off.
    {0, "remote.storage.enable=true", "", PLAIN " remote.storage.enable=true"},
    {COMPACTED, "remote.storage.enable=true", NULL, ""},
    {NEW, "remote.storage.enable=true", SOURCE, SOURCE},
    // A source that shows little.
    {NEW, "", "", PLAIN},
    {NEW, "", "cleanup.policy=compact",
     "cleanup.policy=compact delete.retention.ms=" MAX " " KEEPS},
    // The values of other products.
    {0, "", "delete.retention.ms=-1 segment.ms=-1 min.cleanable.dirty.ratio=-1",
     "cleanup.policy=delete delete.retention.ms=" MAX " " KEEPS " segment.ms=" MAX},
    {0, "", "cleanup.policy=none compression.type=none",
     "cleanup.policy= compression.type=producer " KEEPS},
    {0, "", "retention.bytes=18446744073709551615 retention.ms=-2 segment.bytes=4294967296",
     PLAIN " segment.bytes=2147483647"},
    {0, "", "segment.ms=0", PLAIN " segment.ms=1"},
    {0, "", "segment.ms=soon", PLAIN " segment.ms=soon"},
};

static void test_the_chosen_settings(void **state)
{
    (void)state;
    struct arena mem = {0};
    for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*rows); r++) {
        struct kconfig theirs = read_settings(r->theirs, &mem);
        struct klink_choice c = {rules_of(r->flags, r->fixed, &mem), r->theirs ? &theirs : NULL,
                                 r->flags & COMPACTED ? KCLEANUP_COMPACT : KCLEANUP_DELETE,
                                 r->flags & NEW};
        struct kconfig chosen = klink_choose_settings(&c, &mem);
        const char *text = "";
        for (int32_t i = 0; i < chosen.own_n; i++) {
            text = arena_fmt(&mem, "%s%s%.*s=%.*s", text, i ? " " : "",
                             SLICE_ARG(chosen.own[i].key), SLICE_ARG(chosen.own[i].value));
            assert_true(c.is_new || klink_governs(&c.rules, chosen.own[i].key));
        }
        assert_string_equal(text, r->chosen);
    }
    arena_fini(&mem);
}

static void test_the_keys_that_a_user_may_change(void **state)
{
    (void)state;
    static const struct {
        int flags;
        const char *fixed, *key;
    } free_keys[] = {{0, "", "min.insync.replicas"},
                     {0, "retention.ms=1", "retention.bytes"},
                     {0, "retention.ms=1", "cleanup.policy"},
                     {OWN, "", "retention.ms"},
                     {OWN, "", "segment.ms"},
                     {ARCHIVE, "", "delete.retention.ms"}};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(free_keys) / sizeof(*free_keys); i++) {
        struct klink_rules rules = rules_of(free_keys[i].flags, free_keys[i].fixed, &mem);
        assert_false(klink_governs(&rules, slice_str(free_keys[i].key)));
    }
    arena_fini(&mem);
}

static void test_how_long_the_source_keeps_tombstones(void **state)
{
    (void)state;
    static const struct {
        int flags;
        const char *fixed, *theirs;
        int64_t ms;
    } times[] = {{0, "", SOURCE, 0},
                 {0, "delete.retention.ms=9", SOURCE, 5},
                 {0, "cleanup.policy=delete", SOURCE, 5},
                 {0, "retention.ms=1", SOURCE, 5},
                 {ARCHIVE, "", SOURCE, 5},
                 {OWN, "", "cleanup.policy=compact delete.retention.ms=0", 1},
                 {OWN, "", "cleanup.policy=compact delete.retention.ms=-1", -1},
                 {OWN, "", "cleanup.policy=delete delete.retention.ms=5", -1}};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(times) / sizeof(*times); i++) {
        struct klink_rules rules = rules_of(times[i].flags, times[i].fixed, &mem);
        struct kconfig theirs = read_settings(times[i].theirs, &mem);
        assert_int_equal(klink_choose_tombstones_ms(&rules, &theirs, &mem), times[i].ms);
    }
    arena_fini(&mem);
}

static void test_the_replicas(void **state)
{
    (void)state;
    static const struct {
        struct klink_copies theirs, defaults;
        int32_t brokers;
        struct klink_copies chosen;
    } cases[] = {{{3, 2}, {1, 1}, 3, {3, 2}}, {{3, 2}, {1, 1}, 9, {3, 2}},
                 {{3, 2}, {1, 1}, 2, {2, 1}}, {{3, 2}, {1, 1}, 1, {1, 1}},
                 {{1, 1}, {3, 2}, 3, {3, 2}}, {{0, 1}, {3, 1}, 3, {3, 1}},
                 {{2, 2}, {1, 1}, 3, {2, 2}}, {{1, 2}, {1, 1}, 3, {1, 1}}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct klink_copies c =
            klink_choose_copies(cases[i].theirs, cases[i].defaults, cases[i].brokers);
        assert_int_equal(c.replicas, cases[i].chosen.replicas);
        assert_int_equal(c.min_in_sync, cases[i].chosen.min_in_sync);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_chosen_settings),
        cmocka_unit_test(test_the_keys_that_a_user_may_change),
        cmocka_unit_test(test_how_long_the_source_keeps_tombstones),
        cmocka_unit_test(test_the_replicas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

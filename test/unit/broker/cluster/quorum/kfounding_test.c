// SPDX-License-Identifier: Apache-2.0
//
// Sets of voters, and the decision of a controller that has no membership.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/cluster/quorum/founding.h"

enum { NODES_MAX = 5 };

static const char letters[] = "?BELHFMKG"; // by enum kstanding
static const struct kvoters three = {.ids = {0, 1, 2}, .n = 3};
static const struct kvoters running = {.version = 7, .ids = {0, 1, 2}, .n = 3};

static struct kreport reports[NODES_MAX];
static size_t reports_n;

// Node i has the standing of letter i.
static void report(const char *standings)
{
    for (reports_n = 0; standings[reports_n]; reports_n++) {
        enum kstanding s = (enum kstanding)(strchr(letters, standings[reports_n]) - letters);
        reports[reports_n] = (struct kreport){.id = (int32_t)reports_n, .standing = s};
        if (s >= KSTANDING_FOUNDER) {
            reports[reports_n].voters = s == KSTANDING_MEMBER ? running : three;
            reports[reports_n].serves = s == KSTANDING_MEMBER;
        }
    }
}

static struct kfounding decide(int32_t self)
{
    return kfounding_decide(self, &three, reports, reports_n);
}

static void voters_are_a_sorted_set_with_a_bound(void **state)
{
    (void)state;
    static const int32_t given[] = {256, INT32_MAX, 0, 256, 3}, sorted[] = {0, 3, 256, INT32_MAX};
    struct kvoters v = {0};
    assert_false(kvoters_have(&v, 0));
    for (size_t i = 0; i < 5; i++) {
        assert_true(kvoters_add(&v, given[i]));
    }
    assert_int_equal(v.n, 4);
    assert_memory_equal(v.ids, sorted, sizeof(sorted));
    kvoters_remove(&v, 4);
    kvoters_remove(&v, 3);
    assert_true(kvoters_are_same(&v, &(struct kvoters){9, {0, 256, INT32_MAX}, 3}));
    assert_false(kvoters_are_same(&v, &(struct kvoters){0, {0, 256}, 2}));
    assert_false(kvoters_are_same(&v, &three));
    for (int32_t id = 1000; v.n < KVOTERS_MAX; id++) {
        assert_true(kvoters_add(&v, id));
    }
    assert_false(kvoters_add(&v, 1));
    assert_true(kvoters_add(&v, 256));
    assert_int_equal(v.n, KVOTERS_MAX);
}

static void node_0_decides_by_the_reports(void **state)
{
    (void)state;
    static const struct {
        const char *standings;
        enum kfounding_step step;
        int32_t obstacle;
        size_t voters_n;
    } cases[] = {
        {"EEE", KFOUNDING_BEGIN, -1, 3},  {"EFE", KFOUNDING_BEGIN, -1, 3},
        {"EEE?", KFOUNDING_BEGIN, -1, 3}, {"EE?", KFOUNDING_WAIT, 2, 0},
        {"EBE", KFOUNDING_WAIT, 1, 0},    {"ELE", KFOUNDING_WAIT, 1, 0},
        {"LLL", KFOUNDING_WAIT, 0, 0},    {"EHE", KFOUNDING_WAIT, -1, 0},
        {"LHL", KFOUNDING_WAIT, -1, 0},   {"HH?", KFOUNDING_WAIT, 2, 0},
        {"HEL", KFOUNDING_RESUME, -1, 1}, {"HEH", KFOUNDING_RESUME, -1, 2},
        {"H?M", KFOUNDING_RESUME, -1, 3}, {"E?M", KFOUNDING_JOIN, -1, 3},
        {"LM?", KFOUNDING_JOIN, -1, 3},   {"EEEM", KFOUNDING_JOIN, -1, 3},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        report(cases[i].standings);
        struct kfounding f = decide(0);
        if (f.step != cases[i].step || (f.obstacle ? f.obstacle->id : -1) != cases[i].obstacle ||
            f.voters.n != cases[i].voters_n) {
            fail_msg("%s: step %d with %zu voters", cases[i].standings, f.step, f.voters.n);
        }
    }
}

static void an_empty_quorum_begins_only_if_nothing_speaks_of_data(void **state)
{
    (void)state;
    for (int i = 0; i < 3 * 7 * 7 * 7; i++) {
        char s[] = {"ELH"[i % 3], letters[i / 3 % 7], letters[i / 21 % 7], letters[i / 147], '\0'};
        report(s);
        bool all_are_new = strspn(s, "EF") >= 3 && s[3] != 'M';
        assert_int_equal(decide(0).step == KFOUNDING_BEGIN, all_are_new);
        assert_true(decide(0).step != KFOUNDING_RESUME || s[0] == 'H');
        assert_true(decide(0).step != KFOUNDING_JOIN || s[0] != 'H');
    }
}

static void founders_must_agree_on_the_first_voters(void **state)
{
    (void)state;
    report("EFE");
    kvoters_remove(&reports[1].voters, 2);
    assert_int_equal(decide(0).step, KFOUNDING_WAIT);
    assert_ptr_equal(decide(0).obstacle, &reports[1]);
}

static void only_a_known_first_voter_founds(void **state)
{
    (void)state;
    report("EEEE");
    assert_int_equal(decide(3).step, KFOUNDING_WAIT);
    assert_int_equal(kfounding_decide(0, &(struct kvoters){0}, reports, 4).step, KFOUNDING_WAIT);
    report("EEME");
    assert_int_equal(decide(3).step, KFOUNDING_JOIN);
    assert_int_equal(kfounding_decide(0, &(struct kvoters){0}, reports, 4).step, KFOUNDING_JOIN);
}

static void the_newest_membership_counts(void **state)
{
    (void)state;
    report("EMMM");
    reports[2].voters = (struct kvoters){8, {1, 2, 3, 4}, 4};
    assert_int_equal(decide(0).voters.version, 8);
    assert_int_equal(decide(0).voters.n, 4);
    reports[0].standing = KSTANDING_HOLDER;
    assert_int_equal(decide(0).step, KFOUNDING_REFUSE);
}

static void restored_data_wait_for_a_quorum_that_cannot_serve(void **state)
{
    (void)state;
    report("HMM");
    reports[1].serves = reports[2].serves = false;
    assert_int_equal(decide(0).voters.n, 3); // all voters have data, as after several restores
    reports[1].is_blank = true;
    assert_int_equal(decide(0).step, KFOUNDING_WAIT);
    assert_ptr_equal(decide(0).obstacle, &reports[2]);
    reports[2].standing = KSTANDING_UNKNOWN;
    assert_ptr_equal(decide(0).obstacle, &reports[2]);
    reports[2].standing = KSTANDING_LOST;
    assert_int_equal(decide(0).step, KFOUNDING_RESUME);
    assert_int_equal(decide(0).voters.n, 1);
}

// ---- a takeover

// Node i has the standing of letter i, and a log that ends at offset i of `ends`, or has none. The
// takeover waits for all nodes but `lost`.
static struct kfounding take_over(int32_t self, const char *standings, const char *ends, int lost)
{
    report(standings);
    for (size_t i = 0; i < reports_n; i++) {
        reports[i].kraft_end = (struct kraft_position){ends[i] - '0', ends[i] != '0'};
        reports[i].is_awaited = (int)i != lost;
    }
    return kfounding_take_over(self, reports, reports_n);
}

static void node_0_takes_over_by_the_reports(void **state)
{
    (void)state;
    static const struct {
        const char *standings, *ends;
        int lost;
        enum kfounding_step step;
        enum kreason reason;
    } cases[] = {
        {"KKK", "555", -1, KFOUNDING_GUARD, KREASON_NONE},
        {"GKG", "555", -1, KFOUNDING_WAIT, KREASON_OTHER},
        {"GGG", "545", -1, KFOUNDING_IMPORT, KREASON_NONE},
        {"KKK", "556", -1, KFOUNDING_WAIT, KREASON_NEWER},
        {"KKG", "556", -1, KFOUNDING_GUARD, KREASON_NONE},
        {"GGG", "556", -1, KFOUNDING_WAIT, KREASON_NEWER},
        {"KK?", "550", -1, KFOUNDING_WAIT, KREASON_SILENT},
        {"GG?", "550", 2, KFOUNDING_IMPORT, KREASON_NONE},
        {"GGG", "556", 2, KFOUNDING_WAIT, KREASON_NEWER},
        {"GGE", "550", -1, KFOUNDING_IMPORT, KREASON_NONE},
        {"KE?", "500", 2, KFOUNDING_WAIT, KREASON_MINORITY},
        {"KKL", "500", -1, KFOUNDING_WAIT, KREASON_MINORITY},
        {"KKH", "550", -1, KFOUNDING_WAIT, KREASON_OTHER},
        {"KKB", "550", -1, KFOUNDING_WAIT, KREASON_OTHER},
        {"KKK?", "5550", -1, KFOUNDING_WAIT, KREASON_SILENT},
        {"KKK?", "5550", 3, KFOUNDING_GUARD, KREASON_NONE},
        {"KKKB", "5555", -1, KFOUNDING_GUARD, KREASON_NONE},
        {"KKKB", "5556", -1, KFOUNDING_WAIT, KREASON_AHEAD},
        {"KKKK", "5556", -1, KFOUNDING_WAIT, KREASON_AHEAD},
        {"KM?", "550", -1, KFOUNDING_JOIN, KREASON_NONE},
        {"KM?", "650", -1, KFOUNDING_REFUSE, KREASON_NONE},
        {"KM?", "000", -1, KFOUNDING_REFUSE, KREASON_NONE},
        {"BGG", "555", -1, KFOUNDING_WAIT, KREASON_NONE},
        {"BMG", "455", -1, KFOUNDING_JOIN, KREASON_NONE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct kfounding f = take_over(0, cases[i].standings, cases[i].ends, cases[i].lost);
        if (f.step != cases[i].step || f.reason != cases[i].reason) {
            fail_msg("%s %s: step %d, reason %d", cases[i].standings, cases[i].ends, f.step,
                     f.reason);
        }
    }
}

static void a_later_epoch_beats_a_longer_log(void **state)
{
    (void)state;
    assert_int_equal(take_over(0, "GGG", "955", -1).step, KFOUNDING_IMPORT);
    reports[2].kraft_end.epoch++;
    assert_int_equal(kfounding_take_over(0, reports, 3).step, KFOUNDING_WAIT);
    assert_int_equal(kfounding_take_over(2, reports, 3).origin.offset, 5);
}

static void a_committed_offset_beats_a_shorter_log_of_any_epoch(void **state)
{
    (void)state;
    for (int64_t offset = 5; offset <= 6; offset++) {
        take_over(0, "KKKB", "5550", -1);
        reports[3].kraft_committed = offset;
        assert_int_equal(kfounding_take_over(0, reports, 4).reason,
                         offset > 5 ? KREASON_AHEAD : KREASON_NONE);
        reports[0].standing = KSTANDING_MEMBER;
        assert_int_equal(kfounding_take_over(3, reports, 4).step, KFOUNDING_WAIT);
        reports[0].serves = true;
        assert_int_equal(kfounding_take_over(3, reports, 4).step,
                         offset > 5 ? KFOUNDING_REFUSE : KFOUNDING_JOIN);
    }
}

static void an_empty_voter_founds_nothing_beside_kafkas_directories(void **state)
{
    (void)state;
    report("EK");
    assert_int_equal(kfounding_decide(0, &(struct kvoters){.n = 1}, reports, 2).step,
                     KFOUNDING_WAIT);
}

// Nodes hear of each other late and in any order, and restart. An unguarded one may go back to
// Kafka, where its log grows. Whoever imports must have the newest log that will ever exist.
static void stale_reports_never_let_an_old_log_be_imported(void **state)
{
    (void)state;
    int imports = 0;
    for (uint64_t seed = 0; seed < 2000; seed++) {
        struct rng rng = {.state = seed};
        struct kreport known[3][3] = {0};
        take_over(0, "KKK", "111", -1);
        for (int step = 0, importer = -1; step < 80; step++) {
            int32_t i = (int32_t)(rng_next(&rng) % 3), k = (int32_t)(rng_next(&rng) % 3);
            uint64_t event = rng_next(&rng) % 8;
            if (step < 3 || event == 0) {
                i = step < 3 ? step : i;
                for (k = 0; k < 3; k++) {
                    known[i][k] = (struct kreport){.id = k, .is_awaited = true};
                }
                continue;
            }
            reports[i].kraft_end.offset += event == 1 && reports[i].standing == KSTANDING_KAFKA;
            known[i][k] = reports[k];
            known[i][i] = reports[i];
            enum kfounding_step next = kfounding_take_over(i, known[i], 3).step;
            reports[i].standing = next == KFOUNDING_GUARD ? KSTANDING_GUARDED : reports[i].standing;
            for (k = 0; next == KFOUNDING_IMPORT && k < 3; k++) {
                assert_int_equal(reports[k].standing, KSTANDING_GUARDED);
                assert_true(reports[k].kraft_end.offset <= reports[i].kraft_end.offset);
                assert_true(importer < 0 || importer == i);
                imports += importer < 0;
                importer = i;
            }
        }
    }
    assert_true(imports > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(voters_are_a_sorted_set_with_a_bound),
        cmocka_unit_test(node_0_decides_by_the_reports),
        cmocka_unit_test(an_empty_quorum_begins_only_if_nothing_speaks_of_data),
        cmocka_unit_test(founders_must_agree_on_the_first_voters),
        cmocka_unit_test(only_a_known_first_voter_founds),
        cmocka_unit_test(the_newest_membership_counts),
        cmocka_unit_test(restored_data_wait_for_a_quorum_that_cannot_serve),
        cmocka_unit_test(node_0_takes_over_by_the_reports),
        cmocka_unit_test(a_later_epoch_beats_a_longer_log),
        cmocka_unit_test(a_committed_offset_beats_a_shorter_log_of_any_epoch),
        cmocka_unit_test(an_empty_voter_founds_nothing_beside_kafkas_directories),
        cmocka_unit_test(stale_reports_never_let_an_old_log_be_imported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

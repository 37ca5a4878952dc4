// SPDX-License-Identifier: Apache-2.0
//
// The cores of the failure detector: evidence from heartbeats, verdicts from reports, and the
// backoff of a broker that fails often.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/cluster/health/backoff.h"
#include "broker/cluster/health/detector.h"
#include "broker/cluster/health/verdict.h"

// ---- the detector

enum { T = KDETECTOR_TICKS };

static const struct kdetector_status well = {0}, stays = {.is_cut_off = true, .stays = true};

static struct kdetector responsive(void)
{
    struct kdetector d = kdetector_of(2, 20);
    kdetector_on_response(&d, well);
    return d;
}

static enum kevidence after_silence(struct kdetector *d, int ticks)
{
    while (ticks--) {
        kdetector_tick(d, false);
    }
    return kdetector_sighting(d).evidence;
}

static struct kcluster_sighting after_responses(struct kdetector *d, int ticks,
                                                struct kdetector_status status, bool is_cut_off)
{
    while (ticks--) {
        kdetector_on_response(d, status);
        kdetector_tick(d, is_cut_off);
    }
    return kdetector_sighting(d);
}

static void test_silence_is_counted_in_ticks(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    assert_int_equal(after_silence(&d, T - 1), KEVIDENCE_NONE);
    assert_int_equal(after_silence(&d, 1), KEVIDENCE_SILENT);
    assert_int_equal(after_silence(&d, T / 2 - 1), KEVIDENCE_SILENT);
    assert_int_equal(after_silence(&d, 1), KEVIDENCE_LONG_SILENT);
    assert_int_equal(after_silence(&d, 1000), KEVIDENCE_LONG_SILENT);
    kdetector_on_response(&d, well);
    assert_int_equal(after_silence(&d, T - 1), KEVIDENCE_NONE);
}

static void test_a_new_broker_gets_more_time(void **state)
{
    (void)state;
    struct kdetector d = kdetector_of(2, 20);
    kdetector_on_refused(&d);
    assert_int_equal(after_silence(&d, 3 * T - 1), KEVIDENCE_NONE);
    assert_int_equal(after_silence(&d, 1), KEVIDENCE_SILENT);
}

static void test_a_refusal_counts_until_a_response(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    kdetector_on_refused(&d);
    assert_int_equal(after_silence(&d, 0), KEVIDENCE_GONE);
    kdetector_on_login(&d);
    assert_int_equal(after_silence(&d, 2 * T), KEVIDENCE_GONE);
    kdetector_on_response(&d, well);
    assert_int_equal(after_silence(&d, 0), KEVIDENCE_NONE);
}

static void test_a_login_delays_evidence_and_clears_none(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    after_silence(&d, T - 1);
    kdetector_on_login(&d);
    assert_int_equal(after_silence(&d, T - 1), KEVIDENCE_NONE);
    assert_int_equal(after_silence(&d, 1), KEVIDENCE_SILENT);
    kdetector_on_login(&d);
    assert_int_equal(after_silence(&d, 0), KEVIDENCE_SILENT);
}

static void test_an_unwell_broker_does_not_stay(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    struct kcluster_sighting s = after_responses(
        &d, 1, (struct kdetector_status){.is_unwell = true, .is_cut_off = true, .stays = true},
        false);
    assert_int_equal(s.evidence, KEVIDENCE_UNWELL);
    assert_false(s.stays);
    assert_int_equal(after_responses(&d, 1, well, false).evidence, KEVIDENCE_NONE);
}

static void test_a_busy_broker_has_more_time_to_reconnect(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    struct kdetector_status busy = {.is_cut_off = true, .is_busy = true};
    assert_false(after_responses(&d, 3 * T - 1, busy, false).is_deaf);
    assert_true(after_responses(&d, 1, busy, false).is_deaf);
}

static void test_a_broker_is_deaf_only_if_its_witness_is_not(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    assert_false(after_responses(&d, 10 * T, stays, true).is_deaf);
    assert_false(after_responses(&d, T - 1, stays, false).is_deaf);
    assert_true(after_responses(&d, 1, stays, false).is_deaf);
    kdetector_on_response(&d, well);
    assert_false(kdetector_sighting(&d).is_deaf);
}

static void test_a_request_to_stay_ends(void **state)
{
    (void)state;
    struct kdetector d = responsive();
    assert_true(after_responses(&d, 10 * T, stays, false).stays);
    assert_true(after_responses(&d, T / 2 - 1, well, false).stays); // it has registered again
    assert_false(after_responses(&d, 1, well, false).stays);
    after_responses(&d, 1, stays, false);
    assert_false(
        after_responses(&d, 1, (struct kdetector_status){.is_cut_off = true}, false).stays);
    after_responses(&d, 1, stays, false);
    after_silence(&d, T);
    assert_false(kdetector_sighting(&d).stays);
}

// ---- verdicts

enum { BROKERS_MAX = 9 };

struct cluster {
    struct kcluster_broker brokers[BROKERS_MAX];
    int32_t n;
    struct kaccusation all[BROKERS_MAX * BROKERS_MAX];
    size_t all_n;
};

static struct arena mem;

static struct cluster cluster_of(int32_t n)
{
    struct cluster c = {.n = n};
    for (int32_t i = 0; i < n; i++) {
        c.brokers[i] = (struct kcluster_broker){.id = 100 + i, .process = 1 + i};
    }
    return c;
}

// Each broker in `by` accuses each other one in `of`. The digits are indexes.
static void accuse(struct cluster *c, const char *by, const char *of, enum kevidence e)
{
    for (; *by; by++) {
        for (const char *one = of; *one; one++) {
            c->all[c->all_n++] = (struct kaccusation){*by - '0', *one - '0', e};
        }
    }
}

static void cut(struct cluster *c, const char *these, const char *those)
{
    accuse(c, these, those, KEVIDENCE_LONG_SILENT);
    accuse(c, those, these, KEVIDENCE_LONG_SILENT);
}

static const char *suspects(struct cluster *c)
{
    kverdicts_reach(c->brokers, c->n, c->all, c->all_n, &mem);
    char *text = arena_zalloc(&mem, BROKERS_MAX + 1), *to = text;
    for (int32_t i = 0; i < c->n; i++) {
        if (c->brokers[i].health.verdict) {
            *to++ = (char)('0' + i);
        }
    }
    return text;
}

static void test_most_of_the_others_make_a_suspect(void **state)
{
    (void)state;
    struct cluster c = cluster_of(5);
    accuse(&c, "12", "0", KEVIDENCE_SILENT);
    assert_string_equal(suspects(&c), "");
    assert_int_equal(c.brokers[0].health.missed_by_n, 2);
    assert_int_equal(c.brokers[0].health.missed_by[1], 102);
    accuse(&c, "3", "0", KEVIDENCE_GONE);
    assert_string_equal(suspects(&c), "0");
    assert_int_equal(c.brokers[0].health.verdict, KEVIDENCE_GONE);
    assert_int_equal(c.brokers[0].health.votes, 3);
    assert_int_equal(c.brokers[0].health.witnesses, 4);
    c.all_n = 0;
    assert_string_equal(suspects(&c), "");
}

static void test_the_reports_of_a_suspect_do_not_count(void **state)
{
    (void)state;
    struct cluster c = cluster_of(4);
    cut(&c, "0", "123");
    cut(&c, "1", "2");
    assert_string_equal(suspects(&c), "0");
    assert_int_equal(c.brokers[1].health.missed_by_n, 1);
}

static void test_a_lone_witness_needs_more(void **state)
{
    (void)state;
    struct cluster c = cluster_of(2);
    accuse(&c, "1", "0", KEVIDENCE_SILENT);
    assert_string_equal(suspects(&c), "");
    c.all[0].evidence = KEVIDENCE_LONG_SILENT;
    assert_string_equal(suspects(&c), "0");
    accuse(&c, "0", "1", KEVIDENCE_SILENT);
    assert_string_equal(suspects(&c), "");
    c.all[1].evidence = KEVIDENCE_NONE; // the link has recovered at one end
    assert_string_equal(suspects(&c), "");
    c.all[0].evidence = KEVIDENCE_UNWELL; // it has said so itself
    assert_string_equal(suspects(&c), "0");
}

static void test_deaf_and_unwatched_brokers_are_no_witnesses(void **state)
{
    (void)state;
    struct cluster c = cluster_of(4);
    accuse(&c, "1", "03", KEVIDENCE_GONE);
    accuse(&c, "2", "1", KEVIDENCE_GONE);
    assert_string_equal(suspects(&c), "");
    c.brokers[2].health.is_deaf = true;
    c.brokers[3].process = 0;
    assert_string_equal(suspects(&c), "0");
    assert_true(c.brokers[2].health.is_deaf);
}

static void test_the_smaller_part_of_a_split_cluster_gives_way(void **state)
{
    (void)state;
    struct cluster c = cluster_of(5);
    cut(&c, "01", "234");
    assert_string_equal(suspects(&c), "01");
    c = cluster_of(4);
    cut(&c, "01", "23");
    assert_string_equal(suspects(&c), "");
    assert_int_equal(c.brokers[0].health.missed_by_n, 2);
}

static struct cluster random_cluster(struct rng *rng)
{
    struct cluster c = cluster_of(2 + (int32_t)rng_below(rng, BROKERS_MAX - 1));
    uint64_t tenths = rng_below(rng, 11);
    for (int32_t by = 0; by < c.n; by++) {
        c.brokers[by].process *= !rng_chance(rng, 1, 10);
        c.brokers[by].health.is_deaf = rng_chance(rng, 1, 10);
        for (int32_t of = 0; of < c.n; of++) {
            if (rng_chance(rng, tenths, 10)) {
                c.all[c.all_n++] =
                    (struct kaccusation){by, of, (enum kevidence)rng_below(rng, KEVIDENCES)};
            }
        }
    }
    return c;
}

// The same cluster, as a broker sees it whose lists have another order.
static struct cluster reversed(const struct cluster *c)
{
    struct cluster to = *c;
    for (int32_t i = 0; i < c->n; i++) {
        to.brokers[c->n - 1 - i] = c->brokers[i];
    }
    for (size_t i = 0; i < c->all_n; i++) {
        const struct kaccusation *a = &c->all[c->all_n - 1 - i];
        to.all[i] = (struct kaccusation){c->n - 1 - a->by, c->n - 1 - a->of, a->evidence};
    }
    return to;
}

static bool can_report(const struct kcluster_broker *b)
{
    return b->process && !b->health.is_deaf;
}

static void test_verdicts_on_any_reports(void **state)
{
    (void)state;
    int with_suspects = 0;
    for (uint64_t seed = 0; seed < 5000; seed++) {
        struct cluster c = random_cluster(&(struct rng){seed}), other = reversed(&c);
        bool has_suspects = *suspects(&c), has_survivor = false;
        suspects(&other);
        for (int32_t i = 0; i < c.n; i++) {
            const struct kcluster_health *h = &c.brokers[i].health;
            int32_t accusers = 0;
            for (const struct kaccusation *a = c.all; a < c.all + c.all_n; a++) {
                accusers +=
                    a->of == i && a->by != i && a->evidence && can_report(&c.brokers[a->by]);
            }
            assert_int_equal(h->verdict, other.brokers[c.n - 1 - i].health.verdict);
            assert_true(h->votes <= accusers);
            assert_true(!h->verdict || (c.brokers[i].process && 2 * h->votes > h->witnesses));
            for (int32_t k = 0; k < h->missed_by_n; k++) {
                assert_false(c.brokers[h->missed_by[k] - 100].health.verdict);
            }
            has_survivor |= can_report(&c.brokers[i]) && !h->verdict;
        }
        assert_true(has_survivor || !has_suspects);
        with_suspects += has_suspects;
        arena_reset(&mem);
    }
    assert_in_range(with_suspects, 1000, 4000);
}

// Fewer than half of the brokers fail, whatever they have last reported, and one link is bad.
static void test_exactly_the_failed_brokers_are_suspects(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 5000; seed++) {
        struct rng rng = {seed};
        struct cluster c = cluster_of(3 + (int32_t)rng_below(&rng, BROKERS_MAX - 2));
        int32_t failed = (int32_t)rng_below(&rng, (uint64_t)(c.n + 1) / 2);
        bool has_bad_link = c.n - failed > failed + 1;
        for (int32_t by = 0; by < c.n; by++) {
            for (int32_t of = 0; of < c.n; of++) {
                bool is_bad = has_bad_link && by >= c.n - 2 && of >= c.n - 2;
                if (by < failed ? rng_chance(&rng, 1, 2) : of < failed || is_bad) {
                    c.all[c.all_n++] = (struct kaccusation){by, of, KEVIDENCE_LONG_SILENT};
                }
            }
        }
        assert_string_equal(suspects(&c), arena_fmt(&mem, "%.*s", failed, "012345678"));
        arena_reset(&mem);
    }
}

// ---- the backoff

static int fail_and_wait(struct kbackoff *r)
{
    int rounds = 0;
    kbackoff_observe(r, true);
    kbackoff_observe(r, true);
    assert_true(kbackoff_on_round(r));
    kbackoff_observe(r, false);
    while (kbackoff_on_round(r)) {
        rounds++;
    }
    return rounds;
}

static void test_each_failure_doubles_the_wait(void **state)
{
    (void)state;
    static const int rounds[] = {0, 1, 2, 4, 8, 16, 32, 32};
    struct kbackoff r = {0};
    for (size_t i = 0; i < sizeof(rounds) / sizeof(*rounds); i++) {
        assert_int_equal(fail_and_wait(&r), rounds[i]);
    }
    for (int i = 0; i < 100; i++) {
        assert_false(kbackoff_on_round(&r));
    }
    assert_int_equal(fail_and_wait(&r), 0); // it has been forgiven
}

static int tear_down(void **state)
{
    (void)state;
    arena_fini(&mem);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silence_is_counted_in_ticks),
        cmocka_unit_test(test_a_new_broker_gets_more_time),
        cmocka_unit_test(test_a_refusal_counts_until_a_response),
        cmocka_unit_test(test_a_login_delays_evidence_and_clears_none),
        cmocka_unit_test(test_an_unwell_broker_does_not_stay),
        cmocka_unit_test(test_a_busy_broker_has_more_time_to_reconnect),
        cmocka_unit_test(test_a_broker_is_deaf_only_if_its_witness_is_not),
        cmocka_unit_test(test_a_request_to_stay_ends),
        cmocka_unit_test(test_most_of_the_others_make_a_suspect),
        cmocka_unit_test(test_the_reports_of_a_suspect_do_not_count),
        cmocka_unit_test(test_a_lone_witness_needs_more),
        cmocka_unit_test(test_deaf_and_unwatched_brokers_are_no_witnesses),
        cmocka_unit_test(test_the_smaller_part_of_a_split_cluster_gives_way),
        cmocka_unit_test(test_verdicts_on_any_reports),
        cmocka_unit_test(test_exactly_the_failed_brokers_are_suspects),
        cmocka_unit_test(test_each_failure_doubles_the_wait),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}

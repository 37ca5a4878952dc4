// SPDX-License-Identifier: Apache-2.0
//
// The backups of clusters in a folder: generations, damage, and points beside the objects of
// earlier releases.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/backup/archive.h"
#include "broker/wire/kid.h"
#include "test/support/bucket_rig.h"

#define FOLDER "p/.reeve/cluster/AQAAAAAAAAAAAAAAAAAAAA/"
#define FIRST  FOLDER "metadata"

static struct bucket_rig rig;

static int begin(void **state)
{
    (void)state;
    bucket_rig_init(&rig, 1);
    rig.set.kind = KREMOTE_FOLDER;
    rig.set.root = "/store/";
    bucket_rig_open(&rig);
    return 0;
}

static int end(void **state)
{
    (void)state;
    bucket_rig_fini(&rig);
    return 0;
}

static struct karchive archive(uint8_t generation)
{
    return (struct karchive){&rig.call, "p/", {{generation}}, .mem = &rig.mem};
}

static void put(const char *name, struct slice content)
{
    assert_int_equal(kbucket_put(&rig.call, name, content), ERR_OK);
}

static struct slice encode(int32_t object, int64_t time_ms, const void *content)
{
    struct buf bytes = {0};
    ksaved_encode(&bytes, object, time_ms, content);
    struct slice copy = arena_copy(&rig.mem, buf_slice(&bytes));
    buf_fini(&bytes);
    return copy;
}

// Each letter is the name of a tiered topic, and the first byte of its id.
static struct slice cluster_of(int64_t time_ms, const char *letters)
{
    struct saved_topic topics[8];
    struct saved_cluster c = {.cluster_id = SLICE_LIT("cluster"), .topics = topics};
    for (const char *p = letters; *p; p++) {
        topics[c.topics_n++] =
            (struct saved_topic){slice_of(p, 1), {{(uint8_t)*p}}, 1, 1, .has_records = true};
    }
    return encode(KSAVED_CLUSTER, time_ms, &c);
}

// As an earlier release does.
static void save(uint8_t generation, int64_t time_ms, const char *letters)
{
    char id[KID_TEXT + 1];
    kid_fmt(archive(generation).generation.bytes, id);
    put(arena_fmt(&rig.mem, "p/.reeve/cluster/%s/metadata", id), cluster_of(time_ms, letters));
}

static const char *save_point(uint8_t generation, int64_t time_ms, const char *letters)
{
    struct backup_point p = {.round = time_ms,
                             .time_ms = time_ms,
                             .generation = {{generation}},
                             .cluster = cluster_of(time_ms, letters)};
    struct kpoint_name name = kpoint_name_of(&p);
    const char *object = kpoint_name_fmt(&rig.mem, "p/", &name);
    struct buf bytes = {0};
    assert_int_equal(kpoint_encode(&p, &bytes), ERR_OK);
    put(object, buf_slice(&bytes));
    buf_fini(&bytes);
    return object;
}

// Each generation as its number, time and topics.
static const char *listing(void)
{
    struct restore_cluster_response r = {0};
    struct karchive a = archive(0);
    const char *text = "";
    assert_int_equal(karchive_list(&a, &r), ERR_OK);
    for (int32_t i = 0; i < r.generations_n; i++) {
        const struct restore_cluster_response_generation *g = &r.generations[i];
        text =
            arena_fmt(&rig.mem, "%s%d:%d:%d ", text, g->id.bytes[0], (int)g->written_ms, g->topics);
    }
    return text;
}

static void a_generation_is_listed_with_its_newest_backup(void **state)
{
    (void)state;
    save(1, 10, "ab");
    save(2, 20, "");
    assert_string_equal(listing(), "2:20:0 1:10:2 ");
    put(FIRST, SLICE_LIT("damaged"));
    save_point(2, 30, "a");
    save_point(3, 40, "ab");
    const char *newest = save_point(3, 50, "abc");
    assert_string_equal(listing(), "3:50:3 2:30:1 1:-1:0 ");
    put(newest, SLICE_LIT("damaged"));
    assert_string_equal(listing(), "3:40:2 2:30:1 1:-1:0 ");
}

// The time of the groups that a point of the time 50 gives. -1: there are none.
static int64_t groups_time(int64_t in_point_ms, int64_t until_ms)
{
    struct slice groups =
        in_point_ms < 0 ? SLICE_LIT("") : encode(0, in_point_ms, &(struct saved_groups){0});
    struct karchive a = archive(0);
    a.point = &(struct backup_point){.time_ms = 50, .generation = {{1}}, .groups = &groups, 1};
    a.until_ms = until_ms;
    void *content;
    int64_t time_ms;
    enum err e = karchive_get(&a, 0, &content, &time_ms);
    assert_int_equal(e, content ? ERR_OK : ERR_NOTFOUND);
    return e ? -1 : time_ms;
}

static void only_a_gap_takes_the_groups_of_an_earlier_release(void **state)
{
    (void)state;
    assert_int_equal(groups_time(-1, 0), -1);
    assert_int_equal(groups_time(40, 0), 40);
    put(FOLDER "groups-0", encode(0, 60, &(struct saved_groups){0}));
    assert_int_equal(groups_time(50, 0), 50);
    assert_int_equal(groups_time(40, 0), 60);
    assert_int_equal(groups_time(-1, 0), 60);
    assert_int_equal(groups_time(40, 59), 40);
    assert_int_equal(groups_time(-1, 59), -1);
    put(FOLDER "groups-0", encode(0, 30, &(struct saved_groups){0}));
    assert_int_equal(groups_time(40, 0), 40);
}

static void each_flipped_bit_and_each_cut_is_noticed(void **state)
{
    (void)state;
    struct buf bytes = {0};
    int64_t time_ms;
    save(1, 1000, "ab");
    assert_int_equal(kbucket_get(&rig.call, FIRST, 1000, &bytes), ERR_OK);
    for (size_t i = 0; i < 8 * bytes.n; i++) {
        bytes.p[i / 8] ^= (uint8_t)(1 << i % 8);
        assert_null(ksaved_decode(buf_slice(&bytes), KSAVED_CLUSTER, &rig.mem, &time_ms));
        bytes.p[i / 8] ^= (uint8_t)(1 << i % 8);
        assert_null(ksaved_decode(slice_of(bytes.p, i / 8), KSAVED_CLUSTER, &rig.mem, &time_ms));
    }
    assert_non_null(ksaved_decode(buf_slice(&bytes), KSAVED_CLUSTER, &rig.mem, &time_ms));
    buf_fini(&bytes);
}

// A later release must read what this one has written.
static void the_format_stays(void **state)
{
    (void)state;
    static const uint8_t wanted[] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 9, 2, 2, 'g', 0, 2, 7,
                                     0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,   0, 0, 0,
                                     0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 5, 2, 'm', 0, 0, 0};
    struct saved_position p = {{{7}}, 3, 5, SLICE_LIT("m")};
    struct saved_group g = {SLICE_LIT("g"), false, &p, 1};
    struct buf bytes = {0}, later = {0};
    ksaved_encode(&bytes, 0, 9, &(struct saved_groups){&g, 1});
    ksaved_encode(&later, 0, 10, &(struct saved_groups){&g, 1});
    assert_int_equal(bytes.n, sizeof(wanted) + 4);
    assert_memory_equal(bytes.p, wanted, sizeof(wanted));
    assert_int_equal(ksaved_digest(buf_slice(&bytes)), ksaved_digest(buf_slice(&later)));
    buf_fini(&later);
    buf_fini(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_generation_is_listed_with_its_newest_backup, begin, end),
        cmocka_unit_test_setup_teardown(only_a_gap_takes_the_groups_of_an_earlier_release, begin,
                                        end),
        cmocka_unit_test_setup_teardown(each_flipped_bit_and_each_cut_is_noticed, begin, end),
        cmocka_unit_test(the_format_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

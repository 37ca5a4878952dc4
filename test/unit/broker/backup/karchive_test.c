// SPDX-License-Identifier: Apache-2.0
//
// The backups of clusters in a folder: generations, damage, and topics that a cluster has lost.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/backup/archive.h"
#include "test/support/bucket_rig.h"

#define FIRST "p/.reeve/cluster/AQAAAAAAAAAAAAAAAAAAAA/metadata"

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

// Each letter is the name of a tiered topic, and the first byte of its id.
static void save(uint8_t generation, int64_t time_ms, const char *letters)
{
    struct saved_topic topics[8];
    struct saved_cluster c = {.cluster_id = SLICE_LIT("cluster"), .topics = topics};
    for (const char *p = letters; *p; p++) {
        topics[c.topics_n++] =
            (struct saved_topic){slice_of(p, 1), {{(uint8_t)*p}}, 1, 1, .has_records = true};
    }
    struct buf bytes = {0};
    struct karchive a = archive(generation);
    ksaved_encode(&bytes, KSAVED_CLUSTER, time_ms, &c);
    assert_int_equal(karchive_put(&a, KSAVED_CLUSTER, buf_slice(&bytes)), ERR_OK);
    buf_fini(&bytes);
}

// The names, with a minus behind each topic that is gone.
static const char *topics_of(uint8_t generation)
{
    struct karchive a = archive(generation);
    void *content;
    int64_t time_ms;
    assert_int_equal(karchive_get(&a, KSAVED_CLUSTER, &content, &time_ms), ERR_OK);
    const struct saved_cluster *c = content;
    const char *text = "";
    for (int32_t i = 0; i < c->topics_n; i++) {
        text = arena_fmt(&rig.mem, "%s%.*s%s", text, SLICE_ARG(c->topics[i].name),
                         c->topics[i].is_gone ? "-" : "");
    }
    return text;
}

static void put(const char *name, struct slice content)
{
    assert_int_equal(kbucket_put(&rig.call, name, content), ERR_OK);
}

static void an_empty_cluster_leaves_the_backup_of_another(void **state)
{
    (void)state;
    save(1, 1000, "ab");
    save(2, 2000, "");
    assert_string_equal(topics_of(1), "ab");
    struct restore_cluster_response r = {0};
    struct karchive a = archive(0);
    assert_int_equal(karchive_list(&a, &r), ERR_OK);
    assert_int_equal(r.generations_n, 2);
    assert_int_equal(r.generations[0].id.bytes[0], 2);
    assert_int_equal(r.generations[1].written_ms, 1000);
    assert_int_equal(r.generations[1].topics, 2);

    put(FIRST, SLICE_LIT("damaged"));
    assert_int_equal(karchive_list(&a, &r), ERR_OK);
    assert_int_equal(r.generations[1].written_ms, -1);
    save(1, 3000, "c");
    assert_string_equal(topics_of(1), "c");
}

static void a_topic_stays_while_the_bucket_has_its_records(void **state)
{
    (void)state;
    const char *segment = "p/a-YQAAAAAAAAAAAAAAAAAAAA/3/x.log";
    put(segment, SLICE_LIT("x"));
    put("p/.reeve/partitions/YgAAAAAAAAAAAAAAAAAAAA/0/state", SLICE_LIT("x"));
    save(1, 1000, "abcd");
    save(1, 2000, "d");
    assert_string_equal(topics_of(1), "da-b-");
    assert_int_equal(kbucket_delete(&rig.call, segment), ERR_OK);
    save(1, 3000, "d");
    assert_string_equal(topics_of(1), "db-");
    save(1, 4000, "bd");
    assert_string_equal(topics_of(1), "bd");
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
        cmocka_unit_test_setup_teardown(an_empty_cluster_leaves_the_backup_of_another, begin, end),
        cmocka_unit_test_setup_teardown(a_topic_stays_while_the_bucket_has_its_records, begin, end),
        cmocka_unit_test_setup_teardown(each_flipped_bit_and_each_cut_is_noticed, begin, end),
        cmocka_unit_test(the_format_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// SPDX-License-Identifier: Apache-2.0
//
// The objects of a segment, in a folder on the crash disk.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/remote.h"
#include "broker/replication/remote/objects.h"
#include "broker/storage/log/txnindex.h"
#include "test/support/disk_kit.h"
#include "test/support/plog_kit.h"

#define ROOT "/bucket"
#define NAME "s"

struct rig {
    struct fake_env *f;
    struct kbucket *bucket;
    struct kbucket_call call;
    struct kobjects_source from;
    struct ktier_manifest m;
    struct buf log, indexes;
    struct slice parts[KTIER_INDEX_KINDS];
    struct arena mem;
};

static int begin(void **state)
{
    static const struct kremote_settings remote = {.kind = KREMOTE_FOLDER, .root = ROOT};
    static const struct ksettings set = {.remote = &remote};
    static const struct plog_epoch epoch = {0, 0};
    static struct rig r;
    r = (struct rig){.f = fake_env_new(1)};
    assert_int_equal(r.f->env.ops->make_dir(&r.f->env, ROOT), ERR_OK);
    r.bucket = kbucket_new(&r.f->env, &set);
    kbucket_call_init(&r.call, r.bucket);
    r.from = (struct kobjects_source){
        .segment = {.of.topic = SLICE_LIT("t"), .last = 99, .epochs = &epoch, .epochs_n = 1},
        .indexes = {[KTIER_PRODUCERS] = SLICE_LIT("producers"), SLICE_LIT("0\n1\n0 0\n")},
        .chunk_bytes = 700};
    *state = &r;
    return 0;
}

static int end(void **state)
{
    struct rig *r = *state;
    kbucket_free(&r->bucket);
    fake_env_free(&r->f);
    buf_fini(&r->log);
    buf_fini(&r->indexes);
    arena_fini(&r->mem);
    return 0;
}

static void add_batch(struct rig *r, int64_t offset, int n, int16_t attributes)
{
    size_t at = r->log.n;
    pkit_make(&r->log,
              &(struct pkit_batch){.tag = "v", .n = n, .producer = -1, .attributes = attributes});
    kbatch_assign_offset(r->log.p + at, offset, 0);
}

// The file is r->log, of which `missing` bytes are not on the disk.
static enum err put(struct rig *r, size_t missing)
{
    fake_env_plant(r->f, "/segment", slice_head(buf_slice(&r->log), r->log.n - missing));
    assert_int_equal(plog_file_open(&r->f->env, "/segment", ENV_OPEN_READ, &r->from.log), ERR_OK);
    r->from.segment.size = (int32_t)r->log.n;
    enum err e = kobjects_put(&r->call, NAME, &r->from);
    plog_file_drop(&r->from.log);
    return e;
}

static enum err get_indexes(struct rig *r, int64_t crc)
{
    buf_clear(&r->indexes);
    return kobjects_get_indexes(&r->call, NAME, &r->m, crc, &r->indexes, r->parts);
}

static struct slice get_log(struct rig *r)
{
    assert_int_equal(kobjects_get_manifest(&r->call, NAME, &r->mem, &r->m), ERR_OK);
    size_t size = (size_t)r->m.segment.size;
    uint8_t *p = arena_alloc(&r->mem, size + 1);
    for (size_t at = 0; at < size; at += r->m.chunk_bytes) {
        size_t n = size - at < r->m.chunk_bytes ? size - at : r->m.chunk_bytes;
        assert_int_equal(kobjects_get_log(&r->call, NAME, &r->m, at, p + at, n), ERR_OK);
    }
    return slice_of(p, size);
}

static void round_trip(struct rig *r, bool is_compressed)
{
    assert_int_equal(put(r, 0), ERR_OK);
    assert_true(slice_eq(get_log(r), buf_slice(&r->log)));
    assert_int_equal(r->m.chunk_ends != NULL, is_compressed);
    assert_int_equal(get_indexes(r, r->from.indexes_crc), ERR_OK);
    assert_true(slice_eq(r->parts[KTIER_EPOCHS], r->from.indexes[KTIER_EPOCHS]));
    assert_int_equal(r->parts[KTIER_OFFSETS].n + r->parts[KTIER_ABORTS].n, 0);
}

static void plant_golden(struct rig *r, const char *topic, const char *suffix)
{
    struct buf b = {0};
    dkit_read_file(arena_fmt(&r->mem, "test/golden/kafka/tier/%s%s", topic, suffix), &b);
    fake_env_plant(r->f, arena_fmt(&r->mem, ROOT "/" NAME "%s", suffix), buf_slice(&b));
    buf_fini(&b);
}

static void objects_of_the_plugin_are_read(void **state)
{
    static const char *const topics[] = {"plain", "zstd"};
    struct rig *r = *state;
    for (size_t i = 0; i < 2; i++) {
        plant_golden(r, topics[i], KTIER_LOG);
        plant_golden(r, topics[i], KTIER_INDEXES);
        plant_golden(r, topics[i], KTIER_MANIFEST);
        struct slice log = get_log(r);
        for (int64_t offset = 0; offset < 10; offset++) {
            struct kbatch b;
            assert_int_equal(kbatch_next(&log, &b), ERR_OK);
            assert_true(b.base_offset == offset && kbatch_crc_is_valid(&b));
        }
        assert_int_equal(log.n, 0);
        assert_int_equal(get_indexes(r, -1), ERR_OK);
        assert_true(slice_eq_str(r->parts[KTIER_EPOCHS], "0\n1\n0 0\n"));
        assert_int_equal(r->parts[KTIER_ABORTS].n, i ? 0 : 34);
    }
    plant_golden(r, "encrypted", KTIER_MANIFEST);
    assert_int_equal(kobjects_get_manifest(&r->call, NAME, &r->mem, &r->m), ERR_CORRUPT);
    assert_string_equal(r->call.why,
                        "The object s.rsm-manifest cannot be used: the segment is encrypted");
}

// With compression the check gets the file in chunks, so their size decides where headers are cut.
static void gaps_and_old_formats_in_chunks_of_any_size(void **state)
{
    struct rig *r = *state;
    pkit_messages(&r->log, 0, KBATCH_PLAIN, 2, 2);
    pkit_messages(&r->log, 1, KBATCH_GZIP, 10, 3);
    add_batch(r, 50, 3, 0);
    add_batch(r, 99, 1, 0);
    round_trip(r, false);
    r->from.compresses = true;
    for (r->from.chunk_bytes = 1; r->from.chunk_bytes < 70; r->from.chunk_bytes++) {
        round_trip(r, true);
    }
}

static void empty_and_large_files(void **state)
{
    struct rig *r = *state;
    r->from.compresses = true;
    round_trip(r, false);
    for (int64_t offset = 0; r->log.n < 3 << 20; offset += 30000) {
        add_batch(r, offset, 30000, 0);
    }
    r->from.segment.last = INT32_MAX;
    r->from.chunk_bytes = 300000;
    round_trip(r, true);
    r->from.compresses = false;
    round_trip(r, false);
}

static void the_first_batch_decides_about_compression(void **state)
{
    struct rig *r = *state;
    r->from.compresses = r->from.guesses = true;
    add_batch(r, 0, 1, 0);
    round_trip(r, true);
    kbatch_stamp(r->log.p, r->log.n, KBATCH_LZ4, 0);
    round_trip(r, false);
    buf_clear(&r->log);
    pkit_messages(&r->log, 1, KBATCH_GZIP, 0, 3);
    round_trip(r, false);
}

static void expect_damage(struct rig *r, size_t missing)
{
    assert_int_not_equal(put(r, missing), ERR_OK);
    assert_true(r->from.is_damaged);
    assert_non_null(strstr(r->call.why, "/segment"));
    assert_int_equal(r->call.requests, 0);
}

static void nothing_of_a_damaged_file_is_written(void **state)
{
    struct rig *r = *state;
    add_batch(r, 0, 99, 0);
    size_t second = r->log.n;
    add_batch(r, 99, 1, 0);
    for (size_t i = second; i < r->log.n; i++) {
        r->log.p[i] ^= 1;
        expect_damage(r, 0);
        r->log.p[i] ^= 1;
    }
    expect_damage(r, 1);
    r->log.n--;
    expect_damage(r, 0);
}

static void no_index_is_written_that_readers_would_refuse(void **state)
{
    struct rig *r = *state;
    add_batch(r, 0, 100, 0);
    plog_txnindex_encode(&r->indexes, &(struct plog_aborted){.first = 1 << 20, .last = 9});
    r->from.indexes[KTIER_ABORTS] = buf_slice(&r->indexes);
    expect_damage(r, 0);
}

static void damaged_and_deleted_objects(void **state)
{
    struct rig *r = *state;
    uint8_t bytes[700];
    r->from.compresses = true;
    add_batch(r, 0, 100, 0);
    round_trip(r, true);
    assert_int_equal(get_indexes(r, r->from.indexes_crc ^ 1), ERR_CORRUPT);
    fake_env_plant(r->f, ROOT "/" NAME KTIER_INDEXES, SLICE_LIT("short"));
    assert_int_equal(get_indexes(r, -1), ERR_CORRUPT);
    fake_env_plant(r->f, ROOT "/" NAME KTIER_LOG, buf_slice(&r->log));
    assert_int_equal(kobjects_get_log(&r->call, NAME, &r->m, 0, bytes, 700), ERR_CORRUPT);
    assert_non_null(strstr(r->call.why, NAME KTIER_LOG));

    for (int times = 0; times < 2; times++) {
        assert_int_equal(kobjects_delete(&r->call, NAME), ERR_OK);
    }
    assert_int_equal(kobjects_get_log(&r->call, NAME, &r->m, 0, bytes, 700), ERR_NOTFOUND);
    assert_int_equal(get_indexes(r, -1), ERR_NOTFOUND);
    assert_int_equal(kobjects_get_manifest(&r->call, NAME, &r->mem, &r->m), ERR_NOTFOUND);
}

static void a_full_store_is_no_damage(void **state)
{
    struct rig *r = *state;
    add_batch(r, 0, 100, 0);
    crashdisk_set_capacity(r->f->disk, r->log.n + 100);
    assert_int_equal(put(r, 0), ERR_NOSPACE);
    assert_false(r->from.is_damaged);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(objects_of_the_plugin_are_read, begin, end),
        cmocka_unit_test_setup_teardown(gaps_and_old_formats_in_chunks_of_any_size, begin, end),
        cmocka_unit_test_setup_teardown(empty_and_large_files, begin, end),
        cmocka_unit_test_setup_teardown(the_first_batch_decides_about_compression, begin, end),
        cmocka_unit_test_setup_teardown(nothing_of_a_damaged_file_is_written, begin, end),
        cmocka_unit_test_setup_teardown(no_index_is_written_that_readers_would_refuse, begin, end),
        cmocka_unit_test_setup_teardown(damaged_and_deleted_objects, begin, end),
        cmocka_unit_test_setup_teardown(a_full_store_is_no_damage, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

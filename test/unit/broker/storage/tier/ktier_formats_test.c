// SPDX-License-Identifier: Apache-2.0
//
// Records, names and manifests, beside those that Kafka and Aiven's plug-in have written.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/tier/manifest.h"
#include "test/support/disk_kit.h"

#define FOLDER "zstd-3q5ottgdT_i80TgxkGr3eQ/0/"
#define STEM   "00000000000000000000-ODDdA6arS3uviMUHXbMDUg"

static struct arena mem;

static int end(void **state)
{
    (void)state;
    arena_fini(&mem);
    return 0;
}

static struct slice keep(struct buf *b)
{
    struct slice copy = arena_copy(&mem, buf_slice(b));
    buf_fini(b);
    return copy;
}

static struct slice golden(const char *topic, const char *suffix)
{
    struct buf b = {0};
    dkit_read_file(arena_fmt(&mem, "test/golden/kafka/tier/%s%s", topic, suffix), &b);
    assert_true(b.n > 0);
    return keep(&b);
}

// Each batch has one record.
static struct krecord next_record(struct slice *log)
{
    struct kbatch b;
    struct krecord r;
    assert_int_equal(kbatch_next(log, &b), ERR_OK);
    struct kin in = kin_of(b.records);
    krecord_next(&in, &r);
    assert_int_equal(in.err, ERR_OK);
    return r;
}

static struct krecord encode(const struct ktier_record *r)
{
    struct buf b = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &b, 0, 1);
    ktier_record_put(&m, r);
    kbatch_end(&m);
    struct slice log = keep(&b);
    return next_record(&log);
}

static struct ktier_record decode(struct krecord from)
{
    struct ktier_record r;
    assert_int_equal(ktier_record_decode(&from, &mem, &r), ERR_OK);
    return r;
}

static enum err verdict(struct krecord from)
{
    struct ktier_record r;
    return ktier_record_decode(&from, &mem, &r);
}

static struct ktier_record first_record(const char *topic)
{
    struct slice log = golden(topic, ".list");
    return decode(next_record(&log));
}

static void records_are_those_of_kafka(void **state)
{
    (void)state;
    static const struct {
        const char *topic;
        int32_t partition, size;
    } cases[] = {{"plain", 28, 1878}, {"zstd", 15, 2000}, {"encrypted", 3, 2000}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct slice log = golden(cases[i].topic, ".list");
        struct krecord first = next_record(&log), second = next_record(&log);
        struct ktier_record begun = decode(first), ended = decode(second);
        assert_true(slice_eq_str(begun.of.topic, cases[i].topic));
        assert_int_equal(ktier_record_partition(&begun.of, 50), cases[i].partition);
        assert_true(begun.type == KTIER_SEGMENT && begun.state == KTIER_COPYING);
        assert_true(begun.start == 0 && begun.last == 9 && begun.size == cases[i].size);
        assert_int_equal(begun.has_no_aborts, i > 0);
        assert_true(begun.leader_epoch == -1 && begun.log_start == -1 && begun.indexes_crc == -1);
        assert_true(ended.type == KTIER_UPDATE && ended.state == KTIER_COPIED);
        assert_memory_equal(ended.id, begun.id, KTIER_ID);
        assert_true(slice_eq(encode(&begun).value, first.value));
        assert_true(slice_eq(encode(&ended).value, second.value));
    }
}

static void the_header_and_a_removal(void **state)
{
    (void)state;
    struct ktier_record r = first_record("plain");
    r.type = KTIER_REMOVAL;
    r.state = KTIER_REMOVAL_FINISHED;
    r.leader_epoch = 7;
    r.log_start = 1LL << 40;
    r.indexes_crc = UINT32_MAX;
    struct krecord written = encode(&r);
    struct ktier_record back = decode(written);
    assert_true(back.type == KTIER_REMOVAL && back.state == KTIER_REMOVAL_FINISHED);
    assert_true(back.broker == 1 && back.event_ms == r.event_ms);
    assert_true(back.leader_epoch == 7 && back.log_start == r.log_start);
    assert_int_equal(back.indexes_crc, UINT32_MAX);
    written.headers.n--;
    assert_int_equal(verdict(written), ERR_MALFORMED);
}

static void impossible_records(void **state)
{
    (void)state;
    const struct ktier_record good = first_record("plain");
    struct ktier_record bad[] = {good, good, good, good, good, good, good, good};
    bad[0].of.topic = SLICE_LIT("../other");
    bad[1].of.index = -1;
    bad[2].start = 10;
    bad[3].last = INT64_MAX;
    bad[4].size = -1;
    bad[5].state = KTIER_DELETED + 1;
    bad[6].epochs_n = 0;
    bad[7].epochs = (struct plog_epoch[]){{2, 0}, {1, 5}};
    bad[7].epochs_n = 2;
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_int_equal(verdict(encode(&bad[i])), ERR_MALFORMED);
    }
    for (struct krecord cut = encode(&good); cut.value.n--;) {
        assert_int_equal(verdict(cut), ERR_MALFORMED);
    }
    assert_int_equal(verdict((struct krecord){.key = SLICE_LIT("k")}), ERR_MALFORMED);
    assert_int_equal(verdict((struct krecord){.value = SLICE_LIT("\1\3\0")}), ERR_UNSUPPORTED);
    assert_int_equal(verdict((struct krecord){.value = SLICE_LIT("\1\0\1")}), ERR_UNSUPPORTED);
}

static void names(void **state)
{
    (void)state;
    struct slice log = golden("zstd", ".list"), suffix;
    struct ktier_record r = decode(next_record(&log)), back = {0};
    assert_string_equal(ktier_folder_name(&mem, "p", &r.of), "p" FOLDER);
    assert_string_equal(ktier_segment_name(&mem, "p/", &r), "p/" FOLDER STEM);
    r.custom = decode(next_record(&log)).custom;
    r.start = 5;
    assert_string_equal(ktier_segment_name(&mem, "p/", &r), "cluster/" FOLDER STEM);

    r = (struct ktier_record){.of = {SLICE_LIT("a-b-"), {0xf8}, INT32_MAX}, .start = INT64_MAX};
    memset(r.id, 0xfb, KTIER_ID); // both ids begin with a hyphen
    const char *name = arena_fmt(&mem, "%s" KTIER_INDEXES, ktier_segment_name(&mem, "", &r));
    assert_true(ktier_name_parse(slice_str(name), &back, &suffix));
    assert_true(slice_eq_str(suffix, KTIER_INDEXES));
    assert_string_equal(ktier_segment_name(&mem, "", &back), ktier_segment_name(&mem, "", &r));

    static const char *const others[] = {"",
                                         ".reeve/owner",
                                         FOLDER STEM,
                                         FOLDER STEM ".log.tmp",
                                         "p/" FOLDER STEM ".log",
                                         "zstd-3q5ottgdT_i80TgxkGr3eQ/00/" STEM ".log",
                                         "zstd-3q5ottgdT_i80TgxkGr3eR/0/" STEM ".log",
                                         "-3q5ottgdT_i80TgxkGr3eQ/0/" STEM ".log",
                                         FOLDER "99999999999999999999-ODDdA6arS3uviMUHXbMDUg.log"};
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
        assert_false(ktier_name_parse(slice_str(others[i]), &back, &suffix));
    }
}

static struct slice fmt(const struct ktier_manifest *m)
{
    struct buf b = {0};
    ktier_manifest_fmt(&b, m);
    return keep(&b);
}

static struct ktier_manifest parse(struct slice text)
{
    struct ktier_manifest m;
    const char *why;
    assert_int_equal(ktier_manifest_parse(text, &mem, &m, &why), ERR_OK);
    return m;
}

static void manifests_are_those_of_the_plugin(void **state)
{
    (void)state;
    static const char *const topics[] = {"plain", "zstd"};
    for (size_t i = 0; i < 2; i++) {
        struct slice text = golden(topics[i], KTIER_MANIFEST);
        struct ktier_manifest m = parse(text);
        struct ktier_record listed = first_record(topics[i]);
        assert_true(slice_eq(encode(&m.segment).value, encode(&listed).value));
        assert_true(m.chunk_bytes == 700 && m.chunks_n == 3);
        assert_int_equal(m.chunk_ends ? m.chunk_ends[2] : (uint64_t)m.segment.size,
                         golden(topics[i], KTIER_LOG).n);
        assert_true(slice_eq(fmt(&m), text));
    }
}

static void sizes_of_chunks_in_every_width(void **state)
{
    (void)state;
    static const uint32_t spreads[] = {0, 255, 256, 65535, 65536, 1 << 24};
    struct ktier_manifest m = parse(golden("zstd", KTIER_MANIFEST));
    m.chunk_bytes = 1 << 25;
    for (size_t i = 0; i < sizeof(spreads) / sizeof(*spreads); i++) {
        uint64_t ends[] = {9, 18 + spreads[i], 27 + spreads[i], 28 + spreads[i]};
        m.chunk_ends = ends;
        for (m.chunks_n = 1; m.chunks_n <= 4; m.chunks_n++) {
            m.segment.size = (int32_t)(m.chunks_n * m.chunk_bytes);
            struct ktier_manifest back = parse(fmt(&m));
            assert_int_equal(back.chunks_n, m.chunks_n);
            assert_memory_equal(back.chunk_ends, ends, m.chunks_n * sizeof(*ends));
        }
    }
}

static void manifests_that_cannot_be_used(void **state)
{
    (void)state;
    static const struct {
        const char *topic, *from, *to, *says;
        enum err e;
    } cases[] = {
        {"encrypted", "{", "{", "encrypted", ERR_UNSUPPORTED},
        {"plain", "\"1\"", "\"2\"", "version", ERR_UNSUPPORTED},
        {"plain", "{", "", "JSON", ERR_MALFORMED},
        {"plain", ":700", ":0", "chunkIndex", ERR_MALFORMED},
        {"plain", ":700", ":600", "chunkIndex", ERR_MALFORMED},
        {"plain", "false", "true", "chunkIndex", ERR_MALFORMED},
        {"zstd", ":2000", ":2101", "chunkIndex", ERR_MALFORMED},
        {"zstd", "KLUv", "KLUw", "chunkIndex", ERR_MALFORMED},
        {"plain", ":16}", ":-1}", "segmentIndexes", ERR_MALFORMED},
        {"plain", ":34}", ":2147483647}", "segmentIndexes", ERR_MALFORMED},
        {"plain", "\"plain\"", "\"a/b\"", "remoteLogSegmentMetadata", ERR_MALFORMED},
        {"plain", "{\"0\":0}", "{}", "remoteLogSegmentMetadata", ERR_MALFORMED},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct slice bytes = golden(cases[i].topic, KTIER_MANIFEST);
        const char *text = arena_fmt(&mem, "%.*s", SLICE_ARG(bytes)), *why;
        const char *at = strstr(text, cases[i].from);
        text = arena_fmt(&mem, "%.*s%s%s", (int)(at - text), text, cases[i].to,
                         at + strlen(cases[i].from));
        struct ktier_manifest m;
        assert_int_equal(ktier_manifest_parse(slice_str(text), &mem, &m, &why), cases[i].e);
        assert_non_null(strstr(why, cases[i].says));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_those_of_kafka),
        cmocka_unit_test(the_header_and_a_removal),
        cmocka_unit_test(impossible_records),
        cmocka_unit_test(names),
        cmocka_unit_test(manifests_are_those_of_the_plugin),
        cmocka_unit_test(sizes_of_chunks_in_every_width),
        cmocka_unit_test(manifests_that_cannot_be_used),
    };
    return cmocka_run_group_tests(tests, NULL, end);
}

// SPDX-License-Identifier: Apache-2.0
//
// The records of __consumer_offsets that Kafka 3.9.1 wrote (test/golden/kafka/groups.log, filled by
// GroupRecorder.java): after loading them the coordinator says what Kafka said (groups.txt), and it
// writes the same bytes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/coordination/group/coord.h"
#include "test/support/kgroup_rig.h"

#define GOLDEN "test/golden/kafka/groups"

static void load(struct kgroup_rig *r)
{
    kgroup_rig_open(r, NULL);
    for (int32_t i = 0; i < r->parts; i++) {
        kgroup_rig_unload(r, i);
    }
    FILE *f = fopen(GOLDEN ".log", "rb");
    assert_non_null(f);
    uint8_t *p = buf_reserve(&r->logs[0], 64 * 1024);
    r->logs[0].n = fread(p, 1, r->logs[0].n, f);
    fclose(f);
    r->parts = 1;
    kgroup_rig_load(r, 0);
}

// ---- what Kafka said

static void check_group(struct kgroup_rig *r, const char *id, const char *state,
                        const char *protocol)
{
    struct slice g = slice_str(id);
    struct describe_groups_request q = {.groups = &g, .groups_n = 1};
    const struct describe_groups_response *a =
        kgroup_rig_ask(r, KAPI_describe_groups, 4, &q, NULL)->answer;
    assert_true(slice_eq_str(a->groups[0].group_state, state));
    assert_true(slice_eq_str(a->groups[0].protocol_data, protocol));
}

static void check_member(struct kgroup_rig *r, const char *group, const char *id,
                         const char *instance, const char *client, const char *host)
{
    struct slice g = slice_str(group);
    struct describe_groups_request q = {.groups = &g, .groups_n = 1};
    const struct describe_groups_response *a =
        kgroup_rig_ask(r, KAPI_describe_groups, 4, &q, NULL)->answer;
    const struct describe_groups_response_member *m = a->groups[0].members;
    int32_t left = a->groups[0].members_n;
    while (left && !slice_eq_str(m->member_id, id)) {
        m++;
        left--;
    }
    assert_true(left > 0);
    assert_true(strcmp(instance, "-") ? slice_eq_str(m->group_instance_id, instance)
                                      : !m->group_instance_id.p);
    assert_true(slice_eq_str(m->client_id, client));
    assert_true(slice_eq_str(m->client_host, host));
    assert_true(m->member_assignment.n > 0);
    assert_true(m->member_metadata.n > 0);
}

static void check_offset(struct kgroup_rig *r, const char *group, const char *topic,
                         int32_t partition, long offset, int epoch, const char *metadata)
{
    struct offset_fetch_request_topic t = {
        .name = slice_str(topic), .partition_indexes = &partition, .partition_indexes_n = 1};
    struct offset_fetch_request q = {.group_id = slice_str(group), .topics = &t, .topics_n = 1};
    const struct offset_fetch_response *a =
        kgroup_rig_ask(r, KAPI_offset_fetch, 7, &q, NULL)->answer;
    const struct offset_fetch_response_partition *p = a->topics[0].partitions;
    assert_int_equal(p->committed_offset, offset);
    assert_int_equal(p->committed_leader_epoch, epoch);
    assert_true(slice_eq_str(p->metadata, metadata));
}

static void test_groups_are_as_kafka_described_them(void **state)
{
    (void)state;
    struct kgroup_rig r;
    load(&r);
    FILE *f = fopen(GOLDEN ".txt", "r");
    assert_non_null(f);
    char line[512], a[5][128];
    int groups = 0, members = 0, offsets = 0;
    while (fgets(line, sizeof(line), f)) {
        line[strcspn(line, "\n")] = 0;
        memset(a, 0, sizeof(a));
        int partition, epoch, end = 0;
        long offset;
        if (sscanf(line, "group %127s %127s %127s", a[0], a[1], a[2]) >= 2) {
            check_group(&r, a[0], a[1], a[2]);
            groups++;
        } else if (sscanf(line, "member %127s %127s %127s %127s %127s", a[0], a[1], a[2], a[3],
                          a[4]) == 5) {
            check_member(&r, a[0], a[1], a[2], a[3], a[4]);
            members++;
        } else {
            assert_int_equal(sscanf(line, "offset %127s %127s %d %ld %d%n", a[0], a[1], &partition,
                                    &offset, &epoch, &end),
                             5);
            check_offset(&r, a[0], a[1], partition, offset, epoch, line + end + 1);
            offsets++;
        }
    }
    fclose(f);
    assert_int_equal(groups, 6);
    assert_int_equal(members, 2);
    assert_int_equal(offsets, 7);
    kgroup_rig_close(&r);
}

// ---- the same bytes

// The codec's part of a key or value behind its version, there and back.
static void check_bytes(struct slice bytes, const struct kmsg_struct *type, bool is_key)
{
    struct arena mem = {0};
    struct kin in = kin_of(bytes);
    struct kmsg_form form = {type, kin_i16(&in), false};
    void *msg = arena_zalloc(&mem, type->size);
    kmsg_decode(&in, form, 64 * 1024, &mem, msg);
    assert_int_equal(in.err, 0);
    assert_int_equal(kin_left(&in), 0);
    assert_true(form.version == (is_key ? type == &kmsg_group_metadata_key ? 2 : 1 : 3) ||
                (!is_key && form.version == 1)); // with an expiry
    struct buf b = {0};
    kout_i16(&b, form.version);
    kmsg_encode(&b, form, msg);
    assert_true(slice_eq(buf_slice(&b), bytes));
    buf_fini(&b);
    arena_fini(&mem);
}

static void test_records_are_read_whole(void **state)
{
    (void)state;
    struct kgroup_rig r;
    load(&r);
    struct slice rest = buf_slice(&r.logs[0]);
    struct kbatch b;
    int offsets = 0, groups = 0, tombstones = 0;
    while (rest.n) {
        assert_int_equal(kbatch_next(&rest, &b), ERR_OK);
        struct kin in = kin_of(b.records);
        while (kin_left(&in) && !(b.attributes & KBATCH_CONTROL)) {
            struct krecord one;
            krecord_next(&in, &one);
            bool of_group = one.key.p[1] == 2;
            check_bytes(one.key, of_group ? &kmsg_group_metadata_key : &kmsg_offset_commit_key,
                        true);
            if (one.value.p) {
                check_bytes(one.value,
                            of_group ? &kmsg_group_metadata_value : &kmsg_offset_commit_value,
                            false);
            }
            groups += of_group;
            offsets += !of_group;
            tombstones += !one.value.p;
        }
    }
    assert_true(groups > 4);
    assert_true(offsets > 10);
    assert_int_equal(tombstones, 4);
    kgroup_rig_close(&r);
}

// The last record of a group in a log.
static struct slice last_record(struct slice log, struct slice key)
{
    struct slice found = SLICE_NULL;
    struct kbatch b;
    while (log.n) {
        assert_int_equal(kbatch_next(&log, &b), ERR_OK);
        struct kin in = kin_of(b.records);
        while (kin_left(&in)) {
            struct krecord one;
            krecord_next(&in, &one);
            found = slice_eq(one.key, key) ? one.value : found;
        }
    }
    return found;
}

static void test_a_group_is_written_as_kafka_writes_it(void **state)
{
    (void)state;
    static const struct {
        const char *key;
        size_t n;
    } keys[] = {{"\0\2\0\4pair", 8}, {"\0\2\0\4left", 8}};
    struct kgroup_rig r;
    load(&r);
    for (size_t i = 0; i < 2; i++) {
        struct slice key = slice_of(keys[i].key, keys[i].n);
        struct kgroup *g = kgroup_find(r.c, slice_skip(key, 4));
        assert_non_null(g);
        krecords_of_group(g, KWRITE_GROUP);
        const struct kaction *a = &r.c->frame.actions[r.c->frame.actions_n - 1];
        assert_int_equal(a->type, KACTION_WRITE);
        struct slice ours = last_record(buf_slice(&a->write.batch), key);
        struct slice theirs = last_record(buf_slice(&r.logs[0]), key);
        assert_true(theirs.n > 20);
        assert_int_equal(ours.n, theirs.n);
        assert_memory_equal(ours.p, theirs.p, theirs.n);
    }
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_groups_are_as_kafka_described_them),
        cmocka_unit_test(test_records_are_read_whole),
        cmocka_unit_test(test_a_group_is_written_as_kafka_writes_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

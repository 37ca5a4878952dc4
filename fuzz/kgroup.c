// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the log of a partition of __consumer_offsets (first byte even), and then as requests
// to the coordinator of groups, each after its key, its version and a length of two bytes. Its
// invariants hold after every step, and whoever asks is answered.
#include "broker/wire/batch.h"
#include "test/support/kgroup_rig.h"

enum { DECODED_MAX = 256 * 1024 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const int16_t keys[] = {KAPI_join_group,
                               KAPI_sync_group,
                               KAPI_heartbeat,
                               KAPI_leave_group,
                               KAPI_list_groups,
                               KAPI_offset_commit,
                               KAPI_offset_fetch,
                               KAPI_offset_delete,
                               KAPI_delete_groups,
                               KAPI_describe_groups,
                               KAPI_consumer_group_heartbeat,
                               KAPI_consumer_group_describe,
                               KAPI_streams_group_heartbeat,
                               KAPI_streams_group_describe};

static void ask(struct kgroup_rig *r, struct kin *in)
{
    const struct kapi *api = kapi_find(keys[(uint8_t)kin_i8(in) % (sizeof(keys) / sizeof(*keys))]);
    int16_t version = (int16_t)((uint8_t)kin_i8(in) % (api->last + 1));
    size_t n = (uint16_t)kin_i16(in);
    size_t left = kin_left(in);
    struct kin body = kin_of(slice_of(in->p, n < left ? n : left));
    kin_take(in, n < left ? n : left);
    struct kmsg_form form = kapi_request_form(api, version);
    struct arena mem = {0};
    void *msg = arena_zalloc(&mem, form.type->size);
    kmsg_decode(&body, form, DECODED_MAX, &mem, msg);
    if (!body.err) {
        kgroup_rig_ask(r, api->key, version, msg, NULL);
    }
    arena_fini(&mem);
}

// Takes the whole batches as the log. It mends their checksums, or no change would reach a record.
static void load(struct kgroup_rig *r, struct kin *in)
{
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        kgroup_rig_unload(r, i);
    }
    r->parts = 1;
    struct slice rest = slice_of(in->p, kin_left(in));
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        uint8_t *to = memcpy(buf_reserve(&r->logs[0], b.bytes.n), b.bytes.p, b.bytes.n);
        if (b.magic == KBATCH_MAGIC) {
            kbatch_stamp(to, b.bytes.n, b.attributes, b.max_timestamp);
        }
        kin_take(in, b.bytes.n);
    }
    kgroup_rig_load(r, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct kgroup_rig r;
    struct kin in = kin_of(slice_of(data + 1, size - 1));
    kgroup_rig_open(&r, NULL);
    kgroup_rig_topic(&r, "t", 1, 3);
    if (data[0] % 2 == 0) {
        load(&r, &in);
    }
    while (kin_left(&in)) {
        ask(&r, &in);
        kgroup_rig_pass(&r, 1000);
    }
    kgroup_rig_pass(&r, 60 * 60 * 1000);
    for (int32_t i = 0; i < r.parts; i++) {
        kgroup_rig_unload(&r, i);
    }
    must(r.asks_open == 0);
    kgroup_rig_close(&r);
    return 0;
}

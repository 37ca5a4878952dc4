// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the key of a share partition, and as records of __share_group_state: keys and
// values, each behind a length of one byte. The share coordinator's invariants hold after it has
// loaded them, and while it renews their snapshots and prunes the log.
#include "broker/coordination/share_state/kshare_state.h"
#include "broker/coordination/share_state/wire.h"
#include "broker/wire/batch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_key(struct slice text)
{
    struct share_state_key key, again;
    struct arena mem = {0};
    if (kshare_state_key_parse(text, &key)) {
        must(kshare_state_key_parse(kshare_state_key_fmt(&mem, &key), &again));
        must(slice_eq(key.group_id, again.group_id));
        must(memcmp(&key.topic_id, &again.topic_id, sizeof(key.topic_id)) == 0);
        must(key.partition == again.partition);
    }
    arena_fini(&mem);
}

static struct slice take(struct slice *in)
{
    size_t n = in->n ? in->p[0] : 0;
    *in = slice_skip(*in, in->n > 0);
    struct slice part = slice_head(*in, n < in->n ? n : in->n);
    *in = slice_skip(*in, part.n);
    return n ? part : SLICE_NULL;
}

static bool has_topic(const void *topics, const struct kmsg_uuid *id)
{
    (void)topics;
    return id->bytes[0] % 2;
}

// Returns the id of the step's write, or 0.
static uint64_t step(struct kshare_coord *c, struct kcoord_event ev)
{
    struct kcoord_out out;
    kshare_coord_step(c, &ev, &out);
    kshare_coord_check(c);
    for (size_t i = 0; i < out.n; i++) {
        if (out.actions[i].type == KACTION_WRITE) {
            return out.actions[i].write.id;
        }
    }
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_of(data, size);
    struct buf log = {0};
    struct kbatch_builder batch;
    try_key(in);
    kbatch_begin(&batch, &log, 0, 0);
    do {
        struct slice key = take(&in);
        kbatch_put(&batch, key, take(&in), 0);
    } while (in.n);
    kbatch_end(&batch);
    struct kshare_coord *c = kshare_coord_new(&(struct kshare_coord_settings){
        .prune_ms = 1, .bytes_max = SIZE_MAX, .has_topic = has_topic});
    step(c, (struct kcoord_event){.type = KCOORD_LOAD, .partitions = 1});
    step(c, (struct kcoord_event){.type = KCOORD_RECORDS, .batches = buf_slice(&log)});
    step(c, (struct kcoord_event){.type = KCOORD_LOADED});
    for (int64_t i = 1; i < 8; i++) {
        struct mono now = mono_add_ms((struct mono){0}, i / 2);
        uint64_t write = step(c, (struct kcoord_event){.type = KCOORD_TICK, .now = now});
        if (write) {
            step(c, (struct kcoord_event){
                        .type = KCOORD_WRITTEN, .write = write, .offset = i << 32, .now = now});
        }
    }
    kshare_coord_free(&c);
    buf_fini(&log);
    return 0;
}

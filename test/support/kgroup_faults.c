// SPDX-License-Identifier: Apache-2.0
#include "test/support/kgroup_faults.h"

#include "base/mem.h"
#include "broker/wire/batch.h"

struct stored {
    int64_t offset;
    struct slice key, value;
    bool is_kept;
};

static struct stored *read_log(struct slice log, size_t *n)
{
    struct stored *all = NULL;
    size_t cap = 0;
    *n = 0;
    for (struct kbatch b; kbatch_next(&log, &b) == ERR_OK;) {
        for (struct kin in = kin_of(b.records); kin_left(&in);) {
            struct krecord r;
            krecord_next(&in, &r);
            mem_grow((void **)&all, &cap, *n + 1, sizeof(*all));
            all[(*n)++] = (struct stored){krecord_offset(&b, &r), r.key, r.value, true};
        }
    }
    return all;
}

size_t kgroup_rig_compact(struct kgroup_rig *rig, int32_t partition, struct rng *rng)
{
    struct buf *log = &rig->logs[partition], next = {0};
    size_t n, kept = 0;
    struct stored *records = read_log(buf_slice(log), &n);
    for (struct stored *r = records; r < records + n; r++) {
        bool has_successor = false, has_predecessor = false;
        for (const struct stored *x = records; x < records + n && !has_successor; x++) {
            bool is_same = x != r && x->is_kept && slice_eq(x->key, r->key);
            has_successor = is_same && x > r;
            has_predecessor = has_predecessor || is_same;
        }
        r->is_kept = !(has_successor || (!r->value.p && !has_predecessor)) ||
                     (rng && rng_below(rng, 4) == 0);
        if (r->is_kept) {
            struct kbatch_builder m;
            kbatch_begin(&m, &next, 0, 0);
            kbatch_put(&m, r->key, r->value, 0);
            kbatch_end(&m);
            kbatch_assign_offset(next.p + m.at, r->offset, 0);
            kept++;
        }
    }
    mem_free(records);
    buf_fini(log);
    *log = next;
    return kept;
}

void kgroup_rig_fail_write(struct kgroup_rig *r, int32_t partition, struct rng *rng)
{
    if (rng_below(rng, 2) == 0) {
        kgroup_rig_unload(r, partition);
        for (size_t kept = rng_below(rng, r->writes_n + 1); r->writes_n; kept -= kept > 0) {
            kgroup_rig_written(r, kept ? KERR_NONE : KERR_NOT_LEADER_OR_FOLLOWER);
        }
        kgroup_rig_load(r, partition);
    } else if (r->writes_n) {
        if (rng_below(rng, 2) == 0) {
            kgroup_rig_append(r);
        }
        kgroup_rig_written(r, KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    }
}

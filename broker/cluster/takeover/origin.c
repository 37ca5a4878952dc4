// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/origin.h"

#include <inttypes.h>

#include "broker/config/settings.h"
#include "broker/storage/files/checkpoint.h"

#define FEATURE "feature."

void ktakeover_origin_encode(struct buf *b, const struct kraft_image *m)
{
    struct arena mem = {0};
    const void **features = kraft_image_sorted(m, KRAFT_FEATURES, &mem);
    buf_fmt(b, "epoch=%" PRId32 "\noffset=%" PRId64 "\n", m->end.epoch, m->end.offset);
    if (m->kraft_version) {
        buf_fmt(b, FEATURE "kraft.version=%d\n", m->kraft_version);
    }
    for (size_t i = 0; i < m->tables[KRAFT_FEATURES].n; i++) {
        const struct kraft_feature *f = features[i];
        buf_fmt(b, FEATURE "%.*s=%d\n", SLICE_ARG(f->r.name), f->r.level);
    }
    arena_fini(&mem);
}

bool ktakeover_origin_decode(struct slice text, struct arena *a, struct ktakeover_origin *o)
{
    size_t most = text.n / strlen(FEATURE) + 1;
    *o = (struct ktakeover_origin){.levels = arena_alloc(a, most * sizeof(*o->levels))};
    while (text.n) {
        struct slice value = ksetting_next_word(&text, '\n'), key = ksetting_next_word(&value, '=');
        int64_t n;
        if (!plog_number(value, &n)) {
            return false;
        }
        if (slice_eq_str(key, "offset")) {
            o->end.offset = n;
        } else if (slice_eq_str(key, "epoch") && n <= INT32_MAX) {
            o->end.epoch = (int32_t)n;
        } else if (slice_has_prefix(key, SLICE_LIT(FEATURE)) && n <= INT16_MAX) {
            o->levels[o->levels_n++] = (struct ktakeover_level){
                arena_copy(a, slice_skip(key, strlen(FEATURE))), (int16_t)n};
        } else {
            return false;
        }
    }
    return o->end.offset > 0;
}

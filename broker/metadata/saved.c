// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/saved.h"

#include "base/crc32c.h"
#include "broker/metadata/topics.h"

enum { VERSION = 0, HEAD = 2 + 8, SUM = 4 };

static struct kmsg_form form_of(int32_t object)
{
    return (struct kmsg_form){object == KSAVED_CLUSTER ? &kmsg_saved_cluster : &kmsg_saved_groups,
                              VERSION, true};
}

void ksaved_encode(struct buf *to, int32_t object, int64_t time_ms, const void *content)
{
    size_t start = to->n;
    buf_put_u8(to, VERSION >> 8);
    buf_put_u8(to, VERSION & 0xff);
    buf_put_i64(to, time_ms);
    kmsg_encode(to, form_of(object), content);
    buf_put_i32(to, (int32_t)crc32c(0, slice_skip(buf_slice(to), start)));
}

uint32_t ksaved_digest(struct slice bytes)
{
    must(bytes.n >= HEAD + SUM);
    return crc32c(0, slice_skip(slice_head(bytes, bytes.n - SUM), HEAD));
}

static bool is_possible(const struct saved_cluster *c)
{
    bool is = c->group_partitions >= 0 && c->group_partitions <= KSAVED_PARTITIONS_MAX;
    for (int32_t i = 0; i < c->topics_n && is; i++) {
        const struct saved_topic *t = &c->topics[i];
        is = ktopic_name_is_valid(t->name) && t->partitions > 0 &&
             t->partitions <= KSAVED_PARTITIONS_MAX && t->replication_factor > 0;
    }
    return is;
}

void *ksaved_decode(struct slice bytes, int32_t object, struct arena *mem, int64_t *time_ms)
{
    if (bytes.n < HEAD + SUM) {
        return NULL;
    }
    struct slice summed = slice_head(bytes, bytes.n - SUM);
    struct kin in = kin_of(summed);
    if (crc32c(0, summed) != be32_get(bytes.p + summed.n) || kin_i16(&in) != VERSION) {
        return NULL;
    }
    *time_ms = kin_i64(&in);
    void *content = kmsg_make(mem, form_of(object).type, 1);
    kmsg_decode(&in, form_of(object), 4 * (size_t)KSAVED_BYTES_MAX, mem, content);
    bool is_good = !in.err && !kin_left(&in) && *time_ms >= 0;
    return is_good && (object != KSAVED_CLUSTER || is_possible(content)) ? content : NULL;
}

bool ksaved_is_acls(const struct saved_entity *e)
{
    return slice_has_prefix(e->path, SLICE_LIT("acls/"));
}

const struct saved_setting *ksaved_setting_find(const struct saved_setting *v, int32_t n,
                                                struct slice name)
{
    for (int32_t i = 0; i < n; i++) {
        if (slice_eq(v[i].name, name)) {
            return &v[i];
        }
    }
    return NULL;
}

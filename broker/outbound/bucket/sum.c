// SPDX-License-Identifier: Apache-2.0
//
// The checksums of an object's parts. They are made while the caller checks its records, so the
// store refuses a part for which the disk gives other bytes later.
#include "broker/outbound/bucket/backend.h"

// S3 takes 10,000. An object may turn out somewhat larger than expected.
enum { PARTS_MAX = 9000 };

void kbucket_sum_init(struct kbucket_sum *s, const struct kbucket_call *c, uint64_t expected_size)
{
    uint64_t least = expected_size / PARTS_MAX + 1, usual = c->bucket->part_bytes;
    *s = (struct kbucket_sum){.part_bytes = usual > least ? usual : least};
    md5_init(&s->md5);
}

static void end_part(struct kbucket_sum *s)
{
    md5_end(&s->md5, buf_reserve(&s->parts, KBUCKET_MD5));
    md5_init(&s->md5);
}

void kbucket_sum_add(struct kbucket_sum *s, struct slice bytes)
{
    while (bytes.n) {
        if (s->size && s->size % s->part_bytes == 0) {
            end_part(s);
        }
        uint64_t room = s->part_bytes - s->size % s->part_bytes;
        size_t n = bytes.n < room ? bytes.n : (size_t)room;
        md5_add(&s->md5, slice_head(bytes, n));
        bytes = slice_skip(bytes, n);
        s->size += n;
    }
}

void kbucket_sum_end(struct kbucket_sum *s, struct kbucket_body *body)
{
    end_part(s);
    body->size = s->size;
    body->sum = s->size > s->part_bytes ? s : NULL;
    memcpy(body->md5, s->parts.p, KBUCKET_MD5);
}

void kbucket_sum_fini(struct kbucket_sum *s)
{
    buf_fini(&s->parts);
}

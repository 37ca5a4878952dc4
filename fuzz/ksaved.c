// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the owner of a prefix, and with a right checksum as an object of a cluster's backup.
// What is accepted can be written, and is then read with the same content.
#include "base/crc32c.h"
#include "broker/metadata/saved.h"
#include "broker/replication/remote/claim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_claim(struct slice in)
{
    struct buf text = {0};
    struct kprefix_claim c, again;
    buf_put_slice(&text, in);
    buf_fmt(&text, "crc32c=%u\n", crc32c(0, in));
    if (kprefix_claim_decode(buf_slice(&text), &c)) {
        buf_clear(&text);
        kprefix_claim_encode(&text, &c);
        must(kprefix_claim_decode(buf_slice(&text), &again));
        must(kprefix_claim_same_owner(&c, &again));
    }
    struct kprefix_mark m, same;
    if (kprefix_mark_decode(buf_slice(&text), &m)) {
        buf_clear(&text);
        kprefix_mark_encode(&text, &m);
        must(kprefix_mark_decode(buf_slice(&text), &same));
        must(memcmp(&m, &same, sizeof(m)) == 0);
    }
    buf_fini(&text);
}

static void try_object(struct slice in, int32_t object)
{
    struct arena mem = {0};
    struct buf bytes = {0}, first = {0}, second = {0};
    int64_t time_ms;
    buf_put_slice(&bytes, in);
    buf_put_i32(&bytes, (int32_t)crc32c(0, in));
    const void *content = ksaved_decode(buf_slice(&bytes), object, &mem, &time_ms);
    if (content) {
        ksaved_encode(&first, object, time_ms, content);
        content = ksaved_decode(buf_slice(&first), object, &mem, &time_ms);
        must(content);
        ksaved_encode(&second, object, time_ms, content);
        must(slice_eq(buf_slice(&first), buf_slice(&second)));
    }
    buf_fini(&second);
    buf_fini(&first);
    buf_fini(&bytes);
    arena_fini(&mem);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_claim(slice_of(data, size));
    try_object(slice_of(data, size), KSAVED_CLUSTER);
    try_object(slice_of(data, size), 0);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as the manifest of a remote segment, as the name of an object, and as batches of
// the topic __remote_log_metadata. What is accepted is written again, and must be read back.
//
// Input: the bytes. The checksums of batches play no part.
#include "base/must.h"
#include "broker/storage/tier/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_manifest(struct slice text, struct arena *mem)
{
    struct ktier_manifest m, back;
    const char *why = NULL;
    if (ktier_manifest_parse(text, mem, &m, &why)) {
        must(why);
        return;
    }
    struct buf once = {0}, twice = {0};
    ktier_manifest_fmt(&once, &m);
    must(ktier_manifest_parse(buf_slice(&once), mem, &back, &why) == ERR_OK);
    ktier_manifest_fmt(&twice, &back);
    must(slice_eq(buf_slice(&once), buf_slice(&twice)));
    buf_fini(&once);
    buf_fini(&twice);
}

static void read_name(struct slice name, struct arena *mem)
{
    struct ktier_record r = {0};
    struct slice suffix;
    if (ktier_name_parse(name, &r, &suffix)) {
        const char *stem = ktier_segment_name(mem, "", &r);
        must(slice_eq_str(name, arena_fmt(mem, "%s%.*s", stem, SLICE_ARG(suffix))));
    }
}

// Appends a batch with the same record. False: the first record of the batch is not accepted.
static bool copy_record(const struct kbatch *b, struct arena *mem, struct buf *to)
{
    struct kin in = kin_of(b->records);
    struct krecord from;
    struct ktier_record r;
    struct kbatch_builder m;
    krecord_next(&in, &from);
    if (in.err || ktier_record_decode(&from, mem, &r)) {
        return false;
    }
    must(ktier_segment_name(mem, "", &r));
    must(ktier_record_partition(&r.of, 50) >= 0);
    kbatch_begin(&m, to, 0, 0);
    ktier_record_put(&m, &r);
    kbatch_end(&m);
    return true;
}

static void read_records(struct slice log, struct arena *mem)
{
    for (struct kbatch b; kbatch_next(&log, &b) == ERR_OK;) {
        struct buf once = {0}, twice = {0};
        if (copy_record(&b, mem, &once)) {
            must(kbatch_peek(buf_slice(&once), &b) == ERR_OK);
            must(copy_record(&b, mem, &twice));
            must(slice_eq(buf_slice(&once), buf_slice(&twice)));
        }
        buf_fini(&once);
        buf_fini(&twice);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena mem = {0};
    read_manifest(slice_of(data, size), &mem);
    read_name(slice_of(data, size), &mem);
    read_records(slice_of(data, size), &mem);
    arena_fini(&mem);
    return 0;
}

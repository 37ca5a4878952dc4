// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as the snapshot of a format, and as the values of the options of `format`. What
// the options give is written to a snapshot, and must be read back.
//
// Input: the snapshot. Its checksums are corrected first, so that changed records are decoded.
#include "base/must.h"
#include "broker/cluster/format/arguments.h"
#include "broker/cluster/format/snapshot.h"
#include "broker/wire/batch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_snapshot(struct slice input, struct arena *mem)
{
    struct buf bytes = {0};
    struct kbatch b;
    while (kbatch_next(&input, &b) == ERR_OK && b.magic == KBATCH_MAGIC) {
        kbatch_encode(&bytes, &b, b.records);
    }
    buf_put_slice(&bytes, input);
    struct kformat f = {0};
    if (kformat_snapshot_decode(buf_slice(&bytes), mem, &f) == ERR_OK) {
        for (size_t i = 0; i < f.voters_n; i++) {
            must(f.voters[i].id >= 0 && f.voters[i].host);
        }
    }
    buf_fini(&bytes);
}

static void read_options(struct slice text, struct arena *mem)
{
    struct kformat_user user;
    struct kformat f = {.users = &user}, back = {0};
    struct buf why = {0}, bytes = {0};
    if (!kformat_voters_parse(text, 1, mem, &f, &why)) {
        f.voters_n = 0;
    }
    f.users_n = kformat_user_parse(text, SLICE_LIT("salt"), mem, &user, &why);
    kformat_snapshot_encode(&bytes, &f, "CONTROLLER");
    must(kformat_snapshot_decode(buf_slice(&bytes), mem, &back) == ERR_OK);
    must(back.voters_n == f.voters_n && back.users_n == f.users_n);
    must(!f.users_n || strcmp(back.users[0].credential, user.credential) == 0);
    buf_fini(&why);
    buf_fini(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena mem = {0};
    read_snapshot(slice_of(data, size), &mem);
    read_options(slice_of(data, size), &mem);
    arena_fini(&mem);
    return 0;
}

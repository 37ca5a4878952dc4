// SPDX-License-Identifier: Apache-2.0
//
// Each node tells in Hello what its file says about the common settings. The leader keeps that of
// the voters in one znode, where the brokers read it. A voter that is down keeps its line, so no
// setting changes with an election.
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/config/roles.h"

enum { PROPOSE_AGAIN_MS = 200 };

struct slice ktree_own_file(const struct kquorum *q, struct arena *mem)
{
    struct kcommon_file f = kroles_common(q->set);
    struct buf b = {0};
    kcommon_encode(&b, &f);
    struct slice line = arena_copy(mem, buf_slice(&b));
    buf_fini(&b);
    return line;
}

static struct kcommon_file file_of(struct kquorum *q, int32_t id, struct slice stored)
{
    if (id == q->id) {
        return kroles_common(q->set);
    }
    const struct knode *node = knodes_find(&q->nodes, id);
    if (node && node->file.roles) {
        return node->file;
    }
    while (stored.n) {
        struct kcommon_file f = kcommon_decode(&stored);
        if (f.id == id) {
            return f;
        }
    }
    return (struct kcommon_file){0};
}

void ktree_store_files(struct kquorum *q)
{
    if (q->common_pause.place) {
        return;
    }
    struct arena mem = {0};
    struct buf lines = {0};
    const char *path = arena_fmt(&mem, "%s%s", ktree_root(q, &mem), KZ_VOTERS_FILES);
    struct slice stored = ktree_data(q, path);
    for (size_t i = 0; i < q->member.voters.n; i++) {
        struct kcommon_file f = file_of(q, q->member.voters.ids[i], stored);
        if (f.roles) {
            kcommon_encode(&lines, &f);
            buf_put_u8(&lines, '\n');
        }
    }
    if (lines.n && !slice_eq(stored, buf_slice(&lines))) {
        ktree_write(q, path, buf_slice(&lines));
        kloop_after(&q->loop, &q->common_pause, PROPOSE_AGAIN_MS);
    }
    buf_fini(&lines);
    arena_fini(&mem);
}

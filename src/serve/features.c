// SPDX-License-Identifier: Apache-2.0
//
// ClickHouse: KeeperFeatureFlags, KeeperConstants.
#include "serve/features.h"

#include "wire/jute.h"
#include "wire/ops.h"

enum { KEEPER_OPS = 500 };

// Flag n is the bit 0x80 >> n % 8 of byte n / 8. MULTI_READ (1) is off, because ClickHouse Keeper
// encodes the errors in a multiRead differently from Apache's servers.
enum {
    FILTERED_LIST = 0x80,           // flag 0
    CHECK_NOT_EXISTS = 0x20,        // flag 2
    CREATE_IF_NOT_EXISTS = 0x10,    // flag 3
    REMOVE_RECURSIVE = 0x08,        // flag 4
    CHECK_STAT = 0x02,              // flag 6
    PERSISTENT_WATCHES = 0x01,      // flag 7: addWatch
    CREATE_WITH_STATS = 0x80,       // flag 8: create2
    TRY_REMOVE = 0x40,              // flag 9
    LIST_WITH_STAT_AND_DATA = 0x20, // flag 10
};

static const uint8_t flags[] = {FILTERED_LIST | CHECK_NOT_EXISTS | CREATE_IF_NOT_EXISTS |
                                    REMOVE_RECURSIVE | CHECK_STAT | PERSISTENT_WATCHES,
                                CREATE_WITH_STATS | TRY_REMOVE | LIST_WITH_STAT_AND_DATA};

static const struct feature_node {
    struct slice path, name, data;
} nodes[] = {
    {SLICE_LIT("/keeper"), SLICE_LIT("keeper"), SLICE_LIT("")},
    // for clients that do not know the flags; 1: FILTERED_LIST
    {SLICE_LIT("/keeper/api_version"), SLICE_LIT("api_version"), SLICE_LIT("1")},
    {SLICE_LIT("/keeper/feature_flags"), SLICE_LIT("feature_flags"), {flags, sizeof(flags)}},
    // Reeve's own. It is not listed, so that /keeper looks as on ClickHouse Keeper.
    {SLICE_LIT("/keeper/pages"), SLICE_LIT("pages"), SLICE_LIT("1")},
};
enum { NODES = sizeof(nodes) / sizeof(nodes[0]), LISTED = 2 };

bool features_serves(const struct serve_config *cfg, int32_t op)
{
    return op < KEEPER_OPS || cfg->keeper_operations;
}

enum zkerr features_read(int32_t op, struct slice path, struct buf *out)
{
    int i = 0;
    while (i < NODES && !slice_eq(path, nodes[i].path)) {
        i++;
    }
    if (i == NODES) {
        return ZK_NONODE;
    }
    int32_t children = i == 0 ? LISTED : 0;
    struct node_stat stat = {.data_length = (int32_t)nodes[i].data.n, .num_children = children};
    if (op == OP_GET_DATA) {
        jute_put_bytes(out, nodes[i].data);
    } else if (op != OP_EXISTS) {
        buf_put_i32(out, children);
        for (int32_t c = 1; c <= children; c++) {
            jute_put_bytes(out, nodes[c].name);
        }
    }
    if (op != OP_GET_CHILDREN) {
        jute_put_record(out, &record_node_stat, &stat);
    }
    if (op == OP_FIRST_PAGE) {
        buf_put_i64(out, 0);
    }
    return ZK_OK;
}

// SPDX-License-Identifier: Apache-2.0
//
// Kafka: MetadataVersion.
#include "broker/cluster/kraft/level.h"

static const char *const names[] = {
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1",
    "3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0",
    "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1",
    "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2"};
_Static_assert(sizeof(names) / sizeof(*names) == KRAFT_LEVEL_MAX - KRAFT_LEVEL_MIN + 1,
               "each level has a name");

const char *kraft_level_name(int16_t level)
{
    bool is_known = level >= KRAFT_LEVEL_MIN && level <= KRAFT_LEVEL_MAX;
    return is_known ? names[level - KRAFT_LEVEL_MIN] : NULL;
}

int16_t kraft_level_find(struct slice name)
{
    for (int16_t level = KRAFT_LEVEL_MAX; level >= KRAFT_LEVEL_MIN; level--) {
        const char *full = kraft_level_name(level);
        struct slice release = slice_of(full, (size_t)(strchr(full, '-') - full));
        bool is_release =
            slice_has_prefix(name, release) && (name.n == release.n || name.p[release.n] == '.');
        if (is_release || slice_eq_str(name, full)) {
            return level;
        }
    }
    return 0;
}

enum err kraft_level_check(int16_t level, struct buf *why)
{
    if (kraft_level_name(level)) {
        return ERR_OK;
    }
    bool is_new = level > KRAFT_LEVEL_MAX;
    int16_t limit = is_new ? KRAFT_LEVEL_MAX : KRAFT_LEVEL_MIN;
    buf_fmt(why, "The cluster's metadata.version is %d, but the %s that this release knows is %d",
            level, is_new ? "highest" : "lowest", limit);
    buf_fmt(why, " (%s). %s", kraft_level_name(limit),
            is_new ? "Install a newer reeve-broker"
                   : "Upgrade Kafka to 3.9, and run `kafka-features.sh --bootstrap-server "
                     "HOST:PORT upgrade --metadata 3.9`");
    return ERR_UNSUPPORTED;
}

static int version_at(int16_t level, enum kraft_type type)
{
    bool has_dirs = level >= KRAFT_LEVEL_DIRECTORIES, has_cordons = level >= KRAFT_LEVEL_CORDONS;
    bool has_migration = level >= KRAFT_LEVEL_MIGRATION;
    switch (type) {
    case KRAFT_REGISTER_BROKER_RECORD:
        return 1 + has_migration + has_dirs + has_cordons;
    case KRAFT_BROKER_CHANGE_RECORD:
        return 1 + has_dirs + has_cordons;
    case KRAFT_PARTITION_RECORD:
    case KRAFT_PARTITION_CHANGE_RECORD:
        return has_dirs + (level >= KRAFT_LEVEL_ELR);
    case KRAFT_ZK_MIGRATION_RECORD:
        return has_migration ? 0 : -1;
    case KRAFT_SCRAM_RECORD:
    case KRAFT_REMOVE_SCRAM_RECORD:
        return level >= KRAFT_LEVEL_SCRAM ? 0 : -1;
    case KRAFT_BEGIN_RECORD:
    case KRAFT_END_RECORD:
    case KRAFT_ABORT_RECORD:
        return level >= KRAFT_LEVEL_TRANSACTIONS ? 0 : -1;
    case KRAFT_TOKEN_RECORD:
    case KRAFT_REMOVE_TOKEN_RECORD:
        return level >= KRAFT_LEVEL_TOKENS ? 0 : -1;
    case KRAFT_REGISTER_CONTROLLER_RECORD:
        return level >= KRAFT_LEVEL_CONTROLLERS ? 0 : -1;
    case KRAFT_CLEAR_ELR_RECORD:
        return level >= KRAFT_LEVEL_ELR ? 0 : -1;
    case KRAFT_UNREGISTER_CONTROLLER_RECORD:
        return level >= KRAFT_LEVEL_CONTROLLER_REMOVAL ? 0 : -1;
    default:
        return 0;
    }
}

int16_t kraft_level_version(int16_t level, enum kraft_type type)
{
    return (int16_t)version_at(level, type);
}

// SPDX-License-Identifier: Apache-2.0
//
// Counts and limits the memory of members and offsets. Only requests are refused: what is loaded
// from the log is always kept.
#include "broker/base/budget.h"
#include "broker/coordination/group/common/group.h"

static size_t share(const struct kgroup_coord *c, size_t bytes)
{
    return kbudget_share(c->set.memory_limit, bytes);
}

// ---- members

void kmemory_add_to_members(struct kgroup *g, size_t bytes, size_t instead_of)
{
    g->members_bytes += bytes - instead_of;
    g->coord->members_bytes += bytes - instead_of;
}

int16_t kmemory_refuse(const struct kgroup *g, const char *what, const char *limit, int16_t error)
{
    kgroup_log(g->coord, g, LOG_WARN, "%s is refused (%s)", what, limit);
    return error;
}

const char *kmemory_check_members(const struct kgroup *g, size_t more_bytes)
{
    const struct kgroup_coord *c = g->coord;
    return g->members_bytes + more_bytes > KLIMIT_GROUP_MEMBERS_BYTES
               ? KLIMIT_NAME(GROUP_MEMBERS_BYTES)
           : c->members_bytes + more_bytes > share(c, KLIMIT_MEMBERS_BYTES)
               ? KLIMIT_NAME(MEMBERS_BYTES)
               : NULL;
}

int16_t kmemory_admit_members(const struct kgroup *g, size_t bytes, const char **limit)
{
    *limit = bytes ? kmemory_check_members(g, bytes) : NULL;
    if (*limit) {
        bool is_full = g->members_bytes + bytes > KLIMIT_GROUP_MEMBERS_BYTES;
        return kmemory_refuse(g, "a member", *limit,
                              is_full ? KERR_GROUP_MAX_SIZE_REACHED
                                      : KERR_COORDINATOR_NOT_AVAILABLE);
    }
    bool is_new = !g->generation && !g->members_n && !g->modern && !g->offsets.n;
    if (is_new && g->coord->offsets_bytes > share(g->coord, KLIMIT_OFFSETS_BYTES)) {
        *limit = KLIMIT_NAME(OFFSETS_BYTES);
        return kmemory_refuse(g, "a new group", *limit, KERR_COORDINATOR_NOT_AVAILABLE);
    }
    return KERR_NONE;
}

// ---- offsets

// A group outlives its members as offsets do, so it counts among them.
void kmemory_count_group(struct kgroup *g, bool exists)
{
    size_t bytes = sizeof(*g) + KMEMORY_OVERHEAD + g->id.name.n + g->protocol_type.n +
                   g->protocol.n + g->leftovers.n + (g->modern ? kgroup_ops(g)->bytes(g) : 0);
    g->coord->offsets_bytes += (exists ? bytes : 0) - g->bytes;
    g->bytes = bytes;
}

int16_t kmemory_admit_offsets(const struct kgroup *g, size_t bytes, size_t txn_offsets_bytes)
{
    const struct kgroup_coord *c = g->coord;
    if (bytes && g->offsets_bytes + bytes > KLIMIT_GROUP_OFFSETS_BYTES) {
        return kmemory_refuse(g, "a commit", KLIMIT_NAME(GROUP_OFFSETS_BYTES),
                              KERR_INVALID_COMMIT_OFFSET_SIZE);
    }
    if (bytes && c->offsets_bytes + bytes > share(c, KLIMIT_OFFSETS_BYTES)) {
        return kmemory_refuse(g, "a commit", KLIMIT_NAME(OFFSETS_BYTES),
                              KERR_INVALID_COMMIT_OFFSET_SIZE);
    }
    if (txn_offsets_bytes &&
        g->part->txn_offsets_bytes + txn_offsets_bytes > KLIMIT_OPEN_OFFSETS_BYTES) {
        return kmemory_refuse(g, "a commit", KLIMIT_NAME(OPEN_OFFSETS_BYTES),
                              KERR_COORDINATOR_NOT_AVAILABLE);
    }
    return KERR_NONE;
}

int16_t kmemory_admit_lasting(const struct kgroup *g, const char *what, size_t bytes, int16_t error)
{
    bool fits = g->coord->offsets_bytes + bytes <= share(g->coord, KLIMIT_OFFSETS_BYTES);
    return fits ? KERR_NONE : kmemory_refuse(g, what, KLIMIT_NAME(OFFSETS_BYTES), error);
}

// SPDX-License-Identifier: Apache-2.0
//
// Counts and limits the memory of members and offsets. Only requests are refused: what is loaded
// from the log is always kept.
#include "broker/base/budget.h"
#include "broker/group/coord.h"

enum { OVERHEAD = 64 }; // bytes of the allocator and of the tables, for one object

static size_t share(const struct kgroup_coord *c, size_t bytes)
{
    return kbudget_share(c->set.memory_limit, bytes);
}

// ---- members

static size_t protocols_size(const struct join_group_request_protocol *of, int32_t n)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < n; i++) { // struct ksupport has another copy of the name
        bytes += sizeof(*of) + sizeof(struct ksupport) + 2 * of[i].name.n + of[i].metadata.n;
    }
    return bytes;
}

static void add_to_members(struct kgroup *g, size_t bytes, size_t instead_of)
{
    g->members_bytes += bytes - instead_of;
    g->coord->members_bytes += bytes - instead_of;
}

void kmemory_count_member(struct kmember *m, bool exists)
{
    size_t bytes = sizeof(*m) + OVERHEAD + m->id.name.n + m->instance.name.n + m->client_id.n +
                   m->assignment.n + protocols_size(m->protocols, m->protocols_n);
    add_to_members(m->group, exists ? bytes : 0, m->bytes);
    m->bytes = bytes;
}

void kmemory_count_pending(const struct kpending_member *p, bool exists)
{
    size_t bytes = sizeof(*p) + OVERHEAD + p->id.name.n;
    add_to_members(p->group, exists ? bytes : 0, exists ? 0 : bytes);
}

// Returns how many bytes a JoinGroup request would add to the members.
static size_t growth_by(const struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    const struct kmember *m = kmember_find(g, q->member_id);
    m = m ? m : kmember_find_instance(g, q->group_instance_id);
    size_t bytes = protocols_size(q->protocols, q->protocols_n);
    if (!m) {
        return bytes + sizeof(*m) + OVERHEAD + 2 * (r->client_id.n + q->group_instance_id.n);
    }
    size_t before = protocols_size(m->protocols, m->protocols_n);
    return bytes > before ? bytes - before : 0;
}

static int16_t refuse(const struct kgroup *g, const char *what, const char *limit, int16_t error)
{
    kgroup_log(g->coord, g, LOG_WARN, "%s is refused (%s)", what, limit);
    return error;
}

int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (q->protocols_n > KLIMIT_MEMBER_PROTOCOLS) {
        return refuse(g, "a member", KLIMIT_NAME(MEMBER_PROTOCOLS),
                      KERR_INCONSISTENT_GROUP_PROTOCOL);
    }
    size_t bytes = growth_by(g, r);
    if (bytes && g->members_bytes + bytes > KLIMIT_GROUP_MEMBERS_BYTES) {
        return refuse(g, "a member", KLIMIT_NAME(GROUP_MEMBERS_BYTES), KERR_GROUP_MAX_SIZE_REACHED);
    }
    if (bytes && g->coord->members_bytes + bytes > share(g->coord, KLIMIT_MEMBERS_BYTES)) {
        return refuse(g, "a member", KLIMIT_NAME(MEMBERS_BYTES), KERR_COORDINATOR_NOT_AVAILABLE);
    }
    bool is_new = !g->generation && !g->members_n && !g->offsets.n;
    if (is_new && g->coord->offsets_bytes > share(g->coord, KLIMIT_OFFSETS_BYTES)) {
        return refuse(g, "a new group", KLIMIT_NAME(OFFSETS_BYTES), KERR_COORDINATOR_NOT_AVAILABLE);
    }
    return KERR_NONE;
}

// ---- offsets

// A group outlives its members as offsets do, so it counts among them.
void kmemory_count_group(struct kgroup *g, bool exists)
{
    size_t bytes = sizeof(*g) + OVERHEAD + g->id.name.n + g->protocol_type.n + g->protocol.n;
    g->coord->offsets_bytes += (exists ? bytes : 0) - g->bytes;
    g->bytes = bytes;
}

// The group id counts because the record and the tombstone of each offset repeat it.
size_t kmemory_offset_size(const struct kgroup *g, struct slice topic, struct slice metadata)
{
    return sizeof(struct koffset) + OVERHEAD + g->id.name.n + topic.n + metadata.n;
}

void kmemory_count_offset(const struct koffset *o, bool exists)
{
    size_t bytes = kmemory_offset_size(o->group, koffset_topic(o), o->metadata);
    o->group->offsets_bytes += exists ? bytes : -bytes;
    o->group->coord->offsets_bytes += exists ? bytes : -bytes;
}

int16_t kmemory_admit_offsets(const struct kgroup *g, size_t bytes, size_t txn_offsets_bytes)
{
    const struct kgroup_coord *c = g->coord;
    if (bytes && g->offsets_bytes + bytes > KLIMIT_GROUP_OFFSETS_BYTES) {
        return refuse(g, "a commit", KLIMIT_NAME(GROUP_OFFSETS_BYTES),
                      KERR_INVALID_COMMIT_OFFSET_SIZE);
    }
    if (bytes && c->offsets_bytes + bytes > share(c, KLIMIT_OFFSETS_BYTES)) {
        return refuse(g, "a commit", KLIMIT_NAME(OFFSETS_BYTES), KERR_INVALID_COMMIT_OFFSET_SIZE);
    }
    if (txn_offsets_bytes &&
        g->part->txn_offsets_bytes + txn_offsets_bytes > KLIMIT_OPEN_OFFSETS_BYTES) {
        return refuse(g, "a commit", KLIMIT_NAME(OPEN_OFFSETS_BYTES),
                      KERR_COORDINATOR_NOT_AVAILABLE);
    }
    return KERR_NONE;
}

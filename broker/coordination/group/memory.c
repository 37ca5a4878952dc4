// SPDX-License-Identifier: Apache-2.0
//
// Counts and limits the memory of members and offsets. Only requests are refused: what is loaded
// from the log is always kept.
#include "broker/base/budget.h"
#include "broker/coordination/group/share.h"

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

const char *kmemory_check_members(const struct kgroup *g, size_t more_bytes)
{
    const struct kgroup_coord *c = g->coord;
    return g->members_bytes + more_bytes > KLIMIT_GROUP_MEMBERS_BYTES
               ? KLIMIT_NAME(GROUP_MEMBERS_BYTES)
           : c->members_bytes + more_bytes > share(c, KLIMIT_MEMBERS_BYTES)
               ? KLIMIT_NAME(MEMBERS_BYTES)
               : NULL;
}

// Logs and returns the error if the members may not grow by so many bytes.
static int16_t admit(const struct kgroup *g, size_t bytes, const char **limit)
{
    *limit = bytes ? kmemory_check_members(g, bytes) : NULL;
    if (*limit) {
        bool is_full = g->members_bytes + bytes > KLIMIT_GROUP_MEMBERS_BYTES;
        return refuse(g, "a member", *limit,
                      is_full ? KERR_GROUP_MAX_SIZE_REACHED : KERR_COORDINATOR_NOT_AVAILABLE);
    }
    bool is_new = !g->generation && !g->members_n && !g->modern && !g->offsets.n;
    if (is_new && g->coord->offsets_bytes > share(g->coord, KLIMIT_OFFSETS_BYTES)) {
        *limit = KLIMIT_NAME(OFFSETS_BYTES);
        return refuse(g, "a new group", *limit, KERR_COORDINATOR_NOT_AVAILABLE);
    }
    return KERR_NONE;
}

int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (q->protocols_n > KLIMIT_MEMBER_PROTOCOLS) {
        return refuse(g, "a member", KLIMIT_NAME(MEMBER_PROTOCOLS),
                      KERR_INCONSISTENT_GROUP_PROTOCOL);
    }
    size_t bytes = growth_by(g, r);
    const char *limit;
    return admit(g, bytes, &limit);
}

// ---- members of consumer groups and share groups

enum {
    OWNED_BYTES = 120, // of a partition in a current assignment and in the table of owners
    NAME_BYTES = sizeof(struct kcatalog_topic) + OVERHEAD,
    TABLES_BYTES = 1024 // of a group
};

// Members share their subscriptions, but records and responses repeat the names for each. A target
// counts with the memory that its partitions will need when they are owned.
void kmemory_count_modern_member(struct kmodern_member *m, bool exists)
{
    const struct kmodern_metadata *v = &m->metadata;
    int32_t owned = m->current.assigned.n + m->current.revoking.n;
    size_t bytes = sizeof(*m) + 4 * (size_t)OVERHEAD + m->id.name.n + v->instance_id.n +
                   v->rack_id.n + v->client_id.n + v->server_assignor.n +
                   protocols_size(m->protocols, m->protocols_n) + m->subscription->text_bytes +
                   (size_t)m->subscription->names.n * sizeof(void *) +
                   (m->subscription->pattern ? m->subscription->pattern->text.name.n : 0) +
                   (size_t)m->target.n * sizeof(struct kmodern_partition) +
                   (size_t)(owned > m->target.n ? owned : m->target.n) * OWNED_BYTES;
    add_to_members(m->group, exists ? bytes : 0, m->bytes);
    m->bytes = bytes;
}

void kmemory_count_subscription(struct kgroup *g, const struct kmodern_subscription *s, bool exists)
{
    size_t bytes = sizeof(*s) + OVERHEAD + (size_t)s->names.n * NAME_BYTES;
    add_to_members(g, exists ? bytes : 0, exists ? 0 : bytes);
}

void kmemory_count_pattern(struct kpattern *p, bool exists)
{
    size_t bytes = sizeof(*p) + 4 * (size_t)OVERHEAD + p->text.name.n +
                   ((size_t)p->topics.n + p->found_cap) * sizeof(void *);
    add_to_members(p->group, exists ? bytes : 0, p->bytes);
    p->bytes = bytes;
}

const char *kmemory_check_targets(const struct kgroup *g, size_t partitions)
{
    size_t before = 0;
    for (const struct kmodern_member *m = g->modern ? TAILQ_FIRST(&g->modern->members) : NULL; m;
         m = TAILQ_NEXT(m, link)) {
        before += (size_t)m->target.n;
    }
    size_t each = sizeof(struct kmodern_partition) + OWNED_BYTES;
    return partitions > before ? kmemory_check_members(g, (partitions - before) * each) : NULL;
}

// Returns about the bytes of a member's record.
static size_t record_size(const struct kmodern_member *m, struct slice id,
                          const struct kmodern_metadata *v)
{
    const struct kmodern_classic *classic = v->classic_member_metadata;
    size_t bytes = id.n + v->instance_id.n + v->rack_id.n + v->client_id.n + v->client_host.n +
                   v->subscribed_topic_regex.n + v->server_assignor.n;
    for (int32_t i = 0; i < v->subscribed_topic_names_n; i++) {
        bytes += v->subscribed_topic_names[i].n + 3;
    }
    if (m && !v->subscribed_topic_names) {
        bytes += m->subscription->text_bytes + 3 * (size_t)m->subscription->names.n;
    }
    for (int32_t i = 0; classic && i < classic->supported_protocols_n; i++) {
        bytes +=
            classic->supported_protocols[i].name.n + classic->supported_protocols[i].metadata.n + 8;
    }
    return bytes;
}

int16_t kmodern_admit(const struct kgroup *g, const struct kmodern_member *m, struct slice id,
                      const struct kmodern_metadata *v, struct slice *message)
{
    size_t bytes = record_size(m, id, v);
    const char *limit = v->subscribed_topic_names_n > KLIMIT_MEMBER_TOPICS
                            ? KLIMIT_NAME(MEMBER_TOPICS)
                        : bytes > kmodern_record_max(g) ? "max.message.bytes of __consumer_offsets"
                                                        : NULL;
    int16_t error = limit ? refuse(g, "a member", limit, KERR_INVALID_REQUEST) : KERR_NONE;
    if (!error) {
        // A member that only repeats its subscription is not refused when the group is full.
        bool keeps =
            m && (!v->subscribed_topic_names ||
                  kcatalog_list_equals(&g->coord->catalog, m->subscription->names,
                                       v->subscribed_topic_names, v->subscribed_topic_names_n));
        bytes += keeps ? 0 : sizeof(*m) + (size_t)v->subscribed_topic_names_n * NAME_BYTES;
        error = admit(g, keeps && bytes <= m->bytes ? 0 : bytes, &limit);
    }
    if (error) {
        *message =
            slice_str(arena_fmt(&g->coord->frame.mem, "The member exceeds a limit (%s).", limit));
    }
    return error;
}

// ---- offsets

// A group outlives its members as offsets do, so it counts among them.
void kmemory_count_group(struct kgroup *g, bool exists)
{
    size_t bytes = sizeof(*g) + OVERHEAD + g->id.name.n + g->protocol_type.n + g->protocol.n +
                   g->leftovers.n + (g->modern ? sizeof(*g->modern) + TABLES_BYTES : 0) +
                   kshare_topics_bytes(g);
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

int16_t kmemory_admit_share_topics(const struct kgroup *g, size_t bytes)
{
    bool fits = g->coord->offsets_bytes + bytes <= share(g->coord, KLIMIT_OFFSETS_BYTES);
    return fits ? KERR_NONE
                : refuse(g, "a topic", KLIMIT_NAME(OFFSETS_BYTES), KERR_POLICY_VIOLATION);
}

// SPDX-License-Identifier: Apache-2.0
//
// Counts and limits the memory of the members of all groups but the classic ones.
#include "broker/coordination/group/modern/modern.h"
#include "broker/limits.h"

enum {
    OWNED_BYTES = 120, // of a partition in a current assignment and in the table of owners
    NAME_BYTES = sizeof(struct kcatalog_topic) + KMEMORY_OVERHEAD,
    TABLES_BYTES = 1024 // of a group
};

size_t kmodern_bytes(const struct kgroup *g)
{
    return sizeof(*g->modern) + TABLES_BYTES;
}

// Members share their subscriptions, but records and responses repeat the names for each. A target
// counts with the memory that its partitions will need when they are owned.
void kmemory_count_modern_member(struct kmodern_member *m, bool exists)
{
    const struct kmodern_metadata *v = &m->metadata;
    int32_t owned = m->current.assigned.n + m->current.revoking.n;
    size_t bytes = sizeof(*m) + 4 * (size_t)KMEMORY_OVERHEAD + m->own_bytes + m->id.name.n +
                   v->instance_id.n + v->rack_id.n + v->client_id.n + v->server_assignor.n +
                   kprotocols_size(m->protocols, m->protocols_n) + m->subscription->text_bytes +
                   (size_t)m->subscription->names.n * sizeof(void *) +
                   (m->subscription->pattern ? m->subscription->pattern->text.name.n : 0) +
                   (size_t)m->target.n * sizeof(struct kmodern_partition) +
                   (size_t)(owned > m->target.n ? owned : m->target.n) * OWNED_BYTES;
    kmemory_add_to_members(m->group, exists ? bytes : 0, m->bytes);
    m->bytes = bytes;
}

void kmemory_count_subscription(struct kgroup *g, const struct kmodern_subscription *s, bool exists)
{
    size_t bytes = sizeof(*s) + KMEMORY_OVERHEAD + (size_t)s->names.n * NAME_BYTES;
    kmemory_add_to_members(g, exists ? bytes : 0, exists ? 0 : bytes);
}

void kmemory_count_pattern(struct kpattern *p, bool exists)
{
    size_t bytes = sizeof(*p) + 4 * (size_t)KMEMORY_OVERHEAD + p->text.name.n +
                   ((size_t)p->topics.n + p->found_cap) * sizeof(void *);
    kmemory_add_to_members(p->group, exists ? bytes : 0, p->bytes);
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
                        : bytes > kwrites_record_max(g) ? "max.message.bytes of __consumer_offsets"
                                                        : NULL;
    int16_t error = limit ? kmemory_refuse(g, "a member", limit, KERR_INVALID_REQUEST) : KERR_NONE;
    if (!error) {
        // A member that only repeats its subscription is not refused when the group is full.
        bool keeps =
            m && (!v->subscribed_topic_names ||
                  kcatalog_list_equals(&g->coord->catalog, m->subscription->names,
                                       v->subscribed_topic_names, v->subscribed_topic_names_n));
        bytes += keeps ? 0 : sizeof(*m) + (size_t)v->subscribed_topic_names_n * NAME_BYTES;
        error = kmemory_admit_members(g, keeps && bytes <= m->bytes ? 0 : bytes, &limit);
    }
    if (error) {
        *message =
            slice_str(arena_fmt(&g->coord->frame.mem, "The member exceeds a limit (%s).", limit));
    }
    return error;
}

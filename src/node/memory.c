// SPDX-License-Identifier: Apache-2.0
#include "node/memory.h"

#include "base/mem.h"
#include "limits.h"
#include "zab/history.h"

#define MB ((int64_t)1 << 20)

enum { PROBE_MS = 1000 };

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

// ---- shares -------------------------------------------------------------------------------------

// Most other shares have an upper bound, so the tree gets more than half of a large memory.
static int64_t share_of_tree(const struct memory_settings *s)
{
    if (s->tree_max) {
        return s->tree_max;
    }
    if (!s->total || s->embedded) {
        return MEMORY_NO_LIMIT;
    }
    return s->total / 2 + greater(0, s->total - 2048 * MB) / 4;
}

void memory_init(struct memory *m, const struct memory_settings *s)
{
    int64_t own = s->total ? greater(s->total / (s->embedded ? 4 : 1), 64 * MB) : INT64_MAX;
    *m = (struct memory){.s = *s,
                         .queue_max = (size_t)lesser(own / 32, LIMIT_IN_PROCESS_BYTES),
                         .history_max = (size_t)lesser(own / 32, HISTORY_BYTES_MAX),
                         .log_max = (size_t)lesser(own / 16, LIMIT_LOG_BACKLOG),
                         .learners_max = (size_t)lesser(own / 8, 1024 * MB),
                         .tree_share = share_of_tree(s),
                         .tree_limit = share_of_tree(s),
                         .left_mark = INT64_MAX};
}

void memory_fini(struct memory *m)
{
    mem_free(m->peers);
}

size_t memory_in_flight(const struct memory *m, size_t learners)
{
    size_t each = m->learners_max / 2 / (learners ? learners : 1);
    return each < m->queue_max ? each : m->queue_max;
}

size_t memory_for_watches(const struct memory *m, int64_t tree_bytes)
{
    int64_t quarter = m->s.total ? greater(m->s.total / 4, 8 * MB) : 512 * MB;
    return (size_t)(m->s.embedded ? quarter : greater(quarter, m->s.total / 8 * 3 - tree_bytes));
}

// ---- the process --------------------------------------------------------------------------------

static int64_t step(const struct memory *m)
{
    return m->s.total / 128;
}

bool memory_wants_probe(struct memory *m, int64_t tree_bytes, struct mono now)
{
    if (m->s.tree_max || m->tree_share == MEMORY_NO_LIMIT) {
        return false;
    }
    m->tree_low = lesser(m->tree_low, tree_bytes);
    return tree_bytes - m->tree_low >= step(m) ||
           (m->left_mark != INT64_MAX && now.ns >= m->next_probe.ns);
}

// The allocator keeps what is freed, so little may be left although the tree has much room. So the
// tree is stopped only when its growth is seen to take from the reserve. It may then fill again
// what deletions free. If the new nodes do not fit into those gaps, the reserve shrinks further,
// and its last quarter is not given away.
void memory_on_probe(struct memory *m, int64_t tree_bytes, int64_t left, struct mono now)
{
    int64_t reserve = lesser(m->s.total / 4, 512 * MB + m->s.total / 16);
    bool has_grown = tree_bytes - m->tree_low >= step(m);
    m->tree_low = has_grown ? tree_bytes : m->tree_low;
    m->next_probe = mono_add_ms(now, PROBE_MS);
    if (left >= reserve) {
        m->tree_limit = m->tree_share;
        m->left_mark = INT64_MAX;
    } else if (m->left_mark == INT64_MAX) {
        m->left_mark = left;
    } else if (has_grown && left < m->left_mark - step(m)) {
        int64_t limit = left < reserve / 4 ? 0 : tree_bytes;
        m->tree_limit = greater(lesser(limit, m->tree_limit), m->tree_share / 4);
        m->left_mark = left;
    } else if (left > m->left_mark + reserve / 4) { // buffers had taken it, and are free again
        m->tree_limit = lesser(greater(m->tree_limit, tree_bytes), m->tree_share);
        m->left_mark = left;
    }
}

// ---- peers --------------------------------------------------------------------------------------

static struct memory_peer *find(const struct memory *m, int64_t sid)
{
    for (size_t i = 0; i < m->peers_n; i++) {
        if (m->peers[i].sid == sid) {
            return &m->peers[i];
        }
    }
    return NULL;
}

struct memory_peer *memory_add_peer(struct memory *m, int64_t sid)
{
    struct memory_peer *p = find(m, sid);
    if (!p) {
        mem_grow((void **)&m->peers, &m->peers_cap, m->peers_n + 1, sizeof(*m->peers));
        p = &m->peers[m->peers_n++];
        *p = (struct memory_peer){.sid = sid,
                                  .heard = {MEMORY_NO_LIMIT, MEMORY_NO_LIMIT, MEMORY_NO_LIMIT}};
    }
    p->is_gone = false;
    return p;
}

void memory_on_leave(struct memory *m, int64_t sid, bool returns)
{
    struct memory_peer *p = find(m, sid);
    if (p && returns) {
        p->is_gone = true;
        p->heard.tree_limit = p->heard.tree_share;
    } else if (p) {
        *p = m->peers[--m->peers_n];
    }
}

void memory_end_role(struct memory *m)
{
    m->peers_n = 0;
}

struct memory_limits memory_least(const struct memory *m, const struct members *members,
                                  bool with_master, int64_t *sid)
{
    struct memory_limits least = {m->tree_share, m->tree_limit, (int64_t)m->queue_max};
    for (size_t i = 0; i < m->peers_n; i++) {
        const struct memory_peer *p = &m->peers[i];
        if (p->is_master ? !with_master : !members_find(members, p->sid)) {
            continue;
        }
        if (p->heard.tree_limit < least.tree_limit) {
            least.tree_limit = p->heard.tree_limit;
            *sid = p->sid;
        }
        if (p->is_master) {
            least.in_process = lesser(least.in_process, p->heard.in_process);
        }
    }
    return least;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/goal.h"

#include "base/hex.h"
#include "broker/config/setting_table.h"
#include "broker/replication/link_rules/review.h"

// ---- text: "end 0", or "follow SEEN_MS ID SOURCE_ID own|copy ENDS LIMITS"

static const char *const aim_names[KLINK_AIMS] = {"none",  "end",    "follow",
                                                  "retry", "forget", "delete"};

enum { ID_DIGITS = 2 * sizeof(struct kmsg_uuid) };

struct slice klink_goal_fmt(const struct klink_goal *g, struct arena *mem)
{
    const char *text = arena_fmt(mem, "%s %lld", aim_names[g->aim], (long long)g->seen_ms);
    if (g->aim == KLINK_AIM_FOLLOW) {
        char id[ID_DIGITS], source_id[ID_DIGITS];
        hex_encode(id, slice_of(g->id.bytes, sizeof(g->id.bytes)));
        hex_encode(source_id, slice_of(g->source_id.bytes, sizeof(g->source_id.bytes)));
        text =
            arena_fmt(mem, "%s %.*s %.*s %s %.*s %.*s", text, ID_DIGITS, id, ID_DIGITS, source_id,
                      g->is_own ? "own" : "copy", SLICE_ARG(g->ends), SLICE_ARG(g->limits));
    }
    return slice_str(text);
}

static bool next_id(struct slice *rest, struct kmsg_uuid *id)
{
    struct slice word = ksetting_next_word(rest, ' ');
    size_t n = sizeof(id->bytes);
    return word.n == ID_DIGITS && hex_decode(id->bytes, &n, word);
}

struct klink_goal klink_goal_read(struct slice text)
{
    struct klink_goal g = {0};
    struct slice name = ksetting_next_word(&text, ' ');
    for (enum klink_aim aim = KLINK_AIM_END; aim < KLINK_AIMS; aim++) {
        g.aim = slice_eq_str(name, aim_names[aim]) ? aim : g.aim;
    }
    bool is_read = g.aim && ksetting_read_rate(ksetting_next_word(&text, ' '), &g.seen_ms);
    if (is_read && g.aim == KLINK_AIM_FOLLOW) {
        is_read = next_id(&text, &g.id) && next_id(&text, &g.source_id);
        g.is_own = slice_eq_str(ksetting_next_word(&text, ' '), "own");
        g.ends = ksetting_next_word(&text, ' ');
        g.limits = ksetting_next_word(&text, ' ');
        is_read &= g.ends.n && g.limits.n;
    }
    return is_read ? g : (struct klink_goal){0};
}

// ---- steps

// The ids bind the goal to the topic that the command has seen.
static enum klink_step follow(const struct klink_goal *g, struct slice link,
                              const struct kcluster_topic *topic, struct kmirror *m)
{
    bool applies = topic && kmirror_applies(m, topic);
    bool is_free = !applies || m->state == KMIRROR_ENDED ||
                   (m->state == KMIRROR_REWINDING && slice_eq(m->link, link));
    if (!topic || memcmp(topic->id, g->id.bytes, sizeof(g->id.bytes)) != 0 || !is_free ||
        m->since_ms > g->seen_ms) {
        return KLINK_STEP_NONE;
    }
    *m = (struct kmirror){.state = KMIRROR_REWINDING,
                          .since_ms = g->seen_ms,
                          .link = link,
                          .id = g->id,
                          .source_id = g->source_id,
                          .ends = g->ends,
                          .starts = applies ? m->starts : SLICE_NULL,
                          .limits = g->limits,
                          .is_own = g->is_own,
                          .tombstones_ms = applies && !g->is_own ? m->tombstones_ms : 0,
                          .stamp = m->stamp};
    return KLINK_STEP_PUT;
}

static enum klink_step end(const struct kcluster_topic *topic, struct kmirror *m)
{
    if (m->state == KMIRROR_REWINDING) { // its replicas do not agree yet
        return KLINK_STEP_WAIT;
    }
    if (m->state == KMIRROR_ENDING || m->state == KMIRROR_ENDED) {
        return KLINK_STEP_NONE;
    }
    m->state = KMIRROR_ENDING;
    memcpy(m->id.bytes, topic->id, sizeof(m->id.bytes));
    return KLINK_STEP_PUT;
}

enum klink_step klink_next_step(const struct klink_goal *g, struct slice link,
                                const struct kcluster_topic *topic, struct kmirror *m)
{
    bool is_ours = m->state && slice_eq(m->link, link);
    bool applies = is_ours && topic && kmirror_applies(m, topic);
    switch (g->aim) {
    case KLINK_AIM_FOLLOW:
        return follow(g, link, topic, m);
    case KLINK_AIM_END:
        return applies ? end(topic, m) : KLINK_STEP_NONE;
    case KLINK_AIM_RETRY:
        if (!applies || m->state != KMIRROR_STOPPED || m->since_ms > g->seen_ms ||
            klink_is_orphan(m->state, m->why)) { // that goes on by itself
            return KLINK_STEP_NONE;
        }
        m->state = KMIRROR_COPYING;
        return KLINK_STEP_PUT;
    case KLINK_AIM_FORGET:
    case KLINK_AIM_DELETE:
        if (!is_ours || (applies && m->state != KMIRROR_ENDED)) {
            return is_ours ? KLINK_STEP_REFUSE : KLINK_STEP_NONE;
        }
        // A reserved name may have a topic that this broker has not seen.
        if (m->state != KMIRROR_ENDED && g->aim == KLINK_AIM_FORGET) {
            return KLINK_STEP_NONE;
        }
        m->state = KMIRROR_NONE;
        return KLINK_STEP_PUT;
    default:
        return KLINK_STEP_NONE;
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/review.h"

#include <stdlib.h>

#include "broker/metadata/topics.h"

// These are stored, and compared.
#define HIDDEN \
    "the source has deleted the topic, or no longer allows the link's user to Describe it"
#define DELETED  "the source has deleted the topic, or has lost it"
#define REPLACED "the source has deleted the topic, and has made another one of this name"
#define EXCLUDED "the link excludes the topic"

enum { LEFTOVER_MS = 5000 }; // for the creation of a topic whose name is reserved

bool klink_is_orphan(enum kmirror_state state, struct slice why)
{
    return state == KMIRROR_STOPPED && (slice_eq_str(why, DELETED) || slice_eq_str(why, EXCLUDED));
}

static bool is_replaced(const struct kmirror *m, const struct klink_sighting *s)
{
    return s->presence == KLINK_LISTED && !ktopic_id_is_null(&m->source_id) &&
           !ktopic_id_is_null(&s->source_id) &&
           memcmp(&m->source_id, &s->source_id, sizeof(m->source_id)) != 0;
}

// A topic that was promoted and then deleted must not return as a mirror of the same source.
static bool is_leftover(const struct kmirror *m, const struct klink_sighting *s)
{
    return m->state == KMIRROR_ENDED
               ? s->presence == KLINK_DELETED || is_replaced(m, s)
               : s->presence != KLINK_NOT_ASKED && llabs(s->now_ms - m->since_ms) >= LEFTOVER_MS;
}

// A source that has just started may list too few topics, so a mirror goes on when its topic
// returns. Without ids, only the copy's comparison of the records can tell another topic.
static const char *find_stop(const struct kmirror *m, const struct klink_sighting *s)
{
    return s->is_excluded                 ? EXCLUDED
           : s->presence == KLINK_HIDDEN  ? HIDDEN
           : s->presence == KLINK_DELETED ? DELETED
           : is_replaced(m, s)            ? REPLACED
                                          : NULL;
}

bool klink_review(struct kmirror *m, const struct klink_sighting *s)
{
    if (!s->own || !kmirror_applies(m, s->own)) {
        m->state = is_leftover(m, s) ? KMIRROR_NONE : m->state;
        return m->state == KMIRROR_NONE;
    }
    if (s->presence == KLINK_NOT_ASKED && !s->is_excluded) {
        return false;
    }
    if (m->state == KMIRROR_CREATING) {
        m->state = KMIRROR_COPYING;
        memcpy(m->id.bytes, s->own->id, sizeof(m->id.bytes));
        return true;
    }
    bool waits = klink_is_orphan(m->state, m->why) ||
                 (m->state == KMIRROR_STOPPED && slice_eq_str(m->why, HIDDEN));
    const char *why = find_stop(m, s);
    if (waits ? why && slice_eq_str(m->why, why) : m->state != KMIRROR_COPYING || !why) {
        return false;
    }
    m->state = why ? KMIRROR_STOPPED : KMIRROR_COPYING;
    m->why = slice_str(why);
    return true;
}

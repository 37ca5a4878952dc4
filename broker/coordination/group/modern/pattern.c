// SPDX-License-Identifier: Apache-2.0
//
// Finds the topics of the regular expressions that members of consumer groups subscribe to. Kafka:
// GroupMetadataManager.maybeUpdateRegularExpressions, TopicRegexResolver.
//
// A heartbeat of a subscriber begins a search, which finds only topics that its user may describe.
// The search tries all topics if the last such search is older than the refresh interval, because
// ACLs may have changed. Otherwise it tries only the topics that were created since. The searches
// of all groups take turns, each turn has a bounded number of steps, and a pause follows it.
#include "base/mem.h"
#include "base/regex.h"
#include "broker/base/text.h"
#include "broker/coordination/group/modern/modern.h"

enum {
    TURN_STEPS = 200000, // of a regular expression; also the most for one name
    NAME_STEPS = 20,     // that a name costs beside its match
    MATCH_STEPS = 200,   // for the ACLs of a name that matches, and for storing it
    COMPILE_STEPS = 10,  // for each operation and each byte of the pattern
    PAUSE_MS = 2
};

struct kpattern_search {
    TAILQ_ENTRY(kpattern_search) link;
    struct kpattern *pattern;
    char *user, *host;
    struct slice user_groups;
    bool is_full;    // else the pattern keeps the topics that it has
    uint64_t serial; // of the last topic that was tried
    struct kcatalog_list found;
    size_t text_bytes; // that their names take in a record
};

const char *kpattern_check(struct kgroup_coord *c, struct slice text)
{
    struct regex compiled;
    return regex_read(text, REGEX_RE2, &c->frame.mem, &compiled) ? NULL : compiled.error;
}

void kpattern_refresh(struct kpattern *p, const struct kcoord_request *r)
{
    struct kgroup_coord *c = p->group->coord;
    bool is_old =
        !p->was_searched || mono_diff_ms(c->frame.now, p->searched_at) >= c->set.pattern_refresh_ms;
    if (p->search || (!is_old && (p->failure || p->searched == c->catalog.serial))) {
        return;
    }
    struct kpattern_search *s = p->search = mem_alloc(sizeof(*s));
    *s = (struct kpattern_search){.pattern = p,
                                  .user = mem_strdup(r->user),
                                  .user_groups = ktext_keep(r->user_groups),
                                  .host = mem_text(r->client_host),
                                  .is_full = is_old,
                                  .serial = is_old ? 0 : p->searched};
    TAILQ_INSERT_TAIL(&c->searches, s, link);
    if (!c->search_timer.place) {
        kframe_set_timer(&c->frame, &c->search_timer, PAUSE_MS);
    }
}

void kpattern_stop(struct kpattern *p)
{
    struct kpattern_search *s = p->search;
    if (s) {
        TAILQ_REMOVE(&p->group->coord->searches, s, link);
        kcatalog_list_free(&p->group->coord->catalog, &s->found);
        mem_free(s->user);
        ktext_drop(&s->user_groups);
        mem_free(s->host);
        mem_free(s);
        p->search = NULL;
        p->found_cap = 0;
        kmemory_count_pattern(p, true);
    }
}

// ---- one search

static void add(struct kpattern_search *s, const struct kcatalog_topic *t)
{
    struct kpattern *p = s->pattern;
    mem_grow((void **)&s->found.of, &p->found_cap, (size_t)s->found.n + 1,
             sizeof(struct kcatalog_topic *));
    s->found.of[s->found.n++] = kcatalog_hold(&p->group->coord->catalog, t->name.name);
    s->text_bytes += t->name.name.n + 2;
}

// Returns why the topics that were found cannot be stored, or NULL.
static const char *check_size(const struct kpattern_search *s)
{
    struct kpattern *p = s->pattern;
    kmemory_count_pattern(p, true);
    if (s->text_bytes + p->text.name.n > kwrites_record_max(p->group)) {
        return "the names of its topics exceed max.message.bytes of __consumer_offsets";
    }
    return s->found.n && kmemory_check_members(p->group, 0) ? "its topics need too much memory"
                                                            : NULL;
}

// Tries topics until all are done or *steps has reached a turn. Returns why it fails, or NULL.
static const char *advance(struct kpattern_search *s, size_t *steps)
{
    struct kgroup_coord *c = s->pattern->group->coord;
    struct regex compiled;
    bool is_valid = regex_read(s->pattern->text.name, REGEX_RE2, &c->frame.mem, &compiled);
    *steps += compiled.steps + COMPILE_STEPS * (compiled.ops_n + s->pattern->text.name.n);
    if (!is_valid) {
        return compiled.error;
    }
    size_t end = *steps + TURN_STEPS, at = kcatalog_after(&c->catalog, s->serial);
    for (; at < c->catalog.entries_n && *steps < end; at++) {
        const struct kcatalog_topic *t = c->catalog.entries[at].topic;
        enum regex_verdict verdict =
            t ? regex_test(&compiled, t->name.name, TURN_STEPS, steps) : REGEX_NO_MATCH;
        if (verdict == REGEX_TOO_COSTLY) {
            return "it needs too many steps for the name of a topic";
        }
        *steps += verdict == REGEX_MATCH ? MATCH_STEPS : NAME_STEPS;
        if (verdict == REGEX_MATCH &&
            c->set.view.may_describe(c->set.view.of, s->user, s->user_groups, s->host,
                                     t->name.name)) {
            add(s, t);
        }
        s->serial = c->catalog.entries[at].serial;
    }
    s->serial = at == c->catalog.entries_n ? c->catalog.serial : s->serial;
    bool adds = !s->is_full && s->found.n && s->serial == c->catalog.serial;
    for (int32_t i = 0; adds && i < s->pattern->topics.n; i++) {
        if (s->pattern->topics.of[i]->partitions) {
            add(s, s->pattern->topics.of[i]);
            *steps += MATCH_STEPS;
        }
    }
    return check_size(s);
}

// Kafka: handleRegularExpressionsResult
static void store(const struct kpattern_search *s)
{
    struct kpattern *p = s->pattern;
    struct kgroup_coord *c = p->group->coord;
    struct consumer_group_regular_expression_value v = {
        .topics = kcatalog_list_names(s->found, &c->frame.mem),
        .topics_n = s->found.n,
        .timestamp = c->frame.wall.ms};
    bool changed = (s->is_full || s->found.n) &&
                   !kcatalog_list_equals(&c->catalog, p->topics, v.topics, v.topics_n);
    if (changed || !p->has_record) {
        kmodern_put(p->group, p->group->type, KMODERN_PATTERN, p->text.name, &v);
        kmodern_refresh(p->group, changed);
    }
}

static void take_turn(struct kpattern_search *s, size_t *steps)
{
    struct kpattern *p = s->pattern;
    struct kgroup_coord *c = p->group->coord;
    if (!kwrites_may_begin(c, p->group->part)) {
        *steps += MATCH_STEPS;
        kpattern_stop(p); // a later heartbeat begins again
        return;
    }
    const char *failure = advance(s, steps);
    if (!failure && s->serial != c->catalog.serial) {
        TAILQ_REMOVE(&c->searches, s, link);
        TAILQ_INSERT_TAIL(&c->searches, s, link);
        return;
    }
    if (failure) {
        kgroup_log(c, p->group, LOG_WARN, "a pattern gets no new topics, because %s: %.*s", failure,
                   SLICE_ARG(p->text.name));
    } else {
        store(s);
    }
    p->failure = failure;
    p->searched = s->serial;
    p->searched_at = s->is_full ? c->frame.now : p->searched_at;
    p->was_searched = true;
    kpattern_stop(p);
}

void kpattern_on_timer(struct kgroup_coord *c)
{
    size_t steps = 0;
    while (steps < TURN_STEPS && !TAILQ_EMPTY(&c->searches)) {
        take_turn(TAILQ_FIRST(&c->searches), &steps);
    }
    if (!TAILQ_EMPTY(&c->searches)) {
        kframe_set_timer(&c->frame, &c->search_timer, PAUSE_MS);
    }
}

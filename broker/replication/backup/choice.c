// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/choice.h"

#include <stdio.h>

#include "broker/storage/tier/manifest.h"
#include "broker/wire/kid.h"

// A listing of a topic's folder returns 1,000 objects for each request. It ends when it has cost a
// quarter of what a request for each partition would.
enum { OBJECTS_PER_PARTITION = 250, PARTITIONS_TO_LIST = 4 };
enum { HAS_LOG = 1, HAS_INDEXES = 2, HAS_MANIFEST = 4, HAS_ALL = 7 };

void kchoice_fini(struct kchoice *c)
{
    kpoint_listing_fini(&c->listing);
    arena_fini(&c->mem);
    arena_fini(&c->newest_mem);
    *c = (struct kchoice){0};
}

bool kchoice_wants(const struct kchoice_wish *wish, const struct backup_topic *t)
{
    char id[KID_TEXT + 1];
    kid_fmt(t->id.bytes, id);
    bool wants = !wish->topics_n && !kchoice_is_gone(t);
    for (int32_t i = 0; i < wish->topics_n && !wants; i++) {
        wants = slice_eq(wish->topics[i], t->name) || slice_eq_str(wish->topics[i], id);
    }
    return wants;
}

bool kchoice_is_gone(const struct backup_topic *t)
{
    return t->partitions_n && t->partitions[0].gap == KPOINT_GONE;
}

bool kchoice_has_pack(const struct kchoice *c, const struct backup_point *p,
                      const struct backup_extent *e)
{
    const struct backup_pack *listed =
        kpoint_pack(c->listing.packs, c->listing.packs_n, e->round, e->nonce);
    return listed &&
           listed->size == kpoint_pack(p->packs, (size_t)p->packs_n, e->round, e->nonce)->size;
}

// ---- whether a point is complete

struct search {
    struct kchoice *choice;
    struct kbucket_call *call;
    const char *prefix;
    const struct kchoice_wish *wish;
    struct arena mem; // for one point

    // The topic that is being checked.
    const struct backup_topic *topic;
    uint8_t *has;   // for each partition, of its last segment
    int64_t budget; // of objects in the listing
    int32_t open_n; // partitions that do not have all yet

    struct kmsg_uuid lacking; // a segment that an earlier check has missed
};

static bool needs_segment(const struct backup_log *log)
{
    return log->start < log->floor &&
           memcmp(&log->segment_id, &(struct kmsg_uuid){0}, KTIER_ID) != 0;
}

static bool note_object(void *search, const char *name, uint64_t size)
{
    struct search *s = search;
    struct ktier_record r;
    struct slice suffix;
    if (size && ktier_name_parse(slice_skip(slice_str(name), strlen(s->prefix)), &r, &suffix) &&
        r.of.index >= 0 && r.of.index < s->topic->partitions_n && s->has[r.of.index] != HAS_ALL &&
        memcmp(r.id, &s->topic->partitions[r.of.index].log.segment_id, KTIER_ID) == 0) {
        s->has[r.of.index] |= slice_eq_str(suffix, KTIER_LOG)        ? HAS_LOG
                              : slice_eq_str(suffix, KTIER_INDEXES)  ? HAS_INDEXES
                              : slice_eq_str(suffix, KTIER_MANIFEST) ? HAS_MANIFEST
                                                                     : 0;
        s->open_n -= s->has[r.of.index] == HAS_ALL;
    }
    return s->open_n && --s->budget > 0;
}

static const char *segment_name(struct search *s, const struct backup_topic *t, int32_t index)
{
    const struct backup_log *log = &t->partitions[index].log;
    struct ktier_record r = {.of = {.topic = t->name, .index = index}, .start = log->segment_start};
    memcpy(r.of.topic_id, &t->id, KTIER_ID);
    memcpy(r.id, &log->segment_id, KTIER_ID);
    return ktier_segment_name(&s->mem, s->prefix, &r);
}

// *missing stays NULL if the bucket has the last segment of each partition.
static enum err check_segments(struct search *s, const struct backup_topic *t, const char **missing)
{
    s->topic = t;
    s->has = arena_alloc(&s->mem, (size_t)t->partitions_n + 1);
    s->open_n = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        s->has[i] = needs_segment(&t->partitions[i].log) ? 0 : HAS_ALL;
        s->open_n += !s->has[i];
    }
    enum err e = ERR_OK;
    if (s->open_n >= PARTITIONS_TO_LIST) {
        char id[KID_TEXT + 1];
        kid_fmt(t->id.bytes, id);
        s->budget = (int64_t)s->open_n * OBJECTS_PER_PARTITION;
        e = kbucket_list(s->call,
                         arena_fmt(&s->mem, "%s%.*s-%s/", s->prefix, SLICE_ARG(t->name), id),
                         note_object, s);
    }
    for (int32_t i = 0; i < t->partitions_n && !e && !*missing; i++) {
        s->budget = OBJECTS_PER_PARTITION;
        e = s->has[i] == HAS_ALL ? ERR_OK
                                 : kbucket_list(s->call, segment_name(s, t, i), note_object, s);
        if (!e && s->has[i] != HAS_ALL) {
            s->lacking = t->partitions[i].log.segment_id;
            *missing = segment_name(s, t, i);
        }
    }
    return e;
}

// What is missing of a topic, as far as that needs no request. NULL: nothing.
static const char *check_known(struct search *s, const struct backup_point *p,
                               const struct backup_topic *t)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct backup_partition *x = &t->partitions[i];
        if (needs_segment(&x->log) && memcmp(&x->log.segment_id, &s->lacking, KTIER_ID) == 0) {
            return segment_name(s, t, i);
        }
        for (int32_t k = 0; k < x->saved.extents_n; k++) {
            const struct backup_extent *e = &x->saved.extents[k];
            if (e->size && e->end > x->log.floor && !kchoice_has_pack(s->choice, p, e)) {
                return kpoint_pack_fmt(&s->mem, s->prefix, e->round, e->nonce);
            }
        }
    }
    return NULL;
}

// ERR_CORRUPT: it is not complete.
static enum err check(struct search *s, const struct backup_point *p)
{
    const char *missing = NULL;
    enum err e = ERR_OK;
    arena_reset(&s->mem);
    for (int32_t i = 0; i < p->topics_n && !missing; i++) {
        missing = kchoice_wants(s->wish, &p->topics[i]) ? check_known(s, p, &p->topics[i]) : NULL;
    }
    for (int32_t i = 0; i < p->topics_n && !missing && !e; i++) {
        e = kchoice_wants(s->wish, &p->topics[i]) ? check_segments(s, &p->topics[i], &missing)
                                                  : ERR_OK;
    }
    if (missing) {
        snprintf(s->call->why, sizeof(s->call->why), "The bucket lacks all or a part of %.400s",
                 missing);
    }
    return missing ? ERR_CORRUPT : e == ERR_CORRUPT ? ERR_IO : e;
}

// ---- the search

static bool is_flaw(enum err e)
{
    return e == ERR_CORRUPT || e == ERR_NOTFOUND;
}

static bool is_same(const struct kpoint_name *a, const struct kpoint_name *b)
{
    return a->round == b->round && a->time_ms == b->time_ms && a->broker == b->broker;
}

static bool meets(const struct kchoice_wish *w, const struct kpoint_name *name)
{
    return (memcmp(&w->generation, &(struct kmsg_uuid){0}, KTIER_ID) == 0 ||
            memcmp(&w->generation, &name->generation, KTIER_ID) == 0) &&
           (!w->until_ms || name->time_ms <= w->until_ms) &&
           (!w->round_limit || name->round < w->round_limit);
}

static enum err load_newest(struct search *s)
{
    struct kchoice *c = s->choice;
    enum err e = ERR_NOTFOUND;
    for (size_t i = c->listing.points_n; i-- > 0 && is_flaw(e);) {
        arena_reset(&c->newest_mem);
        e = kpoint_get(s->call, s->prefix, &c->listing.points[i], &c->newest_mem, &c->newest);
    }
    return is_flaw(e) ? ERR_OK : e;
}

static enum err load(struct search *s, const struct kpoint_name *name)
{
    struct kchoice *c = s->choice;
    struct kpoint_name newest = c->newest ? kpoint_name_of(c->newest) : (struct kpoint_name){0};
    arena_reset(&c->mem);
    c->point = c->newest && is_same(name, &newest) ? c->newest : NULL;
    return c->point ? ERR_OK : kpoint_get(s->call, s->prefix, name, &c->mem, &c->point);
}

static enum err find(struct search *s)
{
    struct kchoice *c = s->choice;
    const struct kpoint_name *readable = NULL;
    int32_t before_readable = 0;
    for (size_t i = c->listing.points_n; i-- > 0;) {
        const struct kpoint_name *name = &c->listing.points[i];
        if (!meets(s->wish, name)) {
            continue;
        }
        enum err e = load(s, name);
        if (!e && !readable) {
            readable = name;
            before_readable = c->skipped;
        }
        e = !e && s->wish->is_complete ? check(s, c->point) : e;
        if (!is_flaw(e)) {
            return e;
        }
        if (!c->skipped++) {
            c->flawed_round = name->round;
            memcpy(c->flaw, s->call->why, sizeof(c->flaw));
        }
    }
    c->point = NULL;
    c->skipped = readable ? before_readable : c->skipped;
    return readable ? load(s, readable) : ERR_OK;
}

enum err kchoice_make(struct kchoice *c, struct kbucket_call *call, const char *prefix,
                      const struct kchoice_wish *wish, bool lists_packs)
{
    struct search s = {.choice = c, .call = call, .prefix = prefix, .wish = wish};
    enum err e =
        kpoint_list(call, prefix, lists_packs || wish->is_complete ? KPOINT_FOLDER : KPOINT_POINTS,
                    &c->listing);
    e = e ? e : load_newest(&s);
    e = e ? e : wish->has_name ? load(&s, &wish->name) : find(&s);
    arena_fini(&s.mem);
    return e;
}

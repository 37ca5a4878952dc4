// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/timeline/entries.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/rng.h"
#include "broker/limits.h"
#include "env.h"

enum { NAME_BYTES_MAX = 512, VALUE_BYTES_MAX = 2048 };

static struct kmsg_form form(void)
{
    return (struct kmsg_form){&kmsg_timeline_event, 0, true};
}

// ---- one entry

// Ends before a character of UTF-8, not inside it.
static struct slice cut(struct slice s, size_t max)
{
    if (s.n <= max) {
        return s;
    }
    for (int i = 0; i < 3 && (s.p[max] & 0xc0) == 0x80; i++) {
        max--;
    }
    return slice_head(s, max);
}

static struct kentry *entry_of(const struct kevent *e, struct timeline_event id)
{
    id.category = slice_str(kevent_category_name(kevent_category_of(e->kind)));
    id.kind = slice_str(kevent_kind_name(e->kind));
    id.principal = cut(e->principal, NAME_BYTES_MAX);
    id.address = cut(e->address, NAME_BYTES_MAX);
    id.object_type = cut(e->object_type, NAME_BYTES_MAX);
    id.object = cut(e->object, NAME_BYTES_MAX);
    id.old_value = cut(e->old_value, VALUE_BYTES_MAX);
    id.new_value = cut(e->new_value, VALUE_BYTES_MAX);
    id.text = e->text.p ? cut(e->text, VALUE_BYTES_MAX) : SLICE_LIT("");
    struct buf b = {0};
    kmsg_encode(&b, form(), &id);
    struct kentry *entry = kentry_decode(buf_slice(&b));
    must(entry);
    buf_fini(&b);
    return entry;
}

struct kentry *kentry_decode(struct slice bytes)
{
    if (!bytes.n || bytes.n > KENTRY_BYTES_MAX) {
        return NULL;
    }
    struct kentry *e = mem_alloc(sizeof(*e) + bytes.n);
    *e = (struct kentry){.n = bytes.n};
    memcpy(e->bytes, bytes.p, bytes.n);
    struct arena no_arrays = {0};
    struct kin in = kin_of(slice_of(e->bytes, e->n));
    kmsg_decode(&in, form(), 0, &no_arrays, &e->event);
    arena_fini(&no_arrays);
    if (in.err || kin_left(&in) || e->event.time_ms < 0) {
        mem_free(e);
        return NULL;
    }
    return e;
}

static size_t size_of(const struct kentry *e)
{
    return sizeof(*e) + e->n;
}

// ---- a full shelf

struct claim {
    uint64_t group;
    uint64_t rank; // the lowest has the best right to stay
    size_t at;     // on the shelf
};

static int compare_claims(const void *x, const void *y)
{
    const struct claim *a = x, *b = y;
    if (a->group != b->group) {
        return a->group < b->group ? -1 : 1;
    }
    if (a->rank != b->rank) {
        return a->rank < b->rank ? -1 : 1;
    }
    return (a->at < b->at) - (a->at > b->at);
}

// Gives each claim a new rank: the bytes that its group needs to keep it and all better ones.
static void rank_in_groups(const struct kshelf *s, struct claim *v)
{
    qsort(v, s->n, sizeof(*v), compare_claims);
    for (size_t i = 0; i < s->n; i++) {
        bool follows = i > 0 && v[i - 1].group == v[i].group;
        v[i].rank = (follows ? v[i - 1].rank : 0) + size_of(s->v[v[i].at]);
    }
}

static void rank(const struct kshelf *s, struct wall now, struct claim *v)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct timeline_event *e = &s->v[i]->event;
        v[i] = (struct claim){.group = hash_bytes(hash_bytes(0, e->kind), e->principal),
                              .rank = ktimeline_is_future(e, now),
                              .at = i};
    }
    rank_in_groups(s, v);
    for (size_t i = 0; i < s->n; i++) {
        v[i].group = hash_bytes(0, s->v[v[i].at]->event.kind);
    }
    rank_in_groups(s, v);
    for (size_t i = 0; i < s->n; i++) {
        v[i].group = 0;
    }
    rank_in_groups(s, v);
}

// An eighth of the shelf goes, so that its sorting is rare.
static void thin_out(struct kentries *all, struct kshelf *s, struct wall now)
{
    struct claim *v = mem_alloc(s->n * sizeof(*v));
    rank(s, now, v);
    for (size_t i = 0; i < s->n; i++) {
        struct kentry **e = &s->v[v[i].at];
        if (v[i].rank > all->shelf_bytes / 8 * 7) {
            s->bytes -= size_of(*e);
            TAILQ_REMOVE(&all->arrived, *e, link);
            mem_free(*e);
            *e = NULL;
        }
    }
    mem_free(v);
    size_t kept = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (s->v[i]) {
            s->v[kept++] = s->v[i];
        }
    }
    s->n = kept;
}

// ---- all entries

void kentries_init(struct kentries *all)
{
    *all = (struct kentries){.shelf_bytes = KLIMIT_TIMELINE_BYTES};
    TAILQ_INIT(&all->arrived);
}

void kentries_fini(struct kentries *all)
{
    for (struct kshelf *s = all->shelves; s < all->shelves + KEVENT_CATEGORIES; s++) {
        for (size_t i = 0; i < s->n; i++) {
            mem_free(s->v[i]);
        }
        mem_free((void *)s->v);
    }
}

static struct kshelf *shelf_of(struct kentries *all, struct slice category)
{
    for (enum kevent_category c = 0; c < KEVENT_CATEGORIES; c++) {
        if (slice_eq_str(category, kevent_category_name(c))) {
            return &all->shelves[c];
        }
    }
    return &all->shelves[KEVENT_ACCESS];
}

// The number of events on the shelf that are older.
static size_t place_of(const struct kshelf *s, const struct timeline_event *e)
{
    size_t low = 0;
    for (size_t end = s->n; low < end;) {
        size_t middle = low + (end - low) / 2;
        if (ktimeline_compare(&s->v[middle]->event, e) < 0) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return low;
}

void kentries_put(struct kentries *all, struct kentry *e, struct wall now)
{
    struct kshelf *s = shelf_of(all, e->event.category);
    size_t at = place_of(s, &e->event);
    if (at < s->n && ktimeline_compare(&s->v[at]->event, &e->event) == 0) {
        mem_free(e);
        return;
    }
    mem_grow((void **)&s->v, &s->cap, s->n + 1, sizeof(*s->v));
    memmove((void *)&s->v[at + 1], (void *)&s->v[at], (s->n++ - at) * sizeof(*s->v));
    s->v[at] = e;
    s->bytes += size_of(e);
    e->arrival = ++all->arrivals;
    TAILQ_INSERT_TAIL(&all->arrived, e, link);
    if (s->bytes > all->shelf_bytes) {
        thin_out(all, s, now);
    }
}

void kentries_put_own(struct kentries *all, const struct kevent *e, int32_t node,
                      const struct env *env)
{
    if (!all->sequence) {
        struct rng rng = {.state = env->salt + (uint64_t)env->wall.ms};
        all->process = (int64_t)(rng_next(&rng) >> 1);
    }
    struct timeline_event id = {.time_ms = env->wall.ms > 0 ? env->wall.ms : 0,
                                .broker_id = node,
                                .process = all->process,
                                .sequence = ++all->sequence};
    kentries_put(all, entry_of(e, id), env->wall);
}

void kentries_put_all(struct kentries *all, struct kentry_list *from, struct wall now)
{
    for (struct kentry *e = TAILQ_FIRST(from), *next; e; e = next) {
        next = TAILQ_NEXT(e, link);
        kentries_put(all, e, now);
    }
    TAILQ_INIT(from);
}

void kentries_take(struct kentries *all, struct kentry_list *_Atomic *from, struct wall now)
{
    struct kentry_list *list = *from ? atomic_exchange(from, NULL) : NULL;
    if (list) {
        kentries_put_all(all, list, now);
        mem_free(list);
    }
}

struct kentry *kentries_after(const struct kentries *all, uint64_t arrival)
{
    struct kentry *first = NULL;
    for (struct kentry *e = TAILQ_LAST(&all->arrived, kentry_list); e && e->arrival > arrival;
         e = TAILQ_PREV(e, kentry_list, link)) {
        first = e;
    }
    return first;
}

// ---- ListEvents

static bool is_named(struct slice wanted, struct slice name)
{
    return !wanted.p || slice_eq(cut(wanted, NAME_BYTES_MAX), name);
}

static bool has_part(struct slice text, struct slice part)
{
    for (; text.n >= part.n; text = slice_skip(text, 1)) {
        if (text.p[0] == part.p[0] && slice_has_prefix(text, part)) {
            return true;
        }
    }
    return false;
}

static bool is_of_name(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

// Whether the text has a word such as orders-12.
static bool names_partition(struct slice text, struct slice topic)
{
    for (size_t at = 0, end; at < text.n; at = end + 1) {
        size_t digits = 0;
        for (end = at; end < text.n && is_of_name(text.p[end]); end++) {
            digits = text.p[end] >= '0' && text.p[end] <= '9' ? digits + 1 : 0;
        }
        if (digits && end - at == topic.n + 1 + digits && text.p[at + topic.n] == '-' &&
            slice_has_prefix(slice_skip(text, at), topic)) {
            return true;
        }
    }
    return false;
}

// An event about several topics names some partitions. In a change, such a word may be any name.
static bool has_object(const struct list_events_request *q, const struct timeline_event *e)
{
    return (is_named(q->object_type, e->object_type) && is_named(q->object, e->object)) ||
           (q->object.n && slice_eq_str(q->object_type, "topic") &&
            !slice_eq_str(e->category, kevent_category_name(KEVENT_CHANGE)) &&
            names_partition(e->text, q->object));
}

static bool has_kind(const struct list_events_request *q, const struct timeline_event *e)
{
    for (int32_t i = 0; i < q->kinds_n; i++) {
        if (slice_eq(q->kinds[i], e->kind) || slice_eq(q->kinds[i], e->category)) {
            return true;
        }
    }
    return q->kinds_n == 0;
}

static bool is_seen(const struct list_events_request *q, const struct timeline_event *e)
{
    const struct timeline_mark key = {.process = e->process};
    const struct timeline_mark *m =
        q->seen_n ? bsearch(&key, q->seen, (size_t)q->seen_n, sizeof(key), ktimeline_compare_marks)
                  : NULL;
    return m && e->sequence <= m->sequence;
}

static bool matches(const struct list_events_request *q, const struct timeline_event *e)
{
    return (q->until_ms < 0 || e->time_ms <= q->until_ms) && !is_seen(q, e) && has_kind(q, e) &&
           is_named(q->principal, e->principal) && has_object(q, e) &&
           (!q->search.n || has_part(e->text, q->search) || has_part(e->object, q->search) ||
            has_part(e->old_value, q->search) || has_part(e->new_value, q->search));
}

// `left` has for each shelf how many of its events are not taken yet. NULL: all are.
static const struct timeline_event *take_newest(const struct kentries *all, size_t *left)
{
    const struct timeline_event *newest = NULL;
    size_t from = 0;
    for (size_t i = 0; i < KEVENT_CATEGORIES; i++) {
        const struct timeline_event *e = left[i] ? &all->shelves[i].v[left[i] - 1]->event : NULL;
        if (e && (!newest || ktimeline_compare(e, newest) > 0)) {
            newest = e;
            from = i;
        }
    }
    left[from] -= newest != NULL;
    return newest;
}

void kentries_list(const struct kentries *all, const struct list_events_request *q, struct wall now,
                   struct arena *mem, struct list_events_response *out)
{
    size_t left[KEVENT_CATEGORIES], total = 0, max = q->max_events > 0 ? (size_t)q->max_events : 0;
    for (size_t i = 0; i < KEVENT_CATEGORIES; i++) {
        total += left[i] = all->shelves[i].n;
    }
    const struct timeline_event **v = mem_alloc((total + 1) * sizeof(*v)), *e;
    size_t n = 0, present = 0;
    while (present <= max && (e = take_newest(all, left)) && e->time_ms >= q->since_ms) {
        if (matches(q, e)) {
            v[n++] = e;
            present += !ktimeline_is_future(e, now);
        }
    }
    out->has_more = n > max;
    n = ktimeline_cut(v, n, max, now);
    out->events = arena_alloc(mem, (n + 1) * sizeof(*out->events));
    for (size_t i = 0; i < n; i++) {
        out->events[out->events_n++] = *v[i];
    }
    mem_free((void *)v);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/rights_scope.h"

#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/metadata/metadata.h"

struct walk {
    const struct krights_survey *s;
    struct arena *mem;
    struct krights_names *doubtful;
    struct krights_names stems; // all groups with one of these prefixes are selected
};

// ---- names

void krights_add_place(struct krights_places *to, struct krights_place p, struct arena *mem)
{
    to->v = krights_grow(to->v, to->n, &to->cap, sizeof(p), mem);
    to->v[to->n++] = p;
}

void krights_add_name(struct krights_names *to, struct slice name, struct arena *mem)
{
    to->v = krights_grow(to->v, to->n, &to->cap, sizeof(name), mem);
    to->v[to->n++] = name;
}

static int compare_names(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

void krights_sort_names(struct krights_names *all)
{
    size_t n = 0;
    if (all->n) {
        qsort(all->v, all->n, sizeof(*all->v), compare_names);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (!n || !slice_eq(all->v[n - 1], all->v[i])) {
            all->v[n++] = all->v[i];
        }
    }
    all->n = n;
}

static size_t rank(struct krights_names all, struct slice name)
{
    size_t low = 0, high = all.n;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (kname_compare(all.v[mid], name) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

static bool has(struct krights_names all, struct slice name)
{
    size_t at = rank(all, name);
    return at < all.n && slice_eq(all.v[at], name);
}

// ---- the prefixes that a pattern selects

// The plain characters with which an alternative begins. *rest is what follows them.
static struct slice read_stem(struct slice *rest, bool takes_dots, struct arena *mem)
{
    uint8_t *stem = arena_alloc(mem, rest->n + 1);
    size_t n = 0;
    while (rest->n) {
        size_t length = rest->p[0] == '\\' && rest->n > 1 && strchr(".-", rest->p[1]) ? 2 : 1;
        bool is_special = length == 1 && strchr(&".\\()[]{}*+?|^$"[takes_dots], rest -> p[0]);
        if (is_special || (length < rest->n && strchr("*+?{", rest->p[length]))) {
            break;
        }
        stem[n++] = rest->p[length - 1];
        *rest = slice_skip(*rest, length);
    }
    return slice_of(stem, n);
}

// Whether each | in it separates two alternatives of the whole.
static bool is_flat(struct slice pattern)
{
    for (size_t i = 0; i < pattern.n; i++) {
        if (strchr("([", pattern.p[i]) ||
            (pattern.p[i] == '\\' && i + 1 < pattern.n && strchr("|Q", pattern.p[i + 1]))) {
            return false;
        }
    }
    return true;
}

static void list_stems(struct walk *w)
{
    struct slice pattern = w->s->conf->groups;
    for (pattern.n = is_flat(pattern) ? pattern.n : 0; pattern.n;) {
        struct slice rest = slice_cut(&pattern, '|'), stem = read_stem(&rest, true, w->mem);
        if (slice_eq_str(rest, ".*")) {
            krights_add_name(&w->stems, stem, w->mem);
        }
    }
}

// In doubt it is false, and the groups are taken one by one.
static bool selects_prefix(const struct walk *w, struct slice prefix)
{
    struct slice excluded = w->s->conf->excluded_groups;
    bool is = false;
    for (size_t i = 0; i < w->stems.n; i++) {
        is |= slice_has_prefix(prefix, w->stems.v[i]);
    }
    for (is = is && is_flat(excluded); is && excluded.n;) {
        struct slice rest = slice_cut(&excluded, '|'), stem = read_stem(&rest, false, w->mem);
        is = !slice_has_prefix(stem, prefix) && (!rest.n || !slice_has_prefix(prefix, stem));
    }
    return is;
}

// ---- what is this cluster's own

static bool is_own_group(struct walk *w, struct slice name, bool trusts_source)
{
    const struct krights_survey *s = w->s;
    struct kacl_target t = {KACL_GROUP, KACL_LITERAL, name};
    if (!has(s->groups.here, name) || krights_find(s->book->of[KRIGHT_PLACE], t, NULL)) {
        return false;
    }
    if (!has(s->groups.at_source, name)) {
        return true;
    }
    if (trusts_source || has(s->followers, name)) {
        return false;
    }
    krights_add_name(w->doubtful, name, w->mem);
    return true;
}

// A link copies no transactional id, so each one here is this cluster's.
static bool has_own(struct walk *w, struct kacl_target t, bool is_recorded)
{
    struct krights_names here = t.type == KACL_GROUP ? w->s->groups.here : w->s->transactions.here;
    bool is = false;
    for (size_t i = rank(here, t.name);
         i < here.n && (t.pattern == KACL_PREFIXED ? slice_has_prefix(here.v[i], t.name)
                                                   : slice_eq(here.v[i], t.name));
         i++) {
        is |= t.type != KACL_GROUP || is_own_group(w, here.v[i], is_recorded);
    }
    if (t.type != KACL_GROUP && t.pattern == KACL_PREFIXED && !is_recorded &&
        t.name.p[t.name.n - 1] == '-') {
        is |= is_own_group(w, slice_head(t.name, t.name.n - 1), false);
    }
    return is;
}

// ---- groups and transactional ids

static void add(struct walk *w, struct krights *to, int8_t type, int8_t pattern, struct slice name)
{
    struct kacl_target t = {type, pattern, name};
    if (name.n && !krights_is_wildcard(t)) {
        krights_add(to, (struct kright){.target = t}, w->mem);
    }
}

// Kafka Streams begins its transactional ids with the name of its group.
static struct krights list_offered(struct walk *w, int8_t type)
{
    const struct krights_survey *s = w->s;
    struct krights all = {0};
    bool is_group = type == KACL_GROUP;
    for (size_t i = 0; i < s->groups.at_source.n; i++) {
        struct slice name = s->groups.at_source.v[i];
        if (is_group) {
            add(w, &all, type, KACL_LITERAL, name);
        } else if (klink_wants_group(s->selection, name)) {
            add(w, &all, type, KACL_PREFIXED,
                slice_str(arena_fmt(w->mem, "%.*s-", SLICE_ARG(name))));
        }
    }
    for (size_t i = 0; !is_group && i < s->transactions.at_source.n; i++) {
        add(w, &all, type, KACL_LITERAL, s->transactions.at_source.v[i]);
    }
    for (const struct slice *name = s->selection->named_groups; is_group && name->p; name++) {
        add(w, &all, type, KACL_LITERAL, *name);
    }
    for (size_t i = 0; is_group && i < w->stems.n; i++) {
        add(w, &all, type, KACL_PREFIXED, w->stems.v[i]);
    }
    krights_sort(&all);
    return all;
}

static bool is_storable(struct slice name)
{
    return name.n <= KLIMIT_STORED_NAME_BYTES && !memchr(name.p, '/', name.n) &&
           !memchr(name.p, 0, name.n);
}

// Returns false if it is no place. `is_offered`: the source has it, or names it.
static bool judge(struct walk *w, struct krights_place *p, bool is_offered)
{
    const struct krights_survey *s = w->s;
    struct kacl_target t = p->target;
    const struct krights_ids *ids = t.type == KACL_GROUP ? &s->groups : &s->transactions;
    const struct kright *recorded = krights_find(s->book->of[KRIGHT_PLACE], t, NULL);
    bool is_prefix = t.pattern == KACL_PREFIXED;
    if (recorded && (recorded->is_lent || s->has_ended || ids->here.is_partial ||
                     ids->at_source.is_partial || s->groups.at_source.is_partial)) {
        return true;
    }
    if (t.type == KACL_GROUP &&
        !(is_prefix ? selects_prefix(w, t.name) : klink_wants_group(s->selection, t.name))) {
        return false;
    }
    if (recorded) {
        p->mode =
            is_prefix && !s->has_switched && has_own(w, t, true) ? KRIGHTS_PLACE_FOREIGN : p->mode;
        return is_offered || (!is_prefix && has(ids->here, t.name));
    }
    if (ids->here.is_partial || !krights_have_cover(s->source, t, NULL)) {
        return false;
    }
    p->mode = !is_storable(t.name) || has_own(w, t, false) ? KRIGHTS_PLACE_FOREIGN : p->mode;
    return true;
}

// A prefix comes before the names below it. Those need a place only for rules of their own, and
// they always get it, or a denial would be lost.
static void add_ids(struct walk *w, int8_t type, struct krights_places *to)
{
    const struct krights_survey *s = w->s;
    struct krights offered = list_offered(w, type), places = s->book->of[KRIGHT_PLACE], all = {0};
    const struct krights lists[] = {offered, s->source, places};
    for (size_t k = 0; k < sizeof(lists) / sizeof(*lists); k++) {
        for (size_t i = 0; i < lists[k].n; i++) {
            struct kacl_target t = lists[k].v[i].target;
            if (t.type == type && (!i || krights_compare_targets(&lists[k].v[i - 1].target, &t))) {
                add(w, &all, type, t.pattern, t.name);
            }
        }
    }
    krights_sort(&all);
    struct kacl_target above = {0};
    for (size_t i = 0; i < all.n; i++) {
        struct krights_place p = {all.v[i].target,
                                  s->has_ended ? KRIGHTS_PLACE_GAINS : KRIGHTS_PLACE_FOLLOWS};
        bool is_named = krights_find(s->source, p.target, NULL);
        bool is_below = krights_covers(above, p.target);
        if (is_below ? is_named || krights_find(places, p.target, NULL)
                     : judge(w, &p, is_named || krights_find(offered, p.target, NULL))) {
            krights_add_place(to, p, w->mem);
            above = !is_below && p.mode != KRIGHTS_PLACE_FOREIGN ? p.target : above;
        }
    }
}

static int compare_places(const void *a, const void *b)
{
    return krights_compare_targets(a, b);
}

struct krights_places krights_scope(const struct krights_survey *s, struct arena *mem,
                                    struct krights_names *doubtful)
{
    struct walk w = {s, mem, doubtful, {0}};
    struct krights_places all = {0};
    for (size_t i = 0; i < s->mirrors.n; i++) {
        krights_add_place(&all, s->mirrors.v[i], mem);
    }
    if (all.n) {
        qsort(all.v, all.n, sizeof(*all.v), compare_places);
    }
    list_stems(&w);
    add_ids(&w, KACL_GROUP, &all);
    add_ids(&w, KACL_TRANSACTIONAL_ID, &all);
    krights_sort_names(doubtful);
    return all;
}

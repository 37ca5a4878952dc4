// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/rights_plan.h"

#include <stdlib.h>

#include "broker/metadata/metadata.h"

enum {
    BOOK_MAX = 600000,    // bytes; the link's znode needs room for its client, and for its goals
    CLIENT_ROOM = 200000, // a larger client takes room from the book
    TWINS_ROOM = 50000,   // more bytes for the keys that replace those of twins
    NAMES_MAX = 3 * KLIMIT_STORED_NAME_BYTES, // of an ACL that can be stored here
    COPIES_MAX = 250000                       // of a link; each broker has all ACLs in memory
};

struct planner {
    const struct krights_facts *f;
    const struct krights_book *book;
    struct arena *mem;
    struct krights_plan *plan;
    int64_t stamp;
    size_t bytes, copies;
    struct krights rules;   // those of the book, and those of the source that it lacks
    bool *is_needed;        // for each rule
    struct kright **found;  // room for all rules
    struct krights blocked; // the copies at prefixes that an administrator has deleted
    struct krights taken;   // the twins that have become ordinary copies
};

// One place, with the rules that cover it in `found`.
struct visit {
    struct kright place; // as it is recorded
    bool is_recorded, gains, loses, leaves, is_foreign, has_room;
    struct kacl_target here;
    const struct kentity *entity;
    size_t rules_n;
    int32_t left; // ACLs that it has after the plan
    bool has_gap[KRIGHTS_GAPS];
};

// What all rules with the same principal, host, operation and permission say about a place.
struct copy {
    struct kright is; // with the name at the source
    bool is_wanted, is_recorded, may_be_made, was_made, is_spared, exists;
};

// ---- the book

static bool has_room(const struct planner *p, const struct kright *r)
{
    bool has_twin = krights_find(p->book->of[KRIGHT_TWIN], r->target, NULL);
    return p->bytes <= BOOK_MAX + has_twin * (size_t)TWINS_ROOM &&
           r->target.name.n + r->acl.principal.n + r->acl.host.n <= NAMES_MAX;
}

// Returns false if the book has no room for it.
static bool record(struct planner *p, enum kright_kind kind, const struct kright *r)
{
    if (!has_room(p, r)) {
        return false;
    }
    struct kcluster_setting key = krights_fmt(kind, r, p->mem);
    p->bytes += krights_size(key);
    krights_put(&p->plan->before, key, p->mem);
    return true;
}

static void admit(struct planner *p, struct kright *rule)
{
    rule->added = p->stamp;
    rule->added = record(p, KRIGHT_RULE, rule) ? p->stamp : 0;
}

// The source has it only because it has narrowed a wide ACL of this cluster.
static bool is_echo(const struct planner *p, const struct kright *r)
{
    struct krights lent = p->book->of[KRIGHT_LENT];
    const struct kright *place =
        lent.n ? krights_find(p->book->of[KRIGHT_PLACE], r->target, NULL) : NULL;
    return place && place->is_lent &&
           krights_have_cover(lent, krights_here(p->f->survey->conf, r->target, p->mem), &r->acl);
}

static void list_rules(struct planner *p)
{
    struct krights source = p->f->survey->source, recorded = p->book->of[KRIGHT_RULE];
    bool *is_recorded = arena_zalloc(p->mem, source.n + 1);
    for (size_t i = 0; i < recorded.n; i++) {
        struct kright r = recorded.v[i];
        const struct kright *same = r.gone ? NULL : krights_find(source, r.target, &r.acl);
        if (same) {
            is_recorded[same - source.v] = true;
        } else if (!r.gone) {
            r.gone = p->stamp;
            krights_put(&p->plan->before, krights_fmt(KRIGHT_RULE, &r, p->mem), p->mem);
        }
        krights_add(&p->rules, r, p->mem);
    }
    for (size_t i = 0; i < source.n; i++) {
        if (!is_recorded[i] && !is_echo(p, &source.v[i])) {
            krights_add(&p->rules, source.v[i], p->mem);
        }
    }
    if (p->rules.n > recorded.n) {
        krights_sort(&p->rules);
    }
    p->is_needed = arena_zalloc(p->mem, p->rules.n + 1);
    p->found = arena_alloc(p->mem,
                           (p->rules.n + p->book->of[KRIGHT_LENT].n + 1) * sizeof(struct kright *));
}

// A spared copy is forgotten with its last rule.
static void forget_unneeded(struct planner *p)
{
    struct krights kept = {0}, unneeded = {0}, spared = p->book->of[KRIGHT_SPARED];
    for (size_t i = 0; i < p->rules.n; i++) {
        if (p->rules.v[i].added && !p->is_needed[i]) {
            krights_add(&unneeded, p->rules.v[i], p->mem);
        }
    }
    for (size_t i = 0; i < p->rules.n && spared.n && unneeded.n; i++) {
        if (p->is_needed[i] || !p->rules.v[i].gone) {
            krights_add(&kept, p->rules.v[i], p->mem);
        }
    }
    for (size_t i = 0; i < spared.n && unneeded.n; i++) {
        if (!krights_have_cover(kept, spared.v[i].target, &spared.v[i].acl)) {
            krights_forget(&p->plan->after, KRIGHT_SPARED, &spared.v[i], p->mem);
        }
    }
    for (size_t i = 0; i < unneeded.n; i++) {
        krights_forget(&p->plan->after, KRIGHT_RULE, &unneeded.v[i], p->mem);
    }
}

// ---- copies

static int compare_found(const void *a, const void *b)
{
    return krights_compare_acls(&(*(struct kright *const *)a)->acl,
                                &(*(struct kright *const *)b)->acl);
}

static struct copy next_copy(const struct planner *p, const struct visit *v, size_t *i)
{
    struct copy c = {.is = {.target = v->place.target, .acl = p->found[*i]->acl}};
    for (; *i < v->rules_n && !krights_compare_acls(&p->found[*i]->acl, &c.is.acl); ++*i) {
        const struct kright *r = p->found[*i];
        c.is_wanted |= !r->gone;
        c.is_recorded |= !r->gone && r->added;
        c.may_be_made |= krights_may_have(&v->place, r);
        c.was_made |= krights_has_had(&v->place, r) && (!r->gone || r->acl.permission != KACL_DENY);
    }
    c.may_be_made |= krights_find(p->book->of[KRIGHT_TWIN], c.is.target, &c.is.acl) != NULL;
    c.is_spared = krights_find(p->book->of[KRIGHT_SPARED], c.is.target, &c.is.acl);
    c.exists = krights_entity_has(v->entity, &c.is.acl);
    return c;
}

static void add_step(struct planner *p, enum krights_step step, struct kacl_target here,
                     struct kacl acl)
{
    krights_add(&p->plan->steps[step], (struct kright){.target = here, .acl = acl}, p->mem);
}

static void note_gap(struct planner *p, struct visit *v, enum krights_gap gap, struct kacl acl)
{
    if ((!v->has_gap[gap] || gap == KRIGHTS_STAYS) && (p->f->is_last || gap == KRIGHTS_NO_ROOM)) {
        krights_add(&p->plan->gaps[gap], (struct kright){.target = v->here, .acl = acl}, p->mem);
    }
    v->has_gap[gap] = true;
}

// Whether an ACL here says the same for this resource, however wide it is.
static bool holds_here(const struct planner *p, struct kacl_target t, const struct kacl *acl)
{
    struct kacl_target all = {t.type, KACL_LITERAL, SLICE_LIT("*")};
    bool holds = krights_entity_has(krights_entity(p->f->here, all), acl) ||
                 krights_entity_has(krights_entity(p->f->here, t), acl);
    for (t.pattern = KACL_PREFIXED; t.name.n && !holds; t.name.n--) {
        holds = krights_entity_has(krights_entity(p->f->here, t), acl);
    }
    return holds;
}

// Records what the stamps cannot tell: a copy that exists before the link makes it, and one that an
// administrator has deleted at a place that is given up for now.
static void spare(struct planner *p, struct visit *v)
{
    for (size_t i = 0; i < v->rules_n;) {
        struct copy c = next_copy(p, v, &i);
        c.is.is_revoked = v->leaves && c.is_wanted && c.was_made && !c.exists;
        bool is_own = v->gains && v->has_room && c.is_recorded && !c.may_be_made && c.exists;
        if (!c.is_spared && (is_own || c.is.is_revoked) && !record(p, KRIGHT_SPARED, &c.is)) {
            v->has_room = false;
        }
        if (!c.is_spared && c.is.is_revoked && c.is.target.pattern == KACL_PREFIXED) {
            krights_add(&p->blocked, c.is, p->mem);
            krights_sort(&p->blocked);
        }
    }
}

// While the book has room to spare, a copy that equals its rule is also recorded as a twin. Then a
// controller of the earlier release deletes it when the source does.
static void add_twin(struct planner *p, const struct visit *v, const struct copy *c)
{
    if (p->bytes < BOOK_MAX / 2 && slice_eq(v->here.name, c->is.target.name) &&
        krights_find(p->f->survey->source, c->is.target, &c->is.acl)) {
        struct kcluster_setting key = krights_fmt(KRIGHT_TWIN, &c->is, p->mem);
        p->bytes += krights_size(key);
        krights_put(&p->plan->after, key, p->mem);
    }
}

// A denial is made even if it cannot be recorded. It then stays when the source deletes it.
static void make(struct planner *p, struct visit *v, const struct copy *c)
{
    bool denies = c->is.acl.permission == KACL_DENY, fits = v->has_room && c->is_recorded;
    if (fits && !c->is_spared && krights_find(p->book->of[KRIGHT_TWIN], c->is.target, &c->is.acl)) {
        krights_add(&p->taken, c->is, p->mem);
    }
    if (c->exists) {
        return;
    }
    if (c->was_made || c->is_spared || krights_have_cover(p->blocked, c->is.target, &c->is.acl)) {
        if (p->f->is_last && !v->has_gap[KRIGHTS_DELETED] && !holds_here(p, v->here, &c->is.acl)) {
            note_gap(p, v, KRIGHTS_DELETED, c->is.acl);
        }
        return;
    }
    if (fits) {
        add_twin(p, v, c);
    } else {
        note_gap(p, v, KRIGHTS_NO_ROOM, c->is.acl);
    }
    if (fits || denies) {
        add_step(p, denies ? KRIGHTS_DENY : KRIGHTS_ALLOW, v->here, c->is.acl);
        v->left++;
    }
}

static bool is_for_work(const struct kacl *acl)
{
    return acl->permission == KACL_ALLOW && acl->operation <= KACL_WRITE;
}

// A copy is deleted even if it is not seen, because this broker's view may lag.
static void change_copies(struct planner *p, struct visit *v)
{
    bool has_lost = false;
    for (size_t i = 0; i < v->rules_n;) {
        struct copy c = next_copy(p, v, &i);
        if (v->gains && c.is_wanted) {
            make(p, v, &c);
        } else if (v->loses && v->is_recorded && c.may_be_made && !c.is_spared) {
            add_step(p, c.is.acl.permission == KACL_DENY ? KRIGHTS_UNDENY : KRIGHTS_REVOKE, v->here,
                     c.is.acl);
            v->left -= c.exists;
            has_lost |= c.exists;
        }
        if (v->is_foreign && p->f->is_last && c.is_wanted && is_for_work(&c.is.acl) &&
            !v->has_gap[KRIGHTS_FOREIGN] && !holds_here(p, v->here, &c.is.acl)) {
            note_gap(p, v, KRIGHTS_FOREIGN, c.is.acl);
        }
    }
    if (has_lost && !v->left && !v->leaves && p->f->keeps_closed) {
        add_step(p, KRIGHTS_DENY, v->here,
                 (struct kacl){SLICE_LIT(KRIGHTS_NOBODY), SLICE_LIT("*"), KACL_ALL, KACL_DENY});
    }
}

// ---- places

static bool is_due(const struct planner *p, const struct visit *v)
{
    bool is = v->leaves || (p->f->is_last && (v->gains || v->is_foreign)) ||
              (v->gains && krights_find(p->book->of[KRIGHT_TWIN], v->place.target, NULL));
    for (size_t i = 0; i < v->rules_n && !is; i++) {
        const struct kright *r = p->found[i];
        is = r->gone ? v->loses && krights_may_have(&v->place, r)
                     : v->gains && !krights_has_had(&v->place, r);
    }
    return is;
}

static void put_place(struct planner *p, struct krights_keys *to, struct kright was,
                      struct kright is)
{
    if (was.begun != is.begun || was.made != is.made || was.cleaned != is.cleaned) {
        krights_put(to, krights_fmt(KRIGHT_PLACE, &is, p->mem), p->mem);
    }
}

// Returns the place as it is recorded after the plan.
static struct kright update(struct planner *p, struct visit *v)
{
    bool is_behind = false, is_stale = false;
    qsort(p->found, v->rules_n, sizeof(struct kright *), compare_found);
    v->entity = krights_entity(p->f->here, v->here);
    v->left = v->entity ? v->entity->acls_n : 0;
    v->has_room = v->gains && p->copies <= COPIES_MAX && (v->is_recorded || has_room(p, &v->place));
    for (size_t i = 0; i < v->rules_n; i++) {
        struct kright *r = p->found[i];
        if (v->has_room && !r->added) {
            admit(p, r);
        }
        is_behind |= !r->gone && r->added > v->place.made;
        is_stale |= r->gone && krights_may_have(&v->place, r);
    }
    spare(p, v);
    change_copies(p, v);
    struct kright first = v->place;
    first.begun = v->has_room && is_behind ? p->stamp : first.begun;
    first.made = v->leaves ? 0 : first.made; // or its own deletions would count as revoked
    struct kright last = first;
    last.made = v->has_room && is_behind ? p->stamp : last.made;
    last.cleaned = v->loses && (is_stale || last.made == p->stamp) ? p->stamp : last.cleaned;
    if (v->is_recorded || v->has_room) {
        p->bytes += v->is_recorded ? 0 : krights_size(krights_fmt(KRIGHT_PLACE, &first, p->mem));
        put_place(p, &p->plan->before, v->place, first);
        put_place(p, &p->plan->after, first, v->leaves ? first : last);
    }
    return last;
}

static void compare_lent(struct planner *p, struct visit *v)
{
    size_t n = krights_covering(p->book->of[KRIGHT_LENT], v->here, p->found);
    for (size_t i = 0; i < n; i++) {
        const struct kright *r = p->found[i];
        if (!krights_have_cover(p->f->survey->source, v->place.target, &r->acl) &&
            krights_entity_has(krights_entity(p->f->here, r->target), &r->acl)) {
            note_gap(p, v, KRIGHTS_STAYS, r->acl);
        }
    }
}

// One of the two may be NULL. A topic that a reversal has taken over keeps its ACLs while it is no
// mirror, because they were this cluster's own.
static struct visit begin_visit(struct planner *p, const struct krights_place *wanted,
                                const struct kright *recorded)
{
    must(wanted || recorded);
    struct visit v = {.place = recorded
                                   ? *recorded
                                   : (struct kright){.target = wanted->target, .cleaned = p->stamp},
                      .is_recorded = recorded};
    enum krights_mode mode = wanted            ? wanted->mode
                             : v.place.is_lent ? KRIGHTS_PLACE_FROZEN
                                               : KRIGHTS_PLACE_FOREIGN;
    if (mode == KRIGHTS_PLACE_FROZEN && !v.place.made &&
        krights_have_cover(p->book->of[KRIGHT_TWIN], v.place.target, NULL)) {
        mode = KRIGHTS_PLACE_GAINS;
    }
    v.gains = mode == KRIGHTS_PLACE_FOLLOWS || mode == KRIGHTS_PLACE_GAINS;
    v.leaves = mode == KRIGHTS_PLACE_FOREIGN && recorded;
    v.loses = mode == KRIGHTS_PLACE_FOLLOWS || v.leaves;
    v.is_foreign = wanted && mode == KRIGHTS_PLACE_FOREIGN;
    v.here = krights_here(p->f->survey->conf, v.place.target, p->mem);
    return v;
}

static void visit(struct planner *p, const struct krights_place *wanted,
                  const struct kright *recorded)
{
    struct visit v = begin_visit(p, wanted, recorded);
    if (v.here.name.p && v.gains && v.place.is_lent && p->f->is_last) {
        compare_lent(p, &v);
    }
    v.rules_n = v.here.name.p ? krights_covering(p->rules, v.place.target, p->found) : 0;
    p->copies += v.gains ? v.rules_n : 0;
    size_t denials_n = p->plan->steps[KRIGHTS_DENY].n;
    if (denials_n > COPIES_MAX) { // then nothing is allowed either, see krights_plan()
        v.gains = false;
    }
    struct kright place = v.rules_n && is_due(p, &v) ? update(p, &v) : v.place;
    for (size_t i = 0; i < v.rules_n && !v.leaves && !v.is_foreign; i++) {
        const struct kright *r = p->found[i];
        p->is_needed[r - p->rules.v] |= !r->gone || krights_may_have(&place, r);
    }
    bool stays_lent = place.is_lent && (wanted || p->f->survey->has_goals);
    if (recorded && (v.leaves || (!v.rules_n && !stays_lent))) {
        krights_forget(&p->plan->after, KRIGHT_PLACE, recorded, p->mem);
    }
}

static void visit_all(struct planner *p)
{
    struct krights_places wanted = p->f->places;
    struct krights recorded = p->book->of[KRIGHT_PLACE];
    for (size_t i = 0, k = 0; i < wanted.n || k < recorded.n;) {
        int order = i == wanted.n ? 1
                    : k == recorded.n
                        ? -1
                        : krights_compare_targets(&wanted.v[i].target, &recorded.v[k].target);
        visit(p, order <= 0 ? &wanted.v[i] : NULL, order >= 0 ? &recorded.v[k] : NULL);
        i += order <= 0;
        k += order >= 0;
    }
}

// ---- twins

static int compare_place(const void *a, const void *b)
{
    return krights_compare_targets(a, b);
}

static bool is_twin_needed(const struct planner *p, const struct kright *twin, bool is_at_source)
{
    const struct krights_survey *s = p->f->survey;
    struct krights_places all = p->f->places;
    const struct krights_place *same =
        all.n ? bsearch(&twin->target, all.v, all.n, sizeof(*all.v), compare_place) : NULL;
    if (is_at_source &&
        (p->plan->gaps[KRIGHTS_NO_ROOM].n || (same && same->mode != KRIGHTS_PLACE_FOREIGN))) {
        return true;
    }
    const struct kright *place = krights_find(p->book->of[KRIGHT_PLACE], twin->target, NULL);
    if (!same && place && place->is_lent) {
        return true;
    }
    if (twin->target.type != KACL_TOPIC) {
        return s->has_ended ||
               (is_at_source &&
                (s->groups.here.is_partial || s->groups.at_source.is_partial ||
                 s->transactions.here.is_partial || s->transactions.at_source.is_partial));
    }
    if (twin->target.pattern == KACL_LITERAL && !krights_is_wildcard(twin->target)) {
        return same && same->mode == KRIGHTS_PLACE_FROZEN;
    }
    for (size_t i = 0; i < all.n && !is_at_source; i++) {
        if (all.v[i].mode == KRIGHTS_PLACE_FROZEN &&
            krights_covers(twin->target, all.v[i].target)) {
            return true;
        }
    }
    return false;
}

// A denial stays as long as a wide twin of its type allows something.
static void replace_twins(struct planner *p, int8_t permission, bool allows[KACL_RESOURCES])
{
    struct krights twins = p->book->of[KRIGHT_TWIN];
    for (size_t i = 0; i < twins.n; i++) {
        const struct kright *r = &twins.v[i];
        if (r->acl.permission != permission) {
            continue;
        }
        bool is_at_source = krights_find(p->f->survey->source, r->target, &r->acl);
        bool is_taken = krights_find(p->taken, r->target, &r->acl),
             denies = permission == KACL_DENY;
        if (!is_taken && (is_twin_needed(p, r, is_at_source) ||
                          (denies && is_at_source && allows[r->target.type]))) {
            allows[r->target.type] |=
                !denies && (r->target.pattern == KACL_PREFIXED || krights_is_wildcard(r->target));
            continue;
        }
        if (is_taken && is_at_source && p->bytes < BOOK_MAX * 3 / 4) { // see add_twin()
            continue;
        }
        if (!is_taken) {
            add_step(p,
                     denies         ? KRIGHTS_UNDENY
                     : is_at_source ? KRIGHTS_NARROW
                                    : KRIGHTS_REVOKE,
                     r->target, r->acl);
        }
        krights_forget(&p->plan->after, KRIGHT_TWIN, r, p->mem);
    }
}

void krights_plan(const struct krights_facts *f, struct arena *mem, struct krights_plan *to)
{
    const struct krights_book *book = f->survey->book;
    struct planner p = {f, book, mem, to, .stamp = book->serial + 1, .bytes = book->bytes};
    bool allows[KACL_RESOURCES] = {0};
    size_t client_bytes = f->survey->conf->client.n;
    p.bytes += client_bytes > CLIENT_ROOM ? client_bytes - CLIENT_ROOM : 0;
    *to = (struct krights_plan){0};
    for (size_t i = 0; i < book->of[KRIGHT_SPARED].n; i++) {
        const struct kright *r = &book->of[KRIGHT_SPARED].v[i];
        if (r->is_revoked && r->target.pattern == KACL_PREFIXED) {
            krights_add(&p.blocked, *r, mem);
        }
    }
    list_rules(&p);
    visit_all(&p);
    if (to->steps[KRIGHTS_DENY].n > COPIES_MAX) { // the next plan goes on
        to->steps[KRIGHTS_ALLOW].n = to->steps[KRIGHTS_UNDENY].n = to->after.n = 0;
        krights_add(&to->gaps[KRIGHTS_NO_ROOM], to->steps[KRIGHTS_DENY].v[COPIES_MAX], mem);
        return;
    }
    replace_twins(&p, KACL_ALLOW, allows);
    replace_twins(&p, KACL_DENY, allows);
    forget_unneeded(&p);
}

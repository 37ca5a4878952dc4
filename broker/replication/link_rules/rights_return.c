// SPDX-License-Identifier: Apache-2.0
//
// The ACLs that a reversal takes over. The names at the source in the other cluster's book are the
// names here. An ACL for exactly one place becomes the link's. A wider one also serves resources
// that are not the link's, so it is only noted as lent.
#include "broker/replication/link_rules/rights_plan.h"

enum { FIRST_STAMP = 1 };

struct taker {
    const struct krights_facts *f;
    const struct krights_book *other;
    struct arena *mem;
    struct krights_plan *plan;
    struct kright **found;
    struct krights lent;
};

static void put(struct taker *t, enum kright_kind kind, const struct kright *r)
{
    krights_put(&t->plan->before, krights_fmt(kind, r, t->mem), t->mem);
}

// Returns whether the source has lost what this wide ACL still says here.
static bool take_rule(struct taker *t, const struct kright *rule, struct kacl_target here,
                      struct kacl_target at_source)
{
    const struct krights_survey *s = t->f->survey;
    if (krights_compare_targets(&rule->target, &here)) {
        struct kright lent = {.target = rule->target, .acl = rule->acl};
        if (!krights_find(t->lent, lent.target, &lent.acl)) {
            krights_add(&t->lent, lent, t->mem);
            krights_sort(&t->lent);
        }
        return !krights_have_cover(s->source, at_source, &rule->acl) &&
               krights_entity_has(krights_entity(t->f->here, rule->target), &rule->acl);
    }
    struct kright own = {.target = at_source, .acl = rule->acl, .added = FIRST_STAMP};
    put(t, KRIGHT_RULE, &own);
    if (krights_find(s->book->of[KRIGHT_SPARED], at_source, &rule->acl)) {
        krights_forget(&t->plan->before, KRIGHT_SPARED, &own, t->mem);
    }
    return false;
}

static void take_place(struct taker *t, struct kacl_target here, struct kacl_target at_source)
{
    const struct kright *theirs = krights_find(t->other->of[KRIGHT_PLACE], here, NULL);
    size_t n = theirs ? krights_covering(t->other->of[KRIGHT_RULE], here, t->found) : 0, had_n = 0;
    for (size_t i = 0; i < n; i++) {
        t->found[had_n] = t->found[i];
        had_n += krights_has_had(theirs, t->found[i]);
    }
    had_n += krights_covering(t->other->of[KRIGHT_TWIN], here, t->found + had_n);
    for (size_t i = 0; i < had_n; i++) {
        if (take_rule(t, t->found[i], here, at_source)) {
            krights_add(&t->plan->gaps[KRIGHTS_STAYS],
                        (struct kright){.target = here, .acl = t->found[i]->acl}, t->mem);
        }
    }
    const struct kright *own = krights_find(t->f->survey->book->of[KRIGHT_PLACE], at_source, NULL);
    struct kright place =
        own ? *own : (struct kright){.target = at_source, .cleaned = t->f->survey->book->serial};
    place.made = place.made ? place.made : FIRST_STAMP;
    place.begun = place.begun ? place.begun : FIRST_STAMP;
    place.is_lent = true;
    if (had_n) {
        put(t, KRIGHT_PLACE, &place);
    }
}

void krights_take_over(const struct krights_facts *f, const struct krights_book *other,
                       struct arena *mem, struct krights_plan *to)
{
    const struct krights_survey *s = f->survey;
    size_t most = other->of[KRIGHT_RULE].n + other->of[KRIGHT_TWIN].n + 1;
    struct taker t = {f, other, mem, to, arena_alloc(mem, most * sizeof(struct kright *)), {0}};
    struct krights ids = {0}, lent = s->book->of[KRIGHT_LENT];
    *to = (struct krights_plan){0};
    for (size_t i = 0; i < s->mirrors.n; i++) {
        take_place(&t, krights_here(s->conf, s->mirrors.v[i].target, mem), s->mirrors.v[i].target);
    }
    const struct krights lists[] = {other->of[KRIGHT_PLACE], other->of[KRIGHT_TWIN]};
    for (size_t k = 0; k < sizeof(lists) / sizeof(*lists); k++) {
        for (size_t i = 0; i < lists[k].n; i++) {
            struct kacl_target id = lists[k].v[i].target;
            if (id.type != KACL_TOPIC && !krights_is_wildcard(id)) {
                krights_add(&ids, (struct kright){.target = id}, mem);
            }
        }
    }
    krights_sort(&ids);
    for (size_t i = 0; i < ids.n; i++) {
        take_place(&t, ids.v[i].target, ids.v[i].target);
    }
    for (size_t i = 0; i < t.lent.n; i++) {
        put(&t, KRIGHT_LENT, &t.lent.v[i]);
    }
    for (size_t i = 0; i < lent.n; i++) {
        if (!krights_find(other->of[KRIGHT_RULE], lent.v[i].target, &lent.v[i].acl) &&
            !krights_find(t.lent, lent.v[i].target, &lent.v[i].acl)) {
            krights_forget(&to->before, KRIGHT_LENT, &lent.v[i], mem);
        }
    }
}

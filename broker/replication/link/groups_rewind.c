// SPDX-License-Identifier: Apache-2.0
//
// The groups of this cluster in topics that a reversal or a restoration cuts back. An offset beyond
// the cut would skip the source's records, so it moves back. The link takes over the offsets of the
// groups that it copies, because those of the source count from then on.
#include "broker/replication/link/groups.h"

struct rewinding {
    struct klink_job job; // first
    struct klink_snapshot ours;
    struct klink_selection selection;
    struct kcalls *lists;
    struct kcall *ends;
    bool is_preview;
};

static struct klink_position position_of(const struct rewinding *x, const struct klink_offset *o)
{
    return (struct klink_position){
        .ours = o->offset,
        .origin = o->origin,
        .end = klink_snapshot_topic(&x->ours, o->topic)->ends[o->partition]};
}

static void note_failure(struct rewinding *x, const struct klink_group *g, const char *why)
{
    klink_trouble(&x->job, "the offsets of the group %.*s are not moved back to the cut: %s",
                  SLICE_ARG(g->name), why);
    x->job.lacks_some = true;
}

static void preview(struct klink_visit *v)
{
    struct rewinding *x = v->owner;
    const struct klink_group *g = v->group;
    x->job.lacks_some |= g->failure.code != 0;
    for (const struct klink_offset *o = g->v; g->n && o < g->v + g->n; o++) {
        struct klink_position p = position_of(x, o);
        if (p.ours > p.end) {
            klink_loss(&x->job, klink_loss_of(KLINK_LOSS_GROUP, g->name),
                       "the group %.*s moves back to the cut, in %.*s-%d from %lld to %lld",
                       SLICE_ARG(g->name), SLICE_ARG(o->topic), o->partition, (long long)p.ours,
                       (long long)p.end);
            return;
        }
    }
}

// An offset that members use stays theirs, and holds nothing up unless it is beyond the cut.
static void on_moved(struct klink_visit *v, const struct klink_moves *all)
{
    struct rewinding *x = v->owner;
    for (const struct klink_move *m = all->v; m < all->v + all->n; m++) {
        if (m->position.end < 0) {
            note_failure(x, v->group, "the end of a partition is not known");
        } else if (m->error == KCOPY_HAS_MEMBERS && m->to.offset < m->position.ours) {
            note_failure(x, v->group, "it has members in this cluster");
        } else if (m->error && m->error != KCOPY_HAS_MEMBERS) {
            note_failure(x, v->group, all->failure.code ? all->failure.text : kerr_name(m->error));
        }
    }
}

static void move_back(struct klink_visit *v)
{
    struct rewinding *x = v->owner;
    const struct klink_group *g = v->group;
    struct klink_moves *all = klink_moves_new(v, on_moved);
    bool is_wanted = g->n && klink_wants_group(&x->selection, g->name);
    if (g->failure.code) {
        note_failure(x, g, g->failure.text);
    }
    for (; all->n < g->n; all->n++) {
        struct klink_move *m = &all->v[all->n];
        *m = (struct klink_move){position_of(x, &g->v[all->n]), g->v[all->n], KERR_NONE};
        m->to.offset = klink_position_rewind(&m->position, is_wanted);
    }
    klink_moves_commit(v);
}

static void on_read(struct ktask *t)
{
    struct rewinding *x = (struct rewinding *)t;
    if (x->ends) {
        klink_take_ends(&x->ours, x->ends, false);
    }
    klink_snapshot_visit(&x->ours, t, x->is_preview ? preview : move_back, x);
}

static void on_listed(struct ktask *t)
{
    struct rewinding *x = (struct rewinding *)t;
    klink_take_own_lists(&x->ours, &x->job, x->lists, &SLICE_NULL);
    if (x->ours.gap) {
        klink_trouble(&x->job, "some groups of this cluster are not known: %s", x->ours.gap);
        x->job.lacks_some = true;
    }
    klink_snapshot_read(&x->ours, t);
    x->ends = x->is_preview ? NULL : klink_ask_for_ends(&x->ours, t, false);
    ktask_then(t, on_read);
}

static void take_cuts(struct klink_snapshot *s, const struct klink_job *root)
{
    s->topics = arena_alloc(s->mem, ((size_t)root->cuts_n + 1) * sizeof(*s->topics));
    for (const struct klink_cut *c = root->cuts; c < root->cuts + root->cuts_n; c++) {
        size_t size = (size_t)c->n * sizeof(*c->ends);
        s->topics[s->topics_n++] = (struct klink_extent){
            .own = c->topic, .n = c->n, .ends = memcpy(arena_alloc(s->mem, size), c->ends, size)};
    }
}

struct klink_job *klink_rewind_groups(struct klink_job *parent, bool is_preview)
{
    struct rewinding *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    struct klink_conf conf = klink_conf_of(&x->job);
    x->is_preview = is_preview;
    x->ours.mem = &t->mem;
    if (is_preview) {
        take_cuts(&x->ours, x->job.root);
    } else {
        klink_choose_mirrors(&x->ours, &x->job, KMIRROR_REWINDING, KMIRROR_REWINDING);
        klink_select(&conf, &t->mem, &x->selection);
    }
    x->lists = klink_list_groups(t);
    ktask_then(t, on_listed);
    return &x->job;
}

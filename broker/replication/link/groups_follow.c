// SPDX-License-Identifier: Apache-2.0
//
// Copies the offsets of the source's groups. A round reads this cluster's offsets, then the
// source's, then the source's ends, and then the ends of the mirrors.
//
// A group may have written output for all input below its offset, to any topic. So a snapshot of
// the offsets is safe only when all mirrors have reached the ends that the source had after it.
// Mirrors that lag all the time reach those of an earlier round, so one snapshot is kept until it
// is safe. A mirror that has stopped is not waited for.
#include "broker/replication/link/groups.h"

enum { POLL_MS = 100, WAIT_MS = 2000, PATIENCE_ROUNDS = 12 };

// The partition that a snapshot waits for.
struct laggard {
    struct slice topic; // null: the snapshot is safe
    int32_t partition;
};

struct round {
    struct klink_job job;         // first
    struct klink_following *kept; // NULL in the last copy
    struct klink_selection selection;
    struct klink_snapshot ours, theirs;
    struct ktask holder, poll; // the first has the memory of `theirs`
    struct kcalls *own_lists, *source_lists;
    struct kcall *ends;
    struct mono poll_until;
    struct laggard laggard;
    bool is_kept_safe;
    bool holds_some, fails_some; // offsets
};

static struct mono now_of(const struct round *x)
{
    return x->job.keeper->meta->env->now;
}

// ---- one group

static void note_failure(struct round *x, const struct klink_group *g, struct kfailure f)
{
    const char *why = f.code == KERR_GROUP_AUTHORIZATION_FAILED && g->failure.code
                          ? "no ACL at the source allows the link's user to Describe it"
                          : f.text;
    const char *text =
        arena_fmt(&x->job.task.mem, "the offsets of the group %.*s are not copied: %s",
                  SLICE_ARG(g->name), why);
    klink_loss(&x->job, klink_loss_of(KLINK_LOSS_GROUP, g->name), "%s", text);
    // No repair helps if one of the sites does not have these requests for share groups.
    if (f.code != KERR_UNSUPPORTED_VERSION || !g->is_share) {
        klink_trouble(&x->job, "%s", text);
        x->fails_some = true;
    }
}

static bool is_own(const struct klink_move *m)
{
    return m->error == KCOPY_IS_OWN ||
           (m->position.ours >= 0 && m->position.origin == KORIGIN_HERE);
}

static void note_behind(struct round *x, const struct klink_group *g, const struct klink_move *m,
                        int64_t ours)
{
    struct arena *mem = &x->job.task.mem;
    const char *why = is_own(m) ? "it has been used or reset in this cluster, and follows again "
                                  "when its offsets here are deleted"
                      : m->error == KCOPY_HAS_MEMBERS ? "it has members in this cluster"
                                                      : "the mirrors lag";
    klink_loss(&x->job, klink_loss_of(KLINK_LOSS_GROUP, g->name),
               "in %.*s-%d the group %.*s is at %lld at the source, and %s here: %s",
               SLICE_ARG(m->to.topic), m->to.partition, SLICE_ARG(g->name),
               (long long)m->position.theirs,
               ours < 0 ? "has no offset" : arena_fmt(mem, "at %lld", (long long)ours), why);
}

static void on_moved(struct klink_visit *v, const struct klink_moves *all)
{
    struct round *x = v->owner;
    const struct klink_group *g = v->group;
    bool is_behind = false, is_ahead = false;
    if (all->failure.code) {
        note_failure(x, g, all->failure);
        return;
    }
    for (const struct klink_move *m = all->v; m < all->v + all->n; m++) {
        // With KCOPY_IS_AHEAD, another round has copied a later offset meanwhile.
        bool has_moved = m->to.offset >= 0 && (!m->error || m->error == KCOPY_IS_AHEAD);
        int64_t ours = has_moved ? m->to.offset : m->position.ours;
        enum klink_standing is =
            m->error == KCOPY_NO_MIRROR ? KLINK_LEVEL : klink_position_standing(&m->position, ours);
        if (is == KLINK_BEHIND && !is_behind) {
            note_behind(x, g, m, ours);
        }
        is_behind |= is == KLINK_BEHIND;
        is_ahead |= is == KLINK_AHEAD;
        x->holds_some |= is == KLINK_BEHIND && !is_own(m) && m->error != KCOPY_HAS_MEMBERS;
    }
    if (is_ahead && !x->kept) {
        klink_trouble(&x->job, "the group %.*s keeps offsets that are ahead of the source's",
                      SLICE_ARG(g->name));
    }
}

static struct klink_move plan(const struct round *x, struct klink_offset theirs,
                              struct klink_offset ours, struct klink_offset earlier)
{
    const struct klink_extent *topic = klink_snapshot_topic(&x->theirs, theirs.topic);
    struct klink_move m = {{.ours = ours.offset,
                            .origin = ours.origin,
                            .theirs = theirs.offset,
                            .earlier = earlier.offset,
                            .safe = !x->laggard.topic.p ? theirs.offset
                                    : x->is_kept_safe   ? earlier.offset
                                                        : -1,
                            .end = topic->ends[theirs.partition],
                            .source_end = topic->source_ends[theirs.partition]},
                           theirs,
                           KERR_NONE};
    m.to.offset = klink_position_follow(&m.position);
    if (m.to.offset != theirs.offset && m.to.offset == earlier.offset) {
        m.to.metadata = earlier.metadata;
    }
    return m;
}

static void follow(struct klink_visit *v)
{
    struct round *x = v->owner;
    const struct klink_group *g = v->group, *own = klink_snapshot_group(&x->ours, g->name);
    const struct klink_group *kept = x->kept ? klink_snapshot_group(&x->kept->last, g->name) : NULL;
    bool may_exist =
        g->node >= 0 || x->theirs.gap || g->failure.code == KERR_GROUP_AUTHORIZATION_FAILED;
    if (g->failure.code && may_exist) {
        note_failure(x, g, g->failure);
    } else if (g->n && own && own->failure.code) {
        note_failure(x, g, own->failure);
    } else if (g->n) {
        struct klink_moves *all = klink_moves_new(v, on_moved);
        own = own && own->is_share == g->is_share ? own : NULL;
        for (const struct klink_offset *o = g->v; o < g->v + g->n; o++) {
            struct klink_move *m = &all->v[all->n++];
            *m = plan(x, *o, klink_group_offset(own, o), klink_group_offset(kept, o));
            // The coordinator of an earlier release would overwrite what the group has done here.
            if (g->is_share && m->position.origin == KORIGIN_UNTOLD) {
                m->to.offset = -1;
            }
        }
        klink_moves_commit(v);
    }
}

// ---- when a snapshot is safe

// A later end of the source stands in for one that was not known, or that the source has lost.
static struct laggard find_laggard(const struct klink_snapshot *now, struct klink_snapshot *then)
{
    struct laggard first = {0};
    for (const struct klink_extent *y = now->topics; y < now->topics + now->topics_n; y++) {
        struct klink_extent *was = klink_snapshot_topic(then, y->own);
        for (int32_t k = 0; was && k < was->n && k < y->n; k++) {
            int64_t *goal = &was->source_ends[k], latest = y->source_ends[k];
            *goal = *goal < 0 || (latest >= 0 && latest < *goal) ? latest : *goal;
            if (!first.topic.p && *goal && (*goal < 0 || y->ends[k] < *goal)) {
                first = (struct laggard){y->own, k};
            }
        }
    }
    return first;
}

static void on_followed(struct ktask *t)
{
    struct round *x = (struct round *)t;
    struct klink_following *kept = x->kept;
    bool is_complete = !x->fails_some && !x->job.lacks_some;
    if (!kept->is_known || (is_complete && !x->holds_some)) {
        kept->as_of = x->theirs.taken;
    } else if (is_complete && x->is_kept_safe) {
        kept->as_of = kept->last.taken;
    }
    kept->is_known = true;
    if (x->holds_some && x->laggard.topic.p &&
        mono_diff_ms(now_of(x), kept->as_of) >
            PATIENCE_ROUNDS * x->job.keeper->meta->set->link_sync_ms) {
        klink_trouble(
            &x->job,
            "the offsets of groups wait for the mirror %.*s-%d, so that no group is ahead "
            "of what it has written",
            SLICE_ARG(x->laggard.topic), x->laggard.partition);
    }
    if (!kept->last.topics_n || x->is_kept_safe || !x->holds_some) {
        arena_fini(&kept->mem);
        kept->mem = x->holder.mem;
        x->holder.mem = (struct arena){0};
        kept->last = x->theirs;
        kept->last.mem = &kept->mem;
    }
}

static void follow_all(struct round *x)
{
    struct klink_snapshot *last = x->kept ? &x->kept->last : NULL;
    x->is_kept_safe =
        last && last->topics_n && x->theirs.offsets_n && !find_laggard(&x->theirs, last).topic.p;
    klink_snapshot_visit(&x->theirs, &x->job.task, follow, x);
    if (x->kept) {
        ktask_then(&x->job.task, on_followed);
    }
}

static void ask_mirrors(struct ktask *t);

static void on_own_ends(struct ktask *t)
{
    struct round *x = (struct round *)t;
    klink_take_ends(&x->theirs, x->ends, false);
    x->laggard = find_laggard(&x->theirs, &x->theirs);
    if (x->laggard.topic.p && now_of(x).ns < x->poll_until.ns) {
        ktask_after(t, POLL_MS, ask_mirrors);
    } else {
        follow_all(x);
    }
}

static void ask_mirrors(struct ktask *t)
{
    struct round *x = (struct round *)t;
    ktask_fini(&x->poll);
    ktask_init_child(&x->poll, t);
    x->ends = klink_ask_for_ends(&x->theirs, &x->poll, false);
    ktask_then(t, on_own_ends);
}

static void on_source_ends(struct ktask *t)
{
    struct round *x = (struct round *)t;
    int64_t wait_ms = x->kept ? x->job.keeper->meta->set->link_sync_ms : t->timeout_ms;
    klink_take_ends(&x->theirs, x->ends, true);
    x->poll_until = mono_add_ms(now_of(x), wait_ms < WAIT_MS ? wait_ms : WAIT_MS);
    ask_mirrors(t);
}

// ---- snapshots

static void on_theirs(struct ktask *t)
{
    struct round *x = (struct round *)t;
    if (x->theirs.offsets_n) {
        x->ends = klink_ask_for_ends(&x->theirs, klink_at_source(&x->job, t), true);
        ktask_then(t, on_source_ends);
    } else {
        follow_all(x);
    }
}

static void on_ours(struct ktask *t)
{
    struct round *x = (struct round *)t;
    klink_snapshot_read(&x->theirs, klink_at_source(&x->job, t));
    ktask_then(t, on_theirs);
}

// No broker lists the groups of such a partition, and none says so.
static void check_coordinators(struct klink_snapshot *s, const struct metadata_response *r)
{
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct metadata_response_topic *y = &r->topics[i];
        for (int32_t k = 0; slice_eq_str(y->name, KGROUPS_TOPIC) && k < y->partitions_n; k++) {
            if (y->partitions[k].leader_id < 0) {
                s->gap = "a partition of " KGROUPS_TOPIC " has no leader";
            }
        }
    }
}

// Returns their names.
static const struct slice *choose_groups(struct round *x)
{
    struct klink_snapshot *s = &x->theirs;
    const struct slice *named = x->selection.named_groups;
    check_coordinators(s, x->job.root->listed);
    klink_snapshot_take_lists(s, x->source_lists, named);
    struct slice *names = arena_zalloc(&x->job.task.mem, (s->groups_n + 1) * sizeof(*names));
    size_t n = 0, listed = 0;
    for (const struct klink_group *g = s->groups; g < s->groups + s->groups_n; g++) {
        if (klink_wants_group(&x->selection, g->name)) {
            listed += g->node >= 0;
            names[n] = g->name;
            s->groups[n++] = *g;
        }
    }
    s->groups_n = n;
    if (klink_names_all_groups(klink_conf_of(&x->job).groups, named)) {
        return names;
    }
    if (s->gap) {
        klink_trouble(&x->job, "some groups of the source are not known: %s", s->gap);
        x->job.lacks_some = true;
    } else if (!listed || !x->kept) {
        klink_check_group_rights(&x->job, named, listed > 0);
    }
    return names;
}

static void on_listed(struct ktask *t)
{
    struct round *x = (struct round *)t;
    klink_take_own_lists(&x->ours, &x->job, x->own_lists, choose_groups(x));
    for (struct klink_group *g = x->ours.groups; g < x->ours.groups + x->ours.groups_n; g++) {
        const struct klink_group *theirs = klink_snapshot_group(&x->theirs, g->name);
        g->is_read = !theirs || (g->node < 0 && !x->ours.gap);
        g->is_share = theirs && g->node < 0 ? theirs->is_share : g->is_share;
    }
    klink_snapshot_read(&x->ours, t);
    ktask_then(t, on_ours);
}

struct klink_job *klink_copy_groups(struct klink_job *parent, enum klink_groups_task task)
{
    if (task == KLINK_GROUPS_PREVIEW || task == KLINK_GROUPS_REWIND) {
        return klink_rewind_groups(parent, task == KLINK_GROUPS_PREVIEW);
    }
    struct round *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    struct klink_conf conf = klink_conf_of(&x->job);
    x->kept = task == KLINK_GROUPS_FOLLOW ? kkeeper_following(x->job.keeper, x->job.name) : NULL;
    ktask_init_child(&x->holder, t);
    x->theirs = (struct klink_snapshot){.mem = &x->holder.mem, .is_of_source = true};
    if (conf.groups.n) {
        klink_choose_mirrors(&x->theirs, &x->job, KMIRROR_COPYING, KMIRROR_CREATING);
    }
    if (x->theirs.topics_n) {
        x->ours = (struct klink_snapshot){
            .mem = &t->mem, .topics = x->theirs.topics, .topics_n = x->theirs.topics_n};
        klink_select(&conf, &t->mem, &x->selection);
        x->source_lists = klink_list_groups(klink_at_source(&x->job, t));
        x->own_lists = klink_list_groups(t);
        ktask_then(t, on_listed);
    } else if (x->kept) {
        klink_following_clear(x->kept);
    }
    return &x->job;
}

void klink_following_clear(struct klink_following *f)
{
    arena_fini(&f->mem);
    *f = (struct klink_following){0};
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/lag.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/prometheus.h"
#include "broker/base/text.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/metadata/metadata.h"

enum {
    ROUND_MS_MAX = 60000, // a round that waits longer for another broker ends the last result
    STEP_PAUSE_MS = 1
};

struct klag_topic {
    struct kname name; // first
    int64_t *ends;     // by partition; -1: unknown
    int32_t ends_n;
    uint64_t group_mark; // of the last group that reads it
    size_t sum;          // of that group
};

struct klag_position {
    const struct klag_topic *topic;
    size_t sum;
    int64_t offset;
    int32_t partition;
    int32_t item; // of the share task; -1: `offset` is the position
};

// ---- rows

static void free_row(struct klag_row *r)
{
    ktext_drop(&r->group);
    ktext_drop(&r->topic);
}

static void clear_rows(struct klag_rows *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        free_row(&rows->v[i]);
    }
    mem_free(rows->v);
    *rows = (struct klag_rows){0};
}

// The names decide between equal lags, so that the same series stay from round to round.
static int compare_rows(const void *a, const void *b)
{
    const struct klag_row *x = a, *y = b;
    int order = (x->lag < y->lag) - (x->lag > y->lag);
    order = order ? order : kname_compare(x->group, y->group);
    return order ? order : kname_compare(x->topic, y->topic);
}

static void keep_largest(struct klag_rows *rows)
{
    if (rows->n > KLIMIT_LAG_SERIES) {
        qsort(rows->v, rows->n, sizeof(*rows->v), compare_rows);
    }
    for (; rows->n > KLIMIT_LAG_SERIES; rows->omitted++) {
        free_row(&rows->v[--rows->n]);
    }
}

static void add_row(struct klag_rows *rows, const struct klag_row *r)
{
    if (r->lag < 0) {
        rows->omitted++;
        return;
    }
    mem_grow((void **)&rows->v, &rows->cap, rows->n + 1, sizeof(*rows->v));
    rows->v[rows->n++] = (struct klag_row){ktext_keep(r->group), ktext_keep(r->topic), r->lag};
    if (rows->n == 2 * KLIMIT_LAG_SERIES) {
        keep_largest(rows);
    }
}

// ---- listing

// NULL: the topic does not exist.
static struct klag_topic *topic_of(struct klag *l, struct slice name)
{
    struct klag_topic *t = (struct klag_topic *)knames_get(&l->topics, name);
    const struct ktopic *of = t ? NULL : ktopics_get(&l->rt->meta->topics, name);
    if (!of) {
        return t;
    }
    t = arena_zalloc(&l->round_mem, sizeof(*t));
    t->name.name = arena_copy(&l->round_mem, name);
    t->ends_n = of->image->partitions_n;
    t->ends = arena_alloc(&l->round_mem, (size_t)t->ends_n * sizeof(*t->ends));
    knames_put(&l->topics, &t->name);
    mem_grow((void **)&l->ends.parts, &l->ends_cap, (size_t)l->ends.parts_n + (size_t)t->ends_n,
             sizeof(*l->ends.parts));
    for (int32_t i = 0; i < t->ends_n; i++) {
        l->ends.parts[l->ends.parts_n++] =
            (struct kend_offset){.topic = t->name.name, .partition = i};
    }
    return t;
}

static struct klag_row *sum_of(struct klag *l, struct slice group, struct klag_topic *t)
{
    bool is_new_group = l->group != group.p || !l->sums_n;
    if (is_new_group) {
        l->group = group.p;
        l->group_mark++;
        l->is_group_label = group.n <= KLIMIT_LAG_GROUP_ID_BYTES && prom_is_label(group);
    }
    if (t->group_mark != l->group_mark) {
        t->group_mark = l->group_mark;
        t->sum = l->sums_n++;
        mem_grow((void **)&l->sums, &l->sums_cap, l->sums_n, sizeof(*l->sums));
        l->sums[t->sum] = l->is_group_label
                              ? (struct klag_row){arena_copy(&l->mem, group), t->name.name, 0}
                              : (struct klag_row){.lag = -1};
    }
    return &l->sums[t->sum];
}

static void on_position(void *lag, const struct kgroup_position *p)
{
    struct klag *l = lag;
    struct klag_topic *t = topic_of(l, p->topic);
    if (!t || p->partition < 0 || p->partition >= t->ends_n) {
        return;
    }
    struct klag_row *sum = sum_of(l, p->group, t);
    if (sum->lag < 0 || (p->shared_topic && l->skips_shares)) {
        sum->lag = -1;
        return;
    }
    struct kshare_state_list *list = &l->shares.list;
    mem_grow((void **)&l->positions, &l->positions_cap, l->positions_n + 1, sizeof(*l->positions));
    l->positions[l->positions_n++] =
        (struct klag_position){t, t->sum, p->offset, p->partition, p->shared_topic ? list->n : -1};
    if (p->shared_topic) {
        mem_grow((void **)&list->items, &l->items_cap, (size_t)list->n + 1, sizeof(*list->items));
        list->items[list->n++] =
            (struct kshare_state_item){.key = {sum->group, *p->shared_topic, p->partition}};
    }
}

// ---- adding up

int64_t klag_of_share(const struct kshare_state_result *is, int64_t end)
{
    if (is->error || end < 0 || is->state.start_offset < 0 || is->state.complete_count < 0) {
        return -1;
    }
    int64_t left = end - is->state.start_offset;
    return left > is->state.complete_count ? left - is->state.complete_count : 0;
}

static int64_t lag_of(const struct klag *l, const struct klag_position *p)
{
    int64_t end = p->topic->ends[p->partition];
    if (p->item < 0) {
        return end < 0 ? -1 : end > p->offset ? end - p->offset : 0;
    }
    return klag_of_share(&l->shares.list.items[p->item].is, end);
}

// A share partition that no member has fetched from is like a partition without a commit.
static bool is_unread(const struct klag *l, const struct klag_position *p)
{
    const struct kshare_state_result *is = p->item < 0 ? NULL : &l->shares.list.items[p->item].is;
    return is && !is->error && is->state.start_offset < 0;
}

static void add_up(struct klag *l)
{
    bool *has_position = arena_zalloc(&l->mem, l->sums_n + 1);
    for (size_t i = 0; i < l->positions_n; i++) {
        const struct klag_position *p = &l->positions[i];
        if (!is_unread(l, p)) {
            int64_t *sum = &l->sums[p->sum].lag, lag = lag_of(l, p);
            *sum = *sum < 0 || lag < 0 || lag > INT64_MAX - *sum ? -1 : *sum + lag;
            has_position[p->sum] = true;
        }
    }
    for (size_t i = 0; i < l->sums_n; i++) {
        if (has_position[i] || l->sums[i].lag < 0) {
            add_row(&l->rows, &l->sums[i]);
        }
    }
}

// ---- the steps of a round

static void clear_step(struct klag *l)
{
    mem_free(l->sums);
    mem_free(l->positions);
    mem_free(l->shares.list.items);
    mem_free(l->ends.parts);
    arena_fini(&l->mem);
    l->mem = (struct arena){0};
    l->sums = NULL;
    l->positions = NULL;
    l->sums_n = l->sums_cap = l->positions_n = l->positions_cap = l->items_cap = l->ends_cap = 0;
    l->shares.list = (struct kshare_state_list){.verb = KSHARE_STATE_SUMMARY};
    l->ends.parts = NULL;
    l->ends.parts_n = 0;
}

static void on_ends(struct kend_offsets *op)
{
    struct klag *l = op->owner;
    for (int32_t i = 0; i < op->parts_n; i++) {
        topic_of(l, op->parts[i].topic)->ends[op->parts[i].partition] = op->parts[i].end;
    }
    add_up(l);
    clear_step(l);
    kloop_after(l->rt->loop, &l->timer, STEP_PAUSE_MS);
}

static void on_shares(struct kshare_task *task)
{
    struct klag *l = task->owner;
    for (int32_t i = 0; i < task->list.n; i++) {
        l->skips_shares |= task->list.items[i].is.error == KERR_COORDINATOR_NOT_AVAILABLE;
    }
    if (!kloop_is_stopping(l->rt->loop) && !kend_offsets_begin(l->rt, &l->ends, &l->mem)) {
        on_ends(&l->ends);
    }
}

static void end_round(struct klag *l)
{
    keep_largest(&l->rows);
    clear_rows(&l->result);
    l->result = l->rows;
    l->rows = (struct klag_rows){0};
    l->measured = l->began;
    l->partition = 0;
    l->skips_shares = false;
    knames_fini(&l->topics);
    knames_init(&l->topics, l->rt->env->seed);
    arena_fini(&l->round_mem);
    l->round_mem = (struct arena){0};
    kloop_after(l->rt->loop, &l->timer, l->rt->set->lag_interval_ms);
}

static void on_timer(void *lag)
{
    struct klag *l = lag;
    if (kloop_is_stopping(l->rt->loop)) {
        return;
    }
    l->began = l->partition ? l->began : l->rt->env->now;
    do {
        if (!kgroup_visit_positions(l->rt->groups.core, l->partition++, on_position, l)) {
            clear_step(l);
            end_round(l);
            return;
        }
    } while (!l->sums_n);
    if (l->shares.list.n) {
        kshare_task_begin(l->rt, &l->shares);
    } else {
        on_shares(&l->shares);
    }
}

// ---- life

void klag_start(struct klag *l, struct kcoordinators *rt)
{
    if (!rt->set->lag_interval_ms) {
        return;
    }
    l->rt = rt;
    l->shares =
        (struct kshare_task){.list.verb = KSHARE_STATE_SUMMARY, .done = on_shares, .owner = l};
    l->ends = (struct kend_offsets){.done = on_ends, .owner = l};
    l->began = rt->env->now;
    knames_init(&l->topics, rt->env->seed);
    ktimer_init(&l->timer, on_timer, l);
    end_round(l);
}

void klag_fini(struct klag *l)
{
    if (l->rt) {
        clear_step(l);
        clear_rows(&l->rows);
        clear_rows(&l->result);
        knames_fini(&l->topics);
        arena_fini(&l->round_mem);
    }
}

const struct klag_rows *klag_result(const struct klag *l)
{
    bool is_recent = l->rt && mono_diff_ms(l->rt->env->now, l->measured) <=
                                  l->rt->set->lag_interval_ms + ROUND_MS_MAX;
    return is_recent ? &l->result : NULL;
}

// SPDX-License-Identifier: Apache-2.0
//
// The assignor of streams groups. It places the stateful tasks, then the stateless ones, and then
// the standbys. For the active tasks it first decides how many each thread gets, and only then
// which ones. An assignment that it has made stays until the threads or the tasks change.
#include <stdlib.h>

#include "broker/coordination/assign/kassign.h"

enum { NOBODY = -1 };

// Seats are sorted by process, so a process is a range of them.
struct process {
    int32_t first, end;
    int32_t open;  // no seat before this one has room
    int64_t quota; // of its seats
};

struct seat {
    struct kassign_thread *thread;
    struct process *process;
    int32_t rank; // in its process
    int32_t turn; // its place in plan.turns
    int32_t load; // tasks of the next assignment, with the standbys
    int32_t quota;
};

// A thread that has the state of a task. The standbys come first.
struct holder {
    int32_t seat;
    struct holder *next;
};

struct task {
    int32_t partition, partitions; // in its subtopology
    bool is_stateful;
    int32_t owner; // a seat, or NOBODY
    struct holder *holders;
    int32_t *copies, copies_n; // the seats of its standbys
};

struct plan {
    struct arena mem;
    struct seat *seats;
    struct seat **turns; // the seats in an order that alternates between the processes
    struct task *tasks;
    int32_t seats_n, tasks_n, processes_n;
    int32_t placed;  // active tasks
    int32_t *lowest; // a tournament tree over the seats: node i has the winner of 2i and 2i + 1
};

static void *make(struct plan *p, int32_t n, size_t size)
{
    return arena_zalloc(&p->mem, ((size_t)n + 1) * size);
}

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

// ---- the input

static int compare_texts(struct slice a, struct slice b)
{
    int order = a.n && b.n ? memcmp(a.p, b.p, a.n < b.n ? a.n : b.n) : 0;
    return order ? order : compare_numbers((int64_t)a.n, (int64_t)b.n);
}

static int compare_seats(const void *a, const void *b)
{
    const struct kassign_thread *x = ((const struct seat *)a)->thread;
    const struct kassign_thread *y = ((const struct seat *)b)->thread;
    int order = compare_texts(x->process, y->process);
    return order ? order : compare_texts(x->id, y->id);
}

static int64_t size_of(const struct process *of)
{
    return of->end - of->first;
}

// Compares the middles of the a-th of a_n parts and of the b-th of b_n parts.
static int compare_shares(int64_t a, int64_t a_n, int64_t b, int64_t b_n)
{
    return compare_numbers((2 * a + 1) * b_n, (2 * b + 1) * a_n);
}

static int compare_turns(const void *a, const void *b)
{
    const struct seat *x = *(struct seat *const *)a, *y = *(struct seat *const *)b;
    int order = compare_shares(x->rank, size_of(x->process), y->rank, size_of(y->process));
    return order ? order : compare_numbers(x - y, 0);
}

static void make_seats(struct plan *p, struct kassign_thread *threads)
{
    p->seats = make(p, p->seats_n, sizeof(*p->seats));
    p->turns = (struct seat **)make(p, p->seats_n, sizeof(struct seat *));
    for (int32_t i = 0; i < p->seats_n; i++) {
        p->seats[i].thread = &threads[i];
    }
    qsort(p->seats, (size_t)p->seats_n, sizeof(*p->seats), compare_seats);
    struct process *of = NULL;
    for (int32_t i = 0; i < p->seats_n; i++) {
        struct seat *s = p->turns[i] = &p->seats[i];
        if (!of || compare_texts(s->thread->process, s[-1].thread->process) != 0) {
            of = arena_zalloc(&p->mem, sizeof(*of));
            of->first = i;
            p->processes_n++;
        }
        of->end = i + 1;
        s->process = of;
        s->rank = i - of->first;
    }
    qsort((void *)p->turns, (size_t)p->seats_n, sizeof(struct seat *), compare_turns);
    for (int32_t i = 0; i < p->seats_n; i++) {
        p->turns[i]->turn = i;
    }
}

static void add_holders(struct plan *p, int32_t seat, struct kassign_tasks tasks)
{
    struct holder *all = make(p, tasks.n, sizeof(*all));
    for (int32_t i = 0; i < tasks.n; i++) {
        struct task *t = &p->tasks[tasks.of[i]];
        all[i] = (struct holder){seat, t->holders};
        t->holders = &all[i];
    }
}

static void make_tasks(struct plan *p, const struct kassign_subtopology *all, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        p->tasks_n += all[i].tasks;
    }
    struct task *t = p->tasks = make(p, p->tasks_n, sizeof(*p->tasks));
    for (const struct kassign_subtopology *s = all; s < all + n; s++) {
        for (int32_t i = 0; i < s->tasks; i++) {
            *t++ = (struct task){i, s->tasks, s->is_stateful, .owner = NOBODY};
        }
    }
    for (int32_t i = 0; i < p->seats_n; i++) {
        add_holders(p, i, p->seats[i].thread->stored);
    }
    for (int32_t i = 0; i < p->seats_n; i++) {
        struct kassign_tasks active = p->seats[i].thread->active;
        add_holders(p, i, active);
        for (int32_t k = 0; k < active.n; k++) {
            p->tasks[active.of[k]].owner = i;
        }
    }
    for (int32_t i = 0; i < p->seats_n; i++) {
        add_holders(p, i, p->seats[i].thread->standby);
    }
}

// ---- active tasks

// Each seat gets `base` tasks, and `extras` seats get one more. A pass gives those to the processes
// below their share, which it rounds down or up, and perhaps only to seats that have such a task.
static void give_extras(struct plan *p, int32_t base, int32_t *extras, bool rounds_up, bool to_any)
{
    for (int32_t i = 0; *extras && i < p->seats_n; i++) {
        struct seat *s = p->turns[i];
        int64_t share =
            (p->placed * size_of(s->process) + (rounds_up ? p->seats_n - 1 : 0)) / p->seats_n;
        if (s->quota == base && s->process->quota < share && (to_any || s->load > base)) {
            s->quota++;
            s->process->quota++;
            --*extras;
        }
    }
}

// The quotas of the stateful tasks are part of those for all tasks.
static void set_quotas(struct plan *p)
{
    int32_t base = p->placed / p->seats_n, extras = p->placed;
    for (struct seat *s = p->seats; s < p->seats + p->seats_n; s++) {
        s->quota = s->quota > base ? s->quota : base;
        s->process->quota = (s->rank ? s->process->quota : 0) + s->quota;
        s->process->open = s->process->first;
        extras -= s->quota;
    }
    give_extras(p, base, &extras, false, false);
    give_extras(p, base, &extras, false, true);
    give_extras(p, base, &extras, true, false);
    give_extras(p, base, &extras, true, true);
}

static bool has_room(const struct seat *s)
{
    return s->load < s->quota;
}

static bool must_move(const struct plan *p, const struct task *t)
{
    return t->owner == NOBODY || p->seats[t->owner].load > p->seats[t->owner].quota;
}

static void move(struct plan *p, int32_t *place, int32_t seat)
{
    if (*place != NOBODY) {
        p->seats[*place].load--;
    }
    if (seat != NOBODY) {
        p->seats[seat].load++;
    }
    *place = seat;
}

static void move_to_state(struct plan *p, struct task *t)
{
    for (const struct holder *h = t->holders; h; h = h->next) {
        struct process *of = p->seats[h->seat].process;
        while (of->open < of->end && !has_room(&p->seats[of->open])) {
            of->open++;
        }
        if (of->open < of->end) {
            move(p, &t->owner, has_room(&p->seats[h->seat]) ? h->seat : of->open);
            return;
        }
    }
}

// The last partitions of each subtopology come first, so that a thread gives up some of each.
static int compare_tasks(const void *a, const void *b)
{
    const struct task *x = *(struct task *const *)a, *y = *(struct task *const *)b;
    int order = compare_shares(y->partition, y->partitions, x->partition, x->partitions);
    return order ? order : compare_numbers(x - y, 0);
}

// Deals the tasks without an owner in turn, which spreads each subtopology over the processes.
static void deal(struct plan *p, bool is_stateful)
{
    struct seat **open = (struct seat **)make(p, p->seats_n, sizeof(struct seat *));
    memcpy((void *)open, (const void *)p->turns, (size_t)p->seats_n * sizeof(struct seat *));
    int32_t open_n = p->seats_n, at = 0, kept = 0;
    for (struct task *t = p->tasks; t < p->tasks + p->tasks_n; t++) {
        while (t->is_stateful == is_stateful && t->owner == NOBODY) {
            if (at == open_n) {
                open_n = kept;
                at = kept = 0;
            }
            struct seat *s = open[at++];
            if (has_room(s)) {
                move(p, &t->owner, (int32_t)(s - p->seats));
                open[kept++] = s;
            }
        }
    }
}

static void place_active(struct plan *p, bool is_stateful)
{
    struct task **all = (struct task **)make(p, p->tasks_n, sizeof(struct task *));
    int32_t n = 0;
    for (struct task *t = p->tasks; t < p->tasks + p->tasks_n; t++) {
        if (t->is_stateful == is_stateful) {
            all[n++] = t;
        }
        if (t->is_stateful == is_stateful && t->owner != NOBODY) {
            p->seats[t->owner].load++;
        }
    }
    qsort((void *)all, (size_t)n, sizeof(struct task *), compare_tasks);
    p->placed += n;
    set_quotas(p);
    for (int32_t i = 0; i < n; i++) { // these wait for an owner, so they choose first
        if (all[i]->owner == NOBODY) {
            move_to_state(p, all[i]);
        }
    }
    for (int32_t i = 0; i < n; i++) {
        if (must_move(p, all[i])) {
            move_to_state(p, all[i]);
        }
    }
    for (int32_t i = 0; i < n; i++) {
        if (must_move(p, all[i])) {
            move(p, &all[i]->owner, NOBODY);
        }
    }
    deal(p, is_stateful);
}

// ---- standbys

static int32_t lower(const struct plan *p, int32_t a, int32_t b)
{
    if (a == NOBODY || b == NOBODY) {
        return a == NOBODY ? b : a;
    }
    const struct seat *x = &p->seats[a], *y = &p->seats[b];
    return (x->load != y->load ? x->load < y->load : x->turn < y->turn) ? a : b;
}

static void rank_seat(struct plan *p, int32_t seat)
{
    p->lowest[p->seats_n + seat] = seat;
    for (size_t i = (size_t)(p->seats_n + seat) / 2; i; i /= 2) {
        p->lowest[i] = lower(p, p->lowest[2 * i], p->lowest[2 * i + 1]);
    }
}

static int32_t lowest_between(const struct plan *p, int32_t first, int32_t end)
{
    int32_t best = NOBODY;
    for (first += p->seats_n, end += p->seats_n; first < end; first /= 2, end /= 2) {
        best = first % 2 ? lower(p, best, p->lowest[first++]) : best;
        best = end % 2 ? lower(p, best, p->lowest[--end]) : best;
    }
    return best;
}

// Returns the first process from a seat on that has the task, or NULL. `except` does not count.
static const struct process *next_with(const struct plan *p, const struct task *t, int32_t seat,
                                       const int32_t *except)
{
    const struct process *first = NULL;
    for (int32_t i = -1; i < t->copies_n; i++) {
        const int32_t *place = i < 0 ? &t->owner : &t->copies[i];
        const struct process *of = place == except ? NULL : p->seats[*place].process;
        first = of && of->end > seat && (!first || of->first < first->first) ? of : first;
    }
    return first;
}

// Returns the seat with the fewest tasks that could take this copy.
static int32_t lowest_for(const struct plan *p, const struct task *t, const int32_t *copy)
{
    int32_t best = NOBODY, seat = 0;
    for (const struct process *of; (of = next_with(p, t, seat, copy)); seat = of->end) {
        best = lower(p, best, lowest_between(p, seat, of->first));
    }
    return lower(p, best, lowest_between(p, seat, p->seats_n));
}

static void move_copy(struct plan *p, int32_t *copy, int32_t seat)
{
    int32_t from = *copy;
    move(p, copy, seat);
    if (from != NOBODY) {
        rank_seat(p, from);
    }
    rank_seat(p, seat);
}

static void add_copy(struct plan *p, struct task *t, int32_t seat)
{
    t->copies[t->copies_n] = NOBODY;
    move_copy(p, &t->copies[t->copies_n++], seat);
}

// Moves copies away from the seats with more than `above` tasks. Returns whether any has moved.
static bool even_out(struct plan *p, int64_t above)
{
    bool has_moved = false;
    for (struct task *t = p->tasks; t < p->tasks + p->tasks_n; t++) {
        for (int32_t *copy = t->copies; t->copies_n && copy < t->copies + t->copies_n; copy++) {
            int32_t load = p->seats[*copy].load,
                    seat = load > above ? lowest_for(p, t, copy) : *copy;
            if (p->seats[seat].load + 1 < load) {
                move_copy(p, copy, seat);
                has_moved = true;
            }
        }
    }
    return has_moved;
}

static void place_standbys(struct plan *p, int32_t copies)
{
    enum { PASSES_MAX = 8 }; // the next assignment continues them
    p->lowest = make(p, 2 * p->seats_n, sizeof(*p->lowest));
    for (int32_t i = 0; i < p->seats_n; i++) {
        rank_seat(p, i);
    }
    int64_t all = p->tasks_n;
    for (struct task *t = p->tasks; t < p->tasks + p->tasks_n; t++) {
        if (!t->is_stateful) {
            continue;
        }
        all += copies;
        t->copies = make(p, copies, sizeof(*t->copies));
        for (const struct holder *h = t->holders; h && t->copies_n < copies; h = h->next) {
            if (next_with(p, t, h->seat, NULL) != p->seats[h->seat].process) {
                add_copy(p, t, h->seat);
            }
        }
    }
    for (struct task *t = p->tasks; t < p->tasks + p->tasks_n; t++) {
        while (t->is_stateful && t->copies_n < copies) {
            add_copy(p, t, lowest_for(p, t, NULL));
        }
    }
    // The fullest seats give first, so that no seat gives a copy and then gets another one.
    even_out(p, all / p->seats_n + 1);
    even_out(p, all / p->seats_n);
    for (int pass = 0; pass < PASSES_MAX && even_out(p, 0);) {
        pass++;
    }
}

// ---- the result

static void finish(const struct plan *p, struct arena *a)
{
    for (const struct seat *s = p->seats; s < p->seats + p->seats_n; s++) {
        int32_t *all = arena_alloc(a, ((size_t)s->load + 1) * sizeof(*all));
        s->thread->next_active = (struct kassign_tasks){all, 0};
        s->thread->next_standby = (struct kassign_tasks){all + s->quota, 0};
    }
    for (int32_t i = 0; i < p->tasks_n; i++) {
        const struct task *t = &p->tasks[i];
        struct kassign_tasks *to = &p->seats[t->owner].thread->next_active;
        to->of[to->n++] = i;
        for (int32_t k = 0; k < t->copies_n; k++) {
            to = &p->seats[t->copies[k]].thread->next_standby;
            to->of[to->n++] = i;
        }
    }
}

void kassign_sticky(struct arena *a, const struct kassign_subtopology *subtopologies,
                    int32_t subtopologies_n, int32_t standbys, struct kassign_thread *threads,
                    int32_t threads_n)
{
    if (!threads_n) {
        return;
    }
    struct plan p = {.seats_n = threads_n};
    make_seats(&p, threads);
    make_tasks(&p, subtopologies, subtopologies_n);
    place_active(&p, true);
    place_active(&p, false);
    if (standbys && p.processes_n > 1) {
        place_standbys(&p, standbys < p.processes_n ? standbys : p.processes_n - 1);
    }
    finish(&p, a);
    arena_fini(&p.mem);
}

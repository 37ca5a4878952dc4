// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/shelf.h"

#include "broker/config/remote.h"

enum {
    IDLE_MS = 5000, // for which a point outlasts its last loan
    AGE_MS = 30000  // after which a point that was not asked for by its name is looked up again
};

struct kshelf_book {
    struct ktransfer transfer; // first
    struct kbackups *all;
    const char *prefix;
    struct kchoice_wish wish;
    bool lists_packs, is_loaded;
    struct mono began;
    struct kchoice choice;
    size_t loans;
    TAILQ_HEAD(, kshelf_loan) waiting;
    struct ktimer timer;
    LIST_ENTRY(kshelf_book) link;
};

static void free_book(void *book)
{
    struct kshelf_book *b = book;
    must(!b->loans);
    LIST_REMOVE(b, link);
    kloop_cancel(b->all->loop, &b->timer);
    kchoice_fini(&b->choice);
    mem_free(b);
}

static bool has_same_wish(const struct kshelf_book *b, const struct kchoice_wish *y)
{
    const struct kchoice_wish *x = &b->wish;
    return x->has_name == y->has_name && x->name.round == y->name.round &&
           x->name.time_ms == y->name.time_ms && x->name.broker == y->name.broker &&
           memcmp(&x->generation, &y->generation, sizeof(x->generation)) == 0 &&
           x->until_ms == y->until_ms && x->round_limit == y->round_limit &&
           x->is_complete == y->is_complete;
}

static void release(struct kshelf_book *b)
{
    if (--b->loans) {
        return;
    }
    if (b->is_loaded) {
        kloop_after(b->all->loop, &b->timer, IDLE_MS);
    } else {
        ktransfer_cancel(&b->transfer);
    }
}

static void hand_over(struct kshelf_loan *l)
{
    l->waits = false;
    l->err = l->book->transfer.err;
    l->why = l->book->transfer.call.why;
    l->choice = &l->book->choice;
}

static enum err load(struct ktransfer *t)
{
    struct kshelf_book *b = (struct kshelf_book *)t;
    return kchoice_make(&b->choice, &t->call, b->prefix, &b->wish, b->lists_packs);
}

static void on_loaded(struct ktransfer *t)
{
    struct kshelf_book *b = (struct kshelf_book *)t;
    b->is_loaded = true;
    b->loans++;
    for (struct kshelf_loan *l; (l = TAILQ_FIRST(&b->waiting));) {
        TAILQ_REMOVE(&b->waiting, l, link);
        hand_over(l);
        l->done(l);
    }
    release(b);
}

static bool serves(const struct kshelf_book *b, const struct kshelf_loan *l)
{
    bool has_failed = b->is_loaded ? b->transfer.err != ERR_OK : b->transfer.call.is_cancelled;
    bool is_old =
        b->is_loaded && !l->wish.has_name && mono_diff_ms(b->all->env->now, b->began) > AGE_MS;
    return !has_failed && !is_old && b->began.ns >= l->since.ns &&
           (b->lists_packs || !l->lists_packs) && has_same_wish(b, &l->wish);
}

// The books that nobody uses go first, so that a series of loans keeps only one in memory.
static struct kshelf_book *add_book(struct kbackups *all, const struct kshelf_loan *l)
{
    for (struct kshelf_book *b = LIST_FIRST(&all->books), *next; b; b = next) {
        next = LIST_NEXT(b, link);
        if (b->is_loaded && !b->loans) {
            free_book(b);
        }
    }
    struct kshelf_book *b = mem_alloc(sizeof(*b));
    *b = (struct kshelf_book){.transfer = {.kind = KTRANSFER_OTHER, .run = load, .done = on_loaded},
                              .all = all,
                              .prefix = all->remote->conf->prefix,
                              .wish = l->wish,
                              .lists_packs = l->lists_packs,
                              .began = all->env->now};
    TAILQ_INIT(&b->waiting);
    ktimer_init(&b->timer, free_book, b);
    LIST_INSERT_HEAD(&all->books, b, link);
    ktransfer_begin(&all->remote->transfers, &b->transfer);
    return b;
}

bool kshelf_borrow(struct kbackups *all, struct kshelf_loan *l)
{
    must(!l->book);
    must(!l->wish.topics_n);
    struct kshelf_book *b = LIST_FIRST(&all->books);
    while (b && !serves(b, l)) {
        b = LIST_NEXT(b, link);
    }
    b = l->book = b ? b : add_book(all, l);
    b->loans++;
    kloop_cancel(all->loop, &b->timer);
    l->waits = true;
    if (b->is_loaded) {
        hand_over(l);
    } else {
        TAILQ_INSERT_TAIL(&b->waiting, l, link);
    }
    return l->waits;
}

void kshelf_return(struct kshelf_loan *l)
{
    if (l->waits) {
        TAILQ_REMOVE(&l->book->waiting, l, link);
    }
    if (l->book) {
        release(l->book);
    }
    l->book = NULL;
    l->choice = NULL;
    l->waits = false;
}

void kshelf_fini(struct kbackups *all)
{
    for (struct kshelf_book *b = LIST_FIRST(&all->books), *next; b; b = next) {
        next = LIST_NEXT(b, link);
        free_book(b);
    }
}

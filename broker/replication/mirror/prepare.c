// SPDX-License-Identifier: Apache-2.0
//
// A broker can learn that it leads before it learns of the mirror's last change. It would then copy
// into a topic that has been promoted, or cut one that is no longer rewinding. So each copy first
// has its state confirmed by the cluster. Then it waits for earlier appends, and does what the
// state asks for.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/replication/mirror/parts.h"
#include "broker/replication/replica/append.h"
#include "broker/replication/replica/read.h"
#include "broker/storage/log/filler.h"
#include "broker/storage/log/mirror.h"

enum {
    LOOKS_MAX = 256,   // each one may hold a batch in memory
    SETTINGS_SYNCS = 3 // of link.sync.interval.ms, in which the link learns the source's settings
};

// For copies of one topic.
struct kconfirm {
    struct kchange change;
    struct kcopies copies;
    LIST_ENTRY(kconfirm) link;
};

struct look {
    struct kstore_task task; // first
    struct kwork work;
    struct wall written;
    struct kmirrors *all;
};

static struct look *new_look(struct kcopy *c)
{
    struct look *x = mem_zalloc(sizeof(*x));
    x->all = c->source->all;
    x->all->looks++;
    c->users++;
    return x;
}

static void free_look(struct kstore_task *t)
{
    ((struct look *)t)->all->looks--;
    buf_fini(&t->data);
    mem_free(t);
}

// ---- COPYING

static void begin_copying(struct kcopy *c)
{
    c->is_prepared = true;
    c->last_epoch = -1;
    kcopy_move(c, &c->source->unplaced);
}

static void on_last_batch(struct kstore_task *t)
{
    struct kcopy *c = t->owner;
    struct kwork *w = t->work;
    if (kcopy_release(c)) {
        struct kbatch b;
        bool has_batch = !w->error && w->read.n &&
                         kbatch_peek(slice_of(t->data.p + w->read.at, w->read.n), &b) == ERR_OK;
        if (has_batch && plog_is_filler(&b)) {
            c->history.filled = c->history.next;
        } else if (has_batch) {
            khistory_set_last(&c->history, &b);
        }
        if (w->error) {
            kcopy_retry(c, "its last batch cannot be read: %s", kerr_name(w->error));
        } else {
            begin_copying(c);
        }
    }
    free_look(t);
}

// After a reversal, the topic's own settings do not tell whether it has missed tombstones.
static bool awaits_settings(const struct kcopy *c)
{
    const struct kmirrors *all = c->source->all;
    return c->is_own && !c->tombstones_ms && (c->replica->topic->conf.cleanup & KCLEANUP_COMPACT) &&
           llabs(all->env->wall.ms - c->since_ms) <
               SETTINGS_SYNCS * (int64_t)all->set->link_sync_ms;
}

static void read_last_batch(struct kcopy *c, struct wall written)
{
    struct kreplica *p = c->replica;
    c->history = (struct khistory){.next = p->core.log.end, .guarded_end = c->history.guarded_end};
    if (p->core.log.end < c->begin) {
        c->history.next = c->begin;
        c->history.has_hole = true;
    }
    if (p->core.log.start == p->core.log.end || c->history.has_hole) {
        c->synced_ms = c->source_end < 0 ? 0 : c->synced_ms;
        begin_copying(c);
        return;
    }
    if (awaits_settings(c)) {
        kcopy_retry(c, "it waits for the settings of the source");
        return;
    }
    c->heard_ms = c->heard_ms ? c->heard_ms : written.ms;
    c->synced_ms = c->source_end < 0 ? written.ms : c->synced_ms;
    struct look *x = new_look(c);
    x->task = (struct kstore_task){.work = &x->work, .room = 1, .owner = c, .done = on_last_batch};
    kreplica_read_add(&x->task, p, p->core.log.end - 1, p->core.log.end, 1);
    kreplica_read_one(&x->task);
}

// ---- ENDING

struct ending {
    struct kappend append; // first
    struct arena mem;
};

static void on_ended(struct kappend *a)
{
    struct kcopy *c = a->owner;
    if (kcopy_release(c)) {
        if (a->parts->error) {
            kcopy_retry(c, "the end of the mirror is not committed: %s",
                        kerr_name(a->parts->error));
        } else {
            c->settled = a->parts->work->append.out.base_offset;
            kcopy_set_trouble(c, NULL);
        }
    }
    arena_fini(&((struct ending *)a)->mem);
    mem_free(a);
}

// Batches that cannot be committed would only keep a replica with more records from claiming.
static void end_mirror(struct kcopy *c)
{
    if (!kpart_has_enough(&c->replica->core)) {
        kcopy_retry(c, "it has fewer replicas in sync than min.insync.replicas");
        return;
    }
    struct ending *x = mem_zalloc(sizeof(*x));
    kappend_init(c->replica->rm, &x->append, &x->mem, 1);
    x->append.timeout_ms = KAPPEND_MARKERS_TIMEOUT_MS;
    x->append.done = on_ended;
    x->append.owner = c;
    c->users++;
    kappend_add_mirror_end(&x->append, c->replica, c->since_ms);
    must(kappend_begin(&x->append));
}

// ---- all states

static void run_look(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    enum err e = plog_written_at(t->work->log->plog, &((struct look *)t)->written);
    t->work->error = e ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

static void on_looked(struct kstore_task *t)
{
    struct kcopy *c = t->owner;
    kreplica_on_work(t->work, 0);
    if (!kcopy_release(c)) {
        free_look(t);
        return;
    }
    if (t->work->error) {
        kcopy_retry(c, "its log cannot be read");
    } else if (c->state == KMIRROR_COPYING) {
        read_last_batch(c, ((struct look *)t)->written);
    } else if (c->state == KMIRROR_ENDING) {
        end_mirror(c);
    } else {
        kcut_run(c);
    }
    free_look(t);
}

static void begin_look(struct kcopy *c)
{
    struct look *x = new_look(c);
    x->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &x->work,
                                   .work_n = 1,
                                   .owner = c,
                                   .run = run_look,
                                   .is_short = true,
                                   .done = on_looked};
    x->work.log = &c->replica->log;
    kcopy_move(c, NULL);
    kstore_put(c->replica->rm->store, &x->task);
}

static void on_confirmed(void *confirm, const struct kcluster_update *result)
{
    struct kconfirm *x = confirm;
    for (struct kcopy *c; (c = TAILQ_FIRST(&x->copies));) {
        if (result->error) {
            kcopy_retry(c, "the controllers do not confirm the state of the mirror");
            continue;
        }
        c->replica->is_surely_mirror = true;
        kstart_load(c);
        if (c->state == KMIRROR_STOPPED) {
            kcopy_set_trouble(c, NULL);
            kcopy_move(c, NULL);
        } else if (c->state == KMIRROR_COPYING) {
            kcopy_move(c, &c->source->confirmed);
        } else {
            begin_look(c); // it reads no batch, and must not wait for those that need the bucket
        }
    }
    LIST_REMOVE(x, link);
    mem_free(x);
}

// One for each partition.
struct offsets {
    const int64_t *v;
    int32_t n;
};

static struct offsets read_offsets(struct slice list, struct arena *mem)
{
    struct offsets all;
    all.v = kmirror_read_offsets(list, mem, &all.n);
    return all;
}

static int64_t offset_of(struct offsets all, const struct kcopy *c)
{
    return c->replica->index < all.n ? all.v[c->replica->index] : 0;
}

void kprepare_run(struct ksource *s)
{
    struct kadmin *admin = s->all->replicas->admin;
    while (!TAILQ_EMPTY(&s->confirmed) && s->all->looks < LOOKS_MAX) {
        begin_look(TAILQ_FIRST(&s->confirmed));
    }
    for (struct kcopy *c; (c = TAILQ_FIRST(&s->fresh));) {
        const struct ktopic *t = c->replica->topic;
        struct kmirror m = kmirror_of(s->all->meta, t);
        struct kcluster_change *change =
            kchange_message(admin, KCLUSTER_CONFIGURE_ENTITY, t->image->name);
        struct kconfirm *x = mem_zalloc(sizeof(*x));
        struct offsets ends = read_offsets(m.ends, &change->mem);
        struct offsets limits = read_offsets(m.limits, &change->mem);
        struct offsets starts = read_offsets(m.starts, &change->mem);
        struct kcluster_setting *skips =
            arena_alloc(&change->mem, (size_t)t->replicas_n * sizeof(*skips));
        change->topic.settings = skips;
        TAILQ_INIT(&x->copies);
        LIST_INSERT_HEAD(&s->confirms, x, link);
        while ((c = TAILQ_FIRST(&s->fresh)) && c->replica->topic == t) {
            int32_t index = c->replica->index;
            c->settled = c->state != KMIRROR_REWINDING ? -1 : offset_of(ends, c);
            c->limit = limits.n ? offset_of(limits, c) : INT64_MAX;
            c->begin = m.is_own ? 0 : offset_of(starts, c); // producers may have written below it
            if (c->skip.to > c->stored_to) {
                skips[change->topic.settings_n++] =
                    kmirror_fmt_skip(t, index, c->skip, &change->mem);
            }
            kcopy_move(c, &x->copies);
        }
        kmirror_confirm(change, t->image->name, &m);
        kchange_await(admin, &x->change, change, on_confirmed, x);
        kchange_send(admin, change);
    }
}

void kprepare_cancel(struct ksource *s)
{
    for (struct kconfirm *x = LIST_FIRST(&s->confirms), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        must(TAILQ_EMPTY(&x->copies));
        kchange_cancel(s->all->replicas->admin, &x->change);
        mem_free(x);
    }
}

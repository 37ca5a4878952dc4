// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/leftovers.h"

#include "broker/config/remote.h"
#include "broker/replication/remote/remote.h"

enum {
    DELAY_MS = 20000, // the reaper deletes most topics within this time
    CHECK_MS = 30000, // and a tenth of the time for which the finding has not changed
    CHECK_MS_MAX = 600000,
    CHECKS_MAX = 20, // after so many emptied folders, one list of the prefix is cheaper
    PERIOD_MS = 24 * 60 * 60 * 1000, // for uploads that end after the deletion of their topic
    PAUSE_MS_PER_OBJECT = 10         // between two lists, which bounds their cost
};

static bool lacks_topic(const struct kremote *r, const struct kinventory_folder *f)
{
    return !ktopics_get_id(&r->meta->topics, &f->topic_id);
}

// Drops the first `skipped` folders, and those whose topics exist.
static void keep_leftovers(struct kremote *r, size_t skipped)
{
    struct kinventory *found = &r->leftovers.found;
    size_t n = 0;
    for (size_t i = skipped; i < found->n; i++) {
        if (lacks_topic(r, found->v[i])) {
            found->v[n++] = found->v[i];
        }
    }
    found->n = n;
}

static void list_after(struct kremote *r, int64_t ms)
{
    struct kleftovers *x = &r->leftovers;
    struct mono at = mono_add_ms(r->env->now, DELAY_MS + (ms < PERIOD_MS ? ms : PERIOD_MS));
    x->next_list = at.ns < x->next_list.ns ? at : x->next_list;
}

// ---- transfers

static void begin(struct kremote *r, enum err (*run)(struct ktransfer *t),
                  void (*done)(struct ktransfer *t))
{
    struct kleftovers *x = &r->leftovers;
    x->is_busy = true;
    int64_t pause_ms = CHECK_MS + mono_diff_ms(r->env->now, x->changed) / 10;
    x->next_check = mono_add_ms(r->env->now, pause_ms < CHECK_MS_MAX ? pause_ms : CHECK_MS_MAX);
    x->transfer = (struct ktransfer){.kind = KTRANSFER_OTHER, .run = run, .done = done, .owner = r};
    ktransfer_begin(&r->transfers, &x->transfer);
}

static enum err list(struct ktransfer *t)
{
    struct kremote *r = t->owner;
    return kinventory_take(&r->leftovers.listed, &t->call);
}

static void on_listed(struct ktransfer *t)
{
    struct kremote *r = t->owner;
    struct kleftovers *x = &r->leftovers;
    x->is_busy = false;
    x->not_before = mono_add_ms(r->env->now, x->listed.objects * PAUSE_MS_PER_OBJECT);
    if (t->err) {
        kinventory_fini(&x->listed);
        list_after(r, 0);
        return;
    }
    kinventory_fini(&x->found);
    x->found = x->listed;
    x->listed = (struct kinventory){0};
    keep_leftovers(r, 0);
}

struct probe {
    const char *prefix;
    bool has_object;
};

static bool note_object(void *probe, const char *name, uint64_t size)
{
    (void)size;
    struct probe *p = probe;
    struct kmsg_uuid topic_id;
    p->has_object = kinventory_folder_of(p->prefix, name, &topic_id).n > 0;
    return !p->has_object;
}

static enum err check(struct ktransfer *t)
{
    struct kleftovers *x = &((struct kremote *)t->owner)->leftovers;
    for (; x->emptied < x->found.n && x->emptied < CHECKS_MAX; x->emptied++) {
        struct probe p = {.prefix = x->found.prefix};
        enum err e = kbucket_list(&t->call, x->found.v[x->emptied]->path, note_object, &p);
        if (e || p.has_object) {
            return e;
        }
    }
    return ERR_OK;
}

static void on_checked(struct ktransfer *t)
{
    struct kremote *r = t->owner;
    struct kleftovers *x = &r->leftovers;
    x->is_busy = false;
    if (x->emptied == CHECKS_MAX) {
        x->next_list = x->not_before = r->env->now;
    }
    if (x->emptied) {
        x->changed = r->env->now;
        x->next_check = mono_add_ms(r->env->now, CHECK_MS);
    }
    keep_leftovers(r, x->emptied);
}

// ---- events

// A gap in the metadata may hide the whole life of a topic.
void kleftovers_on_metadata(struct kremote *r, const struct kmetadata_delta *d)
{
    if (d->removed_topic || d->is_after_gap) {
        list_after(r, d->removed_topic ? 2 * ktopic_trash_ms(r->meta, d->removed_topic) : 0);
    }
}

static void follow_owner(struct kremote *r)
{
    struct kleftovers *x = &r->leftovers;
    bool was_in_charge = x->is_in_charge;
    x->is_in_charge = kowner_speaks(r) && r->owner.state == KOWNER_OURS &&
                      !r->owner.claim.is_restoring && !kloop_is_stopping(r->loop);
    if (x->is_in_charge && !was_in_charge) {
        x->next_list = mono_add_ms(r->env->now, DELAY_MS);
    } else if (was_in_charge && !x->is_in_charge && x->is_busy) {
        ktransfer_cancel(&x->transfer);
    }
}

void kleftovers_run(struct kremote *r)
{
    struct kleftovers *x = &r->leftovers;
    follow_owner(r);
    if (!x->is_in_charge || x->is_busy) {
        return;
    }
    struct mono list_at = x->next_list.ns > x->not_before.ns ? x->next_list : x->not_before;
    bool checks = x->found.n && x->next_check.ns < list_at.ns;
    struct mono at = checks ? x->next_check : list_at;
    if (at.ns > r->env->now.ns) {
        kloop_at(r->loop, &x->timer, at);
    } else if (checks) {
        x->emptied = 0;
        begin(r, check, on_checked);
    } else {
        x->next_list = mono_add_ms(r->env->now, PERIOD_MS);
        x->changed = r->env->now;
        kinventory_init(&x->listed, r->conf->prefix, r->env->seed);
        begin(r, list, on_listed);
    }
}

void kleftovers_find(const struct kremote *r, struct kfindings *to)
{
    const struct kleftovers *x = &r->leftovers;
    for (size_t i = 0; x->is_in_charge && i < x->found.n; i++) {
        if (lacks_topic(r, x->found.v[i]) &&
            !kholds_have_topic(r, x->found.v[i]->topic_id.bytes, (struct mono){0})) {
            kfindings_add(
                to, "unused_objects", KFINDING_NOTICE,
                "the bucket has objects of topics that the cluster lacks, such as "
                "%.300s; if they stay beyond file.delete.delay.ms, list them with "
                "`reeve kafka tier verify`, and restore those topics or delete their objects",
                x->found.v[i]->path);
            return;
        }
    }
}

// ---- life

void kleftovers_init(struct kremote *r)
{
    r->leftovers = (struct kleftovers){.not_before = r->env->now};
}

void kleftovers_fini(struct kremote *r)
{
    kloop_cancel(r->loop, &r->leftovers.timer);
    kinventory_fini(&r->leftovers.listed);
    kinventory_fini(&r->leftovers.found);
}

// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/metadata/rules.h"
#include "broker/replication/link/upkeep.h"

enum { SETTLE_MS = 100 };

// A job that runs again and again.
struct routine {
    struct kkept *of;
    struct klink_job *job;                     // that runs, or NULL
    struct klink_job *topics;                  // its first child, if it copies
    struct slice troubles[KLINK_TROUBLES_MAX]; // copies of those of the last job
    int32_t troubles_n;
    int64_t pause_ms; // after the job; -1: until it is hastened
    struct ktimer timer;
    bool is_due; // again, when the job ends
};

// A link, while this broker is the active controller.
struct kkept {
    struct kkeeper *keeper;
    LIST_ENTRY(kkept) link;
    struct slice name, client; // copies
    struct kforeign *foreign;  // or NULL
    struct routine copying, settling, upkeep;
    struct klink_following following;
    struct klink_turns turns;
    struct klink_losses losses, known; // of the round that runs, and of the last complete one
    struct arena losses_mem, known_mem;
};

static struct kloop *loop_of(const struct kkeeper *k)
{
    return k->mirrors->loop;
}

// ---- routines

static void hasten(struct routine *r)
{
    if (r->job) {
        r->is_due = true;
    } else {
        kloop_after(loop_of(r->of->keeper), &r->timer, 0);
    }
}

static void drop_troubles(struct routine *r)
{
    while (r->troubles_n) {
        ktext_drop(&r->troubles[--r->troubles_n]);
    }
}

static void on_job(struct ktask *t)
{
    struct routine *r = t->owner;
    struct kkeeper *k = r->of->keeper;
    drop_troubles(r);
    for (; r->troubles_n < r->job->troubles_n; r->troubles_n++) {
        r->troubles[r->troubles_n] = ktext_keep(r->job->troubles[r->troubles_n]);
    }
    klink_job_free(&r->job);
    if (r->is_due || r->pause_ms >= 0) {
        kloop_after(loop_of(k), &r->timer, r->is_due ? 0 : r->pause_ms);
    }
    r->is_due = false;
}

// False: it is tried again later.
static bool begin(struct routine *r, int64_t pause_ms)
{
    r->job = klink_job_new(r->of->keeper, r->of->name, sizeof(*r->job));
    r->pause_ms = pause_ms;
    if (!r->job) {
        kloop_after(loop_of(r->of->keeper), &r->timer, pause_ms);
        return false;
    }
    r->job->task.done = on_job;
    r->job->task.owner = r;
    return true;
}

static void end(struct routine *r)
{
    klink_job_free(&r->job);
    kloop_cancel(loop_of(r->of->keeper), &r->timer);
    drop_troubles(r);
    r->is_due = false;
}

static void settle(void *routine)
{
    struct routine *r = routine;
    if (begin(r, SETTLE_MS)) {
        bool has_goals = klink_pursue(r->job);
        r->pause_ms = klink_settle(r->job) || has_goals ? r->pause_ms : -1;
    }
}

static void keep_up(void *routine)
{
    struct routine *r = routine;
    if (begin(r, r->of->keeper->meta->set->link_sync_ms)) {
        klink_keep_up(r->job);
    }
}

// ---- copying

static void keep_losses(struct ktask *t)
{
    struct kkept *x = ((struct routine *)t->owner)->of;
    arena_fini(&x->known_mem);
    x->known_mem = x->losses_mem;
    x->losses_mem = (struct arena){0};
    x->known = x->losses;
    x->known.mem = &x->known_mem;
}

// Whoever has resumed such a link may believe that it protects the topics again.
static void note_idleness(struct klink_job *j, const struct klink_conf *conf)
{
    struct slice ended = SLICE_NULL;
    if (!slice_eq_str(kentity_value(conf->entity, KLINK_PAUSED), KLINK_RESUMED)) {
        return;
    }
    for (const struct slice *name = klinks_list(j->keeper->meta, KMIRRORS_FOLDER, &j->task.mem);
         name->p; name++) {
        enum kmirror_state state = klink_mirror(j, *name).state;
        if (state && state != KMIRROR_ENDED) {
            return;
        }
        ended = state ? *name : ended;
    }
    if (ended.p) {
        klink_trouble(j, KLINK_NOT_COPIED, SLICE_ARG(ended));
    }
}

static void after_topics(struct ktask *t)
{
    struct routine *r = t->owner;
    struct klink_conf conf = klink_conf_of(r->job);
    // The address may lead to another cluster.
    if (r->topics->task.failure.code || !conf.entity) {
        return;
    }
    note_idleness(r->job, &conf);
    klink_find_unmirrored(r->job, r->job->listed, &conf);
    klink_copy_groups(r->job, KLINK_GROUPS_FOLLOW);
    if (conf.copies_acls) {
        klink_copy_acls(r->job, false);
    }
    ktask_then(t, keep_losses);
}

static void on_opened(struct kforeign *f)
{
    struct kkept *x = f->owner;
    struct routine *r = &x->copying;
    if (f->client) {
        hasten(r);
        return;
    }
    drop_troubles(r);
    r->troubles[r->troubles_n++] = ktext_keep(slice_str(f->why));
    kforeign_release(&x->foreign);
    kloop_after(loop_of(x->keeper), &r->timer, x->keeper->meta->set->link_sync_ms);
}

static void copy(void *routine)
{
    struct routine *r = routine;
    struct kkept *x = r->of;
    if (!x->foreign) {
        x->foreign = kforeign_open(x->keeper->mirrors->foreigns, x->client, on_opened, x);
        x->foreign->link = x->name;
    } else if (x->foreign->client && begin(r, x->keeper->meta->set->link_sync_ms)) {
        arena_fini(&x->losses_mem);
        x->losses = (struct klink_losses){.mem = &x->losses_mem};
        r->job->losses = &x->losses;
        r->job->source = x->foreign->client;
        r->topics = klink_copy_topics(r->job, &x->turns);
        ktask_then(&r->job->task, after_topics);
    }
}

// ---- links

static struct kkept *find(const struct kkeeper *k, struct slice name)
{
    struct kkept *x = LIST_FIRST(&k->links);
    while (x && !slice_eq(x->name, name)) {
        x = LIST_NEXT(x, link);
    }
    return x;
}

struct klink_following *kkeeper_following(const struct kkeeper *k, struct slice link)
{
    struct kkept *x = find(k, link);
    return x ? &x->following : NULL;
}

const struct klink_losses *kkeeper_losses(const struct kkeeper *k, struct slice link)
{
    const struct kkept *x = find(k, link);
    return x ? &x->known : NULL;
}

static void stop_copying(struct kkept *x)
{
    end(&x->copying);
    klink_following_clear(&x->following);
    kforeign_release(&x->foreign);
    ktext_drop(&x->client);
}

static void free_kept(struct kkept *x)
{
    stop_copying(x);
    end(&x->settling);
    end(&x->upkeep);
    ktext_drop(&x->name);
    klink_turns_fini(&x->turns);
    arena_fini(&x->losses_mem);
    arena_fini(&x->known_mem);
    LIST_REMOVE(x, link);
    mem_free(x);
}

static void keep(struct kkeeper *k, const struct klink_conf *conf)
{
    struct kkept *x = find(k, conf->name);
    if (!x) {
        x = mem_alloc(sizeof(*x));
        *x = (struct kkept){.keeper = k,
                            .name = ktext_keep(conf->name),
                            .copying.of = x,
                            .settling.of = x,
                            .upkeep.of = x};
        ktimer_init(&x->copying.timer, copy, &x->copying);
        ktimer_init(&x->settling.timer, settle, &x->settling);
        ktimer_init(&x->upkeep.timer, keep_up, &x->upkeep);
        hasten(&x->upkeep);
        LIST_INSERT_HEAD(&k->links, x, link);
    }
    if (conf->is_paused || !slice_eq(x->client, conf->client)) {
        stop_copying(x);
    }
    if (!conf->is_paused && !x->client.p) {
        x->client = ktext_keep(conf->client);
        hasten(&x->copying);
    }
    hasten(&x->settling);
}

void kkeeper_run(struct kkeeper *k)
{
    const struct kmetadata *meta = k->meta;
    bool stops = kloop_is_stopping(loop_of(k));
    if (!k->is_stale && !stops) {
        return;
    }
    k->is_stale = false;
    bool is_in_charge =
        !stops && meta->ready && meta->controller == meta->self.id && krules_of(meta)->has_links;
    for (struct kkept *x = LIST_FIRST(&k->links), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        if (!is_in_charge || !klink_conf_get(meta, x->name).entity) {
            free_kept(x);
        }
    }
    struct arena mem = {0};
    for (const struct slice *name = klinks_list(meta, KLINKS_FOLDER, &mem); is_in_charge && name->p;
         name++) {
        struct klink_conf conf = klink_conf_get(meta, *name);
        if (conf.entity) {
            keep(k, &conf);
        }
    }
    arena_fini(&mem);
    if (stops && k->own) {
        kclient_close(k->own);
    }
}

void kkeeper_on_metadata(struct kkeeper *k, const struct kmetadata_delta *d)
{
    const struct kentity *e = d->entity ? d->entity : d->removed_entity;
    k->is_stale |= d->controller || d->became_ready || (e && klinks_own_path(e->name.name));
}

struct describe_links_response *kkeeper_describe_links(const struct kkeeper *k, struct slice link,
                                                       struct arena *mem)
{
    struct describe_links_response *r = kmirrors_describe(k->mirrors, link, mem);
    for (struct describe_links_link *to = r->links; to < r->links + r->links_n; to++) {
        const struct kkept *x = find(k, to->name);
        if (x && x->following.is_known) {
            to->offsets_lag_ms = mono_diff_ms(k->meta->env->now, x->following.as_of);
        }
        to->troubles = arena_alloc(mem, 3 * sizeof(x->copying.troubles));
        for (int i = 0; x && i < 3; i++) {
            const struct routine *from = !i ? &x->copying : i == 1 ? &x->settling : &x->upkeep;
            for (int32_t n = 0; n < from->troubles_n; n++) {
                to->troubles[to->troubles_n++] = arena_copy(mem, from->troubles[n]);
            }
        }
    }
    return r;
}

struct describe_links_response *kkeeper_describe(const struct kkeeper *k, struct slice link,
                                                 struct arena *mem)
{
    struct describe_links_response *r = kkeeper_describe_links(k, link, mem);
    kmirrors_add_mirrors(k->mirrors, mem, r);
    return r;
}

// ---- life

void kkeeper_init(struct kkeeper *k, struct kmirrors *mirrors)
{
    *k = (struct kkeeper){
        .mirrors = mirrors, .meta = mirrors->meta, .admin = mirrors->replicas->admin};
}

bool kkeeper_is_closed(const struct kkeeper *k)
{
    return !k->own || kclient_is_closed(k->own);
}

void kkeeper_fini(struct kkeeper *k)
{
    for (struct kkept *x = LIST_FIRST(&k->links), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        free_kept(x);
    }
    kclient_free(&k->own);
}

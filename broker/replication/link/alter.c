// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/alter.h"

#include <stdlib.h>

#include "broker/metadata/leaders.h"
#include "broker/metadata/rules.h"

enum { ATTEMPTS = 5, CONFLICT_MS = 100 };

// ---- what actions share

static void on_opened(struct kforeign *f)
{
    struct kalteration *x = f->owner;
    x->job.source = f->client;
    ktask_release(&x->job.task);
    if (!f->client) {
        ktask_fail(&x->job.task, KERR_INVALID_CONFIG, "%s", f->why);
    }
}

void kalteration_connect(struct kalteration *x, struct slice client, void (*next)(struct ktask *t))
{
    ktask_hold(&x->job.task);
    x->foreign = kforeign_open(x->job.keeper->mirrors->foreigns, client, on_opened, x);
    ktask_then(&x->job.task, next);
}

bool kalteration_names(const struct kalteration *x, struct slice topic)
{
    size_t n = (size_t)x->q->only_n;
    return !n || bsearch(&topic, x->only, n, sizeof(topic), klinks_compare);
}

bool kalteration_choose(struct kalteration *x)
{
    struct ktask *t = &x->job.task;
    for (int32_t i = 0; i < x->q->only_n; i++) {
        if (!klink_mirror(&x->job, x->q->only[i]).state) {
            ktask_fail(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, "%.*s is no mirror of the link %.*s",
                       SLICE_ARG(x->q->only[i]), SLICE_ARG(x->job.name));
            return false;
        }
    }
    x->topics = klinks_list(x->job.keeper->meta, KMIRRORS_FOLDER, &t->mem);
    for (const struct slice *name = x->topics; name->p; name++) {
        if (klink_mirror(&x->job, *name).state && kalteration_names(x, *name)) {
            x->topics[x->topics_n++] = *name;
        }
    }
    return true;
}

static void set_paused(struct kalteration *x, bool is_paused)
{
    struct kcluster_setting key = {SLICE_LIT(KLINK_PAUSED),
                                   is_paused ? SLICE_LIT("true") : SLICE_NULL};
    klink_put_keys(&x->job, klink_conf_of(&x->job).cluster_id, (struct kconfig){&key, 1});
}

// A link whose mirrors have all ended must not make new ones when its source returns.
static void pause_if_all_end(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    if (!x->q->only_n && klink_conf_of(&x->job).entity) {
        set_paused(x, true);
    }
}

// A promotion pauses the link last, because it could not be repeated for a paused link.
void kalteration_end_mirrors(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    for (int32_t i = 0; i < x->topics_n; i++) {
        if (klink_mirror(&x->job, x->topics[i]).state == KMIRROR_REWINDING) {
            ktask_fail(t, KERR_INVALID_REQUEST,
                       "%.*s is still being cut back for the reversal; try again in a moment",
                       SLICE_ARG(x->topics[i]));
            return;
        }
    }
    x->is_decided = x->q->action == KLINK_PROMOTE;
    if (x->q->action == KLINK_PROMOTE) {
        ktask_then(t, pause_if_all_end);
    } else {
        pause_if_all_end(t);
    }
    for (int32_t i = 0; i < x->topics_n; i++) {
        const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, x->topics[i]);
        struct kmirror m = klink_mirror(&x->job, x->topics[i]);
        if (m.state && m.state != KMIRROR_ENDING && m.state != KMIRROR_ENDED) {
            m.state = KMIRROR_ENDING;
            memcpy(m.id.bytes, own->image->id, sizeof(m.id.bytes));
            klink_put_mirror(&x->job, x->topics[i], &m);
        }
    }
}

// ---- actions

static void resume(struct kalteration *x)
{
    int32_t n = 0;
    for (int32_t i = 0; i < x->topics_n; i++) {
        struct kmirror m = klink_mirror(&x->job, x->topics[i]);
        if (m.state == KMIRROR_STOPPED || x->is_decided) {
            x->topics[n++] = x->topics[i];
        }
        if (m.state == KMIRROR_STOPPED) {
            m.state = KMIRROR_COPYING;
            klink_put_mirror(&x->job, x->topics[i], &m);
        }
    }
    x->topics_n = n;
    x->is_decided = true;
    if (!x->q->only_n) {
        set_paused(x, false);
    }
}

static void delete_keys(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct kconfig all = klink_conf_below(&conf, "", &t->mem);
    struct kcluster_setting *keys = arena_alloc(&t->mem, (size_t)all.own_n * sizeof(*keys));
    for (int32_t i = 0; i < all.own_n; i++) {
        keys[i] = (struct kcluster_setting){all.own[i].key, SLICE_NULL};
    }
    klink_put_keys(&x->job, conf.cluster_id, (struct kconfig){keys, all.own_n});
}

// Returns a partition with a replica that may not have cut its log yet, or -1.
static int32_t find_uncut(const struct kmetadata *meta, struct slice topic, const struct kmirror *m)
{
    const struct ktopic *t = ktopics_get(&meta->topics, topic);
    for (int32_t i = 0; m->cuts.n && i < t->image->partitions_n; i++) {
        const struct kcluster_partition *p = kleaders_latest(t, i);
        if (kmirror_cut(m->cuts, i).epoch && p->isr_n < t->image->partitions[i].replicas_n) {
            return i;
        }
    }
    return -1;
}

static void delete_link(struct kalteration *x)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct ktask *t = &x->job.task;
    const struct slice *names = klinks_list(meta, KMIRRORS_FOLDER, &t->mem);
    for (const struct slice *name = names; name->p; name++) {
        struct kmirror m = klink_mirror(&x->job, *name);
        if (m.state && m.state != KMIRROR_ENDED) {
            ktask_fail(t, KERR_INVALID_REQUEST,
                       "%.*s is still a mirror; first promote the link or fail it over, or pause "
                       "it and delete its mirrors",
                       SLICE_ARG(*name));
            return;
        }
        int32_t uncut = find_uncut(meta, *name, &m);
        if (uncut >= 0) {
            ktask_fail(t, KERR_INVALID_REQUEST,
                       "a replica of %.*s-%d is not in sync, and needs the link if it has missed "
                       "the reversal; first start its broker, or move the replica",
                       SLICE_ARG(*name), uncut);
            return;
        }
    }
    for (const struct slice *name = names; name->p; name++) {
        struct kmirror m = kmirror_stored(meta, *name);
        if (slice_eq(m.link, x->job.name)) {
            m.state = KMIRROR_NONE;
            klink_put_mirror(&x->job, *name, &m);
        }
    }
    ktask_then(t, delete_keys);
}

static void act(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    int8_t action = x->q->action;
    if (action == KLINK_CREATE || action == KLINK_REVERSE ||
        (action == KLINK_ALTER && klink_conf_of(&x->job).entity)) {
        kalteration_define(x);
    } else if (!klink_conf_of(&x->job).entity) {
        ktask_fail(t, KERR_RESOURCE_NOT_FOUND, "there is no link %.*s", SLICE_ARG(x->job.name));
    } else if (action == KLINK_PAUSE) {
        set_paused(x, true);
    } else if (action == KLINK_DELETE) {
        delete_link(x);
    } else if (!x->is_decided && !kalteration_choose(x)) {
        return;
    } else if (action == KLINK_RESUME) {
        resume(x);
    } else if (action == KLINK_PROMOTE) {
        kalteration_promote(x);
    } else {
        kalteration_end_mirrors(t);
    }
}

// ---- life

static struct slice *copy_all(struct arena *mem, const struct slice *from, int32_t n)
{
    struct slice *to = arena_alloc(mem, (size_t)n * sizeof(*to));
    for (int32_t i = 0; i < n; i++) {
        to[i] = arena_copy(mem, from[i]);
    }
    return to;
}

static bool begin_attempt(struct kkeeper *k, struct kalter_link *op);

// The link itself changes the states of its mirrors, too. After a conflict the action begins again
// with the new metadata, but what it has decided stands. A reversal does not begin again, because
// it would report its own work as an obstacle.
static void on_done(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct kalter_link *op = x->op;
    struct kforeign *foreign = x->foreign;
    bool repeats = t->failure.code == KERR_INVALID_UPDATE_VERSION && op->attempts < ATTEMPTS &&
                   x->q->action != KLINK_REVERSE && begin_attempt(x->job.keeper, op);
    if (repeats && x->is_decided) {
        op->work->is_decided = true;
        op->work->topics = copy_all(&op->work->job.task.mem, x->topics, x->topics_n);
        op->work->topics_n = x->topics_n;
        for (int32_t i = 0; i < x->job.troubles_n; i++) {
            klink_trouble(&op->work->job, "%.*s", SLICE_ARG(x->job.troubles[i]));
        }
    }
    int32_t topics_n = t->failure.code ? 0 : x->topics_n;
    op->response = (struct alter_link_response){
        .error_code = t->failure.code,
        .error_message = arena_copy(op->mem, slice_str(t->failure.text)),
        .topics = copy_all(op->mem, x->topics, topics_n),
        .topics_n = topics_n,
        .warnings = copy_all(op->mem, x->job.troubles, x->job.troubles_n),
        .warnings_n = x->job.troubles_n};
    klink_job_free(&(struct klink_job *){&x->job});
    kforeign_release(&foreign);
    if (!repeats) {
        op->work = NULL;
        op->done(op);
    }
}

static bool begin_attempt(struct kkeeper *k, struct kalter_link *op)
{
    const struct alter_link_request *q = op->request;
    struct kalteration *x = op->work = klink_job_new(k, q->name, sizeof(*x));
    if (!x) {
        return false;
    }
    x->op = op;
    x->q = q;
    x->only = copy_all(&x->job.task.mem, q->only, q->only_n);
    if (q->only_n) {
        qsort(x->only, (size_t)q->only_n, sizeof(*x->only), klinks_compare);
    }
    x->job.task.done = on_done;
    ktask_after(&x->job.task, CONFLICT_MS * (int64_t)op->attempts++, act);
    return true;
}

static bool refuse(struct kalter_link *op, int16_t error, const char *why)
{
    op->response =
        (struct alter_link_response){.error_code = error, .error_message = slice_str(why)};
    return false;
}

bool kalter_link_begin(struct kkeeper *k, struct kalter_link *op)
{
    const struct alter_link_request *q = op->request;
    if (!krules_of(k->meta)->has_links) {
        return refuse(op, KERR_UNSUPPORTED_VERSION,
                      "a cluster whose controller is Apache Kafka can be the source of a link, but "
                      "cannot have one");
    }
    if (!ktopic_name_is_valid(q->name)) {
        return refuse(op, KERR_INVALID_REQUEST,
                      "the name of a link has 1 to 249 letters, digits, '.', '_' and '-'");
    }
    if (q->action < KLINK_CREATE || q->action > KLINK_DELETE ||
        q->only_n > KLIMIT_REQUEST_NEW_TOPICS) {
        return refuse(op, KERR_INVALID_REQUEST, "the action is unknown, or names too many topics");
    }
    return begin_attempt(k, op) ||
           refuse(op, KERR_BROKER_NOT_AVAILABLE, "this broker is not in the cluster yet");
}

// A broker that stops waits for no timer.
void kalter_link_cancel(struct kalter_link *op)
{
    struct ktask *t = &op->work->job.task;
    op->attempts = ATTEMPTS; // a conflict may have failed the task before
    ktask_fail(t, KERR_REQUEST_TIMED_OUT, "the request was cancelled");
    on_done(t);
}

// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/controller/state.h"

// ---- life

struct kctl *kctl_new(bool unclean, uint64_t seed)
{
    struct kctl *c = mem_zalloc(sizeof(*c));
    c->unclean = unclean;
    knames_init(&c->topics, seed);
    TAILQ_INIT(&c->all);
    TAILQ_INIT(&c->dirty);
    TAILQ_INIT(&c->deleting);
    TAILQ_INIT(&c->gone);
    return c;
}

void kctl_free(struct kctl **cp)
{
    struct kctl *c = *cp;
    *cp = NULL;
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->all));) {
        t->writes = 0;
        kctl_free_topic(c, t);
    }
    knames_fini(&c->topics);
    mem_free(c->brokers);
    mem_free(c);
}

void kctl_out_fini(struct kctl_out *out)
{
    mem_free(out->actions);
    arena_fini(&out->mem);
    *out = (struct kctl_out){0};
}

// ---- what all files use

struct kctl_broker *kctl_find_broker(const struct kctl *c, int32_t id)
{
    int32_t from = 0, to = c->brokers_n;
    while (from < to) {
        int32_t i = from + (to - from) / 2;
        if (c->brokers[i].id == id) {
            return &c->brokers[i];
        }
        *(c->brokers[i].id < id ? &from : &to) = c->brokers[i].id < id ? i + 1 : i;
    }
    return NULL;
}

struct kctl_topic *kctl_find_topic(const struct kctl *c, struct slice name)
{
    return (struct kctl_topic *)knames_get(&c->topics, name);
}

void kctl_mark(struct kctl *c, struct kctl_topic *t)
{
    if (!t->dirty) {
        t->dirty = true;
        TAILQ_INSERT_TAIL(&c->dirty, t, dirty_link);
    }
}

void kctl_mark_all(struct kctl *c)
{
    struct kctl_topic *t;
    TAILQ_FOREACH (t, &c->all, link) {
        kctl_mark(c, t);
    }
}

void kctl_changed(struct kctl *c, struct kctl_topic *t, struct kctl_partition *p)
{
    t->changed = p->changed = ++c->changes;
    if (p->trust == KCTL_SURE && p->is.epoch != p->ruled_epoch) {
        p->ruled_epoch = p->is.epoch;
        p->ruled = p->changed;
    }
    TAILQ_REMOVE(&c->all, t, link);
    TAILQ_INSERT_TAIL(&c->all, t, link);
}

struct kctl_action *kctl_act(struct kctl_out *out, enum kctl_action_type type)
{
    mem_grow((void **)&out->actions, &out->cap, out->n + 1, sizeof(*out->actions));
    struct kctl_action *a = &out->actions[out->n++];
    *a = (struct kctl_action){.type = type};
    return a;
}

struct kctl_write *kctl_write(struct kctl *c, struct kctl_topic *t, enum kctl_write_type type,
                              struct kctl_out *out)
{
    struct kctl_write *w = &kctl_act(out, KCTL_WRITE)->write;
    *w = (struct kctl_write){.type = type, .owner = t, .partition = -1, .version = -1};
    c->writes++;
    if (t) {
        w->topic = t->name.name;
        t->writes++;
    }
    return w;
}

struct kcluster_partition kctl_view(const struct kctl_partition *p, const struct kctl_state *s)
{
    return (struct kcluster_partition){
        .leader = s->leader,
        .leader_epoch = s->epoch,
        .version = p->version,
        .written = p->written,
        .forced = s->forced,
        .replicas = p->replicas ? p->replicas->id : NULL,
        .isr = s->isr ? s->isr->id : NULL,
        .adding = p->adding ? p->adding->id : NULL,
        .removing = p->removing ? p->removing->id : NULL,
        .replicas_n = klist_n(p->replicas),
        .isr_n = klist_n(s->isr),
        .adding_n = klist_n(p->adding),
        .removing_n = klist_n(p->removing),
    };
}

// ---- events

static void on_wishes_written(struct kctl_wishes *x, enum kctl_outcome outcome)
{
    x->wished &= outcome != KCTL_DONE || x->renewed;
    x->writing = x->renewed = false;
}

static void on_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                       struct kctl_out *out)
{
    struct kctl_topic *t = w->owner;
    c->writes--;
    if (t) {
        t->writes--;
        kctl_mark(c, t);
    }
    switch (w->type) {
    case KCTL_STATE:
    case KCTL_CHECK:
        kctl_on_state_written(c, w, outcome, out);
        break;
    case KCTL_ASSIGNMENT:
        t->write = outcome != KCTL_DONE      ? KCTL_FAILED
                   : t->version > w->version ? KCTL_NOTHING // the news of it was faster
                                             : KCTL_ASSIGNED;
        break;
    case KCTL_REMOVE:
        t->write = outcome == KCTL_DONE ? KCTL_REMOVING : KCTL_FAILED;
        break;
    case KCTL_REASSIGNED:
        on_wishes_written(&c->reassign, outcome);
        break;
    case KCTL_PREFERRED:
        on_wishes_written(&c->prefer, outcome);
        break;
    }
}

static void on_event(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    switch (ev->type) {
    case KCTL_BROKERS:
        kctl_on_brokers(c, ev->brokers, ev->brokers_n, out);
        break;
    case KCTL_TOPIC:
        kctl_on_topic(c, ev->topic);
        break;
    case KCTL_GONE:
        kctl_on_gone(c, ev->name);
        break;
    case KCTL_REASSIGN:
        kctl_on_reassign(c, ev);
        break;
    case KCTL_PREFER:
        kctl_on_prefer(c, ev);
        break;
    case KCTL_ELECT:
    case KCTL_UNCLEAN:
        kctl_on_elect(c, ev);
        break;
    case KCTL_OFFLINE:
        kctl_on_offline(c, ev);
        break;
    case KCTL_CONDITIONS:
        kctl_on_conditions(c, ev);
        break;
    case KCTL_RETELL:
        kctl_on_retell(c, ev->told.broker);
        break;
    case KCTL_LOADED:
        c->loaded = true;
        break;
    case KCTL_WRITTEN:
        for (size_t i = 0; i < ev->written.writes_n; i++) {
            on_written(c, &ev->written.writes[i], ev->written.outcome, out);
        }
        break;
    case KCTL_TOLD:
        kctl_on_told(c, ev->told.broker, ev->told.epoch, ev->told.good);
        break;
    case KCTL_AGAIN:
        for (int32_t i = 0; i < c->brokers_n; i++) {
            c->brokers[i].silent = false;
        }
        break;
    case KCTL_BALANCE:
        kctl_balance(c);
        break;
    case KCTL_LEAVE:
        kctl_on_leave(c, ev, out);
        break;
    case KCTL_ALTER:
        kctl_on_alter(c, ev, out);
        break;
    }
}

static void look_at(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    if (t->gone) {
        return;
    }
    if (t->deleting) {
        kctl_look_at_deletion(c, t, out);
        return;
    }
    for (int32_t i = 0; i < t->partitions_n; i++) {
        kctl_look_at_partition(c, t, i, out);
    }
    kctl_look_at_assignment(c, t, out);
}

void kctl_step(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    out->n = 0;
    arena_reset(&out->mem);
    on_event(c, ev, out);
    if (!c->loaded) {
        return;
    }
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->dirty));) {
        TAILQ_REMOVE(&c->dirty, t, dirty_link);
        t->dirty = false;
        look_at(c, t, out);
    }
    kctl_look_at_wishes(c, out);
    kctl_answer_leaving(c, out);
    kctl_tell(c, out);
    kctl_sweep(c);
}

bool kctl_is_writing(const struct kctl *c, struct slice name)
{
    const struct kctl_topic *t = kctl_find_topic(c, name);
    return t && t->writes > 0;
}

bool kctl_is_late(const struct kctl *c, struct slice name)
{
    const struct kctl_topic *t = kctl_find_topic(c, name);
    return t && (t->late || t->dirty || t->writes > 0);
}

bool kctl_is_busy(const struct kctl *c)
{
    return !c->loaded || c->writes > 0;
}

// ---- invariants

static void check_partition(const struct kctl_partition *p)
{
    must(p->trust != KCTL_SURE || p->version >= 0);
    must(!p->writing || !p->checking);
    must(!p->next.isr || p->writing);
    must(!p->writing || p->next.leader < 0 || klist_has(p->next.isr, p->next.leader));
    must(!p->altered || p->writing);
    must(!p->writing || !p->next.forced || p->next.leader >= 0);
}

void kctl_check(const struct kctl *c)
{
    const struct kctl_topic *t;
    uint64_t last = 0;
    int64_t writes = c->reassign.writing + c->prefer.writing;
    int32_t preferred = 0, targets = 0;
    TAILQ_FOREACH (t, &c->all, link) {
        must(t->changed >= last);
        last = t->changed;
        writes += t->writes;
        for (int32_t i = 0; i < t->partitions_n; i++) {
            check_partition(&t->partitions[i]);
            preferred += t->partitions[i].prefer;
            targets += t->partitions[i].target != NULL;
        }
    }
    must(last <= c->changes);
    must(writes == c->writes);
    must(preferred == c->prefer.left);
    must(targets == c->reassign.left);
}

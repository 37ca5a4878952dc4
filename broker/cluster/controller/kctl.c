// SPDX-License-Identifier: Apache-2.0
//
// The controller's step: it dispatches the event, reconciles the dirty topics, and sends changes.
#include "base/mem.h"
#include "broker/cluster/controller/state.h"

struct kctl *kctl_new(uint64_t seed)
{
    struct kctl *c = mem_zalloc(sizeof(*c));
    knames_init(&c->topics, seed);
    TAILQ_INIT(&c->all);
    TAILQ_INIT(&c->dirty);
    TAILQ_INIT(&c->deleting);
    TAILQ_INIT(&c->deleted);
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
    kctl_free_brokers(c);
    klist_free(&c->members);
    klist_free(&c->cleaning);
    mem_free(c);
}

void kctl_out_fini(struct kctl_out *out)
{
    mem_free(out->actions);
    arena_fini(&out->mem);
    *out = (struct kctl_out){0};
}

// ---- shared helpers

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

static void enqueue(struct kctl *c, struct kctl_topic *t)
{
    if (!t->dirty) {
        t->dirty = true;
        TAILQ_INSERT_TAIL(&c->dirty, t, dirty_link);
    }
}

void kctl_mark(struct kctl *c, struct kctl_topic *t)
{
    t->is_all_dirty = true;
    enqueue(c, t);
}

void kctl_mark_partition(struct kctl *c, struct kctl_topic *t, int32_t i)
{
    if (!t->is_all_dirty) {
        kindexes_put(&t->dirty_partitions, i);
        enqueue(c, t);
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
    if (p->trust == KCTL_VERIFIED && p->state.epoch != p->announced_epoch) {
        p->announced_epoch = p->state.epoch;
        p->epoch_changed = p->changed;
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
        .lossy_epoch = s->lossy_epoch,
        .replicas = p->replicas ? p->replicas->id : NULL,
        .isr = s->isr ? s->isr->id : NULL,
        .elr = s->elr ? s->elr->id : NULL,
        .elr_n = klist_n(s->elr),
        .elr_since = s->elr_since,
        .adding = p->adding ? p->adding->id : NULL,
        .removing = p->removing ? p->removing->id : NULL,
        .replicas_n = klist_n(p->replicas),
        .isr_n = klist_n(s->isr),
        .adding_n = klist_n(p->adding),
        .removing_n = klist_n(p->removing),
    };
}

void kctl_state_fini(struct kctl_state *s)
{
    klist_free(&s->isr);
    klist_free(&s->elr);
}

// ---- events

static void on_admin_znode_written(struct kctl_admin_znode *x, enum kctl_outcome outcome)
{
    x->has_znode &= outcome != KCTL_DONE || x->renewed;
    x->writing = x->renewed = false;
}

static void on_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                       struct kctl_out *out)
{
    struct kctl_topic *t = w->owner;
    c->writes--;
    if (t) {
        t->writes--;
    }
    if (t && w->partition >= 0) {
        kctl_mark_partition(c, t, w->partition);
    } else if (t) {
        kctl_mark(c, t);
    }
    switch (w->type) {
    case KCTL_STATE:
    case KCTL_CHECK:
        kctl_on_state_written(c, w, outcome, out);
        break;
    case KCTL_ASSIGNMENT:
        t->write = outcome != KCTL_DONE      ? KCTL_FAILED
                   : t->version > w->version ? KCTL_NOTHING // the TOPIC event came first
                                             : KCTL_ASSIGNED;
        break;
    case KCTL_REMOVE:
        t->write = outcome == KCTL_DONE ? KCTL_REMOVING : KCTL_FAILED;
        break;
    case KCTL_REASSIGNED:
        on_admin_znode_written(&c->reassign, outcome);
        break;
    case KCTL_PREFERRED:
        on_admin_znode_written(&c->prefer, outcome);
        break;
    }
}

static void on_event(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    switch (ev->type) {
    case KCTL_BROKERS:
        if (c->has_elr != ev->has_elr) {
            kctl_mark_all(c);
        }
        c->has_elr = ev->has_elr;
        kctl_on_brokers(c, ev->brokers, ev->brokers_n, out);
        break;
    case KCTL_MEMBERS:
        kctl_on_members(c, ev);
        break;
    case KCTL_TOPIC:
        kctl_on_topic(c, ev);
        break;
    case KCTL_TOPIC_DELETED:
        kctl_on_topic_deleted(c, ev->name);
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
    case KCTL_RESEND: {
        struct kctl_broker *b = kctl_find_broker(c, ev->sent.broker);
        if (b) {
            b->resend = true;
        }
        break;
    }
    case KCTL_LOADED:
        c->loaded = true;
        break;
    case KCTL_WRITTEN:
        for (size_t i = 0; i < ev->written.writes_n; i++) {
            on_written(c, &ev->written.writes[i], ev->written.outcome, out);
        }
        break;
    case KCTL_SENT:
        kctl_on_sent(c, ev->sent.broker, ev->sent.epoch, ev->sent.good);
        break;
    case KCTL_RETRY:
        for (int32_t i = 0; i < c->brokers_n; i++) {
            c->brokers[i].unreachable = false;
        }
        break;
    case KCTL_BALANCE:
        kctl_balance(c, ev);
        break;
    case KCTL_SHUTDOWN:
        kctl_on_shutdown(c, ev, out);
        break;
    case KCTL_ALTER_ISR:
        kctl_on_alter_isr(c, ev, out);
        break;
    }
}

static void reconcile_partitions(struct kctl *c, struct kctl_topic *t, struct kindexes dirty,
                                 struct kctl_out *out)
{
    bool moves = false;
    for (size_t i = 0; i < dirty.n; i++) {
        const struct kctl_partition *p = &t->partitions[dirty.v[i]];
        kctl_reconcile_partition(c, t, dirty.v[i], out);
        moves |= p->target || p->remaining;
    }
    if (moves) {
        kctl_reconcile_assignment(c, t, out);
    }
}

static void reconcile_topic(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        kctl_reconcile_partition(c, t, i, out);
    }
    kctl_reconcile_assignment(c, t, out);
}

static void reconcile(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    struct kindexes dirty = kindexes_take(&t->dirty_partitions);
    bool is_all = t->is_all_dirty;
    t->dirty = t->is_all_dirty = false;
    if (t->deleting) {
        kctl_reconcile_deletion(c, t, out);
    } else if (!t->deleted && is_all) {
        reconcile_topic(c, t, out);
    } else if (!t->deleted) {
        reconcile_partitions(c, t, dirty, out);
    }
    kindexes_fini(&dirty);
}

void kctl_step(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    out->n = 0;
    arena_reset(&out->mem);
    on_event(c, ev, out);
    if (!c->loaded || (ev->type == KCTL_CONDITIONS && ev->conditions.has_next)) {
        return;
    }
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->dirty));) {
        TAILQ_REMOVE(&c->dirty, t, dirty_link);
        reconcile(c, t, out);
    }
    kctl_reconcile_admin_znodes(c, out);
    kctl_respond_to_shutdowns(c, out);
    kctl_send(c, out);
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
    must(p->trust != KCTL_VERIFIED || p->version >= 0);
    must(!p->writing || !p->checking);
    must(!p->next.isr || p->writing);
    must(!p->writing || p->next.leader < 0 || klist_has(p->next.isr, p->next.leader));
    must(!klist_has(p->next.elr, p->next.leader));
    must(!p->alter_request || p->writing);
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

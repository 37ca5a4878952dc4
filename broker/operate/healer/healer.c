// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/rules.h"
#include "broker/operate/healer/round.h"
#include "broker/outbound/changes/admin.h"

enum {
    HASTE = 10,       // while it acts, a round may follow after this part of the interval
    FACTS_MS = 60000, // older facts are not acted on, as after a pause of the process
};

static bool is_in_charge(const struct khealer *h)
{
    const struct kmetadata *meta = h->rm->meta;
    return meta->ready && h->rm->loop->phase == KPHASE_RUNNING &&
           meta->controller == meta->self.id && krules_of(meta)->heals &&
           h->rm->set->healing_mode != KHEAL_OFF && h->members_n > 1;
}

// The next round begins at most `ms` after the last one has begun.
static void schedule(struct khealer *h, int64_t ms)
{
    struct mono at = mono_add_ms(h->began, ms);
    if (!h->round && is_in_charge(h) && (!h->timer.place || at.ns < h->timer.at.ns)) {
        kloop_at(h->rm->loop, &h->timer, at);
    }
}

static void free_round(struct khealer *h)
{
    kchange_cancel(h->rm->admin, &h->round->stored);
    kloop_cancel(h->rm->loop, &h->timer);
    arena_fini(&h->round->mem);
    mem_free(h->round);
    h->round = NULL;
}

// ---- moves in progress

static bool has_arrived(void *healer, struct slice topic, int32_t partition, const int32_t *ids,
                        int32_t n)
{
    const struct ktopics *topics = &((struct khealer *)healer)->rm->meta->topics;
    if (!ktopics_have_partition(topics, topic, partition)) {
        return true;
    }
    const struct kcluster_partition *p = &ktopics_get(topics, topic)->image->partitions[partition];
    return p->replicas_n == n && !memcmp(p->replicas, ids, (size_t)n * sizeof(*ids));
}

static void hasten_if_moved(struct khealer *h)
{
    if (h->awaits_moves && !h->round && khealer_stored_moves(h->rm->meta, has_arrived, h)) {
        h->awaits_moves = false;
        schedule(h, h->rm->set->healing_interval_ms / HASTE);
    }
}

// ---- acting

// False: somebody has changed the topic since the facts were taken.
static bool is_unchanged(const struct khealer_round *r, int32_t partition)
{
    const struct kheal_partition *x = &r->cluster.partitions[partition];
    const struct khealer_place *at = &r->places[partition];
    const struct ktopic *t = ktopics_get(&r->healer->rm->meta->topics, at->topic);
    if (!t || t->image->created != x->created || t->image->deleting) {
        return false;
    }
    const struct kcluster_partition *p = &t->image->partitions[at->partition];
    bool is = p->replicas_n == x->replicas_n;
    for (int32_t k = 0; is && k < p->replicas_n; k++) {
        is = p->replicas[k] == r->cluster.brokers[x->replicas[k].broker].id &&
             kcluster_ids_have(p->removing, p->removing_n, p->replicas[k]) ==
                 x->replicas[k].is_removed;
    }
    return is;
}

// The next round finds out what has come of the change, so nothing waits for its result.
static void send_targets(struct khealer_round *r, enum kcluster_change_type type)
{
    const struct kheal_cluster *c = &r->cluster;
    struct kadmin *admin = r->healer->rm->admin;
    struct kcluster_change *change = kchange_message(admin, type, SLICE_LIT(""));
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        if (!(type == KCLUSTER_REASSIGN ? x->reassigns : x->elects) || !is_unchanged(r, i)) {
            continue;
        }
        struct kcluster_target *to =
            kcluster_change_add_target(change, r->places[i].topic, r->places[i].partition);
        int32_t *ids = arena_alloc(&change->mem, (size_t)x->target_n * sizeof(*ids));
        for (; x->reassigns && to->replicas_n < x->target_n; to->replicas_n++) {
            ids[to->replicas_n] = c->brokers[x->target[to->replicas_n]].id;
            to->replicas = ids;
        }
    }
    if (change->targets_n) {
        kchange_send(admin, change);
    } else {
        kcluster_change_free(&change);
    }
}

static bool is_current(const struct khealer_round *r)
{
    const struct khealer *h = r->healer;
    bool is = is_in_charge(h) && !h->rm->loop->health.is_cut_off &&
              h->memory.reassigned_at <= r->cluster.memory.reassigned_at &&
              mono_diff_ms(h->rm->env->now, r->observed) < FACTS_MS &&
              (int64_t)r->cluster.mode <= h->rm->set->healing_mode;
    for (size_t i = 0; i < h->members_n; i++) {
        const struct kheal_watch *w = &h->members[i].watch;
        is &= w->changed_at < r->cluster.now_ms;
    }
    return is;
}

static void end_round(struct khealer_round *r, bool is_stored)
{
    struct khealer *h = r->healer;
    bool acts = is_stored && is_current(r);
    if (acts) {
        send_targets(r, KCLUSTER_REASSIGN);
        send_targets(r, KCLUSTER_PREFER);
        khealer_tell(r, r->plan.is_due);
    }
    h->awaits_moves = acts && (r->plan.is_due || r->plan.moving_n);
    if (!is_in_charge(h) || r->cluster.mode == KHEAL_OFF) {
        khealer_forget_told(h);
    }
    free_round(h);
    schedule(h, h->rm->set->healing_interval_ms);
    hasten_if_moved(h);
}

static void on_stored(void *round, const struct kcluster_update *result)
{
    struct khealer_round *r = round;
    khealer_tell_stored(r, result);
    end_round(r, !result->error);
}

// ---- planning

static void plan(struct kstore *s, struct kstore_task *t) // in a job
{
    (void)s;
    struct khealer_round *r = t->owner;
    r->plan = kheal_plan(&r->cluster, &r->mem);
}

static void on_planned(struct kstore_task *t)
{
    struct khealer_round *r = t->owner;
    struct kadmin *admin = r->healer->rm->admin;
    khealer_keep_watches(r);
    if (!is_current(r)) {
        end_round(r, false);
        return;
    }
    struct kcluster_change *change = khealer_store(r);
    if (!change) {
        end_round(r, true);
        return;
    }
    kchange_await(admin, &r->stored, change, on_stored, r);
    kchange_send(admin, change);
}

static void on_reports(struct khealer_round *r)
{
    struct khealer *h = r->healer;
    kloop_cancel(h->rm->loop, &h->timer);
    if (is_in_charge(h)) {
        khealer_take_facts(r);
    }
    if (r->cluster.mode == KHEAL_OFF) {
        end_round(r, false);
        return;
    }
    r->task = (struct kstore_task){.op = KSTORE_RUN, .owner = r, .run = plan, .done = on_planned};
    kstore_put(h->rm->store, &r->task);
}

// ---- asking

static void *copy_array(struct arena *mem, const void *from, int32_t n, size_t size)
{
    void *to = arena_alloc(mem, (size_t)n * size);
    return n ? memcpy(to, from, (size_t)n * size) : to;
}

static void keep_response(struct khealer_ask *a, const struct describe_load_response *from)
{
    struct arena *mem = &a->round->mem;
    struct describe_load_response *to = &a->response;
    a->report = KHEAL_REPORTED;
    *to = *from;
    to->disks = copy_array(mem, from->disks, from->disks_n, sizeof(*from->disks));
    to->lags = copy_array(mem, from->lags, from->lags_n, sizeof(*from->lags));
    to->topics = copy_array(mem, from->topics, from->topics_n, sizeof(*from->topics));
    for (struct describe_load_topic *t = to->topics; t < to->topics + to->topics_n; t++) {
        t->name = arena_copy(mem, t->name);
        t->replicas = copy_array(mem, t->replicas, t->replicas_n, sizeof(*t->replicas));
    }
}

static void release(struct khealer_round *r)
{
    if (!--r->open_n) {
        on_reports(r);
    }
}

static void on_response(struct kpeers_call *call, const void *response)
{
    struct khealer_ask *a = (struct khealer_ask *)call;
    const struct describe_load_response *from = response;
    struct khealer_member *m = khealer_member_get(a->round->healer, a->id);
    a->is_open = false;
    if (from && !from->error_code) {
        keep_response(a, from);
        m->reported_epoch = m->watch.epoch;
    } else if (a->round->is_overdue && m->reported_epoch == m->watch.epoch) {
        a->report = KHEAL_LATE;
    }
    release(a->round);
}

static const void *make_request(struct arena *mem, struct kpeers_call *const *calls, int32_t n)
{
    (void)mem;
    must(n == 1); // a round asks each broker once
    return &((struct khealer_ask *)calls[0])->request;
}

static void ask(struct khealer_round *r, const struct khealer_member *m)
{
    static const struct kpeers_shared kind = {
        .use = KPEERS_LOAD, .key = KAPI_describe_load, .make = make_request};
    struct kreplicas *rm = r->healer->rm;
    struct khealer_ask *a = &r->asks[r->asks_n++];
    *a = (struct khealer_ask){
        .call.done = on_response,
        .round = r,
        .id = m->id,
        .request = {.disk_percent = (int8_t)rm->set->healing_disk_percent, .probes = m->is_slow}};
    if (m->id == rm->self) {
        struct describe_load_response own = kload_report(rm, &a->request, &r->mem);
        keep_response(a, &own);
    } else {
        a->is_open = true;
        r->open_n++;
        kpeers_share(rm->peers, m->id, &kind, &a->call);
    }
}

static void begin_round(struct khealer *h)
{
    struct khealer_round *r = h->round = mem_zalloc(sizeof(*r));
    r->healer = h;
    r->open_n = 1;
    r->asks = arena_alloc(&r->mem, h->members_n * sizeof(*r->asks));
    h->began = h->rm->env->now;
    for (const struct khealer_member *m = h->members; m < h->members + h->members_n; m++) {
        const struct kcluster_broker *b = kbrokers_find(h->rm->meta, m->id);
        if (m->watch.epoch >= 0 && b->is_reeve) {
            ask(r, m);
        }
    }
    kloop_after(h->rm->loop, &h->timer, h->rm->set->healing_interval_ms);
    release(r);
}

// During a round, the timer is the deadline of the reports.
static void on_timer(void *healer)
{
    struct khealer *h = healer;
    struct khealer_round *r = h->round;
    if (r) {
        r->is_overdue = true;
        r->open_n++;
        for (int32_t i = 0; i < r->asks_n; i++) {
            if (r->asks[i].is_open) {
                kpeers_disconnect(h->rm->peers, r->asks[i].id, KPEERS_LOAD);
            }
        }
        release(r);
    } else if (is_in_charge(h)) {
        begin_round(h);
    } else {
        khealer_forget_told(h);
    }
}

// ---- the metadata

// A user's reassignment may begin and end between two rounds. Only the controller's broker has
// rounds that end `has_lost_replicas`, so the others end it when the planner moves replicas there.
static void note_reassignment(struct khealer *h, const struct kcluster_topic *t, int32_t index)
{
    const struct kcluster_partition *p = &t->partitions[index];
    if ((!p->adding_n && !p->removing_n) || !h->rm->meta->ready) {
        return;
    }
    bool is_ours = khealer_is_stored_move(h->rm->meta, t, index);
    if (!is_ours) {
        h->memory.reassigned_at = mono_diff_ms(h->rm->env->now, (struct mono){0});
    }
    for (int32_t k = 0; k < p->removing_n + (is_ours ? p->adding_n : 0); k++) {
        struct khealer_member *m = khealer_member_get(
            h, k < p->removing_n ? p->removing[k] : p->adding[k - p->removing_n]);
        if (m) {
            m->watch.has_lost_replicas = !is_ours;
        }
    }
}

void khealer_on_metadata(struct khealer *h, const struct kmetadata_delta *d)
{
    if (d->brokers) {
        khealer_members_update(h);
    }
    for (int32_t i = 0; d->topic && i < d->topic->image->partitions_n; i++) {
        note_reassignment(h, d->topic->image, i);
    }
    for (int32_t i = 0; d->partitions.is_reassigned && i < d->partitions.n; i++) {
        note_reassignment(h, d->partitions.topic->image, d->partitions.indexes[i]);
    }
    if (d->topic || d->partitions.is_reassigned) {
        hasten_if_moved(h);
    }
    if (d->became_ready || d->controller) {
        h->began = h->round ? h->began : h->rm->env->now;
    }
    if (d->brokers || d->controller || d->settings || d->became_ready) {
        schedule(h, h->rm->set->healing_interval_ms);
    }
}

void khealer_init(struct khealer *h, struct kreplicas *rm)
{
    *h = (struct khealer){.rm = rm, .memory = KHEAL_NO_MEMORY};
    ktimer_init(&h->timer, on_timer, h);
}

void khealer_fini(struct khealer *h)
{
    if (h->round) {
        free_round(h);
    }
    khealer_forget_told(h);
    mem_free(h->members);
}

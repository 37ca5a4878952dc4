// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/contract.h"

#include "base/mem.h"

enum { OVERDUE_S = 10 };

static void fail(const struct contract *c, const char *what)
{
    report_fail(&c->truth->w->report, "the source of broker %d %s", c->id, what);
}

static bool has_seen(const struct contract *c, enum kcluster_update_type type)
{
    return c->seen & 1U << type;
}

// ---- changes and their results

static bool has_result(const struct contract *c, enum kcluster_change_type type)
{
    return type <= KCLUSTER_DELETE || type == KCLUSTER_PRODUCER_IDS || type == KCLUSTER_PROBE ||
           type == KCLUSTER_ALTER_PARTITION || type == KCLUSTER_SHUTDOWN || type == KCLUSTER_ASK ||
           type == KCLUSTER_ASSIGN_DIRS || (type == KCLUSTER_RESIGN && c->truth->w->kafka);
}

static void submit(void *ctx, struct kcluster_change *change)
{
    struct contract *c = ctx;
    if (has_result(c, change->type)) {
        mem_grow((void **)&c->awaited, &c->awaited_cap, c->awaited_n + 1, sizeof(*c->awaited));
        c->awaited[c->awaited_n++] =
            (struct awaited){change->id, change->type, c->truth->w->now_ns};
    }
    c->source.submit(c->source.ctx, change);
}

static bool is_busy(void *ctx)
{
    const struct contract *c = ctx;
    return c->source.is_busy && c->source.is_busy(c->source.ctx);
}

static void take_result(struct contract *c, uint64_t id)
{
    size_t i = 0;
    while (i < c->awaited_n && c->awaited[i].id != id) {
        i++;
    }
    if (i == c->awaited_n) {
        fail(c, "gives a result that nobody awaits");
    } else {
        memmove(&c->awaited[i], &c->awaited[i + 1], (--c->awaited_n - i) * sizeof(*c->awaited));
    }
}

bool contract_is_overdue(const struct contract *c, struct buf *why)
{
    bool is = c->awaited_n && c->truth->w->now_ns - c->awaited->since_ns > OVERDUE_S * SIM_S;
    if (is) {
        buf_fmt(why, "broker %d has no result for a change of type %d", c->id, c->awaited->type);
    }
    return is;
}

// ---- metadata

// The truth does not follow a topic that is being deleted.
static void check_topic(struct contract *c, const struct kcluster_update *u)
{
    const struct kcluster_topic *is = u->topic;
    int32_t end = u->indexes ? u->indexes[is->partitions_n - 1] + 1 : is->partitions_n;
    struct topic *t = truth_topic_of(c->truth, is);
    if (!has_seen(c, KCLUSTER_BROKERS) || !has_seen(c, KCLUSTER_FEATURES)) {
        fail(c, "gives a topic before the brokers and the features");
    }
    if (!t || end > t->partitions_n) {
        fail(c, "gives a topic or a partition that is not committed");
        return;
    }
    if (t->given[c->id].is && t->given[c->id].created != is->created) {
        fail(c, "gives a topic again as a new one");
    }
    t->given[c->id].is = true;
    t->given[c->id].created = is->created;
    for (int32_t k = 0; k < is->partitions_n && !t->deleted; k++) {
        const struct kcluster_partition *state = &is->partitions[k];
        int32_t i = u->indexes ? u->indexes[k] : k;
        struct partition *p = &t->partitions[i];
        if (state->version > p->version || state->leader_epoch > p->epoch ||
            (state->leader_epoch == p->epoch && state->leader != p->leader)) {
            fail(c, "gives a state that is not committed");
        } else if (state->version + 1 < t->given[c->id].states[i]) {
            fail(c, "goes back to an older state");
        }
        t->given[c->id].states[i] = state->version + 1;
    }
}

static void check_deletion(struct contract *c, struct slice name)
{
    for (struct topic *t = c->truth->topics; t; t = t->older) {
        if (slice_eq_str(name, t->name) && t->given[c->id].is && !t->deleted) {
            fail(c, "deletes a topic that exists");
        }
    }
}

void contract_on_update(struct contract *c, const struct kcluster_update *u)
{
    if (has_seen(c, KCLUSTER_LEFT)) {
        fail(c, "goes on after it has left");
    } else if ((u->type == KCLUSTER_READY || u->type == KCLUSTER_LOADED) && has_seen(c, u->type)) {
        fail(c, "begins twice");
    } else if ((u->type == KCLUSTER_LOADED && !has_seen(c, KCLUSTER_VERSIONS)) ||
               (u->type == KCLUSTER_READY && c->truth->w->kafka && !has_seen(c, KCLUSTER_LOADED))) {
        fail(c, "leaves out a step of its beginning");
    } else if (u->type == KCLUSTER_FEATURES && u->features.epoch < c->features_epoch) {
        fail(c, "lowers the epoch of the features");
    } else if (u->type == KCLUSTER_FEATURES) {
        c->features_epoch = u->features.epoch;
    } else if (u->type == KCLUSTER_RESULT) {
        take_result(c, u->change);
    } else if (u->type == KCLUSTER_TOPIC || u->type == KCLUSTER_PARTITIONS) {
        check_topic(c, u);
    } else if (u->type == KCLUSTER_TOPIC_DELETED) {
        check_deletion(c, u->topic->name);
    }
    c->seen |= 1U << u->type;
}

void contract_init(struct contract *c, struct truth *truth, int32_t id, struct kcluster_port *port)
{
    *c = (struct contract){.truth = truth, .id = id, .source = *port};
    *port = (struct kcluster_port){.submit = submit, .ctx = c, .is_busy = is_busy};
    for (struct topic *t = truth->topics; t; t = t->older) {
        t->given[id] = (struct given){0};
    }
}

void contract_fini(struct contract *c)
{
    mem_free(c->awaited);
    *c = (struct contract){0};
}

// SPDX-License-Identifier: Apache-2.0
//
// The two coordinators: their settings, and how each is run.
#include "broker/group/kgroup.h"
#include "broker/server/server.h"
#include "broker/txn/ktxn.h"

// ---- groups -------------------------------------------------------------------------------------

static void *new_group_core(const struct kbroker *b)
{
    const struct ksettings *set = b->set;
    struct kgroup_settings s = kgroup_settings_default();
    s.seed = b->env->seed;
    s.session_min_ms = (int32_t)set->group_session_min_ms;
    s.session_max_ms = (int32_t)set->group_session_max_ms;
    s.initial_delay_ms = (int32_t)set->group_initial_delay_ms;
    s.members_max = (int32_t)set->group_members_max;
    s.metadata_max = (int32_t)set->offset_metadata_max;
    s.retention_ms = set->offsets_retention_minutes * 60000;
    s.retention_check_ms = set->offsets_check_ms;
    return kgroup_new(&s);
}

static void step_groups(struct kcoordinator *c, struct kcoord_event *ev, struct kcoord_out *out)
{
    kgroup_step(c->core, ev, out);
}

static bool next_group_tick(const struct kcoordinator *c, struct mono *at)
{
    return kgroup_next(c->core, at);
}

static void log_for_groups(struct logger *log, const struct kaction *line)
{
    enum { WARNINGS_MAX = 20 }; // in a minute; clients repeat what has failed
    if (line->say.level == LOG_WARN) {
        log_some(log, LOG_WARN, WARNINGS_MAX, 0, "%s", line->say.text);
    } else {
        log_fmt(log, line->say.level, "%s", line->say.text);
    }
}

static const struct kcoordinator_ops group_ops = {.topic = KGROUPS_TOPIC,
                                                  .step = step_groups,
                                                  .next_tick = next_group_tick,
                                                  .log = log_for_groups};

// ---- transactions -------------------------------------------------------------------------------

static void *new_txn_core(const struct kbroker *b)
{
    struct ktxn_settings s = ktxn_settings_default();
    s.seed = b->env->seed;
    s.timeout_max_ms = (int32_t)b->set->txn_timeout_max_ms;
    s.expiration_ms = b->set->txn_id_expiration_ms;
    return ktxn_new(&s);
}

static void step_txns(struct kcoordinator *c, struct kcoord_event *ev, struct kcoord_out *out)
{
    struct kbroker *b = c->b;
    if (ev->type == KCOORD_UNLOAD) {
        kendings_cancel(b, ev->partition);
    }
    ev->fresh_id = ev->type == KCOORD_REQUEST ? kproducer_ids_next(b) : -1;
    ktxn_step(c->core, ev, out);
    if (out->took_id) {
        kproducer_ids_take(b);
    }
}

static bool next_txn_tick(const struct kcoordinator *c, struct mono *at)
{
    return ktxn_next(c->core, at);
}

static void log_for_txns(struct logger *log, const struct kaction *line)
{
    log_some(log, line->say.level, LOG_MANY, line->say.subject, "%s", line->say.text);
}

// A write that times out stays in the log without counting, and librdkafka ends when it then cannot
// abort. So a write outlasts a stalled follower, which leaves the ISR in the end.
static int32_t txn_write_timeout_ms(const struct kcoordinator *c, uint64_t write)
{
    return ktxn_write_timeout_ms(c->core, write);
}

static const struct kcoordinator_ops txn_ops = {.topic = KTXNS_TOPIC,
                                                .loads_committed = true,
                                                .step = step_txns,
                                                .next_tick = next_txn_tick,
                                                .log = log_for_txns,
                                                .write_timeout_ms = txn_write_timeout_ms};

// ---- both ---------------------------------------------------------------------------------------

void kcoordinators_init(struct kbroker *b)
{
    kcoordinator_init(b, &b->groups, &group_ops, new_group_core(b));
    kcoordinator_init(b, &b->txns, &txn_ops, new_txn_core(b));
    TAILQ_INIT(&b->endings.all);
    TAILQ_INIT(&b->endings.due);
}

void kcoordinators_fini(struct kbroker *b)
{
    must(TAILQ_EMPTY(&b->endings.all));
    kgroup_free(&(struct kgroup_coord *){b->groups.core});
    ktxn_free(&(struct ktxn_coord *){b->txns.core});
}

void kcoordinators_on_metadata(struct kbroker *b, const struct kmetadata_delta *d)
{
    if (d->removed_topic) {
        kcoordinator_step(&b->groups, (struct kcoord_event){.type = KCOORD_TOPIC_GONE,
                                                            .topic = d->removed_topic->is->name});
    }
}

void kcoordinators_run(struct kbroker *b)
{
    kcoordinator_run(&b->groups);
    kcoordinator_run(&b->txns); // a write that has failed can lead to markers
    kendings_run(b);
    kcoordinator_run(&b->txns); // and markers to a write
}

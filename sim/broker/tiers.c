// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/tiers.h"

#include <inttypes.h>

#include "broker/replication/backup/point.h"
#include "broker/server/parts.h"
#include "sim/broker/user.h"
#include "sim/store.h"

void tiers_begin(struct cluster *c)
{
    struct world *w = c->w;
    struct tiers *t = &c->tiers;
    if (!w->opt.tiered) {
        return;
    }
    c->tiers.store = store_new(w);
    copies_init(c);
    t->begins_late = world_chance(w, 1, 4) && c->has_storm;
    t->pauses = world_chance(w, 1, 4);
    t->drops = world_chance(w, 1, 4);
    t->has_outage = world_chance(w, 1, 4) || w->opt.plant == PLANT_NEEDS_STORE;
    t->retention_bytes = world_chance(w, 1, 2) ? 4096 << world_below(w, 3) : -1;
    t->retention_ms = world_chance(w, 1, 2) ? 4000 + (int64_t)world_below(w, 8000) : -1;
    bool has_backups = world_chance(w, 1, 2) || drill_kind_of(&w->opt) == FAULT_RESTORE;
    t->backup_ms = has_backups ? 2000 << world_below(w, 3) : -1;
    t->backup_retention_ms =
        world_chance(w, 1, 3) ? TIERS_DAY_MS : (int32_t)world_below(w, 4) * 5000;
    t->opts = world_chance(w, 1, 3);
    t->is_steady_tiered = !t->begins_late;
    if (w->opt.linked) { // the link copies the retention, and both clusters have the same stages
        t->retention_bytes = w->cluster->tiers.retention_bytes;
        t->retention_ms = w->cluster->tiers.retention_ms;
        t->has_outage = t->drops = t->pauses = false;
    }
    c->away_ns = world_chance(w, 1, 4) ? c->away_ns / 2 : 0; // the log would get too long
}

// ---- settings

static void put_store(struct buf *text, struct world *w)
{
    buf_fmt(text, STORE_SETTINGS "rsm.config.key.prefix=" TIERS_PREFIX "\n");
    buf_fmt(text, "rsm.config.chunk.size=%d\n", 1024 << world_below(w, 8));
    if (world_chance(w, 1, 5)) {
        buf_fmt(text, "rsm.config.compression.enabled=true\n");
    }
    if (world_chance(w, 1, 2)) {
        buf_fmt(text, "rsm.config.storage.s3.api.call.attempt.timeout=%d\n",
                2000 << world_below(w, 3));
    }
    if (world_chance(w, 1, 2)) {
        buf_fmt(text, "rsm.config.storage.s3.multipart.upload.part.size=%d\n",
                1024 << world_below(w, 3));
    }
    if (world_chance(w, 1, 4)) {
        buf_fmt(text, "rsm.config.upload.rate.limit.bytes.per.second=%d\n",
                65536 << world_below(w, 4));
    }
}

// Brokers differ, so that their segments overlap, and a follower's log may begin before or behind
// that of its leader.
void tiers_put_settings(struct cluster *c, struct buf *text)
{
    struct world *w = c->w;
    if (!w->opt.tiered) {
        return;
    }
    put_store(text, w);
    buf_fmt(text, "rlmm.config.remote.log.metadata.topic.num.partitions=2\n");
    buf_fmt(text, "rlmm.config.remote.log.metadata.topic.replication.factor=%d\n", c->replicas);
    buf_fmt(text, "rlmm.config.remote.log.metadata.topic.min.isr=%d\n", c->min_insync);
    buf_fmt(text, "remote.log.backup.max.lag.ms=%d\n",
            c->tiers.backup_ms * (w->opt.plant == PLANT_OLD_BACKUP ? 8 : 1));
    buf_fmt(text, "remote.log.backup.retention.ms=%d\n", c->tiers.backup_retention_ms);
    buf_fmt(text, "remote.log.manager.task.interval.ms=%d\n", 500 << world_below(w, 3));
    buf_fmt(text, "remote.list.offsets.request.timeout.ms=%d\n", BROKER_TIMEOUT_MS);
    buf_fmt(text, "remote.log.reader.threads=%d\n", 2 << world_below(w, 3));
    buf_fmt(text, "remote.log.manager.copier.thread.pool.size=%d\n", 1 << world_below(w, 4));
    buf_fmt(text, "follower.fetch.last.tiered.offset.enable=%s\n",
            world_chance(w, 1, 2) ? "true" : "false");
    buf_fmt(text, "log.local.retention.bytes=%d\n", world_chance(w, 1, 2) ? 1 : 4096);
    if (world_chance(w, 1, 2) || !c->has_storm) { // a drill writes too little to fill a segment
        buf_fmt(text, "log.local.retention.ms=%d\n", 500 << world_below(w, 4));
    }
}

int32_t tiers_topic_settings(const struct cluster *c, int topic, struct arena *mem,
                             struct create_topics_request_config v[TIERS_SETTINGS_MAX])
{
    const struct tiers *t = &c->tiers;
    if (!c->w->opt.tiered || (topic == STEADY && t->begins_late)) {
        return 0;
    }
    int64_t ms = c->w->opt.plant == PLANT_EARLY_RETENTION ? 4000 : t->retention_ms;
    v[0] = (struct create_topics_request_config){SLICE_LIT("remote.storage.enable"),
                                                 SLICE_LIT("true")};
    v[1] = (struct create_topics_request_config){
        SLICE_LIT("retention.bytes"), slice_str(arena_fmt(mem, "%" PRId64, t->retention_bytes))};
    v[2] = (struct create_topics_request_config){SLICE_LIT("retention.ms"),
                                                 slice_str(arena_fmt(mem, "%" PRId64, ms))};
    return topic == STEADY ? 1 : 3;
}

// ---- the administrator

enum { OF_TOPIC = 2, SET = 0, DELETE = 1 };

static void alter(struct user *u, int topic, struct incremental_alter_configs_request_config *v,
                  int32_t n)
{
    struct incremental_alter_configs_request_resource r = {OF_TOPIC, slice_str(topic_names[topic]),
                                                           v, n};
    user_ask(u, u->controller, KAPI_incremental_alter_configs, 1,
             &(struct incremental_alter_configs_request){&r, 1, false});
}

// Without copies, the local retention has to be the total one.
static void configure_steady(struct user *u, bool pauses)
{
    int8_t op = pauses ? SET : DELETE;
    struct incremental_alter_configs_request_config v[] = {
        {SLICE_LIT("remote.storage.enable"), SET, SLICE_LIT("true")},
        {SLICE_LIT("remote.log.copy.disable"), op, SLICE_LIT("true")},
        {SLICE_LIT("local.retention.bytes"), op, SLICE_LIT("-2")},
        {SLICE_LIT("local.retention.ms"), op, SLICE_LIT("-2")}};
    u->cluster->tiers.asks_pause = pauses;
    u->cluster->tiers.is_paused |= pauses;
    alter(u, STEADY, v, sizeof(v) / sizeof(*v));
}

// The request may reach a later topic with that name, so the excuse holds for the whole run.
static void configure_scratch(struct user *u, bool drops)
{
    struct incremental_alter_configs_request_config v[] = {
        {SLICE_LIT("remote.storage.enable"), SET, slice_str(drops ? "false" : "true")},
        {SLICE_LIT("remote.log.delete.on.disable"), SET, SLICE_LIT("true")}};
    u->cluster->truth.has_dropped |= drops;
    alter(u, SCRATCH, v, sizeof(v) / sizeof(*v));
}

static void opt(struct user *u, int topic, const char *choice)
{
    struct tiers *t = &u->cluster->tiers;
    struct incremental_alter_configs_request_config v = {SLICE_LIT("remote.log.backup.enable"), SET,
                                                         slice_str(choice)};
    t->is_opting = true;
    t->asks_opt_out = strcmp(choice, "false") == 0;
    t->may_have_opted_out |= topic == KEYED && t->asks_opt_out;
    alter(u, topic, &v, 1);
}

// The steady topic can only join, which matters before it is tiered.
static void opt_any(struct user *u)
{
    static const char *const choices[] = {"auto", "true", "false"};
    int topic = (int)world_below(u->w, TOPICS);
    opt(u, topic, choices[world_below(u->w, topic == STEADY ? 2 : 3)]);
}

bool tiers_configure(struct user *u)
{
    struct tiers *t = &u->cluster->tiers;
    t->is_opting = false;
    enum stage stage = u->cluster->stage;
    if (!u->w->opt.tiered || stage == STAGE_BEGIN) {
        return false;
    }
    bool is_unusual = !t->is_steady_tiered || t->is_paused;
    if (is_unusual && (stage != STAGE_STORM || world_chance(u->w, 1, 20))) {
        configure_steady(u, false);
    } else if (stage == STAGE_STORM && t->pauses && world_chance(u->w, 1, 20)) {
        configure_steady(u, true);
    } else if (stage == STAGE_STORM && t->drops && world_chance(u->w, 1, 10)) {
        configure_scratch(u, world_chance(u->w, 1, 2));
    } else if (stage == STAGE_STORM && t->opts && world_chance(u->w, 1, 8)) {
        opt_any(u);
    } else if (stage != STAGE_STORM && t->may_have_opted_out) {
        opt(u, KEYED, "auto");
    }
    return u->waiting;
}

void tiers_on_configured(struct user *u, const struct incremental_alter_configs_response *a)
{
    struct tiers *t = &u->cluster->tiers;
    const struct incremental_alter_configs_response_result *r = a->responses;
    if (user_retries(u, r->error_code) || r->error_code) {
        return;
    }
    if (t->is_opting && slice_eq_str(r->resource_name, topic_names[KEYED])) {
        t->may_have_opted_out = t->asks_opt_out;
    } else if (!t->is_opting && slice_eq_str(r->resource_name, topic_names[STEADY])) {
        t->is_steady_tiered = true;
        t->is_paused = t->asks_pause;
    }
}

// ---- the store

bool tiers_explain_error(const struct user *u)
{
    bool reads = u->key == KAPI_fetch || u->key == KAPI_share_fetch || u->key == KAPI_list_offsets;
    return reads && u->cluster->tiers.store && u->cluster->tiers.store->has_served_damage &&
           excuse(u->w, EXCUSE_DAMAGED_READ);
}

static void plant_deposed_leader(struct cluster *c)
{
    for (size_t i = 0; i < c->tiers.copies_n; i++) {
        const struct copy *x = &c->tiers.copies[i];
        struct arena mem = {0};
        if (x->state == KTIER_COPYING && x->leader_epoch < x->of->epoch) {
            s3_del(&c->tiers.store->s3, arena_fmt(&mem, "%s.log", x->name));
        }
        arena_fini(&mem);
    }
}

static void plant_lost_pack(struct s3 *s3)
{
    for (size_t i = s3->n; i-- > 0;) {
        if (strstr(s3->v[i].name, KPOINT_PACKS)) {
            s3_del(s3, s3->v[i].name);
        }
    }
}

static void note_times(struct cluster *c)
{
    for (int32_t id = 0; id < c->brokers_n; id++) {
        if (c->tiers.boots[id] != c->brokers[id].host->boots) {
            c->tiers.boots[id] = c->brokers[id].host->boots;
            c->tiers.skipped_ns[id] = c->w->now_ns;
        }
    }
    for (struct topic *t = c->truth.topics; t; t = t->older) {
        t->seen_ns = t->deleted ? t->seen_ns : c->w->now_ns;
    }
}

static bool is_reported(const struct cluster *c, const struct s3_object *o)
{
    bool is = false;
    for (int32_t id = 0; id < c->brokers_n; id++) {
        const struct kbroker *b = c->brokers[id].run.broker;
        const struct kleftovers *x = b ? &b->remote.leftovers : NULL;
        for (size_t i = 0; x && x->is_in_charge && i < x->found.n; i++) {
            is |= slice_has_prefix(slice_str(o->name), slice_str(x->found.v[i]->path));
        }
    }
    return is;
}

// Kafka's controllers keep no evidence of a deletion. So there only the brokers of its replicas
// know of it, until one of them has recorded it. If all miss it, the status must report that.
bool tiers_excuse_leftover(const struct cluster *c, const struct partition *p,
                           const struct s3_object *o)
{
    bool is_forgotten = c->w->opt.kraft && is_reported(c, o);
    for (int32_t id = 0; id < c->brokers_n; id++) {
        is_forgotten &= !(p->assigned & 1U << id) || c->tiers.skipped_ns[id] > p->topic->seen_ns;
    }
    return p->removed_ns ? o->note >= p->removed_ns && excuse(c->w, EXCUSE_LATE_OBJECT)
                         : is_forgotten && excuse(c->w, EXCUSE_FORGOTTEN_TOPIC);
}

void tiers_look(struct cluster *c)
{
    if (c->w->opt.tiered) {
        note_times(c);
        store_catch_up(c->tiers.store);
    }
    if (c->w->opt.plant == PLANT_DEPOSED_DELETES) {
        plant_deposed_leader(c);
    } else if (c->w->opt.plant == PLANT_LOST_PACK) {
        plant_lost_pack(&c->tiers.store->s3);
    }
}

bool tiers_follow_truth(const struct cluster *c, const struct partition *p)
{
    return !p->lost && c->stage != STAGE_DRILL &&
           !(p->cut.is && excuse(c->w, EXCUSE_REVERSED_TIER));
}

bool tiers_are_at_rest(const struct cluster *c, struct buf *why)
{
    return gaps_are_at_rest(c, why) && copies_are_at_rest(c, why) && backups_are_at_rest(c, why);
}

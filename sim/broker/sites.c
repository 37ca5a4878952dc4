// SPDX-License-Identifier: Apache-2.0
//
// A round has commands without faults, commands in a storm, and an audit. Before the audit:
// - each stored goal is reached, and no mirror is still being created, ended or cut;
// - a link that is not paused has all mirrors, and those that copy have caught up.
// A topic that a site has created always keeps its retention, unless that site's link sets one.
#include "sim/broker/sites.h"

#include <inttypes.h>

#include "base/mem.h"
#include "broker/operate/manage/topic_changes.h"
#include "broker/server/parts.h"
#include "sim/broker/pair.h"

enum {
    ROUNDS = SITE_TOPICS - 1,
    WATCH_MS = 100,
    PATIENCE_S = 100,
    STUCK_CUT_S = 10, // then the operator repeats the command
    SYNC_S = 4        // for several rounds of a link
};

static const char *const plain_names[SITE_TOPICS] = {"own", "t1", "t2", "t3", "t4"};
static const char *const prefixed_names[SITE_TOPICS] = {"own", SITES_PREFIX "t1", SITES_PREFIX "t2",
                                                        SITES_PREFIX "t3", SITES_PREFIX "t4"};

int place_topic_named(const struct place *p, struct slice name)
{
    int topic = 0;
    while (topic < SITE_TOPICS && !slice_eq_str(name, p->names[topic])) {
        topic++;
    }
    return topic;
}

// ---- what the brokers know

static const struct kmetadata *metadata_of(const struct broker *b)
{
    return host_runs(b->host) && b->started && b->run.broker->meta.ready ? &b->run.broker->meta
                                                                         : NULL;
}

static const struct ktopic *topic_in(const struct place *p, const struct kmetadata *meta, int topic)
{
    return meta ? ktopics_get(&meta->topics, slice_str(p->names[topic])) : NULL;
}

const struct kmetadata *place_metadata(const struct place *p)
{
    const struct kmetadata *meta = NULL;
    for (int32_t i = 0; !meta && i < p->cluster->brokers_n; i++) {
        meta = metadata_of(&p->cluster->brokers[i]);
    }
    return meta;
}

struct kmirror place_mirror(const struct place *p, int topic)
{
    struct kmirror newest = {0};
    for (int32_t i = 0; i < p->cluster->brokers_n; i++) {
        const struct kmetadata *meta = metadata_of(&p->cluster->brokers[i]);
        struct kmirror m = meta ? kmirror_of(meta, topic_in(p, meta, topic)) : newest;
        newest = m.since_ms > newest.since_ms ? m : newest;
    }
    return newest;
}

bool place_has(const struct place *p, int topic)
{
    return topic_in(p, place_metadata(p), topic);
}

bool place_admits(const struct place *p, int topic)
{
    enum kmirror_state state = place_mirror(p, topic).state;
    return place_has(p, topic) && (!state || state == KMIRROR_ENDED);
}

bool place_copies(const struct place *p, int topic)
{
    return place_mirror(p, topic).state == KMIRROR_COPYING &&
           !klink_conf_get(place_metadata(p), SITES_LINK).is_paused;
}

static void check_settings(const struct place *p, int topic)
{
    const struct sites *s = p->all;
    const struct ktopic *t = topic_in(p, place_metadata(p), topic);
    bool is_short = s->expires[topic] || (p->is_small && topic != OWN_TOPIC);
    bool is_kept = topic == OWN_TOPIC || s->origins[topic] == p || p->is_archive;
    if (t && is_kept && !is_short && t->conf.retention_ms == SHORT_RETENTION_MS) {
        report_fail(&s->w->report, "a topic has got the other site's retention: %s at %c",
                    p->names[topic], p->name);
    } else if (topic == OWN_TOPIC && place_mirror(p, topic).state) {
        report_fail(&s->w->report, "the own topic of %c has become a mirror", p->name);
    }
}

// ---- time

static void watch(struct sites *s)
{
    for (struct place *p = s->places; p < s->places + 2; p++) {
        holdings_watch(p);
        for (int topic = 0; topic < s->topics_n; topic++) {
            check_settings(p, topic);
        }
    }
}

// It ends earlier with the task, if there is one.
static void run_for(struct sites *s, int64_t ns, const struct ktask *t)
{
    struct world *w = s->w;
    int64_t until_ns = w->now_ns + ns, watched_ns = 0;
    while (w->now_ns < until_ns && !(t && t->is_done) && world_step(w)) {
        if (w->now_ns - watched_ns >= WATCH_MS * SIM_MS) {
            watched_ns = w->now_ns;
            watch(s);
        }
    }
}

void sites_pass(struct sites *s, int64_t ns)
{
    run_for(s, ns, NULL);
}

const void *place_call(struct place *p, struct kto to, int16_t key, const void *request,
                       int32_t patience_ms)
{
    struct kcall *call = ktask_send(shell_begin(&p->shell, &p->task), to, key, request);
    call->timeout_ms = 2 * patience_ms;
    call->is_repeatable = false;
    run_for(p->all, patience_ms * SIM_MS, &p->task);
    if (p->task.is_done) {
        return call->response;
    }
    ktask_fini(&p->task);
    host_down(p->shell.host, false);
    return NULL;
}

// ---- the end of a round

static int64_t find_end(const struct place *p, int topic, int32_t index)
{
    int64_t end = -1;
    for (int32_t i = 0; i < p->cluster->brokers_n; i++) {
        const struct broker *b = &p->cluster->brokers[i];
        for (const struct kreplica *r = metadata_of(b) ? TAILQ_FIRST(&b->run.broker->replicas.all)
                                                       : NULL;
             r; r = TAILQ_NEXT(r, link)) {
            if (r->topic == topic_in(p, metadata_of(b), topic) && r->index == index &&
                r->core.role == KPART_LEADER) {
                end = r->core.high_watermark;
            }
        }
    }
    return end;
}

static bool mirror_is_settled(const struct place *p, int topic, struct buf *why)
{
    enum kmirror_state state = place_mirror(p, topic).state;
    struct klink_conf conf = klink_conf_get(place_metadata(p), SITES_LINK);
    if (conf.entity && !conf.is_paused && !place_has(p, topic)) {
        buf_fmt(why, "%c has no mirror %s", p->name, p->names[topic]);
    } else if (state == KMIRROR_ENDING || state == KMIRROR_REWINDING) {
        buf_fmt(why, "the mirror %s at %c is %s", p->names[topic], p->name,
                kmirror_state_name(state));
    }
    for (int32_t i = 0; !why->n && place_copies(p, topic) && i < SITE_PARTITIONS; i++) {
        int64_t end = find_end(p, topic, i), source_end = find_end(p->other, topic, i);
        if (end < source_end) {
            buf_fmt(why, "the mirror %s-%d at %c ends at %" PRId64 ", and its source at %" PRId64,
                    p->names[topic], i, p->name, end, source_end);
        }
    }
    return !why->n;
}

static bool is_settled(struct place *p, struct buf *why)
{
    ktask_fini(&p->task); // the status ends the client of that task
    struct status status = shell_status(&p->shell);
    for (int32_t i = 0; i < p->cluster->brokers_n && !why->n; i++) {
        const struct broker *b = &p->cluster->brokers[i];
        if (!metadata_of(b) || b->host->stopping || b->host->paused_until_ns > p->all->w->now_ns) {
            buf_fmt(why, "broker %d of %c does not serve", i, p->name);
        }
    }
    if (why->n || !status.is_complete || !holdings_are_still(p)) {
        buf_fmt(why, "; %c says: %s", p->name, status.summary);
        return false;
    }
    struct arena mem = {0};
    struct klink_conf conf = klink_conf_get(place_metadata(p), SITES_LINK);
    struct kconfig goals = klink_conf_below(&conf, KLINK_GOAL, &mem);
    for (int topic = 0; topic < p->all->topics_n && mirror_is_settled(p, topic, why); topic++) {
    }
    if (!why->n && goals.own_n) {
        buf_fmt(why, "%c keeps the goal `%.*s` for %.*s", p->name, SLICE_ARG(goals.own->value),
                SLICE_ARG(goals.own->key));
    }
    arena_fini(&mem);
    return !why->n;
}

// It has to hold twice, because a link may find more work in its next round.
static void settle(struct sites *s)
{
    struct world *w = s->w;
    struct buf why = {0};
    int64_t began_ns = w->now_ns, repeated_ns = began_ns;
    for (int passed = 0; passed < 2 && !w->report.failed;) {
        buf_clear(&why);
        sites_pass(s, (passed ? SYNC_S : 1) * SIM_S);
        passed =
            is_settled(&s->places[0], &why) && is_settled(&s->places[1], &why) ? passed + 1 : 0;
        if (!passed && w->now_ns - began_ns > PATIENCE_S * SIM_S) {
            report_fail(&w->report, "%d s after the faults, %.*s", PATIENCE_S, SLICE_ARG(why));
        } else if (!passed && w->now_ns - repeated_ns > STUCK_CUT_S * SIM_S) {
            orders_repeat_cut(&s->places[0]);
            orders_repeat_cut(&s->places[1]);
            repeated_ns = w->now_ns;
        }
    }
    buf_fini(&why);
}

static void audit(struct sites *s)
{
    struct place *a = &s->places[0], *b = a->other;
    report_line(&s->w->report, "stage: audit");
    a->quiet_to_ns = b->quiet_to_ns = INT64_MAX;
    settle(s);
    holdings_audit(a);
    holdings_audit(b);
    holdings_compare(a);
    holdings_compare(b);
    rights_audit(a);
    rights_audit(b);
    a->quiet_to_ns = b->quiet_to_ns = 0;
}

// ---- rounds

static void create_topic(struct place *p, int topic)
{
    struct slice name = slice_str(p->names[topic]);
    struct kmanage_edit settings[] = {
        {SLICE_LIT("segment.ms"), SLICE_LIT("2000"), KMANAGE_SET},
        {SLICE_LIT("cleanup.policy"),
         slice_str(world_chance(p->all->w, 1, 5) ? "compact,delete" : "delete"), KMANAGE_SET},
        {SLICE_LIT("retention.ms"), SLICE_LIT(SHORT_RETENTION), KMANAGE_SET}};
    struct kmanage_topic_change op = {.names = &name,
                                      .names_n = 1,
                                      .partitions = SITE_PARTITIONS,
                                      .settings = settings,
                                      .settings_n = 2 + p->all->expires[topic]};
    shell_begin(&p->shell, &op.task);
    kmanage_create_topics_begin(&op);
    run_for(p->all, PATIENCE_S * SIM_S, &op.task);
    if (!place_has(p, topic)) {
        report_fail(&p->all->w->report, "%c does not create %s", p->name, p->names[topic]);
    }
    ktask_fini(&op.task);
}

static void add_topic(struct sites *s)
{
    int topic = s->topics_n++;
    s->origins[topic] =
        &s->places[topic > 1 && !s->places[1].has_prefix && world_chance(s->w, 1, 3)];
    s->expires[topic] = world_chance(s->w, 1, 4);
    create_topic(s->origins[topic], topic);
}

static void act_until(struct sites *s, int64_t until_ns)
{
    static void (*const chores[])(struct place *p) = {rights_grant,         rights_grant,
                                                      rights_revoke,        rights_revoke,
                                                      rights_commit_offset, holdings_trim};
    struct world *w = s->w;
    while (w->now_ns < until_ns && !w->report.failed) {
        for (uint64_t n = world_below(w, 4); n; n--) {
            struct place *p = &s->places[world_below(w, 2)];
            chores[world_below(w, sizeof(chores) / sizeof(*chores))](p);
        }
        sites_pass(s, faults_up_to(w, world_chance(w, 1, 2) ? 50 : 2500));
        orders_give_any(s);
    }
}

// The storm ends after a command, so its last faults are short.
static void run_round(struct sites *s)
{
    struct world *w = s->w;
    struct cluster *a = s->places[0].cluster, *b = s->places[1].cluster;
    add_topic(s);
    act_until(s, w->now_ns + w->opt.storm_s * SIM_S);
    report_line(&w->report, "stage: storm");
    w->phase = PHASE_STORM;
    a->stage_ns = b->stage_ns = w->now_ns;
    world_later(w, 0, (struct sched_event){.kind = SCHED_FAULT});
    act_until(s, cluster_storm_end_ns(a));
    w->phase = PHASE_CALM;
    cluster_heal(a);
    cluster_heal(b);
    audit(s);
}

static void init_place(struct sites *s, int index, struct cluster *c)
{
    struct place *p = &s->places[index];
    *p = (struct place){.all = s, .other = &s->places[!index], .cluster = c};
    p->name = (char)c->ledger.site;
    p->has_prefix = index && world_chance(s->w, 1, 4);
    p->names = p->has_prefix ? prefixed_names : plain_names;
    p->is_small = world_chance(s->w, index ? 5 : 1, 8);
    p->is_archive = !p->is_small && world_chance(s->w, index ? 4 : 1, 6);
    report_line(&s->w->report, "%c is %s", p->name,
                p->is_small     ? "small"
                : p->is_archive ? "an archive"
                                : "large");
    shell_init(&p->shell, c);
    shell_init(&p->clients, c);
    for (int topic = 0; topic < SITE_TOPICS; topic++) {
        p->topics[topic].offset = -1;
    }
}

void sites_run(struct cluster *first)
{
    struct world *w = first->w;
    struct sites *s = mem_zalloc(sizeof(*s));
    s->w = w;
    w->phase = PHASE_CALM;
    init_place(s, 0, first);
    init_place(s, 1, first->pair->second);
    s->pattern = !s->places[1].has_prefix && world_chance(w, 1, 5) ? ".*" : "t.*";
    settle(s);
    s->topics_n = OWN_TOPIC + 1;
    for (struct place *p = s->places; p < s->places + 2; p++) {
        create_topic(p, OWN_TOPIC);
        holdings_start_producers(p);
    }
    for (int round = 0; round < ROUNDS && !w->report.failed; round++) {
        run_round(s);
    }
    for (struct place *p = s->places; p < s->places + 2; p++) {
        holdings_fini(p);
        ktask_fini(&p->task);
        host_down(p->shell.host, false);
        host_down(p->clients.host, false);
        p->cluster->shell = NULL;
    }
    mem_free(s);
    w->phase = PHASE_OVER;
}

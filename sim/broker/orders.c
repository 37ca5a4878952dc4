// SPDX-License-Identifier: Apache-2.0
//
// The operator of both sites. Half of her commands fit the state of the links, so she gets far.
// The others are any command at any site. She may skip the dry run, decline its losses, forget to
// stop the producers, start them too early, interrupt a command, and repeat it.
#include <inttypes.h>

#include "broker/replication/link/alter.h"
#include "sim/broker/pair.h"
#include "sim/broker/sites.h"

enum {
    PATIENCE_MS = 15000,
    CHECKS_S = 13, // the longest that a promotion takes without faults
    LATE_S = 30    // with faults, all brokers know the effect of a request by then
};

struct order {
    struct place *at;
    enum klink_action action;
    int topic; // SITE_TOPICS: it names none
    bool is_careful;
};

static const char *const action_names[] = {"create",   "alter",   "pause",  "resume", "promote",
                                           "failover", "reverse", "delete", "restore"};

static bool cuts(const struct order *o)
{
    return o->action == KLINK_REVERSE || o->action == KLINK_RESTORE;
}

static bool ends(const struct order *o)
{
    return o->action == KLINK_PROMOTE || o->action == KLINK_FAILOVER;
}

static bool concerns(const struct order *o, int topic)
{
    return o->topic == SITE_TOPICS || o->topic == topic;
}

// ---- requests

static void define(const struct order *o, struct alter_link_request *q, struct arena *mem)
{
    const struct place *p = o->at;
    struct world *w = p->all->w;
    if (o->action == KLINK_ALTER) {
        q->rate = world_chance(w, 1, 2) ? 0 : 4096;
    }
    if (o->action != KLINK_ALTER || world_chance(w, 1, 2)) {
        q->client = pair_client_of(p->other->cluster, mem);
        q->from = SLICE_LIT("the other site");
    }
    if (o->action == KLINK_CREATE) { // a reversal has to inherit these
        q->topics = slice_str(p->all->pattern);
        q->prefix = p->has_prefix ? SLICE_LIT(SITES_PREFIX) : SLICE_NULL;
        q->copies_acls = true;
    }
    q->is_archive = p->is_archive ? 1 : -1;
    q->settings = arena_alloc(mem, sizeof(*q->settings));
    *q->settings = (struct link_setting){SLICE_LIT("retention.ms"), SLICE_LIT(SHORT_RETENTION)};
    q->settings_n = p->is_small;
}

static struct alter_link_request *make_request(const struct order *o, struct arena *mem)
{
    struct alter_link_request *q = kmsg_make(mem, &kmsg_alter_link_request, 1);
    q->name = SITES_LINK;
    q->action = (int8_t)o->action;
    q->client = q->from = q->topics = q->groups = SLICE_NULL;
    if (o->action == KLINK_CREATE || o->action == KLINK_ALTER || o->action == KLINK_REVERSE) {
        define(o, q, mem);
    }
    if (o->topic < SITE_TOPICS) {
        q->only = arena_alloc(mem, sizeof(*q->only));
        q->only[q->only_n++] = slice_str(o->at->names[o->topic]);
    }
    return q;
}

static const struct alter_link_response *send(const struct order *o,
                                              const struct alter_link_request *q)
{
    struct world *w = o->at->all->w;
    bool interrupts = !o->is_careful && world_chance(w, 1, 6);
    int32_t ms = !interrupts             ? PATIENCE_MS
                 : world_chance(w, 1, 2) ? 1 + (int32_t)world_below(w, 30)
                                         : KALTERATION_STILL_MS + (int32_t)world_below(w, 100);
    report_line(&w->report, "operator at %c: link %s %s%s%s", o->at->name, action_names[o->action],
                o->topic < SITE_TOPICS ? o->at->names[o->topic] : "",
                q->action & KLINK_DRY_RUN ? " --dry-run" : "",
                q->accepted ? " --accept-losses" : "");
    const struct alter_link_response *a = place_call(o->at, kto_any(), KAPI_alter_link, q, ms);
    report_line(&w->report, "operator at %c: %s %.*s", o->at->name,
                a ? kerr_name(a->error_code) : "no response",
                SLICE_ARG(a ? a->error_message : SLICE_NULL));
    for (int32_t i = 0; a && i < a->losses_n; i++) {
        report_line(&w->report, "operator at %c: loss: %.*s", o->at->name,
                    SLICE_ARG(a->losses[i].text));
    }
    w->fig.commands += a && !a->error_code && !(q->action & KLINK_DRY_RUN);
    return a;
}

// ---- what a command allows, and what it promises

// Returns the topics that the losses concern.
static unsigned accept(const struct order *o, const struct alter_link_response *a)
{
    unsigned topics = 0;
    for (const struct link_loss *x = a->losses; x < a->losses + a->losses_n; x++) {
        if (x->kind == KLINK_LOSS_CUT) {
            holdings_on_cut(o->at, x, o->at->all->records_n);
        }
        rights_on_loss(o->at, x);
        bool is_of_records = x->kind != KLINK_LOSS_GROUP && x->kind != KLINK_LOSS_ACL;
        topics |= x->kind == KLINK_LOSS_UNKNOWN ? ~0U
                  : is_of_records               ? 1U << place_topic_named(o->at, x->name)
                                                : 0;
    }
    return topics;
}

// A promotion promises nothing for a mirror that an earlier command may end.
static unsigned find_promised(const struct order *o)
{
    const struct place *p = o->at;
    unsigned topics = 0;
    for (int topic = 0; o->action == KLINK_PROMOTE && topic < p->all->topics_n; topic++) {
        bool is_open = place_mirror(p, topic).state == KMIRROR_COPYING &&
                       p->all->w->now_ns > p->topics[topic].may_end_ns;
        topics |= is_open && concerns(o, topic) ? 1U << topic : 0;
    }
    return topics;
}

static bool is_refusal(const struct alter_link_response *a)
{
    return a && (a->error_code == KERR_INVALID_REQUEST || a->error_code == KERR_POLICY_VIOLATION ||
                 a->error_code == KERR_RESOURCE_NOT_FOUND);
}

static void carry_out(const struct order *o, const struct alter_link_request *q, unsigned lossy)
{
    struct place *p = o->at;
    struct world *w = p->all->w;
    unsigned promised = find_promised(o) & ~lossy;
    size_t held[SITE_TOPICS][SITE_PARTITIONS];
    for (int i = 0; i < SITE_TOPICS * SITE_PARTITIONS; i++) {
        held[i / SITE_PARTITIONS][i % SITE_PARTITIONS] =
            p->other->topics[i / SITE_PARTITIONS].partitions[i % SITE_PARTITIONS].n;
    }
    const struct alter_link_response *a = send(o, q);
    if (o->action == KLINK_DELETE && !is_refusal(a)) {
        rights_on_deletion(p->all);
    }
    int64_t late_ns = w->now_ns + (w->phase == PHASE_STORM ? LATE_S : a ? 0 : CHECKS_S) * SIM_S;
    for (int topic = 0; topic < p->all->topics_n && !is_refusal(a); topic++) {
        struct place_topic *t = &p->topics[topic];
        if (ends(o) && concerns(o, topic) && late_ns > t->may_end_ns) {
            t->may_end_ns = late_ns;
        }
        t->is_rewound |= cuts(o) && concerns(o, topic) && topic != OWN_TOPIC;
        if (a && !a->error_code && promised & 1U << topic) {
            w->fig.promotions++;
            rights_on_promotion(p, topic);
            for (int32_t i = 0; i < SITE_PARTITIONS; i++) {
                holdings_on_promotion(p, topic, i, held[topic][i]);
            }
        }
    }
}

static void give(const struct order *o)
{
    struct world *w = o->at->all->w;
    struct arena mem = {0};
    struct alter_link_request *q = make_request(o, &mem);
    struct place *writing = cuts(o) ? o->at : o->at->other;
    int64_t quiet_to_ns = writing->quiet_to_ns;
    bool stops = (cuts(o) || o->action == KLINK_PROMOTE) && world_chance(w, 7, 8);
    unsigned lossy = 0;
    if (stops) {
        writing->quiet_to_ns = INT64_MAX;
        sites_pass(o->at->all, faults_up_to(w, 300));
    }
    if ((cuts(o) || ends(o)) && (o->is_careful || world_chance(w, 7, 8))) {
        q->action += KLINK_DRY_RUN;
        const struct alter_link_response *a = send(o, q);
        q->action -= KLINK_DRY_RUN;
        if (a && !a->error_code && (o->is_careful || world_chance(w, 7, 8))) {
            q->accepted = a->digest;
            lossy = accept(o, a);
        }
    }
    if (stops && !o->is_careful && world_chance(w, 1, 2)) { // at about the end of the checks
        writing->quiet_to_ns =
            w->now_ns + (KALTERATION_STILL_MS + 20) * SIM_MS + faults_up_to(w, 40);
    }
    do {
        carry_out(o, q, lossy);
    } while (!o->is_careful && world_chance(w, 1, 6));
    writing->quiet_to_ns = quiet_to_ns;
    arena_fini(&mem);
}

// ---- her choice

static bool has_mirror(const struct place *p, enum kmirror_state state)
{
    bool has = false;
    for (int topic = 0; topic < p->all->topics_n; topic++) {
        has |= place_mirror(p, topic).state == state;
    }
    return has;
}

static bool fits(const struct order *o)
{
    const struct kmetadata *meta = place_metadata(o->at);
    struct klink_conf conf = meta ? klink_conf_get(meta, SITES_LINK) : (struct klink_conf){0};
    bool copies = has_mirror(o->at, KMIRROR_COPYING);
    switch (o->action) {
    case KLINK_CREATE:
        return !conf.entity && !o->at->other->has_prefix;
    case KLINK_DELETE: // it keeps a reversal from taking the other site's prefix
        return conf.entity && o->at->other->has_prefix && !conf.source_prefix.n;
    case KLINK_RESUME:
        return has_mirror(o->at, KMIRROR_STOPPED) || (conf.is_paused && copies);
    case KLINK_PROMOTE:
        return copies && !conf.is_paused;
    case KLINK_FAILOVER:
        return copies || has_mirror(o->at, KMIRROR_STOPPED);
    case KLINK_REVERSE:
        return has_mirror(o->at->other, KMIRROR_ENDED) && !copies;
    case KLINK_RESTORE:
        return has_mirror(o->at, KMIRROR_ENDED) && !has_mirror(o->at->other, KMIRROR_COPYING);
    default:
        return false;
    }
}

void orders_give_any(struct sites *s)
{
    enum { TRIES = 50 };
    static const enum klink_action actions[] = {
        KLINK_CREATE,  KLINK_ALTER,   KLINK_PAUSE,   KLINK_RESUME,   KLINK_RESUME,  KLINK_PROMOTE,
        KLINK_PROMOTE, KLINK_PROMOTE, KLINK_PROMOTE, KLINK_FAILOVER, KLINK_REVERSE, KLINK_REVERSE,
        KLINK_REVERSE, KLINK_RESTORE, KLINK_RESTORE, KLINK_DELETE};
    struct world *w = s->w;
    struct order o;
    int tries = world_chance(w, 1, 2) ? TRIES : 1;
    do {
        o = (struct order){.at = &s->places[world_below(w, 2)],
                           .action = actions[world_below(w, sizeof(actions) / sizeof(*actions))],
                           .topic = SITE_TOPICS};
    } while (--tries && !fits(&o));
    if ((cuts(&o) || ends(&o) || o.action == KLINK_RESUME) && world_chance(w, 1, 3)) {
        o.topic = (int)world_below(w, (uint64_t)s->topics_n);
    }
    give(&o);
}

void orders_repeat_cut(struct place *p)
{
    for (int topic = 0; topic < p->all->topics_n; topic++) {
        if (place_mirror(p, topic).state == KMIRROR_REWINDING) {
            give(&(struct order){p, KLINK_RESTORE, topic, .is_careful = true});
        }
    }
}

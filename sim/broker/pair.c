// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/pair.h"

#include <stdio.h>

#include "broker/metadata/links.h"

void pair_init(struct pair *pair, struct cluster *first, struct cluster *second)
{
    const struct options *o = &first->w->opt;
    *pair = (struct pair){.second = second,
                          .source = first,
                          .target = second,
                          .compacts = o->seed % 11 < 3,
                          .promotes = o->seed % 2 || o->plant == PLANT_HASTY_PROMOTION,
                          .rounds_left = 1 + (int)(o->seed / 2 % 4)};
    first->pair = second->pair = pair;
}

struct site *pair_site(const struct cluster *c)
{
    return &c->pair->sites[c == c->pair->second];
}

// ---- the users

static bool is_producer(const struct user *u)
{
    return u->role == &plain_producer_role || u->role == &producer_role ||
           u->role == &transactor_role;
}

// In a storm the producers also try the cluster that is a mirror, or is about to become one.
bool pair_lets_work(const struct pair *pair, const struct user *u)
{
    const struct cluster *c = u->cluster;
    const struct site *site = pair_site(c);
    if (c == pair->source) {
        return !site->is_quiet;
    }
    if (!truth_topic(&c->truth, topic_names[STEADY]) ||
        !truth_topic(&c->truth, topic_names[SCRATCH])) {
        return false; // the administrator would create them
    }
    return u->role == &admin_role || (pair->round == ROUND_END && !mirrors_exist(c)) ||
           (is_producer(u) && c->stage == STAGE_STORM && !site->is_quiet);
}

// The brokers learn of the end of a mirror one after the other.
bool pair_explains_error(const struct cluster *c, int16_t error)
{
    return c->pair && c == c->pair->target && (error == KERR_POLICY_VIOLATION || mirrors_exist(c));
}

static bool has_open_transaction(const struct cluster *c)
{
    const struct topic *t = truth_topic(&c->truth, topic_names[STEADY]);
    bool has = false;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        has |= t->partitions[i].stable < t->partitions[i].end;
    }
    return has;
}

// A transaction that is left open delays the promotion until it has timed out.
void pair_look(struct pair *pair)
{
    struct site *site = pair_site(pair->source);
    if (pair->round == ROUND_END && pair->promotes && !site->is_quiet) {
        if (pair->source->w->opt.plant == PLANT_HASTY_PROMOTION) { // it shows only with a lag
            pair_strike(pair, 10 * SIM_S);
        }
        site->is_quiet =
            world_chance(pair->source->w, 1, has_open_transaction(pair->source) ? 60 : 6);
    }
}

// ---- the rounds

// A topic that has grown since the end of its mirror is not reversed.
static void change_places(struct pair *pair)
{
    struct cluster *c = pair->source;
    struct site *site = pair_site(c);
    pair->source = pair->target;
    pair->target = c;
    pair->promotes = world_chance(c->w, 1, 2);
    pair_site(pair->source)->is_quiet = false;
    site->is_quiet &= world_chance(c->w, 1, 2);
    for (int i = 0; i < MIRRORED_TOPICS; i++) {
        site->mirrors[i].may_stay =
            pair_site(pair->source)->mirrors[i].state != KMIRROR_ENDED ||
            truth_topic(&c->truth, topic_names[i])->partitions_n >
                truth_topic(&pair->source->truth, topic_names[i])->partitions_n;
    }
    for (size_t i = 0; i < c->users_n; i++) {
        c->users[i]->restarts |= !is_producer(c->users[i]);
    }
}

void pair_next_round(struct pair *pair)
{
    pair->rounds_left--;
    pair->has_asked = pair->is_answered = false;
    pair->round = pair->round == ROUND_END ? ROUND_REVERSE : ROUND_END;
    if (pair->round == ROUND_REVERSE) {
        change_places(pair);
    }
}

bool pair_is_done(struct pair *pair, struct buf *why)
{
    enum stage stage = pair->source->stage;
    if (stage < STAGE_CALM || stage == STAGE_STOP) {
        return true;
    }
    if (pair->round != ROUND_END) {
        return mirrors_have_caught_up(pair, why);
    }
    if (mirrors_exist(pair->target)) {
        buf_fmt(why, "the mirrors have not ended");
    }
    return !why->n;
}

void pair_strike(struct pair *pair, int64_t for_ns)
{
    struct world *w = pair->source->w;
    uint64_t ways = world_below(w, 3);
    for (uint32_t a = 0; a < pair->second->first_host; a++) {
        for (uint32_t b = pair->second->first_host; b < w->faults.targets_n; b++) {
            net_block(w, a, b, ways != 0);
            net_block(w, b, a, ways != 1);
        }
    }
    faults_end_later(w, FAULT_SPLIT, ++w->faults.paths_gen, for_ns);
}

// ---- the operator, who has a host at each cluster

struct linker {
    struct user user;
    int8_t action;  // of the last request
    int8_t checked; // the action whose dry run has succeeded last
    int64_t digest; // of its losses, which she accepts
};

struct slice pair_client_of(const struct cluster *source, struct arena *mem)
{
    const char *text = "bootstrap.servers=";
    for (const struct broker *b = source->brokers; b < source->brokers + source->brokers_n; b++) {
        text = arena_fmt(mem, "%s%sh%u:%d", text, b->id ? "," : "", b->host->index, b->port);
    }
    return slice_str(text);
}

static void ask(struct user *u, enum klink_action action)
{
    struct linker *l = (struct linker *)u;
    struct alter_link_request *q = kmsg_make(&u->mem, &kmsg_alter_link_request, 1);
    bool checks = (action == KLINK_PROMOTE || action == KLINK_REVERSE) && l->checked != (int)action;
    bool creates = action == KLINK_CREATE, connects = creates || action == KLINK_REVERSE;
    q->name = SLICE_LIT("link");
    q->action = l->action = (int8_t)(action + (checks ? KLINK_DRY_RUN : 0));
    q->accepted = l->digest;
    q->client = connects ? pair_client_of(u->cluster->pair->source, &u->mem) : SLICE_NULL;
    q->from = connects ? SLICE_LIT("the other cluster") : SLICE_NULL;
    q->topics = creates ? SLICE_LIT("steady|scratch") : SLICE_NULL;
    q->groups = creates ? SLICE_LIT(PAIR_GROUP) : SLICE_NULL;
    struct link_setting tiered = {SLICE_LIT("remote.storage.enable"), SLICE_LIT("true")};
    if (creates && u->w->opt.tiered && !u->cluster->tiers.begins_late) {
        q->settings = &tiered;
        q->settings_n = 1;
    }
    user_ask(u, (int32_t)world_below(u->w, (uint64_t)u->cluster->brokers_n), KAPI_alter_link, 0, q);
}

static bool source_is_silent(const struct pair *pair)
{
    bool is = pair_site(pair->source)->is_quiet;
    for (size_t i = 0; i < pair->source->users_n; i++) {
        is &= !pair->source->users[i]->waiting;
    }
    return is;
}

// She waits for a random time, and repeats a command until she sees its effect. If a cluster has
// lost records, a promotion may be impossible.
static void begin_round(struct user *u)
{
    struct pair *pair = u->cluster->pair;
    pair->promotes &= !pair->source->truth.has_losses && !pair->target->truth.has_losses;
    if (u->cluster == pair->source ||
        (pair->round == ROUND_END ? !mirrors_exist(u->cluster) : pair->is_answered)) {
        user_succeed(u);
    } else if (pair->round == ROUND_COPY) {
        ask(u, KLINK_CREATE);
    } else if (pair->round == ROUND_REVERSE) {
        pair->has_asked |= world_chance(u->w, 1, 10);
        if (pair->has_asked) {
            ask(u, KLINK_REVERSE);
        }
    } else if (pair->promotes ? source_is_silent(pair)
                              : pair->has_asked || world_chance(u->w, 1, 10)) {
        bool hurries = u->w->opt.plant == PLANT_HASTY_PROMOTION;
        pair->has_asked = true;
        ask(u, pair->promotes && !hurries ? KLINK_PROMOTE : KLINK_FAILOVER);
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    const struct alter_link_response *a = answer;
    struct pair *pair = u->cluster->pair;
    struct linker *l = (struct linker *)u;
    (void)key;
    snprintf(u->trouble, sizeof(u->trouble), "%.*s", SLICE_ARG(a->error_message));
    report_line(&u->w->report, "%s: broker %d responds to action %d with %s %.*s", u->name,
                u->broker, l->action, kerr_name(a->error_code), SLICE_ARG(a->error_message));
    if (l->action & KLINK_DRY_RUN) {
        l->checked = a->error_code ? 0 : (int8_t)(l->action - KLINK_DRY_RUN);
        l->digest = a->digest;
        return;
    }
    l->checked = !a->error_code || a->error_code == KERR_POLICY_VIOLATION ? 0 : l->checked;
    pair->is_answered |= !a->error_code || a->error_code == KERR_DUPLICATE_RESOURCE;
}

const struct role linker_role = {"operator", sizeof(struct linker), 400,
                                 true,       begin_round,           on_answer};

// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/pair.h"

#include <stdio.h>

#include "broker/metadata/links.h"

// ---- the users

bool pair_lets_work(const struct pair *pair, const struct user *u)
{
    if (u->cluster == pair->source) {
        return !pair->is_quiet;
    }
    if (u->role == &admin_role) { // it would create the topics
        return pair->mirrors[STEADY].state > KMIRROR_CREATING &&
               pair->mirrors[SCRATCH].state > KMIRROR_CREATING &&
               truth_topic(&u->cluster->truth, topic_names[STEADY]) &&
               truth_topic(&u->cluster->truth, topic_names[SCRATCH]);
    }
    return pair->mirrors[STEADY].state == KMIRROR_ENDED;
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
    if (pair->round == ROUND_END && pair->promotes && !pair->is_quiet) {
        if (pair->source->w->opt.plant == PLANT_HASTY_PROMOTION) { // it shows only with a lag
            pair_strike(pair, 10 * SIM_S);
        }
        pair->is_quiet =
            world_chance(pair->source->w, 1, has_open_transaction(pair->source) ? 60 : 6);
    }
}

// ---- the rounds

void pair_next_round(struct pair *pair)
{
    if (++pair->round == ROUND_REVERSE) {
        reversal_begin(pair);
    }
}

bool pair_is_done(struct pair *pair, struct buf *why)
{
    enum stage stage = pair->source->stage;
    if (stage < STAGE_CALM || stage == STAGE_STOP) {
        return true;
    }
    if (pair->round == ROUND_END && !mirrors_have_ended(pair)) {
        buf_fmt(why, "the mirrors have not ended");
    }
    return pair->round == ROUND_COPY  ? mirrors_have_caught_up(pair, why)
           : pair->round == ROUND_END ? !why->n
                                      : reversal_is_done(pair, why);
}

void pair_strike(struct pair *pair, int64_t for_ns)
{
    struct world *w = pair->source->w;
    uint64_t ways = world_below(w, 3);
    for (uint32_t a = 0; a < pair->target->first_host; a++) {
        for (uint32_t b = pair->target->first_host; b < w->faults.targets_n; b++) {
            net_block(w, a, b, ways != 0);
            net_block(w, b, a, ways != 1);
        }
    }
    faults_end_later(w, FAULT_SPLIT, ++w->faults.paths_gen, for_ns);
}

// ---- the operator, who has a host at each cluster

struct linker {
    struct user user;
    int8_t action; // of the last request
};

static struct slice client_of(const struct cluster *source, struct arena *mem)
{
    const char *text = "bootstrap.servers=";
    for (const struct broker *b = source->brokers; b < source->brokers + source->brokers_n; b++) {
        text = arena_fmt(mem, "%s%sh%u:%d", text, b->id ? "," : "", b->host->index, b->port);
    }
    return slice_str(text);
}

static void ask(struct user *u, enum klink_action action)
{
    struct alter_link_request *q = kmsg_make(&u->mem, &kmsg_alter_link_request, 1);
    const struct pair *pair = u->cluster->pair;
    const struct cluster *other = u->cluster == pair->source ? pair->target : pair->source;
    bool creates = action == KLINK_CREATE, connects = creates || action == KLINK_REVERSE;
    q->name = SLICE_LIT("link");
    q->action = ((struct linker *)u)->action = (int8_t)action;
    q->client = connects ? client_of(other, &u->mem) : SLICE_NULL;
    q->from = connects ? SLICE_LIT("the other cluster") : SLICE_NULL;
    q->topics = creates ? SLICE_LIT("steady|scratch") : SLICE_NULL;
    q->groups = creates ? SLICE_LIT(PAIR_GROUP) : SLICE_NULL;
    user_ask(u, (int32_t)world_below(u->w, (uint64_t)u->cluster->brokers_n), KAPI_alter_link, 0, q);
}

static bool source_is_silent(const struct pair *pair)
{
    bool is = pair->is_quiet;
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
    pair->promotes &= !pair->source->truth.lost && !pair->target->truth.lost;
    if (u->cluster == pair->source && pair->round == ROUND_REVERSE && !pair->is_reversed &&
        world_chance(u->w, 1, 15)) {
        ask(u, KLINK_REVERSE);
    } else if (u->cluster == pair->target && !pair->is_linked) {
        ask(u, KLINK_CREATE);
    } else if (u->cluster == pair->source || pair->round != ROUND_END || mirrors_have_ended(pair)) {
        user_succeed(u);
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
    (void)key;
    snprintf(u->trouble, sizeof(u->trouble), "%.*s", SLICE_ARG(a->error_message));
    report_line(&u->w->report, "%s: broker %d responds to action %d with %s %.*s", u->name,
                u->broker, ((struct linker *)u)->action, kerr_name(a->error_code),
                SLICE_ARG(a->error_message));
    pair->is_linked |= !a->error_code || a->error_code == KERR_DUPLICATE_RESOURCE;
    pair->is_reversed |= !a->error_code && u->cluster == pair->source;
}

const struct role linker_role = {"operator", sizeof(struct linker), 400,
                                 true,       begin_round,           on_answer};

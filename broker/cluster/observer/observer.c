// SPDX-License-Identifier: Apache-2.0
#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "broker/cluster/observer/parts.h"

enum { LOG_TICK_MS = 10000, FAILURE_MAX = 1024 };

// ---- to the broker

bool kobserver_is_active(const struct kobserver *ob)
{
    return ob->has_joined && ob->membership.life.state != KLIFE_ENDED;
}

void kobserver_post(struct kobserver *ob, struct kcluster_update *update)
{
    if (ob->has_joined && !ob->has_left) {
        ob->application.env->ops->post(ob->application.env, &update->job);
    } else {
        kcluster_update_free(&update);
    }
}

void kobserver_post_session(struct kobserver *ob, enum kcluster_session state)
{
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_SESSION);
    u->number = state;
    kobserver_post(ob, u);
}

struct kcluster_update *kobserver_result(const struct kcluster_change *change, int16_t error)
{
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_RESULT);
    u->change = change->id;
    u->error = error;
    u->text = slice_str(error ? kerr_name(error) : "");
    return u;
}

static void end(struct kobserver *ob)
{
    kmembership_step(ob, (struct klife_event){.type = KLIFE_END});
    struct kpeer *p;
    LIST_FOREACH (p, &ob->peers.all, link) {
        kpeer_abort(p);
    }
}

void kobserver_fail(struct kobserver *ob, const char *format, ...)
{
    char text[FAILURE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_FAILED);
    u->text = arena_copy(&u->mem, slice_str(text));
    kobserver_post(ob, u);
    end(ob);
}

bool kobserver_passes(int16_t error)
{
    return error == KERR_NOT_CONTROLLER || error == KERR_REQUEST_TIMED_OUT ||
           error == KERR_NOT_LEADER_OR_FOLLOWER || error == KERR_FENCED_LEADER_EPOCH ||
           error == KERR_UNKNOWN_LEADER_EPOCH || error == KERR_BROKER_NOT_AVAILABLE ||
           error == KERR_SNAPSHOT_NOT_FOUND;
}

void kobserver_complain(struct kuplink *l, const char *request, int16_t error)
{
    if (!kobserver_passes(error)) {
        log_some(&l->ob->log, LOG_WARN, LOG_ONE, hash_bytes((uint64_t)error, slice_str(request)),
                 "the controller at %s:%u answers %s with %s%s", l->to.host, l->to.port, request,
                 kerr_name(error),
                 error == KERR_CLUSTER_AUTHORIZATION_FAILED
                     ? "; this broker's principal needs ClusterAction on the cluster"
                     : "");
    }
}

// ---- from the broker

void kerrand_free(struct kerrand **e)
{
    kcluster_change_free(&(*e)->change);
    mem_free(*e);
    *e = NULL;
}

static void submit(void *observer, struct kcluster_change *change)
{
    struct kobserver *ob = observer;
    struct kerrand *e = mem_alloc(sizeof(*e));
    *e = (struct kerrand){.job.owner = ob, .change = change};
    ob->env->ops->post(ob->env, &e->job);
}

// Takes the change out of the errand, to keep it in the place of an earlier one.
static void keep(struct kerrand *e, struct kcluster_change **place)
{
    kcluster_change_free(place);
    *place = e->change;
    e->change = NULL;
}

static void on_errand(struct kobserver *ob, struct kerrand *e)
{
    switch (e->change->type) {
    case KCLUSTER_ALTER_ISR:
    case KCLUSTER_PRODUCER_IDS:
    case KCLUSTER_ASSIGN_DIRS:
        TAILQ_INSERT_TAIL(&ob->requests.queued, e, link);
        return;
    case KCLUSTER_ASK:
        kasks_take(ob, e);
        return;
    case KCLUSTER_RECOVERED:
        kmembership_step(ob, (struct klife_event){.type = KLIFE_RECOVERED});
        break;
    case KCLUSTER_DIRS:
        keep(e, &ob->membership.dirs);
        kmembership_step(ob, (struct klife_event){.type = KLIFE_NEWS});
        break;
    case KCLUSTER_RESIGN:
        keep(e, &ob->membership.resignation);
        kmembership_step(ob, (struct klife_event){.type = KLIFE_RESIGN});
        break;
    case KCLUSTER_LEAVE:
        end(ob);
        kobserver_post(ob, kcluster_update_new(KCLUSTER_LEFT));
        ob->has_left = true;
        break;
    case KCLUSTER_LOGS_DELETED:
    case KCLUSTER_OFFLINE:
    case KCLUSTER_CONDITIONS:
    case KCLUSTER_SIGHTINGS:
    case KCLUSTER_BROKER_RESPONSE:
        break;
    default:
        kobserver_post(ob, kobserver_result(e->change, KERR_NOT_CONTROLLER));
    }
    kerrand_free(&e);
}

void kobserver_join(struct kobserver *ob, const struct kapplication *a)
{
    must(ob->finding == KFINDING_KAFKA);
    ob->application = *a;
    ob->application.self = kcluster_broker_copy(&ob->mem, &a->self);
    ob->env->ops->post(ob->env, &ob->join);
}

static void on_join(struct kobserver *ob)
{
    ob->has_joined = true;
    kmembership_step(ob, (struct klife_event){
                             .type = KLIFE_JOIN,
                             .join = {ob->application.previous_epoch, ob->application.has_logs}});
}

struct kcluster_port kobserver_port(struct kobserver *ob)
{
    return (struct kcluster_port){.submit = submit, .ctx = ob};
}

struct env *kobserver_env(const struct kobserver *ob)
{
    return ob->env;
}

int64_t kobserver_epoch(const struct kobserver *ob)
{
    return ob->epoch;
}

enum kfinding kobserver_finding(const struct kobserver *ob)
{
    return ob->finding;
}

// ---- life

static void on_log_timer(void *observer)
{
    struct kobserver *ob = observer;
    log_rate_tick(&ob->log);
    kloop_after(&ob->loop, &ob->log_timer, LOG_TICK_MS);
}

enum err kobserver_new(struct env *env, const struct kobserver_options *o, struct kobserver **to)
{
    struct kobserver *ob = *to = mem_zalloc(sizeof(*ob));
    ob->env = env;
    ob->set = o->set;
    ob->format = o->format;
    ob->id = (int32_t)o->set->broker_id;
    ob->epoch = -1;
    ob->log_rate.now = env->now;
    env->log.rate = &ob->log_rate;
    ob->log = env->log;
    ob->log.level = ob->log.level < LOG_INFO ? LOG_INFO : ob->log.level;
    ob->loop = (struct kloop){.env = env};
    ktimer_init(&ob->log_timer, on_log_timer, ob);
    kloop_after(&ob->loop, &ob->log_timer, LOG_TICK_MS);
    kmetadata_init(&ob->meta, &ob->loop, o->set->quorum,
                   (struct kbroker_self){.id = ob->id, .cluster_id = "", .host_name = ""});
    ob->peers = (struct kpeers){
        .env = env, .loop = &ob->loop, .set = ob->meta.set, .meta = &ob->meta, .auth = &ob->auth};
    kmeta_fetcher_init(ob);
    kmembership_init(ob);
    krequests_init(ob);
    kasks_init(ob);
    enum err e = kauth_init(&ob->auth, &ob->loop, &ob->meta);
    if (e) {
        kobserver_free(to);
    }
    return e;
}

void kobserver_free(struct kobserver **obp)
{
    struct kobserver *ob = *obp;
    *obp = NULL;
    ob->env->log.rate = NULL;
    ob->has_left = true;
    kasks_fini(ob);
    krequests_fini(ob);
    kmembership_fini(ob);
    kmeta_fetcher_fini(ob);
    kauth_fini(&ob->auth);
    kmetadata_fini(&ob->meta);
    ktimers_fini(&ob->loop.timers);
    arena_fini(&ob->mem);
    mem_free(ob);
}

bool kobserver_has_stopped(const struct kobserver *ob)
{
    return kloop_is_stopping(&ob->loop) && kauth_is_idle(&ob->auth) &&
           kpeers_are_closed(&ob->peers);
}

// ---- events

void kobserver_step(struct kobserver *ob, const struct env_event *ev)
{
    ob->log_rate.now = ev->now;
    if (ev->type == ENV_TIMER) {
        kloop_fire_timers(&ob->loop);
    } else if (ev->type == ENV_STOP) {
        ob->loop.phase = KPHASE_DISCONNECTING;
        kauth_stop(&ob->auth);
        end(ob);
    } else if (ev->type != ENV_JOB_DONE) {
        kpeers_on_event(&ob->peers, ev);
    } else if (ev->job == &ob->join) {
        on_join(ob);
    } else if (ev->job->owner == ob) {
        on_errand(ob, (struct kerrand *)ev->job);
    } else {
        must(kauth_on_job(&ob->auth, ev->job));
    }
}

static enum kfinding judge_directories(const struct kobserver *ob)
{
    if (ob->format->is_taken_over) {
        log_error(&ob->log,
                  "the controllers are Apache Kafka's, but the directories have been used with "
                  "other metadata, which may be newer. Nothing in them was changed. Stop Kafka's "
                  "controllers, or take the way back that the manual on migration describes");
    } else if (!ob->format->cluster_id) {
        log_error(&ob->log, "the controllers are Apache Kafka's, so the directories must be "
                            "formatted with their cluster id: reeve-broker format --help");
    } else {
        return KFINDING_KAFKA;
    }
    return KFINDING_FOREIGN;
}

void kobserver_turn(struct kobserver *ob)
{
    if (!kloop_is_stopping(&ob->loop)) {
        kmeta_fetcher_run(ob);
    }
    if (!ob->finding && ob->scout.finding) {
        ob->finding =
            ob->scout.finding == KFINDING_KAFKA ? judge_directories(ob) : ob->scout.finding;
    }
    if (kobserver_is_active(ob)) {
        krequests_run(ob);
        kasks_run(ob);
        kmembership_run(ob);
    }
    struct mono at;
    if (ktimers_next(&ob->loop.timers, &at)) {
        ob->env->ops->timer(ob->env, at);
    }
}

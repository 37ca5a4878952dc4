// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/owner.h"

#include <stdio.h>

#include "base/log_rate.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/remote.h"
#include "broker/wire/kid.h"

enum {
    LEASE_MS_MIN = 3000,
    SETTLE_MS = 300, // the least wait of a claim
    RETRY_MS = 100,
    RETRY_MS_MAX = 2000,
    SKEW_MS = 300000,    // between the clocks of one cluster
    FAILURES_TO_TELL = 4 // in a row
};

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t lease_ms(const struct ksettings *set)
{
    int64_t ms = 10 * least(set->remote_task_ms, KPREFIX_CLAIM_LEASE_MS_MAX / 10);
    return ms < LEASE_MS_MIN ? LEASE_MS_MIN : ms;
}

int64_t kowner_silence_ms(const struct kprefix_claim *c)
{
    return 2 * c->lease_ms;
}

// ---- on the thread

// A prefix with segments and no claim is Kafka's, and is free for a takeover. One with a sign of
// life has lost its claim, and the brokers of that owner may still have a lease.
static enum err claim_free_prefix(struct kbucket_call *call, struct kowner_look *l)
{
    struct kprefix_claim last;
    enum err e = kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_ALIVE, &last);
    if (!e && !kprefix_claim_same_owner(&last, &l->own)) {
        l->own.wait_ms += last.lease_ms;
        memcpy(l->own.source, last.is_restoring ? last.source : last.id, KTIER_ID);
    } else if (e && e != ERR_NOTFOUND && e != ERR_CORRUPT) {
        return e;
    }
    // The claim is read once more, so that little time passes between that and the write.
    e = kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->found);
    if (e != ERR_NOTFOUND) {
        return e;
    }
    e = kprefix_claim_put(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->own, "");
    return e && e != ERR_EXISTS
               ? e
               : kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->found);
}

static enum err look(struct ktransfer *t)
{
    struct kowner_look *l = &((struct kowner *)t)->look;
    enum err e = kprefix_claim_get(&t->call, l->prefix, KPREFIX_CLAIM_OWNER, &l->found);
    if (e == ERR_NOTFOUND) {
        l->shows_life = false;
        return claim_free_prefix(&t->call, l);
    }
    if (!e && l->shows_life && kprefix_claim_same_owner(&l->found, &l->own)) {
        struct kprefix_claim sign = l->found;
        sign.written_ms = l->own.written_ms;
        // A store that takes no writes must not end the lease: deletions make room in a full one.
        l->shows_life = !kprefix_claim_put(&t->call, l->prefix, KPREFIX_CLAIM_ALIVE, &sign, NULL);
    }
    return e;
}

// ---- results

static void fmt_anothers(const struct kremote *r, char text[KFINDING_TEXT_MAX])
{
    const struct kprefix_claim *c = &r->owner.claim;
    bool is_namesake = strcmp(c->cluster_id, r->owner.look.own.cluster_id) == 0;
    snprintf(
        text, KFINDING_TEXT_MAX,
        "the prefix \"%.100s\" in %.100s belongs to %s cluster %s, so nothing is uploaded or "
        "deleted there; if that cluster is lost, run `reeve kafka tier restore`, and otherwise "
        "give this one another rsm.config.key.prefix",
        r->set->remote->prefix, kbucket_name(r->bucket),
        is_namesake ? "another installation of" : "the", c->cluster_id);
}

static void on_anothers(struct kremote *r)
{
    struct kowner *o = &r->owner;
    if (o->state != KOWNER_ANOTHERS) {
        char text[KFINDING_TEXT_MAX];
        fmt_anothers(r, text);
        log_error(&r->env->log, "%s", text);
    }
    o->state = KOWNER_ANOTHERS;
    o->next_look = mono_add_ms(r->env->now, lease_ms(r->set) / 3);
}

static void on_ours(struct kremote *r)
{
    struct kowner *o = &r->owner;
    const struct kprefix_claim *c = &o->claim;
    if (o->state == KOWNER_UNKNOWN || o->state == KOWNER_ANOTHERS) {
        bool is_old = r->env->wall.ms - c->written_ms > c->wait_ms + SKEW_MS;
        // A rival's write may take as long as this look did.
        int64_t took_ms =
            least(mono_diff_ms(r->env->now, o->look.began), KPREFIX_CLAIM_LEASE_MS_MAX);
        o->settles = is_old ? o->look.began : mono_add_ms(r->env->now, c->wait_ms + took_ms);
        o->state = KOWNER_SETTLING;
    }
    if (o->look.began.ns < o->settles.ns) {
        o->next_look = o->settles;
        return;
    }
    if (o->state != KOWNER_OURS) {
        log_info(&r->env->log, "the prefix \"%s\" in %s belongs to this cluster",
                 r->set->remote->prefix, kbucket_name(r->bucket));
    }
    int64_t lease = least(lease_ms(r->set), c->lease_ms);
    o->state = KOWNER_OURS;
    o->permitted_until = mono_add_ms(o->look.began, lease);
    o->next_look = mono_add_ms(o->look.began, lease / 3);
    if (o->look.shows_life) {
        o->next_sign = mono_add_ms(o->look.began, lease / 2);
    }
}

static void on_failure(struct kremote *r)
{
    struct kowner *o = &r->owner;
    snprintf(o->why, sizeof(o->why), "%s", o->transfer.call.why);
    o->failures += o->failures < INT8_MAX;
    int64_t pause_ms = least((int64_t)RETRY_MS << least(o->failures, 8), RETRY_MS_MAX);
    o->next_look = mono_add_ms(r->env->now, pause_ms);
    if (o->failures >= FAILURES_TO_TELL) {
        log_some(&r->env->log, LOG_WARN, LOG_ONE, 0,
                 "nothing is uploaded or deleted until the owner of the prefix can be read: %s",
                 o->why);
    }
}

static void on_looked(struct ktransfer *t)
{
    struct kremote *r = t->owner;
    struct kowner *o = &r->owner;
    o->is_looking = false;
    o->is_due = true;
    if (t->call.is_cancelled || memcmp(o->look.own.id, o->id, KTIER_ID) != 0) {
        return;
    }
    if (t->err) {
        on_failure(r);
        return;
    }
    o->failures = 0;
    if (o->look.found.written_ms != o->claim.written_ms && o->state != KOWNER_ANOTHERS) {
        o->state = KOWNER_UNKNOWN; // the prefix may have been another's between two looks
    }
    o->claim = o->look.found;
    if (kprefix_claim_same_owner(&o->claim, &o->look.own)) {
        on_ours(r);
    } else {
        on_anothers(r);
    }
}

// ---- when to look

static void follow_metadata(struct kremote *r)
{
    struct kowner *o = &r->owner;
    if (o->version == r->meta->version) {
        return;
    }
    static const uint8_t no_id[KTIER_ID];
    const struct ktopic *t = ktopics_get(&r->meta->topics, SLICE_LIT(KTIER_TOPIC));
    o->version = r->meta->version;
    o->has_topic = r->meta->ready && t && !t->image->deleting && t->partitions_n > 0;
    const struct kcluster_partition *first = o->has_topic ? kleaders_in_force(t, 0) : NULL;
    o->speaks = first && first->leader == r->meta->self.id;
    const uint8_t *id = o->has_topic ? t->image->id : no_id;
    if (memcmp(o->id, id, KTIER_ID) != 0) {
        memcpy(o->id, id, KTIER_ID);
        o->state = KOWNER_UNKNOWN;
        o->next_look = r->env->now;
    }
    o->is_due = true;
}

bool kowner_own_claim(struct kremote *r, struct kprefix_claim *c)
{
    follow_metadata(r);
    *c = (struct kprefix_claim){
        .written_ms = r->env->wall.ms, .lease_ms = lease_ms(r->set), .wait_ms = SETTLE_MS};
    snprintf(c->cluster_id, sizeof(c->cluster_id), "%s",
             r->meta->self.cluster_id ? r->meta->self.cluster_id : "");
    memcpy(c->id, r->owner.id, KTIER_ID);
    return r->owner.has_topic;
}

static void begin_look(struct kremote *r)
{
    struct kowner *o = &r->owner;
    o->look = (struct kowner_look){.prefix = r->set->remote->prefix,
                                   .began = r->env->now,
                                   .shows_life = o->speaks && o->state == KOWNER_OURS &&
                                                 o->next_sign.ns <= r->env->now.ns};
    must(kowner_own_claim(r, &o->look.own));
    o->is_looking = true;
    o->is_asked = false;
    o->transfer =
        (struct ktransfer){.kind = KTRANSFER_OTHER, .run = look, .done = on_looked, .owner = r};
    ktransfer_begin(&r->transfers, &o->transfer);
}

void kowner_run(struct kremote *r)
{
    struct kowner *o = &r->owner;
    follow_metadata(r);
    if (!o->is_due || o->is_looking) {
        return;
    }
    o->is_due = false;
    // An idle broker of the owner lets its lease end, unless it has a trouble to see ended.
    bool is_wanted = o->is_asked || o->state != KOWNER_OURS || o->failures ||
                     (o->claim.is_restoring && o->speaks);
    if (!o->has_topic || kloop_is_stopping(r->loop) || (!is_wanted && !o->speaks)) {
        kloop_cancel(r->loop, &o->timer);
        return;
    }
    struct mono at = !is_wanted && o->next_sign.ns > o->next_look.ns ? o->next_sign : o->next_look;
    if (at.ns <= r->env->now.ns) {
        begin_look(r);
    } else {
        kloop_at(r->loop, &o->timer, at);
    }
}

static void on_timer(void *owner)
{
    ((struct kowner *)owner)->is_due = true;
}

// The timer causes a round, in case that kowner_run() has already had its turn in this one.
static void ask(struct kremote *r)
{
    r->owner.is_asked = true;
    kloop_after(r->loop, &r->owner.timer, 0);
}

bool kowner_permits(struct kremote *r)
{
    struct kowner *o = &r->owner;
    follow_metadata(r);
    if (!o->is_asked) {
        ask(r);
    }
    return o->state == KOWNER_OURS && r->env->now.ns < o->permitted_until.ns;
}

void kowner_refresh(struct kremote *r)
{
    if (r->owner.state != KOWNER_SETTLING) {
        r->owner.next_look = r->env->now;
    }
    ask(r);
}

bool kowner_speaks(struct kremote *r)
{
    follow_metadata(r);
    return r->owner.speaks;
}

void kowner_init(struct kremote *r)
{
    r->owner = (struct kowner){0};
    ktimer_init(&r->owner.timer, on_timer, &r->owner);
}

void kowner_fini(struct kremote *r)
{
    kloop_cancel(r->loop, &r->owner.timer);
}

void kowner_find(const struct kremote *r, struct kfindings *to)
{
    const struct kowner *o = &r->owner;
    if (o->failures >= FAILURES_TO_TELL) {
        kfindings_add(to, "bucket_owner_unknown", KFINDING_DEGRADED,
                      "nothing is uploaded or deleted until the store says whose the prefix is: %s",
                      o->why);
    } else if (o->state == KOWNER_ANOTHERS) {
        char text[KFINDING_TEXT_MAX];
        fmt_anothers(r, text);
        kfindings_add(to, "bucket_of_another_cluster", KFINDING_DEGRADED, "%s", text);
    } else if (o->state == KOWNER_OURS && o->claim.is_restoring && o->speaks) {
        kfindings_add(to, "restore_unfinished", KFINDING_NOTICE,
                      "a restore from the bucket has not ended; if its command does not run any "
                      "more, repeat `reeve kafka tier restore`");
    }
}

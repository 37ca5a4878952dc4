// SPDX-License-Identifier: Apache-2.0
//
// The beginning of a share fetch: what its request changes in the session and the share partitions.
#include "broker/coordination/share_fetch/fetch.h"
#include "broker/replication/fetch/fetch_session.h"

static bool has_acks(const struct share_fetch_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            if (q->topics[i].partitions[k].acknowledgement_batches_n) {
                return true;
            }
        }
    }
    return false;
}

// ---- the session

// A member that opens its session again keeps its locks, as with Kafka.
static void reopen(struct kshare_session *s)
{
    for (struct kshare_slot *x = TAILQ_FIRST(&s->slots), *next; x; x = next) {
        next = TAILQ_NEXT(x, session_link);
        kshare_slot_set_fetched(x, false);
        kshare_slot_collect(x);
    }
}

// Sets f->session, unless there are too many. Kafka: SharePartitionManager.newContext
static int16_t find_session(struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    int32_t epoch = q->share_session_epoch;
    bool opens = epoch == KSHARE_EPOCH_OPENS;
    if (opens && (f->only_acknowledges || has_acks(q))) {
        return f->only_acknowledges ? KERR_INVALID_SHARE_SESSION_EPOCH : KERR_INVALID_REQUEST;
    }
    struct kshare_session *s = kshare_session_get(f->rt, q->group_id, q->member_id);
    if (!s && !opens) {
        return KERR_SHARE_SESSION_NOT_FOUND;
    }
    if (!opens && epoch != KSHARE_EPOCH_CLOSES && epoch != s->epoch) {
        return KERR_INVALID_SHARE_SESSION_EPOCH;
    }
    if (s && s->fetch) { // on another connection, which the member has probably given up
        kshare_fetch_abort(s->fetch, KERR_INVALID_SHARE_SESSION_EPOCH);
    }
    s = f->session = s ? s : kshare_session_new(f->rt, q->group_id, q->member_id);
    if (s && opens) {
        reopen(s);
        kshare_session_bind(s, f->connection);
    }
    if (s) {
        s->fetch = f;
        s->epoch = ksession_next_epoch(epoch);
    }
    return KERR_NONE;
}

// If the request names a partition twice, the last one counts. False: the session is too large.
static bool add_partitions(struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    bool fetches = !f->only_acknowledges && q->share_session_epoch != KSHARE_EPOCH_CLOSES;
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct share_fetch_request_topic *t = &q->topics[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            struct kshare_slot_id id = {t->topic_id, t->partitions[k].partition_index};
            struct kshare_slot *x = kshare_slot_get(f->session, id);
            x = x ? x : kshare_slot_new(f->session, id);
            if (!x) {
                return false;
            }
            x->named = &t->partitions[k];
            kshare_slot_set_fetched(x, x->is_fetched || fetches);
            kshare_fetch_report(f, x);
        }
    }
    return true;
}

static void forget_partitions(struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    for (int32_t i = 0; q->share_session_epoch > 0 && i < q->forgotten_topics_data_n; i++) {
        const struct share_fetch_request_forgotten_topic *t = &q->forgotten_topics_data[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            struct kshare_slot_id id = {t->topic_id, t->partitions[k]};
            struct kshare_slot *x = kshare_slot_get(f->session, id);
            if (x && x->is_fetched) {
                kshare_slot_set_fetched(x, false);
                kshare_slot_collect(x);
            }
        }
    }
}

// ---- acknowledgements

static struct kshare_verdict judge(struct kshare_fetch *f, struct kshare_slot *x)
{
    struct kshare_acks acks = {.member = f->session->member,
                               .now = f->rt->env->now,
                               .batches = x->named->acknowledgement_batches,
                               .batches_n = x->named->acknowledgement_batches_n};
    int16_t error;
    kshare_fetch_find(f, x, &error);
    if (error != KERR_UNKNOWN_TOPIC_ID && !kshare_acks_are_valid(&acks, f->request->is_renew_ack)) {
        error = KERR_INVALID_REQUEST;
    }
    if (error || !acks.batches_n) {
        bool is_harmless = !acks.batches_n && error == KERR_NOT_LEADER_OR_FOLLOWER;
        return (struct kshare_verdict){.error = is_harmless ? KERR_NONE : error};
    }
    if (!x->partition) {
        kshare_slot_attach(x, kshare_partition_get(x));
    }
    struct kshare_partition *p = x->partition;
    if (!p || !p->is_loaded) {
        return (struct kshare_verdict){.error = KERR_UNKNOWN_TOPIC_OR_PARTITION, // as Kafka
                                       .why = "This leader has not delivered the records."};
    }
    kshare_partition_configure(p);
    kshare_partition_set_due(p);
    return kshare_acknowledge(&p->core, &acks);
}

static void acknowledge(struct kshare_fetch *f)
{
    struct kshare_slot *x;
    SLIST_FOREACH (x, &f->reported, report_link) {
        x->verdict = judge(f, x);
        f->must_respond |= x->verdict.error != KERR_NONE;
        kshare_slot_set_unconfirmed(x, x->verdict.change &&
                                           x->verdict.change > x->partition->core.durable);
    }
}

// ---- the operation

static size_t room_of(const struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    if (q->max_records <= 0 || q->max_bytes <= 0 || q->share_session_epoch == KSHARE_EPOCH_CLOSES) {
        return 0;
    }
    int64_t room = q->max_bytes < KLIMIT_FETCH_BYTES ? q->max_bytes : KLIMIT_FETCH_BYTES;
    room = room < f->rt->set->fetch_max ? room : f->rt->set->fetch_max;
    room = room < f->quota_bytes ? room : f->quota_bytes;
    return room > 0 ? (size_t)room : 1;
}

static void on_timer(void *owner)
{
    kshare_fetch_set_due(owner);
}

static int16_t join_session(struct kshare_fetch *f)
{
    int16_t error = find_session(f);
    if (f->session && !add_partitions(f)) {
        f->session->fetch = NULL;
        kshare_session_free(f->session);
        f->session = NULL;
        SLIST_INIT(&f->reported);
        f->reported_n = 0;
    }
    return error;
}

// If the member has opened its session since, that was with a later request.
bool kshare_fetch_open_late(struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    return q->share_session_epoch == KSHARE_EPOCH_OPENS &&
           f->rt->meta->features.levels[KFEATURE_SHARE] &&
           !kshare_session_get(f->rt, q->group_id, q->member_id) && !join_session(f) && f->session;
}

int16_t kshare_fetch_begin(struct kshares *rt, struct kshare_fetch *f)
{
    const struct share_fetch_request *q = f->request;
    must(f->done);
    must(q->member_id.n <= KSHARE_MEMBER_ID_MAX);
    f->rt = rt;
    int16_t error = join_session(f);
    if (error) {
        return error;
    }
    if (f->session && (f->only_acknowledges || has_acks(q))) {
        acknowledge(f);
    }
    if (f->session && q->share_session_epoch == KSHARE_EPOCH_CLOSES) {
        kshare_session_release(f->session); // in the same write
    } else if (f->session) {
        forget_partitions(f);
    }
    f->room = room_of(f);
    f->records_max = q->max_records < KSHARE_FETCH_RECORDS ? q->max_records : KSHARE_FETCH_RECORDS;
    f->deadline = mono_add_ms(rt->env->now, q->max_wait_ms);
    ktimer_init(&f->timer, on_timer, f);
    kshare_fetch_set_due(f);
    return KERR_NONE;
}

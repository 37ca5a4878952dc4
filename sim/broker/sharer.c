// SPDX-License-Identifier: Apache-2.0
//
// Members of a share group that reads the committed records of the steady topic. During the storm
// they accept, release, reject and renew single records, keep some until their locks end, and close
// their sessions. They fetch from all partitions, so that they compete. queue.h has the checks.
#include <inttypes.h>

#include "broker/metadata/group_config.h"
#include "broker/server/parts.h"
#include "sim/broker/user.h"

enum { VERSION = 2, WAIT_MS = 200, HELD_MAX = 256, RESOURCE_GROUP = 32, KEEPS = -1 };

struct share_session {
    int32_t epoch; // of the next request
    unsigned has;  // a bit for each partition
    // Another member has got a record whose lock this one counts on. That is a fault unless the
    // session has ended, which the response to a later request shows.
    int64_t doubled_ns, doubled_offset;
    struct held {
        int64_t offset;
        int32_t partition;
        int8_t type; // of the request in flight, or KEEPS
    } held[HELD_MAX];
    int32_t held_n;
};

struct sharer {
    struct user user;
    struct kmsg_uuid topic_id;
    bool is_assigned; // once, which shows that the state is initialized
    int32_t member_epoch;
    struct share_session sessions[BROKERS_MAX];
    int32_t rounds;
    int32_t at; // the broker of the last fetch or acknowledgement
    bool stays; // the next round goes there, too
    bool closes;
    int64_t asked_ns;
    enum stage stage;
    int64_t goals[STEADY_PARTITIONS];
};

static struct queued *record_of(const struct sharer *s, const struct held *h)
{
    return queue_record(s->user.cluster, h->partition, h->offset);
}

static void let_go(const struct sharer *s, const struct held *h)
{
    struct queued *r = record_of(s, h);
    r->holder = r->holder == s ? NULL : r->holder;
}

static void end_session(struct sharer *s, struct share_session *session)
{
    for (int32_t i = 0; i < session->held_n; i++) {
        let_go(s, &session->held[i]);
    }
    *session = (struct share_session){0};
}

// ---- the group

static bool is_configured(const struct cluster *c)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        const struct kbroker *b = c->brokers[i].started ? c->brokers[i].run.broker : NULL;
        if (!b || !kgroup_config_of(&b->meta, SLICE_LIT(QUEUE_GROUP)).reads_committed) {
            return false;
        }
    }
    return true;
}

static void configure(struct user *u)
{
    struct incremental_alter_configs_request_config settings[] = {
        {SLICE_LIT("share.auto.offset.reset"), 0, SLICE_LIT("earliest")},
        {SLICE_LIT("share.isolation.level"), 0, SLICE_LIT("read_committed")},
        {SLICE_LIT("errors.deadletterqueue.copy.record.enable"), 0, SLICE_LIT("true")},
        {SLICE_LIT("errors.deadletterqueue.topic.name"), 0, SLICE_LIT(QUEUE_LETTERS)}};
    struct incremental_alter_configs_request_resource group = {
        RESOURCE_GROUP, SLICE_LIT(QUEUE_GROUP), settings, queue_has_letters(u->cluster) ? 4 : 2};
    user_ask(u, user_controller(u), KAPI_incremental_alter_configs, 1,
             &(struct incremental_alter_configs_request){&group, 1, false});
}

static void beat(struct sharer *s)
{
    struct slice topic = slice_str(topic_names[STEADY]);
    struct share_group_heartbeat_request q = {.group_id = SLICE_LIT(QUEUE_GROUP),
                                              .member_id = slice_str(s->user.name),
                                              .member_epoch = s->member_epoch,
                                              .subscribed_topic_names = &topic,
                                              .subscribed_topic_names_n = 1};
    user_ask(&s->user, user_coordinator(&s->user, OF_GROUP, q.group_id), KAPI_share_group_heartbeat,
             1, &q);
}

static bool has_failed(struct user *u, int16_t error)
{
    bool may_be_off = u->cluster->feature_plan != FEATURES_STAY;
    return (error == KERR_UNSUPPORTED_VERSION && may_be_off) || user_failed(u, error);
}

static void take_beat(struct sharer *s, const struct share_group_heartbeat_response *a)
{
    if (a->error_code == KERR_UNKNOWN_MEMBER_ID || a->error_code == KERR_FENCED_MEMBER_EPOCH ||
        a->error_code == KERR_GROUP_ID_NOT_FOUND) {
        s->member_epoch = 0;
    } else if (!has_failed(&s->user, a->error_code)) {
        s->member_epoch = a->member_epoch;
        if (a->assignment && a->assignment->topic_partitions_n) {
            s->topic_id = a->assignment->topic_partitions->topic_id;
            s->is_assigned = true;
        }
    }
}

// ---- requests

static int8_t draw_type(struct user *u, bool renews)
{
    static const int8_t types[] = {KSHARE_ACCEPT,  KSHARE_ACCEPT,  KSHARE_ACCEPT, KSHARE_ACCEPT,
                                   KSHARE_RELEASE, KSHARE_RELEASE, KSHARE_REJECT, KEEPS};
    if (u->cluster->stage != STAGE_STORM) {
        return KSHARE_ACCEPT;
    }
    return renews && world_chance(u->w, 1, 2) ? (int8_t)KSHARE_RENEW : types[world_below(u->w, 8)];
}

// A record that was delivered again has a lower offset than the one before it, and has to wait.
static struct share_fetch_request_partition acknowledge(struct sharer *s, int32_t index,
                                                        bool renews)
{
    struct share_session *session = &s->sessions[s->at];
    struct share_acknowledgement *to = arena_alloc(&s->user.mem, HELD_MAX * sizeof(*to));
    int8_t *types = arena_alloc(&s->user.mem, HELD_MAX);
    int32_t n = 0;
    for (struct held *h = session->held; h < session->held + session->held_n; h++) {
        if (h->partition != index) {
            continue;
        }
        h->type =
            n && h->offset <= to[n - 1].last_offset ? (int8_t)KEEPS : draw_type(&s->user, renews);
        if (h->type == KEEPS) {
            continue;
        }
        if (!n || h->offset != to[n - 1].last_offset + 1) {
            to[n++] = (struct share_acknowledgement){h->offset, h->offset, types, 0};
        }
        to[n - 1].last_offset = h->offset;
        to[n - 1].acknowledge_types_n++;
        *types++ = h->type;
        record_of(s, h)->is_accepted |= h->type == KSHARE_ACCEPT;
        record_of(s, h)->is_given_up |= h->type == KSHARE_REJECT;
        if (h->type != KSHARE_RENEW) {
            let_go(s, h);
        }
    }
    return (struct share_fetch_request_partition){index, to, n};
}

static void fetch(struct sharer *s)
{
    struct user *u = &s->user;
    struct share_session *session = &s->sessions[s->at];
    bool is_storm = u->cluster->stage == STAGE_STORM;
    bool fetches = !session->epoch || !is_storm || world_chance(u->w, 3, 4);
    struct share_fetch_request_partition named[STEADY_PARTITIONS];
    int32_t gone[STEADY_PARTITIONS];
    struct share_fetch_request_topic t = {s->topic_id, named, 0};
    struct share_fetch_request_forgotten_topic forgotten = {s->topic_id, gone, 0};
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        bool wants = fetches && u->leaders[STEADY][i] == s->at;
        named[t.partitions_n] = acknowledge(s, i, !fetches);
        bool is_named = named[t.partitions_n].acknowledgement_batches_n > 0;
        t.partitions_n += is_named || (wants && !(session->has & 1U << i));
        if (fetches && !wants && (is_named || session->has & 1U << i)) {
            gone[forgotten.partitions_n++] = i;
        }
        session->has = !fetches ? session->has : (session->has & ~(1U << i)) | (unsigned)wants << i;
    }
    s->asked_ns = u->w->now_ns;
    s->closes = !fetches && world_chance(u->w, 1, 5);
    for (int32_t i = 0; s->closes && i < session->held_n; i++) {
        let_go(s, &session->held[i]);
    }
    int32_t epoch = s->closes ? -1 : session->epoch++;
    struct share_fetch_request q = {.group_id = SLICE_LIT(QUEUE_GROUP),
                                    .member_id = slice_str(u->name),
                                    .share_session_epoch = epoch,
                                    .max_wait_ms = WAIT_MS,
                                    .min_bytes = 1,
                                    .max_bytes = is_storm ? 64 << world_below(u->w, 12) : 1 << 20,
                                    .max_records = is_storm ? 1 << world_below(u->w, 6) : 100,
                                    .share_acquire_mode = (int8_t)world_below(u->w, 2),
                                    .topics = &t,
                                    .topics_n = 1,
                                    .forgotten_topics_data = &forgotten,
                                    .forgotten_topics_data_n = 1};
    struct share_acknowledge_request acks = {q.group_id, q.member_id, epoch, true, &t, 1};
    user_ask(u, s->at, fetches ? KAPI_share_fetch : KAPI_share_acknowledge, VERSION,
             fetches ? (const void *)&q : &acks);
}

// It is a success when the group is done with all that was committed at the last one.
static void note_progress(struct sharer *s)
{
    struct cluster *c = s->user.cluster;
    const struct topic *t = truth_topic(&c->truth, topic_names[STEADY]);
    bool has_reached = s->stage == c->stage && c->queue.stage == (int)c->stage;
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        has_reached &= c->queue.partitions[i].start >= s->goals[i];
    }
    for (int32_t i = 0; (has_reached || s->stage != c->stage) && i < STEADY_PARTITIONS; i++) {
        s->goals[i] = t->partitions[i].stable;
    }
    if (has_reached) {
        user_succeed(&s->user);
    }
    s->stage = c->stage;
}

static void begin_round(struct user *u)
{
    struct sharer *s = (struct sharer *)u;
    if (u->cluster->feature_plan == FEATURES_OFF || !kfeatures_supported.levels[KFEATURE_SHARE]) {
        user_succeed(u);
        return;
    }
    if (u->in_doubt) {
        u->in_doubt = false;
        end_session(s, &s->sessions[u->broker]);
    }
    if (!s->is_assigned && !s->member_epoch && !is_configured(u->cluster)) {
        configure(u);
    } else if (!s->is_assigned || (!s->stays && world_chance(u->w, 1, 20))) {
        beat(s);
    } else {
        note_progress(s);
        int32_t broker = s->stays ? s->at : user_leader(u, STEADY, s->rounds++ % STEADY_PARTITIONS);
        s->stays = false;
        if (broker >= 0) {
            s->at = broker;
            fetch(s);
        }
    }
}

// ---- responses

static void take_verdict(struct sharer *s, int32_t partition, int16_t error)
{
    struct share_session *session = &s->sessions[s->at];
    // An acknowledgement is not retried, and a member that comes too late just gets the error.
    bool is_late = error == KERR_INVALID_RECORD_STATE || error == KERR_INVALID_REQUEST;
    if (!is_late) {
        (void)user_failed(&s->user, error);
    }
    int32_t n = 0;
    for (struct held *h = session->held; h < session->held + session->held_n; h++) {
        struct queued *r = record_of(s, h);
        if (h->partition == partition && h->type == KSHARE_ACCEPT && !error && !r->confirmed_ns) {
            r->confirmed_ns = s->user.w->now_ns;
        }
        if (h->partition != partition ||
            (!error && (h->type == KEEPS || h->type == KSHARE_RENEW))) {
            session->held[n++] = *h;
        } else {
            let_go(s, h);
        }
    }
    session->held_n = n;
}

static void take_record(struct sharer *s, int32_t partition, int64_t offset)
{
    struct user *u = &s->user;
    struct share_session *session = &s->sessions[s->at];
    struct queued *r = queue_record(u->cluster, partition, offset);
    if (!queue_on_witness(u->cluster, partition, offset, FATE_COMMITTED)) {
        report_fail(&u->w->report, "%s gets %" PRId64 " of partition %d, which is not committed",
                    u->name, offset, partition);
    } else if (r->confirmed_ns && r->confirmed_ns < s->asked_ns &&
               queue_is_led_since(u->cluster, partition, s->at, s->asked_ns)) {
        report_fail(&u->w->report,
                    "%s gets %" PRId64 " of partition %d after its acceptance was confirmed",
                    u->name, offset, partition);
    } else if (r->holder && r->holder != s && r->broker == s->at && r->got_ns < s->asked_ns &&
               u->w->now_ns < r->asked_ns + QUEUE_LOCK_MS * SIM_MS &&
               queue_is_led_since(u->cluster, partition, s->at, r->asked_ns)) {
        r->holder->sessions[s->at].doubled_ns = u->w->now_ns;
        r->holder->sessions[s->at].doubled_offset = offset;
    }
    r->holder = s;
    r->broker = s->at;
    r->asked_ns = s->asked_ns;
    r->got_ns = u->w->now_ns;
    if (session->held_n < HELD_MAX) {
        session->held[session->held_n++] = (struct held){offset, partition, KEEPS};
    }
}

static void take_records(struct sharer *s, const struct share_fetch_response_partition *a)
{
    struct user *u = &s->user;
    const struct partition *p =
        &truth_topic(&u->cluster->truth, topic_names[STEADY])->partitions[a->partition_index];
    struct slice rest = a->records;
    struct kbatch b = {.base_offset = -1};
    for (int32_t i = 0; i < a->acquired_records_n; i++) {
        const struct share_fetch_response_acquired_record *range = &a->acquired_records[i];
        for (int64_t k = range->first_offset; k <= range->last_offset; k++) {
            while (kbatch_last_offset(&b) < k && kbatch_next(&rest, &b) == ERR_OK) {
            }
            if (k >= p->end || p->entries[k].base != b.base_offset || p->entries[k].crc != b.crc) {
                report_fail(&u->w->report, "%s acquires %" PRId64 " of %s without its batch",
                            u->name, k, p->name);
                return;
            }
            take_record(s, a->partition_index, k);
        }
    }
    if (a->acquired_records_n && (u->cluster->stage != STAGE_STORM || world_chance(u->w, 1, 2))) {
        s->stays = true;
        u->until_ns = u->w->now_ns;
    }
}

// False: the session has ended.
static bool take_session(struct sharer *s, int16_t error)
{
    struct share_session *session = &s->sessions[s->at];
    if (error == KERR_SHARE_SESSION_NOT_FOUND || error == KERR_INVALID_SHARE_SESSION_EPOCH ||
        has_failed(&s->user, error)) {
        end_session(s, session);
        return false;
    }
    if (session->doubled_ns && session->doubled_ns < s->asked_ns) {
        report_fail(&s->user.w->report, "a second member has got %" PRId64 " while %s had its lock",
                    session->doubled_offset, s->user.name);
    }
    return true;
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct sharer *s = (struct sharer *)u;
    const struct share_fetch_response *fetched = answer;
    const struct share_acknowledge_response *acked = answer;
    if (key == KAPI_share_group_heartbeat) {
        take_beat(s, answer);
    } else if (key == KAPI_share_fetch && take_session(s, fetched->error_code)) {
        for (int32_t i = 0; fetched->responses_n && i < fetched->responses->partitions_n; i++) {
            const struct share_fetch_response_partition *p = &fetched->responses->partitions[i];
            take_verdict(s, p->partition_index, p->acknowledge_error_code);
            if (!user_failed(u, p->error_code)) {
                take_records(s, p);
            }
        }
    } else if (key == KAPI_share_acknowledge && take_session(s, acked->error_code)) {
        for (int32_t i = 0; acked->responses_n && i < acked->responses->partitions_n; i++) {
            take_verdict(s, acked->responses->partitions[i].partition_index,
                         acked->responses->partitions[i].error_code);
        }
        if (s->closes) {
            end_session(s, &s->sessions[s->at]);
        }
    }
}

const struct role sharer_role = {"sharer", sizeof(struct sharer), 200,
                                 true,     begin_round,           on_answer};

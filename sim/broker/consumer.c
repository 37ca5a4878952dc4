// SPDX-License-Identifier: Apache-2.0
//
// Two consumers of the steady topic; one reads only committed transactions. They use fetch
// sessions, go to the follower that a leader recommends, and sometimes seek back. What they get
// must be the truth's batches without a gap, and exactly the aborted ones must be reported as
// aborted.
#include <inttypes.h>

#include "sim/broker/user.h"

enum { WAIT_MS = 200 };

// What a broker remembers of this consumer.
struct fetch_session {
    int32_t id, epoch;
    struct fetch_request_partition has[STEADY_PARTITIONS]; // partition_max_bytes 0: it has not
};

struct consumer {
    struct user user;
    struct place {
        int64_t offset;
        int64_t goal; // to reach for the next success
        bool at_follower;
        int32_t follower;
    } places[STEADY_PARTITIONS];
    struct fetch_session sessions[BROKERS_MAX];
    enum stage stage; // of the goals
    int32_t rounds;
    int64_t committed; // when it asked the present leader for the latest offset
};

static const struct partition *partition_of(const struct user *u, int32_t i)
{
    return &truth_topic(&u->cluster->truth, topic_names[STEADY])->partitions[i];
}

static bool is_behind(const struct consumer *c, int32_t i)
{
    return c->places[i].offset < c->places[i].goal && !partition_of(&c->user, i)->lost;
}

static void set_goals(struct consumer *c)
{
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        c->places[i].goal = partition_of(&c->user, i)->end;
    }
}

static void note_progress(struct consumer *c)
{
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        if (is_behind(c, i) || c->stage != c->user.cluster->stage) {
            return;
        }
    }
    user_succeed(&c->user);
    set_goals(c);
}

// ---- requests -----------------------------------------------------------------------------------

static int32_t source_of(const struct consumer *c, int32_t i)
{
    return partition_of(&c->user, i)->lost ? -1
           : c->places[i].at_follower      ? c->places[i].follower
                                           : c->user.leaders[STEADY][i];
}

static void fetch(struct consumer *c, int32_t broker)
{
    struct user *u = &c->user;
    struct fetch_session *s = &c->sessions[broker];
    struct fetch_request_partition changed[STEADY_PARTITIONS];
    int32_t gone[STEADY_PARTITIONS];
    struct fetch_request_topic topic = {.topic = slice_str(topic_names[STEADY]),
                                        .partitions = changed};
    struct fetch_request_forgotten_topic forgotten = {.topic = topic.topic, .partitions = gone};
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        struct fetch_request_partition *has = &s->has[i];
        struct fetch_request_partition want = {
            .partition = i,
            .current_leader_epoch = u->epochs[STEADY][i],
            .fetch_offset = c->places[i].offset,
            .last_fetched_epoch = -1,
            .log_start_offset = -1,
            .partition_max_bytes = c->stage == STAGE_STORM ? 64 << world_below(u->w, 12) : 1 << 20};
        if (source_of(c, i) != broker) {
            if (has->partition_max_bytes) {
                gone[forgotten.partitions_n++] = i;
            }
            has->partition_max_bytes = 0;
        } else if (!has->partition_max_bytes || has->fetch_offset != want.fetch_offset ||
                   has->current_leader_epoch != want.current_leader_epoch) {
            changed[topic.partitions_n++] = *has = want;
        }
    }
    struct fetch_request *q = kmsg_make(&u->mem, &kmsg_fetch_request, 1);
    q->max_wait_ms = WAIT_MS;
    q->min_bytes = 1;
    q->isolation_level = u->role == &committed_consumer_role ? 1 : 0;
    q->session_id = s->id;
    q->session_epoch = s->epoch++;
    q->topics = &topic;
    q->topics_n = topic.partitions_n > 0;
    q->forgotten_topics_data = &forgotten;
    q->forgotten_topics_data_n = forgotten.partitions_n > 0;
    q->rack_id = SLICE_LIT("rack1");
    user_ask(u, broker, KAPI_fetch, 12, q);
}

static void ask_latest(struct user *u, int32_t i)
{
    struct list_offsets_request_partition p = {i, u->epochs[STEADY][i], PLOG_LATEST, 1};
    struct list_offsets_request_topic t = {slice_str(topic_names[STEADY]), &p, 1};
    struct list_offsets_request q = {.replica_id = -1, .topics = &t, .topics_n = 1};
    ((struct consumer *)u)->committed = partition_of(u, i)->end;
    user_ask(u, u->leaders[STEADY][i], KAPI_list_offsets, 6, &q);
}

static bool is_at_tail(const struct consumer *c)
{
    bool is = true;
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        const struct partition *p = partition_of(&c->user, i);
        for (int32_t id = 0; id < BROKERS_MAX; id++) {
            is &= !p->replicas[id].open || p->replicas[id].local_start <= c->places[i].offset;
        }
    }
    return is;
}

static void begin_round(struct user *u)
{
    struct consumer *c = (struct consumer *)u;
    int32_t i = c->rounds++ % STEADY_PARTITIONS;
    // The bucket gives one small segment for each fetch, so waits at other partitions would add up.
    bool catches_up = c->stage == STAGE_AGAIN || (c->stage == STAGE_CALM && !u->is_at_tail);
    for (int k = 1; k < STEADY_PARTITIONS && catches_up; k++) {
        i = is_behind(c, i) ? i : (i + 1) % STEADY_PARTITIONS;
    }
    if (u->in_doubt) {
        u->in_doubt = false;
        memset(c->sessions, 0, sizeof(c->sessions));
    }
    if (user_leader(u, STEADY, i) < 0) {
        for (i = 0; i < STEADY_PARTITIONS; i++) {
            c->places[i].at_follower = false;
        }
        return;
    }
    if (c->stage != u->cluster->stage) {
        c->stage = u->cluster->stage;
        if (c->stage == STAGE_AGAIN) {
            memset(c->places, 0, sizeof(c->places));
        }
        set_goals(c);
    }
    u->is_at_tail = is_at_tail(c);
    u->behind_ns = u->is_at_tail ? u->behind_ns : u->w->now_ns;
    if (c->stage == STAGE_STORM && world_chance(u->w, 1, 20)) {
        c->places[i].offset = (int64_t)world_below(u->w, (uint64_t)c->places[i].offset + 1);
    }
    if (partition_of(u, i)->lost) {
        note_progress(c);
    } else if (c->stage == STAGE_STORM && u->epochs[STEADY][i] == partition_of(u, i)->epoch &&
               world_chance(u->w, 1, 3)) {
        ask_latest(u, i);
    } else {
        fetch(c, source_of(c, i));
    }
}

// ---- answers ------------------------------------------------------------------------------------

// As clients do it: an entry of the list holds from its offset to the producer's next abort marker.
static enum fate reported_fate(const struct fetch_response_partition *a, const struct kbatch *b)
{
    enum fate fate = FATE_COMMITTED;
    for (int32_t i = 0; i < a->aborted_transactions_n; i++) {
        struct fetch_response_aborted *x = &a->aborted_transactions[i];
        if (x->producer_id != b->producer_id || x->first_offset > kbatch_last_offset(b)) {
            continue;
        }
        if (!(b->attributes & KBATCH_CONTROL)) {
            fate = FATE_ABORTED;
        } else if (marker_fate(b) == FATE_ABORTED) {
            x->first_offset = INT64_MAX;
        }
    }
    return fate;
}

static void take_records(struct consumer *c, const struct fetch_response_partition *a)
{
    struct truth *truth = &c->user.cluster->truth;
    struct user *u = &c->user;
    const struct partition *p = partition_of(u, a->partition_index);
    int64_t *offset = &c->places[a->partition_index].offset;
    struct slice rest = a->records;
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK; *offset = kbatch_last_offset(&b) + 1) {
        while (*offset < p->end && p->entries[*offset].base < 0) { // a mirror's source lacked it
            ++*offset;
        }
        const struct entry *e = *offset < p->end ? &p->entries[*offset] : NULL;
        if (!e || e->base != b.base_offset || e->crc != b.crc ||
            e->leader_epoch != b.leader_epoch || !kbatch_crc_is_valid(&b)) {
            report_fail(&u->w->report,
                        "%s gets a batch from broker %d that is not committed at %" PRId64 " of %s",
                        u->name, u->broker, *offset, p->name);
            return;
        }
        enum fate fate =
            u->w->opt.plant == PLANT_NO_ABORTED ? FATE_COMMITTED : reported_fate(a, &b);
        size_t txn = e->sent ? truth->sent[e->sent].txn : 0;
        if (u->role == &committed_consumer_role && txn) {
            truth_on_fate(truth, txn, fate,
                          arena_fmt(&u->mem, "a fetch of %s from broker %d", p->name, u->broker));
        }
    }
    if (a->records.n && *offset < p->stable) {
        u->until_ns = u->w->now_ns; // it does not rest while it is behind
    }
}

static void take_partition(struct consumer *c, const struct fetch_response_partition *a)
{
    struct place *p = &c->places[a->partition_index];
    // A follower may be behind; then the leader is asked.
    if (partition_of(&c->user, a->partition_index)->lost ||
        (p->at_follower && a->error_code == KERR_OFFSET_OUT_OF_RANGE) ||
        user_failed(&c->user, a->error_code)) {
        p->at_follower = false;
        return;
    }
    int64_t before = p->offset;
    take_records(c, a);
    // What it has missed while the store was down may take longer than the patience of this stage.
    if (c->stage == STAGE_AWAY && before < p->goal && p->offset > before) {
        user_succeed(&c->user);
    }
    if (a->preferred_read_replica >= 0) {
        p->at_follower = true;
        p->follower = a->preferred_read_replica;
    }
}

static void take_latest(struct consumer *c, const struct list_offsets_response *answer)
{
    struct user *u = &c->user;
    const struct list_offsets_response_partition *a = answer->topics->partitions;
    const struct partition *p = partition_of(u, a->partition_index);
    if (!p->lost && !user_failed(u, a->error_code) &&
        (a->offset < c->committed || a->offset > p->end)) {
        report_fail(&u->w->report, "%s is committed below %" PRId64 ", and broker %d says %" PRId64,
                    p->name, c->committed, u->broker, a->offset);
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct consumer *c = (struct consumer *)u;
    const struct fetch_response *a = answer;
    if (key == KAPI_list_offsets) {
        take_latest(c, answer);
        return;
    }
    c->sessions[u->broker].id = a->session_id;
    if (a->error_code || !a->session_id) {
        c->sessions[u->broker] = (struct fetch_session){0};
    }
    for (int32_t i = 0; i < a->responses_n; i++) {
        for (int32_t k = 0; k < a->responses[i].partitions_n; k++) {
            take_partition(c, &a->responses[i].partitions[k]);
        }
    }
    note_progress(c);
}

const struct role consumer_role = {"consumer", sizeof(struct consumer), 100, true, begin_round,
                                   on_answer};
const struct role committed_consumer_role = {
    "committed consumer", sizeof(struct consumer), 100, true, begin_round, on_answer};

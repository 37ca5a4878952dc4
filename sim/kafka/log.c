// SPDX-License-Identifier: Apache-2.0
//
// The shared log. Disks of controllers lose nothing, but a slow or stuck one delays the commits.
#include <inttypes.h>

#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/kraft/snapshot.h"
#include "sim/kafka/controllers.h"

enum { LOOK_MS = 250, IDLE_MS = 500, FETCH_TIMEOUT_MS = 1000, RESIGN_MS = 3000 };

static void expect_ok(struct controllers *k, enum err e, struct buf *why)
{
    if (e) {
        report_fail(&k->w->report, "the controllers' own metadata is refused: %.*s",
                    SLICE_ARG(*why));
    }
    buf_fini(why);
}

static void replay(struct controllers *k, struct kraft_image *m, const struct kafka_batch *b)
{
    struct buf why = {0};
    struct slice bytes = buf_slice(&b->bytes);
    expect_ok(k, kraft_replay(m, &bytes, b->end, &why), &why);
}

int64_t kafka_log_end(const struct controllers *k)
{
    return k->batches_n ? k->batches[k->batches_n - 1].end : 0;
}

// ---- writing

static struct kafka_batch *append(struct controllers *k, const struct kraft_record *v, size_t n)
{
    struct world *w = k->w;
    const struct kraft_record *last = &v[n - 1];
    struct kafka_batch b = {
        .base = kafka_log_end(k),
        .end = kafka_log_end(k) + (int64_t)n,
        .epoch = k->epoch,
        .registers = last->type == KRAFT_REGISTER_BROKER_RECORD ? last->broker.broker_id : -1,
        .due_ns = w->now_ns + host_job_delay(k->nodes[k->leader].host)};
    kraft_batch_encode(&b.bytes, b.base, b.epoch, CLOCK_EPOCH_MS + w->now_ns / SIM_MS, v, n);
    mem_grow((void **)&k->batches, &k->batches_cap, k->batches_n + 1, sizeof(b));
    k->batches[k->batches_n] = b;
    k->written_ns = w->now_ns;
    return &k->batches[k->batches_n++];
}

void kafka_write(struct controllers *k, struct kraft_record r)
{
    struct buf why = {0};
    int64_t offset = kafka_log_end(k) + (int64_t)k->records_n;
    r.version = kraft_level_version(k->o.level, r.type);
    if (!k->w->report.silent) {
        kraft_record_fmt(&why, &r);
        report_line(&k->w->report, "metadata %" PRId64 ": %.*s", offset, SLICE_ARG(why));
        buf_clear(&why);
    }
    expect_ok(k, kraft_image_apply(&k->head, &r, offset, &why), &why);
    mem_grow((void **)&k->records, &k->records_cap, k->records_n + 1, sizeof(r));
    k->records[k->records_n++] = r;
}

void kafka_flush(struct controllers *k)
{
    if (k->records_n) {
        append(k, k->records, k->records_n);
    }
    k->records_n = 0;
}

static void append_one(struct controllers *k, struct kraft_record r)
{
    append(k, &r, 1);
}

// ---- committing

// The log is cut at the new snapshot or at the former one.
static void take_snapshot(struct controllers *k)
{
    struct buf why = {0};
    buf_fini(&k->snapshots[1].bytes);
    k->snapshots[1] = k->snapshots[0];
    k->snapshots[0] = (struct kafka_snapshot){.id = k->committed.end};
    expect_ok(k, kraft_snapshot_encode(&k->snapshots[0].bytes, &k->committed, &why), &why);
    k->start = k->snapshots[world_below(k->w, KAFKA_SNAPSHOTS)].id.offset;
    report_line(&k->w->report, "metadata: a snapshot at %" PRId64 "; the log starts at %" PRId64,
                k->committed.end.offset, k->start);
}

static void commit(struct controllers *k)
{
    const struct kafka_batch *b = &k->batches[k->committed_n++];
    replay(k, &k->committed, b);
    k->o.on_commit(k->w, &k->committed);
    if (!k->committed.in_transaction && b->end - k->snapshots[0].id.offset >= k->snapshot_records) {
        take_snapshot(k);
    }
}

// As in Raft, batches of earlier epochs are committed with the first one of the leader's epoch.
static void commit_due(struct controllers *k, struct controller *n)
{
    for (size_t i = k->committed_n; i < k->batches_n && k->batches[i].due_ns <= k->w->now_ns; i++) {
        if (k->batches[i].epoch != k->epoch) {
            continue;
        }
        if (n->high_watermark < 0) {
            kafka_begin_sessions(k);
        }
        while (k->committed_n <= i) {
            commit(k);
        }
        n->high_watermark = k->batches[i].end;
    }
}

// ---- leading

bool kafka_believes_to_lead(const struct controller *n)
{
    return n->leader == (int32_t)n->host->index;
}

bool kafka_leads(const struct controllers *k, const struct controller *n)
{
    return kafka_believes_to_lead(n) && n->epoch == k->epoch;
}

static bool reaches(const struct controller *n, const struct controller *other)
{
    const struct host *h = other->host;
    return other != n && host_runs(h) && h->paused_until_ns <= h->w->now_ns &&
           net_reaches(h->w, n->host->index, h->index);
}

static bool reaches_majority(const struct controllers *k, const struct controller *n)
{
    int reached = 1;
    for (int i = 0; i < KAFKA_VOTERS; i++) {
        reached += reaches(n, &k->nodes[i]);
    }
    return 2 * reached > KAFKA_VOTERS;
}

static void append_leader_change(struct controllers *k)
{
    struct leader_change_voter voters[KAFKA_VOTERS];
    for (int i = 0; i < KAFKA_VOTERS; i++) {
        voters[i] = (struct leader_change_voter){.id = KAFKA_FIRST_ID + i};
    }
    append_one(k, (struct kraft_record){.type = KRAFT_LEADER_CHANGE_RECORD,
                                        .leader_change = {0, KAFKA_FIRST_ID + k->leader, voters,
                                                          KAFKA_VOTERS, voters, KAFKA_VOTERS}});
}

static void build_head(struct controllers *k)
{
    kraft_image_fini(&k->head);
    kraft_image_init(&k->head, k->w->opt.seed);
    for (size_t i = 0; i < k->batches_n; i++) {
        replay(k, &k->head, &k->batches[i]);
    }
}

static void take_lead(struct controllers *k, struct controller *n)
{
    size_t kept = k->committed_n + world_below(k->w, k->batches_n - k->committed_n + 1);
    while (k->batches_n > kept) {
        report_line(&k->w->report, "metadata: the batch at %" PRId64 " is dropped",
                    k->batches[k->batches_n - 1].base);
        buf_fini(&k->batches[--k->batches_n].bytes);
    }
    n->epoch = k->epoch += 1 + (int32_t)world_below(k->w, 2); // an election may have failed
    n->leader = k->leader = (int32_t)n->host->index;
    n->high_watermark = -1;
    n->contact_ns = k->w->now_ns;
    report_line(&k->w->report, "host %d leads the controllers in epoch %d from %" PRId64, k->leader,
                k->epoch, kafka_log_end(k));
    append_leader_change(k);
    build_head(k);
}

static void follow(struct controllers *k, struct controller *n)
{
    struct world *w = k->w;
    const struct controller *leader = &k->nodes[k->leader];
    int64_t silent_ns = w->now_ns - n->contact_ns;
    if (reaches(n, leader) && kafka_leads(k, leader)) {
        n->epoch = k->epoch;
        n->leader = k->leader;
        n->contact_ns = w->now_ns;
        n->patience_ns = FETCH_TIMEOUT_MS * SIM_MS + faults_up_to(w, FETCH_TIMEOUT_MS);
    } else if (kafka_believes_to_lead(n)) {
        n->leader = silent_ns > RESIGN_MS * SIM_MS ? -1 : n->leader;
    } else if (silent_ns > n->patience_ns) {
        n->leader = -1;
        // Kafka: pre-vote. A follower whose leader is well gives no vote.
        bool is_well = host_runs(leader->host) && kafka_leads(k, leader) &&
                       w->now_ns - leader->contact_ns < FETCH_TIMEOUT_MS * SIM_MS;
        if (!is_well && reaches_majority(k, n)) {
            take_lead(k, n);
        }
    }
}

int64_t kafka_log_turn(struct controllers *k, struct controller *n)
{
    int64_t now_ns = k->w->now_ns, next_ns = now_ns + LOOK_MS * SIM_MS;
    if (!kafka_leads(k, n)) {
        follow(k, n);
    } else if (reaches_majority(k, n)) {
        n->contact_ns = now_ns;
        if (now_ns - k->written_ns >= IDLE_MS * SIM_MS) {
            append_one(k, kraft_record_of(KRAFT_NO_OP_RECORD));
        }
        commit_due(k, n);
        for (size_t i = k->committed_n; i < k->batches_n; i++) {
            int64_t due_ns = k->batches[i].due_ns;
            next_ns = due_ns > now_ns && due_ns < next_ns ? due_ns : next_ns;
        }
    } else if (now_ns - n->contact_ns > RESIGN_MS * SIM_MS) {
        n->leader = -1;
    }
    return next_ns;
}

// ---- the beginning

static void append_level(struct controllers *k, const char *name, int16_t level)
{
    if (level) {
        append_one(k, (struct kraft_record){.type = KRAFT_FEATURE_RECORD,
                                            .feature = {slice_str(name), level}});
    }
}

// The first leader has written the levels in a transaction, and has stopped.
void kafka_log_init(struct controllers *k)
{
    k->epoch = 1;
    k->snapshot_records = 8 << world_below(k->w, 8);
    k->response_max = (size_t)256 << world_below(k->w, 10);
    kraft_image_init(&k->head, k->w->opt.seed);
    kraft_image_init(&k->committed, k->w->opt.seed);
    append_leader_change(k);
    append_one(k, kraft_record_of(KRAFT_BEGIN_RECORD));
    append_level(k, KRAFT_LEVEL_FEATURE, k->o.level);
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        append_level(k, kfeature_name(f), k->o.features.levels[f]);
    }
    if (k->o.features.levels[KFEATURE_ELR]) {
        struct slice value = slice_str(arena_fmt(&k->mem, "%d", k->o.min_insync));
        append_one(k, (struct kraft_record){.type = KRAFT_CONFIG_RECORD,
                                            .config = {KRAFT_OF_BROKER, SLICE_LIT(""),
                                                       SLICE_LIT("min.insync.replicas"), value}});
    }
    append_one(k, kraft_record_of(KRAFT_END_RECORD));
    while (k->committed_n < k->batches_n) {
        commit(k);
    }
}

void kafka_log_fini(struct controllers *k)
{
    for (size_t i = 0; i < k->batches_n; i++) {
        buf_fini(&k->batches[i].bytes);
    }
    for (size_t i = 0; i < KAFKA_SNAPSHOTS; i++) {
        buf_fini(&k->snapshots[i].bytes);
    }
    kraft_image_fini(&k->head);
    kraft_image_fini(&k->committed);
    mem_free(k->batches);
    mem_free(k->records);
}

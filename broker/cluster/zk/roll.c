// SPDX-License-Identifier: Apache-2.0
//
// The roll call tells a live broker from a registration that has outlived its process
// (docs/decisions/0039). Each change of /brokers/ids is a call. A broker answers with the report
// E-present of reports.c, which names the registrations that it sees:
//
//   VERSION SUM
//
// VERSION is that of /brokers/ids, which each start raises. SUM is the sum of the brokers' epochs.
#include <stdlib.h>

#include "broker/cluster/zk/source_internal.h"

enum { ANSWER_MS = 3000, LOOK_MS = 5 };

const char *kzk_answer_path(const struct kzk *k, struct arena *a, int64_t epoch)
{
    return kzk_path(k, a, "%s/%lld-present", KZ_REPORTS, (long long)epoch);
}

// Brokers that stay without a session are left out, because each broker has its own view of them.
struct slice kzk_answer(const struct kzk *k, struct arena *a)
{
    unsigned long long sum = 0;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        struct reeve_stat stat;
        const char *path = kzk_path(k, a, "%s/%d", KZ_BROKER_IDS, k->brokers[i].id);
        sum += kzk_node(k, KZK_BROKERS, path, NULL, NULL, &stat) ? (uint64_t)stat.czxid : 0;
    }
    return slice_str(arena_fmt(a, "%d %llu\n", k->brokers_version, sum));
}

// A deaf broker cannot answer, but its heartbeats show that it runs.
bool kzk_is_silent(const struct kzk *k, const struct kcluster_broker *b, struct slice answer,
                   struct arena *a)
{
    if (!b->answers || k->has_kafka_brokers || b->id == k->self.id ||
        (b->health.is_deaf && !b->health.verdict)) {
        return false;
    }
    struct slice given;
    return !kzk_node(k, KZK_ADMIN, kzk_answer_path(k, a, b->epoch), a, &given, NULL) ||
           !slice_eq(given, answer);
}

static void make_call(struct kzk *k, reeve_done_fn *done, struct arena *a)
{
    struct reeve_request q =
        reeve_request_set(kzk_path(k, a, KZ_BROKER_IDS), NULL, 0, REEVE_ANY_VERSION);
    reeve_submit(k->zk, &q, done, k);
}

// ---- a call for the holder of this broker's id

static void on_called(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    k->call = (struct kzk_call){
        .is_open = !r->error, .version = r->stat.version, .looked_ms = reeve_now_ms(k->zk)};
}

// A broker that has just registered answers only when it has read all topics.
enum kzk_life kzk_call(struct kzk *k, int64_t epoch, struct arena *a)
{
    struct slice given;
    if (!kzk_node(k, KZK_ADMIN, kzk_answer_path(k, a, epoch), a, &given, NULL)) {
        return KZK_UNKNOWN;
    }
    if (!k->call.is_open) {
        make_call(k, on_called, a);
        return KZK_UNKNOWN;
    }
    // Each look follows a read. While the service holds that read, as during an election, the
    // holder cannot answer either, so that time does not count.
    int64_t passed_ms = reeve_now_ms(k->zk) - k->call.looked_ms;
    k->call.looked_ms += passed_ms;
    k->call.waited_ms += passed_ms < KZK_RETRY_MS ? passed_ms : KZK_RETRY_MS;
    bool is_over = k->call.waited_ms >= ANSWER_MS;
    k->call.is_open = !is_over;
    if (strtol(arena_fmt(a, "%.*s", SLICE_ARG(given)), NULL, 10) >= k->call.version) {
        return KZK_ALIVE;
    }
    return is_over && reeve_cache_in_sync(k->caches[KZK_ADMIN]) ? KZK_DEAD : KZK_UNKNOWN;
}

// ---- the last call before a stop

static bool have_all_answered(const struct kzk *k)
{
    struct arena a = {0};
    struct slice answer = kzk_answer(k, &a);
    bool have = k->brokers_version != k->last_call.version;
    for (const struct kcluster_broker *b = k->brokers; have && b < k->brokers + k->brokers_n; b++) {
        have = b->health.verdict || !kzk_is_silent(k, b, answer, &a);
    }
    arena_fini(&a);
    return have;
}

static void look_for_answers(void *kzk)
{
    struct kzk *k = kzk;
    if (!k->connected || reeve_now_ms(k->zk) >= k->last_call.until_ms || have_all_answered(k) ||
        reeve_after(k->zk, LOOK_MS, look_for_answers, k) != REEVE_OK) {
        k->last_call.done(k);
    }
}

// A broker reads the znodes below /brokers in the order of their changes. So one that has answered
// this call has the states of the partitions that were written before it.
void kzk_last_call(struct kzk *k, reeve_task_fn *done)
{
    struct arena a = {0};
    k->last_call.version = k->brokers_version;
    k->last_call.until_ms = reeve_now_ms(k->zk) + ANSWER_MS;
    k->last_call.done = done;
    make_call(k, NULL, &a);
    look_for_answers(k);
    arena_fini(&a);
}

void kzk_cancel_last_call(struct kzk *k)
{
    reeve_cancel(k->zk, look_for_answers, k);
}

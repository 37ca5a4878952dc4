// SPDX-License-Identifier: Apache-2.0
//
// The steps, from the bottom of this file to its top: check the topic, read the records if they are
// to be copied, compose the batch, send it, and archive the records.
#include "broker/coordination/share_fetch/letters.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/outbound/changes/admin.h"
#include "broker/outbound/peer/pool.h"
#include "broker/replication/replica/append.h"
#include "broker/replication/replica/read.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"

enum {
    IN_FLIGHT_MAX = 64, // batches, of all share partitions
    RANGES_MAX = 256,
    BATCH_BYTES = 256 * 1024, // a batch takes no further letter beyond it
    READ_BYTES = 1 << 20,
    UNPACKED_BYTES = 16 << 20, // no further batch is decompressed beyond it
    TIMEOUT_MS = 25000,        // less than a broker waits for the response of another
    DELAY_MIN_MS = 100,
    DELAY_MAX_MS = 5000,
    PRODUCE_VERSION = 9
};

struct kletters {
    struct kstore_task task; // first: the read
    struct kwork work;
    struct kappend append;
    struct kpeers_call call;
    struct kshares *rt;
    struct kshare_partition *partition; // NULL: it was dropped
    struct arena mem;
    struct slice group, source, topic; // copies, because a job reads them
    int32_t source_index, index;
    size_t bytes_max; // of a batch in the topic
    int32_t count_max;

    struct kshare_letters ranges[RANGES_MAX];
    int32_t ranges_n;
    int32_t at;   // the range of the next letter
    int64_t next; // its offset; INT64_MAX: all are composed
    bool is_full;
    struct buf batch, headers;
    struct kbatch_builder builder;
};

// ---- results

static void fail(struct kshare_partition *p, const char *why)
{
    struct kshares *rt = p->rt;
    int64_t ms = p->letters_delay_ms ? 2 * p->letters_delay_ms : DELAY_MIN_MS;
    p->letters_delay_ms = ms < DELAY_MAX_MS ? ms : DELAY_MAX_MS;
    p->letters_at = mono_add_ms(rt->env->now, p->letters_delay_ms);
    rt->failed_letters++;
    if (p->letters_delay_ms > 1000) { // a new topic or leader takes less
        log_some(
            &rt->env->log, LOG_ERROR, LOG_ONE, p->key.hash,
            "share group %.*s cannot write the dead letters of %.*s-%d to %s: %s. The group "
            "waits until that works, or until its errors.deadletterqueue.topic.name is removed",
            SLICE_ARG(p->group), SLICE_ARG(p->replica->topic->image->name), p->id.index,
            p->config.dead_letter_topic, why);
    }
}

static void finish(struct kletters *l, int16_t error)
{
    struct kshare_partition *p = l->partition;
    if (p && (error == KERR_MESSAGE_TOO_LARGE || error == KERR_RECORD_LIST_TOO_LARGE)) {
        p->letters_refused = l->builder.count;
    }
    if (p && error) {
        fail(p, kerr_name(error));
    } else if (p) {
        if (l->at < l->ranges_n) {
            l->ranges[l->at++].end = l->next;
        }
        kshare_on_letters(&p->core, l->ranges, l->at);
        l->rt->tally.dead_letters += l->builder.count;
        p->letters_delay_ms = 0;
        p->letters_refused = 0;
    }
    if (p) {
        p->letters = NULL;
        kshare_partition_set_due(p);
    }
    l->rt->letters_n--;
    buf_fini(&l->batch);
    buf_fini(&l->headers);
    arena_fini(&l->mem);
    mem_free(l);
}

void kletters_drop(struct kshare_partition *p)
{
    if (p->letters) {
        p->letters->partition = NULL;
    }
}

// ---- sending

static void on_appended(struct kappend *a)
{
    mem_free(a->parts->work->append.out.blamed);
    finish(a->owner, a->parts->error);
}

static void append_here(struct kletters *l, struct kreplica *replica)
{
    struct kappend *a = &l->append;
    kappend_init(l->rt->replicas, a, &l->mem, 1);
    a->timeout_ms = TIMEOUT_MS;
    a->done = on_appended;
    a->owner = l;
    kappend_add_batch(a, replica, buf_slice(&l->batch), false);
    bool has_begun = kappend_begin(a);
    must(has_begun);
}

static void on_response(struct kpeers_call *c, const void *response)
{
    const struct produce_response *a = response;
    int16_t error = KERR_NETWORK_EXCEPTION;
    if (a && a->responses_n == 1 && a->responses->partition_responses_n == 1) {
        error = a->responses->partition_responses->error_code;
    }
    finish(c->owner, error);
}

static void produce_at(struct kletters *l, int32_t leader)
{
    struct produce_request_partition partition = {l->index, buf_slice(&l->batch)};
    struct produce_request_topic topic = {
        .name = l->topic, .partition_data = &partition, .partition_data_n = 1};
    struct produce_request q = {
        .acks = -1, .timeout_ms = TIMEOUT_MS, .topic_data = &topic, .topic_data_n = 1};
    l->call = (struct kpeers_call){.use = KPEERS_DEAD_LETTERS, .done = on_response, .owner = l};
    kpeers_request(l->rt->replicas->peers, leader, KAPI_produce, PRODUCE_VERSION, &q, &l->call);
}

static void send_batch(struct kletters *l)
{
    struct kreplicas *rm = l->rt->replicas;
    const struct ktopic *t = ktopics_get(&rm->meta->topics, l->topic);
    int16_t error;
    struct kreplica *here = kreplica_find(rm, l->topic, l->index, -1, &error);
    int32_t leader =
        t && l->index < t->image->partitions_n ? t->image->partitions[l->index].leader : -1;
    kbatch_end(&l->builder);
    if (here && kpart_has_enough(&here->core)) {
        append_here(l, here);
    } else if (!here && leader >= 0 && leader != rm->self) {
        produce_at(l, leader);
    } else {
        finish(l, here ? KERR_NOT_ENOUGH_REPLICAS : error);
    }
}

// ---- composing

static void put_header(struct kletters *l, const char *name, struct slice value)
{
    struct slice prefix = SLICE_LIT("__dlq.errors.");
    kout_varlong(&l->headers, (int64_t)(prefix.n + strlen(name)));
    buf_put_slice(&l->headers, prefix);
    buf_put_slice(&l->headers, slice_str(name));
    kout_varlong(&l->headers, (int64_t)value.n);
    buf_put_slice(&l->headers, value);
}

static void put_number(struct kletters *l, const char *name, int64_t number)
{
    char text[24];
    snprintf(text, sizeof(text), "%lld", (long long)number);
    put_header(l, name, slice_str(text));
}

// Applications match these names and texts, which are Kafka's. Returns the number of headers.
static int32_t put_headers(struct kletters *l)
{
    const struct kshare_letters *range = &l->ranges[l->at];
    buf_clear(&l->headers);
    put_header(l, "topic", l->source);
    put_number(l, "partition", l->source_index);
    put_number(l, "offset", l->next);
    put_header(l, "group", l->group);
    put_number(l, "delivery.count", range->count);
    put_header(l, "message",
               range->is_rejected ? SLICE_LIT("Offset rejected by client.")
                                  : SLICE_LIT("Offset delivery count exceeded the threshold."));
    return 6;
}

// Adds the next letter. It has no key and no value if they are too large for the topic.
static void put_letter(struct kletters *l, struct slice key, struct slice value)
{
    bool fits = key.n + value.n <= l->bytes_max;
    struct krecord r = {.offset_delta = l->builder.count,
                        .key = fits ? key : SLICE_NULL,
                        .value = fits ? value : SLICE_NULL};
    r.headers_n = put_headers(l);
    r.headers = buf_slice(&l->headers);
    size_t before = l->batch.n;
    krecord_encode(&l->batch, &r);
    if (l->batch.n > l->bytes_max) {
        l->batch.n = before;
        l->is_full = true;
        if (l->builder.count) {
            return;
        }
        r.key = r.value = SLICE_NULL;
        krecord_encode(&l->batch, &r);
    }
    l->builder.count++;
    l->is_full |= l->batch.n >= BATCH_BYTES || l->builder.count >= l->count_max;
    if (++l->next == l->ranges[l->at].end) {
        l->next = ++l->at < l->ranges_n ? l->ranges[l->at].first : INT64_MAX;
    }
}

// Adds letters without a copy for the offsets below `end`.
static void put_below(struct kletters *l, int64_t end)
{
    while (!l->is_full && l->next < end) {
        put_letter(l, SLICE_NULL, SLICE_NULL);
    }
}

// Records that cannot be read get no copy: they may be the reason why they were rejected.
// Returns the bytes of the records.
static size_t copy_from(struct kletters *l, struct kbatch b)
{
    struct buf upgraded = {0}, plain = {0};
    struct slice records = {0};
    int64_t last = kbatch_last_offset(&b);
    enum err e = kbatch_crc_is_valid(&b) ? ERR_OK : ERR_CORRUPT;
    if (!e && b.magic < KBATCH_MAGIC) {
        e = plog_upgrade(&b, &upgraded);
        e = e ? e : kbatch_peek(buf_slice(&upgraded), &b);
    }
    e = e ? e : plog_records_of(&b, &plain, &records);
    struct kin in = kin_of(records);
    for (int32_t i = 0; !e && i < b.count && !l->is_full && l->next <= last; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        int64_t offset = in.err ? -1 : krecord_offset(&b, &r);
        e = offset < 0 || offset > last ? ERR_MALFORMED : ERR_OK;
        put_below(l, e ? 0 : offset);
        if (!e && !l->is_full && l->next == offset) {
            put_letter(l, r.key, r.value);
        }
    }
    put_below(l, last < INT64_MAX ? last + 1 : last);
    buf_fini(&upgraded);
    buf_fini(&plain);
    return e ? UNPACKED_BYTES : records.n;
}

// It runs on the read lane.
static enum err take_range(struct kstore_task *t, struct kwork *w, struct plog_range *r)
{
    struct kletters *l = (struct kletters *)t;
    w->read.n = r->n;
    enum err e = r->file ? plog_range_read(r, buf_reserve(&t->data, r->n), &w->read.n) : ERR_OK;
    struct slice batches = slice_of(t->data.p, w->read.n);
    struct kbatch b;
    for (size_t n = 0; n < UNPACKED_BYTES && !l->is_full && !kbatch_next(&batches, &b);) {
        n += kbatch_last_offset(&b) >= l->next ? copy_from(l, b) : 0;
    }
    buf_fini(&t->data);
    return e;
}

// ---- beginning

static void on_read(struct kstore_task *t)
{
    struct kletters *l = (struct kletters *)t;
    if (l->work.error || !l->partition || kloop_is_stopping(l->rt->loop)) {
        finish(l, l->work.error ? l->work.error : KERR_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (!l->work.read.n) { // compaction has removed the records
        put_below(l, l->work.read.limit);
    }
    if (l->builder.count) {
        send_batch(l);
    } else {
        finish(l, KERR_OFFSET_NOT_AVAILABLE); // a new leader's high watermark is still too low
    }
}

static void begin_read(struct kletters *l, struct kreplica *replica)
{
    l->task = (struct kstore_task){.work = &l->work,
                                   .done = on_read,
                                   .take_range = take_range,
                                   .room = READ_BYTES,
                                   .converts = true};
    kreplica_read_add(&l->task, replica, l->next, replica->core.high_watermark, READ_BYTES);
    kreplica_read_one(&l->task);
}

static void begin(struct kshare_partition *p, const struct ktopic *t)
{
    struct kletters *l = p->letters = mem_zalloc(sizeof(*l));
    l->rt = p->rt;
    l->rt->letters_n++;
    l->partition = p;
    l->group = arena_copy(&l->mem, p->group);
    l->source = arena_copy(&l->mem, p->replica->topic->image->name);
    l->topic = arena_copy(&l->mem, t->image->name);
    l->source_index = p->id.index;
    l->index = p->id.index % t->image->partitions_n;
    l->bytes_max =
        (size_t)(t->conf.max_message_bytes < t->conf.segment_bytes ? t->conf.max_message_bytes
                                                                   : t->conf.segment_bytes);
    // The leader of the topic may have lower defaults than this broker.
    l->count_max = p->letters_refused ? p->letters_refused / 2 : INT32_MAX;
    bool copies = p->config.dead_letter_copies && p->letters_refused != 1;
    l->ranges_n = kshare_list_letters(&p->core, l->ranges, RANGES_MAX);
    l->next = l->ranges[0].first;
    kbatch_begin(&l->builder, &l->batch, 0, p->rt->env->wall.ms);
    put_below(l, copies ? p->replica->core.log.start : INT64_MAX);
    if (l->builder.count) {
        send_batch(l);
    } else {
        begin_read(l, p->replica);
    }
}

// The broker writes with its own rights. So these rules keep whoever may configure a group from
// writing to any topic. Returns what is wrong, or NULL.
static const char *check_topic(const struct kshares *rt, struct slice name, const struct ktopic *t)
{
    const struct kcluster_setting settings[] = {
        {SLICE_LIT("errors.deadletterqueue.group.enable"), SLICE_LIT("true")},
        {SLICE_LIT("message.timestamp.type"), SLICE_LIT("CreateTime")}};
    if (!ktopic_name_is_valid(name) || slice_has_prefix(name, SLICE_LIT("__"))) {
        return "the name is invalid, or begins with two underscores";
    }
    if (!slice_has_prefix(name, slice_str(rt->set->dead_letter_prefix))) {
        return "the name does not begin with errors.deadletterqueue.topic.name.prefix";
    }
    if (!t && rt->set->dead_letter_auto_create) {
        kauto_create_topic_with(rt->replicas->admin, name, settings, 2);
        return "the topic is not yet created";
    }
    if (!t || !t->image->partitions_n) {
        return "the topic does not exist";
    }
    return t->conf.dead_letters ? NULL : "the topic lacks errors.deadletterqueue.group.enable=true";
}

void kletters_continue(struct kshare_partition *p)
{
    struct kshare_letters first;
    if (p->letters || p->letters_at.ns > p->rt->env->now.ns ||
        !kshare_list_letters(&p->core, &first, 1)) {
        return;
    }
    if (!p->core.conf.has_dead_letters) { // they were turned off meanwhile
        struct kshare_letters ranges[RANGES_MAX];
        kshare_on_letters(&p->core, ranges, kshare_list_letters(&p->core, ranges, RANGES_MAX));
        kshare_partition_set_due(p);
        return;
    }
    struct slice name = slice_str(p->config.dead_letter_topic);
    const struct ktopic *t = ktopics_get(&p->rt->meta->topics, name);
    const char *why = check_topic(p->rt, name, t);
    if (why) {
        fail(p, why);
    } else if (p->rt->letters_n >= IN_FLIGHT_MAX) {
        p->letters_at = mono_add_ms(p->rt->env->now, DELAY_MIN_MS);
    } else {
        begin(p, t);
    }
}

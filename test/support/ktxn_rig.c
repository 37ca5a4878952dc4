// SPDX-License-Identifier: Apache-2.0
#include "test/support/ktxn_rig.h"

#include "base/mem.h"
#include "base/must.h"
#include "broker/base/text.h"
#include "broker/wire/batch.h"

enum { DECODED_MAX = 1024 * 1024 };

// Through the codec and back, into memory of the arena.
static void *travel(struct arena *mem, struct kmsg_form form, const void *msg)
{
    struct buf b = {0};
    kmsg_encode(&b, form, msg);
    struct kin in = kin_of(arena_copy(mem, buf_slice(&b)));
    buf_fini(&b);
    void *out = arena_zalloc(mem, form.type->size);
    kmsg_decode(&in, form, DECODED_MAX, mem, out);
    must(!in.err);
    must(!kin_left(&in));
    return out;
}

// ---- actions

static void on_answer(struct ktxn_rig *r, const struct kcoord_request *q, const void *msg)
{
    struct ktxn_ask *a = r->asks;
    while (a && a->request != q) {
        a = a->next;
    }
    must(a); // one answer for each request
    a->answer = travel(&a->mem, kapi_response_form(kapi_find(a->key), a->version), msg);
    a->request = NULL;
    arena_fini(&a->asked);
}

static void on_mark(struct ktxn_rig *r, int broker, const struct kaction *a)
{
    mem_grow((void **)&r->marks, &r->marks_cap, r->marks_n + 1, sizeof(*r->marks));
    struct ktxn_rig_mark *m = &r->marks[r->marks_n++];
    *m = (struct ktxn_rig_mark){.broker = broker,
                                .id = a->mark.id,
                                .partition = a->mark.partition,
                                .producer_id = a->mark.producer_id,
                                .producer_epoch = a->mark.producer_epoch,
                                .commit = a->mark.commit,
                                .version = a->mark.version,
                                .coordinator_epoch = a->mark.coordinator_epoch};
    struct transaction_log_value v = {
        .transaction_partitions = (struct transaction_log_value_topic *)(uintptr_t)a->mark.topics,
        .transaction_partitions_n = a->mark.topics_n};
    const struct transaction_log_value *copy =
        travel(&m->mem, (struct kmsg_form){&kmsg_transaction_log_value, 0, false}, &v);
    m->topics = copy->transaction_partitions;
    m->topics_n = copy->transaction_partitions_n;
}

static void on_action(struct ktxn_rig *r, int broker, struct kaction *a)
{
    switch (a->type) {
    case KACTION_RESPOND:
        on_answer(r, a->respond.request, a->respond.msg);
        break;
    case KACTION_WRITE:
        mem_grow((void **)&r->writes, &r->writes_cap, r->writes_n + 1, sizeof(*r->writes));
        r->writes[r->writes_n++] = (struct ktxn_rig_write){.broker = broker,
                                                           .id = a->write.id,
                                                           .partition = a->write.partition,
                                                           .batch = a->write.batch};
        a->write.batch = (struct buf){0};
        break;
    case KACTION_MARK:
        on_mark(r, broker, a);
        break;
    case KACTION_LOG:
        r->says++;
        break;
    default:
        must(false);
    }
}

void ktxn_rig_step(struct ktxn_rig *r, int broker, struct kcoord_event ev)
{
    ev.now = r->now;
    ev.wall = r->wall;
    ev.fresh_id = r->no_ids ? -1 : r->next_id;
    ev.txn_level = r->level;
    struct kcoord_out out;
    ktxn_step(r->coords[broker], &ev, &out);
    r->last[broker] = out;
    r->next_id += out.took_id;
    for (size_t i = 0; i < out.n; i++) {
        on_action(r, broker, &out.actions[i]);
    }
    ktxn_check(r->coords[broker]);
    while (!r->hold_writes && r->writes_n) {
        ktxn_rig_written(r, 0, r->write_error);
    }
}

static const struct ktxn_settings default_settings = {.timeout_max_ms = 15 * 60 * 1000,
                                                      .expiration_ms =
                                                          (int64_t)7 * 24 * 60 * 60 * 1000,
                                                      .bytes_max = KLIMIT_TRANSACTIONS_BYTES};

void ktxn_rig_pass(struct ktxn_rig *r, int64_t ms)
{
    struct mono end = mono_add_ms(r->now, ms);
    for (;;) {
        struct mono first = end;
        int who = -1;
        for (int i = 0; i < KTXN_RIG_BROKERS; i++) {
            if (r->last[i].needs_tick && r->last[i].deadline.ns <= first.ns) {
                first = r->last[i].deadline;
                who = i;
            }
        }
        if (first.ns > r->now.ns) {
            r->wall.ms += mono_diff_ms(first, r->now);
            r->now = first;
        }
        if (who < 0) {
            return;
        }
        ktxn_rig_step(r, who, (struct kcoord_event){.type = KCOORD_TICK});
    }
}

// ---- writes

static void append(struct ktxn_rig *r, struct ktxn_rig_write *w)
{
    if (w->appended || w->lost) {
        return;
    }
    w->appended = true;
    struct slice in = buf_slice(&w->batch);
    struct kbatch b;
    must(!kbatch_next(&in, &b));
    must(kbatch_crc_is_valid(&b));
    must(!in.n);
    kbatch_assign_offset(w->batch.p, r->ends[w->partition], 0);
    r->ends[w->partition] += b.last_delta + 1;
    buf_put_slice(&r->logs[w->partition], buf_slice(&w->batch));
}

static void remove_write(struct ktxn_rig *r, size_t i)
{
    buf_fini(&r->writes[i].batch);
    memmove(&r->writes[i], &r->writes[i + 1], (--r->writes_n - i) * sizeof(*r->writes));
}

void ktxn_rig_written(struct ktxn_rig *r, size_t i, int16_t error)
{
    must(i < r->writes_n);
    struct ktxn_rig_write *w = &r->writes[i];
    int broker = w->broker;
    uint64_t id = w->id;
    if (!error || error == KERR_REQUEST_TIMED_OUT) {
        append(r, w);
    }
    error = w->lost ? KERR_NOT_LEADER_OR_FOLLOWER : error;
    remove_write(r, i);
    ktxn_rig_step(r, broker, (struct kcoord_event){KCOORD_WRITTEN, .write = id, .error = error});
}

// ---- markers

void ktxn_rig_drop_mark(struct ktxn_rig *r, size_t i)
{
    arena_fini(&r->marks[i].mem);
    memmove(&r->marks[i], &r->marks[i + 1], (--r->marks_n - i) * sizeof(*r->marks));
}

void ktxn_rig_marked(struct ktxn_rig *r)
{
    must(r->marks_n);
    int broker = r->marks[0].broker;
    uint64_t id = r->marks[0].id;
    ktxn_rig_drop_mark(r, 0);
    ktxn_rig_step(r, broker, (struct kcoord_event){KCOORD_MARKED, .mark = id});
}

// ---- who leads

static void load(struct ktxn_rig *r, int32_t partition)
{
    int broker = r->leaders[partition];
    struct slice all = buf_slice(&r->logs[partition]), rest = all;
    struct kbatch b;
    size_t first = !kbatch_next(&rest, &b) ? b.bytes.n : 0;
    struct buf copy = {0}; // that goes at once
    buf_put_slice(&copy, all);
    ktxn_rig_step(r, broker,
                  (struct kcoord_event){KCOORD_LOAD, .partition = partition,
                                        .partitions = KTXN_RIG_PARTS,
                                        .epoch = ++r->epochs[partition]});
    ktxn_rig_step(r, broker,
                  (struct kcoord_event){KCOORD_RECORDS, .partition = partition,
                                        .batches = slice_head(buf_slice(&copy), first)});
    ktxn_rig_step(r, broker,
                  (struct kcoord_event){KCOORD_RECORDS, .partition = partition,
                                        .batches = slice_skip(buf_slice(&copy), first)});
    buf_fini(&copy);
    ktxn_rig_step(r, broker, (struct kcoord_event){KCOORD_LOADED, .partition = partition});
}

static void settle_writes(struct ktxn_rig *r, int32_t partition, size_t kept)
{
    for (size_t i = 0; i < r->writes_n; i++) {
        struct ktxn_rig_write *w = &r->writes[i];
        if (w->partition == partition && !w->appended && !w->lost) {
            if (kept) {
                kept--;
                append(r, w);
            } else {
                w->lost = true;
            }
        }
    }
}

void ktxn_rig_lead(struct ktxn_rig *r, int32_t partition, int broker, size_t kept)
{
    settle_writes(r, partition, kept);
    ktxn_rig_step(r, r->leaders[partition],
                  (struct kcoord_event){KCOORD_UNLOAD, .partition = partition});
    r->leaders[partition] = broker;
    load(r, partition);
}

void ktxn_rig_crash(struct ktxn_rig *r, int broker, size_t kept)
{
    for (int32_t i = 0; i < KTXN_RIG_PARTS; i++) {
        if (r->leaders[i] == broker) {
            settle_writes(r, i, kept);
        }
    }
    for (size_t i = r->writes_n; i-- > 0;) {
        if (r->writes[i].broker == broker) {
            remove_write(r, i);
        }
    }
    ktxn_free(&r->coords[broker]);
    for (struct ktxn_ask *a = r->asks; a; a = a->next) {
        if (a->request && a->broker == broker) {
            a->request = NULL;
            arena_fini(&a->asked);
        }
    }
    r->coords[broker] = ktxn_new(&r->set);
    r->last[broker].needs_tick = false;
    for (int32_t i = 0; i < KTXN_RIG_PARTS; i++) {
        if (r->leaders[i] == broker) {
            load(r, i);
        }
    }
}

// ---- records

void ktxn_rig_put(struct ktxn_rig *r, const char *id, const struct transaction_log_value *v)
{
    struct ktxn_rig_write w = {.partition = ktext_partition(slice_str(id), KTXN_RIG_PARTS)};
    struct buf key = {0}, value = {0};
    kout_i16(&key, 0);
    kmsg_encode(&key, (struct kmsg_form){&kmsg_transaction_log_key, 0, false},
                &(struct transaction_log_key){slice_str(id)});
    kout_i16(&value, 1);
    kmsg_encode(&value, (struct kmsg_form){&kmsg_transaction_log_value, 1, true}, v);
    struct kbatch_builder m;
    kbatch_begin(&m, &w.batch, 0, r->wall.ms);
    kbatch_put(&m, buf_slice(&key), buf_slice(&value), r->wall.ms);
    kbatch_end(&m);
    append(r, &w);
    buf_fini(&w.batch);
    buf_fini(&key);
    buf_fini(&value);
    ktxn_rig_lead(r, w.partition, r->leaders[w.partition], 0);
}

int16_t ktxn_rig_last(struct ktxn_rig *r, const char *id, struct arena *mem,
                      struct transaction_log_value *v)
{
    struct slice log = buf_slice(&r->logs[ktext_partition(slice_str(id), KTXN_RIG_PARTS)]);
    struct kbatch b;
    do {
        must(!kbatch_next(&log, &b));
    } while (log.n);
    struct kin in = kin_of(b.records);
    struct krecord record;
    krecord_next(&in, &record);
    in = kin_of(record.value);
    int16_t version = kin_i16(&in);
    kmsg_decode(&in, (struct kmsg_form){&kmsg_transaction_log_value, version, version > 0},
                DECODED_MAX, mem, v);
    must(!in.err);
    return version;
}

// ---- life

void ktxn_rig_open(struct ktxn_rig *r)
{
    *r = (struct ktxn_rig){
        .now = {1000000000}, .wall = {1700000000000}, .set = default_settings, .next_id = 1};
    for (int i = 0; i < KTXN_RIG_BROKERS; i++) {
        r->coords[i] = ktxn_new(&r->set);
    }
    for (int32_t i = 0; i < KTXN_RIG_PARTS; i++) {
        load(r, i);
    }
}

static void free_ask(struct ktxn_ask *a)
{
    arena_fini(&a->asked);
    arena_fini(&a->mem);
    mem_free(a);
}

void ktxn_rig_drop(struct ktxn_rig *r, struct ktxn_ask **a)
{
    must(!(*a)->request);
    struct ktxn_ask **at = &r->asks;
    while (*at != *a) {
        at = &(*at)->next;
    }
    *at = (*a)->next;
    free_ask(*a);
    *a = NULL;
}

void ktxn_rig_close(struct ktxn_rig *r)
{
    for (int i = 0; i < KTXN_RIG_BROKERS; i++) {
        ktxn_free(&r->coords[i]);
    }
    for (struct ktxn_ask *a = r->asks, *next; a; a = next) {
        next = a->next;
        free_ask(a);
    }
    while (r->writes_n) {
        remove_write(r, 0);
    }
    while (r->marks_n) {
        ktxn_rig_drop_mark(r, 0);
    }
    mem_free(r->writes);
    mem_free(r->marks);
    for (int32_t i = 0; i < KTXN_RIG_PARTS; i++) {
        buf_fini(&r->logs[i]);
    }
}

struct ktxn_ask *ktxn_rig_ask(struct ktxn_rig *r, const char *id, int16_t key, int16_t version,
                              const void *msg)
{
    int32_t part = id && *id ? ktext_partition(slice_str(id), KTXN_RIG_PARTS) : -1;
    struct ktxn_ask *a = mem_zalloc(sizeof(*a));
    *a = (struct ktxn_ask){.next = r->asks, .key = key, .version = version};
    a->broker = part < 0 ? 0 : r->leaders[part];
    r->asks = a;
    a->request = arena_alloc(&a->asked, sizeof(*a->request));
    *a->request = (struct kcoord_request){
        .key = key,
        .version = version,
        .msg = travel(&a->asked, kapi_request_form(kapi_find(key), version), msg),
        .offsets_partition = 7};
    ktxn_rig_step(r, a->broker, (struct kcoord_event){KCOORD_REQUEST, .request = a->request});
    return a;
}

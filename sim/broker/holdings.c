// SPDX-License-Identifier: Apache-2.0
//
// A site holds each record that it has acknowledged, that it has served in an audit, or that the
// other site held before a promotion without losses. The next audit must find it, unless:
// - a dry run has named its offset as a cut, and the operator has accepted that;
// - it is below the start of the log, and this site has trimmed it or has a short retention;
// - the topic is a copy and no archive, and the same holds for the other site.
// A mirror that copies has no other record than its source at any offset.
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/operate/manage/read.h"
#include "broker/server/parts.h"
#include "sim/broker/sites.h"

enum { REST_MS = 500, BURST_MS = 100, VALUE_BYTES = 100, CALL_MS = 4000 };

static void hold(struct holding *h, struct held x)
{
    mem_grow((void **)&h->v, &h->cap, h->n + 1, sizeof(*h->v));
    h->v[h->n++] = x;
}

// ---- producers

// Each record has a key of its own, so compaction removes none.
static void begin_write(struct ktask *t)
{
    struct site_producer *x = (struct site_producer *)t;
    struct sites *s = x->place->all;
    if (s->w->now_ns < x->place->quiet_to_ns || !place_has(x->place, x->topic)) {
        return;
    }
    uint8_t value[VALUE_BYTES] = {0};
    int64_t ms = x->place->clients.host->env.wall.ms;
    struct buf batch = {0};
    struct kbatch_builder builder;
    x->record = s->records_n++;
    x->partition = (int32_t)world_below(s->w, SITE_PARTITIONS);
    be32_put(value, x->record);
    kbatch_begin(&builder, &batch, 0, ms);
    kbatch_put(&builder, slice_of(value, sizeof(x->record)), slice_of(value, sizeof(value)), ms);
    kbatch_end(&builder);
    struct produce_request_partition *part = KTASK_NEW(t, produce_request_partition);
    struct produce_request_topic *topic = KTASK_NEW(t, produce_request_topic);
    struct produce_request *q = KTASK_NEW(t, produce_request);
    *part =
        (struct produce_request_partition){x->partition, arena_copy(&t->mem, buf_slice(&batch))};
    *topic = (struct produce_request_topic){.name = slice_str(x->place->names[x->topic]),
                                            .partition_data = part,
                                            .partition_data_n = 1};
    *q = (struct produce_request){SLICE_NULL, -1, CALL_MS / 2, topic, 1};
    x->call = ktask_send(t, kto_leader(topic->name, x->partition), KAPI_produce, q);
    x->call->retry_ms = 0; // compaction would remove the first of two copies
    buf_fini(&batch);
}

// After a pause the producers catch up, so that they meet a command that has just ended its checks.
static void on_written(struct ktask *t)
{
    struct site_producer *x = (struct site_producer *)t;
    struct place *p = x->place;
    struct world *w = p->all->w;
    const struct produce_response *a = x->call ? x->call->response : NULL;
    const struct produce_response_partition *part = a ? a->responses->partition_responses : NULL;
    if (part && !part->error_code) {
        report_line(&w->report, "%c has record %" PRIu32 " at %" PRId64 " of %s-%d", p->name,
                    x->record, part->base_offset, p->names[x->topic], x->partition);
        hold(&p->topics[x->topic].partitions[x->partition],
             (struct held){part->base_offset, x->record});
        w->fig.batches++;
    }
    int64_t left_ms = (p->quiet_to_ns - w->now_ns) / SIM_MS;
    int64_t ms = 1 + (int64_t)world_below(w, left_ms <= 0 && left_ms > -BURST_MS ? 5 : 2 * REST_MS);
    x->call = NULL;
    shell_begin(&p->clients, t)->done = on_written;
    ktask_after(t, left_ms > 0 && left_ms < ms ? left_ms : ms, begin_write);
}

void holdings_start_producers(struct place *p)
{
    for (int topic = 0; topic < SITE_TOPICS; topic++) {
        struct site_producer *x = &p->topics[topic].producer;
        *x = (struct site_producer){.place = p, .topic = topic};
        shell_begin(&p->clients, &x->task)->done = on_written;
    }
}

bool holdings_are_still(const struct place *p)
{
    bool are = true;
    for (int topic = 0; topic < SITE_TOPICS; topic++) {
        are &= !p->topics[topic].producer.call;
    }
    return are;
}

// ---- what may be missing

void holdings_watch(struct place *p)
{
    for (const struct broker *b = p->cluster->brokers;
         b < p->cluster->brokers + p->cluster->brokers_n; b++) {
        bool runs = host_runs(b->host) && b->started;
        for (const struct kreplica *r = runs ? TAILQ_FIRST(&b->run.broker->replicas.all) : NULL; r;
             r = TAILQ_NEXT(r, link)) {
            int topic = r->topic ? place_topic_named(p, r->topic->image->name) : SITE_TOPICS;
            struct holding *h = topic < SITE_TOPICS ? &p->topics[topic].partitions[r->index] : NULL;
            if (h && r->core.log.start > h->highest_start) {
                h->highest_start = r->core.log.start;
            }
        }
    }
}

void holdings_trim(struct place *p)
{
    struct world *w = p->all->w;
    int topic = (int)world_below(w, (uint64_t)p->all->topics_n);
    struct holding *h = &p->topics[topic].partitions[0];
    if (!h->n || !world_chance(w, 1, 2)) {
        return;
    }
    struct delete_records_request_partition part = {0, h->v[world_below(w, h->n)].offset};
    struct delete_records_request_topic t = {slice_str(p->names[topic]), &part, 1};
    h->trimmed = part.offset > h->trimmed ? part.offset : h->trimmed;
    report_line(&w->report, "operator at %c: trim %s-0 to %" PRId64, p->name, p->names[topic],
                part.offset);
    place_call(p, kto_leader(t.name, 0), KAPI_delete_records,
               &(struct delete_records_request){&t, 1, CALL_MS / 2}, CALL_MS);
}

// She reads "the offsets FIRST to LAST of ...", which may name the earlier ones, too.
void holdings_on_cut(struct place *p, const struct link_loss *cut, uint32_t before_record)
{
    struct holding *h = &p->topics[place_topic_named(p, cut->name)].partitions[cut->partition];
    struct arena mem = {0};
    const char *text = arena_fmt(&mem, "%.*s", SLICE_ARG(cut->text));
    int64_t from = strtoll(text + strcspn(text, "0123456789"), NULL, 10);
    mem_grow((void **)&h->cuts, &h->cuts_cap, h->cuts_n + 1, sizeof(*h->cuts));
    h->cuts[h->cuts_n++] = (struct named_cut){strstr(text, "the earlier ones") ? 0 : from,
                                              from + cut->count, before_record};
    arena_fini(&mem);
}

static bool is_named(const struct holding *h, struct held x)
{
    bool is = false;
    for (const struct named_cut *c = h->cuts; c < h->cuts + h->cuts_n; c++) {
        is |= x.offset >= c->from && x.offset < c->to && x.record < c->before_record;
    }
    return is;
}

static bool may_delete(const struct place *p, int topic, int32_t partition, int64_t offset)
{
    const struct sites *s = p->all;
    const struct place *origin = topic == OWN_TOPIC ? p : s->origins[topic];
    return offset < p->topics[topic].partitions[partition].trimmed ||
           (p->is_small && topic != OWN_TOPIC) ||
           (origin == p ? s->expires[topic]
                        : !p->is_archive && may_delete(origin, topic, partition, offset));
}

void holdings_on_promotion(struct place *p, int topic, int32_t partition, size_t n)
{
    const struct holding *from = &p->other->topics[topic].partitions[partition];
    holdings_watch(p->other);
    for (const struct held *x = from->v; x < from->v + n; x++) {
        if (x->offset >= from->highest_start && !is_named(from, *x)) {
            hold(&p->topics[topic].partitions[partition], *x);
        }
    }
}

// ---- audits

static bool note_served(void *holding, const struct kmanage_record *r)
{
    hold(holding, (struct held){r->offset, be32_get(r->value.p)});
    return true;
}

static int compare_offsets(const void *a, const void *b)
{
    int64_t x = ((const struct held *)a)->offset, y = ((const struct held *)b)->offset;
    return (x > y) - (x < y);
}

static const struct held *find(const struct holding *served, int64_t offset)
{
    struct held key = {.offset = offset};
    return served->n ? bsearch(&key, served->v, served->n, sizeof(key), compare_offsets) : NULL;
}

static void judge(const struct place *p, int topic, int32_t partition, const struct holding *served)
{
    const struct holding *h = &p->topics[topic].partitions[partition];
    struct world *w = p->all->w;
    for (const struct held *x = h->v; x < h->v + h->n && !w->report.failed; x++) {
        const struct held *is = find(served, x->offset);
        if (is && is->record == x->record) {
            continue;
        }
        if (is_named(h, *x)) {
            w->fig.cut_records++;
        } else if (x->offset >= served->highest_start ||
                   !may_delete(p, topic, partition, x->offset)) {
            report_fail(&w->report,
                        "no command has named the loss of record %" PRIu32 " at %" PRId64
                        " of %s-%d at %c, whose log begins at %" PRId64,
                        x->record, x->offset, p->names[topic], partition, p->name, served->start);
        }
    }
}

static void audit_partition(struct place *p, int topic, int32_t partition)
{
    struct holding *h = &p->topics[topic].partitions[partition], served = {.trimmed = h->trimmed};
    struct arena mem = {0};
    struct kreader r = {.mem = &mem,
                        .topic = slice_str(p->names[topic]),
                        .only = &partition,
                        .only_n = 1,
                        .on_record = note_served,
                        .owner = &served};
    if (shell_read_to_end(&p->shell, &r)) {
        report_fail(&p->all->w->report, "at %c %s", p->name, p->shell.error);
    } else {
        holdings_watch(p);
        served.start = r.v->start;
        served.highest_start = h->highest_start;
        judge(p, topic, partition, &served);
    }
    mem_free(h->v);
    mem_free(h->cuts);
    *h = served;
    arena_fini(&mem);
}

void holdings_audit(struct place *p)
{
    for (int topic = 0; topic < p->all->topics_n; topic++) {
        bool is_held = p->topics[topic].partitions[0].n || place_has(p, topic);
        for (int32_t i = 0; is_held && i < SITE_PARTITIONS && !p->all->w->report.failed; i++) {
            audit_partition(p, topic, i);
        }
    }
}

void holdings_compare(const struct place *p)
{
    for (int i = 0; i < p->all->topics_n * SITE_PARTITIONS; i++) {
        int topic = i / SITE_PARTITIONS, partition = i % SITE_PARTITIONS;
        const struct holding *h = &p->topics[topic].partitions[partition];
        for (size_t k = 0; place_copies(p, topic) && k < h->n; k++) {
            const struct held *original =
                find(&p->other->topics[topic].partitions[partition], h->v[k].offset);
            if (original && original->record != h->v[k].record) {
                report_fail(
                    &p->all->w->report,
                    "the mirror %s-%d at %c copies, but differs from its source at %" PRId64,
                    p->names[topic], partition, p->name, original->offset);
                return;
            }
        }
    }
}

void holdings_fini(struct place *p)
{
    for (struct place_topic *t = p->topics; t < p->topics + SITE_TOPICS; t++) {
        ktask_fini(&t->producer.task);
        for (int32_t i = 0; i < SITE_PARTITIONS; i++) {
            mem_free(t->partitions[i].v);
            mem_free(t->partitions[i].cuts);
        }
    }
}

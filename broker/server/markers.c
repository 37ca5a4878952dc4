// SPDX-License-Identifier: Apache-2.0
#include "broker/server/markers.h"

#include "base/mem.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum {
    MARKER_BYTES = 78, // of a batch with a marker
    // Less than a coordinator waits for the response, which has other transactions' results, too.
    TIMEOUT_MS = 25000
};

struct kmarkers *kmarkers_new(int32_t most, void (*done)(struct kbroker *b, struct kmarkers *m),
                              void *owner)
{
    struct kmarkers *m = mem_zalloc(sizeof(*m));
    m->done = done;
    m->owner = owner;
    m->task.work = arena_zalloc(&m->mem, ((size_t)most + 1) * sizeof(*m->task.work));
    m->parts = arena_zalloc(&m->mem, ((size_t)most + 1) * sizeof(*m->parts));
    return m;
}

void kmarkers_add(struct kbroker *b, struct kmarkers *m, struct slice topic, int32_t partition,
                  const struct plog_txn *txn)
{
    struct kmarkers_part *part = &m->parts[m->n++];
    part->of = m;
    struct kpartition *p = kpartition_find(b, topic, partition, -1, &part->error);
    if (txn->producer_id < 0 || txn->producer_epoch < 0) {
        part->error = KERR_INVALID_REQUEST;
    } else if (p && !kpart_has_enough(&p->core)) {
        part->error = KERR_NOT_ENOUGH_REPLICAS;
    } else if (p) {
        part->work = &m->task.work[m->task.work_n++];
        *part->work =
            (struct kwork){.log = &p->log, .epoch = p->core.epoch, .end_txn = {.txn = *txn}};
        kwriters_forget(&p->writers, txn->producer_id);
    }
}

static void let_go(struct kbroker *b, struct kmarkers *m)
{
    if (--m->left == 0) {
        kloop_cancel(&b->loop, &m->timer);
        m->done(b, m);
        arena_fini(&m->mem);
        mem_free(m);
    }
}

static void end_part(struct kbroker *b, struct kmarkers_part *part, int16_t error)
{
    const struct kpartition *p = kpartition_of(part->work);
    const struct plog_txn *txn = &part->work->end_txn.txn;
    part->error = error;
    if (!error && p->user == &kgroups_state) {
        kgroups_on_txn_end(b, p->index, txn->producer_id, txn->commit);
    }
    let_go(b, part->of);
}

void kmarkers_on_acknowledged(struct kbroker *b, struct kpart_producer *p, int16_t error)
{
    end_part(b, (struct kmarkers_part *)p, error);
}

// They stay, and may still be committed. Whoever wants them asks again.
void kmarkers_on_timer(struct kbroker *b, struct kmarkers *m)
{
    m->left++;
    for (int32_t i = 0; i < m->n; i++) {
        if (m->parts[i].waits.waits) {
            kpart_forget_producer(&kpartition_of(m->parts[i].work)->core, &m->parts[i].waits);
            end_part(b, &m->parts[i], KERR_REQUEST_TIMED_OUT);
        }
    }
    let_go(b, m);
}

static void on_written(struct ktask *t)
{
    struct kbroker *b = kpartition_of(t->work)->b;
    struct kmarkers *m = (struct kmarkers *)t;
    m->left = t->work_n + 1;
    for (int32_t i = 0; i < m->n; i++) {
        struct kmarkers_part *part = &m->parts[i];
        struct kwork *w = part->work;
        if (!w) {
            continue;
        }
        kpartition_saw(w, w->error ? 0 : MARKER_BYTES);
        if (w->error) {
            end_part(b, part, w->error);
            continue;
        }
        part->waits.kind = KWAIT_MARKER;
        part->waits.last_offset = w->end_txn.out.last_offset;
        kpartition_step(b, kpartition_of(w),
                        (struct kpart_event){.type = KPART_PRODUCED, .producer = &part->waits});
    }
    if (m->left > 1) {
        m->timer.kind = KTIMER_MARKERS;
        m->timer.owner = m;
        kloop_after(&b->loop, &m->timer, TIMEOUT_MS);
    }
    let_go(b, m);
}

void kmarkers_begin(struct kbroker *b, struct kmarkers *m)
{
    m->task.op = KTASK_END_TXN;
    m->task.done = on_written;
    if (m->task.work_n) {
        kstore_put(&b->store, &m->task);
    } else {
        m->left = 1;
        let_go(b, m);
    }
}

// ---- WriteTxnMarkers

static void answer(struct kbroker *b, struct kmarkers *m)
{
    struct krequest *r = m->owner;
    const struct write_txn_markers_request *q = r->msg;
    struct write_txn_markers_response *a = krequest_make(r, &kmsg_write_txn_markers_response, 1);
    const struct kmarkers_part *part = m->parts;
    a->markers = krequest_make(r, &kmsg_write_txn_markers_response_marker, q->markers_n);
    a->markers_n = q->markers_n;
    for (int32_t i = 0; i < q->markers_n; i++) {
        const struct write_txn_markers_request_marker *from = &q->markers[i];
        struct write_txn_markers_response_marker *to = &a->markers[i];
        to->producer_id = from->producer_id;
        to->topics = krequest_make(r, &kmsg_write_txn_markers_response_topic, from->topics_n);
        to->topics_n = from->topics_n;
        for (int32_t k = 0; k < from->topics_n; k++) {
            int32_t n = from->topics[k].partition_indexes_n;
            struct write_txn_markers_response_partition *p =
                krequest_make(r, &kmsg_write_txn_markers_response_partition, n);
            to->topics[k] = (struct write_txn_markers_response_topic){from->topics[k].name, p, n};
            for (int32_t j = 0; j < n; j++) {
                p[j].partition_index = from->topics[k].partition_indexes[j];
                p[j].error_code = part++->error;
            }
        }
    }
    krequest_answer(b, r, a);
}

void kserve_write_txn_markers(struct kbroker *b, struct krequest *r)
{
    const struct write_txn_markers_request *q = r->msg;
    int32_t all = 0;
    for (int32_t i = 0; i < q->markers_n; i++) {
        for (int32_t k = 0; k < q->markers[i].topics_n; k++) {
            all += q->markers[i].topics[k].partition_indexes_n;
        }
    }
    struct kmarkers *m = kmarkers_new(all, answer, r);
    for (int32_t i = 0; i < q->markers_n; i++) {
        const struct write_txn_markers_request_marker *x = &q->markers[i];
        struct plog_txn txn = {x->producer_id, x->producer_epoch, x->coordinator_epoch,
                               x->transaction_result};
        for (int32_t k = 0; k < x->topics_n; k++) {
            for (int32_t j = 0; j < x->topics[k].partition_indexes_n; j++) {
                kmarkers_add(b, m, x->topics[k].name, x->topics[k].partition_indexes[j], &txn);
            }
        }
    }
    kmarkers_begin(b, m);
}

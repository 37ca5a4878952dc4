// SPDX-License-Identifier: Apache-2.0
//
// WriteTxnMarkers: a coordinator ends transactions in the partitions that this broker leads.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/append.h"

static void respond(struct kappend *m)
{
    struct krequest *r = m->owner;
    const struct write_txn_markers_request *q = r->msg;
    struct write_txn_markers_response *out = krequest_make(r, &kmsg_write_txn_markers_response, 1);
    const struct kappend_part *part = m->parts;
    KLIST_MAKE(r, out->markers, write_txn_markers_response_marker, q->markers_n);
    for (int32_t i = 0; i < q->markers_n; i++) {
        const struct write_txn_markers_request_marker *from = &q->markers[i];
        struct write_txn_markers_response_marker *to = &out->markers[i];
        to->producer_id = from->producer_id;
        KLIST_MAKE(r, to->topics, write_txn_markers_response_topic, from->topics_n);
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
    krequest_respond(r, out);
}

// An administrator may abort a transaction that hangs.
enum kaccess kprecheck_write_txn_markers(struct krequest *r)
{
    return krequest_may_cluster(r, KACL_ALTER) ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

void kserve_write_txn_markers(struct khandlers *h, struct krequest *r)
{
    const struct write_txn_markers_request *q = r->msg;
    int32_t all = 0;
    for (int32_t i = 0; i < q->markers_n; i++) {
        all += KLIST_TOTAL(q->markers[i].topics, partition_indexes);
    }
    struct kappend *m = arena_alloc(&r->mem, sizeof(*m));
    kappend_init(h->replicas, m, &r->mem, (size_t)all);
    m->timeout_ms = KAPPEND_MARKERS_TIMEOUT_MS;
    m->done = respond;
    m->owner = r;
    for (int32_t i = 0; i < q->markers_n; i++) {
        const struct write_txn_markers_request_marker *x = &q->markers[i];
        struct plog_txn txn = {.producer_id = x->producer_id,
                               .producer_epoch = x->producer_epoch,
                               .coordinator_epoch = x->coordinator_epoch,
                               .commit = x->transaction_result,
                               .version = x->transaction_version,
                               .decided_ms = x->decided_ms,
                               .is_replay = x->is_replay};
        for (int32_t k = 0; k < x->topics_n; k++) {
            for (int32_t j = 0; j < x->topics[k].partition_indexes_n; j++) {
                kappend_add_marker(m, x->topics[k].name, x->topics[k].partition_indexes[j], &txn);
            }
        }
    }
    if (!kappend_begin(m)) {
        respond(m);
    }
}

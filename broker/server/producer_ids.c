// SPDX-License-Identifier: Apache-2.0
//
// The ids of producers. They come in blocks from the cluster; the next block is asked for when the
// present one is half used, so that producers never wait for it.
#include "broker/server/server.h"

static void on_result(void *owner, const struct kcluster_news *n)
{
    struct kbroker *b = owner;
    if (n->error) {
        log_some(&b->env->log, LOG_WARN, LOG_ONE, 0, "no ids for idempotent producers: %.*s",
                 SLICE_ARG(n->text));
        return;
    }
    // The rest of the old block is used first.
    b->ids.next_block = n->number;
    b->ids.has_next = true;
}

void kproducer_ids_begin(struct kbroker *b)
{
    if (!b->ids.change.is_open) {
        struct kcluster_ask *a = kadmin_make_ask(b, KCLUSTER_PRODUCER_IDS, SLICE_LIT(""));
        kchange_await(b, &b->ids.change, a, on_result, b);
        kadmin_send(b, a);
    }
}

int64_t kproducer_ids_next(struct kbroker *b)
{
    if (b->ids.left == 0 && b->ids.has_next) {
        b->ids.first = b->ids.next_block;
        b->ids.left = KCLUSTER_PRODUCER_BLOCK;
        b->ids.has_next = false;
    }
    if (b->ids.left < KCLUSTER_PRODUCER_BLOCK / 2 && !b->ids.has_next) {
        kproducer_ids_begin(b);
    }
    return b->ids.left ? b->ids.first : -1;
}

void kproducer_ids_take(struct kbroker *b)
{
    must(b->ids.left > 0);
    b->ids.first++;
    b->ids.left--;
}

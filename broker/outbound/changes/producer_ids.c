// SPDX-License-Identifier: Apache-2.0
//
// The ids of producers. They come in blocks from the cluster. The next block is requested when the
// present block is half used, so that producers never wait for it.
//
// With a bucket, a block begins no lower than the time in microseconds. A cluster that is restored
// from there has lost the counter, and must not repeat an id that the restored logs know.
#include "base/log_rate.h"
#include "broker/outbound/changes/admin.h"

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kadmin *admin = owner;
    if (n->error) {
        log_some(&admin->env->log, LOG_WARN, LOG_ONE, 0, "no ids for idempotent producers: %.*s",
                 SLICE_ARG(n->text));
        return;
    }
    // The rest of the old block is used first.
    admin->ids.next_block = n->number;
    admin->ids.has_next = true;
}

void kproducer_ids_begin(struct kadmin *admin)
{
    if (!admin->ids.change.is_open) {
        struct kcluster_change *c = kchange_message(admin, KCLUSTER_PRODUCER_IDS, SLICE_LIT(""));
        c->number = admin->set->remote && admin->env->wall.ms > 0 ? admin->env->wall.ms * 1000 : 0;
        kchange_await(admin, &admin->ids.change, c, on_result, admin);
        kchange_send(admin, c);
    }
}

int64_t kproducer_ids_next(struct kadmin *admin)
{
    if (admin->ids.left == 0 && admin->ids.has_next) {
        admin->ids.first = admin->ids.next_block;
        admin->ids.left = KCLUSTER_PRODUCER_BLOCK;
        admin->ids.has_next = false;
    }
    if (admin->ids.left < KCLUSTER_PRODUCER_BLOCK / 2 && !admin->ids.has_next) {
        kproducer_ids_begin(admin);
    }
    return admin->ids.left ? admin->ids.first : -1;
}

void kproducer_ids_take(struct kadmin *admin)
{
    must(admin->ids.left > 0);
    admin->ids.first++;
    admin->ids.left--;
}

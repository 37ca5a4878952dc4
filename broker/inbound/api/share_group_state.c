// SPDX-License-Identifier: Apache-2.0
//
// The requests of other brokers to the share coordinator: InitializeShareGroupState,
// ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary.
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/share_state/wire.h"
#include "broker/inbound/api/handlers.h"

struct job {
    struct krequest *r;
    struct kshare_state_item *items; // of the request, until each has its result
    struct kshare_state_op *ops;
    int32_t n, left;
    size_t bytes; // of the batches in the results
};

static void respond(const struct job *j)
{
    const struct kmsg_struct *type = kapi_response_form(j->r->api, j->r->head.version).type;
    krequest_respond(j->r, kshare_state_pack(&j->r->mem, type, j->items, j->n));
}

static void on_result(struct kshare_state_op *op, const struct kshare_state_result *result)
{
    struct job *j = op->owner;
    struct kshare_state_result *to = &j->items[op - j->ops].is;
    size_t bytes = (size_t)result->state.batches_n * sizeof(*result->state.batches);
    if (j->bytes + bytes > KLIMIT_RESPONSE_BYTES / 2) { // the broker asks again for the rest
        *to = (struct kshare_state_result){.error = KERR_COORDINATOR_LOAD_IN_PROGRESS};
    } else {
        *to = *result; // its message is a constant
        struct slice batches = arena_copy(&j->r->mem, slice_of(result->state.batches, bytes));
        to->state.batches = (const void *)batches.p;
        j->bytes += bytes;
    }
    if (--j->left == 0) {
        respond(j);
    }
}

static void serve(struct khandlers *h, struct krequest *r, enum kshare_state_verb verb)
{
    struct job *j = arena_zalloc(&r->mem, sizeof(*j));
    const struct kmsg_struct *type = kapi_request_form(r->api, r->head.version).type;
    j->r = r;
    j->left = j->n = kshare_state_unpack(&r->mem, type, r->msg, &j->items);
    j->ops = arena_alloc(&r->mem, (size_t)j->n * sizeof(*j->ops));
    for (int32_t i = 0; i < j->n; i++) {
        j->ops[i] = (struct kshare_state_op){.done = on_result, .owner = j, .is_from_peer = true};
        kshare_state_begin(
            h->coordinators, &j->ops[i],
            &(struct kshare_state_request){verb, j->items[i].key, j->items[i].is.state});
    }
    if (!j->n) {
        respond(j);
    }
}

#define SERVE(name, verb)                                       \
    void kserve_##name(struct khandlers *h, struct krequest *r) \
    {                                                           \
        serve(h, r, verb);                                      \
    }
SERVE(initialize_share_group_state, KSHARE_STATE_INITIALIZE)
SERVE(read_share_group_state, KSHARE_STATE_READ)
SERVE(write_share_group_state, KSHARE_STATE_WRITE)
SERVE(delete_share_group_state, KSHARE_STATE_DELETE)
SERVE(read_share_group_state_summary, KSHARE_STATE_SUMMARY)

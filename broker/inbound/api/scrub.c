// SPDX-License-Identifier: Apache-2.0
//
// ReadReplica and VerifyReplica.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/scrub/scrubber.h"

enum { CHECKS_MAX = 4 }; // at a time, because each reads as fast as the disk can

static void on_answer(struct kscrub_answer *a)
{
    krequest_respond(a->owner, &a->response);
}

void kserve_read_replica(struct khandlers *h, struct krequest *r)
{
    struct kscrub_answer *a = arena_alloc(&r->mem, sizeof(*a));
    *a = (struct kscrub_answer){.request = r->msg, .done = on_answer, .owner = r};
    a->spare = &h->scrubber->spare;
    int16_t error = kscrub_answer_begin(h->replicas, a);
    if (error) {
        krequest_respond(
            r, &(struct read_replica_response){.error_code = error, .batches = SLICE_LIT("")});
    }
}

// After an interruption the client asks again.
static void on_checked(struct kscrub_check *c)
{
    struct krequest *r = c->owner;
    const struct plog_scrub *s = &c->scrub;
    struct buf fault = {0};
    bool is_damaged = c->has_segment && !c->is_whole;
    bool is_interrupted = s->err == ERR_BUSY || s->err == ERR_NOTFOUND || s->err == ERR_NOFILES;
    if (is_damaged && !is_interrupted) {
        kscrub_fmt_damage(c->replica, &fault);
    } else if (c->differs) {
        kscrub_fmt_difference(c->replica, &fault);
    }
    c->all->requests--;
    krequest_respond(r, &(struct verify_replica_response){
                            .error_code = is_interrupted ? KERR_OPERATION_NOT_ATTEMPTED : KERR_NONE,
                            .next = c->has_segment && !s->is_active ? s->sieve.end : -1,
                            .bytes = (int64_t)s->sieve.size,
                            .is_repaired = c->is_repaired,
                            .given_up = c->is_repaired ? s->given_up : 0,
                            .fault = fault.n ? buf_slice(&fault) : SLICE_NULL});
    buf_fini(&fault);
}

void kserve_verify_replica(struct khandlers *h, struct krequest *r)
{
    const struct verify_replica_request *q = r->msg;
    int16_t error;
    struct kreplica *p = kscrub_find(h->replicas, q->topic, q->partition, &error);
    if (p && p->log.state.failed) {
        error = KERR_KAFKA_STORAGE_ERROR;
    } else if (p && (h->scrubber->requests >= CHECKS_MAX || !kscrubber_may_check(p))) {
        error = KERR_OPERATION_NOT_ATTEMPTED;
    }
    if (error) {
        krequest_respond(r, &(struct verify_replica_response){.error_code = error, .next = -1});
        return;
    }
    struct kscrub_check *c = arena_alloc(&r->mem, sizeof(*c));
    *c = (struct kscrub_check){.all = h->scrubber,
                               .replica = p,
                               .offset = q->offset > 0 ? q->offset : 0,
                               .compares = true,
                               .gives_up = q->gives_up,
                               .forces = q->forces,
                               .done = on_checked,
                               .owner = r};
    h->scrubber->requests++;
    kscrub_check_begin(c);
}

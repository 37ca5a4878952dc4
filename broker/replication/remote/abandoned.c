// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/abandoned.h"

#include "broker/config/remote.h"
#include "broker/replication/remote/remote.h"
#include "broker/storage/tier/manifest.h"

enum {
    DAY_MS = 24 * 60 * 60 * 1000,
    DELAY_MS = 20 * 1000, // so that a broker that keeps crashing does not look each time
    RETRY_MS = 60 * 60 * 1000,
    PERMIT_MS = 1000
};

// The prefix may be empty, and other programs may use the bucket, too.
static bool is_own(const char *prefix, const char *name)
{
    struct slice rest = slice_of(name + strlen(prefix), strlen(name) - strlen(prefix)), suffix;
    struct ktier_record r;
    return slice_has_prefix(rest, SLICE_LIT(KREMOTE_OWN_FOLDER)) ||
           ktier_name_parse(rest, &r, &suffix);
}

static enum err sweep(struct ktransfer *t)
{
    const struct kremote *r = t->owner;
    return kbucket_abort_uploads(&t->call, r->conf->prefix, DAY_MS, is_own);
}

static void on_swept(struct ktransfer *t)
{
    struct kremote *r = t->owner;
    struct kabandoned *x = &r->abandoned;
    x->is_busy = false;
    x->next = mono_add_ms(r->env->now, t->err && t->err != ERR_DENIED ? RETRY_MS : DAY_MS);
    if (t->err == ERR_DENIED && !x->has_warned) {
        x->has_warned = true;
        log_warn(&r->env->log,
                 "after a crash, parts of uploads may stay in the bucket; grant "
                 "s3:ListBucketMultipartUploads and s3:AbortMultipartUpload, or let a lifecycle "
                 "rule remove them: %s",
                 t->call.why);
    }
}

void kabandoned_run(struct kremote *r)
{
    struct kabandoned *x = &r->abandoned;
    struct mono now = r->env->now;
    bool was_in_charge = x->is_in_charge;
    x->is_in_charge =
        kowner_speaks(r) && r->owner.state == KOWNER_OURS && !kloop_is_stopping(r->loop);
    if (x->is_busy && !x->is_in_charge) {
        ktransfer_cancel(&x->transfer);
    }
    if (x->is_busy || !x->is_in_charge) {
        return;
    }
    if (!was_in_charge && x->next.ns < mono_add_ms(now, DELAY_MS).ns) {
        x->next = mono_add_ms(now, DELAY_MS);
    }
    if (x->next.ns <= now.ns && kowner_permits(r)) {
        x->is_busy = true;
        x->transfer = (struct ktransfer){
            .kind = KTRANSFER_DELETE, .run = sweep, .done = on_swept, .owner = r};
        ktransfer_begin(&r->transfers, &x->transfer);
        return;
    }
    x->next = x->next.ns <= now.ns ? mono_add_ms(now, PERMIT_MS) : x->next;
    kloop_at(r->loop, &x->timer, x->next);
}

void kabandoned_fini(struct kremote *r)
{
    kloop_cancel(r->loop, &r->abandoned.timer);
}

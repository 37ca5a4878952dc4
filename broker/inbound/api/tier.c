// SPDX-License-Identifier: Apache-2.0
//
// RestoreCluster and VerifyTier. Their transfers can take long, and share their threads with the
// backups and the owner's lease. So only a few run at a time, and each ends with its connection.
#include "broker/backup/inspection.h"
#include "broker/backup/recovery.h"
#include "broker/inbound/api/handlers.h"
#include "broker/replication/backup/restore.h"

#define TOO_MANY "too many checks and restores are running"

enum { REQUESTS_MAX = 4 };

static void cancel(struct krequest *r)
{
    ktransfer_cancel(r->operation);
}

static void wait_for(struct krequest *r, struct ktransfer *t)
{
    r->handlers->bucket_requests++;
    r->operation = t;
    r->cancel = cancel;
}

static void respond(struct krequest *r, const void *response)
{
    r->handlers->bucket_requests--;
    krequest_respond(r, response);
}

static void on_recovered(struct krecovery *op)
{
    respond(op->owner, &op->response);
}

void kserve_restore_cluster(struct khandlers *h, struct krequest *r)
{
    struct krecovery *op = arena_alloc(&r->mem, sizeof(*op));
    *op = (struct krecovery){.request = r->msg, .mem = &r->mem, .done = on_recovered, .owner = r};
    if (h->bucket_requests >= REQUESTS_MAX) {
        op->response.error_code = KERR_THROTTLING_QUOTA_EXCEEDED;
        op->response.error_message = SLICE_LIT(TOO_MANY);
        op->response.knows_points = true;
    } else if (krecovery_begin(h->restores->backups, op)) {
        wait_for(r, &op->transfer);
        return;
    }
    krequest_respond(r, &op->response);
}

static void on_inspected(struct kinspection *op)
{
    respond(op->owner, &op->response);
}

void kserve_verify_tier(struct khandlers *h, struct krequest *r)
{
    struct kinspection *op = arena_alloc(&r->mem, sizeof(*op));
    *op = (struct kinspection){.request = r->msg, .mem = &r->mem, .done = on_inspected, .owner = r};
    if (h->bucket_requests >= REQUESTS_MAX) {
        op->response.error_code = KERR_THROTTLING_QUOTA_EXCEEDED;
        op->response.error_message = SLICE_LIT(TOO_MANY);
    } else if (kinspection_begin(h->restores->backups, op)) {
        wait_for(r, &op->transfer);
        return;
    }
    krequest_respond(r, &op->response);
}

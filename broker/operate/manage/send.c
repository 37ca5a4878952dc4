// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/send.h"

static bool is_in_doubt(const struct kwriter *w)
{
    size_t n;
    struct kwrite_left *left = kwriter_left(w, &n);
    bool doubt = left->is_in_doubt;
    mem_free(left);
    return doubt;
}

static void on_round(struct ktask *t)
{
    struct kmanage_send *op = (struct kmanage_send *)t;
    struct kwriter *w = &op->writer;
    ktask_fini(&op->child);
    if (w->failure.code == KERR_MESSAGE_TOO_LARGE && op->may_compress && !is_in_doubt(w)) {
        // A stored record may fit only because its producer has compressed it.
        op->may_compress = false;
        kwriter_fini(w);
        kmanage_send_begin(op);
        w->codec = KBATCH_ZSTD;
    } else if (w->failure.code) {
        ktask_fail(t, w->failure.code, "%s; the record %s", w->failure.text,
                   is_in_doubt(w) ? "may have been written" : "was not written");
    } else if (w->queued > 0) {
        ktask_init_child(&op->child, t);
        kwriter_send(w, &op->child);
        ktask_then(t, on_round);
    }
}

static void on_open(struct ktask *t)
{
    struct kmanage_send *op = (struct kmanage_send *)t;
    if (kmanage_pass(t, &op->child.failure) &&
        klayout_check(&op->writer.layout, t, op->topic, op->record.partition)) {
        kwriter_put(&op->writer, &op->record, 0);
        on_round(t);
    }
}

void kmanage_send_begin(struct kmanage_send *op)
{
    op->writer = (struct kwriter){.topic = op->topic, .patience_ms = op->task.timeout_ms};
    ktask_init_child(&op->child, &op->task);
    kwriter_open(&op->writer, &op->child);
    ktask_then(&op->task, on_open);
}

void kmanage_send_json(struct json *j, const struct kmanage_send *op)
{
    json_begin_object(j, NULL);
    json_int(j, "partition", op->writer.last_partition);
    json_int_or_null(j, "offset", op->writer.last_offset);
    json_object_end(j);
}

void kmanage_send_fini(struct kmanage_send *op)
{
    ktask_fini(&op->task);
    kwriter_fini(&op->writer);
}

// ---- sending again

static struct slice keep(struct ktask *t, struct slice s)
{
    return s.p ? arena_copy(&t->mem, s) : s;
}

static bool on_record(void *owner, const struct kmanage_record *r)
{
    struct kmanage_resend *op = owner;
    struct ktask *t = &op->send.task;
    op->is_found = r->offset == op->offset;
    op->send.record = (struct kmanage_record){.partition = op->send.record.partition,
                                              .timestamp = op->keeps_time ? r->timestamp : -1,
                                              .is_aborted = r->is_aborted,
                                              .is_pending = r->is_pending,
                                              .key = keep(t, r->key),
                                              .value = keep(t, r->value),
                                              .headers = keep(t, r->headers),
                                              .headers_n = r->headers_n};
    return false;
}

static void on_read(struct ktask *t)
{
    struct kmanage_resend *op = (struct kmanage_resend *)t;
    struct ktask *child = &op->send.child;
    const struct kmanage_record *r = &op->send.record;
    if (!kmanage_pass(t, &child->failure)) {
        return;
    }
    ktask_fini(child);
    if (!op->is_found && !kreader_is_at_end(&op->reader)) {
        ktask_init_child(child, t);
        kreader_poll(&op->reader, child);
        ktask_then(t, on_read);
    } else if (!op->is_found) {
        ktask_fail(t, KERR_OFFSET_OUT_OF_RANGE,
                   "the partition has no record at this offset; nothing was sent");
    } else if ((r->is_aborted || r->is_pending) && !op->takes_uncommitted) {
        ktask_fail(t, KERR_INVALID_TXN_STATE, "the record %s aborted; nothing was sent",
                   r->is_aborted ? "was" : "may still be");
    } else {
        kmanage_send_begin(&op->send);
    }
}

void kmanage_resend_begin(struct kmanage_resend *op)
{
    struct ktask *t = &op->send.task;
    must(op->offset < INT64_MAX);
    op->reader = (struct kreader){.mem = &t->mem,
                                  .topic = op->topic,
                                  .only = &op->partition,
                                  .only_n = 1,
                                  .from = {.kind = KREAD_OFFSET, .number = op->offset},
                                  .has_until_offset = true,
                                  .until_offset = op->offset + 1,
                                  .shares_loop = true,
                                  .on_record = on_record,
                                  .owner = op};
    op->send.may_compress = true;
    ktask_init_child(&op->send.child, t);
    kreader_open(&op->reader, &op->send.child);
    ktask_then(t, on_read);
}

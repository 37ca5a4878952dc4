// SPDX-License-Identifier: Apache-2.0
#include "broker/manage/send.h"

static void on_round(struct ktask *t)
{
    struct kmanage_send *op = (struct kmanage_send *)t;
    struct kwriter *w = &op->writer;
    ktask_fini(&op->child);
    if (w->failure.code) {
        size_t n;
        struct kwrite_left *left = kwriter_left(w, &n);
        ktask_fail(t, w->failure.code, "%s; the record %s", w->failure.text,
                   left->is_in_doubt ? "may have been written" : "was not written");
        mem_free(left);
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

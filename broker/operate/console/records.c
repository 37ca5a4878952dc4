// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/records.h"

#include "base/base64.h"
#include "broker/operate/manage/page.h"
#include "broker/operate/manage/send.h"

enum {
    WAIT_MAX_MS = 10000, // so long may a user go on reading after her session has ended
    CROWDED_MS = 400     // The follower that takes the last place leaves it soon, so all get turns.
};

static void put_records(struct ktask *t)
{
    const struct kmanage_page *op = kweb_result(t);
    if (op) {
        kmanage_page_json(kweb_json(t), op);
    }
}

static struct kread_from read_from(struct kweb_request *x)
{
    int64_t offset = kweb_number(x, "offset", -1, 0, INT64_MAX);
    int64_t time_ms = kweb_number(x, "time_ms", -1, 0, INT64_MAX);
    struct slice next = kweb_text(x, "next"), from = kweb_text(x, "from");
    if (next.p) {
        return (struct kread_from){.kind = KREAD_POSITION, .position = next};
    }
    if (offset >= 0) {
        return (struct kread_from){.kind = KREAD_OFFSET, .number = offset};
    }
    if (time_ms >= 0) {
        return (struct kread_from){.kind = KREAD_TIME, .number = time_ms};
    }
    if (slice_eq_str(from, "oldest")) {
        return (struct kread_from){.kind = KREAD_OLDEST};
    }
    if (from.p && !slice_eq_str(from, "newest")) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "from must be oldest or newest");
    }
    return (struct kread_from){.kind = KREAD_LAST, .position = kweb_text(x, "before")};
}

static enum kdecode_as read_decoding(struct kweb_request *x, const char *name)
{
    enum kdecode_as as = KDECODE_AUTO;
    struct slice text = kweb_text(x, name);
    if (text.n && !kdecode_as_read(text, &as)) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s must be " KDECODE_NAMES, name);
    }
    return as;
}

static struct kmanage_page *read_page(struct kweb_request *x)
{
    struct kmanage_page *op = KMANAGE_ARRAY(&x->task, struct kmanage_page, 1);
    op->topic = kweb_name(x, "topic");
    op->partition = (int32_t)kweb_number(x, "partition", -1, 0, INT32_MAX);
    op->from = read_from(x);
    op->max = (int32_t)kweb_number(x, "max", 50, 1, KMANAGE_PAGE_MAX);
    op->is_csv = kweb_number(x, "csv", 0, 0, 1);
    op->cut = (size_t)kweb_number(x, "cut", 1024, 0, INT32_MAX);
    op->is_committed = kweb_number(x, "committed", 0, 0, 1);
    op->key_as = read_decoding(x, "key_as");
    op->value_as = read_decoding(x, "value_as");
    return op;
}

void kconsole_get_records(struct kweb_request *x)
{
    struct kmanage_page *op = read_page(x);
    op->wait_ms = (int32_t)kweb_number(x, "wait_ms", 0, 0, WAIT_MAX_MS);
    if (op->wait_ms > CROWDED_MS && kweb_queue_room(x->console, KWEB_FOLLOW) <= 0) {
        op->wait_ms = CROWDED_MS;
    }
    if (kweb_start(x, &op->task, put_records)) {
        kmanage_page_begin(op);
    }
}

// A browser sends its parameters only in UTF-8.
static struct slice read_sought(struct kweb_request *x)
{
    struct slice text = kweb_text(x, "text");
    return kweb_number(x, "base64", 0, 0, 1) ? base64_bytes(text, &x->task.mem) : text;
}

static const struct kfilter *read_filter(struct kweb_request *x)
{
    struct kfilter *f = KMANAGE_ARRAY(&x->task, struct kfilter, 1);
    struct slice place = kweb_text(x, "in");
    f->ignores_case = !kweb_number(x, "match_case", 0, 0, 1);
    f->is_exact = kweb_number(x, "exact", 0, 0, 1);
    if (place.n && !kfilter_set_place(f, place)) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "in must be " KFILTER_PLACES);
    }
    if (!kfilter_set_text(f, read_sought(x))) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "text must have 1 to %d bytes",
                   KFILTER_TEXT_MAX);
    }
    return f;
}

void kconsole_search(struct kweb_request *x)
{
    struct kmanage_page *op = read_page(x);
    op->filter = read_filter(x);
    if (op->from.kind == KREAD_LAST) {
        if (op->from.position.p || kweb_text(x, "from").p) {
            ktask_fail(&x->task, KERR_INVALID_REQUEST, "a search goes from older to newer records");
        }
        op->from.kind = KREAD_OLDEST;
    }
    if (kweb_start(x, &op->task, put_records)) {
        kmanage_page_begin(op);
    }
}

static void put_sent(struct ktask *t)
{
    const struct kmanage_send *op = kweb_result(t);
    if (op) {
        kmanage_send_json(kweb_json(t), op);
    }
}

static void fini_send(struct ktask *op)
{
    kmanage_send_fini((struct kmanage_send *)op);
}

void kconsole_produce(struct kweb_request *x)
{
    struct kmanage_send *op = KMANAGE_ARRAY(&x->task, struct kmanage_send, 1);
    struct slice text = kweb_needed(x, "record");
    const char *fault = text.n ? kmanage_record_from_json(text, &x->task.mem, &op->record) : NULL;
    if (fault) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s", fault);
    }
    op->topic = kweb_name(x, "topic");
    if (kweb_start(x, &op->task, put_sent)) {
        x->fini_op = fini_send;
        kmanage_send_begin(op);
    }
}

void kconsole_resend(struct kweb_request *x)
{
    struct kmanage_resend *op = KMANAGE_ARRAY(&x->task, struct kmanage_resend, 1);
    kweb_needed(x, "from_partition");
    kweb_needed(x, "from_offset");
    op->topic = kweb_name(x, "from_topic");
    op->partition = (int32_t)kweb_number(x, "from_partition", 0, 0, INT32_MAX);
    op->offset = kweb_number(x, "from_offset", 0, 0, INT64_MAX - 1);
    op->keeps_time = kweb_number(x, "keep_time", 0, 0, 1);
    op->takes_uncommitted = kweb_number(x, "uncommitted", 0, 0, 1);
    op->send.topic = kweb_name(x, "topic");
    op->send.record.partition = (int32_t)kweb_number(x, "partition", -1, 0, INT32_MAX);
    if (kweb_start(x, &op->send.task, put_sent)) {
        x->fini_op = fini_send;
        kmanage_resend_begin(op);
    }
}

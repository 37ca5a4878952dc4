// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/page.h"

#include "broker/operate/manage/record_csv.h"
#include "broker/outbound/client/client.h"

enum {
    SEARCH_MS = 250,
    ROUND_BYTES = 4 << 20, // Only the part that a round uses becomes resident.
    JSON_BYTES = 4 << 20,  // A page ends with the record that exceeds this,
    WORK_BYTES = 128 << 20 // or with the round that has fetched and decompressed this much.
};

static struct mono now_of(const struct kmanage_page *op)
{
    return kclient_loop(op->task.client)->env->now;
}

static bool is_full(const struct kmanage_page *op)
{
    return op->records_n == op->max || op->bytes > JSON_BYTES;
}

static struct slice keep(struct kmanage_page *op, struct buf *b)
{
    struct slice copy = arena_copy(&op->task.mem, buf_slice(b));
    buf_fini(b);
    return copy;
}

static void put_csv(struct json *j, const struct kreader *reader, const struct kmanage_record *r)
{
    struct buf row = {0};
    kmanage_record_csv(&row, r, &reader->key, &reader->value);
    json_begin_object(j, NULL);
    json_int(j, "partition", r->partition);
    json_int(j, "offset", r->offset);
    json_text(j, "csv", buf_slice(&row));
    json_object_end(j);
    buf_fini(&row);
}

static bool on_record(void *owner, const struct kmanage_record *r)
{
    struct kmanage_page *op = owner;
    struct buf text = {0};
    struct json j = {.b = &text, .compact = true};
    if (op->is_csv) {
        put_csv(&j, &op->reader, r);
    } else {
        kreader_record_json(&j, &op->reader, r, op->cut, op->cut ? op->cut : SIZE_MAX);
    }
    op->bytes += text.n;
    op->records[op->records_n++] = keep(op, &text);
    return !is_full(op);
}

static bool has_next(const struct kmanage_page *op)
{
    if (op->filter) { // A search ends although records keep arriving.
        return !kreader_is_at_end(&op->reader);
    }
    for (int32_t i = 0; i < op->reader.n; i++) {
        if (op->reader.v[i].next < op->reader.v[i].latest) {
            return true;
        }
    }
    return false;
}

static bool goes_on(const struct kmanage_page *op)
{
    const struct kreader *r = &op->reader;
    // A page lasts while a leader fails or sends nothing, so that the reader can report it.
    bool is_due =
        op->filter && !r->was_idle && !r->is_failing && mono_diff_ms(op->deadline, now_of(op)) <= 0;
    if (is_full(op) || is_due || r->work > WORK_BYTES) {
        return false;
    }
    if (!r->follows) {
        return !kreader_is_at_end(r);
    }
    bool waits = op->records_n == 0 && mono_diff_ms(op->deadline, now_of(op)) > 0;
    return waits || (has_next(op) && !r->was_idle);
}

// Rounds use the same chunk of memory while they fit into it. The page faults of a new one would
// cost the loop more time than the response that is copied there.
static void renew_child(struct kmanage_page *op)
{
    struct arena mem = op->child.mem;
    op->child.mem = (struct arena){0};
    ktask_fini(&op->child);
    if (!op->chunk || mem.head != op->chunk) {
        arena_fini(&mem);
        arena_alloc(&mem, ROUND_BYTES);
        op->chunk = mem.head;
    }
    ktask_init_child(&op->child, &op->task);
    op->child.mem = (struct arena){.head = op->chunk};
}

static void on_round(struct ktask *t)
{
    struct kmanage_page *op = (struct kmanage_page *)t;
    if (!kmanage_pass(t, &op->child.failure)) {
        return;
    }
    if (goes_on(op)) {
        renew_child(op);
        kreader_poll(&op->reader, &op->child);
        ktask_then(t, on_round);
    } else {
        ktask_fini(&op->child);
    }
}

static void on_open(struct ktask *t)
{
    struct kmanage_page *op = (struct kmanage_page *)t;
    struct buf text = {0};
    kreader_fmt_position(&text, &op->reader);
    op->previous = keep(op, &text);
    for (int32_t i = 0; i < op->reader.n; i++) {
        op->has_previous |= op->reader.v[i].next > op->reader.v[i].start;
    }
    if (op->filter) {
        op->deadline = mono_add_ms(now_of(op), SEARCH_MS);
    }
    on_round(t);
}

void kmanage_page_begin(struct kmanage_page *op)
{
    struct ktask *t = &op->task;
    if (op->max < 1 || op->max > KMANAGE_PAGE_MAX) {
        ktask_fail(t, KERR_INVALID_REQUEST, "a page has 1 to %d records", KMANAGE_PAGE_MAX);
        return;
    }
    op->records = KMANAGE_ARRAY(t, struct slice, op->max);
    op->deadline = mono_add_ms(now_of(op), op->wait_ms);
    op->reader = (struct kreader){.mem = &t->mem,
                                  .topic = op->topic,
                                  .only = &op->partition,
                                  .only_n = op->partition >= 0,
                                  .from = op->from,
                                  .filter = op->filter,
                                  .key_as = op->key_as,
                                  .value_as = op->value_as,
                                  .follows = op->wait_ms > 0,
                                  .is_committed = op->is_committed,
                                  .shares_loop = true,
                                  .work_max = WORK_BYTES / 2,
                                  .on_record = on_record,
                                  .owner = op};
    if (op->from.kind == KREAD_LAST) {
        op->reader.from.number = op->max;
    }
    ktask_init_child(&op->child, t);
    kreader_open(&op->reader, &op->child);
    ktask_then(t, on_open);
}

static void put_progress(struct json *j, const struct kreader *r)
{
    int64_t searched = 0, total = kreader_left(r);
    for (int32_t i = 0; i < r->n; i++) {
        kmanage_add(&searched, r->v[i].next - r->v[i].start);
    }
    kmanage_add(&total, searched);
    json_int(j, "searched", searched);
    json_int(j, "total", total);
    json_int(j, "bytes", (int64_t)r->work);
    if (r->undecoded > 0) {
        json_int(j, "undecoded", r->undecoded);
        json_text(j, "decode_error", slice_str(r->decode_error));
    }
}

void kmanage_page_json(struct json *j, const struct kmanage_page *op)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "records");
    for (int32_t i = 0; i < op->records_n; i++) {
        json_raw(j, NULL, op->records[i]);
    }
    json_array_end(j);
    struct buf next = {0};
    kreader_fmt_position(&next, &op->reader);
    json_text(j, "previous", op->previous);
    json_text(j, "next", buf_slice(&next));
    buf_fini(&next);
    json_bool(j, "has_previous", op->has_previous);
    json_bool(j, "has_next", has_next(op));
    if (op->is_csv) {
        json_text(j, "csv_heading", SLICE_LIT(KMANAGE_CSV_HEADING));
    }
    if (op->filter) {
        put_progress(j, &op->reader);
    }
    json_object_end(j);
}

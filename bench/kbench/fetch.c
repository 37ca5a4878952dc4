// SPDX-License-Identifier: Apache-2.0
//
// Fetch is decoded and encoded by hand, because a client without sessions names all its partitions
// in each request. An epoch above 0 means that request and response have only the changes.
#include "fetch.h"

#include "fatal.h"
#include "report.h"

static void forget_all(struct fetch_session *s)
{
    memset(s->offsets, 0xff, (size_t)s->topic->partitions * sizeof(*s->offsets));
}

// Returns the number of partitions that follow.
static int32_t decode_topic(struct fetch_session *s, const struct topics *all, struct kin *in)
{
    int32_t topics = kin_i32(in);
    if (!topics) {
        return 0;
    }
    const struct topic *t = topic_find(all, kin_str(in));
    if (!s->topic) {
        s->topic = t;
        s->offsets = mem_alloc((size_t)t->partitions * sizeof(*s->offsets));
        forget_all(s);
    }
    if (topics != 1 || t != s->topic) {
        fatal("a connection can fetch one topic");
    }
    return kin_i32(in);
}

static int64_t *decode_partition(struct fetch_session *s, struct kin *in)
{
    return &s->offsets[topic_log(s->topic, kin_i32(in)) - s->topic->logs];
}

void fetch_begin(struct fetch_session *s, const struct topics *all, int32_t correlation,
                 struct kin *request)
{
    s->waits = true;
    s->correlation = correlation;
    kin_i32(request); // replica
    s->deadline_ns = report_now_ns() + kin_i32(request) * INT64_C(1000000);
    kin_i32(request); // least bytes
    s->bytes_max = kin_i32(request);
    kin_take(request, 1 + 4); // isolation level, session
    s->epoch = kin_i32(request);
    if (s->topic && s->epoch <= 0) {
        forget_all(s);
    }
    for (int32_t n = decode_topic(s, all, request); n > 0; n--) {
        int64_t *offset = decode_partition(s, request);
        kin_i32(request); // leader epoch
        *offset = kin_i64(request);
        kin_i64(request); // log start offset
        s->partition_bytes_max = kin_i32(request);
    }
    for (int32_t n = decode_topic(s, all, request); n > 0; n--) {
        *decode_partition(s, request) = -1;
    }
    if (request->err || !s->topic || s->bytes_max < 0 || s->partition_bytes_max < 0) {
        fatal("a Fetch request is malformed");
    }
}

static bool has_records(const struct fetch_session *s, int32_t p)
{
    return s->offsets[p] >= 0 && s->offsets[p] < s->topic->logs[p].end.offset;
}

bool fetch_has_records(const struct fetch_session *s)
{
    for (int32_t p = 0; p < s->topic->partitions; p++) {
        if (has_records(s, p)) {
            return true;
        }
    }
    return false;
}

static void put_partition(struct fetch_session *s, int32_t p, struct outbox *out)
{
    struct topic_log *log = &s->topic->logs[p];
    buf_put_i32(&out->bytes, p);
    kout_i16(&out->bytes, 0);                  // error code
    buf_put_i64(&out->bytes, log->end.offset); // high watermark
    buf_put_i64(&out->bytes, log->end.offset); // last stable offset
    buf_put_i64(&out->bytes, 0);               // log start offset
    buf_put_i32(&out->bytes, -1);              // aborted transactions
    buf_put_i32(&out->bytes, -1);              // preferred replica
    int64_t room = s->bytes_max > 0 ? s->partition_bytes_max : 0;
    s->bytes_max -= (int32_t)topic_read(log, s->offsets[p], room, out);
}

void fetch_answer(struct fetch_session *s, struct outbox *out)
{
    outbox_begin_frame(out);
    buf_put_i32(&out->bytes, s->correlation);
    buf_put_i32(&out->bytes, 0);             // throttle time
    kout_i16(&out->bytes, 0);                // error code
    buf_put_i32(&out->bytes, s->epoch >= 0); // session
    buf_put_i32(&out->bytes, 1);
    kout_str(&out->bytes, buf_slice(&s->topic->name));
    size_t count_at = out->bytes.n;
    uint32_t count = 0;
    buf_put_i32(&out->bytes, 0);
    for (int32_t p = 0; p < s->topic->partitions; p++) {
        if (s->epoch > 0 ? has_records(s, p) : s->offsets[p] >= 0) {
            put_partition(s, p, out);
            count++;
        }
    }
    be32_put(out->bytes.p + count_at, count);
    outbox_end_frame(out);
    s->waits = false;
}

void fetch_fini(struct fetch_session *s)
{
    mem_free(s->offsets);
}

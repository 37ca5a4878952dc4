// SPDX-License-Identifier: Apache-2.0
//
// `kbench segments`: writes into __remote_log_metadata that each of the first offsets of a
// partition is a segment in the bucket. So a broker gets a long list without as many uploads. That
// topic must have one partition.
#include <time.h>

#include "broker/storage/tier/record.h"
#include "commands.h"
#include "fatal.h"
#include "link.h"
#include "report.h"
#include "request.h"

enum { SEGMENTS_IN_BATCH = 1000, SEGMENT_BYTES = 1 << 20 };

static void parse_id(const char *text, uint8_t id[KTIER_ID])
{
    static const char digits[] = "0123456789abcdef";
    if (!text || strlen(text) != 2 * (size_t)KTIER_ID || text[strspn(text, digits)]) {
        fatal("--topic-id needs %d hexadecimal digits", 2 * KTIER_ID);
    }
    for (size_t i = 0; i < 2 * (size_t)KTIER_ID; i++) {
        id[i / 2] = (uint8_t)(id[i / 2] << 4 | (strchr(digits, text[i]) - digits));
    }
}

// A copy has two records: one for its beginning, and one for its end.
static void put_segment(struct kbatch_builder *to, struct ktier_record r, int64_t offset)
{
    be64_put(r.id, (uint64_t)offset + 1);
    r.start = r.last = offset;
    r.epochs = &(struct plog_epoch){.start = offset};
    r.epochs_n = 1;
    ktier_record_put(to, &r);
    r.type = KTIER_UPDATE;
    r.state = KTIER_COPIED;
    ktier_record_put(to, &r);
}

void segments_run(const struct options *o)
{
    static struct report report;
    int64_t now_ms = (int64_t)time(NULL) * 1000;
    struct ktier_record common = {.type = KTIER_SEGMENT,
                                  .state = KTIER_COPYING,
                                  .of.topic = slice_str(o->topic),
                                  .event_ms = now_ms,
                                  .max_ms = now_ms,
                                  .size = SEGMENT_BYTES,
                                  .log_start = -1};
    parse_id(o->topic_id, common.of.topic_id);
    struct options list = {.topic = KTIER_TOPIC, .acks_all = true};
    struct buf batch = {0}, request = {0};
    struct link link = {0};
    request_set_client("reeve-tier"); // a broker lets no other client write there
    link_dial(&link, options_leader_port(o, 0), false);
    report_begin(&report, o);
    for (int64_t offset = 0; offset < o->segments; report.requests++) {
        struct kbatch_builder builder;
        buf_clear(&batch);
        kbatch_begin(&builder, &batch, KBATCH_PLAIN, now_ms);
        for (int i = 0; i < SEGMENTS_IN_BATCH && offset < o->segments; i++) {
            put_segment(&builder, common, offset++);
        }
        kbatch_end(&builder);
        buf_clear(&request);
        request_encode_produce(&request, &list, SLICE_NULL, 0, buf_slice(&batch));
        link_send(&link, buf_slice(&request));
        request_decode_produced(link_await(&link));
        report.produced_bytes += (int64_t)batch.n;
    }
    report_end(&report, o);
    link_fini(&link);
    buf_fini(&batch);
    buf_fini(&request);
}

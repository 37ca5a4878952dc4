// SPDX-License-Identifier: Apache-2.0
//
// The consumer has no group and no fetch session.
#include "consumer.h"

#include "fatal.h"
#include "request.h"

void consumer_init(struct consumer *c, const struct options *o, int partition)
{
    *c = (struct consumer){.partition = partition};
    link_dial(&c->link, options_leader_port(o, partition), o->tls);
}

void consumer_fetch(struct consumer *c, const struct options *o)
{
    buf_clear(&c->request);
    request_encode_fetch(&c->request, o, c->partition, c->offset);
    link_send(&c->link, buf_slice(&c->request));
}

static void advance(struct consumer *c, struct slice head, struct report *r)
{
    struct kin in = kin_of(head);
    struct slice topic;
    kin_take(&in, 4 + 4 + 4); // length, correlation id, throttle time
    fatal_if_refused(kin_i16(&in), "Fetch");
    kin_i32(&in); // session
    request_decode_partition(&in, &topic);
    fatal_if_refused(kin_i16(&in), "Fetch");
    c->high_watermark = kin_i64(&in);
    kin_take(&in, 8 + 8); // last stable offset, log start offset
    int32_t aborted = kin_i32(&in);
    kin_i32(&in); // preferred replica
    int32_t records_n = kin_i32(&in);
    if (in.err || aborted > 0) {
        fatal("a response to Fetch is malformed");
    }
    if (records_n <= 0) {
        return;
    }
    struct kbatch first;
    if (kbatch_peek(slice_of(in.p, kin_left(&in)), &first) || first.base_offset != c->offset) {
        fatal("a response to Fetch does not begin at offset %lld", (long long)c->offset);
    }
    int64_t batches = records_n / (int64_t)first.bytes.n; // the last one may be cut
    c->offset += batches * first.count;
    r->consumed_bytes += batches * (int64_t)first.bytes.n;
}

bool consumer_receive(struct consumer *c, struct report *r)
{
    size_t head_n = sizeof(c->head);
    while (c->received_n < 4 || c->received_n < 4 + (size_t)be32_get(c->head)) {
        size_t got = c->received_n < head_n
                         ? link_read(&c->link, c->head + c->received_n, head_n - c->received_n)
                         : link_read(&c->link, NULL, SIZE_MAX);
        if (c->link.closed) {
            fatal("the server has closed a connection");
        }
        if (!got) {
            return false;
        }
        c->received_n += got;
    }
    advance(c, slice_of(c->head, c->received_n < head_n ? c->received_n : head_n), r);
    c->received_n = 0;
    return true;
}

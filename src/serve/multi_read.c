// SPDX-License-Identifier: Apache-2.0
//
// ClickHouse: ZooKeeperMultiResponse, and processLocal for a ZooKeeperMultiRequest.
#include "serve/multi_read.h"

#include "serve/features.h"
#include "tree/read.h"
#include "wire/ops.h"

struct wanted_watch {
    struct slice path;
    unsigned mode;
};

// Other clients that have read the flags get this form for requests that Apache's cannot send.
static bool is_keepers(const struct serve *s, const struct conn *c, struct slice body)
{
    if (!c->knows_features) {
        return false;
    }
    bool fits = features_is_clickhouse(c);
    struct jute_in in = jute_in(body, s->cfg.bytes_max);
    for (struct read_part p; !fits && multi_next_read(&in, &p);) {
        fits = p.q.watch || (p.op != OP_GET_DATA && p.op != OP_GET_CHILDREN);
    }
    return fits;
}

// A failed operation keeps its type, and has only the header.
static enum zkerr put_result(const struct serve *s, const struct conn *c, struct survey *survey,
                             const struct read_part *p)
{
    struct buf *out = survey->out;
    struct multi_header h = {.type = p->op == OP_FILTERED_LIST ? OP_GET_CHILDREN2 : p->op};
    jute_put_record(out, &record_multi_header, &h);
    size_t err_at = out->n - 4;
    enum zkerr e = read_survey_part(survey, p);
    e = e == ZK_NONODE ? features_read(s, c, p, out) : e;
    be32_put(out->p + err_at, (uint32_t)e);
    return e;
}

enum zkerr multi_read_answer(const struct serve *s, const struct conn *c, struct slice body,
                             struct buf *out, struct buf *watches)
{
    if (!is_keepers(s, c, body)) {
        return read_multi(s->tree, c->auth, body, out);
    }
    // Only a length that the operator has allowed raises the limit of work.
    size_t allowed = body.n < s->cfg.frame_max ? body.n : s->cfg.frame_max;
    struct survey survey = read_survey_begin(s->tree, c->auth, allowed, out);
    struct jute_in in = jute_in(body, s->cfg.bytes_max);
    for (struct read_part p; multi_next_read(&in, &p);) {
        enum zkerr e = put_result(s, c, &survey, &p);
        struct wanted_watch w = {p.q.path, watchop_mode_of(p.op, e)};
        if (p.q.watch && w.mode) {
            buf_put(watches, &w, sizeof(w));
        }
    }
    if (in.err) {
        buf_fini(watches);
        return read_survey_end(&survey, ZK_MARSHALLINGERROR);
    }
    jute_put_record(out, &record_multi_header, &(struct multi_header){OP_ERROR, true, -1});
    return read_survey_end(&survey, ZK_OK);
}

void multi_read_watch(struct serve *s, struct conn *c, const struct buf *watches)
{
    struct wanted_watch w;
    for (size_t at = 0; at < watches->n; at += sizeof(w)) {
        memcpy(&w, watches->p + at, sizeof(w));
        watchop_put(s, c, w.path, w.mode);
    }
    pace_measure(s, c);
}

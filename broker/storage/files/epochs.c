// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/epochs.h"

#include <inttypes.h>

#include "broker/storage/files/checkpoint.h"

void plog_epochs_fini(struct plog_epochs *x)
{
    mem_free(x->v);
    *x = (struct plog_epochs){0};
}

int32_t plog_epochs_latest(const struct plog_epochs *x)
{
    return x->n ? x->v[x->n - 1].epoch : -1;
}

int32_t plog_epochs_at(const struct plog_epochs *x, int64_t offset)
{
    int32_t epoch = -1;
    for (size_t i = 0; i < x->n && x->v[i].start <= offset; i++) {
        epoch = x->v[i].epoch;
    }
    return epoch;
}

void plog_epochs_assign(struct plog_epochs *x, int32_t epoch, int64_t start)
{
    if (epoch < 0 || (x->n && x->v[x->n - 1].epoch == epoch && x->v[x->n - 1].start <= start)) {
        return;
    }
    while (x->n && (x->v[x->n - 1].epoch >= epoch || x->v[x->n - 1].start >= start)) {
        x->n--;
    }
    mem_grow((void **)&x->v, &x->cap, x->n + 1, sizeof(*x->v));
    x->v[x->n++] = (struct plog_epoch){epoch, start};
    x->dirty = true;
}

struct plog_epoch plog_epochs_end(const struct plog_epochs *x, int32_t epoch, int64_t log_end)
{
    if (x->n == 0 || epoch < 0 || epoch > x->v[x->n - 1].epoch) {
        return (struct plog_epoch){-1, -1};
    }
    size_t above = 0; // the first entry with a greater epoch
    while (above < x->n && x->v[above].epoch <= epoch) {
        above++;
    }
    if (above == 0) {
        return (struct plog_epoch){epoch, x->v[0].start};
    }
    return (struct plog_epoch){x->v[above - 1].epoch, above < x->n ? x->v[above].start : log_end};
}

void plog_epochs_cut(struct plog_epochs *x, int64_t log_start, int64_t log_end)
{
    while (x->n && x->v[x->n - 1].start >= log_end) {
        x->n--;
        x->dirty = true;
    }
    size_t gone = 0; // all of whose records lie below the start
    while (gone + 1 < x->n && x->v[gone + 1].start <= log_start) {
        gone++;
    }
    if (gone) {
        memmove(x->v, x->v + gone, (x->n - gone) * sizeof(*x->v));
        x->n -= gone;
        x->dirty = true;
    }
    if (x->n && x->v[0].start < log_start) {
        x->v[0].start = log_start;
        x->dirty = true;
    }
}

enum err plog_epochs_parse(struct plog_epochs *x, struct slice text)
{
    struct plog_lines in;
    enum err e = plog_lines_begin(&in, text);
    while (!e && in.left) {
        int64_t epoch, start;
        e = plog_lines_next(&in, NULL, &epoch, &start);
        if (!e && (epoch > INT32_MAX ||
                   (x->n && (epoch <= x->v[x->n - 1].epoch || start < x->v[x->n - 1].start)))) {
            e = ERR_CORRUPT;
        }
        if (!e) {
            mem_grow((void **)&x->v, &x->cap, x->n + 1, sizeof(*x->v));
            x->v[x->n++] = (struct plog_epoch){(int32_t)epoch, start};
        }
    }
    x->dirty = e != ERR_OK;
    return e;
}

void plog_epochs_fmt_unsealed(const struct plog_epochs *x, struct buf *b)
{
    buf_fmt(b, "0\n%zu\n", x->n);
    for (size_t i = 0; i < x->n; i++) {
        buf_fmt(b, "%" PRId32 " %" PRId64 "\n", x->v[i].epoch, x->v[i].start);
    }
}

void plog_epochs_fmt(const struct plog_epochs *x, struct buf *b)
{
    must(b->n == 0);
    plog_epochs_fmt_unsealed(x, b);
    plog_lines_seal(b);
}

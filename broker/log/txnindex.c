// SPDX-License-Identifier: Apache-2.0
#include "broker/log/txnindex.h"

enum { ENTRY = 34 };

void plog_aborted_add(struct plog_aborted_list *l, struct plog_aborted a)
{
    mem_grow((void **)&l->v, &l->cap, l->n + 1, sizeof(*l->v));
    l->v[l->n++] = a;
}

void plog_txnindex_encode(struct buf *b, const struct plog_aborted *a)
{
    kout_i16(b, 0); // version
    buf_put_i64(b, a->producer_id);
    buf_put_i64(b, a->first);
    buf_put_i64(b, a->last);
    buf_put_i64(b, a->stable);
}

enum err plog_txnindex_load(struct env *env, const char *dir, int64_t segment_base,
                            struct plog_aborted_list *l)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, segment_base, PLOG_KIND_TXNINDEX, PLOG_STAGE_LIVE);
    struct buf b = {0};
    enum err e = plog_small_load(env, dir, name, &b);
    struct kin in = kin_of(buf_slice(&b));
    while (!e && kin_left(&in) >= ENTRY) {
        kin_i16(&in);
        struct plog_aborted a = {.producer_id = kin_i64(&in)};
        a.first = kin_i64(&in);
        a.last = kin_i64(&in);
        a.stable = kin_i64(&in);
        plog_aborted_add(l, a);
    }
    buf_fini(&b);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static enum err append(struct plog *log, int64_t segment_base, const struct buf *entry)
{
    char name[PLOG_NAME_MAX], path[PLOG_PATH_MAX];
    plog_name_fmt(name, segment_base, PLOG_KIND_TXNINDEX, PLOG_STAGE_LIVE);
    plog_path(path, log->path, name, "");
    struct plog_file *f;
    enum err e = plog_file_open(log->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &f);
    if (e) {
        return e;
    }
    uint64_t size = 0;
    e = log->env->ops->file_size(log->env, f->fd, &size);
    size -= size % ENTRY;
    e = e ? e : log->env->ops->file_write(log->env, f->fd, size, entry->p, entry->n);
    plog_file_drop(&f);
    log->names_changed = true;
    return e;
}

enum err plog_txnindex_write(struct plog *log, int64_t segment_base)
{
    struct plog_aborted_list *l = &log->unlisted;
    struct buf entry = {0};
    enum err e = ERR_OK;
    size_t done = 0;
    while (done < l->n && !e) {
        buf_clear(&entry);
        plog_txnindex_encode(&entry, &l->v[done]);
        e = append(log, segment_base, &entry);
        done += !e;
    }
    if (done) {
        l->n -= done;
        memmove(l->v, l->v + done, l->n * sizeof(*l->v));
    }
    buf_fini(&entry);
    return e;
}

// Kafka: ProducerAppendInfo.appendEndTxnMarker, AbortedTxn.
void plog_txn_end(struct plog *log, const struct kbatch *b, bool listed)
{
    struct plog_marker m = plog_marker_of(b);
    int64_t first = m.is_marker ? plog_producers_end_txn(&log->producers, b, &m) : -1;
    if (listed || !m.aborted || first < 0) {
        return;
    }
    int64_t open = plog_producers_open_txn(&log->producers);
    plog_aborted_add(&log->unlisted, (struct plog_aborted){b->producer_id, first, b->base_offset,
                                                           open >= 0 ? open : b->base_offset + 1});
}

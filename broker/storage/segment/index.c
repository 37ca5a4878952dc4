// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/segment/index.h"

void plog_index_put(struct buf *b, int64_t base, int64_t offset, uint64_t position)
{
    must(offset >= base);
    if (offset - base > INT32_MAX || position > INT32_MAX) {
        return;
    }
    buf_put_i32(b, (int32_t)(offset - base));
    buf_put_i32(b, (int32_t)position);
}

void plog_index_put_time(struct buf *b, int64_t base, struct plog_time t)
{
    if (t.ms < 0 || (b->n && (int64_t)be64_get(b->p + b->n - PLOG_TIMEINDEX_ENTRY) >= t.ms)) {
        return;
    }
    must(t.offset >= base);
    buf_put_i64(b, t.ms);
    buf_put_i32(b, t.offset - base < INT32_MAX ? (int32_t)(t.offset - base) : INT32_MAX);
}

static enum err entry_at(const struct plog_index *x, uint64_t i, size_t size, uint8_t *out)
{
    if (!x->env) {
        memcpy(out, x->bytes.p + i * size, size);
        return ERR_OK;
    }
    size_t got;
    enum err e = x->env->ops->file_read(x->env, x->fd, i * size, out, size, &got);
    return e ? e : got < size ? ERR_CORRUPT : ERR_OK;
}

static int64_t key_of(const uint8_t *entry, size_t size)
{
    return size == PLOG_INDEX_ENTRY ? (int32_t)be32_get(entry) : (int64_t)be64_get(entry);
}

// The last entry whose key is not above `key`. *found: there is one.
static enum err find_last(const struct plog_index *x, size_t size, int64_t key, uint8_t *entry,
                          bool *found)
{
    uint64_t low = 0, high = (x->env ? x->size : x->bytes.n) / size; // the result is below high
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        enum err e = entry_at(x, middle, size, entry);
        if (e) {
            return e;
        }
        if (key_of(entry, size) <= key) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *found = low > 0;
    return *found ? entry_at(x, low - 1, size, entry) : ERR_OK;
}

enum err plog_index_find(const struct plog_index *x, int64_t base, int64_t offset,
                         uint64_t *position)
{
    uint8_t entry[PLOG_INDEX_ENTRY];
    bool found;
    enum err e = find_last(x, sizeof(entry), offset - base, entry, &found);
    *position = !e && found ? be32_get(entry + 4) : 0;
    return e;
}

enum err plog_index_find_behind(const struct plog_index *x, int64_t base, uint64_t position,
                                int64_t *offset, uint64_t *at)
{
    uint64_t low = 0, high = (x->env ? x->size : x->bytes.n) / PLOG_INDEX_ENTRY;
    *offset = -1;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        uint8_t entry[PLOG_INDEX_ENTRY];
        enum err e = entry_at(x, middle, sizeof(entry), entry);
        if (e) {
            return e;
        }
        if (be32_get(entry + 4) <= position) {
            low = middle + 1;
        } else {
            high = middle;
            *offset = base + (be32_get(entry) & INT32_MAX);
            *at = be32_get(entry + 4);
        }
    }
    return ERR_OK;
}

enum err plog_index_last(const struct plog_index *x, uint64_t *position)
{
    uint64_t size = x->env ? x->size : x->bytes.n;
    *position = 0;
    if (size == 0) {
        return ERR_OK;
    }
    uint8_t entry[PLOG_INDEX_ENTRY];
    enum err e = size % sizeof(entry) ? ERR_CORRUPT
                                      : entry_at(x, size / sizeof(entry) - 1, sizeof(entry), entry);
    *position = e ? 0 : be32_get(entry + 4);
    return e ? e : *position ? ERR_OK : ERR_CORRUPT;
}

static struct plog_time time_of(const uint8_t *entry, int64_t base)
{
    return (struct plog_time){(int64_t)be64_get(entry), base + (int32_t)be32_get(entry + 8)};
}

enum err plog_index_find_time(const struct plog_index *x, int64_t base, int64_t ms,
                              struct plog_time *t)
{
    uint8_t entry[PLOG_TIMEINDEX_ENTRY];
    bool found;
    enum err e = find_last(x, sizeof(entry), ms, entry, &found);
    *t = !e && found ? time_of(entry, base) : (struct plog_time){-1, -1};
    return e;
}

enum err plog_index_last_time(const struct plog_index *x, int64_t base, struct plog_time *t)
{
    uint64_t n = (x->env ? x->size : x->bytes.n) / PLOG_TIMEINDEX_ENTRY;
    *t = (struct plog_time){-1, -1};
    if (n == 0) {
        return ERR_OK;
    }
    uint8_t entry[PLOG_TIMEINDEX_ENTRY];
    enum err e = entry_at(x, n - 1, sizeof(entry), entry);
    if (!e) {
        *t = time_of(entry, base);
    }
    return e;
}

bool plog_index_is_sound(struct slice s, uint64_t segment_size)
{
    int64_t offset = -1, position = -1;
    for (size_t i = 0; i + PLOG_INDEX_ENTRY <= s.n; i += PLOG_INDEX_ENTRY) {
        int64_t o = (int32_t)be32_get(s.p + i), p = (int32_t)be32_get(s.p + i + 4);
        if (o <= offset || p <= position) {
            return false;
        }
        offset = o;
        position = p;
    }
    return s.n % PLOG_INDEX_ENTRY == 0 && position < (int64_t)segment_size;
}

bool plog_timeindex_is_sound(struct slice s)
{
    struct plog_time last = {-1, -1};
    for (size_t i = 0; i + PLOG_TIMEINDEX_ENTRY <= s.n; i += PLOG_TIMEINDEX_ENTRY) {
        struct plog_time t = time_of(s.p + i, 0);
        if (t.ms <= last.ms || t.offset < last.offset) {
            return false;
        }
        last = t;
    }
    return s.n % PLOG_TIMEINDEX_ENTRY == 0;
}

// SPDX-License-Identifier: Apache-2.0
#include "sim/ledger/entries.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "broker/wire/kin.h"

enum { VALUE_MAX = 32 };

void ledger_entries_fini(struct ledger *l)
{
    for (struct ledger_log *log = l->logs; log; log = log->next) {
        mem_free((void *)log->v);
        mem_free((void *)log->at);
    }
    mem_free(l->txns);
    arena_fini(&l->mem);
}

struct ledger_log *ledger_log_get(struct ledger *l, struct ledger_partition p)
{
    struct ledger_log *log = l->logs;
    while (log &&
           (log->of.index != p.index || memcmp(log->of.topic_id, p.topic_id, LEDGER_ID) != 0)) {
        log = log->next;
    }
    if (!log) {
        log = arena_alloc(&l->mem, sizeof(*log));
        p.topic = arena_fmt(&l->mem, "%s", p.topic);
        p.topic_id = arena_copy(&l->mem, slice_of(p.topic_id, LEDGER_ID)).p;
        *log = (struct ledger_log){
            .next = l->logs, .of = p, .name = arena_fmt(&l->mem, "%s-%d", p.topic, p.index)};
        l->logs = log;
    }
    return log;
}

bool ledger_log_is_of(const struct ledger_log *log, const char *topic)
{
    return strcmp(log->of.topic, topic) == 0;
}

uint32_t ledger_digest(struct slice key, struct slice value, int64_t ms)
{
    uint32_t sum = crc32c(0, slice_of(&ms, sizeof(ms)));
    sum = key.n ? crc32c(sum, key) : sum;
    return value.n ? crc32c(sum, value) : sum;
}

struct ledger_entry *ledger_entries_at(const struct ledger_log *log, int64_t offset)
{
    return (uint64_t)offset < log->at_cap ? log->at[offset] : NULL;
}

struct ledger_entry *ledger_entry_find(const struct ledger_log *log, int64_t offset,
                                       uint32_t digest)
{
    struct ledger_entry *e = ledger_entries_at(log, offset);
    while (e && e->digest != digest) {
        e = e->rival;
    }
    return e;
}

struct ledger_entry *ledger_entry_add(struct ledger *l, struct ledger_log *log,
                                      const struct ledger_entry *like)
{
    struct ledger_entry *e = arena_alloc(&l->mem, sizeof(*e));
    struct slice value =
        like->value.n > VALUE_MAX ? slice_head(like->value, VALUE_MAX) : like->value;
    *e = (struct ledger_entry){.rival = ledger_entries_at(log, like->offset),
                               .offset = like->offset,
                               .last = like->offset,
                               .ms = like->ms,
                               .digest = like->digest,
                               .key = arena_copy(&l->mem, like->key),
                               .value = arena_copy(&l->mem, value),
                               .written_ns = l->w->now_ns};
    size_t used = log->at_cap;
    mem_grow((void **)&log->at, &log->at_cap, (size_t)e->offset + 1, sizeof(struct ledger_entry *));
    while (used < log->at_cap) {
        log->at[used++] = NULL;
    }
    mem_grow((void **)&log->v, &log->cap, log->n + 1, sizeof(struct ledger_entry *));
    log->v[log->n++] = log->at[e->offset] = e;
    return e;
}

static struct slice take_name(struct kin *in)
{
    size_t n = (size_t)kin_i16(in);
    return slice_of(kin_take(in, n), n);
}

// The key has the version 1, the group, the topic and the partition. The value begins with a
// version and the offset.
bool ledger_entry_offset(const struct ledger_entry *e, struct ledger_offset *o)
{
    struct kin key = kin_of(e->key);
    if (e->is_marker || kin_i16(&key) != 1) {
        return false;
    }
    o->group = take_name(&key);
    o->topic = take_name(&key);
    o->partition = kin_i32(&key);
    o->offset = e->value.p ? (int64_t)be64_get(e->value.p + 2) : -1;
    return true;
}

bool ledger_offsets_share_key(struct ledger_offset a, struct ledger_offset b)
{
    return a.partition == b.partition && slice_eq(a.group, b.group) && slice_eq(a.topic, b.topic);
}

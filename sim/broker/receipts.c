// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/receipts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "sim/broker/user.h"

void receipts_fini(struct receipts *r)
{
    mem_free(r->v);
}

static struct receipt *get(struct receipts *r, size_t batch)
{
    mem_grow((void **)&r->v, &r->cap, batch + 1, sizeof(*r->v));
    while (r->n <= batch) {
        r->v[r->n++] = (struct receipt){0};
    }
    return &r->v[batch];
}

void receipts_on_acknowledged(struct receipts *r, size_t batch, int32_t partition, int64_t offset,
                              int16_t acks)
{
    struct receipt *x = get(r, batch);
    x->acknowledged_ns = r->cluster->w->now_ns;
    x->is_promised = acks == -1;
    x->partition = partition;
    x->offset = offset;
}

// ---- the disks

// The batches of one partition on one disk, whatever the names of their files are.
struct copies {
    char folder[TOPIC_NAME_MAX];
    struct kbatch *v;
    size_t n, cap;
    int64_t local_start; // the lowest base of a segment in its folder; INT64_MAX: it has none
    struct arena mem;
};

static void take_batches(struct copies *c, struct slice log, int64_t below)
{
    struct kbatch b;
    while (kbatch_next(&log, &b) == ERR_OK && kbatch_crc_is_valid(&b) && b.base_offset < below) {
        mem_grow((void **)&c->v, &c->cap, c->n + 1, sizeof(*c->v));
        c->v[c->n++] = b;
    }
}

static void find_copies(void *ctx, const char *path, struct slice content)
{
    struct copies *c = ctx;
    const char *folder = strstr(path, c->folder);
    if (!folder || !strstr(path, ".log")) {
        return;
    }
    take_batches(c, content, INT64_MAX);
    const char *name = folder + strlen(c->folder);
    char *suffix;
    int64_t base = strtoll(name + 1, &suffix, 10);
    if (*name == '/' && strcmp(suffix, ".log") == 0 && base < c->local_start) {
        c->local_start = base;
    }
}

static void find_remote_copies(void *ctx, struct slice log)
{
    struct copies *c = ctx;
    take_batches(c, log, c->local_start);
}

static int by_offset(const void *a, const void *b)
{
    const struct kbatch *x = a, *y = b;
    return (x->base_offset > y->base_offset) - (x->base_offset < y->base_offset);
}

static bool overlap(const struct kbatch *a, const struct kbatch *next)
{
    return next->base_offset <= kbatch_last_offset(a) && a->crc != next->crc;
}

static size_t number_of(const struct kbatch *b)
{
    struct kin in = kin_of(b->records);
    struct krecord first;
    krecord_next(&in, &first);
    return be32_get(first.value.p);
}

// A mirror has empty batches.
static bool has_number(const struct kbatch *b)
{
    return b->count && !(b->attributes & KBATCH_CONTROL);
}

static void note_copy(struct receipts *r, const struct copies *c, size_t i, int32_t broker,
                      bool is_whole)
{
    const struct kbatch *b = &c->v[i];
    struct receipt *x = get(r, number_of(b));
    if (!x->acknowledged_ns || x->offset == b->base_offset) { // the response may be in flight
        x->epoch = b->leader_epoch > x->epoch ? b->leader_epoch : x->epoch;
        x->kept_on |= 1U << broker;
        x->whole_on |= is_whole ? 1U << broker : 0;
        x->is_displaced |= (i > 0 && overlap(b - 1, b)) || (i + 1 < c->n && overlap(b, b + 1));
        bool may_be_resent = !x->acknowledged_ns || x->acknowledged_ns > x->destroyed_ns;
        x->destroyed_ns = is_whole && may_be_resent ? 0 : x->destroyed_ns;
    }
}

static void free_copies(struct copies *c)
{
    mem_free(c->v);
    arena_fini(&c->mem);
}

// The id cluster.brokers_n stands for the store.
static struct copies local_copies_of(const struct cluster *cluster, int32_t id, int32_t partition)
{
    struct copies c = {.local_start = INT64_MAX};
    snprintf(c.folder, sizeof(c.folder), "/%s-%d", topic_names[STEADY], partition);
    if (id < cluster->brokers_n) {
        crashdisk_walk(cluster->brokers[id].host->disk, find_copies, &c);
    }
    return c;
}

static struct copies copies_of(const struct cluster *cluster, int32_t id, int32_t partition)
{
    struct copies c = local_copies_of(cluster, id, partition);
    if (id == cluster->brokers_n || c.local_start < INT64_MAX) {
        copies_walk(cluster, topic_names[STEADY], partition, &c.mem, find_remote_copies, &c);
    }
    if (c.n) {
        qsort(c.v, c.n, sizeof(*c.v), by_offset);
    }
    return c;
}

static void look_at_disk(struct receipts *r, int32_t id, int32_t partition)
{
    struct copies c = copies_of(r->cluster, id, partition);
    int64_t end = 0;
    for (size_t i = 0; i < c.n; i++) {
        bool is_whole = c.v[i].base_offset <= end;
        if (is_whole && kbatch_last_offset(&c.v[i]) >= end) {
            end = kbatch_last_offset(&c.v[i]) + 1;
        }
        if (has_number(&c.v[i])) {
            note_copy(r, &c, i, id, is_whole && id < r->cluster->brokers_n);
        }
    }
    free_copies(&c);
}

static void look_at_disks(struct receipts *r)
{
    for (size_t i = 0; i < r->n; i++) {
        r->v[i].whole_on = r->v[i].kept_on = 0;
    }
    for (int32_t id = 0; id <= r->cluster->brokers_n; id++) {
        for (int32_t partition = 0; partition < STEADY_PARTITIONS; partition++) {
            look_at_disk(r, id, partition);
        }
    }
}

void receipts_before_fault(struct receipts *r)
{
    look_at_disks(r);
    for (size_t i = 0; i < r->n; i++) {
        r->v[i].was_whole = r->v[i].whole_on;
    }
}

void receipts_after_fault(struct receipts *r)
{
    look_at_disks(r);
    for (size_t i = 0; i < r->n; i++) {
        if (r->v[i].was_whole && !r->v[i].whole_on) {
            r->v[i].destroyed_ns = r->cluster->w->now_ns;
        }
    }
}

void receipts_keep_until(struct receipts *r, int64_t ns)
{
    for (struct receipt *x = r->v; x < r->v + r->n; x++) {
        if (x->acknowledged_ns > ns || (x->acknowledged_ns <= r->reading_ns && !x->is_served)) {
            x->destroyed_ns = r->cluster->w->now_ns;
        }
    }
}

void receipts_give_up(struct receipts *r, unsigned running)
{
    look_at_disks(r);
    for (size_t i = 0; i < r->n; i++) {
        r->v[i].is_given_up |= !(r->v[i].whole_on & running);
    }
}

// ---- the verdict

void receipts_begin_reading(struct receipts *r)
{
    r->reading_ns = r->cluster->w->now_ns;
    for (size_t i = 0; i < r->n; i++) {
        r->v[i].is_served = false;
    }
}

void receipts_on_served(struct receipts *r, size_t batch, int32_t partition, int64_t offset)
{
    struct receipt *x = get(r, batch);
    x->is_served |= x->partition == partition && x->offset == offset;
}

static bool is_behind_newer_marker(const struct receipts *r, const struct receipt *x)
{
    bool is = false;
    for (int32_t id = 0; id < r->cluster->brokers_n; id++) {
        struct copies c = copies_of(r->cluster, id, x->partition);
        for (size_t i = 0; i < c.n && c.v[i].base_offset <= x->offset; i++) {
            is |= (c.v[i].attributes & KBATCH_CONTROL) && c.v[i].leader_epoch > x->epoch &&
                  c.v[i].base_offset < r->read_to[x->partition];
        }
        free_copies(&c);
    }
    return is;
}

// A log has no gaps, so it cannot have both if the newer batch is at an earlier offset, or follows
// something else at this one.
static bool has_conflict(const struct receipts *r, const struct receipt *x)
{
    for (const struct receipt *y = r->v; y < r->v + r->n; y++) {
        if (y->acknowledged_ns > x->acknowledged_ns && y->partition == x->partition &&
            (y->offset <= x->offset || (y->is_served && x->is_displaced))) {
            return true;
        }
    }
    return is_behind_newer_marker(r, x);
}

static bool is_on_disk(const struct receipts *r, size_t batch)
{
    bool is = false;
    for (int32_t id = 0; id < r->cluster->brokers_n; id++) {
        struct copies c = local_copies_of(r->cluster, id, r->v[batch].partition);
        for (size_t i = 0; i < c.n; i++) {
            is |= c.v[i].base_offset == r->v[batch].offset && has_number(&c.v[i]) &&
                  number_of(&c.v[i]) == batch;
        }
        free_copies(&c);
    }
    return is;
}

struct unserved receipts_check(struct receipts *r)
{
    struct unserved found = {0};
    look_at_disks(r);
    for (size_t i = 0; i < r->n; i++) {
        const struct receipt *x = &r->v[i];
        if (!x->is_promised || x->acknowledged_ns > r->reading_ns || x->is_served ||
            x->destroyed_ns) {
            continue;
        }
        if (!x->kept_on || !(x->is_given_up || has_conflict(r, x))) {
            report_fail(&r->cluster->w->report,
                        "batch %zu was acknowledged at %" PRId64 " of %s-%d, and %s", i, x->offset,
                        topic_names[STEADY], x->partition,
                        x->kept_on ? "is not served, although a disk has it and nothing conflicts"
                                   : "is on no disk, although no fault took its last copy");
        }
        if (is_on_disk(r, i)) {
            found.is_on_disk = true;
        } else {
            found.only_in_store |= 1U << x->partition;
        }
    }
    return found;
}

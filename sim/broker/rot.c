// SPDX-License-Identifier: Apache-2.0
//
// The drill `rot`: segments and indexes of running brokers rot, in all topics. Each batch
// stays intact on one replica, and only the brokers' scrubbers are left to notice. The files must
// be replaced within a bound. Then the ledger audits the records.
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "broker/server/parts.h"
#include "broker/storage/log/log.h"
#include "sim/broker/operator.h"

enum {
    SYNC_S = 35, // until all that the clients have written is synced
    WRITES = 6,  // rounds, which fill some segments
    HEAL_S = 120,
    HARMS_MAX = 256
};

struct harm {
    int32_t id;
    char path[PLOG_PATH_MAX];
    bool is_exact;  // the file must get its former bytes again
    uint32_t whole; // their sum
    size_t n;       // of the damaged file
    uint32_t sum;   // of those bytes
};

struct harms {
    struct cluster *cluster;
    struct harm *v;
    size_t n;
    bool is_exact; // these two are for the next harm
    uint32_t whole;
};

static struct crashdisk *disk_of(const struct harms *all, int32_t id)
{
    return all->cluster->brokers[id].host->disk;
}

static void note(struct harms *all, int32_t id, const char *path, const char *what)
{
    struct slice file = crashdisk_peek(disk_of(all, id), path);
    struct harm *h = &all->v[all->n++];
    *h = (struct harm){.id = id,
                       .is_exact = all->is_exact,
                       .whole = all->whole,
                       .n = file.n,
                       .sum = crc32c(0, file)};
    memcpy(h->path, path, strlen(path) + 1);
    report_line(&all->cluster->w->report, "broker %d: %s %s", id, path, what);
}

static void flip(struct harms *all, int32_t id, const char *path, size_t at)
{
    uint8_t byte = crashdisk_peek(disk_of(all, id), path).p[at];
    byte ^= (uint8_t)(1U << world_below(all->cluster->w, 8));
    crashdisk_poke(disk_of(all, id), path, at, byte, 1);
}

// A small change of an epoch, or of an offset among gaps, may give a valid log.
static size_t draw_byte(struct world *w, const struct kbatch *b, bool has_gaps)
{
    enum { LOW_OFFSET = 5, LENGTH = 8, LOW_EPOCH = 15 };
    size_t at = world_below(w, world_chance(w, 1, 2) ? KBATCH_HEADER : b->bytes.n);
    return at == LOW_EPOCH || (has_gaps && at >= LOW_OFFSET && at < LENGTH) ? 0 : at;
}

// The replica with the number `rank` keeps every n-th batch intact.
static void rot_batches(struct harms *all, int32_t id, const struct plog *log, const char *path,
                        int32_t rank, int32_t n)
{
    struct world *w = all->cluster->w;
    struct slice file = crashdisk_peek(disk_of(all, id), path), rest = file;
    bool is_harmed = false;
    int intact = 2; // in a row; a single batch between two bad headers is not trusted
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        size_t at = (size_t)(b.bytes.p - file.p);
        if (intact++ < 2 || b.base_offset % n == rank || b.base_offset < log->start ||
            kbatch_last_offset(&b) >= log->recovery_point || !world_chance(w, 1, 6)) {
            continue;
        }
        if (world_chance(w, 1, 4)) {
            crashdisk_poke(disk_of(all, id), path, at, 0, b.bytes.n);
        } else {
            flip(all, id, path, at + draw_byte(w, &b, log->conf.cleanup_compact));
        }
        is_harmed = true;
        intact = 0;
    }
    if (is_harmed) {
        note(all, id, path, "has rotten batches");
    }
}

// An offset in an index may point further into the segment without harm.
static void rot_index(struct harms *all, int32_t id, const struct plog *log, int64_t base)
{
    static const struct {
        size_t entry, from, to;
    } fields[PLOG_KINDS] = {[PLOG_KIND_INDEX] = {8, 4, 8},
                            [PLOG_KIND_TIMEINDEX] = {12, 0, 8},
                            [PLOG_KIND_TXNINDEX] = {34, 0, 34}};
    struct world *w = all->cluster->w;
    enum plog_kind kind = PLOG_KIND_INDEX + world_below(w, log->conf.cleanup_compact ? 2 : 3);
    char path[PLOG_PATH_MAX];
    plog_name_path(path, log->path, base, kind, PLOG_STAGE_LIVE);
    must(fields[kind].entry);
    size_t entries = crashdisk_peek(disk_of(all, id), path).n / fields[kind].entry;
    if (entries) {
        size_t at = world_below(w, entries) * fields[kind].entry + fields[kind].from;
        flip(all, id, path, at + world_below(w, fields[kind].to - fields[kind].from));
        note(all, id, path, "has a flipped bit");
    }
}

// Either all replicas of a partition get rotten batches, or its first one loses whole segments.
static void rot_replica(struct harms *all, int32_t id, const struct kreplica *p)
{
    struct world *w = all->cluster->w;
    const struct kcluster_partition *state = &p->topic->image->partitions[p->index];
    const struct plog *log = p->log.plog;
    int32_t n = state->replicas_n, rank = 0;
    while (rank < n && state->replicas[rank] != p->rm->self) {
        rank++;
    }
    bool loses = n > 1 && (w->opt.seed + p->topic->image->name.n + (uint64_t)p->index) % 4 == 0;
    for (size_t i = 0; i < log->segments_n && all->n < HARMS_MAX; i++) {
        char path[PLOG_PATH_MAX];
        const struct plog_segment *g = &log->segments[i];
        bool is_closed = i + 1 < log->segments_n && g[1].base <= log->recovery_point;
        plog_name_path(path, log->path, g->base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
        if (plog_segment_end(log, i) <= log->start || world_chance(w, 1, 4)) {
            continue;
        }
        all->is_exact = !log->conf.cleanup_compact;
        all->whole = crc32c(0, crashdisk_peek(disk_of(all, id), path));
        if (is_closed && world_chance(w, 1, 3)) {
            all->is_exact = false;
            rot_index(all, id, log, g->base);
        } else if (!loses) {
            rot_batches(all, id, log, path, rank, n);
        } else if (is_closed && rank == 0) {
            crashdisk_lose(disk_of(all, id), path);
            note(all, id, path, "is removed");
        }
    }
}

// Compaction or retention may have removed the segment, and with it its index.
static bool is_mended(const struct harms *all, const struct harm *h)
{
    struct slice file = crashdisk_peek(disk_of(all, h->id), h->path);
    if (!file.p) {
        char index[PLOG_PATH_MAX];
        int stem = (int)(strrchr(h->path, '.') - h->path);
        snprintf(index, sizeof(index), "%.*s.index", stem, h->path);
        return !crashdisk_peek(disk_of(all, h->id), index).p;
    }
    uint32_t sum = crc32c(0, h->n && h->n < file.n ? slice_head(file, h->n) : file);
    return h->is_exact ? sum == h->whole : sum != h->sum;
}

void drill_rot(struct operator_state *o)
{
    struct harms all = {.cluster = o->cluster, .v = mem_alloc(HARMS_MAX * sizeof(*all.v))};
    for (int i = 0; i < WRITES; i++) {
        operator_run_applications(o);
        operator_prepare(o);
    }
    operator_pause(o, SYNC_S * SIM_S);
    for (int32_t id = 0; id < o->cluster->brokers_n && !o->w->report.failed; id++) {
        const struct kreplica *p;
        TAILQ_FOREACH (p, &o->cluster->brokers[id].run.broker->replicas.all, link) {
            if (p->state == KREPLICA_OPEN) {
                rot_replica(&all, id, p);
            }
        }
    }
    size_t mended = 0;
    for (int s = 0; s < HEAL_S && mended < all.n && !o->w->report.failed; s++) {
        operator_pause(o, SIM_S);
        while (mended < all.n && is_mended(&all, &all.v[mended])) {
            mended++;
        }
    }
    if (mended < all.n) {
        report_fail(&o->w->report, "%s is not repaired on broker %d after %d s", all.v[mended].path,
                    all.v[mended].id, HEAL_S);
    }
    mem_free(all.v);
}

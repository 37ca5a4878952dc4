// SPDX-License-Identifier: Apache-2.0
//
// What happens to a broker's files while it is down. A mishap is left out unless other replicas
// have all that the cluster relies on this broker for, so a sound copy remains.
#include <stdio.h>
#include <stdlib.h>

#include "broker/storage/files/file.h"
#include "sim/broker/image.h"
#include "sim/broker/quorum_truth.h"
#include "sim/broker/user.h"

enum { NAME_BYTES = 256, SEGMENTS_MAX = 64 };

static void folder_of(char path[PLOG_PATH_MAX], const char *dir, const struct partition *p)
{
    snprintf(path, PLOG_PATH_MAX, "%s/%s", dir, p->name);
}

// ---- segments

struct segments {
    int64_t bases[SEGMENTS_MAX]; // of some that have records
    size_t n;
    int64_t last;
};

static void note_segment(void *ctx, const char *name, uint64_t size)
{
    struct segments *s = ctx;
    char *suffix;
    int64_t base = strtoll(name, &suffix, 10);
    if (strcmp(suffix, ".log") != 0) {
        return;
    }
    s->last = base > s->last ? base : s->last;
    if (size && s->n < SEGMENTS_MAX) {
        s->bases[s->n++] = base;
    }
}

// Cuts a segment that was synced: the last one, or an older one.
static void cut_segment(struct broker *b, struct partition *p, const char *dir, bool last)
{
    struct world *w = b->host->w;
    struct segments s = {0};
    char folder[PLOG_PATH_MAX], name[NAME_BYTES], path[PLOG_PATH_MAX];
    folder_of(folder, dir, p);
    crashdisk_each(b->host->disk, folder, note_segment, &s);
    int64_t base = last || !s.n ? s.last : s.bases[world_below(w, s.n)];
    snprintf(name, sizeof(name), "%020lld.log", (long long)base);
    plog_path(path, folder, name, "");
    struct slice bytes = crashdisk_peek(b->host->disk, path);
    if (!bytes.n || last != (base == s.last)) {
        return;
    }
    report_line(&w->report, "broker %d: %s is cut", b->id, path);
    crashdisk_place(b->host->disk, path, slice_head(bytes, world_below(w, bytes.n)));
    struct replica *r = &p->replicas[b->id];
    if (last) {
        truth_on_damage(p, b->id, true);
    } else {
        r->hole = r->hole && r->hole <= base ? r->hole : base + 1;
        r->intact_to = 0;
    }
}

// ---- whole logs

static void note_file(void *ctx, const char *name, uint64_t size)
{
    (void)name;
    (void)size;
    *(bool *)ctx = true;
}

static bool has_folder(struct broker *b, const char *dir, const struct partition *p)
{
    char folder[PLOG_PATH_MAX];
    bool has = false;
    folder_of(folder, dir, p);
    crashdisk_each(b->host->disk, folder, note_file, &has);
    return has;
}

// The logs in one directory, or in all (NULL), are about to be lost.
static void lose_logs(struct broker *b, const char *dir)
{
    for (struct topic *t = b->host->cluster->truth.topics; t; t = t->older) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            if (!dir || has_folder(b, dir, &t->partitions[i])) {
                truth_on_damage(&t->partitions[i], b->id, true);
                t->partitions[i].replicas[b->id].hole = 0;
            }
        }
    }
}

static void lose_below(struct broker *b, const char *folder)
{
    char prefix[PLOG_PATH_MAX];
    plog_path(prefix, folder, "", "");
    report_line(&b->host->w->report, "broker %d has lost %s", b->id, prefix);
    crashdisk_lose(b->host->disk, prefix);
}

static void meet(struct broker *b, enum mishap mishap, struct partition *p, const char *dir)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, ".kafka_cleanshutdown", "");
    bool is_synced = crashdisk_peek(b->host->disk, path).n > 0;
    if (mishap == MISHAP_NEW_DISK || mishap == MISHAP_EMPTY_DIR) {
        lose_logs(b, mishap == MISHAP_NEW_DISK ? NULL : dir);
        lose_below(b, mishap == MISHAP_NEW_DISK ? "" : dir);
    } else if (mishap == MISHAP_OLD_COPY && b->copy.n && b->has_run_since_copy) {
        report_line(&b->host->w->report, "broker %d gets an old copy of its files", b->id);
        lose_logs(b, NULL);
        crashdisk_lose(b->host->disk, "/");
        image_put(&b->copy, b->host, VOLUME_RECORDS);
        b->has_image = true;
    } else if (mishap == MISHAP_LOST_FOLDER && has_folder(b, dir, p)) {
        truth_on_damage(p, b->id, true);
        p->replicas[b->id].hole = 0;
        folder_of(path, dir, p);
        lose_below(b, path);
    } else if ((mishap == MISHAP_LOST_END || mishap == MISHAP_HOLE) && is_synced) {
        cut_segment(b, p, dir, mishap == MISHAP_LOST_END);
    }
}

static bool has_holes(const struct topic *t, int32_t id)
{
    bool has = false;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        has |= t->partitions[i].replicas[id].hole > 0;
    }
    return has;
}

// Within the promise, the kernel has always written the cache of topics with write.caching in time.
void broker_lose_unsynced(struct broker *b)
{
    struct cluster *c = b->host->cluster;
    bool has_cache = c->caches && b->settings.is_broker;
    if (b->lost_power && !has_cache) {
        crashdisk_lose_unsynced(b->host->disk);
    } else if (b->lost_power && c->ledger.risk) {
        report_line(&c->w->report, "broker %d has lost its cache", b->id);
        ledger_before_fault(&c->ledger);
        crashdisk_lose_unsynced(b->host->disk);
        ledger_after_fault(&c->ledger);
        truth_on_crash(&c->truth, b->id, true);
    }
    b->lost_power = false;
}

// The ledger finds no copies in the journal, so it has to see a mishap before a power cut.
static void meet_as_broker(struct broker *b)
{
    struct world *w = b->host->w;
    struct cluster *c = b->host->cluster;
    struct truth *truth = &c->truth;
    struct topic *t = truth_topic(truth, topic_names[STEADY]);
    bool is_hole = b->mishap == MISHAP_HOLE, may_empty = !is_hole && b->mishap != MISHAP_LOST_END;
    bool meets = t && b->mishap && truth_allows_loss(truth, b->id, is_hole, may_empty);
    if (meets) {
        c->has_lost_files = true;
        ledger_before_fault(&c->ledger);
        meet(b, b->mishap, &t->partitions[world_below(w, (uint64_t)t->partitions_n)],
             b->settings.dirs[world_below(w, b->settings.dirs_n)]);
        ledger_after_fault(&c->ledger);
    }
    broker_lose_unsynced(b);
    if (!meets && t && !has_holes(t, b->id) && (!b->copy.n || world_chance(w, 1, 4))) {
        image_take(&b->copy, b->host, VOLUME_RECORDS);
        b->has_run_since_copy = false;
    }
}

static bool has_quorum_files(struct broker *b)
{
    bool has = false;
    crashdisk_each(b->host->disk, b->settings.quorum_dir, note_file, &has);
    return has;
}

// A copy has nothing of the quorum's directory.
void broker_meet_mishaps(struct broker *b)
{
    struct quorum_truth *quorum_truth = b->host->quorum_truth;
    bool had_files = has_quorum_files(b);
    bool takes_them = b->mishap == MISHAP_NEW_DISK || b->mishap == MISHAP_EMPTY_DIR ||
                      b->mishap == MISHAP_OLD_COPY;
    if (quorum_truth && takes_them && !quorum_truth_allows_loss(quorum_truth, b->host)) {
        b->mishap = MISHAP_NONE;
    }
    if (b->settings.is_broker) {
        meet_as_broker(b);
    } else if (b->mishap) {
        lose_below(b, "");
    }
    if (b->mishap && had_files && !has_quorum_files(b)) {
        quorum_truth_on_loss(quorum_truth, b->host);
    }
    b->mishap = MISHAP_NONE;
}

// SPDX-License-Identifier: Apache-2.0
//
// The backups of the partitions, and the checks of tiers.h for them.
#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "broker/replication/backup/state.h"
#include "broker/storage/tier/manifest.h"
#include "sim/broker/user.h"
#include "sim/store.h"

struct backup {
    const struct partition *of; // NULL: the object belongs to no backup
    char folder[128];
    struct kbackup_state state;
};

static void name_folder(const struct partition *p, struct backup *b)
{
    struct arena mem = {0};
    *b = (struct backup){.of = p};
    snprintf(b->folder, sizeof(b->folder), "%s",
             ktier_backup_folder_name(&mem, TIERS_PREFIX, p->topic->id, p->index));
    arena_fini(&mem);
}

static const struct s3_object *object_of(const struct cluster *c, const struct backup *b,
                                         const char *name)
{
    char path[sizeof(b->folder) + KBACKUP_NAME_MAX];
    snprintf(path, sizeof(path), "%s%s", b->folder, name);
    return s3_get(&c->tiers.store->s3, path);
}

static void load_state(const struct cluster *c, struct backup *b)
{
    const struct s3_object *o = object_of(c, b, KBACKUP_STATE);
    must(!o || kbackup_state_decode(buf_slice(&o->bytes), &b->state) == ERR_OK);
}

// The caller frees the state.
static struct backup backup_with(const struct cluster *c, const struct s3_object *o)
{
    struct backup b;
    bool may_be =
        slice_has_prefix(slice_str(o->name), SLICE_LIT(TIERS_PREFIX ".reeve/partitions/"));
    for (const struct topic *t = c->truth.topics; t && may_be; t = t->older) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            name_folder(&t->partitions[i], &b);
            if (slice_has_prefix(slice_str(o->name), slice_str(b.folder))) {
                load_state(c, &b);
                return b;
            }
        }
    }
    return (struct backup){0};
}

static bool is_state(const struct backup *b, const struct s3_object *o)
{
    return strcmp(o->name + strlen(b->folder), KBACKUP_STATE) == 0;
}

static bool is_named(const struct backup *b, const struct s3_object *o)
{
    struct kbackup_piece piece;
    return kbackup_piece_parse(o->name + strlen(b->folder), &piece) &&
           kbackup_pieces_find(&b->state.pieces, &piece);
}

static const char is_missing[] = "is missing";

// NULL: it is there and right.
static const char *fault_of(const struct cluster *c, const struct backup *b,
                            const struct kbackup_piece *piece)
{
    char name[KBACKUP_NAME_MAX];
    kbackup_piece_fmt(piece, name);
    const struct s3_object *o = object_of(c, b, name);
    if (!o) {
        return is_missing;
    }
    struct slice log = buf_slice(&o->bytes);
    if (log.n != piece->size || crc32c(0, log) != piece->crc) {
        return "is damaged";
    }
    // The next piece may begin inside a batch, where the log began then. It has that whole batch.
    int64_t end = piece->end < b->state.end ? truth_batch_base(b->of, piece->end) : piece->end;
    bool is_committed =
        piece->end <= b->of->end && copies_are_committed(b->of, log, piece->start, end);
    return is_committed ? NULL : "has other batches than the committed ones";
}

// A new leader cannot tell that the store has taken an old state. Its next listing finds the gap.
static void check_pieces(struct cluster *c, const struct backup *b)
{
    for (size_t i = 0; i < b->state.pieces.n; i++) {
        const struct kbackup_piece *piece = &b->state.pieces.v[i];
        const char *fault = fault_of(c, b, piece);
        bool is_inherited = b->of->has_old_backup && piece->epoch < b->state.leader_epoch;
        if (fault &&
            !(fault == is_missing && is_inherited && excuse(c->w, EXCUSE_OLD_BACKUP_STATE))) {
            report_fail(&c->w->report, "the piece at %" PRId64 " of the backup of %s %s",
                        piece->start, b->of->name, fault);
            return;
        }
    }
}

static void check_front(struct cluster *c, const struct backup *b)
{
    const struct kbackup_state *s = &b->state;
    int64_t first = s->pieces.n ? s->pieces.v[0].start : s->end;
    int64_t end = copies_end(&c->tiers, b->of, b->of->trimmed);
    // When a topic leaves the store, its copies go at once. An earlier state may arrive after that.
    bool may_leave = c->truth.has_dropped && strcmp(b->of->topic->name, topic_names[SCRATCH]) == 0;
    bool has_left = may_leave && s->start == s->end;
    if (!has_left && (s->start > b->of->trimmed || (end < first && !may_leave))) {
        report_fail(&c->w->report,
                    "the backup of %s starts at %" PRId64 ", and its pieces at %" PRId64
                    ", but the log starts at %" PRId64 ", and its copies end at %" PRId64,
                    b->of->name, s->start, first, b->of->trimmed, end);
    }
}

// A store that ignores conditions may take an old state, which the leader has to replace.
static bool is_checked(const struct cluster *c, const struct backup *b)
{
    const struct s3_object *state = b->of ? object_of(c, b, KBACKUP_STATE) : NULL;
    return b->of && !b->of->topic->deleted && !b->of->topic->internal &&
           tiers_follow_truth(c, b->of) && !(state && state->is_outdated);
}

void backups_on_put(struct cluster *c, const struct s3_object *o)
{
    struct backup b = backup_with(c, o);
    if (b.of && o->is_outdated) {
        b.of->topic->partitions[b.of->index].has_old_backup = true;
    }
    if (is_checked(c, &b) && is_state(&b, o)) {
        check_pieces(c, &b);
        check_front(c, &b);
    }
    kbackup_state_fini(&b.state);
}

void backups_on_delete(struct cluster *c, const struct s3_object *o)
{
    struct backup b = backup_with(c, o);
    if (is_checked(c, &b) && (is_state(&b, o) ? !c->truth.has_dropped : is_named(&b, o))) {
        report_fail(&c->w->report, "%s is deleted, but the backup of %s needs it", o->name,
                    b.of->name);
    }
    kbackup_state_fini(&b.state);
}

bool backups_may_keep(const struct cluster *c, const struct s3_object *o)
{
    struct backup b = backup_with(c, o);
    bool may = !b.of || b.of->lost || !b.of->topic->deleted || tiers_excuse_leftover(c, b.of, o);
    kbackup_state_fini(&b.state);
    return may;
}

bool backups_are_at_rest(const struct cluster *c, struct buf *why)
{
    const struct topic *t = truth_topic(&c->truth, topic_names[STEADY]);
    for (int32_t i = 0; c->tiers.backup_ms >= 0 && i < t->partitions_n && !why->n; i++) {
        struct backup b;
        name_folder(&t->partitions[i], &b);
        load_state(c, &b);
        if (b.state.end < b.of->end && tiers_follow_truth(c, b.of)) {
            buf_fmt(why, "the backup of %s ends at %" PRId64 ", and its log at %" PRId64,
                    b.of->name, b.state.end, b.of->end);
        }
        for (size_t k = 0; k < b.state.pieces.n && !why->n && tiers_follow_truth(c, b.of); k++) {
            const char *fault = fault_of(c, &b, &b.state.pieces.v[k]);
            if (fault) {
                buf_fmt(why, "a piece of the backup of %s %s", b.of->name, fault);
            }
        }
        kbackup_state_fini(&b.state);
    }
    return why->n == 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Only files named OFFSET.log and OFFSET-EPOCH.checkpoint count. Kafka gives a snapshot its name
// when it is complete and synced. If the newest one is damaged, an older one will do only if the
// log goes on from there to the same end.
// Kafka: KafkaMetadataLog, FileQuorumStateStore.
#include "broker/cluster/kraft/dir.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/kraft/segment.h"
#include "broker/cluster/kraft/snapshot.h"

enum { OFFSET_DIGITS = 20, EPOCH_DIGITS = 10, PIECE_BYTES = 1024 * 1024 };

static const struct kraft_quorum_state no_quorum_state = {.leader_id = -1, .voted_id = -1};

struct reading {
    struct env *env;
    const char *folder;
    struct buf *why;
    struct kraft_dir *dir;
    struct kraft_image *image;
    struct arena mem;
    int64_t *bases; // of the segments, sorted
    size_t bases_n, bases_cap;
    struct buf snapshots;       // of struct kraft_position, the newest first
    struct kraft_position from; // the snapshot that is loaded
    bool has_snapshot;          // false: the log is read from its start instead
    struct {
        int64_t offset;
        int32_t epoch_before; // 0: unknown
        bool changes_leader;
    } last;           // the last batch that was replayed
    struct buf fault; // what is wrong with the file that is being read
};

// Turns r->fault, or else the error, into a reason that names the file.
static enum err explain(struct reading *r, const char *path, enum err e)
{
    if (e) {
        struct slice fault = r->fault.n ? buf_slice(&r->fault) : slice_str(err_text(e));
        buf_fmt(r->why, "%s cannot be read: %.*s", path, SLICE_ARG(fault));
    }
    return e;
}

// Gives a file to `take` in pieces.
static enum err read_file(struct reading *r, const char *path,
                          enum err (*take)(void *ctx, struct slice piece, struct buf *why),
                          void *ctx)
{
    int fd;
    enum err e = r->env->ops->file_open(r->env, path, ENV_OPEN_READ, &fd);
    if (e) {
        return e;
    }
    uint8_t *piece = mem_alloc(PIECE_BYTES);
    size_t got = PIECE_BYTES;
    for (uint64_t at = 0; !e && got == PIECE_BYTES; at += got) {
        e = r->env->ops->file_read(r->env, fd, at, piece, PIECE_BYTES, &got);
        e = e ? e : take(ctx, slice_of(piece, got), &r->fault);
    }
    mem_free(piece);
    r->env->ops->file_close(r->env, fd);
    return e;
}

// ---- the list of files

// Takes a number of n digits from the start of *name. -1: there is none, or it is above `max`.
static int64_t take_number(const char **name, int n, int64_t max)
{
    int64_t number = 0;
    for (; n > 0; n--, ++*name) {
        int digit = **name - '0';
        if (digit < 0 || digit > 9 || number > (max - digit) / 10) {
            return -1;
        }
        number = number * 10 + digit;
    }
    return number;
}

static void note_file(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct reading *r = ctx;
    int64_t offset = take_number(&name, OFFSET_DIGITS, INT64_MAX);
    if (offset >= 0 && strcmp(name, ".log") == 0) {
        mem_grow((void **)&r->bases, &r->bases_cap, r->bases_n + 1, sizeof(*r->bases));
        r->bases[r->bases_n++] = offset;
    } else if (offset >= 0 && *name++ == '-') {
        struct kraft_position id = {offset, (int32_t)take_number(&name, EPOCH_DIGITS, INT32_MAX)};
        if (id.epoch >= 0 && strcmp(name, ".checkpoint") == 0) {
            buf_put(&r->snapshots, &id, sizeof(id));
        }
    }
}

static int compare_offsets(const void *x, const void *y)
{
    int64_t a = *(const int64_t *)x, b = *(const int64_t *)y;
    return (a > b) - (a < b);
}

static int compare_snapshots(const void *x, const void *y)
{
    return kraft_position_compare(*(const struct kraft_position *)y,
                                  *(const struct kraft_position *)x);
}

static enum err list_files(struct reading *r)
{
    enum err e = r->env->ops->list(r->env, r->folder, note_file, r);
    if (r->bases_n) {
        qsort(r->bases, r->bases_n, sizeof(*r->bases), compare_offsets);
    }
    if (r->snapshots.n) {
        size_t size = sizeof(r->dir->snapshot);
        qsort(r->snapshots.p, r->snapshots.n / size, size, compare_snapshots);
        memcpy(&r->dir->snapshot, r->snapshots.p, size);
    }
    return explain(r, r->folder, e);
}

// ---- quorum-state

static enum err take_text(void *text, struct slice piece, struct buf *why)
{
    (void)why;
    buf_put_slice(text, piece);
    return piece.n < PIECE_BYTES ? ERR_OK : ERR_LIMIT;
}

static bool get_id(const json_t *object, const char *key, int32_t *id)
{
    const json_t *member = json_object_get(object, key);
    json_int_t number = json_integer_value(member);
    *id = (int32_t)number;
    return json_is_integer(member) && number >= -1 && number <= INT32_MAX;
}

static bool parse_quorum_state(struct slice text, struct kraft_quorum_state *q)
{
    json_t *state = json_loadb((const char *)text.p, text.n, 0, NULL);
    const json_t *voters = json_object_get(state, "currentVoters");
    bool is_valid =
        get_id(state, "leaderEpoch", &q->epoch) && get_id(state, "leaderId", &q->leader_id) &&
        get_id(state, "votedId", &q->voted_id) && json_array_size(voters) <= KRAFT_VOTERS_MAX;
    for (size_t i = 0; is_valid && i < json_array_size(voters); i++) {
        is_valid = get_id(json_array_get(voters, i), "voterId", &q->voters[q->voters_n++]);
    }
    json_decref(state);
    return is_valid;
}

// It only confirms what the log says, and a power failure can leave it empty.
static enum err read_quorum_state(struct reading *r)
{
    const char *path = arena_fmt(&r->mem, "%s/quorum-state", r->folder);
    struct buf text = {0};
    enum err e = read_file(r, path, take_text, &text);
    if (!e && !parse_quorum_state(buf_slice(&text), &r->dir->quorum)) {
        r->dir->quorum = no_quorum_state;
    }
    buf_fini(&text);
    return explain(r, path, e == ERR_NOTFOUND ? ERR_OK : e);
}

// ---- the log

static const char *segment_path(struct reading *r, size_t i)
{
    return arena_fmt(&r->mem, "%s/%020" PRId64 ".log", r->folder, r->bases[i]);
}

static enum err refuse_gap(struct reading *r, int64_t end, int64_t next)
{
    buf_fmt(r->why,
            "The metadata in %s reach offset %" PRId64 ", but the next segment begins at %" PRId64
            ". A file is missing or damaged",
            r->folder, end, next);
    return ERR_CORRUPT;
}

// A follower that has fetched a snapshot drops its log, but may have been killed before that. Such
// a log ends before the snapshot, and is ignored.
static enum err find_end(struct reading *r)
{
    struct kraft_dir *dir = r->dir;
    struct kraft_position end = {0, 0};
    for (size_t i = r->bases_n; i > 0 && !end.offset; i--) {
        struct kraft_segment s = {.path = segment_path(r, i - 1), .end = {r->bases[i - 1], 0}};
        enum err e = explain(r, s.path, kraft_segment_read(r->env, &s, &r->fault));
        if (e) {
            return e;
        }
        dir->torn_bytes += s.torn_bytes;
        end = s.end.offset > r->bases[i - 1] ? s.end : end;
    }
    dir->end = kraft_position_compare(end, dir->snapshot) > 0 ? end : dir->snapshot;
    int64_t last_base = r->bases_n ? r->bases[r->bases_n - 1] : 0;
    if (last_base > end.offset && last_base > dir->end.offset) {
        return refuse_gap(r, dir->end.offset, last_base);
    }
    return ERR_OK;
}

static bool changes_leader(const struct kbatch *b)
{
    struct kin in = kin_of(b->records);
    struct krecord first;
    krecord_next(&in, &first);
    return b->attributes & KBATCH_CONTROL && !in.err && first.key.n >= 4 &&
           be16_get(first.key.p + 2) + KRAFT_CONTROL == KRAFT_LEADER_CHANGE_RECORD;
}

static bool contradicts(const struct kbatch *b, struct kraft_position snapshot)
{
    return kbatch_last_offset(b) + 1 == snapshot.offset && b->leader_epoch != snapshot.epoch;
}

static enum err take_batch(void *ctx, const struct kbatch *b, struct buf *why)
{
    struct reading *r = ctx;
    if (contradicts(b, r->from) || contradicts(b, r->dir->snapshot)) {
        buf_fmt(why, "It has another epoch than the snapshot at offset %" PRId64,
                kbatch_last_offset(b) + 1);
        return ERR_CORRUPT;
    }
    if (b->base_offset == r->image->end.offset) {
        r->last.offset = b->base_offset;
        r->last.epoch_before = r->image->end.epoch;
        r->last.changes_leader = changes_leader(b);
    }
    struct slice bytes = b->bytes;
    return kraft_replay(r->image, &bytes, INT64_MAX, why);
}

static enum err replay_log(struct reading *r)
{
    const struct kraft_image *m = r->image;
    size_t first = 0;
    while (first + 1 < r->bases_n && r->bases[first + 1] <= m->end.offset) {
        first++;
    }
    for (size_t i = first; i < r->bases_n && kraft_position_compare(m->end, r->dir->end); i++) {
        if (i == first ? r->bases[i] > m->end.offset : r->bases[i] != m->end.offset) {
            return refuse_gap(r, m->end.offset, r->bases[i]);
        }
        struct kraft_segment s = {segment_path(r, i), {r->bases[i], 0}, 0, take_batch, r};
        enum err e = explain(r, s.path, kraft_segment_read(r->env, &s, &r->fault));
        if (e) {
            return e;
        }
    }
    if (kraft_position_compare(m->end, r->dir->end)) {
        buf_fmt(r->why, "The log in %s does not continue its snapshot", r->folder);
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

// ---- the last epoch

// *epoch: the one that begins at this offset by leader-epoch-checkpoint, or -1. After the version
// and the count, that file has an epoch and its first offset in each line.
static enum err find_noted_epoch(struct reading *r, int64_t offset, int64_t *epoch)
{
    const char *path = arena_fmt(&r->mem, "%s/leader-epoch-checkpoint", r->folder);
    struct buf text = {0};
    enum err e = read_file(r, path, take_text, &text);
    buf_put_u8(&text, 0);
    *epoch = -1;
    for (char *at = (char *)text.p, *next; !e; at = next) {
        int64_t first = strtoll(at, &next, 10);
        if (next == at) {
            break;
        }
        bool is_entry = at != (char *)text.p;
        *epoch = strtoll(next, &next, 10) == offset && is_entry ? first : *epoch;
    }
    buf_fini(&text);
    return explain(r, path, e == ERR_NOTFOUND || e == ERR_LIMIT ? ERR_OK : e);
}

// The last epoch decides which log is the newest, and no checksum covers it. It rises exactly with
// a change of the leader. So the batch before confirms it, or else the two other files must.
static enum err check_last_epoch(struct reading *r)
{
    int32_t epoch = r->dir->end.epoch, known = r->dir->quorum.epoch;
    int64_t noted = -1;
    if (!r->last.epoch_before) {
        return ERR_OK;
    }
    enum err e = r->last.changes_leader ? find_noted_epoch(r, r->last.offset, &noted) : ERR_OK;
    bool is_confirmed =
        epoch == noted || epoch == known || (noted < 0 && (!known || epoch < known));
    if (!e && (r->last.changes_leader ? epoch == r->last.epoch_before || !is_confirmed
                                      : epoch != r->last.epoch_before)) {
        buf_fmt(r->why, "The last batch in %s, at offset %" PRId64 ", has a damaged epoch",
                r->folder, r->last.offset);
        return ERR_CORRUPT;
    }
    return e;
}

// ---- snapshots

static enum err take_piece(void *loader, struct slice piece, struct buf *why)
{
    return kraft_loader_put(loader, piece, why);
}

static enum err take_control(void *image, const struct kraft_record *record, struct buf *why)
{
    return kraft_is_control(record->type) ? kraft_image_apply(image, record, -1, why) : ERR_OK;
}

static enum err take_metadata(void *image, const struct kraft_record *record, struct buf *why)
{
    return kraft_is_control(record->type) ? ERR_OK : kraft_image_apply(image, record, -1, why);
}

static enum err read_snapshot(struct reading *r, const char *path, struct kraft_loader l)
{
    enum err e = read_file(r, path, take_piece, &l);
    e = e ? e : kraft_loader_finish(&l, &r->fault);
    kraft_loader_fini(&l);
    return e;
}

static const char *snapshot_path(struct reading *r)
{
    char name[KRAFT_SNAPSHOT_NAME_MAX];
    kraft_snapshot_name(r->from, name);
    return arena_fmt(&r->mem, "%s/%s", r->folder, name);
}

// The first leader copies the metadata of its own format into the log. So of the snapshot of a
// format, at offset 0, only the voters count at first.
static enum err load_snapshot(struct reading *r)
{
    struct kraft_loader l;
    kraft_loader_init(&l, r->image, r->from);
    l.take = r->from.offset ? l.take : take_control;
    const char *path = snapshot_path(r);
    return r->has_snapshot ? explain(r, path, read_snapshot(r, path, l)) : ERR_OK;
}

static enum err load_format(struct reading *r)
{
    struct kraft_loader l = {.take = take_metadata, .ctx = r->image, .image = r->image};
    const char *path = snapshot_path(r);
    enum err e = r->has_snapshot ? read_snapshot(r, path, l) : ERR_OK;
    if (!e && !r->image->level) {
        struct slice parent = slice_str(r->folder);
        while (parent.n && parent.p[parent.n - 1] != '/') {
            parent.n--;
        }
        path = arena_fmt(&r->mem, "%.*s" KRAFT_BOOTSTRAP_FILE, SLICE_ARG(parent));
        e = read_snapshot(r, path, l);
    }
    return explain(r, path, e == ERR_NOTFOUND ? ERR_OK : e);
}

// Only the fault of the newest snapshot is reported.
static enum err load_older(struct reading *r)
{
    const struct kraft_position *all = (void *)r->snapshots.p;
    size_t n = r->snapshots.n / sizeof(*all), why_n = r->why->n;
    enum err e = ERR_CORRUPT;
    for (size_t i = 1; e == ERR_CORRUPT && i < n + (all[n - 1].offset > 0); i++) {
        struct kraft_image former = *r->image;
        kraft_image_init(r->image, former.topic_ids.seed);
        r->image->tracks_changes = former.tracks_changes;
        kraft_image_fini(&former);
        buf_clear(&r->fault);
        r->has_snapshot = i < n;
        r->from = i < n ? all[i] : (struct kraft_position){0, 0};
        e = load_snapshot(r);
        e = e ? e : replay_log(r);
        r->why->n = why_n;
    }
    if (!e) {
        log_warn(&r->env->log, "%.*s. The log from offset %" PRId64 " on has the same metadata",
                 SLICE_ARG(buf_slice(r->why)), r->from.offset);
        buf_clear(r->why);
    }
    return e;
}

static enum err load(struct reading *r)
{
    const struct kraft_image *m = r->image;
    r->from = r->dir->snapshot;
    r->has_snapshot = r->snapshots.n > 0;
    enum err e = load_snapshot(r);
    e = e == ERR_CORRUPT ? load_older(r) : e ? e : replay_log(r);
    e = e ? e : check_last_epoch(r);
    if (!e && !m->level && (r->dir->snapshot.offset || m->tables[KRAFT_TOPICS].n)) {
        buf_fmt(r->why, "The metadata in %s have no metadata.version, as before Kafka 3.3",
                r->folder);
        return ERR_UNSUPPORTED;
    }
    e = e || m->level ? e : load_format(r);
    return e || !m->level ? e : kraft_level_check(m->level, r->why);
}

static enum err read_folder(struct env *env, const char *folder, struct kraft_image *m,
                            struct buf *why, struct kraft_dir *dir)
{
    *dir = (struct kraft_dir){.quorum = no_quorum_state};
    struct reading r = {.env = env, .folder = folder, .why = why, .dir = dir, .image = m};
    enum err e = list_files(&r);
    e = e ? e : read_quorum_state(&r);
    e = e ? e : find_end(&r);
    e = e || !m ? e : load(&r);
    mem_free(r.bases);
    buf_fini(&r.snapshots);
    buf_fini(&r.fault);
    arena_fini(&r.mem);
    return e;
}

enum err kraft_dir_inspect(struct env *env, const char *folder, struct buf *why,
                           struct kraft_dir *dir)
{
    return read_folder(env, folder, NULL, why, dir);
}

enum err kraft_dir_load(struct env *env, const char *folder, struct kraft_image *m, struct buf *why,
                        struct kraft_dir *dir)
{
    return read_folder(env, folder, m, why, dir);
}

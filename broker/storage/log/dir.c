// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/dir.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/mem.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/file.h"
#include "broker/storage/files/owner.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/replay.h"
#include "broker/storage/log/settle.h"
#include "durable.h"

#define CLEAN_FILE ".kafka_cleanshutdown"

static const char *const files[PLOG_CHECKPOINTS] = {
    "recovery-point-offset-checkpoint", "log-start-offset-checkpoint",
    "replication-offset-checkpoint", "cleaner-offset-checkpoint"};

static void lock(struct plog_dir *d)
{
    pthread_mutex_lock(&d->mutex);
}

static enum err unlock(struct plog_dir *d, enum err result)
{
    pthread_mutex_unlock(&d->mutex);
    return result;
}

// ---- entries

static int compare(const struct plog_entry *e, struct slice topic, int32_t partition)
{
    size_t n = strlen(e->topic);
    int c = memcmp(e->topic, topic.p, n < topic.n ? n : topic.n);
    if (c == 0) {
        c = (n > topic.n) - (n < topic.n);
    }
    return c ? c : (e->partition > partition) - (e->partition < partition);
}

// The index of the first entry that is not before this one.
static size_t place_of(const struct plog_dir *d, struct slice topic, int32_t partition)
{
    size_t low = 0, high = d->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(d->entries[middle], topic, partition) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct plog_entry *find_entry(struct plog_dir *d, struct slice topic, int32_t partition,
                                     bool create)
{
    size_t low = place_of(d, topic, partition);
    if (low < d->n && compare(d->entries[low], topic, partition) == 0) {
        struct plog_entry *e = d->entries[low];
        e->gone &= !create; // its offsets stay until plog_dir_renew()
        return e->gone ? NULL : e;
    }
    if (!create) {
        return NULL;
    }
    mem_grow((void **)&d->entries, &d->cap, d->n + 1, sizeof(*d->entries));
    memmove(d->entries + low + 1, d->entries + low, (d->n - low) * sizeof(*d->entries));
    struct plog_entry *e = mem_alloc(sizeof(*e));
    *e = (struct plog_entry){.partition = partition, .offsets = {-1, -1, -1, -1}};
    e->topic = mem_alloc(topic.n + 1);
    memcpy(e->topic, topic.p, topic.n);
    e->topic[topic.n] = '\0';
    d->entries[low] = e;
    d->n++;
    return e;
}

struct plog_entry *plog_dir_entry(struct plog_dir *d, struct slice topic, int32_t partition,
                                  bool create)
{
    lock(d);
    struct plog_entry *e = find_entry(d, topic, partition, create);
    unlock(d, ERR_OK);
    return e;
}

bool plog_dir_remembers(struct plog_dir *d, struct slice topic, int32_t partition)
{
    lock(d);
    size_t i = place_of(d, topic, partition);
    bool has = i < d->n && compare(d->entries[i], topic, partition) == 0;
    unlock(d, ERR_OK);
    return has;
}

void plog_dir_path(const struct plog_dir *d, const struct plog_entry *e, char out[PLOG_PATH_MAX])
{
    char name[PLOG_NAME_MAX + 16];
    snprintf(name, sizeof(name), "%s-%" PRId32, e->topic, e->partition);
    plog_path(out, d->path, name, "");
}

static void free_entry(struct plog_entry *e)
{
    mem_free(e->topic);
    mem_free(e);
}

static bool has_offsets(const struct plog_entry *e)
{
    for (int kind = 0; kind < PLOG_CHECKPOINTS; kind++) {
        if (e->offsets[kind] >= 0) {
            return true;
        }
    }
    return false;
}

// The checkpoint files list every log, so they are not rewritten for one deletion. The entry stays
// until the next checkpoint, or until a new log gets this name.
void plog_dir_forget(struct plog_dir *d, struct plog_entry *e)
{
    lock(d);
    if (has_offsets(e)) {
        e->gone = true;
        e->recovered = false;
    } else {
        size_t i = place_of(d, slice_str(e->topic), e->partition);
        must(d->entries[i] == e);
        memmove(d->entries + i, d->entries + i + 1, (--d->n - i) * sizeof(*d->entries));
        free_entry(e);
    }
    unlock(d, ERR_OK);
}

static void free_gone(struct plog_dir *d)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->n; i++) {
        if (d->entries[i]->gone) {
            free_entry(d->entries[i]);
        } else {
            d->entries[kept++] = d->entries[i];
        }
    }
    d->n = kept;
}

void plog_dir_each(const struct plog_dir *d,
                   void (*each)(void *ctx, struct slice topic, int32_t partition), void *ctx)
{
    for (size_t i = 0; i < d->n; i++) {
        if (!d->entries[i]->gone) {
            each(ctx, slice_str(d->entries[i]->topic), d->entries[i]->partition);
        }
    }
}

void plog_dir_each_locked(struct plog_dir *d,
                          void (*each)(void *ctx, struct slice topic, int32_t partition), void *ctx)
{
    lock(d);
    plog_dir_each(d, each, ctx);
    unlock(d, ERR_OK);
}

// ---- checkpoint files

static enum err parse(struct plog_dir *d, enum plog_checkpoint kind, struct slice text)
{
    struct plog_lines in;
    enum err e = plog_lines_begin(&in, text);
    while (!e && in.left) {
        struct slice topic;
        int64_t partition, offset;
        e = plog_lines_next(&in, &topic, &partition, &offset);
        if (!e &&
            (partition > INT32_MAX || offset > PLOG_OFFSET_MAX || !plog_topic_is_valid(topic))) {
            e = ERR_CORRUPT;
        }
        if (!e) {
            plog_dir_entry(d, topic, (int32_t)partition, true)->offsets[kind] = offset;
        }
    }
    return e;
}

// A missing or damaged checkpoint file is ignored, because recovery can do without it.
static enum err load_checkpoint(struct plog_dir *d, enum plog_checkpoint kind)
{
    struct buf *text = &d->written[kind];
    enum err e = plog_lines_load(d->env, d->path, files[kind], text);
    if (e && e != ERR_NOTFOUND) {
        return e;
    }
    if (text->n && parse(d, kind, buf_slice(text))) {
        log_warn(&d->env->log, "%s/%s is damaged and ignored", d->path, files[kind]);
        for (size_t i = 0; i < d->n; i++) {
            d->entries[i]->offsets[kind] = -1;
        }
    }
    return ERR_OK;
}

// Kafka's file has no entry if the first segment shows the start.
static int64_t start_of(const struct plog *log)
{
    return log->start > plog_first_base(log) || log->expired.n || log->is_tiered ? log->start : -1;
}

static void publish(const struct plog *log)
{
    const int64_t offsets[] = {[PLOG_RECOVERY_POINT] = log->recovery_point,
                               [PLOG_LOG_START] = start_of(log),
                               [PLOG_HIGH_WATERMARK] = log->high_watermark};
    for (int kind = 0; kind < PLOG_FIRST_DIRTY; kind++) {
        atomic_store_explicit(&log->entry->published[kind], offsets[kind], memory_order_release);
    }
}

void plog_publish(const struct plog *log)
{
    if (log->entry->is_open) { // not during its recovery
        publish(log);
    }
}

static void take_published(struct plog_entry *e)
{
    for (int kind = 0; kind < PLOG_FIRST_DIRTY && e->is_open; kind++) {
        e->offsets[kind] = e->published[kind];
    }
}

void plog_dir_on_open(struct plog *log)
{
    lock(log->dir);
    log->dir->has_opened = true;
    publish(log);
    log->entry->is_open = log->entry->recovered = true;
    unlock(log->dir, ERR_OK);
}

void plog_dir_on_close(struct plog *log, bool is_clean)
{
    lock(log->dir);
    publish(log);
    take_published(log->entry);
    log->entry->is_open = false;
    log->dir->unclean |= !is_clean;
    unlock(log->dir, ERR_OK);
}

int64_t plog_checkpointed(const struct plog *log, enum plog_checkpoint kind)
{
    lock(log->dir);
    int64_t offset = log->entry->offsets[kind];
    unlock(log->dir, ERR_OK);
    return offset;
}

static enum err write_checkpoint(struct plog_dir *d, enum plog_checkpoint kind)
{
    struct buf text = {0}, lines = {0};
    size_t n = 0;
    for (size_t i = 0; i < d->n; i++) {
        const struct plog_entry *e = d->entries[i];
        int64_t offset = e->offsets[kind];
        if (offset >= 0 && !e->gone) {
            buf_fmt(&lines, "%s %" PRId32 " %" PRId64 "\n", e->topic, e->partition, offset);
            n++;
        }
    }
    buf_fmt(&text, "0\n%zu\n", n);
    buf_put_slice(&text, buf_slice(&lines));
    buf_fini(&lines);
    // A start that is refused must leave Kafka's files as they are, without adding the checksum.
    bool is_untouched = !d->has_opened && slice_eq(buf_slice(&text), buf_slice(&d->written[kind]));
    plog_lines_seal(&text);
    bool none = n == 0 && d->written[kind].n == 0; // no entries and no file
    if (none || is_untouched || slice_eq(buf_slice(&text), buf_slice(&d->written[kind]))) {
        buf_fini(&text);
        return ERR_OK;
    }
    enum err e = plog_small_replace(d->env, d->path, files[kind], buf_slice(&text));
    buf_fini(&d->written[kind]);
    if (e) {
        buf_put_u8(&text, '?'); // the file's content is unknown, so the next call rewrites it
    }
    d->written[kind] = text;
    return e;
}

static enum err write_checkpoints(struct plog_dir *d)
{
    enum err e = ERR_OK;
    for (int kind = 0; kind < PLOG_CHECKPOINTS && !e; kind++) {
        e = write_checkpoint(d, (enum plog_checkpoint)kind);
    }
    if (!e) {
        free_gone(d);
    }
    return e;
}

enum err plog_dir_checkpoint(struct plog_dir *d)
{
    plog_losses_save(d);
    plog_renew_removal_lines(d);
    lock(d);
    for (size_t i = 0; i < d->n; i++) {
        take_published(d->entries[i]);
    }
    return unlock(d, write_checkpoints(d));
}

enum err plog_dir_save_starts(struct plog_dir *d)
{
    lock(d);
    for (size_t i = 0; i < d->n; i++) {
        struct plog_entry *e = d->entries[i];
        if (e->is_open) {
            e->offsets[PLOG_LOG_START] = e->published[PLOG_LOG_START];
        }
    }
    return unlock(d, write_checkpoint(d, PLOG_LOG_START));
}

static enum err change(struct plog_dir *d, struct plog_entry *e, enum plog_checkpoint kind,
                       int64_t offset)
{
    int64_t old = e->offsets[kind];
    e->offsets[kind] = offset;
    enum err err = write_checkpoint(d, kind);
    if (err) {
        e->offsets[kind] = old; // the file may still have the old value
    } else if (kind < PLOG_FIRST_DIRTY) {
        e->published[kind] = offset;
    }
    return err;
}

static enum err lower(struct plog_dir *d, struct plog_entry *e, enum plog_checkpoint kind,
                      int64_t offset)
{
    lock(d);
    if (kind < PLOG_FIRST_DIRTY && e->published[kind] > offset) {
        e->published[kind] = offset;
    }
    return unlock(d, e->offsets[kind] > offset ? change(d, e, kind, offset) : ERR_OK);
}

enum err plog_lower_recovery(struct plog_dir *d, struct plog_entry *e, int64_t offset)
{
    enum err err = lower(d, e, PLOG_RECOVERY_POINT, offset);
    return err ? err : plog_lower_first_dirty(d, e, offset);
}

enum err plog_lower_first_dirty(struct plog_dir *d, struct plog_entry *e, int64_t offset)
{
    return lower(d, e, PLOG_FIRST_DIRTY, offset);
}

enum err plog_lower_watermark(struct plog_dir *d, struct plog_entry *e, int64_t offset)
{
    return lower(d, e, PLOG_HIGH_WATERMARK, offset);
}

enum err plog_dir_set_start(struct plog_dir *d, struct plog_entry *e, int64_t offset)
{
    lock(d);
    return unlock(d, change(d, e, PLOG_LOG_START, offset));
}

enum err plog_dir_renew(struct plog_dir *d, struct plog_entry *e)
{
    lock(d);
    if (!has_offsets(e)) {
        return unlock(d, ERR_OK);
    }
    int64_t old[PLOG_CHECKPOINTS];
    for (int kind = 0; kind < PLOG_CHECKPOINTS; kind++) {
        old[kind] = atomic_exchange(&e->offsets[kind], -1);
    }
    enum err err = write_checkpoints(d);
    for (int kind = 0; kind < PLOG_CHECKPOINTS && err; kind++) {
        e->offsets[kind] = old[kind]; // the files may still have the old values
    }
    return unlock(d, err);
}

enum err plog_dir_adopt(struct plog_dir *d, struct plog_entry *e, const struct plog *log)
{
    lock(d);
    e->offsets[PLOG_RECOVERY_POINT] = log->end;
    e->offsets[PLOG_LOG_START] = start_of(log);
    e->offsets[PLOG_HIGH_WATERMARK] = log->high_watermark;
    e->offsets[PLOG_FIRST_DIRTY] = log->entry->offsets[PLOG_FIRST_DIRTY];
    return unlock(d, write_checkpoints(d));
}

enum err plog_dir_restore(struct plog_dir *d, struct plog_entry *e,
                          const int64_t offsets[PLOG_CHECKPOINTS])
{
    for (int kind = 0; kind < PLOG_CHECKPOINTS; kind++) {
        e->offsets[kind] = offsets[kind];
    }
    lock(d); // only now, so that one write serves all threads that wait here
    return unlock(d, write_checkpoints(d));
}

void plog_dir_shun(struct plog_dir *d, struct plog_entry *e)
{
    lock(d);
    e->is_shunned = d->unclean = true;
    unlock(d, ERR_OK);
}

// ---- open and close

static void free_dir(struct plog_dir **dp)
{
    struct plog_dir *d = *dp;
    *dp = NULL;
    for (size_t i = 0; i < d->n; i++) {
        free_entry(d->entries[i]);
    }
    mem_free(d->entries);
    mem_free(d->futures);
    buf_fini(&d->watched);
    for (int i = 0; i < PLOG_CHECKPOINTS; i++) {
        buf_fini(&d->written[i]);
    }
    plog_journal_fini(&d->journal);
    plog_losses_fini(&d->losses);
    pthread_mutex_destroy(&d->mutex);
    mem_free(d->path);
    mem_free(d);
}

// The file has {"version":0,"brokerEpoch":N}. Before Kafka 3.7 it was empty.
static int64_t parse_clean_mark(struct slice text)
{
    static const struct slice key = SLICE_LIT("\"brokerEpoch\"");
    while (text.n && !slice_has_prefix(text, key)) {
        text = slice_skip(text, 1);
    }
    text = slice_trim(slice_skip(text, text.n ? key.n : 0));
    size_t end = 0;
    while (end < text.n && text.p[end] != ',' && text.p[end] != '}') {
        end++;
    }
    int64_t epoch;
    bool is_valid = end > 0 && end < text.n && text.p[0] == ':' &&
                    plog_number(slice_trim(slice_of(text.p + 1, end - 1)), &epoch);
    return is_valid ? epoch : -1;
}

enum err plog_read_clean_epoch(struct env *env, const char *dir, int64_t *epoch)
{
    struct buf b = {0};
    enum err e = plog_small_load(env, dir, CLEAN_FILE, &b);
    *epoch = parse_clean_mark(buf_slice(&b));
    buf_fini(&b);
    return e;
}

// Reads and removes the clean shutdown file before any log is opened, so that a crash is detected.
static enum err take_clean_mark(struct plog_dir *d)
{
    enum err e = plog_read_clean_epoch(d->env, d->path, &d->clean_epoch);
    d->was_clean = e != ERR_NOTFOUND;
    if (e) {
        return d->was_clean ? e : ERR_OK;
    }
    e = plog_small_remove(d->env, d->path, CLEAN_FILE);
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}

static enum err find_doubt(struct plog_dir *d)
{
    enum err e = plog_small_find(d->env, d->path, PLOG_DOUBTED_FILE);
    d->has_doubted_file = d->is_doubted = !e;
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// After a crash, one sync of the file system saves each of many logs its own.
static enum err find_logs(struct plog_dir *d)
{
    bool is_damaged;
    d->is_synced = d->was_clean;
    enum err e = plog_replay(d, &is_damaged);
    e = e ? e : plog_folders_find(d);
    e = e || !is_damaged ? e : plog_mark_all(d);
    if (!e && !d->is_synced && d->n >= PLOG_MANY_LOGS) {
        d->is_synced = !d->env->ops->sync_disk(d->env, d->path, NULL, 0);
    }
    return e || (d->was_clean && !d->journal.exists) ? e : plog_journal_remove(d);
}

enum err plog_dir_open(struct env *env, const char *path, struct plog_dir **out)
{
    struct plog_identity id;
    enum err e =
        plog_identity_load(env, path, &id); // a directory that is refused gets no lock file
    e = e ? e : env->ops->make_dir(env, path);
    if (e) {
        return e;
    }
    char lock[PLOG_PATH_MAX];
    plog_path(lock, path, PLOG_LOCK_FILE, "");
    e = env->ops->lock(env, lock);
    return e ? e : plog_dir_open_locked(env, path, out);
}

enum err plog_dir_open_locked(struct env *env, const char *path, struct plog_dir **out)
{
    struct plog_identity id;
    struct plog_dir *d = mem_zalloc(sizeof(*d));
    d->env = env;
    pthread_mutex_init(&d->mutex, NULL);
    pthread_mutex_init(&d->losses.mutex, NULL);
    d->path = mem_strdup(path);
    enum err e = plog_identity_load(env, path, &id); // now no other broker can change it
    d->owner = id.owner;
    memcpy(d->id, id.directory_id, sizeof(d->id));
    d->lacks_generation = id.is_formatted && !id.is_used;
    e = e ? e : find_doubt(d);
    e = e ? e : plog_losses_load(d);
    e = e ? e : take_clean_mark(d);
    for (int kind = 0; kind < PLOG_CHECKPOINTS && !e; kind++) {
        e = load_checkpoint(d, (enum plog_checkpoint)kind);
    }
    e = e ? e : find_logs(d);
    if (e) {
        free_dir(&d);
    } else {
        *out = d;
    }
    return e;
}

const struct plog_owner *plog_dir_owner(const struct plog_dir *d)
{
    return &d->owner;
}

enum err plog_dir_claim(struct plog_dir *d, const struct plog_owner *owner)
{
    enum err e = plog_owner_claim(d->env, d->path, &d->owner, owner);
    if (!e && d->lacks_generation) {
        e = durable_create(d->env, d->path, PLOG_GENERATION_PREFIX "0", SLICE_NULL);
    }
    if (!e) {
        d->owner = *owner;
        d->lacks_generation = false;
    }
    return e;
}

bool plog_dir_was_clean(const struct plog_dir *d)
{
    return d->was_clean;
}

int64_t plog_dirs_clean_epoch(struct plog_dir *const *dirs, size_t n)
{
    int64_t epoch = n ? dirs[0]->clean_epoch : -1;
    for (size_t i = 1; i < n; i++) {
        epoch = dirs[i]->clean_epoch == epoch ? epoch : -1;
    }
    return epoch;
}

const uint8_t *plog_dir_id(const struct plog_dir *d)
{
    return d->id;
}

void plog_dir_set_spare(struct plog_dir *d, bool has_spare)
{
    d->has_spare = has_spare;
}

void plog_dir_refuse_appends(struct plog_dir *d, bool refuses)
{
    d->refuses_appends = refuses;
}

struct plog_space plog_space_of(struct env *env, const char *dir)
{
    uint64_t total, usable;
    if (env->ops->total_space(env, dir, &total) || env->ops->free_space(env, dir, &usable)) {
        return (struct plog_space){-1, -1};
    }
    // Some network file systems report more than fits.
    return (struct plog_space){total < INT64_MAX ? (int64_t)total : INT64_MAX,
                               usable < INT64_MAX ? (int64_t)usable : INT64_MAX};
}

struct plog_space plog_dir_space(const struct plog_dir *d)
{
    return plog_space_of(d->env, d->path);
}

// After an unclean start a log that was never opened may still end in a torn batch.
static bool may_be_trusted(const struct plog_dir *d)
{
    for (size_t i = 0; i < d->n && !d->was_clean; i++) {
        const struct plog_entry *e = d->entries[i];
        char path[PLOG_PATH_MAX];
        bool exists = false;
        plog_dir_path(d, e, path);
        if (!e->recovered && (plog_folder_probe(d->env, path, &exists) || exists)) {
            return false;
        }
    }
    return !d->unclean;
}

enum err plog_dir_close(struct plog_dir **dp, bool clean, int64_t broker_epoch)
{
    struct plog_dir *d = *dp;
    for (size_t i = 0; i < d->n; i++) {
        must(!d->entries[i]->is_open);
    }
    enum err e = ERR_OK;
    if (clean) {
        e = plog_dir_checkpoint(d);
    }
    if (clean && !e && d->journal.exists && !d->unclean) {
        e = plog_journal_remove(d);
    }
    if (clean && !e && may_be_trusted(d)) {
        struct buf mark = {0};
        buf_fmt(&mark, "{\"version\":0,\"brokerEpoch\":%" PRId64 "}", broker_epoch);
        e = plog_small_replace(d->env, d->path, CLEAN_FILE, buf_slice(&mark));
        buf_fini(&mark);
    }
    free_dir(dp);
    return e;
}

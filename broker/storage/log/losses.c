// SPDX-License-Identifier: Apache-2.0
//
// A line of reeve-losses is: topic, partition, topic id, cause, leader epoch, first offset, end
// offset, time. Losses are appended, because a wiped disk has one for each of its partitions. Each
// write begins with a newline, so a torn line spoils no other one.
#include "broker/storage/log/losses.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "broker/limits.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/log/followed.h"
#include "broker/storage/log/log.h"
#include "broker/wire/kid.h"

static const struct {
    const char *name, *text;
    bool is_sure;
} causes[PLOG_LOSS_CAUSES] = {
#define LOSS(id, name, is_sure, text) {name, text, is_sure},
#include "broker/storage/log/losses.def"
#undef LOSS
};

const char *plog_loss_name(enum plog_loss_cause cause)
{
    return causes[cause].name;
}

const char *plog_loss_text(enum plog_loss_cause cause)
{
    return causes[cause].text;
}

bool plog_loss_is_sure(enum plog_loss_cause cause)
{
    return causes[cause].is_sure;
}

// ---- text

static struct slice take_until(struct slice *text, uint8_t end)
{
    size_t n = 0;
    while (n < text->n && text->p[n] != end) {
        n++;
    }
    struct slice part = slice_head(*text, n);
    *text = slice_skip(*text, n < text->n ? n + 1 : n);
    return part;
}

static bool take_number(struct slice *line, int64_t max, int64_t *value)
{
    struct slice word = take_until(line, ' ');
    *value = -1;
    return slice_eq_str(word, "-1") || (plog_number(word, value) && *value <= max);
}

static void fmt_loss(struct buf *to, const struct plog_loss *x)
{
    char id[KID_TEXT + 1];
    kid_fmt(x->topic_id, id);
    buf_fmt(to, "%s %d %s %s %d %" PRId64 " %" PRId64 " %" PRId64 "\n", x->topic, x->partition, id,
            causes[x->cause].name, x->leader_epoch, x->from, x->to, x->ms);
}

static void add(struct plog_losses *all, struct plog_loss loss, struct slice topic)
{
    char *name = mem_zalloc(topic.n + 1);
    loss.topic = memcpy(name, topic.p, topic.n);
    mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(loss));
    all->v[all->n++] = loss;
    all->count = all->n;
}

// A cause of a later release counts as the vaguest one.
static bool parse_loss(struct plog_losses *all, struct slice line)
{
    struct plog_loss x = {.cause = PLOG_LOSS_INCOMPLETE};
    int64_t partition, epoch;
    struct slice topic = take_until(&line, ' ');
    if (!plog_topic_is_valid(topic) || !take_number(&line, INT32_MAX, &partition) ||
        !kid_parse(take_until(&line, ' '), x.topic_id)) {
        return false;
    }
    struct slice cause = take_until(&line, ' ');
    for (enum plog_loss_cause i = 0; i < PLOG_LOSS_CAUSES; i++) {
        x.cause = slice_eq_str(cause, causes[i].name) ? i : x.cause;
    }
    if (!take_number(&line, INT32_MAX, &epoch) || !take_number(&line, INT64_MAX, &x.from) ||
        !take_number(&line, INT64_MAX, &x.to) || !take_number(&line, INT64_MAX, &x.ms)) {
        return false;
    }
    x.partition = (int32_t)partition;
    x.leader_epoch = (int32_t)epoch;
    add(all, x, topic);
    return true;
}

// ---- the file

enum err plog_losses_load(struct plog_dir *d)
{
    struct plog_losses *all = &d->losses;
    struct buf content = {0};
    bool is_damaged = false;
    enum err e = plog_small_load(d->env, d->path, PLOG_LOSSES_FILE, &content);
    for (struct slice text = buf_slice(&content); text.n && all->n < KLIMIT_LOSSES;) {
        struct slice line = take_until(&text, '\n');
        is_damaged |= line.n && !parse_loss(all, line);
    }
    if (is_damaged) {
        log_warn(&d->env->log, "%s/" PLOG_LOSSES_FILE " has damaged lines, which are skipped",
                 d->path);
    }
    all->saved_n = all->n;
    buf_fini(&content);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static void append_unsaved(struct plog_dir *d)
{
    struct plog_losses *all = &d->losses;
    const struct env_ops *ops = d->env->ops;
    if (all->saved_n == all->n) {
        return;
    }
    char path[PLOG_PATH_MAX];
    struct plog_file *file = NULL;
    struct buf text = {0};
    uint64_t size = 0;
    buf_put(&text, "\n", 1);
    for (size_t i = all->saved_n; i < all->n; i++) {
        fmt_loss(&text, &all->v[i]);
    }
    plog_path(path, d->path, PLOG_LOSSES_FILE, "");
    enum err e = plog_file_open(d->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file);
    e = e ? e : ops->file_size(d->env, file->fd, &size);
    e = e ? e : ops->file_write(d->env, file->fd, size, text.p, text.n);
    e = e ? e : ops->file_sync(d->env, file->fd);
    if (!e && !all->saved_n) {
        e = ops->sync_dir(d->env, d->path);
    }
    if (!e) {
        all->saved_n = all->n;
    }
    plog_file_drop(&file);
    buf_fini(&text);
}

void plog_losses_save(struct plog_dir *d)
{
    pthread_mutex_lock(&d->losses.mutex);
    append_unsaved(d);
    pthread_mutex_unlock(&d->losses.mutex);
}

static enum err replace_file(struct plog_dir *d, struct slice text)
{
    if (text.n) {
        return plog_small_replace(d->env, d->path, PLOG_LOSSES_FILE, text);
    }
    enum err e = plog_small_remove(d->env, d->path, PLOG_LOSSES_FILE);
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}

static enum err forget(struct plog_dir *d, const bool *goes)
{
    struct plog_losses *all = &d->losses;
    struct buf text = {0};
    for (size_t i = 0; i < all->n; i++) {
        if (!goes[i]) {
            fmt_loss(&text, &all->v[i]);
        }
    }
    enum err e = replace_file(d, buf_slice(&text));
    buf_fini(&text);
    if (e) {
        return e;
    }
    size_t kept = 0;
    for (size_t i = 0; i < all->n; i++) {
        if (goes[i]) {
            mem_free((void *)(uintptr_t)all->v[i].topic);
        } else {
            all->v[kept++] = all->v[i];
        }
    }
    all->count = all->n = all->saved_n = kept;
    return ERR_OK;
}

enum err plog_losses_visit(struct plog_dir *d,
                           bool (*each)(void *ctx, const struct plog_loss *loss), void *ctx)
{
    struct plog_losses *all = &d->losses;
    pthread_mutex_lock(&all->mutex);
    bool *goes = mem_zalloc((all->n + 1) * sizeof(*goes)), has_any = false;
    for (size_t i = 0; i < all->n; i++) {
        goes[i] = each(ctx, &all->v[i]);
        has_any |= goes[i];
    }
    enum err e = has_any ? forget(d, goes) : ERR_OK;
    pthread_mutex_unlock(&all->mutex);
    mem_free(goes);
    return e;
}

void plog_losses_fini(struct plog_losses *all)
{
    for (size_t i = 0; i < all->n; i++) {
        mem_free((void *)(uintptr_t)all->v[i].topic);
    }
    mem_free(all->v);
    pthread_mutex_destroy(&all->mutex);
}

// ---- the losses of a log

static void name_log(struct plog_loss *loss, const struct plog *log)
{
    loss->topic = log->entry->topic;
    loss->partition = log->entry->partition;
    memcpy(loss->topic_id, log->topic_id, sizeof(loss->topic_id));
}

static bool is_like(void *loss, const struct plog_loss *b)
{
    const struct plog_loss *a = loss;
    return a->partition == b->partition && a->cause == b->cause && a->to == b->to &&
           memcmp(a->topic_id, b->topic_id, sizeof(a->topic_id)) == 0 &&
           strcmp(a->topic, b->topic) == 0;
}

void plog_note_loss(struct plog *log, struct plog_loss loss)
{
    struct plog_losses *all = &log->dir->losses;
    bool is_known = false;
    name_log(&loss, log);
    pthread_mutex_lock(&all->mutex);
    for (const struct plog_loss *x = all->v; x < all->v + all->n && !is_known; x++) {
        is_known =
            is_like(&loss, x) && x->from == loss.from && x->leader_epoch == loss.leader_epoch;
    }
    if (!is_known && all->n < KLIMIT_LOSSES) {
        add(all, loss, slice_str(loss.topic));
        append_unsaved(log->dir);
    }
    pthread_mutex_unlock(&all->mutex);
    if (!is_known) {
        bool is_sure = causes[loss.cause].is_sure;
        enum plog_notice notice = loss.cause == PLOG_LOSS_UNCLEAN ? PLOG_NOTICE_UNCLEAN
                                  : is_sure                       ? PLOG_NOTICE_LOST
                                                                  : PLOG_NOTICE_DOUBTED;
        plog_notify(log->dir, notice, is_sure ? LOG_ERROR : LOG_WARN, loss.topic,
                    "%s: acknowledged records from offset %" PRId64
                    " on %s lost: %s; see `reeve kafka loss list`",
                    log->path, loss.from, is_sure ? "are" : "may be", causes[loss.cause].text);
    }
}

void plog_withdraw_loss(struct plog *log, struct plog_loss loss)
{
    name_log(&loss, log);
    if (!plog_losses_visit(log->dir, is_like, &loss)) {
        log_info(&log->env->log, "%s: another replica had the records below offset %" PRId64,
                 log->path, loss.to);
    }
}

// ---- the end of a log

void plog_note_lost_tail(struct plog *log, int64_t end)
{
    struct plog_lost_tail *t = &log->lost_tail;
    t->end = end > t->end ? end : t->end;
}

static struct plog_lost_tail load_lost_tail(const struct plog *log)
{
    struct buf content = {0};
    int64_t end = 0, epoch = -1;
    if (!plog_small_load(log->env, log->path, PLOG_LOST_TAIL_FILE, &content)) {
        struct slice text = buf_slice(&content), line = take_until(&text, '\n');
        if (!take_number(&line, INT64_MAX, &end) || !take_number(&line, INT32_MAX, &epoch)) {
            end = 0;
        }
    }
    buf_fini(&content);
    return (struct plog_lost_tail){end, (int32_t)epoch};
}

void plog_save_lost_tail(struct plog *log, bool has_file)
{
    struct plog_lost_tail *t = &log->lost_tail;
    struct plog_lost_tail earlier = has_file ? load_lost_tail(log) : (struct plog_lost_tail){0};
    if (t->end <= log->end || t->end <= earlier.end) {
        *t = earlier;
        return;
    }
    int32_t latest = plog_epochs_latest(&log->epochs);
    int32_t followed = plog_followed_epoch(log);
    latest = followed > latest ? followed : latest;
    t->epoch = latest > t->epoch ? latest : t->epoch;
    char text[48];
    snprintf(text, sizeof(text), "%" PRId64 " %d\n", t->end, t->epoch);
    // On failure, only this run of the broker knows.
    (void)!plog_small_replace(log->env, log->path, PLOG_LOST_TAIL_FILE, slice_str(text));
}

struct plog_lost_tail plog_lost_tail(const struct plog *log)
{
    return log->lost_tail;
}

void plog_forget_lost_tail(struct plog *log)
{
    log->lost_tail.end = 0;
    if (!plog_small_remove(log->env, log->path, PLOG_LOST_TAIL_FILE)) {
        (void)!log->env->ops->sync_dir(log->env, log->path);
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/survey.h"

#include "base/slice_text.h"
#include "broker/storage/log/dir.h"

bool plog_is_aside(const char *name)
{
    return slice_ends_with(slice_str(name), PLOG_ASIDE) || strstr(name, PLOG_ASIDE_DAMAGED);
}

bool plog_is_unclean_copy(const char *name)
{
    return slice_ends_with(slice_str(name), PLOG_ASIDE_UNCLEAN);
}

static bool has(const struct buf *paths, const char *path)
{
    const char *all = (const char *)paths->p;
    size_t at = 0;
    while (at < paths->n && strcmp(all + at, path) != 0) {
        at += strlen(all + at) + 1;
    }
    return at < paths->n;
}

void plog_survey_watch(struct plog_dir *d, const char *path)
{
    pthread_mutex_lock(&d->mutex);
    if (!has(&d->watched, path)) {
        buf_put(&d->watched, path, strlen(path) + 1);
    }
    d->watches++;
    pthread_mutex_unlock(&d->mutex);
}

struct folder {
    const char *path;
    struct plog_survey *survey;
    bool has_any;
};

static void count(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct folder *f = ctx;
    if (!plog_is_aside(name)) {
        return;
    }
    struct plog_tally *t = slice_ends_with(slice_str(name), PLOG_ASIDE_COMMITTED)
                               ? &f->survey->committed
                               : &f->survey->others;
    if (t->files++ == 0) {
        plog_path(t->example, f->path, name, "");
    }
    f->has_any = true;
}

// Folders without such files are forgotten, unless a log has set something aside meanwhile.
void plog_survey_add(struct plog_dir *d, struct plog_survey *to)
{
    struct buf all = {0}, left = {0};
    pthread_mutex_lock(&d->mutex);
    uint64_t watches = d->watches;
    buf_put(&all, d->watched.p, d->watched.n);
    pthread_mutex_unlock(&d->mutex);
    for (size_t at = 0, n; at < all.n; at += n) {
        struct folder f = {.path = (const char *)all.p + at, .survey = to};
        n = strlen(f.path) + 1;
        enum err e = d->env->ops->list(d->env, f.path, count, &f);
        if (f.has_any || (e && e != ERR_NOTFOUND)) {
            buf_put(&left, f.path, n);
        }
    }
    pthread_mutex_lock(&d->mutex);
    if (watches == d->watches) {
        buf_clear(&d->watched);
        buf_put(&d->watched, left.p, left.n);
    }
    pthread_mutex_unlock(&d->mutex);
    buf_fini(&all);
    buf_fini(&left);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/server/storeless.h"

#include <stdio.h>

#include "base/log_rate.h"
#include "broker/storage/log/tiered.h"

#define WAY_OUT "set remote.log.storage.system.enable=true and the keys of the store"

struct search {
    struct env *env;
    const char *dir;
    enum err err;
};

static void check_log(void *ctx, struct slice topic, int32_t partition)
{
    struct search *s = ctx;
    char path[PLOG_PATH_MAX];
    snprintf(path, sizeof(path), "%s/%.*s-%d/" PLOG_TIERED_FILE, s->dir, SLICE_ARG(topic),
             partition);
    int fd;
    if (!s->err && s->env->ops->file_open(s->env, path, 0, &fd) == ERR_OK) {
        s->env->ops->file_close(s->env, fd);
        log_error(
            &s->env->log,
            "%s shows that the oldest records of this log are in the store of tiered storage, "
            "and this broker has none. Nothing was deleted; " WAY_OUT,
            path);
        s->err = ERR_INVALID;
    }
}

enum err kstoreless_check_dirs(struct env *env, const struct ksettings *set,
                               struct plog_dir *const *dirs, size_t dirs_n)
{
    struct search s = {.env = env};
    for (size_t i = 0; !set->remote && i < dirs_n; i++) {
        s.dir = set->dirs[i];
        plog_dir_each(dirs[i], check_log, &s);
    }
    return s.err;
}

static bool is_tiered(const struct ktopic *t)
{
    return t && t->conf.remote && !t->image->deleting;
}

// A running broker has all records of its logs, so a request to another node need not stop it.
bool kstoreless_accepts(const struct kmetadata *meta, const struct kmetadata_delta *d)
{
    if (meta->set->remote) {
        return true;
    }
    for (size_t i = 0; d->became_ready && i < meta->topics.table.n; i++) {
        const struct ktopic *t = meta->topics.by_name[i];
        if (is_tiered(t)) {
            log_error(&meta->env->log,
                      "topic %.*s has remote.storage.enable=true, and this broker has no store. "
                      "Nothing was deleted; " WAY_OUT,
                      SLICE_ARG(t->image->name));
            return false;
        }
    }
    if (meta->ready && is_tiered(d->topic)) {
        log_some(&meta->env->log, LOG_ERROR, LOG_MANY, 0,
                 "topic %.*s has remote.storage.enable=true, and this broker has no store, so it "
                 "will not start again; " WAY_OUT,
                 SLICE_ARG(d->topic->image->name));
    }
    return true;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/purge.h"

#include <stdio.h>

#include "broker/storage/files/topicid.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/remove.h"

static const uint8_t no_id[16];

// A topic can have got its id while this broker was down. Its folder then has none, and a later
// topic of the name would take it for its own. It proves nothing either, so it is only renamed.
enum err plog_purge(struct plog_disposal how, const struct plog_id *id, enum kremoval_reason reason,
                    bool *was_there)
{
    struct plog_dir *d = how.trash->dirs[how.dir];
    struct plog_entry *entry = plog_dir_entry(d, id->topic, id->partition, false);
    *was_there = false;
    if (!entry || entry->is_open || entry->is_shunned) {
        return ERR_OK;
    }
    char path[PLOG_PATH_MAX];
    uint8_t found[16];
    plog_dir_path(d, entry, path);
    enum err e = plog_topic_id_check(d->env, path, no_id, found);
    if (!e && memcmp(found, no_id, sizeof(found)) == 0) {
        return plog_make_stray(d, id->topic, id->partition);
    }
    if (e || memcmp(found, id->topic_id, sizeof(found)) != 0) {
        return e;
    }
    *was_there = true;
    e = plog_trash_put_folder(how, id, entry, path, reason);
    if (!e) {
        plog_dir_forget(d, entry);
    }
    return e;
}

static void collect_stray(void *names, const char *name, uint64_t size)
{
    (void)size;
    const char *suffix = strrchr(name, '-');
    if (suffix && strcmp(suffix, PLOG_STRAY) == 0) {
        buf_put(names, name, strlen(name) + 1);
    }
}

static bool find_partition(const char *stray, int32_t *partition)
{
    char own[PLOG_NAME_MAX];
    struct slice topic;
    if (!plog_folder_is_stray(stray)) {
        return false;
    }
    snprintf(own, sizeof(own), "%.*s", (int)(strrchr(stray, '.') - stray), stray);
    return plog_folder_parse(own, &topic, partition) && *partition != PLOG_TRASH_TOPIC;
}

static enum err purge_stray(struct plog_disposal how, const char *name,
                            plog_deletion_fn *is_deleted, void *ctx)
{
    struct plog_dir *d = how.trash->dirs[how.dir];
    char path[PLOG_PATH_MAX];
    struct plog_id id = {0};
    bool exists;
    plog_path(path, d->path, name, "");
    enum err e = plog_folder_probe(d->env, path, &exists); // it finishes an interrupted deletion
    e = e ? e : plog_topic_id_check(d->env, path, no_id, id.topic_id);
    if (e || !exists) {
        return e ? e : plog_remove_empty_folder(d, path);
    }
    if (memcmp(id.topic_id, no_id, sizeof(no_id)) == 0 || !is_deleted(ctx, &id, &how.period_ms)) {
        return ERR_OK;
    }
    if (!find_partition(name, &id.partition)) {
        how.period_ms = 0;
    }
    return plog_trash_put_folder(how, &id, NULL, path, KREMOVAL_TOPIC_DELETED);
}

enum err plog_purge_strays(struct plog_disposal how, plog_deletion_fn *is_deleted, void *ctx)
{
    const struct plog_dir *d = how.trash->dirs[how.dir];
    struct buf names = {0};
    enum err e = d->env->ops->list_dirs(d->env, d->path, collect_stray, &names);
    const char *all = (const char *)names.p;
    for (size_t at = 0; !e && at < names.n; at += strlen(all + at) + 1) {
        e = purge_stray(how, all + at, is_deleted, ctx);
    }
    buf_fini(&names);
    return e;
}

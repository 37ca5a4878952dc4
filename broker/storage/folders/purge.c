// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/purge.h"

#include "broker/storage/files/topicid.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/remove.h"

static const uint8_t no_id[16];

// A topic can have got its id while this broker was down. Its folder then has none, and a later
// topic of the name would take it for its own. It proves nothing either, so it is only renamed.
enum err plog_purge(struct plog_dir *d, const struct plog_id *id, enum kremoval_reason reason,
                    bool *was_there)
{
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
    struct kremoval r = {.reason = reason};
    memcpy(r.topic_id, id->topic_id, sizeof(r.topic_id));
    *was_there = true;
    e = plog_remove_folder(d, path, found, &r);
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

enum err plog_purge_strays(struct plog_dir *d,
                           bool (*is_deleted)(void *ctx, const uint8_t topic_id[16]), void *ctx)
{
    struct buf names = {0};
    enum err e = d->env->ops->list_dirs(d->env, d->path, collect_stray, &names);
    const char *all = (const char *)names.p;
    for (size_t at = 0; !e && at < names.n; at += strlen(all + at) + 1) {
        char path[PLOG_PATH_MAX];
        uint8_t found[16];
        bool exists;
        plog_path(path, d->path, all + at, "");
        e = plog_folder_probe(d->env, path, &exists); // it finishes an interrupted deletion
        e = e ? e : plog_topic_id_check(d->env, path, no_id, found);
        if (!e && !exists) {
            e = plog_remove_empty_folder(d, path);
        } else if (!e && memcmp(found, no_id, sizeof(found)) != 0 && is_deleted(ctx, found)) {
            struct kremoval r = {.reason = KREMOVAL_TOPIC_DELETED};
            memcpy(r.topic_id, found, sizeof(r.topic_id));
            e = plog_remove_folder(d, path, found, &r);
        }
    }
    buf_fini(&names);
    return e;
}

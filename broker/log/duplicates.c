// SPDX-License-Identifier: Apache-2.0
#include "broker/log/duplicates.h"

#include "broker/log/dir.h"
#include "broker/log/folder.h"
#include "broker/log/topicid.h"

static const uint8_t no_id[16];

struct folder {
    char path[PLOG_PATH_MAX];
    bool exists; // a checkpoint file may name a log that is gone
    uint8_t topic_id[16];
};

static enum err look(const struct plog_dir *d, const struct plog_entry *entry, struct folder *f)
{
    plog_dir_path(d, entry, f->path);
    enum err e = plog_folder_probe(d->env, f->path, &f->exists);
    return e || !f->exists ? e : plog_topic_id_check(d->env, f->path, no_id, f->topic_id);
}

static bool are_of_two_topics(const struct folder *a, const struct folder *b)
{
    return memcmp(a->topic_id, b->topic_id, sizeof(no_id)) != 0 &&
           memcmp(a->topic_id, no_id, sizeof(no_id)) != 0 &&
           memcmp(b->topic_id, no_id, sizeof(no_id)) != 0;
}

static enum err compare(const struct plog_dir *one, struct plog_dir *other)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < one->n && !e; i++) {
        const struct plog_entry *x = one->entries[i];
        const struct plog_entry *y =
            plog_dir_entry(other, slice_str(x->topic), x->partition, false);
        if (!y) {
            continue;
        }
        struct folder a, b;
        e = look(one, x, &a);
        e = e ? e : look(other, y, &b);
        if (!e && a.exists && b.exists && !are_of_two_topics(&a, &b)) {
            log_error(&one->env->log,
                      "%s and %s are the same partition; move the one that is out of date out of "
                      "log.dirs",
                      a.path, b.path);
            e = ERR_INVALID;
        }
    }
    return e;
}

enum err plog_refuse_duplicates(struct plog_dir *const *dirs, size_t n)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < n && !e; i++) {
        for (size_t j = i + 1; j < n && !e; j++) {
            e = compare(dirs[i], dirs[j]);
        }
    }
    return e;
}

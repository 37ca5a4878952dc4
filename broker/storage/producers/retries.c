// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/producers/retries.h"

#include <stdio.h>

#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/file.h"
#include "broker/storage/files/listing.h"
#include "broker/storage/producers/producers.h"

static bool is(const struct plog_listed *l, enum plog_kind kind)
{
    return l->name.kind == kind && l->name.stage == PLOG_STAGE_LIVE;
}

static bool has(const struct plog_listing *l, enum plog_kind kind, int64_t offset)
{
    for (size_t i = 0; i < l->n; i++) {
        if (is(&l->v[i], kind) && l->v[i].name.offset == offset) {
            return true;
        }
    }
    return false;
}

// After a clean stop Kafka reads no record of a log without snapshots, and it deletes most of those
// that belong to no segment. An empty one at the first segment makes it read all records.
static enum err keep_one(struct env *env, const char *folder, const struct plog_listing *l,
                         int64_t limit, struct slice empty)
{
    int64_t first = -1;
    for (size_t i = l->n; i-- > 0;) {
        int64_t offset = l->v[i].name.offset;
        if (is(&l->v[i], PLOG_KIND_SNAPSHOT) && offset <= limit && has(l, PLOG_KIND_LOG, offset)) {
            return ERR_OK;
        }
        first = is(&l->v[i], PLOG_KIND_LOG) ? offset : first;
    }
    if (first < 0 || first > limit) {
        return ERR_NOTFOUND;
    }
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, first, PLOG_KIND_SNAPSHOT, PLOG_STAGE_LIVE);
    return plog_small_replace(env, folder, name, empty);
}

static enum err expose(struct env *env, const char *folder, int64_t limit, struct slice empty)
{
    struct plog_listing l = {0};
    enum err e = plog_listing_read(&l, env, folder);
    bool is_needed = false;
    for (size_t i = 0; i < l.n; i++) {
        is_needed |=
            is(&l.v[i], PLOG_KIND_SNAPSHOT) && l.v[i].name.offset > limit && l.v[i].size > empty.n;
    }
    e = e || !is_needed ? e : keep_one(env, folder, &l, limit, empty);
    for (size_t i = 0; i < l.n && is_needed && !e; i++) {
        if (is(&l.v[i], PLOG_KIND_SNAPSHOT) && l.v[i].name.offset > limit) {
            e = plog_listed_remove(env, folder, &l.v[i].name);
        }
    }
    plog_listing_fini(&l);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// Without a high watermark nothing is known of a log, and it stays as it is.
enum err plog_expose_retries(struct env *env, const char *dir)
{
    struct buf text = {0}, empty = {0};
    struct plog_lines in;
    plog_producers_encode(&(struct plog_producers){0}, &empty);
    enum err e = plog_small_load(env, dir, "replication-offset-checkpoint", &text);
    e = e ? e : plog_lines_begin(&in, buf_slice(&text));
    while (!e && in.left) {
        struct slice topic;
        int64_t partition, high_watermark;
        char name[PLOG_NAME_MAX + PLOG_TOPIC_MAX], folder[PLOG_PATH_MAX];
        e = plog_lines_next(&in, &topic, &partition, &high_watermark);
        if (!e && topic.n <= PLOG_TOPIC_MAX && !memchr(topic.p, '/', topic.n)) {
            snprintf(name, sizeof(name), "%.*s-%lld", SLICE_ARG(topic), (long long)partition);
            plog_path(folder, dir, name, "");
            e = expose(env, folder, high_watermark, buf_slice(&empty));
        }
    }
    buf_fini(&text);
    buf_fini(&empty);
    return e == ERR_NOTFOUND || e == ERR_CORRUPT || e == ERR_LIMIT ? ERR_OK : e;
}

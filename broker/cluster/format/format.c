// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/format/format.h"

#include <inttypes.h>

#include "broker/cluster/format/snapshot.h"
#include "broker/storage/files/file.h"
#include "broker/storage/files/owner.h"

struct reading {
    struct env *env;
    const struct ksettings *set;
    struct arena *mem;
    struct kformat *format;
    const char *cluster_dir; // where format->cluster_id was found
};

static enum err read_identity(struct reading *r, const char *dir, struct plog_identity *id)
{
    struct kformat *f = r->format;
    enum err e = plog_identity_load(r->env, dir, id);
    e = e || !*r->set->zookeeper_connect ? e : plog_owner_load(r->env, dir, &id->owner);
    if (e) {
        return e;
    }
    f->is_used |= id->is_used;
    // With zookeeper.connect, that is what remains of a migration that was taken back.
    f->is_of_kafka |= id->is_of_kafka && !*r->set->zookeeper_connect;
    f->is_guarded |= id->is_guarded;
    f->is_taken_over |= id->is_guarded || id->has_generation;
    if (id->owner.broker_id >= 0 && id->owner.broker_id != r->set->broker_id) {
        log_error(&r->env->log, "%s belongs to node %" PRId32 ", but node.id is %" PRId64, dir,
                  id->owner.broker_id, r->set->broker_id);
        return ERR_INVALID;
    }
    const char *cluster_id = id->owner.cluster_id;
    if (*cluster_id && !f->cluster_id) {
        f->cluster_id = arena_fmt(r->mem, "%s", cluster_id);
        r->cluster_dir = dir;
    } else if (*cluster_id && strcmp(cluster_id, f->cluster_id) != 0) {
        log_error(&r->env->log, "%s belongs to cluster %s, but %s to cluster %s", dir, cluster_id,
                  r->cluster_dir, f->cluster_id);
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err read_snapshot(struct reading *r, const char *name, bool *exists)
{
    const char *dir = r->set->metadata_dir;
    struct buf bytes = {0};
    enum err e = plog_small_load(r->env, dir, name, &bytes);
    *exists |= !e;
    e = e ? e : kformat_snapshot_decode(buf_slice(&bytes), r->mem, r->format);
    buf_fini(&bytes);
    if (e && e != ERR_NOTFOUND) {
        log_error(&r->env->log, "%s/%s cannot be read: %s", dir, name, err_text(e));
        return e;
    }
    return ERR_OK;
}

enum err kformat_read(struct env *env, const struct ksettings *s, struct arena *mem,
                      struct kformat *f)
{
    *f = (struct kformat){0};
    struct reading r = {.env = env, .set = s, .mem = mem, .format = f};
    struct plog_identity metadata, other;
    enum err e = read_identity(&r, s->metadata_dir, &metadata);
    for (size_t i = 0; i < s->dirs_n && !e; i++) {
        bool is_read = strcmp(s->dirs[i], s->metadata_dir) == 0;
        e = is_read ? ERR_OK : read_identity(&r, s->dirs[i], &other);
    }
    f->has_kraft_log = metadata.has_kraft_log && (f->is_of_kafka || metadata.is_guarded);
    memcpy(f->directory_id, metadata.directory_id, sizeof(f->directory_id));
    // meta.properties is written last. Without it, snapshots are what an interrupted format left.
    // The voters and users of a format are out of date once Kafka has run.
    if (e || !metadata.is_formatted || f->is_of_kafka || f->is_guarded) {
        return e;
    }
    bool has_snapshot = false;
    e = read_snapshot(&r, KRAFT_BOOTSTRAP_FILE, &has_snapshot);
    e = e ? e : read_snapshot(&r, PLOG_KRAFT_FOLDER "/" PLOG_KRAFT_FIRST_SNAPSHOT, &has_snapshot);
    f->only_joins = s->is_controller && has_snapshot && !f->voters_n && !s->voters_n;
    return e;
}

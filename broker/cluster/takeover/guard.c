// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/guard.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/storage/files/owner.h"
#include "broker/storage/files/stamp.h"

const char *ktakeover_dir(const struct ksettings *s, size_t i)
{
    const char *dir = s->metadata_dir;
    for (size_t k = 0; i && k < s->dirs_n; k++) {
        dir = s->dirs[k];
        i -= strcmp(dir, s->metadata_dir) != 0;
    }
    return i ? NULL : dir;
}

// A directory can have gone to Kafka with its stamp, for example by the `move back` of an earlier
// release. Imported metadata have no stamps, and would then count as an old copy.
static enum err remove_stamp(struct env *env, const char *dir)
{
    struct plog_stamp stamp;
    enum err e = plog_stamp_get(env, dir, &stamp);
    if (e || !stamp.count) {
        return e;
    }
    char name[PLOG_NAME_MAX];
    snprintf(name, sizeof(name), PLOG_STAMP_PREFIX "%" PRId64 "-%" PRId64, stamp.era, stamp.count);
    e = plog_small_remove(env, dir, name);
    return e ? e : env->ops->sync_dir(env, dir);
}

// An earlier attempt may have renamed the file without making that durable.
static enum err set_guard(struct env *env, const char *dir, bool is_guarded)
{
    struct plog_identity id;
    enum err e = plog_identity_load(env, dir, &id);
    if (e || id.owner.broker_id < 0) {
        return e;
    }
    if (id.is_guarded == is_guarded) {
        e = env->ops->sync_dir(env, dir);
    } else {
        id.is_guarded = is_guarded;
        e = is_guarded && id.is_formatted ? remove_stamp(env, dir) : ERR_OK;
        e = e ? e : plog_identity_store(env, dir, &id);
    }
    if (e) {
        log_error(&env->log, "cannot write %s/" PLOG_OWNER_FILE ": %s", dir, err_text(e));
    }
    return e;
}

enum err ktakeover_guard(struct env *env, const struct ksettings *s)
{
    enum err e = ERR_OK;
    for (size_t i = 0; !e && ktakeover_dir(s, i); i++) {
        e = set_guard(env, ktakeover_dir(s, i), true);
    }
    return e;
}

enum err ktakeover_unguard(struct env *env, const struct ksettings *s)
{
    enum err e = ERR_OK;
    for (size_t i = 1; !e && ktakeover_dir(s, i); i++) {
        e = set_guard(env, ktakeover_dir(s, i), false);
    }
    return e ? e : set_guard(env, s->metadata_dir, false);
}

enum err ktakeover_sync(struct env *env, const struct ksettings *s)
{
    enum err e = env->ops->sync_dir(env, s->quorum_dir);
    return e ? e : env->ops->sync_dir(env, s->metadata_dir);
}

enum err ktakeover_retire_log(struct env *env, const struct ksettings *s,
                              struct kraft_position origin)
{
    char name[PLOG_NAME_MAX], from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
    snprintf(name, sizeof(name), "kraft-%" PRId32 "-%" PRId64, origin.epoch, origin.offset);
    plog_path(from, s->metadata_dir, PLOG_KRAFT_FOLDER, "");
    plog_path(to, s->quorum_dir, name, "");
    enum err e = ktakeover_sync(env, s); // what replaces the log must be durable first
    e = e ? e : env->ops->rename(env, from, to);
    e = e && e != ERR_NOTFOUND ? e : ktakeover_sync(env, s);
    if (e) {
        log_error(&env->log, "cannot move %s to %s: %s", from, to, err_text(e));
    }
    return e;
}

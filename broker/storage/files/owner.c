// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/owner.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/properties.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/names.h"
#include "broker/wire/kid.h"

// ---- the file

struct fields {
    int64_t version, broker_id, node_id;
};

static enum err take(struct plog_identity *id, struct fields *f, struct slice key,
                     struct slice value)
{
    struct plog_owner *o = &id->owner;
    if (slice_eq_str(key, "version")) {
        id->is_guarded = slice_eq_str(value, PLOG_GUARD);
        value = id->is_guarded ? SLICE_LIT("1") : value;
        return plog_number(value, &f->version) && f->version <= 1 ? ERR_OK : ERR_UNSUPPORTED;
    }
    if (slice_eq_str(key, "broker.id") && !plog_number(value, &f->broker_id)) {
        f->broker_id = -1;
    } else if (slice_eq_str(key, "node.id") && !plog_number(value, &f->node_id)) {
        f->node_id = -1;
    } else if (slice_eq_str(key, "directory.id") && !kid_parse(value, id->directory_id)) {
        memset(id->directory_id, 0, sizeof(id->directory_id)); // nothing depends on it
    } else if (slice_eq_str(key, "cluster.id")) {
        if (value.n >= sizeof(o->cluster_id)) {
            return ERR_CORRUPT;
        }
        snprintf(o->cluster_id, sizeof(o->cluster_id), "%.*s", SLICE_ARG(value));
    }
    return ERR_OK;
}

// Returns NULL, or what is wrong with the file.
static const char *parse(struct plog_identity *id, struct slice text, enum err *e)
{
    struct fields f = {.broker_id = -1, .node_id = -1};
    struct properties p;
    properties_init(&p, text);
    while (!*e && properties_next(&p, e)) {
        *e = take(id, &f, buf_slice(&p.key), buf_slice(&p.value));
    }
    properties_fini(&p);
    if (*e) {
        return *e == ERR_UNSUPPORTED ? "its version is neither 0 nor 1"
               : *e == ERR_CORRUPT   ? "its cluster.id is too long"
                                     : err_text(*e);
    }
    id->is_formatted = f.version == 1;
    int64_t number = id->is_formatted ? f.node_id : f.broker_id;
    const char *fault = NULL;
    if (number < 0 || number > INT32_MAX) {
        fault = id->is_formatted ? "it has no valid node.id" : "it has no valid broker.id";
    } else if (id->is_formatted && !*id->owner.cluster_id) {
        fault = "it has no cluster.id";
    } else {
        id->owner.broker_id = (int32_t)number;
    }
    *e = fault ? ERR_CORRUPT : ERR_OK;
    return fault;
}

static enum err load_file(struct env *env, const char *dir, struct plog_identity *id)
{
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, PLOG_OWNER_FILE, &text);
    if (e == ERR_NOTFOUND) {
        return ERR_OK;
    }
    const char *fault = e ? err_text(e) : parse(id, buf_slice(&text), &e);
    buf_fini(&text);
    if (e) {
        log_error(&env->log, "%s/" PLOG_OWNER_FILE " cannot be read: %s", dir, fault);
    }
    return e;
}

// ---- signs of use

struct signs {
    bool has_partitions, has_generation, has_kraft_folder, has_kraft_records;
};

static void on_folder(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct signs *s = ctx;
    struct slice topic;
    int32_t partition;
    s->has_kraft_folder |= strcmp(name, PLOG_KRAFT_FOLDER) == 0;
    s->has_partitions |= plog_folder_parse(name, &topic, &partition);
}

static void on_file(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    ((struct signs *)ctx)->has_generation |=
        slice_has_prefix(slice_str(name), SLICE_LIT(PLOG_GENERATION_PREFIX));
}

// A Kafka that has started but never reached a leader leaves an empty segment, which is no history.
static void on_kraft_file(void *ctx, const char *name, uint64_t size)
{
    struct signs *s = ctx;
    struct plog_name segment;
    const char *suffix = strrchr(name, '.');
    if (plog_name_parse(name, &segment)) {
        s->has_kraft_records |= segment.kind == PLOG_KIND_LOG && (size || segment.offset);
    } else if (suffix && strcmp(suffix, ".checkpoint") == 0) {
        s->has_kraft_records |= strcmp(name, PLOG_KRAFT_FIRST_SNAPSHOT) != 0;
    }
}

static enum err find_signs(struct env *env, const char *dir, struct signs *s)
{
    char folder[PLOG_PATH_MAX];
    plog_path(folder, dir, PLOG_KRAFT_FOLDER, "");
    enum err e = env->ops->list_dirs(env, dir, on_folder, s);
    e = e ? e : env->ops->list(env, dir, on_file, s);
    if (!e && s->has_kraft_folder) {
        e = env->ops->list(env, folder, on_kraft_file, s);
    }
    if (e && e != ERR_NOTFOUND) {
        log_error(&env->log, "%s cannot be read: %s", dir, err_text(e));
        return e;
    }
    return ERR_OK;
}

enum err plog_identity_load(struct env *env, const char *dir, struct plog_identity *id)
{
    *id = (struct plog_identity){.owner.broker_id = -1};
    if (!*dir || strlen(dir) > PLOG_PATH_MAX - 2 * PLOG_NAME_MAX - 2) {
        log_error(&env->log, "the path of a log directory is too long: %.80s...", dir);
        return ERR_INVALID;
    }
    struct signs s = {0};
    enum err e = load_file(env, dir, id);
    e = e ? e : find_signs(env, dir, &s);
    bool is_claimed = id->owner.broker_id >= 0 && !id->is_formatted;
    id->is_used = is_claimed || id->is_guarded || s.has_partitions || s.has_generation;
    id->has_generation = s.has_generation;
    id->has_kraft_log = s.has_kraft_records;
    // A migration from ZooKeeper to KRaft leaves version 0, whether it was finished or taken back.
    id->is_of_kafka =
        !id->is_guarded && ((s.has_kraft_records && !(is_claimed && s.has_generation)) ||
                            (id->is_formatted && s.has_partitions && !s.has_generation));
    return e;
}

enum err plog_identity_store(struct env *env, const char *dir, const struct plog_identity *id)
{
    static const uint8_t none[sizeof(id->directory_id)];
    struct buf text = {0};
    buf_fmt(&text, "version=%s\ncluster.id=%s\nnode.id=%" PRId32 "\n",
            id->is_guarded ? PLOG_GUARD : "1", id->owner.cluster_id, id->owner.broker_id);
    if (memcmp(id->directory_id, none, sizeof(none)) != 0) {
        char directory[KID_TEXT + 1];
        kid_fmt(id->directory_id, directory);
        buf_fmt(&text, "directory.id=%s\n", directory);
    }
    enum err e = plog_small_replace(env, dir, PLOG_OWNER_FILE, buf_slice(&text));
    buf_fini(&text);
    return e;
}

enum err plog_owner_load(struct env *env, const char *dir, struct plog_owner *o)
{
    struct plog_identity id;
    enum err e = plog_identity_load(env, dir, &id);
    *o = id.owner;
    if (!e && id.is_of_kafka && (id.is_formatted || o->broker_id < 0)) {
        log_error(&env->log,
                  "%s holds %s of a Kafka cluster in KRaft mode. Nothing in it was changed. To "
                  "take it over, use Kafka's file, with process.roles and without "
                  "zookeeper.connect",
                  dir, id.has_kraft_log ? "the metadata log" : "partitions");
        return ERR_UNSUPPORTED;
    }
    return e;
}

// ---- claims

// Kafka before 2.4 did not write the cluster's id, which guards against a wrong zookeeper.connect.
static enum err add_cluster_id(struct env *env, const char *dir, const char *id)
{
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, PLOG_OWNER_FILE, &text);
    buf_fmt(&text, "%scluster.id=%s\n", text.n && text.p[text.n - 1] == '\n' ? "" : "\n", id);
    e = e ? e : plog_small_replace(env, dir, PLOG_OWNER_FILE, buf_slice(&text));
    buf_fini(&text);
    return e == ERR_NOSPACE ? ERR_OK : e;
}

enum err plog_owner_claim(struct env *env, const char *dir, const struct plog_owner *now,
                          const struct plog_owner *want)
{
    if (now->broker_id < 0) {
        struct buf text = {0};
        buf_fmt(&text, "version=0\nbroker.id=%" PRId32 "\ncluster.id=%s\n", want->broker_id,
                want->cluster_id);
        enum err e = plog_small_replace(env, dir, PLOG_OWNER_FILE, buf_slice(&text));
        buf_fini(&text);
        return e;
    }
    if (now->broker_id != want->broker_id) {
        log_error(&env->log, "%s is the log directory of broker %" PRId32 ", not %" PRId32, dir,
                  now->broker_id, want->broker_id);
        return ERR_INVALID;
    }
    if (now->cluster_id[0] && strcmp(now->cluster_id, want->cluster_id) != 0) {
        log_error(&env->log, "%s is a log directory of cluster %s, not %s", dir, now->cluster_id,
                  want->cluster_id);
        return ERR_INVALID;
    }
    return now->cluster_id[0] ? ERR_OK : add_cluster_id(env, dir, want->cluster_id);
}

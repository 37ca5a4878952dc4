// SPDX-License-Identifier: Apache-2.0
#include "broker/log/owner.h"

#include <inttypes.h>

#include "base/properties.h"
#include "broker/log/checkpoint.h"
#include "broker/log/file.h"

#define OWNER_FILE "meta.properties"

static enum err take(struct plog_owner *o, struct slice key, struct slice value)
{
    int64_t n;
    if (slice_eq_str(key, "version")) {
        return plog_number(value, &n) && n == 0 ? ERR_OK : ERR_UNSUPPORTED;
    }
    if (slice_eq_str(key, "broker.id")) {
        if (!plog_number(value, &n) || n > INT32_MAX) {
            return ERR_CORRUPT;
        }
        o->broker_id = (int32_t)n;
    } else if (slice_eq_str(key, "cluster.id")) {
        if (value.n >= sizeof(o->cluster_id)) {
            return ERR_CORRUPT;
        }
        memcpy(o->cluster_id, value.p, value.n);
        o->cluster_id[value.n] = '\0';
    }
    return ERR_OK;
}

static enum err parse(struct plog_owner *o, struct slice text)
{
    struct properties p;
    properties_init(&p, text);
    enum err e = ERR_OK;
    while (!e && properties_next(&p, &e)) {
        e = take(o, buf_slice(&p.key), buf_slice(&p.value));
    }
    properties_fini(&p);
    return e ? e : o->broker_id < 0 ? ERR_CORRUPT : ERR_OK;
}

enum err plog_owner_load(struct env *env, const char *dir, struct plog_owner *o)
{
    *o = (struct plog_owner){.broker_id = -1};
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, OWNER_FILE, &text);
    if (e == ERR_NOTFOUND) {
        return ERR_OK;
    }
    e = e ? e : parse(o, buf_slice(&text));
    buf_fini(&text);
    if (e == ERR_UNSUPPORTED) {
        log_error(&env->log,
                  "%s/" OWNER_FILE " is of a Kafka without ZooKeeper: use another "
                  "log directory",
                  dir);
    } else if (e) {
        log_error(&env->log, "%s/" OWNER_FILE " cannot be read: %s", dir, err_text(e));
    }
    return e;
}

// Kafka before 2.4 did not write the cluster's id, which guards against a wrong zookeeper.connect.
static enum err add_cluster_id(struct env *env, const char *dir, const char *id)
{
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, OWNER_FILE, &text);
    buf_fmt(&text, "%scluster.id=%s\n", text.n && text.p[text.n - 1] == '\n' ? "" : "\n", id);
    e = e ? e : plog_small_replace(env, dir, OWNER_FILE, buf_slice(&text));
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
        enum err e = plog_small_replace(env, dir, OWNER_FILE, buf_slice(&text));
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

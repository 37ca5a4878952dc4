// SPDX-License-Identifier: Apache-2.0
#include "broker/main/check_store.h"

#include <stdio.h>

#include "broker/config/remote.h"
#include "broker/outbound/bucket/bucket.h"

#define CONTENT "reeve-broker --check-store wrote this. It can be deleted.\n"

struct probe {
    struct kbucket_call call;
    struct env *env;
    const struct logger *log;
    const char *name;
    bool is_listed;
};

static enum err report(const struct probe *p, const char *step, enum err e)
{
    if (e) {
        log_error(p->log, "the store cannot %s: %s", step, p->call.why);
    }
    return e;
}

static enum err contradict(struct probe *p, const char *what)
{
    snprintf(p->call.why, sizeof(p->call.why), "%s %s", p->name, what);
    return ERR_CORRUPT;
}

static enum err read_range(struct probe *p)
{
    enum { AT = 7, BYTES = 20 };
    uint8_t part[BYTES];
    enum err e = kbucket_get_range(&p->call, p->name, AT, part, BYTES);
    return e || !memcmp(part, &CONTENT[AT], BYTES) ? e : contradict(p, "has other bytes");
}

static bool on_listed(void *ctx, const char *name, uint64_t size)
{
    struct probe *p = ctx;
    p->is_listed = strcmp(name, p->name) == 0 && size == strlen(CONTENT);
    return !p->is_listed;
}

static enum err list(struct probe *p)
{
    enum err e = kbucket_list(&p->call, p->name, on_listed, p);
    return e || p->is_listed ? e : contradict(p, "is missing in the list");
}

// R2 takes one write a second for a name, and a write with a condition does not wait for that.
static enum err put_if(struct probe *p, const char *etag)
{
    enum { PAUSE_MS = 1100 };
    enum err e = kbucket_put_if(&p->call, p->name, SLICE_LIT(CONTENT), etag);
    return e == ERR_IO && p->env->ops->delay(p->env, PAUSE_MS)
               ? kbucket_put_if(&p->call, p->name, SLICE_LIT(CONTENT), etag)
               : e;
}

// The owner of a prefix does not rely on conditions, so a store may ignore them.
static enum err write_if(struct probe *p, const char *etag)
{
    enum err e = put_if(p, etag);
    if (e) {
        return e;
    }
    e = put_if(p, "");
    if (e == ERR_OK) {
        log_warn(p->log,
                 "the store ignores the conditions of writes; it can be used, but take care "
                 "not to start two new clusters with one prefix at the same time");
    }
    return e == ERR_EXISTS ? ERR_OK : e;
}

static enum err delete_object(struct probe *p)
{
    uint8_t byte;
    enum err e = kbucket_delete(&p->call, p->name);
    if (e) {
        return e;
    }
    e = kbucket_get_range(&p->call, p->name, 0, &byte, 1);
    return e == ERR_NOTFOUND ? ERR_OK : e ? e : contradict(p, "is still there");
}

static bool is_never_own(const char *prefix, const char *name)
{
    (void)prefix, (void)name;
    return false;
}

static void list_uploads(struct probe *p)
{
    if (kbucket_abort_uploads(&p->call, p->name, 0, is_never_own)) {
        log_warn(p->log,
                 "the store does not list unfinished uploads; it can be used, but grant "
                 "s3:ListBucketMultipartUploads, or let a lifecycle rule remove them: %s",
                 p->call.why);
    }
}

// After the write every step is tried, so that one run names all missing rights.
static enum err try_all(struct probe *p)
{
    if (report(p, "write", kbucket_put(&p->call, p->name, SLICE_LIT(CONTENT)))) {
        return ERR_INVALID;
    }
    char etag[KBUCKET_ETAG_MAX];
    memcpy(etag, p->call.etag, sizeof(etag));
    int failures = report(p, "read a range", read_range(p)) != ERR_OK;
    failures += report(p, "list", list(p)) != ERR_OK;
    failures += report(p, "write with a condition", write_if(p, etag)) != ERR_OK;
    failures += report(p, "delete", delete_object(p)) != ERR_OK;
    list_uploads(p);
    return failures ? ERR_INVALID : ERR_OK;
}

enum err check_store(struct env *env, const struct ksettings *s)
{
    if (!s->remote) {
        log_error(&env->log, "--check-store needs a node with the role broker and "
                             "remote.log.storage.system.enable=true");
        return ERR_INVALID;
    }
    struct arena mem = {0};
    struct kbucket *bucket = kbucket_new(env, s);
    struct probe p = {.env = env,
                      .log = &env->log,
                      .name = arena_fmt(&mem, "%s" KREMOTE_OWN_FOLDER "probe-%016llx",
                                        s->remote->prefix, (unsigned long long)env->seed)};
    kbucket_call_init(&p.call, bucket);
    enum err e = try_all(&p);
    if (e == ERR_OK) {
        fprintf(stderr, "the store %s can write, read, list and delete\n", kbucket_name(bucket));
    }
    kbucket_free(&bucket);
    arena_fini(&mem);
    return e;
}

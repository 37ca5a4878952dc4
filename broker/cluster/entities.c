// SPDX-License-Identifier: Apache-2.0
//
// The settings in /config of users, clients, addresses and brokers: what the core is told of them,
// and their changes.
#include "base/mem.h"
#include "broker/cluster/asks.h"
#include "broker/cluster/znodes.h"
#include "broker/wire/api.h"

// Where they are: the beginnings of their names for the core, and of their paths.
static const struct place {
    const char *name, *path;
    enum kzk_cache cache;
    bool of_acls;
} places[] = {
    {"acls/literal/", "/kafka-acl/", KZK_ACLS, true},
    {"acls/prefixed/", "/kafka-acl-extended/prefixed/", KZK_PREFIXED_ACLS, true},
    {"", "/config/", KZK_CONFIGS, false}, // last: every name begins so
};
enum { PLACES = sizeof(places) / sizeof(*places) };

// users/U, users/U/clients/C, clients/C, ips/A, brokers/N, Topic/T; not the folders above them.
static bool is_entity(const char *path)
{
    size_t kind = strcspn(path, "/");
    const char *name = path + kind + (path[kind] == '/');
    const char *more = name + strcspn(name, "/");
    return *name && (!*more || strncmp(more, "/clients/", 9) == 0) &&
           strncmp(path, "topics/", 7) != 0 && strncmp(path, "changes/", 8) != 0;
}

void kzk_tell_entity(struct kzk *k, const char *path)
{
    const struct place *at = places;
    while (at < places + PLACES && strncmp(path, at->path, strlen(at->path)) != 0) {
        at++;
    }
    if (at == places + PLACES || !is_entity(path + strlen(at->path))) {
        return;
    }
    struct kcluster_news *n = kcluster_news_new(KCLUSTER_ENTITY);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct reeve_result r;
    t->name = slice_str(arena_fmt(&n->mem, "%s%s", at->name, path + strlen(at->path)));
    if (!reeve_cache_get(k->caches[at->cache], kzk_path(k, &n->mem, "%s", path), &r)) {
        struct slice text = slice_of(r.data, r.data_len);
        (void)(at->of_acls ? kznode_get_acls : kznode_get_settings)(text, &n->mem, t);
        t->settings_version = r.stat.version + 1;
    }
    reeve_result_fini(&r);
    n->topic = t;
    kzk_tell(k, n);
}

// ---- changes

static const struct place *place_of(const struct kcluster_ask *a)
{
    const struct place *at = places;
    while (!slice_has_prefix(a->topic.name, slice_str(at->name))) {
        at++;
    }
    return at;
}

static const char *path_of(struct kcluster_ask *a)
{
    const struct place *at = place_of(a);
    struct slice rest = slice_skip(a->topic.name, strlen(at->name));
    return arena_fmt(&a->mem, "%s%.*s", at->path, SLICE_ARG(rest));
}

static void fail(struct kcluster_ask *a, const struct reeve_result *r)
{
    char text[300];
    kzk_answer(a->owner, a->id, r ? KERR_REQUEST_TIMED_OUT : KERR_UNKNOWN_SERVER_ERROR,
               r ? reeve_result_text(r, text, sizeof(text)) : "the broker stops, or has no memory",
               0);
    kcluster_ask_free(&a);
}

static void submit(struct kcluster_ask *a, const struct reeve_request *q, reeve_done_fn *done)
{
    struct kzk *k = a->owner;
    if (reeve_submit(k->zk, q, done, a)) {
        fail(a, NULL);
    }
}

static void make_parent(struct kcluster_ask *a);

static void on_set(void *ctx, const struct reeve_result *r)
{
    struct kcluster_ask *a = ctx;
    if (r->error == REEVE_NO_NODE) {
        a->number = 0;
        make_parent(a);
    } else if (r->error) {
        fail(a, r);
    } else {
        const struct place *at = place_of(a);
        if (at->of_acls) {
            kzk_note_acls(a->owner, at->cache == KZK_PREFIXED_ACLS,
                          slice_skip(a->topic.name, strlen(at->name)));
        } else {
            kzk_note_config(a->owner, "", a->topic.name);
        }
        kzk_answer(a->owner, a->id, KERR_NONE, NULL, r->stat.version + 1);
        kcluster_ask_free(&a);
    }
}

static void on_parent(void *ctx, const struct reeve_result *r)
{
    struct kcluster_ask *a = ctx;
    if (r->error && r->error != REEVE_NODE_EXISTS) {
        fail(a, r);
    } else {
        make_parent(a);
    }
}

// Makes the next node on the way, of which the first `number` bytes are there, and in the end sets
// the last one.
static void make_parent(struct kcluster_ask *a)
{
    const char *path = path_of(a);
    if (!a->number) {
        a->number = (int64_t)strlen(place_of(a)->path) - 1;
    }
    if (!path[a->number]) {
        kzk_set_entity(a->owner, a);
        return;
    }
    a->number++;
    a->number += (int64_t)strcspn(path + a->number, "/");
    const char *part = kzk_path(a->owner, &a->mem, "%.*s", (int)a->number, path);
    struct reeve_request q = kzk_create(a->owner, part, NULL, 0, REEVE_PERSISTENT);
    submit(a, &q, on_parent);
}

// A list of access rules changes as a whole. It must not replace one that this broker does not know
// yet.
void kzk_set_entity(struct kzk *k, struct kcluster_ask *a)
{
    struct buf json = {0};
    bool of_acls = place_of(a)->of_acls;
    (of_acls ? kznode_put_acls : kznode_put_settings)(&json, &a->topic);
    int32_t known = a->topic.settings_version ? a->topic.settings_version - 1 : 0;
    const char *path = kzk_path(k, &a->mem, "%s", path_of(a));
    struct reeve_request q =
        reeve_request_set(path, json.p, json.n, of_acls ? known : REEVE_ANY_VERSION);
    submit(a, &q, on_set);
    buf_fini(&json);
}

// SPDX-License-Identifier: Apache-2.0
//
// Publishes and changes ACLs, delegation tokens, and the settings in /config of all entities but
// topics.
#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/base/token_entity.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/acl_name.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

// Maps the prefix of an entity's name to the znode that such entities are below.
static const struct place {
    const char *name, *path;
    enum kzk_cache cache;
    bool of_acls;
    bool (*get)(struct slice text, struct arena *a, struct kcluster_topic *t);
    void (*put)(struct buf *b, const struct kcluster_topic *t);
} places[] = {
    {"acls/literal/", KZ_ACLS, KZK_ACLS, true, kznode_get_acls, kznode_put_acls},
    {"acls/prefixed/", KZ_PREFIXED_ACLS, KZK_PREFIXED_ACLS, true, kznode_get_acls, kznode_put_acls},
    {KTOKEN_FOLDER, KZ_TOKENS, KZK_TOKENS, false, kznode_get_token, kznode_put_token},
    // This must be last, because it matches every name.
    {"", KZ_CONFIG, KZK_CONFIGS, false, kznode_get_settings, kznode_put_settings},
};
enum { PLACES = sizeof(places) / sizeof(*places) };

static bool is_in_folder_of_entities(const char *path)
{
    return strchr(path, '/') && strncmp(path, "topics/", 7) != 0 &&
           strncmp(path, "changes/", 8) != 0;
}

// In such a folder, accepts users/U, users/U/clients/C, ips/A or Topic/T, but no parents.
static bool is_entity(const char *path)
{
    const char *more = strchr(strchr(path, '/') + 1, '/');
    return !more || strncmp(more, "/clients/", 9) == 0;
}

// Returns false for malformed data. A znode without data has no settings.
static bool read_entity(const struct place *at, struct slice data, struct arena *a,
                        struct kcluster_topic *t)
{
    return !data.n || at->get(data, a, t);
}

// Tells sweep.c whether a znode is without settings. `name` is below at->path.
static void note_if_empty(struct kzk *k, const struct place *at, struct slice name)
{
    struct arena a = {0};
    struct slice data;
    struct reeve_stat stat;
    struct kcluster_topic t = {0};
    const char *path = kzk_path(k, &a, "%s/%.*s", at->path, SLICE_ARG(name));
    kzk_sweep_del(k, path);
    if (kzk_node(k, at->cache, path, &a, &data, &stat) && read_entity(at, data, &a, &t) &&
        !t.settings_n) {
        kzk_sweep_put(k, at->cache, path, stat.version);
    }
    arena_fini(&a);
}

// Without a chroot, other programs may have znodes below /config. An empty znode with the earlier
// spelling of ~ stays, because it hides the one with %7E (metadata/entities.c).
static bool may_be_swept(const char *name)
{
    static const char *const folders[] = {"users/", "clients/", "ips/", "brokers/"};
    bool is_ours = false;
    for (size_t i = 0; i < sizeof(folders) / sizeof(*folders); i++) {
        is_ours |= strncmp(name, folders[i], strlen(folders[i])) == 0;
    }
    return is_ours && !strchr(name, '~');
}

// The last client of a user also leaves users/U/clients and users/U empty.
static void note_with_parent(struct kzk *k, const struct place *at, const char *name)
{
    if (at->of_acls || may_be_swept(name)) {
        const char *last = strrchr(name, '/');
        note_if_empty(k, at, slice_str(name));
        if (last != strchr(name, '/')) {
            note_if_empty(k, at, slice_of(name, (size_t)(last - name)));
        }
    }
}

// Converts the name in "Topic/T" with a function of acl_name.h, if the place has ACLs.
static struct slice convert(const struct place *at, struct slice below,
                            struct slice (*name_of)(struct slice, struct arena *), struct arena *a)
{
    if (!at->of_acls) {
        return below;
    }
    struct slice type = slice_cut(&below, '/'), name = name_of(below, a);
    return slice_str(arena_fmt(a, "%.*s/%.*s", SLICE_ARG(type), SLICE_ARG(name)));
}

void kzk_publish_entity(struct kzk *k, const char *path)
{
    const struct place *at = places;
    const char *name = NULL;
    while (at < places + PLACES && !(name = kznode_below(path, at->path))) {
        at++;
    }
    if (!name || (at->cache != KZK_TOKENS && !is_in_folder_of_entities(name))) {
        return;
    }
    if (at->cache != KZK_TOKENS) {
        note_with_parent(k, at, name);
        if (!is_entity(name)) {
            return;
        }
    }
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_ENTITY);
    struct kcluster_topic *t = arena_zalloc(&update->mem, sizeof(*t));
    struct reeve_result r;
    struct slice own = convert(at, slice_str(name), kznode_acl_resource, &update->mem);
    t->name = slice_str(arena_fmt(&update->mem, "%s%.*s", at->name, SLICE_ARG(own)));
    if (!reeve_cache_get(k->caches[at->cache], kzk_path(k, &update->mem, "%s", path), &r)) {
        // ACLs that cannot be read may deny something, so they count as one malformed ACL for all.
        static const struct kcluster_setting malformed = {SLICE_LIT("User:*"), SLICE_LIT("")};
        if (!read_entity(at, slice_of(r.data, r.data_len), &update->mem, t) && at->of_acls) {
            t->settings = &malformed;
            t->settings_n = 1;
        }
        t->settings_version = r.stat.version + 1;
    }
    reeve_result_fini(&r);
    update->topic = t;
    kzk_publish(k, update);
}

// ---- changes

static const struct place *place_of(const struct kcluster_change *change)
{
    const struct place *at = places;
    while (!slice_has_prefix(change->topic.name, slice_str(at->name))) {
        at++;
    }
    return at;
}

// The queue of changes for one znode. Each change reads the znode, writes it back with the version
// that it has read, and retries if another broker was faster.
struct changes {
    struct kname name; // must be first; the entity's name
    struct kzk *k;
    const struct place *place;
    struct arena mem;
    const char *path;               // below the root
    struct kcluster_change **queue; // queue[done] is in progress
    size_t queue_n, queue_cap, done;
    size_t made;           // the length of the prefix of `path` that is known to exist
    int32_t sweep_version; // before the read
    int32_t version;       // that it has found
    int64_t written;       // the zxid that the cache must reach
    int32_t pause_ms;      // until the next look at the cache
};

static void on_read(void *ctx, const struct reeve_result *r);

// Begins the next change, or frees *c if there is none.
static void run_next(struct changes *c)
{
    while (c->done < c->queue_n) {
        c->sweep_version = kzk_sweep_version(c->k, &c->queue[c->done]->mem);
        struct reeve_request q =
            reeve_request_of(REEVE_OP_GET, kzk_path(c->k, &c->queue[c->done]->mem, "%s", c->path));
        enum reeve_error e = reeve_submit(c->k->zk, &q, on_read, c);
        if (!e) {
            return;
        }
        kzk_complete(c->k, c->queue[c->done++],
                     e == REEVE_BAD_ARGUMENTS ? KERR_INVALID_REQUEST : KERR_UNKNOWN_SERVER_ERROR,
                     e == REEVE_BAD_ARGUMENTS ? "this name cannot be stored" : reeve_error_text(e),
                     0);
    }
    knames_del(&c->k->entity_changes, &c->name);
    arena_fini(&c->mem);
    mem_free(c->queue);
    mem_free(c);
}

static void end(struct changes *c, int16_t error, const char *text)
{
    kzk_complete(c->k, c->queue[c->done++], error, text, 0);
    run_next(c);
}

static void fail(struct changes *c, const struct reeve_result *r)
{
    char text[300];
    end(c, r->error == REEVE_BAD_ARGUMENTS ? KERR_INVALID_REQUEST : KERR_REQUEST_TIMED_OUT,
        reeve_result_text(r, text, sizeof(text)));
}

static void submit(struct changes *c, struct reeve_request q, reeve_done_fn *done)
{
    enum reeve_error e = reeve_submit(c->k->zk, &q, done, c);
    if (e) {
        end(c, KERR_UNKNOWN_SERVER_ERROR, reeve_error_text(e));
    }
}

static void ask_if_gone(void *changes);

static void on_exists(void *changes, const struct reeve_result *r)
{
    struct changes *c = changes;
    struct reeve_stat cached;
    if (r->error || c->k->left ||
        (kzk_node(c->k, c->place->cache, r->path, NULL, NULL, &cached) &&
         cached.mzxid >= c->written) ||
        reeve_after(c->k->zk, c->pause_ms, ask_if_gone, c)) {
        end(c, KERR_NONE, NULL);
    } else if (c->pause_ms < KZK_RETRY_MS) {
        c->pause_ms *= 2;
    }
}

static void ask_if_gone(void *changes)
{
    struct changes *c = changes;
    const char *path = kzk_path(c->k, &c->queue[c->done]->mem, "%s", c->path);
    submit(c, reeve_request_of(REEVE_OP_EXISTS, path), on_exists);
}

// A change ends when the broker has had its update, or a later one. The version cannot tell that,
// because a sweep may delete the znode meanwhile. The event of a deletion precedes the response.
static void await_cache(struct changes *c, int64_t zxid)
{
    enum { FIRST_PAUSE_MS = 5 };
    c->written = zxid;
    c->pause_ms = FIRST_PAUSE_MS;
    ask_if_gone(c);
}

static void make_parent(struct changes *c);

static void on_parent(void *ctx, const struct reeve_result *r)
{
    if (r->error && r->error != REEVE_NODE_EXISTS) {
        fail(ctx, r);
    } else {
        make_parent(ctx);
    }
}

// Creates the next ancestor of the znode, or retries the change when all ancestors exist.
static void make_parent(struct changes *c)
{
    c->made += 1 + strcspn(c->path + c->made + 1, "/");
    if (!c->path[c->made]) {
        run_next(c);
        return;
    }
    const char *part = kzk_path(c->k, &c->queue[c->done]->mem, "%.*s", (int)c->made, c->path);
    submit(c, kzk_create(c->k, part, NULL, 0, REEVE_PERSISTENT), on_parent);
}

// Kafka 3.9 does not know these entities. Their number is limited, so their znodes do not wait for
// a sweep.
static bool is_unknown_to_kafka(const struct changes *c)
{
    return kznode_below(c->path, KZ_GROUPS) || kznode_below(c->path, KZ_LINKS) ||
           kznode_below(c->path, KZ_MIRRORS) || kznode_below(c->path, KZ_HEALING) ||
           kznode_below(c->path, KZ_CLIENT_METRICS);
}

static bool is_token(const struct changes *c)
{
    return c->place->cache == KZK_TOKENS;
}

static void notify(const struct changes *c)
{
    struct slice name = slice_str(kznode_below(c->path, c->place->path));
    if (c->place->of_acls) {
        kzk_notify_acls(c->k, c->place->cache == KZK_PREFIXED_ACLS, name);
    } else if (is_token(c)) {
        kzk_notify_token(c->k, name);
    } else if (!is_unknown_to_kafka(c)) {
        kzk_notify_config(c->k, "", name);
    }
}

static void on_deleted(void *ctx, const struct reeve_result *r)
{
    if (!r->error || r->maybe_done) {
        notify(ctx);
    }
    if (r->error == REEVE_BAD_VERSION) {
        run_next(ctx);
    } else if (r->error && r->error != REEVE_NO_NODE) {
        fail(ctx, r);
    } else {
        end(ctx, KERR_NONE, NULL);
    }
}

static void delete_entity(struct changes *c)
{
    const char *path = kzk_path(c->k, &c->queue[c->done]->mem, "%s", c->path);
    submit(c, kzk_versioned(REEVE_OP_DELETE, path, c->version), on_deleted);
}

static void on_topic_read(void *ctx, const struct reeve_result *r)
{
    static const uint8_t any[16];
    struct changes *c = ctx;
    struct kcluster_change *change = c->queue[c->done];
    struct kcluster_topic t = {0};
    if (r->error && r->error != REEVE_NO_NODE) {
        fail(c, r);
    } else if (r->error || (memcmp(change->topic.id, any, sizeof(any)) != 0 &&
                            kznode_get_topic(slice_of(r->data, r->data_len), &change->mem, &t) &&
                            memcmp(change->topic.id, t.id, sizeof(t.id)) != 0)) {
        delete_entity(c);
    } else {
        end(c, KERR_INVALID_UPDATE_VERSION, "its topic exists");
    }
}

// The cache may lack a topic that is older than the entity. A read behind the entity's cannot.
static void remove_entity(struct changes *c, int32_t version)
{
    struct kcluster_change *change = c->queue[c->done];
    c->version = version;
    if (change->missing_topic.n) {
        const char *path =
            kzk_path(c->k, &change->mem, "%s/%.*s", KZ_TOPICS, SLICE_ARG(change->missing_topic));
        submit(c, reeve_request_of(REEVE_OP_GET, path), on_topic_read);
    } else {
        delete_entity(c);
    }
}

static void on_written(void *ctx, const struct reeve_result *r)
{
    struct changes *c = ctx;
    if (!r->error || r->maybe_done) {
        notify(c);
    }
    if (r->error == REEVE_BAD_VERSION || r->error == REEVE_NODE_EXISTS) {
        run_next(c);
    } else if (r->error == REEVE_NO_NODE) {
        c->made = is_token(c) ? 0 : strlen(c->place->path); // the first token makes its folder
        make_parent(c);
    } else if (r->error) {
        fail(c, r);
    } else {
        await_cache(c, (r->parts_n ? r->parts[1].stat : r->stat).mzxid);
    }
}

// A setting is identified by its key, an ACL by its principal and its rule.
static struct slice identity(const struct changes *c, const struct kcluster_setting *s,
                             struct arena *a)
{
    return c->place->of_acls ? slice_str(arena_fmt(a, "%zu %.*s %.*s", s->key.n, SLICE_ARG(s->key),
                                                   SLICE_ARG(s->value)))
                             : s->key;
}

// Applies the change to *t, which is the content of the znode.
static void apply(const struct changes *c, const struct kcluster_change *change,
                  struct kcluster_topic *t, struct arena *a)
{
    size_t most = (size_t)t->settings_n + (size_t)change->topic.settings_n + 1;
    struct kcluster_setting *all = arena_alloc(a, most * sizeof(*all));
    struct kname *names = arena_alloc(a, most * sizeof(*names));
    struct knames seen;
    knames_init(&seen, c->k->env->seed);
    int32_t n = 0;
    for (int32_t i = 0; i < t->settings_n + change->topic.settings_n; i++) {
        bool stored = i < t->settings_n;
        struct kcluster_setting s =
            stored ? t->settings[i] : change->topic.settings[i - t->settings_n];
        names[n] = (struct kname){.name = identity(c, &s, a)};
        struct kname *at = knames_get(&seen, names[n].name);
        if (!at) {
            at = &names[n++];
            knames_put(&seen, at);
        }
        all[at - names] = (struct kcluster_setting){
            s.key, !stored && change->removes_acls ? SLICE_NULL : s.value};
    }
    knames_fini(&seen);
    t->settings = all;
    t->settings_n = 0;
    for (int32_t i = 0; i < n; i++) {
        if (all[i].value.p) {
            all[t->settings_n++] = all[i];
        }
    }
}

// JSON cannot hold every sequence of bytes.
static bool reads_as(const struct place *at, struct slice json, const struct kcluster_topic *t,
                     struct arena *a)
{
    struct kcluster_topic back = {0};
    bool same = read_entity(at, json, a, &back) && back.settings_n == t->settings_n;
    for (int32_t i = 0; same && i < t->settings_n; i++) {
        same = slice_eq(back.settings[i].key, t->settings[i].key) &&
               slice_eq(back.settings[i].value, t->settings[i].value);
    }
    return same;
}

// Puts the znode's new data into *json and returns NULL, or returns why the change is invalid.
// *json stays empty if there is to be no znode.
static const char *encode_changed(const struct changes *c, bool exists, struct slice data,
                                  struct buf *json)
{
    struct arena a = {0};
    struct kcluster_topic t = {0};
    const char *why = NULL;
    if (!read_entity(c->place, data, &a, &t)) {
        why = "its znode is malformed; correct or delete it in the coordination service";
    } else {
        apply(c, c->queue[c->done], &t, &a);
        if (t.settings_n || (exists && !is_unknown_to_kafka(c) && !is_token(c))) {
            c->place->put(json, &t);
        }
        if (json->n > KZK_NODE_MAX) {
            why = "all its ACLs or settings together would not fit into 1,000,000 bytes";
        } else if (!reads_as(c->place, buf_slice(json), &t, &a)) {
            why = "a name or value is not valid UTF-8, or has a zero byte";
        }
    }
    arena_fini(&a);
    return why;
}

static bool is_as_expected(const struct changes *c, struct slice data)
{
    struct kcluster_setting expected = c->queue[c->done]->expected;
    struct arena a = {0};
    struct kcluster_topic t = {0};
    struct slice value = SLICE_NULL;
    bool is_read = expected.key.p && read_entity(c->place, data, &a, &t);
    for (int32_t i = 0; is_read && i < t.settings_n; i++) {
        value = slice_eq(t.settings[i].key, expected.key) ? t.settings[i].value : value;
    }
    bool is = slice_eq(value, expected.value);
    arena_fini(&a);
    return is;
}

static void on_read(void *ctx, const struct reeve_result *r)
{
    struct changes *c = ctx;
    if (r->error && r->error != REEVE_NO_NODE) {
        fail(c, r);
        return;
    }
    struct buf json = {0};
    struct slice data = slice_of(r->data, r->data_len);
    const char *why = encode_changed(c, !r->error, data, &json);
    const char *path = kzk_path(c->k, &c->queue[c->done]->mem, "%s", c->path);
    if (why) {
        end(c, KERR_INVALID_REQUEST, why);
    } else if (!is_as_expected(c, data)) {
        end(c, KERR_INVALID_UPDATE_VERSION, "it has changed meanwhile");
    } else if (!json.n && r->error) {
        end(c, KERR_NONE, NULL);
    } else if (!json.n) {
        remove_entity(c, r->stat.version);
    } else if (r->error) {
        submit(c, kzk_create(c->k, path, json.p, json.n, REEVE_PERSISTENT), on_written);
    } else if (slice_eq(data, buf_slice(&json))) {
        await_cache(c, r->stat.mzxid);
    } else {
        const char *sweeps = kzk_path(c->k, &c->queue[c->done]->mem, KZ_USERS);
        struct reeve_request parts[] = {kzk_versioned(REEVE_OP_CHECK, sweeps, c->sweep_version),
                                        reeve_request_set(path, json.p, json.n, r->stat.version)};
        submit(c, c->sweep_version == REEVE_ANY_VERSION ? parts[1] : kzk_multi(parts, 2),
               on_written);
    }
    buf_fini(&json);
}

void kzk_change_entity(struct kzk *k, struct kcluster_change *change)
{
    struct changes *c = (struct changes *)knames_get(&k->entity_changes, change->topic.name);
    bool is_first = !c;
    if (is_first) {
        c = mem_zalloc(sizeof(*c));
        *c = (struct changes){.k = k, .place = place_of(change)};
        c->name.name = arena_copy(&c->mem, change->topic.name);
        struct slice rest = slice_skip(change->topic.name, strlen(c->place->name));
        rest = convert(c->place, rest, kznode_acl_name, &c->mem);
        c->path = arena_fmt(&c->mem, "%s/%.*s", c->place->path, SLICE_ARG(rest));
        knames_put(&k->entity_changes, &c->name);
    }
    mem_grow((void **)&c->queue, &c->queue_cap, c->queue_n + 1, sizeof(struct kcluster_change *));
    c->queue[c->queue_n++] = change;
    if (is_first) {
        run_next(c);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// Copies the ACLs of the mirrors, of groups and of transactional ids. Those of the cluster are left
// out, or the source's administrators would be this cluster's, too.
//
// The link records an ACL before it creates it, and deletes no other one. It deletes none of a
// topic that has been promoted, because the source is then about to be given up. From then on it
// deletes none of groups and transactional ids either, since any of them may serve that topic.
#include <stdlib.h>

#include "broker/metadata/acl.h"
#include "broker/replication/link/job.h"

enum {
    CHANGES_MAX = 500,   // of each kind in one round
    RECORD_MAX = 600000, // bytes; the link's znode needs room for its client, and for a pause
    KEY_EXTRA = 10       // bytes that the znode has for each key
};

struct acl {
    struct kname key; // first
    struct create_acls_request_creation is;
    bool is_missing, is_recorded;
};

struct names {
    struct slice *v; // sorted
    size_t n;
};

struct acls {
    struct klink_job job; // first
    struct kcall *call, *deletion;
    struct names mirrors, ended;
    struct acl *theirs;
    size_t theirs_n, recorded_bytes;
    int32_t made_n;
    struct create_acls_request create;
    struct delete_acls_request delete;
    struct kcluster_setting made[CHANGES_MAX], forgotten[CHANGES_MAX];
};

// ---- the keys of the link

static struct slice key_of(const struct create_acls_request_creation *a, struct arena *mem)
{
    return slice_str(arena_fmt(mem, KLINK_MADE_ACL "%d %d %d %d %.*s %.*s %.*s", a->resource_type,
                               a->resource_pattern_type, a->operation, a->permission_type,
                               SLICE_ARG(kentity_encode(a->resource_name, mem)),
                               SLICE_ARG(kentity_encode(a->principal, mem)),
                               SLICE_ARG(kentity_encode(a->host, mem))));
}

static int8_t next_number(struct slice *key)
{
    int64_t n;
    return ksetting_read_rate(ksetting_next_word(key, ' '), &n) ? (int8_t)n : 0;
}

// The filter matches only this ACL.
static struct delete_acls_request_filter read_key(struct slice key, struct arena *mem)
{
    struct delete_acls_request_filter f;
    key = slice_skip(key, strlen(KLINK_MADE_ACL));
    f.resource_type_filter = next_number(&key);
    f.pattern_type_filter = next_number(&key);
    f.operation = next_number(&key);
    f.permission_type = next_number(&key);
    f.resource_name_filter = kentity_decode(ksetting_next_word(&key, ' '), mem);
    f.principal_filter = kentity_decode(ksetting_next_word(&key, ' '), mem);
    f.host_filter = kentity_decode(ksetting_next_word(&key, ' '), mem);
    return f;
}

// ---- which ACLs

static void list_mirrors(struct acls *x)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    x->mirrors.v = klinks_list(meta, KMIRRORS_FOLDER, &x->job.task.mem);
    x->ended.v = arena_alloc(&x->job.task.mem, meta->entities.links_n * sizeof(*x->ended.v));
    for (const struct slice *name = x->mirrors.v; name->p; name++) {
        enum kmirror_state state = klink_mirror(&x->job, *name).state;
        struct names *to = state == KMIRROR_ENDED ? &x->ended : &x->mirrors;
        if (state) {
            to->v[to->n++] = *name;
        }
    }
}

static int compare_prefix(const void *prefix, const void *name)
{
    bool has = slice_has_prefix(*(const struct slice *)name, *(const struct slice *)prefix);
    return has ? 0 : klinks_compare(prefix, name);
}

static bool covers(struct names topics, int8_t pattern, struct slice name)
{
    bool is_prefix = pattern == KACL_PREFIXED;
    return topics.n && ((!is_prefix && slice_eq_str(name, "*")) ||
                        bsearch(&name, topics.v, topics.n, sizeof(name),
                                is_prefix ? compare_prefix : klinks_compare));
}

// A filter would take any other number for a wildcard.
static bool is_plain(const struct create_acls_request_creation *a)
{
    return (a->resource_pattern_type == KACL_LITERAL ||
            a->resource_pattern_type == KACL_PREFIXED) &&
           a->operation >= KACL_ALL && a->operation < KACL_OPERATIONS &&
           (a->permission_type == KACL_ALLOW || a->permission_type == KACL_DENY) &&
           a->resource_name.n && a->principal.n && a->host.n;
}

static void take_resource(struct acls *x, const struct describe_acls_response_resource *r,
                          struct knames *theirs)
{
    struct arena *mem = &x->job.task.mem;
    bool is_wanted =
        r->resource_type == KACL_GROUP || r->resource_type == KACL_TRANSACTIONAL_ID ||
        (r->resource_type == KACL_TOPIC && covers(x->mirrors, r->pattern_type, r->resource_name));
    bool misses = false;
    for (const struct describe_acls_response_resource_acl *y = r->acls; y < r->acls + r->acls_n;
         y++) {
        struct acl *a = &x->theirs[x->theirs_n];
        *a = (struct acl){.is = {r->resource_type, r->resource_name, r->pattern_type, y->principal,
                                 y->host, y->operation, y->permission_type}};
        a->key.name = key_of(&a->is, mem);
        if (!knames_get(theirs, a->key.name)) {
            misses |= a->is_missing = is_wanted && is_plain(&a->is);
            knames_put(theirs, &a->key);
            x->theirs_n++;
        }
    }
    if (!misses) {
        return;
    }
    struct buf path = {0};
    kacl_put_path(&path,
                  &(struct kacl_target){r->resource_type, r->pattern_type, r->resource_name});
    const struct kentity *e = kentities_get(&x->job.keeper->meta->entities, buf_slice(&path));
    buf_fini(&path);
    for (int32_t i = 0; e && i < e->acls_n; i++) {
        const struct kacl *y = &e->acls[i];
        struct create_acls_request_creation own = {
            r->resource_type, r->resource_name, r->pattern_type, y->principal,
            y->host,          y->operation,     y->permission};
        struct acl *a = (struct acl *)knames_get(theirs, key_of(&own, mem));
        if (a) {
            a->is_missing = false;
        }
    }
}

static void take_recorded(struct acls *x, struct slice key, const struct knames *theirs)
{
    struct arena *mem = &x->job.task.mem;
    struct acl *a = (struct acl *)knames_get(theirs, key);
    x->recorded_bytes += key.n + KEY_EXTRA;
    if (a) {
        a->is_recorded = true;
        return;
    }
    struct delete_acls_request_filter f = read_key(key, mem);
    bool stays = f.resource_type_filter == KACL_TOPIC
                     ? covers(x->ended, f.pattern_type_filter, f.resource_name_filter)
                     : x->ended.n > 0;
    if (!stays && x->delete.filters_n < CHANGES_MAX) {
        x->forgotten[x->delete.filters_n] =
            (struct kcluster_setting){arena_copy(mem, key), SLICE_NULL};
        x->delete.filters[x->delete.filters_n++] = f;
    }
}

static void choose_missing(struct acls *x, int8_t permission)
{
    for (const struct acl *a = x->theirs; a < x->theirs + x->theirs_n; a++) {
        if (!a->is_missing || a->is.permission_type != permission ||
            x->create.creations_n == CHANGES_MAX) {
            continue;
        }
        x->recorded_bytes += a->is_recorded ? 0 : a->key.name.n + KEY_EXTRA;
        bool fits = x->recorded_bytes <= RECORD_MAX || a->is_recorded;
        if (fits) {
            x->made[x->made_n++] = (struct kcluster_setting){a->key.name, SLICE_LIT("made")};
        } else {
            klink_trouble(&x->job, "the source has more ACLs than a link can keep track of; copy "
                                   "the others with `reeve kafka acl create`");
        }
        if (fits || permission == KACL_DENY) { // it then stays when the source deletes it
            x->create.creations[x->create.creations_n++] = a->is;
        }
    }
}

// ---- stages

static void put_keys(struct acls *x, const struct kcluster_setting *keys, int32_t n)
{
    if (n) {
        klink_put_keys(&x->job, klink_conf_of(&x->job).cluster_id, (struct kconfig){keys, n});
    }
}

static void refused(struct acls *x, int16_t error, struct slice text)
{
    if (error) {
        ktask_fail(&x->job.task, error, "this cluster does not take a change of the ACLs: %.*s",
                   SLICE_ARG(text.n ? text : slice_str(kerr_name(error))));
    }
}

static void on_changed(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    const struct create_acls_response *created = x->call ? ktask_response(t, x->call) : NULL;
    const struct delete_acls_response *deleted =
        x->deletion ? ktask_response(t, x->deletion) : NULL;
    for (int32_t i = 0; deleted && i < deleted->filter_results_n; i++) {
        refused(x, deleted->filter_results[i].error_code, deleted->filter_results[i].error_message);
    }
    if (!t->failure.code) {
        put_keys(x, x->forgotten, x->delete.filters_n);
    }
    for (int32_t i = 0; created && i < created->results_n; i++) {
        refused(x, created->results[i].error_code, created->results[i].error_message);
    }
}

static void on_recorded(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    x->call = x->create.creations_n ? ktask_send(t, kto_controller(), KAPI_create_acls, &x->create)
                                    : NULL;
    x->deletion =
        x->delete.filters_n ? ktask_send(t, kto_controller(), KAPI_delete_acls, &x->delete) : NULL;
    ktask_then(t, on_changed);
}

static void on_described(struct ktask *t)
{
    struct acls *x = (struct acls *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct describe_acls_response *r = klink_acls_of(t, x->call);
    const struct kentity *link = klink_conf_of(&x->job).entity;
    if (!r || !link) {
        return;
    }
    struct knames theirs;
    knames_init(&theirs, meta->env->seed);
    size_t most = 0;
    for (int32_t i = 0; i < r->resources_n; i++) {
        most += (size_t)r->resources[i].acls_n;
    }
    list_mirrors(x);
    x->theirs = arena_alloc(&t->mem, most * sizeof(*x->theirs));
    x->create.creations = KTASK_ARRAY(t, create_acls_request_creation, CHANGES_MAX);
    x->delete.filters = KTASK_ARRAY(t, delete_acls_request_filter, CHANGES_MAX);
    for (int32_t i = 0; i < r->resources_n; i++) {
        take_resource(x, &r->resources[i], &theirs);
    }
    for (int32_t i = 0; i < link->image->settings_n; i++) {
        if (slice_has_prefix(link->image->settings[i].key, SLICE_LIT(KLINK_MADE_ACL))) {
            take_recorded(x, link->image->settings[i].key, &theirs);
        }
    }
    knames_fini(&theirs);
    choose_missing(x, KACL_DENY); // first, so that a part of the ACLs allows no more than all
    choose_missing(x, KACL_ALLOW);
    put_keys(x, x->made, x->made_n);
    ktask_then(t, on_recorded);
}

struct kcall *klink_list_acls(struct klink_job *j)
{
    struct describe_acls_request *q = KTASK_NEW(&j->task, describe_acls_request);
    *q = (struct describe_acls_request){.resource_type_filter = KACL_ANY,
                                        .pattern_type_filter = KACL_ANY,
                                        .operation = KACL_ANY,
                                        .permission_type = KACL_ANY};
    return ktask_send(klink_at_source(j, &j->task), kto_any(), KAPI_describe_acls, q);
}

const struct describe_acls_response *klink_acls_of(struct ktask *t, const struct kcall *call)
{
    const struct describe_acls_response *r = ktask_response(t, call);
    if (r && r->error_code) {
        ktask_fail(t, r->error_code, "the source does not show its ACLs: %s",
                   r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED
                       ? "no ACL there allows the link's user to Describe the cluster"
                   : r->error_code == KERR_SECURITY_DISABLED ? "it has no authorizer"
                                                             : kerr_name(r->error_code));
        return NULL;
    }
    return r;
}

struct klink_job *klink_copy_acls(struct klink_job *parent, bool is_last)
{
    (void)is_last;
    struct acls *x = klink_job_child(parent, sizeof(*x));
    x->call = klink_list_acls(&x->job);
    ktask_then(&x->job.task, on_described);
    return &x->job;
}

// SPDX-License-Identifier: Apache-2.0
//
// Copies the ACLs of the mirrors, of groups and of transactional ids. Those of the cluster are left
// out, or the source's administrators would be this cluster's, too.
//
// The link records each ACL before it creates it, and deletes no other one. It deletes none of a
// topic that has been promoted, because the source is then about to be given up.
#include "broker/metadata/acl.h"
#include "broker/replication/link/job.h"

enum { CHANGES_MAX = 500 }; // of each kind in one round

struct acls {
    struct klink_job job; // first
    struct kcall *call, *deletion;
    struct slice *mirrors; // their names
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

static bool covers_mirror(const struct acls *x, int8_t pattern, struct slice name, bool has_ended)
{
    for (const struct slice *topic = x->mirrors; topic->p; topic++) {
        bool covers = pattern == KACL_PREFIXED ? slice_has_prefix(*topic, name)
                                               : slice_eq(*topic, name) || slice_eq_str(name, "*");
        enum kmirror_state state = covers ? klink_mirror(&x->job, *topic).state : KMIRROR_NONE;
        if (state && (state == KMIRROR_ENDED) == has_ended) {
            return true;
        }
    }
    return false;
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

static bool exists(const struct kmetadata *meta, const struct create_acls_request_creation *a)
{
    struct buf path = {0};
    kacl_put_path(
        &path, &(struct kacl_target){a->resource_type, a->resource_pattern_type, a->resource_name});
    const struct kentity *e = kentities_get(&meta->entities, buf_slice(&path));
    buf_fini(&path);
    for (int32_t i = 0; e && i < e->acls_n; i++) {
        const struct kacl *own = &e->acls[i];
        if (own->operation == a->operation && own->permission == a->permission_type &&
            slice_eq(own->principal, a->principal) && slice_eq(own->host, a->host)) {
            return true;
        }
    }
    return false;
}

static void take_resource(struct acls *x, const struct describe_acls_response_resource *r,
                          struct knames *theirs)
{
    struct arena *mem = &x->job.task.mem;
    bool is_wanted = r->resource_type == KACL_GROUP || r->resource_type == KACL_TRANSACTIONAL_ID ||
                     (r->resource_type == KACL_TOPIC &&
                      covers_mirror(x, r->pattern_type, r->resource_name, false));
    for (const struct describe_acls_response_resource_acl *y = r->acls; y < r->acls + r->acls_n;
         y++) {
        struct create_acls_request_creation a = {
            r->resource_type, r->resource_name, r->pattern_type,   y->principal,
            y->host,          y->operation,     y->permission_type};
        struct kname *key = arena_alloc(mem, sizeof(*key));
        key->name = key_of(&a, mem);
        if (knames_get(theirs, key->name)) {
            continue;
        }
        knames_put(theirs, key);
        if (is_wanted && is_plain(&a) && x->create.creations_n < CHANGES_MAX &&
            !exists(x->job.keeper->meta, &a)) {
            x->made[x->create.creations_n] =
                (struct kcluster_setting){key->name, SLICE_LIT("made")};
            x->create.creations[x->create.creations_n++] = a;
        }
    }
}

static void find_removed(struct acls *x, const struct kcluster_topic *link,
                         const struct knames *theirs)
{
    struct arena *mem = &x->job.task.mem;
    for (int32_t i = 0; i < link->settings_n && x->delete.filters_n < CHANGES_MAX; i++) {
        struct slice key = link->settings[i].key;
        if (!slice_has_prefix(key, SLICE_LIT(KLINK_MADE_ACL)) || knames_get(theirs, key)) {
            continue;
        }
        struct delete_acls_request_filter f = read_key(key, mem);
        if (f.resource_type_filter != KACL_TOPIC ||
            !covers_mirror(x, f.pattern_type_filter, f.resource_name_filter, true)) {
            x->forgotten[x->delete.filters_n] =
                (struct kcluster_setting){arena_copy(mem, key), SLICE_NULL};
            x->delete.filters[x->delete.filters_n++] = f;
        }
    }
}

// ---- stages

static void put_keys(struct acls *x, const struct kcluster_setting *keys, int32_t n)
{
    if (n) {
        klink_put_keys(&x->job, klink_conf_get(x->job.keeper->meta, x->job.name).cluster_id,
                       (struct kconfig){keys, n});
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
    const struct kentity *link = klink_conf_get(meta, x->job.name).entity;
    if (!r || !link) {
        return;
    }
    struct knames theirs;
    knames_init(&theirs, meta->env->seed);
    x->mirrors = klinks_list(meta, KMIRRORS_FOLDER, &t->mem);
    x->create.creations = KTASK_ARRAY(t, create_acls_request_creation, CHANGES_MAX);
    x->delete.filters = KTASK_ARRAY(t, delete_acls_request_filter, CHANGES_MAX);
    for (int32_t i = 0; i < r->resources_n; i++) {
        take_resource(x, &r->resources[i], &theirs);
    }
    find_removed(x, link->image, &theirs);
    knames_fini(&theirs);
    put_keys(x, x->made, x->create.creations_n);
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

void klink_copy_acls(struct klink_job *parent)
{
    struct acls *x = klink_job_child(parent, sizeof(*x));
    x->call = klink_list_acls(&x->job);
    ktask_then(&x->job.task, on_described);
}

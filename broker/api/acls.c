// SPDX-License-Identifier: Apache-2.0
//
// CreateAcls, DeleteAcls and DescribeAcls. The cluster keeps the rules of each resource as one
// list, which changes as a whole: all changes that a request has for a resource are one change.
#include "broker/admin/change.h"
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/auth/authorizer.h"
#include "broker/metadata/metadata.h"
#include <stdlib.h>

#define NO_AUTHORIZER \
    SLICE_LIT("this broker has no access control: authorizer.class.name is not set")

enum { TIMEOUT_MS = 30000 };

static struct slice path_of(const struct kacl_target *t, struct arena *a)
{
    struct buf b = {0};
    kacl_put_path(&b, t);
    struct slice path = arena_copy(a, buf_slice(&b));
    buf_fini(&b);
    return path;
}

// ---- filters: those of DescribeAcls and DeleteAcls have the same fields

struct filter {
    int8_t type, pattern;
    struct slice name, principal, host; // null: any
    int8_t operation, permission;
};

#define FILTER(q)                                                                         \
    (struct filter)                                                                       \
    {                                                                                     \
        (q)->resource_type_filter, (q)->pattern_type_filter, (q)->resource_name_filter,   \
            (q)->principal_filter, (q)->host_filter, (q)->operation, (q)->permission_type \
    }

static bool is_valid(const struct filter *f)
{
    return (f->type == KACL_ANY || kacl_resource_name(f->type)) && f->pattern >= KACL_ANY &&
           f->pattern <= KACL_PREFIXED && f->operation >= KACL_ANY &&
           f->operation < KACL_OPERATIONS && f->permission >= KACL_ANY &&
           f->permission <= KACL_ALLOW;
}

static bool has_resource(const struct filter *f, const struct kacl_target *r)
{
    if ((f->type != KACL_ANY && f->type != r->type) ||
        (f->pattern >= KACL_LITERAL && f->pattern != r->pattern)) {
        return false;
    }
    if (!f->name.p || slice_eq(f->name, r->name)) {
        return true;
    }
    return f->pattern == KACL_MATCH &&
           (r->pattern == KACL_PREFIXED ? slice_has_prefix(f->name, r->name)
                                        : slice_eq_str(r->name, "*"));
}

static bool has_rule(const struct filter *f, const struct kacl *a)
{
    return (!f->principal.p || slice_eq(f->principal, a->principal)) &&
           (!f->host.p || slice_eq(f->host, a->host)) &&
           (f->operation == KACL_ANY || f->operation == a->operation) &&
           (f->permission == KACL_ANY || f->permission == a->permission);
}

// A resource that has ACLs.
struct found {
    const struct kentity *entity;
    struct kacl_target is;
};

static bool names_one_resource(const struct filter *f)
{
    return f->type != KACL_ANY && f->pattern >= KACL_LITERAL && f->name.p;
}

static int compare_paths(const void *a, const void *b)
{
    return kname_compare(((const struct found *)a)->entity->image->name,
                         ((const struct found *)b)->entity->image->name);
}

// The resources of a valid filter, sorted by path.
static struct found *find_resources(const struct khandlers *h, const struct filter *f,
                                    struct arena *a, int32_t *n)
{
    struct found *all =
        arena_alloc(a, (names_one_resource(f) ? 1 : h->meta->entities.table.n) * sizeof(*all));
    *n = 0;
    if (names_one_resource(f)) {
        all->is = (struct kacl_target){f->type, f->pattern, f->name};
        all->entity = kentities_get(&h->meta->entities, path_of(&all->is, a));
        *n = all->entity != NULL;
        return all;
    }
    size_t i = 0;
    for (const struct kname *x; (x = knames_next(&h->meta->entities.table, &i));) {
        all[*n].entity = (const struct kentity *)x;
        *n += kacl_read_path(x->name, &all[*n].is) && has_resource(f, &all[*n].is);
    }
    qsort(all, (size_t)*n, sizeof(*all), compare_paths);
    return all;
}

// ---- DescribeAcls

static void put_resource(struct krequest *r, const struct filter *f, const struct kentity *e,
                         const struct kacl_target *is, struct describe_acls_response *a)
{
    struct describe_acls_response_resource *to = &a->resources[a->resources_n];
    to->acls = krequest_make(r, &kmsg_describe_acls_response_resource_acl, e->acls_n);
    for (int32_t i = 0; i < e->acls_n; i++) {
        const struct kacl *x = &e->acls[i];
        if (has_rule(f, x)) {
            to->acls[to->acls_n++] = (struct describe_acls_response_resource_acl){
                x->principal, x->host, x->operation, x->permission};
        }
    }
    to->resource_type = is->type;
    to->resource_name = is->name;
    to->pattern_type = is->pattern;
    a->resources_n += to->acls_n > 0;
}

void kserve_describe_acls(struct khandlers *h, struct krequest *r)
{
    const struct describe_acls_request *q = r->msg;
    struct describe_acls_response *a = krequest_make(r, &kmsg_describe_acls_response, 1);
    struct filter f = FILTER(q);
    if (!kauthorizer_is_on(h->auth) || !is_valid(&f)) {
        bool off = !kauthorizer_is_on(h->auth);
        a->error_code = off ? KERR_SECURITY_DISABLED : KERR_INVALID_REQUEST;
        a->error_message = off ? NO_AUTHORIZER : SLICE_LIT("the filter has an unknown number");
        krequest_respond(r, a);
        return;
    }
    int32_t n;
    const struct found *all = find_resources(h, &f, &r->mem, &n);
    a->resources = krequest_make(r, &kmsg_describe_acls_response_resource, n);
    for (int32_t i = 0; i < n; i++) {
        put_resource(r, &f, all[i].entity, &all[i].is, a);
    }
    krequest_respond(r, a);
}

// ---- changes

// Adds or removes ACLs of the item's resource.
static void ask(struct khandlers *h, struct kpending_item *item,
                const struct kcluster_setting *acls, int32_t n, bool removes)
{
    struct kcluster_change *ask = kchange_message(h->admin, KCLUSTER_CONFIGURE_ENTITY, item->name);
    struct kcluster_setting *all = arena_alloc(&ask->mem, (size_t)(n + 1) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(&ask->mem, acls[i].key),
                                           arena_copy(&ask->mem, acls[i].value)};
    }
    ask->topic.settings = all;
    ask->topic.settings_n = n;
    ask->removes_acls = removes;
    item->is_entity = true;
    kpending_send(item, ask);
}

// The item of the resource, which may be a new one.
static struct kpending_item *item_of(struct kpending *a, struct slice path)
{
    int32_t i = 0;
    while (i < a->items_n && !slice_eq(a->items[i].name, path)) {
        i++;
    }
    a->items_n += i == a->items_n;
    a->items[i].name = path;
    return &a->items[i];
}

// ---- CreateAcls

struct creations {
    struct kpending_item **items; // of each; NULL: it is refused
    struct create_acls_response *answer;
};

static const char *check(const struct create_acls_request_creation *q)
{
    bool typed = q->principal.n && memchr(q->principal.p, ':', q->principal.n);
    bool cluster = q->resource_type == KACL_CLUSTER;
    if (!kacl_resource_name(q->resource_type) || !q->resource_name.n) {
        return "the resource has no name, or an unknown type";
    }
    if (cluster && !slice_eq(q->resource_name, KACL_CLUSTER_NAME)) {
        return "the only cluster is kafka-cluster";
    }
    if (memchr(q->resource_name.p, '/', q->resource_name.n) ||
        memchr(q->resource_name.p, 0, q->resource_name.n)) {
        return "the name of the resource must have no slash";
    }
    if (q->resource_name.n > KLIMIT_STORED_NAME_BYTES ||
        q->principal.n > KLIMIT_STORED_NAME_BYTES || q->host.n > KLIMIT_STORED_NAME_BYTES) {
        return "a name is too long (" KLIMIT_NAME(STORED_NAME_BYTES) ")";
    }
    if (q->resource_pattern_type != KACL_LITERAL && q->resource_pattern_type != KACL_PREFIXED) {
        return "the pattern must be literal or prefixed";
    }
    if (q->operation < KACL_ALL || q->operation >= KACL_OPERATIONS) {
        return "unknown operation";
    }
    if (q->permission_type != KACL_DENY && q->permission_type != KACL_ALLOW) {
        return "the permission must be allow or deny";
    }
    return !typed       ? "the principal must be like User:alice"
           : !q->host.n ? "the host is empty"
                        : NULL;
}

static void finish_create(struct kpending *a)
{
    const struct creations *c = a->context;
    for (int32_t i = 0; i < c->answer->results_n; i++) {
        if (c->items[i]) {
            c->answer->results[i].error_code = c->items[i]->error;
            c->answer->results[i].error_message = c->items[i]->text;
        }
    }
    krequest_respond(a->owner, c->answer);
}

// All ACLs that the request has for one resource. `all` has room for those of the whole request.
static void create_for(struct khandlers *h, struct krequest *r, const struct creations *c,
                       struct kpending_item *item, struct kcluster_setting *all)
{
    const struct create_acls_request *q = r->msg;
    int32_t n = 0;
    for (int32_t i = 0; i < q->creations_n; i++) {
        const struct create_acls_request_creation *x = &q->creations[i];
        if (c->items[i] == item) {
            struct kacl one = {x->principal, x->host, x->operation, x->permission_type};
            all[n++] = (struct kcluster_setting){x->principal, kacl_fmt(&one, &r->mem)};
        }
    }
    ask(h, item, all, n, false);
}

void kserve_create_acls(struct khandlers *h, struct krequest *r)
{
    const struct create_acls_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->creations_n, finish_create);
    struct creations *c = arena_zalloc(&r->mem, sizeof(*c));
    c->items = arena_zalloc(&r->mem, (size_t)(q->creations_n + 1) * sizeof(struct kpending_item *));
    c->answer = krequest_make(r, &kmsg_create_acls_response, 1);
    c->answer->results_n = q->creations_n;
    c->answer->results = krequest_make(r, &kmsg_create_acls_response_result, q->creations_n);
    a->context = c;
    a->items_n = 0;
    for (int32_t i = 0; i < q->creations_n; i++) {
        const struct create_acls_request_creation *x = &q->creations[i];
        const char *why = q->creations_n > KLIMIT_CHANGES
                              ? "too many ACLs in one request (" KLIMIT_NAME(CHANGES) ")"
                              : check(x);
        if (!kauthorizer_is_on(h->auth) || why) {
            c->answer->results[i].error_code =
                why && kauthorizer_is_on(h->auth) ? KERR_INVALID_REQUEST : KERR_SECURITY_DISABLED;
            c->answer->results[i].error_message =
                why && kauthorizer_is_on(h->auth) ? slice_str(why) : NO_AUTHORIZER;
            continue;
        }
        struct kacl_target is = {x->resource_type, x->resource_pattern_type, x->resource_name};
        c->items[i] = item_of(a, path_of(&is, &r->mem));
    }
    struct kcluster_setting *all =
        arena_alloc(&r->mem, (size_t)(q->creations_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < a->items_n; i++) {
        create_for(h, r, c, &a->items[i], all);
    }
    kpending_serve(a, TIMEOUT_MS);
}

// ---- DeleteAcls

// A resource that loses ACLs.
struct loss {
    struct kname path; // first
    const struct kentity *entity;
    bool *goes; // of each of its ACLs
    struct kpending_item *item;
    struct loss *next;
};

struct deletions {
    struct delete_acls_response *answer;
    struct loss ***losses; // of each match of each filter
    struct knames table;   // of struct loss
    struct loss *last;
    int64_t comparisons;
};

static void finish_delete(struct kpending *a)
{
    const struct deletions *d = a->context;
    for (int32_t i = 0; i < d->answer->filter_results_n; i++) {
        const struct delete_acls_response_filter_result *f = &d->answer->filter_results[i];
        for (int32_t k = 0; k < f->matching_acls_n; k++) {
            f->matching_acls[k].error_code = d->losses[i][k]->item->error;
            f->matching_acls[k].error_message = d->losses[i][k]->item->text;
        }
    }
    krequest_respond(a->owner, d->answer);
}

static struct loss *loss_of(struct krequest *r, struct deletions *d, const struct kentity *e)
{
    struct loss *l = (struct loss *)knames_get(&d->table, e->image->name);
    if (!l) {
        l = arena_alloc(&r->mem, sizeof(*l));
        *l = (struct loss){.path.name = arena_copy(&r->mem, e->image->name),
                           .entity = e,
                           .goes = arena_zalloc(&r->mem, (size_t)e->acls_n * sizeof(bool)),
                           .next = d->last};
        knames_put(&d->table, &l->path);
        d->last = l;
    }
    return l;
}

static void put_match(struct krequest *r, const struct kacl_target *is, const struct kacl *x,
                      struct delete_acls_response_filter_result *to)
{
    to->matching_acls[to->matching_acls_n++] =
        (struct delete_acls_response_filter_result_matching_acl){
            .resource_type = is->type,
            .pattern_type = is->pattern,
            .resource_name = arena_copy(&r->mem, is->name),
            .principal = arena_copy(&r->mem, x->principal),
            .host = arena_copy(&r->mem, x->host),
            .operation = x->operation,
            .permission_type = x->permission};
}

// Marks the ACLs that the filter with this index matches, and lists them in its result.
static void match(struct khandlers *h, struct krequest *r, struct deletions *d,
                  const struct filter *f, int32_t index)
{
    enum { MATCH_COST = 10 };
    struct delete_acls_response_filter_result *to = &d->answer->filter_results[index];
    int32_t n;
    const struct found *all = find_resources(h, f, &r->mem, &n);
    size_t acls_n = 0;
    for (int32_t i = 0; i < n; i++) {
        acls_n += (size_t)all[i].entity->acls_n;
    }
    to->matching_acls = arena_alloc(&r->mem, acls_n * sizeof(*to->matching_acls));
    d->losses[index] = arena_alloc(&r->mem, acls_n * sizeof(struct loss *));
    for (int32_t i = 0; i < n; i++) {
        const struct kentity *e = all[i].entity;
        for (int32_t k = 0; k < e->acls_n; k++) {
            if (has_rule(f, &e->acls[k])) {
                struct loss *l = d->losses[index][to->matching_acls_n] = loss_of(r, d, e);
                l->goes[k] = true;
                put_match(r, &all[i].is, &e->acls[k], to);
            }
        }
    }
    d->comparisons += (int64_t)(acls_n + (names_one_resource(f) ? 0 : h->meta->entities.table.n)) +
                      (int64_t)to->matching_acls_n * MATCH_COST;
}

static void delete_from(struct khandlers *h, struct kpending *a, struct loss *l)
{
    const struct kentity *e = l->entity;
    struct kcluster_setting *gone = arena_alloc(a->mem, (size_t)e->acls_n * sizeof(*gone));
    int32_t n = 0;
    for (int32_t i = 0; i < e->acls_n; i++) {
        if (l->goes[i]) {
            gone[n++] = e->image->settings[i];
        }
    }
    l->item->name = l->path.name;
    ask(h, l->item, gone, n, true);
}

void kserve_delete_acls(struct khandlers *h, struct krequest *r)
{
    const struct delete_acls_request *q = r->msg;
    struct deletions *d = arena_zalloc(&r->mem, sizeof(*d));
    d->answer = krequest_make(r, &kmsg_delete_acls_response, 1);
    d->answer->filter_results_n = q->filters_n;
    d->answer->filter_results =
        krequest_make(r, &kmsg_delete_acls_response_filter_result, q->filters_n);
    d->losses = arena_alloc(&r->mem, (size_t)q->filters_n * sizeof(struct loss **));
    knames_init(&d->table, h->env->seed);
    for (int32_t i = 0; i < q->filters_n; i++) {
        struct delete_acls_response_filter_result *to = &d->answer->filter_results[i];
        struct filter f = FILTER(&q->filters[i]);
        const char *why = q->filters_n > KLIMIT_CHANGES
                              ? "too many filters (" KLIMIT_NAME(CHANGES) ")"
                          : !is_valid(&f) ? "the filter has an unknown number"
                          : d->comparisons > KLIMIT_ACL_COMPARISONS
                              ? "too many wide filters (" KLIMIT_NAME(ACL_COMPARISONS) ")"
                              : NULL;
        if (!kauthorizer_is_on(h->auth) || why) {
            to->error_code =
                kauthorizer_is_on(h->auth) ? KERR_INVALID_REQUEST : KERR_SECURITY_DISABLED;
            to->error_message = kauthorizer_is_on(h->auth) ? slice_str(why) : NO_AUTHORIZER;
        } else {
            match(h, r, d, &f, i);
        }
    }
    struct kpending *a = kpending_of(r, (int32_t)d->table.n, finish_delete);
    struct kpending_item *item = a->items;
    a->context = d;
    for (struct loss *l = d->last; l; l = l->next) {
        l->item = item++;
        delete_from(h, a, l);
    }
    knames_fini(&d->table);
    kpending_serve(a, TIMEOUT_MS);
}

// SPDX-License-Identifier: Apache-2.0
//
// CreateAcls, DeleteAcls and DescribeAcls. The cluster keeps the rules of each resource as one
// list, which changes as a whole: all changes that a request has for a resource are one change.
#include "broker/server/access.h"
#include "broker/server/admin.h"
#include "broker/server/server.h"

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

void kserve_describe_acls(struct kbroker *b, struct krequest *r)
{
    const struct describe_acls_request *q = r->msg;
    struct describe_acls_response *a = krequest_make(r, &kmsg_describe_acls_response, 1);
    struct filter f = FILTER(q);
    if (!kaccess_is_on(b) || !is_valid(&f)) {
        bool off = !kaccess_is_on(b);
        a->error_code = off ? KERR_SECURITY_DISABLED : KERR_INVALID_REQUEST;
        a->error_message = off ? NO_AUTHORIZER : SLICE_LIT("the filter has an unknown number");
        krequest_answer(b, r, a);
        return;
    }
    // One more: the last one is filled in before it is known whether it counts.
    a->resources =
        krequest_make(r, &kmsg_describe_acls_response_resource, (int32_t)b->entities.table.n + 1);
    for (const struct kentity **e = kentities_sorted(&b->entities, &r->mem); *e; e++) {
        struct kacl_target is;
        if (kacl_read_path((*e)->is->name, &is) && has_resource(&f, &is)) {
            a->resources[a->resources_n].acls_n = 0;
            put_resource(r, &f, *e, &is, a);
        }
    }
    krequest_answer(b, r, a);
}

// ---- changes

// Adds or removes ACLs of the item's resource.
static void ask(struct kbroker *b, struct kadmin_item *item, const struct kcluster_setting *acls,
                int32_t n, bool removes)
{
    struct kcluster_ask *ask = kadmin_make_ask(b, KCLUSTER_CONFIGURE_ENTITY, item->name);
    struct kcluster_setting *all = arena_alloc(&ask->mem, (size_t)(n + 1) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(&ask->mem, acls[i].key),
                                           arena_copy(&ask->mem, acls[i].value)};
    }
    ask->topic.settings = all;
    ask->topic.settings_n = n;
    ask->removes_acls = removes;
    item->is_entity = true;
    kadmin_ask(b, item, ask);
}

// The item of the resource, which may be a new one.
static struct kadmin_item *item_of(struct kadmin *a, struct slice path)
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
    struct kadmin_item **items; // of each; NULL: it is refused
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

static void finish_create(struct kbroker *b, struct kadmin *a)
{
    const struct creations *c = a->answer;
    for (int32_t i = 0; i < c->answer->results_n; i++) {
        if (c->items[i]) {
            c->answer->results[i].error_code = c->items[i]->error;
            c->answer->results[i].error_message = c->items[i]->text;
        }
    }
    krequest_answer(b, a->request, c->answer);
}

// All ACLs that the request has for one resource. `all` has room for those of the whole request.
static void create_for(struct kbroker *b, struct krequest *r, const struct creations *c,
                       struct kadmin_item *item, struct kcluster_setting *all)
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
    ask(b, item, all, n, false);
}

void kserve_create_acls(struct kbroker *b, struct krequest *r)
{
    const struct create_acls_request *q = r->msg;
    struct kadmin *a = kadmin_new(r, q->creations_n, finish_create);
    struct creations *c = arena_zalloc(&r->mem, sizeof(*c));
    c->items = arena_zalloc(&r->mem, (size_t)(q->creations_n + 1) * sizeof(struct kadmin_item *));
    c->answer = krequest_make(r, &kmsg_create_acls_response, 1);
    c->answer->results_n = q->creations_n;
    c->answer->results = krequest_make(r, &kmsg_create_acls_response_result, q->creations_n);
    a->answer = c;
    a->items_n = 0;
    for (int32_t i = 0; i < q->creations_n; i++) {
        const struct create_acls_request_creation *x = &q->creations[i];
        const char *why = q->creations_n > KLIMIT_CHANGES
                              ? "too many ACLs in one request (" KLIMIT_NAME(CHANGES) ")"
                              : check(x);
        if (!kaccess_is_on(b) || why) {
            c->answer->results[i].error_code =
                why && kaccess_is_on(b) ? KERR_INVALID_REQUEST : KERR_SECURITY_DISABLED;
            c->answer->results[i].error_message =
                why && kaccess_is_on(b) ? slice_str(why) : NO_AUTHORIZER;
            continue;
        }
        struct kacl_target is = {x->resource_type, x->resource_pattern_type, x->resource_name};
        c->items[i] = item_of(a, path_of(&is, &r->mem));
    }
    struct kcluster_setting *all =
        arena_alloc(&r->mem, (size_t)(q->creations_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < a->items_n; i++) {
        create_for(b, r, c, &a->items[i], all);
    }
    kadmin_wait(b, a, TIMEOUT_MS);
}

// ---- DeleteAcls

static void finish_delete(struct kbroker *b, struct kadmin *a)
{
    struct delete_acls_response *to = a->answer;
    for (int32_t i = 0; i < a->items_n; i++) {
        struct kacl_target is;
        (void)kacl_read_path(a->items[i].name, &is);
        for (int32_t k = 0; k < to->filter_results_n && a->items[i].error; k++) {
            struct delete_acls_response_filter_result *f = &to->filter_results[k];
            for (int32_t m = 0; m < f->matching_acls_n; m++) {
                struct delete_acls_response_filter_result_matching_acl *x = &f->matching_acls[m];
                if (x->resource_type == is.type && x->pattern_type == is.pattern &&
                    slice_eq(x->resource_name, is.name)) {
                    x->error_code = a->items[i].error;
                    x->error_message = a->items[i].text;
                }
            }
        }
    }
    krequest_answer(b, a->request, to);
}

static void put_match(struct krequest *r, const struct kacl_target *is, const struct kacl *x,
                      int32_t most, struct delete_acls_response_filter_result *to)
{
    if (!to->matching_acls) {
        to->matching_acls =
            krequest_make(r, &kmsg_delete_acls_response_filter_result_matching_acl, most);
    }
    struct delete_acls_response_filter_result_matching_acl *m =
        &to->matching_acls[to->matching_acls_n++];
    m->resource_type = is->type;
    m->pattern_type = is->pattern;
    m->resource_name = arena_copy(&r->mem, is->name);
    m->principal = arena_copy(&r->mem, x->principal);
    m->host = arena_copy(&r->mem, x->host);
    m->operation = x->operation;
    m->permission_type = x->permission;
}

// Takes the rules that a filter of the request has out of one resource.
static void delete_from(struct kbroker *b, struct kadmin *a, const struct kentity *e,
                        const struct kacl_target *is, int32_t rules_n)
{
    struct krequest *r = a->request;
    const struct delete_acls_request *q = r->msg;
    struct delete_acls_response *to = a->answer;
    struct kcluster_setting *gone = arena_alloc(&r->mem, (size_t)(e->acls_n + 1) * sizeof(*gone));
    int32_t n = 0;
    for (int32_t i = 0; i < e->acls_n; i++) {
        bool goes = false;
        for (int32_t k = 0; k < q->filters_n; k++) {
            struct filter f = FILTER(&q->filters[k]);
            if (!to->filter_results[k].error_code && has_resource(&f, is) &&
                has_rule(&f, &e->acls[i])) {
                put_match(r, is, &e->acls[i], rules_n, &to->filter_results[k]);
                goes = true;
            }
        }
        if (goes) {
            gone[n++] = e->is->settings[i];
        }
    }
    if (n) {
        struct kadmin_item *item = &a->items[a->items_n++];
        item->name = arena_copy(&r->mem, e->is->name);
        ask(b, item, gone, n, true);
    }
}

void kserve_delete_acls(struct kbroker *b, struct krequest *r)
{
    const struct delete_acls_request *q = r->msg;
    struct delete_acls_response *to = krequest_make(r, &kmsg_delete_acls_response, 1);
    struct kadmin *a = kadmin_new(r, (int32_t)b->entities.table.n, finish_delete);
    a->answer = to;
    a->items_n = 0;
    to->filter_results_n = q->filters_n;
    to->filter_results = krequest_make(r, &kmsg_delete_acls_response_filter_result, q->filters_n);
    for (int32_t i = 0; i < q->filters_n; i++) {
        struct filter f = FILTER(&q->filters[i]);
        bool good = is_valid(&f) && q->filters_n <= KLIMIT_CHANGES;
        if (!kaccess_is_on(b) || !good) {
            bool off = !kaccess_is_on(b);
            to->filter_results[i].error_code = off ? KERR_SECURITY_DISABLED : KERR_INVALID_REQUEST;
            to->filter_results[i].error_message =
                off ? NO_AUTHORIZER
                    : SLICE_LIT("unknown numbers, or too many filters (" KLIMIT_NAME(CHANGES) ")");
        }
    }
    int32_t rules_n = 0;
    const struct kentity **all = kentities_sorted(&b->entities, &r->mem);
    for (const struct kentity **e = all; *e; e++) {
        rules_n += (*e)->acls_n;
    }
    for (const struct kentity **e = all; *e && kaccess_is_on(b); e++) {
        struct kacl_target is;
        if ((*e)->acls_n && kacl_read_path((*e)->is->name, &is)) {
            delete_from(b, a, *e, &is, rules_n);
        }
    }
    kadmin_wait(b, a, TIMEOUT_MS);
}

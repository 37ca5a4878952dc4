// SPDX-License-Identifier: Apache-2.0
//
// reeve kafka acl. The options are those of kafka-acls (Kafka: AclCommand).
//
// `delete` finds the ACLs as `list` does, shows them, and then deletes exactly those. So an ACL
// that somebody creates while the question is open stays.
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/names.h"
#include "broker/metadata/acl.h"
#include "cli/kafka/kshell.h"

#define OP(name) (1U << KACL_##name)

static const struct {
    const char *option;
    unsigned operations, of_producer, of_consumer;
} types[KACL_RESOURCES] = {
    [KACL_TOPIC] = {"topic",
                    OP(READ) | OP(WRITE) | OP(CREATE) | OP(DELETE) | OP(ALTER) | OP(DESCRIBE) |
                        OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
                    OP(WRITE) | OP(DESCRIBE) | OP(CREATE), OP(READ) | OP(DESCRIBE)},
    [KACL_GROUP] = {"group",
                    OP(READ) | OP(DELETE) | OP(DESCRIBE) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
                    0, OP(READ)},
    [KACL_CLUSTER] = {"cluster",
                      OP(CREATE) | OP(ALTER) | OP(DESCRIBE) | OP(CLUSTER_ACTION) |
                          OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS) | OP(IDEMPOTENT_WRITE),
                      0, 0},
    [KACL_TRANSACTIONAL_ID] = {"transactional-id", OP(WRITE) | OP(DESCRIBE) | OP(TWO_PHASE_COMMIT),
                               OP(WRITE) | OP(DESCRIBE), 0},
    [KACL_TOKEN] = {"delegation-token", OP(DESCRIBE), 0, 0},
    [KACL_USER] = {"user-principal", OP(CREATE_TOKENS) | OP(DESCRIBE_TOKENS), 0, 0},
};

static const char *const patterns[] = {[KACL_ANY] = "any",
                                       [KACL_MATCH] = "match",
                                       [KACL_LITERAL] = "literal",
                                       [KACL_PREFIXED] = "prefixed"};

static const struct {
    const char *name, *principal, *host;
} permissions[] = {[KACL_DENY] = {"Deny", "deny-principal", "deny-host"},
                   [KACL_ALLOW] = {"Allow", "allow-principal", "allow-host"}};

struct binding {
    struct kacl_target target;
    struct kacl acl;
    int16_t code; // of its change
    struct slice message;
};

struct acls {
    struct kshell *k;
    struct kacl_target *targets; // of the options
    size_t targets_n, targets_cap;
    bool has_resource; // otherwise one target stands for all
    int8_t pattern;
    unsigned operations; // of --operation
    struct binding *v;
    size_t n, cap;
};

// ---- names

static const char *type_name(int8_t type)
{
    return type >= KACL_TOPIC && type < KACL_RESOURCES ? types[type].option : "unknown";
}

static const char *pattern_name(int8_t pattern)
{
    return pattern == KACL_LITERAL || pattern == KACL_PREFIXED ? patterns[pattern] : "unknown";
}

static const char *operation_name(int8_t operation)
{
    return operation >= KACL_ALL && operation < KACL_OPERATIONS ? kacl_operation_name(operation)
                                                                : "Unknown";
}

static const char *permission_name(int8_t p)
{
    return p == KACL_ALLOW || p == KACL_DENY ? permissions[p].name : "Unknown";
}

// DescribeConfigs, describe-configs and DESCRIBE_CONFIGS are the same.
static bool is_spelling_of(struct slice word, const char *name)
{
    for (size_t i = 0; i < word.n; i++) {
        if (word.p[i] != '-' && word.p[i] != '_' &&
            (!*name || tolower(word.p[i]) != tolower(*name++))) {
            return false;
        }
    }
    return !*name;
}

static const char *names_of(struct kshell *k, unsigned operations)
{
    const char *text = "All";
    for (int8_t op = KACL_READ; op < (int8_t)KACL_OPERATIONS; op++) {
        text =
            operations & 1U << op ? arena_fmt(&k->mem, "%s, %s", text, operation_name(op)) : text;
    }
    return text;
}

// A name without a type is that of a user. The subject of a certificate may have a colon, too.
static struct slice principal_of(struct kshell *k, const char *text)
{
    size_t n = 0;
    while (isalpha((unsigned char)text[n])) {
        n++;
    }
    return slice_str(n && text[n] == ':' ? text : arena_fmt(&k->mem, "User:%s", text));
}

// Brokers compare a client's address as text, and write IPv6 as Java does: 0:0:0:0:0:0:0:1.
static struct slice host_of(struct kshell *k, const char *text)
{
    uint8_t ip[16];
    if (inet_pton(AF_INET6, text, ip) != 1) {
        return slice_str(text);
    }
    text = "";
    for (size_t i = 0; i < sizeof(ip); i += 2) {
        text = arena_fmt(&k->mem, "%s%s%x", text, i ? ":" : "", (unsigned)be16_get(ip + i));
    }
    return slice_str(text);
}

// ---- options

static void add_target(struct acls *a, int8_t type, int8_t pattern, struct slice name)
{
    mem_grow((void **)&a->targets, &a->targets_cap, a->targets_n + 1, sizeof(*a->targets));
    a->targets[a->targets_n++] = (struct kacl_target){type, pattern, name};
}

static int read_targets(struct acls *a, int8_t pattern)
{
    struct kshell *k = a->k;
    const char *text = kshell_option(k, "resource-pattern-type");
    for (pattern = text ? KACL_ANY : pattern;
         text && !is_spelling_of(slice_str(text), patterns[pattern]);) {
        if (++pattern > KACL_PREFIXED) {
            return kshell_usage(k, "--resource-pattern-type is literal, prefixed, match or any");
        }
    }
    for (int8_t type = KACL_TOPIC; type < (int8_t)KACL_RESOURCES; type++) {
        const char *option = types[type].option;
        for (size_t i = 0; type != KACL_CLUSTER && (text = kshell_option_at(k, option, i)); i++) {
            if (!*text) {
                return kshell_usage(k, "--%s needs a name; '*' stands for all", option);
            }
            add_target(a, type, pattern,
                       type == KACL_USER ? principal_of(k, text) : slice_str(text));
        }
    }
    if (kshell_has(k, "cluster")) {
        add_target(a, KACL_CLUSTER, pattern == KACL_PREFIXED ? KACL_LITERAL : pattern,
                   KACL_CLUSTER_NAME);
    }
    a->pattern = pattern;
    a->has_resource = a->targets_n > 0;
    if (!a->has_resource) {
        add_target(a, KACL_ANY, kshell_has(k, "resource-pattern-type") ? pattern : KACL_ANY,
                   SLICE_NULL);
    }
    return CLI_OK;
}

static int read_operations(struct acls *a)
{
    const char *text;
    for (size_t i = 0; (text = kshell_option_at(a->k, "operation", i)); i++) {
        do {
            struct slice word = slice_trim(slice_of(text, strcspn(text, ",")));
            int8_t op = KACL_ALL;
            while (op < KACL_OPERATIONS && !is_spelling_of(word, operation_name(op))) {
                op++;
            }
            if (op == KACL_OPERATIONS) {
                return kshell_usage(a->k, "there is no operation \"%.*s\"; there are %s",
                                    SLICE_ARG(word), names_of(a->k, ~0U));
            }
            a->operations |= 1U << op;
            text += strcspn(text, ",");
        } while (*text++);
    }
    return CLI_OK;
}

static bool has_role(const struct kshell *k)
{
    return kshell_has(k, "producer") || kshell_has(k, "consumer");
}

static int read_options(struct acls *a, int8_t pattern)
{
    struct kshell *k = a->k;
    int code = read_targets(a, pattern);
    code = code ? code : read_operations(a);
    for (int8_t p = KACL_DENY; p <= KACL_ALLOW && !code; p++) {
        const char *text;
        for (size_t i = 0; !code && (text = kshell_option_at(k, permissions[p].principal, i));
             i++) {
            struct slice name = principal_of(k, text);
            code = name.p[name.n - 1] == ':'
                       ? kshell_usage(k, "--%s needs a name", permissions[p].principal)
                       : code;
        }
    }
    if (!code && has_role(k) && a->operations) {
        return kshell_usage(
            k, "--producer and --consumer stand for operations, so leave out --operation");
    }
    if (!code && kshell_has(k, "idempotent") && !kshell_has(k, "producer")) {
        return kshell_usage(k, "--idempotent needs --producer");
    }
    if (!code && kshell_has(k, "idempotent") && !kshell_has(k, "cluster") && a->has_resource) {
        add_target(a, KACL_CLUSTER, KACL_LITERAL, KACL_CLUSTER_NAME);
    }
    return code;
}

// The operations that the options name for a type of resource.
static unsigned operations_for(const struct acls *a, int8_t type)
{
    if (type < KACL_TOPIC || type >= KACL_RESOURCES) {
        return a->operations;
    }
    return a->operations | (kshell_has(a->k, "producer") ? types[type].of_producer : 0) |
           (kshell_has(a->k, "consumer") ? types[type].of_consumer : 0) |
           (kshell_has(a->k, "idempotent") && type == KACL_CLUSTER ? OP(IDEMPOTENT_WRITE) : 0);
}

// ---- lists of ACLs

static void add(struct acls *a, struct kacl_target target, struct kacl acl)
{
    mem_grow((void **)&a->v, &a->cap, a->n + 1, sizeof(*a->v));
    a->v[a->n++] = (struct binding){.target = target, .acl = acl};
}

static int compare(const void *left, const void *right)
{
    const struct binding *x = left, *y = right;
    int c = x->target.type - y->target.type;
    c = c ? c : kname_compare(x->target.name, y->target.name);
    c = c ? c : x->target.pattern - y->target.pattern;
    c = c ? c : kname_compare(x->acl.principal, y->acl.principal);
    c = c ? c : x->acl.permission - y->acl.permission;
    c = c ? c : x->acl.operation - y->acl.operation;
    return c ? c : kname_compare(x->acl.host, y->acl.host);
}

static void sort(struct acls *a)
{
    size_t n = 0;
    if (a->n) {
        qsort(a->v, a->n, sizeof(*a->v), compare);
    }
    for (size_t i = 0; i < a->n; i++) {
        if (n == 0 || compare(&a->v[n - 1], &a->v[i]) != 0) {
            a->v[n++] = a->v[i];
        }
    }
    a->n = n;
}

// {"acls": [{"resource_type": "topic", "resource_name": "orders", "pattern_type": "literal",
//            "principal": "User:alice", "host": "*", "operation": "Read", "permission": "Allow"}]}
static void print_json(const struct acls *a)
{
    struct json *j = kshell_json(a->k);
    json_begin_object(j, NULL);
    json_begin_array(j, "acls");
    for (size_t i = 0; i < a->n; i++) {
        const struct binding *b = &a->v[i];
        json_begin_object(j, NULL);
        json_text(j, "resource_type", slice_str(type_name(b->target.type)));
        json_text(j, "resource_name", b->target.name);
        json_text(j, "pattern_type", slice_str(pattern_name(b->target.pattern)));
        json_text(j, "principal", b->acl.principal);
        json_text(j, "host", b->acl.host);
        json_text(j, "operation", slice_str(operation_name(b->acl.operation)));
        json_text(j, "permission", slice_str(permission_name(b->acl.permission)));
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
    kshell_json_end(a->k);
}

static void print_table(const struct acls *a)
{
    static const struct table_column columns[] = {
        {.title = "RESOURCE"},   {.title = "NAME", .shrinks = true},
        {.title = "PATTERN"},    {.title = "PRINCIPAL", .shrinks = true},
        {.title = "PERMISSION"}, {.title = "OPERATION"},
        {.title = "HOST"}};
    struct table t = {.columns = columns, .columns_n = sizeof(columns) / sizeof(*columns)};
    for (size_t i = 0; i < a->n; i++) {
        const struct binding *b = &a->v[i];
        table_row(&t);
        table_cell(&t, OUT_PLAIN, "%s", type_name(b->target.type));
        table_cell(&t, OUT_PLAIN, "%s", kshell_text(a->k, b->target.name));
        table_cell(&t, OUT_PLAIN, "%s", pattern_name(b->target.pattern));
        table_cell(&t, OUT_PLAIN, "%s", kshell_text(a->k, b->acl.principal));
        table_cell(&t, b->acl.permission == KACL_DENY ? OUT_RED : OUT_PLAIN, "%s",
                   permission_name(b->acl.permission));
        table_cell(&t, OUT_PLAIN, "%s", operation_name(b->acl.operation));
        table_cell(&t, OUT_PLAIN, "%s", kshell_text(a->k, b->acl.host));
    }
    kshell_table(a->k, &t);
}

static void print(const struct acls *a, const char *verb)
{
    if (a->k->out.json) {
        print_json(a);
    } else if (a->n) {
        print_table(a);
    }
    if (!a->k->out.json && verb) {
        out_printf(&a->k->out, "%s %zu ACL%s\n", verb, a->n, a->n == 1 ? "" : "s");
    }
}

// Reports the changes that have failed, each cause once in a row, and removes them from the list.
static int drop_failed(struct acls *a)
{
    int code = CLI_OK;
    size_t n = 0;
    struct binding said = {0};
    for (size_t i = 0; i < a->n; i++) {
        const struct binding b = a->v[i];
        if (!b.code) {
            a->v[n++] = b;
        } else if (b.code != said.code || kname_compare(b.message, said.message) != 0) {
            const char *kind =
                b.code == KERR_SECURITY_DISABLED ? "the cluster" : "a change of ACLs";
            code = kshell_check(a->k, b.code, b.message, kind, SLICE_NULL);
            said = b;
        }
    }
    a->n = n;
    return code;
}

static int finish(struct acls *a, int code)
{
    mem_free(a->targets);
    mem_free(a->v);
    return code;
}

// ---- list

// An option that is not given matches everything.
static bool is_named(struct kshell *k, const char *option, struct slice value,
                     struct slice (*complete)(struct kshell *k, const char *text))
{
    const char *text;
    for (size_t i = 0; (text = kshell_option_at(k, option, i)); i++) {
        if (slice_eq_str(value, text) || slice_eq(value, complete(k, text))) {
            return true;
        }
    }
    return !kshell_has(k, option);
}

static bool names_permission(const struct kshell *k, int8_t p)
{
    return kshell_has(k, permissions[p].principal) || kshell_has(k, permissions[p].host);
}

static bool matches(const struct acls *a, int8_t type, const struct kacl *acl)
{
    struct kshell *k = a->k;
    int8_t p = acl->permission;
    unsigned operation =
        acl->operation >= 0 && acl->operation < KACL_OPERATIONS ? 1U << acl->operation : 0;
    if ((a->operations || has_role(k)) && !(operations_for(a, type) & operation)) {
        return false;
    }
    if (names_permission(k, KACL_ALLOW) || names_permission(k, KACL_DENY)) {
        if ((p != KACL_ALLOW && p != KACL_DENY) || !names_permission(k, p) ||
            !is_named(k, permissions[p].principal, acl->principal, principal_of) ||
            !is_named(k, permissions[p].host, acl->host, host_of)) {
            return false;
        }
    } else if (has_role(k) && p != KACL_ALLOW) {
        return false; // a role consists of rights, and to delete a denial would grant one
    }
    return is_named(k, "principal", acl->principal, principal_of);
}

static int find_at(struct acls *a, const struct kacl_target *at)
{
    struct describe_acls_request q = {.resource_type_filter = at->type,
                                      .resource_name_filter = at->name,
                                      .pattern_type_filter = at->pattern,
                                      .operation = KACL_ANY,
                                      .permission_type = KACL_ANY};
    struct describe_acls_request *kept =
        memcpy(KSHELL_NEW(a->k, describe_acls_request), &q, sizeof(q));
    int code;
    const struct describe_acls_response *r =
        kshell_call(a->k, kto_any(), KAPI_describe_acls, kept, &code);
    if (!r) {
        return code;
    }
    for (int32_t i = 0; i < r->resources_n; i++) {
        const struct describe_acls_response_resource *x = &r->resources[i];
        for (int32_t j = 0; j < x->acls_n; j++) {
            struct kacl acl = {x->acls[j].principal, x->acls[j].host, x->acls[j].operation,
                               x->acls[j].permission_type};
            if (matches(a, x->resource_type, &acl)) {
                add(a, (struct kacl_target){x->resource_type, x->pattern_type, x->resource_name},
                    acl);
            }
        }
    }
    if (r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) { // the usual advice is this command
        return kshell_refuse(a->k, "this user is not allowed to list ACLs, which needs Describe on "
                                   "the cluster");
    }
    const char *kind = r->error_code == KERR_SECURITY_DISABLED ? "the cluster" : "listing ACLs";
    return kshell_check(a->k, r->error_code, r->error_message, kind, SLICE_NULL);
}

static int find(struct acls *a)
{
    int code = CLI_OK;
    for (size_t i = 0; i < a->targets_n && !code; i++) {
        code = find_at(a, &a->targets[i]);
    }
    sort(a);
    return code;
}

int kcmd_acl_list(struct kshell *k)
{
    struct acls a = {.k = k};
    int code = read_options(&a, KACL_ANY);
    code = code ? code : find(&a);
    if (!code) {
        print(&a, NULL);
    }
    if (!code && !a.n && !k->out.json) {
        out_note(&k->out, "no ACL matches");
    }
    return finish(&a, code);
}

// ---- create

static void add_entries(struct acls *a, struct kacl_target target, int8_t operation)
{
    const char *principal, *host;
    for (int8_t p = KACL_DENY; p <= (int8_t)KACL_ALLOW; p++) {
        for (size_t i = 0; (principal = kshell_option_at(a->k, permissions[p].principal, i)); i++) {
            for (size_t j = 0; (host = kshell_option_at(a->k, permissions[p].host, j)) || !j; j++) {
                add(a, target,
                    (struct kacl){principal_of(a->k, principal), host_of(a->k, host ? host : "*"),
                                  operation, p});
            }
        }
    }
}

// A broker stores any text as the host, so a denial could be without effect.
static int check_hosts(struct kshell *k, const char *option)
{
    const char *host;
    for (size_t i = 0; (host = kshell_option_at(k, option, i)); i++) {
        uint8_t ip[16];
        const char *address = arena_fmt(&k->mem, "%.*s", (int)strcspn(host, "/%"), host);
        if (strcmp(host, "*") != 0 && inet_pton(AF_INET, address, ip) != 1 &&
            inet_pton(AF_INET6, address, ip) != 1) {
            return kshell_usage(k, "--%s is one IP address or '*'; brokers look up no names",
                                option);
        }
        if (strchr(host, '/')) {
            out_note(&k->out, "%s matches no client, except in Apache Kafka 4.4 or later",
                     kshell_text(k, slice_str(host)));
        }
    }
    return CLI_OK;
}

static int check_creation(const struct acls *a)
{
    struct kshell *k = a->k;
    const char *wrong = NULL;
    if (!a->has_resource) {
        wrong = "name a resource, for example with --topic, --group or --cluster";
    } else if (a->pattern < KACL_LITERAL) {
        wrong = "the pattern type of a new ACL is literal or prefixed";
    } else if (!kshell_has(k, "allow-principal") && !kshell_has(k, "deny-principal")) {
        wrong = "name a user with --allow-principal or --deny-principal";
    } else if ((kshell_has(k, "allow-host") && !kshell_has(k, "allow-principal")) ||
               (kshell_has(k, "deny-host") && !kshell_has(k, "deny-principal"))) {
        wrong = "--allow-host needs --allow-principal, and --deny-host needs --deny-principal";
    } else if (!a->operations && !has_role(k)) {
        wrong = "name the operations with --operation, --producer or --consumer";
    } else if (has_role(k) && (!kshell_has(k, "topic") || kshell_has(k, "deny-principal"))) {
        wrong = "--producer and --consumer need --topic, and can only allow";
    } else if (kshell_has(k, "consumer") && !kshell_has(k, "group")) {
        wrong = "--consumer needs --group";
    }
    return wrong ? kshell_usage(k, "%s", wrong) : CLI_OK;
}

static int plan_creation(struct acls *a)
{
    for (const struct kacl_target *t = a->targets; t < a->targets + a->targets_n; t++) {
        unsigned wanted = operations_for(a, t->type), possible = types[t->type].operations;
        if (!wanted || wanted & ~(possible | OP(ALL))) {
            return kshell_usage(a->k, "the operations for --%s are %s", type_name(t->type),
                                names_of(a->k, possible));
        }
        if (t->name.p[t->name.n - 1] == '*' && (t->name.n > 1 || t->pattern == KACL_PREFIXED)) {
            out_note(&a->k->out,
                     "the * in %s is an ordinary character; for a prefix, leave it out and add "
                     "--resource-pattern-type prefixed",
                     kshell_text(a->k, t->name));
        }
        for (int8_t op = KACL_ALL; op < (int8_t)KACL_OPERATIONS; op++) {
            if (wanted & 1U << op) {
                add_entries(a, *t, op);
            }
        }
    }
    sort(a);
    return CLI_OK;
}

static int create(struct acls *a)
{
    struct create_acls_request *q = KSHELL_NEW(a->k, create_acls_request);
    q->creations = KSHELL_ARRAY(a->k, create_acls_request_creation, (int32_t)a->n);
    for (const struct binding *b = a->v; b < a->v + a->n; b++) {
        q->creations[q->creations_n++] = (struct create_acls_request_creation){
            b->target.type, b->target.name,   b->target.pattern, b->acl.principal,
            b->acl.host,    b->acl.operation, b->acl.permission};
    }
    int code;
    const struct create_acls_response *r = kshell_call(a->k, kto_any(), KAPI_create_acls, q, &code);
    if (!r) {
        return code;
    }
    for (int32_t i = 0; i < q->creations_n; i++) {
        a->v[i].code = i < r->results_n ? r->results[i].error_code : KERR_UNKNOWN_SERVER_ERROR;
        a->v[i].message = i < r->results_n ? r->results[i].error_message : SLICE_NULL;
    }
    code = drop_failed(a);
    if (a->n) {
        print(a, "created");
    }
    return code;
}

int kcmd_acl_create(struct kshell *k)
{
    struct acls a = {.k = k};
    int code = read_options(&a, KACL_LITERAL);
    code = code ? code : check_creation(&a);
    code = code ? code : check_hosts(k, "allow-host");
    code = code ? code : check_hosts(k, "deny-host");
    code = code ? code : plan_creation(&a);
    if (!code && kshell_has(k, "dry-run")) {
        print(&a, "would create");
        return finish(&a, CLI_OK);
    }
    return finish(&a, code ? code : create(&a));
}

// ---- delete

static int delete_found(struct acls *a)
{
    enum { FILTERS_MAX = 5000 }; // of a request; Kafka's controller takes 10,000 changes at a time
    int code = CLI_OK;
    size_t done = 0;
    while (done < a->n && !code) {
        struct delete_acls_request *q = KSHELL_NEW(a->k, delete_acls_request);
        q->filters_n = (int32_t)(a->n - done < FILTERS_MAX ? a->n - done : FILTERS_MAX);
        q->filters = KSHELL_ARRAY(a->k, delete_acls_request_filter, q->filters_n);
        for (int32_t i = 0; i < q->filters_n; i++) {
            const struct binding *b = &a->v[done + (size_t)i];
            q->filters[i] = (struct delete_acls_request_filter){
                b->target.type, b->target.name,   b->target.pattern, b->acl.principal,
                b->acl.host,    b->acl.operation, b->acl.permission};
        }
        const struct delete_acls_response *r =
            kshell_call(a->k, kto_any(), KAPI_delete_acls, q, &code);
        for (int32_t i = 0; r && i < q->filters_n; i++) {
            struct binding *b = &a->v[done++];
            const struct delete_acls_response_filter_result *x =
                i < r->filter_results_n ? &r->filter_results[i] : NULL;
            b->code = x ? x->error_code : KERR_UNKNOWN_SERVER_ERROR;
            b->message = x ? x->error_message : SLICE_NULL;
            if (x && !b->code && x->matching_acls_n > 0) {
                b->code = x->matching_acls[0].error_code;
                b->message = x->matching_acls[0].error_message;
            }
        }
    }
    a->n = done;
    int refused = drop_failed(a);
    return code ? code : refused;
}

int kcmd_acl_delete(struct kshell *k)
{
    struct acls a = {.k = k};
    int code = read_options(&a, KACL_LITERAL);
    if (!code && !a.has_resource && !kshell_has(k, "principal") &&
        !names_permission(k, KACL_ALLOW) && !names_permission(k, KACL_DENY)) {
        code = kshell_usage(k, "name a resource or a principal");
    }
    code = code ? code : find(&a);
    if (!code && !a.n) {
        code = kshell_refuse(
            k, "no ACL matches; `reeve kafka acl list` also shows those with prefixes");
    }
    if (code || kshell_has(k, "dry-run")) {
        if (!code) {
            print(&a, "would delete");
        }
        return finish(&a, code);
    }
    bool shows_first = !kshell_has(k, "yes") && !k->out.json;
    if (shows_first) {
        print_table(&a);
    }
    code = kshell_confirm(k, "Delete %zu ACL%s?", a.n, a.n == 1 ? "" : "s");
    if (code) {
        return finish(&a, code);
    }
    code = delete_found(&a);
    if (a.n && shows_first) {
        out_printf(&k->out, "deleted %zu ACL%s\n", a.n, a.n == 1 ? "" : "s");
    } else if (a.n) {
        print(&a, "deleted");
    }
    return finish(&a, code);
}

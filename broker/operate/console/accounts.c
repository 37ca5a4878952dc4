// SPDX-License-Identifier: Apache-2.0
//
// A change first reads the present state. If lockout.h warns of it, the response has the warnings,
// and nothing changes until the page repeats the request with confirmed=1.
#include "broker/operate/console/accounts.h"

#include <stdlib.h>

#include "broker/operate/console/lockout.h"
#include "broker/operate/console/parts.h"
#include "broker/operate/manage/users.h"
#include "broker/outbound/client/job.h"

enum { CHANGED_ACLS_MAX = 32 }; // A dialog removes and adds at most each operation.

#define NEW(t, type) KMANAGE_ARRAY(t, struct type, 1)

static struct klockout lockout_of(struct kweb_request *x)
{
    return (struct klockout){
        .auth = x->console->auth, .author = kweb_principal(x), .mem = &x->task.mem};
}

static void put_warnings(struct ktask *t, const char *const *v, size_t n)
{
    struct json *j = kweb_json(t);
    json_begin_object(j, NULL);
    json_begin_array(j, "warnings");
    for (size_t i = 0; i < n; i++) {
        json_text(j, NULL, slice_str(v[i]));
    }
    json_array_end(j);
    json_object_end(j);
}

// Warnings tell who the brokers are, so only a user who may make the change gets them.
static bool may_go_on(struct kweb_request *x, const struct klockout *l)
{
    bool is_held = kweb_authorize(x, KACL_ALTER) && l->n && !kweb_number(x, "confirmed", 0, 0, 1);
    if (is_held) {
        put_warnings(&x->task, l->warnings, l->n);
    }
    return !is_held && !x->task.failure.code;
}

static const char *text_of(struct ktask *t, const char *name, struct slice text, size_t max)
{
    if (!text.n || text.n > max || memchr(text.p, 0, text.n)) {
        ktask_fail(t, KERR_INVALID_REQUEST, "%s must be a text of 1 to %zu bytes", name, max);
        return "";
    }
    return arena_fmt(&t->mem, "%.*s", SLICE_ARG(text));
}

// ---- users

static void put_users(struct ktask *t)
{
    const struct kmanage_users *op = kweb_result(t);
    if (op) {
        kmanage_users_json(kweb_json(t), op);
    }
}

void kconsole_get_users(struct kweb_request *x)
{
    struct kmanage_users *op = NEW(&x->task, kmanage_users);
    if (kweb_start(x, &op->task, put_users)) {
        kmanage_users_begin(op);
    }
}

enum user_verb { CREATE, SET_PASSWORD, DELETE };

struct user_edit {
    struct kjob job; // first; it salts the password
    enum user_verb verb;
    const char *name, *text;
    struct kmanage_password password;
    struct kmanage_users found;
    struct kmanage_user_change change;
};

static void put_user_changed(struct ktask *t)
{
    const struct kmanage_user_change *op = &((struct user_edit *)t->owner)->change;
    if (op->task.failure.code && op->changed) {
        ktask_fail(t, op->task.failure.code, "this is done only for %s: %s",
                   kmanage_mechanism_name(KMANAGE_SHA_256), op->task.failure.text);
    } else if (kweb_result(t)) {
        put_warnings(t, NULL, 0);
    }
}

static void change_user(struct ktask *t)
{
    struct user_edit *e = t->owner;
    if (kweb_start((struct kweb_request *)t, &e->change.task, put_user_changed)) {
        kmanage_user_change_begin(&e->change);
    }
}

static void salt(struct kjob *j)
{
    struct user_edit *e = (struct user_edit *)j;
    kmanage_password_salt(&e->password, slice_str(e->text));
}

static void forget_password(struct kjob *j)
{
    ((struct user_edit *)j)->password = (struct kmanage_password){0};
}

// A new password is as hard to guess from its keys as the old one.
static int32_t iterations_of(const struct describe_user_scram_credentials_response *r)
{
    int32_t n = SCRAM_ITERATIONS_MIN;
    for (int32_t i = 0; r->results_n && i < r->results->credential_infos_n; i++) {
        int32_t had = r->results->credential_infos[i].iterations;
        n = had > n ? had : n;
    }
    return n < SCRAM_ITERATIONS_MAX ? n : SCRAM_ITERATIONS_MAX;
}

static void begin_salting(struct kweb_request *x, struct user_edit *e)
{
    _Static_assert((int)KMANAGE_SALT_BYTES == (int)KCONSOLE_SECRET_BYTES, "two sizes");
    for (int m = KMANAGE_SHA_256; m < KMANAGE_MECHANISMS; m++) {
        kconsole_make_secret(&x->console->logins, e->password.salts[m]);
    }
    e->password.iterations = iterations_of(e->found.response);
    e->change.password = &e->password;
    e->job = (struct kjob){.run = salt, .fini = forget_password};
    kjob_init(&e->job, &x->task);
    kjob_begin(&e->job);
}

static void on_user_found(struct ktask *t)
{
    struct kweb_request *x = (struct kweb_request *)t;
    struct user_edit *e = t->owner;
    struct klockout l = lockout_of(x);
    unsigned present = 0;
    if (!kweb_result(t)) {
        return;
    }
    struct kfailure f = kmanage_user_mechanisms(&e->found, &present);
    if (!kmanage_pass(t, &f)) {
        return;
    }
    if (e->verb == CREATE && present) {
        ktask_fail(t, KERR_DUPLICATE_RESOURCE, "user %s exists already", e->name);
    } else if (e->verb != CREATE && !present) {
        kmanage_check(t, KERR_RESOURCE_NOT_FOUND, SLICE_NULL, "user", e->change.name);
    } else if (present) {
        klockout_check_user(&l, e->name, e->verb == DELETE);
    }
    if (!may_go_on(x, &l)) {
        return;
    }
    e->change.mechanisms = present ? present : KMANAGE_BOTH_MECHANISMS;
    if (e->verb != DELETE) {
        begin_salting(x, e);
    }
    ktask_then(t, change_user);
}

static void edit_user(struct kweb_request *x, enum user_verb verb)
{
    struct ktask *t = &x->task;
    struct user_edit *e = t->owner = NEW(t, user_edit);
    e->verb = verb;
    e->name = text_of(t, "user", kweb_text(x, "user"),
                      verb == CREATE ? KCONSOLE_LOGIN_TEXT_MAX : INT16_MAX);
    if (verb != DELETE) {
        e->text = text_of(t, "password", kweb_text(x, "password"), KCONSOLE_LOGIN_TEXT_MAX);
    }
    e->change.name = slice_str(e->name);
    e->found = (struct kmanage_users){.names = &e->change.name, .names_n = 1};
    if (kweb_start(x, &e->found.task, on_user_found)) {
        kmanage_users_begin(&e->found);
    }
}

void kconsole_create_user(struct kweb_request *x)
{
    edit_user(x, CREATE);
}

void kconsole_set_password(struct kweb_request *x)
{
    edit_user(x, SET_PASSWORD);
}

void kconsole_delete_user(struct kweb_request *x)
{
    edit_user(x, DELETE);
}

// ---- ACLs

static void list_acls(struct kweb_request *x, void (*next)(struct ktask *t))
{
    static const struct kacl_target all = {.type = KACL_ANY, .pattern = KACL_ANY};
    struct kmanage_acls *op = NEW(&x->task, kmanage_acls);
    op->filters = &all;
    op->filters_n = 1;
    if (kweb_start(x, &op->task, next)) {
        kmanage_acls_begin(op);
    }
}

static void put_acls(struct ktask *t)
{
    const struct kmanage_acls *op = kweb_result(t);
    if (op) {
        kmanage_acls_json(kweb_json(t), op->v, op->n);
    }
}

void kconsole_get_acls(struct kweb_request *x)
{
    list_acls(x, put_acls);
}

struct acl_edit {
    struct kmanage_acl_change add, remove;
};

static const struct kfailure *failure_of(const struct kmanage_acl_change *op)
{
    for (size_t i = 0; i < op->done; i++) {
        if (op->v[i].failure.code) {
            return &op->v[i].failure;
        }
    }
    return &op->task.failure;
}

static void on_removed(struct ktask *t)
{
    const struct acl_edit *e = t->owner;
    const struct kfailure *f = failure_of(&e->remove);
    if (f->code && e->add.n) {
        ktask_fail(t, KERR_UNKNOWN_SERVER_ERROR,
                   "the new ACLs are added, but the old ones may remain: %s", f->text);
    } else if (kmanage_pass(t, f)) {
        put_warnings(t, NULL, 0);
    }
}

// The old ACLs go last, so that a client which both allow is never refused.
static void on_added(struct ktask *t)
{
    struct acl_edit *e = t->owner;
    kmanage_pass(t, failure_of(&e->add));
    if (kweb_start((struct kweb_request *)t, &e->remove.task, on_removed)) {
        kmanage_delete_acls_begin(&e->remove);
    }
}

static bool has_acl(const struct kmanage_acl *v, size_t n, const struct kmanage_acl *a)
{
    return n && bsearch(a, v, n, sizeof(*v), kmanage_acl_compare);
}

static void on_acls_found(struct ktask *t)
{
    struct kweb_request *x = (struct kweb_request *)t;
    const struct kmanage_acls *found = kweb_result(t);
    struct acl_edit *e = t->owner;
    struct klockout l = lockout_of(x);
    if (!found) {
        return;
    }
    size_t n = 0;
    for (const struct kmanage_acl *a = e->remove.v; a < e->remove.v + e->remove.n; a++) {
        if (!has_acl(found->v, found->n, a)) {
            ktask_fail(t, KERR_RESOURCE_NOT_FOUND,
                       "one of these ACLs does not exist any more; nothing is changed");
        } else if (!has_acl(e->add.v, e->add.n, a)) {
            e->remove.v[n++] = *a;
        }
    }
    e->remove.n = n;
    klockout_check_acls(
        &l, &(struct klockout_acls){found->v, e->add.v, e->remove.v, found->n, e->add.n, n});
    if (may_go_on(x, &l) && kweb_start(x, &e->add.task, on_added)) {
        kmanage_create_acls_begin(&e->add);
    }
}

// `end` is behind the last number.
static int8_t read_word(struct ktask *t, const char *word, const char *(*name)(int8_t), int first,
                        int end)
{
    for (int i = first; i < end; i++) {
        if (strcmp(word, name((int8_t)i)) == 0) {
            return (int8_t)i;
        }
    }
    ktask_fail(t, KERR_INVALID_REQUEST, "an ACL cannot have \"%.40s\" there", word);
    return (int8_t)first;
}

enum { VERB, TYPE, PATTERN, NAME, PRINCIPAL, HOST, OPERATION, PERMISSION, FIELDS };

// A new ACL is completed as in the shell, and refused if it could never match.
static void complete(struct ktask *t, struct kmanage_acl *a, const char *const f[FIELDS])
{
    struct slice who = a->acl.principal = kmanage_acl_principal(&t->mem, f[PRINCIPAL]);
    a->acl.host = kmanage_acl_host(&t->mem, f[HOST]);
    if (a->target.type == KACL_USER && strcmp(f[NAME], "*") != 0) {
        a->target.name = kmanage_acl_principal(&t->mem, f[NAME]);
    }
    const char *star = strchr(f[NAME], '*'), *wrong = NULL;
    if (!kacl_group_of(who).n &&
        (!slice_has_prefix(who, SLICE_LIT("User:")) || slice_eq_str(who, "User:"))) {
        wrong = "a principal is a name, User:name, Group:name, or * for all";
    } else if (!kmanage_acl_is_host(&t->mem, f[HOST])) {
        wrong = "the host is an IP address or *; brokers look up no names";
    } else if (strchr(f[HOST], '/') &&
               !kauthorizer_is_standard(((struct kweb_request *)t)->console->auth)) {
        wrong = "only the StandardAuthorizer knows ranges of addresses";
    } else if (!(kmanage_acl_operations(a->target.type) & 1U << a->acl.operation)) {
        wrong = "this type of resource has no such operation";
    } else if (star && (a->target.name.n > 1 || a->target.pattern == KACL_PREFIXED)) {
        wrong = "a * stands for all only as the whole name; for a prefix, leave it out";
    }
    if (wrong) {
        ktask_fail(t, KERR_INVALID_REQUEST, "%s", wrong);
    }
}

static void read_acl(struct ktask *t, struct acl_edit *e, const char *const f[FIELDS])
{
    struct kmanage_acl a = {
        .target = {read_word(t, f[TYPE], kmanage_acl_type_name, KACL_TOPIC, KACL_RESOURCES),
                   read_word(t, f[PATTERN], kmanage_acl_pattern_name, KACL_LITERAL,
                             KACL_PREFIXED + 1),
                   slice_str(f[NAME])},
        .acl = {
            slice_str(f[PRINCIPAL]), slice_str(f[HOST]),
            read_word(t, f[OPERATION], kmanage_acl_operation_name, KACL_ALL, KACL_OPERATIONS),
            read_word(t, f[PERMISSION], kmanage_acl_permission_name, KACL_DENY, KACL_ALLOW + 1)}};
    if (strcmp(f[VERB], "add") == 0) {
        complete(t, &a, f);
        e->add.v[e->add.n++] = a;
    } else if (strcmp(f[VERB], "remove") == 0) {
        e->remove.v[e->remove.n++] = a;
    } else {
        ktask_fail(t, KERR_INVALID_REQUEST, "verb must be add or remove");
    }
}

void kconsole_change_acls(struct kweb_request *x)
{
    static const char *const names[FIELDS] = {"verb",          "resource_type", "pattern_type",
                                              "resource_name", "principal",     "host",
                                              "operation",     "permission"};
    struct ktask *t = &x->task;
    const struct slice *values[FIELDS];
    int32_t n[FIELDS];
    for (int k = 0; k < FIELDS; k++) {
        values[k] = kweb_texts(x, names[k], &n[k]);
        if (!n[k] || n[k] != n[0] || n[k] > CHANGED_ACLS_MAX) {
            ktask_fail(t, KERR_INVALID_REQUEST, "each of 1 to %d ACLs needs its %s",
                       CHANGED_ACLS_MAX, names[k]);
            return;
        }
    }
    struct acl_edit *e = t->owner = NEW(t, acl_edit);
    e->add.v = KMANAGE_ARRAY(t, struct kmanage_acl, n[0]);
    e->remove.v = KMANAGE_ARRAY(t, struct kmanage_acl, n[0]);
    for (int32_t i = 0; i < n[0]; i++) {
        const char *f[FIELDS];
        for (int k = 0; k < FIELDS; k++) {
            f[k] = text_of(t, names[k], values[k][i], INT16_MAX - strlen("User:"));
        }
        read_acl(t, e, f);
    }
    e->add.n = kmanage_acls_sort(e->add.v, e->add.n);
    list_acls(x, on_acls_found);
}

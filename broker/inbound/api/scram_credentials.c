// SPDX-License-Identifier: Apache-2.0
//
// DescribeUserScramCredentials and AlterUserScramCredentials: the credentials for SASL/SCRAM, which
// are stored in the cluster in Kafka's format.
#include <stdlib.h>

#include "broker/auth/scram.h"
#include "broker/inbound/api/handlers.h"

enum { MECHANISMS = 2 }; // their numbers on the wire begin at 1

static const char *const keys[MECHANISMS] = {"SCRAM-SHA-256", "SCRAM-SHA-512"};

static const char *key_of(int8_t mechanism) // NULL: there is no such mechanism
{
    return mechanism >= 1 && mechanism <= MECHANISMS ? keys[mechanism - 1] : NULL;
}

static const struct kentity *find_user(const struct khandlers *h, struct slice user) // or NULL
{
    struct arena mem = {0};
    const struct kentity *e =
        user.n <= KLIMIT_STORED_NAME_BYTES
            ? kentities_get(&h->meta->entities, kentity_path(&user, NULL, &mem))
            : NULL;
    arena_fini(&mem);
    return e;
}

// ---- DescribeUserScramCredentials

// The number behind "iterations=" in a stored credential.
static int32_t iterations_of(struct slice value, struct arena *mem)
{
    const char *text = arena_fmt(mem, "%.*s", SLICE_ARG(value));
    const char *at = strstr(text, "iterations=");
    return at ? (int32_t)strtol(at + strlen("iterations="), NULL, 10) : 0;
}

// Returns false if the user has no credential.
static bool put_user(struct krequest *r, const struct kentity *e, struct slice user,
                     struct describe_user_scram_credentials_response_result *to)
{
    to->user = user;
    to->credential_infos = krequest_make(
        r, &kmsg_describe_user_scram_credentials_response_result_credential_info, MECHANISMS);
    for (int i = 0; i < MECHANISMS; i++) {
        struct slice value = kentity_value(e, keys[i]);
        if (value.p) {
            to->credential_infos[to->credential_infos_n++] =
                (struct describe_user_scram_credentials_response_result_credential_info){
                    (int8_t)(i + 1), iterations_of(value, &r->mem)};
        }
    }
    return to->credential_infos_n > 0;
}

static void put_all(struct khandlers *h, struct krequest *r,
                    struct describe_user_scram_credentials_response *out)
{
    out->results = krequest_make(r, &kmsg_describe_user_scram_credentials_response_result,
                                 (int32_t)h->meta->entities.table.n);
    for (const struct kentity **e = kentities_sorted(&h->meta->entities, &r->mem); *e; e++) {
        struct slice path = (*e)->image->name, name = slice_skip(path, strlen("users/"));
        bool is_user = path.n > strlen("users/") && memcmp(path.p, "users/", 6) == 0 &&
                       !memchr(name.p, '/', name.n);
        struct slice user = is_user ? kentity_decode(name, &r->mem) : SLICE_NULL;
        out->results_n += user.p && put_user(r, *e, user, &out->results[out->results_n]);
    }
}

static void put_named(struct khandlers *h, struct krequest *r,
                      struct describe_user_scram_credentials_response *out)
{
    const struct describe_user_scram_credentials_request *q = r->msg;
    struct kpending *names = kpending_of(r, q->users_n, NULL); // only to find duplicates
    for (int32_t i = 0; i < q->users_n; i++) {
        names->items[i].name = q->users[i].name;
    }
    kpending_find_duplicates(names);
    out->results =
        krequest_make(r, &kmsg_describe_user_scram_credentials_response_result, q->users_n);
    for (const struct kpending_item *i = names->items; i < names->items + q->users_n; i++) {
        if (i->first) {
            continue;
        }
        struct describe_user_scram_credentials_response_result *to =
            &out->results[out->results_n++];
        const char *why = NULL;
        if (i->is_duplicate) {
            to->user = i->name;
            to->error_code = KERR_DUPLICATE_RESOURCE;
            why = "Cannot describe SCRAM credentials for the same user twice in a single request";
        } else if (!put_user(r, find_user(h, i->name), i->name, to)) {
            to->error_code = KERR_RESOURCE_NOT_FOUND;
            why = "Attempt to describe a user credential that does not exist";
        }
        if (why) {
            int shown = i->name.n <= KLIMIT_STORED_NAME_BYTES ? (int)i->name.n : 0;
            to->error_message = slice_str(arena_fmt(&r->mem, "%s: %.*s", why, shown, i->name.p));
        }
    }
}

void kserve_describe_user_scram_credentials(struct khandlers *h, struct krequest *r)
{
    const struct describe_user_scram_credentials_request *q = r->msg;
    struct describe_user_scram_credentials_response *out =
        krequest_make(r, &kmsg_describe_user_scram_credentials_response, 1);
    if (q->users_n > KLIMIT_DESCRIBED_USERS) {
        out->error_code = KERR_INVALID_REQUEST;
        out->error_message = SLICE_LIT("too many users (" KLIMIT_NAME(DESCRIBED_USERS) ")");
    } else if (q->users_n) {
        put_named(h, r, out);
    } else {
        put_all(h, r, out);
    }
    krequest_respond(r, out);
}

// ---- AlterUserScramCredentials

static struct slice make_credential(const struct alter_user_scram_credentials_request_upsertion *q,
                                    struct arena *mem)
{
    enum scram_digest digest = q->mechanism == 1 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    return slice_str(scram_keys_make(digest, q->salted_password, q->salt, q->iterations, mem));
}

// One change of a credential. The changes for one user are applied together, or not at all.
struct change {
    struct slice user;
    int8_t mechanism;
    const struct alter_user_scram_credentials_request_upsertion *set; // NULL: delete
    struct change *next;                                              // for the same user
};

struct user {
    struct kname name; // first
    struct change *first, *last;
};

static int16_t check(const struct khandlers *h, const struct change *w, const char **why)
{
    const char *key = key_of(w->mechanism);
    *why = "Username must not be empty";
    if (!w->user.n) {
        return KERR_UNACCEPTABLE_CREDENTIAL;
    }
    *why = "the name or the salt is too long (" KLIMIT_NAME(STORED_NAME_BYTES) ")";
    if (w->set &&
        (w->user.n > KLIMIT_STORED_NAME_BYTES || w->set->salt.n > KLIMIT_STORED_NAME_BYTES)) {
        return KERR_UNACCEPTABLE_CREDENTIAL;
    }
    *why = "Unknown SCRAM mechanism";
    if (!key) {
        return KERR_UNSUPPORTED_SASL_MECHANISM;
    }
    if (w->set &&
        (w->set->iterations < SCRAM_ITERATIONS_MIN || w->set->iterations > SCRAM_ITERATIONS_MAX)) {
        *why = w->set->iterations < SCRAM_ITERATIONS_MIN ? "Too few iterations"
                                                         : "Too many iterations";
        return KERR_UNACCEPTABLE_CREDENTIAL;
    }
    *why = "the password must not be empty";
    if (w->set && !w->set->salted_password.n) {
        return KERR_UNACCEPTABLE_CREDENTIAL;
    }
    *why = "this user has no such password";
    return w->set || kentity_value(find_user(h, w->user), key).p ? KERR_NONE
                                                                 : KERR_RESOURCE_NOT_FOUND;
}

static void change_user(struct kpending *op, int32_t index)
{
    struct kpending_item *item = &op->items[index];
    if (item->done) {
        return;
    }
    const struct khandlers *h = krequest_of(op->owner)->handlers;
    const struct user *users = op->context;
    struct arena *mem = op->mem;
    struct kcluster_setting changes[MECHANISMS];
    int32_t changes_n = 0;
    bool seen[MECHANISMS + 1] = {false};
    for (const struct change *w = users[index].first; w; w = w->next) {
        const char *why;
        int16_t error = check(h, w, &why);
        if (key_of(w->mechanism) && seen[w->mechanism]) {
            error = KERR_DUPLICATE_RESOURCE;
            why = "the request names this user and mechanism twice";
        }
        if (error) {
            kpending_refuse(op, item, error, "%s", why);
            return;
        }
        seen[w->mechanism] = true;
        changes[changes_n++] = (struct kcluster_setting){
            slice_str(key_of(w->mechanism)), w->set ? make_credential(w->set, mem) : SLICE_NULL};
    }
    kpending_alter_entity(item, item->name, changes, changes_n);
}

static void finish_alter(struct kpending *op)
{
    struct krequest *r = op->owner;
    const struct user *users = op->context; // one for each item
    struct alter_user_scram_credentials_response *to =
        krequest_make(r, &kmsg_alter_user_scram_credentials_response, 1);
    KLIST_MAKE(r, to->results, alter_user_scram_credentials_response_result, op->items_n);
    for (int32_t i = 0; i < op->items_n; i++) {
        to->results[i].user = users[i].name.name;
        to->results[i].error_code = op->items[i].error;
        to->results[i].error_message = op->items[i].text;
    }
    krequest_respond(r, to);
}

static struct change *gather(struct krequest *r, int32_t *n)
{
    const struct alter_user_scram_credentials_request *q = r->msg;
    struct change *all =
        arena_zalloc(&r->mem, (size_t)(q->deletions_n + q->upsertions_n + 1) * sizeof(*all));
    *n = 0;
    for (int32_t i = 0; i < q->deletions_n; i++) {
        all[(*n)++] = (struct change){q->deletions[i].name, q->deletions[i].mechanism, NULL, NULL};
    }
    for (int32_t i = 0; i < q->upsertions_n; i++) {
        const struct alter_user_scram_credentials_request_upsertion *u = &q->upsertions[i];
        all[(*n)++] = (struct change){u->name, u->mechanism, u, NULL};
    }
    return all;
}

void kserve_alter_user_scram_credentials(struct khandlers *h, struct krequest *r)
{
    int32_t n;
    struct change *all = gather(r, &n);
    struct kpending *op = kpending_of(r, n, finish_alter);
    struct user *users = arena_alloc(&r->mem, (size_t)(n + 1) * sizeof(*users));
    op->context = users;
    op->begin = change_user;
    op->items_n = 0;
    struct knames table;
    knames_init(&table, h->env->seed);
    for (struct change *w = all; w < all + n; w++) {
        struct user *u = (struct user *)knames_get(&table, w->user);
        if (u) {
            u->last->next = w;
            u->last = w;
            continue;
        }
        users[op->items_n] = (struct user){{.name = w->user}, w, w};
        knames_put(&table, &users[op->items_n].name);
        bool fits = w->user.n <= KLIMIT_STORED_NAME_BYTES; // check() refuses the others
        op->items[op->items_n++].name = fits ? kentity_path(&w->user, NULL, &r->mem) : SLICE_NULL;
    }
    knames_fini(&table);
    kpending_limit_entities(op);
    kpending_serve(op, KPENDING_TIMEOUT_MS);
}

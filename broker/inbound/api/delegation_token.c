// SPDX-License-Identifier: Apache-2.0
//
// CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken and DescribeDelegationToken.
// Kafka: KafkaApis and DelegationTokenControlManager.
//
// The responses have no messages, so the log explains what an error code does not.
#include "base/log_rate.h"
#include "base/slice_text.h"
#include "broker/auth/auth.h"
#include "broker/inbound/api/forwarded.h"
#include "broker/inbound/net/audit.h"
#include "broker/inbound/net/net.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/changes/token_changes.h"

static const struct slice user_type = SLICE_LIT("User");

// ---- all requests

// A token needs a login with other means, or it could extend its own life.
static bool may_ask(const struct krequest *r)
{
    return r->conn && r->conn->login.user && !r->conn->login.is_by_token;
}

static struct slice principal_of(struct slice type, struct slice name, struct arena *mem)
{
    struct buf text = {0};
    buf_put_slice(&text, type);
    buf_put_u8(&text, ':');
    buf_put_slice(&text, name);
    struct slice principal = arena_copy(mem, buf_slice(&text));
    buf_fini(&text);
    return principal;
}

static struct slice caller_of(struct krequest *r)
{
    return principal_of(user_type, slice_str(krequest_user(r)), &r->mem);
}

static void split(struct slice principal, struct slice *type, struct slice *name)
{
    *name = principal;
    *type = slice_cut(name, ':');
}

// A period that is not positive stands for the longest.
static int64_t at_most(int64_t ms, int64_t most_ms)
{
    return ms > 0 && ms < most_ms ? ms : most_ms;
}

static struct kpending *send_change(struct krequest *r, struct kcluster_change *change,
                                    void (*finish)(struct kpending *op))
{
    struct kpending *op = kpending_of(r, 1, finish);
    op->items->name = arena_copy(&r->mem, change->topic.name);
    op->items->is_entity = true;
    op->is_limited = true; // every user may ask
    kpending_send(op->items, change);
    return op;
}

static const char *audit_time(struct krequest *r, const char *name, int64_t ms)
{
    return KAUDIT_FMT(r, "%s=%lld", name, (long long)ms);
}

// ---- CreateDelegationToken

struct creation {
    struct krequest *request;
    struct token_record token;
};

static void audit_creation(struct krequest *r, const struct token_record *t,
                           const struct create_delegation_token_response *out)
{
    struct slice id = out->token_id.n ? out->token_id : t->token_id;
    kaudit_change(r, KEVENT_token_created, "token", id, "creates the delegation token %s for %s",
                  id.n ? kaudit_text(r, id) : "(unknown)", kaudit_text(r, t->owner));
    kaudit_whole(r, NULL, audit_time(r, "expiry", out->expiry_timestamp_ms));
    kaudit_whole(r, NULL, audit_time(r, "max", out->max_timestamp_ms));
    for (int32_t i = 0; i < t->renewers_n && kaudit_has_room(r); i++) {
        kaudit_whole(r, NULL, KAUDIT_FMT(r, "renewer=%s", kaudit_text(r, t->renewers[i])));
    }
}

static void respond_created(struct creation *c, int16_t error)
{
    struct krequest *r = c->request;
    const struct token_record *t = &c->token;
    struct create_delegation_token_response *out =
        krequest_make(r, &kmsg_create_delegation_token_response, 1);
    out->error_code = error;
    split(t->owner, &out->principal_type, &out->principal_name);
    split(t->requester, &out->token_requester_principal_type, &out->token_requester_principal_name);
    out->issue_timestamp_ms = error ? -1 : t->issue_timestamp;
    out->expiry_timestamp_ms = error ? -1 : t->expiration_timestamp;
    out->max_timestamp_ms = error ? -1 : t->max_timestamp;
    if (!error) {
        out->token_id = t->token_id;
        out->hmac = kdelegation_secret(r->handlers->auth, t->token_id, &r->mem);
    }
    if (t->token_id.n) {
        audit_creation(r, t, out);
    }
    krequest_respond(r, out);
}

static void on_created(struct kpending *op)
{
    op->admin->tokens.creations--;
    respond_created(op->context, op->items->error);
}

// Only here can a broker learn whether its key is that of Kafka's controller.
static void on_created_by_kafka(void *creation, void *response)
{
    struct creation *c = creation;
    struct krequest *r = c->request;
    const struct kauth *auth = r->handlers->auth;
    const struct create_delegation_token_response *out = response;
    if (!out->error_code && kdelegation_is_on(auth) &&
        !slice_eq(out->hmac, kdelegation_secret(auth, out->token_id, &r->mem))) {
        log_some(&auth->env->log, LOG_WARN, LOG_ONE, 0,
                 "this broker refuses new delegation tokens, because its "
                 "delegation.token.secret.key is not that of the controller");
    }
    audit_creation(r, &c->token, out);
}

static struct token_record wanted_token(struct krequest *r)
{
    const struct create_delegation_token_request *q = r->msg;
    struct token_record t = {.requester = caller_of(r), .renewers_n = q->renewers_n};
    t.owner = q->owner_principal_name.n
                  ? principal_of(q->owner_principal_type, q->owner_principal_name, &r->mem)
                  : t.requester;
    t.renewers = arena_alloc(&r->mem, (size_t)(q->renewers_n + 1) * sizeof(*t.renewers));
    for (int32_t i = 0; i < q->renewers_n; i++) {
        t.renewers[i] =
            principal_of(q->renewers[i].principal_type, q->renewers[i].principal_name, &r->mem);
    }
    return t;
}

static int16_t refuse_over_limit(const struct krequest *r, const char *why)
{
    log_some(&r->net->env->log, LOG_WARN, LOG_MANY, 0, "User:%s gets no delegation token: %s",
             krequest_user(r), why);
    return KERR_POLICY_VIOLATION;
}

// Kafka accepts an owner of any type, and then logs the token in as the user of that name.
static int16_t check_principals(struct krequest *r, const struct token_record *t)
{
    const struct create_delegation_token_request *q = r->msg;
    bool is_for_other = !slice_eq(t->owner, t->requester);
    if (is_for_other && !krequest_authorize(r, KACL_USER, t->owner, KACL_CREATE_TOKENS)) {
        return KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    }
    bool are_users =
        ktoken_user(t->owner).p && (!is_for_other || slice_eq(q->owner_principal_type, user_type));
    size_t bytes = t->owner.n + t->requester.n;
    for (int32_t i = 0; i < q->renewers_n; i++) {
        are_users &= slice_eq(q->renewers[i].principal_type, user_type);
        bytes += t->renewers[i].n;
    }
    if (!are_users) {
        return KERR_INVALID_PRINCIPAL_TYPE;
    }
    return bytes <= KLIMIT_TOKEN_NAMES_BYTES
               ? KERR_NONE
               : refuse_over_limit(
                     r, "its principals are too long (" KLIMIT_NAME(TOKEN_NAMES_BYTES) ")");
}

// Expired tokens do not count, unless the sweeps cannot keep up with them.
static int16_t check_room(struct krequest *r, const struct token_record *t)
{
    struct khandlers *h = r->handlers;
    const struct knames *all = &h->auth->delegation.by_id;
    size_t valid = h->admin->tokens.creations, own = valid, at = 0;
    if (all->n + valid < KLIMIT_USER_TOKENS) {
        return KERR_NONE;
    }
    for (const struct kname *x; (x = knames_next(all, &at));) {
        const struct token_record *other = &((const struct ktoken *)x)->r;
        bool is_valid = ktoken_end_ms(other) >= h->env->wall.ms;
        valid += is_valid;
        own += is_valid && slice_eq(other->requester, t->requester);
    }
    if (valid < all->n + h->admin->tokens.creations) {
        ktoken_sweeps_hasten(h->admin);
    }
    if (own >= KLIMIT_USER_TOKENS) {
        return refuse_over_limit(r, "this user has too many (" KLIMIT_NAME(USER_TOKENS) ")");
    }
    return valid < KLIMIT_DELEGATION_TOKENS &&
                   all->n < KLIMIT_DELEGATION_TOKENS + KLIMIT_USER_TOKENS
               ? KERR_NONE
               : refuse_over_limit(r,
                                   "the cluster has too many (" KLIMIT_NAME(DELEGATION_TOKENS) ")");
}

void kserve_create_delegation_token(struct khandlers *h, struct krequest *r)
{
    const struct create_delegation_token_request *q = r->msg;
    struct creation *c = arena_alloc(&r->mem, sizeof(*c));
    *c = (struct creation){r, wanted_token(r)};
    kaudit_expect(r);
    if (may_ask(r) && kauthorizer_denies_a_group(h->auth, krequest_principal(r))) {
        log_some(&h->env->log, LOG_WARN, LOG_MANY, 0,
                 "User:%s gets no delegation token: it would escape an ACL that denies one of her "
                 "groups",
                 krequest_user(r));
        respond_created(c, KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED);
        return;
    }
    if (may_ask(r) && krules_of(h->meta)->forwards_admin) {
        krequest_forward(r, on_created_by_kafka, c);
        return;
    }
    int16_t error =
        may_ask(r) ? check_principals(r, &c->token) : KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (!error) {
        error = kdelegation_is_on(h->auth) ? check_room(r, &c->token)
                                           : KERR_DELEGATION_TOKEN_AUTH_DISABLED;
    }
    if (error) {
        respond_created(c, error);
        return;
    }
    c->token.token_id = kdelegation_new_id(h->auth, &r->mem);
    ktoken_issue(&c->token, h->env->wall.ms, at_most(q->max_lifetime_ms, h->set->token_lifetime_ms),
                 h->set->token_period_ms);
    struct kpending *op = send_change(r, ktoken_creation(h->admin, &c->token), on_created);
    op->context = c;
    h->admin->tokens.creations++;
    kpending_serve(op, KPENDING_TIMEOUT_MS);
}

// ---- RenewDelegationToken and ExpireDelegationToken

enum { NO_TOKEN = -1 };

struct renewal {
    struct krequest *request;
    struct slice caller, secret;
    bool is_renewal;
    int64_t period_ms; // negative: the token is removed
    struct mono deadline;
    // The token as the last attempt has found it.
    struct slice id, owner;
    int64_t seen_ms; // its expiry, or NO_TOKEN
    int64_t expiry_ms;
};

static const struct ktoken *token_of(const struct renewal *x)
{
    return kdelegation_find_secret(x->request->handlers->auth, x->secret);
}

static const struct ktoken *look_at_token(struct renewal *x)
{
    const struct ktoken *t = token_of(x);
    x->seen_ms = t ? t->r.expiration_timestamp : NO_TOKEN;
    if (t && !x->id.p) {
        x->id = arena_copy(&x->request->mem, t->r.token_id);
        x->owner = arena_copy(&x->request->mem, t->r.owner);
    }
    return t;
}

// Applications renew all the time.
static void audit_renewal(const struct renewal *x, int64_t expiry_ms)
{
    struct krequest *r = x->request;
    bool removes = x->period_ms < 0;
    kaudit_change(r, x->is_renewal ? KEVENT_token_renewed : KEVENT_token_expired, "token", x->id,
                  "%s the delegation token %s of %s",
                  x->is_renewal ? "renews"
                  : removes     ? "removes"
                                : "sets the expiry of",
                  x->id.p ? kaudit_text(r, x->id) : "(unknown)",
                  x->id.p ? kaudit_text(r, x->owner) : "(unknown)");
    kaudit_whole(r, x->seen_ms == NO_TOKEN ? NULL : audit_time(r, "expiry", x->seen_ms),
                 removes ? NULL : audit_time(r, "expiry", expiry_ms));
    if (x->is_renewal) {
        kaudit_mark_routine(r);
    }
}

static void respond_renewed(struct renewal *x, int16_t error)
{
    int64_t ms = error ? -1 : x->expiry_ms;
    struct renew_delegation_token_response renewed = {.error_code = error,
                                                      .expiry_timestamp_ms = ms};
    struct expire_delegation_token_response expired = {.error_code = error,
                                                       .expiry_timestamp_ms = ms};
    audit_renewal(x, x->expiry_ms);
    krequest_respond(x->request, x->is_renewal ? (const void *)&renewed : &expired);
}

static void on_renewed_by_kafka(void *renewal, void *response)
{
    const struct renewal *x = renewal;
    const struct renew_delegation_token_response *renewed = response;
    const struct expire_delegation_token_response *expired = response;
    audit_renewal(x, x->is_renewal ? renewed->expiry_timestamp_ms : expired->expiry_timestamp_ms);
}

static int16_t check_renewal(const struct renewal *x, const struct token_record *t, int64_t now_ms)
{
    bool has_expired = ktoken_end_ms(t) < now_ms;
    if (!ktoken_may_renew(t, x->caller) && !(has_expired && x->is_renewal)) {
        return KERR_DELEGATION_TOKEN_OWNER_MISMATCH;
    }
    return has_expired && x->period_ms >= 0 ? KERR_DELEGATION_TOKEN_EXPIRED : KERR_NONE;
}

static void on_renewed(struct kpending *op);

static int32_t left_ms(const struct renewal *x)
{
    return (int32_t)mono_diff_ms(x->deadline, x->request->handlers->env->now);
}

static void attempt(struct renewal *x)
{
    struct khandlers *h = x->request->handlers;
    const struct ktoken *t = look_at_token(x);
    int64_t now_ms = h->env->wall.ms;
    int16_t error = t ? check_renewal(x, &t->r, now_ms) : KERR_DELEGATION_TOKEN_NOT_FOUND;
    if (error || kloop_is_closing(h->loop)) {
        respond_renewed(x, error ? error : KERR_REQUEST_TIMED_OUT);
        return;
    }
    x->expiry_ms = x->period_ms < 0 ? now_ms : ktoken_expiry_after(&t->r, now_ms, x->period_ms);
    struct kpending *op =
        send_change(x->request,
                    x->period_ms < 0 ? ktoken_removal(h->admin, &t->r)
                                     : ktoken_renewal(h->admin, &t->r, x->expiry_ms),
                    on_renewed);
    op->context = x;
    kpending_serve(op, left_ms(x));
}

static bool has_changed(const struct kpending *op)
{
    const struct renewal *x = op->context;
    const struct ktoken *t = token_of(x);
    return (t ? t->r.expiration_timestamp : NO_TOKEN) != x->seen_ms;
}

static void on_waited(struct kpending *op)
{
    attempt(op->context);
}

// This broker's metadata may be a moment behind those of the broker that has changed the token.
static void await_token(struct renewal *x)
{
    struct kpending *op = kpending_of(x->request, 1, on_waited);
    op->context = x;
    op->is_shown = has_changed;
    kpending_serve(op, KTOKEN_WAIT_MS);
}

static void on_renewed(struct kpending *op)
{
    struct renewal *x = op->context;
    if (op->items->error != KERR_INVALID_UPDATE_VERSION) {
        respond_renewed(x, op->items->error);
    } else if (left_ms(x) > KTOKEN_WAIT_MS && !kloop_is_closing(op->admin->loop)) {
        await_token(x);
    } else {
        respond_renewed(x, KERR_REQUEST_TIMED_OUT);
    }
}

static void serve_renewal(struct khandlers *h, struct krequest *r, struct slice secret,
                          int64_t period_ms)
{
    struct renewal *x = arena_alloc(&r->mem, sizeof(*x));
    *x = (struct renewal){.request = r,
                          .caller = caller_of(r),
                          .secret = secret,
                          .is_renewal = r->head.key == KAPI_renew_delegation_token,
                          .period_ms = period_ms,
                          .deadline = mono_add_ms(h->env->now, KPENDING_TIMEOUT_MS)};
    bool is_known = look_at_token(x);
    kaudit_expect(r);
    if (!may_ask(r)) {
        respond_renewed(x, KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    } else if (krules_of(h->meta)->forwards_admin) {
        krequest_forward(r, on_renewed_by_kafka, x);
    } else if (!kdelegation_is_on(h->auth)) {
        respond_renewed(x, KERR_DELEGATION_TOKEN_AUTH_DISABLED);
    } else if (!is_known && secret.n == KTOKEN_SECRET_BYTES) {
        await_token(x);
    } else {
        attempt(x);
    }
}

void kserve_renew_delegation_token(struct khandlers *h, struct krequest *r)
{
    const struct renew_delegation_token_request *q = r->msg;
    serve_renewal(h, r, q->hmac, at_most(q->renew_period_ms, h->set->token_period_ms));
}

void kserve_expire_delegation_token(struct khandlers *h, struct krequest *r)
{
    const struct expire_delegation_token_request *q = r->msg;
    serve_renewal(h, r, q->hmac, q->expiry_time_period_ms);
}

// ---- DescribeDelegationToken

static void read_owners(struct krequest *r, struct knames *to)
{
    const struct describe_delegation_token_request *q = r->msg;
    knames_init(to, r->net->env->seed);
    for (int32_t i = 0; i < q->owners_n; i++) {
        struct kname *x = arena_alloc(&r->mem, sizeof(*x));
        *x = (struct kname){.name = principal_of(q->owners[i].principal_type,
                                                 q->owners[i].principal_name, &r->mem)};
        if (!knames_get(to, x->name)) {
            knames_put(to, x);
        }
    }
}

static bool names_one_of(const struct token_record *t, const struct knames *principals)
{
    bool names = knames_get(principals, t->owner) || knames_get(principals, t->requester);
    for (int32_t i = 0; !names && i < t->renewers_n; i++) {
        names = knames_get(principals, t->renewers[i]);
    }
    return names;
}

static bool may_see(const struct krequest *r, struct slice caller, const struct token_record *t)
{
    return ktoken_names(t, caller) || krequest_may(r, KACL_TOKEN, t->token_id, KACL_DESCRIBE) ||
           krequest_may(r, KACL_USER, t->owner, KACL_DESCRIBE_TOKENS);
}

static void describe(struct krequest *r, const struct ktoken *t,
                     struct describe_delegation_token_response_token *to)
{
    split(t->r.owner, &to->principal_type, &to->principal_name);
    split(t->r.requester, &to->token_requester_principal_type, &to->token_requester_principal_name);
    to->issue_timestamp = t->r.issue_timestamp;
    to->expiry_timestamp = t->r.expiration_timestamp;
    to->max_timestamp = t->r.max_timestamp;
    to->token_id = t->r.token_id;
    to->hmac = t->secret.name;
    KLIST_MAKE(r, to->renewers, describe_delegation_token_response_token_renewer, t->r.renewers_n);
    for (int32_t i = 0; i < t->r.renewers_n; i++) {
        split(t->r.renewers[i], &to->renewers[i].principal_type, &to->renewers[i].principal_name);
    }
}

static void describe_all(struct khandlers *h, struct krequest *r,
                         struct describe_delegation_token_response *out)
{
    const struct describe_delegation_token_request *q = r->msg;
    const struct knames *table = &h->auth->delegation.by_id;
    struct kname **all = knames_sorted(table, &r->mem);
    struct slice caller = caller_of(r);
    struct knames owners;
    read_owners(r, &owners);
    out->tokens =
        krequest_make(r, &kmsg_describe_delegation_token_response_token, (int32_t)table->n);
    for (size_t i = 0; i < table->n; i++) {
        const struct ktoken *t = (const struct ktoken *)all[i];
        if ((!q->owners || names_one_of(&t->r, &owners)) && may_see(r, caller, &t->r)) {
            describe(r, t, &out->tokens[out->tokens_n++]);
        }
    }
    knames_fini(&owners);
}

void kserve_describe_delegation_token(struct khandlers *h, struct krequest *r)
{
    struct describe_delegation_token_response out = {0};
    if (!may_ask(r)) {
        out.error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    } else if (!kdelegation_is_on(h->auth)) {
        out.error_code = KERR_DELEGATION_TOKEN_AUTH_DISABLED;
    } else {
        describe_all(h, r, &out);
    }
    krequest_respond(r, &out);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/web_request.h"

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/slice_text.h"
#include "broker/base/budget.h"
#include "broker/inbound/net/admission.h"
#include "broker/limits.h"
#include "broker/operate/console/parts.h"

enum {
    QUEUE_MS = 20000,
    PARAMETERS_MAX = 50000, // A reset has one for each partition.
    SMALL_FORM = 4096,
    // Surveys begin no faster than this, which is a fraction of what the loop could do.
    SURVEYED_TOPICS_PER_MS = 100
};

static const int32_t running_max[KWEB_KINDS] = {
    [KWEB_LOCAL] = 16,  [KWEB_SURVEY] = 3, [KWEB_READ] = 8,  [KWEB_RECORDS] = 3,
    [KWEB_FOLLOW] = 16, [KWEB_SEARCH] = 2, [KWEB_CHANGE] = 4};

int32_t kweb_pages_max(size_t memory_limit, int32_t brokers)
{
    // A page holds its JSON, one decompressed round, and a response of each leader.
    enum { ALL_MB = 512, PAGE_MB = 20, LEADER_MB = 4 };
    int32_t all_mb = (int32_t)(kbudget_share(memory_limit, (size_t)ALL_MB << 20) >> 20);
    int32_t n = all_mb / (PAGE_MB + LEADER_MB * brokers);
    return n > 1 ? n : 1;
}

int32_t kweb_queue_room(const struct kconsole *c, enum kweb_kind kind)
{
    int32_t max = running_max[kind];
    if ((kind == KWEB_RECORDS || kind == KWEB_FOLLOW || kind == KWEB_SEARCH) && c->meta->brokers) {
        int32_t pages = kweb_pages_max(c->set->memory_limit, c->meta->brokers->brokers_n);
        max = pages < max ? pages : max;
    }
    return max - c->queue.running[kind];
}

// ---- life

static void end(struct kweb_request *x)
{
    struct kweb_queue *all = &x->console->queue;
    TAILQ_REMOVE(&all->all, x, link);
    all->running[x->kind] -= x->is_running;
    all->form_bytes -= x->form.n;
    if (x->fini_op) {
        x->fini_op(x->op);
    }
    ktask_fini(&x->task);
    buf_fini(&x->out);
    arena_fini(&x->mem);
    mem_free(x);
}

static int status_of(const struct kfailure *f)
{
    switch (f->code) {
    case KERR_TOPIC_AUTHORIZATION_FAILED:
    case KERR_GROUP_AUTHORIZATION_FAILED:
    case KERR_CLUSTER_AUTHORIZATION_FAILED:
        return 403;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_GROUP_ID_NOT_FOUND:
    case KERR_RESOURCE_NOT_FOUND:
        return 404;
    case KERR_TOPIC_ALREADY_EXISTS:
    case KERR_NON_EMPTY_GROUP:
    case KERR_GROUP_SUBSCRIBED_TO_TOPIC:
    case KERR_INCONSISTENT_CLUSTER_ID:
    case KERR_DUPLICATE_RESOURCE:
        return 409;
    case KERR_UNSUPPORTED_VERSION:
        return 501;
    default:
        return kmanage_is_unreachable(f) ? 503 : 400;
    }
}

// A partition has only an error code, which does not tell why its leader could not be asked.
static const char *explain(struct ktask *t)
{
    static const char cause[] = "is Apache Kafka or an earlier release";
    if (t->failure.code != KERR_UNSUPPORTED_VERSION || !t->caller ||
        strstr(t->failure.text, cause)) {
        return t->failure.text;
    }
    return arena_fmt(&t->mem,
                     "%s. A broker that %s takes no requests in a user's name; use `reeve kafka`",
                     t->failure.text, cause);
}

static void on_done(struct ktask *t)
{
    struct kweb_request *x = (struct kweb_request *)t;
    if (t->failure.code) {
        kconsole_refuse(x->console, x->conn, status_of(&t->failure), t->failure.code, explain(t));
    } else if (json_is_full(&x->json)) {
        kconsole_refuse(x->console, x->conn, 413, 0,
                        "this is too large for the console; `reeve kafka` can show it");
    } else {
        kconsole_respond(x->console, x->conn, buf_slice(&x->out));
    }
    end(x);
}

static void log_change(struct kweb_request *x)
{
    enum { SHOWN_MAX = 255 };
    static const char *const objects[] = {"group", "topic", "user", "principal"};
    const char *what = x->route->name;
    for (size_t i = 0; i < sizeof(objects) / sizeof(*objects); i++) {
        struct slice name = kweb_text(x, objects[i]);
        name.n = name.n < SHOWN_MAX ? name.n : SHOWN_MAX;
        what = name.n ? arena_fmt(&x->mem, "%s, %s %.*s", what, objects[i], SLICE_ARG(name)) : what;
    }
    char ip[KADDRESS_TEXT];
    uint64_t subject = hash_bytes(hash_bytes(0, slice_str(what)), x->caller.name);
    kaddress_fmt(&x->caller.address, ip);
    log_some(&x->console->env->log, LOG_INFO, LOG_MANY, subject,
             "console: user %.*s at %s asks for %s", SLICE_ARG(x->caller.name), ip, what);
}

// A forwarded port can lead to another cluster while a page is open.
static void check_cluster(struct kweb_request *x)
{
    struct slice meant = kweb_text(x, "cluster");
    if (meant.n && !slice_eq(meant, slice_str(x->console->meta->self.cluster_id))) {
        ktask_fail(&x->task, KERR_INCONSISTENT_CLUSTER_ID,
                   "this address leads to another cluster than before; load the page again");
    }
}

static void begin(struct kweb_request *x)
{
    struct kconsole *c = x->console;
    x->is_running = true;
    c->queue.running[x->kind]++;
    if (x->kind == KWEB_SURVEY) {
        c->queue.next_survey =
            mono_add_ms(c->env->now, (int64_t)c->meta->topics.table.n / SURVEYED_TOPICS_PER_MS);
    }
    kconsole_begin_task(c, &x->task, &x->caller);
    x->task.done = on_done;
    if (x->kind == KWEB_CHANGE) {
        log_change(x);
    }
    check_cluster(x);
    if (!x->task.failure.code) {
        x->route->begin(x);
    }
}

static bool has_too_many_parameters(struct slice form)
{
    for (int n = 0; form.n && n < PARAMETERS_MAX; n++) {
        slice_cut(&form, '&');
    }
    return form.n > 0;
}

void kweb_queue_add(struct kconsole *c, const struct http_request *r,
                    const struct kconsole_route *route, struct slice user, struct slice groups)
{
    struct slice form = r->method == HTTP_POST ? r->body : r->query;
    if (has_too_many_parameters(form)) {
        kconsole_refuse(c, r->conn, 413, 0, "the request has too many parameters");
        return;
    }
    if (form.n > SMALL_FORM && c->queue.form_bytes > 4 * (size_t)KLIMIT_CONSOLE_REQUEST_BYTES) {
        kconsole_refuse(c, r->conn, 503, 0, "too many large requests wait; try again");
        return;
    }
    struct kweb_request *x = mem_alloc(sizeof(*x));
    *x = (struct kweb_request){
        .console = c, .route = route, .kind = route->kind, .conn = r->conn, .since = c->env->now};
    x->caller = (struct kcaller){SLICE_LIT("User"), arena_copy(&x->mem, user), r->peer,
                                 arena_copy(&x->mem, groups)};
    x->json = (struct json){.b = &x->out, .compact = true};
    x->form = arena_copy(&x->mem, form);
    if (x->kind == KWEB_RECORDS && kweb_text(x, "wait_ms").p) {
        x->kind = KWEB_FOLLOW;
    }
    c->queue.form_bytes += form.n;
    TAILQ_INSERT_TAIL(&c->queue.all, x, link);
}

static bool may_begin(const struct kconsole *c, enum kweb_kind kind)
{
    return kweb_queue_room(c, kind) > 0 &&
           (kind != KWEB_SURVEY || c->env->now.ns >= c->queue.next_survey.ns);
}

void kweb_queue_run(struct kconsole *c)
{
    for (struct kweb_request *x = TAILQ_FIRST(&c->queue.all), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        if (!x->is_running && may_begin(c, x->kind)) {
            begin(x);
        } else if (!x->is_running && mono_diff_ms(c->env->now, x->since) >= QUEUE_MS) {
            kconsole_refuse(c, x->conn, 503, 0, "the console is busy; try again");
            end(x);
        }
    }
}

void kweb_queue_on_closed(struct kconsole *c, uint32_t conn)
{
    struct kweb_request *x;
    TAILQ_FOREACH (x, &c->queue.all, link) {
        if (x->conn == conn) {
            end(x);
            return;
        }
    }
}

void kweb_queue_cancel(struct kconsole *c)
{
    for (struct kweb_request *x = TAILQ_FIRST(&c->queue.all), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        kconsole_refuse(c, x->conn, 503, 0,
                        x->kind == KWEB_CHANGE && x->is_running
                            ? "the broker is stopping; the change may or may not have been made"
                            : "the broker is stopping");
        end(x);
    }
}

// ---- parameters

// Takes parameters off *rest, up to the next one with this name. A wrong escape is an error,
// because a change without one of its parameters could mean another change.
static struct slice next_value(struct kweb_request *x, struct slice *rest, const char *name)
{
    while (rest->n) {
        struct slice value = slice_cut(rest, '&');
        if (slice_eq_str(slice_cut(&value, '='), name)) {
            struct buf text = {0};
            if (!http_unescape(value, true, &text) && x->is_running) {
                ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s has an invalid escape", name);
            }
            value = arena_copy(&x->mem, buf_slice(&text));
            buf_fini(&text);
            return value;
        }
    }
    return SLICE_NULL;
}

struct slice kweb_text(struct kweb_request *x, const char *name)
{
    struct slice rest = x->form;
    return next_value(x, &rest, name);
}

struct slice kweb_needed(struct kweb_request *x, const char *name)
{
    struct slice text = kweb_text(x, name);
    if (!text.n) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s is missing", name);
    }
    return text;
}

struct slice kweb_name(struct kweb_request *x, const char *name)
{
    struct slice text = kweb_needed(x, name);
    if (text.n > INT16_MAX) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s is longer than %d bytes", name, INT16_MAX);
    }
    return text;
}

struct slice *kweb_texts(struct kweb_request *x, const char *name, int32_t *n)
{
    struct buf v = {0};
    *n = 0;
    for (struct slice rest = x->form, value; (value = next_value(x, &rest, name)).p; ++*n) {
        buf_put(&v, &value, sizeof(value));
    }
    struct slice *all = memcpy(arena_alloc(&x->mem, v.n), buf_slice(&v).p, v.n);
    buf_fini(&v);
    return all;
}

static bool read_number(struct slice text, int64_t *v)
{
    bool is_negative = text.n > 1 && text.p[0] == '-';
    bool is_number = text.n && ksetting_read_rate(slice_skip(text, is_negative), v);
    *v = is_number && is_negative ? -*v : *v;
    return is_number;
}

int64_t kweb_number(struct kweb_request *x, const char *name, int64_t otherwise, int64_t least,
                    int64_t most)
{
    struct slice text = kweb_text(x, name);
    int64_t v = otherwise;
    if (text.n && (!read_number(text, &v) || v < least || v > most)) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "%s must be a whole number from %lld to %lld",
                   name, (long long)least, (long long)most);
        return otherwise;
    }
    return v;
}

// ---- the user

struct kprincipal kweb_principal(struct kweb_request *x)
{
    char *ip = arena_alloc(&x->mem, KADDRESS_TEXT);
    kaddress_fmt(&x->caller.address, ip);
    return (struct kprincipal){arena_fmt(&x->mem, "%.*s", SLICE_ARG(x->caller.name)), ip, 0,
                               x->caller.groups};
}

bool kweb_authorize(struct kweb_request *x, enum kacl_operation operation)
{
    bool may =
        kauthorize(x->console->auth, kweb_principal(x), KACL_CLUSTER, KACL_CLUSTER_NAME, operation);
    if (!may) {
        ktask_fail(&x->task, KERR_CLUSTER_AUTHORIZATION_FAILED,
                   "this needs an ACL that allows %s on the cluster",
                   kacl_operation_name((int8_t)operation));
    }
    return may;
}

// ---- operations

bool kweb_start(struct kweb_request *x, struct ktask *op, void (*next)(struct ktask *t))
{
    if (x->task.failure.code) {
        return false;
    }
    x->op = op;
    ktask_init_child(op, &x->task);
    ktask_then(&x->task, next);
    return true;
}

void *kweb_result(struct ktask *t)
{
    struct ktask *op = ((struct kweb_request *)t)->op;
    return kmanage_pass(t, &op->failure) ? op : NULL;
}

struct json *kweb_json(struct ktask *t)
{
    return &((struct kweb_request *)t)->json;
}

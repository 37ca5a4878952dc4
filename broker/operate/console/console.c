// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/console.h"

#include "broker/inbound/net/listen.h"
#include "broker/limits.h"
#include "broker/metadata/brokers.h"
#include "broker/operate/console/api.h"
#include "broker/operate/console/page.h"
#include "broker/operate/console/parts.h"
#include "broker/outbound/client/client.h"
#include "broker/outbound/client/job.h"
#include "http/guard.h"
#include "web/files.h"

enum { TICK_MS = 100, IDLE_MS = 60000, CALL_MS = 10000 };

#define FIELDS WEB_FIELDS "Cache-Control: no-store\r\n"

// ---- responses

static void answer(struct kconsole *c, uint32_t conn, int status, const char *type,
                   struct slice body)
{
    struct slice extra =
        status == 302 ? SLICE_LIT(FIELDS "Location: /console/\r\n") : SLICE_LIT(FIELDS);
    http_answer(c->http, conn, &(struct http_answer){status, type, extra, body, 0});
    kloop_after(c->loop, &c->tick, 0); // A next request or a queued one may wait.
}

void kconsole_respond(struct kconsole *c, uint32_t conn, struct slice json)
{
    answer(c, conn, 200, "application/json", json);
}

void kconsole_refuse(struct kconsole *c, uint32_t conn, int status, int16_t code, const char *why)
{
    struct buf body = {0};
    struct json j = {.b = &body, .compact = true};
    json_begin_object(&j, NULL);
    json_text(&j, "error", slice_str(why));
    json_text_or_null(&j, "code", slice_str(code ? kerr_name(code) : NULL));
    json_object_end(&j);
    answer(c, conn, status, "application/json", buf_slice(&body));
    buf_fini(&body);
}

// ---- the client

// Without logins and ACLs all clients are the same user. Plain requests then also reach brokers
// that take no Envelope.
void kconsole_begin_task(struct kconsole *c, struct ktask *t, const struct kcaller *caller)
{
    bool has_users = c->set->console.broker_has_logins || kauthorizer_is_on(c->auth);
    ktask_init(t, c->client, has_users ? caller : NULL);
}

// ---- requests

static bool knows_host(const struct kconsole *c, struct slice host)
{
    bool is_known = guard_allows_host(host, slice_str(c->set->console.host)) ||
                    guard_allows_host(host, slice_str(c->meta->self.host_name)) ||
                    guard_allows_host(host, slice_str(c->set->console_hosts));
    for (size_t i = 0; i < c->set->listeners_n && !is_known; i++) {
        is_known = guard_allows_host(host, slice_str(c->set->listeners[i].advertised_host));
    }
    return is_known;
}

static void serve_route(struct kconsole *c, const struct http_request *r, struct slice name)
{
    enum kconsole_access needs = KCONSOLE_ALL;
    const struct kconsole_route *route = kconsole_find_route(name, &needs);
    struct buf user = {0};
    struct slice groups;
    if (!route) {
        kconsole_refuse(c, r->conn, 404, 0, "the console has no such request");
    } else if (route->kind == KWEB_CHANGE && r->method != HTTP_POST) {
        kconsole_refuse(c, r->conn, 405, 0, "a change needs POST");
    } else if (!kconsole_identify(c, r, &user, &groups)) {
        kconsole_refuse(c, r->conn, 401, 0, "log in first");
    } else if (needs > c->set->console.access) {
        kconsole_refuse(c, r->conn, 403, 0,
                        needs == KCONSOLE_ALL
                            ? "this needs console.access=all in the broker's settings"
                            : "this console changes nothing, because of console.access=read");
    } else {
        kweb_queue_add(c, r, route, buf_slice(&user), groups);
    }
    buf_fini(&user);
}

// A form or an image of a foreign page cannot send the field X-Reeve-Console.
static void serve_api(struct kconsole *c, const struct http_request *r, struct slice name)
{
    bool is_post = r->method == HTTP_POST;
    if (!c->client) {
        c->client = kclient_new_own(c->peers, "reeve-console", CALL_MS);
    }
    if (!guard_is_own_page(r) || !r->fields->console.p) {
        kconsole_refuse(c, r->conn, 403, 0,
                        "only the console's own page may ask this; a proxy must pass the Host "
                        "field on, with its port");
    } else if (r->more) {
        kconsole_refuse(c, r->conn, 413, 0,
                        "the request is too long (" KLIMIT_NAME(CONSOLE_REQUEST_BYTES) ")");
    } else if (!c->client) {
        kconsole_refuse(c, r->conn, 503, 0, "the cluster has not accepted this broker yet");
    } else if (slice_eq_str(name, "session")) {
        kconsole_tell_session(c, r);
    } else if (c->set->console.closed) {
        kconsole_refuse(c, r->conn, 401, 0, c->set->console.closed);
    } else if (is_post && slice_eq_str(name, "login")) {
        kconsole_log_in(c, r);
    } else if (is_post && slice_eq_str(name, "logout")) {
        kconsole_log_out(c, r);
    } else {
        serve_route(c, r, name);
    }
}

static void serve(struct kconsole *c, const struct http_request *r)
{
    const struct slice top = SLICE_LIT("/console/"), api = SLICE_LIT("/console/api/");
    const char *type;
    struct slice content;
    if (!knows_host(c, r->fields->host)) {
        kconsole_refuse(c, r->conn, 421, 0,
                        "this broker does not know the name that the request gives it; add the "
                        "name to console.allowed.hosts");
    } else if (slice_has_prefix(r->path, api)) {
        serve_api(c, r, slice_skip(r->path, api.n));
    } else if (slice_eq_str(r->path, "/") || slice_eq_str(r->path, "/console")) {
        answer(c, r->conn, 302, NULL, SLICE_NULL);
    } else if (slice_has_prefix(r->path, top) &&
               kconsole_page_get(slice_skip(r->path, top.n), &type, &content)) {
        answer(c, r->conn, 200, type, content);
    } else {
        kconsole_refuse(c, r->conn, 404, 0,
                        "the console is at /console/, and metrics are at metrics.listener");
    }
}

static void run(struct kconsole *c)
{
    for (struct http_request r; http_next(c->http, &r);) {
        serve(c, &r);
    }
    kweb_queue_run(c);
    if (http_count(c->http) && !c->tick.place) {
        kloop_after(c->loop, &c->tick, TICK_MS);
    }
}

static void on_tick(void *owner)
{
    struct kconsole *c = owner;
    http_on_tick(c->http);
    run(c);
}

bool kconsole_on_event(struct kconsole *c, const struct env_event *ev)
{
    if (!c) {
        return false;
    }
    if (ev->type == ENV_JOB_DONE) {
        return kconsole_on_job(c, ev->job) || kjob_on_done(c->client, ev->job);
    }
    if (ev->type == ENV_CLOSED) { // The id is used again, and must not get a late response.
        kweb_queue_on_closed(c, ev->conn);
        kconsole_logins_on_closed(c, ev->conn);
    }
    bool of_conn = ev->type == ENV_DATA || ev->type == ENV_DRAINED || ev->type == ENV_CLOSED;
    if (ev->type == ENV_ACCEPT ? !http_listens(c->http, ev->accept.listener)
                               : !of_conn || !http_has(c->http, ev->conn)) {
        return false;
    }
    http_on_env(c->http, ev);
    run(c);
    return true;
}

// ---- life

struct kconsole *kconsole_new(const struct kconsole_options *o)
{
    const struct ksettings *set = o->auth->set;
    const struct kconsole_settings *s = &set->console;
    struct env *env = o->loop->env;
    struct net_addr at, bound = {0};
    if (!s->host) {
        return NULL;
    }
    struct http *http = http_new(env, IDLE_MS, KLIMIT_CONSOLE_REQUEST_BYTES);
    enum env_security security = s->is_https ? env_numbered_tls(s->tls) : ENV_PLAIN;
    enum err e = klistener_resolve(env, &(struct klistener){.host = s->host, .port = s->port}, &at);
    e = e ? e : http_listen(http, &at, security, 0, &bound);
    if (e) {
        // Several brokers of one machine have the same default.
        log_fmt(&env->log, s->is_given ? LOG_WARN : LOG_INFO,
                "console.listener: there is no console at %s: %s", set->console_text,
                klistener_why_not(e));
        http_free(&http);
        return NULL;
    }
    struct kconsole *c = mem_alloc(sizeof(*c));
    *c = (struct kconsole){.env = env,
                           .loop = o->loop,
                           .set = set,
                           .meta = o->auth->meta,
                           .auth = o->auth,
                           .peers = o->peers,
                           .measure = o->measure,
                           .owner = o->owner,
                           .http = http,
                           .port = bound.port};
    memcpy(c->logins.secret, o->secret, KCONSOLE_SECRET_BYTES);
    ktimer_init(&c->tick, on_tick, c);
    TAILQ_INIT(&c->queue.all);
    if (s->is_https) {
        http_hold(http, true);
    }
    return c;
}

void kconsole_fmt_url(const struct kconsole *c, struct buf *to)
{
    const struct kconsole_settings *s = &c->set->console;
    const char *host = *s->host ? s->host : c->meta->self.host_name;
    bool is_v6 = strchr(host, ':') != NULL;
    buf_fmt(to, "%s://%s%s%s:%u/console/", s->is_https ? "https" : "http", is_v6 ? "[" : "", host,
            is_v6 ? "]" : "", c->port);
}

void kconsole_release_tls(struct kconsole *c)
{
    if (c && c->set->console.is_https) {
        http_hold(c->http, false);
    }
}

void kconsole_close(struct kconsole *c)
{
    if (!c) {
        return;
    }
    kweb_queue_cancel(c);
    khistory_fini(c);
    http_close(c->http);
    if (c->client) {
        kclient_close(c->client);
    }
}

bool kconsole_is_closed(const struct kconsole *c)
{
    return !c || (http_count(c->http) == 0 && LIST_EMPTY(&c->logins.checks) &&
                  (!c->client || kclient_is_closed(c->client)));
}

void kconsole_free(struct kconsole **cp)
{
    struct kconsole *c = *cp;
    if (!c) {
        return;
    }
    kloop_cancel(c->loop, &c->tick);
    kconsole_logins_fini(&c->logins);
    if (c->client) {
        kclient_free(&c->client);
    }
    http_free(&c->http);
    mem_free(c);
    *cp = NULL;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/peer/conn.h"

#include "base/log_rate.h"
#include "broker/auth/auth.h"
#include "broker/metadata/brokers.h"
#include "broker/peer/pool.h"
#include "sasl/digest_md5.h"

enum {
    ANSWER_MAX = 256 * 1024 * 1024, // a fetch with a batch that is larger than all limits
    DIAL_MS = 5000
};

void kpeer_fini(struct kpeer *p)
{
    must(!p->conn);
    buf_fini(&p->in);
    ksasl_client_fini(&p->login);
}

// Where other brokers connect to this one. Listeners in plaintext may have other names there.
static const struct kcluster_endpoint *endpoint_of(const struct kpeers *peers,
                                                   const struct kcluster_broker *to)
{
    const struct kcluster_endpoint *e = kbrokers_endpoint(peers->meta, to, peers->set->inter);
    return e ? e : &to->endpoints[0];
}

void kpeer_dial(struct kpeers *peers, struct kpeer *p)
{
    bool tls = peers->set->listeners[peers->set->inter].tls.is_on;
    const struct kcluster_broker *to = kbrokers_find(peers->meta, p->id);
    if (to && to->endpoints_n) {
        const struct kcluster_endpoint *e = endpoint_of(peers, to);
        struct env_target at = {.host = e->host,
                                .port = (uint16_t)e->port,
                                .security = tls ? ENV_SERVERS_TLS : ENV_PLAIN};
        p->dial = ++peers->dials;
        peers->env->ops->dial(peers->env, p->dial, &at, 1, DIAL_MS);
    }
}

bool kpeer_is_free(const struct kpeer *p)
{
    return p->conn && p->is_in && p->pending_key < 0 && !p->closing;
}

void kpeer_encode(struct buf *frame, int16_t key, int16_t version, const void *msg)
{
    struct kapi_header h = {key, version, 0, SLICE_LIT("broker")};
    buf_put_i32(frame, 0);
    kapi_put_header(frame, &h);
    kmsg_encode(frame, kapi_request_form(kapi_find(key), version), msg);
    be32_put(frame->p, (uint32_t)(frame->n - 4));
}

void kpeer_send(struct kpeers *peers, struct kpeer *p, struct buf *frame)
{
    enum { KEY_AT = 4, VERSION_AT = 6, CORRELATION_AT = 8 };
    must(kpeer_is_free(p));
    p->pending_key = (int16_t)be16_get(frame->p + KEY_AT);
    p->version = (int16_t)be16_get(frame->p + VERSION_AT);
    be32_put(frame->p + CORRELATION_AT, (uint32_t)++p->correlation);
    peers->env->ops->send(peers->env, p->conn, frame);
    buf_fini(frame);
}

void kpeer_request(struct kpeers *peers, struct kpeer *p, int16_t key, int16_t version,
                   const void *msg)
{
    struct buf frame = {0};
    kpeer_encode(&frame, key, version, msg);
    kpeer_send(peers, p, &frame);
}

static bool take_answer(struct kpeer *p, struct slice frame)
{
    int16_t key = p->pending_key;
    struct kmsg_form form = kapi_response_form(kapi_find(key), p->version);
    struct arena mem = {0};
    void *msg = arena_zalloc(&mem, form.type->size);
    struct kin in = kin_of(frame);
    bool good = kin_i32(&in) == p->correlation && (!form.flexible || kin_i8(&in) == 0);
    if (good) {
        kmsg_decode(&in, form, ANSWER_MAX, &mem, msg);
    }
    p->pending_key = -1;
    good = good && !in.err && p->on_response(p, key, msg);
    arena_fini(&mem);
    return good;
}

// ---- authentication

static void begin_login(struct kpeers *peers, struct kpeer *p, const struct ksasl *as)
{
    char nonce[DIGEST_NONCE];
    struct buf out = {0};
    kauth_nonce(peers->auth, nonce);
    ksasl_client_begin(&p->login, as, slice_of(nonce, sizeof(nonce)), &out);
    peers->env->ops->send(peers->env, p->conn, &out);
    buf_fini(&out);
}

static void on_kerberos(void *owner, const struct kerberos_answer *a)
{
    struct kpeer *p = owner;
    struct kpeers *peers = p->peers;
    if (a->result == ENV_GSS_FAILED) {
        log_some(&peers->env->log, LOG_WARN, LOG_ONE, (uint64_t)p->id,
                 "cannot log in at broker %d with Kerberos: %.*s", p->id, SLICE_ARG(a->text));
        kpeer_close(peers, p);
    } else if (!p->closing) {
        struct buf out = {0};
        ksasl_client_on_kerberos(&p->login, a->text, a->result == ENV_GSS_DONE, &out);
        peers->env->ops->send(peers->env, p->conn, &out);
        buf_fini(&out);
    }
}

// False: the broker has left the cluster.
static bool ask_kerberos(struct kpeers *peers, struct kpeer *p)
{
    const struct kcluster_broker *to = kbrokers_find(peers->meta, p->id);
    if (!to || !to->endpoints_n) {
        return false;
    }
    p->peers = peers;
    p->kerberos = (struct kgssapi_step){p->conn, on_kerberos, p};
    kgssapi_initiate(peers->auth, &p->kerberos, endpoint_of(peers, to)->host,
                     buf_slice(&p->login.token));
    return true;
}

static bool take_login(struct kpeers *peers, struct kpeer *p, struct slice frame)
{
    struct buf out = {0}, why = {0};
    bool good = ksasl_client_step(&p->login, frame, &out, &why);
    if (!good) {
        log_some(&peers->env->log, LOG_WARN, LOG_ONE, (uint64_t)p->id,
                 "broker %d refuses the login of this one: %.*s", p->id,
                 SLICE_ARG(buf_slice(&why)));
    } else if (p->login.state == KSASL_CLIENT_KERBEROS) {
        good = ask_kerberos(peers, p);
    } else if (out.n) {
        peers->env->ops->send(peers->env, p->conn, &out);
    }
    p->is_in = good && p->login.state == KSASL_CLIENT_DONE;
    buf_fini(&out);
    buf_fini(&why);
    return good;
}

// ---- events

static bool take_frame(struct kpeers *peers, struct kpeer *p, struct slice frame)
{
    if (!p->is_in) {
        return take_login(peers, p, frame);
    }
    bool good = p->pending_key >= 0 && take_answer(p, frame);
    if (!good) {
        log_some(&peers->env->log, LOG_WARN, LOG_ONE, 0,
                 "broker %d answers a request with something else", p->id);
    }
    return good;
}

void kpeer_keep_response(struct kpeer *p, struct buf *to)
{
    struct buf spare = *to;
    *to = p->in;
    p->in = spare;
}

// There is one request at a time, so nothing may follow an answer. The rest of a long one is read
// into its place.
static void on_data(struct kpeers *peers, struct kpeer *p, struct slice data)
{
    if (p->in.n && data.p == p->in.p + p->in.n) {
        p->in.n += data.n;
    } else {
        buf_put_slice(&p->in, data);
    }
    if (p->in.n < 4 || p->closing) {
        return;
    }
    size_t n = be32_get(p->in.p), got = p->in.n - 4;
    if (got < n && n <= ANSWER_MAX) {
        buf_grow(&p->in, n - got);
        peers->env->ops->offer(peers->env, p->conn, p->in.p + p->in.n, n - got);
        return;
    }
    if (got != n || !take_frame(peers, p, slice_of(p->in.p + 4, n))) {
        kpeer_close(peers, p);
    }
    buf_clear(&p->in);
}

bool kpeer_on_event(struct kpeers *peers, struct kpeer *p, const struct env_event *ev)
{
    bool dialed = ev->type == ENV_DIALED || ev->type == ENV_DIAL_FAILED;
    if (dialed ? p->dial != ev->dialed.dial : !p->conn || p->conn != ev->conn) {
        return false;
    }
    if (ev->type == ENV_DIALED) {
        p->dial = 0;
        p->conn = ev->conn;
        peers->env->ops->watch(peers->env, p->conn, true, 0);
        const struct ksasl *as = &peers->set->listeners[peers->set->inter].sasl;
        p->is_in = !as->is_on;
        if (as->is_on) {
            begin_login(peers, p, as);
        }
    } else if (ev->type == ENV_DATA) {
        on_data(peers, p, ev->data);
    } else if (ev->type != ENV_DRAINED) {
        kerberos_closed(&peers->auth->gssapi.talks, p->conn);
        p->dial = p->conn = 0;
        p->pending_key = -1;
        p->closing = p->is_in = false;
        p->in.n = 0;
        p->on_lost(p);
    }
    return true;
}

void kpeer_close(struct kpeers *peers, struct kpeer *p)
{
    if (p->dial) {
        peers->env->ops->undial(peers->env, p->dial);
        p->dial = 0;
    }
    if (p->conn && !p->closing) {
        p->closing = true;
        peers->env->ops->close(peers->env, p->conn);
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/forward.h"

#include "base/log_rate.h"
#include "broker/outbound/changes/admin.h"
#include "broker/wire/message.h"

enum {
    DECODED_MAX = 256 << 20, // bytes of the arrays of a response
    GRACE_MS = 1000          // for a response that the source holds back until its own timeout
};

static void fail(struct kforward *f, int16_t error, const char *why)
{
    f->error = error;
    f->why = why;
}

// ---- the response

// The client cannot mend a refused Envelope, and must not take its error for her own.
static void fail_envelope(struct kforward *f, int16_t error)
{
    const char *why = arena_fmt(f->mem, "the controller refuses what broker %d forwards: %s%s",
                                f->admin->meta->self.id, kerr_name(error),
                                error == KERR_CLUSTER_AUTHORIZATION_FAILED
                                    ? "; the brokers' principal needs ClusterAction on the cluster"
                                    : "");
    log_some(&f->admin->env->log, LOG_WARN, LOG_MANY, (uint64_t)error, "%s", why);
    fail(f, error == KERR_UNSUPPORTED_VERSION ? error : KERR_UNKNOWN_SERVER_ERROR, why);
}

static void *decode_body(struct kin *in, int16_t key, int16_t version, struct arena *mem)
{
    struct kmsg_form form = kapi_response_form(kapi_find(key), version);
    void *msg = kmsg_make(mem, form.type, 1);
    kmsg_decode(in, form, DECODED_MAX, mem, msg);
    return in->err ? NULL : msg;
}

static void take_response(struct kforward *f, struct slice body)
{
    struct kin in = kin_of(arena_copy(f->mem, body));
    const struct envelope_response *e =
        f->sender.user.p ? decode_body(&in, KAPI_envelope, 0, f->mem) : NULL;
    if (e && e->error_code) {
        fail_envelope(f, e->error_code);
        return;
    }
    if (e) {
        in = kin_of(e->response_data);
        kin_i32(&in); // the correlation id
        f->response = kmessage_get_response(&in, f->key, f->version, DECODED_MAX, f->mem);
    } else if (!f->sender.user.p) {
        f->response = decode_body(&in, f->key, f->version, f->mem);
    }
    if (!f->response) {
        fail(f, KERR_UNKNOWN_SERVER_ERROR, "the controller's response is malformed");
    }
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kforward_slot *slot = owner;
    struct kforward *f = slot->of;
    kadmin_recheck(slot->admin);
    if (!f) {
        return;
    }
    if (!n->error) {
        take_response(f, n->response);
    } else if (n->error != KERR_REQUEST_TIMED_OUT) {
        fail(f, n->error, "the request could not be sent to the controller");
    }
    kdelayed_complete(&f->delayed);
}

// ---- the request

static bool encode(const struct kforward *f, struct buf *body)
{
    const struct ksender *s = &f->sender;
    if (!s->user.p) {
        return kmsg_try_encode(body, kapi_request_form(kapi_find(f->key), f->version), f->request);
    }
    return kmessage_put_envelope(
        body, &(struct kapi_header){f->key, f->version, 0, s->client_id}, f->request,
        &(struct default_principal_data){.type = SLICE_LIT("User"), .name = s->user},
        slice_of(s->address.ip, s->address.family == 6 ? 16 : 4));
}

static bool send(struct kforward *f, struct kforward_slot *slot, int32_t left_ms)
{
    const struct ksender *s = &f->sender;
    struct buf body = {0};
    if (!encode(f, &body)) {
        fail(f, KERR_INVALID_REQUEST,
             "the request cannot be forwarded, because the user's name or another string is too "
             "long (" KLIMIT_NAME(STRING_BYTES) ")");
        buf_fini(&body);
        return false;
    }
    struct kcluster_change *c = kchange_message(f->admin, KCLUSTER_ASK, SLICE_NULL);
    c->ask.key = s->user.p ? KAPI_envelope : f->key;
    c->ask.version = s->user.p ? 0 : f->version;
    c->ask.request = arena_copy(&c->mem, buf_slice(&body));
    c->ask.timeout_ms = left_ms;
    c->ask.awaits_metadata =
        f->key != KAPI_describe_quorum && f->key != KAPI_list_partition_reassignments;
    buf_fini(&body);
    f->slot = slot;
    slot->admin = f->admin;
    slot->of = f;
    kchange_await(f->admin, &slot->change, c, on_result, slot);
    kchange_send(f->admin, c);
    return true;
}

// Sends the request if a slot is free. Then only its result or its timeout completes it.
//
// Large requests share one slot. A controller may need seconds for each, and their clients are
// dropped while memory is short. With several in line, it would work only for dropped clients.
static bool advance(void *owner)
{
    struct kforward *f = owner;
    int64_t left_ms = mono_diff_ms(f->deadline, f->admin->env->now);
    size_t first = f->is_large ? KFORWARD_SLOTS - 1 : 0;
    for (size_t i = first; i < KFORWARD_SLOTS && !f->slot && left_ms > 0; i++) {
        if (!f->admin->forwarded[i].change.is_open &&
            !send(f, &f->admin->forwarded[i], (int32_t)left_ms)) {
            return true;
        }
    }
    return false;
}

static void settle(struct kforward *f)
{
    if (!f->response && !f->error) {
        fail(f, KERR_REQUEST_TIMED_OUT,
             f->slot ? "no controller has answered in time; the request may still take effect"
                     : "the controllers have not answered earlier requests; this one was not sent");
    }
    if (f->slot) {
        f->slot->of = NULL;
        f->slot = NULL;
    }
}

static void finish(void *owner)
{
    struct kforward *f = owner;
    settle(f);
    f->done(f->owner);
}

bool kforward_begin(struct kadmin *admin, struct kforward *f)
{
    const struct kcluster_api *has = kmetadata_controller_api(admin->meta, f->key);
    if (!has || f->version > has->last || has->first > kapi_find(f->key)->last) {
        fail(f, KERR_UNSUPPORTED_VERSION, "the controller does not have this version");
        return false;
    }
    f->version = f->version < has->first ? has->first : f->version;
    f->admin = admin;
    f->deadline = mono_add_ms(admin->env->now, f->timeout_ms);
    f->delayed = (struct kdelayed){.is_complete = advance, .done = finish, .owner = f};
    if (!kdelayed_begin(&admin->waits, &f->delayed, f->timeout_ms + GRACE_MS)) {
        settle(f);
        return false;
    }
    return true;
}

void kforward_cancel(struct kforward *f)
{
    kdelayed_complete(&f->delayed);
}

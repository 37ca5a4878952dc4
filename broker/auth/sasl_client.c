// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/sasl_client.h"

#include "broker/auth/jwt.h"
#include "broker/config/jaas.h"
#include "broker/wire/api.h"

enum { VERSION = 1 }; // of both requests

static void put_request(struct ksasl_client *l, int16_t key, const void *msg, struct buf *out)
{
    const struct kapi_header h = {key, VERSION, ++l->correlation, SLICE_LIT("replica")};
    size_t at = out->n;
    buf_put_i32(out, 0);
    kapi_put_header(out, &h);
    kmsg_encode(out, kapi_request_form(kapi_find(key), VERSION), msg);
    be32_put(out->p + at, (uint32_t)(out->n - at - 4));
}

static void put_token(struct ksasl_client *l, struct slice token, struct buf *out)
{
    struct sasl_authenticate_request q = {.auth_bytes = token};
    put_request(l, KAPI_sasl_authenticate, &q, out);
}

void ksasl_client_begin(struct ksasl_client *l, const struct ksasl *as, struct slice fresh,
                        struct buf *out)
{
    ksasl_client_fini(l);
    l->as = as;
    if (as->own_mechanism == KSASL_PLAIN) {
        buf_put_u8(&l->token, 0);
        buf_put_slice(&l->token, as->own.name);
        buf_put_u8(&l->token, 0);
        buf_put_slice(&l->token, as->own.password);
    } else if (as->own_mechanism == KSASL_OAUTHBEARER) {
        jwt_message_put(as->oauth, fresh, &l->token);
    } else if (as->own_mechanism == KSASL_MSK_IAM) {
        buf_put_slice(&l->token, fresh);
    } else if (as->own_mechanism != KSASL_GSSAPI) {
        scram_client_begin(&l->scram,
                           as->own_mechanism == KSASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512,
                           as->own.name, as->own_is_token, fresh, &l->token);
    }
    struct sasl_handshake_request q = {.mechanism = slice_str(ksasl_name(as->own_mechanism))};
    put_request(l, KAPI_sasl_handshake, &q, out);
}

static bool step_token(struct ksasl_client *l, struct slice token, struct buf *out)
{
    struct buf proof = {0};
    bool ok = true;
    if (l->as->own_mechanism == KSASL_PLAIN || l->as->own_mechanism == KSASL_MSK_IAM) {
        l->state = KSASL_CLIENT_DONE;
    } else if (l->as->own_mechanism == KSASL_OAUTHBEARER) {
        ok = token.n == 0; // A refusal comes as a challenge.
        l->state = KSASL_CLIENT_DONE;
    } else if (l->state == KSASL_CLIENT_PROOF) {
        ok = scram_client_end(&l->scram, token);
        l->state = KSASL_CLIENT_DONE;
    } else {
        ok = scram_client_prove(&l->scram, l->as->own.password, token, &proof);
        put_token(l, buf_slice(&proof), out);
        l->state = KSASL_CLIENT_PROOF;
    }
    buf_fini(&proof);
    return ok;
}

static bool take_response(struct ksasl_client *l, struct kin *in, struct arena *mem,
                          struct buf *out, struct buf *why)
{
    enum { DECODED_MAX = 1 << 20 };
    bool is_handshake = l->state == KSASL_CLIENT_HANDSHAKE;
    int16_t key = is_handshake ? KAPI_sasl_handshake : KAPI_sasl_authenticate, error;
    struct sasl_handshake_response h = {0};
    struct sasl_authenticate_response a = {0};
    bool ok = kin_i32(in) == l->correlation && l->state != KSASL_CLIENT_KERBEROS;
    kmsg_decode(in, kapi_response_form(kapi_find(key), VERSION), DECODED_MAX, mem,
                is_handshake ? (void *)&h : (void *)&a);
    error = is_handshake ? h.error_code : a.error_code;
    if (!ok || in->err) {
        buf_fmt(why, "it answers with something else");
        return false;
    }
    if (error) {
        buf_fmt(why, "%s %.*s", kerr_name(error), SLICE_ARG(a.error_message));
        if (error == KERR_ILLEGAL_SASL_STATE && is_handshake) {
            buf_fmt(why, "(this listener has no SASL)");
        }
        for (int32_t i = 0; error == KERR_UNSUPPORTED_SASL_MECHANISM && i < h.mechanisms_n; i++) {
            buf_fmt(why, "%s%.*s%s", i ? ", " : "(it has ", SLICE_ARG(h.mechanisms[i]),
                    i + 1 == h.mechanisms_n ? ")" : "");
        }
        return false;
    }
    l->session_ms = a.session_lifetime_ms;
    if (l->as->own_mechanism == KSASL_GSSAPI) {
        l->state = l->state == KSASL_CLIENT_PROOF ? KSASL_CLIENT_DONE : KSASL_CLIENT_KERBEROS;
        buf_clear(&l->token);
        buf_put_slice(&l->token, a.auth_bytes);
        return true;
    }
    if (is_handshake) {
        l->state = KSASL_CLIENT_TOKEN;
        put_token(l, buf_slice(&l->token), out);
        return true;
    }
    if (!step_token(l, a.auth_bytes, out)) {
        buf_fmt(why, "%s",
                l->as->own_mechanism == KSASL_OAUTHBEARER
                    ? "it does not accept the token, and its log says why"
                : l->scram.is_too_costly ? "the user's SCRAM credential has too many iterations"
                                         : "it does not know the password either");
        return false;
    }
    return true;
}

bool ksasl_client_step(struct ksasl_client *l, struct slice response, struct buf *out,
                       struct buf *why)
{
    struct arena mem = {0};
    struct kin in = kin_of(response);
    bool ok = take_response(l, &in, &mem, out, why);
    arena_fini(&mem);
    return ok;
}

void ksasl_client_on_kerberos(struct ksasl_client *l, struct slice token, bool is_last,
                              struct buf *out)
{
    must(l->state == KSASL_CLIENT_KERBEROS);
    l->state = is_last ? KSASL_CLIENT_PROOF : KSASL_CLIENT_TOKEN;
    put_token(l, token.n ? token : SLICE_LIT(""), out);
}

void ksasl_client_fini(struct ksasl_client *l)
{
    buf_fini(&l->token);
    scram_client_fini(&l->scram);
    *l = (struct ksasl_client){0};
}

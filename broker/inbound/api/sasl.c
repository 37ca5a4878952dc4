// SPDX-License-Identifier: Apache-2.0
//
// SaslHandshake and SaslAuthenticate. net/sasl_server.h has the mechanisms.
#include "broker/config/jaas.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/conn.h"

void kserve_sasl_handshake(struct khandlers *h, struct krequest *r)
{
    const struct sasl_handshake_request *q = r->msg;
    struct sasl_handshake_response *out = krequest_make(r, &kmsg_sasl_handshake_response, 1);
    struct kconn *c = r->conn;
    const struct ksasl *sasl = &h->set->listeners[c->listener].sasl;
    if (!sasl->is_on || (c->login.state == KLOGIN_COMPLETE && !c->login.until.ns) ||
        c->login.state == KLOGIN_AUTHENTICATING || c->login.state == KLOGIN_FAILED) {
        out->error_code = KERR_ILLEGAL_SASL_STATE;
        krequest_respond(r, out);
        return;
    }
    out->mechanisms = arena_alloc(&r->mem, KSASL_MECHANISMS * sizeof(*out->mechanisms));
    for (enum ksasl_mechanism m = 0; m < KSASL_MECHANISMS; m++) {
        if (sasl->mechanisms & 1U << m) {
            out->mechanisms[out->mechanisms_n++] = slice_str(ksasl_name(m));
        }
    }
    enum ksasl_mechanism m = ksasl_find(q->mechanism);
    if (m == KSASL_MECHANISMS || !(sasl->mechanisms & 1U << m)) {
        out->error_code = KERR_UNSUPPORTED_SASL_MECHANISM;
        klogin_refuse(c, "it wants a mechanism that sasl.enabled.mechanisms does not have");
    } else if (c->login.state == KLOGIN_COMPLETE && m != c->login.mechanism) {
        out->error_code = KERR_ILLEGAL_SASL_STATE; // Kafka: ReauthInfo.saslMechanismUnchanged
        klogin_refuse(c, "it wants to authenticate again with another mechanism");
    } else {
        c->login.state = KLOGIN_AUTHENTICATING;
        c->login.mechanism = m;
        c->login.raw = r->head.version == 0;
    }
    krequest_respond(r, out);
}

void kserve_sasl_authenticate(struct khandlers *h, struct krequest *r)
{
    const struct sasl_authenticate_request *q = r->msg;
    struct kconn *c = r->conn;
    if (c->login.state == KLOGIN_AUTHENTICATING && !c->login.raw) {
        c->login.waiting = r;
        klogin_step(c, q->auth_bytes);
        return;
    }
    struct sasl_authenticate_response *out = krequest_make(r, &kmsg_sasl_authenticate_response, 1);
    out->error_code = KERR_ILLEGAL_SASL_STATE;
    out->error_message = h->set->listeners[c->listener].sasl.is_on
                             ? SLICE_LIT("SaslHandshake has to come first")
                             : SLICE_LIT("this listener asks nobody for a password");
    krequest_respond(r, out);
}

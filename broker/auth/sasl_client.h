// SPDX-License-Identifier: Apache-2.0
//
// struct kown_login: this broker authenticates itself at another one. Answers go in, requests come
// out.
#pragma once

#include "broker/auth/scram.h"
#include "broker/config/settings.h"

enum kown_login_state {
    KOWN_LOGIN_HANDSHAKE,
    KOWN_LOGIN_TOKEN,
    KOWN_LOGIN_KERBEROS, // `token` is with the library until kown_login_on_kerberos()
    KOWN_LOGIN_PROOF,
    KOWN_LOGIN_DONE
};

struct kown_login {
    const struct ksasl *as;
    enum kown_login_state state;
    int32_t correlation;
    struct buf token; // the first one to send; with GSSAPI the last one received
    struct scram_client scram;
};

// Appends the first request to `out`. nonce: random text without commas, for SCRAM.
void kown_login_begin(struct kown_login *l, const struct ksasl *as, struct slice nonce,
                      struct buf *out);
// Takes an answer without its length. False: this broker is refused, and `why` says why.
must_check bool kown_login_step(struct kown_login *l, struct slice answer, struct buf *out,
                                struct buf *why);
void kown_login_on_kerberos(struct kown_login *l, struct slice token, bool is_last,
                            struct buf *out);
void kown_login_fini(struct kown_login *l);

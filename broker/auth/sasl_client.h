// SPDX-License-Identifier: Apache-2.0
//
// struct ksasl_client: authenticates this broker at another one. It takes responses and produces
// requests, and does no I/O.
#pragma once

#include "broker/auth/scram.h"
#include "broker/config/settings.h"

enum ksasl_client_state {
    KSASL_CLIENT_HANDSHAKE,
    KSASL_CLIENT_TOKEN,
    KSASL_CLIENT_KERBEROS, // `token` is with the library until ksasl_client_on_kerberos()
    KSASL_CLIENT_PROOF,
    KSASL_CLIENT_DONE
};

struct ksasl_client {
    const struct ksasl *as;
    enum ksasl_client_state state;
    int32_t correlation;
    struct buf token; // the first token to send; with GSSAPI the last token received
    struct scram_client scram;
    int64_t session_ms; // when it is done: how long the login counts; 0: for ever
};

// Appends the first request to `out`. fresh: random text without commas for SCRAM, and the node's
// token for OAUTHBEARER and AWS_MSK_IAM.
void ksasl_client_begin(struct ksasl_client *l, const struct ksasl *as, struct slice fresh,
                        struct buf *out);
// Takes a response without its length. If the login fails, it returns false and fills `why`.
must_check bool ksasl_client_step(struct ksasl_client *l, struct slice response, struct buf *out,
                                  struct buf *why);
void ksasl_client_on_kerberos(struct ksasl_client *l, struct slice token, bool is_last,
                              struct buf *out);
void ksasl_client_fini(struct ksasl_client *l);

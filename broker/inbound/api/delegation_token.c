// SPDX-License-Identifier: Apache-2.0
//
// CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken and DescribeDelegationToken.
// This broker has no delegation tokens, and tools recognize that by the error code.
#include "broker/inbound/api/handlers.h"

enum { REFUSAL = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED };

void kserve_create_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct create_delegation_token_response *out =
        krequest_make(r, &kmsg_create_delegation_token_response, 1);
    out->error_code = REFUSAL;
    out->principal_type = out->token_requester_principal_type = SLICE_LIT("User");
    out->principal_name = out->token_requester_principal_name = SLICE_LIT("ANONYMOUS");
    out->issue_timestamp_ms = out->expiry_timestamp_ms = out->max_timestamp_ms = -1;
    krequest_respond(r, out);
}

void kserve_renew_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct renew_delegation_token_response out = {.error_code = REFUSAL, .expiry_timestamp_ms = -1};
    krequest_respond(r, &out);
}

void kserve_expire_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct expire_delegation_token_response out = {.error_code = REFUSAL,
                                                   .expiry_timestamp_ms = -1};
    krequest_respond(r, &out);
}

void kserve_describe_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct describe_delegation_token_response out = {.error_code = REFUSAL};
    krequest_respond(r, &out);
}

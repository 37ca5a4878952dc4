// SPDX-License-Identifier: Apache-2.0
//
// Delegation tokens, which this broker does not have. Administrators and tests tell by the error
// that there are none.
#include "broker/api/handlers.h"

void kserve_create_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct create_delegation_token_response *a =
        krequest_make(r, &kmsg_create_delegation_token_response, 1);
    a->error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    a->principal_type = a->token_requester_principal_type = SLICE_LIT("User");
    a->principal_name = a->token_requester_principal_name = SLICE_LIT("ANONYMOUS");
    a->issue_timestamp_ms = a->expiry_timestamp_ms = a->max_timestamp_ms = -1;
    krequest_respond(r, a);
}

void kserve_renew_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct renew_delegation_token_response *a =
        krequest_make(r, &kmsg_renew_delegation_token_response, 1);
    a->error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    a->expiry_timestamp_ms = -1;
    krequest_respond(r, a);
}

void kserve_expire_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct expire_delegation_token_response *a =
        krequest_make(r, &kmsg_expire_delegation_token_response, 1);
    a->error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    a->expiry_timestamp_ms = -1;
    krequest_respond(r, a);
}

void kserve_describe_delegation_token(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct describe_delegation_token_response *a =
        krequest_make(r, &kmsg_describe_delegation_token_response, 1);
    a->error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    krequest_respond(r, a);
}

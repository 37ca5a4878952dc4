// SPDX-License-Identifier: Apache-2.0
//
// struct ksplit: a request that is served in parts. Some requests list names, and each name can
// cost much time and many bytes of the response. The handler gets such a request once for each
// name, as if the client had listed only that one. Other connections are served in between, and
// only the encoded elements of the response are kept.
#pragma once
#include "broker/wire/api.h"

struct krequest;

struct ksplit {
    const struct kmsg_field *request_list, *response_list;
    uint8_t *rest; // the names that are still to be served
    int32_t rest_n;
    struct buf elements; // of the response's list
    int32_t elements_n;
    size_t at;        // how many bytes of the request's `out` come before them
    size_t on_budget; // bytes
    struct arena mem; // of the decoded request. The request's own arena lasts for one part
};

enum ksplit_result { KSPLIT_MORE, KSPLIT_COMPLETE, KSPLIT_TOO_LARGE };

// For a request that has just been decoded. NULL: it is served in one piece.
struct ksplit *ksplit_new(struct krequest *r);
void ksplit_free(struct krequest *r); // r->split may be NULL
// Puts the next name into r->msg.
void ksplit_begin_part(struct krequest *r);
// Takes the elements of a part's response. After the last part, the list of that response becomes
// a gap for the elements of all parts.
enum ksplit_result ksplit_end_part(struct krequest *r, void *response);

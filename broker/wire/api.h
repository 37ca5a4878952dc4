// SPDX-License-Identifier: Apache-2.0
//
// Kafka's requests by key: their messages, versions and headers.
//
// A request begins with key, version, correlation id and client id; in flexible versions tagged
// fields follow. A response begins with the correlation id, in flexible versions again with tagged
// fields, except that of ApiVersions, which every client must be able to read.
#pragma once

#include "broker/wire/kmsg.h"

enum kapi_key {
#define API(key, name, first, last, flexible) KAPI_##name = (key),
#include "broker/wire/api.def"
#undef API
};

struct kapi {
    int16_t key, first, last;
    int16_t flexible; // first flexible version
    const char *name;
    const struct kmsg_struct *request, *response;
};

const struct kapi *kapi_find(int16_t key); // NULL: unknown
struct kmsg_form kapi_request_form(const struct kapi *api, int16_t version);
struct kmsg_form kapi_response_form(const struct kapi *api, int16_t version);

struct kapi_header {
    int16_t key, version;
    int32_t correlation;
    struct slice client; // the client id; may be null
};

// Key, version and correlation id can be trusted even when the rest is malformed, if in->err is not
// ERR_CUT. What follows the header is the message.
void kapi_get_header(struct kin *in, struct kapi_header *h);
void kapi_put_header(struct buf *b, const struct kapi_header *h); // of a request
void kapi_put_response_header(struct buf *b, const struct kapi *api, int16_t version,
                              int32_t correlation);

enum kerr {
#define KERR(code, name) KERR_##name = (code),
#include "broker/wire/kerr.def"
#undef KERR
};

const char *kerr_name(int16_t code);

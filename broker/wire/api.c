// SPDX-License-Identifier: Apache-2.0
#include "broker/wire/api.h"

#include "broker/limits.h"

enum { NEVER = INT16_MAX };

static const struct kapi apis[] = {
#define API(key_, name_, first_, last_, flexible_) \
    {.key = (key_),                                \
     .first = (first_),                            \
     .last = (last_),                              \
     .flexible = (flexible_),                      \
     .name = #name_,                               \
     .request = &kmsg_##name_##_request,           \
     .response = &kmsg_##name_##_response},
#include "broker/wire/api.def"
#undef API
};

const struct kapi *kapi_find(int16_t key)
{
    for (size_t i = 0; i < sizeof(apis) / sizeof(apis[0]); i++) {
        if (apis[i].key == key) {
            return &apis[i];
        }
    }
    return NULL;
}

static bool is_flexible(const struct kapi *api, int16_t version)
{
    return version >= api->flexible;
}

struct kmsg_form kapi_request_form(const struct kapi *api, int16_t version)
{
    return (struct kmsg_form){api->request, version, is_flexible(api, version)};
}

struct kmsg_form kapi_response_form(const struct kapi *api, int16_t version)
{
    return (struct kmsg_form){api->response, version, is_flexible(api, version)};
}

static void skip_tags(struct kin *in)
{
    uint64_t n = kin_varuint(in, UINT32_MAX);
    if (n > KLIMIT_HEADER_TAGS) {
        kin_fail(in, ERR_LIMIT);
    }
    for (; n && !in->err; n--) {
        kin_varuint(in, UINT32_MAX);
        kin_take(in, kin_varuint(in, UINT32_MAX));
    }
}

void kapi_get_header(struct kin *in, struct kapi_header *h)
{
    *h = (struct kapi_header){0};
    h->key = kin_i16(in);
    h->version = kin_i16(in);
    h->correlation = kin_i32(in);
    if (h->key == KAPI_controlled_shutdown && h->version == 0) {
        return; // the only request without a client id
    }
    h->client = kin_str(in);
    const struct kapi *api = kapi_find(h->key);
    if (api && is_flexible(api, h->version)) {
        skip_tags(in);
    }
}

void kapi_put_header(struct buf *b, const struct kapi_header *h)
{
    kout_i16(b, h->key);
    kout_i16(b, h->version);
    buf_put_i32(b, h->correlation);
    if (h->key == KAPI_controlled_shutdown && h->version == 0) {
        return;
    }
    kout_str(b, h->client);
    const struct kapi *api = kapi_find(h->key);
    if (api && is_flexible(api, h->version)) {
        buf_put_u8(b, 0);
    }
}

void kapi_put_response_header(struct buf *b, const struct kapi *api, int16_t version,
                              int32_t correlation)
{
    buf_put_i32(b, correlation);
    if (is_flexible(api, version) && api->key != KAPI_api_versions) {
        buf_put_u8(b, 0);
    }
}

const char *kerr_name(int16_t code)
{
    switch (code) {
#define KERR(code, name) \
    case code:           \
        return #name;
#include "broker/wire/kerr.def"
#undef KERR
    default:
        return "?";
    }
}

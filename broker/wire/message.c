// SPDX-License-Identifier: Apache-2.0
#include "broker/wire/message.h"

void kmessage_put_request(struct buf *b, const struct kapi_header *h, const void *msg)
{
    kapi_put_header(b, h);
    kmsg_encode(b, kapi_request_form(kapi_find(h->key), h->version), msg);
}

// Kafka: ForwardingManager and DefaultKafkaPrincipalBuilder.serialize().
bool kmessage_put_envelope(struct buf *b, const struct kapi_header *h, const void *msg,
                           const struct default_principal_data *principal, struct slice address)
{
    struct buf request = {0}, who = {0};
    kapi_put_header(&request, h);
    kout_i16(&who, 0);
    bool fits =
        kmsg_try_encode(&request, kapi_request_form(kapi_find(h->key), h->version), msg) &&
        kmsg_try_encode(&who, (struct kmsg_form){&kmsg_default_principal_data, 0, true}, principal);
    struct envelope_request q = {buf_slice(&request), buf_slice(&who), address};
    if (fits) {
        kmsg_encode(b, kapi_request_form(kapi_find(KAPI_envelope), 0), &q);
    }
    buf_fini(&request);
    buf_fini(&who);
    return fits;
}

void *kmessage_get_response(struct kin *in, int16_t key, int16_t version, size_t memory_max,
                            struct arena *mem)
{
    struct kmsg_form form = kapi_response_form(kapi_find(key), version);
    bool has_tags = form.flexible && key != KAPI_api_versions;
    for (uint64_t n = has_tags ? kin_varuint(in, UINT32_MAX) : 0; n && !in->err; n--) {
        kin_varuint(in, UINT32_MAX);
        kin_take(in, kin_varuint(in, UINT32_MAX));
    }
    void *msg = kmsg_make(mem, form.type, 1);
    kmsg_decode(in, form, memory_max, mem, msg);
    return in->err ? NULL : msg;
}

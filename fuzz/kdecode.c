// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as a number, and as the key and the value of a record of an internal topic. The result
// is a message, or JSON.
#include <jansson.h>

#include "base/must.h"
#include "broker/outbound/decode/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct kdecoded d)
{
    json_t *v = json_loadb((const char *)d.json.p, d.json.n,
                           JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL);
    must(!v != !d.error);
    json_decref(v);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const topics[] = {"__consumer_offsets", "__transaction_state",
                                         "__share_group_state"};
    struct slice bytes = slice_of(data, size);
    struct arena mem = {0};
    for (enum kdecode_as as = KDECODE_INT16; as < KDECODE_WAYS; as++) {
        check(kdecode_scalar(as, bytes, &mem));
    }
    for (size_t i = 0; i < sizeof(topics) / sizeof(*topics); i++) {
        const struct kinternal_type *type = kinternal_type_of(slice_str(topics[i]), bytes);
        check(kinternal_decode(type, true, bytes, &mem));
        check(kinternal_decode(type, false, slice_skip(bytes, size < 2 ? 0 : 2), &mem));
    }
    arena_fini(&mem);
    return 0;
}

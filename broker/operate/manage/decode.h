// SPDX-License-Identifier: Apache-2.0
//
// Decodes the keys and values of records to JSON, outside of the loop (docs/decisions/0044). A
// record that cannot be decoded gets a message, and does not fail the operation.
//
// The JSON of a record keeps its bytes, and gains "key_decoded" or "value_decoded":
//
//   {"format": "avro", "schema": "7", "json": {"name": "anna"}}
//   {"format": null, "schema": "8", "error": "the bytes do not fit schema 8: ..."}
//
// "schema" is an id, a GUID or null. A browser would round the numbers of "json", so it gets the
// same as a string in "text". If that was shortened, "size" has its full length in bytes.
#pragma once

#include "broker/operate/manage/record_json.h"
#include "broker/outbound/client/task.h"
#include "broker/outbound/decode/datum.h"

// A caller begins the operation when its records have this many bytes, or earlier.
enum { KMANAGE_DECODE_BYTES = 512 << 10 };

struct kmanage_decode {
    struct ktask task;

    enum kdecode_as key_as, value_as;
    const struct kmanage_record *records;
    int32_t n;

    // The key and the value of each record. If they are large, a broker gets only the first ones.
    struct kdecoded *results;
    size_t results_n;
};

// Whether the operation would do anything with some record of a topic, with one of the encoded
// records of a batch, or with this record. All are cheap, and may be called from a job.
bool kmanage_decode_may_apply(const struct kclient *c, enum kdecode_as key_as,
                              enum kdecode_as value_as, struct slice topic);
bool kmanage_decode_may_apply_to_batch(enum kdecode_as key_as, enum kdecode_as value_as,
                                       struct slice topic, struct slice records);
bool kmanage_decode_applies(const struct kclient *c, enum kdecode_as key_as,
                            enum kdecode_as value_as, const struct kmanage_record *r);
void kmanage_decode_begin(struct kmanage_decode *op);

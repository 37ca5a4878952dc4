// SPDX-License-Identifier: Apache-2.0
//
// A record, and its form as a JSON object:
//
//   {"topic": "orders", "partition": 0, "offset": 7, "timestamp": 1795249672123,
//    "key": "anna", "value": "AP8=", "value_encoding": "base64",
//    "headers": [{"key": "trace", "value": "a1"}]}
//
// - The keys and values of records and headers are text or null. Bytes that are not UTF-8 are in
//   base64, and "key_encoding" or "value_encoding" then says so.
// - If one was shortened, "key_size" or "value_size" has its full length in bytes. If headers were
//   left out, "header_count" has their full number.
// - "timestamp" is in milliseconds since 1970, or null. "append_time": true is added if the broker
//   has set it.
// - "aborted": true is added if its transaction was aborted, and "pending": true if the outcome is
//   not known yet. That is so while its transaction or an older one in the partition is open.
//
// A record that is read needs only "value". An encoding may also be "hex" or "utf-8", and the
// headers may be an object {"trace": "a1"}. "topic", "offset" and "append_time" are ignored, and
// so are the decoded forms. It may also be a record of kcat (kcat_json.h).
#pragma once

#include "base/arena.h"
#include "base/json.h"
#include "broker/wire/kin.h"

struct kmanage_record {
    struct slice topic;
    int32_t partition;         // -1 in a new record: the writer chooses
    int64_t offset, timestamp; // -1: none
    bool is_append_time, is_aborted, is_pending;
    struct slice key, value; // may be null
    struct slice headers;    // as in a batch
    int32_t headers_n;
};

struct kmanage_header {
    struct slice key, value; // the value may be null
};

struct kmanage_header kmanage_header_get(struct kin *headers);
void kmanage_header_put(struct buf *headers, struct kmanage_header h);

// `cut` bounds the bytes of the key, of the value, and of all headers together. 0: no bound.
void kmanage_record_json(struct json *j, const struct kmanage_record *r, size_t cut);
// The same, into an object that the caller has begun.
void kmanage_record_members(struct json *j, const struct kmanage_record *r, size_t cut);
// Reads one object. Returns NULL, or a sentence that says what is wrong. Both live in the arena.
const char *kmanage_record_from_json(struct slice text, struct arena *a, struct kmanage_record *r);

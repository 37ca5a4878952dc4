// SPDX-License-Identifier: Apache-2.0
//
// A page of the records of a topic, for the console.
//
//   {"records": [as in record_json.h], "previous": "0:12,1:0", "next": "0:15,1:20",
//    "has_previous": true, "has_next": false}
//
// The records are in the order of their offsets, and partitions are merged by time. `previous` and
// `next` are the positions before and behind the page. A page ends early if its records are large,
// so it may be short or empty although `has_next` is true.
//
// With a filter, a page is one step of a search, and ends after a fraction of a second. It also has
// "searched" and "total", which count offsets from the start of the topic, and "bytes", which this
// step has fetched or decompressed. "undecoded" counts its records of which only the bytes could be
// searched, and "decode_error" has the first reason.
#pragma once

#include "broker/operate/manage/read.h"

enum { KMANAGE_PAGE_MAX = 1000 }; // records

struct kmanage_page {
    struct ktask task;

    // `from` selects the records. With KREAD_LAST, `max` takes the place of from.number.
    struct slice topic;
    int32_t partition; // -1: all
    struct kread_from from;
    bool is_committed;            // leaves out aborted and open transactions
    int32_t max;                  // 1 to KMANAGE_PAGE_MAX
    size_t cut;                   // as for kmanage_record_json()
    int32_t wait_ms;              // how long to wait if there is no record yet
    const struct kfilter *filter; // or NULL
    enum kdecode_as key_as, value_as;
    bool is_csv; // A record is {"partition", "offset", "csv"}, and the page has "csv_heading".

    // Private.
    struct kreader reader;
    struct ktask child;
    struct arena_chunk *chunk; // the first of the child's arena
    struct slice *records;     // as JSON
    int32_t records_n;
    size_t bytes;
    struct slice previous;
    bool has_previous;
    struct mono deadline;
};

void kmanage_page_begin(struct kmanage_page *op);
void kmanage_page_json(struct json *j, const struct kmanage_page *op);

// SPDX-License-Identifier: Apache-2.0
//
// struct kscan: picks the wanted records from the partitions of a Fetch response, merged by time.
// It is the part of a reader that computes. It knows nothing of the reader, so it can run in a job.
#pragma once

#include "broker/operate/manage/decode.h"
#include "broker/operate/manage/fetched.h"
#include "broker/operate/manage/filter.h"
#include "broker/storage/batch/unpack.h"

struct kscan_source {
    struct kfetched fetched;
    int64_t last_early; // the offset of its last record from before until_ms; 0: none
};

struct kscan {
    // The caller zeroes the struct and sets these. kscan_fini() finishes the sources.
    struct kscan_source *sources;
    size_t sources_n;
    size_t budget;                // as for kfetched_peek()
    int64_t since_ms, until_ms;   // A record without a timestamp is always in this range.
    const struct kfilter *filter; // NULL: all records
    // A record that this client would decode passes the filter, because its text is not known yet.
    const struct kclient *decoder; // or NULL
    enum kdecode_as key_as, value_as;

    // The result of a step. It is valid until the next one.
    struct kmanage_record *records;
    int32_t n;
    bool needs_decoding, is_at_end;

    // Private.
    struct kscan_source **heap; // those that have a wanted record
    size_t heap_n;
    int32_t step_max;
    uint32_t seen;
    struct arena mem;
    struct plog_unpacker unpacker;
};

void kscan_step(struct kscan *s); // finds a bounded number of records
void kscan_fini(struct kscan *s);

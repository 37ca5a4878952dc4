// SPDX-License-Identifier: Apache-2.0
//
// struct kseries: the latest values that clients have pushed. Each series belongs to a source,
// which is one instance of a client, and to the family of all series with its name. A source has
// the series of its last push, and a family exists while it has series.
//
// The sources of one user at one address have a common share of the room. A share can grow only
// while it is less than three times what is free. So one share gets three quarters at most, the
// next one three quarters of the rest, and small ones still find room beside them.
//
// A page of /metrics is written in parts, and clients push between them. The cursor of the page
// moves from the heads of the lists to their tails, and whatever is new goes to a head. So a page
// never has a family or a series twice, even if it is removed and added again meanwhile.
#pragma once

#include <sys/queue.h>

#include "base/prometheus.h"
#include "broker/base/names.h"
#include "broker/inbound/telemetry/otlp.h"

// Why a point that a client has pushed is not shown.
enum kdrop { KDROP_LIMIT, KDROP_INVALID, KDROP_UNSUPPORTED, KDROP_UNSUBSCRIBED, KDROPS };

// A zeroed struct is valid and empty.
struct kseries_source {
    struct slice labels; // which tell it from all other sources
    struct kseries_share *share;
    struct knames by_key;
    LIST_HEAD(, kseries_one) all;
    size_t bytes;
    uint64_t pushes;
};

struct kseries {
    struct knames by_name, shares;
    LIST_HEAD(, kseries_family) families;
    size_t n, bytes, bytes_max;
    size_t sources_n;
    uint64_t dropped[KDROPS];
    struct {
        bool has_begun;
        struct kseries_family *family; // NULL: the page is complete
        struct kseries_one *next;      // NULL: the family has not begun
    } cursor;
};

// Who has pushed, as labels of spelling.h.
struct kpusher {
    struct slice identity; // for each series. Those of a source's first push stay
    struct slice details;  // only for the series reeve_broker_client_info
    uint64_t share;        // the same for all sources of a share. That of the first push stays
};

void kseries_init(struct kseries *s, uint64_t seed, size_t bytes_max);
void kseries_fini(struct kseries *s); // All sources have been cleared.

// Replaces the series of the source with the points. A delta is added to the value before it.
void kseries_put(struct kseries *s, struct kseries_source *source, struct kpusher who,
                 const struct kotlp_metrics *m);
void kseries_clear(struct kseries *s, struct kseries_source *source);

// Appends about `bytes` of the page. True: that was its end, and the next call begins anew.
bool kseries_write(struct kseries *s, struct prom *to, size_t bytes);

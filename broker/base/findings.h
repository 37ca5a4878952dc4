// SPDX-License-Identifier: Apache-2.0
//
// What a broker has to tell its operator through `reeve kafka status` and the console. Findings are
// made anew for each request (api/findings.c), so one ends with its cause.
#pragma once

#include "base/arena.h"

// The verdict that the cluster gets at best. The numbers are sent to clients.
enum kfinding_severity { KFINDING_NOTICE, KFINDING_DEGRADED, KFINDING_FAILING };

enum { KFINDINGS_MAX = 64, KFINDINGS_OF_KIND_MAX = 8, KFINDING_TEXT_MAX = 600 };

struct kfindings_entry {
    const char *kind, *text;
    enum kfinding_severity severity;
};

struct kfindings {
    int32_t self; // this broker's id
    struct arena mem;
    struct kfindings_entry v[KFINDINGS_MAX];
    int32_t n;
};

// `kind` is a literal in snake_case, on which scripts may rely. The text begins in lower case, has
// no final full stop, and names the way out. Clients show equal texts of several brokers once. What
// exceeds a bound is dropped.
void kfindings_add(struct kfindings *to, const char *kind, enum kfinding_severity severity,
                   const char *fmt, ...) __attribute__((format(printf, 4, 5)));

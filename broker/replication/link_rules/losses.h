// SPDX-License-Identifier: Apache-2.0
//
// struct klink_losses: what a command for a link would lose. The list is bounded, and the digest
// covers all of it in any order. A user accepts the list by sending that digest.
#pragma once

#include "broker/metadata/links.h"

enum { KLINK_LOSSES_MAX = 10000 };

// It begins zeroed, except for `mem`.
struct klink_losses {
    struct arena *mem;
    struct link_loss *v;
    int32_t n, count;
    int64_t cut_offsets;
    uint64_t sum;
};

// These two make a loss without its text.
static inline struct link_loss klink_loss_in(enum klink_loss_kind kind, struct slice name,
                                             int32_t partition, int64_t count)
{
    return (struct link_loss){(int8_t)kind, name, partition, count, SLICE_NULL};
}

static inline struct link_loss klink_loss_of(enum klink_loss_kind kind, struct slice name)
{
    return klink_loss_in(kind, name, -1, -1);
}

void klink_losses_add(struct klink_losses *all, struct link_loss loss); // copies the texts
int64_t klink_losses_digest(const struct klink_losses *all);            // 0: there are none
// Fills the fields about losses with sorted copies.
void klink_losses_put(const struct klink_losses *all, struct arena *mem,
                      struct alter_link_response *to);

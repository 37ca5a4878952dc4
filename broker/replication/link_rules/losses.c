// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/losses.h"

#include <stdlib.h>

#include "base/hash.h"

static struct link_loss copy(struct link_loss loss, struct arena *mem)
{
    loss.name = loss.name.n ? arena_copy(mem, loss.name) : SLICE_LIT("");
    loss.text = arena_copy(mem, loss.text);
    return loss;
}

// The digest leaves the text out, which may quote a number that moves, such as an active group's.
void klink_losses_add(struct klink_losses *all, struct link_loss loss)
{
    uint8_t numbers[1 + sizeof(int32_t) + sizeof(int64_t)] = {(uint8_t)loss.kind};
    be32_put(numbers + 1, (uint32_t)loss.partition);
    be64_put(numbers + 1 + sizeof(int32_t), (uint64_t)loss.count);
    all->sum += hash_bytes(hash_bytes(0, slice_of(numbers, sizeof(numbers))), loss.name);
    all->count += all->count < INT32_MAX;
    if (loss.kind == KLINK_LOSS_CUT && loss.count > 0) {
        all->cut_offsets += loss.count < INT64_MAX - all->cut_offsets ? loss.count : 0;
    }
    all->v = all->v ? all->v : arena_alloc(all->mem, KLINK_LOSSES_MAX * sizeof(*all->v));
    if (all->n < KLINK_LOSSES_MAX) {
        all->v[all->n++] = copy(loss, all->mem);
    }
}

int64_t klink_losses_digest(const struct klink_losses *all)
{
    return all->count ? (int64_t)(all->sum >> 1 | 1) : 0;
}

static int compare(const void *x, const void *y)
{
    const struct link_loss *a = x, *b = y;
    int order = a->kind != b->kind ? a->kind - b->kind : klinks_compare(&a->name, &b->name);
    order = order ? order : (a->partition > b->partition) - (a->partition < b->partition);
    return order ? order : klinks_compare(&a->text, &b->text);
}

void klink_losses_put(const struct klink_losses *all, struct arena *mem,
                      struct alter_link_response *to)
{
    to->losses = arena_alloc(mem, ((size_t)all->n + 1) * sizeof(*to->losses));
    for (to->losses_n = 0; to->losses_n < all->n; to->losses_n++) {
        to->losses[to->losses_n] = copy(all->v[to->losses_n], mem);
    }
    qsort(to->losses, (size_t)to->losses_n, sizeof(*to->losses), compare);
    to->loss_count = all->count;
    to->cut_offsets = all->cut_offsets;
    to->digest = klink_losses_digest(all);
}

// SPDX-License-Identifier: Apache-2.0
//
// After each change of the metadata, a broker raises the count in its znode below KZ_STAMPS, and
// then in its log directories (docs/decisions/0038). Nobody else writes that znode, so old
// controllers never catch up with the directories, however long they run.
#include <stdlib.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

// The pause between two stamps grows with the cluster, which so writes at most 100 in a second.
enum { PAUSE_PER_BROKER_MS = 10 };

int64_t kzk_number_of(const struct reeve_result *r)
{
    int64_t n = !r->error && r->data ? strtoll(r->data, NULL, 10) : 0;
    return n > 0 && n < INT64_MAX / 2 ? n : 0;
}

// A restore of an earlier release has left a word in place of the number.
int64_t kzk_era_of(const struct reeve_result *generations)
{
    int64_t era = kzk_number_of(generations);
    return era ? era : generations->data_len > 0;
}

void kzk_get_stamp(struct kzk *k, reeve_done_fn *done)
{
    struct arena a = {0};
    reeve_get_async(k->zk, kzk_path(k, &a, "%s/%d", KZ_STAMPS, k->self.id), NULL, done, k);
    arena_fini(&a);
}

void kzk_note_history(struct kzk *k, const struct reeve_cache_event *ev)
{
    const struct reeve_cache_node *node = ev->node ? ev->node : ev->old;
    k->stamp.is_due |= !node->stat.ephemeral_owner;
    if (ev->type == REEVE_CACHE_CHANGED && !k->is_visitor &&
        strcmp(ev->path + strlen(k->root), KZ_GENERATIONS) == 0) {
        kzk_verify(k); // another broker has accepted old metadata
    }
}

static void on_paused(void *kzk)
{
    struct kzk *k = kzk;
    k->stamp.is_busy = false;
    kzk_stamp(k);
}

static void retry(struct kzk *k)
{
    k->stamp.is_due = true;
    kzk_retry_later(k, on_paused);
}

static void on_written(void *kzk, const struct reeve_result *r)
{
    struct kzk *k = kzk;
    if (r->error) {
        retry(k);
        return;
    }
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_STAMP);
    update->number = k->stamp.count = k->stamp.written;
    kzk_publish(k, update);
    reeve_after(k->zk, PAUSE_PER_BROKER_MS * k->brokers_n, on_paused, k);
}

// The write names the version that was read. Otherwise it could wait in the client while the
// controllers are put back, and then make them look new.
static void on_read(void *kzk, const struct reeve_result *r)
{
    struct kzk *k = kzk;
    if ((r->error && r->error != REEVE_NO_NODE) || !k->is_verified || k->left) {
        retry(k);
        return;
    }
    struct arena a = {0};
    int64_t stored = kzk_number_of(r);
    k->stamp.is_due = false;
    k->stamp.written = (stored > k->stamp.count ? stored : k->stamp.count) + 1;
    const char *text = arena_fmt(&a, "%lld", (long long)k->stamp.written);
    struct reeve_request q = r->error
                                 ? kzk_create(k, r->path, text, strlen(text), REEVE_PERSISTENT)
                                 : reeve_request_set(r->path, text, strlen(text), r->stat.version);
    reeve_submit(k->zk, &q, on_written, k);
    arena_fini(&a);
}

void kzk_stamp(struct kzk *k)
{
    if (k->stamp.is_due && !k->stamp.is_busy && k->is_verified && !k->left) {
        k->stamp.is_busy = true;
        kzk_get_stamp(k, on_read);
    }
}

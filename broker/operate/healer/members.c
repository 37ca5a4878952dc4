// SPDX-License-Identifier: Apache-2.0
//
// The healer's table of brokers.
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/operate/healer/round.h"

struct kheal_conf khealer_conf(const struct ksettings *set)
{
    return (struct kheal_conf){.interval_ms = set->healing_interval_ms,
                               .delay_ms = set->healing_delay_ms,
                               .slow_ms = set->healing_slow_ms,
                               .disk_percent = set->healing_disk_percent,
                               .traffic_bytes = set->healing_traffic};
}

static size_t rank_of(const struct khealer *h, int32_t id)
{
    size_t low = 0;
    for (size_t end = h->members_n; low < end;) {
        size_t middle = low + (end - low) / 2;
        if (h->members[middle].id < id) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return low;
}

struct khealer_member *khealer_member_get(const struct khealer *h, int32_t id)
{
    size_t at = rank_of(h, id);
    return at < h->members_n && h->members[at].id == id ? &h->members[at] : NULL;
}

static int64_t epoch_if_up(const struct kmetadata *meta, int32_t id)
{
    return kbrokers_is_up(meta, id) ? kbrokers_epoch_of(meta, id) : -1;
}

static int64_t now_ms(const struct khealer *h)
{
    return mono_diff_ms(h->rm->env->now, (struct mono){0});
}

static void require(struct khealer *h, int32_t id)
{
    if (khealer_member_get(h, id)) {
        return;
    }
    size_t at = rank_of(h, id);
    mem_grow((void **)&h->members, &h->members_cap, h->members_n + 1, sizeof(*h->members));
    memmove(&h->members[at + 1], &h->members[at], (h->members_n++ - at) * sizeof(*h->members));
    h->members[at] =
        (struct khealer_member){.id = id,
                                .watch = kheal_watch_new(epoch_if_up(h->rm->meta, id), now_ms(h)),
                                .mode = KHEAL_ACT,
                                .reported_epoch = -1};
}

void khealer_members_update(struct khealer *h)
{
    const struct kcluster_update *all = h->rm->meta->brokers;
    struct kheal_conf conf = khealer_conf(h->rm->set);
    for (int32_t i = 0; i < all->brokers_n + all->fenced_n; i++) {
        require(h, i < all->brokers_n ? all->brokers[i].id : all->fenced[i - all->brokers_n].id);
    }
    for (struct khealer_member *m = h->members; m < h->members + h->members_n; m++) {
        kheal_watch_presence(&m->watch, &conf, epoch_if_up(h->rm->meta, m->id), now_ms(h));
    }
}

// Calls require() for each replica if `used` is NULL. Otherwise it marks their brokers there.
static void visit_replicas(struct khealer *h, bool *used)
{
    const struct ktopics *topics = &h->rm->meta->topics;
    for (size_t t = 0; t < topics->table.n; t++) {
        const struct kcluster_topic *image = topics->by_name[t]->image;
        for (int32_t i = 0; i < image->partitions_n; i++) {
            for (int32_t k = 0; k < image->partitions[i].replicas_n; k++) {
                int32_t id = image->partitions[i].replicas[k];
                if (used) {
                    used[rank_of(h, id)] = true;
                } else {
                    require(h, id);
                }
            }
        }
    }
}

void khealer_members_complete(struct khealer *h, struct arena *mem)
{
    visit_replicas(h, NULL);
    const struct kcluster_update *all = h->rm->meta->brokers;
    if (h->members_n == (size_t)all->brokers_n + (size_t)all->fenced_n) {
        return;
    }
    bool *used = arena_zalloc(mem, h->members_n);
    visit_replicas(h, used);
    size_t n = 0;
    for (size_t i = 0; i < h->members_n; i++) {
        h->members[n] = h->members[i];
        n += used[i] || kbrokers_member(h->rm->meta, h->members[i].id);
    }
    h->members_n = n;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/brokers.h"

#include <stdlib.h>

#include "broker/metadata/metadata.h"
#include "broker/metadata/rules.h"

static int compare(const void *x, const void *y)
{
    const struct kcluster_broker *const *a = x, *const *b = y;
    return ((*a)->id > (*b)->id) - ((*a)->id < (*b)->id);
}

void kbrokers_apply(struct kmetadata *meta, struct kcluster_update *n)
{
    const struct kcluster_broker **all = arena_alloc(&n->mem, (size_t)n->brokers_n * sizeof(*all));
    for (int32_t i = 0; i < n->brokers_n; i++) {
        all[i] = &n->brokers[i];
    }
    qsort(all, (size_t)n->brokers_n, sizeof(*all), compare);
    meta->brokers = n;
    meta->brokers_by_id = all;
}

const struct kcluster_broker *kbrokers_find(const struct kmetadata *meta, int32_t id)
{
    for (int32_t low = 0, end = meta->brokers ? meta->brokers->brokers_n : 0; low < end;) {
        int32_t middle = low + (end - low) / 2;
        const struct kcluster_broker *b = meta->brokers_by_id[middle];
        if (b->id == id) {
            return b;
        }
        if (b->id < id) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return NULL;
}

const struct kcluster_broker *kbrokers_member(const struct kmetadata *meta, int32_t id)
{
    const struct kcluster_broker *b = kbrokers_find(meta, id);
    for (int32_t i = 0; !b && meta->brokers && i < meta->brokers->fenced_n; i++) {
        b = meta->brokers->fenced[i].id == id ? &meta->brokers->fenced[i] : NULL;
    }
    return b;
}

bool kbrokers_is_up(const struct kmetadata *meta, int32_t id)
{
    const struct kcluster_broker *b = kbrokers_find(meta, id);
    return b && !b->health.verdict && !b->health.is_deaf;
}

int64_t kbrokers_epoch_of(const struct kmetadata *meta, int32_t id)
{
    const struct kcluster_broker *b = kbrokers_member(meta, id);
    return b ? b->epoch : -1;
}

bool kbrokers_has_online_dir(const struct kcluster_broker *b, struct kcluster_dir dir)
{
    static const uint8_t zeros[sizeof(dir.id) - 1];
    enum { LOST = 2 };
    if (memcmp(dir.id, zeros, sizeof(zeros)) == 0 && dir.id[sizeof(zeros)] <= LOST) {
        return dir.id[sizeof(zeros)] != LOST;
    }
    bool has = b->dirs_n == 0;
    for (int32_t i = 0; i < b->dirs_n; i++) {
        has |= memcmp(b->dirs[i].id, dir.id, sizeof(dir.id)) == 0;
    }
    return has;
}

// Kafka's brokers name a random live one. If a client stays here, it reads what it has written.
int32_t kbrokers_named_controller(const struct kmetadata *meta)
{
    if (!krules_of(meta)->forwards_admin) {
        return meta->controller;
    }
    if (kbrokers_find(meta, meta->self.id)) {
        return meta->self.id;
    }
    return meta->brokers->brokers_n ? meta->brokers->brokers[0].id : -1;
}

const struct kcluster_endpoint *kbrokers_endpoint(const struct kmetadata *meta,
                                                  const struct kcluster_broker *of, size_t listener)
{
    for (int32_t i = 0; i < of->endpoints_n; i++) {
        if (slice_eq_str(of->endpoints[i].listener, meta->set->listeners[listener].name)) {
            return &of->endpoints[i];
        }
    }
    return NULL;
}

int32_t kbrokers_count_own(const struct kmetadata *meta, const struct kcluster_partition *p,
                           int32_t n)
{
    int32_t here = 0;
    for (int32_t i = 0; i < n; i++) {
        here += kcluster_ids_have(p[i].replicas, p[i].replicas_n, meta->self.id);
    }
    return here;
}

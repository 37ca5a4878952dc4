// SPDX-License-Identifier: Apache-2.0
//
// Deletes topics. All replicas delete their logs before the znodes are deleted, so that no broker
// keeps the files of an unknown topic. A broker or disk that is down therefore delays the deletion.
#include "broker/controller/state.h"

static bool is_deleted_at(const struct kctl *c, const struct kctl_topic *t,
                          const struct klist *replicas)
{
    for (int32_t i = 0; i < klist_n(replicas); i++) {
        const struct kctl_broker *b = kctl_find_broker(c, replicas->id[i]);
        if (!b || b->acked < t->changed) {
            return false;
        }
    }
    return true;
}

void kctl_reconcile_deletion(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    bool done = t->write == KCTL_NOTHING && t->writes == 0;
    for (int32_t i = 0; done && i < t->partitions_n; i++) {
        done = !t->partitions[i].offline && is_deleted_at(c, t, t->partitions[i].replicas);
    }
    if (done) {
        t->write = KCTL_REMOVING;
        // A newer version of the topic may have replicas that have not deleted their logs.
        kctl_write(c, t, KCTL_REMOVE, out)->version = t->version;
    }
}

static bool is_acked_by_all(const struct kctl *c, const struct kctl_topic *t)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (c->brokers[i].acked < t->changed) {
            return false;
        }
    }
    return t->writes == 0;
}

// Brokers acknowledge the topics in the order of this list, so the loop can stop at the first one
// that is still needed.
void kctl_sweep(struct kctl *c)
{
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->deleted)) && is_acked_by_all(c, t);) {
        kctl_free_topic(c, t);
    }
}

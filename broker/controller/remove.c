// SPDX-License-Identifier: Apache-2.0
//
// A topic is deleted in this order, so that no broker keeps files of a topic that nobody knows: all
// its replicas delete their files; then its znodes go. So a broker or disk that is down delays it.
#include "broker/controller/state.h"

static bool is_deleted_at(const struct kctl *c, const struct kctl_topic *t,
                          const struct klist *replicas)
{
    for (int32_t i = 0; i < klist_n(replicas); i++) {
        const struct kctl_broker *b = kctl_find_broker(c, replicas->id[i]);
        if (!b || b->told < t->changed) {
            return false;
        }
    }
    return true;
}

void kctl_look_at_deletion(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    bool done = t->write == KCTL_NOTHING && t->writes == 0;
    for (int32_t i = 0; done && i < t->partitions_n; i++) {
        done = !t->partitions[i].offline && is_deleted_at(c, t, t->partitions[i].replicas);
    }
    if (done) {
        t->write = KCTL_REMOVING;
        // Under another version it may have replicas that were not asked.
        kctl_write(c, t, KCTL_REMOVE, out)->version = t->version;
    }
}

static bool is_forgotten(const struct kctl *c, const struct kctl_topic *t)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (c->brokers[i].told < t->changed) {
            return false;
        }
    }
    return t->writes == 0;
}

// Brokers hear of the topics in this order, so those behind the first one can wait for it.
void kctl_sweep(struct kctl *c)
{
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->gone)) && is_forgotten(c, t);) {
        kctl_free_topic(c, t);
    }
}

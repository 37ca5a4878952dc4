// SPDX-License-Identifier: Apache-2.0
//
// Tells a busy source from a stuck one, while a probe waits. It is busy if the service
// answers earlier requests, or if its thread is behind with its tasks and uses CPU time. A thread
// that computes for ever reads no responses, so its session ends.
#include <pthread.h>
#include <stdatomic.h>

#include "broker/cluster/zk/source_internal.h"
#include "client/connector.h"

void kzk_progress_begin(struct kzk *k)
{
    k->progress.has_clock = pthread_getcpuclockid(pthread_self(), &k->progress.clock) == 0;
}

// Without its session a controller would be replaced by one that has the same work to do.
void kzk_keep_session(const struct kzk *k)
{
    client_pulse(k->zk);
}

static void on_asked(void *kzk)
{
    ((struct kzk *)kzk)->progress.is_asked = false;
}

static bool has_computed(struct kzk *k)
{
    struct timespec t;
    int64_t before_ns = k->progress.cpu_ns;
    if (k->progress.has_clock && clock_gettime(k->progress.clock, &t) == 0) {
        k->progress.cpu_ns = (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
    }
    if (atomic_exchange(&k->progress.is_asked, true)) {
        return k->progress.cpu_ns > before_ns;
    }
    if (reeve_post(k->zk, on_asked, k)) {
        k->progress.is_asked = false;
    }
    return false;
}

// The deadline of the session does not move between responses whose requests were sent together.
static bool has_responses(struct kzk *k)
{
    int64_t before_ms = k->progress.deadline_ms;
    k->progress.deadline_ms = reeve_deadline_ms(k->zk);
    return atomic_exchange(&k->progress.has_read, false) || k->progress.deadline_ms > before_ms;
}

bool kzk_is_busy(void *kzk)
{
    bool computes = has_computed(kzk);
    return has_responses(kzk) || computes;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/health/detector.h"

#include "base/strain.h"

enum {
    // A broker that has just registered still loads the metadata, and handshakes take time.
    FIRST_GRACE_TICKS = 2 * KDETECTOR_TICKS,
    DEAF_TICKS = STRAIN_TIMEOUTS * KDETECTOR_TICKS, // of a busy broker. Those of others weigh more
    BUSY_GRACE_TICKS = (STRAIN_TIMEOUTS - 1) * KDETECTOR_TICKS,
    // A broker that has registered again stops asking before all others see its registration.
    STAYS_TICKS = KDETECTOR_TICKS / 2
};

struct kdetector kdetector_of(int32_t id, int64_t process)
{
    return (struct kdetector){.id = id, .process = process, .silent_ticks = -FIRST_GRACE_TICKS};
}

void kdetector_tick(struct kdetector *d, bool is_self_cut_off)
{
    if (d->silent_ticks > 0 && d->grace_ticks) {
        d->grace_ticks--;
    } else {
        d->silent_ticks += d->silent_ticks < KDETECTOR_LONG_TICKS;
    }
    d->stays_ticks -= d->stays_ticks > 0 && !d->status.stays;
    if (!d->status.is_cut_off || is_self_cut_off) {
        d->deaf_ticks = 0;
    } else if (d->deaf_ticks < DEAF_TICKS) {
        d->deaf_ticks += d->status.is_busy ? 1 : STRAIN_TIMEOUTS;
    }
}

bool kdetector_may_rest(const struct kdetector *d)
{
    return d->status.raises_alarms && !d->status.is_unwell && !d->status.is_cut_off &&
           !d->refuses && !d->silent_ticks && !d->stays_ticks;
}

void kdetector_rest(struct kdetector *d)
{
    d->rested_ticks += d->rested_ticks < KDETECTOR_TICKS + BUSY_GRACE_TICKS;
}

static int32_t take_rested(struct kdetector *d, int32_t most)
{
    int32_t n = most < 0 ? 0 : most < d->rested_ticks ? most : d->rested_ticks;
    d->rested_ticks -= n;
    return n;
}

void kdetector_on_hearsay(struct kdetector *d, int32_t ticks)
{
    d->grace_ticks -= take_rested(d, d->grace_ticks);
    d->silent_ticks += take_rested(d, ticks - d->silent_ticks);
}

void kdetector_on_response(struct kdetector *d, struct kdetector_status status)
{
    d->status = status;
    d->has_responded = true;
    d->refuses = false;
    d->silent_ticks = d->rested_ticks = 0;
    d->grace_ticks = status.is_busy ? BUSY_GRACE_TICKS : 0;
    d->deaf_ticks = status.is_cut_off ? d->deaf_ticks : 0;
    d->stays_ticks = status.stays ? STAYS_TICKS : status.is_cut_off ? 0 : d->stays_ticks;
}

// The login may be with a new process at the same address, so it clears no evidence.
void kdetector_on_login(struct kdetector *d)
{
    if (d->silent_ticks > 0 && d->silent_ticks < KDETECTOR_TICKS && !d->refuses) {
        d->silent_ticks = 0;
    }
}

// If it has never responded, the address may be wrong for this broker alone.
void kdetector_on_refused(struct kdetector *d)
{
    d->refuses = d->has_responded;
}

struct kcluster_sighting kdetector_sighting(const struct kdetector *d)
{
    enum kevidence evidence = d->refuses                                ? KEVIDENCE_GONE
                              : d->silent_ticks >= KDETECTOR_LONG_TICKS ? KEVIDENCE_LONG_SILENT
                              : d->silent_ticks >= KDETECTOR_TICKS      ? KEVIDENCE_SILENT
                              : d->status.is_unwell                     ? KEVIDENCE_UNWELL
                                                                        : KEVIDENCE_NONE;
    return (struct kcluster_sighting){.id = d->id,
                                      .process = d->process,
                                      .evidence = evidence,
                                      .stays = d->stays_ticks > 0 && !evidence,
                                      .is_deaf = d->deaf_ticks >= DEAF_TICKS};
}

bool kevidence_is_unreachable(enum kevidence e)
{
    return e != KEVIDENCE_NONE && e != KEVIDENCE_UNWELL;
}

const char *kevidence_text(enum kevidence e)
{
    return e == KEVIDENCE_GONE     ? "its connection has ended, and its port refuses new ones"
           : e == KEVIDENCE_UNWELL ? "it says that its disk hangs"
                                   : "it does not answer heartbeats";
}

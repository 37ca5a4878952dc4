// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/tier_rules.h"

#include "broker/base/text.h"
#include "broker/config/remote.h"

enum { UNLIMITED = -1, AS_TOTAL = -2 };
enum { LIST_BATCH_MAX = 1 << 20 }; // bytes that a broker writes to the list at once

// A topic's limits in one unit.
struct limits {
    int64_t total, local, lag;
};

static struct limits limits_of(const struct ktopic_conf *c, bool is_time)
{
    return is_time
               ? (struct limits){c->retention_ms, c->local_retention_ms, c->remote_lag_ms}
               : (struct limits){c->retention_bytes, c->local_retention_bytes, c->remote_lag_bytes};
}

static bool check_limits(const struct ktopic_conf *c, bool is_time, struct buf *why)
{
    const char *unit = is_time ? "ms" : "bytes";
    struct limits l = limits_of(c, is_time);
    int64_t kept = l.local == AS_TOTAL ? l.total : l.local;
    if (kremote_exceeds_total(l.local, l.total)) {
        buf_fmt(why, "local.retention.%s=%lld: must be neither -1 nor more than retention.%s=%lld",
                unit, (long long)l.local, unit, (long long)l.total);
    } else if (c->remote_copy_off && kept != l.total) {
        buf_fmt(why,
                "with remote.log.copy.disable=true new segments stay on the disks, so "
                "local.retention.%s must be -2 or the same as retention.%s",
                unit, unit);
    } else if (kept > UNLIMITED && l.lag > kept) {
        buf_fmt(why, "remote.copy.lag.%s=%lld: must not be more than the local retention of %lld",
                unit, (long long)l.lag, (long long)kept);
    } else {
        return true;
    }
    return false;
}

// A contradiction that came with a broker's default does not prevent other changes.
static bool keeps_limits(const struct ktopic_conf *before, const struct ktopic_conf *after,
                         bool is_time)
{
    if (!before || !before->remote || before->remote_copy_off != after->remote_copy_off) {
        return false;
    }
    struct limits a = limits_of(before, is_time), b = limits_of(after, is_time);
    return a.total == b.total && a.local == b.local && a.lag == b.lag;
}

static bool is_brokers_own(const struct ksettings *set, struct slice topic)
{
    return ktopic_name_is_internal(topic) || kremote_settings_is_list(set, topic);
}

bool ktier_rules_check(const struct ksettings *set, struct slice topic,
                       const struct ktopic_conf *before, const struct ktopic_conf *after,
                       struct buf *why)
{
    bool was_tiered = before && before->remote;
    const char *refusal = NULL;
    if (!after->remote) {
        refusal = was_tiered && !after->remote_delete
                      ? "remote.storage.enable=false deletes the topic's records in the store, so "
                        "it needs remote.log.delete.on.disable=true; remote.log.copy.disable=true "
                        "keeps them and only ends the uploads"
                      : NULL;
    } else if (!set->remote_enabled && !was_tiered) {
        refusal = "remote.storage.enable=true needs a store, and this node does not have "
                  "remote.log.storage.system.enable=true";
    } else if (is_brokers_own(set, topic)) {
        refusal = "remote.storage.enable=true is not possible for an internal topic";
    } else if (after->cleanup & KCLEANUP_COMPACT) {
        refusal = "remote.storage.enable=true is not possible with cleanup.policy=compact";
    }
    if (refusal) {
        buf_fmt(why, "%s", refusal);
        return false;
    }
    return !after->remote ||
           ((keeps_limits(before, after, false) || check_limits(after, false, why)) &&
            (keeps_limits(before, after, true) || check_limits(after, true, why)));
}

bool ktier_rules_check_own(const struct ksettings *set, struct slice topic, struct kconfig before,
                           struct kconfig after, struct buf *why)
{
    static const struct kcluster_setting safe[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("delete")},
        {SLICE_LIT("retention.bytes"), SLICE_LIT("-1")},
        {SLICE_LIT("retention.ms"), SLICE_LIT("-1")},
        {SLICE_LIT("unclean.leader.election.enable"), SLICE_LIT("false")}};
    size_t n = kremote_settings_is_list(set, topic) ? sizeof(safe) / sizeof(*safe) : 0;
    for (const struct kcluster_setting *s = safe; s < safe + n; s++) {
        struct slice old = kconfig_own(before, s->key), now = kconfig_own(after, s->key);
        if (!slice_eq(old, now) && !ksetting_same_word(slice_trim(now), s->value)) {
            buf_fmt(why,
                    KREMOTE_LIST_TOPIC " lists the segments in the store and must keep all its "
                                       "records, so it needs %.*s=%.*s",
                    SLICE_ARG(s->key), SLICE_ARG(s->value));
            return false;
        }
    }
    return true;
}

void ktier_rules_enforce(const struct ksettings *set, struct slice topic, struct ktopic_conf *c)
{
    c->remote = c->remote && !is_brokers_own(set, topic);
    if (c->remote) {
        c->cleanup &= ~(int64_t)KCLEANUP_COMPACT;
    }
    if (kremote_settings_is_list(set, topic)) {
        c->cleanup = KCLEANUP_DELETE;
        c->retention_bytes = c->retention_ms = UNLIMITED;
        c->unclean_election = false;
        c->flush_messages = 1; // Local segments are deleted on the strength of its records.
        c->segment_bytes = c->segment_bytes > LIST_BATCH_MAX ? c->segment_bytes : LIST_BATCH_MAX;
        c->max_message_bytes =
            c->max_message_bytes > LIST_BATCH_MAX ? c->max_message_bytes : LIST_BATCH_MAX;
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/findings.h"

#include "broker/backup/saver.h"
#include "broker/base/keeper.h"
#include "broker/config/roles.h"
#include "broker/inbound/api/remote_status.h"
#include "broker/replication/backup/backups.h"
#include "broker/replication/controller/leaderless.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/removals.h"
#include "broker/replication/replica/unclaimed.h"
#include "broker/replication/scrub/scrubber.h"
#include "broker/storage/store/aside.h"

void kfindings_of_disks(struct kstore *store, struct kfindings *to)
{
    kaside_find(store, to);
    kunclaimed_find_strays(store, to);
}

static bool has_short_disk(const struct describe_log_dirs_response *out)
{
    bool has = false;
    for (int32_t i = 0; i < out->results_n; i++) {
        has |= out->results[i].usable_bytes >= 0 &&
               out->results[i].usable_bytes < out->results[i].total_bytes / 10;
    }
    return has;
}

// The operator has sized the disks for the retention in this broker's file.
static void find_extended_retention(const struct kmetadata *meta, bool is_short,
                                    struct kfindings *to)
{
    struct kcommon_file own = kroles_common(meta->config.file), now = kroles_common(meta->set);
    struct kconfig common = kbroker_config_stored(meta, SLICE_LIT(KCOMMON_ENTITY));
    struct kconfig of_all = kbroker_config_stored(meta, SLICE_LIT(KBROKER_CONFIG_OF_ALL));
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        const char *name = kcommon_name(key);
        if (!kconfig_own(common, slice_str(name)).p || kconfig_own(of_all, slice_str(name)).p ||
            !kcommon_keeps_less(key, own.values[key], now.values[key])) {
            continue;
        }
        struct slice keeper =
            kconfig_own(common, slice_str(arena_fmt(&to->mem, KKEEPER_KEY, name)));
        kfindings_add(to, KKEEPER_FINDING, is_short ? KFINDING_DEGRADED : KFINDING_NOTICE,
                      "%.*s makes %s keep more records than its file says%s. Correct the files, or "
                      "run `reeve kafka config set --all-brokers %s=VALUE`",
                      SLICE_ARG(keeper.p ? keeper : SLICE_LIT("the file of another broker")),
                      is_short ? arena_fmt(&to->mem, "broker %d", to->self) : "a broker",
                      is_short ? ", and its disk is filling up" : "", name);
    }
}

static void kfindings_of_state(const struct khandlers *h, struct kfindings *to)
{
    kunclaimed_find(h->replicas, to);
    kleaderless_find(h->replicas, to);
    kscrubber_find(h->scrubber, to);
    kremovals_find(h->replicas, to);
    kremote_find(h->replicas->remote, to);
    kbackups_find(h->replicas, to);
    ksaver_find(h->saver, to);
    kremote_status_find(h, to);
    kfindings_of_links(h, to);
    kbroker_config_find(h->meta, to);
}

void kfindings_put(struct krequest *r, struct kfindings *all,
                   struct describe_log_dirs_response *out)
{
    find_extended_retention(r->handlers->meta, has_short_disk(out), all);
    kfindings_of_state(r->handlers, all);
    KLIST_MAKE(r, out->findings, describe_log_dirs_response_finding, all->n);
    for (int32_t i = 0; i < all->n; i++) {
        out->findings[i] = (struct describe_log_dirs_response_finding){
            .kind = slice_str(all->v[i].kind),
            .severity = (int8_t)all->v[i].severity,
            .text = arena_copy(&r->mem, slice_str(all->v[i].text))};
    }
    arena_fini(&all->mem);
}

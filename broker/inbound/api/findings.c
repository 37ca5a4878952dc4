// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/findings.h"

#include "broker/backup/saver.h"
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

// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_fetch/shares.h"

#include "broker/coordination/share_fetch/fetch.h"
#include "broker/metadata/group_config.h"

void kshares_init(struct kshares *rt)
{
    knames_init(&rt->sessions, rt->env->seed);
    knames_init(&rt->partitions, rt->env->seed);
    TAILQ_INIT(&rt->due_fetches);
    TAILQ_INIT(&rt->due_partitions);
    TAILQ_INIT(&rt->listings);
}

void kshares_fini(struct kshares *rt)
{
    must(!rt->sessions.n);
    must(!rt->partitions.n);
    knames_fini(&rt->sessions);
    knames_fini(&rt->partitions);
    arena_fini(&rt->scratch);
}

// Offers the records of a partition to the members that wait for it, the longest waiting first. It
// stops when none are left, so a few records do not wake a hundred members.
static void offer(struct kshare_partition *p)
{
    struct kshare_slot *x;
    for (size_t n = p->waiting_n; n && !p->reading && (x = TAILQ_FIRST(&p->waiting)); n--) {
        if (!x->awaits_read && !kshare_partition_supply(p).n) {
            break;
        }
        kshare_slot_end_wait(x);
        kshare_slot_set_ready(x, true);
        if (x->session->fetch) {
            kshare_fetch_examine(x->session->fetch);
        }
    }
}

// Partitions come first, so that members that have waited get records before those that arrive.
void kshares_run(struct kshares *rt)
{
    while (kshares_are_due(rt)) {
        struct kshare_partition *p = TAILQ_FIRST(&rt->due_partitions);
        if (!p) {
            kshare_fetch_examine(TAILQ_FIRST(&rt->due_fetches));
            continue;
        }
        kshare_partition_refresh(p);
        offer(p);
        kshare_partition_continue(p);
    }
    klistings_trim(rt);
}

static void end_session(struct kshare_session *s, int16_t error)
{
    if (s->fetch) {
        kshare_fetch_abort(s->fetch, error);
    }
    kshare_session_free(s);
}

void kshares_on_closed(struct kshares *rt, uint64_t connection)
{
    for (struct kshare_session *s = LIST_FIRST(kshares_bucket(rt, connection)), *next; s;
         s = next) {
        next = LIST_NEXT(s, link);
        if (s->connection == connection) {
            end_session(s, KERR_SHARE_SESSION_NOT_FOUND);
        }
    }
}

bool kshares_have_session(struct kshares *rt, uint64_t connection)
{
    const struct kshare_session *s = LIST_FIRST(kshares_bucket(rt, connection));
    while (s && s->connection != connection) {
        s = LIST_NEXT(s, link);
    }
    return s != NULL;
}

static bool is_group(const struct kentity *e)
{
    return e && slice_has_prefix(e->name.name, SLICE_LIT(KGROUP_CONFIG_FOLDER));
}

// New settings may let members that wait have records.
void kshares_on_metadata(struct kshares *rt, const struct kmetadata_delta *d)
{
    bool configures = d->settings || is_group(d->entity) || is_group(d->removed_entity);
    size_t at = 0;
    for (struct kname *p; configures && (p = knames_next(&rt->partitions, &at));) {
        kshare_partition_set_due((struct kshare_partition *)p);
    }
    bool ends = d->features && !rt->meta->features.levels[KFEATURE_SHARE];
    for (size_t i = 0; ends && i < KSHARES_BUCKETS; i++) {
        for (struct kshare_session *s = LIST_FIRST(&rt->by_connection[i]), *next; s; s = next) {
            next = LIST_NEXT(s, link);
            end_session(s, KERR_UNSUPPORTED_VERSION);
        }
    }
}

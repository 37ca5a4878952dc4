// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/telemetry/offer.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/slice_text.h"

#define ALL_METRICS "*"

void koffers_fini(struct koffers *all)
{
    arena_fini(&all->mem);
}

// Kafka's controllers accept patterns that this broker cannot read.
static void add(struct koffers *all, const struct kmetadata *meta, const struct kcluster_topic *e)
{
    struct buf why = {0};
    if (ksubscription_read((struct kconfig){e->settings, e->settings_n}, &all->mem, &all->v[all->n],
                           &why)) {
        log_some(&meta->env->log, LOG_WARN, LOG_ONE, hash_bytes(0, e->name),
                 "the subscription %.*s has no effect: %.*s",
                 SLICE_ARG(slice_skip(e->name, strlen(KSUBSCRIPTION_FOLDER))),
                 SLICE_ARG(buf_slice(&why)));
    } else {
        all->n++;
    }
    buf_fini(&why);
}

static int compare_entities(const void *a, const void *b)
{
    return kname_compare((*(const struct kname *const *)a)->name,
                         (*(const struct kname *const *)b)->name);
}

// They are sorted, so that all brokers reach the limit of steps at the same subscription.
static void read_all(struct koffers *all, const struct kmetadata *meta)
{
    const struct kentities *es = &meta->entities;
    arena_fini(&all->mem);
    *all = (struct koffers){.version = es->subscriptions_version};
    const struct kname **found = arena_alloc(&all->mem, (es->subscriptions_n + 1) * sizeof(*found));
    size_t at = 0, n = 0;
    for (const struct kname *x; (x = knames_next(&es->table, &at));) {
        if (slice_has_prefix(x->name, SLICE_LIT(KSUBSCRIPTION_FOLDER))) {
            found[n++] = x;
        }
    }
    qsort(found, n, sizeof(*found), compare_entities);
    all->v = arena_alloc(&all->mem, (n + 1) * sizeof(*all->v));
    for (size_t i = 0; i < n; i++) {
        add(all, meta, ((const struct kentity *)found[i])->image);
    }
}

static int compare_prefixes(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void make_distinct(struct koffer *o)
{
    int32_t n = 0;
    qsort(o->prefixes, (size_t)o->prefixes_n, sizeof(*o->prefixes), compare_prefixes);
    for (int32_t i = 0; i < o->prefixes_n; i++) {
        if (slice_eq_str(o->prefixes[i], ALL_METRICS)) {
            o->prefixes[0] = o->prefixes[i];
            n = 1;
            break;
        }
        if (!n || !slice_eq(o->prefixes[i], o->prefixes[n - 1])) {
            o->prefixes[n++] = o->prefixes[i];
        }
    }
    o->prefixes_n = n;
}

bool koffer_is_librdkafka(struct slice software_name)
{
    return slice_ends_with(software_name, "rdkafka") ||
           slice_has_prefix(software_name, SLICE_LIT("confluent-kafka-"));
}

// librdkafka 2.5.0 aborts its process if it has none of the metrics (its issue 4833).
static bool cannot_take_prefixes(const struct slice client[KSELECTORS])
{
    struct slice version = client[KSELECT_SOFTWARE_VERSION];
    return koffer_is_librdkafka(client[KSELECT_SOFTWARE_NAME]) &&
           (slice_eq_str(version, "2.5.0") || slice_ends_with(version, "-2.5.0"));
}

static bool wants_all(const struct koffer *o)
{
    return o->prefixes_n == 1 && slice_eq_str(o->prefixes[0], ALL_METRICS);
}

static int32_t id_of(const struct koffer *o, struct slice instance_id)
{
    uint32_t sum = hash_crc32((uint32_t)o->interval_ms, instance_id);
    for (int32_t i = 0; i < o->prefixes_n; i++) {
        sum = hash_crc32(hash_crc32(sum, SLICE_LIT(",")), o->prefixes[i]);
    }
    return (int32_t)sum;
}

struct koffer koffer_for(struct koffers *all, const struct kmetadata *meta,
                         const struct slice client[KSELECTORS], struct arena *a)
{
    if (all->version != meta->entities.subscriptions_version) {
        read_all(all, meta);
    }
    struct koffer o = {.interval_ms = KSUBSCRIPTION_INTERVAL_MS};
    const struct ksubscription **matching = arena_alloc(a, (all->n + 1) * sizeof(*matching));
    size_t n = 0, steps = 0, prefixes_n = 0;
    for (const struct ksubscription *s = all->v; all->n && s < all->v + all->n; s++) {
        if (ksubscription_matches(s, client, &steps)) {
            o.interval_ms = !n || s->interval_ms < o.interval_ms ? s->interval_ms : o.interval_ms;
            prefixes_n += (size_t)s->prefixes_n;
            matching[n++] = s;
        }
    }
    o.prefixes = arena_alloc(a, (prefixes_n + 1) * sizeof(*o.prefixes));
    for (size_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < matching[i]->prefixes_n; k++) {
            o.prefixes[o.prefixes_n++] = matching[i]->prefixes[k];
        }
    }
    make_distinct(&o);
    if (!wants_all(&o) && cannot_take_prefixes(client)) {
        o.prefixes_n = 0;
    }
    o.id = id_of(&o, client[KSELECT_INSTANCE_ID]);
    return o;
}

bool koffer_wants(const struct koffer *o, struct slice metric)
{
    for (int32_t i = 0; i < o->prefixes_n; i++) {
        if (slice_has_prefix(metric, o->prefixes[i])) {
            return true;
        }
    }
    return wants_all(o);
}

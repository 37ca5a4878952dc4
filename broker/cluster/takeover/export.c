// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/export.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "broker/cluster/takeover/origin.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/storage/files/checkpoint.h"

enum {
    // The former controllers may have had elections, and brokers records, beyond the imported log.
    EPOCHS_SKIPPED = 1000,
    OFFSETS_SKIPPED = 1000000,
    REFUSALS_SHOWN = 20
};

// ---- helpers

uint32_t kexport_find(struct kexport *x, const char *fmt, ...)
{
    char below[512];
    va_list args;
    va_start(args, fmt);
    vsnprintf(below, sizeof(below), fmt, args);
    va_end(args);
    struct buf path = {0};
    buf_fmt(&path, "%s%s", x->root, below);
    uint32_t node = tree_find(x->tree, buf_slice(&path));
    buf_fini(&path);
    return node;
}

void kexport_refuse(struct kexport *x, const char *fmt, ...)
{
    char line[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(line, sizeof(line), fmt, args);
    va_end(args);
    if (x->refusals++ < REFUSALS_SHOWN) {
        buf_fmt(&x->why, "%s\n", line);
    }
}

uint32_t kexport_first(const struct kexport *x, uint32_t node)
{
    return node ? tree_first_child(x->tree, node) : 0;
}

void kexport_put(struct kexport *x, const struct kraft_record *r)
{
    struct buf why = {0};
    if (kraft_image_apply(&x->image, r, 0, &why)) {
        kexport_refuse(x, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
}

struct kmsg_uuid kexport_id(const char *name)
{
    struct kmsg_uuid id;
    be64_put(id.bytes, hash_bytes(1, slice_str(name)));
    be64_put(id.bytes + 8, hash_bytes(2, slice_str(name)));
    id.bytes[0] &= 0x7f; // or the text could begin with '-', which tools take for an option
    id.bytes[6] = (id.bytes[6] & 0x0f) | 0x40;
    return id;
}

static struct slice data_of(const struct kexport *x, uint32_t node)
{
    return node ? tree_node_data(x->tree, node) : SLICE_NULL;
}

// ---- levels and the position

// The lowest metadata.version with which a release of Kafka has a level of a feature.
static int16_t level_needed(enum kfeature f, int16_t level)
{
    return f == KFEATURE_ELR       ? KRAFT_LEVEL_ELR
           : f == KFEATURE_STREAMS ? KEXPORT_LEVEL_4_2
           : f != KFEATURE_SHARE   ? KEXPORT_LEVEL_4_0
           : level == 1            ? KEXPORT_LEVEL_4_1
                                   : KEXPORT_LEVEL_4_4;
}

static int16_t former_level(const struct ktakeover_origin *o, const char *name)
{
    for (size_t i = 0; i < o->levels_n; i++) {
        if (slice_eq_str(o->levels[i].name, name)) {
            return o->levels[i].level;
        }
    }
    return 0;
}

static void put_level(struct kexport *x, const char *name, int16_t level)
{
    struct kraft_record r = kraft_record_of(KRAFT_FEATURE_RECORD);
    r.feature = (struct feature_record){slice_str(name), level};
    kexport_put(x, &r);
}

// Kafka may have had a feature whose release is newer than its metadata.version.
static void put_features(struct kexport *x, const struct kfeatures *f,
                         const struct ktakeover_origin *origin)
{
    bool is_former_release = x->level >= former_level(origin, KRAFT_LEVEL_FEATURE);
    put_level(x, KRAFT_LEVEL_FEATURE, x->level);
    for (enum kfeature i = 0; i < KFEATURES; i++) {
        const char *name = kfeature_name(i);
        int16_t level = f->levels[i];
        bool had_it = is_former_release && former_level(origin, name) >= level;
        if (level && !had_it && x->level < level_needed(i, level)) {
            kexport_refuse(x,
                           "%s=%d is too high for metadata.version %s. Name the release of Kafka "
                           "with --release, or start the cluster and lower the feature with `reeve "
                           "kafka feature set %s=0 --downgrade`",
                           name, level, kraft_level_name(x->level), name);
        } else if (level) {
            put_level(x, name, level);
        }
    }
}

// Clients take Kafka's offsets for epochs of the features, and ignore levels with a lower epoch.
static void put_header(struct kexport *x)
{
    struct ktakeover_origin origin = {0};
    struct kfeatures features = {0};
    uint32_t node = tree_find(x->tree, slice_str(KZ_KRAFT));
    if (node && !ktakeover_origin_decode(data_of(x, node), &x->mem, &origin)) {
        kexport_refuse(x, "the record of the takeover is malformed");
    }
    node = kexport_find(x, KZ_FEATURES);
    if (node && !kznode_get_features(data_of(x, node), &features)) {
        kexport_refuse(x, "the levels of the features are malformed");
    }
    x->level = x->level ? x->level : former_level(&origin, KRAFT_LEVEL_FEATURE);
    if (!kraft_level_name(x->level)) {
        kexport_refuse(x, "this cluster has not run with Kafka in KRaft mode; name the release "
                          "that will run, as in --release 4.4");
        return;
    }
    put_features(x, &features, &origin);
    int64_t used = origin.end.offset > features.epoch ? origin.end.offset : features.epoch;
    x->image.end =
        (struct kraft_position){used + OFFSETS_SKIPPED, origin.end.epoch + EPOCHS_SKIPPED};
    x->image.timestamp_ms = features.epoch;
}

// ---- nodes

static void put_voters(struct kexport *x)
{
    struct kraft_voter *voters = arena_zalloc(&x->mem, (x->roll->n + 1) * sizeof(*voters));
    int32_t n = 0;
    bool are_fixed = true;
    for (const struct kroll_node *node = x->roll->v; node < x->roll->v + x->roll->n; node++) {
        are_fixed &= !node->is_controller || node->has_fixed_voters;
        if (node->is_voter) {
            struct kraft_voter_endpoint *at = arena_alloc(&x->mem, sizeof(*at));
            *at = (struct kraft_voter_endpoint){node->listener, node->host, (int16_t)node->port};
            voters[n++] = (struct kraft_voter){node->id, node->directory_id, at, 1, {0, 1}};
        }
    }
    if (are_fixed) {
        return;
    }
    if (x->level < KRAFT_LEVEL_3_9) {
        kexport_refuse(x,
                       "controllers without controller.quorum.voters need --release 3.9 or later");
    }
    struct kraft_record r = kraft_record_of(KRAFT_VERSION_RECORD);
    r.kraft_version.kraft_version = 1;
    kexport_put(x, &r);
    r = kraft_record_of(KRAFT_VOTERS_RECORD);
    r.voters.voters = voters;
    r.voters.voters_n = n;
    kexport_put(x, &r);
}

static void set_endpoints(struct kexport *x, struct register_broker_record *r)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    const char *path = arena_fmt(&x->mem, "%s/%d", KZ_MEMBERS, r->broker_id);
    uint32_t copy = kexport_find(x, "%s", path);
    copy = copy ? copy : tree_find(x->tree, slice_str(path)); // earlier releases ignore the root
    struct kcluster_broker b = {0};
    if (!kznode_get_broker(data_of(x, copy), &x->mem, &b)) {
        return;
    }
    r->rack = b.rack;
    r->endpoints = arena_alloc(&x->mem, (size_t)b.endpoints_n * sizeof(*r->endpoints));
    for (const struct kcluster_endpoint *e = b.endpoints; e < b.endpoints + b.endpoints_n; e++) {
        int16_t protocol = sizeof(protocols) / sizeof(*protocols) - 1;
        while (protocol && !slice_eq_str(e->protocol, protocols[protocol])) {
            protocol--;
        }
        r->endpoints[r->endpoints_n++] =
            (struct kraft_endpoint){e->listener, e->host, (int16_t)e->port, protocol};
    }
}

// A registration lasts until the broker starts. Its epoch lets Kafka recognize a clean stop.
static void put_broker(struct kexport *x, int32_t id, int64_t epoch)
{
    struct kraft_record r = kraft_record_of(KRAFT_REGISTER_BROKER_RECORD);
    r.broker.broker_id = id;
    r.broker.broker_epoch = epoch;
    r.broker.incarnation_id = kexport_id(arena_fmt(&x->mem, "%d %lld", id, (long long)epoch));
    r.broker.fenced = true;
    set_endpoints(x, &r.broker);
    size_t n = x->image.tables[KRAFT_FEATURES].n;
    const void **features = kraft_image_sorted(&x->image, KRAFT_FEATURES, &x->mem);
    r.broker.features = arena_alloc(&x->mem, n * sizeof(*r.broker.features));
    for (size_t i = 0; i < n; i++) {
        const struct kraft_feature *f = features[i];
        r.broker.features[r.broker.features_n++] =
            (struct kraft_feature_range){f->r.name, f->r.level, f->r.level};
    }
    kexport_put(x, &r);
}

static void put_producer_ids(struct kexport *x)
{
    struct kraft_record r = kraft_record_of(KRAFT_PRODUCER_IDS_RECORD);
    r.producer_ids.broker_id = -1;
    r.producer_ids.next_producer_id =
        kznode_get_producer_ids(data_of(x, kexport_find(x, KZ_PRODUCER_IDS)));
    if (r.producer_ids.next_producer_id < 0) {
        kexport_refuse(x, "the last block of producer ids is malformed");
    } else if (r.producer_ids.next_producer_id) {
        kexport_put(x, &r);
    }
}

int64_t kexport_generation(struct kexport *x, int32_t broker)
{
    int64_t generation;
    struct slice text = data_of(x, kexport_find(x, "%s/%d", KZ_GENERATIONS, broker));
    return plog_number(text, &generation) ? generation : 0;
}

struct plog_stamp kexport_stamp(struct kexport *x, int32_t broker)
{
    struct slice era = data_of(x, kexport_find(x, KZ_GENERATIONS));
    struct slice count = data_of(x, kexport_find(x, "%s/%d", KZ_STAMPS, broker));
    struct plog_stamp stamp;
    stamp.era = plog_number(era, &stamp.era) ? stamp.era : era.n > 0; // as in kzk_era_of()
    stamp.count = plog_number(count, &stamp.count) ? stamp.count : 0;
    return stamp;
}

// See broker/cluster/zk/identity.c. The ISRs of a backup say nothing about the logs.
static void check_not_restored(struct kexport *x, int32_t broker)
{
    uint32_t all = kexport_find(x, KZ_GENERATIONS),
             own = kexport_find(x, "%s/%d", KZ_GENERATIONS, broker);
    struct node_stat restore, start;
    if (own && data_of(x, all).n) {
        tree_node_stat(x->tree, all, &restore);
        tree_node_stat(x->tree, own, &start);
        if (start.mzxid < restore.mzxid) {
            kexport_refuse(x,
                           "broker %d has not run since the metadata were restored; start the "
                           "cluster, and wait until all partitions have leaders",
                           broker);
        }
    }
}

enum err kexport_run(struct kexport *x)
{
    kraft_image_init(&x->image, 1);
    struct slice root = data_of(x, tree_find(x->tree, slice_str(KZ_ROOT)));
    x->root = arena_fmt(&x->mem, "%.*s", SLICE_ARG(root));
    struct slice id = kznode_get_cluster_id(data_of(x, kexport_find(x, KZ_CLUSTER_ID)), &x->mem);
    x->cluster_id = arena_fmt(&x->mem, "%.*s", SLICE_ARG(id));
    put_header(x);
    if (!kraft_level_name(x->level)) {
        return ERR_INVALID;
    }
    put_voters(x);
    for (struct kroll_node *node = x->roll->v; node < x->roll->v + x->roll->n; node++) {
        if (node->is_broker) {
            put_broker(x, node->id, x->image.end.offset - 1);
            check_not_restored(x, node->id);
            // The mark of a broker that has not served since the takeover is Kafka's.
            node->is_clean &=
                kexport_generation(x, node->id) || !kexport_find(x, "%s/%d", KZ_KRAFT, node->id);
        }
    }
    put_producer_ids(x);
    kexport_entities(x);
    kexport_topics(x);
    if (x->refusals > REFUSALS_SHOWN) {
        buf_fmt(&x->why, "and %zu more\n", x->refusals - REFUSALS_SHOWN);
    }
    return x->refusals ? ERR_INVALID : ERR_OK;
}

void kexport_fini(struct kexport *x)
{
    kraft_image_fini(&x->image);
    buf_fini(&x->notes);
    buf_fini(&x->why);
    arena_fini(&x->mem);
}

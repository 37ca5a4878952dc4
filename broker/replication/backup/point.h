// SPDX-License-Identifier: Apache-2.0
//
// The objects of the backup. None of them changes after it is written:
//
//   PREFIX.reeve/backup/packs/ROUND-NONCE                       record batches of many partitions
//   PREFIX.reeve/backup/points/ROUND-TIME-BROKER-GENERATION     a restore point
//
// A point is "RVRP", the version (int32), the plain size (int32), a struct backup_point of
// wire/messages/backup.def in a frame of zstd, and the CRC-32C of all that. Its round is one more
// than that of the point from which it derives, also if another cluster has written that one.
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/wire/kmsg.h"

#define KPOINT_FOLDER ".reeve/backup/"
#define KPOINT_PACKS  KPOINT_FOLDER "packs/"
#define KPOINT_POINTS KPOINT_FOLDER "points/"

enum { KPOINT_BYTES_MAX = 512 << 20 }; // of a point before its compression

// Why a partition in a point is not part of the consistent cut. It then has fewer records.
enum kpoint_gap {
    KPOINT_WHOLE,
    KPOINT_OFFLINE, // no leader has taken part in the round
    KPOINT_BEHIND,  // its leader has not copied all records in time
    KPOINT_GONE,    // the metadata lack the topic, and no broker knows of its deletion
    KPOINT_GAPS
};

struct kpoint_name {
    int64_t round, time_ms;
    int32_t broker;
    struct kmsg_uuid generation;
};

// ERR_LIMIT: it is too large, and nothing is appended.
must_check enum err kpoint_encode(const struct backup_point *p, struct buf *to);
// The point lies in the arena. ERR_UNSUPPORTED: a later version. ERR_CORRUPT: anything else,
// also extents that do not fit each other or the packs.
must_check enum err kpoint_decode(struct slice bytes, struct arena *mem, struct backup_point **p);

// These return NULL if the point has no such thing.
struct backup_topic *kpoint_topic(const struct backup_point *p, const struct kmsg_uuid *id);
struct backup_partition *kpoint_partition(const struct backup_point *p, const struct kmsg_uuid *id,
                                          int32_t index);
struct backup_pack *kpoint_pack(const struct backup_pack *v, size_t n, int64_t round,
                                int64_t nonce); // of a sorted list
int kpoint_compare_packs(const void *a, const void *b);
int64_t kpoint_chain_start(const struct backup_chain *c);
int64_t kpoint_chain_bytes(const struct backup_chain *c);
// Adds to used[i] how many bytes of packs[i] the point's extents have. The list is sorted.
void kpoint_count_bytes(const struct backup_point *p, const struct backup_pack *packs, size_t n,
                        int64_t *used);

struct kpoint_name kpoint_name_of(const struct backup_point *p);
const char *kpoint_name_fmt(struct arena *mem, const char *prefix, const struct kpoint_name *name);
const char *kpoint_pack_fmt(struct arena *mem, const char *prefix, int64_t round, int64_t nonce);
// These take a name without the prefix. The second sets `round` and `nonce`.
bool kpoint_name_parse(struct slice text, struct kpoint_name *name);
bool kpoint_pack_parse(struct slice text, struct backup_pack *pack);

// ---- in the bucket. These block like its calls, and have its errors.

struct kpoint_listing {
    struct kpoint_name *points; // the oldest first
    struct backup_pack *packs;  // sorted; they have no time
    size_t points_n, points_cap, packs_n, packs_cap;
};

// `folder` is one of the three above. The points are listed before the packs, so a pack that is
// missing for a point is really missing.
must_check enum err kpoint_list(struct kbucket_call *c, const char *prefix, const char *folder,
                                struct kpoint_listing *to);
void kpoint_listing_fini(struct kpoint_listing *l);
// After an error of kpoint_decode(), c->why names the object.
must_check enum err kpoint_get(struct kbucket_call *c, const char *prefix,
                               const struct kpoint_name *name, struct arena *mem,
                               struct backup_point **p);

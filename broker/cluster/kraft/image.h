// SPDX-License-Identifier: Apache-2.0
//
// The image: the state that the records of Kafka's metadata log add up to. It changes only by
// records, which come from a snapshot (snapshot.h), from the log (replay.h) or from a caller that
// builds an image by hand. Others read its fields. Kafka: MetadataImage and MetadataDelta.
//
// The image has one table of entries for each kind. An entry begins with struct kraft_entry, and
// most continue with the record that would create it as it is now. Pointers into the image are
// valid until the next record is applied.
#pragma once

#include "broker/base/indexes.h"
#include "broker/base/names.h"
#include "broker/base/update.h"
#include "broker/cluster/kraft/level.h"

// The end of a log or snapshot: the first offset that it does not have, and the last one's epoch.
struct kraft_position {
    int64_t offset;
    int32_t epoch;
};

// As strcmp(). The log with the higher epoch is the newer one, and then the longer one.
int kraft_position_compare(struct kraft_position a, struct kraft_position b);

enum kraft_kind {
    KRAFT_FEATURES,    // struct kraft_feature; those at level 0 and kraft.version are absent
    KRAFT_BROKERS,     // struct kraft_broker; fenced ones too
    KRAFT_CONTROLLERS, // struct kraft_controller
    KRAFT_TOPICS,      // struct kraft_topic
    KRAFT_RESOURCES,   // struct kraft_resource; only those that have settings
    KRAFT_QUOTAS,      // struct kraft_quota; only those that have values
    KRAFT_ACLS,        // struct kraft_acl
    KRAFT_SCRAMS,      // struct kraft_scram; one for each user and mechanism
    KRAFT_TOKENS,      // struct kraft_token
    KRAFT_KINDS
};

struct kraft_entry {
    struct kname key;
    enum kraft_kind kind;
    // The offsets of its first and its latest record. All of a snapshot has that one's last offset.
    int64_t created, written;
    bool is_changed;   // it is in the image's `changes`
    bool is_removed;   // it is only there
    bool is_published; // for publish.c
    void *mem;         // what its record points to
};

struct kraft_feature {
    struct kraft_entry entry;
    struct feature_record r;
};

struct kraft_broker {
    struct kraft_entry entry;
    struct register_broker_record r;
};

struct kraft_controller {
    struct kraft_entry entry;
    struct register_controller_record r;
};

// The last byte of the directory ids that Kafka reserves. Their other bytes are 0.
enum { KRAFT_DIR_MIGRATING, KRAFT_DIR_UNASSIGNED, KRAFT_DIR_LOST };

// It has a directory for each replica. An empty array is NULL.
struct kraft_partition {
    struct partition_record r;
    int64_t written;
    // The latest leader epoch that has begun with an unclean election or after a time without a
    // leader. A snapshot does not tell, so its epoch counts.
    int32_t doubted_epoch;
};

struct kraft_topic {
    struct kraft_entry entry; // a change of a partition changes it, a change of settings does not
    struct slice name;
    struct kmsg_uuid id;
    struct kraft_partition **partitions; // NULL only in an image that is not whole
    int32_t partitions_n;
    size_t partitions_cap;
    struct kname by_id;

    // For publish.c.
    int32_t settings_version;
    int32_t published_n;     // the partitions that the broker has; 0: it needs the whole topic
    struct kindexes changed; // of those
};

enum kraft_resource_type {
    KRAFT_OF_TOPIC = 2,
    KRAFT_OF_BROKER = 4, // the name is a node's id, or empty for all
    KRAFT_OF_CLIENT_METRICS = 16,
    KRAFT_OF_GROUP = 32
};

struct kraft_resource {
    struct kraft_entry entry;
    int8_t type; // enum kraft_resource_type
    struct slice name;
    struct kcluster_setting *settings; // sorted by key; passwords are in clear
    int32_t settings_n;
};

struct kraft_quota_value {
    struct slice key;
    double value;
};

struct kraft_quota {
    struct kraft_entry entry;
    struct quota_record_entity entity[2]; // user, client-id, both in this order, or ip
    int32_t entity_n;
    struct kraft_quota_value *values; // sorted by key
    int32_t values_n;
};

struct kraft_acl {
    struct kraft_entry entry;
    struct acl_record r;
};

struct kraft_scram {
    struct kraft_entry entry;
    struct scram_record r;
};

struct kraft_token {
    struct kraft_entry entry;
    struct token_record r;
};

// Kafka: ZkMigrationState.
enum { KRAFT_ZK_NONE, KRAFT_ZK_MIGRATION, KRAFT_ZK_PRE_MIGRATION, KRAFT_ZK_POST_MIGRATION };

struct kraft_image {
    struct kraft_position end; // of what was read: the next fetch begins here
    // The last offset whose record is in effect, or -1. It stands still during a transaction.
    int64_t applied;
    int64_t timestamp_ms; // of the last batch

    struct knames tables[KRAFT_KINDS];
    struct knames topic_ids;
    int64_t partitions_n;
    int16_t level;            // metadata.version; 0: none yet
    int64_t features_written; // the offset of the last change of a level, or -1
    int64_t next_producer_id; // the first that no broker has got
    int8_t zk_migration;
    int16_t kraft_version;
    struct voters_record voters; // empty at kraft.version 0
    int32_t leader_id;           // of the last leader change in the log, or -1

    // If the owner sets tracks_changes, `changes` gets each entry that was made, changed or
    // removed, once. A removed entry keeps its last state, and precedes a new one with its key.
    bool tracks_changes;
    struct kraft_entry **changes;
    size_t changes_n, changes_cap;

    bool in_transaction;
    struct buf held; // the records of that transaction
    int64_t holes;   // partitions that are missing below a topic's highest one
    void *voters_mem;
};

void kraft_image_init(struct kraft_image *m, uint64_t seed);
void kraft_image_fini(struct kraft_image *m);
// Applies a record and copies what it keeps. A record that is refused changes nothing. By hand, any
// offset will do, and a topic must precede its partitions. Transactions are left to replay.h.
must_check enum err kraft_image_apply(struct kraft_image *m, const struct kraft_record *r,
                                      int64_t offset, struct buf *why);
// ERR_CORRUPT: a topic lacks a partition. Snapshots and batches are checked for that at their end.
must_check enum err kraft_image_check_whole(const struct kraft_image *m, struct buf *why);
void kraft_image_forget_changes(struct kraft_image *m);
// Replaces the state of *m with that of *newer, which a later snapshot has filled, and ends *newer.
// The changes of *m get all new entries, and before them those that are gone.
void kraft_image_replace(struct kraft_image *m, struct kraft_image *newer);

// These return NULL or 0 if there is none.
const struct kraft_broker *kraft_image_broker(const struct kraft_image *m, int32_t id);
const struct kraft_topic *kraft_image_topic(const struct kraft_image *m, struct slice name);
const struct kraft_topic *kraft_image_topic_by_id(const struct kraft_image *m, struct kmsg_uuid id);
const struct kraft_resource *kraft_image_resource(const struct kraft_image *m, int8_t type,
                                                  struct slice name);
const struct kraft_scram *kraft_image_scram(const struct kraft_image *m, struct slice user,
                                            int8_t mechanism);
// `entity` is in the order of struct kraft_quota.
const struct kraft_quota *kraft_image_quota(const struct kraft_image *m,
                                            const struct quota_record_entity *entity, int32_t n);
int16_t kraft_image_feature(const struct kraft_image *m, struct slice name); // kraft.version too
// The value of a setting, or null. The resource may be NULL.
struct slice kraft_resource_get(const struct kraft_resource *resource, struct slice key);

// Iterates over the entries of a kind, in no order; *i begins at 0. NULL: the end.
const void *kraft_image_next(const struct kraft_image *m, enum kraft_kind kind, size_t *i);
// All m->tables[kind].n entries, sorted by id or name, in memory of the arena.
const void **kraft_image_sorted(const struct kraft_image *m, enum kraft_kind kind, struct arena *a);

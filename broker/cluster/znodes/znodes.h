// SPDX-License-Identifier: Apache-2.0
//
// Converts between the JSON in Kafka's znodes and structs. Unknown members are ignored, as in
// Kafka. Strings and arrays are allocated in the arena.
//
// A kznode_get function that returns bool returns false for malformed data.
#pragma once

#include "base/buf.h"
#include "broker/base/update.h"
#include "broker/cluster/znodes/layout.h"

enum { KZK_NODE_MAX = 1000 * 1000 }; // bytes of a znode, a little below jute.maxbuffer

// /brokers/topics/T: the replicas of each partition, its reassignment, and the topic's id.
bool kznode_get_topic(struct slice text, struct arena *a, struct kcluster_topic *t);
void kznode_put_topic(struct buf *b, const struct kcluster_topic *t);

// /brokers/topics/T/partitions/N/state: leader, leader_epoch, isr.
bool kznode_get_state(struct slice text, struct arena *a, struct kcluster_partition *p);
int32_t kznode_get_controller_epoch(struct slice text); // 0: the state has none
// Returns N if the path below a topic is "/partitions/N/state", otherwise -1.
int32_t kznode_state_index(const char *below);
void kznode_put_state(struct buf *b, const struct kcluster_partition *p, int32_t controller_epoch);

// /brokers/ids/N. The caller sets the id.
bool kznode_get_broker(struct slice text, struct arena *a, struct kcluster_broker *to);
void kznode_put_broker(struct buf *b, const struct kcluster_broker *of, int64_t now_ms);

// The levels of the features and their epoch. Kafka's own znode, /feature, is left alone.
bool kznode_get_features(struct slice text, struct kfeatures *f);
void kznode_put_features(struct buf *b, const struct kfeatures *f);

// /admin/reeve_removals/R (zk/removals.c)
bool kznode_get_removal(struct slice text, struct arena *a, struct kcluster_removal *r);
void kznode_put_removal(struct buf *b, const struct kcluster_removal *r);

// /controller
bool kznode_get_controller(struct slice text, int32_t *id);
bool kznode_is_kraft(struct slice controller);     // a migration to KRaft has taken over
bool kznode_keeps_topics(struct slice controller); // delete.topic.enable=false
void kznode_put_controller(struct buf *b, int32_t id, bool keeps_topics, int64_t now_ms);

// /config/topics/T; the settings of t.
bool kznode_get_settings(struct slice text, struct arena *a, struct kcluster_topic *t);
void kznode_put_settings(struct buf *b, const struct kcluster_topic *t);

// /kafka-acl/Topic/T. Each ACL is a setting with the principal as its key, and a value such as
// "Allow Read *".
bool kznode_get_acls(struct slice text, struct arena *a, struct kcluster_topic *t);
void kznode_put_acls_change(struct buf *b, bool prefixed, struct slice name); // "Topic/T"
void kznode_put_acls(struct buf *b, const struct kcluster_topic *t);

// /delegation_token/tokens/ID: the settings of broker/base/token_entity.h.
bool kznode_get_token(struct slice text, struct arena *a, struct kcluster_topic *t);
void kznode_put_token(struct buf *b, const struct kcluster_topic *t);

// /admin/reassign_partitions, /admin/preferred_replica_election, and reports of offline replicas.
const struct kcluster_target *kznode_get_targets(struct slice text, struct arena *a, int32_t *n);
void kznode_put_targets(struct buf *b, const struct kcluster_target *w, int32_t n);

// /config/changes/config_change_N. The entity's path is `kind` followed by `name`.
void kznode_put_config_change(struct buf *b, const char *kind, struct slice name);

// /isr_change_notification/isr_change_N. The first function collects the list for the second.
void kznode_put_isr_change(struct buf *all, struct slice topic, int32_t partition);
void kznode_put_isr_changes(struct buf *b, struct slice all);

// /log_dir_event_notification/log_dir_event_N: the broker that has lost a directory; -1: none.
int32_t kznode_get_dir_event(struct slice text);
void kznode_put_dir_event(struct buf *b, int32_t broker);

// /cluster/id. They return null if the data has no id. Only the second one keeps a fence (fence.h).
struct slice kznode_get_cluster_id(struct slice text, struct arena *a);
struct slice kznode_get_stored_id(struct slice text, struct arena *a);
void kznode_put_cluster_id(struct buf *b, const char *id);

// The path at the end of zookeeper.connect; "" if there is none. A cluster that has moved to the
// controllers keeps it, and they have it in KZ_ROOT.
char *kzk_root_of(const char *connect, struct arena *a);

// /latest_producer_id_block: the first id that is not allocated.
int64_t kznode_get_producer_ids(struct slice text); // -1: malformed
void kznode_put_producer_ids(struct buf *b, int32_t broker, int64_t first);

// ---- old metadata for newer logs

enum { KZNODE_EPOCH_MAX = INT32_MAX / 4 * 3, KZNODE_IDS_PER_EPOCH = 1000000 }; // ids of producers

// Nothing tells how far the counters have come, but no cluster uses an epoch in each second.
int64_t kznode_epochs_skipped(int64_t age_s);
// These keep all other members, also unknown ones. They write nothing if the znode must stay.
void kznode_raise_leader_epoch(struct buf *b, struct slice state, int64_t epochs);
void kznode_raise_producer_ids(struct buf *b, struct slice block, int64_t epochs);

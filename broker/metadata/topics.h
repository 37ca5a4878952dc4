// SPDX-License-Identifier: Apache-2.0
//
// The topics of the cluster, by name and by id, and the rules for their names.
#pragma once

#include <sys/queue.h>

#include "broker/base/names.h"
#include "broker/base/text.h"
#include "broker/base/topic_copy.h"
#include "broker/config/settings.h"
#include "broker/limits.h"
#include "broker/wire/api.h"

struct kreplica;
struct kmetadata;
struct kmetadata_delta;

#define KGROUPS_TOPIC "__consumer_offsets"
#define KTXNS_TOPIC   "__transaction_state"
#define KSHARES_TOPIC "__share_group_state"

enum { KTOPIC_NAME_MAX = 249 };

// What the replicas on this broker have served since the start. Kafka: BrokerTopicMetrics.
enum {
    KTRAFFIC_MESSAGES_IN,
    KTRAFFIC_BYTES_IN,
    KTRAFFIC_BYTES_OUT, // to consumers
    // These four count each partition of a request. A failure is an unexpected error.
    KTRAFFIC_PRODUCES,
    KTRAFFIC_FAILED_PRODUCES,
    KTRAFFIC_FETCHES, // lags behind: see kslot_count_fetches()
    KTRAFFIC_FAILED_FETCHES,
    KTRAFFIC_CONVERTED_IN, // records that have got another format or compression
    KTRAFFIC_CONVERTED_OUT,
    KTRAFFIC_N
};

enum kreplica_state {
    KREPLICA_ELSEWHERE, // this broker has no open log of the partition
    KREPLICA_OPENING,
    KREPLICA_OPEN,
    KREPLICA_CLOSING, // the log is being closed or deleted
    KREPLICA_OFFLINE  // the log could not be opened, or its directory has failed
};

// What this broker knows of a partition beyond the topic's update.
struct ktopic_partition {
    enum kreplica_state
        state; // of the replica on this broker, as broker/replication/replica reports it
    // From a controller of Apache Kafka: see leaders.h.
    struct kcluster_partition *requested; // LeaderAndIsr; NULL: none
    bool stopped;                         // StopReplica: not served here in epochs up to `until`
    bool deletes;                         // and its log is deleted
    int32_t until;
};

struct ktopic {
    struct kname name;                  // must be the first member, see names.h
    struct kname id;                    // in ktopics.ids, if has_id
    bool has_id;                        // old topics have none
    struct ktopic_copy copy;            // what the updates have said
    const struct kcluster_topic *image; // the topic in that copy
    struct ktopic_conf conf;
    struct ktopic_partition *partitions;
    int32_t partitions_n;

    // These belong to broker/replication/replica.
    struct kreplica **replicas; // by partition; NULL: this broker has had nothing to do with it
    int32_t replicas_n;
    int32_t initial_n; // in KRaft: the partitions that were in the first metadata of this process

    int32_t leaderless_n;           // partitions without a leader
    int32_t unopened_n;             // partitions that are led here, and whose replica is not open
    LIST_ENTRY(ktopic) folded_link; // of the topics with the same folded name
    int64_t traffic[KTRAFFIC_N];
    uint64_t listed_in; // the last Metadata response that lists the topic
    bool forgotten;     // its logs are deleted, and that has been reported
};

struct ktopics {
    struct knames table, ids;
    struct ktopic **by_name; // table.n of them, in ascending order
    size_t by_name_cap;
    struct knames folded;  // see ktopic_name_fold()
    int64_t replicas_here; // partitions with a replica on this broker
};

void ktopics_init(struct ktopics *ts, uint64_t seed);
void ktopics_fini(struct ktopics *ts);
struct ktopic *ktopics_get(const struct ktopics *ts, struct slice name);             // NULL: none
struct ktopic *ktopics_get_id(const struct ktopics *ts, const struct kmsg_uuid *id); // NULL: none
// A topic whose name has the same folded form, which may be the topic of this name. NULL: none.
const struct ktopic *ktopics_get_colliding(const struct ktopics *ts, struct slice name);
bool ktopics_have_partition(const struct ktopics *ts, struct slice name, int32_t index);
bool ktopic_id_is_null(const struct kmsg_uuid *id);
// The index in `by_name` of the first topic whose name is not lower than this one.
size_t ktopics_rank(const struct ktopics *ts, struct slice name);

// Takes an update of type TOPIC, PARTITIONS or TOPIC_DELETED, and records the change in *d.
void ktopics_apply(struct kmetadata *meta, struct kcluster_update *n, struct kmetadata_delta *d);
void ktopic_free(struct ktopic **t); // a removed topic without replicas, or NULL
void ktopic_set_state(struct kmetadata *meta, struct ktopic *t, int32_t index,
                      enum kreplica_state state);
struct ktopic_conf ktopic_conf_of(const struct kmetadata *meta, const struct kcluster_topic *t);
// How long the brokers keep a deleted topic for an undelete. It can be added to any time.
int64_t ktopic_trash_ms(const struct kmetadata *meta, const struct ktopic *t);
// The same for a topic whose deletion this broker may have missed. It is 0 for a move.
int64_t ktopic_trash_ms_of_removal(const struct kmetadata *meta, const struct kcluster_removal *r);
void ktopics_configure(struct kmetadata *meta); // after the defaults of topics have changed

bool kname_char_is_plain(uint8_t c); // a letter, a digit, '.', '_' or '-'
// Kafka's rule for names: 1 to 249 plain characters, but neither "." nor "..".
bool ktopic_name_is_valid(struct slice name);
// Returns a valid name with '_' for each '.', in `memory`. Kafka's metrics name topics so, and it
// creates no topic that they could not distinguish from another.
struct slice ktopic_name_fold(struct slice name, uint8_t *memory);

// Iterates in no order; *at begins at 0. NULL: the end.
static inline struct ktopic *ktopics_next(const struct ktopics *ts, size_t *at)
{
    return (struct ktopic *)knames_next(&ts->table, at);
}

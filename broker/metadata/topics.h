// SPDX-License-Identifier: Apache-2.0
//
// The topics of the cluster, as the coordination service tells them.
#pragma once

#include <sys/queue.h>

#include "broker/base/names.h"
#include "broker/base/text.h"
#include "broker/base/update.h"
#include "broker/config/settings.h"
#include "broker/limits.h"
#include "broker/wire/api.h"
#include "broker/wire/kmsg.h"

struct kreplica;
struct kmetadata;

#define KGROUPS_TOPIC "__consumer_offsets"
#define KTXNS_TOPIC   "__transaction_state"

enum { KTOPIC_NAME_MAX = 249 };

// What producers have sent and consumers have got since the start, as far as this broker leads.
enum { KTRAFFIC_MESSAGES_IN, KTRAFFIC_BYTES_IN, KTRAFFIC_BYTES_OUT, KTRAFFIC_N };

enum kreplica_state {
    KREPLICA_ELSEWHERE, // not led here
    KREPLICA_OPENING,
    KREPLICA_OPEN,
    KREPLICA_CLOSING, // it goes when its log has gone
    KREPLICA_OFFLINE  // the log could not be opened, or its directory has failed
};

// What this broker knows of a partition beyond the topic's update.
struct ktopic_partition {
    enum kreplica_state state; // of the replica on this broker, as broker/replica reports it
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
    struct kcluster_update *update;     // the latest news of it
    const struct kcluster_topic *image; // the topic in that news
    struct ktopic_conf conf;
    struct ktopic_partition *partitions;
    struct kreplica **replicas; // one for each partition; they belong to broker/replica
    int32_t partitions_n, replicas_n;
    int32_t replicas_here;          // partitions with a replica on this broker
    LIST_ENTRY(ktopic) folded_link; // of the topics with the same folded name
    int64_t traffic[KTRAFFIC_N];
    uint64_t listed_in; // the last answer to a Metadata request that has it
    bool forgotten;     // its logs are deleted, and the cluster knows
};

struct ktopics {
    struct knames table, ids;
    struct knames folded;  // see ktopic_name_fold()
    int64_t replicas_here; // of all topics
};

void ktopics_init(struct ktopics *ts, uint64_t seed);
void ktopics_fini(struct ktopics *ts);
struct ktopic *ktopics_get(const struct ktopics *ts, struct slice name);             // NULL: none
struct ktopic *ktopics_get_id(const struct ktopics *ts, const struct kmsg_uuid *id); // NULL: none
// A topic whose name has the same folded form, which may be the topic of this name. NULL: none.
const struct ktopic *ktopics_get_colliding(const struct ktopics *ts, struct slice name);
bool ktopic_id_is_null(const struct kmsg_uuid *id);
// All of them, sorted by name, in memory of the arena.
struct ktopic **ktopics_sorted(const struct ktopics *ts, struct arena *a);

// Takes an update of type TOPIC. *former becomes the update that it replaces, or NULL.
struct ktopic *ktopics_put(struct kmetadata *meta, struct kcluster_update *n,
                           struct kcluster_update **former);
void ktopics_remove(struct ktopics *ts, struct ktopic *t);
void ktopic_free(struct ktopic **t); // a removed one without replicas, or NULL
void ktopic_set_state(struct kmetadata *meta, struct ktopic *t, int32_t index,
                      enum kreplica_state state);
// The defaults of topics have changed.
void ktopics_configure(struct kmetadata *meta);

// Kafka's rule for names: 1 to 249 letters, digits, '.', '_' and '-', but neither "." nor "..".
bool ktopic_name_is_valid(struct slice name);
// Returns a valid name with '_' for each '.', in `memory`. Kafka's metrics name topics so, and it
// creates no topic that they could not tell from another.
struct slice ktopic_name_fold(struct slice name, uint8_t *memory);

// Iterates in no order; *at begins at 0. NULL: the end.
static inline struct ktopic *ktopics_next(const struct ktopics *ts, size_t *at)
{
    return (struct ktopic *)knames_next(&ts->table, at);
}

// SPDX-License-Identifier: Apache-2.0
//
// struct truth: what is true in the cluster, whatever a broker or a user believes.
//
//   the tree of the coordination service --> znodes.c   --+
//   or the log of Kafka's controllers    --> kraft.c    --+-> states.c --> leaders and ISRs
//   high watermarks and log files        --> replicas.c --> the committed batches of each partition
//   what users have sent and were told   --> records.c  --> each once, in order, transactions whole
//
// A batch enters the truth when a leader's high watermark passes it, and never changes there.
//
// A replica that has lost files, or cached records in a power cut, counts as damaged until it has
// caught up. Within the promise no leader may lack a committed record. In a topic that is beyond it
// (ledger_may_lose), such a leader ends these checks for its partition (losses.c). That partition
// has to recover, its replicas have to become equal, and the ledger expects a report of the loss.
#pragma once

#include "broker/base/update.h"
#include "broker/wire/batch.h"
#include "sim/ledger/ledger.h"

#define SHARES_TOPIC "__share_group_state"

enum { PARTITIONS_MAX = 4, STEADY_PARTITIONS = 3, COORDINATOR_PARTITIONS = 2, TOPIC_NAME_MAX = 32 };

enum fate { FATE_OPEN, FATE_COMMITTED, FATE_ABORTED };

// One offset of a partition.
struct entry {
    int64_t base; // of its batch
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t leader_epoch;
    uint32_t crc;
    uint32_t content; // see batch_content()
    int32_t size;     // of its batch
    int64_t ms;       // its timestamp
    int64_t marker;   // the offset at which its transaction has ended; 0: none
    size_t sent;      // index in truth.sent; 0: a marker, or a coordinator's record
    enum fate fate;   // OPEN: of a transaction without a marker here
};

// What was last seen of a replica.
struct replica {
    const struct kreplica *open; // NULL: its log is closed, or its broker is down
    int64_t end;
    int64_t local_start;        // with --tiered: where its first segment begins
    int32_t last_epoch;         // of the record before `end`
    int64_t checked;            // it equals the truth below this offset
    uint64_t cuts, old_bytes;   // of its log, at that time
    const struct plog_dir *dir; // after a move, all is checked again
    int64_t segment; // the base of the file, and the place in it, where the check goes on
    size_t at;
    bool crashed; // and has not caught up since, so the controller cannot know that it is intact
    bool damaged;
    bool is_incomplete;     // damaged in a way that its broker has to notice
    bool is_blank;          // it has lost its log, and has not been in sync since
    bool is_doubted;        // its broker takes it for incomplete, and cannot know better
    int64_t lost_watermark; // the checkpoint has had this since the log was damaged; 0: another one
    int64_t hole;           // a segment was cut that ends behind this offset; 0: none
    int64_t intact_to;   // it has had all committed records below, and has not been damaged since
    int32_t crash_epoch; // in which it was in sync when it started again; -1: it was not
    int32_t kept_since;  // it has lost nothing that it fetched in this epoch or later
};

struct partition {
    struct topic *topic;
    int32_t index;
    char name[TOPIC_NAME_MAX + 16];
    // As the coordination service has it. Sets of brokers are bits.
    int32_t leader, epoch, version;
    int64_t written; // the zxid of its last change
    unsigned assigned, in_sync, eligible;
    bool moving;
    // The ISR and the ELR before a leader came from the ELR, until a leader commits or writes.
    unsigned replaced;

    bool lost;         // committed records are, in a way that is allowed
    bool serves_holes; // a damaged replica has led, and its followers may have other bytes

    int32_t *leaders; // who has acted as the leader of each epoch; -1: nobody
    size_t leaders_n, leaders_cap;
    struct entry *entries;
    int64_t start, end; // a leader has deleted the records below start
    // With --tiered: the highest start of any replica, and of __remote_log_metadata.
    int64_t trimmed, recorded_start;
    int32_t recorded_epoch; // the highest of a leader that has written there
    int64_t removed_ns;     // when its deletion was recorded there
    size_t entries_cap;
    int64_t stable; // no transaction is open below
    struct {
        bool is, is_pending; // pending: the mirror does not copy yet
        int64_t parted;      // where the mirror of the other cluster has ended
        int64_t start;       // of its log before the reversal
        int64_t shared;      // both clusters have had the records below
        int64_t offset;      // the same, or 0 if the partition is copied as a whole
        int32_t epoch;       // the highest of the records behind that offset; -1: there were none
    } cut;                   // with --linked: by a reversal
    struct replica replicas[BROKERS_MAX];
};

// A topic that is created again is another one.
struct topic {
    struct topic *older;
    char name[TOPIC_NAME_MAX];
    int64_t created; // czxid of its znode
    uint8_t id[16];
    bool internal, is_compacted;
    bool exists, deleted; // deleted: its deletion has begun or ended
    int64_t seen_ns;      // with --tiered: the last look at which it was not deleted
    struct partition partitions[PARTITIONS_MAX];
    int32_t partitions_n;
    // What each broker's process has got from its source (contract.h).
    struct given {
        bool is;
        int64_t created;
        int32_t states[PARTITIONS_MAX]; // one more than the last version
    } given[BROKERS_MAX];
};

// A batch that a user has made. Its records begin with its index in truth.sent.
struct sent {
    size_t txn;     // index in truth.txns; 0: none
    size_t behind;  // the batch that must be committed before it; 0: none
    int64_t ms;     // the timestamp of its records
    int64_t offset; // -1: it is not committed
    bool is_acknowledged;
};

struct txn {
    bool commit_asked, has_version_2;
    enum fate fate; // as the first marker, answer or offset has shown it
};

struct last_producer {
    int64_t id;
    int16_t epoch; // the highest committed one that no commit has given
};

struct truth {
    struct world *w;
    struct cluster *cluster;
    bool unclean;    // such elections are enabled
    bool has_losses; // some partition has lost records
    int64_t zxid;
    unsigned registered;
    int64_t born[BROKERS_MAX]; // the zxid of the first registration of each broker's process
    int32_t controller;
    bool wishes;          // a reassignment or an election is asked for
    int64_t asked_start;  // the highest offset of a DeleteRecords
    bool has_dropped;     // a topic was asked to leave the store
    int rewinding;        // topics whose cut is pending
    size_t rewound_sent;  // the batches up to this one may have been acknowledged and cut
    size_t refused_sent;  // those up to this one may have met a mirror
    struct topic *topics; // the newest first
    struct sent *sent;
    size_t sent_n, sent_cap;
    struct txn *txns;
    size_t txns_n, txns_cap;
    struct last_producer producers[2]; // of the transactional ids "a" and "b"
};

struct kbroker;
struct node;
struct plog;

// states.c
void truth_fini(struct truth *truth);
struct topic *truth_topic(const struct truth *truth, const char *name); // the newest; NULL: none
struct topic *truth_topic_of(const struct truth *truth, const struct kcluster_topic *is);
struct topic *truth_add_topic(struct truth *truth, struct slice name, int64_t created);
void truth_take_state(struct truth *truth, struct partition *p,
                      const struct kcluster_partition *is);

// znodes.c
void truth_read_znodes(struct truth *truth, const struct node *server);

// replicas.c
void truth_check_broker(struct truth *truth, int32_t id, const struct kbroker *b);
void truth_check_in_sync(struct truth *truth, struct partition *p);
bool truth_leads(const struct partition *p, int32_t id); // and knows its present epoch
bool truth_has_intact(const struct partition *p, unsigned among);
struct slice truth_file(const struct truth *truth, int32_t id, const struct plog *log,
                        size_t segment);
// Of the batches from an offset on.
uint32_t truth_sum_of_log(const struct truth *truth, const struct partition *p, int32_t id,
                          int64_t from);
void truth_on_exit(struct truth *truth, int32_t id);
// Whether others have all that a broker is relied on for. at_once: they run, and are in sync.
bool truth_allows_loss(struct truth *truth, int32_t id, bool at_once, bool may_empty);
void truth_on_crash(struct truth *truth, int32_t id, bool loses_cache); // when it starts again
void truth_on_damage(struct partition *p, int32_t id, bool is_incomplete);
// The first committed offset that a replica lacks whose log has this end.
int64_t truth_committed_end(const struct partition *p, const struct replica *r, int64_t end);

// losses.c
struct ledger_partition truth_in_ledger(const struct partition *p);
// A leader lacks the committed records from `end` on. That fails a run within the promise.
void truth_on_loss(struct truth *truth, struct partition *p, int64_t end);
void truth_spread_loss(struct truth *truth); // to the partitions that rely on a lost one
bool truth_has_lost(const struct truth *truth, const char *topic); // in any partition
// Whether it knows what is committed: in a partition, in that of a coordinator's key, and in all
// that share groups rely on.
bool truth_follows(const struct truth *truth, const char *topic, int32_t index);
bool truth_follows_key(const struct truth *truth, const char *topic, struct slice key);
bool truth_follows_shares(const struct truth *truth);

// records.c
size_t truth_new_sent(struct truth *truth, size_t txn, size_t behind);
size_t truth_new_txn(struct truth *truth);
size_t truth_new_copy(struct truth *truth, int64_t offset, bool is_transactional); // in a mirror
void truth_commit(struct truth *truth, struct partition *p, const struct kbatch *b);
// Where the committed batch with this offset begins. Without such a batch it is the offset itself.
int64_t truth_batch_base(const struct partition *p, int64_t offset);
void truth_on_acknowledged(struct truth *truth, struct ledger_batch b); // and tells the ledger
void truth_on_fate(struct truth *truth, size_t txn, enum fate fate, const char *witness);
enum fate marker_fate(const struct kbatch *marker);
uint32_t batch_content(const struct kbatch *b); // a checksum of what a mirror has to keep

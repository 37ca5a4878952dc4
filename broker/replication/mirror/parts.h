// SPDX-License-Identifier: Apache-2.0
//
// What the files of this folder share:
//
//   history.c   whether batches continue a mirror
//   copy.c      one partition: its queues, and what it does with a response
//   start.c     how it follows the start of the source's log, and passes what is deleted there
//   prepare.c   what it does before it fetches, or instead
//   cut.c       how it cuts its log before it follows another source, or the same one again
//   lookup.c    asks the source for leaders and first offsets
//   lane.c      a fetch session, and the appends of its responses
//   mirrors.c   makes and ends the copies and the sources
//   describe.c  the response to DescribeLinks
//
// A copy waits in one queue at a time. Each failure leads back to `unplaced`, or to `fresh` if the
// log may have changed.
//
//   fresh -> confirmed -> (read) ---> unplaced -> asking -> lane: due <-> requested
//     ^                                  ^                                  |
//     '------------- delayed ------------'------- seeking <- lost <---------'
#pragma once

#include "broker/base/rate.h"
#include "broker/metadata/links.h"
#include "broker/replication/mirror/history.h"
#include "broker/replication/mirror/mirrors.h"

#define KCOPY_AWAITS_REPLICAS \
    "the source has deleted what comes next, and it waits for its replicas"

TAILQ_HEAD(kcopies, kcopy);

// It lasts while the replica leads and the mirror's state stays the same.
struct kcopy {
    struct kreplica *replica; // NULL: it has ended, and is freed when no operation uses it
    struct ksource *source;
    struct kreplica_watch watch;
    LIST_ENTRY(kcopy) of_source;
    struct kcopies *queue; // or NULL
    TAILQ_ENTRY(kcopy) in_queue;
    struct klane *lane; // that has that queue, or NULL

    int32_t users;
    int32_t appends;  // of its batches, in flight
    bool is_prepared; // `history` describes the log
    bool trims;       // a task moves the log's start
    bool is_listed;   // the source has responded for it since it came into its lane
    enum kmirror_state state;
    int64_t since_ms;    // of that state
    int64_t settled;     // ENDING: where the copy has ended, or -1. REWINDING: where it has to end
    int64_t limit;       // REWINDING: a log that ends beyond this offset is not cut
    int32_t first_epoch; // of its own partition, when the copy began
    struct kcut *cut;    // or NULL
    int64_t begin;       // the offset at which the copy was asked to begin
    bool is_own;         // these two are those of struct kmirror
    int64_t tombstones_ms;

    struct kmirror_skip skip;
    int64_t stored_to; // the metadata have `skip` up to this offset

    struct khistory history;
    int32_t leader_epoch, last_epoch; // at the source: the present one, and that of the last batch
    int32_t highest_epoch;            // that the source has named to this copy
    int64_t source_start, source_end; // -1: not known
    int64_t refused;                  // the last offset that was out of range
    int64_t heard_ms;                 // when the source last sent records, or had none
    int64_t synced_ms;                // the mirror has what the source had then
    struct {
        int64_t heard_ms, synced_ms;
    } stored;            // those two without the records that are being appended
    struct mono doubted; // since when the source seems to differ; 0 ns: it does not
    char *trouble;       // or NULL
};

// This broker's side of one link.
struct ksource {
    struct kmirrors *all;
    LIST_ENTRY(ksource) link;
    struct slice name, client, cluster_id; // copies
    struct klink_conf names;               // copies of the two prefixes
    bool is_paused, has_own_retention;
    struct kforeign *foreign; // NULL until a copy needs it
    struct kaccount rate;
    int64_t bytes;

    LIST_HEAD(, kcopy) copies;
    struct kcopies fresh, confirmed, unplaced, asking, lost, seeking, delayed;
    LIST_HEAD(, kconfirm) confirms;
    LIST_HEAD(, klane) lanes;
    uint32_t placed; // copies, for the choice of a lane
    struct ktask lookup;
    struct kcall *leaders, *starts;
    struct kcall **others; // `leaders` again, at further brokers
    int32_t others_n;
    uint32_t others_asked; // so far, for the choice of the next ones
    struct ktimer retry, throttle;
    struct mono delayed_at; // the last time at which a copy was
    int64_t retry_ms;
};

struct klane {
    struct ksource *source;
    LIST_ENTRY(klane) link;
    int32_t node, number;
    struct kcopies due, requested; // the source's session has the offsets of the latter
    int32_t session_id, session_epoch;
    bool is_stale;   // a copy has left, so the next fetch begins a new session
    bool is_partial; // the last request had no room for all that were due
    size_t room;     // for the next response
    struct ktask task;
    struct kcall *call; // NULL: no fetch is in flight, and no response waits
    struct mono sent;
    int64_t took_ms;  // of the last fetch
    int64_t heard_ms; // of the last response
    struct buf in, spare;
    struct kdelivery *delivery; // the append in flight, or NULL
};

// Whether the mirror deletes what its source has deleted.
static inline bool kcopy_follows_start(const struct kcopy *c)
{
    return !c->source->has_own_retention && !c->is_own;
}

// ---- copy.c

void kcopy_new(struct ksource *s, struct kreplica *p, const struct kmirror *m);
void kcopy_end(struct kcopy *c);
bool kcopy_release(struct kcopy *c); // ends a use. False: the copy has ended
void kcopy_move(struct kcopy *c, struct kcopies *to);
void kcopy_retry(struct kcopy *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void kcopy_stop(struct kcopy *c, const char *why); // the whole mirror
// Returns the batches to append. They are in the response, or else in `filler`.
struct slice kcopy_on_fetched(struct kcopy *c, const struct fetch_response_partition *from,
                              struct buf *filler);
void kcopy_on_refused(struct kcopy *c, int16_t error); // its log has not taken those batches
void kcopy_on_leader(struct kcopy *c, int32_t epoch);
void kcopy_on_start(struct kcopy *c, int64_t source_start); // after OFFSET_OUT_OF_RANGE
// The time up to which the source is known to have nothing else for it.
int64_t kcopy_heard_ms(const struct kcopy *c);
void kcopy_set_trouble(struct kcopy *c, const char *text); // NULL: none
void kcopy_interrupt(struct kcopy *c); // it leaves its lane, and is verified again

// ---- start.c

void kstart_follow(struct kcopy *c);
void kstart_load(struct kcopy *c); // takes what the metadata know of its holes
// For a response that khistory_take() has accepted, while c->history had a hole. `was` is the
// history before it. Returns what to append: `fresh`, a filler or nothing.
struct slice kstart_pass_hole(struct kcopy *c, const struct khistory *was, struct slice fresh,
                              struct buf *filler);

// ---- prepare.c

void kprepare_run(struct ksource *s);
void kprepare_cancel(struct ksource *s);

// ---- cut.c

void kcut_run(struct kcopy *c); // after its earlier appends; it may end the copy
void kcut_cancel(struct kcopy *c);

// ---- lookup.c

void klookups_run(struct ksource *s);

// ---- mirrors.c

struct ksource *ksource_find(const struct kmirrors *all, struct slice name); // or NULL
// The topic here that has this name at the source, or NULL.
const struct ktopic *ksource_topic(const struct ksource *s, struct slice name, struct arena *mem);
// The name of its topic at the source, in the arena. Null: it cannot have one.
struct slice kcopy_source_name(const struct kcopy *c, struct arena *mem);
struct kcopy *kcopy_find(const struct ktopic *t, int32_t index,
                         const struct kcopies *in); // or NULL

// ---- lane.c

void klane_add(struct kcopy *c, int32_t node);
void klanes_run(struct ksource *s);

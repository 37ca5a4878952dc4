/* SPDX-License-Identifier: Apache-2.0
 *
 * How a follower outside of the ISR finds its place in the leader's history, also with an empty
 * log (docs/decisions/0058). Any replica may be elected, and the leader only compares epochs, as
 * Kafka's does. `run` sets RECORDS, and can take out a rule.
 *
 * A record is the epoch that has written it. Epoch 0 means none.
 */
#define EPOCHS 4

byte leader, epoch = 1;
byte start[2], end[2];
byte at_end[2] = {1, 0}; /* the entry of leader-epoch-checkpoint at the end of the log */
byte leader_start;       /* as the follower has last heard it */
byte history[2 * RECORDS]; /* only the judge knows it below a log's start */

hidden byte i, named, found_epoch, found_end, theirs;
hidden byte is_prefix;

#define follower     (1 - leader)
#define record(r, o) history[(r) * RECORDS + (o)]
#define is_empty(r)  (start[r] == end[r])
#define latest(r)    (at_end[r] || is_empty(r) -> at_end[r] : record(r, end[r] - 1))

/* Code: plog_epochs_end() */
inline find_end(r, wanted) {
    found_epoch = wanted;
    found_end = start[r];
    i = start[r];
    do
    :: i < end[r] && record(r, i) <= wanted -> found_epoch = record(r, i); i++; found_end = i
    :: else -> break
    od;
    found_epoch = (at_end[r] && at_end[r] <= wanted -> at_end[r] : found_epoch)
}

inline truncate(r, to) {
    end[r] = (to < end[r] -> to : end[r]);
    start[r] = (start[r] < end[r] -> start[r] : end[r]);
    at_end[r] = 0;
    for (i : end[r] .. RECORDS - 1) {
        record(r, i) = 0
    }
    skip
}

inline delete_first(r) {
    start[r]++;
    at_end[r] = (is_empty(r) && !at_end[r] -> record(r, end[r] - 1) : at_end[r])
}

/* ListOffsets gives the leader's start, and the epoch there. */
inline begin_at_start(r) {
    for (i : 0 .. RECORDS - 1) {
        record(r, i) = (i < start[leader] -> record(leader, i) : 0)
    }
    leader_start = start[leader];
    start[r] = leader_start;
    end[r] = leader_start;
    at_end[r] = (is_empty(leader) -> at_end[leader] : record(leader, leader_start))
}

#ifndef NO_PLACING
#define lacks_position(r) (is_empty(r) && !at_end[r] && start[r] > leader_start)
#else
#define lacks_position(r) false
#endif

inline accept_fetch(r) {
    /* Promise 1: a follower that may join the ISR has the history of all that the leader serves. */
    for (i : start[leader] .. end[r] - 1) {
        assert(record(r, i) == record(leader, i))
    }
    leader_start = start[leader];
    if
    :: start[r] < leader_start -> delete_first(r)
    :: start[r] >= leader_start && end[r] < end[leader] ->
        record(r, end[r]) = record(leader, end[r]);
        end[r]++;
        at_end[r] = 0
    :: else
    fi
}

/* Code: broker/replication/partition/following.c */
inline fetch(r) {
    is_prefix = true;
    for (i : 0 .. end[r] - 1) {
        is_prefix = is_prefix && record(r, i) == record(leader, i)
    }
    named = latest(r);
    find_end(leader, named);
    if
    :: lacks_position(r) || end[r] < start[leader] -> begin_at_start(r)
    :: else ->
        if
        :: named && (found_epoch != named || found_end < end[r]) ->
            theirs = found_end;
            named = found_epoch;
            find_end(r, named);
            theirs = (found_end < theirs -> found_end : theirs);
            /* Promise 2: no epoch sends a log back that is a part of the leader's. */
            assert(!is_prefix || theirs >= end[r]);
            truncate(r, theirs)
        :: !named && end[r] > end[leader] -> truncate(r, end[leader])
        :: else -> accept_fetch(r)
        fi
    fi
}

/* The file may be outdated. Code: set_offsets() in broker/storage/log/recover.c */
inline restart(r, is_file_current) {
    leader_start = 0;
#ifndef NO_EXACT_START
    at_end[r] = (is_empty(r) && is_file_current -> at_end[r] : 0)
#else
    at_end[r] = (is_empty(r) -> (is_file_current -> at_end[r] : record(r, 0)) : 0)
#endif
}

inline elect(r) {
    leader = r;
    epoch++;
    at_end[leader] = epoch;
    leader_start = 0
}

inline produce() {
    record(leader, end[leader]) = epoch;
    end[leader]++;
    at_end[leader] = 0
}

active proctype partition() {
end_of_all:
    do
    :: d_step { end[leader] < RECORDS -> produce() }
    :: d_step { !is_empty(leader) -> delete_first(leader) }
    :: d_step { fetch(follower); skip }
    :: d_step { restart(follower, true) }
    :: d_step { restart(follower, false) }
    :: d_step { epoch < EPOCHS -> elect(0) }
    :: d_step { epoch < EPOCHS -> elect(1) }
    od
}

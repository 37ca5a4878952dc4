// SPDX-License-Identifier: Apache-2.0
//
// Elects one leader among the participants, and reports who leads.
//
//     struct reeve_election_options o = {.id = "host-7", .gained = begin_work, .lost = stop_work};
//     struct reeve_election *e;
//     if (!reeve_election_new(&e, zk, "/app/leader", &o) && !reeve_election_join(e)) { ... }
//
// Participants wait in order of arrival, as for a lock. An election has the same guarantees, limits
// and fencing tokens as a lock (lock.h). The client calls lost() by its own clock before the
// servers can let another participant lead. A paused process may still believe that it leads; the
// token protects against that. Unlike a lock, an election continues by itself: after lost() the
// participant joins again with the next session, until reeve_election_leave() or
// reeve_election_free().
//
// On the server `path` is a container. Each participant has an ephemeral sequential node in it,
// whose data is its id. options.layout selects the name:
// - `_c_<guid>-latch-<number>`, as Curator's LeaderLatch
// - `_c_<guid>-lock-<number>`, as Curator's LeaderSelector
// - `<guid>__lock__<number>`, as kazoo's Election
//
// Every function may be called from any thread. Callbacks are made on the loop's thread, in order.
// All arguments are copied. Free all objects before reeve_close(). It frees those that are left,
// and they must not be used afterwards.
#pragma once

#include "reeve/lock.h"

#ifdef __cplusplus
extern "C" {
#endif

enum reeve_election_layout {
    REEVE_ELECTION_LATCH,    // Curator's LeaderLatch
    REEVE_ELECTION_SELECTOR, // Curator's LeaderSelector
    REEVE_ELECTION_KAZOO
};

struct reeve_election_options {
    enum reeve_election_layout layout;
    const char *id; // of this participant; NULL: ""
    void (*gained)(void *ctx, int64_t token);
    // This participant does not lead any more: SESSION_EXPIRED, AUTH_FAILED, CLOSED, or NO_NODE
    // (somebody has deleted its node). It is not called after reeve_election_leave(),
    // reeve_election_resign() or reeve_election_free().
    void (*lost)(void *ctx, enum reeve_error why);
    // It has stopped taking part: NO_AUTH, NO_NODE (the chroot is missing), NO_MEMORY, AUTH_FAILED,
    // CLOSED, SESSION_EXPIRED (with options.one_session) or another error of the server. If a
    // server refuses writes only for some time (full disk, read-only mode), the library retries
    // instead.
    void (*failed)(void *ctx, enum reeve_error why);
    void *ctx;
    // The access control list of created nodes, including missing parents. It is copied. NULL:
    // everybody may do everything. An empty list is refused with BAD_ARGUMENTS.
    const struct reeve_acl *acl;
    size_t acl_n;
};

struct reeve_election;

// Creates an object for one participant. It sends nothing yet. `o` may be NULL. Errors:
// BAD_ARGUMENTS (`path` or the layout is invalid), NO_MEMORY.
REEVE_API enum reeve_error reeve_election_new(struct reeve_election **e, struct reeve *zk,
                                              const char *path,
                                              const struct reeve_election_options *o);
// Returns at once and gives up leadership in the background. It may be called from any thread and
// from callbacks.
REEVE_API void reeve_election_free(struct reeve_election **e);

// Starts to take part. It does nothing if it takes part already. Errors: NO_MEMORY, CLOSED.
REEVE_API enum reeve_error reeve_election_join(struct reeve_election *e);
// Gives up leadership and joins again at the end of the line. It returns at once. From then on
// reeve_election_token() is 0 until this participant leads again. Errors: NO_MEMORY, CLOSED.
REEVE_API enum reeve_error reeve_election_resign(struct reeve_election *e);

typedef void reeve_election_fn(void *ctx, enum reeve_error e);
// Stops taking part. `done` may be NULL. It is called when the node is gone. Errors as for
// reeve_lock_release_async(); NO_NODE: it did not take part.
REEVE_API enum reeve_error reeve_election_leave_async(struct reeve_election *e,
                                                      reeve_election_fn *done, void *ctx);
REEVE_API enum reeve_error reeve_election_leave(struct reeve_election *e);

// Waits until this participant leads, and returns its token. Any number of threads may wait.
// Errors: OPERATION_TIMEOUT after timeout_ms (-1: no limit), NO_NODE (it does not take part, or not
// any more), CANCELLED (it was freed), CLOSED, NO_MEMORY, and those of failed().
REEVE_API enum reeve_error reeve_election_wait_async(struct reeve_election *e, int64_t timeout_ms,
                                                     reeve_lock_fn *done, void *ctx);
REEVE_API enum reeve_error reeve_election_wait(struct reeve_election *e, int64_t timeout_ms,
                                               int64_t *token);

// The token, above 0, while this participant leads; otherwise 0. See reeve_lock_token().
REEVE_API int64_t reeve_election_token(const struct reeve_election *e);

// Returns all participants, the leader first. Their `data` is the id.
REEVE_API enum reeve_error reeve_election_participants_async(struct reeve_election *e,
                                                             reeve_contenders_fn *done, void *ctx);
REEVE_API enum reeve_error reeve_election_participants(struct reeve_election *e,
                                                       struct reeve_contenders **list);

// ---- who leads ----------------------------------------------------------------------------------

struct reeve_observer;

// With OK, `leader` leads now; NULL: nobody does. Its data is its id. It is valid during the call.
// With any other error this is the last call: NO_AUTH, AUTH_FAILED, CLOSED, NO_MEMORY,
// SESSION_EXPIRED (with options.one_session).
typedef void reeve_observer_fn(void *ctx, enum reeve_error e, const struct reeve_contender *leader);
// Observes who leads, without taking part. `fn` is called soon with the present leader, and then
// for each change of the leader or its data, even in later sessions. Changes in quick succession
// may be reported as one. The observer watches only the node of the leader, so participants that
// wait do not wake it.
REEVE_API enum reeve_error reeve_election_observe(struct reeve_observer **ob, struct reeve *zk,
                                                  const char *path,
                                                  enum reeve_election_layout layout,
                                                  reeve_observer_fn *fn, void *ctx);
// When it returns on the loop's thread, `fn` is not called any more. On another thread, one call
// may still be running.
REEVE_API void reeve_observer_free(struct reeve_observer **ob);

#ifdef __cplusplus
}
#endif

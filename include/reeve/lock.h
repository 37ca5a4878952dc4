// SPDX-License-Identifier: Apache-2.0
//
// A lock that only one client holds at a time. Clients get it in the order in which they asked for
// it.
//
//     struct reeve_lock *lock;
//     struct reeve_lock_options o = {.payload = "host-7", .payload_len = 6, .on_lost = stop};
//     int64_t token;
//     if (!reeve_lock_new(&lock, zk, "/app/lock", &o) &&
//         !reeve_lock_acquire(lock, 30000, &token)) {
//         ... write to the storage, with the token ...
//         reeve_lock_release(lock);
//     }
//     reeve_lock_free(&lock);
//
// Guarantees: an acquire succeeds only while no other client holds the lock on the servers. If the
// session is lost, this client calls on_lost() by its own clock, with or without a connection,
// before the servers can give the lock to another client. If somebody deletes the lock's node,
// on_lost() is called as soon as the servers report it.
//
// Limits: the guarantee fails behind a cut-off server of an ensemble without leases, as Apache's
// (reeve.h, Sessions), and if this process does not run. A stopped process or a suspended machine
// continues after its deadline without knowing it. on_lost() is then the first callback, but other
// clients may have worked in the meantime. If that must not happen, send the token with each write,
// and let the storage refuse a token that is lower than one it has seen. Each holder has a higher
// token than all before it, whatever program it is: the token is the czxid of its node.
//
// On the server `path` is a container. Each contender has an ephemeral sequential node in it, whose
// data is the payload:
// - REEVE_LAYOUT_CURATOR: `_c_<guid>-lock-<number>`, as Curator's InterProcessMutex
// - REEVE_LAYOUT_KAZOO: `<guid>__lock__<number>`, as kazoo's Lock
//
// Programs of Curator and kazoo can contend for the same lock, and with each other. (A kazoo
// program needs extra_lock_patterns=["-lock-"] to see Curator's layout.) Each contender watches
// only the one before it. So a release wakes one client, however many wait.
//
// If memory is missing, an acquire fails with NO_MEMORY. Cleaning up is repeated a little later, or
// at the next call or change of the session.
//
// The library hides lost connections. If a session is lost while a contender waits, it joins again
// at the end of the line. Every function may be called from any thread. Callbacks are made on the
// loop's thread. Payload, path and options are copied. One handle is one contender, so threads that
// want to exclude each other need one handle each.
//
// Free all handles before reeve_close(). It frees those that are left, and they must not be used
// afterwards.
#pragma once

#include "reeve/reeve.h"

#ifdef __cplusplus
extern "C" {
#endif

enum reeve_layout { REEVE_LAYOUT_CURATOR, REEVE_LAYOUT_KAZOO };

struct reeve_lock_options {
    enum reeve_layout layout;
    const void *payload; // describes this contender in reeve_lock_holders(); kazoo shows it as text
    size_t payload_len;
    // The lock was held and is lost: SESSION_EXPIRED, AUTH_FAILED, CLOSED, or NO_NODE (somebody has
    // deleted the node). It is not called after reeve_lock_release() or reeve_lock_free().
    void (*on_lost)(void *ctx, enum reeve_error why);
    void *ctx;
    // The access control list of created nodes, including missing parents. It is copied. NULL:
    // everybody may do everything. An empty list is refused with BAD_ARGUMENTS.
    const struct reeve_acl *acl;
    size_t acl_n;
};

struct reeve_lock;

// Creates a handle. It sends nothing yet. `o` may be NULL. Errors: BAD_ARGUMENTS (`path` is
// malformed), NO_MEMORY; *l is NULL then.
REEVE_API enum reeve_error reeve_lock_new(struct reeve_lock **l, struct reeve *zk, const char *path,
                                          const struct reeve_lock_options *o);
// Returns at once. It releases the lock in the background, and waiting calls end with CANCELLED. It
// may be called from any thread and from callbacks.
REEVE_API void reeve_lock_free(struct reeve_lock **l);

// OK and the token (above 0), or an error and 0.
typedef void reeve_lock_fn(void *ctx, enum reeve_error e, int64_t token);
// Waits for the lock. timeout_ms is the longest wait, and -1 means no limit. With 0 it succeeds
// only if nobody is before this client; the answer takes as long as the server needs, or until
// there is a connection. Errors: OPERATION_TIMEOUT, CANCELLED (reeve_lock_cancel, reeve_lock_free),
// BAD_ARGUMENTS (this handle holds the lock or waits for it already), NO_MEMORY, CLOSED,
// AUTH_FAILED, SESSION_EXPIRED (only with options.one_session), and those of the server: NO_AUTH,
// NO_NODE (the chroot is missing), QUOTA_EXCEEDED and so on.
REEVE_API enum reeve_error reeve_lock_acquire_async(struct reeve_lock *l, int64_t timeout_ms,
                                                    reeve_lock_fn *done, void *ctx);
// The same, and waits for the result. `token` may be NULL. WRONG_THREAD: the caller is a callback.
REEVE_API enum reeve_error reeve_lock_acquire(struct reeve_lock *l, int64_t timeout_ms,
                                              int64_t *token);
// Ends an unfinished acquire with CANCELLED. It does nothing if there is none. Errors: NO_MEMORY,
// CLOSED; the acquire continues then.
REEVE_API enum reeve_error reeve_lock_cancel(struct reeve_lock *l);

typedef void reeve_lock_released_fn(void *ctx, enum reeve_error e);
// Releases the lock. `done` may be NULL. It is called when the node is gone; the deletion is
// repeated if connections are lost. NO_NODE: the lock was not held, or not any more. Other errors:
// the node may exist until the session ends.
REEVE_API enum reeve_error reeve_lock_release_async(struct reeve_lock *l,
                                                    reeve_lock_released_fn *done, void *ctx);
REEVE_API enum reeve_error reeve_lock_release(struct reeve_lock *l);

// The token while this handle holds the lock; otherwise 0. It does not ask the server, but it reads
// the clock: after the session's deadline it returns 0, even if on_lost() is still to be called.
REEVE_API int64_t reeve_lock_token(const struct reeve_lock *l);

// ---- contenders ---------------------------------------------------------------------------------

// If a contender's node may not be read (NO_AUTH), only `name` is set.
struct reeve_contender {
    const char *name; // of its node
    const void *data; // its payload; a NUL follows that does not count
    size_t data_len;
    int64_t token;   // the token that it has, or will have with the lock
    int64_t session; // the session that owns the node
    bool shared;     // read/write locks: it is a reader
};

struct reeve_contenders {
    struct reeve_contender *list; // the holder first, then in the order in which they wait
    size_t n;
    struct reeve *zk;
};

// `list` is valid during the callback. It is NULL with an error.
typedef void reeve_contenders_fn(void *ctx, enum reeve_error e,
                                 const struct reeve_contenders *list);
REEVE_API enum reeve_error reeve_lock_holders_async(struct reeve_lock *l, reeve_contenders_fn *done,
                                                    void *ctx);
// Free *list with reeve_contenders_free() before the client is closed.
REEVE_API enum reeve_error reeve_lock_holders(struct reeve_lock *l, struct reeve_contenders **list);
REEVE_API void reeve_contenders_free(struct reeve_contenders **list);

#ifdef __cplusplus
}
#endif

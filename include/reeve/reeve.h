// SPDX-License-Identifier: Apache-2.0
//
// libreeve: a client library for Reeve and for Apache ZooKeeper 3.5 to 3.9.
//
// A `struct reeve` is one client: a list of servers, and one session with them at a time. It finds
// a server, keeps the session alive, moves it to another server when a connection is lost, and
// registers watches again. The library has no global state, prints nothing and never ends the
// program. It runs no thread unless you start one.
//
//     struct reeve *zk;
//     struct reeve_options o = {.servers = "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/app"};
//     if (reeve_new(&zk, &o) || reeve_start(zk)) { ... }
//     struct reeve_result r;
//     if (reeve_get(zk, "/config", NULL, &r)) {
//         char text[256];
//         puts(reeve_result_text(&r, text, sizeof(text))); // get /config: no such node (NONODE)
//     }
//     reeve_result_fini(&r);
//     reeve_close(&zk);
//
// Calls: ops.h has a pair of functions for each operation. All of them use these two:
// - reeve_submit() is asynchronous. It copies its arguments and returns at once. If it returns
//   REEVE_OK, the callback is called exactly once, and never from inside reeve_submit(). With any
//   other value nothing has begun, and the callback is never called.
// - reeve_call() waits for the answer.
//
// The requests of one client are sent, executed and answered in the order in which they were
// submitted. Comments name errors without the prefix REEVE_.
//
// Lost connections: reads without an answer are sent again to the next server, at most twice.
// Writes that were sent fail with REEVE_CONNECTION_LOSS. So do the writes that were submitted after
// them until then, so that no write is executed without those before it. result.maybe_done is true
// if a failed write may have been executed. Requests that are submitted without a connection wait
// for one until the session is lost or, before the first session, for the session timeout.
//
// Sessions: the client reports a lost session (REEVE_STATE_LOST) by its own clock, with or without
// a connection, before any server can end it. The deadline is 95 % of the session timeout, counted
// from the moment at which the last answered request was sent. The rest is a margin for the rates
// of the clocks and for the program's reaction. Then all requests fail with REEVE_SESSION_EXPIRED,
// all watches end, and a new session begins (unless options.one_session is set). The new state is
// reported before the failed requests. A write of a lost session with maybe_done may still be
// executed as long as the servers have the session.
//
// With Reeve's servers this order holds however the network is cut. Two cases remain. A program
// that is frozen learns nothing until it runs again. And in an ensemble without leases, such as one
// with an Apache server, a member that is cut off may answer heartbeats while the leader ends the
// session. Fencing tokens (lock.h) cover both.
//
// Threads: every function may be called from any thread unless its comment says otherwise.
// Callbacks are made one at a time, in order, on the loop's thread. That is the thread of
// reeve_start(), or the one that calls reeve_process() or waits in a blocking call. No lock is held
// during a callback. It may call every function except reeve_close() and those that wait, which
// return REEVE_WRONG_THREAD. After fork() the child must not use the clients of its parent, not
// even to close them.
//
// There are three ways to run a client:
// 1. reeve_start(): the library's own thread. All other threads may use blocking calls.
// 2. Your event loop: wait until reeve_fd() is readable or reeve_timeout_ms() has passed, and then
//    call reeve_process(). Only one thread may do so at a time.
// 3. Neither: blocking calls run the client while they wait. Heartbeats are sent only during calls,
//    so this is for short programs.
//
// Memory: pointers that you pass are borrowed for the call, unless the comment says otherwise. They
// may be NULL only where the comment says so. Results and events are valid during the callback.
// Times are in milliseconds and sizes in bytes. Strings are UTF-8 and end with a NUL.
//
// A callback that takes long delays everything else of its client: nothing is sent or received in
// that time. If it takes longer than the session timeout, the session is lost. That is reported
// before everything else that waits for the callback.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "reeve/release.h"

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#    define REEVE_API __attribute__((visibility("default")))
#else
#    define REEVE_API
#endif

// The version of the library at run time, which may be newer than the header's REEVE_VERSION.
REEVE_API const char *reeve_version(void);

struct reeve;

// ---- errors -------------------------------------------------------------------------------------

// 0 is success. Values from -1 to -127 are ZooKeeper's codes and names. CONNECTION_LOSS,
// OPERATION_TIMEOUT, BAD_ARGUMENTS and SESSION_EXPIRED may also come from this library. Values from
// -200 on always do.
enum reeve_error {
    REEVE_OK = 0,
    REEVE_SYSTEM_ERROR = -1,
    REEVE_RUNTIME_INCONSISTENCY = -2, // also in a failed multi: an operation after the failed one
    REEVE_DATA_INCONSISTENCY = -3,
    REEVE_MARSHALLING_ERROR = -5,
    REEVE_UNIMPLEMENTED = -6, // the server does not know the operation
    REEVE_NEW_CONFIG_NO_QUORUM = -13,
    REEVE_RECONFIG_IN_PROGRESS = -14,
    REEVE_API_ERROR = -100,
    REEVE_NO_NODE = -101,
    REEVE_NO_AUTH = -102,
    REEVE_BAD_VERSION = -103,
    REEVE_NO_CHILDREN_FOR_EPHEMERALS = -108,
    REEVE_NODE_EXISTS = -110,
    REEVE_NOT_EMPTY = -111,
    REEVE_INVALID_ACL = -114,
    REEVE_SESSION_MOVED = -118,
    REEVE_NOT_READ_ONLY = -119, // a write, and this server is in read-only mode
    REEVE_EPHEMERAL_ON_LOCAL_SESSION = -120,
    REEVE_NO_WATCHER = -121,
    REEVE_RECONFIG_DISABLED = -123,
    REEVE_SASL_REQUIRED = -124,
    REEVE_QUOTA_EXCEEDED = -125,
    REEVE_THROTTLED = -127,

    REEVE_CONNECTION_LOSS = -4,   // the connection was lost before the answer; see maybe_done
    REEVE_OPERATION_TIMEOUT = -7, // no answer in time
    REEVE_BAD_ARGUMENTS = -8,     // an invalid path, option or list of servers
    REEVE_SESSION_EXPIRED = -112, // the session has ended
    REEVE_AUTH_FAILED = -115,     // the server refused the credentials of reeve_add_auth()

    REEVE_NO_MEMORY = -200,    // no memory for this call; everything else continues
    REEVE_CLOSED = -201,       // the client is being closed
    REEVE_TOO_BIG = -202,      // above options.request_max or answer_max; result.why has the sizes
    REEVE_WRONG_THREAD = -203, // a call that waits was made from a callback
    REEVE_MALFORMED = -204,    // a malformed answer, or stored data with a wrong format
    REEVE_CANCELLED = -205,    // recipes: the caller has cancelled it
    REEVE_SYSTEM = -206        // the operating system has no more threads or descriptors
};

// "NONODE" (ZooKeeper's spelling) and "no such node". They never return NULL.
REEVE_API const char *reeve_error_name(enum reeve_error e);
REEVE_API const char *reeve_error_text(enum reeve_error e);

// ---- options ------------------------------------------------------------------------------------

// The memory functions of a client, called from any thread. alloc(ctx, NULL, n) returns n bytes or
// NULL. alloc(ctx, p, n) resizes p to n bytes; if it returns NULL, p is unchanged. alloc(ctx, p, 0)
// frees p.
struct reeve_allocator {
    void *(*alloc)(void *ctx, void *p, size_t n);
    void *ctx;
};

enum reeve_log_level { REEVE_LOG_ERROR, REEVE_LOG_WARN, REEVE_LOG_INFO, REEVE_LOG_DEBUG };

// Zero selects the default, so {.servers = "..."} is enough.
struct reeve_options {
    // "host:port,host:port,...", optionally followed by a chroot such as "/app". The default port
    // is 2181. IPv6 addresses need brackets. The list is shuffled, and names are resolved at each
    // connect.
    const char *servers;
    int32_t session_timeout_ms; // the requested timeout, 10,000; see reeve_get_session() for the
                                // one that the server chose
    // The limit for each request from submit to answer. 0: only the session limits it. If a request
    // was sent and gets no answer in time, its connection is closed, too, because the answer could
    // still arrive later.
    int32_t request_timeout_ms;
    int32_t close_timeout_ms; // how long reeve_close() may wait for the server: 2,000
    uint32_t request_max;     // the largest request: 1,048,575, the servers' default
                              // (jute.maxbuffer)
    uint32_t answer_max;      // the largest answer, also if it comes in pages: 67,108,864
    bool read_only;           // accept a server without a quorum if there is no other
    bool no_shuffle;          // try the servers in the given order
    bool one_session;         // do not begin a new session when this one is lost

    // A session to continue, with the values of reeve_get_session(). id 0: begin a new one.
    int64_t session_id;
    uint8_t session_passwd[16];

    // Called with one line of text without a newline, on any thread. It must not call this client,
    // which may be in the middle of an operation. NULL: nothing is logged.
    void (*log)(void *ctx, enum reeve_log_level level, const char *line);
    void *log_ctx;

    struct reeve_allocator allocator; // default: malloc and free
    uint64_t seed;                    // for shuffling, jitter and GUIDs; default: from the system
};

// Creates a client. It starts no thread and makes no connection yet. Errors: BAD_ARGUMENTS
// (`servers` is missing or malformed, which options.log explains, or a timeout is negative),
// NO_MEMORY, SYSTEM (there are no more descriptors). *zk is NULL then.
REEVE_API enum reeve_error reeve_new(struct reeve **zk, const struct reeve_options *o);

// Authenticates as a user with a password by SASL (DIGEST-MD5), at the start of each connection and
// before any request. ACLs then know the client as "sasl:<user>". Call it directly after
// reeve_new(), before the client is started or used. If a server refuses the user, or has no SASL,
// the state becomes REEVE_STATE_AUTH_FAILED. Errors: BAD_ARGUMENTS (the client has begun to
// connect, or has a user; a text is longer than 1000 bytes, or there is no name), NO_MEMORY.
REEVE_API enum reeve_error reeve_use_sasl(struct reeve *zk, const char *user, const char *password);

// Starts the thread that runs the client. It makes all callbacks from then on. (A blocking call
// that is running the client already finishes first.) The thread blocks all signals except those of
// faults. Errors: BAD_ARGUMENTS (it was started before), SYSTEM (there are no more threads).
REEVE_API enum reeve_error reeve_start(struct reeve *zk);

// Ends the session, which removes its ephemeral nodes, and frees the client. Requests that were
// submitted before still get their answers if they arrive within options.close_timeout_ms. All
// other callbacks are called with REEVE_CLOSED, and every watch ends. If there is no connection,
// the client looks for a server to end the session within that time. If it finds none, the session
// lives until its timeout. Afterwards the memory, thread and sockets are released, and *zk is NULL.
//
// It must not be called from a callback, nor while another thread is inside a call on this client.
// Waiting calls are the exception: they return REEVE_CLOSED, and reeve_close() waits for them.
REEVE_API void reeve_close(struct reeve **zk);

// Frees the client as reeve_close() does, but does not end the session. It lives until its timeout,
// or until a client continues it with its id and password.
REEVE_API void reeve_abandon(struct reeve **zk);

// ---- your own event loop ------------------------------------------------------------------------

// A descriptor that becomes readable when reeve_process() has something to do. Wait only for
// reading. It is the same during the whole life of the client.
REEVE_API int reeve_fd(const struct reeve *zk);
// How long to wait for the descriptor at most; -1: no limit. Call it after reeve_process(),
// directly before waiting. A blocking call of another thread may run the client in the meantime.
// When that ends, the descriptor becomes readable.
REEVE_API int reeve_timeout_ms(const struct reeve *zk);
// Does everything that is possible without waiting, and makes callbacks.
REEVE_API void reeve_process(struct reeve *zk);

// ---- the session --------------------------------------------------------------------------------

enum reeve_state {
    REEVE_STATE_CONNECTING, // there is no session yet
    REEVE_STATE_CONNECTED,
    REEVE_STATE_READ_ONLY,   // connected to a server without a quorum (options.read_only)
    REEVE_STATE_SUSPENDED,   // the connection is lost, but perhaps not the session
    REEVE_STATE_LOST,        // the session has ended; CONNECTING follows, unless
                             // options.one_session is set
    REEVE_STATE_AUTH_FAILED, // like LOST, but final: the credentials were refused
    REEVE_STATE_ENDED        // the last state, after reeve_close()
};

struct reeve_session {
    enum reeve_state state;
    int64_t id; // 0: none. REEVE_STATE_LOST: the session that has ended
    uint8_t passwd[16];
    int32_t timeout_ms; // as the server chose it
    int64_t zxid;       // the last zxid that was seen
    bool renewed;       // CONNECTED: this is a new session
    const char *server; // "host:port" of the present or last connection; "" before the first one
    const char *why;    // SUSPENDED, LOST, AUTH_FAILED: the reason, as a sentence; otherwise ""
};

// Calls `fn` for each change of the state, in order with all other callbacks. The first call comes
// soon, with the present state. Errors: BAD_ARGUMENTS (`fn` is NULL), NO_MEMORY, CLOSED.
typedef void reeve_session_fn(void *ctx, const struct reeve_session *s);
REEVE_API enum reeve_error reeve_listen(struct reeve *zk, reeve_session_fn *fn, void *ctx);
// Ends reeve_listen(). When it returns on the loop's thread, `fn` is not called any more. On
// another thread, one call may still be running.
REEVE_API void reeve_unlisten(struct reeve *zk, reeve_session_fn *fn, void *ctx);

// Copies the present state. Its strings are valid until the next change of the state.
REEVE_API void reeve_get_session(struct reeve *zk, struct reeve_session *s);
// When the session will be lost unless a server answers, as a time of reeve_now_ms(). It can be in
// the past if the loop's thread is late. 0: there is no session, or the client is being closed.
REEVE_API int64_t reeve_deadline_ms(const struct reeve *zk);
// Waits until the state is CONNECTED or READ_ONLY. Errors: OPERATION_TIMEOUT after timeout_ms (-1:
// no limit), CLOSED, AUTH_FAILED, SESSION_EXPIRED (options.one_session), NO_MEMORY, WRONG_THREAD.
REEVE_API enum reeve_error reeve_wait_connected(struct reeve *zk, int64_t timeout_ms);

// Replaces the list of servers. The new one has no chroot. The session continues. The client moves
// to another server only if that is necessary to distribute the clients evenly (ZooKeeper's rule).
// Errors: BAD_ARGUMENTS (the list is malformed or has a chroot), NO_MEMORY, CLOSED.
REEVE_API enum reeve_error reeve_set_servers(struct reeve *zk, const char *servers);

// ---- requests -----------------------------------------------------------------------------------

enum reeve_op {
    REEVE_OP_NONE,
    REEVE_OP_CREATE, // path data acl flags ttl_ms         -> created, stat
    REEVE_OP_DELETE, // path version
    REEVE_OP_EXISTS, // path, watch                        -> stat
    REEVE_OP_GET,    // path, watch                        -> data, stat
    REEVE_OP_SET,    // path data version                  -> stat
    REEVE_OP_GET_ACL,
    REEVE_OP_SET_ACL,        // path acl version                   -> stat
    REEVE_OP_CHILDREN,       // path, watch                        -> children, stat
    REEVE_OP_SYNC,           // path: reads after it see what was committed before -> created (path)
    REEVE_OP_CHECK,          // path version; only as part of a multi
    REEVE_OP_MULTI,          // parts: CREATE DELETE SET CHECK     -> parts
    REEVE_OP_MULTI_READ,     // parts: GET CHILDREN                -> parts (CHILDREN: no stat)
    REEVE_OP_ADD_WATCH,      // path kind watch; PERSISTENT or RECURSIVE
    REEVE_OP_REMOVE_WATCHES, // path kind: removes all of this client's
    REEVE_OP_CHECK_WATCHES,  // path kind: NO_WATCHER if there is none
    REEVE_OP_EPHEMERALS,     // path: a prefix                     -> children (whole paths)
    REEVE_OP_ALL_CHILDREN,   // path                               -> number
    REEVE_OP_WHO_AM_I,       //                                    -> acl (scheme and id)
    REEVE_OP_ADD_AUTH,       // scheme data; repeated at each connect
    REEVE_OP_RECONFIG,       // joining leaving members version    -> data, stat
    REEVE_OP_GET_CONFIG,     // watch: /zookeeper/config, whatever the chroot is -> data, stat
    // path flags watch -> stat, parts: for each child its name in `path`, its stat, and its data if
    // flags has REEVE_LIST_DATA. Only Reeve and ClickHouse Keeper know it; others: UNIMPLEMENTED.
    REEVE_OP_LIST,
    REEVE_OP_COUNT
};

enum { REEVE_ANY_VERSION = -1 };

enum reeve_flag {
    REEVE_PERSISTENT = 0,
    REEVE_EPHEMERAL = 1,
    REEVE_SEQUENTIAL = 2, // the server adds ten digits to the name
    REEVE_CONTAINER = 4   // not combined with another flag
};

enum reeve_list_flag { REEVE_LIST_DATA = 1 };

enum reeve_perm {
    REEVE_PERM_READ = 1,
    REEVE_PERM_WRITE = 2,
    REEVE_PERM_CREATE = 4,
    REEVE_PERM_DELETE = 8,
    REEVE_PERM_ADMIN = 16,
    REEVE_PERM_ALL = 31
};

struct reeve_acl {
    int32_t perms;
    const char *scheme, *id;
};

struct reeve_stat {
    int64_t czxid, mzxid, ctime_ms, mtime_ms;
    int32_t version, cversion, aversion;
    int64_t ephemeral_owner;
    int32_t data_length, num_children;
    int64_t pzxid;
};

enum reeve_watch_kind { // for ADD_WATCH, REMOVE_WATCHES and CHECK_WATCHES
    REEVE_WATCH_CHILDREN = 1,
    REEVE_WATCH_DATA = 2,
    REEVE_WATCH_ANY = 3,
    REEVE_WATCH_PERSISTENT = 4,
    REEVE_WATCH_RECURSIVE = 5
};

enum reeve_event_type {
    REEVE_EVENT_CREATED = 1,
    REEVE_EVENT_DELETED = 2,
    REEVE_EVENT_CHANGED = 3,
    REEVE_EVENT_CHILDREN = 4,
    REEVE_EVENT_ENDED = 5 // the node has not changed: the watch has ended, see `why`
};

struct reeve_event {
    enum reeve_event_type type;
    const char *path; // of the changed node; recursive watches: at or below their path
    bool last;        // there are no more calls for this watch: always true for one-shot watches
    // ENDED: OK (the watch was removed), SESSION_EXPIRED, AUTH_FAILED, CLOSED; or UNIMPLEMENTED:
    // the client finds only servers before 3.6, which do not know persistent watches.
    enum reeve_error why;
};

typedef void reeve_watch_fn(void *ctx, const struct reeve_event *ev);

// A watch is set only if result.watching is true. Then `fn` is called until a call has `last`. A
// one-shot watch is called exactly once. Watches with the same fn, ctx, path and kind count as one,
// however often they are set.
struct reeve_watch {
    reeve_watch_fn *fn; // NULL: no watch
    void *ctx;
};

struct reeve_request {
    enum reeve_op op;
    const char *path; // relative to the chroot
    const void *data; // NULL: null, which ZooKeeper distinguishes from empty data
    size_t data_len;
    const struct reeve_acl *acl; // NULL in CREATE: everybody may do everything
    size_t acl_n;
    unsigned flags;  // CREATE: enum reeve_flag; LIST: enum reeve_list_flag
    int64_t ttl_ms;  // CREATE: above 0, the node goes after so long without changes or children
    int32_t version; // SET, DELETE, CHECK, SET_ACL: the expected version, or REEVE_ANY_VERSION
    struct reeve_watch watch;
    enum reeve_watch_kind kind;
    const struct reeve_request *parts; // MULTI, MULTI_READ
    size_t parts_n;
    const char *scheme;                      // ADD_AUTH
    const char *joining, *leaving, *members; // RECONFIG: servers as in zoo.cfg; NULL: none
    int64_t config_version;                  // RECONFIG: -1: any
    int32_t timeout_ms;                      // 0: options.request_timeout_ms
};

struct reeve_result {
    enum reeve_error error;
    enum reeve_op op;
    const char *path; // of the request
    const char *why;  // details of the error, or ""; see reeve_result_text()
    bool maybe_done;  // the connection failed, and the server may have executed the request
    bool watching;    // the request's watch is set
    int64_t zxid;     // the last transaction that the server had applied when it answered; 0: none

    const void *data; // a NUL follows that does not count; NULL: the data is null, or there is none
    size_t data_len;
    bool has_stat;
    struct reeve_stat stat;
    const char *created; // CREATE: the path with its sequence number. SYNC: the path
    const char *const *children;
    size_t children_n;
    const struct reeve_acl *acl;
    size_t acl_n;
    int64_t number;
    const struct reeve_result
        *parts; // MULTI, MULTI_READ: one for each operation; LIST: for each child
    size_t parts_n;

    void *memory; // owned by the library; reeve_result_fini() frees it
    const struct reeve_allocator *allocator;
};

// Writes a message such as "create /a/b: no such node (NONODE)" to `text`, cut to n bytes, and
// returns `text`.
REEVE_API const char *reeve_result_text(const struct reeve_result *r, char *text, size_t n);

typedef void reeve_done_fn(void *ctx, const struct reeve_result *r);

// Sends a request and calls `done` with the result. `done` may be NULL. Errors: BAD_ARGUMENTS (a
// field is invalid, or an operation is not allowed in a multi), TOO_BIG, NO_MEMORY, CLOSED,
// AUTH_FAILED, SESSION_EXPIRED (the session is lost, and options.one_session is set).
REEVE_API enum reeve_error reeve_submit(struct reeve *zk, const struct reeve_request *q,
                                        reeve_done_fn *done, void *ctx);

// Sends a request, waits for the result and returns its error. `r` may be NULL. Otherwise it is
// always set, even if the request could not be submitted; pass it to reeve_result_fini()
// afterwards. WRONG_THREAD: it was called from a callback.
REEVE_API enum reeve_error reeve_call(struct reeve *zk, const struct reeve_request *q,
                                      struct reeve_result *r);
REEVE_API void reeve_result_fini(struct reeve_result *r);
// Copies a result so that it outlives the callback. Call reeve_result_fini() afterwards. NO_MEMORY.
REEVE_API enum reeve_error reeve_result_copy(const struct reeve *zk, struct reeve_result *to,
                                             const struct reeve_result *r);

// Removes all watches with this fn and ctx at this path, of every kind, even if their request has
// no answer yet. When it returns on the loop's thread, `fn` is not called any more, not even with
// ENDED. On another thread, one call may still be running; it has ended when a reeve_post() that
// follows is executed. If nobody else in this client watches the path, the server is told to remove
// the watch.
REEVE_API void reeve_unwatch(struct reeve *zk, const char *path, reeve_watch_fn *fn, void *ctx);

// ---- building blocks of recipes -----------------------------------------------------------------

// Call fn(ctx) once on the loop's thread, in order: soon, or after `ms` milliseconds. If the client
// is closed in the meantime, it is called at once. Errors: BAD_ARGUMENTS (`fn` is NULL), NO_MEMORY,
// CLOSED; `fn` is not called then.
typedef void reeve_task_fn(void *ctx);
REEVE_API enum reeve_error reeve_post(struct reeve *zk, reeve_task_fn *fn, void *ctx);
REEVE_API enum reeve_error reeve_after(struct reeve *zk, int64_t ms, reeve_task_fn *fn, void *ctx);
// Removes one waiting task of reeve_after(). True: it will not be called. This works only on the
// loop's thread; on others it returns false.
REEVE_API bool reeve_cancel(struct reeve *zk, reeve_task_fn *fn, void *ctx);
// As reeve_listen(). In addition, closing(ctx) is called before reeve_close() asks a server to end
// the session, so before others can get what the session holds. `closing` may be NULL.
REEVE_API enum reeve_error reeve_listen_closing(struct reeve *zk, reeve_session_fn *fn,
                                                reeve_task_fn *closing, void *ctx);
// Whether the caller is inside a callback of this client.
REEVE_API bool reeve_on_loop(const struct reeve *zk);

// A gate lets one thread wait until a callback opens it. It stays open. The waiting thread sees
// everything that the opening thread did before. Create one for each wait and free it directly
// afterwards, because reeve_close() waits until all gates are freed.
struct reeve_gate;
REEVE_API enum reeve_error reeve_gate_new(struct reeve *zk, struct reeve_gate **g);
REEVE_API void reeve_gate_open(struct reeve_gate *g);
// Returns OK or WRONG_THREAD. It has no timeout: whoever opens the gate must have one.
REEVE_API enum reeve_error reeve_gate_wait(struct reeve_gate *g);
REEVE_API void reeve_gate_free(struct reeve_gate **g);

// Tools with the state of the client: its allocator (n 0 frees p), its clock (monotonic, from an
// arbitrary start), a random number, and a unique identifier of 32 hexadecimal digits and a NUL.
REEVE_API void *reeve_realloc(const struct reeve *zk, void *p, size_t n);
REEVE_API int64_t reeve_now_ms(const struct reeve *zk);
REEVE_API uint64_t reeve_random(struct reeve *zk);
REEVE_API void reeve_guid(struct reeve *zk, char guid[33]);

#ifdef __cplusplus
}
#endif

#include "reeve/ops.h"

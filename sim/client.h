// SPDX-License-Identifier: Apache-2.0
//
// struct client: a client with its own implementation of the protocol. It pipelines requests, loses
// its connection, renews its session with id and password, sets its watches again, or leaves
// without closing. Every reply and notification is checked when it arrives.
//
// States: IDLE -> CONNECTING (has asked for a connection) -> GREETING (ConnectRequest sent) ->
// LIVE -> IDLE. A chaos client (chaos.c) sends what no client should. The checkers only keep
// track of its sessions.
#pragma once

#include "sim/check_watch.h"
#include "sim/net.h"

enum client_state { CLIENT_IDLE, CLIENT_CONNECTING, CLIENT_GREETING, CLIENT_LIVE };

struct world;
struct guest;

struct client {
    struct world *w;
    uint32_t index;
    bool chaos;
    struct guest *guest; // uses the client library; NULL: a plain or a chaos client
    enum client_state state;
    struct arena arena;

    uint32_t link;
    uint32_t host; // the one it is connected to, or was last
    int64_t state_since_ns, last_sent_ns, live_since_ns;
    int64_t confirmed_ns; // when it sent the last request that was answered
    int64_t kept_ns;      // the start of the last outage that its connection has survived
    struct buf in;

    int64_t session;
    uint8_t passwd[16];
    int32_t timeout_ms;   // as requested
    int64_t last_zxid;    // the highest one seen in this session
    int64_t hello_zxid;   // the last zxid that the server had applied when ConnectRequest was sent
    unsigned asked_hosts; // the hosts it has asked for this session, as bits
    unsigned open_hellos; // renewals without a response, which may still take the session away
    bool closing;         // closeSession was sent
    bool left;            // it has left for good
    bool bad_passwd;      // the ConnectRequest had a wrong password
    uint64_t hello_boot;  // the process to which ConnectRequest was sent

    bool is_read_only;      // as the last ConnectResponse says
    int64_t read_only_zxid; // of the first reply on that connection; -1: none yet
    bool reads_committed;   // the history had that zxid

    struct ask **asks;              // in the order of sending
    size_t asks_n, asks_cap, first; // first: the oldest one without an answer
    struct ask **by_xid;
    size_t by_xid_n, by_xid_cap;
    int64_t *sessions; // all it has ever had
    size_t sessions_n, sessions_cap;

    struct who who;
    unsigned users;         // the identities it adds after each connect
    struct watcher watcher; // of the live connection
    struct ask *restore;    // setWatches to send after the next connect

    size_t depth; // the highest number of requests in flight
    int64_t think_ns, next_work_ns;
    uint64_t answered;
};

enum client_kind { CLIENT_PLAIN, CLIENT_CHAOS, CLIENT_GUEST };

struct client *simclient_new(struct world *w, uint32_t index, enum client_kind kind);
void simclient_free(struct client **c);

void client_tick(struct client *c);                        // SCHED_CLIENT
void client_on_connected(struct client *c, uint32_t link); // from the net
void client_on_data(struct client *c, uint32_t link, struct slice bytes);
void client_on_closed(struct client *c, uint32_t link);

int64_t client_session(const struct client *c, uint32_t link); // 0: none on that link
bool client_allows_read_only(const struct client *c);
void client_hang_up(struct client *c);
void client_drop(struct client *c);                // forgets the connection without closing it
void client_send(struct client *c, struct ask *q); // sends the request after the earlier ones
void client_remember(struct client *c, int64_t session);
void client_forget_session(struct client *c);
// The library has sent something: the ConnectRequest on this link, and a request.
void client_note_hello(struct client *c, uint32_t link, uint32_t host, int64_t last_zxid);
void client_note_ask(struct client *c, struct ask *q);
struct ask *client_ask(struct client *c, int32_t type); // a new one with a new xid

struct ask *clients_find(struct world *w, int64_t session, int32_t cxid);
bool clients_chaos(struct world *w, int64_t session);

// check_order.c: a frame has arrived after the handshake.
void check_order_frame(struct client *c, struct slice frame);
// load.c: creates the next request.
struct ask *load_next(struct client *c);
// chaos.c: sends noise. True: a four letter word was sent instead of a handshake.
bool chaos_greet(struct client *c);
void chaos_say(struct client *c);

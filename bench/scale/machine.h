// SPDX-License-Identifier: Apache-2.0
//
// struct machine: a simulated computer, and the env of the program on it. Unlike a host of
// sim/ it has no faults and no fixed limits, and it measures what its program costs.
//
// The world runs in rounds on one thread. In a round each machine gets its events, ends its turn
// and runs its jobs. The clock does not depend on that work, so no timeout comes from overload.
#pragma once

#include "broker/main/program.h"
#include "client/client.h"

enum { MACHINES_MAX = 1002, NS_PER_MS = 1000 * 1000 };

struct cost {
    int64_t cpu_ns;      // without the jobs, which do the work on files
    int64_t turn_max_ns; // of the event loop
    int64_t sent_bytes, sends;
    int64_t parsed;    // JSON texts, apart from those that have a parser of their own
    int64_t published; // partitions in updates for the broker
};

struct letter {
    struct env_event ev;
    STAILQ_ENTRY(letter) link;
};
STAILQ_HEAD(letters, letter);

struct socket {
    enum { SOCKET_FREE, SOCKET_OPEN, SOCKET_CLOSING } state;
    struct machine *peer; // NULL: what is sent is dropped
    uint32_t peer_conn;
    bool is_paused;
    struct buf received; // and not read yet
    int32_t link;        // of the libreeve client; -1: the socket is the program's
};

struct machine {
    struct env env; // first
    struct world *world;
    bool runs;
    bool is_stand_in; // it accepts connections, and never answers

    // The program is a server, a broker with its client, or only a client.
    struct node *server;
    struct kprogram broker;
    struct reeve *client;
    uint32_t client_conns[ENGINE_LINKS_MAX];
    bool is_woken;

    struct letters inbox, client_inbox;
    struct env_jobs jobs;
    int64_t timer_ns, client_timer_ns;
    uint16_t port; // 0: it does not listen
    struct socket *sockets;
    size_t sockets_n, sockets_cap;
    struct disk *disk;

    struct cost cost;
    int64_t heap_bytes;
};

struct world {
    struct machine machines[MACHINES_MAX]; // the host name of each is "m" and its index
    int32_t n;
    int64_t now_ns;
    uint64_t boots;
    bool is_verbose;
};

typedef void machine_step_fn(struct machine *m, const struct env_event *ev);

// machine.c
extern struct machine *machine_current;           // whose program runs; NULL: none
struct machine *machine_enter(struct machine *m); // sets that, and returns the former value
void machine_boot(struct machine *m);
void machine_kill(struct machine *m); // its files stay, and its memory is never freed
void machine_post(struct letters *to, struct env_event ev);
int64_t machine_cpu_ns(void);
void machine_end_turn(struct machine *m, int64_t began_ns); // adds a turn of its loop to its cost
bool world_round(struct world *w);                          // false: nothing has happened
void world_step(struct world *w);                           // a round that takes time

// network.c
void network_put_ops(struct env_ops *ops);
// Returns false if nobody listens.
bool network_connect(struct machine *m, struct slice host, uint16_t port, int32_t link,
                     uint32_t *conn);
void network_deliver(struct machine *m, struct env_event ev, machine_step_fn *step); // DATA, CLOSED

// disk.c
void disk_put_ops(struct env_ops *ops);

// driver.c
void driver_step(struct machine *m, const struct env_event *ev);
void driver_turn(struct machine *m);

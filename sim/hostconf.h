// SPDX-License-Identifier: Apache-2.0
//
// The settings of one simulated server, and the files that it needs. Most are random per host, and
// small, so that rare cases happen often. The settings that the whole ensemble must share are
// chosen once per world.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct host;
struct world;

// Shared by all servers of a world.
struct ensemble_conf {
    uint32_t voters, observers; // 1, 0: a standalone server
    bool observer_masters;      // observers connect to followers
    uint32_t init_limit, sync_limit;
    uint32_t suspicion_ms;
    bool has_stranger;   // the first server has no suspicionTimeout, like one of Apache
    bool ports_in_lines; // the server.N lines have the client ports
    bool expect_data;    // db.autocreate=false: disks may be lost
    bool keeper;         // clients also use ClickHouse Keeper's operations
    bool local_sessions, local_upgrade, read_only;
    // SASL between servers. Each server is at one of two neighbouring steps of turning it on, as
    // while an operator restarts them one by one. 0, 0: none of them is.
    uint32_t auth_step, auth_step_next;
    // The same for TLS: none, accepted, used, required.
    uint32_t tls_step, tls_step_next;
};

bool hostconf_has_leases(const struct ensemble_conf *c);
void hostconf_draw(struct world *w, uint32_t voters, uint32_t observers);
void hostconf_draw_sessions(struct world *w); // local ones, and the read-only mode
void hostconf_make(struct host *h);           // fills h->cfg, writes myid
// creates the file with which an operator confirms an empty disk
void hostconf_mean_empty(struct host *h);

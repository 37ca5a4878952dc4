// SPDX-License-Identifier: Apache-2.0
//
// Each node creates sequential znodes below /config/users, one at a time, through the socket pair
// that a broker would use. Each tree that serves must have a prefix of one list of these entries,
// and each acknowledged entry must be in that list.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "sim/quorum/run.h"
#include "tree/tree.h"

#define LIST "/config/users"

enum { PAUSE_MS = 300, SESSION_MS = 4000 };

// ---- the list

// An acknowledgement can come before any tree was seen with the entries in front of it.
static void check_entry(struct sim_node *n, size_t i, uint64_t value)
{
    struct quorum_run *r = n->run;
    mem_grow((void **)&r->entries, &r->entries_cap, i + 1, sizeof(*r->entries));
    while (r->entries_n <= i) {
        r->entries[r->entries_n++] = 0;
    }
    if (!r->entries[i]) {
        r->entries[i] = value;
        r->w->fig.commits++;
    } else if (r->entries[i] != value) {
        report_fail(&r->w->report, "host %u has an entry %zu that was not committed",
                    n->host->index, i);
    }
}

static bool find_entry(const struct tree *t, size_t i, uint64_t *value)
{
    char path[64];
    snprintf(path, sizeof(path), LIST "/%010zu", i);
    uint32_t node = tree_find(t, slice_str(path));
    if (node) {
        memcpy(value, tree_node_data(t, node).p, sizeof(*value));
    }
    return node != 0;
}

static void check_list(struct sim_node *n)
{
    struct quorum_run *r = n->run;
    const struct quorum_truth *quorum_truth = r->w->quorum_truth;
    const struct kmember *m = &n->loop.quorum->member;
    r->entries_n = r->history == quorum_truth->histories ? r->entries_n : 0;
    r->history = quorum_truth->histories;
    if (!m->view.serving) {
        n->checked_epoch = 0;
        return;
    }
    bool begins = n->checked_epoch != m->view.epoch;
    n->checked = begins ? 0 : n->checked;
    n->checked_epoch = m->view.epoch;
    for (uint64_t value; find_entry(node_tree(m->node), n->checked, &value); n->checked++) {
        check_entry(n, n->checked, value);
    }
    if (begins && m->view.leading && m->view.epoch == quorum_truth->epoch &&
        n->checked < r->entries_n) {
        report_fail(&r->w->report, "host %u leads with %zu of %zu committed entries",
                    n->host->index, n->checked, r->entries_n);
    }
}

// ---- the client

static void on_written(void *node, const struct reeve_result *result)
{
    struct sim_node *n = node;
    struct quorum_run *r = n->run;
    if (!result->error && n->value_history == r->w->quorum_truth->histories) {
        check_entry(n, strtoull(result->created + strlen(LIST "/"), NULL, 10), n->value);
        n->success_ns = r->w->now_ns;
        n->is_used |= r->are_combined || !n->is_controller;
        r->w->fig.replies++;
    }
    n->value = 0;
    host_wake(n->host, 0);
}

static void write_entry(struct sim_node *n)
{
    struct world *w = n->run->w;
    if (!n->session.zk) {
        session_init(&n->session, n->host);
        struct reeve *zk;
        struct reeve_options o = {.servers = "127.0.0.1", .session_timeout_ms = SESSION_MS};
        must(reeve_new(&zk, &o) == REEVE_OK);
    }
    if (n->value || w->now_ns < n->write_ns) {
        return;
    }
    n->value = ++n->run->values;
    n->value_history = w->quorum_truth->histories;
    n->write_ns = w->now_ns + world_delay(w, PAUSE_MS * SIM_MS);
    w->fig.requests++;
    struct reeve_request create = {.op = REEVE_OP_CREATE,
                                   .path = LIST "/",
                                   .data = &n->value,
                                   .data_len = sizeof(n->value),
                                   .flags = REEVE_SEQUENTIAL};
    must(reeve_submit(n->session.zk, &create, on_written, n) == REEVE_OK);
    host_wake(n->host, n->write_ns - w->now_ns);
}

// ---- the program

static enum err start(struct host *h)
{
    struct sim_node *n = &h->w->quorum_run->nodes[h->index];
    sim_node_read_files(n);
    n->session = (struct session){.host = h};
    n->checked_epoch = 0;
    enum err e = quorum_loop_start(&n->loop, h);
    h->process = e ? NULL : n;
    return e;
}

static void step(struct host *h, const struct env_event *ev)
{
    struct sim_node *n = h->process;
    if (!quorum_loop_on_event(&n->loop, ev)) {
        session_on_event(&n->session, ev);
    }
}

static void turn(struct host *h)
{
    struct sim_node *n = h->process;
    quorum_loop_turn(&n->loop);
    check_list(n);
    if (kquorum_is_found(n->loop.quorum) && !h->stopping) {
        write_entry(n);
    }
    session_run(&n->session);
    operator_on_turn(n);
}

static bool exits(struct host *h, bool *failed)
{
    struct sim_node *n = h->process;
    *failed = false;
    return h->stopping && quorum_loop_stop(&n->loop);
}

static void drop(struct host *h, bool power)
{
    struct sim_node *n = h->process;
    struct reeve *zk = n->session.zk;
    (void)power;
    if (zk) {
        reeve_close(&zk);
    }
    quorum_loop_drop(&n->loop);
}

const struct program writer_program = {start, step, turn, exits, drop, false, NULL};

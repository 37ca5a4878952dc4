// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/ledger.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "sim/host.h"
#include "tree/tree.h"

struct ledger *ledger_new(struct world *w)
{
    struct ledger *l = mem_zalloc(sizeof(*l));
    l->w = w;
    return l;
}

void ledger_free(struct ledger **l)
{
    if (*l) {
        mem_free((*l)->states);
        mem_free(*l);
        *l = NULL;
    }
}

void ledger_add(struct ledger *l, struct host *h, const struct ksettings *set)
{
    h->ledger = l;
    l->nodes[h->index].id = (int32_t)set->broker_id;
    l->nodes[h->index].is_controller = set->is_controller;
}

// ---- losses

bool ledger_allows_loss(const struct ledger *l, const struct host *h)
{
    if (!l->nodes[h->index].is_controller) {
        return true;
    }
    bool have_data = l->voters.n >= 3;
    for (const struct ledger_node *n = l->nodes; n < l->nodes + HOSTS_MAX; n++) {
        bool counts = n->is_controller && n != &l->nodes[h->index];
        have_data &= !counts || n->has_data || !kvoters_have(&l->voters, n->id);
    }
    return have_data;
}

void ledger_on_loss(struct ledger *l, const struct host *h)
{
    struct ledger_node *n = &l->nodes[h->index];
    report_line(&l->w->report, "host %u has lost the quorum's data", h->index);
    n->lost_ns = n->owed ? n->lost_ns : l->w->now_ns;
    n->owed = n->has_copy && !n->owed ? n->zxid : n->owed;
    n->has_copy = n->has_data = false;
    n->epoch = n->zxid = 0;
    bool is_left = false;
    for (size_t i = 0; i < HOSTS_MAX; i++) {
        is_left |= l->nodes[i].has_copy;
    }
    if (!is_left) { // whatever comes now is another history
        l->founding_id[0] = '\0';
        l->zxid = l->epoch = 0;
        l->leader = NULL;
        l->voters = (struct kvoters){0};
        l->states_n = 0;
        l->histories++;
        for (size_t i = 0; i < HOSTS_MAX; i++) {
            l->nodes[i].owed = 0;
        }
    }
}

void ledger_on_exit(struct ledger *l, const struct host *h)
{
    l->nodes[h->index].serves = l->nodes[h->index].leads = false;
}

// ---- checks

// The leader has got the promises of a majority. Those that it counts were made after its election,
// but possibly before its own disk had the accepted epoch.
static void check_electors(struct ledger *l, const struct host *h, const struct kquorum *q)
{
    const struct kvoters *voters = &q->member.voters;
    size_t able = 0;
    for (const struct ledger_node *n = l->nodes; n < l->nodes + HOSTS_MAX; n++) {
        able += n->is_controller && kvoters_have(voters, n->id) &&
                (!n->owed || n->lost_ns >= l->nodes[h->index].elected_ns);
    }
    if (2 * able <= voters->n) {
        report_fail(&l->w->report, "host %u is elected with the vote of a node that lacks its data",
                    h->index);
    }
}

static void check_leader(struct ledger *l, struct host *h, int64_t epoch, int64_t zxid)
{
    report_line(&l->w->report, "host %u leads the controllers from 0x%" PRIx64, h->index, zxid);
    if (epoch == l->epoch) {
        report_fail(&l->w->report, "epoch %" PRId64 " begins twice, on hosts %u and %u", epoch,
                    l->leader->index, h->index);
    } else if (epoch > l->epoch && zxid < l->zxid) {
        report_fail(&l->w->report,
                    "host %u leads from 0x%" PRIx64 ", but 0x%" PRIx64 " is committed", h->index,
                    zxid, l->zxid);
    } else if (epoch > l->epoch) {
        l->epoch = epoch;
        l->leader = h;
        l->w->fig.leaders += !l->w->cluster;
    }
}

static size_t states_up_to(const struct ledger *l, int64_t zxid)
{
    size_t i = l->states_n;
    while (i && l->states[i - 1].zxid > zxid) {
        i--;
    }
    return i;
}

// A snapshot that a leader sends before its first transaction has the zxid (e,0). That is no
// transaction, but another name for the last state before epoch e.
static int64_t last_txn(const struct ledger *l, const struct tree *t)
{
    int64_t zxid = tree_zxid(t);
    if (zxid & UINT32_MAX) {
        return zxid;
    }
    size_t i = states_up_to(l, zxid);
    return i ? l->states[i - 1].zxid : 0;
}

static void check_digest(struct ledger *l, const struct host *h, const struct tree *t)
{
    struct ledger_state is = {last_txn(l, t), tree_digest(t)};
    size_t i = states_up_to(l, is.zxid);
    if (i && l->states[i - 1].zxid == is.zxid && l->states[i - 1].digest != is.digest) {
        report_fail(&l->w->report, "host %u has another tree at 0x%" PRIx64, h->index, is.zxid);
    } else if (is.zxid > l->zxid || !l->states_n) {
        mem_grow((void **)&l->states, &l->states_cap, l->states_n + 1, sizeof(*l->states));
        l->states[l->states_n++] = is;
        l->zxid = is.zxid;
    }
}

static void check_founding(struct ledger *l, const struct host *h, const struct tree *t)
{
    uint32_t node = tree_find(t, SLICE_LIT("/cluster/founding_id"));
    struct slice id = node ? tree_node_data(t, node) : SLICE_LIT("");
    if (!*l->founding_id) {
        snprintf(l->founding_id, sizeof(l->founding_id), "%.*s", SLICE_ARG(id));
    } else if (node && !slice_eq_str(id, l->founding_id)) {
        report_fail(&l->w->report, "host %u has founded a second cluster", h->index);
    }
}

static void check_tree(struct ledger *l, struct host *h, const struct kquorum *q)
{
    const struct kmember *m = &q->member;
    const struct tree *t = node_tree(m->node);
    struct ledger_node *n = &l->nodes[h->index];
    int64_t zxid = last_txn(l, t);
    bool begins = !n->serves || m->view.epoch != n->epoch;
    if (begins && m->view.leading) {
        check_leader(l, h, m->view.epoch, zxid);
    }
    if (begins || zxid != n->zxid) {
        check_founding(l, h, t);
        check_digest(l, h, t);
    }
    if (m->voters.version > l->voters.version) {
        l->voters = m->voters;
    }
    n->zxid = zxid;
    n->has_data = true;
}

void ledger_follow(struct ledger *l, struct host *h, const struct kquorum *q)
{
    struct ledger_node *n = &l->nodes[h->index];
    const struct node_view *v = &q->member.view;
    if (!kquorum_node(q)) {
        n->serves = n->leads = false;
        return;
    }
    n->has_copy |= v->epoch > 0 && !v->is_blank;
    n->owed = !v->is_blank && tree_zxid(node_tree(q->member.node)) >= n->owed ? 0 : n->owed;
    n->elected_ns = n->leads ? n->elected_ns : l->w->now_ns;
    if (v->epoch > n->epoch && v->leader == q->id && !v->serving) {
        check_electors(l, h, q);
    }
    if (v->serving) {
        check_tree(l, h, q);
    }
    n->serves = v->serving;
    n->epoch = v->epoch;
    n->leads = v->is_elected;
}

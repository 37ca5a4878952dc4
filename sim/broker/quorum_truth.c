// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/quorum_truth.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "sim/host.h"
#include "tree/tree.h"

struct quorum_truth *quorum_truth_new(struct world *w)
{
    struct quorum_truth *qt = mem_zalloc(sizeof(*qt));
    qt->w = w;
    return qt;
}

void quorum_truth_free(struct quorum_truth **qt)
{
    if (*qt) {
        mem_free((*qt)->states);
        mem_free(*qt);
        *qt = NULL;
    }
}

void quorum_truth_add(struct quorum_truth *qt, struct host *h, const struct ksettings *set)
{
    h->quorum_truth = qt;
    qt->nodes[h->index].id = (int32_t)set->broker_id;
    qt->nodes[h->index].is_controller = set->is_controller;
}

// ---- losses

bool quorum_truth_allows_loss(const struct quorum_truth *qt, const struct host *h)
{
    if (!qt->nodes[h->index].is_controller) {
        return true;
    }
    bool have_data = qt->voters.n >= 3;
    for (const struct quorum_truth_node *n = qt->nodes; n < qt->nodes + HOSTS_MAX; n++) {
        bool counts = n->is_controller && n != &qt->nodes[h->index];
        have_data &= !counts || n->has_data || !kvoters_have(&qt->voters, n->id);
    }
    return have_data;
}

void quorum_truth_on_loss(struct quorum_truth *qt, const struct host *h)
{
    struct quorum_truth_node *n = &qt->nodes[h->index];
    report_line(&qt->w->report, "host %u has lost the quorum's data", h->index);
    n->lost_ns = n->owed ? n->lost_ns : qt->w->now_ns;
    n->owed = n->has_copy && !n->owed ? n->zxid : n->owed;
    n->has_copy = n->has_data = false;
    n->epoch = n->zxid = 0;
    bool is_left = false;
    for (size_t i = 0; i < HOSTS_MAX; i++) {
        is_left |= qt->nodes[i].has_copy;
    }
    if (!is_left) { // whatever comes now is another history
        qt->founding_id[0] = '\0';
        qt->zxid = qt->epoch = 0;
        qt->leader = NULL;
        qt->voters = (struct kvoters){0};
        qt->states_n = 0;
        qt->histories++;
        for (size_t i = 0; i < HOSTS_MAX; i++) {
            qt->nodes[i].owed = 0;
        }
    }
}

void quorum_truth_on_exit(struct quorum_truth *qt, const struct host *h)
{
    qt->nodes[h->index].serves = qt->nodes[h->index].leads = false;
}

// ---- checks

// The leader has got the promises of a majority. Those that it counts were made after its election,
// but possibly before its own disk had the accepted epoch.
static void check_electors(struct quorum_truth *qt, const struct host *h, const struct kquorum *q)
{
    const struct kvoters *voters = &q->member.voters;
    size_t able = 0;
    for (const struct quorum_truth_node *n = qt->nodes; n < qt->nodes + HOSTS_MAX; n++) {
        able += n->is_controller && kvoters_have(voters, n->id) &&
                (!n->owed || n->lost_ns >= qt->nodes[h->index].elected_ns);
    }
    if (2 * able <= voters->n) {
        report_fail(&qt->w->report,
                    "host %u is elected with the vote of a node that lacks its data", h->index);
    }
}

static void check_leader(struct quorum_truth *qt, struct host *h, int64_t epoch, int64_t zxid)
{
    report_line(&qt->w->report, "host %u leads the controllers from 0x%" PRIx64, h->index, zxid);
    if (epoch == qt->epoch) {
        report_fail(&qt->w->report, "epoch %" PRId64 " begins twice, on hosts %u and %u", epoch,
                    qt->leader->index, h->index);
    } else if (epoch > qt->epoch && zxid < qt->zxid) {
        report_fail(&qt->w->report,
                    "host %u leads from 0x%" PRIx64 ", but 0x%" PRIx64 " is committed", h->index,
                    zxid, qt->zxid);
    } else if (epoch > qt->epoch) {
        qt->epoch = epoch;
        qt->leader = h;
        qt->w->fig.leaders += !qt->w->cluster;
    }
}

static size_t states_up_to(const struct quorum_truth *qt, int64_t zxid)
{
    size_t i = qt->states_n;
    while (i && qt->states[i - 1].zxid > zxid) {
        i--;
    }
    return i;
}

// A snapshot that a leader sends before its first transaction has the zxid (e,0). That is no
// transaction, but another name for the last state before epoch e.
static int64_t last_txn(const struct quorum_truth *qt, const struct tree *t)
{
    int64_t zxid = tree_zxid(t);
    if (zxid & UINT32_MAX) {
        return zxid;
    }
    size_t i = states_up_to(qt, zxid);
    return i ? qt->states[i - 1].zxid : 0;
}

static void check_digest(struct quorum_truth *qt, const struct host *h, const struct tree *t)
{
    struct quorum_truth_state is = {last_txn(qt, t), tree_digest(t)};
    size_t i = states_up_to(qt, is.zxid);
    if (i && qt->states[i - 1].zxid == is.zxid && qt->states[i - 1].digest != is.digest) {
        report_fail(&qt->w->report, "host %u has another tree at 0x%" PRIx64, h->index, is.zxid);
    } else if (is.zxid > qt->zxid || !qt->states_n) {
        mem_grow((void **)&qt->states, &qt->states_cap, qt->states_n + 1, sizeof(*qt->states));
        qt->states[qt->states_n++] = is;
        qt->zxid = is.zxid;
    }
}

static void check_founding(struct quorum_truth *qt, const struct host *h, const struct tree *t)
{
    uint32_t node = tree_find(t, SLICE_LIT("/cluster/founding_id"));
    struct slice id = node ? tree_node_data(t, node) : SLICE_LIT("");
    if (!*qt->founding_id) {
        snprintf(qt->founding_id, sizeof(qt->founding_id), "%.*s", SLICE_ARG(id));
    } else if (node && !slice_eq_str(id, qt->founding_id)) {
        report_fail(&qt->w->report, "host %u has founded a second cluster", h->index);
    }
}

static void check_tree(struct quorum_truth *qt, struct host *h, const struct kquorum *q)
{
    const struct kmember *m = &q->member;
    const struct tree *t = node_tree(m->node);
    struct quorum_truth_node *n = &qt->nodes[h->index];
    int64_t zxid = last_txn(qt, t);
    bool begins = !n->serves || m->view.epoch != n->epoch;
    if (begins && m->view.leading) {
        check_leader(qt, h, m->view.epoch, zxid);
    }
    if (begins || zxid != n->zxid) {
        check_founding(qt, h, t);
        check_digest(qt, h, t);
    }
    if (m->voters.version > qt->voters.version) {
        qt->voters = m->voters;
    }
    n->zxid = zxid;
    n->has_data = true;
}

void quorum_truth_follow(struct quorum_truth *qt, struct host *h, const struct kquorum *q)
{
    struct quorum_truth_node *n = &qt->nodes[h->index];
    const struct node_view *v = &q->member.view;
    if (!kquorum_node(q)) {
        n->serves = n->leads = false;
        return;
    }
    if (n->is_replaced) {
        if (v->serving) {
            report_fail(&qt->w->report, "host %u is in the quorum after its successor", h->index);
        }
        return;
    }
    n->has_copy |= v->epoch > 0 && !v->is_blank;
    n->owed = !v->is_blank && tree_zxid(node_tree(q->member.node)) >= n->owed ? 0 : n->owed;
    n->elected_ns = n->leads ? n->elected_ns : qt->w->now_ns;
    if (v->epoch > n->epoch && v->leader == q->id && !v->serving) {
        check_electors(qt, h, q);
    }
    if (v->serving) {
        check_tree(qt, h, q);
    }
    n->serves = v->serving;
    n->epoch = v->epoch;
    n->leads = v->is_elected;
}

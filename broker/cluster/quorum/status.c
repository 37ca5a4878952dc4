// SPDX-License-Identifier: Apache-2.0
//
// Checks the status that another node has sent in Hello, and takes note of it.
#include <stdio.h>

#include "broker/cluster/quorum/parts.h"
#include "config/address.h"

static bool differs(struct slice theirs, const char *ours)
{
    return theirs.n && *ours && !slice_eq_str(theirs, ours);
}

static const char *check(const struct kquorum *q, const struct hello_status *s, struct arena *mem)
{
    if (s->node_id < 0 || s->standing <= KSTANDING_UNKNOWN || s->standing > KSTANDING_GUARDED ||
        s->kraft_offset < 0 || s->kraft_epoch < 0 || s->voters_n > KVOTERS_MAX ||
        s->voters_version < 0 || s->cluster_id.n >= sizeof(q->cluster_id) ||
        ((s->standing == KSTANDING_FOUNDER || s->standing == KSTANDING_MEMBER) &&
         s->voters_n == 0)) {
        return "its status is not valid";
    }
    for (int32_t i = 0; i < s->voters_n; i++) {
        if (s->voters[i] < 0) {
            return "its voters are not valid";
        }
    }
    if (differs(s->cluster_id, q->cluster_id)) {
        return arena_fmt(mem, "node %d belongs to cluster %.*s, and node %d to cluster %s",
                         s->node_id, SLICE_ARG(s->cluster_id), q->id, q->cluster_id);
    }
    if (differs(s->founding_id, q->nodes.founding_id)) {
        return arena_fmt(mem,
                         "nodes %d and %d belong to two clusters that were founded separately with "
                         "the same id; see \"When controllers have lost their data\" in the manual",
                         s->node_id, q->id);
    }
    return NULL;
}

struct kreport *ktaking_report_of(struct ktaking *p, int32_t id)
{
    for (size_t i = 0; i < p->n; i++) {
        if (p->reports[i].id == id) {
            return &p->reports[i];
        }
    }
    if (p->n == p->cap) {
        return NULL;
    }
    p->reports[p->n] = (struct kreport){.id = id};
    return &p->reports[p->n++];
}

void ktaking_judge(struct ktaking *p, struct kreport *r, struct slice folders)
{
    struct buf *proof = &p->notes[r - p->reports].proof;
    buf_clear(proof);
    if (p->takeover->import.zxid) { // it has a log
        kfolders_compare(&p->takeover->judge, r->id, folders, proof);
    }
    r->has_newer_folders = proof->n > 0;
}

static void note_for_takeover(struct kquorum *q, const struct kreport *report, struct slice folders)
{
    struct ktaking *p = &q->taking;
    struct kreport *r = ktaking_report_of(p, report->id);
    if (r) {
        bool is_awaited = r->is_awaited;
        *r = *report;
        r->is_awaited = is_awaited;
        p->notes[r - p->reports].heard = q->env->now;
        ktaking_judge(p, r, folders);
    }
}

// A node that has restarted may have a new address. This one may not dial it before the next
// election, and needs the address then even if the resolver is down. env keeps the answer.
static void learn(struct kquorum *q, const struct hello_address *a, bool is_own)
{
    const struct knode *n = knodes_find(&q->nodes, a->node_id);
    int64_t started_ms = n ? n->started_ms : -1;
    knodes_learn(&q->nodes, a, is_own);
    n = knodes_find(&q->nodes, a->node_id);
    struct net_addr literal;
    if (n && n->started_ms != started_ms && !address_parse(knode_target(n).host, &literal)) {
        q->env->ops->look_up(q->env, UINT64_MAX, knode_target(n).host);
    }
}

// Tells this node's broker whose certificate expires first.
static void note_certificates(struct kquorum *q)
{
    const struct knode *worst = NULL;
    for (const struct knode *n = q->nodes.v; n < q->nodes.v + q->nodes.n; n++) {
        bool counts = !q->set->is_controller || kvoters_have(&q->member.voters, n->report.id);
        worst = counts && n->certificates > (worst ? worst->certificates : 0) ? n : worst;
    }
    if (q->set->is_broker) {
        q->port.is_certificate_urgent = worst && worst->certificates > KFINDING_NOTICE + 1;
        q->port.certificate_of = worst ? worst->report.id + 1LL : 0;
    }
}

const char *khello_take(struct kquorum *q, const struct hello_status *s, struct arena *mem)
{
    const char *why = check(q, s, mem);
    if (why || s->node_id == q->id) {
        return why;
    }
    struct kreport report = {.id = s->node_id,
                             .standing = (enum kstanding)s->standing,
                             .voters.version = s->voters_version,
                             .kraft_end = {s->kraft_offset, s->kraft_epoch},
                             .kraft_committed = s->kraft_committed,
                             .serves = s->leader_id >= 0,
                             .is_blank = s->is_blank,
                             .disowns = s->kraft_disowns};
    for (int32_t i = 0; i < s->voters_n; i++) {
        kvoters_add(&report.voters, s->voters[i]);
    }
    if (s->leader_id >= 0 && !q->set->is_controller) {
        struct kvoters kept = report.voters;
        kvoters_add(&kept, q->id);
        knodes_keep(&q->nodes, &kept);
        q->port.leader = s->leader_id;
        q->port.epoch = s->epoch;
        q->port.voters = s->voters_n;
    }
    for (const struct hello_address *a = s->addresses; a < s->addresses + s->addresses_n; a++) {
        if (a->node_id != q->id) {
            learn(q, a, a->node_id == s->node_id);
        }
    }
    struct knode *n = knodes_find(&q->nodes, s->node_id);
    if (n) {
        n->report = report;
        n->wants_vote = s->wants_vote;
        n->certificates = s->certificates;
        note_certificates(q);
        n->file = kcommon_decode(&(struct slice){s->common.p, s->common.n});
        snprintf(n->cluster_id, sizeof(n->cluster_id), "%.*s", SLICE_ARG(s->cluster_id));
    }
    if (q->taking.takeover) { // it is not yet known whether that cluster is the right one
        note_for_takeover(q, &report, s->kraft_folders);
        return NULL;
    }
    if (s->standing == KSTANDING_MEMBER && s->kraft_offset && !q->nodes.origin.offset) {
        q->nodes.origin = report.kraft_end;
        q->nodes.has_changed = true;
    }
    if (s->leader_id >= 0) {
        knodes_set_founding_id(&q->nodes, s->founding_id);
        q->is_found = true;
    }
    return NULL;
}

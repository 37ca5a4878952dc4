// SPDX-License-Identifier: Apache-2.0
//
// Hello: both nodes tell their status, and then the connection may become a channel. Instead of
// that, the request may have a question for the leader.
#include "base/hash.h"
#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"

// The addresses are those of this node and of the voters.
struct hello_status khello_status(struct kquorum *q, struct arena *mem)
{
    struct kmember *m = &q->member;
    bool asks_for_vote =
        q->set->is_controller && (q->set->auto_join || knodes_get(&q->nodes, q->id)->wants_vote);
    const struct kreport *own = q->taking.takeover ? &q->taking.reports[0] : NULL;
    const struct kvoters *voters = own ? &own->voters : &m->voters;
    struct kraft_position kraft_end = own ? own->kraft_end : q->nodes.origin;
    struct hello_status s = {.node_id = q->id,
                             .cluster_id = slice_str(q->cluster_id),
                             .founding_id = slice_str(q->nodes.founding_id),
                             .standing = (int8_t)kquorum_standing(q),
                             .wants_vote = asks_for_vote && !m->was_voter,
                             .is_blank = m->view.is_blank,
                             .certificates = q->findings.of_certificates,
                             .generation = q->generations.own,
                             .has_advanced = q->generations.has_advanced,
                             .leader_id =
                                 kmember_offers(m, KCHANNEL_SESSION) ? (int32_t)m->view.leader : -1,
                             .epoch = (int32_t)m->view.epoch,
                             .voters_version = m->voters.version,
                             .voters = (int32_t *)voters->ids,
                             .voters_n = (int32_t)voters->n,
                             .kraft_offset = kraft_end.offset,
                             .kraft_epoch = kraft_end.epoch,
                             .common = ktree_own_file(q, mem),
                             .addresses = arena_alloc(mem, (voters->n + 1) * sizeof(*s.addresses))};
    if (own) {
        s.kraft_committed = own->kraft_committed;
        s.kraft_folders = buf_slice(&q->taking.takeover->folders);
    }
    for (const struct knode *n = q->nodes.v; n < q->nodes.v + q->nodes.n; n++) {
        if (n->port && (n->report.id == q->id || kvoters_have(voters, n->report.id))) {
            s.addresses[s.addresses_n++] = knode_address(n);
        }
    }
    return s;
}

// Returns NULL, or why the request is refused.
static const char *examine(struct kquorum *q, struct krequest *r, struct hello_response *out)
{
    int16_t *error = &out->error_code;
    const struct hello_request *hello = r->msg;
    struct kapplicant who = kapplicant_of(r->conn, hello->status.node_id);
    const char *why = kadmit_node(q, &who, &r->mem);
    *error = why ? KERR_CLUSTER_AUTHORIZATION_FAILED : KERR_INVALID_REQUEST;
    if (why) {
        return why;
    }
    if (hello->channel < 0 || hello->channel >= KCHANNELS) {
        return "the channel is unknown";
    }
    if (hello->question.kind < 0 || hello->question.kind >= KQUESTIONS ||
        (hello->question.kind && hello->channel)) {
        return "the question is unknown";
    }
    if (hello->to_id >= 0 && hello->to_id != q->id) {
        return arena_fmt(&r->mem, "node %d expects node %d there, but finds node %d",
                         hello->status.node_id, hello->to_id, q->id);
    }
    int64_t successor = kgenerations_find_successor(q, &hello->status);
    if (successor) { // a controller without a quorum may have another history, so it stops nobody
        out->successor = kmember_offers(&q->member, KCHANNEL_SESSION) ? successor : 0;
        *error = KERR_STALE_BROKER_EPOCH;
        return kgenerations_explain(&hello->status, &r->mem);
    }
    *error = KERR_INCONSISTENT_CLUSTER_ID;
    return khello_take(q, &hello->status, &r->mem);
}

static void respond_with_answer(struct krequest *r, const struct quorum_answer *a)
{
    struct hello_response *out = krequest_make(r, &kmsg_hello_response, 1);
    out->status = khello_status((struct kquorum *)r->handlers, &r->mem);
    out->answer = *a;
    krequest_respond(r, out);
}

// A new quorum has a leader before it has a founding id by which others could refuse it. A survivor
// of an earlier cluster must not follow that leader, or it would cut its log.
static bool offers(const struct kquorum *q, enum kchannel channel, const struct hello_status *to)
{
    return kmember_offers(&q->member, channel) &&
           (channel != KCHANNEL_REPLICATION ||
            (!ktree_lacks_history(q, to->founding_id) && !kgenerations_is_taken(q, to)));
}

void khello_serve(struct khandlers *h, struct krequest *r)
{
    struct kquorum *q = (struct kquorum *)h;
    const struct hello_request *hello = r->msg;
    struct hello_response *out = krequest_make(r, &kmsg_hello_response, 1);
    const char *why = examine(q, r, out);
    if (why) {
        log_some(&q->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_str(r->conn->ip)),
                 "refused %s on the controller listener: %s", r->conn->ip, why);
        out->error_message = slice_str(why);
        krequest_respond(r, out);
        return;
    }
    kadmission_exempt(r->conn);
    kgenerations_on_hello(q, &hello->status);
    kchannels_on_hello(q, r->conn, hello->status.node_id);
    if (hello->question.kind) {
        kquery_begin(r, hello->question, respond_with_answer);
        return;
    }
    enum kchannel channel = (enum kchannel)hello->channel;
    bool is_offered = !channel || offers(q, channel, &hello->status);
    out->error_code = is_offered ? KERR_NONE : KERR_BROKER_NOT_AVAILABLE;
    out->status = khello_status(q, &r->mem);
    out->status.kraft_disowns = ktaking_disowns(q, &hello->status);
    kquorum_events_give(q, r, out);
    if (channel && is_offered) {
        mem_grow((void **)&q->openings, &q->openings_cap, q->openings_n + 1, sizeof(*q->openings));
        q->openings[q->openings_n++] =
            (struct kopening){r->conn->id, r->conn->serial, channel, hello->status.node_id};
    }
    krequest_respond(r, out);
}

void khello_open_channels(struct kquorum *q)
{
    for (const struct kopening *o = q->openings; o < q->openings + q->openings_n; o++) {
        struct kconn *c = q->net.at[o->conn];
        if (!c || c->serial != o->serial || c->closing) {
            continue;
        }
        struct net_addr peer = c->peer;
        kchannels_on_accepted(q, c, o->node_id);
        if (kconn_release(c)) {
            kmember_accept(&q->member, o->channel, o->conn, peer);
        }
    }
    q->openings_n = 0;
}

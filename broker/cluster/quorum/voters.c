// SPDX-License-Identifier: Apache-2.0
//
// Adds or removes one voter, or makes it the leader. Kafka: AddVoterHandler, RemoveVoterHandler.
//
// Once a change is proposed, nothing is committed without a majority of the new voters. A voter
// that has just gone silent still looks connected. So the leader first proposes a probe, and counts
// only the nodes that acknowledge it.
#include "broker/cluster/quorum/parts.h"

static bool has_acknowledged(const struct kinquiry *i, int32_t id)
{
    const struct node *member = i->q->member.node;
    for (size_t k = 0; k < node_learners(member); k++) {
        struct node_learner l = node_learner(member, k);
        if (l.sid == id && l.is_live && l.acked > i->since_zxid) {
            return true;
        }
    }
    return id == i->q->id;
}

// Returns NULL, or the node's directory id if the question names another. An id of zero stands for
// any directory, because one that was not formatted has no id.
static const char *other_directory(const struct kinquiry *i, struct arena *mem)
{
    static const struct kmsg_uuid none;
    const struct knode *n = knodes_find(&i->q->nodes, i->question->node_id);
    const struct kmsg_uuid *named = &i->question->directory_id;
    if (!n || memcmp(&n->directory_id, &none, sizeof(none)) == 0 ||
        memcmp(named, &none, sizeof(none)) == 0 ||
        memcmp(named, &n->directory_id, sizeof(none)) == 0) {
        return NULL;
    }
    char text[KID_TEXT + 1];
    kid_fmt(n->directory_id.bytes, text);
    return arena_fmt(mem, "the directory id of node %d is %s", n->report.id, text);
}

// Makes the new voters. Returns false if the question is refused, or has nothing left to do.
static bool plan(const struct kinquiry *i, struct kvoters *to, struct quorum_answer *a,
                 struct arena *mem)
{
    int32_t id = i->question->node_id;
    bool adds = i->question->kind == KQUESTION_ADD_VOTER;
    const char *other = other_directory(i, mem);
    *to = i->q->member.voters;
    if (kvoters_have(to, id) == adds) {
        if (!i->question->is_repeated) {
            kanswer_set_error(
                a, adds ? KERR_DUPLICATE_VOTER : KERR_VOTER_NOT_FOUND,
                arena_fmt(mem, "node %d is %s", id, adds ? "a voter already" : "not a voter"));
        }
        return false;
    }
    if (other) {
        kanswer_set_error(a, adds ? KERR_REQUEST_TIMED_OUT : KERR_VOTER_NOT_FOUND, other);
    } else if (adds && !kvoters_add(to, id)) {
        kanswer_set_error(a, KERR_INVALID_REQUEST,
                          arena_fmt(mem, "a cluster has at most %d voters", KVOTERS_MAX));
    } else if (!adds && to->n == 1) {
        kanswer_set_error(a, KERR_VOTER_NOT_FOUND, "the last voter cannot be removed");
    } else if (!adds) {
        kvoters_remove(to, id);
    }
    return !a->error_code;
}

static bool is_safe(const struct kinquiry *i, const struct kvoters *to, struct quorum_answer *a,
                    struct arena *mem)
{
    int32_t id = i->question->node_id;
    size_t running = 0;
    for (size_t k = 0; k < to->n; k++) {
        running += has_acknowledged(i, to->ids[k]);
    }
    if (kvoters_have(to, id) && !has_acknowledged(i, id)) {
        kanswer_set_error(
            a, KERR_REQUEST_TIMED_OUT,
            arena_fmt(mem, "node %d does not run as a controller, or has not caught up yet", id));
    } else if (running <= to->n / 2) {
        kanswer_set_error(a, KERR_INVALID_REQUEST,
                          arena_fmt(mem,
                                    "the change would leave no majority: only %zu of the %zu "
                                    "voters that would remain respond",
                                    running, to->n));
    }
    return !a->error_code;
}

bool kvoters_change(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    struct kvoters to;
    if (!plan(i, &to, a, mem)) {
        return true;
    }
    i->since_zxid = i->since_zxid ? i->since_zxid : kprogress_log_end(i->q);
    if (is_safe(i, &to, a, mem)) {
        if (ktree_change_voters(i->q, &to) == ZK_OK) {
            i->has_proposed = i->question->is_repeated = true;
        }
    } else if (kinquiry_may_write(i)) {
        ktree_probe(i->q);
    }
    if (i->question->is_repeated) {
        kanswer_set_error(a, KERR_REQUEST_TIMED_OUT, KINQUIRY_UNCOMMITTED);
    } else if (!a->error_code) {
        kanswer_set_error(a, KERR_REQUEST_TIMED_OUT,
                          "the leader is busy with another change, or cannot write");
    }
    return false;
}

// A controller without a vote is listed only while it follows the leader, so nothing is left to do.
bool kvoters_unregister(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    int32_t id = i->question->node_id;
    if (id == i->q->id) {
        kanswer_set_error(a, KERR_INVALID_REQUEST,
                          "Controller cannot unregister itself while it is active.");
    } else if (kvoters_have(&i->q->member.voters, id)) {
        kanswer_set_error(a, KERR_INVALID_REQUEST,
                          arena_fmt(mem, "node %d is a voter; run remove-controller first", id));
    } else if (!knodes_find(&i->q->nodes, id)) {
        kanswer_set_error(a, KERR_CONTROLLER_ID_NOT_REGISTERED,
                          arena_fmt(mem, "Controller ID %d is not currently registered.", id));
    }
    return true;
}

// The former leader passes the question on as a repeated one, so the new leader gives the outcome.
bool kvoters_transfer(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    struct node *member = i->q->member.node;
    int32_t id = i->question->node_id;
    const char *why;
    if (id == i->q->id) {
        return true;
    }
    if (i->has_proposed) {
        why = node_transfer_failure(member);
    } else if (i->question->is_repeated) {
        why = arena_fmt(mem, "node %d has not taken over: node %d leads", id, i->q->id);
    } else {
        why = node_transfer(member, id);
        i->has_proposed = i->question->is_repeated = true;
    }
    kanswer_set_error(a, why ? KERR_INVALID_REQUEST : KERR_REQUEST_TIMED_OUT,
                      why ? why : KINQUIRY_UNCOMMITTED);
    return why != NULL;
}

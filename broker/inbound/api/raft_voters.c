// SPDX-License-Identifier: Apache-2.0
//
// AddRaftVoter, RemoveRaftVoter and TransferQuorum. The response always waits until the change is
// committed. The listeners of a new voter are not used, because each controller announces its own
// address.
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/api/query.h"

static void change(struct khandlers *h, struct krequest *r, struct slice cluster_id,
                   struct quorum_question question)
{
    struct quorum_answer refusal = {0};
    if (cluster_id.p && !slice_eq_str(cluster_id, h->meta->self.cluster_id)) {
        refusal.error_code = KERR_INCONSISTENT_CLUSTER_ID;
        refusal.error_message =
            slice_str(arena_fmt(&r->mem, "the id of this cluster is %s", h->meta->self.cluster_id));
    } else if (question.node_id < 0) {
        refusal.error_code = KERR_INVALID_REQUEST;
        refusal.error_message = SLICE_LIT("the id of the voter is negative");
    }
    if (refusal.error_code) {
        kquery_respond_error(r, &refusal);
    } else {
        kquery_begin(r, question, kquery_respond_error);
    }
}

void kserve_add_raft_voter(struct khandlers *h, struct krequest *r)
{
    const struct add_raft_voter_request *q = r->msg;
    change(h, r, q->cluster_id,
           (struct quorum_question){KQUESTION_ADD_VOTER, q->voter_id, q->voter_directory_id,
                                    .timeout_ms = q->timeout_ms});
}

void kserve_remove_raft_voter(struct khandlers *h, struct krequest *r)
{
    const struct remove_raft_voter_request *q = r->msg;
    change(h, r, q->cluster_id,
           (struct quorum_question){KQUESTION_REMOVE_VOTER, q->voter_id,
                                    .directory_id = q->voter_directory_id});
}

void kserve_transfer_quorum(struct khandlers *h, struct krequest *r)
{
    const struct transfer_quorum_request *q = r->msg;
    change(h, r, SLICE_NULL, (struct quorum_question){KQUESTION_TRANSFER, .node_id = q->voter_id});
}

// SPDX-License-Identifier: Apache-2.0
//
// FindCoordinator: the coordinator of a group or transactional id is the leader of its partition of
// an internal topic, which the first such request creates.
#include "broker/api/handlers.h"
#include "broker/coord_runtime/coordinators.h"

enum { KEY_GROUP, KEY_TRANSACTION }; // key_type
enum { VERSION_MANY_KEYS = 4 };

static void find(struct khandlers *h, struct krequest *r, struct slice key,
                 struct find_coordinator_response_coordinator *to)
{
    const struct find_coordinator_request *q = r->msg;
    to->key = key;
    to->node_id = -1;
    to->port = -1;
    to->host = SLICE_LIT("");
    if (q->key_type != KEY_GROUP && q->key_type != KEY_TRANSACTION) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("there are coordinators of groups and of transactions");
        return;
    }
    bool of_group = q->key_type == KEY_GROUP;
    if (!krequest_may(r, of_group ? KACL_GROUP : KACL_TRANSACTIONAL_ID, key, KACL_DESCRIBE)) {
        to->error_code =
            of_group ? KERR_GROUP_AUTHORIZATION_FAILED : KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        return;
    }
    int32_t partition;
    const struct kcluster_broker *leader = kcoordinator_find(
        of_group ? &h->coordinators->groups : &h->coordinators->txns, key, &partition);
    const struct kcluster_endpoint *e = leader ? krequest_endpoint(r, leader) : NULL;
    if (!e) {
        to->error_code = KERR_COORDINATOR_NOT_AVAILABLE; // the client retries
    } else {
        to->node_id = leader->id;
        to->host = e->host;
        to->port = e->port;
    }
}

void kserve_find_coordinator(struct khandlers *h, struct krequest *r)
{
    const struct find_coordinator_request *q = r->msg;
    struct find_coordinator_response *out = krequest_make(r, &kmsg_find_coordinator_response, 1);
    int32_t n = r->head.version < VERSION_MANY_KEYS ? 1 : q->coordinator_keys_n;
    KLIST_MAKE(r, out->coordinators, find_coordinator_response_coordinator, n);
    for (int32_t i = 0; i < n; i++) {
        find(h, r, r->head.version < VERSION_MANY_KEYS ? q->key : q->coordinator_keys[i],
             &out->coordinators[i]);
    }
    if (r->head.version < VERSION_MANY_KEYS) {
        const struct find_coordinator_response_coordinator *one = out->coordinators;
        out->error_code = one->error_code;
        out->error_message = one->error_message;
        out->node_id = one->node_id;
        out->host = one->host;
        out->port = one->port;
    }
    krequest_respond(r, out);
}

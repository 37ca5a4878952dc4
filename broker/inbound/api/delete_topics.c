// SPDX-License-Identifier: Apache-2.0
//
// DeleteTopics. The response is sent when the topics have left the metadata.
#include "broker/inbound/api/creation.h"
#include "broker/outbound/changes/auto_create.h"
#include "broker/outbound/changes/change.h"

enum { VERSION_DELETION_DISABLED = 3, VERSION_STRICT_QUOTA = 5, VERSION_DELETE_BY_ID = 6 };

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    const struct delete_topics_request *q = r->msg;
    struct delete_topics_response *to = krequest_make(r, &kmsg_delete_topics_response, 1);
    KLIST_MAKE(r, to->responses, delete_topics_response_result, op->items_n);
    for (int32_t i = 0; i < op->items_n; i++) {
        if (r->head.version >= VERSION_DELETE_BY_ID) {
            to->responses[i].topic_id = q->topics[i].topic_id;
        }
        const struct kpending_item *item = &op->items[i];
        item = item->first && !item->error ? item->first : item;
        to->responses[i].name = item->name;
        to->responses[i].error_code = item->error;
        to->responses[i].error_message = item->text;
    }
    kauto_create_on_delete(r->handlers->admin);
    krequest_respond(r, to);
}

// Finds an item's topic by name or by id. NULL: there is none, or the item is refused.
static const struct ktopic *find_topic(const struct khandlers *h, struct kpending *op,
                                       int32_t index)
{
    const struct delete_topics_request *q = krequest_of(op->owner)->msg;
    struct kpending_item *i = &op->items[index];
    bool has_ids = krequest_of(op->owner)->head.version >= VERSION_DELETE_BY_ID;
    bool by_id = has_ids && !ktopic_id_is_null(&q->topics[index].topic_id);
    i->name = has_ids ? q->topics[index].name : q->topic_names[index];
    if (by_id == (i->name.p != NULL)) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "a topic needs either its name or its id here");
        return NULL;
    }
    if (!by_id) {
        return ktopics_get(&h->meta->topics, i->name);
    }
    const struct ktopic *t = ktopics_get_id(&h->meta->topics, &q->topics[index].topic_id);
    if (t) {
        i->name = arena_copy(op->mem, t->image->name);
    } else {
        kpending_refuse(op, i, KERR_UNKNOWN_TOPIC_ID, "there is no topic with this id");
    }
    return t;
}

// Deletes only the topic that had the name when the request arrived, not a later topic.
static void delete_topic(struct kpending *op, int32_t index)
{
    struct khandlers *h = krequest_of(op->owner)->handlers;
    struct kpending_item *i = &op->items[index];
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (i->done || i->first) { // a repeated name gets the result of the first
        i->done = true;
    } else if (!h->set->delete_topics) {
        bool has_code = krequest_of(op->owner)->head.version >= VERSION_DELETION_DISABLED;
        kpending_refuse(op, i, has_code ? KERR_TOPIC_DELETION_DISABLED : KERR_INVALID_REQUEST,
                        "delete.topic.enable is false");
    } else if (!t || t->image->created != i->created) {
        kpending_refuse(op, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
    } else if (kcreation_charge(i, t->image->partitions_n, VERSION_STRICT_QUOTA)) {
        kpending_send(i, kchange_message(h->admin, KCLUSTER_DELETE, i->name));
    }
}

void kserve_delete_topics(struct khandlers *h, struct krequest *r)
{
    const struct delete_topics_request *q = r->msg;
    bool has_ids = r->head.version >= VERSION_DELETE_BY_ID;
    struct kpending *op = kpending_of(r, has_ids ? q->topics_n : q->topic_names_n, finish);
    op->begin = delete_topic;
    op->is_limited = true;
    op->deletes = true;
    for (int32_t i = 0; i < op->items_n; i++) {
        const struct ktopic *t = find_topic(h, op, i);
        op->items[i].created = t ? t->image->created : -1;
    }
    kpending_find_duplicates(op);
    kpending_serve(op, q->timeout_ms);
}

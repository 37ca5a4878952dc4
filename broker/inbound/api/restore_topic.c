// SPDX-License-Identifier: Apache-2.0
//
// RestoreTopic: begins the restore of a topic from the bucket, or tells how far it has come.
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/audit.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/topic_config.h"
#include "broker/replication/backup/restore.h"

static void refuse(struct krequest *r, struct restore_topic_response *to, int16_t error,
                   const char *why)
{
    to->error_code = error;
    to->error_message = arena_copy(&r->mem, slice_str(why));
}

static bool check(const struct khandlers *h, struct krequest *r, struct restore_topic_response *to)
{
    const struct restore_topic_request *q = r->msg;
    const struct ktopics *all = &h->meta->topics;
    if (!h->restores->backups->remote->bucket) {
        refuse(r, to, KERR_INVALID_REQUEST, "This broker has no tiered storage.");
    } else if (!ktopic_name_is_valid(q->topic) || ktopic_name_is_internal(q->topic) ||
               slice_eq_str(q->topic, KTIER_TOPIC) ||
               slice_eq_str(q->topic, "__cluster_metadata")) {
        refuse(r, to, KERR_INVALID_TOPIC,
               "The name is not valid, or is that of an internal topic.");
    } else if (ktopic_id_is_null(&q->topic_id) || !khandlers_have_topic_ids(h)) {
        refuse(r, to, KERR_INVALID_REQUEST, "Only topics with ids can be restored.");
    } else if ((q->point.n && !kpoint_name_parse(q->point, &(struct kpoint_name){0})) ||
               (q->source_topic.n && !ktopic_name_is_valid(q->source_topic))) {
        refuse(r, to, KERR_INVALID_REQUEST, "The restore point or the source is not valid.");
    } else if (ktopics_get(all, q->topic) || ktopics_get_colliding(all, q->topic) ||
               ktopics_get_id(all, &q->topic_id) || krestores_have_name(h->restores, q->topic)) {
        refuse(r, to, KERR_TOPIC_ALREADY_EXISTS, "A topic already has this name or id.");
    } else if (q->partitions < 1 || q->partitions > KLIMIT_TOPIC_PARTITIONS) {
        refuse(r, to, KERR_INVALID_PARTITIONS, "No topic has that number of partitions.");
    } else if (q->replication_factor < 1 ||
               q->replication_factor > kplacement_count(h->admin).open ||
               !kplacement_count(h->admin).up) {
        refuse(r, to, KERR_INVALID_REPLICATION_FACTOR,
               "The replication factor must be between 1 and the number of brokers that take new "
               "replicas.");
    } else if (h->meta->topics.replicas_here + q->partitions >
               kopen_files_partitions_max(h->loop->files.max, h->loop->files.connections)) {
        refuse(r, to, KERR_POLICY_VIOLATION,
               "This broker's limit of open files is too low for so many partitions.");
    } else if (h->restores->n == KRESTORES_MAX) {
        refuse(r, to, KERR_THROTTLING_QUOTA_EXCEEDED, "This broker restores too many topics.");
    }
    return !to->error_code;
}

static bool take_settings(const struct khandlers *h, const struct restore_topic_request *q,
                          struct kcluster_change *c, struct buf *why)
{
    if (q->configs_n > KLIMIT_CHANGES) {
        buf_fmt(why, "there are more than %d", KLIMIT_CHANGES);
        return false;
    }
    struct kcluster_setting *all = arena_alloc(&c->mem, (size_t)(q->configs_n + 1) * sizeof(*all));
    struct kconfig own = {all, 0};
    for (const struct restore_topic_request_config *x = q->configs; own.own_n < q->configs_n; x++) {
        if (kconfig_own(own, x->name).p) {
            buf_fmt(why, "a key is given twice");
            return false;
        }
        if (!kconfig_check(h->meta, x->name, x->value, why)) {
            return false;
        }
        buf_clear(why);
        all[own.own_n++] =
            (struct kcluster_setting){arena_copy(&c->mem, x->name), arena_copy(&c->mem, x->value)};
    }
    c->topic.settings = all;
    c->topic.settings_n = own.own_n;
    return kconfig_check_all(h->meta, q->topic, own, why);
}

static void begin(struct khandlers *h, struct krequest *r, struct restore_topic_response *to)
{
    const struct restore_topic_request *q = r->msg;
    struct kcluster_change *c = kchange_message(h->admin, KCLUSTER_ADOPT, q->topic);
    struct buf why = {0};
    memcpy(c->topic.id, q->topic_id.bytes, sizeof(c->topic.id));
    struct kchoice_wish wish = {.has_name = q->point.n, .is_complete = !q->point.n};
    (void)kpoint_name_parse(q->point, &wish.name);
    if (take_settings(h, q, c, &why)) {
        (void)kplacement_assign(h->admin, c, q->partitions, q->replication_factor);
        krestores_add(h->restores, c, q, &wish);
        kaudit_change(r, KEVENT_topic_restored, "topic", q->topic,
                      "begins to restore topic %s (id %s) from the bucket",
                      kaudit_text(r, q->topic), kaudit_topic_id(r, q->topic_id.bytes));
        kaudit_whole(
            r, NULL,
            KAUDIT_FMT(r, "partitions=%d, replicas=%d", q->partitions, q->replication_factor));
    } else {
        refuse(r, to, KERR_INVALID_CONFIG,
               arena_fmt(&r->mem, "The settings are not valid: %.*s.", SLICE_ARG(buf_slice(&why))));
        kcluster_change_free(&c);
    }
    buf_fini(&why);
}

static void describe(struct krequest *r, const struct krestore *restore,
                     struct restore_topic_response *to)
{
    to->is_done = true;
    KLIST_MAKE(r, to->partitions, restore_topic_response_partition, restore->partitions_n);
    for (int32_t i = 0; i < restore->partitions_n; i++) {
        const struct kbackup_rebuild *p = &restore->partitions[i];
        to->partitions[i] = (struct restore_topic_response_partition){
            .index = i,
            .start = p->start,
            .end = p->end,
            .backup_ms = p->backup_ms,
            .aborted_transactions = p->aborted_transactions,
            .missing = arena_copy(&r->mem, p->text)};
    }
}

// The result of a command that was interrupted must not answer another question.
static bool is_outdated(const struct khandlers *h, const struct krestore *restore,
                        const struct restore_topic_request *q)
{
    const struct kbackup_target *t = &restore->target;
    struct kpoint_name name = {0};
    (void)kpoint_name_parse(q->point, &name);
    bool differs = q->accepts_holes != t->accepts_holes || name.round != t->wish.name.round;
    return restore->has_ended &&
           (restore->error
                ? differs
                : !ktopics_get_id(&h->meta->topics, (const struct kmsg_uuid *)t->of.topic_id));
}

void kserve_restore_topic(struct khandlers *h, struct krequest *r)
{
    const struct restore_topic_request *q = r->msg;
    struct restore_topic_response *to = krequest_make(r, &kmsg_restore_topic_response, 1);
    struct krestore *restore = krestores_get(h->restores, q);
    if (restore && is_outdated(h, restore, q)) {
        krestore_take(restore);
        restore = NULL;
    }
    if (!restore) {
        if (check(h, r, to)) {
            begin(h, r, to);
        }
    } else if (!slice_eq(restore->target.of.topic, q->topic)) {
        refuse(r, to, KERR_TOPIC_ALREADY_EXISTS, "Another topic is being restored with this id.");
    } else {
        to->partitions_built = restore->built_n;
        if (restore->error) {
            refuse(r, to, restore->error, restore->why);
        } else if (restore->has_ended) {
            describe(r, restore, to);
        }
        if (restore->has_ended) {
            krestore_take(restore);
        }
    }
    krequest_respond(r, to);
}

// SPDX-License-Identifier: Apache-2.0
//
// The commands `group delete` and `group delete-offsets`.
#include "broker/manage/groups.h"
#include "cli/kafka/kshell.h"

static const struct kfailure unconfirmed = {KERR_UNKNOWN_SERVER_ERROR,
                                            "the coordinator has not confirmed it"};

int kcmd_group_delete(struct kshell *k)
{
    int32_t n = 0;
    struct slice *names = kshell_names(k, 0, &n);
    n = kmanage_sort_unique(names, n, sizeof(*names));
    int code = n == 1 ? kshell_confirm(k, "Delete the group %s with its offsets?",
                                       kshell_text(k, names[0]))
                      : kshell_confirm(k, "Delete %d groups with their offsets?", n);
    if (code != CLI_OK) {
        return code;
    }
    struct ktask task;
    struct ktask *t = kshell_task(k, &task);
    struct kcall **calls = KMANAGE_ARRAY(t, struct kcall *, n);
    for (int32_t i = 0; i < n; i++) {
        struct delete_groups_request *q = KTASK_NEW(t, delete_groups_request);
        *q = (struct delete_groups_request){.groups_names = &names[i], .groups_names_n = 1};
        calls[i] = ktask_send(t, kto_coordinator(KTO_GROUP, names[i]), KAPI_delete_groups, q);
    }
    code = kshell_wait(k, t);
    struct kmanage_outcomes o = {KMANAGE_ARRAY(t, struct kmanage_outcome, n), n};
    for (int32_t i = 0; i < n && code == CLI_OK; i++) {
        const struct delete_groups_response *r = calls[i]->response;
        o.v[i] = (struct kmanage_outcome){names[i], -1, r ? unconfirmed : calls[i]->failure};
        if (r && r->results_n == 1) {
            o.v[i].failure = kmanage_failure(t, r->results->error_code, r->results->error_message,
                                             "group", names[i]);
        }
    }
    code = code == CLI_OK ? kshell_outcomes(k, &o, "deleted group") : code;
    ktask_fini(t);
    return code;
}

// A share group deletes only the offsets of whole topics.
static int delete_shared(struct kshell *k, struct ktask *t, struct slice group,
                         struct kmanage_outcomes *o)
{
    struct delete_share_group_offsets_request_topic topic = {o->v[0].name};
    struct delete_share_group_offsets_request q = {group, &topic, 1};
    int code = CLI_OK;
    const struct delete_share_group_offsets_response *r = kshell_call(
        k, kto_coordinator(KTO_GROUP, group), KAPI_delete_share_group_offsets, &q, &code);
    if (!r) {
        return code;
    }
    o->n = 1;
    o->v[0].partition = -1;
    if (r->responses_n == 1) {
        o->v[0].failure = kmanage_failure(t, r->responses->error_code, r->responses->error_message,
                                          "topic", topic.topic_name);
    }
    return kshell_check(k, r->error_code, r->error_message, "group", group);
}

static int delete_committed(struct kshell *k, struct ktask *t, struct slice group,
                            struct kmanage_outcomes *o)
{
    struct offset_delete_request_topic topic = {
        o->v[0].name, KSHELL_ARRAY(k, offset_delete_request_partition, o->n), o->n};
    for (int32_t i = 0; i < o->n; i++) {
        topic.partitions[i].partition_index = o->v[i].partition;
    }
    struct offset_delete_request q = {group, &topic, 1};
    int code = CLI_OK;
    const struct offset_delete_response *r =
        kshell_call(k, kto_coordinator(KTO_GROUP, group), KAPI_offset_delete, &q, &code);
    if (!r) {
        return code;
    }
    for (int32_t i = 0; r->topics_n == 1 && i < r->topics->partitions_n; i++) {
        const struct offset_delete_response_partition *p = &r->topics->partitions[i];
        for (int32_t j = 0; j < o->n; j++) {
            if (o->v[j].partition == p->partition_index) {
                o->v[j].failure =
                    kmanage_failure(t, p->error_code, SLICE_NULL, "topic", topic.name);
            }
        }
    }
    return kshell_check(k, r->error_code, SLICE_NULL, "group", group);
}

static int delete_offsets(struct kshell *k, struct kmanage_groups *op, const int32_t *ids,
                          int32_t ids_n)
{
    const struct kmanage_group *g = &op->groups[0];
    struct slice topic = slice_str(k->args.arg[1]);
    bool is_share = g->type == KMANAGE_GROUP_SHARE;
    if (is_share && ids_n > 0) {
        return kshell_refuse(k, "a share group deletes whole topics; leave out --partition");
    }
    struct kmanage_outcomes o = {KMANAGE_ARRAY(&op->task, struct kmanage_outcome, g->positions_n),
                                 0};
    for (const struct kmanage_position *p = g->positions; p < g->positions + g->positions_n; p++) {
        if (slice_eq(p->topic, topic) && (ids_n == 0 || kmanage_has_id(ids, ids_n, p->partition))) {
            o.v[o.n++] = (struct kmanage_outcome){topic, p->partition, unconfirmed};
        }
    }
    if (o.n == 0) {
        return kshell_refuse(k,
                             "the group has no such offsets; `group describe` shows its offsets");
    }
    int code =
        kshell_confirm(k, "Delete the offsets of the group %s in %d partition%s of %s?",
                       kshell_text(k, g->name), o.n, o.n == 1 ? "" : "s", kshell_text(k, topic));
    if (code == CLI_OK) {
        code = (is_share ? delete_shared : delete_committed)(k, &op->task, g->name, &o);
    }
    return code == CLI_OK ? kshell_outcomes(k, &o, "deleted the offset in") : code;
}

int kcmd_group_delete_offsets(struct kshell *k)
{
    int32_t *ids = NULL, ids_n = 0;
    if (!kshell_ids(k, "partition", &ids, &ids_n)) {
        return CLI_USAGE;
    }
    struct slice name = slice_str(k->args.arg[0]);
    struct kmanage_groups op = {.names = &name, .names_n = 1, .details = KMANAGE_GROUP_OFFSETS};
    kmanage_groups_begin(kshell_task(k, &op.task));
    int code = kshell_wait(k, &op.task);
    code = code == CLI_OK ? kshell_fail(k, &op.groups[0].failure) : code;
    code = code == CLI_OK ? delete_offsets(k, &op, ids, ids_n) : code;
    ktask_fini(&op.task);
    return code;
}

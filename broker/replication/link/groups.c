// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/groups.h"

enum { LEADERLESS_MS = 1000 };

// ---- topics

static int64_t *unknown_ends(struct arena *mem, int32_t n)
{
    size_t size = (size_t)n * sizeof(int64_t);
    return memset(arena_alloc(mem, size + 1), -1, size);
}

void klink_choose_mirrors(struct klink_snapshot *s, const struct klink_job *j,
                          enum kmirror_state one, enum kmirror_state other)
{
    const struct kmetadata *meta = j->keeper->meta;
    struct klink_conf conf = klink_conf_of(j);
    s->topics = arena_alloc(s->mem, (meta->entities.links_n + 1) * sizeof(*s->topics));
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, s->mem); name->p; name++) {
        enum kmirror_state state = klink_mirror(j, *name).state;
        struct slice at_source = klink_source_name(&conf, *name, s->mem);
        if ((state == one || state == other) && at_source.p && klink_concerns(j, *name)) {
            int32_t n = ktopics_get(&meta->topics, *name)->image->partitions_n;
            s->topics[s->topics_n++] = (struct klink_extent){
                *name, at_source, n, unknown_ends(s->mem, n), unknown_ends(s->mem, n)};
        }
    }
}

void klink_take_own_lists(struct klink_snapshot *s, const struct klink_job *j,
                          const struct kcalls *lists, const struct slice *more)
{
    const struct ktopic *t = ktopics_get(&j->keeper->meta->topics, SLICE_LIT(KGROUPS_TOPIC));
    for (int32_t i = 0; t && i < t->image->partitions_n; i++) {
        if (t->image->partitions[i].leader < 0) {
            s->gap = "a partition of " KGROUPS_TOPIC " has no leader";
        }
    }
    klink_snapshot_take_lists(s, lists, more);
}

// ---- ends

struct kcall *klink_ask_for_ends(const struct klink_snapshot *s, struct ktask *t, bool at_source)
{
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    q->replica_id = -1;
    q->timeout_ms = t->timeout_ms;
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, (int32_t)s->topics_n);
    for (const struct klink_extent *y = s->topics; y < s->topics + s->topics_n; y++) {
        struct list_offsets_request_topic *to = &q->topics[q->topics_n];
        to->name = at_source ? y->at_source : y->own;
        to->partitions = KTASK_ARRAY(t, list_offsets_request_partition, y->n);
        for (int32_t k = 0; k < y->n; k++) {
            if (at_source || y->ends[k] < 0 || y->ends[k] < y->source_ends[k]) {
                to->partitions[to->partitions_n].partition_index = k;
                to->partitions[to->partitions_n++].timestamp = PLOG_LATEST;
            }
        }
        q->topics_n += to->partitions_n > 0;
    }
    struct kcall *c = ktask_send_to_leaders(t, KAPI_list_offsets, q);
    c->retry_ms = LEADERLESS_MS;
    return c;
}

// Nothing more can come from a partition that the source has deleted or hides.
void klink_take_ends(struct klink_snapshot *s, const struct kcall *c, bool at_source)
{
    const struct list_offsets_response *r = c->response;
    for (int32_t i = 0; i < r->topics_n; i++) {
        struct klink_extent *y =
            at_source ? &s->topics[i] : klink_snapshot_topic(s, r->topics[i].name);
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct list_offsets_response_partition *p = &r->topics[i].partitions[k];
            bool is_gone = at_source && (p->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION ||
                                         p->error_code == KERR_TOPIC_AUTHORIZATION_FAILED);
            if (is_gone || (!p->error_code && p->offset >= 0)) {
                (at_source ? y->source_ends : y->ends)[p->partition_index] =
                    is_gone ? 0 : p->offset;
            }
        }
    }
}

// ---- commits

struct klink_moves *klink_moves_new(struct klink_visit *v,
                                    void (*done)(struct klink_visit *v,
                                                 const struct klink_moves *all))
{
    struct klink_moves *all = v->state = arena_alloc(&v->task.mem, sizeof(*all));
    *all = (struct klink_moves){.v = arena_alloc(&v->task.mem, (v->group->n + 1) * sizeof(*all->v)),
                                .done = done};
    return all;
}

// The request has a topic for each offset, and the response has the same order.
static int16_t error_at(const struct kcall *c, int32_t i)
{
    const struct offset_commit_response *r = c->response;
    const struct alter_share_group_offsets_response *shares = c->response;
    if (!c->response) {
        return c->failure.code;
    }
    if (c->key == KAPI_offset_commit) {
        bool has = i < r->topics_n && r->topics[i].partitions_n;
        return has ? r->topics[i].partitions->error_code : KERR_UNKNOWN_SERVER_ERROR;
    }
    bool has = i < shares->responses_n && shares->responses[i].partitions_n;
    return shares->error_code == KERR_NON_EMPTY_GROUP ? KCOPY_HAS_MEMBERS
           : shares->error_code                       ? shares->error_code
           : has                                      ? shares->responses[i].partitions->error_code
                                                      : KERR_UNKNOWN_SERVER_ERROR;
}

static void on_committed(struct ktask *t)
{
    struct klink_visit *v = (struct klink_visit *)t;
    struct klink_moves *all = v->state;
    int32_t sent = 0;
    for (struct klink_move *m = all->v; m < all->v + all->n; m++) {
        m->error = m->to.offset >= 0 ? error_at(v->call, sent++) : KERR_NONE;
        bool is_refusal = m->error == KCOPY_HAS_MEMBERS || m->error == KCOPY_IS_OWN ||
                          m->error == KCOPY_IS_AHEAD || m->error == KCOPY_NO_MIRROR;
        if (m->error && !is_refusal && !all->failure.code) {
            all->failure = v->call->failure;
            if (v->call->response) {
                all->failure.code = m->error;
                all->failure.text =
                    m->error == KERR_GROUP_ID_NOT_FOUND
                        ? "this cluster has a group of another type with that name"
                        : arena_fmt(&t->mem, "this cluster responds with %s", kerr_name(m->error));
            }
        }
    }
    all->done(v, all);
}

// The offsets have no leader epoch, because those of the source mean nothing here.
static const void *as_commit(struct klink_visit *v, const struct klink_moves *all)
{
    struct ktask *t = &v->task;
    struct offset_commit_request *q = KTASK_NEW(t, offset_commit_request);
    q->group_id = v->group->name;
    q->member_id = SLICE_LIT("");
    q->generation_id_or_member_epoch = KCOPY_ONLY_FORWARD;
    q->topics = KTASK_ARRAY(t, offset_commit_request_topic, (int32_t)all->n);
    for (const struct klink_move *m = all->v; m < all->v + all->n; m++) {
        if (m->to.offset >= 0) {
            struct offset_commit_request_partition *p =
                KTASK_NEW(t, offset_commit_request_partition);
            p->partition_index = m->to.partition;
            p->committed_offset = m->to.offset;
            p->committed_metadata = m->to.metadata;
            q->topics[q->topics_n++] = (struct offset_commit_request_topic){
                .name = m->to.topic, .partitions = p, .partitions_n = 1};
            if (m->to.offset < m->position.ours) {
                q->generation_id_or_member_epoch = -1;
            }
        }
    }
    return q;
}

static const void *as_alteration(struct klink_visit *v, const struct klink_moves *all)
{
    struct ktask *t = &v->task;
    struct alter_share_group_offsets_request *q = KTASK_NEW(t, alter_share_group_offsets_request);
    q->group_id = v->group->name;
    q->topics = KTASK_ARRAY(t, alter_share_group_offsets_request_topic, (int32_t)all->n);
    for (const struct klink_move *m = all->v; m < all->v + all->n; m++) {
        if (m->to.offset >= 0) {
            struct alter_share_group_offsets_request_partition *p =
                KTASK_NEW(t, alter_share_group_offsets_request_partition);
            p->partition_index = m->to.partition;
            p->start_offset = m->to.offset;
            q->topics[q->topics_n++] =
                (struct alter_share_group_offsets_request_topic){m->to.topic, p, 1};
        }
    }
    return q;
}

void klink_moves_commit(struct klink_visit *v)
{
    struct klink_moves *all = v->state;
    struct kto to = kto_coordinator(KTO_GROUP, v->group->name);
    bool has_any = false;
    for (size_t i = 0; i < all->n; i++) {
        has_any |= all->v[i].to.offset >= 0;
    }
    if (!has_any) {
        all->done(v, all);
        return;
    }
    v->call = v->group->is_share
                  ? ktask_send(&v->task, to, KAPI_alter_share_group_offsets, as_alteration(v, all))
                  : ktask_send(&v->task, to, KAPI_offset_commit, as_commit(v, all));
    ktask_then(&v->task, on_committed);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/zk/changes.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/wire/api.h"
#include "broker/zk/znodes.h"

static struct kzk *of(const struct kcluster_change *a)
{
    return a->owner;
}

// ---- from the core's thread

static void ask(void *ctx, struct kcluster_change *a)
{
    struct kzk *k = ctx;
    a->owner = k;
    if (reeve_post(k->zk, kzk_on_ask, a)) {
        kzk_answer(k, a->id, KERR_UNKNOWN_SERVER_ERROR, "the broker stops, or has no memory", 0);
        kcluster_change_free(&a);
    }
}

struct kcluster_port kzk_port(struct kzk *k)
{
    return (struct kcluster_port){ask, k};
}

// ---- answers

static int16_t error_of(const struct kcluster_change *a, enum reeve_error e)
{
    switch (e) {
    case REEVE_OK:
        return KERR_NONE;
    case REEVE_NODE_EXISTS:
        return a->type == KCLUSTER_CREATE ? KERR_TOPIC_ALREADY_EXISTS : KERR_NONE;
    case REEVE_NO_NODE:
        return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    case REEVE_BAD_VERSION:
        return KERR_INVALID_REQUEST;
    case REEVE_CONNECTION_LOSS:
    case REEVE_OPERATION_TIMEOUT:
    case REEVE_SESSION_EXPIRED:
        return KERR_REQUEST_TIMED_OUT;
    default:
        return KERR_UNKNOWN_SERVER_ERROR;
    }
}

static void note(const struct kcluster_change *a)
{
    if (a->type == KCLUSTER_CONFIGURE) {
        kzk_note_config(of(a), "topics/", a->topic.name);
    } else if (a->type == KCLUSTER_ALTER_ISR) {
        kzk_note_isr(of(a), a->topic.name, a->partition);
    }
}

static void finish(struct kcluster_change *a, const struct reeve_result *r)
{
    char text[300];
    int16_t error = r ? error_of(a, r->error) : KERR_UNKNOWN_SERVER_ERROR;
    if (r && error) {
        reeve_result_text(r, text, sizeof(text));
    }
    int64_t version = a->type == KCLUSTER_CONFIGURE && !error ? r->stat.version + 1 : 0;
    const char *why = error == KERR_TOPIC_ALREADY_EXISTS ? "somebody else was faster" : text;
    if (!error || error == KERR_REQUEST_TIMED_OUT) { // it may have been written
        note(a);
    }
    kzk_answer(of(a), a->id, error, r && error ? why : NULL, version);
    kcluster_change_free(&a);
}

static void on_done(void *ctx, const struct reeve_result *r)
{
    finish(ctx, r);
}

static void submit(struct kcluster_change *a, const struct reeve_request *q)
{
    if (reeve_submit(of(a)->zk, q, on_done, a)) {
        finish(a, NULL);
    }
}

// ---- topics

static void create_topic(struct kzk *k, struct kcluster_change *a)
{
    struct buf topic = {0}, settings = {0};
    const char *path = kzk_path(k, &a->mem, "/brokers/topics/%.*s", SLICE_ARG(a->topic.name));
    const char *conf = kzk_path(k, &a->mem, "/config/topics/%.*s", SLICE_ARG(a->topic.name));
    if (kzk_node(k, KZK_BROKERS, path, &a->mem, NULL, NULL)) {
        kzk_answer(k, a->id, KERR_TOPIC_ALREADY_EXISTS, NULL, 0);
        kcluster_change_free(&a);
        return;
    }
    if (!k->no_topic_ids) {
        kzk_draw_id(k, a->topic.id);
    }
    kznode_put_topic(&topic, &a->topic);
    kznode_put_settings(&settings, &a->topic);
    // Settings may be left from a topic of that name; both are written, or neither.
    bool left = kzk_node(k, KZK_CONFIGS, conf, &a->mem, NULL, NULL);
    if (!left && ktopic_name_is_internal(a->topic.name)) {
        // It must not look created_at_once. If this request fails, so does the next one.
        struct reeve_request first = kzk_create(k, conf, settings.p, settings.n, REEVE_PERSISTENT);
        reeve_submit(k->zk, &first, NULL, NULL);
        left = true;
    }
    struct reeve_request parts[] = {
        left ? reeve_request_set(conf, settings.p, settings.n, REEVE_ANY_VERSION)
             : kzk_create(k, conf, settings.p, settings.n, REEVE_PERSISTENT),
        kzk_create(k, path, topic.p, topic.n, REEVE_PERSISTENT),
    };
    struct reeve_request q = reeve_request_of(REEVE_OP_MULTI, "/");
    q.parts = parts;
    q.parts_n = 2;
    submit(a, &q);
    buf_fini(&topic);
    buf_fini(&settings);
}

// The partitions that exist keep their replicas, whatever the ask says.
static void grow_topic(struct kzk *k, struct kcluster_change *a)
{
    struct buf text = {0};
    struct slice data;
    struct reeve_stat stat;
    struct kcluster_topic old = {0}, all = a->topic;
    const char *path = kzk_path(k, &a->mem, "/brokers/topics/%.*s", SLICE_ARG(a->topic.name));
    if (kzk_node(k, KZK_BROKERS, path, &a->mem, &data, &stat)) {
        (void)kznode_get_topic(data, &a->mem, &old);
    }
    // The core has checked the request against older news. A topic must never lose partitions.
    if (old.partitions_n >= all.partitions_n || memcmp(old.id, all.id, sizeof(old.id)) != 0) {
        kzk_answer(k, a->id, KERR_INVALID_PARTITIONS, "the topic has changed meanwhile", 0);
        kcluster_change_free(&a);
        return;
    }
    struct kcluster_partition *p = arena_alloc(&a->mem, (size_t)all.partitions_n * sizeof(*p));
    for (int32_t i = 0; i < all.partitions_n; i++) {
        p[i] = i < old.partitions_n ? old.partitions[i] : all.partitions[i];
    }
    all.partitions = p;
    kznode_put_topic(&text, &all);
    struct reeve_request q = reeve_request_set(path, text.p, text.n, stat.version);
    submit(a, &q);
    buf_fini(&text);
}

static void configure_topic(struct kzk *k, struct kcluster_change *a)
{
    struct buf settings = {0};
    kznode_put_settings(&settings, &a->topic);
    const char *path = kzk_path(k, &a->mem, "/config/topics/%.*s", SLICE_ARG(a->topic.name));
    bool there = kzk_node(k, KZK_CONFIGS, path, &a->mem, NULL, NULL);
    struct reeve_request q =
        there ? reeve_request_set(path, settings.p, settings.n, REEVE_ANY_VERSION)
              : kzk_create(k, path, settings.p, settings.n, REEVE_PERSISTENT);
    submit(a, &q);
    buf_fini(&settings);
}

// As Kafka's leaders do before inter.broker.protocol.version 2.7. The controller sees it in its own
// copy of the znode. Under another version of the topic, a replica in it may have deleted its log.
// Under another version of /brokers/ids, a replica that it adds may have returned without records.
static void alter_isr(struct kzk *k, struct kcluster_change *a)
{
    struct buf json = {0};
    struct slice old;
    const struct kcluster_partition *is = a->topic.partitions;
    const char *path = kzk_path(k, &a->mem, "/brokers/topics/%.*s/partitions/%d/state",
                                SLICE_ARG(a->topic.name), a->partition);
    (void)kzk_node(k, KZK_BROKERS, path, &a->mem, &old, NULL);
    kznode_put_state(&json, is, kznode_get_controller_epoch(old));
    const char *topic = kzk_path(k, &a->mem, "/brokers/topics/%.*s", SLICE_ARG(a->topic.name));
    const char *brokers = kzk_path(k, &a->mem, "/brokers/ids");
    struct reeve_request parts[] = {reeve_request_of(REEVE_OP_CHECK, topic),
                                    reeve_request_of(REEVE_OP_CHECK, brokers),
                                    reeve_request_set(path, json.p, json.n, is->version)};
    parts[0].version = a->topic.version;
    parts[1].version = a->brokers_version < 0 ? REEVE_ANY_VERSION : a->brokers_version;
    struct reeve_request q = reeve_request_of(REEVE_OP_MULTI, "/");
    q.parts = parts;
    q.parts_n = 3;
    submit(a, &q);
    buf_fini(&json);
}

static void delete_topic(struct kzk *k, struct kcluster_change *a)
{
    struct reeve_request q =
        kzk_create(k, kzk_path(k, &a->mem, "/admin/delete_topics/%.*s", SLICE_ARG(a->topic.name)),
                   NULL, 0, REEVE_PERSISTENT);
    submit(a, &q);
}

// ---- wishes

static void add_wishes(struct kcluster_change *a);

static int compare_wishes(const void *x, const void *y)
{
    const struct kcluster_target *a = x, *b = y;
    int order = kname_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void on_wished(void *ctx, const struct reeve_result *r)
{
    enum { TRIES = 20 };
    struct kcluster_change *a = ctx;
    if (r->error != REEVE_NODE_EXISTS && r->error != REEVE_BAD_VERSION &&
        r->error != REEVE_NO_NODE) {
        finish(a, r);
    } else if (++a->number < TRIES) {
        add_wishes(a); // the controller or another broker was faster
    } else {
        finish(a, NULL);
    }
}

// The controller works on the wishes in the znode; later ones for a partition replace earlier ones.
static void on_old_wishes(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *a = ctx;
    if (r->error && r->error != REEVE_NO_NODE) {
        finish(a, r);
        return;
    }
    int32_t old_n, n = a->targets_n;
    const struct kcluster_target *old =
        kznode_get_wishes(slice_of(r->data, r->data_len), &a->mem, &old_n);
    struct kcluster_target *all = arena_alloc(&a->mem, (size_t)(old_n + n) * sizeof(*all));
    memcpy(all, a->targets, (size_t)n * sizeof(*all));
    qsort(all, (size_t)n, sizeof(*all), compare_wishes);
    for (int32_t i = 0; i < old_n; i++) {
        if (!bsearch(&old[i], all, (size_t)a->targets_n, sizeof(*all), compare_wishes)) {
            all[n++] = old[i];
        }
    }
    struct buf json = {0};
    kznode_put_wishes(&json, all, n);
    struct reeve_request q = r->error ? kzk_create(of(a), r->path, json.p, json.n, REEVE_PERSISTENT)
                                      : reeve_request_set(r->path, json.p, json.n, r->stat.version);
    if (json.n > KZK_NODE_MAX) {
        kzk_answer(of(a), a->id, KERR_INVALID_REQUEST,
                   "too many partitions at a time: their list must fit into a znode of 1 MB", 0);
        kcluster_change_free(&a);
    } else if (reeve_submit(of(a)->zk, &q, on_wished, a)) {
        finish(a, NULL);
    }
    buf_fini(&json);
}

static void add_wishes(struct kcluster_change *a)
{
    const char *name =
        a->type == KCLUSTER_REASSIGN ? "reassign_partitions" : "preferred_replica_election";
    if (reeve_get_async(of(a)->zk, kzk_path(of(a), &a->mem, "/admin/%s", name), NULL, on_old_wishes,
                        a)) {
        finish(a, NULL);
    }
}

// ---- producer ids

static void take_producer_ids(struct kcluster_change *a);

static void on_taken(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *a = ctx;
    if (r->error == REEVE_BAD_VERSION) {
        take_producer_ids(a); // another broker was faster
    } else if (r->error) {
        finish(a, r);
    } else {
        kzk_answer(of(a), a->id, KERR_NONE, NULL, a->number);
        kcluster_change_free(&a);
    }
}

static void on_last_block(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *a = ctx;
    a->number = r->error ? -1 : kznode_get_producer_ids(slice_of(r->data, r->data_len));
    if (a->number < 0) {
        finish(a, r->error ? r : NULL);
        return;
    }
    struct buf json = {0};
    kznode_put_producer_ids(&json, of(a)->self.id, a->number);
    if (reeve_set_async(of(a)->zk, r->path, json.p, json.n, r->stat.version, on_taken, a)) {
        finish(a, NULL);
    }
    buf_fini(&json);
}

static void take_producer_ids(struct kcluster_change *a)
{
    const char *path = kzk_path(of(a), &a->mem, "/latest_producer_id_block");
    if (reeve_get_async(of(a)->zk, path, NULL, on_last_block, a)) {
        finish(a, NULL);
    }
}

// ---- all

// The controller needs no znode, and so has no limit on the number of partitions.
static void elect(struct kzk *k, struct kcluster_change *a)
{
    if (!k->controller && a->type == KCLUSTER_PREFER) {
        add_wishes(a);
        return;
    }
    kzk_control(k,
                &(struct kctl_event){.type = a->type == KCLUSTER_PREFER ? KCTL_ELECT : KCTL_UNCLEAN,
                                     .targets = a->targets,
                                     .targets_n = a->targets_n});
    kzk_answer(k, a->id, k->controller ? KERR_NONE : KERR_NOT_CONTROLLER, NULL, 0);
    kcluster_change_free(&a);
}

static void leave(struct kzk *k, struct kcluster_change *a)
{
    kcluster_change_free(&a);
    kzk_end_term(k); // results may still come
    kzk_view_stop(k);
    reeve_unlisten(k->zk, kzk_on_session, k);
    kzk_tell(k, kcluster_update_new(KCLUSTER_LEFT));
    k->left = true;
}

static bool changes_znodes(enum kcluster_change_type type)
{
    return type <= KCLUSTER_DELETE || type == KCLUSTER_PRODUCER_IDS;
}

static void serve(struct kzk *k, struct kcluster_change *a)
{
    switch (a->type) {
    case KCLUSTER_CREATE:
        create_topic(k, a);
        break;
    case KCLUSTER_GROW:
        grow_topic(k, a);
        break;
    case KCLUSTER_CONFIGURE:
        configure_topic(k, a);
        break;
    case KCLUSTER_CONFIGURE_ENTITY:
        kzk_set_entity(k, a);
        break;
    case KCLUSTER_REASSIGN:
        add_wishes(a);
        break;
    case KCLUSTER_ALTER_ISR:
        alter_isr(k, a);
        break;
    case KCLUSTER_DELETE:
        delete_topic(k, a);
        break;
    case KCLUSTER_FORGET:
        kzk_on_removed(k, a->topic.name);
        kcluster_change_free(&a);
        break;
    case KCLUSTER_PRODUCER_IDS:
        take_producer_ids(a);
        break;
    case KCLUSTER_RESIGN:
        kzk_resign(k);
        kcluster_change_free(&a);
        break;
    case KCLUSTER_PREFER:
    case KCLUSTER_UNCLEAN:
        elect(k, a);
        break;
    case KCLUSTER_OFFLINE:
        kzk_on_offline(k, a);
        kcluster_change_free(&a);
        break;
    case KCLUSTER_CONDITIONS:
        kzk_on_conditions(k, a);
        kcluster_change_free(&a);
        break;
    case KCLUSTER_BROKER_RESPONSE:
        kzk_on_obeyed(k, a);
        kcluster_change_free(&a);
        break;
    case KCLUSTER_ALTER_PARTITION:
    case KCLUSTER_SHUTDOWN:
        kzk_petition(k, a);
        break;
    case KCLUSTER_LEAVE:
        leave(k, a);
        break;
    }
}

void kzk_on_ask(void *ctx)
{
    struct kcluster_change *a = ctx;
    struct kzk *k = of(a);
    if (k->left) {
        kcluster_change_free(&a);
    } else if (k->is_foreign && changes_znodes(a->type)) {
        kzk_answer(k, a->id, KERR_REQUEST_TIMED_OUT,
                   "the coordination service has lost the znodes of this cluster", 0);
        kcluster_change_free(&a);
    } else {
        serve(k, a);
    }
}

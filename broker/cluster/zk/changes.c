// SPDX-License-Identifier: Apache-2.0
//
// Carries out the changes that the broker submits through struct kcluster_port.
#include <stdlib.h>

#include "broker/base/text.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

static struct kzk *kzk_of(const struct kcluster_change *c)
{
    return c->owner;
}

// ---- results

static int16_t error_of(const struct kcluster_change *c, enum reeve_error e)
{
    switch (e) {
    case REEVE_OK:
        return KERR_NONE;
    case REEVE_NODE_EXISTS:
        return c->type == KCLUSTER_CREATE ? KERR_TOPIC_ALREADY_EXISTS : KERR_NONE;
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

static void notify(const struct kcluster_change *c)
{
    if (c->type == KCLUSTER_CONFIGURE) {
        kzk_notify_config(kzk_of(c), "topics/", c->topic.name);
    } else if (c->type == KCLUSTER_ALTER_ISR) {
        kzk_notify_isr(kzk_of(c), c->topic.name, c->partition);
    }
}

void kzk_finish_change(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    char text[300];
    int16_t error = r ? error_of(c, r->error) : KERR_UNKNOWN_SERVER_ERROR;
    const char *why = !r || !error ? NULL
                      : error == KERR_TOPIC_ALREADY_EXISTS
                          ? "somebody else was faster"
                          : kzk_result_text(kzk_of(c), r, text, sizeof(text));
    int64_t version = c->type == KCLUSTER_CONFIGURE && !error ? r->stat.version + 1 : 0;
    if (!error || error == KERR_REQUEST_TIMED_OUT) { // the write may have taken effect
        notify(c);
    }
    kzk_complete(kzk_of(c), c, error, why, version);
}

void kzk_submit_change(struct kcluster_change *c, struct reeve_request q)
{
    if (reeve_submit(kzk_of(c)->zk, &q, kzk_finish_change, c)) {
        kzk_finish_change(c, NULL);
    }
}

// ---- topics

static void create_topic(struct kzk *k, struct kcluster_change *c)
{
    struct buf topic = {0}, settings = {0};
    const char *path = kzk_path(k, &c->mem, "%s/%.*s", KZ_TOPICS, SLICE_ARG(c->topic.name));
    const char *conf = kzk_path(k, &c->mem, "%s/%.*s", KZ_TOPIC_CONFIGS, SLICE_ARG(c->topic.name));
    if (kzk_node(k, KZK_BROKERS, path, &c->mem, NULL, NULL)) {
        kzk_complete(k, c, KERR_TOPIC_ALREADY_EXISTS, NULL, 0);
        return;
    }
    if (!k->options.no_topic_ids) {
        kzk_random_id(k, c->topic.id);
    }
    kznode_put_topic(&topic, &c->topic);
    kznode_put_settings(&settings, &c->topic);
    // A former topic may have left its settings. One transaction writes both znodes.
    bool left = kzk_node(k, KZK_CONFIGS, conf, &c->mem, NULL, NULL);
    if (!left && ktopic_name_is_internal(c->topic.name)) {
        // The topic must not appear as created_at_once. If this write fails, so does the next.
        struct reeve_request first = kzk_create(k, conf, settings.p, settings.n, REEVE_PERSISTENT);
        reeve_submit(k->zk, &first, NULL, NULL);
        left = true;
    }
    struct reeve_request parts[] = {
        left ? reeve_request_set(conf, settings.p, settings.n, REEVE_ANY_VERSION)
             : kzk_create(k, conf, settings.p, settings.n, REEVE_PERSISTENT),
        kzk_create(k, path, topic.p, topic.n, REEVE_PERSISTENT),
    };
    kzk_submit_change(c, kzk_multi(parts, 2));
    buf_fini(&topic);
    buf_fini(&settings);
}

static void delete_topic(struct kzk *k, struct kcluster_change *c)
{
    const char *path = kzk_path(k, &c->mem, "%s/%.*s", KZ_DELETIONS, SLICE_ARG(c->topic.name));
    kzk_submit_change(c, kzk_create(k, path, NULL, 0, REEVE_PERSISTENT));
}

// ---- reassignments and preferred leader elections

static void add_targets(struct kcluster_change *c);

static int compare_targets(const void *x, const void *y)
{
    const struct kcluster_target *a = x, *b = y;
    int order = kname_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void on_targets_written(void *ctx, const struct reeve_result *r)
{
    enum { TRIES = 20 };
    struct kcluster_change *c = ctx;
    if (r->error != REEVE_NODE_EXISTS && r->error != REEVE_BAD_VERSION &&
        r->error != REEVE_NO_NODE) {
        kzk_finish_change(c, r);
    } else if (++c->number < TRIES) {
        add_targets(c); // the controller or another broker was faster
    } else {
        kzk_finish_change(c, NULL);
    }
}

// Merges the new targets into the znode. A new target replaces an old one for its partition.
static void on_targets_read(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    if (r->error && r->error != REEVE_NO_NODE) {
        kzk_finish_change(c, r);
        return;
    }
    struct arena mem = {0};
    int32_t old_n, n = c->targets_n;
    const struct kcluster_target *old =
        kznode_get_targets(slice_of(r->data, r->data_len), &mem, &old_n);
    struct kcluster_target *all = arena_alloc(&mem, (size_t)(old_n + n) * sizeof(*all));
    memcpy(all, c->targets, (size_t)n * sizeof(*all));
    qsort(all, (size_t)n, sizeof(*all), compare_targets);
    for (int32_t i = 0; i < old_n; i++) {
        if (!bsearch(&old[i], all, (size_t)c->targets_n, sizeof(*all), compare_targets)) {
            all[n++] = old[i];
        }
    }
    struct buf json = {0};
    kznode_put_targets(&json, all, n);
    arena_fini(&mem);
    struct reeve_request q = r->error
                                 ? kzk_create(kzk_of(c), r->path, json.p, json.n, REEVE_PERSISTENT)
                                 : reeve_request_set(r->path, json.p, json.n, r->stat.version);
    if (json.n > KZK_NODE_MAX) {
        kzk_complete(kzk_of(c), c, KERR_INVALID_REQUEST,
                     "too many partitions at a time: their list must fit into 1 MB", 0);
    } else if (reeve_submit(kzk_of(c)->zk, &q, on_targets_written, c)) {
        kzk_finish_change(c, NULL);
    }
    buf_fini(&json);
}

static void add_targets(struct kcluster_change *c)
{
    const char *path = c->type == KCLUSTER_REASSIGN ? KZ_REASSIGN : KZ_PREFER;
    if (reeve_get_async(kzk_of(c)->zk, kzk_path(kzk_of(c), &c->mem, "%s", path), NULL,
                        on_targets_read, c)) {
        kzk_finish_change(c, NULL);
    }
}

// ---- producer ids

static void allocate_producer_ids(struct kcluster_change *c);

static void on_allocated(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    if (r->error == REEVE_BAD_VERSION) {
        allocate_producer_ids(c); // another broker was faster
    } else if (r->error) {
        kzk_finish_change(c, r);
    } else {
        kzk_complete(kzk_of(c), c, KERR_NONE, NULL, c->number);
    }
}

static void on_last_block(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    int64_t unused = r->error ? -1 : kznode_get_producer_ids(slice_of(r->data, r->data_len));
    if (unused < 0) {
        kzk_finish_change(c, r->error ? r : NULL);
        return;
    }
    c->number = unused > c->number ? unused : c->number;
    struct buf json = {0};
    kznode_put_producer_ids(&json, kzk_of(c)->self.id, c->number);
    if (reeve_set_async(kzk_of(c)->zk, r->path, json.p, json.n, r->stat.version, on_allocated, c)) {
        kzk_finish_change(c, NULL);
    }
    buf_fini(&json);
}

static void allocate_producer_ids(struct kcluster_change *c)
{
    const char *path = kzk_path(kzk_of(c), &c->mem, KZ_PRODUCER_IDS);
    if (reeve_get_async(kzk_of(c)->zk, path, NULL, on_last_block, c)) {
        kzk_finish_change(c, NULL);
    }
}

// ---- dispatch

// On the controller an election needs no znode, so the number of partitions is not limited.
static void elect(struct kzk *k, struct kcluster_change *c)
{
    if (!k->controller && c->type == KCLUSTER_PREFER) {
        add_targets(c);
        return;
    }
    kzk_control(k,
                &(struct kctl_event){.type = c->type == KCLUSTER_PREFER ? KCTL_ELECT : KCTL_UNCLEAN,
                                     .targets = c->targets,
                                     .targets_n = c->targets_n});
    kzk_complete(k, c, k->controller ? KERR_NONE : KERR_NOT_CONTROLLER, NULL, 0);
}

static void finish_leaving(void *kzk)
{
    struct kzk *k = kzk;
    kzk_end_term(k); // the results of writes in flight are ignored
    kzk_watch_stop(k);
    reeve_unlisten(k->zk, kzk_on_session, k);
    kzk_publish(k, kcluster_update_new(KCLUSTER_LEFT));
    k->left = true;
}

static void leave(struct kzk *k, struct kcluster_change *c)
{
    bool calls = c->makes_last_call && k->connected && k->is_verified && kzk_is_inside(k);
    kcluster_change_free(&c);
    kzk_cancel_last_call(k);
    if (calls) {
        kzk_last_call(k, finish_leaving);
    } else {
        finish_leaving(k);
    }
}

static bool adds_partitions(enum kcluster_change_type type)
{
    return type == KCLUSTER_CREATE || type == KCLUSTER_GROW;
}

static bool changes_znodes(enum kcluster_change_type type)
{
    return type <= KCLUSTER_DELETE || type == KCLUSTER_PRODUCER_IDS;
}

static void change_znodes(struct kzk *k, struct kcluster_change *c)
{
    switch (c->type) {
    case KCLUSTER_CREATE:
        create_topic(k, c);
        break;
    case KCLUSTER_GROW:
    case KCLUSTER_CONFIGURE:
        kzk_rewrite_topic(k, c);
        break;
    case KCLUSTER_ADOPT:
        kzk_adopt(k, c);
        break;
    case KCLUSTER_CONFIGURE_ENTITY:
        kzk_change_entity(k, c);
        break;
    case KCLUSTER_SET_FEATURES:
        kzk_set_features(k, c);
        break;
    case KCLUSTER_UNREGISTER:
        kzk_unregister(k, c);
        break;
    case KCLUSTER_REASSIGN:
        add_targets(c);
        break;
    case KCLUSTER_ALTER_ISR:
        kzk_alter_isr(k, c);
        break;
    case KCLUSTER_DELETE:
        delete_topic(k, c);
        break;
    case KCLUSTER_PRODUCER_IDS:
        allocate_producer_ids(c);
        break;
    case KCLUSTER_PREFER:
    case KCLUSTER_UNCLEAN:
        elect(k, c);
        break;
    default:
        must(false);
    }
}

static void serve(struct kzk *k, struct kcluster_change *c)
{
    switch (c->type) {
    case KCLUSTER_LOGS_DELETED:
        kzk_on_removed(k, c->topic.name);
        kcluster_change_free(&c);
        break;
    case KCLUSTER_REMOVED:
        kzk_end_removal(k, c);
        break;
    case KCLUSTER_RESIGN:
        kzk_resign(k);
        kcluster_change_free(&c);
        break;
    case KCLUSTER_OFFLINE:
        kzk_on_offline(k, c);
        kcluster_change_free(&c);
        break;
    case KCLUSTER_CONDITIONS:
        kzk_on_conditions(k, c);
        kcluster_change_free(&c);
        break;
    case KCLUSTER_UNCLAIMED:
        kzk_on_unclaimed(k, c);
        break;
    case KCLUSTER_SIGHTINGS:
        kzk_on_sightings(k, c);
        break;
    case KCLUSTER_PROBE:
        kzk_probe(k, c);
        break;
    case KCLUSTER_BROKER_RESPONSE:
        kzk_on_broker_response(k, c);
        kcluster_change_free(&c);
        break;
    case KCLUSTER_ALTER_PARTITION:
    case KCLUSTER_SHUTDOWN:
        kzk_on_broker_request(k, c);
        break;
    case KCLUSTER_LEAVE:
        leave(k, c);
        break;
    default: // for Kafka's controllers
        must(false);
    }
}

static void on_change(void *ctx)
{
    struct kcluster_change *c = ctx;
    struct kzk *k = kzk_of(c);
    if (k->left) {
        kcluster_change_free(&c);
    } else if (k->is_foreign && changes_znodes(c->type)) {
        kzk_complete(k, c, KERR_REQUEST_TIMED_OUT,
                     kzk_is_inside(k)
                         ? "the controllers have lost the metadata of this cluster"
                         : "the coordination service has lost the znodes of this cluster",
                     0);
    } else if (adds_partitions(c->type) && kzk_is_unclaimed(k, c->topic.name)) {
        kzk_complete(k, c, KERR_POLICY_VIOLATION,
                     "brokers have folders of this topic that the restored metadata lack; run "
                     "`reeve kafka adopt`",
                     0);
    } else if (changes_znodes(c->type)) {
        change_znodes(k, c);
    } else {
        serve(k, c);
    }
}

// Runs on the broker's thread.
static void enqueue(void *ctx, struct kcluster_change *c)
{
    struct kzk *k = ctx;
    c->owner = k;
    if (reeve_post(k->zk, on_change, c)) {
        kzk_complete(k, c, KERR_UNKNOWN_SERVER_ERROR, "the broker stops, or has no memory", 0);
    }
}

struct kcluster_port kzk_port(struct kzk *k)
{
    return (struct kcluster_port){enqueue, k, kzk_is_busy, &k->unclean_elections};
}

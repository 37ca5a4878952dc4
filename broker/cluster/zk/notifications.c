// SPDX-License-Identifier: Apache-2.0
//
// Change notifications: sequential znodes that name what has changed. A reeve-broker sees the
// change itself in its caches, so it writes notifications only while a broker of Apache Kafka is
// registered. The receivers delete them. Kafka's brokers also write notifications for the
// controller.
#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

enum {
    ISR_MS = 100,               // the ISR changes of this interval share a notification
    ISR_BYTES_MAX = 512 * 1024, // a znode may have 1 MB
};

struct notification {
    struct kzk *k;
    const char *parent, *name; // without the sequence number
    struct buf data;
};

static void free_notification(struct notification *n)
{
    buf_fini(&n->data);
    mem_free(n);
}

static void write_notification(void *ctx);

// A retry after a lost response may create a duplicate, which is harmless.
static void on_written(void *ctx, const struct reeve_result *r)
{
    struct notification *n = ctx;
    bool lost = r->error == REEVE_CONNECTION_LOSS || r->error == REEVE_OPERATION_TIMEOUT ||
                r->error == REEVE_SESSION_EXPIRED;
    if (!lost || reeve_after(n->k->zk, KZK_RETRY_MS, write_notification, n)) {
        free_notification(n);
    }
}

static void write_notification(void *ctx)
{
    struct notification *n = ctx;
    struct arena a = {0};
    const char *path = kzk_path(n->k, &a, "%s/%s", n->parent, n->name);
    struct reeve_request q = kzk_create(n->k, path, n->data.p, n->data.n, REEVE_SEQUENTIAL);
    if (reeve_submit(n->k->zk, &q, on_written, n)) {
        free_notification(n); // the client is closed
    }
    arena_fini(&a);
}

static struct notification *new_notification(struct kzk *k, const char *parent, const char *name)
{
    struct notification *n = mem_zalloc(sizeof(*n));
    *n = (struct notification){.k = k, .parent = parent, .name = name};
    return n;
}

void kzk_notify_config(struct kzk *k, const char *kind, struct slice name)
{
    if (k->has_kafka_brokers) {
        struct notification *n = new_notification(k, KZ_CONFIG_CHANGES, "config_change_");
        kznode_put_config_change(&n->data, kind, name);
        write_notification(n);
    }
}

void kzk_notify_acls(struct kzk *k, bool prefixed, struct slice name)
{
    if (k->has_kafka_brokers) {
        struct notification *n =
            new_notification(k, prefixed ? KZ_PREFIXED_CHANGES : KZ_ACL_CHANGES, "acl_changes_");
        kznode_put_acls_change(&n->data, prefixed, name);
        write_notification(n);
    }
}

void kzk_notify_token(struct kzk *k, struct slice id)
{
    if (k->has_kafka_brokers) {
        struct notification *n = new_notification(k, KZ_TOKEN_CHANGES, "token_change_");
        buf_put_slice(&n->data, id);
        write_notification(n);
    }
}

static void write_isr(void *ctx)
{
    struct kzk *k = ctx;
    if (k->isr_changes.n) {
        struct notification *n = new_notification(k, KZ_ISR_CHANGES, "isr_change_");
        kznode_put_isr_changes(&n->data, buf_slice(&k->isr_changes));
        k->isr_changes.n = 0;
        write_notification(n);
    }
}

void kzk_notify_isr(struct kzk *k, struct slice topic, int32_t partition)
{
    if (!k->has_kafka_brokers) {
        return;
    }
    bool first = k->isr_changes.n == 0;
    kznode_put_isr_change(&k->isr_changes, topic, partition);
    if (k->isr_changes.n > ISR_BYTES_MAX || (first && reeve_after(k->zk, ISR_MS, write_isr, k))) {
        write_isr(k);
    }
}

// Kafka's controller then sends LeaderAndIsr, whose response names the offline replicas.
void kzk_notify_offline(struct kzk *k)
{
    if (k->has_kafka_brokers) {
        struct notification *n = new_notification(k, KZ_DIR_EVENTS, "log_dir_event_");
        kznode_put_dir_event(&n->data, k->self.id);
        write_notification(n);
    }
}

// ---- as the controller

static void consume(struct kzk *k, enum kzk_cache cache, const char *folder)
{
    struct arena a = {0};
    struct reeve_result r;
    struct kzk_batch *b = kzk_batch_new(k);
    reeve_cache_children(k->caches[cache], kzk_path(k, &a, "%s", folder), &r);
    for (size_t i = 0; i < r.children_n; i++) {
        struct slice data;
        const char *path = kzk_path(k, &a, "%s/%s", folder, r.children[i]);
        if (cache == KZK_DIR_EVENTS && kzk_node(k, cache, path, &a, &data, NULL)) {
            kzk_control(k, &(struct kctl_event){.type = KCTL_RESEND,
                                                .sent.broker = kznode_get_dir_event(data)});
        }
        kzk_batch_delete(&b, path);
    }
    kzk_batch_submit(b);
    reeve_result_fini(&r);
    arena_fini(&a);
}

void kzk_consume_notifications(struct kzk *k)
{
    consume(k, KZK_ISR_CHANGES, KZ_ISR_CHANGES); // the caches show these changes
    consume(k, KZK_DIR_EVENTS, KZ_DIR_EVENTS);
}

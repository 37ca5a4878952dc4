// SPDX-License-Identifier: Apache-2.0
//
// Notes for brokers of Apache Kafka: sequential znodes that say what has changed. A reeve-broker
// sees the change itself in its caches, so none are written where it is among its own kind. The
// receivers delete them. Notes for the controller also come from Kafka's brokers.
#include "base/mem.h"
#include "broker/zk/source_internal.h"
#include "broker/zk/znodes.h"

enum {
    ISR_MS = 100,               // changes of that time share a note
    ISR_BYTES_MAX = 512 * 1024, // a znode may have 1 MB
};

struct note {
    struct kzk *k;
    const char *path; // without the number
    struct buf data;
};

static void free_note(struct note *n)
{
    buf_fini(&n->data);
    mem_free(n);
}

static void write_note(void *ctx);

// If the answer was lost there may be two, which does no harm.
static void on_written(void *ctx, const struct reeve_result *r)
{
    struct note *n = ctx;
    bool lost = r->error == REEVE_CONNECTION_LOSS || r->error == REEVE_OPERATION_TIMEOUT ||
                r->error == REEVE_SESSION_EXPIRED;
    if (!lost || reeve_after(n->k->zk, KZK_AGAIN_MS, write_note, n)) {
        free_note(n);
    }
}

static void write_note(void *ctx)
{
    struct note *n = ctx;
    struct arena a = {0};
    struct reeve_request q =
        kzk_create(n->k, kzk_path(n->k, &a, "%s", n->path), n->data.p, n->data.n, REEVE_SEQUENTIAL);
    if (reeve_submit(n->k->zk, &q, on_written, n)) {
        free_note(n); // the client is closed
    }
    arena_fini(&a);
}

static struct note *new_note(struct kzk *k, const char *path)
{
    struct note *n = mem_zalloc(sizeof(*n));
    n->k = k;
    n->path = path;
    return n;
}

void kzk_note_config(struct kzk *k, const char *kind, struct slice name)
{
    if (k->beside_kafka) {
        struct note *n = new_note(k, "/config/changes/config_change_");
        kznode_put_config_change(&n->data, kind, name);
        write_note(n);
    }
}

void kzk_note_acls(struct kzk *k, bool prefixed, struct slice name)
{
    if (k->beside_kafka) {
        struct note *n = new_note(k, prefixed ? "/kafka-acl-extended-changes/acl_changes_"
                                              : "/kafka-acl-changes/acl_changes_");
        kznode_put_acls_change(&n->data, prefixed, name);
        write_note(n);
    }
}

static void write_isr(void *ctx)
{
    struct kzk *k = ctx;
    if (k->isr_changes.n) {
        struct note *n = new_note(k, "/isr_change_notification/isr_change_");
        kznode_put_isr_changes(&n->data, buf_slice(&k->isr_changes));
        k->isr_changes.n = 0;
        write_note(n);
    }
}

void kzk_note_isr(struct kzk *k, struct slice topic, int32_t partition)
{
    if (!k->beside_kafka) {
        return;
    }
    bool first = k->isr_changes.n == 0;
    kznode_put_isr_change(&k->isr_changes, topic, partition);
    if (k->isr_changes.n > ISR_BYTES_MAX || (first && reeve_after(k->zk, ISR_MS, write_isr, k))) {
        write_isr(k);
    }
}

// Kafka's controller then sends LeaderAndIsr, whose answer names the offline replicas.
void kzk_note_offline(struct kzk *k)
{
    if (k->beside_kafka) {
        struct note *n = new_note(k, "/log_dir_event_notification/log_dir_event_");
        kznode_put_dir_event(&n->data, k->self.id);
        write_note(n);
    }
}

// ---- as the controller

static void take_notes(struct kzk *k, enum kzk_cache cache, const char *folder)
{
    struct arena a = {0};
    struct reeve_result r;
    struct kzk_batch *b = kzk_batch_new(k);
    reeve_cache_children(k->caches[cache], kzk_path(k, &a, "%s", folder), &r);
    for (size_t i = 0; i < r.children_n; i++) {
        struct slice data;
        const char *path = kzk_path(k, &a, "%s/%s", folder, r.children[i]);
        if (cache == KZK_DIR_NOTES && kzk_node(k, cache, path, &a, &data, NULL)) {
            kzk_control(k, &(struct kctl_event){.type = KCTL_RETELL,
                                                .told.broker = kznode_get_dir_event(data)});
        }
        kzk_batch_delete(&b, path);
    }
    kzk_batch_submit(b);
    reeve_result_fini(&r);
    arena_fini(&a);
}

void kzk_take_notes(struct kzk *k)
{
    take_notes(k, KZK_ISR_NOTES, "/isr_change_notification"); // the caches show these changes
    take_notes(k, KZK_DIR_NOTES, "/log_dir_event_notification");
}

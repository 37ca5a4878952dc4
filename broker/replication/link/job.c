// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/job.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/outbound/changes/admin.h"

enum { TIMEOUT_MS = 15000, TROUBLE_MAX = 600 };

// ---- life

void *klink_job_new(struct kkeeper *k, struct slice name, size_t size)
{
    k->own = k->own ? k->own : kclient_new_own(k->admin->peers, KCOPY_CLIENT_ID, TIMEOUT_MS);
    if (!k->own) {
        return NULL;
    }
    struct klink_job *j = mem_zalloc(size);
    ktask_init(&j->task, k->own, NULL);
    j->keeper = k;
    j->root = j;
    j->name = arena_copy(&j->task.mem, name);
    return j;
}

static void on_child(struct ktask *t)
{
    if (t->failure.code) {
        klink_trouble((struct klink_job *)t, "%s", t->failure.text);
    }
}

void *klink_job_child(struct klink_job *parent, size_t size)
{
    struct klink_job *j = arena_zalloc(&parent->task.mem, size);
    ktask_init_child(&j->task, &parent->task);
    j->task.done = on_child;
    j->keeper = parent->keeper;
    j->root = parent->root;
    j->name = parent->name;
    j->source = parent->source;
    return j;
}

void klink_job_free(struct klink_job **root)
{
    struct klink_job *j = *root;
    struct klink_write *w;
    *root = NULL;
    if (j) {
        LIST_FOREACH (w, &j->writes, link) {
            kchange_cancel(j->keeper->admin, &w->change);
        }
        ktask_fini(&j->task);
        mem_free(j);
    }
}

struct klink_conf klink_conf_of(const struct klink_job *j)
{
    return klink_conf_get(j->keeper->meta, j->name);
}

void klink_trouble(struct klink_job *j, const char *fmt, ...)
{
    struct klink_job *root = j->root;
    char text[TROUBLE_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    for (int32_t i = 0; i < root->troubles_n; i++) {
        if (slice_eq_str(root->troubles[i], text)) {
            return;
        }
    }
    if (root->troubles_n < KLINK_TROUBLES_MAX) {
        root->troubles[root->troubles_n++] = arena_copy(&root->task.mem, slice_str(text));
    }
}

void klink_loss(struct klink_job *j, struct link_loss loss, const char *fmt, ...)
{
    char text[TROUBLE_MAX];
    if (j->root->losses) {
        va_list ap;
        va_start(ap, fmt);
        vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        loss.text = slice_str(text);
        klink_losses_add(j->root->losses, loss);
    }
}

bool klink_concerns(const struct klink_job *j, struct slice mirror)
{
    size_t n = (size_t)j->root->only_n;
    return !n || bsearch(&mirror, j->root->only, n, sizeof(mirror), klinks_compare);
}

// ---- the source

struct ktask *klink_at_source(const struct klink_job *j, struct ktask *t)
{
    struct ktask *child = arena_alloc(&t->mem, sizeof(*child));
    ktask_init_child(child, t);
    child->client = j->source;
    return child;
}

struct kcall *klink_list_topics(struct klink_job *j, bool with_rights)
{
    struct metadata_request *q = KTASK_NEW(&j->task, metadata_request);
    q->topics = NULL;
    q->allow_auto_topic_creation = false;
    q->include_topic_authorized_operations = with_rights;
    q->link_target = slice_str(j->keeper->meta->self.cluster_id);
    return ktask_send(klink_at_source(j, &j->task), kto_any(), KAPI_metadata, q);
}

const struct metadata_response *klink_topics_of(struct klink_job *j, const struct kcall *call)
{
    const struct metadata_response *r = ktask_response(&j->task, call);
    struct klink_conf conf = klink_conf_of(j);
    if (r && conf.entity && !slice_eq(r->cluster_id, conf.cluster_id)) {
        ktask_fail(&j->task, KERR_INCONSISTENT_CLUSTER_ID,
                   "the address leads to the cluster %.*s, but the link's source is %.*s",
                   SLICE_ARG(r->cluster_id), SLICE_ARG(conf.cluster_id));
        return NULL;
    }
    j->root->listed = r;
    return r;
}

struct klink_listed_topic {
    struct slice name; // first
    const struct metadata_response_topic *is;
};

struct klink_listed klink_sort_topics(const struct metadata_response *r, struct arena *mem)
{
    struct klink_listed all = {arena_alloc(mem, (size_t)(r->topics_n + 1) * sizeof(*all.v)), 0};
    for (int32_t i = 0; i < r->topics_n; i++) {
        if (r->topics[i].name.p) {
            all.v[all.n++] = (struct klink_listed_topic){r->topics[i].name, &r->topics[i]};
        }
    }
    qsort(all.v, all.n, sizeof(*all.v), klinks_compare);
    return all;
}

const struct metadata_response_topic *klink_find_topic(struct klink_listed all, struct slice name)
{
    const struct klink_listed_topic *found =
        name.p ? bsearch(&name, all.v, all.n, sizeof(*all.v), klinks_compare) : NULL;
    return found ? found->is : NULL;
}

// ---- the metadata

static void on_written(void *write, const struct kcluster_update *result)
{
    struct klink_write *w = write;
    struct ktask *t = &w->job->task;
    w->error = result->error;
    ktask_release(t);
    if (w->error && w->is_needed && !t->is_done) {
        ktask_fail(t, w->error, "the cluster has not stored a change of the link: %.*s",
                   SLICE_ARG(result->text.n ? result->text : slice_str(kerr_name(w->error))));
    }
}

static struct klink_write *send_change(struct klink_job *j, struct kcluster_change *change)
{
    struct klink_write *w = arena_alloc(&j->root->task.mem, sizeof(*w));
    *w = (struct klink_write){.job = j, .is_needed = true};
    LIST_INSERT_HEAD(&j->root->writes, w, link);
    ktask_hold(&j->task);
    kchange_await(j->keeper->admin, &w->change, change, on_written, w);
    kchange_send(j->keeper->admin, change);
    return w;
}

struct klink_write *klink_put_mirror(struct klink_job *j, struct slice topic,
                                     const struct kmirror *m)
{
    struct kcluster_change *change =
        kchange_message(j->keeper->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
    kmirror_put(change, topic, m, j->keeper->meta->env->wall.ms);
    if (m->state != KMIRROR_COPYING && m->state != KMIRROR_STOPPED && m->state != KMIRROR_ENDING) {
        kmirror_drop_skips(change, j->keeper->meta, topic);
    }
    return send_change(j, change);
}

void klink_put_tombstones(struct klink_job *j, struct slice topic, const struct kmirror *m)
{
    struct kcluster_change *change =
        kchange_message(j->keeper->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
    kmirror_put_tombstones(change, topic, m);
    send_change(j, change)->is_needed = false;
}

bool klink_acknowledge(struct klink_job *j, struct slice topic)
{
    const struct kmetadata *meta = j->keeper->meta;
    const struct ktopic *t = ktopics_get(&meta->topics, topic);
    struct kcluster_change *change = NULL;
    struct kcluster_setting *all = NULL;
    for (int32_t i = 0; i < t->image->partitions_n; i++) {
        struct kmirror_skip skip = kmirror_skip(meta, t, i);
        if (skip.count <= kmirror_acknowledged(meta, t, i)) {
            continue;
        }
        if (!change) {
            change = kchange_message(j->keeper->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
            all = arena_alloc(&change->mem, (size_t)t->image->partitions_n * sizeof(*all));
            change->topic.settings = all;
        }
        all[change->topic.settings_n++] = kmirror_fmt_acknowledged(t, i, skip, &change->mem);
    }
    if (change) {
        struct kmirror m = kmirror_of(meta, t);
        kmirror_confirm(change, topic, &m);
        send_change(j, change);
    }
    return change;
}

void klink_remove_leftover(struct klink_job *j, struct slice topic, struct kmirror m)
{
    struct kcluster_change *change =
        kchange_message(j->keeper->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
    m.state = KMIRROR_NONE;
    kmirror_put(change, topic, &m, j->keeper->meta->env->wall.ms);
    kmirror_drop_skips(change, j->keeper->meta, topic);
    change->missing_topic = arena_copy(&change->mem, topic);
    memcpy(change->topic.id, m.id.bytes, sizeof(m.id.bytes));
    send_change(j, change)->is_needed = false;
}

// A link of an earlier release has no serial number.
struct kcluster_setting klink_version_of(const struct klink_conf *conf, struct arena *mem)
{
    struct slice serial = arena_copy(mem, kentity_value(conf->entity, KLINK_SERIAL));
    return serial.p ? (struct kcluster_setting){SLICE_LIT(KLINK_SERIAL), serial}
                    : (struct kcluster_setting){SLICE_LIT(KLINK_CLUSTER_ID),
                                                arena_copy(mem, conf->cluster_id)};
}

struct kcluster_setting klink_next_version(struct kcluster_setting version, int64_t now_ms,
                                           struct arena *mem)
{
    int64_t last;
    if (slice_eq_str(version.key, KLINK_SERIAL) && ksetting_read_rate(version.value, &last) &&
        last >= now_ms && last < INT64_MAX) {
        now_ms = last + 1;
    }
    return (struct kcluster_setting){SLICE_LIT(KLINK_SERIAL),
                                     slice_str(arena_fmt(mem, "%lld", (long long)now_ms))};
}

struct klink_write *klink_put_keys_if(struct klink_job *j, struct kcluster_setting expected,
                                      struct kconfig keys)
{
    const char *path = arena_fmt(&j->task.mem, KLINKS_FOLDER "%.*s", SLICE_ARG(j->name));
    struct kcluster_change *c =
        kchange_message(j->keeper->admin, KCLUSTER_CONFIGURE_ENTITY, slice_str(path));
    struct kcluster_setting *all = arena_alloc(&c->mem, (size_t)keys.own_n * sizeof(*all));
    for (int32_t i = 0; i < keys.own_n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(&c->mem, keys.own[i].key),
                                           arena_copy(&c->mem, keys.own[i].value)};
    }
    c->topic.settings = all;
    c->topic.settings_n = keys.own_n;
    c->expected = (struct kcluster_setting){expected.key, arena_copy(&c->mem, expected.value)};
    return send_change(j, c);
}

struct klink_write *klink_put_keys(struct klink_job *j, struct slice cluster_id,
                                   struct kconfig keys)
{
    return klink_put_keys_if(j, (struct kcluster_setting){SLICE_LIT(KLINK_CLUSTER_ID), cluster_id},
                             keys);
}

struct kmirror klink_mirror(const struct klink_job *j, struct slice topic)
{
    const struct kmetadata *meta = j->keeper->meta;
    const struct ktopic *t = ktopics_get(&meta->topics, topic);
    struct kmirror m = kmirror_of(meta, t);
    return slice_eq(m.link, j->name) && !t->image->deleting ? m : (struct kmirror){0};
}

// SPDX-License-Identifier: Apache-2.0
#include "test/support/kraft_kit.h"

#include <inttypes.h>

#include "broker/base/topic_copy.h"
#include "broker/cluster/kraft/snapshot.h"

struct subject {
    struct kname name;
    struct kcluster_update *update;
    struct ktopic_copy copy; // the topic of the update
};

struct following {
    struct kraft_mirror *mirror;
    int rank; // of the last update
};

static void fmt_ids(struct buf *b, const char *name, const int32_t *ids, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        buf_fmt(b, "%s%s%" PRId32, i ? "" : name, i ? "," : "=", ids[i]);
    }
}

static void fmt_settings(struct buf *b, const struct kcluster_topic *t)
{
    for (int32_t i = 0; i < t->settings_n; i++) {
        buf_fmt(b, " %.*s=%.*s", SLICE_ARG(t->settings[i].key), SLICE_ARG(t->settings[i].value));
    }
}

static void fmt_topic(struct buf *b, const struct kcluster_topic *t)
{
    fmt_settings(b, t);
    for (const struct kcluster_partition *p = t->partitions;
         p && p < t->partitions + t->partitions_n; p++) {
        buf_fmt(b, " [leader=%" PRId32 " epochs=%" PRId32 ",%" PRId32, p->leader, p->leader_epoch,
                p->version);
        fmt_ids(b, " replicas", p->replicas, p->replicas_n);
        fmt_ids(b, " isr", p->isr, p->isr_n);
        fmt_ids(b, " adding", p->adding, p->adding_n);
        fmt_ids(b, " removing", p->removing, p->removing_n);
        fmt_ids(b, " elr", p->elr, p->elr_n);
        fmt_ids(b, " last", p->last_elr, p->last_elr_n);
        buf_fmt(b, " dir=%d]", p->dirs[p->replicas_n - 1].id[15]);
    }
}

static void fmt_brokers(struct buf *b, const char *name, const struct kcluster_broker *v, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        buf_fmt(b, " [%s=%" PRId32 " epoch=%" PRId64 " dirs=%" PRId32 "%s%s", name, v[i].id,
                v[i].epoch, v[i].dirs_n, v[i].is_stopping ? " stopping" : "",
                v[i].is_reeve ? " reeve" : "");
        for (int32_t j = 0; j < v[i].endpoints_n; j++) {
            const struct kcluster_endpoint *e = &v[i].endpoints[j];
            buf_fmt(b, " %.*s://%.*s:%" PRId32, SLICE_ARG(e->protocol), SLICE_ARG(e->host),
                    e->port);
        }
        buf_fmt(b, "]");
    }
}

void kraft_mirror_fmt(const struct kraft_mirror *mirror, struct buf *b)
{
    struct arena a = {0};
    struct kname **all = knames_sorted(&mirror->subjects, &a);
    for (size_t i = 0; i < mirror->subjects.n; i++) {
        const struct kcluster_update *u = ((struct subject *)all[i])->update;
        buf_put_slice(b, all[i]->name);
        if (u->topic) {
            fmt_topic(b, u->topic);
        } else if (u->type == KCLUSTER_FEATURES) {
            kfeatures_fmt(b, " ", &u->features, &(struct kfeatures){0});
            buf_fmt(b, " %d %d", u->features.metadata_version, u->features.kraft_version);
        }
        fmt_brokers(b, "live", u->brokers, u->brokers_n);
        fmt_brokers(b, "fenced", u->fenced, u->fenced_n);
        buf_put_u8(b, '\n');
    }
    arena_fini(&a);
}

static void drop(struct subject *s)
{
    kcluster_update_free(&s->update);
    ktopic_copy_fini(&s->copy);
    mem_free(s);
}

// A broker keeps its logs if `created` stays, and its settings if settings_version does.
static void check_succession(const struct kcluster_topic *old, const struct kcluster_topic *t)
{
    struct buf before = {0}, after = {0};
    fmt_settings(&before, old);
    fmt_settings(&after, t);
    must(memcmp(old->id, t->id, sizeof(t->id)) == 0);
    must(old->created == t->created);
    must(t->settings_version >= old->settings_version);
    must(t->settings_version > old->settings_version ||
         slice_eq(buf_slice(&before), buf_slice(&after)));
    buf_fini(&before);
    buf_fini(&after);
}

static void take_update(void *ctx, struct kcluster_update *u)
{
    static const int ranks[] = {
        [KCLUSTER_FEATURES] = 1,      [KCLUSTER_BROKERS] = 2, [KCLUSTER_ENTITY] = 3,
        [KCLUSTER_TOPIC_DELETED] = 4, [KCLUSTER_TOPIC] = 5,   [KCLUSTER_PARTITIONS] = 5};
    struct following *f = ctx;
    struct knames *subjects = &f->mirror->subjects;
    must(ranks[u->type] >= f->rank);
    f->rank = ranks[u->type];
    f->mirror->updates_n++;
    f->mirror->partitions_n += u->topic ? u->topic->partitions_n : 0;
    struct slice name = u->topic                       ? u->topic->name
                        : u->type == KCLUSTER_FEATURES ? SLICE_LIT("(features)")
                                                       : SLICE_LIT("(brokers)");
    struct subject *old = (struct subject *)knames_get(subjects, name);
    must(old || u->type != KCLUSTER_TOPIC_DELETED);
    if (u->topic && u->type == KCLUSTER_PARTITIONS) {
        must(old);
        must(old->copy.topic.created == u->topic->created);
        for (int32_t i = 0; i < u->topic->partitions_n; i++) {
            ktopic_copy_put(&old->copy, u->indexes[i], &u->topic->partitions[i]);
        }
        kcluster_update_free(&u);
        return;
    }
    if (old && u->topic && u->type == KCLUSTER_TOPIC) {
        check_succession(old->update->topic, u->topic);
    }
    if (old) {
        knames_del(subjects, &old->name);
        drop(old);
    }
    if (u->topic && !u->topic->settings_version) {
        must(u->type != KCLUSTER_TOPIC);
        kcluster_update_free(&u);
        return;
    }
    struct subject *s = mem_alloc(sizeof(*s));
    *s = (struct subject){.name.name = name, .update = u};
    if (u->topic) {
        ktopic_copy_init(&s->copy, u->topic);
        u->topic = &s->copy.topic;
    }
    knames_put(subjects, &s->name);
}

void kraft_mirror_init(struct kraft_mirror *mirror)
{
    *mirror = (struct kraft_mirror){.publisher.post = take_update};
    knames_init(&mirror->subjects, 1);
}

void kraft_mirror_fini(struct kraft_mirror *mirror)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&mirror->subjects, &i));) {
        drop((struct subject *)x);
    }
    knames_fini(&mirror->subjects);
}

void kraft_mirror_follow(struct kraft_mirror *mirror, struct kraft_image *m)
{
    struct following f = {mirror, 0};
    mirror->publisher.ctx = &f;
    kraft_publish(&mirror->publisher, m);
    mirror->publisher.ctx = NULL;
}

static void check_mirror(const struct kraft_mirror *mirror, struct kraft_image *m)
{
    struct kraft_mirror fresh;
    struct buf known = {0}, expected = {0};
    kraft_mirror_init(&fresh);
    kraft_mirror_follow(&fresh, m);
    kraft_mirror_fmt(mirror, &known);
    kraft_mirror_fmt(&fresh, &expected);
    must(slice_eq(buf_slice(&known), buf_slice(&expected)));
    kraft_mirror_fini(&fresh);
    buf_fini(&known);
    buf_fini(&expected);
}

void kraft_kit_round_trip(const struct kraft_image *m, const struct kraft_mirror *mirror,
                          struct kraft_image *copy)
{
    struct buf first = {0}, second = {0}, why = {0};
    struct kraft_image other;
    kraft_image_init(copy, 2);
    kraft_image_init(&other, 3);
    enum err e = kraft_snapshot_encode(&first, m, &why);
    e = e ? e : kraft_snapshot_decode(copy, m->end, buf_slice(&first), &why);
    e = e ? e : kraft_snapshot_decode(&other, m->end, buf_slice(&first), &why);
    e = e ? e : kraft_snapshot_encode(&second, copy, &why);
    must(!e);
    must(slice_eq(buf_slice(&first), buf_slice(&second)));
    must(copy->partitions_n == m->partitions_n);
    if (mirror) {
        check_mirror(mirror, &other);
    }
    kraft_image_fini(&other);
    buf_fini(&first);
    buf_fini(&second);
}

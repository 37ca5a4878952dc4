// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/archive.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/wire/kid.h"

#define FOLDER  ".reeve/cluster/"
#define CLUSTER "metadata"

enum { GENERATIONS_MAX = 1000 };

static const char *name_of(const struct karchive *a, int32_t object)
{
    char id[KID_TEXT + 1];
    kid_fmt(a->generation.bytes, id);
    return object == KSAVED_CLUSTER
               ? arena_fmt(a->mem, "%s" FOLDER "%s/" CLUSTER, a->prefix, id)
               : arena_fmt(a->mem, "%s" FOLDER "%s/groups-%d", a->prefix, id, object);
}

static enum err get_object(const struct karchive *a, int32_t object, void **content,
                           int64_t *time_ms)
{
    const char *name = name_of(a, object);
    struct buf bytes = {0};
    enum err e = kbucket_get(a->call, name, KSAVED_BYTES_MAX, &bytes);
    *content =
        e ? NULL : ksaved_decode(arena_copy(a->mem, buf_slice(&bytes)), object, a->mem, time_ms);
    if (!e && !*content) {
        snprintf(a->call->why, sizeof(a->call->why),
                 "%s is damaged, or a later release has written it", name);
        e = ERR_CORRUPT;
    }
    buf_fini(&bytes);
    return e;
}

static enum err get_of_point(const struct karchive *a, int32_t object, void **content,
                             int64_t *time_ms)
{
    const struct backup_point *p = a->point;
    struct slice bytes = object == KSAVED_CLUSTER ? p->cluster
                         : object < p->groups_n   ? p->groups[object]
                                                  : SLICE_NULL;
    *content = bytes.n ? ksaved_decode(arena_copy(a->mem, bytes), object, a->mem, time_ms) : NULL;
    snprintf(a->call->why, sizeof(a->call->why), "the restore point %lld %s", (long long)p->round,
             bytes.n ? "is damaged, or a later release has written it" : "lacks them");
    return *content ? ERR_OK : bytes.n ? ERR_CORRUPT : ERR_NOTFOUND;
}

// During an upgrade, a coordinator of an earlier release saves its groups by itself.
enum err karchive_get(const struct karchive *a, int32_t object, void **content, int64_t *time_ms)
{
    if (!a->point) {
        return get_object(a, object, content, time_ms);
    }
    enum err e = get_of_point(a, object, content, time_ms);
    if (object == KSAVED_CLUSTER || (!e && *time_ms >= a->point->time_ms)) {
        return e;
    }
    struct karchive old = {a->call, a->prefix, a->point->generation, .mem = a->mem};
    void *other;
    int64_t other_ms;
    enum err other_e = get_object(&old, object, &other, &other_ms);
    if (!other_e && (e || other_ms > *time_ms) && (!a->until_ms || other_ms <= a->until_ms)) {
        *content = other;
        *time_ms = other_ms;
        return ERR_OK;
    }
    bool is_unknown = other_e && other_e != ERR_NOTFOUND && other_e != ERR_CORRUPT;
    return is_unknown ? other_e : e ? get_of_point(a, object, content, time_ms) : ERR_OK;
}

// ---- listing

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct kmsg_uuid));
}

struct listing {
    size_t skip; // the bytes of a name before its generation
    struct restore_cluster_response *to;
};

static bool add_generation(void *listing, const char *name, uint64_t size)
{
    (void)size;
    struct listing *l = listing;
    struct slice rest = slice_skip(slice_str(name), l->skip), id = slice_cut(&rest, '/');
    l->to->generations_n += slice_eq_str(rest, CLUSTER) &&
                            kid_parse(id, l->to->generations[l->to->generations_n].id.bytes);
    return l->to->generations_n < GENERATIONS_MAX;
}

static bool has_generation(const struct restore_cluster_response *r, const struct kmsg_uuid *id)
{
    for (int32_t i = r->generations_n; i-- > 0;) {
        if (compare_ids(&r->generations[i].id, id) == 0) {
            return true;
        }
    }
    return false;
}

// It takes the generation's newest point that can be read.
static enum err describe(const struct karchive *a, const struct kpoint_listing *all,
                         struct restore_cluster_response_generation *g)
{
    struct arena mem = {0};
    struct backup_point *point = NULL;
    enum err e = ERR_NOTFOUND;
    for (size_t i = all->points_n; i-- > 0 && (e == ERR_NOTFOUND || e == ERR_CORRUPT);) {
        if (compare_ids(&all->points[i].generation, &g->id) == 0) {
            arena_reset(&mem);
            e = kpoint_get(a->call, a->prefix, &all->points[i], &mem, &point);
        }
    }
    struct karchive one = {a->call, a->prefix, g->id, &mem, .point = point};
    void *content = NULL;
    if (!e || e == ERR_NOTFOUND || e == ERR_CORRUPT) {
        e = karchive_get(&one, KSAVED_CLUSTER, &content, &g->written_ms);
    }
    const struct saved_cluster *c = content;
    if (c) {
        g->cluster_id = arena_copy(a->mem, c->cluster_id);
        g->topics = c->topics_n;
        g->written_ms = point ? point->time_ms : g->written_ms;
    } else {
        g->written_ms = -1;
    }
    arena_fini(&mem);
    return e == ERR_NOTFOUND || e == ERR_CORRUPT ? ERR_OK : e;
}

static int compare_ages(const void *a, const void *b)
{
    const struct restore_cluster_response_generation *x = a, *y = b;
    int order = (x->written_ms < y->written_ms) - (x->written_ms > y->written_ms);
    return order ? order : compare_ids(&x->id, &y->id);
}

enum err karchive_list(const struct karchive *a, struct restore_cluster_response *to)
{
    const char *folder = arena_fmt(a->mem, "%s" FOLDER, a->prefix);
    to->generations = kmsg_make(a->mem, &kmsg_restore_cluster_response_generation, GENERATIONS_MAX);
    to->generations_n = 0;
    enum err e =
        kbucket_list(a->call, folder, add_generation, &(struct listing){strlen(folder), to});
    struct kpoint_listing all = {0};
    e = e ? e : kpoint_list(a->call, a->prefix, KPOINT_POINTS, &all);
    for (size_t i = all.points_n; i-- > 0 && to->generations_n < GENERATIONS_MAX;) {
        if (!has_generation(to, &all.points[i].generation)) {
            to->generations[to->generations_n++].id = all.points[i].generation;
        }
    }
    for (int32_t i = 0; i < to->generations_n && !e; i++) {
        e = describe(a, &all, &to->generations[i]);
    }
    kpoint_listing_fini(&all);
    qsort(to->generations, (size_t)to->generations_n, sizeof(*to->generations), compare_ages);
    return e;
}

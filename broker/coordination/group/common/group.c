// SPDX-License-Identifier: Apache-2.0
//
// Makes and finds groups of all types, and has their texts for the log and for responses.
#include <stdio.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/common/group.h"

// ---- texts

enum { NAME_MAX_BYTES = 256 }; // in the log; names can have 32 KB

void kgroup_log(struct kgroup_coord *c, const struct kgroup *g, enum log_level level,
                const char *fmt, ...)
{
    struct slice id = g->id.name;
    const char *prefix = arena_fmt(
        &c->frame.mem, "group %.*s: ", (int)(id.n < NAME_MAX_BYTES ? id.n : NAME_MAX_BYTES), id.p);
    va_list ap;
    va_start(ap, fmt);
    kframe_log_about(&c->frame, level, g->id.hash, prefix, fmt, ap);
    va_end(ap);
}

// Java prints an address with a slash before it.
struct slice kgroup_client_host(struct kgroup_coord *c, const struct kcoord_request *r)
{
    return slice_str(arena_fmt(&c->frame.mem, "/%.*s", SLICE_ARG(r->client_host)));
}

struct slice kgroup_message(struct kgroup_coord *c, const char *fmt, va_list ap)
{
    char text[1024];
    vsnprintf(text, sizeof(text), fmt, ap);
    return arena_copy(&c->frame.mem, slice_str(text));
}

struct slice kgroup_not_found(struct kgroup_coord *c, struct slice id, enum kgroup_type wanted)
{
    struct arena *mem = &c->frame.mem;
    struct slice shown = kmsg_shorten(id);
    return slice_str(kgroup_find(c, id)
                         ? arena_fmt(mem, "Group %.*s is not a %s group.", SLICE_ARG(shown),
                                     c->types[wanted]->name)
                         : arena_fmt(mem, "Group %.*s not found.", SLICE_ARG(shown)));
}

// ---- groups

struct kgroup_config kgroup_config(const struct kgroup_coord *c, struct slice group_id)
{
    return c->set.view.config(c->set.view.of, group_id);
}

struct kgroup *kgroup_find(const struct kgroup_coord *c, struct slice group_id)
{
    return (struct kgroup *)knames_get(&c->groups, group_id);
}

int16_t kgroup_status(const struct kgroup_coord *c, struct slice group_id, bool may_be_empty)
{
    if (!group_id.p || (!group_id.n && !may_be_empty)) {
        return KERR_INVALID_GROUP_ID;
    }
    return kframe_status(&c->frame, group_id);
}

void kgroup_table_put(struct kgroup_coord *c, struct knames *t, struct kname *x)
{
    if (!t->slots) {
        knames_init(t, rng_next(&c->rng));
    }
    knames_put(t, x);
}

void kgroup_list_key(struct buf *keys, struct slice key)
{
    buf_put_i32(keys, (int32_t)key.n);
    buf_put_slice(keys, key);
}

struct kgroup *kgroup_make(struct kgroup_coord *c, struct slice id)
{
    struct kgroup *g = mem_zalloc(sizeof(*g));
    g->id.name = ktext_keep(id);
    g->coord = c;
    kmemory_count_group(g, true);
    g->since_ms = c->frame.wall.ms;
    g->timer.kind = KGROUP_TIMER_GROUP;
    TAILQ_INIT(&g->members);
    TAILQ_INIT(&g->writes);
    g->part = &c->parts[kframe_partition(&c->frame, id)];
    TAILQ_INSERT_TAIL(&g->part->groups, g, link);
    knames_put(&c->groups, &g->id);
    kgroup_touch(c, g);
    return g;
}

// A group moves to another partition when the topic gets more of them.
struct kgroup *kgroup_of_record(struct kgroup_coord *c, int32_t partition, struct slice id)
{
    if (!kframe_belongs(&c->frame, partition, id)) {
        return NULL;
    }
    struct kgroup *g = kgroup_find(c, id);
    return g ? g : kgroup_make(c, id);
}

void kgroup_touch(struct kgroup_coord *c, struct kgroup *g)
{
    if (!g->touched) {
        mem_grow((void **)&c->touched, &c->touched_cap, c->touched_n + 1, sizeof(*c->touched));
        c->touched[c->touched_n++] = g;
        g->touched = c->touched_n;
    }
}

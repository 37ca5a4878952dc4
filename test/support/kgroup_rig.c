// SPDX-License-Identifier: Apache-2.0
#include "test/support/kgroup_rig.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/wire/batch.h"

enum { DECODED_MAX = 8 << 20 };

// Through the codec and back, into memory of the arena.
static void *travel(struct arena *mem, struct kmsg_form form, const void *msg)
{
    struct buf b = {0};
    kmsg_encode(&b, form, msg);
    struct kin in = kin_of(arena_copy(mem, buf_slice(&b)));
    buf_fini(&b);
    void *out = arena_zalloc(mem, form.type->size);
    kmsg_decode(&in, form, DECODED_MAX, mem, out);
    must(!in.err);
    must(!kin_left(&in));
    return out;
}

static void on_answer(struct kgroup_rig *r, const struct kcoord_request *q, const void *msg)
{
    struct kask *a = r->asks;
    while (a && a->request != q) {
        a = a->next;
    }
    must(a); // one answer for each request
    a->answer = travel(&a->mem, kapi_response_form(kapi_find(a->key), a->version), msg);
    a->request = NULL;
    arena_fini(&a->asked);
    r->asks_open--;
}

static void append(struct kgroup_rig *r, struct kgroup_rig_write *w)
{
    if (w->appended) {
        return;
    }
    w->appended = true;
    struct slice in = buf_slice(&w->batch);
    struct kbatch b;
    must(!kbatch_next(&in, &b));
    must(kbatch_crc_is_valid(&b));
    must(!in.n);
    kbatch_assign_offset(w->batch.p, r->ends[w->partition], 0);
    r->ends[w->partition] += b.last_delta + 1;
    buf_put_slice(&r->logs[w->partition], buf_slice(&w->batch));
}

void kgroup_rig_append(struct kgroup_rig *r)
{
    must(r->writes_n);
    append(r, &r->writes[0]);
}

void kgroup_rig_written(struct kgroup_rig *r, int16_t error)
{
    must(r->writes_n);
    struct kgroup_rig_write w = r->writes[0];
    memmove(r->writes, r->writes + 1, --r->writes_n * sizeof(w));
    if (!error) {
        append(r, &w);
    }
    buf_fini(&w.batch);
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_WRITTEN, .write = w.id, .error = error});
}

static void on_action(struct kgroup_rig *r, struct kaction *a)
{
    switch (a->type) {
    case KACTION_RESPOND:
        on_answer(r, a->respond.request, a->respond.msg);
        break;
    case KACTION_WRITE:
        mem_grow((void **)&r->writes, &r->writes_cap, r->writes_n + 1, sizeof(*r->writes));
        r->writes[r->writes_n++] =
            (struct kgroup_rig_write){a->write.id, a->write.partition, a->write.batch, false};
        a->write.batch = (struct buf){0};
        break;
    case KACTION_LOG:
        r->says++;
        snprintf(r->said, sizeof(r->said), "%s", a->log.text);
        break;
    case KACTION_SHARE_STATE:
        r->on_share_state(r, a);
        break;
    case KACTION_RELOAD:
        r->must_reload[a->reload.partition] = true;
        break;
    default:
        must(false);
    }
}

struct kgroup_settings kgroup_settings_default(void)
{
    return (struct kgroup_settings){
        .session_min_ms = 6000,
        .session_max_ms = 30 * 60 * 1000,
        .initial_delay_ms = 3000,
        .members_max = INT32_MAX,
        .metadata_max = 4096,
        .retention_ms = (int64_t)7 * 24 * 60 * 60 * 1000,
        .retention_check_ms = 10 * 60 * 1000,
        .share_repair_ms = 30000,
        .pattern_refresh_ms = 10 * 60 * 1000,
    };
}

void kgroup_rig_step(struct kgroup_rig *r, struct kcoord_event ev)
{
    ev.now = r->now;
    ev.wall = r->wall;
    struct kcoord_out out;
    kgroup_step(r->c, &ev, &out);
    r->last = out;
    for (size_t i = 0; i < out.n; i++) {
        on_action(r, &out.actions[i]);
    }
    kgroup_check(r->c);
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        if (r->must_reload[i]) {
            r->must_reload[i] = false;
            r->reloads++;
            kgroup_rig_load(r, i);
        }
    }
    while (!r->hold_writes && r->writes_n) {
        kgroup_rig_written(r, r->write_error);
    }
}

void kgroup_rig_load(struct kgroup_rig *r, int32_t partition)
{
    for (size_t i = 0; i < r->writes_n; i++) {
        if (r->writes[i].partition == partition) {
            append(r, &r->writes[i]);
        }
    }
    kgroup_rig_step(
        r, (struct kcoord_event){KCOORD_LOAD, .partition = partition, .partitions = r->parts});
    // In two parts, if there are two batches.
    struct slice all = buf_slice(&r->logs[partition]), rest = all;
    struct kbatch b;
    size_t first = !kbatch_next(&rest, &b) ? b.bytes.n : 0;
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_RECORDS, .partition = partition,
                                             .batches = slice_head(all, first)});
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_RECORDS, .partition = partition,
                                             .batches = slice_skip(all, first)});
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_LOADED, .partition = partition});
    r->loaded[partition] = true;
}

void kgroup_rig_unload(struct kgroup_rig *r, int32_t partition)
{
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_UNLOAD, .partition = partition});
    r->loaded[partition] = false;
}

void kgroup_rig_reload(struct kgroup_rig *r)
{
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        kgroup_rig_unload(r, i);
    }
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        kgroup_rig_load(r, i);
    }
}

void kgroup_rig_topic(struct kgroup_rig *r, const char *name, uint8_t id, int32_t partitions)
{
    kgroup_rig_step(r, (struct kcoord_event){partitions ? KCOORD_TOPIC : KCOORD_TOPIC_GONE,
                                             .topic = slice_str(name), .topic_id = {{id}},
                                             .partitions = partitions});
}

static struct kgroup_config config_of(const void *of, struct slice group_id)
{
    (void)group_id;
    return ((const struct kgroup_rig *)of)->config;
}

static size_t batch_max_of(const void *of, int32_t partition)
{
    (void)partition;
    return ((const struct kgroup_rig *)of)->batch_max;
}

static bool may_describe(const void *of, const char *user, struct slice user_groups,
                         const char *host, struct slice topic)
{
    const char *hidden = ((const struct kgroup_rig *)of)->hidden;
    must(strcmp(user, "alice") == 0);
    must(slice_eq_str(user_groups, "staff\n"));
    must(strcmp(host, "192.0.2.7") == 0);
    return !hidden || topic.n < strlen(hidden) || memcmp(topic.p, hidden, strlen(hidden)) != 0;
}

void kgroup_rig_open(struct kgroup_rig *r, const struct kgroup_settings *set)
{
    *r = (struct kgroup_rig){
        .now = {1000000000}, .wall = {1700000000000}, .parts = KGROUP_RIG_PARTS};
    r->set = set ? *set : kgroup_settings_default();
    r->set.view = (struct kgroup_view){r, &r->features, config_of, batch_max_of, may_describe};
    r->features.levels[KFEATURE_GROUP] = r->features.levels[KFEATURE_STREAMS] = 1;
    r->config = (struct kgroup_config){.consumer = {45000, 5000, 1000, INT32_MAX},
                                       .share = {45000, 5000, 1000, 200},
                                       .streams = {45000, 5000, 1000, INT32_MAX},
                                       .has_consumer_protocol = true,
                                       .has_streams_protocol = true,
                                       .assignors = 1 << KGROUP_UNIFORM | 1 << KGROUP_RANGE};
    r->batch_max = 1048588;
    r->c = kgroup_new(&r->set);
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        kgroup_rig_load(r, i);
    }
}

static void free_ask(struct kask *a)
{
    arena_fini(&a->asked);
    arena_fini(&a->mem);
    mem_free(a);
}

void kgroup_rig_drop(struct kgroup_rig *r, struct kask **a)
{
    must((*a)->answer);
    struct kask **at = &r->asks;
    while (*at != *a) {
        at = &(*at)->next;
    }
    *at = (*a)->next;
    free_ask(*a);
    *a = NULL;
}

void kgroup_rig_close(struct kgroup_rig *r)
{
    kgroup_free(&r->c);
    for (struct kask *a = r->asks, *next; a; a = next) {
        next = a->next;
        free_ask(a);
    }
    for (size_t i = 0; i < r->writes_n; i++) {
        buf_fini(&r->writes[i].batch);
    }
    mem_free(r->writes);
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        buf_fini(&r->logs[i]);
    }
}

void kgroup_rig_pass(struct kgroup_rig *r, int64_t ms)
{
    struct mono end = mono_add_ms(r->now, ms);
    while (r->last.needs_tick && r->last.deadline.ns <= end.ns) {
        struct mono at = r->last.deadline;
        if (at.ns > r->now.ns) {
            r->wall.ms += mono_diff_ms(at, r->now);
            r->now = at;
        }
        kgroup_rig_step(r, (struct kcoord_event){.type = KCOORD_TICK});
    }
    r->wall.ms += mono_diff_ms(end, r->now);
    r->now = end;
}

// The broker's handlers give the topics their names if a request has only their ids.
static void name_topics(const struct kcoord_request *r, const void *original)
{
    enum { VERSION_TOPIC_IDS = 10 };
    if (r->key == KAPI_offset_commit && r->version >= VERSION_TOPIC_IDS) {
        const struct offset_commit_request *to = r->msg, *from = original;
        for (int32_t i = 0; i < to->topics_n; i++) {
            to->topics[i].name = from->topics[i].name;
        }
    } else if (r->key == KAPI_offset_fetch && r->version >= VERSION_TOPIC_IDS) {
        const struct offset_fetch_request *to = r->msg, *from = original;
        for (int32_t i = 0; i < to->groups_n; i++) {
            for (int32_t k = 0; k < to->groups[i].topics_n; k++) {
                to->groups[i].topics[k].name = from->groups[i].topics[k].name;
            }
        }
    }
}

struct kask *kgroup_rig_ask(struct kgroup_rig *r, int16_t key, int16_t version, const void *msg,
                            const int16_t *refused)
{
    struct kask *a = mem_zalloc(sizeof(*a));
    *a = (struct kask){.next = r->asks, .key = key, .version = version, .at = r->now};
    r->asks = a;
    r->asks_open++;
    a->request = arena_alloc(&a->asked, sizeof(*a->request));
    *a->request = (struct kcoord_request){
        .key = key,
        .version = version,
        .client_id = arena_copy(&a->asked, SLICE_LIT("app")),
        .client_host = arena_copy(&a->asked, SLICE_LIT("192.0.2.7")),
        .user = "alice",
        .user_groups = SLICE_LIT("staff\n"),
        .msg = travel(&a->asked, kapi_request_form(kapi_find(key), version), msg),
        .refused = refused,
        .in_txn = r->in_txn,
        .producer_id = r->producer_id};
    name_topics(a->request, msg);
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_REQUEST, .request = a->request});
    return a;
}

void kgroup_rig_gone(struct kgroup_rig *r, struct kask *a)
{
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_GONE, .request = a->request});
}

// SPDX-License-Identifier: Apache-2.0
//
// Calls that go to several nodes.
//
// All requests for leaders have the same shape, and so have their responses: the first list has the
// topics, a topic's first string is its name and its first list has the partitions, and a
// partition's first int32 is its index. So one piece of code splits and joins them with the tables
// of the codec. It works in rounds, each of which sends the partitions that are still open.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/outbound/client/parts.h"

// ---- all nodes

struct everyone {
    struct ktask task; // first
    struct kcalls *calls;
    struct kcall *lookup;
};

static void discard(struct ktask *t)
{
    mem_free(t);
}

static void on_nodes(struct ktask *t)
{
    struct everyone *e = (struct everyone *)t;
    struct kcalls *all = e->calls;
    const struct kmap *m = &t->client->map;
    struct ktask *user = t->parent;
    struct kfailure f = e->lookup->failure;
    if (!f.code && !m->nodes_n) {
        f = (struct kfailure){KERR_BROKER_NOT_AVAILABLE, "the cluster lists no broker"};
    }
    all->like.failure =
        (struct kfailure){f.code, f.code ? arena_fmt(&user->mem, "%s", f.text) : NULL};
    all->n = f.code ? 0 : (int32_t)m->nodes_n;
    all->v = arena_alloc(&user->mem, (size_t)all->n * sizeof(struct kcall *));
    for (int32_t i = 0; i < all->n; i++) {
        all->v[i] = ktask_send(user, kto_node(m->nodes[i].id), all->like.key, all->like.request);
        all->v[i]->node = m->nodes[i].id;
        kcall_copy_options(all->v[i], &all->like);
    }
}

static void ask_for_nodes(struct ktask *t)
{
    struct everyone *e = (struct everyone *)t;
    e->lookup = ktask_send(t, kto_any(), KAPI_metadata, kcall_metadata(t, 0));
    ktask_then(t, on_nodes);
}

struct kcalls *ktask_send_to_all(struct ktask *t, int16_t key, const void *request)
{
    struct everyone *e = mem_zalloc(sizeof(*e));
    e->calls = arena_zalloc(&t->mem, sizeof(*e->calls));
    kcall_init(&e->calls->like, t, kto_node(-1), key, request);
    ktask_init_child(&e->task, t);
    e->task.discard = discard;
    ktask_then(&e->task, ask_for_nodes);
    return e->calls;
}

// ---- the shape of messages for leaders

struct shape {
    const struct kmsg_field *topics, *name, *partitions;
    uint32_t index_at;
};

static const struct kmsg_field *first_field(const struct kmsg_struct *type, bool is_list,
                                            enum kmsg_kind kind)
{
    const struct kmsg_field *f = type->fields();
    while (f->name && (f->many != is_list || (!is_list && f->kind != kind))) {
        f++;
    }
    must(f->name);
    return f;
}

static struct shape shape_of(const struct kmsg_struct *type)
{
    struct shape s = {.topics = first_field(type, true, KMSG_STRUCT)};
    s.name = first_field(s.topics->type, false, KMSG_STR);
    s.partitions = first_field(s.topics->type, true, KMSG_STRUCT);
    if (s.partitions->kind == KMSG_STRUCT) { // DescribeProducers has bare indexes
        s.index_at = first_field(s.partitions->type, false, KMSG_I32)->at;
    }
    return s;
}

static uint8_t *element(const void *msg, const struct kmsg_field *list, int32_t i)
{
    return (uint8_t *)kmsg_array(msg, list)->v + (size_t)i * kmsg_element_size(list);
}

static void *field(const void *msg, uint32_t at)
{
    return (void *)((uintptr_t)msg + at);
}

static struct kto leader_of(const struct shape *s, const void *topic, const void *partition)
{
    return kto_leader(*(struct slice *)field(topic, s->name->at),
                      *(int32_t *)field(partition, s->index_at));
}

static void set_list(void *msg, const struct kmsg_field *list, void *v, int32_t n)
{
    kmsg_array(msg, list)->v = v;
    kmsg_array(msg, list)->n = n;
}

// ---- the leaders of many partitions

struct slot {
    struct kto to;
    const uint8_t *topic, *asked; // in the request
    uint8_t *answer;              // in the joined response
    struct kcall *part;           // of this round; NULL: it is not sent, or has its answer
    int32_t node;
    struct kfailure failure; // without a text, `miss` explains it
    struct kmap_miss miss;
    bool is_open;
};

struct spread {
    struct ktask task; // first
    struct kcall *call;
    struct kpatience patience;
    struct shape asked, answered;
    uint32_t code_at;
    void *response;
    struct slot *slots, **by_name; // the first in the order of the request
    size_t n;
    struct kcall *lookup, **parts;
    size_t parts_n;
};

static int compare_to(struct kto a, struct kto b)
{
    int c = kname_compare(a.name, b.name);
    return c ? c : (a.number > b.number) - (a.number < b.number);
}

static int compare_names(const void *a, const void *b)
{
    return compare_to((*(struct slot *const *)a)->to, (*(struct slot *const *)b)->to);
}

static int compare_nodes(const void *a, const void *b)
{
    const struct slot *x = *(struct slot *const *)a, *y = *(struct slot *const *)b;
    return x->node != y->node ? (x->node > y->node) - (x->node < y->node) : (x > y) - (x < y);
}

// The index in by_name of the first slot that is not smaller.
static size_t find_slot(const struct spread *s, struct kto to)
{
    size_t lo = 0, hi = s->n;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (compare_to(s->by_name[mid]->to, to) < 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

static void fail_slot(struct slot *slot, struct kfailure f, bool stays_open)
{
    slot->failure = f;
    slot->is_open = stays_open;
    slot->part = NULL;
}

static void miss_slot(struct slot *slot, struct kmap_miss miss)
{
    slot->miss = miss;
    fail_slot(slot, (struct kfailure){.code = miss.code}, kcall_has_moved(KTO_LEADER, miss.code));
}

static void finish(struct spread *s)
{
    struct kcall *c = s->call;
    c->failure = (struct kfailure){0};
    c->response = s->response;
    for (struct slot *slot = s->slots; slot < s->slots + s->n; slot++) {
        if (slot->failure.code) {
            *(int16_t *)field(slot->answer, s->code_at) = slot->failure.code;
        }
        if (slot->failure.code && !c->failure.code) {
            c->failure.code = slot->failure.code;
            c->failure.text = slot->failure.text ? arena_fmt(c->mem, "%s", slot->failure.text)
                                                 : kmap_miss_text(slot->miss, slot->to, c->mem);
        }
    }
}

static void take_partition(struct spread *s, const struct kcall *part, struct kto to,
                           const void *answer)
{
    int16_t code = *(int16_t *)field(answer, s->code_at);
    for (size_t i = find_slot(s, to); i < s->n && compare_to(s->by_name[i]->to, to) == 0; i++) {
        struct slot *slot = s->by_name[i];
        if (slot->part != part) {
            continue;
        }
        memcpy(slot->answer, answer, s->answered.partitions->type->size);
        if (kcall_has_moved(KTO_LEADER, code)) {
            kmap_forget(s->task.client, to);
            miss_slot(slot, (struct kmap_miss){code, KMISS_LEADER});
        } else {
            fail_slot(slot, (struct kfailure){0}, false);
        }
    }
}

static void take_part(struct spread *s, struct kcall *part)
{
    const struct shape *shape = &s->answered;
    s->call->version = part->version;
    s->call->node = part->node;
    for (int32_t i = 0; i < kmsg_array(part->response, shape->topics)->n; i++) {
        const uint8_t *topic = element(part->response, shape->topics, i);
        for (int32_t j = 0; j < kmsg_array(topic, shape->partitions)->n; j++) {
            const uint8_t *answer = element(topic, shape->partitions, j);
            take_partition(s, part, leader_of(shape, topic, answer), answer);
        }
    }
    const struct kmsg_field *f = kmsg_field(kapi_find(part->key)->response, "error_code");
    int16_t code = f ? *(int16_t *)field(part->response, f->at) : 0;
    part->failure.code = code ? code : KERR_UNKNOWN_SERVER_ERROR; // for the slots that are left
    part->failure.text = arena_fmt(&s->task.mem, "broker %d has not answered for a partition (%s)",
                                   part->node, kerr_name(part->failure.code));
    part->may_retry = false;
}

static void begin_round(struct ktask *t);

static void on_parts(struct ktask *t)
{
    struct spread *s = (struct spread *)t;
    for (size_t i = 0; i < s->parts_n; i++) {
        if (s->parts[i]->response) {
            take_part(s, s->parts[i]);
        }
    }
    int16_t code = 0; // of an open slot; an unknown topic has the least patience
    for (struct slot *slot = s->slots; slot < s->slots + s->n; slot++) {
        if (slot->part) {
            kmap_forget(t->client, slot->to);
            fail_slot(slot, slot->part->failure, slot->part->may_retry);
        }
        if (slot->is_open && (!code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION)) {
            code = slot->failure.code;
        }
    }
    if (!code || !kcall_retry(s->call, &s->patience, code, t, begin_round)) {
        finish(s);
    }
}

// Sends a copy of the request that has only these slots.
static void send_part(struct spread *s, struct slot **v, size_t n)
{
    struct arena *mem = &s->task.mem;
    const struct shape *shape = &s->asked;
    size_t size = kapi_find(s->call->key)->request->size, topics_n = 0;
    size_t topic_size = shape->topics->type->size, each = kmsg_element_size(shape->partitions);
    void *q = memcpy(arena_alloc(mem, size), s->call->request, size);
    uint8_t *topics = arena_alloc(mem, n * topic_size), *partitions = arena_alloc(mem, n * each);
    struct kcall *part = ktask_send(&s->task, kto_node(v[0]->node), s->call->key, q);
    uint8_t *topic = NULL;
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || v[i]->topic != v[i - 1]->topic) {
            topic = memcpy(topics + topics_n++ * topic_size, v[i]->topic, topic_size);
            set_list(topic, shape->partitions, partitions + i * each, 0);
        }
        memcpy(partitions + i * each, v[i]->asked, each);
        kmsg_array(topic, shape->partitions)->n++;
        v[i]->part = part;
    }
    set_list(q, shape->topics, topics, (int32_t)topics_n);
    kcall_copy_options(part, s->call);
    part->timeout_ms = kcall_left_ms(s->call, &s->patience);
    part->retry_ms = 0;
    part->mem = s->call->mem;
    s->parts[s->parts_n++] = part;
}

static void send_parts(struct spread *s)
{
    struct slot **v = mem_alloc((s->n + 1) * sizeof(struct slot *));
    size_t n = 0;
    for (struct slot *slot = s->slots; slot < s->slots + s->n; slot++) {
        const struct kmap_node *node = slot->is_open ? kmap_find(s->task.client, slot->to) : NULL;
        if (node) {
            slot->node = node->id;
            v[n++] = slot;
        }
    }
    qsort(v, n, sizeof(struct slot *), compare_nodes);
    s->parts = arena_alloc(&s->task.mem, s->task.client->map.nodes_n * sizeof(struct kcall *));
    s->parts_n = 0;
    for (size_t first = 0, i = 1; i <= n; i++) {
        if (i == n || v[i]->node != v[first]->node) {
            send_part(s, v + first, i - first);
            first = i;
        }
    }
    mem_free(v);
    ktask_then(&s->task, on_parts);
}

static bool is_lost(const struct spread *s, const struct slot *slot)
{
    return slot->is_open && !kmap_find(s->task.client, slot->to);
}

static void explain_slot(struct spread *s, struct slot *slot, int16_t topic_code)
{
    if (is_lost(s, slot)) {
        miss_slot(slot, kmap_miss_of(s->task.client, slot->to, topic_code));
    }
}

static void on_leaders(struct ktask *t)
{
    struct spread *s = (struct spread *)t;
    const struct metadata_response *r = s->lookup->response;
    for (struct slot *slot = s->slots; slot < s->slots + s->n; slot++) {
        if (r) {
            explain_slot(s, slot, 0);
        } else if (is_lost(s, slot)) {
            bool knows_more =
                slot->failure.code && s->lookup->failure.code == KERR_REQUEST_TIMED_OUT;
            fail_slot(slot, knows_more ? slot->failure : s->lookup->failure, false);
        }
    }
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct metadata_response_topic *topic = &r->topics[i];
        size_t j = topic->error_code ? find_slot(s, kto_leader(topic->name, INT32_MIN)) : s->n;
        for (; j < s->n && kname_compare(s->by_name[j]->to.name, topic->name) == 0; j++) {
            explain_slot(s, s->by_name[j], topic->error_code);
        }
    }
    send_parts(s);
}

static void begin_round(struct ktask *t)
{
    struct spread *s = (struct spread *)t;
    struct metadata_request *q = NULL;
    for (size_t i = 0; i < s->n; i++) {
        const struct slot *slot = s->by_name[i];
        if (!is_lost(s, slot)) {
            continue;
        }
        if (!q) {
            q = kcall_metadata(t, kmsg_array(s->call->request, s->asked.topics)->n);
            q->topics_n = 0;
        }
        if (!q->topics_n || kname_compare(q->topics[q->topics_n - 1].name, slot->to.name) != 0) {
            q->topics[q->topics_n++].name = slot->to.name;
        }
    }
    if (q) {
        s->lookup = kcall_look_up(s->call, &s->patience, t, KAPI_metadata, q);
        ktask_then(t, on_leaders);
    } else {
        send_parts(s);
    }
}

static void add_topic(struct spread *s, const uint8_t *asked, uint8_t *answered)
{
    int32_t n = kmsg_array(asked, s->asked.partitions)->n;
    const struct kmsg_field *list = s->answered.partitions;
    memcpy(answered + s->answered.name->at, asked + s->asked.name->at, sizeof(struct slice));
    set_list(answered, list, kmsg_make(s->call->mem, list->type, n), n);
    for (int32_t i = 0; i < n; i++) {
        struct slot *slot = s->by_name[s->n] = &s->slots[s->n];
        *slot = (struct slot){.topic = asked,
                              .asked = element(asked, s->asked.partitions, i),
                              .answer = element(answered, list, i),
                              .is_open = true};
        slot->to = leader_of(&s->asked, asked, slot->asked);
        *(int32_t *)field(slot->answer, s->answered.index_at) = slot->to.number;
        s->n++;
    }
}

static void begin(struct ktask *t)
{
    struct spread *s = (struct spread *)t;
    const struct kcall *c = s->call;
    const struct kapi *api = kapi_find(c->key);
    s->patience.began = t->client->loop->env->now;
    s->asked = shape_of(api->request);
    s->answered = shape_of(api->response);
    s->code_at = kmsg_field(s->answered.partitions->type, "error_code")->at;
    int32_t topics_n = kmsg_array(c->request, s->asked.topics)->n;
    size_t n = 0;
    for (int32_t i = 0; i < topics_n; i++) {
        n += (size_t)kmsg_array(element(c->request, s->asked.topics, i), s->asked.partitions)->n;
    }
    s->slots = arena_alloc(&t->mem, n * sizeof(*s->slots));
    s->by_name = arena_alloc(&t->mem, n * sizeof(struct slot *));
    s->response = kmsg_make(c->mem, api->response, 1);
    const struct kmsg_field *list = s->answered.topics;
    set_list(s->response, list, kmsg_make(c->mem, list->type, topics_n), topics_n);
    for (int32_t i = 0; i < topics_n; i++) {
        add_topic(s, element(c->request, s->asked.topics, i), element(s->response, list, i));
    }
    qsort(s->by_name, n, sizeof(struct slot *), compare_names);
    begin_round(t);
}

struct kcall *ktask_send_to_leaders(struct ktask *t, int16_t key, const void *request)
{
    struct spread *s = mem_zalloc(sizeof(*s));
    s->call = arena_alloc(&t->mem, sizeof(*s->call));
    kcall_init(s->call, t, kto_any(), key, request);
    ktask_init_child(&s->task, t);
    s->task.discard = discard;
    ktask_then(&s->task, begin);
    return s->call;
}

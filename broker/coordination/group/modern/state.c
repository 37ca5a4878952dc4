// SPDX-License-Identifier: Apache-2.0
//
// The state of a group, as its records set it. Compaction leaves the last
// record of each key in any order, so no function here expects another record to have come first.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/modern/modern.h"

struct kmodern_member *kmodern_find(const struct kgroup *g, struct slice id)
{
    return g && g->modern ? kgroup_table_get(&g->modern->ids, id) : NULL;
}

struct kmodern_member *kmodern_find_instance(const struct kgroup *g, struct slice instance)
{
    bool may_exist = g && g->modern && instance.p;
    uint8_t *x = may_exist ? kgroup_table_get(&g->modern->instances, instance) : NULL;
    return x ? (void *)(x - offsetof(struct kmodern_member, instance)) : NULL;
}

struct kpattern *kmodern_find_pattern(const struct kgroup *g, struct slice text)
{
    return g && g->modern ? kgroup_table_get(&g->modern->pattern_texts, text) : NULL;
}

const char *kmodern_state_name(const struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    if (!s->members_n || !kmodern_ops(g)->is_exclusive) {
        return s->members_n ? "Stable" : "Empty";
    }
    if (s->epoch != s->assignment_epoch) {
        return "Assigning";
    }
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        if (!kmodern_is_reconciled(m)) {
            return "Reconciling";
        }
    }
    return "Stable";
}

const char *kgroup_assignor_name(enum kgroup_assignor assignor)
{
    return assignor == KGROUP_RANGE ? "range" : "uniform";
}

enum kgroup_assignor kmodern_assignor(const struct kgroup *g)
{
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    enum kgroup_assignor best = config.default_assignor;
    for (unsigned i = 0; g->modern && i < KGROUP_ASSIGNORS; i++) {
        if (config.assignors & 1U << i && g->modern->votes[i] > g->modern->votes[best]) {
            best = (enum kgroup_assignor)i;
        }
    }
    return best;
}

// ---- patterns

static struct kpattern *make_pattern(struct kgroup *g, struct slice text)
{
    struct kpattern *p = kmodern_find_pattern(g, text);
    if (!p) {
        p = mem_zalloc(sizeof(*p));
        p->group = g;
        p->text.name = ktext_keep(text);
        kgroup_table_put(g->coord, &g->modern->pattern_texts, &p->text);
        TAILQ_INSERT_TAIL(&g->modern->patterns, p, link);
        kmemory_count_pattern(p, true);
    }
    return p;
}

static void drop_pattern_if_unused(struct kpattern *p)
{
    if (!p->subscriptions && !p->has_record) {
        kpattern_stop(p);
        kmemory_count_pattern(p, false);
        knames_del(&p->group->modern->pattern_texts, &p->text);
        TAILQ_REMOVE(&p->group->modern->patterns, p, link);
        ktext_drop(&p->text.name);
        mem_free(p);
    }
}

void kmodern_set_pattern(struct kgroup *g, struct slice text,
                         const struct consumer_group_regular_expression_value *v)
{
    struct kpattern *p = make_pattern(g, text);
    struct kcatalog_list old = p->topics;
    p->topics = v ? kcatalog_list_new(&g->coord->catalog, v->topics, v->topics_n)
                  : (struct kcatalog_list){0};
    kcatalog_list_free(&g->coord->catalog, &old);
    p->has_record = v != NULL;
    g->modern->topics_seen = 0;
    kmemory_count_pattern(p, true);
    drop_pattern_if_unused(p);
}

// ---- subscriptions

// The key of a subscription is the addresses of its topics and of its pattern.
static struct kmodern_subscription *subscribe(struct kgroup *g, const struct kmodern_metadata *v)
{
    struct kcatalog_list names = kcatalog_list_new(&g->coord->catalog, v->subscribed_topic_names,
                                                   v->subscribed_topic_names_n);
    struct slice text = v->subscribed_topic_regex;
    struct kpattern *pattern = text.n ? make_pattern(g, text) : NULL;
    names.of[names.n] = (void *)pattern; // the list has room for one more
    struct slice key = slice_of((const void *)names.of, ((size_t)names.n + 1) * sizeof(void *));
    struct kmodern_subscription *s = kgroup_table_get(&g->modern->subscription_keys, key);
    if (s) {
        kcatalog_list_free(&g->coord->catalog, &names);
        s->members++;
        return s;
    }
    s = mem_alloc(sizeof(*s));
    *s = (struct kmodern_subscription){
        .key.name = key, .members = 1, .names = names, .pattern = pattern};
    for (int32_t i = 0; i < names.n; i++) {
        s->text_bytes += names.of[i]->name.name.n;
    }
    if (pattern) {
        pattern->subscriptions++;
    }
    kgroup_table_put(g->coord, &g->modern->subscription_keys, &s->key);
    TAILQ_INSERT_TAIL(&g->modern->subscriptions, s, link);
    kmemory_count_subscription(g, s, true);
    g->modern->topics_seen = 0;
    return s;
}

static void unsubscribe(struct kgroup *g, struct kmodern_subscription *s)
{
    if (--s->members) {
        return;
    }
    kmemory_count_subscription(g, s, false);
    knames_del(&g->modern->subscription_keys, &s->key);
    TAILQ_REMOVE(&g->modern->subscriptions, s, link);
    kcatalog_list_free(&g->coord->catalog, &s->names);
    if (s->pattern) {
        s->pattern->subscriptions--;
        drop_pattern_if_unused(s->pattern);
    }
    mem_free(s);
    g->modern->topics_seen = 0;
}

// ---- owners

enum { OWNED_KEY_BYTES = offsetof(struct kmodern_partition, epoch) };

// While a compacted log is loaded, a partition can have several owners.
struct owned {
    struct kname key; // first
    uint8_t bytes[OWNED_KEY_BYTES];
    int32_t owners;
};

int32_t kmodern_owners(const struct kgroup *g, const struct kmodern_partition *p)
{
    const struct owned *o = kgroup_table_get(&g->modern->owned, slice_of(p, OWNED_KEY_BYTES));
    return o ? o->owners : 0;
}

static void count_owners(struct kgroup *g, struct kmodern_partitions s, int32_t by)
{
    for (int32_t i = 0; i < s.n; i++) {
        if (!kmodern_is_exclusive(g, &s.of[i])) {
            continue;
        }
        struct owned *o = kgroup_table_get(&g->modern->owned, slice_of(&s.of[i], OWNED_KEY_BYTES));
        if (!o) {
            o = mem_zalloc(sizeof(*o));
            o->key.name = slice_of(memcpy(o->bytes, &s.of[i], OWNED_KEY_BYTES), OWNED_KEY_BYTES);
            kgroup_table_put(g->coord, &g->modern->owned, &o->key);
        }
        o->owners += by;
        if (!o->owners) {
            knames_del(&g->modern->owned, &o->key);
            mem_free(o);
        }
    }
}

// ---- members

static struct kmodern_member *make_member(struct kgroup *g, struct slice id)
{
    struct kmodern_member *m = kmodern_find(g, id);
    if (!m) {
        m = mem_zalloc(sizeof(*m));
        m->group = g;
        m->id.name = ktext_keep(id);
        m->current.previous_epoch = -1;
        m->session.kind = KGROUP_TIMER_SESSION;
        m->deadline.kind = KGROUP_TIMER_DEADLINE;
        m->metadata.rebalance_timeout_ms = -1;
        m->subscription = subscribe(g, &m->metadata);
        kgroup_table_put(g->coord, &g->modern->ids, &m->id);
        TAILQ_INSERT_TAIL(&g->modern->members, m, link);
        g->modern->members_n++;
    }
    return m;
}

// Counts the member's memory, or frees the member if it has no record left.
static void settle(struct kmodern_member *m)
{
    struct kgroup *g = m->group;
    bool exists = m->has_metadata || m->has_target || m->has_current;
    kmemory_count_modern_member(m, exists);
    if (exists) {
        return;
    }
    ktimers_clear(&g->coord->frame.timers, &m->session);
    ktimers_clear(&g->coord->frame.timers, &m->deadline);
    unsubscribe(g, m->subscription);
    knames_del(&g->modern->ids, &m->id);
    TAILQ_REMOVE(&g->modern->members, m, link);
    g->modern->members_n--;
    ktext_drop(&m->id.name);
    mem_free(m);
}

static void count_metadata(struct kmodern_member *m, int32_t by)
{
    struct kmodern *s = m->group->modern;
    for (unsigned i = 0; i < KGROUP_ASSIGNORS; i++) {
        const char *name = kgroup_assignor_name((enum kgroup_assignor)i);
        s->votes[i] += slice_eq_str(m->metadata.server_assignor, name) ? by : 0;
    }
    s->classic_n += kmodern_is_classic(m) ? by : 0;
    ksupports_count(m->group->coord, &s->supports, m->protocols, m->protocols_n, by);
}

static void set_instance(struct kmodern_member *m, struct slice instance)
{
    struct kmodern *s = m->group->modern;
    if (m->instance.name.p) {
        knames_del(&s->instances, &m->instance);
    }
    m->instance.name = instance;
    if (instance.p) {
        kgroup_table_put(m->group->coord, &s->instances, &m->instance);
    }
}

static void set_texts(struct kmodern_metadata *to, const struct kmodern_metadata *from)
{
    ktext_set(&to->instance_id, from->instance_id);
    ktext_set(&to->rack_id, from->rack_id);
    ktext_set(&to->client_id, from->client_id);
    ktext_set(&to->client_host, from->client_host);
    ktext_set(&to->server_assignor, from->server_assignor);
}

void kmodern_set_metadata(struct kgroup *g, struct slice id, const struct kmodern_metadata *v)
{
    struct kmodern_member *m = make_member(g, id);
    m->has_metadata = v != NULL;
    const struct kmodern_metadata none = {.rebalance_timeout_ms = -1};
    v = v ? v : &none;
    count_metadata(m, -1);
    set_instance(m, SLICE_NULL);
    set_texts(&m->metadata, v);
    m->metadata.rebalance_timeout_ms = v->rebalance_timeout_ms;
    const struct kmodern_classic *classic = v->classic_member_metadata;
    mem_free(m->protocols);
    m->protocols_n = classic ? classic->supported_protocols_n : 0;
    m->protocols =
        m->protocols_n ? kprotocols_copy(classic->supported_protocols, m->protocols_n) : NULL;
    m->session_timeout_ms = classic ? classic->session_timeout_ms : 0;
    struct kmodern_member *former = kmodern_find_instance(g, v->instance_id);
    if (former) {
        set_instance(former, SLICE_NULL); // compaction has taken its tombstone
    }
    set_instance(m, m->metadata.instance_id);
    count_metadata(m, 1);
    struct kmodern_subscription *old = m->subscription;
    m->subscription = subscribe(g, v);
    unsubscribe(g, old);
    settle(m);
}

static void set_partitions(struct kmodern_partitions *to, struct kmodern_partitions from)
{
    size_t bytes = (size_t)from.n * sizeof(*from.of);
    mem_free(to->of);
    *to = (struct kmodern_partitions){bytes ? memcpy(mem_alloc(bytes), from.of, bytes) : NULL,
                                      from.n};
}

void kmodern_set_target(struct kgroup *g, struct slice id, const struct kmodern_partitions *v)
{
    struct kmodern_member *m = make_member(g, id);
    g->modern->targets_n += (v != NULL) - m->has_target;
    m->has_target = v != NULL;
    set_partitions(&m->target, v ? *v : (struct kmodern_partitions){0});
    settle(m);
}

void kmodern_set_current(struct kgroup *g, struct slice id, const struct kmodern_current *v)
{
    struct kmodern_member *m = make_member(g, id);
    m->has_current = v != NULL;
    const struct kmodern_current none = {.previous_epoch = -1};
    v = v ? v : &none;
    count_owners(g, v->assigned, 1);
    count_owners(g, v->revoking, 1);
    count_owners(g, m->current.assigned, -1);
    count_owners(g, m->current.revoking, -1);
    m->current.epoch = v->epoch;
    m->current.previous_epoch = v->previous_epoch;
    m->current.state = v->state;
    set_partitions(&m->current.assigned, v->assigned);
    set_partitions(&m->current.revoking, v->revoking);
    settle(m);
}

// ---- the group

void kmodern_make(struct kgroup *g, enum kgroup_type type)
{
    if (g->type == type) {
        return;
    }
    kmodern_drop(g);
    struct kmodern *s = g->modern = mem_alloc(sizeof(*s));
    g->type = type;
    *s = (struct kmodern){.epoch = 1, .assignment_epoch = 1};
    TAILQ_INIT(&s->members);
    TAILQ_INIT(&s->subscriptions);
    TAILQ_INIT(&s->patterns);
    if (kmodern_ops(g)->make) {
        kmodern_ops(g)->make(g);
    }
    kmemory_count_group(g, true);
}

void kmodern_drop_if_unrecorded(struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    if (!s->members_n && TAILQ_EMPTY(&s->patterns) && !s->has_epoch && !s->has_assignment_epoch &&
        !s->has_old_record) {
        kmodern_drop(g);
    }
}

void kmodern_drop(struct kgroup *g)
{
    struct kmodern *s = g->modern;
    if (!s) {
        return;
    }
    for (struct kmodern_member *m; (m = TAILQ_FIRST(&s->members));) {
        m->has_metadata = true; // so that only the last call frees it
        kmodern_set_current(g, m->id.name, NULL);
        kmodern_set_target(g, m->id.name, NULL);
        kmodern_ops(g)->apply(g, KMODERN_METADATA, m->id.name, NULL);
    }
    for (struct kpattern *p; (p = TAILQ_FIRST(&s->patterns));) {
        kmodern_set_pattern(g, p->text.name, NULL);
    }
    if (kmodern_ops(g)->drop) {
        kmodern_ops(g)->drop(g);
    }
    knames_fini(&s->ids);
    knames_fini(&s->instances);
    knames_fini(&s->subscription_keys);
    knames_fini(&s->pattern_texts);
    knames_fini(&s->owned);
    knames_fini(&s->supports.names);
    mem_free(s);
    g->type = KGROUP_CLASSIC;
    g->modern = NULL;
    kmemory_count_group(g, true);
    kgroup_touch(g->coord, g);
}

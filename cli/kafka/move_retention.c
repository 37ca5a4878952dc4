// SPDX-License-Identifier: Apache-2.0
//
// A topic without a retention of its own has that of each replica's broker. So a move to a broker
// with a shorter default deletes records, and once that broker leads, the followers delete them,
// too. This file finds such moves.
#include "base/slice_text.h"
#include "broker/base/common.h"
#include "broker/config/settings.h"
#include "cli/kafka/moves.h"

static const struct {
    enum kcommon_key key;
    const char *of_topic;
    int64_t policy; // the key has an effect only with this one; 0: always
} rows[] = {{KCOMMON_CLEANUP, "cleanup.policy", 0},
            {KCOMMON_RETENTION_MS, "retention.ms", KCLEANUP_DELETE},
            {KCOMMON_RETENTION_BYTES, "retention.bytes", KCLEANUP_DELETE},
            {KCOMMON_COMPACTION_LAG_MS, "min.compaction.lag.ms", KCLEANUP_COMPACT},
            {KCOMMON_TOMBSTONE_MS, "delete.retention.ms", KCLEANUP_COMPACT}};

enum { ROWS = sizeof(rows) / sizeof(*rows) };

static const struct {
    const char *key;
    int64_t ms;
} units[] = {{"log.retention.minutes", 60000}, {"log.retention.hours", 3600000}};

enum { UNITS = sizeof(units) / sizeof(*units) };

struct check {
    struct kmove_plan *p;
    struct kmanage_configs brokers, topics;
    struct kcommon_file *defaults; // for each of p->cluster.brokers; only the keys of `rows`
};

// ---- values

// KCOMMON_UNSET: the resource does not tell.
static int64_t value_of(const struct kmanage_config *c, const char *key, bool is_policy)
{
    const struct kmanage_setting *s =
        c ? kmanage_find(c->settings, c->settings_n, sizeof(*s), slice_str(key)) : NULL;
    if (!s || !s->value.p) {
        return KCOMMON_UNSET;
    }
    if (!is_policy) {
        return slice_has_prefix(s->value, SLICE_LIT("-"))
                   ? KCOMMON_NO_LIMIT
                   : slice_number_or(s->value, INT64_MAX, KCOMMON_UNSET);
    }
    int64_t policy = 0;
    for (struct slice rest = s->value; rest.n;) {
        struct slice word = ksetting_next_word(&rest, ',');
        policy |= slice_eq_str(word, "delete") ? KCLEANUP_DELETE : 0;
        policy |= slice_eq_str(word, "compact") ? KCLEANUP_COMPACT : 0;
    }
    return policy;
}

// Kafka has no value for log.retention.ms if a coarser unit sets it.
static struct kcommon_file defaults_of(const struct kmanage_config *broker)
{
    struct kcommon_file f = {0};
    for (size_t i = 0; i < ROWS; i++) {
        f.values[rows[i].key] =
            value_of(broker, kcommon_name(rows[i].key), rows[i].key == KCOMMON_CLEANUP);
    }
    int64_t *ms = &f.values[KCOMMON_RETENTION_MS];
    for (size_t i = 0; i < UNITS && *ms == KCOMMON_UNSET; i++) {
        int64_t n = value_of(broker, units[i].key, false);
        if (n != KCOMMON_UNSET) {
            *ms = n < KCOMMON_NO_LIMIT / units[i].ms ? n * units[i].ms : KCOMMON_NO_LIMIT;
        }
    }
    return f;
}

static int64_t default_at(const struct check *c, int32_t broker, enum kcommon_key key)
{
    const struct kmanage_broker *b = kmove_plan_broker(c->p, broker);
    return b ? c->defaults[b - c->p->cluster.brokers].values[key] : KCOMMON_UNSET;
}

// ---- reading

// A broker that does not answer, or may not be described, leaves its values unknown.
static int read_brokers(struct kshell *k, struct check *c)
{
    const struct kmanage_cluster *cluster = &c->p->cluster;
    struct ktask *t = &c->p->cluster.task;
    struct slice *names = KMANAGE_ARRAY(t, struct slice, cluster->brokers_n);
    c->brokers = (struct kmanage_configs){.kind = KMANAGE_CONFIG_BROKER,
                                          .names = names,
                                          .keys = KMANAGE_ARRAY(t, struct slice, ROWS + UNITS),
                                          .keys_n = ROWS + UNITS};
    for (size_t i = 0; i < ROWS + UNITS; i++) {
        c->brokers.keys[i] = slice_str(i < ROWS ? kcommon_name(rows[i].key) : units[i - ROWS].key);
    }
    for (int32_t i = 0; i < cluster->brokers_n; i++) {
        if (cluster->brokers[i].state == KMANAGE_UP) {
            names[c->brokers.names_n++] =
                slice_str(arena_fmt(&t->mem, "%d", cluster->brokers[i].id));
        }
    }
    kmanage_configs_begin(kshell_task(k, &c->brokers.task));
    int code = kshell_wait(k, &c->brokers.task);
    c->defaults = KMANAGE_ARRAY(t, struct kcommon_file, cluster->brokers_n);
    for (int32_t i = 0; i < cluster->brokers_n && code == CLI_OK; i++) {
        struct slice name = slice_str(arena_fmt(&t->mem, "%d", cluster->brokers[i].id));
        c->defaults[i] = defaults_of(kmanage_find(c->brokers.resources, c->brokers.resources_n,
                                                  sizeof(*c->brokers.resources), name));
    }
    return code;
}

static bool do_brokers_differ(const struct check *c)
{
    for (size_t i = 0; i < ROWS; i++) {
        int64_t first = KCOMMON_UNSET;
        for (int32_t b = 0; b < c->p->cluster.brokers_n; b++) {
            int64_t value = c->defaults[b].values[rows[i].key];
            first = first == KCOMMON_UNSET ? value : first;
            if (value != KCOMMON_UNSET && value != first) {
                return true;
            }
        }
    }
    return false;
}

static int read_topics(struct kshell *k, struct check *c)
{
    struct ktask *t = &c->p->cluster.task;
    struct slice *names = KMANAGE_ARRAY(t, struct slice, c->p->moves_n);
    c->topics = (struct kmanage_configs){.kind = KMANAGE_CONFIG_TOPIC,
                                         .names = names,
                                         .names_n = c->p->moves_n,
                                         .keys = KMANAGE_ARRAY(t, struct slice, ROWS),
                                         .keys_n = ROWS,
                                         .only_own = true};
    for (size_t i = 0; i < ROWS; i++) {
        c->topics.keys[i] = slice_str(rows[i].of_topic);
    }
    for (int32_t i = 0; i < c->p->moves_n; i++) {
        names[i] = c->p->moves[i].topic;
    }
    kmanage_configs_begin(kshell_task(k, &c->topics.task));
    return kshell_wait(k, &c->topics.task);
}

// ---- the decision

static const char *explain(struct check *c, const struct kmove *m, size_t row, int32_t from,
                           int32_t to)
{
    enum kcommon_key key = rows[row].key;
    struct buf text = {0};
    buf_fmt(&text, "%.*s-%d would lose records, because broker %d has %s=", SLICE_ARG(m->topic),
            m->partition, to, kcommon_name(key));
    kcommon_fmt_value(&text, key, default_at(c, to, key));
    buf_fmt(&text, ", and broker %d has ", from);
    kcommon_fmt_value(&text, key, default_at(c, from, key));
    const char *why = arena_fmt(&c->p->cluster.task.mem,
                                "%.*s; give the brokers one value, or the topic its own %s, or "
                                "give --ignore-retention",
                                SLICE_ARG(buf_slice(&text)), rows[row].of_topic);
    buf_fini(&text);
    return why;
}

static const char *check_pair(struct check *c, const struct kmove *m, int32_t from, int32_t to)
{
    const struct kmanage_config *topic =
        kmanage_find(c->topics.resources, c->topics.resources_n, sizeof(*topic), m->topic);
    int64_t policy = value_of(topic, "cleanup.policy", true);
    policy = policy == KCOMMON_UNSET ? default_at(c, to, KCOMMON_CLEANUP) : policy;
    for (size_t i = 0; i < ROWS; i++) {
        enum kcommon_key key = rows[i].key;
        if ((!rows[i].policy || policy & rows[i].policy) &&
            value_of(topic, rows[i].of_topic, key == KCOMMON_CLEANUP) == KCOMMON_UNSET &&
            kcommon_keeps_less(key, default_at(c, to, key), default_at(c, from, key))) {
            return explain(c, m, i, from, to);
        }
    }
    return NULL;
}

// The leader decides what consumers get. Without one, any replica may come to lead.
static const char *check_move(struct check *c, const struct kmove *m)
{
    const struct kmanage_topic *t = kmanage_topic_find(&c->p->cluster.topics, m->topic);
    const struct kmanage_partition *now = t ? kmanage_partition_find(t, m->partition) : NULL;
    bool has_leader = now && kcluster_ids_have(m->from, m->from_n, now->leader);
    const char *why = NULL;
    for (int32_t i = 0; i < m->to_n; i++) {
        bool is_affected = i == 0 || !kcluster_ids_have(m->from, m->from_n, m->to[i]) ||
                           (has_leader && !kcluster_ids_have(m->to, m->to_n, now->leader));
        for (int32_t j = 0; j < m->from_n && is_affected && !why; j++) {
            if (!has_leader || m->from[j] == now->leader) {
                why = check_pair(c, m, m->from[j], m->to[i]);
            }
        }
    }
    return why;
}

int kmove_check_retention(struct kshell *k, struct kmove_plan *p)
{
    struct check c = {.p = p};
    int code = read_brokers(k, &c);
    if (code == CLI_OK && do_brokers_differ(&c)) {
        code = read_topics(k, &c);
        for (int32_t i = 0; i < p->moves_n && code == CLI_OK && !p->refusal; i++) {
            p->refusal = p->moves[i].is_adopted ? NULL : check_move(&c, &p->moves[i]);
        }
    }
    ktask_fini(&c.brokers.task);
    ktask_fini(&c.topics.task);
    return code;
}

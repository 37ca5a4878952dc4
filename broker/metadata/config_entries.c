// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/config_entries.h"

enum { NAMES_MAX = 3, SOURCES = KCONFIG_DEFAULT - KCONFIG_ONE_BROKER + 1 };

// Keys for the same setting, the finest unit first. Kafka has no default for the first key.
static const char *const units[][NAMES_MAX] = {
    {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
    {"log.roll.ms", "log.roll.hours"},
    {"log.roll.jitter.ms", "log.roll.jitter.hours"},
    {"log.flush.interval.ms", "log.flush.scheduler.interval.ms"},
};

struct sources {
    const struct ksettings *set;
    struct kconfig own, of_all, common;
    bool only_of_all;
};

struct name {
    struct slice key;
    const char *def; // NULL: none
};

// The keys whose values can stand for an entry, its own first.
static size_t find_names(const struct kconfig_entry *e, struct name names[NAMES_MAX])
{
    const struct ksetting *k = e->row;
    size_t n = 0;
    names[n++] = (struct name){e->name.name, NULL};
    if (k && !slice_eq_str(e->name.name, k->key)) { // of a listener
        names[n++] = (struct name){slice_str(k->key), k->def};
        return n;
    }
    names[0].def = k ? k->def : NULL;
    for (size_t u = 0; k && u < sizeof(units) / sizeof(*units); u++) {
        bool follows = false;
        for (size_t i = 0; i < NAMES_MAX && units[u][i]; i++) {
            struct slice key = slice_str(units[u][i]);
            if (follows) {
                names[n++] = (struct name){key, ksetting_find(key)->def};
            } else if (slice_eq(key, e->name.name)) {
                follows = true;
                names[0].def = i ? k->def : NULL;
            }
        }
    }
    return n;
}

static struct slice value_at(const struct sources *from, int source, struct name name)
{
    if (source == KCONFIG_ALL_BROKERS) {
        return kconfig_own(from->of_all, name.key);
    }
    if (from->only_of_all) {
        return SLICE_NULL;
    }
    if (source == KCONFIG_BROKER) {
        const struct kgiven *g = ksettings_given(from->set, name.key);
        struct slice common = kconfig_own(from->common, name.key);
        return common.p ? common : slice_str(g ? g->value : NULL);
    }
    return source == KCONFIG_DEFAULT ? slice_str(name.def) : kconfig_own(from->own, name.key);
}

// As in Kafka, the list begins with the first place that sets the entry's own key.
static void find_synonyms(struct kconfig_entry *e, const struct sources *from, struct arena *mem)
{
    struct name names[NAMES_MAX];
    size_t n = find_names(e, names);
    e->synonyms = arena_zalloc(mem, n * SOURCES * sizeof(*e->synonyms));
    for (int source = KCONFIG_ONE_BROKER; source <= KCONFIG_DEFAULT; source++) {
        for (size_t i = 0; i < n; i++) {
            struct slice value = value_at(from, source, names[i]);
            if (value.p && (i == 0 || e->synonyms_n)) {
                e->synonyms[e->synonyms_n++] = (struct describe_configs_response_synonym){
                    names[i].key, e->is_sensitive ? SLICE_NULL : value, (int8_t)source};
            }
        }
    }
}

static void fill(struct kconfig_entry *e, const struct sources *from, struct arena *mem)
{
    const struct ksetting *k = e->row;
    e->is_sensitive = !k || k->type == KSETTING_SECRET; // a plugin's key may hold a password
    find_synonyms(e, from, mem);
    e->source = e->synonyms_n ? e->synonyms[0].source : KCONFIG_DEFAULT;
    if (!k || e->is_sensitive) {
        return;
    }
    if (e->source != KCONFIG_DEFAULT) {
        e->value = ksetting_spell(k, e->synonyms[0].value, mem);
    } else if (e->synonyms_n || !k->topic_key) {
        e->value = slice_str(k->def);
    } else { // it may be set in another unit
        struct buf text = {0};
        ksetting_fmt(k, from->set, &text);
        e->value = arena_copy(mem, buf_slice(&text));
        buf_fini(&text);
    }
}

static void add(struct kconfig_list *l, struct slice key, const struct ksetting *row,
                const struct sources *from, struct arena *mem)
{
    if (knames_get(&l->by_key, key)) {
        return;
    }
    struct slice listener;
    struct kconfig_entry *e = arena_zalloc(mem, sizeof(*e));
    e->name.name = key;
    row = row ? row : ksetting_find_any(key, &listener);
    if (ksettings_knows(from->set, row)) {
        struct ksetting *copy = arena_alloc(mem, sizeof(*copy));
        *copy = ksettings_row(from->set, row);
        e->row = copy;
    }
    fill(e, from, mem);
    knames_put(&l->by_key, &e->name);
}

static void add_stored(struct kconfig_list *l, struct kconfig stored, const struct sources *from,
                       struct arena *mem)
{
    for (int32_t i = 0; i < stored.own_n; i++) {
        add(l, stored.own[i].key, NULL, from, mem);
    }
}

static void list_broker(struct kconfig_list *l, const struct sources *from, struct arena *mem)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        struct ksetting row = ksettings_row(from->set, k);
        if (*k->key && ksettings_lists(from->set, &row)) {
            add(l, slice_str(k->key), k, from, mem);
        }
    }
    for (size_t i = 0; i < from->set->given_n; i++) {
        add(l, from->set->given[i]->name.name, NULL, from, mem);
    }
    add_stored(l, from->of_all, from, mem);
    add_stored(l, from->own, from, mem);
    l->sorted = knames_sorted(&l->by_key, mem);
}

static void list_topic(struct kconfig_entries *e)
{
    e->of_topic = arena_zalloc(&e->mem, ktopic_settings_n * sizeof(*e->of_topic));
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        const struct ksetting *k = &ktopic_settings[i];
        struct kconfig_entry *to = &e->of_topic[i];
        const struct kname *of_broker = knames_get(&e->of_broker.by_key, slice_str(k->key));
        if (*k->key && of_broker) {
            *to = *(const struct kconfig_entry *)of_broker;
        } else {
            *to = (struct kconfig_entry){.value = slice_str(k->def), .source = KCONFIG_DEFAULT};
        }
        to->name.name = slice_str(k->topic_key);
        to->row = k;
    }
}

void kconfig_entries_init(struct kconfig_entries *e, const struct ksettings *s, struct kconfig own,
                          struct kconfig of_all, struct kconfig common, uint64_t seed)
{
    struct sources from = {.set = s, .own = own, .of_all = of_all, .common = common};
    *e = (struct kconfig_entries){0};
    knames_init(&e->of_broker.by_key, seed);
    knames_init(&e->of_cluster.by_key, seed);
    list_broker(&e->of_broker, &from, &e->mem);
    list_topic(e);
    from.only_of_all = true;
    add_stored(&e->of_cluster, of_all, &from, &e->mem);
    e->of_cluster.sorted = knames_sorted(&e->of_cluster.by_key, &e->mem);
}

void kconfig_entries_fini(struct kconfig_entries *e)
{
    knames_fini(&e->of_broker.by_key);
    knames_fini(&e->of_cluster.by_key);
    arena_fini(&e->mem);
}

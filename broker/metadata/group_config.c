// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/group_config.h"

#include <stdio.h>

#include "broker/base/text.h"
#include "broker/config/duration.h"
#include "broker/limits.h"
#include "broker/metadata/metadata.h"

#define AT(field)   offsetof(struct kgroup_config, field)
#define IN(field)   offsetof(struct ksettings, field)
#define AT_ASSIGNOR (SIZE_MAX - 1) // it has one value, and so no field

const struct kgroup_setting kgroup_settings[] = {
#define ROW(key, broker_key, type, flags, at, lo, def, help)                                       \
    broker_key, key, type, flags, at, lo, (type) == KSETTING_LONG ? INT64_MAX : INT32_MAX, 1, def, \
        NULL, help
#define LIMITED(type, flags, field, key, lo, of_broker, min, max, help)           \
    {{ROW(key, "group." key, KSETTING_##type, flags, AT(field), lo, NULL, help)}, \
     of_broker,                                                                   \
     min,                                                                         \
     max},
#define TEXT(type, at, key, broker_key, def, help) \
    {.row = {ROW(key, broker_key, KSETTING_##type, 0, at, 0, def, help)}},
#define OWN(type, field, key, def, help) \
    {.row = {ROW(key, "", KSETTING_##type, 0, AT(field), 0, def, help)}},
#define IGNORED(type, key, def, why)                                                              \
    {.row = {ROW(key, "group." key, KSETTING_##type, KSETTING_IDLE | KSETTING_UNLISTED, SIZE_MAX, \
                 0, def, why)}},
#include "broker/config/group_settings.def"
};
const size_t kgroup_settings_n = sizeof(kgroup_settings) / sizeof(*kgroup_settings);

static const struct kgroup_setting *find(struct slice key)
{
    for (size_t i = 0; i < kgroup_settings_n; i++) {
        if (slice_eq_str(key, kgroup_settings[i].row.topic_key)) {
            return &kgroup_settings[i];
        }
    }
    return NULL;
}

static int64_t number_at(const void *base, size_t at)
{
    return *(const int64_t *)(const void *)((const uint8_t *)base + at);
}

static void set_number(struct kgroup_config *c, const struct kgroup_setting *k, int64_t value)
{
    memcpy((uint8_t *)c + k->row.at, &value, sizeof(value));
}

// ---- values

static bool read_reset(struct slice text, struct kgroup_config *c)
{
    static const struct slice by_duration = SLICE_LIT("by_duration:");
    if (slice_eq_str(text, "latest")) {
        c->reset = KGROUP_RESET_LATEST;
    } else if (slice_eq_str(text, "earliest")) {
        c->reset = KGROUP_RESET_EARLIEST;
    } else if (slice_has_prefix(text, by_duration) &&
               kduration_read(slice_skip(text, by_duration.n), &c->reset_ms)) {
        c->reset = KGROUP_RESET_BY_DURATION;
    } else {
        return false;
    }
    return true;
}

static bool read_topic(struct slice text, struct kgroup_config *c)
{
    if (text.n && (!ktopic_name_is_valid(text) || slice_has_prefix(text, SLICE_LIT("__")))) {
        return false;
    }
    must(text.n < sizeof(c->dead_letter_topic));
    snprintf(c->dead_letter_topic, sizeof(c->dead_letter_topic), "%.*s", SLICE_ARG(text));
    return true;
}

// Stores the tags without the spaces around them. Returns why the list is invalid, or NULL.
static const char *read_tags(struct slice text, struct kgroup_config *c)
{
    char all[sizeof(c->rack_tags)] = "";
    if (text.n >= sizeof(all)) {
        return "must not be longer than 255 bytes.";
    }
    for (struct slice rest = text; rest.n;) {
        struct slice tag = ksetting_next_word(&rest, ',');
        if (!tag.n || text.p[text.n - 1] == ',') {
            return "must not contain empty tag keys.";
        }
        for (struct slice earlier = slice_str(all); earlier.n;) {
            if (slice_eq(ksetting_next_word(&earlier, ','), tag)) {
                return "must not contain duplicate tag keys.";
            }
        }
        size_t n = strlen(all);
        snprintf(all + n, sizeof(all) - n, "%s%.*s", n ? "," : "", SLICE_ARG(tag));
    }
    memcpy(c->rack_tags, all, sizeof(all));
    return NULL;
}

// False: the value is invalid, and *c has not changed.
static bool read_value(const struct kgroup_setting *k, struct slice text, struct kgroup_config *c)
{
    text = slice_trim(text);
    switch (k->row.at) {
    case SIZE_MAX:
        return ksetting_accepts(&k->row, text);
    case AT(reset):
        return read_reset(text, c);
    case AT(reads_committed):
        c->reads_committed = slice_eq_str(text, "read_committed");
        return c->reads_committed || slice_eq_str(text, "read_uncommitted");
    case AT(dead_letter_topic):
        return read_topic(text, c);
    case AT(rack_tags):
        return !read_tags(text, c);
    case AT_ASSIGNOR:
        return slice_eq_str(text, k->row.def);
    default:
        return ksetting_read(&k->row, text, c, NULL);
    }
}

static int64_t least(const struct ksettings *s, const struct kgroup_setting *k)
{
    return k->min_at ? number_at(s, k->min_at) : k->row.lo;
}

static int64_t greatest(const struct ksettings *s, const struct kgroup_setting *k)
{
    return k->max_at ? number_at(s, k->max_at) : k->row.hi;
}

static int64_t bounded(const struct ksettings *s, const struct kgroup_setting *k, int64_t value)
{
    int64_t min = least(s, k), max = greatest(s, k);
    return value < min ? min : value > max ? max : value;
}

static struct kgroup_config defaults_of(const struct ksettings *s)
{
    struct kgroup_config c = {.consumer.members_max = s->consumer_members_max,
                              .share.members_max = s->share_members_max,
                              .streams.members_max = s->streams_members_max,
                              .has_consumer_protocol = s->has_consumer_protocol,
                              .has_streams_protocol = s->has_streams_protocol,
                              .assignors = s->assignors,
                              .default_assignor = s->default_assignor,
                              .migration = (enum kgroup_migration)s->consumer_migration,
                              .may_renew = true};
    for (const struct kgroup_setting *k = kgroup_settings; k < kgroup_settings + kgroup_settings_n;
         k++) {
        if (k->default_at) {
            set_number(&c, k, number_at(s, k->default_at));
        }
    }
    (void)read_tags(slice_trim(slice_str(s->streams_rack_tags)), &c); // invalid: none
    return c;
}

// ---- of one group

struct slice kgroup_config_path(struct slice group_id, struct arena *a)
{
    return kentity_path_in(KGROUP_CONFIG_FOLDER, group_id, a);
}

struct kconfig kgroup_config_stored(const struct kmetadata *meta, struct slice group_id)
{
    if (!meta->entities.groups_n) {
        return (struct kconfig){0};
    }
    struct arena a = {0};
    const struct kentity *e = kentities_get(&meta->entities, kgroup_config_path(group_id, &a));
    arena_fini(&a);
    return e ? (struct kconfig){e->image->settings, e->image->settings_n} : (struct kconfig){0};
}

struct kgroup_config kgroup_config_of(const struct kmetadata *meta, struct slice group_id)
{
    struct kgroup_config c = defaults_of(meta->set);
    struct kconfig own = kgroup_config_stored(meta, group_id);
    for (int32_t i = 0; i < own.own_n; i++) {
        const struct kgroup_setting *k = find(own.own[i].key);
        if (k && read_value(k, own.own[i].value, &c) && k->default_at) {
            set_number(&c, k, bounded(meta->set, k, number_at(&c, k->row.at)));
        }
    }
    return c;
}

struct slice kgroup_config_default(const struct kmetadata *meta, const struct kgroup_setting *k,
                                   struct arena *a)
{
    if (k->row.at == AT(rack_tags)) {
        return slice_str(meta->set->streams_rack_tags);
    }
    return slice_str(k->default_at
                         ? arena_fmt(a, "%lld", (long long)number_at(meta->set, k->default_at))
                         : k->row.def);
}

// ---- checks

// The texts about numbers and the assignor are Kafka's, because its tools and tests look for them.
static void explain(const struct ksettings *s, const struct kgroup_setting *k, struct slice value,
                    struct buf *why)
{
    buf_fmt(why, "%s ", k->row.topic_key);
    if (k->row.at == AT(rack_tags)) {
        buf_fmt(why, "%s", read_tags(slice_trim(value), &(struct kgroup_config){0}));
    } else if (k->row.at == AT_ASSIGNOR) {
        buf_fmt(why, "'%.*s' is not a registered task assignor. Registered assignors are: [%s].",
                SLICE_ARG(kmsg_shorten(value)), k->row.def);
    } else if (k->min_at && !k->max_at) {
        buf_fmt(why, "must be greater than or equal to %lld", (long long)least(s, k));
    } else if (k->max_at && !k->min_at) {
        buf_fmt(why, "must be less than or equal to %lld, and not negative",
                (long long)greatest(s, k));
    } else if (k->default_at) {
        buf_fmt(why, "must be in the range %lld to %lld inclusive.", (long long)least(s, k),
                (long long)greatest(s, k));
    } else if (k->row.type == KSETTING_TEXT) {
        buf_fmt(why, "must be %s", k->row.help);
    } else {
        buf_fmt(why, "must be ");
        ksetting_fmt_allowed(&k->row, why);
    }
}

static bool check_value(const struct ksettings *s, struct kcluster_setting x,
                        struct kgroup_config *c, struct buf *why)
{
    const struct kgroup_setting *k = find(x.key);
    if (!k) {
        buf_fmt(why, "Unknown group config name: %.*s", SLICE_ARG(x.key));
        return false;
    }
    bool is_read = read_value(k, x.value, c);
    if (k->default_at) {
        int64_t value = number_at(c, k->row.at);
        is_read &= value == bounded(s, k, value);
    }
    if (!is_read) {
        explain(s, k, x.value, why);
    }
    return is_read;
}

// A contradiction in the broker's own values does not prevent other settings.
static bool check_times(const char *kind, const struct kgroup_members_config *own,
                        const struct kgroup_members_config *of_broker, struct buf *why)
{
    if (own->session_ms > own->heartbeat_ms || (own->session_ms == of_broker->session_ms &&
                                                own->heartbeat_ms == of_broker->heartbeat_ms)) {
        return true;
    }
    buf_fmt(why, "%s.session.timeout.ms must be greater than %s.heartbeat.interval.ms", kind, kind);
    return false;
}

bool kgroup_config_check(const struct kmetadata *meta, struct kconfig own, struct buf *why)
{
    struct kgroup_config of_broker = defaults_of(meta->set), c = of_broker;
    size_t bytes = 0;
    for (int32_t i = 0; i < own.own_n; i++) {
        if (!check_value(meta->set, own.own[i], &c, why)) {
            return false;
        }
        bytes += own.own[i].key.n + own.own[i].value.n;
    }
    if (bytes > KLIMIT_GROUP_SETTINGS_BYTES) {
        buf_fmt(why, "the values are too long (" KLIMIT_NAME(GROUP_SETTINGS_BYTES) ")");
        return false;
    }
    return check_times("consumer", &c.consumer, &of_broker.consumer, why) &&
           check_times("share", &c.share, &of_broker.share, why) &&
           check_times("streams", &c.streams, &of_broker.streams, why);
}

// SPDX-License-Identifier: Apache-2.0
//
// Reads the defaults of retention and cleanup that are in force at each broker, and compares them.
// They can differ beside Kafka's brokers or controllers, where each broker goes by its own file.
#include "base/slice_text.h"
#include "broker/operate/manage/cluster.h"

#define FINDING "files_disagree"

static const enum kcommon_key keys[] = {KCOMMON_CLEANUP, KCOMMON_RETENTION_MS,
                                        KCOMMON_RETENTION_BYTES, KCOMMON_COMPACTION_LAG_MS,
                                        KCOMMON_TOMBSTONE_MS};

// Kafka has no value for log.retention.ms if a coarser unit sets it.
static const struct {
    const char *key;
    int64_t ms;
} units[] = {{"log.retention.minutes", 60000}, {"log.retention.hours", 3600000}};

enum { KEYS = sizeof(keys) / sizeof(*keys), UNITS = sizeof(units) / sizeof(*units) };

int64_t kmanage_retention_value(const struct kmanage_config *c, const char *name,
                                enum kcommon_key key)
{
    const struct kmanage_setting *s =
        c ? kmanage_find(c->settings, c->settings_n, sizeof(*s), slice_str(name)) : NULL;
    if (!s || !s->value.p) {
        return KCOMMON_UNSET;
    }
    if (key != KCOMMON_CLEANUP) {
        return slice_has_prefix(s->value, SLICE_LIT("-"))
                   ? KCOMMON_NO_LIMIT
                   : slice_number_or(s->value, INT64_MAX, KCOMMON_UNSET);
    }
    int64_t policy = 0;
    for (struct slice rest = s->value; rest.n;) {
        struct slice word = slice_trim(slice_cut(&rest, ','));
        policy |= slice_eq_str(word, "delete") ? KCLEANUP_DELETE : 0;
        policy |= slice_eq_str(word, "compact") ? KCLEANUP_COMPACT : 0;
    }
    return policy;
}

static struct kcommon_file defaults_of(int32_t id, const struct kmanage_config *c)
{
    struct kcommon_file f = {.id = id, .roles = KCOMMON_BROKER};
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        f.values[key] = KCOMMON_UNSET;
    }
    for (size_t i = 0; i < KEYS; i++) {
        f.values[keys[i]] = kmanage_retention_value(c, kcommon_name(keys[i]), keys[i]);
    }
    int64_t *ms = &f.values[KCOMMON_RETENTION_MS];
    for (size_t i = 0; i < UNITS && *ms == KCOMMON_UNSET; i++) {
        int64_t n = kmanage_retention_value(c, units[i].key, KCOMMON_RETENTION_MS);
        if (n != KCOMMON_UNSET) {
            *ms = n < KCOMMON_NO_LIMIT / units[i].ms ? n * units[i].ms : KCOMMON_NO_LIMIT;
        }
    }
    return f;
}

static struct slice name_of(struct kmanage_cluster *op, const struct kmanage_broker *b)
{
    return slice_str(arena_fmt(&op->task.mem, "%d", b->id));
}

void kmanage_retention_ask(struct kmanage_cluster *op)
{
    struct ktask *t = &op->task;
    struct slice *names = KMANAGE_ARRAY(t, struct slice, op->brokers_n + 1);
    struct kmanage_configs *c = &op->described;
    *c = (struct kmanage_configs){.kind = KMANAGE_CONFIG_BROKER,
                                  .names = names,
                                  .keys = KMANAGE_ARRAY(t, struct slice, KEYS + UNITS),
                                  .keys_n = KEYS + UNITS};
    for (size_t i = 0; i < KEYS + UNITS; i++) {
        c->keys[i] = slice_str(i < KEYS ? kcommon_name(keys[i]) : units[i - KEYS].key);
    }
    for (int32_t i = 0; i < op->brokers_n && op->brokers_n > 1; i++) {
        if (op->brokers[i].state == KMANAGE_UP) {
            names[c->names_n++] = name_of(op, &op->brokers[i]);
        }
    }
    ktask_init_child(&c->task, t);
    c->task.timeout_ms = kmanage_optional_ms(t);
    kmanage_configs_begin(c);
}

// A broker of this release names a value that is set for it alone.
static bool is_reported(const struct kmanage_cluster *op, enum kcommon_key key)
{
    for (int32_t i = 0; i < op->findings_n; i++) {
        const struct kmanage_finding *f = &op->findings[i];
        if (strcmp(f->kind, FINDING) == 0 && strstr(f->text, kcommon_name(key))) {
            return true;
        }
    }
    return false;
}

static void compare(struct kmanage_cluster *op, enum kcommon_key key)
{
    struct buf text = {0};
    bool differ = kcommon_fmt_differences(&text, "the brokers differ in", op->defaults,
                                          (size_t)op->brokers_n, key);
    op->do_defaults_differ |= differ;
    if (differ && !is_reported(op, key)) {
        const char *sentence =
            arena_fmt(&op->task.mem, "%.*s; a change of leader can delete records",
                      SLICE_ARG(buf_slice(&text)));
        kmanage_findings_add(
            op, (struct kmanage_finding){
                    .kind = FINDING, .text = sentence, .verdict = KMANAGE_WELL, .broker = -1});
    }
    buf_fini(&text);
}

void kmanage_retention_take(struct kmanage_cluster *op)
{
    const struct kmanage_configs *c = &op->described;
    op->defaults = KMANAGE_ARRAY(&op->task, struct kcommon_file, op->brokers_n + 1);
    for (int32_t i = 0; i < op->brokers_n; i++) {
        const struct kmanage_broker *b = &op->brokers[i];
        op->defaults[i] = defaults_of(b->id, kmanage_find(c->resources, c->resources_n,
                                                          sizeof(*c->resources), name_of(op, b)));
    }
    for (size_t i = 0; i < KEYS; i++) {
        compare(op, keys[i]);
    }
}

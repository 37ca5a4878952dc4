// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/links.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "broker/metadata/metadata.h"

#define STAMP        "state"              // its name and since_ms, as in "copying 1700000000000"
#define TOMBSTONES   "tombstones.ms"      // a number, or "kept"
#define SKIP         "skipped."           // and the partition. Its value is "<tag> <count> <to>"
#define ACKNOWLEDGED SKIP "acknowledged." // the same

// The hexadecimal digits of a cut. Their number is fixed, because each replica looks up its own.
enum { OFFSET_DIGITS = 16, EPOCH_DIGITS = 8, CUT_DIGITS = OFFSET_DIGITS + EPOCH_DIGITS };

static const char *const state_names[KMIRROR_STATES] = {"none",   "creating", "copying",  "stopped",
                                                        "ending", "ended",    "rewinding"};

static const struct kentity *find(const struct kmetadata *meta, const char *folder,
                                  struct slice name)
{
    char path[sizeof(KMIRRORS_FOLDER) + KTOPIC_NAME_MAX];
    if (!meta->entities.links_n || !ktopic_name_is_valid(name)) {
        return NULL;
    }
    snprintf(path, sizeof(path), "%s%.*s", folder, SLICE_ARG(name));
    const struct kentity *e = kentities_get(&meta->entities, slice_str(path));
    return e && e->image->settings_n ? e : NULL;
}

static int64_t number_of(struct slice text)
{
    int64_t n;
    return text.n && ksetting_read_rate(text, &n) ? n : 0;
}

static struct slice text_of(const struct kentity *e, const char *key)
{
    struct slice value = kentity_value(e, key);
    return value.p ? value : SLICE_LIT("");
}

// ---- links

struct klink_conf klink_conf_get(const struct kmetadata *meta, struct slice name)
{
    const struct kentity *e = find(meta, KLINKS_FOLDER, name);
    if (!kentity_value(e, KLINK_CLIENT).p) {
        return (struct klink_conf){0};
    }
    struct slice start = text_of(e, KLINK_START);
    bool is_archive = slice_eq_str(text_of(e, KLINK_ARCHIVE), "true");
    bool has_own_retention = is_archive || kentity_value(e, KLINK_SETTING "retention.ms").p ||
                             kentity_value(e, KLINK_SETTING "retention.bytes").p;
    return (struct klink_conf){.entity = e,
                               .name = slice_skip(e->image->name, strlen(KLINKS_FOLDER)),
                               .client = text_of(e, KLINK_CLIENT),
                               .from = text_of(e, KLINK_FROM),
                               .cluster_id = text_of(e, KLINK_CLUSTER_ID),
                               .topics = text_of(e, KLINK_TOPICS),
                               .groups = text_of(e, KLINK_GROUPS),
                               .excluded_topics = text_of(e, KLINK_EXCLUDED_TOPICS),
                               .excluded_groups = text_of(e, KLINK_EXCLUDED_GROUPS),
                               .prefix = text_of(e, KLINK_PREFIX),
                               .source_prefix = text_of(e, KLINK_SOURCE_PREFIX),
                               .is_archive = is_archive,
                               .has_own_retention = has_own_retention,
                               .start = !start.n ? KLINK_START_FIRST
                                        : slice_has_prefix(start, SLICE_LIT("end"))
                                            ? KLINK_START_END
                                            : number_of(start),
                               .copies_acls = slice_eq_str(text_of(e, KLINK_ACLS), "true"),
                               .is_paused = slice_eq_str(text_of(e, KLINK_PAUSED), "true"),
                               .rate = number_of(text_of(e, KLINK_RATE)),
                               .replicas = number_of(text_of(e, KLINK_REPLICAS))};
}

static struct slice swap_prefix(struct slice name, struct slice old, struct slice new,
                                struct arena *mem)
{
    if (!name.p || !slice_has_prefix(name, old)) {
        return SLICE_NULL;
    }
    name = slice_skip(name, old.n);
    name = new.n &&name.n ? slice_str(arena_fmt(mem, "%.*s%.*s", SLICE_ARG(new), SLICE_ARG(name)))
                          : name;
    return ktopic_name_is_valid(name) ? name : SLICE_NULL;
}

struct slice klink_own_name(const struct klink_conf *c, struct slice at_source, struct arena *mem)
{
    return swap_prefix(at_source, c->source_prefix, c->prefix, mem);
}

struct slice klink_source_name(const struct klink_conf *c, struct slice own, struct arena *mem)
{
    return swap_prefix(own, c->prefix, c->source_prefix, mem);
}

struct kconfig klink_conf_below(const struct klink_conf *c, const char *prefix, struct arena *mem)
{
    int32_t all_n = c->entity ? c->entity->image->settings_n : 0, n = 0;
    struct kcluster_setting *found = arena_alloc(mem, (size_t)all_n * sizeof(*found));
    for (int32_t i = 0; i < all_n; i++) {
        const struct kcluster_setting *x = &c->entity->image->settings[i];
        if (slice_has_prefix(x->key, slice_str(prefix))) {
            found[n++] = (struct kcluster_setting){
                arena_copy(mem, slice_skip(x->key, strlen(prefix))), arena_copy(mem, x->value)};
        }
    }
    return (struct kconfig){found, n};
}

int klinks_compare(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

struct slice *klinks_list(const struct kmetadata *meta, const char *folder, struct arena *mem)
{
    size_t n = 0, at = 0;
    struct slice *names = arena_zalloc(mem, (meta->entities.links_n + 1) * sizeof(*names));
    for (struct kname *x;
         meta->entities.links_n && (x = knames_next(&meta->entities.table, &at));) {
        if (slice_has_prefix(x->name, slice_str(folder))) {
            names[n++] = arena_copy(mem, slice_skip(x->name, strlen(folder)));
        }
    }
    qsort(names, n, sizeof(*names), klinks_compare);
    return names;
}

bool klinks_own_path(struct slice path)
{
    return slice_has_prefix(path, SLICE_LIT(KLINKS_FOLDER)) ||
           slice_has_prefix(path, SLICE_LIT(KMIRRORS_FOLDER));
}

// ---- mirrors

const char *kmirror_state_name(enum kmirror_state state)
{
    return state < KMIRROR_STATES ? state_names[state] : "unknown";
}

static struct kmsg_uuid read_id(struct slice text)
{
    struct kmsg_uuid id;
    size_t n = sizeof(id.bytes);
    return text.n == 2 * n && hex_decode(id.bytes, &n, text) ? id : (struct kmsg_uuid){0};
}

// A state of a later release counts as STOPPED, in which nothing is written.
static struct kmirror read_mirror(const struct kentity *e)
{
    struct slice stamp = kentity_value(e, STAMP), rest = stamp;
    if (!stamp.p) {
        return (struct kmirror){0};
    }
    struct slice name = ksetting_next_word(&rest, ' ');
    struct kmirror m = {.state = KMIRROR_STOPPED,
                        .since_ms = number_of(rest),
                        .link = text_of(e, "link"),
                        .id = read_id(text_of(e, "id")),
                        .source_id = read_id(text_of(e, "source.id")),
                        .why = kentity_value(e, "why"),
                        .ends = kentity_value(e, "ends"),
                        .cuts = kentity_value(e, "cuts"),
                        .end_cuts = kentity_value(e, "end.cuts"),
                        .starts = kentity_value(e, "starts"),
                        .limits = kentity_value(e, "limits"),
                        .stamp = stamp};
    struct slice tombstones = text_of(e, TOMBSTONES);
    m.tombstones_ms = slice_eq_str(tombstones, "kept") ? -1 : number_of(tombstones);
    struct slice own = kentity_value(e, "own"); // earlier releases cut only in a reversal
    m.is_own = own.p ? slice_eq_str(own, "true") : m.cuts.n || slice_eq_str(name, "rewinding");
    for (enum kmirror_state state = KMIRROR_CREATING; state < KMIRROR_STATES; state++) {
        m.state = slice_eq_str(name, state_names[state]) ? state : m.state;
    }
    return m;
}

struct kmirror kmirror_stored(const struct kmetadata *meta, struct slice topic)
{
    return read_mirror(find(meta, KMIRRORS_FOLDER, topic));
}

bool kmirror_applies(const struct kmirror *m, const struct kcluster_topic *t)
{
    return m->state == KMIRROR_CREATING ||
           (m->state && memcmp(m->id.bytes, t->id, sizeof(m->id.bytes)) == 0);
}

struct kmirror kmirror_read(const struct kentity *e, const struct kcluster_topic *t)
{
    struct kmirror m = read_mirror(e);
    return kmirror_applies(&m, t) ? m : (struct kmirror){0};
}

struct kmirror kmirror_of(const struct kmetadata *meta, const struct ktopic *t)
{
    return t ? kmirror_read(find(meta, KMIRRORS_FOLDER, t->image->name), t->image)
             : (struct kmirror){0};
}

struct slice kmirror_writer(const struct kmetadata *meta, const struct ktopic *t)
{
    if (!meta->entities.links_n) {
        return SLICE_NULL;
    }
    struct kmirror m = kmirror_of(meta, t);
    return m.state == KMIRROR_ENDED ? SLICE_NULL : m.link;
}

int64_t *kmirror_read_offsets(struct slice list, struct arena *mem, int32_t *n)
{
    int64_t *ends = arena_alloc(mem, list.n * sizeof(*ends));
    *n = 0;
    for (struct slice rest = list; rest.n;) {
        struct slice word = ksetting_next_word(&rest, ',');
        if (!ksetting_read_rate(word, &ends[*n])) {
            break;
        }
        ++*n;
    }
    return ends;
}

int64_t *kmirror_ends(const struct kmirror *m, struct arena *mem, int32_t *n)
{
    return kmirror_read_offsets(m->ends, mem, n);
}

struct slice kmirror_fmt_ends(const int64_t *ends, int32_t n, struct arena *mem)
{
    struct buf text = {0};
    for (int32_t i = 0; i < n; i++) {
        buf_fmt(&text, "%s%lld", i ? "," : "", (long long)ends[i]);
    }
    struct slice result = arena_copy(mem, buf_slice(&text));
    buf_fini(&text);
    return result;
}

struct kmirror_cut kmirror_cut(struct slice cuts, int32_t partition)
{
    if ((size_t)partition >= cuts.n / CUT_DIGITS) {
        return (struct kmirror_cut){0};
    }
    const uint8_t *text = cuts.p + (size_t)partition * CUT_DIGITS;
    int64_t offset = hex_number(slice_of(text, OFFSET_DIGITS));
    int64_t epoch = hex_number(slice_of(text + OFFSET_DIGITS, EPOCH_DIGITS));
    bool is_valid = offset >= 0 && epoch >= 0 && epoch <= INT32_MAX;
    return is_valid ? (struct kmirror_cut){offset, (int32_t)epoch} : (struct kmirror_cut){0};
}

void kmirror_fmt_cut(struct buf *cuts, struct kmirror_cut cut)
{
    buf_fmt(cuts, "%0*llx%0*x", OFFSET_DIGITS, (unsigned long long)cut.offset, EPOCH_DIGITS,
            (unsigned)cut.epoch);
}

static struct slice fmt_id(const struct kmsg_uuid *id, struct arena *mem)
{
    char *text = arena_alloc(mem, 2 * sizeof(id->bytes));
    hex_encode(text, slice_of(id->bytes, sizeof(id->bytes)));
    return slice_of(text, 2 * sizeof(id->bytes));
}

// An earlier release leaves these keys when it removes the mirror, so they name their topic.
static int64_t tag_of(const struct ktopic *t)
{
    return be32_get(t->image->id);
}

static struct kmirror_skip read_skip(const struct kmetadata *meta, const struct ktopic *t,
                                     const char *prefix, int32_t partition)
{
    char key[48];
    snprintf(key, sizeof(key), "%s%d", prefix, partition);
    struct slice text = text_of(find(meta, KMIRRORS_FOLDER, t->image->name), key);
    int64_t tag = number_of(ksetting_next_word(&text, ' '));
    int64_t count = number_of(ksetting_next_word(&text, ' '));
    return tag == tag_of(t) ? (struct kmirror_skip){count, number_of(text)}
                            : (struct kmirror_skip){0};
}

static struct kcluster_setting fmt_skip(const struct ktopic *t, const char *prefix,
                                        int32_t partition, struct kmirror_skip skip,
                                        struct arena *mem)
{
    const char *value = arena_fmt(mem, "%lld %lld %lld", (long long)tag_of(t),
                                  (long long)skip.count, (long long)skip.to);
    return (struct kcluster_setting){slice_str(arena_fmt(mem, "%s%d", prefix, partition)),
                                     slice_str(value)};
}

struct kmirror_skip kmirror_skip(const struct kmetadata *meta, const struct ktopic *t,
                                 int32_t partition)
{
    return read_skip(meta, t, SKIP, partition);
}

struct kcluster_setting kmirror_fmt_skip(const struct ktopic *t, int32_t partition,
                                         struct kmirror_skip skip, struct arena *mem)
{
    return fmt_skip(t, SKIP, partition, skip, mem);
}

int64_t kmirror_acknowledged(const struct kmetadata *meta, const struct ktopic *t,
                             int32_t partition)
{
    return read_skip(meta, t, ACKNOWLEDGED, partition).count;
}

struct kcluster_setting kmirror_fmt_acknowledged(const struct ktopic *t, int32_t partition,
                                                 struct kmirror_skip skip, struct arena *mem)
{
    return fmt_skip(t, ACKNOWLEDGED, partition, skip, mem);
}

void kmirror_drop_skips(struct kcluster_change *c, const struct kmetadata *meta, struct slice topic)
{
    const struct kentity *e = find(meta, KMIRRORS_FOLDER, topic);
    int32_t stored_n = e ? e->image->settings_n : 0, n = c->topic.settings_n;
    struct kcluster_setting *all = arena_alloc(&c->mem, (size_t)(n + stored_n) * sizeof(*all));
    memcpy(all, c->topic.settings, (size_t)n * sizeof(*all));
    for (int32_t i = 0; i < stored_n; i++) {
        struct slice key = e->image->settings[i].key;
        if (slice_has_prefix(key, SLICE_LIT(SKIP))) {
            all[n++] = (struct kcluster_setting){arena_copy(&c->mem, key), SLICE_NULL};
        }
    }
    c->topic.settings = all;
    c->topic.settings_n = n;
}

void kmirror_confirm(struct kcluster_change *c, struct slice topic, const struct kmirror *m)
{
    c->topic.name = slice_str(arena_fmt(&c->mem, KMIRRORS_FOLDER "%.*s", SLICE_ARG(topic)));
    c->expected = (struct kcluster_setting){SLICE_LIT(STAMP), arena_copy(&c->mem, m->stamp)};
}

static struct kcluster_setting fmt_tombstones(int64_t ms, struct arena *mem)
{
    const char *text = ms > 0 ? arena_fmt(mem, "%lld", (long long)ms) : ms ? "kept" : NULL;
    return (struct kcluster_setting){SLICE_LIT(TOMBSTONES), slice_str(text)};
}

void kmirror_put_tombstones(struct kcluster_change *c, struct slice topic, const struct kmirror *m)
{
    struct kcluster_setting *one = arena_alloc(&c->mem, sizeof(*one));
    *one = fmt_tombstones(m->tombstones_ms, &c->mem);
    c->topic.settings = one;
    c->topic.settings_n = 1;
    kmirror_confirm(c, topic, m);
}

void kmirror_put(struct kcluster_change *c, struct slice topic, const struct kmirror *m,
                 int64_t now_ms)
{
    struct arena *mem = &c->mem;
    long long since_ms = now_ms > m->since_ms ? now_ms : m->since_ms + 1;
    bool has_ends = m->state == KMIRROR_ENDED || m->state == KMIRROR_REWINDING;
    bool has_cuts = m->cuts.n || m->state == KMIRROR_REWINDING;
    struct kcluster_setting all[] = {
        {SLICE_LIT(STAMP), slice_str(arena_fmt(mem, "%s %lld", state_names[m->state], since_ms))},
        {SLICE_LIT("link"), arena_copy(mem, m->link)},
        {SLICE_LIT("id"), fmt_id(&m->id, mem)},
        {SLICE_LIT("source.id"), fmt_id(&m->source_id, mem)},
        {SLICE_LIT("why"), m->state == KMIRROR_STOPPED ? arena_copy(mem, m->why) : SLICE_NULL},
        {SLICE_LIT("cuts"), arena_copy(mem, m->cuts)},
        {SLICE_LIT("end.cuts"), arena_copy(mem, m->end_cuts)},
        fmt_tombstones(m->tombstones_ms, mem),
        {SLICE_LIT("starts"), arena_copy(mem, m->starts)},
        {SLICE_LIT("limits"),
         m->state == KMIRROR_REWINDING ? arena_copy(mem, m->limits) : SLICE_NULL},
        {SLICE_LIT("own"), m->is_own  ? SLICE_LIT("true")
                           : has_cuts ? SLICE_LIT("false")
                                      : SLICE_NULL},
        {SLICE_LIT("ends"), has_ends ? arena_copy(mem, m->ends) : SLICE_NULL}};
    c->topic.settings_n = sizeof(all) / sizeof(*all);
    for (int32_t i = 0; i < c->topic.settings_n && m->state == KMIRROR_NONE; i++) {
        all[i].value = SLICE_NULL;
    }
    c->topic.settings = memcpy(arena_alloc(mem, sizeof(all)), all, sizeof(all));
    kmirror_confirm(c, topic, m);
}

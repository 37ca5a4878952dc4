// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/settings.h"

#define POLICY     SLICE_LIT("cleanup.policy")
#define TOMBSTONES SLICE_LIT("delete.retention.ms")
#define FOR_EVER   SLICE_LIT("9223372036854775807")

enum kind { FORMAT, RETENTION, COMPACTION };

// These say what the records mean and how long they are kept. The others belong to the cluster.
static const struct followed {
    const char *key;
    enum kind kind;
} followed[] = {{"cleanup.policy", COMPACTION},
                {"compression.type", FORMAT},
                {"delete.retention.ms", COMPACTION},
                {"max.compaction.lag.ms", COMPACTION},
                {"max.message.bytes", FORMAT},
                {"message.timestamp.after.max.ms", FORMAT},
                {"message.timestamp.before.max.ms", FORMAT},
                {"message.timestamp.type", FORMAT},
                {"min.cleanable.dirty.ratio", COMPACTION},
                {"min.compaction.lag.ms", COMPACTION},
                {"retention.bytes", RETENTION},
                {"retention.ms", RETENTION},
                {"segment.bytes", FORMAT},
                {"segment.ms", FORMAT}};
enum { FOLLOWED = sizeof(followed) / sizeof(*followed) };

struct slice *klink_source_keys(struct arena *mem, int32_t *n)
{
    struct slice *keys = arena_alloc(mem, (FOLLOWED + 1) * sizeof(*keys));
    for (size_t i = 0; i < FOLLOWED; i++) {
        keys[i] = slice_str(followed[i].key);
    }
    keys[FOLLOWED] = SLICE_LIT(KLINK_MIN_IN_SYNC);
    *n = FOLLOWED + 1;
    return keys;
}

static const struct followed *find(struct slice key)
{
    const struct followed *f = followed;
    while (f < followed + FOLLOWED && !slice_eq_str(key, f->key)) {
        f++;
    }
    return f < followed + FOLLOWED ? f : NULL;
}

// ---- the values of other products

static bool is_digits(struct slice text)
{
    size_t i = 0;
    while (i < text.n && text.p[i] >= '0' && text.p[i] <= '9') {
        i++;
    }
    return text.n && i == text.n;
}

// Redpanda writes -1 for whatever is turned off, has unsigned sizes, and calls two choices "none".
static struct slice translate(const struct followed *f, struct slice value, struct arena *mem)
{
    const struct ksetting *k = ktopic_setting_find(slice_str(f->key));
    if (!value.p || ksetting_accepts(k, value)) {
        return value;
    }
    if (slice_eq_str(value, "none") &&
        (k->type == KSETTING_CLEANUP || k->type == KSETTING_CHOICE)) {
        return slice_str(k->type == KSETTING_CLEANUP ? "" : k->def);
    }
    bool is_negative = slice_has_prefix(value, SLICE_LIT("-"));
    int64_t number;
    if (k->type == KSETTING_REAL) {
        return is_negative ? SLICE_NULL : value;
    }
    if ((k->type != KSETTING_INT && k->type != KSETTING_LONG) ||
        !is_digits(slice_skip(value, is_negative))) {
        return value;
    }
    bool is_small = ksetting_read_rate(value, &number) && number < k->lo;
    return f->kind == RETENTION
               ? SLICE_LIT("-1")
               : slice_str(arena_fmt(mem, "%lld", (long long)(is_small ? k->lo : k->hi)));
}

static int64_t read_policy(struct slice text, int64_t otherwise)
{
    struct ktopic_conf conf = {.cleanup = otherwise};
    if (text.p) {
        ksetting_read(ktopic_setting_find(POLICY), text, &conf, NULL);
    }
    return conf.cleanup;
}

static struct slice their_policy(const struct klink_choice *c, struct arena *mem)
{
    struct slice policy = translate(find(POLICY), kconfig_own(*c->theirs, POLICY), mem);
    return policy.p ? policy : SLICE_LIT("delete");
}

// What a source does not show must not let the mirror delete sooner. The mirror still follows the
// source's first offset.
static struct slice their_value(const struct klink_choice *c, const struct followed *f,
                                struct arena *mem)
{
    struct slice key = slice_str(f->key), value = translate(f, kconfig_own(*c->theirs, key), mem);
    if (slice_eq(key, POLICY)) {
        return their_policy(c, mem);
    }
    if (!value.p && slice_eq(key, TOMBSTONES)) {
        return read_policy(their_policy(c, mem), 0) & KCLEANUP_COMPACT ? FOR_EVER : SLICE_NULL;
    }
    return !value.p && f->kind == RETENTION ? SLICE_LIT("-1") : value;
}

// ---- the choice

static bool has_own_retention(const struct klink_rules *r)
{
    return kconfig_own(r->fixed, SLICE_LIT("retention.ms")).p ||
           kconfig_own(r->fixed, SLICE_LIT("retention.bytes")).p;
}

static bool follows(const struct klink_rules *r, const struct followed *f)
{
    return !r->is_own && (f->kind == FORMAT || (!r->is_archive && !has_own_retention(r)));
}

static bool is_archived(const struct klink_rules *r, const struct followed *f)
{
    return r->is_archive && (f->kind == RETENTION || slice_eq_str(POLICY, f->key));
}

bool klink_governs(const struct klink_rules *rules, struct slice key)
{
    const struct followed *f = find(key);
    return kconfig_own(rules->fixed, key).p || (f && (follows(rules, f) || is_archived(rules, f)));
}

// An archive only loses the word "compact". With "delete" in its place, a retention of --set would
// begin to delete the old keys of a compacted topic.
static struct slice archived_policy(const struct klink_choice *c, struct arena *mem)
{
    int64_t was = c->is_new ? read_policy(their_policy(c, mem), KCLEANUP_DELETE) : c->cleanup;
    return slice_str(was & KCLEANUP_DELETE ? "delete" : "");
}

static struct slice choose(const struct klink_choice *c, const struct followed *f,
                           struct arena *mem)
{
    const struct klink_rules *r = &c->rules;
    if (is_archived(r, f)) {
        return f->kind == RETENTION ? SLICE_LIT("-1") : archived_policy(c, mem);
    }
    if (follows(r, f)) {
        return c->theirs ? their_value(c, f, mem) : SLICE_NULL;
    }
    if (!c->is_new || r->is_archive) {
        return SLICE_NULL;
    }
    return f->kind == RETENTION ? SLICE_LIT("-1") : their_value(c, f, mem);
}

struct kconfig klink_choose_settings(const struct klink_choice *c, struct arena *mem)
{
    struct kconfig fixed = c->rules.fixed;
    struct kcluster_setting *v = arena_alloc(mem, (size_t)(FOLLOWED + fixed.own_n) * sizeof(*v));
    int32_t n = 0;
    must(c->theirs || !c->is_new);
    for (const struct followed *f = followed; f < followed + FOLLOWED; f++) {
        struct slice key = slice_str(f->key);
        v[n] = (struct kcluster_setting){key, kconfig_own(fixed, key).p ? SLICE_NULL
                                                                        : choose(c, f, mem)};
        n += v[n].value.p != NULL;
    }
    struct slice policy = kconfig_own(fixed, POLICY);
    policy = policy.p ? policy : kconfig_own((struct kconfig){v, n}, POLICY);
    bool compacts = read_policy(policy, c->cleanup) & KCLEANUP_COMPACT;
    for (int32_t i = 0; i < fixed.own_n; i++) {
        if (!compacts || !slice_eq_str(fixed.own[i].key, "remote.storage.enable")) {
            v[n++] = fixed.own[i];
        }
    }
    return (struct kconfig){v, n};
}

int64_t klink_choose_tombstones_ms(const struct klink_rules *rules, const struct kconfig *theirs,
                                   struct arena *mem)
{
    const struct klink_choice c = {.theirs = theirs};
    const struct followed *f = find(TOMBSTONES);
    int64_t ms;
    if (follows(rules, f) && !kconfig_own(rules->fixed, POLICY).p &&
        !kconfig_own(rules->fixed, TOMBSTONES).p) {
        return 0;
    }
    bool removes = read_policy(their_policy(&c, mem), 0) & KCLEANUP_COMPACT &&
                   ksetting_read_rate(their_value(&c, f, mem), &ms) && ms < INT64_MAX;
    return !removes ? -1 : ms ? ms : 1;
}

// With fewer replicas than the source, its minimum could leave no broker to spare.
struct klink_copies klink_choose_copies(struct klink_copies theirs, struct klink_copies defaults,
                                        int32_t brokers)
{
    struct klink_copies c = defaults;
    int32_t possible = theirs.replicas < brokers ? theirs.replicas : brokers;
    c.replicas = possible > c.replicas ? possible : c.replicas;
    bool fits = theirs.min_in_sync < c.replicas ||
                (theirs.min_in_sync == c.replicas && theirs.replicas == c.replicas);
    c.min_in_sync = fits && theirs.min_in_sync > c.min_in_sync ? theirs.min_in_sync : c.min_in_sync;
    return c;
}

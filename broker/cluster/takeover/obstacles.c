// SPDX-License-Identifier: Apache-2.0
//
// The commands are those of Kafka, because they are run while Kafka still serves. No message shows
// the value of a broker's setting, which may be a password.
#include "broker/cluster/takeover/obstacles.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/cluster/takeover/export.h"
#include "broker/config/oauth.h"
#include "broker/config/tls.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/subscription.h"
#include "broker/metadata/topics.h"

enum {
    ALL_WAYS = KWAY_BESIDE | KWAY_STOPPED,
    WARNING = 1 << 2,         // stands in place of ways, for what blocks none
    SHOWN_MAX = 20,           // findings in one table of the image; the others are counted
    RANGES_LEVEL = 32,        // the metadata.version from which Kafka 4.4 stores ranges of hosts
    SHARE_KEY_LEVEL_MAX = 29, // Kafka 4.3 has dropped group.share.enable
    TEXT_BYTES = 1024
};

struct search {
    const struct logger *log;
    const struct kraft_image *m;
    const struct ksettings *s;
    unsigned ways, blocked;
    size_t found; // in the current table
    struct arena mem;
    const char *server; // the options with which a tool reaches the cluster
};

// ---- messages

// A word for the shell.
static const char *quote(struct search *x, struct slice word)
{
    struct buf b = {0};
    bool is_plain = word.n > 0;
    for (size_t i = 0; i < word.n; i++) {
        uint8_t c = word.p[i], lower = c | 0x20;
        is_plain &= (lower >= 'a' && lower <= 'z') || (c >= '-' && c <= ':') || c == '_';
        buf_put_slice(&b, c == '\'' ? SLICE_LIT("'\\''") : slice_of(&word.p[i], 1));
    }
    const char *mark = is_plain ? "" : "'";
    const char *text = arena_fmt(&x->mem, "%s%.*s%s", mark, SLICE_ARG(buf_slice(&b)), mark);
    buf_fini(&b);
    return text;
}

// Prefers a broker that runs, and a listener without a login.
static const char *find_server(struct search *x)
{
    const char *best = "--bootstrap-server HOST:PORT";
    int best_rank = 0;
    const void **all = kraft_image_sorted(x->m, KRAFT_BROKERS, &x->mem);
    for (size_t i = 0; i < x->m->tables[KRAFT_BROKERS].n; i++) {
        const struct register_broker_record *b = &((const struct kraft_broker *)all[i])->r;
        for (int32_t k = 0; k < b->endpoints_n; k++) {
            const struct kraft_endpoint *e = &b->endpoints[k];
            bool is_open = e->security_protocol == 0;
            int rank = 1 + is_open + 2 * !b->fenced;
            if (rank > best_rank) {
                bool is_v6 = e->host.n && memchr(e->host.p, ':', e->host.n);
                const char *at = arena_fmt(&x->mem, is_v6 ? "[%.*s]:%u" : "%.*s:%u",
                                           SLICE_ARG(e->host), (uint16_t)e->port);
                best = arena_fmt(&x->mem, "--bootstrap-server %s%s", quote(x, slice_str(at)),
                                 is_open ? "" : " --command-config client.properties");
                best_rank = rank;
            }
        }
    }
    return best;
}

struct remedy {
    const char *tool, *options; // NULL: no command removes it
};

static void report(struct search *x, unsigned ways, struct remedy r, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static void report(struct search *x, unsigned ways, struct remedy r, const char *fmt, ...)
{
    x->blocked |= ways & x->ways;
    if (!(ways & x->ways) || x->found++ >= SHOWN_MAX) {
        return;
    }
    char text[TEXT_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    if (ways == WARNING) {
        log_warn(x->log, "%s", text);
    } else if (r.tool) {
        log_error(x->log, "obstacle: %s: kafka-%s.sh %s %s", text, r.tool, x->server, r.options);
    } else {
        log_error(x->log, "obstacle: %s", text);
    }
}

static const struct remedy none;

// ---- the cluster

static void examine_cluster(struct search *x)
{
    if (x->m->level && x->m->level < KMETADATA_VERSION_MIN) {
        report(x, KWAY_BESIDE, (struct remedy){"features", "upgrade --metadata 3.9"},
               "metadata.version is below 3.9, which a broker under Kafka's controllers needs; "
               "when all nodes have Kafka 3.9 or later, run");
    }
    if (x->m->zk_migration == KRAFT_ZK_MIGRATION || x->m->zk_migration == KRAFT_ZK_PRE_MIGRATION) {
        report(x, ALL_WAYS, none,
               "a migration from ZooKeeper is under way; finish it: when all brokers have "
               "process.roles, restart each controller without "
               "zookeeper.metadata.migration.enable");
    }
}

static bool has_feature(const struct search *x, enum kfeature f)
{
    return kraft_image_feature(x->m, slice_str(kfeature_name(f))) > 0;
}

// Before a protocol of groups had its feature, a key of the file turned it on.
static void examine_previews(struct search *x)
{
    if (x->m->level < KEXPORT_LEVEL_4_0 && x->s->has_consumer_protocol &&
        ksettings_is_given(x->s, "group.coordinator.rebalance.protocols")) {
        report(x, ALL_WAYS, none,
               "group.coordinator.rebalance.protocols turns on the consumer protocol in Kafka 3.9, "
               "but reeve-broker needs the feature group.version for it; if a consumer has "
               "group.protocol=consumer, change that to classic; then take the line out");
    }
    if (has_feature(x, KFEATURE_SHARE) || !kraft_image_topic(x->m, SLICE_LIT(KSHARES_TOPIC))) {
        return;
    }
    const struct kgiven *g = ksettings_given(x->s, SLICE_LIT("group.share.enable"));
    if (x->m->level < KEXPORT_LEVEL_4_1) {
        report(x, ALL_WAYS, (struct remedy){"topics", "--delete --topic " KSHARES_TOPIC},
               "share groups have been used, and no later release reads their records of Kafka "
               "4.0; stop their consumers, and delete the groups with kafka-consumer-groups.sh; "
               "this command then DELETES their offsets");
    } else if (x->m->level <= SHARE_KEY_LEVEL_MAX && g &&
               ksetting_same_word(slice_str(g->value), SLICE_LIT("true"))) {
        report(x, ALL_WAYS, (struct remedy){"features", "upgrade --feature share.version=1"},
               "group.share.enable turns on share groups in Kafka, but reeve-broker needs the "
               "feature share.version for them; run");
    }
}

// Kafka's controllers ignore the file of a broker, and ours fall back on it (docs/decisions/0037).
static void examine_elections(struct search *x)
{
    if (!x->s->is_controller && x->s->topic.unclean_election) {
        report(x, WARNING, none,
               "unclean.leader.election.enable=true in the files of brokers has no effect on "
               "Kafka's controllers, but can allow such elections after a takeover; take the line "
               "out unless you want them");
    }
}

static void examine_feature(struct search *x, const void *entry)
{
    const struct feature_record *f = &((const struct kraft_feature *)entry)->r;
    enum kfeature known = kfeature_find(f->name);
    int16_t most = known < KFEATURES ? kfeatures_supported.levels[known] : 0;
    if (f->level <= most || slice_eq_str(f->name, KRAFT_LEVEL_FEATURE)) {
        return;
    }
    const char *name = quote(x, f->name);
    struct remedy r = {"features", most
                                       ? arena_fmt(&x->mem, "downgrade --feature %s=%d", name, most)
                                       : arena_fmt(&x->mem, "disable --feature %s", name)};
    report(x, ALL_WAYS, r, "the feature %s is at level %d, and reeve-broker has level %d; run",
           name, f->level, most);
}

static void examine_token(struct search *x, const void *entry)
{
    const struct token_record *t = &((const struct kraft_token *)entry)->r;
    if (x->s->is_broker && !*ksettings_token_key(x->s)) {
        report(x, WARNING, none,
               "this broker will refuse the delegation token %.*s of %.*s, because its file has no "
               "delegation.token.secret.key",
               SLICE_ARG(t->token_id), SLICE_ARG(t->owner));
    }
}

// An older Kafka stores any text as a host, and matches it only with the same text.
static void examine_acl(struct search *x, const void *entry)
{
    const struct acl_record *a = &((const struct kraft_acl *)entry)->r;
    if (x->m->level < RANGES_LEVEL && kacl_is_range(a->host)) {
        report(x, WARNING, none,
               "the ACL for %.*s on %s %.*s will apply to the hosts %.*s, while Kafka before 4.4 "
               "ignores it",
               SLICE_ARG(a->principal), kacl_resource_name(a->resource_type),
               SLICE_ARG(a->resource_name), SLICE_ARG(a->host));
    }
    if (kacl_group_of(a->principal).n && koauth_reads_groups(x->s)) {
        report(x, WARNING, none,
               "the ACL for %.*s on %s %.*s will apply to the tokens with this group, while Kafka "
               "ignores it",
               SLICE_ARG(a->principal), kacl_resource_name(a->resource_type),
               SLICE_ARG(a->resource_name));
    }
}

// ---- settings

static struct remedy delete_key(struct search *x, const char *entity, struct slice key)
{
    return (struct remedy){
        "configs", arena_fmt(&x->mem, "--alter %s --delete-config %s", entity, quote(x, key))};
}

static const char *allowed_values(struct search *x, const struct ksetting *k)
{
    struct buf b = {0};
    ksetting_fmt_allowed(k, &b);
    const char *text = arena_fmt(&x->mem, "%.*s", SLICE_ARG(buf_slice(&b)));
    buf_fini(&b);
    return text;
}

// What the store's keys ask for has been judged when the file was read.
static void examine_tiered_topic(struct search *x, struct slice name)
{
    if (x->s->is_broker && !x->s->remote) {
        const char *options =
            arena_fmt(&x->mem,
                      "--alter --topic %s --add-config "
                      "remote.storage.enable=false,remote.log.delete.on.disable=true",
                      quote(x, name));
        report(
            x, ALL_WAYS, (struct remedy){"configs", options},
            "topic %.*s has tiered storage, but this broker has no store that reeve-broker can "
            "use; give it remote.log.storage.system.enable=true and the keys of Aiven's plug-in, "
            "or copy the records that you need to another topic, because this command DELETES "
            "those that are only in the remote storage",
            SLICE_ARG(name));
    }
}

static void examine_topic_key(struct search *x, struct slice name, struct kcluster_setting v)
{
    const struct ksetting *k = ktopic_setting_find(v.key);
    if (slice_eq_str(v.key, "remote.storage.enable") && !ksetting_is_default(k, v.value)) {
        examine_tiered_topic(x, name);
    } else if (!k || (k->flags & KSETTING_IGNORED && !ksetting_is_default(k, v.value))) {
        report(x, WARNING, none, "topic %.*s: %.*s will have no effect: %s", SLICE_ARG(name),
               SLICE_ARG(v.key), k ? k->help : "reeve-broker has no such key");
    } else if (!(k->flags & KSETTING_IGNORED) && !ksetting_accepts(k, v.value)) {
        report(x, ALL_WAYS, delete_key(x, arena_fmt(&x->mem, "--topic %s", quote(x, name)), v.key),
               "topic %.*s has %s=%s, and reeve-broker would use the default, because it must be "
               "%s; change the value, or run",
               SLICE_ARG(name), k->topic_key, quote(x, v.value), allowed_values(x, k));
    }
}

// The listeners play no part here, because a node's file has only its own.
static void examine_broker_key(struct search *x, unsigned ways, struct slice name,
                               struct kcluster_setting v)
{
    struct slice listener;
    const struct ksetting *k = ksetting_find_any(v.key, &listener);
    const char *who = name.n ? arena_fmt(&x->mem, "broker %s", quote(x, name)) : "all brokers";
    struct remedy r =
        delete_key(x, name.n ? arena_fmt(&x->mem, "--%s", who) : "--broker-defaults", v.key);
    if (!k || (k->flags & KSETTING_MISSED && !ksetting_is_default(k, v.value))) {
        report(x, WARNING, none, "the stored key %.*s of %s will have no effect: %s",
               SLICE_ARG(v.key), who, k ? k->help : "reeve-broker has no such key");
    } else if (k->flags & KSETTING_REFUSED && !ksetting_is_default(k, v.value)) {
        report(x, ways, r, "the stored key %.*s of %s asks for %s; to go on without it, run",
               SLICE_ARG(v.key), who, k->help);
    } else if (k->flags & KSETTING_IGNORED || ktls_store_key_of(k) != KTLS_STORE_KEYS) {
        return;
    } else if (!(k->flags & KSETTING_LIVE)) {
        report(x, ways, r,
               "reeve-broker reads %.*s only from server.properties, and it is stored for %s; put "
               "it into the file, restart Kafka there, and run",
               SLICE_ARG(v.key), who);
    } else if (!ksetting_accepts(k, v.value)) {
        report(x, ways, r, "the stored key %.*s of %s must be %s; change the value, or run",
               SLICE_ARG(v.key), who, allowed_values(x, k));
    } else if (x->s->is_controller && !listener.p &&
               slice_has_prefix(v.key, SLICE_LIT("max.connection"))) {
        report(x, WARNING, none,
               "the stored key %.*s of %s will not limit the controller listener; put it into the "
               "file, too",
               SLICE_ARG(v.key), who);
    }
}

// The settings of a broker that has left the cluster do not count. No tool could delete them.
static unsigned ways_of_broker(struct search *x, struct slice name)
{
    int64_t id = x->s->broker_id;
    if (name.n && (!ksetting_read_rate(name, &id) || id > INT32_MAX)) {
        return 0;
    }
    return id == x->s->broker_id                   ? ALL_WAYS
           : kraft_image_broker(x->m, (int32_t)id) ? KWAY_STOPPED
                                                   : 0;
}

static void examine_group_key(struct search *x, struct slice name, struct kcluster_setting v)
{
    for (size_t i = 0; i < kgroup_settings_n; i++) {
        if (slice_eq_str(v.key, kgroup_settings[i].row.topic_key)) {
            return;
        }
    }
    report(x, WARNING, none, "group %.*s: %.*s will have no effect: reeve-broker has no such key",
           SLICE_ARG(name), SLICE_ARG(v.key));
}

static void examine_subscription(struct search *x, const struct kraft_resource *r)
{
    struct arena mem = {0};
    struct buf why = {0};
    struct ksubscription read;
    if (ksubscription_read((struct kconfig){r->settings, r->settings_n}, &mem, &read, &why)) {
        report(x, WARNING, none, "the subscription %.*s will have no effect: %.*s",
               SLICE_ARG(r->name), SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    arena_fini(&mem);
}

static void examine_resource(struct search *x, const void *entry)
{
    const struct kraft_resource *r = entry;
    unsigned ways = r->type == KRAFT_OF_BROKER ? ways_of_broker(x, r->name) : 0;
    for (int32_t i = 0; i < r->settings_n; i++) {
        if (r->type == KRAFT_OF_TOPIC) {
            examine_topic_key(x, r->name, r->settings[i]);
        } else if (r->type == KRAFT_OF_GROUP) {
            examine_group_key(x, r->name, r->settings[i]);
        } else if (ways) {
            examine_broker_key(x, ways, r->name, r->settings[i]);
        }
    }
    if (r->type == KRAFT_OF_CLIENT_METRICS) {
        examine_subscription(x, r);
    }
}

// ---- the search

static unsigned search(const struct logger *log, const struct kraft_image *m,
                       const struct ksettings *s, unsigned ways)
{
    static const struct {
        enum kraft_kind kind;
        void (*examine)(struct search *x, const void *entry);
        const char *name;
    } tables[] = {{KRAFT_FEATURES, examine_feature, "features"},
                  {KRAFT_RESOURCES, examine_resource, "settings"},
                  {KRAFT_ACLS, examine_acl, "ACLs"},
                  {KRAFT_TOKENS, examine_token, "delegation tokens"}};
    struct search x = {.log = log, .m = m, .s = s, .ways = ways};
    x.server = find_server(&x);
    examine_cluster(&x);
    examine_previews(&x);
    examine_elections(&x);
    for (size_t t = 0; t < sizeof(tables) / sizeof(*tables); t++) {
        const void **all = kraft_image_sorted(m, tables[t].kind, &x.mem);
        x.found = 0;
        for (size_t i = 0; i < m->tables[tables[t].kind].n; i++) {
            tables[t].examine(&x, all[i]);
        }
        if (x.found > SHOWN_MAX) {
            log_fmt(log, ways == WARNING ? LOG_WARN : LOG_ERROR, "%zu more %s %s",
                    x.found - SHOWN_MAX, tables[t].name,
                    ways != WARNING                ? "are obstacles"
                    : tables[t].kind == KRAFT_ACLS ? "will apply"
                                                   : "will have no effect");
        }
    }
    arena_fini(&x.mem);
    return x.blocked;
}

unsigned kobstacles_find(const struct logger *log, const struct kraft_image *m,
                         const struct ksettings *s, unsigned ways)
{
    return search(log, m, s, ways & ALL_WAYS);
}

void kobstacles_warn(const struct logger *log, const struct kraft_image *m,
                     const struct ksettings *s)
{
    search(log, m, s, WARNING);
}

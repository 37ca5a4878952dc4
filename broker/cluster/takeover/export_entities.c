// SPDX-License-Identifier: Apache-2.0
//
// Settings, SCRAM credentials, quotas, delegation tokens and ACLs. A setting that Kafka would
// refuse is left out with a note. What cannot be read is a refusal, because without it records or
// access rules may be lost.
#include <math.h>
#include <stdlib.h>

#include "base/base64.h"
#include "broker/auth/scram.h"
#include "broker/auth/sealed.h"
#include "broker/base/common.h"
#include "broker/cluster/takeover/export.h"
#include "broker/cluster/znodes/acl_name.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/config/oauth.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/entities.h"
#include "broker/metadata/token.h"
#include "broker/storage/files/checkpoint.h"

#define MIN_INSYNC        "min.insync.replicas"
#define SEGMENT_BYTES_MIN "1048576" // in Kafka 4 (KIP-1030)

static const char *path_of(struct kexport *x, uint32_t node)
{
    struct buf path = {0};
    tree_path(x->tree, node, &path);
    const char *text = arena_fmt(&x->mem, "%.*s", SLICE_ARG(buf_slice(&path)));
    buf_fini(&path);
    const char *entity = kznode_below(text + strlen(x->root), KZ_CONFIG);
    return entity ? entity : text;
}

static void note(struct kexport *x, uint32_t node, struct slice key, const char *what)
{
    buf_fmt(&x->notes, "%s: %.*s %s\n", path_of(x, node), SLICE_ARG(key), what);
}

static struct kcluster_topic read_settings(struct kexport *x, uint32_t node)
{
    struct kcluster_topic t = {0};
    struct slice data = node ? tree_node_data(x->tree, node) : SLICE_NULL;
    if (data.n && !kznode_get_settings(data, &x->mem, &t)) {
        kexport_refuse(x, "the settings of %s are malformed; start the cluster and set them again",
                       path_of(x, node));
    }
    return t;
}

// ---- settings

// The following functions return the value for Kafka, or null.
static struct slice checked_value(struct kexport *x, uint32_t node, const struct ksetting *k,
                                  struct kcluster_setting s)
{
    bool is_4 = x->level >= KEXPORT_LEVEL_4_0;
    int64_t bytes;
    if (k->flags & KSETTING_OLD && is_4) {
        note(x, node, s.key, "is left out, because Kafka 4 has removed it");
        return SLICE_NULL;
    }
    if (!ksetting_accepts(k, s.value)) {
        note(x, node, s.key, "is left out, because its value is invalid");
        return SLICE_NULL;
    }
    if (is_4 && strcmp(k->key, "log.segment.bytes") == 0 &&
        plog_number(slice_trim(s.value), &bytes) && bytes < strtoll(SEGMENT_BYTES_MIN, NULL, 10)) {
        note(x, node, s.key, "is raised to " SEGMENT_BYTES_MIN ", the minimum of Kafka 4");
        return SLICE_LIT(SEGMENT_BYTES_MIN);
    }
    return s.value;
}

// Kafka refuses every later change of a topic that has a key which it does not know.
static struct slice topic_value(struct kexport *x, uint32_t node, struct kcluster_setting s)
{
    const struct ksetting *k = ktopic_setting_find(s.key);
    if (!k || k->flags & KSETTING_OWN ||
        (k->flags & KSETTING_NEW && x->level < KEXPORT_LEVEL_4_4)) {
        note(x, node, s.key, "is left out, because this release of Kafka has no such key");
        return SLICE_NULL;
    }
    return checked_value(x, node, k, s);
}

// KRaft stores passwords in clear.
static struct slice broker_value(struct kexport *x, uint32_t node, struct kcluster_setting s)
{
    if (!ksealed_is(s.value)) {
        const struct ksetting *k = ksetting_find(s.key);
        return k ? checked_value(x, node, k, s) : s.value;
    }
    struct slice plain = ksealed_open(x->set->encoder_secret, s.value, &x->mem);
    plain = plain.p ? plain : ksealed_open(x->set->encoder_old_secret, s.value, &x->mem);
    if (!plain.p) {
        kexport_refuse(x,
                       "%s: %.*s cannot be decrypted; the file of each node needs the "
                       "password.encoder.secret with which it was stored",
                       path_of(x, node), SLICE_ARG(s.key));
    }
    return plain;
}

static void put_setting(struct kexport *x, enum kraft_resource_type type, struct slice name,
                        struct slice key, struct slice value)
{
    struct kraft_record r = kraft_record_of(KRAFT_CONFIG_RECORD);
    r.config = (struct config_record){(int8_t)type, name, key, value};
    kexport_put(x, &r);
}

void kexport_settings(struct kexport *x, uint32_t node, enum kraft_resource_type type,
                      struct slice name)
{
    struct kcluster_topic t = read_settings(x, node);
    for (int32_t i = 0; i < t.settings_n; i++) {
        struct kcluster_setting s = t.settings[i];
        if (type == KRAFT_OF_TOPIC) {
            s.value = topic_value(x, node, s);
        } else if (type == KRAFT_OF_BROKER) {
            s.value = broker_value(x, node, s);
        } else if (type == KRAFT_OF_GROUP && x->level < KEXPORT_LEVEL_4_0) {
            note(x, node, s.key, "is left out, because groups have no settings before Kafka 4");
            continue;
        }
        if (s.value.p) {
            put_setting(x, type, name, s.key, s.value);
        }
    }
}

static struct slice name_of(struct kexport *x, uint32_t node)
{
    return kentity_decode(tree_node_name(x->tree, node), &x->mem);
}

static void put_resources(struct kexport *x, const char *folder, enum kraft_resource_type type)
{
    for (uint32_t node = kexport_first(x, kexport_find(x, "%s", folder)); node;
         node = tree_next_sibling(x->tree, node)) {
        struct slice name = name_of(x, node);
        kexport_settings(x, node, type, name.p ? name : SLICE_LIT(""));
    }
}

static int64_t minimum_of_files(struct kexport *x)
{
    struct kcommon_file *files = arena_zalloc(&x->mem, x->roll->n * sizeof(*files));
    for (size_t i = 0; i < x->roll->n; i++) {
        files[i].roles = x->roll->v[i].is_controller ? KCOMMON_CONTROLLER : KCOMMON_BROKER;
        files[i].values[KCOMMON_MIN_INSYNC] = x->roll->v[i].min_insync;
    }
    return kcommon_decide(files, x->roll->n, KCOMMON_MIN_INSYNC);
}

static struct slice stored_minimum(struct kexport *x, const char *broker)
{
    return kraft_resource_get(kraft_image_resource(&x->image, KRAFT_OF_BROKER, slice_str(broker)),
                              SLICE_LIT(MIN_INSYNC));
}

// With an ELR, Kafka's controller and all leaders must have the same minimum. Kafka stores it for
// the whole cluster when the feature is raised.
static void settle_minimum(struct kexport *x)
{
    if (!kraft_image_feature(&x->image, slice_str(kfeature_name(KFEATURE_ELR)))) {
        return;
    }
    int64_t minimum = minimum_of_files(x), stored;
    for (const struct kroll_node *n = x->roll->v; n < x->roll->v + x->roll->n; n++) {
        if (stored_minimum(x, arena_fmt(&x->mem, "%d", n->id)).p) {
            kexport_refuse(x,
                           "broker %d has a " MIN_INSYNC " of its own, which Kafka forbids with "
                           "eligible leader replicas; start the cluster and remove it with `reeve "
                           "kafka config unset`",
                           n->id);
        }
    }
    if (plog_number(slice_trim(stored_minimum(x, "")), &stored)) {
        minimum = stored;
    } else {
        const char *text = arena_fmt(&x->mem, "%d", (int)minimum);
        put_setting(x, KRAFT_OF_BROKER, SLICE_LIT(""), SLICE_LIT(MIN_INSYNC), slice_str(text));
    }
    x->min_insync = (int32_t)minimum;
}

// ---- users, clients and addresses

static void put_credential(struct kexport *x, uint32_t node, enum scram_digest digest,
                           struct slice text)
{
    struct scram_keys keys;
    struct slice user = name_of(x, node);
    size_t key_n = digest == SCRAM_SHA_256 ? SCRAM_KEY_MAX / 2 : SCRAM_KEY_MAX, salt_n;
    uint8_t *salt = arena_alloc(&x->mem, text.n + 2);
    if (!user.p || !scram_keys_read(&keys, digest, text) ||
        !base64_decode(salt, &salt_n, keys.salt)) {
        note(x, node, SLICE_LIT("a SCRAM credential"), "is left out, because it is malformed");
        return;
    }
    struct kraft_record r = kraft_record_of(KRAFT_SCRAM_RECORD);
    r.scram = (struct scram_record){.name = user,
                                    .mechanism = digest == SCRAM_SHA_256 ? 1 : 2,
                                    .salt = slice_of(salt, salt_n),
                                    .stored_key = slice_of(keys.stored, key_n),
                                    .server_key = slice_of(keys.server, key_n),
                                    .iterations = keys.iterations};
    kexport_put(x, &r);
}

static bool is_quota_key(struct slice key, struct slice type)
{
    if (slice_eq_str(type, "ip")) {
        return slice_eq_str(key, "connection_creation_rate");
    }
    return slice_eq_str(key, "producer_byte_rate") || slice_eq_str(key, "consumer_byte_rate") ||
           slice_eq_str(key, "request_percentage") || slice_eq_str(key, "controller_mutation_rate");
}

static void put_quotas(struct kexport *x, uint32_t node, struct quota_record_entity *entity,
                       int32_t n)
{
    struct kcluster_topic t = read_settings(x, node);
    bool is_user = n == 1 && slice_eq_str(entity->type, "user");
    for (int32_t i = 0; i < t.settings_n; i++) {
        struct kcluster_setting s = t.settings[i];
        char *end, *text = arena_fmt(&x->mem, "%.*s", SLICE_ARG(slice_trim(s.value)));
        double value = strtod(text, &end);
        if (is_user && slice_eq_str(s.key, "SCRAM-SHA-256")) {
            put_credential(x, node, SCRAM_SHA_256, s.value);
        } else if (is_user && slice_eq_str(s.key, "SCRAM-SHA-512")) {
            put_credential(x, node, SCRAM_SHA_512, s.value);
        } else if (is_quota_key(s.key, entity->type) && !*end && isfinite(value) && value > 0) {
            struct kraft_record r = kraft_record_of(KRAFT_QUOTA_RECORD);
            r.quota = (struct quota_record){entity, n, s.key, value, false};
            kexport_put(x, &r);
        } else {
            note(x, node, s.key, "is left out, because it is no valid quota");
        }
    }
}

static void put_clients(struct kexport *x, uint32_t folder, struct quota_record_entity entity[2])
{
    bool is_clients = slice_eq_str(tree_node_name(x->tree, folder), "clients");
    for (uint32_t node = is_clients ? kexport_first(x, folder) : 0; node;
         node = tree_next_sibling(x->tree, node)) {
        entity[1] = (struct quota_record_entity){SLICE_LIT("client-id"), name_of(x, node)};
        put_quotas(x, node, entity, 2);
    }
}

static void put_entities(struct kexport *x, const char *folder, const char *type)
{
    for (uint32_t node = kexport_first(x, kexport_find(x, "%s", folder)); node;
         node = tree_next_sibling(x->tree, node)) {
        struct quota_record_entity entity[2] = {{slice_str(type), name_of(x, node)}};
        put_quotas(x, node, entity, 1);
        for (uint32_t below = strcmp(type, "user") ? 0 : kexport_first(x, node); below;
             below = tree_next_sibling(x->tree, below)) {
            put_clients(x, below, entity);
        }
    }
}

// ---- delegation tokens

// Expired ones go, too, because the result must not depend on a clock. Kafka removes them.
static void put_tokens(struct kexport *x)
{
    for (uint32_t node = kexport_first(x, kexport_find(x, KZ_TOKENS)); node;
         node = tree_next_sibling(x->tree, node)) {
        struct kcluster_topic t = {.name = ktoken_path(name_of(x, node), &x->mem)};
        struct kraft_record r = kraft_record_of(KRAFT_TOKEN_RECORD);
        if (kznode_get_token(tree_node_data(x->tree, node), &x->mem, &t) &&
            ktoken_read(&t, &x->mem, &r.token)) {
            kexport_put(x, &r);
        } else {
            note(x, node, SLICE_LIT("the token"), "is left out, because it is malformed");
        }
    }
}

// ---- ACLs

// An older Kafka ignores a range of hosts, and cannot list an unknown operation. Such an ACL is
// never left out, because a resource without ACLs may be open to everyone.
static void check_release(struct kexport *x, uint32_t node, const struct kacl *acl)
{
    bool is_ignored = x->level < KEXPORT_LEVEL_4_4 && kacl_is_range(acl->host);
    bool is_unknown = x->level < KEXPORT_LEVEL_4_1 && acl->operation == KACL_TWO_PHASE_COMMIT;
    if (is_unknown || (is_ignored && acl->permission == KACL_DENY)) {
        kexport_refuse(x,
                       "%s: the ACL \"%.*s\" for %.*s needs Kafka %s. Name the release of Kafka "
                       "with --release, or start the cluster and delete the ACL",
                       path_of(x, node), SLICE_ARG(kacl_fmt(acl, &x->mem)),
                       SLICE_ARG(acl->principal), is_ignored ? "4.4" : "4.1");
    } else if (is_ignored) {
        note(x, node, acl->host, "matches no client before Kafka 4.4");
    }
}

// Kafka stores an ACL for a group, and applies it to nobody. A controller's file need not show that
// brokers read groups, so the note is always due.
static void check_group(struct kexport *x, uint32_t node, const struct kacl *acl)
{
    if (!kacl_group_of(acl->principal).n) {
        return;
    }
    if (acl->permission == KACL_DENY && koauth_reads_groups(x->set)) {
        kexport_refuse(x,
                       "%s: Kafka would ignore the ACL \"%.*s\" for %.*s. Start the cluster, and "
                       "replace it by ACLs for users",
                       path_of(x, node), SLICE_ARG(kacl_fmt(acl, &x->mem)),
                       SLICE_ARG(acl->principal));
    } else {
        note(x, node, acl->principal, "matches no client of Kafka");
    }
}

static void put_acls(struct kexport *x, uint32_t node, const struct kacl_target *target)
{
    struct kcluster_topic t = {0};
    struct slice data = tree_node_data(x->tree, node);
    bool good = !data.n || kznode_get_acls(data, &x->mem, &t);
    for (int32_t i = 0; good && i < t.settings_n; i++) {
        struct kacl acl;
        good = kacl_read(t.settings[i].key, t.settings[i].value, &acl);
        if (good) {
            check_release(x, node, &acl);
            check_group(x, node, &acl);
            const char *name =
                arena_fmt(&x->mem, "%s\n%.*s\n%.*s\n%d", path_of(x, node), SLICE_ARG(acl.principal),
                          SLICE_ARG(t.settings[i].value), i);
            struct kraft_record r = kraft_record_of(KRAFT_ACL_RECORD);
            r.acl =
                (struct acl_record){kexport_id(name), target->type, target->name,  target->pattern,
                                    acl.principal,    acl.host,     acl.operation, acl.permission};
            kexport_put(x, &r);
        }
    }
    if (!good) {
        kexport_refuse(x, "the ACLs of %s %.*s are malformed, and may deny something",
                       kacl_resource_name(target->type), SLICE_ARG(target->name));
    }
}

// Kafka in ZooKeeper mode writes a znode for each part of a name with slashes.
static void put_names(struct kexport *x, uint32_t parent, const char *prefix,
                      struct kacl_target target)
{
    for (uint32_t node = kexport_first(x, parent); node; node = tree_next_sibling(x->tree, node)) {
        struct slice part = kznode_acl_resource(tree_node_name(x->tree, node), &x->mem);
        const char *name = arena_fmt(&x->mem, "%s%.*s", prefix, SLICE_ARG(part));
        target.name = slice_str(name);
        put_acls(x, node, &target);
        put_names(x, node, arena_fmt(&x->mem, "%s/", name), target);
    }
}

static void put_patterns(struct kexport *x, const char *folder, enum kacl_pattern pattern)
{
    for (int type = KACL_TOPIC; type < KACL_RESOURCES; type++) {
        uint32_t all = kexport_find(x, "%s/%s", folder, kacl_resource_name((int8_t)type));
        put_names(x, all, "",
                  (struct kacl_target){.type = (int8_t)type, .pattern = (int8_t)pattern});
    }
}

static void note_links(struct kexport *x)
{
    for (uint32_t node = kexport_first(x, kexport_find(x, KZ_LINKS)); node;
         node = tree_next_sibling(x->tree, node)) {
        if (read_settings(x, node).settings_n) {
            note(x, node, SLICE_LIT("the link"), "is left out, because Kafka has no links");
        }
    }
}

void kexport_entities(struct kexport *x)
{
    note_links(x);
    put_resources(x, KZ_BROKER_CONFIGS, KRAFT_OF_BROKER);
    put_resources(x, KZ_GROUPS, KRAFT_OF_GROUP);
    put_resources(x, KZ_CLIENT_METRICS, KRAFT_OF_CLIENT_METRICS);
    settle_minimum(x);
    put_entities(x, KZ_USERS, "user");
    put_entities(x, KZ_CLIENTS, "client-id");
    put_entities(x, KZ_IPS, "ip");
    put_tokens(x);
    put_patterns(x, KZ_ACLS, KACL_LITERAL);
    put_patterns(x, KZ_PREFIXED_ACLS, KACL_PREFIXED);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/contents.h"

#include "base/hash.h"
#include "base/slice_text.h"
#include "broker/base/common.h"
#include "broker/metadata/links.h"
#include "broker/metadata/stored_settings.h"
#include "broker/replication/replica/lifecycle.h"
#include "broker/storage/tier/record.h"

// A restored topic must not lose records because the new brokers have other defaults.
static const char *const deleting_keys[] = {"cleanup.policy", "retention.bytes", "retention.ms"};
enum { DELETING_KEYS = sizeof(deleting_keys) / sizeof(*deleting_keys) };

static bool is_broker(struct slice path)
{
    return slice_has_prefix(path, SLICE_LIT("brokers/"));
}

// Null: this release does not know the key.
static struct slice default_of(const struct kmetadata *meta, struct slice key, struct arena *mem)
{
    const struct ksetting *k = ktopic_setting_find(key);
    int8_t source;
    return k ? kconfig_broker_value(meta, k, mem, &source) : SLICE_NULL;
}

// ---- saving

// Kafka's tools and earlier releases can store a longer string. It must not stop the backup.
static bool fits(const struct kmetadata *meta, struct slice owner, const struct kcluster_setting *x)
{
    bool does = x->key.n <= KLIMIT_STRING_BYTES && x->value.n <= KLIMIT_STRING_BYTES;
    if (!does) {
        log_some(
            &meta->env->log, LOG_WARN, LOG_ONE, hash_bytes(0, owner),
            "The backup lacks %.*s of %.*s, because it is too long (" KLIMIT_NAME(STRING_BYTES) ")",
            SLICE_ARG(kmsg_shorten(x->key)), SLICE_ARG(owner));
    }
    return does;
}

static void add_topic(const struct kmetadata *meta, const struct ktopic *t, struct arena *mem,
                      struct saved_cluster *c)
{
    const struct kcluster_topic *image = t->image;
    if (image->deleting || !image->partitions_n || ktopic_name_is_internal(image->name) ||
        slice_eq_str(image->name, KTIER_TOPIC)) {
        return;
    }
    const struct kcluster_partition *first = &image->partitions[0];
    int32_t replicas = first->replicas_n - first->removing_n;
    struct saved_topic *to = &c->topics[c->topics_n++];
    *to = (struct saved_topic){.name = image->name,
                               .partitions = image->partitions_n,
                               .replication_factor = (int16_t)(replicas > 1 ? replicas : 1),
                               .has_records = t->conf.remote || kreplicas_back_up(&t->conf),
                               .settings = kmsg_make(mem, &kmsg_saved_setting, image->settings_n)};
    memcpy(to->id.bytes, image->id, sizeof(to->id.bytes));
    for (int32_t i = 0; i < image->settings_n; i++) {
        const struct kcluster_setting *x = &image->settings[i];
        bool names_brokers = slice_ends_with(x->key, ".replication.throttled.replicas");
        if (!names_brokers && fits(meta, image->name, x)) {
            to->settings[to->settings_n++] = (struct saved_setting){x->key, x->value};
        }
    }
}

// The passwords and private keys of a broker's listeners are never restored, so none is saved. An
// unknown key may be the password of a plug-in.
static bool may_save(const struct kmetadata *meta, struct slice path, struct slice key)
{
    struct slice listener;
    if (is_broker(path)) {
        const struct ksetting *k = ksetting_find_any(key, &listener);
        return k ? k->type != KSETTING_SECRET : meta->set->remote_backup_secrets;
    }
    bool is_credential =
        slice_has_prefix(path, SLICE_LIT("users/")) && slice_has_prefix(key, SLICE_LIT("SCRAM-"));
    return !is_credential || meta->set->remote_backup_secrets;
}

static void add_entity(const struct kmetadata *meta, const struct kcluster_topic *image,
                       struct arena *mem, struct saved_cluster *c)
{
    // A restored topic has another id and may lack records, so it is no mirror.
    if (!image->settings_n || slice_eq_str(image->name, KCOMMON_ENTITY) ||
        slice_eq_str(image->name, KHEALING_ENTITY) || slice_eq_str(image->name, KSAVED_ENTITY) ||
        klinks_own_path(image->name) || image->name.n > KLIMIT_STRING_BYTES) {
        return;
    }
    struct saved_entity *to = &c->entities[c->entities_n++];
    *to = (struct saved_entity){image->name, kmsg_make(mem, &kmsg_saved_setting, image->settings_n),
                                0};
    for (int32_t i = 0; i < image->settings_n; i++) {
        struct kcluster_setting x = image->settings[i];
        x.value = may_save(meta, image->name, x.key) ? x.value : SLICE_NULL;
        if (fits(meta, image->name, &x)) {
            to->settings[to->settings_n++] = (struct saved_setting){x.key, x.value};
        }
    }
}

struct saved_cluster *kcontents_of(const struct kmetadata *meta, struct arena *mem)
{
    struct saved_cluster *c = kmsg_make(mem, &kmsg_saved_cluster, 1);
    const struct ktopic *groups = ktopics_get(&meta->topics, SLICE_LIT(KGROUPS_TOPIC));
    c->cluster_id = slice_str(meta->self.cluster_id ? meta->self.cluster_id : "");
    c->group_partitions = groups ? groups->image->partitions_n : 0;
    c->topics = kmsg_make(mem, &kmsg_saved_topic, (int32_t)meta->topics.table.n);
    for (size_t i = 0; i < meta->topics.table.n; i++) {
        add_topic(meta, meta->topics.by_name[i], mem, c);
    }
    c->entities = kmsg_make(mem, &kmsg_saved_entity, (int32_t)meta->entities.table.n);
    for (const struct kentity **e = kentities_sorted(&meta->entities, mem); *e; e++) {
        add_entity(meta, (*e)->image, mem, c);
    }
    c->defaults = kmsg_make(mem, &kmsg_saved_setting, DELETING_KEYS);
    for (; c->defaults_n < DELETING_KEYS; c->defaults_n++) {
        struct slice key = slice_str(deleting_keys[c->defaults_n]);
        struct kcluster_setting x = {key, default_of(meta, key, mem)};
        c->defaults[c->defaults_n] = (struct saved_setting){
            key, fits(meta, SLICE_LIT("the defaults"), &x) ? x.value : SLICE_NULL};
    }
    c->features = kmsg_make(mem, &kmsg_saved_setting, KFEATURES);
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        c->features[c->features_n++] = (struct saved_setting){
            slice_str(kfeature_name(f)), slice_str(arena_fmt(mem, "%d", meta->features.levels[f]))};
    }
    return c;
}

// ---- restoring

void kcontents_show(const struct kmetadata *meta, struct saved_cluster *c, struct arena *mem)
{
    for (int32_t i = 0; i < c->entities_n; i++) {
        for (int32_t k = 0; k < c->entities[i].settings_n; k++) {
            c->entities[i].settings[k].value = SLICE_NULL;
        }
    }
    int32_t n = 0;
    for (int32_t i = 0; i < c->defaults_n; i++) {
        struct saved_setting x = c->defaults[i];
        if (x.value.p && !slice_eq(x.value, default_of(meta, x.name, mem))) {
            c->defaults[n++] = x;
        }
    }
    c->defaults_n = n;
}

// The keys of ACLs are principals, which occur once for each of their rules.
static bool has_setting(const struct kentity *e, const struct saved_setting *x, bool of_acls)
{
    for (int32_t i = 0; e && i < e->image->settings_n; i++) {
        const struct kcluster_setting *own = &e->image->settings[i];
        if (slice_eq(own->key, x->name) && (!of_acls || slice_eq(own->value, x->value))) {
            return true;
        }
    }
    return false;
}

// NULL: the setting can be restored.
static const char *obstacle(const struct kmetadata *meta, struct slice path,
                            const struct saved_setting *x, struct arena *mem)
{
    if (!x->value.p) {
        return "it is a secret, which the backup does not have";
    }
    struct buf why = {0};
    bool is_good =
        !is_broker(path) ||
        kstored_check_for_other(meta->config.file, (struct kcluster_setting){x->name, x->value},
                                SLICE_NULL, &why);
    const char *text = is_good ? NULL : arena_fmt(mem, "%.*s", SLICE_ARG(buf_slice(&why)));
    buf_fini(&why);
    return text;
}

static void compare_features(const struct kmetadata *meta, const struct saved_cluster *c,
                             struct arena *mem, struct restore_cluster_response *to)
{
    for (int32_t i = 0; i < c->features_n; i++) {
        const struct saved_setting *x = &c->features[i];
        enum kfeature f = kfeature_find(x->name);
        int64_t level = slice_number_or(x->value, INT16_MAX, 0);
        if (level > (f < KFEATURES ? meta->features.levels[f] : 0)) {
            to->losses[to->losses_n++] = slice_str(
                arena_fmt(mem, "the level of a feature: run `reeve kafka feature set %.*s=%d`",
                          SLICE_ARG(x->name), (int)level));
        }
    }
}

int32_t kcontents_find_missing(const struct kmetadata *meta, const struct saved_cluster *c,
                               bool of_acls, struct arena *mem, struct restore_cluster_response *to,
                               struct kcontents_change **changes)
{
    size_t most = (size_t)c->features_n + 1;
    for (int32_t i = 0; i < c->entities_n; i++) {
        most += (size_t)c->entities[i].settings_n;
    }
    to->losses = arena_alloc(mem, most * sizeof(*to->losses));
    to->losses_n = 0;
    struct kcluster_setting *next = arena_alloc(mem, most * sizeof(*next));
    *changes = arena_alloc(mem, ((size_t)c->entities_n + 1) * sizeof(**changes));
    int32_t n = 0;
    for (int32_t i = 0; i < c->entities_n; i++) {
        const struct saved_entity *e = &c->entities[i];
        const struct kentity *present = kentities_get(&meta->entities, e->path);
        struct kcontents_change change = {e->path, next, 0};
        for (int32_t k = 0; k < e->settings_n && ksaved_is_acls(e) == of_acls; k++) {
            const struct saved_setting *x = &e->settings[k];
            if (has_setting(present, x, of_acls)) {
                continue;
            }
            const char *why = obstacle(meta, e->path, x, mem);
            if (why) {
                to->losses[to->losses_n++] = kmsg_shorten(slice_str(arena_fmt(
                    mem, "%.*s of %.*s: %s", SLICE_ARG(x->name), SLICE_ARG(e->path), why)));
            } else {
                change.settings[change.settings_n++] = (struct kcluster_setting){x->name, x->value};
            }
        }
        next += change.settings_n;
        (*changes)[n] = change;
        n += change.settings_n > 0;
    }
    if (!of_acls) {
        compare_features(meta, c, mem, to);
    }
    return n;
}

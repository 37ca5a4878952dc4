// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/upkeep.h"

#include "base/log_rate.h"
#include "broker/config/roles.h"

enum { STAGE_MIRRORS = 500 }; // other work of the loop comes between the stages

// ---- states

void klink_review_mirror(struct klink_job *j, const struct klink_selection *selection,
                         struct slice name, struct klink_sighting seen)
{
    const struct kmetadata *meta = j->keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    struct kmirror m = kmirror_stored(meta, name);
    seen.own = own ? own->image : NULL;
    seen.is_excluded = klink_excludes_mirror(selection, name);
    seen.now_ms = meta->env->wall.ms;
    if (!slice_eq(m.link, j->name) || !klink_review(&m, &seen)) {
        return;
    }
    if (!m.state) {
        klink_remove_leftover(j, name, m);
        return;
    }
    if (m.state == KMIRROR_STOPPED) {
        log_some(&meta->env->log, klink_is_orphan(m.state, m.why) ? LOG_WARN : LOG_ERROR, LOG_MANY,
                 0, "the mirror %.*s stops, and keeps its records; %.*s", SLICE_ARG(name),
                 SLICE_ARG(m.why));
    }
    klink_put_mirror(j, name, &m)->is_needed = false;
}

// ---- settings

struct klink_rules klink_rules_of(const struct klink_conf *conf, struct arena *mem)
{
    return (struct klink_rules){.fixed = klink_conf_below(conf, KLINK_SETTING, mem),
                                .is_archive = conf->is_archive};
}

static struct slice value_of(const struct kmetadata *meta, const struct ktopic *t,
                             const struct ksetting *k, struct arena *mem)
{
    struct kconfig own = {t ? t->image->settings : NULL, t ? t->image->settings_n : 0};
    int8_t source;
    return kconfig_value(meta, own, k, mem, &source);
}

const char *klink_find_overwritten(const struct kmetadata *meta, const struct ktopic *t,
                                   struct kconfig after, struct arena *mem)
{
    struct kmirror m = kmirror_of(meta, t);
    if (!m.state || m.state == KMIRROR_ENDING || m.state == KMIRROR_ENDED) {
        return NULL;
    }
    struct klink_conf conf = klink_conf_get(meta, m.link);
    struct klink_rules rules = klink_rules_of(&conf, mem);
    rules.is_own = m.is_own;
    for (const struct ksetting *k = ktopic_settings; k < ktopic_settings + ktopic_settings_n; k++) {
        int8_t source;
        if (klink_governs(&rules, slice_str(k->topic_key)) &&
            !slice_eq(value_of(meta, t, k, mem), kconfig_value(meta, after, k, mem, &source))) {
            return k->topic_key;
        }
    }
    return NULL;
}

static bool is_taken(struct klink_job *j, struct slice name, struct kcluster_setting s)
{
    struct buf why = {0};
    bool is = kconfig_check(j->keeper->meta, s.key, s.value, &why);
    buf_fini(&why);
    if (!is) {
        klink_trouble(j,
                      "this cluster does not take %.*s=%.*s of %.*s; choose a value with `reeve "
                      "kafka link alter --set`",
                      SLICE_ARG(s.key), SLICE_ARG(s.value), SLICE_ARG(name));
    }
    return is;
}

// Kafka 3 allows smaller segments, and their size is not worth a trouble.
static bool is_tiny_segment(const struct kmetadata *meta, struct kcluster_setting s)
{
    int64_t bytes;
    return slice_eq_str(s.key, "segment.bytes") && ksetting_read_rate(s.value, &bytes) &&
           !kroles_allow_segment_bytes(meta->set, bytes);
}

// Compares the values in force, because the defaults of the clusters may differ. But a value that
// is never compared again must not depend on a default.
struct kconfig klink_lacking_settings(struct klink_job *j, struct klink_rules rules,
                                      struct slice name, const struct kconfig *theirs,
                                      bool *is_troubled)
{
    const struct kmetadata *meta = j->keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    struct arena mem = {0};
    rules.is_own = kmirror_of(meta, own).is_own;
    struct kconfig wanted = klink_choose_settings(
        &(struct klink_choice){rules, theirs, own ? own->conf.cleanup : meta->set->topic.cleanup,
                               !own},
        &mem);
    struct kcluster_setting *v = arena_alloc(&mem, (size_t)wanted.own_n * sizeof(*v));
    int32_t n = 0;
    for (const struct kcluster_setting *s = wanted.own; s < wanted.own + wanted.own_n; s++) {
        const struct ksetting *k = ktopic_setting_find(s->key);
        if (!is_taken(j, name, *s)) {
            *is_troubled = true;
        } else if (!is_tiny_segment(meta, *s) &&
                   (!klink_governs(&rules, s->key) ||
                    !slice_eq(ksetting_spell(k, s->value, &mem), value_of(meta, own, k, &mem)))) {
            v[n++] = *s;
        }
    }
    wanted = kconfig_after((struct kconfig){v, n}, NULL, 0, &j->task.mem);
    arena_fini(&mem);
    return wanted;
}

void klink_put_settings(struct ktask *t, struct slice name, struct kconfig settings,
                        struct incremental_alter_configs_request *q)
{
    if (!settings.own_n) {
        return;
    }
    struct incremental_alter_configs_request_resource *to = &q->resources[q->resources_n++];
    to->resource_type = KCONFIG_OF_TOPIC;
    to->resource_name = name;
    to->configs = KTASK_ARRAY(t, incremental_alter_configs_request_config, settings.own_n);
    for (; to->configs_n < settings.own_n; to->configs_n++) {
        struct kcluster_setting s = settings.own[to->configs_n];
        to->configs[to->configs_n] =
            (struct incremental_alter_configs_request_config){s.key, KCONFIG_SET, s.value};
    }
}

bool klink_is_refused(struct klink_job *j, const char *what, struct slice name, int16_t error,
                      struct slice text)
{
    if (error) {
        klink_trouble(j, "this cluster does not %s %.*s: %.*s", what, SLICE_ARG(name),
                      SLICE_ARG(text.n ? text : slice_str(kerr_name(error))));
    }
    return error;
}

// ---- the job

struct upkeep {
    struct klink_job job; // first
    const struct slice *next;
    struct kcall *changes; // or NULL
};

static void run_stage(struct ktask *t)
{
    struct upkeep *x = (struct upkeep *)t;
    const struct incremental_alter_configs_response *r =
        x->changes ? ktask_response(t, x->changes) : NULL;
    for (int32_t i = 0; r && i < r->responses_n; i++) {
        const struct incremental_alter_configs_response_result *y = &r->responses[i];
        klink_is_refused(&x->job, "take the settings of", y->resource_name, y->error_code,
                         y->error_message);
    }
    if (t->failure.code || !x->next->p) {
        return;
    }
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_rules rules = klink_rules_of(&conf, &t->mem);
    struct klink_selection selection;
    struct incremental_alter_configs_request *q = KTASK_NEW(t, incremental_alter_configs_request);
    q->resources = KTASK_ARRAY(t, incremental_alter_configs_request_resource, STAGE_MIRRORS);
    klink_select(&conf, &t->mem, &selection);
    for (int i = 0; i < STAGE_MIRRORS && x->next->p; i++, x->next++) {
        enum kmirror_state state = klink_mirror(&x->job, *x->next).state;
        bool is_troubled = false;
        if (state == KMIRROR_COPYING || state == KMIRROR_STOPPED) {
            klink_review_mirror(&x->job, &selection, *x->next, (struct klink_sighting){0});
            klink_put_settings(t, *x->next,
                               klink_lacking_settings(&x->job, rules, *x->next, NULL, &is_troubled),
                               q);
        }
    }
    x->changes =
        q->resources_n ? ktask_send(t, kto_controller(), KAPI_incremental_alter_configs, q) : NULL;
    ktask_after(t, 1, run_stage);
}

void klink_keep_up(struct klink_job *parent)
{
    struct klink_conf conf = klink_conf_of(parent);
    struct klink_rules rules = klink_rules_of(&conf, &parent->task.mem);
    if (rules.is_archive || rules.fixed.own_n || conf.excluded_topics.n) {
        struct upkeep *x = klink_job_child(parent, sizeof(*x));
        x->next = klinks_list(parent->keeper->meta, KMIRRORS_FOLDER, &x->job.task.mem);
        ktask_then(&x->job.task, run_stage);
    }
}

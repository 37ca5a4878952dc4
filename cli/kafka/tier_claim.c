// SPDX-License-Identifier: Apache-2.0
//
// tier claim: lets a cluster use the store that its brokers see (docs/decisions/0049).
//
//   all brokers see the same -> its last user is silent -> take it -> all brokers may write
#include "broker/metadata/saved.h"
#include "cli/kafka/kshell.h"

enum { POLL_MS = 300, SKEW_MS = 300000 };

// Repeats a step while the store or the broker is not ready. NULL: *code has the exit code.
static const struct restore_cluster_response *ask(struct kshell *k, int32_t broker,
                                                  struct restore_cluster_request q, int *code)
{
    struct mono began = k->env->now;
    const struct restore_cluster_response *a;
    do {
        a = kshell_call(k, kto_node(broker), KAPI_restore_cluster, &q, code);
    } while (a && a->error_code == KERR_KAFKA_STORAGE_ERROR &&
             mono_diff_ms(k->env->now, began) < k->timeout_ms && kshell_sleep(k, POLL_MS));
    if (a && a->error_code && a->error_message.n) {
        *code = kshell_refuse(k, "broker %d cannot go on: %s", broker,
                              kshell_text(k, a->error_message));
    } else if (a) {
        *code = kshell_check(k, a->error_code, SLICE_NULL, "cluster", SLICE_NULL);
    }
    return *code == CLI_OK ? a : NULL;
}

static const struct restore_cluster_response *look(struct kshell *k, int32_t broker, int *code)
{
    return ask(k, broker, (struct restore_cluster_request){.step = KSAVED_LOOK}, code);
}

// NULL: *code has the exit code.
static const struct restore_cluster_response *look_everywhere(struct kshell *k,
                                                              const struct metadata_response *m,
                                                              int *code)
{
    const struct restore_cluster_response *first = look(k, m->brokers[0].node_id, code);
    for (int32_t i = 1; first && i < m->brokers_n; i++) {
        const struct restore_cluster_response *a = look(k, m->brokers[i].node_id, code);
        if (!a) {
            return NULL;
        }
        if (a->owner.is_self != first->owner.is_self ||
            memcmp(&a->owner.id, &first->owner.id, sizeof(a->owner.id)) != 0) {
            *code = kshell_refuse(k,
                                  "brokers %d and %d see different stores; first give all brokers "
                                  "the same one",
                                  m->brokers[0].node_id, m->brokers[i].node_id);
            return NULL;
        }
    }
    return first;
}

static int await_silence(struct kshell *k, int32_t broker,
                         const struct restore_cluster_response *first)
{
    const struct restore_cluster_response_owner *owner = &first->owner;
    if (first->now_ms - owner->sign_ms > owner->silence_ms + SKEW_MS) {
        return CLI_OK;
    }
    out_note(&k->out, "watching for %s whether another cluster uses the prefix",
             kshell_duration_text(k, owner->silence_ms));
    for (struct mono began = k->env->now; kshell_sleep(k, (int)(owner->silence_ms / 20));) {
        bool is_last = mono_diff_ms(k->env->now, began) >= owner->silence_ms;
        int code;
        const struct restore_cluster_response *a = look(k, broker, &code);
        if (a && !a->owner.is_self && a->owner.sign_ms != owner->sign_ms) {
            return kshell_refuse(k,
                                 "another cluster is running, and uses the prefix; stop it first");
        }
        if (!a || is_last) {
            return code;
        }
    }
    return CLI_INTERRUPTED;
}

static int await_brokers(struct kshell *k, const struct metadata_response *m, int64_t silence_ms)
{
    struct mono began = k->env->now;
    for (int32_t i = 0; i < m->brokers_n;) {
        int32_t broker = m->brokers[i].node_id;
        int code;
        const struct restore_cluster_response *a =
            ask(k, broker, (struct restore_cluster_request){.step = KSAVED_AWAIT}, &code);
        if (!a) {
            return code;
        }
        if (a->is_done) {
            i++;
        } else if (mono_diff_ms(k->env->now, began) > silence_ms + k->timeout_ms) {
            return kshell_refuse(
                k, "broker %d may not write to the store; `reeve kafka status` says why", broker);
        } else if (!kshell_sleep(k, POLL_MS)) {
            return CLI_INTERRUPTED;
        }
    }
    return CLI_OK;
}

static int take(struct kshell *k, int32_t broker, const struct restore_cluster_response *first,
                struct slice own_id)
{
    const struct restore_cluster_response_owner *owner = &first->owner;
    if (owner->cluster_id.n && !slice_eq(owner->cluster_id, own_id) && !kshell_has(k, "force")) {
        return kshell_refuse(k,
                             "the prefix belongs to cluster %s; `reeve kafka tier restore` brings "
                             "that back, and --force gives it up",
                             kshell_text(k, owner->cluster_id));
    }
    int code = kshell_confirm(k, "Use this store, and give up the tiered records that it lacks?");
    code = code == CLI_OK ? await_silence(k, broker, first) : code;
    if (code == CLI_OK) {
        ask(k, broker, (struct restore_cluster_request){.step = KSAVED_TAKE, .owner = owner->id},
            &code);
    }
    return code;
}

int kcmd_tier_claim(struct kshell *k)
{
    struct metadata_request *q = KSHELL_NEW(k, metadata_request);
    q->topics_n = 0;
    int code;
    const struct metadata_response *m = kshell_call(k, kto_any(), KAPI_metadata, q, &code);
    if (m && !m->brokers_n) {
        return kshell_refuse(k, "no broker runs");
    }
    const struct restore_cluster_response *first = m ? look_everywhere(k, m, &code) : NULL;
    if (!first) {
        return code;
    }
    bool takes = !first->owner.is_self;
    code = takes ? take(k, m->brokers[0].node_id, first, m->cluster_id) : CLI_OK;
    code = code == CLI_OK ? await_brokers(k, m, 2 * first->owner.silence_ms) : code;
    if (code == CLI_OK && k->out.json) {
        json_begin_object(kshell_json(k), NULL);
        json_bool(&k->json, "is_changed", takes);
        json_object_end(&k->json);
        kshell_json_end(k);
    } else if (code == CLI_OK) {
        out_printf(&k->out, "the prefix belongs to this cluster%s\n",
                   takes ? "; `reeve kafka tier verify` shows whether it has all segments"
                         : " already");
    }
    return code;
}

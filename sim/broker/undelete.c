// SPDX-License-Identifier: Apache-2.0
//
// The operator deletes the scratch topic by mistake, and brings it back. Nodes may restart in
// between. The audit then expects each promised record, because the topic has its former id.
#include <stdio.h>

#include "sim/broker/operator.h"
#include "sim/broker/user.h"

static bool keep_deleted(struct operator_state *o)
{
    return !shell_set(&o->shell, topic_names[SCRATCH], "file.delete.delay.ms", "3600000");
}

static bool commit_offsets(struct operator_state *o)
{
    return !shell_start_group(&o->shell, SCRATCH, &o->group);
}

static bool delete_topic(struct operator_state *o)
{
    int16_t code = shell_delete(&o->shell, SCRATCH);
    return !code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static const struct placed *find_scratch(const struct layout *layout)
{
    for (const struct placed *p = layout->v; p < layout->v + layout->n; p++) {
        if (strcmp(p->topic, topic_names[SCRATCH]) == 0) {
            return p;
        }
    }
    return NULL;
}

static bool see_gone(struct operator_state *o)
{
    struct status s = shell_status(&o->shell);
    snprintf(o->shell.error, sizeof(o->shell.error), "the deleted topic is still there");
    return s.layout.n && !find_scratch(&s.layout);
}

static bool undelete_topic(struct operator_state *o)
{
    return !shell_undelete(&o->shell, SCRATCH, o->deleted_id);
}

static bool see_offsets(struct operator_state *o)
{
    return !shell_find_offsets(&o->shell, SCRATCH, &o->group);
}

void operator_undelete(struct operator_state *o)
{
    struct world *w = o->w;
    const struct placed *scratch = find_scratch(&o->layout);
    if (!scratch || !operator_achieve(o, keep_deleted, false) ||
        !operator_achieve(o, commit_offsets, false)) {
        return;
    }
    o->deleted_id = scratch->topic_id;
    operator_pause(o, SIM_S); // the brokers learn the setting
    if (!operator_achieve(o, delete_topic, false) || !operator_achieve(o, see_gone, false)) {
        return;
    }
    operator_pause(o, faults_up_to(w, 5000));
    operator_stop(o, o->nodes & (unsigned)rng_next(&w->rng));
    operator_await_all(o);
    if (operator_achieve(o, undelete_topic, false)) {
        o->cluster->ledger.deleted_topic = NULL;
        operator_audit(o);
        (void)operator_achieve(o, see_offsets, false);
    }
}

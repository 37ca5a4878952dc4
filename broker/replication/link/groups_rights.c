// SPDX-License-Identifier: Apache-2.0
//
// A source leaves out of ListGroups what the user may not Describe, and gives no error. So the link
// asks for a group whose name is the literal beginning of an alternative of its pattern. Any broker
// checks the right before it says that it is not the coordinator.
#include "broker/config/setting_table.h"
#include "broker/replication/link/groups.h"

enum { PROBES_MAX = 8, VERSION_GROUP_ERROR = 2, VERSION_ONE_GROUP = 7 };

struct probing {
    struct klink_job job; // first
    struct kcall *calls[PROBES_MAX];
    size_t n;
    bool sees_some;
};

bool klink_names_all_groups(struct slice pattern, const struct slice *named)
{
    for (size_t i = 0; i < pattern.n && named->p; i++) {
        named += pattern.p[i] == '|';
    }
    return named->p != NULL;
}

static bool is_among(uint8_t c, const char *all)
{
    return c && strchr(all, c);
}

static struct slice stem_of(struct slice text, struct arena *mem)
{
    uint8_t *stem = arena_alloc(mem, text.n + 1);
    size_t i = 0, n = 0;
    while (i < text.n && is_among(text.p[i], "^(?:")) {
        i++;
    }
    for (; i < text.n; i++) {
        i += text.p[i] == '\\' && i + 1 < text.n && is_among(text.p[i + 1], ".-");
        if (is_among(text.p[i], "\\()[$") || (i + 1 < text.n && is_among(text.p[i + 1], "*+?{"))) {
            break;
        }
        stem[n++] = text.p[i];
    }
    return n ? slice_of(stem, n) : SLICE_LIT(KCOPY_CLIENT_ID);
}

// Rights for some groups are a user's way to choose them, so that is only a warning.
static void on_probed(struct ktask *t)
{
    struct probing *x = (struct probing *)t;
    for (size_t i = 0; i < x->n; i++) {
        const struct offset_fetch_response *r = x->calls[i]->response;
        if (!r || r->error_code != KERR_GROUP_AUTHORIZATION_FAILED) {
            return;
        }
    }
    const char *text =
        x->sees_some
            ? "the link's user may Describe only some groups at the source, so the offsets "
              "of others are not copied"
            : "no ACL at the source allows the link's user to Describe groups, so no "
              "offsets are copied; grant that, or use `link alter --no-groups`";
    klink_trouble(&x->job, "%s", text);
    if (!x->sees_some) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_GROUP, SLICE_NULL), "%s", text);
    }
}

static bool is_named(const struct slice *named, struct slice name)
{
    while (named->p && !slice_eq(*named, name)) {
        named++;
    }
    return named->p != NULL;
}

void klink_check_group_rights(struct klink_job *parent, const struct slice *named, bool sees_some)
{
    struct probing *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    x->sees_some = sees_some;
    for (struct slice rest = klink_conf_of(parent).groups; rest.n && x->n < PROBES_MAX;) {
        struct offset_fetch_request *q = KTASK_NEW(t, offset_fetch_request);
        q->group_id = stem_of(ksetting_next_word(&rest, '|'), &t->mem);
        q->topics = KTASK_ARRAY(t, offset_fetch_request_topic, 0);
        if (!is_named(named, q->group_id)) {
            struct kcall *c =
                ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_offset_fetch, q);
            c->version_min = VERSION_GROUP_ERROR;
            c->version_max = VERSION_ONE_GROUP;
            x->calls[x->n++] = c;
        }
    }
    if (x->n) {
        ktask_then(t, on_probed);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// The administrators of both sites grant and revoke rights, and a group commits offsets at both.
// Each grant is for a new user, so nobody grants a revoked right again. An audit checks:
// - A right stays where it was granted, until somebody revokes it.
// - It opens no topic of the other site that has never been a mirror.
// - A right that was revoked where its topic admits producers does not return there, and leaves
//   the mirror that copies that topic or is promoted. An accepted loss may name it. After the
//   deletion of a link, each site takes its copies for its own ACLs.
// - An offset stays where a client has committed it, until that topic is cut back.
#include <inttypes.h>
#include <stdio.h>

#include "broker/metadata/acl.h"
#include "sim/broker/sites.h"

#define GROUP SLICE_LIT("group")

enum { CALL_MS = 4000, PRINCIPAL_MAX = 32 };

static struct slice principal_of(int grant, char text[PRINCIPAL_MAX])
{
    snprintf(text, PRINCIPAL_MAX, "User:u%03d", grant);
    return slice_str(text);
}

static unsigned covered_by(const struct place *p, int8_t pattern, struct slice resource)
{
    unsigned topics = 0;
    for (int topic = 0; topic < SITE_TOPICS; topic++) {
        struct slice name = slice_str(p->names[topic]);
        bool covers = pattern == KACL_PREFIXED
                          ? slice_has_prefix(name, resource)
                          : slice_eq(name, resource) || slice_eq_str(resource, "*");
        topics |= covers ? 1U << topic : 0;
    }
    return topics;
}

// ---- changes

void rights_grant(struct place *p)
{
    struct sites *s = p->all;
    char user[PRINCIPAL_MAX];
    uint64_t kind = world_below(s->w, 6);
    if (s->grants_n == GRANTS_MAX) {
        return;
    }
    struct grant *g = &s->grants[s->grants_n];
    *g = (struct grant){.at = p,
                        .pattern = kind == 1 ? KACL_PREFIXED : KACL_LITERAL,
                        .resource = kind == 0 ? "*"
                                    : kind == 1
                                        ? (p->has_prefix ? SITES_PREFIX : "t")
                                        : p->names[world_below(s->w, (uint64_t)s->topics_n)]};
    struct create_acls_request_creation acl = {KACL_TOPIC,     slice_str(g->resource),
                                               g->pattern,     principal_of(s->grants_n++, user),
                                               SLICE_LIT("*"), KACL_READ,
                                               KACL_ALLOW};
    const struct create_acls_response *a = place_call(
        p, kto_controller(), KAPI_create_acls, &(struct create_acls_request){&acl, 1}, CALL_MS);
    g->is_kept = a && !a->results->error_code;
    report_line(&s->w->report, "operator at %c: %s %s read %s", p->name, user,
                g->is_kept ? "may" : "perhaps may", g->resource);
}

static unsigned find_admitting(const struct place *p)
{
    unsigned topics = 0;
    for (int topic = 0; topic < p->all->topics_n; topic++) {
        topics |= place_admits(p, topic) ? 1U << topic : 0;
    }
    return topics;
}

void rights_revoke(struct place *p)
{
    struct sites *s = p->all;
    char user[PRINCIPAL_MAX];
    if (!s->grants_n) {
        return;
    }
    int index = (int)world_below(s->w, (uint64_t)s->grants_n);
    struct grant *g = &s->grants[index];
    unsigned admitting = find_admitting(p), revoked = 0;
    struct delete_acls_request_filter all = {
        KACL_TOPIC, SLICE_NULL, KACL_ANY, principal_of(index, user),
        SLICE_NULL, KACL_ANY,   KACL_ANY};
    g->is_kept = false;
    const struct delete_acls_response *a = place_call(
        p, kto_controller(), KAPI_delete_acls, &(struct delete_acls_request){&all, 1}, CALL_MS);
    const struct delete_acls_response_filter_result *r = a ? a->filter_results : NULL;
    bool is_done = r && !r->error_code;
    for (int32_t i = 0; r && i < r->matching_acls_n; i++) {
        is_done &= !r->matching_acls[i].error_code;
        revoked |=
            covered_by(p, r->matching_acls[i].pattern_type, r->matching_acls[i].resource_name);
    }
    revoked &= is_done ? admitting & find_admitting(p) : 0;
    g->revoked[place_index(p)] |= revoked;
    report_line(&s->w->report, "operator at %c: %s is revoked for the topics 0x%x", p->name, user,
                revoked);
}

void rights_commit_offset(struct place *p)
{
    struct world *w = p->all->w;
    int topic = (int)world_below(w, (uint64_t)p->all->topics_n);
    struct place_topic *t = &p->topics[topic];
    const struct holding *h = &t->partitions[0];
    if (!h->n) {
        return;
    }
    struct offset_commit_request_partition part = {
        .committed_offset = h->v[world_below(w, h->n)].offset, .committed_leader_epoch = -1};
    struct offset_commit_request_topic of = {
        .name = slice_str(p->names[topic]), .partitions = &part, .partitions_n = 1};
    struct offset_commit_request q = {
        .group_id = GROUP, .generation_id_or_member_epoch = -1, .topics = &of, .topics_n = 1};
    const struct offset_commit_response *a =
        place_call(p, kto_coordinator(KTO_GROUP, GROUP), KAPI_offset_commit, &q, CALL_MS);
    bool is_stored = a && !a->topics->partitions->error_code;
    t->is_in_doubt |= !is_stored;
    t->offset = part.committed_offset;
    report_line(&w->report, "operator at %c: the offset in %s-0 %s %" PRId64, p->name,
                p->names[topic], is_stored ? "is" : "may be", part.committed_offset);
}

// ---- commands

// The right may then be at either site.
void rights_on_loss(struct place *p, const struct link_loss *loss)
{
    struct sites *s = p->all;
    struct arena mem = {0};
    const char *text = arena_fmt(&mem, "%.*s", SLICE_ARG(loss->text));
    for (int i = 0; loss->kind == KLINK_LOSS_ACL && i < s->grants_n; i++) {
        char user[PRINCIPAL_MAX];
        principal_of(i, user);
        if (strstr(text, user)) {
            s->grants[i].revoked[0] = s->grants[i].revoked[1] = 0;
            s->grants[i].is_kept = false;
        }
    }
    arena_fini(&mem);
}

void rights_on_deletion(struct sites *s)
{
    for (int i = 0; i < s->grants_n; i++) {
        s->grants[i].is_unlinked = true;
    }
}

void rights_on_promotion(struct place *p, int topic)
{
    for (struct grant *g = p->all->grants; g < p->all->grants + p->all->grants_n; g++) {
        g->revoked[place_index(p)] |= g->revoked[place_index(p->other)] & 1U << topic;
    }
}

// ---- audits

static unsigned find_readable(const struct place *p, const struct describe_acls_response *a,
                              struct slice principal)
{
    unsigned topics = 0;
    for (const struct describe_acls_response_resource *r = a->resources;
         r < a->resources + a->resources_n; r++) {
        for (int32_t i = 0; i < r->acls_n; i++) {
            topics |= slice_eq(r->acls[i].principal, principal)
                          ? covered_by(p, r->pattern_type, r->resource_name)
                          : 0;
        }
    }
    return topics;
}

// A site's own ACL for several topics stays, so a promotion has to name it.
static bool is_due_to_leave(const struct place *p, const struct grant *g, int topic)
{
    bool is_wide = g->pattern == KACL_PREFIXED || *g->resource == '*';
    return place_copies(p, topic) && g->revoked[place_index(p->other)] & 1U << topic &&
           !(g->at == p && is_wide);
}

static const char *judge(const struct place *p, const struct grant *g, int topic, bool may_read)
{
    const struct place *origin = topic == OWN_TOPIC ? p : p->all->origins[topic];
    if (!may_read) {
        bool is_covered = covered_by(g->at, g->pattern, slice_str(g->resource)) & 1U << topic;
        return g->at == p && g->is_kept && is_covered ? "nobody has revoked the right" : NULL;
    }
    if (g->at != p && origin == p && !p->topics[topic].is_rewound) {
        return "only the other site has granted that, and the topic has never been a mirror";
    }
    if (g->is_unlinked) {
        return NULL;
    }
    if (g->revoked[place_index(p)] & 1U << topic) {
        return "the right was revoked";
    }
    return is_due_to_leave(p, g, topic) ? "its source has revoked the right" : NULL;
}

static void audit_acls(struct place *p)
{
    struct sites *s = p->all;
    struct describe_acls_request q = {KACL_TOPIC, SLICE_NULL, KACL_ANY, SLICE_NULL,
                                      SLICE_NULL, KACL_ANY,   KACL_ANY};
    const struct describe_acls_response *a =
        place_call(p, kto_controller(), KAPI_describe_acls, &q, CALL_MS);
    if (!a || a->error_code) {
        report_fail(&s->w->report, "%c does not list its ACLs", p->name);
        return;
    }
    for (int i = 0; i < s->grants_n && !s->w->report.failed; i++) {
        char user[PRINCIPAL_MAX];
        unsigned readable = find_readable(p, a, principal_of(i, user));
        for (int topic = 0; topic < s->topics_n && !s->w->report.failed; topic++) {
            bool may_read = readable & 1U << topic;
            const char *flaw =
                place_has(p, topic) ? judge(p, &s->grants[i], topic, may_read) : NULL;
            if (flaw) {
                report_fail(&s->w->report, "a right is wrong: %s %s read %s at %c, but %s", user,
                            may_read ? "may" : "cannot", p->names[topic], p->name, flaw);
            }
        }
    }
}

static void audit_offset(struct place *p, int topic)
{
    enum { VERSION_WITH_ONE_GROUP = 7 };
    int32_t partition = 0;
    struct offset_fetch_request_topic of = {.name = slice_str(p->names[topic]),
                                            .partition_indexes = &partition,
                                            .partition_indexes_n = 1};
    struct offset_fetch_request q = {.group_id = GROUP, .topics = &of, .topics_n = 1};
    struct kcall *call = ktask_send(shell_begin(&p->shell, &p->task),
                                    kto_coordinator(KTO_GROUP, GROUP), KAPI_offset_fetch, &q);
    call->version_max = VERSION_WITH_ONE_GROUP;
    const struct offset_fetch_response *a =
        shell_await(&p->shell, &p->task).code ? NULL : call->response;
    int64_t offset = a && !a->error_code ? a->topics->partitions->committed_offset : -1;
    if (offset != p->topics[topic].offset) {
        report_fail(&p->all->w->report,
                    "a client has committed %" PRId64 " in %s-0 at %c, and the offset is %" PRId64,
                    p->topics[topic].offset, p->names[topic], p->name, offset);
    }
}

void rights_audit(struct place *p)
{
    audit_acls(p);
    for (int topic = 0; topic < p->all->topics_n && !p->all->w->report.failed; topic++) {
        struct place_topic *t = &p->topics[topic];
        if (t->offset >= 0 && !t->is_in_doubt && !t->is_rewound) {
            audit_offset(p, topic);
        }
    }
    ktask_fini(&p->task);
}

// SPDX-License-Identifier: Apache-2.0
//
// A node reads and writes all metadata, including the credentials of users. So where the controller
// listener has a login, a valid one is not enough. A client counts as a node if it
//
//   - is in super.users, or
//   - has an ACL for ClusterAction, and not everybody may create ACLs, or
//   - has this node's own principal, which is User:ANONYMOUS if nodes do not log in.
//
// The authorizer can refuse the own principal, too. But if no ACL has ever given it ClusterAction,
// that would stop the whole cluster, and nobody could create one. Then only an ACL that denies
// counts, and nodes without a login must be members already. The file `nodes` records the first ACL
// that allows, so that deleting it takes the right away and does not bring the exception back.
//
// A login is introduced by a rolling restart in which two listeners change their order. During it,
// the own principals of both count.
#include <stdio.h>

#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/config/jaas.h"
#include "broker/config/listeners.h"
#include "broker/config/principal_rules.h"

#define ANONYMOUS "ANONYMOUS"

static const struct klistener *listener_at(const struct kquorum *q, size_t i)
{
    return &q->meta.set->listeners[i];
}

static bool has_login(const struct kquorum *q, size_t listener)
{
    return klistener_has_login(listener_at(q, listener));
}

// Otherwise any client can create ACLs and set the SCRAM password of any user.
static bool guards_metadata(const struct kquorum *q)
{
    return kauthorizer_is_on(&q->auth) && !q->meta.set->everyone;
}

// ---- the own principal

// The listener whose settings have the login with which nodes come to this one.
static size_t login_source(const struct kquorum *q, size_t listener)
{
    return has_login(q, 0) ? 0 : listener;
}

// Null: nodes have no user on this listener, or it is not known yet.
static struct slice own_user(const struct kquorum *q, size_t listener, struct arena *mem)
{
    size_t source = login_source(q, listener);
    const struct klistener *l = listener_at(q, listener);
    const struct ksasl *sasl = &listener_at(q, source)->sasl;
    if (l->sasl.is_on != sasl->is_on) {
        return SLICE_NULL;
    }
    if (sasl->is_on && sasl->own_mechanism == KSASL_OAUTHBEARER) {
        // Another listener may trust another issuer, whose users have the same names.
        return listener == 0 ? q->auth.issuers[KAUTH_OWN_TOKEN]->now.user : SLICE_NULL;
    }
    if (sasl->is_on && sasl->own_mechanism != KSASL_GSSAPI) {
        return sasl->own.name;
    }
    struct buf user = {0};
    const char *subject = q->subjects[source];
    bool has_user = sasl->is_on
                        ? kgssapi_user(&q->auth, source, slice_str(sasl->kerberos.principal), &user)
                        : subject && kprincipal_map(l->subjects, slice_str(subject), &user);
    struct slice name = has_user ? arena_copy(mem, buf_slice(&user)) : SLICE_NULL;
    buf_fini(&user);
    return name;
}

// The mechanism must be the same, because anybody may be able to create a SCRAM user of that name.
static bool is_own(const struct kquorum *q, const struct kapplicant *who, struct arena *mem)
{
    if (!has_login(q, who->listener)) {
        return !has_login(q, 0) ||
               strcmp(listener_at(q, who->listener)->name, q->nodes.open_listener) == 0;
    }
    const struct ksasl *sasl = &listener_at(q, login_source(q, who->listener))->sasl;
    struct slice user = own_user(q, who->listener, mem);
    return who->user && user.n && slice_eq_str(user, who->user) &&
           (!sasl->is_on || who->mechanism == sasl->own_mechanism);
}

void kadmit_init(struct kquorum *q)
{
    struct knodes *kept = &q->nodes;
    const char *open = has_login(q, 0) ? "" : listener_at(q, 0)->name;
    for (size_t i = 1; i < q->meta.set->listeners_n && !*open; i++) {
        if (!has_login(q, i) && strcmp(listener_at(q, i)->name, kept->open_listener) == 0) {
            open = listener_at(q, i)->name;
            log_warn(&q->log,
                     "the former controller listener %s still admits nodes without a login; remove "
                     "it when all nodes use %s",
                     open, listener_at(q, 0)->name);
        }
    }
    kept->has_changed |= strcmp(open, kept->open_listener) != 0;
    snprintf(kept->open_listener, sizeof(kept->open_listener), "%s", open);
}

// ---- ACLs

static struct kacl_case apply_acls(struct kquorum *q, struct slice user, struct slice groups,
                                   struct slice host)
{
    struct kacl_case c = {.user = user,
                          .groups = groups,
                          .host = host,
                          .operation = KACL_CLUSTER_ACTION,
                          .has_ranges = kauthorizer_is_standard(&q->auth)};
    ktree_apply_acls(q, KACL_CLUSTER, KACL_CLUSTER_NAME, &c);
    return c;
}

static bool *acls_decide(struct kquorum *q, size_t listener)
{
    return has_login(q, listener) ? &q->nodes.acls_decide_own_user
                                  : &q->nodes.acls_decide_anonymous;
}

void kadmit_on_metadata(struct kquorum *q)
{
    struct arena mem = {0};
    for (size_t i = 0; i < q->meta.set->listeners_n && kauthorizer_is_on(&q->auth); i++) {
        struct slice user = has_login(q, i) ? own_user(q, i, &mem) : SLICE_LIT(ANONYMOUS);
        const struct kissuer *own = i == 0 ? q->auth.issuers[KAUTH_OWN_TOKEN] : NULL;
        struct slice groups = own ? own->now.groups : SLICE_NULL;
        if (user.n && !*acls_decide(q, i) && apply_acls(q, user, groups, SLICE_NULL).allowed) {
            *acls_decide(q, i) = q->nodes.has_changed = true;
        }
    }
    arena_fini(&mem);
}

// `reeve-broker move` has the highest id. Earlier releases keep the members outside of the root.
static bool is_member(struct kquorum *q, int32_t id, struct arena *mem)
{
    return knodes_find(&q->nodes, id) || (id == INT32_MAX && *q->set->zookeeper_connect) ||
           ktree_data(q, arena_fmt(mem, "%s%s/%d", ktree_root(q, mem), KZ_MEMBERS, id)).p ||
           ktree_data(q, arena_fmt(mem, "%s/%d", KZ_MEMBERS, id)).p;
}

static bool allows_own(struct kquorum *q, const struct kapplicant *who, const char *user,
                       struct arena *mem)
{
    if (!kauthorizer_is_on(&q->auth) || !ktree_has_metadata(q)) {
        return true;
    }
    struct kacl_case c = apply_acls(q, slice_str(user), who->groups, slice_str(who->ip));
    if (kacl_decide(&c, q->meta.set->everyone)) {
        return true;
    }
    if (c.denied || *acls_decide(q, who->listener) ||
        (!who->user && !is_member(q, who->node_id, mem))) {
        return false;
    }
    if (!who->user && !q->has_warned_of_acls) {
        q->has_warned_of_acls = true;
        log_warn(
            &q->log,
            "no ACL gives User:ANONYMOUS ClusterAction, so listener %s admits whoever names the id "
            "of a member, and no new node; see \"The controller listener\" in the manual",
            listener_at(q, who->listener)->name);
    }
    return true;
}

// ---- the decision

struct kapplicant kapplicant_of(const struct kconn *c, int32_t node_id)
{
    struct kapplicant who = {.user = c->login.user,
                             .groups = c->login.groups,
                             .listener = c->listener,
                             .mechanism = c->login.mechanism,
                             .node_id = node_id};
    memcpy(who.ip, c->ip, sizeof(who.ip));
    return who;
}

const char *kadmit_node(struct kquorum *q, const struct kapplicant *who, struct arena *mem)
{
    const char *user = who->user ? who->user : ANONYMOUS;
    bool has_scram = who->mechanism == KSASL_SCRAM_SHA_256 || who->mechanism == KSASL_SCRAM_SHA_512;
    if (has_scram && !kadmit_credential(q, slice_str(user), ksasl_name(who->mechanism), mem).p) {
        return arena_fmt(mem, "the SCRAM user %s has been deleted", user);
    }
    if (kauthorizer_is_super(&q->auth, user)) {
        return NULL;
    }
    if (is_own(q, who, mem)) {
        return allows_own(q, who, user, mem)
                   ? NULL
                   : arena_fmt(
                         mem,
                         "the ACLs do not give User:%s at %s ClusterAction on the cluster. If it "
                         "is a node, change them, or add it to super.users of each controller",
                         user, who->ip);
    }
    struct kprincipal principal = {user, who->ip, 0, who->groups};
    if (guards_metadata(q) &&
        kauthorize(&q->auth, principal, KACL_CLUSTER, KACL_CLUSTER_NAME, KACL_CLUSTER_ACTION)) {
        return NULL;
    }
    return arena_fmt(mem,
                     "User:%s is not known as a node of this cluster. If it is one, add it to "
                     "super.users of each controller",
                     user);
}

// ---- SCRAM

static struct slice own_credential(struct kquorum *q, size_t listener)
{
    const struct ksasl *sasl = &listener_at(q, listener)->sasl;
    if (!q->own_credentials[listener]) {
        enum scram_digest digest =
            sasl->own_mechanism == KSASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
        char nonce[DIGEST_NONCE];
        uint8_t key[SCRAM_KEY_MAX];
        kauth_nonce(&q->auth, nonce);
        struct slice salt = slice_of(nonce, sizeof(nonce));
        struct slice salted =
            scram_salt_password(digest, sasl->own.password, salt, SCRAM_ITERATIONS_MIN, key);
        q->own_credentials[listener] =
            scram_keys_make(digest, salted, salt, SCRAM_ITERATIONS_MIN, &q->mem);
    }
    return slice_str(q->own_credentials[listener]);
}

static struct slice formatted_credential(const struct kformat *f, struct slice user,
                                         const char *mechanism)
{
    for (size_t i = 0; i < f->users_n; i++) {
        if (slice_eq_str(user, f->users[i].name) && strcmp(mechanism, f->users[i].mechanism) == 0) {
            return slice_str(f->users[i].credential);
        }
    }
    return SLICE_NULL;
}

// Nodes must log in before there are metadata. Until then the users of the format count. This
// node's own user needs no format, because its password is in the settings.
struct slice kadmit_credential(void *quorum, struct slice user, const char *mechanism,
                               struct arena *mem)
{
    struct kquorum *q = quorum;
    struct slice stored = ktree_has_metadata(q) ? ktree_credential(q, user, mechanism, mem)
                                                : formatted_credential(q->format, user, mechanism);
    for (size_t i = 0; i < q->meta.set->listeners_n && (!stored.p || !guards_metadata(q)); i++) {
        const struct ksasl *sasl = &listener_at(q, i)->sasl;
        if (login_source(q, i) == i && sasl->own.password.n &&
            sasl->own_mechanism == ksasl_find(slice_str(mechanism)) &&
            slice_eq(user, sasl->own.name)) {
            return own_credential(q, i);
        }
    }
    return stored;
}

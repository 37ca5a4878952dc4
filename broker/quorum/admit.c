// SPDX-License-Identifier: Apache-2.0
//
// A node reads and writes all metadata, including the credentials of users. So where the controller
// listener has a login, a valid one is not enough. A client counts as a node if it
//
//   - has logged in as this node does itself, or
//   - is in super.users, or
//   - has an ACL for ClusterAction, and not everybody may create ACLs.
#include "broker/config/jaas.h"
#include "broker/config/principal_rules.h"
#include "broker/quorum/parts.h"

static const struct klistener *own_listener(const struct kquorum *q)
{
    return &q->meta.set->listeners[0];
}

static bool has_login(const struct klistener *l)
{
    const char *certificates = l->tls.is_on ? l->tls.client_auth : "";
    return l->sasl.is_on || strcmp(certificates, "required") == 0 ||
           strcmp(certificates, "requested") == 0;
}

// Otherwise any client can create ACLs and set the SCRAM password of any user.
static bool guards_metadata(const struct kquorum *q)
{
    return kauthorizer_is_on(&q->auth) && !q->meta.set->everyone;
}

// The mechanism must be the same, because anybody may be able to create a SCRAM user of that name.
static bool is_own_user(const struct kquorum *q, const struct kconn *c)
{
    const struct klistener *own = own_listener(q), *l = &q->meta.set->listeners[c->listener];
    const struct ksasl *sasl = &own->sasl;
    if (!c->login.user || l->sasl.is_on != sasl->is_on ||
        (sasl->is_on && c->login.mechanism != sasl->own_mechanism)) {
        return false;
    }
    if (sasl->is_on && sasl->own_mechanism == KSASL_OAUTHBEARER) {
        // Another listener may trust another issuer, whose users have the same names.
        return l == own && slice_eq_str(q->auth.issuers[KAUTH_OWN_TOKEN]->now.user, c->login.user);
    }
    if (sasl->is_on && sasl->own_mechanism != KSASL_GSSAPI) {
        return slice_eq_str(sasl->own.name, c->login.user);
    }
    struct buf user = {0};
    bool has_user = sasl->is_on
                        ? kgssapi_user(&q->auth, 0, slice_str(sasl->kerberos.principal), &user)
                        : q->subject && kprincipal_map(l->subjects, slice_str(q->subject), &user);
    bool is_same = has_user && slice_eq_str(buf_slice(&user), c->login.user);
    buf_fini(&user);
    return is_same;
}

const char *kadmit_node(struct kquorum *q, struct krequest *r)
{
    const struct klistener *l = &q->meta.set->listeners[r->conn->listener];
    const char *user = krequest_user(r);
    if ((!has_login(l) && !has_login(own_listener(q))) || is_own_user(q, r->conn) ||
        kauthorizer_is_super(&q->auth, user) ||
        (guards_metadata(q) && krequest_may_cluster(r, KACL_CLUSTER_ACTION))) {
        return NULL;
    }
    return arena_fmt(&r->mem,
                     "User:%s is not known as a node of this cluster. If it is one, add it to "
                     "super.users of each controller",
                     user);
}

// ---- SCRAM

static struct slice own_credential(struct kquorum *q)
{
    const struct ksasl *sasl = &own_listener(q)->sasl;
    if (!q->own_credential) {
        enum scram_digest digest =
            sasl->own_mechanism == KSASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
        char nonce[DIGEST_NONCE];
        uint8_t key[SCRAM_KEY_MAX];
        kauth_nonce(&q->auth, nonce);
        struct slice salt = slice_of(nonce, sizeof(nonce));
        struct slice salted =
            scram_salt_password(digest, sasl->own.password, salt, SCRAM_ITERATIONS_MIN, key);
        q->own_credential = scram_keys_make(digest, salted, salt, SCRAM_ITERATIONS_MIN, &q->mem);
    }
    return slice_str(q->own_credential);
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
    const struct ksasl *sasl = &own_listener(q)->sasl;
    struct slice stored = ktree_has_metadata(q) ? ktree_credential(q, user, mechanism, mem)
                                                : formatted_credential(q->format, user, mechanism);
    bool is_own = sasl->is_on && sasl->own_mechanism == ksasl_find(slice_str(mechanism)) &&
                  slice_eq(user, sasl->own.name);
    return is_own && (!stored.p || !guards_metadata(q)) ? own_credential(q) : stored;
}

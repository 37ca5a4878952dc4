// SPDX-License-Identifier: Apache-2.0
//
// The controller listener reads SCRAM credentials and ACLs from the member's tree. It cannot use
// the broker's metadata, because it serves before the broker does, and on nodes without one.
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/znodes/acl_name.h"
#include "broker/cluster/znodes/znodes.h"
#include "tree/tree.h"

struct slice ktree_credential(const struct kquorum *q, struct slice user, const char *mechanism,
                              struct arena *mem)
{
    const char *path = arena_fmt(mem, "%s%s/%.*s", ktree_root(q, mem), KZ_USERS,
                                 SLICE_ARG(kentity_encode(user, mem)));
    struct slice data = ktree_data(q, path);
    struct kcluster_topic entity = {0};
    bool is_read = data.n && kznode_get_settings(data, mem, &entity);
    for (int32_t i = 0; is_read && i < entity.settings_n; i++) {
        if (slice_eq_str(entity.settings[i].key, mechanism)) {
            return entity.settings[i].value;
        }
    }
    return SLICE_NULL;
}

// What cannot be read denies, as on a broker.
static void apply_acls(struct slice data, struct kacl_case *c, struct arena *mem)
{
    struct kcluster_topic entity = {0};
    if (data.n && !kznode_get_acls(data, mem, &entity)) {
        c->any = c->denied = true;
        return;
    }
    for (int32_t i = 0; i < entity.settings_n; i++) {
        const struct kcluster_setting *s = &entity.settings[i];
        struct kacl acl;
        if (!kacl_read(s->key, s->value, &acl)) {
            acl = (struct kacl){s->key, SLICE_LIT("*"), KACL_ALL, KACL_DENY};
        }
        kacl_apply(c, &acl, 1);
    }
}

// A node without metadata denies, or allow.everyone.if.no.acl.found would open it to everybody.
void ktree_apply_acls(void *quorum, enum kacl_resource type, struct slice name, struct kacl_case *c)
{
    const struct kquorum *q = quorum;
    if (!ktree_has_metadata(q)) {
        c->any = c->denied = true;
        return;
    }
    struct arena mem = {0};
    const char *root = ktree_root(q, &mem), *kind = kacl_resource_name((int8_t)type);
    apply_acls(ktree_data(q, arena_fmt(&mem, "%s%s/%s/*", root, KZ_ACLS, kind)), c, &mem);
    if (name.n && !memchr(name.p, 0, name.n)) {
        struct slice node = kznode_acl_name(name, &mem);
        const char *path = arena_fmt(&mem, "%s%s/%s/%.*s", root, KZ_ACLS, kind, SLICE_ARG(node));
        apply_acls(ktree_data(q, path), c, &mem);
    }
    const struct tree *t = node_tree(q->member.node);
    uint32_t prefixes =
        tree_find(t, slice_str(arena_fmt(&mem, "%s%s/%s", root, KZ_PREFIXED_ACLS, kind)));
    for (uint32_t at = prefixes ? tree_first_child(t, prefixes) : 0; at;
         at = tree_next_sibling(t, at)) {
        if (slice_has_prefix(name, kznode_acl_resource(tree_node_name(t, at), &mem))) {
            apply_acls(tree_node_data(t, at), c, &mem);
        }
    }
    arena_fini(&mem);
}

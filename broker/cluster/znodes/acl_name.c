// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/znodes/acl_name.h"

#include <string.h>

#include "base/hex.h"
#include "wire/path.h"

static const struct slice mark = SLICE_LIT("reeve-hex:");

// Null: the name lacks the mark, or the digits that kznode_acl_name() writes.
static struct slice decode(struct slice name, struct arena *a)
{
    if (name.n <= mark.n || !slice_has_prefix(name, mark)) {
        return SLICE_NULL;
    }
    struct slice digits = slice_skip(name, mark.n);
    uint8_t *bytes = arena_alloc(a, digits.n);
    char *again = arena_alloc(a, digits.n);
    size_t n;
    if (!hex_decode(bytes, &n, digits)) {
        return SLICE_NULL;
    }
    hex_encode(again, slice_of(bytes, n));
    return slice_eq(digits, slice_of(again, 2 * n)) ? slice_of(bytes, n) : SLICE_NULL;
}

// A name that looks like the encoding of another one is encoded, too.
static bool needs_encoding(struct slice resource, struct arena *a)
{
    for (struct slice inner; (inner = decode(resource, a)).p;) {
        resource = inner;
    }
    uint8_t *path = arena_alloc(a, resource.n + 1);
    path[0] = '/';
    memcpy(path + 1, resource.p, resource.n);
    return memchr(resource.p, '/', resource.n) || !path_is_valid(slice_of(path, resource.n + 1));
}

struct slice kznode_acl_name(struct slice resource, struct arena *a)
{
    if (!resource.n || !needs_encoding(resource, a)) {
        return resource;
    }
    char *name = arena_alloc(a, mark.n + 2 * resource.n);
    memcpy(name, mark.p, mark.n);
    hex_encode(name + mark.n, resource);
    return slice_of(name, mark.n + 2 * resource.n);
}

struct slice kznode_acl_resource(struct slice name, struct arena *a)
{
    struct slice resource = decode(name, a);
    return resource.p && needs_encoding(resource, a) ? resource : name;
}

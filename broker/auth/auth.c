// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/auth.h"

enum err kauth_init(struct kauth *auth, const struct kmetadata *meta)
{
    *auth = (struct kauth){.env = meta->env, .set = meta->set, .meta = meta};
    return kgssapi_open(auth);
}

void kauth_fini(struct kauth *auth)
{
    kgssapi_fini(auth);
    kauthorizer_fini(&auth->authorizer);
}

void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE])
{
    digest_nonce(auth->env->seed, ++auth->nonces, nonce);
}

struct slice kauth_credential(const struct kauth *auth, struct slice user, const char *mechanism,
                              struct arena *mem)
{
    if (auth->source.ctx) {
        return auth->source.credential(auth->source.ctx, user, mechanism, mem);
    }
    const char *path = arena_fmt(mem, "users/%.*s", SLICE_ARG(kentity_encode(user, mem)));
    return kentity_value(kentities_get(&auth->meta->entities, slice_str(path)), mechanism);
}

struct slice kauth_next_field(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n ? memchr(rest->p, separator, rest->n) : NULL;
    struct slice field = slice_head(*rest, end ? (size_t)(end - rest->p) : rest->n);
    *rest = slice_skip(*rest, field.n + (end != NULL));
    return field;
}

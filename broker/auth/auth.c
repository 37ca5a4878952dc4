// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/auth.h"
#include "broker/metadata/metadata.h"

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

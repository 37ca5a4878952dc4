// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/auth.h"
#include "broker/metadata/metadata.h"

enum err ksecurity_init(struct ksecurity *auth, const struct kmetadata *meta)
{
    *auth = (struct ksecurity){.env = meta->env, .set = meta->set, .meta = meta};
    return kgssapi_open(auth);
}

void ksecurity_fini(struct ksecurity *auth)
{
    kgssapi_fini(auth);
    kauthorizer_fini(&auth->authorizer);
}

void ksecurity_nonce(struct ksecurity *auth, char nonce[DIGEST_NONCE])
{
    digest_nonce(auth->env->seed, ++auth->nonces, nonce);
}

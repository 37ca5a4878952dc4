// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/delegation.h"

#include <openssl/evp.h>

#include "base/base64.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/auth/auth.h"
#include "broker/wire/kid.h"

bool kdelegation_is_on(const struct kauth *auth)
{
    return *ksettings_token_key(auth->set) && !auth->source.ctx;
}

// ---- the table

void kdelegation_init(struct kdelegation *d, uint64_t seed)
{
    knames_init(&d->by_id, seed);
    knames_init(&d->by_secret, seed);
}

static void free_token(struct ktoken *t)
{
    mem_free(t->keys[SCRAM_SHA_256]);
    mem_free(t->keys[SCRAM_SHA_512]);
    mem_free(t);
}

void kdelegation_fini(struct kdelegation *d)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&d->by_id, &at));) {
        free_token((struct ktoken *)x);
    }
    knames_fini(&d->by_id);
    knames_fini(&d->by_secret);
}

struct ktoken *kdelegation_find(const struct kauth *auth, struct slice id)
{
    return (struct ktoken *)knames_get(&auth->delegation.by_id, id);
}

const struct ktoken *kdelegation_find_secret(const struct kauth *auth, struct slice secret)
{
    const struct kname *x = knames_get(&auth->delegation.by_secret, secret);
    return x ? (const void *)((const char *)x - offsetof(struct ktoken, secret)) : NULL;
}

// The texts of a token live as long as its entity.
static void put(struct kauth *auth, struct kentity *e)
{
    struct token_record r;
    if (!ktoken_read(e->image, &e->update->mem, &r)) {
        log_some(&auth->env->log, LOG_WARN, LOG_MANY, 0, "%.*s is malformed, and is ignored",
                 SLICE_ARG(e->image->name));
    } else if (!kdelegation_is_on(auth)) {
        log_some(&auth->env->log, LOG_WARN, LOG_ONE, 0,
                 "the cluster has delegation tokens, and this broker refuses them; give it the "
                 "delegation.token.secret.key with which they were made");
    } else {
        struct ktoken *t = mem_alloc(sizeof(*t));
        *t = (struct ktoken){.id.name = r.token_id,
                             .secret.name = kdelegation_secret(auth, r.token_id, &e->update->mem),
                             .r = r};
        knames_put(&auth->delegation.by_id, &t->id);
        knames_put(&auth->delegation.by_secret, &t->secret);
    }
}

// A malformed entity may have the id of another token.
static void del(struct kauth *auth, const struct kentity *e)
{
    struct arena mem = {0};
    struct token_record r;
    struct ktoken *t = ktoken_read(e->image, &mem, &r) ? kdelegation_find(auth, r.token_id) : NULL;
    if (t) {
        knames_del(&auth->delegation.by_id, &t->id);
        knames_del(&auth->delegation.by_secret, &t->secret);
        free_token(t);
    }
    arena_fini(&mem);
}

void kdelegation_on_metadata(struct kauth *auth, const struct kmetadata_delta *d)
{
    if (d->removed_entity && ktoken_is_path(d->removed_entity->image->name)) {
        del(auth, d->removed_entity);
    }
    if (d->entity && ktoken_is_path(d->entity->image->name)) {
        put(auth, d->entity);
    }
}

// ---- secrets

// Tools would take an id that begins with '-' for an option.
struct slice kdelegation_new_id(struct kauth *auth, struct arena *mem)
{
    char nonce[DIGEST_NONCE], *text = arena_alloc(mem, KID_TEXT + 1);
    uint8_t id[DIGEST_NONCE]; // its first 16 bytes count
    size_t n;
    kauth_nonce(auth, nonce);
    bool ok = base64_decode(id, &n, slice_of(nonce, sizeof(nonce)));
    must(ok);
    id[0] &= 0x7f;
    kid_fmt(id, text);
    return slice_str(text);
}

// Kafka: DelegationTokenManager.createHmac().
struct slice kdelegation_secret(const struct kauth *auth, struct slice id, struct arena *mem)
{
    const char *key = ksettings_token_key(auth->set);
    uint8_t *to = arena_alloc(mem, KTOKEN_SECRET_BYTES);
    bool ok = EVP_Q_mac(NULL, "HMAC", NULL, "SHA512", NULL, key, strlen(key), id.p, id.n, to,
                        KTOKEN_SECRET_BYTES, NULL) != NULL;
    must(ok);
    return slice_of(to, KTOKEN_SECRET_BYTES);
}

// The password is the secret in base64. The salt follows the keys in their block.
const struct scram_keys *kdelegation_keys(struct kauth *auth, struct ktoken *t,
                                          enum scram_digest digest)
{
    if (t->keys[digest]) {
        return t->keys[digest];
    }
    struct arena mem = {0};
    struct scram_keys *keys = t->keys[digest] = mem_alloc(sizeof(*keys) + DIGEST_NONCE);
    char *salt = (char *)(keys + 1);
    kauth_nonce(auth, salt);
    scram_keys_derive(keys, digest, slice_str(base64_text(t->secret.name, &mem)),
                      slice_of(salt, DIGEST_NONCE), SCRAM_ITERATIONS_MIN);
    arena_fini(&mem);
    return keys;
}

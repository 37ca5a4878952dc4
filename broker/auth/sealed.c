// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/sealed.h"

#include <openssl/evp.h>

#include "base/base64.h"
#include "broker/auth/jwks.h"
#include "broker/config/setting_table.h"

#define CIPHER "AES/CBC/PKCS5Padding"
#define KDF    "PBKDF2WithHmac"

enum { BLOCK = 16, KEY_BITS = 128, ITERATIONS = 4096, ITERATIONS_MAX = 1000000 };

struct parameters {
    const char *digest;
    int64_t key_bits, iterations;
    struct slice salt, iv;
};

// The text is a list of name:value. Null: it lacks the name.
static struct slice field(struct slice text, const char *name)
{
    while (text.n) {
        struct slice pair = ksetting_next_word(&text, ',');
        if (slice_eq_str(ksetting_next_word(&pair, ':'), name)) {
            return pair;
        }
    }
    return SLICE_NULL;
}

bool ksealed_is(struct slice text)
{
    return field(text, "encryptedPassword").p && field(text, "keyFactoryAlgorithm").p;
}

// In units of UTF-16.
static int64_t java_length(struct slice text)
{
    int64_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        n += ((text.p[i] & 0xc0) != 0x80) + (text.p[i] >= 0xf0);
    }
    return n;
}

static struct slice transform(const char *secret, const struct parameters *p, struct slice in,
                              bool encrypts, struct arena *mem)
{
    const EVP_CIPHER *cipher = p->key_bits == 128   ? EVP_aes_128_cbc()
                               : p->key_bits == 192 ? EVP_aes_192_cbc()
                               : p->key_bits == 256 ? EVP_aes_256_cbc()
                                                    : NULL;
    const EVP_MD *digest = EVP_get_digestbyname(p->digest);
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    uint8_t key[32], *out = arena_alloc(mem, in.n + 2 * (size_t)BLOCK);
    int n = 0, last = 0;
    bool good = c && cipher && digest && in.p && p->salt.n && p->iv.n == BLOCK &&
                PKCS5_PBKDF2_HMAC(secret, -1, p->salt.p, (int)p->salt.n, (int)p->iterations, digest,
                                  (int)p->key_bits / 8, key) &&
                EVP_CipherInit_ex(c, cipher, NULL, key, p->iv.p, encrypts) &&
                EVP_CipherUpdate(c, out, &n, in.p, (int)in.n) &&
                EVP_CipherFinal_ex(c, out + n, &last);
    OPENSSL_cleanse(key, sizeof(key));
    EVP_CIPHER_CTX_free(c);
    return good ? slice_of(out, (size_t)n + (size_t)last) : SLICE_NULL;
}

// Each salt gives another key, so the first block needs no secret of its own.
struct slice ksealed_make(const char *secret, struct slice plain, struct slice salt,
                          struct arena *mem)
{
    uint8_t hash[64] = {0};
    struct parameters p = {"SHA512", KEY_BITS, ITERATIONS, slice_of(hash, 32),
                           slice_of(hash + 32, BLOCK)};
    struct slice bytes = EVP_Digest(salt.p, salt.n, hash, NULL, EVP_sha512(), NULL)
                             ? transform(secret, &p, plain, true, mem)
                             : SLICE_NULL;
    if (!bytes.p) {
        return SLICE_NULL;
    }
    return slice_str(arena_fmt(mem,
                               "encryptedPassword:%s,keyLength:%d,cipherAlgorithm:" CIPHER
                               ",initializationVector:%s,keyFactoryAlgorithm:" KDF
                               "%s,salt:%s,iterations:%d,passwordLength:%lld",
                               base64_text(bytes, mem), KEY_BITS, base64_text(p.iv, mem), p.digest,
                               base64_text(p.salt, mem), ITERATIONS,
                               (long long)java_length(plain)));
}

struct slice ksealed_open(const char *secret, struct slice text, struct arena *mem)
{
    struct slice kdf = field(text, "keyFactoryAlgorithm");
    struct parameters p = {.salt = jwks_decode(field(text, "salt"), mem),
                           .iv = jwks_decode(field(text, "initializationVector"), mem)};
    int64_t length;
    if (!*secret || !slice_has_prefix(kdf, SLICE_LIT(KDF "SHA")) ||
        !slice_eq_str(field(text, "cipherAlgorithm"), CIPHER) ||
        !ksetting_read_rate(field(text, "keyLength"), &p.key_bits) ||
        !ksetting_read_rate(field(text, "passwordLength"), &length) ||
        !ksetting_read_rate(field(text, "iterations"), &p.iterations) || p.iterations < 1 ||
        p.iterations > ITERATIONS_MAX) {
        return SLICE_NULL;
    }
    p.digest = arena_fmt(mem, "%.*s", SLICE_ARG(slice_skip(kdf, strlen(KDF))));
    struct slice plain =
        transform(secret, &p, jwks_decode(field(text, "encryptedPassword"), mem), false, mem);
    return plain.p && java_length(plain) == length ? plain : SLICE_NULL;
}

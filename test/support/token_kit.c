// SPDX-License-Identifier: Apache-2.0
#include "test/support/token_kit.h"

#include <openssl/evp.h>

#include "base/base64.h"
#include "base/must.h"

static EVP_PKEY *key_of(uint8_t number)
{
    const uint8_t secret[32] = {number};
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof(secret));
    must(key);
    return key;
}

static const char *encode(struct slice bytes, struct arena *mem)
{
    char *text = arena_zalloc(mem, base64_len(bytes.n) + 1);
    base64_encode(text, bytes);
    for (char *c = text; *c; c++) {
        *c = (char)(*c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? 0 : *c);
    }
    return text;
}

struct slice token_kit_keys(uint8_t number, struct arena *mem)
{
    uint8_t x[32];
    EVP_PKEY *key = key_of(number);
    int is_read = EVP_PKEY_get_raw_public_key(key, x, &(size_t){sizeof(x)});
    must(is_read);
    EVP_PKEY_free(key);
    return slice_str(arena_fmt(
        mem, "{\"keys\":[{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"kid\":\"%d\",\"x\":\"%s\"}]}",
        number, encode(slice_of(x, sizeof(x)), mem)));
}

struct slice token_kit_sign(uint8_t number, struct slice claims, struct arena *mem)
{
    struct slice header = slice_str(arena_fmt(mem, "{\"alg\":\"EdDSA\",\"kid\":\"%d\"}", number));
    struct slice text =
        slice_str(arena_fmt(mem, "%s.%s", encode(header, mem), encode(claims, mem)));
    uint8_t signature[64];
    EVP_PKEY *key = key_of(number);
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool is_signed = c && EVP_DigestSignInit(c, NULL, NULL, NULL, key) &&
                     EVP_DigestSign(c, signature, &(size_t){sizeof(signature)}, text.p, text.n);
    must(is_signed);
    EVP_MD_CTX_free(c);
    EVP_PKEY_free(key);
    return slice_str(arena_fmt(mem, "%.*s.%s", SLICE_ARG(text),
                               encode(slice_of(signature, sizeof(signature)), mem)));
}

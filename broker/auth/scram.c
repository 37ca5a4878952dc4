// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/slice_text.h"
#include "broker/auth/auth.h"

enum { ITERATIONS_MAX = 1000000 }; // The most that a server may demand; it takes about a second.

static size_t key_len(enum scram_digest d)
{
    return d == SCRAM_SHA_256 ? 32 : 64;
}

static void sign(enum scram_digest d, const void *key, size_t n, struct slice text,
                 uint8_t to[SCRAM_KEY_MAX])
{
    bool ok = EVP_Q_mac(NULL, "HMAC", NULL, d == SCRAM_SHA_256 ? "SHA256" : "SHA512", NULL, key, n,
                        text.p, text.n, to, SCRAM_KEY_MAX, NULL) != NULL;
    must(ok);
}

static void hash(enum scram_digest d, const uint8_t *key, uint8_t to[SCRAM_KEY_MAX])
{
    bool ok = EVP_Digest(key, key_len(d), to, NULL,
                         d == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512(), NULL);
    must(ok);
}

// ---- attributes: a=value, separated by commas

// Takes the value of the next attribute. Returns null if that attribute has another name.
static struct slice take_attribute(struct slice *rest, uint8_t name)
{
    if (rest->n < 2 || rest->p[0] != name || rest->p[1] != '=') {
        return SLICE_NULL;
    }
    return slice_skip(slice_cut(rest, ','), 2);
}

static int32_t read_number(struct slice s)
{
    int32_t v = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] < '0' || s.p[i] > '9' || v > ITERATIONS_MAX) {
            return 0;
        }
        v = v * 10 + s.p[i] - '0';
    }
    return v;
}

static bool read_key(enum scram_digest d, struct slice text, uint8_t to[SCRAM_KEY_MAX])
{
    uint8_t bytes[SCRAM_KEY_MAX + 8]; // the padding decodes to a few more
    size_t n;
    if (!text.p || text.n > base64_len(SCRAM_KEY_MAX) || !base64_decode(bytes, &n, text) ||
        n != key_len(d)) {
        return false;
    }
    memcpy(to, bytes, n);
    return true;
}

static void put_base64(struct buf *b, const uint8_t *p, size_t n)
{
    base64_put(b, slice_of(p, n));
}

bool scram_keys_read(struct scram_keys *k, enum scram_digest digest, struct slice text)
{
    struct slice stored = SLICE_NULL, server = SLICE_NULL;
    *k = (struct scram_keys){0};
    while (text.n) {
        struct slice value = slice_cut(&text, ','), name = slice_cut(&value, '=');
        if (slice_eq_str(name, "salt")) {
            k->salt = value;
        } else if (slice_eq_str(name, "stored_key")) {
            stored = value;
        } else if (slice_eq_str(name, "server_key")) {
            server = value;
        } else if (slice_eq_str(name, "iterations")) {
            k->iterations = read_number(value);
        }
    }
    return k->salt.n && k->iterations && read_key(digest, stored, k->stored) &&
           read_key(digest, server, k->server);
}

struct slice scram_salt_password(enum scram_digest d, struct slice password, struct slice salt,
                                 int32_t times, uint8_t to[SCRAM_KEY_MAX])
{
    bool ok =
        PKCS5_PBKDF2_HMAC((const char *)password.p, (int)password.n, salt.p, (int)salt.n, times,
                          d == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512(), (int)key_len(d), to);
    must(ok);
    return slice_of(to, key_len(d));
}

static void make_keys(struct scram_keys *k, enum scram_digest d, struct slice salted_password)
{
    uint8_t client[SCRAM_KEY_MAX];
    sign(d, salted_password.p, salted_password.n, SLICE_LIT("Client Key"), client);
    hash(d, client, k->stored);
    sign(d, salted_password.p, salted_password.n, SLICE_LIT("Server Key"), k->server);
}

const char *scram_keys_make(enum scram_digest d, struct slice salted_password, struct slice salt,
                            int32_t iterations, struct arena *a)
{
    struct scram_keys k;
    make_keys(&k, d, salted_password);
    struct buf b = {0};
    buf_fmt(&b, "salt=");
    put_base64(&b, salt.p, salt.n);
    buf_fmt(&b, ",stored_key=");
    put_base64(&b, k.stored, key_len(d));
    buf_fmt(&b, ",server_key=");
    put_base64(&b, k.server, key_len(d));
    const char *text = arena_fmt(a, "%.*s,iterations=%d", SLICE_ARG(buf_slice(&b)), iterations);
    buf_fini(&b);
    return text;
}

// False: the salt is not base64.
static bool derive(struct scram_keys *k, enum scram_digest d, struct slice password)
{
    uint8_t salted[SCRAM_KEY_MAX];
    uint8_t *salt = mem_alloc(k->salt.n + 2);
    size_t salt_n;
    bool is_read = base64_decode(salt, &salt_n, k->salt);
    if (is_read) {
        make_keys(k, d,
                  scram_salt_password(d, password, slice_of(salt, salt_n), k->iterations, salted));
    }
    mem_free(salt);
    return is_read;
}

void scram_keys_derive(struct scram_keys *k, enum scram_digest d, struct slice password,
                       struct slice salt, int32_t iterations)
{
    *k = (struct scram_keys){.salt = salt, .iterations = iterations};
    bool ok = derive(k, d, password);
    must(ok);
}

bool scram_keys_match(const struct scram_keys *k, enum scram_digest d, struct slice password)
{
    struct scram_keys made = {.salt = k->salt, .iterations = k->iterations};
    return derive(&made, d, password) && CRYPTO_memcmp(made.stored, k->stored, key_len(d)) == 0;
}

// ---- the server

bool scram_read_first(struct slice token, struct scram_first *f)
{
    const uint8_t *comma = token.n > 2 ? memchr(token.p + 2, ',', token.n - 2) : NULL;
    if (!comma || (token.p[0] != 'n' && token.p[0] != 'y') || token.p[1] != ',') {
        return false;
    }
    f->binding = slice_head(token, (size_t)(comma - token.p) + 1);
    f->bare = slice_skip(token, f->binding.n);
    struct slice rest = f->bare;
    f->user = take_attribute(&rest, 'n');
    f->nonce = take_attribute(&rest, 'r');
    f->is_token = false;
    while (rest.n) {
        struct slice value = slice_cut(&rest, ',');
        if (slice_eq_str(slice_cut(&value, '='), "tokenauth")) {
            f->is_token = ksetting_same_word(value, SLICE_LIT("true"));
        }
    }
    struct slice other = slice_skip(f->binding, 2); // the user to act as: "a=name,"
    bool same = other.n == 1 || slice_eq(take_attribute(&other, 'a'), f->user);
    return f->user.n && f->nonce.n && same;
}

struct slice scram_user(const struct scram_first *f, struct arena *a)
{
    uint8_t *to = arena_alloc(a, f->user.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < f->user.n; i++) {
        struct slice rest = slice_skip(f->user, i);
        bool comma = slice_has_prefix(rest, SLICE_LIT("=2C"));
        if (rest.p[0] == '=' && !comma && !slice_has_prefix(rest, SLICE_LIT("=3D"))) {
            return SLICE_NULL;
        }
        to[n++] = comma ? ',' : rest.p[0];
        i += rest.p[0] == '=' ? 2 : 0;
    }
    return slice_of(to, n);
}

void scram_server_begin(struct scram_server *s, enum scram_digest digest,
                        const struct scram_keys *keys, const struct scram_first *f,
                        struct slice nonce, struct buf *out)
{
    *s = (struct scram_server){.digest = digest, .keys = *keys};
    put_base64(&s->binding, f->binding.p, f->binding.n);
    buf_fmt(&s->nonce, "%.*s%.*s", SLICE_ARG(f->nonce), SLICE_ARG(nonce));
    size_t at = out->n;
    buf_fmt(out, "r=%.*s%.*s,s=%.*s,i=%d", SLICE_ARG(f->nonce), SLICE_ARG(nonce),
            SLICE_ARG(keys->salt), keys->iterations);
    s->keys.salt = SLICE_NULL; // The caller owns the salt.
    buf_put_slice(&s->auth_message, f->bare);
    buf_put_u8(&s->auth_message, ',');
    buf_put(&s->auth_message, out->p + at, out->n - at);
}

// librdkafka before 2.6.1 repeats its own nonce in front of both nonces, and Kafka accepts that.
static bool ends_with(struct slice s, struct slice end)
{
    return s.n >= end.n && slice_eq(slice_skip(s, s.n - end.n), end);
}

bool scram_server_end(struct scram_server *s, struct slice token, struct buf *out)
{
    uint8_t proof[SCRAM_KEY_MAX], key[SCRAM_KEY_MAX], signature[SCRAM_KEY_MAX];
    size_t n = key_len(s->digest);
    struct slice rest = token, binding = take_attribute(&rest, 'c'),
                 nonce = take_attribute(&rest, 'r');
    struct slice before = slice_head(token, token.n - rest.n - (rest.n > 0));
    if (!slice_eq(binding, buf_slice(&s->binding)) || !ends_with(nonce, buf_slice(&s->nonce)) ||
        !read_key(s->digest, take_attribute(&rest, 'p'), proof)) {
        return false;
    }
    buf_put_u8(&s->auth_message, ',');
    buf_put_slice(&s->auth_message, before);
    sign(s->digest, s->keys.stored, n, buf_slice(&s->auth_message), signature);
    for (size_t i = 0; i < n; i++) {
        proof[i] ^= signature[i];
    }
    hash(s->digest, proof, key);
    if (CRYPTO_memcmp(key, s->keys.stored, n) != 0) {
        return false;
    }
    sign(s->digest, s->keys.server, n, buf_slice(&s->auth_message), signature);
    buf_fmt(out, "v=");
    put_base64(out, signature, n);
    return true;
}

void scram_server_fini(struct scram_server *s)
{
    buf_fini(&s->auth_message);
    buf_fini(&s->binding);
    buf_fini(&s->nonce);
    *s = (struct scram_server){0};
}

// ---- the client

void scram_client_begin(struct scram_client *c, enum scram_digest digest, struct slice user,
                        bool is_token, struct slice nonce, struct buf *out)
{
    *c = (struct scram_client){
        .digest = digest, .iterations_max = ITERATIONS_MAX, .nonce_n = nonce.n};
    buf_fmt(&c->auth_message, "n=");
    for (size_t i = 0; i < user.n; i++) {
        uint8_t u = user.p[i];
        buf_fmt(&c->auth_message, u == ',' ? "=2C" : u == '=' ? "=3D" : "%c", u);
    }
    buf_fmt(&c->auth_message, ",r=");
    c->nonce_at = c->auth_message.n;
    buf_fmt(&c->auth_message, "%.*s%s", SLICE_ARG(nonce), is_token ? ",tokenauth=true" : "");
    buf_fmt(out, "n,,");
    buf_put_slice(out, buf_slice(&c->auth_message));
}

static bool read_challenge(struct scram_client *c, struct slice token, struct slice *nonce,
                           struct buf *salt, int32_t *iterations)
{
    struct slice rest = token, text;
    size_t n;
    *nonce = take_attribute(&rest, 'r');
    text = take_attribute(&rest, 's');
    *iterations = read_number(take_attribute(&rest, 'i'));
    c->is_too_costly = *iterations > c->iterations_max;
    bool ok = nonce->n > c->nonce_n && text.n && *iterations > 0 && !c->is_too_costly &&
              memcmp(nonce->p, c->auth_message.p + c->nonce_at, c->nonce_n) == 0;
    buf_grow(salt, text.n + 3);
    ok = ok && base64_decode(salt->p, &n, text);
    salt->n = ok ? n : 0;
    return ok;
}

bool scram_client_prove(struct scram_client *c, struct slice password, struct slice token,
                        struct buf *out)
{
    uint8_t salted[SCRAM_KEY_MAX], key[SCRAM_KEY_MAX], stored[SCRAM_KEY_MAX], proof[SCRAM_KEY_MAX];
    struct buf salt = {0}, end = {0};
    struct slice nonce;
    int32_t iterations;
    size_t n = key_len(c->digest);
    bool ok = read_challenge(c, token, &nonce, &salt, &iterations);
    if (ok) {
        buf_fmt(&end, "c=biws,r=%.*s", SLICE_ARG(nonce));
        buf_fmt(&c->auth_message, ",%.*s,%.*s", SLICE_ARG(token), SLICE_ARG(buf_slice(&end)));
        scram_salt_password(c->digest, password, buf_slice(&salt), iterations, salted);
        sign(c->digest, salted, n, SLICE_LIT("Client Key"), key);
        hash(c->digest, key, stored);
        sign(c->digest, stored, n, buf_slice(&c->auth_message), proof);
        for (size_t i = 0; i < n; i++) {
            proof[i] ^= key[i];
        }
        sign(c->digest, salted, n, SLICE_LIT("Server Key"), key);
        sign(c->digest, key, n, buf_slice(&c->auth_message), c->signature);
        buf_put_slice(out, buf_slice(&end));
        buf_fmt(out, ",p=");
        put_base64(out, proof, n);
    }
    buf_fini(&salt);
    buf_fini(&end);
    return ok;
}

bool scram_client_end(struct scram_client *c, struct slice token)
{
    uint8_t signature[SCRAM_KEY_MAX];
    return read_key(c->digest, take_attribute(&token, 'v'), signature) &&
           CRYPTO_memcmp(signature, c->signature, key_len(c->digest)) == 0;
}

void scram_client_fini(struct scram_client *c)
{
    buf_fini(&c->auth_message);
    *c = (struct scram_client){0};
}

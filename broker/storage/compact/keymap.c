// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/compact/keymap.h"

#include <openssl/evp.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/must.h"

enum { FIRST_SLOTS = 16, DIGEST = sizeof(((struct plog_key *)0)->digest) };

void plog_keymap_init(struct plog_keymap *m, size_t max, uint64_t seed)
{
    *m = (struct plog_keymap){.max = max, .seed = seed};
    for (size_t i = 0; i < PLOG_KEY_TABLES; i++) {
        m->tables[i].slots = mem_zalloc(FIRST_SLOTS * sizeof(struct plog_key));
        m->tables[i].slots_n = FIRST_SLOTS;
    }
    // The method is set only once: libcrypto takes longer to look it up than to digest a key.
    m->digest = EVP_MD_CTX_new();
    must(m->digest);
    must(EVP_DigestInit_ex(m->digest, EVP_sha256(), NULL) == 1);
}

void plog_keymap_fini(struct plog_keymap *m)
{
    for (size_t i = 0; i < PLOG_KEY_TABLES; i++) {
        mem_free(m->tables[i].slots);
    }
    EVP_MD_CTX_free(m->digest);
    *m = (struct plog_keymap){0};
}

static size_t first_slot(const struct plog_keymap *m, const struct plog_key_table *t,
                         const uint8_t *digest)
{
    return (size_t)hash_bytes(m->seed, slice_of(digest, DIGEST)) & (t->slots_n - 1);
}

// The slot that has this digest, or else the free one where it belongs.
static struct plog_key *slot_of(const struct plog_keymap *m, const struct plog_key_table *t,
                                const uint8_t *digest)
{
    size_t i = first_slot(m, t, digest);
    while (t->slots[i].distance && memcmp(t->slots[i].digest, digest, DIGEST) != 0) {
        i = (i + 1) & (t->slots_n - 1);
    }
    return &t->slots[i];
}

static void grow(const struct plog_keymap *m, struct plog_key_table *t)
{
    struct plog_key_table old = *t;
    t->slots_n *= 2;
    t->slots = mem_zalloc(t->slots_n * sizeof(*t->slots));
    for (size_t i = 0; i < old.slots_n; i++) {
        if (old.slots[i].distance) {
            *slot_of(m, t, old.slots[i].digest) = old.slots[i];
        }
    }
    mem_free(old.slots);
}

static size_t table_of(const struct plog_key_digest *d)
{
    return d->bytes[DIGEST] % PLOG_KEY_TABLES;
}

void plog_keymap_digest(const struct plog_keymap *m, struct slice key, struct plog_key_digest *d)
{
    must(EVP_DigestInit_ex(m->digest, NULL, NULL) == 1);
    must(EVP_DigestUpdate(m->digest, key.p, key.n) == 1);
    must(EVP_DigestFinal_ex(m->digest, d->bytes, NULL) == 1);
    const struct plog_key_table *t = &m->tables[table_of(d)];
    __builtin_prefetch(&t->slots[first_slot(m, t, d->bytes)]);
}

bool plog_keymap_has_room(const struct plog_keymap *m, int64_t last_offset)
{
    return m->n == 0 || (m->n < m->max && last_offset - m->base < UINT32_MAX);
}

void plog_keymap_put(struct plog_keymap *m, const struct plog_key_digest *d, int64_t offset)
{
    m->base = m->n ? m->base : offset;
    must(offset >= m->base);
    must(offset - m->base < UINT32_MAX);
    struct plog_key_table *t = &m->tables[table_of(d)];
    if ((t->n + 1) * 4 > t->slots_n * 3) {
        grow(m, t);
    }
    struct plog_key *k = slot_of(m, t, d->bytes);
    t->n += !k->distance;
    m->n += !k->distance;
    memcpy(k->digest, d->bytes, DIGEST);
    k->distance = (uint32_t)(offset - m->base + 1);
}

int64_t plog_keymap_get(const struct plog_keymap *m, const struct plog_key_digest *d)
{
    const struct plog_key_table *t = &m->tables[table_of(d)];
    uint32_t distance = slot_of(m, t, d->bytes)->distance;
    return distance ? m->base + distance - 1 : -1;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/telemetry/spelling.h"

#include "base/prometheus.h"
#include "base/utf8.h"
#include "broker/limits.h"

#define OF_KAFKA "org_apache_kafka_"
#define OF_OTHER "client_"
#define EXPORTED "exported_"

enum { WORD_SIZE = sizeof(EXPORTED) + KLIMIT_TELEMETRY_TEXT_BYTES };

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool spell_word(struct slice word, char to[WORD_SIZE])
{
    if (!word.n || word.n > KLIMIT_TELEMETRY_TEXT_BYTES) {
        return false;
    }
    for (size_t i = 0; i < word.n; i++) {
        uint8_t c = word.p[i];
        to[i] = (char)(is_letter(c) || (c >= '0' && c <= '9') ? c : '_');
    }
    to[word.n] = 0;
    return true;
}

bool kspell_name(struct slice name, struct buf *to)
{
    char word[WORD_SIZE];
    if (!spell_word(name, word)) {
        return false;
    }
    if (!slice_has_prefix(slice_str(word), SLICE_LIT(OF_KAFKA))) {
        buf_put_slice(to, SLICE_LIT(OF_OTHER));
    }
    buf_put(to, word, name.n);
    return true;
}

// ---- labels

// Prometheus keeps the keys that begin with __ for itself, and none may begin with a digit.
static bool is_reserved(const char *key)
{
    static const char *const keys[] = {"client_id",
                                       "client_instance_id",
                                       "client_software_name",
                                       "client_software_version",
                                       "client_source_address",
                                       "user",
                                       "instance",
                                       "job",
                                       "le",
                                       "quantile"};
    bool is = !is_letter((uint8_t)*key);
    for (size_t i = 0; i < sizeof(keys) / sizeof(*keys); i++) {
        is |= *key == *keys[i] && strcmp(key, keys[i]) == 0;
    }
    return is;
}

struct label {
    struct kotlp_attribute attribute;
    char key[WORD_SIZE];
};

static bool check_label(struct label *x)
{
    struct kotlp_attribute *a = &x->attribute;
    if (!spell_word(a->key, x->key) || a->value.n > KLIMIT_TELEMETRY_TEXT_BYTES ||
        !prom_is_label(a->value)) {
        return false;
    }
    if (is_reserved(x->key)) {
        memmove(x->key + strlen(EXPORTED), x->key, a->key.n + 1);
        memcpy(x->key, EXPORTED, strlen(EXPORTED));
    }
    return true;
}

// False: the n labels have its key already.
static bool insert(const struct label **sorted, size_t n, const struct label *x)
{
    for (; n && strcmp(sorted[n - 1]->key, x->key) > 0; n--) {
        sorted[n] = sorted[n - 1];
    }
    sorted[n] = x;
    return !n || strcmp(sorted[n - 1]->key, x->key) != 0;
}

bool kspell_attributes(struct kotlp_attributes all, struct buf *to)
{
    struct label labels[KLIMIT_TELEMETRY_LABELS + 1];
    const struct label *sorted[KLIMIT_TELEMETRY_LABELS];
    size_t n = 0;
    for (; kotlp_next_attribute(&all, &labels[n].attribute); n++) {
        if (n == KLIMIT_TELEMETRY_LABELS || !check_label(&labels[n]) ||
            !insert(sorted, n, &labels[n])) {
            return false;
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (sorted[i]->attribute.value.n) { // For Prometheus, an empty label is none.
            prom_put_label(to, sorted[i]->key, sorted[i]->attribute.value);
        }
    }
    return true;
}

void kspell_label(const char *key, struct slice value, struct buf *to)
{
    uint8_t text[KLIMIT_TELEMETRY_TEXT_BYTES];
    size_t at = 0;
    for (value.n = value.n < sizeof(text) ? value.n : sizeof(text); value.n;) {
        size_t n = utf8_len(value);
        if (n && prom_is_label(slice_head(value, n))) {
            memcpy(text + at, value.p, n);
            at += n;
        } else {
            text[at++] = '?';
        }
        value = slice_skip(value, n ? n : 1);
    }
    prom_put_label(to, key, slice_of(text, at));
}

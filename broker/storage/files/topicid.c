// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/topicid.h"

#include "broker/storage/files/file.h"
#include "broker/wire/kid.h"

static const uint8_t none[16];

static bool parse(struct slice text, uint8_t id[16])
{
    static const struct slice key = SLICE_LIT("topic_id:");
    while (text.n) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t n = end ? (size_t)(end - text.p) : text.n;
        struct slice line = slice_trim(slice_head(text, n));
        if (slice_has_prefix(line, key)) {
            return kid_parse(slice_trim(slice_skip(line, key.n)), id);
        }
        text = slice_skip(text, end ? n + 1 : n);
    }
    return false;
}

static enum err write_id(struct env *env, const char *dir, const uint8_t id[16])
{
    char text[KID_TEXT + 1];
    kid_fmt(id, text);
    struct buf b = {0};
    buf_fmt(&b, "version: 0\ntopic_id: %s", text);
    enum err e = plog_small_replace(env, dir, PLOG_TOPIC_ID_FILE, buf_slice(&b));
    buf_fini(&b);
    return e;
}

// Ids are random, so two that differ in a single character are not those of two topics.
static bool is_damaged_copy(const uint8_t want[16], const uint8_t have[16])
{
    char wanted[KID_TEXT + 1], found[KID_TEXT + 1];
    kid_fmt(want, wanted);
    kid_fmt(have, found);
    int differing = 0, changes = 0;
    for (int i = 0; i < KID_TEXT; i++) {
        differing += wanted[i] != found[i];
        changes += wanted[i] != wanted[i + 1];
    }
    return differing == 1 && changes > KID_TEXT / 2; // Kafka's reserved ids are mostly zeros
}

enum err plog_topic_id_check(struct env *env, const char *dir, const uint8_t want[16],
                             uint8_t have[16])
{
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, PLOG_TOPIC_ID_FILE, &text);
    bool found = !e && parse(buf_slice(&text), have) && !is_damaged_copy(want, have);
    buf_fini(&text);
    if (e && e != ERR_NOTFOUND) {
        return e;
    }
    bool wanted = memcmp(want, none, sizeof(none)) != 0;
    if (found) {
        return wanted && memcmp(want, have, 16) != 0 ? ERR_EXISTS : ERR_OK;
    }
    if (!e) {
        log_warn(&env->log, "%s/" PLOG_TOPIC_ID_FILE " is damaged%s", dir,
                 wanted ? ": writing it again" : "");
    }
    memcpy(have, want, 16);
    return wanted ? write_id(env, dir, want) : ERR_OK;
}

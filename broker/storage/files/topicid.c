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

static void fmt_file(struct buf *to, const uint8_t id[16])
{
    char text[KID_TEXT + 1];
    kid_fmt(id, text);
    buf_fmt(to, "version: 0\ntopic_id: %s", text);
}

static enum err write_id(struct env *env, const char *dir, const uint8_t id[16])
{
    struct buf b = {0};
    fmt_file(&b, id);
    enum err e = plog_small_replace(env, dir, PLOG_TOPIC_ID_FILE, buf_slice(&b));
    buf_fini(&b);
    return e;
}

// Ids are random, so a file with a single other byte is not that of another topic.
static bool is_damaged_copy(struct slice text, const uint8_t id[16])
{
    struct buf right = {0};
    fmt_file(&right, id);
    int differing = 0, changes = 0;
    for (size_t i = 0; i < right.n && text.n >= right.n; i++) {
        differing += text.p[i] != right.p[i];
        changes += i > right.n - KID_TEXT && right.p[i] != right.p[i - 1];
    }
    buf_fini(&right);
    return differing == 1 && changes > KID_TEXT / 2; // Kafka's reserved ids are mostly zeros
}

enum err plog_topic_id_check(struct env *env, const char *dir, const uint8_t want[16],
                             uint8_t have[16])
{
    struct buf text = {0};
    enum err e = plog_small_load(env, dir, PLOG_TOPIC_ID_FILE, &text);
    bool found = !e && parse(buf_slice(&text), have) && !is_damaged_copy(buf_slice(&text), want);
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

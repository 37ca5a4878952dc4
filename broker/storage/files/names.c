// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/names.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/slice_text.h"
#include "broker/storage/files/checkpoint.h"

enum { DIGITS = 20 };

static const char *const kinds[PLOG_KINDS] = {".log", ".index", ".timeindex", ".txnindex",
                                              ".snapshot"};
static const char *const stages[PLOG_STAGES] = {"", ".deleted", ".cleaned", ".swap"};

void plog_name_fmt(char out[PLOG_NAME_MAX], int64_t offset, enum plog_kind kind,
                   enum plog_stage stage)
{
    snprintf(out, PLOG_NAME_MAX, "%0*" PRId64 "%s%s", DIGITS, offset, kinds[kind], stages[stage]);
}

void plog_name_path(char out[PLOG_PATH_MAX], const char *dir, int64_t offset, enum plog_kind kind,
                    enum plog_stage stage)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, offset, kind, stage);
    plog_path(out, dir, name, "");
}

enum err plog_name_sync(struct env *env, const char *dir, int64_t offset, enum plog_kind kind)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, offset, kind, PLOG_STAGE_LIVE);
    return plog_small_sync(env, dir, name);
}

bool plog_name_parse(const char *name, struct plog_name *n)
{
    int64_t offset;
    if (strlen(name) < DIGITS || !slice_number(slice_of(name, DIGITS), PLOG_OFFSET_MAX, &offset)) {
        return false;
    }
    for (int k = 0; k < PLOG_KINDS; k++) {
        size_t len = strlen(kinds[k]);
        if (strncmp(name + DIGITS, kinds[k], len) != 0) {
            continue;
        }
        for (int s = 0; s < PLOG_STAGES; s++) {
            if (strcmp(name + DIGITS + len, stages[s]) == 0) {
                *n = (struct plog_name){offset, (enum plog_kind)k, (enum plog_stage)s};
                return true;
            }
        }
    }
    return false;
}

bool plog_folder_parse(const char *name, struct slice *topic, int32_t *partition)
{
    const char *dash = strrchr(name, '-');
    int64_t n;
    if (!dash || !plog_number(slice_str(dash + 1), &n) || n > INT32_MAX ||
        (dash[1] == '0' && dash[2])) {
        return false;
    }
    *topic = slice_of(name, (size_t)(dash - name));
    *partition = (int32_t)n;
    return plog_topic_is_valid(*topic) && strcmp(name, PLOG_KRAFT_FOLDER) != 0;
}

bool plog_topic_is_valid(struct slice topic)
{
    if (topic.n == 0 || topic.n > PLOG_TOPIC_MAX || slice_eq_str(topic, ".") ||
        slice_eq_str(topic, "..")) {
        return false;
    }
    for (size_t i = 0; i < topic.n; i++) {
        uint8_t c = topic.p[i];
        bool good = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    c == '.' || c == '_' || c == '-';
        if (!good) {
            return false;
        }
    }
    return true;
}

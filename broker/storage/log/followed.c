// SPDX-License-Identifier: Apache-2.0
//
// The file has the number twice, so that damage cannot turn it into a proof for a later epoch.
#include "broker/storage/log/followed.h"

#include <stdio.h>

#include "broker/storage/files/checkpoint.h"
#include "broker/storage/log/log.h"

#define FOLLOWED_FILE "reeve-followed"

int32_t plog_followed_epoch(const struct plog *log)
{
    struct buf content = {0};
    int64_t epoch = -1;
    if (!plog_small_load(log->env, log->path, FOLLOWED_FILE, &content) && content.n >= 2) {
        struct slice line = slice_head(buf_slice(&content), content.n / 2);
        if (!slice_eq(line, slice_skip(buf_slice(&content), line.n)) ||
            !plog_number(slice_head(line, line.n - 1), &epoch) || epoch > INT32_MAX) {
            epoch = -1;
        }
    }
    buf_fini(&content);
    return (int32_t)epoch;
}

// The epochs of an adopted or undeleted topic may begin lower. A failure costs a needless report.
void plog_note_followed(struct plog *log, int32_t epoch)
{
    if (!log->failed && epoch != plog_followed_epoch(log)) {
        char text[32];
        snprintf(text, sizeof(text), "%d\n%d\n", epoch, epoch);
        (void)!plog_small_replace(log->env, log->path, FOLLOWED_FILE, slice_str(text));
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/store/aside.h"

#include "broker/storage/log/survey.h"
#include "broker/storage/store/store.h"

static const char *files_of(const struct plog_tally *t, struct arena *mem)
{
    return t->files > 1 ? arena_fmt(mem, "%lld files such as %s", (long long)t->files, t->example)
                        : t->example;
}

void kaside_find(struct kstore *s, struct kfindings *to)
{
    struct plog_survey found = {0};
    for (size_t i = 0; i < s->dirs_n; i++) {
        if (!s->dirs_failed[i]) {
            plog_survey_add(s->dirs[i], &found);
        }
    }
    if (found.committed.files) {
        kfindings_add(to, "committed_aside", KFINDING_DEGRADED,
                      "broker %d has set acknowledged records aside that a new leader lacked, in "
                      "%s (save what you need, and remove the files)",
                      to->self, files_of(&found.committed, &to->mem));
    }
    if (found.others.files) {
        kfindings_add(to, "files_aside", KFINDING_NOTICE,
                      "broker %d has set records aside that may have been acknowledged, in %s "
                      "(once the replica is in sync, save what you need, and remove the files)",
                      to->self, files_of(&found.others, &to->mem));
    }
}

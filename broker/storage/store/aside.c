// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/store/aside.h"

#include "broker/storage/log/survey.h"
#include "broker/storage/store/store.h"

static const char *files_of(const struct plog_tally *t, struct arena *mem)
{
    return t->files > 1 ? arena_fmt(mem, "%lld files such as %s", (long long)t->files, t->example)
                        : t->example;
}

struct tally {
    struct kfindings *findings;
    int64_t n;
    bool is_sure;
    const char *example;
};

static bool count_loss(void *ctx, const struct plog_loss *loss)
{
    struct tally *t = ctx;
    bool is_sure = plog_loss_is_sure(loss->cause);
    if (t->n++ == 0 || is_sure > t->is_sure) {
        t->is_sure = is_sure;
        t->example = arena_fmt(&t->findings->mem, "%s-%d from offset %lld on", loss->topic,
                               loss->partition, (long long)loss->from);
    }
    return false;
}

static void find_losses(struct kstore *s, struct kfindings *to)
{
    struct tally t = {.findings = to};
    for (size_t i = 0; i < s->dirs_n; i++) {
        (void)!plog_losses_visit(s->dirs[i], count_loss, &t);
    }
    if (t.n) {
        kfindings_add(to, "records_lost", KFINDING_DEGRADED,
                      "broker %d reports that acknowledged records %s lost: %s%s (see `reeve kafka "
                      "loss list`, and end this with `reeve kafka loss acknowledge`)",
                      to->self, t.is_sure ? "are" : "may be", t.example,
                      t.n > 1 ? arena_fmt(&to->mem, ", and %lld more", (long long)t.n - 1) : "");
    }
}

void kaside_find(struct kstore *s, struct kfindings *to)
{
    struct plog_survey found = {0};
    for (size_t i = 0; i < s->dirs_n; i++) {
        if (!s->dirs_failed[i]) {
            plog_survey_add(s->dirs[i], &found);
        }
    }
    find_losses(s, to);
    if (found.committed.files) {
        kfindings_add(to, "committed_aside", KFINDING_DEGRADED,
                      "broker %d has set acknowledged records aside that a new leader lacked, in "
                      "%s (`reeve kafka aside` exports and removes them)",
                      to->self, files_of(&found.committed, &to->mem));
    }
    if (found.others.files) {
        kfindings_add(to, "files_aside", KFINDING_NOTICE,
                      "broker %d has set records aside that may have been acknowledged, in %s "
                      "(once the replica is in sync, `reeve kafka aside` exports and removes them)",
                      to->self, files_of(&found.others, &to->mem));
    }
}

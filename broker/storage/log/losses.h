// SPDX-License-Identifier: Apache-2.0
//
// The losses of acknowledged records that a broker has seen, until an operator acknowledges them.
// They are lines of the file reeve-losses in the log directory, so they outlive a restart and the
// partition's folder. A loss that a full disk does not take is written with a later checkpoint.
//
// A log that has lost its end is no such loss yet, because other replicas usually have the records.
// The file reeve-lost-tail in its folder keeps that evidence until the replica is in sync again.
//
// All calls may wait for the disk. Those for a directory may run on any thread.
#pragma once

#include <pthread.h>

#include "base/arena.h"
#include "base/err.h"
#include "broker/storage/files/names.h"

#define PLOG_LOSSES_FILE    "reeve-losses"
#define PLOG_LOST_TAIL_FILE "reeve-lost-tail"

struct plog;
struct plog_dir;

enum plog_loss_cause {
#define LOSS(id, ...) PLOG_LOSS_##id,
#include "broker/storage/log/losses.def"
#undef LOSS
    PLOG_LOSS_CAUSES
};

struct plog_loss {
    enum plog_loss_cause cause;
    int32_t leader_epoch; // in which it was seen
    int64_t from, to;     // the offsets from `from` on and below `to`; -1: the end is not known
    int64_t ms;           // when it was seen
    // plog_note_loss() sets the rest.
    const char *topic;
    int32_t partition;
    uint8_t topic_id[16];
};

struct plog_losses {
    pthread_mutex_t mutex;
    struct plog_loss *v;
    size_t n, cap;
    _Atomic size_t count; // n, for those who must not wait for the mutex
    size_t saved_n;       // the first ones are in the file
};

const char *plog_loss_name(enum plog_loss_cause cause);
const char *plog_loss_text(enum plog_loss_cause cause);
bool plog_loss_is_sure(enum plog_loss_cause cause);

// Logs the loss and stores it, unless the directory has it already.
void plog_note_loss(struct plog *log, struct plog_loss loss);
// The records have come back from another replica. It compares the cause and `to`.
void plog_withdraw_loss(struct plog *log, struct plog_loss loss);
// Calls `each` for every loss, and forgets those for which it returns true, unless it fails.
must_check enum err plog_losses_visit(struct plog_dir *d,
                                      bool (*each)(void *ctx, const struct plog_loss *loss),
                                      void *ctx);

must_check enum err plog_losses_load(struct plog_dir *d);
void plog_losses_save(struct plog_dir *d); // those that are only in memory
void plog_losses_fini(struct plog_losses *all);

// ---- the end of a log

struct plog_lost_tail {
    int64_t end;   // the log had reached this offset; 0: it has lost nothing
    int32_t epoch; // the latest one that the log is known to have had
};

// Recovery has found that the log ends below an offset that it had reached. [memory]
void plog_note_lost_tail(struct plog *log, int64_t end);
// Ends recovery: joins that with what an earlier start has found, and stores it.
void plog_save_lost_tail(struct plog *log, bool has_file);
struct plog_lost_tail plog_lost_tail(const struct plog *log); // [memory]
void plog_forget_lost_tail(struct plog *log);

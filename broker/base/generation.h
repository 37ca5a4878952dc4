// SPDX-License-Identifier: Apache-2.0
//
// A generation tells which data directory and which process stand for a node id
// (docs/decisions/0055). The directory has one, and the metadata have that of the last start.
//
//   bits 32 and up   the lineage. A directory that is empty or an old copy begins a higher one
//   bits 0 to 31     a count, which each start raises
//
// Earlier releases take it for one number, which they only raise.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// The operator's order to use a directory although it has had a successor. It holds for one start.
#define KGENERATION_ACCEPT_FILE "accept-replaced-directory"

enum kgeneration_verdict {
    KGENERATION_CURRENT,
    KGENERATION_DOUBTED, // it is new, or an old copy, or the metadata do not know its lineage
    KGENERATION_REPLACED
};

// `found` is that of the directory, and `stored` that of the metadata. 0: there is none.
enum kgeneration_verdict kgeneration_judge(int64_t found, int64_t stored);
// The generation of a start. Two directories that begin a lineage at once differ by `random`.
int64_t kgeneration_next(int64_t found, int64_t stored, uint64_t random);
// The lowest generation for which the directories of `stored` count as replaced.
int64_t kgeneration_retire(int64_t stored);

// SPDX-License-Identifier: Apache-2.0
//
// A generation tells which data directory and which process stand for a node id
// (docs/decisions/0055). The directory has one, and the metadata have that of the last start.
//
//   bits 32 and up   the lineage. A directory that has moved begins the next one, and one that is
//                    empty or an old copy begins a still higher one
//   bits 16 to 31    the place of the start: its machine and its paths. 0: not known
//   bits 0 to 15     a count, which each start raises
//
// Earlier releases take it for one number, which they only raise.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// The operator's order to use a directory although it has had a successor. It holds for one start.
#define KGENERATION_ACCEPT_FILE "accept-replaced-directory"

// The generation of a directory whose process has met its successor.
enum { KGENERATION_OUSTED = 0xffff };

enum kgeneration_verdict {
    KGENERATION_CURRENT,
    KGENERATION_DOUBTED, // it is new, or an old copy, or the metadata do not know its lineage
    KGENERATION_REPLACED
};

// `machine` is a hash of what tells this machine from others.
uint32_t kgeneration_place(uint64_t machine, const char *const *dirs, size_t dirs_n);
// `found` is that of the directory, and `stored` that of the metadata. 0: there is none.
enum kgeneration_verdict kgeneration_judge(int64_t found, int64_t stored);
// The generation of a start. Two directories that begin a lineage at once differ by `random`.
int64_t kgeneration_next(int64_t found, int64_t stored, uint32_t place, uint64_t random);
// The lowest generation for which the directories of `stored` count as replaced.
int64_t kgeneration_retire(int64_t stored);
// Whether a member is the successor of a broker that is being unregistered. The first zxid has
// created the member's generation. The others have last written the broker's generation and stamp.
bool kgeneration_has_joined_since(int64_t joined_zxid, int64_t started_zxid, int64_t stamped_zxid);

// SPDX-License-Identifier: Apache-2.0
#include "broker/base/generation.h"

enum {
    COUNT_BITS = 32,
    LINEAGE_STEP_MAX = 1024,
    // Readers of generations accept only numbers below INT64_MAX / 2.
    LINEAGE_MAX = (1 << 30) - 2 * LINEAGE_STEP_MAX,
    // A clean stop adds 1. The stop of a process must not catch up with the start of its successor.
    START_STEP = 2
};

static int64_t lineage_of(int64_t generation)
{
    return generation >> COUNT_BITS;
}

enum kgeneration_verdict kgeneration_judge(int64_t found, int64_t stored)
{
    if (found && lineage_of(found) < lineage_of(stored)) {
        return KGENERATION_REPLACED;
    }
    bool continues = lineage_of(found) == lineage_of(stored) && found >= stored;
    return continues || !stored ? KGENERATION_CURRENT : KGENERATION_DOUBTED;
}

int64_t kgeneration_retire(int64_t stored)
{
    return lineage_of(stored) < LINEAGE_MAX ? (lineage_of(stored) + 1) << COUNT_BITS
                                            : stored + START_STEP;
}

int64_t kgeneration_next(int64_t found, int64_t stored, uint64_t random)
{
    if (found >= stored) {
        return found + START_STEP;
    }
    int64_t step = lineage_of(stored) < LINEAGE_MAX ? (int64_t)(random % LINEAGE_STEP_MAX) : 0;
    return kgeneration_retire(stored) + (step << COUNT_BITS) + START_STEP;
}

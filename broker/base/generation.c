// SPDX-License-Identifier: Apache-2.0
#include "broker/base/generation.h"

#include "base/hash.h"

enum {
    PLACE_SHIFT = 16,
    LINEAGE_SHIFT = 32,
    FIELD_MASK = 0xffff,
    PLACES = 0xfff0, // a count that overflows changes the place, but not the lineage
    LINEAGE_STEP_MAX = 1024,
    // Readers of generations accept only numbers below INT64_MAX / 2.
    LINEAGE_MAX = (1 << 30) - 2 * LINEAGE_STEP_MAX,
    // A clean stop adds 1. The stop of a process must not catch up with the start of its successor.
    START_STEP = 2
};

static int64_t lineage_of(int64_t generation)
{
    return generation >> LINEAGE_SHIFT;
}

static int64_t place_of(int64_t generation)
{
    return generation >> PLACE_SHIFT & FIELD_MASK;
}

static int64_t count_of(int64_t generation)
{
    return generation & FIELD_MASK;
}

uint32_t kgeneration_place(uint64_t machine, const char *const *dirs, size_t dirs_n)
{
    for (size_t i = 0; i < dirs_n; i++) {
        machine = hash_bytes(machine, slice_str(dirs[i]));
    }
    return (uint32_t)machine;
}

enum kgeneration_verdict kgeneration_judge(int64_t found, int64_t stored)
{
    if (!stored || found == stored) {
        return KGENERATION_CURRENT;
    }
    if (found == KGENERATION_OUSTED || (found && lineage_of(found) < lineage_of(stored))) {
        return KGENERATION_REPLACED;
    }
    // A start that has not registered has raised the count. After a move it has the next lineage.
    bool continues = found > stored && lineage_of(found) <= lineage_of(stored) + 1 &&
                     count_of(found) > count_of(stored);
    return continues ? KGENERATION_CURRENT : KGENERATION_DOUBTED;
}

int64_t kgeneration_retire(int64_t stored)
{
    return lineage_of(stored) < LINEAGE_MAX ? (lineage_of(stored) + 1) << LINEAGE_SHIFT
                                            : stored + START_STEP;
}

int64_t kgeneration_next(int64_t found, int64_t stored, uint32_t place, uint64_t random)
{
    int64_t highest = found > stored ? found : stored, here = place % PLACES + 1;
    int64_t lineage = lineage_of(highest), count = count_of(found);
    if (lineage >= LINEAGE_MAX) {
        return highest + START_STEP;
    }
    if (lineage == lineage_of(stored)) {
        if (kgeneration_judge(found, stored) != KGENERATION_CURRENT) {
            lineage += 2 + (int64_t)(random % LINEAGE_STEP_MAX);
            count = 0;
        } else if (place_of(found) && place_of(found) != here) {
            lineage++;
        }
    }
    return (lineage << LINEAGE_SHIFT | here << PLACE_SHIFT) + count + START_STEP;
}

bool kgeneration_has_joined_since(int64_t joined_zxid, int64_t started_zxid, int64_t stamped_zxid)
{
    return started_zxid && joined_zxid > started_zxid && joined_zxid > stamped_zxid;
}

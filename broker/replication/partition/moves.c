// SPDX-License-Identifier: Apache-2.0
//
// Each table has a row for each state, and a column for each event in the order of its enum.
#include "broker/replication/partition/moves.h"

#include "base/must.h"

enum { NEVER = -1 };

// clang-format off
static const int trust[KTRUST_STATES][KTRUST_EVENTS] = {
    //                      OPENED_WHOLE  OPENED_INCOMPLETE  FOLLOWS             CURED
    [KTRUST_WHOLE]       = {KTRUST_WHOLE, KTRUST_INCOMPLETE, KTRUST_WHOLE,       NEVER},
    [KTRUST_INCOMPLETE]  = {KTRUST_WHOLE, KTRUST_INCOMPLETE, KTRUST_CATCHING_UP, KTRUST_WHOLE},
    [KTRUST_CATCHING_UP] = {KTRUST_WHOLE, KTRUST_INCOMPLETE, KTRUST_CATCHING_UP, KTRUST_WHOLE}};

static const int repair[KREPAIR_STATES][KREPAIR_EVENTS] = {
    // FOUND          GONE            MAY_BEGIN     MUST_WAIT        ENDED
    {KREPAIR_DAMAGED, NEVER,          KREPAIR_NONE, KREPAIR_NONE,    NEVER},        // NONE
    {NEVER,           KREPAIR_NONE,   KREPAIR_DUE,  KREPAIR_DAMAGED, NEVER},        // DAMAGED
    {NEVER,           KREPAIR_HEALED, KREPAIR_DUE,  KREPAIR_DAMAGED, KREPAIR_NONE}, // DUE
    {KREPAIR_DUE,     NEVER,          KREPAIR_NONE, KREPAIR_NONE,    KREPAIR_NONE}  // HEALED
};

static const enum krefill refill[KREFILL_STATES][KREFILL_EVENTS] = {
    // OPENED_BLANK    LEADS            LEADS_IN_DOUBT   YIELDS            ENDED
    {KREFILL_POSSIBLE, KREFILL_NONE,    KREFILL_EXTENDS, KREFILL_NONE,     KREFILL_NONE},// NONE
    {KREFILL_POSSIBLE, KREFILL_DUE,     KREFILL_DUE,     KREFILL_POSSIBLE, KREFILL_NONE},// POSSIBLE
    {KREFILL_POSSIBLE, KREFILL_DUE,     KREFILL_DUE,     KREFILL_POSSIBLE, KREFILL_NONE},// DUE
    {KREFILL_POSSIBLE, KREFILL_EXTENDS, KREFILL_EXTENDS, KREFILL_NONE,     KREFILL_NONE} // EXTENDS
};
// clang-format on

bool ktrust_allows(enum ktrust from, enum ktrust_event ev)
{
    return trust[from][ev] != NEVER;
}

bool krepair_allows(enum krepair from, enum krepair_event ev)
{
    return repair[from][ev] != NEVER;
}

enum ktrust ktrust_next(enum ktrust from, enum ktrust_event ev)
{
    must(ktrust_allows(from, ev));
    return (enum ktrust)trust[from][ev];
}

enum krepair krepair_next(enum krepair from, enum krepair_event ev)
{
    must(krepair_allows(from, ev));
    return (enum krepair)repair[from][ev];
}

enum krefill krefill_next(enum krefill from, enum krefill_event ev)
{
    return refill[from][ev];
}

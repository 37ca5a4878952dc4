// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/quorum/founding.h"

#include <string.h>

#include "base/must.h"

bool kvoters_have(const struct kvoters *v, int32_t id)
{
    for (size_t i = 0; i < v->n; i++) {
        if (v->ids[i] == id) {
            return true;
        }
    }
    return false;
}

bool kvoters_add(struct kvoters *v, int32_t id)
{
    if (kvoters_have(v, id) || v->n == KVOTERS_MAX) {
        return kvoters_have(v, id);
    }
    size_t at = v->n++;
    for (; at && v->ids[at - 1] > id; at--) {
        v->ids[at] = v->ids[at - 1];
    }
    v->ids[at] = id;
    return true;
}

void kvoters_remove(struct kvoters *v, int32_t id)
{
    size_t kept = 0;
    for (size_t i = 0; i < v->n; i++) {
        if (v->ids[i] != id) {
            v->ids[kept++] = v->ids[i];
        }
    }
    v->n = kept;
}

bool kvoters_are_same(const struct kvoters *a, const struct kvoters *b)
{
    return a->n == b->n && memcmp(a->ids, b->ids, a->n * sizeof(*a->ids)) == 0;
}

static const struct kreport *report_of(const struct kreport *reports, size_t n, int32_t id)
{
    size_t i = 0;
    while (i < n && reports[i].id != id) {
        i++;
    }
    must(i < n);
    return &reports[i];
}

static const struct kreport *newest_member(const struct kreport *reports, size_t n)
{
    const struct kreport *newest = NULL;
    for (const struct kreport *r = reports; r < reports + n; r++) {
        if (r->standing == KSTANDING_MEMBER &&
            (!newest || r->voters.version > newest->voters.version)) {
            newest = r;
        }
    }
    return newest;
}

static struct kfounding wait_for(const struct kreport *obstacle)
{
    return (struct kfounding){.step = KFOUNDING_WAIT, .obstacle = obstacle};
}

static bool is_before_takeover(const struct kreport *r)
{
    return r->standing == KSTANDING_KAFKA || r->standing == KSTANDING_GUARDED;
}

static struct kfounding found(const struct kreport *own, const struct kvoters *first,
                              const struct kreport *reports, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (is_before_takeover(&reports[i])) {
            return wait_for(&reports[i]);
        }
    }
    must(own);
    struct kvoters holders = {0};
    const struct kreport *lost = NULL;
    for (size_t i = 0; i < first->n; i++) {
        const struct kreport *r = report_of(reports, n, first->ids[i]);
        if (r->standing == KSTANDING_UNKNOWN || r->standing == KSTANDING_BROKER ||
            (r->standing == KSTANDING_FOUNDER && !kvoters_are_same(&r->voters, first))) {
            return wait_for(r);
        }
        if (r->standing == KSTANDING_HOLDER) {
            kvoters_add(&holders, r->id);
        }
        lost = r->standing == KSTANDING_LOST && lost != own ? r : lost;
    }
    if (own->standing == KSTANDING_HOLDER) {
        return (struct kfounding){.step = KFOUNDING_RESUME, .voters = holders};
    }
    if (holders.n || lost) {
        return wait_for(holders.n ? NULL : lost);
    }
    return (struct kfounding){.step = KFOUNDING_BEGIN, .voters = *first};
}

// Restored data must not take the voters of a quorum that may never serve again, because no voter
// of another history would elect them. Returns whether that quorum is such a one. *obstacle: a node
// that may have its data; NULL: no node has any.
static bool is_stranded(const struct kvoters *voters, const struct kreport *reports, size_t n,
                        const struct kreport **obstacle)
{
    const struct kreport *silent = NULL, *member = NULL;
    size_t with_data = 0;
    for (const struct kreport *r = reports; r < reports + n; r++) {
        bool is_member = r->standing == KSTANDING_MEMBER && !r->is_blank;
        bool is_voter = kvoters_have(voters, r->id);
        if (is_member && r->serves) {
            return false;
        }
        with_data += is_voter && (is_member || r->standing == KSTANDING_HOLDER);
        silent = is_voter && r->standing == KSTANDING_UNKNOWN ? r : silent;
        member = is_member ? r : member;
    }
    *obstacle = silent ? silent : member;
    return with_data < voters->n;
}

struct kfounding kfounding_decide(int32_t self, const struct kvoters *first,
                                  const struct kreport *reports, size_t n)
{
    const struct kreport *own = report_of(reports, n, self), *member = newest_member(reports, n);
    const struct kreport *obstacle;
    if (member && own->standing == KSTANDING_HOLDER &&
        is_stranded(&member->voters, reports, n, &obstacle)) {
        if (obstacle) {
            return wait_for(obstacle);
        }
    } else if (member) {
        enum kfounding_step step = own->standing != KSTANDING_HOLDER     ? KFOUNDING_JOIN
                                   : kvoters_have(&member->voters, self) ? KFOUNDING_RESUME
                                                                         : KFOUNDING_REFUSE;
        return (struct kfounding){
            .step = step, .voters = member->voters, .origin = member->kraft_end};
    }
    return kvoters_have(first, self) ? found(own, first, reports, n) : wait_for(NULL);
}

// ---- a takeover

static struct kfounding wait_because(enum kreason reason, const struct kreport *obstacle)
{
    return (struct kfounding){.step = KFOUNDING_WAIT, .obstacle = obstacle, .reason = reason};
}

static bool has_log(const struct kreport *r)
{
    return is_before_takeover(r) && r->kraft_end.offset > 0;
}

static bool is_ahead(const struct kreport *r, struct kraft_position of)
{
    return kraft_position_compare(r->kraft_end, of) > 0 || r->kraft_committed > of.offset;
}

// An import that is not served may be one that the others have given up. Only voters can help it.
static const struct kreport *member_to_join(const struct kreport *own,
                                            const struct kreport *reports, size_t n)
{
    const struct kreport *best = NULL;
    for (const struct kreport *r = reports; r < reports + n; r++) {
        if (r->standing == KSTANDING_MEMBER && r->serves &&
            (!best || r->voters.version > best->voters.version)) {
            best = r;
        }
    }
    return best || own->standing == KSTANDING_BROKER ? best : newest_member(reports, n);
}

// Of the nodes that are voters by their own log. Logs with the same end are equal.
static const struct kreport *newest_voter(const struct kreport *reports, size_t n)
{
    const struct kreport *newest = NULL;
    for (const struct kreport *r = reports; r < reports + n; r++) {
        if (has_log(r) && kvoters_have(&r->voters, r->id)) {
            int order = newest ? kraft_position_compare(r->kraft_end, newest->kraft_end) : 1;
            newest = order > 0 || (order == 0 && r->id < newest->id) ? r : newest;
        }
    }
    return newest;
}

static const struct kreport *find_silent(const struct kreport *reports, size_t n)
{
    for (const struct kreport *r = reports; r < reports + n; r++) {
        if (r->is_awaited && r->standing == KSTANDING_UNKNOWN) {
            return r;
        }
    }
    return NULL;
}

// Kafka has committed a record when a majority of the voters had it. So the newest log of any
// majority has it, as in an election of Raft.
static struct kfounding lead_takeover(const struct kreport *own, const struct kreport *reports,
                                      size_t n)
{
    const struct kreport *unguarded = NULL;
    size_t logs = 0;
    for (const struct kreport *r = reports; r < reports + n; r++) {
        if (r->standing != KSTANDING_UNKNOWN &&
            (is_ahead(r, own->kraft_end) || r->has_newer_folders)) {
            return wait_because(KREASON_AHEAD, r);
        }
        if (!kvoters_have(&own->voters, r->id)) {
            continue;
        }
        if (r->standing == KSTANDING_BROKER || r->standing == KSTANDING_HOLDER ||
            r->standing == KSTANDING_FOUNDER) {
            return wait_because(KREASON_OTHER, r);
        }
        logs += has_log(r);
        unguarded = r->standing == KSTANDING_KAFKA ? r : unguarded;
    }
    if (2 * logs <= own->voters.n) {
        return wait_because(KREASON_MINORITY, NULL);
    }
    if (own->standing == KSTANDING_KAFKA) {
        return (struct kfounding){.step = KFOUNDING_GUARD};
    }
    return unguarded ? wait_because(KREASON_OTHER, unguarded)
                     : (struct kfounding){.step = KFOUNDING_IMPORT,
                                          .voters = {.ids = {own->id}, .n = 1},
                                          .origin = own->kraft_end};
}

struct kfounding kfounding_take_over(int32_t self, const struct kreport *reports, size_t n)
{
    const struct kreport *own = report_of(reports, n, self),
                         *member = member_to_join(own, reports, n);
    if (member) {
        bool is_complete =
            member->kraft_end.offset > 0 && !is_ahead(own, member->kraft_end) && !member->disowns;
        return (struct kfounding){.step = is_complete ? KFOUNDING_JOIN : KFOUNDING_REFUSE,
                                  .voters = member->voters,
                                  .obstacle = member,
                                  .origin = member->kraft_end};
    }
    const struct kreport *newest = newest_voter(reports, n), *silent = find_silent(reports, n);
    if (own->standing == KSTANDING_BROKER) {
        return wait_because(KREASON_NONE, NULL);
    }
    if (newest && newest->standing == KSTANDING_GUARDED && own->standing == KSTANDING_KAFKA) {
        return (struct kfounding){.step = KFOUNDING_GUARD};
    }
    // An older log may name brokers that have left the cluster since.
    if (silent && (newest == own || kvoters_have(&own->voters, silent->id))) {
        return wait_because(KREASON_SILENT, silent);
    }
    return newest == own ? lead_takeover(own, reports, n)
                         : wait_because(newest ? KREASON_NEWER : KREASON_NONE, newest);
}

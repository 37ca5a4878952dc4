// SPDX-License-Identifier: Apache-2.0
#include "broker/quorum/founding.h"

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

static struct kfounding found(const struct kreport *own, const struct kvoters *first,
                              const struct kreport *reports, size_t n)
{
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

struct kfounding kfounding_decide(int32_t self, const struct kvoters *first,
                                  const struct kreport *reports, size_t n)
{
    const struct kreport *own = report_of(reports, n, self), *member = newest_member(reports, n);
    if (member) {
        enum kfounding_step step = own->standing != KSTANDING_HOLDER     ? KFOUNDING_JOIN
                                   : kvoters_have(&member->voters, self) ? KFOUNDING_RESUME
                                                                         : KFOUNDING_REFUSE;
        return (struct kfounding){.step = step, .voters = member->voters};
    }
    return kvoters_have(first, self) ? found(own, first, reports, n) : wait_for(NULL);
}

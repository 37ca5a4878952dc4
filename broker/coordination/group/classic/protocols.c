// SPDX-License-Identifier: Apache-2.0
//
// The protocols that classic members offer, and how many members of a group support each.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/classic/classic.h"

struct join_group_request_protocol *kprotocols_copy(const struct join_group_request_protocol *of,
                                                    int32_t n)
{
    size_t bytes = (size_t)n * sizeof(*of);
    for (int32_t i = 0; i < n; i++) {
        bytes += of[i].name.n + of[i].metadata.n;
    }
    struct join_group_request_protocol *copy = mem_alloc(bytes + 1);
    uint8_t *p = (uint8_t *)(copy + n);
    for (int32_t i = 0; i < n; i++) {
        struct slice from[] = {of[i].name, of[i].metadata};
        struct slice *to[] = {&copy[i].name, &copy[i].metadata};
        for (size_t k = 0; k < 2; k++) {
            *to[k] = slice_of(p, from[k].n);
            memcpy(p, from[k].n ? from[k].p : p, from[k].n);
            p += from[k].n;
        }
    }
    return copy;
}

bool kprotocols_equal(const struct join_group_request_protocol *a, int32_t a_n,
                      const struct join_group_request_protocol *b, int32_t b_n)
{
    bool same = a_n == b_n;
    for (int32_t i = 0; same && i < a_n; i++) {
        same = slice_eq(a[i].name, b[i].name) && slice_eq(a[i].metadata, b[i].metadata);
    }
    return same;
}

size_t kprotocols_size(const struct join_group_request_protocol *of, int32_t n)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < n; i++) { // struct ksupport has another copy of the name
        bytes += sizeof(*of) + sizeof(struct ksupport) + 2 * of[i].name.n + of[i].metadata.n;
    }
    return bytes;
}

// A client may name a protocol twice, which counts once.
void ksupports_count(struct kgroup_coord *c, struct ksupports *all,
                     const struct join_group_request_protocol *of, int32_t n, int32_t by)
{
    all->mark++;
    for (int32_t i = 0; i < n; i++) {
        struct ksupport *s = kgroup_table_get(&all->names, of[i].name);
        if (!s && by > 0) {
            s = mem_zalloc(sizeof(*s));
            s->name.name = ktext_keep(of[i].name);
            kgroup_table_put(c, &all->names, &s->name);
        }
        if (!s || s->mark == all->mark) {
            continue;
        }
        s->mark = all->mark;
        s->members += by;
        if (!s->members) {
            knames_del(&all->names, &s->name);
            ktext_drop(&s->name.name);
            mem_free(s);
        }
    }
}

bool ksupports_any(const struct ksupports *all, int32_t members,
                   const struct join_group_request_protocol *of, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        const struct ksupport *s = kgroup_table_get(&all->names, of[i].name);
        if ((s ? s->members : 0) == members) {
            return true;
        }
    }
    return false;
}

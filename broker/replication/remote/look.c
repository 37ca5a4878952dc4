// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/look.h"

#include "base/arena.h"

struct search {
    size_t folder_n;
    bool has_backup;
};

static bool note_object(void *search, const char *name, uint64_t size)
{
    (void)size;
    struct search *s = search;
    struct slice rest = slice_skip(slice_of((const uint8_t *)name, strlen(name)), s->folder_n);
    s->has_backup = slice_has_prefix(rest, SLICE_LIT("backup/")) ||
                    slice_has_prefix(rest, SLICE_LIT("cluster/"));
    return !s->has_backup;
}

static enum err find_backup(struct klook *l, struct kbucket_call *call)
{
    struct arena mem = {0};
    const char *folder = arena_fmt(&mem, "%s.reeve/", l->prefix);
    struct search s = {.folder_n = strlen(folder)};
    enum err e = kbucket_list(call, folder, note_object, &s);
    l->place = s.has_backup ? KLOOK_ABANDONED : KLOOK_EMPTY;
    arena_fini(&mem);
    return e;
}

// The claim is read once more, so that little time passes between that and the write.
static enum err claim(struct klook *l, struct kbucket_call *call)
{
    l->place = KLOOK_CLAIMED;
    enum err e = kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->found);
    if (e != ERR_NOTFOUND) {
        return e;
    }
    l->claimed_ms = l->own.written_ms;
    e = kprefix_claim_put(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->own, "");
    return e && e != ERR_EXISTS
               ? e
               : kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_OWNER, &l->found);
}

static enum err read_claim(struct klook *l, struct kbucket_call *call)
{
    bool is_lost;
    enum err e = kprefix_claim_find(call, l->prefix, &l->found, &is_lost);
    l->place = !is_lost                                       ? KLOOK_CLAIMED
               : kprefix_claim_same_owner(&l->found, &l->own) ? KLOOK_EMPTY
                                                              : KLOOK_ABANDONED;
    if (e == ERR_NOTFOUND) {
        e = find_backup(l, call);
    }
    return !e && l->place == KLOOK_EMPTY && l->may_claim ? claim(l, call) : e;
}

static enum err read_sign(struct klook *l, struct kbucket_call *call)
{
    struct kprefix_claim sign;
    enum err e = kprefix_claim_get(call, l->prefix, KPREFIX_CLAIM_ALIVE, &sign);
    l->sign_ms = e == ERR_CORRUPT                                 ? -1
                 : !e && kprefix_claim_same_owner(&sign, &l->own) ? sign.written_ms
                                                                  : l->found.written_ms;
    return e == ERR_NOTFOUND || e == ERR_CORRUPT ? ERR_OK : e;
}

enum err klook_read(struct klook *l, struct kbucket_call *call)
{
    int64_t before_ms = l->found.written_ms;
    enum err e = read_claim(l, call);
    if (e || l->place != KLOOK_CLAIMED || !kprefix_claim_same_owner(&l->found, &l->own)) {
        return e;
    }
    l->reads_mark |= l->found.written_ms != before_ms;
    if (l->reads_mark) {
        l->mark_err = kprefix_mark_get(call, l->prefix, l->own.id, &l->mark);
        bool is_replaced =
            l->mark_err == ERR_NOTFOUND || (l->mark_err == ERR_CORRUPT && l->has_proof);
        if (l->mark_err && !is_replaced) {
            return l->mark_err;
        }
        memcpy(l->mark_etag, call->etag, sizeof(l->mark_etag));
    }
    return l->has_proof ? ERR_OK : read_sign(l, call);
}

enum err klook_write(struct klook *l, struct kbucket_call *call)
{
    if (l->puts_sign) {
        struct kprefix_claim sign = l->found;
        sign.written_ms = l->own.written_ms;
        l->puts_sign = !kprefix_claim_put(call, l->prefix, KPREFIX_CLAIM_ALIVE, &sign, NULL);
    }
    const char *etag = l->mark_err == ERR_NOTFOUND     ? ""
                       : !l->mark_err && *l->mark_etag ? l->mark_etag
                                                       : NULL;
    return l->puts_mark ? kprefix_mark_put(call, l->prefix, l->own.id, &l->next_mark, etag)
                        : ERR_OK;
}

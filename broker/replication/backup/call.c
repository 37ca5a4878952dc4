// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/call.h"

#include <stdio.h>

enum { STRAYS_MAX = 4096 }; // the next audit finds the others

static const char *name_of(char name[PLOG_PATH_MAX], const char *folder, const char *object)
{
    snprintf(name, PLOG_PATH_MAX, "%.4000s%s", folder, object);
    return name;
}

enum err kbackup_get_state(struct kbucket_call *c, const char *folder, struct kbackup_state *s)
{
    char name[PLOG_PATH_MAX];
    struct buf bytes = {0};
    enum err e = kbucket_get(c, name_of(name, folder, KBACKUP_STATE), KBACKUP_STATE_MAX, &bytes);
    if (!e && (e = kbackup_state_decode(buf_slice(&bytes), s))) {
        snprintf(c->why, sizeof(c->why), "The object %.400s %s", name,
                 e == ERR_UNSUPPORTED ? "was written by a later release" : "is damaged");
        e = e == ERR_UNSUPPORTED ? e : ERR_MALFORMED;
    }
    buf_fini(&bytes);
    return e;
}

struct audit {
    struct kbackup_call *call;
    bool *seen; // for each piece of the state
};

static bool audit_object(void *audit, const char *name, uint64_t size)
{
    struct audit *a = audit;
    struct kbackup_call *c = a->call;
    struct kbackup_piece p;
    if (!slice_has_prefix(slice_str(name), slice_str(c->folder)) ||
        !kbackup_piece_parse(name + strlen(c->folder), &p)) {
        return true;
    }
    const struct kbackup_piece *named = kbackup_pieces_find(&c->found.pieces, &p);
    if (named) {
        a->seen[named - c->found.pieces.v] = size == named->size;
    } else if (p.epoch <= c->leader_epoch && c->strays_n < STRAYS_MAX) {
        mem_grow((void **)&c->strays, &c->strays_cap, c->strays_n + 1, sizeof(p));
        c->strays[c->strays_n++] = p;
    }
    return true;
}

static enum err audit_folder(struct kbackup_call *c)
{
    const struct kbackup_pieces *all = &c->found.pieces;
    struct audit a = {c, mem_zalloc(all->n + 1)};
    enum err e = kbucket_list(&c->transfer.call, c->folder, audit_object, &a);
    for (size_t i = all->n; i-- > 0;) {
        c->sound_end = a.seen[i] ? c->sound_end : all->v[i].start;
    }
    mem_free(a.seen);
    return e;
}

enum err kbackup_call_read(struct ktransfer *t)
{
    struct kbackup_call *c = (struct kbackup_call *)t;
    enum err e = kbackup_get_state(&t->call, c->folder, &c->found);
    c->is_damaged = e == ERR_MALFORMED;
    if (e && e != ERR_NOTFOUND && !c->is_damaged) {
        return e;
    }
    snprintf(c->etag, sizeof(c->etag), "%s", e == ERR_NOTFOUND ? "" : t->call.etag);
    c->sound_end = c->found.end;
    return c->audits ? audit_folder(c) : ERR_OK;
}

enum err kbackup_call_write(struct ktransfer *t)
{
    const struct kbackup_call *c = (struct kbackup_call *)t;
    char name[PLOG_PATH_MAX];
    struct buf bytes = {0};
    kbackup_state_encode(c->state, &bytes);
    enum err e = kbucket_put_if(&t->call, name_of(name, c->folder, KBACKUP_STATE),
                                buf_slice(&bytes), c->etag);
    buf_fini(&bytes);
    return e;
}

enum err kbackup_call_delete(struct ktransfer *t)
{
    const struct kbackup_call *c = (struct kbackup_call *)t;
    char name[PLOG_PATH_MAX], piece[KBACKUP_NAME_MAX];
    kbackup_piece_fmt(&c->piece, piece);
    return kbucket_delete(&t->call, name_of(name, c->folder, piece));
}

void kbackup_call_free(struct kbackup_call **c)
{
    kbackup_state_fini(&(*c)->found);
    mem_free((*c)->strays);
    mem_free(*c);
    *c = NULL;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_fetch/session.h"

#include "base/mem.h"
#include "broker/coordination/share_fetch/fetch.h"

enum { SLOT_BYTES = sizeof(struct kshare_slot) + 32 }; // with its share of the table

// ---- slots

struct kshare_slot *kshare_slot_get(struct kshare_session *s, struct kshare_slot_id id)
{
    return (struct kshare_slot *)knames_get(&s->table, slice_of(&id, sizeof(id)));
}

struct kshare_slot *kshare_slot_new(struct kshare_session *s, struct kshare_slot_id id)
{
    if (!kshares_have_room(s->rt, SLOT_BYTES)) {
        return NULL;
    }
    struct kshare_slot *x = mem_alloc(sizeof(*x));
    *x = (struct kshare_slot){.key.name = slice_of(&x->id, sizeof(id)), .id = id, .session = s};
    knames_put(&s->table, &x->key);
    TAILQ_INSERT_TAIL(&s->slots, x, session_link);
    s->rt->bytes += SLOT_BYTES;
    return x;
}

static void free_slot(struct kshare_slot *x)
{
    struct kshare_session *s = x->session;
    kshare_slot_set_fetched(x, false);
    kshare_slot_attach(x, NULL);
    knames_del(&s->table, &x->key);
    TAILQ_REMOVE(&s->slots, x, session_link);
    s->rt->bytes -= SLOT_BYTES;
    mem_free(x);
}

static bool has_locks(const struct kshare_slot *x)
{
    const struct kshare_partition *p = x->partition;
    return p && p->is_loaded && kshare_has_locks(&p->core, x->session->member);
}

void kshare_slot_collect(struct kshare_slot *x)
{
    if (!x->is_fetched && !x->is_reported && !has_locks(x)) {
        free_slot(x);
    }
}

void kshare_slot_attach(struct kshare_slot *x, struct kshare_partition *p)
{
    must(!x->is_unconfirmed);
    if (x->partition) {
        kshare_slot_end_wait(x);
        TAILQ_REMOVE(&x->partition->slots, x, partition_link);
        kshare_partition_set_due(x->partition);
    }
    x->partition = p;
    x->first_op = 0;
    if (p) {
        TAILQ_INSERT_TAIL(&p->slots, x, partition_link);
    }
}

void kshare_slot_set_fetched(struct kshare_slot *x, bool is_fetched)
{
    if (is_fetched != x->is_fetched) {
        x->is_fetched = is_fetched;
        x->first_op = 0;
        kshare_slot_set_ready(x, is_fetched);
        kshare_slot_end_wait(x);
    }
}

void kshare_slot_set_ready(struct kshare_slot *x, bool is_ready)
{
    if (is_ready && !x->is_ready) {
        TAILQ_INSERT_TAIL(&x->session->ready, x, ready_link);
    } else if (!is_ready && x->is_ready) {
        TAILQ_REMOVE(&x->session->ready, x, ready_link);
    }
    x->is_ready = is_ready;
}

void kshare_slot_end_wait(struct kshare_slot *x)
{
    if (x->is_waiting) {
        TAILQ_REMOVE(&x->partition->waiting, x, waiting_link);
        x->partition->waiting_n--;
    }
    x->is_waiting = x->awaits_read = false;
}

void kshare_slot_wait(struct kshare_slot *x, bool for_read)
{
    struct kshare_partition *p = x->partition;
    if (x->is_waiting && (x->awaits_read || !for_read)) {
        return;
    }
    kshare_slot_end_wait(x);
    if (for_read) {
        TAILQ_INSERT_HEAD(&p->waiting, x, waiting_link);
    } else {
        TAILQ_INSERT_TAIL(&p->waiting, x, waiting_link);
    }
    p->waiting_n++;
    x->is_waiting = true;
    x->awaits_read = for_read;
}

void kshare_slot_set_unconfirmed(struct kshare_slot *x, bool is_unconfirmed)
{
    struct kshare_fetch *f = x->session->fetch;
    if (is_unconfirmed && !x->is_unconfirmed) {
        TAILQ_INSERT_TAIL(&x->partition->unconfirmed, x, confirm_link);
        f->unconfirmed++;
    } else if (!is_unconfirmed && x->is_unconfirmed) {
        TAILQ_REMOVE(&x->partition->unconfirmed, x, confirm_link);
        f->unconfirmed--;
        kshare_fetch_set_due(f);
    }
    x->is_unconfirmed = is_unconfirmed;
}

// ---- sessions

// The key is valid until the scratch memory is used again.
static struct slice key_of(struct kshares *rt, struct slice group, struct slice member_id)
{
    must(member_id.n <= UINT8_MAX);
    arena_reset(&rt->scratch);
    uint8_t *p = arena_alloc(&rt->scratch, group.n + member_id.n + 1);
    memcpy(p, group.p, group.n);
    memcpy(p + group.n, member_id.p, member_id.n);
    p[group.n + member_id.n] = (uint8_t)member_id.n;
    return slice_of(p, group.n + member_id.n + 1);
}

struct kshare_session *kshare_session_get(struct kshares *rt, struct slice group,
                                          struct slice member_id)
{
    return (struct kshare_session *)knames_get(&rt->sessions, key_of(rt, group, member_id));
}

struct kshare_session *kshare_session_new(struct kshares *rt, struct slice group,
                                          struct slice member_id)
{
    struct slice key = key_of(rt, group, member_id);
    struct kshare_session *s;
    if ((int64_t)rt->sessions.n >= rt->set->share_sessions_max ||
        !kshares_have_room(rt, sizeof(*s) + key.n)) {
        return NULL;
    }
    s = mem_zalloc(sizeof(*s) + key.n);
    s->key.name = slice_of(memcpy(s->text, key.p, key.n), key.n);
    s->rt = rt;
    s->group = slice_of(s->text, group.n);
    s->member = ++rt->last_member;
    knames_init(&s->table, rt->env->seed);
    TAILQ_INIT(&s->slots);
    TAILQ_INIT(&s->ready);
    knames_put(&rt->sessions, &s->key);
    LIST_INSERT_HEAD(kshares_bucket(rt, s->connection), s, link);
    rt->bytes += sizeof(*s) + key.n;
    return s;
}

void kshare_session_bind(struct kshare_session *s, uint64_t connection)
{
    s->connection = connection;
    LIST_REMOVE(s, link);
    LIST_INSERT_HEAD(kshares_bucket(s->rt, connection), s, link);
}

void kshare_session_release(struct kshare_session *s)
{
    struct kshare_slot *x;
    TAILQ_FOREACH (x, &s->slots, session_link) {
        if (has_locks(x)) {
            kshare_partition_configure(x->partition);
            kshare_release(&x->partition->core, s->member);
            kshare_partition_set_due(x->partition);
        }
    }
}

void kshare_session_free(struct kshare_session *s)
{
    struct kshares *rt = s->rt;
    must(!s->fetch);
    kshare_session_release(s);
    for (struct kshare_slot *x = TAILQ_FIRST(&s->slots), *next; x; x = next) {
        next = TAILQ_NEXT(x, session_link);
        free_slot(x);
    }
    knames_fini(&s->table);
    knames_del(&rt->sessions, &s->key);
    LIST_REMOVE(s, link);
    rt->bytes -= sizeof(*s) + s->key.name.n;
    mem_free(s);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/telemetry/series.h"

#include <math.h>

#include "base/mem.h"
#include "base/must.h"
#include "broker/base/text.h"
#include "broker/inbound/telemetry/spelling.h"
#include "broker/limits.h"

#define INFO "reeve_broker_client_info"

enum { SHARE_TO_FREE = 3 };

struct kseries_share {
    struct kname name; // first: the bytes of `id`
    uint64_t id;
    size_t bytes, sources_n;
};

struct kseries_family {
    struct kname name; // first
    LIST_ENTRY(kseries_family) link;
    LIST_HEAD(, kseries_one) all;
    size_t n, counters_n;
    char text[]; // the name, with a NUL
};

struct kseries_one {
    struct kname key; // first: the family's name, a NUL, and the labels of the attributes
    LIST_ENTRY(kseries_one) of_family, of_source;
    struct kseries_family *family;
    struct kseries_source *source;
    double value;
    uint64_t push; // the last one of the source that had it
    bool is_counter;
    uint8_t text[];
};

void kseries_init(struct kseries *s, uint64_t seed, size_t bytes_max)
{
    *s = (struct kseries){.bytes_max = bytes_max};
    knames_init(&s->by_name, seed);
    knames_init(&s->shares, seed);
}

void kseries_fini(struct kseries *s)
{
    must(!s->n);
    must(!s->bytes);
    knames_fini(&s->by_name);
    knames_fini(&s->shares);
}

// ---- shares

static bool may_grow(size_t own, size_t more, size_t used, size_t max)
{
    return used + more <= max && own < SHARE_TO_FREE * (max - used);
}

// False: the share has too many sources. They would push the others out of the table of instances.
static bool join_share(struct kseries *s, struct kseries_source *source, uint64_t id)
{
    struct kseries_share *x =
        (struct kseries_share *)knames_get(&s->shares, slice_of(&id, sizeof(id)));
    if (x && !may_grow(x->sources_n, 1, s->sources_n, KLIMIT_TELEMETRY_INSTANCES)) {
        return false;
    }
    if (!x) {
        x = mem_alloc(sizeof(*x));
        *x = (struct kseries_share){.name.name = slice_of(&x->id, sizeof(x->id)), .id = id};
        knames_put(&s->shares, &x->name);
    }
    x->sources_n++;
    s->sources_n++;
    source->share = x;
    return true;
}

static void leave_share(struct kseries *s, struct kseries_share *x)
{
    s->sources_n--;
    if (--x->sources_n == 0) {
        must(!x->bytes);
        knames_del(&s->shares, &x->name);
        mem_free(x);
    }
}

// ---- adding and removing

// A series counts with its line in a page, which is longer than its key, and with the slots of the
// tables. It pays for a family, too, because a client can give each series a name of its own.
static size_t cost_of(const struct kseries_source *source, struct slice key)
{
    return sizeof(struct kseries_one) + sizeof(struct kseries_family) + source->labels.n + key.n +
           strlen((const char *)key.p);
}

static struct kseries_family *family_of(struct kseries *s, struct slice name)
{
    struct kseries_family *f = (struct kseries_family *)knames_get(&s->by_name, name);
    if (!f) {
        f = mem_zalloc(sizeof(*f) + name.n + 1);
        memcpy(f->text, name.p, name.n);
        f->name.name = slice_of(f->text, name.n);
        knames_put(&s->by_name, &f->name);
        LIST_INSERT_HEAD(&s->families, f, link);
    }
    return f;
}

// NULL: there is no room.
static struct kseries_one *add(struct kseries *s, struct kseries_source *source, struct slice key)
{
    size_t cost = cost_of(source, key);
    if (!may_grow(source->share->bytes, cost, s->bytes, s->bytes_max) ||
        source->bytes + cost > KLIMIT_TELEMETRY_CLIENT_BYTES) {
        return NULL;
    }
    struct kseries_one *x = mem_zalloc(sizeof(*x) + key.n);
    memcpy(x->text, key.p, key.n);
    x->key.name = slice_of(x->text, key.n);
    x->source = source;
    x->family = family_of(s, slice_str((const char *)x->text));
    knames_put(&source->by_key, &x->key);
    LIST_INSERT_HEAD(&source->all, x, of_source);
    LIST_INSERT_HEAD(&x->family->all, x, of_family);
    x->family->n++;
    source->bytes += cost;
    source->share->bytes += cost;
    s->bytes += cost;
    s->n++;
    return x;
}

static void advance(struct kseries *s)
{
    s->cursor.next = s->cursor.next ? LIST_NEXT(s->cursor.next, of_family) : NULL;
    if (!s->cursor.next) {
        s->cursor.family = LIST_NEXT(s->cursor.family, link);
    }
}

static void drop(struct kseries *s, struct kseries_one *x)
{
    struct kseries_family *f = x->family;
    size_t cost = cost_of(x->source, x->key.name);
    if (s->cursor.next == x || (s->cursor.family == f && f->n == 1)) {
        advance(s);
    }
    knames_del(&x->source->by_key, &x->key);
    LIST_REMOVE(x, of_source);
    LIST_REMOVE(x, of_family);
    f->counters_n -= x->is_counter;
    x->source->bytes -= cost;
    x->source->share->bytes -= cost;
    s->bytes -= cost;
    s->n--;
    mem_free(x);
    if (--f->n == 0) {
        knames_del(&s->by_name, &f->name);
        LIST_REMOVE(f, link);
        mem_free(f);
    }
}

static void drop_stale(struct kseries *s, struct kseries_source *source)
{
    for (struct kseries_one *x = LIST_FIRST(&source->all), *next; x; x = next) {
        next = LIST_NEXT(x, of_source);
        if (x->push != source->pushes) {
            drop(s, x);
        }
    }
}

void kseries_clear(struct kseries *s, struct kseries_source *source)
{
    source->pushes++;
    drop_stale(s, source);
    if (source->share) {
        leave_share(s, source->share);
    }
    knames_fini(&source->by_key);
    ktext_drop(&source->labels);
    *source = (struct kseries_source){0};
}

// ---- a push

static void put_value(struct kseries *s, struct kseries_source *source, struct slice key,
                      const struct kotlp_point *p)
{
    struct kseries_one *x = (struct kseries_one *)knames_get(&source->by_key, key);
    x = x ? x : add(s, source, key);
    if (!x) {
        s->dropped[KDROP_LIMIT]++;
        return;
    }
    x->push = source->pushes;
    x->family->counters_n -= x->is_counter;
    x->family->counters_n += x->is_counter = p->is_monotonic;
    // A counter never falls, and a sum would never recover from a value that is no number.
    if (p->is_delta && (!isfinite(p->value) || (p->is_monotonic && p->value < 0))) {
        s->dropped[KDROP_INVALID]++;
    } else {
        x->value = p->is_delta ? x->value + p->value : p->value;
    }
}

static void put_info(struct kseries *s, struct kseries_source *source, struct slice details,
                     struct kotlp_attributes resource, struct buf *key)
{
    buf_put(key, INFO, sizeof(INFO));
    buf_put_slice(key, details);
    s->dropped[KDROP_INVALID] += !kspell_attributes(resource, key);
    put_value(s, source, buf_slice(key), &(struct kotlp_point){.value = 1});
}

static bool spell_key(const struct kotlp_point *p, struct buf *key)
{
    buf_clear(key);
    bool has_name = kspell_name(p->name, key);
    buf_put_u8(key, 0);
    return has_name && kspell_attributes(p->attributes, key);
}

void kseries_put(struct kseries *s, struct kseries_source *source, struct kpusher who,
                 const struct kotlp_metrics *m)
{
    if (!source->share && !join_share(s, source, who.share)) {
        s->dropped[KDROP_LIMIT] += 1 + m->points_n + m->excess; // with the series INFO
        return;
    }
    struct buf key = {0};
    if (!source->pushes++) {
        source->labels = ktext_keep(who.identity);
        knames_init(&source->by_key, s->by_name.seed);
    }
    put_info(s, source, who.details, m->resource, &key);
    for (size_t i = 0; i < m->points_n; i++) {
        if (spell_key(&m->points[i], &key)) {
            put_value(s, source, buf_slice(&key), &m->points[i]);
        } else {
            s->dropped[KDROP_INVALID]++;
        }
    }
    s->dropped[KDROP_LIMIT] += m->excess;
    s->dropped[KDROP_UNSUPPORTED] += m->unsupported;
    drop_stale(s, source);
    if (LIST_EMPTY(&source->all)) {
        kseries_clear(s, source);
    }
    buf_fini(&key);
}

// ---- the page

// Clients may disagree about the type, and none of them can displace the others.
static const char *type_of(const struct kseries_family *f)
{
    return f->counters_n == f->n ? "counter" : f->counters_n ? "untyped" : "gauge";
}

bool kseries_write(struct kseries *s, struct prom *to, size_t bytes)
{
    struct buf labels = {0};
    size_t end = to->b->n + bytes;
    if (!s->cursor.has_begun) {
        s->cursor.family = LIST_FIRST(&s->families);
    }
    for (; s->cursor.family && to->b->n < end; advance(s)) {
        struct kseries_family *f = s->cursor.family;
        if (!s->cursor.next) {
            prom_family(to, f->text, type_of(f), "pushed by clients");
            s->cursor.next = LIST_FIRST(&f->all);
        }
        const struct kseries_one *x = s->cursor.next;
        buf_put_slice(&labels, x->source->labels);
        buf_put_slice(&labels, slice_skip(x->key.name, f->name.name.n + 1));
        prom_sample(to, f->text, &labels, x->value);
    }
    buf_fini(&labels);
    s->cursor.has_begun = s->cursor.family != NULL;
    return !s->cursor.has_begun;
}

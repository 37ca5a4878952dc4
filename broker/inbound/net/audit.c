// SPDX-License-Identifier: Apache-2.0
//
// The events of a large request are written in portions. Otherwise they would hold up the loop, and
// overrun a pipe to the reader of the log.
#include "broker/inbound/net/audit.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/net.h"
#include "broker/wire/kid.h"

enum {
    TEXT_MAX = 255,  // of one name or value. The name of a topic fits
    VALUE_MAX = 600, // of the items of an event. Further ones are only counted
    IDS_MAX = 20,
    PORTION = 64, // changes in a round
    PAUSE_MS = 2,
    PENDING_MS = 1000,
    ROOM_BYTES = 16 << 20,  // of one audit, for old values
    QUEUE_BYTES = 64 << 20, // beyond them there are no pauses
};

enum outcome { REFUSED, DONE, TIMED_OUT };

struct item {
    struct item *next;
    struct slice key; // null: KAUDIT_WHOLE
    const char *old_value, *new_value;
    enum outcome outcome;
};

struct change {
    struct change *next;
    enum kevent_kind kind;
    bool is_routine;
    const char *object_type, *does;
    struct slice object;
    struct item *items, **end;
};

// A request may name something twice. Its items then take the results in their order.
struct result {
    struct kname key; // first
    struct result *later, *last, *due;
    int16_t error;
};

struct kaudit {
    struct kaudit *next; // in the queue
    struct arena mem;
    size_t bytes; // about those of the changes
    const char *principal, *address;
    struct change *changes, *latest;
    struct knames results;
    struct kloop *loop;
    struct ktimer pending; // runs from the request to its response
};

// The connection may be gone when the response is ready.
static struct kaudit *audit_of(struct krequest *r)
{
    if (!r->audit) {
        struct kprincipal who = krequest_principal(r);
        struct kaudit *a = r->audit = mem_zalloc(sizeof(*a));
        a->loop = r->net->loop;
        knames_init(&a->results, r->net->env->seed);
        a->principal = arena_fmt(&a->mem, "User:%s", who.user);
        a->address = arena_fmt(&a->mem, "%s", who.host);
    }
    return r->audit;
}

void kaudit_expect(struct krequest *r)
{
    audit_of(r);
}

void kaudit_free(struct kaudit **a)
{
    if (*a) {
        kloop_cancel((*a)->loop, &(*a)->pending);
        knames_fini(&(*a)->results);
        arena_fini(&(*a)->mem);
        mem_free(*a);
        *a = NULL;
    }
}

// ---- texts

struct arena *kaudit_memory(struct krequest *r)
{
    return &audit_of(r)->mem;
}

const char *kaudit_text(struct krequest *r, struct slice text)
{
    size_t n = text.n < TEXT_MAX ? text.n : TEXT_MAX;
    char *to = arena_alloc(kaudit_memory(r), n + sizeof("..."));
    for (size_t i = 0; i < n; i++) {
        to[i] = text.p[i] ? (char)text.p[i] : '?';
    }
    snprintf(to + n, sizeof("..."), "%s", n < text.n ? "..." : "");
    return to;
}

const char *kaudit_ids(struct krequest *r, const int32_t *ids, int32_t n)
{
    char text[IDS_MAX * 12 + 1] = "";
    size_t at = 0;
    for (int32_t i = 0; i < n && i < IDS_MAX; i++) {
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%d", i ? ":" : "", ids[i]);
    }
    return KAUDIT_FMT(r, "%s%s", text, n > IDS_MAX ? "..." : "");
}

const char *kaudit_topic_id(struct krequest *r, const uint8_t id[16])
{
    char *text = arena_alloc(kaudit_memory(r), KID_TEXT + 1);
    kid_fmt(id, text);
    return text;
}

bool kaudit_has_room(struct krequest *r)
{
    return audit_of(r)->bytes < kbudget_share(r->net->loop->budget.memory_limit, ROOM_BYTES);
}

// At a controller's listener these are not the metadata of the net.
const struct kmetadata *kaudit_metadata(const struct krequest *r)
{
    return (const void *)((const char *)r->net->topics - offsetof(struct kmetadata, topics));
}

bool kaudit_is_of_tool(const struct krequest *r)
{
    return r->envelope || slice_eq_str(r->head.client, "reeve") ||
           slice_has_prefix(r->head.client, SLICE_LIT("adminclient-"));
}

// ---- changes

void kaudit_change(struct krequest *r, enum kevent_kind kind, const char *object_type,
                   struct slice object, const char *fmt, ...)
{
    char does[KEVENT_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(does, sizeof(does), fmt, ap);
    va_end(ap);
    struct kaudit *a = audit_of(r);
    struct change *c = arena_alloc(&a->mem, sizeof(*c));
    object.n = object.n < KEVENT_TEXT_MAX ? object.n : KEVENT_TEXT_MAX;
    *c = (struct change){.kind = kind,
                         .object_type = object_type,
                         .object = arena_copy(&a->mem, object),
                         .does = arena_fmt(&a->mem, "%s", does),
                         .end = &c->items};
    *(a->latest ? &a->latest->next : &a->changes) = c;
    a->latest = c;
    a->bytes += sizeof(*c) + object.n + strlen(does);
}

void kaudit_mark_routine(struct krequest *r)
{
    r->audit->latest->is_routine = true;
}

// Many partitions may share a long name, so the key has only its hash.
static struct slice key_of(struct kaudit *a, struct slice name, int32_t number)
{
    uint64_t key[] = {hash_bytes(a->results.seed, name.n ? name : SLICE_LIT("")), (uint64_t)number};
    return arena_copy(&a->mem, slice_of(key, sizeof(key)));
}

void kaudit_item(struct krequest *r, struct slice name, int32_t number, const char *old_value,
                 const char *new_value)
{
    struct kaudit *a = r->audit;
    struct item *i = arena_alloc(&a->mem, sizeof(*i));
    *i = (struct item){.key = number == KAUDIT_WHOLE ? SLICE_NULL : key_of(a, name, number),
                       .old_value = old_value,
                       .new_value = new_value};
    *a->latest->end = i;
    a->latest->end = &i->next;
    a->bytes += sizeof(*i) + i->key.n + slice_str(old_value).n + slice_str(new_value).n;
}

void kaudit_whole(struct krequest *r, const char *old_value, const char *new_value)
{
    kaudit_item(r, SLICE_NULL, KAUDIT_WHOLE, old_value, new_value);
}

static const void *field_in(const struct kmsg_struct *type, const void *msg, const char *name)
{
    const struct kmsg_field *f = kmsg_field(type, name);
    return f ? (const uint8_t *)msg + f->at : NULL;
}

static bool only_validates(const struct krequest *r)
{
    const bool *only = field_in(r->api->request, r->msg, "validate_only");
    return only && *only;
}

// A node that crashes before it responds would leave no trace of the request.
static void on_pending(void *request)
{
    const struct krequest *r = request;
    const struct kaudit *a = r->audit;
    const struct change *first = NULL;
    int32_t n = 0;
    for (const struct change *c = a->changes; c; c = c->next) {
        first = first || !c->items ? first : c;
        n += c->items != NULL;
    }
    if (first) {
        kevent_report(a->loop,
                      (struct kevent){.kind = KEVENT_change_pending,
                                      .principal = slice_str(a->principal),
                                      .address = slice_str(a->address),
                                      .object_type = slice_str(first->object_type),
                                      .object = first->object},
                      "no result yet for change 1 of %d in the request %s: %.*s %s", n,
                      r->api->name, TEXT_MAX, a->principal, first->does);
    }
}

// A controller authorizes a request again if it had to wait for the metadata.
void kaudit_begin(struct krequest *r)
{
    kaudit_free(&r->audit);
#define BEFORE(name)                                        \
    if (r->head.key == KAPI_##name && !only_validates(r)) { \
        kaudit_##name(r, r->msg);                           \
    }
#define AFTER(name)                                         \
    if (r->head.key == KAPI_##name && !only_validates(r)) { \
        audit_of(r);                                        \
    }
#define IN_HANDLER(name)
#include "broker/inbound/net/audit.def"
    if (r->audit) {
        kmemory_hold(r, r->audit->bytes);
        ktimer_init(&r->audit->pending, on_pending, r);
        kloop_after(r->net->loop, &r->audit->pending, PENDING_MS);
    }
}

// ---- results

void kaudit_result(struct krequest *r, struct slice name, int32_t number, int16_t error)
{
    struct kaudit *a = r->audit;
    struct result *x = arena_alloc(&a->mem, sizeof(*x));
    *x = (struct result){.key.name = key_of(a, name, number), .last = x, .due = x, .error = error};
    struct result *first = (struct result *)knames_get(&a->results, x->key.name);
    if (first) {
        first->last = first->last->later = x;
    } else {
        knames_put(&a->results, &x->key);
    }
}

// What identifies an element of a response. It inherits the names of the element around it.
struct place {
    struct slice name, id;
    int32_t number;
};

static struct place place_of(const struct krequest *r, const struct kmsg_struct *type,
                             const uint8_t *element, struct place at)
{
    bool has_name = false;
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        const void *value = element + f->at;
        if (f->many || !kmsg_in_version(f, r->head.version)) {
            continue;
        }
        if (f->kind == KMSG_STR && !has_name && strcmp(f->name, "error_message") != 0) {
            has_name = true;
            at.name = *(const struct slice *)value;
        } else if (f->kind == KMSG_UUID) {
            at.id = slice_of(value, sizeof(struct kmsg_uuid));
        } else if (f->kind == KMSG_I32 && strncmp(f->name, "partition_i", 11) == 0) {
            at.number = *(const int32_t *)value;
        }
    }
    const int8_t *resource = field_in(type, element, "resource_type");
    at.number = resource ? *resource : at.number;
    return at;
}

static void read_results(struct krequest *r, const struct kmsg_struct *type, const void *msg,
                         struct place around)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        const struct kmsg_array *a = f->many && f->kind == KMSG_STRUCT ? kmsg_array(msg, f) : NULL;
        for (int32_t i = 0; a && i < a->n; i++) {
            const uint8_t *element = (const uint8_t *)a->v + (size_t)i * f->type->size;
            struct place at = place_of(r, f->type, element, around);
            const int16_t *error = field_in(f->type, element, "error_code");
            if (error && at.id.p) {
                kaudit_result(r, at.id, at.number, *error);
            }
            if (error) {
                kaudit_result(r, at.name, at.name.p || at.id.p ? at.number : i, *error);
            }
            read_results(r, f->type, element, at);
        }
    }
}

static enum outcome outcome_of(struct kaudit *a, const struct item *i, int16_t error)
{
    struct result *x = i->key.p ? (struct result *)knames_get(&a->results, i->key) : NULL;
    if (x) {
        error = x->due->error ? x->due->error : error;
        x->due = x->due->later ? x->due->later : x->due;
    }
    if (error) {
        return error == KERR_REQUEST_TIMED_OUT ? TIMED_OUT : REFUSED;
    }
    return x || !i->key.p ? DONE : REFUSED;
}

// ---- events

static void join(struct buf *to, const char *value)
{
    if (value) {
        buf_fmt(to, "%s%s", to->n ? ", " : "", value);
    }
}

static void fmt_sentence(struct buf *to, const struct kaudit *a, const struct change *c,
                         const struct kevent *e, enum outcome outcome)
{
    buf_fmt(to, "%s%.*s %s", outcome == TIMED_OUT ? KEVENT_TIMED_OUT : "", TEXT_MAX, a->principal,
            c->does);
    if (e->new_value.p) {
        buf_fmt(to, ": %.*s", SLICE_ARG(e->new_value));
    }
    if (e->old_value.p) {
        buf_fmt(to, " (was %.*s)", SLICE_ARG(e->old_value));
    }
}

// Reports the items of a change that have this outcome, if there are any.
static void report(struct kloop *loop, const struct kaudit *a, const struct change *c,
                   enum outcome outcome)
{
    struct buf was = {0}, is = {0}, text = {0};
    int32_t shown = 0, more = 0;
    for (const struct item *i = c->items; i; i = i->next) {
        if (i->outcome == outcome && (was.n > VALUE_MAX || is.n > VALUE_MAX)) {
            more++;
        } else if (i->outcome == outcome) {
            shown++;
            join(&was, i->old_value);
            join(&is, i->new_value);
        }
    }
    if (more) {
        buf_fmt(is.n ? &is : &was, " and %d more", more);
    }
    struct kevent e = {.kind = c->kind,
                       .principal = slice_str(a->principal),
                       .address = slice_str(a->address),
                       .object_type = slice_str(c->object_type),
                       .object = c->object,
                       .old_value = was.n ? buf_slice(&was) : SLICE_NULL,
                       .new_value = is.n ? buf_slice(&is) : SLICE_NULL};
    if (shown) {
        fmt_sentence(&text, a, c, &e, outcome);
        e.text = buf_slice(&text);
        kevent_log(&loop->env->log, &e);
    }
    if (shown && !c->is_routine) {
        e.text.n = e.text.n < KEVENT_TEXT_MAX ? e.text.n : KEVENT_TEXT_MAX;
        kevent_record(loop, &e);
    }
    buf_fini(&was);
    buf_fini(&is);
    buf_fini(&text);
}

static void write_portion(struct knet *net)
{
    struct kaudits *all = &net->loggers.audits;
    for (int n = 0; all->first && n < PORTION; n++) {
        struct kaudit *a = all->first;
        report(net->loop, a, a->changes, DONE);
        report(net->loop, a, a->changes, TIMED_OUT);
        a->changes = a->changes->next;
        if (!a->changes) {
            all->first = a->next;
            all->bytes -= a->bytes;
            kaudit_free(&a);
        }
    }
}

static bool is_full(const struct knet *net)
{
    return net->loggers.audits.bytes > kbudget_share(net->loop->budget.memory_limit, QUEUE_BYTES);
}

static void on_timer(void *owner)
{
    struct knet *net = owner;
    struct kaudits *all = &net->loggers.audits;
    do {
        write_portion(net);
    } while (all->first && (is_full(net) || kloop_is_stopping(net->loop)));
    if (all->first) {
        ktimer_init(&all->timer, on_timer, net);
        kloop_after(net->loop, &all->timer, PAUSE_MS);
    }
}

void kaudits_flush(struct knet *net)
{
    while (net->loggers.audits.first) {
        write_portion(net);
    }
    kloop_cancel(net->loop, &net->loggers.audits.timer);
}

// Gives each item its outcome, and drops the changes that are refused altogether.
static void judge(struct kaudit *a, int16_t error)
{
    for (struct change **at = &a->changes, *c; (c = *at);) {
        bool has_effect = false;
        for (struct item *i = c->items; i; i = i->next) {
            i->outcome = outcome_of(a, i, error);
            has_effect |= i->outcome != REFUSED;
        }
        if (has_effect) {
            at = &c->next;
        } else {
            *at = c->next;
        }
    }
}

void kaudit_end(struct krequest *r, const void *response)
{
    struct kaudit *a = r->audit;
    struct kaudits *all = &r->net->loggers.audits;
    const int16_t *error = field_in(r->api->response, response, "error_code");
    kloop_cancel(a->loop, &a->pending);
    read_results(r, r->api->response, response, (struct place){.number = KAUDIT_NONE});
#define BEFORE(name)
#define AFTER(name)                               \
    if (r->head.key == KAPI_##name) {             \
        kaudit_after_##name(r, r->msg, response); \
    }
#define IN_HANDLER(name)
#include "broker/inbound/net/audit.def"
    judge(a, error ? *error : KERR_NONE);
    if (!a->changes) {
        kaudit_free(&r->audit);
        return;
    }
    r->audit = NULL;
    bool waits = all->first != NULL;
    *(waits ? &all->last->next : &all->first) = a;
    all->last = a;
    all->bytes += a->bytes;
    if (!waits || is_full(r->net)) {
        on_timer(r->net);
    }
}

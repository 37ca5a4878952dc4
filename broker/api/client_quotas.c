// SPDX-License-Identifier: Apache-2.0
//
// DescribeClientQuotas and AlterClientQuotas. Quotas are kept in the cluster; throttle.c enforces
// them.
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/metadata/metadata.h"
#include <stdio.h>
#include <stdlib.h>

// For whom a quota is: a user, a client, a user's client, or an address.
enum kind { USER, CLIENT, ADDRESS, KINDS };
static const char *const kind_names[KINDS] = {"user", "client-id", "ip"};

struct who {
    bool has[KINDS];
    struct slice name[KINDS]; // null: those without a quota of their own
};

static int kind_of(struct slice type)
{
    int k = 0;
    while (k < KINDS && !slice_eq_str(type, kind_names[k])) {
        k++;
    }
    return k;
}

// ---- keys

enum value_type { WHOLE, REAL };

static const struct {
    const char *key;
    enum value_type type;
    bool of_address;
} quotas[] = {
    {"producer_byte_rate", WHOLE, false},      {"consumer_byte_rate", WHOLE, false},
    {"request_percentage", REAL, false},       {"controller_mutation_rate", REAL, false},
    {"connection_creation_rate", WHOLE, true},
};
enum { QUOTAS = sizeof(quotas) / sizeof(*quotas) };

// A value as text that gives the same number again.
static struct slice text_of(double v, enum value_type type, struct arena *a)
{
    char text[40];
    if (type == WHOLE) {
        snprintf(text, sizeof(text), "%lld", (long long)v);
        return arena_copy(a, slice_str(text));
    }
    for (int digits = 15; digits <= 17; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, v);
        if (strtod(text, NULL) == v) {
            break;
        }
    }
    return arena_copy(a, slice_str(text));
}

// ---- paths

static struct slice path_of(const struct who *w, struct arena *a)
{
    const char *text =
        w->has[ADDRESS] ? arena_fmt(a, "ips/%.*s", SLICE_ARG(kentity_encode(w->name[ADDRESS], a)))
        : !w->has[USER]
            ? arena_fmt(a, "clients/%.*s", SLICE_ARG(kentity_encode(w->name[CLIENT], a)))
        : !w->has[CLIENT]
            ? arena_fmt(a, "users/%.*s", SLICE_ARG(kentity_encode(w->name[USER], a)))
            : arena_fmt(a, "users/%.*s/clients/%.*s", SLICE_ARG(kentity_encode(w->name[USER], a)),
                        SLICE_ARG(kentity_encode(w->name[CLIENT], a)));
    return slice_str(text);
}

static struct slice next_part(struct slice *path)
{
    const uint8_t *end = path->n ? memchr(path->p, '/', path->n) : NULL;
    size_t n = end ? (size_t)(end - path->p) : path->n;
    struct slice part = slice_head(*path, n);
    *path = slice_skip(*path, n + (end != NULL));
    return part;
}

// False: it is for something else than quotas.
static bool read_path(struct slice path, struct arena *a, struct who *w)
{
    *w = (struct who){0};
    while (path.n) {
        struct slice type = next_part(&path);
        int k = slice_eq_str(type, "users")     ? USER
                : slice_eq_str(type, "clients") ? CLIENT
                : slice_eq_str(type, "ips")     ? ADDRESS
                                                : KINDS;
        if (k == KINDS) {
            return false;
        }
        w->has[k] = true;
        w->name[k] = kentity_decode(next_part(&path), a);
    }
    return true;
}

// ---- DescribeClientQuotas

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

struct filter {
    bool has[KINDS];
    const struct describe_client_quotas_request_component *by[KINDS];
};

static int16_t read_filter(const struct describe_client_quotas_request *q, struct filter *f,
                           const char **why)
{
    *f = (struct filter){0};
    for (int32_t i = 0; i < q->components_n; i++) {
        const struct describe_client_quotas_request_component *c = &q->components[i];
        int k = kind_of(c->entity_type);
        if (k == KINDS) {
            *why = "quotas are for a user, a client-id or an ip";
            return c->entity_type.n ? KERR_UNSUPPORTED_VERSION : KERR_INVALID_REQUEST;
        }
        if (f->has[k] || c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY ||
            (c->match_type == MATCH_EXACT && !c->match.p)) {
            *why = "a component is there twice, or does not say what it matches";
            return KERR_INVALID_REQUEST;
        }
        f->has[k] = true;
        f->by[k] = c;
    }
    if (f->has[ADDRESS] && (f->has[USER] || f->has[CLIENT])) {
        *why = "an ip has no quotas together with a user or a client-id";
        return KERR_INVALID_REQUEST;
    }
    return KERR_NONE;
}

static bool matches(const struct filter *f, const struct who *w, bool strict)
{
    for (int k = 0; k < KINDS; k++) {
        if (!f->has[k]) {
            if (strict && w->has[k]) {
                return false;
            }
            continue;
        }
        const struct describe_client_quotas_request_component *c = f->by[k];
        if (!w->has[k] || (c->match_type == MATCH_DEFAULT && w->name[k].p) ||
            (c->match_type == MATCH_EXACT && (!w->name[k].p || !slice_eq(w->name[k], c->match)))) {
            return false;
        }
    }
    return true;
}

// False: the entity has no quota.
static bool put_entry(struct krequest *r, const struct kentity *e, const struct who *w,
                      struct describe_client_quotas_response_entry *to)
{
    to->entity = krequest_make(r, &kmsg_describe_client_quotas_response_entry_entity, KINDS);
    to->values = krequest_make(r, &kmsg_describe_client_quotas_response_entry_value, QUOTAS);
    for (int k = 0; k < KINDS; k++) {
        if (w->has[k]) {
            to->entity[to->entity_n++] = (struct describe_client_quotas_response_entry_entity){
                slice_str(kind_names[k]), w->name[k]};
        }
    }
    for (int i = 0; i < QUOTAS; i++) {
        struct slice value = kentity_value(e, quotas[i].key);
        if (value.p) {
            to->values[to->values_n++] = (struct describe_client_quotas_response_entry_value){
                slice_str(quotas[i].key),
                strtod(arena_fmt(&r->mem, "%.*s", SLICE_ARG(value)), NULL)};
        }
    }
    return to->values_n > 0;
}

void kserve_describe_client_quotas(struct khandlers *h, struct krequest *r)
{
    const struct describe_client_quotas_request *q = r->msg;
    struct describe_client_quotas_response *a =
        krequest_make(r, &kmsg_describe_client_quotas_response, 1);
    struct filter f;
    const char *why;
    a->error_code = read_filter(q, &f, &why);
    if (a->error_code) {
        a->error_message = slice_str(why);
        krequest_respond(r, a);
        return;
    }
    a->entries = krequest_make(r, &kmsg_describe_client_quotas_response_entry,
                               (int32_t)h->meta->entities.table.n);
    for (const struct kentity **e = kentities_sorted(&h->meta->entities, &r->mem); *e; e++) {
        struct who w;
        if (read_path((*e)->image->name, &r->mem, &w) && matches(&f, &w, q->strict)) {
            struct describe_client_quotas_response_entry *to = &a->entries[a->entries_n];
            if (put_entry(r, *e, &w, to)) {
                a->entries_n++;
            } else {
                kmsg_init(&kmsg_describe_client_quotas_response_entry, to);
            }
        }
    }
    krequest_respond(r, a);
}

// ---- AlterClientQuotas

static bool is_address(struct slice s)
{
    size_t marks = 0;
    for (size_t i = 0; i < s.n; i++) {
        bool mark = s.p[i] == '.' || s.p[i] == ':';
        marks += mark;
        if (!mark && !memchr("0123456789abcdefABCDEF", s.p[i], 22)) {
            return false;
        }
    }
    return marks > 1;
}

static const char *read_entity(const struct alter_client_quotas_request_entry *q, struct who *w)
{
    *w = (struct who){0};
    for (int32_t i = 0; i < q->entity_n; i++) {
        int k = kind_of(q->entity[i].entity_type);
        if (k == KINDS || (q->entity[i].entity_name.p && !q->entity[i].entity_name.n)) {
            return "quotas are for a user, a client-id or an ip, which has a name";
        }
        if (q->entity[i].entity_name.n > KLIMIT_STORED_NAME_BYTES) {
            return "the name is too long (" KLIMIT_NAME(STORED_NAME_BYTES) ")";
        }
        w->has[k] = true;
        w->name[k] = q->entity[i].entity_name;
    }
    bool address = w->has[ADDRESS], other = w->has[USER] || w->has[CLIENT];
    if (address == other) {
        return "quotas are for a user, a client-id, both, or an ip";
    }
    if (address && w->name[ADDRESS].p && !is_address(w->name[ADDRESS])) {
        return "an ip is an address";
    }
    return NULL;
}

static const char *read_op(const struct alter_client_quotas_request_entry_op *op, bool of_address,
                           struct arena *a, struct kentity_change *to)
{
    int i = 0;
    while (i < QUOTAS &&
           (!slice_eq_str(op->key, quotas[i].key) || quotas[i].of_address != of_address)) {
        i++;
    }
    if (i == QUOTAS) {
        return "there is no such quota for this entity";
    }
    to->key = op->key;
    to->value = SLICE_NULL;
    if (op->remove) {
        return NULL;
    }
    enum { WHOLE_MAX = INT32_MAX }; // connections in a second
    double most = of_address ? (double)WHOLE_MAX : 9.2e18;
    if (!(op->value >= 0 && op->value <= most) ||
        (quotas[i].type == WHOLE && op->value != (double)(int64_t)op->value)) {
        return quotas[i].type == WHOLE ? "the value must be a whole number, not below 0"
                                       : "the value must not be below 0";
    }
    to->value = text_of(op->value, quotas[i].type, a);
    return NULL;
}

// The path of the entity becomes the item's name.
static void find(struct kpending *a, struct kpending_item *i,
                 const struct alter_client_quotas_request_entry *q)
{
    struct who w;
    const char *why = a->items_n > KLIMIT_CHANGES ? "too many entities (" KLIMIT_NAME(CHANGES) ")"
                                                  : read_entity(q, &w);
    if (why) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "%s", why);
    } else {
        i->name = path_of(&w, a->mem);
    }
}

static void alter(struct kpending *a, struct kpending_item *i,
                  const struct alter_client_quotas_request_entry *q, bool only_check)
{
    enum { OPS_MAX = 100 }; // there are some five keys
    struct arena *mem = a->mem;
    bool of_address = memcmp(i->name.p, "ips/", strlen("ips/")) == 0;
    const char *why = i->is_duplicate      ? "the request names this entity twice"
                      : q->ops_n > OPS_MAX ? "too many values"
                                           : NULL;
    struct kentity_change changes[OPS_MAX];
    for (int32_t k = 0; k < q->ops_n && !why; k++) {
        why = read_op(&q->ops[k], of_address, mem, &changes[k]);
    }
    if (why) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "%s", why);
    } else if (only_check) {
        i->done = true;
    } else {
        kpending_alter_entity(i, i->name, changes, q->ops_n);
    }
}

static void finish_alter(struct kpending *a)
{
    struct krequest *r = a->owner;
    const struct alter_client_quotas_request *q = r->msg;
    struct alter_client_quotas_response *to =
        krequest_make(r, &kmsg_alter_client_quotas_response, 1);
    to->entries_n = a->items_n;
    to->entries = krequest_make(r, &kmsg_alter_client_quotas_response_entry, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        const struct alter_client_quotas_request_entry *from = &q->entries[i];
        struct alter_client_quotas_response_entry *entry = &to->entries[i];
        entry->error_code = a->items[i].error;
        entry->error_message = a->items[i].text;
        entry->entity_n = from->entity_n;
        entry->entity =
            krequest_make(r, &kmsg_alter_client_quotas_response_entry_entity, from->entity_n);
        for (int32_t k = 0; k < from->entity_n; k++) {
            entry->entity[k].entity_type = from->entity[k].entity_type;
            entry->entity[k].entity_name = from->entity[k].entity_name;
        }
    }
    krequest_respond(r, to);
}

void kserve_alter_client_quotas(struct khandlers *h, struct krequest *r)
{
    (void)h;
    enum { TIMEOUT_MS = 30000 }; // the request has none of its own
    const struct alter_client_quotas_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->entries_n, finish_alter);
    for (int32_t i = 0; i < q->entries_n; i++) {
        find(a, &a->items[i], &q->entries[i]);
    }
    kpending_find_duplicates(a);
    for (int32_t i = 0; i < q->entries_n; i++) {
        if (!a->items[i].done) {
            alter(a, &a->items[i], &q->entries[i], q->validate_only);
        }
    }
    kpending_serve(a, TIMEOUT_MS);
}

// SPDX-License-Identifier: Apache-2.0
//
// DescribeClientQuotas and AlterClientQuotas. Quotas are stored in the cluster, and net/quota.c
// enforces them.
#include <stdio.h>
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/inbound/api/handlers.h"

// The entity of a quota is a user, a client, a user's client, or an address.
enum kind { USER, CLIENT, ADDRESS, KINDS };
static const char *const kind_names[KINDS] = {"user", "client-id", "ip"};

struct entity {
    bool has[KINDS];
    struct slice name[KINDS]; // null: the default entity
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

// Formats a value so that parsing the text gives the same number.
static struct slice text_of(double v, enum value_type type, struct arena *mem)
{
    char text[40];
    if (type == WHOLE) {
        snprintf(text, sizeof(text), "%lld", v < (double)INT64_MAX ? (long long)v : INT64_MAX);
        return arena_copy(mem, slice_str(text));
    }
    for (int digits = 15; digits <= 17; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, v);
        if (strtod(text, NULL) == v) {
            break;
        }
    }
    return arena_copy(mem, slice_str(text));
}

// ---- paths

static struct slice path_of(const struct entity *w, struct arena *mem)
{
    if (w->has[ADDRESS]) {
        return slice_str(
            arena_fmt(mem, "ips/%.*s", SLICE_ARG(kentity_encode(w->name[ADDRESS], mem))));
    }
    return kentity_path(w->has[USER] ? &w->name[USER] : NULL,
                        w->has[CLIENT] ? &w->name[CLIENT] : NULL, mem);
}

// Returns false for the path of an entity that has no quotas, such as a broker.
static bool read_path(struct slice path, struct arena *mem, struct entity *w)
{
    *w = (struct entity){0};
    while (path.n) {
        struct slice type = slice_cut(&path, '/');
        int k = slice_eq_str(type, "users")     ? USER
                : slice_eq_str(type, "clients") ? CLIENT
                : slice_eq_str(type, "ips")     ? ADDRESS
                                                : KINDS;
        if (k == KINDS) {
            return false;
        }
        w->has[k] = true;
        w->name[k] = kentity_decode(slice_cut(&path, '/'), mem);
    }
    return true;
}

// ---- DescribeClientQuotas

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

struct filter {
    const struct describe_client_quotas_request_component *by[KINDS]; // NULL: no condition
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
        if (f->by[k] || c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY ||
            (c->match_type == MATCH_EXACT && !c->match.p)) {
            *why = "a component is there twice, or does not say what it matches";
            return KERR_INVALID_REQUEST;
        }
        f->by[k] = c;
    }
    if (f->by[ADDRESS] && (f->by[USER] || f->by[CLIENT])) {
        *why = "Invalid entity filter component combination: an ip has no quotas together with a "
               "user or a client-id";
        return KERR_INVALID_REQUEST;
    }
    return KERR_NONE;
}

static bool matches(const struct filter *f, const struct entity *w, bool strict)
{
    for (int k = 0; k < KINDS; k++) {
        if (!f->by[k]) {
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
static bool put_entry(struct krequest *r, const struct kentity *e, const struct entity *w,
                      struct describe_client_quotas_response_entry *to)
{
    to->entity_n = to->values_n = 0;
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
    struct describe_client_quotas_response *out =
        krequest_make(r, &kmsg_describe_client_quotas_response, 1);
    struct filter f;
    const char *why;
    out->error_code = read_filter(q, &f, &why);
    if (out->error_code) {
        out->error_message = slice_str(why);
        krequest_respond(r, out);
        return;
    }
    out->entries = krequest_make(r, &kmsg_describe_client_quotas_response_entry,
                                 (int32_t)h->meta->entities.table.n);
    for (const struct kentity **e = kentities_sorted(&h->meta->entities, &r->mem); *e; e++) {
        struct entity w;
        if (read_path((*e)->image->name, &r->mem, &w) && matches(&f, &w, q->strict)) {
            out->entries_n += put_entry(r, *e, &w, &out->entries[out->entries_n]);
        }
    }
    krequest_respond(r, out);
}

// ---- AlterClientQuotas

static bool is_address(struct slice s)
{
    size_t marks = 0;
    for (size_t i = 0; i < s.n; i++) {
        bool mark = s.p[i] == '.' || s.p[i] == ':';
        marks += mark;
        if (!mark && !(s.p[i] && strchr("0123456789abcdefABCDEF", s.p[i]))) {
            return false;
        }
    }
    return marks > 1;
}

static const char *read_entity(const struct alter_client_quotas_request_entry *q, struct entity *w)
{
    *w = (struct entity){0};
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
        return "Invalid quota entity combination: quotas are for a user, a client-id, both, or an "
               "ip";
    }
    if (address && w->name[ADDRESS].p && !is_address(w->name[ADDRESS])) {
        return "the name is not a valid IP address";
    }
    return NULL;
}

static const char *read_op(const struct alter_client_quotas_request_entry_op *op, bool of_address,
                           struct arena *mem, struct kcluster_setting *to)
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
    enum { WHOLE_MAX = INT32_MAX };                                   // connections in a second
    double most = of_address ? (double)WHOLE_MAX : (double)INT64_MAX; // Java's way to say: no limit
    if (!(op->value >= 0 && op->value <= most) ||
        (quotas[i].type == WHOLE && op->value < most && op->value != (double)(int64_t)op->value)) {
        return quotas[i].type == WHOLE ? "the value must be a whole number, not below 0"
                                       : "the value must not be below 0";
    }
    to->value = text_of(op->value, quotas[i].type, mem);
    return NULL;
}

// Checks an item's entity, and makes its path the name of the item.
static void find(struct kpending *op, struct kpending_item *i,
                 const struct alter_client_quotas_request_entry *q)
{
    struct entity w;
    const char *why = read_entity(q, &w);
    if (why) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "%s", why);
    } else {
        i->name = path_of(&w, op->mem);
    }
}

static void alter(struct kpending *op, int32_t index)
{
    enum { OPS_MAX = 100 }; // far more than there are keys
    const struct alter_client_quotas_request *all = krequest_of(op->owner)->msg;
    const struct alter_client_quotas_request_entry *q = &all->entries[index];
    struct kpending_item *i = &op->items[index];
    if (i->done) {
        return;
    }
    struct arena *mem = op->mem;
    bool of_address = memcmp(i->name.p, "ips/", strlen("ips/")) == 0;
    const char *why = i->is_duplicate      ? "the request names this entity twice"
                      : q->ops_n > OPS_MAX ? "too many values"
                                           : NULL;
    struct kcluster_setting changes[OPS_MAX];
    for (int32_t k = 0; k < q->ops_n && !why; k++) {
        why = read_op(&q->ops[k], of_address, mem, &changes[k]);
    }
    if (why) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "%s", why);
    } else if (all->validate_only) {
        i->done = true;
    } else {
        kpending_alter_entity(i, i->name, changes, q->ops_n);
    }
}

static void finish_alter(struct kpending *op)
{
    struct krequest *r = op->owner;
    const struct alter_client_quotas_request *q = r->msg;
    struct alter_client_quotas_response *to =
        krequest_make(r, &kmsg_alter_client_quotas_response, 1);
    KLIST_MAKE(r, to->entries, alter_client_quotas_response_entry, op->items_n);
    for (int32_t i = 0; i < op->items_n; i++) {
        const struct alter_client_quotas_request_entry *from = &q->entries[i];
        struct alter_client_quotas_response_entry *entry = &to->entries[i];
        entry->error_code = op->items[i].error;
        entry->error_message = op->items[i].text;
        KLIST_MAKE(r, entry->entity, alter_client_quotas_response_entry_entity, from->entity_n);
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
    const struct alter_client_quotas_request *q = r->msg;
    struct kpending *op = kpending_of(r, q->entries_n, finish_alter);
    for (int32_t i = 0; i < q->entries_n; i++) {
        find(op, &op->items[i], &q->entries[i]);
    }
    kpending_find_duplicates(op);
    kpending_limit_entities(op);
    op->begin = alter;
    kpending_serve(op, KPENDING_TIMEOUT_MS);
}

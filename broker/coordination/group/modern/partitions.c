// SPDX-License-Identifier: Apache-2.0
//
// Sets of partitions, and the lists of topics in which messages and records have them.
#include <stdlib.h>

#include "broker/coordination/group/modern/modern.h"

struct kmodern_partitions kmodern_partitions_make(struct kgroup_coord *c, int32_t room)
{
    size_t bytes = ((size_t)room + 1) * sizeof(struct kmodern_partition);
    return (struct kmodern_partitions){arena_alloc(&c->frame.mem, bytes), 0};
}

static int compare(const void *a, const void *b)
{
    const struct kmodern_partition *x = a, *y = b;
    int by_topic = memcmp(&x->topic, &y->topic, sizeof(x->topic));
    return by_topic ? by_topic : (x->index > y->index) - (x->index < y->index);
}

void kmodern_partitions_sort(struct kmodern_partitions *s)
{
    int32_t n = 1;
    while (n < s->n && compare(&s->of[n - 1], &s->of[n]) < 0) {
        n++;
    }
    if (n >= s->n) {
        return;
    }
    qsort(s->of, (size_t)s->n, sizeof(*s->of), compare);
    n = 1;
    for (int32_t i = 1; i < s->n; i++) {
        if (compare(&s->of[n - 1], &s->of[i]) != 0) {
            s->of[n++] = s->of[i];
        }
    }
    s->n = n;
}

const struct kmodern_partition *kmodern_partitions_find(struct kmodern_partitions s,
                                                        const struct kmodern_partition *p)
{
    return s.n ? bsearch(p, s.of, (size_t)s.n, sizeof(*p), compare) : NULL;
}

bool kmodern_partitions_equal(struct kmodern_partitions a, struct kmodern_partitions b)
{
    bool same = a.n == b.n;
    for (int32_t i = 0; same && i < a.n; i++) {
        same = compare(&a.of[i], &b.of[i]) == 0;
    }
    return same;
}

struct kmodern_partitions kmodern_partitions_join(struct kgroup_coord *c,
                                                  struct kmodern_partitions a,
                                                  struct kmodern_partitions b)
{
    struct kmodern_partitions all = kmodern_partitions_make(c, a.n + b.n);
    for (int32_t i = 0, k = 0; i < a.n || k < b.n;) {
        int order = i == a.n ? 1 : k == b.n ? -1 : compare(&a.of[i], &b.of[k]);
        all.of[all.n++] = order <= 0 ? a.of[i] : b.of[k];
        i += order <= 0;
        k += order >= 0;
    }
    return all;
}

// ---- messages

// The fields of one element of a list of topics. The last two may be NULL.
struct fields {
    const struct kmsg_field *id, *indexes, *name, *epochs;
};

static struct fields fields_of(const struct kmsg_struct *type)
{
    return (struct fields){kmsg_field(type, "topic_id"), kmsg_field(type, "partitions"),
                           kmsg_field(type, "topic_name"), kmsg_field(type, "assignment_epochs")};
}

struct kmodern_partitions kmodern_partitions_decode(struct kgroup_coord *c,
                                                    const struct kmsg_struct *type,
                                                    const void *list, int32_t n, int32_t epoch)
{
    struct fields f = fields_of(type);
    int32_t total = 0;
    for (size_t i = 0; i < (size_t)n; i++) {
        total += kmsg_array((const uint8_t *)list + i * type->size, f.indexes)->n;
    }
    struct kmodern_partitions s = kmodern_partitions_make(c, total);
    for (size_t i = 0; i < (size_t)n; i++) {
        const uint8_t *topic = (const uint8_t *)list + i * type->size;
        const struct kmsg_array *indexes = kmsg_array(topic, f.indexes);
        const struct kmsg_array *epochs = f.epochs ? kmsg_array(topic, f.epochs) : NULL;
        for (int32_t k = 0; k < indexes->n; k++) {
            struct kmodern_partition *p = &s.of[s.n++];
            memcpy(&p->topic, topic + f.id->at, sizeof(p->topic));
            p->index = ((const int32_t *)indexes->v)[k];
            p->epoch = epochs && epochs->n == indexes->n ? ((const int32_t *)epochs->v)[k] : epoch;
        }
    }
    kmodern_partitions_sort(&s);
    return s;
}

// Returns how many partitions from `from` on have the same topic.
static int32_t run_length(struct kmodern_partitions s, int32_t from)
{
    int32_t to = from + 1;
    while (to < s.n && memcmp(&s.of[to].topic, &s.of[from].topic, sizeof(struct kmsg_uuid)) == 0) {
        to++;
    }
    return to - from;
}

static void set_array(void *topic, const struct kmsg_field *f, int32_t *of, int32_t n)
{
    kmsg_array(topic, f)->v = of;
    kmsg_array(topic, f)->n = n;
}

void *kmodern_partitions_encode(struct kgroup_coord *c, struct kmodern_partitions s,
                                const struct kmsg_struct *type, int32_t *n)
{
    struct fields f = fields_of(type);
    int32_t *indexes = arena_alloc(&c->frame.mem, (2 * (size_t)s.n + 1) * sizeof(int32_t));
    int32_t *epochs = indexes + s.n, topics_n = 0;
    for (int32_t i = 0; i < s.n; i++) {
        indexes[i] = s.of[i].index;
        epochs[i] = s.of[i].epoch;
    }
    for (int32_t i = 0; i < s.n; i += run_length(s, i)) {
        topics_n++;
    }
    uint8_t *list = kframe_make(&c->frame, type, topics_n);
    *n = 0;
    for (int32_t i = 0, length; i < s.n; i += length) {
        length = run_length(s, i);
        const struct kcatalog_topic *t =
            f.name ? kcatalog_get_id(&c->catalog, &s.of[i].topic) : NULL;
        if (f.name && !t) {
            continue;
        }
        uint8_t *topic = list + (size_t)(*n)++ * type->size;
        memcpy(topic + f.id->at, &s.of[i].topic, sizeof(struct kmsg_uuid));
        set_array(topic, f.indexes, indexes + i, length);
        if (f.epochs) {
            set_array(topic, f.epochs, epochs + i, length);
        }
        if (t) {
            memcpy(topic + f.name->at, &t->name.name, sizeof(struct slice));
        }
    }
    return list;
}

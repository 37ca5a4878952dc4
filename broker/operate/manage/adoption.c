// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/adoption.h"

#include <stdlib.h>

#include "broker/base/names.h"
#include "broker/base/text.h"
#include "broker/limits.h"

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

// ---- topics

// The name of a -stray folder may be cut, so it counts only where there is no id.
static int compare_topics(const struct unclaimed_folder *a, const struct unclaimed_folder *b)
{
    static const struct kmsg_uuid none;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof(none));
    return order || memcmp(&a->topic_id, &none, sizeof(none)) != 0
               ? order
               : kname_compare(a->topic, b->topic);
}

// A log whose records have all expired has no epoch, but it has come as far as its end.
static bool is_better(const struct unclaimed_folder *a, const struct unclaimed_folder *b)
{
    bool by_epoch = a->last_epoch != b->last_epoch && a->last_epoch >= 0 && b->last_epoch >= 0;
    return by_epoch ? a->last_epoch > b->last_epoch : a->end > b->end;
}

static int compare_folders(const void *x, const void *y)
{
    const struct kadoption_folder *a = x, *b = y;
    int order = compare_topics(&a->is, &b->is);
    order = order ? order : ORDER(a->is.partition, b->is.partition);
    order = order ? order : ORDER(a->is.is_stray, b->is.is_stray);
    return order ? order : ORDER(a->broker, b->broker);
}

bool kadoption_has_name(const struct kadoption_topic *t, struct slice name_or_id)
{
    char id[KID_TEXT + 1];
    kid_fmt(t->request.topic_id.bytes, id);
    return slice_eq(t->folders->is.topic, name_or_id) || slice_eq_str(name_or_id, id);
}

static void find_topics(struct kadoption *a)
{
    a->topics = arena_zalloc(a->mem, (size_t)a->folders_n * sizeof(*a->topics));
    struct kadoption_topic *t = NULL;
    for (struct kadoption_folder *f = a->folders; f < a->folders + a->folders_n; f++) {
        if (!t || compare_topics(&t->folders->is, &f->is)) {
            t = &a->topics[a->topics_n++];
            t->folders = f;
            t->request = (struct adopt_folders_request){.topic_id = f->is.topic_id,
                                                        .is_compacted = a->is_compacted,
                                                        .is_forced = a->is_forced};
        }
        t->folders_n++;
        t->is_marked |= f->is.is_marked;
        t->request.is_compacted |= f->is.is_compacted;
        t->request.topic = f->is.topic.n > t->request.topic.n ? f->is.topic : t->request.topic;
    }
}

static void choose(const struct kadoption *a, struct kadoption_topic *t)
{
    t->is_chosen = !a->names_n && t->is_marked;
    for (int32_t i = 0; i < a->names_n; i++) {
        t->is_chosen |= kadoption_has_name(t, a->names[i]);
    }
    t->request.topic = t->is_chosen && a->new_name.p ? a->new_name : t->request.topic;
}

// Returns NULL, or the obstacle.
static const char *check_name(const struct kadoption *a, const struct kadoption_topic *t,
                              const struct kmanage_topic *present)
{
    for (const struct kadoption_topic *x = a->topics; x < a->topics + a->topics_n; x++) {
        if (x != t && x->is_chosen && slice_eq(x->request.topic, t->request.topic)) {
            return "several topics have had this name; name one of them by its id";
        }
    }
    if (t->replaces && (present->bytes != 0 || a->lacks_brokers)) {
        return "another topic has this name, and may have records; delete it, or give the folders "
               "a new name with --as";
    }
    if (t->replaces && present->counts[KMANAGE_OFFLINE] < present->partitions_n && !a->is_forced) {
        return "an empty topic of this name is being served; stop its producers and add --force, "
               "which deletes it, or give the folders a new name with --as";
    }
    return a->lacks_brokers && !a->is_forced
               ? "a broker that does not answer may have more records; start it, or add --force"
               : NULL;
}

// ---- partitions

// Among equal logs the choice rotates, so that the leaders are spread.
static void put_best_first(struct kadoption_folder *f, int32_t n)
{
    int32_t best = f->is.partition % n;
    best = f[best].is.is_stray == f->is.is_stray ? best : 0;
    for (int32_t i = 0; i < n; i++) {
        best = is_better(&f[i].is, &f[best].is) ? i : best;
    }
    struct kadoption_folder first = f[best];
    memmove(f + 1, f, (size_t)best * sizeof(*f));
    *f = first;
}

static void set_actions(struct kadoption_folder *f, int32_t n, enum kadoption_action action)
{
    for (int32_t i = 0; i < n; i++) {
        f[i].action = action;
    }
}

static bool add_replica(struct adopt_folders_request_partition *p, int32_t id)
{
    bool is_new = !kcluster_ids_have(p->replicas, p->replicas_n, id);
    if (is_new) {
        p->replicas[p->replicas_n++] = id;
    }
    return is_new;
}

// A replica that leaves its partition deletes its log. So the present ones stay if they may have
// records, and set aside those that the new leader lacks.
static void add_partition(const struct kadoption *a, struct kadoption_topic *t,
                          struct kadoption_folder *f, int32_t n,
                          const struct kmanage_partition *old)
{
    int32_t kept =
        old && (old->leader >= 0 || old->bytes || a->lacks_brokers) ? old->replicas_n : 0;
    struct adopt_folders_request_partition *p = &t->request.partitions[t->request.partitions_n++];
    *p = (struct adopt_folders_request_partition){
        .index = f->is.partition,
        .last_epoch = f->is.last_epoch,
        .replicas = arena_alloc(a->mem, (size_t)(n + kept) * sizeof(int32_t))};
    enum kadoption_action action = t->replaces ? KADOPTION_REPLACE
                                   : t->is_new ? KADOPTION_CREATE
                                   : old       ? KADOPTION_REASSIGN
                                               : KADOPTION_EXTEND;
    for (int32_t i = 0; i < n; i++) {
        f[i].action = add_replica(p, f[i].broker) ? action : KADOPTION_DISMISS;
        if (old && kcluster_ids_have(old->replicas, old->replicas_n, f[i].broker)) {
            t->obstacle = arena_fmt(a->mem,
                                    "broker %d serves another log of partition %d; move that "
                                    "replica to another broker first",
                                    f[i].broker, p->index);
        }
    }
    for (int32_t i = 0; i < kept; i++) {
        add_replica(p, old->replicas[i]);
    }
    if (f->is_contested && !a->is_forced) {
        t->obstacle = arena_fmt(a->mem,
                                "partition %d has later records at the same offsets; --force sets "
                                "those aside, and --dismiss the folders",
                                p->index);
    }
}

// The partitions from `first` on that have no folder get the replicas of the last one added.
static void fill_gap(const struct kadoption *a, struct kadoption_topic *t, int32_t first)
{
    struct adopt_folders_request *q = &t->request;
    struct adopt_folders_request_partition last = q->partitions[--q->partitions_n];
    for (int32_t i = first; i <= last.index; i++) {
        q->partitions[q->partitions_n] = last;
        q->partitions[q->partitions_n++].index = i;
    }
    if (!a->is_forced) {
        t->obstacle = arena_fmt(a->mem,
                                "no broker has a folder of partition %d; start all brokers, or add "
                                "--force, which makes it empty",
                                first);
    }
}

static void plan_partitions(const struct kadoption *a, struct kadoption_topic *t,
                            const struct kmanage_topic *present)
{
    struct kadoption_folder *end = t->folders + t->folders_n;
    if (t->folders->is.partition < 0 || end[-1].is.partition >= KLIMIT_TOPIC_PARTITIONS) {
        t->obstacle = "a folder has a number that no partition can have";
        return;
    }
    t->request.partitions =
        kmsg_make(a->mem, &kmsg_adopt_folders_request_partition, end[-1].is.partition + 1);
    int32_t count = present ? present->partitions_n : 0, n;
    for (struct kadoption_folder *f = t->folders; f < end; f += n) {
        int32_t index = f->is.partition;
        for (n = 1; f + n < end && f[n].is.partition == index;) {
            n++;
        }
        put_best_first(f, n);
        const struct kmanage_partition *old =
            present ? kmanage_partition_find(present, index) : NULL;
        if (old && (f->is_covered || (!f->is.end && old->leader >= 0))) {
            set_actions(f, n, KADOPTION_DISMISS);
            continue;
        }
        add_partition(a, t, f, n, old);
        if (index > count) {
            fill_gap(a, t, count);
        }
        count = index < count ? count : index + 1;
    }
}

static void plan_topic(const struct kadoption *a, struct kadoption_topic *t)
{
    const struct kmanage_topic *present = kmanage_topic_find(a->present, t->request.topic);
    t->replaces = present && memcmp(&present->id, &t->request.topic_id, sizeof(present->id)) != 0;
    t->is_new = !present || t->replaces;
    t->obstacle = check_name(a, t, present);
    char id[KID_TEXT + 1];
    for (int32_t i = 0; t->is_new && i < a->present->topics_n; i++) {
        const struct kmanage_topic *x = &a->present->topics[i];
        if (memcmp(&x->id, &t->request.topic_id, sizeof(x->id)) == 0 &&
            kmanage_id_text(&x->id, id).p) {
            t->obstacle = "a topic of another name has this id; give that name with --as";
        }
    }
    if (!t->obstacle) {
        plan_partitions(a, t, t->is_new ? NULL : present);
    }
    if (t->obstacle) {
        set_actions(t->folders, t->folders_n, KADOPTION_NONE);
        t->request.partitions_n = 0;
        t->is_new = t->replaces = false;
    }
}

static int compare_names(const void *x, const void *y)
{
    const struct kadoption_topic *a = x, *b = y;
    int order = kname_compare(a->request.topic, b->request.topic);
    return order ? order : ORDER(a->folders, b->folders);
}

void kadoption_plan(struct kadoption *a)
{
    if (!a->folders_n) {
        return;
    }
    qsort(a->folders, (size_t)a->folders_n, sizeof(*a->folders), compare_folders);
    find_topics(a);
    qsort(a->topics, (size_t)a->topics_n, sizeof(*a->topics), compare_names);
    for (int32_t i = 0; i < a->topics_n; i++) {
        choose(a, &a->topics[i]);
    }
    for (struct kadoption_topic *t = a->topics; t < a->topics + a->topics_n; t++) {
        if (t->is_chosen && a->dismisses) {
            set_actions(t->folders, t->folders_n, KADOPTION_DISMISS);
        } else if (t->is_chosen) {
            plan_topic(a, t);
        }
    }
}

// ---- output

const char *kadoption_action_name(enum kadoption_action action)
{
    static const char *const names[] = {"none",   "create",   "replace",
                                        "extend", "reassign", "dismiss"};
    return names[action];
}

void kadoption_json(struct json *j, const struct kadoption *a)
{
    json_begin_array(j, "topics");
    for (int32_t i = 0; i < a->topics_n; i++) {
        const struct kadoption_topic *t = &a->topics[i];
        char id[KID_TEXT + 1];
        json_begin_object(j, NULL);
        json_text(j, "name", t->request.topic);
        json_text_or_null(j, "id", kmanage_id_text(&t->request.topic_id, id));
        json_text_or_null(j, "obstacle", t->obstacle ? slice_str(t->obstacle) : SLICE_NULL);
        json_begin_array(j, "folders");
        for (const struct kadoption_folder *f = t->folders; f < t->folders + t->folders_n; f++) {
            json_begin_object(j, NULL);
            json_int(j, "partition", f->is.partition);
            json_int(j, "broker", f->broker);
            json_fmt(j, "path", "%.*s/%.*s", SLICE_ARG(f->is.dir), SLICE_ARG(f->is.name));
            json_int(j, "bytes", f->is.bytes);
            json_int(j, "end_offset", f->is.end);
            json_fmt(j, "action", "%s", kadoption_action_name(f->action));
            json_object_end(j);
        }
        json_array_end(j);
        json_object_end(j);
    }
    json_array_end(j);
}

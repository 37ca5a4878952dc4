// SPDX-License-Identifier: Apache-2.0
//
// The routes turn parameters into operations of broker/operate/manage. A list is read in two steps:
// first all names, and then the details of one page.
#define _GNU_SOURCE // memmem
#include "broker/operate/console/api.h"

#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/operate/console/accounts.h"
#include "broker/operate/console/activity.h"
#include "broker/operate/console/parts.h"
#include "broker/operate/console/records.h"
#include "broker/operate/console/removals.h"
#include "broker/operate/console/traffic.h"
#include "broker/operate/manage/cluster.h"
#include "broker/operate/manage/links.h"
#include "broker/operate/manage/reassignments.h"
#include "broker/operate/manage/reset.h"
#include "broker/operate/manage/setting_value.h"
#include "broker/operate/manage/topic_changes.h"

enum { PAGE = 100, PAGE_MAX = 1000 };

#define NEW(x, type) KMANAGE_ARRAY(&(x)->task, struct type, 1)

static struct slice *keep(struct kweb_request *x, struct slice name)
{
    struct slice *kept = KMANAGE_ARRAY(&x->task, struct slice, 1);
    *kept = name;
    return kept;
}

// ---- pages of lists

struct page {
    struct slice filter;
    int32_t skip, max;
    int32_t total; // names that match
    bool with_internal, by_lag;
};

static struct page *read_page(struct kweb_request *x)
{
    struct page *p = x->task.owner = KMANAGE_ARRAY(&x->task, struct page, 1);
    *p = (struct page){.filter = kweb_text(x, "filter"),
                       .skip = (int32_t)kweb_number(x, "skip", 0, 0, INT32_MAX),
                       .max = (int32_t)kweb_number(x, "max", PAGE, 1, PAGE_MAX),
                       .with_internal = kweb_number(x, "internal", 0, 0, 1),
                       .by_lag = slice_eq_str(kweb_text(x, "sort"), "lag")};
    return p;
}

static void put_lower(struct buf *to, struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        buf_put_u8(to, text.p[i] >= 'A' && text.p[i] <= 'Z' ? text.p[i] | 0x20 : text.p[i]);
    }
}

// Counts a name if it matches. True: it is on the page.
static bool is_on_page(struct page *p, struct slice name)
{
    bool matches = !p->filter.n;
    if (!matches && p->filter.n <= name.n) {
        struct buf both = {0};
        put_lower(&both, name);
        put_lower(&both, p->filter);
        matches = memmem(both.p, name.n, both.p + name.n, p->filter.n) != NULL;
        buf_fini(&both);
    }
    p->total += matches;
    return matches && p->total > p->skip && p->total - p->skip <= p->max;
}

// Adds a field to the object that an operation has written.
static void put_total(struct ktask *t)
{
    struct buf *b = kweb_json(t)->b;
    must(b->p[b->n - 1] == '}');
    b->n--;
    buf_fmt(b, ",\"total\":%d}", ((struct page *)t->owner)->total);
}

// ---- the cluster

static void put_cluster(struct ktask *t)
{
    const struct kmanage_cluster *op = kweb_result(t);
    if (op) {
        kmanage_cluster_json(kweb_json(t), op);
    }
}

static void get_cluster(struct kweb_request *x)
{
    struct kmanage_cluster *op = NEW(x, kmanage_cluster);
    if (kweb_start(x, &op->task, put_cluster)) {
        kmanage_cluster_begin(op);
    }
}

static void put_reassignments(struct ktask *t)
{
    const struct kmanage_reassignments *op = kweb_result(t);
    if (op) {
        kmanage_reassignments_json(kweb_json(t), op);
    }
}

static void get_reassignments(struct kweb_request *x)
{
    struct kmanage_reassignments *op = NEW(x, kmanage_reassignments);
    if (kweb_start(x, &op->task, put_reassignments)) {
        kmanage_reassignments_begin(op);
    }
}

static void put_links(struct ktask *t)
{
    const struct kmanage_links *op = kweb_result(t);
    if (op && op->name.p && !op->links_n) {
        kmanage_check(t, KERR_RESOURCE_NOT_FOUND, SLICE_NULL, "link", op->name);
    } else if (op) {
        kmanage_links_json(kweb_json(t), op);
    }
}

static void get_links(struct kweb_request *x)
{
    struct kmanage_links *op = NEW(x, kmanage_links);
    op->name = kweb_text(x, "link").p ? kweb_name(x, "link") : SLICE_NULL;
    if (kweb_start(x, &op->task, put_links)) {
        kmanage_links_begin(op);
    }
}

// ---- topics

static void put_topics(struct ktask *t)
{
    const struct kmanage_topics *op = kweb_result(t);
    if (op) {
        kmanage_topics_json(kweb_json(t), op);
        put_total(t);
    }
}

static void choose_topics(struct ktask *t)
{
    struct kmanage_topics *all = kweb_result(t);
    struct page *p = t->owner;
    if (!all) {
        return;
    }
    struct slice *names = KMANAGE_ARRAY(t, struct slice, p->max);
    int32_t n = 0;
    for (const struct kmanage_topic *x = all->topics; x < all->topics + all->topics_n; x++) {
        if ((p->with_internal || !x->is_internal) && is_on_page(p, x->name)) {
            names[n++] = arena_copy(&t->mem, x->name);
        }
    }
    if (!n) {
        all->topics_n = 0;
        put_topics(t);
        return;
    }
    ktask_fini(&all->task);
    struct kmanage_topics *op = KMANAGE_ARRAY(t, struct kmanage_topics, 1);
    op->names = names;
    op->names_n = n;
    op->details =
        KMANAGE_WITH_SIZES | KMANAGE_WITH_OFFSETS | KMANAGE_WITH_HEALTH | KMANAGE_WITH_MIRRORS;
    if (kweb_start((struct kweb_request *)t, &op->task, put_topics)) {
        kmanage_topics_begin(op);
    }
}

static void get_topics(struct kweb_request *x)
{
    struct kmanage_topics *op = NEW(x, kmanage_topics);
    read_page(x);
    if (kweb_start(x, &op->task, choose_topics)) {
        kmanage_topics_begin(op);
    }
}

static void put_topic(struct ktask *t)
{
    const struct kmanage_topics *op = kweb_result(t);
    if (op && (!op->topics_n || kmanage_pass(t, &op->topics->failure))) {
        kmanage_topics_describe_json(kweb_json(t), op);
    }
}

static void get_topic(struct kweb_request *x)
{
    struct kmanage_topics *op = NEW(x, kmanage_topics);
    op->names = keep(x, kweb_name(x, "topic"));
    op->names_n = 1;
    op->details = KMANAGE_WITH_SIZES | KMANAGE_WITH_OFFSETS | KMANAGE_WITH_HEALTH |
                  KMANAGE_WITH_SETTINGS | KMANAGE_WITH_MIRRORS;
    if (kweb_start(x, &op->task, put_topic)) {
        kmanage_topics_begin(op);
    }
}

static void put_outcome(struct ktask *t, const struct kmanage_outcomes *o)
{
    if (!o->n || kmanage_pass(t, &o->v->failure)) {
        kmanage_outcomes_json(kweb_json(t), o);
    }
}

static void put_created(struct ktask *t)
{
    const struct kmanage_topic_change *op = kweb_result(t);
    if (op) {
        put_outcome(t, &op->outcomes);
    }
}

static void read_edit(struct kweb_request *x, struct kmanage_edit *e)
{
    if (!e->name.n || e->name.n > INT16_MAX || e->value.n > INT16_MAX) {
        ktask_fail(&x->task, KERR_INVALID_CONFIG,
                   "a setting needs a key, and its key and value have at most %d bytes", INT16_MAX);
        return;
    }
    const char *wrong = kmanage_edit_read(&x->task.mem, e);
    if (wrong) {
        ktask_fail(&x->task, KERR_INVALID_CONFIG, "%s", wrong);
    }
}

static void create_topic(struct kweb_request *x)
{
    struct kmanage_topic_change *op = NEW(x, kmanage_topic_change);
    const struct slice *v = kweb_texts(x, "config", &op->settings_n);
    struct kmanage_edit *settings = KMANAGE_ARRAY(&x->task, struct kmanage_edit, op->settings_n);
    for (int32_t i = 0; i < op->settings_n; i++) {
        settings[i].value = v[i];
        settings[i].name = slice_trim(slice_cut(&settings[i].value, '='));
        read_edit(x, &settings[i]);
    }
    op->settings = settings;
    op->names = keep(x, kweb_name(x, "topic"));
    op->names_n = 1;
    op->partitions = (int32_t)kweb_number(x, "partitions", 0, 1, INT32_MAX);
    op->replication_factor = (int16_t)kweb_number(x, "replicas", 0, 1, INT16_MAX);
    if (kweb_start(x, &op->task, put_created)) {
        kmanage_create_topics_begin(op);
    }
}

// ---- settings

// An empty node stands for the defaults of all brokers.
static struct slice *read_resource(struct kweb_request *x, enum kmanage_config_kind *kind)
{
    struct slice node = kweb_text(x, "node");
    kweb_number(x, "node", 0, 0, INT32_MAX);
    *kind = node.p ? KMANAGE_CONFIG_BROKER : KMANAGE_CONFIG_TOPIC;
    return keep(x, node.p && !node.n ? node : kweb_name(x, node.p ? "node" : "topic"));
}

static void put_configs(struct ktask *t)
{
    const struct kmanage_configs *op = kweb_result(t);
    if (op && (!op->resources_n || kmanage_pass(t, &op->resources->failure))) {
        kmanage_configs_json(kweb_json(t), op);
    }
}

static void get_configs(struct kweb_request *x)
{
    struct kmanage_configs *op = NEW(x, kmanage_configs);
    op->names = read_resource(x, &op->kind);
    op->names_n = 1;
    op->with_documentation = true;
    if (kweb_start(x, &op->task, put_configs)) {
        kmanage_configs_begin(op);
    }
}

static void put_altered(struct ktask *t)
{
    const struct kmanage_alter_configs *op = kweb_result(t);
    if (op) {
        put_outcome(t, &op->outcomes);
    }
}

static void set_config(struct kweb_request *x)
{
    struct kmanage_alter_configs *op = NEW(x, kmanage_alter_configs);
    struct kmanage_edit *edit = NEW(x, kmanage_edit);
    edit->name = kweb_name(x, "key");
    edit->value = kweb_text(x, "value");
    edit->kind = edit->value.p ? KMANAGE_SET : KMANAGE_UNSET;
    read_edit(x, edit);
    op->names = read_resource(x, &op->kind);
    op->edits = edit;
    op->names_n = op->edits_n = 1;
    if (kweb_start(x, &op->task, put_altered)) {
        kmanage_alter_configs_begin(op);
    }
}

// ---- groups

static void read_times(struct kweb_request *x, struct kmanage_groups *op)
{
    enum { TIME_BYTES = 32 << 20 }; // a usual batch from each of a thousand partitions
    op->time_bytes_max = kweb_number(x, "times", 0, 0, 1) ? TIME_BYTES : 0;
    op->shares_loop = true;
}

static void put_groups(struct ktask *t)
{
    const struct kmanage_groups *op = kweb_result(t);
    if (op) {
        kmanage_groups_json(kweb_json(t), op);
        put_total(t);
    }
}

static int compare_lag(const void *a, const void *b)
{
    const struct kmanage_group *x = a, *y = b;
    return x->lag != y->lag ? (x->lag < y->lag) - (x->lag > y->lag)
                            : kname_compare(x->name, y->name);
}

static void choose_groups(struct ktask *t)
{
    struct kmanage_groups *all = kweb_result(t);
    struct page *p = t->owner;
    if (!all) {
        return;
    }
    if (p->by_lag && all->groups_n) {
        qsort(all->groups, (size_t)all->groups_n, sizeof(*all->groups), compare_lag);
    }
    struct slice *names = KMANAGE_ARRAY(t, struct slice, p->max);
    int32_t n = 0;
    for (int32_t i = 0; i < all->groups_n; i++) {
        const struct kmanage_group *g = &all->groups[i];
        bool may_read = !all->topic.p || g->failure.code || kmanage_group_topic(g, all->topic);
        if (may_read && is_on_page(p, g->name)) {
            names[n] = all->groups[i].name;
            all->groups[n++] = all->groups[i];
        }
    }
    all->groups_n = n;
    if (!n || all->details) {
        put_groups(t);
        return;
    }
    struct kmanage_groups *op = KMANAGE_ARRAY(t, struct kmanage_groups, 1);
    op->names = names;
    op->names_n = n;
    op->details = KMANAGE_GROUP_LISTED;
    op->gap = all->gap;
    if (kweb_start((struct kweb_request *)t, &op->task, put_groups)) {
        kmanage_groups_begin(op);
    }
}

static void get_groups(struct kweb_request *x)
{
    struct kmanage_groups *op = NEW(x, kmanage_groups);
    op->topic = kweb_text(x, "topic");
    read_times(x, op);
    op->details =
        read_page(x)->by_lag || op->topic.p || op->time_bytes_max ? KMANAGE_GROUP_LISTED : 0;
    if (kweb_start(x, &op->task, choose_groups)) {
        kmanage_groups_begin(op);
    }
}

// With other failures a part of the group may still be known.
static void put_group(struct ktask *t)
{
    const struct kmanage_groups *op = kweb_result(t);
    int16_t code = op && op->groups_n ? op->groups->failure.code : KERR_NONE;
    if (code == KERR_GROUP_ID_NOT_FOUND || code == KERR_GROUP_AUTHORIZATION_FAILED) {
        kmanage_pass(t, &op->groups->failure);
    } else if (op) {
        kmanage_groups_describe_json(kweb_json(t), op);
    }
}

static void get_group(struct kweb_request *x)
{
    struct kmanage_groups *op = NEW(x, kmanage_groups);
    op->names = keep(x, kweb_name(x, "group"));
    op->names_n = 1;
    op->details = KMANAGE_GROUP_DESCRIBED;
    read_times(x, op);
    if (kweb_start(x, &op->task, put_group)) {
        kmanage_groups_begin(op);
    }
}

static void put_reset(struct ktask *t)
{
    const struct kmanage_reset *op = kweb_result(t);
    if (op) {
        kmanage_reset_json(kweb_json(t), op);
    }
}

static enum kmanage_reset_to read_reset_to(struct kweb_request *x)
{
    static const char *const words[] = {
        [KMANAGE_TO_EARLIEST] = "earliest", [KMANAGE_TO_LATEST] = "latest",
        [KMANAGE_TO_OFFSET] = "offset",     [KMANAGE_TO_TIME] = "time",
        [KMANAGE_TO_SHIFT] = "shift",       [KMANAGE_TO_LISTED] = "listed"};
    struct slice to = kweb_text(x, "to");
    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++) {
        if (slice_eq_str(to, words[i])) {
            return (enum kmanage_reset_to)i;
        }
    }
    ktask_fail(&x->task, KERR_INVALID_REQUEST,
               "to must be earliest, latest, offset, time, shift or listed");
    return KMANAGE_TO_LISTED;
}

// No target would stand for all partitions.
static struct kmanage_reset_target *read_listed(struct kweb_request *x, int32_t *n)
{
    struct slice *texts = kweb_texts(x, "target", n);
    struct kmanage_reset_target *v = KMANAGE_ARRAY(&x->task, struct kmanage_reset_target, *n);
    bool is_right = *n > 0;
    for (int32_t i = 0; i < *n && is_right; i++) {
        int64_t partition = 0;
        v[i].topic = slice_cut(&texts[i], ':');
        is_right = v[i].topic.n && v[i].topic.n <= INT16_MAX &&
                   ksetting_read_rate(slice_cut(&texts[i], ':'), &partition) &&
                   partition <= INT32_MAX && ksetting_read_rate(texts[i], &v[i].offset);
        v[i].partition = (int32_t)partition;
    }
    if (!is_right) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST, "a target must be topic:partition:offset");
    }
    return v;
}

static void reset_offsets(struct kweb_request *x)
{
    struct kmanage_reset *op = NEW(x, kmanage_reset);
    op->group = kweb_name(x, "group");
    op->to = read_reset_to(x);
    op->execute = kweb_number(x, "execute", 0, 0, 1);
    if (op->to == KMANAGE_TO_LISTED) {
        op->targets = read_listed(x, &op->targets_n);
    } else if (kweb_text(x, "topic").n) {
        struct kmanage_reset_target *one = NEW(x, kmanage_reset_target);
        *one = (struct kmanage_reset_target){.topic = kweb_name(x, "topic"), .partition = -1};
        op->targets = one;
        op->targets_n = 1;
    }
    if (op->to == KMANAGE_TO_OFFSET || op->to == KMANAGE_TO_TIME || op->to == KMANAGE_TO_SHIFT) {
        kweb_needed(x, "value");
        op->value =
            kweb_number(x, "value", 0, op->to == KMANAGE_TO_SHIFT ? -INT64_MAX : 0, INT64_MAX);
    }
    if (kweb_start(x, &op->task, put_reset)) {
        kmanage_reset_begin(op);
    }
}

// ---- the table

const struct kconsole_route *kconsole_find_route(struct slice name, enum kconsole_access *needs)
{
    static const struct kconsole_route routes[] = {
        {"cluster", KWEB_SURVEY, get_cluster},
        {"traffic", KWEB_LOCAL, kconsole_get_traffic},
        {"topics", KWEB_SURVEY, get_topics},
        {"topic", KWEB_READ, get_topic},
        {"configs", KWEB_READ, get_configs},
        {"records", KWEB_RECORDS, kconsole_get_records},
        {"search", KWEB_SEARCH, kconsole_search},
        {"groups", KWEB_SURVEY, get_groups},
        {"group", KWEB_READ, get_group},
        {"lag", KWEB_LOCAL, kconsole_get_lag},
        {"reassignments", KWEB_SURVEY, get_reassignments},
        {"links", KWEB_SURVEY, get_links},
        {"events", KWEB_SURVEY, kconsole_get_events},
        {"top", KWEB_SURVEY, kconsole_get_top},
        {"create-topic", KWEB_CHANGE, create_topic},
        {"set-config", KWEB_CHANGE, set_config},
        {"produce", KWEB_CHANGE, kconsole_produce},
        {"resend", KWEB_CHANGE, kconsole_resend},
        {"reset-offsets", KWEB_CHANGE, reset_offsets},
    };
    static const struct kconsole_route guarded[] = {
        {"delete-topic", KWEB_CHANGE, kconsole_delete_topic},
        {"empty-topic", KWEB_CHANGE, kconsole_empty_topic},
        {"delete-group", KWEB_CHANGE, kconsole_delete_group},
        {"delete-offsets", KWEB_CHANGE, kconsole_delete_offsets},
        {"users", KWEB_SURVEY, kconsole_get_users},
        {"create-user", KWEB_CHANGE, kconsole_create_user},
        {"set-password", KWEB_CHANGE, kconsole_set_password},
        {"delete-user", KWEB_CHANGE, kconsole_delete_user},
        {"acls", KWEB_SURVEY, kconsole_get_acls},
        {"change-acls", KWEB_CHANGE, kconsole_change_acls},
    };
    for (size_t i = 0; i < sizeof(guarded) / sizeof(*guarded); i++) {
        if (slice_eq_str(name, guarded[i].name)) {
            *needs = KCONSOLE_ALL;
            return &guarded[i];
        }
    }
    for (size_t i = 0; i < sizeof(routes) / sizeof(*routes); i++) {
        if (slice_eq_str(name, routes[i].name)) {
            *needs = routes[i].kind == KWEB_CHANGE ? KCONSOLE_EDIT : KCONSOLE_READ;
            return &routes[i];
        }
    }
    return NULL;
}

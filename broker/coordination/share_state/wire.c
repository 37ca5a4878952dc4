// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_state/wire.h"

#include <stdio.h>

#include "base/slice_text.h"
#include "broker/base/text.h"
#include "broker/wire/api.h"
#include "broker/wire/kid.h"

// ---- keys

enum { NUMBER_CHARS = 11 }; // of an int32

struct slice kshare_state_key_fmt(struct arena *mem, const struct share_state_key *key)
{
    char *text = arena_alloc(mem, key->group_id.n + KID_TEXT + NUMBER_CHARS + 3);
    char *id = text + key->group_id.n + 1;
    memcpy(text, key->group_id.n ? key->group_id.p : (const void *)"", key->group_id.n);
    id[-1] = ':';
    kid_fmt(key->topic_id.bytes, id);
    int n = snprintf(id + KID_TEXT, NUMBER_CHARS + 2, ":%d", key->partition);
    return slice_of(text, key->group_id.n + 1 + KID_TEXT + (size_t)n);
}

// Removes the last colon and what follows it from *text, and returns the latter.
static struct slice take_last(struct slice *text)
{
    size_t at = text->n;
    while (at && text->p[at - 1] != ':') {
        at--;
    }
    struct slice last = slice_skip(*text, at);
    text->n = at ? at - 1 : 0;
    return last;
}

static bool parse_id(struct slice text, struct kmsg_uuid *id)
{
    bool is_padded = text.n > KID_TEXT && slice_eq_str(slice_skip(text, KID_TEXT), "==");
    return kid_parse(is_padded ? slice_head(text, KID_TEXT) : text, id->bytes);
}

static bool parse_number(struct slice text, int32_t *to)
{
    bool is_negative = text.n && text.p[0] == '-';
    text = slice_skip(text, is_negative || (text.n && text.p[0] == '+'));
    int64_t n = slice_number_or(text, (int64_t)INT32_MAX + is_negative, -1);
    *to = (int32_t)(is_negative ? -n : n);
    return n >= 0;
}

bool kshare_state_key_parse(struct slice text, struct share_state_key *key)
{
    struct slice number = take_last(&text), id = take_last(&text);
    key->group_id = text;
    return text.n && !ktext_is_blank(text) && parse_id(id, &key->topic_id) &&
           parse_number(number, &key->partition);
}

// ---- messages

int16_t kshare_state_api_key(enum kshare_state_verb verb)
{
    static const int16_t keys[KSHARE_STATE_VERBS] = {
        [KSHARE_STATE_INITIALIZE] = KAPI_initialize_share_group_state,
        [KSHARE_STATE_READ] = KAPI_read_share_group_state,
        [KSHARE_STATE_WRITE] = KAPI_write_share_group_state,
        [KSHARE_STATE_DELETE] = KAPI_delete_share_group_state,
        [KSHARE_STATE_SUMMARY] = KAPI_read_share_group_state_summary};
    return keys[verb];
}

#define COLUMN(name, member)                           \
    {name, offsetof(struct kshare_state_item, member), \
     sizeof(((struct kshare_state_item *)NULL)->member)}

// The fields that a partition may have, beside its lists.
static const struct {
    const char *name;
    size_t at, size;
} columns[] = {COLUMN("partition", key.partition),
               COLUMN("error_code", is.error),
               COLUMN("error_message", is.message),
               COLUMN("state_epoch", is.state.state_epoch),
               COLUMN("leader_epoch", is.state.leader_epoch),
               COLUMN("start_offset", is.state.start_offset),
               COLUMN("delivery_complete_count", is.state.complete_count)};

enum { COLUMNS = sizeof(columns) / sizeof(*columns) };

// The fields of one type of message; NULL: it has no such field.
struct layout {
    const struct kmsg_field *group_id, *topics, *topic_id, *partitions, *batches, *log_epochs;
    const struct kmsg_field *columns[COLUMNS];
};

static struct layout layout_of(const struct kmsg_struct *type)
{
    struct layout l = {.group_id = kmsg_field(type, "group_id")};
    l.topics = kmsg_field(type, l.group_id ? "topics" : "results");
    l.topic_id = kmsg_field(l.topics->type, "topic_id");
    l.partitions = kmsg_field(l.topics->type, "partitions");
    l.batches = kmsg_field(l.partitions->type, "state_batches");
    l.log_epochs = kmsg_field(l.partitions->type, "log_epochs");
    for (size_t i = 0; i < COLUMNS; i++) {
        l.columns[i] = kmsg_field(l.partitions->type, columns[i].name);
    }
    return l;
}

static uint8_t *element(const void *msg, const struct kmsg_field *list, int32_t i)
{
    return (uint8_t *)kmsg_array(msg, list)->v + (size_t)i * list->type->size;
}

static void put_partition(const struct layout *l, const struct kshare_state_item *item, uint8_t *to)
{
    for (size_t i = 0; i < COLUMNS; i++) {
        if (l->columns[i]) {
            memcpy(to + l->columns[i]->at, (const uint8_t *)item + columns[i].at, columns[i].size);
        }
    }
    if (l->batches) {
        kmsg_array(to, l->batches)->v = (void *)(uintptr_t)item->is.state.batches;
        kmsg_array(to, l->batches)->n = item->is.state.batches_n;
    }
    if (l->log_epochs) {
        kmsg_array(to, l->log_epochs)->v = (void *)(uintptr_t)item->is.state.log_epochs;
        kmsg_array(to, l->log_epochs)->n = item->is.state.log_epochs_n;
    }
}

static void get_partition(const struct layout *l, const uint8_t *from, struct kshare_state_item *to)
{
    for (size_t i = 0; i < COLUMNS; i++) {
        if (l->columns[i]) {
            memcpy((uint8_t *)to + columns[i].at, from + l->columns[i]->at, columns[i].size);
        }
    }
    if (l->batches) {
        to->is.state.batches = kmsg_array(from, l->batches)->v;
        to->is.state.batches_n = kmsg_array(from, l->batches)->n;
    }
    if (l->log_epochs) {
        to->is.state.log_epochs = kmsg_array(from, l->log_epochs)->v;
        to->is.state.log_epochs_n = kmsg_array(from, l->log_epochs)->n;
    }
}

static bool begins_topic(const struct kshare_state_item *items, int32_t i)
{
    const struct kmsg_uuid *id = &items[i].key.topic_id;
    return !i || memcmp(id, &items[i - 1].key.topic_id, sizeof(*id)) != 0;
}

void *kshare_state_pack(struct arena *mem, const struct kmsg_struct *type,
                        const struct kshare_state_item *items, int32_t n)
{
    struct layout l = layout_of(type);
    uint8_t *msg = kmsg_make(mem, type, 1), *topic = NULL;
    uint8_t *partition = kmsg_make(mem, l.partitions->type, n);
    int32_t topics_n = 0;
    for (int32_t i = 0; i < n; i++) {
        topics_n += begins_topic(items, i);
    }
    kmsg_array(msg, l.topics)->v = kmsg_make(mem, l.topics->type, topics_n);
    if (l.group_id && n) {
        memcpy(msg + l.group_id->at, &items->key.group_id, sizeof(struct slice));
    }
    for (int32_t i = 0; i < n; i++, partition += l.partitions->type->size) {
        if (begins_topic(items, i)) {
            topic = element(msg, l.topics, kmsg_array(msg, l.topics)->n++);
            memcpy(topic + l.topic_id->at, &items[i].key.topic_id, sizeof(struct kmsg_uuid));
            kmsg_array(topic, l.partitions)->v = partition;
        }
        kmsg_array(topic, l.partitions)->n++;
        put_partition(&l, &items[i], partition);
    }
    return msg;
}

int32_t kshare_state_unpack(struct arena *mem, const struct kmsg_struct *type, const void *msg,
                            struct kshare_state_item **items)
{
    struct layout l = layout_of(type);
    struct kshare_state_item blank = {.is.state = {.start_offset = -1, .complete_count = -1}};
    if (l.group_id) {
        memcpy(&blank.key.group_id, (const uint8_t *)msg + l.group_id->at, sizeof(struct slice));
    }
    bool is_valid = !l.group_id || blank.key.group_id.n;
    int32_t topics_n = kmsg_array(msg, l.topics)->n, n = 0;
    for (int32_t i = 0; i < topics_n; i++) {
        int32_t partitions_n = kmsg_array(element(msg, l.topics, i), l.partitions)->n;
        is_valid &= partitions_n > 0;
        n += partitions_n;
    }
    n = is_valid ? n : 0;
    struct kshare_state_item *to = *items = arena_alloc(mem, (size_t)n * sizeof(*to));
    for (int32_t i = 0; n && i < topics_n; i++) {
        const uint8_t *topic = element(msg, l.topics, i);
        memcpy(&blank.key.topic_id, topic + l.topic_id->at, sizeof(struct kmsg_uuid));
        for (int32_t k = 0; k < kmsg_array(topic, l.partitions)->n; k++) {
            *to = blank;
            get_partition(&l, element(topic, l.partitions, k), to++);
        }
    }
    return n;
}

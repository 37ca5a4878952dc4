// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/internal.h"

#include "broker/wire/kid.h"
#include "broker/wire/kmsg.h"

enum { ARRAYS_BYTES = 8 << 20 };

struct kinternal_type {
    const char *name; // NULL: the type is unknown
    const struct kmsg_struct *key, *value;
    int16_t version; // the last one of the value, and the only flexible one
};

#define TYPE(name, version) {#name, &kmsg_##name##_key, &kmsg_##name##_value, version}

// The index is the number at the start of the key.
static const struct kinternal_type of_groups[] = {
    TYPE(offset_commit, 4),
    TYPE(offset_commit, 4),
    TYPE(group_metadata, 4),
    TYPE(consumer_group_metadata, 0),
    TYPE(consumer_group_partition_metadata, 0),
    TYPE(consumer_group_member_metadata, 0),
    TYPE(consumer_group_target_assignment_metadata, 0),
    TYPE(consumer_group_target_assignment_member, 0),
    TYPE(consumer_group_current_member_assignment, 0),
    [10] = TYPE(share_group_member_metadata, 0),
    TYPE(share_group_metadata, 0),
    TYPE(share_group_target_assignment_metadata, 0),
    TYPE(share_group_target_assignment_member, 0),
    TYPE(share_group_current_member_assignment, 0),
    TYPE(share_group_state_partition_metadata, 0),
    TYPE(consumer_group_regular_expression, 0),
};
static const struct kinternal_type of_transactions[] = {TYPE(transaction_log, 1)};
static const struct kinternal_type of_shares[] = {
    {"share_snapshot", &kmsg_share_state_key, &kmsg_share_snapshot_value, 0},
    {"share_update", &kmsg_share_state_key, &kmsg_share_update_value, 0},
};

static const struct kinternal_type *pick(const struct kinternal_type *types, size_t bytes,
                                         struct slice key)
{
    static const struct kinternal_type unknown;
    size_t number = key.n >= 2 ? be16_get(key.p) : SIZE_MAX;
    return number < bytes / sizeof(*types) ? &types[number] : &unknown;
}

const struct kinternal_type *kinternal_type_of(struct slice topic, struct slice key)
{
    if (slice_eq_str(topic, "__consumer_offsets")) {
        return pick(of_groups, sizeof(of_groups), key);
    }
    if (slice_eq_str(topic, "__transaction_state")) {
        return pick(of_transactions, sizeof(of_transactions), key);
    }
    return slice_eq_str(topic, "__share_group_state") ? pick(of_shares, sizeof(of_shares), key)
                                                      : NULL;
}

static void put_fields(struct json *j, const struct kmsg_struct *type, int16_t version,
                       const char *msg);

static void put_byte(struct json *j, const struct kmsg_field *f, int8_t v)
{
    static const char *const states[] = {"Empty",        "Ongoing",          "PrepareCommit",
                                         "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                         "Dead",         "PrepareEpochFence"};
    if (strcmp(f->name, "transaction_status") == 0 &&
        (uint8_t)v < sizeof(states) / sizeof(*states)) {
        json_text(j, NULL, slice_str(states[v]));
    } else {
        json_int(j, NULL, v);
    }
}

static void put_one(struct json *j, const struct kmsg_field *f, int16_t version, const void *at)
{
    char id[KID_TEXT + 1];
    switch (f->kind) {
    case KMSG_BOOL:
        json_bool(j, NULL, *(const bool *)at);
        break;
    case KMSG_I8:
        put_byte(j, f, *(const int8_t *)at);
        break;
    case KMSG_I16:
        json_int(j, NULL, *(const int16_t *)at);
        break;
    case KMSG_I32:
        json_int(j, NULL, *(const int32_t *)at);
        break;
    case KMSG_I64:
        json_int(j, NULL, *(const int64_t *)at);
        break;
    case KMSG_F64:
        kdecode_put_real(j, *(const double *)at, false);
        break;
    case KMSG_UUID:
        kid_fmt(at, id);
        json_text(j, NULL, slice_str(id));
        break;
    case KMSG_STR:
        json_text_or_null(j, NULL, *(const struct slice *)at);
        break;
    case KMSG_BYTES:
    case KMSG_RECORDS:
        kdecode_put_base64(j, *(const struct slice *)at);
        break;
    case KMSG_STRUCT:
        json_begin_object(j, NULL);
        put_fields(j, f->type, version, at);
        json_object_end(j);
    }
}

static void put_fields(struct json *j, const struct kmsg_struct *type, int16_t version,
                       const char *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (!kmsg_in_version(f, version)) {
            continue;
        }
        const void *at = msg + f->at;
        at = f->maybe || f->many ? *(const void *const *)at : at;
        json_key(j, slice_str(f->name));
        if (!at) {
            json_put_null(j, NULL);
        } else if (f->many) {
            json_begin_array(j, NULL);
            for (int32_t i = 0; i < kmsg_array(msg, f)->n; i++) {
                put_one(j, f, version, (const char *)at + (size_t)i * kmsg_element_size(f));
            }
            json_array_end(j);
        } else {
            put_one(j, f, version, at);
        }
    }
}

struct kdecoded kinternal_decode(const struct kinternal_type *type, bool is_key, struct slice bytes,
                                 struct arena *mem)
{
    struct kdecoded d = {.format = "kafka"};
    struct kin in = kin_of(bytes);
    int16_t version = kin_i16(&in);
    if (!type->name || version < 0 || (!is_key && version > type->version)) {
        d.error = "this release does not know the type or the version of the record";
        return d;
    }
    struct kmsg_form form =
        is_key ? (struct kmsg_form){type->key, 0, false}
               : (struct kmsg_form){type->value, version, version == type->version};
    struct arena arrays = {0};
    struct buf b = {0};
    void *msg = kmsg_make(&arrays, form.type, 1);
    kmsg_decode(&in, form, ARRAYS_BYTES, &arrays, msg);
    if (in.err || kin_left(&in)) {
        d.error = arena_fmt(mem, "the bytes are no %s", form.type->name);
    } else {
        struct json j = {.b = &b, .compact = true};
        json_begin_object(&j, NULL);
        if (is_key) {
            json_text(&j, "type", slice_str(type->name));
        } else {
            json_int(&j, "version", version);
        }
        put_fields(&j, form.type, form.version, msg);
        json_object_end(&j);
        d.json = arena_copy(mem, buf_slice(&b));
    }
    buf_fini(&b);
    arena_fini(&arrays);
    return d;
}

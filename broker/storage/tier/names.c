// SPDX-License-Identifier: Apache-2.0
//
// The names of a segment's objects. Aiven: ObjectKeyFactory, SegmentCustomMetadataField.
#include "base/slice_text.h"
#include "broker/storage/tier/manifest.h"
#include "broker/wire/kid.h"

enum { OFFSET_DIGITS = 20, TAG_PREFIX = 1, TAG_NAME = 2 };

const char *ktier_folder_name(struct arena *mem, const char *prefix,
                              const struct ktier_partition *of)
{
    char id[KID_TEXT + 1];
    kid_fmt(of->topic_id, id);
    return arena_fmt(mem, "%s%.*s-%s/%d/", prefix, SLICE_ARG(of->topic), id, of->index);
}

const char *ktier_backup_folder_name(struct arena *mem, const char *prefix,
                                     const uint8_t topic_id[KTIER_ID], int32_t partition)
{
    char id[KID_TEXT + 1];
    kid_fmt(topic_id, id);
    return arena_fmt(mem, "%s.reeve/partitions/%s/%d/", prefix, id, partition);
}

// The plug-in's custom bytes are tagged fields. NULL: they have no such string.
static const char *recorded(struct arena *mem, struct slice custom, uint64_t tag)
{
    struct kin fields = kin_of(custom);
    struct kin in = kin_of(ktier_tagged_field(&fields, tag));
    struct slice text = kin_bytes_of(&in, (int64_t)kin_varuint(&in, INT16_MAX) - 1);
    return text.p ? arena_fmt(mem, "%.*s", SLICE_ARG(text)) : NULL;
}

const char *ktier_segment_name(struct arena *mem, const char *prefix, const struct ktier_record *r)
{
    const char *own_prefix = recorded(mem, r->custom, TAG_PREFIX);
    const char *own_name = recorded(mem, r->custom, TAG_NAME);
    prefix = own_prefix ? own_prefix : prefix;
    if (own_name) {
        return arena_fmt(mem, "%s%s", prefix, own_name);
    }
    char id[KID_TEXT + 1];
    kid_fmt(r->id, id);
    return arena_fmt(mem, "%s%0*lld-%s", ktier_folder_name(mem, prefix, &r->of), OFFSET_DIGITS,
                     (long long)r->start, id);
}

// Takes "-ID" from the end. An id can contain a hyphen, so only its length tells where it begins.
// Its last digit has four unused bits, and another spelling would name another object.
static bool cut_id(struct slice *text, uint8_t id[KTIER_ID])
{
    if (text->n <= KID_TEXT) {
        return false;
    }
    struct slice spelled = slice_skip(*text, text->n - KID_TEXT);
    text->n -= KID_TEXT + 1;
    return text->p[text->n] == '-' && kid_parse(spelled, id) &&
           strchr("AQgw", spelled.p[KID_TEXT - 1]);
}

bool ktier_name_parse(struct slice name, struct ktier_record *r, struct slice *suffix)
{
    r->of.topic = slice_cut(&name, '/');
    struct slice index = slice_cut(&name, '/');
    size_t stem = OFFSET_DIGITS + 1 + KID_TEXT;
    if (name.n <= stem || (index.n > 1 && index.p[0] == '0')) {
        return false;
    }
    struct slice offset = slice_head(name, stem);
    *suffix = slice_skip(name, stem);
    r->of.index = (int32_t)slice_number_or(index, INT32_MAX, -1);
    return cut_id(&r->of.topic, r->of.topic_id) && ktier_partition_is_possible(&r->of) &&
           cut_id(&offset, r->id) && slice_number(offset, INT64_MAX, &r->start) &&
           (slice_eq_str(*suffix, KTIER_LOG) || slice_eq_str(*suffix, KTIER_INDEXES) ||
            slice_eq_str(*suffix, KTIER_MANIFEST));
}

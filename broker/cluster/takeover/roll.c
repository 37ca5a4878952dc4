// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/roll.h"

#include <inttypes.h>

#include "broker/config/setting_table.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/wire/kid.h"

// A report has one field in each line, and ends with the text, which may have several.
void kroll_encode(struct buf *b, const struct kroll_node *n)
{
    char directory[KID_TEXT + 1];
    kid_fmt(n->directory_id.bytes, directory);
    buf_fmt(b, "%d\n%d\n%d\n%d\n%d\n%d\n%d\n%d\n%d\n%d\n%d\n%" PRIu64 "\n", n->id, n->is_broker,
            n->is_controller, n->is_clean, n->has_fixed_voters, n->has_former_hash,
            n->has_kafkas_hash, n->keeps_topics, n->min_insync, n->port, (int)n->state, n->round);
    buf_fmt(b, "%s\n%.*s\n%.*s\n%.*s\n%.*s", directory, SLICE_ARG(n->listener), SLICE_ARG(n->host),
            SLICE_ARG(n->options), SLICE_ARG(n->text));
}

static int64_t next_number(struct slice *text, int64_t most, bool *good)
{
    int64_t n;
    bool is_number = plog_number(ksetting_next_word(text, '\n'), &n) && n <= most;
    *good &= is_number;
    return is_number ? n : 0;
}

bool kroll_decode(struct slice text, struct arena *a, struct kroll_node *n)
{
    bool good = true;
    text = arena_copy(a, text);
    *n = (struct kroll_node){.id = (int32_t)next_number(&text, INT32_MAX, &good)};
    bool *flags[] = {&n->is_broker,        &n->is_controller,   &n->is_clean,
                     &n->has_fixed_voters, &n->has_former_hash, &n->has_kafkas_hash,
                     &n->keeps_topics};
    for (size_t i = 0; i < sizeof(flags) / sizeof(*flags); i++) {
        *flags[i] = next_number(&text, 1, &good);
    }
    n->min_insync = (int32_t)next_number(&text, INT32_MAX, &good);
    n->port = (int32_t)next_number(&text, UINT16_MAX, &good);
    n->state = (enum kroll_state)next_number(&text, KROLL_STATES - 1, &good);
    n->round = (uint64_t)next_number(&text, INT64_MAX, &good);
    good &= kid_parse(ksetting_next_word(&text, '\n'), n->directory_id.bytes);
    n->listener = ksetting_next_word(&text, '\n');
    n->host = ksetting_next_word(&text, '\n');
    n->options = ksetting_next_word(&text, '\n');
    n->text = text;
    return good;
}

const struct kroll_node *kroll_find(const struct kroll *roll, int32_t id)
{
    for (size_t i = 0; i < roll->n; i++) {
        if (roll->v[i].id == id) {
            return &roll->v[i];
        }
    }
    return NULL;
}

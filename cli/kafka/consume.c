// SPDX-License-Identifier: Apache-2.0
//
// consume: prints the records of a topic. It joins no group and commits nothing.
#include <inttypes.h>

#include "broker/manage/read.h"
#include "cli/kafka/record_text.h"

struct consumer {
    struct kshell *k;
    struct kreader reader;
    struct ktext_format format;
    struct buf text;
    int64_t printed, count_max;
    bool is_open;
    int code;
};

static bool on_record(void *owner, const struct kmanage_record *r)
{
    struct consumer *c = owner;
    struct kshell *k = c->k;
    if (k->out.json) {
        kmanage_record_json(kshell_json(k), r, 0);
        kshell_json_end(k);
    } else {
        buf_clear(&c->text);
        ktext_fmt(&c->text, &c->format, r);
        fwrite(buf_slice(&c->text).p, 1, c->text.n, k->out.to);
    }
    return ++c->printed < c->count_max && !ferror(k->out.to);
}

static void on_jump(void *owner, int32_t partition, int64_t from, int64_t to)
{
    struct consumer *c = owner;
    if (from < to) {
        out_note(&c->k->out, "partition %d: the records before offset %" PRId64 " are deleted",
                 partition, to);
    } else if (!c->is_open && c->reader.n == 1) {
        c->code = kshell_refuse(
            c->k, "partition %d has no offset %" PRId64 "; its next record gets offset %" PRId64,
            partition, from, to);
    } else if (c->is_open) {
        out_note(&c->k->out, "partition %d was truncated from offset %" PRId64 " to %" PRId64,
                 partition, from, to);
    }
}

// ---- options

// Appends bytes that a pattern prints as they are.
static void put_literal(struct buf *pattern, struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        buf_put(pattern, "%", s.p[i] == '%');
        buf_put_u8(pattern, s.p[i]);
    }
}

static bool read_format(struct kshell *k, struct ktext_format *f)
{
    struct slice separator = SLICE_LIT(""), delimiter = SLICE_LIT("\n");
    const char *null = kshell_option(k, "null");
    *f = (struct ktext_format){.null = slice_str(null ? null : "null"), .escapes = k->out.terminal};
    if (!kshell_at_most_one(k, "json format long key-separator") ||
        !kshell_at_most_one(k, "json format delimiter") || !kshell_at_most_one(k, "json null") ||
        !ktext_option(k, "format", &f->pattern) || !ktext_option(k, "key-separator", &separator) ||
        !ktext_option(k, "delimiter", &delimiter)) {
        return false;
    }
    if (!f->pattern.p) {
        struct buf b = {0};
        buf_put_slice(&b, slice_str(separator.n ? "%k" : ""));
        put_literal(&b, separator);
        buf_put_slice(&b, slice_str(kshell_has(k, "long") ? "%d\t%p@%o\t%k\t%v\t%h" : "%v"));
        put_literal(&b, delimiter);
        f->pattern = arena_copy(&k->mem, buf_slice(&b));
        buf_fini(&b);
    }
    if (!ktext_format_is_valid(f->pattern)) {
        kshell_usage(k, "--format knows %%v, %%k, %%h, %%t, %%p, %%o, %%T, %%d, %%S and %%%%");
        return false;
    }
    return true;
}

static bool read_range(struct kshell *k, struct kreader *r)
{
    int32_t *only = NULL;
    r->from.kind = kshell_has(k, "offset")  ? KREAD_OFFSET
                   : kshell_has(k, "since") ? KREAD_TIME
                   : kshell_has(k, "last")  ? KREAD_LAST
                                            : KREAD_OLDEST;
    r->has_until = kshell_has(k, "until");
    r->follows = kshell_has(k, "follow");
    r->is_committed = kshell_has(k, "committed");
    if (!kshell_at_most_one(k, "offset since last") || !kshell_at_most_one(k, "until follow") ||
        !kshell_number(k, "offset", 0, INT64_MAX, &r->from.number) ||
        !kshell_time(k, "since", &r->from.number) ||
        !kshell_number(k, "last", 0, KREAD_LAST_MAX, &r->from.number) ||
        !kshell_time(k, "until", &r->until_ms) || !kshell_ids(k, "partitions", &only, &r->only_n)) {
        return false;
    }
    r->only = only;
    if (r->from.kind == KREAD_TIME && r->has_until && r->until_ms < r->from.number) {
        kshell_usage(k, "the time of --until is before that of --since");
        return false;
    }
    return true;
}

// ---- reading

static void run(struct consumer *c, void (*operation)(struct kreader *r, struct ktask *t))
{
    struct ktask t;
    operation(&c->reader, kshell_task(c->k, &t));
    int code = kshell_wait(c->k, &t);
    c->code = c->code ? c->code : code;
    ktask_fini(&t);
}

int kcmd_consume(struct kshell *k)
{
    struct consumer c = {.k = k,
                         .count_max = INT64_MAX,
                         .reader = {.mem = &k->mem,
                                    .topic = slice_str(k->args.arg[0]),
                                    .on_record = on_record,
                                    .on_jump = on_jump,
                                    .owner = &c}};
    if (!read_format(k, &c.format) || !read_range(k, &c.reader) ||
        !kshell_number(k, "count", 1, INT64_MAX, &c.count_max)) {
        return CLI_USAGE;
    }
    run(&c, kreader_open);
    c.is_open = true;
    while (c.code == CLI_OK && c.printed < c.count_max && !kreader_is_at_end(&c.reader)) {
        run(&c, kreader_poll);
    }
    if (c.code == CLI_OK && c.printed == 0 && k->out.err_terminal) {
        out_note(&k->out, "there are no such records; --follow waits for new ones");
    }
    buf_fini(&c.text);
    return c.code;
}

// SPDX-License-Identifier: Apache-2.0
//
// A log checks no batch, and has its index in memory. Where a broker would begin a new segment, it
// starts the writeback of the old one. Retention punches a hole into the file.
#define _GNU_SOURCE
#include "topic.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/slice_text.h"
#include "broker/wire/batch.h"
#include "fatal.h"

// Above this, sendfile() costs less than the copies.
enum { TAIL_BYTES_MAX = 8 << 10 };

static int64_t setting(const struct create_topics_request_topic *r, const char *name)
{
    int64_t value = 0;
    for (int32_t i = 0; i < r->configs_n; i++) {
        if (slice_eq_str(r->configs[i].name, name) &&
            !slice_number(r->configs[i].value, INT32_MAX, &value)) {
            fatal("%s needs a number", name);
        }
    }
    return value;
}

static int create_file(const char *dir, struct slice topic, int32_t partition)
{
    char folder[PATH_MAX], path[2 * PATH_MAX];
    snprintf(folder, sizeof(folder), "%s/%.*s-%d", dir, (int)topic.n, topic.p, partition);
    snprintf(path, sizeof(path), "%s/0.log", folder);
    fatal_if_negative(mkdir(folder, 0700), folder);
    return fatal_if_negative(open(path, O_RDWR | O_CREAT, 0600), path);
}

void topic_create(struct topics *all, const char *dir, const struct create_topics_request_topic *r)
{
    if (all->n == TOPICS_MAX || memchr(r->name.p, '/', r->name.n)) {
        fatal("there can be %d topics, without a slash in their names", TOPICS_MAX);
    }
    struct topic *t = &all->v[all->n];
    *t = (struct topic){.partitions = r->assignments_n,
                        .flush_messages = setting(r, "flush.messages"),
                        .segment_bytes = setting(r, "segment.bytes"),
                        .retention_bytes = setting(r, "retention.bytes"),
                        .logs = mem_zalloc((size_t)r->assignments_n * sizeof(*t->logs))};
    buf_put_slice(&t->name, r->name);
    for (int32_t p = 0; p < t->partitions; p++) {
        t->logs[p] = (struct topic_log){.topic = t, .file = create_file(dir, r->name, p)};
    }
    all->n++;
}

const struct topic *topic_find(const struct topics *all, struct slice name)
{
    for (int i = 0; i < all->n; i++) {
        if (slice_eq(buf_slice(&all->v[i].name), name)) {
            return &all->v[i];
        }
    }
    fatal("there is no topic %.*s", (int)name.n, name.p);
}

struct topic_log *topic_log(const struct topic *t, int32_t partition)
{
    if (partition < 0 || partition >= t->partitions) {
        fatal("there is no partition %d", partition);
    }
    return &t->logs[partition];
}

// ---- writing

int64_t topic_accept(const struct topic *t, int32_t partition, struct slice batch,
                     struct buf *round)
{
    struct topic_log *log = topic_log(t, partition);
    struct topic_mark mark = log->end;
    struct kbatch head;
    if (!batch.p || kbatch_peek(batch, &head)) {
        fatal("a batch is malformed");
    }
    kbatch_assign_offset((uint8_t *)batch.p, mark.offset, 0);
    mem_grow((void **)&log->batches, &log->batches_cap, log->batches_n + 1, sizeof(mark));
    log->batches[log->batches_n++] = mark;
    log->end = (struct topic_mark){mark.offset + head.count, mark.position + (int64_t)batch.n};
    if (log->tail.n + batch.n <= TAIL_BYTES_MAX) {
        buf_put_slice(&log->tail, batch);
    } else {
        buf_clear(&log->tail);
    }
    kout_str(round, buf_slice(&t->name));
    buf_put_i32(round, partition);
    kout_bytes(round, batch);
    return mark.offset;
}

static struct topic_log *take_batch(const struct topics *all, struct kin *in, struct slice *batch)
{
    const struct topic *t = topic_find(all, kin_str(in));
    struct topic_log *log = topic_log(t, kin_i32(in));
    *batch = kin_bytes(in);
    return log;
}

static void start_writeback(const struct topic_log *log)
{
    fatal_if_negative(sync_file_range(log->file, 0, 0, SYNC_FILE_RANGE_WRITE), "sync_file_range");
}

// `before` is what the log had before its last write.
static void retain(const struct topic_log *log, int64_t before)
{
    int64_t segment = log->topic->segment_bytes, kept = log->topic->retention_bytes;
    if (log->written / segment > before / segment) {
        start_writeback(log);
    }
    int64_t start = (log->written - kept) / segment * segment;
    if (kept && start > 0 && start > before - kept) {
        int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
        fatal_if_negative(fallocate(log->file, mode, 0, start), "fallocate");
    }
}

// The disk gets the pages of all logs before the first wait.
static void sync_logs(const struct topics *all, struct slice round)
{
    struct slice batch;
    for (struct kin in = kin_of(round); kin_left(&in);) {
        struct topic_log *log = take_batch(all, &in, &batch);
        if (log->topic->flush_messages && !log->needs_sync) {
            log->needs_sync = true;
            start_writeback(log);
        }
    }
    for (struct kin in = kin_of(round); kin_left(&in);) {
        struct topic_log *log = take_batch(all, &in, &batch);
        if (log->needs_sync) {
            log->needs_sync = false;
            fatal_if_negative(fdatasync(log->file), "fdatasync");
        }
    }
}

void topic_write(const struct topics *all, struct slice round)
{
    bool syncs = false;
    for (struct kin in = kin_of(round); kin_left(&in);) {
        struct slice batch;
        struct topic_log *log = take_batch(all, &in, &batch);
        int64_t before = log->written;
        if (pwrite(log->file, batch.p, batch.n, before) != (ssize_t)batch.n) {
            fatal("a log cannot be written");
        }
        log->written += (int64_t)batch.n;
        syncs |= log->topic->flush_messages > 0;
        if (log->topic->segment_bytes) {
            retain(log, before);
        }
    }
    if (syncs) {
        sync_logs(all, round);
    }
}

// ---- reading

static int64_t position_of(const struct topic_log *log, int64_t offset)
{
    if (offset >= log->end.offset) {
        return log->end.position;
    }
    size_t low = 0, high = log->batches_n - 1;
    while (log->batches[high].offset > offset) {
        size_t middle = (low + high + 1) / 2;
        if (log->batches[middle].offset > offset) {
            high = middle - 1;
        } else {
            low = middle;
        }
    }
    return log->batches[high].position;
}

int64_t topic_read(struct topic_log *log, int64_t offset, int64_t bytes_max, struct outbox *out)
{
    int64_t at = position_of(log, offset), rest = log->end.position - at;
    int64_t n = rest < bytes_max ? rest : bytes_max;
    buf_put_i32(&out->bytes, (int32_t)n);
    if (n && (size_t)rest <= log->tail.n) {
        buf_put(&out->bytes, log->tail.p + log->tail.n - rest, (size_t)n);
    } else if (n) {
        outbox_put_file(out, log->file, at, at + n);
    }
    buf_clear(&log->tail);
    return n;
}

// SPDX-License-Identifier: Apache-2.0
//
// The segments in the store, and the checks of tiers.h for them.
#include <inttypes.h>

#include "broker/replication/replica/replica.h"
#include "broker/server/parts.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/log/log.h"
#include "broker/storage/tier/manifest.h"
#include "sim/broker/user.h"
#include "sim/store.h"

void copies_fini(struct tiers *t)
{
    for (size_t i = 0; i < t->copies_n; i++) {
        mem_free(t->copies[i].name);
    }
    mem_free(t->copies);
    for (size_t i = 0; i < t->stored_n; i++) {
        mem_free(t->stored[i].name);
    }
    mem_free(t->stored);
    backups_fini(t);
}

struct partition *copies_partition(const struct cluster *c, const uint8_t topic_id[KTIER_ID],
                                   int32_t index)
{
    struct topic *t = c->truth.topics;
    while (t && memcmp(t->id, topic_id, KTIER_ID) != 0) {
        t = t->older;
    }
    return t && index < PARTITIONS_MAX ? &t->partitions[index] : NULL;
}

static struct partition *partition_of(const struct cluster *c, const struct ktier_partition *of)
{
    return copies_partition(c, of->topic_id, of->index);
}

static struct copy *copy_of(const struct tiers *t, const uint8_t id[KTIER_ID])
{
    for (size_t i = t->copies_n; i-- > 0;) {
        if (memcmp(t->copies[i].id, id, KTIER_ID) == 0) {
            return &t->copies[i];
        }
    }
    return NULL;
}

// ---- objects

// False: the object belongs to no segment.
static bool parse_name(const struct s3_object *o, struct ktier_record *r, struct slice *suffix)
{
    must(slice_has_prefix(slice_str(o->name), SLICE_LIT(TIERS_PREFIX)));
    return ktier_name_parse(slice_str(o->name + strlen(TIERS_PREFIX)), r, suffix);
}

// The plain log of a segment. Null: an object is missing or unusable.
static struct slice log_of(const struct s3 *s3, const char *name, struct arena *mem)
{
    const struct s3_object *manifest = s3_get(s3, arena_fmt(mem, "%s" KTIER_MANIFEST, name));
    const struct s3_object *log = s3_get(s3, arena_fmt(mem, "%s" KTIER_LOG, name));
    struct ktier_manifest m;
    const char *why;
    if (!manifest || !log || !s3_get(s3, arena_fmt(mem, "%s" KTIER_INDEXES, name)) ||
        ktier_manifest_parse(buf_slice(&manifest->bytes), mem, &m, &why)) {
        return SLICE_NULL;
    }
    struct buf plain = {0};
    enum err e = ERR_OK;
    for (size_t i = 0, at = 0; m.chunk_ends && i < m.chunks_n && !e; at = m.chunk_ends[i++]) {
        e = m.chunk_ends[i] > log->bytes.n
                ? ERR_CORRUPT
                : plog_unpack(KBATCH_ZSTD, slice_of(log->bytes.p + at, m.chunk_ends[i] - at),
                              &plain);
    }
    struct slice bytes = arena_copy(mem, buf_slice(m.chunk_ends ? &plain : &log->bytes));
    buf_fini(&plain);
    return e || bytes.n != (size_t)m.segment.size ? SLICE_NULL : bytes;
}

void copies_walk(void *cluster, struct ledger_partition p, ledger_segment_fn *each, void *ctx)
{
    const struct cluster *c = cluster;
    struct arena mem = {0};
    const struct s3 *s3 = c->tiers.store ? &c->tiers.store->s3 : NULL;
    for (size_t i = 0; s3 && i < s3->n; i++) {
        struct ktier_record r = {0};
        struct slice suffix;
        const char *name = s3->v[i].name;
        if (strstr(name, p.topic) && strstr(name, KTIER_MANIFEST) &&
            parse_name(&s3->v[i], &r, &suffix) && r.of.index == p.index &&
            memcmp(r.of.topic_id, p.topic_id, KTIER_ID) == 0) {
            each(ctx, log_of(s3, ktier_segment_name(&mem, TIERS_PREFIX, &r), &mem));
        }
    }
    arena_fini(&mem);
}

// Compaction and a mirror leave gaps.
static int64_t skip_absent(const struct partition *p, int64_t at, int64_t to)
{
    while (at < to && at < p->end && (p->topic->is_compacted || p->entries[at].base < 0)) {
        at++;
    }
    return at;
}

// Records below the start may be those of a follower that its leader could not compare any more.
bool copies_are_committed(const struct partition *p, struct slice log, int64_t start, int64_t end)
{
    int64_t next = start;
    bool is_compacted = p->topic->is_compacted;
    for (struct kbatch b; kbatch_next(&log, &b) == ERR_OK; next = kbatch_last_offset(&b) + 1) {
        next = skip_absent(p, next, b.base_offset);
        const struct entry e = next < p->end ? p->entries[next] : (struct entry){.base = -1};
        bool is_committed = e.base == b.base_offset && (e.crc == b.crc || is_compacted) &&
                            e.leader_epoch == b.leader_epoch && kbatch_crc_is_valid(&b);
        if (!is_committed && kbatch_last_offset(&b) >= p->start) {
            return false;
        }
    }
    return skip_absent(p, next, end) == end && !log.n;
}

// ---- the list of segments

int64_t copies_end(const struct tiers *t, const struct partition *p, int64_t from)
{
    for (int64_t before = -1; before != from;) {
        before = from;
        for (const struct copy *x = t->copies; x && x < t->copies + t->copies_n; x++) {
            from = x->of == p && x->is_whole && x->start <= from && x->end > from ? x->end : from;
        }
    }
    return from;
}

static void lose_copy(struct cluster *c, struct copy *x)
{
    bool counted = x->is_whole;
    x->is_whole = false;
    if (counted && tiers_follow_truth(c, x->of)) {
        gaps_check_all(c, x->of);
    }
}

static struct copy *add_copy(struct cluster *c, const struct ktier_record *r, struct arena *mem)
{
    struct tiers *t = &c->tiers;
    mem_grow((void **)&t->copies, &t->copies_cap, t->copies_n + 1, sizeof(*t->copies));
    struct copy *x = &t->copies[t->copies_n++];
    *x = (struct copy){.of = partition_of(c, &r->of),
                       .name = mem_strdup(ktier_segment_name(mem, TIERS_PREFIX, r)),
                       .start = r->start,
                       .end = r->last + 1,
                       .leader_epoch = r->leader_epoch,
                       .state = -1};
    memcpy(x->id, r->id, KTIER_ID);
    return x;
}

static void take_state(struct cluster *c, struct copy *x, const struct ktier_record *r,
                       struct arena *mem)
{
    static const char *const states[] = {"copying", "copied", "deleting", "deleted"};
    report_line(&c->w->report, "%s: %" PRId64 " to %" PRId64 " is %s, says broker %d in epoch %d",
                x->of->name, x->start, x->end, states[r->state], r->broker, r->leader_epoch);
    x->state = r->state;
    if (r->state >= KTIER_DELETING) {
        x->doomed_ns = x->doomed_ns ? x->doomed_ns : c->w->now_ns;
        lose_copy(c, x);
    } else if (r->state == KTIER_COPIED && !x->of->topic->deleted) {
        struct slice log = log_of(&c->tiers.store->s3, x->name, mem);
        x->is_whole = log.p && copies_are_committed(x->of, log, x->start, x->end);
        c->w->fig.copies++;
        if (!x->is_whole) {
            report_fail(&c->w->report, "%s is recorded as copied, but %s", x->name,
                        log.p ? "has other batches than the committed ones" : "is not whole");
        }
    }
}

static void take_record(struct cluster *c, const struct ktier_record *r, struct arena *mem)
{
    struct partition *p = partition_of(c, &r->of);
    must(p);
    if (!tiers_follow_truth(c, p)) {
        return;
    }
    if (r->type == KTIER_REMOVAL) {
        if (!p->topic->deleted) {
            report_fail(&c->w->report, "%s is recorded as deleted, but it exists", p->name);
        }
        p->removed_ns = p->removed_ns ? p->removed_ns : c->w->now_ns;
        return;
    }
    if (r->log_start > p->trimmed && !p->topic->deleted) {
        report_fail(&c->w->report, "the start %" PRId64 " of %s is recorded, but no replica has it",
                    r->log_start, p->name);
    }
    p->recorded_start = r->log_start > p->recorded_start ? r->log_start : p->recorded_start;
    struct copy *x = copy_of(&c->tiers, r->id);
    x = !x && r->type == KTIER_SEGMENT ? add_copy(c, r, mem) : x;
    bool is_deposed = r->leader_epoch < p->recorded_epoch;
    p->recorded_epoch = is_deposed ? p->recorded_epoch : r->leader_epoch;
    if (x && r->state > x->state && !(is_deposed && r->state >= KTIER_DELETING && !x->doomed_ns)) {
        take_state(c, x, r, mem);
    }
}

void copies_on_batch(struct cluster *c, const struct kbatch *b)
{
    struct arena mem = {0};
    struct kin in = kin_of(b->records);
    for (int32_t i = 0; i < b->count; i++) {
        struct krecord from;
        struct ktier_record r;
        krecord_next(&in, &from);
        must(in.err == ERR_OK);
        must(ktier_record_decode(&from, &mem, &r) == ERR_OK);
        if (memcmp(r.of.topic_id, kmarks_partition.topic_id, KTIER_ID) != 0) {
            take_record(c, &r, &mem);
        }
    }
    arena_fini(&mem);
}

// ---- the store

static struct copy *copy_with(const struct cluster *c, const struct s3_object *o)
{
    struct ktier_record r = {0};
    struct slice suffix;
    return parse_name(o, &r, &suffix) ? copy_of(&c->tiers, r.id) : NULL;
}

int64_t copies_stored_end(const struct cluster *c, const uint8_t topic_id[KTIER_ID], int32_t index,
                          int64_t from)
{
    const struct tiers *t = &c->tiers;
    for (int64_t before = -1; before != from;) {
        before = from;
        for (const struct stored *x = t->stored; x && x < t->stored + t->stored_n; x++) {
            if (x->index == index && x->start <= from && x->end > from &&
                memcmp(x->topic_id, topic_id, KTIER_ID) == 0) {
                from = x->end;
            }
        }
    }
    return from;
}

// Adds the segment of this object if it is complete, or removes it.
static void note_stored(struct cluster *c, const struct s3_object *o, bool is_deleted)
{
    struct tiers *t = &c->tiers;
    struct arena mem = {0};
    struct ktier_record r = {0};
    struct ktier_manifest m;
    struct slice suffix;
    const char *why;
    if (!parse_name(o, &r, &suffix)) {
        return;
    }
    const char *name = ktier_segment_name(&mem, TIERS_PREFIX, &r);
    size_t i = 0;
    while (i < t->stored_n && strcmp(t->stored[i].name, name) != 0) {
        i++;
    }
    if (is_deleted && i < t->stored_n) {
        mem_free(t->stored[i].name);
        t->stored[i] = t->stored[--t->stored_n];
        backups_on_lost_segment(c, &r.of);
    } else if (!is_deleted && i == t->stored_n && log_of(&t->store->s3, name, &mem).p) {
        const struct s3_object *text =
            s3_get(&t->store->s3, arena_fmt(&mem, "%s" KTIER_MANIFEST, name));
        must(ktier_manifest_parse(buf_slice(&text->bytes), &mem, &m, &why) == ERR_OK);
        mem_grow((void **)&t->stored, &t->stored_cap, ++t->stored_n, sizeof(*t->stored));
        t->stored[i] =
            (struct stored){mem_strdup(name), {0}, r.of.index, r.start, m.segment.last + 1};
        memcpy(t->stored[i].topic_id, r.of.topic_id, KTIER_ID);
    }
    arena_fini(&mem);
}

static void on_put(void *owner, struct s3_object *o)
{
    struct cluster *c = owner;
    o->note = c->w->now_ns;
    if (c->w->opt.plant == PLANT_SHORT_OBJECT && strstr(o->name, KTIER_LOG)) {
        o->bytes.n--;
    }
    note_stored(c, o, false);
    backups_on_put(c, o);
}

static void on_delete(void *owner, const struct s3_object *o)
{
    struct cluster *c = owner;
    struct copy *x = copy_with(c, o);
    if (x) {
        lose_copy(c, x);
    }
    if (x && !x->doomed_ns && !x->of->topic->deleted && tiers_follow_truth(c, x->of)) {
        report_fail(&c->w->report, "%s is deleted, but no present leader has recorded that",
                    o->name);
    }
    note_stored(c, o, true);
    backups_on_delete(c, o);
}

void copies_init(struct cluster *c)
{
    struct s3 *s3 = &c->tiers.store->s3;
    s3->owner = c;
    s3->on_put = on_put;
    s3->on_delete = on_delete;
    s3->ignores_deletions = c->w->opt.plant == PLANT_KEPT_OBJECT;
}

// ---- at rest

// An unfinished copy stays until others have its offsets. A write that arrives after the deletion
// has begun may come from a broker that is dead by now.
static bool may_stay(const struct cluster *c, const struct s3_object *o)
{
    struct ktier_record r = {0};
    struct slice suffix;
    if (!parse_name(o, &r, &suffix)) {
        return slice_has_prefix(slice_str(o->name), SLICE_LIT(TIERS_PREFIX ".reeve/")) &&
               backups_may_keep(c, o);
    }
    const struct copy *x = copy_of(&c->tiers, r.id);
    const struct partition *p = partition_of(c, &r.of);
    if (!x || !tiers_follow_truth(c, p)) {
        return !tiers_follow_truth(c, p);
    }
    if (backups_hold(c, p, x->end)) {
        return true;
    }
    if (x->doomed_ns && o->note >= x->doomed_ns) {
        return excuse(c->w, EXCUSE_LATE_OBJECT);
    }
    const struct kreplica *leader = p->leader >= 0 ? p->replicas[p->leader].open : NULL;
    if (p->topic->deleted) {
        return tiers_excuse_leftover(c, p, o);
    }
    int64_t start = leader ? leader->core.log.start : 0;
    bool is_unfinished = x->state == KTIER_COPYING &&
                         copies_end(&c->tiers, p, x->start > start ? x->start : start) < x->end;
    return !x->doomed_ns && (is_unfinished || (x->is_whole && x->end > start));
}

bool copies_are_at_rest(const struct cluster *c, struct buf *why)
{
    const struct s3 *s3 = &c->tiers.store->s3;
    for (size_t i = 0; i < s3->n; i++) {
        if (!may_stay(c, &s3->v[i])) {
            buf_fmt(why, "the store still has %s", s3->v[i].name);
            return false;
        }
    }
    return true;
}

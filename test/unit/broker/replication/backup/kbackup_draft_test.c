// SPDX-License-Identifier: Apache-2.0
//
// The drafts of a backup, on a model of a log in which each offset is a record with a key.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/replication/backup/draft.h"

enum { OFFSETS = 4000, KEYS = 12, PIECE_OFFSETS = 16, TOMBSTONE_MS = 1000, PIECES = 200000 };

struct rig {
    struct {
        int key;
        bool is_tombstone, is_there;
        int64_t horizon_ms; // the first compaction sets it
    } records[OFFSETS];
    uint32_t record_bytes;
    struct plog_epochs epochs;
    struct kbackup_log log;
    struct kbackup_saved saved;
    uint16_t contents[PIECES]; // by nonce: a bit for each offset up to the piece's first end
    int64_t firsts[PIECES];    // the offset of bit 0
    uint64_t nonces;
    int64_t copied; // offsets so far
    struct rng rng;
    bool is_busy; // the log changes between the pieces of a draft
};

static void lead(struct rig *r, int32_t epoch)
{
    r->log.leader_epoch = epoch;
    plog_epochs_assign(&r->epochs, epoch, r->log.end);
}

static int begin(void **state)
{
    struct rig *r = *state = mem_zalloc(sizeof(*r));
    r->record_bytes = 1000;
    r->log = (struct kbackup_log){.epochs = &r->epochs, .segments = 1, .tombstone_ms = -1};
    kbackup_saved_set(&r->saved, &(struct kbackup_state){0});
    lead(r, 0);
    return 0;
}

static int end(void **state)
{
    struct rig *r = *state;
    plog_epochs_fini(&r->epochs);
    kbackup_state_fini(&r->saved.state);
    mem_free(r);
    return 0;
}

static void append(struct rig *r, int n)
{
    for (; n > 0 && r->log.end < OFFSETS; n--) {
        r->records[r->log.end].key = (int)rng_below(&r->rng, 1 + rng_below(&r->rng, KEYS));
        r->records[r->log.end].is_tombstone = rng_chance(&r->rng, 1, 3);
        r->records[r->log.end].is_there = true;
        r->records[r->log.end].horizon_ms = 0;
        r->log.high_watermark = ++r->log.end;
        r->log.bytes += r->record_bytes;
    }
}

static void compact(struct rig *r)
{
    bool is_seen[KEYS] = {0};
    r->log.active_base = r->log.end;
    for (int64_t i = r->log.end; i-- > 0;) {
        int64_t *horizon_ms = &r->records[i].horizon_ms;
        *horizon_ms = *horizon_ms ? *horizon_ms : r->log.now_ms + TOMBSTONE_MS;
        bool has_expired = r->records[i].is_tombstone && *horizon_ms <= r->log.now_ms;
        if (r->records[i].is_there && (is_seen[r->records[i].key] || has_expired)) {
            r->records[i].is_there = false;
            r->log.bytes -= r->record_bytes;
        }
        is_seen[r->records[i].key] = true;
    }
}

static struct kbackup_piece copy(struct rig *r, struct kbackup_want want)
{
    assert_true(r->log.floor <= want.from && want.from < want.to && want.to <= r->log.end);
    struct kbackup_piece p = {.start = want.start, .epoch = r->log.leader_epoch};
    p.nonce = r->nonces++;
    assert_true(p.nonce < PIECES);
    r->firsts[p.nonce] = -1;
    for (p.end = want.from; p.end < want.to; p.end++) {
        if (p.size && p.end == r->firsts[p.nonce] + PIECE_OFFSETS) {
            break;
        }
        p.is_sparse |= !r->records[p.end].is_there;
        if (r->records[p.end].is_there) {
            r->firsts[p.nonce] = p.size ? r->firsts[p.nonce] : p.end;
            r->contents[p.nonce] |= (uint16_t)(1 << (p.end - r->firsts[p.nonce]));
            p.size += r->record_bytes;
            r->copied++;
        }
    }
    return p;
}

// The state takes the way through its bytes, so the decoder checks its invariants.
static void save(struct rig *r)
{
    struct kbackup_draft d;
    struct kbackup_want want;
    struct buf bytes = {0};
    kbackup_draft_begin(&d, &r->saved, &r->log);
    while (kbackup_draft_next(&d, &r->saved, &r->log, &want)) {
        if (r->is_busy && rng_chance(&r->rng, 1, 4)) {
            append(r, 3);
            compact(r);
        }
        struct kbackup_piece p = copy(r, want);
        kbackup_draft_add(&d, &r->saved, &r->log, &p);
    }
    kbackup_state_encode(&d.state, &bytes);
    kbackup_state_fini(&d.state);
    assert_int_equal(kbackup_state_decode(buf_slice(&bytes), &d.state), ERR_OK);
    kbackup_saved_set_draft(&r->saved, &d);
    buf_fini(&bytes);
}

static void catch_up(struct rig *r)
{
    for (int rounds = 0; kbackup_is_stale(&r->saved, &r->log); rounds++) {
        assert_true(rounds < 100);
        save(r);
    }
}

// Each key of the backup has the value that it had at the backup's end.
static void check_values(const struct rig *r)
{
    int64_t wanted[KEYS] = {0}, found[KEYS] = {0};
    const struct kbackup_state *s = &r->saved.state;
    for (int64_t i = 0; i < s->end; i++) {
        wanted[r->records[i].key] = r->records[i].is_tombstone ? 0 : i + 1;
    }
    for (size_t k = 0; k < s->pieces.n; k++) {
        uint64_t nonce = s->pieces.v[k].nonce;
        for (int bit = 0; bit < PIECE_OFFSETS; bit++) {
            int64_t i = r->firsts[nonce] + bit;
            if (r->contents[nonce] >> bit & 1) {
                found[r->records[i].key] = r->records[i].is_tombstone ? 0 : i + 1;
            }
        }
    }
    assert_memory_equal(found, wanted, sizeof(found));
}

static void an_idle_log_needs_one_state(void **state)
{
    struct rig *r = *state;
    catch_up(r);
    append(r, 40);
    r->log.high_watermark = 30;
    catch_up(r);
    assert_true(r->saved.state.writes == 2 && r->saved.state.end == 30 && r->copied == 30);
}

static void small_pieces_are_merged(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < PIECE_OFFSETS; i++) {
        append(r, 1);
        catch_up(r);
        check_values(r);
        assert_true(r->saved.state.pieces.n <= 4);
    }
    assert_true(r->copied <= 4 * PIECE_OFFSETS);
}

static void pieces_go_when_segments_have_their_records(void **state)
{
    struct rig *r = *state;
    const struct kbackup_state *s = &r->saved.state;
    append(r, 40);
    catch_up(r);
    r->log.floor = 20;
    catch_up(r);
    assert_true(s->start == 0 && s->pieces.v[0].start == 16 && r->copied == 40);
    append(r, 60);
    r->log.floor = 100;
    catch_up(r);
    assert_true(s->start == 0 && s->end == 100 && !s->pieces.n && r->copied == 40);
    r->log.floor = 90; // the segment is of a lost history
    catch_up(r);
    assert_true(s->pieces.v[0].start == 90 && r->copied == 50);
}

// Meanwhile none, half or all of the records have gone into tiered segments.
static void a_backup_that_was_switched_off_returns_without_a_new_record(void **state)
{
    struct rig *r = *state;
    const struct kbackup_state *s = &r->saved.state;
    append(r, 40);
    for (int64_t floor = 0; floor <= 40; floor += 20) {
        r->log.start = r->log.floor = 40;
        catch_up(r);
        assert_true(s->start == 40 && !s->pieces.n);
        r->log.start = 0;
        r->log.floor = floor;
        catch_up(r);
        assert_true(s->start == 0 && s->end == 40);
        assert_int_equal(s->pieces.n ? s->pieces.v[0].start : s->end, floor);
    }
}

static void a_log_without_batches_needs_one_state(void **state)
{
    struct rig *r = *state;
    r->log.high_watermark = r->log.end = 40;
    catch_up(r);
    assert_true(r->saved.state.writes == 1 && r->saved.state.start == 40);
}

static void a_new_leader_keeps_what_its_log_has(void **state)
{
    struct rig *r = *state;
    append(r, 40);
    catch_up(r);
    r->log.active_base = 40;
    lead(r, 1);
    r->log.high_watermark = 10; // it has not heard from its followers yet
    catch_up(r);
    assert_true(r->saved.state.leader_epoch == 1 && r->saved.state.end == 40 && r->copied == 40);

    r->log.end = 20; // an unclean election
    lead(r, 2);
    append(r, 30);
    catch_up(r);
    assert_true(r->saved.state.pieces.v[0].epoch == 0 && r->saved.state.pieces.v[1].epoch == 2);
    assert_int_equal(r->copied, 40 + 50 - PIECE_OFFSETS);
}

static void a_lost_piece_is_copied_again(void **state)
{
    struct rig *r = *state;
    append(r, 40);
    catch_up(r);
    r->saved.sound_end = 32;
    catch_up(r);
    assert_true(r->saved.state.pieces.v[2].nonce == 3 && r->copied == 48);
}

static void a_damaged_log_replaces_no_piece(void **state)
{
    struct rig *r = *state;
    append(r, 400);
    catch_up(r);
    r->log.bytes = 0;
    r->log.is_damaged = true;
    append(r, 1);
    catch_up(r);
    assert_int_equal(r->copied, 401);
}

// Records of 8 MB make a rewrite take several states.
static void compaction_revives_no_key_and_bounds_the_backup(void **state)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        end(state);
        begin(state);
        struct rig *r = *state;
        r->rng.state = seed;
        r->record_bytes = seed % 2 ? 8 << 20 : 4000;
        r->log.tombstone_ms = TOMBSTONE_MS;
        while (r->log.end < OFFSETS) {
            for (uint64_t n = rng_below(&r->rng, 4); n > 0; n--) {
                append(r, (int)rng_below(&r->rng, 40));
                r->log.now_ms += rng_chance(&r->rng, 1, 8) ? 2 * TOMBSTONE_MS : 100;
                if (rng_chance(&r->rng, 1, 3)) {
                    compact(r);
                }
            }
            r->is_busy = seed % 4 >= 2;
            save(r);
            check_values(r);
        }
        r->is_busy = false;
        compact(r);
        catch_up(r);
        check_values(r);
        assert_true(r->saved.bytes <= 2 * r->log.bytes + (64 << 10));
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(an_idle_log_needs_one_state),
        TEST(small_pieces_are_merged),
        TEST(pieces_go_when_segments_have_their_records),
        TEST(a_backup_that_was_switched_off_returns_without_a_new_record),
        TEST(a_log_without_batches_needs_one_state),
        TEST(a_new_leader_keeps_what_its_log_has),
        TEST(a_lost_piece_is_copied_again),
        TEST(a_damaged_log_replaces_no_piece),
        TEST(compaction_revives_no_key_and_bounds_the_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

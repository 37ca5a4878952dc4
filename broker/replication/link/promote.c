// SPDX-License-Identifier: Apache-2.0
//
// The checks before mirrors end. A promotion needs a source without open transactions, whose ends
// are the same before and after these steps: a pause, the wait for the mirrors, and a last copy of
// the groups' offsets and the ACLs. A client's rights do not suffice to stop the source's
// producers. A failover needs nothing, and only its dry run looks at the source.
#include "broker/replication/link/alter.h"
#include "broker/replication/link/survey.h"
#include "broker/replication/link_rules/review.h"

enum {
    POLL_MS = 100,
    CATCH_UP_MS = 10000,
    HURRY_MS = 1500 // for each request of a failover
};

struct ending {
    struct klink_survey *survey;
    struct kcall *ends, *stable, *again, *ours;
    struct ktask poll;
    struct mono began;
    struct klink_job *groups, *acls;
};

// The first partition in which two responses differ.
struct difference {
    struct slice topic; // null: there is none
    int32_t partition;
    long long a, b;
};

static struct difference compare(struct kalteration *x, const struct kcall *a,
                                 const struct kcall *b)
{
    const struct list_offsets_request *all = &((struct ending *)x->state)->survey->partitions.own;
    struct ktask *t = &x->job.task;
    for (int32_t i = 0; i < all->topics_n; i++) {
        for (int32_t k = 0; k < all->topics[i].partitions_n && !t->failure.code; k++) {
            struct difference d = {all->topics[i].name, k, klink_offset_in(t, a, i, k),
                                   klink_offset_in(t, b, i, k)};
            if (d.a != d.b) {
                return d;
            }
        }
    }
    return (struct difference){0};
}

static struct kcall *ask_source(struct kalteration *x, bool is_committed)
{
    struct ktask *t = &x->job.task;
    struct ending *p = x->state;
    struct list_offsets_request *q =
        klink_partitions_at(&p->survey->partitions.at_source, t, PLOG_LATEST);
    q->isolation_level = (int8_t)is_committed;
    return ktask_send_to_leaders(klink_at_source(&x->job, t), KAPI_list_offsets, q);
}

static void ask_mirrors(struct kalteration *x)
{
    struct ending *p = x->state;
    ktask_fini(&p->poll);
    ktask_init_child(&p->poll, &x->job.task);
    p->ours = ktask_send_to_leaders(
        &p->poll, KAPI_list_offsets,
        klink_partitions_at(&p->survey->partitions.own, &p->poll, PLOG_LATEST));
}

static void copy_the_rest(struct kalteration *x)
{
    struct ending *p = x->state;
    p->groups = klink_copy_groups(&x->job, KLINK_GROUPS_LAST);
    p->acls = klink_conf_of(&x->job).copies_acls ? klink_copy_acls(&x->job, true) : NULL;
}

static void check_part(struct kalteration *x, const struct klink_job *part, const char *what)
{
    if (part && (part->task.failure.code || part->lacks_some)) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_UNKNOWN, slice_str(what)),
                   "not all %s have been copied%s%s", what, part->task.failure.code ? ": " : "",
                   part->task.failure.code ? part->task.failure.text : "");
    }
}

static void check_the_rest(struct kalteration *x)
{
    struct ending *p = x->state;
    check_part(x, p->groups, "offsets of groups");
    check_part(x, p->acls, "ACLs");
}

// A link whose mirrors have all ended must not make new ones when its source returns.
static void end_mirrors(struct kalteration *x)
{
    struct kcluster_setting pause = {SLICE_LIT(KLINK_PAUSED), SLICE_LIT("true")};
    for (int32_t i = 0; i < x->topics_n; i++) {
        if (klink_mirror(&x->job, x->topics[i]).state == KMIRROR_REWINDING) {
            kalteration_obstruct(
                x, "%.*s is still being cut back for the reversal; try again in a moment",
                SLICE_ARG(x->topics[i]));
        }
    }
    kalteration_aim_at_named(x, &(struct klink_goal){.aim = KLINK_AIM_END});
    kalteration_commit(x, (struct kconfig){&pause, !x->q->only_n});
}

// ---- the promotion

static void check_stillness(struct kalteration *x)
{
    struct ending *p = x->state;
    struct difference d = compare(x, p->ends, p->again);
    if (d.topic.p) {
        kalteration_obstruct(x,
                             "producers still write to %.*s-%d at the source, whose end has moved "
                             "from %lld to %lld; stop them first",
                             SLICE_ARG(d.topic), d.partition, d.a, d.b);
    }
}

static bool has_open_mirrors(const struct kalteration *x)
{
    bool has = false;
    for (int32_t i = 0; i < x->topics_n; i++) {
        enum kmirror_state state = klink_mirror(&x->job, x->topics[i]).state;
        has |= state != KMIRROR_ENDING && state != KMIRROR_ENDED;
    }
    return has;
}

// Returns how many of the mirrors copy. The survey judges those whose source is gone or excluded.
static int32_t check_states(struct kalteration *x)
{
    int32_t n = 0;
    for (int32_t i = 0; i < x->topics_n; i++) {
        struct kmirror m = klink_mirror(&x->job, x->topics[i]);
        enum kmirror_state state = m.state;
        n += state == KMIRROR_COPYING;
        if (state != KMIRROR_COPYING && state != KMIRROR_ENDING && state != KMIRROR_ENDED &&
            !klink_is_orphan(state, m.why)) {
            kalteration_obstruct(
                x, "the mirror %.*s is %s; `reeve kafka link failover` makes it writable as it is",
                SLICE_ARG(x->topics[i]), kmirror_state_name(state));
        }
    }
    return n;
}

// A mirror that was made or has got partitions meanwhile was not compared.
static void check_coverage(struct kalteration *x)
{
    const struct list_offsets_request *all = &((struct ending *)x->state)->survey->partitions.own;
    x->topics_n = 0;
    if (kalteration_choose(x) && check_states(x) != all->topics_n) {
        kalteration_obstruct(x, "the mirrors have changed during the check; repeat the command");
    }
}

static void on_last_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    check_coverage(x);
    check_stillness(x);
    end_mirrors(x);
}

static void on_copied(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    check_the_rest(x);
    ((struct ending *)x->state)->again = ask_source(x, false);
    ktask_then(t, on_last_ends);
}

static void poll_mirrors(struct ktask *t);

static void on_our_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct ending *p = x->state;
    struct difference d = compare(x, p->ends, p->ours);
    if (d.topic.p && !x->obstacle &&
        mono_diff_ms(x->job.keeper->meta->env->now, p->began) < CATCH_UP_MS) {
        ktask_after(t, POLL_MS, poll_mirrors);
        return;
    }
    if (d.topic.p) {
        kalteration_obstruct(x,
                             "%.*s-%d ends at %lld at the source, and at %lld here; try again when "
                             "the link has no lag",
                             SLICE_ARG(d.topic), d.partition, d.a, d.b);
    }
    if (!t->failure.code) {
        copy_the_rest(x);
        ktask_then(t, on_copied);
    }
}

static void poll_mirrors(struct ktask *t)
{
    ask_mirrors((struct kalteration *)t);
    ktask_then(t, on_our_ends);
}

static void on_second_ends(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct ending *p = x->state;
    check_stillness(x);
    struct difference d = compare(x, p->ends, p->stable);
    if (d.topic.p) {
        kalteration_obstruct(x,
                             "%.*s-%d has an open transaction at the source, from offset %lld on",
                             SLICE_ARG(d.topic), d.partition, d.b);
    }
    p->began = x->job.keeper->meta->env->now;
    ktask_then(t, poll_mirrors);
}

static void ask_again(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct ending *p = x->state;
    p->again = ask_source(x, false);
    p->stable = ask_source(x, true);
    ktask_then(t, on_second_ends);
}

static void pause_after_ends(struct ktask *t)
{
    ktask_after(t, KALTERATION_STILL_MS, ask_again);
}

// If all mirrors were promoted one by one, the source may be given up already.
static void on_surveyed(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct ending *p = x->state;
    const struct kfailure *f = &p->survey->job.task.failure;
    bool has_work = check_states(x) > 0;
    if (p->survey->obstacle) {
        kalteration_obstruct(x, "%s", p->survey->obstacle);
    }
    if (f->code && has_open_mirrors(x)) {
        ktask_fail(t, f->code, "%s", f->text);
    } else if (has_work) {
        p->ends = ask_source(x, false);
        ktask_then(t, pause_after_ends);
    } else {
        if (f->code) {
            klink_trouble(&x->job, "the source's topics are not known: %s", f->text);
        }
        end_mirrors(x);
    }
}

static void survey_for_promotion(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    ((struct ending *)x->state)->survey = klink_survey(&x->job, t->timeout_ms);
    ktask_then(t, on_surveyed);
}

void kalteration_promote(struct kalteration *x)
{
    struct klink_conf conf = klink_conf_of(&x->job);
    x->state = arena_zalloc(&x->job.task.mem, sizeof(struct ending));
    int32_t copying = check_states(x);
    if (conf.is_paused && has_open_mirrors(x)) {
        kalteration_obstruct(x, "the link is paused; resume it first");
    }
    if (conf.is_paused || (!copying && x->obstacle) || (!has_open_mirrors(x) && x->q->only_n)) {
        end_mirrors(x);
    } else {
        kalteration_connect(x, conf.client, survey_for_promotion);
    }
}

// ---- the failover

static void note_lags(struct kalteration *x)
{
    struct ending *p = x->state;
    const struct list_offsets_response *theirs = p->ends->response, *ours = p->ours->response;
    for (int32_t i = 0; i < ours->topics_n; i++) {
        struct slice name = ours->topics[i].name;
        for (int32_t k = 0; k < ours->topics[i].partitions_n; k++) {
            const struct list_offsets_response_partition *a = &ours->topics[i].partitions[k],
                                                         *b = &theirs->topics[i].partitions[k];
            if (a->error_code || b->error_code) {
                klink_loss(&x->job, klink_loss_in(KLINK_LOSS_UNKNOWN, name, k, -1),
                           "the end of %.*s-%d is not known: %s", SLICE_ARG(name), k,
                           kerr_name(a->error_code ? a->error_code : b->error_code));
            } else if (a->offset >= 0 && a->offset < b->offset) {
                klink_loss(&x->job, klink_loss_in(KLINK_LOSS_GAP, name, k, b->offset - a->offset),
                           "%.*s-%d lacks the last %lld offsets of the source", SLICE_ARG(name), k,
                           (long long)(b->offset - a->offset));
            }
        }
    }
}

static void on_compared(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    note_lags(x);
    check_the_rest(x);
    end_mirrors(x);
}

// Without the source, what the link has last known stands in.
static void on_hurried_survey(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    struct ending *p = x->state;
    const struct kfailure *f = &p->survey->job.task.failure;
    if (!f->code) {
        p->ends = ask_source(x, false);
        ask_mirrors(x);
        if (!klink_conf_of(&x->job).is_paused) {
            copy_the_rest(x);
        } else {
            klink_loss(&x->job, klink_loss_of(KLINK_LOSS_UNKNOWN, SLICE_NULL),
                       "the offsets of groups have not followed since the link was paused");
        }
        ktask_then(t, on_compared);
        return;
    }
    klink_loss(&x->job, klink_loss_of(KLINK_LOSS_UNKNOWN, SLICE_NULL),
               "the mirrors cannot be compared with the source, which may have more: %s", f->text);
    const struct klink_losses *known = kkeeper_losses(x->job.keeper, x->job.name);
    for (int32_t i = 0; known && !p->survey->search && i < known->n; i++) {
        if (known->v[i].kind != KLINK_LOSS_TOPIC || !x->q->only_n) {
            klink_losses_add(&x->losses, known->v[i]);
        }
    }
    end_mirrors(x);
}

static void survey_for_failover(struct ktask *t)
{
    struct kalteration *x = (struct kalteration *)t;
    t->timeout_ms = HURRY_MS;
    ((struct ending *)x->state)->survey = klink_survey(&x->job, HURRY_MS);
    ktask_then(t, on_hurried_survey);
}

void kalteration_fail_over(struct kalteration *x)
{
    if (x->is_dry_run) {
        x->state = arena_zalloc(&x->job.task.mem, sizeof(struct ending));
        kalteration_connect(x, klink_conf_of(&x->job).client, survey_for_failover);
    } else {
        end_mirrors(x);
    }
}

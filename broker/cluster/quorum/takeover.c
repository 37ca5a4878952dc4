// SPDX-License-Identifier: Apache-2.0
//
// A node on Kafka's directories: it collects the reports of the other nodes, follows the decision
// of founding.h, and says what it waits for. files.c runs the steps.
//
//   KAFKA --guard--> GUARDED --snapshot (on one node), membership, retire the log--> MEMBER
//
// Before the guard nothing is written, because Kafka does not start beside an unknown folder.
//
// An import is served once most of Kafka's voters are its voters. Each of them has given up its log
// for that, so no second import can be served.
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/takeover/guard.h"
#include "broker/cluster/takeover/origin.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/names.h"

// A waiting node says Hello twice a second. After a silence Kafka may run there again.
enum { REPORT_MS = 5000 };

#define MANUAL "see \"A stopped KRaft cluster\" in the manual"

// ---- reports

static void list_nodes(struct kquorum *q, const struct ktakeover *t)
{
    struct ktaking *p = &q->taking;
    p->cap = 1 + t->voters_n + t->brokers_n + t->lost_n + KNODES_MAX;
    p->reports = mem_alloc(p->cap * sizeof(*p->reports));
    p->notes = mem_zalloc(p->cap * sizeof(*p->notes));
    struct kreport *own = ktaking_report_of(p, q->id);
    own->kraft_end = t->end;
    own->kraft_committed = t->committed;
    ktaking_judge(p, own, buf_slice(&t->folders));
    for (size_t i = 0; i < t->voters_n; i++) {
        kvoters_add(&own->voters, t->voters[i].id);
        ktaking_report_of(p, t->voters[i].id)->is_awaited = true;
    }
    for (size_t i = 0; i < t->brokers_n; i++) {
        ktaking_report_of(p, t->brokers[i])->is_awaited = true;
    }
    for (size_t i = 0; i < t->lost_n; i++) {
        ktaking_report_of(p, t->lost[i])->is_awaited = false;
    }
}

// ---- the start

// The log is retired after the membership is written, so a crash may leave both.
enum err ktaking_init(struct kquorum *q, struct ktakeover *t)
{
    const struct kfiles *f = &q->files;
    bool has_begun = t->is_guarded && (f->has_membership ? q->nodes.origin.offset > 0
                                                         : f->data_zxid <= t->import.zxid);
    if (q->set->is_controller && (f->has_membership || f->data_zxid >= 0) && !has_begun) {
        log_error(&q->log,
                  "%s has metadata, but Kafka has used the directories, too. Move the outdated "
                  "one of " PLOG_QUORUM_FOLDER " and " PLOG_KRAFT_FOLDER " out of %s",
                  q->set->quorum_dir, q->set->metadata_dir);
        return ERR_INVALID;
    }
    if (f->has_membership) {
        ktakeover_shrink(t);
        return ktakeover_retire_log(q->env, q->set, q->nodes.origin);
    }
    q->taking.takeover = t;
    q->taking.is_guarded = q->taking.has_dir = t->is_guarded;
    list_nodes(q, t);
    return ERR_OK;
}

void ktaking_fini(struct ktaking *p)
{
    if (p->takeover) {
        ktakeover_shrink(p->takeover);
    }
    for (size_t i = 0; i < p->n; i++) {
        buf_fini(&p->notes[i].proof);
    }
    mem_free(p->reports);
    mem_free(p->notes);
    *p = (struct ktaking){0};
}

// ---- deciding

static void explain_ahead(struct kquorum *q, const struct kreport *r)
{
    struct slice proof = buf_slice(&q->taking.notes[r - q->taking.reports].proof);
    log_error(&q->log,
              "the takeover waits, because node %d has seen newer metadata than any voter "
              "has%s%.*s; " MANUAL,
              r->id, proof.n ? ". Of its partition folders, " : "", SLICE_ARG(proof));
}

static void explain(struct kquorum *q, const struct kfounding *f)
{
    int32_t id = f->obstacle ? f->obstacle->id : -1;
    enum kstanding standing = f->obstacle ? f->obstacle->standing : KSTANDING_UNKNOWN;
    switch (f->reason) {
    case KREASON_SILENT:
        log_warn(&q->log,
                 "the takeover waits for node %d: stop Kafka there, and start or restart "
                 "reeve-broker. If that node is lost for good, " MANUAL,
                 id);
        break;
    case KREASON_OTHER:
        log_warn(&q->log, "the takeover waits for node %d, which %s", id,
                 standing == KSTANDING_BROKER ? "lacks the role controller"
                 : standing == KSTANDING_KAFKA
                     ? "has not yet guarded its directories"
                     : "has the metadata of other controllers in " PLOG_QUORUM_FOLDER);
        break;
    case KREASON_NEWER:
        log_warn(&q->log, "the takeover waits for node %d, which has the newest metadata", id);
        break;
    case KREASON_AHEAD:
        must(f->obstacle);
        explain_ahead(q, f->obstacle);
        break;
    case KREASON_MINORITY:
        log_error(&q->log, "the takeover waits, because at most half of Kafka's voters have its "
                           "metadata log, and so the latest changes may be missing; " MANUAL);
        break;
    case KREASON_NONE:
        log_warn(&q->log, "waiting for the controllers, which take over Kafka's metadata when all "
                          "nodes run reeve-broker");
        break;
    }
}

static void refuse(struct kquorum *q, const struct kreport *member)
{
    log_error(&q->log,
              "this node has the directories of a Kafka cluster, but controller %d has %s. It "
              "does not join; " MANUAL,
              member->id,
              !member->kraft_end.offset ? "metadata that were not taken over from Kafka"
              : member->disowns
                  ? "taken over metadata that give it no replica, although it has partitions"
                  : "taken over older metadata than this node has");
    q->has_failed = true;
}

static bool is_any_guarded(const struct ktaking *p)
{
    bool is = false;
    for (size_t i = 0; i < p->n; i++) {
        is |= p->reports[i].standing == KSTANDING_GUARDED;
    }
    return is;
}

void ktaking_decide(struct kquorum *q, bool explains)
{
    struct ktaking *p = &q->taking;
    for (size_t i = 1; i < p->n; i++) {
        if (mono_diff_ms(q->env->now, p->notes[i].heard) > REPORT_MS) {
            p->reports[i].standing = KSTANDING_UNKNOWN;
        }
    }
    struct kreport *own = &p->reports[0];
    own->standing = kquorum_standing(q);
    struct kfounding f = kfounding_take_over(q->id, p->reports, p->n);
    if (f.step == KFOUNDING_REFUSE) {
        refuse(q, f.obstacle);
    } else if (f.step == KFOUNDING_WAIT && explains) {
        explain(q, &f);
    } else if (f.step != KFOUNDING_WAIT) {
        if (f.step != KFOUNDING_GUARD) {
            q->nodes.origin = f.origin;
            q->nodes.was_kraft_voter = kvoters_have(&own->voters, q->id);
        }
        p->guards_first = f.step == KFOUNDING_GUARD && !is_any_guarded(p);
        kfiles_found(q, &f);
    }
}

// ---- in the job of files.c

// The disk may have filled up while this node waited for the others.
enum err ktaking_prepare(struct kquorum *q, struct env *env, enum kfounding_step step)
{
    struct ktaking *p = &q->taking;
    enum err e = p->guards_first ? ktakeover_check_room(p->takeover, env, q->set) : ERR_OK;
    e = e ? e : ktakeover_guard(env, q->set);
    e = e || step == KFOUNDING_JOIN ? e : ktakeover_check_log(p->takeover, env, q->set);
    if (!e && !p->has_dir) {
        e = q->open_dir(env, q->set);
        p->has_dir = !e;
    }
    if (e || step == KFOUNDING_GUARD || !q->set->is_controller) {
        return e;
    }
    // This node may have begun an import, and was then taken for lost.
    return (step == KFOUNDING_IMPORT ? ktakeover_write_snapshot
                                     : ktakeover_remove_snapshot)(p->takeover, env, q->set);
}

// ---- after it

void ktaking_on_step(struct kquorum *q, enum kfounding_step step)
{
    struct ktaking *p = &q->taking;
    const struct ktakeover *t = p->takeover;
    if (!p->is_guarded) {
        log_info(&q->log, "the takeover has begun; Kafka cannot start on these directories");
    }
    p->is_guarded = true;
    if (step == KFOUNDING_IMPORT) {
        log_info(&q->log,
                 "imported Kafka's metadata up to offset %" PRId64 " of epoch %d: topics %zu, "
                 "partitions %" PRId64,
                 t->end.offset, t->end.epoch, t->topics_n, t->partitions_n);
    }
    if (step != KFOUNDING_GUARD) {
        q->files.data_zxid = step == KFOUNDING_IMPORT ? t->import.zxid : -1;
        ktaking_fini(p);
    }
    ksearch_hurry(q);
}

// ---- on a member

static const struct kreport *find_rival(const struct kquorum *q)
{
    for (const struct knode *n = q->nodes.v; n < q->nodes.v + q->nodes.n; n++) {
        if (n->report.serves && !kvoters_have(&n->report.voters, q->id)) {
            return &n->report;
        }
    }
    return NULL;
}

// A voter asks for its vote only if its own log names it, and that may be behind.
bool ktaking_awaits_voters(struct kquorum *q)
{
    size_t all = 0, joined = 0;
    int64_t id;
    for (struct slice rest = ktree_data(q, KZ_KRAFT_VOTERS);
         rest.n && plog_number(ksetting_next_word(&rest, ','), &id); all++) {
        struct knode *n = knodes_find(&q->nodes, (int32_t)id);
        if (kvoters_have(&q->member.voters, (int32_t)id)) {
            joined++;
        } else if (n) {
            n->wants_vote = true;
        }
    }
    bool awaits = all && 2 * joined <= all;
    const struct kreport *rival =
        awaits && kvoters_have(&q->member.voters, q->id) ? find_rival(q) : NULL;
    if (rival) {
        log_error(&q->log,
                  "the cluster was taken over without this node, as controller %d shows. No broker "
                  "has used this node's import; move %s away to let it join",
                  rival->id, q->set->quorum_dir);
        q->has_failed = true;
    }
    return awaits;
}

// The import has not waited for such a broker, so nobody has compared its folders.
bool ktaking_disowns(const struct kquorum *q, const struct hello_status *broker)
{
    char path[sizeof(KZ_KRAFT) + 16];
    snprintf(path, sizeof(path), "%s/%" PRId32, KZ_KRAFT, broker->node_id);
    return broker->standing == KSTANDING_BROKER && broker->kraft_folders.n && q->is_seeded &&
           !ktree_data(q, path).p;
}

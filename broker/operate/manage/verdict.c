// SPDX-License-Identifier: Apache-2.0
//
// Says what is wrong with a cluster. There is one sentence for each kind of problem, the worst
// first, so that the summary stays one line however large the cluster is.
#include "broker/base/findings.h"
#include "broker/operate/manage/cluster.h"

enum { PROBLEMS_MAX = 12, IDS_SHOWN_MAX = 8 };

static void add(struct kmanage_cluster *op, enum kmanage_verdict verdict, const char *text)
{
    op->verdict = verdict > op->verdict ? verdict : op->verdict;
    op->problems[op->problems_n++] = text;
}

// A problem that follows from the answers is a finding, too: a DERIVED row of findings.def.
static void derive(struct kmanage_cluster *op, const char *kind, enum kmanage_verdict verdict,
                   const char *text)
{
    (void)kfinding_kind_of(kind);
    add(op, verdict, text);
    kmanage_findings_add(
        op,
        (struct kmanage_finding){
            .kind = kind, .text = text, .verdict = verdict, .broker = -1, .is_in_summary = true});
}

static const char *counted(struct kmanage_cluster *op, int32_t n, const char *noun)
{
    return arena_fmt(&op->task.mem, "%d %s%s", n, noun, n == 1 ? "" : "s");
}

// Nodes that have the same problem.
struct culprits {
    int32_t ids[IDS_SHOWN_MAX];
    int32_t n;
};

static void blame(struct culprits *c, bool is_guilty, int32_t id)
{
    if (is_guilty && c->n < IDS_SHOWN_MAX) {
        c->ids[c->n] = id;
    }
    c->n += is_guilty;
}

// "broker 3 is down", "brokers 1, 2 are down"
static void add_culprits(struct kmanage_cluster *op, const char *kind, const struct culprits *c,
                         const char *noun, const char *of_one, const char *of_many)
{
    struct arena *mem = &op->task.mem;
    const char *ids = "";
    for (int32_t i = 0; i < c->n && i < IDS_SHOWN_MAX; i++) {
        ids = arena_fmt(mem, "%s%s%d", ids, i ? ", " : "", c->ids[i]);
    }
    if (c->n > IDS_SHOWN_MAX) {
        ids = arena_fmt(mem, "%s and %d more", ids, c->n - IDS_SHOWN_MAX);
    }
    if (c->n > 0) {
        derive(op, kind, KMANAGE_DEGRADED,
               arena_fmt(mem, "%s%s %s %s", noun, c->n > 1 ? "s" : "", ids,
                         c->n > 1 ? of_many : of_one));
    }
}

static void judge_partitions(struct kmanage_cluster *op, const char *kind, enum kmanage_health h,
                             const char *what)
{
    int32_t n = op->counts[h];
    if (n > 0) {
        derive(op, kind, h == KMANAGE_UNDER_REPLICATED ? KMANAGE_DEGRADED : KMANAGE_FAILING,
               arena_fmt(&op->task.mem, "%s %s %s", counted(op, n, "partition"),
                         n > 1 ? "are" : "is", what));
    }
}

static void judge_control(struct kmanage_cluster *op)
{
    const struct kmanage_quorum *q = &op->quorum;
    int16_t code = q->task.failure.code;
    bool is_hidden = code == KERR_UNSUPPORTED_VERSION || code == KERR_CLUSTER_AUTHORIZATION_FAILED;
    if (code ? !is_hidden : q->leader < 0) {
        derive(op, "quorum_without_leader", KMANAGE_FAILING,
               "the quorum of controllers has no leader that answers");
    } else if (op->controller < 0) {
        derive(op, "no_controller", KMANAGE_FAILING, "there is no controller");
    }
}

static void judge_nodes(struct kmanage_cluster *op)
{
    struct culprits down = {0}, silent = {0}, failed = {0}, full = {0}, voters = {0};
    int32_t unreached = 0;
    for (const struct kmanage_broker *b = op->brokers; b < op->brokers + op->brokers_n; b++) {
        bool has_failed = false, is_full = false;
        for (int32_t i = 0; i < b->disks_n; i++) {
            const struct kmanage_disk *d = &b->disks[i];
            has_failed |= d->has_failed;
            is_full |= d->free_bytes >= 0 &&
                       d->free_bytes < d->total_bytes / 100 * KFINDING_FREE_PERCENT_MIN;
        }
        unreached += b->state == KMANAGE_SILENT ? b->leaders : 0;
        blame(&down, b->state == KMANAGE_DOWN, b->id);
        blame(&silent, b->state == KMANAGE_SILENT, b->id);
        blame(&failed, has_failed, b->id);
        blame(&full, is_full, b->id);
    }
    for (int32_t i = 0; i < op->quorum.voters_n; i++) {
        blame(&voters, op->quorum.nodes[i].is_down, op->quorum.nodes[i].id);
    }
    if (unreached > 0) {
        derive(op, "leader_silent", KMANAGE_FAILING,
               arena_fmt(&op->task.mem, "the leader of %s does not answer",
                         counted(op, unreached, "partition")));
    }
    add_culprits(op, "broker_down", &down, "broker", "is down", "are down");
    add_culprits(op, "broker_silent", &silent, "broker", "does not answer", "do not answer");
    add_culprits(op, "voter_down", &voters, "voter", "is down", "are down");
    add_culprits(op, "disk_failed", &failed, "broker", "has a failed disk", "have failed disks");
    add_culprits(op, "disk_nearly_full", &full, "broker", "has a nearly full disk",
                 "have nearly full disks");
}

static bool is_first_of_kind(const struct kmanage_cluster *op, const struct kmanage_finding *f)
{
    const struct kmanage_finding *first = op->findings;
    while (strcmp(first->kind, f->kind) != 0) {
        first++;
    }
    return first == f;
}

// A notice is no problem, so it only follows the summary.
static void judge_findings(struct kmanage_cluster *op, enum kmanage_verdict verdict)
{
    for (int32_t i = 0; i < op->findings_n; i++) {
        struct kmanage_finding *f = &op->findings[i];
        if (f->verdict != verdict || f->is_in_summary || !is_first_of_kind(op, f)) {
            continue;
        }
        f->is_in_summary = true;
        if (verdict == KMANAGE_WELL) {
            op->summary = arena_fmt(&op->task.mem, "%s; %s", op->summary, f->text);
        } else {
            add(op, verdict, f->text);
        }
    }
}

void kmanage_cluster_judge(struct kmanage_cluster *op)
{
    struct arena *mem = &op->task.mem;
    op->problems = KMANAGE_ARRAY(&op->task, const char *, PROBLEMS_MAX + op->findings_n);
    op->problems_n = 0;
    op->verdict = KMANAGE_WELL;
    judge_control(op);
    judge_partitions(op, "partitions_offline", KMANAGE_OFFLINE, "offline");
    judge_partitions(op, "below_min_isr", KMANAGE_BELOW_MIN_ISR, "below min.insync.replicas");
    judge_findings(op, KMANAGE_FAILING);
    judge_nodes(op);
    judge_partitions(op, "under_replicated", KMANAGE_UNDER_REPLICATED, "short of replicas");
    judge_findings(op, KMANAGE_DEGRADED);
    op->summary = arena_fmt(mem, "%s, %s, %s", counted(op, op->brokers_n, "broker"),
                            counted(op, op->topics.topics_n, "topic"),
                            counted(op, op->partitions, "partition"));
    for (int32_t i = 0; i < op->problems_n; i++) {
        op->summary = i ? arena_fmt(mem, "%s; %s", op->summary, op->problems[i]) : op->problems[0];
    }
    judge_findings(op, KMANAGE_WELL);
}

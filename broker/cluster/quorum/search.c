// SPDX-License-Identifier: Apache-2.0
//
// Asks the controllers for their status: often while no leader is known, and else seldom, to learn
// of new voters and addresses. A controller without a membership decides from the answers whether
// it founds the quorum or joins it (founding.h).
#include <strings.h>

#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"
#include "wire/members.h"

enum {
    AGAIN_MIN_MS = 10,
    AGAIN_MAX_MS = 2000,
    TAKEOVER_MS = 500, // clients wait for the end of a takeover
    SETTLED_MS = 10000,
    FIRST_WARNING_MS = 3000,
    WARNING_MS = 30000
};

// ---- whom to ask

// The first voters, if the settings or the format name them.
static const struct kcontroller *named_voters(const struct kquorum *q, size_t *n)
{
    *n = q->set->voters_n ? q->set->voters_n : q->format->voters_n;
    return q->set->voters_n ? q->set->voters : q->format->voters;
}

static void learn(struct kquorum *q, const struct kcontroller *v)
{
    struct hello_address a = {.node_id = v->id, .host = slice_str(v->host), .port = v->port};
    knodes_learn(&q->nodes, &a, false);
}

static void ask_all(void *quorum);

void ksearch_restart(struct kquorum *q)
{
    q->search.since = q->env->now;
    q->search.say_at = mono_add_ms(q->env->now, FIRST_WARNING_MS);
}

void ksearch_hurry(struct kquorum *q)
{
    ksearch_restart(q);
    kloop_after(&q->loop, &q->search.timer, 0);
}

void ksearch_init(struct kquorum *q)
{
    struct ksearch *s = &q->search;
    size_t n;
    const struct kcontroller *voters = named_voters(q, &n);
    for (const struct kcontroller *v = voters; v < voters + n; v++) {
        learn(q, v);
        struct knode *node = knodes_get(&q->nodes, v->id);
        if (node) {
            node->pinned = q->set->voters_n ? v : NULL;
        }
    }
    for (size_t i = 0; q->taking.takeover && i < q->taking.takeover->voters_n; i++) {
        learn(q, &q->taking.takeover->voters[i]);
    }
    if (!q->files.has_membership || q->files.data_zxid < 0) {
        knodes_set_was_voter(&q->nodes, false);
    }
    s->seeds = mem_alloc((q->set->bootstrap_n + 1) * sizeof(*s->seeds));
    for (; s->seeds_n < q->set->bootstrap_n; s->seeds_n++) {
        s->seeds[s->seeds_n] = (struct kseed){.at = &q->set->bootstrap[s->seeds_n], .id = -1};
    }
    ktimer_init(&s->timer, ask_all, q);
    ksearch_hurry(q);
}

size_t ksearch_count(const struct kquorum *q)
{
    return q->search.seeds_n + q->nodes.n;
}

// A bootstrap server may be a name for any controller.
struct env_target ksearch_target(struct kquorum *q, size_t i, int32_t *id)
{
    *id = -1;
    if (i < q->search.seeds_n) {
        const struct kseed *seed = &q->search.seeds[i];
        bool is_self = q->set->is_controller && seed->id == q->id && q->search.seeds_n > 1;
        return (struct env_target){.host = slice_str(seed->at->host),
                                   .port = is_self ? 0 : seed->at->port};
    }
    const struct knode *n = &q->nodes.v[i - q->search.seeds_n];
    bool is_seed = n->pinned && n->pinned->id < 0;
    *id = n->report.id;
    return *id == q->id || is_seed ? (struct env_target){0} : knode_target(n);
}

// ---- asking

static bool is_twin(struct kquorum *q, const struct hello_status *s)
{
    const struct knode *self = knodes_get(&q->nodes, q->id);
    if (s->node_id != q->id || (q->set->is_controller && !self->port)) {
        return false;
    }
    bool is_self = false;
    for (const struct hello_address *a = s->addresses; a < s->addresses + s->addresses_n; a++) {
        is_self |= a->node_id == q->id && a->started_ms == self->started_ms &&
                   slice_eq_str(a->host, self->host) && a->port == self->port;
    }
    return !is_self;
}

// The node that has answered at this bootstrap server, if it has restarted since then.
static struct knode *find_restarted(struct kquorum *q, const struct kseed *seed)
{
    struct knode *n = knodes_find(&q->nodes, seed->id);
    return n && n->pinned == seed->at && n->started_ms != seed->started_ms ? n : NULL;
}

// A node is dialed at its bootstrap server, as long as it is found there.
static void on_status(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                      const struct hello_status *status)
{
    (void)result, (void)conn;
    struct kquorum *q = c->q;
    struct kseed *seed = c->owner;
    if (!seed) {
        return;
    }
    seed->was_tried = true;
    seed->is_twin = status && is_twin(q, status);
    if (!status || seed->is_twin) {
        struct knode *moved = find_restarted(q, seed);
        if (moved) {
            moved->pinned = NULL;
        }
        return;
    }
    struct knode *before = knodes_find(&q->nodes, seed->id);
    struct knode *now = knodes_find(&q->nodes, status->node_id);
    if (before && before->pinned == seed->at) {
        before->pinned = NULL;
    }
    if (now && !now->pinned && q->search.seeds_n > 1) {
        now->pinned = seed->at;
    }
    seed->id = status->node_id;
    seed->started_ms = now ? now->started_ms : 0;
}

static bool is_being_asked(const struct kquorum *q, const struct kseed *seed, int32_t id)
{
    const struct kqcall *c;
    LIST_FOREACH (c, &q->calls, link) {
        if (c->done == on_status && c->owner == seed && c->to_id == id) {
            return true;
        }
    }
    return false;
}

static void ask(struct kquorum *q, size_t i)
{
    int32_t id;
    struct env_target to = ksearch_target(q, i, &id);
    struct kseed *seed = i < q->search.seeds_n ? &q->search.seeds[i] : NULL;
    if (to.port && !is_being_asked(q, seed, id)) {
        struct kqcall *c = kqcall_begin(q, to, id, KCHANNEL_NONE, 2 * q->set->quorum_timeout_ms);
        c->done = on_status;
        c->owner = seed;
    }
}

static void ask_all(void *quorum)
{
    struct kquorum *q = quorum;
    struct ksearch *s = &q->search;
    size_t n = ksearch_count(q);
    if (s->is_settled && n) {
        ask(q, s->cursor++ % n);
    }
    for (size_t i = 0; !s->is_settled && i < n; i++) {
        ask(q, i);
    }
    int64_t ms = AGAIN_MIN_MS + mono_diff_ms(q->env->now, s->since) / 4;
    int64_t most_ms = q->taking.takeover ? TAKEOVER_MS : AGAIN_MAX_MS;
    kloop_after(&q->loop, &s->timer, s->is_settled ? SETTLED_MS : ms < most_ms ? ms : most_ms);
}

// ---- founding

// Compares the first label only, unless the host is an address.
static bool is_same_host(const char *a, const char *b)
{
    size_t n = a[strspn(a, "0123456789.")] ? strcspn(a, ".") : strlen(a);
    return strncasecmp(a, b, n) == 0 && (!b[n] || b[n] == '.');
}

// A single name may stand for several controllers, each of which would find only itself there.
static bool names_only_this_node(struct kquorum *q, const struct kcontroller *at)
{
    return strcmp(at->host, "localhost") == 0 || strcmp(at->host, "::1") == 0 ||
           strncmp(at->host, "127.", 4) == 0 ||
           is_same_host(at->host, knodes_get(&q->nodes, q->id)->host);
}

// Returns NULL, or the bootstrap server because of which the first voters are not known.
static const struct kseed *find_first_voters(struct kquorum *q, struct kvoters *first)
{
    const struct ksearch *s = &q->search;
    struct kvoters found = {0};
    size_t n;
    const struct kcontroller *voters = named_voters(q, &n);
    bool are_seeds = !n && !q->format->only_joins;
    for (const struct kseed *seed = s->seeds; seed < s->seeds + s->seeds_n; seed++) {
        if (are_seeds && (!knodes_find(&q->nodes, seed->id) || !kvoters_add(&found, seed->id) ||
                          (s->seeds_n == 1 && !names_only_this_node(q, seed->at)))) {
            return seed;
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (!knodes_find(&q->nodes, voters[i].id) || !kvoters_add(&found, voters[i].id)) {
            return NULL;
        }
    }
    *first = found;
    return NULL;
}

// A node neither founds nor joins before it has tried each bootstrap server. One may know of a
// running quorum, or have the id of this node. Returns NULL, or the one to wait for.
static const struct kseed *find_open_seed(const struct ksearch *s)
{
    const struct kseed *open = NULL;
    for (const struct kseed *seed = s->seeds; seed < s->seeds + s->seeds_n; seed++) {
        open = seed->is_twin || (!open && !seed->was_tried) ? seed : open;
    }
    return open;
}

static void explain(struct kquorum *q, const struct kseed *seed, const struct kreport *obstacle)
{
    struct knode *n = obstacle ? knodes_find(&q->nodes, obstacle->id) : NULL;
    struct env_target at = n ? knode_target(n) : (struct env_target){0};
    if (seed && seed->is_twin) {
        log_error(&q->log,
                  "the controller at %s:%u has node.id %d, too; give each node an id of its own",
                  seed->at->host, seed->at->port, q->id);
    } else if (seed && seed->id == q->id) {
        log_warn(&q->log,
                 "no cluster is founded, because %s may stand for several nodes; list each "
                 "controller in controller.quorum.bootstrap.servers, or use "
                 "controller.quorum.voters",
                 seed->at->host);
    } else if (seed || (n && obstacle->standing == KSTANDING_UNKNOWN)) {
        log_warn(&q->log, "waiting for the controller at %.*s:%u. %s",
                 SLICE_ARG(seed ? slice_str(seed->at->host) : at.host),
                 seed ? seed->at->port : at.port,
                 kquorum_standing(q) == KSTANDING_HOLDER
                     ? "The metadata of this node are used when all first voters run"
                     : "This node has no metadata. It joins a running cluster, or founds a new one "
                       "when all first voters run");
    } else if (n && obstacle->standing == KSTANDING_MEMBER) {
        log_warn(&q->log,
                 "the restored metadata are not used, because node %d still has the former ones; "
                 "stop it, move its reeve-quorum away, and start it",
                 obstacle->id);
    } else if (n && obstacle->standing == KSTANDING_LOST) {
        log_warn(&q->log,
                 "no cluster is founded, because node %d has belonged to one, whose metadata no "
                 "controller has; see \"When controllers have lost their data\" in the manual",
                 obstacle->id);
    } else if (n && obstacle->standing >= KSTANDING_KAFKA) {
        log_warn(&q->log, "waiting for the takeover of Kafka's metadata; see the log of node %d",
                 obstacle->id);
    } else if (n) {
        log_warn(&q->log, "no cluster is founded, because node %d %s", obstacle->id,
                 obstacle->standing == KSTANDING_BROKER ? "lacks the role controller"
                                                        : "has other first voters");
    } else {
        log_warn(&q->log, "waiting for a running cluster, which this node will join");
    }
}

static void decide(struct kquorum *q, bool explains)
{
    struct kvoters first = {0};
    const struct kseed *seed = find_first_voters(q, &first);
    struct knode *self = knodes_get(&q->nodes, q->id);
    struct kreport *reports = mem_alloc(q->nodes.n * sizeof(*reports));
    self->report.standing = kquorum_standing(q);
    for (size_t i = 0; i < q->nodes.n; i++) {
        reports[i] = q->nodes.v[i].report;
    }
    struct kfounding f = kfounding_decide(q->id, &first, reports, q->nodes.n);
    if (f.step == KFOUNDING_REFUSE) {
        log_error(&q->log,
                  "%s has metadata, but the cluster runs without them; move that directory away to "
                  "let this node join",
                  q->set->quorum_dir);
        q->has_failed = true;
    } else if (f.step != KFOUNDING_WAIT) {
        kfiles_found(q, &f);
    } else if (explains) {
        explain(q, seed, f.obstacle);
    }
    mem_free(reports);
}

// A proposed change may have been committed, so an election needs a majority of its voters, too.
static void fmt_unfinished_change(const struct kmember *m, struct buf *to)
{
    const struct members *next = node_last_seen_members(m->node);
    struct kvoters voters = {0};
    for (size_t i = 0; i < next->voters_n; i++) {
        kvoters_add(&voters, (int32_t)next->voters[i]);
    }
    if (kvoters_are_same(&voters, &m->voters)) {
        return;
    }
    buf_fmt(to, ". An unfinished change of the voters also needs %zu of the nodes",
            voters.n / 2 + 1);
    for (size_t i = 0; i < voters.n; i++) {
        buf_fmt(to, "%s %d", i ? "," : "", voters.ids[i]);
    }
}

static void explain_no_leader(struct kquorum *q)
{
    const struct kmember *m = &q->member;
    long long seconds = mono_diff_ms(q->env->now, q->search.since) / 1000;
    if (m->view.serving) {
        log_warn(&q->log, "no broker is served until most of Kafka's voters have fetched the "
                          "imported metadata; start reeve-broker on them");
        return;
    }
    if (!m->node) {
        log_warn(&q->log, "no controller has been ready for %lld s; check %s", seconds,
                 q->set->voters_n ? "controller.quorum.voters"
                                  : "controller.quorum.bootstrap.servers");
        return;
    }
    if (m->view.is_excluded) {
        return; // the member logs why it stays out
    }
    struct buf needs = {0};
    buf_fmt(&needs, "%zu of the %zu voters must run with their data and reach each other",
            m->voters.n / 2 + 1, m->voters.n);
    fmt_unfinished_change(m, &needs);
    log_warn(&q->log, "the controllers have had no leader for %lld s. %.*s%s", seconds,
             SLICE_ARG(needs),
             m->view.is_blank ? ". This node has no data, so it does not count" : "");
    buf_fini(&needs);
}

static bool is_first_voter(const struct kquorum *q)
{
    const struct ksearch *s = &q->search;
    size_t n;
    const struct kcontroller *voters = named_voters(q, &n);
    bool is = q->nodes.was_kraft_voter, are_seeds = !n && !q->format->only_joins && s->seeds_n > 1;
    for (size_t i = 0; i < n; i++) {
        is |= voters[i].id == q->id;
    }
    for (size_t i = 0; are_seeds && i < s->seeds_n; i++) {
        is |= s->seeds[i].id == q->id;
    }
    return is;
}

// A first voter asks for its vote only until it has had it, so that a removal lasts.
static void look_after_nodes(struct kquorum *q)
{
    knodes_get(&q->nodes, q->id)->wants_vote =
        !q->nodes.was_voter && !kvoters_have(&q->member.voters, q->id) && is_first_voter(q);
    for (size_t i = 0; i < q->search.seeds_n; i++) {
        if (find_restarted(q, &q->search.seeds[i])) {
            ask(q, i);
        }
    }
    if (q->nodes.n == KNODES_MAX && q->member.view.serving) { // those that run say Hello again
        struct kvoters kept = q->member.voters;
        if (kvoters_add(&kept, q->id)) {
            knodes_keep(&q->nodes, &kept);
        }
    }
}

void ksearch_run(struct kquorum *q)
{
    struct ksearch *s = &q->search;
    struct mono now = q->env->now;
    bool is_settled =
        q->set->is_controller ? q->member.view.serving && !q->awaits_voters : q->is_found;
    if (s->is_settled && !is_settled) {
        ksearch_restart(q);
        kloop_after(&q->loop, &s->timer, q->set->quorum_timeout_ms / 4); // an election needs less
    }
    s->is_settled = is_settled;
    bool explains = !is_settled && now.ns >= s->say_at.ns;
    s->say_at = explains ? mono_add_ms(now, WARNING_MS) : s->say_at;
    // With zookeeper.connect it waits for `reeve-broker move`, and uses that service meanwhile.
    explains &= !*q->set->zookeeper_connect || q->member.node;
    look_after_nodes(q);
    if (q->has_failed) {
        return;
    }
    const struct kseed *open = find_open_seed(s);
    bool decides = (q->set->is_controller && !q->member.node) || q->taking.takeover;
    if (open && (decides || open->is_twin)) {
        if (explains) {
            explain(q, open, NULL);
        }
    } else if (decides && !q->files.runs && now.ns >= q->files.retry_at.ns) {
        (q->taking.takeover ? ktaking_decide : decide)(q, explains);
    } else if (!decides && explains) {
        explain_no_leader(q);
    }
}

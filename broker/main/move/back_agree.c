// SPDX-License-Identifier: Apache-2.0
#include "broker/main/move/back_agree.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "broker/cluster/znodes/fence.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/main/embedded.h"
#include "broker/main/move/tree_copy.h"
#include "broker/main/options.h"
#include "broker/storage/files/checkpoint.h"

enum { POLL_MS = 50, HINT_MS = 3000, HINT_AGAIN_MS = 30000, LEAVE_MS = 20000, CLOSE_MS = 200 };
enum { LEAVE_REQUEST_MS = 2000 };
enum { HASH_KAFKA = 1, HASH_FORMER }; // coordinator.hash

// What one look at the znodes has shown. All of it is in `mem`.
struct view {
    struct arena mem;
    const char *root, *stored_id, *cluster_id;
    int32_t id_version, brokers_version; // the latter is that of /brokers/ids; -1: it is missing
    struct kroll roll;
    size_t voters_n;              // of the membership, with those that have not reported
    struct reeve_request *checks; // that each report is unchanged; two more fit
    bool has_own_report;
    uint64_t round;
    const char *obstacle; // what the command waits for; NULL: nothing
};

struct agreement {
    struct kback *b;
    const struct back_order *order;
    const struct logger *log;
    struct embedded *embedded;
    struct reeve *zk;
    struct kroll_node self;
    const char *report; // the path of this node's; NULL: it has none
    struct view view;
    struct buf notes;
    int64_t hint_at_ms;
    int32_t timeout_ms; // of a request; 0: the session limits it
};

// A function that returns bool returns false if the controllers have not answered.

// ---- looking

static enum reeve_error call(struct agreement *a, struct reeve_request *q, struct reeve_result *r)
{
    q->timeout_ms = a->timeout_ms;
    return reeve_call(a->zk, q, r);
}

static bool ask(struct agreement *a, enum reeve_op op, const char *path, struct reeve_result *r)
{
    struct reeve_request q = reeve_request_of(op, path);
    enum reeve_error e = call(a, &q, r);
    return !e || e == REEVE_NO_NODE;
}

static bool get_text(struct agreement *a, const char *path, const char **text, int32_t *version)
{
    struct reeve_result r;
    bool good = ask(a, REEVE_OP_GET, path, &r);
    *text = arena_fmt(&a->view.mem, "%.*s", SLICE_ARG(slice_of(r.data, r.data_len)));
    *version = r.error ? -1 : r.stat.version;
    reeve_result_fini(&r);
    return good;
}

static bool read_id(struct agreement *a)
{
    struct view *v = &a->view;
    struct reeve_result r;
    const char *json = "";
    bool good =
        ask(a, REEVE_OP_SYNC, "/", &r) && get_text(a, KZ_ROOT, &v->root, &v->id_version) &&
        get_text(a, arena_fmt(&v->mem, "%s%s", v->root, KZ_CLUSTER_ID), &json, &v->id_version);
    reeve_result_fini(&r);
    v->stored_id =
        arena_fmt(&v->mem, "%.*s", SLICE_ARG(kznode_get_stored_id(slice_str(json), &v->mem)));
    v->cluster_id = (const char *)kfence_cluster_id(slice_str(v->stored_id)).p;
    return good;
}

static int compare_names(const void *x, const void *y)
{
    return strcmp(*(const char *const *)x, *(const char *const *)y);
}

// A report is named by the node's id and a sequence number. The last one of a node counts, because
// the session of an interrupted command lasts for a while.
static bool read_reports(struct agreement *a)
{
    struct view *v = &a->view;
    struct reeve_result r;
    bool good = ask(a, REEVE_OP_CHILDREN, KZ_BACK, &r);
    size_t n = r.children_n;
    const char **paths = arena_alloc(&v->mem, (n + 1) * sizeof(*paths));
    for (size_t i = 0; i < n; i++) {
        paths[i] = arena_fmt(&v->mem, "%s/%s", KZ_BACK, r.children[i]);
    }
    reeve_result_fini(&r);
    qsort((void *)paths, n, sizeof(*paths), compare_names);
    v->roll.v = arena_alloc(&v->mem, (n + 1) * sizeof(*v->roll.v));
    v->checks = arena_alloc(&v->mem, (n + 2) * sizeof(*v->checks));
    for (size_t i = 0; i < n && good; i++) {
        struct reeve_request check = reeve_request_of(REEVE_OP_CHECK, paths[i]);
        struct kroll_node node;
        const char *text;
        good = get_text(a, paths[i], &text, &check.version);
        if (good && kroll_decode(slice_str(text), &v->mem, &node)) {
            v->roll.n -= v->roll.n && v->roll.v[v->roll.n - 1].id == node.id;
            v->checks[v->roll.n] = check;
            v->roll.v[v->roll.n++] = node;
            v->has_own_report |= a->report && strcmp(a->report, paths[i]) == 0;
        }
    }
    return good;
}

static void expect(struct agreement *a, int64_t id, struct kvoters *missing)
{
    if (!kroll_find(&a->view.roll, (int32_t)id) && !kvoters_have(&a->order->without, (int32_t)id)) {
        (void)kvoters_add(missing, (int32_t)id);
    }
}

// The membership has a line server.ID=... for each voter.
static bool expect_voters(struct agreement *a, struct kvoters *missing)
{
    static const struct slice prefix = SLICE_LIT("server.");
    struct kroll *roll = &a->view.roll;
    const char *text;
    int32_t version;
    bool good = get_text(a, "/zookeeper/config", &text, &version);
    for (struct slice rest = slice_str(text); rest.n;) {
        struct slice line = ksetting_next_word(&rest, '\n'), key = ksetting_next_word(&line, '=');
        int64_t id;
        if (slice_has_prefix(key, prefix) && plog_number(slice_skip(key, prefix.n), &id)) {
            expect(a, id, missing);
            a->view.voters_n++;
            for (size_t i = 0; i < roll->n; i++) {
                roll->v[i].is_voter |= roll->v[i].id == id;
            }
        }
    }
    for (size_t i = 0; i < a->b->set->voters_n; i++) {
        expect(a, a->b->set->voters[i].id, missing);
    }
    return good;
}

// A command that ends after the quorum cannot close its session, so its report stays for a while.
// That report has the options of the earlier attempt, and the node's next command replaces it.
static void expect_successors(const struct kroll *roll, struct kvoters *missing)
{
    for (const struct kroll_node *n = roll->v; n < roll->v + roll->n; n++) {
        if (n->state >= KROLL_REFUSES) {
            (void)kvoters_add(missing, n->id);
        }
    }
}

// Earlier releases keep the members at the top, also in a cluster that has a root.
static bool list_members(struct agreement *a, struct reeve_result *r)
{
    const char *path = arena_fmt(&a->view.mem, "%s%s", a->view.root, KZ_MEMBERS);
    bool good = ask(a, REEVE_OP_CHILDREN, path, r);
    if (!good || r->children_n) {
        return good;
    }
    reeve_result_fini(r);
    return ask(a, REEVE_OP_CHILDREN, KZ_MEMBERS, r);
}

// The nodes to wait for are the voters, and all brokers that are not unregistered.
static bool find_obstacle(struct agreement *a)
{
    struct view *v = &a->view;
    struct kvoters missing = {0};
    struct reeve_result known = {0}, running = {0};
    bool good =
        expect_voters(a, &missing) && list_members(a, &known) &&
        ask(a, REEVE_OP_CHILDREN, arena_fmt(&v->mem, "%s%s", v->root, KZ_BROKER_IDS), &running);
    for (size_t i = 0; i < known.children_n; i++) {
        expect(a, strtol(known.children[i], NULL, 10), &missing);
    }
    expect_successors(&v->roll, &missing);
    v->brokers_version = running.error ? -1 : running.stat.version;
    for (size_t i = 0; i < missing.n; i++) {
        v->obstacle = arena_fmt(&v->mem, "%s%s %d", i ? v->obstacle : "the command on",
                                i               ? ","
                                : missing.n > 1 ? " the nodes"
                                                : " node",
                                missing.ids[i]);
    }
    // The session of a broker can outlast its stop. A command that has its locks proves that stop.
    for (size_t i = 0; i < running.children_n && !v->obstacle; i++) {
        const struct kroll_node *n =
            kroll_find(&v->roll, (int32_t)strtol(running.children[i], NULL, 10));
        if (!n || !n->is_broker) {
            v->obstacle = arena_fmt(&v->mem, "broker %s to stop, or for its session to end",
                                    running.children[i]);
        }
    }
    reeve_result_fini(&known);
    reeve_result_fini(&running);
    return good;
}

static bool look(struct agreement *a)
{
    struct view *v = &a->view;
    arena_fini(&v->mem);
    *v = (struct view){0};
    if (reeve_wait_connected(a->zk, POLL_MS) || !read_id(a) || !read_reports(a) ||
        !find_obstacle(a)) {
        return false;
    }
    v->round = (uint64_t)v->brokers_version;
    for (size_t i = 0; i < v->roll.n; i++) {
        v->round = hash_bytes(v->round + v->roll.v[i].is_voter, slice_str(v->checks[i].path)) >> 1;
    }
    return true;
}

// ---- this node's report

static void send_report(struct agreement *a)
{
    struct buf text = {0};
    kroll_encode(&text, &a->self);
    if (a->view.has_own_report) {
        struct reeve_request q = reeve_request_set(a->report, text.p, text.n, REEVE_ANY_VERSION);
        call(a, &q, NULL);
    } else {
        struct reeve_result r;
        struct reeve_request q = reeve_request_create(KZ_BACK, NULL, 0, REEVE_PERSISTENT);
        call(a, &q, NULL);
        q = reeve_request_create(arena_fmt(&a->view.mem, "%s/%010d-", KZ_BACK, a->self.id), text.p,
                                 text.n, REEVE_EPHEMERAL | REEVE_SEQUENTIAL);
        a->report = call(a, &q, &r) ? NULL : arena_fmt(&a->b->mem, "%s", r.created);
        reeve_result_fini(&r);
    }
    buf_fini(&text);
}

static void set_state(struct agreement *a, enum kroll_state state, struct slice text)
{
    a->self.state = state;
    a->self.round = a->view.round;
    a->self.text = arena_copy(&a->b->mem, text);
}

static bool is_reported(const struct agreement *a)
{
    const struct kroll_node *own = kroll_find(&a->view.roll, a->self.id);
    return a->view.has_own_report && own->state == a->self.state && own->round == a->self.round;
}

static struct kroll_node describe_self(struct agreement *a, const char *host_name)
{
    const struct ksettings *s = a->b->set;
    const struct klistener *l = &s->quorum->listeners[0];
    const char *options = arena_fmt(&a->b->mem, "%d", a->order->level);
    for (size_t i = 0; i < a->order->without.n; i++) {
        options = arena_fmt(&a->b->mem, "%s %d", options, a->order->without.ids[i]);
    }
    struct kroll_node self = {.id = (int32_t)s->broker_id,
                              .is_broker = s->is_broker,
                              .is_controller = s->is_controller,
                              .is_clean = a->b->is_clean,
                              .has_fixed_voters = s->voters_n > 0,
                              .has_former_hash = s->coordinator_hash == HASH_FORMER,
                              .has_kafkas_hash = s->coordinator_hash == HASH_KAFKA,
                              .keeps_topics = !s->delete_topics,
                              .min_insync = (int32_t)s->topic.min_insync_replicas,
                              .options = slice_str(options)};
    if (s->is_controller) {
        self.listener = slice_str(l->name);
        self.host = slice_str(*l->advertised_host ? l->advertised_host : host_name);
        self.port = l->advertised_port ? l->advertised_port : l->port;
    }
    return self;
}

// ---- the two phases

// Returns NULL, or why this set of nodes cannot go back. A voter that is left out gets no snapshot,
// and Kafka's empty voters could elect a leader. It may still run, and so be a part of the quorum.
static const char *judge_roll(const struct agreement *a)
{
    const struct kroll *roll = &a->view.roll;
    const struct ksettings *s = a->b->set;
    size_t absent = 0, voters = 0;
    for (size_t i = 0; i < s->voters_n; i++) {
        absent += !kroll_find(roll, s->voters[i].id);
    }
    for (size_t i = 0; i < roll->n; i++) {
        if (!slice_eq(roll->v[i].options, a->self.options)) {
            return "--release and --without must be the same on all nodes\n";
        }
        voters += roll->v[i].is_voter && roll->v[i].is_controller;
    }
    if (2 * voters <= a->view.voters_n) {
        return "most voters must take part; stop the controllers, and run the command there, too\n";
    }
    return absent && 2 * absent >= s->voters_n
               ? "most nodes of controller.quorum.voters must take part\n"
               : NULL;
}

// A node that does not answer leaves its state as it is, and tries again.
static void stage(struct agreement *a)
{
    struct view *v = &a->view;
    const char *top =
        *v->root ? arena_fmt(&v->mem, "%.*s", (int)strcspn(v->root + 1, "/"), v->root + 1) : NULL;
    struct tree_copy copy = {.zk = a->zk,
                             .log = a->log,
                             .root = "",
                             .cluster_id = v->cluster_id,
                             .other_top = top && !tree_copy_has_top("", top) ? top : NULL,
                             .session_ms = (int32_t)a->b->set->session_ms};
    struct tree *tree;
    if (tree_copy_read(&copy, &tree)) {
        return;
    }
    char id[KROLL_ID_TEXT + 1];
    struct kexport x = {.tree = tree, .roll = &v->roll, .set = a->b->set, .level = a->order->level};
    enum err e = kexport_run(&x);
    e = e ? e : kback_stage(a->b, &x, id);
    if (e && !x.why.n) {
        buf_fmt(&x.why, "its files cannot be read or written: %s\n", err_text(e));
    }
    set_state(a, e ? KROLL_REFUSES : KROLL_STAGED, e ? buf_slice(&x.why) : slice_str(id));
    buf_clear(&a->notes);
    buf_put_slice(&a->notes, buf_slice(&x.notes));
    kexport_fini(&x);
    tree_free(&tree);
}

// The next look shows whether it has succeeded.
static void raise_fence(struct agreement *a)
{
    struct view *v = &a->view;
    struct buf json = {0};
    kznode_put_cluster_id(
        &json, arena_fmt(&v->mem, KFENCE_BACK "%.*s:%s", SLICE_ARG(a->self.text), v->cluster_id));
    struct reeve_request multi = reeve_request_of(REEVE_OP_MULTI, "/");
    size_t n = v->roll.n;
    if (v->brokers_version >= 0) {
        v->checks[n] =
            reeve_request_of(REEVE_OP_CHECK, arena_fmt(&v->mem, "%s%s", v->root, KZ_BROKER_IDS));
        v->checks[n++].version = v->brokers_version;
    }
    v->checks[n++] = reeve_request_set(arena_fmt(&v->mem, "%s%s", v->root, KZ_CLUSTER_ID), json.p,
                                       json.n, v->id_version);
    multi.parts = v->checks;
    multi.parts_n = n;
    call(a, &multi, NULL);
    buf_fini(&json);
}

static void decide(struct agreement *a)
{
    struct view *v = &a->view;
    for (const struct kroll_node *n = v->roll.v; n < v->roll.v + v->roll.n; n++) {
        if (n->state != KROLL_STAGED || n->round != v->round) {
            v->obstacle = arena_fmt(&v->mem, "node %d to write the metadata", n->id);
            return;
        }
        if (!slice_eq(n->text, a->self.text)) {
            set_state(a, KROLL_REFUSES,
                      SLICE_LIT("the nodes have computed different metadata; give all of them the "
                                "same release of reeve-broker\n"));
            return;
        }
    }
    raise_fence(a);
}

// ---- the end

static bool pause_briefly(struct agreement *a)
{
    unsigned ends = EMBEDDED_SIGNALLED | EMBEDDED_FAILED;
    return !(embedded_wait(a->embedded, ends, POLL_MS) & ends);
}

// The others need the quorum until they know the outcome. They take it along when they end, and a
// request would then wait for a connection that never comes.
static void leave(struct agreement *a)
{
    int64_t end_ms = reeve_now_ms(a->zk) + LEAVE_MS;
    a->timeout_ms = LEAVE_REQUEST_MS;
    if (a->self.state != KROLL_REFUSES) {
        set_state(a, KROLL_LEAVES, SLICE_NULL);
    }
    send_report(a);
    while (look(a) && reeve_now_ms(a->zk) < end_ms) {
        if (!is_reported(a)) { // an election can have lost it
            send_report(a);
        }
        bool is_needed = false;
        for (size_t i = 0; i < a->view.roll.n; i++) {
            is_needed |= a->view.roll.v[i].state < KROLL_REFUSES;
        }
        if (!is_needed || !pause_briefly(a)) {
            return;
        }
    }
}

static enum err accept_fence(struct agreement *a)
{
    const char *fence = a->view.stored_id;
    if (!slice_has_prefix(slice_str(fence), SLICE_LIT(KFENCE_BACK))) {
        log_error(a->log, "`reeve-broker move` has taken the metadata away from the controllers");
        return ERR_INVALID;
    }
    enum err e = kback_commit(
        a->b, arena_fmt(&a->view.mem, "%.*s", KROLL_ID_TEXT, fence + strlen(KFENCE_BACK)));
    if (e == ERR_NOTFOUND) {
        log_error(a->log, "the cluster has gone back to Kafka without this node; give Kafka empty "
                          "directories here");
    }
    for (struct slice rest = buf_slice(&a->notes); !e && rest.n;) {
        struct slice line = ksetting_next_word(&rest, '\n');
        log_warn(a->log, "%.*s", SLICE_ARG(line));
    }
    return e;
}

// Logs the reasons, if this node or another one refuses. The round of a refusal ends when a node
// leaves, but the report of an earlier command cannot have a round that this one has seen.
static bool is_refused(struct agreement *a)
{
    const struct kroll_node *refuser = a->self.state == KROLL_REFUSES ? &a->self : NULL;
    for (size_t i = 0; i < a->view.roll.n && !refuser && a->view.has_own_report; i++) {
        const struct kroll_node *n = &a->view.roll.v[i];
        bool is_current = n->round == a->view.round || (a->self.state && n->round == a->self.round);
        refuser = n->state == KROLL_REFUSES && is_current ? n : NULL;
    }
    for (struct slice rest = refuser ? refuser->text : SLICE_NULL; rest.n;) {
        struct slice line = ksetting_next_word(&rest, '\n');
        log_error(a->log, "node %d: %.*s", refuser->id, SLICE_ARG(line));
    }
    if (refuser) {
        log_error(a->log, "the cluster stays with reeve-broker, and can be started as before");
    }
    return refuser;
}

static void step(struct agreement *a)
{
    struct view *v = &a->view;
    if (!is_reported(a)) {
        if (kback_directory_id(a->b, v->cluster_id, &a->self.directory_id)) {
            set_state(a, KROLL_REFUSES, SLICE_LIT("its meta.properties cannot be used\n"));
        }
        send_report(a);
    } else if (v->obstacle) {
        return;
    } else if (judge_roll(a)) {
        set_state(a, KROLL_REFUSES, slice_str(judge_roll(a)));
    } else if (a->self.state != KROLL_STAGED || a->self.round != v->round) {
        stage(a);
    } else {
        decide(a);
    }
}

static void hint(struct agreement *a, const char *obstacle)
{
    int64_t now_ms = reeve_now_ms(a->zk);
    if (obstacle && now_ms >= a->hint_at_ms) {
        log_warn(a->log, "waiting for %s", obstacle);
        a->hint_at_ms = now_ms + HINT_AGAIN_MS;
    }
}

static enum err agree(struct agreement *a)
{
    a->hint_at_ms = reeve_now_ms(a->zk) + HINT_MS;
    do {
        if (!look(a)) {
            hint(a, "the command on most controllers. If it has already ended on the other nodes, "
                    "repeat it here with --finish and the id that it has printed there");
            continue;
        }
        bool is_fenced = kfence_is_up(slice_str(a->view.stored_id));
        if (is_fenced || is_refused(a)) {
            enum err e = is_fenced ? accept_fence(a) : ERR_INVALID;
            leave(a);
            return e;
        }
        step(a);
        hint(a, a->view.obstacle);
    } while (pause_briefly(a));
    log_error(a->log, "interrupted. If the command has succeeded on another node, repeat it here; "
                      "otherwise the cluster can be started as before");
    return ERR_CLOSED;
}

enum err back_agree(struct kback *b, const struct back_order *o)
{
    struct agreement a = {.b = b, .order = o, .log = &b->env->log};
    char host_name[256] = "";
    options_find_host_name(b->set, host_name, sizeof(host_name));
    a.self = describe_self(&a, host_name);
    struct kquorum_options quorum = {.set = b->set, .format = &o->format, .host_name = host_name};
    struct reeve_options client = {.servers = "127.0.0.1",
                                   .session_timeout_ms = (int32_t)b->set->session_ms,
                                   .close_timeout_ms = CLOSE_MS};
    enum err e = embedded_start_quorum(&quorum, &a.embedded);
    e = e ? e : reeve_new(&a.zk, &client) ? ERR_IO : ERR_OK;
    if (!e) {
        embedded_admit(a.embedded, a.zk);
        e = reeve_start(a.zk) ? ERR_IO : agree(&a);
        reeve_close(&a.zk);
    }
    embedded_stop(&a.embedded);
    arena_fini(&a.view.mem);
    buf_fini(&a.notes);
    return e;
}

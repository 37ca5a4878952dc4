// SPDX-License-Identifier: Apache-2.0
//
// Generated requests (kgenerate.h) of every kind and version against a whole broker, from clients
// with all rights, with some, with none, and without a login. The broker must not abort, its
// responses must be decodable, and no request may take too much memory or pause the loop too long.
// With every fourth seed the clients log in with tokens, which expire, and also send extreme ones.
//
// Each seed is one broker and one history. REEVE_SEED is the first seed, REEVE_SECONDS makes the
// search go on for so long with the largest requests, and REEVE_SEEDS for so many seeds.
// REEVE_TRACE prints each request.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"
#include "test/support/kgenerate.h"
#include "test/support/search.h"
#include "test/support/token_kit.h"

enum {
    SEEDS = 4,
    REQUESTS = 600, // of a seed
    SHORT_ITEMS_MAX = 20000,
    WIDE = 2000,        // partitions of a topic that another broker leads
    OTHER_TOPICS = 200, // and those with one partition
    OTHER = 8,          // that broker
    READ_MAX = 64 * 1024,
    MEMORY_MAX = KLIMIT_REQUESTS_BYTES // for what one client sends at a time
};

#define SECURED                                                                                 \
    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\n"                                 \
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=PLAIN\n" \
    "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "        \
    "username=\"admin\" password=\"p\" user_admin=\"p\" user_member=\"p\" user_guest=\"p\";\n"  \
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:admin\n"
#define TOKENS                                                            \
    "listener.name.plaintext.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\n" \
    "sasl.oauthbearer.jwks.endpoint.url=https://issuer/keys\n"            \
    "sasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.expected.audience=a\n"
#define COMMON "group.initial.rebalance.delay.ms=0\n"

enum user { ADMIN, MEMBER, GUEST, STRANGER, USERS };
static const char *const user_names[USERS] = {"admin", "member", "guest", "a stranger"};

struct world {
    struct krig *r;
    struct kgenerate g;
    bool is_secured, has_tokens;
    uint8_t key; // with which the issuer signs
    struct arena issuer_mem;
    uint32_t conns[USERS]; // 0: not connected
    struct kcluster_change **asks;
    size_t asks_n, asks_cap;
    int64_t pause_ns; // the longest since the present request was sent
};

// ---- measuring

// Since the present request was sent.
static struct search_heap heap = {.fatal = 4 * (int64_t)MEMORY_MAX};
static struct env_ops fake_ops;
static int64_t network_ns; // spent in the fake network, which copies all that is sent

static size_t send_unmeasured(struct env *e, uint32_t conn, struct buf *b)
{
    struct search_heap *counter = search_heap;
    int64_t begin = search_cpu_ns();
    search_heap = NULL;
    size_t unsent = fake_ops.send(e, conn, b);
    search_heap = counter;
    network_ns += search_cpu_ns() - begin;
    return unsent;
}

// Each look at this clock uses up the time of a turn. So the history does not depend on the
// machine, and a pause is the work of one request.
static struct mono hasty_clock(struct env *e)
{
    static int64_t looks;
    return (struct mono){e->now.ns + ++looks * KLIMIT_TURN_US * 1000};
}

// One round of the loop: an event, unless it is NULL, and the turn that follows.
static void run_round(struct world *w, const struct env_event *ev)
{
    int64_t begin = search_cpu_ns() - network_ns;
    w->r->f->env.now.ns++;
    search_heap = &heap;
    if (ev) {
        krig_step(w->r, *ev);
    }
    krig_end_round(w->r);
    search_heap = NULL;
    int64_t ns = search_cpu_ns() - network_ns - begin;
    w->pause_ns = ns > w->pause_ns ? ns : w->pause_ns;
}

// ---- the cluster, which stores what it is asked to store

static void on_ask(void *ctx, struct kcluster_change *a)
{
    struct world *w = ctx;
    mem_grow((void **)&w->asks, &w->asks_cap, w->asks_n + 1, sizeof(struct kcluster_change *));
    w->asks[w->asks_n++] = a;
}

static void tell(struct world *w, struct kcluster_update *n)
{
    n->job.env = &w->r->f->env;
    krig_step(w->r, (struct env_event){.type = ENV_JOB_DONE, .job = &n->job});
}

static void tell_foreign_topic(struct world *w, const char *name, int32_t partitions)
{
    static const int32_t ids[] = {OTHER};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_partition *p = arena_alloc(&n->mem, (size_t)partitions * sizeof(*p));
    for (int32_t i = 0; i < partitions; i++) {
        p[i] = (struct kcluster_partition){
            .leader = OTHER, .replicas = ids, .isr = ids, .replicas_n = 1, .isr_n = 1};
    }
    *t = (struct kcluster_topic){
        .name = arena_copy(&n->mem, slice_str(name)), .partitions = p, .partitions_n = partitions};
    memcpy(t->id, name, t->name.n);
    n->topic = t;
    tell(w, n);
}

// The settings of entities are stored, so that extreme ones come back in responses.
static void store(struct world *w, const struct kcluster_change *a)
{
    bool removes = a->removes_acls;
    for (int32_t i = 0; i < a->topic.settings_n; i++) {
        removes |= !a->topic.settings[i].value.p;
    }
    if (a->type == KCLUSTER_CONFIGURE_ENTITY && !removes) {
        krig_tell_entity(w->r, (const char *)a->topic.name.p, a->topic.settings,
                         a->topic.settings_n);
    }
}

// Answers the asks in groups, as they would arrive. False: there was none.
static bool answer_asks(struct world *w)
{
    enum { TOGETHER = 100 };
    size_t i = 0;
    for (; i < w->asks_n; i++) {
        search_heap = &heap;
        struct kcluster_update *n = kcluster_update_new(KCLUSTER_RESULT);
        n->change = w->asks[i]->id;
        n->job.env = &w->r->f->env;
        bool is_stored = w->asks[i]->type == KCLUSTER_CONFIGURE_ENTITY ||
                         w->asks[i]->type == KCLUSTER_PRODUCER_IDS;
        n->error = is_stored ? KERR_NONE : KERR_NOT_CONTROLLER;
        store(w, w->asks[i]);
        kcluster_change_free(&w->asks[i]);
        if (i % TOGETHER) {
            tell(w, n);
        } else {
            run_round(w, &(struct env_event){.type = ENV_JOB_DONE, .job = &n->job});
        }
    }
    search_heap = NULL;
    w->asks_n = 0;
    return i > 0;
}

// ---- the loop

static bool run_job(struct world *w)
{
    search_heap = &heap;
    struct env_job *job = krig_run_any(w->r);
    search_heap = NULL;
    if (job) {
        run_round(w, &(struct env_event){.type = ENV_JOB_DONE, .job = job});
    }
    return job != NULL;
}

static bool run_timer(struct world *w)
{
    struct fake_env *f = w->r->f;
    bool is_due = f->net.timer_at.ns <= f->env.now.ns;
    if (is_due) {
        f->net.timer_at.ns = INT64_MAX;
        run_round(w, &(struct env_event){.type = ENV_TIMER});
    }
    return is_due;
}

static void settle(struct world *w, int64_t after_ms)
{
    fake_env_pass_ms(w->r->f, after_ms);
    do {
        run_round(w, NULL);
        while (run_job(w) || run_timer(w)) {
        }
    } while (answer_asks(w));
}

// ---- clients

static void disconnect(struct world *w, enum user u)
{
    fake_net_gone(&w->r->f->net, w->conns[u]);
    run_round(w, &(struct env_event){.type = ENV_CLOSED, .conn = w->conns[u]});
    w->conns[u] = 0;
    settle(w, 0);
}

static void send_bytes(struct world *w, uint32_t conn, struct slice bytes)
{
    const struct fake_conn *c = &w->r->f->net.conns[conn];
    while (bytes.n && !c->closing && !c->paused) {
        struct slice read = slice_head(bytes, bytes.n < READ_MAX ? bytes.n : READ_MAX);
        run_round(w, &(struct env_event){.type = ENV_DATA, .conn = conn, .data = read});
        bytes = slice_skip(bytes, read.n);
        if (c->paused) {
            settle(w, 0);
        }
    }
    settle(w, 0);
}

// Returns the last response, after it has read all. NULL: there is none.
static const void *read_responses(struct world *w, uint32_t conn, int16_t key, int16_t version)
{
    struct fake_conn *c = &w->r->f->net.conns[conn];
    const void *response = NULL;
    while (krig_has_answer(w->r, conn)) {
        arena_reset(&w->r->mem);
        response = krig_answer(w->r, conn, key, version, 1);
        kgenerate_learn(&w->g, kapi_response_form(kapi_find(key), version), response);
    }
    c->sent.n = c->read = 0;
    return response;
}

static const void *ask(struct world *w, uint32_t conn, int16_t key, int16_t version,
                       const void *msg)
{
    struct buf b = {0};
    krig_put_request(&b, key, version, 1, msg);
    send_bytes(w, conn, buf_slice(&b));
    buf_fini(&b);
    return read_responses(w, conn, key, version);
}

// ---- tokens

static void change_key(struct world *w)
{
    w->r->f->web.status = 200;
    w->r->f->web.body = token_kit_keys(++w->key, &w->issuer_mem);
}

static size_t below(struct world *w, size_t n)
{
    return (size_t)rng_below(&w->g.rng, n);
}

static const char *repeated(struct world *w, const char *text, struct arena *mem)
{
    static const size_t lengths[] = {300, 3000, 40000, 400000};
    size_t one = strlen(text), n = lengths[below(w, 4)] / one;
    char *all = arena_zalloc(mem, n * one + 1);
    for (size_t i = 0; i < n * one; i++) {
        all[i] = text[i % one];
    }
    return all;
}

static const char *odd_json(struct world *w, struct arena *mem)
{
    static const char *const values[] = {
        "null", "-1",          "0",        "1e308",     "1e999", "9223372036854775808",
        "\"\"", "\"\\u0000\"", "\"\xff\"", "\"%n\\n\"", "{}",    "1,\"sub\":\"admin\""};
    switch (below(w, 6)) {
    case 0:
        return arena_fmt(mem, "\"%s\"", repeated(w, "a", mem));
    case 1:
        return arena_fmt(mem, "[%s\"a\"]", repeated(w, "{},", mem));
    case 2:
        return repeated(w, "[", mem);
    default:
        return values[below(w, sizeof(values) / sizeof(*values))];
    }
}

// How a login differs from a good one. Those from WRONG_KEY on must fail.
enum flaw { NO_FLAW, ODD_CLAIM, EXTENSIONS, WRONG_KEY, EXPIRED, CHANGED, CUT, ODD_HEADER, FLAWS };

static struct slice make_token(struct world *w, enum user u, enum flaw flaw, struct arena *mem)
{
    long long now_s = w->r->f->env.wall.ms / 1000;
    long long life_s = flaw == EXPIRED ? -60 : 10 << below(w, 8);
    const char *v[] = {"\"i\"", "\"a\"", arena_fmt(mem, "\"%s\"", user_names[u]),
                       "0",     "0",     arena_fmt(mem, "%lld", now_s + life_s),
                       "[]"};
    if (flaw == ODD_CLAIM) {
        v[below(w, sizeof(v) / sizeof(*v))] = odd_json(w, mem);
    }
    const char *claims = arena_fmt(
        mem, "{\"iss\":%s,\"aud\":%s,\"sub\":%s,\"iat\":%s,\"nbf\":%s,\"exp\":%s,\"groups\":%s}",
        v[0], v[1], v[2], v[3], v[4], v[5], v[6]);
    struct slice token = token_kit_sign(flaw == WRONG_KEY ? 0 : w->key, slice_str(claims), mem);
    if (flaw == CHANGED) { // some bits of the last character do not count
        ((uint8_t *)(uintptr_t)token.p)[below(w, token.n - 1)] ^= (uint8_t)(1 + below(w, 255));
    } else if (flaw == CUT) {
        token.n = below(w, token.n);
    } else if (flaw == ODD_HEADER) { // {"alg":"EdDSA","kid":[ and then [[[ or {}, again and again
        const char *filler = repeated(w, below(w, 2) ? "W1tb" : "e30s", mem);
        slice_cut(&token, '.');
        token = slice_str(arena_fmt(mem, "eyJhbGciOiJFZERTQSIsImtpZCI6ICBb%se31dfQ.%.*s", filler,
                                    SLICE_ARG(token)));
    }
    return token;
}

// The first login of a connection, or a later one. Returns whether it has succeeded.
static bool send_token(struct world *w, uint32_t conn, enum user u, enum flaw flaw)
{
    struct arena mem = {0};
    const struct fake_conn *c = &w->r->f->net.conns[conn];
    struct slice token = make_token(w, u, flaw, &mem);
    const char *more = flaw == EXTENSIONS ? repeated(w, "k=v\001", &mem) : "";
    struct sasl_authenticate_request q = {
        slice_str(arena_fmt(&mem, "n,,\001auth=Bearer %.*s\001%s\001", SLICE_ARG(token), more))};
    ask(w, conn, KAPI_sasl_handshake, 1,
        &(struct sasl_handshake_request){SLICE_LIT("OAUTHBEARER")});
    const struct sasl_authenticate_response *a = ask(w, conn, KAPI_sasl_authenticate, 1, &q);
    arena_fini(&mem);
    if (!a && !c->closing && below(w, 8) + (flaw == NO_FLAW)) { // or the client gives up
        settle(w, KLIMIT_ISSUER_PAUSE_MS);
        settle(w, 100); // a refusal then waits for connection.failed.authentication.delay.ms
        a = read_responses(w, conn, KAPI_sasl_authenticate, 1);
        assert_true(a || c->closing);
    }
    return a && !a->error_code && !a->auth_bytes.n;
}

// ---- logins

static uint32_t connect_as(struct world *w, enum user u)
{
    if (w->conns[u]) {
        return w->conns[u];
    }
    uint32_t conn = w->conns[u] = krig_connect(w->r);
    if (w->has_tokens && u != STRANGER) {
        assert_true(send_token(w, conn, u, NO_FLAW));
    } else if (w->is_secured && u != STRANGER) {
        char token[32];
        int n = snprintf(token, sizeof(token), "%c%s%cp", 0, user_names[u], 0);
        ask(w, conn, KAPI_sasl_handshake, 1, &(struct sasl_handshake_request){SLICE_LIT("PLAIN")});
        ask(w, conn, KAPI_sasl_authenticate, 1,
            &(struct sasl_authenticate_request){slice_of(token, (size_t)n)});
    }
    return conn;
}

// ---- a broker that is in use

static void tell_acls(struct world *w)
{
    enum { USERS_OF_ALL = 300 };
    struct kcluster_setting acls[USERS_OF_ALL];
    for (int i = 0; i < USERS_OF_ALL; i++) {
        acls[i] = (struct kcluster_setting){i ? slice_str(arena_fmt(&w->r->mem, "User:u%d", i))
                                              : SLICE_LIT("User:member"),
                                            SLICE_LIT("Allow All *")};
        krig_tell_entity(w->r, arena_fmt(&w->r->mem, "acls/prefixed/Topic/%.*d", 1 + i % 40, i),
                         &acls[i], 1);
    }
    krig_tell_entity(w->r, "acls/literal/Topic/*", acls, USERS_OF_ALL);
    krig_tell_entity(w->r, "acls/literal/Group/*", acls, USERS_OF_ALL);
    krig_tell_entity(w->r, "acls/prefixed/TransactionalId/x", acls, 1);
    krig_tell_setting(w->r, "acls/prefixed/Topic/comp", "User:member", "Deny All *");
}

static void commit_offsets(struct world *w, uint32_t conn)
{
    struct arena mem = {0};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("wide"),
        .partitions = kmsg_make(&mem, &kmsg_offset_commit_request_partition, WIDE),
        .partitions_n = WIDE};
    for (int32_t i = 0; i < WIDE; i++) {
        t.partitions[i].partition_index = i;
        t.partitions[i].committed_metadata =
            i ? SLICE_LIT("") : slice_str(arena_fmt(&mem, "%4000d", 0));
    }
    const struct offset_commit_response *a = ask(
        w, conn, KAPI_offset_commit, 0,
        &(struct offset_commit_request){.group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1});
    assert_int_equal(a->topics[0].partitions[0].error_code, 0);
    arena_fini(&mem);
}

// The share group "g" reads "t" from its start.
static void open_queue(struct world *w, uint32_t conn)
{
    struct initialize_share_group_state_request_partition p[] = {{0, 1, 0}, {1, 1, 0}, {2, 1, 0}};
    struct initialize_share_group_state_request_topic t = {{"t"}, p, 3};
    krig_feature(w->r, KFEATURE_SHARE, 2);
    assert_non_null(ask(w, conn, KAPI_initialize_share_group_state, 0,
                        &(struct initialize_share_group_state_request){SLICE_LIT("g"), &t, 1}));
    buf_put_slice(&w->g.learned[0].text, SLICE_LIT("m")); // a member id that nobody has to assign
}

// "h" is a consumer group, whose member has all partitions of "wide" and "t".
static void open_consumer_group(struct world *w, uint32_t conn)
{
    struct consumer_group_heartbeat_request_topic_partition none = {0};
    struct consumer_group_heartbeat_request q = {
        .group_id = SLICE_LIT("h"),
        .member_id = SLICE_LIT("m"),
        .instance_id = SLICE_LIT("i"),
        .rebalance_timeout_ms = 60000,
        .subscribed_topic_names = (struct slice[]){SLICE_LIT("wide"), SLICE_LIT("t")},
        .subscribed_topic_names_n = 2,
        .topic_partitions = &none};
    krig_feature(w->r, KFEATURE_GROUP, 1);
    const struct consumer_group_heartbeat_response *a =
        ask(w, conn, KAPI_consumer_group_heartbeat, 1, &q);
    assert_int_equal(a->member_epoch, 2);
}

static void open_world(struct world *w, uint64_t seed)
{
    w->is_secured = seed % 2;
    w->has_tokens = seed % 4 == 3;
    w->r = krig_new(w->has_tokens   ? SECURED TOKENS COMMON
                    : w->is_secured ? SECURED COMMON
                                    : COMMON);
    change_key(w);
    w->g.rng.state = seed;
    w->g.now_ms = w->r->f->env.wall.ms;
    krig_answer_ask(w->r, 0, 0); // for producer ids
    krig_topic(w->r, "__consumer_offsets", 2);
    krig_topic(w->r, "__transaction_state", 2);
    krig_topic(w->r, "__share_group_state", 2);
    krig_topic(w->r, "t", 3);
    static const struct kcluster_setting compact = {SLICE_LIT("cleanup.policy"),
                                                    SLICE_LIT("compact")};
    krig_topic_with(w->r, &(struct kcluster_topic){.name = SLICE_LIT("compacted"),
                                                   .partitions_n = 1,
                                                   .settings = &compact,
                                                   .settings_n = 1});
    tell_foreign_topic(w, "wide", WIDE);
    for (int i = 0; i < OTHER_TOPICS; i++) {
        tell_foreign_topic(w, arena_fmt(&w->r->mem, "n%d", i), 1);
    }
    tell_acls(w);
    fake_ops = w->r->f->ops;
    w->r->f->ops.send = send_unmeasured;
    w->r->f->ops.clock = hasty_clock;
    w->r->b->admin.cluster = (struct kcluster_port){.submit = on_ask, .ctx = w};
    uint32_t conn = connect_as(w, ADMIN);
    commit_offsets(w, conn);
    open_queue(w, conn);
    open_consumer_group(w, conn);
    krig_feature(w->r, KFEATURE_STREAMS, 1);
    assert_non_null(ask(w, conn, KAPI_init_producer_id, 1,
                        &(struct init_producer_id_request){.transactional_id = SLICE_LIT("x"),
                                                           .transaction_timeout_ms = 900000}));
}

static void close_world(struct world *w)
{
    w->r->f->ops.clock = fake_ops.clock;
    krig_free(&w->r);
    while (w->asks_n) {
        kcluster_change_free(&w->asks[--w->asks_n]);
    }
    mem_free((void *)w->asks);
    kgenerate_fini(&w->g);
    arena_fini(&w->issuer_mem);
}

// ---- the search

static const struct kroute *pick_route(struct world *w)
{
    // These have most states, so they come more often.
    static const int16_t keys[] = {KAPI_produce,
                                   KAPI_fetch,
                                   KAPI_join_group,
                                   KAPI_sync_group,
                                   KAPI_offset_commit,
                                   KAPI_add_partitions_to_txn,
                                   KAPI_share_fetch,
                                   KAPI_consumer_group_heartbeat,
                                   KAPI_streams_group_heartbeat};
    size_t n = kroutes_n;
    size_t i = (size_t)rng_below(&w->g.rng, n + 3 * sizeof(keys) / sizeof(*keys));
    if (i >= n) {
        int16_t key = keys[(i - n) / 3];
        for (i = 0; kroutes[i].key != key; i++) {
        }
    }
    return &kroutes[i];
}

// Sends a request. A short one may be sent many times by a client that does not read.
static void send_request(struct world *w, enum user u, const struct kapi *api, int16_t version,
                         struct buf *frame)
{
    uint32_t conn = connect_as(w, u);
    struct fake_conn *c = &w->r->f->net.conns[conn];
    size_t n = frame->n;
    c->slow = n < 200 && rng_chance(&w->g.rng, 1, 30);
    while (c->slow && frame->n + n <= (size_t)w->g.items_max) {
        uint8_t *to = buf_reserve(frame, n);
        memcpy(to, frame->p, n);
    }
    send_bytes(w, conn, buf_slice(frame));
    assert_true(c->unsent <= KLIMIT_CONN_UNSENT_BYTES + KLIMIT_RESPONSE_BYTES);
    if (!c->slow && !krig_has_answer(w->r, conn)) {
        settle(w, 1000);
    }
    // A token without a header may follow version 0 of SaslHandshake.
    bool is_over = c->slow || u == STRANGER
                       ? c->slow || api->key != KAPI_sasl_handshake || version == 0
                       : false;
    if ((!c->slow && !read_responses(w, conn, api->key, version)) || is_over || c->closing ||
        c->paused) {
        disconnect(w, u);
    }
}

static void begin_measuring(struct world *w)
{
    search_begin();
    w->pause_ns = heap.now = heap.peak = 0;
}

static void try_login(struct world *w, enum user u)
{
    enum user as = below(w, 4) ? u : (enum user)below(w, USERS);
    enum flaw flaw = below(w, 3) ? (enum flaw)below(w, FLAWS) : ODD_CLAIM;
    buf_fmt(&search_what, "a token for %s with flaw %d from %s", user_names[as], flaw,
            user_names[u]);
    begin_measuring(w);
    uint32_t conn = connect_as(w, u);
    if (below(w, 10) == 0 && w->key < UINT8_MAX) {
        change_key(w);
    }
    bool is_in = send_token(w, conn, as, flaw);
    assert_false(is_in && flaw >= WRONG_KEY);
    assert_false(is_in && as != u && u != STRANGER);
    if (!is_in) {
        assert_null(ask(w, conn, KAPI_list_groups, 0, &(struct list_groups_request){0}));
    }
    if (!is_in || u == STRANGER) {
        disconnect(w, u);
    }
}

// Puts a frame into an Envelope, in the name of a user.
static void wrap(struct buf *frame, const char *user)
{
    struct buf inner = *frame, principal = {0};
    kout_i16(&principal, 0);
    kmsg_encode(
        &principal, (struct kmsg_form){&kmsg_default_principal_data, 0, true},
        &(struct default_principal_data){.type = SLICE_LIT("User"), .name = slice_str(user)});
    *frame = (struct buf){0};
    krig_put_request(frame, KAPI_envelope, 0, 1,
                     &(struct envelope_request){slice_skip(buf_slice(&inner), 4),
                                                buf_slice(&principal), SLICE_LIT("\12\0\0\1")});
    buf_fini(&inner);
    buf_fini(&principal);
}

static void try_request(struct world *w, enum user u)
{
    const struct kroute *route = pick_route(w);
    const struct kapi *api = kapi_find(route->key);
    int16_t version =
        (int16_t)(route->first +
                  (int)rng_below(&w->g.rng, (uint64_t)(route->last - route->first) + 1));
    struct buf frame = {0};
    kgenerate_request(&w->g, api, version, &frame);
    buf_fmt(&search_what, "%s v%d of %zu bytes from %s%.*s", api->name, version, frame.n,
            w->is_secured ? user_names[u] : "anybody", SLICE_ARG(buf_slice(&w->g.shape)));
    if (below(w, 8) == 0) {
        const char *user = user_names[below(w, USERS)];
        buf_fmt(&search_what, ", in an Envelope for %s", user);
        wrap(&frame, user);
        api = kapi_find(KAPI_envelope);
        version = 0;
    }
    begin_measuring(w);
    send_request(w, u, api, version, &frame);
    buf_fini(&frame);
}

// Returns whether the broker has kept its bounds.
static bool try_one(struct world *w, uint64_t seed, int step)
{
    static const enum user users[] = {ADMIN, ADMIN, ADMIN, MEMBER, MEMBER, MEMBER, GUEST, STRANGER};
    enum user u = users[below(w, sizeof(users) / sizeof(*users))];
    buf_fmt(&search_what, "seed %llu, request %d: ", (unsigned long long)seed, step);
    if (w->has_tokens && below(w, 4) == 0) {
        try_login(w, u);
    } else {
        try_request(w, u);
    }
    buf_clear(&w->r->f->log);
    bool is_good = !search_is_too_long(w->pause_ns / 1000000) && heap.peak <= MEMORY_MAX;
    if (!is_good) {
        fprintf(stderr, "%.*s: a pause of %lld ms, %lld MB\n", SLICE_ARG(buf_slice(&search_what)),
                (long long)w->pause_ns / 1000000, (long long)heap.peak >> 20);
    }
    buf_fini(&search_what);
    return is_good;
}

static void test_generated_requests(void **state)
{
    (void)state;
    uint64_t first = search_number("REEVE_SEED", 1), seconds = search_number("REEVE_SECONDS", 0);
    uint64_t count = search_number("REEVE_SEEDS", 0), limit = first + (count ? count : SEEDS);
    bool is_full = seconds || count;
    time_t end = time(NULL) + (time_t)seconds;
    int faults = 0;
    for (uint64_t seed = first; seconds ? time(NULL) < end : seed < limit; seed++) {
        struct world w = {.g = {.items_max = is_full ? KLIMIT_REQUEST_ITEMS : SHORT_ITEMS_MAX,
                                .bomb_bytes = is_full ? 16 << 20 : 100000}};
        fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        open_world(&w, seed);
        for (int step = 0; step < REQUESTS; step++) {
            faults += !try_one(&w, seed, step);
        }
        close_world(&w);
    }
    assert_int_equal(faults, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_generated_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

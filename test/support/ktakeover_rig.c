// SPDX-License-Identifier: Apache-2.0
#include "test/support/ktakeover_rig.h"

#include <stdio.h>

#include "broker/cluster/kraft/snapshot.h"
#include "broker/storage/files/owner.h"

enum { STEP_MS = 50, BUSY_STEP_MS = 5, SETTLE_STEPS = 400, PORT = 9000, TOPIC = 9 };

// ---- what Kafka has left

void ktrig_apply(struct ktrig *r, struct kraft_record record)
{
    struct buf why = {0};
    record.version = kraft_record_of(record.type).version;
    if (kraft_image_apply(&r->image, &record, 1, &why)) {
        fprintf(stderr, "%.*s\n", SLICE_ARG(buf_slice(&why)));
        must_fail("the record is refused", __FILE__, __LINE__);
    }
}

void ktrig_plant_log(struct ktrig *r, struct ktrig_node *n, int64_t offset)
{
    char name[KRAFT_SNAPSHOT_NAME_MAX], path[PLOG_PATH_MAX];
    struct buf bytes = {0};
    r->image.end = (struct kraft_position){offset, KTRIG_EPOCH};
    must(kraft_snapshot_encode(&bytes, &r->image, &bytes) == ERR_OK);
    kraft_snapshot_name(r->image.end, name);
    plog_path(path, KTRIG_FOLDER, name, "");
    crashdisk_lose(n->f->disk, KTRIG_FOLDER);
    fake_env_plant(n->f, path, buf_slice(&bytes));
    buf_fini(&bytes);
}

void ktrig_plant_replica(struct ktrig_node *n, const char *folder, uint8_t topic, int32_t epoch)
{
    struct arena mem = {0};
    char id[KID_TEXT + 1];
    kid_fmt((const uint8_t[16]){topic}, id);
    fake_env_plant(n->f, arena_fmt(&mem, "%s/partition.metadata", folder),
                   slice_str(arena_fmt(&mem, "version: 0\ntopic_id: %s", id)));
    fake_env_plant(n->f, arena_fmt(&mem, "%s/leader-epoch-checkpoint", folder),
                   slice_str(arena_fmt(&mem, "0\n2\n0 0\n%d 5\n", epoch)));
    arena_fini(&mem);
}

static void plant_dirs(struct ktrig_node *n)
{
    char text[128];
    snprintf(text, sizeof(text), "version=1\nnode.id=%d\ncluster.id=" KTRIG_CLUSTER "\n", n->id);
    fake_env_plant(n->f, "/m/meta.properties", slice_str(text));
    if (n->is_broker) {
        fake_env_plant(n->f, "/a/meta.properties", slice_str(text));
        snprintf(text, sizeof(text), "version=0\nbroker.id=%d\ncluster.id=" KTRIG_CLUSTER, n->id);
        fake_env_plant(n->f, "/b/meta.properties", slice_str(text));
        ktrig_plant_replica(n, "/a/t-0", TOPIC, KTRIG_LEADER_EPOCH);
    }
}

static void make_image(struct ktrig *r)
{
    int32_t ids[KTRIG_NODES], n = 0;
    kraft_image_init(&r->image, 1);
    ktrig_apply(
        r, (struct kraft_record){KRAFT_FEATURE_RECORD,
                                 .feature = {SLICE_LIT(KRAFT_LEVEL_FEATURE), KRAFT_LEVEL_MAX}});
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        if (node->is_broker) {
            ids[n++] = node->id;
            ktrig_apply(r, (struct kraft_record){KRAFT_REGISTER_BROKER_RECORD,
                                                 .broker = {.broker_id = node->id}});
        }
    }
    ktrig_apply(r, (struct kraft_record){KRAFT_TOPIC_RECORD, .topic = {SLICE_LIT("t"), {{TOPIC}}}});
    struct partition_record p = {
        .topic_id = {{TOPIC}}, .leader = ids[0], .leader_epoch = KTRIG_LEADER_EPOCH};
    p.replicas = p.isr = ids;
    p.replicas_n = p.isr_n = n;
    ktrig_apply(r, (struct kraft_record){KRAFT_PARTITION_RECORD, .partition = p});
}

void ktrig_init(struct ktrig *r, const char *roles, uint64_t seed)
{
    *r = (struct ktrig){.n = (int32_t)strlen(roles)};
    must(r->n <= KTRIG_NODES);
    must(strpbrk(roles, "bx"));
    for (int32_t id = 1; id <= r->n; id++) {
        struct ktrig_node *n = &r->nodes[id];
        *n = (struct ktrig_node){.id = id,
                                 .is_controller = roles[id - 1] != 'b',
                                 .is_broker = roles[id - 1] != 'c',
                                 .settings = "",
                                 .f = fake_env_new(seed * KTRIG_NODES + (uint64_t)id)};
        n->f->env.salt = n->f->env.seed;
        n->f->env.log.level = LOG_INFO;
        n->f->ops.cut = n->f->ops.close;
    }
    make_image(r);
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        plant_dirs(node);
        ktrig_plant_log(r, node, KTRIG_OFFSET);
    }
}

void ktrig_fini(struct ktrig *r)
{
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        ktrig_kill(node, false);
    }
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        fake_env_free(&node->f);
    }
    kraft_image_fini(&r->image);
}

// ---- the network

static struct ktrig *rig_of(struct ktrig_node *n)
{
    return (struct ktrig *)(n - n->id);
}

static void deliver(struct ktrig_node *n, struct env_event ev)
{
    ev.now = n->f->env.now;
    ev.wall = n->f->env.wall;
    kquorum_step(n->q, &ev);
    kquorum_turn(n->q);
}

static bool is_reachable(const struct ktrig_node *n)
{
    return n && n->q && !n->is_cut_off && !crashdisk_is_down(n->f->disk);
}

static void answer_dial(struct ktrig_node *n, struct fake_dial *d)
{
    struct ktrig_node *to = &rig_of(n)->nodes[d->port - PORT];
    struct env_event dialed = {.type = ENV_DIAL_FAILED,
                               .dialed = {.dial = d->dial, .why = ERR_REFUSED}};
    uint32_t listener;
    d->open = false;
    if (is_reachable(n) && is_reachable(to) && fake_net_listener(&to->f->net, d->port, &listener)) {
        static const struct net_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};
        uint32_t theirs = fake_net_conn(&to->f->net);
        dialed.type = ENV_DIALED;
        dialed.conn = fake_net_conn(&n->f->net);
        n->links[dialed.conn] = (struct ktrig_link){to, theirs};
        to->links[theirs] = (struct ktrig_link){n, dialed.conn};
        deliver(to, (struct env_event){
                        .type = ENV_ACCEPT,
                        .conn = theirs,
                        .accept = {.listener = listener, .peer = loopback, .local = loopback}});
    }
    deliver(n, dialed);
}

// Returns whether something has happened.
static bool serve_conn(struct ktrig_node *n, uint32_t conn)
{
    struct fake_conn *c = &n->f->net.conns[conn];
    struct ktrig_link link = n->links[conn];
    bool is_up = is_reachable(n) && is_reachable(link.node);
    if (is_up && c->read < c->sent.n) {
        struct slice data = slice_skip(buf_slice(&c->sent), c->read);
        c->read = c->sent.n;
        if (!link.node->f->net.conns[link.conn].closing) {
            deliver(link.node,
                    (struct env_event){.type = ENV_DATA, .conn = link.conn, .data = data});
        }
        return true;
    }
    if (is_up && !c->closing) {
        return false;
    }
    if (link.node) {
        link.node->links[link.conn].node = NULL;
    }
    n->links[conn].node = NULL;
    fake_net_gone(&n->f->net, conn);
    deliver(n, (struct env_event){.type = ENV_CLOSED, .conn = conn});
    return true;
}

static bool serve_node(struct ktrig_node *n)
{
    struct fake_net *net = &n->f->net;
    bool is_busy = false;
    for (struct env_job *job; (job = fake_env_run_any(n->f)); is_busy = true) {
        deliver(n, (struct env_event){.type = ENV_JOB_DONE, .job = job});
    }
    for (struct env_event ev; fake_net_looked_up(net, &ev); is_busy = true) {
        deliver(n, ev);
    }
    for (struct fake_dial *d = net->dials; d < net->dials + FAKE_DIALS; d++) {
        if (d->open) {
            answer_dial(n, d);
            is_busy = true;
        }
    }
    for (uint32_t conn = 1; conn < FAKE_CONNS; conn++) {
        is_busy |= net->conns[conn].used && serve_conn(n, conn);
    }
    return is_busy;
}

static void pass_time(struct ktrig_node *n, int64_t ms)
{
    fake_env_pass_ms(n->f, ms);
    if (n->q) {
        deliver(n, (struct env_event){.type = ENV_TIMER});
    }
}

// ---- processes

static void configure(struct ktrig_node *n)
{
    struct buf text = {0}, why = {0};
    const char *comma = "";
    buf_fmt(&text, "node.id=%d\ncontroller.listener.names=CONTROLLER\nmetadata.log.dir=/m\n",
            n->id);
    buf_fmt(&text, "process.roles=%s\nlog.dirs=%s\nlisteners=%s",
            !n->is_broker      ? "controller"
            : n->is_controller ? "broker,controller"
                               : "broker",
            n->is_broker ? "/a,/b" : "/m", n->is_broker ? "PLAINTEXT://:1" : "");
    if (n->is_controller) {
        buf_fmt(&text, "%sCONTROLLER://localhost:%d", n->is_broker ? "," : "", PORT + n->id);
    }
    buf_fmt(&text, "\ncontroller.quorum.voters=");
    const struct ktrig *r = rig_of(n);
    for (const struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        if (node->is_controller) {
            buf_fmt(&text, "%s%d@localhost:%d", comma, node->id, PORT + node->id);
            comma = ",";
        }
    }
    buf_fmt(&text, "\n%s", n->settings);
    ksettings_init(&n->set);
    must(ksettings_parse(&n->set, "f", buf_slice(&text), &why) == ERR_OK);
    must(ksettings_finish(&n->set, &why, &why) == ERR_OK);
    buf_fini(&text);
    buf_fini(&why);
}

static enum err open_dir(struct env *env, const struct ksettings *s)
{
    return env->ops->make_dir(env, s->quorum_dir);
}

static void end_process(struct ktrig_node *n)
{
    memset(n->f->net.listeners, 0, sizeof(n->f->net.listeners));
    ktakeover_fini(&n->takeover);
    ksettings_fini(&n->set);
    arena_fini(&n->mem);
    fake_env_reboot(n->f, false);
}

void ktrig_start(struct ktrig_node *n)
{
    struct env *env = &n->f->env;
    must(!n->q);
    configure(n);
    env->salt += KTRIG_NODES << 20;
    n->takeover = (struct ktakeover){0};
    struct kquorum_options o = {
        .set = &n->set, .format = &n->format, .host_name = "localhost", .open_dir = open_dir};
    enum err e = kformat_read(env, &n->set, &n->mem, &n->format);
    if (!e && ktakeover_is_due(&n->format)) {
        o.takeover = &n->takeover;
        e = ktakeover_init(&n->takeover, env, &n->set, &n->format);
    }
    if (e || kquorum_new(env, &o, &n->q)) {
        end_process(n);
    }
}

void ktrig_start_all(struct ktrig *r)
{
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        if (!node->q) {
            ktrig_start(node);
        }
    }
}

// The quorum is stopped to free its memory, but it reaches neither its disk nor the network.
void ktrig_kill(struct ktrig_node *n, bool loses_power)
{
    if (n->q) {
        uint64_t bytes;
        size_t logged = n->f->log.n;
        crashdisk_crash_after(n->f->disk, 1);
        must(crashdisk_free_space(n->f->disk, &bytes) == ERR_CRASHED);
        deliver(n, (struct env_event){.type = ENV_STOP});
        for (int i = 0; serve_node(n) || !kquorum_has_stopped(n->q); i++) {
            must(i < SETTLE_STEPS);
            pass_time(n, STEP_MS);
        }
        kquorum_free(&n->q);
        n->f->log.n = logged;
        end_process(n);
    }
    fake_env_reboot(n->f, loses_power);
}

// ---- time

bool ktrig_serves(const struct ktrig_node *n)
{
    return n->q && kmember_offers(&n->q->member, KCHANNEL_SESSION);
}

static void check_history(struct ktrig *r, const struct ktrig_node *n)
{
    if (!*r->history) {
        memcpy(r->history, n->q->nodes.founding_id, sizeof(r->history));
    }
    if (strcmp(r->history, n->q->nodes.founding_id) != 0) {
        ktrig_print_logs(r);
        must_fail("two histories have served", __FILE__, __LINE__);
    }
    must(ktree_data(n->q, "/brokers/topics/t/partitions/0/state").p);
}

void ktrig_step(struct ktrig *r)
{
    bool is_busy = false;
    for (struct ktrig_node *node = r->nodes + 1; node <= r->nodes + r->n; node++) {
        is_busy |= node->q && serve_node(node);
        if (ktrig_serves(node) && !crashdisk_is_down(node->f->disk)) {
            check_history(r, node);
        }
        if (node->q && (kquorum_has_failed(node->q) || crashdisk_is_down(node->f->disk))) {
            ktrig_kill(node, false);
        }
    }
    for (int32_t id = 1; id <= r->n; id++) {
        pass_time(&r->nodes[id], is_busy ? BUSY_STEP_MS : STEP_MS);
    }
}

bool ktrig_is_settled(const struct ktrig *r)
{
    bool is = true;
    for (const struct ktrig_node *n = r->nodes + 1; n <= r->nodes + r->n; n++) {
        is &= !n->q || kquorum_is_found(n->q);
        is &= !n->q || !n->is_controller ||
              (ktrig_serves(n) && kvoters_have(&n->q->member.voters, n->id));
    }
    return is;
}

bool ktrig_settle(struct ktrig *r)
{
    const struct env *clock = &r->nodes[1].f->env;
    struct mono end = mono_add_ms(clock->now, (int64_t)SETTLE_STEPS * STEP_MS);
    while (!ktrig_is_settled(r) && clock->now.ns < end.ns) {
        ktrig_step(r);
    }
    bool some_run = false;
    for (int32_t id = 1; id <= r->n; id++) {
        some_run |= r->nodes[id].q != NULL;
    }
    return some_run && ktrig_is_settled(r);
}

// ---- looking

bool ktrig_is_guarded(struct ktrig_node *n, const char *dir)
{
    struct plog_identity id;
    must(plog_identity_load(&n->f->env, dir, &id) == ERR_OK);
    must(id.owner.broker_id == n->id);
    must(strcmp(id.owner.cluster_id, KTRIG_CLUSTER) == 0);
    return id.is_guarded;
}

static void note_file(void *has_files, const char *name, uint64_t size)
{
    (void)name, (void)size;
    *(bool *)has_files = true;
}

bool ktrig_has_files(struct ktrig_node *n, const char *dir)
{
    bool has_files = false;
    crashdisk_each(n->f->disk, dir, note_file, &has_files);
    return has_files;
}

void ktrig_print_logs(const struct ktrig *r)
{
    for (int32_t id = 1; id <= r->n; id++) {
        fprintf(stderr, "node %d:\n%.*s", id, SLICE_ARG(buf_slice(&r->nodes[id].f->log)));
    }
}

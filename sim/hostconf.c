// SPDX-License-Identifier: Apache-2.0
#include "sim/hostconf.h"

#include <stdio.h>

#include "sim/host.h"
#include "sim/world.h"

enum { TEXT_LEN = 96 };

static void set(struct host *h, const char *key, const char *value)
{
    struct buf why = {0};
    enum err e = config_set(&h->cfg, slice_str(key), slice_str(value), &why);
    must(e == ERR_OK);
    buf_fini(&why);
}

static void set_one_of(struct host *h, const char *key, const char *const *values, size_t n)
{
    set(h, key, values[world_below(h->w, n)]);
}

#define ONE_OF(...) \
    (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *)

static void set_number(struct host *h, const char *key, uint32_t n)
{
    char text[TEXT_LEN];
    snprintf(text, sizeof(text), "%u", n);
    set(h, key, text);
}

// Its generator is its own, so that seeds without SASL have the histories that they always had.
static void draw_auth(struct world *w)
{
    struct rng r = {w->opt.seed ^ 0x7361736cu};
    if (rng_chance(&r, 1, 4)) {
        w->conf.auth_step = (uint32_t)rng_below(&r, 4);
        w->conf.auth_step_next = w->conf.auth_step < 3 ? w->conf.auth_step + 1 : 3;
    }
}

// As above.
static void draw_tls(struct world *w)
{
    struct rng r = {w->opt.seed ^ 0x746c73u};
    if (rng_chance(&r, 1, 3)) {
        w->conf.tls_step = (uint32_t)rng_below(&r, 4);
        w->conf.tls_step_next = w->conf.tls_step < 3 ? w->conf.tls_step + 1 : 3;
    }
}

// As above. With the short timeouts, slow paths and short pauses cause wrong suspicions.
static void draw_suspicion(struct world *w)
{
    static const uint32_t choices[] = {0, 100, 200, 300, 500, 500};
    struct rng r = {w->opt.seed ^ 0x6c65617365u};
    w->conf.suspicion_ms = choices[rng_below(&r, sizeof(choices) / sizeof(choices[0]))];
    w->conf.has_stranger = rng_chance(&r, 1, 8);
    if (w->opt.plant == PLANT_NO_LEASE) {
        w->conf.suspicion_ms = 400;
        w->conf.has_stranger = false;
        w->conf.sync_limit = 14;
    }
}

bool hostconf_has_leases(const struct ensemble_conf *c)
{
    return c->voters + c->observers > 1 && c->suspicion_ms && !c->has_stranger;
}

void hostconf_draw(struct world *w, uint32_t voters, uint32_t observers)
{
    w->conf = (struct ensemble_conf){.voters = voters,
                                     .observers = observers,
                                     .init_limit = 6 + (uint32_t)world_below(w, 10),
                                     .sync_limit = 3 + (uint32_t)world_below(w, 5),
                                     .ports_in_lines = world_chance(w, 1, 2)};
    w->conf.observer_masters = observers && world_chance(w, 1, 2);
    draw_auth(w);
    draw_tls(w);
    draw_suspicion(w);
    w->conf.keeper = rng_chance(&(struct rng){w->opt.seed ^ 0x6b6565706572u}, 1, 2); // as above
    w->conf.expect_data = voters > 2 && (w->opt.plant == PLANT_NO_LOSS || world_chance(w, 1, 2));
}

// Guests expect a new session to see all that the former one saw. A local session does not promise
// that, so they get one only on request.
void hostconf_draw_sessions(struct world *w)
{
    static const int kinds[] = {0, 0, 0, 0, 0, 0, 0, 1, 2, 2};
    const struct options *o = &w->opt;
    struct rng r = {o->seed ^ 0x6c6f63616cu};
    int local = kinds[rng_below(&r, sizeof(kinds) / sizeof(kinds[0]))];
    bool read_only = rng_chance(&r, 1, 3);
    if (o->plant) {
        local = o->plant == PLANT_LOST_LOCAL;
        read_only = o->plant == PLANT_READ_ONLY_WRITE;
    }
    local = o->local >= 0 ? o->local : o->guests ? 0 : local;
    if (w->conf.voters + w->conf.observers > 1) {
        w->conf.local_sessions = local > 0;
        w->conf.local_upgrade = local > 1 || (local && o->guests);
        w->conf.read_only = o->read_only < 0 ? read_only : o->read_only;
    }
}

static void write_file(struct host *h, const char *path, struct slice text)
{
    int fd;
    enum err e = crashdisk_open(h->disk, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &fd);
    must(e == ERR_OK);
    e = crashdisk_write(h->disk, fd, 0, text.p, text.n);
    must(e == ERR_OK);
    e = crashdisk_sync(h->disk, fd);
    must(e == ERR_OK);
    crashdisk_close(h->disk, fd);
    e = crashdisk_sync_dir(h->disk, "/data");
    must(e == ERR_OK);
}

static void set_auth(struct host *h)
{
    static const struct slice jaas = SLICE_LIT(
        "QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_zk=x; };"
        "QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username=zk "
        "password=x; };");
    const struct ensemble_conf *c = &h->w->conf;
    uint32_t step = h->index % 2 ? c->auth_step : c->auth_step_next;
    if (step) {
        write_file(h, "/data/jaas.conf", jaas);
        set(h, "java.security.auth.login.config", "/data/jaas.conf");
        set(h, "quorum.auth.enableSasl", "true");
        set(h, "quorum.auth.learnerRequireSasl", step > 1 ? "true" : "false");
        set(h, "quorum.auth.serverRequireSasl", step > 2 ? "true" : "false");
    }
}

// The steps in which docs/operate/reeved/security.md turns TLS on in a running ensemble.
static void set_tls(struct host *h)
{
    uint32_t step = h->index % 2 ? h->w->conf.tls_step : h->w->conf.tls_step_next;
    set(h, "portUnification", step == 1 || step == 2 ? "true" : "false");
    set(h, "sslQuorum", step > 1 ? "true" : "false");
}

// The number N of its server.N line and of its myid.
static uint32_t sid_of(uint32_t index)
{
    return index + 1;
}

static void set_members(struct host *h)
{
    const struct ensemble_conf *c = &h->w->conf;
    for (uint32_t i = 0; i < c->voters + c->observers; i++) {
        char key[TEXT_LEN], value[TEXT_LEN];
        snprintf(key, sizeof(key), "server.%u", sid_of(i));
        snprintf(value, sizeof(value), "h%u:%d:%d:%s%s", i, PORT_QUORUM, PORT_ELECTION,
                 i < c->voters ? "participant" : "observer", c->ports_in_lines ? ";2181" : "");
        set(h, key, value);
    }
    set_number(h, "initLimit", c->init_limit);
    set_number(h, "syncLimit", c->sync_limit);
    set_number(h, "suspicionTimeout", c->has_stranger && h->index == 0 ? 0 : c->suspicion_ms);
    set(h, "keeperOperations", c->keeper ? "true" : "false");
    set(h, "localSessionsEnabled", c->local_sessions ? "true" : "false");
    set(h, "localSessionsUpgradingEnabled", c->local_upgrade ? "true" : "false");
    set(h, "readonlymode.enabled", c->read_only ? "true" : "false");
    if (c->observer_masters) {
        set_number(h, "observerMasterPort", PORT_OBSERVERS);
    }
    if (world_chance(h->w, 3, 4)) { // otherwise the memory also has the last seconds
        set(h, "commitLogCount", "500");
    }
    set_one_of(h, "tcpKeepAlive", ONE_OF("false", "false", "true"));
    set_one_of(h, "cnxTimeout", ONE_OF("500", "2000", "5000"));
    if (c->expect_data) {
        set(h, "db.autocreate", "false");
        hostconf_mean_empty(h);
    }
}

void hostconf_mean_empty(struct host *h)
{
    write_file(h, "/data/initialize", SLICE_LIT(""));
}

void hostconf_make(struct host *h)
{
    struct buf why = {0};
    bool alone = h->w->conf.voters + h->w->conf.observers == 1;
    if (alone || !h->w->conf.ports_in_lines) {
        set(h, "clientPort", "2181");
    }
    set(h, "dataDir", "/data");
    set_one_of(h, "dataLogDir", ONE_OF("/data", "/log"));
    set(h, "tickTime", "500");
    set(h, "extendedTypesEnabled", "true");
    set(h, "4lw.commands.whitelist", "*");
    set(h, "logLevel", "debug");
    set(h, "znode.container.checkIntervalMs", "700");
    set_one_of(h, "snapCount", ONE_OF("20", "100", "400", "100000"));
    set_one_of(h, "preAllocSize", ONE_OF("1", "4", "16", "64"));
    if (h->w->opt.readers && h->w->opt.seed % 5 == 0) { // --readers 0 keeps a seed's history
        set(h, "preAllocSize", "0");
    }
    set_one_of(h, "txnLogSizeLimitInKb", ONE_OF("-1", "8", "64"));
    set_one_of(h, "snapshot.compression.method", ONE_OF("", "", "gz", "snappy"));
    set_one_of(h, "globalOutstandingLimit", ONE_OF("4", "100", "1000"));
    set_one_of(h, "maxClientCnxns", ONE_OF("0", "60"));
    set_one_of(h, "serializeLastProcessedZxid.enabled", ONE_OF("true", "false"));
    if (!alone) {
        char text[TEXT_LEN];
        int n = snprintf(text, sizeof(text), "%u\n", sid_of(h->index));
        set_members(h);
        write_file(h, "/data/myid", slice_of(text, (size_t)n));
        set_auth(h);
        set_tls(h);
    }
    enum err e = config_finish(&h->cfg, &why, &why);
    if (e) {
        report_fail(&h->w->report, "the settings are refused: %.*s", (int)why.n,
                    (const char *)why.p);
    }
    buf_fini(&why);
}

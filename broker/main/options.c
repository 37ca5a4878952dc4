// SPDX-License-Identifier: Apache-2.0
#include "broker/main/options.h"

#include <getopt.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/commit.h"
#include "base/hash.h"
#include "broker/outbound/os/java_options.h"
#include "broker/outbound/os/providers.h"
#include "broker/storage/files/names.h"
#include "broker/storage/files/owner.h"
#include "limits.h"
#include "node/version.h"
#include "os/cgroup.h"

static const char usage[] =
    "usage: reeve-broker [options] [server.properties]\n"
    "       reeve-broker dev --help\n"
    "       reeve-broker init --help\n"
    "       reeve-broker format --help\n"
    "       reeve-broker move --help\n"
    "\n"
    "Serves Kafka's protocol in the foreground. Without a file it is a whole Kafka of one broker:\n"
    "it serves on 127.0.0.1:9092, keeps its data in ./data/kafka, and runs the coordination\n"
    "service inside.\n"
    "\n"
    "  --single-node       without a file: a new folder becomes a cluster of one node with\n"
    "                      process.roles, whose controller has port 9093. A folder keeps its mode\n"
    "  --embedded          run the coordination service inside; zookeeper.connect is not used\n"
    "  --data-dir DIR      where logs and the coordination service keep their data\n"
    "  --set KEY=VALUE     any key of server.properties; may be given many times\n"
    "  --override KEY=VALUE  the same, as kafka-server-start takes it\n"
    "  --check-config      try the configuration without starting: say what is wrong or has no\n"
    "                      effect, and print the values that are not Kafka's defaults; for\n"
    "                      a node of Kafka, also say whether and how it can be taken over\n"
    "  --check-store       the same, and also write, read, list and delete one small object in\n"
    "                      the store of tiered storage\n"
    "  --version\n"
    "  --help              this; --help=keys: every key of server.properties with its default\n"
    "\n"
    "The command line replaces the file. SIGTERM and SIGINT stop cleanly. Log lines go to "
    "stderr.\n";

static int print_help(const char *topic)
{
    if (!topic) {
        fputs(usage, stdout);
        return 0;
    }
    if (strcmp(topic, "keys") != 0) {
        fprintf(stderr, "reeve-broker: --help=%s: there is only --help=keys\n", topic);
        return 2;
    }
    struct buf b = {0};
    ksettings_fmt_help(&b);
    fwrite(b.p, 1, b.n, stdout);
    buf_fini(&b);
    return 0;
}

struct pair {
    struct slice key, value;
};

static enum err read_file(struct options *o, struct buf *why)
{
    struct buf text = {0};
    enum err e = java_options_read_file(o->file, &text, why);
    if (e == ERR_OK) {
        e = ksettings_parse(&o->settings, o->file, buf_slice(&text), why);
    }
    buf_fini(&text);
    return e;
}

// Sets the defaults of a broker without a file, and turns --data-dir into log.dirs.
static void set_own(struct options *o)
{
    struct ksettings *s = &o->settings;
    if (!o->file) {
        ksettings_set(s, SLICE_LIT("listeners"), SLICE_LIT("PLAINTEXT://127.0.0.1:9092"));
        // As in Kafka's sample server.properties, so that a first consumer does not wait.
        ksettings_set(s, SLICE_LIT("group.initial.rebalance.delay.ms"), SLICE_LIT("0"));
        o->data_dir = o->data_dir ? o->data_dir : "./data/kafka";
    }
    if (o->data_dir) {
        char path[LIMIT_CONFIG_LINE];
        snprintf(path, sizeof(path), "%s/logs", o->data_dir);
        ksettings_set(s, SLICE_LIT("log.dirs"), slice_str(path));
    }
}

static bool folder_has(struct slice folder, const char *name)
{
    char path[LIMIT_CONFIG_LINE];
    snprintf(path, sizeof(path), "%.*s/%s", SLICE_ARG(folder), name);
    return access(path, F_OK) == 0;
}

// Whether a broker without a file gets process.roles. Its folder decides, unless that is new.
static bool is_single_node(const struct options *o)
{
    const struct ksettings *s = &o->settings;
    if (o->file || o->embedded || ksettings_is_given(s, "process.roles") ||
        ksettings_is_given(s, "zookeeper.connect")) {
        return false;
    }
    struct slice dirs = slice_str(ksettings_given(s, SLICE_LIT("log.dirs"))->value);
    return folder_has(ksetting_next_word(&dirs, ','), PLOG_QUORUM_FOLDER) ||
           (o->single_node && !folder_has(slice_str(o->data_dir), "coordination"));
}

static void set_default(struct ksettings *s, const char *key, const char *value)
{
    if (!ksettings_is_given(s, key)) {
        ksettings_set(s, slice_str(key), slice_str(value));
    }
}

static void set_single_node(struct ksettings *s)
{
    const char *listeners = ksettings_given(s, SLICE_LIT("listeners"))->value;
    if (!strstr(listeners, "CONTROLLER:")) {
        ksettings_set(s, SLICE_LIT("listeners"),
                      slice_str(arena_fmt(&s->mem, "%s,CONTROLLER://127.0.0.1:9093", listeners)));
        set_default(s, "controller.quorum.bootstrap.servers", "127.0.0.1:9093");
    }
    set_default(s, "process.roles", "broker,controller");
    set_default(s, "controller.listener.names", "CONTROLLER");
    set_default(s, "node.id", "1");
}

static void read_jaas(struct options *o, struct buf *warnings)
{
    char path[4096];
    if (java_option("java.security.krb5.conf", path, sizeof(path))) {
        setenv("KRB5_CONFIG", path, 1); // for MIT's library; no other thread runs yet
    }
    if (!java_option("java.security.auth.login.config", path, sizeof(path))) {
        return;
    }
    struct buf text = {0}, why = {0};
    if (java_options_read_file(path, &text, &why) == ERR_OK) {
        ksettings_set_jaas(&o->settings, path, buf_slice(&text));
    } else {
        buf_fmt(warnings, "KAFKA_OPTS: java.security.auth.login.config: %.*s\n",
                SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&text);
    buf_fini(&why);
}

// Kafka takes the properties of ZooKeeper's client as the defaults of its own keys.
static void read_client_properties(struct options *o)
{
    static const struct {
        const char *property, *key;
    } all[] = {
        {"zookeeper.client.secure", "zookeeper.ssl.client.enable"},
        {"zookeeper.ssl.keyStore.location", "zookeeper.ssl.keystore.location"},
        {"zookeeper.ssl.keyStore.password", "zookeeper.ssl.keystore.password"},
        {"zookeeper.ssl.trustStore.location", "zookeeper.ssl.truststore.location"},
        {"zookeeper.ssl.trustStore.password", "zookeeper.ssl.truststore.password"},
        {"zookeeper.ssl.enabledProtocols", "zookeeper.ssl.enabled.protocols"},
        {"zookeeper.ssl.ciphersuites", "zookeeper.ssl.cipher.suites"},
        {"zookeeper.ssl.crl", "zookeeper.ssl.crl.enable"},
        {"zookeeper.ssl.ocsp", "zookeeper.ssl.ocsp.enable"},
    };
    char value[4096];
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (java_option(all[i].property, value, sizeof(value))) {
            ksettings_set(&o->settings, slice_str(all[i].key), slice_str(value));
        }
    }
}

static enum err choose_mode(struct options *o, struct buf *warnings, struct buf *why)
{
    o->mode = kmode_of(&o->settings, o->embedded, o->file != NULL);
    if (o->mode == KMODE_NONE) {
        buf_fmt(why, o->embedded ? "--embedded does not go with process.roles; leave it out"
                                 : "zookeeper.connect is not set, nor is process.roles; --embedded "
                                   "runs the coordination service here");
        return ERR_INVALID;
    }
    if (o->embedded && *o->settings.zookeeper_connect) {
        buf_fmt(warnings, "zookeeper.connect has no effect: --embedded is given\n");
    }
    // The folder is outside log.dirs, because Kafka does not start with a foreign folder in them.
    if (o->mode == KMODE_EMBEDDED) {
        snprintf(o->coordination, sizeof(o->coordination), "%s%s",
                 o->data_dir ? o->data_dir : o->settings.dirs[0],
                 o->data_dir ? "/coordination" : "-coordination");
    }
    return ERR_OK;
}

// Kafka's default is below /tmp, which systems empty. It serves only a node whose data are there.
static enum err check_data_folder(const struct ksettings *s, struct buf *why)
{
    bool is_chosen = ksettings_is_given(s, "log.dirs") || ksettings_is_given(s, "log.dir") ||
                     (!s->is_broker && ksettings_is_given(s, "metadata.log.dir"));
    if (is_chosen || folder_has(slice_str(s->log_dir), PLOG_OWNER_FILE)) {
        return ERR_OK;
    }
    buf_fmt(why, "log.dirs is not set; name a folder that the system does not empty, unlike %s",
            s->log_dir);
    return ERR_INVALID;
}

static enum err finish(struct options *o, const struct pair *sets, size_t sets_n,
                       struct buf *warnings, struct buf *why)
{
    read_client_properties(o);
    enum err e = o->file ? read_file(o, why) : ERR_OK;
    set_own(o);
    for (size_t i = 0; i < sets_n; i++) {
        ksettings_set(&o->settings, sets[i].key, sets[i].value);
    }
    if (is_single_node(o)) {
        set_single_node(&o->settings);
    }
    if (!o->file && !ksettings_given(&o->settings, SLICE_LIT("broker.id")) &&
        !ksettings_given(&o->settings, SLICE_LIT("process.roles"))) {
        ksettings_set(&o->settings, SLICE_LIT("broker.id"), SLICE_LIT("0"));
    }
    read_jaas(o, warnings);
    size_t memory = cgroup_memory("");
    o->settings.memory_limit = memory == SIZE_MAX ? 0 : memory;
    char dir[4096];
    o->settings.work_dir = getcwd(dir, sizeof(dir)) ? arena_fmt(&o->settings.mem, "%s", dir) : NULL;
    o->settings.variable = getenv;
    o->settings.read_file = java_options_read_file;
    o->settings.is_only_checked = o->only_check;
    e = e ? e : providers_resolve(&o->settings, warnings, why);
    e = e ? e : ksettings_finish(&o->settings, warnings, why);
    e = e ? e : choose_mode(o, warnings, why);
    return e ? e : check_data_folder(&o->settings, why);
}

static bool take_file(struct options *o, char **rest, int n)
{
    if (n > 1) {
        fprintf(stderr, "reeve-broker: one configuration file, not %d; try: reeve-broker --help\n",
                n);
        return false;
    }
    o->file = rest[0];
    if (o->single_node && (o->file || o->embedded)) {
        fprintf(stderr,
                "reeve-broker: --single-node goes neither with a file nor with --embedded\n");
        return false;
    }
    return true;
}

int options_read(int argc, char **argv, struct options *o, struct buf *warnings)
{
    enum { SETS_MAX = 256 };
    static const struct option longs[] = {
        {"embedded", no_argument, NULL, 'e'},    {"data-dir", required_argument, NULL, 'd'},
        {"set", required_argument, NULL, 's'},   {"override", required_argument, NULL, 's'},
        {"version", no_argument, NULL, 'v'},     {"check-config", no_argument, NULL, 'c'},
        {"check-store", no_argument, NULL, 'S'}, {"help", optional_argument, NULL, 'h'},
        {"single-node", no_argument, NULL, '1'}, {NULL, 0, NULL, 0},
    };
    struct pair sets[SETS_MAX];
    size_t sets_n = 0;
    for (int c, which = 0; (c = getopt_long(argc, argv, "h", longs, &which)) != -1;) {
        const char *equals = c == 's' ? strchr(optarg, '=') : NULL;
        switch (c) {
        case 'e':
            o->embedded = true;
            break;
        case '1':
            o->single_node = true;
            break;
        case 'd':
            o->data_dir = optarg;
            break;
        case 's':
            if (!equals || equals == optarg || sets_n == SETS_MAX) {
                fprintf(stderr, "reeve-broker: --%s %s: must be KEY=VALUE\n", longs[which].name,
                        optarg);
                return 2;
            }
            sets[sets_n++] =
                (struct pair){slice_of(optarg, (size_t)(equals - optarg)), slice_str(equals + 1)};
            break;
        case 'c':
        case 'S':
            o->only_check = true;
            o->checks_store |= c == 'S';
            break;
        case 'v':
            printf("reeve-broker %s (Kafka 4.4) commit %s\n", REEVE_VERSION, build_commit);
            return 0;
        case 'h':
            return print_help(optarg);
        default:
            fprintf(stderr, "try: reeve-broker --help\n");
            return 2;
        }
    }
    if (!take_file(o, argv + optind, argc - optind)) {
        return 2;
    }
    struct buf why = {0};
    enum err e = finish(o, sets, sets_n, warnings, &why);
    if (e) { // a warning may name the cause, such as a JAAS file that cannot be read
        fprintf(stderr, "%.*s", SLICE_ARG(buf_slice(warnings)));
        fprintf(stderr, "reeve-broker: %.*s\n", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return e ? 1 : -1;
}

void options_fini(struct options *o)
{
    ksettings_fini(&o->settings);
}

void options_find_host_name(const struct ksettings *s, char *name, size_t size)
{
    if (gethostname(name, size - 1)) {
        snprintf(name, size, "localhost");
    }
    bool is_needed = s->is_controller && !s->voters_n && !*s->quorum->listeners[0].advertised_host;
    for (size_t i = 0; i < s->listeners_n; i++) {
        is_needed |= !*s->listeners[i].advertised_host;
    }
    struct addrinfo *found;
    if (is_needed &&
        !getaddrinfo(name, NULL, &(struct addrinfo){.ai_flags = AI_CANONNAME}, &found)) {
        // /etc/hosts may list the name as an alias of localhost.
        const char *full = found->ai_canonname;
        if (full && strchr(full, '.') && strncmp(full, "localhost.", strlen("localhost.")) != 0) {
            snprintf(name, size, "%s", full);
        }
        freeaddrinfo(found);
    }
}

uint64_t options_find_machine(void)
{
    char name[256] = "", id[64] = "";
    (void)!gethostname(name, sizeof(name) - 1);
    FILE *file = fopen("/etc/machine-id", "re"); // a container may have none
    if (file) {
        (void)!fread(id, 1, sizeof(id) - 1, file);
        fclose(file);
    }
    return hash_bytes(hash_bytes(0, slice_str(name)), slice_str(id));
}

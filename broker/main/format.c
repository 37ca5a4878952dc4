// SPDX-License-Identifier: Apache-2.0
#include "broker/main/format.h"

#include <getopt.h>
#include <openssl/rand.h>
#include <stdio.h>

#include "broker/cluster/format/arguments.h"
#include "broker/cluster/format/levels.h"
#include "broker/cluster/format/prepare.h"
#include "broker/main/options.h"
#include "broker/wire/kid.h"
#include "os/env_uv.h"
#include "os/process.h"

static const char usage[] =
    "usage: reeve-broker format -c server.properties [options]\n"
    "       reeve-broker format --random-uuid\n"
    "\n"
    "Prepares the directories of a node, like kafka-storage format. A node also starts on empty\n"
    "directories. A format chooses the cluster id, the first voters or the first users.\n"
    "\n"
    "  -c, --config FILE             the node's server.properties\n"
    "      --override KEY=VALUE      replaces a key of that file\n"
    "  -t, --cluster-id ID           the same for all nodes; a new one if it is not given\n"
    "  -s, --standalone              this controller is the only first voter\n"
    "  -I, --initial-controllers ID@HOST:PORT[:DIRECTORY-ID],...\n"
    "                                the first voters; the same list for all of them\n"
    "  -N, --no-initial-controllers  this controller joins a cluster that others have begun\n"
    "  -S, --add-scram 'SCRAM-SHA-256=[name=NAME,password=PASSWORD]'\n"
    "                                a first user; the same for all first voters. Also takes\n"
    "                                SCRAM-SHA-512, iterations, salt and saltedpassword\n"
    "  -g, --ignore-formatted        leave formatted directories alone, and format the others\n"
    "  -r, --release-version VERSION the cluster begins with the features of this release\n"
    "                                of Kafka, such as 4.1, instead of the newest\n"
    "  -f, --feature NAME=LEVEL      the same for one feature, such as share.version=0\n"
    "      --random-uuid             print a new id, for a cluster or a directory\n";

struct command {
    struct arena mem;
    struct kformat_order order;
    char **words; // for options_read()
    int words_n;
    int quorum_option; // 's', 'I', 'N' or 0
    const char *voters, *release;
    const char **features;
    size_t features_n;
};

static void fill_randomly(uint8_t *p, size_t n)
{
    int result = RAND_bytes(p, (int)n);
    must(result == 1);
}

// Kafka: Uuid.randomUuid(). The text does not begin with '-', so that it is no option.
static void new_id(uint8_t id[16])
{
    do {
        fill_randomly(id, 16);
    } while (id[0] >> 2 == 62);
    id[6] = (id[6] & 0x0f) | 0x40;
    id[8] = (id[8] & 0x3f) | 0x80;
}

static int print_id(void)
{
    uint8_t id[16];
    char text[KID_TEXT + 1];
    new_id(id);
    kid_fmt(id, text);
    return puts(text) < 0 || fflush(stdout);
}

static int refuse(const char *option, struct buf *why)
{
    fprintf(stderr, "reeve-broker: %s: %.*s\n", option, SLICE_ARG(buf_slice(why)));
    buf_fini(why);
    return 2;
}

static int add_user(struct command *c, const char *text)
{
    struct kformat *f = &c->order.format;
    struct buf why = {0};
    uint8_t salt[24];
    fill_randomly(salt, sizeof(salt));
    return kformat_user_parse(slice_str(text), slice_of(salt, sizeof(salt)), &c->mem,
                              &f->users[f->users_n++], &why)
               ? -1
               : refuse("--add-scram", &why);
}

// Like the functions below, it returns -1 to go on, or the exit code.
static int take_option(struct command *c, int option)
{
    struct buf why = {0};
    switch (option) {
    case 'c':
        c->words[c->words_n++] = optarg;
        return -1;
    case 'o':
        c->words[c->words_n++] = arena_fmt(&c->mem, "--set=%s", optarg);
        return -1;
    case 't':
        c->order.format.cluster_id = optarg;
        return kformat_cluster_id_check(optarg, &why) ? -1 : refuse("--cluster-id", &why);
    case 's':
    case 'I':
    case 'N':
        if (c->quorum_option && c->quorum_option != option) {
            fprintf(stderr, "reeve-broker: give only one of --standalone, --initial-controllers "
                            "and --no-initial-controllers\n");
            return 2;
        }
        c->quorum_option = option;
        c->voters = optarg;
        return -1;
    case 'S':
        return add_user(c, optarg);
    case 'g':
        c->order.ignores_formatted = true;
        return -1;
    case 'r':
        c->release = optarg;
        return -1;
    case 'f':
        c->features[c->features_n++] = optarg;
        return -1;
    case 'u':
        return print_id();
    case 'h':
        return fputs(usage, stdout) < 0;
    default:
        fprintf(stderr, "try: reeve-broker format --help\n");
        return 2;
    }
}

static int read_options(struct command *c, int argc, char **argv)
{
    static const struct option longs[] = {
        {"config", required_argument, NULL, 'c'},
        {"override", required_argument, NULL, 'o'},
        {"cluster-id", required_argument, NULL, 't'},
        {"standalone", no_argument, NULL, 's'},
        {"initial-controllers", required_argument, NULL, 'I'},
        {"no-initial-controllers", no_argument, NULL, 'N'},
        {"add-scram", required_argument, NULL, 'S'},
        {"ignore-formatted", no_argument, NULL, 'g'},
        {"release-version", required_argument, NULL, 'r'},
        {"feature", required_argument, NULL, 'f'},
        {"random-uuid", no_argument, NULL, 'u'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    c->words = arena_zalloc(&c->mem, ((size_t)argc + 1) * sizeof(*c->words));
    c->words[c->words_n++] = argv[0];
    c->order.format.users = arena_alloc(&c->mem, (size_t)argc * sizeof(struct kformat_user));
    c->features = arena_alloc(&c->mem, (size_t)argc * sizeof(*c->features));
    int code = -1;
    for (int option;
         code < 0 && (option = getopt_long(argc, argv, "c:t:sI:NS:gr:f:h", longs, NULL)) != -1;) {
        code = take_option(c, option);
    }
    if (code < 0 && optind < argc) { // the word is not shown, because it may be part of a password
        fprintf(stderr,
                "reeve-broker: format takes only options; try: reeve-broker format --help\n");
        return 2;
    }
    return code;
}

static int choose_features(struct command *c)
{
    struct buf notes = {0}, why = {0};
    bool good = kformat_levels_choose(c->release, c->features, c->features_n,
                                      &c->order.format.features, &notes, &why);
    for (struct slice rest = buf_slice(good ? &notes : &why); rest.n;) {
        struct slice line = ksetting_next_word(&rest, '\n');
        fprintf(stderr, "reeve-broker: %.*s\n", SLICE_ARG(line));
    }
    buf_fini(&notes);
    buf_fini(&why);
    return good ? -1 : 2;
}

static void stand_alone(struct command *c, const struct ksettings *s)
{
    const struct klistener *l = &s->quorum->listeners[0];
    struct kformat *f = &c->order.format;
    f->voters = arena_alloc(&c->mem, sizeof(*f->voters));
    f->voters[f->voters_n++] =
        (struct kcontroller){.id = (int32_t)s->broker_id,
                             .host = *l->advertised_host ? l->advertised_host : "localhost",
                             .port = l->advertised_port ? l->advertised_port : l->port};
}

static int choose_voters(struct command *c, const struct ksettings *s)
{
    const char *fault = NULL;
    struct buf why = {0};
    if (!s->quorum) {
        fault = "format is for a node with process.roles; name its server.properties with -c";
    } else if (c->quorum_option == 's' && !s->is_controller) {
        fault = "--standalone is for a node with the role controller";
    } else if (!c->quorum_option && s->is_controller && !s->voters_n) {
        fault = "controller.quorum.voters is not set, so give one of --standalone, "
                "--initial-controllers and --no-initial-controllers";
    } else if (c->quorum_option == 's') {
        stand_alone(c, s);
    } else if (c->quorum_option == 'I' &&
               !kformat_voters_parse(slice_str(c->voters), (int32_t)s->broker_id, &c->mem,
                                     &c->order.format, &why)) {
        return refuse("--initial-controllers", &why);
    }
    if (fault) {
        fprintf(stderr, "reeve-broker: %s\n", fault);
        return 2;
    }
    if (s->voters_n && c->order.format.voters_n) {
        fprintf(stderr, "reeve-broker: controller.quorum.voters names the first voters as long as "
                        "it is set\n");
    }
    return -1;
}

static void log_to_stderr(void *ctx, enum log_level level, const char *line)
{
    (void)ctx, (void)level;
    fprintf(stderr, "reeve-broker: %s\n", line);
}

static int write_dirs(struct command *c, const struct ksettings *s)
{
    struct env *env;
    process_close_files_to_others();
    if (env_uv_new(LOG_WARN, &env)) {
        return 1;
    }
    env->log.write = log_to_stderr;
    struct buf report = {0};
    enum err e = kformat_prepare(env, s, &c->order, &c->mem, &report);
    if (!e) {
        printf("%.*s", SLICE_ARG(buf_slice(&report)));
    }
    buf_fini(&report);
    env_uv_free(&env);
    return e != ERR_OK;
}

int format_main(int argc, char **argv)
{
    struct command c = {.order.new_id = new_id};
    struct options o = {0};
    struct buf warnings = {0}; // a start shows them
    ksettings_init(&o.settings);
    int code = read_options(&c, argc, argv);
    if (code < 0) {
        optind = 0;
        code = options_read(c.words_n, c.words, &o, &warnings);
    }
    code = code < 0 ? choose_features(&c) : code;
    code = code < 0 ? choose_voters(&c, &o.settings) : code;
    code = code < 0 ? write_dirs(&c, &o.settings) : code;
    buf_fini(&warnings);
    options_fini(&o);
    arena_fini(&c.mem);
    return code;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/main/move/back.h"

#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/cluster/takeover/takeover.h"
#include "broker/main/check.h"
#include "broker/main/move/back_agree.h"
#include "broker/main/options.h"
#include "broker/storage/files/checkpoint.h"
#include "disk/names.h"
#include "os/env_uv.h"
#include "os/process.h"

static const char usage[] =
    "usage: reeve-broker move back [options] server.properties\n"
    "\n"
    "Gives the cluster to Kafka in KRaft mode. Stop all nodes, and run this on each of them at "
    "the\n"
    "same time, with the same options. The commands wait for each other. Then start Kafka.\n"
    "\n"
    "  --release VERSION  the release of Kafka, such as 4.4. Without it, the cluster gets the\n"
    "                     metadata.version that it had when it was taken over\n"
    "  --without ID,...   does not wait for these nodes, which must come back empty\n"
    "  --finish ID        completes an interrupted node after the others have ended with this id\n"
    "\n"
    "The other options are those of the node.\n";

struct command {
    struct back_order order;
    const char *release, *without, *finish;
};

// Takes this command's options out of argv. Returns the new count, or -1 if a value is missing.
static int take_options(struct command *c, int argc, char **argv)
{
    const char *names[] = {"--release", "--without", "--finish"};
    const char **values[] = {&c->release, &c->without, &c->finish};
    int kept = 1;
    for (int i = 1; i < argc; i++) {
        size_t k = 0, n = strcspn(argv[i], "=");
        while (k < sizeof(names) / sizeof(*names) &&
               !slice_eq_str(slice_of(argv[i], n), names[k])) {
            k++;
        }
        if (k == sizeof(names) / sizeof(*names)) {
            argv[kept++] = argv[i];
        } else if (!argv[i][n] && i + 1 == argc) {
            return -1;
        } else {
            *values[k] = argv[i][n] ? argv[i] + n + 1 : argv[++i];
        }
    }
    argv[kept] = NULL;
    return kept;
}

// Returns NULL, or what is wrong.
static const char *read_values(struct command *c, const struct ksettings *s, enum kmode mode)
{
    struct back_order *o = &c->order;
    if (mode != KMODE_QUORUM) {
        return "move back needs the file of a node with process.roles and without "
               "zookeeper.connect";
    }
    if (c->release && !(o->level = kraft_level_find(slice_str(c->release)))) {
        return "--release must be a release of Kafka from 3.3 to 4.4";
    }
    for (struct slice rest = slice_str(c->without ? c->without : ""); rest.n;) {
        int64_t id;
        if (!plog_number(ksetting_next_word(&rest, ','), &id) || id > INT32_MAX ||
            id == s->broker_id || !kvoters_add(&o->without, (int32_t)id)) {
            return "--without must be a list of the ids of other nodes, such as 4,5";
        }
    }
    if (c->finish &&
        (strlen(c->finish) != KROLL_ID_TEXT || c->finish[strspn(c->finish, "0123456789abcdef")])) {
        return "--finish needs the id that the command has printed on the other nodes";
    }
    return NULL;
}

// Kafka must be able to write the files, also if root runs the command.
static bool become_owner(const char *dir)
{
    struct stat st;
    if (geteuid() != 0 || stat(dir, &st) || st.st_uid == 0) {
        return true;
    }
    const struct passwd *user = getpwuid(st.st_uid);
    return !(user ? initgroups(user->pw_name, st.st_gid) : setgroups(0, NULL)) &&
           !setgid(st.st_gid) && !setuid(st.st_uid);
}

static enum err commit_by_hand(struct kback *b, const char *id)
{
    struct env *env = b->env;
    const char *dir = b->set->quorum_dir;
    enum err e = env->ops->lock(env, arena_fmt(&b->mem, "%s/" DISK_LOCK, dir));
    if (e) {
        log_error(&env->log, "%s: %s", dir, e == ERR_BUSY ? "stop the node first" : err_text(e));
        return e;
    }
    e = kback_commit(b, id);
    if (e == ERR_NOTFOUND) {
        log_error(&env->log, "this node has not taken part in the way back with the id %s", id);
    }
    return e;
}

static enum err read_format(struct kback *b, struct kformat *f)
{
    enum err e = kformat_read(b->env, b->set, &b->mem, f);
    if (!e && ktakeover_is_due(f)) {
        log_error(&b->env->log,
                  "this node has not been taken over, or not completely; start Kafka, or if "
                  "that refuses, finish the takeover first. Nothing was changed");
        return ERR_INVALID;
    }
    return e;
}

static enum err go_back(struct kback *b, struct command *c)
{
    enum kback_phase phase;
    enum err e = kback_phase(b, &phase);
    if (!e && phase == KBACK_DONE) {
        printf("Node %" PRId64 " has already gone back to Kafka.\n", b->set->broker_id);
        return ERR_OK;
    }
    if (!e && phase == KBACK_NOTHING) {
        log_error(&b->env->log,
                  "%s is missing, so this node has not run with controllers of reeve-broker. "
                  "Nothing was changed",
                  b->set->quorum_dir);
        return ERR_INVALID;
    }
    e = e || phase != KBACK_OPEN || c->finish ? e : read_format(b, &c->order.format);
    e = e ? e : kback_open(b, phase);
    if (!e && phase == KBACK_OPEN) {
        e = c->finish ? commit_by_hand(b, c->finish) : back_agree(b, &c->order);
    }
    const char *id;
    e = e ? e : kback_finish(b, &id);
    if (!e) {
        printf("Node %" PRId64 " has gone back to Kafka, with the id %s.\n"
               "Next: start Kafka when the command has ended on all nodes.\n",
               b->set->broker_id, id);
    }
    return e;
}

static int run(const struct ksettings *s, enum kmode mode, struct command *c)
{
    const char *fault = read_values(c, s, mode);
    if (fault) {
        fprintf(stderr, "reeve-broker: %s\n", fault);
        return 2;
    }
    if (!become_owner(s->quorum_dir)) {
        perror("reeve-broker: cannot become the owner of metadata.log.dir");
        return 1;
    }
    struct kback b = {.set = s};
    process_close_files_to_others();
    if (env_uv_new(LOG_WARN, &b.env)) {
        return 1;
    }
    b.env->log.write = check_log_to_stderr;
    enum err e = go_back(&b, c);
    env_uv_free(&b.env);
    arena_fini(&b.mem);
    return e != ERR_OK;
}

int back_main(int argc, char **argv)
{
    if (argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
        return fputs(usage, stdout) < 0;
    }
    struct command c = {0};
    argc = take_options(&c, argc, argv);
    if (argc < 2) {
        fputs(usage, stderr);
        return 2;
    }
    struct options o = {0};
    struct buf warnings = {0}; // the node has shown them
    ksettings_init(&o.settings);
    int code = options_read(argc, argv, &o, &warnings);
    code = code < 0 ? run(&o.settings, o.mode, &c) : code;
    buf_fini(&warnings);
    options_fini(&o);
    return code;
}

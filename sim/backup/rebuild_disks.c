// SPDX-License-Identifier: Apache-2.0
//
// Runs the real code of `reeve restore` and `reeve recover` on the disk of a host.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "disk/names.h"
#include "offline/offline_run.h"
#include "sim/backup/rebuilds.h"
#include "sim/check_tree.h"
#include "sim/host.h"

#define CONFIG "/etc/zoo.cfg"

enum { PATH_LEN = 128 };

void rebuild_wipe(struct host *h)
{
    report_line(&h->w->report, "host %u is wiped", h->index);
    crashdisk_lose(h->disk, "/data/version-2/");
    crashdisk_lose(h->disk, "/log/version-2/");
}

// ---- backups ------------------------------------------------------------------------------------

struct choice {
    struct host *host;
    struct buf *bytes;
    int64_t zxid;
    uint64_t seen;
};

static void consider(void *ctx, const char *name, uint64_t size)
{
    struct choice *c = ctx;
    struct world *w = c->host->w;
    struct disk_file f;
    char path[PATH_LEN];
    (void)size;
    disk_name_parse(name, &f);
    if (f.kind == DISK_NAME_SNAPSHOT && !strchr(name + strlen("snapshot."), '.') &&
        committed_has(&w->check->committed, f.zxid) && world_chance(w, 1, ++c->seen)) {
        snprintf(path, sizeof(path), "/data/version-2/%s", name);
        buf_clear(c->bytes);
        buf_put_slice(c->bytes, crashdisk_peek(c->host->disk, path));
        c->zxid = f.zxid;
    }
}

int64_t rebuild_take_backup(struct world *w, struct buf *bytes)
{
    struct choice c = {.bytes = bytes, .zxid = -1};
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        c.host = w->hosts[i];
        crashdisk_each(c.host->disk, "/data/version-2", consider, &c);
    }
    return c.zxid;
}

// ---- commands -----------------------------------------------------------------------------------

struct command {
    struct second_env env;
    struct env_ops ops;
    struct offline_shell shell;
    char output[1024];
};

// The commands tell a file from a folder by this error.
static enum err list(struct env *e, const char *dir,
                     void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    struct crashdisk *disk = ((struct second_env *)e)->host->disk;
    return crashdisk_peek(disk, dir).p ? ERR_IO : crashdisk_list(disk, dir, each, ctx);
}

static void say(void *ctx, const char *sentence)
{
    const struct host *h = ctx;
    report_line(&h->w->report, "host %u: reeve: %s", h->index, sentence);
}

static void begin(struct command *c, struct host *h)
{
    struct buf text = {0};
    buf_fmt(&text, "dataDir=/data\ndataLogDir=%s\n", h->cfg.data_log_dir);
    for (uint32_t i = 0; i < h->w->conf.voters; i++) {
        buf_fmt(&text, "server.%u=h%u:%d:%d\n", i + 1, i, PORT_QUORUM, PORT_ELECTION);
    }
    crashdisk_up(h->disk);
    crashdisk_place(h->disk, CONFIG, buf_slice(&text));
    buf_fini(&text);
    *c = (struct command){.env = {h->env, h}, .ops = host_env_ops};
    c->ops.list = list;
    c->env.env.ops = &c->ops;
    c->shell = (struct offline_shell){.json = true, .say = say, .ctx = h};
    c->shell.out = fmemopen(c->output, sizeof(c->output) - 1, "w");
    must(c->shell.out);
}

// What a command has reported survives a power cut.
static void end(struct command *c, int exit_code)
{
    struct host *h = c->env.host;
    fclose(c->shell.out);
    c->output[strcspn(c->output, "\n")] = '\0';
    say(h, c->output);
    if (exit_code != OFFLINE_OK) {
        report_fail(&h->w->report, "the operator's command fails on host %u", h->index);
    }
    crashdisk_down(h->disk, true);
}

void rebuild_restore(struct host *h, int64_t zxid, struct slice bytes)
{
    struct command c;
    char path[PATH_LEN];
    snprintf(path, sizeof(path), "/backup/snapshot.%" PRIx64, zxid);
    begin(&c, h);
    crashdisk_place(h->disk, path, bytes);
    end(&c, restore_run(&(struct restore_request){.from = path,
                                                  .server = CONFIG,
                                                  .zxid = INT64_MAX,
                                                  .ms = INT64_MAX,
                                                  .replace = true,
                                                  .sh = c.shell,
                                                  .env = &c.env.env}));
}

// Without `force` the command would dial the other members, outside of the simulation.
static int64_t recover(struct host *h, bool execute)
{
    static const char key[] = "\"from\":\"";
    struct command c;
    begin(&c, h);
    end(&c, recover_run(&(struct recover_request){.server = CONFIG,
                                                  .execute = execute,
                                                  .keep_members = true,
                                                  .force = true,
                                                  .sh = c.shell,
                                                  .env = &c.env.env}));
    const char *from = strstr(c.output, key);
    return from ? strtoll(from + strlen(key), NULL, 16) : 0;
}

int64_t rebuild_recover(struct host *h)
{
    trail_claim(h, recover(h, false)); // the uncommitted end of its log takes effect
    return recover(h, true);
}

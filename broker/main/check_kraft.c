// SPDX-License-Identifier: Apache-2.0
#include "broker/main/check_kraft.h"

#include <time.h>

#include "base/slice_text.h"
#include "broker/cluster/kraft/dir.h"
#include "broker/cluster/takeover/import.h"
#include "broker/cluster/takeover/obstacles.h"
#include "broker/config/roles.h"

// A running Kafka may delete or truncate a file between two reads, so a failure is tried again.
static enum err load(struct env *env, const char *folder, struct kraft_image *m, struct buf *why)
{
    enum { ATTEMPTS = 3 };
    for (int attempt = 1;; attempt++) {
        struct kraft_dir dir;
        enum err e = kraft_dir_load(env, folder, m, why, &dir);
        if (e == ERR_OK || attempt == ATTEMPTS) {
            return e || dir.end.offset > 0 ? e : ERR_NOTFOUND;
        }
        buf_clear(why);
        kraft_image_fini(m);
        kraft_image_init(m, env->seed);
    }
}

static void describe(const struct logger *log, const struct kraft_image *m,
                     const struct ksettings *s)
{
    char when[32] = "";
    time_t seconds = (time_t)(m->timestamp_ms / 1000);
    struct tm parts;
    if (gmtime_r(&seconds, &parts)) {
        strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S UTC", &parts);
    }
    const char *level = kraft_level_name(m->level);
    log_warn(log, "Node %d has the metadata of Kafka as of %s, with metadata.version %s.",
             (int)s->broker_id, when, level ? level : "unset");
}

static void describe_defaults(const struct logger *log, const struct ksettings *s)
{
    struct buf lines = {0};
    ksettings_fmt_defaults_3(s, &lines);
    log_warn(log, "The defaults of Kafka 3.9 stay until you raise metadata.version to 4.0. Then");
    for (struct slice rest = buf_slice(&lines); rest.n;) {
        struct slice line = slice_cut(&rest, '\n');
        log_warn(log, "  %.*s", SLICE_ARG(line));
    }
    buf_fini(&lines);
}

static const char *verdict(unsigned open, enum kway way)
{
    return open & way ? "yes" : "no, see above";
}

// The cluster's id plays no part in that.
static bool can_import(const struct env *env, struct kraft_image *m)
{
    struct kimport made = {0};
    enum err e = kimport_make(env, m, &(struct kimport_cluster){.id = ""}, &made);
    buf_fini(&made.snapshot);
    return e == ERR_OK;
}

static enum err judge(const struct env *env, struct kraft_image *m, const struct ksettings *s,
                      bool is_file_good)
{
    const struct logger *log = &env->log;
    unsigned open = s->is_controller ? KWAY_STOPPED : KWAY_STOPPED | KWAY_BESIDE;
    kobstacles_warn(log, m, s);
    open &= ~kobstacles_find(log, m, s, open);
    open &= can_import(env, m) ? ~0U : ~(unsigned)KWAY_STOPPED;
    open = is_file_good ? open : 0;
    describe(log, m, s);
    if (kroles_keep_defaults_3(s, m->level)) {
        describe_defaults(log, s);
    }
    log_warn(log, "Can reeve-broker replace it while the other nodes run Kafka? %s",
             s->is_controller ? "no, it has the role controller" : verdict(open, KWAY_BESIDE));
    log_warn(log, "Can reeve-broker replace all nodes after a stop of the cluster? %s",
             verdict(open, KWAY_STOPPED));
    return open ? ERR_OK : ERR_UNSUPPORTED;
}

enum err check_kraft(struct env *env, const struct ksettings *s, bool is_file_good)
{
    struct arena mem = {0};
    struct buf why = {0};
    struct kraft_image m;
    kraft_image_init(&m, env->seed);
    const char *folder = arena_fmt(&mem, "%s/" KRAFT_LOG_FOLDER, s->metadata_dir);
    enum err e = load(env, folder, &m, &why);
    if (e == ERR_OK) {
        e = judge(env, &m, s, is_file_good);
    } else if (e != ERR_NOTFOUND) {
        log_error(&env->log, "obstacle: %.*s", SLICE_ARG(buf_slice(&why)));
    }
    kraft_image_fini(&m);
    buf_fini(&why);
    arena_fini(&mem);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/base/log_levels.h"

const char *const klevel_names[KLEVELS] = {"", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"};

enum { PREFIXES_MAX = 6 };

static const struct row {
    enum klogger parent;
    const char *names[KLOGGER_NAMES];
    const char *prefixes[PREFIXES_MAX + 1]; // up to NULL
} rows[KLOGGERS] = {
#define LOGGER(constant, parent, name, second, ...) \
    {KLOGGER_##parent, {name, second}, {__VA_ARGS__}},
#include "broker/base/loggers.def"
#undef LOGGER
};

const char *klogger_name(enum klogger logger, size_t which)
{
    return rows[logger].names[which];
}

enum klogger klogger_find(struct slice name)
{
    for (enum klogger k = 0; k < KLOGGERS; k++) {
        for (size_t i = 0; i < KLOGGER_NAMES && rows[k].names[i]; i++) {
            if (slice_eq_str(name, rows[k].names[i])) {
                return k;
            }
        }
    }
    return KLOGGERS;
}

enum klevel klog_levels_get(const struct klog_levels *all, enum klogger logger)
{
    enum klogger from = logger;
    enum klevel level;
    while (!(level = all->own[from]) && from != KLOGGER_ROOT) {
        from = rows[from].parent;
    }
    // As in Kafka's log4j2.yaml, allowed operations are logged only on request.
    bool is_capped = logger == KLOGGER_AUTHORIZER && from != logger && level > KLEVEL_INFO;
    return !level || is_capped ? KLEVEL_INFO : level;
}

static enum klogger logger_of(const char *source)
{
    enum klogger best = KLOGGER_ROOT;
    size_t best_n = 0;
    for (enum klogger k = 0; k < KLOGGERS; k++) {
        for (const char *const *prefix = rows[k].prefixes; *prefix; prefix++) {
            size_t n = strlen(*prefix);
            if (n > best_n && strncmp(source, *prefix, n) == 0) {
                best = k;
                best_n = n;
            }
        }
    }
    return best;
}

// INFO is what a logger writes from the start, which for some threads is only their warnings.
static enum log_level level_of(const struct logger *lg, const char *source)
{
    enum klevel level = klog_levels_get(lg->levels, logger_of(source));
    return level < KLEVEL_WARN    ? LOG_ERROR
           : level == KLEVEL_WARN ? LOG_WARN
           : level == KLEVEL_INFO ? lg->level
                                  : LOG_DEBUG;
}

void klog_levels_attach(struct klog_levels *all, struct logger *lg)
{
    lg->level_of = level_of;
    lg->levels = all;
}

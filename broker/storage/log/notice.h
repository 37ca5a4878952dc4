// SPDX-License-Identifier: Apache-2.0
//
// What an operator must learn of a log. The store makes events of it (store/notices.h).
#pragma once

#include "base/log.h"

struct plog_dir;

enum plog_notice {
    PLOG_NOTICE_RETENTION,
    PLOG_NOTICE_LOST,
    PLOG_NOTICE_DOUBTED,
    PLOG_NOTICE_UNCLEAN,
    PLOG_NOTICES
};

// `take` is called on any thread.
struct plog_notice_sink {
    void (*take)(void *owner, enum plog_notice notice, const char *topic, const char *text);
    void *owner;
};

// Without a sink the text is a plain line of the log, with this level.
void plog_notify(const struct plog_dir *d, enum plog_notice notice, enum log_level level,
                 const char *topic, const char *fmt, ...) __attribute__((format(printf, 5, 6)));

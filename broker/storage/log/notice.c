// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/notice.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/storage/log/dir.h"

void plog_notify(const struct plog_dir *d, enum plog_notice notice, enum log_level level,
                 const char *topic, const char *fmt, ...)
{
    char text[PLOG_PATH_MAX + 400];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (d->notices.take) {
        d->notices.take(d->notices.owner, notice, topic, text);
    } else {
        log_fmt(&d->env->log, level, "%s", text);
    }
}

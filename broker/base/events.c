// SPDX-License-Identifier: Apache-2.0
#include "broker/base/events.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/base/loop.h"

static const struct {
    const char *name;
    enum kevent_category category;
    enum log_level level;
} rows[] = {
#define EVENT(kind, category, level, help) {#kind, KEVENT_##category, LOG_##level},
#include "broker/base/events.def"
#undef EVENT
};

const char *kevent_kind_name(enum kevent_kind kind)
{
    return rows[kind].name;
}

enum kevent_category kevent_category_of(enum kevent_kind kind)
{
    return rows[kind].category;
}

const char *kevent_category_name(enum kevent_category category)
{
    static const char *const names[KEVENT_CATEGORIES] = {"change",  "cluster", "storage",
                                                         "healing", "problem", "access"};
    return names[category];
}

void kevent_report(struct kloop *loop, struct kevent e, const char *fmt, ...)
{
    char text[KEVENT_TEXT_MAX + 1];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    e.text = slice_str(text);
    log_fmt(&loop->env->log, rows[e.kind].level, "%s", text);
    if (loop->events.put && rows[e.kind].category != KEVENT_ACCESS) {
        loop->events.put(loop->events.owner, &e);
    }
}

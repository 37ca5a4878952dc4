// SPDX-License-Identifier: Apache-2.0
#include "broker/base/events.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/log_rate.h"
#include "broker/base/loop.h"

enum { PRINCIPAL_MAX = 300 }; // in a line of text, so that the rest of the line has room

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

// Routine retention would push all else out of the timeline. Its setting's change is there.
bool kevent_is_recorded(enum kevent_kind kind)
{
    return rows[kind].category != KEVENT_ACCESS && kind != KEVENT_retention_deleted;
}

// ---- the log

static void write_fields(const struct logger *lg, const struct kevent *e)
{
    const struct log_field all[] = {
        {"event", slice_str(rows[e->kind].name)},
        {"category", slice_str(kevent_category_name(rows[e->kind].category))},
        {"principal", e->principal},
        {"address", e->address},
        {"object_type", e->object_type},
        {"object", e->object},
        {"old_value", e->old_value},
        {"new_value", e->new_value},
        {"message", e->text}};
    lg->write_fields(lg->ctx, rows[e->kind].level, all, sizeof(all) / sizeof(*all));
}

static void put_quoted(struct buf *b, struct slice s)
{
    buf_put_u8(b, '"');
    for (size_t i = 0; i < s.n && i < PRINCIPAL_MAX; i++) {
        if (s.p[i] == '"' || s.p[i] == '\\') {
            buf_put_u8(b, '\\');
        }
        buf_put_u8(b, s.p[i] ? s.p[i] : '?');
    }
    buf_put_u8(b, '"');
}

// The head of the line, [topic_deleted 10.0.0.1 "User:ann"], precedes all text that a user chooses.
static void write_text(const struct logger *lg, const struct kevent *e)
{
    struct buf head = {0};
    buf_fmt(&head, "%s", rows[e->kind].name);
    if (e->address.n) {
        buf_fmt(&head, " %.*s", SLICE_ARG(e->address));
    }
    if (e->principal.p) {
        buf_put_u8(&head, ' ');
        put_quoted(&head, e->principal);
    }
    struct logger unfiltered = {.write = lg->write, .ctx = lg->ctx, .level = LOG_DEBUG};
    log_fmt(&unfiltered, rows[e->kind].level, "[%.*s] %.*s", SLICE_ARG(buf_slice(&head)),
            SLICE_ARG(e->text));
    buf_fini(&head);
}

// For loggers.def.
static const char *source_of(enum kevent_kind kind)
{
    static const char *const sources[KEVENT_CATEGORIES] = {
        [KEVENT_CHANGE] = "events/change",   [KEVENT_CLUSTER] = "events/cluster",
        [KEVENT_STORAGE] = "events/storage", [KEVENT_HEALING] = "events/healing",
        [KEVENT_PROBLEM] = "events/problem", [KEVENT_ACCESS] = "events/access"};
    return sources[rows[kind].category];
}

// The loggers for access decide by their own level.
void kevent_log(const struct logger *lg, const struct kevent *e)
{
    bool is_forced = rows[e->kind].category == KEVENT_CHANGE || e->kind == KEVENT_access_allowed ||
                     e->kind == KEVENT_access_denied;
    if (!is_forced && !log_is_on(lg, source_of(e->kind), rows[e->kind].level)) {
        return;
    }
    if (lg->write_fields) {
        write_fields(lg, e);
    } else {
        write_text(lg, e);
    }
}

// ---- reports

void kevent_record(struct kloop *loop, const struct kevent *e)
{
    if (loop->events.put && kevent_is_recorded(e->kind)) {
        loop->events.put(loop->events.owner, e);
    }
}

void kevent_report(struct kloop *loop, struct kevent e, const char *fmt, ...)
{
    char text[KEVENT_TEXT_MAX + 1];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    e.text = slice_str(text);
    kevent_log(&loop->env->log, &e);
    kevent_record(loop, &e);
}

void kevent_report_some(struct kloop *loop, uint64_t subject, struct kevent e, const char *fmt, ...)
{
    const struct logger *lg = &loop->env->log;
    uint64_t key = (uint64_t)e.kind ^ subject * 0x9e3779b97f4a7c15u;
    log_rate_tick(lg);
    struct log_kind *k = lg->rate ? log_rate_take(lg->rate, key, LOG_MANY) : NULL;
    if (lg->rate && !k) {
        return;
    }
    char text[KEVENT_TEXT_MAX + 1];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (k) {
        k->level = rows[e.kind].level;
        k->source = source_of(e.kind);
        snprintf(k->text, sizeof(k->text), "%.*s", LOG_RATE_TEXT - 1, text);
    }
    kevent_report(loop, e, "%s", text);
}

// SPDX-License-Identifier: Apache-2.0
//
// A part reports an event of events.def with one call, which writes the line of the log and passes
// the event to the timeline.
#pragma once

#include "base/log.h"

struct kloop;

enum kevent_category {
    KEVENT_CHANGE,  // somebody has changed the cluster
    KEVENT_CLUSTER, // brokers, elections and ISRs
    KEVENT_STORAGE, // retention and repairs
    KEVENT_HEALING, // self-healing
    KEVENT_PROBLEM, // a finding begins or ends
    KEVENT_ACCESS,  // authentication and authorization. Only in the log, not in the timeline
    KEVENT_CATEGORIES
};

enum kevent_kind {
#define EVENT(kind, ...) KEVENT_##kind,
#include "broker/base/events.def"
#undef EVENT
    KEVENT_KINDS
};

enum { KEVENT_TEXT_MAX = 800 };

// Begins the text of a change whose result is not known.
#define KEVENT_TIMED_OUT "timed out, but may have happened: "

// A slice is null if the event has no such field. None may hold a secret.
struct kevent {
    enum kevent_kind kind;
    struct slice principal, address; // of the request that has caused the event
    struct slice object_type;        // "topic", "group", "user", "acl", "broker", "link", ...
    struct slice object;             // its name
    struct slice old_value, new_value;
    struct slice text; // a sentence that can be read without the other fields
};

// The event is valid only during the call.
struct kevent_sink {
    void (*put)(void *owner, const struct kevent *e);
    void *owner;
};

// `fmt` gives e.text, which begins in lower case and has no final full stop. Only on the loop.
void kevent_report(struct kloop *loop, struct kevent e, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

// The same for an event that a client can cause as often as it likes: at most LOG_MANY in a minute
// have the same kind and `subject`. See base/log_rate.h.
void kevent_report_some(struct kloop *loop, uint64_t subject, struct kevent e, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

// The two halves of a report, for an event that has its text. The first may run on any thread. It
// writes a change whatever the logger's level is.
void kevent_log(const struct logger *lg, const struct kevent *e);
void kevent_record(struct kloop *loop, const struct kevent *e);
bool kevent_is_recorded(enum kevent_kind kind); // in the timeline

const char *kevent_kind_name(enum kevent_kind kind);
enum kevent_category kevent_category_of(enum kevent_kind kind);
const char *kevent_category_name(enum kevent_category category);

// SPDX-License-Identifier: Apache-2.0
//
// struct klog_levels: the levels of the loggers of loggers.def, which operators can change until
// the process ends. A broker and a controller in one process share them, so any thread may use
// them.
#pragma once

#include "base/log.h"

enum klogger {
#define LOGGER(constant, ...) KLOGGER_##constant,
#include "broker/base/loggers.def"
#undef LOGGER
    KLOGGERS
};

enum klevel {
    KLEVEL_UNSET,
    KLEVEL_FATAL,
    KLEVEL_ERROR,
    KLEVEL_WARN,
    KLEVEL_INFO,
    KLEVEL_DEBUG,
    KLEVEL_TRACE,
    KLEVELS
};
extern const char *const klevel_names[KLEVELS];

// A zeroed struct is valid: all loggers are at INFO.
struct klog_levels {
    _Atomic enum klevel own[KLOGGERS];
};

enum { KLOGGER_NAMES = 2 }; // of one logger, at most

const char *klogger_name(enum klogger logger, size_t which); // NULL: it has no such name
enum klogger klogger_find(struct slice name);                // KLOGGERS: there is none

// The level in force, which is never KLEVEL_UNSET.
enum klevel klog_levels_get(const struct klog_levels *all, enum klogger logger);
// Lets the levels decide which lines `lg` writes. They must outlive it and its copies.
void klog_levels_attach(struct klog_levels *all, struct logger *lg);

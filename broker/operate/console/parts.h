// SPDX-License-Identifier: Apache-2.0
//
// struct kconsole from the inside. Only this folder includes this file.
#pragma once

#include "broker/operate/console/history.h"
#include "broker/operate/console/login.h"
#include "broker/operate/console/web_request.h"
#include "broker/operate/manage/census.h"

struct kconsole {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    struct kpeers *peers;
    struct ktotals (*measure)(void *owner);
    void *owner;

    struct http *http;
    uint16_t port;
    struct ktimer tick;     // runs while there are connections
    struct kclient *client; // NULL until it is needed
    struct kconsole_logins logins;
    struct kweb_queue queue;
    struct khistory history;
    struct kmanage_backoffs backoffs;
};

// Begins a task whose requests reach the brokers as those of `caller`. The metadata must be ready.
void kconsole_begin_task(struct kconsole *c, struct ktask *t, const struct kcaller *caller);
void kconsole_respond(struct kconsole *c, uint32_t conn, struct slice json);
// `code` is one of Kafka's, or 0.
void kconsole_refuse(struct kconsole *c, uint32_t conn, int status, int16_t code, const char *why);

// SPDX-License-Identifier: Apache-2.0
#include "broker/main/check_access.h"

#include <unistd.h>

#include "broker/auth/auth.h"
#include "broker/cluster/kraft/dir.h"
#include "broker/config/listeners.h"
#include "broker/config/principal_rules.h"
#include "broker/outbound/os/java_options.h"
#include "broker/outbound/os/listeners_tls.h"

static bool is_super(const struct ksettings *s, const char *user)
{
    return kauthorizer_is_super(&(struct kauth){.set = s}, user);
}

// ---- nodes

// NULL: only Kerberos or the issuer of tokens can tell.
static const char *own_user(const struct klistener *l, struct arena *mem)
{
    const char *subject = secure_subject(l, mem);
    struct buf mapped = {0};
    bool is_mapped = subject && kprincipal_map(l->subjects, slice_str(subject), &mapped);
    struct slice name = is_mapped ? buf_slice(&mapped) : l->sasl.own.name;
    const char *user = name.n ? arena_fmt(mem, "%.*s", SLICE_ARG(name)) : NULL;
    buf_fini(&mapped);
    return user;
}

static void check_login(const struct logger *log, const struct ksettings *s, struct arena *mem)
{
    const struct klistener *l = &s->quorum->listeners[0];
    const char *user = own_user(l, mem);
    if (user ? !is_super(s, user) : !*s->super_users) {
        log_warn(log,
                 "super.users does not name %s%s, as which this node logs in on %s. Unless all "
                 "nodes log in as that user, list them all in super.users of each controller, or "
                 "they refuse each other",
                 user ? "User:" : "the user", user ? user : "", l->name);
    }
}

static void check_nodes(const struct logger *log, const struct ksettings *s, bool is_of_kafka,
                        struct arena *mem)
{
    const struct klistener *l = &s->quorum->listeners[0];
    bool may_be_alone = s->is_broker && s->is_controller && s->voters_n <= 1 && s->bootstrap_n <= 1;
    if (klistener_has_login(l) && (is_of_kafka || !may_be_alone)) {
        check_login(log, s, mem);
    }
    if (!s->is_controller || !*s->authorizer) {
        return;
    }
    if (!klistener_has_login(l) && !is_super(s, "ANONYMOUS")) {
        log_warn(log,
                 "%s has no login, and super.users does not name User:ANONYMOUS. An ACL must give "
                 "that user ClusterAction from the address of each node. Until there is such an "
                 "ACL, or while this node has no metadata, the listener admits more than with "
                 "Kafka; see \"The controller listener\" in the manual",
                 l->name);
    }
    if (is_of_kafka) {
        log_warn(log,
                 "Brokers will authorize the requests that Kafka forwards to its controllers, and "
                 "every node may change all metadata. Give each broker the authorizer.class.name, "
                 "super.users and allow.everyone.if.no.acl.found of this file");
    }
}

// ---- what only one of the two reads

// Kafka finds the key of a listener only under its name in lower case.
static void check_listener_keys(const struct logger *log, const struct ksettings *s)
{
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        struct slice listener = SLICE_NULL;
        bool has_capitals = false,
             is_used = g->is_used && ksetting_find_any(g->name.name, &listener);
        for (size_t k = 0; is_used && k < listener.n; k++) {
            has_capitals |= listener.p[k] >= 'A' && listener.p[k] <= 'Z';
        }
        if (has_capitals) {
            log_warn(log,
                     "%s: %s counts here, while Kafka ignores it because of the capital letters",
                     g->where, g->key);
        }
    }
}

static void check_java_options(const struct logger *log)
{
    static const char *const names[] = {"java.security.properties", "jdk.tls.server.protocols",
                                        "jdk.tls.server.cipherSuites",
                                        "jdk.tls.server.SignatureSchemes", "jdk.tls.namedGroups"};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        char value[4096];
        if (java_option(names[i], value, sizeof(value))) {
            log_warn(log,
                     "KAFKA_OPTS: %s has no effect; only ssl.enabled.protocols and "
                     "ssl.cipher.suites restrict TLS",
                     names[i]);
        }
    }
}

void check_access(const struct logger *log, const struct ksettings *s)
{
    struct arena mem = {0};
    check_listener_keys(log, s);
    if (klisteners_use(s).tls) {
        check_java_options(log);
    }
    if (s->quorum) {
        const char *folder = arena_fmt(&mem, "%s/" KRAFT_LOG_FOLDER "/.", s->metadata_dir);
        check_nodes(log, s, access(folder, F_OK) == 0 && access(s->quorum_dir, F_OK) != 0, &mem);
    }
    arena_fini(&mem);
}

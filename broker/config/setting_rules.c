// SPDX-License-Identifier: Apache-2.0
#include "broker/config/setting_rules.h"

#include "broker/config/listeners.h"
#include "broker/config/log_dirs.h"
#include "broker/config/remote.h"
#include "broker/config/roles.h"
#include "broker/limits.h"

static bool are_valid_overrides(const char *text)
{
    struct slice rest = slice_str(text), host;
    int64_t count;
    bool good = true;
    while (rest.n && good) {
        good = ksetting_next_override(&rest, &host, &count);
    }
    return good;
}

static bool is_known_authorizer(const char *name)
{
    return !*name || strcmp(name, "kafka.security.authorizer.AclAuthorizer") == 0 ||
           strcmp(name, "kafka.security.auth.SimpleAclAuthorizer") == 0 ||
           strcmp(name, "org.apache.kafka.metadata.authorizer.StandardAuthorizer") == 0;
}

static bool is_known_selector(const char *name)
{
    return !*name || strcmp(name, "org.apache.kafka.common.replica.RackAwareReplicaSelector") == 0;
}

struct findings {
    struct kviolation *found;
    size_t n;
    bool are_fatal;
};

static void note(struct findings *f, bool is_violated, const char *key, const char *text)
{
    if (is_violated) {
        must(f->n < KVIOLATIONS_MAX);
        f->found[f->n++] = (struct kviolation){key, text, f->are_fatal};
    }
}

static void find_fatal(const struct ksettings *s, struct findings *f)
{
    note(f, s->topic.retention_ms == 0, "log.retention.ms",
         "would delete all records; must be at least 1, or -1 for no limit");
    note(f, s->topic.segment_ms < 1, "log.roll.ms",
         "would begin a segment for each batch; must be at least 1");
    note(f, !are_valid_overrides(s->connections_per_ip_overrides),
         "max.connections.per.ip.overrides",
         "must be host:count for each address, separated by commas");
    note(f, s->connections_per_ip_max == 0 && !*s->connections_per_ip_overrides,
         "max.connections.per.ip",
         "nobody could connect; name the exceptions in max.connections.per.ip.overrides");
    note(f, ksetting_version(slice_str(s->protocol_version)) < 0, "inter.broker.protocol.version",
         "must be a version of Kafka, such as 3.9");
    note(f, !is_known_authorizer(s->authorizer), "authorizer.class.name",
         "a Java class cannot be loaded; there are "
         "org.apache.kafka.metadata.authorizer.StandardAuthorizer and "
         "kafka.security.authorizer.AclAuthorizer");
    note(f, strlen(s->rack) > KLIMIT_STRING_BYTES, "broker.rack", "is too long for the protocol");
}

static void find_contradictions(const struct ksettings *s, struct findings *f)
{
    note(f, s->topic.min_compaction_lag_ms > s->topic.max_compaction_lag_ms,
         "log.cleaner.min.compaction.lag.ms",
         "should not exceed log.cleaner.max.compaction.lag.ms");
    note(f, !kroles_allow_segment_bytes(s, s->topic.segment_bytes), "log.segment.bytes",
         "should be at least 1048576, or a partition may need very many files");
    note(f, s->topic.flush_ms < 0, "log.flush.interval.ms", "has no effect: it is negative");
    note(f, s->replica_wait_ms > s->replica_lag_ms, "replica.lag.time.max.ms",
         "should be at least replica.fetch.wait.max.ms, or idle followers leave the ISR");
    note(f, s->replica_wait_ms > s->replica_timeout_ms, "replica.socket.timeout.ms",
         "should be at least replica.fetch.wait.max.ms");
    note(f, s->group_session_min_ms > s->group_session_max_ms, "group.max.session.timeout.ms",
         "should be at least group.min.session.timeout.ms, or no consumer can join a group");
    note(f,
         *s->log_dirs && ksettings_is_given(s, "log.dir") && strcmp(s->log_dir, s->log_dirs) != 0,
         "log.dir", "has no effect: it is overridden by log.dirs");
    note(f, !*s->log_dirs && ksettings_is_given(s, "log.dirs"), "log.dirs",
         "has no effect: it is empty, so the records go to log.dir");
    note(f, !klog_dirs_has_cordoned(s), "cordoned.log.dirs",
         "should be *, or name only folders of log.dirs");
    note(f, !is_known_selector(s->replica_selector), "replica.selector.class",
         "a Java class cannot be loaded; the broker acts as RackAwareReplicaSelector does");
}

// The bounds hold only for the values of single groups, so the broker's value is in force anyway.
static void find_group_contradictions(const struct ksettings *s, struct findings *f)
{
    note(f, s->consumer_heartbeat_ms >= s->consumer_session_ms, "group.consumer.session.timeout.ms",
         "should exceed group.consumer.heartbeat.interval.ms, or no member stays in its group");
    note(f, s->share_heartbeat_ms >= s->share_session_ms, "group.share.session.timeout.ms",
         "should exceed group.share.heartbeat.interval.ms, or no member stays in its group");
    note(f, s->streams_heartbeat_ms >= s->streams_session_ms, "group.streams.session.timeout.ms",
         "should exceed group.streams.heartbeat.interval.ms, or no member stays in its group");
    note(f, strlen(s->streams_rack_tags) > KGROUP_TAGS_MAX,
         "group.streams.rack.aware.assignment.tags", "has no effect: it is longer than 255 bytes");
    note(f,
         s->consumer_assignment_ms < s->consumer_assignment_min_ms ||
             s->consumer_assignment_ms > s->consumer_assignment_max_ms,
         "group.consumer.assignment.interval.ms",
         "should lie between group.consumer.min.assignment.interval.ms and its max");
    note(f,
         s->share_assignment_ms < s->share_assignment_min_ms ||
             s->share_assignment_ms > s->share_assignment_max_ms,
         "group.share.assignment.interval.ms",
         "should lie between group.share.min.assignment.interval.ms and its max");
}

static void find_remote_contradictions(const struct ksettings *s, struct findings *f)
{
    const struct ktopic_conf *t = &s->topic;
    note(f, s->remote_enabled && kremote_exceeds_total(t->local_retention_ms, t->retention_ms),
         "log.local.retention.ms", "should be neither -1 nor more than log.retention.ms");
    note(f,
         s->remote_enabled && kremote_exceeds_total(t->local_retention_bytes, t->retention_bytes),
         "log.local.retention.bytes", "should be neither -1 nor more than log.retention.bytes");
}

// Keys that protect nothing because the feature that they belong to is off.
static void find_unused(const struct ksettings *s, struct findings *f)
{
    struct klisteners_use use = klisteners_use(s);
    note(f, !use.tls && *s->ssl_keystore, "ssl.keystore.location",
         "has no effect: no listener has the protocol SSL or SASL_SSL");
    note(f, !use.sasl && strcmp(s->sasl_mechanisms, "GSSAPI") != 0, "sasl.enabled.mechanisms",
         "has no effect: no listener has the protocol SASL_PLAINTEXT or SASL_SSL");
    note(f, !*s->authorizer && *s->super_users && !*s->roles_text, "super.users",
         "has no effect: without authorizer.class.name everybody may do everything");
    note(f, !s->zk_tls && (*s->zk_key_store || *s->zk_trust_store), "zookeeper.ssl.client.enable",
         "is not true, so the stores of zookeeper.ssl.* are not used");
}

size_t ksettings_violations(const struct ksettings *s, struct kviolation found[KVIOLATIONS_MAX])
{
    struct findings f = {.found = found, .are_fatal = true};
    find_fatal(s, &f);
    f.are_fatal = false;
    find_contradictions(s, &f);
    find_group_contradictions(s, &f);
    find_remote_contradictions(s, &f);
    find_unused(s, &f);
    return f.n;
}

// Begins a message with the line that set the value, which may be a key with another unit.
static void blame(const struct ksettings *s, const char *key, struct buf *to)
{
    const struct ksetting *k = ksetting_find(slice_str(key));
    for (size_t i = ksettings_n; i-- > 0;) {
        const struct ksetting *row = &ksettings_rows[i];
        const struct kgiven *g = row->at == k->at ? ksettings_given(s, slice_str(row->key)) : NULL;
        if (g) {
            ksettings_blame(g, to);
            return;
        }
    }
    buf_fmt(to, "%s ", key);
}

enum err ksettings_check_rules(const struct ksettings *s, struct buf *warnings, struct buf *why)
{
    struct kviolation found[KVIOLATIONS_MAX];
    size_t n = ksettings_violations(s, found);
    for (size_t i = 0; i < n; i++) {
        if (found[i].is_fatal) {
            blame(s, found[i].key, why);
            buf_fmt(why, "%s", found[i].text);
            return ERR_INVALID;
        }
        blame(s, found[i].key, warnings);
        buf_fmt(warnings, "%s\n", found[i].text);
    }
    return ERR_OK;
}

void ksettings_bound_times(struct ksettings *s)
{
    const int64_t century_s = INT64_C(100) * 365 * 86400, century_ms = century_s * 1000;
    int64_t *const intervals_ms[] = {&s->retention_check_ms,
                                     &s->offsets_check_ms,
                                     &s->cleaner_backoff_ms,
                                     &s->replica_lag_ms,
                                     &s->idle_ms,
                                     &s->remote_task_ms,
                                     &s->remote_offsets_timeout_ms,
                                     &s->remote_backup_ms};
    for (size_t i = 0; i < sizeof(intervals_ms) / sizeof(*intervals_ms); i++) {
        *intervals_ms[i] = *intervals_ms[i] < century_ms ? *intervals_ms[i] : century_ms;
    }
    s->balance_s = s->balance_s < century_s ? s->balance_s : century_s;
    s->cleaner_backoff_ms = s->cleaner_backoff_ms ? s->cleaner_backoff_ms : 1;
    s->topic.flush_ms = s->topic.flush_ms < 0 ? INT64_MAX : s->topic.flush_ms;
    enum { POOL_THREADS = 10 };
    s->remote_copy_threads = s->remote_copy_threads > 0 ? s->remote_copy_threads : POOL_THREADS;
    s->remote_delete_threads =
        s->remote_delete_threads > 0 ? s->remote_delete_threads : POOL_THREADS;
}

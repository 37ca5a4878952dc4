// SPDX-License-Identifier: Apache-2.0
//
// The settings of the store for tiered storage: the keys of Aiven's plug-in behind "rsm.config.",
// and those of Kafka's list of segments behind "rlmm.config.". No text is NULL; "" is not set.
#pragma once

#include "broker/config/aws.h"

#define KREMOTE_LIST_TOPIC  "__remote_log_metadata"
#define KREMOTE_LIST_CLIENT "reeve-tier" // the client id with which brokers read and write it
#define KREMOTE_OWN_FOLDER  ".reeve/"    // behind key.prefix; it has all objects but the segments

enum kremote_kind { KREMOTE_S3, KREMOTE_FOLDER };

// Where credentials come from if the settings have neither keys nor a file:
// storage.aws.credentials.provider.class.
enum kremote_provider {
    KREMOTE_CHAIN, // the first of the next six that has credentials
    KREMOTE_PROPERTIES,
    KREMOTE_ENVIRONMENT,
    KREMOTE_WEB_IDENTITY,
    KREMOTE_PROFILE,
    KREMOTE_CONTAINER,
    KREMOTE_INSTANCE,
    KREMOTE_ANONYMOUS, // requests are not signed
};

struct kremote_settings {
    enum kremote_kind kind;
    const char *root; // of KREMOTE_FOLDER

    // Of KREMOTE_S3.
    const char *bucket, *region; // never ""
    const char *endpoint; // http[s]://HOST[:PORT][/PATH] without a slash at the end; "": Amazon's
    bool has_path_style;  // the bucket is in the path of a URL, and not in its host name
    const char *key_id, *secret_key, *token;
    const char *credentials_file; // aws.access.key.id, aws.secret.access.key, aws.session.token
    enum kremote_provider provider;
    const char *storage_class;
    int64_t call_timeout_ms, attempt_timeout_ms; // 0: not set
    int attempts;                                // of a request; 0: not set
    int64_t part_bytes;                          // of a multipart upload
    bool checks_certificates, checks_checksums;
    struct kaws_settings aws;

    // The objects.
    const char *prefix;  // of every name; no slash is added
    int64_t chunk_bytes; // of the log, for the manifest and for compression
    bool compresses;
    bool guesses;      // it does not compress a segment whose first batch is compressed
    int64_t copy_rate; // bytes per second, besides ksettings.remote_copy_rate; INT64_MAX: no limit

    // The topic __remote_log_metadata.
    int64_t topic_partitions, topic_replicas, topic_min_isr;
    const char *topic_replicas_key; // with its prefix
};

// Sets s->remote if remote.log.storage.system.enable is true and the node is a broker.
must_check enum err kremote_settings_read(struct ksettings *s, struct buf *warnings,
                                          struct buf *why);
// The keys whose values are not the default, as lines of server.properties, without secrets.
void kremote_settings_fmt_changed(const struct ksettings *s, struct buf *b);
// Whether this is the topic that lists the remote segments. Without tiered storage none is.
bool kremote_settings_is_list(const struct ksettings *s, struct slice topic);
// Whether a local retention in bytes or milliseconds keeps more than the retention of both tiers.
bool kremote_exceeds_total(int64_t local, int64_t total);

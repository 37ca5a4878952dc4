// SPDX-License-Identifier: Apache-2.0
//
// struct kaws_settings: what Aiven's plug-in leaves to Amazon's SDK for Java, which takes it from
// KAFKA_OPTS, the environment and a profile (aws.def). The broker obeys each such setting or
// refuses to start. One that is ignored could send records elsewhere or under another identity.
#pragma once

#include "broker/config/settings.h"

enum { KAWS_FILES = 2 };

struct kaws_proxy {
    const char *host, *port, *user, *password; // from properties
    const char *url;                           // from a variable
};

// It has only texts. None is NULL, and "" is not set.
struct kaws_settings {
    const char *home, *user_home, *config_file, *shared_credentials_file, *profile;
    const char *property_key_id, *property_secret_key, *property_token;
    const char *access_key_id, *secret_access_key, *session_token;
    const char *web_identity_token_file, *role_arn, *role_session_name;
    const char *container_service_endpoint;
    const char *container_credentials_relative_uri, *container_credentials_full_uri;
    const char *container_authorization_token, *container_authorization_token_file;
    const char *ec2_metadata_disabled, *ec2_metadata_v1_disabled, *metadata_service_timeout;
    const char *ec2_metadata_service_endpoint, *ec2_metadata_service_endpoint_mode;
    const char *region, *profile_region, *use_fips, *use_dualstack, *us_east_1_endpoint;
    const char *partitions_file, *ignores_endpoints, *endpoint_url_s3, *endpoint_url_sts;
    struct kaws_proxy http, https;
    const char *non_proxy_hosts, *no_proxy;
    const char *max_attempts, *retry_mode, *defaults_mode, *app_id;
    const char *key_store, *key_store_password;
};

// Sets all of *a. After ERR_INVALID, `why` names the first setting that cannot be obeyed.
// `profile` replaces AWS_PROFILE unless it is "".
must_check enum err kaws_settings_read(struct ksettings *s, const char *profile,
                                       struct kaws_settings *a, struct buf *why);
void kaws_settings_copy(struct kaws_settings *to, const struct kaws_settings *from,
                        struct arena *mem);

bool kaws_is_true(const char *flag);
int32_t kaws_ms(const char *seconds);             // 0: not set
int kaws_attempts(const struct kaws_settings *a); // of a request; 0: not set
// The path of one of the files with profiles, in the order in which they are read. NULL: unknown.
const char *kaws_file(const struct kaws_settings *a, int i, bool *is_given, struct arena *mem);
// Appends all files with profiles, for kaws_profile_get().
void kaws_load_profiles(struct ksettings *s, const struct kaws_settings *a, struct buf *to);

// aws_address.c

// Whether the text has the form of "eu-west-1" or "us-gov-east-1".
bool kaws_is_region(struct slice text);
struct slice kaws_region_in(struct slice host); // the last one. Null: the name has none.
// Whether a list of patterns has the host. In a pattern, a star stands for any text.
bool kaws_is_listed(const char *list, struct slice host);

// Why FIPS or dual-stack cannot be had with this endpoint, which is "" for Amazon's. NULL: it can.
const char *kaws_address_flaw(const struct kaws_settings *a, const char *endpoint,
                              const char *region);
const char *kaws_s3_url(const struct kaws_settings *a, const char *region, struct arena *mem);
const char *kaws_sts_url(const struct kaws_settings *a, const char *region, struct arena *mem);
// The value of env_fetch.proxy for a request to this URL.
const char *kaws_proxy(const struct kaws_settings *a, const char *url, struct arena *mem);

// SPDX-License-Identifier: Apache-2.0
//
// struct ksettings: the values of server.properties, with defaults. setting_table.h has the keys.
//
//   ksettings_init -> ksettings_parse (the file) -> ksettings_set (the command line)
//                  -> ksettings_finish -> use
//
// Every key that is given has its effect, is refused, or is named in a warning.
#pragma once

#include "base/err.h"
#include "broker/base/group_config.h"
#include "broker/base/names.h"
#include "broker/config/setting_table.h"

// The settings of a topic.
struct ktopic_conf {
#define TOPIC_WITH(flags, type, field, key, broker_key, def, lo, hi, help) KSETTING_C_##type field;
#include "broker/config/topic_settings.def"
};

enum { KLISTENERS_MAX = 16 };

// The TLS settings of a listener. "": not set.
struct ktls {
    const char *key_store, *store_password, *key_password;
    const char *trust_store, *trust_password;
    const char *key, *chain, *issuers; // PEM in the settings themselves, instead of files
    const char *client_auth, *protocols, *ciphers, *check_hosts;
    const char *own_pem, *issuers_pem; // that PEM in OpenSSL's layout; NULL: files are used
    bool is_on;
    bool asks_certificates; // ssl.client.auth says so, even if this node does not open the listener
};

enum ksasl_mechanism {
    KSASL_PLAIN,
    KSASL_SCRAM_SHA_256,
    KSASL_SCRAM_SHA_512,
    KSASL_GSSAPI,
    KSASL_OAUTHBEARER,
    KSASL_MECHANISMS, // of listeners
    KSASL_MSK_IAM     // only of a client
};

struct ksasl_user {
    struct slice name, password;
};

struct ksasl_kerberos {
    const char *principal; // NULL: the listener has no GSSAPI
    const char *keytab;    // NULL: the system's default keytab
    const char *service;   // the first part of the principals of all brokers
    const char *rules;     // from principals to user names
};

struct ksasl {
    bool is_on;
    unsigned mechanisms;            // a bit for each ksasl_mechanism
    const struct ksasl_user *users; // of PLAIN
    size_t users_n;
    struct ksasl_kerberos kerberos;
    struct koauth_settings *oauth;       // NULL: the listener has no OAUTHBEARER
    int64_t reauth_ms[KSASL_MECHANISMS]; // connections.max.reauth.ms
    int64_t login_bytes_max;             // sasl.server.max.receive.size
    // How this node authenticates to others. Only the inter-broker listener and the controller
    // listeners have these.
    enum ksasl_mechanism own_mechanism;
    struct ksasl_user own;
    bool own_is_token;         // `own` is the id and the secret of a delegation token
    struct kiam_settings *iam; // of a client that logs in at Amazon MSK; NULL: it does not
};

struct klistener {
    const char *name;            // "PLAINTEXT"
    const char *host;            // "": every address
    const char *advertised_host; // "": this machine's host name
    uint16_t port, advertised_port;
    const char *protocol; // "PLAINTEXT", "SSL", "SASL_PLAINTEXT" or "SASL_SSL"
    struct ktls tls;
    const struct kprincipal_rule *subjects; // from certificates to users; only with "SSL"
    struct ksasl sasl;
    int64_t connections_max, connection_rate_max; // for this listener alone
};

// console.access. Each includes the earlier ones.
enum kconsole_access { KCONSOLE_READ, KCONSOLE_EDIT, KCONSOLE_ALL };

struct kconsole_settings {
    enum kconsole_access access;
    const char *host; // NULL: there is no console; "": every address
    uint16_t port;
    bool is_given, is_https;
    bool has_logins, broker_has_logins;
    size_t logins, tls; // indexes of the listeners that lend them
    const char *closed; // why nobody can log in, or NULL
};

struct kcontroller {
    int32_t id;       // -1: unknown
    const char *host; // without brackets
    uint16_t port;
};

// A key that the file or the command line sets.
struct kgiven {
    struct kname name;
    const char *key, *value;
    const char *written;        // the value before config providers ran, for messages
    const char *where;          // "server.properties:12"
    const struct kgiven *later; // the entry that overrides this one, or NULL
    bool is_in_file;
    bool is_used; // some part of the broker has read it
};

struct ksettings {
#define SETTING_WITH(flags, type, field, key, def, lo, hi, help) KSETTING_C_##type field;
#include "broker/config/settings.def"
    struct ktopic_conf topic; // defaults for topics without a value of their own
    // After ksettings_finish().
    struct klistener listeners[KLISTENERS_MAX];
    size_t listeners_n;
    size_t inter;          // index of the inter-broker listener
    const char *jaas_file; // the JAAS file and its text, if ksettings_set_jaas() was called
    struct slice jaas_text;
    size_t memory_limit;  // of the control group, in bytes; 0: none. Set it before the finish.
    const char *work_dir; // for relative entries of log.dirs; NULL: unknown. Set it before, too.
    char *(*variable)(
        const char *name); // getenv(), or NULL for no environment. Set it before, too.
    // Appends a file of Amazon's SDK to *text. NULL: there are none. Set it before, too.
    enum err (*read_file)(const char *path, struct buf *text, struct buf *why);
    bool is_only_checked;     // with process.roles, the finish leaves out ksettings_next_unsafe()
    struct klistener metrics; // name NULL: none
    struct kconsole_settings console;
    const struct kregistry_settings *registry; // NULL: there is no schema registry
    const struct kremote_settings *remote;     // NULL: this node has no store for tiered storage
    char **dirs;                               // of log.dirs
    size_t dirs_n;
    bool has_consumer_protocol, has_streams_protocol;
    unsigned assignors; // of group.consumer.assignors, as in struct kgroup_config
    enum kgroup_assignor default_assignor;
    bool is_broker, is_controller; // without process.roles, only is_broker
    struct kcontroller *voters;    // of controller.quorum.voters
    size_t voters_n;
    struct kcontroller *bootstrap; // of controller.quorum.bootstrap.servers
    size_t bootstrap_n;
    const char *metadata_dir; // metadata.log.dir, or the first of log.dirs
    const char *quorum_dir;   // in metadata_dir
    // The settings for the event loop of the controller listeners. NULL without process.roles.
    // Its `listeners` are in the order of controller.listener.names. The first one stands for the
    // inter-broker listener: it has this node's login and TLS settings for connections to
    // controllers. A node without the role controller has only that entry, and does not open it.
    // The keys and texts are shared with this struct. Nothing changes them after the finish.
    struct ksettings *quorum;
    bool is_quorum;        // this struct is the `quorum` of another
    bool is_client;        // it is from client.properties (client.h)
    bool keeps_defaults_3; // after ksettings_keep_defaults_3()

    struct arena mem;      // holds all texts
    struct kgiven **given; // in the order in which they were set
    size_t given_n, given_cap;
    struct knames given_by_key; // the last entry for each key
};

void ksettings_init(struct ksettings *s);
void ksettings_fini(struct ksettings *s);
// ksettings_finish() appends one line for each warning to `warnings`. `why` explains an error.
must_check enum err ksettings_parse(struct ksettings *s, const char *name, struct slice text,
                                    struct buf *why);
void ksettings_set(struct ksettings *s, struct slice key, struct slice value);
void ksettings_set_jaas(struct ksettings *s, const char *file, struct slice text);
must_check enum err ksettings_finish(struct ksettings *s, struct buf *warnings, struct buf *why);
// Refuses the next key that would be unsafe to ignore; *i begins at 0. ERR_OK: there is no more.
must_check enum err ksettings_next_unsafe(const struct ksettings *s, size_t *i, struct buf *why);
// Every key that has an effect and whose value is not the default, as lines of server.properties.
void ksettings_fmt_changed(const struct ksettings *s, struct buf *b);
// Every key that has an effect, with its default and help.
void ksettings_fmt_help(struct buf *b);

// A node with process.roles has the keys and defaults of Kafka 4, and another has those of 3.9.
// Both know a new key that has its effect on both.
bool ksettings_knows(const struct ksettings *s, const struct ksetting *k); // k may be NULL
bool ksettings_lists(const struct ksettings *s, const struct ksetting *k); // even if it is not set
struct ksetting ksettings_row(const struct ksettings *s, const struct ksetting *k);
// For a cluster whose metadata.version is below 4.0: the keys that the file lacks get the defaults
// of Kafka 3.9, so that its clients are served as before.
void ksettings_keep_defaults_3(struct ksettings *s);
// Appends a line for each default and bound that this changes, and that clients can notice.
void ksettings_fmt_defaults_3(const struct ksettings *s, struct buf *b);

struct kgiven *ksettings_given(const struct ksettings *s, struct slice key); // NULL: it is not set
bool ksettings_is_given(const struct ksettings *s, const char *key); // even with the default value
// Finds listener.name.NAME.KEY and marks it as used. NULL: the key is not set.
struct kgiven *ksettings_own_of_listener(struct ksettings *s, const char *name, const char *key);
// The value of a text setting for a listener: its own value, or else the broker-wide value.
const char *ksettings_of_listener(struct ksettings *s, const char *name, const char *key);
// Begins a message about a value that cannot be used: "server.properties:12: KEY=VALUE: ".
void ksettings_blame(const struct kgiven *g, struct buf *why);
// Writes such a message with the allowed values of the key, and returns ERR_INVALID.
enum err ksettings_refuse_value(const struct kgiven *g, const struct ksetting *k, struct buf *why);

// Sets one value of a topic. False: `why` lists the allowed values, and nothing has changed.
bool ktopic_conf_set(struct ktopic_conf *c, const struct ksetting *k, struct slice value,
                     struct buf *why);

// The key of delegation tokens. Empty: they are turned off.
static inline const char *ksettings_token_key(const struct ksettings *s)
{
    return *s->token_key ? s->token_key : s->token_master_key;
}

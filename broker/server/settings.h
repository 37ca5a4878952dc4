// SPDX-License-Identifier: Apache-2.0
//
// struct ksettings: what server.properties says, with defaults. The keys are in settings.def, those
// that a topic may set for itself in topic_settings.def.
//
//   ksettings_init -> ksettings_parse (the file) -> ksettings_set (the command line)
//                  -> ksettings_finish -> use
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

#define KSETTING_C_INT      int64_t
#define KSETTING_C_LONG     int64_t
#define KSETTING_C_REAL     double
#define KSETTING_C_BOOL     bool
#define KSETTING_C_TEXT     char *
#define KSETTING_C_SECRET   char *
#define KSETTING_C_CHOICE   int64_t // index in the list of words
#define KSETTING_C_CLEANUP  int64_t // KCLEANUP_*
#define KSETTING_C_REPLICAS bool    // whether there are any
#define KSETTING_C_VERSION  bool

enum { KCLEANUP_DELETE = 1, KCLEANUP_COMPACT = 2 };

// The settings of a topic.
struct ktopic_conf {
#define TOPIC(type, field, key, broker_key, def, lo, hi, help) KSETTING_C_##type field;
#include "broker/server/topic_settings.def"
};

enum { KLISTENERS_MAX = 16 };

// The TLS settings of a listener. "": not set.
struct ktls {
    const char *key_store, *store_password, *key_password;
    const char *trust_store, *trust_password;
    const char *key, *chain, *issuers; // PEM in the settings themselves, instead of files
    const char *client_auth, *protocols, *ciphers, *check_hosts;
    const char *own_pem, *issuers_pem; // the same as OpenSSL reads it; NULL: there are files
    bool is_on;
};

// Listeners with equal TLS settings share a set.
enum ktls_set { KTLS_CLIENTS, KTLS_BROKERS, KTLS_OTHERS, KTLS_SETS };

enum ksasl_mechanism {
    KSASL_PLAIN,
    KSASL_SCRAM_SHA_256,
    KSASL_SCRAM_SHA_512,
    KSASL_GSSAPI,
    KSASL_MECHANISMS
};

struct ksasl_user {
    struct slice name, password;
};

struct ksasl_kerberos {
    const char *principal; // NULL: the listener has no GSSAPI
    const char *keytab;    // NULL: the system's
    const char *service;   // the first part of the principals of all brokers
    const char *rules;     // from principals to user names
};

struct ksasl {
    bool is_on;
    unsigned mechanisms;            // a bit for each
    const struct ksasl_user *users; // of PLAIN
    size_t users_n;
    struct ksasl_kerberos kerberos;
    // How this broker logs in at others; only of the listener between brokers.
    enum ksasl_mechanism own_mechanism;
    struct ksasl_user own;
};

struct klistener {
    const char *name;            // "PLAINTEXT"
    const char *host;            // "": every address
    const char *advertised_host; // "": this machine's name, which the program finds out
    uint16_t port, advertised_port;
    const char *protocol; // "PLAINTEXT", "SSL", "SASL_PLAINTEXT" or "SASL_SSL"
    struct ktls tls;
    enum ktls_set tls_set;
    const struct ksubject_rule *subjects; // from certificates to users; only with "SSL"
    struct ksasl sasl;
};

struct ksettings {
#define SETTING(type, field, key, def, lo, hi, help) KSETTING_C_##type field;
#include "broker/server/settings.def"
    struct ktopic_conf topic; // defaults for topics without a value of their own
    // After ksettings_finish().
    struct klistener listeners[KLISTENERS_MAX];
    size_t listeners_n;
    size_t inter; // index of the listener on which brokers connect to each other
    // NULL: not needed. KTLS_BROKERS is for connections to other brokers, too.
    const struct ktls *tls_sets[KTLS_SETS];
    const char *jaas_file; // the JAAS file and its text, if ksettings_set_jaas() was called
    struct slice jaas_text;
    struct klistener metrics; // name NULL: none
    char **dirs;              // of log.dirs
    size_t dirs_n;

    struct arena mem;     // holds all texts
    struct kgiven *given; // keys that were set, in order; private
    size_t given_n, given_cap;
};

enum ksetting_type {
    KSETTING_INT,
    KSETTING_LONG,
    KSETTING_REAL,
    KSETTING_BOOL,
    KSETTING_TEXT,
    KSETTING_SECRET, // a text that is never shown
    KSETTING_CHOICE,
    KSETTING_CLEANUP,
    KSETTING_REPLICAS,
    KSETTING_VERSION
};

// A row of one of the two tables.
struct ksetting {
    const char *key;       // of server.properties
    const char *topic_key; // NULL: not a topic's
    enum ksetting_type type;
    size_t at; // offset in struct ksettings; of a topic's in struct ktopic_conf
    int64_t lo, hi;
    const char *def, *choices, *help;
    int64_t factor; // of the unit
};

void ksettings_init(struct ksettings *s);
void ksettings_fini(struct ksettings *s);
// ksettings_finish() appends one line for each warning to `warnings`. `why` explains an error.
must_check enum err ksettings_parse(struct ksettings *s, const char *name, struct slice text,
                                    struct buf *why);
void ksettings_set(struct ksettings *s, struct slice key, struct slice value);
void ksettings_set_jaas(struct ksettings *s, const char *file, struct slice text);
must_check enum err ksettings_finish(struct ksettings *s, struct buf *warnings, struct buf *why);
// Every key whose value is not the default, as lines of server.properties.
void ksettings_fmt_changed(const struct ksettings *s, struct buf *b);
// Every key with default and help.
void ksettings_fmt_help(struct buf *b);

extern const struct ksetting ksettings_rows[];
extern const size_t ksettings_n;
// The value that a listener has of a key of type TEXT or SECRET: its own, which is set by
// listener.name.NAME.KEY, or that for all.
const char *ksettings_of_listener(const struct ksettings *s, const char *name, const char *key);
const char *ksettings_own_of_listener(const struct ksettings *s, const char *name,
                                      const char *key);              // NULL: none of its own
bool ksettings_is_given(const struct ksettings *s, const char *key); // also if as the default
// The value in force of a row of ksettings_rows, as text.
void ksettings_fmt(const struct ksettings *s, const struct ksetting *k, struct buf *b);

// ---- the settings of topics

extern const struct ksetting ktopic_settings[];
extern const size_t ktopic_settings_n;

const struct ksetting *ktopic_setting_find(struct slice key);      // NULL: no such key
const struct ksetting *ktopic_setting_of_broker(struct slice key); // by the broker's key
bool ksetting_is_list(const struct ksetting *k);                   // words with commas
bool ksetting_has_units(const struct ksetting *k); // SETTING_UNIT rows stand for the same thing
// Sets one value of a topic. False: `why` says what is allowed.
bool ktopic_conf_set(struct ktopic_conf *c, const struct ksetting *k, struct slice value,
                     struct buf *why);
void ktopic_conf_fmt(const struct ktopic_conf *c, const struct ksetting *k, struct buf *b);
// Takes the first partition:broker off a list of replicas. False: it is malformed.
bool ksetting_next_replica(struct slice *list, int64_t *partition, int64_t *broker);
// Takes the first host:count off max.connections.per.ip.overrides. False: it is malformed.
bool ksetting_next_override(struct slice *list, struct slice *host, int64_t *count);
bool ksetting_read_rate(struct slice text, int64_t *rate); // false: it is no number from 0 on

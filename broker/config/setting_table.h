// SPDX-License-Identifier: Apache-2.0
//
// The tables of all keys that brokers and topics have, and how a value of each is read and written.
// The rows come from settings.def, topic_settings.def and settings_ignored.def.
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "base/buf.h"
#include "broker/base/common.h"

enum ksetting_type {
    KSETTING_SHORT,
    KSETTING_INT,
    KSETTING_LONG,
    KSETTING_REAL,
    KSETTING_BOOL,
    KSETTING_TEXT,
    KSETTING_LIST,
    KSETTING_CLASS,
    KSETTING_SECRET, // a text that is never shown
    KSETTING_CHOICE,
    KSETTING_CLEANUP,
    KSETTING_REPLICAS,
    KSETTING_VERSION
};

// The field that holds a value of each type.
#define KSETTING_C_SHORT    int64_t
#define KSETTING_C_INT      int64_t
#define KSETTING_C_LONG     int64_t
#define KSETTING_C_REAL     double
#define KSETTING_C_BOOL     bool
#define KSETTING_C_TEXT     char * // never NULL
#define KSETTING_C_LIST     char *
#define KSETTING_C_CLASS    char *
#define KSETTING_C_SECRET   char *
#define KSETTING_C_CHOICE   int64_t // index in the list of words
#define KSETTING_C_CLEANUP  int64_t // KCLEANUP_*
#define KSETTING_C_REPLICAS bool    // whether the list has entries
#define KSETTING_C_VERSION  int64_t // as ksetting_version() returns it

enum ksetting_flag {
    KSETTING_LIVE = 1 << 0,     // a dynamic config: it can be changed at run time
    KSETTING_UNLISTED = 1 << 1, // DescribeConfigs lists it only if it is set
    KSETTING_UNIT = 1 << 2,     // a later row has the same field, and overrides this one
    KSETTING_ROLES = 1 << 6,    // it has an effect only with process.roles
    KSETTING_NEW = 1 << 7,      // Kafka 4 has added it, so it is unlisted without process.roles
    KSETTING_OLD = 1 << 8,      // Kafka 4 has removed it, so process.roles makes it unlisted
    KSETTING_LENIENT = 1 << 12, // an invalid value in the file gets a warning, and the default
    KSETTING_OAUTH = 1 << 13,   // it has an effect only if a listener has OAUTHBEARER
    KSETTING_REMOTE = 1 << 14,  // in the file, it has an effect only with tiered storage
    KSETTING_OWN = 1 << 15,     // no release of Kafka has this key of a topic
    // A key with one of the following flags has no effect.
    KSETTING_IDLE = 1 << 3,    // harmless to ignore, so one warning lists all such keys
    KSETTING_MISSED = 1 << 4,  // a value other than the default gets a warning of its own
    KSETTING_REFUSED = 1 << 5, // a value other than the default stops the start
    KSETTING_IGNORED = KSETTING_IDLE | KSETTING_MISSED | KSETTING_REFUSED
};

struct ksetting {
    const char *key;       // of server.properties; "": only a topic config
    const char *topic_key; // NULL: not a topic config
    enum ksetting_type type;
    unsigned flags;
    size_t at; // offset in struct ksettings; in ktopic_settings, in struct ktopic_conf
    int64_t lo, hi;
    int64_t factor;  // converts the key's unit to the field's unit
    const char *def; // NULL: no default
    const char *choices;
    const char *help; // for an ignored key: why it has no effect
};

extern const struct ksetting ksettings_rows[], ktopic_settings[];
extern const size_t ksettings_n, ktopic_settings_n;

// These return NULL if there is no such key.
const struct ksetting *ksetting_find(struct slice key);
const struct ksetting *ktopic_setting_find(struct slice key);
// The row of KEY in listener.name.NAME.KEY or listener.name.NAME.MECHANISM.KEY, or else of the
// whole key. *listener becomes NAME, or null.
const struct ksetting *ksetting_find_any(struct slice key, struct slice *listener);

// A copy of a row of ksettings_rows, with the changes of settings_changed.def.
struct ksetting ksetting_of_kafka_4(const struct ksetting *k);

bool ksetting_is_list(const struct ksetting *k); // the value is comma-separated
bool ksetting_accepts(const struct ksetting *k, struct slice text);
// Whether the text is empty or equal to the default.
bool ksetting_is_default(const struct ksetting *k, struct slice text);
// Writes a value into `base`, the struct that has its field. A text is copied into `mem`. False:
// the value is invalid, and nothing has changed.
bool ksetting_read(const struct ksetting *k, struct slice text, void *base, struct arena *mem);
void ksetting_fmt(const struct ksetting *k, const void *base, struct buf *b);
// A value as Kafka spells it: "true" for "TRUE". An invalid value is only trimmed.
struct slice ksetting_spell(const struct ksetting *k, struct slice text, struct arena *a);
void ksetting_fmt_allowed(const struct ksetting *k, struct buf *b); // continues "must be "
// Why a value is refused, as a sentence. Where Kafka's is as clear, it is that one.
void ksetting_fmt_fault(const struct ksetting *k, struct slice text, struct buf *b);

// ---- parts of values

// Takes the first word off a list, and returns it without blanks around it.
struct slice ksetting_next_word(struct slice *list, char separator);
bool ksetting_same_word(struct slice a, struct slice b); // ignores case
// Takes the first partition:broker off a list of replicas. False: it is malformed.
bool ksetting_next_replica(struct slice *list, int64_t *partition, int64_t *broker);
// Takes the first host:count off max.connections.per.ip.overrides. False: it is malformed.
bool ksetting_next_override(struct slice *list, struct slice *host, int64_t *count);
bool ksetting_read_rate(struct slice text, int64_t *rate); // false: not a number, or negative
bool ksetting_is_host(struct slice text);                  // a host name or an IP address
// Reads [SCHEME://]host:port. The host loses its brackets, and may be empty. False: malformed.
bool ksetting_read_address(struct slice text, struct slice *scheme, struct slice *host,
                           uint16_t *port);
// A Kafka version as one number: 2.8-IV1 is 208. -1: the text is not a version.
int64_t ksetting_version(struct slice text);
enum { KPROTOCOL_TOPIC_IDS = 208 }; // the inter.broker.protocol.version from which topics have ids

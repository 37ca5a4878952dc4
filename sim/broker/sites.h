// SPDX-License-Identifier: Apache-2.0
//
// struct sites: two clusters whose operator gives link commands in any order (--commands). Neither
// is the source. Each has topics, a retention and ACLs of its own, and producers that write
// wherever they are admitted.
//
// The truth and the ledger are not followed, because they know only the order of the manual. Both
// clusters flush and have min.insync.replicas=2, and no fault takes a file. So only a link can lose
// something, and the checks need only what the clients were told.
//
//   sites.c     the rounds, and what must become true after each
//   orders.c    the operator
//   holdings.c  the producers, and the records that each site must have
//   rights.c    the ACLs and the offsets that each site must have, or must not have
#pragma once

#include "broker/metadata/links.h"
#include "broker/outbound/client/task.h"
#include "sim/broker/shell.h"

#define SITES_LINK      SLICE_LIT("link")
#define SITES_PREFIX    "a."
#define SHORT_RETENTION "4000"

enum { OWN_TOPIC = 0 }; // both sites have created a topic with its name
enum { SITE_TOPICS = 5, SITE_PARTITIONS = 2, GRANTS_MAX = 128, SHORT_RETENTION_MS = 4000 };

// What a site must serve of a partition. Records are numbered in the order in which they were sent.
struct holding {
    struct held {
        int64_t offset;
        uint32_t record;
    } *v;
    size_t n, cap;
    struct named_cut { // that the operator has accepted since the last audit
        int64_t from, to;
        uint32_t before_record;
    } *cuts;
    size_t cuts_n, cuts_cap;
    int64_t trimmed;       // the highest offset of a DeleteRecords at this site
    int64_t highest_start; // of any replica
    int64_t start;         // at the last audit
};

struct site_producer {
    struct ktask task; // first
    struct place *place;
    int topic;
    int32_t partition;
    uint32_t record;
    struct kcall *call; // NULL: it rests
};

// One of the two sites.
struct place {
    struct sites *all;
    struct place *other;
    struct cluster *cluster;
    char name;
    const char *const *names; // of the topics
    bool has_prefix;          // its link gives its mirrors one
    bool is_small;            // its link sets a short retention
    bool is_archive;          // its link is one
    struct shell shell, clients;
    struct ktask task;   // of the shell's last request
    int64_t quiet_to_ns; // the producers pause until then
    struct place_topic {
        struct site_producer producer;
        struct holding partitions[SITE_PARTITIONS];
        int64_t may_end_ns; // until then an earlier command may end its mirror
        int64_t offset;     // that a client has last committed in partition 0; -1: none
        bool is_in_doubt;   // such a commit has had no response
        bool is_rewound;    // its reversal or restoration was ordered
    } topics[SITE_TOPICS];
};

// The right of a new user to read some topics. The sets of topics are bits.
struct grant {
    struct place *at;
    const char *resource;
    int8_t pattern;
    bool is_kept;        // it was acknowledged, and nobody has tried to revoke it
    bool is_unlinked;    // a link was deleted, and has forgotten which ACLs are copies
    unsigned revoked[2]; // at each site
};

struct sites {
    struct world *w;
    struct place places[2];
    int topics_n;
    struct place *origins[SITE_TOPICS]; // where each was created
    bool expires[SITE_TOPICS];          // it was created with a short retention
    const char *pattern;
    uint32_t records_n;
    struct grant grants[GRANTS_MAX];
    int grants_n;
};

static inline int place_index(const struct place *p)
{
    return (int)(p - p->all->places);
}

// sites.c
void sites_run(struct cluster *first); // runs the world until it is done
void sites_pass(struct sites *s, int64_t ns);
int place_topic_named(const struct place *p, struct slice name); // SITE_TOPICS: it is none of them
// What the brokers that run know. The mirror is the newest one.
const struct kmetadata *place_metadata(const struct place *p); // NULL: none serves
struct kmirror place_mirror(const struct place *p, int topic);
bool place_has(const struct place *p, int topic);
bool place_admits(const struct place *p, int topic); // producers
bool place_copies(const struct place *p, int topic); // and its link is not paused
// Returns the response, which is valid until the next call, or NULL. A shell that has waited for
// `patience_ms` is interrupted.
const void *place_call(struct place *p, struct kto to, int16_t key, const void *request,
                       int32_t patience_ms);

// orders.c
void orders_give_any(struct sites *s);
void orders_repeat_cut(struct place *p); // that has met more records than were accepted

// holdings.c
void holdings_start_producers(struct place *p);
bool holdings_are_still(const struct place *p); // no producer waits for a response
void holdings_watch(struct place *p);
void holdings_trim(struct place *p);
void holdings_on_cut(struct place *p, const struct link_loss *cut, uint32_t before_record);
// The first n records of the other site's holding must be here, too.
void holdings_on_promotion(struct place *p, int topic, int32_t partition, size_t n);
void holdings_audit(struct place *p);
void holdings_compare(const struct place *p); // its mirrors with their sources, after both audits
void holdings_fini(struct place *p);

// rights.c
void rights_grant(struct place *p);
void rights_revoke(struct place *p);
void rights_commit_offset(struct place *p);
void rights_on_loss(struct place *p, const struct link_loss *loss); // that was accepted
void rights_on_deletion(struct sites *s);                           // of a link
void rights_on_promotion(struct place *p, int topic);
void rights_audit(struct place *p);

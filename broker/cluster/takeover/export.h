// SPDX-License-Identifier: Apache-2.0
//
// Makes the image of a stopped KRaft cluster from the controllers' tree. Equal trees and reports
// give equal images, so each node computes the snapshot by itself.
//
// All brokers are fenced, and no partition has a leader. Kafka elects the leaders as after a stop
// of its own, in higher epochs. docs/migrate/to-kraft.md lists what is carried and what is refused.
#pragma once

#include "broker/cluster/kraft/image.h"
#include "broker/cluster/takeover/roll.h"
#include "broker/config/settings.h"
#include "broker/storage/files/stamp.h"
#include "tree/tree.h"

struct kexport {
    const struct tree *tree;
    struct kroll *roll;          // a broker whose clean stop proves nothing loses is_clean
    const struct ksettings *set; // only for password.encoder.secret and the claim of groups
    int16_t level;               // metadata.version; 0: the former one

    // Results.
    struct kraft_image image;
    struct buf notes; // a line for each thing that Kafka gets differently, or not at all
    struct buf why;   // a line for each reason of a refusal

    // For the files export*.c.
    struct arena mem;
    const char *root, *cluster_id;
    size_t refusals;
    int32_t min_insync; // the cluster's default
};

// ERR_INVALID: Kafka cannot take the metadata. The caller ends *x in any case.
must_check enum err kexport_run(struct kexport *x);
void kexport_fini(struct kexport *x);
// The generation that the directories of a broker must have (broker/storage/log/incomplete.h).
int64_t kexport_generation(struct kexport *x, int32_t broker);
struct plog_stamp kexport_stamp(struct kexport *x, int32_t broker);
// An id that depends only on the name, and is none of those that Kafka reserves.
struct kmsg_uuid kexport_id(const char *name);

// ---- for the files export*.c

// The first metadata.version of these releases.
enum {
    KEXPORT_LEVEL_4_0 = 22,
    KEXPORT_LEVEL_4_1 = 26,
    KEXPORT_LEVEL_4_2 = 29,
    KEXPORT_LEVEL_4_4 = 31
};

#define kexport_printf __attribute__((format(printf, 2, 3)))
uint32_t kexport_find(struct kexport *x, const char *fmt, ...) kexport_printf; // below the root
void kexport_refuse(struct kexport *x, const char *fmt, ...) kexport_printf;
uint32_t kexport_first(const struct kexport *x, uint32_t node); // its first child; node may be 0
void kexport_put(struct kexport *x, const struct kraft_record *r);

void kexport_entities(struct kexport *x);
// Puts the settings in a znode of /config, as far as Kafka takes them. The node may be 0.
void kexport_settings(struct kexport *x, uint32_t node, enum kraft_resource_type type,
                      struct slice name);
void kexport_topics(struct kexport *x);

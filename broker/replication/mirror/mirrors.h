// SPDX-License-Identifier: Apache-2.0
//
// struct kmirrors: the partitions of mirrors that this broker leads. It fetches them from their
// sources as a consumer, and appends the batches at the same offsets. Its followers replicate them
// like any others (docs/decisions/0050).
#pragma once

#include "broker/outbound/foreign/foreign.h"
#include "broker/replication/replica/manager.h"

struct kmirrors {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kreplicas *replicas;
    struct kforeigns *foreigns;
    LIST_HEAD(, ksource) sources;
    int32_t looks;  // tasks of prepare.c that read a log
    uint64_t leads; // of `replicas`, at the last look
    bool is_stale;  // a link or a mirror has changed since then
};

void kmirrors_fini(struct kmirrors *all);
void kmirrors_on_metadata(struct kmirrors *all, const struct kmetadata_delta *d);
void kmirrors_run(struct kmirrors *all); // in each round; during a stop it ends everything
// One link, or all if the name is null, without their mirrors. The response points into the arena
// and the metadata.
struct describe_links_response *kmirrors_describe(const struct kmirrors *all, struct slice link,
                                                  struct arena *mem);
void kmirrors_add_mirrors(const struct kmirrors *all, struct arena *mem,
                          struct describe_links_response *r);
// Of a replica with a `copy`, into which the result points.
struct describe_links_partition kmirrors_describe_partition(const struct kreplica *p);

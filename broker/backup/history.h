// SPDX-License-Identifier: Apache-2.0
//
// What `tier restore` learns about the restore points: the steps KSAVED_CHOOSE and KSAVED_POINTS.
// The calls block like those of the bucket. They use neither a->generation nor a->point.
#pragma once

#include "broker/backup/archive.h"
#include "broker/replication/backup/choice.h"

// The point that a request means. False: its name is not valid.
bool khistory_wish_of(const struct restore_cluster_request *q, struct kchoice_wish *wish);
struct restore_point khistory_describe(const struct kpoint_name *name, struct arena *mem);

// `own` is the generation of this cluster.
must_check enum err khistory_choose(const struct karchive *a,
                                    const struct restore_cluster_request *q,
                                    const struct kmsg_uuid *own,
                                    struct restore_cluster_response *response);
must_check enum err khistory_list(const struct karchive *a, struct restore_cluster_response *to);

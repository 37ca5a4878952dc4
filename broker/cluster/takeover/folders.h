// SPDX-License-Identifier: Apache-2.0
//
// What the partition folders of a broker prove about metadata. A broker acts only on committed
// records, so metadata are behind if a folder has a higher leader epoch, a partition that they
// lack, or a topic whose deletion they cannot explain. That needs no copy of the metadata log.
#pragma once

#include "broker/cluster/kraft/image.h"
#include "broker/config/settings.h"
#include "env.h"

// Appends the topic id, the partition and the last leader epoch of each folder in log.dirs, in the
// form of Hello. A folder without a topic id is left out. Blocks, and logs its failure.
must_check enum err kfolders_read(struct env *env, const struct ksettings *s, struct buf *folders);

// The part of an image with which folders are compared.
struct kfolders_judge {
    struct knames topics; // by id
    int32_t *fenced;      // these brokers may have missed the deletion of any topic
    int32_t fenced_n;
    struct arena mem;
};

// The image has tracked its changes while it was loaded, so it knows the latest deletions.
void kfolders_judge_init(struct kfolders_judge *j, const struct kraft_image *m);
void kfolders_judge_fini(struct kfolders_judge *j);
// If the folders of this broker prove that the image is behind, appends the first proof to *proof.
void kfolders_compare(const struct kfolders_judge *j, int32_t broker, struct slice folders,
                      struct buf *proof);

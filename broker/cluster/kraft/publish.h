// SPDX-License-Identifier: Apache-2.0
//
// Turns an image and its changes into the updates of broker/base/update.h.
#pragma once

#include "broker/cluster/kraft/image.h"

// The owner sets `post` and `ctx`, and zeroes the rest. It holds no memory.
struct kraft_publisher {
    void (*post)(void *ctx, struct kcluster_update *update); // takes the update
    void *ctx;
    int32_t version;          // counts the calls that had something to post
    int64_t features_written; // of the image at the last call
};

// Posts what has changed since the last call, and at the first call everything. The order is
// FEATURES, BROKERS, ENTITY, TOPIC_DELETED, TOPIC. The cost is that of the changed topics and
// entities; if an ACL has changed, all ACLs are read once.
//
// The publisher takes charge of the image's changes. It must always get the same image, which may
// have been through kraft_image_replace(). Nothing of an open transaction is posted.
void kraft_publish(struct kraft_publisher *p, struct kraft_image *m);

// SPDX-License-Identifier: Apache-2.0
//
// Shared by the tests and the fuzzer of broker/cluster/kraft: what must hold for every image.
#pragma once

#include "broker/cluster/kraft/publish.h"

// What a broker knows from the updates of a publisher: the latest update of each subject.
struct kraft_mirror {
    struct kraft_publisher publisher;
    struct knames subjects;
    size_t updates_n;
    int64_t partitions_n; // in those updates
};

void kraft_mirror_init(struct kraft_mirror *mirror);
void kraft_mirror_fini(struct kraft_mirror *mirror);
// Publishes the changes of the image, and asserts the order of the updates and their versions.
void kraft_mirror_follow(struct kraft_mirror *mirror, struct kraft_image *m);
// Appends a line for each subject, sorted, without versions.
void kraft_mirror_fmt(const struct kraft_mirror *mirror, struct buf *b);

// Asserts that the image's snapshot gives an image with the same snapshot. If there is a mirror, it
// must know the same as one that has seen only that image. *copy is that image.
void kraft_kit_round_trip(const struct kraft_image *m, const struct kraft_mirror *mirror,
                          struct kraft_image *copy);

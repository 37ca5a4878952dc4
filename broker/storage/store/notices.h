// SPDX-License-Identifier: Apache-2.0
//
// Makes events of the notices of logs (broker/storage/log/notice.h). A job writes the line of the
// log at once, and leaves the event in a box for the loop.
#pragma once

struct kstore;

void knotices_init(struct kstore *s);
void knotices_fini(struct kstore *s);

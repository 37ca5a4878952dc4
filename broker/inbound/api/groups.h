// SPDX-License-Identifier: Apache-2.0
//
// What the handlers of requests for the group coordinator share.
#pragma once
#include "broker/inbound/api/handlers.h"

bool krequest_is_of_link(const struct krequest *r); // see wire/copied_offsets.h
// That of a commit which is not a link's. Its topics must have their names.
enum korigin koffset_commit_origin(const struct khandlers *h,
                                   const struct offset_commit_request *q);
// Passes the request to the group coordinator. refused: an error code for each partition of the
// request, in its order, or NULL.
void kgroup_request_serve(struct khandlers *h, struct krequest *r, const int16_t *refused);
// The error codes for the partitions of a commit. NULL: all of them exist. Topics that have
// only an id get their names.
const int16_t *koffset_commit_refusals(struct krequest *r, const struct offset_commit_request *q);
struct slice kgroup_topic_name(struct krequest *r, const struct kmsg_uuid *id); // empty: unknown

// SPDX-License-Identifier: Apache-2.0
//
// Whole messages with their headers, as the sender of a request writes and reads them.
#pragma once

#include "broker/wire/api.h"

void kmessage_put_request(struct buf *b, const struct kapi_header *h, const void *msg);
// Writes the body of an Envelope that holds the request. `address` has 4 or 16 bytes. False: a
// string is too long, and nothing is written.
must_check bool kmessage_put_envelope(struct buf *b, const struct kapi_header *h, const void *msg,
                                      const struct default_principal_data *principal,
                                      struct slice address);
// Reads what follows the correlation id of a response: the tagged fields of the header, and the
// message. NULL: they are malformed.
void *kmessage_get_response(struct kin *in, int16_t key, int16_t version, size_t memory_max,
                            struct arena *mem);

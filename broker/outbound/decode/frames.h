// SPDX-License-Identifier: Apache-2.0
//
// What the program reeve-decode and its parent send to each other. A frame is its kind in one byte,
// the length of its body in four, and the body. They take turns:
//
//   parent  BATCH   for each datum: the schema's id or GUID, Protobuf's indexes if they are from a
//                   header or else null, and the payload; each as kout_bytes() writes it
//   child   GET     a path of the registry; the parent answers with JSON or ERROR
//   child   AVRO, PROTOBUF, JSON or ERROR: the result for the next datum
#pragma once

#include "broker/wire/kin.h"

enum kdecode_frame {
    KDECODE_FRAME_BATCH = 'B',
    KDECODE_FRAME_GET = 'G',
    KDECODE_FRAME_AVRO = 'A',
    KDECODE_FRAME_PROTOBUF = 'P',
    KDECODE_FRAME_JSON = 'J',
    KDECODE_FRAME_ERROR = 'E'
};

enum {
    KDECODE_FRAME_HEAD = 5,
    KDECODE_JSON_MAX = 8 << 20, // bytes of one result
    KDECODE_ERROR_MAX = 400,
    KDECODE_CPU_S = 2 // for one datum and its schema
};

static inline void kdecode_frame_put(struct buf *b, enum kdecode_frame kind, struct slice body)
{
    buf_put_u8(b, (uint8_t)kind);
    buf_put_i32(b, (int32_t)body.n);
    buf_put_slice(b, body);
}

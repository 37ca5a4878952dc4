// SPDX-License-Identifier: Apache-2.0
//
// Records as CSV (RFC 4180), for a spreadsheet. Only their JSON can be read back.
//
// A key or value is what was decoded, or text, or "0x" and hexadecimal digits. Its encoding is then
// the format, empty, or "hex"; or it is "null". The headers are lines of NAME=VALUE in one cell.
// An apostrophe is put before whatever a spreadsheet could run as a formula.
#pragma once

#include "broker/operate/manage/record_json.h"
#include "broker/outbound/decode/datum.h"

// Without the byte order mark, Excel does not read UTF-8.
#define KMANAGE_CSV_HEADING                                                                      \
    "\xef\xbb\xbftopic,partition,offset,time,transaction,key,key_encoding,value,value_encoding," \
    "headers\r\n"

void kmanage_record_csv(struct buf *b, const struct kmanage_record *r, const struct kdecoded *key,
                        const struct kdecoded *value);

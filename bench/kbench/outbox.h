// SPDX-License-Identifier: Apache-2.0
//
// struct outbox: the responses of `kbench node` that a socket has not taken yet. They consist of
// bytes, and of ranges of files between them. A zeroed struct is empty.
#pragma once

#include "link.h"

struct outbox_range {
    size_t place; // in `bytes`
    int file;
    off_t at, end;
};

struct outbox {
    struct buf bytes;
    struct outbox_range *ranges;
    size_t ranges_n, ranges_cap;
    size_t bytes_sent, ranges_sent;
    size_t frame_at, frame_file_bytes; // of the frame that is being written
};

void outbox_begin_frame(struct outbox *o);
void outbox_put_file(struct outbox *o, int file, off_t at, off_t end);
void outbox_end_frame(struct outbox *o);
// Sends what the socket takes, and returns whether that was all.
bool outbox_send(struct outbox *o, struct link *l);
void outbox_fini(struct outbox *o);

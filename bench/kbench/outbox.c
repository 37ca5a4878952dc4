// SPDX-License-Identifier: Apache-2.0
//
// Sends without waiting, because a real consumer does not read while it handles its records.
#include "outbox.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

void outbox_begin_frame(struct outbox *o)
{
    o->frame_at = o->bytes.n;
    o->frame_file_bytes = 0;
    buf_put_i32(&o->bytes, 0);
}

void outbox_put_file(struct outbox *o, int file, off_t at, off_t end)
{
    mem_grow((void **)&o->ranges, &o->ranges_cap, o->ranges_n + 1, sizeof(*o->ranges));
    o->ranges[o->ranges_n++] = (struct outbox_range){o->bytes.n, file, at, end};
    o->frame_file_bytes += (size_t)(end - at);
}

void outbox_end_frame(struct outbox *o)
{
    size_t n = o->bytes.n - o->frame_at - 4 + o->frame_file_bytes;
    be32_put(o->bytes.p + o->frame_at, (uint32_t)n);
}

// Without this, each range would end a packet.
static void cork(const struct outbox *o, int fd, int on)
{
    if (o->ranges_n) {
        setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on));
    }
}

static ssize_t send_next(struct outbox *o, int fd)
{
    struct outbox_range *r = o->ranges_sent < o->ranges_n ? &o->ranges[o->ranges_sent] : NULL;
    if (r && r->place == o->bytes_sent) {
        ssize_t n = sendfile(fd, r->file, &r->at, (size_t)(r->end - r->at));
        o->ranges_sent += r->at == r->end;
        return n;
    }
    size_t end = r ? r->place : o->bytes.n;
    ssize_t n = send(fd, o->bytes.p + o->bytes_sent, end - o->bytes_sent, 0);
    o->bytes_sent += n > 0 ? (size_t)n : 0;
    return n;
}

bool outbox_send(struct outbox *o, struct link *l)
{
    bool flows = true;
    cork(o, l->fd, 1);
    while (flows && (o->bytes_sent < o->bytes.n || o->ranges_sent < o->ranges_n)) {
        flows = send_next(o, l->fd) > 0;
    }
    l->closed |= !flows && errno != EAGAIN;
    cork(o, l->fd, 0);
    if (flows) {
        o->bytes.n = o->bytes_sent = o->ranges_n = o->ranges_sent = 0;
    }
    return flows;
}

void outbox_fini(struct outbox *o)
{
    buf_fini(&o->bytes);
    mem_free(o->ranges);
}

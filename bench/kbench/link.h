// SPDX-License-Identifier: Apache-2.0
//
// struct link: a TCP connection on the loopback interface, with or without TLS, that carries
// Kafka's frames. Its socket does not block. The functions that wait say so.
#pragma once

#include <openssl/ssl.h>
#include <stdbool.h>

#include "base/buf.h"

enum { LINK_PATIENCE_MS = 60000 };

struct link {
    int fd;
    SSL *tls;      // NULL: plaintext
    bool closed;   // by the other side
    struct buf in; // for link_fill()
    size_t taken;  // bytes of `in` that link_take() has returned
};

int link_listen(int port);
// These two wait for the handshake. `identity` is a PEM file with a key and its certificate, or
// NULL for plaintext. A client accepts any certificate, because it only talks to this machine.
void link_accept(struct link *l, int listener, const char *identity);
void link_dial(struct link *l, int port, bool tls);
void link_fini(struct link *l);

// Reads up to n bytes, and returns 0 if none have arrived. If p is NULL it discards them, which
// needs no copy without TLS.
size_t link_read(struct link *l, uint8_t *p, size_t n);
// Reads what has arrived. This invalidates the frames that were taken.
void link_fill(struct link *l);
// Takes the next whole frame, with its length, from what link_fill() has read.
bool link_take(struct link *l, struct slice *frame);
// Waits for the next frame.
struct slice link_await(struct link *l);

// These two wait until the socket has taken everything.
void link_send(struct link *l, struct slice bytes);
void link_send_file(struct link *l, struct slice head, int file, off_t at, size_t n);

// Appends the bytes to *out as they have to go over the wire. The caller then sends them itself, in
// this order, and no longer uses link_send().
void link_seal(struct link *l, struct slice bytes, struct buf *out);

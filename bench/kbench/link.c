// SPDX-License-Identifier: Apache-2.0
//
// Sockets and TLS for both the load and the bare server. The client offers one cipher, so that all
// servers do the same work.
#define _GNU_SOURCE
#include "link.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fatal.h"

enum { READ_BYTES = 256 << 10, BACKLOG = 1024 };

static const int on = 1;
static uint8_t scratch[READ_BYTES];

// ---- opening

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)port),
                                .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void check_tls(bool ok)
{
    if (!ok) {
        fatal("TLS has failed");
    }
}

static SSL *new_tls(int fd, const char *identity)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    check_tls(context && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) &&
              SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384"));
    if (identity) {
        check_tls(SSL_CTX_use_certificate_chain_file(context, identity) == 1 &&
                  SSL_CTX_use_PrivateKey_file(context, identity, SSL_FILETYPE_PEM) == 1);
    }
    SSL_CTX_set_default_read_buffer_len(context, READ_BYTES);
    SSL *tls = SSL_new(context);
    SSL_CTX_free(context);
    check_tls(tls && SSL_set_fd(tls, fd));
    return tls;
}

static void init(struct link *l, int fd)
{
    *l = (struct link){.fd = fd};
    fatal_if_negative(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), "setsockopt");
}

// A handshake that reads ahead could take the first request, for which no event would come.
static void end_handshake(struct link *l)
{
    if (l->tls) {
        SSL_set_read_ahead(l->tls, 1);
    }
    fatal_if_negative(fcntl(l->fd, F_SETFL, O_NONBLOCK), "fcntl");
}

int link_listen(int port)
{
    struct sockaddr_in address = loopback(port);
    int fd = fatal_if_negative(socket(AF_INET, SOCK_STREAM, 0), "socket");
    fatal_if_negative(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), "setsockopt");
    fatal_if_negative(bind(fd, (struct sockaddr *)&address, sizeof(address)), "bind");
    fatal_if_negative(listen(fd, BACKLOG), "listen");
    return fd;
}

void link_accept(struct link *l, int listener, const char *identity)
{
    init(l, fatal_if_negative(accept(listener, NULL, NULL), "accept"));
    if (identity) {
        l->tls = new_tls(l->fd, identity);
        check_tls(SSL_accept(l->tls) == 1);
    }
    end_handshake(l);
}

void link_dial(struct link *l, int port, bool tls)
{
    struct sockaddr_in address = loopback(port);
    init(l, fatal_if_negative(socket(AF_INET, SOCK_STREAM, 0), "socket"));
    fatal_if_negative(connect(l->fd, (struct sockaddr *)&address, sizeof(address)), "connect");
    if (tls) {
        l->tls = new_tls(l->fd, NULL);
        check_tls(SSL_connect(l->tls) == 1);
    }
    end_handshake(l);
}

void link_fini(struct link *l)
{
    SSL_free(l->tls);
    close(l->fd);
    buf_fini(&l->in);
}

static void wait_for(const struct link *l, short event)
{
    if (!poll(&(struct pollfd){.fd = l->fd, .events = event}, 1, LINK_PATIENCE_MS)) {
        fatal("the other side is silent for %d s", LINK_PATIENCE_MS / 1000);
    }
}

// ---- reading

size_t link_read(struct link *l, uint8_t *p, size_t n)
{
    n = n < READ_BYTES ? n : READ_BYTES;
    if (l->tls) {
        size_t got = 0;
        if (!SSL_read_ex(l->tls, p ? p : scratch, n, &got)) {
            l->closed = !SSL_want_read(l->tls) || !BIO_should_retry(SSL_get_rbio(l->tls));
        }
        return got;
    }
    ssize_t got = recv(l->fd, p ? p : scratch, n, p ? 0 : MSG_TRUNC);
    l->closed = got == 0 || (got < 0 && errno != EAGAIN);
    return got > 0 ? (size_t)got : 0;
}

void link_fill(struct link *l)
{
    if (l->taken) {
        buf_consume(&l->in, l->taken);
        l->taken = 0;
    }
    size_t got;
    do {
        got = link_read(l, buf_reserve(&l->in, READ_BYTES), READ_BYTES);
        l->in.n -= READ_BYTES - got;
    } while (got && l->tls && SSL_has_pending(l->tls));
}

bool link_take(struct link *l, struct slice *frame)
{
    struct slice rest = slice_skip(buf_slice(&l->in), l->taken);
    if (rest.n < 4 || rest.n - 4 < be32_get(rest.p)) {
        return false;
    }
    *frame = slice_head(rest, 4 + (size_t)be32_get(rest.p));
    l->taken += frame->n;
    return true;
}

struct slice link_await(struct link *l)
{
    struct slice frame;
    while (!link_take(l, &frame)) {
        if (l->closed) {
            fatal("the server has closed a connection");
        }
        wait_for(l, POLLIN);
        link_fill(l);
    }
    return frame;
}

// ---- writing

// Returns the bytes that a call has written. It waits if the socket is full.
static size_t after_write(struct link *l, ssize_t result)
{
    if (result > 0) {
        return (size_t)result;
    }
    if (result < 0 && errno == EAGAIN) {
        wait_for(l, POLLOUT);
    } else {
        l->closed = true;
    }
    return 0;
}

static void send_all(struct link *l, struct slice bytes, int flags)
{
    while (bytes.n && !l->closed) {
        ssize_t result = l->tls ? SSL_write(l->tls, bytes.p, (int)bytes.n)
                                : send(l->fd, bytes.p, bytes.n, flags);
        bytes = slice_skip(bytes, after_write(l, result));
    }
}

void link_send(struct link *l, struct slice bytes)
{
    send_all(l, bytes, 0);
}

void link_send_file(struct link *l, struct slice head, int file, off_t at, size_t n)
{
    send_all(l, head, n ? MSG_MORE : 0);
    for (off_t end = at + (off_t)n; at < end && !l->closed;) {
        size_t left = (size_t)(end - at);
        if (!l->tls) {
            after_write(l, sendfile(l->fd, file, &at, left));
            continue;
        }
        ssize_t got = pread(file, scratch, left < READ_BYTES ? left : READ_BYTES, at);
        if (got <= 0) {
            fatal("a log cannot be read");
        }
        send_all(l, slice_of(scratch, (size_t)got), 0);
        at += got;
    }
}

void link_seal(struct link *l, struct slice bytes, struct buf *out)
{
    if (!l->tls) {
        buf_put_slice(out, bytes);
        return;
    }
    if (SSL_get_wfd(l->tls) >= 0) {
        SSL_set0_wbio(l->tls, BIO_new(BIO_s_mem()));
    }
    check_tls(SSL_write(l->tls, bytes.p, (int)bytes.n) > 0);
    BIO *sealed = SSL_get_wbio(l->tls);
    int n = BIO_pending(sealed);
    check_tls(BIO_read(sealed, buf_reserve(out, (size_t)n), n) == n);
}

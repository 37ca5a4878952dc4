// SPDX-License-Identifier: Apache-2.0
//
// See bare.h. At each wake-up, epoll_wait gives the connections that are ready. The server reads
// each one once (64 KB at most) and collects the replies, writes and syncs the log if there was a
// write, and then sends each connection its replies with one system call.
//
// Replies that do not fit into the socket's buffer stay in `out`, and the connection is not read
// until they are sent.
//
// Opening and closing a session count as writes, because both are transactions on a real server.
// Each setData notifies all connections that have ever sent an addWatch.
#define _GNU_SOURCE // accept4
#include "bare.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base.h"
#include "request.h"

enum {
    EVENTS_MAX = 1024,
    BARE_READ_LEN = 64 << 10,
    BARE_FRAME_MAX = 4 << 20,
    STAT_LEN = 68,
    LOG_HEADER_LEN = 12, // checksum and length, as in a log record
};

struct peer {
    int fd;
    bool greeted;
    bool leaving; // closeSession was answered
    bool blocked;
    bool watches;
    LIST_ENTRY(peer) watchers;
    struct bytes in;  // the part of a frame that has arrived
    struct bytes out; // replies to send
};

struct bare {
    int epoll_fd;
    int listen_fd;
    int log_fd; // -1: no log
    off_t log_at;
    off_t log_size;
    struct bytes log;  // records of this wake-up
    struct bytes page; // the bytes just read
    struct bytes get_reply;
    struct bytes stat_reply;
    struct bytes path_reply;
    struct bytes int_reply;
    struct bytes empty_reply;
    struct bytes multi_reply;
    struct bytes notification;
    LIST_HEAD(, peer) watchers;
    bool notified; // in this wake-up
    uint64_t sessions;
};

static volatile sig_atomic_t stop_asked;

static void on_signal(int signal)
{
    (void)signal;
    stop_asked = 1;
}

// ---- fixed replies

static void reply_begin(struct bytes *b)
{
    static const uint8_t zeros[20];
    bench_bytes_put(b, zeros, sizeof zeros);
    be64_put(b->at + 8, 1); // zxid
}

static void put_zeros(struct bytes *b, size_t n)
{
    memset(bench_bytes_reserve(b, n), 0, n);
    b->len += n;
}

static void replies_build(struct bare *s, uint32_t size)
{
    struct bytes *all[] = {&s->get_reply,   &s->stat_reply,  &s->path_reply,  &s->int_reply,
                           &s->empty_reply, &s->multi_reply, &s->notification};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        reply_begin(all[i]);
    }
    bench_bytes_put32(&s->get_reply, size);
    memset(bench_bytes_reserve(&s->get_reply, size), 'x', size);
    s->get_reply.len += size;
    put_zeros(&s->get_reply, STAT_LEN);
    put_zeros(&s->stat_reply, STAT_LEN);
    char path[ROOT_LEN + 2 + KEY_DIGITS];
    memset(path, '/', sizeof path);
    bench_bytes_put_string(&s->path_reply, path, sizeof path);
    be32_put(s->notification.at + 4, UINT32_MAX); // its xid
    put_zeros(&s->notification, 8);
    bench_bytes_put_string(&s->notification, path, sizeof path);
    put_zeros(&s->int_reply, 4);
    bench_bytes_put32(&s->multi_reply, UINT32_MAX);
    bench_bytes_put(&s->multi_reply, (const char[]){1}, 1);
    bench_bytes_put32(&s->multi_reply, UINT32_MAX);
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        be32_put(all[i]->at, (uint32_t)(all[i]->len - 4));
    }
}

static const struct bytes *reply_for(const struct bare *s, int32_t op)
{
    switch (op) {
    case OP_GET_DATA:
        return &s->get_reply;
    case OP_EXISTS:
    case OP_SET_DATA:
        return &s->stat_reply;
    case OP_CREATE:
        return &s->path_reply;
    case OP_GET_CHILDREN: // an empty list
    case OP_ADD_WATCH:
        return &s->int_reply;
    case OP_MULTI:
        return &s->multi_reply;
    default:
        return &s->empty_reply;
    }
}

static bool is_write(int32_t op)
{
    return op == OP_CREATE || op == OP_SET_DATA || op == OP_DELETE || op == OP_MULTI ||
           op == OP_CLOSE_SESSION;
}

// ---- the log

static void log_open(struct bare *s, const char *path, off_t size)
{
    static const uint8_t zeros[1 << 20];
    s->log_fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (s->log_fd < 0) {
        bench_fatal("%s: %s", path, strerror(errno));
    }
    s->log_size = size;
    for (off_t at = 0; at < size; at += (off_t)sizeof zeros) {
        if (pwrite(s->log_fd, zeros, sizeof zeros, at) != (ssize_t)sizeof zeros) {
            bench_fatal("%s: cannot write: %s", path, strerror(errno));
        }
    }
    if (fsync(s->log_fd) != 0) {
        bench_fatal("%s: %s", path, strerror(errno));
    }
}

static void log_put(struct bare *s, const uint8_t *frame, size_t len)
{
    if (s->log_fd >= 0) {
        put_zeros(&s->log, LOG_HEADER_LEN);
        bench_bytes_put(&s->log, frame, len);
    }
}

// Starts again at the beginning of the file when the file is full. Its blocks are overwritten in
// place, so a sync does not have to write the file's size or block map.
static void log_sync(struct bare *s)
{
    if (s->log.len == 0) {
        return;
    }
    if ((off_t)s->log.len > s->log_size) {
        bench_fatal("%zu bytes in one wake-up, the log has %lld", s->log.len,
                    (long long)s->log_size);
    }
    if (s->log_at + (off_t)s->log.len > s->log_size) {
        s->log_at = 0;
    }
    ssize_t n = pwrite(s->log_fd, s->log.at, s->log.len, s->log_at);
    if (n != (ssize_t)s->log.len || fdatasync(s->log_fd) != 0) {
        bench_fatal("log: %s", n < 0 ? strerror(errno) : "short write");
    }
    s->log_at += n;
    s->log.len = 0;
}

// ---- connections

static void arm(struct bare *s, struct peer *p, int how, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = p};
    if (epoll_ctl(s->epoll_fd, how, p->fd, &ev) != 0) {
        bench_fatal("epoll_ctl: %s", strerror(errno));
    }
}

static void peer_accept(struct bare *s)
{
    for (;;) {
        int fd = accept4(s->listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            return;
        }
        int one = 1;
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
        struct peer *p = calloc(1, sizeof *p);
        if (p == NULL) {
            bench_fatal("out of memory for a connection");
        }
        p->fd = fd;
        arm(s, p, EPOLL_CTL_ADD, EPOLLIN);
    }
}

static void peer_close(struct peer *p)
{
    if (p->watches) {
        LIST_REMOVE(p, watchers);
    }
    close(p->fd);
    bench_bytes_fini(&p->in);
    bench_bytes_fini(&p->out);
    free(p);
}

static void greet(struct bare *s, struct peer *p, const uint8_t *frame, size_t len)
{
    uint8_t reply[41] = {0};
    size_t n = len >= 4 + 45 ? 41 : 40;
    be32_put(reply, (uint32_t)(n - 4));
    be32_put(reply + 8, len >= 20 ? be32_get(frame + 16) : 30000);
    be64_put(reply + 12, ++s->sessions);
    be32_put(reply + 20, 16);
    bench_bytes_put(&p->out, reply, n);
    p->greeted = true;
    log_put(s, frame, len);
}

static void watch_or_notify(struct bare *s, struct peer *p, int32_t op)
{
    if (op == OP_ADD_WATCH && !p->watches) {
        p->watches = true;
        LIST_INSERT_HEAD(&s->watchers, p, watchers);
    } else if (op == OP_SET_DATA) {
        LIST_FOREACH (p, &s->watchers, watchers) {
            bench_bytes_put(&p->out, s->notification.at, s->notification.len);
            s->notified = true;
        }
    }
}

static void answer(struct bare *s, struct peer *p, const uint8_t *frame, size_t len)
{
    if (!p->greeted) {
        greet(s, p, frame, len);
        return;
    }
    int32_t op = len >= FRAME_HEADER_LEN ? (int32_t)be32_get(frame + 8) : 0;
    const struct bytes *reply = reply_for(s, op);
    uint8_t *at = bench_bytes_reserve(&p->out, reply->len);
    memcpy(at, reply->at, reply->len);
    p->out.len += reply->len;
    if (len >= FRAME_HEADER_LEN) {
        memcpy(at + 4, frame + 4, 4);
    }
    watch_or_notify(s, p, op);
    if (is_write(op)) {
        log_put(s, frame, len);
        p->leaving = op == OP_CLOSE_SESSION;
    }
}

// Returns false when the connection is over.
static bool peer_read(struct bare *s, struct peer *p)
{
    struct bytes *b = &s->page;
    b->from = b->len = 0;
    bench_bytes_reserve(b, bench_bytes_left(&p->in) + BARE_READ_LEN);
    bench_bytes_put(b, p->in.at + p->in.from, bench_bytes_left(&p->in));
    ssize_t n = recv(p->fd, b->at + b->len, BARE_READ_LEN, 0);
    if (n <= 0) {
        return n < 0 && (errno == EAGAIN || errno == EINTR);
    }
    b->len += (size_t)n;
    size_t at = 0;
    while (b->len - at >= 4) {
        size_t len = (size_t)be32_get(b->at + at) + 4;
        if (len > BARE_FRAME_MAX) {
            return false;
        }
        if (b->len - at < len) {
            break;
        }
        answer(s, p, b->at + at, len);
        at += len;
    }
    p->in.from = p->in.len = 0;
    bench_bytes_put(&p->in, b->at + at, b->len - at);
    return true;
}

// Returns false when the connection is over.
static bool peer_write(struct bare *s, struct peer *p)
{
    if (bench_bytes_left(&p->out) == 0) {
        return true;
    }
    ssize_t n = send(p->fd, p->out.at + p->out.from, bench_bytes_left(&p->out), MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN) {
        return false;
    }
    if (n > 0) {
        bench_bytes_consume(&p->out, (size_t)n);
    }
    bool blocked = bench_bytes_left(&p->out) > 0;
    if (blocked != p->blocked) {
        p->blocked = blocked;
        arm(s, p, EPOLL_CTL_MOD, blocked ? EPOLLOUT : EPOLLIN);
    }
    return blocked || !p->leaving;
}

// A connection that has failed is closed when epoll reports it.
static void send_notifications(struct bare *s)
{
    for (struct peer *p = LIST_FIRST(&s->watchers); s->notified && p; p = LIST_NEXT(p, watchers)) {
        (void)peer_write(s, p);
    }
    s->notified = false;
}

static void serve(struct bare *s)
{
    struct epoll_event events[EVENTS_MAX];
    int n = epoll_wait(s->epoll_fd, events, EVENTS_MAX, -1);
    if (n < 0 && errno != EINTR) {
        bench_fatal("epoll_wait: %s", strerror(errno));
    }
    for (int i = 0; i < n; i++) {
        struct peer *p = events[i].data.ptr;
        if (p == NULL) {
            peer_accept(s);
        } else if (!p->blocked && !peer_read(s, p)) {
            peer_close(p);
            events[i].data.ptr = NULL;
        } else if (s->log_fd < 0 && !peer_write(s, p)) {
            peer_close(p);
            events[i].data.ptr = NULL;
        }
    }
    log_sync(s);
    send_notifications(s);
    for (int i = 0; s->log_fd >= 0 && i < n; i++) {
        struct peer *p = events[i].data.ptr;
        if (p != NULL && !peer_write(s, p)) {
            peer_close(p);
        }
    }
}

// ---- start

static void listen_on(struct bare *s, uint16_t port)
{
    s->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    s->listen_fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (s->epoll_fd < 0 || s->listen_fd < 0) {
        bench_fatal("socket: %s", strerror(errno));
    }
    int one = 1;
    setsockopt(s->listen_fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (bind(s->listen_fd, (struct sockaddr *)&at, sizeof at) != 0 ||
        listen(s->listen_fd, 1024) != 0) {
        bench_fatal("127.0.0.1:%u: %s", port, strerror(errno));
    }
    struct epoll_event ev = {.events = EPOLLIN, .data.ptr = NULL};
    if (epoll_ctl(s->epoll_fd, EPOLL_CTL_ADD, s->listen_fd, &ev) != 0) {
        bench_fatal("epoll_ctl: %s", strerror(errno));
    }
}

int bare_main(int argc, char **argv)
{
    static const struct option options[] = {
        {"port", required_argument, NULL, 'p'},
        {"log", required_argument, NULL, 'l'},
        {"log-size", required_argument, NULL, 'L'},
        {"size", required_argument, NULL, 's'},
        {NULL, 0, NULL, 0},
    };
    struct bare s = {.log_fd = -1};
    uint16_t port = 2181;
    uint32_t size = 1024;
    off_t log_mb = 256;
    const char *log = NULL;
    int c;
    while ((c = getopt_long(argc, argv, "", options, NULL)) != -1) {
        switch (c) {
        case 'p':
            port = (uint16_t)bench_whole("port", optarg, 1, 65535);
            break;
        case 'l':
            log = optarg;
            break;
        case 'L':
            log_mb = (off_t)bench_whole("log-size", optarg, 16, 1 << 20);
            break;
        case 's':
            size = (uint32_t)bench_whole("size", optarg, 0, 1 << 20);
            break;
        default:
            fprintf(stderr, "usage: reeve-bench bare [--port N] [--log FILE [--log-size MB]] "
                            "[--size BYTES]\n");
            return 2;
        }
    }
    struct sigaction action = {.sa_handler = on_signal};
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    bench_files_limit_raise();
    replies_build(&s, size);
    if (log != NULL) {
        log_open(&s, log, log_mb << 20);
    }
    listen_on(&s, port);
    printf("bare server on 127.0.0.1:%u%s%s\n", port, log != NULL ? ", writes go to " : "",
           log != NULL ? log : "");
    fflush(stdout);
    while (!stop_asked) {
        serve(&s);
    }
    // The kernel closes connections that are still open when the process exits.
    struct bytes *all[] = {&s.get_reply, &s.stat_reply,  &s.path_reply,
                           &s.int_reply, &s.empty_reply, &s.multi_reply,
                           &s.log,       &s.page,        &s.notification};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        bench_bytes_fini(all[i]);
    }
    return 0;
}

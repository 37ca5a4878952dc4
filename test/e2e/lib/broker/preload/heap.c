// SPDX-License-Identifier: Apache-2.0
//
// For LD_PRELOAD: tells how many bytes a program has allocated, which its resident size shows only
// roughly. It responds to each byte that arrives at the UDP port HEAP_PORT of 127.0.0.1.
#include <arpa/inet.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

static void *serve(void *port)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)strtol(port, NULL, 10)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof(at);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, n)) {
        abort();
    }
    for (char byte; recvfrom(fd, &byte, 1, 0, (struct sockaddr *)&at, &n) >= 0;) {
        struct mallinfo2 heap = mallinfo2();
        size_t bytes = heap.uordblks + heap.hblkhd;
        sendto(fd, &bytes, sizeof(bytes), 0, (struct sockaddr *)&at, n);
    }
    abort();
}

__attribute__((constructor)) static void start(void)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, serve, getenv("HEAP_PORT"))) {
        abort();
    }
}

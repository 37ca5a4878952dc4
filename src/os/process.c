// SPDX-License-Identifier: Apache-2.0
#include "os/process.h"

#include <fcntl.h>
#include <malloc.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/mem.h"

enum {
    MMAP_THRESHOLD = 256 * 1024,
    TRIM_THRESHOLD = 1024 * 1024,
    TOP_PAD = 128 * 1024, // the default of glibc
    HEAP_AHEAD = 16 * 1024 * 1024
};

static _Atomic bool starting; // from process_prepare() to process_settle()

void process_hold_standard_fds(void)
{
    int fd;
    do {
        fd = open("/dev/null", O_RDWR);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) {
        close(fd);
    }
}

// A start that fills a large slab also fills the heap, where a fault for each small page takes a
// fifth of its time. So the next part of the heap is taken, marked for huge pages, and given back
// to malloc, which keeps it until process_settle().
static void prepare_heap(void)
{
    mallopt(M_TOP_PAD, TOP_PAD);
    mallopt(M_TRIM_THRESHOLD, INT32_MAX);
    mallopt(M_MMAP_THRESHOLD, 2 * HEAP_AHEAD);
    void *ahead = aligned_alloc((size_t)sysconf(_SC_PAGESIZE), HEAP_AHEAD);
    if (ahead) {
        madvise(ahead, HEAP_AHEAD, MADV_HUGEPAGE);
    }
    free(ahead);
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD);
}

static void want_huge(void *p, size_t n)
{
    madvise(p, n, MADV_HUGEPAGE); // only a hint: a kernel without huge pages refuses it
    if (starting) {
        prepare_heap();
    }
}

void process_prepare(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
    // One heap: the other threads allocate little, and each heap would keep its own free memory.
    mallopt(M_ARENA_MAX, 1);
    // Fixed, or glibc raises both with the largest block it ever frees, and a burst of large
    // requests would stay in memory for good.
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD);
    mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD);
    starting = true;
    mem_want_huge = want_huge;
    // No reserve above the heap until process_settle(). calloc() would clear it, and so make memory
    // resident that an idle server never uses.
    mallopt(M_TOP_PAD, 0);
}

void process_close_files_to_others(void)
{
    umask(umask(S_IRWXO) | S_IRWXO);
}

void process_settle(void)
{
    if (starting) {
        starting = false;
        mallopt(M_TOP_PAD, TOP_PAD);
        mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD);
    }
}

// sd_notify(3): one datagram to the socket that the variable names. '@' stands for the zero byte of
// an abstract name.
void process_notify_ready(void)
{
    static const char state[] = "READY=1";
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t n = path ? strlen(path) : 0;
    if (n == 0 || n >= sizeof(to.sun_path)) {
        return;
    }
    memcpy(to.sun_path, path, n);
    if (path[0] == '@') {
        to.sun_path[0] = 0;
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n);
        (void)!sendto(fd, state, sizeof(state) - 1, MSG_NOSIGNAL, (struct sockaddr *)&to, len);
        close(fd);
    }
}

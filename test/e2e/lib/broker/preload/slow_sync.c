// SPDX-License-Identifier: Apache-2.0
//
// For LD_PRELOAD: each sync takes as many milliseconds as the file SYNC_TIME_FILE has bytes. A
// change of that size also holds for the syncs in progress, so a hung disk can recover. With
// SYNC_ONLY, that holds only for files whose paths contain its value.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { POLL_US = 20000 };

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int is_chosen(int fd)
{
    const char *part = getenv("SYNC_ONLY");
    char link[64], path[4096] = "";
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return !part || (readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, part));
}

static int sync_late(long call, int fd)
{
    const char *path = is_chosen(fd) ? getenv("SYNC_TIME_FILE") : NULL;
    int64_t begin_ms = now_ms();
    struct stat file;
    while (path && !stat(path, &file) && now_ms() - begin_ms < file.st_size) {
        usleep(POLL_US);
    }
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_late(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_late(SYS_fdatasync, fildes);
}

int syncfs(int fd)
{
    return sync_late(SYS_syncfs, fd);
}

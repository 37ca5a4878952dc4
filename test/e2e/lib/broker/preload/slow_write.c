// SPDX-License-Identifier: Apache-2.0
//
// For LD_PRELOAD: each write to a file below WRITE_ONLY takes as many milliseconds as the file
// WRITE_TIME_FILE has bytes.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static void delay(int fd)
{
    char link[64], path[4096] = "";
    struct stat file;
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const char *time_file = getenv("WRITE_TIME_FILE"), *only = getenv("WRITE_ONLY");
    if (time_file && only && !stat(time_file, &file) &&
        readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, only) == path) {
        usleep((useconds_t)file.st_size * 1000);
    }
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    delay(fd);
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    delay(fd);
    return syscall(SYS_pwritev, fd, iovec, count, offset, 0);
}

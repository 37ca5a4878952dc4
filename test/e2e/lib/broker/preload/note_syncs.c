// SPDX-License-Identifier: Apache-2.0
//
// For LD_PRELOAD: after each sync, appends the file's inode and former size to the file SYNCS_FILE.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int sync_and_note(long call, int fd)
{
    const char *path = getenv("SYNCS_FILE");
    struct stat file;
    if (fstat(fd, &file) || syscall(call, fd)) {
        return -1;
    }
    int out = path ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (out >= 0) {
        dprintf(out, "%llu %lld\n", (unsigned long long)file.st_ino, (long long)file.st_size);
        close(out);
    }
    return 0;
}

int fsync(int fd)
{
    return sync_and_note(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_and_note(SYS_fdatasync, fildes);
}

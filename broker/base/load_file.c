// SPDX-License-Identifier: Apache-2.0
#include "broker/base/load_file.h"

enum err kload_file(struct env *env, const char *path, size_t max, struct buf *to)
{
    int fd;
    enum err e = env->ops->file_open(env, path, ENV_OPEN_READ, &fd);
    if (e) {
        return e;
    }
    uint64_t size = 0;
    e = env->ops->file_size(env, fd, &size);
    if (!e && size > max) {
        e = ERR_LIMIT;
    } else if (!e && size) {
        size_t before = to->n, got = 0;
        e = env->ops->file_read(env, fd, 0, buf_reserve(to, (size_t)size), (size_t)size, &got);
        to->n = before + (e ? 0 : got);
    }
    env->ops->file_close(env, fd);
    return e;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/log_dirs.h"

// Leaves out each "." and each slash that is not needed. ".." stays, because of symbolic links.
static void put_components(struct buf *to, struct slice path)
{
    while (path.n) {
        const uint8_t *slash = memchr(path.p, '/', path.n);
        struct slice name = slash ? slice_head(path, (size_t)(slash - path.p)) : path;
        path = slice_skip(path, name.n + (slash != NULL));
        if (name.n && !slice_eq_str(name, ".")) {
            buf_put_u8(to, '/');
            buf_put_slice(to, name);
        }
    }
}

static struct slice normalize(const struct ksettings *s, struct slice path, struct arena *mem)
{
    struct buf b = {0};
    if (path.n && path.p[0] != '/') {
        put_components(&b, slice_str(s->work_dir));
    }
    put_components(&b, path);
    struct slice normal = arena_copy(mem, buf_slice(&b));
    buf_fini(&b);
    return normal;
}

struct slice klog_dirs_absolute(const struct ksettings *s, size_t dir, struct arena *mem)
{
    struct slice path = slice_str(s->dirs[dir]);
    return path.p[0] == '/' || !s->work_dir ? path : normalize(s, path, mem);
}

size_t klog_dirs_find(const struct ksettings *s, struct slice path)
{
    struct arena mem = {0};
    size_t i = 0;
    path = normalize(s, path, &mem);
    while (i < s->dirs_n && !slice_eq(path, normalize(s, slice_str(s->dirs[i]), &mem))) {
        i++;
    }
    arena_fini(&mem);
    return i;
}

static bool cordons_all(const struct ksettings *s)
{
    return slice_eq_str(slice_trim(slice_str(s->cordoned_dirs)), "*");
}

// Whether the list has a path for which klog_dirs_find() returns `dir`.
static bool names(const struct ksettings *s, size_t dir)
{
    for (struct slice rest = slice_str(s->cordoned_dirs); rest.n;) {
        struct slice path = ksetting_next_word(&rest, ',');
        if (path.n && klog_dirs_find(s, path) == dir) {
            return true;
        }
    }
    return false;
}

bool klog_dirs_is_cordoned(const struct ksettings *s, size_t dir)
{
    return cordons_all(s) || names(s, dir);
}

bool klog_dirs_has_cordoned(const struct ksettings *s)
{
    return cordons_all(s) || !names(s, s->dirs_n);
}

static struct slice without_last_slashes(struct slice path)
{
    while (path.n > 1 && path.p[path.n - 1] == '/') {
        path.n--;
    }
    return path;
}

bool klog_dirs_covers(struct slice list, int32_t dirs_n)
{
    int32_t distinct = 0;
    for (struct slice rest = list; rest.n;) {
        struct slice path = without_last_slashes(ksetting_next_word(&rest, ','));
        bool counts = path.n > 0;
        for (struct slice later = rest; counts && later.n;) {
            counts = !slice_eq(path, without_last_slashes(ksetting_next_word(&later, ',')));
        }
        distinct += counts;
    }
    return slice_eq_str(slice_trim(list), "*") || (dirs_n && distinct == dirs_n);
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/config/log_dirs.h"

static struct slice without_last_slashes(struct slice path)
{
    while (path.n > 1 && path.p[path.n - 1] == '/') {
        path.n--;
    }
    return path;
}

size_t klog_dirs_find(const struct ksettings *s, struct slice path)
{
    size_t i = 0;
    path = without_last_slashes(path);
    while (i < s->dirs_n && !slice_eq(path, without_last_slashes(slice_str(s->dirs[i])))) {
        i++;
    }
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

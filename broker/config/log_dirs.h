// SPDX-License-Identifier: Apache-2.0
//
// The folders of log.dirs, as clients and cordoned.log.dirs name them.
#pragma once

#include "broker/config/settings.h"

// The path of an entry as clients see it.
struct slice klog_dirs_absolute(const struct ksettings *s, size_t dir, struct arena *mem);
// Returns the index in s->dirs, or s->dirs_n. Slashes at the end of a path do not count.
size_t klog_dirs_find(const struct ksettings *s, struct slice path);
bool klog_dirs_is_cordoned(const struct ksettings *s, size_t dir);
bool klog_dirs_has_cordoned(const struct ksettings *s); // every folder that the setting names
// Whether a valid cordoned.log.dirs names all folders of a broker that has `dirs_n`; 0: unknown.
bool klog_dirs_covers(struct slice list, int32_t dirs_n);

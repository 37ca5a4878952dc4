// SPDX-License-Identifier: Apache-2.0
//
// Files and folders that a command creates, durably and closed to other users. After the first
// failure, which is printed, the calls do nothing, and the end removes what they have created.
#pragma once

#include "base/arena.h"

struct new_files {
    struct arena mem;
    struct new_file *last;
    bool failed;
};

// These two fail if the path exists. The paths must outlive `f`.
void new_files_put_folder(struct new_files *f, const char *path);
void new_files_put(struct new_files *f, const char *path, struct slice content);
// The end replaces `path` in one step, and keeps its former content as PATH.old-N.
void new_files_replace(struct new_files *f, const char *path, struct slice content);
// False: something has failed.
bool new_files_end(struct new_files *f);

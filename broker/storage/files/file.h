// SPDX-License-Identifier: Apache-2.0
//
// Files below a log directory: open ones with a reference count, so that a reader keeps what the
// log has removed, and small ones that are read and replaced whole.
#pragma once

#include "env.h"

enum { PLOG_PATH_MAX = 4096, PLOG_SMALL_MAX = 64 * 1024 * 1024 };

struct plog_file {
    struct env *env;
    int fd;
    int refs;    // atomic
    char path[]; // for log lines: where it was when it was opened
};

must_check enum err plog_file_open(struct env *env, const char *path, unsigned flags,
                                   struct plog_file **f);
struct plog_file *plog_file_ref(struct plog_file *f);
void plog_file_drop(struct plog_file **f);     // closes with the last reference; NULL is fine
bool plog_file_try_drop(struct plog_file **f); // false: the last reference, which is kept

must_check enum err plog_file_write(const struct plog_file *f, uint64_t at,
                                    const struct slice *pieces, size_t n);

// dir/name with an optional suffix. The folder's path was checked to leave room for every name.
void plog_path(char out[PLOG_PATH_MAX], const char *dir, const char *name, const char *suffix);

// Appends the content of dir/name to *b. ERR_NOTFOUND; ERR_LIMIT: the file is too large.
must_check enum err plog_small_load(struct env *env, const char *dir, const char *name,
                                    struct buf *b);
// ERR_OK: the file exists. ERR_NOTFOUND: it does not.
must_check enum err plog_small_find(struct env *env, const char *dir, const char *name);
// The file has the old or the new content after a crash, never a part.
must_check enum err plog_small_replace(struct env *env, const char *dir, const char *name,
                                       struct slice content);
// Writes in place, without a sync: for files that recovery can do without.
must_check enum err plog_small_write(struct env *env, const char *dir, const char *name,
                                     struct slice content);
// Makes the content of a file durable; a missing file is fine.
must_check enum err plog_small_sync(struct env *env, const char *dir, const char *name);
// A missing file is no error.
must_check enum err plog_small_remove(struct env *env, const char *dir, const char *name);

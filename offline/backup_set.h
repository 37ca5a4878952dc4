// SPDX-License-Identifier: Apache-2.0
//
// A folder with backups of one service. Its files have the formats and names of a server's files,
// and none ever changes, so they can be copied with any tool.
//
//   backup-000001.sha256    snapshot.100000005.gz
//   backup-000002.sha256    log.100000006            everything since then
//   backup-000003.sha256    log.100000123, snapshot.100000200.gz
//
// Each run ends with the file backup-N.sha256. It lists the run's files with their checksums, as
// sha256sum does. Without this list the files do not count: the run was cut off.
#pragma once

#include "offline/rebuild.h"

enum { BACKUP_FILES_MAX = 2, BACKUP_SUM_LEN = 64, BACKUP_PATH_MAX = 64 };

struct backup_file {
    char name[DISK_NAME_MAX];
    char sum[BACKUP_SUM_LEN + 1]; // SHA-256 in hexadecimal
};

struct backup_run {
    uint32_t number;    // from 1
    int64_t last;       // the last zxid that it contains
    uint32_t last_sum;  // Adler-32 of that log entry; 0: unknown
    int64_t read_ms;    // when the server's files were read
    uint64_t log_bytes; // size of its log file
    uint64_t snap_bytes;
    bool has_log, has_snap;
    struct backup_file files[BACKUP_FILES_MAX];
    size_t files_n;
};

struct backup_set {
    char *dir;
    struct backup_run *runs; // in the order of their numbers
    size_t n, cap;
    bool has_data; // there are snapshots or logs, listed or not
    char why[512]; // after an error
};

// Reads all lists. ERR_CORRUPT: one is damaged.
must_check enum err backup_set_read(struct backup_set *s, struct offline *o, const char *dir);
void backup_set_fini(struct backup_set *s); // a zeroed struct is allowed

// Computes the checksum of a file of the folder and adds it to the run.
must_check enum err backup_set_add_file(struct backup_set *s, struct offline *o,
                                        struct backup_run *run, const char *name);
// Compares the files of a run with their checksums. ERR_CORRUPT: why.
must_check enum err backup_set_check(struct backup_set *s, struct offline *o,
                                     const struct backup_run *run);
// Writes the list of a run, which completes it.
must_check enum err backup_set_commit(struct backup_set *s, struct offline *o,
                                      const struct backup_run *run);
// Removes a run and its files.
must_check enum err backup_set_remove(struct backup_set *s, struct offline *o,
                                      const struct backup_run *run);
// Adds the files that lead to a moment to lists for rebuild_run(), and checks them. ERR_CORRUPT:
// why. After ERR_OK, `why` may name a damaged file that is not needed.
must_check enum err backup_set_choose(struct backup_set *s, struct offline *o,
                                      struct rebuild_until until, struct offline_files *snaps,
                                      struct offline_files *logs);

// SPDX-License-Identifier: Apache-2.0
//
// Counts the files that were set aside in a log directory (aside.h, salvage.h). The operator
// removes them, so each survey looks at the disk. It lists just the folders that may have some.
#pragma once

#include "broker/storage/files/names.h"

struct plog_dir;

#define PLOG_ASIDE           ".aside"
#define PLOG_ASIDE_COMMITTED ".committed" PLOG_ASIDE // has records from below the high watermark
#define PLOG_ASIDE_UNCLEAN   ".unclean" PLOG_ASIDE   // see plog_remove_unclean_copies()
#define PLOG_ASIDE_DAMAGED   ".damaged-"             // and an offset

struct plog_survey {
    struct plog_tally {
        int64_t files;
        char example[PLOG_PATH_MAX];
    } committed, others;
};

bool plog_is_aside(const char *name);
bool plog_is_unclean_copy(const char *name);
// The folder with this path may have such files from now on.
void plog_survey_watch(struct plog_dir *d, const char *path);
void plog_survey_add(struct plog_dir *d, struct plog_survey *to); // waits for the disk

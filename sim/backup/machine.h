// SPDX-License-Identifier: Apache-2.0
//
// A machine with several crash disks, and the env of each process on it. Unlike a bare crash disk,
// it has folders that can be empty or missing, and it can kill one process while others go on.
#pragma once

#include "sim/crashdisk.h"

// The first part of a path selects the disk: /srv, /vault, /spare or /copy.
enum volume { VOLUME_SERVER, VOLUME_VAULT, VOLUME_SPARE, VOLUME_COPY, VOLUMES };

enum { MACHINE_PATH_MAX = 160, PROCESS_JOBS_MAX = 16 };

struct machine {
    struct rng *rng;
    struct wall wall;
    struct crashdisk *disks[VOLUMES];
};

struct process {
    struct env env;
    struct machine *machine;
    uint64_t calls;    // file calls so far
    uint64_t dies_at;  // this call and all later ones return ERR_CRASHED; 0: none
    uint64_t fails_at; // this call returns ERR_IO; 0: none
    uint64_t waits_at; // wait() runs before this call, as if another process had the CPU; 0: never
    void (*wait)(void *ctx);
    void *ctx;
    struct env_job *jobs[PROCESS_JOBS_MAX]; // of all lanes, oldest first
    size_t jobs_n;
};

void machine_init(struct machine *m, struct rng *rng, struct wall now);
void machine_fini(struct machine *m);
void machine_cut_power(struct machine *m);            // no process may be running
void machine_erase(struct machine *m, enum volume v); // no file of it may be open

// Access for the operator and the checks. It has no faults, and its changes are durable at once.
//
// Null: there is no such file. The content is valid until the file changes.
struct slice machine_read(struct machine *m, const char *path);
void machine_write(struct machine *m, const char *path, struct slice content);
void machine_remove(struct machine *m, const char *path);
void machine_make_dir(struct machine *m, const char *path);
// Visits the files of a folder, which may be missing.
void machine_each(struct machine *m, const char *dir,
                  void (*each)(void *ctx, const char *name, struct slice content), void *ctx);

void process_begin(struct process *p, struct machine *m);
bool process_is_dead(const struct process *p);
struct env_job *process_run_job(struct process *p); // runs the oldest one; NULL: there is none

// SPDX-License-Identifier: Apache-2.0
//
// struct plog_trash: the folders of deleted topics, which stay until their period ends
// (docs/decisions/0057).
//
// A folder has Kafka's name for a deleted one, <topic>-<partition>.<topic id>-delete, so Kafka and
// earlier releases erase it when they start. Its note (wire/messages/trash.def) is durable before
// it gets that name, and a start erases such a folder if it has no valid note. One further folder
// of each topic has only a note, with the settings and the offsets of groups.
//
// The functions wait for the disk, and run on the thread that opens logs.
#pragma once

#include "broker/storage/log/plog.h"
#include "broker/storage/log/removal.h"
#include "broker/wire/kmsg.h"

struct plog_entry;

enum { PLOG_TRASH_TOPIC = INT32_MAX }; // in the place of a partition: the note of the topic

struct plog_trash_key {
    struct kmsg_uuid topic_id;
    int32_t partition;
};

struct plog_trashed {
    struct plog_trash_key key; // first
    char *topic;
    size_t dir; // its index in log.dirs
    int64_t deleted_ms, expires_ms, created;
    int64_t held_until_ms; // an undelete is under way
    uint64_t bytes;
    bool is_gone; // the folder has left the trash
};

struct plog_trash {
    struct plog_dir *const *dirs;
    size_t dirs_n;
    struct plog_trashed *v; // sorted by their keys
    size_t n, cap;
    _Atomic bool has_any; // for any thread
};

void plog_trash_init(struct plog_trash *t, struct plog_dir *const *dirs, size_t dirs_n);
void plog_trash_fini(struct plog_trash *t);
int plog_trash_compare(const void *key, const void *other_key);
struct plog_trashed *plog_trash_get(const struct plog_trash *t, struct plog_trash_key key); // NULL
void plog_trash_name(const struct plog_trashed *x, char name[PLOG_NAME_MAX]); // of its folder
// *note points into the arena.
must_check enum err plog_trash_read(const struct plog_trash *t, const struct plog_trashed *x,
                                    struct arena *mem, struct trash_note *note);

// ---- into the trash

struct plog_disposal {
    struct plog_trash *trash;
    size_t dir;
    struct wall now;
    int64_t period_ms; // 0: the folder is erased at once, as it is if the trash cannot take it
};

// Closes the log of a deleted topic. `r` is the removal that it undergoes if it is not kept.
must_check enum err plog_trash_put_log(struct plog_disposal d, struct plog **log,
                                       const struct kremoval *r);
// The same for a folder whose log is not open. A stray has no entry. The caller forgets the entry.
must_check enum err plog_trash_put_folder(struct plog_disposal d, const struct plog_id *id,
                                          const struct plog_entry *entry, const char *path,
                                          enum kremoval_reason reason);
// Stores the note of a topic, and fills in its times. A later note of the same deletion replaces it
// only if it has offsets.
must_check enum err plog_trash_put_note(struct plog_disposal d, struct trash_note *note);

// ---- out of it

// Gives the folder the name of a partition of `topic`, which no directory has. Several threads may
// restore different folders at a time.
must_check enum err plog_trash_restore(const struct plog_trash *t, struct plog_trashed *x,
                                       struct slice topic);
must_check enum err plog_trash_erase(const struct plog_trash *t, struct plog_trashed *x,
                                     struct kremoval r); // it sets the id and the bound

struct plog_sweep {
    struct wall now;
    bool knows_topics;                   // otherwise only a full directory is swept
    const struct plog_trash_key *wanted; // sorted: replicas whose logs are about to be opened
    size_t wanted_n;
    const _Atomic bool *dirs_full;
};

// Erases some folders whose period has ended, and the oldest topic of each directory that is short
// of space. Returns whether there is more to do at once.
bool plog_trash_sweep(struct plog_trash *t, const struct plog_sweep *s);

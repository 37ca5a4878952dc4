// SPDX-License-Identifier: Apache-2.0
//
// Carries out removals: observes the log, asks the judge of removal.h, acts, writes a log line with
// the reason and the offsets, and checks the log's invariants. tools/tidy lets no other file call
// the functions that destroy records.
//
// Each call returns ERR_INVALID if the judge refuses, and has then changed nothing.
#pragma once

#include "broker/storage/log/plog.h"
#include "broker/storage/log/removal.h"

// A removal that the log decides on by itself, with its own topic id and epoch. [memory]
struct kremoval plog_removal(const struct plog *log, enum kremoval_reason reason, int64_t offset);

// For the parts from KREMOVAL_HEAD to KREMOVAL_SEGMENTS, except KREMOVAL_BYTES. A head within the
// log is gone for readers at once, its segments by the next retention run, and
// plog_dir_checkpoint() makes that durable. [memory for such a head, otherwise disk]
must_check enum err plog_remove(struct plog *log, const struct kremoval *r);
// For KREMOVAL_REFETCHING: sets the log aside from the segment on that is damaged at r->offset.
// ERR_EXISTS: this was done before for the same damage, and the log has not changed. [disk]
must_check enum err plog_remove_to_refetch(struct plog *log, const struct kremoval *r);
// For KREMOVAL_REFETCHED: deletes those files. [disk]
must_check enum err plog_remove_refetched(struct plog *log, const struct kremoval *r);
// For KREMOVAL_SOME: lets a copy replace its segments. [disk]
struct plog_swap;
must_check enum err plog_remove_compacted(struct plog *log, const struct kremoval *r,
                                          const struct plog_swap *copy);
// Cuts an open segment at a position, where its batches have reached `offset`. is_torn: the bytes
// are only an interrupted write. [disk]
struct plog_segment;
must_check enum err plog_remove_bytes(struct plog *log, struct plog_segment *s, uint64_t at,
                                      int64_t offset, bool is_torn);
// Replaces a damaged segment by its copy. A verification has found `intact_bytes` in it. [disk]
must_check enum err plog_remove_damaged(struct plog *log, const struct plog_swap *copy,
                                        const struct kremoval *r, int64_t intact_bytes);
struct plog_listing;
void plog_find_unclean_copies(struct plog *log, const struct plog_listing *files); // at opening
// Deletes what unclean elections have set aside, as far as the judge lets it. [disk]
void plog_remove_unclean_copies(struct plog *log, struct wall now, bool is_full);

// Deletes a log with its folder. What is set aside goes to a new folder that ends in -stray, and
// after a refusal the folder itself gets such a name. Frees *log in any case. [disk]
enum err plog_remove_log(struct plog **log, const struct kremoval *r);
// Renames the folder to -stray instead, but reports the same loss. Frees *log in any case. [disk]
enum err plog_keep_log(struct plog **log, const struct kremoval *r);
// Deletes the folder of a log that is not open. `topic_id` is that of its partition.metadata.
must_check enum err plog_remove_folder(struct plog_dir *d, const char *path,
                                       const uint8_t topic_id[16], const struct kremoval *r);
// Deletes a file that was set aside, on a user's order. [disk]
must_check enum err plog_remove_aside(struct plog_dir *d, const char *path);
// Deletes a folder whose segments have no bytes, which needs no proof. [disk]
must_check enum err plog_remove_empty_folder(struct plog_dir *d, const char *path);
// Asks the judge about one of the two folders of a move, and logs its verdict. [memory]
enum kremoval_verdict plog_judge_move(struct plog_dir *d, const char *path,
                                      const struct kremoval *r, const struct kremoval_facts *f);
// Asks the judge about objects, and logs its verdict. Only on the loop. [memory]
bool kremoval_admit_objects(const struct logger *lg, struct slice topic, int32_t partition,
                            const struct kremoval *r, const struct kremoval_facts *f);

// Reports how many lines of a directory were left out, and allows further ones. [memory]
void plog_renew_removal_lines(struct plog_dir *d);

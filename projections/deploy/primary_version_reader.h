// SPDX-License-Identifier: Apache-2.0
//
// Lets a shadow version of a job read the primary version's offsets and code from its database.
#ifndef LEAT_PROJECTIONS_DEPLOY_PRIMARY_VERSION_READER_H
#define LEAT_PROJECTIONS_DEPLOY_PRIMARY_VERSION_READER_H

#include "projections/inspect/deadline_journal.h"
#include "runtime/engine/deploy/primary_version_position.h"

struct db;
struct primary_file;

// `primary` is owned by the caller, and keeps what was read until primary_file_close.
int primary_file_open(struct primary_file **out, const char *path, struct primary *primary,
                      struct err *e) LEAT_CHECKED;
void primary_file_close(struct primary_file *f); // accepts NULL
// Refreshes the caller's `struct primary` from the database's last commit.
int primary_file_read(struct primary_file *f, struct err *e) LEAT_CHECKED;
// Returns the primary's rounds of deadlines up to the commit that was read last. `f` owns them.
struct deadline_journal *primary_file_deadlines(struct primary_file *f);
struct db *primary_file_db(const struct primary_file *f);
// Returns the id under which the primary publishes, or 0 if it cannot be read.
int64_t primary_file_producer_id(const struct primary_file *f);

// Copies the results of commands into the store's open step, and with `parked` also the parked
// commands (command_results.h).
int primary_file_copy_commands(struct primary_file *f, struct store *to, bool parked,
                               struct err *e) LEAT_CHECKED;

// Appends the job's last stored Lua code to `out`. Returns LEAT_ENOTFOUND if none is stored.
int primary_file_code(const char *path, struct buf *out, struct err *e) LEAT_CHECKED;
// Appends the text of an entry of _leat_meta, or nothing if it is missing or cannot be read.
void primary_file_meta(const char *path, const char *name, struct buf *out);

#endif

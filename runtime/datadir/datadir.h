// SPDX-License-Identifier: Apache-2.0
//
// The data directory: one server at a time, and a format that this program knows.
//
//   VERSION   "leat data 2\n"
//   LOCK      held while a server runs; the kernel frees it with the process
//   jobs/
//   meta.db   topics/<topic id>/<partition>/      only with the embedded broker
//   node      raft.db                             only in a cluster
#ifndef LEAT_DATADIR_DATADIR_H
#define LEAT_DATADIR_DATADIR_H

#include "runtime/db/db.h"
#include "runtime/io/fs.h"

// Format 2 may hold transactions, compacted segments and settings that a leat of format 1 would
// misread. A directory of format 1 is a valid one of format 2, so opening only raises the number.
// Format 3 has no topics, because its jobs run on an external cluster. A leat that knows nothing of
// clusters refuses it by its number. Neither of the two ever turns into the other.
// Format 4 is format 2 of a node in a cluster, which must not run alone. Opening turns 2 into 4.
enum datadir_format {
    DATADIR_EMBEDDED = 2,
    DATADIR_EXTERNAL = 3,
    DATADIR_NODE = 4,
};

// What VERSION holds until `leat restore` has finished. Opening and checking give LEAT_ETORN then.
#define DATADIR_RESTORING "leat restore is not finished"
// The same for a restore with erasures. datadir_is_held is true for this text and the next.
#define DATADIR_RESTORING_HELD DATADIR_RESTORING "\nerasing"
// What it holds until a server has applied the restored erasures. Earlier releases refuse it.
#define DATADIR_HELD "leat data 2\nerasing\n"

struct datadir {
    struct fs *fs;
    char *path;
    enum datadir_format format;
    struct db_lock lock;
};

// Creates what is missing. LEAT_ELOCKED: another server uses it; LEAT_EUNSUPPORTED: a newer leat
// wrote it; LEAT_EINVAL: it is of the other format.
int datadir_open(struct datadir *d, struct fs *fs, const char *path, enum datadir_format format,
                 struct err *e) LEAT_CHECKED;
// Also to be called after a failed open.
void datadir_close(struct datadir *d);
// Returns the format of a data directory, or an error. It neither locks nor writes.
int datadir_check(struct fs *fs, const char *path, struct err *e) LEAT_CHECKED;
// Works like datadir_check, which reports format 1 as DATADIR_EMBEDDED, but returns the number.
int datadir_stored_format(struct fs *fs, const char *path, struct err *e) LEAT_CHECKED;
bool datadir_is_held(struct fs *fs, const char *path);
// For a folder whose meta.db is new. LEAT_ECORRUPT: it has topics, so the real meta.db was lost.
int datadir_expect_no_topics(const struct datadir *d, struct err *e) LEAT_CHECKED;

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Deletes a database that other programs may have open. They could read an unlinked file for ever,
// so it is first emptied in an ordinary transaction, after which their queries fail with "no such
// table". A reader keeps the snapshot of a transaction that is already open, and delays the rest:
//
//   state      files                        event                          next state
//   in use     N.db                         db_deletion_begin              pending
//   pending    N.deleted.INODE.tmp, with    no other program has it open   gone
//              its -wal and -shm            it is emptied and truncated    gone
//                                           a transaction is open on it    pending
//
// The rename is the commit point, so a crash never leaves an empty database under its own name.
// All functions are thread-safe, and none drops the locks of this process's connections.
#ifndef LEAT_DB_DB_DELETION_H
#define LEAT_DB_DB_DELETION_H

#include "runtime/base/err.h"

struct db;

// The name of a pending database, for FNM_EXTMATCH. Backups leave out names that end in ".tmp".
#define DB_DELETION_PENDING "+([0-9]).deleted.+([0-9]).tmp"

// Another process that has an SQLite lock on a database.
struct db_holder {
    bool exists;
    bool is_leat;  // another leat process, such as `leat backup`, reads the file
    char text[48]; // "process 4711 (datasette)", or as much of that as the system tells
};

// Marks this process as leat, for as long as it has the reader's database open.
void db_holder_declare(struct db *reader, const char *path);
// Finds a process that has the database open and has read from it.
struct db_holder db_holder_of_file(const char *path);
// Finds a process with a transaction on a database that this process has open too.
struct db_holder db_holder_of_snapshot(const char *path);

// Makes the database `path`, which ends in ".db", pending. If that fails, its files stay.
void db_deletion_begin(const char *path);
// Deletes a database, which need not exist, with its WAL. While another program can still read its
// rows, the files stay, and the result is LEAT_EAGAIN with a message that names the program.
int db_deletion_finish(const char *path, struct err *e) LEAT_CHECKED;

#endif

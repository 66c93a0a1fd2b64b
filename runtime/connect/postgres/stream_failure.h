// SPDX-License-Identifier: Apache-2.0
//
// Detects a poison message in the replication stream, without I/O. The WAL does not change, so an
// error that PostgreSQL raises while it decodes a change recurs at that position for ever, even
// after the row or the catalog has been corrected. Only a new slot gets past it.
//
//   the stream fails                         the first two times   from the third time
//   for lack of resources, by a command,     retry                 retry, and say how to give up
//   or with its connection                                         the slot
//   in any other way                         retry                 the slot is stuck
//
// Only consecutive failures at one position count. pg_handshake.c treats a stuck slot like a lost
// one. The count is not stored, so a restart of the job tries the slot again.
//
// Known causes of a stuck slot are a value without a UTF-8 form, a row whose text exceeds 1 GB
// (half of that for a bytea), a publication that had another name when the change was written, a
// file that was deleted from pg_wal, and a damaged WAL or catalog ("could not find record", "could
// not map filenode", "missing chunk number"). A missing privilege does not count as one.
#ifndef LEAT_CONNECT_POSTGRES_STREAM_FAILURE_H
#define LEAT_CONNECT_POSTGRES_STREAM_FAILURE_H

#include <stdint.h>

enum stream_outlook { STREAM_RETRIES, STREAM_KEEPS_FAILING, STREAM_STUCK };

// The consecutive failures of a job's stream. All zero: there are none.
struct stream_failures {
    uint64_t lsn;        // the spool's position at the last failure
    uint64_t commit_lsn; // the transaction that was being received then; 0: none
    int count;           // the failures at `lsn`
    int permanent;       // how many of the last of them were not transient
};

// Tests whether an error with this SQLSTATE may pass without a change to the WAL's contents.
bool stream_error_is_transient(const char *sqlstate);
// Tests whether this SQLSTATE reports a value that PostgreSQL cannot send.
bool stream_error_is_of_value(const char *sqlstate);
enum stream_outlook stream_failures_add(struct stream_failures *f, uint64_t lsn, bool transient);
bool stream_is_stuck(const struct stream_failures *f, uint64_t lsn);

#endif

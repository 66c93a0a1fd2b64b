// SPDX-License-Identifier: Apache-2.0
//
// Decoder for pgoutput, PostgreSQL's logical replication plugin, in protocol version 1 with text
// values. It keeps no state and does no I/O. The message layouts are in pgoutput.c.
#ifndef LEAT_CONNECT_POSTGRES_PGOUTPUT_H
#define LEAT_CONNECT_POSTGRES_PGOUTPUT_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

#define PG_EPOCH_MS INT64_C(946684800000) // PostgreSQL counts time from the year 2000

enum pgoutput_kind {
    PGOUTPUT_BEGIN = 'B',
    PGOUTPUT_COMMIT = 'C',
    PGOUTPUT_RELATION = 'R',
    PGOUTPUT_INSERT = 'I',
    PGOUTPUT_UPDATE = 'U',
    PGOUTPUT_DELETE = 'D',
    PGOUTPUT_TRUNCATE = 'T',
    PGOUTPUT_MESSAGE = 'M', // from pg_logical_emit_message
    // pgoutput_decode accepts these two message types, but ignores their contents.
    PGOUTPUT_TYPE = 'Y',
    PGOUTPUT_ORIGIN = 'O',
};

struct pgoutput_column {
    const char *name;
    uint32_t type;    // the OID of the column's type
    int32_t modifier; // type modifier, such as the scale of a numeric; -1: none
    bool is_key;      // the column is part of the table's replica identity
};

struct pgoutput_relation {
    const char *schema, *name;
    struct pgoutput_column *columns;
    size_t n_columns;
    bool has_full_identity; // REPLICA IDENTITY FULL
};

struct pgoutput_tuple {
    struct bytes *cells; // NULL when the message has no such tuple; SQL's NULL is BYTES_NULL
    bool *unsent;        // per cell: true for a TOASTed value that an update left unchanged
    size_t n_cells;
};

struct pgoutput_message {
    enum pgoutput_kind kind;
    uint64_t commit_lsn; // in BEGIN and COMMIT: the LSN of the commit record
    uint64_t end_lsn;    // in COMMIT and MESSAGE: the LSN just after that WAL record
    int64_t time_ms;     // in BEGIN and COMMIT: the commit time, in ms since 1970
    uint32_t xid;        // BEGIN: the transaction id
    uint32_t oid;        // RELATION, INSERT, UPDATE, DELETE: the table
    struct pgoutput_relation relation;
    struct pgoutput_tuple old; // DELETE, and some UPDATEs: the old row's replica identity
    struct pgoutput_tuple row; // INSERT, UPDATE: the new row
    uint32_t *truncated;       // TRUNCATE: the OIDs of the tables
    size_t n_truncated;
    bool transactional; // MESSAGE: it is part of the current transaction
    const char *prefix; // MESSAGE
    struct bytes content;
};

// Decodes the payload of one XLogData frame. The message points into `in` and into the arena.
// Fails with LEAT_EPROTO or LEAT_ENOMEM.
int pgoutput_decode(struct bytes in, struct arena *a, struct pgoutput_message *out,
                    struct err *e) LEAT_CHECKED;

#endif

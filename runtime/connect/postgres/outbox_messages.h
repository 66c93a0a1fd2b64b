// SPDX-License-Identifier: Apache-2.0
//
// A transactional outbox without a table: the application writes each event into the WAL with
// pg_logical_emit_message, as a JSON object whose fields are an outbox's columns.
//
// The session treats the messages of one prefix as a table of the kind pg_messages_kind. It has no
// catalog entry, is in no publication, and has no snapshot, so it begins where the slot is.
//
// A message that is not a JSON object is parked. So is one that is not transactional, because
// PostgreSQL delivers it even after a rollback.
#ifndef LEAT_CONNECT_POSTGRES_OUTBOX_MESSAGES_H
#define LEAT_CONNECT_POSTGRES_OUTBOX_MESSAGES_H

#include "runtime/connect/postgres/source_table.h"

// Its `take` expects a row with one cell, the content of a transactional message.
extern const struct pg_table_kind pg_messages_kind;

static inline bool pg_is_messages(const struct pg_table *t)
{
    return t->kind == &pg_messages_kind;
}

// Appends a record that the job parks, for a message that was emitted outside of its transaction.
int pg_messages_reject(struct pg_table *t, struct bytes content, int64_t time_ms,
                       struct err *e) LEAT_CHECKED;

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Decisions about parked records on their way from a command to a running server:
//
//   {"decisions":[{"retry":118},
//                 {"skip":119,"reason":"a test order"},
//                 {"undo":117},
//                 {"edit":120,"value":"{\\"total\\":5}"}]}
//
// The same list carries rulings about inputs and outputs, named by their topics:
//
//                 {"send":"mails","reason":"made again by mistake","who":"ann"},
//                 {"drop":"mails","reason":"nobody reads them"},
//                 {"resume":"moves","from":150,"reason":"the server was off"}   from: or "latest"
//
// A value that is not UTF-8 is sent as "hex". A null value restores the original.
//
// A skip or an edit is deleted after 30 days, once the topic no longer has the record either. For a
// command or a delivery, the 30 days suffice. For a row of a captured PostgreSQL table or a SQLite
// outbox it stays, since a rebuild may read the row again.
//
// An undo gives a parked record its original value again. After the undo of a skip, a retry that
// overwrites any row or state needs --overwrite.
#ifndef LEAT_JOBS_DLQ_DECISIONS_H
#define LEAT_JOBS_DLQ_DECISIONS_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/engine/dlq/decision.h"

enum { DECISIONS_MAX = 1000 }; // decisions in one request

void decisions_write(const struct decision *d, size_t n, struct buf *json);
// Reads the body of a request. LEAT_EDECODE or LEAT_EINVAL if it is malformed.
int decisions_read(struct bytes json, struct arena *a, struct decision **out, size_t *n,
                   struct err *e) LEAT_CHECKED;

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Error tags: machine-readable detail beside an error's code, so that no caller has to search the
// message. err_set clears the tag. err_wrap keeps the tag whenever it keeps the original message.
#ifndef LEAT_BASE_ERR_TAG_H
#define LEAT_BASE_ERR_TAG_H

#include <stdarg.h>

#include "runtime/base/err.h"

enum err_tag {
    ERR_TAG_NONE,
    ERR_TAG_LINE,            // `position` is a line of the job file, counted from 1
    ERR_TAG_COLUMN,          // `position` is a column of an expression, counted from 1
    ERR_TAG_NEEDS_OPTION,    // the message recommends an option of `leat produce`
    ERR_TAG_TOPIC_MISSING,   // an input topic does not exist
    ERR_TAG_INPUT_LOST,      // the message recommends `leat inputs resume`
    ERR_TAG_INPUT_AHEAD,     // PostgreSQL has been read further than the job's files say
    ERR_TAG_PARKED_LIMIT,    // a job has set aside too many failed records
    ERR_TAG_OUTBOX_FULL,     // a job must pause: too much of its output is unpublished
    ERR_TAG_SINK_FULL,       // a job must pause: the queue of a sink has reached its limit
    ERR_TAG_OUTPUT_CONFLICT, // an output partition rejects a job's sequence numbers
    ERR_TAG_OUTPUT_MISMATCH, // a job's database and its output topics disagree
    ERR_TAG_DATABASE_OLDER,  // the job database is older than what the job has published
    ERR_TAG_NEEDS_SHARD,     // a query of a job with shards does not say which of them answers
    ERR_TAG_INVALID_JSON,    // a query's column that is to be embedded as JSON holds other text
    ERR_TAG_TOO_SLOW,        // a timeout that clients should not repeat (RULE_TIMEOUT_STATUS)
    ERR_TAG_NOT_UNIQUE,      // a row violates `unique`; the message ends with SQLite's
    ERR_TAG_TOPIC_NOT_READ,  // a position names a topic that the job does not read
    ERR_TAG_UNREPLICATED,    // a writer must pause: too many of its commits are unconfirmed
    ERR_TAG_CHANGE_REFUSED,  // a change to a job cannot be applied; the message names the job file
    ERR_TAG_DENIED,          // an end user may not use a query or command (plan_access.h)
};

// Writes the text of `e`, whose code is set. A text that is too long loses its middle, so that its
// advice remains. That of a record's error, or one of 4 KiB or more, is cut at the end.
void err_format(struct err *e, const char *fmt, va_list ap) LEAT_PRINTF(2, 0);
// Sets `e` like err_set, with a tag. Returns `code`.
int err_set_tagged(struct err *e, int code, enum err_tag tag, const char *fmt, ...)
    LEAT_PRINTF(4, 5);
// Sets `e` to a syntax or type error at a column of an expression. Returns LEAT_EINVAL.
int err_set_column(struct err *e, unsigned column, const char *fmt, ...) LEAT_PRINTF(3, 4);
// Puts "FILE:LINE: " before the text like err_wrap, and tags the error with the line.
int err_wrap_line(struct err *e, int code, const char *file, int line);
// Copies the text and the tag of `from` to `e`, with another code. Returns `code`.
int err_forward(struct err *e, int code, const struct err *from);

#endif

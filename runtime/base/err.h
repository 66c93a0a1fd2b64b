// SPDX-License-Identifier: Apache-2.0
//
// Errors of the world are values. A function that can fail returns 0 or a negative LEAT_E code, and
// takes `struct err *` last, into which the place that knows most writes one sentence; each layer
// that adds knowledge wraps once: "jobs/a.lua:3: in where: unexpected 'end of expression'". An err
// never allocates and may be NULL everywhere.
#ifndef LEAT_BASE_ERR_H
#define LEAT_BASE_ERR_H

#include "runtime/base/assert.h"

// X(name, text)
#define LEAT_ERRORS(X)                                                                             \
    X(ENOMEM, "out of memory")                                                                     \
    X(EINVAL, "invalid argument")                                                                  \
    X(EUSAGE, "wrong usage")                                                                       \
    X(ENOTFOUND, "not found")                                                                      \
    X(EEXISTS, "already exists")                                                                   \
    X(EIO, "I/O error")                                                                            \
    X(ENOSPC, "no space left on device")                                                           \
    X(EMFILE, "too many open files")                                                               \
    X(ECORRUPT, "corrupt data")                                                                    \
    X(ETORN, "torn data: it ends in the middle")                                                   \
    X(ETOOBIG, "too large")                                                                        \
    X(ELIMIT, "limit reached")                                                                     \
    X(EPROTO, "malformed message")                                                                 \
    X(EUNSUPPORTED, "not supported")                                                               \
    X(ECANCELED, "canceled")                                                                       \
    X(ETIMEDOUT, "timed out")                                                                      \
    X(EBUSY, "busy")                                                                               \
    X(EAGAIN, "not yet")                                                                           \
    X(ELOCKED, "locked by another process")                                                        \
    X(ECONNECT, "cannot connect")                                                                  \
    X(ECLOSED, "connection closed")                                                                \
    X(ERANGE, "out of range")                                                                      \
    X(ESEQUENCE, "out of order sequence")                                                          \
    X(EFENCED, "fenced by a newer owner")                                                          \
    X(EFORK, "same sequence with other content")                                                   \
    X(ESQL, "SQL error")                                                                           \
    X(ELOAD, "job does not load")                                                                  \
    X(ESTOPPED, "stopped")                                                                         \
    X(EOVERRUN, "a statement ran too long and its transaction was rolled back")                    \
    /* classes of record errors: the record's fault, never the machine's (engine/class.h) */       \
    X(EDECODE, "decode")                                                                           \
    X(ESCHEMA, "schema")                                                                           \
    X(ENUMBER, "number")                                                                           \
    X(ETYPE, "type")                                                                               \
    X(ETIME, "time")                                                                               \
    X(EAHEAD, "ahead")                                                                             \
    X(EKEY, "key")                                                                                 \
    X(ELUA, "lua")                                                                                 \
    X(ECONSTRAINT, "constraint")                                                                   \
    X(EMISSING, "missing")                                                                         \
    X(EBUDGET, "budget")                                                                           \
    X(EHISTORY, "history")                                                                         \
    X(ESINK, "sink")                                                                               \
    X(ECRASH, "crash")

enum leat_error {
    LEAT_OK = 0,
#define X(name, text) LEAT_POSITIVE_##name,
    LEAT_ERRORS(X)
#undef X
};
enum {
#define X(name, text) LEAT_##name = -(int)LEAT_POSITIVE_##name,
    LEAT_ERRORS(X)
#undef X
};

#define ERR_TEXT_MAX 512

struct err {
    int code;
    int tag;                 // an enum err_tag (err_tag.h), for callers that need more than `code`
    int position;            // a line or a column, if the tag has one
    char text[ERR_TEXT_MAX]; // "context: context: cause"; err_format shortens a longer one
};

// The short text of a code; "ok" for 0.
const char *err_name(int code);

// Sets `e` and returns `code`, so that `return err_set(e, LEAT_EINVAL, "...")` reads as one
// thought.
int err_set(struct err *e, int code, const char *fmt, ...) LEAT_PRINTF(3, 4);

// Sets `e` from an errno value: ENOSPC and EDQUOT give LEAT_ENOSPC, EMFILE and ENFILE LEAT_EMFILE,
// ENOENT LEAT_ENOTFOUND, ENOMEM LEAT_ENOMEM, else LEAT_EIO; the text ends in strerror's.
int err_errno(struct err *e, int errnum, const char *fmt, ...) LEAT_PRINTF(3, 4);

// Puts "context: " before the text; returns the code unchanged. With an empty text, the code's name
// is the cause.
int err_wrap(struct err *e, int code, const char *fmt, ...) LEAT_PRINTF(3, 4);

void err_clear(struct err *e);

#endif

// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/stream_failure.h"

#include <string.h>

enum { TRIES = 3 };

static bool has_class(const char *sqlstate, const char *class)
{
    return strncmp(sqlstate, class, strlen(class)) == 0;
}

// The classes are: connection, authorization, rollback, resources, object in use or in the wrong
// state, and operator intervention. The codes are a missing privilege and an I/O error. The
// handshake finds a slot that has been invalidated or dropped.
bool stream_error_is_transient(const char *sqlstate)
{
    static const char *const classes[] = {"08", "28", "40", "53", "55", "57", "42501", "58030"};

    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
        if (has_class(sqlstate, classes[i]))
            return true;
    return sqlstate[0] == 0;
}

// The codes are an invalid byte sequence, a character without a UTF-8 form, and a size limit.
bool stream_error_is_of_value(const char *sqlstate)
{
    return has_class(sqlstate, "22021") || has_class(sqlstate, "22P05") ||
           has_class(sqlstate, "54000");
}

enum stream_outlook stream_failures_add(struct stream_failures *f, uint64_t lsn, bool transient)
{
    if (lsn != f->lsn)
        f->count = f->permanent = 0;
    f->lsn = lsn;
    f->count += f->count < TRIES;
    f->permanent = transient ? 0 : f->permanent + (f->permanent < TRIES);
    if (stream_is_stuck(f, lsn))
        return STREAM_STUCK;
    return transient && f->count == TRIES ? STREAM_KEEPS_FAILING : STREAM_RETRIES;
}

bool stream_is_stuck(const struct stream_failures *f, uint64_t lsn)
{
    return f->lsn == lsn && f->permanent == TRIES;
}

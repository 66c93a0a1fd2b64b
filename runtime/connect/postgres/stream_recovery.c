// SPDX-License-Identifier: Apache-2.0
//
// Acts on the failures of the replication stream that stream_failure.h counts. The error of a stuck
// slot is stored with its position, so that `leat inputs resume` also works after a restart.
#include "runtime/connect/postgres/pg_session.h"

enum { ERROR_BYTES = 200 }; // leaves room in a message for what to do

static struct bytes shortened(const char *text)
{
    size_t n = strnlen(text, ERROR_BYTES);

    return bytes_of(text, bytes_utf8_prefix(bytes_of(text, n)));
}

int pg_stream_failed(struct pg_session *v, uint64_t stored, int rc, struct err *e)
{
    const char *state = pg_conn_sqlstate(v->stream), *slot = v->plan->slot;
    bool transient = rc != LEAT_EPROTO && rc != LEAT_ETOOBIG && stream_error_is_transient(state);
    struct bytes text = shortened(arena_strdup(&v->scratch, e->text));

    switch (stream_failures_add(&v->receiver->failures, stored, transient)) {
    case STREAM_RETRIES:
        return rc;
    case STREAM_KEEPS_FAILING:
        return err_set(e, rc,
                       "the stream keeps failing after %X/%X: %.*s. See the server's log. If the "
                       "cause cannot be fixed, give up the changes in the slot: select "
                       "pg_drop_replication_slot('%s')",
                       LSN_FMT(stored), BYTES_FMT(text), slot);
    case STREAM_STUCK:
        break;
    }
    const char *note = arena_printf(
        &v->scratch, "%X/%X: %.*s%s", LSN_FMT(stored), BYTES_FMT(text),
        stream_error_is_of_value(state) ? " (correct or delete the row with that value)" : "");
    rc = pg_session_abort(v, NULL, NOTE_STUCK, note, e);
    return rc != 0 ? rc : LEAT_EAGAIN;
}

const char *pg_stream_stuck(struct pg_session *v)
{
    const char *note = buf_cstr(&v->notes[NOTE_STUCK]);

    if (v->lsn == 0 || continuity_lsn(note) != v->lsn) {
        buf_clear(&v->notes[NOTE_STUCK]);
        return NULL;
    }
    return v->resumed || stream_is_stuck(&v->receiver->failures, v->lsn) ? note : NULL;
}

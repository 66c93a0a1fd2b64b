// SPDX-License-Identifier: Apache-2.0
//
// Decides what `leat inputs resume` waives: the condition that the job has shown last, and no
// other. A condition is either a gap, which means that changes may have been lost, or one message
// of used_columns.c.
//
//   event                               NOTE_SHOWN     NOTE_WAIVED
//   a session starts after a resume     stays          gains the shown condition
//   the handshake meets another one     becomes it     stays; the resume is used up
//   the handshake succeeds              is cleared     keeps those that the snapshot still needs
//
// All requests that are pending when NOTE_SHOWN changes are used up, also those for other tables.
// NOTE_SPENT lists them, in case the server stops before the job has recorded that.
//
// The notes are in the spool, since the server may restart between a message and the command.
#include "runtime/connect/postgres/pg_session.h"

#include "runtime/connect/postgres/column_set.h"

#define GAP "" // also assumed when nothing has been shown

static bool is_waived(struct pg_session *v, const char *condition)
{
    return column_set_has(buf_cstr(&v->notes[NOTE_WAIVED]), bytes_str(condition));
}

void waivers_begin(struct pg_session *v)
{
    const char *shown = buf_cstr(&v->notes[NOTE_SHOWN]);
    bool is_requested = pg_receiver_is_resumed(v->receiver);

    v->repeats_resume =
        is_requested && pg_receiver_repeats_requests(v->receiver, buf_cstr(&v->notes[NOTE_SPENT]));
    if (is_requested && !v->repeats_resume && !is_waived(v, shown))
        buf_printf(&v->notes[NOTE_WAIVED], "%s" COLUMN_SET_END, shown);
    v->resumed = is_waived(v, GAP);
    v->needed_waivers = "";
}

int waivers_require(struct pg_session *v, const char *condition, struct err *e)
{
    if (is_waived(v, condition)) {
        v->needed_waivers =
            arena_printf(&v->arena, "%s%s" COLUMN_SET_END, v->needed_waivers, condition);
        return 0;
    }
    v->unwaived = arena_strdup(&v->arena, condition);
    return err_set(e, LEAT_EINVAL, "%s", condition);
}

void waivers_end(struct pg_session *v)
{
    buf_clear(&v->notes[NOTE_SHOWN]);
    buf_clear(&v->notes[NOTE_SPENT]);
    pg_session_set_note(&v->notes[NOTE_WAIVED], v->needed_waivers);
}

int waivers_note_failure(struct pg_session *v, int failure, struct err *e)
{
    const char *condition = failure == LEAT_ESTOPPED ? GAP : v->unwaived;
    struct buf spent = BUF_EMPTY;

    if (condition == NULL ||
        (strcmp(condition, buf_cstr(&v->notes[NOTE_SHOWN])) == 0 && !v->repeats_resume))
        return failure;
    pg_receiver_end_resume(v->receiver, &spent);
    int rc = pg_session_abort(v, NULL, NOTE_SPENT, buf_cstr(&spent), e);
    if (rc == 0)
        rc = pg_session_abort(v, NULL, NOTE_SHOWN, condition, e);
    buf_deinit(&spent);
    return rc != 0 ? rc : failure;
}

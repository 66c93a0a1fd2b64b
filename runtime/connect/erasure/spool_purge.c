// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/erasure/spool_purge.h"

#include "runtime/base/minmax.h"
#include "runtime/connect/postgres/pg_receiver.h"
#include "runtime/db/db_rewrite.h"

enum { READER_WAIT_MS = 20 };

// Counts the records that the job had processed at the purge's start, and that cannot be trimmed.
// Returns whether all others have been trimmed.
static bool count_untrimmed(struct pg_receiver *f, int64_t *untrimmed)
{
    bool is_settled = true;

    *untrimmed = 0;
    pthread_mutex_lock(&f->lock);
    bool is_stuck = f->state == PG_RECEIVER_FAILING || f->state == PG_RECEIVER_STOPPED;
    for (struct pg_receiver_source *s = f->sources; s < f->sources + f->n_sources; s++) {
        if (f->purge.state == SPOOL_PURGE_IDLE || s->purge_end == 0)
            s->purge_end = s->committed > 0 ? s->committed : s->stream.end;
        int64_t left = max_i64(min_i64(s->purge_end, s->stream.end) - s->stream.trimmed, 0);
        bool keeps_records = f->clean_error[0] != 0 || s->plan->outbox.after == OUTBOX_BACKUP;

        if (s->stream.end > 0 && (is_stuck || (keeps_records && !s->stream.keyed)))
            *untrimmed += left;
        else if (s->stream.end == 0 || left > 0) // the end is 0 until the spool has been opened
            is_settled = false;
    }
    pthread_mutex_unlock(&f->lock);
    return is_settled;
}

int spool_purge_poll(struct pg_receiver *f, bool is_preview, int64_t *untrimmed, struct err *e)
{
    struct spool_purge *p = &f->purge;

    if (is_preview) {
        (void)count_untrimmed(f, untrimmed);
        return 0;
    }
    switch ((enum spool_purge_state)p->state) {
    case SPOOL_PURGE_IDLE:
    case SPOOL_PURGE_TRIMMING:
        p->state = count_untrimmed(f, &p->untrimmed) ? SPOOL_PURGE_REWRITING : SPOOL_PURGE_TRIMMING;
        return err_set(e, LEAT_EAGAIN,
                       "processed changes are being removed from " SPOOL_FILE
                       "; `leat status` shows whether the source works");
    case SPOOL_PURGE_REWRITING:
        return err_set(e, LEAT_EAGAIN, SPOOL_FILE " is being rewritten");
    case SPOOL_PURGE_EMPTYING:
        return err_set(e, LEAT_EAGAIN,
                       "a reader holds the write-ahead log of %s: let it finish, or end it",
                       f->path);
    case SPOOL_PURGE_ENDED:
        break;
    }
    p->state = SPOOL_PURGE_IDLE;
    *untrimmed = p->untrimmed;
    *e = p->result;
    return e->code != 0 ? err_wrap(e, e->code, "cannot rewrite %s", f->path) : 0;
}

static void end_purge(struct pg_receiver *f, int rc)
{
    f->purge.result.code = rc;
    f->purge.state = SPOOL_PURGE_ENDED;
}

void spool_purge_in_session(struct pg_receiver *f, struct db *db)
{
    if (f->purge.state != SPOOL_PURGE_EMPTYING || db_in_transaction(db))
        return;
    int rc = db_rewrite_finish(db, READER_WAIT_MS, &f->purge.result);
    if (rc != LEAT_EBUSY)
        end_purge(f, rc);
}

static bool is_stopping(void *receiver)
{
    return pg_receiver_pause(receiver, 0) != 0;
}

void spool_purge_between_sessions(struct pg_receiver *f)
{
    enum spool_purge_state state = f->purge.state;
    struct spool *spool = NULL;

    if (state != SPOOL_PURGE_REWRITING && state != SPOOL_PURGE_EMPTYING)
        return;
    int rc = spool_open(&spool, f->path, true, &f->purge.result);
    if (rc == 0 && state == SPOOL_PURGE_REWRITING)
        rc = db_rewrite(spool_db(spool), is_stopping, f, &f->purge.result);
    if (rc == 0) {
        f->purge.state = SPOOL_PURGE_EMPTYING;
        spool_purge_in_session(f, spool_db(spool));
    } else {
        end_purge(f, rc);
    }
    spool_close(spool);
}

// SPDX-License-Identifier: Apache-2.0
//
// The transaction of a step.
//
//   begin            BEGIN IMMEDIATE; nobody else may have written since it was opened
//   savepoint...     one per record whose path writes rows at once; only counted in an
//                    optimistic step (tables/write_back.h)
//   commit           views, search indexes, marks, owner_epoch, offsets compared and set, commit
//                    row, COMMIT
//
// How it fails. An error of a record leaves the transaction open; the caller rolls back to its
// savepoint. An error of the machine ends in abort: the file is as it was before begin, and what
// was remembered of the step is forgotten. After an I/O error, corruption or fencing no further
// step is begun: what the disk holds is unknown until the file is opened again.
#include <inttypes.h>
#include <stdio.h>

#include "projections/dlq/inherited_actions.h"
#include "projections/journal_retention.h"
#include "projections/search/search_index.h"
#include "projections/sinks/deliveries.h"
#include "projections/sinks/mirror_capture.h"
#include "projections/tables/changes.h"
#include "projections/tables/expire.h"
#include "projections/tables/history.h"
#include "projections/tables/write_back.h"
#include "projections/deploy/shadow_version_outputs.h"
#include "projections/views/live/view_deltas.h"
#include "projections/views/view_maintenance.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_housekeeping.h"
#include "runtime/db/db_page_cache_sizing.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/recompute_advice.h"

// Pages are copied to the database file in one go, before a step when the WAL holds this much (some
// tens of milliseconds), and sooner when the job has nothing else to do.
#if LEAT_TESTING
#define CHECKPOINT_BYTES (512 * 1024)
#else
#define CHECKPOINT_BYTES (40 * 1024 * 1024)
#endif
#define CHECKPOINT_IDLE_BYTES (CHECKPOINT_BYTES / 8)

// Between steps the counts are the committed ones. In a step, the innermost savepoint lies between
// the committed counts and the current ones.
static bool step_is_sound(const struct jobfile *jf)
{
    const struct jf_counts *now = &jf->counts, *was = &jf->committed;
    const struct jf_savepoint *save = jf->n_saves > 0 ? &jf->saves[jf->n_saves - 1] : NULL;

    if (!jf->in_step)
        return save == NULL && jf->n_added == 0 && now->outbox_id == was->outbox_id &&
               now->waiting == was->waiting && now->parked == was->parked;
    if (save == NULL)
        return jf->n_added == 0 && now->outbox_id >= was->outbox_id;
    return save->counts.outbox_id >= was->outbox_id && save->n_added <= jf->n_added &&
           now->outbox_id - save->counts.outbox_id >= (int64_t)(jf->n_added - save->n_added);
}

static void forget_step(struct jobfile *jf, bool committed)
{
    jf->in_step = false;
    jf->n_saves = 0;
    jf->n_added = 0;
    jf->outbox_bytes = 0;
    write_back_forget(jf);
    changes_forget(jf);
    history_forget(jf);
    mirror_capture_forget(jf);
    search_index_forget(jf);
    deliveries_forget(jf);
    view_maintenance_end_step(jf, committed);
}

static void step_abort(struct store *s)
{
    struct jobfile *jf = jobfile_of(s);

    db_rollback(jf->db);
    if (!jf->in_step)
        return;
    outbox_aborted(jf);
    expire_forget(jf);
    states_taken_back(jf);
    jf->counts = jf->committed;
    forget_step(jf, false);
    DEBUG_ASSERT(step_is_sound(jf));
}

static int check_foreign_writes(struct jobfile *jf, struct err *e)
{
    if (db_foreign_commits(jf->db) == jf->foreign_commits)
        return 0;
    return err_set(e, LEAT_EFENCED,
                   "another program has written to the job database, so its rows may no longer "
                   "match the input. Tools that write, such as Litestream, cannot share the file: "
                   "stop that program, and take backups with `leat backup`. If it has changed none "
                   "of the job's rows, run `leat reload`; otherwise restore a copy, or %s",
                   recompute_advice(jf->plan));
}

static int check_place(struct jobfile *jf, struct err *e)
{
    if (db_in_place(jf->db))
        return 0;
    return err_set(e, LEAT_EFENCED,
                   "the job database %s no longer exists, so the job's results would be lost; "
                   "restore it, or restart, and the job begins at its first record",
                   jf->path);
}

// Once, in the first step after operators have gone: now those that are left have opened theirs.
static int drop_unused(struct jobfile *jf, struct err *e)
{
    int rc = states_drop_unused(jf, e);

    return rc == 0 ? jf_meta_put_int(jf, "unused_state", 0, e) : rc;
}

// A WAL that grows past what a reader still needs takes space that the database file lacks
// when it is emptied at last: with the disk full once, both could stay too large for it for ever.
static int make_room(struct jobfile *jf, struct err *e)
{
    int rc;

    if (!jf->was_full)
        return db_checkpoint(jf->db, db_cache_checkpoint_bytes(jf->db, CHECKPOINT_BYTES), e);
    rc = db_empty_wal(jf->db, e);
    if (rc == LEAT_EBUSY && e != NULL && e->tag == ERR_TAG_UNREPLICATED)
        return rc;
    if (rc == LEAT_EBUSY)
        return err_set(e, rc,
                       "the disk was full: the job continues when the write-ahead log of %s has no "
                       "readers and can be truncated",
                       jf->path);
    jf->was_full = rc == LEAT_ENOSPC;
    return rc;
}

static int step_begin(struct store *s, int64_t now, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int rc = failpoint("before_begin");

    ASSERT(!jf->in_step);
    if (rc < 0)
        return err_set(e, rc, "failpoint before_begin");
    if (jf->broken.code != 0)
        return err_set(e, LEAT_ESTOPPED,
                       "the job database accepts no more writes after this error: %s",
                       jf->broken.text);
    rc = check_place(jf, e);
    if (rc == 0)
        rc = make_room(jf, e);
    if (rc == 0)
        rc = jf_busy(jf, db_begin(jf->db, e), e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    view_deltas_begin_step(jf);
    rc = check_foreign_writes(jf, e);
    if (rc == 0 && jf->unused_state)
        rc = drop_unused(jf, e);
    if (rc < 0) {
        db_rollback(jf->db);
        return jf_error(jf, rc, e);
    }
    jf->in_step = true;
    jf->now = now;
    db_set_now(jf->db, now, (uint64_t)jf->commit_id + 1);
    DEBUG_ASSERT(step_is_sound(jf));
    return 0;
}

static int step_savepoint(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int64_t mark;
    int rc;

    ASSERT(jf->in_step && jf->n_saves < JF_SAVEPOINTS_MAX);
    if (jf->search != NULL && jf->n_saves == 0 && search_index_is_due(jf) &&
        ((rc = jf_inside(jf, e)) != 0 || (rc = search_index_flush(jf, e)) != 0))
        return rc;
    rc = write_back_savepoint(jf, &mark, e);
    if (rc == 0 && mark == WRITE_BACK_REAL_SAVEPOINT)
        rc = db_savepoint(jf->db, e);
    if (rc == 0)
        jf->saves[jf->n_saves++] =
            (struct jf_savepoint){.counts = jf->counts, .n_added = jf->n_added, .mark = mark};
    if (rc == 0 && jf->refresh != NULL)
        view_maintenance_savepoint(jf, &jf->saves[jf->n_saves - 1]);
    DEBUG_ASSERT(step_is_sound(jf));
    return jf_error(jf, rc, e);
}

static int step_release(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);

    ASSERT(jf->n_saves > 0);
    if (--jf->n_saves == 0)
        jf->n_added = 0;
    DEBUG_ASSERT(step_is_sound(jf));
    if (jf->saves[jf->n_saves].mark != WRITE_BACK_REAL_SAVEPOINT)
        return jf_inside(jf, e);
    return jf_error(jf, db_release(jf->db, e), e);
}

static int step_rollback_to(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    struct jf_savepoint *save;

    ASSERT(jf->n_saves > 0);
    save = &jf->saves[--jf->n_saves];
    outbox_undo(jf, save->n_added);
    jf->counts = save->counts;
    states_taken_back(jf);
    changes_forget(jf);
    DEBUG_ASSERT(step_is_sound(jf));
    if (save->mark != WRITE_BACK_REAL_SAVEPOINT)
        return write_back_rollback(jf, save->mark, e);
    view_maintenance_rollback_to(jf, save);
    return jf_error(jf, db_rollback_to(jf->db, e), e);
}

static int check_owner(struct jobfile *jf, struct err *e)
{
    int64_t epoch = 0;
    int rc = jf_meta_int(jf, "owner_epoch", 0, &epoch, e);

    if (rc == 0 && epoch != jf->store.owner_epoch)
        rc = err_set(e, LEAT_EFENCED,
                     "owner epoch %" PRId64 " has taken the job over from epoch %" PRId64, epoch,
                     jf->store.owner_epoch);
    return rc;
}

// Keeps a queue of corrections valid (engine/deploy/corrections.h). Older releases do not.
static int follow_corrections(struct jobfile *jf, int64_t id, struct err *e)
{
    const char *name = number_key_name(NUMBER(CORRECTIONS_COMMIT), NULL);

    return jf_run(jf, JF_NUMBER_ADVANCE, DB_ARGS(db_str(name), db_int(id)), e);
}

static int add_commit_row(struct jobfile *jf, const struct store_commit *c, int64_t id,
                          struct err *e)
{
    struct buf vector = BUF_EMPTY, idle = BUF_EMPTY;
    struct db_stmt *s;
    int rc = jf_own(jf, JF_COMMIT_ADD, &s, e);

    if (rc < 0)
        return rc;
    offsets_text(&vector, c->offsets, c->n_offsets, false);
    offsets_text(&idle, c->offsets, c->n_offsets, true);
    db_bind_int(s, 1, id);
    db_bind_int(s, 2, c->now);
    db_bind_text(s, 3, buf_bytes(&vector));
    db_bind_text(s, 4, buf_bytes(&idle));
    db_bind_int(s, 5, c->records);
    db_bind_int(s, 6, c->micros);
    rc = db_run(s, e);
    buf_deinit(&vector);
    buf_deinit(&idle);
    return rc;
}

static int write_all(struct jobfile *jf, const struct store_commit *c, int64_t id, struct err *e)
{
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = write_back_flush(jf, e);
    if (rc == 0)
        rc = view_maintenance_before_commit(jf, e);
    if (rc == 0)
        rc = search_index_flush(jf, e);
    if (rc == 0)
        rc = mirror_capture_flush(jf, e);
    if (rc == 0)
        rc = deliveries_flush(jf, e);
    if (rc == 0)
        rc = outbox_flush(jf, e);
    if (rc == 0)
        rc = check_owner(jf, e);
    if (rc == 0)
        rc = journal_before(jf, c, e);
    if (rc == 0 && !fail_switch("offsets_outside"))
        rc = offsets_write(jf, c, e);
    if (rc == 0)
        rc = add_commit_row(jf, c, id, e);
    if (rc == 0)
        rc = follow_corrections(jf, id, e);
    if (rc == 0)
        rc = journal_after(jf, c, e);
    if (rc == 0)
        rc = journal_retention_apply(jf, c, e);
    if (rc == 0) {
        rc = failpoint("before_commit");
        if (rc < 0)
            err_set(e, rc, "failpoint before_commit");
    }
    return rc;
}

// Negative control: offsets in a transaction of their own. The crash tests must notice the
// difference.
static int write_outside(struct jobfile *jf, const struct store_commit *c, struct err *e)
{
    int rc = failpoint("between_commits");

    if (c->records > 0 && jf->path != NULL)
        failpoint_value("between_commits", bytes_str(jf->path));
    if (rc == 0)
        rc = db_begin(jf->db, e);
    if (rc == 0)
        rc = offsets_write(jf, c, e);
    return rc == 0 ? db_commit(jf->db, e) : rc;
}

static int step_commit(struct store *s, const struct store_commit *c, int64_t *commit_id,
                       struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int64_t id = jf->commit_id + 1, outbox_bytes = jf->outbox_bytes;
    int rc;

    ASSERT(jf->in_step && jf->n_saves == 0);
    rc = write_all(jf, c, id, e);
    if (rc == 0)
        rc = db_commit(jf->db, e);
    if (rc == 0 && fail_switch("offsets_outside"))
        rc = write_outside(jf, c, e);
    if (rc < 0) {
        rc = jf_error(jf, rc, e);
        step_abort(s);
        return rc;
    }
    rc = failpoint("after_commit");
    outbox_committed(jf);
    offsets_committed(jf, c);
    journal_committed(jf, c);
    jf->commit_id = id;
    jf->unused_state = false;
    jf->committed = jf->counts;
    forget_step(jf, true);
    s->spare_bytes = (size_t)db_spare_cache(jf->db);
    struct db_commit_shape shape = db_measure_commit(jf->db, outbox_bytes);
    s->rewrites_pages = shape.rewrote_pages;
    s->appended_percent = shape.appended_percent;
    if (commit_id != NULL)
        *commit_id = id;
    DEBUG_ASSERT(step_is_sound(jf));
    return rc < 0 ? err_set(e, rc, "failpoint after_commit") : 0;
}

static int64_t waiting(struct store *s)
{
    return jobfile_of(s)->counts.waiting;
}

static int64_t parked(struct store *s)
{
    return jobfile_of(s)->counts.parked;
}

static int idle(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);

    int rc = check_place(jf, e);

    ASSERT(!jf->in_step);
    if (rc == 0 && jf->path != NULL && jf->broken.code == 0)
        return jf_error(jf, db_housekeeping(jf->db, CHECKPOINT_IDLE_BYTES, e), e);
    return jf_error(jf, rc == 0 ? db_checkpoint(jf->db, CHECKPOINT_IDLE_BYTES, e) : rc, e);
}

const struct store_ops jobfile_store_ops = {
    .begin = step_begin,
    .savepoint = step_savepoint,
    .release = step_release,
    .rollback_to = step_rollback_to,
    .commit = step_commit,
    .abort = step_abort,
    .offsets = offsets_each,
    .outbox_add = outbox_add,
    .outbox_last = outbox_last,
    .outbox_scan = outbox_scan,
    .outbox_mark = outbox_mark,
    .outbox_marking = outbox_marking,
    .outbox_marks = outbox_marks,
    .end_shadow_mode = shadow_outputs_end,
    .outbox_earlier = outbox_earlier,
    .outbox_readdress = outbox_readdress,
    .outbox_align = outbox_align,
    .repeat_consume = repeat_consume,
    .repeat_forget = repeat_forget,
    .ruling_add = ruling_add,
    .ruling_get = ruling_get,
    .ruling_done = ruling_done,
    .outbox_waiting = waiting,
    .park_add = park_add,
    .park_update = park_update,
    .park_remove = park_remove,
    .park_get = park_get,
    .park_scan = park_scan,
    .park_keys = park_keys,
    .park_due = park_due,
    .park_count = parked,
    .park_release = park_release,
    .write_note = park_write_note,
    .write_find = park_write_find,
    .writes_clear = park_writes_clear,
    .writes_count = park_writes_count,
    .decided = journal_decided,
    .undo = inherited_actions_undo,
    .inherited = inherited_actions_each,
    .late_add = late_add,
    .schema_keep = schema_keep,
    .schema_scan = schema_scan,
    .number_get = number_get,
    .number_put = number_put,
    .number_drop = number_drop,
    .idle = idle,
};

// SPDX-License-Identifier: Apache-2.0
//
// Recovery analysis. The first row that applies decides:
//
//   directory          log                                   result
//   seed               no trailer                            SEED
//   seed               another origin                        stop: foreign state
//   seed               no complete snapshot                  SEED
//   replicated         another id or origin, but not both    stop: `base` is damaged
//   replicated         missing, or another id and origin     stop
//   any                starts after its last snapshot began  stop
//   replicated         ends before `base`                    BEHIND
//   replicated         has the trailer that `base` names     REDO
//   standby, no `base` no trailer                            stop
//   no state           no trailer; the shard has run before  MISSING
//   any                                                      REBUILD
#include "runtime/replication/replica_survey.h"

#include "runtime/base/heap.h"
#include "runtime/datadir/layout.h"
#include "runtime/replication/directory_copy.h"

static bool is_replicated(const struct base_file *base)
{
    return base->state == BASE_OWNER || base->state == BASE_STANDBY;
}

static enum replica_outcome stop_for_foreign_state(const struct replica_place *place,
                                                   const struct survey *s,
                                                   struct replica_problem *p)
{
    p->reason = REPLICA_FOREIGN_STATE;
    err_set(&p->err, LEAT_ESTOPPED,
            "%s holds state that was never replicated, but the state log (%s) holds the state of "
            "another directory, last owned by %s. To keep this state, stop all processes, delete "
            "the topic, move this directory's copies on the other hosts away, and start again. "
            "Remove this directory only to discard it",
            place->directory, place->log->name, s->tail.trailer.peer);
    return REPLICA_OUTCOME_STOP;
}

static enum replica_outcome stop_for_damaged_base(const struct replica_place *place,
                                                  struct replica_problem *p)
{
    p->reason = REPLICA_BASE_DAMAGED;
    err_set(&p->err, LEAT_ECORRUPT, "%s/base" BASE_DAMAGED_ADVICE, place->directory);
    return REPLICA_OUTCOME_STOP;
}

// Refuses to replace a standby's files by an empty state. Only a user removes their `base`.
static enum replica_outcome protect_standby_files(const struct replica_place *place,
                                                  struct replica_problem *p)
{
    int rc = directory_copy_has_standby_files(place->fs, place->directory, &p->err);

    if (rc <= 0)
        return rc < 0 ? replica_problem_of_disk(p) : REPLICA_OUTCOME_DONE;
    p->reason = REPLICA_LOG_MISSING;
    err_set(&p->err, LEAT_ESTOPPED,
            "the state log (%s) is empty, and %s has only a standby's files, which cannot refill "
            "it but may be the last copy: move the directory away, and start from the last "
            "owner's directory or a backup",
            place->log->name, place->directory);
    return REPLICA_OUTCOME_STOP;
}

// Returns 1 if a restore has left the note that its backup lacked this shard.
static int find_restore_note(const struct replica_place *place, struct buf *evidence, struct err *e)
{
    char *path = heap_printf("%s/" JOB_UNRESTORED, place->directory);
    struct fs_file *file;
    int rc = place->fs->open(place->fs, path, FS_READ, &file, e);

    heap_free(path);
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : rc;
    place->fs->close(place->fs, file);
    buf_append_str(evidence, "a restored backup lacked this shard");
    return 1;
}

// Changes the verdict to MISSING if the shard has run before. Neither log nor directory has state.
static enum replica_outcome check_never_ran(const struct replica_place *place, struct survey *s,
                                            struct replica_problem *p)
{
    struct buf evidence = BUF_EMPTY;

    if (place->starts_empty)
        return REPLICA_OUTCOME_DONE;
    int rc = find_restore_note(place, &evidence, &p->err);
    if (rc < 0)
        return replica_problem_of_disk(p);
    if (rc == 0)
        rc = place->log->find_earlier_run(place->log, &evidence, &p->err);
    if (rc > 0) {
        s->verdict = SURVEY_MISSING;
        p->reason = REPLICA_WAITS_FOR_SEED;
        err_set(&p->err, LEAT_EAGAIN,
                "the job has run before (%s), but its state is neither here nor in the state log "
                "(%s). Start the process that has its files, or restore a backup. To begin with "
                "empty state instead, start once with --start-empty JOB",
                buf_cstr(&evidence), place->log->name);
    }
    buf_deinit(&evidence);
    return rc < 0 ? replica_problem_of_log(p, place->log) : REPLICA_OUTCOME_DONE;
}

static enum replica_outcome decide(const struct replica_place *place, struct survey *s,
                                   struct replica_problem *p)
{
    const struct shipment_trailer *last = s->tail.offset >= 0 ? &s->tail.trailer : NULL;
    bool same_origin = last == NULL || uuid_eq(last->origin, s->base.origin);
    bool has_snapshot = last != NULL && last->snapshot_offset >= 0;
    bool has_redo_point = is_replicated(&s->base) && s->base.offset >= 0;

    if (s->is_seed && last != NULL && (s->base.state != BASE_SEED || !same_origin))
        return stop_for_foreign_state(place, s, p);
    if (s->is_seed && !has_snapshot) {
        s->verdict = SURVEY_SEED;
        return REPLICA_OUTCOME_DONE;
    }
    if (has_redo_point && !same_origin) // a log keeps its origin
        return stop_for_damaged_base(place, p);
    if (has_snapshot ? last->snapshot_offset < s->bounds.start
                     : last == NULL && s->bounds.start > 0)
        return replica_problem_lost(p, REPLICA_LOG_DAMAGED, place->log,
                                    "has lost its last snapshot, to retention or deleted records");
    if (has_redo_point && s->tail.offset < s->base.offset)
        s->verdict = SURVEY_BEHIND;
    else
        s->verdict =
            has_redo_point && s->base.offset >= s->bounds.start ? SURVEY_REDO : SURVEY_REBUILD;
    return last == NULL && s->base.state == BASE_ABSENT ? protect_standby_files(place, p)
                                                        : REPLICA_OUTCOME_DONE;
}

static enum replica_outcome read_directory(const struct replica_place *place, struct survey *s,
                                           struct replica_problem *p)
{
    int rc = base_file_read(place->fs, place->directory, &s->base, &p->err);

    if (rc == LEAT_EUNSUPPORTED || rc == LEAT_ECORRUPT) {
        p->reason = rc == LEAT_ECORRUPT ? REPLICA_BASE_DAMAGED : REPLICA_NEWER_FORMAT;
        return REPLICA_OUTCOME_STOP;
    }
    if (rc == 0 && !is_replicated(&s->base))
        rc = directory_copy_has_databases(place->fs, place->directory, &p->err);
    s->is_seed = rc > 0;
    return rc < 0 ? replica_problem_of_disk(p) : REPLICA_OUTCOME_DONE;
}

// Checks that a directory without state may create the log, if that is missing. Sets `checked` if
// it has looked for an earlier run.
static enum replica_outcome check_creation(const struct replica_place *place, struct survey *s,
                                           bool *checked, struct replica_problem *p)
{
    int exists = place->log->exists(place->log, &p->err);

    if (exists != 0)
        return exists < 0 ? replica_problem_of_log(p, place->log) : REPLICA_OUTCOME_DONE;
    *checked = true;
    enum replica_outcome outcome = protect_standby_files(place, p);
    return outcome == REPLICA_OUTCOME_DONE ? check_never_ran(place, s, p) : outcome;
}

static enum replica_outcome read_log(const struct replica_place *place,
                                     const struct state_log_bounds *fenced, struct survey *s,
                                     struct replica_problem *p)
{
    struct state_log *log = place->log;
    bool replicated = is_replicated(&s->base);
    int rc = 0;

    if (fenced != NULL)
        s->bounds = *fenced;
    else
        rc = log->describe(log, !replicated, &s->bounds, &p->err);
    if (rc == LEAT_ENOTFOUND && replicated)
        return replica_problem_lost(p, REPLICA_LOG_MISSING, log, "does not exist");
    if (rc == 0)
        rc = state_log_tail_find(log, s->bounds.start, s->bounds.end, &s->tail, &p->err);
    if (rc != 0)
        return replica_problem_of_log(p, log);
    if (!replicated || uuid_eq(s->bounds.id, s->base.log_id))
        return decide(place, s, p);
    if (s->tail.offset >= 0 && uuid_eq(s->tail.trailer.origin, s->base.origin))
        return stop_for_damaged_base(place, p); // a new log would have a new origin
    return replica_problem_lost(p, REPLICA_LOG_REPLACED, log,
                                "has another id: it was deleted and created again");
}

enum replica_outcome survey_take(const struct replica_place *place,
                                 const struct state_log_bounds *fenced, struct survey *out,
                                 struct replica_problem *p)
{
    enum replica_outcome outcome = read_directory(place, out, p);
    bool checked = false;

    out->verdict = SURVEY_REBUILD;
    if (outcome == REPLICA_OUTCOME_DONE && !out->is_seed && !is_replicated(&out->base))
        outcome = check_creation(place, out, &checked, p);
    if (outcome == REPLICA_OUTCOME_DONE && out->verdict != SURVEY_MISSING)
        outcome = read_log(place, fenced, out, p);
    bool begins_empty = out->verdict == SURVEY_REBUILD && out->tail.offset < 0;
    return outcome == REPLICA_OUTCOME_DONE && begins_empty && !checked
               ? check_never_ran(place, out, p)
               : outcome;
}

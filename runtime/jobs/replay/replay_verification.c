// SPDX-License-Identifier: Apache-2.0
//
// Prepares and verifies a replay, and reports what its result is based on and why it may be wrong.
#include "runtime/jobs/replay/rerun_steps.h"

#include "projections/inspect/time_travel_rows.h"
#include "runtime/jobs/replay/segment_source.h"
#include "runtime/io/fs_pool_descriptors.h"
#include "runtime/base/plural.h"

static bool precedes_base(const struct replay_session *p, const struct point_in_time *m)
{
    struct step_replay_position base = position_of(&p->base.end);

    if (m->kind == POINT_TIME)
        return m->n < p->base.newest;
    if (m->kind != POINT_POSITION)
        return point_precedes(m, &p->base.end);
    return position_covers(&base, &m->at);
}

int rerun_prepare(struct replay_session *p, const struct point_in_time *until, struct err *e)
{
    if (p->file.code_from < 0)
        return err_set(e, LEAT_ENOTFOUND,
                       "the database of job %s was written by a leat release that did not store "
                       "the job's code; start the job once with this release",
                       p->file.plan->job);
    fs_raise_limit(); // raises the limit of open files, since each partition needs one
    int rc = replay_open_base(p, e);
    while (rc == 0 && p->backup > 0 && until != NULL && precedes_base(p, until))
        rc = replay_open_base(p, e);
    if (rc == 0 && p->base.path != NULL && p->base.purged_to < p->file.purged_to)
        replay_note(p, REPLAY_DOUBT,
                    "the backup is from before a purge, so the result may have rows and values "
                    "that the purge has removed. Use a later backup, or none.");
    if (rc == 0 && p->file.migrated && p->base.path == NULL)
        rc = err_set(e, LEAT_ERANGE,
                     "version %d of job %s began with the state of the previous version, so it can "
                     "only be replayed from a backup that has this version (--backup)",
                     p->file.plan->version, p->file.plan->job);
    if (rc == 0)
        rc = replay_file_same_topics(&p->file, p->base.end.commit, e);
    return rc == 0 && p->external ? segment_source_download(p, e) : rc;
}

static void note_pause(struct replay_session *p, const struct rerun *r)
{
    replay_note(p, REPLAY_DOUBT,
                "at commit %lld, due windows, timers or changes of views did not fit into one "
                "step, and the replay may have done more or fewer of them than the job. %s",
                (long long)r->span.commit,
                r->span.commit < p->file.end.commit ? "Choose an earlier or a later commit."
                                                    : "Try again when the job has caught up.");
}

static void note_doubts(struct replay_session *p, const struct rerun *r)
{
    if (r->is_paused)
        note_pause(p, r);
    if (r->lacking > 0)
        replay_note(
            p, REPLAY_DOUBT,
            "the topics no longer have %lld record%s that the job has read (retention, "
            "compaction or deletion). With --backup, only the records after a backup are needed.",
            COUNTED(r->lacking));
    else if (p->base.end.commit < p->file.trimmed_to)
        replay_note(p, REPLAY_DOUBT,
                    "the journal before commit %lld (%s) was deleted with the input of that time. "
                    "Use --backup with a later backup.",
                    (long long)p->file.trimmed_to,
                    point_format_time(&p->arena, p->file.trimmed_wall));
    if (r->surplus > 0)
        replay_note(p, REPLAY_DOUBT,
                    "the topics have %lld record%s more than the job has read there.",
                    COUNTED(r->surplus));
    if (r->uncounted != 0)
        replay_note(p, REPLAY_DOUBT,
                    "there is no record at %lld offset%s that an older leat has read past. Records "
                    "may have been removed there.",
                    COUNTED(r->uncounted));
    if (r->undecided > 0)
        replay_note(p, REPLAY_DOUBT,
                    "%lld operator action%s on parked records could not be replayed.",
                    COUNTED(r->undecided));
}

bool rerun_has_other_rules(const struct replay_session *p)
{
    return p->file.rules_from > p->base.end.commit;
}

void rerun_add_notes(struct replay_session *p, const struct rerun *r)
{
    const char *from = "its start";
    bool is_exact = r->merged_to + r->split + r->overrun + r->lacking + r->surplus == 0;

    if (p->base.path != NULL)
        from =
            arena_printf(&p->arena, "the backup of commit %lld (%s)", (long long)p->base.end.commit,
                         point_format_time(&p->arena, p->base.end.wall));
    replay_note(
        p, REPLAY_BASIS, "Computed by replaying %s@%d from %s: %lld record%s in %lld commit%s%s.",
        p->file.plan->job, p->file.plan->version, from, COUNTED(r->replay.records),
        COUNTED(r->span.commit - p->base.end.commit), is_exact ? ", each as it was logged" : "");
    if (r->partial.why != NULL) // the replay misses the same records as the job did
        replay_note(p, REPLAY_BASIS, "Incomplete input: %s.", r->partial.why);
    if (r->merged_to > 0)
        replay_note(p, REPLAY_BASIS,
                    "The commits up to %lld (%s) are no longer logged. Their records were merged "
                    "by event time, which may not be the order in which they arrived.",
                    (long long)r->merged_to, point_format_time(&p->arena, r->merged_wall));
    if (r->split > 0)
        replay_note(p, REPLAY_BASIS, "%lld commit%s had to be split.", COUNTED(r->split));
    if (r->overrun > 0)
        replay_note(p, REPLAY_BASIS,
                    "%lld commit%s left due windows, timers or changes of views to later commits, "
                    "for lack of memory or in a repair. The replay ran them in an earlier commit, "
                    "with its clock.",
                    COUNTED(r->overrun));
    if (p->file.code_from > p->base.end.commit)
        replay_note(p, REPLAY_BASIS,
                    "Up to commit %lld an older leat ran the job. Code changes and operator "
                    "actions on parked records from that time are unknown.",
                    (long long)p->file.code_from);
    if (rerun_has_other_rules(p))
        replay_note(p, REPLAY_BASIS,
                    "Commits up to %lld were written by an earlier release, whose rules differ "
                    "(timers, ttl, merge order, numbers, nulls, parked records). They cannot be "
                    "replayed under those rules, and ran under the present ones. Only the final "
                    "rows can be checked: rows and outputs in between may differ from the original "
                    "ones. To leave these commits out, use --backup with a later backup.",
                    (long long)p->file.rules_from);
    if (r->codes + r->decisions > 0)
        replay_note(p, REPLAY_BASIS,
                    "Replayed at their original positions: %lld code change%s, %lld operator "
                    "action%s on parked records.",
                    COUNTED(r->codes), COUNTED(r->decisions));
    replay_note_purge(p);
    note_doubts(p, r);
}

static int compare_table(struct replay_session *p, struct replay_file *made,
                         const struct jobtable *t, struct err *e)
{
    struct time_travel_digest is, again;
    int rc = time_travel_digest(&p->file, t, &is, e);

    if (rc == 0)
        rc = time_travel_digest(made, t, &again, e);
    if (rc == 0 && (is.rows != again.rows || is.hash != again.hash))
        replay_note(p, REPLAY_DOUBT,
                    "replayed to the present, the job produces different rows in %s than it has "
                    "stored (%lld replayed, %lld stored).%s",
                    t != NULL ? t->name : "_leat_parked", (long long)again.rows, (long long)is.rows,
                    replay_purge_hint(p));
    return rc;
}

// Warns if the replay and the job produced different numbers of output records. Only version 1 of a
// job can be checked, since later versions do not count their outputs during the rebuild.
static void compare_outputs(struct replay_session *p, const struct replay_file *made)
{
    if (p->file.plan->version == 1 && p->file.outputs >= 0 && made->outputs != p->file.outputs)
        replay_note(p, REPLAY_DOUBT,
                    "under the present rules the job produces %lld output record%s, but it "
                    "originally produced %lld.",
                    COUNTED(made->outputs), (long long)p->file.outputs);
}

static int compare(struct replay_session *p, const struct rerun *whole, const bool *tables,
                   struct err *e)
{
    size_t doubts = p->notes[REPLAY_DOUBT].n;
    struct replay_file made;
    int rc = replay_file_open(&made, whole->path, e);

    made.trimmed_wall = p->file.trimmed_wall;
    for (int i = 0; i < p->file.ddl.n_tables && rc == 0; i++) {
        const struct jobtable *t = &p->file.ddl.tables[i];

        if (tables != NULL && !tables[i])
            continue;
        rc = compare_table(p, &made, t, e);
        if (rc == 0 && t->history != NULL)
            rc = compare_table(p, &made, t->history, e);
    }
    if (rc == 0 && tables == NULL)
        rc = compare_table(p, &made, NULL, e);
    if (rc == 0 && tables == NULL && rerun_has_other_rules(p) && whole->merged_to == 0)
        compare_outputs(p, &made);
    if (p->notes[REPLAY_DOUBT].n == doubts)
        replay_note(p, REPLAY_BASIS,
                    "Checked: replayed to the present, the job reproduces its stored rows.");
    replay_file_close(&made);
    return rc;
}

// Replays up to an event time. A first replay, to the present, finds the last commit that read a
// record at or before that time.
static int run_to_time(struct replay_session *p, struct rerun *r, struct rerun *whole,
                       struct err *e)
{
    whole->replay.until = r->replay.until = r->until.n;
    int rc = rerun(p, whole, e);

    r->replay.skips_newer = true;
    r->until = (struct point_in_time){.kind = POINT_COMMIT, .n = whole->older_to};
    replay_note(p, REPLAY_BASIS, "As of the event time %s: newer records are left out.%s",
                point_format_time(&p->arena, r->replay.until),
                whole->replay.disordered
                    ? " Some of them arrived before older ones, so the tables never looked exactly "
                      "like this, and a record that was late may count here."
                    : "");
    return rc != 0 ? rc : rerun(p, r, e);
}

static int run_to_commit(struct replay_session *p, struct rerun *r, struct rerun *whole,
                         struct err *e)
{
    int rc = rerun(p, r, e);

    if (r->span.commit == 0)
        replay_note(p, REPLAY_BASIS, "Version %d of the job had not started at that point.",
                    p->file.plan->version);
    else
        replay_note(p, REPLAY_BASIS, "As of %scommit %lld (%s).",
                    r->until.kind == POINT_POSITION ? "that position, which was reached by " : "",
                    (long long)r->span.commit, point_format_time(&p->arena, r->span.wall));
    if (r->until.kind == POINT_POSITION ? r->replay.is_paused : r->is_paused)
        note_pause(p, r);
    return rc != 0 ? rc : rerun(p, whole, e);
}

int rerun_checked(struct replay_session *p, struct rerun *r, const bool *tables, struct err *e)
{
    struct rerun check = {.name = "checking"}, *whole = r->until.kind == POINT_NONE ? r : &check;
    int rc = rerun_prepare(p, r->after.kind != POINT_NONE ? &r->after : &r->until, e);

    if (rc != 0)
        return rc;
    if (p->base.path != NULL && (precedes_base(p, &r->after) || precedes_base(p, &r->until)))
        return err_set(
            e, LEAT_ERANGE, "the backup (commit:%lld, %s) is not older than that point in time",
            (long long)p->base.end.commit, point_format_time(&p->arena, p->base.end.wall));
    if (whole == r)
        rc = rerun(p, r, e);
    else if (r->until.kind == POINT_TIME)
        rc = run_to_time(p, r, whole, e);
    else
        rc = run_to_commit(p, r, whole, e);
    if (rc != 0)
        return rc;
    rerun_add_notes(p, whole);
    return whole->is_paused ? 0 : compare(p, whole, tables, e);
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/replay/rerun_steps.h"

#include <unistd.h>

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "projections/inspect/deadline_journal.h"
#include "projections/jobfile.h"
#include "projections/time_travel_journal.h"
#include "runtime/jobs/replay/segment_source.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/script.h"

struct replayer {
    struct replay_session *session;
    struct rerun *r;
    struct segment_source source;
    struct progress progress;
    struct deadline_journal deadlines;
    // The remaining fields are reset for each group of commits that is replayed.
    struct arena arena;
    struct hashmap verdicts, kept;
    struct decision *decisions;
    size_t n_decisions, cap_decisions;
    int64_t decided_at;
    int64_t undone_number, undone_id;   // the record of an undo, in the original and in the replay
    bool has_step;                      // the group is more than a commit of actions
    struct step_replay_action *actions; // the decisions that have to wait for that step
    size_t n_actions, cap_actions;
};

static void close_job(struct rerun *r)
{
    step_replay_close(&r->replay);
    jobfile_close(r->store);
    r->store = NULL;
}

// Opens the job on the replay's temporary database. Every code change is allowed, because the real
// job has already accepted it.
static int open_job(struct replayer *m, struct err *e)
{
    struct rerun *r = m->r;
    struct jobfile_options o = {.path = r->path, .throwaway = true, .from_now = true, .drop = true};

    close_job(r);
    r->replay.catalog =
        job_catalog_init(&r->schemas, NULL, m->session->options.data, plan_instance(r->plan));
    int rc = jobfile_open(&r->store, r->plan, &o, e);
    return rc != 0 ? rc : step_replay_open(&r->replay, r->plan, r->store, &m->source.source, e);
}

static int load_code(struct replayer *m, const struct replay_entry *code, struct err *e)
{
    struct script_options o = {.code = code->content,
                               .editions.fallback = (int)code->number,
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .shard_index = m->session->file.plan->shard.index,
                               .shard_count = m->session->file.plan->shard.count};
    struct rerun *r = m->r;

    if (r->plan != NULL &&
        (bytes_eq(r->plan->code, o.code) || fail_switch("rerun_with_first_code")))
        return 0;
    r->codes += r->plan != NULL;
    close_job(r);
    plan_free(r->plan);
    r->plan = NULL;
    int rc = script_load(&r->plan, &o, e);
    for (int i = 0; rc == 0 && i < r->plan->n_nodes; i++) {
        const struct plan_node *n = &r->plan->nodes[i];

        if (n->kind == NODE_SOURCE &&
            (n->source.outbox.table != NULL || n->source.postgres.address != NULL))
            return err_set(
                e, LEAT_EUNSUPPORTED,
                "job %s cannot be replayed: it reads %s from a database, and leat keeps no copy of "
                "those rows. A job that reads them from a topic can be replayed",
                r->plan->job, n->source.topic);
    }
    return rc != 0 ? rc : open_job(m, e);
}

// --- journal entries ---

// Finds or adds the outcome of the record that a journal entry refers to by "POSITION KEY".
static struct step_replay_outcome *verdict_of(struct replayer *m, const struct replay_entry *n)
{
    struct bytes name = bytes_of(n->subject, (size_t)(strrchr(n->subject, ' ') - n->subject));
    struct step_replay_outcome *v = hashmap_get(&m->verdicts, name);

    if (v == NULL) {
        v = arena_zalloc(&m->arena, sizeof *v);
        (void)hashmap_put(&m->verdicts, name, v);
    }
    return v;
}

// Returns 1 if the earlier actions of the step may have let a blocked record run before `d`. One
// command can skip several records while they are blocked, so a skip needs the tries as evidence.
static int follows_retries(struct replayer *m, struct decision d, const struct replay_entry *n,
                           struct err *e)
{
    int64_t tries = INT64_MAX;

    if (!m->has_step || m->n_decisions + m->n_actions == 0 || fail_switch("rerun_acts_at_once"))
        return 0;
    int rc = d.kind == DECISION_SKIP ? replay_file_tries(&m->session->file, n, &tries, e) : 0;
    return rc != 0 ? rc : scratch_is_blocked(m->r->store, d.id, tries, e);
}

// A shadow version may repeat several commits of actions in one step, and run the records that
// they release in between. So an action on such a record and all later ones wait for the step.
static int add_decision(struct replayer *m, struct decision d, const struct replay_entry *n,
                        struct err *e)
{
    int rc = follows_retries(m, d, n, e);
    struct step_replay_action a = {.decision = d, .follows_retries = rc == 1};

    if (rc < 0)
        return rc;
    if (a.follows_retries || m->n_actions > 0)
        ARRAY_PUSH(m->actions, m->n_actions, m->cap_actions, a);
    else
        ARRAY_PUSH(m->decisions, m->n_decisions, m->cap_decisions, d);
    return 0;
}

static int note_decision(struct replayer *m, enum decision_kind kind, const struct replay_entry *n,
                         struct err *e)
{
    struct bytes text = bytes_is_null(n->content) ? BYTES_NULL : arena_copy(&m->arena, n->content);
    struct decision d = {.kind = kind, .reason = text, .value = text};
    int rc = scratch_parked(m->r->store, n, &d.id, e);

    if (rc != 0 || fail_switch("rerun_without_decisions"))
        return rc;
    m->decided_at = n->at;
    if (d.id == 0 && n->number == m->undone_number) // the undo before it has yet to park it
        d.id = m->undone_id;
    m->undone_number = kind == DECISION_UNDO ? n->number : 0;
    m->undone_id = d.id;
    if (d.id != 0)
        return add_decision(m, d, n, e);
    if (kind == DECISION_UNDO) // it concerns only other versions
        return 0;
    struct step_replay_outcome *v = verdict_of(m, n); // the record has not failed yet
    m->r->undecided += !v->decided;
    v->decided = true;
    v->is_retried |= kind == DECISION_RETRY;
    if (kind == DECISION_EDIT || kind == DECISION_SKIP)
        *(kind == DECISION_EDIT ? &v->edited : &v->skipped) = text;
    return 0;
}

static void note_kept(struct replayer *m, const struct replay_entry *n)
{
    struct keep k = keep_decode(arena_copy(&m->arena, n->content));
    struct step_replay_keeps *x = hashmap_get(&m->kept, bytes_str(n->subject));

    while (x != NULL && x->value_hash != k.value_hash)
        x = x->next;
    if (x == NULL) {
        x = arena_zalloc(&m->arena, sizeof *x);
        x->value_hash = k.value_hash;
        x->next = hashmap_put(&m->kept, bytes_str(n->subject), x);
    }
    if (k.is_retry) {
        struct keep *all = arena_alloc(&m->arena, (x->n_retries + 1) * sizeof *all);

        for (size_t i = 0; i < x->n_retries; i++)
            all[i] = x->retries[i];
        all[x->n_retries++] = k;
        x->retries = all;
    } else {
        x->at_entry = k;
    }
    if (k.is_timeless)
        verdict_of(m, n)->is_timeless = true;
}

static int take_note(void *arg, const struct replay_entry *n, struct err *e)
{
    static const char *const verbs[] = {DECISION_WORDS};
    struct replayer *m = arg;

    if (strcmp(n->kind, "code") == 0)
        return load_code(m, n, e);
    if (n->subject == NULL || strchr(n->subject, ' ') == NULL)
        return err_set(e, LEAT_ECORRUPT, "a row of the job's journal names no record");
    if (bytes_starts(bytes_str(n->subject), BYTES_LIT(COMMANDS_ENTRY " ")))
        return 0; // commands are not replayed, only their events
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (strcmp(n->kind, verbs[i]) == 0)
            return note_decision(m, (enum decision_kind)i, n, e);
    if (strcmp(n->kind, "keep") == 0)
        return note_kept(m, n), 0;
    struct step_replay_outcome *v = verdict_of(m, n);
    v->class = strcmp(n->kind, "crash") == 0 ? LEAT_ECRASH : LEAT_EBUDGET;
    v->message = arena_printf(&m->arena, "%.*s", BYTES_FMT(n->content));
    return 0;
}

// Takes the journal's entries from the commit `from` up to `span`, or to the end if that is NULL.
static int take_notes(struct replayer *m, int64_t from, const struct commit_span *span,
                      struct err *e)
{
    int64_t to = span != NULL ? span->commit : INT64_MAX;

    m->has_step = span != NULL && span->kind != SPAN_ACTION;
    hashmap_deinit(&m->verdicts);
    hashmap_init(&m->verdicts, 0);
    hashmap_deinit(&m->kept);
    hashmap_init(&m->kept, 0);
    m->n_decisions = m->n_actions = 0;
    int rc = replay_file_entries(&m->session->file, from, to, take_note, m, e);
    if (rc == 0)
        rc = scratch_renumber(m->r->store, from, e);
    if (rc != 0 || m->n_decisions == 0)
        return rc;
    rc = job_decide(m->r->replay.job, m->decisions, m->n_decisions, m->decided_at, e);
    *(rc == 0 ? &m->r->decisions : &m->r->undecided) += (int64_t)m->n_decisions;
    return rc == LEAT_EINVAL || rc == LEAT_ENOTFOUND ? 0 : rc;
}

// --- commit spans ---

static int run_steps(struct replayer *m, struct err *e)
{
    struct rerun *r = m->r;
    struct step_replay_position end = position_of(&r->span);
    struct step_replay_span leg = {.now = r->span.wall,
                                   .silence = r->span.silence,
                                   .merged = r->span.kind == SPAN_MERGED ? &end : NULL,
                                   .outcomes = &m->verdicts,
                                   .kept = &m->kept,
                                   .actions = m->actions,
                                   .n_actions = m->n_actions,
                                   .is_corrections = r->span.pause == PAUSE_CORRECTIONS &&
                                                     !fail_switch("rerun_ignores_corrections")};
    int64_t steps = r->replay.steps;
    int rc;

    if (leg.merged != NULL) {
        segment_source_limit(&m->source, &r->until.at);
        r->merged_to = r->span.commit;
        r->merged_wall = r->span.wall;
    }
    step_replay_begin(&r->replay, &leg);
    do {
        rc = replay_check_cancel(m->session, e);
        if (rc == 0)
            rc = step_replay_step(&r->replay, e);
        progress_step(&m->progress, r->replay.records, r->replay.records);
    } while (rc == 1);
    r->replay.span = NULL;
    int64_t repeated = (int64_t)(r->replay.repeated + r->replay.acted);
    r->undecided += (int64_t)m->n_actions - repeated;
    r->decisions += repeated;
    r->split += leg.merged == NULL && r->replay.steps > steps + 1;
    if (!leg.is_corrections) {
        r->overrun += r->span.pause != PAUSE_NONE && !r->replay.is_paused;
        r->is_paused = r->span.pause != PAUSE_NONE || r->replay.is_paused;
    }
    if (r->replay.saw_older || r->span.wall <= r->replay.until)
        r->older_to = r->span.commit;
    return rc;
}

static int replay_logged_step(struct replayer *m, const struct commit_span *span, struct err *e)
{
    struct rerun *r = m->r;
    bool counted = r->span.commit >= m->session->file.counted_from;
    int64_t expected = span->records - r->span.records, before = r->replay.records;
    int rc = take_notes(m, r->span.commit, span, e);
    int64_t moved = segment_source_move(&m->source, span, counted && expected == 0);

    r->span = *span;
    if (rc == 0 && (moved < 0 || (span->kind == SPAN_ACTION && moved > 0))) {
        rc = scratch_jump(r->store, span, e);
        if (rc == 0)
            rc = open_job(m, e);
    }
    if (rc == 0 && span->kind != SPAN_ACTION)
        rc = run_steps(m, e);
    int64_t records = r->replay.records - before;
    if (!counted)
        r->uncounted += moved - records;
    else if (records < expected)
        r->lacking += expected - records;
    else
        r->surplus += records - expected;
    if (rc == LEAT_ECANCELED)
        return rc;
    return err_wrap(e, rc, "commit %lld cannot be replayed%s", (long long)span->commit,
                    r->lacking > 0 ? " without the records that have been deleted (see --backup)"
                    : span->commit < m->session->file.purged_to && m->r->plan != NULL &&
                            plan_commands(m->r->plan) != NULL
                        ? " (the code of that time may not accept the nulls of a later purge; use "
                          "--backup with a backup from after it)"
                    : span->commit <= m->session->file.rules_from
                        ? " under the rules of this release, which differ from those that wrote it"
                        : "");
}

// Fails if the requested time or commit lies inside `next`, a group of commits with one log entry.
static int end_before(struct replayer *m, const struct commit_span *next, struct err *e)
{
    const struct rerun *r = m->r;
    bool counted = r->span.commit >= m->session->file.counted_from;

    if (next->commit == r->span.commit + 1 ||
        r->until.n == (r->until.kind == POINT_COMMIT ? r->span.commit : r->span.wall))
        return 0;
    if (r->until.kind == POINT_CLOCK && counted &&
        r->until.n <= journal_period_start(next->wall, next->n_offsets))
        return 0;
    return err_set(
        e, LEAT_ERANGE,
        "the job's individual commits of that time are no longer logged. The nearest points are "
        "commit:%lld (%s) and commit:%lld (%s); an event time or a position can lie between them",
        (long long)r->span.commit,
        r->span.commit > 0 ? point_format_time(&m->arena, r->span.wall) : "the start",
        (long long)next->commit, point_format_time(&m->arena, next->wall));
}

static int replay_all(struct replayer *m, struct err *e)
{
    struct replay_file *f = &m->session->file;
    struct rerun *r = m->r;

    while (r->until.at.n == 0 || !position_covers(&m->source.visible, &r->until.at)) {
        struct commit_span next;

        if (r->span.commit == f->end.commit) // applies code changes made after the last commit
            return r->until.kind == POINT_NONE ? take_notes(m, f->end.commit, NULL, e) : 0;
        arena_reset(&m->arena);
        int rc = replay_file_span(f, &r->span, &m->arena, &next, e);
        if (rc == 0 && point_precedes(&r->until, &next))
            return end_before(m, &next, e);
        if (rc == 0)
            rc = replay_logged_step(m, &next, e);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static int find_partial_results(struct replay_session *p, struct rerun *r, struct err *e)
{
    struct missing_input *missing =
        arena_zalloc(&p->arena, (size_t)r->plan->n_nodes * sizeof *missing);
    int rc = missing_state_input(r->plan, p->file.path, missing, e);

    return rc != 0
               ? rc
               : partial_results_find(&r->partial, r->plan, p->file.path, missing, &p->arena, e);
}

int rerun(struct replay_session *p, struct rerun *r, struct err *e)
{
    struct replayer m = {.session = p, .r = r};
    struct replay_entry code;

    ASSERT(r->until.kind != POINT_TIME);
    r->path = arena_printf(&p->arena, "%s/%s.db", p->scratch_dir, r->name);
    r->replay.goal = r->until.at;
    r->span = p->base.end;
    r->older_to = r->span.commit;
    r->replay.deadlines = deadline_journal_init(&m.deadlines, p->file.db, &r->span.commit);
    if (r->replay.skips_newer)
        m.deadlines.last_clock = r->replay.until;
    (void)unlink(r->path);
    segment_source_init(&m.source, p);
    (void)segment_source_move(&m.source, &r->span, true);
    progress_start(&m.progress, p->options.show_progress, r->name,
                   p->file.counted_from <= r->span.commit ? p->file.end.records - r->span.records
                                                          : 0);
    int rc = p->base.path != NULL ? replay_file_copy(p->base.path, r->path, e) : 0;
    if (rc == 0)
        rc = replay_file_code(&p->file, r->span.commit, &m.arena, &code, e);
    if (rc == 0)
        rc = load_code(&m, &code, e);
    if (rc == 0)
        rc = replay_all(&m, e);
    if (rc == 0)
        rc = find_partial_results(p, r, e);
    progress_end(&m.progress);
    close_job(r);
    r->replay.deadlines = NULL;
    plan_free(r->plan);
    r->plan = NULL;
    segment_source_deinit(&m.source);
    hashmap_deinit(&m.verdicts);
    hashmap_deinit(&m.kept);
    heap_free(m.decisions);
    heap_free(m.actions);
    arena_deinit(&m.arena);
    return rc;
}

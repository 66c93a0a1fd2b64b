// SPDX-License-Identifier: Apache-2.0
//
// Lists what waits in one job or shard after a restore or the loss of its database.
#include "runtime/jobs/restore/restore.h"

#include <unistd.h>

#include "projections/jobfile.h"
#include "projections/restore/restore_mark.h"
#include "projections/restore/stored_reused_offsets.h"
#include "projections/deploy/view_outputs.h"
#include "runtime/base/plural.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/restore/matching.h"
#include "runtime/engine/restore/reused_offsets.h"
#include "runtime/jobs/hosted_job.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/record/json_put.h"
#include "runtime/replication/replicated_directory.h"
#include "projections/deploy/primary_version_reader.h"
#include "runtime/record/diagnostic_json.h"

// The worst case of a step.
#define EFFECT_NONE "none"
#define EFFECT_SAME_IDS "repeats-with-ids" // the receiver can recognize every repeat
#define EFFECT_MAY_REPEAT "may-repeat"     // only in the cases that the message names
#define EFFECT_REPEATS "repeats"
#define EFFECT_MAY_CHANGE "may-change" // results may differ from those before the restore
#define EFFECT_MAY_LOSE "may-lose"
#define EFFECT_LOSES "loses"

struct step {
    const char *on, *name;
    const char *action; // the verb of the single command; NULL: the step is only acknowledged
    const char *effect;
    int64_t records; // the number of records concerned; 0: not known
    const char *message;
};

// A survey while it runs.
struct walk {
    struct restore_survey *s;
    struct arena *arena;
    struct restore_status job;
    bool has_event_ids; // its entities' events are not identified by their offsets
    bool is_edited;     // the job has other code than in the backup
    bool is_behind;     // the database lacks what the job has done, and no decision is stored
};

static void open_element(const struct restore_survey *s, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", s->plan->job);
    json_put_count(out, "shard", s->plan->shard.count > 1 ? s->plan->shard.index : -1);
}

// Returns the diagnostic of a step's worst case, or NULL if it does no harm.
static const struct diagnostic_kind *kind_of_effect(const char *effect)
{
    if (strcmp(effect, EFFECT_NONE) == 0)
        return NULL;
    if (strcmp(effect, EFFECT_MAY_CHANGE) == 0)
        return CODE("restore-changes");
    if (strcmp(effect, EFFECT_MAY_LOSE) == 0 || strcmp(effect, EFFECT_LOSES) == 0)
        return CODE("restore-loses");
    return CODE("restore-repeats");
}

static void add_step(struct walk *w, const struct step *step)
{
    const struct diagnostic_kind *kind = kind_of_effect(step->effect);
    struct buf *out = &w->s->steps;

    if (kind != NULL)
        warn_in(kind, &w->s->objections, "%s", step->message);
    open_element(w->s, out);
    json_put_text(out, "on", step->on);
    json_put_text(out, "name", step->name);
    json_put_text(out, "action", step->action);
    json_put_text(out, "effect", step->effect);
    json_put_text(out, "code", kind != NULL ? kind->code : NULL);
    json_put_count(out, "records", step->records > 0 ? step->records : -1);
    json_put_text(out, "message", step->message);
    json_put_close(out, '}');
}

static void add_other(struct walk *w, const char *sink, const char *why)
{
    open_element(w->s, &w->s->others);
    json_put_text(&w->s->others, "sink", sink);
    json_put_text(&w->s->others, "why", why);
    json_put_close(&w->s->others, '}');
}

static void add_decision(struct walk *w, enum ruling_kind kind, const char *name)
{
    w->s->decisions[w->s->n_decisions++] =
        (struct decision){.kind = DECISION_RULING,
                          .ruling = {.kind = kind,
                                     .topic = bytes_str(name),
                                     .reason = bytes_str(w->s->reason),
                                     .who = bytes_str(w->s->who),
                                     .from = RULING_FROM_HERE,
                                     .for_restore = true}};
}

// --- outputs ---

static void describe_lost(const struct walk *w, struct step *step)
{
    const char *why = w->job.next_stop.code != 0 ? w->job.next_stop.text : w->s->status->why;

    step->action = w->job.lacks_position ? "accept" : "match";
    step->effect = w->job.lacks_position ? EFFECT_REPEATS : EFFECT_MAY_LOSE;
    const char *action = w->job.lacks_position
                             ? "All results are published again"
                             : "The database is recomputed without publishing again";
    if (why[0] != 0)
        step->message = arena_printf(w->arena, "%s. The job reports: %s", action, why);
    else
        step->message = arena_printf(
            w->arena,
            "%s. The job has not stopped for a doubt, and its log has any that were accepted",
            action);
}

static void describe_restored(const struct walk *w, struct step *step)
{
    static const char *const causes[] = {
        [RESTORE_SHARDS] = "the cluster does not tell which shard has written them",
        [RESTORE_SNAPSHOT] = "the job reads a new snapshot of a table",
        [RESTORE_NO_INPUT] = "an outbox has removed its rows, so matching could drop new results"};
    enum restore_outputs how = restore_outputs_of(w->s->plan, w->s->external);
    const char *records = step->records > 0
                              ? arena_printf(w->arena, "%lld record%s", COUNTED(step->records))
                              : "records";

    step->action = how <= RESTORE_ROWS ? "match" : "accept";
    step->effect = how == RESTORE_MATCH  ? EFFECT_MAY_REPEAT
                   : how == RESTORE_ROWS ? EFFECT_MAY_LOSE
                                         : EFFECT_REPEATS;
    if (how == RESTORE_ROWS)
        step->message = arena_printf(
            w->arena,
            "The %s published after the backup will not be published again, unless they lack their "
            "row's id%s, or %s. A new row is withheld if it reuses the id and key of one of them "
            "before the job has caught up",
            records, matching_reads_history(w->s->plan) ? " or get other values" : "",
            w->s->external ? "others have written to their topic since"
                           : "their topic has deleted them");
    else if (how == RESTORE_MATCH)
        step->message = arena_printf(
            w->arena,
            "The %s published after the backup will not be published again, unless a key gets "
            "other values this time, its topic has deleted records, or a result comes only after "
            "the job has caught up%s. Until then, a new record is withheld if it equals a "
            "published one that the job does not produce again",
            records,
            w->s->external ? ". If others have written to their topic since, their timestamps must "
                             "be equal too. Those of another version of the job, after a switch or "
                             "rollback since the backup, are published again"
                           : "");
    else
        step->message = arena_printf(w->arena,
                                     "The %s published after the backup will be published again if "
                                     "their input still exists, because %s",
                                     records, causes[how]);
}

static void survey_outputs(struct walk *w)
{
    const struct plan *p = w->s->plan;
    bool is_older = w->s->status != NULL && w->s->status->reason == JOB_REASON_DATABASE_OLDER;
    struct step step = {.on = "outputs", .records = w->job.published};

    if (!is_older && w->job.next_stop.code == 0 &&
        (w->job.outputs_are_current || w->job.is_lost || (w->job.flags & RESTORE_WITH_TOPICS) ||
         !(plan_has_outputs(p) || p->errors.dead != NULL)))
        return;
    if (w->job.is_lost)
        describe_lost(w, &step);
    else
        describe_restored(w, &step);
    if (!w->job.is_lost && plan_has_keyed_outputs(p))
        step.message = arena_printf(w->arena,
                                    "%s. If changes of rows come out differently, their topics can "
                                    "keep outdated or deleted rows",
                                    step.message);
    if (plan_commands(p) != NULL)
        step.message = arena_printf(
            w->arena,
            "%s. Commands%s that were rejected, parked, or accepted without events lose their "
            "results and idempotency keys. They or their retries are decided again, and may then "
            "produce events",
            step.message, w->job.is_lost ? "" : " since the backup");
    const char *views = view_outputs_warning_at(w->s->db, false, w->arena);
    if (views != NULL)
        step.message = arena_printf(w->arena, "%s; %s", step.message, views);
    add_step(w, &step);
}

// The rounds of deadlines since the backup are lost, so their races with records are run again.
// Nothing proves that there were none: the published position misses a round without outputs, and
// the replaced database may lack its last commits.
static void survey_deadlines(struct walk *w)
{
    bool leaves_no_trace = (w->job.flags & RESTORE_WITH_TOPICS) && w->s->steps.n == 0;

    if (leaves_no_trace || w->job.is_lost || !plan_has_deadlines(w->s->plan))
        return;
    add_step(w, &(struct step){
                    .on = "deadlines",
                    .effect = EFFECT_MAY_CHANGE,
                    .message = "If deadlines have fired since the backup, they may fire at another "
                               "place among the records, or not at all. Tables and results can "
                               "then change, and contradict what was already published or sent"});
}

// --- inputs ---

static bool is_read_again(const struct plan_source *in)
{
    return in->postgres.address != NULL && !in->postgres.polls && !restore_is_captured(in) &&
           !restore_loses_input(in) && in->outbox.after == OUTBOX_KEEP;
}

static void survey_input(struct walk *w, const struct plan_source *in)
{
    struct step step = {.on = "input",
                        .name = in->topic,
                        .action = in->postgres.address != NULL ? "resume" : NULL,
                        .effect = EFFECT_LOSES};
    bool is_kept = in->outbox.table != NULL && in->outbox.after == OUTBOX_BACKUP;

    if (restore_is_captured(in)) {
        step.effect = EFFECT_REPEATS;
        step.message = "If its slot has advanced, the table is read again, and each row is "
                       "processed as it is now. The changes in between are not read";
        if (w->job.is_lost) {
            step.effect = EFFECT_MAY_LOSE;
            step.message = "The table is read again, and each row is processed as it is now. "
                           "Unsent deletions are lost: remove those rows from topics and "
                           "receivers yourself";
        }
    } else if (restore_loses_input(in)) {
        step.message = in->outbox.messages != NULL
                           ? "The messages that the job has read since the backup are lost"
                           : "The rows that the job has deleted or marked since the backup are "
                             "missing from its tables and state";
    } else if (is_read_again(in)) {
        step.effect = EFFECT_REPEATS;
        step.message = "If its slot has advanced, all rows of the outbox are processed again, "
                       "including those from before the backup, unless the job has a :dedupe";
    } else if (is_kept && (w->job.flags & RESTORE_NOT_NEWEST || w->job.is_lost)) {
        step.message = "The rows that were deleted for a later backup are missing from the job's "
                       "tables and state";
    } else if (is_kept && in->postgres.address != NULL) {
        step.effect = EFFECT_NONE;
        step.message = "The outbox has kept the rows since this backup, unless a later one went "
                       "to another directory, and they are read";
    } else {
        return;
    }
    add_step(w, &step);
}

// --- sinks ---

// Returns the case in which a repeated delivery gets another id, or NULL if there is none.
static const char *new_ids(const struct walk *w, const char *sink)
{
    const struct plan *p = w->s->plan;
    bool keeps_events = w->job.flags != 0 && !(w->job.flags & RESTORE_WITH_TOPICS);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && restore_is_captured(&n->source))
            return ", except for the rows of a captured table's new snapshot";
        if (n->kind == NODE_SOURCE && is_read_again(&n->source))
            return ", unless the outbox still uses offsets as ids";
        if (n->kind == NODE_SOURCE && !keeps_events && plan_is_event_topic(p, n->source.topic))
            return ", except for events that are decided again, as after a deadline";
    }
    return plan_sink_gets_changes(p, sink, false)
               ? ", except for changes of rows that come out differently"
               : NULL;
}

// Finds an input at whose reused offsets a new record cannot be distinguished from a repeated one,
// or changes that have no offsets.
static enum search_step step_to_reused(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_source *in = &edge.from->source;
    struct walk *w = arg;
    struct buf text = BUF_EMPTY;

    if (edge.from->kind == NODE_CHANGES && edge.from->changes.latest)
        return SEARCH_FOUND;
    if (edge.from->kind != NODE_SOURCE || in->outbox.table != NULL || restore_is_captured(in))
        return SEARCH_CONTINUE;
    if (w->has_event_ids && plan_is_event_topic(p, in->topic))
        return SEARCH_CONTINUE;
    primary_file_meta(w->s->db, REUSED_OFFSETS, &text);

    const struct reused_offsets *r =
        reused_offsets_parse(buf_bytes(&text), bytes_str(in->topic), w->arena);
    buf_deinit(&text);
    return r != NULL && r->nonce == 0 ? SEARCH_FOUND : SEARCH_CONTINUE;
}

// Adds a step like `step` if a new delivery of the node may get a lost one's id. Returns whether.
static bool survey_reused_ids(struct walk *w, const struct plan_node *n, struct step step)
{
    bool keeps_topics = w->s->external || w->job.is_lost ||
                        (w->job.flags != 0 && !(w->job.flags & RESTORE_WITH_TOPICS));
    const struct plan_node *in =
        keeps_topics ? NULL : plan_search_upstream(w->s->plan, n, step_to_reused, w);

    if (in == NULL)
        return false;
    step.effect = EFFECT_MAY_LOSE;
    if (in->kind == NODE_CHANGES)
        step.message = "A new change of a row is discarded as a repeat if it has the key, the "
                       "values and the event time of a lost one";
    else
        step.message = arena_printf(
            w->arena,
            "A job may publish the lost records of topic %s again, so their ids stay in use. A new "
            "record that takes the place of a lost one, and is sent with the same key and body, is "
            "discarded as a repeat",
            in->source.topic);
    add_step(w, &step);
    return true;
}

static void describe_new_records(const struct walk *w, struct step *step)
{
    if (!(w->job.flags & RESTORE_WITH_TOPICS))
        return;
    step->message = arena_printf(w->arena,
                                 "%s. A lost record counts as new if a client, or a job that the "
                                 "backup lacks, produces it again",
                                 step->message);
}

// A delivery_id covers the row's columns and values.
static void describe_edit(const struct walk *w, struct step *step)
{
    step->effect = w->is_edited ? EFFECT_MAY_REPEAT : step->effect;
    step->message = arena_printf(
        w->arena, "%s. %s rows with other columns or values get new ids and are appended twice",
        step->message,
        w->is_edited ? "The job was edited since the backup, so"
                     : "If the job is edited between the backup and catching up,");
}

static void survey_http(struct walk *w, const struct sink_status *sink)
{
    const struct plan *p = w->s->plan;
    const char *except = new_ids(w, sink->name);
    struct step step = {.on = "sink", .name = sink->name, .action = "resume"};
    bool has_rows = plan_keys_destination(w->s->plan, false, sink->name);

    step.effect = has_rows                         ? EFFECT_MAY_CHANGE
                  : except != NULL || w->is_edited ? EFFECT_MAY_REPEAT
                                                   : EFFECT_SAME_IDS;
    step.message = arena_printf(w->arena,
                                "Requests since the backup are sent again with the same ids%s. If "
                                "the job was edited since, other bodies get new ids. Requests that "
                                "were dropped or skipped since are sent too%s",
                                except != NULL ? except : "",
                                has_rows ? ". The receiver may keep outdated or deleted rows, so "
                                           "compare it with the job's tables"
                                         : "");
    describe_new_records(w, &step);
    add_step(w, &step);
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_sink(n) != NULL && strcmp(plan_node_sink(n)->name, sink->name) == 0 &&
            !plan_node_has_business_id(n) && survey_reused_ids(w, n, step))
            break;
    add_decision(w, RULING_SINK_RESUME, sink->name);
}

// Describes what happens to the tables of a PostgreSQL sink, one step for each.
static void survey_postgres(struct walk *w, const struct sink_status *sink)
{
    const struct plan *p = w->s->plan;
    const struct postgres_target *t;
    struct step step = {.on = "sink", .name = sink->name, .action = "accept"};

    for (int i = 0; (t = plan_postgres_target(p, i)) != NULL; i++) {
        if (t->columns != NULL || strcmp(t->sink.name, sink->name) != 0)
            continue;
        step.effect = EFFECT_NONE;
        step.message = arena_printf(w->arena, "The mirror %s is copied again", t->table);
        add_step(w, &step);
    }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if ((t = plan_postgres_append(n)) == NULL || strcmp(t->sink.name, sink->name) != 0)
            continue;
        bool has_ids = plan_appends_ids(n);
        const char *except = has_ids ? new_ids(w, sink->name) : NULL;

        step.effect = !has_ids ? EFFECT_REPEATS : except != NULL ? EFFECT_MAY_REPEAT : EFFECT_NONE;
        step.message =
            arena_printf(w->arena, "Rows in %s that the job produces again are %s%s", t->table,
                         has_ids ? "recognized by their delivery_id"
                                 : "appended twice, since it has no delivery_id",
                         except != NULL ? except : "");
        if (has_ids) {
            describe_edit(w, &step);
            describe_new_records(w, &step);
        }
        add_step(w, &step);
        if (has_ids)
            survey_reused_ids(w, n, step);
    }
    add_decision(w, RULING_SINK_ACCEPT, sink->name);
}

static void survey_sink(struct walk *w, const struct sink_status *stored)
{
    const struct sink_status *live = stored;

    for (size_t i = 0; i < w->s->live_sinks.n; i++)
        if (strcmp(w->s->live_sinks.items[i].name, stored->name) == 0)
            live = &w->s->live_sinks.items[i];
    bool is_paused = stored->state == SINK_PAUSED;
    bool is_ours = is_paused && strcmp(stored->why, SINK_PAUSED_BY_RESTORE) == 0;
    bool is_behind =
        stored->kind == SINK_POSTGRES && !w->s->is_recovering &&
        (live->claim == SINK_CLAIM_LOST || (w->is_behind && live->claim == SINK_UNCLAIMED));

    if (is_ours)
        survey_http(w, stored);
    if (is_behind)
        survey_postgres(w, stored);
    if (is_paused && !is_ours)
        add_other(w, stored->name, stored->why);
    else if (live->state == SINK_NEEDS_OPERATOR && !is_behind)
        add_other(w, stored->name, live->why);
}

// --- the survey ---

int restore_survey_run(struct restore_survey *s, struct arena *a, struct err *e)
{
    const struct job_status *status = s->status;
    struct walk w = {.s = s, .arena = a};
    struct sink_list sinks = {0};

    if (status != NULL)
        w.job = status->restore;
    int rc = restore_mark_read(s->db, &w.job.flags, e);
    if (rc == 0 && (w.job.flags & RESTORE_MARKED))
        rc = restore_mark_is_edited(s->db, &w.is_edited, e);
    if (rc == 0)
        rc = restore_mark_has_event_ids(s->db, &w.has_event_ids, e);
    if (rc == 0)
        rc = sink_queues_read(s->db, a, &sinks, e);
    if (rc != 0)
        return rc;
    s->decisions = arena_alloc(a, (sinks.n + 1) * sizeof *s->decisions);
    s->is_recovering = (w.job.flags & RESTORE_ACCEPTED) &&
                       !(w.job.causes_stop && (w.job.flags & RESTORE_NOT_OUTPUTS));
    w.is_behind =
        !s->is_recovering && (w.job.flags != 0 || w.job.is_lost || w.job.causes_stop ||
                              (status != NULL && status->reason == JOB_REASON_REPEATS_LEFT));
    if (w.is_behind)
        survey_outputs(&w);
    bool has_outputs = s->steps.n > 0;
    for (int i = 0; i < s->plan->n_nodes && w.is_behind; i++)
        if (s->plan->nodes[i].kind == NODE_SOURCE)
            survey_input(&w, &s->plan->nodes[i].source);
    for (size_t i = 0; i < sinks.n; i++)
        survey_sink(&w, &sinks.items[i]);
    if (w.is_behind)
        survey_deadlines(&w);
    if (w.is_behind && s->steps.n > 0)
        add_decision(&w, RULING_ACCEPT, has_outputs ? RULING_ALL_OUTPUTS : RESTORE_RULING);
    if (status != NULL && status->state == JOB_STOPPED && !w.job.causes_stop)
        add_other(&w, NULL, status->why);
    return 0;
}

void restore_survey_json(const struct restore_survey *s, bool accepted, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_open(out, "steps", '[');
    buf_append_bytes(out, buf_bytes(&s->steps));
    json_put_close(out, ']');
    json_put_open(out, "others", '[');
    buf_append_bytes(out, buf_bytes(&s->others));
    json_put_close(out, ']');
    diagnostics_put(&s->objections, out);
    json_put_bool(out, "accepted", accepted);
    json_put_bool(out, "recovering", s->is_recovering);
    json_put_close(out, '}');
}

void restore_survey_deinit(struct restore_survey *s)
{
    buf_deinit(&s->steps);
    buf_deinit(&s->others);
    diagnostics_deinit(&s->objections);
}

// --- without a server ---

static int store_decisions(const struct restore_survey *s, struct err *e)
{
    struct store_commit commit = {.now = clock_wall_ms(clock_system())};
    struct store *store;
    int rc = jobfile_open_parked(&store, s->db, e);

    if (rc != 0)
        return rc;
    rc = store->ops->begin(store, commit.now, e);
    for (size_t i = 0; i < s->n_decisions && rc == 0; i++)
        rc = decision_apply(store, &s->decisions[i], commit.now, e);
    if (rc == 0)
        rc = store->ops->commit(store, &commit, NULL, e);
    jobfile_close(store);
    return rc;
}

int restore_survey_stopped(const char *data_dir, const char *instance, const char *reason,
                           const char *who, struct buf *out, struct err *e)
{
    struct restore_survey s = {.external =
                                   datadir_check(fs_posix(), data_dir, NULL) == DATADIR_EXTERNAL,
                               .reason = reason,
                               .who = who};
    struct arena a = {0};
    struct plan *p = NULL;
    int rc = replicated_directory_check_write(data_dir, instance, e);

    if (rc == 0)
        rc = job_path(data_dir, instance, JOB_RUNS, &a, &s.db, e);
    if (rc == 0 && (rc = stored_plan_load(s.db, instance, &p, e)) != 0)
        rc = err_wrap(e, rc, "start the server, since the job's stored code does not load");
    s.plan = p;
    if (rc == 0)
        rc = restore_survey_run(&s, &a, e);
    if (rc == 0 && reason != NULL && s.n_decisions > 0)
        rc = store_decisions(&s, e);
    if (rc == 0)
        restore_survey_json(&s, reason != NULL, out);
    if (s.db != NULL && access(s.db, F_OK) == 0)
        restore_mark_remove_wal(s.db);
    restore_survey_deinit(&s);
    plan_free(p);
    arena_deinit(&a);
    return rc;
}

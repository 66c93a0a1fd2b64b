// SPDX-License-Identifier: Apache-2.0
//
// Finds the reasons why recomputing a lost job database may lose or repeat something, and stops the
// job with them.
#include "runtime/engine/restore/lost_database_internal.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/engine/job_outputs.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

const char *lost_database_deletions_note(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && restore_is_captured(&n->source))
            return ". Either way, PostgreSQL's unsent deletions are lost: remove those rows from "
                   "topics and receivers yourself";
    return "";
}

static struct buf *add_risk(struct buf *all)
{
    buf_append_str(all, all->n > 0 ? "; " : "");
    return all;
}

// Tests whether the job's results depend on more than one record at a time, or wait in a queue.
static bool has_state(const struct plan *p)
{
    return plan_has_state(p) || plan_has_sinks(p);
}

static void add_history_risks(const struct job *j, struct buf *out)
{
    int64_t bits = j->lost->position.divergence;
    struct buf causes = BUF_EMPTY;

    if (has_state(j->plan))
        divergence_list(j->plan, bits, &causes);
    if (causes.n > 0)
        buf_printf(add_risk(out), "state and tables may differ from what it has published%s (%s)",
                   plan_has_sinks(j->plan)
                       ? ", deliveries may get new ids or be sent for the first time, "
                         "and queued deliveries may be lost"
                       : "",
                   buf_cstr(&causes));
    if (bits & DIVERGED_SUPPRESSED)
        buf_printf(add_risk(out), "timers and windows that an earlier version has published "
                                  "may repeat");
    buf_deinit(&causes);
}

static void add_sink_risks(const struct job *j, struct buf *out)
{
    const struct plan *p = j->plan;

    if (j->lost->position.divergence & DIVERGED_PAUSED)
        buf_printf(add_risk(out), "a paused sink would resume, unless you pause it again first");
    for (const struct plan_node *n = NULL; (n = plan_next_sink(p, n)) != NULL;)
        if (plan_sink_gets_changes(p, plan_node_sink(n)->name, true))
            buf_printf(add_risk(out),
                       "sink %s gets rows again under new ids, and may miss changes and deletions",
                       plan_node_sink(n)->name);
    if (plan_has_sinks(p) && (p->version > 1 || has_other_code(j)))
        buf_printf(add_risk(out), "deliveries that earlier versions made differently get new ids, "
                                  "or are lost if they were queued");
}

static void add_output_risks(const struct job *j, struct buf *out)
{
    const struct lost_database *x = j->lost;

    if (has_other_code(j))
        buf_printf(add_risk(out), "its code has changed, so its topics keep the old results");
    add_history_risks(j, out);
    if (x->unread > 0)
        buf_printf(add_risk(out), "up to %lld record%s that %s may repeat", COUNTED(x->unread),
                   x->by_row != 0 ? "are deleted or have no id" : "its topics have deleted");
    if (x->is_uncounted)
        buf_printf(add_risk(out), "the cluster has not counted its records, so some may repeat");
    else if (x->missing > 0)
        buf_printf(add_risk(out), "%lld record%s that its topics lack would be lost",
                   COUNTED(x->missing));
    // An external cluster does not report who has produced a record.
    if (is_external(j) && j->claim.repeats > 0 && !matching_reads_history(j->plan))
        buf_printf(add_risk(out), "its last %lld record%s may repeat if others write its topics%s",
                   COUNTED(j->claim.repeats), x->by_row != 0 ? "" : " and timestamps change");
    if (x->paced > 0)
        buf_printf(add_risk(out),
                   "its last %lld record%s in topics of views, latest changes or ticks may repeat, "
                   "or leave stale rows",
                   COUNTED(x->paced));
    add_sink_risks(j, out);
    if (x->position.parked > 0)
        buf_printf(add_risk(out), "the outputs of %lld parked record%s may be lost",
                   COUNTED(x->position.parked));
}

// Gives the mark of the outbox's row with this number, or zeroes if it has no such row.
static int find_row(const struct input_part *p, int64_t number, struct source_mark *out,
                    struct err *e)
{
    struct buf rows = BUF_EMPTY;
    int64_t next = number;
    int rc = p->log->ops->fetch(p->log, number, 1, &rows, &next, e);

    buf_deinit(&rows);
    *out = p->log->ops->mark(p->log, number + 1);
    if (out->offset != number)
        *out = (struct source_mark){0};
    return rc == 0 && next == number ? err_set(e, LEAT_EAGAIN, "the outbox is locked") : rc;
}

#define LATEST_ROWS_RISK                                                                           \
    "has deleted its latest rows, whose outputs are lost unless they were published"
#define OUTBOX_STATE_RISK                                                                          \
    "is an outbox, so state and queued deliveries lack its deleted rows, and outputs that depend " \
    "on state or time may repeat"

// Like input_risk, for an outbox in SQLite. `at` is its entry in the position.
static int outbox_risk(const struct job *j, const struct input_part *p,
                       const struct store_offset *at, const char **risk, struct err *e)
{
    struct source_mark last = {0}, next = {0};
    int64_t start, end = 0;
    int rc = p->log->ops->bounds(p->log, &start, &end, e);

    if (rc == 0 && at->mark.offset > 0 && at->mark.offset < end)
        rc = find_row(p, at->mark.offset, &last, e);
    if (rc == 0 && at->next < end)
        rc = find_row(p, at->next, &next, e);
    if (end < at->next || (last.sign != 0 && last.sign != at->mark.sign))
        *risk = "has reused row numbers, so the outputs of its first rows would be lost";
    else if (at->next < end && next.sign == 0)
        *risk = has_state(j->plan) ? LATEST_ROWS_RISK ". It " OUTBOX_STATE_RISK : LATEST_ROWS_RISK;
    else if (has_state(j->plan))
        *risk = OUTBOX_STATE_RISK;
    return rc;
}

#define POSTGRES_ROWS_RISK                                                                         \
    "is in PostgreSQL, so the outputs of its deleted rows are lost unless they were published, "   \
    "and "

static const char *postgres_risk(const struct job *j, const struct input_source *s)
{
    if (s->plan->outbox.table == NULL)
        return "is in PostgreSQL, so its outputs may repeat, and changes that were not published "
               "are lost";
    if (matching_reads_history(j->plan))
        return POSTGRES_ROWS_RISK "outputs that lack their row's id or differ may repeat";
    return POSTGRES_ROWS_RISK "other outputs may repeat";
}

// Sets *risk if the partition does not give the job what it gave the lost database.
static int input_risk(const struct job *j, const struct input_part *p, const char **risk,
                      struct err *e)
{
    const struct input_source *s = &j->in.sources[p->source];
    const struct published_position *at = &j->lost->position;
    const struct store_offset *entry = &(struct store_offset){.next = 1};

    if (!is_rereadable(&j->plan->nodes[s->node])) { // `leat inputs resume` may have placed it
        *risk = postgres_risk(j, s);
        return 0;
    }
    if (s->is_commands || p->committed >= 0)
        return 0;
    for (const struct store_offset *o = at->offsets; o < at->offsets + at->n_offsets; o++) {
        if (strcmp(o->topic, s->plan->topic) != 0)
            continue;
        entry = o;
        if (!input_is_same_topic(o->topic_id, &s->topic)) {
            *risk = "was recreated, so the job's state will be incomplete";
            return 0;
        }
    }
    if (s->plan->outbox.path != NULL)
        return outbox_risk(j, p, entry, risk, e);
    if (p->first > 0 ||
        (!s->plan->changelog && p->log->ops->cleaned != NULL && p->log->ops->cleaned(p->log) > 0))
        *risk = "cannot be read from its start, so the job's state may be incomplete";
    return 0;
}

static int add_input_risks(const struct job *j, struct buf *out, struct err *e)
{
    int named = -1; // the last source that poses a risk

    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++) {
        const char *risk = NULL;
        int rc = p->source != named ? input_risk(j, p, &risk, e) : 0;

        if (rc == 0 && risk != NULL)
            buf_printf(add_risk(out), "input %s %s", j->in.sources[p->source].plan->topic, risk);
        if (rc != 0)
            return rc;
        named = risk != NULL ? p->source : named;
    }
    return 0;
}

static int stop_with_risks(const struct job *j, struct buf *risks, struct err *e)
{
    static const char format[] =
        "the job database is lost. `leat outbox match %s` recomputes it without publishing again, "
        "but %.*s%s. `leat outbox accept %s` publishes everything again%s";
    static const char more[] = "... (the log has all)";
    const char *job = j->plan->job;
    const char *deletions = lost_database_deletions_note(j->plan);
    size_t used = sizeof format + 2 * strlen(job) + strlen(deletions);
    int room = (int)max_i64(ERR_TEXT_MAX - (int64_t)used, sizeof more);
    bool is_cut = risks->n > (size_t)room;

    if (is_cut)
        warn_job(CODE("database-recomputed"), plan_instance(j->plan),
                 "if its lost database is recomputed, %s", buf_cstr(risks));
    int rc = err_set_tagged(e, LEAT_ESTOPPED, ERR_TAG_DATABASE_OLDER, format, job,
                            is_cut ? room - (int)strlen(more) : room, buf_cstr(risks),
                            is_cut ? more : "", job, deletions);

    buf_deinit(risks);
    return rc;
}

int lost_database_stop_for_code(const struct job *j, struct err *e)
{
    struct buf risks = BUF_EMPTY;

    add_output_risks(j, &risks);
    return stop_with_risks(j, &risks, e);
}

// Most jobs keep each key in one partition, so this is no reason to stop.
static void warn_of_partitions(const struct job *j)
{
    for (const struct input_source *s = j->in.sources; s < j->in.sources + j->in.n_sources; s++) {
        const struct plan_node *n = divergence_by_partitions(j->plan, s->node);
        int n_parts = 0;

        for (const struct input_source *o = j->in.sources;
             n != NULL && o < j->in.sources + j->in.n_sources; o++)
            if (!o->is_commands && plan_reaches(j->plan, o->node, (int)(n - j->plan->nodes)))
                n_parts += o->wm.n;
        if (!s->is_commands && n_parts > 1)
            warn_job(CODE("records-reordered"), plan_instance(j->plan),
                     "the partitions of %s are read again in the order of time, not of arrival. If "
                     "a key or row gets records from several partitions, state and deliveries from "
                     "line %d on may differ from the lost ones",
                     s->plan->topic, n->line);
    }
}

int lost_database_check(struct job *j, struct err *e)
{
    struct buf risks = BUF_EMPTY;

    if (lost_database_position(j) == NULL || j->lost->has_logged)
        return 0;
    int rc = add_input_risks(j, &risks, e);
    if (rc != 0) {
        buf_deinit(&risks);
        return rc;
    }
    add_output_risks(j, &risks);
    if (risks.n > 0 && j->lost->state == STATE_LOST) {
        job_outputs_release(j);
        return stop_with_risks(j, &risks, e);
    }
    if (!restore_decision_covers_outputs(j) || plan_has_sinks(j->plan))
        warn_job(CODE("database-recomputed"), plan_instance(j->plan),
                 "the job database was lost, and is recomputed without publishing again%s%s%s. To "
                 "publish everything again, stop the server, and delete the job from both jobs/ "
                 "and published/ in the data directory",
                 risks.n > 0 ? ", but " : "", buf_cstr(&risks),
                 plan_has_sinks(j->plan) ? ". Its sinks get their deliveries again" : "");
    warn_of_partitions(j);
    j->lost->has_logged = true;
    buf_deinit(&risks);
    return 0;
}

void lost_database_predict_stop(const struct job *j, struct err *out)
{
    const struct input_source *end = j->in.sources + j->in.n_sources;
    struct buf risks = BUF_EMPTY;

    if (j->lost == NULL || j->lost->state != STATE_LOST)
        return;
    for (const struct input_source *s = j->in.sources; s < end; s++)
        if (!s->is_commands && is_rereadable(&j->plan->nodes[s->node]))
            return;
    for (const struct input_source *s = j->in.sources; s < end; s++)
        if (!s->is_commands)
            buf_printf(add_risk(&risks), "input %s %s", s->plan->topic, postgres_risk(j, s));
    add_output_risks(j, &risks);
    (void)stop_with_risks(j, &risks, out);
}

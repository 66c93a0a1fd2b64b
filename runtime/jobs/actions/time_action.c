// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/time_action.h"

#include <poll.h>

#include "runtime/base/datetime.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/record/json_put.h"

enum { WAIT_MS = 20000, POLL_MS = 20 };

struct call {
    const struct time_action *action;
    const char *name;
    const struct plan *plan;
    int64_t within_ms;
    struct time_action_result *result;
    bool is_requested;
};

static int parse_move(const char *move, int64_t *within_ms, struct err *e)
{
    *within_ms = move != NULL && strcmp(move, "all") == 0 ? INT64_MAX : MOVE_NO_DEADLINES;
    if (move == NULL || strcmp(move, "none") == 0 || *within_ms == INT64_MAX)
        return 0;
    if (duration_parse(bytes_str(move), within_ms) == 0 && *within_ms >= 0)
        return 0;
    return err_set(e, LEAT_EINVAL, "move must be all, none or a duration such as 1h, not \"%s\"",
                   move);
}

// Returns what lower watermarks mean for the node's results, or NULL if they mean nothing.
static const char *effect_on(const struct plan_node *n)
{
    if (n->traits.waits != NULL && n->kind == NODE_AGGREGATE)
        return "a window that the wrong time has closed opens again, empty. Later records replace "
               "its row with one that lacks the earlier records, and it is emitted a second time. "
               "A session or a sliding window starts anew";
    if (n->n_inputs > 1 && plan_node_has(n, TRAIT_COUNTS_LATE))
        return "records that the wrong time has dropped, or emitted as unmatched, match no later "
               "record";
    if (n->traits.waits != NULL && !plan_node_has(n, TRAIT_TIMERS))
        return "records that the wrong time has released stay emitted, and later ones can have "
               "earlier times";
    return NULL;
}

struct effect {
    int next; // an index into the plan's nodes, followed by its tables
    int line;
    const char *subject, *text;
};

// Advances to the next operator or table that lower watermarks affect, if there is one.
static bool next_effect(const struct plan *p, struct effect *x)
{
    while (x->next < p->n_nodes) {
        const struct plan_node *n = &p->nodes[x->next++];

        *x = (struct effect){x->next, n->line, plan_node_word(n), effect_on(n)};
        if (x->text != NULL)
            return true;
    }
    while (x->next < p->n_nodes + p->n_tables) {
        const struct plan_table *t = &p->tables[x->next++ - p->n_nodes];

        *x = (struct effect){x->next, t->line, "history",
                             "a row that was written at the wrong time overrules later writes and "
                             "deletions, which count as older until the clock reaches that time"};
        if (t->history != NULL)
            return true;
    }
    return false;
}

static int check_accepted(const struct call *c, struct err *e)
{
    struct effect x = {0};

    if (c->action->accepts || !c->result->survey.lowers_watermarks || !next_effect(c->plan, &x))
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "nothing was changed: in job %s, line %d, %s. Pass --accept to continue "
                   "(see `leat docs time-ahead`)",
                   c->name, x.line, x.text);
}

static int check(const struct call *c, struct err *e)
{
    const struct deadline_shift *deadlines = &c->result->survey.deadlines;

    if (feature_level() < LEVEL_OF(TIME_SET_BACK))
        return err_set(e, LEAT_EBUSY,
                       "the previous release could not rebuild job %s after a set-back: raise the "
                       "feature level to %d with `leat nodes raise` (see `leat docs upgrading`)",
                       c->name, LEVEL_OF(TIME_SET_BACK));
    if (deadlines->n_found > 0 && c->action->move == NULL)
        return err_set(e, LEAT_EINVAL,
                       "nothing was changed: job %s has deadlines after its time (%lld), and "
                       "cannot tell which were computed from that time. Choose with --move all, "
                       "none or a duration (see `leat docs time-ahead`)",
                       c->name, (long long)deadlines->n_found);
    if (deadlines->n_early > 0 && !c->action->accepts)
        return err_set(e, LEAT_EINVAL,
                       "nothing was changed: job %s has deadlines shortly before its time (%lld), "
                       "which would fire at once, although correct records may have set them. Pass "
                       "--accept, or a shorter --move (see `leat docs time-ahead`)",
                       c->name, (long long)deadlines->n_early);
    return check_accepted(c, e);
}

static int begin_on_worker(struct job *j, void *arg, struct err *e)
{
    struct call *c = arg;
    struct time_survey *survey = &c->result->survey;
    int rc = job_time_survey(j, clock_wall_ms(clock_system()), c->within_ms, survey, e);

    if (rc != 0 || c->action->dry_run || survey->time == INT64_MIN)
        return rc;
    rc = check(c, e);
    if (rc != 0)
        return rc;
    char *note = heap_printf("%s: %s", c->action->who, c->action->reason);
    rc = job_time_request(j, survey, note, clock_mono_ms(clock_system()) + WAIT_MS, e);
    heap_free(note);
    c->is_requested = rc == 0;
    return rc;
}

static int poll_on_worker(struct job *j, void *arg, struct err *e)
{
    struct time_action_result *result = arg;
    int rc = job_time_outcome(j, &result->survey.deadlines, e);

    result->is_done = rc == 1;
    return rc < 0 ? rc : 0;
}

int time_action_run(struct hosted_job *j, const struct time_action *a,
                    struct time_action_result *out, struct err *e)
{
    struct call c = {.action = a, .name = hosted_job_instance(j), .plan = j->plan, .result = out};

    *out = (struct time_action_result){0};
    if (!a->dry_run && bytes_str(a->reason).n == 0)
        return err_set(e, LEAT_EINVAL, "the operator action requires a reason, which is stored");
    int rc = parse_move(a->move, &c.within_ms, e);
    if (rc == 0)
        rc = hosted_job_ask(j, begin_on_worker, &c, e);
    while (rc == 0 && c.is_requested && !out->is_done) {
        (void)poll(NULL, 0, POLL_MS);
        rc = hosted_job_ask(j, poll_on_worker, out, e);
    }
    if (out->is_done)
        trace_job(TRACE_INFO, c.name, "%s has set the job's time back by %lld s: %s", a->who,
                  (long long)((out->survey.time - out->survey.deadlines.plan.clock) / 1000),
                  a->reason);
    return rc;
}

static void put_time(struct buf *out, const char *name, int64_t ms)
{
    if (ms >= DATETIME_MIN && ms <= DATETIME_MAX)
        json_put_time(out, name, ms);
    else
        json_put_null(out, name);
}

// Lists the operators and tables whose results the wrong time may have cut short.
static void put_reopened(const struct plan *p, bool lowers_watermarks, struct buf *out)
{
    json_put_open(out, "reopens", '[');
    for (struct effect x = {0}; p != NULL && lowers_watermarks && next_effect(p, &x);) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "operator", x.subject);
        json_put_int(out, "line", x.line);
        json_put_text(out, "effect", x.text);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

void time_action_json(struct hosted_job *j, const struct time_action_result *r, struct buf *out)
{
    const struct time_survey *s = &r->survey;
    const struct deadline_shift *d = &s->deadlines;

    json_put_open(out, NULL, '{');
    json_put_text(out, "job", hosted_job_name(j));
    json_put_int(out, "shard", j->shard);
    json_put_int(out, "shards",
                 j->plan != NULL && j->plan->shard.count > 1 ? j->plan->shard.count : 1);
    json_put_bool(out, "set_back", r->is_done);
    put_time(out, "clock", d->plan.clock);
    put_time(out, "time", s->time);
    json_put_int(out, "ahead_ms", s->time == INT64_MIN ? 0 : s->time - d->plan.clock);
    json_put_open(out, "deadlines", '{');
    put_time(out, "from", d->plan.from);
    json_put_int(out, "count", d->n_found);
    json_put_int(out, "moved", d->n_moved);
    json_put_int(out, "early", d->n_early);
    json_put_count(out, "first_after_ms", d->n_found > 0 ? d->first - d->plan.from : -1);
    json_put_count(out, "last_after_ms", d->n_found > 0 ? d->last - d->plan.from : -1);
    json_put_close(out, '}');
    put_reopened(j->plan, s->lowers_watermarks, out);
    buf_append_str(out, "}\n");
}

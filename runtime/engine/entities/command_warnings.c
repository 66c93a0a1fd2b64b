// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/entities/command_warnings.h"

#include "runtime/base/diagnostic.h"
#include "runtime/engine/input/input_ends.h"
#include "runtime/record/json_get.h"

void command_warnings_step(struct command_warnings *w, const struct input_part *commands,
                           bool is_recovering)
{
    if (!w->knows_backlog) {
        w->knows_backlog = true;
        w->backlog_start = commands->next;
        w->backlog_end = input_end(commands);
    }
    w->may_lack_results = w->may_lack_results || is_recovering;
}

void command_warnings_before(struct command_warnings *w, const struct job *j)
{
    w->n_parked = j->parking.count;
}

static bool may_be_unmarked_request(const struct input_part *p, struct arena *a)
{
    return p->class == 0 && p->record.n_headers == 0 &&
           json_get_bytes(&p->event.view.root, "user", a).n > 0 &&
           json_get_bytes(&p->event.view.root, "key", a).n > 0;
}

void command_warnings_after(struct command_warnings *w, const struct job *j,
                            const struct input_part *p)
{
    if (w->has_moved_time && !w->noted_time) {
        w->noted_time = true;
        warn_job(CODE("records-reordered"), j->plan->job,
                 "the command at offset %lld has advanced event time, and then produced no event. "
                 "Until the next event, a rebuild may lack the timers, windows and expiries that "
                 "were due. Later cases are not logged",
                 (long long)p->record.offset);
    }
    w->has_moved_time = false;
    if (!w->noted_sender && j->parking.count > w->n_parked &&
        may_be_unmarked_request(p, j->run.arena)) {
        w->noted_sender = true;
        warn_job(CODE("older-release-data"), j->plan->job,
                 "the parked command at offset %lld counts as produced, so a bulk retry runs it. "
                 "If leat 0.2.0 received it over HTTP, the client already got an error: skip it "
                 "and others like it with `leat dlq skip`",
                 (long long)p->record.offset);
    }
}

void command_warnings_accepted(struct command_warnings *w, const struct job *j,
                               const struct stored_result *r)
{
    w->has_moved_time = false;
    if (j->time_first && j->parking.tracer.past != NULL && !w->noted_retry) {
        w->noted_retry = true;
        warn_job(CODE("records-reordered"), j->plan->job,
                 "the retry of the command at offset %lld has applied its events before any timers "
                 "or windows that were due, and a rebuild applies them afterwards. Compare the "
                 "tables before the next switch. Later cases are not logged",
                 (long long)r->offset);
    }
    if (w->may_lack_results && r->user.n > 0 && r->offset >= w->backlog_start &&
        r->offset < w->backlog_end) {
        warn_job(CODE("database-recomputed"), j->plan->job,
                 "the command at offset %lld is accepted now, but if the job database was restored "
                 "or lost, its caller may have been told of a failure, a refusal, or a success "
                 "without events: check its row in _leat_results",
                 (long long)r->offset);
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// Retries, skips or edits many dead-letter records for `leat dlq`, with a progress bar and Ctrl-C
// handling, and prints the outcomes. The loop runs in the command's process, so it ends with the
// command and also works on the database of a stopped job.
#include <stdio.h>

#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/limits.h"
#include "runtime/base/plural.h"
#include "runtime/base/time_limit.h"
#include "runtime/jobs/dlq/decisions.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/record/json_put.h"

enum { SHOWN_EACH = 20, INTERRUPT_S = 30 };

static const char *const action_names[][2] = {[DLQ_RETRY] = {"retry", "retried"},
                                              [DLQ_SKIP] = {"skip", "skipped"},
                                              [DLQ_EDIT] = {"edit", "edited"},
                                              [DLQ_UNDO] = {"restore", "edited"}};

struct action {
    struct bulk bulk;
    struct dlq *dlq;
    enum dlq_action kind;
    struct parked_set_count count;
    struct progress bar;
    const atomic_bool *interrupted;
};

// --- output ---

static const char *count_text(const struct action *x)
{
    const struct parked_set_count *n = &x->count;

    return arena_printf(&x->dlq->arena, "%lld record%s of %lld key%s, with %lld blocked by %s",
                        COUNTED(n->records), COUNTED(n->keys), (long long)n->blocked,
                        n->records == 1 ? "it" : "them");
}

static void append_count(const struct action *x, struct buf *out)
{
    if (!args_has(x->dlq->args, "--json")) {
        buf_printf(out, "would %s %s\n", action_names[x->kind][0], count_text(x));
        return;
    }
    json_put_open(out, NULL, '{');
    parked_set_count_json(&x->count, out);
    buf_append_str(out, "}\n");
}

static void put_undone(const struct parked_set *l, bool is_action, const char *name,
                       struct buf *out)
{
    json_put_open(out, name, '[');
    for (size_t i = 0; i < l->n; i++)
        if (l->rows[i].undoes && l->rows[i].is_action == is_action &&
            l->rows[i].outcome != DLQ_LEFT)
            parked_id_put(out, NULL, l->rows[i].row.id);
    json_put_close(out, ']');
}

static void put_outcomes(const struct dlq *d, const char *name, struct buf *out)
{
    json_put_open(out, name, '[');
    for (size_t i = 0; i < d->all.n; i++)
        if (d->all.rows[i].outcome != DLQ_LEFT)
            bulk_outcome_json(&d->all.rows[i], out);
    for (size_t i = 0; i < d->n_gone; i++)
        bulk_outcome_json(&(struct parked_record){.row.id = d->gone[i], .outcome = DLQ_GONE}, out);
    json_put_close(out, ']');
}

static void print_outcome_table(const struct dlq *d)
{
    static const char *const columns[] = {"id", "outcome", "class", "message", NULL};
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;

    put_outcomes(d, NULL, &json);
    json_rows_print_text(d->args, buf_bytes(&json), columns);
}

static void append_json(const struct action *x, struct buf *out)
{
    const struct parked_set *l = &x->dlq->all;

    json_put_open(out, NULL, '{');
    json_put_open(out, action_names[x->kind][1], '[');
    for (size_t i = 0; i < l->n; i++)
        if (l->rows[i].outcome != DLQ_LEFT)
            parked_id_put(out, NULL, l->rows[i].row.id);
    for (size_t i = 0; i < x->dlq->n_gone; i++)
        parked_id_put(out, NULL, x->dlq->gone[i]);
    json_put_close(out, ']');
    if (x->kind == DLQ_UNDO) {
        put_undone(l, false, "parked", out);
        put_undone(l, true, "for_later_versions", out);
    }
    if (x->count.left_out > 0)
        json_put_int(out, "left_out", x->count.left_out);
    json_put_text(out, "by", x->dlq->client.by_server ? "server" : "file");
    if (x->dlq->client.by_server && (x->bulk.retry || x->kind == DLQ_SKIP))
        put_outcomes(x->dlq, "outcomes", out);
    buf_append_str(out, "}\n");
}

// Describes the undone actions on records that were not parked, and returns their number.
static long long append_undone(const struct action *x, struct buf *out)
{
    const struct parked_set *l = &x->dlq->all;
    long long parked = 0, unparked = 0;
    int64_t id = 0;

    for (const struct parked_record *r = l->rows; r < l->rows + l->n; r++) {
        if (!r->undoes || r->outcome == DLQ_LEFT || r->outcome == DLQ_GONE)
            continue;
        ++*(r->is_action ? &unparked : &parked);
        id = r->is_action ? id : r->row.id;
    }
    if (unparked > 0)
        buf_printf(out,
                   "undid the edit or skip of %lld record%s that %s not parked: the current "
                   "results stay as they are, and later versions of %s read the original%s\n",
                   COUNTED(unparked), unparked == 1 ? "is" : "are", l->job, plural(unparked));
    if (parked > 0)
        buf_printf(out, "%lld skipped %s parked again", parked,
                   plural_of(parked, "record is", "records are"));
    if (parked > 0 && x->bulk.retry)
        buf_append_str(out, x->dlq->client.by_server ? " and retried by the running job\n"
                                                     : " and will be retried when the job runs\n");
    else if (parked > 0)
        buf_printf(out, "; use leat dlq retry %s %s to retry\n", l->job,
                   parked == 1 ? parked_id_format(id).text : "--all");
    return parked + unparked;
}

// Tests whether an undo has reached a record that is neither skipped nor edited.
static bool has_nothing_to_undo(const struct action *x, const struct parked_record *r)
{
    return x->kind == DLQ_UNDO && r->outcome != DLQ_LEFT && !r->undoes &&
           bytes_is_null(r->row.edited);
}

static void append_edited(const struct action *x, struct buf *out)
{
    const struct parked_record *r = x->dlq->all.rows;
    long long n = x->bulk.counters.done - append_undone(x, out);
    bool undo = x->kind == DLQ_UNDO;

    for (size_t i = 0; i < x->dlq->all.n; i++) {
        if (!has_nothing_to_undo(x, &r[i]))
            continue;
        buf_printf(out, "record %s is neither skipped nor edited, so there was nothing to undo\n",
                   parked_id_format(r[i].row.id).text);
        n--;
    }
    if (n <= 0)
        return;
    while (r->outcome == DLQ_LEFT || (r->undoes && r->outcome != DLQ_GONE) ||
           has_nothing_to_undo(x, r))
        r++;
    if (n == 1)
        buf_printf(out, "record %s %s", parked_id_format(r->row.id).text,
                   undo ? "has its original value again" : "is edited");
    else
        buf_printf(out, "%lld records %s", n,
                   undo ? "have their original values again" : "are edited");
    if (x->bulk.retry)
        buf_append_str(out, x->dlq->client.by_server ? " and retried by the running job\n"
                                                     : " and will be retried when the job runs\n");
    else
        buf_printf(out, "; use leat dlq retry %s %s to retry\n", x->dlq->job,
                   n == 1 ? parked_id_format(r->row.id).text : "--all");
}

// Names a single skipped record, so that the user notices a wrong id.
static void append_skipped(const struct action *x, struct buf *out)
{
    const struct parked_set *l = &x->dlq->all;
    long long n = x->bulk.counters.done;

    buf_printf(out, "skipped %lld record%s", n, plural(n));
    for (size_t i = 0; i < l->n && n == 1; i++) {
        if (l->rows[i].outcome == DLQ_LEFT)
            continue;
        buf_append_str(out, " (");
        dlq_append_position_and_key(x->dlq, &l->rows[i].row, out);
        buf_append_byte(out, ')');
    }
    buf_printf(out, "; records blocked by %s continue%s\n", n == 1 ? "it" : "them",
               x->dlq->client.by_server ? "" : " when the job runs again");
}

static void append_headline(const struct action *x, struct buf *out)
{
    long long n = x->bulk.counters.done;
    bool by_server = x->dlq->client.by_server;

    if (n == 0 && x->kind == DLQ_UNDO && args_has(x->dlq->args, "--skipped"))
        buf_append_str(out, "no skip that can be undone is selected\n");
    else if (n == 0 && x->bulk.edit && x->count.left_out == 0)
        buf_append_str(out, "no value differs from the parked one\n");
    else if (n == 0)
        buf_printf(out, "%s: no parked record is selected\n", x->dlq->job);
    else if (x->bulk.edit)
        append_edited(x, out);
    else if (x->kind == DLQ_SKIP)
        append_skipped(x, out);
    else
        buf_printf(out, "%lld %s retried %s\n", n, n == 1 ? "record is" : "records are",
                   by_server ? "by the running job" : "when the job runs again");
}

static void append_each(const struct parked_set *l, struct buf *out)
{
    static const char *const words[DLQ_OUTCOMES] = {
        [DLQ_REPROCESSED] = "reprocessed",
        [DLQ_LATE] = "reprocessed, but too late",
        [DLQ_FAILED] = "failed again",
        [DLQ_WAITING] = "not retried yet: `leat status` shows what the job is doing",
        [DLQ_SKIPPED] = "already skipped",
        [DLQ_OVERTAKEN] = ("overtaken, not applied: it would overwrite what a later record has "
                           "written; skip it, or retry it with --overwrite"),
        [DLQ_GONE] = "already reprocessed"};

    for (size_t i = 0; i < l->n; i++) {
        const struct parked_record *r = &l->rows[i];

        if (words[r->outcome] == NULL)
            continue;
        buf_printf(out, " %s  %s", parked_id_format(r->row.id).text, words[r->outcome]);
        if (r->outcome == DLQ_LATE)
            buf_printf(out, ": `leat job %s --late` shows if it was dropped", l->job);
        if (r->outcome == DLQ_FAILED) {
            buf_printf(out, ", %s: ", err_name(r->row.class));
            escape_append(out, r->row.message, ESCAPE_LINE);
        }
        buf_append_byte(out, '\n');
    }
}

static void append_totals(const char *job, const int64_t n[DLQ_OUTCOMES], struct buf *out)
{
    static const char *const rare[DLQ_OUTCOMES] = {[DLQ_LATE] = "reprocessed, but too late",
                                                   [DLQ_WAITING] = "not retried yet",
                                                   [DLQ_SKIPPED] = "already skipped",
                                                   [DLQ_OVERTAKEN] = "overtaken and not applied",
                                                   [DLQ_GONE] = "already reprocessed"};

    buf_printf(out, " %lld reprocessed, %lld failed again", (long long)n[DLQ_REPROCESSED],
               (long long)n[DLQ_FAILED]);
    for (int i = 0; i < DLQ_OUTCOMES; i++)
        if (rare[i] != NULL && n[i] > 0)
            buf_printf(out, ", %lld %s", (long long)n[i], rare[i]);
    if (n[DLQ_FAILED] + n[DLQ_OVERTAKEN] > 0)
        buf_printf(out, ": leat dlq list %s shows them", job);
    buf_append_byte(out, '\n');
}

// Formats the outcomes as text. The last line is printed only on a terminal, not for scripts.
static void append_text(const struct action *x, struct buf *out)
{
    const struct bulk_counters *t = &x->bulk.counters;

    append_headline(x, out);
    if (!x->dlq->client.by_server)
        return;
    if (x->bulk.retry && t->done > SHOWN_EACH)
        append_totals(x->dlq->job, t->outcomes, out);
    else if (x->bulk.retry)
        append_each(&x->dlq->all, out);
    for (size_t i = 0; i < x->dlq->n_gone; i++)
        buf_printf(out, " %s  already reprocessed\n", parked_id_format(x->dlq->gone[i]).text);
    if (t->may_be_late > 0)
        buf_printf(out,
                   " %lld of the reprocessed records may have been too late: "
                   "the job lists only its newest late records, and `leat status` counts all\n",
                   (long long)t->may_be_late);
    if (t->blocked_ran + t->blocked_failed > 0 && terminal_width(stdout) > 0)
        buf_printf(out, " of the records blocked by %s, %lld ran and %lld failed\n",
                   t->done == 1 ? "it" : "them", (long long)t->blocked_ran,
                   (long long)t->blocked_failed);
}

// --- execution ---

// Submits the decisions in batches, each of which is for one shard.
static int decide(struct bulk *s, const struct decision *all, size_t n, struct err *e)
{
    struct dlq *d = container_of(s, struct action, bulk)->dlq;
    SCOPED(arena_deinit) struct arena arena = {0};
    struct decision *own = arena_alloc(&arena, (n + 1) * sizeof *own);

    for (size_t at = 0; at < n;) {
        int shard = parked_id_shard(all[at].id);
        struct job_decisions batch = {d->all.path, d->client.shards.first, .list = &own[at]};

        if (shard != PARKED_NO_SHARD)
            batch = (struct job_decisions){d->all.shard_paths[shard], shard, .list = &own[at]};
        for (; at < n && batch.n < DECISIONS_MAX && parked_id_shard(all[at].id) == shard; at++) {
            own[at] = all[at];
            own[at].id = parked_id_number(all[at].id);
            batch.n++;
        }
        TRY(job_client_decide(&d->client, &batch, e));
    }
    return !d->client.by_server;
}

static int check(struct bulk *s, struct err *e)
{
    return job_client_ping(&container_of(s, struct action, bulk)->dlq->client, e);
}

static bool should_continue(struct bulk *s)
{
    struct action *x = container_of(s, struct action, bulk);

    if (x->count.records > SHOWN_EACH || s->pace.rate > 0)
        progress_step(&x->bar, s->counters.done, s->counters.done);
    return !atomic_load(x->interrupted);
}

// Sets the records-per-second limit from --rate. The option requires a running server.
static int set_rate(struct action *x, struct err *e)
{
    struct bulk_pace *p = &x->bulk.pace;
    int rc = args_int(x->dlq->args, "--rate", 1, BULK_PACE_RATE_MAX, &p->rate, e);

    if (rc != 0 || p->rate == 0)
        return rc;
    if (dlq_by_id(x->dlq))
        return err_set(
            e, LEAT_EUSAGE,
            "--rate needs a filter or --all; records given by id are processed together");
    p->strict = x->dlq->client.by_server = true;
    p->timeout_ms = BULK_TIMEOUT_MS;
    x->bulk.check = check;
    rc = check(&x->bulk, e);
    return err_wrap(e, rc, "--rate needs a running server");
}

static int perform(struct action *x, struct buf *out, struct err *e)
{
    struct dlq *d = x->dlq;
    int rc = set_rate(x, e);

    if (rc == 0 && x->kind == DLQ_SKIP && !dlq_by_id(d) && x->count.records > 1 &&
        output_is_interactive())
        rc = output_confirm(d->args, e, "skips %s", count_text(x));
    if (rc != 0)
        return rc;
    x->interrupted = interrupt_catch(INTERRUPT_S);
    progress_start(&x->bar, progress_bar(), d->args->positional[0], x->count.records);
    rc = bulk_run(&x->bulk, e);
    progress_end(&x->bar);
    x->dlq->has_failed_again =
        x->bulk.counters.outcomes[DLQ_FAILED] + x->bulk.counters.outcomes[DLQ_OVERTAKEN] > 0;
    if (rc != 0 && x->bulk.counters.done == 0)
        return job_client_confirm_parked(&d->client, rc, e);
    if (job_client_confirm_parked(&d->client, 0, e) != 0)
        return err_wrap(e, e->code, "the outcomes are not known, and the command can be repeated");
    if (args_has(d->args, "--json"))
        append_json(x, out);
    else if (dlq_prints_api_table(d))
        print_outcome_table(d);
    else
        append_text(x, out);
    if (rc != 0)
        (void)err_wrap(e, rc, "%lld of %lld %s; run the same command to continue",
                       (long long)(x->count.records - x->bulk.counters.done),
                       (long long)x->count.records,
                       plural_of(x->count.records, "record remains", "records remain"));
    return rc;
}

// Fails if a selected record was already skipped, which is possible when selecting by id.
static int check_none_skipped(const struct parked_set *l, struct err *e)
{
    for (size_t i = 0; i < l->n; i++) {
        const struct parked_row *row = &l->rows[i].row;

        if (l->rows[i].chosen && row->state == PARKED_SKIPPED && !l->rows[i].undoes)
            return err_set(e, LEAT_ENOTFOUND, "record %s cannot be retried: skipped, %.*s",
                           parked_id_format(row->id).text, BYTES_FMT(row->reason));
    }
    return 0;
}

static bool has_skipped_delivery(const struct action *x, bool is_mirrored)
{
    const struct parked_set *l = &x->dlq->all;

    for (size_t i = 0; i < l->n && x->kind == DLQ_SKIP; i++)
        if (l->rows[i].chosen && l->rows[i].row.class == LEAT_ESINK &&
            parked_row_may_be_mirrored(&l->rows[i].row) == is_mirrored)
            return !args_has(x->dlq->args, "--dry-run");
    return false;
}

int dlq_apply(struct dlq *d, enum dlq_action action, struct err *e)
{
    bool edit = action == DLQ_EDIT || action == DLQ_UNDO;
    struct action x = {.dlq = d, .kind = action};
    struct buf out = BUF_EMPTY;
    bool is_text = !args_has(d->args, "--json") && !dlq_prints_api_table(d);
    int rc = d->follows_api ? 0 : check_none_skipped(&d->all, e);

    if (!d->follows_api)
        args_ignore(d->args, "--format");
    x.bulk = (struct bulk){
        .parked = &d->all,
        .edit = edit,
        .retry = edit ? args_has(d->args, "--retry") : action == DLQ_RETRY,
        .overwrite = args_has(d->args, "--overwrite"),
        .render = render_scope_of(args_has(d->args, "--render"), args_has(d->args, "--behind")),
        .reason = action == DLQ_SKIP ? args_get(d->args, "--reason", "") : NULL,
        .pace = {.timeout_ms = time_limit_or("LEAT_RETRY_WAIT_MS", MIN_POSITION_WAIT_MS)},
        .submit = decide,
        .should_continue = should_continue};
    if (x.bulk.retry && !dlq_by_id(d))
        parked_set_leave_out_requests(&d->all);
    x.count = parked_set_count(&d->all);
    if (rc == 0 && x.bulk.overwrite && !x.bulk.retry)
        rc = err_set(e, LEAT_EUSAGE, "--overwrite needs retry or --retry");
    if (rc == 0 && x.bulk.render != RENDER_NONE && (!x.bulk.retry || x.bulk.overwrite))
        rc = err_set(e, LEAT_EUSAGE, "--render and --behind need a retry without --overwrite");
    if (rc == 0 && args_has(d->args, "--dry-run"))
        append_count(&x, &out);
    else if (rc == 0)
        rc = perform(&x, &out, e);
    if (rc == 0 && x.count.left_out > 0 && is_text)
        buf_printf(&out,
                   "left out %lld failed request%s, which callers may have sent again; "
                   "`leat dlq retry %s ID` runs one\n",
                   COUNTED(x.count.left_out), d->job);
    if (rc == 0 && has_skipped_delivery(&x, false) && is_text)
        buf_append_str(&out, STALE_RECEIVER "\n");
    if (rc == 0 && has_skipped_delivery(&x, true) && is_text)
        buf_append_str(&out, "a receiver that keeps rows is stale until you correct or delete the "
                             "skipped rows in the job\n");
    terminal_write(stdout, bytes_str(buf_cstr(&out)));
    buf_deinit(&out);
    return rc;
}

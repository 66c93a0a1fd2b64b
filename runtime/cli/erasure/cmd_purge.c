// SPDX-License-Identifier: Apache-2.0
//
// leat purge: previews a purge of each shard, asks, starts it, and merges the reports.
//
// A request has a random key. The command polls each shard, and sends the request whenever the
// shard shows neither that key nor a running purge. That also covers a restart and a failover.
#include <poll.h>

#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/os_user_name.h"
#include "runtime/base/plural.h"
#include "runtime/base/random.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/output.h"
#include "runtime/jobs/erasure/purge_state.h"
#include "runtime/jobs/replay/replay_scratch.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_put.h"
#include "runtime/cli/erasure/erasure_commands.h"

#define RETRY_ADVICE                                                                               \
    "It tries again by itself. If the error stays, see `leat docs purge-stalled`.\n"

enum { POLL_MS_MIN = 10, POLL_MS_MAX = 250, SILENCE_MS = 30000, ITEMS_SHOWN = 10 };

enum phase { PHASE_STATUS, PHASE_PREVIEW, PHASE_PURGE };

struct shard {
    struct purge_state state;
    int64_t through, commands_end; // those of the preview
    bool is_settled;               // the phase needs no more of it
};

struct purge_command {
    const struct args *args;
    const char *job;
    enum phase phase;
    char key[PURGE_KEY_SIZE];
    struct shard *shards;
    int n_shards;
    int64_t n_pending; // the erasures that are pending now
    bool has_preview, has_responded, may_retry;
    struct purge_report report; // the sum of the settled shards
    struct progress bar;
    char last_waiting[ERR_TEXT_MAX];
};

// --- requests ---

static int send_request(struct purge_command *c, struct api_client *q, int shard, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "key", c->key);
    json_put_bool(&body, "dry_run", c->phase == PHASE_PREVIEW);
    json_put_text(&body, "reason", args_get(c->args, "--reason", ""));
    json_put_text(&body, "who", user_name(&q->arena));
    if (c->has_preview) {
        json_put_int(&body, "through", c->shards[shard].through);
        json_put_int(&body, "commands_end", c->shards[shard].commands_end);
    }
    json_put_close(&body, '}');
    struct api_call call = {&route_job_purge_start, c->args->positional[0],
                            arena_printf(&q->arena, "shard=%d", shard), buf_bytes(&body)};
    int rc = api_client_call(q, call, e);
    if (rc == LEAT_EEXISTS && value_decode(FORMAT_JSON, q->json, &q->arena, &q->root, NULL) == 0 &&
        strcmp(api_client_text(q, &q->root, "code"), "purge-running") == 0)
        return 0;
    return rc;
}

// Prints a line of progress, unless it is the same as the last one.
static void print_waiting(struct purge_command *c, const char *text, const char *advice)
{
    if (text[0] == 0 || strcmp(text, c->last_waiting) == 0)
        return;
    snprintf(c->last_waiting, sizeof c->last_waiting, "%s", text);
    progress_erase(&c->bar);
    terminal_printf(stderr, "leat purge: waiting: %s\n", text);
    fputs(advice, stderr);
}

static int poll_shard(struct purge_command *c, struct api_client *q, int shard, struct err *e)
{
    struct purge_state *s = &c->shards[shard].state;
    const char *which = args_has(c->args, "--last-done") ? "&last_done=true" : "";
    const char *query = arena_printf(&q->arena, "shard=%d&key=%s%s", shard, c->key, which);

    TRY(api_client_call(
        q, (struct api_call){&route_job_purge, c->args->positional[0], .query = query}, e));
    TRY(purge_state_decode(s, q->json, false, e));
    int64_t n_shards = json_get_int(&q->root, "shards", 0, &q->arena);
    if (n_shards < 1 || n_shards > SHARDS_MAX)
        return err_set(e, LEAT_EPROTO, "the server reports %lld shards", (long long)n_shards);
    c->n_shards = (int)n_shards;
    c->n_pending = json_get_int(&q->root, "pending_erasures", 0, &q->arena);
    c->has_responded = true;

    bool is_open = purge_stage_is_open(s->stage);
    if (c->phase != PHASE_STATUS && strcmp(s->key, c->key) != 0) {
        if (is_open && s->error[0] == 0 && s->waiting[0] == 0)
            snprintf(s->waiting, sizeof s->waiting, "an earlier purge is still running");
        return is_open ? 0 : send_request(c, q, shard, e);
    }
    c->shards[shard].is_settled =
        !is_open || (c->phase == PHASE_STATUS && !args_has(c->args, "--follow")) ||
        (c->phase == PHASE_PURGE && args_has(c->args, "--no-wait") && s->id != 0);
    if (c->shards[shard].is_settled)
        purge_report_read(&c->report, &q->root, false, &q->arena);
    return 0;
}

// Polls the unsettled shards, and points *first to the first that remains. It finds the server
// again, since a restart changes the token and perhaps the port.
static int poll_shards(struct purge_command *c, const struct purge_state **first, struct err *e)
{
    SCOPED(api_client_close) struct api_client q = {0};
    int status = 0, rc = api_client_open(&q, c->args, e);

    q.status = &status;
    *first = NULL;
    for (int i = 0; i < c->n_shards && rc == 0; i++) {
        if (!c->shards[i].is_settled)
            rc = poll_shard(c, &q, i, e);
        if (!c->shards[i].is_settled && *first == NULL)
            *first = &c->shards[i].state;
    }
    c->may_retry = status > 501 || (c->has_responded && status < 400);
    return rc;
}

static int run_phase(struct purge_command *c, enum phase phase, struct err *e)
{
    const atomic_bool *interrupted = interrupt_catch(5);
    int64_t responded_ms = clock_mono_ms(clock_system());
    const struct purge_state *s;
    int rc;

    c->phase = phase;
    if (phase == PHASE_PURGE)
        replay_scratch_sweep();
    for (int i = 0; i < c->n_shards; i++)
        c->shards[i].is_settled = false;
    snprintf(c->key, sizeof c->key, "%016llx", (unsigned long long)random_entropy_u64());
    purge_report_deinit(&c->report);
    progress_start(&c->bar, progress_bar(), "check", 0);
    for (int pause_ms = POLL_MS_MIN; (rc = poll_shards(c, &s, e)) != 0 || s != NULL;) {
        if (*interrupted) {
            rc = err_set(e, LEAT_ECANCELED, "interrupted");
            break;
        }
        if (rc == 0)
            responded_ms = clock_mono_ms(clock_system());
        else if (!c->may_retry || clock_mono_ms(clock_system()) - responded_ms > SILENCE_MS)
            break;
        if (pause_ms < POLL_MS_MAX) // a short wait is not worth a line
            pause_ms += POLL_MS_MIN;
        else if (rc == 0 && purge_stage_is_open(s->stage) && s->error[0] != 0)
            print_waiting(c, s->error, RETRY_ADVICE);
        else
            print_waiting(c, rc != 0 ? e->text : s->waiting, "");
        if (rc == 0 && purge_stage_is_open(s->stage)) {
            c->bar.what = purge_stage_name(s->stage);
            c->bar.total = s->total;
            progress_step(&c->bar, s->done, -1);
        }
        (void)poll(NULL, 0, pause_ms);
    }
    progress_erase(&c->bar);
    interrupt_release();
    return rc;
}

// --- the report ---

// Returns the state of the shard that is furthest from done. A job with shards has no erasures.
static struct purge_state summarize(const struct purge_command *c)
{
    struct purge_state all = c->shards[0].state;

    for (int i = 1; i < c->n_shards; i++) {
        struct purge_state s = c->shards[i].state;

        s.has_repeated = all.has_repeated = all.has_repeated || s.has_repeated;
        if (all.stage != PURGE_FAILED && (s.stage == PURGE_FAILED || s.stage < all.stage ||
                                          (s.stage == all.stage && s.started < all.started)))
            all = s;
    }
    return all;
}

static const char *state_name(enum purge_stage stage)
{
    return purge_stage_is_open(stage) ? "running" : purge_stage_name(stage);
}

static void put_json(const struct purge_command *c, const struct purge_state *all, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", c->job);
    json_put_text(out, "state", state_name(all->stage));
    json_put_bool(out, "clean", all->stage == PURGE_DONE && purge_report_is_clean(&c->report));
    json_put_int(out, "erasures", all->n_erasures);
    json_put_int(out, "pending_erasures", c->n_pending);
    purge_report_write(&c->report, out);
    json_put_open(out, "purges", '[');
    for (int i = 0; i < c->n_shards; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "state", state_name(c->shards[i].state.stage));
        purge_state_write(&c->shards[i].state, out);
        json_put_close(out, '}');
    }
    buf_append_str(out, "]}\n");
}

static void put_line(const struct purge_line *l, FILE *f, struct buf *out)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;
    size_t at = 0;

    buf_printf(&text, "%s%s%s", l->kind, l->name[0] != 0 ? " " : "", l->name);
    if (l->count >= 0)
        buf_printf(&text, ": %lld", (long long)l->count);
    for (int i = 0; at < l->items.n && i < ITEMS_SHOWN; i++) {
        buf_printf(&text, "%s%s", i == 0 ? " [" : ", ", (char *)l->items.p + at);
        at += strlen((char *)l->items.p + at) + 1;
    }
    if (at > 0)
        buf_append_str(&text, at < l->items.n ? "; --json has more]" : "]");
    if (l->advice != NULL)
        buf_printf(&text, "%s %s", l->count >= 0 ? "." : ":", l->advice);
    (void)wrap_append(out, f, 2, "%s", buf_cstr(&text));
}

static void put_parts(const struct purge_report *r, bool is_preview, FILE *f, struct buf *out)
{
    static const char *const headings[][3] = {{"Removed", "Kept", "Not reached"},
                                              {"Will remove", "Will keep", "Will not reach"}};

    for (size_t outcome = 0; outcome < ARRAY_LEN(headings[0]); outcome++) {
        buf_printf(out, "%s:\n", headings[is_preview][outcome]);
        size_t start = out->n;

        for (size_t i = 0; i < r->n; i++)
            if (purge_line_part(&r->lines[i]) == outcome)
                put_line(&r->lines[i], f, out);
        if (out->n == start)
            buf_append_str(out, "  nothing found\n");
    }
}

static void put_text(const struct purge_command *c, const struct purge_state *s, FILE *f,
                     struct buf *out)
{
    char started[DATETIME_TEXT_SIZE];

    if (s->stage == PURGE_NONE && args_has(c->args, "--last-done"))
        (void)wrap_append(out, f, 0, "%s: no complete report is stored; see --status", c->job);
    else if (s->stage == PURGE_NONE)
        (void)wrap_append(out, f, 0, "%s: no purge has run in %s", c->job,
                          c->n_shards > 1 ? "at least one shard of this version" : "this version");
    else if (purge_stage_is_open(s->stage))
        (void)wrap_append(out, f, 0, "%s: the purge is running, at the stage %s%s%s", c->job,
                          purge_stage_name(s->stage), s->error[0] || s->waiting[0] ? ": " : "",
                          s->error[0] != 0 ? s->error : s->waiting);
    else if (s->stage != PURGE_FAILED)
        (void)wrap_append(out, f, 0, "%s: %s %lld erasure%s and the remains of deleted rows%s",
                          c->job, s->is_preview ? "a purge would cover" : "purged",
                          COUNTED(s->n_erasures),
                          purge_report_is_clean(&c->report) ? "" : ", but some data may remain");
    if (c->phase == PHASE_STATUS && s->stage != PURGE_NONE) {
        datetime_format(s->started, started);
        (void)wrap_append(out, f, 0, "Started at %s by %s%s%s", started, s->by,
                          s->reason[0] != 0 ? ": " : "", s->reason);
    }
    if (purge_stage_is_open(s->stage) && s->error[0] != 0)
        buf_append_str(out, RETRY_ADVICE);
    if (s->stage == PURGE_DONE || s->stage == PURGE_PREVIEWED)
        put_parts(&c->report, s->is_preview, f, out);
    if ((s->stage == PURGE_DONE || s->stage == PURGE_NONE) && c->n_pending > 0)
        buf_printf(out, "Pending for the next purge: %lld erasure%s.\n", COUNTED(c->n_pending));
    if (s->stage == PURGE_DONE && s->has_repeated)
        buf_append_str(out,
                       "The purge was interrupted, so it may have removed more than it lists.\n");
}

static void print(const struct purge_command *c, bool as_json, FILE *f)
{
    struct purge_state all = summarize(c);
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    if (as_json)
        put_json(c, &all, &out);
    else
        put_text(c, &all, f, &out);
    terminal_write(f, buf_bytes(&out));
}

// --- the command ---

static int confirm_and_purge(struct purge_command *c, struct err *e)
{
    if (!args_has(c->args, "--yes"))
        print(c, false, args_has(c->args, "--json") ? stderr : stdout);
    (void)fflush(stdout);
    int rc = output_confirm(c->args, e, "purges job %s, which cannot be undone", c->job);

    for (struct shard *s = c->shards; s < c->shards + c->n_shards; s++) {
        s->through = s->state.through;
        s->commands_end = s->state.commands_end;
    }
    c->has_preview = true;
    return rc != 0 ? rc : run_phase(c, PHASE_PURGE, e);
}

// A purge begins with its own check. So with --yes a preview is needed only to refuse before any
// shard begins, or before --no-wait returns.
static int preview_and_purge(struct purge_command *c, struct err *e)
{
    bool is_dry = args_has(c->args, "--dry-run");

    if (args_has(c->args, "--yes") && !is_dry && !args_has(c->args, "--no-wait") &&
        c->n_shards == 1)
        return run_phase(c, PHASE_PURGE, e);
    int rc = run_phase(c, PHASE_PREVIEW, e);
    return rc != 0 || is_dry || summarize(c).stage == PURGE_FAILED ? rc : confirm_and_purge(c, e);
}

static int finish(const struct purge_command *c, int rc, struct err *e)
{
    struct purge_state all = summarize(c);

    if (rc == 0)
        print(c, args_has(c->args, "--json"), stdout);
    if (rc == 0 && all.stage != PURGE_FAILED)
        return all.stage == PURGE_DONE && !purge_report_is_clean(&c->report) ? EXIT_DECIDE
                                                                             : EXIT_OK;
    if (rc == 0)
        (void)err_set(e, LEAT_EINVAL, "%s", all.error);
    int code = command_failed(c->args, e);
    if (rc == 0)
        fputs(c->n_shards > 1 && !all.is_preview ? "At least one shard was not purged.\n"
                                                 : "Nothing was changed.\n",
              stderr);
    else if (rc == LEAT_ECONNECT && !c->has_responded)
        fputs("A purge runs in the server: start it with this job first.\n", stderr);
    else if ((c->phase == PHASE_PURGE &&
              (c->may_retry || rc == LEAT_ECANCELED || c->n_shards > 1)) ||
             (purge_stage_is_open(all.stage) && !all.is_preview))
        terminal_printf(
            stderr, "A purge that has begun continues by itself: leat purge %s --status --follow\n",
            c->job);
    return code;
}

static int purge_run(struct args *a)
{
    struct purge_command c = {.args = a, .job = a->positional[0], .n_shards = 1};
    bool shows = args_has(a, "--status") || args_has(a, "--follow") || args_has(a, "--last-done");
    struct err e = {0};

    if (shows + args_has(a, "--dry-run") + args_has(a, "--no-wait") > 1 ||
        (shows && args_has(a, "--yes")))
        return usage_error(a, "choose one: a purge (--yes, --no-wait), --dry-run, or --status");
    if (args_has(a, "--export"))
        return shows || args_has(a, "--dry-run") || args_has(a, "--no-wait") || args_has(a, "--yes")
                   ? usage_error(a, "--export purges nothing: run it as a command of its own")
                   : erasure_command_export(a);
    c.shards = heap_zalloc(SHARDS_MAX * sizeof *c.shards);
    int rc = run_phase(&c, PHASE_STATUS, &e);
    if (rc == 0 && !shows)
        rc = preview_and_purge(&c, &e);
    int code = finish(&c, rc, &e);
    for (int i = 0; i < SHARDS_MAX; i++)
        purge_report_deinit(&c.shards[i].state.report);
    purge_report_deinit(&c.report);
    heap_free(c.shards);
    return code;
}

const struct command command_purge = {
    .name = "purge",
    .arguments = "JOB",
    .summary = "remove erased and deleted data from a job's topics and files",
    .details = "Completes the job's pending erasures, and removes the remains of its deleted rows, "
               "on every node. It also removes all decided commands, and the versions that were "
               "kept for a rollback. This cannot be undone, so it shows a preview and asks first. "
               "Once it has begun, a purge continues in the server, also after a restart. Its "
               "report lists what was removed, what the job has kept, and what was not reached.\n"
               "--yes is required without a terminal. Erasures after the preview wait for the "
               "next purge. If another purge is running, the command waits for it and then "
               "starts its own. A purge is refused during a rollback, and a rebuild starts again "
               "after it. A PostgreSQL source disconnects while its stored rows are rewritten. "
               "With --kafka and --replicate, transaction.timeout.ms must allow one second for "
               "each 10 MB.",
    .examples = "  leat purge customers --dry-run\n"
                "  leat purge customers --yes --reason \"request 4711\"\n"
                "  leat purge customers --status",
    .exits =
        COMMAND_EXITS ", 4 the purge is done, but the job has kept data or a copy was not reached",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--dry-run", 0, NULL, "only show the preview"},
                {"--reason", 'r', "TEXT", "the reason, which is stored; do not name a person"},
                {"--no-wait", 0, NULL, "return once the purge has begun"},
                {"--status", 0, NULL, "show the running or last purge"},
                {"--follow", 0, NULL, "with --status: wait for the end of the purge"},
                {"--last-done", 0, NULL, "show the last complete purge, even after a failed check"},
                {"--export", 0, NULL, "print the erasures for a restore; works without a server"},
                YES_OPTION,
                SERVER_OPTIONS},
    .run = purge_run,
};

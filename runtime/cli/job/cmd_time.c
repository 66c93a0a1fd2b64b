// SPDX-License-Identifier: Apache-2.0
//
// leat time: shows whether a job's time has run ahead of the clock, and sets it back.
#include "runtime/base/datetime.h"
#include "runtime/base/plural.h"
#include "runtime/cli/output.h"
#include "runtime/cli/route_verb.h"
#include "runtime/record/json_put.h"

struct time_command {
    struct api_client client;
    const struct args *args;
    const char *job;
    int n_shards;
    bool is_ahead, has_deadlines, has_early, reopens; // whether that holds for any shard
};

static long long number(struct api_client *q, const struct value *of, const char *name)
{
    return json_get_int(of, name, 0, &q->arena);
}

static const char *duration(struct api_client *q, int64_t ms)
{
    char text[32];

    duration_format(ms, text);
    return arena_strdup(&q->arena, text);
}

static int request(struct time_command *c, int shard, bool dry_run, struct err *e)
{
    struct api_client *q = &c->client;
    struct api_call call = {&route_job_time, c->job,
                            .query = arena_printf(&q->arena, "shard=%d", shard)};
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    route_verb_open_body(c->args, call.route, &body);
    json_put_bool(&body, "dry_run", dry_run);
    json_put_close(&body, '}');
    call.body = buf_bytes(&body);
    TRY(api_client_call(q, call, e));
    c->n_shards = (int)number(q, &q->root, "shards");
    return 0;
}

static const char *subject(struct time_command *c, int shard)
{
    return c->n_shards > 1 ? arena_printf(&c->client.arena, "%s shard %d", c->job, shard) : c->job;
}

static void print_preview(struct time_command *c, int shard)
{
    struct api_client *q = &c->client;
    struct value deadlines = json_get(&q->root, "deadlines", &q->arena);
    struct value_array reopens = api_client_array(q, &q->root, "reopens");
    long long ahead_ms = number(q, &q->root, "ahead_ms"), count = number(q, &deadlines, "count");

    if (ahead_ms == 0) {
        terminal_printf(stdout, "%s: its time is not ahead of the clock\n", subject(c, shard));
        return;
    }
    terminal_printf(stdout, "%s: its time is %s, %s ahead of the server's clock, %s\n",
                    subject(c, shard), api_client_text(q, &q->root, "time"),
                    duration(q, ahead_ms / 1000 * 1000), api_client_text(q, &q->root, "clock"));
    puts("  After a set-back, new events get the clock's time. Stored ones keep theirs.");
    if (count > 0)
        terminal_printf(
            stdout, "  %lld deadline%s, from %s to %s after %s: %s\n", COUNTED(count),
            duration(q, number(q, &deadlines, "first_after_ms")),
            duration(q, number(q, &deadlines, "last_after_ms")),
            api_client_text(q, &deadlines, "from"),
            args_has(c->args, "--move")
                ? arena_printf(&q->arena, "%lld would move back", number(q, &deadlines, "moved"))
                : "--move says which of them move back");
    if (number(q, &deadlines, "early") > 0)
        terminal_printf(
            stdout,
            "  before that time, so they would fire at once even if they are correct: %lld\n",
            number(q, &deadlines, "early"));
    for (const struct value *r = reopens.items; r < reopens.items + reopens.n; r++)
        terminal_printf(stdout, "  line %lld, %s: %s\n", number(q, r, "line"),
                        api_client_text(q, r, "operator"), api_client_text(q, r, "effect"));
}

// Asks each shard what a set-back would change.
static int preview(struct time_command *c, bool sets_back, struct err *e)
{
    struct api_client *q = &c->client;

    for (int shard = 0; shard < c->n_shards; shard++) {
        TRY(request(c, shard, true, e));
        struct value deadlines = json_get(&q->root, "deadlines", &q->arena);
        c->is_ahead = c->is_ahead || number(q, &q->root, "ahead_ms") > 0;
        c->has_deadlines = c->has_deadlines || number(q, &deadlines, "count") > 0;
        c->has_early = c->has_early || number(q, &deadlines, "early") > 0;
        c->reopens = c->reopens || api_client_array(q, &q->root, "reopens").n > 0;
        if (!args_has(c->args, "--json"))
            print_preview(c, shard);
        else if (!sets_back)
            (void)fwrite(q->json.p, 1, q->json.n, stdout);
    }
    return 0;
}

static int set_back(struct time_command *c, struct err *e)
{
    struct api_client *q = &c->client;
    int rc = 0;

    if (c->has_deadlines && !args_has(c->args, "--move"))
        return err_set(e, LEAT_EUSAGE,
                       "nothing was changed: choose the deadlines that move back, with --move all, "
                       "none or a duration (see `leat docs time-ahead`)");
    if (c->reopens && !args_has(c->args, "--accept"))
        return err_set(e, LEAT_EUSAGE,
                       "nothing was changed: results can lack records afterwards, as `leat time "
                       "%s` lists. Pass --accept to continue (see `leat docs time-ahead`)",
                       c->job);
    if (c->has_early && !args_has(c->args, "--accept"))
        return err_set(e, LEAT_EINVAL,
                       "nothing was changed: deadlines would fire at once, although they may be "
                       "correct. Pass --accept, or a shorter --move (see `leat docs time-ahead`)");
    if (c->is_ahead && output_is_interactive())
        rc = output_confirm(c->args, e, "sets back the time of job %s", c->job);
    for (int shard = 0; shard < c->n_shards && rc == 0; shard++) {
        rc = request(c, shard, false, e);
        struct value deadlines = json_get(&q->root, "deadlines", &q->arena);

        if (rc == 0 && args_has(c->args, "--json"))
            (void)fwrite(q->json.p, 1, q->json.n, stdout);
        else if (rc == 0 && number(q, &q->root, "ahead_ms") > 0)
            terminal_printf(stdout, "%s: set back to %s; %lld deadline%s moved\n",
                            subject(c, shard), api_client_text(q, &q->root, "clock"),
                            COUNTED(number(q, &deadlines, "moved")));
    }
    return rc;
}

// A job may be named set-back, so the verb needs no operand.
static const struct verb verbs[] = {
    {"set-back", .operands_max = 1, .options = "--accept --reason --yes"},
    {0},
};

static int time_run(struct args *a)
{
    bool sets_back = a->n_positional == 2;
    struct time_command c = {.args = a, .job = a->positional[a->n_positional - 1], .n_shards = 1};
    struct err e = {0};

    if (!sets_back)
        a->acts_as = &verbs[1];
    if (sets_back && a->verb == NULL)
        return unknown_verb(a, "set-back: expected JOB or set-back JOB");
    if (sets_back && args_get(a, "--reason", "")[0] == 0)
        return usage_error(a, "set-back needs --reason TEXT, which is stored in the job database");
    int rc = api_client_open(&c.client, a, &e);
    if (rc == 0)
        rc = preview(&c, sets_back, &e);
    if (rc == 0 && sets_back)
        rc = set_back(&c, &e);
    else if (rc == 0 && c.is_ahead && !args_has(a, "--json"))
        terminal_printf(stdout,
                        "If the server's clock is right: leat time set-back %s%s%s --reason TEXT\n",
                        c.job, c.has_deadlines ? " --move all|none|DURATION" : "",
                        c.reopens || c.has_early ? " --accept" : "");
    api_client_close(&c.client);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_time = {
    .name = "time",
    .arguments = "JOB | set-back JOB",
    .summary = "show whether a job's time has run ahead; set it back",
    .details = "A job's time only advances. After a clock was fast, later events therefore get a "
               "future time, and deadlines and windows wait. `leat time JOB` shows what a set-back "
               "would change. `set-back` returns the job to the server's clock, and rebuilds and "
               "replays repeat it at the same place. Deadlines that were computed from the future "
               "time should move back with it, and those for real dates should not: --move 1h "
               "moves those that are due within an hour of that time. The job must be running. The "
               "command covers all shards, and can be repeated.",
    .examples = "  leat time carts\n"
                "  leat time set-back carts --move 1h --reason \"the clock was 8 days fast\"",
    .min_positional = 1,
    .max_positional = 2,
    .options = {{"--move", 0, "WHICH", "the deadlines to move back: all, none or a duration"},
                {"--accept", 0, NULL,
                 "set-back: accept that windows and joins can lack records, and that deadlines "
                 "fire at once"},
                {"--reason", 'r', "TEXT", "set-back: the reason, which is stored"},
                YES_OPTION,
                SERVER_OPTIONS},
    .verbs = verbs,
    .lenient = "--accept --reason --yes",
    .run = time_run,
};

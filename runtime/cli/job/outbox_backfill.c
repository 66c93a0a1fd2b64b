// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/outbox_backfill.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/os_user_name.h"
#include "runtime/base/plural.h"
#include "runtime/cli/job/outbox_state.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

enum { POLL_MS = 100, POLLS_PER_LINE = 20, UNKNOWN_POLLS_MAX = 300 };

struct backfill_command {
    const struct args *args;
    struct job_client *client;
    const char *sink;
    bool cancels, is_json;
    int64_t rows; // the sum of the previews
};

static void print_preview(const struct backfill_command *c, const char *job, struct api_client *q)
{
    struct value_array tables = api_client_array(q, &q->root, "tables");
    const char *warning = json_get_text(&q->root, "warning", NULL, &q->arena);

    for (const struct value *t = tables.items; t < tables.items + tables.n; t++) {
        struct value_array path = api_client_array(q, t, "through");
        int64_t rows = json_get_int(t, "rows", 0, &q->arena);

        terminal_printf(stdout, "%s: %lld row%s of %s to sink %s", job, COUNTED(rows),
                        api_client_text(q, t, "table"), c->sink);
        for (size_t i = 0; i < path.n; i++) {
            struct bytes step = json_rows_cell_text(path.items[i], &q->arena);

            terminal_printf(stdout, ", %s%.*s", i == 0 ? "through " : "", BYTES_FMT(step));
        }
        puts("");
    }
    fflush(stdout);
    if (warning != NULL)
        terminal_warning(CODE("backfill-incomplete"), "%s", warning);
}

static void print_outcome(const struct backfill_command *c, const char *job, struct api_client *q)
{
    struct value status = json_get(&q->root, "backfill", &q->arena);

    if (!c->cancels)
        terminal_printf(stdout, "%s: started; `leat outbox %s` shows the progress\n", job,
                        c->client->shards.job);
    else if (strcmp(api_client_text(q, &status, "state"), "canceled") == 0)
        terminal_printf(stdout, "%s: canceled; what is already queued is still sent\n", job);
    else
        terminal_printf(stdout, "%s: no backfill of sink %s is running\n", job, c->sink);
}

static int post(struct backfill_command *c, int shard, bool dry_run, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    SCOPED(arena_deinit) struct arena arena = {0};
    struct api_client *q = &c->client->response;
    const char *job = shard_range_instance(&c->client->shards, shard, &arena);

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "do", c->cancels ? "cancel-backfill" : "backfill");
    json_put_text(&body, "on", "sinks");
    json_put_open(&body, "names", '[');
    json_put_text(&body, NULL, c->sink);
    json_put_close(&body, ']');
    if (args_has(c->args, "--table"))
        json_put_text(&body, "table", args_get(c->args, "--table", ""));
    json_put_text(&body, "reason", args_get(c->args, "--reason", "none was given"));
    json_put_text(&body, "who", user_name(&arena));
    json_put_bool(&body, "dry_run", dry_run);
    json_put_close(&body, '}');
    TRY(job_client_send(
        c->client, &(struct job_request){JOB_ACTIONS_ROUTE, shard, .body = buf_bytes(&body)}, e));
    if (dry_run)
        c->rows += json_get_int(&q->root, "records", 0, &q->arena);
    if (!c->is_json)
        (dry_run ? print_preview : print_outcome)(c, job, q);
    else if (dry_run == args_has(c->args, "--dry-run"))
        terminal_write(stdout, q->json);
    return 0;
}

static int post_to_all(struct backfill_command *c, bool dry_run, struct err *e)
{
    for (int i = c->client->shards.first; i < c->client->shards.end; i++) {
        int rc = post(c, i, dry_run, e);

        if (rc != 0 && !dry_run && i > c->client->shards.first)
            return err_wrap(e, rc, "repeat this with --shard for shard %d and the later ones", i);
        if (rc != 0)
            return rc;
    }
    return 0;
}

// Returns 1 while the shard's backfill runs, 0 when it is done, or an error. LEAT_EAGAIN means that
// its state is not known, as during a switchover or a failover.
static int report(const struct backfill_command *c, int shard, bool prints, struct err *e)
{
    if (outbox_state_read(c->client, shard, e) != 0)
        return err_wrap(e, LEAT_EAGAIN,
                        "the backfill may continue, but its progress cannot be read");
    struct arena *a = &c->client->response.arena;
    const char *job = shard_range_instance(&c->client->shards, shard, a);
    struct value sink = outbox_state_sink(c->client, c->sink);
    struct value status = json_get(&sink, "backfill", a);
    if (value_is_nil(&status))
        return err_set(e, LEAT_EAGAIN, "%s no longer reports the backfill: see `leat status`", job);
    const char *state = json_get_text(&status, "state", "", a);
    const char *why = json_get_text(&sink, "why", "", a);
    bool runs = strcmp(state, "running") == 0, is_done = strcmp(state, "done") == 0;

    if (c->is_json && (prints || !runs))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(json_rows_cell_text(sink, a)));
    else if (is_done)
        terminal_printf(stdout, "%s: done; rows read: %lld, deliveries queued: %lld\n", job,
                        (long long)json_get_int(&status, "rows", 0, a),
                        (long long)json_get_int(&status, "deliveries", 0, a));
    else if (runs && prints)
        terminal_printf(stdout, "%s: %s\n", job, why);
    fflush(stdout);
    if (is_done && json_get_int(&status, "deliveries", 0, a) == 0)
        terminal_warning(CODE("backfill-incomplete"),
                         "%s has sent nothing: no row passes its filters", job);
    if (runs || is_done)
        return runs;
    return strcmp(state, "failed") == 0
               ? err_set(e, LEAT_EINVAL, "%s: %s", job, why)
               : err_set(e, LEAT_EINVAL, "%s: the backfill was %s", job, state);
}

static int follow(const struct backfill_command *c, int shard, struct err *e)
{
    for (int n = 1, unknown = 0;; n++) {
        int rc = report(c, shard, n % POLLS_PER_LINE == 0, e);

        unknown = rc == LEAT_EAGAIN ? unknown + 1 : 0;
        if (rc != 1 && (unknown == 0 || unknown == UNKNOWN_POLLS_MAX))
            return rc;
        (void)poll(NULL, 0, POLL_MS);
    }
}

int outbox_backfill_run(const struct args *a, struct err *e)
{
    SCOPED(job_client_close) struct job_client client = {0};
    struct backfill_command c = {.args = a,
                                 .client = &client,
                                 .cancels = args_has(a, "--cancel"),
                                 .is_json = args_has(a, "--json")};

    if (a->n_positional != 3)
        return err_set(e, LEAT_EUSAGE, "backfill takes one job and one of its sinks");
    if (c.cancels && (args_has(a, "--dry-run") || args_has(a, "--table") || args_has(a, "--wait")))
        return err_set(e, LEAT_EUSAGE, "--cancel takes none of --dry-run, --table and --wait");
    c.sink = a->positional[2];
    TRY(job_client_open(&client, a, a->positional[1], e));
    TRY(post_to_all(&c, !c.cancels, e));
    if (c.cancels || args_has(a, "--dry-run"))
        return 0;
    TRY(output_confirm(a, e, "sends %lld row%s to sink %s, unless the job filters them out",
                       COUNTED(c.rows), c.sink));
    TRY(post_to_all(&c, false, e));
    for (int i = client.shards.first; i < client.shards.end && args_has(a, "--wait"); i++)
        TRY(follow(&c, i, e));
    return 0;
}

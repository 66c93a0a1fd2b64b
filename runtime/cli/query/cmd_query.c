// SPDX-License-Identifier: Apache-2.0
//
// leat query: a named query or SQL over a job's read model, straight from its file; the server may
// run or not.
#include <unistd.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/datadir/job_path.h"
#include "runtime/cli/query/query_at_time_travel.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/number.h"
#include "runtime/base/err_tag.h"
#include "runtime/cli/query/query_via_server.h"
#include "runtime/cli/query/shell.h"
#include "runtime/cli/query/stdin_mode_detection.h"
#include "runtime/cli/query/replay_command.h"

// "select", "with", "explain"...: SQL rather than a name.
static bool is_sql(const char *text)
{
    return strpbrk(text, " \t\n") != NULL;
}

static int one_form(const struct args *a, struct err *e)
{
    static const char *const forms[] = {"--json", "--csv", "--spreadsheet", "--plot"};
    const char *first = args_has(a, "--format") && !args_has(a, "--json") ? "--format" : NULL;

    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        if (!args_has(a, forms[i]))
            continue;
        if (first != NULL)
            return err_set(e, LEAT_EUSAGE, "%s and %s cannot be combined: choose one", first,
                           forms[i]);
        first = forms[i];
    }
    return 0;
}

// Reads a duration, or a number of seconds as in `leat produce`.
static int read_timeout(const char *text, int64_t *ms, struct err *e)
{
    enum { SECONDS_MAX = 86400 };
    int64_t seconds;

    if (number_parse_int(bytes_str(text), &seconds) == 0 && seconds > 0 && seconds <= SECONDS_MAX)
        *ms = seconds * 1000;
    else if (duration_parse(bytes_str(text), ms) != 0 || *ms < 1 || *ms / 1000 > SECONDS_MAX)
        return err_set(e, LEAT_EUSAGE,
                       "--timeout expects a duration such as 30s, up to 1d, not \"%s\"", text);
    return 0;
}

static int read_options(const struct args *a, struct query_spec *q, struct err *e)
{
    const char *text;
    int rc = one_form(a, e);

    q->merge = args_get(a, "--merge", NULL);
    q->json = args_get(a, "--json-columns", NULL);
    q->all = args_has(a, "--all");
    q->form = (struct result_format){.style = output_style(a),
                                   .spreadsheet = args_has(a, "--spreadsheet"),
                                   .plot = args_get(a, "--plot", NULL),
                                   .by = args_get(a, "--by", NULL)};
    if (q->form.spreadsheet || args_has(a, "--csv"))
        q->form.style.format = TABLE_CSV;
    if (q->form.by != NULL && q->form.plot == NULL)
        return err_set(e, LEAT_EUSAGE, "--by needs --plot");
    if (rc == 0 && args_has(a, "--timeout"))
        rc = read_timeout(args_get(a, "--timeout", ""), &q->timeout_ms, e);
    for (size_t i = 0; rc == 0 && (text = args_nth(a, "--param", i)) != NULL; i++)
        rc = query_run_add_param(q, text, e);
    return rc;
}

// The only job of a data folder need not be named.
static int read_arguments(struct query_run *in, struct query_spec *q, struct arena *arena,
                          struct err *e)
{
    const struct args *a = in->args;
    const char *last = a->n_positional > 0 ? a->positional[a->n_positional - 1] : "";

    if (is_sql(last))
        q->sql = last;
    else if (a->n_positional == 2 && strcmp(last, "-") != 0)
        q->name = last;
    else if (args_has(a, "--live"))
        return err_set(e, LEAT_EUSAGE, "--live needs the name of a query, or SQL");
    in->shards.remote = args_has(a, "--http") || args_has(a, "--token-file") ? a : NULL;
    if (in->shards.remote != NULL && (a->n_positional != 2 || strcmp(last, "-") == 0 ||
                                      args_has(a, "--live") || args_has(a, "--at")))
        return err_set(e, LEAT_EUSAGE,
                       "a query over HTTP needs a JOB and a QUERY or SQL; the shell, --live and "
                       "--at work only on the server's machine, with --data");
    if (a->n_positional > (q->sql != NULL ? 1U : 0U)) {
        in->job = a->positional[0];
        return 0;
    }
    const char **jobs = job_names(endpoint_data(a), arena);
    if (jobs[0] == NULL)
        return err_set(e, LEAT_EUSAGE, "no job can be read in %s (is --data correct?)",
                       endpoint_data(a));
    const char *list = in->job = jobs[0];
    for (size_t i = 1; jobs[i] != NULL && strlen(list) < ERR_TEXT_MAX; i++)
        list = arena_printf(arena, "%s, %s", list, jobs[i]);
    return jobs[1] == NULL ? 0 : err_set(e, LEAT_EUSAGE, "name one of the jobs: %s", list);
}

// Lists the job's queries, tables and views.
static int list(struct query_run *in, struct err *e)
{
    struct buf out = BUF_EMPTY;
    int rc;

    buf_append_str(&out, in->plan->n_queries > 0 ? "queries\n" : "");
    query_run_list_queries(in, "-p ", &out);
    buf_append_str(&out, query_run_relation(in, 0) != NULL ? "tables and views\n" : "no tables\n");
    rc = query_run_list_relations(in, &out, e);
    if (rc == 0)
        output_page(in->args, buf_bytes(&out));
    buf_deinit(&out);
    return rc;
}

static bool has_statements(const struct query_run *in)
{
    if (in->args->n_positional != 1)
        return !isatty(STDIN_FILENO);
    enum stdin_mode input = stdin_mode_detect(in->plan);
    if (input == STDIN_OTHER)
        fprintf(stderr, "no statement arrived on standard input; `leat query %s -` waits for one\n",
                in->job);
    return input == STDIN_STATEMENTS;
}

static int ask(struct query_run *in, const struct query_spec *q, struct err *e)
{
    int rc = SHELL_NO_INPUT;

    if (q->name != NULL || q->sql != NULL)
        return args_has(in->args, "--live") ? query_run_follow(in, q, e)
                                            : query_run_print(in, q, e);
    in->in_shell = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    if (in->in_shell || has_statements(in))
        rc = shell_run(in, q, e);
    return rc == SHELL_NO_INPUT ? list(in, e) : rc;
}

// Tests whether the server can run a query that has failed here. It can follow a position through
// other jobs, and a job that has moved to another process in the meantime.
static bool server_can_do_more(const struct query_run *in, const struct query_spec *q,
                               const struct err *why)
{
    if (why->tag == ERR_TAG_TOPIC_NOT_READ)
        return q->name != NULL && query_can_use_server(in, q);
    return why->code != LEAT_ETIMEDOUT && why->code != LEAT_EUSAGE && query_needs_server(in, q);
}

static int query_run(struct args *a)
{
    struct query_run in = {.args = a, .began_ms = clock_mono_ms(clock_system())};
    struct query_spec q = {0};
    struct err e = {0};
    struct arena arena;
    int rc = read_options(a, &q, &e);

    arena_init(&arena);
    if (!args_has(a, "--at"))
        args_ignore(a, "--anyway");
    if (!args_has(a, "--min-position") && query_run_wait_ms(&in, &(int64_t){0}, NULL) == 0)
        args_ignore(a, "--wait"); // an invalid value is an error instead
    if (rc == 0)
        rc = read_arguments(&in, &q, &arena, &e);
    if (rc == 0 && q.merge != NULL && q.name != NULL)
        rc = err_set(&e, LEAT_EUSAGE, "--merge is for SQL; a named query declares its own merge");
    if (rc == 0 && q.json != NULL && q.sql == NULL)
        rc = err_set(&e, LEAT_EUSAGE,
                     "--json-columns is for SQL in an argument; a named query has the option json");
    bool is_local = in.shards.remote == NULL;
    if (rc == 0 && is_local)
        rc = shard_range_read(a, in.job, &in.shards, &e);
    if (rc == 0 && is_local)
        query_run_route(&in, &q);
    if (rc == 0 && (!is_local || query_needs_server(&in, &q))) {
        rc = query_via_server(&in, &q, &e);
        arena_deinit(&arena);
        return rc == 0 ? EXIT_OK : command_failed(a, &e);
    }
    bool has_shards = rc == 0;
    if (rc == 0)
        rc = query_run_open(&in, &e);
    if (rc == 0)
        rc = query_run_wait(&in, &e);
    if (rc != 0 && e.tag == ERR_TAG_TOPIC_NOT_READ && !server_can_do_more(&in, &q, &e))
        rc = query_await_upstream(&in, &e);
    int code = rc == 0 ? query_at(&in, &q, &e) : rc;
    rc = code < 0 ? code : 0;
    if (code == EXIT_OK || (code == EXIT_DECIDE && args_has(a, "--anyway")))
        rc = ask(&in, &q, &e);
    if (rc != 0 && has_shards && server_can_do_more(&in, &q, &e)) {
        rc = query_via_server(&in, &q, &e);
        code = EXIT_OK;
    }
    query_run_deinit(&in);
    arena_deinit(&arena);
    return rc == 0 ? code : command_failed(a, &e);
}

const struct command command_query = {
    .name = "query",
    .arguments = "[JOB [QUERY|SQL]]",
    .summary = "run a named query or SQL on a job's tables, or open a shell",
    .details =
        "Without QUERY or SQL, opens a shell on a terminal, and otherwise runs the statements on "
        "standard input. If there are none, it lists the job's queries, tables and views. JOB may "
        "be omitted if the data directory has only one. With - as SQL it waits for statements "
        "without a timeout.\n\n"
        "A query reads the job database in one transaction, whether or not the server is running. "
        "Times are shown as ISO 8601 strings. With --min-position the query waits until the job "
        "has committed that position; `leat produce` prints positions. For a position in a topic "
        "that reaches the job through other jobs, the server must be running.\n\n"
        "With --at the query is a time travel query: it reads the tables' history, or else replays "
        "the job in a scratch database. Standard error reports which. A MOMENT is " POINT_FORMS
        ".\n\n"
        "In a job with shards, a named query with a key runs in that key's shard. With a merge, "
        "the statement runs in every shard, and the merge over the table `rows` of their results. "
        "Other queries, and --live and --at, need --shard.\n\n"
        "If another process owns a replicated job, a named query or SQL is sent to it through the "
        "local server, and SQL needs `sql = true` there. The shell, --live and --at work only on "
        "the owner's machine. The same holds for a query from another machine, with --http.",
    .exits = COMMAND_EXITS ", 4 the result of --at is uncertain",
    .examples = "  leat query weather\n"
                "  leat query weather warmest -p station=seattle\n"
                "  leat query weather \"select station, count(*) from daily group by station\"\n"
                "  leat query weather \"select * from daily\" --plot high --by station --live\n"
                "  leat query weather warmest -p station=seattle --at 2010-06-01\n"
                "  leat query weather warmest -p n=3 --min-position weather.readings:0@17517",
    .max_positional = 2,
    .options = {DATA_OPTION,
                HTTP_OPTION,
                LOGIN_OPTIONS,
                {"--param", 'p', "NAME=VALUE", "a query parameter; repeatable"},
                SHARD_OPTION,
                {"--merge", 0, "SQL", "run this over the table `rows`, the results of all shards"},
                FORMAT_OPTIONS,
                {"--json-columns", 0, "A,B", "embed the text of these columns of SQL as JSON"},
                {"--csv", 0, NULL, "print CSV"},
                {"--spreadsheet", 0, NULL,
                 "print CSV in which text such as =1+1 or 0150 stays text in a spreadsheet"},
                {"--plot", 0, "COLUMN", "plot this column"},
                {"--by", 0, "COLUMN", "plot a line for each value of this column, at most 8"},
                {"--live", 0, NULL, "keep the result up to date until Ctrl-C; polls every 200 ms"},
                {"--all", 0, NULL, "print all rows instead of the first 1000, or of one page"},
                {"--timeout", 0, "DURATION", "the statement's time limit (1s; with --all, 60s)"},
                {"--min-position", 0, "POSITION",
                 "wait until the job has reached this position: topic:0@12,1@7"},
                {"--wait", 0, "MS",
                 "how long to wait for --min-position (5000); also written as 30s"},
                {"--at", 0, "MOMENT", "query as of this time or position"},
                {"--anyway", 0, NULL, "print the result of --at even if it is uncertain"},
                REPLAY_OPTIONS},
    .run = query_run,
    .shows_job_data = true,
};

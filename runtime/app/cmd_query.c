// SPDX-License-Identifier: Apache-2.0
//
// leat query: a named query or SQL over a job's read model, straight from its file; the server may
// run or not.
#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "projections/jobfile.h"
#include "runtime/app/answer_print.h"
#include "runtime/app/cli/locate.h"
#include "runtime/app/commands.h"
#include "runtime/app/job_path.h"
#include "runtime/app/terminal.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"

enum { PARAMS_MAX = 64, ANOTHER_FILE = 1 };

struct query {
    struct args *args;
    struct arena arena;
    const char *path; // path of the job file that answers
    struct query_reader *reader;
    struct query_request request;
    struct bytes names[PARAMS_MAX], texts[PARAMS_MAX];
};

static int find_file(struct query *q, struct arena *a, const char **path, struct err *e)
{
    return job_path(locate_data(q->args), q->args->positional[0], JOB_ANSWERS, a, path, e);
}

// "select", "with", "explain"...: SQL rather than a name.
static bool is_sql(const char *text)
{
    return strpbrk(text, " \t\n") != NULL;
}

static int params(struct query *q, struct err *e)
{
    const char *text;
    size_t i;

    for (i = 0; (text = args_nth(q->args, "--param", i)) != NULL; i++) {
        const char *equals = strchr(text, '=');
        if (equals == NULL || i == PARAMS_MAX)
            return err_set(e, LEAT_EUSAGE, "--param wants name=value, at most %d times",
                           PARAMS_MAX);
        q->names[i] = bytes_of(text, (size_t)(equals - text));
        q->texts[i] = bytes_str(equals + 1);
    }
    q->request.names = q->names;
    q->request.texts = q->texts;
    q->request.n_params = i;
    return 0;
}

static int find_named(struct query *q, const char *name, struct err *e)
{
    const struct plan *p = q->reader->ops->plan(q->reader);
    struct buf names = BUF_EMPTY;

    for (int i = 0; i < p->n_queries; i++) {
        if (strcmp(p->queries[i].name, name) == 0)
            q->request.named = &p->queries[i];
        buf_printf(&names, "%s%s", i ? ", " : "", p->queries[i].name);
    }
    if (q->request.named == NULL)
        err_set(e, LEAT_ENOTFOUND, "job %s has no query \"%s\"%s%s; SQL starts with select", p->job,
                name, names.n ? "; it has: " : "", buf_cstr(&names));
    buf_deinit(&names);
    return q->request.named != NULL ? 0 : LEAT_ENOTFOUND;
}

// Whether the server answers from another version's file by now: this one stands still then.
static bool has_moved(struct query *q)
{
    struct arena a;
    const char *path;
    bool moved;

    arena_init(&a);
    moved = find_file(q, &a, &path, NULL) == 0 && strcmp(path, q->path) != 0;
    arena_deinit(&a);
    return moved;
}

// ANOTHER_FILE: it has to be opened.
static int wait_position(struct query *q, struct err *e)
{
    const char *position = args_get(q->args, "--min-position", NULL);
    struct timespec pause = {.tv_nsec = 5000000};
    int64_t wait_ms = MIN_POSITION_WAIT_MS, deadline;
    int rc = args_int(q->args, "--wait", 0, 86400000, &wait_ms, e);

    if (rc != 0 || position == NULL)
        return rc;
    deadline = clock_mono_ms(clock_system()) + wait_ms;
    for (;;) {
        rc = q->reader->ops->reached(q->reader, bytes_str(position), e);
        if (rc != 0)
            return rc < 0 ? rc : 0;
        if (clock_mono_ms(clock_system()) >= deadline)
            return err_set(e, LEAT_ETIMEDOUT,
                           "the job has not reached %s within %lld ms; `leat status` "
                           "says what it is doing",
                           position, (long long)wait_ms);
        if (has_moved(q))
            return ANOTHER_FILE;
        nanosleep(&pause, NULL);
    }
}

// --- what there is to ask ---

static int list_relation(struct query *q, const char *name, struct buf *out, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    struct query_request request = {.rows_max = 1};
    struct query_answer answer;
    int rc;

    buf_printf(&sql, "SELECT * FROM \"%s\" LIMIT 0", name);
    request.sql = buf_bytes(&sql);
    rc = q->reader->ops->run(q->reader, &request, &q->arena, &answer, e);
    buf_deinit(&sql);
    if (rc != 0)
        return rc;
    buf_printf(out, "  %s (", name);
    for (size_t k = 0; k < answer.n_columns; k++)
        buf_printf(out, "%s%.*s%s%s", k ? ", " : "", BYTES_FMT(answer.columns[k]),
                   strcmp(answer.types[k], "any") == 0 ? "" : " ",
                   strcmp(answer.types[k], "any") == 0 ? "" : answer.types[k]);
    buf_append_str(out, ")\n");
    return 0;
}

static void list_param(const struct plan_param *p, struct buf *out)
{
    bool optional = p->nullable || !value_is_nil(&p->fallback);

    buf_printf(out, optional ? " [-p %s=%s]" : " -p %s=%s", p->name, p->type);
}

// A job without a question: its queries, tables and views.
static int list(struct query *q, struct err *e)
{
    const struct plan *p = q->reader->ops->plan(q->reader);
    struct buf out = BUF_EMPTY;
    int rc = 0;

    buf_append_str(&out, p->n_queries > 0 ? "queries\n" : "");
    for (int i = 0; i < p->n_queries; i++) {
        buf_printf(&out, "  %s", p->queries[i].name);
        for (int k = 0; k < p->queries[i].n_params; k++)
            list_param(&p->queries[i].params[k], &out);
        buf_append_byte(&out, '\n');
    }
    buf_append_str(&out, p->n_tables + p->n_views > 0 ? "tables and views\n" : "no tables\n");
    for (int i = 0; i < p->n_tables && rc == 0; i++)
        rc = list_relation(q, p->tables[i].name, &out, e);
    for (int i = 0; i < p->n_views && rc == 0; i++)
        rc = list_relation(q, p->views[i].name, &out, e);
    if (rc == 0)
        fwrite(out.p, 1, out.n, stdout);
    buf_deinit(&out);
    return rc;
}

// --- all of it ---

static int print_answer(struct query *q, const struct query_answer *a, struct err *e)
{
    const char *plot = args_get(q->args, "--plot", NULL);
    struct buf json = BUF_EMPTY;
    int rc = 0;

    if (args_has(q->args, "--json")) {
        rc = query_answer_json(a, q->request.named != NULL && q->request.named->one, &json, e);
        if (rc == 0)
            terminal_write(stdout, buf_bytes(&json)); // the escapes for people are JSON's own
        buf_deinit(&json);
    } else if (plot != NULL) {
        rc = answer_print_plot(a, plot, stdout, e);
    } else if (args_has(q->args, "--csv") || args_has(q->args, "--spreadsheet")) {
        answer_print_csv(a, args_has(q->args, "--spreadsheet"), stdout);
    } else {
        answer_print_table(a, stdout);
    }
    fflush(stdout); // remarks go where a program does not read them as rows
    if (rc == 0 && a->truncated)
        fprintf(stderr, "leat query: cut at %zu rows; --all has them all\n", a->n_rows);
    if (rc == 0 && a->remark != NULL)
        fprintf(stderr,
                "leat query: times, decimals and bools may be shown as the integers that are "
                "stored: %s\n",
                a->remark);
    return rc;
}

static int ask_reader(struct query *q, struct err *e)
{
    const char *what = q->args->n_positional > 1 ? q->args->positional[1] : NULL;
    struct query_answer answer;
    int rc = 0;

    if (what == NULL)
        return list(q, e);
    if (is_sql(what))
        q->request.sql = bytes_str(what);
    else
        rc = find_named(q, what, e);
    if (rc == 0)
        rc = wait_position(q, e);
    q->request.rows_max = q->request.bytes_max = args_has(q->args, "--all") ? SIZE_MAX : 0;
    if (rc == 0)
        rc = q->reader->ops->run(q->reader, &q->request, &q->arena, &answer, e);
    return rc == 0 ? print_answer(q, &answer, e) : rc;
}

static int one_form(const struct args *a, struct err *e)
{
    static const char *const forms[] = {"--json", "--csv", "--spreadsheet", "--plot"};
    const char *first = NULL;

    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        if (!args_has(a, forms[i]))
            continue;
        if (first != NULL)
            return err_set(e, LEAT_EUSAGE, "%s and %s are two forms of one answer: choose one",
                           first, forms[i]);
        first = forms[i];
    }
    return 0;
}

static int open_and_ask(struct query *q, struct err *e)
{
    int rc = find_file(q, &q->arena, &q->path, e);

    q->request.named = NULL;
    if (rc == 0)
        rc = jobfile_reader(&q->reader, NULL, q->path, e);
    if (rc != 0)
        return rc;
    rc = ask_reader(q, e);
    q->reader->ops->close(q->reader);
    return rc;
}

static int ask(struct query *q, struct err *e)
{
    int rc = one_form(q->args, e);

    if (rc == 0)
        rc = params(q, e);
    if (rc == 0)
        rc = open_and_ask(q, e);
    while (rc == ANOTHER_FILE)
        rc = open_and_ask(q, e);
    return rc;
}

static int query_run(struct args *a)
{
    struct query q = {.args = a};
    struct err e = {0};
    int rc;

    arena_init(&q.arena);
    rc = ask(&q, &e);
    arena_deinit(&q.arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_query = {
    .name = "query",
    .arguments = "JOB [NAME|SQL]",
    .summary = "run a named query or SQL on a job's tables",
    .details =
        "Without NAME or SQL, lists the job's queries, tables and views. A query reads the "
        "job's SQLite file in one transaction, whether or not the server runs. Times are shown "
        "as ISO text. With --min-position the query waits until the job has committed that far; "
        "`leat produce` prints positions.",
    .examples = "  leat query weather warmest -p station=seattle\n"
                "  leat query weather \"select station, count(*) from daily group by station\"\n"
                "  leat query weather \"select avg(high) as high from daily\" --plot high\n"
                "  leat query weather warmest -p n=3 --min-position weather.readings:0@17517",
    .min_positional = 1,
    .max_positional = 2,
    .options = {DATA_OPTION,
                {"--param", 'p', "NAME=VALUE", "a parameter of the query; repeatable"},
                {"--csv", 0, NULL, "print CSV"},
                {"--spreadsheet", 0, NULL,
                 "print CSV in which text such as =1+1 or 0150 stays text in a spreadsheet"},
                {"--plot", 0, "COLUMN", "draw this column"},
                {"--all", 0, NULL, "print all rows instead of the first 1000"},
                {"--min-position", 0, "POSITION",
                 "wait until the job has reached this position: topic:0@12,1@7"},
                {"--wait", 0, "MS", "how long to wait for --min-position (5000)"}},
    .run = query_run,
};

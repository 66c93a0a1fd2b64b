// SPDX-License-Identifier: Apache-2.0
//
// leat status: what a running server is doing, asked over HTTP. On a terminal the problems come
// first. A pipe gets the table and all remarks, which scripts read, then the other problems.
#include "runtime/base/diagnostic.h"
#include "runtime/base/plural.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/server/status_overview.h"
#include "runtime/base/suggest.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static struct table_print *job_table(struct overview *o)
{
    static const char *const columns[] = {"job",    "state", "version",   "in",    "out",     "lag",
                                          "parked", "late",  "watermark", "owner", "standbys"};
    static const char *const members[] = {"state", "version", "records_in", "records_out",
                                          "lag",   "parked",  "late",       "watermark"};
    bool replicated = overview_has_replication(o);
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns) - (replicated ? 0 : 2));

    for (size_t i = 0; i < o->n_jobs; i++) {
        const struct value *job = &o->jobs[i].status;

        table_print_cell(t, bytes_str(overview_job_name(o, i)), false);
        for (size_t k = 0; k < ARRAY_LEN(members); k++)
            table_print_cell(t, bytes_str(overview_text(o, job, members[k])),
                             json_get(job, members[k], &o->arena).type != VALUE_TEXT);
        if (replicated) {
            table_print_cell(t, bytes_str(overview_owner(o, i)), false);
            table_print_cell(t, bytes_str(overview_standbys(o, i)), false);
        }
    }
    return t;
}

// Appends a line for each TLS certificate. A server without TLS has no such field.
static void append_certificates(struct overview *o, struct buf *text)
{
    struct value all = json_get(&o->status, "certificates", &o->arena), c;
    struct value_iter it;
    struct bytes name;

    if (!value_is_array(&all))
        return;
    value_iter_init(&it, &all, &o->arena);
    while (value_iter_next(&it, &name, &c, NULL) == 1)
        wrap_append(text, stdout, 0, "certificate %s  valid until %.10s",
                    overview_text(o, &c, "file"), overview_text(o, &c, "expires"));
}

static void print_status(const struct args *a, struct overview *o)
{
    struct table_style style = {.width = terminal_width(stdout), .color = o->color};
    struct buf text = BUF_EMPTY, remarks = BUF_EMPTY;
    bool person = style.width > 0;

    wrap_append(&text, stdout, 0, "leat %s  kafka %s  http %s",
                overview_text(o, &o->status, "version"), overview_text(o, &o->status, "kafka"),
                overview_text(o, &o->status, "http"));
    append_certificates(o, &text);
    overview_cluster(o, 0, &text);
    buf_append_byte(&text, '\n');
    if (person) {
        overview_summary(o, &text);
        overview_problems(o, NULL, &text);
        buf_append_byte(&text, '\n');
    }
    table_print_append(job_table(o), &style, &text);
    overview_notes(o, NULL, !person, &remarks);
    buf_printf(&text, "%s%s", person && remarks.n > 0 ? "\n" : "", buf_cstr(&remarks));
    output_page(a, buf_bytes(&text));
    buf_deinit(&text);
    buf_deinit(&remarks);
}

// --- --check ---

static int check_code(const char *option, const char *code, struct err *e)
{
    struct suggestion near = {.name = code};
    const struct diagnostic_kind *kind;

    if (diagnostic_kind_find(bytes_str(code)) != NULL)
        return 0;
    for (size_t i = 0; (kind = diagnostic_kind_at(i)) != NULL; i++)
        suggest(&near, kind->code);
    return err_set(e, LEAT_EUSAGE,
                   "%s: no problem has the code \"%s\"%s; `leat docs diagnostic-codes` lists them",
                   option, code, suggest_text(&near));
}

static int check_options(const struct args *a, struct err *e)
{
    const char *code;

    for (size_t i = 0; (code = args_nth(a, "--ignore", i)) != NULL; i++) {
        if (check_code("--ignore", code, e) != 0)
            return LEAT_EUSAGE;
        if (!args_has(a, "--check"))
            return err_set(e, LEAT_EUSAGE, "--ignore needs --check");
    }
    code = args_get(a, "--acknowledge", NULL);
    if (code == NULL && args_has(a, "--job"))
        return err_set(e, LEAT_EUSAGE, "--job needs --acknowledge");
    if (code != NULL && args_has(a, "--check"))
        return err_set(e, LEAT_EUSAGE, "--acknowledge and --check exclude each other");
    return code != NULL ? check_code("--acknowledge", code, e) : 0;
}

static bool is_ignored(const struct args *a, const char *code)
{
    for (size_t i = 0; args_nth(a, "--ignore", i) != NULL; i++)
        if (strcmp(args_nth(a, "--ignore", i), code) == 0)
            return true;
    return false;
}

// Appends the problems that are not ignored, and sets *fails unless all of them are advisory. An
// advisory diagnostic is left out, so that the output stays "ok" before edition 5.
static int check(const struct args *a, struct overview *o, struct buf *found, bool *fails,
                 struct err *e)
{
    struct value problems = json_get(&o->status, "problems", &o->arena), p;
    struct value_iter it;
    struct bytes name;
    int rc;

    if (!value_is_array(&problems))
        return err_set(e, LEAT_EUNSUPPORTED, "the server is too old to report problems");
    value_iter_init(&it, &problems, &o->arena);
    while ((rc = value_iter_next(&it, &name, &p, e)) == 1) {
        if (is_ignored(a, overview_text(o, &p, "code")))
            continue;
        overview_problem(o, &p, found);
        *fails = *fails || !json_get_flag(&p, "advisory", &o->arena);
    }
    for (const struct value *x = o->diagnostics; x != NULL && x < o->diagnostics + o->n_diagnostics;
         x++)
        if (!json_get_flag(x, "advisory", &o->arena) &&
            !is_ignored(a, overview_text(o, x, "code"))) {
            overview_diagnostic(o, x, found);
            *fails = true;
        }
    return rc;
}

static int ask(const struct args *a, struct buf *body, struct err *e)
{
    struct api_client q;
    int rc = api_client_open(&q, a, e);

    q.timeout_ms = 5000;
    if (rc == 0)
        rc = api_client_send(&q, "GET", "/status", BYTES_NULL, body, e);
    api_client_close(&q);
    return rc;
}

static int acknowledge(const struct args *a, const char *code, struct err *e)
{
    const char *job = args_get(a, "--job", NULL);
    struct buf body = BUF_EMPTY;
    struct api_client q;

    if (diagnostic_kind_find(bytes_str(code))->report == REPORT_PROBLEM)
        return err_set(e, LEAT_EUSAGE,
                       "%s is a problem, which ends with its cause: see `leat docs %s`", code,
                       code);
    int rc = api_client_open(&q, a, e);
    json_put_open(&body, NULL, '{');
    json_put_text(&body, "code", code);
    if (job != NULL)
        json_put_text(&body, "job", job);
    json_put_close(&body, '}');
    if (rc == 0)
        rc = api_client_call(
            &q, (struct api_call){&route_diagnostics_acknowledge, .body = buf_bytes(&body)}, e);
    int64_t n = rc == 0 ? json_get_int(&q.root, "acknowledged", 0, &q.arena) : 0;
    if (rc == 0 && n == 0)
        rc = err_set(e, LEAT_ENOTFOUND,
                     "this server lists no %s%s%s. If another process runs the job, repeat the "
                     "command there",
                     code, job != NULL ? " of job " : "", job != NULL ? job : "");
    else if (rc == 0 && args_has(a, "--json"))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(q.json));
    else if (rc == 0)
        printf("acknowledged %lld warning%s\n", COUNTED(n));
    api_client_close(&q);
    buf_deinit(&body);
    return rc;
}

static int status_run(struct args *a)
{
    struct overview o = {.color = output_color(a, stdout)};
    struct buf body = BUF_EMPTY, found = BUF_EMPTY;
    struct err e = {0};
    int rc = check_options(a, &e);

    if (rc == 0 && args_has(a, "--acknowledge"))
        return acknowledge(a, args_get(a, "--acknowledge", ""), &e) == 0 ? EXIT_OK
                                                                         : command_failed(a, &e);

    if (rc == 0)
        rc = ask(a, &body, &e);
    if (rc == 0)
        rc = overview_update(&o, buf_bytes(&body), &e);
    bool fails = false;
    if (rc == 0 && args_has(a, "--check"))
        rc = check(a, &o, &found, &fails, &e);
    if (rc == 0 && args_has(a, "--json"))
        terminal_write(stdout, buf_bytes(&body));
    else if (rc == 0 && output_format(a) != TABLE_ALIGNED)
        output_table(a, job_table(&o));
    else if (rc == 0 && args_has(a, "--check"))
        fputs(found.n > 0 ? buf_cstr(&found) : "ok\n", stdout);
    else if (rc == 0)
        print_status(a, &o);
    int code = fails ? EXIT_DECIDE : EXIT_OK;
    buf_deinit(&body);
    buf_deinit(&found);
    overview_deinit(&o);
    return rc == 0 ? code : command_failed(a, &e);
}

const struct command command_status = {
    .name = "status",
    .arguments = "",
    .summary = "show what a running server and its jobs are doing",
    .details =
        "On a terminal the problems come first, each with a next step. --check prints only "
        "the problems, and exits with 4 if there is one.\n\n"
        "A possible wrong result is listed as a warning until its cause ends or you acknowledge "
        "it. `leat docs CODE` explains it. From edition 5 on, it also fails --check.",
    .examples = "  leat status\n"
                "  leat status --check --ignore late-records\n"
                "  leat status --acknowledge records-reordered --job shop\n"
                "  leat status --json | jq '.jobs[] | select(.state != \"running\")'",
    .max_positional = 0,
    .options = {SERVER_OPTIONS,
                FORMAT_OPTIONS,
                {"--check", 0, NULL, "print the problems, and exit with 4 if there is one"},
                {"--ignore", 0, "CODE", "a code that --check ignores; repeatable"},
                {"--acknowledge", 0, "CODE", "remove the warnings with this code from the status"},
                {"--job", 0, "JOB", "acknowledge only the warnings of this job"}},
    .run = status_run,
};

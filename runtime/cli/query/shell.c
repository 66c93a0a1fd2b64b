// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/shell.h"

#include <signal.h>

#include "projections/query/query_params.h"
#include "runtime/cli/output.h"
#include "runtime/cli/query/line_editor.h"
#include "runtime/cli/query/statement_splitter.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"

enum { STATEMENT_BYTES_MAX = 1 << 20 };

struct shell {
    struct query_run *in;
    struct query_spec given;
    struct prompt *prompt;
    struct buf pending;  // lines of an incomplete statement
    struct buf last;     // the last successful query
    struct buf merge;    // the statement of the last `.merge`
    struct buf plot, by; // the column names given to the last `.plot X by Y`, or empty
    struct arena arena;  // memory for the current statement
    long line;
    bool done;
};

// --- queries ---

static bool has_param(const struct query_spec *q, struct bytes name)
{
    for (size_t i = 0; i < q->n_params; i++)
        if (bytes_eq(q->names[i], name))
            return true;
    return false;
}

// Copies into `q` the command-line parameters that the statement uses but `q` has no value for.
static void inherit_params(const struct shell *s, const char *sql, struct query_spec *q)
{
    for (size_t i = 0; i < s->given.n_params && q->n_params < QUERY_SPEC_PARAMS_MAX; i++) {
        if (sql_has_parameter(bytes_str(sql), s->given.names[i]) &&
            !has_param(q, s->given.names[i])) {
            q->names[q->n_params] = s->given.names[i];
            q->texts[q->n_params++] = s->given.texts[i];
        }
    }
}

// Parses `input` into `q`. An empty input means the last query.
static int parse_query(struct shell *s, struct bytes input, struct query_spec *q, struct err *e)
{
    struct bytes text, rest = input.n > 0 ? input : bytes_str(buf_cstr(&s->last));
    enum statement_kind kind = statement_next(&rest, &text);
    const char *word;

    *q = (struct query_spec){
        .all = s->given.all, .timeout_ms = s->given.timeout_ms, .form = s->given.form};
    if (kind == STATEMENT_NONE)
        return err_set(e, LEAT_EINVAL, "no query has been run yet");
    if (kind != STATEMENT_NAMED) {
        q->sql = (const char *)arena_copy(&s->arena, text).p;
        q->merge = s->given.merge;
        inherit_params(s, q->sql, q);
        inherit_params(s, q->merge, q);
        return 0;
    }
    q->name = statement_word(&text, &s->arena);
    const struct plan_query *named = query_run_named(s->in, q->name, e);
    if (named == NULL)
        return LEAT_ENOTFOUND;
    while ((word = statement_word(&text, &s->arena)) != NULL)
        if (strcmp(word, "-p") != 0 && query_run_add_param(q, word, NULL) != 0)
            return err_set(e, LEAT_EINVAL,
                           "invalid parameter \"%s\": write name=value or name='two words'", word);
    inherit_params(s, named->sql, q);
    inherit_params(s, named->merge, q);
    return 0;
}

static void set_buf(struct buf *b, struct bytes text)
{
    buf_clear(b);
    buf_append_bytes(b, text);
}

static int run_query(struct shell *s, struct bytes text, struct err *e)
{
    struct query_spec q;

    TRY(parse_query(s, text, &q, e));
    TRY(query_run_print(s->in, &q, e));
    set_buf(&s->last, text);
    buf_clear(&s->plot);
    return 0;
}

// --- commands ---

// Prints and frees `list`. If the list is empty, prints a message instead; `of` is a noun for that
// message, such as "tables".
static void print_list(struct shell *s, struct buf *list, const char *of)
{
    if (list->n == 0)
        wrap_append(list, stdout, 0, "job %s has no %s", s->in->job, of);
    output_page(s->in->args, buf_bytes(list));
    buf_deinit(list);
}

static int dot_tables(struct shell *s, struct bytes rest, struct err *e)
{
    struct buf out = BUF_EMPTY;
    int rc = query_run_list_relations(s->in, &out, e);

    (void)rest;
    print_list(s, &out, "tables");
    return rc;
}

static int dot_queries(struct shell *s, struct bytes rest, struct err *e)
{
    struct buf out = BUF_EMPTY;

    (void)rest, (void)e;
    query_run_list_queries(s->in, "", &out);
    print_list(s, &out, "named queries");
    return 0;
}

// Appends the declaration of a table, view or query, unless `wanted` names another one.
static void append_declaration(struct suggestion *wanted, const char *word, const char *name,
                               const char *text, struct buf *out)
{
    if (wanted->name != NULL && strcmp(wanted->name, name) != 0) {
        suggest(wanted, name);
        return;
    }
    wrap_append(out, stdout, 0, "%s %s", word, name);
    for (text += strspn(text, " \t\r\n"); *text != 0; text += strspn(text, " \t\r\n")) {
        size_t n = strcspn(text, "\r\n");
        wrap_append(out, stdout, 2, "%.*s", (int)n, text);
        text += n;
    }
}

static int dot_schema(struct shell *s, struct bytes rest, struct err *e)
{
    struct suggestion wanted = {.name = statement_word(&rest, &s->arena)};
    const struct plan *p = s->in->plan;
    struct buf out = BUF_EMPTY;

    for (int i = 0; i < p->n_tables; i++)
        append_declaration(&wanted, "table", p->tables[i].name, p->tables[i].body, &out);
    for (int i = 0; i < p->n_views; i++)
        append_declaration(&wanted, "view", p->views[i].name, p->views[i].sql, &out);
    for (int i = 0; i < p->n_queries; i++)
        append_declaration(&wanted, "query", p->queries[i].name, p->queries[i].sql, &out);
    if (out.n == 0 && wanted.name != NULL)
        return err_set(e, LEAT_ENOTFOUND, "job %s has no table, view or query \"%s\"%s", p->job,
                       wanted.name, suggest_text(&wanted));
    print_list(s, &out, "tables");
    return 0;
}

static int dot_mode(struct shell *s, struct bytes rest, struct err *e)
{
    const char *name = statement_word(&rest, &s->arena);

    if (name == NULL) {
        puts(table_format_names[s->given.form.style.format]);
        return 0;
    }
    int format = args_choice(".mode", name, table_format_names, e);
    if (format < 0)
        return format;
    s->given.form = (struct result_format){.style = s->given.form.style};
    s->given.form.style.format = (enum table_format)format;
    return 0;
}

static void set_plot(struct query_spec *q, const char *column, const char *by)
{
    q->form.plot = column;
    q->form.by = by;
    q->form.style.format = TABLE_ALIGNED;
}

static int dot_plot(struct shell *s, struct bytes rest, struct err *e)
{
    const char *column = statement_word(&rest, &s->arena), *word = statement_word(&rest, &s->arena);
    const char *by = statement_word(&rest, &s->arena);
    struct query_spec q;

    if (column == NULL || rest.n > 0 || (word != NULL && (by == NULL || strcmp(word, "by") != 0)))
        return err_set(e, LEAT_EINVAL, ".plot expects COLUMN, or COLUMN by COLUMN");
    int rc = parse_query(s, BYTES_NULL, &q, e);
    set_plot(&q, column, by);
    if (rc == 0)
        rc = query_run_print(s->in, &q, e);
    if (rc == 0) {
        set_buf(&s->plot, bytes_str(column));
        set_buf(&s->by, bytes_str(by));
    }
    return rc;
}

static int dot_live(struct shell *s, struct bytes rest, struct err *e)
{
    struct query_spec q;
    int rc = parse_query(s, rest, &q, e);

    if (rest.n == 0 && s->plot.n > 0)
        set_plot(&q, buf_cstr(&s->plot), s->by.n > 0 ? buf_cstr(&s->by) : NULL);
    return rc != 0 ? rc : query_run_follow(s->in, &q, e);
}

static int dot_last(struct shell *s, struct bytes rest, struct err *e)
{
    struct query_spec q;
    int rc = parse_query(s, rest, &q, e);

    q.all = q.form.style.whole = true;
    return rc != 0 ? rc : query_run_print(s->in, &q, e);
}

static int dot_explain(struct shell *s, struct bytes rest, struct err *e)
{
    struct query_spec q;
    int rc = parse_query(s, rest, &q, e);

    return rc != 0 ? rc : query_run_explain(s->in, &q, e);
}

static int dot_shard(struct shell *s, struct bytes rest, struct err *e)
{
    const char *word = statement_word(&rest, &s->arena);
    struct shard_range before = s->in->shards, *now = &s->in->shards;

    if (word == NULL || s->in->pinned)
        return err_set(e, LEAT_EINVAL, ".shard expects a number or all, and cannot follow --at");
    *now = shard_range_all(before.data_dir, before.job);
    int rc = strcmp(word, "all") == 0 ? 0 : shard_range_narrow(now, word, e);
    if (rc == 0)
        rc = query_run_open(s->in, e);
    if (rc != 0)
        *now = before;
    return rc;
}

static int dot_merge(struct shell *s, struct bytes rest, struct err *e)
{
    (void)e;
    set_buf(&s->merge, rest);
    s->given.merge = rest.n > 0 ? buf_cstr(&s->merge) : NULL;
    return 0;
}

static int dot_quit(struct shell *s, struct bytes rest, struct err *e)
{
    (void)rest, (void)e;
    s->done = true;
    return 0;
}

static int dot_help(struct shell *s, struct bytes rest, struct err *e);

static const struct dot_command {
    const char *name, *arguments;
    const char *help; // the text for .help; NULL if it is not listed for every job
    int (*run)(struct shell *s, struct bytes rest, struct err *e);
} dot_commands[] = {
    {".tables", "", "list tables and views with their columns", dot_tables},
    {".queries", "", "list named queries with their parameters", dot_queries},
    {".schema", "[NAME]", "show the SQL of a table, view or query", dot_schema},
    {".mode", "[FORMAT]", "table, json, ndjson, csv, tsv, markdown or lines", dot_mode},
    {".last", "", "rerun the last query without truncation", dot_last},
    {".plot", "X [by Y]", "plot its column X, one line for each Y", dot_plot},
    {".live", "[QUERY|SQL]", "keep a result or plot up to date until Ctrl-C", dot_live},
    {".explain", "[QUERY|SQL]", "show which tables and indexes are read", dot_explain},
    {".help", "", "print this list", dot_help},
    {".quit", "", "leave the shell, as Ctrl-D does", dot_quit},
    {".exit", "", NULL, dot_quit},
    {".shard", "N|all", NULL, dot_shard},
    {".merge", "[SQL]", NULL, dot_merge},
};

static int dot_help(struct shell *s, struct bytes rest, struct err *e)
{
    (void)rest, (void)e;
    printf("  %-23s%s\n", "select ...;", "run SQL, which may span several lines");
    printf("  %-23s%s\n", "NAME [PARAM=VALUE]...", "run a named query");
    for (const struct dot_command *d = dot_commands; d < dot_commands + ARRAY_LEN(dot_commands);
         d++)
        if (d->help != NULL)
            printf("  %-23s%s\n", arena_printf(&s->arena, "%s %s", d->name, d->arguments), d->help);
    if (s->in->shards.count > 1) {
        printf("  %-23s%s\n", ".shard N|all", "query one shard, or all");
        printf("  %-23s%s\n", ".merge [SQL]", "run SQL over the `rows` of later statements");
    }
    puts("Tab completes, Up and Ctrl-R find earlier statements, Ctrl-C discards one.");
    return 0;
}

// Runs one statement. `help` and `quit` work without their dot, unless the job has a query of that
// name.
static int execute(struct shell *s, enum statement_kind kind, struct bytes text, struct err *e)
{
    struct bytes rest = text;
    const char *word = statement_word(&rest, &s->arena);
    bool bare = kind == STATEMENT_NAMED && query_run_named(s->in, word, NULL) == NULL;
    struct suggestion near = {.name = word};

    for (const struct dot_command *d = dot_commands;
         word != NULL && d < dot_commands + ARRAY_LEN(dot_commands); d++) {
        suggest(&near, d->name);
        if (strcmp(word, bare ? d->name + 1 : d->name) != 0)
            continue;
        if (d->arguments[0] == 0 && rest.n > 0)
            return err_set(e, LEAT_EINVAL, "%s takes no arguments", d->name);
        return d->run(s, rest, e);
    }
    if (kind == STATEMENT_COMMAND)
        return err_set(e, LEAT_EINVAL, "unknown command %s%s; .help lists them", word,
                       suggest_text(&near));
    return run_query(s, text, e);
}

// --- completion ---

static void offer_relations(struct query_run *in, bool with_columns, struct candidates *o)
{
    struct query_answer result;
    const char *name;

    for (int i = 0; (name = query_run_relation(in, i)) != NULL; i++) {
        candidates_add(o, bytes_str(name));
        if (with_columns && query_run_columns(in, name, &o->arena, &result, NULL) == 0)
            for (size_t k = 0; k < result.n_columns; k++)
                candidates_add(o, result.columns[k]);
    }
}

static void offer_sql(struct query_run *in, struct bytes before, struct candidates *o)
{
    static const char *const keywords[] = {"select",   "distinct", "from",     "join",
                                           "where",    "between",  "group by", "having",
                                           "order by", "limit",    NULL};
    struct sql_token t, last = {.kind = SQL_END};
    struct sql_lexer lexer;

    for (sql_lexer_init(&lexer, before); (t = sql_next(&lexer)).kind != SQL_END;)
        last = t;
    offer_relations(in, !sql_is(last, "from") && !sql_is(last, "join"), o);
    if (o->n == 0)
        candidates_add_all(o, keywords);
}

static void complete(void *arg, struct bytes before, struct candidates *o)
{
    struct shell *s = arg;
    struct bytes rest = before;
    const char *first = s->pending.n > 0 ? "" : statement_word(&rest, &o->arena);

    if (first != NULL && (strcmp(first, ".live") == 0 || strcmp(first, ".explain") == 0))
        first = statement_word(&rest, &o->arena);
    if (first == NULL) {
        for (size_t i = 0; i < ARRAY_LEN(dot_commands) && before.n == 0; i++)
            if (dot_commands[i].help != NULL)
                candidates_add(o, bytes_str(dot_commands[i].name));
        candidates_add(o, BYTES_LIT("select"));
        query_run_offer(s->in, NULL, o);
    } else if (strcmp(first, ".mode") == 0) {
        candidates_add_all(o, table_format_names);
    } else if (strcmp(first, ".schema") == 0) {
        offer_relations(s->in, false, o);
        query_run_offer(s->in, NULL, o);
    } else if (query_run_named(s->in, first, NULL) == NULL) {
        offer_sql(s->in, before, o);
    } else if (before.p[before.n - 1] == ' ') {
        query_run_offer(s->in, first, o);
    }
}

// --- the loop ---

// Adds a statement to the history. SQL is stored as one line, without comments.
static void add_to_history(struct shell *s, enum statement_kind kind, struct bytes text)
{
    SCOPED(buf_deinit) struct buf entry = BUF_EMPTY;
    const uint8_t *end = text.p;
    struct sql_lexer lexer;
    struct sql_token t;

    sql_lexer_init(&lexer, text);
    while (kind == STATEMENT_SQL && (t = sql_next(&lexer)).kind != SQL_END) {
        buf_printf(&entry, "%s%.*s", t.text.p > end ? " " : "", BYTES_FMT(t.text));
        end = t.text.p + t.text.n;
    }
    buf_append_bytes(&entry, kind == STATEMENT_SQL ? BYTES_LIT(";") : text);
    line_editor_add_history(s->prompt, buf_cstr(&entry));
}

static void print_error(const char *what, const struct err *e)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    fflush(stdout);
    wrap_append(&text, stderr, 0, "%s: %s", what, e->text);
    fputs(buf_cstr(&text), stderr);
}

// Runs a statement interactively. Reopens the database first, since the job may have changed.
static void execute_interactively(struct shell *s, enum statement_kind kind, struct bytes text)
{
    struct err e = {0};

    add_to_history(s, kind, text);
    int rc = query_run_open(s->in, &e);
    if (s->in->reader == NULL) {
        print_error("error", &e);
        return;
    }
    if (rc != 0)
        terminal_warning(CODE("result-incomplete"), "results may be out of date: %s", e.text);
    if (execute(s, kind, text, &e) != 0)
        print_error("error", &e);
}

// Runs a statement of a script, which keeps its database open unless that was overwritten.
static int execute_in_script(struct shell *s, enum statement_kind kind, struct bytes text,
                             struct err *e)
{
    int rc = 0;

    if (!read_guard_is_valid(&s->in->guard) && (rc = query_run_open(s->in, e)) == 0)
        rc = query_run_wait(s->in, e);
    return rc != 0 ? rc : execute(s, kind, text, e);
}

// Runs the complete statements in s->pending. An incomplete one is kept, unless the input has
// ended.
static int run_pending(struct shell *s, bool ended, struct err *e)
{
    struct bytes rest = bytes_str(buf_cstr(&s->pending)), text = BYTES_NULL;

    if (rest.n != s->pending.n || rest.n > STATEMENT_BYTES_MAX)
        return err_set(e, LEAT_EINVAL, "line %ld: a statement must be text of at most 1 MiB",
                       s->line);
    while (!s->done) {
        enum statement_kind kind = statement_next(&rest, &text);
        if (kind == STATEMENT_NONE || (kind == STATEMENT_OPEN && !ended))
            break;
        arena_reset(&s->arena);
        if (s->in->in_shell)
            execute_interactively(s, kind, text);
        else if (execute_in_script(s, kind, text, e) != 0)
            return err_wrap(e, e->code = LEAT_EINVAL, "line %ld", s->line);
        if (s->in->reader == NULL && query_run_open(s->in, e) != 0)
            return err_wrap(e, e->code, "the shell cannot continue");
    }
    buf_consume(&s->pending, s->pending.n - text.n);
    return 0;
}

static int read_line(struct shell *s, struct err *e)
{
    const char *job = s->in->job, *text = "";
    const struct shard_range *shards = &s->in->shards;
    const struct bytes byte_order_mark = BYTES_LIT("\xef\xbb\xbf");
    bool interactive = s->in->in_shell;
    int rc = 0;

    if (shards->end - shards->first == 1)
        job = shard_range_instance(shards, shards->first, &s->arena);
    if (interactive)
        text = arena_printf(&s->arena, "%*s> ", (int)strlen(job), s->pending.n > 0 ? "..." : job);
    enum prompt_result got = line_editor_read(s->prompt, text, &s->pending);
    if (bytes_starts(buf_bytes(&s->pending), byte_order_mark))
        buf_consume(&s->pending, byte_order_mark.n);
    s->line += got == PROMPT_LINE;
    if (interactive && got != PROMPT_LINE) {
        puts(got == PROMPT_CANCELED ? "^C" : "");
        buf_clear(&s->pending);
    } else {
        rc = run_pending(s, got == PROMPT_END, e);
    }
    s->done = s->done || got == PROMPT_END;
    return rc;
}

// Ctrl-C must not end the shell. A pager would inherit SIG_IGN, but does not inherit a handler.
static void on_interrupt(int number)
{
    (void)number;
}

static void welcome(struct shell *s)
{
    struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
    struct err e = {0};

    sigaction(SIGINT, &action, NULL);
    s->given.form.style.auto_vertical = true;
    terminal_printf(stdout,
                    "Job %s, read only. SQL ends with \";\". Try .tables, .queries or .help.\n",
                    s->in->job);
    if (line_editor_edit(s->prompt, complete, s, &e) != 0)
        print_error("note", &e);
}

int shell_run(struct query_run *in, const struct query_spec *given, struct err *e)
{
    struct shell s = {.in = in, .given = *given, .prompt = line_editor_new()};
    int rc = 0;

    if (in->in_shell)
        welcome(&s);
    while (rc == 0 && !s.done)
        rc = read_line(&s, e);
    line_editor_free(s.prompt);
    buf_deinit(&s.pending);
    buf_deinit(&s.last);
    buf_deinit(&s.merge);
    buf_deinit(&s.plot);
    buf_deinit(&s.by);
    arena_deinit(&s.arena);
    return s.line == 0 && !in->in_shell ? SHELL_NO_INPUT : rc;
}

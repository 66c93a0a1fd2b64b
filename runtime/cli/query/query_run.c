// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/query_run.h"

#include <poll.h>
#include <signal.h>

#include "projections/jobfile.h"
#include "projections/search/search_query.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/query/result_spool.h"
#include "runtime/datadir/job_path.h"
#include "runtime/record/json_text.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"
#include "runtime/base/plural.h"
#include "runtime/plan/plan_query_routing.h"

enum { WAIT_MS_MAX = 86400000, POSITION_POLL_MS = 5, FOLLOW_POLL_MS = 200, IDLE_POLLS_MAX = 10 };

// --- the database ---

void query_run_deinit(struct query_run *in)
{
    if (in->reader != NULL)
        in->reader->ops->close(in->reader);
    heap_free(in->path);
    read_guard_deinit(&in->guard);
}

// Replaces the open databases by those of `opened`, and takes ownership of them.
static void adopt(struct query_run *in, const struct query_run *opened)
{
    query_run_deinit(in);
    in->reader = opened->reader;
    in->first = opened->first;
    in->plan = in->reader != NULL ? in->reader->ops->plan(in->reader) : NULL;
    in->path = opened->path;
    in->guard = opened->guard;
}

static void close_files(struct query_run *in)
{
    adopt(in, &(struct query_run){0});
}

// Returns the file names of the databases that serve queries now, or NULL. The caller frees them.
static char *current_paths(const struct query_run *in)
{
    SCOPED(arena_deinit) struct arena a = {0};
    const char *all = "", *path;
    int rc = 0;

    for (int i = in->shards.first; i < in->shards.end && rc == 0; i++) {
        rc = shard_range_path(&in->shards, i, JOB_ANSWERS, &a, &path, NULL);
        if (rc == 0)
            all = arena_printf(&a, "%s%s", all, strrchr(path, '/'));
    }
    // A job that has moved to another process must not be read here any longer.
    char *paths = rc == 0 ? heap_strdup(all) : rc == LEAT_EINVAL ? heap_strdup("") : NULL;
    return paths;
}

static bool was_overwritten(const struct query_run *in)
{
    return !read_guard_is_valid(&in->guard);
}

// Returns whether the open database is stale, because the job has another version or has moved.
static bool version_changed(const struct query_run *in)
{
    char *paths = current_paths(in);
    bool moved = paths != NULL && (in->path == NULL || strcmp(paths, in->path) != 0);

    heap_free(paths);
    return moved;
}

// Opens the shards' databases, again if their files change meanwhile. The attempts are limited,
// because a standby's files stay invalid. Deinit `out` after a failure too.
static int open_files(const struct shard_range *shards, struct query_run *out, struct err *e)
{
    enum { ATTEMPTS = 3 };

    for (int attempt = 1;; attempt++) {
        *out = (struct query_run){.shards = *shards, .guard = shard_range_guard(shards)};
        out->path = current_paths(out);
        int rc = shard_range_open(shards, JOB_ANSWERS, &out->reader, &out->first, e);
        if (attempt == ATTEMPTS || (!version_changed(out) && !was_overwritten(out)))
            return rc;
        query_run_deinit(out);
    }
}

int query_run_open(struct query_run *in, struct err *e)
{
    struct query_run opened;

    if (in->pinned)
        return 0;
    if (in->shards.count == 0)
        in->shards = shard_range_all(endpoint_data(in->args), in->job);
    int rc = open_files(&in->shards, &opened, e);
    // A process's connections to one file share a WAL index. Close them all to drop a deleted one.
    if (was_overwritten(in)) {
        close_files(in);
        query_run_deinit(&opened);
        rc = open_files(&in->shards, &opened, e);
    }
    if (rc == 0)
        adopt(in, &opened);
    else
        query_run_deinit(&opened);
    return rc;
}

void query_run_route(struct query_run *in, const struct query_spec *q)
{
    struct query_run probe = {.args = in->args, .job = in->job, .shards = in->shards};

    if (q->name == NULL || in->shards.end - in->shards.first == 1)
        return;
    for (int i = 0; i < in->shards.count && probe.reader == NULL; i++) { // any that is here will do
        probe.shards.first = i;
        probe.shards.end = i + 1;
        if (query_run_open(&probe, NULL) != 0)
            continue;
        int shard = plan_query_shard(probe.plan, query_run_named(&probe, q->name, NULL), q->names,
                                     q->texts, q->n_params);
        if (shard >= 0) {
            in->shards.first = shard;
            in->shards.end = shard + 1;
        }
    }
    query_run_deinit(&probe);
}

int query_run_pin(struct query_run *in, const char *path, struct err *e)
{
    struct query_reader *reader;
    int rc = jobfile_reader(&reader, NULL, path, e);

    in->pinned = true;
    if (rc == 0)
        adopt(in, &(struct query_run){.reader = reader, .first = reader});
    return rc;
}

int query_run_wait_ms(const struct query_run *in, int64_t *ms, struct err *e)
{
    if (duration_parse(bytes_str(args_get(in->args, "--wait", "")), ms) == 0)
        return 0;
    *ms = MIN_POSITION_WAIT_MS;
    return args_int(in->args, "--wait", 0, WAIT_MS_MAX, ms, e);
}

int query_run_wait(struct query_run *in, struct err *e)
{
    const char *position = args_get(in->args, "--min-position", NULL);
    int64_t started = clock_mono_ms(clock_system()), ms;
    int rc = query_run_wait_ms(in, &ms, e);
    bool has_hurried = in->pinned;

    while (rc == 0 && position != NULL) {
        rc = in->reader->ops->reached(in->reader, bytes_str(position), e);
        if (was_overwritten(in)) {
            rc = query_run_open(in, e);
            continue;
        }
        if (rc != 0)
            return rc < 0 ? rc : 0;
        if (clock_mono_ms(clock_system()) - started >= ms)
            return err_set(
                e, LEAT_ETIMEDOUT,
                "the job has not reached %s within %lld ms; `leat status` shows what it is doing",
                position, (long long)ms);
        if (version_changed(in))
            rc = query_run_open(in, e);
        if (has_hurried)
            (void)poll(NULL, 0, POSITION_POLL_MS);
        else
            shard_range_hurry(&in->shards, bytes_str(position));
        has_hurried = true;
    }
    return rc;
}

// --- running a query ---

int query_run_add_param(struct query_spec *q, const char *text, struct err *e)
{
    const char *equals = strchr(text, '=');

    if (equals == NULL || q->n_params == QUERY_SPEC_PARAMS_MAX)
        return err_set(e, LEAT_EUSAGE, "--param expects name=value, at most %d times",
                       QUERY_SPEC_PARAMS_MAX);
    q->names[q->n_params] = bytes_of(text, (size_t)(equals - text));
    q->texts[q->n_params++] = bytes_str(equals + 1);
    return 0;
}

int query_run_set_cursor(struct query_spec *q, const char *cursor, struct err *e)
{
    size_t i = 0;

    while (i < q->n_params && !bytes_eq_str(q->names[i], "after"))
        i++;
    int rc = i == q->n_params ? query_run_add_param(q, "after=", e) : 0;
    if (rc == 0)
        q->texts[i] = bytes_str(cursor);
    return rc;
}

const struct plan_query *query_run_named(const struct query_run *in, const char *name,
                                         struct err *e)
{
    const struct plan *p = in->plan;
    struct suggestion near = {.name = name};
    SCOPED(buf_deinit) struct buf names = BUF_EMPTY;

    for (int i = 0; i < p->n_queries; i++)
        if (strcmp(p->queries[i].name, name) == 0)
            return &p->queries[i];
    for (int i = 0; i < p->n_queries; i++) {
        suggest(&near, p->queries[i].name);
        buf_printf(&names, "%s%s", i > 0 ? ", " : "; it has: ", p->queries[i].name);
    }
    err_set(e, LEAT_ENOTFOUND, "job %s has no query \"%s\"%s%s; SQL starts with select", p->job,
            name, suggest_text(&near), buf_cstr(&names));
    return NULL;
}

// Fails if --shard contradicts the query's key.
static int check_key(const struct query_run *in, const struct query_request *r, struct err *e)
{
    int shard = plan_query_shard(in->plan, r->named, r->names, r->texts, r->n_params);

    if (shard < 0 || (shard >= in->shards.first && shard < in->shards.end))
        return 0;
    return err_set(e, LEAT_EINVAL, "this %s belongs to shard %d, not %d", r->named->shard, shard,
                   in->shards.first);
}

// Runs the query. With a `prefix`, which only inspects the statement, the first shard answers.
static int run(struct query_run *in, const struct query_spec *q, const char *prefix,
               struct arena *a, struct query_answer *out, struct err *e)
{
    struct query_request request = {.names = q->names, .texts = q->texts, .n_params = q->n_params};
    struct plan_query prefixed;

    request.rows_max = request.bytes_max = q->all ? SIZE_MAX : 0;
    request.all_rows = q->all;
    request.may_export = q->may_export;
    request.sink = q->sink;
    request.deadline_ms = q->timeout_ms;
    if (q->name != NULL) {
        const struct plan_query *named = query_run_named(in, q->name, e);
        if (named == NULL)
            return LEAT_ENOTFOUND;
        prefixed = *named;
        prefixed.sql = arena_printf(a, "%s%s", prefix, named->sql);
        prefixed.merge = prefix[0] == 0 ? named->merge : NULL;
        prefixed.page = prefix[0] == 0 ? named->page : NULL;
        prefixed.etag = NULL;
        prefixed.n_json = prefix[0] == 0 ? named->n_json : 0;
        request.named = &prefixed;
    } else {
        request.sql = bytes_str(arena_printf(a, "%s%s", prefix, q->sql));
        request.merge = prefix[0] == 0 ? bytes_str(q->merge) : BYTES_NULL;
        request.json = prefix[0] == 0 ? bytes_str(q->json) : BYTES_NULL;
    }
    struct query_reader *reader = prefix[0] == 0 ? in->reader : in->first;
    int rc = prefix[0] == 0 ? check_key(in, &request, e) : 0;
    if (rc == 0 && in->pinned)
        rc = search_refuse(q->name != NULL ? bytes_str(request.named->sql) : request.sql,
                           SEARCH_IN_TIME_TRAVEL, e);
    if (rc == 0)
        rc = reader->ops->run(reader, &request, a, out, e);
    if (rc != 0 && e != NULL && e->tag == ERR_TAG_NEEDS_SHARD)
        rc = err_set(e, rc, "%s: %s", arena_strdup(a, e->text),
                     in->in_shell      ? "choose a shard with .shard N, or all with .merge SQL"
                     : q->name != NULL ? "add --shard N, or `shard` or `merge` to the query"
                                       : "add --shard N, or --merge \"select * from rows\"");
    return rc;
}

// Runs the query, and repeats it if its files were overwritten. That replaces in->plan, and fails
// if the job has stayed with another process.
static int run_on_valid_files(struct query_run *in, const struct query_spec *q, struct arena *a,
                              struct query_answer *out, struct err *e)
{
    int rc = run(in, q, "", a, out, e);

    while (was_overwritten(in)) {
        if ((rc = query_run_open(in, e)) != 0 || (rc = query_run_wait(in, e)) != 0)
            return rc;
        rc = run(in, q, "", a, out, e);
    }
    return rc;
}

struct formatted_result {
    struct buf rows;
    struct buf footer; // row count and position, for interactive use
    struct buf notes;  // warnings for standard error, kept apart from the result's rows
};

static void formatted_result_deinit(struct formatted_result *r)
{
    buf_deinit(&r->rows);
    buf_deinit(&r->footer);
    buf_deinit(&r->notes);
}

static void add_notes(const struct query_run *in, const struct query_answer *a,
                      struct formatted_result *r)
{
    buf_printf(&r->footer, "%zu row%s%s", a->n_rows, a->n_rows == 1 ? "" : "s",
               in->pinned || a->position.n > 0 ? " as of " : "; the job has read nothing yet");
    buf_append_cut(&r->footer, in->pinned ? bytes_str(args_get(in->args, "--at", "")) : a->position,
                   48);
    if (a->truncated)
        buf_printf(&r->notes, "leat query: truncated at %lld row%s; use %s for all\n",
                   COUNTED(a->n_rows), in->in_shell ? ".last" : "--all");
    if (a->next != NULL)
        buf_printf(&r->notes, QUERY_MORE_PAGES, a->next);
    if (a->warning != NULL)
        warning_append(&r->notes, CODE("query-result-doubtful"), "%s", a->warning);
    if (a->remark != NULL)
        warning_append(&r->notes, CODE("sql-not-analyzed"),
                       "times, decimals and bools may be shown as their stored integers: %s",
                       a->remark);
}

static int run_and_format(struct query_run *in, const struct query_spec *q,
                          struct formatted_result *r, struct err *e)
{
    struct result_format form = q->form;
    struct query_answer result;
    SCOPED(arena_deinit) struct arena a = {0};

    form.style.width = terminal_width(stdout);
    int rc = run_on_valid_files(in, q, &a, &result, e);
    const struct plan_query *named =
        rc == 0 && q->name != NULL ? query_run_named(in, q->name, NULL) : NULL;
    form.one = named != NULL && named->one;
    if (rc == 0)
        rc = result_append(&result, &form, &r->rows, e);
    if (rc == 0)
        add_notes(in, &result, r);
    return rc;
}

// Runs the query into the spool: as the server would, and with --all through all of its pages.
static int run_into(struct query_run *in, struct query_spec q, struct result_spool *spool,
                    struct arena *a, struct query_answer *out, struct err *e)
{
    const struct plan_query *named = q.name != NULL ? query_run_named(in, q.name, NULL) : NULL;
    SCOPED(buf_deinit) struct buf cursor = BUF_EMPTY;
    int rc;

    *out = (struct query_answer){0};
    spool->writer.form.one = named != NULL && named->one;
    if (q.form.plot != NULL || !(q.all || (named != NULL && named->all_rows))) {
        q.may_export = q.form.plot == NULL;
        rc = run(in, &q, "", a, out, e);
        if (!q.may_export || !out->needs_export)
            return rc == 0 ? spool->sink.put(&spool->sink, out, e) : rc;
    }
    q.sink = &spool->sink;
    while ((rc = run(in, &q, "", a, out, e)) == 0 && out->next != NULL) {
        buf_clear(&cursor);
        buf_append_str(&cursor, out->next);
        arena_reset(a);
        if ((rc = query_run_set_cursor(&q, buf_cstr(&cursor), e)) != 0)
            break;
    }
    out->n_rows = spool->writer.n_rows;
    return rc;
}

int query_run_print(struct query_run *in, const struct query_spec *q, struct err *e)
{
    struct formatted_result r = {0};
    struct result_spool spool;
    struct query_answer result;
    SCOPED(arena_deinit) struct arena a = {0};

    result_spool_init(&spool, &q->form);
    int rc = run_into(in, *q, &spool, &a, &result, e);
    while (was_overwritten(in) && (rc = query_run_open(in, e)) == 0 &&
           (rc = query_run_wait(in, e)) == 0) {
        result_spool_deinit(&spool);
        result_spool_init(&spool, &q->form);
        rc = run_into(in, *q, &spool, &a, &result, e);
    }
    if (rc == 0)
        rc = result_spool_print(&spool, in->args, e);
    if (rc == 0) {
        add_notes(in, &result, &r);
        if (in->in_shell)
            terminal_printf(stdout, "%s\n", buf_cstr(&r.footer));
        terminal_warn(&r.notes);
    }
    formatted_result_deinit(&r);
    result_spool_deinit(&spool);
    return rc;
}

// --- live results ---

struct live_view {
    struct formatted_result last;
    bool printed;
    int lines; // the number of screen lines that the last result took
};

static int64_t last_commit(struct query_run *in)
{
    struct query_spec q = {.sql = "select coalesce(max(id), 0) from _leat_commits"};
    struct query_answer result;
    SCOPED(arena_deinit) struct arena a = {0};

    int64_t id = run(in, &q, "", &a, &result, NULL) == 0 ? result.cells[0].i : -1;
    return id;
}

// Prints one result of a live query, and takes ownership of `r`. On a pipe each result is one line
// of JSON, or ends with an empty line.
static void show(struct live_view *f, enum table_format format, struct formatted_result *r)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    if (format != TABLE_JSON && output_is_screen(stdout)) {
        buf_append_str(&r->footer, "; Ctrl-C to exit");
        output_redraw(&f->lines, buf_bytes(&r->rows), buf_cstr(&r->footer));
    } else if (!f->printed || !bytes_eq(buf_bytes(&r->rows), buf_bytes(&f->last.rows))) {
        if (format == TABLE_JSON)
            json_compact(buf_bytes(&r->rows), &text);
        else
            buf_append_bytes(&text, buf_bytes(&r->rows));
        buf_append_byte(&text, '\n');
        fwrite(text.p, 1, text.n, stdout);
        terminal_warn(&r->notes);
    }
    formatted_result_deinit(&f->last);
    f->last = *r;
    f->printed = true;
}

static int refresh(struct query_run *in, const struct query_spec *q, struct live_view *f,
                   struct err *e)
{
    struct formatted_result r = {0};
    int rc = query_run_open(in, e);

    if (rc == 0)
        rc = run_and_format(in, q, &r, e);
    if (rc == 0)
        show(f, q->form.style.format, &r);
    else
        formatted_result_deinit(&r);
    return rc;
}

// Reruns the query after each commit, and also periodically: the result may depend on the clock,
// and another version of the job may have taken over.
static int follow(struct query_run *in, const struct query_spec *q, struct err *e)
{
    const struct timespec pause = {.tv_nsec = FOLLOW_POLL_MS * 1000000L};
    struct live_view f = {0};
    sigset_t ctrl_c, before;
    int64_t seen = INT64_MIN;
    int quiet = 0, rc = 0;

    sigemptyset(&ctrl_c);
    sigaddset(&ctrl_c, SIGINT);
    sigprocmask(SIG_BLOCK, &ctrl_c, &before);
    do {
        int64_t commit = last_commit(in);
        if (commit != seen || ++quiet == IDLE_POLLS_MAX) {
            rc = refresh(in, q, &f, e);
            seen = commit;
            quiet = 0;
        }
    } while (rc == 0 && !ferror(stdout) && sigtimedwait(&ctrl_c, NULL, &pause) != SIGINT);
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (f.lines > 0)
        fputs("\r\x1b[K", stdout); // erases the "^C" that the terminal has echoed
    formatted_result_deinit(&f.last);
    return rc;
}

int query_run_follow(struct query_run *in, const struct query_spec *q, struct err *e)
{
    struct query_run one = {
        .args = in->args, .job = in->job, .shards = in->shards, .in_shell = in->in_shell};

    if (in->shards.end - in->shards.first == 1)
        return follow(in, q, e);
    close_files(in); // an idle connection would keep a deleted WAL index in use
    query_run_route(&one, q);
    int rc = shard_range_require_one(&one.shards, "a live query", e);
    if (rc == 0)
        rc = query_run_open(&one, e);
    if (rc == 0)
        rc = follow(&one, q, e);
    query_run_deinit(&one);
    return rc;
}

// --- introspection ---

int query_run_explain(struct query_run *in, const struct query_spec *q, struct err *e)
{
    enum { ID, PARENT, DETAIL = 3, COLUMNS };
    struct query_answer steps;
    SCOPED(arena_deinit) struct arena a = {0};

    int rc = read_guard_check(&in->guard, run(in, q, "explain query plan ", &a, &steps, e), e);
    for (size_t i = 0; rc == 0 && steps.n_columns == COLUMNS && i < steps.n_rows; i++) {
        int64_t parent = steps.cells[i * COLUMNS + PARENT].i;
        int indent = 2;
        for (size_t k = i; k-- > 0;) {
            if (steps.cells[k * COLUMNS + ID].i == parent) {
                parent = steps.cells[k * COLUMNS + PARENT].i;
                indent += 2;
            }
        }
        terminal_printf(stdout, "%*s%.*s\n", indent, "",
                        BYTES_FMT(steps.cells[i * COLUMNS + DETAIL].s));
    }
    return rc;
}

const char *query_run_relation(const struct query_run *in, int i)
{
    const struct plan *p = in->plan;

    if (i < p->n_tables)
        return p->tables[i].name;
    return i - p->n_tables < p->n_views ? p->views[i - p->n_tables].name : NULL;
}

int query_run_columns(struct query_run *in, const char *relation, struct arena *a,
                      struct query_answer *out, struct err *e)
{
    SCOPED(buf_deinit) struct buf sql = BUF_EMPTY;

    sql_append_name(&sql, relation);
    buf_append_str(&sql, " limit 0");
    int rc = run(in, &(struct query_spec){.sql = buf_cstr(&sql)}, "select * from ", a, out, e);
    return read_guard_check(&in->guard, rc, e);
}

int query_run_list_relations(struct query_run *in, struct buf *out, struct err *e)
{
    SCOPED(buf_deinit) struct buf columns = BUF_EMPTY;
    struct query_answer result;
    const char *name;
    SCOPED(arena_deinit) struct arena a = {0};
    int rc = 0;

    for (int i = 0; rc == 0 && (name = query_run_relation(in, i)) != NULL; i++) {
        rc = query_run_columns(in, name, &a, &result, e);
        buf_clear(&columns);
        for (size_t k = 0; rc == 0 && k < result.n_columns; k++) {
            buf_printf(&columns, "%s%.*s", k > 0 ? ", " : "", BYTES_FMT(result.columns[k]));
            if (strcmp(result.types[k], "any") != 0)
                buf_printf(&columns, " %s", result.types[k]);
        }
        wrap_append(out, stdout, 2, "%s (%s)", name, buf_cstr(&columns));
    }
    return rc;
}

void query_run_list_queries(const struct query_run *in, const char *flag, struct buf *out)
{
    SCOPED(buf_deinit) struct buf params = BUF_EMPTY;

    for (int i = 0; i < in->plan->n_queries; i++) {
        const struct plan_query *q = &in->plan->queries[i];
        buf_clear(&params);
        for (int k = 0; k < q->n_params; k++) {
            const struct plan_param *p = &q->params[k];
            bool optional = p->nullable || !value_is_nil(&p->fallback);
            buf_printf(&params, optional ? " [%s%s=%s]" : " %s%s=%s", flag, p->name, p->type);
        }
        wrap_append(out, stdout, 2, "%s%s", q->name, buf_cstr(&params));
    }
}

void query_run_offer(const struct query_run *in, const char *query, struct candidates *o)
{
    const struct plan_query *q = query != NULL ? query_run_named(in, query, NULL) : NULL;

    for (int i = 0; query == NULL && i < in->plan->n_queries; i++)
        candidates_add(o, bytes_str(in->plan->queries[i].name));
    for (int i = 0; q != NULL && i < q->n_params; i++)
        candidates_add(o, bytes_str(arena_printf(&o->arena, "%s=", q->params[i].name)));
}

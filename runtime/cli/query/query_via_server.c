// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/query_via_server.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/base64.h"
#include "runtime/base/clock.h"
#include "runtime/base/plural.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/query/result_spool.h"
#include "runtime/client/http_get.h"
#include "runtime/http/query_route.h"
#include "runtime/record/json_put.h"

enum { SERVER_MS = 120 * 1000, RETRY_MS = 200, SQL_ROWS_MAX = 100000 };
enum { EXPORT_WAIT_MS = 3600 * 1000 + SERVER_MS };
enum { STATUS_OK = 200, STATUS_INVALID = 400, STATUS_NOT_FOUND = 404 };
enum { STATUS_UNAVAILABLE = 503, STATUS_POSITION_NOT_REACHED = 504 };

// The progress of splitting a JSON array between its elements.
struct array_scan {
    size_t at;
    int depth;
    bool in_string, is_escaped;
};

struct remote_query {
    const struct query_run *run;
    struct query_spec spec;
    bool exports; // whether --all is sent in the form that leat 0.2.0 lacks
    struct api_client client;
    struct result_spool spool;
    struct arena page; // the headers of the last response
    struct buf head;
    int status;
    struct array_scan scan;
};

bool query_can_use_server(const struct query_run *in, const struct query_spec *q)
{
    SCOPED(api_client_close) struct api_client client = {0};

    if ((q->name == NULL && q->sql == NULL) || args_has(in->args, "--live") ||
        args_has(in->args, "--at"))
        return false;

    bool has_server = api_client_open_data(&client, in->shards.data_dir, &(struct err){0}) == 0;
    return has_server;
}

bool query_needs_server(const struct query_run *in, const struct query_spec *q)
{
    return query_can_use_server(in, q) && shard_range_is_elsewhere(&in->shards);
}

int query_await_upstream(struct query_run *in, struct err *e)
{
    struct bytes position = bytes_str(args_get(in->args, "--min-position", ""));
    SCOPED(api_client_close) struct api_client q = {0};
    struct err why = {0};
    int64_t wait_ms = 0;
    int status = 0, rc = shard_range_connect(&in->shards, &q, &why);

    q.status = &status;
    if (rc == 0)
        rc = query_run_wait_ms(in, &wait_ms, &why);
    for (int i = in->shards.first; rc == 0 && i < in->shards.end; i++) {
        const char *route = arena_printf(&q.arena, "%s&limit=1&upstream=true&min_position=",
                                         shard_range_route(&in->shards, i, &q, "steps"));

        do {
            status = 0;
            rc = api_client_request(&q, api_client_path(&q, route, position, ""), BYTES_NULL, &why);
        } while (status == STATUS_POSITION_NOT_REACHED &&
                 clock_mono_ms(clock_system()) - in->began_ms < wait_ms);
    }
    if (rc != 0 && (status == 0 || status == STATUS_INVALID))
        return e->code;
    *e = why;
    return rc != 0 ? rc : query_run_open(in, e);
}

// --- the request ---

static void add_parameter(struct buf *target, struct bytes name, struct bytes value)
{
    buf_append_byte(target, memchr(target->p, '?', target->n) != NULL ? '&' : '?');
    http_escape(name, target);
    buf_append_byte(target, '=');
    http_escape(value, target);
}

static void write_target(const struct query_run *in, const struct query_spec *q, bool exports,
                         struct buf *out)
{
    const char *shard = args_get(in->args, "--shard", NULL);
    const char *position = args_get(in->args, "--min-position", NULL);

    buf_append_str(out, q->name != NULL ? "/q/" : "/v1/jobs/");
    http_escape(bytes_str(in->job), out);
    buf_append_byte(out, '/');
    http_escape(bytes_str(q->name != NULL ? q->name : "sql"), out);
    buf_append_str(out, exports && q->name != NULL ? ".json" : "");
    for (size_t i = 0; i < q->n_params && q->name != NULL; i++)
        add_parameter(out, q->names[i], q->texts[i]);
    if (shard != NULL && in->shards.count != 1)
        add_parameter(out, BYTES_LIT("shard"), bytes_str(shard));
    if (position != NULL)
        add_parameter(out, BYTES_LIT("min_position"), bytes_str(position));
}

static void write_statement(const struct query_spec *q, bool exports, struct arena *a,
                            struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "sql", q->sql);
    json_put_text(json, "merge", q->merge);
    if (q->json != NULL) {
        json_put_open(json, "json", '[');
        for (char *rest = arena_strdup(a, q->json); rest != NULL;)
            json_put_text(json, NULL, strsep(&rest, ","));
        json_put_close(json, ']');
    }
    if (q->timeout_ms != 0)
        json_put_textf(json, "timeout", "%lldms", (long long)q->timeout_ms);
    if (exports)
        json_put_text(json, "rows", "all");
    else if (q->all)
        json_put_int(json, "limit", SQL_ROWS_MAX);
    json_put_open(json, "params", '{');
    for (size_t i = 0; i < q->n_params; i++)
        json_put_bytes(json, (const char *)arena_copy(a, q->names[i]).p, q->texts[i]);
    json_put_close(json, '}');
    json_put_close(json, '}');
}

// Returns the value of a response header, or NULL.
static char *header_of(struct buf *head, const char *name, struct arena *a)
{
    const char *line = strcasestr(buf_cstr(head), arena_printf(a, "\r\n%s: ", name));
    const char *value = line != NULL ? line + strlen(name) + 4 : NULL;

    return value != NULL ? arena_printf(a, "%.*s", (int)strcspn(value, "\r"), value) : NULL;
}

// --- the response ---

// Turns a token of the response into the cell that a local query has for this type of column.
static bool restore_cell(struct value *cell, const char *type, struct arena *a)
{
    struct bytes blob;

    if (strcmp(type, "json") == 0) // decoding would round its numbers
        return true;
    if (value_force(cell, a, NULL) != 0)
        return false;
    if (strcmp(type, "blob") == 0 && cell->type == VALUE_TEXT && base64_read(cell->s, a, &blob))
        *cell = (struct value){.type = VALUE_BYTES, .s = blob};
    return true;
}

// Copies a row's fields to the next cells. The first row also gives the columns their names.
static int read_row(const struct value *row, struct query_answer *out, struct arena *a,
                    struct err *e)
{
    struct value *cells = out->cells + out->n_rows++ * out->n_columns;
    struct value_iter it;
    int rc = value_is_object(row) && value_count(row) == out->n_columns ? 1 : 0;

    if (rc == 1)
        value_iter_init(&it, row, a);
    for (size_t k = 0; k < out->n_columns && rc == 1; k++)
        rc = value_iter_token(&it, &out->columns[k], &cells[k], e) == 1 &&
             restore_cell(&cells[k], out->types[k], a);
    return rc == 1 ? 0 : err_set(e, LEAT_EPROTO, "the server's response has a malformed row");
}

// Reads an array of rows, or the one row of a query with `one`. `types` is Leat-Types, or NULL.
static int read_rows(const struct value *root, char *types, struct query_answer *out,
                     struct arena *a, struct err *e)
{
    size_t n_rows = value_is_array(root) ? value_count(root) : !value_is_nil(root);
    struct value row = *root;
    struct value_iter it;
    struct bytes name;

    if (value_is_array(root))
        value_iter_init(&it, root, a);
    for (size_t i = 0; i < n_rows; i++) {
        if (value_is_array(root) && value_iter_next(&it, &name, &row, e) != 1)
            return err_set(e, LEAT_EPROTO, "the server's response has a malformed row");
        if (i == 0) {
            out->n_columns = value_count(&row);
            out->columns = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->columns);
            out->types = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->types);
            out->own = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->own);
            out->cells = arena_zalloc(a, (n_rows * out->n_columns + 1) * sizeof *out->cells);
            for (size_t k = 0; k < out->n_columns; k++)
                out->types[k] = types != NULL ? strsep(&types, ";") : "any";
        }
        TRY(read_row(&row, out, a, e));
    }
    return 0;
}

// Reads Leat-Columns, which a result without rows has.
static void read_columns(char *names, struct query_answer *out, struct arena *a)
{
    out->columns = arena_alloc(a, (strlen(names) + 1) * sizeof *out->columns);
    while (names != NULL)
        out->columns[out->n_columns++] = http_unescape(bytes_str(strsep(&names, ";")), false, a);
}

// Reads Leat-System-Columns, which is NULL unless the result has a column of a system table.
static void read_system_columns(char *names, struct query_answer *out)
{
    for (size_t k = 0; k < out->n_columns && names != NULL; k++) {
        const char *name = strsep(&names, ";");

        out->own[k] = name[0] != 0 ? name : NULL;
    }
}

static int put_rows(struct remote_query *r, struct bytes json, struct err *e)
{
    struct query_answer rows = {0};
    SCOPED(arena_deinit) struct arena a = {0};
    struct value root;
    int rc = value_decode(FORMAT_JSON, json, &a, &root, e);

    if (rc == 0) {
        r->spool.writer.form.one = !value_is_array(&root);
        rc = read_rows(&root, header_of(&r->head, "Leat-Types", &a), &rows, &a, e);
        read_system_columns(header_of(&r->head, "Leat-System-Columns", &a), &rows);
    }
    char *names = header_of(&r->head, "Leat-Columns", &a);
    if (rows.n_columns == 0 && names != NULL && r->spec.form.plot == NULL)
        read_columns(names, &rows, &a);
    if (rc == 0 && rows.n_columns > 0)
        rc = r->spool.sink.put(&r->spool.sink, &rows, e);
    return rc;
}

// Returns the offset of the last comma between two rows in the new bytes, or 0.
static size_t find_last_separator(struct array_scan *s, struct bytes json)
{
    size_t found = 0;

    for (; s->at < json.n; s->at++) {
        uint8_t c = json.p[s->at];

        if (s->in_string) {
            s->in_string = s->is_escaped || c != '"';
            s->is_escaped = !s->is_escaped && c == '\\';
            continue;
        }
        s->in_string = c == '"';
        s->depth += (c == '[' || c == '{') - (c == ']' || c == '}');
        if (c == ',' && s->depth == 1)
            found = s->at;
    }
    return found;
}

// Formats the complete rows that have arrived, and leaves the beginning of an array of the others.
static int take_rows(void *arg, struct buf *json, struct err *e)
{
    struct remote_query *r = arg;
    bool splits = json->p[0] == '[' && r->spec.form.plot == NULL;
    size_t comma = splits ? find_last_separator(&r->scan, buf_bytes(json)) : 0;

    if (comma == 0)
        return 0;
    json->p[comma] = ']';
    int rc = put_rows(r, bytes_of(json->p, comma + 1), e);
    json->p[comma] = '[';
    buf_consume(json, comma);
    r->scan.at -= comma;
    return rc;
}

// --- the exchange ---

static int fetch(struct remote_query *r, struct err *e)
{
    const struct query_spec *q = &r->spec;
    SCOPED(buf_deinit) struct buf target = BUF_EMPTY, json = BUF_EMPTY, rest = BUF_EMPTY;
    // An export may be queued, and only the server knows the time limit of a named query.
    int64_t ms = q->name != NULL || q->all ? EXPORT_WAIT_MS : q->timeout_ms + SERVER_MS;
    bool embeds = q->form.style.format == TABLE_JSON || q->form.style.format == TABLE_NDJSON;

    write_target(r->run, q, r->exports, &target);
    if (q->sql != NULL)
        write_statement(q, r->exports, &r->page, &json);
    buf_clear(&r->head);
    r->status = 0;
    r->scan = (struct array_scan){0};
    int rc = http_download(&(struct http_ask){.authority = r->client.at.address,
                                              .path = buf_cstr(&target),
                                              .verb = q->sql != NULL ? "POST" : NULL,
                                              .token = r->client.at.token,
                                              .tls = r->client.at.tls,
                                              .ms = ms,
                                              .accept = embeds ? NULL : QUERY_ACCEPT_UNEMBEDDED,
                                              .head = &r->head,
                                              .status = &r->status},
                           buf_bytes(&json), take_rows, r, &rest, e);
    if (rc == 0)
        rc = put_rows(r, buf_bytes(&rest), e);
    else if (rc == LEAT_ENOTFOUND && header_of(&r->head, "Leat-Types", &r->page) != NULL)
        rc = put_rows(r, BYTES_LIT("null"), e); // a query with `one` has found no row
    return rc;
}

// Sends the request, and repeats it while --wait allows the job more time than the server does.
static int ask(struct remote_query *r, struct err *e)
{
    int64_t wait_ms;
    int rc = query_run_wait_ms(r->run, &wait_ms, e);

    for (bool again = rc == 0; again;) {
        rc = fetch(r, e);
        bool is_transient = r->status == STATUS_UNAVAILABLE &&
                            args_has(r->run->args, "--min-position") &&
                            header_of(&r->head, "Retry-After", &r->page) != NULL;
        again = (r->status == STATUS_POSITION_NOT_REACHED || is_transient) &&
                clock_mono_ms(clock_system()) - r->run->began_ms < wait_ms;
        if (again && is_transient)
            (void)poll(NULL, 0, RETRY_MS);
    }
    return rc;
}

// Tests whether the server may be of release 0.2.0, or has run a query that is named NAME.json.
static bool has_missed_export(struct remote_query *r)
{
    bool is_refused = r->status == STATUS_INVALID || r->status == STATUS_NOT_FOUND;

    if (r->spec.name == NULL)
        return is_refused && header_of(&r->head, "Leat-Job", &r->page) == NULL;
    return (is_refused || r->status == STATUS_OK) &&
           header_of(&r->head, "Leat-Query", &r->page) == NULL;
}

static int ask_all_pages(struct remote_query *r, struct err *e)
{
    int rc = ask(r, e);

    if (r->exports && has_missed_export(r)) {
        result_spool_deinit(&r->spool);
        result_spool_init(&r->spool, &r->spec.form);
        r->exports = false;
        rc = ask(r, e);
    }
    while (rc == 0 && r->spec.all && r->spec.form.plot == NULL) {
        arena_reset(&r->page);
        const char *next = header_of(&r->head, "Leat-Next", &r->page);
        if (next == NULL)
            break;
        rc = query_run_set_cursor(&r->spec, next, e);
        if (rc == 0)
            rc = ask(r, e);
    }
    return rc;
}

static int print_result(struct remote_query *r, struct err *e)
{
    const char *remark = header_of(&r->head, "Leat-Remark", &r->page);
    const char *next = header_of(&r->head, "Leat-Next", &r->page);
    bool is_cut =
        header_of(&r->head, "Leat-Truncated", &r->page) != NULL && !r->spool.writer.form.one;

    if (is_cut && r->spec.all)
        return err_set(e, LEAT_ETOOBIG,
                       "the server has cut the result at %lld row%s: upgrade it, or use --all on "
                       "the machine of the job's owner",
                       COUNTED(r->spool.writer.n_rows));
    if (remark != NULL)
        terminal_printf(stderr, "leat query: %s\n", remark);
    int rc = result_spool_print(&r->spool, r->run->args, e);
    if (is_cut)
        fprintf(stderr, "leat query: truncated at %lld row%s; use --all for all\n",
                COUNTED(r->spool.writer.n_rows));
    if (next != NULL)
        terminal_printf(stderr, QUERY_MORE_PAGES, next);
    return rc;
}

// Locates the server that the command names. Here, --wait is for the job and not for the server.
static int open_remote(struct api_client *client, const struct args *given, struct err *e)
{
    static const char *const options[] = {"--http", "--token-file", "--ca-file", "--data"};
    struct args a = {.command = given->command};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(options) && rc == 0; i++)
        if (args_has(given, options[i]))
            rc = args_add(&a, options[i], args_get(given, options[i], NULL), e);
    return rc == 0 ? endpoint_http(&a, &client->arena, &client->at, e) : rc;
}

int query_via_server(const struct query_run *in, const struct query_spec *q, struct err *e)
{
    if (q->name != NULL && q->timeout_ms != 0)
        return err_set(e, LEAT_EUSAGE,
                       "--timeout cannot change the time limit of query %s, which runs in the "
                       "server: set `timeout` in the query, or use --all for a default of 60s",
                       q->name);

    struct remote_query r = {.run = in, .spec = *q, .exports = q->all};
    bool is_remote = in->shards.remote != NULL;
    int rc = is_remote ? open_remote(&r.client, in->args, e)
                       : api_client_open_data(&r.client, in->shards.data_dir, e);

    result_spool_init(&r.spool, &q->form);
    if (rc == 0)
        rc = ask_all_pages(&r, e);
    if (rc == 0)
        rc = print_result(&r, e);
    else if (!is_remote && shard_range_is_elsewhere(&in->shards))
        err_wrap(e, rc, "job %s runs in another process", in->job);
    result_spool_deinit(&r.spool);
    api_client_close(&r.client);
    arena_deinit(&r.page);
    buf_deinit(&r.head);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/query_via_server.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/plural.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/client/http_get.h"
#include "runtime/record/json_put.h"

enum { SERVER_MS = 120 * 1000, RETRY_MS = 200, SQL_ROWS_MAX = 100000 };
enum { STATUS_UNAVAILABLE = 503, STATUS_POSITION_NOT_REACHED = 504 };

bool query_can_use_server(const struct query_run *in, const struct query_spec *q)
{
    struct api_client client;

    if ((q->name == NULL && q->sql == NULL) || args_has(in->args, "--live") ||
        args_has(in->args, "--at"))
        return false;

    bool has_server = api_client_open_data(&client, in->shards.data_dir, &(struct err){0}) == 0;
    api_client_close(&client);
    return has_server;
}

bool query_needs_server(const struct query_run *in, const struct query_spec *q)
{
    return query_can_use_server(in, q) && shard_range_is_elsewhere(&in->shards);
}

// --- the request ---

static void add_parameter(struct buf *target, struct bytes name, struct bytes value)
{
    buf_append_byte(target, memchr(target->p, '?', target->n) != NULL ? '&' : '?');
    http_escape(name, target);
    buf_append_byte(target, '=');
    http_escape(value, target);
}

static void write_target(const struct query_run *in, const struct query_spec *q, struct buf *out)
{
    const char *shard = args_get(in->args, "--shard", NULL);
    const char *position = args_get(in->args, "--min-position", NULL);

    buf_append_str(out, q->name != NULL ? "/q/" : "/v1/jobs/");
    http_escape(bytes_str(in->job), out);
    buf_append_byte(out, '/');
    http_escape(bytes_str(q->name != NULL ? q->name : "sql"), out);
    for (size_t i = 0; i < q->n_params && q->name != NULL; i++)
        add_parameter(out, q->names[i], q->texts[i]);
    if (shard != NULL && in->shards.count > 1)
        add_parameter(out, BYTES_LIT("shard"), bytes_str(shard));
    if (position != NULL)
        add_parameter(out, BYTES_LIT("min_position"), bytes_str(position));
}

static void write_statement(const struct query_spec *q, struct arena *a, struct buf *json)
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
    if (q->all)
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

// Sends the request, and repeats it while --wait allows the job more time than the server does.
static int ask(const struct query_run *in, const struct query_spec *q, struct api_client *client,
               struct buf *head, struct buf *body, struct err *e)
{
    struct buf target = BUF_EMPTY, json = BUF_EMPTY;
    int64_t wait_ms;
    int rc = query_run_wait_ms(in, &wait_ms, e);

    write_target(in, q, &target);
    if (q->sql != NULL)
        write_statement(q, &client->arena, &json);
    for (bool again = rc == 0; again;) {
        int status = 0;

        buf_clear(head);
        buf_clear(body);
        rc = http_ask(&(struct http_ask){.authority = client->at.address,
                                         .path = buf_cstr(&target),
                                         .verb = q->sql != NULL ? "POST" : NULL,
                                         .token = client->at.token,
                                         .ms = SERVER_MS,
                                         .head = head,
                                         .status = &status},
                      buf_bytes(&json), body, e);
        bool is_transient = status == STATUS_UNAVAILABLE && args_has(in->args, "--min-position") &&
                            header_of(head, "Retry-After", &client->arena) != NULL;
        again = (status == STATUS_POSITION_NOT_REACHED || is_transient) &&
                clock_mono_ms(clock_system()) - in->began_ms < wait_ms;
        if (again && is_transient)
            (void)poll(NULL, 0, RETRY_MS);
    }
    buf_deinit(&target);
    buf_deinit(&json);
    return rc;
}

// --- the response ---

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
        rc = value_iter_next(&it, &out->columns[k], &cells[k], e);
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
    int rc = 0;

    if (value_is_array(root))
        value_iter_init(&it, root, a);
    for (size_t i = 0; i < n_rows && rc == 0; i++) {
        if (value_is_array(root) && value_iter_next(&it, &name, &row, e) != 1)
            return err_set(e, LEAT_EPROTO, "the server's response has a malformed row");
        if (i == 0) {
            out->n_columns = value_count(&row);
            out->columns = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->columns);
            out->types = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->types);
            out->own = arena_zalloc(a, (out->n_columns + 1) * sizeof *out->own);
            out->cells = arena_zalloc(a, (n_rows * out->n_columns + 1) * sizeof *out->cells);
        }
        rc = read_row(&row, out, a, e);
    }
    for (size_t k = 0; k < out->n_columns; k++)
        out->types[k] = types != NULL ? strsep(&types, ";") : "any";
    return rc;
}

static int print_result(const struct query_run *in, const struct query_spec *q, struct buf *head,
                        const struct value *root, struct arena *a, struct err *e)
{
    const char *remark = header_of(head, "Leat-Remark", a);
    struct result_format form = q->form;
    struct query_answer rows = {0};
    struct buf text = BUF_EMPTY;
    int rc = read_rows(root, header_of(head, "Leat-Types", a), &rows, a, e);

    form.one = !value_is_array(root);
    form.style.width = terminal_width(stdout);
    if (rc == 0 && remark != NULL)
        terminal_printf(stderr, "leat query: %s\n", remark);
    if (rc == 0 && rows.n_rows == 0 && form.style.format != TABLE_JSON)
        return 0; // JSON names the columns only in rows
    if (rc == 0)
        rc = result_append(&rows, &form, &text, e);
    if (rc == 0)
        output_page(in->args, buf_bytes(&text));
    if (rc == 0 && header_of(head, "Leat-Truncated", a) != NULL)
        fprintf(stderr, "leat query: truncated at %lld row%s; use --all%s for all\n",
                COUNTED(rows.n_rows), q->all || q->name != NULL ? " on the owner's machine" : "");
    buf_deinit(&text);
    return rc;
}

int query_via_server(const struct query_run *in, const struct query_spec *q, struct err *e)
{
    struct buf head = BUF_EMPTY, body = BUF_EMPTY;
    struct value root = VALUE_OF_MISSING;
    struct api_client client;
    int rc = api_client_open_data(&client, in->shards.data_dir, e);

    if (rc == 0)
        rc = ask(in, q, &client, &head, &body, e);
    if (rc == 0)
        rc = value_decode(FORMAT_JSON, buf_bytes(&body), &client.arena, &root, e);
    else if (rc == LEAT_ENOTFOUND && header_of(&head, "Leat-Types", &client.arena) != NULL)
        rc = 0; // a query with `one` has run, and has found no row
    else if (shard_range_is_elsewhere(&in->shards))
        err_wrap(e, rc, "job %s runs in another process", in->job);
    if (rc == 0)
        rc = print_result(in, q, &head, &root, &client.arena, e);
    api_client_close(&client);
    buf_deinit(&head);
    buf_deinit(&body);
    return rc;
}

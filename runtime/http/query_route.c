// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/query_route.h"

#include "runtime/base/err_tag.h"
#include "runtime/base/http_escape.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/http/confirmed_responses.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/export/query_export.h"
#include "runtime/http/login/end_users.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/http/shard_routing.h"
#include "runtime/http/upstream_positions.h"
#include "runtime/record/csv_put.h"
#include "runtime/record/json_put.h"

void query_route_failed(struct http_call *c, const struct http_job *j, const struct plan_query *q,
                        const struct err *e)
{
    bool is_end_user = c->caller->kind == CALLER_END_USER;
    struct err redacted = *e;

    if (is_end_user) {
        end_user_redact(&redacted);
        e = &redacted;
    }
    if (e->tag == ERR_TAG_DENIED)
        end_user_failed(c, e);
    else if (e->tag == ERR_TAG_NEEDS_SHARD)
        http_answer_problem(&c->answer, 400, "needs-shard",
                            "%s: add ?shard=N for one shard's rows, or `merge` for those of all",
                            e->text);
    else if (e->tag == ERR_TAG_INVALID_JSON)
        http_answer_problem(&c->answer, 500, "invalid-json", "%s", e->text);
    else if (e->code == LEAT_EKEY)
        http_answer_problem(&c->answer, 500, "page-order", "%s", e->text);
    else if (e->code == LEAT_ENOSPC)
        http_answer_problem(&c->answer, 507, NULL, "%s", e->text);
    else if (e->code == LEAT_EINVAL || e->code == LEAT_ENUMBER)
        http_answer_problem(&c->answer, 400, q != NULL ? "parameter" : NULL, "%s", e->text);
    else if (e->code == LEAT_ESQL || e->code == LEAT_ETIMEDOUT || e->code == LEAT_ETOOBIG)
        http_answer_failed(&c->answer, e);
    else
        http_answer_problem(&c->answer, 503, NULL, "%s", e->text);
    json_put_text(&c->answer.body, "job", j->name);
    if (q == NULL || j->file == NULL || is_end_user)
        return;
    json_put_text(&c->answer.body, "file", j->file);
    json_put_int(&c->answer.body, "line", q->line);
}

static struct query_reader *borrow(struct http_call *c, struct http_job *j)
{
    struct err e;
    struct query_reader *r = j->borrow(j, &e);

    if (r == NULL)
        http_answer_problem(&c->answer, 503, NULL, "%s", e.text);
    return r;
}

static bool await_position(struct http_call *c, struct http_job *j, bool through_other_jobs)
{
    struct query_reader *r;
    struct err e;
    int rc;

    if (c->min_position.n == 0)
        return true;
    r = borrow(c, j);
    if (r == NULL)
        return false;
    rc = r->ops->reached(r, c->min_position, &e);
    bool is_upstream = rc < 0 && e.tag == ERR_TAG_TOPIC_NOT_READ && through_other_jobs;
    if (is_upstream)
        rc = upstream_positions_await(c, j, r, &e);
    j->give_back(j, r);
    if (is_upstream && rc == 0)
        return false;
    if (rc == 0 && j->halted)
        rc = err_set(&e, LEAT_ESTOPPED, "job %s is being restarted: try again", j->name);
    if (rc < 0)
        query_route_failed(c, j, NULL, &e);
    if (rc == 0) {
        job_progress_hurry(j->progress, 0);
        waits_request(c, j->name, j->name);
    }
    return rc == 1;
}

bool query_route_await(struct http_call *c, struct http_job *j)
{
    bool upstream = c->route != NULL && (c->route->awaits_upstream || http_bool(c, "upstream"));

    return await_position(c, j, upstream);
}

bool query_route_reached(struct http_call *c, struct http_job *j)
{
    http_call_uses_job(c, j);
    if (j->version > 0)
        http_answer_header(&c->answer, "Leat-Job", "%s@%d", j->name, j->version);
    return await_position(c, j, true);
}

// Limit TYPES_COLUMNS_MAX (Queries, count): Columns whose types the header `Leat-Types` lists,
// since a longer header would be too long for some proxies.
enum { TYPES_COLUMNS_MAX = 200 };
enum { NAMES_BYTES_MAX = 2000 };

static void tell_types(struct http_call *c, const struct query_answer *rows)
{
    struct buf types = BUF_EMPTY;

    for (size_t k = 0; k < rows->n_columns; k++) {
        buf_append_str(&types, k > 0 ? ";" : "");
        buf_append_str(&types, rows->types[k]);
    }
    http_answer_header(&c->answer, "Leat-Types", "%s", buf_cstr(&types));
    buf_deinit(&types);
}

static bool asks_for_text(struct http_call *c)
{
    return bytes_eq_str(bytes_str(http_header(c, "Accept")), QUERY_ACCEPT_UNEMBEDDED);
}

// Sends query_answer.own, with which `leat query` formats the cells of system tables.
static void tell_system_columns(struct http_call *c, const struct query_answer *rows)
{
    struct buf names = BUF_EMPTY;

    for (size_t k = 0; k < rows->n_columns; k++) {
        http_escape(bytes_str(rows->own[k] != NULL ? rows->own[k] : ""), &names);
        buf_append_byte(&names, ';');
    }
    if (names.n > rows->n_columns && names.n <= NAMES_BYTES_MAX)
        http_answer_header(&c->answer, "Leat-System-Columns", "%s", buf_cstr(&names));
    buf_deinit(&names);
}

// Names the columns of a result without rows, whose JSON does not.
static void tell_columns(struct http_call *c, const struct query_answer *rows)
{
    struct buf names = BUF_EMPTY;

    for (size_t k = 0; k < rows->n_columns; k++) {
        buf_append_str(&names, k > 0 ? ";" : "");
        http_escape(rows->columns[k], &names);
    }
    if (names.n > 0 && names.n <= NAMES_BYTES_MAX)
        http_answer_header(&c->answer, "Leat-Columns", "%s", buf_cstr(&names));
    buf_deinit(&names);
}

static enum MHD_Result repeat_parameter(void *link, enum MHD_ValueKind kind, const char *name,
                                        size_t name_size, const char *value, size_t value_size)
{
    (void)kind;
    if (bytes_eq_str(bytes_of(name, name_size), "after"))
        return MHD_YES;
    http_escape(bytes_of(name, name_size), link);
    buf_append_byte(link, '=');
    http_escape(bytes_of(value, value_size), link);
    buf_append_byte(link, '&');
    return MHD_YES;
}

// The link has only a query string, so that it also holds behind a proxy that rewrites the path.
static void link_next_page(struct http_call *c, const char *cursor)
{
    struct buf others = BUF_EMPTY;

    call_each_parameter(c, repeat_parameter, &others);
    http_answer_header(&c->answer, "Leat-Next", "%s", cursor);
    http_answer_header(&c->answer, "Link", "<?%safter=%s>; rel=\"next\"", buf_cstr(&others),
                       cursor);
    buf_deinit(&others);
}

void query_route_headers(struct http_call *c, const struct query_answer *rows)
{
    if (rows->next != NULL)
        link_next_page(c, rows->next);
    if (rows->position.n > 0)
        http_answer_header(&c->answer, "Leat-Position", "%.*s", BYTES_FMT(rows->position));
    if (rows->n_columns > 0 && rows->n_columns <= TYPES_COLUMNS_MAX)
        tell_types(c, rows);
    if (rows->own != NULL && asks_for_text(c))
        tell_system_columns(c, rows);
    if (rows->n_before + rows->n_rows == 0)
        tell_columns(c, rows);
    if (rows->truncated)
        http_answer_header(&c->answer, "Leat-Truncated", "1");
    if (rows->warning != NULL && rows->remark != NULL)
        http_answer_header(&c->answer, "Leat-Remark", "%.140s; types may be lost: %.140s",
                           rows->warning, rows->remark);
    else if (rows->warning != NULL)
        http_answer_header(&c->answer, "Leat-Remark", "%.280s", rows->warning);
    else if (rows->remark != NULL)
        http_answer_header(&c->answer, "Leat-Remark", "types may be lost: %.280s", rows->remark);
}

int query_route_put_rows(struct http_call *c, struct query_answer rows, bool one, struct err *e)
{
    if (asks_for_text(c))
        rows.json = NULL;
    if (!http_format_is_csv(c->format) && c->format != HTTP_NDJSON)
        return query_answer_json(&rows, one, &c->answer.body, e);
    c->answer.type = http_format_type(c->format);
    if (one)
        rows.n_rows = 1;
    return http_rows_of_query(c->format, &rows, &c->answer.body, e);
}

// This is an everyday answer, which programs may compare as a whole. So it has only the member
// `error`, unless the client asks for a problem.
static void answer_no_row(struct http_call *c, const char *query)
{
    const char *text = arena_printf(&c->arena, "%s: no row", query);

    http_answer_problem(&c->answer, 404, "no-row", "%s", text);
    if (reply_wants_problem(c))
        return;
    buf_clear(&c->answer.body);
    json_put_open(&c->answer.body, NULL, '{');
    json_put_text(&c->answer.body, "error", text);
}

// Limit ETAG_BYTES_MAX (Queries, bytes): The value of a query's `etag` column. If the value is
// longer or null, the `ETag` is a hash of the result, as without that option.
enum { ETAG_BYTES_MAX = 200 };

// Makes a cell the response's ETag. With NULL or a long value the ETag stays a hash of the body.
static void set_etag(struct http_call *c, const struct value *cell)
{
    struct buf text = BUF_EMPTY, tag = BUF_EMPTY;

    if (!value_is_nil(cell) && value_key_bytes(cell, &text, NULL) == 0 &&
        text.n <= ETAG_BYTES_MAX) {
        http_escape(buf_bytes(&text), &tag);
        http_answer_header(&c->answer, "ETag", "\"%s\"", buf_cstr(&tag));
        http_answer_header(&c->answer, "Vary", "Accept"); // JSON and CSV have the same tag
    }
    buf_deinit(&text);
    buf_deinit(&tag);
}

void query_route_warn_of_null(struct http_call *c, struct query_answer *rows)
{
    rows->warning = rows->warning == NULL
                        ? CSV_LONE_NULL_WARNING
                        : arena_printf(&c->arena, "%s; " CSV_LONE_NULL_WARNING, rows->warning);
}

int query_route_respond(struct http_call *c, struct query_answer *rows, const char *one,
                        struct err *e)
{
    if (http_rows_lose_null(c->format, rows))
        query_route_warn_of_null(c, rows);
    query_route_headers(c, rows);
    c->answer.tagged = true;
    if (rows->etag != NULL)
        set_etag(c, rows->etag);
    if (one == NULL || rows->n_rows > 0)
        return query_route_put_rows(c, *rows, one != NULL, e);
    answer_no_row(c, one);
    return 0;
}

struct reader_source {
    struct export_source base;
    struct query_reader *reader;
    struct buf *body;
    int version;
};

static int run_on_reader(struct export_source *base, const struct query_request *q, struct arena *a,
                         struct query_answer *out, struct err *e)
{
    struct reader_source *s = container_of(base, struct reader_source, base);

    if (!base->is_part)
        return s->reader->ops->run(s->reader, q, a, out, e);
    if (!query_request_merges(q))
        return err_set(e, LEAT_EAGAIN, "in version %d the query has no merge", s->version);
    return s->reader->ops->run_part(s->reader, q, s->body, e);
}

void query_route_answer(struct http_call *c, struct http_job *j, const struct query_request *q)
{
    struct query_reader *r = export_defers(c, q) ? NULL : borrow(c, j);
    struct reader_source source = {
        {run_on_reader, j->name, shard_route_wants_part(c)}, r, &c->answer.body, j->version};
    struct err e;

    if (r == NULL)
        return;
    if (source.base.is_part)
        c->answer.type = SHARD_PART_TYPE;
    int rc = export_respond(c, &source.base, q, &e);
    j->give_back(j, r);
    request_of(c)->needs_worker |= rc == LEAT_ETIMEDOUT;
    if (rc != 0)
        query_route_failed(c, j, q->named, &e);
}

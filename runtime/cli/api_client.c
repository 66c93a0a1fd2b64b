// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/api_client.h"

#include "runtime/cli/json_rows_as_table.h"
#include "runtime/client/http_get.h"
#include "runtime/datadir/admin.h"
#include "runtime/http/route_call.h"

enum { DEFAULT_TIMEOUT_MS = 120000 }; // long, since a job responds only between its batches

int api_client_open(struct api_client *q, const struct args *a, struct err *e)
{
    *q = (struct api_client){.args = a, .root = VALUE_OF_MISSING};
    return endpoint_http(a, &q->arena, &q->at, e);
}

int api_client_open_data(struct api_client *q, const char *data_dir, struct err *e)
{
    struct admin admin;

    *q = (struct api_client){.root = VALUE_OF_MISSING};
    TRY(admin_read(data_dir, &q->arena, &admin, e));
    q->at = (struct endpoint){.address = admin.http, .token = admin.token};
    return 0;
}

void api_client_close(struct api_client *q)
{
    arena_deinit(&q->arena);
}

const char *api_client_path(struct api_client *q, const char *before, struct bytes name,
                            const char *after)
{
    SCOPED(buf_deinit) struct buf escaped = BUF_EMPTY;

    http_escape(name, &escaped);
    const char *path = arena_printf(&q->arena, "%s%s%s", before, buf_cstr(&escaped), after);

    return path;
}

int api_client_send(const struct api_client *q, const char *method, const char *path,
                    struct bytes body, struct buf *response, struct err *e)
{
    struct http_ask how = {.authority = q->at.address,
                           .path = path,
                           .verb = method,
                           .token = q->at.token,
                           .headers = q->headers,
                           .tls = q->at.tls,
                           .status = q->status,
                           .ms = q->timeout_ms > 0 ? q->timeout_ms : DEFAULT_TIMEOUT_MS};

    buf_clear(response);
    return http_ask(&how, body, response, e);
}

// Stores and decodes the response of a request that has returned `rc`.
static int keep_response(struct api_client *q, int rc, struct buf *response, struct err *e)
{
    q->json = arena_move(&q->arena, response);
    if (rc == 0 && (value_decode(FORMAT_JSON, q->json, &q->arena, &q->root, e) != 0 ||
                    !value_is_object(&q->root)))
        rc = err_set(e, LEAT_EPROTO, "the server at %s://%s is not leat",
                     q->at.tls != NULL ? "https" : "http", q->at.address);
    if (rc != 0)
        q->root = VALUE_OF_MISSING;
    return rc;
}

int api_client_request(struct api_client *q, const char *path, struct bytes body, struct err *e)
{
    struct buf response = BUF_EMPTY;
    int rc = api_client_send(q, body.n > 0 ? "POST" : "GET", path, body, &response, e);

    return keep_response(q, rc, &response, e);
}

int api_client_request_command(struct api_client *q, const char *path, struct bytes body,
                               struct err *e)
{
    struct value problem;
    int rc = api_client_request(q, path, body, e);

    if (rc == LEAT_EINVAL && value_decode(FORMAT_JSON, q->json, &q->arena, &problem, NULL) == 0 &&
        strcmp(json_get_text(&problem, "code", "", &q->arena), "parameter") == 0)
        rc = e->code = LEAT_EUSAGE;
    return rc;
}

int api_client_send_call(struct api_client *q, const struct api_call *call, struct buf *response,
                         struct err *e)
{
    const char *pattern = call->route->path, *parameter = pattern + strcspn(pattern, ":*");
    SCOPED(buf_deinit) struct buf path = BUF_EMPTY;

    buf_append(&path, pattern, (size_t)(parameter - pattern));
    if (*parameter != 0)
        http_escape(bytes_str(call->name), &path);
    buf_append_str(&path, parameter + strcspn(parameter, "/"));
    if (bytes_str(call->query).n > 0)
        buf_printf(&path, "?%s", call->query);
    return api_client_send(q, call->route->verb, buf_cstr(&path), call->body, response, e);
}

int api_client_call(struct api_client *q, struct api_call call, struct err *e)
{
    struct buf response = BUF_EMPTY;
    int rc = (q->transport != NULL ? q->transport : api_client_send_call)(q, &call, &response, e);

    return keep_response(q, rc, &response, e);
}

struct value_array api_client_array(struct api_client *q, const struct value *object,
                                    const char *name)
{
    return json_rows_of(json_get(object, name, &q->arena), &q->arena);
}

const char *api_client_text(struct api_client *q, const struct value *object, const char *name)
{
    return (const char *)json_rows_cell_text(json_get(object, name, &q->arena), &q->arena).p;
}

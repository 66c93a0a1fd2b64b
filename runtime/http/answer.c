// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/answer.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "runtime/base/err_tag.h"
#include "runtime/record/json_put.h"

// The first row of a status is its default, and the last row stands for every other status.
static const struct problem_kind {
    int status;
    const char *code, *title;
} kinds[] = {
    {400, "request", "The request is invalid"},
    {401, "login", "Authentication is required"},
    {403, "origin", "The request is forbidden"},
    {404, "not-found", "The resource was not found"},
    {405, "method", "The method is not allowed"},
    {408, "timeout", "The request timed out"},
    {409, "conflict", "The request conflicts with the current state"},
    {412, "wrong_version", "The entity has another version"},
    {413, "too-large", "The content is too large"},
    {415, "content-type", "The Content-Type is not accepted"},
    {421, "host", "The Host is not known"},
    {422, "key_reused", "The idempotency key belongs to another command"},
    {422, "timeout", "The time limit was exceeded"},
    {429, "quota", "The quota is used up"},
    {501, "unsupported", "The server does not support this"},
    {503, "unavailable", "The service is unavailable"},
    {504, "position", "The position has not been reached"},
    {507, "no-space", "The server lacks disk space"},
    {0, "request", "The request failed"},
};

void http_answer_deinit(struct http_answer *a)
{
    buf_deinit(&a->body);
    buf_deinit(&a->headers);
}

void http_answer_header(struct http_answer *a, const char *name, const char *fmt, ...)
{
    size_t at;
    va_list ap;

    buf_append(&a->headers, name, strlen(name) + 1);
    at = a->headers.n;
    va_start(ap, fmt);
    buf_vprintf(&a->headers, fmt, ap);
    va_end(ap);
    for (; at < a->headers.n; at++)
        if (a->headers.p[at] < ' ' || a->headers.p[at] >= 0x7f)
            a->headers.p[at] = '?';
    buf_append_byte(&a->headers, 0);
}

void http_answer_problem(struct http_answer *a, int status, const char *code, const char *fmt, ...)
{
    const struct problem_kind *kind = kinds;
    char text[2 * ERR_TEXT_MAX];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    while (kind->status != 0 && kind->status != status)
        kind++;
    if (code != NULL && kind->status != 0 && kind[1].status == status &&
        strcmp(kind[1].code, code) == 0)
        kind++;
    if (code == NULL)
        code = kind->code;
    a->status = status;
    a->problem = true;
    buf_clear(&a->body);
    json_put_open(&a->body, NULL, '{');
    json_put_text(&a->body, "error", text);
    json_put_textf(&a->body, "type", "/console/help#%s", code);
    json_put_text(&a->body, "title", kind->title);
    json_put_int(&a->body, "status", status);
    json_put_text(&a->body, "code", code);
    json_put_text(&a->body, "detail", text);
}

static int status_of(int code)
{
    switch (code) {
    case LEAT_EINVAL:
    case LEAT_EUSAGE:
    case LEAT_ERANGE:
    case LEAT_ESQL:
    case LEAT_ELOAD:
    case LEAT_EDECODE:
    case LEAT_ESCHEMA:
    case LEAT_ENUMBER:
    case LEAT_ETYPE:
    case LEAT_ETIME:
    case LEAT_EKEY:
        return 400;
    case LEAT_ENOTFOUND:
        return 404;
    case LEAT_ETIMEDOUT:
        return 408;
    case LEAT_EEXISTS:
        return 409;
    case LEAT_ETOOBIG:
        return 413;
    case LEAT_EUNSUPPORTED:
        return 501;
    default:
        return 503;
    }
}

void http_answer_failed(struct http_answer *a, const struct err *e)
{
    const char *code = e->code == LEAT_ESQL ? "sql" : NULL;

    // Browsers repeat a request after 408, and many proxies and libraries after a 5xx.
    if (e->code == LEAT_ETIMEDOUT && e->tag == ERR_TAG_TOO_SLOW)
        http_answer_problem(a, 422, "timeout", "%s", e->text);
    else
        http_answer_problem(a, status_of(e->code), code, "%s", e->text);
}

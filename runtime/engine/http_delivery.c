// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/http_delivery.h"

#include <ctype.h>
#include <stdio.h>

#include "runtime/base/base64.h"
#include "runtime/base/bytes_split.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

// --- requests ---

static struct bytes trimmed(struct bytes b)
{
    while (b.n > 0 && (b.p[0] == ' ' || b.p[0] == '\t'))
        b = bytes_of(b.p + 1, b.n - 1);
    while (b.n > 0 && (b.p[b.n - 1] == ' ' || b.p[b.n - 1] == '\t'))
        b.n--;
    return b;
}

struct http_options http_options_of(const struct delivery *d)
{
    struct bytes rest = delivery_request_options(d), first = bytes_take_until(&rest, '\n'),
                 words = first;
    struct bytes method = bytes_take_until(&words, ' ');

    return (struct http_options){
        .method = method.n > 0 ? method : BYTES_LIT("POST"),
        .words = bytes_is_null(words) ? BYTES_LIT("") : bytes_of(first.p + method.n, words.n + 1),
        .headers = bytes_is_null(rest) ? BYTES_LIT("") : rest};
}

bool http_next_header(struct bytes *lines, struct bytes *name, struct bytes *value)
{
    while (lines->n > 0) {
        struct bytes line = bytes_take_until(lines, '\n');

        *name = bytes_take_until(&line, ':');
        *value = trimmed(line);
        if (!bytes_is_null(line) && name->n > 0 && trimmed(*name).n == name->n)
            return true;
    }
    return false;
}

void http_put_key(struct buf *out, struct bytes key)
{
    struct value v = value_of_key(key), parts;
    struct arena a = {0};

    json_put_name(out, "key");
    size_t start = out->n;
    bool is_composite = v.type == VALUE_BYTES &&
                        value_decode(FORMAT_MSGPACK, key, &a, &parts, NULL) == 0 &&
                        value_is_array(&parts) && value_write_json(&parts, out, NULL) == 0;

    if (!is_composite) {
        out->n = start;
        int rc = value_write_json(value_is_nil(&v) ? &VALUE_OF_NULL : &v, out, NULL);
        ASSERT(rc == 0);
    }
    arena_deinit(&a);
}

void http_request_body(const struct sink_request *r, struct buf *out)
{
    if (r->items[0]->batch <= 1) {
        buf_append_bytes(out, r->items[0]->body);
        return;
    }
    buf_append_byte(out, '[');
    for (size_t i = 0; i < r->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "id", r->items[i]->id);
        http_put_key(out, r->items[i]->key);
        json_put_raw(out, "data", r->items[i]->body);
        buf_append_byte(out, '}');
    }
    buf_append_byte(out, ']');
}

bool http_has_content_type(struct bytes lines)
{
    struct bytes name, value;

    while (http_next_header(&lines, &name, &value))
        if (bytes_eq_str(name, "Content-Type"))
            return true;
    return false;
}

static bool has_word(const struct delivery *d, const char *word);

bool http_has_own_path(const struct delivery *d)
{
    return has_word(d, HTTP_OWN_PATH);
}

struct bytes http_job_headers(const struct delivery *d)
{
    struct bytes all = http_options_of(d).headers, rest = all, name, value;

    while (http_next_header(&rest, &name, &value))
        if (bytes_eq_str(name, HTTP_OPERATION))
            return bytes_of(all.p, (size_t)(name.p - all.p));
    return all;
}

void http_put_request(struct buf *out, const struct delivery *d)
{
    struct http_options o = http_options_of(d);
    bool is_json = d->body.n > 0 && !http_has_content_type(o.headers);
    struct bytes name, value;
    struct arena a = {0};

    json_put_string(out, "method", o.method);
    json_put_string(out, "path", d->target);
    json_put_open(out, "headers", '{');
    while (http_next_header(&o.headers, &name, &value))
        json_put_string(out, (const char *)arena_copy(&a, name).p, value);
    json_put_close(out, '}');
    if (is_json) {
        json_put_raw(out, "body", d->body);
    } else if (bytes_is_utf8(d->body)) {
        json_put_string(out, "body", d->body);
    } else {
        json_put_name(out, "body_base64");
        buf_append_byte(out, '"');
        base64_append(out, d->body);
        buf_append_byte(out, '"');
    }
    arena_deinit(&a);
}

void http_make_deletion(struct delivery *d, struct arena *a)
{
    struct http_options o = http_options_of(d);
    bool is_delete = has_word(d, HTTP_SENDS_DELETE);
    struct bytes name, value, method = is_delete ? BYTES_LIT("DELETE") : o.method;
    struct buf out = BUF_EMPTY;

    d->body = is_delete || http_has_content_type(o.headers) ? BYTES_LIT("") : BYTES_LIT("null");
    buf_printf(&out, "%.*s%.*s\n", BYTES_FMT(method), BYTES_FMT(o.words));
    while (http_next_header(&o.headers, &name, &value)) {
        if (bytes_eq_str(name, HTTP_OPERATION))
            value = BYTES_LIT("delete");
        if (!is_delete || !bytes_eq_str(name, "Content-Type"))
            buf_printf(&out, "%.*s: %.*s\n", BYTES_FMT(name), BYTES_FMT(value));
    }
    d->options = arena_move(a, &out);
}

// --- responses ---

static bool has_word(const struct delivery *d, const char *word)
{
    struct bytes words = http_options_of(d).words;

    return words.n > 0 && memmem(words.p, words.n, word, strlen(word)) != NULL;
}

static bool is_accepted(const struct delivery *d, int status)
{
    char word[16];

    (void)snprintf(word, sizeof word, " %03d", status);
    return has_word(d, word);
}

enum outcome_kind http_outcome_kind(const struct delivery *d, int status)
{
    if (status / 100 == 2 || (status != 0 && is_accepted(d, status)))
        return OUTCOME_DONE;
    switch (status) {
    case 429:
        return OUTCOME_UNAVAILABLE;
    case 410: // a pause for one record's resource would come back after every `resume`
        return has_word(d, HTTP_OWN_PATH) ? OUTCOME_REJECTED : OUTCOME_GONE;
    case 408: // these three pass by themselves
    case 409:
    case 425:
    case 401: // the others usually come from a wrong setting, which affects every record
    case 403:
    case 404:
    case 405:
    case 407:
        return OUTCOME_RETRY;
    default:
        return status / 100 == 4 ? OUTCOME_REJECTED : OUTCOME_RETRY;
    }
}

static const char *advice_for(const struct delivery *d, int status)
{
    if (is_accepted(d, status))
        return " (`accept` applies to single records, so the batch is halved)";
    if (status == 303)
        return " (leat does not follow redirects: if this one means success, add 303 to `accept`)";
    if (status == 404 && bytes_eq_str(http_options_of(d).method, "DELETE"))
        return " (if this means already deleted, add 404 to `accept`; otherwise check the sink's "
               "URL and the job's `path`)";
    if (status / 100 == 3)
        return " (leat does not follow redirects: put the new URL into leat.lua)";
    if (status == 401 || status == 403)
        return " (check the sink's `headers` and `secret_file` in leat.lua)";
    if (status == 404 || status == 405)
        return " (check the sink's URL, and the job's `path` and `method`)";
    return "";
}

static bool has_header(struct bytes lines, const char *wanted)
{
    struct bytes name, value;

    while (http_next_header(&lines, &name, &value))
        if (bytes_eq_nocase(name, wanted))
            return true;
    return false;
}

// Writes the field for one name, whose values in the lines are joined as RFC 9110 allows.
static void put_header(struct buf *out, const char *wanted, struct bytes lines)
{
    struct buf all = BUF_EMPTY;
    struct bytes name, value;

    while (http_next_header(&lines, &name, &value))
        if (bytes_eq_nocase(name, wanted))
            buf_printf(&all, "%s%.*s", all.n > 0 ? ", " : "", BYTES_FMT(value));
    json_put_string(out, wanted, buf_bytes(&all));
    buf_deinit(&all);
}

// Converts header lines to an object with lower-case names. Cookies are credentials, and so are
// kept out of the reply topic.
static struct bytes headers_as_json(struct bytes head, struct arena *a)
{
    enum { LINES_MAX = 200 }; // the search for repeated names is quadratic
    struct buf out = BUF_EMPTY;
    struct bytes rest = head, name, value;

    buf_append_byte(&out, '{');
    for (int n = 0; n < LINES_MAX && http_next_header(&rest, &name, &value); n++) {
        char *lower = arena_printf(a, "%.*s", BYTES_FMT(name));

        for (char *c = lower; *c != 0; c++)
            *c = (char)tolower((unsigned char)*c);
        if (strcmp(lower, "set-cookie") != 0 &&
            !has_header(bytes_of(head.p, (size_t)(name.p - head.p)), lower))
            put_header(&out, lower, head);
    }
    buf_append_byte(&out, '}');
    return arena_move(a, &out);
}

struct outcome http_outcome(const struct sink_request *r, const struct http_response *response,
                            struct arena *a)
{
    const struct delivery *d = r->items[0];
    int status = response->status;
    struct outcome o = {.request = r, .kind = http_outcome_kind(d, status), .status = status};

    if (status == 0) {
        o.message = arena_printf(a, "%.*s", BYTES_FMT(response->body));
        return o;
    }
    if (o.kind == OUTCOME_DONE && status / 100 != 2 && r->n > 1 && !r->accepts_whole)
        o.kind = OUTCOME_REJECTED; // the status may be about any one of the records
    o.retry_after_ms = response->retry_after_ms;
    o.body = response->body.n > 0 ? response->body : BYTES_LIT("");
    o.truncated = response->truncated || o.body.n > HTTP_RESPONSE_BYTES_MAX;
    o.body.n = o.body.n < HTTP_RESPONSE_BYTES_MAX ? o.body.n : HTTP_RESPONSE_BYTES_MAX;
    if (o.kind != OUTCOME_DONE)
        o.message = arena_printf(a, "status %d%s", status, advice_for(d, status));
    else if (!bytes_is_null(d->reply))
        o.headers = headers_as_json(response->head, a);
    return o;
}

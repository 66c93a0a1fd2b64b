// SPDX-License-Identifier: Apache-2.0
//
// leat expr: evaluates an expression on sample records, so that its results and errors can be seen
// before it goes into a job.
//
// A field that no record has is named after the results.
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "runtime/cli/command.h"
#include "runtime/browse/missing_fields.h"
#include "runtime/cli/record_input_options.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/clock.h"
#include "runtime/record/json_put.h"

enum { LOOK_BYTES = 64 * 1024, LOOK_MS = 50 };

struct trial {
    struct args *args;
    struct fieldplan *fields;
    struct expr *expr;
    struct arena arena; // holds the values of the current record
    struct missing_fields wanted;
    int64_t line;
    int failed; // how many records the expression failed on
};

// --- records ---

static void print_value(const struct trial *t, const struct value *v)
{
    struct buf out = BUF_EMPTY;
    bool json = args_has(t->args, "--json");

    if (json) {
        json_put_open(&out, NULL, '{');
        json_put_int(&out, "line", t->line);
        json_put_name(&out, "value");
    }
    if (!json && value_is_nil(v))
        buf_append_str(&out, "nil");
    else if (value_write_json(v, &out, NULL) != 0)
        buf_append_str(&out, "null");
    buf_append_str(&out, json ? "}\n" : "\n");
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

static void print_error(struct trial *t, int rc, const struct err *e)
{
    struct buf out = BUF_EMPTY;

    t->failed++;
    if (args_has(t->args, "--json")) {
        json_put_open(&out, NULL, '{');
        json_put_int(&out, "line", t->line);
        json_put_text(&out, "class", err_name(rc));
        json_put_text(&out, "error", e->text);
        buf_append_str(&out, "}\n");
        terminal_write(stdout, buf_bytes(&out));
    } else {
        fflush(stdout);
        terminal_printf(stderr, "line %lld: %s: %s\n", (long long)t->line, err_name(rc), e->text);
    }
    buf_deinit(&out);
}

// Evaluates the expression on a record that has the current time, and no key or headers.
static void try_record(struct trial *t, struct bytes record)
{
    struct event ev = {.topic = BYTES_LIT("sample"),
                       .offset = t->line - 1,
                       .time = clock_wall_ms(clock_system()),
                       .key = VALUE_OF_MISSING};
    struct expr_env env = {.event = &ev, .now = ev.time, .arena = &t->arena};
    struct err e = {0};
    struct value v;
    int rc;

    ev.timestamp = ev.time;
    rc = view_scan(&ev.view, t->fields, FORMAT_JSON, record, &t->arena, &e);
    if (rc == 0) {
        missing_fields_observe(&t->wanted, &ev.view.root, &t->arena);
        rc = expr_eval(t->expr, &env, &v, &e);
    }
    if (rc == 0)
        print_value(t, &v);
    else
        print_error(t, rc, &e);
    arena_reset(&t->arena);
}

static struct bytes skip_blanks(struct bytes s)
{
    size_t n = 0;

    while (n < s.n && strchr(" \t\r\n", s.p[n]) != NULL && s.p[n] != 0)
        n++;
    return bytes_of(s.p + n, s.n - n);
}

// Whether the records are a list, or written over several lines.
static bool is_one_text(struct bytes text)
{
    struct json_extent x = {0};
    struct bytes next;

    text = skip_blanks(text);
    if (text.n > 0 && text.p[0] == '[') {
        next = skip_blanks(bytes_of(text.p + 1, text.n - 1));
        return next.n > 0 && next.p[0] == '{';
    }
    return text.n > 0 && text.p[0] == '{' && json_extent(&x, text) == 1 &&
           memchr(text.p, '\n', x.pos) != NULL;
}

// CSV, lists and objects over several lines as `leat produce` reads them; else each line by itself:
// a broken one is told, and the next is tried.
static int try_file(struct trial *t, struct err *e)
{
    const char *path = t->args->n_positional > 1 ? t->args->positional[1] : NULL;
    struct input_record r;
    struct input in;
    int rc = input_open_file(&in, path, NULL, e);

    if (rc == 0 && in.files[0].format == LINES_JSON)
        rc = text_read_ahead(&in.files[0].text, LOOK_BYTES, LOOK_MS, e);
    if (rc == 0 && in.files[0].format == LINES_JSON &&
        !is_one_text(buf_bytes(&in.files[0].text.in)))
        in.files[0].format = LINES_PLAIN;
    if (rc == 0 && in.files[0].format == LINES_CSV)
        rc = input_scan(&in, "", INT64_MAX, e);
    while (rc == 0 && (rc = input_next(&in, &r, e)) == 1) {
        t->line = r.line;
        try_record(t, r.r.value);
        rc = 0;
    }
    input_deinit(&in);
    return rc;
}

static int try_all(struct trial *t, struct err *e)
{
    struct buf missing = BUF_EMPTY;
    int rc;

    missing_fields_add(&t->wanted, t->expr);
    rc = try_file(t, e);
    if (rc == 0)
        missing_fields_report(&t->wanted, &missing);
    terminal_warn(&missing);
    return rc;
}

// A constant needs no record, but a file that was named must still exist.
static int try_constant(struct trial *t, struct err *e)
{
    const char *path = t->args->n_positional > 1 ? t->args->positional[1] : NULL;

    if (path != NULL && access(path, R_OK) != 0)
        return err_errno(e, errno, "cannot open %s", path);
    try_record(t, BYTES_LIT("{}"));
    return 0;
}

static int expr_run(struct args *a)
{
    struct trial t = {.args = a};
    struct err e = {0};
    int rc;

    arena_init(&t.arena);
    t.fields = fieldplan_new();
    rc = expr_compile(&t.expr, bytes_str(a->positional[0]), NULL, t.fields, &e);
    if (rc != 0)
        e.code = LEAT_EUSAGE;
    else if (expr_is_constant(t.expr, NULL))
        rc = try_constant(&t, &e);
    else
        rc = try_all(&t, &e);
    expr_free(t.expr);
    fieldplan_free(t.fields);
    arena_deinit(&t.arena);
    if (rc != 0)
        return command_failed(a, &e);
    return t.failed > 0 ? EXIT_FAILED : EXIT_OK;
}

const struct command command_expr = {
    .name = "expr",
    .arguments = "EXPR [FILE]",
    .summary = "try an expression on sample records",
    .details =
        "Reads records (JSON lines or CSV) from FILE or standard input, and prints the\n"
        "expression's value for each. Errors go to standard error with their line number, and\n"
        "the exit code is then 1. A constant expression needs no records. A missing field is\n"
        "nil; fields that no record has are listed at the end, on standard error.\n\n"
        "Functions: abs base64 ceil coalesce contains dec dur ends floor format_time greatest\n"
        "hash hex hour int iso json least len lower matches num oneof regexp_extract\n"
        "regexp_like regexp_replace replace round sha256 split starts substr text time trunc\n"
        "unbase64 unhex upper utf8len uuid weekday\n\n"
        "Record variables: $key $time $now $topic $partition $offset $header.x $old.x\n"
        "$value['a b'] $message",
    .examples = "  leat expr \"temperature > 90\" < sample.jsonl\n"
                "  leat expr \"round(price * 1.25, 2)\" sample.jsonl --json\n"
                "  leat expr \"dec'0.1' + dec'0.2'\"",
    .min_positional = 1,
    .max_positional = 2,
    .run = expr_run,
};

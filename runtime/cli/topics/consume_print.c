// SPDX-License-Identifier: Apache-2.0
//
// On a terminal control characters are escaped (escape_untrusted_text.h); a file or pipe gets the
// raw bytes. A record on which an expression fails is skipped, and reported at the end.
#include "runtime/cli/topics/consume_print.h"

#include <math.h>

#include "runtime/cli/output.h"
#include "runtime/cli/term/plot.h"
#include "runtime/browse/missing_fields.h"
#include "runtime/record/json_text.h"
#include "runtime/browse/record_json.h"
#include "runtime/client/kafka/message_event.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/topics/proto_options.h"

enum { SELECTS_MAX = 32, PLOT_MAX = 60, PLOT_BY_MAX = PLOT_MAX * PLOT_LINES_MAX, REDRAW_MS = 200 };

struct selected {
    struct bytes name;
    struct expr *expr;
};

struct point {
    struct buf line;
    double value;
};

struct printer {
    const struct args *args;
    const char *topic;
    struct bytes key; // the --key filter, or BYTES_NULL
    int format;
    enum table_format table_format;
    bool follow, json;
    bool reads_fields; // an expression in the options reads a field of the record's value
    struct fieldplan *fields;
    struct deserializer *deserializer; // decodes with registry schemas; NULL with --raw
    struct record_shown shown;         // the current record, decoded
    struct missing_fields wanted;
    struct expr *where, *plot, *by;
    struct selected selects[SELECTS_MAX];
    size_t n_selects;
    struct table_print *table; // NULL unless --format requests a table
    bool continued;            // earlier rows of the table are already printed
    int64_t n_passed;
    struct err first_bad;
    int64_t n_bad;                    // records that could not be read
    struct point points[PLOT_BY_MAX]; // ring buffer of the newest values for --plot
    size_t n_points, n_drawn;         // the number of --plot values so far, and at the last redraw
    int64_t drawn_ms;
    int drawn_lines;
    struct arena names; // owns the --select strings and the .proto files
    struct arena arena; // reset for each record
};

// --- options ---

static int compile(struct printer *p, const char *text, struct expr **out, struct err *e)
{
    static const struct expr_binds none;
    int rc = expr_compile(out, bytes_str(text), &none, p->fields, e);

    p->reads_fields |= rc == 0 && expr_paths(*out) > 0;
    return rc;
}

static int add_select(struct printer *p, struct bytes text, struct err *e)
{
    struct selected *s = &p->selects[p->n_selects];
    const char *copy = (const char *)arena_copy(&p->names, text).p;

    if (p->n_selects == SELECTS_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d --select", SELECTS_MAX);
    TRY(compile(p, copy, &s->expr, e));
    p->n_selects++;
    if (!expr_is_path(s->expr, &s->name))
        s->name = bytes_str(copy);
    return 0;
}

// Adds a comma-separated list such as "id, round(x, 2)". Commas inside brackets or string literals
// do not separate.
static int add_selects(struct printer *p, const char *text, struct err *e)
{
    int depth = 0, rc = 0;
    char quote = 0;

    while (rc == 0 && *text != 0) {
        const char *at = text += strspn(text, " ");
        for (; *at != 0 && (*at != ',' || depth > 0 || quote != 0); at++) {
            if (quote != 0)
                quote = *at == quote ? 0 : quote;
            else if (*at == '"' || *at == '\'')
                quote = *at;
            else
                depth += (strchr("([{", *at) != NULL) - (strchr(")]}", *at) != NULL);
        }
        size_t n = (size_t)(at - text);
        while (n > 0 && text[n - 1] == ' ')
            n--;
        rc = add_select(p, bytes_of(text, n), e);
        text = *at == ',' ? at + 1 : at;
    }
    return rc;
}

static int compile_all(struct printer *p, struct err *e)
{
    const char *text;
    int rc = 0;

    if ((text = args_get(p->args, "--where", NULL)) != NULL)
        rc = compile(p, text, &p->where, e);
    if (rc == 0 && (text = args_get(p->args, "--plot", NULL)) != NULL)
        rc = compile(p, text, &p->plot, e);
    if (rc == 0 && (text = args_get(p->args, "--by", NULL)) != NULL)
        rc = compile(p, text, &p->by, e);
    for (size_t i = 0; rc == 0 && (text = args_nth(p->args, "--select", i)) != NULL; i++)
        rc = add_selects(p, text, e);
    if (rc != 0)
        return e->code = LEAT_EUSAGE;
    missing_fields_add(&p->wanted, p->where);
    missing_fields_add(&p->wanted, p->plot);
    missing_fields_add(&p->wanted, p->by);
    for (size_t i = 0; i < p->n_selects; i++)
        missing_fields_add(&p->wanted, p->selects[i].expr);
    return 0;
}

static void open_table(struct printer *p)
{
    static const char *const usual[] = {"partition", "offset", "timestamp", "key", "value"};
    const char **names = arena_alloc(&p->names, p->n_selects * sizeof *names);

    for (size_t i = 0; i < p->n_selects; i++)
        names[i] = (const char *)arena_copy(&p->names, p->selects[i].name).p;
    p->table = p->n_selects > 0 ? table_print_new(names, p->n_selects)
                                : table_print_new(usual, ARRAY_LEN(usual));
}

static int use_proto(struct printer *p, bool is_key, struct err *e)
{
    struct message_choice choice = proto_options_message(p->args, is_key);
    const struct schema *message;

    if (choice.name != NULL && !choice.unframed)
        return err_set(e, LEAT_EUSAGE,
                       "%s is for a .proto file; a record with a schema id names its own message",
                       choice.option);
    if (choice.unframed && p->deserializer == NULL)
        return err_set(e, LEAT_EUSAGE, "--raw does not decode, so it takes no .proto file");
    int rc = proto_options_load(p->args, is_key, &p->names, &message, e);
    return rc == 0 && message != NULL ? deserializer_use_proto(p->deserializer, is_key, message, e)
                                      : rc;
}

int printer_open(struct printer **out, const struct args *a, struct err *e)
{
    struct printer *p = *out = heap_zalloc(sizeof *p);

    p->args = a;
    p->topic = a->positional[0];
    p->key = bytes_str(args_get(a, "--key", NULL));
    p->follow = args_has(a, "--follow");
    p->json = args_has(a, "--json") || output_format(a) == TABLE_NDJSON;
    p->fields = fieldplan_new();
    p->deserializer = args_has(a, "--raw") ? NULL : deserializer_of_command(a, p->fields);
    if (p->deserializer != NULL && args_has(a, "--unpack-any"))
        deserializer_unpack_any(p->deserializer);
    if (p->deserializer != NULL)
        deserializer_for_topic(p->deserializer, bytes_str(p->topic));
    if (record_format(args_get(a, "--as", "json"), "--as", &p->format, e) != 0 ||
        compile_all(p, e) != 0 || use_proto(p, false, e) != 0 || use_proto(p, true, e) != 0)
        return e->code;
    if (p->by != NULL && p->plot == NULL)
        return err_set(e, LEAT_EUSAGE, "--by is for --plot");
    if (!args_has(a, "--format") || p->json)
        return 0;
    if (p->follow || p->plot != NULL)
        return err_set(e, LEAT_EUSAGE,
                       "--format %s prints a table at the end, so it cannot be combined with "
                       "--follow or --plot",
                       args_get(a, "--format", ""));
    p->table_format = output_format(a);
    open_table(p);
    return 0;
}

// --- lines ---

// Evaluates the expression `x` for display. A plain field reference is formatted as it is in the
// printed record, e.g. an Avro timestamp as a string.
static int eval_shown(struct printer *p, const struct expr *x, const struct expr_env *env,
                      struct value *out, struct err *e)
{
    struct expr_env display_env = *env;
    struct event ev = *env->event;
    struct bytes name;

    if (!bytes_is_null(p->shown.value.text) && expr_is_path(x, &name) &&
        view_scan(&ev.view, p->fields, FORMAT_JSON, p->shown.value.text, &p->arena, NULL) == 0)
        display_env.event = &ev;
    return expr_eval(x, &display_env, out, e);
}

static int select_value(struct printer *p, const struct expr_env *env, struct buf *out,
                        struct err *e)
{
    struct value v;
    int rc = 0;

    buf_append_byte(out, '{');
    for (size_t i = 0; i < p->n_selects && rc == 0; i++) {
        rc = eval_shown(p, p->selects[i].expr, env, &v, e);
        if (rc != 0 || v.type == VALUE_MISSING)
            continue;
        if (out->p[out->n - 1] != '{')
            buf_append_byte(out, ',');
        json_write_text(p->selects[i].name, out);
        buf_append_byte(out, ':');
        rc = value_write_json(&v, out, e);
    }
    buf_append_byte(out, '}');
    return rc;
}

// Appends the value as single-line JSON if it is JSON, else as a string.
static void append_value(struct printer *p, struct bytes value, struct buf *out)
{
    struct value v;

    if (bytes_is_null(value))
        buf_append_str(out, "null");
    else if (value_decode(FORMAT_JSON, value, &p->arena, &v, NULL) != 0)
        json_write_text(value, out);
    else if (memchr(value.p, '\n', value.n) != NULL)
        json_compact(value, out);
    else
        buf_append_bytes(out, value);
}

static void append_json(struct printer *p, const struct event *ev, struct bytes value,
                        struct buf *out)
{
    bool is_decoded = p->n_selects == 0 && !bytes_is_null(p->shown.value.text);

    buf_printf(out, "{\"topic\":\"%s\",\"partition\":%d,\"offset\":%lld,\"timestamp\":%lld",
               p->topic, ev->partition, (long long)ev->offset, (long long)ev->timestamp);
    record_put_key_and_headers(ev, &p->shown, BYTES_LIT(""), out);
    buf_append_str(out, ",\"value\":");
    append_value(p, is_decoded ? p->shown.value.text : value, out);
    decoded_part_put_schema(&p->shown.value, "", out);
    record_put_binary_parts(ev, &p->shown, out);
    if (is_decoded || !bytes_is_utf8(value))
        record_put_base64("value_base64", value, out);
    buf_append_byte(out, '}');
}

static int print_line(struct printer *p, const struct expr_env *env, struct bytes value,
                      struct err *e)
{
    SCOPED(buf_deinit) struct buf selected = BUF_EMPTY, out = BUF_EMPTY;
    int rc = 0;

    if (p->n_selects > 0) {
        rc = select_value(p, env, &selected, e);
        value = buf_bytes(&selected);
    } else if (!p->json) {
        value = decoded_part_or(&p->shown.value, value);
    }
    if (rc == 0 && p->json) {
        append_json(p, env->event, value, &out);
        value = buf_bytes(&out);
    }
    if (rc == 0) {
        terminal_write(stdout, value);
        fputc('\n', stdout);
    }
    return rc;
}

// --- a table ---

// An expression's result as text: a string verbatim, nil as BYTES_NULL, anything else as JSON.
struct cell_value {
    struct bytes text;
    bool is_number;
};

static int eval_to_text(struct printer *p, const struct expr *x, const struct expr_env *env,
                        struct cell_value *out, struct err *e)
{
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    struct value v;
    int rc = eval_shown(p, x, env, &v, e);

    *out = (struct cell_value){0};
    if (rc != 0 || value_is_nil(&v))
        return rc;
    if (v.type != VALUE_TEXT)
        rc = value_write_json(&v, &json, e);
    out->text = arena_copy(env->arena, v.type == VALUE_TEXT ? v.s : buf_bytes(&json));
    out->is_number = v.type == VALUE_INT || v.type == VALUE_FLOAT;
    return rc;
}

static void add_cell(struct printer *p, struct bytes text, bool is_number)
{
    if (bytes_is_null(text))
        table_print_null(p->table);
    else
        table_print_cell(p->table, text, is_number);
}

// Prints the rows collected so far, and frees the table.
static void print_part(struct printer *p, bool may_page)
{
    struct table_style style = output_style(p->args);
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    style.continued = p->continued;
    style.is_data = true;
    table_print_append(p->table, &style, &text);
    if (may_page)
        output_page(p->args, buf_bytes(&text));
    else
        fwrite(text.p, 1, text.n, stdout);
    p->continued = true;
}

static int add_row(struct printer *p, const struct expr_env *env, const struct kafka_message *m,
                   struct err *e)
{
    struct cell_value cells[SELECTS_MAX] = {0};
    char time[DATETIME_TEXT_SIZE] = "";

    for (size_t i = 0; i < p->n_selects; i++)
        if (eval_to_text(p, p->selects[i].expr, env, &cells[i], e) != 0)
            return e->code;
    if (table_print_is_full(p->table, p->table_format)) {
        print_part(p, false);
        open_table(p);
    }
    for (size_t i = 0; i < p->n_selects; i++)
        add_cell(p, cells[i].text, cells[i].is_number);
    if (p->n_selects > 0)
        return 0;
    if (m->timestamp >= 0 && m->timestamp <= DATETIME_MAX)
        datetime_format(m->timestamp, time);
    table_print_number(p->table, m->partition);
    table_print_number(p->table, m->offset);
    add_cell(p, bytes_str(time), false);
    add_cell(p, decoded_part_or(&p->shown.key, m->key), false);
    add_cell(p, decoded_part_or(&p->shown.value, m->value), false);
    return 0;
}

// --- a plot ---

static void draw(struct printer *p)
{
    struct table_style style = {.width = terminal_width(stdout),
                                .color = output_color(p->args, stdout)};
    size_t n = p->by != NULL ? PLOT_BY_MAX : PLOT_MAX;
    size_t first = p->n_points > n ? p->n_points - n : 0;
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;
    struct plot plot = {.flat = true};

    if (p->n_points == p->n_drawn)
        return;
    for (size_t i = first; i < p->n_points; i++) {
        const struct point *at = &p->points[i % PLOT_BY_MAX];

        plot_add(&plot, buf_bytes(&at->line), i - first, at->value);
    }
    plot_append(&plot, &style, "older", "newer", &out);
    if (p->follow && style.width > 0)
        output_redraw(&p->drawn_lines, buf_bytes(&out), "Ctrl-C to exit");
    else
        fputs(buf_cstr(&out), stdout);
    p->n_drawn = p->n_points;
    plot_deinit(&plot);
}

static void refresh_plot(struct printer *p)
{
    int64_t now = clock_mono_ms(clock_system());

    if (!p->follow || now - p->drawn_ms < REDRAW_MS)
        return;
    p->drawn_ms = now;
    if (terminal_width(stdout) > 0)
        draw(p);
}

static int add_point(struct printer *p, const struct expr_env *env, struct err *e)
{
    struct cell_value line = {BYTES_LIT(""), false};
    struct value v;
    int rc = expr_eval(p->plot, env, &v, e);

    if (rc == 0 && p->by != NULL)
        rc = eval_to_text(p, p->by, env, &line, e);
    if (rc != 0 || !(v.type == VALUE_INT || (v.type == VALUE_FLOAT && isfinite(v.f))))
        return rc;
    struct point *at = &p->points[p->n_points++ % PLOT_BY_MAX];

    at->value = v.type == VALUE_INT ? (double)v.i : v.f;
    buf_clear(&at->line);
    buf_append_bytes(&at->line, bytes_is_null(line.text) ? BYTES_LIT("null") : line.text);
    refresh_plot(p);
    return 0;
}

// --- processing a record ---

// Counts a record skipped for an error. The first error is shown at the end (--follow: at once).
static void skip_record(struct printer *p, const struct kafka_message *m, struct err *e)
{
    err_wrap(e, e->code, "%s/%d@%lld", p->topic, m->partition, (long long)m->offset);
    if (p->n_bad++ == 0) {
        p->first_bad = *e;
        if (p->follow)
            command_failed(p->args, e);
        p->drawn_lines = 0;
    }
}

// Decodes a record's value by guessing its format. A value that cannot be decoded is an error only
// if an expression reads one of its fields.
static int guess(struct printer *p, struct bytes value, struct view *v, struct err *e)
{
    int rc = record_decode(v, p->fields, RECORD_GUESS, value, &p->arena, e);

    return p->reads_fields ? rc : 0;
}

static int decode(struct printer *p, struct bytes value, struct event *ev, struct err *e)
{
    struct view *v = &ev->view;

    deserializer_view_key(p->deserializer, ev, &p->arena);
    if ((p->format == RECORD_GUESS || p->format == FORMAT_JSON) &&
        deserializer_view(p->deserializer, deserializer_value(value, ev->headers, ev->n_headers),
                          &p->arena, v, NULL) == 1)
        return 0;
    if (p->format == RECORD_GUESS)
        return guess(p, value, v, e);
    int rc = view_scan(v, p->fields, (enum format)p->format, value, &p->arena, e);

    if (rc == 0 || guess(p, value, v, NULL) != 0)
        return rc;
    struct err why = *e;
    return err_set(e, rc, "%.300s (--as guess reads it)", why.text);
}

bool printer_add(struct printer *p, const struct kafka_message *m)
{
    struct value keep = value_bool(true);
    struct event ev = message_event(p->topic, m);
    struct expr_env env = {.event = &ev, .now = m->timestamp, .arena = &p->arena};
    struct err e = {0};
    int rc = 0;

    arena_reset(&p->arena);
    if (!record_has_key(p->deserializer, &ev, p->key, &p->arena))
        return false;
    if (p->where != NULL || p->plot != NULL || p->n_selects > 0) {
        rc = decode(p, m->value, &ev, &e);
        if (rc == 0)
            missing_fields_observe(&p->wanted, &ev.view.root, &p->arena);
    }
    if (rc == 0 && p->where != NULL)
        rc = expr_eval(p->where, &env, &keep, &e);
    if (rc == 0 && !value_truthy(&keep))
        return false;
    p->shown = (struct record_shown){0};
    if (rc == 0 && (p->json || p->table != NULL))
        (void)deserializer_read(p->deserializer, deserializer_key(m->key, m->headers, m->n_headers),
                                &p->arena, &p->shown.key, NULL);
    if (rc == 0)
        (void)deserializer_read(p->deserializer,
                                deserializer_value(m->value, m->headers, m->n_headers), &p->arena,
                                &p->shown.value, NULL);
    if (rc == 0)
        rc = p->plot != NULL    ? add_point(p, &env, &e)
             : p->table != NULL ? add_row(p, &env, m, &e)
                                : print_line(p, &env, m->value, &e);
    if (rc != 0)
        skip_record(p, m, &e);
    p->n_passed += rc == 0;
    return rc == 0;
}

void printer_flush(struct printer *p)
{
    refresh_plot(p);
    fflush(stdout);
}

static void printer_free(struct printer *p)
{
    expr_free(p->where);
    expr_free(p->plot);
    expr_free(p->by);
    for (size_t i = 0; i < p->n_selects; i++)
        expr_free(p->selects[i].expr);
    for (size_t i = 0; i < PLOT_BY_MAX; i++)
        buf_deinit(&p->points[i].line);
    deserializer_free(p->deserializer);
    fieldplan_free(p->fields);
    arena_deinit(&p->arena);
    arena_deinit(&p->names);
    heap_free(p);
}

int printer_end(struct printer *p, int rc, struct err *e)
{
    if (p->continued)
        print_part(p, false);
    else if (p->table != NULL && (rc == 0 || p->n_passed > 0))
        print_part(p, true);
    else
        table_print_free(p->table);
    draw(p);
    fflush(stdout);
    if (p->plot != NULL && p->n_points == 0 && p->n_passed > 0)
        fprintf(stderr, "leat consume: --plot: none of %lld record%s has a number there\n",
                COUNTED(p->n_passed));
    struct buf missing = BUF_EMPTY;
    missing_fields_report(&p->wanted, &missing);
    terminal_warn(&missing);
    if (rc == 0 && p->n_bad > 0)
        rc = err_set(e, p->first_bad.code, "%.400s; %lld record%s skipped", p->first_bad.text,
                     (long long)p->n_bad, p->n_bad == 1 ? " was" : "s were");
    printer_free(p);
    return rc;
}

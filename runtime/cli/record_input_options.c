// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/record_input_options.h"

#include <strings.h>
#include <unistd.h>

#include "runtime/base/bytes_split.h"
#include "runtime/cli/term/terminal.h"

// Writes the value of `--set NAME=VALUE` as JSON. Its type is inferred, unless --text names NAME.
static void write_set(struct input *in, const struct args *a, struct bytes name, struct bytes value,
                      struct buf *json)
{
    const char *text;

    for (size_t i = 0; (text = args_nth(a, "--text", i)) != NULL; i++)
        if (bytes_eq_str(name, text)) {
            json_write_text(value, json);
            return;
        }
    lines_set_json(value, json);
    if (json->p[0] != '"' && cell_class(value, 0) == CELL_CODE)
        buf_printf(&in->columns.notes,
                   "--set %.*s=%.*s is sent as a number; if it is a code, --text \"%.*s\" sends "
                   "it as text\n",
                   BYTES_FMT(name), BYTES_FMT(value), BYTES_FMT(name));
}

static int parse_sets(struct input *in, const struct args *a)
{
    const char *text;

    for (size_t i = 0; (text = args_nth(a, "--set", i)) != NULL; i++) {
        struct bytes name = bytes_of(text, strcspn(text, "="));
        struct buf json = BUF_EMPTY;

        if (text[name.n] == 0 || name.n == 0)
            return usage_error(a, "--set expects name=value, not \"%s\"", text);
        if (i == INPUT_SETS_MAX)
            return usage_error(a, "more than %d --set", INPUT_SETS_MAX);
        for (size_t k = 0; k < i; k++)
            if (bytes_eq(in->sets[k].name, name))
                return usage_error(a, "--set gives %.*s twice", BYTES_FMT(name));
        write_set(in, a, name, bytes_str(text + name.n + 1), &json);
        in->sets[i] = (struct lines_set){name, arena_copy(&in->arena, buf_bytes(&json))};
        in->options.n_sets = i + 1;
        buf_deinit(&json);
    }
    return EXIT_OK;
}

static int set_type(struct input *in, const struct args *a, struct bytes name,
                    enum column_type type)
{
    struct column *c = csv_columns_get(&in->columns, name);

    if (c->explicit_type && c->type != type)
        return usage_error(a, "column %.*s is given two different types by --text and --type",
                           BYTES_FMT(name));
    c->type = type;
    c->explicit_type = true;
    return EXIT_OK;
}

static int parse_types(struct input *in, const struct args *a)
{
    static const char *const names[] = {"text", "number", "bool"};
    const char *text;
    int rc = EXIT_OK;

    for (size_t i = 0; rc == EXIT_OK && (text = args_nth(a, "--text", i)) != NULL; i++)
        if (!lines_is_set(&in->options, bytes_str(text)))
            rc = set_type(in, a, bytes_str(text), COLUMN_TEXT);
    for (size_t i = 0; rc == EXIT_OK && (text = args_nth(a, "--type", i)) != NULL; i++) {
        const char *equals = strrchr(text, '=');
        size_t k = 0;
        while (equals != NULL && k < ARRAY_LEN(names) && strcmp(equals + 1, names[k]) != 0)
            k++;
        if (equals == NULL || equals == text || k == ARRAY_LEN(names))
            return usage_error(a, "--type expects COLUMN=text, =number or =bool, not \"%s\"", text);
        rc = set_type(in, a, bytes_of(text, (size_t)(equals - text)),
                      (enum column_type)((int)COLUMN_TEXT + (int)k));
    }
    for (size_t i = 0; rc == EXIT_OK && (text = args_nth(a, "--null", i)) != NULL; i++) {
        if (i == INPUT_TEXTS_MAX)
            return usage_error(a, "more than %d --null", INPUT_TEXTS_MAX);
        in->nulls[i] = text;
        in->columns.n_nulls = i + 1;
    }
    return rc;
}

static int parse_separators(struct input *in, const struct args *a)
{
    static const struct {
        const char *name;
        char sign;
    } signs[] = {{"tab", '\t'},  {"\\t", '\t'}, {"comma", ','}, {"semicolon", ';'},
                 {"space", ' '}, {"bar", '|'},  {"point", '.'}};
    const char *separator = args_get(a, "--separator", NULL);
    const char *point = args_get(a, "--decimal", NULL);

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (separator != NULL && strcmp(separator, signs[i].name) == 0)
            in->options.separator = (uint8_t)signs[i].sign;
        if (point != NULL && strcmp(point, signs[i].name) == 0)
            in->columns.point = signs[i].sign;
    }
    if (separator != NULL && strlen(separator) == 1)
        in->options.separator = (uint8_t)*separator;
    if (point != NULL && strlen(point) == 1)
        in->columns.point = *point;
    if (separator != NULL && (in->options.separator == 0 || in->options.separator == '"'))
        return usage_error(a, "--separator expects one character, or tab, not \"%s\"", separator);
    if (point != NULL && in->columns.point != '.' && in->columns.point != ',')
        return usage_error(a, "--decimal expects , or . and not \"%s\"", point);
    return EXIT_OK;
}

static bool ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);

    return n >= m && strcasecmp(s + n - m, end) == 0;
}

static void choose_format(const struct input *in, const struct args *a, struct input_file *f,
                          const char *path)
{
    bool tabs = ends_with(path, ".tsv") || ends_with(path, ".tab");

    f->options = in->options;
    f->format = args_has(a, "--csv")              ? LINES_CSV
                : args_has(a, "--lines")          ? LINES_PLAIN
                : tabs || ends_with(path, ".csv") ? LINES_CSV
                                                  : LINES_JSON;
    if (tabs && f->options.separator == 0)
        f->options.separator = '\t';
}

// Rejects command-line options that do not apply to the input's format.
static int check_options(const struct input *in, const struct args *a)
{
    static const char *const of_csv[] = {"--type",    "--null",   "--separator",
                                         "--columns", "--header", "--decimal"};
    bool csv = false, plain = args_has(a, "--lines");

    for (size_t i = 0; i < in->n_files; i++)
        csv |= in->files[i].format == LINES_CSV;
    for (size_t i = 0; i < ARRAY_LEN(of_csv) && !csv; i++)
        if (args_has(a, of_csv[i]))
            return usage_error(a, "%s is for CSV; add --csv if the input is CSV", of_csv[i]);
    if (!csv && in->columns.all != NULL) // --text names a CSV column, but the input is not CSV
        return usage_error(a, "--text is for CSV; add --csv if the input is CSV");
    if (plain && args_has(a, "--csv"))
        return usage_error(a, "--lines and --csv exclude each other");
    if (plain && args_has(a, "--schema"))
        return usage_error(a, "--lines sends text as it is, so it excludes --schema");
    if (plain && (args_has(a, "--key") || args_has(a, "--set")))
        return usage_error(a, "--lines sends text as it is: --key and --set need fields");
    return EXIT_OK;
}

static int open_text(struct text_source *s, const char *path, const char *encoding, struct err *e)
{
    return path != NULL ? text_open(s, path, encoding, e)
                        : text_open_fd(s, "stdin", STDIN_FILENO, encoding, e);
}

static int open_files(struct input *in, const struct args *a, struct err *e)
{
    const char *encoding = args_get(a, "--encoding", NULL);
    size_t n = a->n_positional > 1 ? a->n_positional - 1 : 1;
    int rc = 0;

    in->files = arena_zalloc(&in->arena, n * sizeof *in->files);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const char *path = a->n_positional > 1 ? a->positional[i + 1] : NULL;
        if (path != NULL && strcmp(path, "-") == 0)
            path = NULL;
        choose_format(in, a, &in->files[i], path != NULL ? path : "");
        rc = open_text(&in->files[i].text, path, encoding, e);
        in->n_files = i + 1;
    }
    return rc;
}

int input_open(struct input *in, const struct args *a)
{
    struct err e = {0};

    input_init(in);
    in->options.key = args_get(a, "--key", NULL);
    in->options.names = args_get(a, "--columns", NULL);
    if (args_int(a, "--header", 1, INT32_MAX, &in->options.header, &e) != 0 ||
        args_int(a, "--last", 1, INT64_MAX, &in->options.last, &e) != 0)
        return command_failed(a, &e);
    int rc = parse_sets(in, a);
    if (rc == EXIT_OK)
        rc = parse_types(in, a);
    if (rc == EXIT_OK)
        rc = parse_separators(in, a);
    if (rc == EXIT_OK && open_files(in, a, &e) != 0)
        return command_failed(a, &e);
    return rc == EXIT_OK ? check_options(in, a) : rc;
}

int input_open_file(struct input *in, const char *path, const char *key, struct err *e)
{
    static const struct args none;

    input_init(in);
    in->options.key = key;
    in->files = arena_zalloc(&in->arena, sizeof *in->files);
    in->n_files = 1;
    choose_format(in, &none, &in->files[0], path != NULL ? path : "");
    return open_text(&in->files[0].text, path, NULL, e);
}

void input_notes_print(struct bytes notes)
{
    while (notes.n > 0) {
        struct bytes line = bytes_take_until(&notes, '\n');

        terminal_warning(CODE("import-guessed"), "%.*s", BYTES_FMT(line));
    }
}

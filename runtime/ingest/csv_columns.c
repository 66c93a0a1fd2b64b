// SPDX-License-Identifier: Apache-2.0
#include "runtime/ingest/csv_columns.h"

#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/base/suggest.h"
#include "runtime/record/value.h"

void csv_columns_init(struct csv_columns *cs)
{
    *cs = (struct csv_columns){0};
    arena_init(&cs->arena);
}

void csv_columns_deinit(struct csv_columns *cs)
{
    hashmap_deinit(&cs->by_name);
    hashmap_deinit(&cs->declared);
    arena_deinit(&cs->arena);
    buf_deinit(&cs->notes);
}

static enum column_type type_of_field(const struct field_tree *field)
{
    enum type_kind kind = field->type->kind;

    if (kind == TYPE_OBJECT || kind == TYPE_ARRAY)
        return COLUMN_JSON;
    if (kind == TYPE_TIME)
        return COLUMN_TIME;
    if (field->logical != NULL && bytes_starts(bytes_str(field->logical), BYTES_LIT("time-")))
        return COLUMN_CLOCK;
    if (type_is_number(field->type))
        return COLUMN_NUMBER;
    return kind == TYPE_TEXT || kind == TYPE_BYTES ? COLUMN_TEXT
           : kind == TYPE_BOOL                     ? COLUMN_BOOL
                                                   : COLUMN_OPEN;
}

// Indexes a schema's fields by name. Of several with one name, the first with a known type counts.
static void index_fields(struct hashmap *declared, const struct field_tree *schema)
{
    for (size_t i = 0; schema != NULL && i < schema->n_fields; i++) {
        const struct field_tree *field = &schema->fields[i];
        const struct field_tree *earlier = hashmap_get(declared, field->name);

        if (earlier == NULL || type_of_field(earlier) == COLUMN_OPEN)
            hashmap_put(declared, field->name, (void *)(uintptr_t)field);
    }
}

static void take_declared(struct csv_columns *cs, struct column *c)
{
    if (cs->declared.n == 0) {
        hashmap_init(&cs->declared, cs->by_name.seed);
        for (size_t i = 0; i < ARRAY_LEN(cs->schemas); i++)
            index_fields(&cs->declared, cs->schemas[i]);
    }
    const struct field_tree *field = hashmap_get(&cs->declared, c->name);

    if (field == NULL)
        return;
    const char *last = strrchr(field->form, '|');

    c->type = type_of_field(field);
    c->explicit_type = c->declared = c->type != COLUMN_OPEN;
    c->nullable = last != NULL && (strcmp(last, "|null") == 0 ||
                                   bytes_starts(bytes_str(field->form), BYTES_LIT("null|")));
}

struct column *csv_columns_get(struct csv_columns *cs, struct bytes name)
{
    struct column *c = hashmap_get(&cs->by_name, name);
    struct buf json = BUF_EMPTY;

    if (c != NULL)
        return c;
    if (cs->all == NULL) // input without columns does not pay for the system call
        hashmap_init(&cs->by_name, random_entropy_u64());
    c = arena_alloc(&cs->arena, sizeof *c);
    *c = (struct column){.name = arena_copy(&cs->arena, name)};
    *(cs->last != NULL ? &cs->last->next : &cs->all) = c;
    cs->last = c;
    hashmap_put(&cs->by_name, c->name, c);
    take_declared(cs, c);
    json_write_text(name, &json);
    buf_append_byte(&json, ':');
    c->json = arena_move(&cs->arena, &json);
    return c;
}

bool csv_columns_is_null(const struct csv_columns *cs, struct bytes cell)
{
    if (cell.n == 0)
        return true;
    for (size_t i = 0; i < cs->n_nulls; i++)
        if (bytes_eq_str(cell, cs->nulls[i]))
            return true;
    return false;
}

// --- first pass ---

static void sample(struct column_sample *s, struct bytes text, const char *file, int64_t line)
{
    struct buf cut = BUF_EMPTY;

    if (s->file != NULL)
        return;
    buf_append_cut(&cut, text, COLUMN_SAMPLE_SIZE - 4);
    snprintf(s->text, sizeof s->text, "%s", buf_cstr(&cut));
    buf_deinit(&cut);
    s->file = file;
    s->line = line;
}

static void note_word(struct column *c, struct bytes text)
{
    struct column_sample s = {0};

    if (c->n_words == COLUMN_WORDS_MAX)
        return;
    sample(&s, text, "", 0);
    for (int i = 0; i < c->n_words; i++)
        if (strcmp(c->words[i], s.text) == 0)
            return;
    memcpy(c->words[c->n_words++], s.text, sizeof s.text);
}

// Records whether a number proves that "." is the decimal separator: 12.5 does, 1.234 does not.
static void note_point(struct column *c, struct bytes text, const char *file, int64_t line)
{
    const uint8_t *point = memchr(text.p, '.', text.n);
    size_t minus = text.p[0] == '-', whole;

    if (point == NULL)
        return;
    c->decimals = true;
    whole = (size_t)(point - text.p) - minus;
    if (text.n - (size_t)(point - text.p) == 4 && whole <= 3 && text.p[minus] != '0')
        sample(&c->ambiguous, text, file, line);
    else
        c->point = true;
}

// Records which decimal separator the amount proves, if any; 1,234 proves neither.
static void note_local(struct csv_columns *cs, struct column *c, struct bytes text,
                       const char *file, int64_t line)
{
    char by_comma[CELL_NUMBER_SIZE], by_point[CELL_NUMBER_SIZE];
    size_t n_comma = cell_amount(text, ',', by_comma), n_point = cell_amount(text, '.', by_point);
    bool comma = n_comma > 0, point = n_point > 0;

    if (comma && point && !cs->comma_separated &&
        !bytes_eq(bytes_of(by_comma, n_comma), bytes_of(by_point, n_point)))
        sample(&c->ambiguous, text, file, line);
    cs->comma_decimals |= memchr(text.p, ',', text.n) != NULL && comma;
    c->comma |= comma && !point;
    c->point |= point && !comma;
}

static bool fits_explicit_type(const struct csv_columns *cs, const struct column *c,
                               struct bytes cell)
{
    char out[CELL_NUMBER_SIZE], point = cs->point != 0 ? cs->point : '.';
    bool value;

    if (c->type == COLUMN_NUMBER)
        return cell_number(cell, point, out) > 0 || cell_amount(cell, point, out) > 0;
    return c->type != COLUMN_BOOL || cell_bool(cell, &value);
}

void csv_columns_scan(struct csv_columns *cs, struct column *c, const struct csv_cell *cell,
                      const char *file, int64_t line)
{
    enum cell_class class;
    uint8_t begin = cell->text.p[0];

    c->unquoted |= !cell->quoted;
    if (c->explicit_type && !fits_explicit_type(cs, c, cell->text))
        sample(&c->mismatch, cell->text, file, line);
    if (c->explicit_type && c->type != COLUMN_NUMBER)
        return;
    // Shortcut: once a column is known to contain text, only cells that may be numbers are
    // classified.
    if (cell->formula || (c->seen[CELL_TEXT] > 0 && begin != '-' && (begin < '0' || begin > '9')))
        class = CELL_TEXT;
    else
        class = cell_class(cell->text, cs->point);
    if (c->seen[class]++ == 0)
        sample(&c->first[class], cell->text, file, line);
    if (class == CELL_NUMBER) {
        cs->unquoted_numbers |= !cell->quoted;
        if (!c->point)
            note_point(c, cell->text, file, line);
    } else if (class == CELL_WORD) {
        note_word(c, cell->text);
    } else if (class == CELL_LOCAL) {
        note_local(cs, c, cell->text, file, line);
    }
}

void csv_columns_key_differs(struct column *c, struct bytes cell, const char *file, int64_t line)
{
    sample(&c->rewritten, cell, file, line);
}

static void reset_column(struct column *c)
{
    *c = (struct column){.name = c->name,
                         .json = c->json,
                         .type = c->type,
                         .explicit_type = c->explicit_type,
                         .declared = c->declared,
                         .nullable = c->nullable,
                         .in_file = c->in_file,
                         .next = c->next};
}

bool csv_columns_have_commas(struct csv_columns *cs)
{
    const struct column *found = NULL;

    if (cs->point != 0 || cs->comma_separated)
        return false;
    for (const struct column *c = cs->all; c != NULL; c = c->next) {
        if (c->point)
            return false;
        if (c->comma && c->seen[CELL_TEXT] + c->seen[CELL_CODE] == 0)
            found = c;
    }
    if (found == NULL)
        return false;
    buf_printf(&cs->notes, "%s: numbers are read with a decimal comma: %s in line %lld\n",
               found->first[CELL_LOCAL].file, found->first[CELL_LOCAL].text,
               (long long)found->first[CELL_LOCAL].line);
    cs->point = ',';
    for (struct column *c = cs->all; c != NULL; c = c->next)
        reset_column(c);
    return true;
}

// --- deciding types ---

static const struct column_sample *odd_cell(const struct column *c)
{
    static const enum cell_class order[] = {CELL_CODE, CELL_TEXT, CELL_LOCAL, CELL_WORD, CELL_BOOL};

    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        if (c->seen[order[i]] > 0)
            return &c->first[order[i]];
    UNREACHABLE("a column without cells has a type");
}

static void note(struct csv_columns *cs, const struct column *c, const struct column_sample *s,
                 const char *why)
{
    buf_printf(&cs->notes, "%s: %.*s is sent as text: \"%s\" in line %lld%s\n", s->file,
               BYTES_FMT(c->name), s->text, (long long)s->line, why);
}

// Returns an example of the non-numeric cells in a mostly numeric column, to quote in an error.
static const struct column_sample *ambiguous_cell(const struct column *c)
{
    static const enum cell_class order[] = {CELL_LOCAL, CELL_WORD, CELL_BOOL, CELL_TEXT};

    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        if (c->seen[order[i]] > 0)
            return &c->first[order[i]];
    UNREACHABLE("an ambiguous column has such a cell");
}

enum { OPTIONS_SIZE = 160 };

// Writes the command-line options that would make leat read `amount`, such as 3,50, as a number.
static void options_for(const struct csv_columns *cs, const struct column *c, struct bytes amount,
                        char out[OPTIONS_SIZE])
{
    char number[CELL_NUMBER_SIZE];
    bool comma = cell_amount(amount, ',', number) > 0, point = cell_amount(amount, '.', number) > 0;
    const char *decimal = cs->point != 0 ? "" : !comma ? "--decimal ." : "--decimal ,";

    if (comma && point && cs->point == 0 && memchr(amount.p, ',', amount.n) != NULL)
        decimal = "--decimal , (or .)"; // as for 1,234, which is valid either way
    if (cell_number(amount, ',', number) > 0 || cell_number(amount, '.', number) > 0)
        snprintf(out, OPTIONS_SIZE, "%s", decimal);
    else
        snprintf(out, OPTIONS_SIZE, "--type \"%.*s=number\"%s%s", BYTES_FMT(c->name),
                 comma != point && *decimal != 0 ? " " : "", comma != point ? decimal : "");
}

static int fail_ambiguous(const struct csv_columns *cs, const struct column *c, struct err *e)
{
    const struct column_sample *n = &c->first[CELL_NUMBER], *odd = ambiguous_cell(c);
    char how[OPTIONS_SIZE + 40], options[OPTIONS_SIZE];

    options_for(cs, c, bytes_str(odd->text), options);
    if (c->seen[CELL_LOCAL] == 0)
        snprintf(how, sizeof how, "--null \"%s\" omits such cells", odd->text);
    else if (*options == 0)
        snprintf(how, sizeof how, "the others use \"%c\" as the decimal separator", cs->point);
    else
        snprintf(how, sizeof how, "%s reads it as a number", options);
    return err_set(e, LEAT_EDECODE,
                   "%s:%lld: %.*s is \"%s\" here and a number elsewhere (%s in line %lld): %s, "
                   "--text \"%.*s\" sends the whole column as text",
                   odd->file, (long long)odd->line, BYTES_FMT(c->name), odd->text, n->text,
                   (long long)n->line, how, BYTES_FMT(c->name));
}

static int fail_ambiguous_key(const struct column *c, struct err *e)
{
    return err_set_tagged(e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                          "%s:%lld: the key %s would change if read as a number: --text \"%.*s\" "
                          "keeps it as written, --type \"%.*s=number\" normalizes it",
                          c->rewritten.file, (long long)c->rewritten.line, c->rewritten.text,
                          BYTES_FMT(c->name), BYTES_FMT(c->name));
}

// Returns whether the user must choose the column's type, because its numbers are mixed with
// amounts like 3,50, placeholders like n/a, or a few remarks. Other mixtures are clearly text.
static bool is_ambiguous(const struct column *c)
{
    int64_t texts = c->seen[CELL_TEXT] + c->seen[CELL_WORD];

    if (c->seen[CELL_NUMBER] == 0 || c->seen[CELL_CODE] > 0)
        return false;
    if (c->seen[CELL_TEXT] > 0 || c->n_words == COLUMN_WORDS_MAX)
        return c->decimals && c->seen[CELL_NUMBER] > texts;
    return true;
}

static int decide(struct csv_columns *cs, struct column *c, struct err *e)
{
    char why[OPTIONS_SIZE + 60], options[OPTIONS_SIZE];
    int64_t others = 0;

    for (int i = CELL_NUMBER + 1; i < CELL_CLASSES; i++)
        others += c->seen[i];
    if (others == 0 && c->seen[CELL_NUMBER] == 0)
        return 0; // all cells are empty, so the type stays undecided
    c->type = others == 0 ? COLUMN_NUMBER : COLUMN_TEXT;
    if (others > 0 && is_ambiguous(c))
        return fail_ambiguous(cs, c, e);
    if (others == 0 && !c->unquoted && cs->unquoted_numbers) {
        c->type = COLUMN_TEXT;
        note(cs, c, &c->first[CELL_NUMBER], " is quoted, but other numbers are not");
    } else if (others == 0 && c->rewritten.file != NULL) {
        return fail_ambiguous_key(c, e);
    } else if (others > 0 && c->seen[CELL_NUMBER] > 0) {
        note(cs, c, odd_cell(c), " is not a number");
    } else if (c->seen[CELL_LOCAL] == others && others > 0) {
        options_for(cs, c, bytes_str(c->first[CELL_LOCAL].text), options);
        if (*options == 0)
            snprintf(why, sizeof why, " is not a number with the decimal separator \"%c\"",
                     cs->point);
        else
            snprintf(why, sizeof why, " is not a JSON number; %s reads it as one", options);
        note(cs, c, odd_cell(c), why);
    } else if (c->seen[CELL_BOOL] == others && others > 0) {
        snprintf(why, sizeof why,
                 "; --type \"%.*s=bool\" sends booleans, which a bool column or "
                 "field of a job needs",
                 BYTES_FMT(c->name));
        note(cs, c, odd_cell(c), why);
    }
    return 0;
}

// Fails if the decimal separator is ambiguous: with decimal commas 1.234 means 1234, so a file in
// which every point is followed by three digits may use either convention.
static int check_point(const struct csv_columns *cs, struct err *e)
{
    const struct column *found = NULL;

    for (const struct column *c = cs->all; c != NULL; c = c->next) {
        if (c->point)
            return 0;
        if (found == NULL && c->type == COLUMN_NUMBER && c->ambiguous.file != NULL)
            found = c;
    }
    if (found == NULL || !cs->comma_decimals || cs->point != 0)
        return 0;
    return err_set_tagged(
        e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
        "%s:%lld: %.*s is %s, %s than a thousand if the decimal separator is a comma, "
        "as in many files with semicolons: use --decimal , or --decimal .",
        found->ambiguous.file, (long long)found->ambiguous.line, BYTES_FMT(found->name),
        found->ambiguous.text, strchr(found->ambiguous.text, ',') != NULL ? "less" : "more");
}

// Fails if a cell does not fit its column's explicit type. This runs before any record is sent.
static int check_mismatch(const struct csv_columns *cs, struct column *c, struct err *e)
{
    struct buf unused = BUF_EMPTY;

    if (c->mismatch.file == NULL)
        return 0;
    int rc = column_write(cs, c, bytes_str(c->mismatch.text), &unused, e);
    buf_deinit(&unused);
    return err_wrap(e, rc, "%s:%lld", c->mismatch.file, (long long)c->mismatch.line);
}

static int check_explicit(const struct csv_columns *cs, struct column *column, struct err *e)
{
    struct suggestion near = {.name = (const char *)column->name.p};

    if (column->in_file)
        return check_mismatch(cs, column, e);
    for (const struct column *c = cs->all; c != NULL; c = c->next)
        if (c->in_file)
            suggest(&near, (const char *)c->name.p);
    return err_set(e, LEAT_EUSAGE, "there is no column %s%s", near.name, suggest_text(&near));
}

int csv_columns_decide(struct csv_columns *cs, struct err *e)
{
    int rc = 0;

    for (struct column *c = cs->all; c != NULL && rc == 0; c = c->next)
        rc = c->explicit_type ? check_explicit(cs, c, e) : decide(cs, c, e);
    return rc == 0 ? check_point(cs, e) : rc;
}

// --- second pass ---

static int fail_mismatch(const struct column *c, struct bytes cell, const char *wanted,
                         struct err *e)
{
    return err_set(e, LEAT_EDECODE, "%.*s is \"%.*s\", but the schema requires %s",
                   BYTES_FMT(c->name), (int)(cell.n < 40 ? cell.n : 40), (const char *)cell.p,
                   wanted);
}

// Writes a time cell as JSON. Fails on an integer that does not look like milliseconds since 1970.
static int write_time(const struct column *c, struct bytes cell, struct buf *out, struct err *e)
{
    int64_t n;

    if (number_parse_int(cell, &n) != 0) {
        json_write_text(cell, out);
        return 0;
    }
    const char *why = c->type == COLUMN_TIME ? datetime_of_field(n, DATETIME_NOWHERE, &n) : NULL;
    if (why != NULL)
        return err_set(e, LEAT_EDECODE, "%.*s is %.*s: %s", BYTES_FMT(c->name), BYTES_FMT(cell),
                       why);
    buf_printf(out, "%lld", (long long)n);
    return 0;
}

static int write_json(const struct column *c, struct bytes cell, struct buf *out, struct err *e)
{
    struct arena unused;
    struct value v;

    arena_init(&unused);
    int rc = value_decode(FORMAT_JSON, cell, &unused, &v, NULL);
    arena_deinit(&unused);
    if (rc != 0)
        return fail_mismatch(c, cell, "a list or an object, written as JSON", e);
    buf_append_bytes(out, cell);
    return 0;
}

static int write_number(const struct csv_columns *cs, const struct column *c, struct bytes cell,
                        struct buf *out, struct err *e)
{
    char number[CELL_NUMBER_SIZE], point = cs->point != 0 ? cs->point : '.';

    if (!c->explicit_type && cs->point == 0 && cell_class(cell, 0) == CELL_NUMBER) {
        buf_append_bytes(out, cell);
        return 0;
    }
    size_t n = c->explicit_type || cs->point != 0 ? cell_number(cell, point, number) : 0;
    if (n == 0 && c->explicit_type)
        n = cell_amount(cell, point, number);
    if (n == 0 && cs->point == 0 && memchr(cell.p, ',', cell.n) != NULL &&
        cell_amount(cell, ',', number) > 0)
        return err_set_tagged(e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                              "%.*s is \"%.*s\": use --decimal , if numbers have a decimal comma",
                              BYTES_FMT(c->name), BYTES_FMT(cell));
    if (n == 0 && c->declared)
        return fail_mismatch(c, cell, "a number", e);
    if (n == 0)
        return err_set_tagged(e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                              "%.*s is \"%.*s\" here and a number so far; --text \"%.*s\" sends "
                              "the whole column as text, --null omits placeholder values",
                              BYTES_FMT(c->name), (int)(cell.n < 40 ? cell.n : 40),
                              (const char *)cell.p, BYTES_FMT(c->name));
    buf_append(out, number, n);
    return 0;
}

int column_write(const struct csv_columns *cs, struct column *c, struct bytes cell, struct buf *out,
                 struct err *e)
{
    bool value;

    if (c->type == COLUMN_OPEN)
        c->type = cell_class(cell, cs->point) == CELL_NUMBER ? COLUMN_NUMBER : COLUMN_TEXT;
    if (c->type == COLUMN_NUMBER)
        return write_number(cs, c, cell, out, e);
    if (c->type == COLUMN_TIME || c->type == COLUMN_CLOCK)
        return write_time(c, cell, out, e);
    if (c->type == COLUMN_JSON)
        return write_json(c, cell, out, e);
    if (c->type == COLUMN_TEXT) {
        json_write_text(cell, out);
        return 0;
    }
    if (!cell_bool(cell, &value))
        return err_set(e, LEAT_EDECODE, "%.*s is \"%.*s\", neither true nor false",
                       BYTES_FMT(c->name), (int)(cell.n < 40 ? cell.n : 40), (const char *)cell.p);
    buf_append_str(out, value ? "true" : "false");
    return 0;
}

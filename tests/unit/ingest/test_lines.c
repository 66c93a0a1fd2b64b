// SPDX-License-Identifier: Apache-2.0
//
// Records from text: what each format makes of good and of broken input, and that errors name the
// line.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "runtime/ingest/lines.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "tests/support/unit.h"

struct lines_case {
    const char *in;
    const char *out; // "key=value|key=value|...", or the error after '!'
};

static char decimal_sign;          // --decimal
static enum column_type type_of_p; // --type p=...

static void render(struct buf *out, const struct lines_record *r)
{
    if (out->n > 0)
        buf_append_byte(out, '|');
    if (!bytes_is_null(r->key)) {
        buf_append_bytes(out, r->key);
        buf_append_byte(out, '=');
    }
    buf_append_bytes(out, r->value);
}

// One reading. The input comes in pieces of `piece` bytes: where a read ends must not matter.
static int read_once(struct lines *l, struct bytes in, size_t piece, struct buf *out, struct err *e)
{
    size_t from = 0, to = l->format == LINES_CSV ? in.n : 0, used;
    struct lines_record r;
    struct arena a;
    int rc;

    arena_init(&a);
    for (;;) {
        rc = lines_next(l, bytes_of(in.p + from, to - from), to == in.n, &used, &a, &r, e);
        from += used;
        if (rc == 1 && out != NULL)
            render(out, &r);
        if (rc < 0 || (rc == 0 && to == in.n))
            break;
        if (rc == 0)
            to = to + piece > in.n ? in.n : to + piece;
    }
    arena_deinit(&a);
    return rc;
}

// The first reading of CSV: once more when its numbers turn out to have commas.
static int look(const struct lines_options *o, struct csv_columns *columns, struct bytes in,
                size_t piece, struct err *e)
{
    struct lines l;
    int rc;

    do {
        lines_init(&l, LINES_CSV, o, columns);
        l.file = "f";
        l.looking = true;
        rc = read_once(&l, in, piece, NULL, e);
        lines_deinit(&l);
    } while (rc == 0 && csv_columns_have_commas(columns));
    return rc == 0 ? csv_columns_decide(columns, e) : rc;
}

static void read_all(enum lines_format format, const struct lines_options *o, struct bytes in,
                     size_t piece, struct buf *out)
{
    struct err e = {0};
    struct csv_columns columns;
    struct lines l;
    int rc = 0;

    csv_columns_init(&columns);
    columns.point = decimal_sign;
    if (type_of_p != COLUMN_OPEN) {
        struct column *p = csv_columns_get(&columns, BYTES_LIT("p"));
        p->type = type_of_p;
        p->explicit_type = true;
    }
    if (format == LINES_CSV)
        rc = look(o, &columns, in, piece, &e);
    if (rc == 0) {
        lines_init(&l, format, o, &columns);
        l.file = "f";
        rc = read_once(&l, in, piece, out, &e);
        if (type_of_p != COLUMN_OPEN) // the first reading has found every mistake
            assert_int_equal(rc, 0);
        lines_deinit(&l);
    }
    if (rc < 0) {
        buf_clear(out);
        buf_printf(out, "!%s", e.text);
    }
    csv_columns_deinit(&columns);
}

static void expect(enum lines_format format, const struct lines_options *o,
                   const struct lines_case *cases, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (size_t piece = 1; piece < 40; piece += 3) {
            struct buf out = BUF_EMPTY;
            read_all(format, o, bytes_str(cases[i].in), piece, &out);
            assert_string_equal(buf_cstr(&out), cases[i].out);
            buf_deinit(&out);
        }
}

#define EXPECT(format, options, cases) expect(format, options, cases, ARRAY_LEN(cases))

static const struct lines_options no_options, keyed = {.key = "a"};

// A line is a record whatever it holds; empty lines are none.
static void plain_lines(void **state)
{
    static const struct lines_case cases[] = {{"a b\r\n\n{x\n last", "a b|{x| last"}};

    (void)state;
    EXPECT(LINES_PLAIN, &no_options, cases);
}

// An NDJSON line goes out as it came, and its key field decides the key.
static void json_lines(void **state)
{
    static const struct lines_case cases[] = {
        {"{\"a\": 1}\n\n{\"a\":\"x\"}\r\n", "1={\"a\": 1}|x={\"a\":\"x\"}"},
        {"{\"a\":18446744073709551615}", "18446744073709551615={\"a\":18446744073709551615}"},
        {"{\"a\":1}\n{\"other\":1}\n", "!f:2: there is no field a to take the key from"},
    };

    (void)state;
    EXPECT(LINES_JSON, &keyed, cases);
}

// Records need not have a line of their own: several on one, one on several, and in an array.
static void json_wherever_it_ends(void **state)
{
    static const struct lines_case cases[] = {
        {"{\"a\":1}{\"a\":2} {\"a\":3}", "{\"a\":1}|{\"a\":2}|{\"a\":3}"},
        {"{\n  \"a\": \"b  {\\\" c\",\n  \"d\": [1, 2]\n}\n{}\n",
         "{\"a\":\"b  {\\\" c\",\"d\":[1,2]}|{}"},
        {"[{\"a\": 1},{\"a\":2}]\n", "{\"a\": 1}|{\"a\":2}"},
        {"[\n  {\"a\":1},\n  {\n\"a\":2}\n]\n", "{\"a\":1}|{\"a\":2}"},
        {"[]", ""},
        {"[1,2]\n[]\n7\n\"x\"\n", "[1,2]|[]|7|\"x\""},
    };

    (void)state;
    EXPECT(LINES_JSON, &no_options, cases);
}

// What people's JSON has and JSON has not is named, with its line.
static void json_mistakes(void **state)
{
    static const struct lines_case cases[] = {
        {"{}\n{\"a\":1,}\n", "!f:2: invalid JSON: a comma before the }"},
        {"{\n\"a\":1,\n}\n", "!f:2: invalid JSON: a comma before the }"},
        {"[{\"a\":1},]", "!f:1: invalid JSON: a comma before the ]"},
        {"[{\"a\":1}\n{\"a\":2}]", "!f:2: invalid JSON: no comma between two elements"},
        {"[{\"a\":1},\n", "!f:2: the array of records is not closed: is the file truncated?"},
        {"{\"a\":NaN}\n",
         "!f:1: invalid JSON: NaN: JSON has no such number; use null"},
        {"{'a':1}\n", "!f:1: invalid JSON: a single quote: JSON strings need double quotes"},
        {"{a:1}\n", "!f:1: invalid JSON: a name without quotes"},
        {"{\"a\":1} // x\n", "!f:1: invalid JSON: a comment: JSON has no comments"},
        {"{\"a\":1},\n{\"a\":2}\n", "!f:1: a comma between records is only allowed inside [ ]"},
        {"{}\n{\"a\":\n{\"b\":1}\n{\"b\":2}\n{\"b\":3}\n",
         "!f:2: invalid JSON: it ends after byte 5: expected a value"},
    };

    (void)state;
    EXPECT(LINES_JSON, &no_options, cases);
}

// --set adds fields behind those that are there, also to an empty object, and replaces others.
static void sets_are_added(void **state)
{
    static const struct lines_set sets[] = {{BYTES_LIT("u"), BYTES_LIT("7")},
                                            {BYTES_LIT("v"), BYTES_LIT("\"w\"")}};
    static const struct lines_options options = {.sets = sets, .n_sets = 2, .key = "u"};
    static const struct lines_case json[] = {
        {"{ \"a\" : 1 } \n{ }\n", "7={ \"a\" : 1 ,\"u\":7,\"v\":\"w\"}|7={ \"u\":7,\"v\":\"w\"}"},
        {"{\"u\":1,\"a\":1.10,\"b\":{\"u\":[1, 2]}}",
         "7={\"a\":1.10,\"b\":{\"u\":[1, 2]},\"u\":7,\"v\":\"w\"}"},
        {"{\"v\":1}", "7={\"u\":7,\"v\":\"w\"}"}};
    static const struct lines_case csv[] = {{"a,v\n1,2\n", "7={\"a\":1,\"u\":7,\"v\":\"w\"}"}};

    (void)state;
    EXPECT(LINES_JSON, &options, json);
    EXPECT(LINES_CSV, &options, csv);
}

// Cells: quotes follow RFC 4180, blanks around a cell are none of it, empty ones are absent.
static void csv_cells(void **state)
{
    static const struct lines_case cases[] = {
        {"t,v\n2014-01-01 00:00,73.5\nx,-1e3\r\n,0.5\n",
         "{\"t\":\"2014-01-01 00:00\",\"v\":73.5}|{\"t\":\"x\",\"v\":-1e3}|{\"v\":0.5}"},
        {"a,b\n\"x,\"\"y\"\"\nz\",2\n", "{\"a\":\"x,\\\"y\\\"\\nz\",\"b\":2}"},
        {"id, name, t\n1, \"Ida \", 4.5\n", "{\"id\":1,\"name\":\"Ida \",\"t\":4.5}"},
        {"a,b\n12\" pipe,x\n", "{\"a\":\"12\\\" pipe\",\"b\":\"x\"}"},
        {"a,b\n", ""},
        {"a,b\r\r\nx,1\r\r\ny,\"2\"\r\r\n", "{\"a\":\"x\",\"b\":1}|{\"a\":\"y\",\"b\":2}"},
        {"a,b,c\n=\"0150\",\"=\"\"5003\"\"\",=\"x\"&\"y\"\n",
         "{\"a\":\"0150\",\"b\":\"5003\",\"c\":\"=\\\"x\\\"&\\\"y\\\"\"}"},
        {"a,b,\n1,2,\n,,\n\n3,4\n", "{\"a\":1,\"b\":2}|{\"a\":3,\"b\":4}"},
        {"a\n1\n\n", "{\"a\":1}"},
        {"a,b\n1,2\n\xef\xbb\xbf"
         "a,b\n3,4\n",
         "{\"a\":1,\"b\":2}|{\"a\":3,\"b\":4}"},
    };

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// The separator is found where one fits, and asked for where several do.
static void csv_separators(void **state)
{
    static const struct lines_case cases[] = {
        {"a;b\n1;x\n", "{\"a\":1,\"b\":\"x\"}"},
        {"a\tb\n1\tx, y\n", "{\"a\":1,\"b\":\"x, y\"}"},
        {"a|b\n1|x\n", "{\"a\":1,\"b\":\"x\"}"},
        {"sep=;\na;b\n1;x\n", "{\"a\":1,\"b\":\"x\"}"},
        {"a\x1f"
         "b\n1\x1fx, y\n",
         "{\"a\":1,\"b\":\"x, y\"}"},
        {"a^b\nx^y\n",
         "!f:1: one column, or 2? --separator ^ splits the rows, --separator , does not"},
        {"a b c\n1 2 3\n",
         "!f:1: one column, or 3? --separator space splits the rows, --separator , does not"},
        {"a;b,c\n1;2,3\n",
         "!f:1: the separator is ambiguous: use --separator with , or ; or | or tab"},
    };

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// What spreadsheets write where decimals have a comma: the last column may be empty, remarks have
// commas in them, amounts a sign on either side.
static void csv_where_decimals_have_a_comma(void **state)
{
    static const struct lines_case cases[] = {
        {"shop;day;total;note\nN;01.03.2026;1.234,50;\nS;02.03.2026;-17,00;x\n",
         "{\"shop\":\"N\",\"day\":\"01.03.2026\",\"total\":1234.50}|"
         "{\"shop\":\"S\",\"day\":\"02.03.2026\",\"total\":-17.00,\"note\":\"x\"}"},
        {"id;p;none\n1;3,50;\n2;4,50;\n", "{\"id\":1,\"p\":3.50}|{\"id\":2,\"p\":4.50}"},
        {"a;p;note\nx;-12,5;yes, please\ny;7;\nz;;no, thanks, never\n",
         "{\"a\":\"x\",\"p\":-12.5,\"note\":\"yes, please\"}|{\"a\":\"y\",\"p\":7}|"
         "{\"a\":\"z\",\"note\":\"no, thanks, never\"}"},
        {"a;p;note\nx;1 234,50;\ny;1\xc2\xa0"
         "234,50-;\nz;12,-;\n",
         "{\"a\":\"x\",\"p\":1234.50}|{\"a\":\"y\",\"p\":-1234.50}|{\"a\":\"z\",\"p\":12}"},
        {"a;p\nx;0,125\ny;1,250\n", "{\"a\":\"x\",\"p\":0.125}|{\"a\":\"y\",\"p\":1.250}"},
        {"tel;fax;ip;n;p\n+4722334455;012 345 678;192.168.100.200;1.200.000.000;+3,50\n",
         "{\"tel\":\"+4722334455\",\"fax\":\"012 345 678\",\"ip\":\"192.168.100.200\","
         "\"n\":1200000000,\"p\":3.50}"},
        {"Sales, 2026\n\na;p;note\nx;3,50;\ny;4,50;\n",
         "!f:1: 1 cell where most rows have 2: if the header is in line 3, use --header 3; for "
         "another separator, use --separator"},
    };

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// --decimal: a cell that stands in quotes for the comma in it is a number, and a comma that cuts
// only the rows separates nothing.
static void csv_decimal_sign_is_given(void **state)
{
    static const struct lines_case comma[] = {
        {"id,p\n1,\"3,50\"\n2,\"1.234,00\"\n", "{\"id\":1,\"p\":3.50}|{\"id\":2,\"p\":1234.00}"},
        {"id,zip,p\n1,\"5003\",\"3,50\"\n", "{\"id\":1,\"zip\":\"5003\",\"p\":3.50}"},
        {"p\n3,50\n4,20\n", "{\"p\":3.50}|{\"p\":4.20}"},
        {"p\n3,5\n0.125\n",
         "!f:3: p is \"0.125\" here and a number elsewhere (3,5 in line 2): the others use \",\" "
         "as the decimal separator, --text \"p\" sends the whole column as text"},
        {"1,5;2,5\n3,5;4,5\n", "!f:1: \"1,5\" does not look like a column name: if the file has no "
                               "header, use --columns a,b,...; if this is the header, use --header "
                               "1"},
    };
    static const struct lines_case point[] = {
        {"id,p\n1,\"3.50\"\n2,\"1,234.00\"\n", "{\"id\":1,\"p\":3.50}|{\"id\":2,\"p\":1234.00}"}};

    (void)state;
    decimal_sign = ',';
    EXPECT(LINES_CSV, &no_options, comma);
    decimal_sign = '.';
    EXPECT(LINES_CSV, &no_options, point);
    decimal_sign = 0;
}

// An amount beside a currency is read with --type NAME=number, whichever side its sign stands on.
static void csv_amounts(void **state)
{
    static const struct {
        const char *text, *comma, *point;
    } cases[] = {
        {"-3,50 €", "-3.50", ""},
        {"€ 12,-", "12", ""},
        {"-€ 5,00", "-5.00", ""},
        {"€ -5,00", "-5.00", ""},
        {"1.234,00 zł", "1234.00", ""},
        {"-$1,234.50", "", "-1234.50"},
        {"($3.50)", "", "-3.50"},
        {"EUR 7", "7", "7"},
        {"kr 1 234,5", "1234.5", ""},
        {"- 3,50", "-3.50", ""},
        {"--3", "", ""},
        {"€", "", ""},
        {"12,5 %", "12.5", ""},
        {"1,234 €", "1.234", "1234"},
        {"0,125", "0.125", ""},
        {"0.125", "", "0.125"},
        {"1 234,567", "1234.567", ""},
        {"12:30", "", ""},
        {"-€ -3", "", ""},
        {"01.03.2026", "", ""},
    };
    char out[CELL_NUMBER_SIZE];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        size_t n = cell_amount(bytes_str(cases[i].text), ',', out);
        assert_int_equal(n, strlen(cases[i].comma));
        assert_memory_equal(out, cases[i].comma, n);
        n = cell_amount(bytes_str(cases[i].text), '.', out);
        assert_int_equal(n, strlen(cases[i].point));
        assert_memory_equal(out, cases[i].point, n);
    }
}

// A column has one type in the whole file.
static void csv_columns_have_one_type(void **state)
{
    static const struct lines_case cases[] = {
        {"zip,art\n5003,12E4\n0150,12F4\n",
         "{\"zip\":\"5003\",\"art\":\"12E4\"}|{\"zip\":\"0150\",\"art\":\"12F4\"}"},
        {"id\n12345678901234567890123\n7\n", "{\"id\":\"12345678901234567890123\"}|{\"id\":\"7\"}"},
        {"n,zip\n1,\"5003\"\n", "{\"n\":1,\"zip\":\"5003\"}"},
        {"\"n\",\"zip\"\n\"1\",\"5003\"\n", "{\"n\":1,\"zip\":5003}"},
        {"t\n4.5\nn/a\n",
         "!f:3: t is \"n/a\" here and a number elsewhere (4.5 in line 2): --null \"n/a\" omits "
         "such cells, --text \"t\" sends the whole column as text"},
        {"p;q\n4;x\n3,50;y\n", "{\"p\":4,\"q\":\"x\"}|{\"p\":3.50,\"q\":\"y\"}"},
        {"p,q\n4,x\n\"3,50\",y\n",
         "!f:3: p is \"3,50\" here and a number elsewhere (4 in line 2): --decimal , reads it as a "
         "number, --text \"p\" sends the whole column as text"},
    };

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// --type guesses no decimal sign, and a cell of another type is found before anything is sent.
static void csv_type_is_given(void **state)
{
    static const struct lines_case numbers[] = {
        {"a;p\nx;0,125\n", "{\"a\":\"x\",\"p\":0.125}"},
        {"a,p\nx,\"$1,250\"\n", "{\"a\":\"x\",\"p\":1250}"},
        {"a;p\nx;1.250 €\n",
         "!f:2: p is 1.250 €, more than a thousand if the decimal separator is a comma, as in many "
         "files with semicolons: use --decimal , or --decimal ."},
        {"a;p\nx;1,250\n", "!f:2: p is 1,250, less than a thousand if the decimal separator is a "
                           "comma, as in many files with semicolons: use --decimal , or --decimal "
                           "."},
        {"a,p\nx,\"1,250\"\ny,\"3,50\"\n",
         "!f:3: p is \"3,50\": use --decimal , if numbers have a decimal comma"},
    };
    static const struct lines_case bools[] = {
        {"p\nyes\nmaybe\n", "!f:3: p is \"maybe\", neither true nor false"}};

    (void)state;
    type_of_p = COLUMN_NUMBER;
    EXPECT(LINES_CSV, &no_options, numbers);
    type_of_p = COLUMN_BOOL;
    EXPECT(LINES_CSV, &no_options, bools);
    type_of_p = COLUMN_OPEN;
}

// Rows that stand in quotes as a whole are one column, and a note says so.
static void csv_rows_in_quotes(void **state)
{
    struct csv_columns columns;
    struct err e = {0};

    (void)state;
    csv_columns_init(&columns);
    assert_int_equal(look(&no_options, &columns, BYTES_LIT("\"a,b\"\n\"1,x\"\n"), 1, &e), 0);
    assert_non_null(strstr(buf_cstr(&columns.notes), "f has one column, named \"a,b\""));
    csv_columns_deinit(&columns);
}

// A key is written as the file has it, or asked about.
static void csv_keys(void **state)
{
    static const struct lines_case cases[] = {
        {"a,b\n1,x\n2.5,y\n", "1={\"a\":1,\"b\":\"x\"}|2.5={\"a\":2.5,\"b\":\"y\"}"},
        {"a\n007\n8\n", "007={\"a\":\"007\"}|8={\"a\":\"8\"}"},
        {"a\n1.10\n", "!f:2: the key 1.10 would change if read as a number: --text \"a\" keeps it "
                      "as written, --type \"a=number\" normalizes it"},
        {"b,c\n1,2\n", "!f:1: there is no column a to take the key from"},
        {"a,b\n,2\n", "!f:2: column a, which gives the key, is empty"},
    };

    (void)state;
    EXPECT(LINES_CSV, &keyed, cases);
}

// A broken row is named by the line on which it begins, and a row of names that is none too.
static void csv_mistakes(void **state)
{
    static const struct lines_case cases[] = {
        {"a,b\n1,2\n3\n", "!f:3: 1 cell where the header has 2 columns"},
        {"a\n\"x\ny\"\n\"open\n", "!f:4: a quote is not closed"},
        {"a\n\"x\"y\n",
         "!f:2: text follows a closing quote; a quote within a cell must be doubled"},
        {"a,,b\n1,2,3\n", "!f:2: column 2 has no name but contains \"2\"; --header LINE --columns "
                          "a,b,... names all columns, and an empty name omits one"},
        {"a,b,a\n1,2,3\n",
         "!f:1: columns 1 and 3 are both named \"a\"; --header 1 --columns a,b,... renames them"},
        {"Report\n\na,b\n1,2\n3,4\n",
         "!f:1: 1 cell where most rows have 2, split at commas: if the header is in line 3, use "
         "--header 3; for another separator, use --separator"},
        {"sep=;\n\nReport\na;b\n1;2\n3;4\n",
         "!f:3: 1 cell where most rows have 2: if the header is in line 4, use --header 4; for "
         "another separator, use --separator"},
        {"a;b\nx;1\nGesamtergebnis:;1\n",
         "!f:3: the last row begins with \"Gesamtergebnis\" and seems to be a total of the others: "
         "--last 2 skips it, --last 3 keeps it"},
        {"1,4.5\n2,5.5\n", "!f:1: \"1\" does not look like a column name: if the file has no "
                           "header, use --columns a,b,...; if this is the header, use --header 1"},
        {"a,b\nx,1\nTotal,1\n", "!f:3: the last row begins with \"Total\" and seems to be a total "
                                "of the others: --last 2 skips it, --last 3 keeps it"},
    };

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// Names come from the line that is said, or from the command.
static void csv_names_that_are_given(void **state)
{
    static const struct lines_options line3 = {.header = 3}, names = {.names = "x,,y"};
    static const struct lines_options both = {.names = "x,y", .header = 1, .last = 2};
    static const struct lines_case at_line3[] = {
        {"Report\n\na,b\n1,2\n", "{\"a\":1,\"b\":2}"},
        {"a,b\n1,2\n", "!f:3: the file ends before line 3, which --header names"}};
    static const struct lines_case named[] = {
        {"1,2,3\n4,5,6\n", "{\"x\":1,\"y\":3}|{\"x\":4,\"y\":6}"}};
    static const struct lines_case renamed[] = {{"a,a\n1,2\nTotal,2\n", "{\"x\":1,\"y\":2}"}};

    (void)state;
    EXPECT(LINES_CSV, &line3, at_line3);
    EXPECT(LINES_CSV, &names, named);
    EXPECT(LINES_CSV, &both, renamed);
}

// What nobody sees in a name is not in it.
static void csv_names_can_be_typed(void **state)
{
    static const struct lines_case cases[] = {{"\"unit\n price\",b\xc2\xa0"
                                               "c,d\xe2\x80\x8b\n1,2,3\n",
                                               "{\"unit price\":1,\"b c\":2,\"d\":3}"}};

    (void)state;
    EXPECT(LINES_CSV, &no_options, cases);
}

// --- anything at all ---

// One to eight changes: pieces that mean something put in, bytes taken out.
static void damage(struct buf *b, struct random *r)
{
    static const char *const pieces[] = {"\"",       ",",
                                         ";",        "\n",
                                         "\r",       "\t",
                                         "{",        "}",
                                         "[",        "]",
                                         ":",        "\\",
                                         "//",       "-",
                                         ".",        "(",
                                         ")",        "%",
                                         "$",        " ",
                                         "e",        "0",
                                         "sep=;\n",  "\xff",
                                         "#",        "\xe2\x88\x92",
                                         "\xc2\xa0", "NaN",
                                         "1,234",    "Total"};

    for (uint64_t n = 1 + random_below(r, 8); n > 0; n--) {
        size_t at = random_below(r, b->n + 1);
        if (random_below(r, 3) == 0) {
            size_t gone = random_below(r, 4);
            gone = gone < b->n - at ? gone : b->n - at;
            memmove(b->p + at, b->p + at + gone, b->n - at - gone);
            b->n -= gone;
        } else {
            const char *piece = pieces[random_below(r, ARRAY_LEN(pieces))];
            size_t length = strlen(piece);
            buf_reserve(b, length);
            memmove(b->p + at + length, b->p + at, b->n - at);
            memcpy(b->p + at, piece, length);
            b->n += length;
        }
    }
}

// Damaged text gives records or an error, and nothing is read behind its end.
static void damaged_text(void **state)
{
    static const char *const texts[] = {"id;p\n1;3,50\n2;(4)\n",
                                        "\"a\",\"b\"\r\n\"1\",\"x\"\"y\"\r\n",
                                        "a,b\n1.234,0150\n$5,12%\n",
                                        "[{\"a\":1},{\"a\":2}]",
                                        "{\n\"a\":\"x\\\"y\"\n}\n{\"b\":[1,2]}",
                                        "{\"a\":1}{\"b\":2}\n"};
    struct random r;

    (void)state;
    random_seed(&r, 7);
    for (int i = 0; i < 30000 / slice_factor(); i++) {
        struct buf text = BUF_EMPTY, out = BUF_EMPTY;
        uint8_t *exact;
        buf_append_str(&text, texts[(size_t)i % ARRAY_LEN(texts)]);
        damage(&text, &r);
        exact = heap_alloc(text.n + 1);
        memcpy(exact + 1, text.p, text.n); // so that its end is the end of the memory
        read_all(i % 6 < 3 ? LINES_CSV : LINES_JSON, i % 2 == 0 ? &keyed : &no_options,
                 bytes_of(exact + 1, text.n), 1 + random_below(&r, 30), &out);
        heap_free(exact);
        buf_deinit(&text);
        buf_deinit(&out);
    }
}

int suite_ingest_lines(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_lines),
        cmocka_unit_test(json_lines),
        cmocka_unit_test(json_wherever_it_ends),
        cmocka_unit_test(json_mistakes),
        cmocka_unit_test(sets_are_added),
        cmocka_unit_test(csv_cells),
        cmocka_unit_test(csv_separators),
        cmocka_unit_test(csv_where_decimals_have_a_comma),
        cmocka_unit_test(csv_decimal_sign_is_given),
        cmocka_unit_test(csv_amounts),
        cmocka_unit_test(csv_columns_have_one_type),
        cmocka_unit_test(csv_type_is_given),
        cmocka_unit_test(csv_rows_in_quotes),
        cmocka_unit_test(csv_keys),
        cmocka_unit_test(csv_mistakes),
        cmocka_unit_test(csv_names_that_are_given),
        cmocka_unit_test(csv_names_can_be_typed),
        cmocka_unit_test(damaged_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

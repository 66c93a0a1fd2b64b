// SPDX-License-Identifier: Apache-2.0
//
// Tests the Protobuf codec where it has rules of its own: job values, errors, limits, framing and
// schema evolution. tests/interop/conformance/protobuf compares the rest with Google's library.
#include "tests/unit/schema/avro_fixture.h"

#include <time.h>

#include "runtime/base/limits.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/schema/protobuf/pb_wire.h"
#include "runtime/schema/protobuf/protobuf_codec.h"
#include "tests/unit/schema/protobuf_samples.h"

static const struct schema *proto(struct rig *r, const char *text)
{
    struct schema_text t = {.kind = SCHEMA_PROTOBUF, .text = bytes_str(text)};
    const struct schema *s = NULL;

    if (schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, &r->e) != 0)
        fail_msg("%s", r->e.text);
    return s;
}

// Decodes a message without framing, with the options in r->how.
static int scan(struct rig *r, const struct schema *writer, struct bytes payload, struct view *v)
{
    const void *program;

    r->how.unframed = true;
    assert_int_equal(pb_compile(writer, &r->how, &r->arena, &program, &r->e), 0);
    return pb_scan(program, payload, &r->arena, v, &r->e);
}

static struct value decoded(struct rig *r, const struct schema *writer, const char *hex)
{
    struct view v;

    if (scan(r, writer, rig_hex(r, hex), &v) != 0)
        fail_msg("%s", r->e.text);
    return v.root;
}

static const char *json_of(struct rig *r, int rc, const struct value *v)
{
    struct buf b = BUF_EMPTY;

    if (rc == 0)
        rc = value_write_json(v, &b, &r->e);
    for (size_t i = 0; i < b.n; i++)
        b.p[i] = b.p[i] == '"' ? '\'' : b.p[i];

    const char *json = arena_move_str(&r->arena, &b);
    return rc == 0 ? json : r->e.text;
}

// Returns the field as an expression sees it, in JSON with single quotes, or the error.
static const char *field(struct rig *r, const struct schema *s, const char *hex, const char *name)
{
    struct value x;
    struct view v;
    int rc = scan(r, s, rig_hex(r, hex), &v);

    return json_of(r, rc != 0 ? rc : view_member(&v, bytes_str(name), &x, &r->e), &x);
}

// Returns the message for a value that was kept in state, in hexadecimal, or the error.
static const char *encoded(struct rig *r, const struct schema *s, struct value v)
{
    struct buf state = BUF_EMPTY, out = BUF_EMPTY, hex = BUF_EMPTY;

    v = value_copy(&v, &r->arena);
    assert_int_equal(value_write_state(&v, &state, NULL), 0);
    assert_int_equal(value_decode(FORMAT_STATE, arena_move(&r->arena, &state), &r->arena, &v, NULL),
                     0);

    int rc = schema_write(s, &v, &(struct schema_writing){.arena = &r->arena}, &out, &r->e);
    for (size_t i = 0; i < out.n; i++)
        buf_printf(&hex, "%02x", out.p[i]);
    buf_deinit(&out);

    const char *text = arena_move_str(&r->arena, &hex);
    return rc == 0 ? text : r->e.text;
}

static struct value json(struct rig *r, const char *text)
{
    char *copy = arena_strdup(&r->arena, text);
    struct value v;

    for (char *p = copy; (p = strchr(p, '\'')) != NULL;)
        *p = '"';
    assert_int_equal(value_decode(FORMAT_JSON, bytes_str(copy), &r->arena, &v, NULL), 0);
    return v;
}

static void expect_part(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" does not contain \"%s\"", text, part);
}

struct moved {
    const char *hex, *name, *value;
};

static void expect_moved(struct rig *r, const char *text, const struct moved *cases, size_t n)
{
    const struct schema *s = proto(r, text);

    for (const struct moved *c = cases; c < cases + n; c++) {
        expect_part(field(r, s, c->hex, c->name), c->value);
        assert_string_equal(encoded(r, s, decoded(r, s, c->hex)), c->hex);
    }
}

static void scalars_have_their_values_and_keep_their_bytes(void **state)
{
    static const struct moved cases[] = {
        {"", "i", "0"},
        {"", "e", "'A'"},
        {"", "r", "[]"},
        {"", "m", "null"},
        {"6000", "yes", "false"},
        {"08ffffffffffffffffff01", "i", "-1"},
        {"10ffffffffffffffffff01", "u", "18446744073709551615"},
        {"250100807f", "f", "finite"}, // a signalling NaN
        {"290000000000000080", "d", "-0.0"},
        {"3a0161", "b", "'YQ=='"},
        {"4007", "e", "'7'"},
        {"72020107", "es", "['B',7]"},
        {"7a050a016b1200", "t", "{'k':''}"},
    };

    expect_moved(*state, SAMPLE_PROTO3, cases, ARRAY_LEN(cases));
}

static void proto2_defaults_are_read_but_not_written(void **state)
{
    static const struct moved cases[] = {
        {"", "i", "-5"},
        {"0809", "i", "-5"},
        {"", "d", "'x'"},
        {"", "u", "null"},
        {"3201ff", "s", "'/w=='"},
        {"4309010000000000000044", "g", "[{'n':1}]"},
        {"a3010801a401", "i", "-5"}, // an extension
    };
    struct rig *r = *state;
    const struct schema *s = proto(r, SAMPLE_PROTO2);
    struct value v = decoded(r, s, "");

    expect_moved(r, SAMPLE_PROTO2, cases, ARRAY_LEN(cases));
    v.object->values[0] = value_int(1);
    assert_string_equal(encoded(r, s, v), "0802");
    expect_part(field(r, s, "4344", "g"), "field g.n: the field is required, but missing");
    assert_string_equal(encoded(r, s, json(r, "{'g':[{}]}")), "g[1].n is missing");
}

static void well_known_types_are_job_values(void **state)
{
    static const struct moved cases[] = {
        {"0a07080110959aef3a", "at", "1123"},                     // 1.123456789 s
        {"0a0c08ffffffffa00210a0a2fb2a", "at", "77577846783090"}, // 15 digits in the year 4428
        {"0a0b10ffffffffffffffffff01", "at", "{'seconds':0,'nanos':-1}"},
        {"0a0408011801", "at", "{'seconds':1,'nanos':0}"}, // with an unknown field
        {"120408011001", "took", "1000.000001"},
        {"1a0708b20f10011802", "day", "86400000"},
        {"1a041002181d", "day", "{'year':0,'month':2,'day':29}"},
        {"220408012001", "clock", "3600000"},
        {"2a080a0204e210041802", "price", "'12.50'"},
        {"2a080a0204e2100a1802", "price", "'12.50'"}, // precision 10
        {"2a0e0a010c18fdffffffffffffffff01", "price", "'12000'"},
        {"320911000000000000f03f", "v", "1"},
        {"320632040a020800", "v", "[null]"},
        {"3a00", "n", "0"},
    };

    expect_moved(*state, SAMPLE_WELL_KNOWN, cases, ARRAY_LEN(cases));
}

static void bad_bytes_are_reported_with_their_field(void **state)
{
    static const char *const cases[][2] = {
        {"4a023205", "bad Protobuf in M, field m.s: it is truncated"},
        {"3201ff", "field s: a string is not UTF-8"},
        {"08ffffffffffffffffffff01", "field i: a varint has more than 10 bytes"},
        {"088080808020", "field i: 8589934592 is out of range for int32"},
        {"0a0161", "the schema declares field 1 as int32, but the record has a string"},
        {"5203010203", "field r: it is truncated"},
        {"00", "a field number is 0 or too large"},
        {"0e", "a tag has an invalid wire type"},
        {"a301ac01", "a group ends with the tag of another group, in the unknown field 20"},
        {"a401", "a group ends that has not begun"},
        {"4a01084a0101", "field m: it is truncated"}, // valid only if the halves were joined
    };
    struct rig *r = *state;
    const struct schema *s = proto(r, SAMPLE_PROTO3);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_part(field(r, s, cases[i][0], "i"), cases[i][1]);
}

static void inexact_values_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"{'i':2147483648}", "i must be int32, but is number 2147483648"},
        {"{'i':1.5}", "i must be int32"},
        {"{'u':-1}", "u must be uint64"},
        {"{'u':18446744073709551616}", "u must be uint64"},
        {"{'f':1e39}", "f must be float"},
        {"{'e':'C'}", "e must be one of A, B, but is text \"C\""},
        {"{'m':{'r':[1,null]}}", "m.r[2] is null"},
        {"{'by':{'x':{}}}", "by.x has a key that is not a valid int32"},
        {"{'yes':true,'no':{}}", "has both yes and no, which are in the oneof o"},
        {"{'yess':true}", "has the field 'yess', and message M does not (did you mean 'yes'?)"},
        {"{'at':253402300800000}", "at must be a time in the years 1 to 9999"},
        {"{'day':'2026-03-05T12:00:00Z'}", "day must be a date"},
        {"{'v':9007199254740993}", "v must be a number that a double holds exactly"},
        {"{'any':{'@type':'x/N'}}", "any holds a N, which the schema neither declares nor"},
    };
    struct rig *r = *state;
    const struct schema *plain = proto(r, SAMPLE_PROTO3), *known = proto(r, SAMPLE_WELL_KNOWN);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_part(encoded(r, i < 10 ? plain : known, json(r, cases[i][0])), cases[i][1]);
}

static struct bytes nested(struct rig *r, int depth)
{
    struct bytes inner = BYTES_LIT("");

    while (--depth > 0) {
        struct buf b = BUF_EMPTY;

        buf_append_byte(&b, 0x0a);
        pb_put_varint(&b, inner.n);
        buf_append_bytes(&b, inner);
        inner = arena_move(&r->arena, &b);
    }
    return inner;
}

static void depth_and_size_are_limited(void **state)
{
    struct rig *r = *state;
    const struct schema *s = proto(r, PROTO3 "message M { M m = 1; }");
    struct buf many = BUF_EMPTY;
    struct view v;

    assert_int_equal(scan(r, s, nested(r, VALUE_DEPTH_MAX), &v), 0);
    assert_int_equal(strlen(encoded(r, s, v.root)), 2 * nested(r, VALUE_DEPTH_MAX).n);
    assert_int_equal(scan(r, s, nested(r, VALUE_DEPTH_MAX + 1), &v), LEAT_EDECODE);
    expect_part(r->e.text, "it is nested deeper than 64");

    buf_append_byte(&many, 0x72);
    pb_put_varint(&many, AVRO_VALUES_MAX);
    buf_append(&many, arena_zalloc(&r->arena, AVRO_VALUES_MAX), AVRO_VALUES_MAX);
    assert_int_equal(scan(r, proto(r, SAMPLE_PROTO3), arena_move(&r->arena, &many), &v),
                     LEAT_EDECODE);
    expect_part(r->e.text, "field es: it has more than 1500000 fields and elements");
}

static void fields_are_matched_by_number(void **state)
{
    struct rig *r = *state;
    const struct schema *writer =
        proto(r, PROTO3 "message M { sint64 a = 1; string b = 2; repeated int32 c = 3; }");

    r->how.reader = proto(r, PROTO3 "message M { int32 x = 1; double y = 2; int64 z = 3; }");
    assert_string_equal(field(r, writer, "0803 120161", "x"), "-2");
    assert_string_equal(field(r, writer, "1a020102", "z"), "2");
    assert_string_equal(
        field(r, writer, "0803 120161", "y"),
        "field y (number 2) of M was written as string, which cannot be read as double");
}

// Ways to declare the fields a and b. A % stands for their type, and $ and ^ for two defaults.
static const char *const declarations[][2] = {
    {PROTO3, "% a = 1; % b = 2;"},
    {PROTO3, "optional % a = 1; optional % b = 2;"},
    {PROTO3, "oneof o { % a = 1; } % b = 2;"},
    {PROTO3, "oneof o { % a = 1; % b = 2; }"},
    {PROTO2, "optional % a = 1; optional % b = 2;"},
    {PROTO2, "optional % a = 1 [default = $]; optional % b = 2;"},
    {PROTO2, "optional % a = 1 [default = ^]; optional % b = 2 [default = $];"},
    {PROTO2, "oneof o { % a = 1 [default = $]; % b = 2; }"},
};

// A type, two defaults, and two values, of which the first is the type's zero.
static const char *const scalars[][5] = {
    {"int32", "5", "-7", "0", "3"},        {"sint64", "-5", "0", "0", "-3"},
    {"double", "1.5", "2", "0.0", "2.5"},  {"bool", "true", "false", "false", "true"},
    {"string", "'x'", "'y'", "''", "'z'"}, {"E", "B", "C", "'A'", "'C'"},
};

// The message N alone, in a field, in a list and in a map: the schema, and the JSON around it.
static const char *const places[][3] = {
    {"", "", ""},
    {"message M { optional N n = 1; }", "{'n':", "}"},
    {"message M { repeated N n = 1; }", "{'n':[", "]}"},
    {"message M { map<string, N> n = 1; }", "{'n':{'k':", "}}"},
};

static const struct schema *declared(struct rig *r, size_t how, size_t type, size_t place)
{
    static const char marks[] = "%$^";
    struct buf b = BUF_EMPTY;

    buf_printf(&b, "%s%s message N { ", declarations[how][0], places[place][0]);
    for (const char *p = declarations[how][1]; *p != 0; p++)
        if (strchr(marks, *p) != NULL)
            buf_append_str(&b, scalars[type][strchr(marks, *p) - marks]);
        else
            buf_append_byte(&b, (uint8_t)*p);
    buf_append_str(&b, " } enum E { A = 0; B = 1; C = 2; }");
    return proto(r, arena_move_str(&r->arena, &b));
}

// Returns field `i` of the message N in a record as JSON, or "unset" or "cleared".
static const char *inner_field(struct rig *r, struct value v, size_t place, size_t i)
{
    if (place > 0)
        v = v.object->values[0];
    if (place > 1)
        v = v.type == VALUE_ARRAY ? v.array->items[0] : v.object->values[0];
    v = v.object->values[i];
    return value_is_cleared(&v) ? "cleared" : v.type == VALUE_MISSING ? "unset" : json_of(r, 0, &v);
}

// Counts the fields that `reader` reads differently from `writer`. A field that has no value may
// take the reader's default, and be cleared by another member of the reader's oneof.
static int differences(struct rig *r, const struct schema *writer, const struct schema *reader,
                       size_t place, const char *record)
{
    const char *hex = encoded(r, writer, json(r, record));
    const char *empty = arena_printf(&r->arena, "%s{}%s", places[place][1], places[place][2]);
    int n = 0;

    if (strstr(hex, "has both") != NULL)
        return 0;
    r->how.reader = NULL;
    struct value own = decoded(r, writer, hex);
    struct value blank = decoded(r, reader, encoded(r, reader, json(r, empty)));
    r->how.reader = reader;
    struct value read = decoded(r, writer, hex);

    for (size_t i = 0; i < 2; i++) {
        const char *want = inner_field(r, own, place, i), *got = inner_field(r, read, place, i);
        const char *fallback = inner_field(r, blank, place, i);
        bool is_unset = strcmp(want, "unset") == 0;

        if ((is_unset || strcmp(want, "cleared") == 0) && strcmp(fallback, "unset") != 0)
            want = fallback;
        if (strcmp(got, want) == 0 || (strcmp(want, "unset") == 0 && strcmp(got, "cleared") == 0))
            continue;
        n++;
        print_message("%s: field %zu is %s, not %s\n  writer: %.*s\n  reader: %.*s\n", record,
                      i + 1, got, want, BYTES_FMT(writer->source.text),
                      BYTES_FMT(reader->source.text));
    }
    return n;
}

// Tries each record in which a and b are absent, zero or another value.
static int differences_in_records(struct rig *r, size_t writer, size_t reader, size_t type,
                                  size_t place)
{
    const struct schema *from = declared(r, writer, type, place);
    const struct schema *to = declared(r, reader, type, place);
    const char *values[] = {"null", scalars[type][3], scalars[type][4]};
    int n = 0;

    for (size_t i = 0; i < 9; i++)
        n += differences(r, from, to, place,
                         arena_printf(&r->arena, "%s{'a':%s,'b':%s}%s", places[place][1],
                                      values[i / 3], values[i % 3], places[place][2]));
    return n;
}

static void a_value_does_not_depend_on_the_readers_declaration(void **state)
{
    size_t n = ARRAY_LEN(declarations);
    int found = 0;

    for (size_t pair = 0; pair < n * n; pair++)
        for (size_t type = 0; type < ARRAY_LEN(scalars); type++)
            found += differences_in_records(*state, pair / n, pair % n, type,
                                            (pair + type) % ARRAY_LEN(places));
    assert_int_equal(found, 0);
}

static void an_absent_value_is_written_as_the_reader_needs_it(void **state)
{
    static const char plain[] = PROTO3 "message M { int32 a = 1; int32 b = 2; }";
    static const char only_a[] = PROTO3 "message M { int32 a = 1; }";
    static const char oneof[] = PROTO3 "message M { oneof o { int32 a = 1; int32 b = 2; } }";
    static const char five[] = PROTO2 "message M { optional int32 a = 1 [default = 5]; }";
    static const char *const cases[][4] = {
        {only_a, PROTO3 "message M { optional int32 a = 1; }", "", "0800"},
        {only_a, PROTO2 "message M { required sint64 a = 1; }", "", "0800"},
        {only_a, oneof, "", "0800"},
        {only_a, oneof, "1003", "1003"}, // the writer has passed on a newer member
        {plain, oneof, "0803", "0803"},
        {plain, oneof, "1003", "1003"},
        {five, five, "", ""},
        {five, PROTO2 "message M { optional int32 a = 1 [default = 7]; }", "", "0805"},
        {five, only_a, "", "0805"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        r->how.reader = proto(r, cases[i][1]);
        assert_string_equal(
            encoded(r, r->how.reader, decoded(r, proto(r, cases[i][0]), cases[i][2])), cases[i][3]);
    }
    r->how.reader = proto(r, oneof);
    expect_part(encoded(r, r->how.reader, decoded(r, proto(r, plain), "0801 1002")), "has both");
}

static void unknown_fields_return_only_to_their_message(void **state)
{
    struct rig *r = *state;
    const struct schema *older = proto(r, PROTO3 "message M { int32 a = 1; M m = 2; }");
    const struct schema *other = proto(r, PROTO3 "message N { int32 a = 1; N m = 2; }");
    const struct schema *clash =
        proto(r, PROTO3 "message M { int32 a = 1; M m = 2; string c = 3; }");
    struct value v = decoded(r, older, "1805 0801 12021806 2007");

    assert_string_equal(json_of(r, 0, &v), "{'a':1,'m':{'a':0}}");
    v.object->values[0] = value_int(2);
    assert_string_equal(encoded(r, older, v), "08021202180618052007");
    assert_string_equal(encoded(r, other, v), "08021200");
    expect_part(encoded(r, clash, v), "m has an unknown field 3, which cannot be written as the");

    // A field that the job sets replaces the unknown field of its number.
    const struct schema *newer = proto(r, PROTO3 "message M { int32 m = 2; int32 c = 3; }");
    v.object->names[0] = BYTES_LIT("c");
    v.object->values[1] = VALUE_OF_MISSING;
    assert_string_equal(encoded(r, newer, v), "18022007");

    r->how = (struct decoding){.reader = older, .is_key = true};
    expect_part(field(r, older, "1805", "a"), "key schema lacks field 3 of M");
}

static const char *file_text = PROTO3 "package p; message A { int32 a = 1; } "
                                      "message B { message C { int32 c = 1; } }";

static const char *framed(struct rig *r, struct decoder *d, const char *value, const char *header,
                          struct view *v)
{
    struct bytes given = header != NULL ? rig_hex(r, header) : BYTES_NULL;

    return json_of(r, decoder_scan(d, rig_hex(r, value), given, &r->arena, v, &r->e), &v->root);
}

static void message_indexes_select_the_message(void **state)
{
    struct rig *r = *state;
    struct decoder *d = decoder_new(&r->catalog, &r->how);
    struct buf prefix = BUF_EMPTY;
    struct view v;

    r->kind = SCHEMA_PROTOBUF;
    r->texts[1] = file_text;
    assert_string_equal(framed(r, d, "0000000001 00 0807", NULL, &v), "{'a':7}");
    assert_string_equal(framed(r, d, "0000000001 0200 0807", NULL, &v), "{'a':7}");
    assert_string_equal(framed(r, d, "0807", "0000000001", &v), "{'a':7}");
    assert_string_equal(framed(r, d, "0807", "0000000001 040200", &v), "{'c':7}");
    assert_true(bytes_eq(v.raw, rig_hex(r, "0000000001 040200 0807")));
    assert_string_equal(decoder_last_message(d), "p.B.C");
    expect_part(framed(r, d, "0000000001 0204", NULL, &v), "indexes [2] name no message");
    expect_part(framed(r, d, "0000000001", NULL, &v), "not followed by valid message indexes");
    expect_part(framed(r, d, "0807", "0000000001 0402", &v), "valid message indexes");
    decoder_free(d);

    assert_int_equal(pb_select(proto(r, file_text), "B.C", &r->arena, &r->how.reader, NULL), 0);
    schema_put_prefix(r->how.reader, 1, &prefix);
    assert_true(bytes_eq(arena_move(&r->arena, &prefix), rig_hex(r, "0000000001 040200")));
    d = decoder_new(&r->catalog, &r->how);
    assert_string_equal(framed(r, d, "0000000001 040200 0807", NULL, &v), "{'c':7}");
    expect_part(framed(r, d, "0000000001 00 0807", NULL, &v),
                "the record is a message p.A, and the reader expects p.B.C");
    decoder_free(d);
}

// Returns `head`, then `format` for each number from 1 to n, then `tail`. A # is the number.
static const char *repeat(struct rig *r, const char *head, const char *format, int n,
                          const char *tail)
{
    struct buf b = BUF_EMPTY;

    buf_append_str(&b, head);
    for (int i = 1; i <= n; i++)
        for (const char *p = format; *p != 0; p++)
            if (*p == '#')
                buf_printf(&b, "%d", i);
            else
                buf_append_byte(&b, (uint8_t)*p);
    buf_append_str(&b, tail);
    return arena_move_str(&r->arena, &b);
}

static void long_lists_of_names_are_searched_by_hash(void **state)
{
    struct rig *r = *state;
    const char *text =
        repeat(r, "syntax = 'proto3'; import 'google/protobuf/any.proto'; message A {",
               "E a_b# = #;", 20, "google.protobuf.Any any = 21; } enum E { Z = 0;");
    const struct schema *s =
        proto(r, repeat(r, repeat(r, text, "V# = #;", 20, "}"), "message M# {}", 20, ""));

    assert_string_equal(encoded(r, s, json(r, "{'a_b15':'V20','aB2':'V1'}")), "10017814");
    assert_string_equal(encoded(r, s, json(r, "{'any':{'@type':'/M9'}}")), "aa01050a032f4d39");
    expect_part(encoded(r, s, json(r, "{'any':{'@type':'/M21'}}")), "neither declares");
    expect_part(encoded(r, s, json(r, "{'a_b1':'V21'}")), "must be one of");
    expect_part(encoded(r, s, json(r, "{'a_b21':'V1'}")), "has the field 'a_b21'");
}

// Going over the unknown fields once for each oneof would take a billion steps.
static void many_oneofs_and_unknown_fields_take_linear_time(void **state)
{
    struct rig *r = *state;
    const char *text =
        repeat(r, "syntax = 'proto3'; message A {", "oneof o# { int32 f# = 2#; }", 2000, "}");
    const struct schema *writer = proto(r, text);
    struct bytes payload = bytes_str(repeat(r, "", "\x08\x01", 500000, ""));
    struct view v;

    r->how.reader = proto(r, text);
    clock_t start = clock();
    assert_int_equal(scan(r, writer, payload, &v), 0);
    assert_true(clock() - start < 2 * CLOCKS_PER_SEC);
}

static bool is_named_a(const void *arg, struct bytes name)
{
    (void)arg;
    return bytes_eq_str(name, "a");
}

static void a_value_that_the_reader_cannot_hold_marks_its_record(void **state)
{
    static const struct {
        const char *writer, *reader, *hex;
        bool is_altered;
    } cases[] = {
        {"int32 a = 1;", "bool a = 1;", "0801", false},
        {"int32 a = 1;", "bool a = 1;", "0802", true},
        {"int32 b = 1;", "bool b = 1;", "0802", false},
        {"sint32 a = 1;", "bool a = 1;", "0802", false},
        {"repeated int32 a = 1;", "repeated bool a = 1;", "0a02 0107", true},
        {"repeated int32 a = 1;", "int32 a = 1;", "0a01 07", false},
        {"repeated int32 a = 1;", "int32 a = 1;", "0a02 0708", true},
        {"repeated string a = 1;", "string a = 1;", "0a0178", false},
        {"repeated string a = 1;", "string a = 1;", "0a0178 0a0179", true},
        {"repeated string b = 1;", "string b = 1;", "0a0178 0a0179", false},
        {"int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "0801", false},
        {"int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "0801 1001", true},
        {"M a = 1; int32 b = 2;", "M a = 1; bool b = 2;", "0a02 1005", true},
        {"M a = 1; int32 b = 2;", "M a = 1; bool b = 2;", "1005", false},
    };
    static const char *const before = "syntax = \"proto3\"; message M {";
    struct rig *r = *state;

    r->how.taken.has = is_named_a;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct schema *w =
            proto(r, arena_printf(&r->arena, "%s%s}", before, cases[i].writer));
        struct view v;

        r->how.reader = proto(r, arena_printf(&r->arena, "%s%s}", before, cases[i].reader));
        assert_int_equal(scan(r, w, rig_hex(r, cases[i].hex), &v), 0);
        if (v.is_altered != cases[i].is_altered)
            fail_msg("%s as %s: %s", cases[i].writer, cases[i].reader, cases[i].hex);
    }
}

int suite_schema_protobuf_values(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(scalars_have_their_values_and_keep_their_bytes),
        RIG_TEST(proto2_defaults_are_read_but_not_written),
        RIG_TEST(well_known_types_are_job_values),
        RIG_TEST(bad_bytes_are_reported_with_their_field),
        RIG_TEST(inexact_values_are_refused),
        RIG_TEST(depth_and_size_are_limited),
        RIG_TEST(fields_are_matched_by_number),
        RIG_TEST(a_value_does_not_depend_on_the_readers_declaration),
        RIG_TEST(an_absent_value_is_written_as_the_reader_needs_it),
        RIG_TEST(a_value_that_the_reader_cannot_hold_marks_its_record),
        RIG_TEST(unknown_fields_return_only_to_their_message),
        RIG_TEST(message_indexes_select_the_message),
        RIG_TEST(long_lists_of_names_are_searched_by_hash),
        RIG_TEST(many_oneofs_and_unknown_fields_take_linear_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

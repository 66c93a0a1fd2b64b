// SPDX-License-Identifier: Apache-2.0
//
// Tests .proto files as schemas: parsing, descriptors, canonical text, compatibility, the semantic
// rules, and files generated from job types.
#include "runtime/base/base64.h"
#include "runtime/base/varint.h"
#include "runtime/schema/evolution_semantic_rules.h"
#include "runtime/schema/protobuf/protobuf.h"
#include "runtime/schema/schema_diff.h"
#include "tests/unit/schema/avro_fixture.h"

#define P2 "syntax = 'proto2'; "
#define P3 "syntax = 'proto3'; "
#define M2(body) P2 "message M { " body " }"
#define M3(body) P3 "message M { " body " }"

static struct arena arena;
static struct err e;

// Parses `text`, which may import `part` as "part.proto". Returns NULL with the reason in `e`.
static const struct schema *try_parse(const char *text, const char *part)
{
    struct schema_part parts[] = {{BYTES_LIT("part.proto"), bytes_str(part)}};
    struct schema_text t = {SCHEMA_PROTOBUF, bytes_str(text), parts, part != NULL};
    const struct schema *s;

    return schema_parse(&t, SCHEMA_AS_NEW, &arena, &s, &e) == 0 ? s : NULL;
}

static const struct schema *parse_with(const char *text, const char *part)
{
    const struct schema *s = try_parse(text, part);

    if (s == NULL)
        fail_msg("%s: %s", text, e.text);
    return s;
}

static const struct schema *parse(const char *text)
{
    return parse_with(text, NULL);
}

static const char *printed(const struct schema *s, unsigned style)
{
    struct buf b = BUF_EMPTY;

    schema_print(s, style, &b);
    return arena_move_str(&arena, &b);
}

static const char *as_base64(struct bytes descriptor)
{
    struct buf b = BUF_EMPTY;

    base64_append(&b, descriptor);
    return arena_move_str(&arena, &b);
}

static const char *repeated(const char *before, const char *format, int n, const char *after)
{
    struct buf b = BUF_EMPTY;

    buf_append_str(&b, before);
    for (int i = 1; i <= n; i++)
        for (const char *c = format; *c != 0; c++)
            buf_printf(&b, *c == '#' ? "%d" : "%c", *c == '#' ? i : *c);
    buf_append_str(&b, after);
    return arena_move_str(&arena, &b);
}

static void test_invalid_text(void **state)
{
    const struct {
        const char *text, *part, *error;
    } cases[] = {
        {P3 "\nmessage M {\n  int32 a 1;\n}", NULL, "line 3, column 11: Missing field number"},
        {P3 "\nmessage M {\n  Nope a = 1;\n}", NULL, "line 3, column 3: \"Nope\" is not defined"},
        {M3("int32 a = 1; int32 b = 1;"), NULL, "already been used"},
        {"edition = '2023'; message M {}", NULL, "Editions are not supported"},
        {P3 "import 'other.proto';", NULL, "import \"other.proto\" was not found"},
        {P3 "import 'part.proto';", P3 "import 'part.proto';", "imports itself"},
        {P3 "import 'part.proto';", "message {", "part.proto: line 1, column 9"},
        {M3("reserved 1 to 5, 5;"), NULL, "M: reserved or extension ranges overlap"},
        {"", NULL, "empty"},
        {"abcd", NULL, "neither .proto text nor"},
        {"{\"type\": \"record\"}", NULL, "line 1, column 1"},
        {repeated(P3, "message M {", 50000, ""), NULL, "nested more than 30 levels"},
        {repeated(P3 "package a", ".a", 20000, ";"), NULL, "a name has more than 200 bytes"},
        {repeated(P3 "message M { reserved 9999", ", #", 1001, "; }"), NULL, "more than 1000 res"},
        {repeated(P3 "enum E { Z = 0;", "V# = #;", 10000, "}"), NULL, "more than 10000 decl"},
        {repeated(repeated(P3, repeated("message ", "N", 190, "{"), 6, ""), "}", 6, ""), NULL,
         "the full name of a message has more than 1000 bytes"},
        {M2("repeated group G = 1 { option map_entry = true; }"), NULL, "g: a group cannot be"},
        {M3("message AEntry { option map_entry = true; oneof o { bool key = 1; bool value = 2; } }"
            "repeated AEntry a = 1;"),
         NULL, "AEntry: a map entry cannot have a oneof"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (try_parse(cases[i].text, cases[i].part) != NULL || !strstr(e.text, cases[i].error))
            fail_msg("expected \"%s\", got \"%s\"", cases[i].error, e.text);
    // The text format parser recurses on angle brackets too.
    parse(repeated(P3 "option (confluent.file_meta) = {", "params <", 50000, "};"));
}

static void test_descriptors(void **state)
{
    const struct schema *s =
        parse(P3 "package shop; import 'google/protobuf/timestamp.proto';"
                 "message Order { map<string, Line> lines = 9; message Line { sint32 n = 1; }"
                 "optional string note_text = 2 [(confluent.field_meta) = {doc: 'Free text', "
                 "rules: {name: 'r'}"
                 "params: [{key: 'unit', value: 'word'}]}]; repeated int32 a = 3;"
                 "repeated int32 b = 4 [packed = false]; oneof pay { bool cash = 5; }"
                 "google.protobuf.Timestamp at = 6; } message Refund {}");
    const struct pb_message *m = pb_schema_of(s)->message;
    const struct pb_field *note = pb_field_numbered(m, 2);
    const struct schema *line;

    (void)state;
    assert_string_equal(s->name, "shop.Order");
    assert_true(m->fields[0].map && m->by_number[5] == &m->fields[0]);
    assert_true(note->has_presence && note->oneof == NULL && m->n_oneofs == 1);
    assert_string_equal((const char *)note->json_name.p, "noteText");
    assert_string_equal((const char *)note->doc.p, "Free text");
    assert_string_equal((const char *)s->tree.fields[1].traits[TRAIT_UNIT].p, "\"word\"");
    assert_true(m->fields[2].packed && !m->fields[3].packed && !m->fields[2].has_presence);
    assert_ptr_equal(m->fields[4].oneof, &m->oneofs[0]);
    assert_int_equal(m->fields[5].message->well_known, PB_TIMESTAMP);
    assert_string_equal(pb_message_at(m->file, (uint32_t[]){0, 0}, 2)->name, "Line");
    assert_null(pb_message_at(m->file, (uint32_t[]){0, 1}, 2));
    assert_int_equal(pb_select(s, "Order.Line", &arena, &line, &e), 0);
    assert_string_equal(line->tree.fields[0].form, "sint32");
    assert_int_equal(pb_select(s, "Line", &arena, &line, &e), LEAT_ENOTFOUND);
    assert_non_null(strstr(e.text, "shop.Order, shop.Order.Line, shop.Refund"));

    m = pb_schema_of(parse(M2("optional bytes a = 1 [default = '\\000\\n\\377\\\\'];"
                              "optional uint64 b = 2 [default = 0xffffffffffffffff];"
                              "optional E c = 3; enum E { X = 7; }"
                              "optional sint32 d = 4 [default = -3];")))
            ->message;
    assert_true(bytes_eq(m->fields[0].fallback.text, BYTES_LIT("\0\n\377\\")));
    assert_true(m->fields[1].fallback.integer == -1 && m->fields[2].fallback.integer == 7);
    assert_true(m->fields[3].fallback.integer == -3);

    s = parse(P3 "package google.protobuf; message Timestamp { string seconds = 1; }");
    assert_int_equal(pb_schema_of(s)->message->well_known, PB_PLAIN);
}

static void test_builtin_imports(void **state)
{
    static const char *const paths[] = {
        "confluent/meta",         "confluent/type/decimal",   "google/protobuf/api",
        "google/protobuf/any",    "google/protobuf/empty",    "google/protobuf/field_mask",
        "google/protobuf/struct", "google/type/color",        "google/type/calendar_period",
        "google/type/date",       "google/type/datetime",     "google/type/dayofweek",
        "google/type/decimal",    "google/type/expr",         "google/type/fraction",
        "google/type/interval",   "google/type/latlng",       "google/type/money",
        "google/type/month",      "google/type/phone_number", "google/type/postal_address",
        "google/type/quaternion", "google/type/timeofday",    "confluent/types/decimal",
        "confluent/type/variant",
    };
    const char *text = P3;
    size_t tagged = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        assert_true(pb_import_is_builtin(arena_printf(&arena, "%s.proto", paths[i])));
        text = arena_printf(&arena, "%s import '%s.proto';", text, paths[i]);
    }

    const struct pb_schema *s = pb_schema_of(parse(text));
    for (size_t i = 0; i < s->n_messages; i++)
        tagged += s->messages[i]->well_known != PB_PLAIN;
    assert_int_equal(tagged, 20);
}

static const char canonical[] = "syntax = \"proto2\";\n"
                                "package shop;\n"
                                "\n"
                                "import public \"google/protobuf/descriptor.proto\";\n"
                                "\n"
                                "option java_package = \"a\\\"é\\001\";\n"
                                "option (undeclared).x = -1.5;\n"
                                "\n"
                                "message Order {\n"
                                "  reserved 20 to 29, 7;\n"
                                "  reserved \"old\";\n"
                                "\n"
                                "  required State state = 2 [default = OPEN, deprecated = true];\n"
                                "  map<string, Order> parts = 1 [json_name = \"p\"];\n"
                                "  repeated group Item = 5 {\n"
                                "    optional bytes b = 1 [(rule) = { min: -1 in: [1, 2] }];\n"
                                "  }\n"
                                "\n"
                                "  oneof pay {\n"
                                "    bool cash = 3;\n"
                                "  }\n"
                                "\n"
                                "  extensions 100 to max;\n"
                                "\n"
                                "  message Empty {}\n"
                                "}\n"
                                "enum State {\n"
                                "  reserved 9 to max;\n"
                                "  OPEN = 1;\n"
                                "  PAID = 3;\n"
                                "  LOST = -2;\n"
                                "}\n"
                                "\n"
                                "extend Order {\n"
                                "  optional double weight = 100 [default = inf];\n"
                                "}\n"
                                "\n"
                                "service Shop {\n"
                                "  rpc Watch (Order) returns (stream Order);\n"
                                "}\n";

static void test_canonical_text(void **state)
{
    const char *normalized = printed(parse(canonical), SCHEMA_NORMALIZED);
    const struct schema *a = parse(P3 "message M{/* b */string b=2;N a=0x1;}message N{}");
    const struct schema *b = parse(P3 "message M { .N a = 1; string b = 2; } message N {}");

    (void)state;
    assert_string_equal(printed(parse(canonical), 0), canonical);
    assert_string_equal(printed(parse(normalized), SCHEMA_NORMALIZED), normalized);
    assert_non_null(strstr(normalized, "OPEN = 1;\n  LOST = -2;\n  PAID = 3;"));
    assert_string_equal(printed(a, 0), "syntax = \"proto3\";\n\nmessage M {\n  string b = 2;\n"
                                       "  N a = 1;\n}\nmessage N {}\n");
    assert_string_not_equal(printed(a, 0), printed(b, 0));
    assert_string_equal(printed(a, SCHEMA_NORMALIZED), printed(b, SCHEMA_NORMALIZED));
}

// Serializers count a map's entry in the message indexes if their descriptor has it.
static void test_descriptor_in_base64(void **state)
{
    const struct schema *text =
        parse(P3 "import 'confluent/meta.proto'; option go_package = 'x/y'; message M {"
                 "repeated TagsEntry tags = 1; optional int32 a_b = 2 [(confluent.field_meta).doc"
                 "= 'd']; message TagsEntry { option map_entry = true; string key = 1;"
                 "string value = 2; } message Inner {} }");
    const struct schema *binary = parse(as_base64(pb_schema_of(text)->file->descriptor));
    const struct pb_schema *s = pb_schema_of(binary);
    const char *stored = printed(binary, 0);

    (void)state;
    assert_string_equal(printed(parse(stored), 0), stored);
    assert_non_null(strstr(stored, "option go_package = \"x/y\";"));
    assert_non_null(
        strstr(stored, "optional int32 a_b = 2 [(confluent.field_meta) = { doc: \"d\""));
    assert_true(s->message->fields[0].map);
    assert_string_equal(pb_message_at(s->file, (uint32_t[]){0, 1}, 2)->name, "Inner");
    assert_non_null(strstr(printed(binary, SCHEMA_NORMALIZED), "map<string, string> tags = 1;"));

    text = parse(M3("map<string, string> tags = 1; message Inner {}"));
    binary = parse(as_base64(pb_schema_of(text)->file->descriptor));
    assert_string_equal(printed(binary, 0), printed(text, 0));
}

// Every single-byte change of a descriptor is refused, or gives text that parses to the same text.
static void test_damaged_descriptors(void **state)
{
    struct bytes whole = pb_schema_of(parse(M2("map<int32, M> a = 1; optional group G = 2 {}"
                                               "oneof o { E e = 3 [default = X]; } reserved 5;"
                                               "enum E { X = 0; }")))
                             ->file->descriptor;

    (void)state;
    for (size_t i = 0; i < 4 * whole.n; i++) {
        uint8_t *copy = memcpy(arena_alloc(&arena, whole.n), whole.p, whole.n);

        copy[i / 4] ^= (uint8_t)(1 << i % 4);

        const struct schema *s = try_parse(as_base64(bytes_of(copy, whole.n)), NULL);
        if (s != NULL)
            assert_string_equal(printed(parse(printed(s, 0)), 0), printed(s, 0));
    }
}

// Returns a descriptor whose file option number 5000 has `n` packed values.
static const char *with_option_values(uint32_t n)
{
    const struct schema *s =
        parse(P2 "import 'google/protobuf/descriptor.proto';"
                 "extend google.protobuf.FileOptions { repeated int32 x = 5000; }");
    struct buf b = BUF_EMPTY;
    uint8_t length[VARINT32_MAX];
    size_t size = varint_put_u32(length, n);

    buf_append_bytes(&b, pb_schema_of(s)->file->descriptor);
    buf_append_byte(&b, 8 << 3 | 2); // FileDescriptorProto.options
    buf_append(&b, length, varint_put_u32(length, (uint32_t)(3 + size + n)));
    buf_append(&b, length, varint_put_u32(length, 5000 << 3 | 2));
    buf_append(&b, length, varint_put_u32(length, n));
    for (uint32_t i = 0; i < n; i++)
        buf_append_byte(&b, 7);
    return as_base64(arena_move(&arena, &b));
}

static void test_option_limit(void **state)
{
    (void)state;
    assert_non_null(strstr(printed(parse(with_option_values(2)), 0), "(x) = 7;\noption (x) = 7;"));
    assert_null(try_parse(with_option_values(20001), NULL));
    assert_string_equal(e.text, "more than 20000 options");
}

static void test_enum_numbers(void **state)
{
    const struct schema *s =
        parse(P2 "enum E { option allow_alias = true; C = 5; A = -1; B = 5; D = 9; }");
    const struct pb_enum *en = pb_schema_of(s)->file->enums;

    (void)state;
    for (int32_t n = -2; n <= 10; n++)
        assert_ptr_equal(pb_enum_numbered(en, n), n == 5    ? en->values
                                                  : n == -1 ? en->values + 1
                                                  : n == 9  ? en->values + 3
                                                            : NULL);
}

static const char *rules_of(const struct findings *f)
{
    const char *all = "";

    for (const struct finding *x = f->first; x != NULL; x = x->next)
        all = arena_printf(&arena, "%s%s%s", all, all[0] != 0 ? " " : "", x->rule);
    return all;
}

static const char *broken_rules(const struct schema *older, const struct schema *newer)
{
    struct findings f = {.arena = &arena};

    assert_int_equal(schema_reads(newer, older, SCHEMA_STRICT, &f, &e), 0);
    return rules_of(&f);
}

struct change {
    const char *older, *newer, *rules;
};

static const struct change compatibility[] = {
    {M3("int32 a = 1;"), M3("string b = 2;"), ""},
    {M3("int32 a = 1;"), M3("int32 renamed = 1;"), ""},
    {M3(""), P3 "message First {} message M {}", ""},
    {M3("enum E { A = 0; B = 1; } E e = 1;"), M3("enum F { C = 0; } F e = 1;"), ""},
    {M3("enum E { A = 0; } E e = 1;"), M3("uint64 e = 1;"), ""},
    {M3("int32 a = 1; sint32 b = 2; string c = 3; fixed32 d = 4; fixed64 e = 5;"),
     M3("bool a = 1; sint64 b = 2; bytes c = 3; sfixed32 d = 4; sfixed64 e = 5;"), ""},
    {P3 "package a; message M {}", P3 "package b; message M {}", "PACKAGE_CHANGED"},
    {P3 "message M {} message N {}", M3(""), "MESSAGE_REMOVED"},
    {M3("message N {}"), M3(""), "MESSAGE_REMOVED"},
    {M3("map<string, int32> a = 1;"), M3(""), ""},
    {M3("map<string, int32> a = 1;"), M3("map<string, int64> b = 1;"), ""},
    {M3("map<string, int32> a = 1;"), M3("map<int32, int32> a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("map<string, int32> a = 1;"), M3("map<string, M> a = 1;"), "FIELD_KIND_CHANGED"},
    {M3("map<string, M> a = 1;"), M3("repeated M a = 1;"), "FIELD_KIND_CHANGED"},
    {M3("bytes a = 1;"), M3("M a = 1;"), "FIELD_KIND_CHANGED"},
    {M3("int32 a = 1;"), M3("sint32 a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("float a = 1;"), M3("double a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("fixed32 a = 1;"), M3("float a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("message N { int32 a = 1; }"), M3("message N { string a = 1; }"),
     "FIELD_SCALAR_KIND_CHANGED"},
    {M3("message N {} N a = 1;"), M3("message N {} M a = 1;"), "FIELD_NAMED_TYPE_CHANGED"},
    {M3("M a = 1;"), M3("repeated .M a = 1;"), ""},
    {M3("int32 a = 1;"), M3("repeated int32 a = 1;"), ""},
    {M3("optional string a = 1;"), M3("repeated string a = 1;"), ""},
    {M3("optional int32 a = 1;"), M3("repeated int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED"},
    {M2("required int32 a = 1;"), M2("optional int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED"},
    {M2(""), M2("required int32 a = 1;"), "REQUIRED_FIELD_ADDED"},
    {M2("required int32 a = 1;"), M2(""), "REQUIRED_FIELD_REMOVED"},
    {M3("oneof o { int32 a = 1; }"), M3("oneof o { int32 a = 1; int32 b = 2; }"), ""},
    {M3("oneof o { int32 a = 1; int32 b = 2; }"), M3("int32 a = 1; int32 b = 2;"), ""},
    {M3("int32 a = 1;"), M3("oneof o { int32 a = 1; int32 b = 2; }"), ""},
    {M3("optional int32 a = 1;"), M3("int32 a = 1;"), ""},
    {M3("oneof o { int32 a = 1; int32 b = 2; }"), M3("oneof o { int32 a = 1; }"),
     "ONEOF_FIELD_REMOVED"},
    {M3("oneof o { int32 a = 1; }"), M3("oneof p { string a = 1; }"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("int32 a = 1; int32 b = 2;"), M3("oneof o { int32 a = 1; int32 b = 2; }"),
     "MULTIPLE_FIELDS_MOVED_TO_ONEOF"},
    {M3("int32 a = 1; oneof o { int32 b = 2; }"), M3("oneof o { int32 a = 1; int32 b = 2; }"),
     "FIELD_MOVED_TO_EXISTING_ONEOF"},
};

static void test_compatibility(void **state)
{
    const char *user = P3 "import 'part.proto'; message M { N n = 1; }";
    const struct schema *older = parse_with(user, P3 "message N { int32 a = 1; } message U {}");

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(compatibility); i++) {
        const struct change *c = &compatibility[i];
        const char *rules = broken_rules(parse(c->older), parse(c->newer));

        if (strcmp(rules, c->rules) != 0)
            fail_msg("%s -> %s: \"%s\"", c->older, c->newer, rules);
    }
    assert_string_equal(broken_rules(older, parse_with(user, P3 "message N { int64 a = 1; }")), "");
    assert_string_equal(broken_rules(older, parse_with(user, P3 "message N { bytes a = 1; }")),
                        "FIELD_SCALAR_KIND_CHANGED");
}

static void test_semantic_rules(void **state)
{
    static const struct change changes[] = {
        {M3("int32 a = 1;"), M3("int32 b = 1; int32 c = 2;"), ""},
        {M3("int32 a = 1;"), M3("int32 a = 2;"), "number"},
        {M3("int32 a = 1;"), M3("int32 b = 9;"), "number"}, // 9 belonged to `gone`
        {M3("int32 a = 1;"), M3("int32 gone = 9;"), ""},
        {M3("int32 a = 1;"), M3("optional int32 a = 1;"), "presence"},
        {M3("oneof o { int32 a = 1; }"), M3("int32 a = 1;"), "presence"},
        {M3("repeated string a = 1;"), M3("string a = 1;"), "presence"},
        {M3("optional int32 a = 1;"), M3("oneof o { int32 a = 1; }"), ""},
        {P3 "message M {} enum E { A = 0; B = 1; }", P3 "message M {} enum E { A = 0; B = 2; }",
         "symbol"},
        {M3("int32 a = 1 [(confluent.field_meta).params = {key: 'unit', value: 's'}];"),
         M3("int32 b = 1 [(confluent.field_meta).params = {key: 'unit', value: 'ms'}];"), "unit"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        const struct schema *versions[] = {parse(changes[i].older), parse(M3("int32 gone = 9;"))};
        struct findings f = {.arena = &arena};

        meaning_check(versions, 2, parse(changes[i].newer), MEANING_REFUSE, &f);
        assert_string_equal(rules_of(&f), changes[i].rules);
    }
}

static void test_diff(void **state)
{
    struct findings f = {.arena = &arena};

    (void)state;
    schema_diff(parse(P3 "message M { int32 a = 1; } message N { int32 x = 1; }"),
                parse(P3 "message N { int64 x = 1; } message M { int32 b = 1; } message O {}"), &f);
    assert_string_equal(rules_of(&f), "type renamed new");
    assert_string_equal(f.first->next->place, "M.b");
}

static const struct schema *generated(struct type_field *fields, size_t n)
{
    struct buf b = BUF_EMPTY;
    int rc = schema_of_type(SCHEMA_PROTOBUF, "2-go", type_object(&arena, fields, n, false), &b, &e);
    const char *text = arena_move_str(&arena, &b);

    return rc == 0 ? parse(text) : NULL;
}

static void test_generated_files(void **state)
{
    struct type_field id = {BYTES_LIT("id"), &type_integer};
    struct type_field all[] = {
        id,
        {BYTES_LIT("at"), type_as_optional(&type_time, &arena)},
        {BYTES_LIT("extra"), &type_any},
        {BYTES_LIT("google"), type_array(&arena, type_object(&arena, &id, 1, false))},
        {BYTES_LIT("price"), type_decimal_of(2, false)},
    };
    struct type_field grid = {BYTES_LIT("g"), type_array(&arena, type_array(&arena, &type_text))};
    const struct schema *small = generated(&id, 1), *large = generated(all, ARRAY_LEN(all));
    const struct pb_message *m = pb_schema_of(large)->message;

    (void)state;
    assert_string_equal(broken_rules(small, large), "");
    assert_int_equal(pb_field_named(m, id.name)->number, 23900639); // in stored records
    assert_int_equal(small->tree.fields[0].number, pb_field_named(m, id.name)->number);
    assert_string_equal((const char *)pb_field_named(m, BYTES_LIT("price"))->params[1].value.p,
                        "2");
    assert_null(generated(&grid, 1));
    assert_null(generated(&(struct type_field){BYTES_LIT("a-b"), &type_text}, 1));
}

int suite_schema_protobuf(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_invalid_text),
        cmocka_unit_test(test_descriptors),
        cmocka_unit_test(test_builtin_imports),
        cmocka_unit_test(test_canonical_text),
        cmocka_unit_test(test_descriptor_in_base64),
        cmocka_unit_test(test_damaged_descriptors),
        cmocka_unit_test(test_option_limit),
        cmocka_unit_test(test_enum_numbers),
        cmocka_unit_test(test_compatibility),
        cmocka_unit_test(test_semantic_rules),
        cmocka_unit_test(test_diff),
        cmocka_unit_test(test_generated_files),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    arena_deinit(&arena);
    return failed;
}

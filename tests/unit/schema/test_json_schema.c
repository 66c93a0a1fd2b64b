// SPDX-License-Identifier: Apache-2.0
//
// Tests JSON Schema beyond the official test suite: invalid schemas, types and field trees, reading
// with another version, writing, and budgets. JSON is written with ' for " here.
#include <stdlib.h>

#include "runtime/base/limits.h"
#include "runtime/schema/json/json_schema.h"
#include "tests/support/unit.h"

#define D2020 "'$schema':'https://json-schema.org/draft/2020-12/schema',"
#define TIME "{'type':'string','format':'date-time'}"

struct rig {
    struct arena arena;
    struct buf text; // a scratch buffer for long inputs and for results
    struct view view;
    struct err e;
};

static int rig_new(void **state)
{
    struct rig *r = calloc(1, sizeof *r);

    arena_init(&r->arena);
    *state = r;
    return 0;
}

static int rig_free(void **state)
{
    struct rig *r = *state;

    arena_deinit(&r->arena);
    buf_deinit(&r->text);
    free(r);
    return 0;
}

static char *swapped(struct rig *r, const char *text, char from, char to)
{
    char *copy = arena_strdup(&r->arena, text);

    for (char *c = copy; (c = strchr(c, from)) != NULL;)
        *c = to;
    return copy;
}

static struct bytes json(struct rig *r, const char *text)
{
    return bytes_str(swapped(r, text, '\'', '"'));
}

// Returns the contents of r->text, and clears it.
static const char *taken(struct rig *r)
{
    const char *text = swapped(r, buf_cstr(&r->text), '"', '\'');

    buf_clear(&r->text);
    return text;
}

// Appends `format` n times; @ stands for the repetition's number and > for the next number.
static void repeat(struct rig *r, const char *format, int n)
{
    for (int i = 0; i < n; i++)
        for (const char *c = format; *c != 0; c++)
            if (*c == '@' || *c == '>')
                buf_printf(&r->text, "%d", i + (*c == '>'));
            else
                buf_append_byte(&r->text, (uint8_t)*c);
}

static const char *repeated(struct rig *r, const char *start, const char *format, int n,
                            const char *end)
{
    buf_append_str(&r->text, start);
    repeat(r, format, n);
    buf_append_str(&r->text, end);
    return taken(r);
}

static int parse(struct rig *r, const char *text, enum schema_strictness rigour,
                 const struct schema **s)
{
    struct schema_text t = {.kind = SCHEMA_JSON, .text = json(r, text)};

    return schema_parse(&t, rigour, &r->arena, s, &r->e);
}

static const struct schema *given(struct rig *r, const char *text)
{
    const struct schema *s = NULL;

    if (parse(r, text, SCHEMA_AS_NEW, &s) != 0)
        fail_msg("%.200s: %s", text, r->e.text);
    return s;
}

static void expect_error(struct rig *r, int rc, int code, const char *words)
{
    if (rc != code || strstr(swapped(r, r->e.text, '"', '\''), words) == NULL)
        fail_msg("wanted %s with \"%s\", got %s: %s", err_name(code), words, err_name(rc),
                 rc != 0 ? r->e.text : "");
}

static void expect_no_schema(struct rig *r, const char *text, const char *words)
{
    const struct schema *s;

    expect_error(r, parse(r, text, SCHEMA_AS_NEW, &s), LEAT_EINVAL, words);
}

static const char *type_of(struct rig *r, const struct schema *s)
{
    type_print(s->type, &r->text);
    return taken(r);
}

static int read_as(struct rig *r, const struct schema *writer, struct decoding how,
                   const char *value)
{
    const void *program;

    assert_int_equal(json_schema_ops.compile(writer, &how, &r->arena, &program, &r->e), 0);
    return json_schema_ops.scan(program, json(r, value), &r->arena, &r->view, &r->e);
}

static int check(struct rig *r, const char *schema, const char *value)
{
    return read_as(r, given(r, schema), (struct decoding){0}, value);
}

static const char *seen(struct rig *r)
{
    assert_int_equal(value_write_json(&r->view.root, &r->text, &r->e), 0);
    return taken(r);
}

static int touch(struct rig *r, const char *name)
{
    struct value v;

    return view_member(&r->view, bytes_str(name), &v, &r->e);
}

static bool is_named(const void *arg, struct bytes name)
{
    return bytes_eq_str(name, arg);
}

static int write_value(struct rig *r, const struct schema *s, struct value v)
{
    struct schema_writing how = {.arena = &r->arena, .droppable = {is_named, "spare"}};

    buf_clear(&r->text);
    return schema_write(s, &v, &how, &r->text, &r->e);
}

static int write_json(struct rig *r, const struct schema *s, const char *value)
{
    struct value v;

    assert_int_equal(value_decode(FORMAT_JSON, json(r, value), &r->arena, &v, &r->e), 0);
    return write_value(r, s, v);
}

// --- parsing ---

static void an_error_is_reported_with_its_location(void **state)
{
    static const char *const cases[][2] = {
        {"{'type':", "is not JSON"},
        {"[]", "must be an object, true or false"},
        {"{'properties':{'a':{'type':'text'}}}", "#/properties/a: `type` must be null, boolean"},
        {"{'allOf':[{},{'required':true}]}", "#/allOf/1: `required` must be a list of names"},
        {"{'properties':{'a':'string'}}", "`properties` must be an object of schemas"},
        {"{'anyOf':[]}", "one or more schemas"},
        {"{'minLength':-1}", "non-negative"},
        {"{'multipleOf':0}", "above 0"},
        {"{'pattern':'(a'}", "regular expression: missing closing parenthesis in (a"},
        {"{'patternProperties':{'[b-a]':{}}}", "`patternProperties` must be a regular expression"},
        {"{'$schema':'http://json-schema.org/draft-03/schema#'}", "supports drafts 4, 6, 7"},
        {"{'$ref':'http://schemas.example/a.json'}", "nothing is fetched"},
        {"{'$ref':'other.json'}", "nothing is fetched"},
        {"{'definitions':{'a':{'$ref':'#/definitions/b'}}}", "points to no schema"},
        {"{'$ref':'#nowhere'}", "points to no schema"},
        {"{'$ref':'#'}", "form a cycle"},
        {"{'anyOf':[{'type':'null'},{'not':{'$ref':'#'}}]}", "form a cycle"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_no_schema(*state, cases[i][0], cases[i][1]);
}

static void a_stored_schema_with_a_bad_keyword_is_unchecked(void **state)
{
    struct rig *r = *state;
    const struct schema *s;

    assert_int_equal(parse(r, "{'type':'string','pattern':'(a'}", SCHEMA_AS_STORED, &s), 0);
    assert_string_equal(s->unchecked, "pattern");
    assert_int_equal(read_as(r, s, (struct decoding){0}, "'b'"), 0);
    assert_int_equal(read_as(r, s, (struct decoding){0}, "1"), LEAT_ESCHEMA);
    assert_null(given(r, "{" D2020 "'$defs':{'unused':{'unevaluatedItems':false}}}")->unchecked);
}

static void parts_are_found_by_name_and_by_id(void **state)
{
    struct rig *r = *state;
    struct schema_part parts[] = {
        {BYTES_LIT("money"), json(r, "{'$id':'urn:money','type':'number'}")},
        {BYTES_LIT("types/user.json"), json(r, "{'definitions':{'id':{'type':'integer'}}}")}};
    struct schema_text t = {
        SCHEMA_JSON,
        json(r, "{'$id':'https://shop.example/order.json','type':'object','properties':{"
                "'a':{'$ref':'money'},'b':{'$ref':'urn:money'},"
                "'c':{'$ref':'./types/user.json#/definitions/id'}}}"),
        parts, ARRAY_LEN(parts)};
    const struct schema *s;

    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, &r->e), 0);
    assert_string_equal(type_of(r, s), "{a = number?, b = number?, c = integer?}");
}

static void the_canonical_text_keeps_order_and_digits(void **state)
{
    struct rig *r = *state;
    const struct schema *s = given(r, "{ 'title': '\\u0041', 'maximum': 0.10000000000000000001,\n"
                                      " 'enum': [2, {'b': 1, 'a': 1.0}] }");

    schema_print(s, 0, &r->text);
    assert_string_equal(
        taken(r), "{'title':'A','maximum':0.10000000000000000001,'enum':[2,{'b':1,'a':1.0}]}");
    schema_print(s, SCHEMA_NORMALIZED, &r->text);
    assert_string_equal(
        taken(r), "{'enum':[2,{'a':1.0,'b':1}],'maximum':0.10000000000000000001,'title':'A'}");
    assert_string_equal(s->name, "A");
}

// --- types ---

static void types_follow_the_keywords(void **state)
{
    static const char *const cases[][2] = {
        {"{'type':['null','integer']}", "integer?"},
        {"{'type':['integer','number']}", "number"},
        {"{'type':['string','number']}", "any"},
        {"{'type':'string','format':'date'}", "time"},
        {"{'enum':['a','b',null]}", "text?"},
        {"{'const':1.5}", "number"},
        {"{'type':'array','items':" TIME "}", "[time]"},
        {"{'type':'array','items':[{'type':'string'}]}", "[any]"},
        {"{'anyOf':[" TIME ",{'type':'null'}]}", "time?"},
        {"{'anyOf':[" TIME ",{'type':'string'}]}", "text"},
        {"{'allOf':[{'type':'number'},{'type':'integer'}]}", "integer"},
        {"{'type':'object'}", "{...}"},
        {"{'properties':{'a':{'type':'boolean'}},'required':['a']}", "{a = bool}?"},
        {"{'type':'object','properties':{'a':" TIME "},'additionalProperties':true}",
         "{a = time?, ...}"},
        {"{'type':'object','properties':{'a':" TIME "},'patternProperties':{'^x':{}}}",
         "{a = time?, ...}"},
        {"{'type':'object','allOf':[{'properties':{'a':" TIME "}},{'required':['a'],"
         "'properties':{'b':{'type':'string'}}}]}",
         "{a = time, b = text?}"},
        {"{'type':'object','oneOf':[{'properties':{'k':{'const':'x'},'a':" TIME "},"
         "'required':['k','a']},{'properties':{'k':{'const':'y'}},'required':['k']}]}",
         "{a = any?, k = text}"},
        {"{'type':'object','oneOf':[{'properties':{'a':" TIME "},'required':['a']},"
         "{'properties':{'b':{}},'additionalProperties':false}]}",
         "{a = time?, b = any?}"},
        {"{'type':'object','properties':{'a':" TIME "},'if':{'required':['a']},"
         "'then':{'properties':{'a':{'minLength':1},'b':" TIME "}}}",
         "{a = time?, b = any?}"},
        {"{'type':'object','properties':{'next':{'$ref':'#'}}}", "{next = {...}?}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(type_of(*state, given(*state, cases[i][0])), cases[i][1]);
}

static void the_field_tree_has_semantic_annotations(void **state)
{
    struct rig *r = *state;
    const struct field_tree *o =
        &given(r, "{'type':'object','required':['t'],'definitions':{'t':{'type':'number',"
                  "'x-unit':'K'}},'properties':{"
                  "'t':{'$ref':'#/definitions/t','description':'heat'},"
                  "'s':{'oneOf':[{'const':'on'},{'const':'off'}],'default':'on'},"
                  "'l':{'type':'array','items':{'type':'object','properties':{'at':" TIME "}}}}}")
             ->tree;
    const struct field_tree *t = &o->fields[0], *s = &o->fields[1], *l = &o->fields[2];

    assert_int_equal(o->n_fields, 3);
    assert_true(t->required && bytes_eq_str(t->traits[TRAIT_UNIT], "\"K\"") &&
                bytes_eq_str(t->doc, "heat"));
    assert_true(!s->required && bytes_eq_str(s->fallback, "\"on\"") && s->n_symbols == 2 &&
                bytes_eq_str(s->symbols[1], "off"));
    assert_string_equal(l->form, "array<object>");
    assert_int_equal(l->n_fields, 1);
    assert_string_equal(l->fields[0].logical, "date-time");
}

static size_t count_fields(const struct field_tree *o)
{
    size_t n = o->n_fields;

    for (size_t i = 0; i < o->n_fields; i++)
        n += count_fields(&o->fields[i]);
    return n;
}

static void shared_definitions_expand_within_a_limit(void **state)
{
    struct rig *r = *state;
    const struct schema *s =
        given(r, repeated(r, "{'$ref':'#/$defs/0','$defs':{",
                          "'@':{'type':'object','properties':{'a':{'$ref':'#/$defs/>'},"
                          "'b':{'$ref':'#/$defs/>'}}},",
                          50, "'50':{}}}"));

    assert_in_range(count_fields(&s->tree), SCHEMA_NAMES_MAX / 2, SCHEMA_NAMES_MAX + 100);
}

// --- checking ---

static void a_refusal_names_the_field_and_the_rule(void **state)
{
    static const char *const cases[][3] = {
        {"{'properties':{'l':{'items':{'properties':{'n':{'minimum':0}}}}}}", "{'l':[{},{'n':-1}]}",
         "l[2].n must be at least 0, but is -1"},
        {"{'required':['id']}", "{}", "id is missing"},
        {"{'additionalProperties':false}", "{'x':1}", "x is not a property of the schema"},
        {"{'enum':['a','b']}", "'c'", "must be one of 'a', 'b', but is 'c'"},
        {"{'anyOf':[{'type':'null'},{'type':'string','maxLength':1}]}", "'ab'",
         "at most 1 characters, but has 2"},
        {"{'anyOf':[{'type':'null'},{'type':'string'}]}", "1", "must be null or string, but is 1"},
        {"{'multipleOf':0.01}", "19.991", "must be a multiple of 0.01"},
        {"{'maximum':9007199254740992}", "9007199254740993", "must be at most"},
        {"{'pattern':'^a$'}", "'a\\n'", "must match ^a$"},
        {"{'properties':{'a':{'type':'string'}}}", "{'a':'x','a':1}", "a must be string"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_error(r, check(r, cases[i][0], cases[i][1]), LEAT_ESCHEMA, cases[i][2]);
    assert_int_equal(check(r, "{'multipleOf':0.01}", "19.99"), 0);
    assert_int_equal(check(r, "{'pattern':'^[\\\\w-.]+$'}", "'a-b.c'"), 0);
    assert_int_equal(check(r, "{'properties':{'a':{'type':'string'}}}", "{'a':1,'a':'x'}"), 0);
    assert_int_equal(check(r, "{" D2020 "'not':{'unevaluatedItems':false}}", "[1]"), 0);
    assert_int_equal(check(r, "{}", "{'a':"), LEAT_EDECODE);
    assert_int_equal(check(r, "{}", ""), LEAT_EDECODE);
}

static void a_pattern_has_budgets(void **state)
{
    struct rig *r = *state;
    const char *costly = "too costly to match";

    expect_error(r, check(r, "{'pattern':'^(a+)+$'}", repeated(r, "'", "a", 40, "!'")),
                 LEAT_EBUDGET, costly);
    // Matching is cheap at each start position, but expensive in total.
    expect_error(r, check(r, "{'pattern':'[ab][cd]'}", repeated(r, "'", "a", 30000, "'")),
                 LEAT_EBUDGET, costly);
    assert_int_equal(check(r, "{'pattern':'^(?:a|b)*$'}", repeated(r, "'", "a", 300, "'")), 0);
    expect_error(r, check(r, "{'pattern':'^(?:a|b)*$'}", repeated(r, "'", "a", 1500, "'")),
                 LEAT_EBUDGET, costly); // the regex match recurses too deeply

    const char *captures = repeated(r, "{'pattern':'^(?:a|b)*$", "()", 500, "'}");
    expect_error(r, check(r, captures, repeated(r, "'", "a", 300, "'")), LEAT_EBUDGET, costly);
    assert_int_equal(check(r, "{'pattern':'^[a-z]*$'}", repeated(r, "'", "a", 500000, "'")), 0);
    // If validation exceeds its work limit inside a `not`, the result is still an error, not
    // "valid".
    expect_error(r, check(r, "{'not':{'pattern':'^(a+)+$'}}", repeated(r, "'", "a", 40, "!'")),
                 LEAT_EBUDGET, costly);
}

static void a_check_has_budgets(void **state)
{
    struct rig *r = *state;
    const char *doubling =
        repeated(r, "{'$ref':'#/$defs/0','$defs':{",
                 "'@':{'allOf':[{'$ref':'#/$defs/>'},{'$ref':'#/$defs/>'}]},", 25, "'25':{}}}");
    const char *chained = repeated(r, "{'$ref':'#/$defs/0','$defs':{", "'@':{'$ref':'#/$defs/>'},",
                                   20, "'20':{'items':{'$ref':'#'}}}}");
    const char *texts = repeated(r, "[", "'aaaaaaaaaaa',", 1000, "0]");

    expect_error(r, check(r, doubling, "1"), LEAT_EBUDGET, "more than 1000000 steps");
    expect_error(r, check(r, "{'items':{'not':{'pattern':'^(a+)+[bc]'}}}", texts), LEAT_EBUDGET,
                 "more than 1000000 steps");
    repeat(r, "[", 30);
    expect_error(r, check(r, chained, repeated(r, "", "]", 30, "")), LEAT_EBUDGET,
                 "nested subschemas");
}

static void a_schema_has_bounds(void **state)
{
    struct rig *r = *state;

    expect_no_schema(r, repeated(r, "{'allOf':[", "{},", JSON_NODES_MAX, "{}]}"), "subschemas");
    expect_no_schema(r, repeated(r, "{'$defs':{", "'@':{'$ref':'#/$defs/>'},", 70, "'70':{}}}"),
                     "more than 64 schemas");
    expect_no_schema(r, repeated(r, "{'required':[", "'@',", JSON_NODES_MAX, "'']}"),
                     "requires more");
    expect_no_schema(r, repeated(r, "{'$id':'", "a", 1001, "'}"), "longer than 1000 bytes");
    expect_no_schema(r, repeated(r, "{'allOf':[", "{'pattern':'(?:abc){1000}'},", 400, "{}]}"),
                     "patterns of the schema take more");
    repeat(r, "{'$defs':{'a':{'default':'", 1);
    repeat(r, "x", 20000);
    expect_no_schema(r,
                     repeated(r, "'}},'properties':{", "'@':{'$ref':'#/$defs/a'},", 60, "'':{}}}"),
                     "the defaults expand to more");
}

// --- reading ---

static void a_record_gets_the_readers_types_and_defaults(void **state)
{
    struct rig *r = *state;
    const struct schema *s =
        given(r, "{'type':'object','properties':{'at':" TIME ",'n':{'type':'integer'},"
                 "'in':{'type':'object','default':{},'properties':{'day':{'type':'string','format':"
                 "'date','default':'1970-01-03'}}},'odd':{'type':'string','default':null}}}");
    const struct path_step path[] = {{BYTES_LIT("in"), 0}, {BYTES_LIT("day"), 0}};
    struct fieldplan *plan = fieldplan_new();
    int day = fieldplan_add(plan, path, 2);
    const char *value = "{'at':'1970-01-01T01:00:01+01:00','n':1.0e1,'other':[1.0]}";
    struct decoding how = {.reader = s, .fields = plan};
    struct value v;

    assert_int_equal(read_as(r, s, how, value), 0);
    assert_string_equal(seen(r), "{'at':'1970-01-01T01:00:01+01:00','n':10,'other':[1.0],"
                                 "'in':{'day':'1970-01-03'}}");
    assert_int_equal(view_slot(&r->view, day, &v, &r->e), 0);
    assert_true(v.type == VALUE_INT && v.i == 172800000);
    assert_int_equal(read_as(r, s, how, "{'in':{'day':'1970-01-02'}}"), 0);
    assert_int_equal(view_slot(&r->view, day, &v, &r->e), 0);
    assert_true(v.type == VALUE_INT && v.i == 86400000);
    assert_int_equal(read_as(r, s, (struct decoding){.for_display = true}, value), 0);
    assert_string_equal(seen(r), value);
    fieldplan_free(plan);
}

static void the_writers_schema_decides_what_is_valid(void **state)
{
    struct rig *r = *state;
    const struct schema *narrow = given(r, "{'properties':{'n':{'type':'number','maximum':10}}}");
    const struct schema *wide = given(r, "{'properties':{'n':{'type':'number','maximum':99}}}");
    const struct schema *unchecked = given(r, "{" D2020 "'unevaluatedProperties':false}");
    struct decoding how = {.reader = narrow};

    assert_int_equal(read_as(r, wide, how, "{'n':50}"), 0);
    expect_error(r, read_as(r, wide, how, "{'n':100}"), LEAT_ESCHEMA, "at most 99");
    assert_string_equal(unchecked->unchecked, "unevaluatedProperties");
    expect_error(r, read_as(r, unchecked, how, "{'n':50}"), LEAT_ESCHEMA, "at most 10");
    how.types_only = true;
    assert_int_equal(read_as(r, wide, how, "{'n':100}"), 0);
}

static void a_mismatch_fails_only_where_it_matters(void **state)
{
    struct rig *r = *state;
    const struct schema *anything = given(r, "true");
    struct decoding how = {
        .reader = given(r, "{'type':'object','required':['a','b'],'properties':{'at':" TIME
                           ",'a':{'type':'integer'},'b':{'type':'string'}}}"),
        .needed = {is_named, "a"}};

    assert_int_equal(read_as(r, anything, how, "{'a':1e30,'b':2,'at':'soon'}"), 0);
    expect_error(r, touch(r, "a"), LEAT_ENUMBER, "a is 1e30, which does not fit into 64 bits");
    expect_error(r, touch(r, "b"), LEAT_ESCHEMA, "b must be string, but is 2");
    expect_error(r, touch(r, "at"), LEAT_ETIME, "at is 'soon', which is not a time");
    assert_int_equal(read_as(r, anything, how, "{'a':1}"), 0);
    expect_error(r, read_as(r, anything, how, "{'a':1.5}"), LEAT_ESCHEMA, "a must be integer");
    expect_error(r, read_as(r, anything, how, "{'a':null}"), LEAT_ESCHEMA, "but is null");
    expect_error(r, read_as(r, anything, how, "{'b':''}"), LEAT_ESCHEMA, "a is missing");
    expect_error(r, read_as(r, anything, how, "[]"), LEAT_ESCHEMA, "the value must be object");
    how.needed.arg = "at";
    assert_int_equal(read_as(r, anything, how, "{'at':'soon'}"), 0);
}

// --- writing ---

static void values_are_written_as_the_schema_wants_them(void **state)
{
    struct rig *r = *state;
    const struct schema *s = given(
        r, "{'type':'object','additionalProperties':false,'required':['nil','d'],'properties':{"
           "'at':" TIME ",'day':{'type':'string','format':'date'},'n':{'type':'integer',"
           "'maximum':9},'nil':{'type':['null','string']},'d':{'type':'string','default':'x'},"
           "'l':{'type':'array','items':" TIME "}}}");

    assert_int_equal(write_json(r, s, "{'at':1,'day':86400000,'n':null,'spare':1,'l':{}}"), 0);
    assert_string_equal(taken(r), "{'at':'1970-01-01T00:00:00.001Z','day':'1970-01-02','l':[],"
                                  "'nil':null,'d':'x'}");
    assert_int_equal(write_json(r, s, "{'l':[0,'as it is'],'nil':null,'d':'y','other':null}"), 0);
    assert_string_equal(taken(r),
                        "{'l':['1970-01-01T00:00:00.000Z','as it is'],'nil':null,'d':'y'}");
    assert_int_equal(write_json(r, given(r, "{'type':'object'}"), "{'spare':1}"), 0);
    assert_string_equal(taken(r), "{'spare':1}");
    expect_error(r, write_json(r, s, "{'other':1}"), LEAT_ESCHEMA, "other is not a property");
    expect_error(r, write_json(r, s, "{'n':10}"), LEAT_ESCHEMA, "n must be at most 9");
    expect_error(r, write_json(r, s, "{'day':1}"), LEAT_ESCHEMA, "day must be a date");
    expect_error(r, write_json(r, s, "{'at':999999999999999}"), LEAT_ESCHEMA, "at must be a time");
}

static void numbers_are_written_as_the_schema_wants_them(void **state)
{
    struct rig *r = *state;
    struct value price = value_of_decimal((struct decimal){1990, 2});
    const struct schema *integer = given(r, "{'type':'integer'}");

    assert_int_equal(write_value(r, given(r, "{'type':'number','multipleOf':0.01}"), price), 0);
    assert_string_equal(taken(r), "19.90");
    assert_int_equal(write_value(r, given(r, "{'type':'string'}"), price), 0);
    assert_string_equal(taken(r), "'19.90'");
    assert_int_equal(write_value(r, integer, value_float(3)), 0);
    assert_string_equal(taken(r), "3");
    expect_error(r, write_value(r, integer, price), LEAT_ESCHEMA, "must be integer, but is 19.90");
    expect_error(r, write_value(r, integer, value_float(__builtin_inf())), LEAT_ENUMBER, "finite");
}

static void a_declared_type_comes_back_from_its_schema(void **state)
{
    struct rig *r = *state;
    const struct schema *s =
        given(r, "{'type':'object','required':['at','l'],'properties':{'at':" TIME ",'any':{},"
                 "'n':{'type':'number'},'l':{'type':'array','items':{'type':'object','properties':{"
                 "'a b':{'type':'boolean'}}}}}}");

    assert_int_equal(schema_of_type(SCHEMA_JSON, "out-value", s->type, &r->text, &r->e), 0);
    const struct schema *made = given(r, taken(r));
    assert_string_equal(made->name, "out-value");
    assert_string_equal(type_of(r, made), type_of(r, s));
    assert_int_equal(write_json(r, made, "{'at':0,'l':[],'n':null}"), 0);
    expect_error(r, write_json(r, made, "{'at':0}"), LEAT_ESCHEMA, "l is missing");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_new, rig_free)

int suite_schema_json(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_error_is_reported_with_its_location),
        TEST(a_stored_schema_with_a_bad_keyword_is_unchecked),
        TEST(parts_are_found_by_name_and_by_id),
        TEST(the_canonical_text_keeps_order_and_digits),
        TEST(types_follow_the_keywords),
        TEST(the_field_tree_has_semantic_annotations),
        TEST(shared_definitions_expand_within_a_limit),
        TEST(a_refusal_names_the_field_and_the_rule),
        TEST(a_pattern_has_budgets),
        TEST(a_check_has_budgets),
        TEST(a_schema_has_bounds),
        TEST(a_record_gets_the_readers_types_and_defaults),
        TEST(the_writers_schema_decides_what_is_valid),
        TEST(a_mismatch_fails_only_where_it_matters),
        TEST(values_are_written_as_the_schema_wants_them),
        TEST(numbers_are_written_as_the_schema_wants_them),
        TEST(a_declared_type_comes_back_from_its_schema),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

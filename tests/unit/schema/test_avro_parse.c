// SPDX-License-Identifier: Apache-2.0
//
// Tests parsing Avro schemas: what is rejected, the canonical form, and the type that a job sees.
#include "tests/unit/schema/avro_fixture.h"

static const char *verdict(struct rig *r, const char *brief, enum schema_strictness rigour)
{
    const struct schema *s;

    return rig_parse(r, brief, rigour, &s) == 0 ? "taken" : r->e.text;
}

static const char *printed(struct rig *r, const struct schema *s, unsigned style)
{
    struct buf b = BUF_EMPTY;

    schema_print(s, style, &b);

    const char *text = arena_strdup(&r->arena, buf_cstr(&b));
    buf_deinit(&b);
    return text;
}

static void a_bad_schema_is_refused_with_its_place_and_reason(void **state)
{
    static const char *const rows[][2] = {
        {"{'type':", "it is not JSON*"},
        {"{}", "*needs a 'type'*"},
        {"R{a:integer}", "field a: unknown type 'integer'*"},
        {"R{a:S{b:Later},c:Later{}}", "field a: field b: unknown type 'Later'*"},
        {"my-record{}", "'my-record' is not a valid name for a record*"},
        {"R{1a:int}", "'1a' is not a valid name for a field*"},
        {"E(A,b c)", "'b c' is not a valid name for a symbol*"},
        {"{'type':'enum','symbols':[]}", "an enum has no name"},
        {"{'type':'record','name':'R'}", "record R needs a list of 'fields'"},
        {"{'type':'record','name':'R','fields':[3]}", "a field has no name"},
        {"{'type':'record','name':'R','fields':[{'name':'a'}]}", "field a: it has no 'type'"},
        {"{'type':'array','items':null}", "*must be quoted*"},
        {"{'type':'map','items':'int'}", "the type map needs 'values'"},
        {"{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "*is not one of its symbols"},
        {"F#-1", "fixed F needs a 'size'*"},
        {"R{a:int,a:long}", "R has a field named a twice"},
        {"E(A,A)", "E has a symbol named A twice"},
        {"R{a:S{},b:S{}}", "field b: S is defined twice*"},
        {"int{}", "a type cannot be named int"},
        {"[int,long/date,long]", "a union has long twice"},
        {"[null,[int]]", "a union cannot be a branch of a union"},
        {"R{a:int@'order':'up'}", "field a: 'order' must be*"},
        {"R{a:int@'aliases':'b'}", "field a: 'aliases' must be a list of names"},
        {"R{a:int='1'}", "field a of R: the default '1' does not match its type int"},
        {"R{a:int=2147483648}", "*does not match*"},
        {"R{a:string=null}", "*does not match its type string"},
        {"R{a:F#2='abc'}", "*does not match*"},
        {"R{a:bytes='€'}", "*does not match*"},
        {"R{a:E(A)='B'}", "*does not match*"},
        {"R{a:S{b:int}={}}", "*does not match*"},
        {"R{a:R={}}", "*does not match*"},
        {"R{a:[null,int]=1,b:double='NaN',c:S{d:int=1}={},größe:int}", "taken"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(verdict(*state, rows[i][0], SCHEMA_AS_NEW), rows[i][1]);
}

static void a_schema_from_another_registry_only_has_to_be_readable(void **state)
{
    expect_text(verdict(*state, "my-record{a-b:string=null}", SCHEMA_AS_STORED), "taken");
    expect_text(verdict(*state, "R{a:integer}", SCHEMA_AS_STORED), "*unknown type*");
}

static const char *padded_to(struct rig *r, int n)
{
    return arena_printf(&r->arena, "{'type':'int'%*s}", n - 14, "");
}

static const char *nested(struct rig *r, int n)
{
    return arena_printf(&r->arena, "%sint%s", rig_repeat(r, "array<", n, ""),
                        rig_repeat(r, ">", n, ""));
}

static const char *record_of(struct rig *r, const char *first, const char *field, int n)
{
    return arena_printf(&r->arena, "R{%s%s}", first, rig_repeat(r, field, n, ","));
}

static void each_bound_of_a_schema_holds_exactly(void **state)
{
    struct rig *r = *state;
    const struct schema *s;

    assert_int_equal(rig_parse(r, padded_to(r, SCHEMA_BYTES_MAX), SCHEMA_AS_NEW, &s), 0);
    assert_int_equal(rig_parse(r, padded_to(r, SCHEMA_BYTES_MAX + 1), SCHEMA_AS_NEW, &s),
                     LEAT_ETOOBIG);
    expect_text(verdict(r, nested(r, VALUE_DEPTH_MAX), SCHEMA_AS_NEW), "taken");
    expect_text(verdict(r, nested(r, VALUE_DEPTH_MAX + 1), SCHEMA_AS_NEW), "*deep*");
    expect_text(verdict(r, record_of(r, "", "f%d:int", SCHEMA_NAMES_MAX - 1), SCHEMA_AS_NEW),
                "taken");
    expect_text(verdict(r, record_of(r, "", "f%d:int", SCHEMA_NAMES_MAX), SCHEMA_AS_STORED),
                "it has more than 10000 fields, names and symbols");
    expect_text(
        verdict(r, arena_printf(&r->arena, "E(%s)", rig_repeat(r, "S%d", SCHEMA_NAMES_MAX, ",")),
                SCHEMA_AS_NEW),
        "it has more than 10000*");
    expect_text(
        verdict(r, arena_printf(&r->arena, "%s.R{}", rig_repeat(r, "n", 510, "")), SCHEMA_AS_NEW),
        "taken");
    expect_text(
        verdict(r, arena_printf(&r->arena, "%s.R{}", rig_repeat(r, "n", 511, "")), SCHEMA_AS_NEW),
        "a name has 513 bytes, and the limit is 512");
}

// Each record contains the previous one twice, so the last has 2^40 fields when expanded.
static const char *doubling(struct rig *r, const char *fallback)
{
    const char *text = "R{f0:T0{a:int=0}";

    for (int i = 1; i <= 40; i++)
        text = arena_printf(&r->arena, "%s,f%d:T%d{a:T%d%s,b:T%d%s}", text, i, i, i - 1, fallback,
                            i - 1, fallback);
    return arena_printf(&r->arena, "%s}", text);
}

static void a_short_schema_cannot_allocate_much_memory(void **state)
{
    struct rig *r = *state;
    const char *large = rig_repeat(r, "x", 200000, "");

    assert_true(rig_schema(r, doubling(r, ""))->tree.fields[40].fields[0].abridged);
    expect_text(verdict(r, doubling(r, "={}"), SCHEMA_AS_NEW), "*is too large for*");
    (void)rig_schema(
        r, record_of(r, arena_printf(&r->arena, "a:S{b:string='%s'},", large), "f%d:S", 3000));
    (void)rig_schema(
        r, record_of(r,
                     arena_printf(&r->arena, "a:{'type':'fixed','name':'F','size':1,'unit':'%s'},",
                                  large),
                     "f%d:F", 3000));
    assert_in_range(r->arena.used, 0, 48 << 20);
}

static void the_canonical_text_is_that_of_the_java_library(void **state)
{
    static const char *const rows[][2] = {
        {"{ 'type' : 'int', 'doc': 'gone' }", "'int'"},
        {"{'x':1,'aliases':['b.Old','c.Old'],'size':2,'doc':'d','name':'b.F','type':'fixed'}",
         "{'type':'fixed','name':'F','namespace':'b','doc':'d','size':2,'x':1,'aliases':['Old','c."
         "Old']}"},
        {"a.R{f~g:int@'x':1@'order':'DESCENDING'=0@'doc':'d'}",
         "*[{'name':'f','type':'int','doc':'d','default':0,'order':'descending','aliases':['g'],'x'"
         ":1}]}"},
        {"a.R{f:a.E(A),g:a.E,h:b.E(A),i:b.E}",
         "*{'type':'enum','name':'E','symbols':['A']}},{'name':'g','type':'E'}*'namespace':'b'*'"
         "type':'b.E'}]}"},
        {"{'type':'int','x':[1e3,1e7,0.001,0.0001,-2.50e-10,0.0,12345678901234567890,'"
         "1e7\\u001f\\u00e9']}",
         "{'type':'int','x':[1000.0,1.0E7,0.001,1.0E-4,-2.5E-10,0.0,12345678901234567890,'"
         "1e7\\u001Fé']}"},
        {"R{a:float='1.50',b:double='NaN'}", "*'default':1.5}*'default':'NaN'}]}"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(printed(r, rig_schema(r, rows[i][0]), 0), rows[i][1]);
    expect_text(
        printed(r, rig_schema(r, "{'type':'int','z':{'y':1,'x':2},'a':2}"), SCHEMA_NORMALIZED),
        "{'type':'int','a':2,'z':{'x':2,'y':1}}");
}

static void a_type_of_a_part_is_named_unless_it_is_asked_for(void **state)
{
    struct rig *r = *state;
    struct schema_part part = {BYTES_LIT("a.Money"),
                               bytes_str(rig_expand(r, "a.Money{cents:long}"))};
    const char *named = rig_expand(r, "R{x:a.Money}"),
               *whole = rig_expand(r, "R{x:a.Money{cents:long}}");
    struct schema_text t = {SCHEMA_AVRO, bytes_str(named), &part, 1};
    const struct schema *s;

    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, NULL), 0);
    assert_string_equal(printed(r, s, 0), named);
    assert_string_equal(printed(r, s, SCHEMA_RESOLVED), printed(r, rig_schema(r, whole), 0));
    t.text = bytes_str(whole);
    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, NULL), 0);
    part.text = BYTES_LIT("{}");
    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, &r->e), LEAT_EINVAL);
    expect_text(r->e.text, "reference a.Money: *");
}

static void each_type_maps_as_documented(void **state)
{
    static const struct {
        const char *brief;
        enum type_kind kind;
        bool optional, open;
    } rows[] = {
        {"int", .kind = TYPE_INTEGER},
        {"float", .kind = TYPE_NUMBER},
        {"boolean", .kind = TYPE_BOOL},
        {"E(A)", .kind = TYPE_TEXT},
        {"F#4", .kind = TYPE_BYTES},
        {"R{}", .kind = TYPE_OBJECT},
        {"map<int>", .kind = TYPE_OBJECT, .open = true},
        {"array<int>", .kind = TYPE_ARRAY},
        {"[null,string]", .kind = TYPE_TEXT, .optional = true},
        {"[string,null]", .kind = TYPE_TEXT, .optional = true},
        {"[string,int]", .kind = TYPE_ANY},
        {"bytes/10.2", .kind = TYPE_DECIMAL},
        {"bytes/big-decimal", .kind = TYPE_DECIMAL},
        {"int/date", .kind = TYPE_TIME},
        {"long/local-timestamp-nanos", .kind = TYPE_TIME},
        {"long/time-micros", .kind = TYPE_INTEGER},
        {"F#12/duration", .kind = TYPE_OBJECT},
        {"F#11/duration", .kind = TYPE_BYTES},
        {"int/timestamp-millis", .kind = TYPE_INTEGER},
        {"long/fortnights", .kind = TYPE_INTEGER},
        {"bytes/2.3", .kind = TYPE_BYTES},
        {"F#2/4.0", .kind = TYPE_DECIMAL},
        {"F#2/5.0", .kind = TYPE_BYTES},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct type *t = rig_schema(*state, rows[i].brief)->type;

        if (t->kind != rows[i].kind || t->optional != rows[i].optional || t->open != rows[i].open)
            fail_msg("%s is seen as %s", rows[i].brief, type_kind_name(t->kind));
    }
}

static void a_type_round_trips_through_its_schema(void **state)
{
    struct rig *r = *state;
    const struct type *t =
        rig_schema(r, "R{a:[null,bytes/10.2]=null,b:array<S{at:long/timestamp-millis}>,c:double}")
            ->type;
    struct buf text = BUF_EMPTY;

    assert_int_equal(schema_of_type(SCHEMA_AVRO, "1st-topic", t, &text, NULL), 0);

    const struct schema *made = rig_schema(r, buf_cstr(&text));
    assert_string_equal(made->name, "_1st_topic");
    assert_true(type_eq(made->type, t));
    t = rig_schema(r, "R{a:S{b_c:T{}},a_b:U{c:V{}}}")->type; // two records would be named a_b_c
    buf_clear(&text);
    assert_int_equal(schema_of_type(SCHEMA_AVRO, "string", t, &text, NULL), 0);
    assert_true(type_eq(rig_schema(r, buf_cstr(&text))->type, t));
    assert_int_equal(
        schema_of_type(SCHEMA_AVRO, "t", rig_schema(r, "R{a:[int,string]}")->type, &text, &r->e),
        LEAT_EINVAL);
    expect_text(r->e.text, "a: Avro has no type for `any`*");
    buf_deinit(&text);
}

static void comments_are_ignored_outside_strings(void **state)
{
    struct rig *r = *state;
    struct schema_text t = {.kind = SCHEMA_AVRO};
    const struct schema *s;

    t.text = BYTES_LIT("/* a \"licence */ {\"type\": // the kind\n \"fixed\", \"name\":\"F\","
                       "\"doc\":\"\\\" /* stays */ http://a\", /**/ \"size\":1} // end");
    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, &r->e), 0);
    assert_non_null(strstr(printed(r, s, 0), "/* stays */ http://a"));
    t.text = BYTES_LIT("\"int\" /* unterminated");
    assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &r->arena, &s, &r->e), LEAT_EINVAL);
}

int suite_schema_avro_parse(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_bad_schema_is_refused_with_its_place_and_reason),
        RIG_TEST(a_schema_from_another_registry_only_has_to_be_readable),
        RIG_TEST(comments_are_ignored_outside_strings),
        RIG_TEST(each_bound_of_a_schema_holds_exactly),
        RIG_TEST(a_short_schema_cannot_allocate_much_memory),
        RIG_TEST(the_canonical_text_is_that_of_the_java_library),
        RIG_TEST(a_type_of_a_part_is_named_unless_it_is_asked_for),
        RIG_TEST(each_type_maps_as_documented),
        RIG_TEST(a_type_round_trips_through_its_schema),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

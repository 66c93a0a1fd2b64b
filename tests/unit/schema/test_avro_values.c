// SPDX-License-Identifier: Apache-2.0
//
// Tests Avro encoding, decoding and schema resolution. AVRO_SEED sets the first seed of the random
// tests.
#include <stdlib.h>

#include "runtime/schema/avro/avro.h"
#include "tests/support/unit.h"
#include "tests/unit/schema/avro_generator.h"
#include "tests/unit/schema/avro_fixture.h"

enum { SEEDS = 1500 };

static const char *seen(struct rig *r, const char *writer, const char *hex)
{
    return rig_read(r, writer, NULL, rig_hex(r, hex));
}

static const char *resolved(struct rig *r, const char *writer, const char *json, const char *reader)
{
    return rig_read(r, writer, reader, rig_hex(r, rig_write(r, writer, json)));
}

static bool is_named(const void *arg, struct bytes name)
{
    return bytes_eq_str(name, arg);
}

static void strings_from_a_database_are_written_as_their_logical_types(void **state)
{
    static const char *const rows[][3] = {
        {"long/time-micros", "'00:00:01.000001'", "82897a"},
        {"int/time-millis", "'23:59:59.999'", "feefb252"},
        {"long/time-micros", "'24:00:00'", "schema: *'24:00:00': a field of the type string*"},
        {"long/time-micros", "'12:30:00+02'", "schema: *"},
        {"long/timestamp-micros", "'12:30:00'", "schema: *"},
        {"long/timestamp-micros", "'infinity'", "schema: *but is text 'infinity'*"},
        {"double", "'-Infinity'", "000000000000f0ff"},
        {"float", "'NaN'", "0000c07f"},
        {"double", "'1.5'", "schema: *declare it as a decimal*"},
        {"[double,string]", "'NaN'", "02064e614e"},
        {"F#12/duration", "'P1Y2M3DT1M0.5S'", "0e0000000300000054ec0000"},
        {"F#12/duration", "'PT0S'", "000000000000000000000000"},
        {"F#12/duration", "'PT0.0001S'", "schema: *"},
        {"F#12/duration", "'P-1D'", "schema: *"},
        {"F#12/duration", "'PT1194H'", "schema: *"},
        // 2^136 and its negative, as unscaled values
        {"bytes/41.2", "'871122859317602466466238995025326621327.360'",
         "010000000000000000000000000000000000"},
        {"F#19/41.2", "'-871122859317602466466238995025326621327.36'",
         "ffff0000000000000000000000000000000000"},
        {"bytes/big-decimal", "'871122859317602466466238995025326621327.36'",
         "2401000000000000000000000000000000000004"},
        {"bytes/40.2", "'871122859317602466466238995025326621327.36'", "schema: *more digits*"},
        {"bytes/41.1", "'871122859317602466466238995025326621327.36'", "schema: *"},
        {"bytes/41.40", "'1'", "1d6329f1c35ca4bfabb9f5610000000000"},
        {"bytes/41.2", "'1.2.3'", "schema: *"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(rig_write(*state, rows[i][0], rows[i][1]), rows[i][2]);
}

static void each_type_has_the_bytes_that_the_specification_gives_it(void **state)
{
    static const char *const rows[][3] = {
        {"null", "null", ""},
        {"boolean", "true", "01"},
        {"int", "-64", "7f"},
        {"int", "64", "8001"},
        {"int", "-2147483648", "ffffffff0f"},
        {"long", "9223372036854775807", "feffffffffffffffff01"},
        {"float", "1.5", "0000c03f"},
        {"double", "-2.5", "00000000000004c0"},
        {"string", "'é'", "04c3a9"},
        {"E(A,B)", "'B'", "02"},
        {"R{a:bytes/5.2}", "{'a':'1.28'}", "040080"}, // only a whole "bytes" schema has no length
        {"R{a:long,b:string}", "{'a':27,'b':'foo'}", "3606666f6f"},
        {"array<long>", "[3,27]", "04063600"},
        {"map<int>", "{'a':1}", "0202610200"},
        {"[string,null]", "null", "02"},
        {"[null,int,double,string]", "0.5", "04000000000000e03f"},
        {"bytes/5.2", "'-1.29'", "ff7f"},
        {"bytes/5.2", "'1.28'", "0080"},
        {"F#3/5.2", "'-0.01'", "ffffff"},
        {"bytes/big-decimal", "'1.05'", "026904"},
        {"int/date", "-86400000", "01"},
        {"long/timestamp-micros", "1", "d00f"},
        {"long/time-micros", "1", "d00f"},
        {"F#16/uuid", "'00112233-4455-6677-8899-aabbccddeeff'", "00112233445566778899aabbccddeeff"},
        {"F#12/duration", "{'months':1,'days':2,'millis':4294967295}", "0100000002000000ffffffff"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        expect_text(rig_write(*state, rows[i][0], rows[i][1]), rows[i][2]);
        expect_text(seen(*state, rows[i][0], rows[i][2]), rows[i][1]);
    }
}

static void foreign_encodings_are_read_or_rejected_by_error_class(void **state)
{
    static const char *const rows[][3] = {
        {"array<int>", "0304 0204 02 06 00", "[1,2,3]"}, // a block with its size, then one without
        {"map<int>", "02 026102 02 026204 00", "{'a':1,'b':2}"},
        {"bytes", "ff00", "'/wA='"},
        {"long/timestamp-micros", "01", "-0.001"},
        {"long/timestamp-nanos", "fe887a", "0.999999"},
        {"bytes/38.2", "ffffffffffffffffff9c", "'-1.00'"},
        {"bytes/38.20", "056bc75e2d63100000", "'1'"},
        {"bytes/38.20", "00", "'0'"},
        {"bytes/38.0", "0de0b6b3a763ffff", "'999999999999999999'"},
        {"R{a:bytes/38.0}", "20 4b3b4ca85a86c47a098a224000000000",
         "number: a is 100000000000000000000000000000000000000, and*"},
        {"bytes/big-decimal", "0205 03", "'500'"},
        {"R{a:double}", "000000000000f87f", "number: *not finite"},
        {"int", "", "decode: schema id 1: bad Avro: it is truncated"},
        {"int", "0200", "decode: *1 of its 2 bytes are left over"},
        {"int", "8080808010", "decode: *more than 32 bits"},
        {"long", "8080808080808080808000", "decode: *a number is too long"},
        {"boolean", "02", "decode: *neither 0 nor 1"},
        {"string", "0461", "decode: *truncated"},
        {"string", "01", "decode: *a length is negative"},
        {"string", "02ff", "decode: *not UTF-8"},
        {"map<null>", "0202ff00", "decode: *not UTF-8"},
        {"E(A,B)", "04", "decode: *no such symbol"},
        {"[null,int]", "01", "decode: *no such branch"},
        {"bytes/big-decimal", "0205 0000", "decode: *malformed"},
        {"array<int>", "808080808080808020",
         "decode: *element count exceeds the remaining bytes"}, // the array declares 2^60 elements
        {"array<null>", "808080808080808020", "decode: *element count exceeds the remaining bytes"},
        {"array<null>", "ffffffffffffffffff01 00",
         "decode: *element count exceeds the remaining bytes"},
        {"R{a:R}", "", "decode: *nested too deep"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(seen(r, rows[i][0], rows[i][1]), rows[i][2]);
    r->how.for_display = true;
    expect_text(seen(r, "R{a:float,b:bytes/38.2}", "000080ff 12 ff0000000000000001"),
                "{'a':'-Infinity','b':'-184467440737095516.15'}");
}

static void a_writer_is_resolved_by_the_rules_of_the_specification(void **state)
{
    static const char *const rows[][4] = {
        {"R{a:int,b:int}", "{'a':1,'b':2}", "R{b:long,a:double}", "{'b':2,'a':1.0}"},
        {"R{a:map<array<string>>,b:int}", "{'a':{'k':['x']},'b':2}", "R{b:int}", "{'b':2}"},
        {"R{old:int}", "{'old':1}", "R{new~old:int=0}", "{'new':1}"},
        {"R{old:int,new:int}", "{'old':1,'new':2}", "R{new~old:int}", "{'new':2}"},
        {"R{}", "{}", "R{a:string='x',b:[null,int]=null,c:S{d:int=4}={},e:int/date=1}",
         "{'a':'x','b':null,'c':{'d':4},'e':86400000}"},
        {"bytes", "'ab'", "string", "'ab'"},
        {"string", "'ab'", "bytes", "'YWI='"},
        {"E(A,B,C)", "'C'", "E(C,A)", "'C'"},
        {"E(A,B,C)", "'B'", "E(C,*A)", "'A'"},
        {"E(A,B,C)", "'B'", "E(C,A)", "schema: *the reader's enum E has no symbol B"},
        {"int", "1", "[double,int]", "1"},
        {"int", "1", "[null,double,long]", "1.0"},
        {"[A{x:int},B{y:int}]", "{'y':1}", "[A{y:int=0},B{y:int,z:int=2}]", "{'y':1,'z':2}"},
        {"R{a:[null,int]}", "{'a':1}", "R{a:int}", "{'a':1}"},
        {"R{a:[null,int]}", "{'a':null}", "R{a:int}", "schema: a: null cannot be read as int"},
        {"L{v:int,next:[null,L]}", "{'v':1,'next':{'v':2}}", "L{next:[null,L],v:long}",
         "{'next':{'next':null,'v':2},'v':1}"},
        {"F#2", "'ab'", "F#3", "schema: *cannot be read*"},
        // Cases that the Avro specification's resolution rules do not cover:
        {"Old{a:long}", "{'a':4294967296}", "New{a:int}", "{'a':4294967296}"},
        {"long/timestamp-micros", "5", "long/timestamp-millis", "5"},
        {"int/date", "86400000", "long/timestamp-micros", "86400000"},
        {"long", "5000", "long/timestamp-micros", "5"},
        {"bytes/10.2", "1.5", "bytes/10.4", "'1.5000'"},
        {"bytes/10.4", "1.2345", "bytes/10.2", "'1.2345'"},
        {"string", "'12'", "bytes/10.2", "schema: *cannot be read*"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(resolved(*state, rows[i][0], rows[i][1], rows[i][2]), rows[i][3]);
}

static void an_unresolvable_field_fails_only_when_it_is_needed(void **state)
{
    struct rig *r = *state;
    struct value v, member;

    expect_text(resolved(r, "R{a:int}", "{'a':1}", "R{a:int,b:int}"), "{'a':1}");
    r->how.needed = (struct schema_names){is_named, "b"};
    expect_text(resolved(r, "R{a:int}", "{'a':1}", "R{a:int,b:int}"),
                "schema: version 1 of orders-value (id 1) cannot be read: b is missing from the "
                "writer's schema and has no default");
    expect_text(resolved(r, "R{b:string}", "{'b':''}", "R{b:int}"),
                "schema: version 1*b: string cannot be read as int");

    assert_int_equal(read_generated(rig_schema(r, "R{a:E(A,B),b:int}"),
                                    rig_schema(r, "R{a:E(A),b:int}"), rig_hex(r, "0206"), &r->arena,
                                    &v, NULL),
                     0);
    assert_int_equal(value_member(&v, BYTES_LIT("b"), &r->arena, &member, NULL), 0);
    assert_int_equal(member.i, 3);
    assert_int_equal(value_member(&v, BYTES_LIT("a"), &r->arena, &member, NULL), LEAT_ESCHEMA);
}

static void a_value_is_written_exactly_or_refused_with_its_path(void **state)
{
    static const char *const rows[][3] = {
        {"R{a:int=5,b:[int,null]}", "{'gone':null}", "0a02"},
        {"int", "2.0", "04"},
        {"long/timestamp-millis", "'1970-01-01T00:00:01Z'", "d00f"},
        {"R{a:array<int>,b:map<int>}", "{'a':{},'b':[]}", "0000"},
        {"[null,string,array<int>]", "{}", "0400"},
        {"[array<int>,map<int>]", "{}", "0200"},
        {"[double,long]", "1", "0202"},
        {"[float,double]", "0.1", "029a9999999999b93f"},
        {"[A{x:int,y:int=0},B{x:int}]", "{'x':1}", "0202"},
        {"[A{x:[null,int]},B{y:[null,int]}]", "{'y':null}", "0200"},
        {"[null,string,bytes/18.2]", "1234567890123456.78", "041001b69b4ba630f34e"},
        {"bytes/38.20", "1", "056bc75e2d63100000"},
        {"R{a:int}", "{}", "schema: a is missing"},
        {"R{a:int=1}", "{'a':null}", "schema: a is null"},
        {"R{total:int}", "{'totl':1}",
         "schema: the record has the field 'totl', and the schema does not (did you mean "
         "'total'?)"},
        {"R{a:array<S{b:int}>}", "{'a':[{'b':1},{'b':'x'}]}",
         "schema: a[2].b must be int, but is text 'x'"},
        {"R{a:[null,string,S{b:int}]}", "{'a':{'b':true}}", "schema: a.b must be int*"},
        {"R{a:[int,string]}", "{'a':true}", "schema: a must be int|string*"},
        {"int", "2147483648", "schema: the record must be int*"},
        {"int", "1.5", "schema: *"},
        {"long", "9223372036854775808", "number: *"},
        {"float", "1e39", "schema: *"},
        {"E(A,B)", "'C'", "schema: *must be one of A, B, but is text 'C'"},
        {"F#2", "'abc'", "schema: *must be 2 bytes*"},
        {"bytes/4.2", "1.005", "schema: *must be decimal(4,2)*"},
        {"bytes/4.2", "100", "schema: *must be decimal(4,2)*"},
        {"int/date", "1", "schema: *must be a date*"},
        {"long/timestamp-nanos", "'2300-01-01T00:00:00Z'", "schema: *"},
        {"F#12/duration", "{'months':1,'days':2,'millis':3,'years':4}", "schema: *a duration*"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(rig_write(*state, rows[i][0], rows[i][1]), rows[i][2]);
}

static const char *list_of(struct rig *r, const char *element, int n)
{
    return arena_printf(&r->arena, "[%s]", rig_repeat(r, element, n, ","));
}

static const char *chain(struct rig *r, int n)
{
    return arena_printf(&r->arena, "%s00", rig_repeat(r, "02", n - 1, ""));
}

static void depth_and_empty_elements_are_bounded_exactly(void **state)
{
    struct rig *r = *state;

    expect_text(seen(r, "L{n:[null,L]}", chain(r, VALUE_DEPTH_MAX)), "{'n':{'n':*");
    expect_text(seen(r, "L{n:[null,L]}", chain(r, VALUE_DEPTH_MAX + 1)), "decode: *too deep");
    expect_text(rig_read(r, "L{n:[null,L]}", "L{}", rig_hex(r, chain(r, VALUE_DEPTH_MAX + 1))),
                "decode: *too deep");
    expect_text(rig_write(r, "array<null>", list_of(r, "null", AVRO_EMPTY_ELEMENTS_MAX)),
                "a09c0100");
    expect_text(seen(r, "array<null>", "a09c0100"), "[null,*");
    expect_text(rig_write(r, "array<null>", list_of(r, "null", AVRO_EMPTY_ELEMENTS_MAX + 1)),
                "schema: [10001] is one of more than 10000 zero-length elements");
    expect_text(seen(r, "array<null>", "a29c0100"), "decode: *zero-length elements");
    expect_text(seen(r, "array<array<R{}>>", "04 a09c0100 0200 00"),
                "decode: *zero-length elements");
    expect_text(rig_read(r, "R{a:array<null>}", "R{}", rig_hex(r, "a29c0100")),
                "decode: *zero-length elements");
}

// Reads an array of n elements, each encoded as `byte`, and expects it to be rejected.
static void expect_too_many(struct rig *r, const char *writer, const char *reader, int n, int byte)
{
    const struct schema *w = rig_schema(r, writer), *rd = rig_schema(r, reader);
    struct buf raw = BUF_EMPTY;
    struct arena a;
    struct value v;

    avro_put_long(&raw, n);
    buf_reserve(&raw, (size_t)n + 1);
    memset(raw.p + raw.n, byte, (size_t)n);
    raw.n += (size_t)n;
    buf_append_byte(&raw, 0);
    arena_init(&a);
    assert_int_equal(read_generated(w, rd, buf_bytes(&raw), &a, &v, &r->e), LEAT_EDECODE);
    expect_text(r->e.text, "*too many fields and elements");
    assert_in_range(a.used, 0, 48 << 20);
    arena_deinit(&a);
    buf_deinit(&raw);
}

static void a_few_bytes_cannot_allocate_much_memory(void **state)
{
    struct rig *r = *state;
    const char *records = "array<A{a:B{b:C{c:D{d:E{e:int}}}}}>";
    const char *maps = "array<map<map<map<map<map<int>>>>>>";
    const char *filled =
        arena_printf(&r->arena, "array<R{a:int,b:string='%s'}>", rig_repeat(r, "x", 100000, ""));
    const char *wide =
        arena_printf(&r->arena, "array<R{%s}>", rig_repeat(r, "f%d:null=null", 2000, ","));

    expect_too_many(r, records, records, 1000000, 0);
    expect_too_many(r, maps, maps, 1000000, 0);
    expect_too_many(r, "array<int>", "array<int>", AVRO_VALUES_MAX, 0);
    expect_too_many(r, "array<E(A,B)>", "array<E(A)>", 1000000, 2);
    expect_too_many(r, "array<R{a:int}>", filled, 1000, 0);
    // Nested maps, each of which declares thousands of entries but contains only one.
    expect_text(seen(r, "M{m:map<M>}", rig_repeat(r, "a09c0100", 100000, "")), "decode: *");
    expect_text(rig_write(r, filled, list_of(r, "{'a':1}", 200)),
                "schema: [168].b makes the record's defaults larger*");
    assert_in_range(r->arena.used, 0, 48 << 20);
    expect_text(rig_write(r, wide, list_of(r, "{}", 1000)),
                "schema: [750] makes the record larger than*");
}

static void nested_union_matching_terminates(void **state)
{
    struct rig *r = *state;
    const char *json = arena_printf(&r->arena, "%s1%s", rig_repeat(r, "{'n':", 60, ""),
                                    rig_repeat(r, "}", 60, ""));

    expect_text(rig_write(r, "A{n:[A,B{n:[A,B]}]}", json), "schema: *too many union branches*");
}

static void a_value_fails_alone_when_its_arena_is_full(void **state)
{
    struct rig *r = *state;
    const void *program;
    struct arena a;
    struct view v;

    assert_int_equal(
        avro_ops.compile(rig_schema(r, "array<null>"), &r->how, &r->arena, &program, NULL), 0);
    arena_init(&a);
    a.limit = 1000;
    assert_int_equal(avro_ops.scan(program, rig_hex(r, "a09c0100"), &a, &v, NULL), LEAT_ENOMEM);
    arena_deinit(&a);
}

// --- random schemas and values ---

static uint64_t first_seed(void)
{
    const char *given = getenv("AVRO_SEED");

    return given != NULL ? strtoull(given, NULL, 10) : 0;
}

static struct bytes written(struct rig *r, const struct schema *s, const struct value *v,
                            uint64_t seed)
{
    struct buf raw = BUF_EMPTY;

    if (schema_write(s, v, &(struct schema_writing){.arena = &r->arena}, &raw, &r->e) != 0)
        fail_msg("seed %llu: %s", (unsigned long long)seed, r->e.text);

    struct bytes kept = arena_copy(&r->arena, buf_bytes(&raw));
    buf_deinit(&raw);
    return kept;
}

static void values_round_trip_and_truncated_ones_fail(void **state)
{
    struct rig *r = *state;

    for (uint64_t seed = first_seed(), end = seed + sliced(SEEDS); seed < end; seed++) {
        const struct schema *s = generate_schema(seed, 0, &r->arena);
        struct random dice = {seed};
        struct value v = generate_value(s, &dice, false, &r->arena), again;
        struct bytes raw = written(r, s, &v, seed);

        if (read_generated(s, NULL, raw, &r->arena, &again, &r->e) != 0 ||
            !value_eq(&v, &again, &r->arena))
            fail_msg("seed %llu: %s", (unsigned long long)seed, rig_show(r, 0, &v));
        if (raw.n > 0)
            assert_int_equal(read_generated(s, NULL, bytes_of(raw.p, random_below(&dice, raw.n)),
                                            &r->arena, &again, NULL),
                             LEAT_EDECODE);
        arena_reset(&r->arena);
    }
}

// Returns whether the parts that both values have are equal. Any text may become `fallback`.
static bool agree(struct rig *r, const struct value *was, const struct value *now,
                  const char *fallback)
{
    struct value_iter it;
    struct value member, other;
    struct bytes name;

    if (now->type == VALUE_TEXT || now->type == VALUE_BYTES)
        return (fallback != NULL && bytes_eq_str(now->s, fallback)) ||
               (was->type >= VALUE_TEXT && bytes_eq(was->s, now->s));
    if (!value_is_object(now) && !value_is_array(now))
        return value_eq(was, now, &r->arena);
    if (value_is_array(now) && value_count(was) != value_count(now))
        return false;
    value_iter_init(&it, now, &r->arena);
    for (int64_t i = 1; value_iter_next(&it, &name, &member, NULL) == 1; i++) {
        int rc = value_is_array(now) ? value_element(was, i, &r->arena, &other, NULL)
                                     : value_member(was, name, &r->arena, &other, NULL);

        if (rc != 0 || (other.type != VALUE_MISSING && !agree(r, &other, &member, fallback)))
            return false;
    }
    return true;
}

static void a_compatible_reader_reads_every_value_and_keeps_what_it_shares(void **state)
{
    struct rig *r = *state;
    int n_compatible = 0;

    for (uint64_t seed = first_seed(), end = seed + sliced(SEEDS); seed < end; seed++) {
        const struct schema *writer = generate_schema(seed, seed % 2, &r->arena);
        const struct schema *reader = generate_schema(seed, 1 - seed % 2, &r->arena);
        struct findings f = {.arena = &r->arena};
        struct random dice = {seed};
        struct value v = generate_value(writer, &dice, true, &r->arena), now;
        int rc =
            read_generated(writer, reader, written(r, writer, &v, seed), &r->arena, &now, &r->e);

        assert_true(rc == 0 || rc == LEAT_ESCHEMA);
        assert_int_equal(schema_reads(reader, writer, SCHEMA_STRICT, &f, NULL), 0);
        if (!findings_refuse(&f)) {
            const char *json = rig_show(r, rc, &now);

            if (strncmp(json, "schema:", 7) == 0 || !agree(r, &v, &now, "A"))
                fail_msg("seed %llu: %s is read as %s", (unsigned long long)seed,
                         rig_show(r, 0, &v), json);
            n_compatible++;
        }
        arena_reset(&r->arena);
    }
    assert_in_range(n_compatible, sliced(SEEDS) / 4, sliced(SEEDS) * 9 / 10);
}

// `agree` compares fields by name, so it does not see what becomes of a renamed one.
static bool has_renamed_field(const struct schema *s)
{
    static const char alias[] = "\"aliases\":[\"f";

    return memmem(s->source.text.p, s->source.text.n, alias, strlen(alias)) != NULL;
}

static void a_record_is_marked_exactly_if_its_reader_changes_a_value(void **state)
{
    struct rig *r = *state;
    int n_altered = 0;

    for (uint64_t seed = first_seed(), end = seed + sliced(10 * SEEDS); seed < end; seed++) {
        arena_reset(&r->arena);

        const struct schema *writer = generate_schema(seed, seed % 2, &r->arena);
        const struct schema *reader = generate_schema(seed, 1 - seed % 2, &r->arena);
        struct random dice = {seed};
        struct value v = generate_value(writer, &dice, false, &r->arena);
        struct view now;

        if (scan_generated(writer, reader, written(r, writer, &v, seed), &r->arena, &now, NULL) !=
            0)
            continue;

        const char *json = rig_show(r, 0, &now.root);
        if (strncmp(json, "schema:", 7) == 0)
            continue;

        bool differs = !agree(r, &v, &now.root, NULL);
        if (differs != now.is_altered &&
            (differs || !(has_renamed_field(writer) || has_renamed_field(reader))))
            fail_msg("seed %llu: %s is read as %s, and is %smarked", (unsigned long long)seed,
                     rig_show(r, 0, &v), json, differs ? "not " : "");
        n_altered += differs;
    }
    assert_true(n_altered > 0);
}

static bool is_named_a(const void *arg, struct bytes name)
{
    (void)arg;
    return bytes_eq_str(name, "a");
}

static void only_a_field_that_the_job_takes_marks_its_record(void **state)
{
    static const struct {
        const char *writer, *reader, *hex;
        bool is_altered;
    } cases[] = {
        {"R{a:E(A,B)}", "R{a:E(*A)}", "02", true},
        {"R{a:E(A,B)}", "R{a:E(*A)}", "00", false},
        {"R{a:E(A,B),b:E}", "R{a:E(*A),b:E}", "00 02", false},
        {"R{a:S{b:array<E(A,B)>}}", "R{a:S{b:array<E(*A)>}}", "02 02 00", true},
        {"R{b:S{a:E(A,B)}}", "R{b:S{a:E(*A)}}", "02", true},
        {"E(A,B)", "E(*A)", "02", true},
        {"R{a:long}", "R{a:double}", "8080808080808020", false}, // 2^53
        {"R{a:long}", "R{a:double}", "8280808080808020", true},
        {"R{a:long}", "R{a:double}", "feffffffffffffffff01", true},
        {"R{c~a:int}", "R{a:int=0}", "02", true},
        {"R{c:int}", "R{a:int=0}", "02", false},
    };
    struct rig *r = *state;

    r->how.taken.has = is_named_a;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const void *program;
        struct view v;

        r->how.reader = rig_schema(r, cases[i].reader);
        assert_int_equal(
            avro_ops.compile(rig_schema(r, cases[i].writer), &r->how, &r->arena, &program, NULL),
            0);
        assert_int_equal(avro_ops.scan(program, rig_hex(r, cases[i].hex), &r->arena, &v, NULL), 0);
        if (v.is_altered != cases[i].is_altered)
            fail_msg("%s as %s: %s", cases[i].writer, cases[i].reader, cases[i].hex);
    }
}

int suite_schema_avro_values(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(each_type_has_the_bytes_that_the_specification_gives_it),
        RIG_TEST(strings_from_a_database_are_written_as_their_logical_types),
        RIG_TEST(foreign_encodings_are_read_or_rejected_by_error_class),
        RIG_TEST(a_writer_is_resolved_by_the_rules_of_the_specification),
        RIG_TEST(an_unresolvable_field_fails_only_when_it_is_needed),
        RIG_TEST(a_value_is_written_exactly_or_refused_with_its_path),
        RIG_TEST(depth_and_empty_elements_are_bounded_exactly),
        RIG_TEST(a_few_bytes_cannot_allocate_much_memory),
        RIG_TEST(nested_union_matching_terminates),
        RIG_TEST(a_value_fails_alone_when_its_arena_is_full),
        RIG_TEST(values_round_trip_and_truncated_ones_fail),
        RIG_TEST(a_compatible_reader_reads_every_value_and_keeps_what_it_shares),
        RIG_TEST(a_record_is_marked_exactly_if_its_reader_changes_a_value),
        RIG_TEST(only_a_field_that_the_job_takes_marks_its_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

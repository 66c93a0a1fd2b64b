// SPDX-License-Identifier: Apache-2.0
//
// Tests how a decoder finds a record's writer schema, and which writer schemas it caches.
#include "tests/unit/schema/avro_fixture.h"

static struct decoder *given_decoder(struct rig *r, const char *reader)
{
    r->texts[1] = rig_expand(r, "R{a:int}");
    r->texts[2] = rig_expand(r, "R{b:string,a:long}");
    r->how.reader = reader != NULL ? rig_schema(r, reader) : NULL;
    return decoder_new(&r->catalog, &r->how);
}

static const char *scanned(struct rig *r, struct decoder *d, const char *value, const char *header)
{
    struct view v;
    int rc = decoder_scan(d, rig_hex(r, value), header != NULL ? rig_hex(r, header) : BYTES_NULL,
                          &r->arena, &v, &r->e);

    return rig_show(r, rc, &v.root);
}

// Returns the number of catalog lookups needed for a record with this id.
static int cost_of(struct rig *r, struct decoder *d, int id)
{
    int before = r->n_lookups;

    expect_text(scanned(r, d, arena_printf(&r->arena, "00%08x02", id), NULL), "{'a':1}");
    return r->n_lookups - before;
}

static void records_of_several_writers_fill_the_same_slots(void **state)
{
    struct rig *r = *state;
    struct fieldplan *plan = fieldplan_new();
    int a = fieldplan_add(plan, &(struct path_step){BYTES_LIT("a"), 0}, 1);
    int y = fieldplan_add(plan, (struct path_step[]){{BYTES_LIT("x"), 0}, {BYTES_LIT("y"), 0}}, 2);

    r->how.fields = plan;
    struct decoder *d = given_decoder(r, "R{x:X{y:int}={'y':9},a:long}");
    for (int i = 0; i < 4; i++) {
        struct bytes raw = rig_hex(r, i % 2 == 0 ? "0000000001 0e" : "0000000002 0278 0e");
        struct value found;
        struct view v;

        assert_int_equal(decoder_scan(d, raw, BYTES_NULL, &r->arena, &v, NULL), 0);
        expect_text(rig_show(r, view_slot(&v, a, &found, NULL), &found), "7");
        expect_text(rig_show(r, view_slot(&v, y, &found, NULL), &found), "9");
        assert_true(v.raw.p == raw.p && v.raw.n == raw.n && v.format == FORMAT_AVRO);
    }
    assert_int_equal(r->n_lookups, 2);
    decoder_free(d);
    fieldplan_free(plan);
}

static void a_record_without_a_known_id_is_reported(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, NULL);

    expect_text(scanned(r, d, "", NULL), "decode: it has no schema id*");
    expect_text(scanned(r, d, "00000001", NULL), "decode: it has no schema id*");
    expect_text(scanned(r, d, "010000000102", NULL), "decode: it has no schema id*");
    expect_text(scanned(r, d, "7b7d", NULL), "decode: *looks like plain JSON*");
    expect_text(scanned(r, d, "00ffffffff02", NULL), "schema: unknown schema id -1");
    expect_text(scanned(r, d, "000000000302", NULL), "schema: unknown schema id 3*");
    r->texts[3] = r->texts[1];
    assert_int_equal(cost_of(r, d, 3), 1);
    decoder_free(d);
}

static void a_header_names_the_schema_by_guid_or_by_id(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, NULL);
    const char *guid = "01 02000000000000000000000000000000";
    struct header headers[] = {{BYTES_LIT(FRAMING_VALUE_HEADER), BYTES_LIT("old")},
                               {BYTES_LIT(FRAMING_VALUE_HEADER), rig_hex(r, guid)}};
    struct view v;

    assert_true(bytes_is_null(framing_header(headers, 2, FRAMING_KEY_HEADER)));
    assert_int_equal(decoder_scan(d, rig_hex(r, "0002"),
                                  framing_header(headers, 2, FRAMING_VALUE_HEADER), &r->arena, &v,
                                  NULL),
                     0);
    expect_text(rig_show(r, 0, &v.root), "{'b':'','a':1}");
    assert_true(bytes_eq(v.raw, rig_hex(r, "0000000002 0002")));
    expect_text(scanned(r, d, "02", "0000000001"), "{'a':1}");
    expect_text(scanned(r, d, "02", "01 00000000000000000000000000000000"),
                "schema: unknown schema guid 00000000-*");
    expect_text(scanned(r, d, "02", "0102"), "decode: *neither an id nor a guid");
    decoder_free(d);
}

static void cached_ids_work_while_the_catalog_is_down(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, "R{a:long}");

    assert_int_equal(cost_of(r, d, 1), 1);
    r->outage = LEAT_ECONNECT;
    expect_text(scanned(r, d, "0000000002 0002", NULL), "cannot connect: *");
    r->outage = LEAT_EAGAIN;
    expect_text(scanned(r, d, "0000000002 0002", NULL), "not yet: *");
    assert_int_equal(cost_of(r, d, 1), 0);
    r->outage = 0;
    expect_text(scanned(r, d, "0000000002 0002", NULL), "{'a':1}");
    assert_string_equal(decoder_last_error(d), "");
    decoder_free(d);
}

static void an_incompatible_writer_is_looked_up_once_and_reported(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, "R{a:long}");

    r->texts[3] = "\"string\"";
    r->texts[4] = "{";
    for (int i = 0; i < 2; i++)
        expect_text(scanned(r, d, "0000000003 00", NULL), "schema: version 3 of orders-value*");
    assert_int_equal(r->n_lookups, 1);
    expect_text(decoder_last_error(d),
                "version 3 of orders-value (id 3) cannot be read: string cannot be read as R");
    expect_text(scanned(r, d, "0000000004 00", NULL), "schema: version 4*it is not JSON*");
    r->kind = SCHEMA_PROTOBUF;
    expect_text(scanned(r, d, "0000000001 00", NULL), "schema: *its type is PROTOBUF*");
    decoder_free(d);
}

static void the_least_recently_used_program_is_evicted(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, "R{a:long}");
    struct view first;

    assert_int_equal(cost_of(r, d, 100), 1);
    assert_int_equal(
        decoder_scan(d, rig_hex(r, "0000000002 0002"), BYTES_NULL, &r->arena, &first, NULL), 0);
    for (int i = 2; i < SCHEMA_PROGRAMS_MAX; i++)
        assert_int_equal(cost_of(r, d, 100 + i), 1);
    assert_int_equal(cost_of(r, d, 100), 0);
    assert_int_equal(cost_of(r, d, 50), 1); // a cache miss, which evicts schema id 2
    expect_text(rig_show(r, 0, &first.root), "{'a':1}");
    assert_int_equal(cost_of(r, d, 51), 1); // a cache miss, which evicts schema id 102
    assert_int_equal(cost_of(r, d, 100), 0);
    assert_int_equal(cost_of(r, d, 103), 0);
    assert_int_equal(cost_of(r, d, 102), 1);
    decoder_free(d);
}

static void without_a_reader_no_program_is_evicted(void **state)
{
    struct rig *r = *state;
    struct decoder *d = given_decoder(r, NULL);

    for (int i = 0; i <= SCHEMA_PROGRAMS_MAX; i++)
        assert_int_equal(cost_of(r, d, 100 + i), 1);
    assert_int_equal(cost_of(r, d, 100), 0);
    assert_int_equal(cost_of(r, d, 100 + SCHEMA_PROGRAMS_MAX), 1);
    decoder_free(d);
}

int suite_schema_decoder(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(records_of_several_writers_fill_the_same_slots),
        RIG_TEST(a_record_without_a_known_id_is_reported),
        RIG_TEST(a_header_names_the_schema_by_guid_or_by_id),
        RIG_TEST(cached_ids_work_while_the_catalog_is_down),
        RIG_TEST(an_incompatible_writer_is_looked_up_once_and_reported),
        RIG_TEST(the_least_recently_used_program_is_evicted),
        RIG_TEST(without_a_reader_no_program_is_evicted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

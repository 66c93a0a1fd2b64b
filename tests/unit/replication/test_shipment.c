// SPDX-License-Identifier: Apache-2.0
//
// Tests the format of the state log: round trips, stored bytes of format 1, and damaged records.
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/io/file.h"
#include "runtime/replication/erasure/purge_mark.h"
#include "runtime/replication/shipment.h"
#include "tests/support/unit.h"

enum { PAGE = SHIPMENT_PAGE_BYTES };

static int keep_last(void *arg, struct bytes record, struct err *e)
{
    (void)e;
    buf_clear(arg);
    buf_append_bytes(arg, record);
    return 0;
}

// Encodes and decodes the difference of two pages, and returns its size before compression.
static size_t round_trip(const uint8_t *before, const uint8_t *after)
{
    struct buf record = BUF_EMPTY;
    struct shipment_encoder *c =
        shipment_encoder_new((struct shipment_sink){keep_last, &record}, 0);
    struct shipment_decoder *d = shipment_decoder_new();
    struct shipment_change change = {0}, next;
    uint8_t page[PAGE];

    shipment_encoder_begin(c, uuid_random(), 1);
    shipment_encoder_file(c, "1.db");
    assert_int_equal(shipment_encoder_page(c, UINT32_MAX, before, after, NULL), 0);
    assert_int_equal(shipment_encoder_flush(c, NULL), 0);
    memcpy(page, before, PAGE);
    if (record.n > 0) {
        assert_int_equal(shipment_decoder_open(d, buf_bytes(&record), NULL), 0);
        assert_int_equal(shipment_decoder_next(d, &change, NULL), 1);
        assert_int_equal(change.page, UINT32_MAX);
        shipment_change_apply(&change, page);
        assert_int_equal(shipment_decoder_next(d, &next, NULL), 0);
    }
    assert_true(memcmp(page, after, PAGE) == 0);
    shipment_decoder_free(d);
    shipment_encoder_free(c);
    buf_deinit(&record);
    return change.encoded.n;
}

static void changes_fewer_than_eight_bytes_apart_are_joined(void **state)
{
    const uint8_t before[PAGE] = {0};
    uint8_t after[PAGE];

    (void)state;
    assert_int_equal(round_trip(before, before), 0);
    for (size_t at = 48; at < 72; at++) {
        for (size_t gap = 0; gap < 12; gap++) {
            memset(after, 0, PAGE);
            after[at] = 0x80;
            after[at + 1 + gap] = 1;
            assert_int_equal(round_trip(before, after), gap < 8 ? 2 + gap + 2 : 2 * 3);
        }
    }
    memset(after, 0, PAGE);
    after[0] = after[PAGE - 1] = 1;
    assert_int_equal(round_trip(before, after), 3 + 4);
    memset(after, 1, PAGE);
    assert_int_equal(round_trip(before, after), PAGE);
}

static void random_changes_survive_a_round_trip(void **state)
{
    uint8_t before[PAGE] = {0}, after[PAGE] = {0};
    struct random dice;

    (void)state;
    random_seed(&dice, 1);
    for (int round = 0; round < 1000; round++) {
        for (uint64_t n = random_below(&dice, 1U << round % 14); n > 0; n--)
            after[random_below(&dice, PAGE)] = (uint8_t)random_next(&dice);
        assert_true(round_trip(before, after) <= PAGE);
        memcpy(before, after, PAGE);
    }
}

static void load_stored(const char *name, struct buf *out)
{
    char *path = heap_printf("tests/fuzz/seeds/shipment/%s", name);

    assert_int_equal(io_file_load(path, SHIPMENT_RECORD_BYTES, out, NULL), 0);
    heap_free(path);
}

static void stored_changes_of_format_1_are_read(void **state)
{
    static const char *const names[] = {"plain", "compressed"};
    struct shipment_decoder *d = shipment_decoder_new();
    struct buf record = BUF_EMPTY;
    struct shipment_header header;
    struct shipment_change change;

    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        uint8_t page[PAGE] = {0};

        load_stored(names[i], &record);
        assert_int_equal(shipment_decode_header(buf_bytes(&record), &header, NULL), 0);
        assert_true(header.owner.b[0] == 9 && header.number == 7 && header.index == i);
        assert_int_equal(shipment_decoder_open(d, buf_bytes(&record), NULL), 0);
        assert_int_equal(shipment_decoder_next(d, &change, NULL), 1);
        assert_string_equal(change.file, "1.db");
        assert_true(change.page == 300 && change.is_image == (i == 1));
        shipment_change_apply(&change, page);
        assert_string_equal((char *)page + 1000, "changed");
        assert_int_equal(shipment_page_checksum(300, page), 0x705750f8);
    }
    buf_deinit(&record);
    shipment_decoder_free(d);
}

static void a_stored_trailer_of_format_1_is_read(void **state)
{
    struct shipment_trailer t = {0};
    struct buf record = BUF_EMPTY;

    (void)state;
    load_stored("trailer", &record);
    assert_int_equal(shipment_decode_trailer(buf_bytes(&record), &t, NULL), 0);
    assert_true(t.origin.b[0] == 8 && t.snapshot_offset == 1 && t.snapshot_bytes == 2 &&
                t.bytes_since_snapshot == 3 && t.log_bytes == 4 && t.time_ms == 5);
    assert_string_equal(t.peer, "host:9093");
    assert_string_equal(buf_cstr(&t.versions), "answers 1\nruns 1\n");
    assert_int_equal(t.n_files, 2);
    assert_true(t.files[0].pages == 300 && t.files[0].complete && t.files[0].checksum == 6);
    assert_false(shipment_trailer_find(&t, "postgres.db")->complete);
    shipment_trailer_deinit(&t);
    buf_deinit(&record);
}

static void damaged_and_newer_records_are_refused(void **state)
{
    struct shipment_trailer t = {0};
    struct buf record = BUF_EMPTY;
    struct err e = {0};

    (void)state;
    load_stored("trailer", &record);
    for (size_t i = 0; i < record.n; i++) {
        assert_int_equal(shipment_decode_trailer(bytes_of(record.p, i), &t, NULL), LEAT_ECORRUPT);
        record.p[i] ^= 1;
        assert_int_equal(shipment_decode_trailer(buf_bytes(&record), &t, NULL), LEAT_ECORRUPT);
        record.p[i] ^= 1;
    }
    assert_int_equal(shipment_decode_trailer(BYTES_LIT("\2\3\4\5"), &t, &e), LEAT_EUNSUPPORTED);
    assert_non_null(strstr(e.text, "upgrade to leat 3.4.5"));
    assert_false(shipment_is_file_name("../1.db") || shipment_is_file_name(".db") ||
                 shipment_is_file_name("1.db-wal") || shipment_is_file_name("seed.tmp"));
    buf_deinit(&record);
}

static void a_stored_purge_mark_is_read(void **state)
{
    const char *path = "tests/golden/replication/purge-mark-1/versions";
    struct buf text = BUF_EMPTY;

    (void)state;
    assert_int_equal(io_file_load(path, SHIPMENT_VERSIONS_BYTES, &text, NULL), 0);
    assert_int_equal(purge_mark_of(buf_bytes(&text)), 1700000000000);
    assert_int_equal(purge_mark_of(BYTES_LIT("answers 1\nruns 1\n")), 0);
    buf_deinit(&text);
}

int suite_shipment(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_fewer_than_eight_bytes_apart_are_joined),
        cmocka_unit_test(random_changes_survive_a_round_trip),
        cmocka_unit_test(stored_changes_of_format_1_are_read),
        cmocka_unit_test(a_stored_trailer_of_format_1_is_read),
        cmocka_unit_test(damaged_and_newer_records_are_refused),
        cmocka_unit_test(a_stored_purge_mark_is_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

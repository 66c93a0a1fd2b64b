// SPDX-License-Identifier: Apache-2.0
//
// Tests the frames of record replication against a sample of the released format.
#include <stdio.h>

#include "runtime/base/endian.h"
#include "runtime/cluster/replica_frames.h"
#include "tests/support/unit.h"

#define GOLDEN "tests/golden/cluster/replica-frames-1"

static struct uuid id(const char *text)
{
    struct uuid u;

    memcpy(u.b, text, sizeof u.b);
    return u;
}

static struct partition_key sample_key(void)
{
    return (struct partition_key){id("topic-id-16bytes"), 3};
}

static void sample_entries(struct buf *out)
{
    struct epoch_start epochs[] = {{4, 0}, {6, 30}};

    replica_have_encode(
        sample_key(),
        &(struct replica_have){.start = 10, .end = 50, .hw = 40, .epochs = {epochs, 2}}, out);
    replica_have_encode(sample_key(), &(struct replica_have){.damaged = true}, out);
}

static void sample_frames(struct buf *out)
{
    struct buf entries = BUF_EMPTY;

    sample_entries(&entries);
    const struct replica_frame frames[] = {
        {.type = REPLICA_OPEN,
         .cluster = id("cluster-16-bytes"),
         .open = {.link = {7, 2},
                  .leader = 1,
                  .follower = {3, id("disk-id-16-bytes")},
                  .metadata_index = 41}},
        {.type = REPLICA_HAVE, .body = buf_bytes(&entries)},
        {.type = REPLICA_HAVE_END, .health.disk_full = true},
        {.type = REPLICA_CUT, .key = sample_key(), .offset = 45},
        {.type = REPLICA_RESET, .key = sample_key(), .body = BYTES_LIT("point")},
        {.type = REPLICA_RECORDS,
         .key = sample_key(),
         .records = {.metadata_index = 41,
                     .offset = 45,
                     .next = 48,
                     .start = 10,
                     .hw = 44,
                     .clean_limit = -1},
         .body = BYTES_LIT("batches")},
        {.type = REPLICA_SYNCED, .n_frames = 9},
    };
    for (size_t i = 0; i < ARRAY_LEN(frames); i++)
        replica_frame_encode(&frames[i], out);
    buf_deinit(&entries);
}

static struct bytes golden(void)
{
    static uint8_t bytes[1024];
    FILE *file = fopen(GOLDEN, "rbe");

    assert_non_null(file);
    size_t n = fread(bytes, 1, sizeof bytes, file);
    assert_int_equal(fclose(file), 0);
    return bytes_of(bytes, n);
}

// Returns the golden frame of this type, without its length.
static struct bytes golden_frame(enum replica_frame_type type)
{
    const uint8_t *p = golden().p;

    while (p[4] != type)
        p += 4 + load_be32(p);
    return bytes_of(p + 4, load_be32(p));
}

static void frames_keep_their_released_format(void **state)
{
    struct buf encoded = BUF_EMPTY, again = BUF_EMPTY;
    struct replica_frame f;

    (void)state;
    sample_frames(&encoded);
    assert_true(bytes_eq(buf_bytes(&encoded), golden()));
    for (enum replica_frame_type type = REPLICA_OPEN; type <= REPLICA_SYNCED; type++) {
        assert_int_equal(replica_frame_decode(golden_frame(type), &f), 0);
        replica_frame_encode(&f, &again);
    }
    assert_true(bytes_eq(buf_bytes(&again), golden()));
    buf_deinit(&encoded);
    buf_deinit(&again);
}

static void truncated_frames_are_refused(void **state)
{
    const enum replica_frame_type types[] = {REPLICA_OPEN, REPLICA_HAVE_END, REPLICA_CUT,
                                             REPLICA_SYNCED};
    struct replica_frame f;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct bytes whole = golden_frame(types[i]);

        for (size_t n = 0; n < whole.n; n++)
            assert_int_equal(replica_frame_decode(bytes_of(whole.p, n), &f), LEAT_EPROTO);
    }
    // Without its batches, the frame claims offsets that it does not carry.
    for (size_t n = 0; n <= REPLICA_RECORDS_HEADER_BYTES - 4; n++)
        assert_int_equal(replica_frame_decode(bytes_of(golden_frame(REPLICA_RECORDS).p, n), &f),
                         LEAT_EPROTO);
}

static void open_may_grow_but_not_change_its_version(void **state)
{
    struct buf open = BUF_EMPTY;
    struct replica_frame f;

    (void)state;
    buf_append_bytes(&open, golden_frame(REPLICA_OPEN));
    buf_append_str(&open, "a later field");
    assert_int_equal(replica_frame_decode(buf_bytes(&open), &f), 0);
    assert_int_equal(f.open.metadata_index, 41);
    store_be16(open.p + 1, REPLICA_FRAMES_VERSION + 1);
    assert_int_equal(replica_frame_decode(buf_bytes(&open), &f), LEAT_EUNSUPPORTED);
    buf_deinit(&open);
}

static void entries_are_decoded_and_checked(void **state)
{
    struct epoch_start falling[] = {{6, 0}, {4, 30}};
    const struct replica_have invalid[] = {
        {.start = 2, .end = 1},
        {.end = 1, .hw = 2},
        {.start = -1},
        {.end = 50, .epochs = {falling, 2}},
    };
    struct buf entries = BUF_EMPTY;
    struct partition_key key;
    struct replica_have have;

    (void)state;
    sample_entries(&entries);
    struct bytes rest = buf_bytes(&entries);
    assert_int_equal(replica_have_decode(&rest, &key, &have), 1);
    assert_true(key.index == 3 && have.start == 10 && have.end == 50 && have.hw == 40);
    assert_true(have.epochs.n == 2 && have.epochs.list[1].start_offset == 30 && !have.damaged);
    epochs_deinit(&have.epochs);
    size_t first = entries.n - rest.n;
    assert_int_equal(replica_have_decode(&rest, &key, &have), 1);
    assert_true(have.damaged);
    assert_int_equal(replica_have_decode(&rest, &key, &have), 0);
    for (size_t n = 1; n < first; n++) {
        rest = bytes_of(entries.p, n);
        assert_int_equal(replica_have_decode(&rest, &key, &have), LEAT_EPROTO);
    }
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++) {
        buf_clear(&entries);
        replica_have_encode(sample_key(), &invalid[i], &entries);
        rest = buf_bytes(&entries);
        assert_int_equal(replica_have_decode(&rest, &key, &have), LEAT_EPROTO);
    }
    buf_deinit(&entries);
}

int suite_replica_frames(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_keep_their_released_format),
        cmocka_unit_test(truncated_frames_are_refused),
        cmocka_unit_test(open_may_grow_but_not_change_its_version),
        cmocka_unit_test(entries_are_decoded_and_checked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

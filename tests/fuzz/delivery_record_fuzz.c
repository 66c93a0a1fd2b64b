// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the record that a delivery stores. The input is read as a delivery's options, and as the
// bytes of the record's line. An accepted record must survive a round trip.
#include "runtime/base/base64.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/record/batch.h"
#include "runtime/record/type_tags.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct bytes options, struct arena *a)
{
    struct delivery d = {.options = options, .body = BYTES_LIT("{\"a\":[\"1.5\",2]}")};
    struct buf line = BUF_EMPTY, scratch = BUF_EMPTY;
    struct delivery_record r, again;
    struct header *headers;
    struct value v;

    if (!delivery_record_read(&d, a, &r))
        return;
    buf_append_str(&line, "POST\n");
    delivery_record_write(&r, d.body, &scratch, &line);
    buf_deinit(&scratch);
    d.options = arena_move(a, &line);
    ASSERT(delivery_record_read(&d, a, &again));
    for (int i = 0; i < RECORD_PARTS; i++)
        ASSERT(bytes_eq(r.parts[i], again.parts[i]));

    struct batch_record encoded = {.headers = r.parts[RECORD_HEADERS], .n_headers = r.n_headers};
    int rc = r.n_headers > 0 ? batch_record_headers(&encoded, a, &headers, NULL) : 0;
    if (rc == 0)
        rc = value_decode(r.format, r.parts[RECORD_VALUE], a, &v, NULL);
    if (rc == 0 && !bytes_is_null(r.parts[RECORD_TAGS]))
        rc = type_tags_apply(r.parts[RECORD_TAGS], &v, a, NULL);
    ASSERT(rc <= 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf options = BUF_EMPTY;
    struct arena a = {0};

    check(bytes_of(data, size), &a);
    buf_append_str(&options, "POST\n:");
    base64_append(&options, bytes_of(data, size));
    check(arena_move(&a, &options), &a);
    arena_deinit(&a);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the Protobuf decoder and encoder. Neither may crash. An accepted message must be written
// again, with the same bytes after a stay in state, and must then read as the same value.
//
// The first byte chooses the writer's and the reader's schema. The rest is decoded as message
// indexes and a message, and is also encoded as JSON.
#include <stdlib.h>

#include "runtime/schema/protobuf/protobuf_codec.h"
#include "tests/unit/schema/protobuf_samples.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SCHEMAS = 3, MEMORY_MAX = 256 << 20 };

static struct arena kept;
static const struct schema *schemas[SCHEMAS];
static const void *reads[SCHEMAS][SCHEMAS], *rereads[SCHEMAS], *shows[SCHEMAS];
static const void *unpacks[SCHEMAS], *shows_unpacked[SCHEMAS];

static const void *compiled(const struct schema *writer, struct decoding how)
{
    const void *program;

    if (pb_compile(writer, &how, &kept, &program, NULL) != 0)
        abort();
    return program;
}

static void prepare(void)
{
    static const char *const texts[SCHEMAS] = {SAMPLE_PROTO3, SAMPLE_PROTO2, SAMPLE_WELL_KNOWN};

    arena_init(&kept);
    for (size_t i = 0; i < SCHEMAS; i++) {
        struct schema_text t = {.kind = SCHEMA_PROTOBUF, .text = bytes_str(texts[i])};

        if (schema_parse(&t, SCHEMA_AS_NEW, &kept, &schemas[i], NULL) != 0)
            abort();
        rereads[i] = compiled(schemas[i], (struct decoding){.unframed = true});
        shows[i] = compiled(schemas[i], (struct decoding){.for_display = true});
        unpacks[i] = compiled(
            schemas[i],
            (struct decoding){.reader = schemas[i], .unpacks_any = true, .keeps_name = true});
        shows_unpacked[i] =
            compiled(schemas[i], (struct decoding){.for_display = true, .unpacks_any = true});
    }
    for (size_t i = 0; i < SCHEMAS; i++)
        for (size_t k = 0; k < SCHEMAS; k++)
            reads[i][k] = compiled(schemas[i], (struct decoding){.reader = schemas[k]});
}

// Encodes a value. Returns BYTES_NULL if it is refused; otherwise the result must be readable.
static struct bytes written(size_t schema, const struct value *v, bool from_json, struct arena *a,
                            struct view *again)
{
    struct schema_writing how = {.arena = a, .from_json = from_json};
    struct buf out = BUF_EMPTY;
    struct err e;
    int rc = schema_write(schemas[schema], v, &how, &out, &e);
    struct bytes bytes = arena_move(a, &out);

    if (rc == 0 && pb_scan(rereads[schema], bytes, a, again, &e) != 0)
        abort();
    return rc == 0 ? bytes : BYTES_NULL;
}

static void check_round_trip(size_t schema, const struct value *v, struct arena *a)
{
    struct buf state = BUF_EMPTY;
    struct view again, third;
    struct value stored;
    struct bytes first = written(schema, v, false, a, &again);

    if (bytes_is_null(first) || !value_eq(v, &again.root, a) ||
        value_write_state(v, &state, NULL) != 0 ||
        value_decode(FORMAT_STATE, arena_move(a, &state), a, &stored, NULL) != 0 ||
        !bytes_eq(first, written(schema, &stored, false, a, &third)) ||
        !bytes_eq(first, written(schema, &again.root, false, a, &third)))
        abort();
}

// Checks that unpacking each Any changes no written byte, also after a stay in state.
static void check_unpacked(size_t schema, struct bytes input, struct arena *a)
{
    struct buf state = BUF_EMPTY;
    struct view plain, unpacked, again;
    struct value stored;
    struct err e;

    if (pb_scan(unpacks[schema], input, a, &unpacked, &e) != 0)
        return;
    if (pb_scan(reads[schema][schema], input, a, &plain, &e) != 0 ||
        value_write_state(&unpacked.root, &state, NULL) != 0 ||
        value_decode(FORMAT_STATE, arena_move(a, &state), a, &stored, NULL) != 0 ||
        !bytes_eq(written(schema, &plain.root, false, a, &again),
                  written(schema, &stored, false, a, &again)))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf json = BUF_EMPTY;
    struct view v, again;
    struct arena a;
    struct err e;

    if (size == 0)
        return 0;
    if (schemas[0] == NULL)
        prepare();
    arena_init(&a);

    size_t writer = data[0] % SCHEMAS, reader = data[0] / SCHEMAS % SCHEMAS;
    struct bytes input = bytes_of(data + 1, size - 1);
    if (pb_scan(reads[writer][reader], input, &a, &v, &e) == 0) {
        if (writer == reader)
            check_round_trip(reader, &v.root, &a);
        else
            (void)written(reader, &v.root, false, &a, &again);
    }
    if (pb_scan(shows[writer], input, &a, &v, &e) == 0 && value_write_json(&v.root, &json, &e) != 0)
        abort();
    if (pb_scan(shows_unpacked[writer], input, &a, &v, &e) == 0 &&
        value_write_json(&v.root, &json, &e) != 0)
        abort();
    check_unpacked(writer, input, &a);
    if (value_decode(FORMAT_JSON, input, &a, &v.root, &e) == 0)
        (void)written(reader, &v.root, true, &a, &again);
    if (a.used > MEMORY_MAX)
        abort();
    buf_deinit(&json);
    arena_deinit(&a);
    return 0;
}

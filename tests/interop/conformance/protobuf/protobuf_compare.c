// SPDX-License-Identifier: Apache-2.0
//
// leat's side of differential_test.py. It reads one request per line, and prints one line for each:
// the result, or "error: " and the message. Arguments and binary results are in hexadecimal.
//
//   schema MESSAGE IMPORT WRITER READER   sets the schemas; both import IMPORT as "shared.proto"
//   show PAYLOAD                          the writer's message as JSON, as `leat consume` prints it
//   write JSON                            the writer's message for a JSON value
//   move PAYLOAD                          reads with the reader, stores in state, and writes again
//   select PAYLOAD                        like move, but drops the top level's unknown fields
#include <stdio.h>
#include <stdlib.h>

#include "runtime/schema/protobuf/protobuf_codec.h"

struct schemas {
    struct arena arena;
    const struct schema *writer, *reader;
    const void *show, *move;
};

static struct bytes next_argument(char **line, struct arena *a)
{
    const char *hex = strsep(line, " \n");
    size_t n = hex != NULL ? strlen(hex) / 2 : 0;
    uint8_t *p = arena_zalloc(a, n + 1);

    for (size_t i = 0; i < 2 * n; i++)
        p[i / 2] = (uint8_t)(p[i / 2] << 4 | (hex[i] <= '9' ? hex[i] - '0' : hex[i] - 'a' + 10));
    return bytes_of(p, n);
}

static int set_schemas(struct schemas *s, char *line, struct err *e)
{
    struct arena *a = &s->arena;
    const struct schema **both[] = {&s->writer, &s->reader};
    int rc = 0;

    arena_reset(a);

    const char *message = (const char *)next_argument(&line, a).p;
    struct schema_part part = {BYTES_LIT("shared.proto"), next_argument(&line, a)};
    for (size_t i = 0; i < ARRAY_LEN(both) && rc == 0; i++) {
        struct schema_text text = {SCHEMA_PROTOBUF, next_argument(&line, a), &part, 1};

        rc = schema_parse(&text, SCHEMA_AS_NEW, a, both[i], e);
        if (rc == 0)
            rc = pb_select(*both[i], message, a, both[i], e);
    }

    struct decoding show = {.unframed = true, .for_display = true};
    struct decoding move = {.unframed = true, .reader = s->reader};
    if (rc == 0)
        rc = pb_compile(s->writer, &show, a, &s->show, e);
    return rc != 0 ? rc : pb_compile(s->writer, &move, a, &s->move, e);
}

static int move(const struct schemas *s, struct value v, struct arena *a, struct buf *out,
                struct err *e)
{
    struct buf state = BUF_EMPTY;
    int rc = value_write_state(&v, &state, e);
    struct bytes stored = arena_move(a, &state);

    if (rc == 0)
        rc = value_decode(FORMAT_STATE, stored, a, &v, e);
    return rc != 0 ? rc : schema_write(s->reader, &v, &(struct schema_writing){.arena = a}, out, e);
}

static int run(struct schemas *s, char *line, struct arena *a, struct buf *out, struct err *e)
{
    const char *verb = strsep(&line, " ");
    struct view v;
    int rc;

    if (strcmp(verb, "schema") == 0)
        return set_schemas(s, line, e);

    struct bytes input = next_argument(&line, a);
    if (strcmp(verb, "write") == 0) {
        struct schema_writing how = {.arena = a, .from_json = true};

        rc = value_decode(FORMAT_JSON, input, a, &v.root, e);
        return rc != 0 ? rc : schema_write(s->writer, &v.root, &how, out, e);
    }
    if (strcmp(verb, "show") == 0) {
        rc = pb_scan(s->show, input, a, &v, e);
        return rc != 0 ? rc : value_write_json(&v.root, out, e);
    }
    rc = pb_scan(s->move, input, a, &v, e);
    if (rc == 0 && strcmp(verb, "select") == 0)
        ((struct value_object *)v.root.object)->n = pb_schema_of(s->reader)->message->n_fields;
    return rc != 0 ? rc : move(s, v.root, a, out, e);
}

int main(void)
{
    static const char digits[] = "0123456789abcdef";
    struct schemas s = {0};
    struct buf out = BUF_EMPTY;
    struct arena a;
    char *line = NULL;
    size_t cap = 0;

    arena_init(&a);
    arena_init(&s.arena);
    while (getline(&line, &cap, stdin) > 0) {
        struct err e = {0};

        arena_reset(&a);
        buf_clear(&out);
        if (run(&s, line, &a, &out, &e) != 0) {
            printf("error: %s\n", e.text);
            continue;
        }
        for (size_t i = 0; i < out.n; i++) {
            putchar_unlocked(digits[out.p[i] >> 4]);
            putchar_unlocked(digits[out.p[i] & 15]);
        }
        putchar('\n');
    }
    free(line);
    buf_deinit(&out);
    arena_deinit(&a);
    arena_deinit(&s.arena);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Validates values for json_schema_suite.py. Each line of the input begins with a letter:
//
//   P NAME TEXT   a schema that others may refer to
//   S TEXT        the schema for the values that follow
//   V TEXT        a value; prints "valid", "invalid: REASON" or "error: REASON"
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/limits.h"
#include "runtime/schema/schema_ops.h"

struct judge {
    struct arena parts_arena, arena;
    struct schema_part parts[SCHEMA_PARTS_MAX];
    size_t n_parts;
    const void *program; // NULL if the schema was rejected
    struct err refusal;
};

static void take_part(struct judge *j, struct bytes line)
{
    struct bytes kept = arena_copy(&j->parts_arena, line);
    size_t n = strcspn((const char *)kept.p, " ");

    ASSERT(j->n_parts < SCHEMA_PARTS_MAX);
    j->parts[j->n_parts++] =
        (struct schema_part){bytes_of(kept.p, n), bytes_of(kept.p + n, kept.n - n)};
}

// Compiles a schema, first without its references: most need none, and parsing them would dominate
// the run time.
static void take_schema(struct judge *j, struct bytes text)
{
    struct schema_text t = {SCHEMA_JSON, text, j->parts, 0};
    const struct schema *s;

    arena_reset(&j->arena);
    int rc = schema_parse(&t, SCHEMA_AS_NEW, &j->arena, &s, &j->refusal);
    t.n_parts = j->n_parts;
    if (rc != 0)
        rc = schema_parse(&t, SCHEMA_AS_NEW, &j->arena, &s, &j->refusal);
    if (rc != 0 ||
        json_schema_ops.compile(s, &(struct decoding){0}, &j->arena, &j->program, &j->refusal) != 0)
        j->program = NULL;
}

static void judge_value(struct judge *j, struct bytes text)
{
    struct err e = j->refusal;
    struct view v;
    int rc = j->program ? json_schema_ops.scan(j->program, text, &j->arena, &v, &e) : LEAT_EINVAL;

    if (rc == 0)
        puts("valid");
    else
        printf("%s: %s\n", rc == LEAT_ESCHEMA ? "invalid" : "error", e.text);
}

int main(void)
{
    struct judge j = {0};
    char *line = NULL;
    size_t room = 0;

    arena_init(&j.parts_arena);
    arena_init(&j.arena);
    for (ssize_t n; (n = getline(&line, &room, stdin)) > 1;) {
        struct bytes rest = bytes_of(line + 1, (size_t)n - 2);

        if (line[0] == 'P')
            take_part(&j, rest);
        else if (line[0] == 'S')
            take_schema(&j, rest);
        else
            judge_value(&j, rest);
    }
    free(line);
    arena_deinit(&j.parts_arena);
    arena_deinit(&j.arena);
    return 0;
}
